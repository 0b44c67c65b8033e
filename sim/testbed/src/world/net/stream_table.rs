//! Table of the streams of a run.
//!
//! A node numbers its streams upwards, so two vectors for each opener replace a hash map. In a mesh of a thousand nodes each
//! lookup reads memory that is not cached, and this reads half as much of it.

use netsplit::StreamId;
use slab::Slab;

use crate::world::node_index::NodeIndex;

/// Values by the id of their stream.
#[derive(Clone)]
pub(crate) struct StreamTable<T> {
    node_index: NodeIndex,
    openers: Vec<Opened<T>>,
    len: usize,
}

/// Streams that one node has opened.
#[derive(Clone)]
struct Opened<T> {
    /// Key of each stream in `values`, by its number.
    keys: Vec<u32>,
    values: Slab<(StreamId, T)>,
}

/// Key of a stream that is over, or was never opened.
const NONE: u32 = u32::MAX;

impl<T> StreamTable<T> {
    /// Creates an empty table for this number of nodes.
    pub(crate) fn new(node_index: NodeIndex, nodes: usize) -> StreamTable<T> {
        let opened = || Opened {
            keys: Vec::new(),
            values: Slab::new(),
        };
        StreamTable {
            node_index,
            openers: (0..nodes).map(|_| opened()).collect(),
            len: 0,
        }
    }

    /// Number of streams.
    #[inline]
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    #[inline]
    pub(crate) fn get(&self, id: StreamId) -> Option<&T> {
        let opened = &self.openers[self.node_index.slot(id.opener)];
        let key = *opened.keys.get(id.number as usize)?;
        opened.values.get(key as usize).map(|(_, value)| value)
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, id: StreamId) -> Option<&mut T> {
        let opened = &mut self.openers[self.node_index.slot(id.opener)];
        let key = *opened.keys.get(id.number as usize)?;
        opened.values.get_mut(key as usize).map(|(_, value)| value)
    }

    pub(crate) fn insert(&mut self, id: StreamId, value: T) {
        let Opened { keys, values } = &mut self.openers[self.node_index.slot(id.opener)];
        let number = id.number as usize;
        keys.resize(keys.len().max(number + 1), NONE);
        keys[number] = values.insert((id, value)) as u32;
        self.len += 1;
    }

    pub(crate) fn remove(&mut self, id: StreamId) {
        let Opened { keys, values } = &mut self.openers[self.node_index.slot(id.opener)];
        let key = keys.get_mut(id.number as usize);
        if let Some(key) = key.map(|key| std::mem::replace(key, NONE)) {
            self.len -= usize::from(values.try_remove(key as usize).is_some());
        }
    }

    /// Iterates in an order that is the same in each run, but is not the order of the ids.
    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = (StreamId, &mut T)> {
        let opened = self.openers.iter_mut();
        let values = opened.flat_map(|opened| opened.values.iter_mut());
        values.map(|(_, (id, value))| (*id, value))
    }
}

#[cfg(test)]
mod tests {
    use netsplit::NodeId;

    use super::*;

    #[test]
    fn stream_is_found_until_it_is_removed() {
        let nodes = [NodeId::server(1), NodeId::server(2), NodeId::client(1)];
        let stream = |opener: usize, number| StreamId {
            opener: nodes[opener],
            number,
            to: nodes[1],
        };
        let mut table = StreamTable::new(NodeIndex::new(&nodes), nodes.len());
        // A stream whose opener crashed at once leaves a gap in the numbers.
        for (opener, number) in [(0, 1), (2, 1), (0, 3)] {
            table.insert(stream(opener, number), (opener, number));
        }
        assert_eq!(table.get(stream(0, 2)), None);
        assert_eq!(table.get_mut(stream(0, 3)), Some(&mut (0, 3)));
        table.remove(stream(0, 1));
        table.remove(stream(0, 1));
        table.insert(stream(0, 4), (0, 4));
        assert_eq!(table.get(stream(0, 1)), None);
        let all: Vec<StreamId> = table.iter_mut().map(|(id, _)| id).collect();
        assert_eq!(all.len(), 3);
        assert_eq!(table.get(stream(0, 4)), Some(&(0, 4)));
        assert_eq!(table.get(stream(2, 1)), Some(&(2, 1)));
    }
}
