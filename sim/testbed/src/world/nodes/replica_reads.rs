//! Final reads at single servers, which show that every replica has everything
//! ([`CustomGuarantee::with_final_reads`](netsplit::CustomGuarantee::with_final_reads)).

use netsplit::kv::Key;
use netsplit::{Config, Mode, NodeId};

use crate::load::Replica;

/// The reads of this number of keys at these servers. Guarantees that ask for the same request share it.
pub(super) fn all<M: Mode>(
    config: &Config<M>,
    keys: u32,
    servers: &[NodeId],
) -> Vec<(Key, Replica)> {
    let guarantees = M::custom_guarantees(config);
    let mut reads = Vec::new();
    if guarantees.is_empty() {
        return reads;
    }
    for key in (0..keys).map(Key) {
        for &server in servers {
            let mut requests = Vec::new();
            for (guarantee, it) in (0..).zip(&guarantees) {
                if let Some(request) = it.final_read(key, server)
                    && !requests.contains(&request)
                {
                    requests.push(request);
                    reads.push((key, Replica { server, guarantee }));
                }
            }
        }
    }
    reads
}

/// The request of one of [`all`].
#[cold]
pub(super) fn request<M: Mode>(
    config: &Config<M>,
    key: Key,
    replica: Replica,
) -> Option<M::Request> {
    let guarantees = M::custom_guarantees(config);
    let guarantee = guarantees.get(replica.guarantee as usize)?;
    guarantee.final_read(key, replica.server)
}
