//! The links between nodes that have the same network interfaces, as two containers can. They are short, and no fault reaches them.

use std::collections::BTreeMap;

use netsplit::{NodeId, Span};

use super::Network;

pub(super) const LATENCY: Span = Span::micros(20);

impl Network {
    /// Lets some of these nodes use the interfaces of others.
    pub(crate) fn with_loopbacks(
        mut self,
        ids: &[NodeId],
        owners: &BTreeMap<NodeId, NodeId>,
    ) -> Network {
        if !owners.is_empty() {
            self.interfaces = Vec::from_iter(ids.iter().map(|id| *owners.get(id).unwrap_or(id)));
        }
        self
    }

    /// Whether two nodes have the same interfaces.
    #[inline]
    pub(crate) fn is_loopback(&self, from: usize, to: usize) -> bool {
        !self.interfaces.is_empty() && self.interfaces[from] == self.interfaces[to]
    }
}
