//! Index from node names to slots, and the read-only view of the processes for invariants.
//!
//! Invariants compare votes and committed entries with the records that are durable, so a missing flush is found at the
//! first election or write, and not only when a crash happens to hit it.

use netsplit::{Cluster, DiskView, Incarnation, Mode, NodeId};

use super::environment::Environment;
use super::node::Node;

/// Size of a table in which each letter has a place of its own by its last bits.
const CLASSES: usize = 32;

/// Index from node names to slots.
pub(super) struct NodeIndex {
    /// By letter of the name: slot of the first node, and number of nodes.
    classes: [(u32, u32); CLASSES],
}

impl NodeIndex {
    pub(super) fn new(ids: &[NodeId]) -> NodeIndex {
        let mut classes = [(0, 0); CLASSES];
        for (slot, id) in ids.iter().enumerate() {
            let (first, count) = &mut classes[NodeIndex::class(*id)];
            if *count == 0 {
                *first = slot as u32;
            }
            *count += 1;
        }
        NodeIndex { classes }
    }

    #[inline]
    fn class(id: NodeId) -> usize {
        id.letter() as usize % CLASSES
    }

    #[inline]
    pub(super) fn slot(&self, id: NodeId) -> usize {
        let (first, count) = self.classes[NodeIndex::class(id)];
        assert!(id.number() <= count, "there is no {id}");
        (first + id.number() - 1) as usize
    }
}

/// Read-only view of the processes, for invariants.
pub(super) struct View<'a, M: Mode> {
    pub(super) nodes: &'a [Node<M>],
    pub(super) env: &'a Environment<'a>,
}

impl<M: Mode> View<'_, M> {
    #[inline]
    fn node(&self, id: NodeId) -> &Node<M> {
        &self.nodes[self.env.node_index.slot(id)]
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
        let machine = &self.env.machines[self.env.node_index.slot(node)];
        !machine.boot_failed && !machine.broken
    }

    #[inline]
    fn life(&self, node: NodeId) -> Incarnation {
        self.env.machines[self.env.node_index.slot(node)].incarnation
    }

    #[inline]
    fn disk(&self, node: NodeId) -> DiskView<'_, M::Record> {
        self.node(node).disk.view()
    }
}
