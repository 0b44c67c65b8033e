//! History of a register: which states were proposed, accepted and chosen.

use std::sync::{Arc, Weak};

use netsplit::invariant::InvariantViolation;
use netsplit::kv::Key;
use netsplit::{NodeId, SortedMap};
use netsplit_common::membership::{Members, ServerSet};
use netsplit_common::register::{Ballot, ChangeId, Decision, RegisterState};

use crate::configuration::Configuration;
use crate::storage::Content;

/// History of a register.
#[derive(Default)]
pub(super) struct RegisterHistory {
    pub(super) proposals: SortedMap<Ballot, Proposal>,
    /// Decision on each change whose state was chosen.
    pub(super) decided: SortedMap<ChangeId, Decision<Content>>,
    /// Ballots that a sole acceptor has answered with before its disk had them, and the acceptors at that time.
    answered_unflushed: SortedMap<Ballot, Members>,
    /// Chosen state with the highest ballot.
    newest: Option<(Ballot, Arc<RegisterState<Content>>)>,
}

/// State that was accepted with one ballot.
pub(super) struct Proposal {
    /// The state, as long as a disk, a server or a message has it. It has a record of each client, so all states of a long run would
    /// take gigabytes. A clone of a run would keep the states of its original alive, so the mode has no [`netsplit::Cloning`].
    held: Weak<RegisterState<Content>>,
    /// First server that accepted it.
    by: NodeId,
    /// Configuration that it was proposed in: that of the first server on disk.
    pub(super) configuration: Configuration,
    /// Later acceptors, of which a read has found that a quorum accepted this ballot last. The state is chosen then too.
    reread_by: Option<Members>,
    /// Servers whose disks have ever held it.
    pub(super) holders: ServerSet,
    pub(super) chosen: bool,
}

impl Proposal {
    fn is_held_by_quorum(&self) -> bool {
        let acceptors = [Some(self.configuration.acceptors), self.reread_by];
        let mut acceptors = acceptors.iter().flatten();
        acceptors.any(|acceptors| acceptors.is_quorum(self.holders))
    }
}

impl RegisterHistory {
    /// Records that a disk holds a state. No other state may have this ballot, and it must descend from every state that was
    /// chosen with a lower one. Returns true if no disk held it before.
    pub(super) fn accepted(
        &mut self,
        key: Key,
        ballot: Ballot,
        held: &Arc<RegisterState<Content>>,
        (node, configuration): (NodeId, Configuration),
        found: &mut Vec<InvariantViolation>,
    ) -> bool {
        let proposal = self.proposals.entry(ballot).or_insert_with(|| Proposal {
            held: Arc::downgrade(held),
            by: node,
            configuration,
            reread_by: self.answered_unflushed.remove(&ballot),
            holders: ServerSet::default(),
            chosen: false,
        });
        if proposal.held.strong_count() == 0 {
            proposal.held = Arc::downgrade(held);
        }
        if let Some(other) = proposal.held.upgrade().filter(|other| other != held) {
            let by = proposal.by;
            let evidence =
                format!("with {key} {ballot}, {by} accepted {other} and {node} accepted {held}");
            found.push(InvariantViolation::new("one_value_per_ballot", evidence));
            return false;
        }
        if proposal.configuration.epoch != configuration.epoch {
            let (by, other) = (proposal.by, proposal.configuration.epoch);
            let evidence = format!(
                "{key} {ballot} was accepted by {by} in epoch {other}, and by {node} in epoch {}",
                configuration.epoch
            );
            found.push(InvariantViolation::new(
                "ballots_keep_their_epoch",
                evidence,
            ));
            return false;
        }
        let is_new = proposal.holders.is_empty();
        proposal.holders = proposal.holders.with(node);
        let is_chosen = !proposal.chosen && proposal.is_held_by_quorum();
        if is_new {
            let mut lower = self.proposals.range(..ballot).rev();
            if let Some((chosen, before)) = lower.find(|(_, lower)| lower.chosen)
                && let Some(before) = before.held.upgrade()
            {
                chosen_is_stable(key, (*chosen, &before), (ballot, held), found);
            }
        }
        if is_chosen {
            self.choose(key, ballot, found);
        }
        is_new
    }

    /// Records that a server answers with a state, since a quorum of its acceptors has accepted it.
    pub(super) fn answered(
        &mut self,
        key: Key,
        ballot: Ballot,
        acceptors: Members,
        found: &mut Vec<InvariantViolation>,
    ) {
        let Some(proposal) = self.proposals.get_mut(&ballot) else {
            self.answered_unflushed.insert(ballot, acceptors);
            return;
        };
        if proposal.configuration.acceptors != acceptors {
            proposal.reread_by = Some(acceptors);
            if proposal.is_held_by_quorum() {
                self.choose(key, ballot, found);
            }
        }
    }

    /// Records that a state is chosen. Every state with a higher ballot must descend from it.
    fn choose(&mut self, key: Key, ballot: Ballot, found: &mut Vec<InvariantViolation>) {
        let Some(proposal) = self.proposals.get_mut(&ballot) else {
            return;
        };
        if std::mem::replace(&mut proposal.chosen, true) {
            return;
        }
        let Some(held) = proposal.held.upgrade() else {
            return;
        };
        for (higher, after) in self.proposals.range(ballot..).skip(1) {
            if let Some(after) = after.held.upgrade() {
                chosen_is_stable(key, (ballot, &held), (*higher, &after), found);
            }
        }
        self.each_change_is_decided_once(key, &held, found);
        if self
            .newest
            .as_ref()
            .is_none_or(|(newest, _)| *newest < ballot)
        {
            self.newest = Some((ballot, held));
        }
    }

    fn each_change_is_decided_once(
        &mut self,
        key: Key,
        held: &RegisterState<Content>,
        found: &mut Vec<InvariantViolation>,
    ) {
        // Both are ordered by author, and all but one of the decisions were usually checked with the state before.
        let mut checked = self
            .newest
            .iter()
            .flat_map(|(_, state)| &state.latest)
            .peekable();
        for (author, last) in &held.latest {
            if checked.next_if(|(other, _)| *other <= author) == Some((author, last)) {
                continue;
            }
            let (by, life, seq) = (*author, last.life, last.seq);
            let id = ChangeId { by, life, seq };
            let first = self
                .decided
                .entry(id)
                .or_insert_with(|| last.decision.clone());
            if *first != last.decision {
                let (first, second) = (describe(first), describe(&last.decision));
                let evidence = format!("change {id} of {key} was {first}, and later {second}");
                found.push(InvariantViolation::new(
                    "each_change_is_decided_once",
                    evidence,
                ));
            }
        }
    }
}

/// A state accepted with a higher ballot than a chosen one descends from it.
fn chosen_is_stable(
    key: Key,
    (chosen, before): (Ballot, &RegisterState<Content>),
    (ballot, after): (Ballot, &RegisterState<Content>),
    found: &mut Vec<InvariantViolation>,
) {
    if !after.descends_from(before) {
        let evidence = format!(
            "{key} {chosen}: {before} was chosen, but {ballot}: {after} does not descend from it"
        );
        found.push(InvariantViolation::new("chosen_is_stable", evidence));
    }
}

/// Text of a decision.
pub(super) fn describe(decision: &Decision<Content>) -> String {
    match decision {
        Decision::Made(version) => format!("made {version}"),
        Decision::Mismatch(version, value) => format!("rejected because of {value} {version}"),
    }
}
