//! The options of IPv4 and IPv6 whose values are checked: hop limits, traffic classes, and those of multicast.

use std::net::{IpAddr, Ipv4Addr};
use std::ops::RangeInclusive;

use nix::errno::Errno;
use nix::libc::{self, IPPROTO_IP, IPPROTO_IPV6};

use crate::linux::failure::{Result, fail};
use crate::linux::net::{Address, Filter, GroupRequest, SocketId, Sockets};

/// The places of the group and of the source in a `group_source_req`.
const GROUP_AT: usize = 8;
const SOURCE_AT: usize = GROUP_AT + size_of::<libc::sockaddr_storage>();

/// So many bytes of a structure, from an offset.
pub(super) fn field<const N: usize>(bytes: &[u8], at: usize) -> Result<[u8; N]> {
    let field = bytes.get(at..).and_then(<[u8]>::first_chunk);
    field.copied().ok_or(Errno::EINVAL.into())
}

/// The values that an option takes, if it is a number with bounds. -1 stands for the default.
fn bounds(key: (i32, i32)) -> Option<RangeInclusive<i32>> {
    Some(match key {
        (IPPROTO_IP, libc::IP_TTL | libc::IP_MULTICAST_TTL)
        | (IPPROTO_IPV6, libc::IPV6_UNICAST_HOPS | libc::IPV6_MULTICAST_HOPS | libc::IPV6_TCLASS) => {
            -1..=255
        }
        (IPPROTO_IP, libc::IP_MULTICAST_ALL) | (IPPROTO_IPV6, libc::IPV6_MULTICAST_LOOP) => 0..=1,
        (IPPROTO_IP, libc::IP_TOS | libc::IP_MULTICAST_LOOP | libc::IP_PKTINFO)
        | (IPPROTO_IP, libc::IP_RECVTTL | libc::IP_RECVTOS)
        | (IPPROTO_IPV6, libc::IPV6_V6ONLY | libc::IPV6_MULTICAST_IF) => i32::MIN..=i32::MAX,
        _ => return None,
    })
}

/// Whether an option adds to the groups of a socket, and the filter of its source if it has one.
fn group_change(key: (i32, i32)) -> Option<(bool, Option<Filter>)> {
    let (include, exclude) = (Some(Filter::Include), Some(Filter::Exclude));
    Some(match key {
        (IPPROTO_IP, libc::IP_ADD_MEMBERSHIP)
        | (IPPROTO_IPV6, libc::IPV6_ADD_MEMBERSHIP)
        | (_, libc::MCAST_JOIN_GROUP) => (true, None),
        (IPPROTO_IP, libc::IP_DROP_MEMBERSHIP)
        | (IPPROTO_IPV6, libc::IPV6_DROP_MEMBERSHIP)
        | (_, libc::MCAST_LEAVE_GROUP) => (false, None),
        (IPPROTO_IP, libc::IP_ADD_SOURCE_MEMBERSHIP) | (_, libc::MCAST_JOIN_SOURCE_GROUP) => {
            (true, include)
        }
        (IPPROTO_IP, libc::IP_DROP_SOURCE_MEMBERSHIP) | (_, libc::MCAST_LEAVE_SOURCE_GROUP) => {
            (false, include)
        }
        (IPPROTO_IP, libc::IP_BLOCK_SOURCE) | (_, libc::MCAST_BLOCK_SOURCE) => (true, exclude),
        (IPPROTO_IP, libc::IP_UNBLOCK_SOURCE) | (_, libc::MCAST_UNBLOCK_SOURCE) => (false, exclude),
        _ => return None,
    })
}

impl Sockets {
    /// The interface that an `ip_mreqn` names by its index, or else by its address.
    fn named_interface(&self, address: Ipv4Addr, index: [u8; 4]) -> Result<Option<usize>> {
        match self.interface_at(u32::from_le_bytes(index))? {
            None if !address.is_unspecified() => {
                let place = self.interface_with(address.into());
                Ok(Some(place.ok_or(Errno::ENODEV)?))
            }
            place => Ok(place),
        }
    }

    /// Reads a `group_req`, an `ipv6_mreq` or an `ip_mreqn`, or its form with a source.
    fn group_request(
        &self,
        (level, name): (i32, i32),
        (adds, filter): (bool, Option<Filter>),
        bytes: &[u8],
    ) -> Result<GroupRequest> {
        let is_generic = (libc::MCAST_JOIN_GROUP..=libc::MCAST_LEAVE_SOURCE_GROUP).contains(&name);
        let stored = |at| -> Result<IpAddr> {
            let storage: [u8; SOURCE_AT - GROUP_AT] = field(bytes, at)?;
            let ip = Address::read(&storage, libc::AF_INET6).ok();
            let ip = ip.and_then(|it| Some(it.ip()?.ip()));
            (ip.filter(|it| it.is_ipv4() == (level == IPPROTO_IP)))
                .ok_or(Errno::EADDRNOTAVAIL.into())
        };
        let index = |at| self.interface_at(u32::from_le_bytes(field(bytes, at)?));
        let (group, interface) = match level {
            _ if is_generic => (stored(GROUP_AT)?, index(0)?),
            IPPROTO_IPV6 => (field::<16>(bytes, 0)?.into(), index(16)?),
            _ => {
                let index = field(bytes, 8).ok().filter(|_| filter.is_none());
                let address = field::<4>(bytes, 4)?.into();
                let interface = self.named_interface(address, index.unwrap_or_default())?;
                (field::<4>(bytes, 0)?.into(), interface)
            }
        };
        let source = match filter {
            Some(filter) if is_generic => Some((filter, stored(SOURCE_AT)?)),
            Some(filter) => Some((filter, field::<4>(bytes, 8)?.into())),
            None => None,
        };
        Ok(GroupRequest {
            group,
            interface,
            adds,
            source,
        })
    }

    /// The value to store for an option that is a number; none for the default. Those of IPv4 may be a single byte.
    fn checked_number(&self, id: SocketId, key: (i32, i32), bytes: &[u8]) -> Result<Option<i32>> {
        let number = match (key.0, bytes) {
            (IPPROTO_IP, [byte] | [byte, _] | [byte, _, _]) => i32::from(*byte),
            _ => i32::from_le_bytes(field(bytes, 0)?),
        };
        if bounds(key).is_some_and(|bounds| !bounds.contains(&number)) {
            return fail(Errno::EINVAL);
        }
        Ok(match key {
            (IPPROTO_IP, libc::IP_TTL) if number == 0 => return fail(Errno::EINVAL),
            (IPPROTO_IPV6, libc::IPV6_V6ONLY) if self.get(id)?.local != Address::None => {
                return fail(Errno::EINVAL);
            }
            (IPPROTO_IPV6, libc::IPV6_MULTICAST_IF) => {
                self.interface_at(number as u32)?;
                Some(number)
            }
            (IPPROTO_IP, libc::IP_TOS) => Some(number & 0xff),
            _ if bounds(key) == Some(-1..=255) => (number >= 0).then_some(number),
            _ => Some((number != 0).into()),
        })
    }

    /// Sets an option of the level `IPPROTO_IP` or `IPPROTO_IPV6`.
    pub(super) fn set_ip_option(
        &mut self,
        id: SocketId,
        key: (i32, i32),
        bytes: Vec<u8>,
    ) -> Result<()> {
        if let Some(change) = group_change(key) {
            let request = self.group_request(key, change, &bytes)?;
            return self.change_membership(id, request);
        }
        let value = if key == (IPPROTO_IP, libc::IP_MULTICAST_IF) {
            // It is an `ip_mreqn`, an `ip_mreq`, or only an address.
            let address: [u8; 4] = field(&bytes, 4).or_else(|_| field(&bytes, 0))?;
            let named = self.named_interface(address.into(), field(&bytes, 8).unwrap_or_default());
            self.get_mut(id)?.multicast_interface = named.or(fail(Errno::EADDRNOTAVAIL))?;
            Some(address.to_vec())
        } else if bounds(key).is_some() {
            (self.checked_number(id, key, &bytes)?).map(|it| it.to_le_bytes().to_vec())
        } else {
            Some(bytes)
        };
        let options = &mut self.get_mut(id)?.options;
        options.remove(&key);
        options.extend(value.map(|value| (key, value)));
        Ok(())
    }
}
