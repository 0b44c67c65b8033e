//! The addresses of a system's nodes, and which node gets what a guest sends to an address.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;

use netsplit::NodeId;
use netsplit_supervisor::{Binding, Header, Network};
use netsplit_testbed::scenario::{ScenarioError, Setup, Vocabulary};

use super::completion::Composed;
use super::description::Nodes;
use super::shared::Run;
use super::topology::{Endpoint, Topology};
use crate::container::service::Service;
use crate::templates::Node;

/// The second byte of the addresses of clients. That of servers is the number of their class.
const CLIENT_NETWORK: u8 = 100;

/// The addresses of a stream, and whether nobody listened at the second.
#[derive(Clone, Copy)]
pub(crate) struct Dial {
    pub(crate) from: SocketAddr,
    pub(crate) to: SocketAddr,
    pub(crate) is_refused: bool,
}

impl Dial {
    pub(crate) fn new(from: SocketAddr, to: SocketAddr) -> Dial {
        let is_refused = false;
        Dial {
            from,
            to,
            is_refused,
        }
    }
}

/// The addresses of the first interface of a node. One without any has only those of loopback.
fn first_addresses(topology: &Topology, node: NodeId) -> (Ipv4Addr, Ipv6Addr) {
    let first = topology.endpoints(node).first().map(|it| &it.interface);
    first.map_or((Ipv4Addr::LOCALHOST, Ipv6Addr::LOCALHOST), |it| {
        (it.ipv4.addr(), it.ipv6.addr())
    })
}

/// All nodes with their first addresses, and their networks.
pub(super) fn nodes(
    setup: &Setup,
    vocabulary: &Vocabulary,
    composed: Option<&Composed>,
    services: &BTreeMap<NodeId, Service>,
) -> Result<(Nodes, Arc<Topology>), ScenarioError> {
    let class = |id: NodeId| {
        let mut classes = (1..).zip(&vocabulary.servers);
        let class = classes.find(|it| it.1.letter == id.letter());
        class.map_or((CLIENT_NETWORK, "client".into()), |it| {
            (it.0, it.1.name.clone())
        })
    };
    let usual = |id: NodeId| {
        let [_, more, high, low] = id.number().to_be_bytes();
        (
            id,
            Ipv4Addr::new(10, class(id).0.saturating_add(more), high, low),
        )
    };
    let usual = BTreeMap::from_iter(setup.nodes().into_iter().map(usual));
    let topology = Topology::new(&usual, services).map_err(|id| {
        let message = "no address is left for this node";
        let error = match composed.zip(services.get(&id)) {
            Some((composed, service)) => composed.project.error(service, "networks", message),
            None => ScenarioError::new(&setup.source, None, message),
        };
        error.help("give its network a larger `subnet`, or use fewer networks")
    })?;
    let node = |id: &NodeId| {
        let (address, address6) = first_addresses(&topology, *id);
        let node = Node {
            id: *id,
            address,
            address6,
            class: class(*id).1,
        };
        (*id, node)
    };
    Ok((usual.keys().map(node).collect(), Arc::new(topology)))
}

impl Run {
    /// Gives a server its next addresses.
    pub(crate) fn move_server(&mut self, server: NodeId) {
        self.former_topologies.push(self.topology.clone());
        Arc::make_mut(&mut self.topology).move_node(server);
        if let Some(node) = self.nodes.get_mut(&server) {
            (node.address, node.address6) = first_addresses(&self.topology, server);
        }
    }

    /// The network as a guest of this node sees it.
    pub(crate) fn network_of(&self, node: NodeId) -> Network {
        let endpoints = self.topology.endpoints(node).iter();
        Network {
            interfaces: endpoints.map(|it| it.interface.clone()).collect(),
            routes: self.topology.routes(),
            hosts: self.hosts_file(node),
        }
    }

    fn bindings(&self, node: NodeId) -> Vec<Binding> {
        let storage = self.storages.get(&node);
        storage.map_or(Vec::new(), |storage| storage.node.bindings())
    }

    /// What the other nodes with the same interfaces have bound, if there are such nodes.
    pub(crate) fn foreign_bindings(&self, node: NodeId) -> Option<Vec<Binding>> {
        let mut others = self.topology.sharing(node).peekable();
        others.peek()?;
        Some(others.flat_map(|other| self.bindings(other)).collect())
    }

    /// The addresses that a connection to `receiver` tries, each behind its source. A client tries all that the server has, so that it
    /// reaches one which listens on a single interface, or only for IPv6.
    pub(crate) fn attempts(
        &self,
        (sender, receiver): (NodeId, NodeId),
        dial: Dial,
    ) -> Vec<(SocketAddr, SocketAddr)> {
        let endpoints = self
            .topology
            .endpoints(receiver)
            .iter()
            .filter(|_| sender.is_client());
        let others = endpoints
            .flat_map(Endpoint::addresses)
            .filter(|ip| *ip != dial.to.ip());
        let others = others.map(|ip| {
            let from = SocketAddr::new(self.source(sender, ip), dial.from.port());
            (from, SocketAddr::new(ip, dial.to.port()))
        });
        [(dial.from, dial.to)].into_iter().chain(others).collect()
    }

    /// Notes a likely cause of a failed recovery, if a server has refused a connection only for its family.
    pub(crate) fn note_refusal(&mut self, (sender, receiver): (NodeId, NodeId), to: SocketAddr) {
        let other = SocketAddr::new(self.nodes[&receiver].address6.into(), to.port());
        if to.is_ipv4()
            && self
                .bindings(receiver)
                .iter()
                .any(|it| it.takes(other, false))
        {
            let port = to.port();
            self.complaints.entry(sender).or_insert(format!(
                "{sender} has connected over IPv4 to port {port} of {receiver}, which listens there only for IPv6. \
                 With `enable_ipv6`, names resolve to IPv6 too"
            ));
        }
    }

    /// The first address of a node in the family of `to`.
    pub(crate) fn source(&self, node: NodeId, to: IpAddr) -> IpAddr {
        match to {
            IpAddr::V4(_) => self.nodes[&node].address.into(),
            IpAddr::V6(_) => self.nodes[&node].address6.into(),
        }
    }

    /// The node that gets a connection or a datagram. Of several nodes at one address, it is the one that has bound the port.
    pub(crate) fn receiver(&self, sender: NodeId, dial: Dial, is_datagram: bool) -> Option<NodeId> {
        let owner = self.topology.owner_at(sender, dial.to.ip())?;
        if self.topology.sharing(owner).next().is_none() {
            return Some(owner);
        }
        let all = [owner].into_iter().chain(self.topology.sharing(owner));
        let mut all = all.filter(|node| *node != sender).peekable();
        let (first, attempts) = (all.peek().copied(), self.attempts((sender, owner), dial));
        let takes = |binding: &Binding| attempts.iter().any(|it| binding.takes(it.1, is_datagram));
        all.find(|node| self.bindings(*node).iter().any(takes))
            .or(first)
    }

    /// The nodes that get a datagram, each with its header there, and whether it is a multicast or a broadcast. That goes to all others in
    /// the network of its interface, as on a bridge, and their sockets choose.
    pub(crate) fn receivers(
        &self,
        sender: NodeId,
        header: Header,
    ) -> (Vec<(NodeId, Header)>, bool) {
        let Header { from, to, .. } = header;
        let endpoint = header.interface.checked_sub(1);
        let endpoint = endpoint.and_then(|place| self.topology.endpoints(sender).get(place));
        let is_for_all = |own: &&Endpoint| {
            let broadcasts = [Ipv4Addr::BROADCAST, own.interface.ipv4.broadcast()];
            to.ip().is_multicast() || broadcasts.map(IpAddr::V4).contains(&to.ip())
        };
        let Some(own) = endpoint.filter(is_for_all) else {
            let receiver = self.receiver(sender, Dial::new(from, to), true);
            return (Vec::from_iter(receiver.map(|node| (node, header))), false);
        };
        let has_sockets = |node: &NodeId| !node.is_client() || self.system.client.program.is_some();
        let others = self
            .nodes
            .keys()
            .copied()
            .filter(|node| *node != sender && has_sockets(node));
        let copy = |node| {
            let mut endpoints = self.topology.endpoints(node).iter();
            let interface = 1 + endpoints.position(|it| it.network == own.network)?;
            Some((
                node,
                Header {
                    interface,
                    ..header
                },
            ))
        };
        (others.filter_map(copy).collect(), true)
    }
}
