//! Commands that keep and explain a failure: `shrink` and `replay`.
#![cfg(feature = "modes")]

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use netsplit_sim::Source;

use crate::common::{read_valid, shrinker};
use crate::outputs::netsplit;

const RAFT: &str = "mode = 'raft'\nnodes = 5\nseeds = '0..1'\nduration = '5s'\n\
                    workload = { clients = 2, rate = '50/s', mix = { put = 1, get = 1 } }\n";

/// Standard output of a command for a scenario, which is saved as `a.toml`.
fn printed(folder: &Path, scenario: &str, command: &str) -> String {
    fs::write(folder.join("a.toml"), scenario).expect("it is written");
    let args: Vec<&str> = command.split(' ').collect();
    String::from_utf8_lossy(&netsplit(folder, &args).stdout).into_owned()
}

#[test]
fn shrink_prefers_a_violation_that_is_not_expected() {
    let folder = tempfile::tempdir().expect("a folder");
    let scenario = "mode = 'caspaxos'\nnodes = 5\nseeds = '0..8'\nduration = '20s'\n\
                    workload = { clients = 5, rate = '200/s', mix = { put = 3, get = 1 } }\n\
                    expect.violated = 'answered_is_chosen'\n\
                    [[fault]]\nat = '1s'\nfor = '15s'\nlying_fsync = 'all'\n\
                    [[fault]]\nat = '5s'\nevery = '5s'\nfor = '10ms..100ms'\npower_loss = 'all'\n";
    let first = printed(folder.path(), scenario, "replay a.toml --seed 0");
    assert!(first.contains("answered_is_chosen"), "{first}");
    let shrunk = printed(
        folder.path(),
        scenario,
        "shrink a.toml --seconds 5 --jobs 1",
    );
    assert!(
        shrunk.contains("proposers_hold_durable_promises"),
        "{shrunk}"
    );
}

#[test]
fn shrink_prefers_the_expected_violation_to_one_that_comes_beside_it() {
    let folder = tempfile::tempdir().expect("a folder");
    let scenario =
        include_str!("../../scenarios/must_fail/sticky_session/deletes_before_it_is_posted.toml");
    let first = printed(folder.path(), scenario, "replay a.toml");
    assert!(first.contains("VIOLATED posts_update_the_cache"), "{first}");
    let shrunk = printed(folder.path(), scenario, "shrink a.toml --events 2000000");
    assert!(
        shrunk.contains("violated = \"bounded_staleness\""),
        "{shrunk}"
    );
}

/// A partition that causes a longer outage than the scenario allows.
const OUTAGE: &str = "mode = 'raft'\nnodes = 3\nseeds = '0..1'\nduration = '40s'\nexpect.unavailable = '15s'\n\
                      workload = { clients = 1, rate = '1/s', mix = { put = 1 } }\n\
                      fault = [{ at = '15s', for = '20s', partition = ['all', 'clients'] }]\n";

#[test]
fn shrink_removes_an_injected_bug_that_is_not_the_cause() {
    let folder = tempfile::tempdir().expect("a folder");
    let scenario = format!("{OUTAGE}bug = 'serves_stale_read'");
    let shrunk = printed(folder.path(), &scenario, "shrink a.toml --seconds 0");
    assert!(shrunk.contains("short_outages"), "{shrunk}");
    assert!(
        !shrunk.contains("bug =") && !shrunk.contains("violated ="),
        "{shrunk}"
    );
}

#[test]
fn shrink_takes_no_step_to_options_that_do_not_fit() {
    let text = OUTAGE
        .replace("raft", "zone_sync")
        .replace("unavailable = '15s'", "recovers_within = '1ms'")
        + "options.keyval.overrides = { on = ['n3'], absent = true }";
    let shrinker = shrinker(1, 300_000);
    let first = shrinker
        .first(&Source::new("a.toml", text), 0)
        .unwrap()
        .unwrap();
    let smallest = shrinker.shrink(first, |failure| {
        let scenario = read_valid(&failure.source());
        assert!(scenario.warnings().is_empty(), "{}", failure.source().text);
    });
    assert_eq!(smallest.nodes, 2);
}

#[test]
fn shrink_warns_of_a_remaining_fault_without_a_target() {
    let folder = tempfile::tempdir().expect("a folder");
    for nodes in ["1", "2"] {
        let text = OUTAGE.replace('3', nodes).replace(
            "}]",
            "}, { at = '1s', for = '1s', partition = ['any', 'others'] }]",
        );
        fs::write(folder.path().join("a.toml"), text).expect("it is written");
        let output = netsplit(folder.path(), &["shrink", "a.toml", "--seconds", "0"]);
        let warns = String::from_utf8_lossy(&output.stderr).contains("has not taken effect");
        assert_eq!(warns, nodes == "1", "{output:?}");
    }
}

#[test]
fn shrink_follows_an_unexpected_violation_behind_an_expected_one() {
    let folder = tempfile::tempdir().expect("a folder");
    let scenario = "mode = 'zone_sync'\nnodes = 3\nseeds = '0..1'\nduration = '10s'\n\
                    options.keyval.tombstones = false\nexpect.violated = 'monotonic'\n\
                    workload = { clients = 6, rate = '60/s', keys = 20, mix = { put = 3, get = 3, delete = 1 } }\n";
    let first = printed(folder.path(), scenario, "replay a.toml");
    let place = |name| first.find(name).expect("both are violated");
    assert!(
        place("monotonic at") < place("read_your_writes at"),
        "{first}"
    );
    let shrunk = printed(
        folder.path(),
        scenario,
        "shrink a.toml --seconds 2 --jobs 1",
    );
    let mut story = shrunk.lines().filter(|line| line.starts_with('#'));
    assert!(
        story.any(|line| line.contains("read_your_writes")),
        "{shrunk}"
    );
    let result = printed(folder.path(), &shrunk, "run a.toml");
    assert!(result.contains("FAIL"), "{shrunk}{result}");
}

#[test]
fn shrink_loses_no_more_disks_than_the_protocol_tolerates() {
    let shrinker = shrinker(2, 2_000_000);
    let scenario = RAFT.replace("nodes = 5", "nodes = 3")
        + "bug = 'forgets_that_it_was_wiped'\n\
           fault = [{ at = '150ms', every = '150ms', for = '20ms', wipe = 'any' }]\n";
    let source = Source::new("a.toml", scenario);
    let first = (0..100).find_map(|seed| shrinker.first(&source, seed).expect("it is valid"));
    let text = shrinker
        .shrink(first.expect("it fails"), |_| {})
        .source()
        .text;
    let wiped: BTreeSet<_> = text
        .lines()
        .filter(|it| it.starts_with("wipe = \"n"))
        .collect();
    assert_eq!(wiped.len(), 1, "{text}");
    assert!(text.contains("violated = "), "{text}");
}

#[test]
fn failure_from_network_noise_is_compared_with_a_run_without_it() {
    let folder = tempfile::tempdir().expect("a folder");
    let scenario = format!("{RAFT}network.loss = 0.3\nexpect.unavailable = '500ms'\n");
    printed(
        folder.path(),
        &scenario,
        "replay a.toml --html a.html --compare",
    );
    let page = fs::read_to_string(folder.path().join("a.html")).expect("a page");
    assert!(page.contains("without network.loss"));
}

#[test]
fn rolling_restart_names_only_the_nodes_that_it_has_reached() {
    let folder = tempfile::tempdir().expect("a folder");
    let scenario = format!("{RAFT}[[fault]]\nat = '2s'\nfor = '2s'\nrolling = {{ on = 'all' }}\n");
    let text = printed(folder.path(), &scenario, "replay a.toml");
    assert!(text.contains("rolling restart of n4 n2"), "{text}");
    assert!(!text.contains("n4 n2 n"), "{text}");
}

const REGISTRY: &str = "mode = 'session_data'\nnodes = { session = 2, data = 2, meta = 1 }\nseeds = '0..1'\n\
                        duration = '30s'\nworkload = { clients = 3, rate = '15/s', mix = { look = 1, publish = 2 } }\n";

#[test]
fn replay_prints_a_table_of_gauges_for_each_class() {
    let folder = tempfile::tempdir().expect("a folder");
    let text = printed(folder.path(), REGISTRY, "replay a.toml");
    let tables = text.split(" at the end ").skip(1);
    let first_gauges: Vec<_> = tables
        .filter_map(|it| it.split_whitespace().next())
        .collect();
    assert_eq!(first_gauges[..2], ["clients", "led"], "{text}");
}

#[test]
fn run_says_if_the_fault_phase_had_no_service() {
    let folder = tempfile::tempdir().expect("a folder");
    for (scenario, is_said) in [(REGISTRY, true), (RAFT, false)] {
        let text = printed(folder.path(), scenario, "run a.toml");
        assert_eq!(text.contains("raise `duration`"), is_said, "{text}");
    }
}

#[test]
fn outage_leaves_out_only_the_time_without_running_clients() {
    let folder = tempfile::tempdir().expect("a folder");
    for (fault, seconds) in [
        (
            "at = '3s', every = '1s', for = '1ms', pause = 'clients'",
            12,
        ),
        ("at = '3s', for = '2s', pause = 'clients'", 10),
        ("at = '3s', for = '2s', crash = 'clients'", 10),
        (
            "at = '3s', every = '4s', for = '1ms', crash = 'clients'",
            12,
        ),
        ("at = '3s', for = '2s', pause = 'c1'", 12),
        ("at = '13.5s', for = '10s', pause = 'clients'", 11),
        ("at = '13.5s', for = '10s', crash = 'clients'", 11),
    ] {
        let faults =
            format!("fault = [{{ at = '2s', for = '12s', crash = 'all' }}, {{ {fault} }}]");
        let scenario = RAFT.replace("'5s'", "'25s'") + &faults;
        let text = printed(folder.path(), &scenario, "replay a.toml");
        let expected = format!("no operation succeeded for {seconds}.");
        assert!(text.contains(&expected), "{fault}: {text}");
    }
}

#[test]
fn outage_around_a_pause_is_reported_at_its_end() {
    let folder = tempfile::tempdir().expect("a folder");
    let faults = "fault = [{ at = '2s', for = '12s', crash = 'all' }, { at = '3s', for = '6s', pause = 'clients' }]\n\
                  expect.unavailable = '2s'";
    let scenario = RAFT.replace("'5s'", "'25s'") + faults;
    let text = printed(folder.path(), &scenario, "replay a.toml");
    assert!(text.contains("short_outages at 14."), "{text}");
    assert!(text.contains("no operation succeeded for 6."), "{text}");
}

#[test]
fn registration_of_a_crashed_client_is_missing_from_no_answer() {
    let folder = tempfile::tempdir().expect("a folder");
    let scenario = "mode = 'session_data'\nnodes = { session = 1, data = 2, meta = 1 }\nseeds = '0..1'\nduration = '120s'\n\
                    workload = { clients = 2, rate = '20/s', keys = 1, mix = { look = 1 } }\n\
                    fault = [{ at = '60s', for = '1s', crash = 'c1' }]\nstep = [{ at = '40s', do = 'publish k0', client = 'c1' }]";
    let text = printed(folder.path(), scenario, "replay a.toml");
    assert!(text.contains("lacked a write acknowledged 1."), "{text}");
}

#[test]
fn congestion_explains_a_missed_bound_and_does_not_excuse_it() {
    let folder = tempfile::tempdir().expect("a folder");
    let congested =
        include_str!("../../scenarios/weakness/session_data/full_queue_drops_every_push.toml");
    let said = printed(folder.path(), congested, "replay a.toml");
    assert!(said.contains("service_registry at"), "{said}");
    assert!(said.contains("full queues dropped"), "{said}");
    let roomy = congested.replace("64KiB", "512KiB");
    let said = printed(folder.path(), &roomy, "replay a.toml");
    assert!(!said.contains("service_registry at"), "{said}");
}

#[test]
fn violation_names_clock_steps_that_exceed_the_fault_model_together() {
    let folder = tempfile::tempdir().expect("a folder");
    for (back, is_beyond) in [(20, false), (21, true)] {
        let scenario = format!(
            "mode = 'zone_sync'\nnodes = 3\nseeds = '0..1'\nduration = '5s'\noptions.hybrid_clock = false\n\
             workload = {{ clients = 6, rate = '60/s', keys = 2, mix = {{ put = 1, get = 1 }} }}\n\
             [[fault]]\nat = '1s'\nfor = '3s'\nstep_clock = {{ on = 'n1', by = '40s' }}\n\
             [[fault]]\nat = '1s'\nfor = '3s'\nstep_clock = {{ on = 'n2', by = '-{back}s' }}"
        );
        let said = printed(folder.path(), &scenario, "run a.toml");
        assert!(said.contains("FAIL"), "{said}");
        assert_eq!(said.contains("the mode survives"), is_beyond, "{said}");
    }
}

#[test]
fn report_dir_says_why_it_has_no_page() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../scenarios/must_fail/raft/loses_append_flush.toml"
    );
    let output = netsplit(folder.path(), &["run", path, "--report-dir", "pages"]);
    assert!(String::from_utf8_lossy(&output.stderr).contains("no page is written"));
}
