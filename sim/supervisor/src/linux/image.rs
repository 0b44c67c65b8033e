//! A node's directory in memory, from which any number of equal directories can be made.
//!
//! The supervisor knows a node's files by their real inode numbers. Those of a new directory are others, so all that has one is renewed.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use nix::errno::Errno;

use super::disk::Contents;
use super::failure::Result;
use super::ledger::Ledger;
use super::overlay::{Content, Overlay};

/// The name that a file without one has for a moment.
const NAMELESS: &str = "/netsplit-nameless";

pub(crate) struct Image {
    /// Each with its real inode number. A directory comes before what it holds, and the bytes of a file are in `files`.
    names: Vec<(PathBuf, Content, u64)>,
    /// By real inode number, also those that have no name.
    files: BTreeMap<u64, Contents>,
    /// Its disk has no real files.
    ledger: Ledger,
    /// Their real inode numbers, by those that the guest is told.
    caches: BTreeMap<u64, u64>,
}

/// The files of a new directory with their real inode numbers, by those of the original.
pub(crate) type Renewed = BTreeMap<u64, (u64, Arc<File>)>;

/// What takes the place of a file in something that is only kept to be copied.
pub(crate) fn no_file() -> Result<Arc<File>> {
    Ok(Arc::new(File::open("/dev/null")?))
}

impl Image {
    pub(crate) fn bytes(&self) -> u64 {
        self.files.values().map(Contents::bytes).sum()
    }

    /// Adds a file, unless it is known.
    fn add(&mut self, real_inode: u64, file: &File) -> Result<()> {
        if let Entry::Vacant(free) = self.files.entry(real_inode) {
            free.insert(Contents::of(file)?);
        }
        Ok(())
    }
}

impl Overlay {
    /// Reads the whole directory, and these files of it that are in use and may have no name.
    pub(crate) fn image(&self, in_use: &BTreeMap<u64, Arc<File>>) -> Result<Image> {
        let mut image = Image {
            names: Vec::new(),
            files: BTreeMap::new(),
            ledger: self.0.ledger().clone(),
            caches: BTreeMap::new(),
        };
        let nothing = no_file()?;
        for (inode, cache, durable) in image.ledger.disk.iter_mut().flat_map(|it| it.files()) {
            let cache = std::mem::replace(cache, nothing.clone());
            let real_inode = cache.metadata()?.ino();
            image.caches.insert(inode, real_inode);
            (image.files).insert(real_inode, Contents::of(&cache)?.sharing(durable));
        }
        for (real_inode, file) in in_use {
            image.add(*real_inode, file)?;
        }
        let mut folders = Vec::from_iter(self.0.existing().map(|_| PathBuf::from("/")));
        while let Some(folder) = folders.pop() {
            for entry in fs::read_dir(self.locate(&folder, true))? {
                let entry = entry?;
                let (path, metadata) = (folder.join(entry.file_name()), entry.metadata()?);
                let content = match metadata.file_type() {
                    kind if kind.is_dir() => Content::Folder,
                    kind if kind.is_symlink() => Content::Link(fs::read_link(entry.path())?),
                    _ => {
                        image.add(metadata.ino(), &File::open(entry.path())?)?;
                        Content::File(Vec::new())
                    }
                };
                folders.extend(metadata.is_dir().then(|| path.clone()));
                image.names.push((path, content, metadata.ino()));
            }
        }
        Ok(image)
    }

    /// Replaces the contents of the directory.
    pub(crate) fn restore(&self, image: &Image) -> Result<Renewed> {
        if !self.is_empty() {
            self.0.wipe()?;
        }
        let (mut files, mut numbers) = (Renewed::new(), BTreeMap::<u64, (u64, &Path)>::new());
        for (path, content, old) in &image.names {
            let real = self.0.path().map(|_| self.locate(path, true))?;
            let new = match (numbers.get(old), image.files.get(old)) {
                (Some((new, first)), _) => {
                    fs::hard_link(self.locate(first, true), real).map(|()| *new)?
                }
                (None, Some(contents)) => files.entry(*old).or_insert(contents.write_new(&real)?).0,
                (None, None) => self.put(path, content)?,
            };
            numbers.insert(*old, (new, path));
        }
        for (old, contents) in image.files.iter().filter(|it| !numbers.contains_key(it.0)) {
            let real = self
                .0
                .path()
                .map(|_| self.locate(NAMELESS.as_ref(), true))?;
            files.insert(*old, contents.write_new(&real)?);
            fs::remove_file(real)?;
        }
        let mut ledger = image.ledger.clone();
        let new = |old| (numbers.get(&old).map(|it| it.0)).or(files.get(&old).map(|it| it.0));
        let notes = std::mem::take(&mut ledger.notes).into_iter();
        ledger.notes = notes
            .filter_map(|(old, note)| Some((new(old)?, note)))
            .collect();
        for (inode, cache, _) in ledger.disk.iter_mut().flat_map(|it| it.files()) {
            let file = image.caches.get(&inode).and_then(|it| files.get(it));
            cache.clone_from(&file.ok_or(Errno::ENOENT)?.1);
        }
        *self.0.ledger() = ledger;
        Ok(files)
    }
}
