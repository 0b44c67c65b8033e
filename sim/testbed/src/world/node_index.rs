//! Index from node names to slots.

use netsplit::NodeId;

/// Size of a table in which each ASCII character has a place of its own.
const CLASSES: usize = 128;

/// Index from node names to slots.
#[derive(Clone)]
pub(crate) struct NodeIndex {
    /// By letter of the name: slot and number of the first node, and how many there are.
    classes: [(u32, u32, u32); CLASSES],
}

impl NodeIndex {
    pub(crate) fn new(ids: &[NodeId]) -> NodeIndex {
        let mut classes = [(0, 0, 0); CLASSES];
        for (slot, id) in ids.iter().enumerate() {
            let (first, least, count) = &mut classes[NodeIndex::class(*id)];
            if *count == 0 {
                (*first, *least) = (slot as u32, id.number());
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
        let (first, least, count) = self.classes[NodeIndex::class(id)];
        let place = id.number().wrapping_sub(least);
        (place < count).then(|| (first + place) as usize)
    }

    #[inline]
    pub(crate) fn slot(&self, id: NodeId) -> usize {
        self.find(id).unwrap_or_else(|| panic!("there is no {id}"))
    }
}
