//! The histories in `histories/` have the verdicts of `expected.tsv`, which are model-labelled.

use std::fs;
use std::path::Path;

use netsplit_sim::Source;
use netsplit_workloads::{CheckOptions, CheckReport, check, find};

fn source(file: &str) -> Source {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/histories");
    Source::new(
        file,
        fs::read_to_string(folder.join(file)).expect("the history is there"),
    )
}

/// The options for a model and a level of the table.
fn options(model: &str, level: &str) -> CheckOptions {
    let mut options = CheckOptions::default();
    options.model = Some(find(model).expect("it is a model"));
    match (model, level) {
        ("list-append" | "rw-register", _) => options.consistency_models = vec![level.to_owned()],
        ("broadcast" | "set-full", "linearizable") => options.linearizable = true,
        (_, "total 60") => options.total_amount = Some(60),
        (_, "group size 2") => options.group_size = Some(2),
        (_, "linearizable, initial 0") => {
            options.initial = vec!["0".parse().expect("it is a value")]
        }
        _ => assert!(
            ["-", "bounds", "eventual", "linearizable"].contains(&level),
            "{level}"
        ),
    }
    options
}

fn report(file: &str, model: &str) -> CheckReport {
    check(&source(file), &options(model, "-")).expect("it is a history")
}

fn rows() -> Vec<Vec<String>> {
    let table = source("expected.tsv").text;
    let cells = |line: &str| line.split('\t').map(str::to_owned).collect();
    table.lines().skip(1).map(cells).collect()
}

#[test]
fn histories_have_their_verdicts_and_anomalies() {
    for row in rows() {
        let report = check(&source(&row[0]), &options(&row[1], &row[2])).expect("it is a history");
        let findings = report.findings();
        assert_eq!(
            findings.is_valid(),
            Some(row[3] == "valid"),
            "{row:?}\n{report}"
        );
        for name in row[4].split(',').filter(|name| *name != "-") {
            assert!(
                findings.anomalies.iter().any(|it| it.name == name),
                "{row:?}\n{report}"
            );
        }
    }
}

#[test]
fn histories_show_their_model_unless_two_rules_fit() {
    for row in rows() {
        match check(&source(&row[0]), &CheckOptions::default()) {
            Ok(report) => assert_eq!(
                (report.model().name, report.is_inferred()),
                (&*row[1], true),
                "{row:?}"
            ),
            Err(problem) => {
                assert_eq!(row[1], "set-full");
                assert!(problem.in_one_line().contains("set, set-full"), "{problem}");
            }
        }
    }
    let mut options = CheckOptions::default();
    options.model_hint = find("g-set").ok();
    let model = |file| {
        check(&source(file), &options)
            .expect("it is a history")
            .model()
    };
    assert_eq!(model("set_full_stale.edn").name, "g-set");
    assert_eq!(model("counter_valid.edn").name, "counter");
}

#[test]
fn stale_read_violates_set_which_names_set_full() {
    let strict = report("eventual_set.edn", "set");
    assert_eq!(strict.findings().is_valid(), Some(false));
    assert!(strict.to_string().contains("--model set-full"), "{strict}");
    assert_eq!(
        report("eventual_set.edn", "set-full").findings().is_valid(),
        Some(true)
    );
}

#[test]
fn etcd_range_that_omits_acknowledged_key_is_violation() {
    let report = report("etcd_list_loses_key.json", "kv");
    assert!(
        report.findings().anomalies[0].evidence.text.contains("p/b"),
        "{report}"
    );
}

#[test]
fn exception_with_var_is_read() {
    assert_eq!(
        report("exception_with_a_var.edn", "register")
            .findings()
            .is_valid(),
        Some(true)
    );
}

#[test]
fn maps_of_different_namespaces_differ() {
    assert_eq!(
        report("namespaces_differ.edn", "register")
            .findings()
            .is_valid(),
        Some(false)
    );
}

#[test]
fn initial_value_is_suggested_though_written_later() {
    let report = report("cas_register_begins_at_0.edn", "cas-register");
    assert_eq!(report.findings().is_valid(), None);
    assert!(report.to_string().contains("--initial 0"), "{report}");
}
