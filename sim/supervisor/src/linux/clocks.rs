//! The guest's clocks, and how they follow the caller's.

use crate::Clock;

pub(crate) const NEVER: u64 = u64::MAX;
pub(crate) const MILLISECOND: u64 = 1_000_000;
pub(crate) const SECOND: u64 = 1_000_000_000;

/// All times within the supervisor are those of the guest's monotonic clock. It runs as the caller's does, also from one life to the next.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Clocks {
    pub(crate) now: u64,
    /// What the wall clock is ahead of `now`, modulo 2^64.
    pub(crate) wall_lead: u64,
    /// What `now` is ahead of the caller's monotonic clock, modulo 2^64.
    lead: u64,
    /// What both clocks of this node differ from those of others. Programs seed generators and make ids from the time.
    offset: u64,
}

impl Clocks {
    pub(crate) fn new(
        Clock {
            monotonic_ns,
            wall_ns,
        }: Clock,
        offset: u64,
    ) -> Self {
        let uptime = 1000 * SECOND + monotonic_ns.min(i64::MAX as u64 / 4);
        Self {
            now: uptime + offset,
            wall_lead: wall_ns.wrapping_sub(uptime),
            lead: 0,
            offset,
        }
    }

    /// Declares that it is now `clock` for the caller.
    pub(crate) fn align(&mut self, clock: Clock) {
        self.lead = self.now.wrapping_sub(clock.monotonic_ns);
        self.follow(clock);
    }

    pub(crate) fn follow(&mut self, clock: Clock) {
        let elapsed = clock.monotonic_ns.saturating_sub(self.for_caller(self.now));
        self.now = self.now.saturating_add(elapsed).min(i64::MAX as u64);
        self.wall_lead = clock
            .wall_ns
            .saturating_add(self.offset)
            .wrapping_sub(self.now);
    }

    pub(crate) fn for_caller(&self, time: u64) -> u64 {
        self.now
            .wrapping_sub(self.lead)
            .saturating_add(time.saturating_sub(self.now))
    }

    pub(crate) fn wall(&self) -> u64 {
        self.now.wrapping_add(self.wall_lead)
    }

    /// When the wall clock will show `wall_ns`, if it runs evenly.
    pub(crate) fn when_wall_shows(&self, wall_ns: u64) -> u64 {
        self.now.saturating_add(wall_ns.saturating_sub(self.wall()))
    }
}

/// When a wait ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Deadline {
    pub(crate) at: u64,
    /// The date that the guest waits for. Then `at` moves when the wall clock jumps.
    pub(crate) wall_ns: Option<u64>,
}

impl Deadline {
    pub(crate) const NEVER: Self = Self::at(NEVER);

    pub(crate) const fn at(at: u64) -> Self {
        Self { at, wall_ns: None }
    }

    /// Follows a wall clock that has jumped or drifted.
    pub(crate) fn adjust(&mut self, clocks: &Clocks) {
        let Some(wall_ns) = self.wall_ns else { return };
        let at = clocks.when_wall_shows(wall_ns);
        // A clock that froze just before the date would otherwise ask for a step every few nanoseconds.
        self.at = if at > self.at.max(clocks.now) {
            at.max(clocks.now + MILLISECOND)
        } else {
            at
        };
    }
}

/// An alarm, a POSIX timer or a timer descriptor.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Timer {
    pub(crate) next: u64,
    pub(crate) interval: u64,
    /// Whether absolute times for it are dates.
    pub(crate) is_wall: bool,
}

impl Timer {
    pub(crate) fn disarmed(is_wall: bool) -> Self {
        Self {
            next: NEVER,
            interval: 0,
            is_wall,
        }
    }

    /// Returns how often the timer has expired since the last call.
    pub(crate) fn expire(&mut self, now: u64) -> u64 {
        let Some(late) = now.checked_sub(self.next) else {
            return 0;
        };
        let times = late.checked_div(self.interval).unwrap_or(0) + 1;
        self.next = if self.interval == 0 {
            NEVER
        } else {
            self.next
                .saturating_add(times.saturating_mul(self.interval))
        };
        times
    }

    pub(crate) fn remaining(&self, now: u64) -> u64 {
        if self.next == NEVER {
            0
        } else {
            self.next.saturating_sub(now).max(1)
        }
    }
}
