//! `HashMap` and `HashSet` whose order comes from the seed.
//!
//! Those of `std` are seeded by the operating system: where their order reaches the network, no run can be repeated. These differ
//! between seeds and between maps, so code that depends on their order still fails.

#![expect(
    clippy::disallowed_types,
    reason = "with a hasher of their own their order can be repeated"
)]

use std::borrow::Borrow;
use std::collections::{hash_map, hash_set};
use std::fmt;
use std::hash::{BuildHasher, Hash, Hasher};
use std::ops::{Deref, DerefMut, Index};

use rustc_hash::FxHasher;

use crate::context::try_system;

/// Hash seeds from the seed of the run.
#[derive(Clone, Copy, Debug)]
pub struct SeededState(u64);

impl Default for SeededState {
    fn default() -> SeededState {
        SeededState(try_system(|system| system.random.bits()).unwrap_or(0))
    }
}

impl BuildHasher for SeededState {
    type Hasher = FxHasher;

    #[inline]
    fn build_hasher(&self) -> FxHasher {
        let mut hasher = const { FxHasher::default() };
        hasher.write_u64(self.0);
        hasher
    }
}

type Map<K, V> = hash_map::HashMap<K, V, SeededState>;
type Set<T> = hash_set::HashSet<T, SeededState>;

/// `std`'s `HashMap`, with an order from the seed.
#[derive(Clone)]
pub struct HashMap<K, V>(Map<K, V>);

/// `std`'s `HashSet`, with an order from the seed.
#[derive(Clone)]
pub struct HashSet<T>(Set<T>);

macro_rules! wrapper {
    ($name:ident<$($of:ident),+>, $inner:ty, $item:ty, $borrowed:ty, $module:ident) => {
        impl<$($of),+> $name<$($of),+> {
            /// An empty one.
            #[must_use]
            pub fn new() -> Self {
                Self::default()
            }

            /// An empty one with room for this many.
            #[must_use]
            pub fn with_capacity(capacity: usize) -> Self {
                $name(<$inner>::with_capacity_and_hasher(capacity, SeededState::default()))
            }
        }

        impl<$($of),+> Default for $name<$($of),+> {
            fn default() -> Self {
                $name(<$inner>::default())
            }
        }

        impl<$($of),+> Deref for $name<$($of),+> {
            type Target = $inner;
            fn deref(&self) -> &$inner {
                &self.0
            }
        }

        impl<$($of),+> DerefMut for $name<$($of),+> {
            fn deref_mut(&mut self) -> &mut $inner {
                &mut self.0
            }
        }

        impl<$($of),+> FromIterator<$item> for $name<$($of),+>
        where
            $inner: FromIterator<$item>,
        {
            fn from_iter<I: IntoIterator<Item = $item>>(items: I) -> Self {
                $name(items.into_iter().collect())
            }
        }

        impl<$($of),+, const N: usize> From<[$item; N]> for $name<$($of),+>
        where
            $inner: FromIterator<$item>,
        {
            fn from(items: [$item; N]) -> Self {
                items.into_iter().collect()
            }
        }

        impl<$($of),+> Extend<$item> for $name<$($of),+>
        where
            $inner: Extend<$item>,
        {
            fn extend<I: IntoIterator<Item = $item>>(&mut self, items: I) {
                self.0.extend(items);
            }
        }

        impl<$($of),+> IntoIterator for $name<$($of),+> {
            type Item = $item;
            type IntoIter = $module::IntoIter<$($of),+>;
            fn into_iter(self) -> Self::IntoIter {
                self.0.into_iter()
            }
        }

        impl<'a, $($of),+> IntoIterator for &'a $name<$($of),+> {
            type Item = $borrowed;
            type IntoIter = $module::Iter<'a, $($of),+>;
            fn into_iter(self) -> Self::IntoIter {
                self.0.iter()
            }
        }

        impl<$($of),+> PartialEq for $name<$($of),+>
        where
            $inner: PartialEq,
        {
            fn eq(&self, other: &Self) -> bool {
                self.0 == other.0
            }
        }

        impl<$($of),+> Eq for $name<$($of),+> where $inner: Eq {}

        impl<$($of),+> fmt::Debug for $name<$($of),+>
        where
            $inner: fmt::Debug,
        {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    };
}

wrapper!(HashMap<K, V>, Map<K, V>, (K, V), (&'a K, &'a V), hash_map);
wrapper!(HashSet<T>, Set<T>, T, &'a T, hash_set);

impl<'a, K, V> IntoIterator for &'a mut HashMap<K, V> {
    type Item = (&'a K, &'a mut V);
    type IntoIter = hash_map::IterMut<'a, K, V>;
    fn into_iter(self) -> Self::IntoIter {
        self.0.iter_mut()
    }
}

impl<K: Eq + Hash + Borrow<Q>, V, Q: Eq + Hash + ?Sized> Index<&Q> for HashMap<K, V> {
    type Output = V;
    fn index(&self, key: &Q) -> &V {
        &self.0[key]
    }
}
