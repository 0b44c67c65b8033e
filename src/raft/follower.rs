//! Handlers of requests that a server gets as a voter or follower: votes, pre-votes and appends.

use netsplit::{NodeId, Outbox};

use super::Raft;
use super::events::Event;
use super::log::{Entries, Index, Position, Term};
use super::message::{Message, Timer};
use super::server::{Role, Server};
use super::storage::Record;

impl Server {
    /// Whether the server leads, or has heard a leader within the shortest election timeout. It ignores candidates then (Raft
    /// thesis, section 4.2.3).
    pub(super) fn has_active_leader(&self) -> bool {
        let options = &self.config.options;
        let since = self.leader_heard_at.map(|heard| self.now.since(heard));
        let is_leader = matches!(self.role, Role::Leader(_));
        options.check_quorum
            && (is_leader || since.is_some_and(|since| since < options.election.min))
    }

    /// Responds whether it would grant its vote in a later term. Its own state does not change.
    pub(super) fn on_request_pre_vote(
        &mut self,
        from: NodeId,
        term: Term,
        last: Position,
        out: &mut Outbox<Raft>,
    ) {
        self.record_refusal_as_learner(last);
        let granted =
            term > self.durable.term && last >= self.least_electable() && !self.has_active_leader();
        let term = if granted { term } else { self.durable.term };
        out.send(from, Message::PreVote { term, granted });
    }

    /// Grants at most one vote per term, to a candidate whose log is at least as up to date (Raft paper, sections 5.2 and
    /// 5.4.1).
    pub(super) fn on_request_vote(
        &mut self,
        from: NodeId,
        term: Term,
        last: Position,
        transfer: bool,
        out: &mut Outbox<Raft>,
    ) {
        if term < self.durable.term {
            out.send(
                from,
                Message::Vote {
                    term: self.durable.term,
                    granted: false,
                },
            );
            return;
        }
        let newer = term > self.durable.term;
        // Another message may have raised the term since this server has confirmed the lease of its leader.
        let has_free_vote = newer || self.durable.vote.is_none();
        if has_free_vote && !transfer && self.has_active_leader() {
            out.note(Event::IgnoresCandidate(term, from));
            return;
        }
        if newer {
            self.advance_term(term, out);
        }
        self.record_refusal_as_learner(last);
        let free = self.durable.vote.is_none_or(|vote| vote == from);
        let up_to_date = last >= self.least_electable();
        let granted = free && up_to_date;
        if free && !up_to_date {
            out.note(Event::RefusesStaleLog(term, from));
        }
        if granted {
            self.durable.vote = Some(from);
            out.note(Event::Votes(term, from));
            out.arm(Timer::Election, self.config.options.election);
        }
        if newer || granted {
            out.write(self.hard_state());
            out.flush();
        }
        out.send(from, Message::Vote { term, granted });
    }

    /// Follows the sender of an append or a snapshot, unless its term is over. Returns whether a new term was written and has
    /// to be flushed, or none if the sender was rejected.
    ///
    /// The rejection carries round 0. If the sender becomes leader again, its rounds start at 1 again, and it must not take this
    /// response for the confirmation of one of them.
    #[inline(always)]
    pub(super) fn accept_leader(
        &mut self,
        from: NodeId,
        term: Term,
        prev: Index,
        out: &mut Outbox<Raft>,
    ) -> Option<bool> {
        if term < self.durable.term {
            // The newer term in the response deposes a leader that was partitioned away.
            let (term, hint) = (self.durable.term, Position::default());
            out.send(
                from,
                Message::AppendRejected {
                    term,
                    prev,
                    hint,
                    round: 0,
                },
            );
            return None;
        }
        let newer = term > self.durable.term;
        if newer {
            self.advance_term(term, out);
            out.write(self.hard_state());
        }
        assert!(
            !matches!(self.role, Role::Leader(_)),
            "{from} and {} are both leader of term {term}",
            self.me
        );
        self.become_follower(Some(from), out);
        self.complete_transfer(from, out);
        self.leader_heard_at = Some(self.now);
        out.arm(Timer::Election, self.config.options.election);
        Some(newer)
    }

    /// Appends the leader's entries if the log contains `prev` (Raft paper, section 5.3).
    #[expect(
        clippy::too_many_arguments,
        reason = "these are the fields of the message"
    )]
    pub(super) fn on_append(
        &mut self,
        from: NodeId,
        term: Term,
        prev: Position,
        entries: Entries,
        commit: Index,
        round: u64,
        out: &mut Outbox<Raft>,
    ) {
        let Some(mut written) = self.accept_leader(from, term, prev.index, out) else {
            return;
        };
        self.respond_past_slow_flush(from, round, out);
        let response = if prev.index < self.commit {
            // The leader's log contains every entry that is committed here. If the append reaches further, the leader sends
            // the rest again.
            self.append_ok(self.commit, round)
        } else if !self.durable.log.contains(prev) {
            Message::AppendRejected {
                term,
                prev: prev.index,
                hint: self.durable.log.find_conflict_by_term(prev),
                round,
            }
        } else {
            let (matched, new) = self.append_entries(prev.index, entries, out);
            written |= new;
            self.commit_to(commit.min(matched).max(self.commit), out);
            self.append_ok(matched, round)
        };
        if written {
            out.flush();
        }
        out.send(from, response);
        self.answer_forwarded_reads(out);
    }

    /// Acknowledgement that the log matches the leader's up to an index.
    pub(super) fn append_ok(&self, matched: Index, round: u64) -> Message {
        Message::AppendOk {
            term: self.durable.term,
            matched,
            round,
        }
    }

    /// Appends those of the entries after `prev` that are new. Returns the last index at which the log matches the leader's,
    /// and whether any entry was new.
    fn append_entries(
        &mut self,
        prev: Index,
        entries: Entries,
        out: &mut Outbox<Raft>,
    ) -> (Index, bool) {
        if entries.is_empty() {
            return (prev, false);
        }
        let appended = self.durable.log.append(prev, &entries, self.commit);
        if appended.known == entries.len() {
            return (appended.matched, false);
        }
        let first = Index(prev.0 + appended.known as u64 + 1);
        if appended.truncated {
            out.note(Event::Truncates(first));
        }
        let entries = if appended.known == 0 {
            entries
        } else {
            entries[appended.known..].into()
        };
        out.write(Record::Entries { first, entries });
        (appended.matched, true)
    }
}
