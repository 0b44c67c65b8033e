//! The TCP connections of a client: one to each server for its requests, and those of its subscriptions.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use netsplit::{NodeId, OpId};
use netsplit_supervisor::{Arrival, ConnectionId, Departure, Segment, WINDOW_BYTES};

use super::{Answer, Input, Io};
use crate::text::printable;

const MOST_REDIRECTS: u32 = 5;
const MOST_RESPONSE_BYTES: usize = 64 << 20;
/// The ports of its connections begin here.
const FIRST_PORT: u16 = 40_000;

/// A server and its port.
pub(super) type Peer = (NodeId, u16);

/// The connections of a client.
///
/// It ends an operation whose connection breaks or whose time is over: as failed if nothing was sent, and else as unknown. It closes a
/// connection on which something comes that nobody waits for, since that would pass for the response to the next request.
#[derive(Clone)]
pub struct Tcp {
    port: u16,
    connections: BTreeMap<ConnectionId, Connection>,
    last_connection: ConnectionId,
    exchange: Option<Exchange>,
}

#[derive(Clone)]
struct Connection {
    peer: Peer,
    is_subscription: bool,
    /// What waits until it is open.
    unsent: Option<Vec<u8>>,
    received: Vec<u8>,
    /// The bytes that it has read and not reported to the server.
    unreported: u32,
    is_closed: bool,
}

/// The last request of an operation.
#[derive(Clone, Copy)]
struct Exchange {
    op: OpId,
    peer: Peer,
    connection: ConnectionId,
    /// Whether a server may act on any request of the operation.
    has_sent: bool,
    redirects: u32,
}

/// What a connection has received.
pub struct Received<'a> {
    /// The connection.
    pub id: ConnectionId,
    /// The server that has sent it.
    pub from: NodeId,
    /// All bytes since the last request. Of a subscription, the client removes those that it has read.
    pub bytes: &'a mut Vec<u8>,
    /// Whether the server has closed the connection.
    pub is_last: bool,
    /// Whether the connection is from [`Tcp::subscribe`]. If it breaks, the client gets no bytes and `is_last`.
    pub is_subscription: bool,
}

impl Tcp {
    /// A client of servers that listen at this port.
    pub fn new(port: u16) -> Tcp {
        Tcp {
            port,
            connections: BTreeMap::new(),
            last_connection: 0,
            exchange: None,
        }
    }

    /// Sends a request of the open operation. Further requests of the operation take the same connection, if that is still open.
    pub fn send(&mut self, bytes: impl Into<Vec<u8>>, io: &mut Io<'_>) {
        self.request(self.peer(io), false, bytes.into(), io);
    }

    /// Sends a request on a connection of its own, on which the server may go on sending after the operation has ended.
    pub fn subscribe(&mut self, bytes: impl Into<Vec<u8>>, io: &mut Io<'_>) -> ConnectionId {
        self.request(self.peer(io), true, bytes.into(), io)
    }

    /// Closes such a connection.
    pub fn unsubscribe(&mut self, id: ConnectionId, io: &mut Io<'_>) {
        self.end(id, Segment::Close, io);
    }

    /// Whether the open operation has sent its last request on this connection.
    pub(super) fn awaits(&self, id: ConnectionId, io: &Io<'_>) -> bool {
        self.open_exchange(io).is_some_and(|it| it.connection == id)
    }

    /// Whether the next request takes a connection that has been used before.
    pub(super) fn is_connected(&self, io: &Io<'_>) -> bool {
        self.connection_to(self.peer(io)).is_some()
    }

    fn connection_to(&self, peer: Peer) -> Option<ConnectionId> {
        let mut all = self.connections.iter();
        Some(
            *all.find(|(_, it)| it.peer == peer && !it.is_subscription && !it.is_closed)?
                .0,
        )
    }

    /// Sends the next request to another place, since the server has said that it has not done the last one. Returns false after too many
    /// redirects.
    pub(super) fn redirect(&mut self, peer: Peer) -> bool {
        let Some(exchange) = self.exchange.as_mut() else {
            return false;
        };
        exchange.redirects += 1;
        (exchange.peer, exchange.has_sent) = (peer, false);
        exchange.redirects <= MOST_REDIRECTS
    }

    /// Where the next request goes.
    pub(super) fn peer(&self, io: &Io<'_>) -> Peer {
        self.open_exchange(io)
            .map_or((io.server, self.port), |exchange| exchange.peer)
    }

    /// Closes the connection of the last request.
    pub fn close(&mut self, io: &mut Io<'_>) {
        if let Some(exchange) = self.exchange {
            self.end(exchange.connection, Segment::Close, io);
        }
    }

    /// Takes an input, and returns what the client has to read.
    pub fn receive(&mut self, input: Input, io: &mut Io<'_>) -> Option<Received<'_>> {
        self.connections.retain(|_, it| !it.is_closed);
        let (id, segment) = match input {
            Input::Arrival(Arrival::Segment(id, segment)) => (id, segment),
            Input::Arrival(Arrival::Connected(id)) => {
                let bytes = self.connections.get_mut(&id)?.unsent.take()?;
                self.write(id, bytes, io);
                return None;
            }
            Input::Arrival(Arrival::Refused(id)) => {
                return self.lose(id, "refused the connection", io);
            }
            Input::Timeout(why) => return self.lose(self.open_exchange(io)?.connection, &why, io),
            _ => return None,
        };
        let is_awaited = self.awaits(id, io);
        let connection = self.connections.get_mut(&id)?;
        let departures = &mut io.effects.departures;
        let mut report = |bytes| departures.push(Departure::Segment(id, Segment::Window(bytes)));
        match segment {
            Segment::Window(_) => return None,
            Segment::Probe => {
                report(0);
                return None;
            }
            _ if !is_awaited && !connection.is_subscription => return self.lose(id, "", io),
            Segment::Reset => return self.lose(id, "reset the connection", io),
            Segment::Data(bytes) => {
                connection.received.extend(&bytes);
                connection.unreported += bytes.len() as u32;
                if connection.unreported >= WINDOW_BYTES / 2 {
                    report(std::mem::take(&mut connection.unreported));
                }
                if connection.received.len() > MOST_RESPONSE_BYTES {
                    let (server, bytes) = (connection.peer.0, printable(&connection.received, 200));
                    let text = format!("{server} answered `{bytes}`, and it does not end");
                    io.end(Answer::Invalid, text);
                }
            }
            // The client can still end the operation in another way, with the bytes that it has.
            _ => self.give_up(id, "closed the connection", io),
        }
        self.connections.get_mut(&id).map(|it| it.received(id))
    }

    fn open_exchange(&self, io: &Io<'_>) -> Option<Exchange> {
        let (op, _) = io.open?;
        self.exchange.filter(|exchange| exchange.op == op)
    }

    fn request(
        &mut self,
        peer: Peer,
        is_subscription: bool,
        bytes: Vec<u8>,
        io: &mut Io<'_>,
    ) -> ConnectionId {
        io.effects.sent = Some(printable(bytes.trim_ascii_end(), 300));
        let existing = self.connection_to(peer).filter(|_| !is_subscription);
        let id = existing.unwrap_or_else(|| self.connect(peer, is_subscription, io));
        if let Some((op, _)) = io.open {
            io.effects.receiver = Some(peer.0);
            let earlier = self.open_exchange(io);
            self.exchange = Some(Exchange {
                op,
                peer,
                connection: id,
                has_sent: earlier.is_some_and(|it| it.has_sent),
                redirects: earlier.map_or(0, |it| it.redirects),
            });
            // The operation goes on, even if its last connection has just been closed.
            io.effects.answer = None;
        }
        match self
            .connections
            .get_mut(&id)
            .map(|it| (&mut it.unsent, &mut it.received))
        {
            Some((Some(unsent), _)) => unsent.extend(bytes),
            Some((None, received)) => {
                received.clear();
                self.write(id, bytes, io);
            }
            None => {}
        }
        id
    }

    fn connect(&mut self, peer: Peer, is_subscription: bool, io: &mut Io<'_>) -> ConnectionId {
        self.last_connection += 1;
        let id = self.last_connection;
        let from = SocketAddr::from(([0; 4], FIRST_PORT + (id % 20_000) as u16));
        let to = SocketAddr::from((io.nodes[&peer.0].address, peer.1));
        io.effects.departures.push(Departure::Connect(id, from, to));
        let connection = Connection {
            peer,
            is_subscription,
            unsent: Some(Vec::new()),
            received: Vec::new(),
            unreported: 0,
            is_closed: false,
        };
        self.connections.insert(id, connection);
        id
    }

    fn write(&mut self, id: ConnectionId, bytes: Vec<u8>, io: &mut Io<'_>) {
        // In some protocols the server speaks first.
        if bytes.is_empty() {
            return;
        }
        if let Some(exchange) = self.exchange.as_mut().filter(|it| it.connection == id) {
            exchange.has_sent = true;
        }
        let departure = Departure::Segment(id, Segment::Data(bytes));
        io.effects.departures.push(departure);
    }

    fn end(&mut self, id: ConnectionId, segment: Segment, io: &mut Io<'_>) {
        if let Some(connection) = self.connections.get_mut(&id).filter(|it| !it.is_closed) {
            connection.is_closed = true;
            io.effects.departures.push(Departure::Segment(id, segment));
        }
    }

    /// Ends a connection, and the operation if that waits for it.
    fn give_up(&mut self, id: ConnectionId, why: &str, io: &mut Io<'_>) {
        let is_open = self
            .connections
            .get(&id)
            .is_some_and(|it| it.unsent.is_none());
        self.end(
            id,
            if is_open {
                Segment::Close
            } else {
                Segment::Reset
            },
            io,
        );
        if let Some(exchange) = self.open_exchange(io).filter(|it| it.connection == id) {
            let (server, port) = exchange.peer;
            io.give_up(exchange.has_sent, format_args!("{server}:{port} {why}"));
        }
    }

    /// Gives up a connection whose bytes may be incomplete.
    fn lose(&mut self, id: ConnectionId, why: &str, io: &mut Io<'_>) -> Option<Received<'_>> {
        self.give_up(id, why, io);
        let connection = self.connections.get_mut(&id)?;
        connection.received.clear();
        connection.is_subscription.then(|| connection.received(id))
    }
}

impl Connection {
    fn received(&mut self, id: ConnectionId) -> Received<'_> {
        Received {
            id,
            from: self.peer.0,
            bytes: &mut self.received,
            is_last: self.is_closed,
            is_subscription: self.is_subscription,
        }
    }
}

impl Received<'_> {
    /// The server and the beginning of its bytes, for [`Io::end`].
    pub fn text(&self) -> String {
        let bytes = printable(self.bytes.trim_ascii_end(), 200);
        format!("{} answered `{bytes}`", self.from)
    }
}

/// The server and the port that `host:port` names.
pub(super) fn locate(authority: &str, io: &Io<'_>) -> Option<Peer> {
    let (host, port) = authority.rsplit_once(':').unwrap_or((authority, "80"));
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>().ok();
    let has_address = |own: [IpAddr; 2]| address.is_some_and(|address| own.contains(&address));
    let mut servers = io.nodes.values().filter(|node| !node.id.is_client());
    let server = servers.find(|node| {
        node.id.is_called(host) || has_address([node.address.into(), node.address6.into()])
    })?;
    Some((server.id, port.parse().ok()?))
}

#[cfg(test)]
mod tests;
