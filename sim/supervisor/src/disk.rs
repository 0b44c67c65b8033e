//! What passes between a guest's files and its caller's disk.

use std::ops::Range;
use std::path::PathBuf;

/// A sync. Later ones of a [`Directory`](crate::Directory) have higher numbers.
pub type SyncId = u64;

/// What a guest has asked of its disk.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DiskAccess {
    /// It has written so many bytes to the cache of this file. A change of a name or a length has none.
    Write(PathBuf, u64),
    /// A [`DiskFault`] has refused a write to this file, or a read.
    Refused(PathBuf),
    /// A thread waits for the sync of this file or directory, until [`Guest::end_syncs`](crate::Guest::end_syncs).
    Sync(PathBuf, SyncId),
    /// It has given a file this name.
    Rename(PathBuf),
    /// The kernel writes to the disk unasked. That is a sync for which no thread waits.
    WriteBack(SyncId),
}

/// A state in which a disk refuses writes or reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum DiskFault {
    /// What needs more space fails with `ENOSPC`. A write is short if a part of it has space.
    Full,
    /// Every write fails with `EIO`.
    Failing,
    /// Every read fails with `EIO`.
    FailingReads,
}

/// What damage does to a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Harm {
    /// One bit is inverted.
    FlippedBit,
    /// The file loses its end.
    Truncation,
}

/// What has happened to a file, for a trace: see [`Directory::keep_story`](crate::Directory::keep_story).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FileEvent {
    /// A file or a link has got this new name.
    Create(PathBuf),
    /// The same for a directory.
    CreateFolder(PathBuf),
    /// This name is gone.
    Remove(PathBuf),
    /// From, and to.
    Rename(PathBuf, PathBuf),
    /// These bytes were written to the cache, by one call or by several in a row.
    Write(PathBuf, Range<u64>),
    /// These bytes have become zeros.
    Punch(PathBuf, Range<u64>),
    /// The file has got this size.
    Resize(PathBuf, u64),
    /// A sync of this file or directory has begun.
    Sync(PathBuf),
    /// The kernel has begun to write unasked.
    WriteBack,
    /// A power loss has changed what is at this path.
    Loss(PathBuf, Loss),
}

/// What a power loss has done at a path. A size of `None` stands for a directory or a link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Loss {
    /// What was there, with this size, is not.
    Name(Option<u64>, Unsynced),
    /// What was there has this former name again.
    Rename(PathBuf, Unsynced),
    /// What was there, with this size, has given way to what it had replaced.
    Replacement(Option<u64>, Unsynced),
    /// What was removed or replaced there is back, with this size.
    Removal(Option<u64>),
    /// The file had the first length, and has the second.
    Length([u64; 2], Unsynced),
    /// From this offset on, so many of the bytes that the file still has are others.
    Bytes(u64, u64, Unsynced),
}

/// Why something was not on the disk. For a name that is about the sync of its directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unsynced {
    /// No sync had begun since the change.
    Never,
    /// A sync had not reached the disk. It need not have covered all.
    UnderWay,
    /// A sync had failed.
    Failed,
}

/// A file as its guest sees it, and as the disk has it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FileState {
    /// Its path in the guest.
    pub path: PathBuf,
    /// None if the guest has removed it.
    pub size: Option<u64>,
    /// None if the disk lacks its name.
    pub durable_size: Option<u64>,
    /// Whether the disk has an earlier file under this name.
    pub is_replaced: bool,
    /// How many bytes differ within both sizes, if not.
    pub changed_bytes: u64,
}
