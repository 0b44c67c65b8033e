//! Measurement of one run from an instant on.

use netsplit::{Mode, Span, Time};
use netsplit_checkers::history::Headers;

use crate::quality::staleness;
use crate::scenario::{Scenario, Setup};
use crate::world::{RunResult, Traffic};

/// Measurements of one run.
#[derive(Clone, Debug, Default)]
pub struct Measured {
    /// Latencies of successful operations, ascending.
    pub latencies: Vec<Span>,
    /// Staleness of each write: time from its acknowledgement until the start of the last read that did not show it.
    pub seen: Vec<Span>,
    /// Longest time without a successful operation.
    pub silent: Span,
    /// Flushes.
    pub flushes: u64,
    /// Messages by kind.
    pub sent: Vec<(&'static str, Traffic)>,
}

/// Measures a run from an instant on.
pub(super) fn of<M: Mode>(scenario: &Scenario<M>, run: &RunResult<M>, from: Span) -> Box<Measured> {
    let window = (Time::ZERO + from, run.ended);
    let (latencies, silent) = responses(run.history.headers(), window);
    Box::new(Measured {
        latencies,
        seen: staleness::lags(&scenario.checkers, run.history.erased(), &run.log, window),
        silent,
        flushes: run.flushes,
        sent: traffic(scenario, &run.messages),
    })
}

/// Latencies of the operations that succeeded within a time, and the longest time without one.
fn responses(operations: Headers<'_>, (from, until): (Time, Time)) -> (Vec<Span>, Span) {
    let (mut latencies, mut ends) = (Vec::new(), vec![from, until]);
    for operation in operations {
        if let Some(returned) = operation.returned().filter(|moment| moment.at >= from) {
            latencies.push(returned.at.since(operation.invoked.at));
            ends.push(returned.at);
        }
    }
    latencies.sort_unstable();
    ends.sort_unstable();
    let silent = ends.windows(2).map(|pair| pair[1].since(pair[0])).max();
    (latencies, silent.unwrap_or_default())
}

fn traffic(setup: &Setup, sent: &[Traffic]) -> Vec<(&'static str, Traffic)> {
    let kinds = setup.messages.iter().copied();
    kinds.zip(sent.iter().copied()).collect()
}
