//! Reports for a CI account for every scenario that was asked for.
#![cfg(feature = "modes")]

use std::fs;

use crate::outputs::netsplit;

const PASSES: &str = "mode = 'raft'\nnodes = 3\nseeds = '0..1'\nduration = '2s'\n\
                      workload = { clients = 2, rate = '20/s', mix = { put = 1, get = 1 } }\n";

/// JUnit XML and summary of two crates' scenarios with one name, of which madsim refuses the second.
fn reports(flags: &str) -> [String; 2] {
    let folder = tempfile::tempdir().expect("a folder");
    for (name, rest) in [("x", ""), ("y", "network.client_latency = '5ms'")] {
        let scenarios = folder.path().join(name).join("scenarios");
        fs::create_dir_all(&scenarios).expect("a folder");
        fs::write(scenarios.join("a.toml"), format!("{PASSES}{rest}")).expect("it is written");
    }
    let command = format!("run x y --junit j.xml --summary s.md {flags}");
    netsplit(
        folder.path(),
        &command.split_whitespace().collect::<Vec<_>>(),
    );
    ["j.xml", "s.md"].map(|name| fs::read_to_string(folder.path().join(name)).expect("it is there"))
}

#[test]
fn scenarios_with_one_name_are_two_cases() {
    let [xml, _] = reports("");
    for folder in ["x", "y"] {
        assert!(
            xml.contains(&format!("classname=\"{folder}/scenarios\"")),
            "{xml}"
        );
    }
}

#[test]
fn scenario_that_the_runtime_refuses_is_an_error() {
    let [xml, summary] = reports("--host madsim");
    assert!(
        xml.contains(r#"tests="2" failures="0" errors="1""#),
        "{xml}"
    );
    assert_eq!(
        xml.matches(r#"<error message="skipped: "#).count(),
        1,
        "{xml}"
    );
    assert!(summary.contains("a is skipped: "), "{summary}");
}

#[test]
fn wrong_output_folder_leaves_reports_that_do_not_pass() {
    for report in reports("--artifacts x/scenarios/a.toml") {
        assert!(report.contains("the runs have not finished"), "{report}");
    }
}
