//! Histories that prove nothing, and those that only an unknown beginning decides.

use super::workloads::{calls, checked};
use super::*;

/// For each model: operations that succeed, and further ones without which these prove nothing.
#[rustfmt::skip]
const HALVES: &[(&str, &str, &str)] = &[
    ("register", "0 write 1; 0 write 2", "0 read nil => 2"),
    ("cas-register", "0 read nil; 0 cas [nil 1]", "0 cas [1 2]"),
    ("kv", "0 put [1 1]; 0 get [2 nil]", "0 get [1 nil] => [1 1]"),
    ("set", "0 read nil => []; 0 add 1", "0 read nil => [1]"),
    ("ids", "0 generate nil => 1", "0 generate nil => 2"),
    ("list-append", "0 txn [[:append 1 1]]; 0 txn [[:r 2 nil]]", "0 txn [[:r 1 [1]]]"),
    ("rw-register", "0 txn [[:r 1 nil]]; 0 txn [[:w 1 1]]", "0 txn [[:r 1 1]]"),
    ("set-full", "0 read nil => []; 0 add 1", "0 read nil => [1]"),
    ("broadcast", "0 read nil => []; 0 broadcast 1", "0 read nil => [1]"),
    ("g-set", "0 add 1", "0 read nil => [1]"),
    ("counter", "0 add 0; 0 read nil; 0 add 2", "0 read nil => 2"),
    ("g-counter", "0 add 2; 0 read nil => 2", "0 read nil => 2, :final? true"),
    ("pn-counter", "0 read nil => 0, :final? true", "1 add -2; 1 add 2; 0 read nil => 0, :final? true"),
    ("bank", "0 transfer {:from 0, :to 1, :amount 5}; 0 read nil => {0 5, 1 5}; 0 read nil => {1 5, 0 5}", "0 read nil => {0 4, 1 6}"),
    ("mutex", "0 acquire; 0 release", "1 acquire"),
    ("total-queue", "0 dequeue; 0 enqueue 1", "0 dequeue nil => 1"),
    ("kafka", "0 poll [[:poll {}]]; 0 send [[:send 1 [0 7]]]", "0 poll [[:poll {1 [[0 7]]}]]"),
    ("long-fork", "0 write [[:w 1 1]]; 0 write [[:w 2 1]]; 0 read [[:r 1 1] [:r 2 nil]]", "0 read [[:r 1 1] [:r 2 1]]"),
    ("multi-register", "0 txn [[:w 1 1]]; 0 txn [[:r 2 nil]]", "0 txn [[:r 1 1]]"),
    ("echo", "", "0 echo 1"),
];

/// The verdict with these values of `--initial`, and its text.
fn verdict(model: &str, text: &str, initial: &[&str]) -> (Option<bool>, String) {
    let options = CheckOptions {
        model: find(model).ok(),
        initial: initial.iter().flat_map(|it| it.parse()).collect(),
        ..CheckOptions::default()
    };
    let report = crate::check(&Source::new("history", text), &options).expect(model);
    (report.findings().is_valid(), report.to_string())
}

#[test]
fn every_model_needs_an_operation_that_could_have_failed() {
    for (model, idle, rest) in HALVES {
        let idle = Some(idle).filter(|it| !it.is_empty()).map(|it| calls(it));
        let idle = idle.unwrap_or_else(|| events("5 invoke echo 1"));
        let (is_valid, text) = verdict(model, &idle, &[]);
        assert_eq!(is_valid, None, "{text}");
        let (is_valid, text) = verdict(model, &(idle + &calls(rest)), &[]);
        assert_eq!(is_valid, Some(true), "{text}");
    }
}

#[test]
fn writes_that_are_neither_acknowledged_nor_read_are_no_evidence() {
    for (model, write, read) in [
        ("register", "write 1", "read nil"),
        ("counter", "add 1", "read nil => 0"),
        ("list-append", "txn [[:append 1 1]]", "txn [[:r 1 nil]]"),
        ("multi-register", "txn [[:w 1 1]]", "txn [[:r 1 nil]]"),
        ("kafka", "send [[:send 1 7]]", "poll [[:poll {}]]"),
    ] {
        for end in ["fail", "info"] {
            let write = events(&format!("0 invoke {write}\n0 {end} {write}"));
            let (is_valid, text) = verdict(model, &(write + &calls(&format!("1 {read}"))), &[]);
            assert_eq!(is_valid, None, "{text}");
        }
    }
}

#[test]
fn history_that_only_its_initial_value_decides_is_unknown() {
    let failed_cas = events("0 invoke cas [4 0]\n0 fail cas [4 0]");
    let slow_read =
        "0 invoke read\n1 invoke write 1\n1 ok write 1\n1 invoke read\n1 ok read 1\n0 ok read 0";
    let two_keys =
        "0 read [1 nil] => [1 5]; 0 read [2 nil]; 0 write [1 6]; 0 read [1 nil] => [1 6]";
    let two_registers = "0 txn [[:r :x 1] [:r :y 2] [:w :x 3]]; 0 txn [[:r :x 3]]";
    for (model, text, initial) in [
        (
            "cas-register",
            failed_cas + &calls("1 read nil => 0; 1 write 0"),
            &["0"][..],
        ),
        ("register", events(slow_read), &["0"]),
        ("register", calls(two_keys), &["1=5"]),
        (
            "kv",
            calls(r#"0 append [1 "b"]; 0 get [1 nil] => [1 "ab"]"#),
            &["a"],
        ),
        ("multi-register", calls(two_registers), &[":x=1", ":y=2"]),
        (
            "counter",
            calls("0 read nil => 10; 0 add 1; 0 read nil => 11"),
            &["10"],
        ),
    ] {
        let (is_valid, said) = verdict(model, &text, &[]);
        assert_eq!(is_valid, None, "{said}");
        assert!(initial.iter().all(|it| said.contains(it)), "{said}");
        assert_eq!(verdict(model, &text, initial).0, Some(true), "{said}");
        assert_eq!(verdict(model, &text, &["nil"]).0, Some(false), "{said}");
    }
}

#[test]
fn violation_that_no_initial_value_explains_stands() {
    for (model, lines) in [
        ("register", "0 read nil => 0; 0 write 1; 0 read nil => 0"),
        (
            "register",
            "0 read [1 nil] => [1 0]; 0 write [2 1]; 0 read [2 nil]",
        ),
        ("multi-register", "0 txn [[:r 1 0]]; 0 txn [[:r 1 2]]"),
        ("counter", "0 read nil => 10; 0 add 1; 0 read nil => 10"),
        ("counter", "0 add 1; 0 read nil"),
    ] {
        let (is_valid, said) = verdict(model, &calls(lines), &[]);
        assert_eq!(is_valid, Some(false), "{said}");
    }
}

#[test]
fn bank_without_a_total_holds_fully_only_if_a_read_precedes_the_transfers() {
    let moves = "0 transfer {:from 0, :to 1, :amount 1}";
    let later = format!("0 read nil => {{0 5, 1 5}}; {moves}; 0 read nil => {{0 4, 1 6}}");
    let in_part = |lines: &str| checked(None, &calls(lines)).map(|it| it.holds_in_part());
    assert_eq!(in_part(&later), Ok(false));
    assert_eq!(in_part(&format!("{moves}; {later}")), Ok(true));
}

#[test]
fn refused_cas_is_judged_if_it_names_a_mismatch_and_meets_no_conflict() {
    let refusal = |error| format!("1 fail cas [1 2], :error {error}");
    let mismatch = refusal(r#"[:precondition-failed "no"]"#);
    for (lines, is_valid) in [
        (format!("1 invoke cas [1 2]\n{mismatch}"), false),
        (format!("1 invoke cas [1 2]\n{}", refusal(":timeout")), true),
        (
            format!(
                "2 invoke write 3\n2 info write 3\n0 invoke read\n0 ok read 1\n1 invoke cas [1 2]\n{mismatch}"
            ),
            true,
        ),
        (
            format!("1 invoke cas [1 2]\n2 invoke cas [1 3]\n{mismatch}\n2 fail cas [1 3]"),
            true,
        ),
    ] {
        let text = calls("0 write 1; 0 read nil => 1") + &events(&lines);
        let (found, said) = verdict("cas-register", &text, &[]);
        assert_eq!(found, Some(is_valid), "{said}");
    }
}

#[test]
fn lock_is_told_from_a_mutex_by_any_form_of_token() {
    let model = |lines| checked(None, &calls(lines)).map(|it| it.model().name);
    assert_eq!(
        model(r#"0 acquire 2000 => "1"; 1 acquire 2000 => "2""#),
        Ok("lock")
    );
    assert_eq!(
        model(r#"0 acquire nil => "1"; 1 acquire nil => "2""#),
        Ok("lock")
    );
    for opaque in [
        r#"0 acquire 2000 => "a"; 1 acquire 2000 => "b""#,
        r#"0 acquire nil => "a"; 0 release "a""#,
    ] {
        assert!(model(opaque).is_err_and(|it| it.contains("a token that is a whole number")));
    }
    for owned in [
        r#"0 acquire nil => "a"; 0 release nil => "a""#,
        r#"0 acquire "a"; 0 release "a""#,
    ] {
        assert_eq!(model(owned), Ok("mutex"));
    }
}

#[test]
fn repeated_deliveries_are_a_note() {
    let lines = "0 enqueue 1; 0 dequeue nil => 1; 0 dequeue nil => 1; 0 dequeue nil => 1";
    let report = checked(None, &calls(lines)).unwrap();
    assert!(report.findings().holds() && report.findings().allowed[0].count == Some(2));
    assert_eq!(report.notes(), [report.findings().allowed[0].to_string()]);
}
