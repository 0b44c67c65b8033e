//! The node's directory, laid over the machine's files.
//!
//! A guest sees the machine's tree. Whatever it creates or changes is at the same path below its directory, and hides the machine's
//! file from then on. All paths here are the guest's: absolute, and with every symbolic link resolved by [`lookup`](super::lookup).
//! So the kernel never follows a link of the guest's, and no write leaves the directory.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fs::{self, File, FileType, Metadata, OpenOptions};
use std::io::Write;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, symlink};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use nix::errno::Errno;
use nix::libc;

use super::disk::{Contents, Disk, NameChange, Named};
use super::environment;
use super::failure::{Failure, Result, fail};
use super::ledger::{Ledger, NAME_BYTES};
use super::peers::first_inode;
use crate::{Attributes, Directory, directory};

#[derive(Clone)]
pub(crate) struct OpenFile {
    pub(crate) file: Arc<File>,
    /// The path by which it was opened.
    pub(crate) path: PathBuf,
    /// Its real inode number, if it is in the node's directory.
    pub(crate) own: Option<u64>,
    /// The inode number that guests are told, if it is in a shared storage.
    pub(crate) shared_inode: Option<u64>,
    pub(crate) position: u64,
    /// How many failed syncs of the file it has reported, or came before it.
    pub(crate) seen_errors: u64,
}

impl OpenFile {
    pub(crate) fn length(&self) -> Result<u64> {
        netsplit_raw::go_home();
        Ok(self.file.metadata()?.len())
    }
}

/// A file, directory or link that exists.
pub(crate) struct Real {
    pub(crate) metadata: Metadata,
    pub(crate) is_own: bool,
}

#[derive(Clone, Debug)]
pub(crate) enum Content {
    Folder,
    File(Vec<u8>),
    Link(PathBuf),
}

#[derive(Clone)]
pub(crate) struct Overlay(pub(crate) Directory);

/// Whether a name is kept from guests: the directories of nodes, and those in which each JVM of the machine shares a file.
fn is_concealed(name: &OsStr) -> bool {
    [directory::PREFIX, "hsperfdata_"]
        .iter()
        .any(|prefix| name.as_bytes().starts_with(prefix.as_bytes()))
}

fn below(root: &Path, path: &Path) -> PathBuf {
    root.join(path.strip_prefix("/").unwrap_or(path))
}

pub(super) fn open_own(real: &Path) -> std::io::Result<File> {
    OpenOptions::new()
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .mode(0o700)
        .custom_flags(libc::O_NOFOLLOW)
        .open(real)
}

impl Overlay {
    pub(crate) fn is_empty(&self) -> bool {
        let has_files = self.0.existing().is_some_and(|root| {
            fs::read_dir(root).is_ok_and(|mut entries| entries.next().is_some())
        });
        let ledger = self.0.ledger();
        !has_files && ledger.removed.is_empty() && ledger.inodes == 0
    }

    /// The mode and the links of a file of the machine, as a guest sees them. How many names it has there differs between machines.
    pub(crate) fn attributes(&self, metadata: &Metadata) -> Attributes {
        let (root, file) = (
            self.0.ledger().root.clone(),
            (metadata.dev(), metadata.ino()),
        );
        let known = root.and_then(|root| root.attributes.get(&file).copied());
        known.unwrap_or(Attributes {
            mode: metadata.mode(),
            links: 1,
        })
    }

    /// Where the machine has what lies below a path of the node.
    pub(crate) fn real_path(&self, path: &Path) -> PathBuf {
        match &self.0.ledger().root {
            Some(root) => root.real_path(path).into_owned(),
            None => environment::real_path(path).into_owned(),
        }
    }

    /// The same, unless it is a file of the image, whose digest stands for it.
    pub(crate) fn users_path(&self, path: &Path) -> Option<PathBuf> {
        let real = self.real_path(path);
        let ledger = self.0.ledger();
        let is_of_image = ledger
            .root
            .as_ref()
            .is_some_and(|root| real.starts_with(&root.folder));
        (!is_of_image).then_some(real)
    }

    fn shows_machine(&self, path: &Path) -> bool {
        let ledger = self.0.ledger();
        !ledger.is_removed(path)
            && !ledger.is_covered(path)
            && !path.file_name().is_some_and(is_concealed)
    }

    fn is_listed(&self, path: &Path) -> bool {
        let is_unlisted =
            |ledger: &Ledger| ledger.root.is_none() && ledger.mounts.scratch.is_unlisted(path);
        self.shows_machine(path) && !is_unlisted(&self.0.ledger())
    }

    fn on_machine(&self, path: &Path) -> Option<Metadata> {
        self.shows_machine(path)
            .then(|| fs::symlink_metadata(self.real_path(path)).ok())
            .flatten()
    }

    pub(super) fn in_directory(&self, path: &Path) -> Option<Metadata> {
        let (root, top) = (self.0.existing()?, path.iter().nth(1).unwrap_or_default());
        let tops = &mut self.0.ledger().folders.tops;
        let has_top = tops.get(top).copied().unwrap_or_else(|| {
            *tops
                .entry(top.into())
                .or_insert(fs::symlink_metadata(root.join(top)).is_ok())
        });
        has_top
            .then(|| fs::symlink_metadata(below(root, path)).ok())
            .flatten()
    }

    /// A directory that both have counts as the machine's, so that it stays the same when the guest first writes into it.
    pub(crate) fn find(&self, path: &Path) -> Option<Real> {
        let machine = || {
            self.on_machine(path).map(|metadata| Real {
                metadata,
                is_own: false,
            })
        };
        let Some(metadata) = self.in_directory(path) else {
            return machine();
        };
        let shared = metadata
            .is_dir()
            .then(machine)
            .flatten()
            .filter(|real| real.metadata.is_dir());
        shared.or(Some(Real {
            metadata,
            is_own: true,
        }))
    }

    /// Where a file really is.
    pub(crate) fn locate(&self, path: &Path, is_own: bool) -> PathBuf {
        match self.0.existing() {
            Some(root) if is_own => below(root, path),
            _ => self.real_path(path),
        }
    }

    /// The guest's path for a real one. The copy of a program that the node has written has that path as its name.
    pub(crate) fn guest_path(&self, real: &Path) -> Option<PathBuf> {
        let copy = real.as_os_str().as_bytes().strip_prefix(b"/memfd:");
        if let Some(path @ [b'/', ..]) = copy.and_then(|it| it.strip_suffix(b" (deleted)")) {
            return Some(OsStr::from_bytes(path).into());
        }
        let root = self
            .0
            .existing()
            .and_then(|root| fs::canonicalize(root).ok());
        root.and_then(|root| Some(Path::new("/").join(real.strip_prefix(root).ok()?)))
            .or_else(|| self.0.ledger().root.as_ref()?.guest_path(real))
    }

    pub(crate) fn list(&self, path: &Path) -> Result<BTreeMap<OsString, FileType>> {
        let entries = |real: &Path| match fs::read_dir(real).map_err(Failure::from) {
            Err(Failure::Errno(_)) => Ok(Vec::new()),
            all => all.map(|all| {
                let named =
                    |entry: fs::DirEntry| Some((entry.file_name(), entry.file_type().ok()?));
                all.flatten().filter_map(named).collect()
            }),
        };
        let mut all = entries(&self.real_path(path))?;
        all.retain(|(name, _)| self.is_listed(&path.join(name)));
        if let Some(root) = self.0.existing() {
            // A folder of the machine stays unlisted when the guest writes into it.
            let is_own = |path: &Path| {
                self.is_listed(path)
                    || self.on_machine(path).is_none()
                    || self.find(path).is_some_and(|it| it.is_own)
            };
            let own = entries(&below(root, path))?.into_iter();
            all.extend(own.filter(|(name, kind)| !kind.is_dir() || is_own(&path.join(name))));
        }
        Ok(all.into_iter().collect())
    }

    /// The real place for a path of the node's own, with the directories above it made.
    fn prepare(&self, path: &Path) -> Result<PathBuf> {
        if path.file_name().is_some_and(is_concealed) {
            return fail(Errno::EACCES);
        }
        let root = self.0.path().map_err(|error| {
            Failure::Lost(format!(
                "its directory cannot be made in {}: {error}",
                tempfile::env::temp_dir().display()
            ))
        })?;
        let (mut real, parent) = (root.to_owned(), path.parent().unwrap_or(path));
        if self.0.ledger().folders.made.contains(parent.as_os_str()) {
            return Ok(below(root, path));
        }
        for name in parent.iter().skip(1) {
            real.push(name);
            match fs::symlink_metadata(&real) {
                Ok(metadata) if metadata.is_dir() => {}
                // A descriptor or working directory may still name a directory that a link has replaced.
                Ok(_) => return fail(Errno::ENOTDIR),
                Err(_) => {
                    fs::create_dir(&real)?;
                    self.0
                        .ledger()
                        .notes
                        .remove(&fs::symlink_metadata(&real)?.ino());
                }
            }
        }
        self.0.ledger().folders.made.insert(parent.into());
        Ok(below(root, path))
    }

    pub(super) fn put(&self, path: &Path, content: &Content) -> Result<u64> {
        let real = self.prepare(path)?;
        match content {
            Content::Folder => fs::create_dir(&real)?,
            Content::File(bytes) => open_own(&real)?.write_all(bytes)?,
            Content::Link(target) => symlink(target, &real)?,
        }
        Ok(fs::symlink_metadata(real)?.ino())
    }

    /// Creates something where the node has nothing yet, and returns its inode number.
    pub(crate) fn create(
        &self,
        path: &Path,
        content: &Content,
        mode: u32,
        wall_ns: u64,
    ) -> Result<u64> {
        let (named, size) = match content {
            Content::Folder => (Named::Folder, 0),
            Content::File(bytes) => (Named::File, bytes.len() as u64),
            Content::Link(target) => (Named::Link(target.clone()), 0),
        };
        self.0.ledger().admit(path, size, NAME_BYTES + size)?;
        let real_inode = self.put(path, content)?;
        let file = matches!(named, Named::File).then(|| self.open_real(path));
        let file = file.transpose()?;
        let contents = file.as_ref().filter(|_| size > 0).map(Contents::of);
        let file = file.zip(Some(contents.transpose()?.unwrap_or_default()));
        let ledger = &mut *self.0.ledger();
        let note = ledger.new_note(real_inode, mode, wall_ns);
        ledger.add((path, real_inode), note, file);
        ledger.record(NameChange::Create(path.to_owned(), named, note));
        Ok(note.inode)
    }

    /// Makes a file or link of the machine the node's own, so that it can be changed. To the guest that is no change: no fault refuses it,
    /// and its name is on the disk.
    pub(crate) fn copy_up(&self, path: &Path, real: &Real, keep_bytes: bool) -> Result<()> {
        let (metadata, source) = (&real.metadata, self.real_path(path));
        let (named, real_inode, file) = match metadata.file_type() {
            _ if real.is_own => return Ok(()),
            kind if kind.is_symlink() => {
                let target = fs::read_link(source)?;
                let real_inode = self.put(path, &Content::Link(target.clone()))?;
                (Named::Link(target), real_inode, None)
            }
            kind if !kind.is_file() => return fail(Errno::EXDEV),
            _ => {
                let bytes = metadata.len().min(metadata.blocks() * 512) * u64::from(keep_bytes);
                self.0.ledger().check_space(NAME_BYTES + bytes)?;
                let contents = keep_bytes.then(|| Contents::of(&File::open(source)?));
                let (contents, file) = (
                    contents.transpose()?.unwrap_or_default(),
                    self.open_real(path)?,
                );
                contents.write_to(&file)?;
                (Named::File, file.metadata()?.ino(), Some((file, contents)))
            }
        };
        self.take_over((path, real_inode), metadata, named, file);
        Ok(())
    }

    /// The same for a folder with all that it holds, so that it can be moved.
    pub(crate) fn copy_up_folder(&self, path: &Path) -> Result<()> {
        let Some(folder) = self.find(path).filter(|real| !real.is_own) else {
            return Ok(());
        };
        for inner in self.list(path)?.keys().map(|name| path.join(name)) {
            match self.find(&inner) {
                Some(real) if real.metadata.is_dir() => self.copy_up_folder(&inner)?,
                Some(real) => self.copy_up(&inner, &real, true)?,
                None => {}
            }
        }
        let made = self.in_directory(path).map(|metadata| metadata.ino());
        let real_inode = made.map_or_else(|| self.put(path, &Content::Folder), Ok)?;
        self.take_over((path, real_inode), &folder.metadata, Named::Folder, None);
        self.hide(path);
        self.0.ledger().commit_names();
        Ok(())
    }

    fn take_over(
        &self,
        (path, real_inode): (&Path, u64),
        original: &Metadata,
        named: Named,
        file: Option<(File, Contents)>,
    ) {
        let mode = match self.attributes(original).mode {
            mode if mode & libc::S_IFMT == libc::S_IFIFO => mode,
            mode => mode & 0o7777,
        };
        let ledger = &mut *self.0.ledger();
        // The real time of a folder differs between machines.
        let wall_ns = modified_ns(original) * u64::from(!original.is_dir());
        let mut note = ledger.new_note(real_inode, mode, wall_ns);
        if ledger.mounts.peers.is_some() {
            note.inode = first_inode(path);
        }
        ledger.add((path, real_inode), note, file);
        if let Some(disk) = ledger.disk_of(path) {
            disk.adopt_name(path, named, note);
        }
    }

    pub(super) fn open_real(&self, path: &Path) -> Result<File> {
        Ok(open_own(&self.prepare(path)?)?)
    }

    pub(crate) fn open(&self, path: &Path, is_own: bool) -> Result<OpenFile> {
        let file = if is_own {
            self.open_real(path)?
        } else {
            File::open(self.real_path(path))?
        };
        let own = is_own
            .then(|| file.metadata())
            .transpose()?
            .map(|metadata| metadata.ino());
        let errors = own.and_then(|it| {
            self.0
                .ledger()
                .on_disk(it, |disk, inode| disk.reported_errors(inode))
        });
        Ok(OpenFile {
            seen_errors: errors.unwrap_or(0),
            file: Arc::new(file),
            path: path.to_owned(),
            own,
            shared_inode: None,
            position: 0,
        })
    }

    /// Removes a file, a link or an empty directory from the guest's view.
    pub(crate) fn remove(&self, path: &Path) -> Result<()> {
        self.0.ledger().admit(path, 0, 0)?;
        self.vacate(path)?;
        let change = NameChange::Remove(path.to_owned(), self.hide(path));
        self.0.ledger().record(change);
        Ok(())
    }

    /// Removes what the node has at a path.
    pub(super) fn vacate(&self, path: &Path) -> Result<()> {
        let Some(metadata) = self.in_directory(path) else {
            return Ok(());
        };
        let real = self.prepare(path)?;
        if metadata.is_dir() {
            self.forget_folders();
            fs::remove_dir(real)?
        } else {
            fs::remove_file(real)?
        }
        let mut ledger = self.0.ledger();
        if metadata.is_dir() || metadata.nlink() == 1 {
            ledger.retire(metadata.ino(), metadata.is_file());
        }
        ledger.space.names = ledger.space.names.saturating_sub(1);
        Ok(())
    }

    fn forget_folders(&self) {
        self.0.ledger().folders = Default::default();
    }

    /// Hides what the machine has at a path. Returns whether it has anything there.
    pub(super) fn hide(&self, path: &Path) -> bool {
        if self.on_machine(path).is_some() {
            self.forget_folders();
            self.0.ledger().removed.insert(path.to_owned());
        }
        self.0.ledger().removed.contains(path)
    }

    /// Moves something of the node's own, in place of what is at `to`.
    pub(crate) fn rename(&self, from: &Path, to: &Path) -> Result<()> {
        self.0.ledger().admit(to, 0, 0)?;
        let source = self.in_directory(from);
        if let (Some(source), Some(_)) = (&source, self.find(to)) {
            self.0
                .ledger()
                .on_disk(source.ino(), Disk::on_replacing)
                .transpose()?;
        }
        self.vacate(to)?;
        fs::rename(self.prepare(from)?, self.prepare(to)?)?;
        if source.is_some_and(|it| it.is_dir()) {
            self.forget_folders();
        }
        let change = NameChange::Rename(from.to_owned(), to.to_owned(), self.hide(from));
        if let Some(disk) = self.0.ledger().disk_of(to) {
            disk.accesses.push(crate::DiskAccess::Rename(to.to_owned()));
        }
        self.0.ledger().record(change);
        Ok(())
    }

    pub(crate) fn link(&self, from: &Path, to: &Path) -> Result<()> {
        self.0.ledger().admit(to, 0, NAME_BYTES)?;
        let (from, real) = (self.prepare(from)?, self.prepare(to)?);
        fs::hard_link(from, &real)?;
        let named = fs::read_link(&real).map_or(Named::File, Named::Link);
        let mut ledger = self.0.ledger();
        ledger.space.names += 1;
        let note = *ledger.note(fs::symlink_metadata(real)?.ino());
        ledger.record(NameChange::Create(to.to_owned(), named, note));
        Ok(())
    }
}

pub(crate) fn modified_ns(metadata: &Metadata) -> u64 {
    (metadata.mtime().max(0) as u64)
        .saturating_mul(1_000_000_000)
        .saturating_add(metadata.mtime_nsec() as u64)
}
