//! Ordered set: a map without values.

use std::borrow::Borrow;
use std::fmt;
use std::iter::Map;
use std::vec;

use super::{Keys, SortedMap};

/// Ordered set with the interface of [`BTreeSet`](std::collections::BTreeSet), as far as it is used.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SortedSet<K> {
    map: SortedMap<K, ()>,
}

impl<K: Ord> SortedSet<K> {
    /// Creates an empty set, without an allocation.
    #[inline]
    pub const fn new() -> SortedSet<K> {
        SortedSet {
            map: SortedMap::new(),
        }
    }

    /// Whether the set has no elements.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.map.is_empty()
    }

    /// Number of elements. Takes time for each chunk.
    #[inline]
    pub fn len(&self) -> usize {
        self.map.len()
    }

    /// Removes all elements.
    #[inline]
    pub fn clear(&mut self) {
        self.map.clear();
    }

    /// Iterates over the elements, in order.
    #[inline]
    pub fn iter(&self) -> Keys<'_, K, ()> {
        self.map.keys()
    }

    /// Whether an element is in the set.
    #[inline]
    pub fn contains<Q: Ord + ?Sized>(&self, element: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.map.contains_key(element)
    }

    /// Adds an element. Returns whether it is new.
    #[inline]
    pub fn insert(&mut self, element: K) -> bool {
        self.map.insert(element, ()).is_none()
    }

    /// Removes an element. Returns whether it was in the set.
    #[inline]
    pub fn remove<Q: Ord + ?Sized>(&mut self, element: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.map.remove(element).is_some()
    }

    /// Removes the largest element.
    #[inline]
    pub fn pop_last(&mut self) -> Option<K> {
        self.map.pop_last().map(|(element, ())| element)
    }

    /// Removes the elements that `keep` refuses. It is asked in their order.
    #[inline]
    pub fn retain(&mut self, mut keep: impl FnMut(&K) -> bool) {
        self.map.retain(|element, ()| keep(element));
    }

    /// Iterates over the elements that are not in the other set, in order.
    #[inline]
    pub fn difference<'a>(&'a self, other: &'a SortedSet<K>) -> impl Iterator<Item = &'a K> {
        self.iter().filter(|element| !other.contains(*element))
    }
}

impl<K> IntoIterator for SortedSet<K> {
    type Item = K;
    type IntoIter = Map<vec::IntoIter<(K, ())>, fn((K, ())) -> K>;

    #[inline]
    fn into_iter(self) -> Self::IntoIter {
        self.map.into_iter().map(|(element, ())| element)
    }
}

impl<'a, K: Ord> IntoIterator for &'a SortedSet<K> {
    type Item = &'a K;
    type IntoIter = Keys<'a, K, ()>;

    #[inline]
    fn into_iter(self) -> Keys<'a, K, ()> {
        self.iter()
    }
}

impl<K: Ord> Extend<K> for SortedSet<K> {
    #[inline]
    fn extend<I: IntoIterator<Item = K>>(&mut self, elements: I) {
        for element in elements {
            self.insert(element);
        }
    }
}

impl<K: Ord> FromIterator<K> for SortedSet<K> {
    fn from_iter<I: IntoIterator<Item = K>>(elements: I) -> SortedSet<K> {
        let mut set = SortedSet::new();
        for element in elements {
            set.insert(element);
        }
        set
    }
}

impl<K> Default for SortedSet<K> {
    #[inline]
    fn default() -> SortedSet<K> {
        SortedSet {
            map: SortedMap::new(),
        }
    }
}

impl<K: fmt::Debug> fmt::Debug for SortedSet<K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.map.keys()).finish()
    }
}
