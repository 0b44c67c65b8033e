//! A member of a register: an acceptor, a proposer, and the actions that they ask of their host.

use std::sync::Arc;

use netsplit::process::Protocol;
use netsplit::recovery::majority;
use netsplit::{Incarnation, NodeId, Outbox, Span, SpanRange};

use super::acceptor::{Acceptor, AcceptorReply, Record};
use super::ballot::{Ballot, ChangeId};
use super::message::Message;
use super::proposer::{PendingChange, Proposer};
use super::state::{Answer, Change, RegisterState};
use crate::membership::Members;

/// Timeouts of a proposer.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Timeouts {
    /// Time for a quorum to reply, before the request is sent again to the members that have not replied.
    pub patience: SpanRange,
    /// Wait after a higher ballot preempted a proposal, before the next attempt. The upper end doubles with each attempt of
    /// a change, up to 16 times.
    pub backoff: SpanRange,
}

impl Timeouts {
    /// Timeout for replies that suits members in one location.
    pub const LOCAL: Span = Span::millis(200);

    /// Timeouts whose `patience` ends at `timeout`. The first backoff ends at `local_backoff`, and later for distant members,
    /// whose rounds it has to outlast.
    pub fn within(timeout: Span, local_backoff: Span) -> Timeouts {
        let distance = timeout.max(Timeouts::LOCAL) - Timeouts::LOCAL;
        Timeouts {
            patience: SpanRange::new(timeout / 2, timeout),
            backoff: SpanRange::new(Span::millis(5), local_backoff + distance / 2),
        }
    }
}

/// An action that a register asks of its host. As in an [`Outbox`], actions are carried out in order.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Action<V> {
    /// Append a record to the disk, and flush. Later actions wait for the flush, unless they may pass it.
    Write(Record<V>),
    /// Send a message to another member.
    Send {
        /// Receiver.
        to: NodeId,
        /// Message.
        message: Message<V>,
        /// True if the message depends on nothing in the disk's cache, and may overtake a flush.
        pass: bool,
    },
    /// Set the register's only timer, or replace it.
    Arm(SpanRange),
    /// Cancel the timer.
    Disarm,
    /// Answer a change. The answer may depend on a record that is not flushed yet, so what the host sends because of it must
    /// not pass a flush.
    Answer(Answer<V>),
    /// Report an event.
    Note(ProposerEvent),
}

/// Event of a proposer, for traces and coverage.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum ProposerEvent {
    /// No quorum replied in time: the request with this ballot is sent again.
    Resends(Ballot),
    /// This ballot cannot win: too many members have promised a higher one.
    Preempted(Ballot),
    /// The first ballot was found on an acceptor and may be chosen: its state is proposed again with the second ballot.
    CompletesOther(Ballot, Ballot),
    /// The change is decided already: another proposer completed it.
    AlreadyDecided(ChangeId),
}

/// A member of a register.
///
/// Every member is an acceptor, and a proposer for the changes that it is asked for. It proposes one change at a time, unless
/// it batches them. A host whose acceptors change sets them with [`Register::set_acceptors`]; a member that is none of them only
/// proposes.
///
/// The fields are public for injected bugs and invariants; a host uses the methods.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Register<V> {
    /// This member.
    pub me: NodeId,
    /// Its incarnation.
    pub life: Incarnation,
    /// All members.
    pub members: Arc<[NodeId]>,
    /// Size of a majority.
    pub quorum: usize,
    /// Acceptors that the host has set. The initial members are all acceptors.
    pub acceptors: Option<Members>,
    /// Its timeouts.
    pub timeouts: Timeouts,
    /// Its state as an acceptor.
    pub acceptor: Acceptor<V>,
    /// Its state as a proposer.
    pub proposer: Proposer<V>,
}

impl<V: Clone + Eq> Register<V> {
    /// A member with the initial value. All members must be given the same members and value.
    ///
    /// # Panics
    /// If `me` is not a member.
    pub fn new(
        me: NodeId,
        members: &[NodeId],
        life: Incarnation,
        initial: V,
        timeouts: Timeouts,
    ) -> Register<V> {
        assert!(members.contains(&me), "{me} is a member of its register");
        Register {
            me,
            life,
            members: members.into(),
            quorum: majority(members.len()),
            acceptors: None,
            timeouts,
            acceptor: Acceptor::new(RegisterState::formatted(initial)),
            proposer: Proposer::new(),
        }
    }

    /// Replays a record from disk, oldest first.
    ///
    /// The host checks that the disk is complete: a member that may have lost a promise must not take part.
    pub fn recover(&mut self, record: &Record<V>) {
        self.acceptor.recover(record);
    }

    /// Queues a change behind those that were asked for before. A duplicate of a change that is queued or in progress is
    /// ignored.
    #[must_use]
    pub fn ask(&mut self, id: ChangeId, change: Change<V>) -> Vec<Action<V>> {
        let mut actions = Vec::new();
        if !self.proposer.contains(id) {
            self.proposer.queue.push_back(PendingChange { id, change });
            self.start_next(&mut actions);
        }
        actions
    }

    /// Removes earlier changes of the same author from the queue, for hosts whose authors wait for one answer at a time.
    pub fn withdraw_before(&mut self, id: ChangeId) {
        let stays = |pending: &PendingChange<V>| {
            pending.id.by != id.by || pending.id.sequence() >= id.sequence()
        };
        self.proposer.queue.retain(stays);
    }

    /// Gives up all changes, and returns the actions that end the proposal. They get no answer. As after a crash, another proposal
    /// can still complete the one in progress.
    #[must_use]
    pub fn withdraw_all(&mut self) -> Vec<Action<V>> {
        self.proposer.queue.clear();
        let proposal = self.proposer.proposal.take();
        proposal.map(|_| Action::Disarm).into_iter().collect()
    }

    /// Sets whether a proposal takes along all changes that are queued when its phase 2 begins. They apply in their order, and
    /// each answer has the state after the last of them. It suits hosts whose authors wait for one answer at a time: of two writes
    /// of an author, the earlier is answered as superseded. At first a proposal has one change.
    pub fn set_batching(&mut self, batches: bool) {
        self.proposer.batches = batches;
    }

    /// Changes that have no answer yet, oldest first.
    pub fn pending(&self) -> impl Iterator<Item = &PendingChange<V>> {
        let proposed = self.proposer.proposal.iter().map(|it| &it.pending);
        proposed.chain(&self.proposer.queue)
    }

    /// Ballot of the proposal in progress, in any phase.
    pub fn own_ballot(&self) -> Option<Ballot> {
        self.proposer.proposal.as_ref().map(|it| it.ballot)
    }

    /// Like [`Register::on_alarm`], but first gives up the changes whose authors no longer wait. They get no answer. As after a crash,
    /// another proposal can still complete the one in progress.
    #[must_use]
    pub fn on_alarm_dropping_abandoned(
        &mut self,
        is_abandoned: impl Fn(ChangeId) -> bool,
    ) -> Vec<Action<V>> {
        let mut actions = Vec::new();
        if !self.abandon(is_abandoned, &mut actions) {
            self.on_timeout(&mut actions);
        }
        self.start_next(&mut actions);
        actions
    }

    /// Handles a message, which may be late, duplicated or reordered. Messages of nodes that are not members are ignored, unless
    /// the host has set the acceptors.
    #[must_use]
    pub fn on_message(&mut self, from: NodeId, message: Message<V>) -> Vec<Action<V>> {
        let mut actions = Vec::new();
        if from == self.me || (self.acceptors.is_none() && !self.members.contains(&from)) {
            return actions;
        }
        match message {
            Message::Prepare { ballot } => self.on_prepare(from, ballot, &mut actions),
            Message::Accept { ballot, held } => self.on_accept(from, ballot, &held, &mut actions),
            Message::Promise {
                ballot,
                accepted,
                held,
            } => self.on_promise(from, ballot, accepted, held, &mut actions),
            Message::Accepted { ballot } => self.on_accepted(from, ballot, &mut actions),
            Message::Refused { ballot, promised } => {
                self.on_refused(from, ballot, promised, &mut actions);
            }
        }
        self.start_next(&mut actions);
        actions
    }

    /// Handles the expiry of the timer.
    #[must_use]
    pub fn on_alarm(&mut self) -> Vec<Action<V>> {
        self.on_alarm_dropping_abandoned(|_| false)
    }

    /// State that this member accepted last. It may not be chosen, and a newer one may be: only an [`Answer`] is certain.
    pub fn accepted(&self) -> &RegisterState<V> {
        &self.acceptor.held
    }

    /// Ballot of the state that this member accepted last.
    pub fn accepted_ballot(&self) -> Ballot {
        self.acceptor.accepted
    }

    /// Lowest ballot that this member still accepts.
    pub fn promised(&self) -> Ballot {
        self.acceptor.promised
    }

    /// Records that must stay on disk, for hosts that compact it.
    pub fn records(&self) -> [Record<V>; 2] {
        let held = Arc::clone(&self.acceptor.held);
        [
            Record::Accepted(self.acceptor.accepted, held),
            Record::Promised(self.acceptor.promised),
        ]
    }

    /// The same without the records that the initial state or the accepted ballot implies.
    pub fn needed_records(&self) -> impl Iterator<Item = Record<V>> {
        let accepted = self.acceptor.accepted;
        self.records()
            .into_iter()
            .filter(move |record| match record {
                Record::Accepted(..) => accepted != Ballot::ZERO,
                Record::Promised(promised) => *promised > accepted,
            })
    }

    /// Ballot of the `accept` requests whose replies this member waits for.
    pub fn proposed_ballot(&self) -> Option<Ballot> {
        self.proposer.accepting_ballot()
    }

    /// Returns true if no change is queued or in progress.
    pub fn is_idle(&self) -> bool {
        self.proposer.is_idle()
    }

    fn on_prepare(&mut self, from: NodeId, ballot: Ballot, actions: &mut Vec<Action<V>>) {
        match self.acceptor.prepare(ballot) {
            AcceptorReply::Granted => actions.push(Action::Write(Record::Promised(ballot))),
            AcceptorReply::AlreadyGranted => {}
            AcceptorReply::Refused(promised) => {
                return actions.push(refusal(from, ballot, promised));
            }
            AcceptorReply::Stale => return,
        }
        // Behind the flush, even for a duplicate: the flush of the first promise may still be in progress.
        actions.push(Action::Send {
            to: from,
            message: Message::Promise {
                ballot,
                accepted: self.acceptor.accepted,
                held: Arc::clone(&self.acceptor.held),
            },
            pass: false,
        });
    }

    fn on_accept(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        held: &Arc<RegisterState<V>>,
        actions: &mut Vec<Action<V>>,
    ) {
        match self.acceptor.accept(ballot, held) {
            AcceptorReply::Granted => {
                let record = Record::Accepted(ballot, Arc::clone(held));
                actions.push(Action::Write(record));
            }
            AcceptorReply::AlreadyGranted | AcceptorReply::Stale => {}
            AcceptorReply::Refused(promised) => {
                return actions.push(refusal(from, ballot, promised));
            }
        }
        // Behind the flush, even for a duplicate: the flush of the first acceptance may still be in progress.
        actions.push(Action::Send {
            to: from,
            message: Message::Accepted { ballot },
            pass: false,
        });
    }
}

/// Rejection of a ballot. It passes the flush, since a proposer that learns of a lost promise only skips some ballots.
fn refusal<V>(to: NodeId, ballot: Ballot, promised: Ballot) -> Action<V> {
    Action::Send {
        to,
        message: Message::Refused { ballot, promised },
        pass: true,
    }
}

/// Adapter from a register to the protocol of its host.
pub trait RegisterHost<V> {
    /// Protocol of the host.
    type Protocol: Protocol;
    /// Wraps a message to another member.
    fn message(&self, message: Message<V>) -> <Self::Protocol as Protocol>::Message;
    /// Wraps a record, which the host passes to [`Register::recover`] at boot.
    fn record(&self, record: Record<V>) -> <Self::Protocol as Protocol>::Record;
    /// Timer of the register.
    fn timer(&self) -> <Self::Protocol as Protocol>::Timer;
    /// Wraps an event, if the host's protocol reports it.
    fn note(&self, _event: ProposerEvent) -> Option<<Self::Protocol as Protocol>::Note> {
        None
    }
}

/// Carries out the actions of a register through the outbox of its host, and returns the answers.
///
/// Messages that the host sends because of an answer must not pass a flush: they wait for all records written here.
#[must_use]
pub fn carry_out<V, H: RegisterHost<V>>(
    actions: Vec<Action<V>>,
    host: &H,
    out: &mut Outbox<H::Protocol>,
) -> Vec<Answer<V>> {
    let mut answers = Vec::new();
    for action in actions {
        match action {
            Action::Write(record) => {
                out.write(host.record(record));
                out.flush();
            }
            Action::Send {
                to,
                message,
                pass: false,
            } => out.send(to, host.message(message)),
            // Each place that creates such an action gives the reason.
            Action::Send {
                to,
                message,
                pass: true,
            } => out.send_past_flush(to, host.message(message)),
            Action::Arm(within) => out.arm(host.timer(), within),
            Action::Disarm => out.disarm(host.timer()),
            Action::Answer(answer) => answers.push(answer),
            Action::Note(event) => {
                if let Some(note) = host.note(event) {
                    out.note(note);
                }
            }
        }
    }
    answers
}
