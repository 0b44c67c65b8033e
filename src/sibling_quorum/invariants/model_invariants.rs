//! Invariants of the bounded model. Their memory is a part of every explored state, so they remember only what was
//! accepted, and read everything else from the processes and their disks.

use netsplit::{Cluster, InvariantViolation, Invariants, NodeId};

use super::quorum::missing_quorum;
use super::two_primaries;
use crate::SiblingQuorum;
use crate::convergence::replica;
use crate::log::{Command, Entry, Epoch, Log, Seq};
use crate::message::GroupId;
use crate::options::Rules;
use crate::replica::{Replica, ReplicaRole};
use crate::request::Request;
use crate::storage::recover;

/// The only group of the model.
const GROUP: GroupId = GroupId(0);

/// Accepted entries by position from 1, each with the epoch in which it was first accepted.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct ModelInvariants {
    accepted: Vec<(Entry, Epoch)>,
}

impl Invariants<SiblingQuorum> for ModelInvariants {
    const NAMES: &'static [&'static str] = &[
        "at_most_one_primary_per_epoch",
        "accepted_updates_agree",
        "primary_completeness",
        "accepted_is_held_by_a_quorum",
        "logs_match",
        "acknowledged_updates_are_accepted",
    ];

    fn after_step(
        &mut self,
        cluster: &impl Cluster<SiblingQuorum>,
        id: NodeId,
        found: &mut Vec<InvariantViolation>,
    ) {
        let Some(changed) = replica(cluster, id, GROUP) else {
            return;
        };
        for other in cluster.servers().iter().filter(|other| **other != id) {
            if let Some(other) = replica(cluster, *other, GROUP) {
                let epoch = changed.durable.last_led;
                if epoch > Epoch(0) && epoch == other.durable.last_led {
                    found.push(two_primaries(other.me, changed.me, epoch));
                }
                check_logs(changed, other, found);
            }
        }
        self.check_accepted(cluster, changed, found);
        for server in cluster.servers() {
            if let Some(replica) = replica(cluster, *server, GROUP) {
                self.check_primary(replica, found);
            }
        }
        // A step and the flush behind it may show the same violation.
        let mut known = Vec::new();
        found.retain(|violation| {
            let is_new = !known.contains(violation);
            known.push(violation.clone());
            is_new
        });
    }
}

impl ModelInvariants {
    /// True if this request was accepted at this position.
    pub(crate) fn has_accepted(&self, seq: Seq, expected: Request) -> bool {
        let place = (seq.0 as usize).checked_sub(1);
        let entry = place.and_then(|place| self.accepted.get(place));
        entry.is_some_and(|(entry, _)| {
            matches!(entry.command, Command::Update { request, .. } if request == expected)
        })
    }

    fn check_accepted(
        &mut self,
        cluster: &impl Cluster<SiblingQuorum>,
        replica: &Replica,
        found: &mut Vec<InvariantViolation>,
    ) {
        let before = self.accepted.len();
        for seq in (1..=replica.accepted.0).map(Seq) {
            let Some(entry) = replica.durable.log.get(seq) else {
                continue;
            };
            match self.accepted.get(seq.0 as usize - 1) {
                None => self.accepted.push((*entry, replica.durable.promised)),
                Some((first, _)) if first == entry => {}
                Some((first, _)) => {
                    let evidence = format!(
                        "at {seq}, {} of epoch {} was accepted, but {} executes {} of epoch {}",
                        first.command, first.epoch, replica.me, entry.command, entry.epoch
                    );
                    found.push(InvariantViolation::new("accepted_updates_agree", evidence));
                }
            }
        }
        // If a rule is off that the quorum depends on, the model shows a later consequence.
        if self.accepted.len() > before && are_on(replica.rules()) {
            check_quorum(cluster, replica, found);
        }
    }

    /// A primary has every entry that was accepted in earlier epochs, even if it was accepted after the promotion.
    fn check_primary(&self, replica: &Replica, found: &mut Vec<InvariantViolation>) {
        let Some(epoch) = replica.primary_epoch() else {
            return;
        };
        let log = &replica.durable.log;
        let positions = (1..).map(Seq).zip(&self.accepted);
        let missing = positions
            .filter(|(seq, (_, accepted_in))| *seq > log.base().seq && *accepted_in < epoch)
            .find(|(seq, (entry, _))| log.get(*seq) != Some(entry));
        if let Some((seq, (entry, accepted_in))) = missing {
            let evidence = format!(
                "{} is the primary of epoch {epoch} without {} at {seq}@{}, which was accepted in epoch {accepted_in}",
                replica.me, entry.command, entry.epoch
            );
            found.push(InvariantViolation::new("primary_completeness", evidence));
        }
    }
}

/// True if all rules are on, except for those that the model does not use.
fn are_on(rules: &Rules) -> bool {
    let rules = Rules {
        lease: true,
        hashes: true,
        ..rules.clone()
    };
    rules == Rules::default()
}

/// Two logs with the same epoch at a position are equal up to there.
fn check_logs(changed: &Replica, other: &Replica, found: &mut Vec<InvariantViolation>) {
    let (one, two) = (&changed.durable.log, &other.durable.log);
    let ends = one.last().seq.min(two.last().seq);
    let mut positions = (1..=ends.0).rev().map(Seq);
    let matches = |seq: &Seq| one.term_at(*seq).is_some() && one.term_at(*seq) == two.term_at(*seq);
    let Some(matching) = positions.find(matches) else {
        return;
    };
    let differs = |seq: &Seq| match (one.get(*seq), two.get(*seq)) {
        (Some(mine), Some(theirs)) => mine != theirs,
        _ => false,
    };
    if let Some(seq) = (1..=matching.0).map(Seq).find(differs) {
        let evidence = format!(
            "the logs of {} and {} have the same epoch at {matching}, but differ at {seq}",
            changed.me, other.me
        );
        found.push(InvariantViolation::new("logs_match", evidence));
    }
}

/// The primary's own disk and a quorum of the backups have the last accepted entry.
fn check_quorum(
    cluster: &impl Cluster<SiblingQuorum>,
    replica: &Replica,
    found: &mut Vec<InvariantViolation>,
) {
    let ReplicaRole::Primary(state) = &replica.role else {
        return;
    };
    let Some(newest) = replica.durable.log.position(replica.accepted) else {
        return;
    };
    let has = |node: NodeId| recovered_log(cluster, node).is_some_and(|log| log.contains(newest));
    found.extend(missing_quorum(
        replica.me,
        newest,
        (state.quorum_rule, &state.backups),
        has,
    ));
}

/// Log that the node would recover from its disk.
fn recovered_log(cluster: &impl Cluster<SiblingQuorum>, node: NodeId) -> Option<Log> {
    let mut groups = recover(cluster.disk(node).records).ok()?;
    Some(groups.remove(&GROUP)?.durable.log)
}
