//! Speed of the simulator: heartbeat clusters with the run digest on, compared with the same cluster on madsim's own
//! `Endpoint` network in the same run; and the standard Raft scenario with all checkers.

use std::fs;
use std::time::Duration;

use criterion::{BatchSize, Criterion, Throughput, criterion_group, criterion_main};
use netsplit::Mode;
use netsplit_raft::Raft;
use netsplit_testbed::run::{Runnable, Verdict};
use netsplit_testbed::scenario::{Scenario, Source};
use netsplit_testbed::world::World;
use netsplit_testbed::world::runtime::{Backend, start};

use crate::heartbeat::Heartbeat;
use crate::interleaved::{is_test, median, time};

mod heartbeat;
mod interleaved;
#[path = "comparisons/madsim_endpoint.rs"]
mod madsim_endpoint;

fn scenario<M: Mode>(text: String) -> Scenario<M> {
    let source = Source {
        path: "bench.toml".into(),
        text,
    };
    Scenario::read(&source).expect("the scenario is valid")
}

/// Heartbeat cluster as on madsim's `Endpoint`: 1 to 10 ms latency, a heartbeat every 50 ms.
fn heartbeats(nodes: u32, seconds: u32, machine: &str) -> Scenario<Heartbeat> {
    scenario(format!(
        "mode = 'heartbeat'\nnodes = {nodes}\nseeds = '0..1'\nduration = '{seconds}s'\nmachine = '{machine}'\n\
         [network]\nlatency = '1ms..10ms'\n[workload]\nclients = 1\nrate = '1/s'\nmix = {{ echo = 1 }}\n"
    ))
}

/// Prints how many times as many messages a second five nodes exchange here as through madsim's `Endpoint`: the median over turns, in
/// each of which both meet the same load of the machine.
fn ratio(_: &mut Criterion) {
    let scenario = heartbeats(5, 600, "free");
    let turn = |seed| {
        let (ours, our_nanos) = time(|| {
            start(seed, Backend::Default, &scenario.network, |runtime| {
                World::new(&scenario, seed, runtime).run().delivered
            })
        });
        let (theirs, their_nanos) = time(|| madsim_endpoint::heartbeats(5, 60, seed));
        (ours as f64 / our_nanos) / (theirs as f64 / their_nanos)
    };
    let turns = if is_test() { 1 } else { 61 };
    let ratio = median((0..turns).map(turn));
    println!("heartbeats, 5 nodes: {ratio:.1} times the messages of madsim's Endpoint");
}

fn engine(c: &mut Criterion) {
    let mut group = c.benchmark_group("heartbeats");
    group
        .sample_size(10)
        .measurement_time(Duration::from_secs(6));
    for (nodes, seconds, machine) in [
        (5, 600, "free"),
        (5, 600, "gce_8_vcpu"),
        (50, 6, "free"),
        (300, 1, "free"),
    ] {
        let scenario = heartbeats(nodes, seconds, machine);
        let delivered = |seed| {
            start(seed, Backend::Default, &scenario.network, |runtime| {
                World::new(&scenario, seed, runtime).run().delivered
            })
        };
        group.throughput(Throughput::Elements(delivered(0)));
        let mut seed = 0;
        group.bench_function(format!("netsplit, {nodes} nodes, {machine}"), |b| {
            b.iter(|| {
                seed += 1;
                delivered(seed)
            });
        });
        if (nodes, machine) == (5, "free") {
            group.bench_function("netsplit without madsim, 5 nodes", |b| {
                b.iter(|| {
                    seed += 1;
                    start(seed, Backend::Plain, &scenario.network, |runtime| {
                        World::new(&scenario, seed, runtime).run().delivered
                    })
                });
            });
        }
    }
    for (nodes, seconds) in [(5, 60), (40, 4)] {
        group.throughput(Throughput::Elements(madsim_endpoint::heartbeats(
            nodes, seconds, 0,
        )));
        let mut seed = 0;
        group.bench_function(format!("madsim Endpoint, {nodes} nodes"), |b| {
            b.iter(|| {
                seed += 1;
                madsim_endpoint::heartbeats(nodes, seconds, seed)
            });
        });
    }
    group.finish();
}

/// Five servers and five clients for 60 s of virtual time, with partitions and restarts, all invariants and checkers.
fn standard_run(c: &mut Criterion) {
    let path = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../scenarios/raft/standard.toml"
    );
    let text = fs::read_to_string(path).expect("the scenario file exists");
    let scenario = scenario::<Raft>(text);
    let run = <dyn Runnable>::run(&scenario, 0, Backend::Default);
    println!(
        "standard run: {} messages, {} operations",
        run.messages, run.ok
    );
    let mut group = c.benchmark_group("standard raft run");
    group
        .sample_size(20)
        .measurement_time(Duration::from_secs(5))
        .throughput(Throughput::Elements(1));
    let mut seed = 0;
    group.bench_function("60 virtual seconds", |b| {
        b.iter_batched(
            || {
                seed += 1;
                seed
            },
            |seed| {
                assert_eq!(
                    <dyn Runnable>::run(&scenario, seed, Backend::Default).verdict(),
                    Verdict::Holds
                )
            },
            BatchSize::PerIteration,
        );
    });
    group.finish();
}

criterion_group!(benches, ratio, engine, standard_run);
criterion_main!(benches);
