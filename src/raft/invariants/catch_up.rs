//! Replication makes progress: a follower that responds gets the entries that it lacks.

use netsplit::invariant::{Cluster, InvariantViolation};
use netsplit::{Incarnation, NodeId};

use super::super::Raft;
use super::super::leader::LeaderState;
use super::super::log::{Index, Term};
use super::super::progress::{Progress, ReplicationState};
use super::super::server::Server;
use super::report;

/// Round trips without progress after which a follower counts as forgotten. Messages may be lost in some of them.
const PATIENCE: u32 = 30;

/// Round trips after which a leader knows that a follower has lost a part of a snapshot. Late responses may say otherwise for a while.
const SNAPSHOT_PATIENCE: u32 = 8;

/// Progress of the followers of a leader.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct CatchUpHistory {
    term: Term,
    followers: Vec<Stall>,
}

/// Time in which a follower has made no progress.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Stall {
    id: NodeId,
    /// The follower's incarnation. One whose disk is full stops whenever it gets entries.
    life: Incarnation,
    /// Acknowledged entries at its start, and the index and acknowledged items of the snapshot.
    acknowledged: (Index, Index, usize),
    /// The lowest entry that the leader has gone back to.
    next: Index,
    /// The round whose response completes the present round trip.
    round: u64,
    round_trips: u32,
    /// The last of them in which the follower lacked items of the snapshot that the leader counts as acknowledged.
    overestimated: u32,
}

impl Stall {
    fn new(follower: &Progress, life: Incarnation, last_round: u64) -> Stall {
        Stall {
            id: follower.id,
            life,
            acknowledged: acknowledged(follower),
            next: follower.next,
            round: last_round,
            round_trips: 0,
            overestimated: 0,
        }
    }
}

fn acknowledged(follower: &Progress) -> (Index, Index, usize) {
    let (last, items) = match &follower.state {
        ReplicationState::Snapshot(transfer) => {
            (transfer.snapshot.last.index, transfer.acknowledged)
        }
        ReplicationState::Probe { .. } | ReplicationState::Replicate(_) => (Index(0), 0),
    };
    (follower.matched, last, items)
}

/// Whether a follower lacks items of a snapshot that the leader does not send again.
fn lacks_acknowledged_items(cluster: &impl Cluster<Raft>, follower: &Progress) -> bool {
    let (ReplicationState::Snapshot(transfer), Some(server)) =
        (&follower.state, cluster.server(follower.id))
    else {
        return false;
    };
    let (last, receiver) = (transfer.snapshot.last, server.snapshot_receiver.as_ref());
    let received = receiver.map_or(0, |receiver| receiver.received(last));
    server.commit < last.index && received < transfer.acknowledged
}

/// Whether a follower confirms rounds while its acknowledgements wait for its disk.
fn waits_for_slow_disk(cluster: &impl Cluster<Raft>, follower: &Progress) -> bool {
    let is_slow = |server: &Server| server.flush_monitor.is_slow(&server.config.options);
    cluster.server(follower.id).is_some_and(is_slow)
}

impl CatchUpHistory {
    /// Checks a leader that has just started a round.
    pub(super) fn check(
        &mut self,
        cluster: &impl Cluster<Raft>,
        node: NodeId,
        server: &Server,
        leader: &LeaderState,
        found: &mut Vec<InvariantViolation>,
    ) {
        let (term, last_round) = (server.durable.term, leader.rounds.last);
        if self.term != term {
            self.term = term;
            self.followers.clear();
        }
        let last = server.durable.log.last().index;
        for (place, follower) in leader.followers.iter().enumerate() {
            let life = cluster.life(follower.id);
            let Some(stall) = self.followers.get_mut(place) else {
                self.followers.push(Stall::new(follower, life, last_round));
                continue;
            };
            let is_stalled = (stall.id, stall.life) == (follower.id, life)
                && follower.matched < last
                && stall.acknowledged == acknowledged(follower)
                && stall.next <= follower.next;
            if !is_stalled {
                *stall = Stall::new(follower, life, last_round);
            } else if follower.round >= stall.round {
                stall.round = last_round;
                if waits_for_slow_disk(cluster, follower) {
                    continue;
                }
                stall.round_trips += 1;
                stall.overestimated += 1;
                if !lacks_acknowledged_items(cluster, follower) {
                    stall.overestimated = 0;
                }
            }
            if stall.round_trips > PATIENCE || stall.overestimated > SNAPSHOT_PATIENCE {
                let evidence = format!(
                    "{} has responded to {node}, leader of term {term}, in {} round trips, but has got none of the entries from {} to {last}",
                    follower.id,
                    stall.round_trips,
                    follower.matched.next()
                );
                report(found, "followers_catch_up", evidence);
                *stall = Stall::new(follower, life, last_round);
            }
        }
    }
}

/// Checks that a leader keeps no entries back from a follower that waits for nothing else.
pub(super) fn check_sent(
    node: NodeId,
    server: &Server,
    leader: &LeaderState,
    found: &mut Vec<InvariantViolation>,
) {
    let last = server.durable.log.last().index;
    let may_send = |follower: &&Progress| match &follower.state {
        ReplicationState::Probe { waiting } => !waiting,
        ReplicationState::Replicate(inflight) => inflight.is_empty(),
        ReplicationState::Snapshot(_) => false,
    };
    let mut behind = leader.followers.iter().filter(|it| it.next <= last);
    if let Some(follower) = behind.find(may_send) {
        let evidence = format!(
            "{node}, leader of term {}, has not sent {} the entries from {} to {last}, although nothing is in flight",
            server.durable.term, follower.id, follower.next
        );
        report(found, "entries_are_sent_at_once", evidence);
    }
}
