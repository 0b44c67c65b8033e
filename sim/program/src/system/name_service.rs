//! The names that a node resolves. A service of a compose file gets the answers of Docker's name server.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv6Addr};

use netsplit::NodeId;
use netsplit::sorted::SharedSort;
use netsplit_supervisor::Hosts;
use netsplit_testbed::random::Draw;

use super::shared::Run;
use super::topology::{Endpoint, Topology};

/// The low bits of an address, which tell it from all others that have its name.
fn number(ip: IpAddr) -> u64 {
    match ip {
        IpAddr::V4(ip) => ip.to_bits().into(),
        IpAddr::V6(ip) => ip.to_bits() as u64,
    }
}

impl Run {
    /// The addresses of an interface to which names resolve.
    fn named_addresses(&self, endpoint: &Endpoint) -> impl Iterator<Item = IpAddr> {
        let settings = &self.topology.networks[endpoint.network].settings;
        let families = [
            settings.has_ipv4,
            settings.has_ipv6 || self.system.options.enable_ipv6,
        ];
        let addresses = endpoint.addresses().into_iter().zip(families);
        addresses.filter_map(|(ip, is_named)| is_named.then_some(ip))
    }

    /// What `/etc/hosts` of a node has beside its names for IPv4.
    pub(super) fn hosts_file(&self, node: NodeId) -> Hosts {
        let sharing = BTreeSet::from([node, self.topology.owner(node)]);
        let services = sharing.iter().filter_map(|id| self.system.services.get(id));
        let mut hosts = Hosts::from_iter(services.flat_map(|it| it.networking.extra_hosts.clone()));
        let endpoints = self.topology.endpoints(node).iter();
        let own = endpoints
            .flat_map(|it| self.named_addresses(it))
            .filter(IpAddr::is_ipv6);
        let own = Hosts::from_iter(own.map(|ip| (ip, vec![self.system.hostname(node)])));
        if !own.is_empty() {
            let names = ["localhost", "ip6-localhost", "ip6-loopback"].map(str::to_owned);
            hosts.push((Ipv6Addr::LOCALHOST.into(), names.into()));
        }
        [hosts, own].concat()
    }

    /// The names of a node in each of its networks. A class names all its nodes.
    fn own_names(&self, node: NodeId) -> Vec<String> {
        let numbered = NodeId::from_code(node.code()).map(|id| id.to_string());
        let (mut names, mut given) = (Vec::new(), Vec::from_iter(numbered));
        match self.system.services.get(&node) {
            Some(service) => names.extend(service.hostname.iter().chain(&service.names).cloned()),
            None => given.push(self.nodes[&node].class.to_string()),
        }
        given.retain(|name| !self.system.is_name_of_service(name));
        [names, given].concat()
    }

    /// The names by which a service knows another at one of its interfaces.
    fn names_in_network(
        &self,
        asker: NodeId,
        (node, endpoint): (NodeId, &Endpoint),
    ) -> Vec<String> {
        let (network, own) = (
            &self.topology.networks[endpoint.network].settings,
            self.own_names(node),
        );
        let links = self.system.services[&self.topology.owner(asker)]
            .networking
            .links
            .iter();
        let links = Vec::from_iter(
            links
                .filter(|it| own.contains(&it.0))
                .map(|it| it.1.clone()),
        );
        if !network.has_names {
            return links;
        }
        let plain = [&own[..], &endpoint.aliases].concat();
        let qualified = Vec::from_iter(plain.iter().map(|name| format!("{name}.{}", network.name)));
        [plain, qualified, links].concat()
    }

    /// Whether a service finds another by its names, which Docker takes away from a container that does not run.
    ///
    /// Programs such as nginx exit if a name is unknown when they start. Compose starts containers at about the same time, whereas here a
    /// start takes no time, and a fault restarts them in any order. So a service that is not ready yet finds all, and all find one that
    /// has yet to start, unless that is the test suite, whose second node may never do so.
    fn is_found(&self, asker: NodeId, node: NodeId) -> bool {
        let is_spared = self.unready.contains(&asker) || !self.guests.starts.contains_key(&node);
        self.guests.running.contains(&node) || is_spared && !self.system.services[&node].is_suite
    }

    /// What a service resolves of these other services. A name has the addresses in the first of its networks that knows the name.
    fn hosts_of_services(&self, topology: &Topology, asker: NodeId, others: &[NodeId]) -> Hosts {
        let (mut hosts, mut known) = (Hosts::new(), BTreeSet::new());
        let is_listed =
            |node: &&NodeId| topology.owner(**node) == **node && self.is_found(asker, **node);
        for own in topology.endpoints(asker) {
            for node in others.iter().filter(is_listed) {
                let mut endpoints = topology.endpoints(*node).iter();
                if let Some(endpoint) = endpoints.find(|it| it.network == own.network) {
                    let mut names = self.names_in_network(asker, (*node, endpoint));
                    names.retain(|name| !known.contains(name));
                    hosts.extend(self.named_addresses(endpoint).map(|ip| (ip, names.clone())));
                }
            }
            known.extend(hosts.iter().flat_map(|(_, names)| names.clone()));
        }
        hosts
    }

    /// What a node resolves of the clients and of these servers, if its name service has heard of so many moves. The draw shuffles the
    /// answers that a service gets.
    pub(crate) fn hosts(
        &self,
        asker: NodeId,
        (servers, known_moves): (&[NodeId], Option<usize>),
        draw: Draw,
    ) -> Hosts {
        let former = known_moves.and_then(|moves| self.former_topologies.get(moves));
        let topology = former.unwrap_or(&self.topology);
        // Only the first client has a part in a start, which so is the same for any number of them.
        let is_known = |id: &NodeId| match id.is_client() {
            true => self.own_seed.is_none() || id.number() == 1,
            false => servers.contains(id),
        };
        let is_service = |id: &NodeId| self.system.services.contains_key(id);
        let known = self.nodes.keys().copied().filter(is_known);
        let (services, others): (Vec<_>, _) =
            known.partition(|id| is_service(id) && is_service(&asker));
        let mut hosts = Hosts::new();
        if is_service(&asker) {
            hosts = self.hosts_of_services(topology, asker, &services);
            hosts.shared_sort_by_key(|(ip, _)| draw.also(number(*ip)).bits());
        }
        for node in others
            .into_iter()
            .filter(|_| !topology.endpoints(asker).is_empty())
        {
            let (endpoints, mut names) = (topology.endpoints(node), self.own_names(node));
            if topology.owner(node) == node {
                names.extend(endpoints.iter().flat_map(|it| it.aliases.clone()));
            }
            let addresses = endpoints
                .iter()
                .take(1)
                .flat_map(|it| self.named_addresses(it));
            hosts.extend(addresses.map(|ip| (ip, names.clone())));
        }
        hosts
    }
}
