//! Files, with the names of `tokio::fs`, on the simulated disk of the node.
//!
//! A new disk is empty, and its root is the working directory. If the service expects a directory such as `/tmp`, create it in
//! your adapter.
//!
//! A write is visible at once, and durable after [`File::sync_data`] or [`File::sync_all`] of its file. A crash keeps any prefix of a
//! file's changes since then, can cut the last write in two, and now and then leaves zeros to the end of a page
//! before later pages. So a file that was renamed without a sync can be empty under its new
//! name. A crash of the process alone loses unsynced changes too. A process that exits keeps them, even on a full
//! disk; only a failing disk can lose them then.
//!
//! A full or failing disk gives errors where tokio's files give them: a write returns early, and its error comes with the next
//! write or `flush` of that handle. A sync does not report it. So a durable write is `write_all`, `flush`, `sync_data`.
//! Under `disk_full` writes of data fail, and other changes of the same step with them. One that goes beyond the last page of its file
//! leaves the part that fits. Otherwise files can still be created, cut, synced,
//! renamed and removed. Under `fail_writes` every change fails.
//! A failed sync can lose the unsynced data of its own file. If later writes succeed, the lost part reads as zeros. As on Linux,
//! the next sync of each other open handle of the file fails too; clones count as one handle.
//! After `corrupt_disk` each file of that time fails to be read until it is
//! emptied, and its length can be wrong, even 0. One change of a name can be lost, so a file can be missing.
//!
//! Errors are those of Linux, with their `raw_os_error` if the simulation runs on Linux. A name has at most 255 bytes, and a path 4,095.
//!
//! # Limits
//!
//! Files are kept in memory, their holes too. Growing a file beyond 1 GiB gives `FileTooLarge`.
//! Links, permissions, times of files, `canonicalize`, `DirBuilder`, `File::from_std` and `into_std` are missing.
//!
//! These mistakes pass here, and can fail with tokio on Linux:
//!
//! | mistake | why it passes |
//! |---|---|
//! | no sync of the directory after a file is created or renamed, if another sync follows | names change in order, and the sync of any file makes them durable |
//! | no sync after [`File::set_len`] or a truncating open, if another sync follows | unless the file has unsynced writes, its length changes in order with the names |
//! | no sync of what is read after a restart | a crash of the process empties the page cache, so all that is read is durable |
//! | no `flush` before another handle or [`read`] uses the file | a write is visible at once |
//! | a file operation that is not cancel-safe, under `timeout` or in `select!` with a timer | only a sync takes over a millisecond |
//! | taking a cancelled [`write()`], [`copy`] or [`remove_dir_all`] for stopped | it stops, where tokio's thread finishes it |
//! | a path such as `missing/../file`, or removing `.` | `.` and `..` are resolved without a look at the disk |
//! | no handling of a full disk in [`create_dir`] | a directory needs no space |
//! | a `/` after the name of a file, or a [`copy`] of a file onto itself | the `/` is ignored; the file keeps its content, where Linux empties it |
//! | leaked handles, wrong permissions, a rename across mounts | there is one file system, without limits or permissions |

mod changes;
mod directory;
pub(crate) mod disk;
mod file;
mod journal;
mod page_cache;
pub(crate) mod record;
mod stat;
mod wait;

use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::path::Path;

pub use self::changes::{remove_file, rename};
pub use self::directory::{
    DirEntry, ReadDir, create_dir, create_dir_all, read_dir, remove_dir, remove_dir_all,
};
pub use self::file::{File, OpenOptions};
pub(crate) use self::record::Record;
pub use self::stat::{FileType, Metadata, metadata, try_exists};

use self::stat::{no_file, resolved};
use self::wait::on_thread;
use crate::context::system;

/// Reads a whole file.
///
/// # Errors
/// `NotFound`, `IsADirectory`, `NotADirectory`, or that of a corrupt disk.
pub async fn read(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    let path = resolved(path.as_ref())?;
    on_thread(|| {
        system(|system| {
            let file = system.disk.names.get(&path);
            let file = file.ok_or_else(|| no_file(&system.disk, &path))?;
            system.disk.content(*file).map(<[u8]>::to_vec)
        })
    })
    .await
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
    poll_fn(|cx| file.poll_write_result(cx)).await
}

/// Copies the content of a file; returns its length.
///
/// # Errors
/// `InvalidInput` if `from` is a directory, or as [`read`] and [`write()`].
pub async fn copy(from: impl AsRef<Path>, to: impl AsRef<Path>) -> io::Result<u64> {
    let content = read(from).await.map_err(|error| match error.kind() {
        ErrorKind::IsADirectory => {
            io::Error::new(ErrorKind::InvalidInput, "the source is no regular file")
        }
        _ => error,
    })?;
    write(to, &content).await?;
    Ok(content.len() as u64)
}
