//! Shared memory of System V. A segment is a file in the supervisor's memory, so the kernel has none that could outlive the guest.

use std::collections::BTreeMap;
use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::sync::Arc;

use nix::errno::Errno;
use nix::libc;

use super::{Answer, DONE, Outcome, has, value};
use crate::linux::Machine;
use crate::linux::failure::{Result, fail};
use crate::linux::mappings::{Backing, new_memory};
use crate::linux::process::Id;

/// Each costs the supervisor a descriptor.
const MOST_SEGMENTS: usize = 128;

#[derive(Clone, Default)]
pub(crate) struct Segments {
    all: BTreeMap<i32, Segment>,
    next_id: i32,
}

#[derive(Clone)]
struct Segment {
    key: i32,
    mode: u64,
    size: u64,
    creator: Id,
    /// It then lives until its last attachment ends.
    is_removed: bool,
    real_inode: u64,
    memory: Arc<File>,
}

impl Segments {
    /// The file of each, with its real inode number.
    pub(crate) fn memories(&mut self) -> impl Iterator<Item = (&mut u64, &mut Arc<File>)> {
        (self.all.values_mut()).map(|it| (&mut it.real_inode, &mut it.memory))
    }
}

impl Machine {
    pub(super) fn detach(&mut self, address: u64) -> Answer {
        let id = self.process_mut().attachments.remove(&address);
        let size = self.segments.all[&id.ok_or(Errno::EINVAL)?].size;
        (self.tracee().inject(libc::SYS_munmap, &[address, size])).and(DONE)
    }

    fn attachments_of(&self, id: i32) -> u64 {
        let all = self.processes.iter().flat_map(|it| it.attachments.values());
        all.filter(|attached| **attached == id).count() as u64
    }

    fn forget_removed_segments(&mut self) {
        let mut all = std::mem::take(&mut self.segments.all);
        all.retain(|id, segment| !segment.is_removed || self.attachments_of(*id) > 0);
        self.segments.all = all;
    }

    fn segment(&mut self, id: i32) -> Result<&mut Segment> {
        self.forget_removed_segments();
        self.segments.all.get_mut(&id).ok_or(Errno::EINVAL.into())
    }

    pub(super) fn find_segment(&mut self, key: i32, size: u64, flags: u64) -> Answer {
        self.forget_removed_segments();
        let (is_private, creates) = (key == libc::IPC_PRIVATE, has(flags, libc::IPC_CREAT));
        let mut all = self.segments.all.iter();
        match all.find(|(_, segment)| !is_private && segment.key == key) {
            Some(_) if creates && has(flags, libc::IPC_EXCL) => return fail(Errno::EEXIST),
            Some((_, segment)) if size > segment.size => return fail(Errno::EINVAL),
            Some((id, _)) => return value(*id),
            None if !is_private && !creates => return fail(Errno::ENOENT),
            None if size == 0 => return fail(Errno::EINVAL),
            None if size > self.limits.memory_bytes => {
                let limit = format!("{} MiB of memory", self.limits.memory_bytes >> 20);
                return self.exceed(limit, Errno::EINVAL);
            }
            None if has(flags, libc::SHM_HUGETLB) => return fail(Errno::ENOMEM),
            None if self.segments.all.len() >= MOST_SEGMENTS => {
                let limit = format!("{MOST_SEGMENTS} segments of shared memory");
                return self.exceed(limit, Errno::ENOSPC);
            }
            None => {}
        }
        let memory = new_memory(size)?;
        let segment = Segment {
            key,
            mode: flags & 0o777,
            size,
            creator: self.process().id,
            is_removed: false,
            real_inode: memory.metadata()?.ino(),
            memory,
        };
        self.segments.next_id += 1;
        self.segments.all.insert(self.segments.next_id, segment);
        value(self.segments.next_id)
    }

    pub(super) fn attach(&mut self, id: i32, address: u64, flags: u64) -> Answer {
        let Segment {
            size,
            real_inode,
            memory,
            ..
        } = self.segment(id)?.clone();
        let protection = match has(flags, libc::SHM_RDONLY) {
            true => libc::PROT_READ,
            false => libc::PROT_READ | libc::PROT_WRITE,
        } as u64;
        let sharing = match address {
            0 => libc::MAP_SHARED,
            _ if has(flags, libc::SHM_REMAP) => libc::MAP_SHARED | libc::MAP_FIXED,
            _ => libc::MAP_SHARED | libc::MAP_FIXED_NOREPLACE,
        } as u64;
        let tracee = self.tracee();
        let descriptor = tracee.share(&*memory, libc::O_RDWR)?;
        let arguments = [address, size, protection, sharing, descriptor, 0];
        let mapped = tracee.inject(libc::SYS_mmap, &arguments);
        tracee.inject(libc::SYS_close, &[descriptor])?;
        let address = mapped.or(fail(Errno::EINVAL))?;
        self.note_backing(Backing::Memory(real_inode), memory)?;
        self.process_mut().attachments.insert(address, id);
        Ok(Outcome::Return(address))
    }

    pub(super) fn control_segment(&mut self, id: i32, command: i32, address: u64) -> Answer {
        let ([user, group], attachments) = (self.owner().map(u64::from), self.attachments_of(id));
        let segment = self.segment(id)?;
        match command {
            libc::IPC_RMID => (segment.is_removed, segment.key) = (true, libc::IPC_PRIVATE),
            libc::IPC_STAT => {
                // A `shmid_ds`. PostgreSQL learns from the attachments whether processes of an earlier server still run.
                #[rustfmt::skip]
                let words = [
                    u64::from(segment.key as u32) | user << 32, group | user << 32, group | segment.mode << 32, 0, 0, 0,
                    segment.size, 0, 0, 0, segment.creator as u64, attachments, 0, 0,
                ];
                self.tracee().write_words(address, &words)?;
            }
            libc::IPC_SET | libc::SHM_LOCK | libc::SHM_UNLOCK => {}
            _ => return fail(Errno::EINVAL),
        }
        DONE
    }
}
