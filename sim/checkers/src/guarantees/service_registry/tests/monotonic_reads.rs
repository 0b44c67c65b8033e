//! Rule 2: a watcher reads no older value than before.

use super::*;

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
