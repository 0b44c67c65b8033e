//! Which file system a path is on: the node's disk, or one in memory.
//!
//! Files in memory are in the node's directory as all others are, but the [`Disk`](super::disk::Disk) never hears of them. So no sync
//! waits for them, no fault refuses or damages them, and a power loss leaves none.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use nix::errno::Errno;

use super::failure::{Result, fail};
use super::ledger::Ledger;
use super::overlay::{Content, Overlay};
use super::scratch_folders::ScratchFolders;
use crate::MountKind;

/// The file systems in memory of a server without a root. Every guest has the first.
const IN_MEMORY: [&str; 4] = ["/dev/shm", "/run", "/tmp", "/var/run"];

/// What a node knows of its file systems. A wipe or a power loss leaves it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Mounts {
    pub(super) scratch: ScratchFolders,
    /// What the caller has installed in memory, with the modes. It comes back whenever that is emptied, as by tmpfiles.d(5).
    pub(super) installed: BTreeMap<PathBuf, (Arc<Content>, u32)>,
    /// The first path that the present guest has changed in each shared mount, by the name of that.
    pub(super) shared_changes: BTreeMap<String, PathBuf>,
}

impl Ledger {
    /// The places of its file systems in memory.
    fn memory_mounts(&self) -> impl Iterator<Item = &Path> {
        let is_server = self.root.is_none() && self.disk.is_some();
        let usual = IN_MEMORY
            .iter()
            .take(if is_server { IN_MEMORY.len() } else { 1 });
        let kinds = self.root.iter().flat_map(|root| &root.kinds);
        let own = kinds.filter(|(_, kind)| *kind == MountKind::Memory);
        usual.map(Path::new).chain(own.map(|(target, _)| &**target))
    }

    /// The number of the file system that a path is on. That of the disk is 0.
    pub(crate) fn file_system_of(&self, path: &Path) -> usize {
        let innermost = match &self.root {
            Some(root) => root.mount_of(path).map(|(target, _)| target),
            None => None,
        };
        let is_on = |mount: &Path| innermost.map_or(path.starts_with(mount), |it| it == mount);
        let place = self.memory_mounts().position(is_on);
        place
            .filter(|_| !self.mounts.scratch.is_revealed(path))
            .map_or(0, |place| place + 1)
    }

    pub(crate) fn is_in_memory(&self, path: &Path) -> bool {
        self.file_system_of(path) > 0
    }

    /// Whether the guest cannot see what the machine or the root has at a path, since another file system lies over it.
    pub(super) fn is_covered(&self, path: &Path) -> bool {
        match &self.root {
            Some(root) => matches!(root.mount_of(path), Some((_, MountKind::Memory))),
            None => self.mounts.scratch.hides(path),
        }
    }

    /// Refuses to remove or to move the place of a file system in memory, or a folder above one.
    pub(super) fn check_unmounted(&self, path: &Path) -> Result<()> {
        match self.memory_mounts().any(|mount| mount.starts_with(path)) {
            true => fail(Errno::EBUSY),
            false => Ok(()),
        }
    }

    /// Refuses a rename or a link from one file system to another.
    pub(crate) fn check_same_file_system(&self, from: &Path, to: &Path) -> Result<()> {
        match self.file_system_of(from) == self.file_system_of(to) {
            true => Ok(()),
            false => fail(Errno::EXDEV),
        }
    }

    /// Notes a change of a name or of bytes, if another node should see it.
    pub(crate) fn note_change(&mut self, path: &Path) {
        let mount = self.root.as_ref().and_then(|root| root.mount_of(path));
        // Python writes its cache beside each module that it imports, and nobody waits for that.
        if let Some((_, MountKind::Shared(name))) = mount
            && !self.mounts.shared_changes.contains_key(name)
            && path.iter().all(|name| name != "__pycache__")
        {
            (self.mounts.shared_changes).insert(name.clone(), path.to_owned());
        }
    }
}

impl Overlay {
    /// All that the node has in memory, each folder before what it holds.
    fn in_memory(&self) -> Result<BTreeMap<PathBuf, fs::Metadata>> {
        let mut rest = Vec::from_iter(self.0.ledger().memory_mounts().map(Path::to_owned));
        let mut all = BTreeMap::new();
        while let Some(path) = rest.pop() {
            let is_in_memory = self.0.ledger().is_in_memory(&path);
            let Some(metadata) = self.in_directory(&path).filter(|_| is_in_memory) else {
                continue;
            };
            if metadata.is_dir() {
                for entry in fs::read_dir(self.locate(&path, true))? {
                    rest.push(path.join(entry?.file_name()));
                }
            }
            all.insert(path, metadata);
        }
        Ok(all)
    }

    /// Declares that all that is in memory now belongs to the installation.
    pub(crate) fn install_memory(&self) -> Result<()> {
        let mut installed = BTreeMap::new();
        for (path, metadata) in self.in_memory()? {
            let real = self.locate(&path, true);
            let content = match metadata.file_type() {
                _ if self.find(&path).is_some_and(|found| !found.is_own) => continue,
                kind if kind.is_dir() => Content::Folder,
                kind if kind.is_symlink() => Content::Link(fs::read_link(real)?),
                _ => Content::File(fs::read(real)?),
            };
            let mode = self.0.ledger().note(metadata.ino()).mode;
            installed.insert(path, (Arc::new(content), mode));
        }
        self.0.ledger().mounts.installed = installed;
        Ok(())
    }

    /// Leaves in memory only what was installed there.
    pub(crate) fn empty_memory(&self) -> Result<()> {
        for (path, metadata) in self.in_memory()?.into_iter().rev() {
            // A folder stays in which a part of the disk is mounted.
            let holds_more = || {
                Ok::<_, std::io::Error>(fs::read_dir(self.locate(&path, true))?.next().is_some())
            };
            if !metadata.is_dir() || !holds_more()? {
                self.vacate(&path)?;
            }
        }
        let installed = {
            let ledger = &mut *self.0.ledger();
            let mut removed = std::mem::take(&mut ledger.removed);
            removed.retain(|path| !ledger.is_in_memory(path));
            (ledger.removed, ledger.folders) = (removed, Default::default());
            ledger.mounts.installed.clone()
        };
        for (path, (content, mode)) in installed {
            match self.in_directory(&path) {
                Some(folder) => self.0.ledger().note(folder.ino()).mode = mode,
                None => drop(self.create(&path, &content, mode, 0)?),
            }
        }
        Ok(())
    }
}
