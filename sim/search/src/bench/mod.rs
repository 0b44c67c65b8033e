//! Benchmarks in virtual time: throughput, latency and cost of a scenario, or of a whole mode.
//!
//! [`sustainable`] searches for the rate of one scenario. A whole mode is a list of [`case`]s: searches of that kind, and some runs at a
//! fixed load. All modes get the same machines, links, clients and values, and each its own [`netsplit::BenchProfile`]. Results are
//! exact and the same on every machine, so they can be committed as a [`baseline`], and a difference means that a protocol behaves
//! differently.

pub mod baseline;
pub mod case;
pub mod metric;
pub mod question;
pub mod setting;
pub mod slo;
pub mod subject;
pub mod sustainable;

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use netsplit_testbed::scenario::ScenarioError;

use crate::{IsInterrupted, in_order_until};

/// Results of one case: whole numbers by name.
pub type Figures = BTreeMap<String, u64>;

/// Results of all cases by name.
pub type Results = BTreeMap<String, Figures>;

/// Measures each job on one of several threads, and hands it to `take` with its result, until the first error.
pub fn measure_each<J: Sync, T: Send>(
    jobs: &[J],
    (threads, is_interrupted): (usize, IsInterrupted<'_>),
    measure: impl Fn(&J) -> Result<T, ScenarioError> + Sync,
    mut take: impl FnMut(&J, T) + Send,
) -> Result<(), ScenarioError> {
    let mut ended = Ok(());
    let work = |place: usize| (place, measure(&jobs[place]));
    in_order_until(
        is_interrupted,
        jobs.len(),
        threads,
        work,
        |(place, found)| {
            match found {
                Ok(found) => take(&jobs[place], found),
                Err(error) => ended = Err(error),
            }
            match ended {
                Ok(()) => ControlFlow::Continue(()),
                Err(_) => ControlFlow::Break(()),
            }
        },
    );
    ended
}
