//! Server: the crate's `RawNode`, with the key-value store of this project.
//!
//! Every application of the crate needs this part. It follows the main loop in the crate's documentation, with asynchronous
//! persistence (`advance_append_async`): the server writes what a `Ready` contains, requests a flush, and reports to the
//! crate when the flush is done.

use std::collections::VecDeque;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use ::raft::eraftpb::{self, Entry, HardState, MessageType};
use ::raft::{RawNode, Ready, SnapshotStatus, StateRole};
use netsplit::recovery::RecoveryError;
use netsplit::{
    Config, Damage, FlushId, Incarnation, Input, LossyQueue, NodeId, Now, Outbox, Process, Role,
    Time,
};
use netsplit_raft::inspect::InspectReplica;
use netsplit_raft::log::{Command, Index, Term};
use netsplit_raft::membership::{Members, ServerSet};
use netsplit_raft::request::AdminError;
use netsplit_raft::snapshot::Snapshot;
use netsplit_raft::state_machine::StateMachine;
use netsplit_raft::storage::{PersistentState, recover};
use netsplit_raft::{self as raft, Event, Record};
use slog::{Discard, Logger, o};

use crate::admin::{AdminRequestId, PendingConfChange};
use crate::membership::{conf_change, from_conf_state, node_id, raft_id};
use crate::message::{Message, PeerMessage};
use crate::protocol::{RaftCrate, Timer, raft_config};
use crate::reads::PendingReads;
use crate::store::Store;
use crate::tick::TickClock;

/// A server.
pub(crate) struct Server {
    pub(crate) me: NodeId,
    pub(crate) config: Arc<Config<RaftCrate>>,
    /// Monotonic time at the start of this step.
    pub(crate) now: Time,
    clock: TickClock,
    pub(crate) node: RawNode<Store>,
    pub(crate) state_machine: StateMachine,
    /// The applied membership, and the one before it, newest last.
    members: [Members; 2],
    pub(crate) pending_conf_change: Option<PendingConfChange>,
    /// Request for the leadership transfer that is in progress.
    pub(crate) transfer: Option<AdminRequestId>,
    /// Index of the last applied entry.
    pub(crate) applied: Index,
    /// Pending flushes, each with the number of the `Ready` that it makes durable.
    flushes: VecDeque<(FlushId, u64)>,
    /// Flush of the term of an only voter, which the crate has made the leader without it.
    pub(crate) term_flush: Option<FlushId>,
    pub(crate) reads: PendingReads,
    /// Snapshot that came with the message that is being processed.
    received_snapshot: Option<Arc<Snapshot>>,
    /// Receivers of snapshots, each with the time of sending. The crate relies on its application to report a lost snapshot.
    snapshots_in_flight: Vec<(u64, Time)>,
}

/// State of the crate before a step. Events are derived from the difference.
#[derive(Clone, Copy, PartialEq, Eq)]
struct RaftStatus {
    role: StateRole,
    term: u64,
    transferee: Option<NodeId>,
}

impl Process for Server {
    type Protocol = RaftCrate;

    fn format(config: &Config<RaftCrate>, me: NodeId) -> Vec<Record> {
        raft::Server::format(&raft_config(config), me)
    }

    fn boot(
        config: &Arc<Config<RaftCrate>>,
        me: NodeId,
        life: Incarnation,
        now: Now,
        disk: &[Result<Record, Damage>],
        out: &mut Outbox<RaftCrate>,
    ) -> Server {
        let durable = recover(disk).unwrap_or_else(|error| {
            out.note(match error {
                RecoveryError::Wiped => Event::DiskIsEmpty,
                RecoveryError::Corrupt => Event::CorruptRecord,
            });
            out.stop("its persistent state is lost");
            PersistentState::default()
        });
        if disk.last() == Some(&Err(Damage::Torn)) {
            out.note(Event::FindsTornTail);
        }
        let snapshot = durable.snapshot.as_deref();
        let items = snapshot.map(|snapshot| snapshot.items.iter());
        let state_machine: StateMachine = items.into_iter().flatten().collect();
        let store = Store(durable);
        let applied = store.applied();
        let members = store.0.log.members_at(applied);
        let clock = TickClock::new(&config.options);
        let silent = Logger::root(Discard, o!());
        let raft_config = clock.config(&config.options, raft_id(me), applied);
        let node = RawNode::new(&raft_config, store, &silent);
        let mut server = Server {
            me,
            config: Arc::clone(config),
            now: now.mono,
            node: node.expect("the options are validated, and the store is complete"),
            state_machine,
            members: [members; 2],
            pending_conf_change: None,
            transfer: None,
            applied,
            flushes: VecDeque::new(),
            term_flush: None,
            reads: PendingReads::new(me, life, config.options.max_pending_reads),
            received_snapshot: None,
            snapshots_in_flight: Vec::new(),
            clock,
        };
        server
            .clock
            .randomize_election_timeout(now, &mut server.node);
        out.arm(Timer::Tick, server.clock.range());
        server
    }

    fn step(&mut self, now: Now, input: Input<RaftCrate>, out: &mut Outbox<RaftCrate>) {
        self.now = now.mono;
        let before = self.status();
        match input {
            Input::Delivered(_, Message::Peer(message)) if self.takes_ticks_and_messages() => {
                self.on_peer_message(message, out);
            }
            Input::Delivered(client, Message::Client(message)) => {
                self.on_client(client, message, out);
            }
            Input::Fired(Timer::Tick) => self.on_tick(out),
            Input::Flushed(flush) => self.on_flushed(flush),
            Input::Failed(error) => {
                out.note(Event::DiskFailed(error));
                out.stop("the disk failed");
            }
            // Everything that this server has promised is flushed.
            Input::Quit => out.stop("graceful stop"),
            // Servers use no streams and no name service, and have no requests of their own.
            _ => {}
        }
        let campaign = self.handle_ready(out);
        self.emit_events(before, campaign, out);
        if (self.status().role, self.status().term) != (before.role, before.term) {
            self.reads.clear();
            (self.pending_conf_change, self.transfer) = (None, None);
            self.clock.randomize_election_timeout(now, &mut self.node);
        } else {
            self.clock.restore_election_timeout(&mut self.node);
        }
    }

    fn role(&self) -> Option<Role> {
        let (name, rank) = match self.node.raft.state {
            StateRole::Follower => ("follower", 0),
            StateRole::Candidate | StateRole::PreCandidate => ("candidate", 0),
            StateRole::Leader => ("leader", self.node.raft.term),
        };
        Some(Role { name, rank })
    }

    fn queues(&mut self) -> Vec<(&'static str, &mut dyn LossyQueue)> {
        vec![("reads", &mut self.reads.waiting)]
    }
}

impl Server {
    fn status(&self) -> RaftStatus {
        let raft = &self.node.raft;
        RaftStatus {
            role: raft.state,
            term: raft.term,
            transferee: raft.lead_transferee.and_then(node_id),
        }
    }

    fn on_peer_message(&mut self, message: PeerMessage, out: &mut Outbox<RaftCrate>) {
        if self.reads.is_repeated(&message.inner) {
            return;
        }
        if self.is_stale_vote_request(&message.inner) {
            return self.reject_vote(message.inner.from, out);
        }
        let is_new = |snapshot: &&Arc<Snapshot>| self.applied < snapshot.last.index;
        if let Some(snapshot) = message.snapshot.as_ref().filter(is_new) {
            out.note(Event::ReceivesSnapshot(snapshot.last));
        }
        self.received_snapshot = message.snapshot;
        // The crate refuses messages of unknown servers, which has no consequence.
        let _ = self.node.step(message.inner);
    }

    /// Whether a candidate asks for a vote in an earlier term. The crate would not respond.
    pub(crate) fn is_stale_vote_request(&self, message: &eraftpb::Message) -> bool {
        message.get_msg_type() == MessageType::MsgRequestVote && message.term < self.node.raft.term
    }

    /// Tells a candidate the current term (Raft, figure 2). A server that cannot campaign itself has no other way to do that.
    fn reject_vote(&mut self, candidate: u64, out: &mut Outbox<RaftCrate>) {
        let mut response = eraftpb::Message::default();
        response.set_msg_type(MessageType::MsgRequestVoteResponse);
        (response.from, response.to) = (self.node.raft.id, candidate);
        (response.term, response.reject) = (self.node.raft.term, true);
        let (to, message) = self.wrap(response, out);
        out.send(to, message);
    }

    fn on_tick(&mut self, out: &mut Outbox<RaftCrate>) {
        out.arm(Timer::Tick, self.clock.range());
        if self.takes_ticks_and_messages() {
            self.node.tick();
        }
        let timeout = self.config.options.election.max;
        let now = self.now;
        let is_lost = |(_, since): &mut (u64, Time)| now.since(*since) > timeout;
        for (to, _) in self.snapshots_in_flight.extract_if(.., is_lost) {
            self.node.report_snapshot(to, SnapshotStatus::Failure);
        }
        if self.clock.is_heartbeat() {
            self.reads.retry(&mut self.node);
        }
    }

    fn on_flushed(&mut self, flush: FlushId) {
        self.term_flush.take_if(|requested| *requested <= flush);
        while let Some((_, ready)) = self
            .flushes
            .pop_front_if(|(requested, _)| *requested <= flush)
        {
            self.node.on_persist_ready(ready);
        }
        self.report_applied();
    }

    /// Processes each `Ready` of the crate until there is none. Returns the last request for votes that was sent.
    fn handle_ready(&mut self, out: &mut Outbox<RaftCrate>) -> Option<(MessageType, Term)> {
        self.flush_term_of_only_voter(out);
        if self.term_flush.is_some() {
            return None;
        }
        let mut campaign = None;
        self.advance_conf_change(out);
        while self.node.has_ready() {
            let mut ready = self.node.ready();
            // Need not wait for the flush: only a leader sends these, and followers may flush before it does (Raft thesis,
            // 10.2.1).
            for message in ready.take_messages() {
                let (to, message) = self.wrap(message, out);
                out.send_past_flush(to, message);
            }
            self.write(&ready, out);
            if ready.must_sync() {
                self.flushes.push_back((out.flush(), ready.number()));
            }
            for message in ready.take_persisted_messages() {
                let kind = message.get_msg_type();
                if matches!(
                    kind,
                    MessageType::MsgRequestVote | MessageType::MsgRequestPreVote
                ) {
                    campaign = Some((kind, Term(message.term)));
                }
                let (to, message) = self.wrap(message, out);
                out.send(to, message);
            }
            let committed = ready.take_committed_entries();
            let confirmed = ready.take_read_states();
            let number = ready.number();
            self.node.advance_append_async(ready);
            if self.flushes.is_empty() {
                self.node.on_persist_ready(number);
            }
            self.apply(&committed, out);
            self.report_applied();
            self.reads.confirm(&confirmed);
            self.take_snapshot(out);
            self.advance_conf_change(out);
        }
        self.received_snapshot = None;
        self.answer_reads(out);
        campaign
    }

    /// Flushes the term of an only voter that has just become the leader. Its first `Ready` waits for that, since the messages in it
    /// leave at once: after a crash the server could lead in the same term again, with other entries.
    fn flush_term_of_only_voter(&mut self, out: &mut Outbox<RaftCrate>) {
        let (term, vote) = (Term(self.node.raft.term), Some(self.me));
        if self.is_leader() && self.durable().term < term {
            let durable = &mut self.node.mut_store().0;
            (durable.term, durable.vote) = (term, vote);
            out.write(Record::HardState { term, vote });
            self.term_flush = Some(out.flush());
        }
    }

    /// Whether the crate may get ticks and messages, which can begin an election.
    fn takes_ticks_and_messages(&self) -> bool {
        self.term_flush.is_none()
            && !self.is_installing_snapshot()
            && !self.would_lead_with_unflushed_log()
    }

    /// Whether this server is the only voter, does not lead, and has unflushed entries. The crate would panic as it wins an election.
    pub(crate) fn would_lead_with_unflushed_log(&self) -> bool {
        let raft = &self.node.raft;
        raft.state != StateRole::Leader
            && raft.raft_log.persisted < raft.raft_log.last_index()
            && self.members().is_quorum([self.me].into_iter().collect())
    }

    /// Whether a received snapshot is not flushed yet. The crate must not campaign until then, neither after a tick nor as
    /// the target of a leadership transfer: it would look for compacted entries, and panic.
    pub(crate) fn is_installing_snapshot(&self) -> bool {
        self.applied.0 > self.node.raft.raft_log.persisted
    }

    /// Reports the applied index to the crate. After a snapshot this has to wait for its flush, or the crate panics.
    fn report_applied(&mut self) {
        if !self.is_installing_snapshot() && self.applied.0 > self.node.raft.raft_log.applied {
            self.node.advance_apply_to(self.applied.0);
        }
    }

    fn wrap(
        &mut self,
        message: eraftpb::Message,
        out: &mut Outbox<RaftCrate>,
    ) -> (NodeId, Message) {
        let to = node_id(message.to).expect("a message has a receiver");
        let mut snapshot = None;
        if message.get_msg_type() == MessageType::MsgSnapshot {
            snapshot = self.node.store().0.snapshot.clone();
            let last = snapshot.as_ref().map(|snapshot| snapshot.last);
            out.note(Event::SendsSnapshot(last.unwrap_or_default(), to));
            self.snapshots_in_flight
                .retain(|(other, _)| *other != message.to);
            self.snapshots_in_flight.push((message.to, self.now));
        }
        (
            to,
            Message::Peer(PeerMessage {
                inner: message,
                snapshot,
            }),
        )
    }

    /// Writes the persistent parts of a `Ready`: snapshot, term and vote, and entries.
    fn write(&mut self, ready: &Ready, out: &mut Outbox<RaftCrate>) {
        if !ready.snapshot().is_empty() {
            let received_snapshot = self.received_snapshot.take();
            self.install(
                received_snapshot.expect("the snapshot came with the message"),
                out,
            );
        }
        if let Some(HardState { term, vote, .. }) = ready.hs() {
            let durable = &mut self.node.mut_store().0;
            let (term, vote) = (Term(*term), node_id(*vote));
            if (term, vote) != (durable.term, durable.vote) {
                (durable.term, durable.vote) = (term, vote);
                out.write(Record::HardState { term, vote });
                if let Some(candidate) = vote.filter(|candidate| *candidate != self.me) {
                    out.note(Event::Votes(term, candidate));
                }
            }
        }
        if !ready.entries().is_empty() {
            let (first, entries, truncated) = self.node.mut_store().append(ready.entries());
            if truncated {
                out.note(Event::Truncates(first));
            }
            out.write(Record::Entries { first, entries });
        }
    }

    fn install(&mut self, snapshot: Arc<Snapshot>, out: &mut Outbox<RaftCrate>) {
        out.note(Event::InstallsSnapshot(snapshot.last));
        self.state_machine = snapshot.items.iter().collect();
        self.applied = snapshot.last.index;
        self.members = [snapshot.members; 2];
        let store = self.node.mut_store();
        store.install(snapshot);
        out.rewrite(store.0.records(self.me));
    }

    fn apply(&mut self, committed: &[Entry], out: &mut Outbox<RaftCrate>) {
        for entry in committed {
            let index = Index(entry.index);
            assert_eq!(index, self.applied.next(), "entries are applied in order");
            // The store has the entry in the format of this project.
            let log = &self.node.store().0.log;
            let entry = *log.get(index).expect("an applied entry is in the log");
            if let Command::ConfChange(next) = entry.command {
                self.become_members(next);
                out.note(Event::CommitsMembers(next));
            }
            let keep = self.config.options.session_ttl_entries;
            let applied = self.state_machine.apply(index, &entry, keep);
            self.applied = index;
            if let (StateRole::Leader, Some(applied)) = (self.node.raft.state, applied) {
                self.answer(applied, out);
            }
        }
    }

    /// Applies a membership change.
    fn become_members(&mut self, next: Members) {
        let [_, last] = self.members;
        let state = self.node.apply_conf_change(&conf_change(last, next));
        let state = state.expect("a leader appends only valid changes");
        assert_eq!(from_conf_state(&state), next, "changed from {last}");
        self.members = [last, next];
        // The crate leaves it to its application that a leader without a vote steps down.
        if self.is_leader() && !next.all_voters().contains(self.me) {
            let term = self.node.raft.term;
            self.node.raft.become_follower(term, 0);
        }
    }

    /// Takes a snapshot and compacts the log, if enough entries were applied since the last one, or if the membership has
    /// changed: a new server ignores a snapshot whose membership does not include it, and a restarted one needs the commit index of the change.
    fn take_snapshot(&mut self, out: &mut Outbox<RaftCrate>) {
        let (me, applied) = (self.me, self.applied);
        let options = &self.config.options;
        let store = self.node.mut_store();
        let members = store.0.log.members_at(applied);
        let is_old = store.0.log.members_at(store.applied()) != members;
        if applied.0 < store.applied().0 + options.snapshot_interval && !is_old {
            return;
        }
        let log = &mut store.0.log;
        let last = log
            .position(applied)
            .expect("an applied entry is in the log");
        out.note(Event::TakesSnapshot(last));
        let snapshot = Snapshot::of(&self.state_machine, last, members);
        log.compact(Index(applied.0.saturating_sub(options.catch_up_entries)));
        store.0.snapshot = Some(Arc::new(snapshot));
        out.rewrite(store.0.records(me));
    }

    /// Emits the events of a step under the names of this project's own Raft.
    fn emit_events(
        &mut self,
        before: RaftStatus,
        campaign: Option<(MessageType, Term)>,
        out: &mut Outbox<RaftCrate>,
    ) {
        use StateRole::{Candidate, Follower, Leader, PreCandidate};
        let after = self.status();
        let (was, is) = (Term(before.term), Term(after.term));
        match campaign {
            Some((MessageType::MsgRequestVote, term)) => out.note(Event::Campaigns(term)),
            Some(_) if before.role == PreCandidate => out.note(Event::LosesPreVote(is)),
            _ => {}
        }
        match (before.role, after.role) {
            (Leader, Leader) => match (before.transferee, after.transferee) {
                (None, Some(transferee)) => out.note(Event::TransfersLeadership(transferee)),
                (Some(transferee), None) => {
                    out.note(Event::TransferFailed(transferee));
                    self.finish_transfer(Some(AdminError::TransferTimedOut), out);
                }
                _ => {}
            },
            (_, Leader) => out.note(Event::BecomesLeader(is)),
            (Leader, _) if !self.members().all_voters().contains(self.me) => {
                out.note(Event::StepsDownAfterRemoval(was));
            }
            (Leader, _) if was == is => out.note(Event::LostQuorum(was)),
            (Leader, _) => {
                out.note(Event::Deposed(was));
                self.finish_transfer(None, out);
            }
            (PreCandidate, Follower) if was == is => out.note(Event::LosesPreVote(is)),
            (Candidate, Follower) if was == is => out.note(Event::LosesElection(is)),
            _ => {}
        }
    }
}

impl InspectReplica for Server {
    fn durable(&self) -> &PersistentState {
        &self.node.store().0
    }

    fn commit(&self) -> Index {
        Index(self.node.raft.raft_log.committed)
    }

    fn state_machine(&self) -> &StateMachine {
        &self.state_machine
    }

    fn is_leader(&self) -> bool {
        self.node.raft.state == StateRole::Leader && self.term_flush.is_none()
    }

    fn members(&self) -> Members {
        self.members[1]
    }

    /// A quorum of the membership when the entry was committed. A change counts from when it is applied.
    fn was_quorum(&self, _: Index, some: ServerSet) -> bool {
        self.members.iter().any(|members| members.is_quorum(some))
    }
}

impl Hash for Server {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let raft = &self.node.raft;
        (self.me, raft.state as u8, raft.leader_id, self.commit()).hash(state);
        (self.durable(), &self.state_machine).hash(state);
    }
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let raft = &self.node.raft;
        write!(f, "{} {:?} term {}", self.me, raft.state, raft.term)
    }
}
