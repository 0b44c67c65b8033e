//! Read-only view of the processes for invariants.
//!
//! Invariants compare votes and committed entries with the records that are durable, so a missing flush is found at the
//! first election or write, and not only when a crash happens to hit it.

use netsplit::{
    Cluster, Damage, DiskView, Effect, Incarnation, Input, Mode, NodeId, Outbox, Process,
};

use super::node::{Node, QueuedInput};
use crate::random::{Key, Purpose};
use crate::setup::Scenario;
use crate::world::environment::Environment;
use crate::world::scheduler::Scheduler;

/// Read-only view of the processes, for invariants.
pub(crate) struct View<'a, M: Mode> {
    pub(crate) scenario: &'a Scenario<M>,
    pub(crate) nodes: &'a [Node<M>],
    pub(crate) events: &'a Scheduler<M>,
    pub(crate) env: &'a Environment<'a>,
}

impl<M: Mode> View<'_, M> {
    #[inline]
    fn node(&self, id: NodeId) -> &Node<M> {
        &self.nodes[self.env.node_index.slot(id)]
    }

    /// A scratch process of a server that has booted from these records; none if it stops, or cannot be booted twice.
    pub(super) fn boot(
        &self,
        server: NodeId,
        durable: &[Result<M::Record, Damage>],
    ) -> Option<M::Server> {
        // Programs, async services and services for madsim start threads of control that outlive a scratch process.
        if M::EXTRAS.hosts_programs || !M::HOLDS_EFFECTS {
            return None;
        }
        // A new instance of the bug, since a boot can change the state of the server's own.
        let changed = self.scenario.mistake.map(|injected| {
            let mut records = durable.to_vec();
            (injected.plant)().boot(&mut records);
            records
        });
        let slot = self.env.node_index.slot(server);
        let machine = &self.env.machines[slot];
        let life = Incarnation(machine.incarnation.0 + 1);
        let mut out = Outbox::new();
        let draws = Key::new(self.env.seed, Purpose::Process(slot as u32));
        *out.boot_seed() = draws.draw(life.0.into()).bits();
        *out.client_count() = self.clients().len() as u32;
        *out.host() = machine.host(self.env.now);
        let (config, now) = (&self.scenario.config, machine.clock.read(self.env.now));
        let records = changed.as_deref().unwrap_or(durable);
        let process = M::Server::boot(config, server, life, now, records, &mut out);
        let stops = (out.effects().iter()).any(|effect| matches!(effect, Effect::Stop(_)));
        (!stops).then_some(process)
    }
}

impl<M: Mode> Cluster<M> for View<'_, M> {
    #[inline]
    fn servers(&self) -> &[NodeId] {
        &self.env.ids[..self.env.servers]
    }

    #[inline]
    fn server(&self, id: NodeId) -> Option<&M::Server> {
        self.node(id).process.as_ref()?.server()
    }

    #[inline]
    fn clients(&self) -> &[NodeId] {
        &self.env.ids[self.env.servers..]
    }

    #[inline]
    fn client(&self, id: NodeId) -> Option<&M::Client> {
        self.node(id).process.as_ref()?.client()
    }

    #[inline]
    fn is_sound(&self, node: NodeId) -> bool {
        self.env.machines[self.env.node_index.slot(node)].is_sound()
    }

    #[inline]
    fn life(&self, node: NodeId) -> Incarnation {
        self.env.machines[self.env.node_index.slot(node)].incarnation
    }

    #[inline]
    fn disk(&self, node: NodeId) -> DiskView<'_, M::Record> {
        self.node(node).disk.view()
    }

    fn boot_from_disk(&self, server: NodeId) -> Option<M::Server> {
        self.boot(server, self.disk(server).records)
    }

    fn messages_in_flight<'a>(&'a self, to: NodeId) -> Vec<&'a M::Message>
    where
        M: 'a,
    {
        let (node, slot) = (self.node(to), self.env.node_index.slot(to));
        let inputs = node.paused.iter().chain(&node.cpu_queue);
        let arrived = inputs.filter_map(|input| match input {
            QueuedInput::Input(Input::Delivered(_, message)) => Some(message),
            _ => None,
        });
        let held = self.env.clogs.held_for(slot).filter_map(|it| it.get());
        arrived
            .chain(self.events.deliveries_to(slot))
            .chain(held)
            .collect()
    }
}
