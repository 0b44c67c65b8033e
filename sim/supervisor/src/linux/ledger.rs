//! What a guest is told about its files in place of the truth, which differs from run to run. It outlives the guest.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::{Path, PathBuf};

use nix::errno::Errno;

use super::disk::{Disk, NameChange, Scope};
use super::failure::{Result, fail};
use crate::{DiskAccess, DiskFault, SyncId};

/// What a node's files may take in all. Each name counts as [`NAME_BYTES`].
pub(crate) const DISK_BYTES: u64 = 1 << 30;
pub(super) const NAME_BYTES: u64 = 4096;
/// The inode numbers of the node's own files begin here, above those of the machine's files.
const FIRST_INODE: u64 = 1 << 24;

#[derive(Clone, Debug, Default)]
pub(crate) struct Ledger {
    /// By real inode number.
    pub(super) notes: BTreeMap<u64, Note>,
    /// The files of the machine that the guest has removed.
    pub(super) removed: BTreeSet<PathBuf>,
    pub(super) inodes: u64,
    pub(super) used_bytes: u64,
    /// The space of files that were written after their last name had gone, by the inode number that the guest is told.
    orphans: BTreeMap<u64, u64>,
    /// Whether a change was refused for the limit of [`DISK_BYTES`].
    pub(super) has_overflowed: bool,
    /// Without one, all that is written is durable at once.
    pub(super) disk: Option<Disk>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Note {
    pub(crate) inode: u64,
    /// The permissions, and `S_IFSOCK` if the real file stands for a socket.
    pub(crate) mode: u32,
    pub(crate) modified_ns: u64,
    pub(super) size: u64,
    pub(super) has_name: bool,
}

impl Ledger {
    /// The note on a file. One that the caller has put into the directory gets it now.
    pub(crate) fn note(&mut self, real_inode: u64) -> &mut Note {
        self.notes.entry(real_inode).or_insert_with(|| {
            self.inodes += 1;
            Note {
                inode: FIRST_INODE + self.inodes,
                mode: 0o755,
                modified_ns: 0,
                size: 0,
                has_name: true,
            }
        })
    }

    pub(crate) fn free_bytes(&self) -> u64 {
        DISK_BYTES.saturating_sub(self.used_bytes)
    }

    pub(super) fn check_space(&mut self, growth: u64) -> Result<()> {
        if growth <= self.free_bytes() {
            return Ok(());
        }
        self.has_overflowed = true;
        fail(Errno::ENOSPC)
    }

    /// Refuses a change of so many bytes that takes `growth` more space, if there is none or the disk has a fault.
    pub(super) fn admit(&mut self, path: &Path, bytes: u64, growth: u64) -> Result<()> {
        self.check_space(growth)?;
        match &mut self.disk {
            Some(disk) => disk.admit(path, bytes, growth > 0),
            None => Ok(()),
        }
    }

    /// Accounts for a write of these bytes, or without any for a change of the file's size to their end.
    pub(crate) fn change(
        &mut self,
        (path, real_inode): (&Path, u64),
        bytes: Range<u64>,
        wall_ns: u64,
    ) -> Result<()> {
        let before = *self.note(real_inode);
        let size = match bytes.is_empty() {
            true => bytes.end,
            false => bytes.end.max(before.size),
        };
        self.admit(
            path,
            bytes.end - bytes.start,
            size.saturating_sub(before.size),
        )?;
        self.used_bytes = self.used_bytes.saturating_sub(before.size) + size;
        let note = self.note(real_inode);
        (note.size, note.modified_ns) = (size, wall_ns);
        if !before.has_name {
            self.orphans.insert(before.inode, size);
        }
        match &mut self.disk {
            Some(disk) if bytes.is_empty() => disk.mark_resized(before.inode, size),
            Some(disk) => disk.mark_written(before.inode, bytes),
            None => {}
        }
        Ok(())
    }

    /// Accounts for the removal of the last name of something.
    pub(super) fn retire(&mut self, real_inode: u64, is_file: bool) {
        let Some(note) = self.notes.get_mut(&real_inode) else {
            return;
        };
        note.has_name = false;
        self.used_bytes = (self.used_bytes).saturating_sub(std::mem::take(&mut note.size));
        // A disk holds its files open. The kernel may give any other number to something new, or not, so its note cannot stay.
        if !is_file
            && let (Some(note), Some(disk)) = (self.notes.remove(&real_inode), &mut self.disk)
        {
            disk.keep_note(note);
        }
    }

    /// Frees the space of the files without a name, but for those with these real inode numbers, which are open.
    pub(crate) fn free_orphans(&mut self, open: impl Iterator<Item = u64>) {
        if self.orphans.is_empty() {
            return;
        }
        let open = BTreeSet::from_iter(open.filter_map(|it| Some(self.notes.get(&it)?.inode)));
        for (_, size) in self.orphans.extract_if(.., |it, _| !open.contains(it)) {
            self.used_bytes = self.used_bytes.saturating_sub(size);
        }
    }

    pub(crate) fn mark_mapped(&mut self, real_inode: u64) {
        let inode = self.note(real_inode).inode;
        self.disk.iter_mut().for_each(|it| it.mark_mapped(inode));
    }

    pub(super) fn record(&mut self, change: NameChange) {
        if let Some(disk) = &mut self.disk {
            disk.record(change);
        }
    }

    /// Goes on after a power loss, with no files yet. Inode numbers are not used again.
    pub(super) fn reboot(&mut self, before: &Self, removed: BTreeSet<PathBuf>) {
        (self.inodes, self.removed) = (before.inodes, removed);
    }

    pub(super) fn notes_by_inode(&self) -> BTreeMap<u64, Note> {
        self.notes.values().map(|it| (it.inode, *it)).collect()
    }

    /// Takes over the note on a file that has been made anew.
    pub(super) fn adopt(&mut self, real_inode: u64, note: Note, size: u64) {
        self.used_bytes += NAME_BYTES + size;
        let has_name = true;
        self.notes.insert(
            real_inode,
            Note {
                size,
                has_name,
                ..note
            },
        );
    }

    /// Forgets all files.
    pub(crate) fn clear(&mut self) {
        *self = Self {
            disk: self.disk.as_ref().map(Disk::blank),
            ..Self::default()
        };
    }

    pub(crate) fn add_disk(&mut self) {
        self.disk = Some(Disk::default());
    }

    pub(crate) fn sync_names_with_files(&mut self) {
        (self.disk.iter_mut()).for_each(|it| it.syncs_names_with_files = true);
    }

    pub(crate) fn take_accesses(&mut self) -> Vec<DiskAccess> {
        let accesses = self.disk.as_mut().map(|it| &mut it.accesses);
        accesses.map(std::mem::take).unwrap_or_default()
    }

    pub(crate) fn set_fault(&mut self, fault: Option<DiskFault>) {
        self.disk.iter_mut().for_each(|it| it.fault = fault);
    }

    pub(crate) fn persist_all(&mut self) -> std::io::Result<()> {
        if let Some(disk) = &mut self.disk {
            let id = disk.begin_sync(Path::new("/"), Scope::All)?;
            disk.accesses.pop();
            disk.persist(id);
        }
        Ok(())
    }

    /// Puts syncs on the disk, or with the seed of a failure a part of them.
    pub(crate) fn persist(&mut self, last: SyncId, failure: Option<u64>) {
        match (&mut self.disk, failure) {
            (Some(disk), Some(seed)) => disk.fail(last, seed),
            (Some(disk), None) => disk.persist(last),
            (None, _) => {}
        }
    }
}
