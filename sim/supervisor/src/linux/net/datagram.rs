//! Datagrams, of UDP and of Unix sockets.

use std::net::SocketAddrV4;

use nix::errno::Errno;
use nix::libc;

use super::{Address, Packet, Peer, Socket, SocketId, Sockets, State, names};
use crate::linux::failure::{Result, fail};
use crate::{Departure, WINDOW_BYTES};

/// The most bytes in a datagram of UDP.
const LONGEST: usize = 65_507;

/// Beyond this, the oldest queries are forgotten while the name service is silent.
const MOST_QUERIES: usize = 256;

impl Sockets {
    /// Sets the only address that a socket sends to and hears from, or with [`Address::None`] takes it back.
    pub(crate) fn connect_datagrams(&mut self, id: SocketId, to: Address) -> Result<()> {
        let mut peer = Peer::None;
        match &to {
            Address::Ip(to) => {
                self.route(id, to.ip())?;
                self.get_mut(id)?.local = self.source(id, to.ip())?.into();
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
        to: Option<Address>,
        mut packet: Packet,
    ) -> Result<()> {
        let socket = self.get_mut(id)?;
        packet.from = socket.local.clone();
        if socket.is_unix() {
            return self.send_unix_datagram(id, to, packet);
        }
        match to.unwrap_or_else(|| socket.remote.clone()) {
            _ if socket.family == libc::AF_NETLINK => {
                let protocol = socket.protocol;
                for answer in self.answer_netlink(protocol, packet.bytes.make_contiguous()) {
                    self.get_mut(id)?.push(Packet::new(answer, Address::None));
                }
                Ok(())
            }
            Address::Ip(to) if to.port() == 0 => fail(Errno::EINVAL),
            Address::Ip(_) if packet.bytes.len() > LONGEST => fail(Errno::EMSGSIZE),
            Address::Ip(to) => {
                let node = self.route(id, to.ip())?;
                let from = self.source(id, to.ip())?;
                packet.from = from.into();
                if let Some(ip) = node {
                    let to = SocketAddrV4::new(ip, to.port());
                    let datagram = Departure::Datagram(from.port(), to, packet.bytes.into());
                    self.departures.push(datagram);
                } else if to == names::NAME_SERVER {
                    self.ask_name_service(from.into(), packet.bytes.into());
                } else if !self.queue_datagram(&to.into(), packet) {
                    // ICMP's "port unreachable", which only a connected socket hears.
                    let socket = self.get_mut(id)?;
                    socket.error = (socket.remote == to.into()).then_some(Errno::ECONNREFUSED);
                    socket.version += u64::from(socket.error.is_some());
                }
                Ok(())
            }
            _ => fail(Errno::EDESTADDRREQ),
        }
    }

    /// Keeps a query until the caller answers. One lookup serves the queries of a step.
    fn ask_name_service(&mut self, sender: Address, query: Vec<u8>) {
        self.queries
            .drain(..self.queries.len().saturating_sub(MOST_QUERIES));
        self.queries.push_back((sender, query));
        if !self.departures.contains(&Departure::Lookup) {
            self.departures.push(Departure::Lookup);
        }
    }

    /// Returns whether a socket has the address. One whose buffer is full loses the datagram.
    pub(super) fn queue_datagram(&mut self, to: &Address, packet: Packet) -> bool {
        let hears = |it: &Socket| {
            it.is_datagram() && (it.remote == Address::None || it.remote == packet.from)
        };
        let receiver = self.receiver(to, &packet.from, hears);
        let Some(socket) = receiver.and_then(|id| self.all.get_mut(&id)) else {
            return false;
        };
        if socket.unread < WINDOW_BYTES as usize {
            socket.push(packet);
        }
        true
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
