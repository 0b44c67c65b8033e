//! The calls that make files durable. On a [`Disk`] they wait for the caller; without one they do nothing.

use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use nix::errno::Errno;
use nix::libc;

use super::{Answer, DONE, Outcome, has, value};
use crate::SyncId;
use crate::linux::Machine;
use crate::linux::clocks::{Deadline, NEVER};
use crate::linux::disk::{Disk, Scope, WHOLE, WRITE_BACK_INTERVAL};
use crate::linux::failure::{Result, fail};
use crate::linux::objects::{Device, Kind, ObjectId, Objects};
use crate::linux::overlay::{OpenFile, Overlay};
use crate::linux::process::{Reason, all_threads};
use crate::linux::x86_64::PAGE_SIZE;

/// The schedule of the kernel's own writes to the disk.
#[derive(Clone, Copy)]
pub(crate) struct Flusher {
    /// The time of its next round.
    pub(crate) next: u64,
    /// The guest's stops at its last one.
    stops: u64,
}

impl Default for Flusher {
    fn default() -> Self {
        Self {
            next: NEVER,
            stops: 0,
        }
    }
}

/// Whether an open file has failed syncs to report, also those that were made through another one: see fsync(2).
fn has_new_errors(objects: &mut Objects, overlay: &Overlay, id: ObjectId) -> bool {
    let Ok(Kind::File(open)) = objects.get_mut(id).map(|it| &mut it.kind) else {
        return false;
    };
    let errors = open
        .own
        .and_then(|it| overlay.0.ledger().on_disk(it, Disk::report_errors)?);
    errors.is_some_and(|errors| std::mem::replace(&mut open.seen_errors, errors) != errors)
}

impl Machine {
    pub(super) fn sync_all(&self) -> Answer {
        self.sync(Path::new("/"), Scope::All, None, 0)
    }

    pub(super) fn sync_mapping(&mut self, address: u64, length: u64, flags: u64) -> Answer {
        if !address.is_multiple_of(PAGE_SIZE)
            || has(flags, libc::MS_SYNC) && has(flags, libc::MS_ASYNC)
        {
            return fail(Errno::EINVAL);
        }
        let (mut answer, end) = (DONE, address.saturating_add(length));
        if !has(flags, libc::MS_SYNC) {
            return answer;
        }
        // Syncs end in their order, so the call waits for the last one.
        for file in self
            .own_mappings(address, length)?
            .iter()
            .filter(|it| it.is_shared)
        {
            let offset = |at: u64| {
                file.offset + at.clamp(file.addresses.start, file.addresses.end)
                    - file.addresses.start
            };
            answer = self.sync_file(
                (&file.path, file.real_inode),
                offset(address)..offset(end),
                None,
                0,
            );
        }
        answer
    }

    /// Syncs these bytes of what a descriptor refers to. The call then returns `result`.
    pub(super) fn sync_descriptor(
        &mut self,
        number: u64,
        bytes: Range<u64>,
        result: u64,
    ) -> Answer {
        match &self.object(number)?.kind {
            Kind::File(OpenFile {
                own: Some(real_inode),
                path,
                ..
            }) => self.sync_file(
                (path, *real_inode),
                bytes,
                Some(self.object_id(number)?),
                result,
            ),
            Kind::File(_) | Kind::Device(Device::Report(_)) => value(result),
            Kind::Folder { path, .. } => {
                let own = self.overlay.find(path).filter(|it| it.is_own);
                let inode = own.map_or(0, |it| {
                    self.overlay.0.ledger().note(it.metadata.ino()).inode
                });
                self.sync(path, Scope::Folder(inode), None, result)
            }
            _ => fail(Errno::EINVAL),
        }
    }

    fn sync_file(
        &self,
        (path, real_inode): (&Path, u64),
        bytes: Range<u64>,
        file: Option<ObjectId>,
        result: u64,
    ) -> Answer {
        let inode = self.overlay.0.ledger().note(real_inode).inode;
        self.sync(path, Scope::File(inode, bytes), file, result)
    }

    fn sync(&self, path: &Path, scope: Scope, file: Option<ObjectId>, result: u64) -> Answer {
        let ledger = &mut *self.overlay.0.ledger();
        let Some(disk) = ledger.disk_of(path) else {
            return value(result);
        };
        let id = disk.begin_sync(path, scope)?;
        Ok(Outcome::Block(
            Reason::Sync { id, file, result },
            Deadline::NEVER,
        ))
    }

    /// Lets the threads and the asynchronous requests go on that wait for this sync or an earlier one.
    pub(crate) fn end_syncs(&mut self, last: SyncId, succeeded: bool) {
        let mut contexts = std::mem::take(&mut self.objects.contexts);
        let mut outcome = |file: Option<ObjectId>, result| {
            let has_errors =
                file.is_some_and(|it| has_new_errors(&mut self.objects, &self.overlay, it));
            if succeeded && !has_errors {
                result
            } else {
                -libc::EIO as u64
            }
        };
        for thread in all_threads(&mut self.processes) {
            if let Some(&Reason::Sync { id, file, result }) = thread.reason()
                && id <= last
            {
                thread.complete(outcome(file, result));
            }
        }
        contexts.end_syncs(last, outcome);
        self.objects.contexts = contexts;
    }

    /// `POSIX_FADV_DONTNEED`. A length of 0 means the rest of the file.
    pub(super) fn drop_pages(&self, number: u64, offset: u64, length: u64) -> Answer {
        let end = if length == 0 {
            WHOLE.end
        } else {
            offset.saturating_add(length)
        };
        match &self.object(number)?.kind {
            Kind::File(open) => self.overlay.evict(open, &(offset..end)).and(DONE),
            _ => DONE,
        }
    }

    /// Does a round of write-back if one is due, and plans the next one if the guest may have left something to write.
    pub(in crate::linux) fn write_back(&mut self) -> Result<()> {
        let (now, has_run) = (self.clocks.now, self.flusher.stops != self.stops);
        if self.flusher.next > now && (self.flusher.next < NEVER || !has_run) {
            return Ok(());
        }
        let Some(disk) = &mut self.overlay.0.ledger().disk else {
            return Ok(());
        };
        let mut has_more = true;
        if self.flusher.next <= now {
            (has_more, self.flusher.stops) = (disk.write_back(has_run)?, self.stops);
        }
        self.flusher.next = if has_more {
            now + WRITE_BACK_INTERVAL
        } else {
            NEVER
        };
        Ok(())
    }
}
