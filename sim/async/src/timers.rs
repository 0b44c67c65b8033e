//! Timers of a process. The world knows only the next deadline.

use std::collections::BTreeMap;
use std::task::Waker;

use netsplit::{Span, Time};

/// Number of sleeps that may end at one instant without having waited: the budget of a task in tokio.
const FREE_SLEEPS: u32 = 128;

/// Wait of any further one, and of a sleep of zero: the resolution of tokio's timers.
pub(crate) const TICK: Span = Span::millis(1);

/// Deadline of a waiting future, with a number that makes it unique.
pub(crate) type TimerKey = (Time, u64);

#[derive(Default)]
pub(crate) struct Timers {
    /// Each with the time at which it was set.
    waiting: BTreeMap<TimerKey, (Waker, Time)>,
    last: u64,
    /// Last instant at which a sleep began behind its deadline, and the number of such sleeps at that instant.
    overdue: (Time, u32),
}

impl Timers {
    /// End of a sleep that begins behind its deadline; none if it ends at once. Computation takes no time here, so a loop that
    /// sleeps until the clock is *past* a deadline would otherwise never end.
    pub(crate) fn postpone_overdue(&mut self, now: Time) -> Option<Time> {
        let (at, before) = self.overdue;
        let count = if at == now {
            before.saturating_add(1)
        } else {
            1
        };
        self.overdue = (now, count);
        (count > FREE_SLEEPS).then(|| now + TICK)
    }

    pub(crate) fn insert(&mut self, deadline: Time, waker: &Waker, now: Time) -> TimerKey {
        self.last += 1;
        let key = (deadline, self.last);
        self.waiting.insert(key, (waker.clone(), now));
        key
    }

    /// Replaces the waker of a timer, if another task waits for it now.
    pub(crate) fn update(&mut self, key: TimerKey, waker: &Waker) {
        if let Some((known, _)) = self.waiting.get_mut(&key) {
            known.clone_from(waker);
        }
    }

    pub(crate) fn remove(&mut self, key: TimerKey) {
        self.waiting.remove(&key);
    }

    /// Moves a waiting timer to another deadline, or fires it if that has passed. Returns its key if it still waits.
    pub(crate) fn reset(&mut self, key: TimerKey, deadline: Time, now: Time) -> Option<TimerKey> {
        let (waker, _) = self.waiting.remove(&key)?;
        if deadline <= now {
            waker.wake();
            return None;
        }
        Some(self.insert(deadline, &waker, now))
    }

    /// Wakes all whose deadline has come, and tells `report` how long each has waited.
    #[inline]
    pub(crate) fn fire(&mut self, now: Time, report: impl Fn(Span)) {
        while let Some(timer) = self.waiting.first_entry()
            && timer.key().0 <= now
        {
            let ((deadline, _), (waker, set)) = timer.remove_entry();
            report(deadline.since(set));
            waker.wake();
        }
    }

    #[inline]
    pub(crate) fn next_deadline(&self) -> Option<Time> {
        self.waiting.keys().next().map(|(deadline, _)| *deadline)
    }
}
