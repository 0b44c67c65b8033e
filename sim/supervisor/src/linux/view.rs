//! The files as a guest sees them: the [`Overlay`] of its node, and in its shared mounts that of a storage which other nodes have too.
//!
//! Each method finds the overlay that has a path, and hands that the path which it has there.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::{self, FileType};
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use nix::errno::Errno;

use super::disk::Disk;
use super::failure::{Result, fail};
use super::ledger::{Ledger, Note};
use super::overlay::{Content, OpenFile, Overlay, Real};
use super::peers::{Notice, Peers, first_inode};
use crate::{Directory, Sharer};

#[derive(Clone)]
pub(crate) struct View(pub(crate) Directory);

/// Where a path of the guest leads.
pub(super) struct Place<'a> {
    pub(super) overlay: Overlay,
    pub(super) path: Cow<'a, Path>,
    /// The node, if the overlay is that of the shared storage.
    pub(super) sharer: Option<Sharer>,
}

impl Place<'_> {
    /// Does something to what the shared storage knows of its guests, if this is in one.
    pub(super) fn with_peers<T>(&self, work: impl FnOnce(&mut Peers, Sharer) -> T) -> Option<T> {
        let sharer = self.sharer?;
        let ledger = &mut *self.overlay.0.ledger();
        ledger
            .mounts
            .peers
            .as_mut()
            .map(|peers| work(peers, sharer))
    }

    fn post(&self, notice: &Notice) {
        self.with_peers(|peers, sharer| peers.post(Some(sharer.number), notice));
    }

    /// The inode of the file or folder that the shared storage has made here.
    fn shared_inode(&self) -> Option<u64> {
        self.sharer?;
        let real = self.overlay.find(&self.path).filter(|real| real.is_own)?;
        Some(self.overlay.0.ledger().note(real.metadata.ino()).inode)
    }

    /// Changes the name, and tells the shared storage what was there and what is.
    fn change_name<T>(&self, work: impl FnOnce() -> Result<T>) -> Result<T> {
        let before = self.shared_inode();
        let result = work()?;
        let inodes = Vec::from_iter(before.into_iter().chain(self.shared_inode()));
        let lasts = self.with_peers(|peers, sharer| peers.note_change(sharer, &self.path, &inodes));
        if lasts == Some(true) {
            self.overlay.0.ledger().commit_names();
        }
        if let Some(folder) = self.path.parent().filter(|_| lasts.is_some()) {
            self.touch(folder);
        }
        Ok(result)
    }

    /// Lets the times of a shared folder follow its entries, since a program may poll them to learn of another node's files.
    fn touch(&self, folder: &Path) {
        let own = self.overlay.find(folder).filter(|real| real.is_own);
        let wall_ns = self.with_peers(|peers, _| {
            let time = own.is_none().then(|| (folder.to_owned(), peers.wall_ns));
            peers.folder_times.extend(time);
            peers.wall_ns
        });
        if let Some((real, wall_ns)) = own.zip(wall_ns) {
            let ledger = &mut *self.overlay.0.ledger();
            let times = &mut ledger.note(real.metadata.ino()).times;
            (times.modified_ns, times.changed_ns) = (wall_ns, wall_ns);
        }
    }
}

impl View {
    fn own(&self) -> Overlay {
        Overlay(self.0.clone())
    }

    pub(super) fn place<'a>(&self, path: &'a Path) -> Place<'a> {
        let shared = self.0.sharing().and_then(|(storage, sharer)| {
            Some(Place {
                path: self.0.ledger().root()?.shared_path(path)?.into(),
                overlay: Overlay(storage.clone()),
                sharer: Some(*sharer),
            })
        });
        shared.unwrap_or_else(|| Place {
            overlay: self.own(),
            path: path.into(),
            sharer: None,
        })
    }

    /// The same for a call that changes something there.
    fn writable_place<'a>(&self, path: &'a Path) -> Result<Place<'a>> {
        self.check_writable(path).map(|()| self.place(path))
    }

    pub(crate) fn check_writable(&self, path: &Path) -> Result<()> {
        let ledger = self.0.ledger();
        match ledger.root().and_then(|root| root.mount_of(path)) {
            Some(mount) if mount.is_read_only => fail(Errno::EROFS),
            _ => Ok(()),
        }
    }

    /// All paths by which the guest knows one of the shared storage.
    pub(super) fn paths_of_shared(&self, shared: &Path) -> Vec<PathBuf> {
        let ledger = self.0.ledger();
        let paths = ledger.root().map(|root| root.paths_of_shared(shared));
        paths.into_iter().flatten().collect()
    }

    pub(crate) fn users_path(&self, path: &Path) -> Option<PathBuf> {
        self.own().users_path(path)
    }

    pub(crate) fn find(&self, path: &Path) -> Option<Real> {
        let place = self.place(path);
        let found = place.overlay.find(&place.path);
        match &found {
            _ if place.sharer.is_none() => {}
            Some(real) if real.is_own => drop(self.note(path, real.metadata.ino())),
            None if place.overlay.0.ledger().is_removed(&place.path) => self.depend_on(path),
            _ => {}
        }
        found
    }

    /// Notes that the guest could not go on if the shared storage at a path lost power.
    pub(crate) fn depend_on(&self, path: &Path) {
        let place = self.place(path);
        place.with_peers(|peers, sharer| peers.users.insert(sharer.number));
    }

    /// The note on a file that the guest looks at.
    pub(crate) fn note(&self, path: &Path, real_inode: u64) -> Note {
        self.read_file(path, real_inode, |ledger| *ledger.note(real_inode))
    }

    /// Works on the ledger of a file that the guest looks at.
    pub(crate) fn read_file<T>(
        &self,
        path: &Path,
        real_inode: u64,
        work: impl FnOnce(&mut Ledger) -> T,
    ) -> T {
        let place = self.place(path);
        if place.sharer.is_some() {
            let inode = place.overlay.0.ledger().note(real_inode).inode;
            place.with_peers(|peers, sharer| peers.note_look(sharer, inode));
        }
        work(&mut place.overlay.0.ledger())
    }

    /// Works on the ledger of a file that the guest changes. `work` gets the path that the file has there.
    pub(crate) fn change_file<T>(
        &self,
        (path, real_inode): (&Path, u64),
        work: impl FnOnce(&mut Ledger, (&Path, u64)) -> T,
    ) -> T {
        let place = self.place(path);
        if place.sharer.is_some() {
            let inode = place.overlay.0.ledger().note(real_inode).inode;
            place.with_peers(|peers, sharer| peers.note_change(sharer, &place.path, &[inode]));
        }
        work(&mut place.overlay.0.ledger(), (&place.path, real_inode))
    }

    /// Notes that the guest can write to a file through memory.
    pub(crate) fn mark_mapped(&self, path: &Path, real_inode: u64) {
        self.change_file((path, real_inode), |ledger, _| {
            ledger.mark_mapped(real_inode)
        });
    }

    /// The first bytes of a file from an offset on that are in no hole. They may end behind the file, or lie there.
    pub(crate) fn next_data(&self, open: &OpenFile, offset: u64) -> Range<u64> {
        open.own.map_or(offset..u64::MAX, |real_inode| {
            self.read_file(&open.path, real_inode, |ledger| {
                let inode = ledger.note(real_inode).inode;
                ledger.space.next_data(inode, offset)
            })
        })
    }

    /// Does something to the inode of an open file on its disk, if it is on one.
    pub(crate) fn on_disk<T>(
        &self,
        open: &OpenFile,
        work: impl FnOnce(&mut Disk, u64) -> T,
    ) -> Option<T> {
        let (real_inode, place) = (open.own?, self.place(&open.path));
        place.overlay.0.ledger().on_disk(real_inode, work)
    }

    /// Drops the clean pages among these bytes of a file from the cache.
    pub(crate) fn evict(&self, open: &OpenFile, bytes: &Range<u64>) -> Result<()> {
        let result = self.on_disk(open, |disk, inode| disk.evict(inode, bytes));
        Ok(result.unwrap_or(Ok(()))?)
    }

    /// Where a file really is.
    pub(crate) fn locate(&self, path: &Path, is_own: bool) -> PathBuf {
        let place = self.place(path);
        place.overlay.locate(&place.path, is_own)
    }

    /// The real directories that take its writes, each with whether it is that of the shared storage.
    pub(super) fn real_folders(&self) -> Result<Vec<(PathBuf, bool)>> {
        let shared = self.0.shared_storage().map(|storage| (storage, true));
        let all = [(&self.0, false)].into_iter().chain(shared);
        all.filter_map(|(directory, is_shared)| Some((directory.existing()?, is_shared)))
            .map(|(folder, is_shared)| Ok((fs::canonicalize(folder)?, is_shared)))
            .collect()
    }

    /// The guest's path for a real one.
    pub(crate) fn guest_path(&self, real: &Path) -> PathBuf {
        let shared = || {
            let storage = Overlay(self.0.shared_storage()?.clone());
            self.0.visible_path(&storage.guest_path(real)?)
        };
        let path = self.own().guest_path(real).or_else(shared);
        path.unwrap_or_else(|| real.to_owned())
    }

    pub(crate) fn list(&self, path: &Path) -> Result<BTreeMap<OsString, FileType>> {
        let place = self.place(path);
        let mut entries = place.overlay.list(&place.path)?;
        let root = self.0.ledger().root.clone();
        let targets = root.iter().flat_map(|root| root.targets());
        let inside = targets.filter(|target| target.parent() == Some(path));
        entries.extend(inside.filter_map(|target| {
            let kind = self.find(target)?.metadata.file_type();
            Some((target.file_name()?.into(), kind))
        }));
        Ok(entries)
    }

    /// Creates something where nothing is yet, and returns its inode number.
    pub(crate) fn create(
        &self,
        path: &Path,
        content: &Content,
        mode: u32,
        wall_ns: u64,
    ) -> Result<u64> {
        let place = self.writable_place(path)?;
        place.change_name(|| place.overlay.create(&place.path, content, mode, wall_ns))
    }

    /// Prepares something of the machine for a change. The image has folders that cannot be moved, as under Docker, but no mount does.
    pub(crate) fn copy_up(&self, path: &Path, real: &Real, keep_bytes: bool) -> Result<()> {
        let is_in_mount = || {
            let ledger = self.0.ledger();
            ledger.root().and_then(|root| root.mount_of(path)).is_some()
        };
        let place = self.place(path);
        match real.metadata.is_dir() {
            _ if real.is_own => return Ok(()),
            true if is_in_mount() => place.overlay.copy_up_folder(&place.path)?,
            _ => place.overlay.copy_up(&place.path, real, keep_bytes)?,
        }
        place.post(&Notice::Renewal);
        Ok(())
    }

    pub(crate) fn open(&self, path: &Path, is_own: bool) -> Result<OpenFile> {
        let place = self.place(path);
        let open = place.overlay.open(&place.path, is_own)?;
        let shared_inode = place.sharer.map(|_| match open.own {
            Some(real_inode) => self.note(path, real_inode).inode,
            None => first_inode(&place.path),
        });
        Ok(OpenFile {
            path: path.to_owned(),
            shared_inode,
            ..open
        })
    }

    /// Lets an open file of the shared storage follow its inode to another real file.
    pub(super) fn renew(&self, open: &mut OpenFile) -> Result<()> {
        let cache = |inode| {
            self.0
                .shared_storage()?
                .ledger()
                .disk
                .as_ref()?
                .cache(inode)
        };
        if let Some(file) = open.shared_inode.and_then(cache) {
            (open.own, open.file) = (Some(file.metadata()?.ino()), file);
        }
        Ok(())
    }

    /// Removes a file, a link or an empty directory.
    pub(crate) fn remove(&self, path: &Path) -> Result<()> {
        self.0.ledger().check_unmounted(path)?;
        let place = self.writable_place(path)?;
        place.change_name(|| place.overlay.remove(&place.path))
    }

    /// Moves something that [is no longer the machine's](Self::copy_up) within its mount, in place of what is at `to`.
    pub(crate) fn rename(&self, from: &Path, to: &Path) -> Result<()> {
        self.0.ledger().check_unmounted(to)?;
        let (from, to) = (self.place(from), self.place(to));
        from.change_name(|| to.change_name(|| from.overlay.rename(&from.path, &to.path)))?;
        from.post(&Notice::Rename(from.path.to_path_buf(), to.path.into()));
        Ok(())
    }

    /// Gives it a further name there.
    pub(crate) fn link(&self, from: &Path, to: &Path) -> Result<()> {
        let (from, to) = (self.place(from), self.place(to));
        to.change_name(|| to.overlay.link(&from.path, &to.path))
    }

    /// Whether a path is known to be a directory, with no link on the way.
    pub(crate) fn is_resolved(&self, folder: &Path) -> bool {
        let place = self.place(folder);
        let folders = &place.overlay.0.ledger().folders;
        folders.resolved.contains(place.path.as_os_str())
    }

    pub(crate) fn note_resolved(&self, folder: &Path) {
        let Place { overlay, path, .. } = self.place(folder);
        let resolved = &mut overlay.0.ledger().folders.resolved;
        resolved.insert(path.into_owned().into());
    }

    /// Whether an open file is still found by the path that opened it.
    pub(crate) fn can_reopen(&self, file: &OpenFile) -> bool {
        let place = self.place(&file.path);
        let present = || place.overlay.in_directory(&place.path);
        file.own.is_none() || file.own == present().map(|metadata| metadata.ino())
    }

    /// Notes that the guest uses the socket or the named pipe at a path, and keeps it if it `holds` it. Bytes do not pass through one
    /// to another node, so the report says if one holds it.
    pub(crate) fn use_endpoint(&self, (path, inode): (&Path, u64), kind: &str, holds: bool) {
        let is_of_other = self.place(path).with_peers(|peers, sharer| {
            let own = peers.guests.entry(sharer.number).or_default();
            own.endpoints.extend(holds.then_some(inode));
            let mut others = peers.others(sharer.number);
            others.any(|peer| peer.endpoints.contains(&inode))
        });
        if is_of_other == Some(true) {
            let name = format!("the {kind} {}", path.display());
            self.0.ledger().mounts.unshared.insert(name);
        }
    }
}
