//! A guest's place on its caller's network, and what passes between the two.

use std::net::{Ipv4Addr, SocketAddrV4};

/// The bytes of a connection that may be sent and not yet read. [`Segment::Window`] makes room again.
pub const WINDOW_BYTES: u32 = 256 << 10;

/// A connection, by a number that the guest has chosen. Numbers are not used twice in one life.
pub type ConnectionId = u64;

/// Hosts, each with its address and its names. They may share a name.
pub type Hosts = Vec<(Ipv4Addr, Vec<String>)>;

/// The place of a guest on its caller's network.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Network {
    /// Its own address. That and 127.0.0.0/8 lead to itself, and all others with the same first byte to the caller.
    pub address: Ipv4Addr,
}

impl Network {
    /// The network in which the guest has this address.
    pub fn new(address: Ipv4Addr) -> Self {
        Self { address }
    }
}

/// What one end of a TCP connection tells the other. The caller keeps segments in order.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Segment {
    /// Bytes of the stream. They may be cut and joined on their way.
    Data(Vec<u8>),
    /// So many more bytes have been read.
    Window(u32),
    /// A keepalive, which any segment answers.
    Probe,
    /// No more bytes follow, but the sender still reads.
    Finish,
    /// No more bytes follow, and the sender has closed its socket. It is the last segment.
    Close,
    /// The connection is broken. It is the last segment.
    Reset,
}

/// What a guest sends to other nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Departure {
    /// It asks for a connection from this port of its own. The answer is [`Arrival::Connected`] or [`Arrival::Refused`].
    Connect(ConnectionId, u16, SocketAddrV4),
    /// A segment of a connection.
    Segment(ConnectionId, Segment),
    /// A UDP datagram from this port of its own.
    Datagram(u16, SocketAddrV4, Vec<u8>),
    /// It looks a name up. The answer is [`Arrival::Hosts`], if there is any.
    Lookup,
}

/// What a guest gets from other nodes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Arrival {
    /// The connection that it has asked for is open.
    Connected(ConnectionId),
    /// Nobody listens there.
    Refused(ConnectionId),
    /// A segment of a connection.
    Segment(ConnectionId, Segment),
    /// A UDP datagram for this port of its own.
    Datagram(SocketAddrV4, u16, Vec<u8>),
    /// What the name service knows. It answers all lookups so far.
    Hosts(Hosts),
}
