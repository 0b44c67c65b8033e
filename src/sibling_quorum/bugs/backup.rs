//! Bugs in backups and joining nodes.

use netsplit::injected_bug::Bug;
use netsplit::kv::{self, Value};
use netsplit::outbox::Effect;
use netsplit::{Input, Now, Process};

use super::super::group_config::CopyId;
use super::super::log::{Command, Entries, Entry, Position, Seq};
use super::super::message::{Message, Payload};
use super::super::replica::{Replica, ReplicaRole};
use super::super::request::{Request, Response};
use super::super::server::Server;
use super::super::storage::Record;
use super::shared::{In, Out, backup, payload, payload_mut, sent};

/// Removes the flushes of a step that handles one of these messages.
fn lose_flushes(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
    is_affected: fn(&Payload) -> bool,
) {
    let is_affected = payload(&input).is_some_and(is_affected);
    server.step(now, input, out);
    if is_affected {
        let effects = out.effects_mut();
        effects.retain(|effect| !matches!(effect, Effect::Flush(_)));
    }
}

pub(super) fn loses_append_flush(server: &mut Server, now: Now, input: In, out: &mut Out) {
    lose_flushes(server, now, input, out, |payload| {
        matches!(payload, Payload::Replicate { .. })
    });
}

pub(super) fn loses_fence_flush(server: &mut Server, now: Now, input: In, out: &mut Out) {
    lose_flushes(server, now, input, out, |payload| {
        matches!(payload, Payload::Fence { .. })
    });
}

pub(super) fn loses_copy_flush(server: &mut Server, now: Now, input: In, out: &mut Out) {
    lose_flushes(server, now, input, out, |payload| {
        matches!(payload, Payload::Activate { .. })
    });
}

pub(super) fn accepts_old_primary(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Some(Payload::Replicate { epoch, .. }) = payload(&input)
        && let Some(replica) = backup(server, &input)
    {
        replica.durable.promised = replica.durable.promised.min(*epoch);
    }
    server.step(now, input, out);
}

pub(super) fn promotes_unrecorded_copy(
    server: &mut Server,
    now: Now,
    mut input: In,
    out: &mut Out,
) {
    let own = backup(server, &input).and_then(|replica| Some((replica.me, replica.durable.copy?)));
    match (own, payload_mut(&mut input)) {
        (Some((_, own)), Some(Payload::Fence { copy, .. })) => *copy = own,
        (Some((me, own)), Some(Payload::Promote(group_config))) if group_config.copy(me) != own => {
            group_config.copies.insert(me, own);
        }
        _ => {}
    }
    server.step(now, input, out);
}

/// Activates an incomplete copy when it is fenced.
#[derive(Clone, Default)]
pub(super) struct PromotesBeforeReplayEnds {
    /// End of the last replay.
    end: Option<(CopyId, Position)>,
}

impl Bug<Server> for PromotesBeforeReplayEnds {
    fn step(&mut self, server: &mut Server, now: Now, input: In, out: &mut Out) {
        match payload(&input) {
            Some(Payload::Replay {
                copy,
                prev,
                entries,
            }) => {
                if let Some(last) = entries.last() {
                    let seq = Seq(prev.0 + entries.len() as u64);
                    let epoch = last.epoch;
                    self.end = Some((*copy, Position { epoch, seq }));
                }
            }
            Some(Payload::Fence { .. }) => {
                if let Some((copy, at)) = self.end.take()
                    && let Input::Delivered(from, message) = &input
                    && let Server::Node(node) = server
                {
                    let (group, incarnation) = (message.group, node.replicas[0].incarnation);
                    let payload = Payload::Activate {
                        copy,
                        at,
                        incarnation,
                    };
                    let message = Message { group, payload };
                    server.step(now, Input::Delivered(*from, message), out);
                }
            }
            _ => {}
        }
        promotes_unrecorded_copy(server, now, input, out);
    }
}

/// Removes the entries behind one from the log and its disk.
fn truncate_after(replica: &mut Replica, end: Seq, out: &mut Out) {
    replica.durable.log.truncate_after(end);
    out.write(Record::Entries {
        group: replica.group,
        first: end.next(),
        entries: Entries::default(),
    });
    out.flush();
}

pub(super) fn truncates_on_stale_append(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Some(Payload::Replicate {
        epoch,
        prev,
        entries,
        ..
    }) = payload(&input)
        && let Some(replica) = backup(server, &input)
        && *epoch == replica.durable.promised
        && replica.durable.log.contains(*prev)
    {
        let end = Seq(prev.seq.0 + entries.len() as u64).max(replica.accepted);
        if end < replica.durable.log.last().seq {
            truncate_after(replica, end, out);
        }
    }
    server.step(now, input, out);
}

pub(super) fn accepts_log_gap(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    let end = backup(server, &input).map(|replica| replica.durable.log.last());
    if let (Some(end), Some(Payload::Replicate { prev, .. })) = (end, payload_mut(&mut input))
        && prev.seq > end.seq
        && prev.epoch >= end.epoch
    {
        *prev = end;
    }
    server.step(now, input, out);
}

pub(super) fn keeps_its_tail(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    let log = backup(server, &input).map(|replica| replica.durable.log.clone());
    if let (
        Some(log),
        Some(Payload::Replicate {
            epoch,
            prev,
            entries,
            ..
        }),
    ) = (log, payload_mut(&mut input))
        && log.last().epoch <= *epoch
        && prev.seq <= log.last().seq
    {
        let has = (log.last().seq.0 - prev.seq.0) as usize;
        *entries = Entries::from(&entries[has.min(entries.len())..]);
        *prev = log.last();
    }
    server.step(now, input, out);
}

/// Value that differs from the given one.
fn other(value: Value) -> Value {
    Value {
        name: value.name + 1_000_000_000,
        ..value
    }
}

/// Value that an entry writes.
fn value_of(entry: &mut Entry) -> Option<&mut Value> {
    match &mut entry.command {
        Command::Update {
            request: Request::Store(kv::Request::Put(_, value)),
            ..
        } => Some(value),
        _ => None,
    }
}

pub(super) fn rewrites_an_entry(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    if let Some(Payload::Replicate { entries, .. }) = payload_mut(&mut input) {
        let mut changed = entries.to_vec();
        if let Some(value) = changed.last_mut().and_then(value_of) {
            *value = other(*value);
            *entries = Entries::from(&changed[..]);
        }
    }
    server.step(now, input, out);
}

pub(super) fn executes_another(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Some(Payload::Replicate { .. }) = payload(&input)
        && let Some(replica) = backup(server, &input)
    {
        let next = replica.accepted.next();
        if let Some(value) = replica.durable.log.get_mut(next).and_then(value_of) {
            *value = other(*value);
        }
    }
    server.step(now, input, out);
}

pub(super) fn executes_what_it_logs(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    if let Some(Payload::Replicate { accepted, .. }) = payload_mut(&mut input) {
        *accepted = Seq(u64::MAX);
    }
    server.step(now, input, out);
}

pub(super) fn replays_what_it_has(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Some(&Payload::Replay { prev, .. }) = payload(&input)
        && let Some(replica) = backup(server, &input)
        && let ReplicaRole::Joining(transfer) = &mut replica.role
    {
        let parts = transfer.parts.iter_mut().map(|(_, as_of)| as_of);
        for as_of in parts.chain(&mut transfer.end_as_of) {
            *as_of = prev.min(*as_of);
        }
    }
    server.step(now, input, out);
}

/// Last value of a resource in the log of a backup that is not known to be accepted, with its position and the accepted one.
fn newest_unaccepted(server: &mut Server, input: &In, key: kv::Key) -> Option<(Value, Seq, Seq)> {
    let replica = backup(server, input)?;
    let serves = replica.is_voter && matches!(replica.role, ReplicaRole::Backup(Some(_)));
    let first = replica.accepted.next();
    let tail = replica.durable.log.slice(first, usize::MAX);
    let puts = (first.0..).zip(tail).filter_map(|(seq, entry)| {
        let mut entry = *entry;
        let value = *value_of(&mut entry)?;
        let Command::Update { request, .. } = entry.command else {
            return None;
        };
        (request.key() == key).then_some((value, Seq(seq), replica.accepted))
    });
    puts.last().filter(|_| serves)
}

pub(super) fn shows_unaccepted(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Input::Delivered(
        from,
        Message {
            group,
            payload:
                Payload::Request {
                    id,
                    request: Request::Near(key),
                    ..
                },
        },
    ) = &input
        && let Some((value, seq, seen)) = newest_unaccepted(server, &input, *key)
    {
        let payload = Payload::Response {
            id: *id,
            response: Response::found(Some(value), seq),
            seen,
        };
        let group = *group;
        out.send_past_flush(*from, Message { group, payload });
        return;
    }
    server.step(now, input, out);
}

pub(super) fn ignores_read_tokens(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    if let Some(Payload::Request {
        request: Request::Near(_),
        seen,
        ..
    }) = payload_mut(&mut input)
    {
        *seen = Seq(0);
    }
    server.step(now, input, out);
}

pub(super) fn invents_a_value(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let is_backup = backup(server, &input).is_some();
    server.step(now, input, out);
    for message in sent(out).filter(|_| is_backup) {
        if let Payload::Response {
            response: Response::Store(kv::Response::Found(Some(value), _)),
            ..
        } = &mut message.payload
        {
            *value = other(*value);
        }
    }
}

pub(super) fn forgets_answers(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input.clone(), out);
    if let Some(replica) = backup(server, &input) {
        replica.machine.clear_sessions();
    }
}

pub(super) fn executes_retries_again(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    if let Server::Node(node) = server {
        let machines = node.replicas.iter_mut().map(|replica| &mut replica.machine);
        machines.for_each(super::super::state_machine::StateMachine::clear_sessions);
    }
}

/// Removes the record of a promise from the steps that handle a new primary's entries.
pub(super) fn forgets_epoch_of_new_primary(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    let is_affected = matches!(payload(&input), Some(Payload::Replicate { .. }));
    server.step(now, input, out);
    if is_affected {
        let effects = out.effects_mut();
        effects.retain(|effect| !matches!(effect, Effect::Write(Record::Promise { .. })));
    }
}

pub(super) fn discards_entries_at_fence(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Some(Payload::Fence { epoch, .. }) = payload(&input)
        && let Some(replica) = backup(server, &input)
        && *epoch > replica.durable.promised
        && replica.accepted < replica.durable.log.last().seq
    {
        truncate_after(replica, replica.accepted, out);
    }
    server.step(now, input, out);
}

pub(super) fn reports_accepted_log(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input.clone(), out);
    let end = backup(server, &input).map(|replica| (replica.accepted, &replica.durable.log));
    let Some(end) = end.and_then(|(accepted, log)| log.position(accepted)) else {
        return;
    };
    for message in sent(out) {
        if let Payload::Fenced { last, .. } = &mut message.payload {
            *last = end;
        }
    }
}

pub(super) fn confirms_whole_log(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input.clone(), out);
    let Some(end) = backup(server, &input).map(|replica| replica.durable.log.last().seq) else {
        return;
    };
    for message in sent(out) {
        if let Payload::Confirmed { matched, .. } = &mut message.payload {
            *matched = end;
        }
    }
}

/// Executes its log up to the primary's accepted position, also where the two logs may differ.
pub(super) fn accepts_unmatched_entries(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input.clone(), out);
    if let Some(Payload::Replicate {
        epoch, accepted, ..
    }) = payload(&input)
        && let Some(replica) = backup(server, &input)
        && *epoch == replica.durable.promised
        && matches!(replica.role, ReplicaRole::Backup(_))
    {
        let end = replica.durable.log.last().seq.min(*accepted);
        replica.accept_up_to(now, end.max(replica.accepted), out);
    }
}

/// Names no position up to which it has executed, so that clients forget what they have seen of it.
pub(super) fn sends_no_read_token(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    for message in sent(out) {
        if let Payload::Response { seen, .. } = &mut message.payload {
            *seen = Seq(0);
        }
    }
}
