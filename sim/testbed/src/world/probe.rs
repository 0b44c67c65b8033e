//! Repeating a run to learn about it: up to an instant, or with more in its trace.
//!
//! A *step* is one event of the world, counted from 1: a message arrives, a timer fires, a fault begins. The first boots are step 0.
//! A probe changes no step, so their numbers hold in each repetition.
//!
//! | target of the `tracing` event | comes | fields |
//! |---|---|---|
//! | [`STEP`] | before each step | `at`, `number` |
//! | [`SOURCE`] | before the line of a send, a write or an event; for a flush it is the line | `at`, `node`, `place`, `flush` |
//! | [`STATE`] | after a process has taken a step, and at the end of the run | `at`, `node`, `changes`, `state` |

use netsplit::{NodeId, SortedSet, Time};
use tracing::trace;

use super::environment::Environment;
use crate::debug_text::DebugText;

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
    /// The run ends before the first step that is later.
    pub until: Option<Time>,
    /// Whether its trace has the beginnings of steps.
    pub shows_steps: bool,
    /// Whether its trace has the places of effects in the code.
    pub shows_sources: bool,
    /// States that its trace has.
    pub states: States,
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

impl Environment<'_> {
    /// Begins the next step at this time. Returns false if the probe ends the run before it.
    #[inline(never)]
    pub(super) fn begin_probed_step(&self, at: Time) -> bool {
        let Some(probe) = &self.probe else {
            return true;
        };
        let goes_on = probe.until.is_none_or(|until| at <= until);
        if goes_on && probe.shows_steps {
            trace!(target: "step", %at, number = self.steps + 1);
        }
        goes_on
    }

    /// Whether the changes of a node in this step are wanted, and whether its whole state is.
    pub(super) fn wanted_state(&self, slot: usize) -> (bool, bool) {
        match self.probe.as_ref().map(|probe| &probe.states) {
            Some(States::Changes(node, from)) => {
                (*node == self.ids[slot] && self.now >= *from, false)
            }
            Some(States::AtSteps(steps)) if steps.contains(&self.steps) => (true, true),
            _ => (false, false),
        }
    }

    /// Slot of the node whose state is wanted when the run ends.
    pub(super) fn wanted_at_end(&self) -> Option<usize> {
        match self.probe.as_ref()?.states {
            States::AtEnd(node) => self.node_index.find(node),
            _ => None,
        }
    }

    /// Shows what has changed between two texts of a process, and its whole state.
    pub(super) fn trace_state(
        &self,
        slot: usize,
        texts: Option<(String, String)>,
        state: Option<String>,
    ) {
        let changes = texts.map(|(old, new)| DebugText(&old).changes(DebugText(&new)).join("\n"));
        trace!(target: "state", at = %self.now, node = %self.ids[slot], changes, state);
    }

    /// Shows the place of an effect in the code.
    pub(super) fn trace_source(&self, slot: usize, place: &str, flush: bool) {
        trace!(target: "source", at = %self.now, node = %self.ids[slot], place, flush);
    }
}
