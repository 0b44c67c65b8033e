//! Candidate: pre-vote, election, and counting of votes.

use netsplit::{FlushId, NodeId, Outbox, Time};
use netsplit_common::history_variable::HistoryVariable;

use super::Raft;
use super::events::Event;
use super::log::{Position, Term};
use super::membership::{Members, ServerSet, VoteResult};
use super::message::{Message, Timer};
use super::server::{Role, Server};

/// Votes of one election or pre-vote.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct VoteTally {
    /// Whether this is a pre-vote, for which the server has not entered a new term.
    pub(super) pre_vote: bool,
    /// The flush that makes the candidate's own vote durable. The vote counts only then.
    own_vote_flush: Option<FlushId>,
    pub(super) granted: ServerSet,
    refused: ServerSet,
    /// Whether the leader asked for the election, to transfer leadership.
    pub(super) by_transfer: HistoryVariable<bool>,
    /// When it began.
    pub(super) started_at: HistoryVariable<Time>,
    /// Servers that were asked for their vote.
    pub(super) asked: HistoryVariable<ServerSet>,
}

impl Server {
    /// Handles the election timeout: no leader was heard for that long.
    pub(super) fn on_election_timeout(&mut self, out: &mut Outbox<Raft>) {
        if matches!(self.role, Role::Leader(_)) {
            return;
        }
        if !self.is_promotable() {
            out.arm(Timer::Election, self.config.options.election);
            self.become_follower(None, out);
        } else if self.config.options.pre_vote {
            self.start_pre_vote(out);
        } else {
            self.campaign(false, out);
        }
    }

    /// Whether the server may campaign: it is a voter, or was one until a membership that is not known to be committed. In the
    /// second case it may be the only server with that membership in its log. Then no other can be elected (Raft thesis, section
    /// 4.2.2).
    ///
    /// One that has lost its disk counts only the memberships after its removal.
    ///
    /// A learner campaigns if its log is too new for a candidate that counts it as a voter. That candidate may need its vote.
    pub(super) fn is_promotable(&self) -> bool {
        let log = &self.durable.log;
        if log.last() < self.least_electable() {
            return false;
        }
        if self.refused_as_learner == Some(log.last()) {
            return true;
        }
        let commit = match self.is_rejoining() {
            true => self.commit.max(self.member_since.index),
            false => self.commit,
        };
        let all = log.all_members().iter();
        let mut uncommitted = all.filter(|(from, _)| *from > commit);
        let is_voter = |members: &Members| members.all_voters().contains(self.me);
        is_voter(&log.members_at(commit)) || uncommitted.any(|(_, members)| is_voter(members))
    }

    /// Records a request for a vote that this server, a learner, refuses for the end of the candidate's log.
    pub(super) fn record_refusal_as_learner(&mut self, last: Position) {
        let (own, members) = (self.durable.log.last(), self.members());
        let learners = members.all().difference(members.all_voters());
        if last < own && learners.contains(self.me) && !self.has_active_leader() {
            self.refused_as_learner = Some(own);
        }
    }

    /// Campaigns at once, since the leader transfers leadership to this server.
    pub(super) fn on_timeout_now(&mut self, term: Term, out: &mut Outbox<Raft>) {
        let is_follower = matches!(self.role, Role::Follower { .. });
        let is_voter = self.members().all_voters().contains(self.me);
        let is_electable = self.durable.log.last() >= self.least_electable();
        if term == self.durable.term && is_follower && is_voter && is_electable {
            self.campaign(true, out);
        }
    }

    /// Asks all voters whether they would vote for this server. So a server that was partitioned away does not depose the
    /// leader when it comes back (Raft thesis, section 9.6).
    fn start_pre_vote(&mut self, out: &mut Outbox<Raft>) {
        out.arm(Timer::Election, self.config.options.election);
        let (term, last) = (self.durable.term.next(), self.durable.log.last());
        let mut asked = ServerSet::default();
        for server in self.other_voters() {
            asked = asked.with(server);
            out.send(server, Message::RequestPreVote { term, last });
        }
        self.role = Role::Candidate(VoteTally {
            pre_vote: true,
            own_vote_flush: None,
            granted: ServerSet::default().with(self.me),
            refused: ServerSet::default(),
            by_transfer: HistoryVariable(false),
            started_at: HistoryVariable(self.now),
            asked: HistoryVariable(asked),
        });
        self.count_votes(out);
    }

    /// Enters the next term as a candidate and requests votes (Raft paper, section 5.2).
    fn campaign(&mut self, transfer: bool, out: &mut Outbox<Raft>) {
        let term = self.durable.term.next();
        (self.durable.term, self.durable.vote) = (term, Some(self.me));
        out.note(Event::Campaigns(term));
        out.arm(Timer::Election, self.config.options.election);
        out.write(self.hard_state());
        let own_vote_flush = Some(out.flush());
        let last = self.durable.log.last();
        let mut asked = ServerSet::default();
        for server in self.other_voters() {
            asked = asked.with(server);
            out.send(
                server,
                Message::RequestVote {
                    term,
                    last,
                    transfer,
                },
            );
        }
        self.role = Role::Candidate(VoteTally {
            pre_vote: false,
            own_vote_flush,
            granted: ServerSet::default(),
            refused: ServerSet::default(),
            by_transfer: HistoryVariable(transfer),
            started_at: HistoryVariable(self.now),
            asked: HistoryVariable(asked),
        });
    }

    pub(super) fn on_own_vote_flushed(&mut self, flush: FlushId, out: &mut Outbox<Raft>) {
        let Role::Candidate(votes) = &mut self.role else {
            return;
        };
        if votes.own_vote_flush.is_some_and(|own| own <= flush) {
            votes.own_vote_flush = None;
            votes.granted = votes.granted.with(self.me);
            self.count_votes(out);
        }
    }

    /// Handles a response in the pre-vote. A refusal carries the voter's term, which may be newer.
    pub(super) fn on_pre_vote(
        &mut self,
        from: NodeId,
        term: Term,
        granted: bool,
        out: &mut Outbox<Raft>,
    ) {
        if !granted && term > self.durable.term {
            self.advance_term(term, out);
            out.write(self.hard_state());
            out.flush();
        }
        let requested = self.durable.term.next();
        if matches!(&self.role, Role::Candidate(votes) if votes.pre_vote)
            && (!granted || term == requested)
        {
            self.record_vote(from, granted, out);
        }
    }

    /// Handles a vote of the current term.
    pub(super) fn on_vote(&mut self, from: NodeId, granted: bool, out: &mut Outbox<Raft>) {
        if matches!(&self.role, Role::Candidate(votes) if !votes.pre_vote) {
            self.record_vote(from, granted, out);
        }
    }

    /// Records a vote. Only the first response of each voter counts.
    fn record_vote(&mut self, from: NodeId, granted: bool, out: &mut Outbox<Raft>) {
        let Role::Candidate(votes) = &mut self.role else {
            return;
        };
        if granted && !votes.refused.contains(from) {
            votes.granted = votes.granted.with(from);
        } else if !granted && !votes.granted.contains(from) {
            votes.refused = votes.refused.with(from);
        }
        self.count_votes(out);
    }

    fn count_votes(&mut self, out: &mut Outbox<Raft>) {
        let Role::Candidate(votes) = &self.role else {
            return;
        };
        let pre_vote = votes.pre_vote;
        let result = self.members().vote_result(votes.granted, votes.refused);
        match (result, pre_vote) {
            (VoteResult::Won, true) => self.campaign(false, out),
            (VoteResult::Won, false) => self.become_leader(out),
            (VoteResult::Lost, true) => {
                out.note(Event::LosesPreVote(self.durable.term.next()));
                self.become_follower(None, out);
            }
            (VoteResult::Lost, false) => {
                out.note(Event::LosesElection(self.durable.term));
                self.become_follower(None, out);
            }
            (VoteResult::Pending, _) => {}
        }
    }
}
