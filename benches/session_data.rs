//! Speed of the registry's servers without the simulator: publications at a data server, and the comparison of data servers
//! with session servers. The comparison is measured against Merkle search trees in the same run.
//!
//! The times of the comparison come from interleaved turns, so that other load on the machine affects all competitors alike, and
//! are printed after the results of criterion, which measures one competitor after another.

use std::hint::black_box;
use std::time::Duration;

use criterion::{BatchSize, BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};

use crate::interleaved::{is_test, median, time};
use crate::merkle_trees::HashedRegistrations;
use crate::registry::anti_entropy::{self, Registered, Servers, by_slot};
use crate::registry::publish::{DataServer, SentBatch, batches};
use crate::registry::{SERVICES, SESSIONS};

mod interleaved;
#[path = "comparisons/merkle_trees.rs"]
mod merkle_trees;
mod registry;

/// Number of clients: each service has four at each session server.
fn clients() -> u32 {
    let of_each = if is_test() { 1 } else { 4 };
    of_each * SERVICES * SESSIONS
}

/// Publications in batches of 100 registrations, each of another client.
fn publish(c: &mut Criterion) {
    let clients = clients();
    let new = batches(clients, 1, 1, 1);
    let empty = DataServer::serving();
    let mut full = empty.clone();
    assert_eq!(full.take(&new), clients as usize);
    assert_eq!(full.registrations(), u64::from(clients));
    let cases: [(&str, &DataServer, Vec<SentBatch>); 4] = [
        ("new", &empty, new),
        ("changed", &full, batches(clients, 2, 2, 2)),
        ("renewed", &full, batches(clients, 2, 2, 1)),
        ("repeated", &full, batches(clients, 2, 1, 1)),
    ];
    let mut group = c.benchmark_group("publish");
    group
        .sample_size(10)
        .throughput(Throughput::Elements(clients.into()));
    for (name, before, batches) in &cases {
        group.bench_function(*name, |b| {
            b.iter_batched_ref(
                || DataServer::clone(before),
                |data| assert_eq!(data.take(batches), clients as usize),
                BatchSize::PerIteration,
            );
        });
        let nanos = publish_in_turns(&mut DataServer::clone(before), batches);
        println!("publish/{name}: {:.0} a second", 1e9 / nanos);
    }
    group.finish();
}

/// Number of batches in a turn. Turns are short, so that most of them are not interrupted by other processes.
const BATCHES_PER_TURN: usize = 10;

/// Nanoseconds for each publication: median over the turns, while the server fills.
fn publish_in_turns(data: &mut DataServer, batches: &[SentBatch]) -> f64 {
    let turn = |sent: &[SentBatch]| {
        let (taken, nanos) = time(|| data.take(sent));
        nanos / taken as f64
    };
    median(batches.chunks(BATCHES_PER_TURN).map(turn))
}

/// Number of clients in a thousand with a newer registration at their session server.
const DRIFTS: [usize; 4] = [0, 1, 10, 1000];

/// Data of both competitors.
struct Competitors {
    servers: Servers,
    /// Pair of trees for each session server.
    trees: Vec<(HashedRegistrations, HashedRegistrations)>,
    /// Pair of trees for each slot of each session server. This is closer to the protocol, in which slots have different
    /// leaders and are compared one by one.
    small_trees: Vec<(HashedRegistrations, HashedRegistrations)>,
}

impl Competitors {
    fn new(clients: u32, per_mille: usize) -> (Competitors, usize) {
        let registered = anti_entropy::all(clients);
        let count = clients as usize * per_mille / 1000;
        let changed = anti_entropy::changed(clients, count);
        let mut servers = Servers::of(&registered);
        servers.change_sessions(&changed);
        let mut competitors = Competitors {
            servers,
            trees: trees(&registered, &changed),
            small_trees: trees(&by_slot(&registered), &by_slot(&changed)),
        };
        let found = competitors.turn().map(|(found, _)| found);
        assert_eq!(found, [count; 3]);
        (competitors, count)
    }

    /// Number of differences that each competitor finds, and nanoseconds for the search.
    fn turn(&mut self) -> [(usize, f64); 3] {
        [
            time(|| self.servers.differing()),
            time(|| differing(&mut self.trees)),
            time(|| differing(&mut self.small_trees)),
        ]
    }
}

/// A pair of trees for each part, of which the second one has the changes.
fn trees(
    registered: &Registered,
    changed: &Registered,
) -> Vec<(HashedRegistrations, HashedRegistrations)> {
    let pair = |(registered, changed): (&Vec<_>, &Vec<_>)| {
        let held = HashedRegistrations::of(registered);
        let mut other = held.clone();
        other.put(changed);
        (held, other)
    };
    registered.iter().zip(changed).map(pair).collect()
}

/// Number of differences between the trees.
fn differing(trees: &mut [(HashedRegistrations, HashedRegistrations)]) -> usize {
    let find = |(mine, theirs): &mut (HashedRegistrations, HashedRegistrations)| {
        black_box(mine.differing(theirs)).len()
    };
    trees.iter_mut().map(find).sum()
}

fn digest_diff(c: &mut Criterion) {
    let clients = clients();
    let mut group = c.benchmark_group("digest diff");
    group
        .sample_size(20)
        .warm_up_time(Duration::from_secs(1))
        .measurement_time(Duration::from_secs(3));
    for per_mille in DRIFTS {
        let (mut competitors, count) = Competitors::new(clients, per_mille);
        let point = format!("{count} of {clients} differ");
        group.bench_function(BenchmarkId::new("sums", &point), |b| {
            b.iter(|| competitors.servers.differing());
        });
        group.bench_function(BenchmarkId::new("a tree a session", &point), |b| {
            b.iter(|| differing(&mut competitors.trees));
        });
        group.bench_function(BenchmarkId::new("a tree a slot", &point), |b| {
            b.iter(|| differing(&mut competitors.small_trees));
        });
        print_times(&point, &mut competitors);
    }
    group.finish();
}

/// Approximate time for all turns of one measurement, and their maximum number.
const TIME_NANOS: f64 = 4e9;
const TURNS: usize = 4001;

/// Prints the median time of each competitor.
fn print_times(point: &str, competitors: &mut Competitors) {
    let most = if is_test() { 1 } else { TURNS };
    let (mut turns, mut spent) = (Vec::new(), 0.0);
    while spent < TIME_NANOS && turns.len() < most {
        let times = competitors.turn().map(|(_, nanos)| nanos);
        spent += times.iter().sum::<f64>();
        turns.push(times);
    }
    let [ours, trees, small_trees] =
        [0, 1, 2].map(|which| median(turns.iter().map(|turn| turn[which])) / 1e6);
    println!(
        "{point}: {ours:.4} ms; a tree a session {trees:.4} ms; a tree a slot {small_trees:.4} ms"
    );
}

criterion_group!(benches, publish, digest_diff);
criterion_main!(benches);
