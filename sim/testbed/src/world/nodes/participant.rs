//! Process of a run: a server or a client.

use std::sync::Arc;

use netsplit::process::Config;
use netsplit::{
    Bug, Damage, Incarnation, Input, LossyQueue, Mode, NodeId, Now, Outbox, Process, Role,
};

use crate::world::environment::Gauges;

/// Process of a run.
#[derive(Hash)]
pub(crate) enum Participant<M: Mode> {
    Server(M::Server),
    Client(M::Client),
}

impl<M: Mode> Participant<M> {
    /// Records with which the disk is formatted.
    pub(crate) fn format(config: &Config<M>, me: NodeId) -> Vec<M::Record> {
        if me.is_client() {
            M::Client::format(config, me)
        } else {
            M::Server::format(config, me)
        }
    }

    pub(crate) fn boot(
        config: &Arc<Config<M>>,
        me: NodeId,
        incarnation: Incarnation,
        now: Now,
        disk: &[Result<M::Record, Damage>],
        out: &mut Outbox<M>,
    ) -> Participant<M> {
        if me.is_client() {
            Participant::Client(M::Client::boot(config, me, incarnation, now, disk, out))
        } else {
            Participant::Server(M::Server::boot(config, me, incarnation, now, disk, out))
        }
    }

    /// Hands an input to the process; to a server through its injected bug, if there is one.
    #[inline]
    pub(crate) fn step(
        &mut self,
        bug: &mut Option<Box<dyn Bug<M::Server>>>,
        now: Now,
        input: Input<M>,
        out: &mut Outbox<M>,
    ) {
        match (self, bug) {
            (Participant::Server(server), None) => server.step(now, input, out),
            (Participant::Server(server), Some(bug)) => bug.step(server, now, input, out),
            (Participant::Client(client), _) => client.step(now, input, out),
        }
    }

    /// Its role as an index into [`Mode::ROLES`], and its rank.
    pub(crate) fn role(&self) -> Option<(usize, u64)> {
        let role = match self {
            Participant::Server(server) => server.role(),
            Participant::Client(client) => client.role(),
        };
        role.map(|role| (index_of(role, M::ROLES), role.rank))
    }

    pub(crate) fn gauges(&self) -> Gauges {
        match self {
            Participant::Server(server) => server.gauges(),
            Participant::Client(client) => client.gauges(),
        }
    }

    pub(crate) fn queues(&mut self) -> Vec<(&'static str, &mut dyn LossyQueue)> {
        match self {
            Participant::Server(server) => server.queues(),
            Participant::Client(client) => client.queues(),
        }
    }

    pub(crate) fn server(&self) -> Option<&M::Server> {
        match self {
            Participant::Server(server) => Some(server),
            Participant::Client(_) => None,
        }
    }

    pub(crate) fn client(&self) -> Option<&M::Client> {
        match self {
            Participant::Server(_) => None,
            Participant::Client(client) => Some(client),
        }
    }
}

/// # Panics
/// If the role is not known.
fn index_of(Role { name, .. }: Role, known: &[&str]) -> usize {
    let index = known.iter().position(|known| *known == name);
    index.unwrap_or_else(|| panic!("the role `{name}` is not among `Mode::ROLES`, {known:?}"))
}
