//! Replication at a backup.

use super::*;

/// `m2` with entries of these epochs in its log, none known to be accepted.
fn backup(epochs: &[u64]) -> TestNode<Server> {
    let records = if epochs.is_empty() {
        vec![]
    } else {
        vec![logged(1, epochs)]
    };
    node(m(2), 4, &records)
}

#[test]
fn backup_flushes_entries_before_it_confirms() {
    let mut backup = backup(&[]);
    let entries = [update(1, 1, put(7, 70))];
    backup
        .receive(m(1), replicating(1, at(0, 0), &entries, 0))
        .assert_effects(
            "write g0 1: c1/1 put k7=v70
         flush
         send m1: g0 confirmed epoch 1, matched 1, executed 0",
        );
}

#[test]
fn backup_executes_up_to_the_accepted_position() {
    let mut backup = backup(&[1, 1, 1]);
    backup
        .receive(m(1), replicate(1, at(3, 1), &[], 2))
        .assert_effects("send m1: g0 confirmed epoch 1, matched 3, executed 2");
    assert_eq!(backup.accepted(), 2);
}

#[test]
fn backup_executes_only_entries_that_match_the_primary() {
    let mut backup = backup(&[1, 1, 1]);
    backup
        .receive(m(1), replicate(2, at(1, 1), &[], 3))
        .assert_effects(
            "note promises, epoch 2
         write g0 promised 2, last led 0
         flush
         send m1: g0 confirmed epoch 2, matched 1, executed 1",
        );
    assert_eq!(backup.accepted(), 1);
}

#[test]
fn backup_appends_entries_behind_its_last() {
    let mut backup = backup(&[1, 1]);
    backup.receive(m(1), replicate(1, at(2, 1), &[1], 0));
    assert_eq!(backup.log(), [1, 1, 1]);
}

#[test]
fn backup_rejects_entries_behind_a_gap() {
    let mut backup = backup(&[1, 1]);
    backup
        .receive(m(1), replicate(1, at(3, 1), &[1], 0))
        .assert_effects("send m1: g0 missing_entries epoch 1, no 3, hint 2@1");
    assert_eq!(backup.log(), [1, 1]);
}

#[test]
fn backup_rejects_entries_behind_a_conflicting_one() {
    let mut backup = backup(&[1, 1, 2]);
    backup
        .receive(m(1), replicate(4, at(3, 3), &[4], 0))
        .assert_effects(
            "note promises, epoch 4
         write g0 promised 4, last led 0
         flush
         send m1: g0 missing_entries epoch 4, no 3, hint 3@2",
        );
    assert_eq!(backup.log(), [1, 1, 2]);
}

#[test]
fn hint_skips_entries_that_the_primary_cannot_have() {
    let mut backup = backup(&[1, 2, 2, 2]);
    backup
        .receive(m(1), replicate(3, at(6, 1), &[], 0))
        .assert_effects(
            "note promises, epoch 3
         write g0 promised 3, last led 0
         flush
         send m1: g0 missing_entries epoch 3, no 6, hint 1@1",
        );
}

#[test]
fn backup_replaces_conflicting_entries() {
    let mut backup = backup(&[1, 1, 1]);
    backup
        .receive(m(1), replicate(2, at(1, 1), &[1, 2], 0))
        .assert_effects(
            "note promises, epoch 2
         write g0 promised 2, last led 0
         note rolls back from 3
         write g0 3: no-op
         flush
         send m1: g0 confirmed epoch 2, matched 3, executed 0",
        );
    assert_eq!(backup.log(), [1, 1, 2]);
}

#[test]
fn delayed_short_message_truncates_nothing() {
    let mut backup = backup(&[1, 1, 1]);
    backup
        .receive(m(1), replicate(1, at(0, 0), &[1, 1], 0))
        .assert_effects("send m1: g0 confirmed epoch 1, matched 2, executed 0");
    assert_eq!(backup.log(), [1, 1, 1]);
}

#[test]
fn duplicate_message_writes_nothing() {
    let mut backup = backup(&[]);
    backup.receive(m(1), replicate(1, at(0, 0), &[1, 1], 0));
    backup
        .receive(m(1), replicate(1, at(0, 0), &[1, 1], 0))
        .assert_effects("send m1: g0 confirmed epoch 1, matched 2, executed 0");
}

/// `m2` with three entries in its log, of which two are accepted.
fn with_accepted_entries() -> TestNode<Server> {
    let mut backup = backup(&[1, 1, 1]);
    backup.receive(m(1), replicate(1, at(3, 1), &[], 2));
    assert_eq!(backup.accepted(), 2);
    backup
}

#[test]
fn backup_can_truncate_behind_the_accepted_position() {
    let mut backup = with_accepted_entries();
    backup.receive(m(3), replicate(2, at(2, 1), &[2], 2));
    assert_eq!(backup.log(), [1, 1, 2]);
}

#[test]
fn backup_skips_entries_before_the_accepted_position() {
    let mut backup = with_accepted_entries();
    backup
        .receive(m(3), replicate(2, at(1, 1), &[1, 2], 2))
        .assert_effects(
            "note promises, epoch 2
         write g0 promised 2, last led 0
         flush
         send m3: g0 confirmed epoch 2, matched 2, executed 2",
        );
    assert_eq!(backup.log(), [1, 1, 1]);
}

#[test]
fn backup_rejects_a_primary_older_than_its_promise() {
    let mut backup = promised_backup(&[1]);
    backup
        .receive(m(1), replicate(2, at(1, 1), &[2], 0))
        .assert_effects(
            "note refuses old primary m1, epoch 2
         send m1: g0 stale_epoch, epoch 3 is promised",
        );
    assert_eq!(backup.log(), [1]);
}

#[test]
fn backup_accepts_a_primary_of_its_promised_epoch() {
    let mut backup = promised_backup(&[1]);
    backup
        .receive(m(3), replicate(3, at(1, 1), &[3], 0))
        .assert_effects(
            "write g0 2: no-op
         flush
         send m3: g0 confirmed epoch 3, matched 2, executed 0",
        );
}

#[test]
fn backup_flushes_a_newer_epoch_before_it_confirms() {
    let mut backup = backup(&[1]);
    backup
        .receive(m(3), replicate(2, at(1, 1), &[], 0))
        .assert_effects(
            "note promises, epoch 2
         write g0 promised 2, last led 0
         flush
         send m3: g0 confirmed epoch 2, matched 1, executed 0",
        );
}

#[test]
fn node_without_a_copy_takes_no_entries() {
    let mut non_member = non_member();
    non_member
        .receive(m(1), replicate(1, at(0, 0), &[1], 0))
        .assert_effects("");
}

#[test]
fn removed_backup_is_a_non_member() {
    let mut backup = backup(&[1]);
    backup.receive(m(1), replicate(2, at(1, 1), &[], 0));
    backup
        .receive(m(1), Payload::Removed(Epoch(1)))
        .assert_effects("");
    assert_eq!(backup.role(), "backup", "that was an older primary");
    backup
        .receive(m(1), Payload::Removed(Epoch(2)))
        .assert_effects("");
    assert_eq!(backup.role(), "non-member");
}

#[test]
#[should_panic(expected = "both primary of epoch 1")]
fn primary_panics_on_a_second_primary_of_its_epoch() {
    serving(3).receive(m(2), replicate(1, at(1, 1), &[1], 0));
}

#[test]
fn backup_compacts_accepted_entries_only_and_recovers_from_the_rest() {
    let mut backup = backup(&[]);
    let entries = [update(1, 1, put(7, 70)), update(1, 2, put(7, 71))];
    backup.receive(m(1), replicating(1, at(0, 0), &entries, 1));
    let output = backup.receive(m(1), Payload::Compact(Seq(2)));
    let [_, netsplit::Effect::Rewrite(records)] = output.effects() else {
        panic!("the backup rewrites its disk");
    };
    let mut restarted = node(m(2), 4, records);
    assert_eq!(restarted.replica().durable.log.base(), at(1, 1));
    assert_eq!(restarted.replica().durable, backup.replica().durable);
    assert_eq!(restarted.replica().machine, backup.replica().machine);
    backup
        .receive(m(1), Payload::Compact(Seq(2)))
        .assert_effects("");
}
