//! State transfer at the joining node.

use super::*;

fn holding(name: u64) -> Resource {
    Resource::holding(value(name))
}

/// Part of the first state transfer of epoch 2, with these resources as of log position `upto`.
fn part(part: u64, keys: &[u32], upto: u64, last: bool) -> Payload {
    part_of(copy(2, 1), part, keys, upto, last)
}

fn part_of(copy: CopyId, part: u64, keys: &[u32], upto: u64, last: bool) -> Payload {
    let resources: Resources = keys
        .iter()
        .map(|key| (Key(*key), holding(u64::from(*key))))
        .collect();
    Payload::StateTransfer {
        copy,
        part,
        resources,
        upto: Seq(upto),
        last,
    }
}

fn replay(prev: u64, entries: &[Entry]) -> Payload {
    Payload::Replay {
        copy: copy(2, 1),
        prev: Seq(prev),
        entries: Entries::from(entries),
    }
}

fn activate(at: Position) -> Payload {
    let copy = copy(2, 1);
    Payload::Activate {
        copy,
        at,
        incarnation: Incarnation(0),
    }
}

#[test]
fn joining_node_takes_parts_in_order_and_promises_their_epoch() {
    let mut node = non_member();
    node.receive(m(1), part(0, &[1, 2], 5, false))
        .assert_effects(
            "note promises, epoch 2
         write g0 promised 2, last led 0
         flush
         send m1: g0 state_transfer_ack 0",
        );
    node.receive(m(1), part(1, &[3], 6, true))
        .assert_effects("send m1: g0 state_transfer_ack 1");
    assert_eq!(node.role(), "joining");
}

#[test]
fn duplicate_part_is_acknowledged_but_not_taken_again() {
    let mut node = non_member();
    node.receive(m(1), part(0, &[1, 2], 5, false));
    let once = node.process.clone();
    node.receive(m(1), part(0, &[1, 2], 7, false))
        .assert_effects("send m1: g0 state_transfer_ack 0");
    assert_eq!(node.process, once);
}

#[test]
fn early_part_is_not_taken() {
    let mut node = non_member();
    node.receive(m(1), part(1, &[3], 6, true));
    assert_eq!(node.role(), "non-member");
    node.receive(m(1), part(0, &[1, 2], 5, false));
    node.receive(m(1), part(2, &[3], 6, true))
        .assert_effects("send m1: g0 state_transfer_ack 0");
}

#[test]
fn newer_transfer_replaces_an_older_one_only() {
    let mut node = non_member();
    node.receive(m(1), part_of(copy(2, 2), 0, &[1], 5, false));
    let before = node.process.clone();
    node.receive(m(1), part_of(copy(2, 1), 0, &[1], 5, false))
        .assert_effects("");
    assert_eq!(node.process, before);
    node.receive(m(1), part_of(copy(2, 3), 0, &[1], 5, false))
        .assert_effects("send m1: g0 state_transfer_ack 0");
}

#[test]
fn joining_node_rejects_state_transfer_of_old_primary() {
    let mut node = non_member();
    node.receive(m(2), part_of(copy(3, 1), 0, &[1], 5, false));
    node.receive(m(1), part(0, &[1], 5, false)).assert_effects(
        "note refuses old primary m1, epoch 2
         send m1: g0 stale_epoch, epoch 3 is promised",
    );
}

/// `m3` after all parts of a state transfer: two resources as of position 5, and one as of 6.
fn with_all_parts() -> TestNode<Server> {
    let mut node = non_member();
    node.receive(m(1), part(0, &[1, 2], 5, false));
    node.receive(m(1), part(1, &[3], 6, true));
    node
}

/// Value of a resource after the node was activated at `place`.
fn value_after_activation(mut node: TestNode<Server>, place: Position, key: u32) -> Response {
    node.receive(m(1), activate(place));
    assert_eq!(node.role(), "backup");
    node.replica().machine.read(Key(key))
}

#[test]
fn replay_skips_the_last_update_that_the_copy_contains() {
    let mut node = with_all_parts();
    node.receive(m(1), replay(4, &[update(2, 1, put(1, 100))]))
        .assert_effects("send m1: g0 replayed up to 5");
    let found = value_after_activation(node, at(5, 2), 1);
    assert_eq!(found, Response::found(Some(value(1)), Seq(0)));
}

#[test]
fn replay_executes_the_first_update_that_the_copy_lacks() {
    let mut node = with_all_parts();
    let entries = [update(2, 1, put(1, 100)), update(2, 2, put(1, 101))];
    node.receive(m(1), replay(4, &entries));
    let found = value_after_activation(node, at(6, 2), 1);
    assert_eq!(found, Response::found(Some(value(101)), Seq(6)));
}

#[test]
fn resource_behind_the_last_key_is_as_of_the_last_part() {
    let entries = [
        update(2, 1, put(9, 100)),
        update(2, 2, put(8, 101)),
        update(2, 3, put(7, 102)),
    ];
    let live = || {
        let mut node = with_all_parts();
        node.receive(m(1), replay(4, &entries));
        node
    };
    // None of them existed at position 6, so the copy contains the updates up to there: they had no lasting effect.
    let nothing = Response::found(None, Seq(0));
    assert_eq!(value_after_activation(live(), at(7, 2), 9), nothing);
    assert_eq!(value_after_activation(live(), at(7, 2), 8), nothing);
    let found = Response::found(Some(value(102)), Seq(7));
    assert_eq!(value_after_activation(live(), at(7, 2), 7), found);
}

#[test]
fn replay_continues_only_where_the_last_one_ended() {
    let mut node = with_all_parts();
    node.receive(m(1), replay(4, &[update(2, 1, put(1, 100))]));
    let before = node.process.clone();
    let entries = [update(2, 1, put(1, 100)), update(2, 2, put(1, 101))];
    node.receive(m(1), replay(4, &entries))
        .assert_effects("send m1: g0 replayed up to 5");
    node.receive(m(1), replay(6, &entries))
        .assert_effects("send m1: g0 replayed up to 5");
    assert_eq!(node.process, before);
    node.receive(m(1), replay(5, &entries[1..]))
        .assert_effects("send m1: g0 replayed up to 6");
}

#[test]
fn joining_node_flushes_its_copy_before_it_is_active() {
    let mut node = with_all_parts();
    node.receive(m(1), replay(4, &[update(2, 1, put(1, 100))]));
    node.receive(m(1), activate(at(5, 2))).assert_effects(
        "note becomes active
         disarm RequestStateTransfer(GroupId(0))
         write g0 3 resources as of 5@2
         write g0 promised 2, last led 0
         flush
         send m1: g0 active at 5@2",
    );
    assert_eq!((node.role(), node.accepted()), ("backup", 5));
    assert_eq!(node.replica().durable.log.base(), at(5, 2));
}

#[test]
fn joining_node_abandons_the_transfer_to_another_incarnation() {
    let mut node = with_all_parts();
    node.receive(m(1), replay(4, &[update(2, 1, put(1, 100))]));
    let payload = Payload::Activate {
        copy: copy(2, 1),
        at: at(5, 2),
        incarnation: Incarnation(1),
    };
    node.receive(m(1), payload).assert_effects("");
    assert_eq!(node.role(), "non-member");
}

#[test]
fn torn_activation_never_leaves_the_new_log_under_the_old_copy() {
    let old = [promised(2, 0, Some(copy(1, 1))), logged(1, &[1, 1])];
    let boot = |disk: &[Record]| node_with(m(3), 3, Options::default(), disk);
    let mut node = boot(&old);
    node.receive(m(1), part(0, &[], 0, true));
    node.receive(m(1), replay(0, &[]));
    let mut disk = old.to_vec();
    for effect in node.receive(m(1), activate(at(0, 0))).effects() {
        if let Effect::Write(record) = effect {
            disk.push(record.clone());
            assert_ne!(boot(&disk).replica().durable.copy, Some(copy(1, 1)));
        }
    }
    assert_eq!(boot(&disk).replica().durable.copy, Some(copy(2, 1)));
}

#[test]
fn only_a_node_without_the_copy_confirms_its_loss() {
    let check = || Payload::CheckCopy(CopyId::default());
    non_member()
        .receive(m(1), check())
        .assert_effects("send m1: g0 no_copy");
    node_with(m(2), 3, Options::default(), &[])
        .receive(m(1), check())
        .assert_effects("");
}

#[test]
fn joining_node_is_not_activated_before_the_replay_ends() {
    let mut node = with_all_parts();
    node.receive(m(1), activate(at(4, 2))).assert_effects("");
    node.receive(m(1), replay(4, &[update(2, 1, put(1, 100))]));
    node.receive(m(1), activate(at(6, 2))).assert_effects("");
    assert_eq!(node.role(), "joining");
}

#[test]
fn active_node_repeats_its_response_with_the_base_of_its_log() {
    let mut node = with_all_parts();
    node.receive(m(1), replay(4, &[update(2, 1, put(1, 100))]));
    node.receive(m(1), activate(at(5, 2)));
    node.receive(m(1), replicate(2, at(5, 2), &[2], 6));
    node.receive(m(1), activate(at(7, 2)))
        .assert_effects("send m1: g0 active at 5@2");
    assert_eq!(node.accepted(), 6);
}

#[test]
fn restarted_backup_has_its_copy_and_its_log() {
    let base = Record::Base {
        group: GROUP,
        at: at(5, 2),
        resources: Resources::from([(Key(1), holding(1))]),
    };
    let disk = [base, promised(2, 0, Some(copy(2, 1))), logged(6, &[2])];
    let mut node = node_with(m(3), 3, with_backups(1), &disk);
    assert_eq!((node.role(), node.accepted()), ("backup", 5));
    assert_eq!(node.log(), [2]);
    node.receive(m(1), activate(at(7, 2)))
        .assert_effects("send m1: g0 active at 5@2");
}

#[test]
fn restarted_joining_node_has_no_copy() {
    let mut node = non_member();
    let output = node.receive(m(1), part(0, &[1], 5, true));
    let mut again = node_with(m(3), 3, with_backups(1), &records_written(&output)[..1]);
    assert_eq!(again.role(), "non-member");
    assert_eq!(again.replica().durable.promised, Epoch(2));
}

#[test]
fn stalled_joining_node_requests_another_state_transfer() {
    let mut node = with_all_parts();
    let register = Timer::RequestStateTransfer(GROUP);
    node.fire(register)
        .assert_effects("arm RequestStateTransfer(GroupId(0)) within 5s");
    assert_eq!(
        node.role(),
        "joining",
        "something came since it last looked"
    );
    node.fire(register).assert_effects(
        "arm RequestStateTransfer(GroupId(0)) within 2s..4s
         send l1 past flush: g0 request_state_transfer",
    );
    assert_eq!(node.role(), "joining", "the next message may only be large");
}

#[test]
fn removed_joining_node_is_a_non_member() {
    let mut node = with_all_parts();
    node.receive(m(1), Payload::Removed(Epoch(1)));
    assert_eq!(node.role(), "joining", "that was an older primary");
    node.receive(m(1), Payload::Removed(Epoch(2)));
    assert_eq!(node.role(), "non-member");
}
