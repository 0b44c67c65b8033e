//! Repeating a run to learn about it: up to an instant, with another continuation, or with more in its trace.
//!
//! A *step* is one event of the world, counted from 1: a message arrives, a timer fires, a fault begins. The first boots are step 0.
//! A probe changes no step before its fork, so their numbers hold in each repetition.
//!
//! | target of the `tracing` event | comes | fields |
//! |---|---|---|
//! | [`STEP`] | before each step | `at`, `number` |
//! | [`SOURCE`] | before the line of a send, a write or an event; for a flush it is the line | `at`, `node`, `place`, `flush` |
//! | [`STATE`] | after a process has taken a step, and at the end of the run | `at`, `node`, `changes`, `state` |

use std::cell::RefCell;
use std::sync::Arc;

use netsplit::{NodeId, SortedSet, Time};

use super::environment::Environment;

/// Target of the events that begin a step.
pub const STEP: &str = "step";
/// Target of the events that name the file and line of an effect.
pub const SOURCE: &str = "source";
/// Target of the events that show a process and its disk.
pub const STATE: &str = "state";

/// What a repetition of a run does differently.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Probe {
    /// The run goes on in another way from here.
    pub fork: Option<Fork>,
    /// The run ends before the first step that is later.
    pub until: Option<Time>,
    /// Whether its trace has the beginnings of steps.
    pub shows_steps: bool,
    /// Whether its trace has the places of effects in the code.
    pub shows_sources: bool,
    /// States that its trace has.
    pub states: States,
}

/// Another continuation of a run: all later draws differ. Messages in flight and armed timers keep their times, and so do faults.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Fork {
    /// Number of the last step that stays the same.
    pub after_step: u64,
    /// Which of the continuations it is.
    pub variant: u64,
    /// Whether the faults that have not begun by then are left out.
    pub drops_faults: bool,
}

impl Fork {
    /// The continuation with this number, with all faults.
    #[must_use]
    pub fn new(after_step: u64, variant: u64) -> Fork {
        Fork {
            after_step,
            variant,
            drops_faults: false,
        }
    }
}

/// States of processes in a trace.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub enum States {
    /// None.
    #[default]
    None,
    /// What each step of a node has changed, from an instant on.
    Changes(NodeId, Time),
    /// That, and the whole state, for each node that takes one of these steps.
    AtSteps(SortedSet<u64>),
    /// The whole state of a node, when the run ends.
    AtEnd(NodeId),
}

thread_local! {
    static ATTACHED: RefCell<Option<Arc<Probe>>> = const { RefCell::new(None) };
}

impl Probe {
    /// Applies it to each run that `work` starts on this thread.
    pub fn during<R>(&self, work: impl FnOnce() -> R) -> R {
        inherit(Some(Arc::new(self.clone())), work)
    }
}

/// The probe of this thread.
pub(super) fn attached() -> Option<Arc<Probe>> {
    ATTACHED.with_borrow(Clone::clone)
}

/// Runs `work` with the probe of another thread.
pub(super) fn inherit<R>(probe: Option<Arc<Probe>>, work: impl FnOnce() -> R) -> R {
    /// Puts the outer probe back, also after a panic.
    struct Outer(Option<Arc<Probe>>);
    impl Drop for Outer {
        fn drop(&mut self) {
            ATTACHED.set(self.0.take());
        }
    }
    let _outer = Outer(ATTACHED.replace(probe));
    work()
}

impl Environment<'_> {
    /// Varies the draws of all that depends on no protocol.
    pub(super) fn fork(&mut self, fork: Fork, salt: u64) {
        self.seed ^= salt;
        self.network.vary(salt);
        self.clients.workload.vary(salt);
        self.schedule.vary(salt, fork.drops_faults);
        for machine in &mut self.machines {
            machine.disk_draws = machine.disk_draws.varied(salt);
        }
    }
}
