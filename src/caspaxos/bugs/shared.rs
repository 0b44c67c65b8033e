//! Type aliases that the injected bugs share.

use netsplit::{Input, Outbox};

use crate::CasPaxos;

pub(super) type In = Input<CasPaxos>;
pub(super) type Out = Outbox<CasPaxos>;
