//! The HTML timeline of a run: its content, and that text of a scenario cannot inject markup. `tracing_is_passive.rs` tests
//! that recording a timeline does not change the run.
#![cfg(feature = "modes")]

use netsplit::{Span, Time};
use netsplit_report::{TimeRange, timeline};
use netsplit_sim::Source;
use netsplit_testbed::run::{Measures, Run, RunOptions};
use netsplit_testbed::world::runtime::Backend;
use serde_json::Value;

use crate::common::shipped_source;
use crate::trace_util::shipped_mode;

/// Start and end of a page's data.
const DATA: [&str; 2] = [r#"<script id="run" type="application/json">"#, "</script>"];

/// A shipped scenario whose first seed fails.
const FAILS: &str = "scenarios/must_fail/raft/loses_append_flush.toml";

fn page(source: &Source) -> (Run, String) {
    let scenario = shipped_mode("raft")
        .read(source)
        .unwrap_or_else(|problem| panic!("{problem}"));
    timeline::of(&*scenario, 0, "netsplit")
}

/// Data of a page's script.
fn data(page: &str) -> Value {
    let (_, rest) = page.split_once(DATA[0]).expect("the page has data");
    let (data, _) = rest.split_once(DATA[1]).expect("the data ends");
    serde_json::from_str(data).expect("it is JSON")
}

#[test]
fn page_shows_violation_and_is_deterministic() {
    let source = shipped_source(FAILS);
    let (run, page) = page(&source);
    let data = data(&page);
    let violation = &data["violations"][0];
    assert_eq!(violation["name"], "committed_is_durable");
    assert_eq!(violation["evidence"], run.violations[0].text().as_str());
    let command = format!("netsplit replay {} --seed 0 --trace", source.path);
    assert_eq!(data["command"], command.as_str());
    assert!(self::page(&source).1 == page, "the same bytes");
    let states = data["explanation"].to_string().len();
    assert!(page.len() - states < 200_000, "{} bytes", page.len());
    assert!(states < 200_000, "{states} bytes");
}

#[test]
fn fault_outside_of_a_core_lasts_until_the_run_ends() {
    let text = "mode = 'raft'\nnodes = 3\nseeds = '0..1'\nduration = '1s'\nheal = 'core'\n\
                workload = { clients = 1, rate = '5/s', mix = { put = 1 } }";
    let data = data(&page(&Source::new("core.toml", text)).1);
    let part = &data["faults"][1]["parts"][0];
    assert_eq!(part["from"], 1_000_000);
    assert_eq!(part["until"], data["ended"]);
}

#[test]
fn clogged_message_is_shown_once_and_arrives_unless_the_queue_is_full() {
    for (queue, overflows) in [("1MiB", false), ("1KiB", true)] {
        let text = format!(
            "mode = 'raft'\nnodes = 3\nseeds = '0..1'\nduration = '4s'\n\
             network = {{ bandwidth = '1Gbit/s', queue = '{queue}' }}\n\
             workload = {{ clients = 1, rate = '5/s', mix = {{ put = 1 }} }}\n\
             fault = [{{ at = '1s', for = '2s', clog = {{ from = 'all', to = 'all' }} }}]"
        );
        let (run, page) = page(&Source::new("clog.toml", text));
        let data = data(&page);
        let messages = data["messages"].as_array().unwrap();
        assert_eq!(messages.len() as u64, run.messages);
        let arrives = |message: &Value| message[3].is_u64();
        assert_eq!(messages.iter().all(arrives), !overflows, "{queue}");
    }
}

#[test]
fn script_reads_only_fields_that_the_data_has() {
    let (_, page) = page(&shipped_source(FAILS));
    let data = data(&page);
    let (_, script) = page.split_once("<script>").unwrap();
    let tails = script.split("run.").skip(1);
    let fields =
        tails.filter_map(|tail| tail.split(|c: char| !c.is_alphabetic() && c != '_').next());
    // Only the pages of a comparison have these.
    let of_comparison = ["", "differs", "shared_kinds", "compared"];
    for field in fields.filter(|field| !of_comparison.contains(field)) {
        assert!(data.get(field).is_some(), "{field}");
    }
}

#[test]
fn page_contains_all_messages_and_operations() {
    let (run, page) = page(&shipped_source("scenarios/raft/quiet.toml"));
    let data = data(&page);
    let all = |name: &str| data[name].as_array().expect("a list").clone();
    let nodes = all("nodes").len() as u64;
    let messages = all("messages");
    assert_eq!(messages.len() as u64, run.messages);
    for message in &messages {
        let [from, to] = [1, 2].map(|end| message[end].as_u64().expect("a node"));
        assert!(from < nodes && to < nodes && from != to, "{message}");
        assert!(message[3].is_u64(), "it arrives: {message}");
    }
    let operations = all("operations");
    let ok = |operation: &&Value| {
        let outcome = operation[4][1].as_str();
        outcome.is_some_and(|outcome| outcome.starts_with("ok "))
    };
    assert_eq!(operations.iter().filter(ok).count(), run.ok);
    let leads = |state: &Value| state[4] == "leader" && state[5].as_u64() > Some(0);
    assert!(all("states").iter().any(leads), "there is a leader");
}

#[test]
fn page_of_range_holds_its_messages_and_counts_the_others() {
    let source = shipped_source("scenarios/raft/quiet.toml");
    let scenario = shipped_mode("raft").read(&source).expect("it is sound");
    let [from, until] = [500, 900].map(|at| Some(Time::ZERO + Span::millis(at)));
    let (run, page) = timeline::of_range(&*scenario, 0, "netsplit", TimeRange { from, until });
    let data = data(&page);
    assert_eq!(data["chosen"], serde_json::json!([500_000, 900_000]));
    assert_eq!(data["kept"], serde_json::json!([[500_000, 900_000]]));
    let messages = data["messages"].as_array().expect("a list");
    let sent = |message: &Value| message[0].as_u64().expect("a time");
    assert!(
        messages
            .iter()
            .all(|message| (500_000..=900_000).contains(&sent(message)))
    );
    let counts = data["outline"]["sent"].as_array().expect("a list");
    let counts = counts
        .iter()
        .flat_map(|node| node.as_array().expect("a list"));
    let counted: u64 = counts.filter_map(Value::as_u64).sum();
    assert!(!messages.is_empty() && counted > 0);
    assert_eq!(messages.len() as u64 + counted, run.messages);
}

#[test]
fn comparison_shows_failing_and_nearest_passing_run() {
    let source = shipped_source(FAILS);
    let fails = shipped_mode("raft").read(&source).expect("it is sound");
    let mut passing = source.clone();
    passing.text = source.text.replace("bug = \"loses_append_flush\"", "");
    let passing = shipped_mode("raft").read(&passing).expect("it is sound");
    let (run, page) = timeline::beside(
        [&*fails, &*passing],
        "the injected bug",
        0,
        "netsplit",
        TimeRange::default(),
    );
    assert_eq!(run.violations[0].broken, "committed_is_durable");
    let (_, rest) = page
        .split_once(r#"<script id="pages" type="application/json">"#)
        .expect("it has data");
    let (pages, _) = rest.split_once(DATA[1]).expect("the data ends");
    let pages: Vec<String> = serde_json::from_str(pages).expect("it is JSON");
    let [fails, holds] = [0, 1].map(|place| data(&pages[place]));
    assert_eq!(
        (&fails["verdict"], &holds["verdict"]),
        (&"fail".into(), &"pass".into())
    );
    assert!(
        fails["differs"].is_u64() && fails["differs"] == holds["differs"],
        "{}",
        fails["differs"]
    );
    assert!(fails["command"].is_string() && holds["command"].is_null());
    assert_eq!(holds["title"], "the same without the injected bug");
    assert!(fails["shared_kinds"][0].is_string());
    assert_eq!(fails["shared_kinds"], holds["shared_kinds"]);
}

/// Numbers of a list.
fn numbers(list: &Value) -> Vec<u64> {
    serde_json::from_value(list.clone()).expect("a list of numbers")
}

/// Points of the series with one outcome: time, duration, and the number of points that each stands for.
fn points(scatter: &Value, outcome: &str) -> Vec<(u64, Option<u64>, usize)> {
    let series = scatter["series"].as_array().expect("a list").iter();
    let series = series.filter(|series| series["outcome"] == outcome);
    let points = |series: &Value| -> Vec<_> {
        serde_json::from_value(series["points"].clone()).expect("a list of points")
    };
    series.flat_map(points).collect()
}

/// A follower of three servers is down from 1s to 2s.
const FOLLOWER_DOWN: &str = "mode = 'raft'\nnodes = 3\nseeds = '0..1'\nduration = '3s'\n\
    workload = { clients = 2, rate = '40/s', mix = { put = 1, get = 1 } }\n\
    fault = [{ at = '1s', for = '1s', crash = 'follower' }]";

#[test]
fn plots_have_a_point_for_each_operation_of_the_timeline() {
    let (run, page) = page(&Source::new("down.toml", FOLLOWER_DOWN));
    let data = data(&page);
    let plots = &data["plots"];
    let mut plotted = points(&plots["latency"], "ok");
    plotted.sort_unstable();
    let operations = data["operations"].as_array().expect("a list").iter();
    let is_ok = |it: &&Value| it[4][1].as_str().is_some_and(|it| it.starts_with("ok "));
    let times = |it: &Value| [&it[2], &it[4][0]].map(|at| at.as_u64().expect("a time"));
    let mut listed: Vec<[u64; 2]> = operations.filter(is_ok).map(times).collect();
    listed.sort_unstable();
    assert!(run.ok > 50 && plots["latency"]["cell"].is_null());
    assert_eq!((plotted.len(), listed.len()), (run.ok, run.ok));
    for ((at, took, count), [from, until]) in plotted.into_iter().zip(listed) {
        assert_eq!((at, count), (from, 1));
        // Both are rounded to microseconds.
        assert!(took.expect("it ended").abs_diff(until - from) <= 1, "{at}");
    }
    assert_eq!(numbers(&plots["ok"]).iter().sum::<u64>(), run.ok as u64);
}

#[test]
fn lag_and_backlog_grow_while_a_replica_is_down() {
    let source = Source::new("down.toml", FOLLOWER_DOWN);
    let data = data(&page(&source).1);
    let replication = &data["plots"]["replication"];
    let step = data["plots"]["step"].as_u64().expect("a length");
    let down = (1_100_000 / step) as usize..(2_000_000 / step) as usize;
    let [replicated, backlog] = ["replicated", "backlog"].map(|it| numbers(&replication[it]));
    assert!(replicated[down.clone()].iter().all(|count| *count == 0));
    assert!(backlog[down.clone()].is_sorted() && backlog[down.start] < backlog[down.end - 1]);
    let lags = points(&replication["lag"], "replicated");
    for (at, lag, _) in lags.iter().filter(|it| it.0 >= 1_000_000) {
        assert!(at + lag.expect("it arrived") >= 2_000_000, "{at}");
    }
    let scenario = shipped_mode("raft").read(&source).expect("it is sound");
    let options = RunOptions::on(Backend::Plain).measuring(Measures::Performance);
    let measured = scenario.run_with(0, options).performance;
    let measured = measured.expect("it is measured");
    let largest = backlog.iter().max().map(|most| *most as usize);
    assert_eq!(largest, measured.largest_backlog());
    assert_eq!(Some(lags.len()), measured.acknowledged());
    assert_eq!(replicated.iter().sum::<u64>(), lags.len() as u64);
}

#[test]
fn page_opens_on_plots_unless_it_has_a_violation_or_a_range() {
    let passes = Source::new("down.toml", FOLLOWER_DOWN);
    assert_eq!(data(&page(&passes).1)["opens_on_plots"], true);
    let fails = data(&page(&shipped_source(FAILS)).1);
    assert_eq!(fails["opens_on_plots"], false);
    assert!(!points(&fails["plots"]["latency"], "open").is_empty());
    let range = TimeRange {
        from: Some(Time::ZERO + Span::millis(500)),
        until: None,
    };
    let scenario = shipped_mode("raft").read(&passes).expect("it is sound");
    let (_, part) = timeline::of_range(&*scenario, 0, "netsplit", range);
    assert_eq!(data(&part)["opens_on_plots"], false);
}

#[test]
fn page_escapes_scenario_text() {
    let story = "</script><script>alert(1)</script><!-- {style} {script} {data}";
    let mut source = shipped_source(FAILS);
    source.text = format!("# {story}\n{}", source.text);
    source.path = format!("{story}.toml");
    let page = page(&source).1;
    assert!(!page.contains("<script>alert"), "it is escaped");
    assert_eq!(page.matches("<script").count(), 2);
    assert_eq!(page.matches("</script").count(), 2);
    let scenario = data(&page)["scenario"].clone();
    assert_eq!(scenario, source.text.as_str());
}

#[test]
fn page_script_loads_nothing_and_inserts_text_only() {
    let page = page(&shipped_source(FAILS)).1;
    for word in [
        "innerHTML",
        "insertAdjacent",
        "document.write",
        "eval(",
        "http://",
        "https://",
        "src=",
    ] {
        assert!(!page.contains(word), "{word}");
    }
}
