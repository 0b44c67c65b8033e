//! Linearizable histories.

use super::*;

#[test]
fn empty_history_is_linearizable() {
    assert_holds(&[]);
}

#[test]
fn read_concurrent_with_an_overwrite_may_return_either_value() {
    for answer in [found(1, 1), found(2, 2)] {
        assert_holds(&[
            (0, 1, put(1), written(1)),
            (2, 4, put(2), written(2)),
            (3, 5, get(), answer),
        ]);
    }
}

#[test]
fn absence_may_be_read_until_the_first_write_returns() {
    assert_holds(&[(0, 2, put(1), written(1)), (1, 3, get(), absent(0))]);
}

#[test]
fn value_may_be_read_just_after_its_write_was_invoked() {
    assert_holds(&[(0, 2, get(), found(1, 1)), (1, 3, put(1), written(1))]);
}

#[test]
fn write_of_unknown_outcome_may_take_effect_late_or_never() {
    assert_holds(&[
        (0, 0, put(1), None),
        (1, 2, get(), absent(0)),
        (3, 4, put(2), written(1)),
        (5, 6, get(), found(2, 1)),
        (7, 8, get(), found(1, 2)),
    ]);
    assert_holds(&[(0, 0, put(1), None), (1, 2, get(), absent(0))]);
}

#[test]
fn delete_of_unknown_outcome_may_take_effect_late_or_never() {
    assert_holds(&[
        (0, 1, put(1), written(1)),
        (2, 0, delete(), None),
        (3, 4, get(), found(1, 1)),
        (5, 6, get(), absent(2)),
    ]);
    assert_holds(&[
        (0, 1, put(1), written(1)),
        (2, 0, delete(), None),
        (3, 4, get(), found(1, 1)),
    ]);
}

#[test]
fn two_deletes_of_unknown_outcome_may_create_two_absences() {
    assert_holds(&[
        (0, 1, put(1), written(1)),
        (2, 0, delete(), None),
        (3, 0, delete(), None),
        (4, 5, get(), absent(2)),
        (6, 7, put(3), written(3)),
        (8, 9, get(), absent(4)),
    ]);
}

#[test]
fn delete_of_an_absent_key_may_report_the_absence() {
    assert_holds(&[(0, 1, delete(), absent(0)), (2, 3, put(1), written(1))]);
}

#[test]
fn revisions_need_not_grow() {
    assert_holds(&[
        (0, 1, put(1), written(9)),
        (2, 3, put(2), written(4)),
        (4, 5, get(), found(2, 4)),
    ]);
}

#[test]
fn one_of_two_concurrent_swaps_fails() {
    assert_holds(&[
        (0, 1, put(1), written(1)),
        (2, 9, cas(Some(1), 2), written(2)),
        (3, 8, cas(Some(1), 3), found(2, 2)),
    ]);
}

#[test]
fn swap_of_unknown_outcome_may_have_taken_effect() {
    assert_holds(&[
        (0, 0, cas(None, 1), None),
        (1, 0, cas(Some(1), 2), None),
        (2, 3, get(), found(2, 2)),
    ]);
}

#[test]
fn write_of_unknown_outcome_may_be_observed_only_by_a_swap() {
    assert_holds(&[
        (0, 0, put(1), None),
        (1, 2, cas(Some(1), 2), written(2)),
        (3, 4, get(), found(2, 2)),
    ]);
}

#[test]
fn value_written_twice_may_return_in_a_store_without_revisions() {
    assert_holds(&[
        (0, 1, put(1), written(0)),
        (2, 3, put(2), written(0)),
        (4, 5, put(1), written(0)),
        (6, 7, get(), found(1, 0)),
    ]);
}
