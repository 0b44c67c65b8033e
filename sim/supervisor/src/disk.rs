//! What passes between a guest's files and its caller's disk.

use std::path::PathBuf;

/// A sync. Later ones of a [`Directory`](crate::Directory) have higher numbers.
pub type SyncId = u64;

/// What a guest has asked of its disk.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DiskAccess {
    /// It has written so many bytes to the cache of this file. A change of a name or a length has none.
    Write(PathBuf, u64),
    /// A [`DiskFault`] has refused a write to this file.
    RefusedWrite(PathBuf),
    /// A thread waits for the sync of this file or directory, until [`Guest::end_syncs`](crate::Guest::end_syncs).
    Sync(PathBuf, SyncId),
    /// It has given a file this name.
    Rename(PathBuf),
    /// The kernel writes to the disk unasked. That is a sync for which no thread waits.
    WriteBack(SyncId),
}

/// A state in which a disk refuses writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum DiskFault {
    /// What needs more space fails with `ENOSPC`. A write is short if a part of it has space.
    Full,
    /// Every write fails with `EIO`.
    Failing,
}

/// What damage does to a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Harm {
    /// One bit is inverted.
    FlippedBit,
    /// The file loses its end.
    Truncation,
}
