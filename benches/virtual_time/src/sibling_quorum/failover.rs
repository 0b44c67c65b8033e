//! Time without accepted updates after the primary crashes or stops.

use std::collections::BTreeMap;

use netsplit::{Outcome, Span, Time};
use netsplit_sibling_quorum::SiblingQuorum;
use netsplit_testbed::world::RunResult;

use super::observer::{ReplicaObserver, observe};

/// Number of runs. The time depends on the state of the timers when the primary is lost.
const SEEDS: u64 = 32;

const CLIENTS: usize = 20;

/// Sets of timeouts by name, as options.
pub(crate) const TIMEOUTS: [(&str, &str); 2] = [
    ("usual", ""),
    (
        "brisk",
        "heartbeat = \"200ms\"\nlease = \"1s\"\nlease_margin = \"100ms\"\nfailure_timeout = \"2s\"\n\
         reported_failure_timeout = \"500ms\"\ntakeover = \"500ms..1s\"\nrequest_timeout = \"500ms..700ms\"\n",
    ),
];

/// Phases of a failover: until a controller suspects the primary; until its lease has expired and a new epoch is recorded;
/// until another primary is recorded; until that one serves; until half of the clients have an update accepted.
type Phases = [Span; 5];

/// Longest latency of a message in microseconds.
const MESSAGE: u64 = 5_000;
/// Longest duration of a flush in microseconds.
const FLUSH: u64 = 1_500;
/// Mean time between two updates of a client in microseconds.
const INTERVAL: u64 = 200_000;
/// Longest backoff of a controller after a conflict with another, in microseconds.
const BACKOFF: u64 = 20_000;

/// Upper bound of each phase in microseconds, with at most one conflict between controllers in each change of the register.
fn bounds(timeouts: &str, stops: bool) -> [u64; 5] {
    let (request_timeout, lease) = match timeouts {
        "usual" => (2_500_000, 5_500_000),
        _ => (700_000, 1_100_000),
    };
    let round_trip = 2 * MESSAGE + FLUSH;
    // Two round trips to change the register or to read it reliably, and the same again after a conflict.
    let register = 2 * round_trip + BACKOFF + 2 * round_trip;
    // A primary that stops announces it. Otherwise a client reports it after a timeout, and once more if the controller had
    // heard the primary shortly before.
    let detection = if stops {
        MESSAGE
    } else {
        2 * request_timeout + MESSAGE
    };
    let lease = if stops { 0 } else { lease } + 2 * register;
    let fence = round_trip + register;
    // Promotion, the new primary's flush, and its first entry at a quorum.
    let promotion = MESSAGE + FLUSH + round_trip;
    // A client sends its next update to the old primary, waits for a timeout, and is then redirected.
    let discovery = INTERVAL + request_timeout + 4 * MESSAGE + round_trip;
    [detection, lease, fence, promotion, discovery]
}

/// Three rows: mean, maximum and bound of each phase, and of the whole failover.
pub(crate) fn rows(timeouts: &str, stops: bool) -> String {
    let runs: Vec<Phases> = (0..SEEDS)
        .map(|seed| failover(timeouts, stops, seed))
        .collect();
    let bounds = bounds(timeouts, stops).map(Span::micros);
    for run in &runs {
        let mut phases = run.iter().zip(&bounds);
        assert!(phases.all(|(phase, bound)| phase <= bound), "{run:?}");
    }
    let total = |phases: &Phases| phases.iter().fold(Span::ZERO, |sum, phase| sum + *phase);
    let columns = |runs: &[Phases], summary: fn(Vec<Span>) -> Span| -> String {
        let phases = (0..5).map(|phase| summary(runs.iter().map(|run| run[phase]).collect()));
        let all = phases.chain([summary(runs.iter().map(total).collect())]);
        all.map(|span| format!(" {:.3} s |", span.as_millis_f64() / 1e3))
            .collect()
    };
    let mean = |all: Vec<Span>| {
        let sum: u64 = all.iter().map(|span| span.as_nanos()).sum();
        Span::nanos(sum / SEEDS)
    };
    let max = |all: Vec<Span>| all.into_iter().max().unwrap_or_default();
    let loss = if stops { "quits" } else { "dies" };
    format!(
        "| {loss}, {timeouts} | mean |{}\n| | longest |{}\n| | bound |{}\n",
        columns(&runs, mean),
        columns(&runs, max),
        columns(&[bounds], max),
    )
}

/// Phases of the failover in one run.
fn failover(timeouts: &str, stops: bool, seed: u64) -> Phases {
    let found = TIMEOUTS.iter().find(|(name, _)| *name == timeouts);
    let (_, options) = found.expect("the set of timeouts exists");
    let fault = if stops { "stop" } else { "crash" };
    let scenario = format!(
        r#"
        mode = "sibling_quorum"
        nodes = {{ managing = 4, controllers = 3 }}
        seeds = "0..1"
        duration = "40s"
        [options]
        {options}
        [workload]
        clients = {CLIENTS}
        rate = "100/s"
        keys = 100
        mix = {{ put = 1 }}
        [[fault]]
        at = "10s..12s"
        for = "1m"
        {fault} = "m1"
        "#
    );
    let (observer, result) = observe(scenario, seed);
    phases(&observer, &result)
}

fn phases(observer: &ReplicaObserver, result: &RunResult<SiblingQuorum>) -> Phases {
    let lost = result.faults[0].at;
    let first = |event: &str| {
        let at = observer.recorder.first(event, lost);
        at.expect("another primary takes over")
    };
    let [suspected, started, promoted, serving] =
        ["suspects", "starts failover", "promotes", "serves"].map(first);
    let accepted = half_of_clients_served(result, serving);
    let mut previous = lost;
    [suspected, started, promoted, serving, accepted].map(|at| {
        let phase = at.since(previous);
        previous = at;
        phase
    })
}

/// Time by which half of the clients have had an update accepted after `serving`.
///
/// The first client says little: the new primary answers at once the updates that it finds in its log.
fn half_of_clients_served(result: &RunResult<SiblingQuorum>, serving: Time) -> Time {
    let mut first = BTreeMap::new();
    for operation in result.history.operations() {
        if let Some((moment, Outcome::Ok(_))) = &operation.ended
            && moment.at > serving
        {
            first.entry(operation.client).or_insert(moment.at);
        }
    }
    let mut times: Vec<Time> = first.into_values().collect();
    times.sort_unstable();
    times[CLIENTS / 2 - 1]
}
