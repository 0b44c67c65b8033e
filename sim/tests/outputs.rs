//! Files that a run writes: JUnit XML, a summary, artifacts and benchmark results.
#![cfg(feature = "modes")]

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use netsplit::caspaxos::CasPaxos;
use netsplit_sim::bench::matrix::{self, CLIENT, FLUSH, LINKS, LoadLevel, Parameter};
use netsplit_sim::bench::{Figures, Results};
use netsplit_sim::modes::SHIPPED;

const FIGURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../reports/throughput.json");

/// Runs `netsplit` in a folder.
fn netsplit(folder: &Path, args: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_netsplit"));
    command.current_dir(folder).args(args);
    command.output().expect("the binary runs")
}

fn committed() -> Results {
    let text = fs::read_to_string(FIGURES).expect("the figures are committed");
    serde_json::from_str(&text).expect("they are JSON")
}

/// A failing scenario, with markup in its comment.
const FAILS: &str = r#"# <script>alert(1)</script> & more
mode = "caspaxos"
nodes = 3
seeds = "0..4"
duration = "5s"
bug = "reads_locally"

[workload]
clients = 4
rate = "200/s"
keys = 1
mix = { put = 1, get = 1 }
"#;

#[test]
fn failing_run_writes_junit_summary_and_artifacts() {
    let folder = tempfile::tempdir().expect("a folder");
    let folder = folder.path();
    fs::write(folder.join("a&b.toml"), FAILS).expect("it is written");
    let holds = FAILS.replace("bug = \"reads_locally\"\n", "");
    fs::write(folder.join("holds.toml"), holds).expect("it is written");
    let outputs = [
        "--junit",
        "j.xml",
        "--summary",
        "s.md",
        "--artifacts",
        "kept",
    ];
    let output = netsplit(folder, &[&["run", "."][..], &outputs].concat());
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    let read = |name: &str| fs::read_to_string(folder.join(name)).expect("it was written");
    let xml = read("j.xml");
    assert!(xml.contains(r#"tests="2" failures="1""#), "{xml}");
    assert!(xml.contains("a&amp;b"), "{xml}");
    let summary = read("s.md");
    assert!(summary.contains("1 of 2 scenarios pass"), "{summary}");
    assert!(summary.contains("replay ./a&b.toml --seed"), "{summary}");
    let kept: Vec<_> = fs::read_dir(folder.join("kept"))
        .expect("a folder")
        .collect();
    let [Ok(kept)] = &kept[..] else {
        panic!("{kept:?}")
    };
    assert_eq!(
        fs::read_to_string(kept.path().join("scenario.toml")).expect("it is kept"),
        FAILS
    );
    let trace = fs::read_to_string(kept.path().join("trace.txt")).expect("a trace");
    assert!(trace.contains("invokes #0"), "{}", &trace[..500]);
    assert!(kept.path().join("run.html").exists());
}

#[test]
fn bench_check_passes_committed_baseline_and_names_changes() {
    let folder = tempfile::tempdir().expect("a folder");
    let folder = folder.path();
    let same = netsplit(folder, &["bench", "caspaxos", "--check", FIGURES]);
    assert_eq!(same.status.code(), Some(0), "{same:?}");
    let mut results = committed();
    let name = matrix::lost(&CasPaxos);
    let figures: &mut Figures = results.get_mut(&name).expect("it is measured");
    let figure = figures
        .get_mut("max latency median us")
        .expect("it is measured");
    *figure *= 2;
    let text = serde_json::to_string(&results).expect("it is JSON");
    fs::write(folder.join("other.json"), text).expect("it is written");
    let other = netsplit(folder, &["bench", "caspaxos", "--check", "other.json"]);
    let text = String::from_utf8_lossy(&other.stdout);
    assert_eq!(other.status.code(), Some(1), "{text}");
    assert!(text.contains(&name) && text.contains("(-50.0 %)"), "{text}");
    let wrong = netsplit(folder, &["bench", "--check", "nowhere.json"]);
    assert_eq!(wrong.status.code(), Some(3), "{wrong:?}");
}

#[test]
fn measured_latency_respects_lower_bound() {
    let results = committed();
    for mode in SHIPPED {
        let (load, lower_bound) = (mode.load(), mode.load().least);
        for (link, setting) in Parameter::Links.points(load) {
            let (_, latency) = LINKS[setting.link];
            let lower_bound = CLIENT * u64::from(lower_bound.with_client)
                + latency * u64::from(lower_bound.among_servers)
                + FLUSH * u64::from(lower_bound.flushes);
            let figures = results.get(&matrix::name(mode, LoadLevel::Steady, &setting));
            let figures = figures.expect("`netsplit bench --out reports` has measured every mode");
            let measured = figures["latency p50 us"];
            assert!(
                measured >= lower_bound.as_nanos() / 1_000,
                "{} {link}: {measured} us",
                mode.name()
            );
        }
    }
}
