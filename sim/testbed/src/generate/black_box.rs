//! Scenarios that use no knowledge of a protocol's inside: no themes, and no invariants of its own.
//!
//! They show what a sweep finds in code that brings only its operations and guarantees.

use netsplit_format::document::Document;
use serde::{Deserialize, Serialize};

use super::{Overrides, accepted_text};
use crate::scenario::{ModeInfo, ScenarioError, Source};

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

    /// Turns the invariants of a scenario off.
    ///
    /// # Errors
    /// If it is no TOML.
    pub fn apply(self, mut source: Source) -> Result<Source, ScenarioError> {
        let mut document = Document::read(&source)?;
        document = document.with(&["expect", "invariants"], Some(false.into()));
        if self == BlackBox::ReadyMade {
            document = document.with(&["expect", "ready_made_invariants"], Some(true.into()));
        }
        let story = source
            .text
            .lines()
            .next()
            .and_then(|it| it.strip_prefix("# "));
        source.text = document.write(story.unwrap_or_default());
        Ok(source)
    }

    /// The scenario of a seed.
    pub(crate) fn draw(
        self,
        mode: ModeInfo,
        seed: u64,
        overrides: Overrides,
    ) -> Result<Source, ScenarioError> {
        self.apply(accepted_text(
            &ModeInfo {
                themes: &[],
                ..mode
            },
            seed,
            overrides,
        )?)
    }
}
