//! Iterators over [`SortedMap`](super::SortedMap).

use std::slice;

/// Iterator over the entries of a [`SortedMap`](super::SortedMap).
#[derive(Clone)]
pub struct Iter<'a, K, V> {
    pub(super) front: &'a [(K, V)],
    pub(super) rest: &'a [Vec<(K, V)>],
    pub(super) back: &'a [(K, V)],
}

impl<'a, K, V> Iterator for Iter<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<(&'a K, &'a V)> {
        loop {
            if let [(key, value), front @ ..] = self.front {
                self.front = front;
                return Some((key, value));
            }
            if let [chunk, rest @ ..] = self.rest {
                self.front = chunk;
                self.rest = rest;
            } else if self.back.is_empty() {
                return None;
            } else {
                self.front = self.back;
                self.back = &[];
            }
        }
    }

    #[inline]
    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.front.len() + self.back.len(), None)
    }
}

impl<'a, K, V> DoubleEndedIterator for Iter<'a, K, V> {
    fn next_back(&mut self) -> Option<(&'a K, &'a V)> {
        loop {
            if let [back @ .., (key, value)] = self.back {
                self.back = back;
                return Some((key, value));
            }
            if let [rest @ .., chunk] = self.rest {
                self.back = chunk;
                self.rest = rest;
            } else if self.front.is_empty() {
                return None;
            } else {
                self.back = self.front;
                self.front = &[];
            }
        }
    }
}

impl<K, V> Default for Iter<'_, K, V> {
    fn default() -> Self {
        Iter {
            front: &[],
            rest: &[],
            back: &[],
        }
    }
}

/// Iterator over the entries of a [`SortedMap`](super::SortedMap), with mutable values.
pub struct IterMut<'a, K, V> {
    pub(super) front: slice::IterMut<'a, (K, V)>,
    pub(super) rest: slice::IterMut<'a, Vec<(K, V)>>,
}

impl<'a, K, V> Iterator for IterMut<'a, K, V> {
    type Item = (&'a K, &'a mut V);

    fn next(&mut self) -> Option<(&'a K, &'a mut V)> {
        loop {
            if let Some((key, value)) = self.front.next() {
                return Some((key, value));
            }
            self.front = self.rest.next()?.iter_mut();
        }
    }
}

/// Iterator over the keys of a [`SortedMap`](super::SortedMap), or the elements of a [`SortedSet`](super::SortedSet).
#[derive(Clone)]
pub struct Keys<'a, K, V>(pub(super) Iter<'a, K, V>);

impl<'a, K, V> Iterator for Keys<'a, K, V> {
    type Item = &'a K;

    fn next(&mut self) -> Option<&'a K> {
        match self.0.next() {
            Some((key, _)) => Some(key),
            None => None,
        }
    }

    #[inline]
    fn size_hint(&self) -> (usize, Option<usize>) {
        self.0.size_hint()
    }
}

impl<K, V> Default for Keys<'_, K, V> {
    #[inline]
    fn default() -> Self {
        Keys(Iter::default())
    }
}

/// Iterator over the values of a [`SortedMap`](super::SortedMap).
#[derive(Clone)]
pub struct Values<'a, K, V>(pub(super) Iter<'a, K, V>);

impl<'a, K, V> Iterator for Values<'a, K, V> {
    type Item = &'a V;

    fn next(&mut self) -> Option<&'a V> {
        match self.0.next() {
            Some((_, value)) => Some(value),
            None => None,
        }
    }

    #[inline]
    fn size_hint(&self) -> (usize, Option<usize>) {
        self.0.size_hint()
    }
}

/// Iterator over the mutable values of a [`SortedMap`](super::SortedMap).
pub struct ValuesMut<'a, K, V>(pub(super) IterMut<'a, K, V>);

impl<'a, K, V> Iterator for ValuesMut<'a, K, V> {
    type Item = &'a mut V;

    fn next(&mut self) -> Option<&'a mut V> {
        match self.0.next() {
            Some((_, value)) => Some(value),
            None => None,
        }
    }
}
