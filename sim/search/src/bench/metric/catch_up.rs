//! Catch-up: a server is partitioned from the others while clients write, and then gets what it has missed.

use netsplit::{Span, Time};
use netsplit_testbed::performance::Performance;
use netsplit_testbed::run::Runnable;
use netsplit_testbed::scenario::ScenarioError;

use super::micros;
use crate::bench::Figures;

/// Names of figures. Each is the median of the runs. A time is missing if its run has ended first.
pub const ACKNOWLEDGED: &str = "acknowledged in the partition";
/// Name of the figure for the writes that wait when the fault ends.
pub const BACKLOG: &str = "backlog at its end";
/// Name of the figure for the writes that never reach every replica.
pub const REMAINING: &str = "never replicated";

/// Time under load before the partition, of the partition, and after it.
pub(in crate::bench) const BEFORE: Span = Span::secs(4);
pub(in crate::bench) const CUT: Span = Span::secs(10);
pub(in crate::bench) const AFTER: Span = Span::secs(40);
const SEEDS: u64 = 5;

/// Instants of the chart, as milliseconds from the start of the partition and names of their figures.
pub fn samples() -> impl Iterator<Item = (u64, String)> {
    let instants = (0..=micros(CUT + AFTER) / 1_000).step_by(500);
    instants.map(|millis| (millis, format!("backlog at {millis:05} ms")))
}

/// Figures of the scenario; none if its mode does not tell when a write has reached every replica.
pub(super) fn measure(scenario: &dyn Runnable, warm_up: Span) -> Result<Figures, ScenarioError> {
    let runs = (0..SEEDS).map(|seed| super::run(scenario, seed, warm_up));
    let runs = runs.collect::<Result<Vec<Performance>, _>>()?;
    let start = Time::ZERO + warm_up + BEFORE;
    let end = start + CUT;
    let ascending = |of: &dyn Fn(&Performance) -> Option<u64>| {
        let mut values: Vec<Option<u64>> = runs.iter().map(of).collect();
        values.sort_by_key(|value| value.unwrap_or(u64::MAX));
        values
    };
    let mut figures = Figures::new();
    let mut note = |name: &str, value: Option<u64>| {
        figures.extend(value.map(|value| (name.to_owned(), value)));
    };
    let median = |of: &dyn Fn(&Performance) -> Option<u64>| ascending(of)[runs.len() / 2];
    let backlog = |at: Time| median(&|run| Some(run.backlog_at(at)? as u64));
    for (millis, name) in samples() {
        note(&name, backlog(start + Span::millis(millis)));
    }
    note(BACKLOG, backlog(end));
    let acknowledged = median(&|run| {
        let acked = run.writes.as_ref()?.iter().map(|write| write.acked);
        Some(acked.filter(|at| (start..end).contains(at)).count() as u64)
    });
    note(ACKNOWLEDGED, acknowledged);
    let remaining = median(&|run| {
        let missed = run.writes.as_ref()?.iter().filter(|it| it.acked < end);
        Some(missed.filter(|write| write.spread.is_none()).count() as u64)
    });
    note(REMAINING, remaining);
    let times = ascending(&|run| run.writes.as_ref().and(run.catch_up(end)).map(micros));
    note("catch-up median us", times[runs.len() / 2]);
    note("catch-up longest us", times[runs.len() - 1]);
    Ok(figures)
}
