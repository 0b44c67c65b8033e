//! Invariants of Raft, by openraft's metrics and log, and by the entries that it applies.
//!
//! Several servers may lead in one term here: a leader is identified by its term and its number, as is openraft's default.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use netsplit::{InvariantViolation, NodeId};
use openraft::EntryPayload;

use crate::replica::Replica;
use crate::state_machine::Applied;
use crate::types::Entry;

pub(crate) const NAMES: &[&str] = &[
    "applied_in_order",
    "state_machine_safety",
    "committed_is_durable",
    "snapshot_matches_committed_log",
    "leader_completeness",
    "config_matches_log",
];

/// Committed entries and leaders of a run.
#[derive(Default)]
pub(crate) struct RaftInvariants {
    /// Applied entries by their index, each as the first server applied it.
    committed: BTreeMap<u64, Entry>,
    /// Voters by the last applied change.
    voters: Vec<BTreeSet<u64>>,
    /// Term and number of the leaders so far.
    leaders: BTreeSet<(u64, u64)>,
    /// Servers by their number, as they were before their last crash if they are down.
    replicas: BTreeMap<u64, Rc<Replica>>,
}

impl RaftInvariants {
    pub(crate) fn check(
        &mut self,
        id: NodeId,
        replica: &Rc<Replica>,
        found: &mut Vec<InvariantViolation>,
    ) {
        let number = replica.metrics().id;
        if !(self.replicas.get(&number)).is_some_and(|known| Rc::ptr_eq(known, replica)) {
            self.replicas.insert(number, Rc::clone(replica));
        }
        for applied in replica.machine.take_history() {
            let is_first = !self.committed.contains_key(&applied.entry.log_id.index);
            if is_first {
                found.extend(self.check_committed(id, replica, &applied.entry));
            }
            found.extend(self.check_applied(id, applied));
        }
        found.extend(self.check_state_machine(id, replica));
        found.extend(self.check_leader(id, replica));
        found.extend(self.check_members(id, replica));
    }

    /// A majority of the voters has a committed entry on disk. A change of members needs one of each set of voters that it
    /// names. For other entries any set will do, since the next change may already have been in effect at the leader.
    fn check_committed(
        &mut self,
        id: NodeId,
        replica: &Replica,
        entry: &Entry,
    ) -> Option<InvariantViolation> {
        if let EntryPayload::Membership(members) = &entry.payload {
            self.voters.clone_from(members.get_joint_config());
        }
        let metrics = replica.metrics();
        let newest = metrics.membership_config.membership().get_joint_config();
        let is_durable = |number: &&u64| {
            let replica = self.replicas.get(number);
            replica.is_some_and(|replica| replica.is_durable(entry.log_id))
        };
        let has_majority =
            |voters: &BTreeSet<u64>| voters.iter().filter(is_durable).count() > voters.len() / 2;
        let has_quorum = match entry.payload {
            EntryPayload::Membership(_) => self.voters.iter().all(has_majority),
            _ => self.voters.iter().chain(newest).any(has_majority),
        };
        if has_quorum {
            return None;
        }
        let durable = names(self.replicas.keys().filter(is_durable));
        let voters = joint(&self.voters);
        let evidence = format!(
            "{id} applies {entry}, but it is on disk only at {durable}; the voters are {voters}"
        );
        Some(InvariantViolation::new("committed_is_durable", evidence))
    }

    /// Entries are applied in order, and every server applies the same ones.
    fn check_applied(&mut self, id: NodeId, applied: Applied) -> Option<InvariantViolation> {
        let Applied { previous, entry } = applied;
        let index = entry.log_id.index;
        if index != previous.map_or(0, |previous| previous.index + 1) {
            let previous = previous.map_or_else(|| "nothing".into(), |last| last.to_string());
            let evidence = format!("{id} applies {entry} behind {previous}");
            return Some(InvariantViolation::new("applied_in_order", evidence));
        }
        let first = self.committed.entry(index).or_insert_with(|| entry.clone());
        (*first != entry).then(|| {
            let evidence =
                format!("{id} applies {entry}, and {first} was applied at this index before");
            InvariantViolation::new("state_machine_safety", evidence)
        })
    }

    /// The last applied entry is committed, also if it came with a snapshot.
    fn check_state_machine(&self, id: NodeId, replica: &Replica) -> Option<InvariantViolation> {
        let last = replica.machine.applied()?;
        let committed = self.committed.get(&last.index)?;
        (committed.log_id != last).then(|| {
            let evidence =
                format!("{id} has the state behind {last}, but {committed} was applied there");
            InvariantViolation::new("snapshot_matches_committed_log", evidence)
        })
    }

    /// A new leader has all entries that were committed under earlier leaders.
    fn check_leader(&mut self, id: NodeId, replica: &Replica) -> Option<InvariantViolation> {
        let metrics = replica.metrics();
        let leader = (metrics.current_term, metrics.id);
        if !metrics.state.is_leader() || !self.leaders.insert(leader) {
            return None;
        }
        let purged = replica.log.purged().map_or(0, |last| last.index + 1);
        let mut committed = self.committed.range(purged..).map(|(_, entry)| entry);
        let missing = committed.find(|entry| {
            let of = &entry.log_id.leader_id;
            (of.term, of.node_id) < leader
                && replica.log.id_at(entry.log_id.index) != Some(entry.log_id)
        })?;
        let evidence = format!(
            "{id} leads in term {} without {missing}, which is committed",
            leader.0
        );
        Some(InvariantViolation::new("leader_completeness", evidence))
    }

    /// A server takes the members from its log or snapshot: from no entry that another one has replaced.
    fn check_members(&self, id: NodeId, replica: &Replica) -> Option<InvariantViolation> {
        let metrics = replica.metrics();
        let members = &metrics.membership_config;
        let from = (*members.log_id())?;
        if metrics.local_committed?.index < from.index {
            return None;
        }
        let committed = self.committed.get(&from.index)?;
        (committed.log_id != from).then(|| {
            let evidence = format!(
                "{id} has the voters {} of entry {from}, but {} is committed at this index",
                joint(members.membership().get_joint_config()),
                committed.log_id
            );
            InvariantViolation::new("config_matches_log", evidence)
        })
    }
}

/// For example `{n1, n2}`.
fn names<'a>(numbers: impl IntoIterator<Item = &'a u64>) -> String {
    let names: Vec<String> = numbers.into_iter().map(|it| format!("n{it}")).collect();
    format!("{{{}}}", names.join(", "))
}

/// For example `{n1, n2} joint with {n2, n3}`.
pub(crate) fn joint(sets: &[BTreeSet<u64>]) -> String {
    let sets: Vec<String> = sets.iter().map(names).collect();
    sets.join(" joint with ")
}
