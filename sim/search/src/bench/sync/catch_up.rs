//! Catch-up: a server is partitioned from the others while clients write, and then gets what it has missed.

use netsplit::{Span, Time};
use netsplit_testbed::performance::Performance;
use netsplit_testbed::scenario::ScenarioError;

use super::question::Setting;
use super::subject::{Subject, Workload};
use crate::bench::Figures;

/// Ending of the name of the case.
pub const NAME: &str = "partition";

/// Names of figures. Each is the median of the runs. A time is missing if its run has ended first.
pub const ACKNOWLEDGED: &str = "acknowledged in the partition";
/// Name of the figure for the writes that wait when the fault ends.
pub const BACKLOG: &str = "backlog at its end";
/// Name of the figure for the writes that never reach every replica.
pub const REMAINING: &str = "never replicated";

/// Seconds under load before the partition, of the partition, and after it.
const BEFORE: u64 = 4;
const CUT: u64 = 10;
const AFTER: u64 = 40;
const SEEDS: u64 = 5;

/// Instants of the chart, as milliseconds from the start of the partition and names of their figures.
pub fn samples() -> impl Iterator<Item = (u64, String)> {
    let instants = (0..=(CUT + AFTER) * 1_000).step_by(500);
    instants.map(|millis| (millis, format!("backlog at {millis:05} ms")))
}

pub(super) fn measure(subject: &Subject<'_>) -> Result<Figures, ScenarioError> {
    let at = subject.warm_up() + Span::secs(BEFORE);
    let fault = format!(
        "[[fault]]\nat = \"{at}\"\nfor = \"{CUT}s\"\npartition = [\"{}\", \"others\"]\n",
        subject.mode.load().master
    );
    let load = Workload {
        clients: 30,
        per_second: 100,
        length: Span::secs(BEFORE + CUT + AFTER),
    };
    let source = subject.source(&Setting::base(subject), &load, &fault);
    let runs = (0..SEEDS).map(|seed| super::run(subject, &source, seed));
    let runs = runs.collect::<Result<Vec<Performance>, _>>()?;
    let (start, end) = (Time::ZERO + at, Time::ZERO + at + Span::secs(CUT));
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
    let times = ascending(&|run| {
        let mut missed = run.writes.as_ref()?.iter().filter(|it| it.acked < end);
        let last = missed.try_fold(end, |last, write| Some(last.max(write.spread?)))?;
        Some(last.since(end).as_nanos() / 1_000)
    });
    note("catch-up median us", times[runs.len() / 2]);
    note("catch-up longest us", times[runs.len() - 1]);
    Ok(figures)
}
