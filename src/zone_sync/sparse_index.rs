//! Positions of keys that are too far apart for an array: a sorted list in chunks.
//!
//! [`SortedMap`](netsplit::SortedMap) finds a chunk by the first keys of the others, and each of those can miss the cache. Here
//! the bounds of the chunks are an array of their own, so a search reads one chunk only.

use netsplit::kv::Key;

/// Number of entries at which a chunk is split.
const CHUNK: usize = 64;

/// Ordered map from keys to positions.
#[derive(Clone, Default)]
pub(super) struct SparseIndex {
    /// Sorted entries. No chunk is empty.
    chunks: Vec<Vec<(Key, u32)>>,
    /// One bound between each two chunks: above the keys of the first, and not above those of the second.
    bounds: Vec<Key>,
}

impl SparseIndex {
    /// Number of the chunk for a key, and the key's place in it; `Err` has the place at which it would be inserted.
    #[inline]
    fn search(&self, key: Key) -> (usize, Result<usize, usize>) {
        let number = self.bounds.partition_point(|bound| *bound <= key);
        let place = match self.chunks.get(number) {
            Some(chunk) => chunk.binary_search_by_key(&key, |entry| entry.0),
            None => Err(0),
        };
        (number, place)
    }

    pub(super) fn get(&self, key: Key) -> Option<u32> {
        let (number, place) = self.search(key);
        place.ok().map(|place| self.chunks[number][place].1)
    }

    /// Inserts a key, unless it is present; then its position is returned, and stays.
    #[inline]
    pub(super) fn insert_if_absent(&mut self, key: Key, position: u32) -> Option<u32> {
        match self.search(key) {
            (number, Ok(place)) => Some(self.chunks[number][place].1),
            (number, Err(place)) => {
                self.insert_at(number, place, (key, position));
                None
            }
        }
    }

    #[inline(never)]
    fn insert_at(&mut self, number: usize, place: usize, entry: (Key, u32)) {
        if self.chunks.is_empty() {
            self.chunks.push(Vec::new());
        }
        let chunk = &mut self.chunks[number];
        chunk.insert(place, entry);
        if chunk.len() == CHUNK {
            let mut upper = Vec::with_capacity(CHUNK);
            upper.extend(chunk.drain(CHUNK / 2..));
            self.bounds.insert(number, upper[0].0);
            self.chunks.insert(number + 1, upper);
        }
    }

    /// Changes the position of a key that is present.
    pub(super) fn relocate(&mut self, key: Key, position: u32) {
        let (number, place) = self.search(key);
        let place = place.expect("a relocated key is present");
        self.chunks[number][place].1 = position;
    }

    /// Removes a key, and returns its position.
    pub(super) fn remove(&mut self, key: Key) -> Option<u32> {
        let (number, place) = self.search(key);
        let place = place.ok()?;
        let (_, position) = self.chunks[number].remove(place);
        if self.chunks[number].is_empty() {
            self.chunks.remove(number);
            if !self.bounds.is_empty() {
                self.bounds.remove(number.saturating_sub(1));
            }
        }
        Some(position)
    }

    /// Entries after a key (`None`: all), in key order.
    pub(super) fn after(&self, key: Option<Key>) -> impl Iterator<Item = (Key, u32)> {
        let (number, start) = match key.map(|key| self.search(key)) {
            None => (0, 0),
            Some((number, Ok(place))) => (number, place + 1),
            Some((number, Err(place))) => (number, place),
        };
        let mut chunks = self.chunks[number..].iter();
        let first = chunks.next().map_or(&[][..], |chunk| &chunk[start..]);
        first.iter().chain(chunks.flatten()).copied()
    }
}
