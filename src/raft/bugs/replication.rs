//! Bugs in replication, commitment, the state machine and reads.

use std::sync::Arc;

use netsplit::injected_bug::{Bug, FavoriteClient};
use netsplit::kv::{Request, Response, Revision, Value};
use netsplit::{Effect, Incarnation, Input, NodeId, Now, Process, SortedSet, Span};

use super::super::Raft;
use super::super::log::{Command, Entry, Index, Session};
use super::super::message::{Message, Timer};
use super::super::server::{Role, Server};
use super::super::state_machine::{Applied, ApplyResult};
use super::super::storage::Record;
use super::shared::{In, Out, drop_flushes, is_leader};

pub(super) fn loses_append_flush(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let append = matches!(input, Input::Delivered(_, Message::Append { .. }));
    server.step(now, input, out);
    if append {
        drop_flushes(out);
    }
}

pub(super) fn answers_early(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let write = match &input {
        Input::Delivered(
            client,
            Message::Request {
                life,
                seq,
                request: Request::Put(..) | Request::Delete(_),
                ..
            },
        ) if is_leader(server) => Some((session(*client, *life), *seq)),
        _ => None,
    };
    server.step(now, input, out);
    if let Some((session, seq)) = write {
        let revision = Revision(server.durable.log.last().index.0);
        let result = ApplyResult::Ok(Response::Written(revision));
        let applied = Applied {
            session,
            seq,
            result,
        };
        server.respond(applied, out);
    }
}

pub(super) fn serves_stale_read(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Input::Delivered(
        client,
        Message::Request {
            life,
            seq,
            request: Request::Get(key),
            ..
        },
    ) = &input
        && is_leader(server)
    {
        return server.answer_read(session(*client, *life), *seq, *key, out);
    }
    server.step(now, input, out);
}

fn session(client: NodeId, life: Incarnation) -> Session {
    Session { client, life }
}

/// Clients with a pending request at this leader. The set is not cleared when the leader steps down. If the same server is
/// elected again, it ignores these clients for good.
#[derive(Clone, Default)]
pub(super) struct IgnoresClientAfterReelection(SortedSet<NodeId>);

impl Bug<Server> for IgnoresClientAfterReelection {
    fn step(&mut self, server: &mut Server, now: Now, input: In, out: &mut Out) {
        if let Input::Delivered(from, Message::Request { .. }) = &input
            && is_leader(server)
            && !self.0.insert(*from)
        {
            return;
        }
        server.step(now, input, out);
        for effect in out.effects() {
            if let Effect::Send { to, .. } = effect {
                self.0.remove(to);
            }
        }
    }
}

#[derive(Clone, Default)]
pub(super) struct StarvesClients(FavoriteClient);

impl Bug<Server> for StarvesClients {
    fn step(&mut self, server: &mut Server, now: Now, input: In, out: &mut Out) {
        let is_ignored = match &input {
            Input::Delivered(from, Message::Request { .. }) => {
                is_leader(server) && self.0.ignores(*from, now)
            }
            _ => false,
        };
        if !is_ignored {
            server.step(now, input, out);
        }
    }
}

pub(super) fn no_noop_on_election(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let was_leader = is_leader(server);
    server.step(now, input, out);
    if !was_leader && is_leader(server) {
        server.durable.log.pop();
        let is_noop = |effect: &Effect<Raft>| {
            matches!(effect, Effect::Write(Record::Entries { .. }))
                || matches!(
                    effect,
                    Effect::Send {
                        message: Message::Append { .. },
                        ..
                    }
                )
        };
        out.effects_mut().retain(|effect| !is_noop(effect));
        drop_flushes(out);
    }
}

/// Commits the entries that a majority has accepted, whatever their term.
pub(super) fn commits_old_terms(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let accepted = matches!(input, Input::Delivered(_, Message::AppendOk { .. }));
    server.step(now, input, out);
    if accepted && is_leader(server) {
        let reached = server.durable_on_quorum();
        if reached > server.commit {
            server.commit_to(reached, out);
        }
    }
}

/// A different value.
fn other(value: Value) -> Value {
    Value {
        name: value.name + 1_000_000_000,
        ..value
    }
}

pub(super) fn rewrites_an_entry(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    if let Input::Delivered(_, Message::Append { entries, .. }) = &mut input {
        let mut changed = entries.to_vec();
        if let Some(Command::Client {
            request: Request::Put(_, value),
            ..
        }) = changed.last_mut().map(|entry| &mut entry.command)
        {
            *value = other(*value);
            *entries = changed.into();
        }
    }
    server.step(now, input, out);
}

pub(super) fn applies_wrong_value(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if matches!(input, Input::Delivered(_, Message::Append { .. })) {
        let next = server.commit.next();
        let entry = server.durable.log.get_mut(next);
        if let Some(Command::Client {
            request: Request::Put(_, value),
            ..
        }) = entry.map(|entry| &mut entry.command)
        {
            *value = other(*value);
        }
    }
    server.step(now, input, out);
}

pub(super) fn commit_goes_back(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let leader_commit = match &input {
        Input::Delivered(_, Message::Append { commit, .. }) => Some(*commit),
        _ => None,
    };
    server.step(now, input, out);
    if let Some(commit) = leader_commit {
        server.commit = server.commit.min(commit);
    }
}

pub(super) fn forgets_sessions(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    if !is_leader(server) {
        server.state_machine.clear_sessions();
    }
}

pub(super) fn executes_retries(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.state_machine.clear_sessions();
    server.step(now, input, out);
    server.state_machine.clear_sessions();
}

pub(super) fn truncates_what_is_committed(
    server: &mut Server,
    now: Now,
    mut input: In,
    out: &mut Out,
) {
    let commit = server.commit;
    if let Input::Delivered(_, Message::Append { prev, entries, .. }) = &mut input
        && commit > Index(20)
        && prev.index >= commit
    {
        // As if the last committed entry conflicted with the leader's.
        let first = Index(commit.0 - 1);
        let entry = server.durable.log.get(commit).copied();
        let conflicting = entry.map(|entry| Entry {
            term: entry.term.next(),
            ..entry
        });
        let again: Vec<_> = conflicting
            .into_iter()
            .chain(entries.iter().copied())
            .collect();
        server.durable.log.append(first, &again, commit);
    }
    server.step(now, input, out);
}

pub(super) fn compacts_too_much(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let is_request = matches!(input, Input::Delivered(_, Message::Request { .. }));
    server.step(now, input, out);
    let last = server.durable.log.last().index;
    if is_request && is_leader(server) && server.commit > Index(20) && last > server.commit {
        server.durable.log.compact(last);
    }
}

pub(super) fn ignores_failed_flushes(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if !matches!(input, Input::Failed(_)) {
        server.step(now, input, out);
    }
}

pub(super) fn forwards_to_everyone(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Input::Delivered(_, message @ Message::Request { .. }) = &input {
        for other in &server.config.servers {
            out.send_past_flush(*other, message.clone());
        }
    }
    server.step(now, input, out);
}

pub(super) fn match_from_reject_hint(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    if let Input::Delivered(_, message) = &mut input
        && let Message::AppendRejected {
            term, hint, round, ..
        } = *message
        && is_leader(server)
    {
        let matched = hint.index;
        *message = Message::AppendOk {
            term,
            matched,
            round,
        };
    }
    server.step(now, input, out);
}

pub(super) fn truncates_at_every_append(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let end = match &input {
        Input::Delivered(_, Message::Append { prev, entries, .. }) => {
            Some(Index(prev.index.0 + entries.len() as u64))
        }
        _ => None,
    };
    server.step(now, input, out);
    if let Some(end) = end {
        while server.durable.log.last().index > end.max(server.commit) {
            server.durable.log.pop();
        }
    }
}

pub(super) fn reads_before_first_commit(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let commit = server.commit;
    let noop = match (&input, &mut server.role) {
        (
            Input::Delivered(
                _,
                Message::Request {
                    request: Request::Get(_),
                    ..
                },
            ),
            Role::Leader(leader),
        ) => Some(std::mem::replace(&mut leader.noop, commit)),
        _ => None,
    };
    server.step(now, input, out);
    if let (Some(noop), Role::Leader(leader)) = (noop, &mut server.role) {
        leader.noop = noop;
    }
}

pub(super) fn livelock(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if input == Input::Fired(Timer::Retry)
        || matches!(input, Input::Delivered(_, Message::Append { .. }))
    {
        out.arm(Timer::Retry, Span::ZERO);
    }
    server.step(now, input, out);
}

pub(super) fn counts_itself_before_flush(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let last = server.durable.log.last().index;
    if let Role::Leader(leader) = &mut server.role {
        leader.durable = last;
    }
    server.step(now, input, out);
}

/// Rejects an append that begins before the server's snapshot, and ignores an older snapshot. A leader that has missed the
/// acknowledgement of these entries sends them for ever.
pub(super) fn rejects_entries_before_its_snapshot(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    let snapshot = server.durable.snapshot.as_ref();
    let covered = snapshot.map_or(Index(0), |snapshot| snapshot.last.index);
    let rejected = match &input {
        Input::Delivered(_, Message::Append { prev, .. }) => {
            (prev.index < covered).then_some(prev.index)
        }
        Input::Delivered(_, Message::InstallSnapshot { chunk, .. }) => {
            (chunk.last.index <= covered).then_some(chunk.last.index)
        }
        _ => None,
    };
    server.step(now, input, out);
    let Some(prev) = rejected else {
        return;
    };
    let hint = server.durable.log.last();
    for effect in out.effects_mut() {
        if let Effect::Send { message, .. } = effect
            && let Message::AppendOk { term, round, .. } = *message
        {
            *message = Message::AppendRejected {
                term,
                prev,
                hint,
                round,
            };
        }
    }
}

/// Commits up to the leader's commit index, also entries after the append, which may differ from the leader's.
pub(super) fn commits_beyond_append(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let leader_commit = match &input {
        Input::Delivered(_, Message::Append { commit, .. }) => *commit,
        _ => Index(0),
    };
    server.step(now, input, out);
    let is_accepted = |effect: &Effect<Raft>| {
        matches!(
            effect,
            Effect::Send {
                message: Message::AppendOk { .. },
                ..
            }
        )
    };
    let upto = leader_commit.min(server.durable.log.last().index);
    if upto > server.commit && out.effects().iter().any(is_accepted) {
        server.commit_to(upto, out);
    }
}

pub(super) fn no_sessions_in_snapshot(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let is_chunk = matches!(input, Input::Delivered(_, Message::InstallSnapshot { .. }));
    let commit = server.commit;
    server.step(now, input, out);
    if is_chunk && server.commit > commit && server.durable.log.base().index == server.commit {
        server.state_machine.clear_sessions();
    }
}

/// Decides whether the session of a retry may have expired by the leader's present commit index, not by the client's.
pub(super) fn executes_retry_of_expired_session(
    server: &mut Server,
    now: Now,
    mut input: In,
    out: &mut Out,
) {
    if let Input::Delivered(_, Message::Request { after, .. }) = &mut input {
        *after = server.commit;
    }
    server.step(now, input, out);
}

/// Does not subtract the bytes of entries that are committed.
pub(super) fn leaks_uncommitted_bytes(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let before = match &server.role {
        Role::Leader(leader) => leader.uncommitted_bytes,
        _ => 0,
    };
    server.step(now, input, out);
    if let Role::Leader(leader) = &mut server.role {
        leader.uncommitted_bytes = leader.uncommitted_bytes.max(before);
    }
}

/// Applies a compare-and-set as a put at followers.
pub(super) fn follower_ignores_cas_condition(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    let upto = match &input {
        Input::Delivered(_, Message::Append { commit, .. }) if !is_leader(server) => *commit,
        _ => Index(0),
    };
    let mut changed = Vec::new();
    for index in (server.commit.0 + 1..=upto.0).map(Index) {
        if let Some(entry) = server.durable.log.get_mut(index)
            && let Command::Client { request, .. } = &mut entry.command
            && let Request::Cas(key, _, value) = *request
        {
            changed.push((index, std::mem::replace(request, Request::Put(key, value))));
        }
    }
    server.step(now, input, out);
    for (index, original) in changed {
        if let Some(entry) = server.durable.log.get_mut(index)
            && let Command::Client { request, .. } = &mut entry.command
        {
            *request = original;
        }
    }
}

/// Sends no snapshot while its log is empty, since it finds no entry there that a follower lacks.
pub(super) fn no_snapshot_from_empty_log(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    let has_items = |effect: &Effect<Raft>| matches!(effect, Effect::Send { message: Message::InstallSnapshot { chunk, .. }, .. } if !chunk.items.is_empty());
    let log = &server.durable.log;
    if log.last() == log.base() {
        out.effects_mut().retain(|effect| !has_items(effect));
    }
}

/// Leaves no room for appends while it handles a client's request.
pub(super) fn sends_entries_with_heartbeats(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    let config = Arc::clone(&server.config);
    if matches!(input, Input::Delivered(_, Message::Request { .. })) {
        Arc::make_mut(&mut server.config).options.window = 0;
    }
    server.step(now, input, out);
    server.config = config;
}
