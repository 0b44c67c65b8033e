//! Datagrams, of UDP and of Unix sockets.

use std::net::{IpAddr, SocketAddr};

use nix::errno::Errno;
use nix::libc;

use super::routing::{LOOPBACK, Reach};
use super::{Address, Packet, Peer, SendOptions, Socket, SocketId, Sockets, State, names};
use crate::linux::failure::{Result, fail};
use crate::{Departure, Header, WINDOW_BYTES};

/// The most bytes in a datagram of UDP, over IPv4 and over IPv6.
const LONGEST: [usize; 2] = [65_507, 65_527];

/// Beyond this, the oldest queries are forgotten while the name service is silent.
const MOST_QUERIES: usize = 256;

impl Socket {
    /// The hop limit and the traffic class of its datagrams to an address, and whether its own node gets a copy if that is a group.
    fn header_options(&self, to: IpAddr) -> (u8, u8, bool) {
        let (level, [unicast, multicast, class, copy]) = match to {
            IpAddr::V4(_) => (
                libc::IPPROTO_IP,
                [
                    libc::IP_TTL,
                    libc::IP_MULTICAST_TTL,
                    libc::IP_TOS,
                    libc::IP_MULTICAST_LOOP,
                ],
            ),
            IpAddr::V6(_) => (
                libc::IPPROTO_IPV6,
                [
                    libc::IPV6_UNICAST_HOPS,
                    libc::IPV6_MULTICAST_HOPS,
                    libc::IPV6_TCLASS,
                    libc::IPV6_MULTICAST_LOOP,
                ],
            ),
        };
        let hops = if to.is_multicast() {
            multicast
        } else {
            unicast
        };
        let [hops, class] = [hops, class].map(|name| self.number(level, name) as u8);
        (hops, class, !to.is_multicast() || self.is_set(level, copy))
    }
}

impl Sockets {
    /// Sets the only address that a socket sends to and hears from, or with [`Address::None`] takes it back.
    pub(crate) fn connect_datagrams(&mut self, id: SocketId, to: Address) -> Result<()> {
        let mut peer = Peer::None;
        match &to {
            Address::Ip(to) => {
                let route = self.route(id, *to, &SendOptions::default())?;
                let source = self.source(id, route.source)?;
                // One that is bound to a group goes on hearing that.
                if !self
                    .get(id)?
                    .local
                    .ip()
                    .is_some_and(|it| self.is_group(it.ip()))
                {
                    self.get_mut(id)?.local = source.into();
                }
            }
            Address::Unix(..) => {
                let receiver = self.unix_receiver(&to, libc::SOCK_DGRAM)?;
                self.check_hears(receiver, id)?;
                peer = Peer::Local(receiver);
            }
            // `getaddrinfo` tries several destinations with one socket, and aborts if the source of the first one stays.
            Address::None => {
                let socket = self.get_mut(id)?;
                socket.local = socket.bound.clone();
            }
        }
        let socket = self.get_mut(id)?;
        socket.state = match to {
            Address::None => State::Fresh,
            _ => State::Open,
        };
        (socket.remote, socket.peer) = (to, peer);
        Ok(())
    }

    /// A connected Unix socket takes datagrams from its peer only.
    fn check_hears(&self, receiver: SocketId, sender: SocketId) -> Result<()> {
        match self.get(receiver)?.peer {
            Peer::Local(peer) if peer != sender => fail(Errno::EPERM),
            _ => Ok(()),
        }
    }

    fn send_unix_datagram(
        &mut self,
        id: SocketId,
        to: Option<Address>,
        packet: Packet,
    ) -> Result<()> {
        let receiver = match (to, self.get(id)?.peer) {
            (Some(to), _) => self.unix_receiver(&to, libc::SOCK_DGRAM)?,
            (None, Peer::Local(peer)) if self.all.contains_key(&peer) => peer,
            // Linux disconnects it from a peer that is closed, and drops what that has sent.
            (None, Peer::Local(_)) => {
                self.connect_datagrams(id, Address::None)?;
                let socket = self.get_mut(id)?;
                socket.unread = 0;
                let lost = std::mem::take(&mut socket.inbox);
                (self.undelivered).extend(lost.into_iter().flat_map(|it| it.rights));
                return fail(Errno::ECONNREFUSED);
            }
            (None, _) => return fail(Errno::ENOTCONN),
        };
        self.check_hears(receiver, id)?;
        let receiver = self.get_mut(receiver)?;
        if receiver.reads_no_more {
            return fail(Errno::EPIPE);
        }
        receiver.push(packet);
        Ok(())
    }

    pub(crate) fn send_datagram(
        &mut self,
        id: SocketId,
        options: SendOptions,
        mut packet: Packet,
    ) -> Result<()> {
        let socket = self.get_mut(id)?;
        packet.from = socket.local.clone();
        if socket.is_unix() {
            return self.send_unix_datagram(id, options.to, packet);
        }
        match options.to.clone().unwrap_or_else(|| socket.remote.clone()) {
            _ if socket.family == libc::AF_NETLINK => {
                let protocol = socket.protocol;
                for answer in self.answer_netlink(protocol, packet.bytes.make_contiguous()) {
                    self.get_mut(id)?.push(Packet::new(answer, Address::None));
                }
                Ok(())
            }
            Address::Ip(to) if to.port() == 0 => fail(Errno::EINVAL),
            Address::Ip(to) if packet.bytes.len() > LONGEST[usize::from(to.is_ipv6())] => {
                fail(Errno::EMSGSIZE)
            }
            Address::Ip(to) => self.send_udp(id, to, &options, packet.bytes.into()),
            _ => fail(Errno::EDESTADDRREQ),
        }
    }

    fn send_udp(
        &mut self,
        id: SocketId,
        to: SocketAddr,
        options: &SendOptions,
        bytes: Vec<u8>,
    ) -> Result<()> {
        let route = self.route(id, to, options)?;
        let (hop_limit, traffic_class, keeps_copy) = self.get(id)?.header_options(to.ip());
        let header = Header {
            from: self.source(id, route.source)?,
            to: SocketAddr::new(to.ip(), to.port()),
            interface: route.interface,
            hop_limit: options.hop_limit.unwrap_or(hop_limit),
            traffic_class: options.traffic_class.unwrap_or(traffic_class),
        };
        match route.reach {
            Reach::Group => {
                if keeps_copy || route.interface == LOOPBACK {
                    self.queue_copies(header, &bytes);
                }
                let is_of_interface =
                    matches!(to.ip(), IpAddr::V6(ip) if ip.octets()[1] & 0xf <= 1);
                let stays = route.interface == LOOPBACK || header.hop_limit == 0 || is_of_interface;
                (self.departures).extend((!stays).then_some(Departure::Datagram(header, bytes)));
            }
            _ if to == names::NAME_SERVER => self.ask_name_service(header.from, bytes),
            Reach::Own if self.datagram_receiver(&header).is_some() => {
                self.queue_datagram(header, bytes);
            }
            Reach::Own if !self.is_foreign(to, true) => {
                // ICMP's "port unreachable", which only a connected socket hears.
                let socket = self.get_mut(id)?;
                socket.error = (socket.remote == to.into()).then_some(Errno::ECONNREFUSED);
                socket.version += u64::from(socket.error.is_some());
            }
            Reach::Own | Reach::Other => self.departures.push(Departure::Datagram(header, bytes)),
        }
        Ok(())
    }

    /// Keeps a query until the caller answers. One lookup serves the queries of a step.
    fn ask_name_service(&mut self, sender: SocketAddr, query: Vec<u8>) {
        self.queries
            .drain(..self.queries.len().saturating_sub(MOST_QUERIES));
        self.queries.push_back((sender, query));
        if !self.departures.contains(&Departure::Lookup) {
            self.departures.push(Departure::Lookup);
        }
    }

    fn datagram_receiver(&self, header: &Header) -> Option<SocketId> {
        let hears = |socket: &Socket| socket.hears(header.from);
        self.receiver(&header.to.into(), &header.from.into(), hears)
    }

    /// Gives a datagram to the socket that has its address. It has come by the interface of that address.
    pub(super) fn queue_datagram(&mut self, header: Header, bytes: Vec<u8>) {
        let interface = self.interface_with(header.to.ip());
        if let Some((id, interface)) = self.datagram_receiver(&header).zip(interface) {
            self.queue_at(
                id,
                Packet::datagram(
                    Header {
                        interface,
                        ..header
                    },
                    bytes,
                ),
            );
        }
    }

    /// A socket whose buffer is full loses the datagram.
    pub(super) fn queue_at(&mut self, id: SocketId, packet: Packet) {
        if let Some(socket) = (self.all.get_mut(&id)).filter(|it| it.unread < WINDOW_BYTES as usize)
        {
            socket.push(packet);
        }
    }

    /// The address of this node from which the answer to a datagram should come.
    pub(crate) fn answering_address(&self, header: &Header) -> IpAddr {
        let to = header.to.ip();
        let interface = self
            .interfaces()
            .get(header.interface)
            .filter(|_| self.is_group(to));
        interface.map_or(to, |it| it.address_like(to).addr())
    }

    /// Takes the next datagram, or the next packet of a `SOCK_SEQPACKET`, whole.
    pub(crate) fn take_packet(&mut self, id: SocketId, peeks: bool) -> Result<Packet> {
        let socket = self.get_mut(id)?;
        if peeks {
            let mut packet = socket.inbox.front().cloned().unwrap_or_default();
            packet.rights.clear();
            return Ok(packet);
        }
        let packet = socket.inbox.pop_front().unwrap_or_default();
        self.count_read(id, packet.bytes.len())?;
        Ok(packet)
    }
}
