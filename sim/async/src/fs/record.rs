//! Records on disk: the changes of the file system, in order.

use std::fmt;
use std::path::PathBuf;

use bytes::Bytes;
use netsplit::Size;

use crate::message::Preview;

/// Steps that changed or synced files, numbered from 1.
pub(crate) type Batch = u64;

/// Number of a file, which it keeps when it is renamed.
pub(crate) type FileId = u64;

/// Number of the changes that a file has in the page cache, from one sync to the next.
pub(crate) type DirtyId = u64;

/// A change of the file system. A crash keeps any prefix of those that no sync has covered.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Record {
    /// A new, empty file takes this name.
    Create {
        /// Name.
        path: PathBuf,
        /// File.
        file: FileId,
    },
    /// A new, empty directory takes this name.
    CreateDirectory {
        /// Name.
        path: PathBuf,
    },
    /// Bytes are written.
    Write {
        /// File.
        file: FileId,
        /// Place of the first byte.
        at: u64,
        /// Bytes.
        data: Bytes,
    },
    /// A file is cut, or filled with zeros.
    SetLength {
        /// File.
        file: FileId,
        /// Its new length.
        length: u64,
    },
    /// A file or directory gets another name, and replaces the one of that name.
    Rename {
        /// Old name.
        from: PathBuf,
        /// New name.
        to: PathBuf,
    },
    /// The name of a file or of an empty directory is removed.
    Remove {
        /// Name.
        path: PathBuf,
    },
    /// A change of a file's content stays in the page cache. It is lost unless a [`Record::WriteBack`] of its number follows.
    Cached {
        /// Number that it shares with the following changes of the file.
        dirty: DirtyId,
        /// The change.
        change: Box<Record>,
    },
    /// The changes of a file leave the page cache.
    WriteBack {
        /// File.
        file: FileId,
        /// Their number.
        dirty: DirtyId,
    },
    /// Space is reserved for the following records of a step, so that a full disk rejects all of them or none.
    Reserve,
    /// A file cannot be read until it is emptied, since a corrupt record may have belonged to it.
    Damaged {
        /// File.
        file: FileId,
    },
    /// A record that stays when the log is replaced. It takes no new space.
    Kept(Box<Record>),
}

impl Record {
    /// The record itself, or the one that it keeps.
    pub(crate) fn original(&self) -> &Record {
        match self {
            Record::Kept(record) => record,
            record => record,
        }
    }

    /// File and number of a change that stays in the page cache.
    pub(crate) fn cached(&self) -> Option<(FileId, DirtyId)> {
        let Record::Cached { dirty, change } = self else {
            return None;
        };
        match **change {
            Record::Write { file, .. }
            | Record::SetLength { file, .. }
            | Record::Damaged { file } => Some((file, *dirty)),
            _ => None,
        }
    }

    /// Whether a full disk rejects it. Names and lengths of files need no data blocks.
    pub(crate) fn needs_space(&self) -> bool {
        match self {
            Record::Write { .. } | Record::Reserve => true,
            Record::Cached { change, .. } => change.needs_space(),
            _ => false,
        }
    }
}

impl Size for Record {
    /// With 16 bytes for what the file system notes of a change.
    fn size(&self) -> usize {
        match self {
            Record::Write { data, .. } => 16 + data.len(),
            Record::Cached { change, .. } => change.size(),
            Record::WriteBack { .. } | Record::Reserve | Record::Kept(_) => 0,
            _ => 16,
        }
    }
}

impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Record::Create { path, file } => write!(f, "create {} as file {file}", path.display()),
            Record::CreateDirectory { path } => write!(f, "create directory {}", path.display()),
            Record::Write { file, at, data } => write!(f, "file {file} at {at}: {}", Preview(data)),
            Record::SetLength { file, length } => write!(f, "file {file} has length {length}"),
            Record::Rename { from, to } => {
                write!(f, "rename {} to {}", from.display(), to.display())
            }
            Record::Remove { path } => write!(f, "remove {}", path.display()),
            Record::Cached { change, .. } => write!(
                f,
                "{change}, to the page cache: lost without a sync of this file"
            ),
            Record::WriteBack { file, .. } => write!(f, "file {file} from the page cache"),
            Record::Reserve => f.write_str("a reservation of space"),
            Record::Damaged { file } => write!(f, "file {file} is unreadable"),
            Record::Kept(record) => record.fmt(f),
        }
    }
}
