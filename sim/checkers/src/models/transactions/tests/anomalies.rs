//! One small history for each anomaly.

use super::Data::{Lists, Registers};
use super::{Data, Options, check, options, parse};
use crate::Findings;

fn names(findings: &Findings) -> Vec<&str> {
    findings.anomalies.iter().map(|it| it.name).collect()
}

/// The findings under the default options.
fn check_text(data: Data, text: &str) -> Findings {
    check(data, &parse(text), &Options::default())
}

/// The data, a history, a model that allows it (if any), one that does not, the anomalies, and the weakest models ruled out.
#[rustfmt::skip]
const CASES: &[(Data, &str, &str, &str, &str, &str)] = &[
    (Lists, "w1=1 w2=1 | w1=2 w2=2 ; r1=1,2 r2=2,1", "", "PL-1", "G0", "read-uncommitted"),
    (Lists, "p0 w1=1 ; p0 w1=2 ; r1=2,1", "serializable", "strong-session-PL-1", "G0-process", "strong-session-read-uncommitted"),
    (Lists, "w1=1 ; w1=2 ; r1=2,1", "strong-session-serializable", "strong-PL-1", "G0-realtime", "strong-read-uncommitted"),
    (Lists, "failed w1=1 | r1=1", "PL-1", "PL-2", "G1a", "read-committed"),
    (Lists, "w1=1 w1=2 | r1=1", "PL-1", "PL-2", "G1b", "read-committed"),
    (Lists, "w1=1 r2=1 | w2=1 r1=1", "PL-1", "PL-2", "G1c", "read-committed"),
    (Lists, "r1=1 ; w1=1", "serializable", "PL-SS", "G1c-realtime", "strong-read-committed"),
    (Lists, "failed w1=1 | w1=2 | r1=1,2", "PL-1", "PL-2", "G1a dirty-update", "read-committed"),
    (Lists, "w1=1 | w1=2 | r1=1 | r1=2", "PL-1", "PL-2", "incompatible-order", "read-committed"),
    (Lists, "w1=1 w1=2 | r1=2", "PL-1", "PL-2", "incompatible-order", "read-committed"),
    (Lists, "w1=1 | r1=1,1", "", "PL-1", "duplicate-elements", "read-uncommitted"),
    (Lists, "w1=1 | r1=1,7", "", "PL-1", "garbage-read", "read-uncommitted"),
    (Lists, "r1=1 w1=1", "PL-1", "PL-2", "future-read", "read-committed"),
    (Lists, "w1=1 r1=", "repeatable-read", "PL-SI", "internal", "read-atomic"),
    (Lists, "r1= w1=1 | r1= w1=2", "PL-2", "PL-3", "G2-item lost-update", "cursor-stability update-atomic"),
    (Lists, "w1=1 w2=1 | r1=1 r2=", "PL-2", "PL-SI", "G-single-item", "consistent-view repeatable-read"),
    (Lists, "p0 w1=1 ; p0 r1=", "PL-3", "strong-session-serializable", "G-single-item-process", "strong-session-snapshot-isolation"),
    (Lists, "p0 w1=1 ; p1 r1=", "strong-session-serializable", "PL-SS", "G-single-item-realtime", "strong-snapshot-isolation"),
    (Lists, "w1=1 | w2=1 | r1=1 r2= | r2=1 r1=", "PL-2+", "PL-SI", "G-nonadjacent-item", "repeatable-read snapshot-isolation"),
    (Lists, "r1= w2=1 | r2= w1=1", "strong-snapshot-isolation", "PL-3", "G2-item", "repeatable-read"),
    (Lists, "r1= w2=1 w3=1 | r2= w1=1 w3=2", "PL-2", "PL-SI", "PL-SI-cycle-exists", "repeatable-read snapshot-isolation"),
    (Lists, "w1=1 w2=1 | r1=1 r2=", "PL-2", "monotonic-atomic-view", "OTV", "monotonic-atomic-view"),
    (Lists, "w1=1 w2=1 | r1=1 r2=", "PL-2", "read-atomic", "fractured-read", "monotonic-atomic-view"),
    (Lists, "w1=1 w2=1 | r2= r1=1", "monotonic-atomic-view", "read-atomic", "fractured-read", "consistent-view read-atomic repeatable-read"),
    (Lists, "w1=1 w2=1 | w1=2 | r2= r1=1,2", "PL-2", "update-atomic", "fractured-read", "consistent-view read-atomic repeatable-read"),
    (Lists, "w1=1 | r1=1 w2=1 | r2=1 r1=", "read-atomic", "causal-cerone", "causality-violation", "causal-cerone consistent-view repeatable-read"),
    (Lists, "w1=1 | w2=1 | r1=1 r2= | r2=1 r1=", "parallel-snapshot-isolation", "prefix", "long-fork", "prefix repeatable-read"),
    (Registers, "w1=1 w2=1 | r2= r1=1", "monotonic-atomic-view", "read-atomic", "fractured-read", "consistent-view read-atomic repeatable-read"),
    (Registers, "w1=1 w2=1 | w1=2 w2=2 | r1=1 r2=2", "monotonic-atomic-view", "PL-3", "fractured-read", "consistent-view read-atomic repeatable-read"),
    (Registers, "w1=1 | r1=1 w1=2 | r1=2 w2=1 | r2=1 r1=1", "read-atomic", "causal-cerone", "causality-violation", "causal-cerone consistent-view repeatable-read"),
    (Registers, "failed w1=1 | r1=1", "PL-1", "PL-2", "G1a", "read-committed"),
    (Registers, "w1=1 w1=2 | r1=1", "PL-1", "PL-2", "G1b", "read-committed"),
    (Registers, "w1=1 r2=1 | w2=1 r1=1", "PL-1", "PL-2", "G1c", "read-committed"),
    (Registers, "r1=7", "", "PL-1", "garbage-read", "read-uncommitted"),
    (Registers, "r1=1 w1=1", "PL-1", "PL-2", "future-read", "read-committed"),
    (Registers, "w1=1 r1=", "PL-2", "PL-SI", "internal", "read-atomic"),
    (Registers, "w1=1 ; r1=1 w1=2 | r1=1 w1=3", "PL-2", "PL-SI", "lost-update", "cursor-stability update-atomic"),
    (Registers, "w1=1 ; r1=1 w1=2 w2=1 | r1=1 r2=1", "PL-2", "PL-SI", "G-single-item", "consistent-view repeatable-read"),
    (Registers, "w1=1 ; w1=2 ; r1=1", "PL-3", "PL-SS", "G-single-item-realtime", "strong-snapshot-isolation"),
    (Registers, "w1=1 | w1=2 ; r1=1 | r1=2", "PL-3", "PL-SS", "cyclic-versions", "strong-snapshot-isolation"),
    (Registers, "w1=1 w2=1 r1=2 | w1=2 w2=2 r2=1", "", "PL-1", "G0", "read-uncommitted"),
    (Registers, "r1=1 w1=10 r1=3 w1=11 | w1=1 r1=1 r1=10 w1=2 w1=3 r1=3", "", "PL-1", "G0", "read-uncommitted"),
    (Registers, "w1=1 r1=1 r1=10 w1=2 | r1=1 w1=10", "", "PL-1", "G0", "read-uncommitted"),
];

#[test]
fn each_anomaly_convicts_from_its_weakest_model() {
    for &(data, text, allowing, forbidding, anomalies, ruled_out) in CASES {
        let history = parse(text);
        if !allowing.is_empty() {
            let findings = check(data, &history, &options(allowing));
            assert_eq!(findings.anomalies, [], "{text}");
        }
        let findings = check(data, &history, &options(forbidding));
        assert_eq!(names(&findings).join(" "), anomalies, "{text}");
        assert_eq!(findings.ruled_out.join(" "), ruled_out, "{text}");
        assert!(
            findings.also_ruled_out.contains(&"strong-serializable"),
            "{text}"
        );
    }
}

#[test]
fn unknown_transaction_may_commit_late_or_never() {
    for data in [Lists, Registers] {
        let text = "p0 unknown w1=1 r2=9 | unknown w2=1 ; p0 r1= r2= ; r1=1 r2=";
        assert_eq!(check_text(data, text).is_valid(), Some(true));
    }
}

#[test]
fn cycle_is_the_shortest_and_explains_each_edge() {
    let history =
        parse("w1=1 w4=1 | r1=1 w2=1 | r2=1 w3=1 ; r3=1 r1= w5=1 | w6=1 w7=1 ; r5=1 r6=1 r7=");
    let findings = check(Lists, &history, &options("serializable"));
    let texts: Vec<_> = findings.anomalies[0]
        .cycle
        .iter()
        .map(|it| it.text.as_str())
        .collect();
    assert_eq!(
        texts,
        [
            "#4 appended 1 to key 6, and #5 read it as [1]",
            "#5 read key 7 as nil, without the 1 that #4 appended"
        ]
    );
}

#[test]
fn cycle_without_real_time_hides_its_kind_with_real_time() {
    let findings = check_text(Lists, "w1=1 ; r1=1 w2=1 ; r1= w2=2 ; r2=1,2");
    assert_eq!(names(&findings), ["G-single-item"]);
}

#[test]
fn real_time_edge_skips_the_transactions_between() {
    let findings = check_text(Lists, "w1=1 ; r2= ; r2= ; r2= ; r1=");
    assert_eq!(findings.anomalies[0].operations, [0, 4]);
    assert_eq!(
        findings.anomalies[0].cycle[0].text,
        "#0 ended before #4 began"
    );
}

#[test]
fn cycle_through_many_transactions_needs_no_stack() {
    let count = 2_000;
    let ring: Vec<_> = (0..count)
        .map(|key| format!("w{key}=1 r{}=1", (key + 1) % count))
        .collect();
    // A recursion of that depth would not fit this stack.
    let thread = std::thread::Builder::new().stack_size(64 << 10);
    let checker = thread.spawn(move || check(Lists, &parse(&ring.join("|")), &Options::default()));
    let findings = checker.unwrap().join().unwrap();
    assert_eq!(names(&findings), ["G1c"]);
    assert_eq!(findings.anomalies[0].cycle.len(), count);
}

#[test]
fn reader_among_many_unread_writers_does_not_precede_itself() {
    let crowd = "r1= | r1= | r1= | r1= | w1=1 | w1=2 | r1= w1=3 | w1=4 | w1=5";
    for data in [Lists, Registers] {
        assert_eq!(check_text(data, crowd).is_valid(), Some(true));
        for (late, name) in [
            ("; r1=", "G-single-item-realtime"),
            ("| r1= w1=6", "G2-item"),
        ] {
            assert!(names(&check_text(data, &format!("{crowd} {late}"))).contains(&name));
        }
    }
}

#[test]
fn value_written_twice_is_unknown_unless_another_key_convicts() {
    for data in [Lists, Registers] {
        let findings = check_text(data, "w1=1 ; r1=1 w1=2 ; w1=1 ; r1=1,2,1 w1=3");
        assert_eq!(findings.is_valid(), None);
        assert!(findings.unknown.unwrap().contains("only once"));
        assert_eq!(
            check_text(data, "w1=1 ; w1=1 ; r2=7").is_valid(),
            Some(false)
        );
    }
}

#[test]
fn history_without_reads_is_unknown() {
    assert_eq!(check_text(Lists, "w1=1 ; failed r1=").is_valid(), None);
}

#[test]
fn history_without_invocations_is_checked_by_process() {
    for (text, expected) in [
        ("p0 w1=1 ; p1 r1=", vec![]),
        ("p0 w1=1 ; p0 r1=", vec!["G-single-item-process"]),
    ] {
        let mut history = parse(text);
        history.iter_mut().for_each(|it| it.0.span = None);
        let findings = check(Lists, &history, &Options::default());
        assert_eq!(names(&findings), expected);
        assert!(findings.unchecked[0].contains("real time"));
    }
}

#[test]
fn assumption_orders_versions_under_a_weak_model() {
    let history = parse("p0 w1=1 ; p0 w1=2 ; p0 r1=1");
    let weak = options("read-committed");
    assert_eq!(check(Registers, &history, &weak).is_valid(), Some(true));
    for assumption in ["sequential-keys", ":linearizable-keys?"] {
        let options = weak.clone().with_assumptions([assumption]).unwrap();
        assert_eq!(
            names(&check(Registers, &history, &options)),
            ["cyclic-versions"]
        );
    }
}

#[test]
fn key_of_lists_must_not_go_back_if_it_is_assumed_not_to() {
    for (text, assumption, expected) in [
        (
            "p0 w1=1 ; p1 r1=",
            "linearizable-keys",
            "not-linearizable-key",
        ),
        (
            "w1=1 ; w1=2 ; r1=2,1",
            "linearizable-keys",
            "not-linearizable-key",
        ),
        (
            "unknown w1=1 | r1=1 ; r1=",
            "linearizable-keys",
            "not-linearizable-key",
        ),
        ("unknown w1=1 ; r1= ; r1=1", "linearizable-keys", ""),
        ("p0 w1=1 ; p1 r1=", "sequential-keys", ""),
        ("p0 w1=1 ; p0 r1=", "sequential-keys", "not-sequential-key"),
    ] {
        let options = options("serializable").with_assumptions([assumption]);
        let findings = check(Lists, &parse(text), &options.unwrap());
        assert_eq!(names(&findings).join(" "), expected, "{text}");
    }
}

#[test]
fn model_that_is_not_judged_fully_says_so() {
    let (serial, skew) = ("w1=1 ; r1=1", "r1= w2=1 | r2= w1=1");
    for (data, text, model, is_partial) in [
        (Registers, serial, "serializable", true),
        (Registers, serial, "causal-cerone", false),
        (Lists, skew, "update-serializable", true),
        (Lists, serial, "update-serializable", false),
        (Lists, skew, "snapshot-isolation", false),
    ] {
        let findings = check(data, &parse(text), &options(model));
        assert_eq!(findings.is_valid(), Some(true), "{model}");
        assert_eq!(!findings.unchecked.is_empty(), is_partial, "{model}");
    }
}

#[test]
fn additional_anomaly_is_forbidden() {
    let options = options("read-committed")
        .with_anomalies(["G-single"])
        .unwrap();
    assert_eq!(
        names(&check(Lists, &parse("w1=1 w2=1 | r1=1 r2="), &options)),
        ["G-single-item"]
    );
}

#[test]
fn wrong_name_is_refused_with_a_right_one() {
    let error = |name| Options::default().with_models([name]).unwrap_err();
    assert!(error("linearizable").contains("`strict-serializable`"));
    assert!(error("causal").contains("forbids no anomaly"));
    assert!(error("serialisable").contains("snapshot-isolation, serializable"));
    assert!(
        Options::default()
            .with_anomalies(["G3"])
            .unwrap_err()
            .contains("G2-item")
    );
    assert!(
        Options::default()
            .with_assumptions(["keys"])
            .unwrap_err()
            .contains("wfr-keys")
    );
}
