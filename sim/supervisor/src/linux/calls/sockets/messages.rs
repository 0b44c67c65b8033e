//! Sending and receiving on sockets, with addresses and control data.

use nix::errno::Errno;
use nix::libc;

use crate::WINDOW_BYTES;
use crate::linux::Machine;
use crate::linux::calls::transfer::{Buffers, total};
use crate::linux::calls::{Answer, Outcome, Request, has, value};
use crate::linux::clocks::Deadline;
use crate::linux::failure::{Failure, Result, fail};
use crate::linux::net::{Address, Packet, SendOptions, State};
use crate::linux::objects::{ObjectId, READABLE, WRITABLE};
use crate::linux::process::Reason;

/// The size of an `mmsghdr`.
const BATCH_ENTRY: u64 = 64;

/// A call that sends or receives, without its bytes.
#[derive(Clone, Copy)]
pub(in crate::linux::calls) struct SocketCall {
    pub(in crate::linux::calls) number: u64,
    /// Flags such as `MSG_PEEK`.
    pub(in crate::linux::calls) flags: u64,
    pub(in crate::linux::calls) again: Option<Deadline>,
}

impl SocketCall {
    /// The end of its wait, if that is known already.
    fn deadline(self) -> Option<Deadline> {
        match has(self.flags, libc::MSG_DONTWAIT) {
            true => Some(Deadline::at(0)),
            false => self.again,
        }
    }
}

impl Machine {
    /// `sendto` and `recvfrom`.
    pub(in crate::linux::calls) fn socket_transfer(&mut self, request: &Request) -> Answer {
        let [number, buffer, length, flags, address, address_length] = request.arguments;
        let (buffers, again) = ([[buffer, length]], request.again);
        let call = SocketCall {
            number,
            flags,
            again,
        };
        if request.number == libc::SYS_sendto {
            let options = self.send_options(number, address, address_length)?;
            return self.send_all(call, &buffers, Some(options), Vec::new());
        }
        self.receive(call, &buffers, |machine, packet, _| {
            let from = machine.sender(number, &packet)?;
            packet
                .rights
                .iter()
                .for_each(|id| machine.objects.release(*id));
            machine
                .write_sized(address, address_length, &from)
                .map(drop)
        })
    }

    /// The options of a call that may name its destination.
    fn send_options(&self, number: u64, at: u64, length: u64) -> Result<SendOptions> {
        let is_given = at != 0 && length as u32 != 0 && self.socket(number)?.is_datagram();
        Ok(SendOptions {
            to: (is_given.then(|| self.read_destination(number, at, length))).transpose()?,
            ..SendOptions::default()
        })
    }

    /// The `sockaddr` that comes with a packet. A stream has none.
    fn sender(&self, number: u64, packet: &Packet) -> Result<Vec<u8>> {
        let family = self.socket(number)?.family;
        Ok(match packet.from {
            Address::None if family != libc::AF_NETLINK => Vec::new(),
            _ => packet.from.bytes(family),
        })
    }

    /// `sendmsg` and `recvmsg`, or one message of a batch.
    pub(in crate::linux::calls) fn message(
        &mut self,
        request: &Request,
        header: u64,
        flags: u64,
    ) -> Answer {
        let (number, again) = (request.arguments[0], request.again);
        let [name, name_length, list, count, control, control_length] =
            self.tracee().read_words(header)?;
        let buffers = self.buffers(list, count)?;
        let call = SocketCall {
            number,
            flags,
            again,
        };
        if matches!(request.number, libc::SYS_sendmsg | libc::SYS_sendmmsg) {
            let (mut options, socket) = (
                self.send_options(number, name, name_length)?,
                self.socket(number)?,
            );
            let rights = self.read_control((control, control_length), socket, &mut options)?;
            return self.send_all(call, &buffers, Some(options), rights);
        }
        self.receive(call, &buffers, |machine, packet, is_cut| {
            machine.write_sized(name, header + 8, &machine.sender(number, &packet)?)?;
            let data = machine.control_of((number, flags), &packet, control_length as usize)?;
            machine.tracee().write_optional(control, &data.bytes)?;
            let cut = [(is_cut, libc::MSG_TRUNC), (data.is_cut, libc::MSG_CTRUNC)];
            let cut: i32 = cut.iter().filter(|it| it.0).map(|it| it.1).sum();
            (machine.tracee()).write_words(header + 40, &[data.bytes.len() as u64, cut as u64])
        })
    }

    /// `sendmmsg` and `recvmmsg`. Only the first message waits.
    pub(in crate::linux::calls) fn messages(&mut self, request: &Request) -> Answer {
        let [_, list, count, flags, ..] = request.arguments;
        let count = u64::from(count as u32).min(libc::UIO_MAXIOV as u64);
        for index in 0..count {
            let header = list.wrapping_add(BATCH_ENTRY * index);
            let flags = flags | (libc::MSG_DONTWAIT as u64 * u64::from(index > 0));
            match self.message(request, header, flags) {
                Ok(Outcome::Return(length)) => {
                    (self.tracee()).write(header + 56, &(length as u32).to_le_bytes())?;
                }
                Err(Failure::Errno(_)) if index > 0 => return value(index),
                answer => return answer,
            }
        }
        value(count)
    }

    fn may_wait(&self, call: SocketCall) -> Result<bool> {
        let flags = self.object(call.number)?.flags;
        Ok(!has(call.flags, libc::MSG_DONTWAIT) && flags & libc::O_NONBLOCK == 0)
    }

    pub(in crate::linux::calls) fn send_all(
        &mut self,
        call: SocketCall,
        buffers: &Buffers,
        options: Option<SendOptions>,
        rights: Vec<ObjectId>,
    ) -> Answer {
        if self.socket(call.number)?.kind != libc::SOCK_STREAM {
            return self.send(call, self.gather(buffers, 0, usize::MAX)?, options, rights);
        }
        self.write_in_parts(buffers, self.may_wait(call)?, |machine, part| match machine
            .thread()
            .written
        {
            0 => machine.send(call, part, None, rights.clone()),
            // The call returns what it has written, and the next one gets the error.
            _ if machine.socket(call.number)?.writes_no_more => fail(Errno::EPIPE),
            _ => machine.send(call, part, None, Vec::new()),
        })
    }

    /// Sends a message, or what a stream has room for.
    pub(in crate::linux::calls) fn send(
        &mut self,
        call: SocketCall,
        mut bytes: Vec<u8>,
        options: Option<SendOptions>,
        rights: Vec<ObjectId>,
    ) -> Answer {
        let id = self.socket_id(call.number)?;
        let socket = self.objects.sockets.get_mut(id)?;
        let (is_datagram, is_stream) = (socket.is_datagram(), socket.kind == libc::SOCK_STREAM);
        let error = match socket.state {
            // A Unix stream keeps its error for the reader.
            _ if socket.error.is_some() && !(is_stream && socket.is_unix()) => socket.error.take(),
            State::Fresh | State::Listening { .. } if socket.is_unix() && !is_datagram => {
                Some(Errno::ENOTCONN)
            }
            _ if socket.writes_no_more => Some(Errno::EPIPE),
            _ if is_datagram => None,
            State::Open if socket.room() > 0 => None,
            State::Open | State::Connecting => {
                return self.socket_would_block(call.number, WRITABLE, call.deadline());
            }
            _ => Some(Errno::EPIPE),
        };
        match error {
            Some(Errno::EPIPE) if is_stream && !has(call.flags, libc::MSG_NOSIGNAL) => {
                return self.broken_pipe();
            }
            Some(error) => return fail(error),
            None if is_stream => bytes.truncate(socket.room()),
            None => {}
        }
        let length = bytes.len();
        if length == 0 && is_stream {
            return value(0);
        }
        let mut packet = Packet::new(bytes, Address::None);
        if socket.is_unix() {
            packet.rights = rights;
        }
        let passed = packet.rights.clone();
        let sent = match is_datagram {
            true => self
                .objects
                .sockets
                .send_datagram(id, options.unwrap_or_default(), packet),
            false => self.objects.sockets.send(id, packet, self.clocks.now),
        };
        while let Some(lost) = self.objects.sockets.undelivered.pop() {
            self.objects.release(lost);
        }
        sent?;
        passed.iter().for_each(|id| self.objects.retain(*id));
        value(length)
    }

    /// Returns how a reader waits, unless the socket has bytes for it or has come to its end.
    pub(in crate::linux::calls) fn await_bytes(
        &mut self,
        call: SocketCall,
    ) -> Result<Option<Outcome>> {
        let waits = self.may_wait(call)?;
        let socket = self.socket_mut(call.number)?;
        let is_stream = socket.kind == libc::SOCK_STREAM;
        match socket.state {
            _ if has(call.flags, libc::MSG_ERRQUEUE) => return fail(Errno::EAGAIN),
            _ if has(call.flags, libc::MSG_OOB) => return fail(Errno::EINVAL),
            // Only a stream gives its bytes before its error.
            _ if is_stream && !socket.inbox.is_empty() => {}
            // After the peer's FIN, a reset is for writers only.
            _ if socket.peer_finished && !socket.is_unix() => {}
            _ if socket.error.is_some() => return fail(socket.error.take().unwrap_or(Errno::EIO)),
            _ if !socket.inbox.is_empty() => {}
            _ if socket.reads_no_more && (waits || !socket.is_datagram()) => {}
            State::Fresh | State::Listening { .. } if is_stream && socket.is_unix() => {
                return fail(Errno::EINVAL);
            }
            State::Fresh | State::Listening { .. } if !socket.is_datagram() => {
                return fail(Errno::ENOTCONN);
            }
            _ => {
                return self
                    .socket_would_block(call.number, READABLE, call.deadline())
                    .map(Some);
            }
        }
        Ok(None)
    }

    /// Fills the buffers. `report` gets the packet, and whether its end did not fit.
    pub(in crate::linux::calls) fn receive(
        &mut self,
        call: SocketCall,
        buffers: &Buffers,
        report: impl FnOnce(&mut Self, Packet, bool) -> Result<()>,
    ) -> Answer {
        let (id, most) = (self.socket_id(call.number)?, total(buffers));
        let peeks = has(call.flags, libc::MSG_PEEK);
        if let Some(wait) = self.await_bytes(call)? {
            return Ok(wait);
        }
        let socket = self.objects.sockets.get(id)?;
        let is_stream = socket.kind == libc::SOCK_STREAM;
        let version = socket.readiness().version;
        if has(call.flags, libc::MSG_WAITALL)
            && is_stream
            && socket.unread < most
            && !socket.reads_no_more
            && let Some(Outcome::Block(_, deadline)) =
                self.wait_for_socket(call.number, READABLE, call.deadline())?
        {
            if most > WINDOW_BYTES as usize / 2 {
                self.objects.sockets.reopen_window(id)?;
            }
            let reason = Reason::Change(self.object_id(call.number)?, version);
            return Ok(Outcome::Block(reason, deadline));
        }
        let mut packet = match is_stream {
            true => self.objects.sockets.take(id, most, peeks)?,
            false => self.objects.sockets.take_packet(id, peeks)?,
        };
        let (length, counts_all) = (packet.bytes.len(), has(call.flags, libc::MSG_TRUNC));
        let discards = is_stream && counts_all && !self.socket(call.number)?.is_unix();
        let kept = if discards { 0 } else { length.min(most) };
        self.scatter(buffers, &packet.bytes.make_contiguous()[..kept])?;
        report(self, packet, length > most)?;
        value(if counts_all { length } else { kept })
    }
}
