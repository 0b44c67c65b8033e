//! A server: one register for each key, all on one disk.

use std::sync::Arc;

use netsplit::kv::{Key, Request, Response, Revision};
use netsplit::process::{Config, Damage, Input, Process, Role};
use netsplit::recovery::RecoveryError;
use netsplit::{FlushId, Incarnation, NodeId, Now, Outbox, Time};
use netsplit_common::history_variable::HistoryVariable;
use netsplit_common::key_map::KeyMap;
use netsplit_common::membership::Members;
use netsplit_common::register::{
    Action, Answer, Ballot, Change, ChangeId, ChangeOutcome, Decision, Register, carry_out,
};

use super::CasPaxos;
use super::acceptor_change::ChangeState;
use super::configuration::{initial_acceptors, initial_members};
use super::contention::Contention;
use super::events::Event;
use super::message::{KeyRegister, Message, Timer};
use super::overdue::OverdueKeys;
use super::storage::{Content, Record, recover};

/// A server.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Server {
    pub(super) me: NodeId,
    pub(super) life: Incarnation,
    pub(super) config: Arc<Config<CasPaxos>>,
    /// Registers of the keys that it has received a message about. The others hold their initial state. They are boxed, so
    /// that a key without one takes little memory.
    pub(super) registers: KeyMap<Box<Register<Content>>>,
    /// Key whose register took part in the last step.
    pub(super) last_key: Option<Key>,
    /// Number of changes that its proposers have answered, and the last of them.
    pub(super) answered: (u64, Option<ChosenBallot>),
    /// Answers of the last step, after the last earlier one. A new configuration can decide the proposals of all keys at once.
    pub(super) answers: HistoryVariable<Vec<RecordedAnswer>>,
    /// Configuration, and changes of it.
    pub(super) change: ChangeState,
    /// Flush from which the disk is compacted next. Each record has a flush of its own, so flushes count records.
    pub(super) compact_at: FlushId,
    /// Last flush that is done.
    pub(super) flushed: FlushId,
    pub(super) overdue: OverdueKeys,
    /// Contended keys, and the requests by which it detects them.
    pub(super) contention: Contention,
}

/// An answer of a proposer, for the invariants.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct RecordedAnswer {
    pub(super) id: ChangeId,
    pub(super) chosen: ChosenBallot,
    pub(super) outcome: ChangeOutcome<Content>,
}

/// A write whose decision a proposer has answered.
#[derive(Clone, Debug)]
pub(super) struct AnsweredChange {
    pub(super) key: Key,
    pub(super) id: ChangeId,
    pub(super) decision: Decision<Content>,
}

/// A read of a client that a proposer has answered.
#[derive(Clone, Copy, Debug)]
pub(super) struct AnsweredRead {
    pub(super) id: ChangeId,
    /// Ballot of the state in the response.
    pub(super) chosen: ChosenBallot,
}

/// A ballot whose state a proposer considers chosen.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct ChosenBallot {
    pub(super) key: Key,
    pub(super) ballot: Ballot,
}

impl Process for Server {
    type Protocol = CasPaxos;

    fn format(_: &Config<CasPaxos>, me: NodeId) -> Vec<Record> {
        vec![Record::Identity(me)]
    }

    fn boot(
        config: &Arc<Config<CasPaxos>>,
        me: NodeId,
        life: Incarnation,
        _: Now,
        disk: &[Result<Record, Damage>],
        out: &mut Outbox<CasPaxos>,
    ) -> Server {
        let mut server = Server {
            me,
            life,
            config: Arc::clone(config),
            registers: KeyMap::default(),
            last_key: None,
            answered: (0, None),
            answers: HistoryVariable::default(),
            change: ChangeState::default(),
            compact_at: FlushId(u64::MAX),
            flushed: *out.last_flush(),
            overdue: OverdueKeys::default(),
            contention: Contention::default(),
        };
        if disk.last() == Some(&Err(Damage::Torn)) {
            out.note(Event::TornTail);
        }
        match recover(disk) {
            Ok(records) => {
                records.for_each(|record| server.recover(record));
                server.resume(out);
                server.plan_compaction(disk.len(), out);
            }
            Err(RecoveryError::Wiped) => {
                out.note(Event::DiskEmpty);
                out.stop("its disk was wiped: what it promised is lost");
            }
            Err(RecoveryError::Corrupt) => {
                out.note(Event::CorruptRecord);
                out.stop("a record on disk is corrupt: what it promised is lost");
            }
        }
        server
    }

    fn step(&mut self, now: Now, input: Input<CasPaxos>, out: &mut Outbox<CasPaxos>) {
        self.last_key = None;
        let answers = &mut self.answers.0;
        answers.drain(..answers.len().saturating_sub(1));
        self.compact_if_due(out);
        self.expire_admin_requests(now.mono);
        if matches!(input, Input::Fired(_)) {
            self.inquire_configuration(now.mono, out);
        }
        match input {
            Input::Delivered(from, message) => {
                let is_rejected = message
                    .configuration()
                    .is_some_and(|theirs| !self.has_same_configuration(from, theirs, out));
                if !is_rejected {
                    self.on_message(now, from, message, out);
                }
            }
            Input::Fired(Timer::Register(key)) => {
                let Some(register) = self.registers.get_mut(key) else {
                    return;
                };
                let actions = self.overdue.on_timeout(key, register, &self.config.options);
                self.carry_out(key, actions, out);
                self.resolve_contention(now.mono, key, out);
            }
            Input::Fired(Timer::ConfigurationRegister) => {
                let actions = self.configuration_register().on_alarm();
                self.carry_out_configuration(actions, out);
            }
            Input::Fired(Timer::AcceptorChange) => self.on_change_timeout(out),
            // Memory is ahead of the disk by an unknown number of records. A restart reads what is on disk.
            Input::Failed(error) => {
                out.note(Event::DiskFailed(error));
                out.stop("its disk failed");
            }
            // Its promises are flushed, and another proposer can complete its proposals.
            Input::Quit => out.stop("was asked to quit"),
            // The outbox holds back what depends on a flush.
            Input::Flushed(flush) => self.flushed = self.flushed.max(flush),
            // Not used: streams, the name service.
            Input::Opened { .. } | Input::Arrived(..) | Input::Credit(..) | Input::Closed(..) => {}
            Input::Resolved(_) => {}
            // Inputs of clients.
            Input::Fired(Timer::Retry | Timer::OperationTimeout) | Input::Requested(..) => {}
        }
    }

    fn role(&self) -> Option<Role> {
        let is_busy = self
            .registers
            .iter()
            .any(|(_, register)| !register.is_idle());
        is_busy.then_some(Role {
            name: "proposer",
            rank: 0,
        })
    }
}

impl Server {
    /// Register of a key, created with its initial state if needed.
    pub(super) fn register(&mut self, key: Key) -> &mut Register<Content> {
        let Server {
            me,
            life,
            config,
            change,
            ..
        } = self;
        let new = || {
            let (servers, timeouts) = (&config.servers, config.options.timeouts());
            let mut register = Register::new(*me, servers, *life, Content::default(), timeouts);
            if let Some(acceptors) = replaced_acceptors(config, change) {
                let _no_proposal = register.set_acceptors(&acceptors.into());
            }
            Box::new(register)
        };
        self.registers.get_or_insert_with(key, new)
    }

    /// Whether all servers are acceptors, and always have been.
    pub(super) fn has_fixed_acceptors(&self) -> bool {
        replaced_acceptors(&self.config, &self.change).is_none()
    }

    /// Replays a record from disk.
    fn recover(&mut self, record: &Record) {
        match record {
            Record::Identity(_) => {}
            Record::Register(key, record) => self.register(*key).recover(record),
            Record::Configuration(configuration) => {
                self.change.configuration = Some(Arc::clone(configuration));
            }
            Record::ConfigurationRegister(record) => self.configuration_register().recover(record),
        }
    }

    /// Goes on with the newest configuration on disk.
    fn resume(&mut self, out: &mut Outbox<CasPaxos>) {
        if self.has_fixed_acceptors() {
            return;
        }
        let acceptors = &self.acceptors().into();
        for register in self.registers.values_mut() {
            let _no_proposal = register.set_acceptors(acceptors);
        }
        if let Some(register) = &mut self.change.register {
            let _no_proposal = register.set_acceptors(acceptors);
        }
        if self.is_changing() {
            self.watch_change(out);
        }
    }

    fn on_message(&mut self, now: Now, from: NodeId, message: Message, out: &mut Outbox<CasPaxos>) {
        match message {
            Message::Register(_, key, message) => {
                self.expire_contention(now.mono, key);
                self.contention.on_message(now.mono, key, &message);
                let actions = self.register(key).on_message(from, message);
                self.carry_out(key, actions, out);
                self.resolve_contention(now.mono, key, out);
            }
            Message::Request { life, seq, request } => {
                let (by, key) = (from, request.key());
                self.expire_contention(now.mono, key);
                self.on_requests(now.mono, key, &[(ChangeId { by, life, seq }, request)], out);
            }
            Message::Forward {
                key,
                ballot,
                requests,
            } => self.on_forward(now.mono, (key, ballot), &requests, out),
            Message::ConfigurationRegister(_, message) => {
                let before = self.configuration_ballots();
                let actions = self.configuration_register().on_message(from, message);
                self.carry_out_configuration(actions, out);
                // A coordinator that gets no replies repeats its requests for ever. They must not put off the end of the change.
                let has_progress = self.configuration_ballots() != before;
                if has_progress && self.change.step.is_none() && self.is_changing() {
                    self.watch_change(out);
                }
            }
            Message::Confirm { seq, keys, .. } => self.on_confirm(from, seq, keys, out),
            Message::Confirmed { seq, keys, .. } => self.on_confirmed(from, seq, keys, out),
            Message::CopyProgress { left, .. } => self.on_copy_progress(from, left, out),
            Message::Configuration(configuration) => {
                self.has_same_configuration(from, &Some(configuration), out);
            }
            Message::AdminRequest {
                life,
                seq,
                acceptors,
            } => {
                let by = from;
                self.on_admin_request(now.mono, ChangeId { by, life, seq }, acceptors, out);
            }
            // Messages to clients.
            Message::Response { .. } | Message::AdminResponse { .. } => {}
        }
    }

    /// Promised and accepted ballot of the configuration register.
    fn configuration_ballots(&mut self) -> (Ballot, Ballot) {
        let register = self.configuration_register();
        (register.promised(), register.accepted_ballot())
    }

    /// Proposes or forwards requests for one key.
    pub(super) fn on_requests(
        &mut self,
        now: Time,
        key: Key,
        requests: &[(ChangeId, Request)],
        out: &mut Outbox<CasPaxos>,
    ) {
        let options = &self.config.options;
        for &(id, request) in requests {
            self.overdue.on_request(id);
            if options.forwarding {
                self.contention.on_request(now, id, request, options);
            }
        }
        if !self.forward(now, key, requests, out) {
            for &(id, request) in requests {
                let register = self.register(key);
                // A client waits for one response at a time.
                register.withdraw_before(id);
                let actions = register.ask(id, change(request));
                self.carry_out(key, actions, out);
            }
        }
        self.resolve_contention(now, key, out);
    }

    pub(super) fn carry_out(
        &mut self,
        key: Key,
        mut actions: Vec<Action<Content>>,
        out: &mut Outbox<CasPaxos>,
    ) {
        self.last_key = Some(key);
        self.hold_behind_configuration(&mut actions);
        let configuration = &self.change.configuration;
        for answer in carry_out(actions, &KeyRegister { key, configuration }, out) {
            self.overdue.on_answer(key);
            self.contention.on_answer(answer.id);
            let ballot = answer.ballot;
            let chosen = ChosenBallot { key, ballot };
            self.answered = (self.answered.0 + 1, Some(chosen));
            let (id, outcome) = (answer.id, answer.outcome.clone());
            self.answers.0.push(RecordedAnswer {
                id,
                chosen,
                outcome,
            });
            if id.by == self.me {
                self.on_copied(id, out);
                continue;
            }
            let ChangeId { by, life, seq } = id;
            if let Some(response) = response(&answer) {
                let message = Message::Response {
                    life,
                    seq,
                    response,
                };
                out.send(by, message);
            }
        }
    }
}

/// Present acceptors; none if all servers are acceptors, and always have been.
fn replaced_acceptors(config: &Config<CasPaxos>, change: &ChangeState) -> Option<Members> {
    match &change.configuration {
        Some(configuration) => Some(configuration.acceptors),
        None if initial_acceptors(config).len() == config.servers.len() => None,
        None => Some(initial_members(config)),
    }
}

/// Change of a key's register that a request stands for.
fn change(request: Request) -> Change<Content> {
    match request {
        Request::Get(_) => Change::Read,
        Request::Put(_, value) => Change::Set(Content(Some(value))),
        Request::Delete(_) => Change::Set(Content(None)),
        Request::Cas(_, from, to) => Change::Replace {
            from: Content(from),
            to: Content(Some(to)),
        },
    }
}

/// Response to the client; none if the client has sent a later request since.
fn response(answer: &Answer<Content>) -> Option<Response> {
    match &answer.outcome {
        ChangeOutcome::Read => {
            let held = &answer.held;
            Some(Response::Found(held.value.0, Revision(held.version.0)))
        }
        ChangeOutcome::Decided(Decision::Made(version)) => {
            Some(Response::Written(Revision(version.0)))
        }
        ChangeOutcome::Decided(Decision::Mismatch(version, value)) => {
            Some(Response::Found(value.0, Revision(version.0)))
        }
        ChangeOutcome::Superseded => None,
    }
}
