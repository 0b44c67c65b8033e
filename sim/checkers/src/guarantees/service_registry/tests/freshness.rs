//! Rule 3: acknowledged updates are returned within the bound.

use super::*;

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
        let found = found([old, new, next, read(2, ms(3_000), &[])], &no_faults());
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
fn recent_update_does_not_hide_an_overdue_one() {
    let ops = |shown: &[(u32, u64)]| {
        let [old, new, _] = stale(ms(3_000));
        [
            old,
            new,
            publish(1, (2_990, 2_995), 8),
            read(2, ms(3_000), shown),
        ]
    };
    assert_violated(ops(&[]), &no_faults(), "found nothing of c1");
    assert_violated(ops(&[(1, 6)]), &no_faults(), "found v6 of c1");
    assert_holds(ops(&[(1, 7)]), &no_faults());
    assert_holds(ops(&[(1, 8)]), &no_faults());
}

#[test]
fn fault_of_any_server_excuses_a_stale_read_until_recovery() {
    // The read must return the value from 2950 on, and returns at 3001.
    for scope in SCOPES {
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
