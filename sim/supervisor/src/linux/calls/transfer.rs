//! Reading and writing, for every kind of object.

use std::os::unix::fs::FileExt;

use nix::errno::Errno;
use nix::libc;

use super::sockets::SocketCall;
use super::watches::Change;
use super::{Answer, LONGEST_TRANSFER, Outcome, Request, has, value};
use crate::WINDOW_BYTES;
use crate::linux::Machine;
use crate::linux::clocks::Deadline;
use crate::linux::disk::SECTOR;
use crate::linux::failure::{Failure, Result, fail};
use crate::linux::objects::{Device, FULL_EVENT, Kind, ObjectId, READABLE, WRITABLE};
use crate::linux::process::Reason;
use crate::linux::x86_64::voidstar::SDK_DESCRIPTOR;

/// So much of a write is searched for the complaint of a shell that a program is missing.
const LONGEST_COMPLAINT: usize = 1024;

/// The places in the guest's memory that a call reads or fills, as addresses and lengths.
pub(super) type Buffers = [[u64; 2]];

/// What a call asks for beyond the flags of its descriptor.
#[derive(Clone, Copy)]
pub(super) struct Manner {
    /// The place in a file, whose own position then stays.
    pub(super) offset: Option<u64>,
    /// Flags of `open` that hold for this call only.
    pub(super) flags: i32,
    /// The deadline of the wait after which the call is made again.
    again: Option<Deadline>,
}

impl Request {
    /// At the position of the file.
    pub(super) fn onward(&self) -> Manner {
        Manner {
            offset: None,
            flags: 0,
            again: self.again,
        }
    }

    pub(super) fn at(&self, offset: u64) -> Manner {
        Manner {
            offset: Some(offset),
            ..self.onward()
        }
    }

    /// That of `preadv2` and `pwritev2`.
    pub(super) fn flagged(&self, offset: u64, flags: u64) -> Result<Manner> {
        let known = [
            (libc::RWF_HIPRI, 0),
            (libc::RWF_DSYNC, libc::O_DSYNC),
            (libc::RWF_SYNC, libc::O_SYNC),
            (libc::RWF_APPEND, libc::O_APPEND),
        ];
        let set = known.into_iter().filter(|it| has(flags, it.0));
        match set.fold((0, 0), |sum, it| (sum.0 | it.0, sum.1 | it.1)) {
            (all, _) if all != flags as i32 => fail(Errno::EOPNOTSUPP),
            (_, flags) => Ok(Manner {
                offset: (offset != u64::MAX).then_some(offset),
                flags,
                ..self.onward()
            }),
        }
    }
}

impl Manner {
    pub(super) fn on_socket(self, number: u64) -> SocketCall {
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

fn read_text(bytes: &[u8], position: &mut usize, most: usize, manner: Manner) -> Vec<u8> {
    let start = manner.offset.map_or(*position, |offset| offset as usize);
    let rest = bytes.get(start..).unwrap_or_default();
    let part = rest[..rest.len().min(most)].to_vec();
    if manner.offset.is_none() {
        *position += part.len();
    }
    part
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
    pub(super) fn accessible(
        &self,
        number: u64,
        forbidden: i32,
        manner: Manner,
    ) -> Result<ObjectId> {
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

    pub(super) fn would_block(&mut self, id: ObjectId, event: u32) -> Answer {
        if self.objects.get(id)?.flags & libc::O_NONBLOCK != 0 {
            self.thread_mut().polls += 1;
            return fail(Errno::EAGAIN);
        }
        Ok(Outcome::Block(
            Reason::Ready(vec![(id, event)]),
            Deadline::NEVER,
        ))
    }

    /// An `eventfd` that is not full may still lack the room for a write, so it is polled until somebody has read it.
    fn wait_for_room(&mut self, id: ObjectId) -> Answer {
        let has_some = self.objects.readiness(id, self.clocks.now).events & WRITABLE != 0;
        match self.would_block(id, WRITABLE)? {
            _ if has_some => Ok(Outcome::Block(
                Reason::Ready(Vec::new()),
                self.deadline_in_ms(1)?,
            )),
            outcome => Ok(outcome),
        }
    }

    pub(super) fn read(&mut self, number: u64, buffers: &Buffers, manner: Manner) -> Answer {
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
        self.check_alignment(id, buffers, manner, false)?;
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
    pub(super) fn take_bytes(
        &mut self,
        id: ObjectId,
        most: usize,
        manner: Manner,
    ) -> Result<Option<Vec<u8>>> {
        let counter = |count: u64| (count > 0).then(|| count.to_le_bytes().to_vec());
        let object = self.objects.get_mut(id)?;
        Ok(match &mut object.kind {
            &mut Kind::Stream {
                incoming: Some(pipe),
                ..
            } => self
                .peek_pipe(pipe, most)
                .inspect(|it| self.drain_pipe(pipe, it.len())),
            &mut Kind::Signals(set) => self.take_signal(set),
            Kind::Event { .. } | Kind::Timer if most < 8 => return fail(Errno::EINVAL),
            Kind::Event {
                count,
                is_semaphore,
                changes,
            } => {
                let taken = if *is_semaphore {
                    (*count).min(1)
                } else {
                    *count
                };
                *changes += u64::from(*count >= FULL_EVENT);
                *count -= taken;
                counter(taken)
            }
            Kind::Timer => self
                .objects
                .timers
                .get_mut(&id)
                .and_then(|timer| counter(timer.expire(self.clocks.now))),
            &mut Kind::Device(Device::Terminal(end)) => {
                self.objects.terminal(end)?.read(end, most)?
            }
            Kind::Device(Device::Null | Device::Report(_) | Device::Multiplexer) => {
                Some(Vec::new())
            }
            Kind::Device(Device::Zero) => Some(vec![0; most]),
            Kind::Device(Device::Random) => Some(self.entropy.bytes(most)),
            Kind::File(open) => {
                netsplit_raw::go_home();
                if open.own.is_some() {
                    self.overlay.0.ledger().admit_read(&open.path)?;
                }
                let (mut bytes, offset) = (vec![0; most], manner.offset.unwrap_or(open.position));
                if object.flags & libc::O_DIRECT != 0 {
                    self.overlay.evict(open, &(offset..offset + most as u64))?;
                }
                if let Some(real_inode) = open.own.filter(|_| object.flags & libc::O_NOATIME == 0) {
                    self.overlay.read_file(&open.path, real_inode, |ledger| {
                        ledger.note(real_inode).times.access(self.clocks.wall());
                    });
                }
                let length = open.file.read_at(&mut bytes, offset)?;
                bytes.truncate(length);
                if manner.offset.is_none() {
                    open.position += length as u64;
                }
                Some(bytes)
            }
            Kind::Text { bytes, position } => Some(read_text(bytes, position, most, manner)),
            Kind::Folder { .. } => return fail(Errno::EISDIR),
            Kind::Stream { .. } | Kind::Socket(_) | Kind::Output(_) | Kind::Epoll(_) => {
                return fail(Errno::EINVAL);
            }
        })
    }

    /// Refuses direct IO that is not in whole sectors, as ext4 does.
    fn check_alignment(
        &self,
        id: ObjectId,
        buffers: &Buffers,
        manner: Manner,
        writes: bool,
    ) -> Result<()> {
        let object = self.objects.get(id)?;
        let (Kind::File(open), libc::O_DIRECT) = (&object.kind, object.flags & libc::O_DIRECT)
        else {
            return Ok(());
        };
        let (length, appends) = (
            open.length()?,
            (object.flags | manner.flags) & libc::O_APPEND != 0,
        );
        let offset = if writes && appends {
            length
        } else {
            manner.offset.unwrap_or(open.position)
        };
        let is_aligned = (buffers.as_flattened().iter().chain([&offset]))
            .all(|it| it.is_multiple_of(SECTOR as u64));
        match is_aligned || total(buffers) == 0 || !writes && offset >= length {
            true => Ok(()),
            false => fail(Errno::EINVAL),
        }
    }

    /// Up to `most` bytes of the guest's buffers, without the first `skipped`.
    pub(super) fn gather(&self, buffers: &Buffers, skipped: usize, most: usize) -> Result<Vec<u8>> {
        let mut bytes = vec![0; total(buffers).saturating_sub(skipped).min(most)];
        let (mut rest, mut skipped) = (&mut bytes[..], skipped as u64);
        for [address, length] in buffers {
            let offset = skipped.min(*length);
            let (part, later) = rest.split_at_mut(rest.len().min((length - offset) as usize));
            if !part.is_empty() {
                self.tracee()
                    .read_into(address.wrapping_add(offset), part)?;
            }
            (rest, skipped) = (later, skipped - offset);
        }
        Ok(bytes)
    }

    /// Hands the guest's bytes to a pipe or a stream, as they fit. A call that `waits` goes on until all have, and returns a short
    /// count only if a timeout, a signal or an error ends it.
    pub(super) fn write_in_parts(
        &mut self,
        buffers: &Buffers,
        waits: bool,
        mut put: impl FnMut(&mut Self, Vec<u8>) -> Answer,
    ) -> Answer {
        loop {
            let written = self.thread().written;
            let answer = self
                .gather(buffers, written, WINDOW_BYTES as usize)
                .and_then(|part| put(self, part));
            self.thread_mut().written = match answer {
                Ok(Outcome::Return(more))
                    if waits && written + (more as usize) < total(buffers) =>
                {
                    written + more as usize
                }
                Ok(Outcome::Block(..)) => return answer,
                _ => 0,
            };
            match answer {
                _ if self.thread().written > 0 => {}
                Ok(Outcome::Return(more)) => return value(written + more as usize),
                Err(Failure::Errno(_)) if written > 0 => return value(written),
                _ => return answer,
            }
        }
    }

    pub(super) fn write(&mut self, number: u64, buffers: &Buffers, manner: Manner) -> Answer {
        if number == u64::from(SDK_DESCRIPTOR) {
            self.write_message(self.gather(buffers, 0, usize::MAX)?);
            return value(total(buffers));
        }
        let id = self.accessible(number, libc::O_RDONLY, manner)?;
        // Only a stderr that is redirected comes here.
        if number == 2 && self.process().search.is_some() {
            let bytes = self.gather(buffers, 0, LONGEST_COMPLAINT)?;
            self.missing.read_complaints(&bytes);
        }
        let object = self.objects.get(id)?;
        match object.kind {
            Kind::Socket(_) => {
                return self.send_all(manner.on_socket(number), buffers, None, Vec::new());
            }
            Kind::Stream { .. } | Kind::Device(Device::Terminal(_)) => {
                let waits = object.flags & libc::O_NONBLOCK == 0;
                return self.write_in_parts(buffers, waits, |machine, part| {
                    machine.write_bytes(number, part, manner)
                });
            }
            _ => self.check_alignment(id, buffers, manner, true)?,
        }
        self.write_bytes(number, self.gather(buffers, 0, usize::MAX)?, manner)
    }

    /// Writes what fits at once.
    pub(super) fn write_bytes(&mut self, number: u64, bytes: Vec<u8>, manner: Manner) -> Answer {
        let id = self.accessible(number, libc::O_RDONLY, manner)?;
        if let Kind::File(_) = self.objects.get(id)?.kind {
            self.expect(Change::Written(number, libc::IN_MODIFY))
                .free_orphans();
        }
        let object = self.objects.get_mut(id)?;
        let flags = object.flags | manner.flags;
        match &mut object.kind {
            &mut Kind::Stream {
                outgoing: Some(pipe),
                ..
            } => return self.write_pipe(id, pipe, &bytes),
            Kind::Socket(_) => return self.send(manner.on_socket(number), bytes, None, Vec::new()),
            Kind::File(_) if bytes.is_empty() => {}
            &mut Kind::Output(index) => self.write_output(index, &bytes)?,
            Kind::Event { count, changes, .. } => {
                *count = match u64::from_le_bytes(*bytes.first_chunk().ok_or(Errno::EINVAL)?) {
                    u64::MAX => return fail(Errno::EINVAL),
                    added if count.saturating_add(added) > FULL_EVENT => {
                        return self.wait_for_room(id);
                    }
                    added => *count + added,
                };
                *changes += 1;
                return value(8);
            }
            &mut Kind::Device(Device::Terminal(end)) => {
                return self.write_terminal(id, end, &bytes);
            }
            Kind::File(open) => {
                let offset = if flags & libc::O_APPEND != 0 {
                    open.length()?
                } else {
                    manner.offset.unwrap_or(open.position)
                };
                let end = offset.saturating_add(bytes.len() as u64);
                let file = (open.path.as_path(), open.own.ok_or(Errno::EBADF)?);
                let length = self.overlay.change_file(file, |ledger, file| {
                    ledger.write(file, offset..end, self.clocks.wall())
                })?;
                open.file.write_all_at(&bytes[..length as usize], offset)?;
                if manner.offset.is_none() {
                    open.position = offset + length;
                }
                return match flags & libc::O_DSYNC {
                    0 => value(length),
                    _ => self.sync_descriptor(number, offset..offset + length, length),
                };
            }
            &mut Kind::Device(Device::Report(index)) => self.write_report(index, &bytes),
            Kind::Device(_) => {}
            _ => return fail(Errno::EINVAL),
        }
        value(bytes.len())
    }

    pub(super) fn seek(&mut self, number: u64, offset: i64, whence: i32) -> Answer {
        let data = match (&self.object(number)?.kind, whence) {
            (Kind::File(open), libc::SEEK_DATA | libc::SEEK_HOLE) => {
                self.overlay.next_data(open, offset as u64)
            }
            _ => 0..u64::MAX,
        };
        let place = |position: u64, size: u64| -> Result<u64> {
            let target = match whence {
                libc::SEEK_SET => Some(offset),
                libc::SEEK_CUR => offset.checked_add(position as i64),
                libc::SEEK_END => offset.checked_add(size as i64),
                libc::SEEK_DATA | libc::SEEK_HOLE if offset as u64 >= size => {
                    return fail(Errno::ENXIO);
                }
                libc::SEEK_DATA if data.start >= size => return fail(Errno::ENXIO),
                libc::SEEK_DATA => Some(data.start as i64),
                libc::SEEK_HOLE if data.start > offset as u64 => Some(offset),
                libc::SEEK_HOLE => Some(data.end.min(size) as i64),
                _ => None,
            };
            target
                .and_then(|target| u64::try_from(target).ok())
                .ok_or(Errno::EINVAL.into())
        };
        match &mut self.object_mut(number)?.kind {
            Kind::File(open) => {
                let needs_size = !matches!(whence, libc::SEEK_SET | libc::SEEK_CUR);
                let size = needs_size.then(|| open.length()).transpose()?;
                open.position = place(open.position, size.unwrap_or(0))?;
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
            Kind::Stream { .. }
            | Kind::Socket(_)
            | Kind::Output(_)
            | Kind::Device(Device::Terminal(_)) => fail(Errno::ESPIPE),
            _ => value(0),
        }
    }
}
