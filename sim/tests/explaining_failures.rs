//! Commands that keep and explain a failure: `shrink`, `replay` and `explore --out`.
#![cfg(feature = "modes")]

use std::fs;
use std::path::Path;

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

#[test]
fn explore_keeps_the_scenario_of_another_bug() {
    let folder = tempfile::tempdir().expect("a folder");
    let bugs = ["invents_a_value", "answers_what_nobody_wrote"];
    for bug in bugs {
        netsplit(
            folder.path(),
            &[
                "explore",
                "zone_sync",
                "--bug",
                bug,
                "--minutes",
                "0",
                "--out",
                ".",
            ],
        );
    }
    for (bug, file) in bugs.iter().zip(["zone_sync-0.toml", "zone_sync-0-2.toml"]) {
        let kept = fs::read_to_string(folder.path().join(file)).expect("it is kept");
        assert!(kept.contains(bug), "{kept}");
    }
}
