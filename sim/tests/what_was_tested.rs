//! A pass says what it has tested: counts, gaps, controls, and violations beside an expected one.
#![cfg(feature = "modes")]

use std::panic::catch_unwind;

use netsplit::Span;
use netsplit_sim::{Source, assert_scenario, assert_scenario_strict, modes};
use netsplit_testbed::run::{Summary, Verdict};
use netsplit_testbed::world::runtime::Backend;
use serde_json::Value;

use crate::command_line::netsplit;
use crate::common::read_valid;
use crate::ineffective_scenarios::{scenario, summary};

const WIPES: &str = "[[fault]]\nat = '2s'\nevery = '2s'\nwipe = 'any'\nfor = '500ms'";

fn raft(rest: &str) -> Summary {
    summary(&scenario("raft", 3, rest))
}

/// Text of the only gap with this name.
fn gap(summary: &Summary, name: &str) -> String {
    assert_eq!(summary.first_failing, None);
    let named = Vec::from_iter(summary.gaps.iter().filter(|it| it.name == name));
    assert_eq!(named.len(), 1, "{:?}", summary.gaps);
    assert_eq!(summary.verdict, Verdict::Unknown);
    named[0].text.clone()
}

/// Exit code and standard output of a command. `FILE` stands for a file with this text.
fn command(text: &str, line: &str) -> (Option<i32>, String) {
    let folder = tempfile::tempdir().expect("a folder for the scenario");
    let path = folder.path().join("mine.toml").display().to_string();
    std::fs::write(&path, text).expect("the scenario is written");
    let words = line
        .split(' ')
        .map(|it| if it == "FILE" { &path } else { it });
    let output = netsplit(&Vec::from_iter(words));
    (
        output.status.code(),
        String::from_utf8_lossy(&output.stdout).into(),
    )
}

#[test]
fn ordinary_scenario_has_no_note() {
    let partition = "[[fault]]\nat = '3s'\nfor = '2s'\npartition = ['leader', 'others']";
    assert_eq!(raft(partition).why, [""; 0]);
    assert_eq!(summary(&scenario("zone_sync", 3, "")).why, [""; 0]);
}

#[test]
fn skipped_repetitions_of_a_fault_are_counted() {
    let text = gap(&raft(WIPES), "wipe");
    assert!(
        text.contains("struck 1 of 9 times in each seed: more disks"),
        "{text}"
    );
}

#[test]
fn refused_steps_are_counted_with_their_reason() {
    let text = gap(
        &raft("[[step]]\nat = '2s'\nevery = '2s'\ndo = 'members n1 n2'"),
        "members",
    );
    assert!(
        text.contains("refused 9 of 9 times in each seed: too few"),
        "{text}"
    );
    assert_eq!(raft("[[step]]\nat = '2s'\ndo = 'lead n2'").why, [""; 0]);
}

#[test]
fn workload_without_writes_is_unknown() {
    let mut source = scenario("raft", 3, "");
    source.text = source.text.replace("put = 1, ", "");
    let summary = summary(&source);
    assert_eq!(summary.verdict, Verdict::Unknown);
    assert!(gap(&summary, "workload").contains("no write in the whole run"));
}

#[test]
fn workload_of_reads_and_watches_is_unknown() {
    let text = "mode = 'sibling_quorum'
        nodes = { managing = 4, controllers = 3 }
        seeds = '0..1'
        duration = '20s'
        workload = { clients = 2, rate = '10/s', mix = { get = 1, watch = 1 } }";
    let summary = summary(&Source::new("reads.toml", text));
    assert_eq!(summary.verdict, Verdict::Unknown);
    let text = gap(&summary, "workload");
    assert!(text.contains("Add `put` to `mix`"), "{text}");
}

#[test]
fn workload_that_never_succeeds_is_unknown_unless_accepted() {
    const DOWN: &str = "fault = [{ at = '0s', for = '20s', crash = 'majority' }]";
    let (code, text) = command(&scenario("raft", 3, DOWN).text, "run FILE");
    assert_eq!(code, Some(2), "{text}");
    assert!(
        text.contains("no operation succeeds in the fault phase"),
        "{text}"
    );
    assert_eq!(
        command(&scenario("raft", 3, DOWN).text, "replay FILE").0,
        Some(2)
    );
    assert!(catch_unwind(|| assert_scenario(&modes::SHIPPED, &scenario("raft", 3, DOWN))).is_err());
    let accepted = raft(&format!("{DOWN}\nexpect.untested = 'workload'"));
    assert_eq!((accepted.verdict, accepted.why.len()), (Verdict::Holds, 0));
}

#[test]
fn reads_without_any_successful_write_are_unknown() {
    let text = "mode = 'raft'\nnodes = 3\nseeds = '0..2'\nduration = '6s'\n\
        workload = { clients = 3, rate = '20/s', mix = { get = 1 } }\n\
        load = [{ at = '3s', for = '3s', mix = { put = 1 } }]\n\
        fault = [{ at = '2900ms', for = '3100ms', crash = 'majority' }]";
    let summary = summary(&Source::new("mine.toml", text));
    assert_eq!(summary.verdict, Verdict::Unknown);
    assert!(gap(&summary, "workload").contains("no write succeeds"));
}

#[test]
fn bound_under_packet_loss_is_judged_in_runs_without_it() {
    let text = scenario("raft", 3, "network.loss = 0.01").text;
    let (code, said) = command(&text, "run FILE --verbose");
    assert_eq!(code, Some(0), "{said}");
    let line = said.lines().find(|it| it.trim().starts_with("available"));
    assert!(line.is_some_and(|it| !it.contains("judged 0 of")), "{said}");
    let starving = raft("network.loss = 0.001\nbug = 'starves_clients'\nexpect.invariants = false");
    assert_eq!(starving.verdict, Verdict::Violated, "{:?}", starving.why);
}

#[test]
fn sweep_without_a_scenario_is_unknown() {
    assert_eq!(
        command("", "sweep raft --seeds 0..2 --shard 3/3").0,
        Some(2)
    );
}

#[test]
fn skipped_scenario_is_unknown() {
    let livelock = scenario("raft", 3, "expect.violated = 'no_livelock'").text;
    let (code, said) = command(&livelock, "run FILE --host madsim");
    assert_eq!(code, Some(2), "{said}");
    assert!(
        said.contains("mine is skipped") && said.contains("0 passed, 0 failed, 1 unknown"),
        "{said}"
    );
}

#[test]
fn reads_do_not_hide_an_outage_of_writes() {
    // Reads go on, since they need no disk.
    let stalled = "fault = [{ at = '5s', for = '8s', stall_disk = 'all' }]\noptions.give_up = '300ms'\nexpect.unavailable = '6s'";
    let (_, found) = raft(stalled).first_failing.expect("no put succeeds");
    assert!(
        found[0].starts_with("short_outages") && found[0].contains("no `put` succeeded for"),
        "{found:?}"
    );
}

#[test]
fn untested_accepts_a_gap_and_refuses_an_unknown_name() {
    let accepted = raft(&format!("expect.untested = 'wipe'\n{WIPES}"));
    assert!(accepted.gaps.iter().all(|it| it.name != "wipe"));
    assert_eq!(accepted.tested.faults[0].due, 27);
    let wrong = modes::read(
        &modes::SHIPPED,
        &scenario("raft", 3, "expect.untested = 'wiep'"),
    );
    assert!(wrong.is_err_and(|it| it.in_one_line().contains("`wiep`")));
}

#[test]
fn gap_gives_exit_code_2() {
    let (wipes, plain) = (
        scenario("raft", 3, WIPES).text,
        scenario("raft", 3, "").text,
    );
    let (code, text) = command(&wipes, "run FILE");
    assert_eq!(code, Some(2));
    assert!(
        text.contains("mine tests less than it says:\n  the [[fault]] `wipe`"),
        "{text}"
    );
    assert!(
        text.contains("\n0 passed, 0 failed, 1 unknown in "),
        "{text}"
    );
    assert_eq!(command(&plain, "run FILE --strict").0, Some(0));
}

#[test]
fn test_fails_for_a_gap() {
    assert!(
        catch_unwind(|| assert_scenario(&modes::SHIPPED, &scenario("raft", 3, WIPES))).is_err()
    );
    assert_scenario_strict(&modes::SHIPPED, &scenario("raft", 3, ""));
}

#[test]
fn every_output_lists_the_operations_that_a_guarantee_judged() {
    let text = scenario("raft", 3, WIPES).text;
    let line: Value = serde_json::from_str(&command(&text, "run FILE --json").1).expect("JSON");
    let judged = line["guarantees"]["linearizable"]["judged"]
        .as_u64()
        .expect("a count");
    assert!(judged > 500, "{line}");
    assert_eq!(line["faults"][0]["struck"], 3);
    for line in ["run FILE --verbose", "run FILE --html -"] {
        assert!(
            command(&text, line)
                .1
                .contains(&format!("judged {judged} of")),
            "{line}"
        );
    }
    let page = command(&text, "replay FILE --html -").1;
    assert!(page.contains("\"untested\":[\"the [[fault]] `wipe`"));
    assert!(page.contains("[\"linearizable\",\"judged "));
}

#[test]
fn sweep_needs_a_seed_for_each_guarantee() {
    let (code, text) = command("", "sweep session_data --seeds 0..1");
    assert_eq!(code, Some(2), "{text}");
    assert!(
        text.contains("UNKNOWN: `available` judged no operation"),
        "{text}"
    );
}

#[test]
fn plain_scenario_tests_every_guarantee_of_a_mode() {
    let modes = "caspaxos raft ravel session_data sibling_quorum sticky_session zone_sync";
    for mode in modes.split(' ') {
        let (code, text) = command("", &format!("sweep {mode} --seeds 15..16"));
        assert_eq!(code, Some(0), "{mode}: {text}");
    }
}

#[test]
fn guarantees_of_a_mode_convict_their_controls() {
    let (code, text) = command(&scenario("raft", 3, "").text, "run FILE --controls");
    assert_eq!(code, Some(0), "{text}");
    assert!(
        text.contains("noticed that all data was erased") && !text.contains("no check noticed"),
        "{text}"
    );
    assert!(
        text.contains("`recovers`, `available` noticed that the servers were frozen"),
        "{text}"
    );
}

#[test]
fn generated_seed_has_one_verdict_although_a_fault_misses() {
    let run = |seed| {
        let source = modes::SHIPPED[0].draw(seed, None).expect("it is drawn");
        let scenario = read_valid(&source);
        scenario.run(seed, Backend::Default)
    };
    let missed = (0..40)
        .map(run)
        .find(|run| run.tested.faults.iter().any(|it| it.struck == 0));
    assert_eq!(missed.expect("some fault misses").verdict(), Verdict::Holds);
}

#[test]
fn no_clock_fault_is_generated_for_a_mode_that_reads_no_wall_clock() {
    let has_one = |name: &str| {
        let mode = modes::SHIPPED
            .into_iter()
            .find(|it| it.name() == name)
            .expect("it is shipped");
        (0..300).any(|seed| {
            mode.draw(seed, None)
                .expect("it is drawn")
                .text
                .contains("_clock = ")
        })
    };
    assert!(!has_one("raft") && has_one("zone_sync"));
}

#[test]
fn violation_behind_an_expected_one_is_named_and_no_pass() {
    let shipped = netsplit_sim::shipped::all();
    let file = shipped
        .iter()
        .find(|it| it.path.ends_with("raft/reads_wait_for_heartbeats.toml"));
    let text = &file.expect("it is shipped").text;
    let line = text
        .lines()
        .find(|it| it.starts_with("violated"))
        .expect("it expects one");
    let hidden = summary(&Source::new("mine.toml", text.clone()));
    let unrelated = text.replace(line, "violated = 'linearizable'");
    assert!(hidden.convicted);
    for line in ["run FILE --seed 0", "run FILE", "replay FILE"] {
        let (code, text) = command(&unrelated, line);
        assert_eq!(code, Some(1), "{line}: {text}");
    }
}

#[test]
fn start_is_a_figure_of_its_own_and_no_outage() {
    let text = "mode = 'session_data'\nnodes = { session = 2, data = 3, meta = 3 }\nseeds = '0..2'\nduration = '60s'\n\
        workload = { clients = 4, rate = '10/s', mix = { publish = 1, look = 1 } }\nexpect.unavailable = '10s'";
    let calm = summary(&Source::new("mine.toml", text));
    assert_eq!(calm.verdict, Verdict::Holds, "{:?}", calm.first_failing);
    assert!(calm.waits.first_success > Some(Span::secs(20)));
    let delayed =
        raft("expect.unavailable = '2s'\nfault = [{ at = '0s', for = '5s', crash = 'all' }]");
    assert_eq!(delayed.verdict, Verdict::Violated);
}

#[test]
fn outage_of_one_client_is_no_outage_of_all() {
    let text = "mode = 'raft'\nnodes = 3\nseeds = '0..1'\nduration = '40s'\n\
        workload = { clients = 3, rate = '3/s', mix = { put = 1 } }\nexpect.unavailable = '500ms'\n\
        fault = [{ at = '5s', for = '20s', partition = ['c1', 'all'] }]";
    let (code, said) = command(text, "run FILE");
    assert_eq!(code, Some(0), "{said}");
    assert!(
        said.contains("c1 had no success for ") && said.contains("unlike 2 other clients"),
        "{said}"
    );
    assert_eq!(
        command(&text.replace("'c1'", "'clients'"), "run FILE").0,
        Some(1)
    );
}
