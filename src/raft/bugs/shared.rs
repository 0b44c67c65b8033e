//! Type aliases and accessors that the injected bugs share.

use netsplit::{Effect, Input, Outbox};

use crate::Raft;
use crate::server::{Role, Server};

pub(super) type In = Input<Raft>;
pub(super) type Out = Outbox<Raft>;

pub(super) fn is_leader(server: &Server) -> bool {
    matches!(server.role, Role::Leader(_))
}

/// Takes back the flushes of a step, with their ids, so that the server does not wait for them as for a slow disk.
pub(super) fn drop_flushes(out: &mut Out) {
    let is_flush = |effect: &mut Effect<Raft>| matches!(effect, Effect::Flush(_));
    let dropped = out.effects_mut().extract_if(.., is_flush).count();
    out.last_flush().0 -= dropped as u64;
}
