//! Histories of etcd's robustness tests.

use insta::assert_snapshot;
use proptest::prelude::*;

use super::formats::{operation, report};
use super::*;

const DONE: &str = r#"{"Txn":{"Failure":false,"Results":[{}]},"Revision":2,"Error":""}"#;
const FAILED: &str = r#"{"Txn":{"Failure":true,"Results":[]},"Revision":2,"Error":""}"#;
const LOST: &str = r#"{"Txn":null,"Revision":0,"Error":"deadline exceeded"}"#;
const NOTHING: &str = r#"{"Range":{"KVs":[],"Count":0},"Revision":2,"Error":""}"#;

/// A request about the key `a`, and its response.
type Exchange = (String, String);

/// A request as etcd's robustness tests write it.
fn request(kind: &str, part: &str) -> String {
    let parts = ["LeaseGrant", "LeaseRevoke", "Range", "Txn", "Defragment"];
    let parts = parts.map(|name| match part.strip_prefix(name) {
        Some(part) => format!(r#""{name}":{part}"#),
        None => format!(r#""{name}":null"#),
    });
    format!(r#"{{"Type":"{kind}",{}}}"#, parts.join(","))
}

fn txn(part: &str) -> String {
    let parts = format!(r#""OperationsOnSuccess":[{part}],"OperationsOnFailure":null"#);
    request("txn", &format!(r#"Txn{{"Conditions":null,{parts}}}"#))
}

fn put(value: u32, lease: u32) -> Exchange {
    let put = format!(r#"{{"Key":"a","Value":{{"Value":"{value}"}},"LeaseID":{lease}}}"#);
    (
        txn(&format!(r#"{{"Type":"put-operation","Put":{put}}}"#)),
        DONE.into(),
    )
}

fn delete(count: u32) -> Exchange {
    let done = DONE.replace("{}", &format!(r#"{{"Deleted":{count}}}"#));
    (
        txn(r#"{"Type":"delete-operation","Delete":{"Key":"a"}}"#),
        done,
    )
}

fn revoke(lease: u32) -> Exchange {
    let part = format!(r#"LeaseRevoke{{"LeaseID":{lease}}}"#);
    (request("leaseRevoke", &part), "{}".into())
}

fn range(options: &str, value: Option<u32>) -> Exchange {
    let pair = |value| format!(r#"[{{"Key":"a","Value":{{"Value":"{value}"}}}}]"#);
    let found = NOTHING.replace("[]", &value.map_or("[]".into(), pair));
    (
        request("range", &format!(r#"Range{{"Start":"a",{options}}}"#)),
        found,
    )
}

fn get(value: Option<u32>) -> Exchange {
    range(r#""End":"","Limit":0,"Revision":0"#, value)
}

fn answered((request, _): Exchange, response: &str) -> Exchange {
    (request, response.into())
}

/// A history in which each request returns before the next.
fn history(steps: &[Exchange]) -> String {
    let operations = steps.iter().zip(1..).map(|((input, output), at)| {
        operation(at, input, 10 * at, output, &(10 * at + 5).to_string()) + "\n"
    });
    operations.collect()
}

#[test]
fn requests_are_operations_on_keys() {
    let list = || range(r#""End":"b""#, Some(1));
    let (failed, lost) = (|| answered(put(1, 0), FAILED), || answered(put(1, 0), LOST));
    for steps in [
        &[put(1, 0), get(Some(1)), list()][..],
        &[put(1, 0), delete(1), delete(0), get(None)],
        &[failed(), get(None)],
        &[lost(), get(None), get(Some(1))],
        &[put(1, 0), range(r#""Revision":1"#, None), get(Some(1))],
    ] {
        assert_acquitted(&KV, &history(steps));
    }
    for steps in [
        &[put(1, 0), get(None)][..],
        &[put(1, 0), delete(0)],
        &[put(1, 0), delete(1), list()],
        &[failed(), get(Some(1))],
        &[lost(), get(Some(1)), get(None)],
    ] {
        assert_violated(&KV, &history(steps));
    }
    assert_snapshot!(report(&KV, &history(&[put(1, 0), get(Some(1))])), @"
    history: 2 operations by 2 processes; as kv
    holds in part: linearizable; not checked: etcd's revisions, conditions and `Deleted` above 0, and several keys together
    ");
}

#[test]
fn only_a_range_of_keys_may_omit_values() {
    let found = r#"{"Range":{"KVs":[{"Key":"a","Value":{}}]}}"#;
    let with = |options| history(&[put(1, 0), answered(range(options, None), found)]);
    assert_acquitted(&KV, &with(r#""KeysOnly":true"#));
    assert_violated(&KV, &with(r#""KeysOnly":false"#));
}

#[test]
fn file_of_one_client_gets_a_note() {
    let report = report(&KV, &history(&[put(1, 0), get(Some(2))]));
    assert!(report.contains("cat client-*/operations.json"), "{report}");
}

#[test]
fn revocation_deletes_only_keys_that_are_still_under_its_lease() {
    let lost = || answered(put(3, 0), LOST);
    for (steps, right, wrong) in [
        (&[put(1, 7), revoke(7)][..], None, Some(1)),
        (&[put(1, 7), revoke(8)], Some(1), None),
        (&[put(1, 7), put(2, 0), revoke(7)], Some(2), None),
        (&[put(1, 7), revoke(7), put(2, 0)], Some(2), None),
        (&[put(1, 7), lost(), revoke(7), put(2, 0)], Some(2), None),
    ] {
        assert_holds(&KV, &history(&[steps, &[get(right)]].concat()));
        assert_violated(&KV, &history(&[steps, &[get(wrong)]].concat()));
    }
}

proptest! {
    #[test]
    fn concurrent_history_of_a_correct_store_holds(
        steps in prop::collection::vec((0..7, 0..3u32, 0..15u32, 0..15u32, 0..12), 1..24),
    ) {
        let (mut stored, mut text) = (None, String::new());
        for ((kind, lease, before, after, fate), at) in steps.into_iter().zip(2..) {
            let (next, (input, output)) = match kind {
                0 | 1 => (Some((at, lease)), put(at, lease)),
                2 | 3 if lease > 0 => (stored.filter(|(_, held)| *held != lease), revoke(lease)),
                4 => (None, delete(stored.is_some().into())),
                _ => (stored, get(stored.map(|(value, _)| value))),
            };
            let (is_executed, is_answered) = (fate > 0, fate > 1);
            if is_executed {
                stored = next;
            }
            let output = if is_answered { &output } else { LOST };
            text += &operation(at, &input, 10 * at - before, output, &(10 * at + after).to_string());
        }
        let result = found(&KV, &text);
        prop_assert!(!result.is_violated(), "{result:?}");
    }
}

#[test]
fn range_finds_absent_only_the_keys_that_it_covers() {
    let result = |options, count: u32| {
        let (request, response) = range(options, None);
        let response = response.replace(r#""Count":0"#, &format!(r#""Count":{count}"#));
        found(&KV, &history(&[put(1, 0), (request, response)]))
    };
    let is_violated = |options, count| result(options, count).is_violated();
    assert!(is_violated(r#""End":"b","Limit":0"#, 0));
    assert!(is_violated(
        r#""End":"\u0000","Limit":5,"KeysOnly":true"#,
        0
    ));
    assert!(!is_violated(r#""End":"a","Limit":0"#, 0));
    assert!(!is_violated(r#""End":"b","Limit":0"#, 1));
    assert!(!is_violated(r#""End":"b","Revision":1"#, 0));
}
