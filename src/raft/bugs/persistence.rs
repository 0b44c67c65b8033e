//! Bugs in what is on disk: after compaction, after a restart, and before an acknowledgement.

use std::sync::Arc;

use netsplit::injected_bug::{Bug, Found};
use netsplit::{Effect, FlushId, Input, Now, Process};

use super::super::log::{Entry, Index, Log, Position, Term};
use super::super::membership::Members;
use super::super::message::Message;
use super::super::progress::ReplicationState;
use super::super::server::{Role, Server};
use super::super::storage::Record;
use super::shared::{In, Out, drop_flushes, is_leader};

/// The records of each new file that a step writes.
fn new_files(out: &mut Out) -> impl Iterator<Item = &mut Vec<Record>> {
    let effects = out.effects_mut().iter_mut();
    effects.filter_map(|effect| match effect {
        Effect::Rewrite(records) => Some(records),
        _ => None,
    })
}

pub(super) fn no_vote_after_compaction(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    for record in new_files(out).flatten() {
        if let Record::HardState { vote, .. } = record {
            *vote = None;
        }
    }
}

/// Writes new files of the log without the note that the server is a new member.
pub(super) fn compaction_forgets_lost_disk(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    server.step(now, input, out);
    let has_log =
        |records: &&mut Vec<Record>| records.iter().any(|it| matches!(it, Record::Base(..)));
    for records in new_files(out).filter(has_log) {
        records.retain(|record| !matches!(record, Record::NewMember { .. }));
    }
}

/// Writes the new file without the snapshot, and the snapshot behind it.
pub(super) fn compacts_before_snapshot(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    let mut snapshots = Vec::new();
    for records in new_files(out) {
        let is_snapshot = |record: &mut Record| matches!(record, Record::Snapshot(_));
        snapshots.extend(records.extract_if(.., is_snapshot));
    }
    if !snapshots.is_empty() {
        out.flush();
        snapshots.into_iter().for_each(|record| out.write(record));
    }
}

/// Keeps the entries after an installed snapshot, although the log did not contain the last entry that the snapshot covers.
pub(super) fn keeps_entries_after_snapshot(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    let is_chunk = matches!(input, Input::Delivered(_, Message::InstallSnapshot { .. }));
    let before = is_chunk.then(|| (server.commit, server.durable.log.clone()));
    server.step(now, input, out);
    let log = &mut server.durable.log;
    let base = log.base();
    let Some((_, old)) = before.filter(|(commit, _)| base.index > *commit) else {
        return;
    };
    if log.last() != base || old.last().index <= base.index {
        return;
    }
    for entry in old.slice(base.index.next(), usize::MAX) {
        let term = log.last().term;
        let index = log.push(Entry { term, ..*entry });
        if let Some(kept) = log.get_mut(index) {
            *kept = *entry;
        }
    }
    let records = server.durable.records(server.me);
    new_files(out).for_each(|file| file.clone_from(&records));
}

/// Keeps its own entry at the last index that an installed snapshot covers, although the terms differ. It rejects every append
/// after the snapshot then.
pub(super) fn keeps_conflicting_entry_at_snapshot(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    let own = match &input {
        Input::Delivered(_, Message::InstallSnapshot { chunk, .. }) => {
            server.durable.log.position(chunk.last.index)
        }
        _ => None,
    };
    let commit = server.commit;
    server.step(now, input, out);
    let log = &mut server.durable.log;
    let is_installed = server.commit > commit && log.last() == log.base();
    if let Some(own) = own.filter(|own| is_installed && own.index == log.base().index) {
        *log = Log::from(own, log.members().1);
        let records = server.durable.records(server.me);
        new_files(out).for_each(|file| file.clone_from(&records));
    }
}

/// Uses the members of its first start after a restart, if the entry of the newest membership is compacted away.
#[derive(Clone, Default)]
pub(super) struct RestartsWithInitialMembers(Option<Members>);

impl Bug<Server> for RestartsWithInitialMembers {
    fn boot(&mut self, disk: &mut Found<Server>) {
        for record in disk.iter_mut().flatten() {
            if let Record::Base(Position { index, .. }, members) = record {
                let initial = *self.0.get_or_insert(*members);
                if *index > Index(0) {
                    *members = initial;
                }
            }
        }
    }
}

/// Flushes a new term only together with entries.
pub(super) fn no_flush_of_term(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let is_append = matches!(input, Input::Delivered(_, Message::Append { .. }));
    server.step(now, input, out);
    let has_entries = |effect: &Effect<_>| matches!(effect, Effect::Write(Record::Entries { .. }));
    if is_append && !out.effects().iter().any(has_entries) {
        drop_flushes(out);
    }
}

/// Acknowledges the whole append if it begins before the commit index, although the entries after that index are not appended.
pub(super) fn acknowledges_ignored_entries(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    let end = match &input {
        Input::Delivered(_, Message::Append { prev, entries, .. })
            if prev.index < server.commit =>
        {
            Some(Index(prev.index.0 + entries.len() as u64))
        }
        _ => None,
    };
    server.step(now, input, out);
    let Some(end) = end else {
        return;
    };
    for effect in out.effects_mut() {
        if let Effect::Send {
            message: Message::AppendOk { matched, .. },
            ..
        } = effect
        {
            *matched = end.max(*matched);
        }
    }
}

/// Takes the end of any flush for that of the last one.
pub(super) fn first_flush_covers_all(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    if let Input::Flushed(flush) = &mut input
        && is_leader(server)
    {
        *flush = FlushId(u64::MAX);
    }
    server.step(now, input, out);
}

/// Takes each report for that of the oldest flush in progress.
pub(super) fn counts_flush_reports(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    if let (Input::Flushed(flush), Role::Leader(leader)) = (&mut input, &server.role)
        && let Some((oldest, _)) = leader.flushes.front()
    {
        *flush = *oldest;
    }
    server.step(now, input, out);
}

/// Compares only the terms of the last entries, not their indexes.
pub(super) fn compares_last_terms_only(
    server: &mut Server,
    now: Now,
    mut input: In,
    out: &mut Out,
) {
    let mine = server.durable.log.last();
    if let Input::Delivered(
        _,
        Message::RequestVote { last, .. } | Message::RequestPreVote { last, .. },
    ) = &mut input
        && last.term == mine.term
        && last.term > Term(0)
    {
        last.index = last.index.max(mine.index);
    }
    server.step(now, input, out);
}

/// Compacts a leader's log only up to the entries that every follower has.
pub(super) fn keeps_log_for_slow_followers(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    let config = Arc::clone(&server.config);
    if let Role::Leader(leader) = &server.role {
        let matched = leader.followers.iter().map(|follower| follower.matched.0);
        let lacking = server.commit.0 - matched.min().unwrap_or(u64::MAX).min(server.commit.0);
        let options = &mut Arc::make_mut(&mut server.config).options;
        options.catch_up_entries = options.catch_up_entries.max(lacking);
    }
    server.step(now, input, out);
    server.config = config;
}

/// Never sends a snapshot's items again that the follower once had, although it may have restarted since.
pub(super) fn takes_snapshot_items_for_durable(
    server: &mut Server,
    now: Now,
    mut input: In,
    out: &mut Out,
) {
    if let Input::Delivered(from, Message::SnapshotAck { received, .. }) = &mut input
        && let Role::Leader(leader) = &server.role
    {
        let mut followers = leader.followers.iter();
        let follower = followers.find(|follower| follower.id == *from);
        if let Some(ReplicationState::Snapshot(transfer)) = follower.map(|follower| &follower.state)
        {
            *received = transfer.acknowledged.max(*received);
        }
    }
    server.step(now, input, out);
}
