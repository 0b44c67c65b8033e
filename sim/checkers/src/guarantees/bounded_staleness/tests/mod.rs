//! Valid and invalid histories, on both sides of each bound.

mod properties;

use netsplit::kv::Key;

use super::*;
use crate::append_log::test_history::{Outcome, TestOp, append, log_history, read};
use crate::test_util::{assert_evidence, boundary, c, evidence, ms, n, no_faults, with_fault};

const BOUNDS: Bounds = Bounds {
    cached: Span::millis(500),
    told: Span::millis(50),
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

/// A value that is acknowledged at 2010, and a read of a copy without it.
fn stale(copy: ReadFrom, at: Time) -> [TestOp; 2] {
    [append(1, (2_000, 2_010), 7), read(2, at, &[]).of_copy(copy)]
}

#[test]
fn cache_returns_acknowledged_append_after_its_bound_under_any_fault() {
    let [before, due] = boundary(ms(2_510));
    let faults = with_fault(Scope::All, 0, 90_000);
    assert_holds(stale(ReadFrom::Cache, before), &faults);
    assert_violated(
        stale(ReadFrom::Cache, due),
        &faults,
        "c1 appended v7 to k1 at 2.000000s (#2000), which was acknowledged at 2.010000s, but 500ms later c2 read a cache of k1 \
         at 2.510000s (#2510) and did not find it",
    );
    let [appended, _] = stale(ReadFrom::Cache, due);
    assert_holds(
        [appended, read(2, due, &[7]).of_copy(ReadFrom::Cache)],
        &no_faults(),
    );
}

#[test]
fn cache_is_invalidated_unless_a_fault_followed_its_last_fill() {
    let [before, due] = boundary(ms(2_060));
    assert_holds(stale(ReadFrom::Cache, before), &no_faults());
    assert_violated(
        stale(ReadFrom::Cache, due),
        &no_faults(),
        "but 50ms later c2",
    );
    // An entry that was cached up to 1510 has expired at 2060. So the fault must have been over, with its recovery
    // time, by then.
    for (until, excused) in [(509, false), (510, true)] {
        let faults = with_fault(Scope::Node(n(3)), 400, until);
        assert_eq!(
            found(stale(ReadFrom::Cache, due), &faults).is_none(),
            excused,
            "{until}"
        );
    }
}

#[test]
fn client_copy_has_acknowledged_append_after_its_bound() {
    let [before, due] = boundary(ms(2_060));
    assert_holds(stale(ReadFrom::Own, before), &no_faults());
    assert_violated(
        stale(ReadFrom::Own, due),
        &no_faults(),
        "but 50ms later c2 read its copy of k1 at 2.060000s (#2060) and did not find it",
    );
    assert_holds(stale(ReadFrom::Source, due), &no_faults());
}

#[test]
fn only_acknowledged_appends_to_that_log_are_due() {
    for copy in [ReadFrom::Cache, ReadFrom::Own] {
        let late = || stale(copy, ms(9_000));
        let [appended, seen] = late();
        assert_holds(
            [appended.with_outcome(Outcome::Unknown), seen],
            &no_faults(),
        );
        let [appended, seen] = late();
        assert_holds([appended.on_key(Key(2)), seen], &no_faults());
        assert_violated(late(), &no_faults(), "did not find it");
    }
}

#[test]
fn write_acknowledged_at_the_invocation_is_concurrent_with_the_read() {
    let bounds = Bounds {
        cached: Span::ZERO,
        told: Span::ZERO,
        ..BOUNDS
    };
    for copy in [ReadFrom::Cache, ReadFrom::Own] {
        for (begins, violated) in [(ms(2_010), false), (ms(2_010) + Span::nanos(1), true)] {
            let result = check(&log_history(stale(copy, begins)), &no_faults(), bounds);
            assert_eq!(evidence(result).is_some(), violated, "{copy:?} {begins}");
        }
    }
}

#[test]
fn append_of_an_older_timeline_may_be_missing() {
    for copy in [ReadFrom::Cache, ReadFrom::Own] {
        for (appended_in, shown_in, violated) in [(1, 2, false), (2, 2, true), (3, 2, true)] {
            let [appended, seen] = stale(copy, ms(3_000));
            let history = [
                appended.in_timeline(appended_in),
                seen.in_timeline(shown_in),
            ];
            let found = found(history, &no_faults());
            assert_eq!(
                found.is_some(),
                violated,
                "{copy:?} {appended_in} {shown_in}"
            );
        }
    }
}

#[test]
fn client_copy_may_be_of_an_older_timeline_than_the_source() {
    // Another client receives a response in the next timeline. The read returns at 3001.
    for (ends, violated) in [(2_999, false), (3_001, false), (3_002, true)] {
        for copy in [ReadFrom::Cache, ReadFrom::Own] {
            let [appended, seen] = stale(copy, ms(3_000));
            let other = append(3, (2_500, ends), 8).in_timeline(2).on_key(Key(2));
            let found = found([other, appended, seen], &no_faults());
            let violated = violated || copy == ReadFrom::Cache;
            assert_eq!(found.is_some(), violated, "{copy:?} {ends}");
        }
    }
}

/// A stale client copy, and a response of the source to another client shortly before the read.
fn source_response(invoked: Time) -> [TestOp; 3] {
    let [appended, seen] = stale(ReadFrom::Own, ms(3_000));
    [appended, read(3, invoked, &[7]), seen]
}

#[test]
fn client_copy_is_checked_only_after_a_response_of_the_source_since_the_last_fault() {
    let faults = with_fault(Scope::Node(n(1)), 2_050, 2_100);
    let bounds = Bounds {
        recovery: Span::millis(500),
        ..BOUNDS
    };
    let violated = |invoked| {
        let result = check(&log_history(source_response(invoked)), &faults, bounds);
        evidence(result).is_some()
    };
    assert!(!violated(ms(2_600)) && violated(ms(2_600) + Span::nanos(1)));
    assert!(violated(ms(3_000)) && !violated(ms(3_001)));
}

#[test]
fn fault_excuses_a_stale_client_copy_until_recovery() {
    // The read must return the value from 2950 on, and returns at 3001.
    let scopes = [
        Scope::All,
        Scope::Node(n(3)),
        Scope::link(n(1), n(2)),
        Scope::Node(c(2)),
    ];
    for scope in scopes {
        for (from, until, excused) in [
            (500, 1_949, false),
            (500, 1_950, true),
            (2_500, 2_500, true),
            (3_001, 4_000, true),
            (3_002, 4_000, false),
        ] {
            let faults = with_fault(scope, from, until);
            let found = found(source_response(ms(2_955)), &faults);
            assert_eq!(found.is_none(), excused, "{scope} {from}..{until}");
        }
    }
    for client in [1, 3] {
        let faults = with_fault(Scope::Node(c(client)), 500, 4_000);
        assert_violated(stale(ReadFrom::Own, ms(3_000)), &faults, "its copy of k1");
    }
}

#[test]
fn restarted_client_is_excused_until_recovery() {
    for (returns, excused) in [(1_949, false), (1_950, true), (3_001, true), (3_002, false)] {
        let mut faults = no_faults();
        faults.client_crashed(c(2), ms(400));
        faults.client_restarted(c(2), ms(returns));
        let found = found(stale(ReadFrom::Own, ms(3_000)), &faults);
        assert_eq!(found.is_none(), excused, "{returns}");
    }
}

#[test]
fn start_of_the_run_counts_as_a_fault() {
    let history = |at| {
        [
            append(1, (500, 510), 7),
            read(3, ms(1_020), &[7]),
            read(2, ms(at), &[]).of_copy(ReadFrom::Own),
        ]
    };
    assert_holds(history(1_050), &no_faults());
    assert_violated(history(1_051), &no_faults(), "its copy of k1");
}

#[test]
fn append_that_survives_a_failover_is_due_after_the_source_returns_it() {
    let [before, due] = boundary(ms(3_051));
    for copy in [ReadFrom::Cache, ReadFrom::Own] {
        for (at, kept, violated) in [
            (before, &[7][..], false),
            (due, &[7], true),
            (due, &[], false),
        ] {
            let [appended, seen] = stale(copy, at);
            let source = read(3, ms(3_000), kept);
            let history = [appended, source.in_timeline(2), seen.in_timeline(2)];
            assert_eq!(
                found(history, &no_faults()).is_some(),
                violated,
                "{copy:?} {at}"
            );
        }
    }
}
