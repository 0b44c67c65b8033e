//! Speed of id generation, compared with a counter that reads the same clock, and of load balancing.
//!
//! For ids the ratio matters. It comes from interleaved turns, so that other load on the machine affects both alike, and is
//! printed after the results of criterion, which measures one after another.

use std::hint::black_box;
use std::time::{SystemTime, UNIX_EPOCH};

use criterion::{BenchmarkId, Criterion, Throughput, criterion_group};
use netsplit::NodeId;
use netsplit_sticky_session::routing::{by_address, least_loaded};
use netsplit_sticky_session::snowflake::{Generator, WorkerIdLease};

use crate::interleaved::{is_test, median, time};

mod interleaved;

/// Number of ids in a turn.
const IDS: u64 = 10_000;
const TURNS: usize = 501;

/// Clock in microseconds instead of milliseconds. A generator makes up to 4,096 ids for each tick, and would otherwise have
/// to run ahead of the clock.
#[expect(
    clippy::disallowed_methods,
    reason = "the bench compares an id with a reading of the clock"
)]
fn clock() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    now.map_or(0, |since| since.as_micros() as u64)
}

/// Generates the ids of a turn.
fn generate_ids(ids: &mut Generator) {
    for _ in 0..IDS {
        black_box(ids.make(black_box(clock())));
    }
}

/// Increments a counter as often, and reads the clock each time.
fn increment(count: &mut u64) {
    for _ in 0..IDS {
        *count = black_box(*count + 1);
        black_box(clock());
    }
}

fn generator() -> Generator {
    Generator::new(WorkerIdLease {
        worker_id: 1,
        from: 0,
        until: u64::MAX >> 22,
    })
}

fn ids(c: &mut Criterion) {
    let (mut ids, mut count) = (generator(), 0);
    let mut group = c.benchmark_group("ids");
    group.throughput(Throughput::Elements(IDS));
    group.bench_function("generator", |b| b.iter(|| generate_ids(&mut ids)));
    group.bench_function("counter", |b| b.iter(|| increment(&mut count)));
    group.finish();
    let turn = |_| {
        let ((), made) = time(|| generate_ids(&mut ids));
        let ((), counted) = time(|| increment(&mut count));
        (made, counted)
    };
    let turns = if is_test() { 1 } else { TURNS };
    let turns: Vec<(f64, f64)> = (0..turns).map(turn).collect();
    let made = median(turns.iter().map(|(made, _)| *made)) / IDS as f64;
    let counted = median(turns.iter().map(|(_, counted)| *counted)) / IDS as f64;
    let ratio = made / counted;
    println!("ids: {made:.1} ns; a counter {counted:.1} ns: {ratio:.2} times its time");
}

fn routing(c: &mut Criterion) {
    let mut group = c.benchmark_group("routing");
    group.throughput(Throughput::Elements(1));
    for number in [10, 1_000] {
        let servers: Vec<NodeId> = (1..=number).map(|it| NodeId::new('s', it)).collect();
        let mut address = 0;
        group.bench_function(BenchmarkId::new("by address", number), |b| {
            b.iter(|| {
                address += 1;
                by_address(black_box(address), servers.iter().copied())
            });
        });
        let loads = servers.iter().zip(0..).map(|(it, load)| (*it, load % 7));
        let loads: Vec<(NodeId, u32)> = loads.collect();
        group.bench_function(BenchmarkId::new("least loaded", number), |b| {
            b.iter(|| least_loaded(black_box(&loads).iter().copied()));
        });
    }
    group.finish();
}

criterion_group!(benches, ids, routing);

fn main() {
    benches();
}
