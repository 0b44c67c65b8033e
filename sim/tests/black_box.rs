//! What sweeps find in code that brings no invariants: faults behind events of the world, the check of rewrites, inputs at their
//! edges, and the commands that measure it.
#![cfg(feature = "modes")]

use std::fs;

use netsplit_raft::Raft;
use netsplit_sim::{AnyMode, modes};
use netsplit_testbed::generate::{BlackBox, Overrides};
use netsplit_testbed::run::Run;
use netsplit_testbed::scenario::Source;
use netsplit_testbed::world::runtime::Backend;

use crate::command_line::netsplit;
use crate::common::{code_and_text, read_valid, violated};

/// The first run of a Raft scenario with small snapshots.
fn run(head: &str, tables: &str) -> Run {
    let text = format!(
        "mode = \"raft\"\nnodes = 3\nseeds = \"0..1\"\nduration = \"3s\"\n{head}\n\
         options = {{ snapshot_interval = 20, catch_up_entries = 5 }}\n\
         [workload]\nclients = 3\nrate = \"50/s\"\nkeys = 2\nmix = {{ put = 1, cas = 1, get = 1 }}\n{tables}\n"
    );
    read_valid(&Source::new("mine.toml", text)).run(0, Backend::Default)
}

/// Exit code, and standard output with standard error behind it.
fn command(line: &str) -> (i32, String) {
    code_and_text(netsplit(&Vec::from_iter(line.split(' '))))
}

#[test]
fn fault_strikes_in_the_instant_of_each_event_of_the_world() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("strike.toml");
    for (event, sign) in [
        ("a write", "writes "),
        ("a flush", "flushed"),
        ("a rewrite", "in place of all"),
        ("a response", "-> c"),
        ("a rare message", "-> "),
        ("a rare arrival", "<- "),
        ("a change of role", "request_pre_vote"),
    ] {
        let fault = format!("[[fault]]\nafter = \"{event}\"\nfor = \"1ms\"\npause = \"that_node\"");
        let text = format!(
            "mode = \"raft\"\nnodes = 3\nseeds = \"0..1\"\nduration = \"2s\"\noptions = {{ snapshot_interval = 5 }}\n\
             workload = {{ clients = 2, rate = \"20/s\", mix = {{ put = 1 }} }}\n{fault}"
        );
        fs::write(&path, text).expect("a file");
        let (_, trace) = command(&format!("replay {} --trace", path.display()));
        let strike = trace.lines().find(|it| it.contains("FAULT pause"));
        let words = Vec::from_iter(strike.expect(&trace).split_whitespace());
        let (at, node) = (words[0], words[words.len() - 1]);
        let mut step = (trace.lines()).filter(|it| it.split_whitespace().take(2).eq([at, node]));
        assert!(step.any(|it| it.contains(sign)), "{event}: {words:?}");
    }
}

#[test]
fn rewrite_that_drops_the_vote_is_found_without_invariants_and_only_if_asked_for() {
    let (bug, expect) = (
        "bug = \"no_vote_after_compaction\"",
        "[expect]\ninvariants = false",
    );
    let found = run(bug, &format!("{expect}\nrewrites = true"));
    assert_eq!(violated(&found), ["rewrite_keeps_state"]);
    let evidence = &found.violations[0].text();
    assert!(evidence.contains("`durable.vote` = Some(n"), "{evidence}");
    assert_eq!(violated(&run(bug, expect)), [""; 0]);
}

#[test]
fn check_of_rewrites_acquits_raft_and_changes_no_run() {
    let checked = run("", "[expect]\nrewrites = true");
    assert_eq!(violated(&checked), [""; 0]);
    assert_eq!(checked.digest, run("", "").digest);
}

#[test]
fn ready_made_invariants_stay_where_those_of_the_mode_are_off() {
    let expect = "[expect]\ninvariants = false\nready_made_invariants = true";
    let with = |bug: &str| run(&format!("bug = \"{bug}\""), expect);
    assert_eq!(
        violated(&with("loses_append_flush")),
        ["committed_is_durable"]
    );
    assert_eq!(violated(&with("campaigns_without_pre_vote")), [""; 0]);
}

#[test]
fn equal_and_empty_values_are_written_and_raise_no_alarm() {
    let edges = run("", "equal_values = 0.5\nother_values = [\"0B\", \"513B\"]");
    assert_eq!((violated(&edges), edges.unknown.len()), (vec![], 0));
    assert_ne!(edges.digest, run("", "").digest);
}

#[test]
fn equal_values_are_refused_where_the_checkers_need_unique_ones() {
    let text = "mode = \"zone_sync\"\nnodes = 3\nseeds = \"0..1\"\nduration = \"2s\"\n\
                [workload]\nclients = 2\nrate = \"20/s\"\nmix = { put = 1 }\nequal_values = 0.5";
    let error = modes::read(&modes::SHIPPED, &Source::new("mine.toml", text)).err();
    let error = error.expect("it is refused").in_one_line();
    assert!(
        error.contains("needs each value to be written once"),
        "{error}"
    );
}

#[test]
fn black_box_has_no_theme_and_no_invariant_and_most_other_scenarios_have_a_theme() {
    let mut themed = 0;
    for seed in 0..40 {
        let generator = Raft.generator(seed, Overrides::default());
        let generator = generator.expect("it has no options");
        let source = generator.black_box(BlackBox::Guarantees).draw();
        let text = source.expect("it is valid").text;
        assert!(
            text.contains("invariants = false") && !text.contains("theme"),
            "{text}"
        );
        themed += usize::from(
            Raft.draw(seed, None)
                .expect("it is valid")
                .text
                .contains("theme"),
        );
    }
    assert!(themed >= 30, "{themed}");
}

#[test]
fn convictions_are_counted_within_a_budget_of_events() {
    let detect = |more: &str| {
        command(&format!(
            "detect-bugs raft --events 60000 --first-seed 7 --bug {more}"
        ))
    };
    let (code, page) = detect("campaigns_without_pre_vote");
    assert_eq!(code, 0, "{page}");
    assert!(
        page.contains("1 of 1 is convicted") && page.contains("| `candidates_win_pre_vote` |"),
        "{page}"
    );
    // No client can tell that bug.
    let (code, page) = detect("campaigns_without_pre_vote --black-box");
    assert_eq!(code, 1, "{page}");
    assert!(
        page.contains("| `campaigns_without_pre_vote` | **0** |"),
        "{page}"
    );
    assert!(
        page.contains("--events 60000 --first-seed 7 --black-box"),
        "{page}"
    );
}

#[test]
fn failure_is_replayed_from_its_line_after_the_generator_has_changed() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("results.jsonl").display().to_string();
    let (code, said) = command(&format!(
        "sweep raft --black-box --bug applies_wrong_value --seeds 0..8 --json {path}"
    ));
    assert_eq!(code, 1, "{said}");
    assert!(
        said.contains("sweep raft --black-box --bug applies_wrong_value --print-scenario"),
        "{said}"
    );
    // As if another generator had written the scenarios.
    let lines = fs::read_to_string(&path)
        .expect("the results")
        .replace("# Generated", "# Made");
    fs::write(&path, &lines).expect("a file");
    for line in lines.lines() {
        let result: serde_json::Value = serde_json::from_str(line).expect("JSON");
        assert_eq!(
            result["scenario"].is_string(),
            result["verdict"] == "violated"
        );
        let (code, said) = command(&format!("replay {path} --seed {} --digest", result["seed"]));
        match result["scenario"].is_string() {
            true => assert_eq!(said.trim(), result["digest"]),
            false => assert!(
                code == 3 && said.contains("has no failure of seed"),
                "{said}"
            ),
        }
    }
    let (_, merged) = command(&format!("merge {path}"));
    assert!(
        merged.contains(&format!("replay {path} --seed ")),
        "{merged}"
    );
    assert!(!merged.contains("does not repeat"), "{merged}");
}
