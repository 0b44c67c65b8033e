//! Benchmarks in virtual time: throughput, latency and cost of each mode.
//!
//! All modes get the same machines, links, clients and values, and each its own [`netsplit::BenchProfile`]. Results are
//! exact and the same on every machine, so they can be committed, and a difference means that a protocol behaves
//! differently.

pub mod baseline;
pub mod matrix;
pub mod selection;
pub mod slo;
pub mod sustainable;
pub mod sync;

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use netsplit::Span;
use netsplit_testbed::run::per_mille;
use netsplit_testbed::scenario::ScenarioError;

use self::matrix::{Case, Metric};
use crate::in_order;

/// Results of one case: whole numbers by name.
pub type Figures = BTreeMap<String, u64>;

/// Results of all cases by name.
pub type Results = BTreeMap<String, Figures>;

/// Measures cases in parallel, and calls `done` after each. A case with a [misconfiguration](Case::misconfiguration) gets no figures.
///
/// # Errors
/// If the [`netsplit::BenchProfile`] of a mode makes no scenario, or a base case with a misconfiguration.
pub fn measure(
    cases: &[Case<'_>],
    threads: usize,
    done: impl Fn() + Sync,
) -> Result<Results, ScenarioError> {
    collect(cases.len(), threads, |place| {
        let case: &Case<'_> = &cases[place];
        let figures = figures(case);
        done();
        (case.name.clone(), figures)
    })
}

/// Figures of cases that `work` measures and names by their places, or the first error.
fn collect(
    cases: usize,
    threads: usize,
    work: impl Fn(usize) -> (String, Result<Figures, ScenarioError>) + Sync,
) -> Result<Results, ScenarioError> {
    let mut results = Ok(Results::new());
    in_order(cases, threads, work, |(name, figures)| {
        match (figures, &mut results) {
            (Ok(figures), Ok(results)) => {
                results.insert(name, figures);
                ControlFlow::Continue(())
            }
            (Err(problem), _) => {
                results = Err(problem
                    .within("a case made from `Extras::bench`, with `nodes` from its `sizes`"));
                ControlFlow::Break(())
            }
            (Ok(_), Err(_)) => ControlFlow::Break(()),
        }
    });
    results
}

fn figures(case: &Case<'_>) -> Result<Figures, ScenarioError> {
    let scenario = case.mode.read(&case.source)?;
    let mut figures = Figures::new();
    if let Some(reason) = case.misconfiguration() {
        // Without figures, `bench --check` would compare nothing.
        return match case.is_watched {
            true => Err(ScenarioError::new(&case.source, None, reason)),
            false => Ok(figures),
        };
    }
    let mut note = |name: &str, of: &mut Vec<Span>, percents: &[(&str, usize)]| {
        of.sort_unstable();
        for (percent, rank) in percents {
            let found = per_mille(of, *rank);
            let micros = found.map(|span| span.as_nanos() / 1_000);
            figures.extend(micros.map(|micros| (format!("{name} {percent} us"), micros)));
        }
    };
    const TAIL: [(&str, usize); 3] = [("p50", 500), ("p99", 990), ("p99.9", 999)];
    const FEW: [(&str, usize); 2] = [("median", 500), ("longest", 1000)];
    match case.what {
        Metric::Load { from, window } => {
            let mut measured = scenario.measure(0, from);
            note("latency", &mut measured.latencies, &TAIL);
            note("staleness", &mut measured.seen, &TAIL);
            figures.insert("ok".into(), measured.latencies.len() as u64);
            figures.insert("window us".into(), window.as_nanos() / 1_000);
            figures.insert("flushes".into(), measured.flushes);
            for (kind, sent) in measured.sent.iter().filter(|(_, sent)| sent.messages > 0) {
                figures.insert(format!("{kind} messages"), sent.messages);
                figures.insert(format!("{kind} bytes"), sent.bytes);
            }
        }
        Metric::Lost { from, seeds } => {
            let runs = (0..seeds).map(|seed| scenario.measure(seed, from));
            let (mut silent, mut waited): (Vec<Span>, Vec<Span>) = runs
                // If no write ends, writes have waited for the whole outage.
                .map(|run| (run.silent, *run.latencies.last().unwrap_or(&run.silent)))
                .unzip();
            note("unavailable", &mut silent, &FEW);
            note("max latency", &mut waited, &FEW);
        }
        Metric::Healed { seeds } => {
            let runs = (0..seeds).map(|seed| scenario.run_inline(seed).converged);
            // A run that never recovers counts with the timeout, or it would improve the figure.
            let times = runs.map(|time| time.unwrap_or(scenario.recovery_timeout()));
            note("recovery", &mut times.collect(), &FEW);
            figures.insert(
                "recovery timeout us".into(),
                scenario.recovery_timeout().as_nanos() / 1_000,
            );
        }
    }
    Ok(figures)
}
