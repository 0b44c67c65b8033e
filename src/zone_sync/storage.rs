//! State file: the key-value pairs that survive a restart.

use std::fmt;

use netsplit::SortedMap;
use netsplit::kv::Key;
use netsplit::process::{Damage, Size};
use netsplit_common::history_variable::HistoryVariable;

use super::record::Record;

/// Change in the state file.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum SavedChange {
    /// A key holds this record. The stamp is saved too, so that the TTL goes on counting and older records stay older.
    Set(Record),
    /// A key holds no record.
    Removed(Key),
}

/// Records of the state file that are not expired at `now`.
///
/// An unreadable change is skipped: no guarantee rests on the disk of one node, and peers have the record.
pub fn recover(disk: &[Result<SavedChange, Damage>], now: u64) -> Vec<Record> {
    let mut records = SortedMap::new();
    for change in disk.iter().flatten() {
        match change {
            SavedChange::Set(record) => {
                records.insert(record.key, *record);
            }
            SavedChange::Removed(key) => {
                records.remove(key);
            }
        }
    }
    records
        .into_values()
        .filter(|record| record.deadline() > now)
        .collect()
}

impl Size for SavedChange {
    fn size(&self) -> usize {
        match self {
            SavedChange::Set(record) => record.size_on_wire(),
            SavedChange::Removed(_) => 8,
        }
    }
}

impl fmt::Display for SavedChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SavedChange::Set(record) => write!(f, "{record}"),
            SavedChange::Removed(key) => write!(f, "nothing at {key}"),
        }
    }
}

/// Length of the state file. Changes are appended, and the file is rewritten when most of them are outdated.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct StateFile {
    changes: usize,
    /// Whether a change was appended since the last flush.
    is_dirty: bool,
    /// Whether the file was written since the last flush. Invariants read it.
    pub(super) is_unflushed: HistoryVariable<bool>,
    /// Whether the disk has reported a flush since the file was read or rewritten. Invariants read it.
    pub(super) is_confirmed: HistoryVariable<bool>,
    /// Number of rewrites since the file was read. Invariants read it.
    pub(super) rewrites: HistoryVariable<u32>,
}

impl StateFile {
    /// A flushed file with this number of changes.
    pub fn new(changes: usize) -> StateFile {
        StateFile {
            changes,
            is_dirty: false,
            is_unflushed: HistoryVariable(false),
            is_confirmed: HistoryVariable(false),
            rewrites: HistoryVariable(0),
        }
    }

    /// A file that was just written in place of this one.
    pub(super) fn rewritten(&self, changes: usize) -> StateFile {
        StateFile {
            rewrites: HistoryVariable(self.rewrites.0 + 1),
            is_unflushed: HistoryVariable(true),
            ..StateFile::new(changes)
        }
    }

    /// Number of changes in the file, flushed or not.
    pub(super) fn changes(&self) -> usize {
        self.changes
    }

    /// Counts an appended change.
    pub fn on_append(&mut self) {
        self.changes += 1;
        self.is_unflushed.0 = true;
        self.is_dirty = true;
    }

    /// Returns true if changes were appended since the last call. The caller flushes them.
    pub fn take_dirty(&mut self) -> bool {
        std::mem::take(&mut self.is_dirty)
    }

    /// Returns true if more than half of the file is outdated, given the number of stored records.
    pub fn needs_rewrite(&self, records: usize) -> bool {
        self.changes > 2 * records + 1000
    }
}
