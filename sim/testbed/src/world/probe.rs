//! Repeating a run to learn about it: up to an instant, or with more in its trace.
//!
//! A *step* is one event of the world, counted from 1: a message arrives, a timer fires, a fault begins. The first boots are step 0.
//! A probe changes no step, so their numbers hold in each repetition.
//! It adds [`Observed::Source`] and [`Observed::State`] to the journal.

use netsplit::{NodeId, SortedSet, Time};

use super::environment::Environment;
use crate::debug_text::DebugText;
use crate::journal::{self, Observation, Observed};

/// What a repetition of a run does differently.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Probe {
    /// The run ends before the first step that is later.
    pub until: Option<Time>,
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
        let until = self.probe.as_ref().and_then(|probe| probe.until);
        let goes_on = until.is_none_or(|until| at <= until);
        if goes_on && self.traced {
            journal::record(&Observation {
                at,
                node: None,
                what: Observed::Step(self.steps + 1),
                text: format_args!(""),
            });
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
        let (changes, state) = (changes.as_deref(), state.as_deref());
        self.record(slot, Observed::State { changes, state }, format_args!(""));
    }

    /// Shows the place of an effect in the code.
    pub(super) fn trace_source(&self, slot: usize, place: &str, flush: bool) {
        self.record(slot, Observed::Source(place), format_args!(""));
        if flush {
            self.record(slot, Observed::Flush, format_args!("flushes"));
        }
    }
}
