//! Ordered map from keys of a store to values, which finds a small key without a search.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::Bound::{Excluded, Unbounded};
use std::ops::Index;

use netsplit::SortedMap;
use netsplit::kv::Key;

/// Number of keys that have a place of their own. Workloads count their keys from zero, and most have fewer.
const DIRECT: u32 = 2048;

/// Ordered map from keys to values. It compares, hashes and prints as a [`SortedMap`] with the same entries does.
#[derive(Clone)]
pub struct KeyMap<V> {
    /// Values of the keys below [`DIRECT`], by key.
    small: Vec<Option<V>>,
    /// Number of values in `small`.
    small_len: usize,
    large: SortedMap<Key, V>,
}

impl<V> KeyMap<V> {
    /// The value of a key.
    #[inline]
    pub fn get(&self, key: Key) -> Option<&V> {
        match self.small.get(key.0 as usize) {
            Some(value) => value.as_ref(),
            None => self.large.get(&key),
        }
    }

    /// The mutable value of a key.
    #[inline]
    pub fn get_mut(&mut self, key: Key) -> Option<&mut V> {
        match self.small.get_mut(key.0 as usize) {
            Some(value) => value.as_mut(),
            None => self.large.get_mut(&key),
        }
    }

    /// The mutable value of a key, which `new` creates if there is none.
    #[inline]
    pub fn get_or_insert_with(&mut self, key: Key, new: impl FnOnce() -> V) -> &mut V {
        if key.0 < DIRECT {
            self.place(key).get_or_insert_with(new)
        } else {
            self.large.entry(key).or_insert_with(new)
        }
    }

    /// Sets the value of a key, and returns the one that it had.
    #[inline]
    pub fn insert(&mut self, key: Key, value: V) -> Option<V> {
        if key.0 < DIRECT {
            self.place(key).replace(value)
        } else {
            self.large.insert(key, value)
        }
    }

    /// Removes the entry of a key, and returns its value.
    pub fn remove(&mut self, key: Key) -> Option<V> {
        match self.small.get_mut(key.0 as usize) {
            Some(value) => value.take().inspect(|_| self.small_len -= 1),
            None => self.large.remove(&key),
        }
    }

    /// Place of a key below [`DIRECT`], which the caller fills.
    #[inline]
    fn place(&mut self, key: Key) -> &mut Option<V> {
        let at = key.0 as usize;
        if at >= self.small.len() {
            self.small.resize_with(at + 1, || None);
        }
        self.small_len += usize::from(self.small[at].is_none());
        &mut self.small[at]
    }

    /// Removes the entries whose keys `keep` refuses.
    pub fn retain(&mut self, mut keep: impl FnMut(Key) -> bool) {
        for (key, value) in (0..).map(Key).zip(&mut self.small) {
            self.small_len -= usize::from(value.take_if(|_| !keep(key)).is_some());
        }
        self.large.retain(|key, _| keep(*key));
    }

    /// Removes all entries.
    pub fn clear(&mut self) {
        self.small.clear();
        self.small_len = 0;
        self.large.clear();
    }

    /// Number of entries.
    pub fn len(&self) -> usize {
        self.small_len + self.large.len()
    }

    /// Whether the map has no entries.
    pub fn is_empty(&self) -> bool {
        self.small_len == 0 && self.large.is_empty()
    }

    /// Iterates over the entries, in the order of the keys.
    pub fn iter(&self) -> impl Iterator<Item = (Key, &V)> {
        self.after(None)
    }

    /// Iterates over the entries after a key (`None`: all), in the order of the keys.
    pub fn after(&self, key: Option<Key>) -> impl Iterator<Item = (Key, &V)> {
        let first = key.map_or(0, |key| key.0.saturating_add(1));
        let small = self.small.get(first as usize..).unwrap_or_default();
        let small = small.iter().zip(first..DIRECT);
        let small = small.filter_map(|(value, key)| Some((Key(key), value.as_ref()?)));
        let large = self
            .large
            .range((key.map_or(Unbounded, Excluded), Unbounded));
        small.chain(large.map(|(key, value)| (*key, value)))
    }

    /// Iterates over the keys, in order.
    pub fn keys(&self) -> impl Iterator<Item = Key> {
        self.iter().map(|(key, _)| key)
    }

    /// Iterates over the mutable values, in the order of their keys.
    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        let small = self.small.iter_mut().flatten();
        small.chain(self.large.values_mut())
    }
}

impl<V> Default for KeyMap<V> {
    fn default() -> KeyMap<V> {
        KeyMap {
            small: Vec::new(),
            small_len: 0,
            large: SortedMap::new(),
        }
    }
}

impl<V> Index<&Key> for KeyMap<V> {
    type Output = V;

    fn index(&self, key: &Key) -> &V {
        self.get(*key).expect("the map has the key")
    }
}

impl<V: PartialEq> PartialEq for KeyMap<V> {
    fn eq(&self, other: &KeyMap<V>) -> bool {
        self.iter().eq(other.iter())
    }
}

impl<V: Eq> Eq for KeyMap<V> {}

impl<V: Hash> Hash for KeyMap<V> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.len().hash(state);
        self.iter().for_each(|entry| entry.hash(state));
    }
}

impl<V: fmt::Debug> fmt::Debug for KeyMap<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// The bytes that a value hashes.
    fn hashed(value: &impl Hash) -> Vec<u8> {
        struct Bytes(Vec<u8>);

        impl Hasher for Bytes {
            fn write(&mut self, bytes: &[u8]) {
                self.0.extend(bytes);
            }

            fn finish(&self) -> u64 {
                0
            }
        }

        let mut bytes = Bytes(Vec::new());
        value.hash(&mut bytes);
        bytes.0
    }

    /// Keys at both ends of the direct places, and beyond them.
    fn keys() -> impl Strategy<Value = Key> {
        prop_oneof![0..4_u32, DIRECT - 2..DIRECT + 2, Just(u32::MAX)].prop_map(Key)
    }

    proptest! {
        #[test]
        fn key_map_equals_sorted_map(steps in prop::collection::vec((0..5, keys(), any::<u8>()), 0..40)) {
            let (mut map, mut simple) = (KeyMap::default(), SortedMap::new());
            for (step, key, value) in steps {
                match step {
                    0 => prop_assert_eq!(map.insert(key, value), simple.insert(key, value)),
                    1 => prop_assert_eq!(map.get_or_insert_with(key, || value), simple.entry(key).or_insert(value)),
                    2 => prop_assert_eq!(map.get_mut(key), simple.get_mut(&key)),
                    3 => prop_assert_eq!(map.remove(key), simple.remove(&key)),
                    _ => {
                        map.retain(|other| other != key);
                        simple.remove(&key);
                    }
                }
                prop_assert_eq!(map.get(key), simple.get(&key));
                let after = simple.iter().filter(|(other, _)| **other > key);
                prop_assert!(map.after(Some(key)).eq(after.map(|(key, value)| (*key, value))));
                prop_assert_eq!((map.len(), map.is_empty()), (simple.len(), simple.is_empty()));
                prop_assert!(map.values_mut().eq(simple.values_mut()));
                prop_assert_eq!(format!("{map:?}"), format!("{simple:?}"));
                prop_assert_eq!(hashed(&map), hashed(&simple));
                let mut rebuilt = KeyMap::default();
                for (key, value) in &simple {
                    rebuilt.insert(*key, *value);
                }
                prop_assert_eq!(&map, &rebuilt);
            }
        }
    }
}
