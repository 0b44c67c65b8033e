//! Type aliases and accessors that the injected bugs share.

use netsplit::{Input, Outbox};

use crate::Raft;
use crate::server::{Role, Server};

pub(super) type In = Input<Raft>;
pub(super) type Out = Outbox<Raft>;

pub(super) fn is_leader(server: &Server) -> bool {
    matches!(server.role, Role::Leader(_))
}
