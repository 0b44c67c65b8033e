//! Tests of the checker of `read_your_writes`.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;

use super::*;
use crate::test_util::{
    create, delete, evidence, get, ms, n, no_faults, put, renew, with_clock_skew, with_crash,
    with_fault,
};

const BOUNDS: Bounds = Bounds {
    direct: Span::millis(50),
    through: Span::millis(200),
    recovery: Span::millis(1_000),
};

#[track_caller]
fn assert_holds(calls: &[Call], faults: &FaultLog) {
    assert_eq!(check(calls, faults, BOUNDS), Findings::default());
}

#[track_caller]
fn assert_violated(calls: &[Call], faults: &FaultLog, of: &str) {
    let evidence = evidence(check(calls, faults, BOUNDS)).unwrap_or_else(|| panic!("it passes"));
    assert!(evidence.contains(of), "{evidence}");
}

/// An old value and a new one from n1, acknowledged at 2010, and a read of the old one.
fn stale(server: u32, begins: u64) -> [Call; 3] {
    let old = put(1, (1_500, 1_510), 6, 4);
    let read = get(server, (begins, begins + 5), Some(6), 4);
    [old, put(1, (2_000, 2_010), 7, 5), read]
}

#[test]
fn read_at_the_same_server_returns_a_write_at_once() {
    assert_holds(&stale(1, 2_010), &no_faults());
    assert_violated(
        &stale(1, 2_011),
        &no_faults(),
        "returned an older value 1ms after a write",
    );
}

#[test]
fn older_value_may_return_after_a_newer_one_expired() {
    let [old, new, _] = stale(1, 2_011);
    let outbid = |life, at| {
        let brief = put(2, (2_020, 2_030), 8, 6).with_ttl(life);
        let read = get(1, (at, at + 5), Some(6), 4);
        [old.with_ttl(9_000), new.with_ttl(9_000), brief, read]
    };
    assert_violated(&outbid(100, 2_114), &no_faults(), "returned an older value");
    assert_holds(&outbid(100, 2_115), &no_faults());
    assert_violated(
        &outbid(9_000, 2_500),
        &no_faults(),
        "returned an older value",
    );
}

#[test]
fn read_at_another_server_returns_a_write_after_the_bound() {
    assert_holds(&stale(2, 2_060), &no_faults());
    assert_violated(
        &stale(2, 2_061),
        &no_faults(),
        "returned an older value 51ms after a write",
    );
}

#[test]
fn indirect_connection_has_a_larger_bound_and_an_unreliable_one_none() {
    let link = with_fault(Scope::link(n(1), n(2)), 500, 5_000);
    assert_holds(&stale(2, 2_210), &link);
    assert_violated(&stale(2, 2_211), &link, "201ms after");
    let mut both = link.clone();
    both.instant_fault(Scope::link(n(2), n(3)), ms(1_500), Span::ZERO);
    assert_holds(&stale(2, 9_000), &both);
    assert_holds(&stale(2, 9_000), &with_fault(Scope::All, 3_000, 3_001));
}

#[test]
fn fault_excuses_a_stale_read_until_recovery() {
    let before = |ends| with_fault(Scope::Node(n(2)), 900, ends);
    assert_holds(&stale(2, 2_100), &before(1_000));
    assert_violated(&stale(2, 2_100), &before(999), "90ms after");
    let after = |begins| with_fault(Scope::Node(n(2)), begins, 9_000);
    assert_holds(&stale(2, 2_100), &after(2_105));
    assert_violated(&stale(2, 2_100), &after(2_106), "90ms after");
}

#[test]
fn start_of_the_run_counts_as_a_fault() {
    let calls = |at: u64| {
        [
            put(1, (at, at + 1), 7, 5),
            get(2, (at + 100, at + 101), None, 0),
        ]
    };
    assert_holds(&calls(1_000), &no_faults());
    assert_violated(
        &calls(1_001),
        &no_faults(),
        "found nothing 99ms after a write",
    );
}

#[test]
fn only_crashes_of_the_two_servers_excuse_a_stale_read() {
    for (server, crashes, excused) in [
        (1, 1_999, false),
        (1, 2_000, true),
        (1, 2_016, true),
        (1, 2_017, false),
        (2, 2_005, false),
    ] {
        let result = check(
            &stale(1, 2_011),
            &with_crash(server, crashes, crashes),
            BOUNDS,
        );
        assert_eq!(result.holds(), excused, "n{server} at {crashes}");
    }
}

#[test]
fn deleted_value_does_not_return() {
    let calls = |begins| {
        let read = get(2, (begins, begins + 5), Some(6), 4);
        [
            put(1, (1_500, 1_510), 6, 4),
            delete(1, (2_000, 2_010), 5),
            read,
        ]
    };
    assert_holds(&calls(2_060), &no_faults());
    assert_violated(
        &calls(2_061),
        &no_faults(),
        "returned a deleted value 51ms after the delete",
    );
}

#[test]
fn read_finds_nothing_after_a_delete_or_an_expiry() {
    let write = put(1, (2_000, 2_010), 7, 5);
    let read = get(2, (3_000, 3_001), None, 0);
    assert_violated(&[write, read], &no_faults(), "found nothing");
    for removal in [
        delete(3, (2_900, 2_950), 6),
        delete(3, (2_999, 3_005), 6),
        delete(3, (1_900, 1_950), 6).unanswered(),
    ] {
        assert_holds(&[write, removal, read], &no_faults());
    }
    for removal in [delete(3, (3_002, 3_005), 6), delete(3, (1_900, 1_950), 4)] {
        assert_violated(&[write, removal, read], &no_faults(), "found nothing");
    }
    assert_holds(&[write.with_ttl(1_001), read], &no_faults());
    assert_violated(
        &[write.with_ttl(1_002), read],
        &no_faults(),
        "found nothing",
    );
    assert_holds(&[write.with_ttl(1_003), read], &with_clock_skew(1));
    let short = put(3, (2_500, 2_501), 8, 6).with_ttl(10);
    assert_holds(&[write, short, read], &no_faults());
}

#[test]
fn unknown_delete_does_not_excuse_a_read_of_an_older_revision() {
    let calls = |revision| {
        [
            delete(3, (1_900, 1_950), 4).unanswered(),
            put(1, (2_000, 2_010), 7, 5),
            get(2, (3_000, 3_001), None, revision),
        ]
    };
    assert_violated(&calls(4), &no_faults(), "found nothing");
    assert_holds(&calls(6), &no_faults());
    assert_holds(&calls(0), &no_faults());
}

#[test]
fn put_if_absent_counts_as_a_read() {
    let write = put(1, (2_000, 2_010), 7, 5);
    assert_holds(&[write, renew(2, (3_000, 3_001), 7, 5)], &no_faults());
    assert_violated(
        &[write, renew(2, (3_000, 3_001), 6, 4)],
        &no_faults(),
        "returned an older value",
    );
    assert_violated(
        &[write, create(2, (3_000, 3_001), 8, 6)],
        &no_faults(),
        "found nothing",
    );
    assert_holds(&[write, create(2, (2_060, 2_061), 8, 6)], &no_faults());
}

#[test]
fn waiting_read_never_misses_an_acknowledged_write() {
    let find = |at, revision| {
        let mut get = get(2, at, None, revision);
        get.exchange.waits = true;
        get
    };
    let write = put(1, (2_000, 2_010), 7, 5);
    assert_holds(&[write, find((2_010, 2_030), 0)], &no_faults());
    assert_violated(&[write, find((2_011, 2_030), 0)], &no_faults(), "1ms after");
    assert_holds(&[write, get(2, (2_011, 2_030), None, 0)], &no_faults());
    // The key was deleted before, and this server knows the delete.
    let old = delete(2, (1_000, 1_010), 4);
    assert_holds(&[old, write, find((2_011, 2_030), 4)], &no_faults());
    let gone = delete(3, (2_000, 2_020), 6);
    assert_holds(&[write, gone, find((2_011, 2_030), 0)], &no_faults());
}

#[test]
fn recent_writes_do_not_hide_an_overdue_one() {
    let recent = (2_020..2_060).map(|at| put(1, (at, at), at, at));
    let calls = |begins| -> Vec<Call> { recent.clone().chain(stale(2, begins)).collect() };
    assert_holds(&calls(2_060), &no_faults());
    assert_violated(&calls(2_061), &no_faults(), "51ms after");
}

proptest! {
    #![proptest_config(crate::test_util::seeded())]

    #[test]
    fn search_equals_a_comparison_with_every_write(
        writes in vec((1..=3u32, 1_800..2_100u64, 0..30u64, 0..40u64), 0..150),
        seen in 1_800..2_140u64,
        scope in select(vec![Scope::Node(n(1)), Scope::link(n(1), n(2))]),
        ends in 700..1_200u64,
        through in 0..300u64,
    ) {
        let write = |(server, at, took, ahead)| put(server, (at, at + took), at, at + ahead);
        let mut calls: Vec<Call> = writes.into_iter().map(write).collect();
        let call = get(2, (2_100, 2_101), Some(1), seen);
        let read = Read::of(&call, &KeyCalls::default()).unwrap();
        let faults = with_fault(scope, 500, ends);
        let bounds = Bounds { through: Span::millis(through), ..BOUNDS };
        let is_violated = calls.iter().filter(|it| read.is_behind(it)).any(|write| {
            let bound = read.bound(write, &faults, bounds);
            bound.is_some_and(|bound| read.has_bound_passed(write.returned_at.unwrap(), bound))
        });
        calls.push(call);
        prop_assert_eq!(evidence(check(&calls, &faults, bounds)).is_some(), is_violated);
    }
}

#[test]
fn slightly_stale_reads_are_checked_fast() {
    let mut calls = Vec::new();
    for step in 1..20_000 {
        let at = 2_000 + 10 * step;
        calls.push(put(1, (at, at + 1), step, step + 1).with_ttl(60_000));
        calls.push(get(2, (at + 5, at + 6), Some(step - 1), step));
    }
    assert_holds(&calls, &no_faults());
}

#[test]
fn long_histories_are_checked_fast() {
    let mut calls = Vec::new();
    for step in 0..10_000 {
        let at = 2_000 + 10 * step;
        calls.push(put(1, (at, at + 1), step, step + 1));
        calls.push(get(2, (at + 5, at + 6), Some(step), step + 1));
    }
    let mut faults = no_faults();
    for step in 0..500 {
        let at = ms(200 * step);
        faults.instant_fault(Scope::link(n(1), n(3)), at, Span::ZERO);
    }
    assert_holds(&calls, &faults);
}

#[test]
fn absence_at_the_revision_of_a_put_needs_an_expiry() {
    let (write, read) = (put(1, (10, 20), 7, 5), get(1, (50, 60), None, 5));
    assert_violated(&[write, read], &no_faults(), "found nothing");
    assert_holds(&[write.with_ttl(10), read], &no_faults());
}

#[test]
fn read_is_judged_only_if_a_write_at_another_server_is_due() {
    let bounds = Bounds {
        direct: Span::secs(1),
        through: Span::secs(3),
        recovery: Span::secs(1),
    };
    let count = |faults: &FaultLog, at: u64| {
        let calls = [
            get(2, (100, 110), None, 0),
            put(1, (2_000, 2_010), 1, 1),
            get(1, (3_000, 3_005), Some(1), 1),
            get(2, (at, at + 10), Some(1), 1),
        ];
        let phase_end = ms(10_000);
        let it = judged(
            &calls,
            FinishedRun {
                counted: 0,
                faults,
                phase_end,
            },
            bounds,
        );
        (it.concerned, it.judged, it.lacks)
    };
    let missed = (2, 0, Some(Requirement::Operation));
    assert_eq!(count(&no_faults(), 3_011), (2, 1, None));
    assert_eq!(count(&no_faults(), 3_010), missed);
    assert_eq!(count(&with_crash(1, 2_500, 2_600), 3_011), missed);
    assert_eq!(count(&with_crash(3, 2_500, 2_600), 3_011), (2, 1, None));
}
