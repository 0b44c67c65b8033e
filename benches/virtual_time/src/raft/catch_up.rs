//! Catch-up of a replica that starts with an empty log.

use netsplit::{Span, Time};

use super::observer::{CatchUpObserver, observe};

/// Bandwidth of a link in bytes per second.
const BANDWIDTH: u64 = 125_000_000;

/// Catch-up by about so many log entries.
pub(crate) fn log(entries: u64) -> String {
    let observer = catch_up(entries, 1_000, u64::MAX >> 1);
    row(&format!("{} entries", observer.goal.0), &observer)
}

/// Catch-up by a snapshot of about so many keys, and a short log after it.
pub(crate) fn snapshot(keys: u64) -> String {
    row(&format!("{keys} keys"), &catch_up(10 * keys, keys, 100_000))
}

/// The third server is partitioned during `writes` writes. Clients send 100,000 writes a second, also after it is back.
fn catch_up(writes: u64, keys: u64, snapshot_interval: u64) -> CatchUpObserver {
    let partition = Span::millis(1_000 + writes / 100);
    let duration = partition + Span::secs(5);
    let scenario = format!(
        r#"
        mode = "raft"
        nodes = 3
        seeds = "0..1"
        duration = "{duration}"
        [options]
        snapshot_interval = {snapshot_interval}
        catch_up_entries = {snapshot_interval}
        batch = 8192
        [network]
        latency = "500us"
        bandwidth = "1Gbit/s"
        queue = "64MiB"
        [workload]
        clients = 1000
        rate = "100000/s"
        keys = {keys}
        value = "256B"
        mix = {{ put = 1 }}
        [[fault]]
        at = "0s"
        for = "{partition}"
        partition = [["n3"], "others"]
        "#
    );
    observe(scenario, Time::ZERO + partition)
}

fn row(missing: &str, observer: &CatchUpObserver) -> String {
    let start = observer.catch_up_start.expect("the leader sends entries");
    let end = observer.caught_up.expect("the replica catches up");
    let took = end.since(start).as_millis_f64();
    let bytes = observer.catch_up.bytes as f64;
    let bound = bytes * 1e3 / BANDWIDTH as f64;
    let ratio = took / bound;
    format!(
        "| {missing} | {:.1} MB | {bound:.0} ms | {took:.0} ms | {ratio:.2} |\n",
        bytes / 1e6,
    )
}
