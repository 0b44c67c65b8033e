//! Periodic ticks.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use super::{Instant, Sleep, sleep_until};

/// Behavior of an [`Interval`] that is polled too late.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum MissedTickBehavior {
    /// Ticks as often as it takes to catch up.
    #[default]
    Burst,
    /// Ticks at once, and goes on a period after that.
    Delay,
    /// Ticks at once, and goes on at the next multiple of the period.
    Skip,
}

/// Periodic ticks, from [`interval`].
#[derive(Debug)]
pub struct Interval {
    sleep: Pin<Box<Sleep>>,
    period: Duration,
    missed_tick_behavior: MissedTickBehavior,
}

/// Ticks at once, and then once in each `period`.
///
/// # Panics
/// If `period` is zero.
#[track_caller]
#[must_use]
pub fn interval(period: Duration) -> Interval {
    interval_at(Instant::now(), period)
}

/// Ticks at `start`, and then once in each `period`.
///
/// # Panics
/// If `period` is zero.
#[track_caller]
#[must_use]
pub fn interval_at(start: Instant, period: Duration) -> Interval {
    assert!(period > Duration::ZERO, "`period` must be non-zero.");
    Interval {
        sleep: Box::pin(sleep_until(start)),
        period,
        missed_tick_behavior: MissedTickBehavior::default(),
    }
}

impl Interval {
    /// Waits for the next tick; returns the instant for which it was planned.
    pub async fn tick(&mut self) -> Instant {
        poll_fn(|cx| self.poll_tick(cx)).await
    }

    /// Polls for the next tick.
    pub fn poll_tick(&mut self, cx: &mut Context<'_>) -> Poll<Instant> {
        ready!(self.sleep.as_mut().poll(cx));
        let (planned, now) = (self.sleep.deadline(), Instant::now());
        let next = self.next(planned, now);
        self.sleep.as_mut().reset(next);
        Poll::Ready(planned)
    }

    /// Instant of the tick after `planned`. A tick counts as missed if it is late by over 5 ms, as in tokio.
    fn next(&self, planned: Instant, now: Instant) -> Instant {
        let regular = planned.saturating_add(self.period);
        if now <= planned + Duration::from_millis(5) {
            return regular;
        }
        match self.missed_tick_behavior {
            MissedTickBehavior::Burst => regular,
            MissedTickBehavior::Delay => now.saturating_add(self.period),
            MissedTickBehavior::Skip => {
                let (late, period) = ((now - planned).as_nanos(), self.period.as_nanos());
                now.saturating_add(self.period) - Duration::from_nanos((late % period) as u64)
            }
        }
    }

    /// Ticks next a period from now.
    pub fn reset(&mut self) {
        self.reset_after(self.period);
    }

    /// Ticks next at once.
    pub fn reset_immediately(&mut self) {
        self.reset_after(Duration::ZERO);
    }

    /// Ticks next after this time.
    pub fn reset_after(&mut self, after: Duration) {
        self.reset_at(Instant::now().saturating_add(after));
    }

    /// Ticks next at this instant.
    pub fn reset_at(&mut self, deadline: Instant) {
        self.sleep.as_mut().reset(deadline);
    }

    /// Time between two ticks.
    #[must_use]
    pub fn period(&self) -> Duration {
        self.period
    }

    /// Behavior after a late poll.
    #[must_use]
    pub fn missed_tick_behavior(&self) -> MissedTickBehavior {
        self.missed_tick_behavior
    }

    /// Sets what it does when it is polled too late.
    pub fn set_missed_tick_behavior(&mut self, behavior: MissedTickBehavior) {
        self.missed_tick_behavior = behavior;
    }
}
