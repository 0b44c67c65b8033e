//! The ports that a guest has bound, to tell of a server that no other node can reach since it listens only for IPv6.

use std::collections::{BTreeMap, BTreeSet};

/// Each port has the kind of its socket beside it.
#[derive(Clone, Default)]
pub(crate) struct BoundPorts {
    /// With whether another node has tried to reach it.
    ipv6: BTreeMap<(u16, i32), bool>,
    /// Those that take IPv4 from other nodes.
    ipv4: BTreeSet<(u16, i32)>,
}

impl BoundPorts {
    pub(super) fn add_ipv6_only(&mut self, port: u16, kind: i32) {
        self.ipv6.entry((port, kind)).or_default();
    }

    pub(super) fn add_ipv4(&mut self, port: u16, kind: i32) {
        self.ipv4.insert((port, kind));
    }

    /// Takes a connection or a datagram from another node.
    pub(super) fn on_arrival(&mut self, port: u16, kind: i32) {
        self.ipv6
            .entry((port, kind))
            .and_modify(|is_tried| *is_tried = true);
    }

    /// See [`Report::ipv6_only_ports`](crate::Report::ipv6_only_ports).
    pub(crate) fn ipv6_only(&self) -> BTreeMap<u16, bool> {
        let mut ports = BTreeMap::new();
        for (key, is_tried) in self
            .ipv6
            .iter()
            .filter(|(key, _)| !self.ipv4.contains(*key))
        {
            *ports.entry(key.0).or_default() |= is_tried;
        }
        ports
    }
}
