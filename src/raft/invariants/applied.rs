//! State machines and snapshots, compared with the committed log.

use std::collections::VecDeque;

use netsplit::invariant::InvariantViolation;
use netsplit::kv::Response;
use netsplit::{NodeId, SortedMap};

use super::super::log::{Command, Entry, Index, Session};
use super::super::server::Server;
use super::super::shard_ownership::{MigrationStep, ShardState};
use super::super::snapshot::{Snapshot, SnapshotItem};
use super::super::state_machine::{SessionEntry, StateMachine};
use super::bounds::check_sessions;
use super::{RaftInvariants, report};

/// Number of states that are kept for later snapshots. Servers take snapshots at nearly the same time.
const CHECKPOINTS: usize = 8;

/// Results of the committed entries.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct AppliedLog {
    /// Number of committed entries that were read.
    read: usize,
    /// The last executed request of each session, with the index of its entry.
    executed: SortedMap<Session, (u64, Index)>,
    /// Results of the newest entries at the first server that applied each, by the index modulo [`RESULTS`]. Only the last entry of
    /// a step has one.
    results: Vec<Option<(Index, NodeId, ResultOfEntry)>>,
    /// The state after some committed entries, in order.
    checkpoints: VecDeque<(Index, StateMachine)>,
}

/// Number of entries for which results are kept. A server that is further behind is compared by its next snapshot.
const RESULTS: usize = 256;

/// Result of a request: the session, and the value and revision of the key.
type ResultOfEntry = (Option<SessionEntry>, Option<Response>);

fn describe_result((session, key): ResultOfEntry) -> String {
    let key = key.map_or("a key of another group".into(), |it| {
        format!("a key that reads `{it}`")
    });
    format!("{key} and {}", describe_session(session))
}

fn describe_session(session: Option<SessionEntry>) -> String {
    session.map_or("no session".into(), |it| {
        format!(
            "the response `{}` to request {} of entry {}",
            it.response, it.seq, it.index
        )
    })
}

fn describe_shard_state(state: ShardState) -> &'static str {
    match state {
        ShardState::Importing => "being imported",
        ShardState::Serving => "served",
        ShardState::Frozen => "frozen",
        ShardState::Dropped => "dropped",
    }
}

/// The first item in which a state differs from the expected one.
fn first_difference(
    mut items: impl Iterator<Item = SnapshotItem>,
    expected: &StateMachine,
) -> Option<String> {
    let describe = |item| match item {
        Some(SnapshotItem::Pair(key, Some(value), revision)) => format!("{key}={value} {revision}"),
        Some(SnapshotItem::Pair(key, None, revision)) => format!("{key} deleted {revision}"),
        Some(SnapshotItem::Session(session, last)) => {
            format!("{} for {}", describe_session(Some(last)), session.client)
        }
        Some(SnapshotItem::Shard(shard, record)) => format!(
            "shard {} {} in epoch {}",
            shard.0,
            describe_shard_state(record.state),
            record.epoch
        ),
        None => "no further item".into(),
    };
    let mut pairs = expected
        .items()
        .map(Some)
        .chain([None])
        .map(|expected| (items.next(), expected));
    let (item, expected) = pairs.find(|(item, expected)| item != expected)?;
    Some(format!(
        "{} where the committed log gives {}",
        describe(item),
        describe(expected)
    ))
}

impl AppliedLog {
    /// Checks a server whose commit index has changed.
    pub(super) fn check_commit(
        &mut self,
        group: &RaftInvariants,
        node: NodeId,
        server: &Server,
        found: &mut Vec<InvariantViolation>,
    ) {
        for place in self.read..group.log.committed().len() {
            let index = Index(place as u64 + 1);
            self.check_execution(
                index,
                &group.log.committed()[place].entry,
                node,
                server,
                found,
            );
        }
        self.read = group.log.committed().len();
        self.compare_result(group, node, server, found);
    }

    /// Checks that a newly committed entry does not execute a request for the second time.
    fn check_execution(
        &mut self,
        index: Index,
        entry: &Entry,
        node: NodeId,
        server: &Server,
        found: &mut Vec<InvariantViolation>,
    ) {
        let Command::Client { session, seq, .. } = entry.command else {
            return;
        };
        let last = server.state_machine.session(session);
        if last.is_none_or(|last| last.index != index) {
            return;
        }
        if let Some((before, at)) = self.executed.insert(session, (seq, index))
            && seq <= before
        {
            let evidence = format!(
                "{node} executes request {}/{seq} at entry {index}, but request {before} of that session was executed at entry {at}",
                session.client
            );
            report(found, "requests_execute_once", evidence);
        }
    }

    /// Compares the result of the last applied entry with that at the first server that applied it last in a step.
    fn compare_result(
        &mut self,
        group: &RaftInvariants,
        node: NodeId,
        server: &Server,
        found: &mut Vec<InvariantViolation>,
    ) {
        let index = server.commit;
        let Some(Command::Client {
            session,
            seq,
            after,
            request,
        }) = group.committed(index).map(|entry| entry.command)
        else {
            return;
        };
        let state = &server.state_machine;
        let recorded = state.session(session).copied();
        let session_ttl = server.config.options.session_ttl_entries;
        let is_recorded = match recorded {
            Some(last) if last.seq == seq => is_request(group, last.index, session, seq),
            Some(last) => last.seq > seq,
            // It was refused, since the session may have expired.
            None => index.0 > after.0.saturating_add(session_ttl),
        };
        // A request for a key of another group is refused.
        if !is_recorded && state.get(request.key()).is_some() {
            let evidence = format!(
                "{node} has applied request {}/{seq} of entry {index}, but has {}: a retry can be executed again",
                session.client,
                describe_session(recorded)
            );
            report(found, "requests_execute_once", evidence);
        }
        let result = (recorded, state.get(request.key()));
        self.results.resize(RESULTS, None);
        match &mut self.results[index.0 as usize % RESULTS] {
            Some((at, first, expected)) if *at == index => {
                // A session that one of them lacks is found in the next snapshot or at the end: `replicas_converge`.
                let has_both = expected.0.is_some() && result.0.is_some();
                if expected.1 != result.1 || has_both && expected.0 != result.0 {
                    let evidence = format!(
                        "after entry {index}, {first} had {}, but {node} has {}",
                        describe_result(*expected),
                        describe_result(result)
                    );
                    report(found, "replicas_apply_alike", evidence);
                }
            }
            Some((newer, ..)) if *newer > index => {}
            oldest => *oldest = Some((index, node, result)),
        }
    }

    /// Checks a snapshot that a server has taken, installed or started from, and the state that it has now.
    pub(super) fn check_snapshot(
        &mut self,
        group: &RaftInvariants,
        node: NodeId,
        server: &Server,
        snapshot: &Snapshot,
        found: &mut Vec<InvariantViolation>,
    ) {
        let last = snapshot.last;
        if last.index.0 as usize > group.log.committed().len() {
            return;
        }
        let session_ttl = server.config.options.session_ttl_entries;
        check_sessions(node, snapshot, session_ttl, found);
        let expected = self.state_at(group, last.index, session_ttl);
        let state = &server.state_machine;
        let evidence = if let Some(difference) =
            first_difference(snapshot.items.iter().copied(), expected)
        {
            format!("{node} has a snapshot at {last} with {difference}")
        } else if server.commit == last.index && state != expected {
            let difference = first_difference(state.items(), expected);
            let difference =
                difference.unwrap_or("another state than the committed log gives".into());
            format!(
                "{node} has a correct snapshot at {last}, but its state machine has {difference}"
            )
        } else {
            return;
        };
        report(found, "snapshot_matches_committed_log", evidence);
    }

    /// State after the committed entries up to an index.
    fn state_at(
        &mut self,
        group: &RaftInvariants,
        index: Index,
        session_ttl: u64,
    ) -> &StateMachine {
        let place = self.checkpoints.partition_point(|(at, _)| *at <= index);
        let before = place.checked_sub(1).map(|place| &self.checkpoints[place]);
        if before.is_some_and(|(at, _)| *at == index) {
            return &self.checkpoints[place - 1].1;
        }
        let (mut at, mut state) = before.cloned().unwrap_or_default();
        while at < index {
            at = at.next();
            state.apply(
                at,
                &group.log.committed()[at.0 as usize - 1].entry,
                session_ttl,
            );
        }
        self.checkpoints.insert(place, (index, state));
        let mut place = place;
        if self.checkpoints.len() > CHECKPOINTS && place > 0 {
            self.checkpoints.pop_front();
            place -= 1;
        }
        &self.checkpoints[place].1
    }
}

/// Whether a committed entry has this request, or imports its result from another group.
fn is_request(group: &RaftInvariants, index: Index, session: Session, seq: u64) -> bool {
    let found = match group.committed(index).map(|entry| entry.command) {
        Some(Command::Client { session, seq, .. }) => (session, seq),
        Some(Command::Migration(
            _,
            MigrationStep::Import(SnapshotItem::Session(session, last)),
        )) => (session, last.seq),
        _ => return false,
    };
    found == (session, seq)
}
