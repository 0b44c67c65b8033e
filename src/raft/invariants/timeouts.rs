//! Timeouts: a voter without a leader campaigns, and a leader without a quorum steps down.
//!
//! A timer that is never set again shows in no other state: the server only waits.

use netsplit::invariant::InvariantViolation;
use netsplit::{NodeId, Span, Time};

use super::super::leader::LeaderState;
use super::super::log::Term;
use super::super::membership::{Members, ServerSet};
use super::super::server::{Role, Server};
use super::changes::Changed;
use super::report;

/// Longest election timeouts after which a server must have acted. Its timers are late while its CPU is busy.
const PATIENCE: u64 = 4;

/// Last actions of a server that are due to timeouts, with their times.
///
/// Times are sums of the time between its steps in which it was idle. A long time without any step counts only in part, since the
/// server may have been paused.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct TimeoutHistory {
    /// Time of the last step, on the server's clock.
    last_step: Time,
    awake: Span,
    /// Actions that set the election timer: an append, a campaign and a vote.
    heard: Option<Time>,
    campaigned: Option<Time>,
    voted: Option<(Term, NodeId)>,
    /// When one of them last changed, or the server could not campaign.
    waits_since: Span,
    /// Term of the last check of a leader's quorum, and its time.
    term: Term,
    quorum_checked_at: Time,
    /// Followers that have responded since a quorum had.
    active: ServerSet,
    /// The last round that the leader had started when a quorum had last responded, and the time.
    quorum_at: (u64, Time),
    /// Time on the server's clock at which its election timer was last set for another reason than an append.
    timer_set_at: Time,
    /// Target of a leadership transfer, and since when. A server that was asked to quit is its own.
    transfer: Option<(NodeId, Span)>,
}

impl TimeoutHistory {
    /// History of a server that has just started.
    pub(super) fn new(server: &Server) -> TimeoutHistory {
        TimeoutHistory {
            last_step: server.now,
            timer_set_at: server.now,
            ..TimeoutHistory::default()
        }
    }

    pub(super) fn check(
        &mut self,
        node: NodeId,
        server: &Server,
        changed: Changed,
        found: &mut Vec<InvariantViolation>,
    ) {
        let election = server.config.options.election;
        let since = server.now.since(self.last_step);
        self.last_step = server.now;
        // While inputs queue up for a slow CPU, steps follow each other closely, and timers wait in that queue.
        if since >= server.config.options.heartbeat {
            self.awake = self.awake + since.min(election.min);
        } else if !changed.election && !matches!(server.role, Role::Candidate(_)) {
            return;
        }
        let limit = election.max * PATIENCE;
        self.check_campaign(node, server, limit, found);
        self.check_transfer(node, server, limit, found);
    }

    fn check_campaign(
        &mut self,
        node: NodeId,
        server: &Server,
        limit: Span,
        found: &mut Vec<InvariantViolation>,
    ) {
        let campaigned = match &server.role {
            Role::Candidate(votes) => Some(votes.started_at.0),
            Role::Follower { .. } => self.campaigned,
            Role::Leader(_) => None,
        };
        let vote = server.durable.vote.map(|vote| (server.durable.term, vote));
        let voted = vote.or(self.voted);
        if campaigned != self.campaigned {
            self.check_patience(node, server, found);
        }
        let is_leader = matches!(server.role, Role::Leader(_));
        if is_leader || (campaigned, voted) != (self.campaigned, self.voted) {
            self.timer_set_at = server.now;
        }
        let now = (server.leader_heard_at, campaigned, voted);
        let has_acted = now != (self.heard, self.campaigned, self.voted);
        (self.heard, self.campaigned, self.voted) = now;
        if has_acted || is_leader || !can_campaign(node, server) {
            self.waits_since = self.awake;
        } else if self.awake - self.waits_since > limit {
            let evidence = format!(
                "{node} is a voter, and has heard no leader for {}, but does not campaign (expected: within {})",
                self.awake - self.waits_since,
                server.config.options.election.max
            );
            report(found, "servers_act_on_timeouts", evidence);
            self.waits_since = self.awake;
        }
    }

    /// Checks that a new candidate has waited for its leader long enough, unless that has asked it to take over.
    fn check_patience(&self, node: NodeId, server: &Server, found: &mut Vec<InvariantViolation>) {
        let options = &server.config.options;
        let timer_set_at = self
            .timer_set_at
            .max(server.leader_heard_at.unwrap_or_default());
        let waited = server.now.since(timer_set_at);
        // An election follows its pre-vote at once.
        let is_by_timeout = matches!(&server.role, Role::Candidate(votes) if votes.pre_vote == options.pre_vote && !votes.by_transfer.0);
        if is_by_timeout && waited < options.election.min {
            let evidence = format!(
                "{node} campaigns {waited} after it has heard a leader, voted or campaigned (expected: at least {})",
                options.election.min
            );
            report(found, "servers_act_on_timeouts", evidence);
        }
    }

    /// Checks that a leadership transfer ends: meanwhile the leader accepts no writes.
    fn check_transfer(
        &mut self,
        node: NodeId,
        server: &Server,
        limit: Span,
        found: &mut Vec<InvariantViolation>,
    ) {
        let target = match &server.role {
            Role::Leader(leader) => leader.transfer_target.as_ref().map(|target| target.id),
            Role::Follower { .. } | Role::Candidate(_) => None,
        };
        let target = target.or(server.quitting.then_some(node));
        if target.is_none() && self.transfer.is_none() {
            return;
        }
        let is_same = |(id, _): &(NodeId, Span)| Some(*id) == target;
        let known = self.transfer.filter(is_same);
        self.transfer = known.or(target.map(|id| (id, self.awake)));
        if let Some((id, since)) = self.transfer
            && self.awake - since > limit
        {
            let evidence = format!(
                "{node} has been waiting for {} until {id} leads or it stops (expected: at most {})",
                self.awake - since,
                server.config.options.election.max
            );
            report(found, "servers_act_on_timeouts", evidence);
            self.transfer = None;
        }
    }

    /// Checks a leader that has started a round, by the time and by the rounds without a quorum. Heartbeats wait for a slow CPU as
    /// the check of its quorum does, and requests start further rounds.
    pub(super) fn check_quorum(
        &mut self,
        node: NodeId,
        server: &Server,
        leader: &LeaderState,
        found: &mut Vec<InvariantViolation>,
    ) {
        if self.term != server.durable.term {
            self.term = server.durable.term;
            (self.active, self.quorum_at) = (ServerSet::default(), (0, server.now));
            self.quorum_checked_at = Time::ZERO;
        }
        let since = std::mem::replace(&mut self.quorum_checked_at, server.now);
        let followers = leader.followers.iter();
        let responded = followers.filter(|follower| follower.heard_at.0 >= Some(since));
        let responded: ServerSet = responded.map(|follower| follower.id).collect();
        self.active = self.active.union(responded);
        let options = &server.config.options;
        let in_timeout = options.election.max.as_nanos() / options.heartbeat.as_nanos() + 1;
        let silent = leader.rounds.last.saturating_sub(self.quorum_at.0);
        let waited = server.now.since(self.quorum_at.1);
        if server.members().is_quorum(self.active.with(node)) {
            (self.active, self.quorum_at) =
                (ServerSet::default(), (leader.rounds.last, server.now));
        } else if silent > in_timeout * PATIENCE && waited > options.election.max * PATIENCE {
            let evidence = format!(
                "{node} leads term {}, although it has started {silent} rounds since a quorum of {} responded (expected: it steps down after an election timeout, at heartbeat {in_timeout})",
                server.durable.term,
                server.members()
            );
            report(found, "servers_act_on_timeouts", evidence);
            self.quorum_at = (leader.rounds.last, server.now);
        }
    }
}

/// Whether a server votes in a membership that can be in force, and can be elected.
fn can_campaign(node: NodeId, server: &Server) -> bool {
    let log = &server.durable.log;
    let is_voter = |members: &Members| members.all_voters().contains(node);
    let mut uncommitted = log.all_members().iter().rev();
    let is_in_force = is_voter(&log.members_at(server.commit))
        || uncommitted.any(|(at, members)| *at > server.commit && is_voter(members));
    is_in_force && !server.is_rejoining() && log.last() >= server.member_since
}
