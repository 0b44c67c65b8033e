//! Timers of a process.

use std::hash::{Hash, Hasher};

use hashbrown::HashTable;
use netsplit::{Span, SpanRange, Time};
use rustc_hash::FxHasher;

use super::clock::Clock;
use crate::random::Key;

/// Number of timers from which a process uses the indices of idle ones again. One that names a timer after each of its calls would
/// otherwise keep them all.
const REUSE_FROM: usize = 1024;

/// Largest number of timers that are compared one by one, which takes less time than a hash.
const MAX_SCANNED: usize = 8;

/// Timers of a process. Each has at most one queued event, at or before its due time. So a timer that is set again and
/// again, as an election timeout is, adds no events to the queue.
#[derive(Clone)]
pub(crate) struct Timers<T> {
    timers: Vec<TimerState<T>>,
    /// Index of each timer, by its hash: a node of a large mesh has several timers for each other node.
    indices: HashTable<u32>,
    /// Indices that belong to no timer.
    free: Vec<u32>,
    /// Number of indices at which idle timers are forgotten next.
    limit: usize,
    /// Index of the timer that was cancelled last.
    cancelled: Option<u32>,
    draws: Key,
    drawn: u64,
}

/// State of a timer. [`Time::NEVER`] stands for none, since a large mesh has millions of timers.
#[derive(Clone)]
struct TimerState<T> {
    timer: T,
    due: Time,
    /// Time of the queued event.
    queued: Time,
}

/// Meaning of a timer event.
#[derive(PartialEq, Eq, Debug)]
pub(crate) enum TimerEvent<T> {
    /// The timer is due.
    Due(T),
    /// The timer was set to a later time: queue another event.
    Postponed(Time),
    /// The timer was cancelled, or another event stands for it.
    Void,
}

impl<T: Copy + Eq + Hash> Timers<T> {
    pub(crate) fn new(draws: Key) -> Timers<T> {
        Timers {
            timers: Vec::new(),
            indices: HashTable::new(),
            free: Vec::new(),
            limit: REUSE_FROM,
            cancelled: None,
            draws,
            drawn: 0,
        }
    }

    /// Goes on with other draws.
    pub(crate) fn vary(&mut self, salt: u64) {
        self.draws = self.draws.varied(salt);
    }

    /// Sets a timer. Returns the index and time of the event to queue, if a new one is needed.
    pub(crate) fn set(
        &mut self,
        timer: T,
        within: SpanRange,
        now: Time,
        clock: &Clock,
    ) -> Option<(usize, Time)> {
        self.drawn += 1;
        let span: Span = self.draws.draw(self.drawn).within(within);
        let due = clock.after(now, span);
        let index = self.index(timer).unwrap_or_else(|| self.add(timer));
        let timer_state = &mut self.timers[index];
        timer_state.due = due;
        if timer_state.queued <= due {
            return None;
        }
        timer_state.queued = due;
        Some((index, due))
    }

    /// Lets the timers wait for the rest of their time on a clock whose speed has changed. Returns the events to queue.
    pub(crate) fn retime(&mut self, now: Time, [former, clock]: [&Clock; 2]) -> Vec<(usize, Time)> {
        let mut earlier = Vec::new();
        for (index, timer) in self.timers.iter_mut().enumerate() {
            if now < timer.due && timer.due < Time::NEVER {
                timer.due = clock.after(
                    now,
                    former.read(timer.due).mono.since(former.read(now).mono),
                );
                if timer.due < timer.queued {
                    timer.queued = timer.due;
                    earlier.push((index, timer.due));
                }
            }
        }
        earlier
    }

    #[inline]
    fn index(&self, timer: T) -> Option<usize> {
        if self.timers.len() <= MAX_SCANNED {
            return self.timers.iter().position(|it| it.timer == timer);
        }
        let is_it = |index: &u32| self.timers[*index as usize].timer == timer;
        let index = self.indices.find(hash(&timer), is_it)?;
        Some(*index as usize)
    }

    fn add(&mut self, timer: T) -> usize {
        if self.timers.len() >= REUSE_FROM {
            self.forget_cancelled();
        }
        if self.free.is_empty() && self.timers.len() >= self.limit {
            self.forget_idle();
        }
        let index = if let Some(index) = self.free.pop() {
            self.timers[index as usize].timer = timer;
            index as usize
        } else {
            self.timers.push(TimerState {
                timer,
                due: Time::NEVER,
                queued: Time::NEVER,
            });
            self.timers.len() - 1
        };
        let hash_of = |index: &u32| hash(&self.timers[*index as usize].timer);
        self.indices
            .insert_unique(hash(&timer), index as u32, hash_of);
        index
    }

    /// Frees the index of the timer that was cancelled last, so that the next one takes over its queued event. One timeout often
    /// replaces another, and in a large mesh the void events would be a tenth of all memory.
    fn forget_cancelled(&mut self) {
        let Some(index) = self.cancelled.take() else {
            return;
        };
        let TimerState { timer, due, .. } = self.timers[index as usize];
        if due == Time::NEVER
            && let Ok(entry) = self.indices.find_entry(hash(&timer), |it| *it == index)
        {
            entry.remove();
            self.free.push(index);
        }
    }

    /// Frees the indices of timers that are not set and have no event. An event that was replaced by an earlier one may still name
    /// such an index; it is as void for the next timer there as it was for its own.
    #[cold]
    fn forget_idle(&mut self) {
        let Timers { timers, free, .. } = self;
        let is_idle = |index: u32| {
            let TimerState { due, queued, .. } = timers[index as usize];
            due == Time::NEVER && queued == Time::NEVER
        };
        // Not in the order of the table, which depends on the platform.
        free.extend((0..timers.len() as u32).filter(|index| is_idle(*index)));
        self.indices.retain(|index| !is_idle(*index));
        self.limit = self.limit.max(2 * self.indices.len());
    }

    #[inline]
    pub(crate) fn cancel(&mut self, timer: T) {
        if let Some(index) = self.index(timer) {
            self.timers[index].due = Time::NEVER;
            self.cancelled = Some(index as u32);
        }
    }

    /// Handles the event of the timer at `index`.
    pub(crate) fn on_event(&mut self, index: usize, now: Time) -> TimerEvent<T> {
        let timer_state = self.timers.get_mut(index);
        let Some(timer_state) = timer_state.filter(|timer_state| timer_state.queued <= now) else {
            return TimerEvent::Void;
        };
        timer_state.queued = Time::NEVER;
        match timer_state.due {
            Time::NEVER => TimerEvent::Void,
            due if due > now => {
                timer_state.queued = due;
                TimerEvent::Postponed(due)
            }
            _ => {
                timer_state.due = Time::NEVER;
                TimerEvent::Due(timer_state.timer)
            }
        }
    }

    /// Handles the event of the timer at `index` while the host is paused or busy; returns whether the timer is queued as
    /// an input.
    pub(crate) fn defer(&mut self, index: usize, now: Time) -> bool {
        let timer_state = self.timers.get_mut(index);
        let timer_state = timer_state.filter(|timer_state| timer_state.queued <= now);
        timer_state
            .map(|timer_state| timer_state.queued = Time::NEVER)
            .is_some()
    }

    /// Makes the event of the timer at `index` due now, when the host continues.
    #[inline]
    pub(crate) fn make_due(&mut self, index: usize, now: Time) {
        if let Some(timer_state) = self.timers.get_mut(index) {
            timer_state.queued = now;
        }
    }

    #[inline]
    pub(crate) fn clear(&mut self) {
        self.timers.clear();
        self.indices.clear();
        self.free.clear();
        self.cancelled = None;
    }
}

#[inline]
fn hash(timer: &impl Hash) -> u64 {
    // A constant, since dependencies are built without optimisation.
    let mut hasher = const { FxHasher::default() };
    timer.hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use netsplit::SpanRange;

    use super::*;
    use crate::random::Purpose;

    const CLOCK: fn() -> Clock = || {
        Clock::draw(
            Default::default(),
            &mut Key::new(0, Purpose::Clock(0)).stream(),
        )
    };

    fn at(nanos: u64) -> Time {
        Time::from_nanos(nanos)
    }

    fn exactly(nanos: u64) -> SpanRange {
        SpanRange::exactly(Span::nanos(nanos))
    }

    #[test]
    fn postponed_timer_fires_once_at_new_time() {
        let mut timers = Timers::new(Key::new(1, Purpose::Timer(0)));
        assert_eq!(
            timers.set('e', exactly(10), at(0), &CLOCK()),
            Some((0, at(10)))
        );
        assert_eq!(timers.set('e', exactly(10), at(5), &CLOCK()), None);
        assert_eq!(timers.on_event(0, at(10)), TimerEvent::Postponed(at(15)));
        assert_eq!(timers.on_event(0, at(15)), TimerEvent::Due('e'));
        assert_eq!(timers.on_event(0, at(15)), TimerEvent::Void);
    }

    #[test]
    fn advanced_timer_fires_once() {
        let mut timers = Timers::new(Key::new(1, Purpose::Timer(0)));
        timers.set('e', exactly(10), at(0), &CLOCK());
        assert_eq!(
            timers.set('e', exactly(2), at(1), &CLOCK()),
            Some((0, at(3)))
        );
        assert_eq!(timers.on_event(0, at(3)), TimerEvent::Due('e'));
        assert_eq!(timers.on_event(0, at(10)), TimerEvent::Void);
    }

    #[test]
    fn timer_due_during_pause_can_be_postponed() {
        let mut timers = Timers::new(Key::new(1, Purpose::Timer(0)));
        timers.set('e', exactly(10), at(0), &CLOCK());
        assert!(timers.defer(0, at(10)));
        timers.make_due(0, at(50));
        assert_eq!(timers.set('e', exactly(10), at(50), &CLOCK()), None);
        assert_eq!(timers.on_event(0, at(50)), TimerEvent::Postponed(at(60)));
    }

    #[test]
    fn timers_that_are_over_are_forgotten() {
        let mut timers = Timers::new(Key::new(1, Purpose::Timer(0)));
        let (lasting, end) = timers.set(0, exactly(1 << 20), at(0), &CLOCK()).unwrap();
        for call in 1..10 * REUSE_FROM as u64 {
            let (index, due) = timers.set(call, exactly(1), at(call), &CLOCK()).unwrap();
            assert_eq!(timers.on_event(index, due), TimerEvent::Due(call));
        }
        assert_eq!(timers.timers.len(), REUSE_FROM);
        assert_eq!(timers.on_event(lasting, end), TimerEvent::Due(0));
    }

    #[test]
    fn replaced_event_does_not_fire_the_next_timer_at_its_index() {
        let mut timers = Timers::new(Key::new(1, Purpose::Timer(0)));
        timers.set(0, exactly(10), at(0), &CLOCK());
        timers.set(0, exactly(1), at(0), &CLOCK());
        assert_eq!(timers.on_event(0, at(1)), TimerEvent::Due(0));
        for call in 1..REUSE_FROM {
            timers.set(call, exactly(100), at(1), &CLOCK());
        }
        let next = timers.set(REUSE_FROM, exactly(19), at(1), &CLOCK());
        assert_eq!(next, Some((0, at(20))));
        timers.cancel(0);
        assert_eq!(timers.on_event(0, at(10)), TimerEvent::Void);
        assert_eq!(timers.on_event(0, at(20)), TimerEvent::Due(REUSE_FROM));
    }

    #[test]
    fn new_timer_takes_over_the_event_of_a_cancelled_one() {
        let mut timers = Timers::new(Key::new(1, Purpose::Timer(0)));
        for call in 0..REUSE_FROM {
            timers.set(call, exactly(10), at(0), &CLOCK());
        }
        timers.cancel(3);
        assert_eq!(timers.set(REUSE_FROM, exactly(19), at(1), &CLOCK()), None);
        timers.cancel(3);
        assert_eq!(timers.on_event(3, at(10)), TimerEvent::Postponed(at(20)));
        // A cancelled timer that is set again keeps its event.
        timers.cancel(4);
        timers.set(4, exactly(0), at(10), &CLOCK());
        let next = timers.set(3, exactly(1), at(10), &CLOCK());
        assert_eq!(next, Some((REUSE_FROM, at(11))));
        assert_eq!(timers.on_event(4, at(10)), TimerEvent::Due(4));
        assert_eq!(timers.on_event(3, at(20)), TimerEvent::Due(REUSE_FROM));
    }

    #[test]
    fn cancelled_timer_does_not_fire() {
        let mut timers = Timers::new(Key::new(1, Purpose::Timer(0)));
        timers.set('e', exactly(10), at(0), &CLOCK());
        timers.cancel('e');
        assert_eq!(timers.on_event(0, at(10)), TimerEvent::Void);
    }
}
