//! The sockets of a guest. They exist in the supervisor only: what is for another node waits here for the caller.
//!
//! Connections within the node and to others are the same but for their [`Peer`]. There is no send buffer: a socket may write while
//! its peer has room, and the caller holds what is on its way.

mod address;
mod datagram;
mod groups;
mod names;
mod netlink;
mod routing;
mod socket;
mod stream;
mod tables;
mod timeouts;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::{IpAddr, SocketAddr};
use std::rc::Rc;

use nix::errno::Errno;
use nix::libc;

use super::failure::{Result, fail};
use super::objects::ObjectId;
use crate::{Arrival, Binding, Departure, Header, Interface, Network};

pub(crate) use address::{Address, as_ipv6};
pub(crate) use groups::{Filter, GroupRequest};
pub(crate) use names::{SERVER_USER, system_files};
pub(crate) use routing::SendOptions;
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
    /// Without one, a guest has socket pairs only. Its interfaces begin with `lo`.
    pub(crate) network: Option<Rc<Network>>,
    /// Counts the ephemeral ports, from a random one.
    ports: u64,
    /// No keepalive or timeout is due before this time.
    pub(crate) next_deadline: u64,
    /// The sockets that have sent bytes which may not have arrived.
    sending: BTreeSet<SocketId>,
    /// The queries that wait for the name service, each with its sender.
    queries: VecDeque<(SocketAddr, Vec<u8>)>,
    /// The bindings of other guests with the same interfaces.
    pub(crate) foreign: Vec<Binding>,
    pub(crate) departures: Vec<Departure>,
    /// Objects that were on their way to a socket that is closed.
    pub(crate) undelivered: Vec<ObjectId>,
}

impl Sockets {
    pub(crate) fn join(&mut self, network: &Network, draw: u64) {
        let mut network = network.clone();
        network
            .interfaces
            .insert(routing::LOOPBACK, Interface::loopback());
        (self.network, self.ports) = (Some(Rc::new(network)), draw >> 32);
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

    /// The address from which a socket sends, with this source. It gets a port if it has none.
    fn source(&mut self, id: SocketId, ip: IpAddr) -> Result<SocketAddr> {
        Ok(SocketAddr::new(ip, self.bind_anywhere(id)?.port()))
    }

    pub(crate) fn bindings(&self) -> Vec<Binding> {
        let open = (self.all.values()).filter(|it| it.is_datagram() || it.is_listening());
        Vec::from_iter(open.filter_map(|it| Some(it.binding(it.local.ip()?))))
    }

    /// Whether another guest with the same interfaces takes what is sent to an address.
    fn is_foreign(&self, to: SocketAddr, is_datagram: bool) -> bool {
        self.foreign.iter().any(|it| it.takes(to, is_datagram))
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
        if let Address::Ip(wanted) = &mut address {
            let (socket, ip) = (self.get(id)?, wanted.ip());
            if ip.is_ipv4() && socket.is_v6_only()
                || ip.is_ipv6() && ip.is_multicast() && !socket.is_datagram()
            {
                return fail(Errno::EINVAL);
            }
            if !ip.is_unspecified() && self.interface_with(ip).is_none() && !self.is_group(ip) {
                return fail(Errno::EADDRNOTAVAIL);
            }
            if wanted.port() == 0 {
                wanted.set_port(self.free_port()?);
            }
        }
        self.check_free(id, &address)?;
        let socket = self.get_mut(id)?;
        if address
            .ip()
            .is_some_and(|it| it.is_ipv6() && !it.ip().is_unspecified())
        {
            let option = (libc::IPPROTO_IPV6, libc::IPV6_V6ONLY);
            socket.options.insert(option, 1_i32.to_le_bytes().to_vec());
        }
        (socket.local, socket.bound) = (address.clone(), address);
        Ok(())
    }

    fn free_port(&mut self) -> Result<u16> {
        for _ in EPHEMERAL_PORTS {
            self.ports += 1;
            let port = EPHEMERAL_PORTS.start + (self.ports % EPHEMERAL_PORTS.len() as u64) as u16;
            let has_it = |socket: &Socket| socket.local.ip().is_some_and(|it| it.port() == port);
            let is_foreign = self.foreign.iter().any(|it| it.address.port() == port);
            if !is_foreign && !self.all.values().any(has_it) {
                return Ok(port);
            }
        }
        fail(Errno::EADDRNOTAVAIL)
    }

    /// Refuses an address that another socket has, unless both have agreed to share it.
    fn check_free(&self, id: SocketId, address: &Address) -> Result<()> {
        let socket = self.get(id)?;
        let mut others = self.all.iter().filter(|it| *it.0 != id).map(|it| it.1);
        let is_taken = match address.ip().map(|wanted| socket.binding(wanted)) {
            Some(wanted) => {
                let at_port = |other: &Socket| {
                    let taken = other
                        .local
                        .ip()
                        .filter(|it| it.port() == wanted.address.port());
                    Some(other.binding(taken?))
                };
                let mut taken = others
                    .filter_map(at_port)
                    .chain(self.foreign.iter().copied());
                taken.any(|other| {
                    let overlaps = other.takes(wanted.address, wanted.is_datagram)
                        || wanted.takes(other.address, other.is_datagram);
                    overlaps && !(0..2).any(|it| wanted.reuses[it] && other.reuses[it])
                })
            }
            None => others.any(|other| other.bound == *address && other.kind == socket.kind),
        };
        match is_taken {
            true => fail(Errno::EADDRINUSE),
            false => Ok(()),
        }
    }

    /// The socket that takes what comes for an address. The most specific ones go first. With `SO_REUSEPORT` they share by the port
    /// of the sender, and otherwise the newest takes all.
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
        let (newest, socket) = all.last()?;
        if !socket.is_set(libc::SOL_SOCKET, libc::SO_REUSEPORT) {
            return Some(**newest);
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
                        self.queue_datagram(Header::new(names::NAME_SERVER, sender), answer);
                    }
                }
            }
            Arrival::Datagram(header, bytes) if self.is_group(header.to.ip()) => {
                self.queue_copies(header, &bytes);
            }
            Arrival::Datagram(header, bytes) => self.queue_datagram(header, bytes),
        }
    }

    /// Closes all sockets, as the end of the last process does.
    pub(crate) fn close_all(&mut self) {
        while let Some((&id, _)) = self.all.first_key_value() {
            self.close(id);
        }
    }
}
