//! Ready guarantees for sets, counters and transactions, and checkers of a mode's own.

mod store;

use netsplit::custom_guarantee::Position;
use netsplit::kv::{Key, Value};
use netsplit::{ClientHistory, ClientOperation, NodeId, OpId, Outcome, Time};
use netsplit_search::shrink::Shrinker;
use netsplit_sim::{AnyMode, Source, assert_scenario};
use netsplit_testbed::run::{Run, Summary, Verdict};
use netsplit_testbed::world::runtime::Backend;
use netsplit_workloads::typed::transactions::{self, Isolation, Step};

use self::store::{Request, Response, Store};

const POWER_LOSS: &str = "fault = [{ at = '1s', for = '100ms', power_loss = 'all' }]";
const HARSH: &str = "network = { loss = 0.1 }\n\
    fault = [{ at = '500ms', every = '600ms', for = '300ms', power_loss = 'any' }, \
             { at = '300ms', every = '400ms', for = '100ms', crash = 'c1' }]";

fn source(options: &str, rest: &str) -> Source {
    let text = format!(
        "mode = 'store'\nnodes = 3\nseeds = '0..6'\nduration = '2s'\noptions = {{ {options} }}\n\
         workload = {{ clients = 4, rate = '100/s', keys = 4, mix = {{ read = 2, add = 1, other = 1 }} }}\n{rest}"
    );
    Source::new("store.toml", text)
}

fn runs(options: &str, rest: &str) -> (Vec<Run>, Summary) {
    let scenario = Store.read(&source(options, rest)).expect("it is valid");
    let runs = scenario
        .seeds()
        .map(|it| scenario.run(it, Backend::Default));
    let runs: Vec<Run> = runs.collect();
    let summary = Summary::of(&*scenario, &runs, true);
    (runs, summary)
}

#[track_caller]
fn assert_holds(options: &str, rest: &str) {
    for run in runs(options, rest).0 {
        assert_eq!((run.violations, run.unknown), (vec![], vec![]), "{options}");
        assert!(run.tested.guarantees[0].judged > 0, "{options}");
    }
}

/// Asserts that every seed violates this guarantee alone, with these words in the evidence.
#[track_caller]
fn assert_violates(options: &str, rest: &str, guarantee: &str, words: &str) -> Vec<Run> {
    let (runs, _) = runs(options, rest);
    for run in &runs {
        let [violation] = &run.violations[..] else {
            panic!("{options}: {:?} {:?}", run.violations, run.unknown);
        };
        assert_eq!(violation.broken, guarantee, "{violation}");
        assert!(violation.text().contains(words), "{violation}");
    }
    runs
}

#[test]
fn correct_store_keeps_each_ready_guarantee() {
    for data in ["set", "counter", "lists", "registers"] {
        for faults in ["", POWER_LOSS, HARSH] {
            assert_holds(&format!("data = '{data}'"), faults);
        }
    }
}

#[test]
fn updates_that_all_replicas_lose_are_found() {
    for (data, guarantee) in [
        ("set", "eventual_set"),
        ("counter", "eventual_counter"),
        ("lists", "isolation"),
        ("registers", "isolation"),
    ] {
        let options = format!("data = '{data}', flaw = 'skips_writes'");
        assert_holds(&options, "");
        let often = "fault = [{ at = '300ms', every = '300ms', for = '10ms', power_loss = 'all' }]";
        assert_violates(&options, often, guarantee, "\n  #");
    }
}

#[test]
fn loss_on_keys_that_the_workload_has_left_behind_is_found() {
    let outage = "fault = [{ at = '300ms', for = '1s', power_loss = 'all' }]\n\
        load = [{ at = '0s', for = '300ms', rate = '1000/s' }]";
    for data in ["lists", "registers"] {
        let options = format!("data = '{data}', isolation = 'serializable'");
        assert_holds(&options, outage);
        assert_violates(
            &format!("{options}, flaw = 'skips_writes'"),
            outage,
            "isolation",
            "",
        );
    }
}

#[test]
fn final_reads_find_replica_that_no_client_asks() {
    for data in ["set", "counter"] {
        let options = format!("data = '{data}', flaw = 'deaf_replica'");
        for run in assert_violates(&options, "", &format!("eventual_{data}"), " at n2 -> ") {
            assert!(run.violations[0].evidence.key.is_some(), "{data}");
        }
    }
}

#[test]
fn final_reads_leave_out_servers_that_stay_broken() {
    let (runs, _) = runs("flaw = 'deaf_replica'", "heal = 'core'");
    let is_broken = |run: &Run| {
        let mut faults = run.faults.iter().map(|it| &it.text);
        faults.any(|it| it.ends_with("for good") && it.contains("n2"))
    };
    assert!(runs.iter().any(is_broken));
    for run in &runs {
        let broken = Vec::from_iter(run.violations.iter().map(|it| it.broken));
        let expected = Vec::from_iter((!is_broken(run)).then_some("eventual_set"));
        assert_eq!(broken, expected, "{:?}", run.violations);
    }
}

#[test]
fn wrong_read_of_set_is_dated_at_its_response() {
    for (flaw, words) in [("invents", "v999999"), ("wrong_response", "does not fit")] {
        for run in assert_violates(&format!("flaw = '{flaw}'"), "", "eventual_set", words) {
            assert!(run.violations[0].at.as_nanos() < 500_000_000);
        }
    }
}

#[test]
fn isolation_level_decides_about_anomalies() {
    for data in ["lists", "registers"] {
        let stale = format!("data = '{data}', flaw = 'stale_reads'");
        assert_holds(&format!("{stale}, isolation = 'serializable'"), "");
        assert_violates(&stale, "", "isolation", "realtime");
        let lost = format!("data = '{data}', flaw = 'stale_updates'");
        let snapshots = format!("{lost}, isolation = 'snapshot-isolation'");
        assert_violates(&snapshots, "", "isolation", "rules out");
    }
}

#[test]
fn wrong_isolation_level_is_refused_with_the_right_ones() {
    let read = Store.read(&source("isolation = 'snapshot'", ""));
    let error = read.err().expect("it is refused").to_string();
    assert!(error.contains("snapshot-isolation"), "{error}");
    for level in [
        Isolation::READ_UNCOMMITTED,
        Isolation::READ_COMMITTED,
        Isolation::REPEATABLE_READ,
        Isolation::SNAPSHOT_ISOLATION,
        Isolation::SERIALIZABLE,
        Isolation::STRICT_SERIALIZABLE,
    ] {
        assert_eq!(level.to_string().parse(), Ok(level));
    }
}

#[test]
fn own_checker_is_expected_dated_and_shrunk() {
    let own = "own = 'small_sets'";
    for run in assert_violates(own, "", "own", "more than 5 elements\n  #") {
        assert!(run.violations[0].at.as_nanos() < 2_000_000_000);
    }
    assert_scenario(&[&Store], &source(own, "expect = { violated = 'own' }"));
    let shrinker = Shrinker {
        modes: &[&Store],
        threads: 1,
        events: 100_000,
        enough: &|| false,
    };
    let first = shrinker.first(&source(own, POWER_LOSS), 0);
    let shrunk = shrinker.shrink(first.expect("it is valid").expect("it fails"), |_| {});
    assert_eq!(
        (shrunk.faults(), shrunk.run.violations[0].broken),
        (0, "own")
    );
}

#[test]
fn own_checker_sees_which_reads_are_final() {
    // Each of 4 keys is read at each of 3 servers, and once by the operation `read`.
    for run in runs("own = 'counts_final_reads'", "").0 {
        assert_eq!(run.tested.guarantees[1].judged, 16);
    }
}

#[test]
fn own_checker_that_decides_nothing_is_no_pass() {
    for (own, why) in [
        ("undecided", "own: too hard"),
        ("idle", "no guarantee was checked"),
    ] {
        let (runs, summary) = runs(&format!("own = '{own}'"), "");
        assert_eq!(summary.verdict, Verdict::Unknown);
        assert!(runs[0].unknown[0].starts_with(why), "{:?}", runs[0].unknown);
    }
    assert_violates("own = 'panics'", "", "no_panic", "out of ideas");
}

#[test]
fn guarantee_that_options_turn_off_is_a_gap_unless_untested() {
    let gaps = |rest| runs("data = 'counter'", rest).1.gaps;
    assert_eq!(
        Vec::from_iter(gaps("").iter().map(|it| it.name.clone())),
        ["eventual_set"]
    );
    assert_eq!(gaps("expect = { untested = 'eventual_set' }"), []);
}

#[test]
fn list_and_schema_name_the_guarantee() {
    let described = <dyn AnyMode>::describe(&Store);
    let guarantees = described.iter().find(|it| it.0 == "guarantees");
    assert!(guarantees.is_some_and(|it| it.1[0].starts_with("eventual_set")));
    let schema = serde_json::Value::Object(<dyn AnyMode>::schema(&Store)).to_string();
    assert!(schema.contains("eventual_set"));
}

#[test]
fn read_of_aborted_transaction_is_a_violation() {
    let (key, value) = (Key(0), Value { name: 1, bytes: 8 });
    let requests = [Step::Append(key, value), Step::Read(key)];
    let requests = requests.map(|it| Request::Transaction(transactions::Request(vec![it])));
    let read = transactions::Response::Committed(vec![vec![value]]);
    let responses = [transactions::Response::Aborted, read].map(Response::Transaction);
    let operations = (0..).zip(requests.iter().zip(&responses));
    let operations = operations.map(|(id, (request, response))| {
        let at = |order: u32| Position::new(order.into(), Time::ZERO);
        let mut it = ClientOperation::new(OpId(40 + id), NodeId::client(1), request, at(2 * id));
        (it.outcome, it.ended) = (Outcome::Ok(response), Some(at(2 * id + 1)));
        it
    });
    let guarantee =
        transactions::lists_with_view::<Store>(Isolation::READ_COMMITTED, store::transactions);
    let judgement = guarantee.check(&ClientHistory::new(operations.collect(), true));
    let verdict = format!("{:?}", judgement.verdict);
    assert!(
        ["G1a", "#40", "#41"].iter().all(|it| verdict.contains(it)),
        "{verdict}"
    );
}
