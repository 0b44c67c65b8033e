//! Generated scenarios whose workload goes on long after their faults.
//!
//! Checkers of bounds in time wait until the system has surely recovered, which can take longer than a whole fault phase. The
//! recovery phase is no substitute, since it ends as soon as the replicas agree.

use netsplit::Span;

use super::bandwidth::Limited;
use crate::scenario::{ModeInfo, Setup};

/// Every so many seeds one has a quiet end. It is a prime, so that shards get equal shares of these long runs.
const PERIOD: u64 = 31;
/// Longest time without faults that a scenario waits for a checker.
const LONGEST: Span = Span::secs(900);

/// Time without faults to add to the scenario of a seed, if any.
///
/// Scenarios with limited bandwidth get none: a full queue drops messages although no fault is active.
pub(super) fn choose(mode: &ModeInfo, seed: u64, setup: &Setup) -> Option<Span> {
    let needed = setup.contract.fault_free_time.min(LONGEST);
    let is_chosen = seed % PERIOD == PERIOD - 1 && Limited::choose(mode, seed).is_none();
    // Faults can outlast the usual duration by a quarter, and the checkers need operations.
    (is_chosen && needed > Span::ZERO).then(|| needed + setup.length / 2)
}
