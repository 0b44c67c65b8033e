//! End of a primary: newer epochs, restarts and graceful stops.

use super::*;

/// Primary of epoch 2, with one entry of epoch 1 and its no-op entry.
fn primary() -> TestNode<Server> {
    let mut primary = new_primary(3, 2, &[1]);
    primary.flushed(EPOCH_FLUSH);
    primary
}

/// First effects when that primary learns of epoch 3.
const DEPOSED: &str = "note promises, epoch 3
    write g0 promised 3, last led 2
    note deposed, epoch 2
    disarm Heartbeat(GroupId(0))
    disarm Resend(GroupId(0), m2)
    disarm Resend(GroupId(0), m3)
    disarm Resend(GroupId(0), m4)";

#[test]
fn primary_steps_down_for_a_newer_epoch_or_configuration() {
    for (from, payload) in [
        (m(2), Payload::StaleEpoch(Epoch(3))),
        (l(1), Payload::Config(Box::new(group_config(3, 3)))),
    ] {
        let mut primary = primary();
        let output = primary.receive(from, payload);
        output.assert_effects(&format!("{DEPOSED}\nflush"));
        assert_eq!(primary.role(), "backup");
    }
}

#[test]
fn primary_ignores_its_own_epoch() {
    let mut primary = primary();
    primary
        .receive(m(2), Payload::StaleEpoch(Epoch(2)))
        .assert_effects("");
    primary
        .receive(l(1), Payload::Config(Box::new(group_config(2, 3))))
        .assert_effects("");
    assert_eq!(primary.role(), "primary");
}

#[test]
fn deposed_primary_follows_the_new_one_and_discards_unaccepted_entries() {
    let mut primary = primary();
    primary
        .receive(m(2), replicate(3, at(1, 1), &[3], 0))
        .assert_effects(&format!(
            "{DEPOSED}
             note rolls back from 2
             write g0 2: no-op
             flush
             send m2: g0 confirmed epoch 3, matched 2, executed 0"
        ));
    assert_eq!(primary.log(), [1, 3]);
}

#[test]
fn primary_steps_down_for_a_fence_of_a_newer_epoch() {
    let mut primary = primary();
    primary
        .receive(l(1), fence(3, CopyId::default()))
        .assert_effects(&format!(
            "{DEPOSED}
             flush
             send l1: g0 fenced epoch 3, log ends 2@2"
        ));
    assert_eq!(primary.role(), "backup");
}

#[test]
fn primary_remains_after_a_fence_of_its_own_epoch() {
    let mut primary = primary();
    primary
        .receive(l(1), fence(2, CopyId::default()))
        .assert_effects("send l1: g0 fenced epoch 2, log ends 2@2");
    assert_eq!(primary.role(), "primary");
}

#[test]
fn primary_ignores_a_second_promotion_in_its_epoch() {
    let mut primary = primary();
    primary.receive(l(1), promote(2, 3)).assert_effects("");
    assert_eq!(primary.log(), [1, 2]);
}

#[test]
fn primary_accepts_a_promotion_in_a_newer_epoch() {
    let mut primary = primary();
    primary
        .receive(l(1), promote(3, 3))
        .assert_effects(&format!(
            "{DEPOSED}
             note becomes primary, epoch 3
             write g0 promised 3, last led 3
             write g0 3: no-op
             flush
             arm Heartbeat(GroupId(0)) within 1s
             send l1: g0 heartbeat epoch 3, renew the lease"
        ));
    assert_eq!(primary.log(), [1, 2, 3]);
}

#[test]
fn node_rejects_promotion_in_an_epoch_before_its_promise() {
    let mut primary = primary();
    primary
        .receive(l(1), promote(1, 3))
        .assert_effects("send l1: g0 stale_epoch, epoch 2 is promised");
}

#[test]
fn deposed_primary_ignores_late_confirmations_and_flushes() {
    let mut primary = new_primary(1, 1, &[]);
    primary.receive(m(2), Payload::StaleEpoch(Epoch(2)));
    primary.receive(m(2), confirmed(1, 1, 0)).assert_effects("");
    primary.flushed(EPOCH_FLUSH).assert_effects("");
    assert_eq!(primary.accepted(), 0);
}

#[test]
fn restarted_primary_steps_down() {
    let disk = [logged(1, &[1, 2]), promised(2, 2, Some(CopyId::default()))];
    let disk: Vec<_> = disk.into_iter().map(Ok).collect();
    let config = config(4, 2, Options::default());
    let (mut node, output): (TestNode<Server>, _) = TestNode::boot_among(config, m(1), &disk);
    output.assert_effects(
        "note steps down, epoch 2
         send l1 past flush: g0 stepped_down epoch 2
         send l2 past flush: g0 stepped_down epoch 2",
    );
    node.receive(l(1), promote(2, 3)).assert_effects(
        "note steps down, epoch 2
         send l1 past flush: g0 stepped_down epoch 2
         send l2 past flush: g0 stepped_down epoch 2",
    );
    assert_eq!(node.role(), "backup");
}

#[test]
fn restarted_primary_of_an_older_epoch_sends_nothing() {
    let disk = [logged(1, &[1, 2]), promised(3, 2, Some(CopyId::default()))];
    let disk: Vec<_> = disk.into_iter().map(Ok).collect();
    let config = config(4, 2, Options::default());
    let (mut node, output): (TestNode<Server>, _) = TestNode::boot_among(config, m(1), &disk);
    output.assert_effects("");
    node.receive(l(1), promote(4, 3));
    assert_eq!(node.role(), "primary");
}

#[test]
fn node_without_the_recorded_copy_is_not_promoted() {
    let mut other = group_config(2, 3);
    other.copies.insert(m(1), copy(1, 4));
    let mut node = node(m(1), 4, &[]);
    node.receive(l(1), Payload::Promote(Box::new(other)))
        .assert_effects("");
    assert_eq!(node.role(), "backup");
}

#[test]
fn backup_ignores_the_promotion_of_another_node() {
    let mut node = node(m(2), 4, &[]);
    node.receive(l(1), promote(2, 3)).assert_effects("");
    assert_eq!(node.role(), "backup");
}

#[test]
fn quitting_primary_steps_down_first() {
    primary().step(Input::Quit).assert_effects(
        "note deposed, epoch 2
         disarm Heartbeat(GroupId(0))
         disarm Resend(GroupId(0), m2)
         disarm Resend(GroupId(0), m3)
         disarm Resend(GroupId(0), m4)
         note steps down, epoch 2
         send l1 past flush: g0 stepped_down epoch 2
         stop: was asked to quit",
    );
}

#[test]
fn quitting_primary_says_nothing_before_its_epoch_is_on_disk() {
    let mut primary = new_primary(1, 1, &[]);
    primary.step(Input::Quit).assert_effects(
        "note deposed, epoch 1
         disarm Heartbeat(GroupId(0))
         disarm Resend(GroupId(0), m2)
         stop: was asked to quit",
    );
}
