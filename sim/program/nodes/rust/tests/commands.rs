//! The commands, as a user gives them.

use libtest_mimic::Trial;

use crate::faults::EVERYTHING;
use crate::folder::Folder;
use crate::scenario::Scenario;

const BROADCAST: &str = "maelstrom test -w broadcast --bin ./node --node-count 3 --time-limit 4 --rate 10 --nemesis partition --nemesis-interval 1";

fn run_names_the_command_and_repeats_in_a_fresh_process() {
    let folder = Folder::with(Scenario::of("broadcast").with_faults(EVERYTHING));
    let texts = [
        "rust-node broadcast",
        "gave the same digest in a fresh process",
    ];
    folder.expect("run node.toml --seed 0 --check-determinism", 0, &texts);
}

fn sweep_has_crashes_only_if_told() {
    let folder = Folder::new();
    let sweep = "sweep program --option command=['./node','unique-ids','counts-from-zero'] --option workload=unique-ids --seeds 4..5";
    folder.expect(sweep, 0, &["1 pass"]);
    folder.expect(
        &format!("{sweep} --option survives=crash"),
        1,
        &["duplicate-id", "the same in a fresh process"],
    );
}

fn shrink_keeps_only_the_fault_that_matters() {
    let faults = "
        { at = '100ms', for = '100ms', pause = 'any' },
        { at = '200ms', for = '100ms', step_clock = { on = 'any', by = '-2s' } },
        { at = '500ms', for = '1ms', crash = 'all' },
    ";
    let scenario = Scenario {
        nodes: 1,
        clients: 1,
        duration: "1s",
        ..Scenario::of("unique-ids counts-from-zero")
    };
    let folder = Folder::with(scenario.with_faults(faults));
    folder.expect("shrink node.toml --events 1000000 --out small.toml", 0, &[]);
    let small = folder.read("small.toml");
    assert_eq!(small.matches("[[fault]]").count(), 1, "{small}");
    assert!(small.contains("\ncrash = "), "{small}");
    folder.expect("run small.toml", 1, &["duplicate-id"]);
}

fn valid_test_exits_with_0_and_check_accepts_its_history() {
    let folder = Folder::new();
    folder.expect(
        &format!("{BROADCAST} --seeds 0..2 -- broadcast"),
        0,
        &["Everything looks good!"],
    );
    assert!(
        folder
            .read("store/latest/results.edn")
            .ends_with(":valid? true}\n")
    );
    assert!(
        folder
            .read("store/broadcast/latest/run.html")
            .contains("gossip")
    );
    assert_eq!(folder.read("store/latest/node-logs/n2.log"), "");
    folder.expect("check store/latest/history.edn", 0, &[]);
    folder.expect("run store/latest/scenario.toml", 0, &["1 passed"]);
}

fn invalid_test_exits_with_1_and_stores_a_shrunk_run() {
    let folder = Folder::new();
    let test =
        "maelstrom test -w echo --bin ./node --node-count 2 --time-limit 1 -- echo truncates";
    folder.expect(
        test,
        1,
        &[
            "Analysis invalid!",
            "shrunk to 1 node, 0 faults and 1 operation",
        ],
    );
    assert!(
        folder
            .read("store/latest/results.edn")
            .ends_with(":valid? false}\n")
    );
    folder.expect(
        "replay store/latest/shrunk/scenario.toml --trace",
        1,
        &["echo_ok", "wrong-echo"],
    );
}

fn nemesis_convicts_a_broadcast_that_never_resends() {
    let test = format!("{BROADCAST} --no-shrink -- broadcast no-resend");
    Folder::new().expect(&test, 1, &["partition", "incomplete-final-read"]);
}

fn check_convicts_the_history_of_an_invalid_test() {
    let folder = Folder::new();
    let test = "maelstrom test -w txn-list-append --bin ./node --node-count 2 --time-limit 2 --rate 30 --no-shrink";
    folder.expect(
        &format!("{test} -- txn-list-append no-rollback"),
        1,
        &["G1a"],
    );
    folder.expect("check store/latest/history.edn", 1, &["G1a"]);
}

fn test_without_a_successful_operation_exits_with_2() {
    let test = "maelstrom test -w broadcast --bin ./node --node-count 1 --time-limit 1 --rate 0 --seed 0 -- broadcast";
    Folder::new().expect(test, 2, &["Analysis unknown"]);
}

fn test_needs_evidence_from_one_of_its_seeds() {
    // A seed has about two operations, and a single id cannot be repeated.
    let test =
        "maelstrom test -w unique-ids --bin ./node --node-count 1 --time-limit 1 --rate 2 --jobs 1";
    let folder = Folder::new();
    folder.expect(
        &format!("{test} --seeds 0..12 -- unique-ids"),
        0,
        &["tested nothing"],
    );
    folder.expect(
        "check store/latest",
        0,
        &["with the settings in scenario.toml"],
    );
    // This seed ends before a transaction reads what another one wrote.
    let test = "maelstrom test -w txn-list-append --bin ./node --node-count 1 --time-limit 2 --max-writes-per-key 1 --key-count 1 --max-txn-length 1 --rate 0.5";
    folder.expect(
        &format!("{test} --seed 0 -- txn-list-append"),
        2,
        &["Nothing was tested"],
    );
    let results = folder.read("store/latest/results.edn");
    assert!(results.ends_with(":valid? :unknown}\n"), "{results}");
}

fn test_of_a_crashing_node_exits_with_255_and_stores_its_log() {
    let (folder, last_words) = (Folder::new(), "the table of handlers is empty");
    let test = "maelstrom test -w echo --bin ./node --node-count 1 --time-limit 1 --no-shrink -- misbehave crash";
    folder.expect(test, 255, &["exited with code 7", last_words]);
    assert_eq!(
        folder.read("store/latest/node-logs/n0.log").trim_end(),
        last_words
    );
}

fn test_of_a_file_that_cannot_start_exits_with_255() {
    let folder = Folder::with(Scenario::of("echo"));
    folder.expect(
        "maelstrom test -w echo --bin ./absent",
        255,
        &["does not exist"],
    );
    folder.expect(
        "maelstrom test -w echo --bin ./node.toml",
        255,
        &["is not executable"],
    );
    assert!(!folder.0.path().join("store").exists());
}

pub(crate) fn all() -> Vec<Trial> {
    crate::trials![
        run_names_the_command_and_repeats_in_a_fresh_process,
        sweep_has_crashes_only_if_told,
        shrink_keeps_only_the_fault_that_matters,
        valid_test_exits_with_0_and_check_accepts_its_history,
        invalid_test_exits_with_1_and_stores_a_shrunk_run,
        nemesis_convicts_a_broadcast_that_never_resends,
        check_convicts_the_history_of_an_invalid_test,
        test_without_a_successful_operation_exits_with_2,
        test_needs_evidence_from_one_of_its_seeds,
        test_of_a_crashing_node_exits_with_255_and_stores_its_log,
        test_of_a_file_that_cannot_start_exits_with_255,
    ]
}
