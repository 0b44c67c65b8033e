//! The networks of a system, and the interfaces and addresses that its nodes have in them.
//!
//! The first network is 10.0.0.0/8. It has all nodes that are no service of a compose file, which reach every node. It also stands for
//! the first network of the file that asks for no addresses. Subnets may overlap, since an address is never given twice.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::{IpNet, Ipv4Net, Ipv6Net};
use netsplit::NodeId;
use netsplit_supervisor::Interface;

use crate::container::network::{Attachment, Network};
use crate::container::service::Service;

const FIRST_SUBNET: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::new(10, 0, 0, 0), 8);

/// The lengths of the prefixes of any other network that names no subnet, as under Docker.
const IPV4_PREFIX: u8 = 16;
const IPV6_PREFIX: u8 = 64;

/// A network with the subnets from which it gives addresses.
#[derive(Clone)]
pub(super) struct Subnet {
    pub(super) settings: Network,
    ipv4: Ipv4Net,
    ipv6: Ipv6Net,
}

/// An interface of a node.
#[derive(Clone)]
pub(super) struct Endpoint {
    /// The place of its network among all.
    pub(super) network: usize,
    pub(super) interface: Interface,
    pub(super) aliases: Vec<String>,
}

impl Endpoint {
    pub(super) fn addresses(&self) -> [IpAddr; 2] {
        let interface = &self.interface;
        [interface.ipv4.addr().into(), interface.ipv6.addr().into()]
    }
}

#[derive(Clone, Default)]
pub(crate) struct Topology {
    pub(super) networks: Vec<Subnet>,
    /// The interfaces of each node that has its own.
    endpoints: BTreeMap<NodeId, Vec<Endpoint>>,
    /// Each other node, with the one whose interfaces it uses.
    pub(super) owners: BTreeMap<NodeId, NodeId>,
    /// The nodes that are services, and so reach only those with which they have a network in common.
    services: BTreeSet<NodeId>,
    /// Each address that a node has, has had or will have.
    taken: BTreeSet<IpAddr>,
}

/// The first of these subnets that is of IPv4, and the first of IPv6.
fn by_family(subnets: impl Iterator<Item = IpNet>) -> (Option<Ipv4Net>, Option<Ipv6Net>) {
    subnets.fold((None, None), |(ipv4, ipv6), subnet| match subnet {
        IpNet::V4(subnet) => (ipv4.or(Some(subnet)), ipv6),
        IpNet::V6(subnet) => (ipv4, ipv6.or(Some(subnet))),
    })
}

/// A fixed address with the prefix of its subnet.
fn in_subnet(address: IpAddr, network: &Network) -> IpNet {
    let usual = if address.is_ipv4() {
        IPV4_PREFIX
    } else {
        IPV6_PREFIX
    };
    let subnet = network.subnets.iter().find(|it| it.contains(&address));
    IpNet::new_assert(address, subnet.map_or(usual, IpNet::prefix_len))
}

/// The subnets that the services declare or imply for a network, or with none for all.
fn claimed<'a>(
    services: &'a BTreeMap<NodeId, Service>,
    name: Option<&'a str>,
) -> impl Iterator<Item = IpNet> {
    let attachments = services.values().flat_map(|it| &it.networking.attachments);
    let meant = attachments.filter(move |it| name.is_none_or(|name| name == it.network.name));
    meant.flat_map(|it| {
        let implied = it
            .fixed_addresses
            .iter()
            .map(|ip| in_subnet(*ip, &it.network).trunc());
        it.network.subnets.iter().copied().chain(implied)
    })
}

impl Topology {
    /// Gives each node its interfaces. `usual` has the address of each in the first network. The error is a node for which no address is left.
    pub(super) fn new(
        usual: &BTreeMap<NodeId, Ipv4Addr>,
        services: &BTreeMap<NodeId, Service>,
    ) -> Result<Topology, NodeId> {
        let attachments = services.values().flat_map(|it| &it.networking.attachments);
        let mut topology = Topology {
            services: services.keys().copied().collect(),
            taken: attachments
                .flat_map(|it| it.fixed_addresses.clone())
                .collect(),
            ..Topology::default()
        };
        topology.add_network(Network::named(""), (Some(FIRST_SUBNET), None));
        let outside = [Attachment::to(Network::named(""))];
        for (id, usual) in usual {
            let own = services.get(id).map(|service| &service.networking);
            if let Some(name) = own.and_then(|it| it.shares_with.as_ref()) {
                let owner = services.iter().find(|(_, service)| service.name == *name);
                topology.owners.insert(*id, *owner.ok_or(*id)?.0);
                continue;
            }
            let mut endpoints = Vec::new();
            for attachment in own.map_or(&outside[..], |it| &it.attachments) {
                let network = own.map_or(Some(0), |_| {
                    topology.place_of(&attachment.network, services)
                });
                let name = format!("eth{}", endpoints.len());
                let endpoint =
                    network.and_then(|it| topology.attach(it, attachment, (name, *usual)));
                endpoints.push(endpoint.ok_or(*id)?);
            }
            topology.endpoints.insert(*id, endpoints);
        }
        Ok(topology)
    }

    fn add_network(
        &mut self,
        settings: Network,
        (ipv4, ipv6): (Option<Ipv4Net>, Option<Ipv6Net>),
    ) -> Option<usize> {
        let place = self.networks.len();
        let usual = Ipv6Addr::new(0xfd00, 0, 0, place as u16, 0, 0, 0, 0);
        self.networks.push(Subnet {
            settings,
            ipv4: ipv4?,
            ipv6: ipv6.unwrap_or(Ipv6Net::new_assert(usual, IPV6_PREFIX)),
        });
        Some(place)
    }

    /// The place of a network of the compose file, which is added if it is new.
    fn place_of(
        &mut self,
        network: &Network,
        services: &BTreeMap<NodeId, Service>,
    ) -> Option<usize> {
        let mut known = self.networks.iter();
        if let Some(place) = known.position(|it| it.settings.name == network.name) {
            return Some(place);
        }
        let (ipv4, ipv6) = by_family(claimed(services, Some(&network.name)));
        if ipv4.is_none() && ipv6.is_none() && self.networks[0].settings.name.is_empty() {
            self.networks[0].settings = network.clone();
            return Some(0);
        }
        let used = self.networks.iter().skip(1).map(|it| IpNet::V4(it.ipv4));
        let used = Vec::from_iter(used.chain(claimed(services, None)));
        let pool = (18..=31)
            .map(|it| (172, it))
            .chain((101..255).map(|it| (10, it)));
        let mut pool =
            pool.map(|(a, b)| Ipv4Net::new_assert(Ipv4Addr::new(a, b, 0, 0), IPV4_PREFIX));
        let is_free = |subnet: &Ipv4Net| {
            let subnet = IpNet::V4(*subnet);
            !used
                .iter()
                .any(|it| it.contains(&subnet) || subnet.contains(it))
        };
        self.add_network(network.clone(), (ipv4.or_else(|| pool.find(is_free)), ipv6))
    }

    /// Takes the wanted address if it is free and in the subnet, or else the first that is. The first of a subnet is Docker's gateway.
    fn take_address(
        &mut self,
        network: usize,
        subnet: IpNet,
        wanted: Option<IpAddr>,
    ) -> Option<IpNet> {
        let mut ranges = self.networks[network].settings.ranges.iter().copied();
        let range = ranges.find(|it| subnet.contains(it)).unwrap_or(subnet);
        let gateway = subnet.hosts().find(|ip| *ip != subnet.network());
        let mut others = range.hosts().filter(|ip| Some(*ip) != gateway);
        let is_free = |ip: &IpAddr| {
            range.contains(ip)
                && ![subnet.network(), subnet.broadcast()].contains(ip)
                && !self.taken.contains(ip)
        };
        let address = wanted.filter(is_free).or_else(|| others.find(is_free))?;
        self.taken.insert(address);
        Some(IpNet::new_assert(address, subnet.prefix_len()))
    }

    /// Takes an address of IPv6 that ends like one of IPv4, where the subnet has room for that.
    fn take_ipv6(&mut self, network: usize, like: Ipv4Net) -> Option<Ipv6Net> {
        let subnet = self.networks[network].ipv6;
        let wanted = subnet.network() | Ipv6Addr::from_bits(like.addr().to_bits().into());
        by_family(
            self.take_address(network, subnet.into(), Some(wanted.into()))
                .into_iter(),
        )
        .1
    }

    fn take_ipv4(&mut self, network: usize, wanted: Option<Ipv4Addr>) -> Option<Ipv4Net> {
        let subnet = self.networks[network].ipv4.into();
        by_family(
            self.take_address(network, subnet, wanted.map(IpAddr::V4))
                .into_iter(),
        )
        .0
    }

    fn attach(
        &mut self,
        network: usize,
        attachment: &Attachment,
        (name, usual): (String, Ipv4Addr),
    ) -> Option<Endpoint> {
        let fixed = attachment.fixed_addresses.iter();
        let (ipv4, ipv6) = by_family(fixed.map(|ip| in_subnet(*ip, &attachment.network)));
        let ipv4 = ipv4.or_else(|| self.take_ipv4(network, (network == 0).then_some(usual)))?;
        let interface = Interface {
            name: attachment.interface_name.clone().unwrap_or(name),
            ipv4,
            ipv6: ipv6.or_else(|| self.take_ipv6(network, ipv4))?,
        };
        Some(Endpoint {
            network,
            interface,
            aliases: attachment.aliases.clone(),
        })
    }

    /// Gives a node new addresses, in which the third byte counts the moves where the subnet has room for that. A node keeps an address
    /// that it shares with another, whose program goes on.
    pub(super) fn move_node(&mut self, node: NodeId) {
        if self.sharing(node).next().is_some() {
            return;
        }
        let mut endpoints = self.endpoints(node).to_vec();
        for Endpoint {
            network, interface, ..
        } in &mut endpoints
        {
            let [a, b, moves, d] = interface.ipv4.addr().octets();
            let ipv4 = self.take_ipv4(
                *network,
                Some(Ipv4Addr::new(a, b, moves.wrapping_add(1), d)),
            );
            interface.ipv4 = ipv4.unwrap_or(interface.ipv4);
            interface.ipv6 = (self.take_ipv6(*network, interface.ipv4)).unwrap_or(interface.ipv6);
        }
        self.endpoints.insert(node, endpoints);
    }

    /// The node whose interfaces a node uses, which mostly is itself.
    pub(super) fn owner(&self, node: NodeId) -> NodeId {
        *self.owners.get(&node).unwrap_or(&node)
    }

    /// The other nodes that have the same interfaces.
    pub(super) fn sharing(&self, node: NodeId) -> impl Iterator<Item = NodeId> {
        let owner = self.owner(node);
        let users = self.owners.iter().filter(move |it| *it.1 == owner);
        (std::iter::once(owner).chain(users.map(|it| *it.0))).filter(move |other| *other != node)
    }

    pub(super) fn endpoints(&self, node: NodeId) -> &[Endpoint] {
        self.endpoints
            .get(&self.owner(node))
            .map_or(&[], Vec::as_slice)
    }

    /// The node that has an address, if `sender` reaches it. With a network in common it reaches each of its addresses, so that no result
    /// depends on the order of interfaces.
    pub(super) fn owner_at(&self, sender: NodeId, ip: IpAddr) -> Option<NodeId> {
        if ip.is_loopback() {
            return Some(self.owner(sender));
        }
        let mut all = self.endpoints.iter();
        let (owner, endpoints) = all.find(|(_, own)| own.iter().any(|it| it.interface.has(ip)))?;
        let is_common = |own: &Endpoint| endpoints.iter().any(|it| it.network == own.network);
        let is_outside = !self.services.contains(&sender) || !self.services.contains(owner);
        (is_outside || self.endpoints(sender).iter().any(is_common)).then_some(*owner)
    }

    /// The subnets of all nodes.
    pub(super) fn routes(&self) -> Vec<IpNet> {
        let interfaces = self.endpoints.values().flatten().map(|it| &it.interface);
        let subnets = interfaces.flat_map(|it| [it.ipv4.trunc().into(), it.ipv6.trunc().into()]);
        Vec::from_iter(BTreeSet::from_iter(subnets))
    }
}
