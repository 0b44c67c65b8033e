//! Speed of the sibling quorum's core without the simulator, compared with this project's Raft core with as many servers in
//! the same run. Measured are updates that are accepted and applied on every node.
//!
//! The ratio matters. It comes from interleaved turns, so that other load on the machine affects both alike, and is printed
//! after the results of criterion, which measures one after another.

use std::hint::black_box;
use std::time::Duration;

use criterion::{BenchmarkId, Criterion, Throughput, criterion_group};
use netsplit_raft::Raft;
use netsplit_sibling_quorum::SiblingQuorum;

use crate::core_only::{Core, CoreCluster};
use crate::interleaved::{is_test, median, time};

mod core_only;
mod interleaved;

/// Numbers of backups. Raft has one server more.
const BACKUPS: [u32; 2] = [3, 5];

/// Numbers of updates in flight.
const BATCHES: [usize; 3] = [1, 64, 1024];

/// Size of a value.
const BYTES: u32 = 16;

fn sibling_core(c: &mut Criterion) {
    let mut group = c.benchmark_group("sibling core");
    group
        .sample_size(20)
        .warm_up_time(Duration::from_secs(1))
        .measurement_time(Duration::from_secs(3));
    for backups in BACKUPS {
        for batch in BATCHES {
            group.throughput(Throughput::Elements(batch as u64));
            let point = format!("{backups} backups, {batch} in flight");
            group.bench_function(BenchmarkId::new("sibling_quorum", &point), |b| {
                let mut cluster = CoreCluster::<SiblingQuorum>::new(backups + 1, BYTES);
                b.iter(|| cluster.run_writes(batch));
            });
            group.bench_function(BenchmarkId::new("raft", &point), |b| {
                let mut cluster = CoreCluster::<Raft>::new(backups + 1, BYTES);
                b.iter(|| cluster.run_writes(batch));
            });
        }
    }
    group.finish();
}

/// Number of turns, and approximate number of updates in each. Turns are short, so that most of them are not interrupted by
/// other processes.
const TURNS: usize = 4001;
const UPDATES_PER_TURN: usize = 256;

/// Prints the medians of both, and their ratio.
fn ratios(turns: usize) {
    for backups in BACKUPS {
        for batch in BATCHES {
            let mut ours = CoreCluster::<SiblingQuorum>::new(backups + 1, BYTES);
            let mut raft = CoreCluster::<Raft>::new(backups + 1, BYTES);
            let pairs: Vec<(f64, f64)> = (0..turns)
                .map(|_| (turn(&mut ours, batch), turn(&mut raft, batch)))
                .collect();
            let ours = median(pairs.iter().map(|pair| pair.0));
            let raft = median(pairs.iter().map(|pair| pair.1));
            println!(
                "{backups} backups, {batch} in flight: {:.0} updates a second, Raft {:.0}; {:.2} times Raft's time",
                1e9 / ours,
                1e9 / raft,
                ours / raft
            );
        }
    }
}

/// Nanoseconds for each update.
fn turn<C: Core>(cluster: &mut CoreCluster<C>, batch: usize) -> f64 {
    let rounds = UPDATES_PER_TURN.div_ceil(batch);
    let ((), nanos) = time(|| {
        for _ in 0..rounds {
            black_box(&mut *cluster).run_writes(batch);
        }
    });
    nanos / (rounds * batch) as f64
}

criterion_group!(benches, sibling_core);

fn main() {
    ratios(if is_test() { 1 } else { TURNS });
    benches();
}
