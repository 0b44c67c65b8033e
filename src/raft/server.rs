//! Raft server: its state, and the dispatch of inputs to the handlers of its role.

use std::sync::Arc;

use netsplit::lossy_queue::LossyQueue;
use netsplit::process::{self, Config, Damage, DiskError, Input, Process};
use netsplit::recovery::RecoveryError;
use netsplit::{FlushId, Incarnation, NodeId, Now, Outbox, Time};

use super::Raft;
use super::candidate::VoteTally;
use super::events::Event;
use super::leader::LeaderState;
use super::leader_transfer::TransferTarget;
use super::log::{Command, Index, Position, Session, Term};
use super::membership::Members;
use super::message::{Message, Timer};
use super::options::initial_voters;
use super::read_index::ForwardedReads;
use super::rejoin::{Rejoin, new_state};
use super::request::RejoinStage;
use super::slow_disk::FlushMonitor;
use super::snapshot::SnapshotReceiver;
use super::state_machine::{Applied, ApplyResult, StateMachine};
use super::storage::{PersistentState, Record, new_member, recover};

/// Raft server.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Server {
    /// Its id.
    pub me: NodeId,
    pub(super) config: Arc<Config<Raft>>,
    /// Persistent state, including writes that are not flushed yet.
    pub durable: PersistentState,
    /// Commit index. The state machine has applied the same entries.
    pub commit: Index,
    /// The replicated state machine.
    pub state_machine: StateMachine,
    /// Role in the current term.
    pub role: Role,
    /// Time on the monotonic clock at the start of the present step.
    pub(super) now: Time,
    /// When it last heard a leader. It ignores candidates for an election timeout after that.
    pub(super) leader_heard_at: Option<Time>,
    /// The snapshot that it is receiving from a leader.
    pub(super) snapshot_receiver: Option<SnapshotReceiver>,
    /// Reads of clients that it answers as a follower.
    pub(super) forwarded_reads: ForwardedReads,
    /// Whether it was asked to quit, and is waiting for another leader.
    pub(super) quitting: bool,
    /// Its return, if it has lost its disk.
    pub(super) rejoin: Option<Rejoin>,
    /// The last committed entry when its former self was removed, if it has lost its disk.
    pub(super) member_since: Position,
    /// End of its log when it last refused a candidate as a learner, since that log was newer than the candidate's.
    pub(super) refused_as_learner: Option<Position>,
    /// Leadership transfer that was in progress when it was deposed, until it knows the next leader.
    pub(super) unanswered_transfer: Option<TransferTarget>,
    /// Progress of its flushes.
    pub(super) flush_monitor: FlushMonitor,
}

/// Role in the current term, with its state.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Role {
    /// Follower.
    Follower {
        /// The leader of this term, once it has sent an append or a snapshot.
        leader: Option<NodeId>,
    },
    /// Candidate, in a pre-vote or in an election.
    Candidate(VoteTally),
    /// Leader.
    Leader(Box<LeaderState>),
}

impl Process for Server {
    type Protocol = Raft;

    fn format(config: &Config<Raft>, me: NodeId) -> Vec<Record> {
        let members = Members::of(initial_voters(config).iter().copied());
        vec![
            Record::Identity(me),
            Record::Base(Default::default(), members),
        ]
    }

    fn boot(
        config: &Arc<Config<Raft>>,
        me: NodeId,
        life: Incarnation,
        now: Now,
        disk: &[Result<Record, Damage>],
        out: &mut Outbox<Raft>,
    ) -> Server {
        let recovered = recover(disk);
        let new_member = new_member(disk);
        let rejoin = match &recovered {
            Err(RecoveryError::Wiped) if config.options.rejoin_wiped => Some(RejoinStage::Removal),
            Ok(_) if new_member.is_some_and(|(_, is_voter)| !is_voter) => {
                Some(RejoinStage::Addition)
            }
            _ => None,
        };
        let durable = recovered.unwrap_or_else(|error| {
            let (event, reason) = match error {
                RecoveryError::Wiped => (
                    Event::DiskIsEmpty,
                    "the disk was wiped: votes and acknowledged entries are lost",
                ),
                RecoveryError::Corrupt => (
                    Event::CorruptRecord,
                    "a record on disk is corrupt: votes or acknowledged entries are lost",
                ),
            };
            out.note(event);
            if rejoin.is_some() {
                return new_state(config, me);
            }
            out.stop(reason);
            PersistentState::default()
        });
        if disk.last() == Some(&Err(Damage::Torn)) {
            out.note(Event::FindsTornTail);
        }
        out.arm(Timer::Election, config.options.election);
        let snapshot = durable.snapshot.as_deref();
        let commit = snapshot.map_or(Index(0), |snapshot| snapshot.last.index);
        let items = snapshot.map(|snapshot| snapshot.items.iter());
        let mut server = Server {
            me,
            config: Arc::clone(config),
            commit,
            state_machine: items.into_iter().flatten().collect(),
            durable,
            role: Role::Follower { leader: None },
            now: now.mono,
            // The leader that it heard before the crash may still hold a lease.
            leader_heard_at: config.options.lease_reads.then_some(now.mono),
            snapshot_receiver: None,
            forwarded_reads: ForwardedReads::new(life, config.options.max_pending_reads),
            quitting: false,
            rejoin: rejoin.map(|stage| Rejoin::new(life, stage)),
            member_since: new_member.map_or(Position::default(), |(since, _)| since),
            refused_as_learner: None,
            unanswered_transfer: None,
            flush_monitor: FlushMonitor::new(*out.last_flush()),
        };
        server.ask_to_rejoin(out);
        server
    }

    fn step(&mut self, now: Now, input: Input<Raft>, out: &mut Outbox<Raft>) {
        self.monitor_flushes(*out.last_flush(), now.mono.since(self.now));
        self.now = now.mono;
        if self.rejoin.is_some() && !self.on_rejoin_input(&input, out) {
            return;
        }
        match input {
            Input::Delivered(from, message) => self.on_message(from, message, out),
            Input::Fired(Timer::Election) => self.on_election_timeout(out),
            Input::Fired(Timer::Heartbeat) => self.on_heartbeat_timer(out),
            Input::Fired(Timer::CheckQuorum) => self.on_check_quorum(out),
            Input::Fired(Timer::Transfer) => self.on_transfer_timeout(out),
            Input::Flushed(flush) => self.on_flushed(flush, out),
            Input::Failed(error) => on_disk_error(error, out),
            Input::Quit => self.on_quit(out),
            // Raft uses datagrams between servers that are configured.
            Input::Opened { .. } | Input::Arrived(..) | Input::Credit(..) | Input::Closed(..) => {}
            Input::Resolved(_) => {}
            // Only clients get these.
            Input::Fired(Timer::Retry | Timer::GiveUp) | Input::Requested(..) => {}
        }
    }

    fn role(&self) -> Option<process::Role> {
        let (name, rank) = match self.role {
            Role::Follower { .. } => ("follower", 0),
            Role::Candidate(_) => ("candidate", 0),
            Role::Leader(_) => ("leader", self.durable.term.0),
        };
        Some(process::Role { name, rank })
    }

    fn queues(&mut self) -> Vec<(&'static str, &mut dyn LossyQueue)> {
        match &mut self.role {
            Role::Leader(leader) => vec![("reads", &mut leader.reads)],
            Role::Follower { .. } | Role::Candidate(_) => {
                vec![("reads", &mut self.forwarded_reads.reads)]
            }
        }
    }
}

/// Stops the server. Its memory is ahead of the disk by an unknown amount; a restart reads what is durable.
fn on_disk_error(error: DiskError, out: &mut Outbox<Raft>) {
    out.note(Event::DiskFailed(error));
    out.stop("the disk failed");
}

impl Server {
    #[inline(always)]
    fn on_flushed(&mut self, flush: FlushId, out: &mut Outbox<Raft>) {
        self.flush_monitor.on_flushed(flush);
        match &self.role {
            Role::Follower { .. } => {}
            Role::Candidate(_) => self.on_own_vote_flushed(flush, out),
            Role::Leader(_) => self.on_own_log_flushed(flush, out),
        }
    }

    #[inline(always)]
    fn on_message(&mut self, from: NodeId, message: Message, out: &mut Outbox<Raft>) {
        match message {
            Message::Append {
                term,
                prev,
                entries,
                commit,
                round,
            } => {
                self.on_append(from, term, prev, entries, commit, round, out);
            }
            Message::AppendOk {
                term,
                matched,
                round,
            } => {
                if self.is_current_response(term, out) {
                    self.on_append_ok(from, matched, round, out);
                }
            }
            Message::AppendRejected {
                term,
                prev,
                hint,
                round,
            } => {
                if self.is_current_response(term, out) {
                    self.on_append_rejected(from, prev, hint, round, out);
                }
            }
            Message::InstallSnapshot { term, chunk, round } => {
                self.on_install_snapshot(from, term, &chunk, round, out);
            }
            Message::SnapshotAck {
                term,
                last,
                received,
                round,
            } => {
                if self.is_current_response(term, out) {
                    self.on_snapshot_ack(from, last, received, round, out);
                }
            }
            Message::Request {
                life,
                seq,
                after,
                request,
            } => self.on_request(from, (life, seq), after, request, out),
            Message::AdminRequest { life, seq, request } => {
                self.on_admin_request((from, life, seq), request, out);
            }
            Message::ReadIndex { life, read } => self.on_read_index(from, life, read, out),
            Message::ReadIndexResponse { life, read, index } => {
                self.on_read_index_response(life, read, index, out);
            }
            _ => self.on_election_message(from, message, out),
        }
    }

    #[inline(never)]
    fn on_election_message(&mut self, from: NodeId, message: Message, out: &mut Outbox<Raft>) {
        match message {
            Message::RequestPreVote { term, last } => {
                self.on_request_pre_vote(from, term, last, out);
            }
            Message::PreVote { term, granted } => self.on_pre_vote(from, term, granted, out),
            Message::RequestVote {
                term,
                last,
                transfer,
            } => {
                self.on_request_vote(from, term, last, transfer, out);
            }
            Message::Vote { term, granted } if self.is_current_response(term, out) => {
                self.on_vote(from, granted, out);
            }
            Message::TimeoutNow { term } => self.on_timeout_now(term, out),
            // Sent to clients only, or handled above.
            _ => {}
        }
    }

    /// Whether a response belongs to the current term and is for a candidate or leader. Enters the response's term first, if
    /// that is newer.
    fn is_current_response(&mut self, term: Term, out: &mut Outbox<Raft>) -> bool {
        if term > self.durable.term {
            self.advance_term(term, out);
            out.write(self.hard_state());
            out.flush();
        }
        term == self.durable.term && !matches!(self.role, Role::Follower { .. })
    }

    /// Becomes a follower in a newer term. The caller writes and flushes the new [`Record::HardState`] before it sends anything
    /// that depends on the term.
    pub(super) fn advance_term(&mut self, term: Term, out: &mut Outbox<Raft>) {
        assert!(term > self.durable.term, "terms only grow");
        if let Role::Leader(leader) = &self.role {
            out.note(Event::Deposed(self.durable.term));
            self.unanswered_transfer.clone_from(&leader.transfer_target);
        }
        (self.durable.term, self.durable.vote) = (term, None);
        self.become_follower(None, out);
    }

    /// Becomes a follower in the current term.
    pub(super) fn become_follower(&mut self, leader: Option<NodeId>, out: &mut Outbox<Raft>) {
        if let Role::Leader(leader) = &self.role {
            out.disarm(Timer::Heartbeat);
            out.disarm(Timer::CheckQuorum);
            if leader.transfer_target.is_some() {
                out.disarm(Timer::Transfer);
            }
            // Only a leader has no election timer. Those of other roles go on: a newer term alone does not reset them.
            out.arm(Timer::Election, self.config.options.election);
            if self.quitting {
                // The next leader may still need its vote.
                out.arm(Timer::Transfer, self.config.options.heartbeat);
            }
        }
        self.role = Role::Follower { leader };
    }

    /// Record of the current term and vote.
    pub(super) fn hard_state(&self) -> Record {
        Record::HardState {
            term: self.durable.term,
            vote: self.durable.vote,
        }
    }

    /// The newest membership in the log, committed or not.
    pub fn members(&self) -> Members {
        self.durable.log.members().1
    }

    /// All voters except this server, those of both halves of a joint membership.
    pub(super) fn other_voters(&self) -> impl Iterator<Item = NodeId> + use<> {
        self.members().all_voters().without(self.me).iter()
    }

    /// Commits and applies the log up to `index`. A leader responds to the clients whose requests it applies.
    pub(super) fn commit_to(&mut self, index: Index, out: &mut Outbox<Raft>) {
        assert!(
            index <= self.durable.log.last().index,
            "an entry can be committed only if it is in the log"
        );
        let is_leader = matches!(self.role, Role::Leader(_));
        let session_ttl = self.config.options.session_ttl_entries;
        while self.commit < index {
            let next = self.commit.next();
            let entry = self
                .durable
                .log
                .get(next)
                .expect("checked above: the log reaches `index`");
            let applied = self.state_machine.apply(next, entry, session_ttl);
            self.commit = next;
            if let Command::ConfChange(members) = entry.command {
                out.note(Event::CommitsMembers(members));
            }
            if let (true, Some(applied)) = (is_leader, applied) {
                self.respond(applied, out);
            }
        }
        self.take_snapshot(out);
    }

    /// Responds to a client. This waits for no flush: a majority has every committed entry on disk, whatever this server has not
    /// flushed yet.
    #[inline(always)]
    #[track_caller]
    pub(super) fn respond(&self, applied: Applied, out: &mut Outbox<Raft>) {
        let (Session { client, life }, seq) = (applied.session, applied.seq);
        let message = match applied.result {
            ApplyResult::Ok(response) => Message::Response {
                life,
                seq,
                response,
            },
            ApplyResult::NotServedHere => Message::NotServedHere { life, seq },
            ApplyResult::SessionExpired => {
                out.note(Event::RefusesExpiredSession(client, seq));
                let index = self.commit;
                Message::SessionExpired { life, seq, index }
            }
        };
        out.send_past_flush(client, message);
    }
}
