//! Valid and invalid histories, on both sides of each bound.

mod properties;
mod resurrection;

use netsplit::kv::{Request, Response, Revision};
use netsplit::{Guarantee, Outcome, RegistryCall, Time};

use super::super::fault_log::Scope;
use super::super::test_util::{
    KEY, assert_evidence, boundary, c, evidence, moment, ms, n, no_faults, value,
    with_client_crash, with_crash, with_fault,
};
use super::*;
use crate::check::{self, CheckerHistories};
use crate::history::History;
use crate::kv_mode::KvMode;

const BOUNDS: Bounds = Bounds {
    lag: Span::millis(50),
    gone: Span::millis(200),
    recovery: Span::secs(1),
};

/// One operation of a client.
enum TestOp {
    Update(RegistryUpdate),
    Read(RegistryRead),
}

/// A publication or withdrawal under k1.
fn update(client: u32, (from, until): (u64, u64), name: Option<u64>) -> TestOp {
    TestOp::Update(RegistryUpdate {
        client: c(client),
        op: OpId(from as u32),
        key: KEY,
        value: name.map(value),
        invoked: moment(ms(from), false),
        acknowledged: Some(moment(ms(until), true)),
    })
}

fn publish(client: u32, at: (u64, u64), name: u64) -> TestOp {
    update(client, at, Some(name))
}

fn withdraw(client: u32, at: (u64, u64)) -> TestOp {
    update(client, at, None)
}

/// A read of k1 that takes a millisecond.
fn read(client: u32, at: Time, shown: &[(u32, u64)]) -> TestOp {
    let shown = shown
        .iter()
        .map(|(client, name)| (c(*client), value(*name)));
    TestOp::Read(RegistryRead {
        client: c(client),
        op: OpId((at.as_nanos() / 1_000_000) as u32),
        key: KEY,
        found: shown.collect(),
        invoked: moment(at, false),
        returned: moment(at + Span::millis(1), true),
    })
}

impl TestOp {
    fn at(mut self, other: Key) -> TestOp {
        match &mut self {
            TestOp::Update(update) => update.key = other,
            TestOp::Read(read) => read.key = other,
        }
        self
    }

    fn unanswered(mut self) -> TestOp {
        if let TestOp::Update(update) = &mut self {
            update.acknowledged = None;
        }
        self
    }

    fn until(mut self, at: Time) -> TestOp {
        if let TestOp::Read(read) = &mut self {
            read.returned = moment(at, true);
        }
        self
    }
}

fn registry_history(all: impl IntoIterator<Item = TestOp>) -> RegistryHistory {
    let mut history = RegistryHistory::default();
    for op in all {
        match op {
            TestOp::Update(update) => history.updates.push(update),
            TestOp::Read(read) => history.reads.push(read),
        }
    }
    history
}

#[track_caller]
fn found(all: impl IntoIterator<Item = TestOp>, faults: &FaultLog) -> Option<String> {
    evidence(check(&registry_history(all), faults, BOUNDS))
}

#[track_caller]
fn assert_holds(all: impl IntoIterator<Item = TestOp>, faults: &FaultLog) {
    assert_eq!(found(all, faults), None);
}

#[track_caller]
fn assert_violated(all: impl IntoIterator<Item = TestOp>, faults: &FaultLog, expected: &str) {
    assert_evidence(found(all, faults), expected);
}

#[test]
fn read_returns_only_values_published_by_that_client_under_that_key() {
    let published = || publish(1, (2_000, 2_010), 7);
    assert_holds([published(), read(2, ms(2_020), &[(1, 7)])], &no_faults());
    for (shown, why) in [
        (
            &[(1, 8)][..],
            "c2 read k1 at 2.020000s (#2020) and found c1=v8, but no client published that",
        ),
        (
            &[(3, 7)],
            "found c3=v7, but c1 published k1=v7 at 2.000000s (#2000)",
        ),
        (&[(1, 7), (1, 7)], "found c1=v7, but c1 is listed twice"),
    ] {
        assert_violated([published(), read(2, ms(2_020), shown)], &no_faults(), why);
    }
    let elsewhere = published().at(Key(2));
    assert_violated(
        [elsewhere, read(2, ms(2_020), &[(1, 7)])],
        &no_faults(),
        "but c1 published k2=v7",
    );
    let light = Value { name: 7, bytes: 1 };
    let TestOp::Read(mut other) = read(2, ms(2_020), &[]) else {
        unreachable!()
    };
    other.found = [(c(1), light)].into();
    assert_violated(
        [published(), TestOp::Read(other)],
        &no_faults(),
        "but no client",
    );
}

#[test]
fn read_lists_no_client_twice_with_different_values() {
    let updates = || [publish(1, (2_000, 2_010), 7), publish(1, (2_020, 2_030), 8)];
    let twice = read(2, ms(2_040), &[(1, 7), (1, 8)]);
    assert_violated(
        updates().into_iter().chain([twice]),
        &no_faults(),
        "c1 is listed twice",
    );
    let two = [publish(1, (2_000, 2_010), 7), publish(3, (2_000, 2_010), 8)];
    let both = read(2, ms(2_100), &[(1, 7), (3, 8)]);
    assert_holds(two.into_iter().chain([both]), &no_faults());
}

#[test]
fn read_may_return_a_concurrent_update_but_no_later_one() {
    // The read returns at 2001.
    let ops = |begins| {
        [
            publish(1, (begins, begins + 10), 7),
            read(2, ms(2_000), &[(1, 7)]),
        ]
    };
    assert_holds(ops(2_001), &no_faults());
    assert_violated(
        ops(2_002),
        &no_faults(),
        "c1 published k1=v7 at 2.002000s (#2002), after the read had returned",
    );
}

#[test]
fn read_may_return_an_update_of_unknown_outcome() {
    let unknown = publish(1, (2_000, 2_010), 7).unanswered();
    assert_holds([unknown, read(2, ms(90_000), &[(1, 7)])], &no_faults());
}

/// Two values of one publisher, and two reads of a watcher that returns the newer value first.
fn older_read(first_ends: u64, second_begins: u64) -> [TestOp; 4] {
    [
        publish(1, (2_000, 2_010), 7),
        publish(1, (2_011, 2_500), 8),
        read(2, ms(2_020), &[(1, 8)]).until(ms(first_ends)),
        read(2, ms(second_begins), &[(1, 7)]),
    ]
}

#[test]
fn watcher_never_reads_an_older_value_than_before() {
    assert_holds(older_read(2_030, 2_030), &no_faults());
    assert_violated(
        older_read(2_030, 2_031),
        &no_faults(),
        "c2 read an older value of c1 than before: c2 read k1 at 2.020000s (#2020) and found v8, then c2 read k1 at \
         2.031000s (#2031) and found v7; c1 published k1=v7 at 2.000000s (#2000), and then c1 published k1=v8 at 2.011000s \
         (#2011)",
    );
    let [old, new, first, second] = older_read(2_030, 2_031);
    let nothing = read(2, ms(2_029), &[]);
    assert_violated(
        [old, new, first, nothing, second],
        &no_faults(),
        "c2 read an older value",
    );
    // Every later read of the older value is a violation.
    let [old, new, first, second] = older_read(2_030, 2_031);
    let again = read(2, ms(2_040), &[(1, 7)]);
    let found = found([old, new, first, second, again], &no_faults()).unwrap();
    assert!(found.contains("and 1 more like this"), "{found}");
}

#[test]
fn watcher_is_bound_by_the_newest_value_read_and_not_the_first() {
    let ops = [
        publish(1, (2_000, 2_010), 7),
        publish(1, (2_011, 2_500), 8),
        read(2, ms(2_020), &[(1, 7)]),
        read(2, ms(2_030), &[(1, 8)]),
        read(2, ms(2_040), &[(1, 7)]),
    ];
    assert_violated(ops, &no_faults(), "c2 read k1 at 2.030000s");
}

#[test]
fn watcher_may_read_a_newer_or_equal_value_or_an_absence() {
    let updates = || [publish(1, (2_000, 2_010), 7), publish(1, (2_011, 2_500), 8)];
    for shown in [
        [&[(1, 7)][..], &[(1, 8)]],
        [&[(1, 8)], &[(1, 8)]],
        [&[(1, 8)], &[]],
        [&[], &[(1, 7)]],
    ] {
        let reads = [read(2, ms(2_020), shown[0]), read(2, ms(2_030), shown[1])];
        assert_holds(updates().into_iter().chain(reads), &no_faults());
    }
}

#[test]
fn older_value_is_allowed_for_another_watcher_key_or_publisher() {
    let [old, new, first, _] = older_read(2_030, 2_031);
    assert_holds(
        [old, new, first, read(3, ms(2_031), &[(1, 7)])],
        &no_faults(),
    );
    let [old, new, first, second] = older_read(2_030, 2_031);
    let (old, second) = (old.at(Key(2)), second.at(Key(2)));
    assert_holds([old, new, first, second], &no_faults());
    let [_, new, first, _] = older_read(2_030, 2_031);
    let other = publish(3, (2_000, 2_010), 7);
    let second = read(2, ms(2_031), &[(3, 7)]);
    assert_holds([other, new, first, second], &no_faults());
}

#[test]
fn only_a_crash_of_the_watcher_excuses_an_older_value() {
    let faults = with_fault(Scope::Node(n(1)), 1_000, 9_000);
    assert_violated(older_read(2_025, 2_040), &faults, "c2 read an older value");
    for (crashes, excused) in [
        (2_019, false),
        (2_020, true),
        (2_030, true),
        (2_041, true),
        (2_042, false),
    ] {
        let found = found(
            older_read(2_025, 2_040),
            &with_client_crash(2, crashes, crashes),
        );
        assert_eq!(found.is_none(), excused, "{crashes}");
    }
    // A crash of the publisher excuses nothing.
    assert_violated(
        older_read(2_025, 2_040),
        &with_client_crash(1, 2_030, 2_030),
        "read an older value",
    );
}

#[test]
fn watcher_may_read_an_older_value_across_a_partition() {
    // The new value is read at 2500, and the old one at 2600.
    let ops = || {
        [
            publish(1, (2_000, 2_010), 7),
            publish(1, (2_200, 2_210), 8),
            read(2, ms(2_500), &[(1, 8)]),
            read(2, ms(2_600), &[(1, 7)]),
        ]
    };
    for (from, until, excused) in [
        (500, 1_499, false),
        (500, 1_500, true),
        (2_601, 4_000, true),
        (2_602, 4_000, false),
    ] {
        let mut faults = no_faults();
        faults.partitioned(ms(from));
        faults.healed(ms(until));
        let goes_back =
            found(ops(), &faults).is_some_and(|found| found.contains("read an older value"));
        assert_eq!(goes_back, !excused, "{from}..{until}");
    }
    // Another fault of a link excuses nothing.
    let slow = with_fault(Scope::link(n(1), n(2)), 500, 4_000);
    assert_violated(ops(), &slow, "read an older value");
}

#[test]
fn value_that_is_read_again_after_a_partition_binds_the_watcher() {
    let ops = |again| {
        [
            publish(1, (2_000, 2_010), 7),
            publish(1, (2_200, 2_210), 8),
            read(2, ms(2_500), &[(1, 8)]),
            read(2, ms(again), &[(1, 8)]),
            read(2, ms(50_000), &[(1, 7)]),
        ]
    };
    // The crash excuses a stale read, so only the second rule applies.
    let mut faults = with_crash(1, 49_000, 51_000);
    faults.partitioned(ms(3_000));
    faults.healed(ms(3_100));
    assert_holds(ops(4_100), &faults);
    assert_violated(ops(4_101), &faults, "read an older value");
}

#[test]
fn restarted_publisher_counts_as_another_publisher() {
    let ops = |shown: &[(u32, u64)]| {
        [
            publish(1, (2_000, 2_010), 7),
            publish(1, (2_200, 2_210), 8),
            read(2, ms(2_220), &[(1, 8)]),
            read(2, ms(2_230), shown),
        ]
    };
    let faults = with_client_crash(1, 2_100, 2_150);
    assert_holds(ops(&[(1, 7), (1, 8)]), &faults);
    assert_violated(ops(&[(1, 7)]), &no_faults(), "c2 read an older value");
    assert_violated(ops(&[(1, 8), (1, 8)]), &faults, "c1 is listed twice");
}

/// An old value and a new one, acknowledged at 2010, and a read of the old one.
fn stale(at: Time) -> [TestOp; 3] {
    [
        publish(1, (1_500, 1_510), 6),
        publish(1, (2_000, 2_010), 7),
        read(2, at, &[(1, 6)]),
    ]
}

#[test]
fn acknowledged_update_is_returned_after_the_bound() {
    let [before, due] = boundary(ms(2_060));
    assert_holds(stale(before), &no_faults());
    assert_violated(
        stale(due),
        &no_faults(),
        "c1 published k1=v7 at 2.000000s (#2000), which was acknowledged at 2.010000s, but 50ms later c2 read k1 at 2.060000s \
         (#2060) and found v6 of c1",
    );
    let nothing = |at| [publish(1, (2_000, 2_010), 7), read(2, at, &[])];
    assert_holds(nothing(before), &no_faults());
    assert_violated(nothing(due), &no_faults(), "and found nothing of c1");
    let right = [publish(1, (2_000, 2_010), 7), read(2, due, &[(1, 7)])];
    assert_holds(right, &no_faults());
}

#[test]
fn write_acknowledged_at_the_invocation_is_concurrent_with_the_read() {
    let lag = Span::ZERO;
    for (begins, violated) in [(ms(2_010), false), (ms(2_010) + Span::nanos(1), true)] {
        let registry_history = registry_history(stale(begins));
        let result = check(&registry_history, &no_faults(), Bounds { lag, ..BOUNDS });
        assert_eq!(evidence(result).is_some(), violated, "{begins}");
    }
}

#[test]
fn withdrawn_value_is_removed_after_the_bound() {
    let [before, due] = boundary(ms(2_060));
    let ops = |at, shown: &[(u32, u64)]| {
        [
            publish(1, (1_500, 1_510), 6),
            withdraw(1, (2_000, 2_010)),
            read(2, at, shown),
        ]
    };
    assert_holds(ops(before, &[(1, 6)]), &no_faults());
    assert_holds(ops(due, &[]), &no_faults());
    assert_violated(
        ops(due, &[(1, 6)]),
        &no_faults(),
        "c1 withdrew from k1 at 2.000000s (#2000), which was acknowledged at 2.010000s, but 50ms later",
    );
}

#[test]
fn publisher_reads_its_own_update_and_keys_are_independent() {
    let own = [publish(1, (2_000, 2_010), 7), read(1, ms(2_060), &[])];
    assert_violated(own, &no_faults(), "found nothing of c1");
    let other = [
        publish(1, (2_000, 2_010), 7),
        read(2, ms(2_060), &[]).at(Key(2)),
    ];
    assert_holds(other, &no_faults());
}

#[test]
fn only_the_latest_acknowledged_update_must_be_returned() {
    let unknown = publish(1, (2_000, 2_010), 7).unanswered();
    assert_holds([unknown, read(2, ms(3_000), &[])], &no_faults());
    // Another update is invoked while the read lasts, which is until 3001, or after it.
    for (begins, violated) in [(2_500, false), (3_001, false), (3_002, true)] {
        let [old, new, _] = stale(ms(3_000));
        let next = withdraw(1, (begins, begins + 1)).unanswered();
        let found = found(
            [old, new, next, read(2, ms(3_000), &[(1, 6)])],
            &no_faults(),
        );
        assert_eq!(found.is_some(), violated, "{begins}");
    }
    // Updates of another client or under another key are independent.
    let [old, new, stale_read] = stale(ms(3_000));
    let other = publish(3, (2_900, 2_999), 8);
    let elsewhere = withdraw(1, (2_900, 2_901)).at(Key(2));
    let all = [old, new, other, elsewhere, stale_read];
    assert_violated(all, &no_faults(), "found v6 of c1");
}

#[test]
fn fault_of_any_server_excuses_a_stale_read_until_recovery() {
    // The read must return the value from 2950 on, and returns at 3001.
    let scopes = [
        Scope::All,
        Scope::Node(n(3)),
        Scope::link(n(1), n(2)),
        Scope::Node(c(1)),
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
            let found = found(stale(ms(3_000)), &faults);
            assert_eq!(found.is_none(), excused, "{scope} {from}..{until}");
        }
    }
    assert_violated(
        stale(ms(3_000)),
        &with_fault(Scope::Node(c(3)), 500, 4_000),
        "found v6",
    );
    assert_violated(
        stale(ms(3_000)),
        &with_client_crash(3, 900, 2_500),
        "found v6",
    );
    assert_holds(stale(ms(3_000)), &with_crash(1, 900, 1_950));
}

#[test]
fn read_is_checked_up_to_the_next_fault_or_the_end_of_the_run() {
    // The read returns at 3001.
    let ends = ms(3_001);
    for (begins, violated) in [(ends, false), (ends + Span::nanos(1), true)] {
        let mut faults = no_faults();
        faults.instant_fault(Scope::All, begins, Span::ZERO);
        assert_eq!(
            found(stale(ms(3_000)), &faults).is_some(),
            violated,
            "{begins}"
        );
    }
    assert_violated(stale(ms(99_999)), &no_faults(), "found v6");
}

#[test]
fn start_of_the_run_excuses_a_stale_read() {
    let ops = |at| [publish(1, (500, 510), 7), read(2, ms(at), &[])];
    assert_holds(ops(1_050), &no_faults());
    assert_violated(ops(1_051), &no_faults(), "found nothing of c1");
}

#[test]
fn crashed_publisher_has_no_registration_until_it_publishes_again() {
    for (crashes, excused) in [
        (1_999, false),
        (2_000, true),
        (2_500, true),
        (3_001, true),
        (3_002, false),
    ] {
        let mut faults = no_faults();
        faults.client_crashed(c(1), ms(crashes));
        let ops = [publish(1, (2_000, 2_010), 7), read(2, ms(3_000), &[])];
        assert_eq!(found(ops, &faults).is_none(), excused, "{crashes}");
    }
}

#[test]
fn restarted_client_is_excused_until_recovery() {
    for client in 1..=2 {
        for (restarts, excused) in [(1_949, false), (1_950, true)] {
            let faults = with_client_crash(client, 400, restarts);
            let ops = [publish(1, (2_000, 2_010), 7), read(2, ms(3_000), &[])];
            assert_eq!(
                found(ops, &faults).is_none(),
                excused,
                "c{client} {restarts}"
            );
        }
    }
    // A watcher that restarted later may know nothing yet.
    let ops = [publish(1, (2_000, 2_010), 7), read(2, ms(3_000), &[])];
    assert_holds(ops, &with_client_crash(2, 2_400, 2_900));
}

/// A value whose publisher crashes at 3000, and a read that still returns it.
fn after_crash(at: Time) -> [TestOp; 2] {
    [publish(1, (2_000, 2_010), 7), read(2, at, &[(1, 7)])]
}

#[test]
fn crashed_client_is_removed_after_the_bound() {
    let [before, due] = boundary(ms(3_200));
    let faults = with_client_crash(1, 3_000, 3_100);
    assert_holds(after_crash(before), &faults);
    assert_violated(
        after_crash(due),
        &faults,
        "c1 published k1=v7 at 2.000000s (#2000) and crashed at 3.000000s, but 200ms later c2 read k1 at 3.200000s \
         (#3200) and still found the value",
    );
    let [published, _] = after_crash(due);
    assert_holds([published, read(2, due, &[])], &faults);
    let [published, seen] = after_crash(due);
    assert_violated(
        [published.unanswered(), seen],
        &faults,
        "still found the value",
    );
    assert_holds(after_crash(due), &no_faults());
}

#[test]
fn registration_ends_with_the_first_crash_after_its_update() {
    // The value is published at 2000.
    for (crashes, gone) in [(1_999, false), (2_000, false), (2_001, true)] {
        let found = found(
            after_crash(ms(3_300)),
            &with_client_crash(1, crashes, crashes),
        );
        assert_eq!(found.is_some(), gone, "{crashes}");
    }
    // A value of the next incarnation excuses nothing, and need not be removed.
    let faults = with_client_crash(1, 3_000, 3_050);
    let anew = || publish(1, (3_080, 3_090), 8).unanswered();
    let [published, seen] = after_crash(ms(3_200));
    assert_violated([published, anew(), seen], &faults, "still found the value");
    let [published, _] = after_crash(ms(3_200));
    assert_holds([published, anew(), read(2, ms(3_200), &[(1, 8)])], &faults);
}

#[test]
fn fault_beside_the_crash_excuses_a_late_removal() {
    // The crash is at 3000, the value must be removed at 3300, and the read returns at 3501.
    let scopes = [
        Scope::All,
        Scope::Node(n(3)),
        Scope::link(n(1), n(2)),
        Scope::Node(c(1)),
        Scope::Node(c(2)),
    ];
    for scope in scopes {
        for (from, until, excused) in [
            (500, 2_299, false),
            (500, 2_300, true),
            (3_000, 3_000, true),
            (3_501, 4_000, true),
            (3_502, 4_000, false),
        ] {
            let mut faults = with_client_crash(1, 3_000, 3_100);
            faults.fault_began(scope, ms(from));
            faults.fault_ended(scope, ms(until));
            let found = found(after_crash(ms(3_500)), &faults);
            assert_eq!(found.is_none(), excused, "{scope} {from}..{until}");
        }
    }
}

#[test]
fn restart_before_the_crash_or_of_the_watcher_excuses_a_late_removal() {
    let late = || read(2, ms(3_500), &[(1, 7)]);
    let ops = || [publish(1, (2_500, 2_510), 7), late()];
    for (restarts, excused) in [(2_299, false), (2_300, true)] {
        for client in 1..=2 {
            let mut faults = with_client_crash(client, 500, restarts);
            faults.client_crashed(c(1), ms(3_000));
            assert_eq!(
                found(ops(), &faults).is_none(),
                excused,
                "c{client} {restarts}"
            );
        }
    }
    let dead = |client| {
        let mut faults = with_client_crash(1, 3_000, 3_100);
        faults.client_crashed(c(client), ms(3_150));
        faults.client_restarted(c(client), ms(3_300));
        faults
    };
    assert_holds(ops(), &dead(2));
    assert_violated(ops(), &dead(1), "still found the value");
    assert_violated(ops(), &dead(3), "still found the value");
}

#[test]
fn start_of_the_run_excuses_a_late_removal() {
    let ops = |at| [publish(1, (100, 110), 7), read(2, ms(at), &[(1, 7)])];
    assert_holds(ops(1_200), &with_client_crash(1, 600, 700));
    assert_violated(
        ops(1_201),
        &with_client_crash(1, 600, 700),
        "still found the value",
    );
}

#[test]
fn evidence_has_one_line_for_each_rule() {
    let ops = [
        publish(1, (2_000, 2_010), 7),
        publish(1, (2_020, 2_030), 8),
        read(2, ms(2_040), &[(1, 8)]),
        read(2, ms(2_500), &[(1, 7), (4, 9)]),
    ];
    let found = found(ops, &no_faults()).unwrap();
    assert_eq!(found.lines().count(), 3, "{found}");
}

/// A view in which puts publish, deletes withdraw, and a get returns its value as that of c1.
fn view(request: &Request, response: Option<&Response>) -> Option<RegistryCall> {
    let key = request.key();
    match (request, response) {
        (Request::Put(_, value), _) => Some(RegistryCall::Publishes { key, value: *value }),
        (Request::Delete(_), _) => Some(RegistryCall::Withdraws { key }),
        (Request::Get(_), Some(Response::Found(found, _))) => {
            let shown = found.iter().map(|value| (c(1), *value)).collect();
            let shown = Some(shown);
            Some(RegistryCall::Sees { key, shown })
        }
        (Request::Get(_), _) => Some(RegistryCall::Sees { key, shown: None }),
        (Request::Cas(..), _) => None,
    }
}

#[test]
fn history_is_converted_for_the_checker() {
    let mut history = History::<KvMode>::default();
    let written = || Outcome::Ok(Response::Written(Revision(1)));
    let found = Outcome::Ok(Response::Found(Some(value(7)), Revision(1)));
    for (client, request, outcome) in [
        (1, Request::Put(KEY, value(7)), Some(written())),
        (1, Request::Put(KEY, value(8)), Some(Outcome::Failed)),
        (1, Request::Delete(KEY), Some(Outcome::Unknown)),
        (1, Request::Cas(KEY, None, value(9)), Some(written())),
        (2, Request::Get(KEY), Some(Outcome::Failed)),
        (2, Request::Get(KEY), Some(found)),
        (2, Request::Get(KEY), None),
    ] {
        let op = history.invoke(ms(5), c(client), request);
        if let Some(outcome) = outcome {
            history.end(ms(6), op, outcome);
        }
    }
    let RegistryHistory { updates, reads } = history.registry_history(view);
    let texts: Vec<String> = updates.iter().map(RegistryUpdate::to_string).collect();
    assert_eq!(
        texts,
        [
            "c1 published k1=v7 at 0.005000s (#0)",
            "c1 published k1=v8 at 0.005000s (#1)",
            "c1 withdrew from k1 at 0.005000s (#2)",
        ]
    );
    let acknowledged = updates.iter().map(|it| it.acknowledged.map(|at| at.at));
    assert_eq!(acknowledged.collect::<Vec<_>>(), [Some(ms(6)), None, None]);
    assert_eq!(reads.len(), 1);
    assert_eq!(reads[0].to_string(), "c2 read k1 at 0.005000s (#5)");
    assert_eq!(*reads[0].found, [(c(1), value(7))]);
    assert_eq!(reads[0].returned.at, ms(6));
}

#[test]
fn guarantee_passes_its_bounds_to_the_checker() {
    let violated = |lag, gone, recovery, crashes: bool| {
        let [lag, gone, recovery] = [lag, gone, recovery].map(Span::millis);
        let guarantee: Guarantee<KvMode> = Guarantee::Registry {
            view,
            lag,
            gone,
            recovery,
        };
        assert_eq!(guarantee.name(), "service_registry");
        let mut history = History::<KvMode>::default();
        assert!(!CheckerHistories::new(&history).has_operations_for(&guarantee));
        let written = Outcome::Ok(Response::Written(Revision(1)));
        let put = history.invoke(ms(2_000), c(1), Request::Put(KEY, value(7)));
        history.end(ms(2_010), put, written);
        let get = history.invoke(ms(3_000), c(2), Request::Get(KEY));
        let found = crashes.then(|| value(7));
        let found = Outcome::Ok(Response::Found(found, Revision(1)));
        history.end(ms(3_001), get, found);
        let mut views = CheckerHistories::new(&history);
        assert!(views.has_operations_for(&guarantee));
        let mut faults = no_faults();
        if crashes {
            faults.client_crashed(c(1), ms(2_010));
        }
        evidence(check::check(&guarantee, &mut views, &faults, false)).is_some()
    };
    assert!(violated(990, 9_000, 2_009, false) && !violated(991, 0, 2_009, false));
    assert!(!violated(990, 0, 2_010, false));
    assert!(violated(9_000, 990, 2_009, true) && !violated(0, 991, 2_009, true));
    assert!(!violated(0, 990, 2_010, true));
}

#[test]
fn long_histories_are_checked_fast() {
    // Three hundred publishers that publish a hundred times each, and reads of all of them.
    let mut all = Vec::new();
    for turn in 0..100 {
        let begins = 2_000 + 500 * turn;
        let name = |client: u32| 1_000 * turn + u64::from(client);
        all.extend((1..=300).map(|client| publish(client, (begins, begins + 10), name(client))));
        let shown: Vec<(u32, u64)> = (1..=300).map(|client| (client, name(client))).collect();
        let at = |client: u32| ms(begins + 100) + Span::micros(u64::from(client));
        all.extend((1..=100).map(|client| read(client, at(client), &shown)));
    }
    let mut faults = no_faults();
    for step in 0..500 {
        faults.instant_fault(
            Scope::Node(c(1 + step % 300)),
            ms(100 * u64::from(step)),
            Span::ZERO,
        );
    }
    assert_holds(all, &faults);
}
