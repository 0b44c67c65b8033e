//! Index from node names to slots.

use netsplit::NodeId;

/// Size of a table in which each letter has a place of its own by its last bits.
const CLASSES: usize = 32;

/// Index from node names to slots.
pub(crate) struct NodeIndex {
    /// By letter of the name: slot of the first node, and number of nodes.
    classes: [(u32, u32); CLASSES],
}

impl NodeIndex {
    pub(crate) fn new(ids: &[NodeId]) -> NodeIndex {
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
    pub(crate) fn find(&self, id: NodeId) -> Option<usize> {
        let (first, count) = self.classes[NodeIndex::class(id)];
        (id.number() <= count).then(|| (first + id.number() - 1) as usize)
    }

    #[inline]
    pub(crate) fn slot(&self, id: NodeId) -> usize {
        self.find(id).unwrap_or_else(|| panic!("there is no {id}"))
    }
}
