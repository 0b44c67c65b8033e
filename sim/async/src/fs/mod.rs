//! Files, with the names of `tokio::fs`, on the simulated disk of the node.
//!
//! A write is visible at once, and durable after [`File::sync_data`] or [`File::sync_all`] of its file. A crash keeps any prefix of a
//! file's changes since then, and can cut the last write in two. So a file that was renamed without a sync can be empty under its new
//! name. A crash of the process alone loses unsynced changes too.
//!
//! Names change in order, as in a journaling file system, and every sync makes them durable: code that forgets to sync a directory
//! passes, if it syncs any file after it has created or renamed one.
//!
//! A full or failing disk gives errors where tokio's files give them: a write returns early, and its error comes with the next
//! call. If a fault makes a record on disk unreadable, all files of that time fail to be read.
//!
//! A file needs no directory to be created for it. A directory without files is forgotten at a restart.

mod directory;
pub(crate) mod disk;
mod file;
mod page_cache;
pub(crate) mod record;

use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::path::Path;

pub use self::directory::{
    DirEntry, ReadDir, create_dir, create_dir_all, read_dir, remove_dir, remove_dir_all,
};
pub use self::file::{File, OpenOptions};
pub use self::record::{DirtyId, FileId, Record};

use self::disk::{Batch, normalized};
use crate::context::{System, system};

/// Facts about a file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Metadata {
    length: u64,
    file_type: FileType,
}

impl Metadata {
    /// Length in bytes.
    #[must_use]
    pub fn len(&self) -> u64 {
        self.length
    }

    /// Whether it has no content.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.length == 0
    }

    /// Whether it is a file.
    #[must_use]
    pub fn is_file(&self) -> bool {
        self.file_type.is_file()
    }

    /// Whether it is a directory.
    #[must_use]
    pub fn is_dir(&self) -> bool {
        self.file_type.is_dir()
    }

    /// Type of the entry.
    #[must_use]
    pub fn file_type(&self) -> FileType {
        self.file_type
    }
}

/// Type of an entry of a directory.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FileType {
    is_file: bool,
}

impl FileType {
    /// Whether it is a file.
    #[must_use]
    pub fn is_file(&self) -> bool {
        self.is_file
    }

    /// Whether it is a directory.
    #[must_use]
    pub fn is_dir(&self) -> bool {
        !self.is_file
    }
}

fn not_found(path: &Path) -> io::Error {
    let text = format!("there is no file `{}`", path.display());
    io::Error::new(ErrorKind::NotFound, text)
}

/// Waits until the disk has accepted the changes of a batch.
async fn written(batch: Batch) -> io::Result<()> {
    poll_fn(|cx| system(|system| system.disk.poll_written(batch, cx.waker()))).await
}

/// Makes a change, and waits until the disk has accepted it.
async fn change(record: impl FnOnce(&mut System) -> io::Result<Record>) -> io::Result<()> {
    let batch = system(|system| {
        let record = record(system)?;
        io::Result::Ok(system.disk.change(record))
    })?;
    written(batch).await
}

/// Reads a whole file.
///
/// # Errors
/// `NotFound`, or that of a corrupt disk.
pub async fn read(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    crate::task::yield_now().await;
    let path = normalized(path.as_ref());
    system(|system| {
        let file = system.disk.names.get(&path);
        let file = file.ok_or_else(|| not_found(&path))?;
        system.disk.content(*file).map(<[u8]>::to_vec)
    })
}

/// Reads a whole file as text.
///
/// # Errors
/// As [`read`], and `InvalidData` if it is not UTF-8.
pub async fn read_to_string(path: impl AsRef<Path>) -> io::Result<String> {
    let bytes = read(path).await?;
    String::from_utf8(bytes).map_err(|error| io::Error::new(ErrorKind::InvalidData, error))
}

/// Replaces the content of a file, or creates it.
///
/// # Errors
/// Those of the disk.
pub async fn write(path: impl AsRef<Path>, contents: impl AsRef<[u8]>) -> io::Result<()> {
    use tokio::io::AsyncWrite;
    let mut file = File::create(path).await?;
    let mut rest = contents.as_ref();
    while !rest.is_empty() {
        let length = poll_fn(|cx| std::pin::Pin::new(&mut file).poll_write(cx, rest)).await?;
        rest = &rest[length..];
    }
    file.written().await
}

/// Renames a file. It replaces the file of the new name as a whole, also after a crash. It is durable after the next sync.
///
/// # Errors
/// `NotFound`, or those of the disk.
pub async fn rename(from: impl AsRef<Path>, to: impl AsRef<Path>) -> io::Result<()> {
    let [from, to] = [from.as_ref(), to.as_ref()].map(normalized);
    change(|system| {
        if !system.disk.names.contains_key(&from) {
            return Err(not_found(&from));
        }
        Ok(Record::Rename { from, to })
    })
    .await
}

/// Removes a file.
///
/// # Errors
/// `NotFound`, or those of the disk.
pub async fn remove_file(path: impl AsRef<Path>) -> io::Result<()> {
    let path = normalized(path.as_ref());
    change(|system| {
        if !system.disk.names.contains_key(&path) {
            return Err(not_found(&path));
        }
        Ok(Record::Remove { path })
    })
    .await
}

/// Copies the content of a file; returns its length.
///
/// # Errors
/// As [`read`] and [`write()`].
pub async fn copy(from: impl AsRef<Path>, to: impl AsRef<Path>) -> io::Result<u64> {
    let content = read(from).await?;
    write(to, &content).await?;
    Ok(content.len() as u64)
}

/// Facts about a file or directory.
///
/// # Errors
/// `NotFound`.
pub async fn metadata(path: impl AsRef<Path>) -> io::Result<Metadata> {
    let path = normalized(path.as_ref());
    let length = system(|system| {
        let file = system.disk.names.get(&path)?;
        let content = system.disk.files.get(file)?;
        Some(content.data.len() as u64)
    });
    if length.is_none() && !system(|system| directory::exists(&system.disk, &path)) {
        return Err(not_found(&path));
    }
    Ok(Metadata {
        length: length.unwrap_or(0),
        file_type: FileType {
            is_file: length.is_some(),
        },
    })
}

/// Whether there is a file or directory of this name.
///
/// # Errors
/// Never; tokio's can fail.
pub async fn try_exists(path: impl AsRef<Path>) -> io::Result<bool> {
    Ok(metadata(path).await.is_ok())
}
