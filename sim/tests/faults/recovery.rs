//! The recovery phase: which faults end, and which servers stay faulty.

use std::collections::BTreeSet;

use netsplit_testbed::scenario::schema_docs::SchemaDocs;

use super::trace::{Trace, error, fault_log, servers, simulate, simulate_unending};
use crate::fault_lists::{self, key_of};

/// Faults with a duration, such that no server can work around it. Delayed messages must arrive within 30ms of the fault phase's end.
const LISTED: &[&str] = &[
    "partition = ['n1', 'n2', 'n3']",
    "partition = 'one'",
    "partition = 'halves'",
    "partition = 'bridge'",
    "partition_one_way = { from = 'all', to = 'n1' }",
    "drop = {}",
    "clog = {}",
    "slow_link = { factor = 20 }",
    "flaky_link = { loss = 1.0 }",
    "flaky_link = { corrupt = 1.0 }",
    "crash = ['all', 'clients']",
    "power_loss = ['all', 'clients']",
    "stop = ['all', 'clients']",
    "rolling = { on = ['all', 'clients'] }",
    "rolling = { on = ['all', 'clients'], stop = true }",
    "crash_at = { on = 'all', after = 'write' }",
    "pause = ['all', 'clients']",
    "slow_cpu = { on = 'all', factor = 1000 }",
    "slow_disk = { on = 'all', factor = 1000 }",
    "dns_fault = { on = 'all', answer = 'never' }",
];

/// The end of clock faults is visible too.
const CLOCKS: [&str; 3] = [
    "step_clock = { on = 'all', by = '-2s' }",
    "freeze_clock = 'all'",
    "drift = { on = 'all', by = '-500000ppm' }",
];

/// A fault phase of 300ms and a recovery phase of 100ms. Messages cost almost no processor time.
const SHORT: &str = "duration = '300ms'\noptions = { answers = '100ms' }\ncpu.message = '1ns'";

/// Every fault with a duration, except those of clocks. `streams/recovery.rs` tests `stall_streams`, with a mode that opens streams.
fn lasting_faults() -> Vec<String> {
    let mut excluded = fault_lists::instant();
    excluded.extend(CLOCKS.map(key_of));
    excluded.push("stall_streams");
    fault_lists::complete(LISTED, &excluded, "all")
}

/// Whether the validator accepts the fault with `flap`.
fn can_flap(effect: &str) -> bool {
    let fault = format!("at = '105ms', for = '10s', flap = '10ms', {effect}");
    error(SHORT, &[&fault]).is_none()
}

#[test]
fn description_of_flap_names_each_fault_that_cannot_flap() {
    let docs = SchemaDocs::common();
    let keys = docs.of_every_fault();
    let flap = keys.iter().find(|key| key.name == "flap").expect("a key");
    for effect in lasting_faults().iter().map(String::as_str).chain(CLOCKS) {
        let is_named = flap.about.contains(&format!("`{}`", key_of(effect)));
        assert_eq!(is_named, !can_flap(effect), "{effect}");
    }
}

#[test]
fn every_lasting_fault_is_in_the_fault_log() {
    for effect in lasting_faults().iter().map(String::as_str).chain(CLOCKS) {
        let log = fault_log(SHORT, &[&format!("at = '105ms', for = '20ms', {effect}")]);
        assert!(!log.fault_windows().is_empty(), "{effect}");
    }
}

#[test]
fn process_resumes_after_all_other_faults_have_ended() {
    let pause = "at = '105ms', for = '10s', pause = 'n1'";
    let received = |faults: &[&str]| {
        let trace = simulate(0, SHORT, faults);
        ["beat", "kept"].map(|kind| trace.received("n2", "n1", kind, 300_000..400_000))
    };
    for effect in ["fail_writes = 'n1'", "drop = { from = 'n1' }"] {
        let other = format!("at = '205ms', for = '10s', {effect}");
        assert_eq!(received(&[pause, &other]), received(&[pause]), "{effect}");
    }
}

#[test]
fn recovery_phase_ends_every_fault() {
    for effect in lasting_faults().iter().map(String::as_str).chain(CLOCKS) {
        for flap in ["", "flap = '10ms..30ms', "] {
            if !flap.is_empty() && !can_flap(effect) {
                continue;
            }
            let trace = simulate_unending(0, SHORT, &format!("{flap}{effect}"));
            assert!(!trace.faults().is_empty(), "{effect}");
            let recovery = 330_000..400_000;
            for (node, next) in [("n1", "n2"), ("n2", "n3"), ("n3", "n1")] {
                for peer in servers(3).iter().filter(|peer| *peer != node) {
                    let beats = trace.received(node, peer, "beat", recovery.clone());
                    assert_eq!(beats.len(), 7, "{flap}{effect}: {node} hears {peer}");
                }
                let kept = trace.received(next, node, "kept", recovery.clone());
                assert_eq!(kept.len(), 7, "{flap}{effect}: {kept:?}");
                assert_eq!(trace.count(node, "told", recovery.clone()), 0, "{effect}");
                assert_eq!(trace.count(node, "wall", recovery.clone()), 0, "{effect}");
            }
        }
    }
}

#[test]
fn recovery_phase_corrects_clocks() {
    for (effect, there, back) in [
        (CLOCKS[0], "falls back by 2s", "leaps by 2s"),
        (CLOCKS[1], "falls back by 5ms", "leaps by 185ms"),
    ] {
        let trace = simulate_unending(0, SHORT, effect);
        let jumps = trace.all("n1", "wall ");
        assert_eq!(
            (jumps[0], jumps[jumps.len() - 1].1),
            ((110_000, there), back)
        );
    }
}

#[test]
fn recovery_phase_releases_clogged_messages() {
    let trace = simulate(
        0,
        SHORT,
        &["at = '205ms', for = '10s', clog = { from = 'n1', to = 'n2' }"],
    );
    let beats: Vec<u64> = trace
        .received("n2", "n1", "beat", 205_000..301_500)
        .iter()
        .map(|(_, beat)| *beat)
        .collect();
    assert_eq!(beats, (21..=30).collect::<Vec<_>>());
}

#[test]
fn recovery_phase_cancels_pending_conditional_crash() {
    let crash_at =
        "at = '105ms', for = '50ms', crash_at = { on = 'n1', before = 'beat', nth = 42 }";
    let trace = simulate(0, SHORT, &[crash_at]);
    assert!(trace.never("n1", "goes down"));
    assert!(trace.received("n3", "n1", "beat", 0..400_000).len() > 35);
}

/// A fault phase of 300ms, and a recovery phase of 100ms for a core of three of five servers.
const HEAL_CORE: &str =
    "duration = '300ms'\nnodes = 5\nheal = 'core'\noptions = { answers = '100ms' }";

/// Servers in the core, from the trace, and servers outside.
fn core_and_rest(trace: &Trace) -> (Vec<String>, Vec<String>) {
    let log = trace.faults();
    let names = log.iter().find_map(|(at, text)| {
        let names = text.strip_prefix("the fault phase is over for ")?;
        let names = names.strip_suffix(", and the other servers stay broken")?;
        (*at == 300_000).then_some(names)
    });
    let names = names.unwrap_or_else(|| panic!("{log:?}"));
    let core: Vec<String> = names.split(' ').map(str::to_owned).collect();
    assert_eq!(core.len(), 3, "{names}");
    let rest = servers(5).into_iter().filter(|node| !core.contains(node));
    (core.clone(), rest.collect())
}

const RECOVERY: std::ops::Range<u64> = 330_000..400_000;

/// Number of beats from a healthy peer in 70ms.
const ALL_BEATS: usize = 7;

fn beats_from(trace: &Trace, node: &str, peer: &str) -> usize {
    trace.received(node, peer, "beat", RECOVERY).len()
}

/// Servers that hear a node, or that it hears.
fn peers_in_touch(trace: &Trace, node: &str) -> Vec<String> {
    let mut peers = servers(5);
    peers.retain(|peer| beats_from(trace, node, peer) + beats_from(trace, peer, node) > 0);
    peers
}

/// Asserts that all servers of the core hear each other.
fn assert_core_is_connected(trace: &Trace, core: &[String]) {
    for node in core {
        for peer in core.iter().filter(|peer| *peer != node) {
            assert_eq!(
                beats_from(trace, node, peer),
                ALL_BEATS,
                "{node} hears {peer} of {core:?}"
            );
        }
    }
}

#[test]
fn any_sufficient_core_is_chosen_and_healed_of_every_fault() {
    let mut cores = BTreeSet::new();
    for (seed, effect) in (0..).zip(lasting_faults()) {
        // `slow_cpu` needs processing costs, and servers without disks cannot form a core.
        if effect.starts_with("wipe")
            || effect.starts_with("corrupt_disk")
            || effect.starts_with("slow_cpu")
        {
            continue;
        }
        let trace = simulate_unending(seed, HEAL_CORE, &effect);
        let (core, _) = core_and_rest(&trace);
        assert_core_is_connected(&trace, &core);
        cores.insert(core);
    }
    assert!(cores.len() > 6, "{cores:?}");
}

#[test]
fn healthy_server_outside_core_crashes_pauses_or_is_partitioned() {
    let ways = [
        "crashes for good",
        "is paused for good",
        "is partitioned for good",
    ];
    let mut occurred = BTreeSet::new();
    for seed in 0..12 {
        let trace = simulate(seed, HEAL_CORE, &[]);
        let (core, rest) = core_and_rest(&trace);
        assert_core_is_connected(&trace, &core);
        for node in &rest {
            let broken: Vec<&str> = ways
                .into_iter()
                .filter(|way| !trace.when(node, way).is_empty())
                .collect();
            assert_eq!(broken.len(), 1, "{node}: {broken:?}");
            occurred.extend(broken);
            assert_eq!(peers_in_touch(&trace, node), [""; 0], "{node}");
        }
        for node in &core {
            assert_eq!(trace.count(node, "goes down", 0..400_000), 0);
        }
    }
    assert_eq!(occurred.len(), 3);
}

#[test]
fn choice_of_the_core_sees_messages_in_flight() {
    for (fault, needs_all) in [
        ("slow_link = { to = 'n1', factor = 200 }", true),
        ("clog = { to = 'n1' }", true),
        ("pause = 'n1'", true),
        ("slow_link = { to = 'n2', factor = 200 }", false),
        ("clog = { to = 'n2' }", false),
        ("drop = { to = 'n1' }", false),
    ] {
        let head = HEAL_CORE.replace("answers", "critical_backlog = 20, answers");
        let trace = simulate(0, &head, &[&format!("at = '200ms', for = '10s', {fault}")]);
        let log = trace.faults();
        let has_all = log
            .iter()
            .any(|(_, text)| text.ends_with("all servers are needed"));
        assert_eq!(has_all, needs_all, "{fault}: {log:?}");
    }
}

#[test]
fn server_outside_core_may_stay_connected_in_one_direction() {
    let heal = HEAL_CORE.replace("core", "core_one_way");
    let mut occurred = BTreeSet::new();
    for seed in 0..20 {
        let trace = simulate(seed, &heal, &[]);
        let (core, rest) = core_and_rest(&trace);
        assert_core_is_connected(&trace, &core);
        for node in &rest {
            let is_deaf = !trace.when(node, "receives nothing any more").is_empty();
            let is_mute = !trace.when(node, "sends nothing any more").is_empty();
            occurred.insert((is_deaf, is_mute));
            for other in &core {
                let (hears, is_heard) = (
                    beats_from(&trace, node, other),
                    beats_from(&trace, other, node),
                );
                assert_eq!(hears > 0, is_mute, "{node} hears {other}");
                assert_eq!(is_heard > 0, is_deaf, "{other} hears {node}");
            }
        }
    }
    let all = [(false, false), (false, true), (true, false)];
    assert_eq!(occurred, BTreeSet::from(all));
}

#[test]
fn faulty_server_outside_core_stays_isolated() {
    for (effect, way) in [
        ("crash = 'all'", "down"),
        ("power_loss = 'all'", "down"),
        ("crash_at = { on = 'all', after = 'flush' }", "down"),
        ("fail_writes = 'all'", "down"),
        ("disk_full = 'all'", "down"),
        ("failed_fsync = 'all'", "down"),
        ("pause = 'all'", "still"),
        ("stop = 'all'", "apart"),
        ("partition = ['n1', 'n2', 'n3', 'n4', 'n5']", "apart"),
        ("drop = { from = 'all', to = 'all' }", "apart"),
        ("clog = { from = 'all', to = 'all' }", "apart"),
    ] {
        for seed in 0..3 {
            let trace = simulate_unending(seed, HEAL_CORE, effect);
            let (core, rest) = core_and_rest(&trace);
            assert_core_is_connected(&trace, &core);
            for node in &rest {
                assert_eq!(peers_in_touch(&trace, node), [""; 0], "{effect}: {node}");
                // A server that was only isolated, or did not stop when asked, now crashes, is paused or is partitioned.
                let wrote = trace.count(node, "wrote", RECOVERY);
                assert!(
                    wrote == 0 || way == "apart" && wrote == ALL_BEATS,
                    "{effect}: {wrote}"
                );
            }
        }
    }
}

#[test]
fn disks_of_core_are_healed() {
    let trace = simulate_unending(0, HEAL_CORE, "stall_disk = 'all'");
    let (core, rest) = core_and_rest(&trace);
    let flushes = |node: &String| trace.count(node, "flushed", RECOVERY);
    assert!(core.iter().all(|node| flushes(node) == ALL_BEATS));
    assert!(rest.iter().all(|node| flushes(node) == 0));
}

#[test]
fn wiped_server_can_join_core_only_after_restart() {
    let wipe = |lasts: &str| format!("at = '105ms', for = '{lasts}', wipe = ['n1', 'n2']");
    let in_core = |lasts: &str| {
        let cores =
            (0..12).map(|seed| core_and_rest(&simulate(seed, HEAL_CORE, &[&wipe(lasts)])).0);
        cores
            .filter(|core| core.contains(&"n1".into()) || core.contains(&"n2".into()))
            .count()
    };
    assert!(in_core("50ms") > 6);
    assert_eq!(in_core("10s"), 0);
}

#[test]
fn clients_are_healed_with_core() {
    for effect in ["crash", "power_loss", "pause"] {
        let trace = simulate_unending(0, HEAL_CORE, &format!("{effect} = 'clients'"));
        let asked = trace.when("c1", "invokes");
        assert!(asked.last() >= Some(&300_000), "{effect}: {asked:?}");
        assert!(
            trace.when("c1", "completes").last() >= Some(&400_000),
            "{effect}"
        );
        assert_eq!(
            trace.count("c1", "invokes", 106_000..300_000),
            0,
            "{effect}"
        );
    }
}
