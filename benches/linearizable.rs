//! Speed of the linearizability checker: its zone algorithm and its search, on valid and on invalid histories.

use std::hint::black_box;

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use netsplit::kv::{Key, KvCall, Request, Response, Revision, Value};
use netsplit::{NodeId, OpId, Time};
use netsplit_checkers::Call;
use netsplit_checkers::linearizable::check;
use rand::{RngExt, SeedableRng};
use rand_xoshiro::SplitMix64;

/// Limit of visited states. No history here reaches it.
const BUDGET: u64 = 10_000_000;

/// Parameters of a history.
#[derive(Clone, Copy)]
struct HistoryConfig {
    ops: u32,
    clients: u32,
    keys: u32,
    /// Percentage of compare-and-swaps, which make the checker search.
    swaps: u32,
    /// Percentage of operations whose result stays unknown.
    unknown: u32,
    /// Whether responses contain revisions.
    with_revisions: bool,
}

const ONE_KEY: HistoryConfig = HistoryConfig {
    ops: 1_000,
    clients: 5,
    keys: 1,
    swaps: 0,
    unknown: 0,
    with_revisions: true,
};

/// A valid history in which each client always has an operation in flight. Half of the operations write. Each takes effect at
/// a random time between its invocation and its return.
fn valid(config: HistoryConfig) -> Vec<Call> {
    let mut rng = SplitMix64::seed_from_u64(7);
    // Invocation, effect and return of each operation. A client's next operation follows at once.
    let mut free = vec![0; config.clients as usize];
    let mut spans: Vec<(u64, u64, u64, u32)> = Vec::new();
    for op in 0..config.ops {
        let client = op % config.clients;
        let invoked = free[client as usize] + rng.random_range(1..10);
        let effect = invoked + rng.random_range(1..1_000);
        let returned = effect + rng.random_range(1..1_000);
        free[client as usize] = returned;
        spans.push((invoked, effect, returned, client));
    }
    spans.sort_unstable_by_key(|span| span.1);

    let mut registers: Vec<(Option<Value>, u64)> = vec![(None, 0); config.keys as usize];
    let mut calls = Vec::new();
    for (op, (invoked, _, returned, client)) in (0..).zip(spans) {
        let key = Key(rng.random_range(0..config.keys));
        let (value, revision) = &mut registers[key.0 as usize];
        let new = Value {
            name: u64::from(op) + 1,
            bytes: 100,
        };
        let sample = rng.random_range(0..100);
        let (request, sets) = match sample {
            _ if sample < config.swaps => {
                let expected = if sample.is_multiple_of(2) {
                    *value
                } else {
                    None
                };
                (Request::Cas(key, expected, new), *value == expected)
            }
            _ if rng.random() => (Request::Put(key, new), true),
            _ => (Request::Get(key), false),
        };
        if sets {
            *value = Some(new);
            *revision += 1;
        }
        let shown = Revision(if config.with_revisions { *revision } else { 0 });
        let response = match sets {
            true => Response::Written(shown),
            false => Response::Found(*value, shown),
        };
        let is_known = request.is_read() || rng.random_range(0..100) >= config.unknown;
        calls.push(Call {
            client: NodeId::client(client + 1),
            op: OpId(op),
            exchange: KvCall::new(request, is_known.then_some(response)),
            invoked: 2 * invoked,
            returned: if is_known { 2 * returned + 1 } else { u64::MAX },
            invoked_at: Time::from_nanos(2 * invoked),
            returned_at: is_known.then(|| Time::from_nanos(2 * returned + 1)),
        });
    }
    calls.sort_unstable_by_key(|call| call.invoked);
    calls
}

/// A history with one stale read in the middle: it returns the response of a much earlier read of the key.
fn invalid(config: HistoryConfig) -> Vec<Call> {
    let mut calls = valid(config);
    let middle = calls.len() / 2;
    let reads = |call: &&mut Call| call.request.is_read() && call.request.key() == Key(0);
    let (before, after) = calls.split_at_mut(middle);
    let old = before
        .iter_mut()
        .filter(reads)
        .nth_back(3 * config.clients as usize);
    let late = after.iter_mut().find(reads);
    if let (Some(old), Some(late)) = (old, late) {
        late.exchange.response = old.response;
    }
    calls
}

fn measure(c: &mut Criterion, name: &str, calls: &[Call], holds: bool) {
    let result = check(calls, BUDGET);
    assert_eq!(result.holds(), holds, "{name}: {result:?}");
    let mut group = c.benchmark_group("linearizable");
    group.throughput(Throughput::Elements(calls.len() as u64));
    group.bench_function(name, |b| {
        b.iter(|| check(black_box(calls), BUDGET));
    });
    group.finish();
}

fn zones(c: &mut Criterion) {
    measure(c, "zones, 1k ops", &valid(ONE_KEY), true);
    measure(c, "zones, 1k ops, a stale read", &invalid(ONE_KEY), false);
    let unknown = HistoryConfig {
        unknown: 10,
        ..ONE_KEY
    };
    measure(c, "zones, 1k ops, 10 % unknown", &valid(unknown), true);
    let longer = HistoryConfig {
        ops: 10_000,
        ..ONE_KEY
    };
    measure(c, "zones, 10k ops", &valid(longer), true);
    let large = HistoryConfig {
        ops: 100_000,
        clients: 20,
        keys: 100,
        ..ONE_KEY
    };
    measure(c, "zones, 100k ops, 100 keys", &valid(large), true);
    measure(
        c,
        "zones, 100k ops, 100 keys, a stale read",
        &invalid(large),
        false,
    );
}

/// A history with one wrong compare-and-swap: it failed, and its response says that it succeeded.
fn wrong_swap(config: HistoryConfig) -> Vec<Call> {
    let mut calls = valid(config);
    let middle = calls.len() / 2;
    let swap = calls[middle..].iter_mut().find(|call| {
        let fails = matches!(call.response, Some(Response::Found(..)));
        fails && matches!(call.request, Request::Cas(_, None, _))
    });
    if let Some(swap) = swap {
        let revision = if config.with_revisions { 1_000_000 } else { 0 };
        swap.exchange.response = Some(Response::Written(Revision(revision)));
    }
    calls
}

fn search(c: &mut Criterion) {
    let swaps = HistoryConfig {
        swaps: 20,
        ..ONE_KEY
    };
    let many_clients = HistoryConfig {
        clients: 20,
        ..swaps
    };
    let unknown = HistoryConfig {
        unknown: 10,
        ..swaps
    };
    let no_revisions = HistoryConfig {
        with_revisions: false,
        ..swaps
    };
    for (name, config) in [
        ("search, 1k ops", swaps),
        ("search, 1k ops, 20 clients", many_clients),
        ("search, 1k ops, 10 % unknown", unknown),
        ("search, 1k ops, no revisions", no_revisions),
    ] {
        measure(c, name, &valid(config), true);
        let name = format!("{name}, a wrong cas");
        measure(c, &name, &wrong_swap(config), false);
    }
}

criterion_group!(benches, zones, search);
criterion_main!(benches);
