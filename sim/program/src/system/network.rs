//! The addresses of a system's nodes, and their names in the network.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddrV4};

use netsplit::NodeId;
use netsplit_supervisor::Hosts;
use netsplit_testbed::scenario::{ScenarioError, Setup, Vocabulary};

use super::completion::Composed;
use super::description::Nodes;
use super::shared::Run;
use crate::container::service::Service;
use crate::templates::Node;

/// The second byte of the addresses of clients. That of servers is the number of their class.
const CLIENT_NETWORK: u8 = 100;

/// The addresses of a stream, and whether nobody listened at the second.
#[derive(Clone, Copy)]
pub(crate) struct Dial {
    pub(crate) from: SocketAddrV4,
    pub(crate) to: SocketAddrV4,
    pub(crate) is_refused: bool,
}

/// The first byte of all addresses. A guest reaches only those that have its own.
fn first_byte(
    composed: Option<&Composed>,
    services: &BTreeMap<NodeId, Service>,
) -> Result<u8, ScenarioError> {
    let mut fixed = services
        .values()
        .filter_map(|service| Some((service, service.address?.octets()[0])));
    let first = fixed.next().map_or(10, |(_, first)| first);
    match composed.zip(fixed.find(|(_, own)| *own != first)) {
        Some((composed, (service, _))) => {
            let error = composed.project.error(
                service,
                "networks",
                "this `ipv4_address` cannot be simulated",
            );
            Err(error.help(format!(
                "all nodes are in one network: let it begin with {first}, as the others do"
            )))
        }
        None => Ok(first),
    }
}

/// All nodes with their first addresses.
pub(super) fn nodes(
    setup: &Setup,
    vocabulary: &Vocabulary,
    composed: Option<&Composed>,
    services: &BTreeMap<NodeId, Service>,
) -> Result<Nodes, ScenarioError> {
    let first = first_byte(composed, services)?;
    let node = |id: &NodeId| {
        let mut classes = (1..).zip(&vocabulary.servers);
        let class = classes.find(|it| it.1.letter == id.letter());
        let (network, class) = class.map_or((CLIENT_NETWORK, "client".into()), |it| {
            (it.0, it.1.name.clone())
        });
        let [_, more, high, low] = id.number().to_be_bytes();
        let own = services.get(id).and_then(|service| service.address);
        let address = own.unwrap_or(Ipv4Addr::new(
            first,
            network.saturating_add(more),
            high,
            low,
        ));
        (
            *id,
            Node {
                id: *id,
                address,
                class,
            },
        )
    };
    Ok(BTreeMap::from_iter(setup.nodes().iter().map(node)))
}

impl Run {
    pub(crate) fn node_at(&self, address: Ipv4Addr) -> Option<NodeId> {
        Some(self.nodes.values().find(|it| it.address == address)?.id)
    }

    /// Gives a server its next address, in which the third byte counts the moves.
    pub(crate) fn move_server(&mut self, server: NodeId) {
        if let Some(node) = self.nodes.get_mut(&server) {
            let [network, class, moves, number] = node.address.octets();
            self.moves.push((server, node.address));
            node.address = Ipv4Addr::new(network, class, moves.wrapping_add(1), number);
        }
    }

    /// The clients and these servers, as a name service knows them that has heard of so many moves. A class names all its nodes.
    pub(crate) fn hosts(&self, servers: &[NodeId], known_moves: Option<usize>) -> Hosts {
        let unknown = known_moves
            .and_then(|it| self.moves.get(it..))
            .unwrap_or_default();
        // Only the first client has a part in a start, which so is the same for any number of them.
        let is_known = |id: NodeId| match id.is_client() {
            true => self.own_seed.is_none() || id.number() == 1,
            false => servers.contains(&id),
        };
        let listed = self.nodes.values().filter(|it| is_known(it.id));
        let extra = self
            .system
            .services
            .values()
            .flat_map(|service| &service.extra_hosts);
        let extra =
            BTreeSet::from_iter(extra.map(|(name, address)| (*address, vec![name.clone()])));
        let own = listed.map(|node| {
            let address = unknown
                .iter()
                .find(|it| it.0 == node.id)
                .map_or(node.address, |it| it.1);
            let names = match self.system.services.get(&node.id) {
                Some(service) => service
                    .hostname
                    .iter()
                    .chain(&service.names)
                    .cloned()
                    .chain(
                        NodeId::from_code(node.id.code())
                            .map(|id| id.to_string())
                            .filter(|name| !self.system.is_name_of_service(name)),
                    )
                    .collect(),
                None => [node.id.to_string(), node.class.to_string()]
                    .into_iter()
                    .filter(|name| !self.system.is_name_of_service(name))
                    .collect(),
            };
            (address, names)
        });
        own.chain(extra).collect()
    }
}
