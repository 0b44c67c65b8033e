//! Priority queue of simulation events: a timing wheel (Varghese and Lauck, 1987) in front of a radix heap.
//!
//! Most events of a small cluster are due within milliseconds, and microseconds apart. The wheel has a cell for each such
//! event, and finds the next one in two bitmaps, without a branch that depends on the times. The heap takes events beyond
//! the wheel's horizon, and those that a later event displaces from their cell. So of the events of one time, those in the
//! heap were queued first.
//!
//! Both hold the numbers of events, and the events stay in their slots, so that an event is copied once on its way in and
//! once on its way out.

use netsplit::Time;

use super::radix_heap::{RadixHeap, Slot};

/// Binary logarithm of the nanoseconds that a cell covers: 16 us, and 67 ms for the whole wheel.
const CELL_BITS: u32 = 14;
/// Number of cells in a group, and of groups in the wheel: the bits of a bitmap.
const WIDTH: usize = u64::BITS as usize;
const CELLS: usize = WIDTH * WIDTH;

/// Events ordered by time; events of the same time keep their order.
#[derive(Clone, Debug)]
pub struct EventQueue<E> {
    /// Time of the last event taken.
    now: Time,
    wheel: Box<Wheel>,
    heap: RadixHeap,
    /// The queued events. Slots are used again, the last one that was emptied first.
    events: Vec<Option<E>>,
    empty: Vec<Slot>,
}

/// Events of the next [`WIDTH`] groups of cells, the present group included.
#[derive(Clone, Debug)]
struct Wheel {
    /// Bitmap of the groups that have an event, and for each group a bitmap of its cells that have one.
    groups: u64,
    filled: [u64; WIDTH],
    cells: [(Time, Slot); CELLS],
}

/// Number of the cell of a time, and of its group, both counted from time zero.
#[inline]
fn cell_and_group(at: Time) -> (u64, u64) {
    let cell = at.as_nanos() >> CELL_BITS;
    (cell, cell / WIDTH as u64)
}

impl Wheel {
    /// Puts an event into its cell; returns the one that was there.
    #[inline]
    fn insert(&mut self, at: Time, slot: Slot) -> Option<(Time, Slot)> {
        let cell = cell_and_group(at).0 as usize % CELLS;
        let (group, bit) = (cell / WIDTH, 1 << (cell % WIDTH));
        let displaced = (self.filled[group] & bit != 0).then(|| self.cells[cell]);
        self.groups |= 1 << group;
        self.filled[group] |= bit;
        self.cells[cell] = (at, slot);
        displaced
    }

    /// The next event, and its group.
    #[inline]
    fn next(&self, now: Time) -> Option<((Time, Slot), usize)> {
        if self.groups == 0 {
            return None;
        }
        let present = cell_and_group(now).1 as usize % WIDTH;
        let ahead = self.groups.rotate_right(present as u32).trailing_zeros();
        let group = (present + ahead as usize) % WIDTH;
        let cell = group * WIDTH + self.filled[group].trailing_zeros() as usize;
        Some((self.cells[cell % CELLS], group))
    }

    /// Takes the next event, if it is before `limit`.
    #[inline]
    fn pop_before(&mut self, now: Time, limit: Time) -> Option<(Time, Slot)> {
        let ((at, slot), group) = self.next(now)?;
        if at >= limit {
            return None;
        }
        let filled = self.filled[group];
        self.filled[group] = filled & (filled - 1);
        self.groups &= !(u64::from(self.filled[group] == 0) << group);
        Some((at, slot))
    }
}

impl<E> Default for EventQueue<E> {
    fn default() -> Self {
        EventQueue {
            now: Time::ZERO,
            wheel: Box::new(Wheel {
                groups: 0,
                filled: [0; WIDTH],
                cells: [(Time::ZERO, 0); CELLS],
            }),
            heap: RadixHeap::new(),
            events: Vec::new(),
            empty: Vec::new(),
        }
    }
}

impl<E> EventQueue<E> {
    /// Queues an event.
    ///
    /// # Panics
    /// If `at` is before the time of the last event taken.
    #[inline(always)]
    pub fn push(&mut self, at: Time, event: E) {
        self.push_with(at, || event);
    }

    /// Queues an event that is built in its slot.
    #[inline(always)]
    pub(crate) fn push_with(&mut self, at: Time, event: impl FnOnce() -> E) {
        let slot = self.reserve(at);
        self.events[slot as usize].get_or_insert_with(event);
    }

    /// Queues an empty slot.
    #[inline]
    fn reserve(&mut self, at: Time) -> Slot {
        assert!(at >= self.now, "nothing happens in the past");
        let slot = self.empty.pop().unwrap_or_else(|| self.add_slot());
        let is_near = cell_and_group(at).1 - cell_and_group(self.now).1 < WIDTH as u64;
        // The heap reports `Time::NEVER` while it is empty, so the wheel could not hand out an event of that time.
        let for_heap = match is_near && at < Time::NEVER {
            true => self.wheel.insert(at, slot),
            false => Some((at, slot)),
        };
        if let Some((at, slot)) = for_heap {
            self.heap.push(at, slot);
        }
        slot
    }

    #[cold]
    fn add_slot(&mut self) -> Slot {
        self.events.push(None);
        (self.events.len() - 1) as Slot
    }

    /// Takes the next event, with its time.
    #[inline]
    pub fn pop(&mut self) -> Option<(Time, E)> {
        let (at, slot) = match self.wheel.pop_before(self.now, self.heap.earliest()) {
            Some(next) => next,
            None => self.heap.pop()?,
        };
        self.now = at;
        self.empty.push(slot);
        Some((at, self.events[slot as usize].take()?))
    }

    /// Time of the next event; [`Time::NEVER`] if there is none.
    pub(crate) fn next_time(&self) -> Time {
        let near = self.wheel.next(self.now);
        near.map_or(Time::NEVER, |((at, _), _)| at)
            .min(self.heap.earliest())
    }

    /// The queued events, in no order of time.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &E> {
        self.events.iter().flatten()
    }

    /// Number of queued events.
    #[inline]
    pub fn len(&self) -> usize {
        self.events.len() - self.empty.len()
    }

    /// Whether no event is queued.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Distances from zero to the end of time, near ones as often as far ones. Multiples of half a wheel give equal times, of which
    /// some are queued beyond the horizon and others within it.
    fn distances() -> impl Strategy<Value = u64> {
        let any_size = (0..=u64::BITS, any::<u64>())
            .prop_map(|(bits, any)| any.checked_shr(u64::BITS - bits).unwrap_or(0));
        let half_wheels = (0_u64..5).prop_map(|halves| (halves * CELLS as u64 / 2) << CELL_BITS);
        prop_oneof![
            any_size,
            half_wheels,
            0_u64..(2 * CELLS as u64) << CELL_BITS
        ]
    }

    proptest! {
        #[test]
        fn queue_orders_events_like_a_stable_sort(instants in prop::collection::vec(0_u64..20, 0..200)) {
            let mut events = EventQueue::default();
            for (n, at) in instants.iter().enumerate() {
                events.push(Time::from_nanos(*at), n);
            }
            let mut expected: Vec<(u64, usize)> = instants.iter().copied().zip(0..).collect();
            expected.sort_by_key(|(at, _)| *at);
            let got: Vec<(u64, usize)> =
                std::iter::from_fn(|| events.pop()).map(|(at, n)| (at.as_nanos(), n)).collect();
            prop_assert_eq!(got, expected);
            prop_assert!(events.is_empty());
        }

        #[test]
        fn queue_orders_events_pushed_between_pops(
            steps in prop::collection::vec((prop::collection::vec(distances(), 0..4), 0_usize..4), 0..100),
        ) {
            let mut events = EventQueue::default();
            let mut sorted: Vec<(u64, usize)> = Vec::new();
            let (mut now, mut count) = (0_u64, 0);
            for (distances, taken) in steps {
                for distance in distances {
                    let at = now.saturating_add(distance);
                    events.push(Time::from_nanos(at), count);
                    sorted.insert(sorted.partition_point(|(other, _)| *other <= at), (at, count));
                    count += 1;
                }
                for _ in 0..taken.min(sorted.len()) {
                    let next = sorted.remove(0);
                    now = next.0;
                    prop_assert_eq!(events.next_time(), Time::from_nanos(now));
                    prop_assert_eq!(events.pop(), Some((Time::from_nanos(next.0), next.1)));
                }
                prop_assert_eq!(events.len(), sorted.len());
            }
        }
    }

    #[test]
    fn event_for_present_time_is_next() {
        let mut events = EventQueue::default();
        events.push(Time::from_nanos(7), 'a');
        events.push(Time::from_nanos(8), 'c');
        events.pop();
        events.push(Time::from_nanos(7), 'b');
        assert_eq!(events.pop(), Some((Time::from_nanos(7), 'b')));
    }

    #[test]
    #[should_panic(expected = "nothing happens in the past")]
    fn queue_rejects_event_in_the_past() {
        let mut events = EventQueue::default();
        events.push(Time::from_nanos(7), ());
        events.pop();
        events.push(Time::from_nanos(6), ());
    }
}
