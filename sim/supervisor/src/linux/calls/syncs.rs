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
use crate::linux::overlay::OpenFile;
use crate::linux::peers::Peers;
use crate::linux::process::{Reason, all_threads};
use crate::linux::view::View;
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
fn has_new_errors(objects: &mut Objects, overlay: &View, id: ObjectId) -> bool {
    let Ok(Kind::File(open)) = objects.get_mut(id).map(|it| &mut it.kind) else {
        return false;
    };
    let errors = overlay.on_disk(open, Disk::report_errors).flatten();
    errors.is_some_and(|errors| std::mem::replace(&mut open.seen_errors, errors) != errors)
}

fn wait_for_sync(id: SyncId, file: Option<ObjectId>, result: u64) -> Answer {
    Ok(Outcome::Block(
        Reason::Sync { id, file, result },
        Deadline::NEVER,
    ))
}

impl Machine {
    pub(super) fn sync_all(&self) -> Answer {
        let mut last = None;
        for directory in self.overlay.0.with_storage() {
            if let Some(disk) = &mut directory.ledger().disk {
                last = last.max(Some(disk.begin_sync(Path::new("/"), Scope::All)?));
            }
        }
        last.map_or(DONE, |id| wait_for_sync(id, None, 0))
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
                let inode = own.map_or(0, |it| self.overlay.note(path, it.metadata.ino()).inode);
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
        let inode = self.overlay.note(path, real_inode).inode;
        self.sync(path, Scope::File(inode, bytes), file, result)
    }

    fn sync(&self, path: &Path, scope: Scope, file: Option<ObjectId>, result: u64) -> Answer {
        let place = self.overlay.place(path);
        match place.overlay.0.ledger().disk_of(&place.path) {
            Some(disk) => wait_for_sync(disk.begin_sync(&place.path, scope)?, file, result),
            None => value(result),
        }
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

    /// Does a round of write-back on the shared storage, unless another guest does these. Returns whether something is left.
    fn write_back_shared(&self, has_run: bool) -> Result<bool> {
        let Some((storage, sharer)) = self.overlay.0.sharing() else {
            return Ok(false);
        };
        let ledger = &mut *storage.ledger();
        let (Some(disk), Some(peers)) = (&mut ledger.disk, &mut ledger.mounts.peers) else {
            return Ok(false);
        };
        Ok(peers.write_back(sharer.number, || disk.write_back(has_run))?)
    }

    /// Does a round of write-back if one is due, and plans the next one if the guest may have left something to write.
    pub(in crate::linux) fn write_back(&mut self) -> Result<()> {
        let (now, has_run) = (self.clocks.now, self.flusher.stops != self.stops);
        let has_work = self.with_peers(Peers::takes_write_back) == Some(true) || has_run;
        if self.flusher.next > now && (self.flusher.next < NEVER || !has_work) {
            return Ok(());
        }
        let is_due = self.flusher.next <= now;
        let mut has_more = !is_due || self.write_back_shared(has_run)?;
        let Some(disk) = &mut self.overlay.0.ledger().disk else {
            return Ok(());
        };
        if is_due {
            has_more |= disk.write_back(has_run)?;
            self.flusher.stops = self.stops;
        }
        self.flusher.next = if has_more {
            now + WRITE_BACK_INTERVAL
        } else {
            NEVER
        };
        Ok(())
    }
}
