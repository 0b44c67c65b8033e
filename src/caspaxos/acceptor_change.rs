//! Changes of the acceptors: the steps of their coordinator, and the part of the other servers.
//!
//! The module documentation of [`crate`] has the sequence, and the reason why it is safe.

use std::sync::Arc;

use netsplit::kv::Key;
use netsplit::{FlushId, NodeId, Outbox, SortedSet, SpanRange, Time};
use netsplit_common::membership::{Members, ServerSet};
use netsplit_common::register::{
    Action, Answer, Change, ChangeId, ChangeOutcome, Decision, Register, Version, carry_out,
};

use super::CasPaxos;
use super::configuration::{Configuration, SenderConfiguration, epoch};
use super::configuration::{initial_acceptors, initial_members};
use super::events::Event;
use super::message::{ConfigurationRegister, Message, Timer};
use super::request::ChangeError;
use super::server::Server;

/// Number of times that a coordinator asks future acceptors before it gives a change up.
const PROBES: u32 = 5;

/// Sequence numbers that each incarnation has to itself, since a confirmation can arrive after a restart.
const SEQS_OF_INCARNATION: u64 = 1_000_000_000;

/// Configuration of a server, and its part in changes of it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct ChangeState {
    /// Newest configuration that this server knows; none while it is the initial one. It is written to disk before anything
    /// that depends on it leaves.
    pub(super) configuration: SenderConfiguration,
    /// Flush of that configuration.
    pub(super) configuration_flush: FlushId,
    /// Time from which it may ask other servers for a newer configuration again.
    pub(super) next_inquiry: Time,
    /// Register whose value is the configuration; none until the first change.
    pub(super) register: Option<Register<Members>>,
    /// Requests of operators, oldest first. Invariant: at most one for each client.
    pub(super) requests: Vec<AcceptorRequest>,
    /// Step of the change that this server coordinates.
    pub(super) step: Option<ChangeStep>,
    /// Last sequence number of its questions and reads.
    pub(super) seq: u64,
}

/// Request of an operator.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct AcceptorRequest {
    pub(super) id: ChangeId,
    pub(super) acceptors: ServerSet,
    /// Time by which the operator has given it up.
    expires: Time,
    /// Last sequence number of this server when it arrived. Confirmations up to it may be older than the request.
    after_seq: u64,
    /// Whether the configuration register has decided it.
    is_recorded: bool,
}

/// Step of a coordinator.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) enum ChangeStep {
    /// Waits until a quorum has confirmed that the configuration of this server is on disk.
    Confirming {
        seq: u64,
        /// The present acceptors; before a change these together with the requested ones, so that no change begins that could
        /// not go on.
        quorum: Members,
        confirmed: ServerSet,
        /// Keys that one of them knows.
        keys: SortedSet<Key>,
        attempts: u32,
    },
    /// Reads all keys in the joint configuration, so that the new acceptors have them.
    Copying {
        left: Vec<Key>,
        /// Number of reads at once.
        window: usize,
        /// Sequence numbers of the reads in progress.
        reading: SortedSet<u64>,
    },
    /// Waits for the configuration register.
    Deciding {
        id: ChangeId,
        /// Requested value; none for a read.
        next: Option<Members>,
    },
}

impl ChangeStep {
    /// Acceptors whose quorum the change is going to need.
    pub(super) fn acceptors(&self) -> Option<Members> {
        match self {
            ChangeStep::Confirming { quorum, .. } => Some(*quorum),
            ChangeStep::Copying { .. } => None,
            ChangeStep::Deciding { next, .. } => *next,
        }
    }
}

impl Server {
    /// Present acceptors.
    pub(super) fn acceptors(&self) -> Members {
        match &self.change.configuration {
            Some(configuration) => configuration.acceptors,
            None => initial_members(&self.config),
        }
    }

    /// Epoch of the configuration.
    pub(super) fn epoch(&self) -> Version {
        epoch(&self.change.configuration)
    }

    /// Whether a change is decided that has not come to its end, as far as this server knows.
    pub(super) fn is_changing(&self) -> bool {
        let acceptors = self.acceptors();
        let register = self.change.register.as_ref();
        let has_newer = |register: &Register<Members>| register.accepted().version > self.epoch();
        acceptors.is_joint()
            || (register.is_some_and(has_newer) && acceptors.voters.contains(self.me))
    }

    /// The configuration register, created with the initial configuration if needed.
    pub(super) fn configuration_register(&mut self) -> &mut Register<Members> {
        let (me, life, acceptors) = (self.me, self.life, self.acceptors());
        let config = &self.config;
        self.change.register.get_or_insert_with(|| {
            let (initial, timeouts) = (initial_members(config), config.options.timeouts());
            let mut register = Register::new(me, &config.servers, life, initial, timeouts);
            let _no_proposal = register.set_acceptors(&acceptors.into());
            register
        })
    }

    /// Sets the timer after which this server completes the change of another coordinator.
    pub(super) fn watch_change(&self, out: &mut Outbox<CasPaxos>) {
        let patience = self.config.options.patience.max;
        let within = SpanRange::new(patience * 5, patience * 15);
        out.arm(Timer::AcceptorChange, within);
    }

    pub(super) fn on_admin_request(
        &mut self,
        now: Time,
        id: ChangeId,
        acceptors: ServerSet,
        out: &mut Outbox<CasPaxos>,
    ) {
        let least = initial_acceptors(&self.config).len();
        if !(least..=self.config.servers.len()).contains(&acceptors.len()) {
            return respond(id, Some(ChangeError::AcceptorCount), out);
        }
        let after_seq = self.change.seq;
        let requests = &mut self.change.requests;
        if requests.iter().any(|request| request.id == id) {
            return;
        }
        // An operator waits for one response at a time.
        requests.retain(|request| request.id.by != id.by);
        requests.push(AcceptorRequest {
            id,
            acceptors,
            expires: now + self.config.options.operation_timeout,
            after_seq,
            is_recorded: false,
        });
        if self.change.step.is_none() && !self.is_changing() {
            self.begin_step(false, out);
        }
    }

    /// Forgets the requests that their operators have given up; a change that is decided goes on. Each change copies all keys,
    /// so a queue of such requests would keep replacing the acceptors long after anybody wants it.
    pub(super) fn expire_admin_requests(&mut self, now: Time) {
        self.change.requests.retain(|request| request.expires > now);
    }

    /// Asks for the confirmations that the next step needs. There is none if no operator waits, unless this server coordinates
    /// a change (`is_coordinator`).
    pub(super) fn begin_step(&mut self, is_coordinator: bool, out: &mut Outbox<CasPaxos>) {
        let present = self.acceptors();
        let quorum = match self.change.requests.first() {
            _ if present.is_joint() => present,
            Some(request) if request.acceptors != present.voters => Members {
                voters: request.acceptors,
                outgoing: present.voters,
                ..Members::default()
            },
            Some(_) => present,
            None if is_coordinator => present,
            None => {
                self.change.step = None;
                // It may have accepted the proposal of another coordinator during its own step.
                if self.is_changing() {
                    return self.watch_change(out);
                }
                return out.disarm(Timer::AcceptorChange);
            }
        };
        let of_earlier_incarnations = u64::from(self.life.0) * SEQS_OF_INCARNATION;
        self.change.seq = self.change.seq.max(of_earlier_incarnations) + 1;
        self.change.step = Some(ChangeStep::Confirming {
            seq: self.change.seq,
            quorum,
            confirmed: ServerSet::default(),
            keys: SortedSet::new(),
            attempts: 0,
        });
        self.ask_for_confirmations(out);
        if quorum.all_voters().contains(self.me) {
            let keys = self.registers.keys().collect();
            self.on_confirmed(self.me, self.change.seq, keys, out);
        }
    }

    /// Asks the acceptors that have not confirmed yet.
    fn ask_for_confirmations(&self, out: &mut Outbox<CasPaxos>) {
        let Some(ChangeStep::Confirming {
            seq,
            quorum,
            confirmed,
            ..
        }) = &self.change.step
        else {
            return;
        };
        out.arm(Timer::AcceptorChange, self.config.options.patience);
        let asked = quorum.all_voters().difference(*confirmed).without(self.me);
        for to in asked.iter() {
            let configuration = self.change.configuration.clone();
            let message = Message::Confirm {
                configuration,
                seq: *seq,
                keys: self.acceptors().is_joint(),
            };
            out.send(to, message);
        }
    }

    pub(super) fn on_confirm(
        &mut self,
        from: NodeId,
        seq: u64,
        with_keys: bool,
        out: &mut Outbox<CasPaxos>,
    ) {
        let keys = self.registers.keys();
        let message = Message::Confirmed {
            configuration: self.change.configuration.clone(),
            seq,
            keys: keys.filter(|_| with_keys).collect(),
        };
        // Behind the flush of the configuration.
        out.send(from, message);
    }

    pub(super) fn on_confirmed(
        &mut self,
        from: NodeId,
        asked: u64,
        known: Vec<Key>,
        out: &mut Outbox<CasPaxos>,
    ) {
        let Some(ChangeStep::Confirming {
            seq,
            quorum,
            confirmed,
            keys,
            ..
        }) = &mut self.change.step
        else {
            return;
        };
        if asked != *seq {
            return;
        }
        *confirmed = confirmed.with(from);
        keys.extend(known);
        if !quorum.is_quorum(*confirmed) {
            return;
        }
        let (quorum, keys) = (*quorum, std::mem::take(keys));
        if quorum != self.acceptors() {
            let mut requests = self.change.requests.iter();
            match requests.find(|request| request.acceptors == quorum.voters) {
                Some(request) => self.propose(*request, asked, quorum, out),
                None => self.begin_step(false, out),
            }
        } else if quorum.is_joint() {
            self.begin_copy(keys, out);
        } else if let Some(request) = self.unrecorded_request(quorum.voters) {
            self.propose(request, asked, quorum, out);
        } else {
            self.finish(out);
        }
    }

    /// Proposes the configuration for a request, or asks again if the confirmations of `asked` are older than the request:
    /// they may hide an epoch that was decided before it.
    fn propose(
        &mut self,
        request: AcceptorRequest,
        asked: u64,
        next: Members,
        out: &mut Outbox<CasPaxos>,
    ) {
        if request.after_seq < asked {
            self.decide(request.id, Some(next), out);
        } else {
            self.begin_step(false, out);
        }
    }

    /// A request for the present acceptors that still needs an epoch of its own. That epoch fences a change in flight, which
    /// would otherwise take effect after the response.
    fn unrecorded_request(&self, present: ServerSet) -> Option<AcceptorRequest> {
        let mut requests = self.change.requests.iter();
        let request = requests.find(|it| it.acceptors == present && !it.is_recorded)?;
        (!self.has_fixed_acceptors()).then_some(*request)
    }

    /// Asks the configuration register for the next configuration, or for the present one.
    pub(super) fn decide(
        &mut self,
        id: ChangeId,
        next: Option<Members>,
        out: &mut Outbox<CasPaxos>,
    ) {
        let from = self.epoch();
        self.change.step = Some(ChangeStep::Deciding { id, next });
        out.disarm(Timer::AcceptorChange);
        let change = next.map_or(Change::Read, |to| Change::Swap { from, to });
        let actions = self.configuration_register().ask(id, change);
        self.carry_out_configuration(actions, out);
    }

    /// Carries out actions of the configuration register.
    pub(super) fn carry_out_configuration(
        &mut self,
        mut actions: Vec<Action<Members>>,
        out: &mut Outbox<CasPaxos>,
    ) {
        self.hold_behind_configuration(&mut actions);
        let host = ConfigurationRegister(self.change.configuration.clone());
        for answer in carry_out(actions, &host, out) {
            self.on_decided(&answer, out);
        }
    }

    /// Adopts the configuration that an answer of the register shows, and goes on with the change that it was for.
    fn on_decided(&mut self, answer: &Answer<Members>, out: &mut Outbox<CasPaxos>) {
        for request in &mut self.change.requests {
            request.is_recorded |= request.id == answer.id && answer.made().is_some();
        }
        let step = self.change.step.take();
        let is_awaited = matches!(&step, Some(ChangeStep::Deciding { id, .. }) if *id == answer.id);
        if !is_awaited {
            self.change.step = step;
        }
        let (epoch, acceptors) = (answer.held.version, answer.held.value);
        if epoch > self.epoch() {
            self.adopt(Arc::new(Configuration { epoch, acceptors }), out);
        }
        // Another server has completed the proposal of this one, and leaves the rest of the change to it.
        let is_own = self.change.step.is_none()
            && self.acceptors().is_joint()
            && answer.made() == Some(self.epoch());
        if !is_awaited && !is_own {
            return;
        }
        let is_present = |version: Version| version == self.epoch();
        match &answer.outcome {
            ChangeOutcome::Decided(Decision::Made(version)) if !is_present(*version) => {
                self.end_request(answer.id, None, out);
            }
            ChangeOutcome::Decided(Decision::Mismatch(..)) => {
                let voters = self.acceptors().voters;
                let mut requests = self.change.requests.iter_mut();
                match requests.find(|it| it.id == answer.id && it.acceptors == voters) {
                    // The other change has the same result.
                    Some(request) => request.is_recorded = true,
                    None => self.end_request(answer.id, Some(ChangeError::Conflict), out),
                }
                // The coordinator of the other change goes on with it.
                if self.is_changing() {
                    return self.watch_change(out);
                }
            }
            // The operator has given this request up, and a later one is decided.
            ChangeOutcome::Superseded => {
                let requests = &mut self.change.requests;
                requests.retain(|request| request.id != answer.id);
            }
            ChangeOutcome::Decided(Decision::Made(_)) | ChangeOutcome::Read => {}
        }
        if self.change.step.is_none() {
            self.begin_step(true, out);
        }
    }

    /// Ends the request of an operator, if this server has it.
    fn end_request(
        &mut self,
        id: ChangeId,
        error: Option<ChangeError>,
        out: &mut Outbox<CasPaxos>,
    ) {
        let requests = &mut self.change.requests;
        let before = requests.len();
        requests.retain(|request| request.id != id);
        if requests.len() < before {
            respond(id, error, out);
        }
    }

    /// Ends a change once a majority of the new acceptors has the new configuration on disk: the old ones can be switched off.
    fn finish(&mut self, out: &mut Outbox<CasPaxos>) {
        let voters = self.acceptors().voters;
        let requests = std::mem::take(&mut self.change.requests);
        let (done, left) = requests
            .into_iter()
            .partition(|request| request.acceptors == voters);
        self.change.requests = left;
        let done: Vec<AcceptorRequest> = done;
        for request in done {
            respond(request.id, None, out);
        }
        if let Some(configuration) = &self.change.configuration {
            let others = self.config.others(self.me);
            for to in others.filter(|id| !voters.contains(*id)) {
                out.send(to, Message::Configuration(Arc::clone(configuration)));
            }
        }
        self.begin_step(false, out);
    }

    /// Asks again for confirmations, or completes the change of another coordinator.
    pub(super) fn on_change_timeout(&mut self, out: &mut Outbox<CasPaxos>) {
        let present = self.acceptors();
        if self.change.step.is_none() && self.is_changing() {
            out.note(Event::CompletesChange);
            self.change.seq += 1;
            return self.decide(self.own_id(), None, out);
        }
        // The proposal that requests have waited for was not chosen.
        if self.change.step.is_none() && !self.change.requests.is_empty() {
            return self.begin_step(false, out);
        }
        let Some(ChangeStep::Confirming {
            quorum, attempts, ..
        }) = &mut self.change.step
        else {
            return;
        };
        *attempts += 1;
        if *quorum == present || *attempts < PROBES {
            return self.ask_for_confirmations(out);
        }
        // Too few of the requested acceptors are up. The operator asks again, if it still wants them.
        let voters = quorum.voters;
        let requests = &mut self.change.requests;
        requests.retain(|request| request.acceptors != voters);
        self.begin_step(false, out);
    }

    /// Identifier of the latest change or read that this server is the author of.
    pub(super) fn own_id(&self) -> ChangeId {
        ChangeId {
            by: self.me,
            life: self.life,
            seq: self.change.seq,
        }
    }
}

/// Responds to an operator.
#[track_caller]
fn respond(id: ChangeId, error: Option<ChangeError>, out: &mut Outbox<CasPaxos>) {
    let ChangeId { by, life, seq } = id;
    out.send(by, Message::AdminResponse { life, seq, error });
}
