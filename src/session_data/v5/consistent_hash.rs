//! Consistent hashing (Karger et al., 1997): every server computes the owners of a service from its own list of data
//! servers.
//!
//! Each data server has many positions on a ring. A service belongs to the first few servers after its own position.
//! Servers with different lists compute different owners, which causes the inconsistencies of version 5. The real system
//! hashes with MD5; any hash with good distribution will do.

use std::sync::Arc;

use netsplit::hash::mix;
use netsplit::kv::Key;
use netsplit::{Incarnation, NodeId, SortedMap};

/// Bit that distinguishes the hash input of services from that of servers.
const SERVICE: u64 = 1 << 63;

/// Hash ring of a list of data servers.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct ConsistentHash {
    servers: SortedMap<NodeId, Incarnation>,
    /// Positions on the ring, in order.
    positions: Arc<[(u64, NodeId)]>,
}

impl ConsistentHash {
    /// Ring of these servers, with `virtual_nodes` positions for each.
    pub fn of(servers: &SortedMap<NodeId, Incarnation>, virtual_nodes: u32) -> ConsistentHash {
        let mut positions: Vec<(u64, NodeId)> = Vec::new();
        for node in servers.keys() {
            let seed = mix(u64::from(node.code()));
            positions
                .extend((0..virtual_nodes).map(|number| (mix(seed ^ u64::from(number)), *node)));
        }
        // By one number, which is compared without a branch.
        positions
            .sort_unstable_by_key(|(at, node)| u128::from(*at) << 32 | u128::from(node.code()));
        ConsistentHash {
            servers: servers.clone(),
            positions: positions.into(),
        }
    }

    /// Ring of a newer list of servers. Most lists differ in session servers or incarnations only, and keep the positions.
    #[must_use]
    pub fn updated(
        &self,
        servers: &SortedMap<NodeId, Incarnation>,
        virtual_nodes: u32,
    ) -> ConsistentHash {
        if !self.servers.keys().eq(servers.keys()) {
            return ConsistentHash::of(servers, virtual_nodes);
        }
        ConsistentHash {
            servers: servers.clone(),
            positions: Arc::clone(&self.positions),
        }
    }

    /// First owner of a service, which accepts writes and serves reads; `None` if the list is empty.
    pub fn owner(&self, service: Key) -> Option<NodeId> {
        self.starting_at(service).next()
    }

    /// First `number` owners of a service, or all servers if there are fewer.
    pub fn owners(&self, service: Key, number: u32) -> Vec<NodeId> {
        let number = self.servers.len().min(number as usize);
        let mut owners: Vec<NodeId> = Vec::with_capacity(number);
        let mut positions = self.starting_at(service);
        while owners.len() < number {
            match positions.next() {
                Some(node) if !owners.contains(&node) => owners.push(node),
                Some(_) => {}
                None => break,
            }
        }
        owners
    }

    /// Incarnation of a server on the list.
    pub fn incarnation(&self, node: NodeId) -> Option<Incarnation> {
        self.servers.get(&node).copied()
    }

    /// All servers on the list.
    pub fn servers(&self) -> impl Iterator<Item = NodeId> {
        self.servers.keys().copied()
    }

    /// Servers from a service's position on, once around the ring.
    fn starting_at(&self, service: Key) -> impl Iterator<Item = NodeId> {
        let position = mix(mix(SERVICE | u64::from(service.0)));
        let first = self.positions.partition_point(|(at, _)| *at < position);
        let (before, from_position) = self.positions.split_at(first);
        from_position.iter().chain(before).map(|(_, node)| *node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ring(servers: u32) -> ConsistentHash {
        let of = |number| (NodeId::new('d', number), Incarnation(0));
        ConsistentHash::of(&(1..=servers).map(of).collect(), 200)
    }

    #[test]
    fn owners_are_distinct_and_limited_by_servers() {
        let three = ring(5).owners(Key(7), 3);
        assert_eq!(three.len(), 3);
        assert_eq!(three.first().copied(), ring(5).owner(Key(7)));
        let distinct: std::collections::BTreeSet<NodeId> = three.into_iter().collect();
        assert_eq!(distinct.len(), 3);
        assert_eq!(ring(2).owners(Key(7), 3).len(), 2);
        assert_eq!(ring(0).owner(Key(7)), None);
    }

    #[test]
    fn joining_server_takes_over_only_its_share() {
        let (before, after) = (ring(4), ring(5));
        let services = 10_000;
        let moved = (0..services).map(Key).filter(|service| {
            let (from, to) = (before.owner(*service), after.owner(*service));
            assert!(from == to || to == Some(NodeId::new('d', 5)));
            from != to
        });
        let moved = moved.count();
        assert!(
            (1_500..2_500).contains(&moved),
            "a fifth moves, not {moved}"
        );
    }

    #[test]
    fn ownership_is_balanced() {
        let ring = ring(4);
        for node in ring.servers() {
            let owned = (0..10_000).filter(|key| ring.owner(Key(*key)) == Some(node));
            let owned = owned.count();
            assert!((2_000..3_000).contains(&owned), "{node} owns {owned}");
        }
    }
}
