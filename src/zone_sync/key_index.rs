//! Index of a zone: the position of each key's record, in the order of the keys.
//!
//! Workloads count their keys from zero, so most keys can be looked up in an array, without a search. The array reaches only as
//! far as the keys are dense, since a scan reads its empty slots too: with a fixed one of 2^20 slots, sweeps take several times as
//! long. The keys beyond it, such as the counters of a request limit, are searched in [`SparseIndex`].

use std::fmt;
use std::hash::{Hash, Hasher};

use netsplit::kv::Key;

use super::range_digest::MAX_KEY;
use super::sparse_index::SparseIndex;

/// Number of keys that have a slot however few of them are present.
const MIN_SLOTS: usize = 2048;
/// Keys are dense up to a key if at least one in this many is present.
const SPREAD: usize = 8;
/// Least number of changes from one choice of the limit to the next.
const MIN_CHANGES: usize = 1024;
/// Content of the slot of an absent key. It is no position: a zone holds fewer records.
const ABSENT: u32 = u32::MAX;

/// Ordered map from keys to positions. It compares, hashes and prints by its entries, wherever they are kept.
#[derive(Clone)]
pub(super) struct KeyIndex {
    /// Positions of the keys below `limit`, by key. It ends at the largest one that was inserted.
    slots: Vec<u32>,
    /// First key that has no slot.
    limit: usize,
    /// Positions of the keys from `limit` on.
    sparse: SparseIndex,
    len: usize,
    /// Number of removals, and of insertions beyond the limit, until the limit is chosen again.
    changes_left: usize,
}

impl KeyIndex {
    pub(super) fn new() -> KeyIndex {
        KeyIndex {
            slots: Vec::new(),
            limit: MIN_SLOTS,
            sparse: SparseIndex::default(),
            len: 0,
            changes_left: MIN_CHANGES,
        }
    }

    #[inline]
    pub(super) fn get(&self, key: Key) -> Option<u32> {
        match self.slots.get(key.0 as usize) {
            Some(&ABSENT) => None,
            Some(&position) => Some(position),
            None => self.sparse.get(key),
        }
    }

    /// The position of a key. An absent key gets the position `new`, which no other key has.
    #[inline(always)]
    pub(super) fn get_or_insert(&mut self, key: Key, new: u32) -> u32 {
        if let Some(&position) = self.slots.get(key.0 as usize)
            && position != ABSENT
        {
            return position;
        }
        if (key.0 as usize) < self.limit {
            *self.slot(key) = new;
            self.len += 1;
            return new;
        }
        if let Some(position) = self.sparse.insert_if_absent(key, new) {
            return position;
        }
        self.len += 1;
        self.count_change();
        new
    }

    /// Changes the position of a key that is present.
    pub(super) fn relocate(&mut self, key: Key, position: u32) {
        match self.slots.get_mut(key.0 as usize) {
            Some(slot) => *slot = position,
            None => self.sparse.relocate(key, position),
        }
    }

    /// Removes a key, and returns its position.
    pub(super) fn remove(&mut self, key: Key) -> Option<u32> {
        let position = match self.slots.get_mut(key.0 as usize) {
            Some(&mut ABSENT) => return None,
            Some(slot) => std::mem::replace(slot, ABSENT),
            None => self.sparse.remove(key)?,
        };
        self.len -= 1;
        self.count_change();
        Some(position)
    }

    /// Entries after `after` (`None`: from the first key on) up to `upto`, inclusive, in key order.
    pub(super) fn range(&self, after: Option<Key>, upto: Key) -> impl Iterator<Item = (Key, u32)> {
        let start = after.map_or(0, |key| (key.0 as usize).saturating_add(1));
        let end = (upto.0 as usize).saturating_add(1).min(self.slots.len());
        let slots = self.slots.get(start..end).unwrap_or_default();
        let dense = (start..end).zip(slots).filter(|(_, slot)| **slot != ABSENT);
        let sparse = self.sparse.after(after);
        dense
            .map(|(key, position)| (Key(key as u32), *position))
            .chain(sparse.take_while(move |(key, _)| *key <= upto))
    }

    fn iter(&self) -> impl Iterator<Item = (Key, u32)> {
        self.range(None, MAX_KEY)
    }

    /// Slot of a key below the limit.
    #[inline]
    fn slot(&mut self, key: Key) -> &mut u32 {
        let number = key.0 as usize;
        if number >= self.slots.len() {
            self.slots.resize(number + 1, ABSENT);
        }
        &mut self.slots[number]
    }

    #[inline]
    fn count_change(&mut self) {
        self.changes_left -= 1;
        if self.changes_left == 0 {
            self.choose_limit();
        }
    }

    /// Moves the limit to the power of two behind the dense keys. This takes time linear in the keys, so it is done again only
    /// when a quarter of them have changed.
    #[cold]
    fn choose_limit(&mut self) {
        self.changes_left = MIN_CHANGES.max(self.len / 4);
        let reach = Key(u32::try_from(SPREAD * self.len).unwrap_or(u32::MAX));
        let keys = self.range(None, reach).map(|(key, _)| key.0 as usize);
        let dense = keys.zip(1..).filter(|(key, count)| *key < SPREAD * count);
        let end = dense.last().map_or(0, |(key, _)| key + 1);
        let limit = end.next_power_of_two().max(MIN_SLOTS);
        if limit == self.limit {
            return;
        }
        let mut moved = KeyIndex {
            slots: Vec::new(),
            limit,
            sparse: SparseIndex::default(),
            ..*self
        };
        self.iter().for_each(|(key, position)| {
            if (key.0 as usize) < limit {
                *moved.slot(key) = position;
            } else {
                moved.sparse.insert_if_absent(key, position);
            }
        });
        *self = moved;
    }
}

impl PartialEq for KeyIndex {
    fn eq(&self, other: &KeyIndex) -> bool {
        self.iter().eq(other.iter())
    }
}

impl Eq for KeyIndex {}

impl Hash for KeyIndex {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.len.hash(state);
        self.iter().for_each(|entry| entry.hash(state));
    }
}

impl fmt::Debug for KeyIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use netsplit::hash::mix;
    use proptest::prelude::*;

    use super::*;

    /// An index, and the simple map that it must equal.
    struct Both {
        index: KeyIndex,
        simple: BTreeMap<Key, u32>,
        positions: std::ops::RangeFrom<u32>,
    }

    #[derive(Clone, Copy, Debug)]
    enum Change {
        Insert,
        Relocate,
        Remove,
    }

    impl Both {
        fn new() -> Both {
            Both {
                index: KeyIndex::new(),
                simple: BTreeMap::new(),
                positions: 0..,
            }
        }

        fn change(&mut self, change: Change, keys: impl Iterator<Item = u32>) {
            let Both { index, simple, .. } = self;
            for (key, new) in keys.map(Key).zip(&mut self.positions) {
                match change {
                    Change::Insert => {
                        let expected = *simple.entry(key).or_insert(new);
                        assert_eq!(index.get_or_insert(key, new), expected);
                    }
                    Change::Relocate => {
                        if let Some(position) = simple.get_mut(&key) {
                            *position = new;
                            index.relocate(key, new);
                        }
                    }
                    Change::Remove => assert_eq!(index.remove(key), simple.remove(&key)),
                }
                for key in [key, Key(key.0 ^ 1)] {
                    assert_eq!(index.get(key), simple.get(&key).copied());
                }
            }
            assert_eq!(index.len, simple.len());
            assert!(index.iter().eq(simple.clone()));
        }
    }

    fn hashed(index: &KeyIndex) -> u64 {
        struct Mixer(u64);

        impl Hasher for Mixer {
            fn write(&mut self, bytes: &[u8]) {
                for byte in bytes {
                    self.0 = mix(self.0 ^ u64::from(*byte));
                }
            }

            fn finish(&self) -> u64 {
                self.0
            }
        }

        let mut mixer = Mixer(0);
        index.hash(&mut mixer);
        mixer.finish()
    }

    /// Keys around the least limit, among those that can become dense, at the largest key, and anywhere.
    fn any_key() -> impl Strategy<Value = u32> {
        prop_oneof![
            0..3_u32,
            2046..2050_u32,
            0..20_000_u32,
            u32::MAX - 2..,
            any::<u32>()
        ]
    }

    /// First key, distance and number of keys: dense, nearly dense, sparse and scattered ones, rising and falling.
    fn any_run() -> impl Strategy<Value = (u32, i32, u32)> {
        let distances = vec![1, 1, -1, 3, 8, -9, 1024, 0x61c8_8647];
        (any_key(), prop::sample::select(distances), 1..3_000_u32)
    }

    proptest! {
        #[test]
        fn key_index_equals_ordered_map(
            runs in prop::collection::vec(any_run(), 1..4),
            steps in prop::collection::vec((0..4_usize, any::<prop::sample::Index>(), any_key(), any_key()), 1..8),
        ) {
            let mut both = Both::new();
            for (change, run, after, upto) in steps {
                let change = [Change::Insert, Change::Insert, Change::Relocate, Change::Remove][change];
                let (first, distance, count) = *run.get(&runs);
                let key = |number: u32| first.wrapping_add(number.wrapping_mul(distance as u32));
                both.change(change, (0..count).map(key));
                let expected = both.simple.iter().filter(|(key, _)| after < key.0 && key.0 <= upto);
                let found = both.index.range(Some(Key(after)), Key(upto));
                prop_assert!(found.eq(expected.map(|(key, position)| (*key, *position))));
            }
        }
    }

    #[test]
    fn slots_grow_and_shrink_with_the_dense_keys() {
        let mut both = Both::new();
        both.change(Change::Insert, (0..20_000).rev());
        assert_eq!(both.index.slots.len(), 20_000);
        both.change(Change::Remove, 0..19_990);
        assert!(both.index.slots.len() <= MIN_SLOTS);
    }

    #[test]
    fn sparse_keys_get_no_more_slots() {
        let mut both = Both::new();
        both.change(Change::Insert, (0..20_000).map(|key| key << 10));
        assert!(both.index.slots.len() <= MIN_SLOTS);
    }

    #[test]
    fn indexes_with_different_limits_compare_by_entries() {
        let mut wide = Both::new();
        wide.change(Change::Insert, 0..4_000);
        wide.change(Change::Remove, 0..100);
        let mut narrow = KeyIndex::new();
        narrow.changes_left = usize::MAX;
        for (key, position) in wide.index.iter() {
            narrow.get_or_insert(key, position);
        }
        assert!(narrow.limit < wide.index.limit);
        assert_eq!(narrow, wide.index);
        assert_eq!(hashed(&narrow), hashed(&wide.index));
        narrow.relocate(Key(3_000), 7);
        assert_ne!(narrow, wide.index);
        assert_ne!(hashed(&narrow), hashed(&wide.index));
    }
}
