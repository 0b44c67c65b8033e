//! The sockets of a guest. They exist in the supervisor only: what is for another node waits here for the caller.
//!
//! Connections within the node and to others are the same but for their [`Peer`]. There is no send buffer: a socket may write while
//! its peer has room, and the caller holds what is on its way.

mod address;
mod bound_ports;
mod datagram;
mod names;
mod netlink;
mod socket;
mod stream;
pub(crate) mod tables;
mod timeouts;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::rc::Rc;

use nix::errno::Errno;
use nix::libc;

use self::bound_ports::BoundPorts;
use super::failure::{Result, fail};
use super::objects::ObjectId;
use crate::{Arrival, Departure, Network};

pub(crate) use address::Address;
pub(crate) use names::{SERVER_USER, system_files};
pub(crate) use socket::{Packet, Peer, Socket, State};
pub(crate) use tables::socket_inode;

/// Ids are never used twice. That of a connection to another node is its [`ConnectionId`](crate::ConnectionId).
pub(crate) type SocketId = u64;

/// The ports for sockets that ask for none, as in Linux.
const EPHEMERAL_PORTS: std::ops::Range<u16> = 32_768..61_000;

#[derive(Clone, Default)]
pub(crate) struct Sockets {
    all: BTreeMap<SocketId, Socket>,
    next_id: SocketId,
    /// Without one, a guest has socket pairs only.
    pub(crate) network: Option<Rc<Network>>,
    /// Counts the ephemeral ports, from a random one.
    ports: u64,
    /// No keepalive or timeout is due before this time.
    pub(crate) next_deadline: u64,
    /// The sockets that have sent bytes which may not have arrived.
    sending: BTreeSet<SocketId>,
    /// The queries that wait for the name service, each with its sender.
    queries: VecDeque<(Address, Vec<u8>)>,
    pub(crate) bound_ports: BoundPorts,
    pub(crate) departures: Vec<Departure>,
    /// Objects that were on their way to a socket that is closed.
    pub(crate) undelivered: Vec<ObjectId>,
}

impl Sockets {
    pub(crate) fn join(&mut self, network: &Network, draw: u64) {
        (self.network, self.ports) = (Some(Rc::new(network.clone())), draw >> 32);
    }

    pub(crate) fn add(&mut self, socket: Socket) -> SocketId {
        self.next_id += 1;
        self.all.insert(self.next_id, socket);
        self.next_id
    }

    /// Gives a socket a new id, so that nothing of its last connection reaches the next one.
    pub(crate) fn renumber(&mut self, id: SocketId) -> Result<SocketId> {
        let socket = self.all.remove(&id).ok_or(Errno::EBADF)?;
        Ok(self.add(socket))
    }

    pub(crate) fn get(&self, id: SocketId) -> Result<&Socket> {
        self.all.get(&id).ok_or(Errno::EBADF.into())
    }

    pub(crate) fn get_mut(&mut self, id: SocketId) -> Result<&mut Socket> {
        self.all.get_mut(&id).ok_or(Errno::EBADF.into())
    }

    pub(crate) fn own_ip(&self) -> Ipv4Addr {
        self.network
            .as_ref()
            .map_or(Ipv4Addr::LOCALHOST, |it| it.address)
    }

    fn is_own(&self, ip: IpAddr) -> bool {
        match ip {
            IpAddr::V4(ip) => ip == self.own_ip() || ip.is_loopback(),
            IpAddr::V6(ip) => ip.is_loopback(),
        }
    }

    /// The other node that a socket reaches at an address, or `None` for this one.
    fn route(&self, id: SocketId, to: IpAddr) -> Result<Option<Ipv4Addr>> {
        if self.is_own(to) {
            return Ok(None);
        }
        let ip = match to {
            IpAddr::V4(ip) if ip.octets()[0] == self.own_ip().octets()[0] => ip,
            _ => return fail(Errno::ENETUNREACH),
        };
        match self.get(id)?.local.ip().map(|it| it.ip()) {
            Some(from) if !from.is_unspecified() && from != self.own_ip() => fail(Errno::EINVAL),
            _ => Ok(Some(ip)),
        }
    }

    /// The address from which a socket sends to `to`. It gets a port if it has none.
    fn source(&mut self, id: SocketId, to: IpAddr) -> Result<SocketAddr> {
        let bound = self.bind_anywhere(id)?;
        let ip = match to {
            _ if !bound.ip().is_unspecified() => bound.ip(),
            IpAddr::V6(_) => to,
            IpAddr::V4(to) if to.is_loopback() => Ipv4Addr::LOCALHOST.into(),
            IpAddr::V4(_) => self.own_ip().into(),
        };
        Ok(SocketAddr::new(ip, bound.port()))
    }

    /// The address of a socket, which is bound to any port if it has none.
    fn bind_anywhere(&mut self, id: SocketId) -> Result<SocketAddr> {
        let socket = self.get(id)?;
        if socket.local.ip().is_none() {
            self.bind(id, Address::any(socket.family))?;
            self.get_mut(id)?.bound = Address::None;
        }
        self.get(id)?.local.ip().ok_or(Errno::EINVAL.into())
    }

    pub(crate) fn bind(&mut self, id: SocketId, mut address: Address) -> Result<()> {
        if self.get(id)?.local != Address::None {
            return fail(Errno::EINVAL);
        }
        let chosen = address.ip().filter(|address| address.port() != 0);
        if let Address::Ip(wanted) = &mut address {
            if !wanted.ip().is_unspecified() && !self.is_own(wanted.ip()) {
                return fail(Errno::EADDRNOTAVAIL);
            }
            if wanted.port() == 0 {
                wanted.set_port(self.free_port()?);
            }
        }
        self.check_free(id, &address)?;
        let socket = self.get_mut(id)?;
        (socket.local, socket.bound) = (address.clone(), address);
        chosen.map_or(Ok(()), |address| self.note_bound(id, address))
    }

    /// Notes a port that a server has chosen.
    fn note_bound(&mut self, id: SocketId, address: SocketAddr) -> Result<()> {
        let (socket, port) = (self.get(id)?, address.port());
        let kind = socket.kind;
        if socket.receives(&Address::Ip((self.own_ip(), port).into())) {
            self.bound_ports.add_ipv4(port, kind);
        } else if address.ip().is_unspecified() {
            self.bound_ports.add_ipv6_only(port, kind);
        }
        Ok(())
    }

    fn free_port(&mut self) -> Result<u16> {
        for _ in EPHEMERAL_PORTS {
            self.ports += 1;
            let port = EPHEMERAL_PORTS.start + (self.ports % EPHEMERAL_PORTS.len() as u64) as u16;
            let has_it = |socket: &Socket| socket.local.ip().is_some_and(|it| it.port() == port);
            if !self.all.values().any(has_it) {
                return Ok(port);
            }
        }
        fail(Errno::EADDRNOTAVAIL)
    }

    /// Refuses an address that another socket has, unless both have agreed to share it.
    fn check_free(&self, id: SocketId, address: &Address) -> Result<()> {
        let socket = self.get(id)?;
        let conflicts = |other: &Socket| {
            let both = |option| {
                [socket, other]
                    .iter()
                    .all(|it| it.is_set(libc::SOL_SOCKET, option))
            };
            let is_listener = matches!(other.state, State::Listening { .. });
            let is_shared = both(libc::SO_REUSEPORT) || both(libc::SO_REUSEADDR) && !is_listener;
            match (address, &other.local) {
                (Address::Ip(wanted), Address::Ip(taken)) => {
                    let overlaps = other.receives(address)
                        || address::covers(wanted.ip(), socket.is_v6_only(), taken.ip());
                    other.kind == socket.kind
                        && wanted.port() == taken.port()
                        && overlaps
                        && !is_shared
                }
                _ => other.bound == *address && other.kind == socket.kind,
            }
        };
        let mut others = self.all.iter().filter(|(other, _)| **other != id);
        match others.any(|(_, other)| conflicts(other)) {
            true => fail(Errno::EADDRINUSE),
            false => Ok(()),
        }
    }

    /// The socket that takes what comes for an address. The most specific ones go first, and share by the port of the sender.
    fn receiver(
        &self,
        to: &Address,
        from: &Address,
        fits: impl Fn(&Socket) -> bool,
    ) -> Option<SocketId> {
        let mut all = Vec::from_iter(self.all.iter().filter(|it| it.1.receives(to) && fits(it.1)));
        if all.iter().any(|it| it.1.local == *to) {
            all.retain(|it| it.1.local == *to);
        }
        let turn = usize::from(from.ip().map_or(0, |it| it.port()));
        Some(*all.get(turn.checked_rem(all.len())?)?.0)
    }

    /// The Unix socket that has bound an address. Each kind has its own abstract names, but all share the paths.
    fn unix_receiver(&self, to: &Address, kind: i32) -> Result<SocketId> {
        let mut error = Errno::ECONNREFUSED;
        for (id, socket) in &self.all {
            if socket.bound != Address::None && socket.receives(to) {
                match to {
                    _ if socket.kind == kind => return Ok(*id),
                    Address::Unix(_, 1..) => error = Errno::EPROTOTYPE,
                    _ => {}
                }
            }
        }
        fail(error)
    }

    pub(crate) fn deliver(&mut self, arrival: Arrival, now: u64) {
        match arrival {
            Arrival::Connected(id) => self.end_connect(id, None, now),
            Arrival::Refused(id) => self.end_connect(id, Some(Errno::ECONNREFUSED), now),
            Arrival::Segment(id, segment) => self.receive(id, segment, now),
            Arrival::Hosts(hosts) => {
                for (sender, query) in std::mem::take(&mut self.queries) {
                    if let Some(answer) = names::answer(&query, &hosts) {
                        self.queue_datagram(
                            &sender,
                            Packet::new(answer, names::NAME_SERVER.into()),
                        );
                    }
                }
            }
            Arrival::Datagram(from, port, bytes) => {
                self.bound_ports.on_arrival(port, libc::SOCK_DGRAM);
                let to = Address::Ip((self.own_ip(), port).into());
                self.queue_datagram(&to, Packet::new(bytes, Address::Ip(from.into())));
            }
        }
    }

    /// Closes all sockets, as the end of the last process does.
    pub(crate) fn close_all(&mut self) {
        while let Some((&id, _)) = self.all.first_key_value() {
            self.close(id);
        }
    }
}
