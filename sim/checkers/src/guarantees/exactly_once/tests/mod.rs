//! Valid and invalid histories, on both sides of each rule.

mod properties;

use netsplit::{ReadFrom, Span, Time};

use super::*;
use crate::append_log::test_history::{Outcome, TestOp, append, log_history, read};
use crate::test_util::{
    assert_evidence, evidence, ms, n, no_faults, scaled, with_client_crash, with_fault,
};

#[track_caller]
fn found(ops: impl IntoIterator<Item = TestOp>, faults: &FaultLog) -> Option<String> {
    evidence(check(&log_history(ops), faults))
}

#[track_caller]
fn assert_holds(ops: impl IntoIterator<Item = TestOp>, faults: &FaultLog) {
    assert_eq!(found(ops, faults), None);
}

#[track_caller]
fn assert_violated(ops: impl IntoIterator<Item = TestOp>, faults: &FaultLog, expected: &str) {
    assert_evidence(found(ops, faults), expected);
}

/// Concurrent appends of v7 and v8, and then these operations.
fn after_appends<const N: usize>(ops: [TestOp; N]) -> impl Iterator<Item = TestOp> {
    let appends = [append(1, (10, 20), 7), append(3, (10, 20), 8)];
    appends.into_iter().chain(ops)
}

#[test]
fn read_returns_only_values_appended_to_that_log() {
    let appended = || append(1, (10, 20), 7);
    assert_holds([appended(), read(2, ms(30), &[7])], &no_faults());
    assert_holds([appended(), read(2, ms(30), &[])], &no_faults());
    assert_violated(
        [appended(), read(2, ms(30), &[7, 8])],
        &no_faults(),
        "c2 read k1 at 0.030000s (#30) and found v8, but no client appended that",
    );
    assert_violated(
        [appended().on_key(Key(2)), read(2, ms(30), &[7])],
        &no_faults(),
        "found v7, but c1 appended v7 to k2 at 0.010000s (#10)",
    );
}

#[test]
fn read_may_return_an_open_append_but_not_a_failed_one() {
    // The read returns at 31.
    for (begins, violated) in [(31, false), (32, true)] {
        let history = [append(1, (begins, 40), 7), read(2, ms(30), &[7])];
        let found = evidence(check(&log_history(history), &no_faults()));
        assert_eq!(found.is_some(), violated, "{begins}");
        assert!(found.is_none_or(|found| found.contains("(#32), after the read had returned")));
    }
    let with_outcome = |outcome| {
        [
            append(1, (10, 20), 7).with_outcome(outcome),
            read(2, ms(90_000), &[7]),
        ]
    };
    assert_holds(with_outcome(Outcome::Unknown), &no_faults());
    let why = "c1 appended v7 to k1 at 0.010000s (#10), which failed";
    assert_violated(with_outcome(Outcome::Failed), &no_faults(), why);
}

#[test]
fn first_read_of_a_value_must_not_precede_its_append() {
    // Two reads return the same values, and the earlier one returned before the second append was invoked.
    let appends = || [append(1, (10, 20), 7), append(1, (32, 40), 8)];
    let late = || read(2, ms(50), &[7, 8]);
    assert_holds(appends().into_iter().chain([late()]), &no_faults());
    let early = read(3, ms(30), &[7, 8]);
    assert_violated(
        appends().into_iter().chain([late(), early]),
        &no_faults(),
        "c3 read k1 at 0.030000s (#30) and found v8",
    );
}

#[test]
fn read_returns_no_value_twice() {
    assert_holds(after_appends([read(2, ms(30), &[7, 8])]), &no_faults());
    for shown in [&[7, 7][..], &[7, 8, 7]] {
        let twice = read(2, ms(30), shown);
        assert_violated(after_appends([twice]), &no_faults(), "found v7 twice");
    }
}

#[test]
fn reads_of_one_timeline_agree() {
    let both = |one: &[u64], other: &[u64], timeline| {
        let reads = [
            read(2, ms(30), one),
            read(4, ms(30), other).in_timeline(timeline),
        ];
        after_appends(reads)
    };
    for (one, other) in [(&[7, 8][..], &[7, 8][..]), (&[7, 8], &[7]), (&[], &[8, 7])] {
        assert_holds(both(one, other, 1), &no_faults());
    }
    assert_holds(both(&[7, 8], &[8], 2), &no_faults());
    assert_violated(
        both(&[7, 8], &[8], 1),
        &no_faults(),
        "k1 has forked in timeline 1: c2 read k1 at 0.030000s (#30) and found v7 at position 1, but c4 read k1 at 0.030000s \
         (#30) and found v8 there",
    );
    let [one, other] = [read(2, ms(30), &[7, 8]), read(4, ms(30), &[8])];
    let copies = [one.of_copy(ReadFrom::Own), other.of_copy(ReadFrom::Cache)];
    let under_fault = with_fault(Scope::All, 0, 90_000);
    let found = after_appends(copies);
    assert_violated(found, &under_fault, "c4 read a cache of k1");
    // Other logs are independent.
    let elsewhere = append(1, (21, 22), 9).on_key(Key(2));
    let there = read(4, ms(40), &[9]).on_key(Key(2));
    let here = read(2, ms(30), &[7, 8]);
    assert_holds(after_appends([elsewhere, there, here]), &no_faults());
}

#[test]
fn appends_of_one_client_keep_their_order() {
    let appends = |other| [append(1, (10, 20), 7), append(other, (21, 30), 8)];
    let shown = |shown: &[u64]| read(2, ms(40), shown);
    assert_holds(appends(1).into_iter().chain([shown(&[7, 8])]), &no_faults());
    assert_holds(appends(1).into_iter().chain([shown(&[8])]), &no_faults());
    assert_holds(appends(3).into_iter().chain([shown(&[8, 7])]), &no_faults());
    assert_violated(
        appends(1).into_iter().chain([shown(&[8, 7])]),
        &no_faults(),
        "c2 read k1 at 0.040000s (#40) and found v8 before v7, but c1 appended v7 to k1 at 0.010000s (#10), and \
         then c1 appended v8 to k1 at 0.021000s (#21)",
    );
    // An append of unknown outcome keeps its position too.
    let [first, second] = appends(1);
    let history = [first.with_outcome(Outcome::Unknown), second, shown(&[8, 7])];
    assert_violated(history, &no_faults(), "found v8 before v7");
}

#[test]
fn append_order_ends_with_a_crash_of_the_client() {
    let history = || {
        [
            append(1, (10, 20), 7),
            append(1, (21, 30), 8),
            read(2, ms(40), &[8, 7]),
        ]
    };
    for (crashes, violated) in [(9, true), (10, false), (15, false), (21, false), (22, true)] {
        let found = found(history(), &with_client_crash(1, crashes, crashes));
        assert_eq!(found.is_some(), violated, "{crashes}");
    }
    assert_violated(
        history(),
        &with_client_crash(2, 15, 15),
        "found v8 before v7",
    );
}

/// Two reads of one client, the second of which returns fewer values.
fn shorter_read(begins: Time) -> [TestOp; 4] {
    [
        append(1, (10, 20), 7),
        append(1, (21, 30), 8),
        read(2, ms(40), &[7, 8]).returning_at(ms(50)),
        read(2, begins, &[7]),
    ]
}

#[test]
fn client_never_reads_fewer_values_than_before() {
    assert_holds(shorter_read(ms(50)), &no_faults());
    assert_violated(
        shorter_read(ms(50) + Span::nanos(1)),
        &no_faults(),
        "a client read less than before: c2 read k1 at 0.040000s (#40) and found 2 values of timeline 1, then c2 read k1 at \
         0.050000s (#50) and found 1 value of timeline 1",
    );
    assert_violated(
        shorter_read(ms(60)),
        &with_fault(Scope::Node(n(1)), 0, 90_000),
        "a client read less than before: c2",
    );
    let [one, two, first, second] = shorter_read(ms(60));
    assert_holds([one, two, first, second.by_client(3)], &no_faults());
    let [one, two, first, second] = shorter_read(ms(60));
    assert_holds(
        [one, two, first, second.on_key(Key(2))].into_iter().take(3),
        &no_faults(),
    );
}

#[test]
fn newer_timeline_may_be_shorter_but_client_never_returns_to_an_older_one() {
    let [one, two, first, second] = shorter_read(ms(60));
    assert_holds([one, two, first, second.in_timeline(2)], &no_faults());
    let [one, two, first, second] = shorter_read(ms(60));
    let more = read(2, ms(70), &[7, 8]);
    assert_violated(
        [one, two, first, second.in_timeline(2), more],
        &no_faults(),
        "found 1 value of timeline 2, then c2 read k1 at 0.070000s (#70) and found 2 values of timeline 1",
    );
}

#[test]
fn reads_are_monotonic_across_copies() {
    let copies = [ReadFrom::Source, ReadFrom::Cache, ReadFrom::Own];
    for before in copies {
        for after in copies {
            let [one, two, first, second] = shorter_read(ms(60));
            let history = log_history([one, two, first.of_copy(before), second.of_copy(after)]);
            let found = evidence(check(&history, &no_faults()));
            assert!(found.is_some(), "{before:?}, then {after:?}");
        }
    }
}

#[test]
fn restarted_client_may_read_fewer_values() {
    // The reads last from 40 to 50 and from 60 to 61.
    for (crashes, violated) in [
        (39, true),
        (40, false),
        (55, false),
        (61, false),
        (62, true),
    ] {
        let found = found(
            shorter_read(ms(60)),
            &with_client_crash(2, crashes, crashes),
        );
        assert_eq!(found.is_some(), violated, "{crashes}");
    }
}

#[test]
fn long_histories_are_checked_fast() {
    // Ten logs, each read four times after every append. Half of the reads do not share their list.
    let length = scaled(500);
    let mut ops = Vec::new();
    for key in 1..=10 {
        let name = |number: u64| 1_000 * u64::from(key) + number;
        let appends =
            (0..length).map(|number| append(key, (20 * number, 20 * number + 5), name(number)));
        ops.extend(appends.map(|op| op.on_key(Key(key))));
        let names: Vec<u64> = (0..length).map(name).collect();
        for number in 0..length {
            let shown = read(100 + key, ms(20 * number + 10), &names[..=number as usize]);
            let again = |client: u32| shown.clone().by_client(client);
            let other = read(400 + key, ms(20 * number + 12), &names[..=number as usize]);
            let all = [again(200 + key), again(300 + key), other, shown.clone()];
            ops.extend(all.map(|op| op.on_key(Key(key))));
        }
    }
    assert_holds(ops, &no_faults());
}

#[test]
fn forks_beyond_the_limit_are_not_examined() {
    for (reads, expected) in [(15, 14), (16, 15), (17, 15)] {
        let history = log_history((0..reads).map(|it| read(2, ms(10 * it), &[it])));
        let [_, _, forks, ..] = violations(&history, &no_faults());
        assert_eq!(forks.len(), expected);
    }
}

#[test]
fn failover_keeps_the_order_of_acknowledged_values() {
    let swapped = |acknowledged, timeline| {
        [
            append(1, (10, 20), 7),
            append(3, (10, acknowledged), 8).in_timeline(timeline),
            read(2, ms(30), &[7, 8]),
            read(2, ms(50), &[8, 7]).in_timeline(2),
        ]
    };
    assert_violated(
        swapped(29, 1),
        &no_faults(),
        "found v7 before v8 in timeline 1, but c2 read k1 at 0.050000s",
    );
    assert_holds(swapped(30, 1), &no_faults());
    assert_holds(swapped(29, 2), &no_faults());
}
