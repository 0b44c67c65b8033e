//! The proposer: brings one change or batch at a time through the two phases of Paxos.

use std::collections::VecDeque;
use std::sync::Arc;

use netsplit::{NodeId, SpanRange};

use super::acceptor::{AcceptorReply, Record};
use super::ballot::{Ballot, ChangeId};
use super::member::{Action, ProposerEvent, Register};
use super::message::Message;
use super::state::{Answer, Change, ChangeOutcome, RegisterState};

/// State of a proposer.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Proposer<V> {
    /// Highest ballot count among the rejections that it has received, and among its own ballots while it is no acceptor.
    highest_count: u64,
    /// Changes that are not proposed yet, oldest first. Invariant: their identifiers are unique.
    pub queue: VecDeque<PendingChange<V>>,
    /// Proposal in progress.
    pub proposal: Option<Proposal<V>>,
    /// True if a proposal takes the queued changes along.
    pub(super) batches: bool,
}

/// A change that a host has asked for.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct PendingChange<V> {
    /// Identifier of the change.
    pub id: ChangeId,
    /// The change.
    pub change: Change<V>,
}

/// Proposal of a change.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Proposal<V> {
    /// The change that it proposes.
    pub pending: PendingChange<V>,
    /// Its ballot.
    pub ballot: Ballot,
    /// Number of earlier attempts.
    attempts: u32,
    /// Members that have promised a higher ballot. Invariant: each appears once.
    refused: Vec<NodeId>,
    /// Phase that it is in.
    pub phase: Phase<V>,
    /// Queued changes that the proposed state includes. They stay in the queue until the state is chosen.
    batch: Vec<ChangeId>,
}

/// Phase of a proposal.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Phase<V> {
    /// Phase 1: waits for promises.
    Preparing {
        /// Members that have promised the ballot. Invariant: each appears once.
        promised: Vec<NodeId>,
        /// Highest ballot that one of them had accepted.
        highest: Ballot,
        /// State that was accepted with that ballot.
        held: Arc<RegisterState<V>>,
        /// True if all of them had accepted that ballot last.
        unanimous: bool,
    },
    /// Phase 2: waits for acceptances.
    Accepting {
        /// Members that have accepted the state. Invariant: each appears once.
        accepted: Vec<NodeId>,
        /// Proposed state.
        held: Arc<RegisterState<V>>,
        /// Outcome of the change, once the state is chosen.
        outcome: ChangeOutcome<V>,
    },
    /// Preempted: waits before the next attempt, so that the other proposer can finish.
    BackingOff,
}

impl<V> Proposer<V> {
    pub(crate) fn new() -> Proposer<V> {
        Proposer {
            highest_count: 0,
            queue: VecDeque::new(),
            proposal: None,
            batches: false,
        }
    }

    /// Returns true if the change is queued or in progress.
    pub(crate) fn contains(&self, id: ChangeId) -> bool {
        let in_progress = self.proposal.as_ref();
        self.queue.iter().any(|pending| pending.id == id)
            || in_progress.is_some_and(|proposal| proposal.pending.id == id)
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.proposal.is_none() && self.queue.is_empty()
    }

    pub(crate) fn accepting_ballot(&self) -> Option<Ballot> {
        let proposal = self.proposal.as_ref()?;
        matches!(proposal.phase, Phase::Accepting { .. }).then_some(proposal.ballot)
    }
}

impl<V: Clone + Eq> Register<V> {
    /// Proposes the next change of the queue, if no proposal is in progress.
    pub(crate) fn start_next(&mut self, actions: &mut Vec<Action<V>>) {
        // A single member decides a change within `propose`, and goes on with the next.
        while self.proposer.proposal.is_none()
            && let Some(pending) = self.proposer.queue.pop_front()
        {
            self.propose(pending, 0, actions);
        }
    }

    /// Starts phase 1 with a ballot higher than any that this member knows.
    fn propose(&mut self, pending: PendingChange<V>, attempts: u32, actions: &mut Vec<Action<V>>) {
        let is_acceptor = self.is_acceptor();
        let promised = self.acceptor.promised.count;
        // An acceptor learns of each ballot. Others learn of one that overtakes theirs, so they have to skip some to win.
        let skipped = if is_acceptor {
            0
        } else {
            (1 << attempts.min(4)) - 1
        };
        let ballot = Ballot {
            count: promised.max(self.proposer.highest_count) + 1 + skipped,
            node: self.me,
            life: self.life,
        };
        // Past the flush: a request depends on nothing on disk. No other incarnation uses this ballot, so a promise that
        // outlives this one has no effect.
        self.broadcast(&Message::Prepare { ballot }, true, actions);
        if is_acceptor {
            let reply = self.acceptor.prepare(ballot);
            assert_eq!(
                reply,
                AcceptorReply::Granted,
                "{ballot} is higher than any before"
            );
            actions.push(Action::Write(Record::Promised(ballot)));
        } else {
            self.proposer.highest_count = ballot.count;
        }
        self.arm(self.patience(attempts), actions);
        self.proposer.proposal = Some(Proposal {
            pending,
            ballot,
            attempts,
            refused: Vec::new(),
            phase: Phase::Preparing {
                promised: is_acceptor.then_some(self.me).into_iter().collect(),
                highest: self.acceptor.accepted,
                held: Arc::clone(&self.acceptor.held),
                unanimous: true,
            },
            batch: Vec::new(),
        });
        self.count_promises(actions);
    }

    /// Starts the proposal in progress again with a higher ballot: at once if it is the first attempt. One that was preempted
    /// before waits, since the other proposers start again too.
    pub(crate) fn propose_again(&mut self, actions: &mut Vec<Action<V>>) {
        let Some(proposal) = self.proposer.proposal.take() else {
            return;
        };
        let is_first = proposal.attempts == 0 && !matches!(proposal.phase, Phase::BackingOff);
        if is_first || !self.has_others() {
            return self.propose(proposal.pending, proposal.attempts, actions);
        }
        self.proposer.proposal = Some(proposal);
        self.back_off(actions);
    }

    pub(crate) fn on_promise(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        accepted: Ballot,
        reported: Arc<RegisterState<V>>,
        actions: &mut Vec<Action<V>>,
    ) {
        let Some(proposal) = self.proposer.proposal.as_mut() else {
            return;
        };
        let Phase::Preparing {
            promised,
            highest,
            held,
            unanimous,
        } = &mut proposal.phase
        else {
            return;
        };
        if ballot != proposal.ballot || promised.contains(&from) {
            return;
        }
        // The state of a proposer that is no acceptor is not among the promises.
        let is_first = promised.is_empty();
        promised.push(from);
        *unanimous &= is_first || accepted == *highest;
        if is_first || accepted > *highest {
            (*highest, *held) = (accepted, reported);
        }
        self.count_promises(actions);
    }

    /// Applies the change once a majority has promised the ballot. It builds on the accepted state with the highest ballot
    /// among the promises (the CASPaxos paper, and P2c in "Paxos Made Simple"): if a state was chosen, one of the promises
    /// reports it or a later one.
    fn count_promises(&mut self, actions: &mut Vec<Action<V>>) {
        let Some(proposal) = &self.proposer.proposal else {
            return;
        };
        let Phase::Preparing {
            promised,
            highest,
            held,
            unanimous,
        } = &proposal.phase
        else {
            return;
        };
        if !self.is_quorum(promised) {
            return;
        }
        let PendingChange { id, change } = &proposal.pending;
        let (next, outcome) = held.apply(*id, change);
        if next.is_none() && matches!(outcome, ChangeOutcome::Decided(_)) {
            actions.push(Action::Note(ProposerEvent::AlreadyDecided(*id)));
        }
        if self.proposer.batches && !self.proposer.queue.is_empty() {
            let first = next.map_or_else(|| Arc::clone(held), Arc::new);
            let last = self.apply_queue(first);
            return self.send_accepts(last, outcome, actions);
        }
        let next = match next {
            // The state stays the same, and a majority had accepted this very ballot last: it is chosen already, so phase 2
            // can be skipped. The read is not stale either. A state that was answered before this proposal began was chosen
            // with a ballot that a majority had accepted by then. One member of that majority is among those that promised,
            // and reports what it accepted last, so the unanimous ballot is at least that one. Every higher ballot carries
            // a state that descends from it.
            None if *unanimous => {
                let (ballot, held) = (*highest, Arc::clone(held));
                return self.finish(ballot, held, outcome, actions);
            }
            // The state stays the same, but may not be chosen: it is proposed again first.
            None => {
                actions.push(Action::Note(ProposerEvent::CompletesOther(
                    *highest,
                    proposal.ballot,
                )));
                Arc::clone(held)
            }
            Some(next) => Arc::new(next),
        };
        self.send_accepts(next, outcome, actions);
    }

    /// Applies the queued changes in their order, as the batch of the proposal, and returns the resulting state.
    ///
    /// A batch never skips phase 2. A read may have been queued after the promises were given, and only the acceptances show that no
    /// newer state was chosen by then.
    fn apply_queue(&mut self, mut held: Arc<RegisterState<V>>) -> Arc<RegisterState<V>> {
        let Some(proposal) = &mut self.proposer.proposal else {
            return held;
        };
        for PendingChange { id, change } in &self.proposer.queue {
            let (next, _) = held.apply(*id, change);
            held = next.map_or(held, Arc::new);
            proposal.batch.push(*id);
        }
        held
    }

    fn send_accepts(
        &mut self,
        held: Arc<RegisterState<V>>,
        outcome: ChangeOutcome<V>,
        actions: &mut Vec<Action<V>>,
    ) {
        let Some(proposal) = self.proposer.proposal.as_mut() else {
            return;
        };
        let (ballot, attempts) = (proposal.ballot, proposal.attempts);
        let mut accepted = Vec::new();
        // Before the own record, so that the request waits only for the flush of the own promise, which the majority includes.
        let message = Message::Accept {
            ballot,
            held: Arc::clone(&held),
        };
        if self.members.contains(&self.me) {
            match self.acceptor.accept(ballot, &held) {
                AcceptorReply::Granted => accepted.push(self.me),
                // This member has promised a higher ballot to another proposer since.
                _ => {
                    if !proposal.refused.contains(&self.me) {
                        proposal.refused.push(self.me);
                    }
                }
            }
        }
        let holds = !accepted.is_empty();
        proposal.phase = Phase::Accepting {
            accepted,
            held: Arc::clone(&held),
            outcome,
        };
        self.broadcast(&message, false, actions);
        if holds {
            actions.push(Action::Write(Record::Accepted(ballot, held)));
        }
        self.arm(self.patience(attempts), actions);
        self.count_accepted(actions);
        self.count_refused(actions);
    }

    pub(crate) fn on_accepted(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        actions: &mut Vec<Action<V>>,
    ) {
        let Some(proposal) = self.proposer.proposal.as_mut() else {
            return;
        };
        if let Phase::Accepting { accepted, .. } = &mut proposal.phase
            && ballot == proposal.ballot
            && !accepted.contains(&from)
        {
            accepted.push(from);
            self.count_accepted(actions);
        }
    }

    fn count_accepted(&mut self, actions: &mut Vec<Action<V>>) {
        if let Some(proposal) = &self.proposer.proposal
            && let Phase::Accepting {
                accepted,
                held,
                outcome,
            } = &proposal.phase
            && self.is_quorum(accepted)
        {
            let (ballot, held, outcome) = (proposal.ballot, Arc::clone(held), outcome.clone());
            self.finish(ballot, held, outcome, actions);
        }
    }

    /// Answers the change and its batch: the state is chosen. An answer waits for the flush of the own record, which the majority
    /// includes.
    fn finish(
        &mut self,
        ballot: Ballot,
        held: Arc<RegisterState<V>>,
        outcome: ChangeOutcome<V>,
        actions: &mut Vec<Action<V>>,
    ) {
        let Some(proposal) = self.proposer.proposal.take() else {
            return;
        };
        if self.has_others() {
            actions.push(Action::Disarm);
        }
        actions.push(Action::Answer(Answer {
            id: proposal.pending.id,
            outcome,
            ballot,
            held: Arc::clone(&held),
        }));
        for id in proposal.batch {
            let queue = &mut self.proposer.queue;
            // The host may have withdrawn the change.
            let place = queue.iter().position(|pending| pending.id == id);
            if let Some(pending) = place.and_then(|place| queue.remove(place)) {
                // The state remembers the decision, as it does for a retry.
                let (_, outcome) = held.apply(id, &pending.change);
                actions.push(Action::Answer(Answer {
                    id,
                    outcome,
                    ballot,
                    held: Arc::clone(&held),
                }));
            }
        }
    }

    pub(crate) fn on_refused(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        promised: Ballot,
        actions: &mut Vec<Action<V>>,
    ) {
        self.proposer.highest_count = self.proposer.highest_count.max(promised.count);
        let Some(proposal) = self.proposer.proposal.as_mut() else {
            return;
        };
        if ballot == proposal.ballot && !proposal.refused.contains(&from) {
            proposal.refused.push(from);
            self.count_refused(actions);
        }
    }

    /// Gives a ballot up once too many members have promised a higher one. An immediate attempt with a higher ballot would
    /// preempt the other proposer in turn, so this one waits for a random time.
    fn count_refused(&mut self, actions: &mut Vec<Action<V>>) {
        let refused = self.proposer.proposal.as_ref().map(|it| &it.refused[..]);
        let is_lost = refused.is_some_and(|refused| self.is_lost_without(refused));
        let Some(proposal) = self.proposer.proposal.as_ref().filter(|_| is_lost) else {
            return;
        };
        if !matches!(proposal.phase, Phase::BackingOff) {
            actions.push(Action::Note(ProposerEvent::Preempted(proposal.ballot)));
            self.back_off(actions);
        }
    }

    /// Waits for a random time before the next attempt.
    fn back_off(&mut self, actions: &mut Vec<Action<V>>) {
        if let Some(proposal) = &mut self.proposer.proposal {
            proposal.phase = Phase::BackingOff;
            let SpanRange { min, max } = self.timeouts.backoff;
            let backoff = SpanRange::new(min, max * (1 << proposal.attempts.min(4)));
            self.arm(backoff, actions);
        }
    }

    /// Time to wait for replies. Its upper end doubles at retries 8, 12 and 16. A ballot that only a minority refuses ends by this
    /// timeout, so proposers whose rounds take longer would preempt each other without end.
    fn patience(&self, attempts: u32) -> SpanRange {
        let SpanRange { min, max } = self.timeouts.patience;
        let doublings = (attempts.saturating_sub(4) / 4).min(3);
        SpanRange::new(min, max * (1 << doublings))
    }

    /// Continues after a timeout. If no member refused, the request is sent again with the same ballot, so that replies that
    /// take longer than the timeout still count. Otherwise the change is proposed again with a higher ballot.
    pub(crate) fn on_timeout(&mut self, actions: &mut Vec<Action<V>>) {
        let Some(proposal) = self.proposer.proposal.take() else {
            return;
        };
        if !proposal.refused.is_empty() {
            return self.propose(proposal.pending, proposal.attempts + 1, actions);
        }
        let (ballot, attempts) = (proposal.ballot, proposal.attempts);
        let (message, replied) = match &proposal.phase {
            Phase::Preparing { promised, .. } => (Message::Prepare { ballot }, promised.clone()),
            Phase::Accepting { accepted, held, .. } => {
                let held = Arc::clone(held);
                (Message::Accept { ballot, held }, accepted.clone())
            }
            Phase::BackingOff => {
                return self.propose(proposal.pending, proposal.attempts + 1, actions);
            }
        };
        // `prepare` may pass a flush, as it did the first time. `accept` may not: the own promise may not be on disk yet.
        let past_flush = matches!(proposal.phase, Phase::Preparing { .. });
        self.proposer.proposal = Some(proposal);
        actions.push(Action::Note(ProposerEvent::Resends(ballot)));
        let silent = |id: &&NodeId| !replied.contains(id);
        for to in self.members.iter().filter(silent) {
            actions.push(Action::Send {
                to: *to,
                message: message.clone(),
                pass: past_flush,
            });
        }
        self.arm(self.patience(attempts), actions);
    }

    /// Drops abandoned changes, and returns whether the proposal was one. Its successor meets the same competitors, so it
    /// inherits the backoff.
    pub(crate) fn abandon(
        &mut self,
        is_abandoned: impl Fn(ChangeId) -> bool,
        actions: &mut Vec<Action<V>>,
    ) -> bool {
        let Proposer {
            queue, proposal, ..
        } = &mut self.proposer;
        queue.retain(|pending| !is_abandoned(pending.id));
        let Some(abandoned) = proposal.take_if(|it| is_abandoned(it.pending.id)) else {
            return false;
        };
        if let Some(next) = queue.pop_front() {
            self.propose(next, abandoned.attempts + 1, actions);
        }
        true
    }

    fn broadcast(&self, message: &Message<V>, past_flush: bool, actions: &mut Vec<Action<V>>) {
        let others = self.members.iter().filter(|id| **id != self.me);
        actions.extend(others.map(|to| Action::Send {
            to: *to,
            message: message.clone(),
            pass: past_flush,
        }));
    }

    /// Sets the timer, unless there is no other member to wait for.
    fn arm(&self, within: SpanRange, actions: &mut Vec<Action<V>>) {
        if self.has_others() {
            actions.push(Action::Arm(within));
        }
    }
}
