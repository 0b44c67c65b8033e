//! Type aliases and accessors that the injected bugs share.

use netsplit::outbox::Effect;
use netsplit::{Input, Outbox};

use crate::SiblingQuorum;
use crate::controller::GroupController;
use crate::message::{Message, Payload};
use crate::replica::Replica;
use crate::server::Server;

pub(super) type In = Input<SiblingQuorum>;
pub(super) type Out = Outbox<SiblingQuorum>;

/// Payload of a delivered message.
pub(super) fn payload(input: &In) -> Option<&Payload> {
    match input {
        Input::Delivered(_, message) => Some(&message.payload),
        _ => None,
    }
}

/// Mutable payload of a delivered message.
pub(super) fn payload_mut(input: &mut In) -> Option<&mut Payload> {
    match input {
        Input::Delivered(_, message) => Some(&mut message.payload),
        _ => None,
    }
}

/// Replica that receives a message.
pub(super) fn replica<'a>(server: &'a mut Server, input: &In) -> Option<&'a mut Replica> {
    match (server, input) {
        (Server::Node(node), Input::Delivered(_, message)) => {
            node.replicas.get_mut(message.group.0 as usize)
        }
        _ => None,
    }
}

/// Replica that receives a message, unless it is the primary.
pub(super) fn backup<'a>(server: &'a mut Server, input: &In) -> Option<&'a mut Replica> {
    replica(server, input).filter(|replica| replica.primary_epoch().is_none())
}

/// Replica that receives a message, if it is the primary.
pub(super) fn primary<'a>(server: &'a mut Server, input: &In) -> Option<&'a mut Replica> {
    replica(server, input).filter(|replica| replica.primary_epoch().is_some())
}

/// Groups of a controller.
pub(super) fn groups(server: &mut Server) -> impl Iterator<Item = &mut GroupController> {
    let groups = match server {
        Server::Controller(controller) => &mut controller.groups[..],
        Server::Node(_) => &mut [],
    };
    groups.iter_mut()
}

/// Messages that the step sends.
pub(super) fn sent(out: &mut Out) -> impl Iterator<Item = &mut Message> {
    let effects = out.effects_mut().iter_mut();
    effects.filter_map(|effect| match effect {
        Effect::Send { message, .. } => Some(message),
        _ => None,
    })
}
