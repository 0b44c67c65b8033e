//! What Linux writes to the disk unasked. Each such write takes its turn among the syncs, and can fail as they can.

use std::io;

use super::{Disk, WHOLE};
use crate::linux::clocks::SECOND;
use crate::{DiskAccess, FileEvent};

/// The time between two rounds: `vm.dirty_writeback_centisecs`, and the `commit` of ext4.
pub(crate) const WRITE_BACK_INTERVAL: u64 = 5 * SECOND;

/// The rounds that a change may wait: `vm.dirty_expire_centisecs`, and `xfssyncd_centisecs` for names.
const EXPIRY: u32 = 6;

impl Disk {
    /// Does one round, and returns whether something is left for a later one. A guest that `has_run` may have written to its mappings.
    pub(crate) fn write_back(&mut self, has_run: bool) -> io::Result<bool> {
        let mut due = Vec::new();
        for (number, inode) in &mut self.inodes {
            let age = inode.age.or((has_run && inode.is_mapped).then_some(0));
            inode.age = age.map(|it| it + 1);
            due.extend((inode.age > Some(EXPIRY)).then_some(*number));
        }
        let [committed, all] = self.journal.ends();
        let has_names = all
            > self
                .syncs
                .iter()
                .fold(committed, |end, it| end.max(it.names));
        let commits = has_names && (self.is_ext4 || self.names_age >= EXPIRY);
        self.names_age = if has_names && !commits {
            self.names_age + 1
        } else {
            0
        };
        if commits || !due.is_empty() {
            self.write_unasked(&due, if commits { all } else { 0 })?;
        }
        Ok(self.names_age > 0 || self.inodes.values().any(|it| it.age.is_some()))
    }

    fn write_unasked(&mut self, inodes: &[u64], names: u64) -> io::Result<()> {
        let id = self.begin_writing(inodes, &WHOLE, names)?;
        self.accesses.push(DiskAccess::WriteBack(id));
        self.tell(|| FileEvent::WriteBack);
        Ok(())
    }

    /// Before a rename that replaces a file, ext4 writes the bytes of the one that takes its place: see `auto_da_alloc` in ext4(5).
    pub(crate) fn on_replacing(&mut self, inode: u64) -> io::Result<()> {
        if self.is_ext4 && self.inodes.get(&inode).is_some_and(|it| it.age.is_some()) {
            self.write_unasked(&[inode], 0)?;
            let rename = self.journal.ends()[1] + 1;
            self.syncs
                .back_mut()
                .into_iter()
                .for_each(|it| it.needed_from = rename);
        }
        Ok(())
    }

    /// It does the same when a file is closed that was emptied and written anew.
    pub(crate) fn on_close(&mut self, inode: u64) -> io::Result<()> {
        match self.is_ext4 && self.inodes.get(&inode).is_some_and(|it| it.is_rewritten()) {
            true => self.write_unasked(&[inode], 0),
            false => Ok(()),
        }
    }
}
