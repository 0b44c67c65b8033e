//! What netlink tells a guest: its interfaces and their routes, as `getifaddrs` and `ip` ask, and its sockets, as `ss` does.

use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;
use nix::libc;

use super::address::octets;
use super::tables::{RouteRow, Row};
use super::{SERVER_USER, Sockets};
use crate::Interface;

/// The sizes of an `nlmsghdr` and of an `rtmsg`.
const HEADER: usize = 16;
const ROUTE_HEADER: usize = 12;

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

/// The value of an attribute in a list of them.
fn attribute_in(mut bytes: &[u8], wanted: u16) -> Option<&[u8]> {
    loop {
        let [a, b, c, d] = *bytes.first_chunk()?;
        let length = usize::from(u16::from_le_bytes([a, b]));
        let value = bytes.get(4..length)?;
        if u16::from_le_bytes([c, d]) == wanted {
            return Some(value);
        }
        bytes = bytes.get(length.next_multiple_of(4)..)?;
    }
}

fn family_of(subnet: IpNet) -> u8 {
    match subnet {
        IpNet::V4(_) => libc::AF_INET as u8,
        IpNet::V6(_) => libc::AF_INET6 as u8,
    }
}

fn label(interface: &Interface) -> Vec<u8> {
    [interface.name.as_bytes(), &[0]].concat()
}

fn link((index, interface): (u32, &Interface)) -> Body {
    let ((kind, hardware), flags) = (interface.hardware(), interface.flags() | HAS_CARRIER);
    let head = [u32::from(kind) << 16, index, flags as u32, 0].map(u32::to_le_bytes);
    let parts = [
        head.concat(),
        attribute(libc::IFLA_IFNAME, &label(interface)),
        attribute(libc::IFLA_MTU, &1500_u32.to_le_bytes()),
        attribute(libc::IFLA_TXQLEN, &1000_u32.to_le_bytes()),
        attribute(libc::IFLA_OPERSTATE, &[OPERATING]),
        attribute(libc::IFLA_ADDRESS, &hardware),
    ];
    (libc::RTM_NEWLINK, parts.concat())
}

fn address((index, interface): (u32, &Interface), own: IpNet) -> Body {
    let scope = match interface.is_loopback() {
        true => libc::RT_SCOPE_HOST,
        false => libc::RT_SCOPE_UNIVERSE,
    };
    let head = [
        family_of(own),
        own.prefix_len(),
        libc::IFA_F_PERMANENT as u8,
        scope,
    ];
    let mut parts = vec![
        [head, index.to_le_bytes()].concat(),
        attribute(libc::IFA_ADDRESS, &octets(own.addr())),
    ];
    if let IpNet::V4(own) = own {
        parts.push(attribute(libc::IFA_LOCAL, &own.addr().octets()));
        let broadcast = attribute(libc::IFA_BROADCAST, &own.broadcast().octets());
        parts.extend((!interface.is_loopback()).then_some(broadcast));
        parts.push(attribute(libc::IFA_LABEL, &label(interface)));
    }
    (libc::RTM_NEWADDR, parts.concat())
}

fn route(row: &RouteRow) -> Body {
    let (bits, scope, kind, to) = match row.gateway {
        Some(gateway) => (0, libc::RT_SCOPE_UNIVERSE, libc::RTA_GATEWAY, gateway),
        None => (
            row.own.prefix_len(),
            libc::RT_SCOPE_LINK,
            libc::RTA_DST,
            row.own.network(),
        ),
    };
    let head = [
        [family_of(row.own), bits, 0, 0],
        [
            libc::RT_TABLE_MAIN,
            libc::RTPROT_BOOT,
            scope,
            libc::RTN_UNICAST,
        ],
        [0; 4],
    ];
    let parts = [
        head.concat(),
        attribute(kind, &octets(to)),
        attribute(libc::RTA_PREFSRC, &octets(row.own.addr())),
        attribute(libc::RTA_OIF, &(row.interface as u32 + 1).to_le_bytes()),
    ];
    (libc::RTM_NEWROUTE, parts.concat())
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
        let mut all = (1..).zip(self.interfaces());
        let asked = i32::from(body.first().copied().unwrap_or_default());
        let is_asked = |own: IpNet| {
            ![libc::AF_INET, libc::AF_INET6].contains(&asked) || asked == i32::from(family_of(own))
        };
        let mut routes = self.routes();
        routes.retain(|row| is_asked(row.own));
        Ok(match (kind, is_list) {
            (libc::RTM_GETLINK, true) => all.map(link).collect(),
            (libc::RTM_GETLINK, false) => {
                let name = body.get(size_of::<libc::ifinfomsg>()..);
                let name = name.and_then(|rest| attribute_in(rest, libc::IFLA_IFNAME));
                let is_meant = |(index, it): &(u32, &Interface)| {
                    body.get(4..8) == Some(&index.to_le_bytes()) || name == Some(&label(it))
                };
                vec![link(all.find(is_meant).ok_or(libc::ENODEV)?)]
            }
            (libc::RTM_GETADDR, true) => {
                let ipv4 = all.clone().map(|it| (it, IpNet::V4(it.1.ipv4)));
                let both = ipv4.chain(all.map(|it| (it, IpNet::V6(it.1.ipv6))));
                Vec::from_iter(
                    both.filter(|it| is_asked(it.1))
                        .map(|it| address(it.0, it.1)),
                )
            }
            (libc::RTM_GETROUTE, true) => routes.iter().map(route).collect(),
            (libc::RTM_GETROUTE, false) => {
                let to = body
                    .get(ROUTE_HEADER..)
                    .and_then(|it| attribute_in(it, libc::RTA_DST));
                let ipv6 = to
                    .and_then(<[u8]>::first_chunk::<16>)
                    .map(|it| IpAddr::from(*it));
                let to = ipv6.or(to
                    .and_then(<[u8]>::first_chunk::<4>)
                    .map(|it| IpAddr::from(*it)));
                let near = routes
                    .iter()
                    .rfind(|row| to.is_some_and(|to| row.own.contains(&to)));
                vec![route(near.or(routes.first()).ok_or(libc::ENETUNREACH)?)]
            }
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
