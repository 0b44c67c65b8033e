//! Failures that do not count, since the simulation may be at fault for them.

use std::sync::{Mutex, PoisonError};

use netsplit::SortedSet;

use super::Run;
use crate::journal::Listeners;

const DIFFERS: &str = "NOT DETERMINISTIC: a second run of this seed took another course. Usual causes are the instruction `rdrand` in a \
    library, a thread that spins, and a file of this machine that has changed";

impl Run {
    /// Makes the verdict unknown for this one reason.
    pub fn make_unknown(&mut self, reason: String) {
        self.violations.clear();
        self.cause.clear();
        (self.unknown, self.missed) = (vec![reason], 0);
    }

    /// Turns the violations into a reason for an unknown verdict, which still shows them.
    pub fn acquit(&mut self, reason: &str) {
        let violations = Vec::from_iter(self.violations.iter().map(ToString::to_string));
        let violations = violations.join("\n  ");
        self.make_unknown(format!("{reason}. So this does not count:\n  {violations}"));
    }

    /// Makes a failure unknown unless a second run takes the same course. That run is in no trace.
    pub fn confirm(&mut self, again: impl FnOnce() -> Run) {
        /// The digests of the failures that have been confirmed. Reports repeat a run several times, to show it.
        static CONFIRMED: Mutex<SortedSet<u64>> = Mutex::new(SortedSet::new());
        let confirmed = || CONFIRMED.lock().unwrap_or_else(PoisonError::into_inner);
        if self.violations.is_empty() || confirmed().contains(&self.digest) {
            return;
        }
        let again = Listeners::none().during(again);
        if again.digest == self.digest && !again.violations.is_empty() {
            confirmed().insert(self.digest);
        } else {
            let why = again.unknown.get(again.missed);
            let why = why.map_or_else(String::new, |why| format!(". The second is UNKNOWN: {why}"));
            self.acquit(&format!("{DIFFERS}{why}"));
        }
    }
}
