//! Votes and candidates: which requests are sent, which votes are granted, and which count.

use netsplit::invariant::{Cluster, InvariantViolation};
use netsplit::{NodeId, Time};

use super::super::Raft;
use super::super::log::{Position, Term};
use super::super::membership::ServerSet;
use super::super::server::{Role, Server};
use super::server::ServerInvariants;
use super::{RaftInvariants, count_voters, report};

/// Last campaign of a candidate.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Campaign {
    term: Term,
    /// The last entry of its log.
    last: Position,
    /// Whether the leader asked for it.
    by_transfer: bool,
}

/// Votes that a candidate has counted.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct CountedVotes {
    started_at: Option<Time>,
    granted: ServerSet,
    /// The last pre-vote: its term, and who has granted it.
    pre_vote: (Term, ServerSet),
}

impl CountedVotes {
    /// Checks that a candidate has asked all voters, and that the votes that it counts are on disk.
    pub(super) fn check(
        &mut self,
        group: &mut RaftInvariants,
        cluster: &impl Cluster<Raft>,
        node: NodeId,
        server: &Server,
        found: &mut Vec<InvariantViolation>,
    ) {
        let Role::Candidate(votes) = &server.role else {
            return;
        };
        let started_at = Some(votes.started_at.0);
        if self.started_at != started_at {
            (self.started_at, self.granted) = (started_at, ServerSet::default());
            let members = server.members();
            let left_out = members.all_voters().without(node);
            let left_out = left_out.difference(votes.asked.0);
            if !left_out.is_empty() {
                let evidence = format!(
                    "{node} is a candidate, and the voters are {members}, but it has not asked {left_out}"
                );
                report(found, "no_member_is_left_out", evidence);
            }
        }
        if votes.pre_vote {
            self.pre_vote = (server.durable.term.next(), votes.granted);
            return;
        }
        let term = server.durable.term;
        let new = votes.granted.difference(self.granted);
        self.granted = votes.granted;
        for voter in new.iter() {
            group.read_disk(cluster, voter, found);
            let disk = &group.observed(voter).disk;
            if !disk.lost && disk.votes.get(&term) != Some(&node) {
                let evidence = format!(
                    "{node} counts the vote of {voter} in term {term}, but it is not on disk there; so far it has those of {}",
                    count_voters(&server.members(), votes.granted)
                );
                report(found, "leaders_hold_durable_votes", evidence);
            }
        }
    }
}

impl CountedVotes {
    /// Checks that a new candidate has won its pre-vote. The last vote has arrived in this step.
    fn check_pre_vote(&self, node: NodeId, server: &Server, found: &mut Vec<InvariantViolation>) {
        let (term, members) = (server.durable.term, server.members());
        let (asked, granted) = self.pre_vote;
        let wins_with = |last: NodeId| members.is_quorum(granted.with(node).with(last));
        let wins = asked == term && members.all_voters().iter().any(wins_with);
        if !wins && !members.is_quorum(ServerSet::default().with(node)) {
            let evidence = if asked == term {
                let voters = count_voters(&members, granted);
                format!("{node} campaigns in term {term} with the pre-votes of {voters}")
            } else {
                format!("{node} campaigns in term {term} without a pre-vote for that term")
            };
            report(found, "candidates_win_pre_vote", evidence);
        }
    }
}

impl ServerInvariants {
    /// Checks a new vote of a server.
    pub(super) fn check_vote(
        &mut self,
        cluster: &impl Cluster<Raft>,
        node: NodeId,
        server: &Server,
        has_restarted: bool,
        found: &mut Vec<InvariantViolation>,
    ) {
        let is_leader = matches!(server.role, Role::Leader(_));
        let history = &mut self.servers[node.number() as usize - 1];
        let was_leader = std::mem::replace(&mut history.is_leader, is_leader) && !has_restarted;
        let (term, last) = (server.durable.term, server.durable.log.last());
        if history.vote == (term, server.durable.vote) {
            return;
        }
        let (term_before, _) = std::mem::replace(&mut history.vote, (term, server.durable.vote));
        // After a restart the vote may be an older one, since the last was not durable yet.
        let Some(candidate) = server.durable.vote.filter(|_| !has_restarted) else {
            return;
        };
        let (options, started_at) = (&server.config.options, history.started_at);
        let heard_at = server.leader_heard_at;
        let is_recent = |at: Time| server.now.since(at) < options.election.min;
        if candidate == node {
            let by_transfer = matches!(&server.role, Role::Candidate(votes) if votes.by_transfer.0);
            history.campaign = Campaign {
                term,
                last,
                by_transfer,
            };
            if by_transfer {
                self.check_transfer(cluster, node, term_before, found);
            } else if options.pre_vote {
                history.votes.check_pre_vote(node, server, found);
            }
            return;
        }
        let campaign = self.servers.get(candidate.number() as usize - 1);
        let Some(campaign) = campaign.map(|history| history.campaign) else {
            return;
        };
        if campaign.term != term {
            return;
        }
        // Raft paper, section 5.4.1.
        if last > campaign.last {
            let evidence = format!(
                "{node} votes for {candidate} in term {term}, but its log ends at {last}, and the candidate's at {}",
                campaign.last
            );
            report(found, "votes_go_to_up_to_date_logs", evidence);
        }
        // Raft thesis, section 4.2.3. The leader that a server heard before its restart may hold a lease.
        let started_at = options.lease_reads.then_some(started_at);
        let hears_leader = was_leader || heard_at.max(started_at).is_some_and(is_recent);
        if options.check_quorum && hears_leader && !campaign.by_transfer {
            let evidence = format!(
                "{node} votes for {candidate} in term {term}, but has led until now, or may have heard a leader less than {} ago",
                options.election.min
            );
            report(found, "voters_keep_active_leader", evidence);
        }
    }

    /// Checks that the leader of `term` has asked a server to take over. Voters vote for that one even while they hear a leader.
    fn check_transfer(
        &self,
        cluster: &impl Cluster<Raft>,
        node: NodeId,
        term: Term,
        found: &mut Vec<InvariantViolation>,
    ) {
        let leader = self.group.log.leaders().get(&term.0).copied();
        let has_asked = |id: NodeId| {
            let history = &self.servers[id.number() as usize - 1];
            // It may have crashed right after its request, before anything was observed.
            let is_known = cluster.server(id).is_some()
                && history.life == cluster.life(id)
                && history.leader.term == term;
            !is_known || history.leader.successors.contains(node)
        };
        if !leader.is_some_and(has_asked) {
            let evidence = match leader {
                Some(leader) => format!("{leader}, the leader of that term, has not asked it to"),
                None => "that term has no leader".into(),
            };
            let evidence = format!(
                "{node} takes over from term {term}, and voters do not wait until they hear no leader, but {evidence}"
            );
            report(found, "voters_keep_active_leader", evidence);
        }
    }
}
