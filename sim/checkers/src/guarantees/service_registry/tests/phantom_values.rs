//! Rule 1: reads return only published values.

use super::*;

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
