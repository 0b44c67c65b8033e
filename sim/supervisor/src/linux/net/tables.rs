//! The tables in `/proc/net`, in the forms of proc_net(5).

use std::fmt::Write;
use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;
use nix::libc;

use super::address::octets;
use super::routing::{DEFAULT_ROUTE, gateway};
use super::{Address, SERVER_USER, Socket, SocketId, Sockets, State};

const DEVICES: &str = "Inter-|   Receive                                                |  Transmit
 face |bytes    packets errs drop fifo frame compressed multicast|bytes    packets errs drop fifo colls carrier compressed
";

/// The number by which `stat`, `/proc/PID/fd` and these tables know a socket.
pub(crate) fn socket_inode(id: SocketId) -> u64 {
    (3 << 29) + id
}

/// A route to the subnet of an interface, or with a gateway the default route.
pub(super) struct RouteRow {
    pub(super) interface: usize,
    /// The address of the interface.
    pub(super) own: IpNet,
    pub(super) gateway: Option<IpAddr>,
}

/// A socket of TCP or UDP.
pub(super) struct Row {
    pub(super) local: SocketAddr,
    pub(super) remote: SocketAddr,
    pub(super) state: u8,
    /// What waits to be sent, and to be read or accepted.
    pub(super) queues: [u32; 2],
    pub(super) inode: u64,
}

/// An address as words of 32 bits in the order of the processor, and its port.
fn hexadecimal(address: SocketAddr) -> String {
    let bytes = octets(address.ip());
    let words = bytes
        .as_chunks()
        .0
        .iter()
        .map(|it| format!("{:08X}", u32::from_le_bytes(*it)));
    format!("{}:{:04X}", String::from_iter(words), address.port())
}

impl Sockets {
    /// The sockets of a family and a kind that have an address. Those of TCP have none here until they listen or connect.
    pub(super) fn rows(&self, family: i32, kind: i32) -> impl Iterator<Item = Row> {
        let in_family = move |address: SocketAddr| match address.ip() {
            IpAddr::V4(ip) if family == libc::AF_INET6 => {
                (ip.to_ipv6_mapped(), address.port()).into()
            }
            _ => address,
        };
        let is_shown = move |it: &Socket| {
            (it.family, it.kind) == (family, kind)
                && (it.is_datagram() || !matches!(it.state, State::Fresh | State::Broken))
        };
        self.all
            .iter()
            .filter(move |it| is_shown(it.1))
            .filter_map(move |(id, socket)| {
                let waiting = match &socket.state {
                    State::Listening { backlog } => backlog.len(),
                    _ => socket.unread,
                };
                Some(Row {
                    local: in_family(socket.local.ip()?),
                    remote: in_family(socket.remote.ip().or(Address::any(family).ip())?),
                    state: socket.tcp_state(),
                    queues: [socket.send_queue() as u32, waiting as u32],
                    inode: socket_inode(*id),
                })
            })
    }

    pub(crate) fn ip_table(&self, family: i32, kind: i32) -> String {
        let mut text = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n".to_owned();
        for (place, row) in self.rows(family, kind).enumerate() {
            let ([local, remote], [out, waiting]) =
                ([row.local, row.remote].map(hexadecimal), row.queues);
            let _ = writeln!(
                text,
                "{place:4}: {local} {remote} {:02X} {out:08X}:{waiting:08X} 00:00000000 00000000 {SERVER_USER:5}        0 {} 1 0000000000000000 100 0 0 10 0",
                row.state, row.inode
            );
        }
        text
    }

    pub(crate) fn unix_table(&self) -> String {
        let mut text = "Num       RefCount Protocol Flags    Type St Inode Path\n".to_owned();
        for (id, socket) in self.all.iter().filter(|it| it.1.is_unix()) {
            let accepts = u32::from(matches!(socket.state, State::Listening { .. })) << 16;
            let state = if socket.is_connected() { 3 } else { 1 };
            let path = match &socket.local {
                Address::Unix(name, _) => {
                    format!(" {}", String::from_utf8_lossy(name).replace('\0', "@"))
                }
                _ => String::new(),
            };
            let (kind, inode) = (socket.kind, socket_inode(*id));
            let _ = writeln!(
                text,
                "0000000000000000: 00000002 00000000 {accepts:08X} {kind:04X} {state:02X} {inode}{path}"
            );
        }
        text
    }

    pub(crate) fn device_table(&self) -> String {
        let rows = self.interfaces().iter();
        let rows = rows.map(|it| format!("{:>6}:{}\n", it.name, " 0".repeat(16)));
        DEVICES.to_owned() + &String::from_iter(rows)
    }

    /// The routes of IPv4, and then those of IPv6.
    pub(super) fn routes(&self) -> Vec<RouteRow> {
        let mut rows = Vec::new();
        for is_ipv4 in [true, false] {
            for (interface, it) in self.interfaces().iter().enumerate().skip(DEFAULT_ROUTE) {
                let own = if is_ipv4 {
                    it.ipv4.into()
                } else {
                    it.ipv6.into()
                };
                let row = |gateway| RouteRow {
                    interface,
                    own,
                    gateway,
                };
                rows.extend((interface == DEFAULT_ROUTE).then(|| row(Some(gateway(own)))));
                rows.push(row(None));
            }
        }
        rows
    }

    pub(crate) fn route_table(&self) -> String {
        let mut text =
            "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT\n"
                .to_owned();
        for row in self.routes() {
            let (addresses, flags) = match (row.own, row.gateway) {
                (IpNet::V4(own), None) => ([own.network(), 0.into(), own.netmask()], 1),
                (_, Some(IpAddr::V4(gateway))) => ([0.into(), gateway, 0.into()], 3),
                _ => continue,
            };
            let [to, gateway, mask] = addresses.map(|it| u32::from_le_bytes(it.octets()));
            let name = &self.interfaces()[row.interface].name;
            let _ = writeln!(
                text,
                "{name}\t{to:08X}\t{gateway:08X}\t{flags:04X}\t0\t0\t0\t{mask:08X}\t0\t0\t0"
            );
        }
        text
    }

    pub(crate) fn ipv6_route_table(&self) -> String {
        let mut text = String::new();
        for row in self.routes() {
            let (to, bits, gateway, flags) = match (row.own, row.gateway) {
                (IpNet::V6(own), None) => (own.network().to_bits(), own.prefix_len(), 0, 1),
                (_, Some(IpAddr::V6(gateway))) => (0, 0, gateway.to_bits(), 3),
                _ => continue,
            };
            let name = &self.interfaces()[row.interface].name;
            let _ = writeln!(
                text,
                "{to:032x} {bits:02x} {:032x} 00 {gateway:032x} 00000100 00000001 00000000 {flags:08x} {name:>8}",
                0
            );
        }
        text
    }

    pub(crate) fn ipv6_address_table(&self) -> String {
        let mut text = String::new();
        for (index, interface) in (1..).zip(self.interfaces()) {
            let (ip, bits) = (interface.ipv6.addr().to_bits(), interface.ipv6.prefix_len());
            let scope = if interface.is_loopback() { 0x10 } else { 0 };
            let _ = writeln!(
                text,
                "{ip:032x} {index:02x} {bits:02x} {scope:02x} 80 {:>8}",
                interface.name
            );
        }
        text
    }
}
