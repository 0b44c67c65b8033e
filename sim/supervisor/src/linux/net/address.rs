//! The address of a socket, and its form as a `sockaddr`.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV6};

use nix::errno::Errno;
use nix::libc;

use crate::linux::failure::{Result, fail};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Address {
    #[default]
    None,
    /// An IPv4 address is one here even if the guest has mapped it into IPv6.
    Ip(SocketAddr),
    /// The name as the guest gave it, and the inode of its file. An abstract name begins with a zero, and has the inode 0.
    Unix(Vec<u8>, u64),
}

/// An address as a socket of IPv6 sees it.
pub(crate) fn as_ipv6(ip: IpAddr) -> Ipv6Addr {
    match ip {
        IpAddr::V4(ip) => ip.to_ipv6_mapped(),
        IpAddr::V6(ip) => ip,
    }
}

pub(super) fn octets(ip: IpAddr) -> Vec<u8> {
    match ip {
        IpAddr::V4(ip) => ip.octets().to_vec(),
        IpAddr::V6(ip) => ip.octets().to_vec(),
    }
}

impl From<SocketAddr> for Address {
    fn from(address: SocketAddr) -> Self {
        Self::Ip(address)
    }
}

impl Address {
    /// Any address and port.
    pub(crate) fn any(family: i32) -> Self {
        Self::Ip(match family {
            libc::AF_INET6 => (Ipv6Addr::UNSPECIFIED, 0).into(),
            _ => (Ipv4Addr::UNSPECIFIED, 0).into(),
        })
    }

    pub(crate) fn ip(&self) -> Option<SocketAddr> {
        match self {
            Self::Ip(address) => Some(*address),
            _ => None,
        }
    }

    /// The address as a destination, where "any" means this node.
    #[must_use]
    pub(crate) fn as_destination(&self) -> Self {
        match self.ip() {
            Some(any) if any.ip().is_unspecified() => Self::Ip(match any {
                SocketAddr::V4(_) => (Ipv4Addr::LOCALHOST, any.port()).into(),
                SocketAddr::V6(_) => (Ipv6Addr::LOCALHOST, any.port()).into(),
            }),
            _ => self.clone(),
        }
    }

    /// Reads a `sockaddr` for a socket of this family. The caller finds the inode of a path.
    pub(crate) fn read(bytes: &[u8], family: i32) -> Result<Self> {
        let (given, rest) = bytes.split_first_chunk().ok_or(Errno::EINVAL)?;
        let ip = |ip: Option<IpAddr>| -> Result<Self> {
            let ip = ip.ok_or(Errno::EINVAL)?.to_canonical();
            let port = u16::from_be_bytes([rest[0], rest[1]]);
            let scope = rest.get(22..).and_then(<[u8]>::first_chunk);
            Ok(Self::Ip(match (ip, scope) {
                // Only the groups of one interface or one link have a scope, which is the index of the interface.
                (IpAddr::V6(ip), Some(scope))
                    if matches!(ip.segments()[0] & 0xff0f, 0xff01 | 0xff02) =>
                {
                    SocketAddrV6::new(ip, port, 0, u32::from_le_bytes(*scope)).into()
                }
                _ => (ip, port).into(),
            }))
        };
        match (i32::from(u16::from_le_bytes(*given)), family) {
            (libc::AF_UNSPEC, _) | (_, libc::AF_NETLINK) => Ok(Self::None),
            (libc::AF_INET, libc::AF_INET | libc::AF_INET6) => {
                ip((rest.get(2..14)).and_then(|it| Some(IpAddr::from(*it.first_chunk::<4>()?))))
            }
            (libc::AF_INET6, libc::AF_INET6) => {
                ip((rest.get(6..)).and_then(|it| Some(IpAddr::from(*it.first_chunk::<16>()?))))
            }
            (libc::AF_UNIX, libc::AF_UNIX) => {
                let end = match rest.first() {
                    Some(1..) => rest.iter().position(|byte| *byte == 0),
                    _ => None,
                };
                Ok(Self::Unix(rest[..end.unwrap_or(rest.len())].to_vec(), 0))
            }
            _ => fail(Errno::EAFNOSUPPORT),
        }
    }

    /// Its `sockaddr` for a socket of this family.
    pub(crate) fn bytes(&self, family: i32) -> Vec<u8> {
        let rest = match (self, family) {
            (Self::None, libc::AF_INET | libc::AF_INET6) => return Self::any(family).bytes(family),
            (Self::None, libc::AF_NETLINK) => vec![0; 10],
            (Self::None, _) => Vec::new(),
            (Self::Unix(name, 0), _) => name.clone(),
            (Self::Unix(name, _), _) => [name, &[0][..]].concat(),
            (Self::Ip(SocketAddr::V4(it)), libc::AF_INET) => {
                [&it.port().to_be_bytes()[..], &it.ip().octets(), &[0; 8]].concat()
            }
            (Self::Ip(it), _) => {
                let scope = match it {
                    SocketAddr::V4(_) => [0; 4],
                    SocketAddr::V6(it) => it.scope_id().to_le_bytes(),
                };
                [
                    &it.port().to_be_bytes()[..],
                    &[0; 4],
                    &as_ipv6(it.ip()).octets(),
                    &scope,
                ]
                .concat()
            }
        };
        [&(family as u16).to_le_bytes()[..], &rest].concat()
    }
}
