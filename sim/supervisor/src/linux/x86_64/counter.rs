//! Forbids `rdtsc` in the supervisor too, while it runs a guest.
//!
//! The kernel writes a control register whenever it switches between a thread that may read the time stamp counter and one that
//! may not. In a virtual machine that write leaves to the hypervisor, and the two of each stop take over a third of all time.

use std::cell::Cell;
use std::sync::atomic::{AtomicBool, Ordering};

use rustix::process::{TimeStampCounterReadability, set_time_stamp_counter_readability};

static IS_ALLOWED: AtomicBool = AtomicBool::new(false);

thread_local! {
    static IS_SET: Cell<bool> = const { Cell::new(false) };
}

/// Does work that reads a clock, also within a step.
pub(crate) fn with_clock<T>(work: impl FnOnce() -> T) -> T {
    let was_set = IS_SET.get() && trap(false);
    let result = work();
    if was_set {
        trap(true);
    }
    result
}

/// Sets or lifts the trap of this thread, and returns whether the kernel has done so.
fn trap(is_set: bool) -> bool {
    IS_SET.set(is_set);
    set_time_stamp_counter_readability(match is_set {
        true => TimeStampCounterReadability::RaiseSIGSEGV,
        false => TimeStampCounterReadability::Readable,
    })
    .is_ok()
}

pub(crate) fn forgo_clock_during_steps() {
    IS_ALLOWED.store(true, Ordering::Relaxed);
}

/// While it exists, this thread faults if it reads a clock.
pub(crate) struct CounterTrap(());

impl CounterTrap {
    pub(crate) fn set() -> Option<Self> {
        (IS_ALLOWED.load(Ordering::Relaxed) && trap(true)).then(|| Self(()))
    }
}

impl Drop for CounterTrap {
    fn drop(&mut self) {
        trap(false);
    }
}
