//! The calls of a script on the options and the control data of IPv4 and IPv6. Both go by their names in C.

use std::ffi::OsString;
use std::fs::File;
use std::io::{IoSlice, IoSliceMut};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::fd::AsRawFd;
use std::os::unix::ffi::OsStringExt;

use nix::ifaddrs::getifaddrs;
use nix::sys::socket::sockopt::SetOsString;
use nix::sys::socket::{self, ControlMessage, MsgFlags, SockaddrStorage};
use nix::{getsockopt_impl, libc, setsockopt_impl, sockopt_impl};

use super::{Result, Script, done, show};

/// Defines a function that sets one of these options to bytes, or without any reads it as a number.
macro_rules! options {
    ($($level:ident: $($name:ident)*;)*) => {
        fn option(socket: &File, name: &str, value: Option<OsString>) -> Result {
            match name {
                $($(stringify!($name) => {
                    sockopt_impl!(Set, SetOnly, libc::$level, libc::$name, OsString, SetOsString);
                    sockopt_impl!(Get, GetOnly, libc::$level, libc::$name, i32);
                    match value {
                        Some(value) => done(socket::setsockopt(socket, Set, &value)),
                        None => Ok(socket::getsockopt(socket, Get)?.to_string()),
                    }
                })*)*
                _ => Err("unknown option".into()),
            }
        }
    };
}

options! {
    SOL_SOCKET: SO_BROADCAST;
    IPPROTO_IP: IP_TTL IP_TOS IP_PKTINFO IP_RECVTTL IP_RECVTOS IP_MULTICAST_IF IP_MULTICAST_TTL IP_MULTICAST_LOOP IP_MULTICAST_ALL
        IP_ADD_MEMBERSHIP IP_DROP_MEMBERSHIP IP_ADD_SOURCE_MEMBERSHIP IP_DROP_SOURCE_MEMBERSHIP IP_BLOCK_SOURCE IP_UNBLOCK_SOURCE
        MCAST_JOIN_GROUP MCAST_LEAVE_GROUP MCAST_JOIN_SOURCE_GROUP;
    IPPROTO_IPV6: IPV6_V6ONLY IPV6_UNICAST_HOPS IPV6_TCLASS IPV6_RECVPKTINFO IPV6_RECVHOPLIMIT IPV6_RECVTCLASS IPV6_MULTICAST_IF
        IPV6_MULTICAST_HOPS IPV6_MULTICAST_LOOP IPV6_MULTICAST_ALL IPV6_ADD_MEMBERSHIP IPV6_DROP_MEMBERSHIP;
}

/// A field of an option: an `int`, a byte such as `b7`, an IP address, or with a port a `sockaddr_storage`.
fn field(word: &str) -> Result<Vec<u8>> {
    Ok(match (word.parse(), word.parse(), word.strip_prefix('b')) {
        (Ok(IpAddr::V4(ip)), ..) => ip.octets().into(),
        (Ok(IpAddr::V6(ip)), ..) => ip.octets().into(),
        (_, Ok(SocketAddr::V4(address)), _) => [
            &[libc::AF_INET as u8, 0, 0, 0],
            &address.ip().octets()[..],
            &[0; 120],
        ]
        .concat(),
        (.., Some(byte)) => vec![byte.parse()?],
        _ => word.parse::<i32>()?.to_le_bytes().into(),
    })
}

/// Sends a datagram with one control message.
fn send(socket: &File, (text, to): (&str, &str), control: &[&str]) -> Result {
    let (parts, to) = (
        [IoSlice::new(text.as_bytes())],
        SockaddrStorage::from(to.parse::<SocketAddr>()?),
    );
    let send = |control| {
        let sent = socket::sendmsg(
            socket.as_raw_fd(),
            &parts,
            &[control],
            MsgFlags::empty(),
            Some(&to),
        );
        Ok(sent?.to_string())
    };
    match *control {
        ["IP_PKTINFO", source, index] => {
            let s_addr = source.parse::<Ipv4Addr>()?.to_bits().to_be();
            send(ControlMessage::Ipv4PacketInfo(&libc::in_pktinfo {
                ipi_ifindex: index.parse()?,
                ipi_spec_dst: libc::in_addr { s_addr },
                ipi_addr: libc::in_addr { s_addr: 0 },
            }))
        }
        ["IPV6_PKTINFO", source, index] => {
            let s6_addr = source.parse::<Ipv6Addr>()?.octets();
            send(ControlMessage::Ipv6PacketInfo(&libc::in6_pktinfo {
                ipi6_ifindex: index.parse()?,
                ipi6_addr: libc::in6_addr { s6_addr },
            }))
        }
        ["IP_TTL", number] => send(ControlMessage::Ipv4Ttl(&number.parse()?)),
        ["IP_TOS", number] => send(ControlMessage::Ipv4Tos(&number.parse()?)),
        ["IPV6_HOPLIMIT", number] => send(ControlMessage::Ipv6HopLimit(&number.parse()?)),
        ["IPV6_TCLASS", number] => send(ControlMessage::Ipv6TClass(&number.parse()?)),
        _ => Err("unknown control message".into()),
    }
}

/// Receives a datagram with so much room for control data, and shows each message of that as its level, its kind and its bytes.
fn receive(socket: &File, room: usize) -> Result {
    let (mut buffer, mut control) = ([0; 99], vec![0; room]);
    let parts = &mut [IoSliceMut::new(&mut buffer)];
    let message = socket::recvmsg::<SockaddrStorage>(
        socket.as_raw_fd(),
        parts,
        Some(&mut control),
        MsgFlags::MSG_DONTWAIT,
    )?;
    let (length, sender, flags) = (
        message.bytes,
        message.address.ok_or("no sender")?,
        message.flags,
    );
    let (mut text, mut rest) = (
        format!("{} from {sender}", show(&buffer[..length])),
        &control[..],
    );
    while let Some(
        [
            size @ 16..=255,
            _,
            _,
            _,
            _,
            _,
            _,
            _,
            level,
            _,
            _,
            _,
            kind,
            _,
            _,
            _,
        ],
    ) = rest.first_chunk()
    {
        let size = usize::from(*size);
        text += &format!(" {level}/{kind}={:?}", &rest[16..size]);
        rest = rest.get(size.next_multiple_of(8)..).unwrap_or_default();
    }
    Ok(text
        + if flags.contains(MsgFlags::MSG_CTRUNC) {
            " cut"
        } else {
            ""
        })
}

/// The IP addresses of all interfaces, with their masks and broadcast addresses.
fn addresses() -> Result {
    let is_ip =
        |it: &SockaddrStorage| it.as_sockaddr_in().is_some() || it.as_sockaddr_in6().is_some();
    let lines = getifaddrs()?.filter_map(|it| {
        let all = [it.address.filter(is_ip)?]
            .into_iter()
            .chain(it.netmask)
            .chain(it.broadcast);
        let all = Vec::from_iter(all.map(|address| address.to_string()));
        Some(format!(
            "{} {} {:?}",
            it.interface_name,
            all.join(" "),
            it.flags
        ))
    });
    Ok(Vec::from_iter(lines).join(", "))
}

impl Script {
    pub(super) fn ip_call(&mut self, words: &[&str]) -> Result {
        match *words {
            ["option", name, key] => option(self.get(name)?, key, None),
            ["option", name, key, ref fields @ ..] => {
                let fields = fields
                    .iter()
                    .map(|word| field(word))
                    .collect::<Result<Vec<_>>>()?;
                option(
                    self.get(name)?,
                    key,
                    Some(OsString::from_vec(fields.concat())),
                )
            }
            ["sendmsg", name, text, to, ref control @ ..] => {
                send(self.get(name)?, (text, to), control)
            }
            ["recvmsg", name, room] => receive(self.get(name)?, room.parse()?),
            ["addresses"] => addresses(),
            ["words", path] => {
                let text = std::fs::read_to_string(path)?;
                Ok(Vec::from_iter(text.split_whitespace()).join(" "))
            }
            _ => self.file_call(words),
        }
    }
}
