//! Bugs in primaries.

use netsplit::injected_bug::{Bug, FavoriteClient};
use netsplit::kv::{self, Revision};
use netsplit::outbox::Effect;
use netsplit::{FlushId, Input, NodeId, Now, Process, SortedMap, Span};

use super::super::SiblingQuorum;
use super::super::log::Command;
use super::super::message::{Message, Payload, Timer};
use super::super::progress::MemberState;
use super::super::quorum::reached_by;
use super::super::replica::{Replica, ReplicaRole};
use super::super::request::{Request, Response};
use super::super::server::Server;
use super::shared::{In, Out, payload, primary, replica, sent};

pub(super) fn answers_before_the_quorum(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let update = match &input {
        Input::Delivered(
            from,
            Message {
                group,
                payload:
                    Payload::Request {
                        id,
                        request: Request::Store(kv::Request::Put(..) | kv::Request::Delete(_)),
                        ..
                    },
            },
        ) => Some((*from, *group, *id)),
        _ => None,
    };
    let Some((client, group, id)) = update else {
        return server.step(now, input, out);
    };
    let logged = |server: &mut Server| match server {
        Server::Node(node) => node.replicas[group.0 as usize].durable.log.last().seq,
        Server::Controller(_) => unreachable!("clients send updates to managing nodes only"),
    };
    let before = logged(server);
    server.step(now, input, out);
    let seq = logged(server);
    if seq > before {
        let payload = Payload::Response {
            id,
            response: Response::Store(kv::Response::Written(Revision(seq.0))),
            seen: before,
        };
        out.send_past_flush(client, Message { group, payload });
    }
}

pub(super) fn counts_half(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input.clone(), out);
    let Some(replica) = primary(server, &input) else {
        return;
    };
    let ReplicaRole::Primary(state) = &replica.role else {
        return;
    };
    let counted = state.progress.iter();
    let counted = counted.filter(|one| one.member_state == MemberState::Voter);
    let mut reached: Vec<_> = counted.map(|one| one.matched).collect();
    let half = state.backups.len() / 2;
    if half == 0 || reached.len() < half {
        return;
    }
    let seq = reached_by(&mut reached, half, replica.accepted);
    let own = replica.durable.log.term_at(seq) == Some(state.epoch);
    if own && seq > replica.accepted {
        replica.accept_up_to(now, seq, out);
    }
}

/// Replays the confirmations of earlier epochs when the node becomes the primary again.
#[derive(Clone, Default)]
pub(super) struct CountsOlderOks {
    confirmed: SortedMap<NodeId, Message>,
}

impl Bug<Server> for CountsOlderOks {
    fn step(&mut self, server: &mut Server, now: Now, input: In, out: &mut Out) {
        if let Input::Delivered(from, message) = &input
            && let Payload::Confirmed { .. } = message.payload
        {
            self.confirmed.insert(*from, message.clone());
        }
        let before = replica(server, &input).and_then(|replica| replica.primary_epoch());
        server.step(now, input.clone(), out);
        let primary_epoch = primary(server, &input).and_then(|replica| replica.primary_epoch());
        if let Some(mine) = primary_epoch.filter(|_| before != primary_epoch) {
            for (from, mut message) in self.confirmed.clone() {
                if let Payload::Confirmed { epoch, .. } = &mut message.payload {
                    *epoch = mine;
                }
                server.step(now, Input::Delivered(from, message), out);
            }
        }
    }
}

pub(super) fn counts_itself_early(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let is_request = matches!(payload(&input), Some(Payload::Request { .. }));
    server.step(now, input, out);
    if is_request {
        let flush = *out.last_flush();
        server.step(now, Input::Flushed(flush), out);
    }
}

pub(super) fn steps_down_on_silent_backup(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let (Server::Node(node), Input::Fired(Timer::Resend(group, _))) = (&mut *server, &input)
        && let Some(replica) = node.replicas.get_mut(group.0 as usize)
        && let Some(epoch) = replica.primary_epoch()
    {
        replica.step_down(now, out);
        return replica.announce_step_down(epoch, out);
    }
    server.step(now, input, out);
}

pub(super) fn ignores_retries(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let is_ignored = match payload(&input) {
        Some(Payload::Request {
            request, is_retry, ..
        }) => *is_retry && request.is_update(),
        _ => false,
    };
    server.step(now, input, out);
    if is_ignored {
        let is_response = |effect: &Effect<SiblingQuorum>| match effect {
            Effect::Send { message, .. } => matches!(message.payload, Payload::Response { .. }),
            _ => false,
        };
        out.effects_mut().retain(|effect| !is_response(effect));
    }
}

pub(super) fn commits_old_epochs_by_counting(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    server.step(now, input.clone(), out);
    if let Some(replica) = primary(server, &input) {
        let seq = replica.quorum_position();
        if seq > replica.accepted {
            replica.accept_up_to(now, seq, out);
        }
    }
}

/// Delivers made-up responses to the messages that the step sends.
fn deliver_responses(
    server: &mut Server,
    now: Now,
    out: &mut Out,
    answer: impl Fn(&Payload) -> Option<Payload>,
) {
    let answers = out.effects().iter().filter_map(|effect| match effect {
        Effect::Send { to, message, .. } => {
            let (group, payload) = (message.group, answer(&message.payload)?);
            Some((*to, Message { group, payload }))
        }
        _ => None,
    });
    for (to, message) in answers.collect::<Vec<_>>() {
        server.step(now, Input::Delivered(to, message), out);
    }
}

pub(super) fn counts_while_syncing(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    deliver_responses(server, now, out, |payload| match payload {
        Payload::Activate { copy, at, .. } => Some(Payload::Active {
            copy: *copy,
            at: *at,
        }),
        _ => None,
    });
}

pub(super) fn changes_members_first(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    deliver_responses(server, now, out, |payload| match payload {
        Payload::RecordMembers { epoch, members } => Some(Payload::MembersRecorded {
            epoch: *epoch,
            members: members.clone(),
        }),
        _ => None,
    });
}

pub(super) fn serves_without_lease(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Input::Delivered(
        from,
        Message {
            group,
            payload:
                Payload::Request {
                    id,
                    request: Request::Store(kv::Request::Get(key)),
                    ..
                },
        },
    ) = &input
        && let Some(replica) = primary(server, &input)
    {
        let payload = Payload::Response {
            id: *id,
            response: replica.machine.read(*key),
            seen: replica.accepted,
        };
        let group = *group;
        out.send_past_flush(*from, Message { group, payload });
        return;
    }
    server.step(now, input, out);
}

/// Sends entries when it becomes the primary, and not when the record of that is flushed.
pub(super) fn replicates_before_epoch_flush(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    server.step(now, input.clone(), out);
    if let Some(replica) = primary(server, &input)
        && let ReplicaRole::Primary(state) = &mut replica.role
        && state.epoch_flush.take().is_some()
    {
        replica.replicate(|_| true, true, None, out);
    }
}

pub(super) fn lease_runs_from_its_grant(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let is_granted = matches!(payload(&input), Some(Payload::LeaseRenewed { .. }));
    server.step(now, input.clone(), out);
    if let Some(replica) = primary(server, &input).filter(|_| is_granted)
        && let ReplicaRole::Primary(state) = &mut replica.role
    {
        state.lease.until = Some(now.mono + replica.config.options.lease);
    }
}

/// Answers reads as soon as it has a lease, though it does not know yet what earlier primaries have accepted.
pub(super) fn reads_before_noop(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input.clone(), out);
    if let Some(replica) = primary(server, &input)
        && let ReplicaRole::Primary(state) = &mut replica.role
        && state.noop > replica.accepted
    {
        let noop = std::mem::replace(&mut state.noop, replica.accepted);
        replica.answer_pending_reads(now, out);
        if let ReplicaRole::Primary(state) = &mut replica.role {
            state.noop = noop;
        }
    }
}

/// Takes a lease that it has never had for one that has not expired.
pub(super) fn reads_before_first_lease(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input.clone(), out);
    let Some(replica) = primary(server, &input) else {
        return;
    };
    let replace_lease = |replica: &mut Replica, until| match &mut replica.role {
        ReplicaRole::Primary(state) => std::mem::replace(&mut state.lease.until, until),
        _ => None,
    };
    let until = replace_lease(replica, Some(now.mono + Span::secs(1)));
    if until.is_none() {
        replica.answer_pending_reads(now, out);
    }
    replace_lease(replica, until);
}

/// Executes what a confirmation makes accepted without a look at the subscribers.
pub(super) fn forgets_subscribers(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let mut waiting = SortedMap::new();
    if let (Some(Payload::Confirmed { .. }), Some(replica)) =
        (payload(&input), primary(server, &input))
        && let ReplicaRole::Primary(state) = &mut replica.role
    {
        waiting = std::mem::take(&mut state.subscribers);
    }
    server.step(now, input.clone(), out);
    if let Some(replica) = primary(server, &input).filter(|_| !waiting.is_empty())
        && let ReplicaRole::Primary(state) = &mut replica.role
    {
        state.subscribers = waiting;
    }
}

pub(super) fn counts_unflushed_entries(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let input = match input {
        Input::Flushed(_) => Input::Flushed(FlushId(u64::MAX)),
        other => other,
    };
    server.step(now, input, out);
}

/// Moves the request for a lease to the first controller, whether that has granted the last one or not.
pub(super) fn asks_one_controller(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    let mut requested = None;
    for effect in out.effects_mut() {
        if let Effect::Send { to, message, .. } = effect
            && let Payload::Heartbeat { renewal, .. } = &mut message.payload
        {
            requested = requested.or(*renewal);
            *renewal = None;
            if to.number() == 1 {
                *renewal = Some(0);
            }
        }
    }
    for message in sent(out) {
        if let Payload::Heartbeat { renewal, .. } = &mut message.payload
            && renewal.is_some()
        {
            *renewal = requested;
        }
    }
}

pub(super) fn hears_backups(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if matches!(payload(&input), Some(Payload::Confirmed { .. }))
        && let Some(replica) = primary(server, &input)
        && let ReplicaRole::Primary(state) = &mut replica.role
    {
        state.lease.last_heard = now.mono;
    }
    server.step(now, input, out);
}

/// Forgets the response to each compare-and-set that a step executes without a change.
pub(super) fn forgets_failed_updates(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let accepted = |server: &mut Server| match server {
        Server::Node(node) => node.replicas.iter().map(|one| one.accepted).collect(),
        Server::Controller(_) => Vec::new(),
    };
    let before = accepted(server);
    server.step(now, input, out);
    let Server::Node(node) = server else {
        return;
    };
    for (replica, before) in node.replicas.iter_mut().zip(before) {
        let executed = replica.accepted.0.saturating_sub(before.0) as usize;
        for entry in replica.durable.log.slice(before.next(), executed) {
            if let Command::Update { id, request, .. } = entry.command
                && let Some(resource) = replica.machine.get(request.key())
                && let Some(Some(Response::Store(kv::Response::Found(..)))) = resource.answered(id)
            {
                replica.machine.forget_response(request.key(), id.client);
            }
        }
    }
}

#[derive(Clone, Default)]
pub(super) struct StarvesClients(FavoriteClient);

impl Bug<Server> for StarvesClients {
    fn step(&mut self, server: &mut Server, now: Now, input: In, out: &mut Out) {
        let is_ignored = match &input {
            Input::Delivered(from, message) if from.is_client() => {
                matches!(message.payload, Payload::Request { .. })
                    && primary(server, &input).is_some()
                    && self.0.ignores(*from, now)
            }
            _ => false,
        };
        if !is_ignored {
            server.step(now, input, out);
        }
    }
}
