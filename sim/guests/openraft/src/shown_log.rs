//! A replica as the ready-made invariants of a replicated log see it. They count entries from 1, and openraft from 0.

use std::collections::BTreeSet;

use netsplit::NodeId;
use netsplit::replicated_log::ReplicatedLog;
use openraft::EntryPayload;

use crate::invariants::{joint, names};
use crate::replica::Replica;
use crate::state_machine::Applied;
use crate::types::{Entry, LogId};

/// A replica after a step. An entry counts as committed when it is applied.
pub(crate) struct ShownLog<'a> {
    pub(crate) replica: &'a Replica,
    /// Entries that the step has applied.
    pub(crate) applied: &'a [Applied],
    /// Voters by the last change that any server has applied.
    pub(crate) voters: &'a [BTreeSet<u64>],
}

/// Number of entries up to this one, which is its index when counted from 1.
pub(crate) fn length_upto(last: Option<LogId>) -> u64 {
    last.map_or(0, |last| last.index + 1)
}

/// Term and number of a leader as one number, in the same order.
fn leader_id(term: u64, number: u64) -> u64 {
    term << 32 | number
}

impl ReplicatedLog for ShownLog<'_> {
    type Entry = Entry;

    /// Another server than the leader shows the highest leader that it can follow. Its metrics can lag behind its entries.
    fn term(&self) -> u64 {
        let metrics = self.replica.metrics();
        let number = if self.is_leader() {
            metrics.id
        } else {
            u32::MAX.into()
        };
        let reported = leader_id(metrics.current_term, number);
        let applied = self.replica.machine.applied().filter(|_| !self.is_leader());
        let creator = applied.map(|it| leader_id(it.leader_id.term, it.leader_id.node_id));
        reported.max(creator.unwrap_or(0))
    }

    fn is_leader(&self) -> bool {
        self.replica.metrics().state.is_leader()
    }

    fn commit_index(&self) -> u64 {
        length_upto(self.replica.machine.applied())
    }

    /// The log can keep conflicting entries for a while after a snapshot has replaced them.
    fn first_index(&self) -> u64 {
        let Replica { log, machine, .. } = self.replica;
        length_upto(log.purged()).max(length_upto(machine.in_snapshot())) + 1
    }

    fn last_index(&self) -> u64 {
        length_upto(self.replica.log.last()).max(self.commit_index())
    }

    /// What was applied counts, and not what the log has.
    fn entry(&self, index: u64) -> Option<Entry> {
        let mut applied = self.applied.iter().map(|it| &it.entry);
        let applied = applied.find(|entry| entry.log_id.index == index - 1);
        applied.cloned().or_else(|| self.replica.log.get(index - 1))
    }

    /// An entry contains the id of its leader, and is compared with it. With the option `leader_restore` a leader can give the id of an
    /// entry that it has lost to another one, which does harm only when both are applied.
    fn term_at(&self, _: u64) -> Option<u64> {
        None
    }

    /// A change of members needs a majority of each set of voters that it names. For other entries any set will do, since the next
    /// change may already have been in effect at the leader.
    fn is_quorum(&self, index: u64, servers: &[NodeId], has: impl Fn(NodeId) -> bool) -> bool {
        let has_majority = |voters: &BTreeSet<u64>| {
            let holds = |id: &&NodeId| voters.contains(&id.number().into()) && has(**id);
            servers.iter().filter(holds).count() > voters.len() / 2
        };
        let metrics = self.replica.metrics();
        let newest = metrics.membership_config.membership().get_joint_config();
        match self.entry(index).map(|entry| entry.payload) {
            Some(EntryPayload::Membership(_)) => self.voters.iter().all(has_majority),
            _ => self.voters.iter().chain(newest).any(has_majority),
        }
    }

    fn describe_holders(&self, _: &[NodeId], holders: &[NodeId]) -> String {
        let numbers: Vec<u64> = holders.iter().map(|id| id.number().into()).collect();
        format!(
            "{} only; the voters are {}",
            names(&numbers),
            joint(self.voters)
        )
    }
}
