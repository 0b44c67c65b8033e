//! Options of sockets. All are stored and read back; those of addresses, IP, timeouts, keepalives and `SO_LINGER` have an effect.

use nix::errno::Errno;
use nix::libc;

use crate::linux::Machine;
use crate::linux::calls::time::MICROSECOND;
use crate::linux::calls::{Answer, DONE, Request};
use crate::linux::clocks::{Deadline, SECOND};
use crate::linux::failure::{Result, fail};
use crate::linux::net::State;
use crate::linux::objects::READABLE;

/// No option is longer than a request for one source of a group.
const LONGEST_OPTION: u64 = size_of::<libc::group_source_req>() as u64;

impl Machine {
    pub(in crate::linux::calls) fn set_option(&mut self, request: &Request) -> Answer {
        let [number, level, name, address, length, _] = request.arguments;
        let (key, length) = ((level as i32, name as i32), u64::from(length as u32));
        if self.socket(number)?.is_unix() && key.0 != libc::SOL_SOCKET {
            return fail(Errno::EOPNOTSUPP);
        }
        if key.0 == libc::IPPROTO_IPV6 && self.socket(number)?.family != libc::AF_INET6 {
            return fail(Errno::ENOPROTOOPT);
        }
        // These would change what is sent or received, so a program must learn that they are absent.
        if let (libc::SOL_SOCKET, libc::SO_ZEROCOPY)
        | (libc::IPPROTO_IP, libc::IP_MSFILTER)
        | (libc::IPPROTO_IP | libc::IPPROTO_IPV6, libc::MCAST_MSFILTER)
        | (libc::IPPROTO_UDP, libc::UDP_SEGMENT | libc::UDP_GRO)
        | (libc::IPPROTO_TCP, libc::TCP_ULP | libc::TCP_FASTOPEN_CONNECT) = key
        {
            return self.refuse_as(format!("setsockopt {level} {name}"), Errno::ENOPROTOOPT);
        }
        let bytes = (self.tracee()).read(address, length.min(LONGEST_OPTION) as usize)?;
        if let libc::IPPROTO_IP | libc::IPPROTO_IPV6 = key.0 {
            let id = self.socket_id(number)?;
            return self.objects.sockets.set_ip_option(id, key, bytes).and(DONE);
        }
        self.socket_mut(number)?.options.insert(key, bytes);
        self.objects.sockets.watch(self.socket_id(number)?);
        DONE
    }

    pub(in crate::linux::calls) fn get_option(&mut self, request: &Request) -> Answer {
        let [number, level, name, address, length, _] = request.arguments;
        let (key, [user, group]) = ((level as i32, name as i32), self.owner());
        let first = self.first_id;
        let socket = self.socket_mut(number)?;
        let int = |value: i32| value.to_le_bytes().to_vec();
        let mut bytes = match key {
            (libc::SOL_SOCKET, libc::SO_ERROR) => {
                int(socket.error.take().map_or(0, |it| it as i32))
            }
            (libc::SOL_SOCKET, libc::SO_TYPE) => int(socket.kind),
            (libc::SOL_SOCKET, libc::SO_DOMAIN) => int(socket.family),
            (libc::SOL_SOCKET, libc::SO_PROTOCOL) => int(match socket.is_datagram() {
                _ if socket.is_unix() || socket.family == libc::AF_NETLINK => socket.protocol,
                true => libc::IPPROTO_UDP,
                false => libc::IPPROTO_TCP,
            }),
            (libc::SOL_SOCKET, libc::SO_ACCEPTCONN) => {
                int(matches!(socket.state, State::Listening { .. }).into())
            }
            (libc::SOL_SOCKET, libc::SO_PEERCRED) => {
                [first, user as i32, group as i32].map(int).concat()
            }
            (level, _) if socket.is_unix() && level != libc::SOL_SOCKET => {
                return fail(Errno::EOPNOTSUPP);
            }
            (libc::IPPROTO_IPV6, _) if socket.family != libc::AF_INET6 => {
                return fail(Errno::EOPNOTSUPP);
            }
            (libc::IPPROTO_TCP, libc::TCP_INFO) => [&[socket.tcp_state()][..], &[0; 231]].concat(),
            (libc::IPPROTO_IP, libc::SO_ORIGINAL_DST) => return fail(Errno::ENOENT),
            _ if socket.options.contains_key(&key) => socket.options[&key].clone(),
            (libc::IPPROTO_IP, libc::IP_OPTIONS) => Vec::new(),
            (libc::SOL_SOCKET, libc::SO_RCVTIMEO | libc::SO_SNDTIMEO) => vec![0; 16],
            (libc::SOL_SOCKET, libc::SO_LINGER) => vec![0; 8],
            (level, name) => int(socket.number(level, name)),
        };
        bytes.truncate(self.tracee().read_u32(length)? as usize);
        self.write_sized(address, length, &bytes)
    }

    /// When a call that begins to wait for this event now gives up.
    pub(super) fn socket_deadline(&self, number: u64, event: u32) -> Result<Deadline> {
        let name = match event {
            READABLE => libc::SO_RCVTIMEO,
            _ => libc::SO_SNDTIMEO,
        };
        let timeout = self.socket(number)?.options.get(&(libc::SOL_SOCKET, name));
        match timeout.map(|bytes| bytes.as_chunks().0) {
            Some(&[seconds, fraction]) if [seconds, fraction] != [[0; 8]; 2] => {
                let seconds = u64::from_le_bytes(seconds).saturating_mul(SECOND);
                let fraction = u64::from_le_bytes(fraction).saturating_mul(MICROSECOND);
                self.deadline_after(seconds.saturating_add(fraction))
            }
            _ => Ok(Deadline::NEVER),
        }
    }
}
