//! Bugs in location controllers.

use netsplit::outbox::Effect;
use netsplit::{Input, Now, Process};

use super::super::controller::GroupController;
use super::super::failover::Failover;
use super::super::log::{Epoch, Position};
use super::super::message::{Message, Payload, Timer};
use super::super::server::Server;
use super::shared::{In, Out, groups, payload_mut};

pub(super) fn asks_too_few(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    for controller in groups(server) {
        let Failover::Fencing(fenced) = &controller.failover else {
            continue;
        };
        if let Some(first) = fenced.keys().next().copied() {
            controller.record_primary(now, first, out);
        }
    }
}

pub(super) fn promotes_the_first(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    let is_first =
        |failover: &Failover| matches!(failover, Failover::Fencing(fenced) if fenced.is_empty());
    if let Some(Payload::Fenced { last, .. }) = payload_mut(&mut input)
        && !groups(server).any(|controller| is_first(&controller.failover))
    {
        *last = Position::default();
    }
    server.step(now, input, out);
}

/// Compares the lengths of the fenced logs alone. A deposed primary can have a longer log than the last one, all of it
/// unaccepted.
pub(super) fn longest_log_wins(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Input::Delivered(from, message) = &input
        && let Payload::Fenced { epoch, last, .. } = message.payload
        && let Some(controller) = addressed(server, &input)
        && let Failover::Fencing(fenced) = &controller.failover
        && epoch == controller.known.epoch
    {
        let mut lengths = fenced.clone();
        lengths.insert(*from, last);
        lengths
            .values_mut()
            .for_each(|last| last.epoch = Epoch::default());
        if let Some(longest) = controller.select_primary(&lengths) {
            return controller.record_primary(now, longest, out);
        }
    }
    server.step(now, input, out);
}

pub(super) fn grants_unrecorded_leases(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Input::Delivered(from, message) = &input
        && let Payload::Heartbeat {
            epoch,
            renewal: Some(renewal),
        } = message.payload
        && let Some(controller) = addressed(server, &input)
        && (controller.known.primary, controller.known.epoch) == (Some(*from), epoch)
    {
        controller.send(*from, Payload::LeaseRenewed { epoch, renewal }, out);
    }
    server.step(now, input, out);
}

pub(super) fn never_fails_over(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if !matches!(input, Input::Fired(Timer::LeaseExpired(_))) {
        server.step(now, input, out);
    }
}

pub(super) fn reuses_an_epoch(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let opens_epoch = matches!(input, Input::Fired(Timer::LeaseExpired(_)));
    if opens_epoch {
        groups(server).for_each(|controller| controller.known.epoch.0 -= 1);
    }
    server.step(now, input, out);
    if opens_epoch {
        groups(server).for_each(|controller| controller.known.epoch.0 += 1);
    }
}

pub(super) fn does_not_wait_for_the_lease(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    let waiting =
        groups(server).filter(|controller| controller.failover == Failover::AwaitingLeaseEnd);
    let waiting: Vec<_> = waiting.map(|controller| controller.group).collect();
    for group in waiting {
        server.step(now, Input::Fired(Timer::LeaseExpired(group)), out);
    }
}

pub(super) fn lease_without_quorum(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    if let Input::Delivered(from, Message { group, payload }) = &mut input
        && let Payload::Heartbeat { epoch, renewal } = payload
        && let Some(controller) = groups(server).nth(group.0 as usize)
        && (controller.known.primary, controller.known.epoch) == (Some(*from), *epoch)
        && let Some(renewal) = renewal.take()
    {
        let epoch = *epoch;
        let payload = Payload::LeaseRenewed { epoch, renewal };
        let group = *group;
        out.send(*from, Message { group, payload });
    }
    server.step(now, input, out);
}

/// Opens an epoch with the last primary of the failover before.
pub(super) fn keeps_older_last_primary(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Input::Fired(Timer::LeaseExpired(group)) = &input
        && let Some(controller) = groups(server).nth(group.0 as usize)
        && controller.failover == Failover::AwaitingLeaseEnd
    {
        controller.known.primary = Some(controller.known.last_primary);
    }
    server.step(now, input, out);
}

pub(super) fn records_older_copies(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    let group = match &input {
        Input::Delivered(_, message) => message.group.0 as usize,
        _ => 0,
    };
    let known = groups(server).nth(group);
    let known = known.map(|controller| controller.known.copies.clone());
    if let (Some(known), Some(Payload::RecordMembers { members, .. })) =
        (known, payload_mut(&mut input))
    {
        members.copies = known;
    }
    server.step(now, input, out);
}

/// Controller of the group that a message is about.
fn addressed<'a>(server: &'a mut Server, input: &In) -> Option<&'a mut GroupController> {
    match input {
        Input::Delivered(_, message) => groups(server).nth(message.group.0 as usize),
        _ => None,
    }
}

pub(super) fn replaces_renewed_primary(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Input::Fired(Timer::LeaseExpired(group)) = &input
        && let Some(controller) = groups(server).nth(group.0 as usize)
        && controller.failover == Failover::AwaitingLeaseEnd
    {
        controller.failover = Failover::Verifying { stepped_down: true };
        return controller.read_config(now, out);
    }
    server.step(now, input, out);
}

pub(super) fn takes_older_step_down(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    let known = addressed(server, &input).map(|controller| controller.known.epoch);
    if let (Some(known), Some(Payload::SteppedDown(epoch))) = (known, payload_mut(&mut input)) {
        *epoch = known;
    }
    server.step(now, input, out);
}

pub(super) fn counts_older_fences(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    let known = addressed(server, &input).map(|controller| controller.known.epoch);
    if let (Some(known), Some(Payload::Fenced { epoch, .. })) = (known, payload_mut(&mut input)) {
        *epoch = known;
    }
    server.step(now, input, out);
}

pub(super) fn takes_over_once(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let deferred: Vec<bool> = groups(server).map(|controller| controller.defers).collect();
    server.step(now, input, out);
    for (controller, deferred) in groups(server).zip(deferred) {
        controller.defers |= deferred;
    }
}

pub(super) fn hands_over_to_one_controller(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    server.step(now, input, out);
    let mut first = None;
    out.effects_mut().retain(|effect| match effect {
        Effect::Send { to, message, .. } if matches!(message.payload, Payload::Handover(_)) => {
            *first.get_or_insert(*to) == *to
        }
        _ => true,
    });
}
