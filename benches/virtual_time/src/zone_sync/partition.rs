//! Recovery time and traffic after a partition.

use netsplit::{Span, Time};

use super::observer::{Setup, observe};
use super::steady::options;

/// Number of records that each node has.
pub(crate) const RECORDS: u32 = 100_000;

/// Number of runs. The time depends on the state of the timers when the partition ends.
pub(crate) const SEEDS: u64 = 24;

/// Start of the partition in seconds. All snapshots of the start are finished by then, of which one can take 165 s.
const START: u64 = 240;
/// Period of a node's attempts to connect: `connect_timeout` and `retry`. The ends of the partitions are spread over it.
const RECONNECT: Span = Span::secs(6);
/// End of the run in seconds.
const END: u64 = START + 260;

/// Recovery time of one run in nanoseconds, and the bytes sent in it.
fn recovery(variant: &str, percent: u32, seed: u64) -> (u64, u64) {
    let partition = Span::secs(60) + RECONNECT * seed / SEEDS;
    let options = options(variant);
    let capacity = 2 * RECORDS;
    let scenario = format!(
        r#"
        mode = "zone_sync"
        nodes = 3
        seeds = "0..1"
        duration = "{END}s"
        [options]
        {options}
        [options.keyval]
        capacity = {capacity}
        [network]
        latency = "200us..500us"
        [workload]
        clients = 1
        rate = "1/s"
        keys = 1
        mix = {{ get = 1 }}
        [[fault]]
        at = "{START}s"
        for = "{partition}"
        partition = [["n1"], ["n2", "n3", "c1"]]
        "#
    );
    let heal = Time::ZERO + Span::secs(START) + partition;
    let setup = Setup {
        from: heal,
        records: RECORDS,
        updates: (RECORDS / 100 * percent, Time::ZERO + Span::secs(START + 30)),
    };
    let measured = observe(scenario, seed, setup);
    let (at, bytes) = measured.converged.expect("all nodes are equal in the end");
    (at.since(heal).as_nanos(), bytes)
}

/// A row of the table.
pub(crate) fn row(variant: &str, percent: u32) -> String {
    let run = |seed| recovery(variant, percent, seed);
    let (times, bytes): (Vec<u64>, Vec<u64>) = (0..SEEDS).map(run).unzip();
    let max = times.iter().copied().max().unwrap_or_default();
    let mean = |all: &[u64]| all.iter().sum::<u64>() / SEEDS;
    let seconds = |nanos| Span::nanos(nanos).as_millis_f64() / 1e3;
    format!(
        "| {variant} | {percent} % | {:.2} s | {:.2} s | {:.2} MB |\n",
        seconds(mean(&times)),
        seconds(max),
        mean(&bytes) as f64 / 1e6,
    )
}
