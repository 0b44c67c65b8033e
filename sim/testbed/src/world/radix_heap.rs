//! Radix heap (Ahuja, Mehlhorn, Orlin and Tarjan, 1990): a priority queue for times that never go back.
//!
//! An entry needs an exact position only when its time is near. Its bucket is the highest digit in which its time differs
//! from that of the last entry taken. When a bucket is next, its entries move to finer buckets. All entries of one time are
//! in one bucket, and leave it in the order in which they were added.

use std::collections::VecDeque;

use netsplit::Time;

/// Place of an event in the queue's memory.
pub(super) type Slot = u32;

const DIGIT_BITS: u32 = 6;
const DIGITS: usize = 1 << DIGIT_BITS;
const LEVELS: usize = u64::BITS.div_ceil(DIGIT_BITS) as usize;

/// Capacity that an emptied bucket keeps. Larger buckets free their memory.
const KEPT_CAPACITY: usize = 1024;

/// Slots of events, ordered by time.
#[derive(Clone, Debug)]
pub(super) struct RadixHeap {
    /// Time of the last entry taken, and the remaining entries of that time.
    now: Time,
    due: VecDeque<Slot>,
    /// Later entries, in [`DIGITS`] buckets a level. The level is the highest digit that differs from `now`, and the
    /// bucket is the value of that digit.
    later: Vec<Bucket>,
    /// For each level, a bitmap of the buckets that are not empty.
    filled: [u64; LEVELS],
    /// Time of the next entry; [`Time::NEVER`] if there is none.
    earliest: Time,
}

#[derive(Clone, Debug)]
struct Bucket {
    entries: Vec<(Time, Slot)>,
    earliest: Time,
}

impl RadixHeap {
    pub(super) fn new() -> RadixHeap {
        let empty = Bucket {
            entries: Vec::new(),
            earliest: Time::NEVER,
        };
        RadixHeap {
            now: Time::ZERO,
            due: VecDeque::new(),
            later: vec![empty; LEVELS * DIGITS],
            filled: [0; LEVELS],
            earliest: Time::NEVER,
        }
    }

    /// Time of the next entry; [`Time::NEVER`] if there is none.
    #[inline]
    pub(super) fn earliest(&self) -> Time {
        self.earliest
    }

    /// Adds an entry, which must not be earlier than the last one taken.
    pub(super) fn push(&mut self, at: Time, slot: Slot) {
        self.earliest = self.earliest.min(at);
        self.place(at, slot);
    }

    #[inline(always)]
    fn place(&mut self, at: Time, slot: Slot) {
        let differs = at.as_nanos() ^ self.now.as_nanos();
        let Some(highest) = differs.checked_ilog2() else {
            self.due.push_back(slot);
            return;
        };
        let level = highest / DIGIT_BITS;
        let digit = (at.as_nanos() >> (level * DIGIT_BITS)) as usize % DIGITS;
        let level = level as usize;
        self.filled[level] |= 1 << digit;
        let bucket = &mut self.later[level * DIGITS + digit];
        bucket.earliest = bucket.earliest.min(at);
        bucket.entries.push((at, slot));
    }

    /// Takes the next entry.
    pub(super) fn pop(&mut self) -> Option<(Time, Slot)> {
        let slot = self.due.pop_front().or_else(|| self.spread())?;
        if self.due.is_empty() {
            let first = self.first_bucket();
            self.earliest = first.map_or(Time::NEVER, |first| self.later[first].earliest);
        }
        Some((self.now, slot))
    }

    fn first_bucket(&self) -> Option<usize> {
        let level = self.filled.iter().position(|filled| *filled != 0)?;
        Some(level * DIGITS + self.filled[level].trailing_zeros() as usize)
    }

    /// Moves `now` to the earliest time in the first bucket, and distributes its entries over finer buckets. All other
    /// buckets stay valid, because they differ from every time in this bucket in the same digit. Takes the first entry.
    fn spread(&mut self) -> Option<Slot> {
        let first = self.first_bucket()?;
        self.filled[first / DIGITS] &= !(1 << (first % DIGITS));
        self.now = std::mem::replace(&mut self.later[first].earliest, Time::NEVER);
        if let [(_, only)] = self.later[first].entries[..] {
            self.later[first].entries.clear();
            return Some(only);
        }
        let mut entries = std::mem::take(&mut self.later[first].entries);
        for (at, slot) in entries.drain(..) {
            self.place(at, slot);
        }
        if entries.capacity() <= KEPT_CAPACITY {
            self.later[first].entries = entries;
        }
        self.due.pop_front()
    }
}
