//! Which file system a path is on: the node's disk, a volume, or one in memory.
//!
//! Files in memory are in the node's directory as all others are, but the [`Disk`](super::disk::Disk) never hears of them. So no sync
//! waits for them, no fault refuses or damages them, and a power loss leaves none.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use nix::errno::Errno;

use super::disk::PAGE;
use super::failure::{Result, fail};
use super::ledger::Ledger;
use super::overlay::{Content, Overlay};
use super::peers::Peers;
use super::scratch_folders::ScratchFolders;
use super::view::View;
use crate::{MountKind, MountPoint, Report};

/// The file systems in memory of a server without a root. Every guest has the first.
const IN_MEMORY: [&str; 4] = ["/dev/shm", "/run", "/tmp", "/var/run"];

/// What a node knows of its file systems. A wipe or a power loss leaves it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Mounts {
    pub(super) scratch: ScratchFolders,
    /// What the caller has installed in memory, with the modes. It comes back whenever that is emptied, as by tmpfiles.d(5).
    pub(super) installed: BTreeMap<PathBuf, (Arc<Content>, u32)>,
    /// What its files may take in all, if not the usual.
    pub(super) limit_bytes: Option<u64>,
    /// Its guests, if it is a storage that nodes share.
    pub(super) peers: Option<Peers>,
    /// See [`Report::unshared`].
    pub(super) unshared: BTreeSet<String>,
}

/// What `statfs` tells of a file system.
pub(crate) struct FileSystem {
    pub(crate) is_in_memory: bool,
    pub(crate) is_read_only: bool,
    pub(crate) bytes: u64,
    pub(crate) free_bytes: u64,
}

impl Ledger {
    /// The file systems in memory that it has without its root.
    fn usual_mounts(&self) -> &'static [&'static str] {
        match self.root.is_none() && self.disk.is_some() {
            true => &IN_MEMORY,
            false => &IN_MEMORY[..1],
        }
    }

    fn points(&self) -> &[MountPoint] {
        self.root.as_ref().map_or(&[], |root| &root.points)
    }

    /// The places of its file systems but the outermost, in the order of their numbers, each with whether it is in memory.
    fn all_mounts(&self) -> impl Iterator<Item = (&Path, bool)> {
        let usual = self
            .usual_mounts()
            .iter()
            .map(|path| (Path::new(path), true));
        let own = self.points().iter();
        usual.chain(own.map(|point| (&*point.target, point.kind == MountKind::Memory)))
    }

    /// The places of its file systems in memory.
    fn memory_mounts(&self) -> impl Iterator<Item = &Path> {
        self.all_mounts()
            .filter_map(|(target, is_in_memory)| is_in_memory.then_some(target))
    }

    /// The number of the file system that a path is on, and whether that is in memory.
    fn innermost(&self, path: &Path) -> (usize, bool) {
        let around = (1..)
            .zip(self.all_mounts())
            .filter(|(_, (target, _))| path.starts_with(target));
        let innermost = around.max_by_key(|(_, (target, _))| target.as_os_str().len());
        innermost
            .filter(|_| !self.mounts.scratch.is_revealed(path))
            .map_or((0, false), |(number, (_, is_in_memory))| {
                (number, is_in_memory)
            })
    }

    /// The number of the file system that a path is on. That of the outermost is 0.
    pub(crate) fn file_system_of(&self, path: &Path) -> usize {
        self.innermost(path).0
    }

    pub(crate) fn is_in_memory(&self, path: &Path) -> bool {
        self.innermost(path).1
    }

    /// The mount of its root that has the file system with this number.
    fn point(&self, number: usize) -> Option<&MountPoint> {
        self.points()
            .get(number.checked_sub(1 + self.usual_mounts().len())?)
    }

    fn size_of(&self, number: usize) -> Option<u64> {
        match number {
            0 => self.root.as_ref()?.size_bytes,
            _ => self.point(number)?.size_bytes,
        }
    }

    /// The pages that a file system still has, if it has a size.
    pub(super) fn spare_pages(&self, number: usize) -> Option<u64> {
        let pages = self.size_of(number)?.div_ceil(PAGE);
        Some(pages.saturating_sub(self.space.used_pages_of(number)))
    }

    fn file_system(&self, number: usize) -> FileSystem {
        let mount = number
            .checked_sub(1)
            .and_then(|index| self.all_mounts().nth(index));
        let spare_bytes = self.spare_pages(number).map(|pages| pages * PAGE);
        FileSystem {
            is_in_memory: mount.is_some_and(|(_, is_in_memory)| is_in_memory),
            is_read_only: self.point(number).is_some_and(|point| point.is_read_only),
            bytes: self.size_of(number).unwrap_or(self.limit_bytes()),
            free_bytes: spare_bytes.unwrap_or(self.free_bytes()),
        }
    }

    /// Whether the guest cannot see what the machine or the root has at a path, since another file system lies over it.
    pub(super) fn is_covered(&self, path: &Path) -> bool {
        match &self.root {
            Some(root) => root
                .mount_of(path)
                .is_some_and(|point| point.kind == MountKind::Memory),
            None => self.mounts.scratch.hides(path),
        }
    }

    /// Refuses to remove or to move the place of a file system, or a folder above one.
    pub(super) fn check_unmounted(&self, path: &Path) -> Result<()> {
        match self.all_mounts().any(|(mount, _)| mount.starts_with(path)) {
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
}

/// A number of bytes, in the largest unit that divides it.
fn size_text(bytes: u64) -> String {
    let mut units = [(30, "GiB"), (20, "MiB"), (10, "KiB")].into_iter();
    let (bits, unit) = units
        .find(|(bits, _)| bytes.is_multiple_of(1 << bits))
        .unwrap_or((0, "B"));
    format!("{} {unit}", bytes >> bits)
}

impl View {
    /// The file system with this number.
    pub(crate) fn file_system(&self, number: usize) -> FileSystem {
        let ledger = self.0.ledger();
        let own = ledger.file_system(number);
        match (
            ledger.point(number).map(|point| &point.kind),
            self.0.shared_storage(),
        ) {
            (Some(MountKind::Shared(place)), Some(storage)) => {
                let storage = storage.ledger();
                FileSystem {
                    is_read_only: own.is_read_only,
                    ..storage.file_system(storage.file_system_of(place))
                }
            }
            _ => own,
        }
    }

    /// For each file system its number, and the fields of its line in `/proc/mounts`: the device, the place, the type and the options.
    fn mount_table(&self) -> Vec<(usize, [String; 4])> {
        let mut places = vec![(0, PathBuf::from("/"))];
        let ledger = self.0.ledger();
        // The last of the usual ones is mostly a link to another.
        let is_shown = |(number, (target, _)): &(usize, (&Path, bool))| {
            ledger.file_system_of(target) == *number
                && (ledger.root.is_some() || *target != Path::new("/var/run"))
        };
        let shown = (1..).zip(ledger.all_mounts()).filter(is_shown);
        places.extend(shown.map(|(number, (target, _))| (number, target.to_owned())));
        drop(ledger);
        let line = |(number, place): (usize, PathBuf)| {
            let file_system = self.file_system(number);
            let (device, kind) = match number {
                0 => ("/dev/sda".to_owned(), "ext4"),
                _ if file_system.is_in_memory => ("tmpfs".to_owned(), "tmpfs"),
                _ => (format!("/dev/sdb{number}"), "ext4"),
            };
            let place = place
                .to_string_lossy()
                .replace('\\', "\\134")
                .replace(' ', "\\040");
            let options = if file_system.is_read_only { "ro" } else { "rw" };
            (number, [device, place, kind.to_owned(), options.to_owned()])
        };
        places.into_iter().map(line).collect()
    }

    pub(super) fn mounts_text(&self) -> String {
        let mut text = String::new();
        for (_, fields) in self.mount_table() {
            let _ = writeln!(text, "{} 0 0", fields.join(" "));
        }
        text + "proc /proc proc rw 0 0\n"
    }

    pub(super) fn mountinfo_text(&self) -> String {
        let mut text = String::new();
        for (number, [device, place, kind, options]) in self.mount_table() {
            let id = number + 1;
            let _ = writeln!(
                text,
                "{id} 1 0:{id} / {place} {options} - {kind} {device} {options}"
            );
        }
        text
    }

    pub(super) fn add_to_report(&self, report: &mut Report) {
        for directory in self.0.with_storage() {
            let ledger = directory.ledger();
            let limit = || format!("{} of files", size_text(ledger.limit_bytes()));
            (report.exceeded_limits).extend(ledger.space.has_overflowed.then(limit));
            report
                .unshared
                .extend(ledger.mounts.unshared.iter().cloned());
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
