//! The figures of a case, from the [`Performance`] of its runs.

pub mod catch_up;

use netsplit::{Span, Time};
use netsplit_testbed::performance::{Performance, per_mille};
use netsplit_testbed::run::{Measures, RunOptions, Runnable};
use netsplit_testbed::scenario::{ScenarioError, Source};
use netsplit_testbed::world::runtime::Backend;

use super::Figures;
use super::setting::Setting;
use super::sustainable::{self, Query, Sustainable};
use crate::figures::Figure;

/// Name of the sustainable rate of writes that reach every replica.
pub const REPLICATED: &str = "replicated per s";
/// The rate that clients see. It stands in for [`REPLICATED`] if the mode does not tell when a write has reached every replica.
pub const ACKNOWLEDGED: &str = "acknowledged per s";
/// Bytes that the servers send for each write.
pub const BYTES: &str = "bytes per write";
/// This figure is there if the search has ended at a limit of its own.
pub const IS_LOWER_BOUND: &str = "is lower bound";
/// Ending of the names of figures that begin with `link`, `disk` or `processor`.
pub const BUSY: &str = " busy percent";

/// Number of runs with a fault, since its effect depends on where in the timeouts it strikes.
const SEEDS: u64 = 12;

/// Names of ranks among many times and among few, each with its place in thousandths.
const TAIL: [(&str, usize); 3] = [("p50", 500), ("p99", 990), ("p99.9", 999)];
const FEW: [(&str, usize); 2] = [("median", 500), ("longest", 1000)];

/// What is measured in a case.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Metric {
    /// The sustainable rate, and the lag at half of it.
    Rate,
    /// Throughput, latency and cost at the load of the scenario.
    Load,
    /// Unavailability after a crash.
    Failover,
    /// Recovery time after a partition.
    Recovery,
    /// The backlog in and after a partition.
    CatchUp,
}

impl Metric {
    pub(super) fn measure(
        self,
        setting: &Setting<'_>,
        scenario: &dyn Runnable,
    ) -> Result<Figures, ScenarioError> {
        let from = setting.warm_up();
        match self {
            Metric::Rate => rate(setting, scenario.source()),
            Metric::Load => load(scenario, from),
            Metric::Failover => failover(scenario, from),
            Metric::Recovery => Ok(recovery(scenario)),
            Metric::CatchUp => catch_up::measure(scenario, from),
        }
    }
}

/// A run without checks.
pub(super) fn run(
    scenario: &dyn Runnable,
    seed: u64,
    from: Span,
) -> Result<Performance, ScenarioError> {
    let performance = scenario.performance(seed, from);
    performance.ok_or_else(|| no_performance(scenario))
}

/// The same without following its writes, which is much cheaper.
fn traffic(scenario: &dyn Runnable, seed: u64, from: Span) -> Result<Performance, ScenarioError> {
    let options = RunOptions::on(Backend::Inline).measuring(Measures::Traffic { from });
    let performance = scenario.run_with(seed, options).performance;
    Ok(*performance.ok_or_else(|| no_performance(scenario))?)
}

fn no_performance(scenario: &dyn Runnable) -> ScenarioError {
    let mode = scenario.mode();
    let why = format!("{mode} runs outside of the simulated processors, so it has no performance");
    ScenarioError::new(scenario.source(), None, why)
}

fn micros(time: Span) -> u64 {
    time.as_nanos() / 1_000
}

/// The figures for some ranks among times; none without a time.
fn ranked(name: &str, mut times: Vec<Span>, ranks: &[(&str, usize)]) -> Figures {
    times.sort_unstable();
    let figure = |(rank, place): &(&str, usize)| {
        Some((
            format!("{name} {rank} us"),
            micros(per_mille(&times, *place)?),
        ))
    };
    ranks.iter().filter_map(figure).collect()
}

/// The times of the responses to successful operations after the warm-up, and their latencies.
fn responses(run: &Performance) -> (Vec<Time>, Vec<Span>) {
    let responses = run.operations.iter().filter_map(|operation| {
        let at = operation.succeeded().filter(|at| *at >= run.window.start)?;
        Some((at, at.since(operation.invoked)))
    });
    responses.unzip()
}

fn load(scenario: &dyn Runnable, from: Span) -> Result<Figures, ScenarioError> {
    let run = traffic(scenario, 0, from)?;
    let (_, latencies) = responses(&run);
    let mut figures = Figures::from([
        ("ok".into(), latencies.len() as u64),
        ("window us".into(), micros(scenario.setup().length - from)),
        ("flushes".into(), run.flushes),
    ]);
    figures.extend(ranked("latency", latencies, &TAIL));
    figures.extend(ranked("staleness", run.staleness, &TAIL));
    for (kind, sent) in run.sent.iter().filter(|(_, sent)| sent.messages > 0) {
        figures.insert(format!("{kind} messages"), sent.messages);
        figures.insert(format!("{kind} bytes"), sent.bytes);
    }
    Ok(figures)
}

fn failover(scenario: &dyn Runnable, from: Span) -> Result<Figures, ScenarioError> {
    let (mut silences, mut waits) = (Vec::new(), Vec::new());
    for seed in 0..SEEDS {
        let run = traffic(scenario, seed, from)?;
        let (mut ends, latencies) = responses(&run);
        ends.extend([Time::ZERO + from, run.ended]);
        ends.sort_unstable();
        let gaps = ends.array_windows().map(|[one, next]| next.since(*one));
        let silence = gaps.max().unwrap_or_default();
        silences.push(silence);
        // If no write ends, writes have waited for the whole outage.
        waits.push(latencies.into_iter().max().unwrap_or(silence));
    }
    let mut figures = ranked("unavailable", silences, &FEW);
    figures.extend(ranked("max latency", waits, &FEW));
    Ok(figures)
}

fn recovery(scenario: &dyn Runnable) -> Figures {
    let timeout = scenario.recovery_timeout();
    // A run that never recovers counts with the timeout, or it would improve the figure.
    let times = (0..SEEDS).map(|seed| scenario.run_inline(seed).converged.unwrap_or(timeout));
    let mut figures = ranked("recovery", times.collect(), &FEW);
    figures.insert("recovery timeout us".into(), micros(timeout));
    figures
}

fn rate(setting: &Setting<'_>, source: &Source) -> Result<Figures, ScenarioError> {
    let found = sustainable::find(&[setting.mode], source, Query::RATE)?;
    let (mut figures, rate) = match found.figures.get(Figure::Replicated) {
        Some(_) => {
            let lags = lags_at_half_rate(setting, source, &found)?;
            (
                ranked("lag", lags, &TAIL[..2]),
                (REPLICATED, Figure::Replicated),
            )
        }
        None => (Figures::new(), (ACKNOWLEDGED, Figure::Ok)),
    };
    for (name, figure) in [rate, (BYTES, Figure::Bytes)] {
        let value = found.figures.get(figure);
        figures.extend(value.map(|value| (name.to_owned(), value.round() as u64)));
    }
    for limit in &found.limits {
        let percent = (limit.busy * 100.0).round() as u64;
        figures.insert(format!("{}{BUSY}", limit.kind), percent);
    }
    if found.end.is_lower_bound() {
        figures.insert(IS_LOWER_BOUND.to_owned(), 1);
    }
    Ok(figures)
}

/// At the sustainable rate itself, lags would mostly show how close to the limit the search has ended.
fn lags_at_half_rate(
    setting: &Setting<'_>,
    source: &Source,
    found: &Sustainable,
) -> Result<Vec<Span>, ScenarioError> {
    let get = |figure| found.figures.get(figure).unwrap_or(0.0);
    let per_second = (get(Figure::Offered) / 2.0) as u64;
    if per_second == 0 {
        return Ok(Vec::new());
    }
    let settling = Span::secs(1);
    let window = Span::secs(if per_second > 1_000 { 4 } else { 20 });
    // The run goes on, so that the last writes of the window can spread.
    let tail = Span::millis(500 + get(Figure::LagP99) as u64);
    let half = Setting {
        clients: found.clients,
        per_second,
        length: settling + window + tail,
        ..setting.clone()
    };
    let scenario = half.mode.read(&Source::new(&source.path, half.text()))?;
    let mut run = run(&*scenario, 0, half.warm_up())?;
    let from = run.window.start + settling;
    run.window = from..from + window;
    Ok(run.lags().unwrap_or_default())
}
