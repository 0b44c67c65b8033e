//! Ordered map: a sorted vector, which is split into chunks when it grows.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::hint::select_unpredictable;
use std::ops::{Bound, Index, RangeBounds};
use std::vec;

use super::{Iter, IterMut, Keys, Values, ValuesMut};

/// Capacity of a chunk. An insertion moves half a chunk on average, and a search in a million entries reads the first key of
/// more than ten chunks, so both larger and smaller ones are slower.
const CHUNK: usize = 128;

/// Ordered map with the interface of [`BTreeMap`](std::collections::BTreeMap), as far as it is used.
#[derive(Clone)]
pub struct SortedMap<K, V> {
    /// Chunk of the smallest keys, and the only one of most maps.
    first: Vec<(K, V)>,
    /// Chunks of the larger keys, none of them empty.
    rest: Vec<Vec<(K, V)>>,
}

// No closures and no iterator adapters in here: each of them would be compiled once more for every type of map.

impl<K, V> SortedMap<K, V> {
    /// Creates an empty map, without an allocation.
    pub const fn new() -> SortedMap<K, V> {
        SortedMap {
            first: Vec::new(),
            rest: Vec::new(),
        }
    }

    /// Whether the map has no entries.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.first.is_empty() && self.rest.is_empty()
    }

    /// Number of entries. Takes time for each chunk.
    pub fn len(&self) -> usize {
        let mut len = self.first.len();
        for chunk in &self.rest {
            len += chunk.len();
        }
        len
    }

    /// Removes all entries.
    #[inline]
    pub fn clear(&mut self) {
        *self = SortedMap::new();
    }

    /// Iterates over the entries, in the order of the keys.
    pub fn iter(&self) -> Iter<'_, K, V> {
        Iter {
            front: &self.first,
            rest: &self.rest,
            back: &[],
        }
    }

    /// Iterates over the entries, with mutable values.
    pub fn iter_mut(&mut self) -> IterMut<'_, K, V> {
        IterMut {
            front: self.first.iter_mut(),
            rest: self.rest.iter_mut(),
        }
    }

    /// Iterates over the keys, in order.
    #[inline]
    pub fn keys(&self) -> Keys<'_, K, V> {
        Keys(self.iter())
    }

    /// Iterates over the values, in the order of their keys.
    #[inline]
    pub fn values(&self) -> Values<'_, K, V> {
        Values(self.iter())
    }

    /// Iterates over the mutable values, in the order of their keys.
    #[inline]
    pub fn values_mut(&mut self) -> ValuesMut<'_, K, V> {
        ValuesMut(self.iter_mut())
    }

    /// Turns the map into its values, in the order of their keys.
    #[inline]
    pub fn into_values(self) -> impl Iterator<Item = V> {
        self.into_iter().map(|(_, value)| value)
    }

    /// The entry with the smallest key.
    #[inline]
    pub fn first_key_value(&self) -> Option<(&K, &V)> {
        self.iter().next()
    }

    /// Removes the entry with the smallest key.
    pub fn pop_first(&mut self) -> Option<(K, V)> {
        if self.is_empty() {
            return None;
        }
        Some(self.take(usize::from(self.first.is_empty()), 0))
    }

    /// Removes the entry with the largest key.
    pub fn pop_last(&mut self) -> Option<(K, V)> {
        let last = self.rest.len();
        let len = self.chunk(last).len();
        if len == 0 {
            return None;
        }
        Some(self.take(last, len - 1))
    }

    /// Removes the entries that `keep` refuses. It is asked in the order of the keys.
    pub fn retain(&mut self, mut keep: impl FnMut(&K, &mut V) -> bool) {
        let mut keep = |(key, value): &mut (K, V)| keep(key, value);
        retain(&mut self.first, &mut keep);
        retain(&mut self.rest, &mut |chunk| {
            retain(chunk, &mut keep);
            !chunk.is_empty()
        });
    }

    fn chunk(&self, number: usize) -> &Vec<(K, V)> {
        if number == 0 {
            &self.first
        } else {
            &self.rest[number - 1]
        }
    }

    fn chunk_mut(&mut self, number: usize) -> &mut Vec<(K, V)> {
        if number == 0 {
            &mut self.first
        } else {
            &mut self.rest[number - 1]
        }
    }

    /// Removes the entry at a place in a chunk.
    fn take(&mut self, number: usize, at: usize) -> (K, V) {
        let chunk = self.chunk_mut(number);
        let entry = chunk.remove(at);
        if chunk.is_empty() && number > 0 {
            self.rest.remove(number - 1);
        }
        entry
    }
}

/// Keeps the items that `keep` accepts, in their order. `Vec::retain_mut` has three times the code, to survive a panic in `keep`.
fn retain<T>(items: &mut Vec<T>, keep: &mut impl FnMut(&mut T) -> bool) {
    let (mut at, mut kept) = (0, 0);
    while at < items.len() {
        if keep(&mut items[at]) {
            if kept < at {
                items.swap(kept, at);
            }
            kept += 1;
        }
        at += 1;
    }
    items.truncate(kept);
}

impl<K: Ord, V> SortedMap<K, V> {
    /// The value of a key.
    #[inline]
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let chunk = self.chunk(self.chunk_of(key));
        let (at, found) = search(chunk, key);
        if found { Some(&chunk[at].1) } else { None }
    }

    /// The mutable value of a key.
    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let number = self.chunk_of(key);
        let chunk = self.chunk_mut(number);
        let (at, found) = search(chunk, key);
        if found { Some(&mut chunk[at].1) } else { None }
    }

    /// Whether the map has an entry with a key.
    #[inline]
    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        search(self.chunk(self.chunk_of(key)), key).1
    }

    /// Sets the value of a key, and returns the one that it had.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.entry(key).0 {
            Ok(before) => Some(std::mem::replace(before, value)),
            Err(vacant) => {
                vacant.insert(value);
                None
            }
        }
    }

    /// Removes the entry of a key, and returns its value.
    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let number = self.chunk_of(key);
        let (at, found) = search(self.chunk(number), key);
        if found {
            Some(self.take(number, at).1)
        } else {
            None
        }
    }

    /// The place of a key, for its value to be read or inserted.
    pub fn entry(&mut self, key: K) -> Entry<'_, K, V> {
        let number = self.make_room(&key);
        let chunk = self.chunk_mut(number);
        let (at, found) = search(chunk, &key);
        if found {
            Entry(Ok(&mut chunk[at].1))
        } else {
            Entry(Err(Vacant { chunk, at, key }))
        }
    }

    /// The chunk in which to insert a key. A full one is split before.
    fn make_room(&mut self, key: &K) -> usize {
        let number = self.chunk_of(key);
        let chunk = self.chunk_mut(number);
        if chunk.len() < CHUNK {
            return number;
        }
        // Keys often rise, at least those with the same beginning. A split behind the highest leaves full chunks.
        let (at, _) = search(chunk, key);
        let tail = chunk.split_off(at.clamp(CHUNK / 2, CHUNK - 1));
        self.rest.insert(number, tail);
        self.chunk_of(key)
    }

    /// Iterates over the entries whose keys are in a range.
    pub fn range(&self, range: impl RangeBounds<K>) -> Iter<'_, K, V> {
        let (from, start) = match range.start_bound() {
            Bound::Included(key) => self.place(key, false),
            Bound::Excluded(key) => self.place(key, true),
            Bound::Unbounded => (0, 0),
        };
        let (to, end) = match range.end_bound() {
            Bound::Included(key) => self.place(key, true),
            Bound::Excluded(key) => self.place(key, false),
            Bound::Unbounded => (self.rest.len(), self.chunk(self.rest.len()).len()),
        };
        if from == to {
            return Iter {
                front: &self.chunk(from)[start..end],
                rest: &[],
                back: &[],
            };
        }
        Iter {
            front: &self.chunk(from)[start..],
            rest: &self.rest[from..to - 1],
            back: &self.chunk(to)[..end],
        }
    }

    /// The chunk and the place in it at which a key stands or would stand, or the place behind that key.
    #[inline]
    fn place(&self, key: &K, is_behind: bool) -> (usize, usize) {
        let number = self.chunk_of(key);
        let (at, found) = search(self.chunk(number), key);
        (number, at + usize::from(found && is_behind))
    }

    /// The chunk in which a key stands or would stand.
    fn chunk_of<Q: Ord + ?Sized>(&self, key: &Q) -> usize
    where
        K: Borrow<Q>,
    {
        let (mut low, mut high) = (0, self.rest.len());
        while low < high {
            let middle = (low + high) / 2;
            if self.rest[middle][0].0.borrow() <= key {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        low
    }
}

/// Binary search: the place of a key, or the one at which to insert it, and whether the key is there. No branch of the loop depends
/// on a key, since the processor would guess half of them wrong.
fn search<K: Borrow<Q>, V, Q: Ord + ?Sized>(chunk: &[(K, V)], key: &Q) -> (usize, bool) {
    let (mut low, mut len) = (0, chunk.len());
    if len == 0 {
        return (0, false);
    }
    while len > 1 {
        let middle = low + len / 2;
        low = select_unpredictable(chunk[middle].0.borrow() > key, low, middle);
        len -= len / 2;
    }
    let order = chunk[low].0.borrow().cmp(key);
    (low + usize::from(order.is_lt()), order.is_eq())
}

/// Place of a key in a [`SortedMap`], with its value if it has one.
pub struct Entry<'a, K, V>(Result<&'a mut V, Vacant<'a, K, V>>);

struct Vacant<'a, K, V> {
    chunk: &'a mut Vec<(K, V)>,
    at: usize,
    key: K,
}

impl<'a, K, V> Vacant<'a, K, V> {
    #[inline]
    fn insert(self, value: V) -> &'a mut V {
        &mut self.chunk.insert_mut(self.at, (self.key, value)).1
    }
}

impl<'a, K, V> Entry<'a, K, V> {
    /// The value of the key, which is inserted if there is none.
    pub fn or_insert(self, value: V) -> &'a mut V {
        match self.0 {
            Ok(value) => value,
            Err(vacant) => vacant.insert(value),
        }
    }

    /// The value of the key, which is made and inserted if there is none.
    pub fn or_insert_with(self, value: impl FnOnce() -> V) -> &'a mut V {
        match self.0 {
            Ok(value) => value,
            Err(vacant) => vacant.insert(value()),
        }
    }

    /// The value of the key; the default one is inserted if there is none.
    pub fn or_default(self) -> &'a mut V
    where
        V: Default,
    {
        match self.0 {
            Ok(value) => value,
            Err(vacant) => vacant.insert(V::default()),
        }
    }
}

impl<K, V> IntoIterator for SortedMap<K, V> {
    type Item = (K, V);
    type IntoIter = vec::IntoIter<(K, V)>;

    fn into_iter(mut self) -> vec::IntoIter<(K, V)> {
        for chunk in &mut self.rest {
            self.first.append(chunk);
        }
        self.first.into_iter()
    }
}

impl<'a, K, V> IntoIterator for &'a SortedMap<K, V> {
    type Item = (&'a K, &'a V);
    type IntoIter = Iter<'a, K, V>;

    #[inline]
    fn into_iter(self) -> Iter<'a, K, V> {
        self.iter()
    }
}

impl<'a, K, V> IntoIterator for &'a mut SortedMap<K, V> {
    type Item = (&'a K, &'a mut V);
    type IntoIter = IterMut<'a, K, V>;

    #[inline]
    fn into_iter(self) -> IterMut<'a, K, V> {
        self.iter_mut()
    }
}

impl<K: Ord, V> Extend<(K, V)> for SortedMap<K, V> {
    #[inline]
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, entries: I) {
        for (key, value) in entries {
            self.insert(key, value);
        }
    }
}

impl<K: Ord, V> FromIterator<(K, V)> for SortedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> SortedMap<K, V> {
        let mut map = SortedMap::new();
        for (key, value) in entries {
            map.insert(key, value);
        }
        map
    }
}

impl<K: Ord, V, const N: usize> From<[(K, V); N]> for SortedMap<K, V> {
    #[inline]
    fn from(entries: [(K, V); N]) -> SortedMap<K, V> {
        entries.into_iter().collect()
    }
}

impl<K, V> Default for SortedMap<K, V> {
    #[inline]
    fn default() -> SortedMap<K, V> {
        SortedMap::new()
    }
}

impl<K: Ord + Borrow<Q>, V, Q: Ord + ?Sized> Index<&Q> for SortedMap<K, V> {
    type Output = V;

    #[inline]
    fn index(&self, key: &Q) -> &V {
        self.get(key).expect("the map has this key")
    }
}

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for SortedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self).finish()
    }
}

// Maps with the same entries are equal, whatever their chunks.

impl<K: PartialEq, V: PartialEq> PartialEq for SortedMap<K, V> {
    fn eq(&self, other: &SortedMap<K, V>) -> bool {
        let mut others = other.iter();
        for (key, value) in self {
            match others.next() {
                Some((other, its)) if key == other && value == its => {}
                _ => return false,
            }
        }
        others.next().is_none()
    }
}

impl<K: Eq, V: Eq> Eq for SortedMap<K, V> {}

impl<K: PartialOrd, V: PartialOrd> PartialOrd for SortedMap<K, V> {
    #[inline]
    fn partial_cmp(&self, other: &SortedMap<K, V>) -> Option<Ordering> {
        self.iter().partial_cmp(other)
    }
}

impl<K: Ord, V: Ord> Ord for SortedMap<K, V> {
    #[inline]
    fn cmp(&self, other: &SortedMap<K, V>) -> Ordering {
        self.iter().cmp(other)
    }
}

/// Equal maps have equal hashes, however they are split.
impl<K: Hash, V: Hash> Hash for SortedMap<K, V> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.len().hash(state);
        for (key, value) in self {
            key.hash(state);
            value.hash(state);
        }
    }
}
