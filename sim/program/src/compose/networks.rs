//! The networks of a project, and the names and addresses that its services have in them.

use std::cmp::Reverse;
use std::net::IpAddr;

use ipnet::IpNet;
use netsplit::SortedSet;
use netsplit::sorted::SharedSort;
use netsplit_supervisor::Hosts;
use netsplit_testbed::scenario::ScenarioError;
use serde_norway::Value;

use super::Project;
use super::file::text_of;
use super::service::{Reader, listed};
use crate::container::network::{Attachment, Network};
use crate::container::service::{Condition, Service};

/// The keys of a service that [`Project::join_networks`] reads.
pub(super) const KEYS: [&str; 4] = ["networks", "network_mode", "extra_hosts", "external_links"];

/// Linux allows no longer name of an interface.
const LONGEST_INTERFACE_NAME: usize = 15;

/// A truth value, which is a string if it comes from a variable.
fn flag(value: &Value) -> Option<bool> {
    text_of(value)?.to_lowercase().parse().ok()
}

/// Whether a container can have an address.
fn is_ordinary(ip: IpAddr) -> bool {
    let is_reserved = match ip {
        IpAddr::V4(ip) => ip.octets()[0] == 0 || ip.is_broadcast(),
        IpAddr::V6(ip) => ip.segments()[0] == 0,
    };
    !is_reserved && !ip.is_loopback() && !ip.is_multicast()
}

/// The name and the alias of each link in a list.
fn links(value: &Value) -> impl Iterator<Item = (String, String)> {
    let links = listed(value).iter().filter_map(Value::as_str);
    let pairs = links.map(|link| link.split_once(':').unwrap_or((link, link)));
    pairs.map(|(name, alias)| (name.to_owned(), alias.to_owned()))
}

impl Reader<'_> {
    /// The subnets under one key of the `ipam` of a network.
    fn subnets(&self, network: &str, key: &str) -> Result<Vec<IpNet>, ScenarioError> {
        let pools = listed(&self.file.top["networks"][network]["ipam"]["config"]);
        let read = |text: String| {
            let subnet = text.parse::<IpNet>().ok().map(|subnet| subnet.trunc());
            let subnet = subnet.filter(|it| is_ordinary(it.addr()) && is_ordinary(it.broadcast()));
            subnet.ok_or_else(|| {
                let help = format!("write each `{key}` as in 172.20.0.0/16 or fd00:20::/64");
                self.file.invalid(&["networks", network, "ipam"], help)
            })
        };
        let texts = pools.iter().filter_map(|pool| text_of(&pool[key]));
        texts.map(read).collect()
    }

    /// The network that the file has under this key.
    fn network(&self, key: &str) -> Result<Network, ScenarioError> {
        if key != "default" && self.file.top["networks"].get(key).is_none() {
            let help =
                format!("there is no network `{key}`: list it under `networks`, beside `services`");
            return Err(self.invalid(self.file.conceal(&help)));
        }
        let settings = &self.file.top["networks"][key];
        let is_external =
            settings["external"].is_mapping() || flag(&settings["external"]) == Some(true);
        let name = text_of(&settings["name"])
            .or(text_of(&settings["external"]["name"]))
            .or(is_external.then(|| key.to_owned()))
            .unwrap_or(format!("{}_{key}", self.project));
        Ok(Network {
            subnets: self.subnets(key, "subnet")?,
            ranges: self.subnets(key, "ip_range")?,
            has_ipv4: flag(&settings["enable_ipv4"]).unwrap_or(true),
            has_ipv6: flag(&settings["enable_ipv6"]).unwrap_or(false),
            ..Network::named(name)
        })
    }

    fn attachment(&self, key: &str, settings: &Value) -> Result<Attachment, ScenarioError> {
        let mut attachment = Attachment::to(self.network(key)?);
        attachment.aliases =
            Vec::from_iter(listed(&settings["aliases"]).iter().filter_map(text_of));
        attachment.interface_name = text_of(&settings["interface_name"]);
        let mut name = attachment.interface_name.iter();
        if name.any(|name| !(1..=LONGEST_INTERFACE_NAME).contains(&name.len()) || name == "lo") {
            return Err(self.invalid("write an `interface_name` of 1 to 15 bytes, such as eth1"));
        }
        for (key, example) in [
            ("ipv4_address", "172.20.0.2"),
            ("ipv6_address", "fd00:20::2"),
        ] {
            let Some(text) = text_of(&settings[key]).filter(|text| !text.is_empty()) else {
                continue;
            };
            let is_ipv4 = key == "ipv4_address";
            let address = text.parse::<IpAddr>().ok();
            let address = (address.filter(|ip| ip.is_ipv4() == is_ipv4 && is_ordinary(*ip)))
                .ok_or_else(|| self.invalid(format!("write an `{key}` such as {example}")))?;
            let subnets = attachment.network.subnets.iter();
            let mut subnets = subnets.filter(|subnet| subnet.addr().is_ipv4() == is_ipv4);
            if let Some(first) = subnets.clone().next()
                && !subnets.any(|subnet| subnet.contains(&address))
            {
                let help = format!("write an `{key}` in the subnet of its network, {first}");
                return Err(self.invalid(self.file.conceal(&help)));
            }
            attachment.fixed_addresses.push(address);
        }
        Ok(attachment)
    }

    /// Reads `networks`. Compose connects them in the order of their `priority`, and then of their keys.
    fn attachments(&self) -> Result<Vec<Attachment>, ScenarioError> {
        let mut all = Vec::new();
        match self.value {
            Value::Null => {}
            Value::Sequence(keys) => {
                for key in keys {
                    all.push((self.text(key)?, &Value::Null));
                }
            }
            Value::Mapping(networks) => {
                for (key, settings) in networks {
                    all.push((self.text(key)?, settings));
                }
            }
            _ => return Err(self.invalid("write a list of networks, or a mapping")),
        }
        all.extend(all.is_empty().then(|| ("default".to_owned(), &Value::Null)));
        all.shared_sort_by_key(|(key, settings)| {
            let priority = text_of(&settings["priority"]).and_then(|it| it.parse::<i64>().ok());
            (Reverse(priority.unwrap_or(0)), key.clone())
        });
        let all = all
            .iter()
            .map(|(key, settings)| self.attachment(key, settings));
        let (mut all, mut names) = (all.collect::<Result<Vec<_>, _>>()?, SortedSet::new());
        all.retain(|attachment| names.insert(attachment.network.name.clone()));
        Ok(all)
    }

    /// Reads `extra_hosts`. No node reaches the host, so a name for `host-gateway` stays unknown.
    fn extra_hosts(&self) -> Result<Hosts, ScenarioError> {
        let invalid = || self.invalid("write a list of NAME=ADDRESS, or a mapping");
        let mut pairs = Vec::new();
        for (name, addresses) in self.value.as_mapping().into_iter().flatten() {
            for address in listed(addresses) {
                pairs.push(text_of(name).zip(text_of(address)).ok_or_else(invalid)?);
            }
        }
        for line in self.value.as_sequence().into_iter().flatten() {
            let pair = line.as_str().and_then(|line| line.split_once([':', '=']));
            let (name, address) = pair.ok_or_else(invalid)?;
            pairs.push((name.to_owned(), address.to_owned()));
        }
        let line = |(name, address): (String, String)| {
            let address = address.trim_matches([' ', '[', ']']).parse().ok()?;
            Some((address, vec![name]))
        };
        Ok(pairs.into_iter().filter_map(line).collect())
    }

    /// The service that has the container of a `network_mode`.
    fn sharing(
        &self,
        (kind, name): (&str, &str),
        all: &[Service],
    ) -> Result<String, ScenarioError> {
        let is_meant = |service: &&Service| match kind {
            "service" => service.name == name,
            _ => {
                let is_first = |glue| name == [self.project, &service.name, "1"].join(glue);
                is_first("-") || is_first("_") || service.names.iter().any(|own| own == name)
            }
        };
        let service = all.iter().find(is_meant).ok_or_else(|| {
            let help = format!("name a {kind} that runs in this project, and not `{name}`");
            self.invalid(self.file.conceal(&help))
        })?;
        Ok(service.name.clone())
    }

    /// Reads `network_mode`, and returns the networks of the service or else the service whose networks it shares.
    fn network_mode(
        &self,
        all: &[Service],
    ) -> Result<(Vec<Attachment>, Option<String>), ScenarioError> {
        let mode = self.text(self.value)?;
        let network = match (mode.as_str(), mode.split_once(':')) {
            ("none", _) => return Ok((Vec::new(), None)),
            ("bridge" | "default", _) => Network {
                has_names: false,
                ..Network::named("bridge")
            },
            (_, Some(other @ ("service" | "container", _))) => {
                return Ok((Vec::new(), Some(self.sharing(other, all)?)));
            }
            ("host", _) | (_, Some(_)) => {
                let help = "the network of your machine is outside the simulation. Remove the key, and let the services reach each other by \
                    their names. Services that must meet at localhost can have `network_mode: service:NAME`";
                return Err(self.file.refuse(&self.path, help));
            }
            _ => Network::named(&mode),
        };
        Ok((vec![Attachment::to(network)], None))
    }
}

impl Project {
    /// Reads the [`KEYS`] and the `links` of each service. They refer to other services, and so come after all other keys.
    pub(super) fn join_networks(&mut self) -> Result<(), ScenarioError> {
        for place in 0..self.services.len() {
            let name = self.services[place].name.clone();
            let keys = Value::Mapping(self.file.service(&name)?);
            let reader = |key| Reader {
                file: &self.file,
                project: &self.name,
                path: ["services", &name, key],
                value: &keys[key],
            };
            let (networks, mode) = (reader("networks"), reader("network_mode"));
            let (attachments, shares_with) = match mode.value {
                mode if mode.is_null() || mode == "" => (networks.attachments()?, None),
                _ if networks
                    .value
                    .as_mapping()
                    .is_some_and(|all| !all.is_empty())
                    || networks
                        .value
                        .as_sequence()
                        .is_some_and(|all| !all.is_empty()) =>
                {
                    return Err(mode.invalid("keep either `network_mode` or `networks`"));
                }
                _ => mode.network_mode(&self.services)?,
            };
            let service = &mut self.services[place];
            (service.depends_on)
                .extend(shares_with.clone().map(|other| (other, Condition::Started)));
            let own = &mut service.networking;
            (own.attachments, own.shares_with) = (attachments, shares_with);
            own.links = Vec::from_iter(links(&keys["links"]).chain(links(&keys["external_links"])));
            own.extra_hosts = reader("extra_hosts").extra_hosts()?;
        }
        self.follow_sharing();
        self.check_fixed_addresses()
    }

    /// Lets each service that shares interfaces name the service that has them. A circle is refused as one of dependencies.
    fn follow_sharing(&mut self) {
        let next = |name: &String| {
            let service = self.services.iter().find(|service| service.name == *name)?;
            service.networking.shares_with.clone()
        };
        let owners = Vec::from_iter(self.services.iter().map(|service| {
            let chain = std::iter::successors(next(&service.name), next);
            chain.take(self.services.len()).last()
        }));
        for (service, owner) in self.services.iter_mut().zip(owners) {
            service.networking.shares_with = owner;
        }
    }

    fn check_fixed_addresses(&self) -> Result<(), ScenarioError> {
        let mut taken = SortedSet::new();
        for service in &self.services {
            let attachments = service.networking.attachments.iter();
            for address in attachments.flat_map(|attachment| &attachment.fixed_addresses) {
                if !taken.insert(address) || service.replicas > 1 {
                    let help = format!(
                        "two containers cannot have the address {address}: give each its own"
                    );
                    let path = ["services", &service.name, "networks"];
                    return Err(self.file.invalid(&path, self.file.conceal(&help)));
                }
            }
        }
        Ok(())
    }
}
