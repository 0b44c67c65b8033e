//! Multicast and broadcast: the groups that sockets have joined, and which sockets get a copy of a datagram. See ip(7) and RFC 3678.

use std::net::{IpAddr, Ipv4Addr};

use nix::errno::Errno;
use nix::libc;

use super::{Address, Packet, Socket, SocketId, Sockets};
use crate::Header;
use crate::linux::failure::{Result, fail};

/// The group of all hosts, which each interface is in.
const ALL_HOSTS: Ipv4Addr = Ipv4Addr::new(224, 0, 0, 1);

/// What the sources of a membership mean.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Filter {
    Include,
    Exclude,
}

#[derive(Clone)]
pub(super) struct Membership {
    group: IpAddr,
    interface: usize,
    filter: Filter,
    sources: Vec<IpAddr>,
}

impl Membership {
    fn is_for(&self, header: &Header) -> bool {
        (self.group, self.interface) == (header.to.ip(), header.interface)
    }

    fn allows(&self, header: &Header) -> bool {
        self.sources.contains(&header.from.ip()) == (self.filter == Filter::Include)
    }
}

/// What a socket asks of a group.
#[derive(Clone, Copy)]
pub(crate) struct GroupRequest {
    pub(crate) group: IpAddr,
    pub(crate) interface: Option<usize>,
    /// Whether it adds the membership or the source. Otherwise it takes that back.
    pub(crate) adds: bool,
    pub(crate) source: Option<(Filter, IpAddr)>,
}

fn is_all_hosts(group: IpAddr) -> bool {
    match group {
        IpAddr::V4(group) => group == ALL_HOSTS,
        IpAddr::V6(group) => matches!(group.segments(), [0xff01 | 0xff02, 0, 0, 0, 0, 0, 0, 1]),
    }
}

impl Socket {
    /// Whether it wants a datagram for a group that its node is in. By default that needs no membership of its own.
    fn wants(&self, header: &Header) -> bool {
        let takes_all = match header.to.is_ipv4() {
            true => self.is_set(libc::IPPROTO_IP, libc::IP_MULTICAST_ALL),
            false => self.is_set(libc::IPPROTO_IPV6, libc::IPV6_MULTICAST_ALL),
        };
        let own = self.memberships.iter().find(|it| it.is_for(header));
        own.map_or(takes_all, |it| it.allows(header))
    }

    fn change_source(&mut self, place: usize, adds: bool, source: (Filter, IpAddr)) -> Result<()> {
        let (membership, (filter, source)) = (&mut self.memberships[place], source);
        if membership.filter != filter && !membership.sources.is_empty() {
            return fail(Errno::EINVAL);
        }
        membership.filter = filter;
        if membership.sources.contains(&source) == adds {
            return fail(Errno::EADDRNOTAVAIL);
        }
        membership.sources.retain(|it| *it != source);
        membership.sources.extend(adds.then_some(source));
        if filter == Filter::Include && membership.sources.is_empty() {
            self.memberships.remove(place);
        }
        Ok(())
    }
}

impl Sockets {
    pub(crate) fn change_membership(&mut self, id: SocketId, request: GroupRequest) -> Result<()> {
        let (group, default) = (request.group, self.default_interface());
        let socket = self.get_mut(id)?;
        if !socket.is_datagram() {
            return fail(Errno::EPROTO);
        }
        if !group.is_multicast() {
            return fail(Errno::EINVAL);
        }
        let interface = request.interface.or(default).ok_or(Errno::ENODEV)?;
        let is_meant = |it: &Membership| (it.group, it.interface) == (group, interface);
        let place = socket.memberships.iter().position(is_meant);
        match (place, request.adds, request.source) {
            (Some(place), adds, Some(source)) => socket.change_source(place, adds, source)?,
            (Some(_), true, None) => return fail(Errno::EADDRINUSE),
            (Some(place), false, None) => drop(socket.memberships.remove(place)),
            (None, true, source @ (None | Some((Filter::Include, _)))) => {
                socket.memberships.push(Membership {
                    group,
                    interface,
                    filter: source.map_or(Filter::Exclude, |it| it.0),
                    sources: Vec::from_iter(source.map(|it| it.1)),
                });
            }
            (None, false, None) => return fail(Errno::EADDRNOTAVAIL),
            (None, ..) => return fail(Errno::EINVAL),
        }
        Ok(())
    }

    /// Gives a copy of a multicast or a broadcast to each socket that takes it.
    pub(super) fn queue_copies(&mut self, header: Header, bytes: &[u8]) {
        let (group, to) = (header.to.ip(), Address::Ip(header.to));
        let mut memberships = self.all.values().flat_map(|it| &it.memberships);
        if group.is_multicast()
            && !is_all_hosts(group)
            && !memberships.any(|it| it.is_for(&header) && it.allows(&header))
        {
            return;
        }
        let takes = |socket: &Socket| {
            socket.hears(header.from)
                && socket.receives(&to)
                && (self.bound_device(socket)).is_none_or(|it| it == header.interface)
                && (!group.is_multicast() || socket.wants(&header))
        };
        for id in Vec::from_iter(self.all.iter().filter(|it| takes(it.1)).map(|it| *it.0)) {
            self.queue_at(id, Packet::datagram(header, bytes.to_vec()));
        }
    }
}
