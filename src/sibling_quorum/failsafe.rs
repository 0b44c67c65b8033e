//! Failsafe mode: a primary without a lease goes on while all its backups confirm it.
//!
//! Patroni's DCS failsafe mode has the same condition. There, replicas that hear the primary stay out of the leader race. Here the
//! controllers may be alive and fence the backups at any moment, so the condition only decides whether the primary tries to serve.
//! Safety rests on the fence:
//!
//! - An update needs a quorum, as always. Another primary is selected only when the fence has reached a member of each quorum,
//!   or this primary itself.
//! - A read waits until an entry is accepted that was logged after its arrival. So no other primary had been selected when the read
//!   arrived. The primary logs a no-op entry for that purpose.
//!
//! The argument needs no clock, and covers changes of members, since an entry is accepted by both quorums then. A failover is not
//! delayed: the first fenced backup that the primary reaches deposes it.

use netsplit::{NodeId, Now, Outbox, SortedMap, Time};

use super::SiblingQuorum;
use super::log::{Command, Seq};
use super::replica::{Replica, ReplicaRole};

/// State of a primary for failsafe mode.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct FailsafeState {
    /// Time of each node's last confirmation.
    pub(super) last_confirmed: SortedMap<NodeId, Time>,
    /// End of the log when the last read of each client arrived.
    pub(super) log_ends: SortedMap<NodeId, Seq>,
}

impl Replica {
    /// True if the option is on, and each backup has confirmed this primary within the duration of a lease. During a membership
    /// change the new backups count too, since the controllers may have recorded them.
    pub(super) fn is_confirmed_by_all(&self, now: Now) -> bool {
        let options = &self.config.options;
        let ReplicaRole::Primary(state) = &self.role else {
            return false;
        };
        let confirms = |id: &NodeId| {
            let last = state.failsafe.last_confirmed.get(id);
            last.is_some_and(|at| now.mono.since(*at) < options.lease)
        };
        let new = state.change.iter().flat_map(|change| &change.backups);
        options.failsafe && state.backups.iter().chain(new).all(confirms)
    }

    /// Responds to the reads behind which an entry is accepted, and logs a no-op entry for those that have none behind them.
    pub(super) fn answer_reads_without_lease(&mut self, now: Now, out: &mut Outbox<SiblingQuorum>) {
        if !self.is_confirmed_by_all(now) {
            return;
        }
        let (accepted, last) = (self.accepted, self.durable.log.last().seq);
        let ReplicaRole::Primary(state) = &mut self.role else {
            return;
        };
        let log_ends = &state.failsafe.log_ends;
        let reads = std::mem::take(&mut state.pending_reads).into_iter();
        let (ready, waiting): (Vec<_>, _) =
            reads.partition(|(client, _)| log_ends[client] < accepted);
        let needs_entry = waiting.iter().any(|(client, _)| log_ends[client] == last);
        state.pending_reads = waiting.into_iter().collect();
        for (_, read) in &ready {
            self.respond_to_read(read, out);
        }
        if needs_entry {
            self.log_command(now, Command::Noop, out);
        }
    }
}
