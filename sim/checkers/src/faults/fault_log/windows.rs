//! Times in which one part of a cluster had a fault.

use netsplit::{Span, Time};

/// Fault windows of one scope, in order. Windows that overlap are merged.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Windows {
    /// The number of faults that are active now.
    pub(super) active: u32,
    /// The earliest end of the window, for instant faults with a lasting effect.
    pub(super) lasts_until: Time,
    pub(super) times: Vec<(Time, Time)>,
}

impl Windows {
    pub(super) fn begin(&mut self, at: Time) {
        if self.active == 0 {
            match self.times.last_mut() {
                Some((_, until)) if *until > at => *until = Time::NEVER,
                _ => self.times.push((at, Time::NEVER)),
            }
        }
        self.active += 1;
    }

    pub(super) fn end(&mut self, at: Time) {
        assert!(self.active > 0, "a fault ended that had not begun");
        self.active -= 1;
        if self.active == 0
            && let Some((_, until)) = self.times.last_mut()
        {
            *until = at.max(self.lasts_until);
        }
    }

    /// The windows that end at an instant or later.
    pub(super) fn ending_since(&self, from: Time) -> &[(Time, Time)] {
        let first = self.times.partition_point(|(_, until)| *until < from);
        &self.times[first..]
    }

    /// Adds a fault at one instant, whose effect lasts.
    pub(super) fn instant(&mut self, at: Time, lasts: Span) {
        self.lasts_until = self.lasts_until.max(at + lasts);
        self.begin(at);
        self.end(at);
    }

    pub(super) fn overlap(&self, from: Time, until: Time) -> bool {
        let next = self.ending_since(from).first();
        next.is_some_and(|(begins, _)| *begins <= until)
    }
}
