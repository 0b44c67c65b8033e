//! Invariants find their injected bugs in more cases than those of the shipped scenarios.
#![cfg(feature = "modes")]

use netsplit_testbed::scenario::Source;
use netsplit_testbed::world::runtime::Backend;

use crate::common::read_valid;

/// Asserts that a seed of a scenario of `must_fail` violates an invariant, with other lines in place of its expectations.
fn assert_violates(name: &str, lines: &str, invariant: &str) {
    let path = format!(
        "{}/scenarios/must_fail/{name}.toml",
        env!("CARGO_MANIFEST_DIR")
    );
    let text = std::fs::read_to_string(&path).expect("the scenario is shipped");
    let (head, _) = text.split_once("[expect]").expect("it has expectations");
    let source = Source::new(path, format!("{head}{lines}"));
    let scenario = read_valid(&source);
    let mut found = scenario
        .seeds()
        .flat_map(|seed| scenario.run(seed, Backend::Default).violations);
    assert!(
        found.any(|it| it.broken == invariant),
        "{name} with {lines}"
    );
}

#[test]
fn log_of_the_last_fenced_node_counts() {
    assert_violates(
        "sibling_quorum/promotes_the_first",
        "",
        "best_log_is_promoted",
    );
}

#[test]
fn resources_are_checked_without_an_unrelated_rule() {
    for rule in ["lease", "tokens", "accepted_reads", "hashes"] {
        let lines = format!("[options.rules]\n{rule} = false");
        assert_violates(
            "sibling_quorum/forgets_failed_updates",
            &lines,
            "resources_match_the_log",
        );
    }
}

#[test]
fn early_expiry_is_found_without_tombstones() {
    let lines = "[options.rules]\nsession_tombstones = false";
    assert_violates(
        "sticky_session/expires_sessions_early",
        lines,
        "no_early_session_expiry",
    );
}
