//! All sockets of a process.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::task::Waker;

use hashbrown::{HashMap, HashSet};
use netsplit::{CloseReason, NodeId, StreamId};
use rustc_hash::FxBuildHasher;

use super::address::{address_of, destination, local_source, node_at, receives};
use super::connection::{Connection, ConnectionId, Peer, Phase};
use crate::errno::os_error;
use crate::message::Message;
use crate::slots::Slots;
use crate::splitmix::Random;

/// Connections that a listener has not accepted yet, as in Linux (`net.core.somaxconn`).
const MAX_BACKLOG: usize = 4096;
/// Datagrams that a socket has not received yet.
const MAX_DATAGRAMS: usize = 1024;
/// Bytes of those datagrams from which on further ones are dropped, as in Linux (`net.core.rmem_default`).
const MAX_DATAGRAM_BYTES: usize = 212_992;
/// First port for sockets that ask for none.
const FIRST_FREE_PORT: u16 = 49152;

/// Call of the process into the network, carried out when its step ends.
pub(crate) enum Call {
    Open(ConnectionId, NodeId, u16),
    Push(StreamId, Message),
    Close(StreamId),
    Send(NodeId, Message),
}

/// Listening TCP socket.
pub(crate) struct Listener {
    ip: IpAddr,
    pub(crate) backlog: VecDeque<ConnectionId>,
    pub(crate) waiting: Vec<Waker>,
}

impl Listener {
    pub(crate) fn new(ip: IpAddr) -> Listener {
        Listener {
            ip,
            backlog: VecDeque::new(),
            waiting: Vec::new(),
        }
    }
}

/// UDP socket.
pub(crate) struct Datagrams {
    ip: IpAddr,
    /// Connected address. Datagrams from other addresses are dropped when they arrive.
    pub(crate) peer: Option<SocketAddr>,
    pub(crate) received: VecDeque<(SocketAddr, Vec<u8>)>,
    pub(crate) waiting: Vec<Waker>,
}

impl Datagrams {
    pub(crate) fn new(ip: IpAddr) -> Datagrams {
        Datagrams {
            ip,
            peer: None,
            received: VecDeque::new(),
            waiting: Vec::new(),
        }
    }
}

/// All sockets of a process.
pub(crate) struct Network {
    me: NodeId,
    servers: HashSet<NodeId, FxBuildHasher>,
    client_count: u32,
    pub(crate) connections: Slots<Connection>,
    streams: HashMap<StreamId, ConnectionId, FxBuildHasher>,
    pub(crate) listeners: BTreeMap<u16, Listener>,
    pub(crate) datagrams: BTreeMap<u16, Datagrams>,
    /// Own port and remote address of each connection that this process has started.
    outgoing: BTreeSet<(u16, SocketAddr)>,
    last_port: u16,
    pub(crate) calls: Vec<Call>,
}

fn error(kind: ErrorKind, text: String) -> io::Error {
    io::Error::new(kind, text)
}

impl Network {
    /// A network without sockets. The seed chooses the first ephemeral port.
    pub(crate) fn new(me: NodeId, servers: &[NodeId], client_count: u32, seed: u64) -> Network {
        Network {
            me,
            servers: servers.iter().copied().collect(),
            client_count,
            connections: Slots::default(),
            streams: HashMap::default(),
            listeners: BTreeMap::new(),
            datagrams: BTreeMap::new(),
            outgoing: BTreeSet::new(),
            last_port: FIRST_FREE_PORT + seed as u16 % (u16::MAX - FIRST_FREE_PORT),
            calls: Vec::new(),
        }
    }

    /// Next ephemeral port that no socket is bound to, and that no connection to `peer` has.
    fn free_port(&mut self, peer: Option<SocketAddr>) -> io::Result<u16> {
        for _ in FIRST_FREE_PORT..=u16::MAX {
            self.last_port = self.last_port.checked_add(1).unwrap_or(FIRST_FREE_PORT);
            let port = self.last_port;
            if !self.listeners.contains_key(&port)
                && !self.datagrams.contains_key(&port)
                && peer.is_none_or(|peer| !self.outgoing.contains(&(port, peer)))
            {
                return Ok(port);
            }
        }
        let kind = peer.map_or(ErrorKind::AddrInUse, |_| ErrorKind::AddrNotAvailable);
        Err(error(
            kind,
            format!("all ports from {FIRST_FREE_PORT} on are in use"),
        ))
    }

    /// Address for a socket that is bound to `wanted`.
    pub(crate) fn bind(&mut self, wanted: SocketAddr) -> io::Result<SocketAddr> {
        let ip = wanted.ip();
        if !ip.is_unspecified() && !ip.is_loopback() && node_at(ip) != Some(self.me) {
            let own = address_of(self.me);
            let text = format!(
                "{ip} is not an address of {}: bind 0.0.0.0 or {own}",
                self.me
            );
            return Err(error(ErrorKind::AddrNotAvailable, text));
        }
        let port = match wanted.port() {
            0 => self.free_port(None)?,
            port => port,
        };
        Ok(SocketAddr::new(ip, port))
    }

    /// Address for a TCP socket that is bound to `wanted`.
    pub(crate) fn bind_tcp(&mut self, wanted: SocketAddr) -> io::Result<SocketAddr> {
        let address = self.bind(wanted)?;
        if self.listeners.contains_key(&address.port()) {
            return Err(os_error(ErrorKind::AddrInUse));
        }
        Ok(address)
    }

    /// Node at an address.
    fn node(&self, address: SocketAddr) -> io::Result<NodeId> {
        let ip = address.ip();
        if ip.is_loopback() || ip.is_unspecified() {
            return Ok(self.me);
        }
        let node = node_at(ip).filter(|node| {
            self.servers.contains(node) || node.is_client() && node.number() <= self.client_count
        });
        node.ok_or_else(|| {
            let text = format!("no node has the address {ip}");
            error(ErrorKind::HostUnreachable, text)
        })
    }

    /// Node that a socket with the address `from` reaches at `to`.
    pub(crate) fn route(&self, from: SocketAddr, to: SocketAddr) -> io::Result<NodeId> {
        let node = self.node(to)?;
        if node != self.me && from.ip().is_loopback() {
            let text =
                format!("a socket that is bound to {from} cannot reach {node}: bind 0.0.0.0");
            return Err(error(ErrorKind::InvalidInput, text));
        }
        Ok(node)
    }

    /// Source address of what a socket that is bound to no interface sends to `to`.
    pub(crate) fn source(&self, to: SocketAddr) -> IpAddr {
        match self.node(to) {
            Ok(node) if node == self.me => local_source(to.ip()),
            _ => address_of(self.me),
        }
    }

    /// Listener that accepts connections to an address of this node.
    fn listener(&mut self, to: SocketAddr) -> Option<&mut Listener> {
        let listener = self.listeners.get_mut(&to.port());
        listener.filter(|listener| receives(listener.ip, to.ip()))
    }

    /// Starts a connection, from a free port if `from_port` is 0.
    pub(crate) fn connect(&mut self, from_port: u16, to: SocketAddr) -> io::Result<ConnectionId> {
        let node = self.node(to)?;
        let to = if node == self.me { destination(to) } else { to };
        let port = match from_port {
            0 => self.free_port(Some(to))?,
            port if self.outgoing.contains(&(port, to)) => {
                return Err(ErrorKind::AddrNotAvailable.into());
            }
            port => port,
        };
        if node == self.me && self.listener(to).is_none() {
            return Err(os_error(ErrorKind::ConnectionRefused));
        }
        self.outgoing.insert((port, to));
        if node == self.me {
            return Ok(self.connect_locally(to, port));
        }
        let local = SocketAddr::new(address_of(self.me), port);
        let peer = Peer::Remote(node, None);
        let id = self
            .connections
            .insert(Connection::new(peer, Phase::Connecting, local, to));
        self.calls.push(Call::Open(id, node, to.port()));
        Ok(id)
    }

    fn connect_locally(&mut self, to: SocketAddr, port: u16) -> ConnectionId {
        let local = SocketAddr::new(local_source(to.ip()), port);
        let mut near = Connection::new(Peer::None, Phase::Open, local, to);
        let mut far = Connection::new(Peer::None, Phase::Open, to, local);
        (near.credit, far.credit) = (u32::MAX, u32::MAX);
        let (near, far) = (self.connections.insert(near), self.connections.insert(far));
        for (one, other) in [(near, far), (far, near)] {
            if let Some(connection) = self.connections.get_mut(one) {
                connection.peer = Peer::Local(other);
            }
        }
        self.queue_for_accept(far, to);
        near
    }

    /// Queues a new connection at the listener of its address; without one it is reset.
    fn queue_for_accept(&mut self, id: ConnectionId, to: SocketAddr) {
        match self.listener(to) {
            Some(listener) if listener.backlog.len() < MAX_BACKLOG => {
                listener.backlog.push_back(id);
                listener.waiting.drain(..).for_each(Waker::wake);
            }
            _ => self.remove(id),
        }
    }

    /// Sends a message of a connection.
    pub(crate) fn push(&mut self, id: ConnectionId, message: Message) {
        if let Some(connection) = self.connections.get(id) {
            self.push_to(connection.peer, message);
        }
    }

    /// Sends a message to the other end of a connection.
    #[inline]
    pub(crate) fn push_to(&mut self, peer: Peer, message: Message) {
        match peer {
            // `extend` builds the call in its place, and `push` would build it on the stack first.
            Peer::Remote(_, Some(stream)) => {
                let call = std::iter::once_with(|| Call::Push(stream, message));
                self.calls.extend(call);
            }
            Peer::Local(other) => self.receive(other, message),
            Peer::Remote(_, None) | Peer::None => {}
        }
    }

    /// Sends data. Half of the time it joins a write to the same stream that directly precedes it in this step.
    #[inline]
    pub(crate) fn push_or_join(&mut self, peer: Peer, data: Vec<u8>, random: &mut Random) {
        crate::callers::note("send");
        if let Some(Call::Push(last, Message::Data(earlier))) = self.calls.last_mut()
            && matches!(peer, Peer::Remote(_, Some(stream)) if stream == *last)
            && random.one_in(2)
        {
            earlier.extend(data);
        } else {
            self.push_to(peer, Message::Data(data));
        }
    }

    /// Says that no more data follows.
    pub(crate) fn finish(&mut self, id: ConnectionId) {
        if let Some(connection) = self.connections.get_mut(id)
            && !std::mem::replace(&mut connection.has_finished, true)
        {
            connection.writer.wake();
            self.push(id, Message::Finish);
        }
    }

    /// Ends a connection that no handle is left of. If data was not read, the peer gets an error in place of the end, as from a
    /// reset.
    pub(crate) fn close(&mut self, id: ConnectionId, random: &mut Random) {
        if self.connections.get(id).is_some_and(Connection::has_unread) {
            self.drop_unsent(id, random);
        } else {
            self.finish(id);
        }
        self.remove(id);
    }

    /// Forgets a connection. Its peer sees a reset, unless it was finished.
    fn remove(&mut self, id: ConnectionId) {
        let Some(connection) = self.connections.remove(id) else {
            return;
        };
        self.outgoing
            .remove(&(connection.local.port(), connection.remote));
        if !connection.has_finished {
            self.push_to(connection.peer, Message::Reset);
        }
        match connection.peer {
            Peer::Remote(_, Some(stream)) => {
                self.streams.remove(&stream);
                self.calls.push(Call::Close(stream));
            }
            Peer::Local(other) => self.peer_closed(other, CloseReason::Finished),
            // A stream is not opened for a connection that is gone by the end of the step.
            Peer::Remote(_, None) | Peer::None => {}
        }
    }

    pub(crate) fn close_listener(&mut self, port: u16) {
        if let Some(listener) = self.listeners.remove(&port) {
            listener.backlog.into_iter().for_each(|id| self.remove(id));
        }
    }

    /// Opens the stream of a connection, unless that is gone.
    pub(crate) fn open(&mut self, id: ConnectionId, open: impl FnOnce() -> StreamId) {
        if let Some(connection) = self.connections.get_mut(id) {
            let stream = open();
            connection.peer = Peer::Remote(stream.to, Some(stream));
            self.streams.insert(stream, id);
        }
    }

    /// A stream is open.
    pub(crate) fn opened(&mut self, stream: StreamId, credit: u32) {
        if stream.opener == self.me {
            if let Some(connection) = self.connection(stream) {
                connection.credit = credit;
            }
            return;
        }
        let [local, remote] = [self.me, stream.opener].map(|node| (address_of(node), 0).into());
        let peer = Peer::Remote(stream.opener, Some(stream));
        let mut connection = Connection::new(peer, Phase::Accepting, local, remote);
        connection.credit = credit;
        let id = self.connections.insert(connection);
        self.streams.insert(stream, id);
        let listeners = self.listeners.iter();
        let reachable = listeners.filter(|(_, listener)| receives(listener.ip, local.ip()));
        let ports = reachable.map(|(port, _)| *port).collect();
        self.push(id, Message::Listening(ports));
    }

    pub(crate) fn connection(&mut self, stream: StreamId) -> Option<&mut Connection> {
        let id = self.streams.get(&stream)?;
        self.connections.get_mut(*id)
    }

    #[inline]
    pub(crate) fn arrived(&mut self, stream: StreamId, message: Message) {
        let Some(id) = self.streams.get(&stream).copied() else {
            return;
        };
        match (message, self.connections.get_mut(id)) {
            // The common case, which needs no call.
            (Message::Data(data), Some(connection)) => connection.receive(data),
            (message, _) => self.receive(id, message),
        }
    }

    fn receive(&mut self, id: ConnectionId, message: Message) {
        let Some(connection) = self.connections.get_mut(id) else {
            return;
        };
        match message {
            Message::Data(data) => connection.receive(data),
            Message::Finish => {
                connection.is_finished = true;
                connection.reader.wake();
            }
            Message::Reset => connection.fail(ErrorKind::ConnectionReset),
            Message::Window(bytes) => {
                connection.peer_room += bytes;
                // No network returns the credit of a connection within the process.
                if let Peer::Local(_) = connection.peer {
                    connection.credit += bytes;
                }
                connection.writer.wake();
            }
            Message::Listening(ports) => {
                let (from, to) = (connection.local.port(), connection.remote.port());
                if !ports.contains(&to) {
                    return connection.fail(ErrorKind::ConnectionRefused);
                }
                connection.phase = Phase::Open;
                connection.wake();
                self.push(id, Message::Connect { from, to });
            }
            Message::Connect { from, to } => {
                connection.phase = Phase::Open;
                connection.local.set_port(to);
                connection.remote.set_port(from);
                let local = connection.local;
                self.queue_for_accept(id, local);
            }
            // The world gives streams no datagrams.
            Message::Datagram { .. } => {}
        }
    }

    pub(crate) fn credited(&mut self, stream: StreamId, bytes: u32) {
        if let Some(connection) = self.connection(stream) {
            connection.credit += bytes;
            connection.writer.wake();
        }
    }

    pub(crate) fn closed(&mut self, stream: StreamId, why: CloseReason) {
        if let Some(id) = self.streams.remove(&stream) {
            self.peer_closed(id, why);
        }
    }

    fn peer_closed(&mut self, id: ConnectionId, why: CloseReason) {
        if let Some(connection) = self.connections.get_mut(id) {
            connection.peer = Peer::None;
            // The kernel of a process that was killed has closed its socket.
            connection.is_finished |= why == CloseReason::Finished
                && connection.phase == Phase::Open
                && connection.error.is_none();
            connection.fail(match why {
                CloseReason::Refused => ErrorKind::ConnectionRefused,
                // Further writes fail, since the peer no longer reads.
                CloseReason::Finished if connection.is_finished => ErrorKind::BrokenPipe,
                CloseReason::Finished | CloseReason::Reset => ErrorKind::ConnectionReset,
            });
            if connection.phase == Phase::Accepting {
                self.connections.remove(id);
            }
        }
    }

    /// Sends a datagram.
    pub(crate) fn send(
        &mut self,
        mut from: SocketAddr,
        to: SocketAddr,
        data: &[u8],
    ) -> io::Result<()> {
        crate::callers::note("send");
        let (node, data) = (self.route(from, to)?, data.to_vec());
        if node == self.me {
            let to = destination(to);
            if from.ip().is_unspecified() {
                from.set_ip(local_source(to.ip()));
            }
            self.queue_datagram(from, to, data);
        } else {
            let (from, to) = (from.port(), to.port());
            let message = Message::Datagram { from, to, data };
            self.calls.push(Call::Send(node, message));
        }
        Ok(())
    }

    /// A datagram has arrived from another node.
    pub(crate) fn delivered(&mut self, node: NodeId, message: Message) {
        if let Message::Datagram { from, to, data } = message {
            let (from, to) = ((address_of(node), from), (address_of(self.me), to));
            self.queue_datagram(from.into(), to.into(), data);
        }
    }

    /// Queues a datagram at the socket of its address; without one it is lost.
    fn queue_datagram(&mut self, from: SocketAddr, to: SocketAddr, data: Vec<u8>) {
        if let Some(socket) = self.datagrams.get_mut(&to.port())
            && receives(socket.ip, to.ip())
            && socket.peer.is_none_or(|peer| peer == from)
            && socket.received.len() < MAX_DATAGRAMS
            && socket.received.iter().map(|it| it.1.len()).sum::<usize>() < MAX_DATAGRAM_BYTES
        {
            socket.received.push_back((from, data));
            socket.waiting.drain(..).for_each(Waker::wake);
        }
    }
}
