//! Experiments: `--option` and `--vary`, the files of figures, the sustainable rate, and its check against a baseline.
#![cfg(feature = "modes")]

use std::fs;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::full_size::quick_or_full;
use crate::outputs::netsplit;

/// Zone synchronisation as its manual describes it: a node sends 8 buffers of 76 sessions a second.
const DOCUMENTED: &str = r#"mode = "zone_sync"
nodes = 3
seeds = "0..1"
duration = "8s"

[options]
relay = false
refill = false
per_peer_progress = false
digests = false
anti_entropy_interval = "0s"
unit = "1us"
sticky.capacity = 200000

[network]
latency = "200us..500us"
client_latency = "50us..100us"

[workload]
clients = 30
rate = "1000/s"
keys = 100000
value = "24B"
mix = { visit = 1 }
"#;

const FAILOVER: &str = r#"# The leader crashes.
mode = "raft"
nodes = 3
seeds = "0..3"
duration = "5s"

[workload]
clients = 4
rate = "50/s"
mix = { put = 1 }

[[fault]]
at = "2s"
for = "1s"
crash = "leader"
"#;

/// A folder with both scenarios.
struct Folder(TempDir);

impl Folder {
    fn new() -> Folder {
        let folder = Folder(tempfile::tempdir().expect("a folder"));
        folder.write("sync.toml", DOCUMENTED);
        folder.write("raft.toml", FAILOVER);
        folder
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.0.path().join(name), text).expect("it is written");
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).expect("it was written")
    }

    /// Standard output and standard error of a command that must have this exit code.
    #[track_caller]
    fn run(&self, line: &str, code: i32) -> (String, String) {
        let output = netsplit(self.0.path(), &Vec::from_iter(line.split_whitespace()));
        let [out, error] = [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
        assert_eq!(output.status.code(), Some(code), "{line}\n{out}{error}");
        (out.into_owned(), error.into_owned())
    }
}

fn lines(text: &str) -> Vec<Value> {
    let line = |line| serde_json::from_str(line).expect("each line is JSON");
    text.lines().map(line).collect()
}

fn number(value: &Value) -> f64 {
    value.as_f64().expect("a number")
}

#[test]
fn documented_zone_sync_sustains_608_sessions_a_second_and_node() {
    let nodes = quick_or_full("3", "3,5,10");
    let line = format!("bench sync.toml --vary nodes={nodes} --json");
    let cells = lines(&Folder::new().run(&line, 0).0);
    assert_eq!(cells.len(), nodes.split(',').count());
    for cell in cells {
        for rate in ["ok_per_s", "replicated_per_s"] {
            let each = number(&cell[rate]) / number(&cell["varied"]["nodes"]);
            assert!((each / 608.0 - 1.0).abs() < 0.05, "{rate}: {each}");
        }
        assert_eq!(cell["ended_by"], "backlog");
    }
}

#[test]
fn search_stops_at_a_full_processor_and_names_what_it_leaves_out() {
    let line = "bench raft.toml --option cpu.message=1ms --json";
    let cell = &lines(&Folder::new().run(line, 0).0)[0];
    let limit = &cell["limits"][0];
    assert_eq!(limit["kind"], "processor");
    assert!(number(&limit["busy"]) > 0.8, "{cell}");
    // The leader receives and answers each request.
    assert!(
        (100.0..500.0).contains(&number(&cell["ok_per_s"])),
        "{cell}"
    );
    assert!(cell["notes"].to_string().contains("leaves out 1 fault"));
}

#[test]
fn check_fails_only_for_a_worse_figure_or_a_missing_case() {
    let folder = Folder::new();
    let bench = "bench raft.toml --option cpu.message";
    folder.run(&format!("{bench}=2ms --json base.json"), 0);
    let check = |rest: &str, code| folder.run(&format!("{bench}={rest} --check base.json"), code);
    assert_eq!(check("2ms", 0).0, "1 case: as in the baseline\n");
    assert!(check("1ms", 0).0.contains("| better |"));
    let (worse, _) = check("3ms", 1);
    let row = worse.lines().find(|it| it.starts_with("| `raft` | ok/s |"));
    assert!(row.is_some_and(|it| it.contains("**worse**")), "{worse}");
    check("3ms --tolerance 300%", 0);
    let (missing, _) = check("2ms --vary nodes=5", 1);
    assert!(missing.contains("not in the baseline") && missing.contains("not measured"));
    assert!(
        check("2ms --json base.json", 3)
            .1
            .contains("would overwrite")
    );
    assert!(check("2ms --tolerance 0.05", 3).1.contains("such as 5%"));
    folder.write("base.json", "{}");
    assert!(check("2ms", 3).1.contains("base.json:1"));
}

#[test]
fn gate_compares_times_at_the_rate_and_within_the_bound_of_the_baseline() {
    let folder = Folder::new();
    let bench = "bench raft.toml --option cpu.message=1ms --option disk.flush";
    folder.run(&format!("{bench}=1ms --slo p99=200ms --json base.json"), 0);
    let (slower, _) = folder.run(&format!("{bench}=10ms --check base.json"), 1);
    assert!(
        slower
            .lines()
            .any(|it| it.contains("| response ms |") && it.contains("**worse**")),
        "{slower}"
    );
    let (_, error) = folder.run(&format!("{bench}=1ms --slo p99=1s --check base.json"), 3);
    assert!(error.contains("p99=200ms,lag=2s"), "{error}");
    folder.write("old.json", r#"{"scenario":"raft","varied":{},"offered_per_s":50,"ok_per_s":50,"latency_ms":{"p50":20}}"#);
    assert!(
        folder
            .run(&format!("{bench}=1ms --check old.json"), 0)
            .0
            .contains("has no bound")
    );
    assert!(
        folder
            .run("bench raft.toml --slo p95=1s", 3)
            .1
            .contains("p99=50ms,lag=1s")
    );
}

#[test]
fn search_keeps_a_lasting_fault_and_moves_two_keys_together() {
    let folder = Folder::new();
    let text = "mode = 'raft'\nnodes = 3\nseeds = '0..1'\nduration = '2s'\ncpu.message = '1ms'\n\
        workload = { clients = 3, rate = '50/s', keys = 100, mix = { put = 1 } }\n\
        fault = [{ at = '0s', for = '2s', slow_cpu = { on = 'all', factor = 2 } }]";
    folder.write("slow.toml", text);
    let line = "bench slow.toml --vary fault.0.slow_cpu.factor+workload.keys=2+100,4+200 --slo p99=300ms --json";
    let cells = lines(&folder.run(line, 0).0);
    let [fast, slow] = [0, 1].map(|it| number(&cells[it]["ok_per_s"]));
    // More than twice, since heartbeats take their time at any rate, and more writes share a message at a higher one.
    assert!(cells.len() == 2 && fast > 2.0 * slow, "{cells:?}");
    assert!(number(&cells[1]["limits"][0]["busy"]) > 0.9, "{cells:?}");
    assert!(
        number(&cells[0]["peak_per_s"]) >= fast && number(&cells[0]["cost"]["flushes"]) > 2.0,
        "{cells:?}"
    );
}

#[test]
fn request_that_is_lost_counts_although_its_timeout_outlasts_the_probe() {
    let folder = Folder::new();
    let text = "mode = 'sibling_quorum'\nnodes = { managing = 3, controllers = 3 }\nseeds = '0..1'\nduration = '2s'\n\
        cpu.message = '110us'\nnetwork = { latency = '100us', loss = 0.01 }\n\
        workload = { clients = 3, rate = '50/s', keys = 1000, mix = { put = 1 } }";
    folder.write("lossy.toml", text);
    let cell = &lines(&folder.run("bench lossy.toml --json", 0).0)[0];
    // Two of a hundred requests wait for a timeout of 2 s, at any rate.
    assert!(
        number(&cell["ok_per_s"]) == 0.0 && cell["ended_by"] == "latency",
        "{cell}"
    );
}

#[test]
fn matrix_has_a_line_for_each_cell_with_median_and_spread() {
    let line = "run raft.toml --vary nodes=3,5 --vary election=150ms..300ms,1s..2s --option fault.0.at=3s --json";
    let (out, table) = Folder::new().run(line, 0);
    let cells = lines(&out);
    assert_eq!((cells.len(), table.matches(" pass ").count()), (4, 4));
    let varied = json!({ "nodes": 5, "options.election": "150ms..300ms" });
    assert_eq!(cells[2]["varied"], varied);
    assert!(number(&cells[0]["outage_ms"]) * 2.0 < number(&cells[1]["outage_ms"]));
    let (median, range) = (
        &cells[0]["latency_ms"]["p50"],
        &cells[0]["spread"]["latency_ms"]["p50"],
    );
    assert!(number(&range[0]) < number(median) && number(median) < number(&range[1]));
}

#[test]
fn run_and_replay_show_a_backlog_that_acknowledgements_hide() {
    let folder = Folder::new();
    let overload =
        "sync.toml --option buffers=1 --option workload.rate=600/s --option workload.keys=3000";
    let (out, text) = folder.run(&format!("run {overload} --json"), 0);
    let cell = &lines(&out)[0];
    assert!(number(&cell["replicated_per_s"]) * 2.0 < number(&cell["ok_per_s"]));
    let backlog = format!("backlog up to {:.0}", number(&cell["backlog"]));
    assert!(text.contains(&backlog), "{text}");
    let (replayed, _) = folder.run(&format!("replay {overload}"), 0);
    assert!(replayed.contains(&backlog), "{replayed}");
}

#[test]
fn failing_cell_is_replayed_and_shrunk_with_its_workload() {
    let folder = Folder::new();
    let line = "run raft.toml --option expect.rate=35/s --vary election=150ms..300ms,1s..2s";
    let (out, _) = folder.run(line, 1);
    let (_, command) = out.split_once("replay: netsplit ").expect("one cell fails");
    let (command, _) = command.split_once(" --trace").expect("it is a command");
    assert!(command.contains("--option 'election=1s..2s'"), "{command}");
    let command = &command.replace('\'', "");
    assert!(folder.run(command, 1).0.contains("VIOLATED rate"));
    folder.run(
        &(command.replacen("replay", "shrink", 1) + " --out small.toml"),
        0,
    );
    let small = folder.read("small.toml");
    for kept in ["clients = 4", "\"50/s\"", "duration = \"5s\"", "1s..2s"] {
        assert!(small.contains(kept), "{kept}: {small}");
    }
    folder.run("run small.toml", 1);
}

#[test]
fn bad_setting_is_named_before_anything_runs() {
    let folder = Folder::new();
    let many = |key| format!("--vary {key}=1,2,3,4,5,6,7,8,9,10,11");
    let matrix = ["nodes", "workload.keys", "workload.clients"].map(many);
    for (flags, expected) in [
        ("--vary nodes=3,0", "--vary 'nodes=0': 0 nodes"),
        ("--option electon=1s", "did you mean `election`?"),
        (
            "--option nodes=5 --vary heartbeat=30ms,soon",
            "error: --vary 'heartbeat=soon'",
        ),
        ("--option netwrk.loss=0.1", "did you mean `network`"),
        ("--vary nodes", "write KEY=A,B,C"),
        ("--vary nodes=3,,5", "a value is empty"),
        ("--vary nodes=3,3", "`3` is there twice"),
        ("--vary zones=[a,b", "a closing `]` is missing"),
        ("--option nodes.data=3", "`nodes` is 3"),
        ("--option fault.1.for=1s", "`fault` has 1 entry"),
        ("--option nodes=3 --vary nodes=5,7", "set the same key"),
        ("--json --csv", "standard output"),
        ("--json raft.toml", "would overwrite"),
        (&matrix.join(" "), "at most 1000"),
    ] {
        let (out, error) = folder.run(&format!("run raft.toml {flags}"), 3);
        assert!(
            out.is_empty() && error.contains(expected),
            "{flags}: {error}"
        );
    }
    let (_, error) = folder.run("bench raft.toml --vary duration=5s,9s", 3);
    assert!(error.contains("has no effect on `bench`"), "{error}");
    assert!(
        folder
            .run("bench raft --json", 3)
            .1
            .contains("scenario file")
    );
}

#[test]
fn text_stays_text_in_csv_and_html() {
    let folder = Folder::new();
    folder.write("=a&b.toml", FAILOVER);
    let line = "run =a&b.toml --vary seeds=0..1,1..2 --csv a.csv --html a.html";
    folder.run(line, 0);
    let csv = folder.read("a.csv");
    assert!(csv.contains("\r\n'=a&b,raft,'1..2,1,holds,"), "{csv}");
    let html = folder.read("a.html");
    assert!(html.contains("=a&amp;b") && !html.contains("a&b"), "{html}");
    assert_eq!(html.contains("<svg"), cfg!(feature = "plot"));
}
