//! Invariants of a server's own fields: what it counts, what it keeps over a restart, and what it applies.
//!
//! [`RaftInvariants`] hold for any implementation of Raft. These read the fields of [`Server`], so that a wrong one is found
//! where it arises, and not only when a client notices.

use netsplit::invariant::{Cluster, InvariantViolation, Invariants};
use netsplit::{Incarnation, NodeId, Time};
use netsplit_common::concat::concat;

use super::super::Raft;
use super::super::log::{Index, Term};
use super::super::membership::ServerSet;
use super::super::server::{Role, Server};
use super::RaftInvariants;
use super::applied::AppliedLog;
use super::bounds::{check_leader_bounds, check_log_bounds};
use super::catch_up::{CatchUpHistory, check_sent};
use super::changes::Changed;
use super::disk::DiskHistory;
use super::election::{Campaign, CountedVotes};
use super::leader::{LeaderHistory, check_acknowledged, check_replaced};
use super::reads::{ForwardedReadHistory, check_progress};
use super::rejoin::{check_rejoined, check_rejoins_after_restart, check_removed};
use super::timeouts::TimeoutHistory;

netsplit::invariants! {
    #[consequence] compaction_keeps_durable_state: "the log's new file has term, vote and snapshot, every committed entry of the old one, and its note of a lost disk",
    #[consequence] restart_keeps_durable_state: "a server starts with term, vote and log of its disk",
    snapshot_matches_committed_log: "a snapshot equals the state after all committed entries up to its index",
    replicas_apply_alike: "after the same entry, two servers have the same value and the same session",
    #[consequence] requests_execute_once: "no entry executes a request that an earlier entry has executed, and its session records each request with its entry",
    #[consequence] match_index_is_durable: "what a leader counts is on disk, with the leader's term",
    votes_go_to_up_to_date_logs: "the log of a voter is not ahead of its candidate's",
    voters_keep_active_leader: "a server that hears a leader votes for another one only in a leadership transfer",
    one_conf_change_at_a_time: "a leader changes the membership after it has committed the last one and an entry of its own, and the future voters have responded",
    only_lost_servers_are_replaced: "the newest leader replaces a server only while that one has an empty disk",
    done_conf_change_is_committed: "a leader reports a membership change as done once it is committed",
    reads_wait_for_new_round: "a read waits for a round that starts after its arrival, and for all entries committed by then",
    confirmed_leader_is_newest: "no confirmed round started after a newer leader had committed an entry",
    lease_excludes_newer_leader: "while a lease is valid, no newer leader exists or was asked to take over, and an entry of the leader's term is committed",
    uncommitted_bytes_match_log: "no bytes are counted as uncommitted when all entries are committed",
    #[consequence] servers_act_on_timeouts: "a voter campaigns if and only if it hears no leader, a leader that hears no quorum steps down, and a leadership transfer ends",
    #[consequence] no_member_is_left_out: "a candidate asks all voters, and a leader replicates to all members",
    conf_changes_end: "a leader takes the next step of a membership change once it can, also if an earlier leader began it",
    #[consequence] followers_catch_up: "a follower that responds gets the entries that it lacks",
    lost_servers_rejoin: "a server that has lost its disk takes part once it is removed, and asks to be added until a committed membership has it as a voter",
    memory_is_bounded: "a server keeps no entries, sessions, appends and reads beyond those that its options and its work need",
    entries_are_sent_at_once: "a leader sends a follower new entries as soon as it may, not only with the next heartbeat",
    candidates_win_pre_vote: "a server raises its term to campaign only after a quorum has granted its pre-vote, or if the leader asks it to take over",
    #[consequence] reads_are_not_held_up: "a leader answers a read as soon as it can, and starts its round unless another one is in progress",
}

/// The consequences among the invariants of the group and of its servers.
pub(crate) const ALL_CONSEQUENCES: &[&str] = &concat::<
    _,
    { super::CONSEQUENCES.len() + CONSEQUENCES.len() },
>(super::CONSEQUENCES, CONSEQUENCES);

/// The invariants of a Raft group ([`RaftInvariants`]), and these of the fields of its servers.
#[doc = invariant_table!()]
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ServerInvariants {
    pub(super) group: RaftInvariants,
    /// The last observed fields of each server, by its number.
    pub(super) servers: Vec<ServerHistory>,
    applied: AppliedLog,
}

/// Last observed fields of a server.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct ServerHistory {
    pub(super) life: Incarnation,
    commit: Index,
    pub(super) is_leader: bool,
    pub(super) vote: (Term, Option<NodeId>),
    pub(super) campaign: Campaign,
    pub(super) votes: CountedVotes,
    /// Time of its start, on its clock.
    pub(super) started_at: Time,
    timeouts: TimeoutHistory,
    is_rejoining: bool,
    awaits_removal: bool,
    /// The last entry that its snapshot covers.
    snapshot: Index,
    /// The last entry that any snapshot covered while it was the leader, in any incarnation.
    snapshot_as_leader: Index,
    disk: DiskHistory,
    pub(super) leader: LeaderHistory,
    catch_up: CatchUpHistory,
    reads: ForwardedReadHistory,
}

impl Invariants<Raft> for ServerInvariants {
    const NAMES: &'static [&'static str] =
        &concat::<_, { super::NAMES.len() + NAMES.len() }>(super::NAMES, NAMES);
    const DOCS: &'static [&'static str] = &[super::DOCS[0], DOCS[0]];

    fn after_step(
        &mut self,
        cluster: &impl Cluster<Raft>,
        node: NodeId,
        found: &mut Vec<InvariantViolation>,
    ) {
        let known = found.len();
        let changed = self.group.changes.of(cluster, node);
        self.group.check_changes(cluster, node, changed, found);
        let Some(server) = cluster.server(node) else {
            return;
        };
        // Violations of the fields would only repeat what is found already.
        if found.len() == known {
            self.check_server(cluster, node, server, changed, found);
        }
    }

    fn after_step_ready_made(
        &mut self,
        cluster: &impl Cluster<Raft>,
        node: NodeId,
        found: &mut Vec<InvariantViolation>,
    ) {
        self.group.after_step_ready_made(cluster, node, found);
    }

    fn after_calm(&mut self, cluster: &impl Cluster<Raft>, found: &mut Vec<InvariantViolation>) {
        self.group.after_calm(cluster, found);
    }
}

impl ServerHistory {
    /// Checks the length of the log after a commit, or behind a new snapshot that ends at `covered`.
    #[inline]
    fn check_compaction(
        &mut self,
        node: NodeId,
        server: &Server,
        covered: Index,
        was_leader: bool,
        found: &mut Vec<InvariantViolation>,
    ) {
        if (server.commit, covered) == (self.commit, self.snapshot) {
            return;
        }
        if was_leader || self.is_leader {
            self.snapshot_as_leader = self.snapshot_as_leader.max(covered);
        }
        check_log_bounds(node, server, self.snapshot_as_leader, found);
    }

    /// Checks the return of a server that has lost its disk, when it takes part again and when it is a voter again.
    #[inline]
    fn check_return(
        &mut self,
        group: &RaftInvariants,
        node: NodeId,
        server: &Server,
        found: &mut Vec<InvariantViolation>,
    ) {
        if server.rejoin.is_none() && !self.is_rejoining {
            return;
        }
        let awaits_removal = server.awaits_removal();
        if std::mem::replace(&mut self.awaits_removal, awaits_removal) && !awaits_removal {
            check_removed(group, node, server, found);
        }
        let is_rejoining = server.is_rejoining();
        if std::mem::replace(&mut self.is_rejoining, is_rejoining) && !is_rejoining {
            check_rejoined(group, node, server, found);
        }
    }
}

impl ServerInvariants {
    fn check_server(
        &mut self,
        cluster: &impl Cluster<Raft>,
        node: NodeId,
        server: &Server,
        changed: Changed,
        found: &mut Vec<InvariantViolation>,
    ) {
        let number = node.number() as usize;
        if self.servers.len() < number {
            self.servers.resize_with(number, ServerHistory::default);
        }
        let was_leader = self.servers[number - 1].is_leader;
        if changed.election {
            self.check_start_and_vote(cluster, node, server, found);
        }
        let ServerInvariants {
            group,
            servers,
            applied,
        } = self;
        let history = &mut servers[number - 1];
        history.check_return(group, node, server, found);
        if changed.disk || changed.election {
            history.disk.check(group, cluster.disk(node), node, found);
        }
        history.timeouts.check(node, server, changed, found);
        history.votes.check(group, cluster, node, server, found);
        if server.config.options.follower_reads {
            history.reads.check(group, node, server, found);
        }
        if let Role::Leader(leader) = &server.role {
            let before = history.commit;
            if history.leader.has_new_round(server, leader) {
                history.catch_up.check(cluster, node, server, leader, found);
                check_leader_bounds(node, server, leader, found);
                if server.config.options.check_quorum {
                    history.timeouts.check_quorum(node, server, leader, found);
                }
            }
            if !leader.reads.is_empty() {
                check_progress(node, server, leader, found);
            }
            if changed.log {
                check_sent(node, server, leader, found);
            }
            if changed.log && history.leader.has_new_members(server, leader) {
                check_replaced(group, cluster, node, server, leader, found);
            }
            history
                .leader
                .check(group, node, server, leader, before, found);
            if server.commit != before {
                check_acknowledged(group, cluster, node, server, leader, found);
            }
        } else if was_leader {
            // One that was removed has asked another server to take over, without any trace in its state.
            let others: ServerSet = server.config.servers.iter().copied().collect();
            history.leader.successors = others;
        }
        if !changed.log {
            return;
        }
        let snapshot = server.durable.snapshot.as_ref();
        let covered = snapshot.map_or(Index(0), |snapshot| snapshot.last.index);
        history.check_compaction(node, server, covered, was_leader, found);
        if server.commit != history.commit {
            history.commit = server.commit;
            applied.check_commit(group, node, server, found);
        }
        if covered != history.snapshot
            && let Some(snapshot) = snapshot
        {
            history.snapshot = covered;
            applied.check_snapshot(group, node, server, snapshot, found);
        }
    }

    /// Checks a restarted server, and a new vote.
    fn check_start_and_vote(
        &mut self,
        cluster: &impl Cluster<Raft>,
        node: NodeId,
        server: &Server,
        found: &mut Vec<InvariantViolation>,
    ) {
        let life = cluster.life(node);
        let place = node.number() as usize - 1;
        let has_restarted = self.servers[place].life != life;
        self.check_vote(cluster, node, server, has_restarted, found);
        let (group, history) = (&self.group, &mut self.servers[place]);
        if has_restarted {
            (history.life, history.started_at) = (life, server.now);
            (history.commit, history.snapshot) = (Index(0), Index(0));
            history.reads = ForwardedReadHistory::default();
            history.leader = LeaderHistory::default();
            history.disk.check_restart(group, node, server, found);
            history.timeouts = TimeoutHistory::new(server);
            history.is_rejoining = server.is_rejoining();
            history.awaits_removal = server.awaits_removal();
            check_rejoins_after_restart(group, node, server, found);
        }
    }
}
