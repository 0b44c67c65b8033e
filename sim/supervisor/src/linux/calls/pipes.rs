//! Pipes, with and without a name.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use nix::errno::Errno;
use nix::libc;

use super::{Answer, Outcome, value};
use crate::linux::Machine;
use crate::linux::clocks::Deadline;
use crate::linux::failure::fail;
use crate::linux::objects::{Kind, ObjectId, PIPE_CAPACITY, PipeId, WRITABLE};
use crate::linux::overlay::Real;
use crate::linux::process::{Pending, Reason};
use crate::linux::x86_64::PAGE_SIZE;

/// The default of `/proc/sys/fs/pipe-max-size`.
const MOST_PIPE_BYTES: usize = 1 << 20;

impl Machine {
    /// Returns the capacity of a pipe, after it has set that to at least the `wanted` bytes.
    pub(super) fn size_pipe(&mut self, id: ObjectId, wanted: Option<u32>) -> Answer {
        let pipe = match self.objects.get(id)?.kind {
            Kind::Stream { incoming, outgoing } => incoming.or(outgoing).ok_or(Errno::EBADF)?,
            Kind::Output(_) => return value(PIPE_CAPACITY),
            _ => return fail(Errno::EBADF),
        };
        let pipe = self.objects.pipe(pipe);
        if let Some(wanted) = wanted {
            pipe.size = match u64::from(wanted).max(PAGE_SIZE).next_power_of_two() as usize {
                _ if wanted > 1 << 31 => return fail(Errno::EINVAL),
                size if size > MOST_PIPE_BYTES => return fail(Errno::EPERM),
                size if size < pipe.bytes.len() => return fail(Errno::EBUSY),
                size => Some(size),
            };
            pipe.departures += 1;
        }
        value(pipe.capacity())
    }

    pub(super) fn pipe(&mut self, address: u64, flags: i32) -> Answer {
        let pipe = Some(self.objects.add_pipe());
        let end = |incoming, outgoing| Kind::Stream { incoming, outgoing };
        let reader = self.open(end(pipe, None), libc::O_RDONLY | flags)?;
        let writer = self.open(end(None, pipe), libc::O_WRONLY | flags)?;
        self.tell(address, &[reader | writer << 32])
    }

    /// The inode and the mode of a file, if that is a named pipe of the node or of its image.
    pub(super) fn named_pipe(&mut self, path: &Path, real: &Real) -> Option<(u64, u32)> {
        if !real.is_own {
            let mode = self
                .overlay
                .place(path)
                .overlay
                .attributes(&real.metadata)
                .mode;
            let is_pipe = mode & libc::S_IFMT == libc::S_IFIFO && real.metadata.is_file();
            return is_pipe.then(|| (self.real_status(path, &real.metadata, false).inode, mode));
        }
        let note = self.overlay.note(path, real.metadata.ino());
        (note.mode & libc::S_IFMT == libc::S_IFIFO).then_some((note.inode, note.mode))
    }

    /// Opens an end of a named pipe, and waits until somebody has opened the other: see fifo(7).
    pub(super) fn open_named_pipe(&mut self, (inode, mode): (u64, u32), flags: i32) -> Answer {
        self.free_number(0)?;
        let [reads, writes] =
            [libc::O_WRONLY, libc::O_RDONLY].map(|it| flags & libc::O_ACCMODE != it);
        let (id, may_wait) = (
            self.objects.named_pipe(inode),
            flags & libc::O_NONBLOCK == 0,
        );
        let pipe = self.objects.pipe(id);
        if !reads && pipe.readers == 0 && !may_wait {
            return fail(Errno::ENXIO);
        }
        pipe.file = Some((inode, mode));
        pipe.readers += u32::from(reads);
        pipe.writers += u32::from(writes);
        pipe.openings[0] += u64::from(reads);
        pipe.openings[1] += u64::from(writes);
        let is_alone = pipe.readers == 0 || pipe.writers == 0;
        let number = self.open(
            Kind::Stream {
                incoming: reads.then_some(id),
                outgoing: writes.then_some(id),
            },
            flags,
        )?;
        if !(is_alone && may_wait) {
            return value(number);
        }
        let end = self.object_id(number)?;
        Ok(Outcome::Block(
            Reason::Partner {
                end,
                seen: self.objects.partners(end),
                number,
            },
            Deadline::NEVER,
        ))
    }

    /// Returns `None` if the reader has to wait.
    pub(super) fn peek_pipe(&mut self, id: PipeId, most: usize) -> Option<Vec<u8>> {
        let pipe = self.objects.pipe(id);
        let waits = pipe.bytes.is_empty() && most > 0 && pipe.writers > 0;
        let length = pipe.bytes.len().min(most);
        (!waits).then(|| pipe.bytes.make_contiguous()[..length].to_vec())
    }

    pub(super) fn drain_pipe(&mut self, id: PipeId, length: usize) {
        let pipe = self.objects.pipe(id);
        pipe.departures += u64::from(pipe.bytes.len() >= pipe.capacity());
        pipe.bytes.drain(..length);
    }

    /// Writes what fits. So many bytes as Linux writes at once do so if one does.
    pub(super) fn write_pipe(&mut self, id: ObjectId, pipe: PipeId, bytes: &[u8]) -> Answer {
        let pipe = self.objects.pipe(pipe);
        let room = pipe.capacity().saturating_sub(pipe.bytes.len());
        match room {
            _ if bytes.is_empty() => return value(0),
            _ if pipe.readers == 0 => return self.broken_pipe(),
            0 => return self.would_block(id, WRITABLE),
            _ => {}
        }
        let length = bytes.len().min(room.max(libc::PIPE_BUF));
        pipe.bytes.extend(&bytes[..length]);
        pipe.arrivals += 1;
        value(length)
    }

    /// Fails a write that nobody will read.
    pub(super) fn broken_pipe(&mut self) -> Answer {
        let pending = Pending::new(libc::SIGPIPE, libc::SI_USER, self.process().id, 0)
            .for_thread(self.thread().id);
        self.process_mut().send(pending);
        fail(Errno::EPIPE)
    }
}
