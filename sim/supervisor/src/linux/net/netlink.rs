//! What netlink tells a guest: its interfaces `lo` and `eth0` and their routes, as `getifaddrs` and `ip` ask, and its sockets, as `ss` does.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use nix::libc;

use super::tables::{Row, gateway, subnet};
use super::{SERVER_USER, Sockets};

/// The size of an `nlmsghdr`.
const HEADER: usize = 16;

/// The kind of a request for sockets, and of each answer.
const SOCK_DIAG_BY_FAMILY: u16 = 20;

/// `IF_OPER_UP` and `IFF_LOWER_UP`.
const OPERATING: u8 = 6;
const HAS_CARRIER: i32 = 1 << 16;

/// A message without its header, behind its kind.
type Body = (u16, Vec<u8>);

/// An `rtattr` with its padding.
fn attribute(kind: u16, value: &[u8]) -> Vec<u8> {
    let length = 4 + value.len() as u16;
    let mut bytes = [&length.to_le_bytes(), &kind.to_le_bytes(), value].concat();
    bytes.resize(bytes.len().next_multiple_of(4), 0);
    bytes
}

#[derive(Clone, Copy)]
struct Interface {
    index: u32,
    name: &'static [u8],
    ip: Ipv4Addr,
}

impl Interface {
    fn link(self) -> Body {
        let [a, b, c, d] = self.ip.octets();
        let (kind, flag, hardware) = match self.ip.is_loopback() {
            true => (libc::ARPHRD_LOOPBACK, libc::IFF_LOOPBACK, [0; 6]),
            false => (libc::ARPHRD_ETHER, libc::IFF_BROADCAST, [2, 0, a, b, c, d]),
        };
        let flags = flag | libc::IFF_UP | libc::IFF_RUNNING | HAS_CARRIER;
        let head = [u32::from(kind) << 16, self.index, flags as u32, 0].map(u32::to_le_bytes);
        let parts = [
            head.concat(),
            attribute(libc::IFLA_IFNAME, self.name),
            attribute(libc::IFLA_MTU, &1500_u32.to_le_bytes()),
            attribute(libc::IFLA_TXQLEN, &1000_u32.to_le_bytes()),
            attribute(libc::IFLA_OPERSTATE, &[OPERATING]),
            attribute(libc::IFLA_ADDRESS, &hardware),
        ];
        (libc::RTM_NEWLINK, parts.concat())
    }

    fn address(self) -> Body {
        let scope = if self.ip.is_loopback() {
            libc::RT_SCOPE_HOST
        } else {
            libc::RT_SCOPE_UNIVERSE
        };
        let head = [
            [libc::AF_INET as u8, 8, libc::IFA_F_PERMANENT as u8, scope],
            self.index.to_le_bytes(),
        ];
        let ips = [libc::IFA_ADDRESS, libc::IFA_LOCAL].map(|it| attribute(it, &self.ip.octets()));
        (
            libc::RTM_NEWADDR,
            [
                head.concat(),
                ips.concat(),
                attribute(libc::IFA_LABEL, self.name),
            ]
            .concat(),
        )
    }

    /// A route to the addresses with so many leading bits of `to`, or with none the default one.
    fn route(self, to: Ipv4Addr, bits: u8) -> Body {
        let (scope, kind) = if bits == 0 {
            (libc::RT_SCOPE_UNIVERSE, libc::RTA_GATEWAY)
        } else {
            (libc::RT_SCOPE_LINK, libc::RTA_DST)
        };
        let head = [
            libc::AF_INET as u8,
            bits,
            0,
            0,
            libc::RT_TABLE_MAIN,
            libc::RTPROT_BOOT,
            scope,
            libc::RTN_UNICAST,
            0,
            0,
            0,
            0,
        ];
        let parts = [
            head.to_vec(),
            attribute(kind, &to.octets()),
            attribute(libc::RTA_PREFSRC, &self.ip.octets()),
            attribute(libc::RTA_OIF, &self.index.to_le_bytes()),
        ];
        (libc::RTM_NEWROUTE, parts.concat())
    }
}

/// An `inet_diag_msg`.
fn socket(family: u8, row: &Row) -> Body {
    let ip = |address: SocketAddr| match address.ip() {
        IpAddr::V4(ip) => [&ip.octets()[..], &[0; 12]].concat(),
        IpAddr::V6(ip) => ip.octets().to_vec(),
    };
    let ports = [row.local, row.remote].map(|it| it.port().to_be_bytes());
    let numbers = [
        0,
        row.inode as u32,
        0,
        0,
        row.queues[1],
        row.queues[0],
        SERVER_USER,
        row.inode as u32,
    ];
    let parts = [
        vec![family, row.state, 0, 0],
        ports.concat(),
        ip(row.local),
        ip(row.remote),
        numbers.map(u32::to_le_bytes).concat(),
    ];
    (SOCK_DIAG_BY_FAMILY, parts.concat())
}

impl Sockets {
    /// The datagrams that answer a request.
    pub(super) fn answer_netlink(&self, protocol: i32, request: &[u8]) -> Vec<Vec<u8>> {
        let Some((header, body)) = request.split_first_chunk::<HEADER>() else {
            return Vec::new();
        };
        let [kind, flags] = [4, 6].map(|at| u16::from_le_bytes([header[at], header[at + 1]]));
        let is_list = i32::from(flags) & libc::NLM_F_DUMP != 0;
        let bodies = match protocol {
            libc::NETLINK_ROUTE => self.routing(kind, is_list, body),
            _ => self
                .diagnosis(body)
                .filter(|_| kind == SOCK_DIAG_BY_FAMILY && is_list)
                .ok_or(libc::ENOENT),
        };
        let message = |(kind, body): Body, is_part: bool| {
            let kind_and_flags =
                [kind, libc::NLM_F_MULTI as u16 * u16::from(is_part)].map(u16::to_le_bytes);
            [
                &((HEADER + body.len()) as u32).to_le_bytes(),
                kind_and_flags.as_flattened(),
                &header[8..12],
                &[0; 4],
                &body,
            ]
            .concat()
        };
        match bodies {
            // A reader may have room for one page only.
            Ok(bodies) => {
                let end = is_list.then(|| (libc::NLMSG_DONE as u16, vec![0; 4]));
                let messages =
                    Vec::from_iter(bodies.into_iter().chain(end).map(|it| message(it, is_list)));
                messages.chunks(32).map(<[_]>::concat).collect()
            }
            Err(errno) => vec![message(
                (
                    libc::NLMSG_ERROR as u16,
                    [&(-errno).to_le_bytes(), &header[..]].concat(),
                ),
                false,
            )],
        }
    }

    /// Links, addresses and routes can be read. Any other list is empty.
    fn routing(&self, kind: u16, is_list: bool, body: &[u8]) -> Result<Vec<Body>, i32> {
        let own = Interface {
            index: 2,
            name: b"eth0\0",
            ip: self.own_ip(),
        };
        let all = [
            Interface {
                index: 1,
                name: b"lo\0",
                ip: Ipv4Addr::LOCALHOST,
            },
            own,
        ];
        let has_ipv4 = body.first() != Some(&(libc::AF_INET6 as u8));
        Ok(match (kind, is_list) {
            (libc::RTM_GETLINK, true) => all.map(Interface::link).into(),
            (libc::RTM_GETLINK, false) => {
                let is_meant = |it: &Interface| {
                    body.get(4..8) == Some(&it.index.to_le_bytes())
                        || body.windows(it.name.len()).any(|name| name == it.name)
                };
                vec![all.into_iter().find(is_meant).ok_or(libc::ENODEV)?.link()]
            }
            (libc::RTM_GETADDR, true) if has_ipv4 => all.map(Interface::address).into(),
            (libc::RTM_GETROUTE, true) if has_ipv4 => {
                vec![own.route(gateway(own.ip), 0), own.route(subnet(own.ip), 8)]
            }
            (libc::RTM_GETROUTE, false) if has_ipv4 => vec![own.route(gateway(own.ip), 0)],
            (_, true) => Vec::new(),
            (_, false) => return Err(libc::EPERM),
        })
    }

    /// The sockets for an `inet_diag_req_v2`. For other families `ss` turns to `/proc/net`, and it applies its filters itself.
    fn diagnosis(&self, body: &[u8]) -> Option<Vec<Body>> {
        let [family, protocol, _, _, states @ ..] = *body.first_chunk::<8>()?;
        let kind = match (family.into(), protocol.into()) {
            (libc::AF_INET | libc::AF_INET6, libc::IPPROTO_TCP) => libc::SOCK_STREAM,
            (libc::AF_INET | libc::AF_INET6, libc::IPPROTO_UDP) => libc::SOCK_DGRAM,
            _ => return None,
        };
        let rows = self
            .rows(family.into(), kind)
            .filter(|it| u32::from_le_bytes(states) >> it.state & 1 == 1);
        Some(rows.map(|row| socket(family, &row)).collect())
    }
}
