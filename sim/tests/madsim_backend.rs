//! Scenarios have the same verdicts on madsim, which has its own scheduler, clock and network.
#![cfg(feature = "modes")]

use netsplit_testbed::run::{Runnable, Verdict};
use netsplit_testbed::scenario::Source;
use netsplit_testbed::world::runtime::Backend;

use crate::common::{read_valid, shipped_source};
use crate::full_size::quick_or_full;

/// Scenarios with partitions and with crashes. `scenarios.rs` runs the same seed on the default runtime.
const PASSING: [&str; 14] = [
    "raft/leader_cut_off",
    "raft/power_failure",
    "ravel/admins_cut_off",
    "ravel/rolling_restart",
    "caspaxos/halves",
    "caspaxos/power_failure",
    "sibling_quorum/flapping_main",
    "sibling_quorum/power_failure",
    "zone_sync/pair_apart",
    "zone_sync/dead_host",
    "session_data/meta_leaders_cut_off",
    "session_data/session_host_dies",
    "sticky_session/one_is_cut_off",
    "sticky_session/clients_crash",
];

/// Scenarios with an injected bug, and a seed that finds it on both runtimes.
const FAILING: [(&str, u64); 2] = [
    ("must_fail/raft/loses_append_flush", 0),
    ("must_fail/zone_sync/tells_nobody", 0),
];

fn read(title: &str) -> Box<dyn Runnable> {
    read_valid(&shipped_source(&format!("scenarios/{title}.toml")))
}

#[test]
fn passing_scenarios_pass_on_madsim() {
    // In the quick form, one of each mode.
    for title in PASSING.into_iter().step_by(quick_or_full(2, 1)) {
        let run = read(title).run(0, Backend::Madsim);
        let found = (&run.violations, &run.unknown);
        assert_eq!(run.verdict(), Verdict::Holds, "{title}: {found:?}");
    }
}

#[test]
fn failing_scenarios_fail_with_same_violation_on_madsim() {
    for (title, seed) in FAILING {
        let scenario = read(title);
        let first = |backend| scenario.run(seed, backend).violations.first().cloned();
        let [default, madsim] = [Backend::Default, Backend::Madsim].map(first);
        let broken = default.map(|violation| violation.broken);
        assert!(broken.is_some(), "{title}");
        assert_eq!(broken, madsim.map(|violation| violation.broken), "{title}");
    }
}

#[test]
fn madsim_run_is_deterministic() {
    for title in ["raft/power_failure", "zone_sync/dead_host"] {
        let scenario = read(title);
        let [one, other, next] = [1, 1, 2].map(|seed| scenario.run(seed, Backend::Madsim).digest);
        assert_eq!(one, other, "{title}");
        assert_ne!(one, next, "{title}");
    }
}

#[test]
fn unsupported_scenario_is_refused_with_reason() {
    let reason = read("raft/three_continents").refuses(Backend::Madsim);
    let reason = reason.expect("links have several latencies");
    assert!(reason.contains("one latency for all links"), "{reason}");
}

#[test]
fn prompt_allows_for_the_least_latency_of_madsim() {
    let text = r#"
        mode = "raft"
        nodes = 3
        seeds = "0..1"
        duration = "10s"
        workload = { clients = 3, rate = "20/s", keys = 2, mix = { put = 1, get = 1 } }
        network.latency = "100us"
    "#;
    let run = read_valid(&Source::new("fast.toml", text)).run(0, Backend::Madsim);
    assert_eq!(run.violations, []);
    assert!(run.unchecked_bounds.iter().all(|it| it.0 != "prompt"));
}
