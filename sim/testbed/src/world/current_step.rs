//! Time and node of the step that runs on this thread, for what the code in it writes into the journal, and for a
//! tracer that names its system calls.

use std::cell::Cell;
use std::fmt;
use std::sync::OnceLock;

use netsplit::{NodeId, Time};

use crate::journal::{self, Observation, Observed};

thread_local! {
    static STEP: Cell<Option<(Time, NodeId)>> = const { Cell::new(None) };
    /// The same for a tracer. The time outlasts its step.
    static LATEST: Cell<(Time, Option<NodeId>)> = const { Cell::new((Time::ZERO, None)) };
}

/// Tells a tracer that a run begins or ends.
static ANNOUNCE: OnceLock<fn(Option<u64>)> = OnceLock::new();

/// Begins or ends a step.
#[inline]
pub(crate) fn set(step: Option<(Time, NodeId)>) {
    STEP.set(step);
    if ANNOUNCE.get().is_some() {
        publish(step);
    }
}

#[cold]
fn publish(step: Option<(Time, NodeId)>) {
    LATEST.set(step.map_or((LATEST.get().0, None), |(at, node)| (at, Some(node))));
}

/// Begins the run of a seed on this thread, or ends it.
pub(crate) fn set_running(seed: Option<u64>) {
    if let Some(announce) = ANNOUNCE.get() {
        LATEST.set((Time::ZERO, None));
        announce(seed);
    }
}

/// Makes the thread of each run call `announce`: at its start with the seed, and at its end without.
#[doc(hidden)]
pub fn announce_to(announce: fn(Option<u64>)) {
    ANNOUNCE.get_or_init(|| announce);
}

/// The time of the latest step of an announced run on this thread, with its node unless it has ended.
#[doc(hidden)]
pub fn latest() -> (Time, Option<NodeId>) {
    LATEST.get()
}

/// The running step. The tasks of a service for madsim run outside of steps.
pub fn get() -> Option<(Time, NodeId)> {
    STEP.get()
}

/// Records what happens in the running step, if there is one.
pub fn record(what: Observed<'_>, text: fmt::Arguments<'_>) {
    if let Some((at, node)) = get() {
        journal::record(&Observation {
            at,
            node: Some(node),
            what,
            text,
        });
    }
}
