//! Leader: replication, commitment, and check of its quorum.

use std::collections::VecDeque;

use netsplit::kv::Request;
use netsplit::lossy_queue::Queue;
use netsplit::process::Size;
use netsplit::{FlushId, Incarnation, NodeId, Now, Outbox, SortedMap, Time};
use netsplit_common::history_variable::HistoryVariable;

use super::Raft;
use super::conf_change::PendingConfChange;
use super::events::Event;
use super::leader_transfer::TransferTarget;
use super::log::{Command, Entries, Entry, Index, Position, Session};
use super::membership::ServerSet;
use super::message::{Message, Timer};
use super::progress::{Progress, Sender};
use super::read_index::{PendingRead, ReadIndexRounds};
use super::server::{Role, Server};
use super::shard_ownership::{Epoch, MigrationStep};
use super::state_machine::{Applied, ApplyResult, may_have_expired};
use super::storage::Record;

/// State that a leader keeps for its term.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct LeaderState {
    /// Index of the no-op entry that it appended first. All entries committed in earlier terms are before it.
    pub(super) noop: Index,
    /// Last durable index of its own log, which is what it counts for itself in a quorum.
    pub(super) durable: Index,
    /// Flushes in progress, each with the last index of the log when it was requested.
    pub(super) flushes: VecDeque<(FlushId, Index)>,
    /// Bytes of entries of this term that are not committed.
    pub(super) uncommitted_bytes: usize,
    /// End of the log at the last heartbeat, if full windows kept its last entry from a quorum then; otherwise 0.
    backlog_end: Index,
    /// Progress of all other members, learners included.
    pub(super) followers: Vec<Progress>,
    /// Rounds that confirm its leadership.
    pub(super) rounds: ReadIndexRounds,
    /// Pending reads, in the order of their rounds and indexes.
    pub(super) reads: Queue<PendingRead>,
    /// Membership change that an operator has requested.
    pub(super) pending_conf_change: Option<PendingConfChange>,
    /// Incarnation and sequence number of the newest administrative request of each client.
    pub(super) admin_requests: SortedMap<NodeId, (Incarnation, u64)>,
    /// Target of a leadership transfer in progress.
    pub(super) transfer_target: Option<TransferTarget>,
    /// Followers that were removed in this term. Late responses of theirs may still arrive.
    removed: ServerSet,
}

impl Server {
    /// Becomes leader and appends a no-op entry, since entries of earlier terms are committed only through one of the current
    /// term (Raft paper, section 5.4.2).
    pub(super) fn become_leader(&mut self, out: &mut Outbox<Raft>) {
        self.complete_transfer(self.me, out);
        let term = self.durable.term;
        out.note(Event::BecomesLeader(term));
        let next = self.durable.log.last().index.next();
        let others = self.members().all().without(self.me);
        let options = &self.config.options;
        self.role = Role::Leader(Box::new(LeaderState {
            noop: next,
            // The inherited log is durable: the flush of its own vote covered every earlier write.
            durable: next.before(),
            flushes: VecDeque::new(),
            uncommitted_bytes: 0,
            backlog_end: Index(0),
            followers: others.iter().map(|id| Progress::new(id, next)).collect(),
            rounds: ReadIndexRounds::new(self.now),
            reads: Queue::new(options.max_pending_reads),
            pending_conf_change: None,
            admin_requests: SortedMap::new(),
            transfer_target: None,
            removed: ServerSet::default(),
        }));
        out.disarm(Timer::Election);
        out.arm(Timer::Heartbeat, options.heartbeat);
        if options.check_quorum {
            out.arm(Timer::CheckQuorum, options.election.max);
        }
        self.propose(Command::Noop, out);
        // A single server is its own majority.
        self.confirm_rounds(out);
    }

    /// Handles a client's operation. The leader responds once its entry is committed, or at once to a retry of an applied one;
    /// other servers redirect the client.
    pub(super) fn on_request(
        &mut self,
        from: NodeId,
        (life, seq): (Incarnation, u64),
        after: Index,
        request: Request,
        out: &mut Outbox<Raft>,
    ) {
        let session = Session { client: from, life };
        let options = &self.config.options;
        if let Request::Get(key) = request {
            return self.on_read(session, seq, key, out);
        }
        let Role::Leader(leader) = &self.role else {
            return self.redirect(from, (life, seq), out);
        };
        let expired = || {
            !self.state_machine.has_session(session)
                && may_have_expired(after, self.commit.next(), options.session_ttl_entries)
        };
        if let Some(response) = self.state_machine.last_response(session, seq) {
            out.note(Event::AnswersRetry(from, seq));
            let result = ApplyResult::Ok(response);
            self.respond(
                Applied {
                    session,
                    seq,
                    result,
                },
                out,
            );
        } else if leader.transfer_target.is_some() {
            self.redirect(from, (life, seq), out);
        } else if expired() {
            let result = ApplyResult::SessionExpired;
            self.respond(
                Applied {
                    session,
                    seq,
                    result,
                },
                out,
            );
        } else if leader.uncommitted_bytes > options.max_uncommitted_bytes {
            out.note(Event::UncommittedLimitReached(from));
        } else if !self.is_in_backlog(leader, (session, seq)) {
            self.propose(
                Command::Client {
                    session,
                    seq,
                    after,
                    request,
                },
                out,
            );
        }
    }

    /// Whether a request has been waiting for replication since the last heartbeat. Its retries are not appended, since they would
    /// delay later requests until these are retried too, and the overload would never end.
    #[inline]
    fn is_in_backlog(&self, leader: &LeaderState, request: (Session, u64)) -> bool {
        let count = leader.backlog_end.0.saturating_sub(self.commit.0) as usize;
        let is_same = |entry: &Entry| matches!(entry.command, Command::Client { session, seq, .. } if (session, seq) == request);
        count > 0
            && self
                .durable
                .log
                .slice(self.commit.next(), count)
                .iter()
                .any(is_same)
    }

    /// Redirects a client to the leader, if one is known, or to the target of a leadership transfer.
    pub(super) fn redirect(
        &self,
        client: NodeId,
        (life, seq): (Incarnation, u64),
        out: &mut Outbox<Raft>,
    ) {
        let leader = match &self.role {
            Role::Follower { leader } => *leader,
            Role::Candidate(_) => None,
            Role::Leader(leader) => leader.transfer_target.as_ref().map(|target| target.id),
        };
        out.note(Event::Redirects(client));
        // Past the flush: a redirect is only a hint.
        out.send_past_flush(client, Message::Redirect { life, seq, leader });
    }

    /// Appends steps of a migration to the log. Returns false if the server does not lead, or is transferring leadership.
    pub fn propose_migration(
        &mut self,
        now: Now,
        epoch: Epoch,
        steps: impl IntoIterator<Item = MigrationStep>,
        out: &mut Outbox<Raft>,
    ) -> bool {
        self.now = now.mono;
        let can_propose =
            matches!(&self.role, Role::Leader(leader) if leader.transfer_target.is_none());
        if can_propose {
            for step in steps {
                self.propose(Command::Migration(epoch, step), out);
            }
        }
        can_propose
    }

    /// Appends a command to the log and replicates it, while its own disk flushes.
    #[inline(always)]
    pub(super) fn propose(&mut self, command: Command, out: &mut Outbox<Raft>) {
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        let entry = Entry {
            term: self.durable.term,
            command,
        };
        let index = self.durable.log.push(entry);
        let entries = Entries::from([entry]);
        out.write(Record::Entries {
            first: index,
            entries: entries.clone(),
        });
        leader.flushes.push_back((out.flush(), index));
        if let Command::ConfChange(members) = command {
            leader.set_followers(members.all().without(self.me), index, self.now);
        }
        let bytes = entry.size();
        leader.uncommitted_bytes += bytes;
        self.send_appends(|_| true, false, Some((index, entries, bytes)), out);
    }

    /// Sends every follower its next entries, or an append without entries.
    pub(super) fn broadcast_append(&mut self, out: &mut Outbox<Raft>) {
        self.send_appends(|_| true, true, None, out);
    }

    /// Sends a follower its next entries, if it lacks any.
    pub(super) fn send_missing_entries(&mut self, id: NodeId, out: &mut Outbox<Raft>) {
        let last = self.durable.log.last().index;
        let lacks_entries = |follower: &Progress| follower.id == id && follower.next <= last;
        self.send_appends(lacks_entries, false, None, out);
    }

    #[inline(always)]
    fn send_appends(
        &mut self,
        is_receiver: impl Fn(&Progress) -> bool,
        even_if_empty: bool,
        batch: Option<(Index, Entries, usize)>,
        out: &mut Outbox<Raft>,
    ) {
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        let mut sender = Sender {
            log: &self.durable.log,
            snapshot: self.durable.snapshot.as_ref(),
            options: &self.config.options,
            now: self.now,
            term: self.durable.term,
            commit: self.commit,
            round: leader.rounds.last,
            batch,
        };
        let followers = leader.followers.iter_mut();
        for follower in followers.filter(|follower| is_receiver(follower)) {
            sender.send(follower, even_if_empty, out);
        }
    }

    pub(super) fn on_heartbeat_timer(&mut self, out: &mut Outbox<Raft>) {
        let members = self.members();
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        let last = self.durable.log.last().index;
        let replicating = leader.followers.iter().filter(|it| it.is_replicating());
        let sent_all = replicating.clone().filter(|it| it.next > last);
        let sent_all: ServerSet = sent_all.map(|it| it.id).collect();
        let has_backlog =
            sent_all.len() < replicating.count() && !members.is_quorum(sent_all.with(self.me));
        leader.backlog_end = if has_backlog { last } else { Index(0) };
        out.arm(Timer::Heartbeat, self.config.options.heartbeat);
        self.start_round(out);
        self.give_way_if_disk_hangs(out);
    }

    /// Steps down if no quorum has responded since the last check, since another leader may exist by now (Raft thesis,
    /// section 6.2).
    pub(super) fn on_check_quorum(&mut self, out: &mut Outbox<Raft>) {
        let members = self.members();
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        let mut active = ServerSet::default().with(self.me);
        for follower in &mut leader.followers {
            if std::mem::take(&mut follower.recently_active) {
                active = active.with(follower.id);
            }
        }
        if members.is_quorum(active) {
            out.arm(Timer::CheckQuorum, self.config.options.election.max);
        } else {
            out.note(Event::LostQuorum(self.durable.term));
            self.become_follower(None, out);
        }
    }

    pub(super) fn on_append_ok(
        &mut self,
        from: NodeId,
        matched: Index,
        round: u64,
        out: &mut Outbox<Raft>,
    ) {
        let Some(follower) = self.on_response(from, round, out) else {
            return;
        };
        let has_advanced = matched > follower.matched;
        follower.accept(matched);
        let next = follower.next;
        if has_advanced {
            self.advance_commit(out);
        }
        if next <= self.durable.log.last().index {
            self.send_missing_entries(from, out);
        }
        self.advance_admin_requests(out);
    }

    pub(super) fn on_append_rejected(
        &mut self,
        from: NodeId,
        prev: Index,
        hint: Position,
        round: u64,
        out: &mut Outbox<Raft>,
    ) {
        let last_possible_match = self.durable.log.find_conflict_by_term(hint).index;
        let Some(follower) = self.on_response(from, round, out) else {
            return;
        };
        if follower.reject(prev, last_possible_match) {
            self.send_missing_entries(from, out);
        }
    }

    /// Records that a follower has responded in the current term, which confirms leadership for the response's round. Returns
    /// the follower's progress; none if it was not a member when the append was sent, or is none now.
    pub(super) fn on_response(
        &mut self,
        from: NodeId,
        round: u64,
        out: &mut Outbox<Raft>,
    ) -> Option<&mut Progress> {
        let Role::Leader(leader) = &mut self.role else {
            return None;
        };
        let mut followers = leader.followers.iter();
        let place = followers.position(|follower| follower.id == from)?;
        let follower = &mut leader.followers[place];
        if round < follower.first_round {
            return None;
        }
        follower.recently_active = true;
        follower.heard_at = HistoryVariable(Some(self.now));
        if round > follower.round {
            follower.round = round;
            self.confirm_rounds(out);
        }
        let Role::Leader(leader) = &mut self.role else {
            return None;
        };
        Some(&mut leader.followers[place])
    }

    pub(super) fn on_own_log_flushed(&mut self, flush: FlushId, out: &mut Outbox<Raft>) {
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        while let Some((_, index)) = leader.flushes.pop_front_if(|(own, _)| *own <= flush) {
            leader.durable = index;
        }
        self.advance_commit(out);
        self.advance_admin_requests(out);
    }

    /// The last index that a quorum has on disk, as far as the leader knows; 0 for other roles.
    pub(super) fn durable_on_quorum(&self) -> Index {
        let Role::Leader(leader) = &self.role else {
            return Index(0);
        };
        let own = std::iter::once((self.me, leader.durable));
        let followers = leader.followers.iter();
        let followers = followers.map(|follower| (follower.id, follower.matched));
        self.members().reached_by_quorum(own.chain(followers))
    }

    /// Whether [`Server::durable_on_quorum`] is past the commit index. After most responses it is not, and this sorts nothing.
    fn is_quorum_past_commit(&self) -> bool {
        let Role::Leader(leader) = &self.role else {
            return false;
        };
        let own = (leader.durable > self.commit).then_some(self.me);
        let followers = leader.followers.iter();
        let ahead = followers.filter(|follower| follower.matched > self.commit);
        let ahead: ServerSet = ahead.map(|follower| follower.id).chain(own).collect();
        !ahead.is_empty() && self.members().is_quorum(ahead)
    }

    /// Commits the entries that a quorum has on disk, if the last of them is of the current term. Entries of earlier terms are
    /// committed with it (Raft paper, section 5.4.2 and figure 8).
    fn advance_commit(&mut self, out: &mut Outbox<Raft>) {
        if !self.is_quorum_past_commit() {
            return;
        }
        let index = self.durable_on_quorum();
        if self.durable.log.term_at(index) == Some(self.durable.term) {
            self.release_uncommitted_bytes(index);
            self.commit_to(index, out);
            self.answer_reads(out);
        }
    }

    /// Subtracts the entries up to `index`, which are about to be committed, from the uncommitted bytes.
    pub(super) fn release_uncommitted_bytes(&mut self, index: Index) {
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        let first = self.commit.next().max(leader.noop);
        let count = (index.0 + 1).saturating_sub(first.0) as usize;
        let committed = self.durable.log.slice(first, count);
        leader.uncommitted_bytes -= committed.iter().map(Size::size).sum::<usize>();
    }
}

impl LeaderState {
    /// Resets the rounds, for a bounded model without reads. `recently_active` matters only with check quorum.
    pub(super) fn reset_rounds(&mut self, check_quorum: bool) {
        self.rounds.reset();
        for follower in &mut self.followers {
            (follower.round, follower.first_round) = (0, 0);
            follower.recently_active &= check_quorum;
        }
    }

    /// Accepts a follower's responses to rounds from before it was added, for an injected bug.
    pub(super) fn count_all_rounds(&mut self) {
        for follower in &mut self.followers {
            follower.first_round = 0;
        }
    }

    /// Replicates to these servers from now on, and to no others. New ones start at index `next`; they reject it if they lack
    /// earlier entries. One that was removed before may have lost what it acknowledged then, so it starts with a new round.
    fn set_followers(&mut self, others: ServerSet, next: Index, now: Time) {
        let known: ServerSet = self.followers.iter().map(|follower| follower.id).collect();
        self.removed = self.removed.union(known.difference(others));
        self.followers
            .retain(|follower| others.contains(follower.id));
        let added = others.difference(known);
        if added.iter().any(|id| self.removed.contains(id)) {
            self.rounds.start(now);
        }
        let first_round = |id| match self.removed.contains(id) {
            true => self.rounds.last,
            false => 0,
        };
        let added = added.iter().map(|id| Progress {
            first_round: first_round(id),
            ..Progress::new(id, next)
        });
        self.followers.extend(added);
    }
}
