//! Time, with the names of `tokio::time`. It passes only between events of the simulation.
//!
//! Timers fire up to a millisecond late, as tokio's do. A sleep whose deadline has passed ends at once, unless 128 others have at
//! that instant: then it takes a millisecond, so that a loop of them lets time pass.
//!
//! # Limits
//!
//! Computation takes no time: [`Instant::now`] does not change until the task waits. So code passes that checks a lease and then
//! relies on it, or that subtracts a second reading of the clock from a deadline that the first had not reached. Load never delays
//! a timer; only faults do.

mod interval;
mod timeout;

use std::fmt;
use std::ops::{Add, AddAssign, Sub, SubAssign};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::SystemTime;

use netsplit::{Span, Time};

pub use self::interval::{Interval, MissedTickBehavior, interval, interval_at};
pub use self::timeout::{Elapsed, Timeout, timeout, timeout_at};
pub use std::time::Duration;

use crate::context::{system, try_system};
use crate::timers::TimerKey;

/// Errors of this module.
pub mod error {
    pub use super::Elapsed;
}

/// Wall clock of a run at its start: 1 January 2026.
const START_OF_WALL_CLOCK: Duration = Duration::from_secs(1_767_225_600);

/// How far instants reach before the start of the machine: on Linux, `Instant::now() - age` is exact whatever the uptime.
const BEFORE_BOOT: Span = Span::nanos(100 * 365 * 86_400 * 1_000_000_000);

/// An instant on this node's monotonic clock.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Instant(Time);

fn span(duration: Duration) -> Span {
    Span::nanos(u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX))
}

fn duration(span: Span) -> Duration {
    Duration::from_nanos(span.as_nanos())
}

/// Panics if a duration overflows every instant of Linux, whose seconds are an `i64`.
#[track_caller]
fn assert_fits_instant(duration: Duration) {
    assert!(
        duration.as_secs() < i64::MAX as u64,
        "overflow of an instant by {duration:?}: use `checked_add` or `checked_sub`"
    );
}

impl Instant {
    /// Reading of the node's clock at this instant; zero before the start of the machine.
    fn reading(self) -> Time {
        if self.0 == Time::NEVER {
            return Time::NEVER;
        }
        Time::from_nanos(self.0.as_nanos().saturating_sub(BEFORE_BOOT.as_nanos()))
    }

    fn saturating_add(self, duration: Duration) -> Instant {
        Instant(self.0 + span(duration))
    }

    /// The present instant.
    #[must_use]
    pub fn now() -> Instant {
        Instant(system(|system| system.time()) + BEFORE_BOOT)
    }

    /// Time since this instant.
    #[must_use]
    pub fn elapsed(&self) -> Duration {
        Instant::now().duration_since(*self)
    }

    /// Time since `earlier`; zero if that is later.
    #[must_use]
    pub fn duration_since(&self, earlier: Instant) -> Duration {
        duration(self.0.since(earlier.0))
    }

    /// Time since `earlier`; zero if that is later.
    #[must_use]
    pub fn saturating_duration_since(&self, earlier: Instant) -> Duration {
        self.duration_since(earlier)
    }

    /// Time since `earlier`; `None` if that is later.
    #[must_use]
    pub fn checked_duration_since(&self, earlier: Instant) -> Option<Duration> {
        (earlier <= *self).then(|| self.duration_since(earlier))
    }

    /// The instant `duration` later; `None` if no run reaches it.
    #[must_use]
    pub fn checked_add(&self, duration: Duration) -> Option<Instant> {
        let later = self.0 + span(duration);
        (later < Time::NEVER).then_some(Instant(later))
    }

    /// The instant `duration` earlier; `None` if that is over a century before the start of the machine.
    #[must_use]
    pub fn checked_sub(&self, duration: Duration) -> Option<Instant> {
        let nanos = self.0.as_nanos().checked_sub(span(duration).as_nanos())?;
        Some(Instant(Time::from_nanos(nanos)))
    }
}

impl Add<Duration> for Instant {
    type Output = Instant;
    #[track_caller]
    fn add(self, duration: Duration) -> Instant {
        assert_fits_instant(duration);
        self.saturating_add(duration)
    }
}

impl AddAssign<Duration> for Instant {
    fn add_assign(&mut self, duration: Duration) {
        *self = *self + duration;
    }
}

impl Sub<Duration> for Instant {
    type Output = Instant;
    /// Saturates a century before the start of the machine.
    #[track_caller]
    fn sub(self, duration: Duration) -> Instant {
        assert_fits_instant(duration);
        self.checked_sub(duration).unwrap_or(Instant(Time::ZERO))
    }
}

impl SubAssign<Duration> for Instant {
    fn sub_assign(&mut self, duration: Duration) {
        *self = *self - duration;
    }
}

impl Sub for Instant {
    type Output = Duration;
    fn sub(self, earlier: Instant) -> Duration {
        self.duration_since(earlier)
    }
}

impl fmt::Debug for Instant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match BEFORE_BOOT.as_nanos().saturating_sub(self.0.as_nanos()) {
            0 => write!(f, "Instant({})", self.reading()),
            early => write!(f, "Instant(-{})", Time::from_nanos(early)),
        }
    }
}

/// This node's wall clock, in place of `SystemTime::now`. A fault can set it, even backwards.
#[must_use]
pub fn system_time() -> SystemTime {
    let wall = system(|system| system.now.wall);
    SystemTime::UNIX_EPOCH + START_OF_WALL_CLOCK + Duration::from_nanos(wall.as_nanos())
}

/// Future of [`sleep`].
#[derive(Debug)]
#[must_use = "futures do nothing unless you `.await` or poll them"]
pub struct Sleep {
    deadline: Instant,
    timer: Option<TimerKey>,
    /// Whether it was polled or reset: tokio starts its timer only then.
    is_started: bool,
}

/// Waits for `duration`.
pub fn sleep(duration: Duration) -> Sleep {
    sleep_until(Instant::now().saturating_add(duration))
}

/// Waits until `deadline`.
pub fn sleep_until(deadline: Instant) -> Sleep {
    Sleep {
        deadline,
        timer: None,
        is_started: false,
    }
}

impl Sleep {
    /// Instant at which it ends.
    #[must_use]
    pub fn deadline(&self) -> Instant {
        self.deadline
    }

    /// Whether it has ended. As in tokio, a sleep that was never polled or reset does not end.
    #[must_use]
    pub fn is_elapsed(&self) -> bool {
        self.is_started && self.deadline <= Instant::now()
    }

    /// Waits until another instant. A task that waits already is woken then, without another poll.
    pub fn reset(mut self: Pin<&mut Self>, deadline: Instant) {
        self.timer = self.timer.and_then(|timer| {
            try_system(|system| {
                let now = system.time();
                system.timers.reset(timer, deadline.reading(), now)
            })?
        });
        self.deadline = deadline;
        self.is_started = true;
    }
}

impl Future for Sleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        self.is_started = true;
        let timer = self.timer;
        // The timer of an overdue sleep was postponed.
        let deadline = timer.map_or(self.deadline.reading(), |(due, _)| due);
        self.timer = system(|system| {
            let now = system.time();
            if deadline <= now {
                if let Some(timer) = timer {
                    system.timers.remove(timer);
                    return None;
                }
                let later = system.timers.postpone_overdue(now)?;
                return Some(system.timers.insert(later, cx.waker()));
            }
            if let Some(timer) = timer {
                system.timers.update(timer, cx.waker());
                return Some(timer);
            }
            Some(system.timers.insert(deadline, cx.waker()))
        });
        if self.timer.is_none() {
            Poll::Ready(())
        } else {
            Poll::Pending
        }
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        if let Some(timer) = self.timer {
            try_system(|system| system.timers.remove(timer));
        }
    }
}
