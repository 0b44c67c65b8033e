//! Replication as a measured quantity: the trackers of the shipped modes, the loads, and the bounds under `[expect]`.
#![cfg(feature = "modes")]

use std::collections::BTreeMap;

use netsplit::kv::{self, Key};
use netsplit::{Effect, Input, NodeId, Size, Span, Time};
use netsplit_raft::{self as raft, Raft};
use netsplit_sim::modes::{self, SHIPPED};
use netsplit_testbed::performance::{AckedWrite, Performance};
use netsplit_testbed::run::{Measures, Run, RunOptions, Runnable, Summary, Verdict};
use netsplit_testbed::scenario::{Scenario, Source};
use netsplit_testbed::world::runtime::{Backend, Runtime};
use netsplit_testbed::world::{Inspector, World};
use netsplit_zone_sync::{self as zone_sync, Stamp, ZoneSync};

use crate::common::read_valid;

/// A small system of each mode with all its kinds of writes, and one of its replicas.
const SYSTEMS: [(&str, &str); 8] = [
    (
        "mode = 'raft'\nnodes = 3\noptions = { snapshot_interval = 10, catch_up_entries = 2 }\n\
         workload.mix = { put = 3, delete = 1, cas = 1 }",
        "n3",
    ),
    (
        "mode = 'ravel'\nnodes = { admin = 1, replica = 3 }\noptions.clusters = 1\n\
         workload.mix = { put = 3, delete = 1, cas = 1 }",
        "n3",
    ),
    (
        "mode = 'sibling_quorum'\nnodes = { managing = 4, controllers = 1 }\n\
         workload.mix = { put = 3, delete = 1, cas = 1, touch = 1 }",
        "m4",
    ),
    (
        "mode = 'session_data'\nnodes = { session = 1, data = 2, meta = 1 }\n\
         options = { slots = 4, data.follower_compare_interval = '1s' }\n\
         workload.mix = { publish = 3, withdraw = 1 }",
        "d2",
    ),
    (
        "mode = 'session_data'\nnodes = { session = 1, data = 2, meta = 1 }\noptions.generation = 'ring'\n\
         workload.mix = { publish = 3, withdraw = 1 }",
        "d2",
    ),
    (
        "mode = 'sticky_session'\nnodes = { balancer = 1, server = 1, database = 2, cache = 1, backup = 1 }\n\
         workload.mix = { post = 1 }",
        "d2",
    ),
    (
        "mode = 'zone_sync'\nnodes = 3\n\
         workload.mix = { put = 1, brief = 1, patch = 1, delete = 1, visit = 1, call = 1 }",
        "n3",
    ),
    (
        "mode = 'caspaxos'\nnodes = 3\nworkload.mix = { put = 3, delete = 1, cas = 1 }",
        "n3",
    ),
];

/// Clients that write from 30s on, when every system has started, until 10s before the end.
const LOAD: &str = "workload.clients = 3\nworkload.rate = '20/s'\nworkload.keys = 20\nduration = '55s'\n\
    load = [{ at = '0s', for = '30s', rate = '0/s' }, { at = '45s', for = '10s', rate = '0/s' }]";

fn source(text: &str) -> Source {
    Source::new("mine.toml", format!("seeds = '0..1'\n{text}"))
}

fn read(text: &str) -> Box<dyn Runnable> {
    read_valid(&source(text))
}

/// A run that passes, with its recovery phase.
fn measured(text: &str) -> (Run, Performance) {
    let options = RunOptions::on(Backend::Plain).measuring(Measures::Performance);
    let mut run = read(text).run_with(0, options);
    let performance = run.performance.take();
    assert!(run.violations.is_empty(), "{:?}\n{text}", run.violations);
    (run, *performance.expect("the run is measured"))
}

/// The fault phase alone, without checks.
fn unchecked(text: &str, from: Span) -> Performance {
    read(text).performance(0, from).expect("it is measured")
}

fn writes(performance: &Performance) -> &[AckedWrite] {
    performance.writes.as_ref().expect("the mode has a tracker")
}

fn at(millis: u64) -> Time {
    Time::ZERO + Span::millis(millis)
}

#[test]
fn every_shipped_mode_is_among_the_systems() {
    for mode in SHIPPED {
        let line = format!("mode = '{}'", mode.name());
        assert!(SYSTEMS.iter().any(|it| it.0.starts_with(&line)), "{line}");
    }
}

#[test]
fn healthy_system_replicates_or_replaces_every_write_with_the_same_digest() {
    for (system, _) in SYSTEMS {
        let text = format!("{system}\n{LOAD}");
        let (run, it) = measured(&text);
        let [acked, replicated, replaced] =
            [it.acknowledged(), it.replicated(), it.replaced()].map(|it| it.expect(system));
        assert!(acked > 200, "{acked} writes in\n{system}");
        assert_eq!(replicated + replaced, acked, "{system}");
        assert!(replicated * 2 > acked, "{replicated} of {acked}\n{system}");
        assert_eq!(it.backlog_at(it.window.end), Some(0), "{system}");
        let plain = read(&text).run(0, Backend::Plain);
        assert_eq!(run.digest, plain.digest, "{system}");
    }
}

#[test]
fn writes_wait_for_a_replica_that_is_cut_off_or_down() {
    for (system, replica) in SYSTEMS {
        for fault in [
            format!("partition = ['{replica}', 'others']"),
            format!("crash = '{replica}'"),
        ] {
            let text = format!("{system}\n{LOAD}\nfault = [{{ at = '33s', for = '8s', {fault} }}]");
            let (_, it) = measured(&text);
            let during = writes(&it).iter();
            let during = during.filter(|it| (at(33_100)..at(41_000)).contains(&it.acked));
            let during: Vec<&AckedWrite> = during.collect();
            assert!(during.len() > 20, "{} writes in\n{text}", during.len());
            let is_early = |it: &&&AckedWrite| !it.is_replaced && it.spread < Some(at(41_000));
            let early = during
                .iter()
                .filter(|it| it.spread.is_some())
                .find(is_early);
            assert_eq!(early, None, "{text}");
            let backlog = it.backlog_at(at(41_000)).expect(system);
            assert!(backlog * 2 > during.len(), "{backlog} wait in\n{text}");
            // Version 5 repairs a dropped write only after minutes, and the run does not wait for copies.
            if !system.contains("ring") {
                let lacking = writes(&it).iter().find(|it| it.spread.is_none());
                assert_eq!(lacking, None, "{text}");
            }
        }
    }
}

#[test]
fn log_replaces_no_write_when_a_snapshot_of_a_later_term_brings_it() {
    let faults = "fault = [{ at = '33s', for = '8s', crash = 'n3' }, { at = '36s', for = '100ms', crash = 'leader' }]";
    let (_, it) = measured(&format!("{}\n{LOAD}\n{faults}", SYSTEMS[0].0));
    assert_eq!(it.replicated(), it.acknowledged());
    assert!(it.largest_backlog() > Some(50));
}

#[test]
fn writes_stop_waiting_for_a_removed_replica() {
    let load =
        "workload = { clients = 4, rate = '50/s', keys = 20, mix = { put = 1 } }\nduration = '12s'";
    for (system, replica, step) in [
        (
            "mode = 'raft'\nnodes = 4\noptions.initial_voters = 3",
            "n3",
            "members n1 n2 n4",
        ),
        (
            "mode = 'caspaxos'\nnodes = 4\noptions.initial_acceptors = 3",
            "n3",
            "acceptors n1 n2 n4",
        ),
        (
            "mode = 'ravel'\nnodes = { admin = 1, replica = 6 }\noptions.clusters = 2",
            "n3",
            "dissolve",
        ),
    ] {
        let text = format!(
            "{system}\n{load}\nfault = [{{ at = '3s', for = '20s', crash = '{replica}' }}]\n\
             step = [{{ at = '6s', do = '{step}' }}]"
        );
        let it = unchecked(&text, Span::ZERO);
        let backlog = |millis| it.backlog_at(at(millis)).expect(system);
        assert!(backlog(6_000) > 20, "{} in\n{text}", backlog(6_000));
        assert!(backlog(12_000) < 3, "{} in\n{text}", backlog(12_000));
    }
}

/// Successful writes of a run of Raft, in the order of their acknowledgement, with their indexes.
fn raft_writes(text: &str, observer: &mut dyn Inspector<Raft>) -> Vec<(Time, u64)> {
    let scenario = Scenario::<Raft>::read(&source(text)).expect("the scenario is valid");
    let world = World::new(&scenario, 0, Runtime::plain()).without_checks();
    let result = world.inspected_by(observer).run();
    let written = result.history.operations().iter().filter_map(|it| {
        let raft::Response::Store(kv::Response::Written(revision)) = it.response()? else {
            return None;
        };
        let (moment, _) = it.ended.as_ref()?;
        Some((moment.order, (moment.at, revision.0)))
    });
    written.collect::<BTreeMap<_, _>>().into_values().collect()
}

/// First time at which each index arrived at each follower.
#[derive(Default)]
struct Appends(BTreeMap<(u64, NodeId), Time>);

impl Inspector<Raft> for Appends {
    fn on_input(&mut self, at: Time, server: NodeId, _: &raft::Server, input: &Input<Raft>) {
        if let Input::Delivered(_, raft::Message::Append { prev, entries, .. }) = input {
            for index in (prev.index.0 + 1..).take(entries.len()) {
                self.0.entry((index, server)).or_insert(at);
            }
        }
    }
}

/// Asserts that a write has spread at a time, or later by at most a 64th of its lag.
fn assert_spread(write: &AckedWrite, expected: Time) {
    let found = write.spread.expect("the write has spread");
    let is_close = found.since(expected) * 64 <= found.since(write.acked);
    assert!(found >= expected && is_close, "{write:?}, not {expected}");
}

#[test]
fn raft_lags_and_count_equal_those_of_its_appends() {
    let text = "mode = 'raft'\nnodes = 3\nduration = '4s'\n\
        zones = { near = ['n1', 'n2', 'c1', 'c2', 'c3'], far = 'n3' }\nnetwork.between.near-far = '30ms..40ms'\n\
        workload = { clients = 3, rate = '200/s', keys = 2, mix = { put = 2, delete = 1, cas = 2, get = 1 } }";
    let (it, mut appends) = (unchecked(text, Span::ZERO), Appends::default());
    let expected = raft_writes(text, &mut appends);
    assert_eq!(writes(&it).len(), expected.len());
    let mut replicated = 0;
    for (write, (acked, index)) in writes(&it).iter().zip(expected) {
        assert_eq!(write.acked, acked);
        let followers = appends
            .0
            .range((index, NodeId::server(1))..(index + 1, NodeId::server(1)));
        match followers.map(|(_, at)| *at).collect::<Vec<Time>>()[..] {
            [one, other] => {
                assert_spread(write, one.max(other).max(acked));
                replicated += 1;
            }
            _ => assert_eq!(write.spread, None),
        }
    }
    assert_eq!(it.replicated(), Some(replicated));
    assert!(replicated > 200 && it.lags().expect("lags")[replicated / 2] > Span::millis(15));
}

#[test]
fn lost_raft_write_is_not_replicated_by_the_write_that_takes_its_index() {
    for interval in [10, 10_000] {
        let text = format!(
            "mode = 'raft'\nnodes = 3\nduration = '9s'\nexpect.violated = 'durable'\n\
             options = {{ snapshot_interval = {interval}, catch_up_entries = 2 }}\n\
             workload = {{ clients = 3, rate = '100/s', keys = 3, mix = {{ put = 1 }} }}\n\
             fault = [{{ at = '2s', for = '2500ms', crash = 'n3' }}, {{ at = '2s', for = '2s', lying_fsync = 'all' }},\
                      {{ at = '3900ms', for = '600ms', power_loss = ['n1', 'n2'] }}]"
        );
        let it = unchecked(&text, Span::ZERO);
        let indexes = raft_writes(&text, &mut Appends::default());
        let is_taken = |place: &usize| {
            indexes[place + 1..]
                .iter()
                .any(|it| it.1 == indexes[*place].1)
        };
        let lost: Vec<usize> = (0..indexes.len()).filter(is_taken).collect();
        let lost = lost.iter().map(|place| writes(&it)[*place]);
        let lost: Vec<AckedWrite> = lost.filter(|it| it.acked > at(2_000)).collect();
        assert!(lost.len() > 50, "{} are lost", lost.len());
        assert_eq!(
            lost.iter()
                .find(|it| it.spread.is_some() && !it.is_replaced),
            None
        );
    }
}

#[test]
fn posts_that_a_failover_has_lost_stay_in_the_backlog() {
    let text = format!(
        "{}\n{LOAD}\noptions.database.synchronous_commit = false\n\
         fault = [{{ at = '33s', for = '1s', partition = ['d1', 'd2'] }}, {{ at = '33900ms', for = '20s', power_loss = 'master' }}]",
        SYSTEMS[5].0.replace("backup = 1", "backup = 3")
    );
    let (_, it) = measured(&text);
    let is_lost = |it: &&AckedWrite| (at(33_050)..at(33_900)).contains(&it.acked);
    let lost: Vec<&AckedWrite> = writes(&it).iter().filter(is_lost).collect();
    assert!(
        lost.len() > 5 && lost.iter().all(|it| it.spread.is_none()),
        "{lost:?}"
    );
    let last = writes(&it).last().expect("a write");
    assert!(last.acked > at(34_000) && last.spread.is_some(), "{last:?}");
}

/// Records that each node has written or received.
#[derive(Default)]
struct Records {
    requested: Option<Key>,
    written: BTreeMap<Stamp, Key>,
    stored: BTreeMap<(Key, NodeId), Vec<(Time, Stamp)>>,
}

impl Inspector<ZoneSync> for Records {
    fn on_input(&mut self, at: Time, node: NodeId, _: &zone_sync::Node, input: &Input<ZoneSync>) {
        match input {
            Input::Delivered(_, zone_sync::Message::Request { request, .. }) => {
                self.requested = Some(request.key());
            }
            Input::Arrived(_, zone_sync::Message::Frame(frame)) if frame.kind().has_records() => {
                for record in zone_sync::decode(frame.bytes()).expect("a frame").records() {
                    let stored = self.stored.entry((record.key, node)).or_default();
                    stored.push((at, record.stamp));
                }
            }
            _ => {}
        }
    }

    fn on_effect(&mut self, at: Time, node: NodeId, effect: &Effect<ZoneSync>) {
        if let Effect::Send {
            message: zone_sync::Message::Response { response, .. },
            ..
        } = effect
            && let (zone_sync::Response::Written(stamp), Some(key)) = (**response, self.requested)
        {
            self.written.insert(stamp, key);
            self.stored
                .entry((key, node))
                .or_default()
                .push((at, stamp));
        }
    }
}

/// Asserts that lags and counts of three nodes equal those of their frames. Returns the numbers of replicated and replaced writes.
fn compare_with_frames(text: &str) -> (usize, usize) {
    let scenario = Scenario::<ZoneSync>::read(&source(text)).expect("the scenario is valid");
    let (it, mut records) = (unchecked(text, Span::ZERO), Records::default());
    let world = World::new(&scenario, 0, Runtime::plain()).without_checks();
    let result = world.inspected_by(&mut records).run();
    let stamps = result
        .history
        .operations()
        .iter()
        .filter_map(|it| match it.response()? {
            zone_sync::Response::Written(stamp) => Some((it.ended.as_ref()?.0.order, *stamp)),
            _ => None,
        });
    let stamps: BTreeMap<u64, Stamp> = stamps.collect();
    assert_eq!(writes(&it).len(), stamps.len());
    let (mut replicated, mut replaced) = (0, 0);
    for (write, stamp) in writes(&it).iter().zip(stamps.values()) {
        let stored = [1, 2, 3].map(|number| {
            let stored = records
                .stored
                .get(&(records.written[stamp], NodeId::server(number)));
            stored.map_or(&[][..], Vec::as_slice)
        });
        let reached = stored.map(|all| Some(all.iter().find(|it| it.1 >= *stamp)?.0));
        let [Some(a), Some(b), Some(c)] = reached else {
            assert_eq!(write.spread, None);
            continue;
        };
        assert_spread(write, a.max(b).max(c).max(write.acked));
        let is_replaced = stored
            .concat()
            .iter()
            .any(|it| Some(it.0) <= write.spread && it.1 > *stamp);
        *(if is_replaced {
            &mut replaced
        } else {
            &mut replicated
        }) += 1;
    }
    assert_eq!(
        (it.replicated(), it.replaced()),
        (Some(replicated), Some(replaced))
    );
    (replicated, replaced)
}

#[test]
fn zone_sync_lags_and_counts_equal_those_of_its_frames() {
    let (replicated, replaced) = compare_with_frames(
        "mode = 'zone_sync'\nnodes = 3\nduration = '5s'\noptions.interval = '200ms'\n\
         workload = { clients = 3, rate = '100/s', keys = 100, mix = { put = 3, delete = 1 } }",
    );
    assert!(
        replicated > 300 && replaced > 10,
        "{replicated}, {replaced}"
    );
}

#[test]
fn zone_sync_without_live_frames_replicates_what_anti_entropy_carries() {
    let scenario = |keys: u32, bug: &str, anti_entropy: &str| {
        format!(
            "mode = 'zone_sync'\nnodes = 3\nduration = '15s'\n{bug}\n\
             options = {{ interval = '10ms', anti_entropy_interval = '{anti_entropy}' }}\n\
             workload = {{ clients = 3, rate = '100/s', keys = {keys}, mix = {{ put = 1 }} }}"
        )
    };
    let bug = "bug = 'never_replicates'";
    for keys in [10, 2000] {
        let replicated = |text: String| unchecked(&text, Span::secs(5)).replicated();
        assert!(replicated(scenario(keys, "", "2s")) > Some(850));
        assert_eq!(replicated(scenario(keys, bug, "0s")), Some(0));
    }
    let (of_many_keys, _) = compare_with_frames(&scenario(2000, bug, "2s"));
    assert!((500..1200).contains(&of_many_keys), "{of_many_keys}");
    // Each node overwrites each key three times a second, so hardly a write lasts until the scans have carried it.
    let (of_few_keys, replaced) = compare_with_frames(&scenario(10, bug, "2s"));
    assert!(
        of_few_keys < 30 && replaced > 1400,
        "{of_few_keys}, {replaced}"
    );
}

#[test]
fn zone_sync_record_that_expires_on_its_way_counts_as_replaced() {
    let text = "mode = 'zone_sync'\nnodes = 2\nduration = '12s'\noptions.keyval.short_ttl = '2s'\n\
        workload = { clients = 2, rate = '20/s', keys = 1000, mix = { brief = 1 } }\n\
        fault = [{ at = '0s', for = '12s', partition = ['n1', 'n2'] }]";
    let it = unchecked(text, Span::ZERO);
    assert_eq!(it.replicated(), Some(0));
    assert!(it.replaced() > Some(150) && it.largest_backlog() < Some(70));
}

#[test]
fn backlog_shows_buffers_that_acknowledgements_hide() {
    let [small, large] = [1, 64].map(|buffers| {
        let text = format!(
            "mode = 'zone_sync'\nnodes = 3\nduration = '4s'\noptions = {{ buffers = {buffers}, refill = false }}\n\
             workload = {{ clients = 30, rate = '1000/s', keys = 5000, mix = {{ put = 1 }} }}"
        );
        unchecked(&text, Span::ZERO)
    });
    assert!(small.succeeded().abs_diff(large.succeeded()) < 40);
    let backlog = |it: &Performance| it.backlog_at(it.window.end).expect("a backlog");
    assert!(backlog(&small) > 2500, "{}", backlog(&small));
    assert!(backlog(&large) <= 1050, "{}", backlog(&large));
    // A buffer of 4096 bytes holds 90 records of 45 bytes, and each node sends one to each peer a second.
    assert!(
        small.replicated() <= Some(3 * 4 * 90),
        "{:?}",
        small.replicated()
    );
}

/// Messages that each server has sent or received, and bytes between servers, from 2s on.
#[derive(Default)]
struct Work {
    messages: BTreeMap<NodeId, u64>,
    bytes: u64,
}

impl Inspector<Raft> for Work {
    fn on_input(&mut self, now: Time, server: NodeId, _: &raft::Server, input: &Input<Raft>) {
        if now >= at(2_000) && matches!(input, Input::Delivered(..)) {
            *self.messages.entry(server).or_default() += 1;
        }
    }

    fn on_effect(&mut self, now: Time, server: NodeId, effect: &Effect<Raft>) {
        if let (true, Effect::Send { to, message, .. }) = (now >= at(2_000), effect) {
            *self.messages.entry(server).or_default() += 1;
            if to.letter() == server.letter() {
                self.bytes += message.size() as u64 + 78;
            }
        }
    }
}

#[test]
fn loads_equal_the_work_of_the_writes() {
    let text = "mode = 'raft'\nnodes = 3\nduration = '6s'\n\
        network.bandwidth = '100Mbit/s'\ndisk.bandwidth = '20MiB/s'\ncpu.message = '10us'\n\
        workload = { clients = 4, rate = '100/s', value = '10KiB', mix = { put = 1 } }";
    let (it, mut work) = (unchecked(text, Span::secs(2)), Work::default());
    raft_writes(text, &mut work);
    let busy = |kind| it.loads.iter().find(|it| it.kind == kind).expect(kind).busy;
    let assert_near = |found: Span, expected: Span| {
        let is_near = expected * 99 <= found * 100 && found * 100 <= expected * 104;
        assert!(is_near, "{found}, not {expected}");
    };
    // A value takes 819us on a link and 488us on a disk. Headers and heartbeats add a little.
    let acked = it.acknowledged().expect("a count") as u64;
    assert_near(busy("link"), Span::micros(819) * acked);
    assert_near(busy("disk"), Span::micros(488) * acked);
    let most = work.messages.values().max().expect("messages");
    assert_eq!(busy("processor"), Span::micros(10) * *most);
    assert_eq!(it.server_bytes, work.bytes);
    let unlimited = "mode = 'raft'\nnodes = 3\nduration = '1s'\nworkload = { clients = 1, rate = '10/s', mix = { put = 1 } }";
    assert!(unchecked(unlimited, Span::secs(5)).loads.is_empty());
}

/// Clients get their responses after 4ms, and the other node gets their writes within 100ms once it is connected. `[expect]` is in line 8.
const BOUNDED: &str = "mode = 'zone_sync'\nnodes = 2\nduration = '3s'\nnetwork.latency = '2ms'\noptions.interval = '100ms'\n\
    workload = { clients = 2, rate = '100/s', keys = 1000, mix = { put = 1 } }\n[expect]";

#[test]
fn bounds_pass_and_fail_with_the_measured_figures() {
    for (name, holds, fails, evidence) in [
        (
            "rate",
            "'95/s'",
            "'6300/min'",
            "in 3s (expected: at least 6300/min)",
        ),
        (
            "replicated_rate",
            "'80/s'",
            "'100/s'",
            "writes reached every replica a second",
        ),
        (
            "latency",
            "{ p50 = '4ms', max = '4ms' }",
            "{ p50 = '4ms', p99 = '3ms' }",
            "operations, p99 is 4.000 ms (expected: at most 3ms)",
        ),
        (
            "lag",
            "{ p50 = '110ms', max = '2s' }",
            "{ p50 = '10ms', max = '50ms' }",
            "(expected: at most 10ms), and max is",
        ),
    ] {
        let verdict = |expect: String| {
            let scenario = read(&format!("{BOUNDED}\n{expect}"));
            let runs = [scenario.run(0, Backend::Plain)];
            let summary = Summary::of(&*scenario, &runs, true);
            let [run] = runs;
            (summary.verdict, summary.convicted, run.violations)
        };
        let (passed, _, violations) = verdict(format!("{name} = {holds}"));
        assert_eq!(passed, Verdict::Holds, "{violations:?}");
        let (failed, _, violations) = verdict(format!("{name} = {fails}"));
        assert_eq!((failed, violations.len()), (Verdict::Violated, 1), "{name}");
        assert_eq!(violations[0].broken, name);
        assert!(violations[0].text().contains(evidence), "{violations:?}");
        let (expected, is_convicted, _) = verdict(format!("{name} = {fails}\nviolated = '{name}'"));
        assert_eq!((expected, is_convicted), (Verdict::Holds, true), "{name}");
    }
}

#[test]
fn lag_is_unknown_without_writes_or_if_the_run_ends_before_its_bound() {
    let unknown = |text: &str| read(text).run(0, Backend::Plain).unknown.join("\n");
    let reads = format!("{}\nlag.max = '1s'", BOUNDED.replace("put", "get"));
    assert!(
        unknown(&reads)
            .contains("`lag` was not checked: the fault phase has no acknowledged write")
    );
    // The run does not wait for followers that compare every three minutes.
    let followers = "mode = 'session_data'\nnodes = { session = 1, data = 2, meta = 1 }\nduration = '30s'\noptions.slots = 4\n\
        workload = { clients = 2, rate = '2/s', mix = { publish = 1 } }\nexpect.lag.max = '170s'";
    let why = unknown(followers);
    assert!(
        why.contains("the run ended before max could exceed"),
        "{why}"
    );
}

#[test]
fn bad_bounds_get_errors_at_their_line() {
    for (line, message) in [
        ("rate = '0/s'", "`0/s` is no bound on a rate"),
        ("rate = 'fast'", "`fast` is no bound on a rate"),
        ("replicated_rate = '-3/s'", "`-3/s` is no bound on a rate"),
        (
            "replicated_rate = '99999999999999999999/s'",
            "is no bound on a rate",
        ),
        ("rate = 100", "string"),
        ("latency = '5ms'", "a table such as { p99 = \"50ms\" }"),
        ("latency = {}", "this table bounds nothing"),
        ("lag = { p95 = '5ms' }", "p95"),
        ("lag = { p99 = 'soon' }", "soon"),
        (
            "violated = 'lag'",
            "`lag` cannot be violated, since it is not set",
        ),
    ] {
        let Err(error) = modes::read(&SHIPPED, &source(&format!("{BOUNDED}\n{line}"))) else {
            panic!("`{line}` is accepted");
        };
        let text = error.in_one_line();
        assert!(text.contains(message), "{line}: {text}");
        assert_eq!(error.line(), 9, "{line}: {text}");
    }
}
