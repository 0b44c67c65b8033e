//! `netsplit check` on a recorded history, and on one that netsplit wrote.
#![cfg(feature = "modes")]

use std::fs;
use std::path::Path;
use std::process::Command;

use insta::assert_snapshot;

/// Output and exit code of `netsplit check`.
fn check(model: &str, folder: &Path, file: &str) -> (String, Option<i32>) {
    netsplit(folder, &["check", "--model", model, file])
}

pub(crate) fn netsplit(folder: &Path, args: &[&str]) -> (String, Option<i32>) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_netsplit"));
    let command = command.args(args).current_dir(folder);
    let command = command.env("NO_COLOR", "1").env("NO_GRAPHICS", "1");
    let output = command.output().expect("the binary runs");
    let said = [output.stdout, output.stderr].concat();
    (
        String::from_utf8_lossy(&said).into_owned(),
        output.status.code(),
    )
}

/// Two clients write, and a third reads.
const HISTORY: &str = "\
{:process 0, :type :invoke, :f :write, :value 1}
{:process 0, :type :ok,     :f :write, :value 1}
{:process 1, :type :invoke, :f :write, :value 2}
{:process 2, :type :invoke, :f :read,  :value nil}
{:process 2, :type :ok,     :f :read,  :value 1}
{:process 1, :type :ok,     :f :write, :value 2}
{:process 2, :type :invoke, :f :read,  :value nil}
{:process 2, :type :ok,     :f :read,  :value 2}
";

#[test]
fn history_passes_fails_or_is_rejected() {
    let folder = tempfile::tempdir().expect("a folder for histories");
    let says = |text: String| {
        fs::write(folder.path().join("history.edn"), text).expect("the history is written");
        check("register", folder.path(), "history.edn")
    };
    let (said, code) = says(HISTORY.to_owned());
    assert_eq!(code, Some(0), "{said}");
    assert_snapshot!(said, @"
    history.edn: 4 operations by 3 processes; as register
    holds: linearizable
    ");

    let (said, code) = says(HISTORY.replace(":read,  :value 2", ":read,  :value 1"));
    assert_eq!(code, Some(1), "{said}");
    assert_snapshot!(said, @"
    history.edn: 4 operations by 3 processes; as register
    VIOLATED: linearizable

    Everything before line 8 is linearizable. With the response in line 8 it is not:
    no order of the operations explains these 2 responses together, whatever value the key had before.

      process 1  write 2    lines 3-6  |----|
      process 2  read -> 1  lines 7-8            |----|
    ");

    let (said, code) = says(HISTORY.replace(":invoke, :f :read,", ":invokes, :f :read,"));
    assert_eq!(code, Some(3), "{said}");
    assert_snapshot!(said, @"
    error: `invokes` is not a type of event
     at history.edn:4:20: did you mean `invoke`?
    help: known: invoke, ok, fail, info
    ");
}

#[test]
fn recorded_history_can_be_checked_again() {
    let folder = tempfile::tempdir().expect("a folder for the history");
    let scenarios = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios/caspaxos");
    let scenario = scenarios.join("answers_lost.toml").display().to_string();
    let replay = [
        "replay",
        &scenario,
        "--seed",
        "0",
        "--history",
        "ours.jsonl",
    ];
    let (said, code) = netsplit(folder.path(), &replay);
    assert_eq!(code, Some(0), "{said}");
    let (said, code) = check("kv", folder.path(), "ours.jsonl");
    assert_eq!(code, Some(0), "{said}");
    assert!(said.contains("on 3 keys by 8 processes"), "{said}");
}

#[test]
fn every_mode_writes_its_history() {
    let folder = tempfile::tempdir().expect("a folder for the history");
    for mode in netsplit_sim::modes::SHIPPED.map(|it| it.name()) {
        let scenario = format!("{mode}/everything");
        let (said, code) = netsplit(folder.path(), &["replay", &scenario, "--history", mode]);
        assert_eq!(code, Some(0), "{said}");
        let text = fs::read_to_string(folder.path().join(mode)).expect("it is written");
        let (mut open, mut time, mut values) = (std::collections::BTreeSet::new(), 0, 0);
        for line in text.lines() {
            let event: serde_json::Value = serde_json::from_str(line).expect("JSON");
            let process = event["process"].as_u64().expect("a number");
            let alternates = match event["type"] == "invoke" {
                true => open.insert(process),
                false => open.remove(&process),
            };
            assert!(alternates && event["time"].as_u64() >= Some(time), "{line}");
            time = event["time"].as_u64().expect("a number");
            values += usize::from(event["key"].is_u64() && !event["value"].is_null());
        }
        assert!(values > 20, "{mode}: {values}");
    }
}

/// A file below `history_inputs/`: the options, the exit code, and what the output contains.
type Case = (&'static str, &'static [&'static str], i32, &'static str);

const REGISTER: &[&str] = &["--model", "register"];
const CAS: &[&str] = &["--model", "cas-register"];
const KV: &[&str] = &["--model", "kv"];
const FROM_0: &[&str] = &["--model", "cas-register", "--initial", "0"];

const CASES: &[Case] = &[
    (
        "01_value_named_val.jsonl",
        REGISTER,
        3,
        "01_value_named_val.jsonl:1:1: is it `val`?",
    ),
    (
        "02_two_clients_files_joined_stale_read.jsonl",
        REGISTER,
        1,
        "sorted by `time`",
    ),
    (
        "04_one_line_json_with_an_error.json",
        REGISTER,
        3,
        "error: event ",
    ),
    ("12_history.txt", REGISTER, 2, "1 operation by 1 process"),
    (
        "12_jepsen_log_with_bom.log",
        REGISTER,
        1,
        "in line 6 it is not",
    ),
    (
        "17_one_line_violation.json",
        REGISTER,
        1,
        "in event 6 it is not",
    ),
    ("cas_of_a_key_old_new.edn", CAS, 0, "holds"),
    ("history.txt", REGISTER, 0, "holds"),
    (
        "id_of_nothing_twice.edn",
        &["--model", "ids"],
        1,
        "issued twice",
    ),
    ("log_before_0.3.12.log", REGISTER, 1, "in line 4 it is not"),
    ("log_since_0.3.12.log", REGISTER, 1, "in line 4 it is not"),
    ("porcupine_operations.json", KV, 0, "holds"),
    ("porcupine_operations.json", REGISTER, 0, "holds"),
    (
        "queue_out_of_nothing.edn",
        REGISTER,
        3,
        "`enqueue` is not a known operation",
    ),
    ("read_of_nil_after_a_write.edn", REGISTER, 1, "VIOLATED"),
    (
        "register_that_begins_at_0.edn",
        REGISTER,
        2,
        "check it with --initial 0",
    ),
    ("register_that_begins_at_0.edn", FROM_0, 0, "holds"),
    ("replica_answers_late.edn", REGISTER, 1, "read -> 11"),
    (
        "set_shown_while_it_is_added.edn",
        &["--model", "set"],
        0,
        "holds",
    ),
    ("starts_at_zero.edn", CAS, 2, "check it with --initial 0"),
    ("starts_at_zero.edn", FROM_0, 0, "holds"),
];

#[test]
fn recorded_files_give_the_right_result() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/history_inputs");
    for (file, options, code, says) in CASES {
        let args: Vec<&str> = ["check"]
            .into_iter()
            .chain(options.iter().copied())
            .chain([*file])
            .collect();
        let (said, ended) = netsplit(&folder, &args);
        assert_eq!(ended, Some(*code), "{file} {options:?}: {said}");
        assert!(said.contains(says), "{file} {options:?}: {said}");
        assert!(said.len() < 2_000, "{file}: {said}");
    }
}
