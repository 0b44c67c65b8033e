//! Bugs in membership changes and state transfers.

use netsplit::injected_bug::Bug;
use netsplit::{Input, NodeId, Now, Process};

use super::super::log::{Command, Entries};
use super::super::message::{Payload, Timer};
use super::super::replica::ReplicaRole;
use super::super::server::Server;
use super::super::state_machine::StateMachine;
use super::shared::{In, Out, payload, payload_mut, primary};

/// Forgets the change at each heartbeat, though the controllers may have recorded it.
pub(super) fn forgets_requested_change(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let (Server::Node(node), Input::Fired(Timer::Heartbeat(group))) = (&mut *server, &input)
        && let Some(replica) = node.replicas.get_mut(group.0 as usize)
        && let ReplicaRole::Primary(state) = &mut replica.role
    {
        state.change = None;
    }
    server.step(now, input, out);
}

/// Counts confirmations without the change that is under way.
pub(super) fn ignores_new_quorum(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let is_confirmed = matches!(payload(&input), Some(Payload::Confirmed { .. }));
    let mut change = None;
    if let Some(replica) = primary(server, &input).filter(|_| is_confirmed)
        && let ReplicaRole::Primary(state) = &mut replica.role
    {
        change = state.change.take();
    }
    server.step(now, input.clone(), out);
    if let Some(replica) = primary(server, &input).filter(|_| change.is_some())
        && let ReplicaRole::Primary(state) = &mut replica.role
    {
        state.change = change;
    }
}

pub(super) fn waits_for_failed_transfer(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let group = match &input {
        Input::Fired(Timer::RequestStateTransfer(group)) => Some(*group),
        Input::Delivered(_, message)
            if matches!(
                message.payload,
                Payload::CheckCopy(_) | Payload::Replicate { .. }
            ) =>
        {
            Some(message.group)
        }
        _ => None,
    };
    if let (Server::Node(node), Some(group)) = (&*server, group)
        && let Some(replica) = node.replicas.get(group.0 as usize)
        && matches!(replica.role, ReplicaRole::Joining(_))
    {
        return;
    }
    server.step(now, input, out);
}

pub(super) fn transfers_no_responses(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    if let Some(Payload::StateTransfer { resources, .. }) = payload_mut(&mut input) {
        let mut machine = StateMachine::from_resources(resources);
        machine.clear_sessions();
        *resources = machine.resources(None, None);
    }
    server.step(now, input, out);
}

pub(super) fn skips_first_replayed_update(
    server: &mut Server,
    now: Now,
    mut input: In,
    out: &mut Out,
) {
    if let Some(Payload::Replay { entries, .. }) = payload_mut(&mut input) {
        let mut replayed = entries.to_vec();
        if let Some(first) = replayed.first_mut() {
            first.command = Command::Noop;
            *entries = Entries::from(&replayed[..]);
        }
    }
    server.step(now, input, out);
}

/// Puts each removed backup on the list again.
#[derive(Clone, Default)]
pub(super) struct KeepsFinishedRemovals {
    removals: Vec<NodeId>,
}

impl Bug<Server> for KeepsFinishedRemovals {
    fn step(&mut self, server: &mut Server, now: Now, input: In, out: &mut Out) {
        let is_recorded = matches!(payload(&input), Some(Payload::MembersRecorded { .. }));
        let removals = |server: &mut Server| match &mut primary(server, &input)?.role {
            ReplicaRole::Primary(state) => Some(std::mem::take(&mut state.removals)),
            _ => None,
        };
        if is_recorded {
            self.removals = removals(server).unwrap_or_default();
        }
        server.step(now, input.clone(), out);
        if is_recorded
            && let Some(replica) = primary(server, &input)
            && let ReplicaRole::Primary(state) = &mut replica.role
        {
            state.removals = std::mem::take(&mut self.removals);
        }
    }
}
