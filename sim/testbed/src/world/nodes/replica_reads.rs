//! Final reads at single servers, which show that every replica has everything
//! ([`CustomGuarantee::with_final_reads`](netsplit::CustomGuarantee::with_final_reads)).

use netsplit::custom_guarantee::Closing;
use netsplit::kv::Key;
use netsplit::{Config, Mode, NodeId, OpId, OpKind, SortedMap};
use netsplit_checkers::history::History;

use crate::load::Replica;

/// The final reads that take several requests: for each its next request, and how many more it may have.
#[derive(Clone)]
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

/// The next round of closing reads. Their requests wait among the follow-ups.
#[cold]
pub(super) fn closing<M: Mode>(
    config: &Config<M>,
    clients: &[NodeId],
    history: &mut History<M>,
    follow_ups: &mut FollowUps<M::Request>,
) -> Vec<Replica> {
    let operation = M::OPERATIONS.iter().find(|it| it.does == OpKind::Read);
    let read = |args| operation.map(|it| (it.request)(config, args));
    let so_far = history.erased().of_clients(true);
    let (closing, guarantees) = (
        Closing::new(&so_far, clients, &read),
        M::custom_guarantees(config),
    );
    let mut requests = Vec::from_iter(guarantees.iter().flat_map(|it| it.closing_reads(&closing)));
    requests.retain(|(client, _)| clients.contains(client));
    if requests.is_empty() {
        return Vec::new();
    }
    let first = history.begin_closing_reads();
    let queue = |(guarantee, (server, request))| {
        let read = Replica { server, guarantee };
        follow_ups.set((Key(0), read), first, Some(request));
        read
    };
    (0..).zip(requests).map(queue).collect()
}
