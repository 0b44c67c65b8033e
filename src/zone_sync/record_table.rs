//! Table of the records of a zone: a dense array with a small index.

use netsplit::kv::Key;

use super::key_index::KeyIndex;
use super::record::Record;

/// Record with its position in the change log.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Entry {
    pub(super) record: Record,
    /// Version of its pending change; 0 without one.
    pub(super) version: u64,
}

/// Records of a zone by key.
///
/// A map of whole records is large, and each step of a search in it misses the cache. An index of positions is small, and
/// the record that it leads to is read once.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct RecordTable {
    /// Position of each key's entry. Invariant: it has exactly the keys of the entries.
    index: KeyIndex,
    entries: Vec<Entry>,
}

impl RecordTable {
    pub(super) fn new() -> RecordTable {
        RecordTable {
            index: KeyIndex::new(),
            entries: Vec::new(),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    #[inline]
    pub(super) fn get(&self, key: Key) -> Option<&Entry> {
        let position = self.index.get(key)?;
        Some(&self.entries[position as usize])
    }

    pub(super) fn get_mut(&mut self, key: Key) -> Option<&mut Entry> {
        let position = self.index.get(key)?;
        Some(&mut self.entries[position as usize])
    }

    /// The entry of the record's key, and true if it existed. A new entry holds the record, without a pending change.
    #[inline(always)]
    pub(super) fn get_or_insert(&mut self, record: Record) -> (&mut Entry, bool) {
        let next = self.entries.len();
        // The cast is lossless: a zone holds fewer than 2^32 keys.
        let position = self.index.get_or_insert(record.key, next as u32) as usize;
        let existed = position < next;
        if !existed {
            self.entries.push(Entry { record, version: 0 });
        }
        (&mut self.entries[position], existed)
    }

    pub(super) fn remove(&mut self, key: Key) -> Option<Entry> {
        let position = self.index.remove(key)?;
        let entry = self.entries.swap_remove(position as usize);
        if let Some(moved) = self.entries.get(position as usize) {
            self.index.relocate(moved.record.key, position);
        }
        Some(entry)
    }

    /// All records, in arbitrary order.
    pub(super) fn records(&self) -> impl Iterator<Item = &Record> {
        self.entries.iter().map(|entry| &entry.record)
    }

    /// Records after `after` (`None`: from the first key on) up to `upto`, inclusive, in key order.
    pub(super) fn range(&self, after: Option<Key>, upto: Key) -> impl Iterator<Item = &Record> {
        let range = self.index.range(after, upto);
        range.map(|(_, position)| &self.entries[position as usize].record)
    }
}
