//! Runs without checkers, and the measurements that reports of several modes share.

use netsplit::{Effect, Kinds, Mode, NodeId, Outcome, Size, Span, Time};
use netsplit_testbed::run::{Run, Verdict, percentile};
use netsplit_testbed::scenario::{Scenario, Source};
use netsplit_testbed::world::runtime::Runtime;
use netsplit_testbed::world::{Inspector, RunResult, Traffic, World};

/// Reads a scenario.
pub(crate) fn read<M: Mode>(text: String) -> Scenario<M> {
    let source = Source::new("benchmark.toml", text);
    Scenario::read(&source).unwrap_or_else(|error| panic!("{error}"))
}

/// Runs a scenario with an observer, without invariants and recovery phase.
pub(crate) fn run<M: Mode>(
    scenario: &Scenario<M>,
    seed: u64,
    observer: &mut dyn Inspector<M>,
) -> RunResult<M> {
    let world = World::new(scenario, seed, Runtime::plain()).inspected_by(observer);
    let result = world.without_checks().run();
    assert_eq!(result.violations, [], "{}", scenario.source.text);
    result
}

/// Observer that records nothing.
pub(crate) struct NoObserver;

impl<M: Mode> Inspector<M> for NoObserver {}

/// Observer that records the events of servers.
pub(crate) struct EventRecorder<M: Mode> {
    /// Events, in the order of time.
    pub(crate) events: Vec<(Time, M::Note)>,
}

impl<M: Mode> EventRecorder<M> {
    pub(crate) fn new() -> EventRecorder<M> {
        EventRecorder { events: Vec::new() }
    }

    /// Time of the first event of a kind at or after an instant.
    pub(crate) fn first(&self, kind: &str, from: Time) -> Option<Time> {
        let matches =
            |(at, event): &&(Time, M::Note)| *at >= from && M::Note::KINDS[event.kind()] == kind;
        self.events.iter().find(matches).map(|(at, _)| *at)
    }
}

impl<M: Mode> Inspector<M> for EventRecorder<M> {
    fn on_effect(&mut self, at: Time, _: NodeId, effect: &Effect<M>) {
        if let Effect::Note(event) = effect {
            self.events.push((at, event.clone()));
        }
    }
}

/// Adds a message to traffic.
pub(crate) fn count(traffic: &mut Traffic, message: &impl Size) {
    traffic.messages += 1;
    traffic.bytes += message.size() as u64;
}

/// Start and end of each successful operation whose request matches.
pub(crate) fn successes<M: Mode>(
    result: &RunResult<M>,
    matches: fn(&M::Request) -> bool,
) -> impl Iterator<Item = (Time, Time)> {
    let operations = result.history.operations().iter();
    operations.filter_map(move |operation| match &operation.ended {
        Some((moment, Outcome::Ok(_))) if matches(&operation.request) => {
            Some((operation.invoked.at, moment.at))
        }
        _ => None,
    })
}

/// Latencies of operations, ascending.
pub(crate) fn latencies(operations: impl Iterator<Item = (Time, Time)>) -> Vec<Span> {
    let mut latencies: Vec<Span> = operations.map(|(start, end)| end.since(start)).collect();
    latencies.sort_unstable();
    latencies
}

/// Percentiles as cells of a table.
pub(crate) fn cells<const N: usize>(
    sorted: &[Span],
    percents: [usize; N],
    format: fn(Span) -> String,
) -> String {
    let cell = |percent| format(percentile(sorted, percent).expect("there is a sample"));
    percents.map(cell).join(" | ")
}

/// Milliseconds with two decimals.
pub(crate) fn millis(span: Span) -> String {
    format!("{:.2} ms", span.as_millis_f64())
}

/// Seconds with one decimal.
pub(crate) fn seconds(span: Span) -> String {
    format!("{:.1} s", span.as_millis_f64() / 1e3)
}

/// Verdict on a run, as in the table of `netsplit run`.
pub(crate) fn verdict(run: &Run) -> &'static str {
    match run.verdict() {
        Verdict::Holds => "pass",
        Verdict::Unknown => "unknown",
        Verdict::Violated => "fail",
    }
}
