//! Exit codes of the commands.

use netsplit_testbed::run::Verdict;

/// Everything is as expected.
pub(super) const SUCCESS: u8 = 0;

/// A guarantee or invariant is violated.
pub(super) const VIOLATION: u8 = 1;

/// A verdict is unknown.
pub(super) const UNKNOWN: u8 = 2;

/// The command or a scenario is invalid.
pub(super) const INVALID: u8 = 3;

/// Exit code for the worst verdict of all runs.
pub(super) fn code(worst: Option<Verdict>) -> u8 {
    match worst {
        Some(Verdict::Violated) => VIOLATION,
        Some(Verdict::Unknown) => UNKNOWN,
        Some(Verdict::Holds) | None => SUCCESS,
    }
}
