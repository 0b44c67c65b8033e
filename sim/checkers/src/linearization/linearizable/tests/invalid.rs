//! Histories that are not linearizable.

use super::*;

#[test]
fn read_after_an_overwrite_must_not_return_the_old_value() {
    let calls = [
        (0, 1, put(1), written(1)),
        (2, 3, put(2), written(2)),
        (4, 5, get(), found(1, 1)),
        (6, 7, get(), found(2, 2)),
    ];
    // A later read of the new value changes nothing.
    for length in [3, 4] {
        assert_eq!(
            assert_violated(&calls[..length]),
            "c3 get k3 -> found v1 @1 (#2) although c2 put k3=v2 -> written @2 (#1) had returned before it was \
             invoked, and c1 put k3=v1 -> written @1 (#0) had returned before #1 was invoked"
        );
    }
}

#[test]
fn later_read_must_not_return_an_older_value() {
    let evidence = assert_violated(&[
        (0, 1, put(1), written(1)),
        (2, 9, put(2), written(2)),
        (3, 4, get(), found(2, 2)),
        (5, 6, get(), found(1, 1)),
    ]);
    assert_eq!(
        evidence,
        "c4 get k3 -> found v1 @1 (#3) although c3 get k3 -> found v2 @2 (#2) had returned before it was \
         invoked, and c1 put k3=v1 -> written @1 (#0) had returned before #2 was invoked"
    );
}

#[test]
fn acknowledged_write_must_not_be_lost() {
    let evidence = assert_violated(&[(0, 1, put(1), written(1)), (2, 3, get(), absent(0))]);
    assert_eq!(
        evidence,
        "c2 get k3 -> found nothing @0 (#1) although c1 put k3=v1 -> written @1 (#0) had returned before it was \
         invoked"
    );
}

#[test]
fn value_must_not_be_read_before_its_write_is_invoked() {
    let evidence = assert_violated(&[(0, 1, get(), found(1, 1)), (2, 3, put(1), written(1))]);
    assert_eq!(
        evidence,
        "c1 get k3 -> found v1 @1 (#0) had returned before its write was invoked: c2 put k3=v1 -> written @1 (#1)"
    );
}

#[test]
fn value_without_a_write_must_not_be_read() {
    let evidence = assert_violated(&[(0, 1, put(1), written(1)), (2, 3, get(), found(7, 7))]);
    assert_eq!(
        evidence,
        "c2 get k3 -> found v7 @7 (#1) although no operation wrote that value, except perhaps one that was reported as failed"
    );
}

#[test]
fn overwritten_value_must_not_return() {
    let evidence = assert_violated(&[
        (0, 9, put(1), written(1)),
        (1, 9, put(2), written(2)),
        (10, 11, get(), found(1, 1)),
        (12, 13, get(), found(2, 2)),
        (14, 15, get(), found(1, 1)),
    ]);
    assert!(evidence.starts_with("two values at once: "), "{evidence}");
}

#[test]
fn observed_write_of_unknown_outcome_must_not_vanish() {
    assert_violated(&[
        (0, 0, put(1), None),
        (1, 2, get(), found(1, 1)),
        (3, 4, get(), absent(0)),
    ]);
}

#[test]
fn observed_delete_of_unknown_outcome_must_not_vanish() {
    assert_violated(&[
        (0, 1, put(1), written(1)),
        (2, 0, delete(), None),
        (3, 4, get(), absent(2)),
        (5, 6, get(), found(1, 1)),
    ]);
}

#[test]
fn deleted_key_must_not_have_revision_zero() {
    assert_violated(&[
        (0, 1, put(1), written(1)),
        (2, 3, delete(), written(2)),
        (4, 5, get(), absent(0)),
    ]);
}

#[test]
fn each_absence_needs_a_delete_that_created_it() {
    // Three absences with different revisions, and two deletes that can have created them.
    assert_violated(&[
        (0, 0, delete(), None),
        (1, 0, delete(), None),
        (2, 3, get(), absent(1)),
        (4, 5, get(), absent(2)),
        (6, 7, get(), absent(3)),
    ]);
    // A third delete created a revision of its own.
    assert_violated(&[
        (0, 0, delete(), None),
        (1, 0, delete(), None),
        (2, 9, delete(), written(4)),
        (3, 4, get(), absent(1)),
        (5, 6, get(), absent(2)),
        (7, 8, get(), absent(3)),
    ]);
}

#[test]
fn later_delete_is_not_called_the_write_of_a_read() {
    let evidence = |response| {
        assert_violated(&[
            (0, 1, put(1), written(1)),
            (2, 3, get(), absent(2)),
            (4, 5, delete(), response),
        ])
    };
    assert!(evidence(written(2)).contains("before its write was invoked"));
    assert!(evidence(written(3)).contains("no delete has that revision"));
    assert!(evidence(None).contains("the only delete that could explain it"));
}

#[test]
fn write_must_not_have_two_revisions() {
    let evidence = assert_violated(&[(0, 1, put(1), written(1)), (2, 3, get(), found(1, 2))]);
    assert_eq!(
        evidence,
        "c2 get k3 -> found v1 @2 (#1) although the write of that value has another revision: c1 put k3=v1 -> written @1 (#0)"
    );
    let evidence = assert_violated(&[
        (0, 0, put(1), None),
        (1, 2, get(), found(1, 1)),
        (3, 4, get(), found(1, 2)),
    ]);
    assert_eq!(
        evidence,
        "c2 get k3 -> found v1 @1 (#1) and c3 get k3 -> found v1 @2 (#2) name two revisions of one write, \
         c1 put k3=v1 -> no response (#0)"
    );
}

#[test]
fn two_writes_must_not_share_a_revision() {
    let evidence = assert_violated(&[(0, 1, put(1), written(1)), (2, 3, put(2), written(1))]);
    assert!(
        evidence.ends_with("are two writes with one revision"),
        "{evidence}"
    );
    assert_violated(&[
        (0, 9, put(1), written(1)),
        (1, 0, put(2), None),
        (2, 3, get(), found(2, 1)),
    ]);
    assert_violated(&[(0, 9, put(1), written(1)), (2, 3, get(), absent(1))]);
    assert_violated(&[
        (0, 0, put(1), None),
        (0, 0, put(2), None),
        (2, 3, get(), found(1, 1)),
        (4, 5, get(), found(2, 1)),
    ]);
}

#[test]
fn swap_must_not_succeed_on_another_value() {
    let evidence = assert_violated(&[
        (0, 1, put(1), written(1)),
        (2, 3, put(2), written(2)),
        (4, 5, cas(Some(1), 3), written(3)),
    ]);
    assert_eq!(
        evidence,
        "k3: no order explains all responses; the longest found has 2 of 3 operations, and after c2 put k3=v2 \
         -> written @2 (#1) none of these can be next: c3 cas k3 v1->v3 -> written @3 (#2)"
    );
}

#[test]
fn two_swaps_must_not_replace_the_same_value() {
    assert_violated(&[
        (0, 1, put(1), written(1)),
        (2, 9, cas(Some(1), 2), written(2)),
        (3, 8, cas(Some(1), 3), written(3)),
    ]);
}

#[test]
fn swap_must_not_fail_on_the_expected_value() {
    assert_violated(&[
        (0, 1, put(1), written(1)),
        (2, 3, cas(Some(1), 2), found(1, 1)),
    ]);
}

#[test]
fn failed_swap_must_not_return_an_old_value() {
    assert_violated(&[
        (0, 1, put(1), written(1)),
        (2, 3, put(2), written(2)),
        (4, 5, cas(Some(7), 3), found(1, 1)),
    ]);
}

#[test]
fn response_must_fit_the_request() {
    let evidence = assert_violated(&[(0, 1, get(), written(1))]);
    assert_eq!(
        evidence,
        "c1 get k3 -> written @1 (#0) is not a valid response to the request"
    );
    assert_violated(&[(0, 1, put(1), found(1, 1))]);
    assert_violated(&[(0, 1, delete(), found(1, 1))]);
}

#[test]
fn values_alone_show_a_violation_in_a_store_without_revisions() {
    assert_violated(&[
        (0, 1, put(1), written(0)),
        (2, 3, put(2), written(0)),
        (4, 5, get(), found(1, 0)),
    ]);
    assert_violated(&[
        (0, 1, put(1), written(0)),
        (2, 3, delete(), written(0)),
        (4, 5, get(), found(1, 0)),
    ]);
}
