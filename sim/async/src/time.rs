//! Time, with the names of `tokio::time`. It passes only between events of the simulation.
//!
//! Timers fire up to a millisecond late, as tokio's do. A sleep until the present instant, such as a sleep or timeout of zero and
//! the first tick of an interval, waits a millisecond for the next tick of tokio's timer. A sleep whose deadline has passed ends at once,
//! unless 128 others have at that instant: then it takes a millisecond too, so that a loop of them lets time pass.
//!
//! # Limits
//!
//! Computation takes no time: [`Instant::now`] does not change until the task waits. So code passes that checks a lease and then
//! relies on it, or that subtracts a second reading of the clock from a deadline that the first had not reached. Load never delays
//! a timer; only faults do.
//!
//! `pause`, `resume` and `advance` of tokio's feature `test-util` are missing.

mod instant;
mod interval;
mod timeout;

use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::SystemTime;

pub use self::instant::Instant;
pub use self::interval::{Interval, MissedTickBehavior, interval, interval_at};
pub use self::timeout::{Elapsed, Timeout, timeout, timeout_at};
pub use std::time::Duration;

use crate::context::{system, try_system};
use crate::timers::{TICK, TimerKey};

/// Errors of this module.
pub mod error {
    pub use super::Elapsed;
}

/// Added to the world's wall clock, which starts at 10^9 seconds, so that a run starts on 1 January 2026.
const WALL_CLOCK_OFFSET: Duration = Duration::from_secs(1_767_225_600 - 1_000_000_000);

/// This node's wall clock, in place of `SystemTime::now`. It starts on 1 January 2026. A fault can set it, even backwards.
#[must_use]
pub fn system_time() -> SystemTime {
    let wall = system(|system| system.now.wall);
    SystemTime::UNIX_EPOCH + WALL_CLOCK_OFFSET + Duration::from_nanos(wall.as_nanos())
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
        let is_postponed = |(due, _): TimerKey| due > Instant::now().reading();
        self.is_started && self.deadline <= Instant::now() && !self.timer.is_some_and(is_postponed)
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
                let later = match self.deadline == Instant::at(now) {
                    true => now + TICK,
                    false => system.timers.postpone_overdue(now)?,
                };
                return Some(system.timers.insert(later, cx.waker(), now));
            }
            if let Some(timer) = timer {
                system.timers.update(timer, cx.waker());
                return Some(timer);
            }
            Some(system.timers.insert(deadline, cx.waker(), now))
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
