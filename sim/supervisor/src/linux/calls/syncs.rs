//! The calls that make files durable. On a [`Disk`](crate::linux::disk::Disk) they wait for the caller; without one they do nothing.

use std::path::Path;

use nix::errno::Errno;
use nix::libc;

use super::{Answer, DONE, Outcome, value};
use crate::SyncId;
use crate::linux::Machine;
use crate::linux::clocks::Deadline;
use crate::linux::disk::Scope;
use crate::linux::failure::fail;
use crate::linux::objects::Kind;
use crate::linux::process::{Reason, all_threads};

impl Machine {
    pub(super) fn sync_all(&self) -> Answer {
        self.sync(Path::new("/"), Scope::All, 0)
    }

    pub(super) fn sync_mapping(&self, address: u64) -> Answer {
        match self.own_mappings(address, 1)?.first() {
            Some(file) => self.sync_file(&file.path, file.real_inode, 0),
            None => DONE,
        }
    }

    /// Syncs what a descriptor refers to. The call then returns `result`.
    pub(super) fn sync_descriptor(&mut self, number: u64, result: u64) -> Answer {
        match &self.object(number)?.kind {
            Kind::File(open) => match open.own {
                Some(real_inode) => self.sync_file(&open.path, real_inode, result),
                None => value(result),
            },
            Kind::Folder { path, .. } => self.sync(path, Scope::Folder, result),
            _ => fail(Errno::EINVAL),
        }
    }

    fn sync_file(&self, path: &Path, real_inode: u64, result: u64) -> Answer {
        let inode = self.overlay.0.ledger().note(real_inode).inode;
        self.sync(path, Scope::File(inode), result)
    }

    fn sync(&self, path: &Path, scope: Scope, result: u64) -> Answer {
        let Some(disk) = &mut self.overlay.0.ledger().disk else {
            return value(result);
        };
        let id = disk.begin_sync(path, scope)?;
        Ok(Outcome::Block(Reason::Sync { id, result }, Deadline::NEVER))
    }

    /// Lets the threads go on that wait for this sync or an earlier one.
    pub(crate) fn end_syncs(&mut self, last: SyncId, succeeded: bool) {
        for thread in all_threads(&mut self.processes) {
            if let Some(&Reason::Sync { id, result }) = thread.reason()
                && id <= last
            {
                thread.complete(if succeeded { result } else { -libc::EIO as u64 });
            }
        }
    }
}
