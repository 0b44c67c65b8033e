//! Speed of the Raft core without the simulator, compared with the crates `raft` (the core of TiKV) and `openraft` in the
//! same run. Measured are proposals that are committed and applied on every node, and reads that a majority confirms.
//!
//! The ratios matter. They come from interleaved turns, so that other load on the machine affects all competitors alike. They
//! are printed before the results of criterion, which measures one competitor after another.
//!
//! Every competitor keeps what it writes in memory. A value of this project is a name and a size, so that 256 bytes cost no more
//! than 16, whereas the other crates allocate the data of a proposal and pass it on to every node. Proposals of 0 bytes spare them
//! that, and are the like-for-like comparison.

use std::fmt;
use std::time::Duration;

use criterion::{BenchmarkId, Criterion, Throughput, criterion_group};
use netsplit::kv::Request;
use netsplit_raft::Raft;

use crate::core_only::{CoreCluster, key};
use crate::interleaved::{is_test, median, time};

mod core_only;
mod interleaved;
#[path = "comparisons/openraft.rs"]
mod openraft_tasks;
#[path = "comparisons/tikv_raft.rs"]
mod tikv_raft;

const NODES: [u32; 2] = [3, 5];

/// Parameters of a measurement: `batch` proposals of `bytes` each are in flight in a round.
#[derive(Clone, Copy)]
struct Parameters {
    nodes: u32,
    batch: usize,
    bytes: u32,
}

impl fmt::Display for Parameters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Parameters { nodes, batch, .. } = self;
        write!(f, "{nodes} nodes, {batch} a round of {} B", self.bytes)
    }
}

/// All measurements that are interleaved.
fn parameters() -> Vec<Parameters> {
    let mut parameters = Vec::new();
    for bytes in [0, 16, 256] {
        for nodes in NODES {
            parameters.extend([1, 16, 64, 256, 1024].map(|batch| Parameters {
                nodes,
                batch,
                bytes,
            }));
        }
    }
    parameters
}

/// Name of a competitor, and a function that runs a round.
type Competitor = (&'static str, Box<dyn FnMut() -> usize>);

/// A cluster of each competitor; the first one is this project's.
fn competitors(point: Parameters) -> [Competitor; 4] {
    let Parameters { batch, bytes, .. } = point;
    let (nodes, payload) = (point.nodes as usize, bytes as usize);
    let mut ours = CoreCluster::<Raft>::new(point.nodes, bytes);
    let mut plain = tikv_raft::Cluster::new(nodes, payload, false);
    let mut merged = tikv_raft::Cluster::new(nodes, payload, true);
    let mut tasks = openraft_tasks::Cluster::new(nodes, payload);
    [
        ("netsplit", Box::new(move || ours.run_writes(batch))),
        ("raft-rs", Box::new(move || plain.round(batch))),
        (
            "raft-rs batch_append",
            Box::new(move || merged.round(batch)),
        ),
        ("openraft", Box::new(move || tasks.round(batch))),
    ]
}

/// Approximate number of requests in a turn. Turns are short, so that most of them are not interrupted by other processes.
const REQUESTS_PER_TURN: usize = 512;

/// Nanoseconds for each request. The first round does not count, since it refills the processor's cache.
fn turn(round: &mut dyn FnMut() -> usize) -> f64 {
    let rounds = REQUESTS_PER_TURN.div_ceil(round());
    let (requests, nanos) = time(|| (0..rounds).map(|_| round()).sum::<usize>());
    nanos / requests as f64
}

/// Approximate time for all turns of one measurement.
const TIME_NANOS: f64 = 1e9;

/// Prints proposals per second for each competitor, and the ratio of its time to this project's. Both are medians over the
/// turns. Ratios are formed within a turn, in which all competitors met the same load.
fn ratios(point: Parameters) {
    let mut competitors = competitors(point);
    let (mut turns, mut spent) = (Vec::new(), 0.0);
    while turns.is_empty() || (spent < TIME_NANOS && !is_test()) {
        let (times, nanos) = time(|| competitors.each_mut().map(|(_, round)| turn(round)));
        turns.push(times);
        spent += nanos;
    }
    let millions = |which: usize| 1e3 / median(turns.iter().map(|times| times[which]));
    print!("{point}: {:.2} M/s", millions(0));
    for (which, (name, _)) in competitors.iter().enumerate().skip(1) {
        let ratio = median(turns.iter().map(|times| times[which] / times[0]));
        print!("; {name} {:.2} M/s, {ratio:.1} times", millions(which));
    }
    println!();
}

fn proposals(c: &mut Criterion) {
    let mut group = c.benchmark_group("raft core");
    group
        .sample_size(20)
        .warm_up_time(Duration::from_millis(500))
        .measurement_time(Duration::from_secs(1));
    // For the other sizes two measurements are enough.
    let is_wanted = |point: &Parameters| {
        point.bytes == 16 || (point.nodes == 3 && [1, 64].contains(&point.batch))
    };
    for point in parameters().into_iter().filter(is_wanted) {
        group.throughput(Throughput::Elements(point.batch as u64));
        for (name, mut round) in competitors(point) {
            group.bench_function(BenchmarkId::new(name, point), |b| b.iter(&mut round));
        }
    }
    group.finish();
}

/// Concurrent reads. The leader appends nothing, and responds when a majority has confirmed its leadership.
fn reads(c: &mut Criterion) {
    let mut group = c.benchmark_group("raft reads");
    group
        .sample_size(20)
        .warm_up_time(Duration::from_millis(500))
        .measurement_time(Duration::from_secs(1));
    for nodes in NODES {
        for batch in [1, 64, 1024] {
            let mut cluster = CoreCluster::<Raft>::new(nodes, 16);
            let mut round = || cluster.run_requests(batch, |seq| Request::Get(key(seq)));
            let point = format!("{nodes} nodes, {batch} a round");
            group.throughput(Throughput::Elements(batch as u64));
            group.bench_function(&point, |b| b.iter(&mut round));
            let turns = if is_test() { 1 } else { 1_001 };
            let nanos = median((0..turns).map(|_| turn(&mut round)));
            println!("raft reads/{point}: {:.2} M/s", 1e3 / nanos);
        }
    }
    group.finish();
}

criterion_group!(benches, proposals, reads);

fn main() {
    parameters().into_iter().for_each(ratios);
    benches();
}
