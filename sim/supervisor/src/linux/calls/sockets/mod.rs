//! The calls that make, bind and connect sockets. No socket of the kernel is involved: [`net`](crate::linux::net) has their state.

mod control;
mod ip_options;
mod messages;
mod options;

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use nix::errno::Errno;
use nix::libc;

use super::status::HERE;
use super::{Answer, DONE, Outcome, Request, value};
use crate::linux::Machine;
use crate::linux::clocks::Deadline;
use crate::linux::failure::{Result, fail};
use crate::linux::lookup::Entry;
use crate::linux::net::{Address, Socket, SocketId, State};
use crate::linux::objects::{Kind, READABLE, WRITABLE};
use crate::linux::overlay::Content;
use crate::linux::process::Reason;

pub(super) use messages::SocketCall;

const CREATION_FLAGS: i32 = libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC;

impl Machine {
    pub(super) fn socket_pair(&mut self, family: i32, flags: u64, address: u64) -> Answer {
        if family != libc::AF_UNIX {
            return fail(Errno::EOPNOTSUPP);
        }
        let ids = self.objects.sockets.pair(flags as i32 & !CREATION_FLAGS)?;
        let one = self.open_socket(ids[0], flags)?;
        let other = self.open_socket(ids[1], flags)?;
        self.tell(address, &[one | other << 32])
    }

    pub(super) fn tell_address(&self, number: u64, of_peer: bool, to: u64, length: u64) -> Answer {
        let socket = self.socket(number)?;
        let address = match of_peer {
            false => &socket.local,
            true if socket.is_connected() => &socket.remote,
            true => return fail(Errno::ENOTCONN),
        };
        self.write_sized(to, length, &address.bytes(socket.family))
    }

    pub(super) fn shut_down(&mut self, number: u64, how: i32) -> Answer {
        let id = self.socket_id(number)?;
        if !(libc::SHUT_RD..=libc::SHUT_RDWR).contains(&how) {
            return fail(Errno::EINVAL);
        }
        let (reading, writing) = (how != libc::SHUT_WR, how != libc::SHUT_RD);
        (self.objects.sockets.shut_down(id, reading, writing)).and(DONE)
    }

    pub(super) fn socket_id(&self, number: u64) -> Result<SocketId> {
        match self.object(number)?.kind {
            Kind::Socket(id) => Ok(id),
            _ => fail(Errno::ENOTSOCK),
        }
    }

    pub(super) fn socket(&self, number: u64) -> Result<&Socket> {
        self.objects.sockets.get(self.socket_id(number)?)
    }

    fn socket_mut(&mut self, number: u64) -> Result<&mut Socket> {
        let id = self.socket_id(number)?;
        self.objects.sockets.get_mut(id)
    }

    fn open_socket(&mut self, id: SocketId, flags: u64) -> Result<u64> {
        let flags = libc::O_RDWR | flags as i32 & CREATION_FLAGS;
        (self.open(Kind::Socket(id), flags)).inspect_err(|_| self.objects.sockets.close(id))
    }

    /// Writes a result into a buffer whose size is at `size_address`, and its length there. The guest may decline it.
    fn write_sized(&self, address: u64, size_address: u64, bytes: &[u8]) -> Answer {
        if address == 0 {
            return DONE;
        }
        let room = self.tracee().read_u32(size_address)? as usize;
        self.tracee()
            .write(address, &bytes[..bytes.len().min(room)])?;
        self.tracee()
            .write(size_address, &(bytes.len() as u32).to_le_bytes())
            .and(DONE)
    }

    pub(super) fn new_socket(&mut self, request: &Request) -> Answer {
        let [family, flags, protocol, ..] = request.arguments;
        let (family, protocol) = (family as i32, protocol as i32);
        let kind = match (family, flags as i32 & !CREATION_FLAGS, protocol) {
            // The C library asks a daemon before it reads `/etc/passwd`. That is not worth a report.
            (libc::AF_UNIX, ..) if self.objects.sockets.network.is_none() => {
                return fail(Errno::EAFNOSUPPORT);
            }
            _ if self.objects.sockets.network.is_none() => {
                return self.refuse(request, Errno::EAFNOSUPPORT);
            }
            (libc::AF_UNIX, kind @ (libc::SOCK_STREAM | libc::SOCK_SEQPACKET), _) => kind,
            (libc::AF_INET | libc::AF_INET6, libc::SOCK_STREAM, 0 | libc::IPPROTO_TCP) => {
                libc::SOCK_STREAM
            }
            (libc::AF_INET | libc::AF_INET6, libc::SOCK_DGRAM, 0 | libc::IPPROTO_UDP)
            | (libc::AF_UNIX, libc::SOCK_DGRAM, _)
            | (libc::AF_NETLINK, _, libc::NETLINK_ROUTE | libc::NETLINK_SOCK_DIAG) => {
                libc::SOCK_DGRAM
            }
            // Runtimes try MPTCP, and fall back.
            (libc::AF_INET | libc::AF_INET6, libc::SOCK_STREAM, libc::IPPROTO_MPTCP) => {
                return fail(Errno::EPROTONOSUPPORT);
            }
            (libc::AF_INET | libc::AF_INET6, libc::SOCK_STREAM, _) => {
                return self.refuse(request, Errno::EPROTONOSUPPORT);
            }
            _ => return self.refuse(request, Errno::EAFNOSUPPORT),
        };
        let id = self.objects.sockets.add(Socket::new(family, kind));
        self.objects.sockets.get_mut(id)?.protocol = protocol;
        value(self.open_socket(id, flags)?)
    }

    fn read_address(&self, number: u64, address: u64, length: u64) -> Result<Address> {
        if length as u32 as usize > size_of::<libc::sockaddr_storage>() {
            return fail(Errno::EINVAL);
        }
        let bytes = self.tracee().read(address, length as u32 as usize)?;
        Address::read(&bytes, self.socket(number)?.family)
    }

    /// Reads an address to which a socket sends or connects. A path must lead to a socket that the guest has made.
    fn read_destination(&self, number: u64, address: u64, length: u64) -> Result<Address> {
        match self.read_address(number, address, length)? {
            Address::Unix(name, _) if name.first() != Some(&0) => {
                let found = self.resolve(HERE, Path::new(OsStr::from_bytes(&name)), true)?;
                // The machine's sockets come and go with its daemons.
                let real = match &found.entry {
                    Entry::Real(real) if real.is_own => real,
                    _ => return fail(Errno::ENOENT),
                };
                let inode = self.overlay.note(&found.path, real.metadata.ino()).inode;
                self.overlay
                    .use_endpoint((&found.path, inode), "Unix socket", false);
                Ok(Address::Unix(name, inode))
            }
            address => Ok(address.as_destination()),
        }
    }

    pub(super) fn bind(&mut self, number: u64, address: u64, length: u64) -> Answer {
        let id = self.socket_id(number)?;
        let address = match self.read_address(number, address, length)? {
            Address::None => return DONE,
            Address::Unix(name, _) if name.is_empty() => {
                Address::Unix(format!("\0{id:05x}").into_bytes(), 0)
            }
            Address::Unix(name, _) if name[0] != 0 => {
                let found = self.resolve(HERE, Path::new(OsStr::from_bytes(&name)), false)?;
                let path = found.free().or(fail(Errno::EADDRINUSE))?;
                if self.socket(number)?.local != Address::None {
                    return fail(Errno::EINVAL);
                }
                let mode = libc::S_IFSOCK | 0o777 & !self.process().umask;
                let empty = Content::File(Vec::new());
                let inode = self
                    .overlay
                    .create(path, &empty, mode, self.clocks.wall())?;
                self.overlay
                    .use_endpoint((path, inode), "Unix socket", true);
                Address::Unix(name, inode)
            }
            address => address,
        };
        self.objects.sockets.bind(id, address).and(DONE)
    }

    /// Waits for an event of a socket, no longer than its `SO_RCVTIMEO` or `SO_SNDTIMEO`. Returns `None` if it may not wait.
    fn wait_for_socket(
        &mut self,
        number: u64,
        event: u32,
        again: Option<Deadline>,
    ) -> Result<Option<Outcome>> {
        let deadline = again.map_or_else(|| self.socket_deadline(number, event), Ok)?;
        if self.object(number)?.flags & libc::O_NONBLOCK != 0 || deadline.at <= self.clocks.now {
            return Ok(None);
        }
        let reason = Reason::Ready(vec![(self.object_id(number)?, event)]);
        Ok(Some(Outcome::Block(reason, deadline)))
    }

    /// The same for a call that then fails with `EAGAIN`.
    fn socket_would_block(&mut self, number: u64, event: u32, again: Option<Deadline>) -> Answer {
        let outcome = self.wait_for_socket(number, event, again)?;
        self.thread_mut().polls += u32::from(outcome.is_none());
        outcome.ok_or(Errno::EAGAIN.into())
    }

    pub(super) fn accept(&mut self, request: &Request, flags: u64) -> Answer {
        let [number, address, length, ..] = request.arguments;
        self.free_number(0)?;
        let listener = self.socket_mut(number)?;
        let id = match &mut listener.state {
            State::Listening { backlog } => backlog.pop_front(),
            _ if listener.kind == libc::SOCK_DGRAM => return fail(Errno::EOPNOTSUPP),
            _ => return fail(Errno::EINVAL),
        };
        let Some(id) = id else {
            return self.socket_would_block(number, READABLE, request.again);
        };
        let accepted = self.open_socket(id, flags)?;
        let socket = self.socket(accepted)?;
        self.write_sized(address, length, &socket.remote.bytes(socket.family))?;
        value(accepted)
    }

    fn renumber_socket(&mut self, number: u64) -> Result<()> {
        let id = self.objects.sockets.renumber(self.socket_id(number)?)?;
        self.object_mut(number)?.kind = Kind::Socket(id);
        Ok(())
    }

    pub(super) fn connect(&mut self, request: &Request) -> Answer {
        let [number, address, length, ..] = request.arguments;
        let (id, socket) = (self.socket_id(number)?, self.socket(number)?);
        let is_new = !socket.owes_result;
        if is_new {
            let to = self.read_destination(number, address, length)?;
            match socket.state {
                _ if socket.is_datagram() => {
                    return self.objects.sockets.connect_datagrams(id, to).and(DONE);
                }
                // HAProxy resets a connection in this way, before it closes the socket.
                _ if to == Address::None && socket.is_unix() => return fail(Errno::EINVAL),
                _ if to == Address::None => {
                    self.objects.sockets.abort(id)?;
                    return self.renumber_socket(number).and(DONE);
                }
                State::Fresh => self.objects.sockets.connect(id, &to, self.clocks.now)?,
                _ => return fail(Errno::EISCONN),
            }
        }
        let never_waits = self.object(number)?.flags & libc::O_NONBLOCK != 0;
        let socket = self.socket_mut(number)?;
        match socket.state {
            _ if is_new && never_waits && !socket.is_unix() => fail(Errno::EINPROGRESS),
            State::Connecting if never_waits => fail(Errno::EALREADY),
            State::Connecting => (self.wait_for_socket(number, WRITABLE, request.again)?)
                .ok_or(Errno::EINPROGRESS.into()),
            State::Broken => {
                let error = socket.error.unwrap_or(Errno::ECONNABORTED);
                socket.renew();
                self.renumber_socket(number)?;
                fail(error)
            }
            _ => {
                socket.owes_result = false;
                DONE
            }
        }
    }
}
