//! Sorting that compiles to little code.
//!
//! `sort_by_key` and `sort_unstable_by_key` compile a whole sort for each call in the source, 5 to 10 kB. `sort_by_cached_key`
//! sorts pairs of key and index, so all calls with one type of key share theirs.

/// Stable sort by an integer key.
pub trait SortByNumber<T> {
    /// Sorts in ascending order of the key. Takes no memory if the items are in order already, as most of a history is.
    fn sort_by_number(&mut self, key: impl Fn(&T) -> u64);
}

impl<T> SortByNumber<T> for [T] {
    fn sort_by_number(&mut self, key: impl Fn(&T) -> u64) {
        if !self.is_sorted_by_key(&key) {
            self.sort_by_cached_key(key);
        }
    }
}
