//! Memory: what a server has finished is dropped, however long it runs and however far another server is behind.

use netsplit::NodeId;
use netsplit::invariant::InvariantViolation;

use super::super::leader::LeaderState;
use super::super::log::Index;
use super::super::progress::{Progress, ReplicationState};
use super::super::server::Server;
use super::super::snapshot::{Snapshot, SnapshotItem};
use super::report;

/// Checks a server whose log or snapshot has changed, and whose last snapshot as a leader ended at `led_until`.
pub(super) fn check_log_bounds(
    node: NodeId,
    server: &Server,
    led_until: Index,
    found: &mut Vec<InvariantViolation>,
) {
    if let Some(excess) = excess_of_log(server, led_until) {
        report(found, "memory_is_bounded", format!("{node} {excess}"));
    }
}

/// Checks a leader that has started a round.
pub(super) fn check_leader_bounds(
    node: NodeId,
    server: &Server,
    leader: &LeaderState,
    found: &mut Vec<InvariantViolation>,
) {
    if let Some(excess) = excess_of_leader(server, leader) {
        report(found, "memory_is_bounded", format!("{node} {excess}"));
    }
}

/// A snapshot that is overdue, or compacted too little of the log.
fn excess_of_log(server: &Server, led_until: Index) -> Option<String> {
    let options = &server.config.options;
    let snapshot = server.durable.snapshot.as_ref();
    let covered = snapshot.map_or(Index(0), |snapshot| snapshot.last.index);
    let (base, commit) = (server.durable.log.base().index, server.commit);
    if commit.0 >= covered.0 + options.snapshot_interval {
        return Some(format!(
            "has applied entry {commit}, but its last snapshot is at {covered} (expected: snapshots at an index distance of {})",
            options.snapshot_interval
        ));
    }
    // A leader may keep entries for the receiver of an earlier snapshot. They stay until its next snapshot, whatever its role.
    let of_leader = snapshot.filter(|_| covered <= led_until);
    let most = options.catch_up_entries + of_leader.map_or(0, |one| one.items.len() as u64);
    let is_compacted = base.0 + most >= covered.0;
    (!is_compacted).then(|| {
        format!(
            "has a snapshot at {covered}, but its log begins after {base} (expected: an index at most {most} below the snapshot)"
        )
    })
}

/// Rounds, reads and appends that are finished, and still there.
fn excess_of_leader(server: &Server, leader: &LeaderState) -> Option<String> {
    let (rounds, window) = (&leader.rounds, server.config.options.window);
    let open = rounds.last - rounds.confirmed;
    if rounds.started.len() as u64 != open {
        let kept = rounds.started.len();
        return Some(format!(
            "does not keep one start time for each unconfirmed round ({kept} kept, {open} unconfirmed)"
        ));
    }
    if let Some(read) = leader.reads.front()
        && read.round <= rounds.confirmed
        && read.index <= server.commit
    {
        return Some(format!(
            "keeps a read, although round {} is confirmed and entry {} is applied",
            read.round, read.index
        ));
    }
    let exceeds = |follower: &&Progress| match &follower.state {
        ReplicationState::Probe { .. } => false,
        ReplicationState::Replicate(inflight) => {
            let is_done = |(last, _): &(Index, usize)| *last <= follower.matched;
            inflight.len() > window || inflight.front().is_some_and(is_done)
        }
        ReplicationState::Snapshot(transfer) => transfer.inflight.len() > window,
    };
    let follower = leader.followers.iter().find(exceeds)?;
    Some(format!(
        "counts more messages as in flight to {} than its window of {window}, or one that is acknowledged",
        follower.id
    ))
}

/// Checks that a snapshot has no session that has long expired. All sessions are looked through once in that many entries.
pub(super) fn check_sessions(
    node: NodeId,
    snapshot: &Snapshot,
    session_ttl: u64,
    found: &mut Vec<InvariantViolation>,
) {
    let last = snapshot.last.index;
    let oldest = snapshot.items.iter().find_map(|item| match item {
        SnapshotItem::Session(session, request)
            if request
                .index
                .0
                .saturating_add(session_ttl.saturating_mul(2))
                < last.0 =>
        {
            Some((session.client, request.index))
        }
        _ => None,
    });
    if let Some((client, index)) = oldest {
        let evidence = format!(
            "{node} has a session of {client} in its snapshot at {last}, but its last request is entry {index} (expected: it expires at an index distance of {session_ttl})"
        );
        report(found, "memory_is_bounded", evidence);
    }
}
