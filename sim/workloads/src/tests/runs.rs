//! Generators, replies, and the check of a run.

use std::collections::BTreeSet;

use netsplit::custom_guarantee::{Position, Verdict};
use netsplit::{ClientHistory, ClientOperation, Never, NodeId, OpId, Outcome, Protocol, Time};
use netsplit_histories::{Datum, Op};

use super::*;
use crate::{ALL, Generator, Limits, Seen, generated, history_text};

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Ops;

impl Protocol for Ops {
    type Message = Never;
    type Timer = ();
    type Record = Never;
    type Request = Op;
    type Response = Datum;
    type Note = Never;
    type Options = ();
}

fn view<'a>(op: &'a Op, result: Option<&'a Datum>) -> Option<Seen<'a>> {
    Some(Seen::new(op, result.map_or(Outcome::Unknown, Outcome::Ok)))
}

/// One client's operations, each with its result unless the outcome is unknown.
fn history(calls: &[(Op, Option<Datum>)]) -> ClientHistory<'_, Ops> {
    let operations = calls.iter().zip(0..).map(|((op, result), place)| {
        let at = |order: u32| Position::new(order.into(), Time::ZERO);
        let mut it = ClientOperation::new(OpId(place + 10), NodeId::client(1), op, at(2 * place));
        it.outcome = result.as_ref().map_or(Outcome::Unknown, Outcome::Ok);
        it.ended = Some(at(2 * place + 1));
        it
    });
    ClientHistory::new(operations.collect(), true)
}

fn verdict(workload: Model, calls: &[(Op, Option<Datum>)]) -> Verdict {
    let guarantee = workload.guarantee::<Ops>("rule", CheckOptions::default(), view);
    guarantee.check(&history(calls)).verdict
}

/// 400 operations of a client, of so many at two nodes.
fn ops(workload: Model, clients: usize, client: usize) -> Vec<Op> {
    let limits = Limits {
        clients,
        nodes: 2,
        ..Limits::default()
    };
    let (mut generator, mut ordinals) = (Generator::new(workload, limits), 0..);
    let mut draws = || netsplit::hash::mix(ordinals.next().unwrap());
    Vec::from_iter((0..400).map(|_| generator.next(client, &mut draws)))
}

fn op(f: &'static str, key: Option<u64>, value: impl Into<Datum>) -> Op {
    let value = value.into();
    Op { f, key, value }
}

/// What a workload makes of the result in a reply, as EDN.
fn reply(workload: &str, op: &Op, json: &str) -> Option<String> {
    let reply = find(workload).unwrap().operation(op.f)?.reply?;
    (reply.read)(op, Datum::from_json(json)?).map(|it| it.to_string())
}

#[test]
fn every_workload_has_names_of_its_own_and_its_final_reads() {
    for workload in ALL {
        assert!(workload.names().all(|name| find(name) == Ok(workload)));
        let mut reads = workload.final_reads(None).into_iter();
        assert!(reads.all(|it| workload.has(it.f)), "{workload}");
    }
}

#[test]
fn every_workload_reads_what_it_generates_and_needs_a_response_to_judge() {
    for workload in generated() {
        let calls = Vec::from_iter(
            ops(workload, 1, 0)
                .into_iter()
                .take(20)
                .map(|op| (op, None)),
        );
        let findings = workload.judge(&history(&calls), view, &CheckOptions::default());
        assert_eq!(
            (findings.is_valid(), findings.judged),
            (None, 0),
            "{workload}: {findings:?}"
        );
    }
}

#[test]
fn run_has_the_findings_of_its_history_file() {
    let mut options = CheckOptions::default();
    options.settings.is_of_netsplit = true;
    let results = [Datum::Int(3), [1_u64, 2].into(), Datum::Nil];
    let mut violated = 0;
    // These two have rules of their own for a run.
    for workload in generated().filter(|it| !["ids", "kafka"].contains(&it.name)) {
        let call = |(place, op): (usize, Op)| {
            let reply = workload.operation(op.f).unwrap().reply;
            let candidates = results
                .iter()
                .cycle()
                .skip(place)
                .take(3)
                .chain([&op.value]);
            let mut done = candidates.filter_map(|result| match reply {
                Some(reply) => (reply.read)(&op, result.clone()),
                None => Some(Datum::Nil),
            });
            (op.clone(), done.next().filter(|_| place % 7 != 0))
        };
        let calls = Vec::from_iter(
            ops(workload, 1, 0)
                .into_iter()
                .take(60)
                .enumerate()
                .map(call),
        );
        let history = history(&calls);
        options.model = Some(workload);
        let of_run = workload.judge(&history, view, &options);
        let source = Source::new(
            "history.edn",
            history_text(workload, &history, view, &|_| None),
        );
        let of_file = crate::check(&source, &options).unwrap().findings;
        let anomalies = |findings: &Findings| {
            let all = findings.anomalies.iter();
            Vec::from_iter(all.map(|anomaly| (anomaly.name, anomaly.count)))
        };
        assert_eq!(anomalies(&of_run), anomalies(&of_file), "{workload}");
        assert_eq!(of_run.figures, of_file.figures, "{workload}");
        violated += usize::from(of_run.is_violated());
    }
    assert!(violated > 10, "{violated}");
}

#[test]
fn groups_of_a_register_have_readers_and_writers() {
    let names = |clients, client| {
        let all = ops(&CAS_REGISTER, clients, client);
        Vec::from_iter(BTreeSet::from_iter(all.iter().map(|it| it.f)))
    };
    assert_eq!(
        ops(&CAS_REGISTER, 8, 5),
        vec![op("read", Some(1), Datum::Nil); 400]
    );
    assert_eq!(names(8, 6), ["cas", "write"]);
    assert_eq!(names(2, 0), ["cas", "read", "write"]);
}

#[test]
fn transactions_write_each_value_once_and_keep_their_limits() {
    let mut written = BTreeSet::new();
    for op in ops(find("list-append").unwrap(), 1, 0) {
        assert!((1..=4).contains(&op.value.elements().len()));
        for step in op.value.elements() {
            if let [Datum::Keyword("append"), Datum::Int(key), Datum::Int(value)] = step.elements()
            {
                assert!(written.insert((*key, *value)) && (1..=16).contains(value));
            }
        }
    }
    assert!(written.len() > 400);
}

#[test]
fn transaction_returns_the_steps_that_were_asked_for() {
    let append = [Datum::Keyword("append"), Datum::Int(1), Datum::Int(5)];
    let txn = op(
        "txn",
        None,
        [append, [Datum::Keyword("r"), Datum::Int(2), Datum::Nil]],
    );
    assert_eq!(txn.to_string(), "txn append k1 5, r k2");
    let done = |json| reply("list-append", &txn, json);
    assert_eq!(
        done(r#"[["append",1,5],["r",2,[3]]]"#).unwrap(),
        "[[:append 1 5] [:r 2 [3]]]"
    );
    assert!(done(r#"[["append",1,5],["r",2,null]]"#).is_some());
    for other in [
        r#"[["append",1,5]]"#,
        r#"[["append",1,6],["r",2,null]]"#,
        r#"[["append",1,5],["r",1,null]]"#,
        r#"[["append",1,5],["r",2,3]]"#,
        r#"[["r",2,null],["append",1,5]]"#,
    ] {
        assert_eq!(done(other), None, "{other}");
    }
}

#[test]
fn poll_has_pairs_by_key() {
    let polled = |json| reply("kafka", &op("poll", None, Datum::Nil), json);
    assert_eq!(
        polled(r#"{"10":null,"7":[[3,1]]}"#).unwrap(),
        r#"[[:poll {"7" [[3 1]], "10" []}]]"#
    );
    assert_eq!(polled(r#"{"7":[3,1]}"#), None);
}

#[test]
fn violation_in_a_run_names_keys_and_operations_as_the_trace_does() {
    let calls = [
        (op("write", Some(3), 1_u64), Some(Datum::Nil)),
        (op("write", Some(4), 2_u64), None),
        (op("read", Some(3), Datum::Nil), Some(Datum::Nil)),
    ];
    let text = history_text(&REGISTER, &history(&calls), view, &|_| None);
    assert!(
        text.contains(":type :ok, :process 0, :f :write, :value [3 1]}"),
        "{text}"
    );
    assert!(
        text.contains(":type :ok, :process 1, :f :read, :value [3 nil]}"),
        "{text}"
    );
    let Verdict::Violated {
        evidence,
        operations,
    } = verdict(&REGISTER, &calls)
    else {
        panic!("the read is stale")
    };
    assert!(
        evidence.starts_with("not-linearizable") && evidence.contains("k3"),
        "{evidence}"
    );
    assert_eq!(operations, [OpId(10), OpId(12)]);
}

#[test]
fn example_of_the_recipe_convicts_a_fallen_mark_and_acquits_a_kept_one() {
    let read = |mark: Option<u64>| {
        let raise = (op("raise", None, 5_u64), Some(Datum::Nil));
        let calls = [raise, (op("read", None, Datum::Nil), Some(mark.into()))];
        verdict(&crate::list::high_water::HIGH_WATER, &calls) == Verdict::Holds
    };
    assert_eq!([None, Some(4), Some(5)].map(read), [false, false, true]);
}

#[test]
fn result_of_another_form_is_a_violation() {
    let calls = [(op("read", None, Datum::Nil), Some(Datum::Text("x".into())))];
    let found = verdict(&COUNTER, &calls);
    assert!(
        matches!(&found, Verdict::Violated { evidence, .. } if evidence.starts_with("malformed-response")),
        "{found:?}"
    );
}

#[test]
fn unknown_consistency_model_is_refused_before_a_run() {
    let mut options = CheckOptions::default();
    let transactions = find("list-append").unwrap();
    assert_eq!(transactions.validate(&options), Ok(()));
    options.consistency_models = vec!["snapshot".to_owned()];
    assert!(
        transactions
            .validate(&options)
            .unwrap_err()
            .contains("snapshot-isolation")
    );
}
