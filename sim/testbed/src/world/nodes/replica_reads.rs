//! Final reads at single servers, which show that every replica has everything
//! ([`CustomGuarantee::with_final_reads`](netsplit::CustomGuarantee::with_final_reads)).

use netsplit::kv::Key;
use netsplit::{Config, Mode, NodeId, OpId, SortedMap};

use crate::load::Replica;

/// The final reads that take several requests: for each its next request, and how many more it may have.
pub(crate) struct FollowUps<R>(SortedMap<(Key, NodeId, u32), (R, u32)>);

impl<R> Default for FollowUps<R> {
    fn default() -> Self {
        FollowUps(SortedMap::new())
    }
}

impl<R: Clone> FollowUps<R> {
    pub(super) fn next(&self, key: Key, replica: Replica) -> Option<R> {
        Some(
            self.0
                .get(&(key, replica.server, replica.guarantee))?
                .0
                .clone(),
        )
    }

    /// Sets what follows the operation `after`, and returns whether the read goes on. A queue that repeats an element never ends, so a
    /// read has at most twice as many requests as the run had before it.
    #[cold]
    pub(super) fn set(
        &mut self,
        (key, replica): (Key, Replica),
        after: OpId,
        next: Option<R>,
    ) -> bool {
        let read = (key, replica.server, replica.guarantee);
        let left = self
            .0
            .remove(&read)
            .map_or(after.0.saturating_mul(2), |it| it.1);
        self.0
            .extend(next.zip(left.checked_sub(1)).map(|next| (read, next)));
        self.0.contains_key(&read)
    }
}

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
