//! Adding a backup while clients send updates.

use netsplit::{Span, Time};
use netsplit_sibling_quorum::{Event, Request};

use super::observer::{is_update, observe};
use crate::run::{cells, latencies, millis, successes};

/// Number of resources that the primary holds.
const RESOURCES: u32 = 100_000;

/// Updates per second.
const RATE: u32 = 1_000;

/// Seeds under which the first operator's request comes after the warm-up, and early enough to be finished.
const SEEDS: [u64; 4] = [5, 6, 13, 15];

/// Duration of the workload in seconds.
const DURATION: u64 = 9;
/// Seconds until measurements count. A client that sends a request before there is a primary waits for more than two.
const WARM_UP: u64 = 3;

/// Measurements of one seed.
struct Addition {
    /// Time from the operator's request until the new backup counts for the quorum.
    active: Span,
    /// Time from the operator's request until the new backup has all resources.
    copied: Span,
    /// Time of the last replay and its acknowledgement.
    replay: Span,
    /// Latencies of the updates during the addition.
    during: Vec<Span>,
    /// Latencies of the updates of a run without an addition.
    without: Vec<Span>,
}

/// A row of the table: means over the seeds, and percentiles of the updates of all seeds.
pub(crate) fn row(copy_batch: u32) -> String {
    let runs = SEEDS.map(|seed| add_backup(copy_batch, seed));
    let mean = |field: fn(&Addition) -> Span| {
        let sum: u64 = runs.iter().map(|run| field(run).as_nanos()).sum();
        Span::nanos(sum / SEEDS.len() as u64).as_millis_f64()
    };
    let all = |field: fn(&Addition) -> &[Span]| {
        let mut all: Vec<Span> = runs.iter().flat_map(field).copied().collect();
        all.sort_unstable();
        all
    };
    let active = mean(|run| run.active);
    let replay = runs.iter().map(|run| run.replay).max().unwrap_or_default();
    let (during, without) = (all(|run| &run.during), all(|run| &run.without));
    let max = |sorted: &[Span]| sorted.last().copied().unwrap_or_default();
    assert!(
        max(&during) <= max(&without) + replay,
        "an update is delayed by more than one replay"
    );
    format!(
        "| {copy_batch} | {active:.0} ms | {:.0} ms | {:.0} | {} | {} | {} |\n",
        mean(|run| run.copied),
        f64::from(RESOURCES) / mean(|run| run.copied) * 1e3,
        millis(replay),
        cells(&during, [50, 100], millis),
        cells(&without, [50, 100], millis),
    )
}

fn add_backup(copy_batch: u32, seed: u64) -> Addition {
    let from = Time::ZERO + Span::secs(WARM_UP);
    let (_, result) = observe(scenario(copy_batch, "put = 1"), seed);
    let without = successes(&result, is_update).filter(|(_, end)| *end >= from);
    let without = latencies(without);
    let mix = "put = 6000, register = 1";
    let (observer, result) = observe(scenario(copy_batch, mix), seed);
    let mut operations = result.history.operations().iter();
    let addition = operations.find(|operation| matches!(operation.request, Request::Register(..)));
    let requested = addition.expect("an operator adds a backup").invoked.at;
    assert!(
        requested >= from,
        "under seed {seed} the backup is added at {requested}, before the warm-up is over"
    );
    let counts = |(_, event): &&(Time, Event)| *event == Event::CountsAcksOf(4);
    let (active, _) = observer
        .recorder
        .events
        .iter()
        .find(counts)
        .expect("the new backup becomes active");
    let copied = observer.recorder.first("replays log", requested);
    let during =
        successes(&result, is_update).filter(|(start, end)| start <= active && *end >= requested);
    Addition {
        active: active.since(requested),
        copied: copied
            .expect("the state transfer is finished")
            .since(requested),
        replay: observer.replay.expect("updates are replayed"),
        during: latencies(during),
        without,
    }
}

fn scenario(copy_batch: u32, mix: &str) -> String {
    format!(
        r#"
        mode = "sibling_quorum"
        nodes = {{ managing = 5, controllers = 3 }}
        seeds = "0..1"
        duration = "{DURATION}s"
        machine = "gce_8_vcpu"
        [options]
        backups = 3
        admin_targets = [5]
        resources = {RESOURCES}
        copy_batch = {copy_batch}
        [workload]
        clients = 100
        rate = "{RATE}/s"
        keys = 1000
        mix = {{ {mix} }}
        "#
    )
}
