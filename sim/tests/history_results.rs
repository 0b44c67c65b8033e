//! `netsplit check` on several histories, and its results as JSON and as a page.
#![cfg(feature = "modes")]

use std::fmt::Write as _;
use std::fs;

use insta::assert_snapshot;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::external_histories::netsplit;

const VALID: &str = "\
{:process 0, :type :invoke, :f :write, :value 1}
{:process 0, :type :ok, :f :write, :value 1}
{:process 1, :type :invoke, :f :read, :value nil}
{:process 1, :type :ok, :f :read, :value 1}
";

const LOST_WRITE: &str = "\
{:process 0, :type :invoke, :f :write, :value 1}
{:process 0, :type :ok, :f :write, :value 1}
{:process 1, :type :invoke, :f :read, :value nil}
{:process 1, :type :ok, :f :read, :value nil}
";

const UNANSWERED: &str = "{:process 0, :type :invoke, :f :write, :value 1}\n";

const MISSPELLED: &str = "{:process 0, :type :invokes, :f :write, :value 1}\n";

/// Each transaction misses the append of the other.
const WRITE_SKEW: &str = "\
{:process 0, :type :invoke, :f :txn, :value [[:r :x nil] [:append :y 1]]}
{:process 1, :type :invoke, :f :txn, :value [[:r :y nil] [:append :x 2]]}
{:process 0, :type :ok, :f :txn, :value [[:r :x []] [:append :y 1]]}
{:process 1, :type :ok, :f :txn, :value [[:r :y []] [:append :x 2]]}
";

/// The last read is stale: a violation of `counter`, and none of `g-counter`, which judges final reads.
const STALE_COUNTER: &str = "\
{:process 0, :type :invoke, :f :add, :value 2}
{:process 0, :type :ok, :f :add, :value 2}
{:process 1, :type :invoke, :f :read, :value nil}
{:process 1, :type :ok, :f :read, :value 0}
{:process 1, :type :invoke, :f :read, :value nil, :final? true}
{:process 1, :type :ok, :f :read, :value 2, :final? true}
";

/// A folder with files.
struct Folder(TempDir);

impl Folder {
    fn with(files: &[(&str, &str)]) -> Folder {
        let folder = tempfile::tempdir().expect("a folder for histories");
        for (name, text) in files {
            let path = folder.path().join(name);
            fs::create_dir_all(path.with_file_name("")).expect("the folder is made");
            fs::write(path, text).expect("the file is written");
        }
        Folder(folder)
    }

    /// Output and exit code of `netsplit check` with these words.
    fn check(&self, words: &str) -> (String, i32) {
        let args = Vec::from_iter(["check"].into_iter().chain(words.split(' ')));
        let (said, code) = netsplit(self.0.path(), &args);
        (said, code.expect("an exit code"))
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).expect("the file is there")
    }

    fn json(&self, words: &str) -> Vec<Value> {
        self.check(&format!("{words} --json results.jsonl"));
        let parse = |line| serde_json::from_str(line).expect("a line of JSON");
        self.read("results.jsonl").lines().map(parse).collect()
    }

    fn files(&self, words: &str) -> Vec<String> {
        let name = |it: &Value| it["file"].as_str().expect("a name").replace('\\', "/");
        self.json(words).iter().map(name).collect()
    }

    fn page(&self, words: &str) -> String {
        self.check(&format!("{words} --html page.html"));
        self.read("page.html")
    }
}

fn one_of_each() -> Folder {
    Folder::with(&[
        ("bad.edn", MISSPELLED),
        ("lost.edn", LOST_WRITE),
        ("open.edn", UNANSWERED),
        ("valid.edn", VALID),
    ])
}

#[test]
fn list_has_a_line_for_each_file_and_details_of_those_that_fail() {
    let (said, _) = one_of_each().check("-m register bad.edn lost.edn open.edn valid.edn");
    let list = Vec::from_iter(said.lines().take(4)).join("\n");
    assert_snapshot!(list, @"
    INVALID   bad.edn    line 1: `invokes` is not a type of event; known: invoke, ok, fail, info
    VIOLATED  lost.edn   register, 2 operations: not-linearizable
    UNKNOWN   open.edn   register, 1 operation: no operation completed, so nothing was checked
    holds     valid.edn  register, 2 operations: linearizable
    ");
    assert!(said.contains("bad.edn:1:20"), "{said}");
    assert!(said.contains("no order of the operations"), "{said}");
    let counts = "\n4 histories: 1 valid, 1 violated, 1 unknown, 1 with invalid input\n";
    assert!(said.ends_with(counts), "{said}");
}

#[test]
fn worst_result_gives_the_exit_code() {
    let folder = one_of_each();
    for (files, code) in [
        ("valid.edn valid.edn", 0),
        ("open.edn valid.edn", 2),
        ("open.edn bad.edn", 3),
        ("valid.edn missing.edn", 3),
        ("bad.edn lost.edn open.edn", 1),
    ] {
        assert_eq!(
            folder.check(&format!("-m register {files}")).1,
            code,
            "{files}"
        );
    }
    assert_eq!(Folder::with(&[("notes.md", "")]).check(".").1, 3);
}

#[test]
fn store_has_one_history_for_each_run() {
    let folder = Folder::with(&[
        ("store/lin-kv/1/history.edn", VALID),
        ("store/lin-kv/1/history.txt", "0 :invoke :write 1\n"),
        ("store/lin-kv/1/results.edn", "{:valid? true}"),
        ("store/lin-kv/1/independent/0/history.edn", VALID),
        ("store/lin-kv/1/node-logs/n0.log", "started"),
        ("store/lin-kv/2/history.txt", "0 :invoke :write 1\n"),
        ("store/lin-kv/3/jepsen.log", "crashed"),
        ("store/latest/history.edn", VALID),
    ]);
    #[cfg(unix)]
    std::os::unix::fs::symlink("lin-kv/2", folder.0.path().join("store/current")).unwrap();
    let runs = ["store/lin-kv/1/history.edn", "store/lin-kv/2/history.txt"];
    assert_eq!(folder.files("store"), runs);
    assert_eq!(folder.files("store store/lin-kv/1"), runs);
    assert!(folder.check("store").0.contains("3 is skipped"));
    assert_eq!(folder.files("store/latest"), ["store/latest/history.edn"]);
}

#[test]
fn plain_folder_has_all_its_histories_and_no_earlier_results() {
    let folder = Folder::with(&[
        ("history.edn", VALID),
        ("more/b.log", VALID),
        ("other.edn", VALID),
        ("README.txt", "Histories"),
        ("._other.edn", "attributes"),
    ]);
    for _ in 0..2 {
        assert_eq!(
            folder.files("-m register ."),
            ["./history.edn", "./more/b.log", "./other.edn"]
        );
    }
}

#[test]
fn clients_of_etcd_are_one_history() {
    let put = r#"{"ClientId":1,"Input":{"Op":"put","Key":"k","Value":3},"Call":1,"Output":{},"Return":2}"#;
    let get =
        r#"{"ClientId":2,"Input":{"Op":"get","Key":"k"},"Call":3,"Output":{"Value":3},"Return":4}"#;
    let folder = Folder::with(&[
        ("run/client-1/operations.json", put),
        ("run/client-2/operations.json", get),
        ("run/client-2/watch.json", "{}"),
    ]);
    for paths in [
        "run",
        "run/client-1/operations.json run/client-2/operations.json",
    ] {
        let (said, code) = folder.check(&format!("-m kv {paths}"));
        assert!(
            code == 0 && said.contains("2 operations by 2 processes"),
            "{said}"
        );
    }
}

#[test]
fn workload_in_the_path_chooses_among_models_that_fit() {
    let folder = Folder::with(&[
        ("store/g-counter/1/history.edn", STALE_COUNTER),
        ("store/pn-counter/1/history.edn", STALE_COUNTER),
    ]);
    let results = folder.json("store");
    let results = Vec::from_iter(results.iter().map(|it| json!([it["model"], it["valid?"]])));
    assert_eq!(
        results,
        [json!(["g-counter", true]), json!(["pn-counter", true])]
    );
    assert_eq!(folder.check("store -m counter").1, 1);
}

#[test]
fn store_names_the_models_of_its_tests_and_a_flag_replaces_them() {
    let scenario = "mode = 'program'\n[options]\nworkload = 'txn-list-append'\nconsistency_models = ['read-atomic']";
    let folder = Folder::with(&[
        ("store/a/1/history.edn", WRITE_SKEW),
        ("store/a/1/scenario.toml", scenario),
        ("store/b/1/history.edn", WRITE_SKEW),
        ("store/b/1/jepsen.log", " :consistency-models [:PL-SI]\n"),
    ]);
    let results = folder.json("store");
    let results = Vec::from_iter(
        results
            .iter()
            .map(|it| json!([it["guarantee"], it["valid?"]])),
    );
    let expected = ["read-atomic", "snapshot-isolation"].map(|it| json!([it, true]));
    assert_eq!(results, expected);
    assert_eq!(folder.check("store/a/1 -c serializable").1, 1);
}

#[test]
fn flag_must_apply_to_some_history() {
    let folder = Folder::with(&[("skew.edn", WRITE_SKEW), ("valid.edn", VALID)]);
    for (words, code) in [
        (". -c read-atomic", 0),
        (". -c read-atomic --linearizable", 3),
        ("valid.edn -c read-atomic", 3),
    ] {
        assert_eq!(folder.check(words).1, code, "{words}");
    }
}

#[test]
fn partial_verdict_says_so_in_every_output() {
    let registers = WRITE_SKEW.replace(":append", ":w").replace("[]", "nil");
    let folder = Folder::with(&[("a.edn", &registers), ("b.edn", &registers)]);
    let (one, list) = ("a.edn -c PL-SI", ". -c PL-SI");
    for text in [folder.check(one).0, folder.check(list).0, folder.page(one)] {
        assert!(
            text.contains("in part: snapshot-isolation; not checked"),
            "{text}"
        );
    }
    assert!(folder.json(one)[0]["not-checked"][0].is_string());
}

#[test]
fn json_has_the_verdict_and_the_cycle() {
    let verdicts = one_of_each().json("-m register .");
    let verdicts = Value::from_iter(verdicts.iter().map(|it| it["valid?"].clone()));
    assert_eq!(verdicts, json!(["error", false, "unknown", true]));

    let folder = Folder::with(&[("skew.edn", WRITE_SKEW)]);
    assert_eq!(
        folder
            .check("skew.edn -c read-committed,snapshot-isolation")
            .1,
        0
    );
    assert_eq!(folder.check("skew.edn -c read-committed -a G2-item").1, 1);
    let result = &folder.json("skew.edn -c serializable")[0];
    assert_eq!(result["model"], "list-append");
    assert_eq!(result["anomaly-types"], json!(["G2-item"]));
    assert_eq!(result["not"], json!(["repeatable-read"]));
    let example = &result["anomalies"]["G2-item"];
    let column = |list: &str, key: &str| {
        Value::from_iter(
            example[list]
                .as_array()
                .unwrap()
                .iter()
                .map(|it| it[key].clone()),
        )
    };
    assert_eq!(column("cycle", "type"), json!(["rw", "rw"]));
    assert_eq!(column("cycle", "from"), column("operations", "index"));
    assert_eq!(column("operations", "end-line"), json!([3, 4]));
}

#[test]
fn report_does_not_replace_a_history() {
    let folder = one_of_each();
    for flag in ["--json", "--html"] {
        let (said, code) = folder.check(&format!("{flag} lost.edn valid.edn"));
        assert!(code == 3 && said.contains("holds a history"), "{said}");
        assert_eq!(folder.read("lost.edn"), LOST_WRITE);
    }
}

#[test]
fn page_shows_the_cycle_and_keeps_text_as_text() {
    let history = WRITE_SKEW.replace(":x", "\"<script>&\"");
    let page = Folder::with(&[("a&b.edn", &history)]).page("a&b.edn");
    assert_eq!(page.matches("class=\"op ok accused\"").count(), 2);
    assert_eq!(page.matches("<g class=\"rw\">").count(), 2);
    assert!(page.contains("Latency by position"));
    assert!(page.contains("&lt;script&gt;&amp;") && page.contains("a&amp;b.edn"));
    assert!(!page.contains("<script") && !page.contains("://"));
}

#[test]
fn page_of_several_histories_has_details_of_those_that_fail() {
    let page = one_of_each().page("-m register .");
    assert_eq!(page.matches("class=\"tag ").count(), 4);
    assert_eq!(page.matches("<section").count(), 3);
}

#[test]
fn page_of_a_long_history_is_small() {
    let mut history = String::new();
    for id in 0..30_000_u64 {
        let (start, end) = (id * 1_000_000, id * 1_000_000 + 1 + id * 7919 % 900_000);
        let (event, id) = ("{:process 0, :f :generate", id % 29_999);
        writeln!(
            history,
            "{event}, :type :invoke, :value nil, :time {start}}}"
        )
        .unwrap();
        writeln!(history, "{event}, :type :ok, :value {id}, :time {end}}}").unwrap();
    }
    let page = Folder::with(&[("ids.edn", &history)]).page("ids.edn");
    assert!(page.contains("Latency over time") && page.contains(" not shown"));
    assert!(page.len() < 100_000, "{}", page.len());
}
