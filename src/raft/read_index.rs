//! Linearizable reads that append nothing to the log.
//!
//! A leader may have been deposed without knowing it. So it answers a read only after a majority has confirmed that it still
//! led after the read arrived, in a *round* of appends (ReadIndex, Raft thesis, section 6.4). With a lease it answers at once,
//! as long as no server that confirmed the last round can have helped to elect another leader. A follower asks its leader for
//! a read index, and answers once it has applied the log up to there.

use std::collections::VecDeque;

use netsplit::kv::Key;
use netsplit::lossy_queue::Queue;
use netsplit::{Incarnation, NodeId, Outbox, Time};

use super::Raft;
use super::events::Event;
use super::log::{Index, Session};
use super::message::Message;
use super::server::{Role, Server};
use super::state_machine::{Applied, ApplyResult};

/// Rounds of appends by which a leader confirms that it still leads.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct ReadIndexRounds {
    /// The last round started. Every append carries it from then on.
    pub(super) last: u64,
    /// The last round that a majority has responded to. The leader still led when it started that round.
    pub(super) confirmed: u64,
    /// Start times of the rounds after `confirmed`.
    pub(super) started: VecDeque<Time>,
    /// Start time of the last confirmed round, from which a lease counts.
    pub(super) lease_start: Option<Time>,
    /// False after a leadership transfer: voters vote for its target even while they hear this leader.
    pub(super) lease_enabled: bool,
}

/// Read that waits until leadership is confirmed and the log is applied up to its index.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct PendingRead {
    reader: Reader,
    pub(super) round: u64,
    pub(super) index: Index,
}

/// Origin of a pending read.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Reader {
    /// A client, with the sequence number and the key.
    Client(Session, u64, Key),
    /// A follower in this incarnation, for all its reads up to this number.
    Follower(NodeId, Incarnation, u64),
}

/// Reads of clients at a follower.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct ForwardedReads {
    /// The follower's incarnation. Responses to an earlier one are ignored.
    life: Incarnation,
    /// Number of reads so far.
    pub(super) count: u64,
    /// The newest read with a known read index, and that index.
    pub(super) known: (u64, Index),
    /// Read indexes that are not applied yet, each with the newest read that it covers. A follower that stays behind would never
    /// reach the newest one.
    unapplied: VecDeque<(u64, Index)>,
    /// Pending reads, each with its number, session, sequence number and key.
    pub(super) reads: Queue<(u64, Session, u64, Key)>,
}

impl ReadIndexRounds {
    /// Starts with round 1, which the leader's no-op entry carries.
    pub(super) fn new(now: Time) -> ReadIndexRounds {
        ReadIndexRounds {
            last: 1,
            confirmed: 0,
            started: VecDeque::from([now]),
            lease_start: None,
            lease_enabled: true,
        }
    }

    /// Starts a round, which all appends carry from now on.
    pub(super) fn start(&mut self, now: Time) {
        self.last += 1;
        self.started.push_back(now);
    }

    pub(super) fn confirm(&mut self, round: u64) {
        while self.confirmed < round {
            self.confirmed += 1;
            self.lease_start = self.started.pop_front();
        }
    }

    /// Sets all counts to 0, for a bounded model without reads.
    pub(super) fn reset(&mut self) {
        (self.last, self.confirmed) = (0, 0);
        self.started.clear();
        self.lease_start = None;
    }

    /// Gives up leases for the rest of the term.
    pub(super) fn disable_lease(&mut self) {
        self.lease_enabled = false;
    }
}

impl ForwardedReads {
    pub(super) fn new(life: Incarnation, capacity: usize) -> ForwardedReads {
        ForwardedReads {
            life,
            count: 0,
            known: (0, Index(0)),
            unapplied: VecDeque::new(),
            reads: Queue::new(capacity),
        }
    }
}

impl Server {
    /// Handles a client's read. A server that may not answer it redirects the client.
    pub(super) fn on_read(&mut self, session: Session, seq: u64, key: Key, out: &mut Outbox<Raft>) {
        match &self.role {
            Role::Leader(_) if self.has_lease() => self.answer_read(session, seq, key, out),
            Role::Leader(_) => self.queue_read(Reader::Client(session, seq, key), out),
            Role::Follower {
                leader: Some(leader),
            } if self.config.options.follower_reads => {
                let leader = *leader;
                self.forward_read(leader, session, seq, key, out);
            }
            _ => self.redirect(session.client, (session.life, seq), out),
        }
    }

    /// Whether the leader holds a lease, so that no other leader can have been elected: voters ignore candidates for the
    /// shortest election timeout after they heard this leader. The lease is a tenth shorter, to allow for clock drift.
    pub(super) fn has_lease(&self) -> bool {
        let options = &self.config.options;
        let Role::Leader(leader) = &self.role else {
            return false;
        };
        let is_valid = |start: Time| self.now.since(start) < options.election.min * 9 / 10;
        options.lease_reads
            && leader.rounds.lease_enabled
            && self.commit >= leader.noop
            && leader.rounds.lease_start.is_some_and(is_valid)
    }

    /// Queues a read until a round that starts after its arrival is confirmed.
    fn queue_read(&mut self, reader: Reader, out: &mut Outbox<Raft>) {
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        // Entries that earlier leaders committed are before the no-op entry; those of this term are at most at `commit`.
        let index = self.commit.max(leader.noop);
        let round = leader.rounds.last + 1;
        let is_idle = leader.rounds.confirmed == leader.rounds.last;
        let from = match &reader {
            Reader::Client(session, ..) => session.client,
            Reader::Follower(follower, ..) => *follower,
        };
        let read = PendingRead {
            reader,
            round,
            index,
        };
        if leader.reads.push(read).is_err() {
            out.note(Event::ReadsOverflow(from));
        } else if is_idle {
            self.start_round(out);
        }
    }

    /// Starts a round: every follower is sent an append that carries it, with entries or without.
    pub(super) fn start_round(&mut self, out: &mut Outbox<Raft>) {
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        leader.rounds.start(self.now);
        self.broadcast_append(out);
        self.confirm_rounds(out);
    }

    /// Confirms the rounds that a majority has responded to. Starts the next round if reads arrived during the last one.
    pub(super) fn confirm_rounds(&mut self, out: &mut Outbox<Raft>) {
        let members = self.members();
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        let last = leader.rounds.last;
        let followers = leader.followers.iter();
        let followers = followers.map(|follower| (follower.id, follower.round));
        let round = members.reached_by_quorum(std::iter::once((self.me, last)).chain(followers));
        leader.rounds.confirm(round);
        let needs_next = |read: &PendingRead| read.round > last;
        let start_next = round == last && leader.reads.back().is_some_and(needs_next);
        self.answer_reads(out);
        if start_next {
            self.start_round(out);
        }
    }

    /// Answers the pending reads whose round is confirmed and whose index is applied.
    pub(super) fn answer_reads(&mut self, out: &mut Outbox<Raft>) {
        while let Role::Leader(leader) = &mut self.role
            && let Some(read) = leader.reads.front()
            && read.round <= leader.rounds.confirmed
            && read.index <= self.commit
        {
            let Some(PendingRead { reader, index, .. }) = leader.reads.pop() else {
                return;
            };
            match reader {
                Reader::Client(session, seq, key) => self.answer_read(session, seq, key, out),
                // Past the flush: a majority has every committed entry on disk.
                Reader::Follower(follower, life, read) => {
                    out.send_past_flush(follower, Message::ReadIndexResponse { life, read, index });
                }
            }
        }
    }

    pub(super) fn answer_read(&self, session: Session, seq: u64, key: Key, out: &mut Outbox<Raft>) {
        let response = self.state_machine.get(key);
        let result = response.map_or(ApplyResult::NotServedHere, ApplyResult::Ok);
        self.respond(
            Applied {
                session,
                seq,
                result,
            },
            out,
        );
    }

    /// Queues a client's read at a follower, and asks the leader for its read index.
    fn forward_read(
        &mut self,
        leader: NodeId,
        session: Session,
        seq: u64,
        key: Key,
        out: &mut Outbox<Raft>,
    ) {
        let ForwardedReads {
            life, count, reads, ..
        } = &mut self.forwarded_reads;
        match reads.push((*count + 1, session, seq, key)) {
            Ok(()) => *count += 1,
            // The leader is still asked, since the requests for all queued reads may be lost.
            Err(_) => out.note(Event::ReadsOverflow(session.client)),
        }
        let read = *count;
        // Past the flush: the request depends on nothing that was written.
        out.send_past_flush(leader, Message::ReadIndex { life: *life, read });
    }

    /// Handles a follower's request for a read index. A server that does not lead ignores it, and the client retries.
    pub(super) fn on_read_index(
        &mut self,
        from: NodeId,
        life: Incarnation,
        read: u64,
        out: &mut Outbox<Raft>,
    ) {
        self.queue_read(Reader::Follower(from, life, read), out);
    }

    /// Records the read index of all reads up to number `read`: they arrived before the leader was asked.
    pub(super) fn on_read_index_response(
        &mut self,
        life: Incarnation,
        read: u64,
        index: Index,
        out: &mut Outbox<Raft>,
    ) {
        let known = &mut self.forwarded_reads.known;
        if life == self.forwarded_reads.life && read > known.0 {
            *known = (read, index.max(known.1));
            self.forwarded_reads.unapplied.push_back(*known);
            self.answer_forwarded_reads(out);
        }
    }

    /// Answers the reads at this follower whose read index is applied.
    pub(super) fn answer_forwarded_reads(&mut self, out: &mut Outbox<Raft>) {
        let (unapplied, mut known) = (&mut self.forwarded_reads.unapplied, 0);
        while let Some((read, _)) = unapplied.pop_front_if(|(_, index)| *index <= self.commit) {
            known = read;
        }
        while let Some((read, ..)) = self.forwarded_reads.reads.front()
            && *read <= known
            && let Some((_, session, seq, key)) = self.forwarded_reads.reads.pop()
        {
            self.answer_read(session, seq, key, out);
        }
    }
}
