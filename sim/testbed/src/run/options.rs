//! How a run is made, beside its scenario and its seed.

use netsplit::{NegativeControl, Span};

use crate::world::probe::Probe;
use crate::world::runtime::Backend;

/// Arguments of a run. Only `control` and `is_noiseless` change its course.
#[derive(Clone, Default)]
pub struct RunOptions {
    /// What executes it, unless its scenario can run on one backend only.
    pub backend: Backend,
    /// What its trace shows besides, and where it ends early.
    pub probe: Option<Probe>,
    /// The control for which the faults of its scenario stand, if it is one. The run then goes on after a violation, so that each check has its turn.
    pub control: Option<NegativeControl>,
    /// Whether it leaves out the packet faults under `[network]`.
    pub is_noiseless: bool,
    /// Figures that it gathers.
    pub measures: Measures,
    /// Whether its programs run from their start under plain ptrace, where they can damage nothing of netsplit. That is slower.
    pub is_plain: bool,
}

impl RunOptions {
    /// The defaults, on this backend.
    pub fn on(backend: Backend) -> Self {
        RunOptions {
            backend,
            ..RunOptions::default()
        }
    }

    /// The same with these measurements.
    #[must_use]
    pub fn measuring(self, measures: Measures) -> Self {
        RunOptions { measures, ..self }
    }

    /// The same, without any shortcut for programs.
    #[must_use]
    pub fn plain(self) -> Self {
        RunOptions {
            is_plain: true,
            ..self
        }
    }
}

/// Figures that a run gathers beyond those of every run. With the last three no checker runs, so the verdict is unknown.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Measures {
    /// None.
    #[default]
    Nothing,
    /// The quality of the service.
    Service,
    /// That, and the performance.
    Performance,
    /// The history of client operations, as the text of a file: see [`export`](super::export).
    History,
    /// The performance of a run without invariants and recovery phase, with the staleness of its reads in place of the replication of
    /// its writes.
    Traffic {
        /// End of the warm-up.
        from: Span,
    },
    /// The performance of such a run, with replication. A panic, a livelock or a storm of messages ends the window early.
    Load {
        /// End of the warm-up.
        from: Span,
    },
}
