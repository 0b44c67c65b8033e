//! Invariants of Raft, by openraft's metrics and log, and by the entries that it applies.
//!
//! Several servers may lead in one term here: a leader is identified by its term and its number, as is openraft's default.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use netsplit::replicated_log::LogInvariants;
use netsplit::{Cluster, InvariantViolation, NodeId};
use netsplit_async::Async;
use openraft::EntryPayload;

use crate::mode::OpenRaft;
use crate::replica::Replica;
use crate::shown_log::{ShownLog, length_upto};
use crate::state_machine::Applied;
use crate::types::{Entry, LogId};

pub(crate) const NAMES: &[&str] = &[
    "applied_in_order",
    "state_machine_safety",
    "committed_is_durable",
    "snapshot_matches_committed_log",
    "leader_completeness",
    "config_matches_log",
];

/// The ready-made invariants of a replicated log, and what the others need.
#[derive(Default)]
pub(crate) struct RaftInvariants {
    log: LogInvariants<Entry>,
    /// Voters by the last applied change.
    voters: Vec<BTreeSet<u64>>,
    /// Servers as they are, or as they were before their last crash if they are down.
    replicas: BTreeMap<NodeId, Rc<Replica>>,
}

impl RaftInvariants {
    pub(crate) fn check(
        &mut self,
        cluster: &impl Cluster<Async<OpenRaft>>,
        id: NodeId,
        replica: &Rc<Replica>,
        found: &mut Vec<InvariantViolation>,
    ) {
        let applied = replica.machine.take_history();
        found.extend(applied.iter().filter_map(|it| check_order(id, it)));
        self.check_log(cluster, id, replica, &applied, found);
        found.extend(self.check_state_machine(id, replica));
        found.extend(self.check_members(id, replica));
    }

    /// Checks the ready-made invariants, after a step that has applied these entries. A boot from the disk is not possible for
    /// async code, so each replica says what is on its disk.
    pub(crate) fn check_log(
        &mut self,
        cluster: &impl Cluster<Async<OpenRaft>>,
        id: NodeId,
        replica: &Rc<Replica>,
        applied: &[Applied],
        found: &mut Vec<InvariantViolation>,
    ) {
        if !(self.replicas.get(&id)).is_some_and(|known| Rc::ptr_eq(known, replica)) {
            self.replicas.insert(id, Rc::clone(replica));
        }
        let known = self.log.committed().len();
        let log = ShownLog {
            replica,
            applied,
            voters: &self.voters,
        };
        self.log.check(id, cluster.life(id), &log, found);
        for new in &self.log.committed()[known..] {
            if let EntryPayload::Membership(members) = &new.entry.payload {
                self.voters.clone_from(members.get_joint_config());
            }
            let log = ShownLog {
                replica,
                applied,
                voters: &self.voters,
            };
            let has = |id| {
                self.replicas
                    .get(&id)
                    .is_some_and(|it| it.is_durable(new.entry.log_id))
            };
            LogInvariants::check_durable(new, &log, cluster.servers(), has, found);
        }
    }

    /// The entry that the first server has applied at the index of this one.
    fn committed(&self, id: LogId) -> Option<&Entry> {
        Some(&self.log.committed_at(length_upto(Some(id)))?.entry)
    }

    /// The last applied entry is committed, also if it came with a snapshot.
    fn check_state_machine(&self, id: NodeId, replica: &Replica) -> Option<InvariantViolation> {
        let last = replica.machine.applied()?;
        let committed = self.committed(last)?;
        (committed.log_id != last).then(|| {
            let evidence =
                format!("{id} has the state behind {last}, but {committed} was applied there");
            InvariantViolation::new("snapshot_matches_committed_log", evidence)
        })
    }

    /// A server takes the members from its log or snapshot: from no entry that another one has replaced.
    fn check_members(&self, id: NodeId, replica: &Replica) -> Option<InvariantViolation> {
        let metrics = replica.metrics();
        let members = &metrics.membership_config;
        let from = (*members.log_id())?;
        if metrics.local_committed?.index < from.index {
            return None;
        }
        let committed = self.committed(from)?;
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

/// Entries are applied in order.
fn check_order(id: NodeId, applied: &Applied) -> Option<InvariantViolation> {
    let Applied { previous, entry } = applied;
    (entry.log_id.index != length_upto(*previous)).then(|| {
        let previous = previous.map_or_else(|| "nothing".into(), |last| last.to_string());
        let evidence = format!("{id} applies {entry} behind {previous}");
        InvariantViolation::new("applied_in_order", evidence)
    })
}

/// For example `{n1, n2}`.
pub(crate) fn names<'a>(numbers: impl IntoIterator<Item = &'a u64>) -> String {
    let names: Vec<String> = numbers.into_iter().map(|it| format!("n{it}")).collect();
    format!("{{{}}}", names.join(", "))
}

/// For example `{n1, n2} joint with {n2, n3}`.
pub(crate) fn joint(sets: &[BTreeSet<u64>]) -> String {
    let sets: Vec<String> = sets.iter().map(names).collect();
    sets.join(" joint with ")
}
