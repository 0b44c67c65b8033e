//! Directories. The disk holds only the paths of files; the process remembers the directories that it has created or found.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use super::changes::remove_file;
use super::disk::normalized;
use super::stat::{FileType, Metadata, below, check_no_file_in, metadata, resolved};
use crate::context::system;

/// Creates a directory.
///
/// # Errors
/// `AlreadyExists` if there is a file or directory of this name.
pub async fn create_dir(path: impl AsRef<Path>) -> io::Result<()> {
    if metadata(&path).await.is_ok() {
        return Err(ErrorKind::AlreadyExists.into());
    }
    create_dir_all(path).await
}

/// Creates a directory with its parents, unless it exists.
///
/// # Errors
/// `AlreadyExists` if there is a file of this name; `NotADirectory` if a parent is a file.
pub async fn create_dir_all(path: impl AsRef<Path>) -> io::Result<()> {
    let path = normalized(path.as_ref());
    system(|system| {
        if system.disk.names.contains_key(&path) {
            return Err(ErrorKind::AlreadyExists.into());
        }
        check_no_file_in(&system.disk, &path)?;
        let directories = &mut system.disk.directories;
        directories.extend(path.ancestors().map(Path::to_path_buf));
        Ok(())
    })
}

/// Removes a directory without entries.
///
/// # Errors
/// `DirectoryNotEmpty`, `NotADirectory` for a file, or `NotFound` for an empty path.
pub async fn remove_dir(path: impl AsRef<Path>) -> io::Result<()> {
    let path = resolved(path.as_ref())?;
    system(|system| {
        check_no_file_in(&system.disk, &path)?;
        if below(&system.disk, &path).next().is_some() {
            return Err(ErrorKind::DirectoryNotEmpty.into());
        }
        system.disk.directories.remove(&path);
        Ok(())
    })
}

/// Removes a directory with everything below it.
///
/// # Errors
/// `NotADirectory` for a file, `NotFound` for an empty path, or those of the disk.
pub async fn remove_dir_all(path: impl AsRef<Path>) -> io::Result<()> {
    let path = resolved(path.as_ref())?;
    system(|system| check_no_file_in(&system.disk, &path))?;
    let files: Vec<PathBuf> = system(|system| {
        let disk = &mut system.disk;
        disk.directories.retain(|name| !name.starts_with(&path));
        below(disk, &path).cloned().collect()
    });
    for file in files {
        remove_file(file).await?;
    }
    Ok(())
}

/// Entries of a directory, from [`read_dir`].
#[derive(Debug)]
pub struct ReadDir(std::vec::IntoIter<PathBuf>);

/// Entry of a directory.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DirEntry(PathBuf);

/// Lists a directory, in an order from the seed, since Linux promises none.
/// A directory that does not exist has no entries, since it may have been forgotten.
///
/// # Errors
/// `NotADirectory` for a file, or `NotFound` for an empty path.
pub async fn read_dir(path: impl AsRef<Path>) -> io::Result<ReadDir> {
    let (given, folder) = (path.as_ref(), resolved(path.as_ref())?);
    let depth = folder.components().count();
    system(|system| {
        check_no_file_in(&system.disk, &folder)?;
        let names = below(&system.disk, &folder).filter_map(|name| name.components().nth(depth));
        let mut entries: Vec<PathBuf> = names.map(|name| given.join(name)).collect();
        entries.sort();
        entries.dedup();
        for last in (1..entries.len()).rev() {
            entries.swap(last, system.random.below(last + 1));
        }
        Ok(ReadDir(entries.into_iter()))
    })
}

impl ReadDir {
    /// Next entry; `None` at the end.
    ///
    /// # Errors
    /// Never; tokio's can fail.
    pub async fn next_entry(&mut self) -> io::Result<Option<DirEntry>> {
        Ok(self.0.next().map(DirEntry))
    }
}

impl DirEntry {
    /// Path of the entry: that of its directory as it was given, and its name.
    #[must_use]
    pub fn path(&self) -> PathBuf {
        self.0.clone()
    }

    /// Name of the entry.
    #[must_use]
    pub fn file_name(&self) -> std::ffi::OsString {
        self.0.file_name().unwrap_or_default().to_owned()
    }

    /// Facts about the entry.
    ///
    /// # Errors
    /// `NotFound` if it was removed since.
    pub async fn metadata(&self) -> io::Result<Metadata> {
        metadata(&self.0).await
    }

    /// Type of the entry.
    ///
    /// # Errors
    /// As [`DirEntry::metadata`].
    pub async fn file_type(&self) -> io::Result<FileType> {
        Ok(self.metadata().await?.file_type())
    }
}
