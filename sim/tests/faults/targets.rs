//! Targets and times of faults.

use std::collections::BTreeSet;

use super::trace::{Trace, servers, simulate};

/// Why the fault in this line did nothing.
fn no_target(line: usize) -> Vec<String> {
    let why = "never took effect: no node matched its target";
    vec![format!("the [[fault]] in line {line} {why}")]
}

/// Runs a scenario in which a target is down from 105ms to 155ms.
fn simulate_crash(seed: u64, head: &str, target: &str) -> Trace {
    let fault = format!("at = '105ms', for = '50ms', crash = {target}");
    simulate(seed, head, &[&fault])
}

/// Nodes that crashed.
fn crashed(trace: &Trace) -> Vec<&str> {
    let downs = trace
        .lines
        .iter()
        .filter(|line| line.text.starts_with("goes down"));
    downs.map(|line| line.node.as_str()).collect()
}

#[test]
fn fault_start_and_duration_are_drawn_from_ranges() {
    let mut instants = BTreeSet::new();
    for seed in 0..16 {
        let trace = simulate(
            seed,
            "",
            &["at = '100ms..140ms', for = '20ms..40ms', pause = 'n1'"],
        );
        let (at, text) = trace.faults()[0];
        assert!((100_000..=140_000).contains(&at) && text == "pause n1");
        let [until] = trace.when("", "HEAL pause n1")[..] else {
            panic!("it ends once");
        };
        assert!((20_000..=40_000).contains(&(until - at)));
        instants.extend([at, until]);
    }
    assert!(instants.len() > 28, "{instants:?}");
}

#[test]
fn repeated_fault_recurs_until_fault_phase_ends() {
    let trace = simulate(
        0,
        "",
        &["at = '45ms', every = '100ms', for = '10ms', pause = 'n1'"],
    );
    let at: Vec<u64> = trace.faults().iter().map(|(at, _)| *at).collect();
    assert_eq!(at, [45_000, 145_000, 245_000, 345_000]);
    let mut gaps = BTreeSet::new();
    for seed in 0..4 {
        let trace = simulate(
            seed,
            "",
            &["at = '45ms', every = '50ms..70ms', for = '10ms', pause = 'any'"],
        );
        let at: Vec<u64> = trace.faults().iter().map(|(at, _)| *at).collect();
        gaps.extend(at.windows(2).map(|two| two[1] - two[0]));
        assert!(at.last() > Some(&329_000), "{at:?}");
    }
    assert!(
        gaps.iter().all(|gap| (50_000..=70_000).contains(gap)) && gaps.len() > 8,
        "{gaps:?}"
    );
}

#[test]
fn zone_targets_all_its_nodes_and_any_zone_targets_one_zone() {
    let zones = "nodes = 4\nzones = { east = ['n1', 'n3', 'c1'], west = ['n2'] }";
    let trace = simulate_crash(0, zones, "'east'");
    assert_eq!(crashed(&trace), ["n1", "n3", "c1"]);
    let any = |seed| {
        let trace = simulate_crash(seed, zones, "'any_zone'");
        crashed(&trace).join(" ")
    };
    let all: BTreeSet<String> = (0..12).map(any).collect();
    assert_eq!(all.into_iter().collect::<Vec<_>>(), ["n1 n3 c1", "n2"]);
    // Nodes are assigned to zones in turn: n1, n3 and the client to the first of two.
    let dealt = simulate_crash(0, "nodes = 4\nzones = 2", "'z1'");
    assert_eq!(crashed(&dealt), ["n1", "n3", "c1"]);
}

#[test]
fn group_words_target_matching_number_of_servers() {
    for (word, expected) in [("any", 1), ("minority", 2), ("majority", 3), ("all", 5)] {
        let mut victims = BTreeSet::new();
        for seed in 0..12 {
            let trace = simulate_crash(seed, "nodes = 5", &format!("'{word}'"));
            assert_eq!(crashed(&trace).len(), expected, "{word}");
            victims.insert(crashed(&trace).join(" "));
        }
        assert_eq!(victims.len() > 1, word != "all", "{victims:?}");
    }
    let trace = simulate_crash(0, "nodes = 5", "['n2', 'clients']");
    assert_eq!(crashed(&trace), ["n2", "c1"]);
    let trace = simulate(
        0,
        "nodes = 5",
        &["at = '105ms', for = '50ms', partition_one_way = { from = 'n2', to = 'others' }"],
    );
    assert_eq!(
        trace.faults(),
        [(105_000, "one-way partition n2 -> n1 n3 n4 n5")]
    );
}

#[test]
fn role_is_resolved_when_fault_starts_and_awaited() {
    // n1 becomes the boss with its fifth beat, at 50ms. A fault looks for its target every 5ms.
    let trace = simulate(0, "", &["at = '31ms', for = '20ms', crash = 'boss'"]);
    assert_eq!(trace.faults(), [(51_000, "crash n1")]);
    // After a restart n1 needs five beats again.
    let faults = [
        "at = '71ms', for = '20ms', crash = 'n1'",
        "at = '72ms', for = '20ms', pause = 'boss'",
    ];
    let trace = simulate(0, "", &faults);
    assert_eq!(
        trace.faults(),
        [(71_000, "crash n1"), (142_000, "pause n1")]
    );
}

#[test]
fn node_that_is_named_twice_is_struck_once() {
    let trace = simulate_crash(0, "", "['n2', 'all']");
    assert_eq!(trace.faults(), [(105_000, "crash n2 n1 n3")]);
}

#[test]
fn role_is_found_behind_all() {
    let fault = "at = '105ms', for = '50ms', partition_one_way = { from = 'all', to = 'boss' }";
    let trace = simulate(0, "", &[fault]);
    assert_eq!(
        trace.faults(),
        [(105_000, "one-way partition n1 n2 n3 -> n1")]
    );
}

#[test]
fn fault_without_target_leaves_verdict_unknown() {
    assert_eq!(
        simulate(0, "", &["at = '31ms', for = '20ms', crash = 'ghost'"]).unknown(),
        no_target(9)
    );
    // n1 becomes the boss at 50ms, and the fault looks for it at 51ms.
    let boss = "at = '31ms', for = '20ms', crash = 'boss'";
    assert_eq!(
        simulate(0, "duration = '51500us'", &[boss]).unknown().len(),
        0
    );
    let never = simulate(0, "duration = '50500us'", &[boss]);
    assert_eq!(never.unknown(), no_target(8));
}

#[test]
fn disk_losses_stay_within_fault_model() {
    for how in ["wipe", "corrupt_disk"] {
        let strike =
            |at: u64, target: &str| format!("at = '{at}ms', for = '20ms', {how} = {target}");
        let unknown = |most: u32, faults: &[String]| {
            let head = format!("options = {{ lost_servers = {most} }}");
            let faults: Vec<&str> = faults.iter().map(String::as_str).collect();
            simulate(0, &head, &faults).unknown().len()
        };
        let two = [strike(105, "['n1', 'n2']")];
        assert_eq!(
            (unknown(2, &two), unknown(1, &two)),
            (0, 1),
            "{how} at once"
        );
        // A restarted server still counts as lost.
        let apart = [strike(105, "'n1'"), strike(205, "'n2'")];
        assert_eq!(
            (unknown(2, &apart), unknown(1, &apart)),
            (0, 1),
            "{how} apart"
        );
        let again = [strike(105, "'n1'"), strike(205, "'n1'")];
        assert_eq!(unknown(1, &again), 0, "{how}: the same one is one");
        let clients = [strike(105, "['n1', 'clients']")];
        assert_eq!(unknown(1, &clients), 0, "{how}: clients do not count");
    }
}

#[test]
fn disk_losses_beyond_fault_model_need_expected_violation() {
    let head = "options = { lost_servers = 0 }\nexpect.violated = 'recovers'";
    let trace = simulate(
        0,
        head,
        &["at = '105ms', for = '20ms', wipe = ['n1', 'n2']"],
    );
    assert_eq!(crashed(&trace), ["n1", "n2"]);
    assert_eq!(trace.unknown(), [] as [String; 0]);
}

#[test]
fn no_fault_starts_after_fault_phase() {
    let faults = ["at = '100ms..399ms', every = '1ms..40ms', for = '20ms', pause = 'any'"];
    for seed in 0..4 {
        let trace = simulate(seed, "options = { answers = '100ms' }", &faults);
        assert!(trace.run.ended.as_nanos() / 1000 >= 500_000);
        assert!(trace.faults().iter().all(|(at, _)| *at < 400_000));
        let later: Vec<u64> = servers(3)
            .iter()
            .map(|node| trace.count(node, "wrote", 410_000..490_000) as u64)
            .collect();
        assert_eq!(later, [8, 8, 8]);
    }
}

#[test]
fn fault_that_waits_for_target_skips_its_next_starts() {
    let faults = [
        "at = '105ms', for = '60ms', crash = 'all'",
        "at = '102ms', every = '10ms', for = '1ms', pause = 'any'",
    ];
    let trace = simulate(0, "", &faults);
    let log = trace.faults();
    let paused = log.iter().filter(|(_, text)| text.starts_with("pause"));
    let at: Vec<u64> = paused.map(|(at, _)| at / 1_000).collect();
    // The fault of 112ms finds a target at 167ms. The starts planned up to 162ms are skipped.
    assert_eq!(at[..5], [102, 167, 172, 182, 192]);
}
