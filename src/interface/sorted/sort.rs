//! Sorts that compile to little code.
//!
//! The standard library compiles a whole sort, 5 to 10 kB, for each type of item and each closure. The methods of [`SharedSort`] sort
//! the indices of the items with one copy of it, and then swap the items into their places.

use std::cmp::Ordering;
use std::mem;

/// Stable sorts whose code all calls share. They take no memory if the items are in order already, as most of a history is.
///
/// All but [`sort_by_number`](SharedSort::sort_by_number) make an indirect call for each comparison. Code that spends its time in
/// sorting keeps the sorts of the standard library.
pub trait SharedSort<T> {
    /// Sorts in ascending order of an integer key.
    fn sort_by_number(&mut self, key: impl Fn(&T) -> u64);

    /// Gives the order of [`slice::sort_by`].
    fn shared_sort_by(&mut self, compare: impl Fn(&T, &T) -> Ordering);

    /// Gives the order of [`slice::sort_by_key`].
    fn shared_sort_by_key<K: Ord>(&mut self, key: impl Fn(&T) -> K) {
        self.shared_sort_by(|one, other| key(one).cmp(&key(other)));
    }

    /// Gives the order of [`slice::sort`].
    fn shared_sort(&mut self)
    where
        T: Ord,
    {
        self.shared_sort_by(T::cmp);
    }
}

impl<T> SharedSort<T> for [T] {
    fn sort_by_number(&mut self, key: impl Fn(&T) -> u64) {
        if !self.is_sorted_by_key(&key) {
            let order = order_by_number(self.len(), &|index| key(&self[index]));
            permute(order, &mut |one, other| self.swap(one, other));
        }
    }

    fn shared_sort_by(&mut self, compare: impl Fn(&T, &T) -> Ordering) {
        let compare = |one: usize, other: usize| compare(&self[one], &self[other]);
        if let Some(order) = order_by(self.len(), &compare) {
            permute(order, &mut |one, other| self.swap(one, other));
        }
    }
}

/// The indices below `len` in the order of their keys.
fn order_by_number(len: usize, key: &dyn Fn(usize) -> u64) -> Vec<usize> {
    let mut keyed = Vec::from_iter((0..len).map(|index| (key(index), index)));
    keyed.sort_unstable();
    keyed.into_iter().map(|(_, index)| index).collect()
}

/// The indices below `len` in the order of `compare`; `None` if they are in that order already.
fn order_by(len: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Option<Vec<usize>> {
    if (1..len).all(|index| compare(index - 1, index).is_le()) {
        return None;
    }
    let mut order = Vec::from_iter(0..len);
    order.sort_by(|one, other| compare(*one, *other));
    Some(order)
}

/// Brings the item at `order[place]` to each place, one cycle of the permutation after another.
fn permute(mut order: Vec<usize>, swap: &mut dyn FnMut(usize, usize)) {
    for start in 0..order.len() {
        let mut place = start;
        loop {
            let source = mem::replace(&mut order[place], place);
            if source == start {
                break;
            }
            swap(place, source);
            place = source;
        }
    }
}

/// Sorts a few values in ascending order, such as those of a quorum. It is an insertion sort, and takes no memory.
pub fn sort_few<T: Ord>(values: &mut [T]) {
    for end in 1..values.len() {
        let mut at = end;
        while at > 0 && values[at - 1] > values[at] {
            values.swap(at - 1, at);
            at -= 1;
        }
    }
}
