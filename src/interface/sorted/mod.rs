//! An ordered map, an ordered set and sorts that compile to little code.
//!
//! The protocols use some 190 different maps and sets, and the compiler generates the code of each type anew. With
//! `std::collections::BTreeMap`, that is more than half of this package's code and of the time to build it. [`SortedMap`] and
//! [`SortedSet`] behave the same, down to what they feed a hasher, and need a tenth of the code: a sorted vector that is split
//! into chunks when it grows.

mod iter;
mod map;
mod set;
mod sort;
#[cfg(test)]
mod tests;

pub use iter::{Iter, IterMut, Keys, Values, ValuesMut};
pub use map::{Entry, SortedMap};
pub use set::SortedSet;
pub use sort::{SharedSort, sort_few};
