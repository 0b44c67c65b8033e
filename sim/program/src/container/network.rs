//! What a compose file says about the networks of a container.

use std::net::IpAddr;

use ipnet::IpNet;
use netsplit_supervisor::Hosts;

/// A network of a compose file.
#[derive(Clone, Debug)]
pub(crate) struct Network {
    /// The name under Docker. Two networks with one name are the same.
    pub(crate) name: String,
    pub(crate) subnets: Vec<IpNet>,
    /// The parts of those from which containers without a fixed address get theirs.
    pub(crate) ranges: Vec<IpNet>,
    /// Whether the names of its containers resolve. On Docker's `bridge` only links do.
    pub(crate) has_names: bool,
    /// Whether they resolve to addresses of IPv4, and to those of IPv6.
    pub(crate) has_ipv4: bool,
    pub(crate) has_ipv6: bool,
}

impl Network {
    /// A network without any setting.
    pub(crate) fn named(name: impl Into<String>) -> Network {
        Network {
            name: name.into(),
            subnets: Vec::new(),
            ranges: Vec::new(),
            has_names: true,
            has_ipv4: true,
            has_ipv6: false,
        }
    }
}

/// The settings of a container in one network.
#[derive(Clone, Debug)]
pub(crate) struct Attachment {
    pub(crate) network: Network,
    pub(crate) aliases: Vec<String>,
    /// At most one of each family.
    pub(crate) fixed_addresses: Vec<IpAddr>,
    pub(crate) interface_name: Option<String>,
}

impl Attachment {
    pub(crate) fn to(network: Network) -> Attachment {
        Attachment {
            network,
            aliases: Vec::new(),
            fixed_addresses: Vec::new(),
            interface_name: None,
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Networking {
    /// Its networks, in the order of its interfaces.
    pub(crate) attachments: Vec<Attachment>,
    /// The service whose interfaces and ports it uses, and which has its own.
    pub(crate) shares_with: Option<String>,
    /// Further names that only it knows, each behind the name of a service or a container.
    pub(crate) links: Vec<(String, String)>,
    /// The further lines of its `/etc/hosts`.
    pub(crate) extra_hosts: Hosts,
}
