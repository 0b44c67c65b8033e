//! The tables in `/proc/net`, in the forms of proc_net(5).

use std::fmt::Write;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use nix::libc;

use super::{Address, SERVER_USER, Socket, SocketId, Sockets, State};

pub(crate) const DEVICES: &str = "Inter-|   Receive                                                |  Transmit
 face |bytes    packets errs drop fifo frame compressed multicast|bytes    packets errs drop fifo colls carrier compressed
    lo: 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0
  eth0: 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0
";

/// The number by which `stat`, `/proc/PID/fd` and these tables know a socket.
pub(crate) fn socket_inode(id: SocketId) -> u64 {
    (3 << 29) + id
}

pub(super) fn subnet(own: Ipv4Addr) -> Ipv4Addr {
    own & Ipv4Addr::new(255, 0, 0, 0)
}

/// Programs find their address by the default route. No host has the address of its gateway.
pub(super) fn gateway(own: Ipv4Addr) -> Ipv4Addr {
    subnet(own) | Ipv4Addr::new(0, 255, 255, 254)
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
    let bytes = match address.ip() {
        IpAddr::V4(ip) => ip.octets().to_vec(),
        IpAddr::V6(ip) => ip.octets().to_vec(),
    };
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

    pub(crate) fn route_table(&self) -> String {
        let [subnet, gateway] =
            [subnet, gateway].map(|of| u32::from_le_bytes(of(self.own_ip()).octets()));
        format!(
            "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT\n\
             eth0\t00000000\t{gateway:08X}\t0003\t0\t0\t0\t00000000\t0\t0\t0\n\
             eth0\t{subnet:08X}\t00000000\t0001\t0\t0\t0\t000000FF\t0\t0\t0\n"
        )
    }
}
