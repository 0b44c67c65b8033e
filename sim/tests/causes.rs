//! From a failure to its cause: `replay --why`, `--when`, `--state`, `--source` and `--debug`, and `sweep --verify-fix`.
#![cfg(feature = "modes")]

use std::fs;
use std::path::Path;
use std::process::Command;

use netsplit_testbed::world::runtime::Backend;

use crate::common::{code_and_text, read_valid, shipped_source};

/// Followers acknowledge entries that they have not flushed, and all servers lose power. Only a client can tell.
const LOST_WRITE: &str = r#"mode = "raft"
nodes = 3
seeds = "3..4"
duration = "3s"
bug = "loses_append_flush"
workload = { clients = 2, rate = "20/s", keys = 2, mix = { put = 1, get = 1 } }
expect = { invariants = false }
fault = [{ at = "1.5s", for = "600ms", power_loss = "leader" }, { at = "1.5s", for = "10ms", power_loss = "follower" },
         { at = "1.5s", for = "10ms", power_loss = "follower" }]
"#;

/// Exit code, and standard output with standard error behind it, of a command in a folder that has the scenario as `lost.toml`.
fn command_in(folder: &Path, line: &str) -> (i32, String) {
    fs::write(folder.join("lost.toml"), LOST_WRITE).expect("a file");
    let mut command = Command::new(env!("CARGO_BIN_EXE_netsplit"));
    command.current_dir(folder).env("NETSPLIT_DEBUGGER", "echo");
    code_and_text(command.args(line.split(' ')).output().expect("it starts"))
}

fn command(line: &str) -> (i32, String) {
    command_in(tempfile::tempdir().expect("a folder").path(), line)
}

/// The output of a replay that shows the failure.
fn replay(flags: &str) -> String {
    let (code, text) = command(format!("replay lost.toml {flags}").trim_end());
    assert_eq!(code, 1, "{text}");
    text
}

fn line_with<'a>(text: &'a str, parts: &[&str]) -> &'a str {
    let mut lines = text.lines();
    let line = lines.find(|line| parts.iter().all(|it| line.contains(it)));
    line.unwrap_or_else(|| panic!("no line has {parts:?}:\n{text}"))
}

#[test]
fn failure_draws_its_operations_and_shows_the_last_steps_in_every_command() {
    let sweep = "sweep raft --black-box --bug applies_wrong_value --seeds 0..8";
    for line in ["replay lost.toml", "run lost.toml", sweep] {
        let (_, text) = command(line);
        assert!(line_with(&text, &["linearizable at"]).len() < 160, "{text}");
        line_with(&text, &["      #", " |-"]);
        line_with(&text, &["    the last steps of n"]);
        line_with(&text, &["-> c", "response", "[src/raft/"]);
    }
}

#[test]
fn failed_convergence_has_its_servers_and_its_key_and_shows_last_steps() {
    let source = shipped_source("scenarios/must_fail/zone_sync/wants_one_range.toml");
    let run = read_valid(&source).run(0, Backend::Default);
    let evidence = &run.violations[0].evidence;
    assert_eq!(evidence.kind, netsplit::ViolationKind::ReplicasDiffer);
    let ([behind, other], Some(key)) = (&evidence.nodes[..], &evidence.key) else {
        panic!("{evidence:?}");
    };
    line_with(
        &evidence.text,
        &[key, &format!("at {behind}"), &format!("at {other}")],
    );
    let (_, text) = command("replay must_fail/zone_sync/wants_one_range --seed 0");
    line_with(&text, &[&format!("    the last steps of {behind}:")]);
}

#[test]
fn causes_fit_a_screen_and_have_the_write_without_a_flush_and_the_faults() {
    let text = replay("--why");
    let (causes, _) = text.split_once("\n\n").expect("a summary follows");
    assert!(causes.lines().count() <= 40, "{causes}");
    let append = line_with(
        causes,
        &["<- n", "append", "writes entries", "put k", "append_ok"],
    );
    assert!(
        !append.contains("flushes") && append.contains("[src/raft/follower.rs:"),
        "{append}"
    );
    for part in [
        "FAULT power loss",
        "not flushed",
        "incarnation 1",
        "is leader",
        "completes #",
    ] {
        line_with(causes, &[part]);
    }
    assert!(replay("--why --verbose").len() >= text.len());
}

#[test]
fn run_is_lost_when_the_power_fails_and_the_page_opens_there() {
    let folder = tempfile::tempdir().expect("a folder");
    let (_, text) = command_in(
        folder.path(),
        "replay lost.toml --when --runs 400 --html page.html",
    );
    let (_, jump) = text.split_once("the run is lost in step ").expect(&text);
    line_with(
        jump.split("\n\n").next().expect("its lines"),
        &["1.500000s", "FAULT power loss"],
    );
    let page = fs::read_to_string(folder.path().join("page.html")).expect("the page");
    let step = jump.split(',').next().expect("its number");
    assert!(page.contains(&format!("\"jump\":[{step},1500000]")));
}

#[test]
fn state_shows_a_process_and_its_disk_at_an_instant() {
    let states = ["n1", "n2", "n3"]
        .map(|it| replay(&format!("--state {it} --at 1.4s")))
        .concat();
    line_with(&states, &["role: Leader("]);
    line_with(&states, &["on disk, "]);
    assert_eq!(
        states.matches("not flushed, 0 writes").count(),
        1,
        "only the leader flushes"
    );
    let down = ["n1", "n2", "n3"]
        .map(|it| replay(&format!("--state {it} --at 1.9s")))
        .concat();
    assert_eq!(down.matches("the process is down").count(), 1);
}

#[test]
fn trace_shows_what_each_step_of_a_node_has_changed() {
    let text = replay("--trace --state n2 --until 1s");
    line_with(&text, &["= durable.term: 0 -> 1"]);
    line_with(&text, &["= durable.log", " gains Entry"]);
    assert!(!text.contains("n1   = "), "{text}");
}

#[test]
fn each_effect_names_the_line_that_has_asked_for_it_and_the_run_stays_the_same() {
    let text = replay("--source");
    for (effect, call) in [
        ("-> n", ".send"),
        ("writes ", ".write("),
        ("flushes", ".flush("),
        ("becomes leader", ".note("),
    ] {
        let lines = text.lines().take_while(|it| !it.starts_with("lost"));
        for line in lines.filter(|it| it.get(19..).is_some_and(|it| it.starts_with(effect))) {
            let place = line.split_once("  [").and_then(|it| it.1.split_once(']'));
            let (file, number) = place.and_then(|it| it.0.split_once(':')).expect(line);
            let code =
                fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(file));
            let code = code.expect("it is a file of the repository");
            let there = code
                .lines()
                .nth(number.parse::<usize>().expect("a line") - 1);
            assert!(
                there.is_some_and(|it| it.contains(call)),
                "{line}: {there:?}"
            );
        }
        line_with(&text, &[effect, "  [src/"]);
    }
    assert_eq!(
        line_with(&text, &["digest "]),
        line_with(&replay(""), &["digest "])
    );
}

#[test]
fn key_keeps_restarts_and_changes_of_role() {
    let text = replay("--key k1");
    for part in ["goes down", "starts, incarnation 1", "is leader"] {
        line_with(&text, &[part]);
    }
}

#[cfg(unix)]
#[test]
fn debugger_gets_the_trap_and_the_line_of_the_accused_step() {
    let (code, text) = command("replay lost.toml --debug");
    assert_eq!(code, 0, "{text}");
    let step = line_with(&text, &["step "])
        .trim_start_matches("step ")
        .trim_end_matches(':');
    line_with(
        &text,
        &[
            "-ex run -ex tbreak src/raft/",
            "-ex continue --args ",
            &format!("--trap-at={step}"),
        ],
    );
}

#[test]
fn wrong_questions_are_refused_with_what_would_be_right() {
    for (flags, help) in [
        ("--state n9", "they are n1, n2, n3"),
        ("--state n1 --at 1h", "choose an earlier --at"),
        ("--debug 999999", "--why and --source show the numbers"),
        (
            "--why --option bug=campaigns_without_pre_vote",
            "--why explains a failure",
        ),
        (
            "--when --option bug=campaigns_without_pre_vote",
            "--when explains a failure",
        ),
    ] {
        let (code, text) = command(&format!("replay lost.toml {flags}"));
        assert!(code == 3 && text.contains(help), "{flags}: {text}");
    }
}

#[test]
fn fix_is_credible_after_enough_clean_runs_of_new_seeds() {
    let folder = tempfile::tempdir().expect("a folder");
    let sweep = |flags: &str| command_in(folder.path(), &format!("sweep caspaxos {flags}"));
    assert_eq!(
        sweep("--bug counts_too_few --seeds 0..30 --json before.jsonl").0,
        1
    );
    let (code, text) = sweep("--verify-fix before.jsonl --json after.jsonl");
    let needed = line_with(&text, &["that takes "])
        .split("that takes ")
        .nth(1);
    let needed = needed
        .and_then(|it| it.split(' ').next())
        .expect("a number");
    assert_eq!(code, 0, "{text}");
    line_with(&text, &[&format!("{needed} scenarios: {needed} pass")]);
    line_with(&text, &["the fix is credible"]);
    let after = fs::read_to_string(folder.path().join("after.jsonl")).expect("the results");
    assert!(
        after.starts_with(r#"{"mode":"caspaxos","seed":30,"#),
        "{after}"
    );
    let (code, text) = sweep("--verify-fix before.jsonl --seeds 0..32");
    assert!(
        code == 2 && text.contains(&format!("2 clean runs of {needed}")),
        "{text}"
    );
    let (code, text) = sweep("--verify-fix before.jsonl --bug counts_too_few");
    assert!(code == 1 && text.contains("still fail"), "{text}");
    let (code, text) = sweep("--verify-fix after.jsonl");
    assert!(code == 3 && text.contains("has no failure"), "{text}");
}
