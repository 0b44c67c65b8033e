//! Speed of a zone: merging records, collecting and framing changes, and applying a snapshot. Merging is compared with an
//! ordered map, `crdts` and `chitchat` in the same run.
//!
//! `crdts` has its last-writer-wins registers in an ordered map. Unlike a zone, it tracks no deadlines and no pending changes.

use std::collections::BTreeMap;
use std::hint::black_box;

use chitchat_state::State;
use crdts::LWWReg;
use criterion::{BatchSize, BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use netsplit::NodeId;
use netsplit::kv::{Key, Value};
use netsplit_zone_sync::{
    Content, EncodeError, EncodedFrame, FrameKind, FrameWriter, Header, MergeResult, Record, Stamp,
    Zone, ZoneConfig, decode,
};
use rand::SeedableRng;
use rand::seq::SliceRandom;
use rand_xoshiro::SplitMix64;

use crate::interleaved::{is_test, median, time};

#[path = "comparisons/chitchat_state.rs"]
mod chitchat_state;
mod interleaved;

const ME: NodeId = NodeId::server(1);
const OTHER: NodeId = NodeId::server(2);
const TTL: u64 = 600_000;
const CONFIG: ZoneConfig = ZoneConfig {
    capacity: 1 << 21,
    tie_break: true,
    tombstone_ttl: Some(TTL),
};

/// Keys in random order, as in a log.
fn shuffled(keys: u32) -> Vec<u32> {
    reordered((0..keys).collect(), 7)
}

fn reordered(mut keys: Vec<u32>, seed: u64) -> Vec<u32> {
    keys.shuffle(&mut SplitMix64::seed_from_u64(seed));
    keys
}

/// Keys that are spread over all 32 bits, in random order. They differ, since the factor is odd.
fn sparse(keys: u32) -> Vec<u32> {
    let spread = |key: u32| key.wrapping_mul(0x9e37_79b1);
    shuffled(keys).into_iter().map(spread).collect()
}

/// One record for each key, with consecutive stamps. Each has 53 bytes on the wire, as a session of the real system.
fn records(keys: &[u32], start: u64, writer: NodeId) -> Vec<Record> {
    let record = |(time, key): (u64, &u32)| Record {
        key: Key(*key),
        stamp: Stamp { time, writer },
        content: Content::Value(Value {
            name: time,
            bytes: 24,
        }),
        ttl: TTL,
    };
    (start..).zip(keys).map(record).collect()
}

fn merge_all(zone: &mut Zone, records: &[Record]) -> usize {
    let merge = |record: &&Record| {
        let merged = zone.merge(**record, 0);
        matches!(merged, MergeResult::Inserted | MergeResult::Replaced { .. })
    };
    records.iter().filter(merge).count()
}

fn zone_of(records: &[Record]) -> Zone {
    let mut zone = Zone::new(CONFIG);
    assert_eq!(merge_all(&mut zone, records), records.len());
    zone
}

/// Value and stamp of a record.
fn parts(record: &Record) -> (Value, Stamp) {
    let value = record.content.value().expect("every record has a value");
    (value, record.stamp)
}

/// Measures `work` on a fresh copy of its data, and checks the number of records that it returns.
fn measure<S, W>(c: &mut Criterion, name: &str, count: usize, setup: S, mut work: W)
where
    S: Clone,
    W: FnMut(&mut S) -> usize,
{
    assert_eq!(work(&mut setup.clone()), count, "{name}");
    let mut group = c.benchmark_group("zone_sync");
    group.throughput(Throughput::Elements(count as u64));
    group.sample_size(20);
    group.bench_function(name, |b| {
        b.iter_batched_ref(|| setup.clone(), &mut work, BatchSize::LargeInput);
    });
    group.finish();
}

/// Nanoseconds that `work` takes on a fresh copy of its data.
fn time_on_copy<S: Clone>(setup: &S, work: impl Fn(&mut S) -> usize) -> f64 {
    let mut copy = setup.clone();
    time(|| work(&mut copy)).1
}

/// Merges new records into old ones in a zone and in its competitors. The printed ratios are medians of interleaved turns.
fn compare_merges(c: &mut Criterion, case: &str, old: &[Record], new: &[Record]) {
    let zone = zone_of(old);
    let into_zone = |zone: &mut Zone| merge_all(zone, new);
    let map: BTreeMap<_, _> = old.iter().map(|it| (it.key, parts(it))).collect();
    let into_map = |map: &mut BTreeMap<Key, (Value, Stamp)>| {
        for record in new {
            map.insert(record.key, parts(record));
        }
        map.len()
    };
    let register = |(&key, &(val, marker))| (key, LWWReg { val, marker });
    let registers: BTreeMap<_, _> = map.iter().map(register).collect();
    let into_registers = |map: &mut BTreeMap<Key, LWWReg<Value, Stamp>>| {
        for record in new {
            let (val, marker) = parts(record);
            map.entry(record.key)
                .and_modify(|register| register.update(val, marker))
                .or_insert(LWWReg { val, marker });
        }
        map.len()
    };
    let turn = |_| {
        [
            time_on_copy(&zone, into_zone),
            time_on_copy(&map, into_map),
            time_on_copy(&registers, into_registers),
        ]
    };
    let turns: Vec<_> = (0..if is_test() { 1 } else { 31 }).map(turn).collect();
    let millions = 1e3 * new.len() as f64 / median(turns.iter().map(|turn| turn[0]));
    let ratio = |which: usize| median(turns.iter().map(|turn| turn[which] / turn[0]));
    let (of_map, of_crdts) = (ratio(1), ratio(2));
    println!(
        "{case}: {millions:.1} M/s, {of_map:.2} times the speed of an ordered map, {of_crdts:.2} times that of crdts"
    );
    let name = |who| format!("{case}: {who}");
    measure(c, &name("zone"), new.len(), zone, into_zone);
    measure(c, &name("ordered map"), new.len(), map, into_map);
    measure(c, &name("crdts"), new.len(), registers, into_registers);
}

/// Number of records that are merged.
const KEYS: u32 = 100_000;

/// Merges remote records into a zone with older records of the same keys, and into an empty one.
///
/// A zone keeps its records in the order of their arrival. If newer ones arrive in that order again, it reads its memory from front
/// to back. So they also arrive in another order, as the updates of a live zone do.
fn merge(c: &mut Criterion) {
    for (name, keys) in [
        ("dense shuffled", shuffled(KEYS)),
        ("dense ascending", (0..KEYS).collect()),
        ("sparse shuffled", sparse(KEYS)),
    ] {
        let new = records(&keys, 1_000_000, OTHER);
        for (case, stored) in [
            ("over 100k stored in that order", keys.clone()),
            ("over 100k stored in another order", reordered(keys, 8)),
            ("into an empty zone", Vec::new()),
        ] {
            let old = records(&stored, 0, ME);
            compare_merges(c, &format!("merge 100k {name} {case}"), &old, &new);
        }
    }
}

/// The nearest job of `chitchat`: it takes over newer values of as many keys.
fn catch_up(c: &mut Criterion) {
    for (order, keys) in [
        ("shuffled", shuffled(KEYS)),
        ("in order", (0..KEYS).collect()),
    ] {
        let mut group = c.benchmark_group("zone_sync");
        group.throughput(Throughput::Elements(KEYS.into()));
        group.sample_size(20);
        let mut state = State::new();
        let bulk = state.newer(&keys);
        assert_eq!(state.apply(bulk), keys.len());
        let name = format!("merge 100k {order} over 100k: chitchat");
        group.bench_function(name, |b| {
            // Only newer records are applied, so each batch must be made after the previous one was applied.
            let state = std::cell::RefCell::new(&mut state);
            b.iter_batched(
                || state.borrow_mut().newer(&keys),
                |bulk| state.borrow_mut().apply(bulk),
                BatchSize::PerIteration,
            );
        });
        group.finish();
    }
}

/// A zone with this many keys, of which `changes` random ones were changed locally.
fn changed(keys: u32, changes: usize) -> Zone {
    let keys = shuffled(keys);
    let mut zone = zone_of(&records(&keys, 0, OTHER));
    change(&mut zone, &records(&keys[..changes], 1_000_000, ME));
    zone
}

fn change(zone: &mut Zone, records: &[Record]) {
    for record in records {
        zone.write(record.key, record.content, record.stamp, record.ttl);
    }
}

/// Collects 1,000 changes from zones of growing size. The time must depend on the number of changes only.
fn drain(c: &mut Criterion) {
    let mut group = c.benchmark_group("zone_sync");
    group.throughput(Throughput::Elements(1_000));
    for keys in [1_000, 10_000, 100_000] {
        let zone = changed(keys, 1_000);
        group.bench_function(BenchmarkId::new("drain 1k changes of keys", keys), |b| {
            b.iter(|| {
                let changes = zone.changes_since(black_box(0), |_, _| true);
                changes.fold(0, |sum, (version, record)| {
                    sum ^ version ^ record.stamp.time
                })
            });
        });
        let mut zone = zone.clone();
        let round = records(&shuffled(keys)[..1_000], 2_000_000, ME);
        group.bench_function(
            BenchmarkId::new("write, frame and drop 1k changes of keys", keys),
            |b| {
                b.iter(|| {
                    change(&mut zone, &round);
                    let frames = frames(
                        FrameKind::Live,
                        zone.changes_since(0, |_, _| true).map(|(_, record)| record),
                    );
                    zone.trim_log(zone.last_version());
                    frames
                });
            },
        );
    }
    group.finish();
}

/// Encodes records in frames of 4 KiB.
fn frames<'a>(kind: FrameKind, records: impl Iterator<Item = &'a Record>) -> Vec<EncodedFrame> {
    let header = Header {
        zone: "sessions",
        tag: 1,
        version: 1,
        kind,
    };
    let writer = || FrameWriter::new(4096, &header);
    let (mut frames, mut current) = (Vec::new(), writer());
    for record in records {
        if current.push(record) == Err(EncodeError::Full) {
            frames.push(std::mem::replace(&mut current, writer()).finish());
            current.push(record).expect("an empty frame holds a record");
        }
    }
    frames.push(current.finish());
    frames
}

fn frame(c: &mut Criterion) {
    let zone = changed(100_000, 100_000);
    let mut group = c.benchmark_group("zone_sync");
    group.throughput(Throughput::Elements(100_000));
    group.sample_size(20);
    group.bench_function("frame a log of 100k", |b| {
        b.iter(|| {
            frames(
                FrameKind::Live,
                zone.changes_since(0, |_, _| true).map(|(_, record)| record),
            )
        });
    });
    group.bench_function("digest 100k", |b| {
        b.iter(|| {
            let ranges = zone.range_digests(None, black_box(400), 0);
            ranges.fold(0, |sum, range| sum ^ range.digest)
        });
    });
    group.finish();
}

fn apply(zone: &mut Zone, frames: &[EncodedFrame]) -> usize {
    for frame in frames {
        let frame = decode(frame.bytes()).expect("the frame was just encoded");
        for record in frame.records() {
            zone.merge(record, 0);
        }
    }
    zone.total()
}

/// Applies a snapshot of a million records of 53 bytes, in the order of their keys as in all snapshots.
fn snapshot(c: &mut Criterion) {
    let records = records(&shuffled(1_000_000), 0, OTHER);
    let zone = zone_of(&records);
    let frames = frames(FrameKind::Snapshot, zone.iter());
    assert_eq!(records[0].size_on_wire(), 53);
    drop(zone);
    measure(
        c,
        "apply a snapshot of 1M to an empty zone",
        1_000_000,
        Zone::new(CONFIG),
        |zone| apply(zone, &frames),
    );
}

criterion_group!(benches, merge, catch_up, drain, frame, snapshot);
criterion_main!(benches);
