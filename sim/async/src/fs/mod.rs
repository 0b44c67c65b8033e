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

mod changes;
mod directory;
pub(crate) mod disk;
mod file;
mod page_cache;
pub(crate) mod record;
mod stat;

use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::path::Path;

pub use self::changes::{remove_file, rename};
pub use self::directory::{
    DirEntry, ReadDir, create_dir, create_dir_all, read_dir, remove_dir, remove_dir_all,
};
pub use self::file::{File, OpenOptions};
pub use self::record::{DirtyId, FileId, Record};
pub use self::stat::{FileType, Metadata, metadata, try_exists};

use self::disk::normalized;
use self::stat::not_found;
use crate::context::system;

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

/// Copies the content of a file; returns its length.
///
/// # Errors
/// As [`read`] and [`write()`].
pub async fn copy(from: impl AsRef<Path>, to: impl AsRef<Path>) -> io::Result<u64> {
    let content = read(from).await?;
    write(to, &content).await?;
    Ok(content.len() as u64)
}
