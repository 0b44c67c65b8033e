//! Invariants of what clients know: quorums have it on disk, so that no crash can undo it.

use std::cmp::Ordering;

use netsplit::invariant::{Cluster, InvariantViolation};
use netsplit::{Incarnation, NodeId, SortedMap};
use netsplit_common::membership::{Members, ServerSet};
use netsplit_common::register::{Ballot, ChangeId, ChangeOutcome, Version};
use netsplit_common::round_robin::RoundRobin;

use super::CasPaxosInvariants;
use super::chosen_states::{RegisterHistory, describe};
use crate::CasPaxos;
use crate::server::{AnsweredChange, AnsweredRead, ChosenBallot, RecordedAnswer, Server};

/// Answers that clients may have, and what was checked.
#[derive(Default)]
pub(super) struct Acknowledged {
    /// Answered writes that no majority of disks recorded then, and whose response has not reached the client yet.
    writes: Vec<AnsweredChange>,
    /// Answered reads whose state was not yet on the disks of a quorum, with the server that answered and its acceptors.
    reads: Vec<(AnsweredRead, NodeId, Members)>,
    /// For each client and server, the last read that the server has answered with a state that a quorum has on disk. A server
    /// answers a repeated request again, and the client may have taken any of these answers. It takes none to an earlier read.
    durable_reads: SortedMap<(NodeId, NodeId), (Incarnation, u64)>,
    /// Changes of the acceptors, by the number of their operator.
    changes: Vec<OperatorChanges>,
    operators: RoundRobin,
}

/// Requests of one operator, as of its last check.
#[derive(Clone, Copy, Default)]
struct OperatorChanges {
    /// Last change whose end was checked.
    checked: Option<(Incarnation, u64)>,
    /// Last request.
    latest: Option<(Incarnation, u64)>,
    /// An epoch that was settled before that request began.
    before_latest: Version,
    /// Newest settled epoch.
    settled: Version,
}

impl OperatorChanges {
    /// An epoch that was settled before the last request, or a later one, began. Earlier epochs cannot be its result.
    fn settled_before(&self, request: (Incarnation, u64)) -> Version {
        if Some(request) > self.latest {
            self.settled
        } else {
            self.before_latest
        }
    }
}

impl Acknowledged {
    /// Records an answer of a server to a client, given the history of its register.
    pub(super) fn answered(
        &mut self,
        server: &Server,
        answer: &RecordedAnswer,
        history: Option<&RegisterHistory>,
    ) {
        let RecordedAnswer { id, chosen, .. } = *answer;
        match &answer.outcome {
            ChangeOutcome::Decided(decision) => {
                let (key, decision) = (chosen.key, decision.clone());
                self.writes.retain(|other| other.id != id);
                // Each step looks at all of `writes`, and a decision that is on a majority of disks stays recorded.
                if !history.is_some_and(|history| history.decided.contains_key(&id)) {
                    self.writes.push(AnsweredChange { key, id, decision });
                }
            }
            // The initial state is on every disk.
            ChangeOutcome::Read if chosen.ballot == Ballot::ZERO => self.set_durable(id, server.me),
            ChangeOutcome::Read => {
                self.reads
                    .push((AnsweredRead { id, chosen }, server.me, server.acceptors()))
            }
            ChangeOutcome::Superseded => {}
        }
    }

    fn set_durable(&mut self, read: ChangeId, server: NodeId) {
        let last = self.durable_reads.entry((read.by, server)).or_default();
        *last = read.sequence().max(*last);
    }
}

impl CasPaxosInvariants {
    /// Checks the responses that clients have received since the last step.
    pub(super) fn acknowledged_is_durable(
        &mut self,
        cluster: &impl Cluster<CasPaxos>,
        found: &mut Vec<InvariantViolation>,
    ) {
        if !self.acknowledged.writes.is_empty() {
            self.write_is_durable(cluster, found);
        }
        if !self.acknowledged.reads.is_empty() {
            self.read_is_durable(cluster, found);
        }
        if self.configurations.have_changed() {
            self.acknowledged
                .changes
                .resize(cluster.clients().len(), OperatorChanges::default());
            for client in self.acknowledged.operators.next(cluster.clients()) {
                self.finished_change_is_durable(cluster, *client, found);
            }
        }
    }

    /// A client that has the response to a write can rely on it: the disks of a majority record the decision.
    fn write_is_durable(
        &mut self,
        cluster: &impl Cluster<CasPaxos>,
        found: &mut Vec<InvariantViolation>,
    ) {
        let is_decided = |invariants: &CasPaxosInvariants, change: &AnsweredChange| {
            let history = invariants.registers.get(change.key);
            history.is_some_and(|history| history.decided.contains_key(&change.id))
        };
        let mut changes = std::mem::take(&mut self.acknowledged.writes);
        changes.retain(|change| {
            let Some(client) = cluster.client(change.id.by) else {
                return false;
            };
            let order = client.last_answered().cmp(&change.id.sequence());
            if order.is_ne() {
                return order.is_lt();
            }
            if !self.holds_on_disk(cluster, found, |invariants| is_decided(invariants, change)) {
                let AnsweredChange { key, id, decision } = change;
                let evidence = format!(
                    "{} knows that change {id} of {key} was {}, but no majority of disks records it",
                    id.by,
                    describe(decision)
                );
                found.push(InvariantViolation::new("acknowledged_is_durable", evidence));
            }
            false
        });
        self.acknowledged.writes = changes;
    }

    /// A client that has read a state finds it, or a later one, with its next read: a quorum of disks holds it.
    fn read_is_durable(
        &mut self,
        cluster: &impl Cluster<CasPaxos>,
        found: &mut Vec<InvariantViolation>,
    ) {
        let holders = |invariants: &CasPaxosInvariants, ChosenBallot { key, ballot }| {
            let history = invariants.registers.get(key);
            let proposal = history.and_then(|history| history.proposals.get(&ballot));
            proposal.map_or(ServerSet::default(), |proposal| proposal.holders)
        };
        let lost = lost_disks(cluster);
        let reads = std::mem::take(&mut self.acknowledged.reads);
        for &(read @ AnsweredRead { id, chosen }, by, acceptors) in &reads {
            let is_held = |invariants: &CasPaxosInvariants| {
                let mut answers = reads.iter();
                invariants.acknowledged.durable_reads.get(&(id.by, by)) >= Some(&id.sequence())
                    || answers.any(|(other, server, acceptors)| {
                        (other.id, *server) == (id, by)
                            && acceptors.is_quorum(holders(invariants, other.chosen).union(lost))
                    })
            };
            if is_held(self) {
                self.acknowledged.set_durable(id, by);
                continue;
            }
            let Some(client) = cluster.client(id.by) else {
                continue;
            };
            // The client may have asked several servers, and has taken the first response.
            let is_taken = client.answered_by.0 == Some(by);
            match client.last_answered().cmp(&id.sequence()) {
                Ordering::Less => self.acknowledged.reads.push((read, by, acceptors)),
                Ordering::Equal if !is_taken => {}
                Ordering::Equal if self.holds_on_disk(cluster, found, is_held) => {
                    self.acknowledged.set_durable(id, by);
                }
                Ordering::Equal => {
                    let ChosenBallot { key, ballot } = chosen;
                    let evidence = format!(
                        "{} has read {key} {ballot}, but no quorum of the acceptors {acceptors} has it on disk (found: {})",
                        id.by,
                        holders(self, chosen)
                    );
                    found.push(InvariantViolation::new("read_is_durable", evidence));
                }
                Ordering::Greater => {}
            }
        }
    }

    /// An operator who knows that the acceptors have changed can switch the old ones off: a majority of the new ones has left them.
    fn finished_change_is_durable(
        &mut self,
        cluster: &impl Cluster<CasPaxos>,
        id: NodeId,
        found: &mut Vec<InvariantViolation>,
    ) {
        let Some(client) = cluster.client(id) else {
            return;
        };
        let changes = &mut self.acknowledged.changes[id.number() as usize - 1];
        let (before, latest) = (*changes, (cluster.life(id), client.seq));
        changes.latest = Some(latest);
        changes.before_latest = before.settled_before(latest);
        changes.settled = self.configurations.last_settled();
        let Some((seq, acceptors)) = client.last_change.0 else {
            return;
        };
        let request = (cluster.life(id), seq);
        if changes.checked.replace(request) == Some(request) {
            return;
        }
        let from = before.settled_before(request);
        let lost = lost_disks(cluster);
        let holders = |invariants: &CasPaxosInvariants| {
            let epoch = invariants.configurations.first_with(acceptors, from)?;
            let has_left = |disk: Option<Version>| disk.unwrap_or(Version(0)) >= epoch;
            let holders = invariants.servers_with(|server| {
                has_left(
                    server
                        .configuration
                        .map(|configuration| configuration.epoch),
                )
            });
            Some(holders.union(lost))
        };
        let new = Members {
            voters: acceptors,
            ..Members::default()
        };
        let is_held = |invariants: &CasPaxosInvariants| {
            holders(invariants).is_some_and(|holders| new.is_quorum(holders))
        };
        if !self.holds_on_disk(cluster, found, is_held) {
            let holders = holders(self).unwrap_or_default();
            let evidence = format!(
                "{id} knows that the acceptors are {acceptors}, but no majority of them has that on disk (found: {holders})"
            );
            found.push(InvariantViolation::new(
                "finished_change_is_durable",
                evidence,
            ));
        }
    }
}

/// Servers whose disk was lost. It may have held anything.
fn lost_disks(cluster: &impl Cluster<CasPaxos>) -> ServerSet {
    let servers = cluster.servers().iter().copied();
    servers.filter(|id| !cluster.is_sound(*id)).collect()
}
