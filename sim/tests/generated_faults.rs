//! Generated faults are able to take effect.
#![cfg(feature = "modes")]

use std::collections::BTreeSet;
use std::ops::Range;

use netsplit_sim::AnyMode;
use toml::{Table, Value};

use crate::trace_util::shipped_mode;

fn scenario_of(mode: &dyn AnyMode, seed: u64) -> Table {
    let source = mode.draw(seed, None).expect("it is drawn");
    source.text.parse().expect("it is TOML")
}

/// Faults of the scenarios of some seeds, in order.
fn faults_in(mode: &dyn AnyMode, seeds: Range<u64>) -> impl Iterator<Item = Table> {
    let of_seed = move |seed| {
        let faults = scenario_of(mode, seed).remove("fault")?;
        Some(faults.try_into::<Vec<Table>>().expect("tables"))
    };
    seeds.filter_map(of_seed).flatten()
}

fn faults_of(mode: &dyn AnyMode) -> Vec<Table> {
    faults_in(mode, 0..400).collect()
}

#[test]
fn no_link_leads_from_a_node_to_itself() {
    let is_between = |fault: &Table, name: &str| {
        let is_named = |link: &Value, end| link.get(end).and_then(Value::as_str) == Some(name);
        fault
            .values()
            .any(|link| is_named(link, "from") && is_named(link, "to"))
    };
    // Such a fault is rare, and each new kind of fault moves it to other seeds.
    assert!(faults_in(shipped_mode("raft"), 0..20_000).any(|fault| is_between(&fault, "any")));
    for fault in faults_of(shipped_mode("raft")) {
        assert!(
            !is_between(&fault, "leader") && !is_between(&fault, "that_node"),
            "{fault}"
        );
    }
}

#[test]
fn class_may_crash_but_not_lose_all_its_disks() {
    let faults = faults_of(shipped_mode("sibling_quorum"));
    let class = Value::from("controllers");
    let hits_class = |key| faults.iter().any(|fault| fault.get(key) == Some(&class));
    assert!(hits_class("crash"));
    assert!(!hits_class("wipe") && !hits_class("corrupt_disk"));
}

#[test]
fn stale_dns_reaches_clients_and_begins_with_the_removal_of_a_server() {
    let faults = faults_of(shipped_mode("zone_sync"));
    let is_stale = |dns: &Value| dns["answer"].as_str() == Some("stale");
    let pairs = faults.iter().zip(&faults[1..]);
    let mut pairs = pairs
        .filter(|(it, _)| it.get("dns_fault").is_some_and(is_stale))
        .peekable();
    assert!(pairs.peek().is_some());
    for (stale, removal) in pairs {
        assert_eq!(stale["dns_fault"]["on"], vec!["all", "clients"].into());
        assert!(removal.contains_key("dns_remove"));
        for key in ["at", "delay", "every"] {
            assert_eq!(stale.get(key), removal.get(key));
            let time = stale.get(key).and_then(Value::as_str);
            assert!(time.is_none_or(|it| !it.contains("..")), "{stale:?}");
        }
    }
}

#[test]
fn clusters_have_every_size_from_a_single_server() {
    let size = |seed| scenario_of(shipped_mode("raft"), seed)["nodes"].as_integer();
    let sizes: BTreeSet<i64> = (0..400).filter_map(size).collect();
    assert_eq!(sizes, (1..=7).collect());
}

#[test]
fn servers_restart_within_a_round_trip() {
    let restarts = faults_of(shipped_mode("raft"))
        .into_iter()
        .filter(|it| it.contains_key("power_loss"));
    let instant = restarts.filter(|it| it["for"].as_str() == Some("1ms"));
    let waits: BTreeSet<bool> = instant.map(|it| it.contains_key("after")).collect();
    assert_eq!(waits, [false, true].into());
}

#[test]
fn isolated_leader_loses_both_directions_at_one_time() {
    let mut faults = faults_of(shipped_mode("raft"));
    faults.retain(|it| it.get("flaky_link").and_then(|link| link.get("loss")) == Some(&1.0.into()));
    assert!(!faults.is_empty());
    for pair in faults.chunks(2) {
        assert_eq!(pair[0]["flaky_link"]["from"], pair[1]["flaky_link"]["to"]);
        for key in ["at", "every", "for"] {
            assert_eq!(pair[0][key], pair[1][key]);
        }
    }
}
