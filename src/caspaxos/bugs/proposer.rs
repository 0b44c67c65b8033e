//! Defects of proposers: which replies they count, what they propose, and when they answer.

use std::sync::Arc;

use netsplit::injected_bug::Bug;
use netsplit::kv::Response;
use netsplit::{Effect, Incarnation, Input, NodeId, Now, Process, SortedMap};
use netsplit_common::register::proposer::Phase;
use netsplit_common::register::{self, ChangeId, Decision, RegisterState};

use super::shared::{In, Out};
use crate::message::Message;
use crate::server::Server;
use crate::storage::{Content, Record};

/// Counts itself for a proposal, though it has promised a higher ballot since.
pub(super) fn counts_own_rejection(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let promise = match &input {
        Input::Delivered(_, Message::Register(.., key, register::Message::Promise { .. })) => {
            Some(*key)
        }
        _ => None,
    };
    server.step(now, input, out);
    let Some(key) = promise else { return };
    let me = server.me;
    if let Some(proposal) = &mut server.register(key).proposer.proposal
        && let Phase::Accepting { accepted, .. } = &mut proposal.phase
        && !accepted.contains(&me)
    {
        accepted.push(me);
    }
}

/// Sends `accept` requests without having written its own promise.
pub(super) fn skips_own_promise(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    let me = server.me;
    let own_promise = |effect: &Effect<_>| {
        matches!(
            effect,
            Effect::Write(Record::Register(_, register::Record::Promised(ballot))) if ballot.node == me
        )
    };
    let effects = out.effects_mut();
    while let Some(write) = effects.iter().position(own_promise) {
        // Its flush follows at once.
        effects.drain(write..write + 2);
    }
}

/// Responds as soon as the others have accepted, without waiting for its own disk, which the majority includes.
pub(super) fn responds_past_flush(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    for effect in out.effects_mut() {
        if let Effect::Send {
            message: Message::Response { .. },
            pass,
            ..
        } = effect
        {
            *pass = true;
        }
    }
}

/// Responds to a read while the state that it shows is still in the cache of its own disk.
pub(super) fn reads_past_flush(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    for effect in out.effects_mut() {
        if let Effect::Send {
            message:
                Message::Response {
                    response: Response::Found(..),
                    ..
                },
            pass,
            ..
        } = effect
        {
            *pass = true;
        }
    }
}

/// Takes every state that a single acceptor reports for chosen, so reads skip phase 2.
pub(super) fn reads_without_agreement(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    if let Input::Delivered(
        _,
        Message::Register(
            ..,
            key,
            register::Message::Promise {
                accepted,
                held: reported,
                ..
            },
        ),
    ) = &mut input
        && let Some(proposal) = &mut server.register(*key).proposer.proposal
        && let Phase::Preparing { highest, held, .. } = &mut proposal.phase
    {
        if *accepted > *highest {
            (*highest, *held) = (*accepted, Arc::clone(reported));
        }
        *accepted = *highest;
    }
    server.step(now, input, out);
}

/// Counts a promise of its last ballot for the present one.
pub(super) fn counts_late_promises(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    if let Input::Delivered(
        _,
        Message::Register(.., key, register::Message::Promise { ballot, .. }),
    ) = &mut input
        && let Some(proposal) = &server.register(*key).proposer.proposal
    {
        *ballot = proposal.ballot;
    }
    server.step(now, input, out);
}

/// Counts each `accepted` message, though the network may deliver one twice.
pub(super) fn counts_repeated_acceptances(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Input::Delivered(
        from,
        Message::Register(.., key, register::Message::Accepted { ballot }),
    ) = &input
        && let Some(proposal) = &mut server.register(*key).proposer.proposal
        && proposal.ballot == *ballot
        && let Phase::Accepting { accepted, .. } = &mut proposal.phase
        && let Some(place) = accepted.iter().position(|id| id == from)
    {
        // The sender counts anew, and another name keeps its earlier place.
        accepted[place] = accepted[0];
    }
    server.step(now, input, out);
}

/// Changes the state that a proposer proposes for a change, given the state that it builds on.
fn change_proposed_state(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
    change: impl Fn(ChangeId, &RegisterState<Content>, &mut RegisterState<Content>),
) {
    let mut base = None;
    if let Input::Delivered(
        _,
        Message::Register(
            ..,
            key,
            register::Message::Promise {
                accepted,
                held: reported,
                ..
            },
        ),
    ) = &input
        && let Some(proposal) = &server.register(*key).proposer.proposal
        && let Phase::Preparing { highest, held, .. } = &proposal.phase
    {
        let newest = if accepted > highest { reported } else { held };
        base = Some((*key, Arc::clone(newest)));
    }
    server.step(now, input, out);
    let Some((key, base)) = base else { return };
    let register = server.register(key);
    let Some(proposal) = &mut register.proposer.proposal else {
        return;
    };
    let (id, ballot) = (proposal.pending.id, proposal.ballot);
    let Phase::Accepting { held, .. } = &mut proposal.phase else {
        return;
    };
    change(id, &base, Arc::make_mut(held));
    if register.acceptor.accepted == ballot {
        register.acceptor.held = Arc::clone(held);
    }
    for effect in out.effects_mut() {
        match effect {
            Effect::Send {
                message: Message::Register(.., register::Message::Accept { held: sent, .. }),
                ..
            } => *sent = Arc::clone(held),
            Effect::Write(Record::Register(_, register::Record::Accepted(_, written))) => {
                *written = Arc::clone(held);
            }
            _ => {}
        }
    }
}

/// Remembers only changes that were made, so another proposer may make one whose comparison has failed.
pub(super) fn forgets_failed_comparisons(server: &mut Server, now: Now, input: In, out: &mut Out) {
    change_proposed_state(server, now, input, out, |id, base, next| {
        let last = next.latest.get(&id.by);
        if last.is_some_and(|last| matches!(last.decision, Decision::Mismatch(..))) {
            match base.latest.get(&id.by) {
                Some(before) => next.latest.insert(id.by, before.clone()),
                None => next.latest.remove(&id.by),
            };
        }
    });
}

/// Removes the deduplication records of all other clients with a deleted value.
pub(super) fn forgets_clients_of_deleted_keys(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    change_proposed_state(server, now, input, out, |id, _, next| {
        if next.value == Content(None) {
            next.latest.retain(|author, _| *author == id.by);
        }
    });
}

/// Identifies a change by its client and sequence number only. A restarted client counts from 1 again.
#[derive(Default)]
pub(super) struct IgnoresClientRestarts(SortedMap<NodeId, Incarnation>);

impl Bug<Server> for IgnoresClientRestarts {
    fn step(&mut self, server: &mut Server, now: Now, mut input: In, out: &mut Out) {
        if let Input::Delivered(client, Message::Request { life, .. }) = &mut input {
            self.0.insert(*client, *life);
            *life = Incarnation(0);
        }
        server.step(now, input, out);
        for effect in out.effects_mut() {
            if let Effect::Send {
                to,
                message: Message::Response { life, .. },
                ..
            } = effect
                && let Some(present) = self.0.get(to)
            {
                *life = *present;
            }
        }
    }
}
