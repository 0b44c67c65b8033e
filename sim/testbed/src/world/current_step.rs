//! Time and node of the step that runs on this thread, for the `tracing` events of the code under test.

use std::cell::Cell;

use netsplit::{NodeId, Time};
use tracing::level_filters::LevelFilter;

thread_local! {
    static STEP: Cell<Option<(Time, NodeId)>> = const { Cell::new(None) };
}

/// Begins or ends a step. Does nothing without a subscriber.
#[inline]
pub(crate) fn set(step: Option<(Time, NodeId)>) {
    if LevelFilter::current() != LevelFilter::OFF {
        STEP.set(step);
    }
}

/// The running step, for a subscriber. The tasks of a service for madsim run outside of steps.
pub fn get() -> Option<(Time, NodeId)> {
    STEP.get()
}
