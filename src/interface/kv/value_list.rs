//! List of values that only grows. Its clones share their common part.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::iter::successors;
use std::sync::{Arc, OnceLock};

use super::Value;
use crate::hash::mix;

/// A list of values to which values can only be added: the content of a log, or an earlier state of it.
///
/// A clone takes constant time and memory, whatever its length. So every message and response of a run can carry the whole
/// log, as in the real system, and its history still grows with the number of appends only.
///
/// ```
/// use netsplit::kv::{Value, ValueList};
///
/// let value = |name| Value { name, bytes: 100 };
/// let mut log: ValueList = [value(1)].into();
/// let earlier = log.clone();
/// log.push(value(2));
/// assert_eq!((earlier.len(), log.len(), log.bytes()), (1, 2, 200));
/// assert!(log.starts_with(&earlier));
/// ```
#[derive(Clone, Default)]
pub struct ValueList {
    /// None if the list is empty. The last segment has at least one of its values.
    segments: Option<Arc<Vec<Segment>>>,
    len: usize,
    bytes: u64,
    /// Hash of all values, so that the hash of a long list takes no longer than that of a short one.
    hash: u64,
}

/// Values from a position at which a list has forked from another one, or from position 0.
#[derive(Clone)]
struct Segment {
    start: usize,
    first: Arc<Chunk>,
}

impl Segment {
    fn place(&self, position: usize) -> &OnceLock<Value> {
        self.first.place(position - self.start)
    }

    fn values_from(&self, position: usize) -> impl Iterator<Item = &Value> {
        let mut to_skip = position - self.start;
        let chunks = successors(Some(&*self.first), |chunk| {
            chunk.next.get().map(Box::as_ref)
        });
        chunks.flat_map(move |chunk| {
            let skipped = to_skip.min(chunk.values.len());
            to_skip -= skipped;
            chunk.values[skipped..].iter().map_while(OnceLock::get)
        })
    }
}

/// Part of a segment, twice as long as the one before. A place is written once, so all lists that share it agree on it.
struct Chunk {
    values: Box<[OnceLock<Value>]>,
    next: OnceLock<Box<Chunk>>,
}

impl Chunk {
    const FIRST: usize = 4;

    fn new(len: usize) -> Chunk {
        Chunk {
            values: (0..len).map(|_| OnceLock::new()).collect(),
            next: OnceLock::new(),
        }
    }

    fn place(&self, mut index: usize) -> &OnceLock<Value> {
        let mut chunk = self;
        while index >= chunk.values.len() {
            index -= chunk.values.len();
            let longer = || Box::new(Chunk::new(2 * chunk.values.len()));
            chunk = chunk.next.get_or_init(longer);
        }
        &chunk.values[index]
    }
}

impl ValueList {
    /// Appends a value. If another clone has gone on differently from here, both still share the values before it.
    pub fn push(&mut self, value: Value) {
        let fits = |last: &Segment| *last.place(self.len).get_or_init(|| value) == value;
        if !self.segments().last().is_some_and(fits) {
            let segment = Segment {
                start: self.len,
                first: Arc::new(Chunk::new(Chunk::FIRST)),
            };
            self.segments = Some(Arc::new([self.segments(), &[segment]].concat()));
            return self.push(value);
        }
        self.len += 1;
        self.bytes += u64::from(value.bytes);
        self.hash = mix(mix(self.hash ^ value.name) ^ u64::from(value.bytes));
    }

    /// Number of values.
    #[inline]
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether it holds no value.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Total size of the values, in bytes.
    #[inline]
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The values, the oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &Value> {
        self.iter_from(0)
    }

    /// The values from a position on, without going through those before it.
    pub fn iter_from(&self, position: usize) -> impl Iterator<Item = &Value> {
        self.segments_with_ends().flat_map(move |(segment, end)| {
            let from = position.max(segment.start);
            segment.values_from(from).take(end.saturating_sub(from))
        })
    }

    /// The newest value.
    #[inline]
    pub fn last(&self) -> Option<&Value> {
        let newest = self.len.checked_sub(1)?;
        self.segments().last()?.place(newest).get()
    }

    /// Whether it holds a value. Takes time with its length.
    #[inline]
    pub fn contains(&self, value: &Value) -> bool {
        self.iter().any(|held| held == value)
    }

    /// Whether this list went on from the other one.
    #[inline]
    pub fn starts_with(&self, other: &ValueList) -> bool {
        other.len <= self.len && self.common_prefix_len(other) == other.len
    }

    /// Number of leading values that both lists have. Only those that they do not share are compared.
    pub fn common_prefix_len(&self, other: &ValueList) -> usize {
        if self.shares_values_with(other) {
            return self.len.min(other.len);
        }
        let both = self.segments_with_ends().zip(other.segments_with_ends());
        let shared = both.take_while(|((a, _), (b, _))| Arc::ptr_eq(&a.first, &b.first));
        let shared = shared.last().map_or(0, |((_, a), (_, b))| a.min(b));
        let rest = self.iter_from(shared).zip(other.iter_from(shared));
        shared + rest.take_while(|(a, b)| a == b).count()
    }

    /// Whether both are states of one list, so that their lengths tell all differences.
    #[inline]
    pub fn shares_values_with(&self, other: &ValueList) -> bool {
        let both = self.segments.as_ref().zip(other.segments.as_ref());
        both.is_some_and(|(one, other)| Arc::ptr_eq(one, other))
    }

    #[inline]
    fn segments(&self) -> &[Segment] {
        self.segments.as_deref().map_or(&[], Vec::as_slice)
    }

    fn segments_with_ends(&self) -> impl Iterator<Item = (&Segment, usize)> {
        let ends = self.segments().iter().skip(1).map(|next| next.start);
        self.segments().iter().zip(ends.chain([self.len]))
    }
}

impl PartialEq for ValueList {
    #[inline]
    fn eq(&self, other: &ValueList) -> bool {
        self.len == other.len && self.starts_with(other)
    }
}

impl Eq for ValueList {}

impl Hash for ValueList {
    #[inline]
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.hash);
    }
}

impl fmt::Debug for ValueList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

impl FromIterator<Value> for ValueList {
    #[inline]
    fn from_iter<I: IntoIterator<Item = Value>>(values: I) -> ValueList {
        let mut list = ValueList::default();
        values.into_iter().for_each(|value| list.push(value));
        list
    }
}

impl From<&[Value]> for ValueList {
    #[inline]
    fn from(values: &[Value]) -> ValueList {
        values.iter().copied().collect()
    }
}

impl<const N: usize> From<[Value; N]> for ValueList {
    #[inline]
    fn from(values: [Value; N]) -> ValueList {
        values.into_iter().collect()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn value(name: u64) -> Value {
        let bytes = name as u32 + 1;
        Value { name, bytes }
    }

    proptest! {
        /// Lists that are cloned and go on in any way have the same values as vectors that were copied.
        #[test]
        fn clones_go_on_independently(steps in prop::collection::vec((0..4usize, 0..4usize, 0..3u64), 0..60)) {
            let mut lists = vec![(ValueList::default(), Vec::new()); 4];
            for (from, to, name) in steps {
                lists[to] = lists[from].clone();
                let (list, values) = &mut lists[to];
                list.push(value(name));
                values.push(value(name));
            }
            for (list, values) in &lists {
                prop_assert!(list.iter().eq(values));
                prop_assert_eq!((list.len(), list.last()), (values.len(), values.last()));
                prop_assert_eq!(list.bytes(), values.iter().map(|value| u64::from(value.bytes)).sum::<u64>());
                for from in 0..values.len() + 2 {
                    prop_assert!(list.iter_from(from).eq(values.iter().skip(from)));
                }
                for (other, others) in &lists {
                    let common = values.iter().zip(others).take_while(|(a, b)| a == b);
                    prop_assert_eq!(list.common_prefix_len(other), common.count());
                    prop_assert_eq!(list.starts_with(other), values.starts_with(others));
                    prop_assert_eq!(list == other, values == others);
                }
            }
        }
    }
}
