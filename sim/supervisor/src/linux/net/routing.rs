//! The interfaces of a guest, and by which of them and from which address it reaches a destination.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use ipnet::{IpNet, Ipv4Net, Ipv6Net};
use nix::errno::Errno;
use nix::libc;

use super::{Address, Socket, SocketId, Sockets};
use crate::Interface;
use crate::linux::failure::{Result, fail};

/// The places of two interfaces among all. The index that a guest sees is one more.
pub(crate) const LOOPBACK: usize = 0;
pub(super) const DEFAULT_ROUTE: usize = 1;

/// What one call says about its datagram, in place of the options of the socket.
#[derive(Clone, Default)]
pub(crate) struct SendOptions {
    pub(crate) to: Option<Address>,
    pub(crate) source: Option<IpAddr>,
    pub(crate) interface: Option<usize>,
    pub(crate) hop_limit: Option<u8>,
    pub(crate) traffic_class: Option<u8>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reach {
    /// An address of this node.
    Own,
    Other,
    /// A multicast or broadcast address.
    Group,
}

pub(super) struct Route {
    pub(super) reach: Reach,
    pub(super) interface: usize,
    pub(super) source: IpAddr,
}

impl Interface {
    pub(super) fn loopback() -> Self {
        Self {
            name: "lo".to_owned(),
            ipv4: Ipv4Net::new_assert(Ipv4Addr::LOCALHOST, 8),
            ipv6: Ipv6Net::new_assert(Ipv6Addr::LOCALHOST, 128),
        }
    }

    pub(super) fn is_loopback(&self) -> bool {
        self.ipv4.addr().is_loopback()
    }

    pub(crate) fn flags(&self) -> i32 {
        let own = match self.is_loopback() {
            true => libc::IFF_LOOPBACK,
            false => libc::IFF_BROADCAST | libc::IFF_MULTICAST,
        };
        own | libc::IFF_UP | libc::IFF_RUNNING
    }

    /// The kind of its hardware, and its address there. Programs derive the ids of nodes from that, so each node has its own.
    pub(crate) fn hardware(&self) -> (u16, [u8; 6]) {
        let [a, b, c, d] = self.ipv4.addr().octets();
        match self.is_loopback() {
            true => (libc::ARPHRD_LOOPBACK, [0; 6]),
            false => (libc::ARPHRD_ETHER, [2, 0, a, b, c, d]),
        }
    }

    fn is_broadcast(&self, ip: IpAddr) -> bool {
        self.ipv4.prefix_len() < 31 && ip == self.ipv4.broadcast()
    }
}

/// Programs find their address by the default route. Nobody answers at its gateway.
pub(super) fn gateway(subnet: IpNet) -> IpAddr {
    match subnet {
        IpNet::V4(subnet) => (subnet.hosts().next_back().unwrap_or(subnet.addr())).into(),
        IpNet::V6(subnet) => (subnet.hosts().nth(1).unwrap_or(subnet.addr())).into(),
    }
}

impl Sockets {
    pub(crate) fn interfaces(&self) -> &[Interface] {
        self.network.as_ref().map_or(&[], |it| &it.interfaces)
    }

    /// The place of the interface with an index, or none for the index 0.
    pub(crate) fn interface_at(&self, index: u32) -> Result<Option<usize>> {
        match index as usize {
            index if index > self.interfaces().len() => fail(Errno::ENODEV),
            index => Ok(index.checked_sub(1)),
        }
    }

    /// The place of the interface that has an address.
    pub(crate) fn interface_with(&self, ip: IpAddr) -> Option<usize> {
        let mut all = self.interfaces().iter();
        all.position(|it| it.has(ip) || it.is_loopback() && ip.is_loopback())
    }

    /// The interface of the subnet that holds an address, or else that of the default route.
    pub(super) fn interface_towards(&self, ip: IpAddr) -> Option<usize> {
        let network = self.network.as_ref()?;
        let subnets = network.interfaces.iter().map(|it| it.address_like(ip));
        let near = subnets.enumerate().filter(|it| it.1.contains(&ip));
        let is_routed = || network.routes.iter().any(|it| it.contains(&ip));
        (near.max_by_key(|it| it.1.prefix_len()).map(|it| it.0))
            .or_else(|| self.default_interface().filter(|_| is_routed()))
    }

    pub(super) fn default_interface(&self) -> Option<usize> {
        (self.interfaces().len() > DEFAULT_ROUTE).then_some(DEFAULT_ROUTE)
    }

    /// The interface that `SO_BINDTODEVICE` has named.
    pub(super) fn bound_device(&self, socket: &Socket) -> Option<usize> {
        let name = socket
            .options
            .get(&(libc::SOL_SOCKET, libc::SO_BINDTODEVICE))?;
        let name = name.split(|byte| *byte == 0).next()?;
        (self.interfaces().iter()).position(|it| it.name.as_bytes() == name)
    }

    pub(super) fn is_group(&self, ip: IpAddr) -> bool {
        ip.is_multicast()
            || ip == Ipv4Addr::BROADCAST
            || self.interfaces().iter().any(|it| it.is_broadcast(ip))
    }

    /// The interface by which a datagram leaves for a multicast or broadcast address.
    fn group_interface(
        &self,
        socket: &Socket,
        to: SocketAddr,
        (chosen, source): (Option<usize>, Option<IpAddr>),
    ) -> Result<usize> {
        if !to.ip().is_multicast() && !socket.is_set(libc::SOL_SOCKET, libc::SO_BROADCAST) {
            return fail(Errno::EACCES);
        }
        let of_source = source.and_then(|ip| self.interface_with(ip));
        let chosen = chosen.or(self.bound_device(socket));
        let interface = match to {
            SocketAddr::V6(to) => {
                let option = socket.number(libc::IPPROTO_IPV6, libc::IPV6_MULTICAST_IF);
                let scope = self.interface_at(to.scope_id());
                (scope.or(fail(Errno::ENETUNREACH))?)
                    .or(chosen)
                    .or(self.interface_at(option as u32)?)
            }
            _ if to.ip().is_multicast() => chosen.or(socket.multicast_interface),
            _ => (self.interfaces().iter())
                .position(|it| it.is_broadcast(to.ip()))
                .or(chosen),
        };
        (interface.or(of_source).or(self.default_interface()))
            .filter(|place| to.is_ipv4() || *place != LOOPBACK)
            .ok_or(Errno::ENETUNREACH.into())
    }

    pub(super) fn route(
        &self,
        id: SocketId,
        to: SocketAddr,
        options: &SendOptions,
    ) -> Result<Route> {
        let (socket, ip) = (self.get(id)?, to.ip());
        let local = socket.local.ip().map(|it| it.ip());
        if ip.is_ipv4() && socket.is_v6_only() {
            return fail(Errno::ENETUNREACH);
        }
        if ip.is_ipv6() && local.is_some_and(|it| it.is_ipv4()) {
            return fail(Errno::EAFNOSUPPORT);
        }
        let fits = |it: &IpAddr| it.is_ipv4() == ip.is_ipv4() && self.interface_with(*it).is_some();
        let of_option = socket.number(libc::IPPROTO_IP, libc::IP_MULTICAST_IF);
        let of_option = ip
            .is_multicast()
            .then(|| IpAddr::from(of_option.to_le_bytes()));
        let source = [options.source, local, of_option]
            .into_iter()
            .flatten()
            .find(fits);
        let (reach, interface) = match self.interface_with(ip) {
            _ if self.is_group(ip) && socket.is_datagram() => {
                let chosen = (options.interface, source);
                (Reach::Group, self.group_interface(socket, to, chosen)?)
            }
            _ if self.is_group(ip) => return fail(Errno::ENETUNREACH),
            Some(own) => (Reach::Own, own),
            None => {
                let interface = self.interface_towards(ip).ok_or(Errno::ENETUNREACH)?;
                (Reach::Other, interface)
            }
        };
        if reach != Reach::Own && interface != LOOPBACK && source.is_some_and(|it| it.is_loopback())
        {
            return fail(Errno::EINVAL);
        }
        let source = source.unwrap_or(self.interfaces()[interface].address_like(ip).addr());
        Ok(Route {
            reach,
            interface,
            source,
        })
    }
}
