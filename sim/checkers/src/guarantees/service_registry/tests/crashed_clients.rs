//! Rule 4: crashed clients are removed within the bound.

use super::*;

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
    for scope in SCOPES {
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
