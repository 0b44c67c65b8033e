//! Reading and writing, for every kind of object.

use std::os::unix::fs::FileExt;

use nix::errno::Errno;
use nix::libc;

use super::sockets::SocketCall;
use super::watches::Change;
use super::{Answer, LONGEST_TRANSFER, Outcome, Request, value};
use crate::WINDOW_BYTES;
use crate::linux::Machine;
use crate::linux::clocks::Deadline;
use crate::linux::failure::{Result, fail};
use crate::linux::objects::{Device, Kind, ObjectId, PIPE_CAPACITY, PipeId, READABLE, WRITABLE};
use crate::linux::process::{Pending, Reason};

/// The places in the guest's memory that a call reads or fills, as addresses and lengths.
pub(super) type Buffers = [[u64; 2]];

/// What a call asks for beyond the flags of its descriptor.
#[derive(Clone, Copy)]
struct Manner {
    /// The place in a file, whose own position then stays.
    offset: Option<u64>,
    /// The deadline of the wait after which the call is made again.
    again: Option<Deadline>,
}

impl Manner {
    fn new(request: &Request, offset: Option<u64>) -> Self {
        let again = request.again;
        Self { offset, again }
    }

    fn on_socket(self, number: u64) -> SocketCall {
        SocketCall {
            number,
            flags: 0,
            again: self.again,
        }
    }
}

pub(super) fn total(buffers: &Buffers) -> usize {
    buffers
        .iter()
        .fold(0, |sum, [_, length]| length.saturating_add(sum))
        .min(LONGEST_TRANSFER) as usize
}

impl Machine {
    /// Reads an array of `iovec`.
    pub(super) fn buffers(&self, address: u64, count: u64) -> Result<Vec<[u64; 2]>> {
        if count > libc::UIO_MAXIOV as u64 {
            return fail(Errno::EINVAL);
        }
        let mut list = vec![[[0; 8]; 2]; count as usize];
        let bytes = list.as_flattened_mut().as_flattened_mut();
        self.tracee().read_into(address, bytes)?;
        Ok(list.iter().map(|it| it.map(u64::from_le_bytes)).collect())
    }

    /// The object of a descriptor, unless it was opened only with the `forbidden` access.
    fn accessible(&self, number: u64, forbidden: i32, manner: Manner) -> Result<ObjectId> {
        let object = self.object(number)?;
        if object.flags & libc::O_ACCMODE == forbidden || object.flags & libc::O_PATH != 0 {
            return fail(Errno::EBADF);
        }
        match (&object.kind, manner.offset) {
            (_, Some(offset)) if (offset as i64) < 0 => fail(Errno::EINVAL),
            (
                Kind::Stream { .. }
                | Kind::Socket(_)
                | Kind::Output(_)
                | Kind::Event { .. }
                | Kind::Timer,
                Some(_),
            ) => fail(Errno::ESPIPE),
            _ => self.object_id(number),
        }
    }

    fn would_block(&mut self, id: ObjectId, event: u32) -> Answer {
        if self.objects.get(id)?.flags & libc::O_NONBLOCK != 0 {
            self.thread_mut().polls += 1;
            return fail(Errno::EAGAIN);
        }
        Ok(Outcome::Block(
            Reason::Ready(vec![(id, event)]),
            Deadline::NEVER,
        ))
    }

    pub(super) fn read(
        &mut self,
        request: &Request,
        buffers: &Buffers,
        offset: Option<u64>,
    ) -> Answer {
        let (number, manner) = (request.arguments[0], Manner::new(request, offset));
        let id = self.accessible(number, libc::O_WRONLY, manner)?;
        if self.direct_stdin.is_some() && self.objects.get(id)?.kind.is_stdin() {
            self.stop_direct_stdin()?;
        }
        if let Kind::Socket(_) = self.objects.get(id)?.kind {
            if total(buffers) == 0 {
                return value(0);
            }
            return self.receive(manner.on_socket(number), buffers, |machine, packet, _| {
                (packet.rights.iter()).for_each(|id| machine.objects.release(*id));
                Ok(())
            });
        }
        let Some(bytes) = self.take_bytes(id, total(buffers), manner)? else {
            return self.would_block(id, READABLE);
        };
        self.scatter(buffers, &bytes).and(value(bytes.len()))
    }

    /// Copies what a call has read into the guest's buffers.
    pub(super) fn scatter(&mut self, buffers: &Buffers, bytes: &[u8]) -> Result<()> {
        let mut rest = bytes;
        for [address, length] in buffers {
            let (part, later) = rest.split_at(rest.len().min(*length as usize));
            if !part.is_empty() {
                self.tracee().write(*address, part)?;
            }
            rest = later;
        }
        // A loop that keeps reading at the end of a file is polling too.
        self.thread_mut().polls = if bytes.is_empty() {
            self.thread().polls + 1
        } else {
            0
        };
        Ok(())
    }

    /// Returns `None` if the reader has to wait.
    fn take_bytes(&mut self, id: ObjectId, most: usize, manner: Manner) -> Result<Option<Vec<u8>>> {
        let counter = |count: u64| (count > 0).then(|| count.to_le_bytes().to_vec());
        Ok(match &mut self.objects.get_mut(id)?.kind {
            &mut Kind::Stream {
                incoming: Some(pipe),
                ..
            } => self.take_from_pipe(pipe, most),
            &mut Kind::Signals(set) => self.take_signal(set),
            Kind::Event { .. } | Kind::Timer if most < 8 => return fail(Errno::EINVAL),
            Kind::Event {
                count,
                is_semaphore,
                ..
            } => {
                let taken = if *is_semaphore {
                    (*count).min(1)
                } else {
                    *count
                };
                *count -= taken;
                counter(taken)
            }
            Kind::Timer => self
                .objects
                .timers
                .get_mut(&id)
                .and_then(|timer| counter(timer.expire(self.clocks.now))),
            Kind::Device(Device::Null) => Some(Vec::new()),
            Kind::Device(Device::Zero) => Some(vec![0; most]),
            Kind::Device(Device::Random) => Some(self.entropy.bytes(most)),
            Kind::File(open) => {
                let mut bytes = vec![0; most];
                let length = open
                    .file
                    .read_at(&mut bytes, manner.offset.unwrap_or(open.position))?;
                bytes.truncate(length);
                if manner.offset.is_none() {
                    open.position += length as u64;
                }
                Some(bytes)
            }
            Kind::Text { bytes, position } => {
                let rest = bytes
                    .get(manner.offset.map_or(*position, |offset| offset as usize)..)
                    .unwrap_or_default();
                let part = rest[..rest.len().min(most)].to_vec();
                if manner.offset.is_none() {
                    *position += part.len();
                }
                Some(part)
            }
            Kind::Folder { .. } => return fail(Errno::EISDIR),
            Kind::Stream { .. } | Kind::Socket(_) | Kind::Output(_) | Kind::Epoll(_) => {
                return fail(Errno::EINVAL);
            }
        })
    }

    fn take_from_pipe(&mut self, id: PipeId, most: usize) -> Option<Vec<u8>> {
        let pipe = self.objects.pipe(id);
        if pipe.bytes.is_empty() && most > 0 && !pipe.writer_closed && !pipe.reader_closed {
            return None;
        }
        let length = pipe.bytes.len().min(most);
        let bytes = pipe.bytes.make_contiguous()[..length].to_vec();
        pipe.departures += u64::from(pipe.bytes.len() >= PIPE_CAPACITY);
        pipe.bytes.drain(..length);
        Some(bytes)
    }

    /// The bytes in the guest's buffers.
    pub(super) fn gather(&self, buffers: &Buffers) -> Result<Vec<u8>> {
        let mut bytes = vec![0; total(buffers)];
        let mut rest = &mut bytes[..];
        for [address, length] in buffers {
            let (part, later) = rest.split_at_mut(rest.len().min(*length as usize));
            self.tracee().read_into(*address, part)?;
            rest = later;
        }
        Ok(bytes)
    }

    pub(super) fn write(
        &mut self,
        request: &Request,
        buffers: &Buffers,
        offset: Option<u64>,
    ) -> Answer {
        let (number, manner) = (request.arguments[0], Manner::new(request, offset));
        self.expect(Change::Written(number, libc::IN_MODIFY));
        self.write_bytes(number, self.gather(buffers)?, manner)
    }

    pub(super) fn send_file(&mut self, request: &Request) -> Answer {
        let [to, from, offset_address, count, ..] = request.arguments;
        let manner = Manner::new(request, None);
        self.accessible(from, libc::O_WRONLY, manner)?;
        let (Kind::File(open), Kind::Socket(_)) =
            (&self.object(from)?.kind, &self.object(to)?.kind)
        else {
            return fail(Errno::EINVAL);
        };
        let [offset] = match offset_address {
            0 => [open.position],
            address => self.tracee().read_words(address)?,
        };
        let mut bytes = vec![0; count.min(WINDOW_BYTES.into()) as usize];
        let length = open.file.read_at(&mut bytes, offset)?;
        bytes.truncate(length);
        let outcome = self.write_bytes(to, bytes, manner)?;
        match outcome {
            Outcome::Return(sent) if offset_address == 0 => {
                drop(self.seek(from, sent as i64, libc::SEEK_CUR)?)
            }
            Outcome::Return(sent) => self
                .tracee()
                .write_words(offset_address, &[offset + sent])?,
            _ => {}
        }
        Ok(outcome)
    }

    fn write_bytes(&mut self, number: u64, bytes: Vec<u8>, manner: Manner) -> Answer {
        let id = self.accessible(number, libc::O_RDONLY, manner)?;
        if let Kind::File(_) = self.objects.get(id)?.kind {
            self.free_orphans();
        }
        let object = self.objects.get_mut(id)?;
        let flags = object.flags;
        match &mut object.kind {
            &mut Kind::Stream {
                outgoing: Some(pipe),
                ..
            } => return self.write_pipe(id, pipe, &bytes),
            Kind::Socket(_) => return self.send(manner.on_socket(number), bytes, None, Vec::new()),
            Kind::File(_) if bytes.is_empty() => {}
            &mut Kind::Output(index) => self.write_output(index, &bytes)?,
            Kind::Event { count, writes, .. } => {
                let added = u64::from_le_bytes(*bytes.first_chunk().ok_or(Errno::EINVAL)?);
                (*count, *writes) = (count.saturating_add(added), *writes + 1);
                return value(8);
            }
            Kind::File(open) => {
                let offset = if flags & libc::O_APPEND != 0 {
                    open.file.metadata()?.len()
                } else {
                    manner.offset.unwrap_or(open.position)
                };
                let end = offset.saturating_add(bytes.len() as u64);
                let file = (open.path.as_path(), open.own.ok_or(Errno::EBADF)?);
                (self.overlay.0.ledger()).change(file, offset..end, self.clocks.wall())?;
                open.file.write_all_at(&bytes, offset)?;
                if manner.offset.is_none() {
                    open.position = end;
                }
                if flags & libc::O_DSYNC != 0 {
                    return self.sync_descriptor(number, bytes.len() as u64);
                }
            }
            Kind::Device(_) => {}
            _ => return fail(Errno::EINVAL),
        }
        value(bytes.len())
    }

    /// Fails a write that nobody will read.
    pub(super) fn broken_pipe(&mut self) -> Answer {
        let pending = Pending::new(libc::SIGPIPE, libc::SI_USER, self.process().id, 0)
            .for_thread(self.thread().id);
        self.process_mut().send(pending);
        fail(Errno::EPIPE)
    }

    fn write_pipe(&mut self, id: ObjectId, pipe: PipeId, bytes: &[u8]) -> Answer {
        let waits = self.objects.get(id)?.flags & libc::O_NONBLOCK == 0;
        let pipe = self.objects.pipe(pipe);
        if pipe.reader_closed || pipe.writer_closed {
            return self.broken_pipe();
        }
        let room = PIPE_CAPACITY.saturating_sub(pipe.bytes.len());
        if room == 0 {
            return self.would_block(id, WRITABLE);
        }
        // A write that may wait is never short, so the pipe takes all of it, and the next one waits.
        let length = if waits {
            bytes.len()
        } else {
            bytes.len().min(room.max(libc::PIPE_BUF))
        };
        pipe.bytes.extend(&bytes[..length]);
        pipe.arrivals += 1;
        value(length)
    }

    pub(super) fn seek(&mut self, number: u64, offset: i64, whence: i32) -> Answer {
        let place = |position: u64, size: u64| -> Result<u64> {
            let target = match whence {
                libc::SEEK_SET => Some(offset),
                libc::SEEK_CUR => offset.checked_add(position as i64),
                libc::SEEK_END => offset.checked_add(size as i64),
                libc::SEEK_DATA | libc::SEEK_HOLE if offset as u64 >= size => {
                    return fail(Errno::ENXIO);
                }
                libc::SEEK_DATA => Some(offset),
                libc::SEEK_HOLE => Some(size as i64),
                _ => None,
            };
            target
                .and_then(|target| u64::try_from(target).ok())
                .ok_or(Errno::EINVAL.into())
        };
        match &mut self.object_mut(number)?.kind {
            Kind::File(open) => {
                open.position = place(open.position, open.file.metadata()?.len())?;
                value(open.position)
            }
            Kind::Text { position, .. } => {
                *position = place(*position as u64, 0)? as usize;
                value(*position)
            }
            Kind::Folder {
                entries, position, ..
            } => {
                *position = place(*position as u64, 0)? as usize;
                entries.take_if(|_| *position == 0);
                value(*position)
            }
            Kind::Stream { .. } | Kind::Socket(_) | Kind::Output(_) => fail(Errno::ESPIPE),
            _ => value(0),
        }
    }
}
