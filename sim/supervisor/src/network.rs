//! A guest's place on its caller's network, and what passes between the two.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use ipnet::{IpNet, Ipv4Net, Ipv6Net};

/// The bytes of a connection that may be sent and not yet read. [`Segment::Window`] makes room again.
pub const WINDOW_BYTES: u32 = 256 << 10;

/// A connection, by a number that the guest has chosen. Numbers are not used twice in one life.
pub type ConnectionId = u64;

/// Addresses, each with its names. They may share a name.
pub type Hosts = Vec<(IpAddr, Vec<String>)>;

/// A network interface of a guest.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Interface {
    /// Its name, such as `eth0`.
    pub name: String,
    /// Its address, with the length of the prefix of its subnet.
    pub ipv4: Ipv4Net,
    /// The same for IPv6.
    pub ipv6: Ipv6Net,
}

impl Interface {
    /// Whether this is one of its two addresses.
    pub fn has(&self, ip: IpAddr) -> bool {
        self.address_like(ip).addr() == ip
    }

    /// Its address in the family of `ip`.
    pub fn address_like(&self, ip: IpAddr) -> IpNet {
        match ip {
            IpAddr::V4(_) => self.ipv4.into(),
            IpAddr::V6(_) => self.ipv6.into(),
        }
    }
}

/// The place of a guest on its caller's network.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Network {
    /// Its interfaces beside `lo`. Their addresses lead to itself, and the others of their subnets to the caller.
    pub interfaces: Vec<Interface>,
    /// Further subnets that lead to the caller, by the first interface. All other addresses are unreachable.
    pub routes: Vec<IpNet>,
    /// What `/etc/hosts` has beside `localhost` and the IPv4 addresses of the guest.
    pub hosts: Hosts,
}

impl Network {
    /// A network with a prefix of 8 bits, in which the guest has this address. Its IPv6 address is `fd00::` with the same last 32 bits.
    pub fn new(address: Ipv4Addr) -> Self {
        let ipv6 = Ipv6Addr::from_bits(0xfd00 << 112 | u128::from(address.to_bits()));
        Self {
            interfaces: vec![Interface {
                name: "eth0".to_owned(),
                ipv4: Ipv4Net::new_assert(address, 8),
                ipv6: Ipv6Net::new_assert(ipv6, 64),
            }],
            ..Self::default()
        }
    }
}

/// What a UDP datagram has beside its bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Header {
    /// Its sender.
    pub from: SocketAddr,
    /// Its receiver, which may be a multicast or a broadcast address.
    pub to: SocketAddr,
    /// The interface by which it leaves or arrives: 0 for `lo`, and 1 for the first of [`Network::interfaces`].
    pub interface: usize,
    /// The TTL of IPv4, or the hop limit of IPv6.
    pub hop_limit: u8,
    /// The type of service of IPv4, or the traffic class of IPv6.
    pub traffic_class: u8,
}

impl Header {
    /// That of a datagram without any option, on the first interface.
    pub fn new(from: SocketAddr, to: SocketAddr) -> Self {
        Self {
            from,
            to,
            interface: 1,
            hop_limit: 64,
            traffic_class: 0,
        }
    }
}

/// An address that a socket of TCP or UDP has bound.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Binding {
    pub(crate) address: SocketAddr,
    pub(crate) is_datagram: bool,
    pub(crate) is_v6_only: bool,
    /// Whether it has `SO_REUSEADDR` and does not listen, and whether it has `SO_REUSEPORT`.
    pub(crate) reuses: [bool; 2],
}

impl Binding {
    /// Whether it takes the datagrams for an address, or else the connections.
    pub fn takes(&self, to: SocketAddr, is_datagram: bool) -> bool {
        let own = self.address.ip();
        let has_family = own.is_ipv4() == to.is_ipv4() || own.is_ipv6() && !self.is_v6_only;
        (self.is_datagram, self.address.port()) == (is_datagram, to.port())
            && (own == to.ip() || own.is_unspecified() && has_family)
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

/// What a guest sends to other nodes. A source without an IP address stands for the first one of its node.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Departure {
    /// It asks for a connection from the first address to the second. The answer is [`Arrival::Connected`] or [`Arrival::Refused`].
    Connect(ConnectionId, SocketAddr, SocketAddr),
    /// A segment of a connection.
    Segment(ConnectionId, Segment),
    /// A UDP datagram. The caller hands a multicast or a broadcast to each other node on the network of its interface.
    Datagram(Header, Vec<u8>),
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
    /// A UDP datagram.
    Datagram(Header, Vec<u8>),
    /// What the name service knows. It answers all lookups so far.
    Hosts(Hosts),
}
