//! Type aliases and accessors that the injected bugs share.

use netsplit::{Effect, Input, NodeId, Outbox};

use crate::SessionData;
use crate::data::Data;
use crate::message::Message;
use crate::server::Server;
use crate::session::Session;

pub(super) type In = Input<SessionData>;
pub(super) type Out = Outbox<SessionData>;

/// Returns the process if it is a data server.
pub(super) fn data(server: &mut Server) -> Option<&mut Data> {
    match server {
        Server::Data(data) => Some(data),
        _ => None,
    }
}

/// Returns the process if it is a session server.
pub(super) fn session(server: &mut Server) -> Option<&mut Session> {
    match server {
        Server::Session(session) => Some(session),
        _ => None,
    }
}

/// Removes the messages that satisfy a condition from the effects.
pub(super) fn drop_messages(out: &mut Out, is_dropped: impl Fn(NodeId, &Message) -> bool) {
    let stays = |effect: &Effect<SessionData>| match effect {
        Effect::Send { to, message, .. } => !is_dropped(*to, message),
        _ => true,
    };
    out.effects_mut().retain(stays);
}
