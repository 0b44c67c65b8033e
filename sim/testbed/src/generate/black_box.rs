//! Scenarios that use no knowledge of a protocol's inside: no themes, and no invariants of its own.
//!
//! They show what a sweep finds in code that brings only its operations and guarantees.

use serde::{Deserialize, Serialize};

use super::ScenarioGenerator;

/// What a black-box sweep checks.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum BlackBox {
    /// The guarantees to clients, and those of the world.
    Guarantees,
    /// These, and the ready-made invariants that the mode uses.
    ReadyMade,
}

impl BlackBox {
    /// The flags that select it on the command line.
    #[must_use]
    pub fn flags(self) -> &'static str {
        match self {
            BlackBox::Guarantees => "--black-box",
            BlackBox::ReadyMade => "--black-box --ready-made",
        }
    }
}

impl ScenarioGenerator {
    /// Leaves out the themes and invariants of the mode. A program is a black box in any case: its invariants only say that it keeps
    /// running.
    #[must_use]
    pub fn black_box(mut self, checks: BlackBox) -> ScenarioGenerator {
        if self.file.is_some() {
            return self;
        }
        self.mode.themes = &[];
        self.edited_for_seed(move |document| {
            document.set(&["expect", "invariants"], Some(false.into()));
            if checks == BlackBox::ReadyMade {
                document.set(&["expect", "ready_made_invariants"], Some(true.into()));
            }
        })
    }
}
