//! Valid and invalid histories, on both sides of each bound.

mod properties;

use netsplit::Time;
use netsplit::kv::Key;

use super::*;
use crate::append_log::test_history::{Outcome, TestOp, append, log_history, read};
use crate::test_util::{assert_evidence, c, evidence, ms, n, no_faults, with_fault};

const BOUNDS: Bounds = Bounds {
    window: Span::millis(100),
    recovery: Span::secs(1),
};

#[track_caller]
fn found(ops: impl IntoIterator<Item = TestOp>, faults: &FaultLog) -> Option<String> {
    evidence(check(&log_history(ops), faults, BOUNDS))
}

#[track_caller]
fn assert_holds(ops: impl IntoIterator<Item = TestOp>, faults: &FaultLog) {
    assert_eq!(found(ops, faults), None);
}

#[track_caller]
fn assert_violated(ops: impl IntoIterator<Item = TestOp>, faults: &FaultLog, expected: &str) {
    assert_evidence(found(ops, faults), expected);
}

/// A run in which a server is down for a while.
fn failover() -> FaultLog {
    with_fault(Scope::Node(n(1)), 2_050, 3_000)
}

/// A value that is acknowledged at 2010, and a read without it.
fn missing(at: Time, timeline: u32) -> [TestOp; 2] {
    [
        append(1, (2_000, 2_010), 7),
        read(2, at, &[]).in_timeline(timeline),
    ]
}

#[test]
fn acknowledged_append_is_present_until_a_newer_timeline() {
    assert_holds(missing(ms(2_010), 1), &failover());
    assert_violated(
        missing(ms(2_010) + Span::nanos(1), 1),
        &failover(),
        "c1 appended v7 to k1 at 2.000000s (#2000), acknowledged in timeline 1, but then c2 read k1 at 2.010000s (#2010) and did \
         not find it in timeline 1: it was lost without a failover",
    );
    assert_holds(missing(ms(4_000), 2), &failover());
    assert_violated(
        missing(ms(4_000), 0),
        &failover(),
        "in timeline 0: it was lost",
    );
    let [appended, seen] = missing(ms(4_000), 1);
    assert_violated(
        [appended.in_timeline(2), seen],
        &failover(),
        "in timeline 1: it was lost",
    );
}

#[test]
fn only_acknowledged_appends_and_reads_of_the_source_are_checked() {
    for outcome in [Outcome::Unknown, Outcome::Failed] {
        let [appended, seen] = missing(ms(4_000), 1);
        assert_holds([appended.with_outcome(outcome), seen], &no_faults());
    }
    for copy in [ReadFrom::Cache, ReadFrom::Own] {
        let [appended, seen] = missing(ms(4_000), 1);
        assert_holds([appended, seen.of_copy(copy)], &no_faults());
    }
    let [appended, seen] = missing(ms(4_000), 1);
    assert_holds([appended.on_key(Key(2)), seen], &no_faults());
    let [appended, _] = missing(ms(4_000), 1);
    assert_holds([appended, read(2, ms(4_000), &[7])], &no_faults());
}

#[test]
fn shorter_read_misses_values_of_a_longer_one() {
    let history = |last: &[u64]| {
        [
            append(1, (2_000, 2_010), 7),
            append(3, (2_000, 2_010), 8),
            read(2, ms(2_020), &[7, 8]),
            read(2, ms(2_030), last),
            read(2, ms(2_040), &[7, 8]),
        ]
    };
    assert_holds(history(&[7, 8]), &no_faults());
    assert_violated(
        history(&[7]),
        &no_faults(),
        "c3 appended v8 to k1 at 2.000000s (#2000), acknowledged",
    );
    assert_violated(
        history(&[8]),
        &no_faults(),
        "c1 appended v7 to k1 at 2.000000s (#2000), acknowledged",
    );
}

#[test]
fn append_with_a_fault_free_window_is_not_lost() {
    // The window from a second before 2000 until 2110 must be free of faults.
    for scope in [Scope::All, Scope::Node(n(3)), Scope::link(n(1), n(2))] {
        for (from, until, violated) in [
            (500, 999, true),
            (500, 1_000, false),
            (2_005, 2_005, false),
            (2_110, 3_000, false),
            (2_111, 3_000, true),
        ] {
            let found = found(missing(ms(5_000), 2), &with_fault(scope, from, until));
            assert_eq!(found.is_some(), violated, "{scope} {from}..{until}");
        }
    }
    assert_violated(
        missing(ms(5_000), 2),
        &with_fault(Scope::Node(n(1)), 2_111, 3_000),
        "c1 appended v7 to k1 at 2.000000s (#2000), acknowledged in timeline 1, and it is lost in timeline 2, where c2 read k1 at \
         5.000000s (#5000), although there was no fault until 100ms after it was acknowledged",
    );
    let of_client = with_fault(Scope::Node(c(1)), 2_050, 3_000);
    assert_violated(
        missing(ms(5_000), 2),
        &of_client,
        "although there was no fault",
    );
}

#[test]
fn late_response_does_not_prove_a_fault_free_window() {
    // Executed before the failover, and answered in the fault-free time after it.
    let late = append(1, (2_000, 6_000), 7);
    assert_holds([late, read(2, ms(7_000), &[]).in_timeline(2)], &failover());
}

#[test]
fn start_and_end_of_the_run_are_not_fault_free() {
    let history = |begins| {
        [
            append(1, (begins, begins + 10), 7),
            read(2, ms(begins + 20), &[]).in_timeline(2),
        ]
    };
    assert_holds(history(1_000), &no_faults());
    assert_violated(history(1_001), &no_faults(), "although there was no fault");
    assert_violated(history(99_890), &no_faults(), "although there was no fault");
    assert_holds(history(99_891), &no_faults());
}

/// A value that is acknowledged at 2010 and lost in timeline 3, and another append in a given timeline.
fn later_append(begins: Time, timeline: u32) -> [TestOp; 3] {
    let later = append(3, (0, 2_500), 8).in_timeline(timeline);
    let [appended, seen] = missing(ms(4_000), 3);
    let later = TestOp {
        invoked: begins,
        ..later
    }
    .on_key(Key(2));
    [appended, later, seen]
}

#[test]
fn primary_without_replica_acknowledges_nothing_after_the_window() {
    assert_holds(later_append(ms(2_110), 1), &failover());
    // The value may have been lost when timeline 2 began.
    let after = ms(2_110) + Span::nanos(1);
    assert_violated(
        later_append(after, 1),
        &failover(),
        "k1 at 4.000000s (#4000), although 100.000001ms later c3 appended v8 to k2 at 2.110000s (#2110), which was \
         acknowledged before the failover",
    );
    let [appended, later, seen] = later_append(after, 1);
    assert_holds(
        [appended, later.with_outcome(Outcome::Unknown), seen],
        &failover(),
    );
}

#[test]
fn append_in_a_timeline_between_counts_only_if_it_held_the_lost_value() {
    // The value may have been lost when timeline 2 began.
    let after = ms(2_110) + Span::nanos(1);
    assert_holds(later_append(after, 2), &failover());
    assert_holds(later_append(after, 3), &failover());
    let shown = || read(4, ms(2_400), &[7]).in_timeline(2);
    let [appended, later, seen] = later_append(after, 2);
    assert_violated(
        [appended, later, shown(), seen],
        &failover(),
        "although 100.0",
    );
    let [appended, later, seen] = later_append(after, 3);
    assert_holds([appended, later, shown(), seen], &failover());
    let [appended, later, seen] = later_append(after, 2);
    let elsewhere = shown().of_copy(ReadFrom::Cache);
    assert_holds([appended, later, elsewhere, seen], &failover());
}

/// A value that is acknowledged at 2010 and lost in timeline 2, and a later response to its client.
fn next_response(begins: Time, timeline: u32) -> [TestOp; 3] {
    let [appended, seen] = missing(ms(4_000), 2);
    let next = read(1, begins, &[]).on_key(Key(2)).in_timeline(timeline);
    [appended, seen, next]
}

#[test]
fn next_response_reports_a_lost_append() {
    assert_holds(next_response(ms(2_010), 2), &failover());
    assert_violated(
        next_response(ms(2_010) + Span::nanos(1), 2),
        &failover(),
        "is lost in timeline 2, where c2 read k1 at 4.000000s (#4000), but the response that c1 received in timeline 2 at 2.011000s \
         (#2010) does not report it",
    );
    let [appended, seen, next] = next_response(ms(5_000), 2);
    assert_holds([appended, seen, next.reporting_loss_of(&[7])], &failover());
    let [appended, seen, next] = next_response(ms(5_000), 2);
    assert_violated(
        [appended, seen, next.reporting_loss_of(&[8])],
        &failover(),
        "does not report it",
    );
    // A report before the response, and one after it.
    for (at, violated) in [(4_500, false), (5_500, true)] {
        let [appended, seen, next] = next_response(ms(5_000), 2);
        let other = read(1, ms(at), &[])
            .on_key(Key(2))
            .in_timeline(2)
            .reporting_loss_of(&[7]);
        let found = found([appended, seen, next, other], &failover());
        assert_eq!(found.is_some(), violated, "{at}");
    }
}

#[test]
fn loss_is_reported_only_in_timelines_that_show_it() {
    for (returned, violated) in [(&[][..], true), (&[7], false)] {
        let [appended, seen, next] = next_response(ms(5_000), 3);
        let again = read(2, ms(6_000), returned).in_timeline(3);
        let found = found([appended, seen, next, again], &failover());
        assert_eq!(found.is_some(), violated, "{returned:?}");
    }
    for (timeline, violated) in [(1, false), (2, false), (3, true), (4, false)] {
        let [appended, seen, next] = next_response(ms(5_000), timeline);
        let found = found([appended, seen.in_timeline(3), next], &failover());
        assert_eq!(found.is_some(), violated, "{timeline}");
    }
}

#[test]
fn loss_is_reported_only_to_the_incarnation_that_appended() {
    let [appended, seen, next] = next_response(ms(5_000), 2);
    assert_holds([appended, seen, next.by_client(3)], &failover());
    // The append is invoked at 2000, and the response arrives at 5001.
    for (crashes, violated) in [(1_999, true), (2_000, false), (5_001, false), (5_002, true)] {
        let mut faults = failover();
        faults.client_crashed(c(1), ms(crashes));
        let found = found(next_response(ms(5_000), 2), &faults);
        assert_eq!(found.is_some(), violated, "{crashes}");
    }
    let [appended, seen, next] = next_response(ms(5_000), 2);
    let other = read(3, ms(4_500), &[])
        .in_timeline(2)
        .reporting_loss_of(&[7]);
    assert_violated(
        [appended, seen, next, other],
        &failover(),
        "does not report it",
    );
}

#[test]
fn reported_loss_does_not_reappear() {
    // The report arrives at 3001.
    let history = |begins| {
        [
            append(1, (2_000, 2_010), 7),
            read(1, ms(3_000), &[])
                .in_timeline(2)
                .reporting_loss_of(&[7]),
            read(2, begins, &[7]).in_timeline(2),
        ]
    };
    assert_holds(history(ms(3_001)), &failover());
    assert_violated(
        history(ms(3_001) + Span::nanos(1)),
        &failover(),
        "c1 appended v7 to k1 at 2.000000s (#2000), which was reported lost at 3.001000s (#3000), but then c2 read k1 \
         at 3.001000s (#3001) and found it",
    );
    let [appended, report, again] = history(ms(4_000));
    assert_holds(
        [appended, report, again.of_copy(ReadFrom::Cache)],
        &failover(),
    );
    // A later master may go on from an older copy, unless it has what was appended after the report.
    let [appended, report, _] = history(ms(4_000));
    let again = |values| read(2, ms(4_000), values).in_timeline(3);
    assert_holds([appended.clone(), report.clone(), again(&[7])], &failover());
    let later = append(1, (3_010, 3_020), 8).in_timeline(2);
    let found = found([appended, report, later, again(&[7, 8])], &failover()).unwrap();
    assert!(found.contains("reported lost"), "{found}");
}

#[test]
fn evidence_has_one_line_for_each_rule() {
    let history = [
        append(1, (2_000, 2_010), 7),
        append(1, (2_020, 2_030), 8),
        read(2, ms(2_100), &[7]),
        read(2, ms(5_000), &[]).in_timeline(2),
        read(1, ms(5_000), &[])
            .in_timeline(2)
            .reporting_loss_of(&[8]),
        read(2, ms(6_000), &[8]).in_timeline(2),
    ];
    let found = found(history, &no_faults()).unwrap();
    assert_eq!(found.lines().count(), 4, "{found}");
}

#[test]
fn append_to_an_idle_log_is_replicated_after_the_fault() {
    let lost = |last_found| {
        missing(ms(9_000), 2)
            .into_iter()
            .chain([read(2, ms(last_found), &[7])])
    };
    assert_holds(lost(4_100), &failover());
    assert_violated(
        lost(4_101),
        &failover(),
        "still found it after 100ms without a fault",
    );
}

#[test]
fn append_that_survived_a_failover_stays_in_the_new_timeline() {
    let lost = |at, timeline| {
        missing(ms(at), timeline)
            .into_iter()
            .chain([read(3, ms(3_500), &[7]).in_timeline(2)])
    };
    assert_holds(lost(3_501, 2), &failover());
    assert_holds(lost(3_502, 3), &failover());
    assert_violated(lost(3_502, 2), &failover(), "lost without a failover");
}
