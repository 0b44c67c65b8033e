//! Fences at managing nodes.

use super::*;

#[test]
fn backup_flushes_its_promise_before_it_responds_to_a_fence() {
    promised_backup(&[1, 2])
        .receive(l(1), fence(4, CopyId::default()))
        .assert_effects(
            "note promises, epoch 4
         write g0 promised 4, last led 0
         flush
         send l1: g0 fenced epoch 4, log ends 2@2",
        );
}

#[test]
fn backup_responds_again_to_a_fence_of_its_promised_epoch() {
    promised_backup(&[1, 2])
        .receive(l(1), fence(3, CopyId::default()))
        .assert_effects("send l1: g0 fenced epoch 3, log ends 2@2");
}

#[test]
fn backup_rejects_a_fence_of_an_older_epoch() {
    promised_backup(&[1, 2])
        .receive(l(1), fence(2, CopyId::default()))
        .assert_effects("send l1: g0 stale_epoch, epoch 3 is promised");
}

#[test]
fn restarted_backup_keeps_its_promise() {
    let mut backup = promised_backup(&[1, 2]);
    let output = backup.receive(l(1), fence(4, CopyId::default()));
    let written = records_written(&output).remove(0);
    let mut again = node(m(2), 4, &[logged(1, &[1, 2]), written]);
    again
        .receive(m(1), replicate(3, at(2, 2), &[3], 0))
        .assert_effects(
            "note refuses old primary m1, epoch 3
         send m1: g0 stale_epoch, epoch 4 is promised",
        );
}

#[test]
fn backup_ignores_a_fence_for_another_copy() {
    let mut backup = promised_backup(&[1, 2]);
    backup
        .receive(l(1), fence(4, copy(2, 1)))
        .assert_effects("");
    assert_eq!(backup.replica().durable.promised, Epoch(3));
}

#[test]
fn node_with_an_unrecorded_copy_ignores_a_fence() {
    let mut backup = node(m(2), 4, &[promised(3, 0, Some(copy(2, 1)))]);
    backup
        .receive(l(1), fence(4, CopyId::default()))
        .assert_effects("");
    backup.receive(l(1), fence(4, copy(2, 1))).assert_effects(
        "note promises, epoch 4
         write g0 promised 4, last led 0
         flush
         send l1: g0 fenced epoch 4, log ends 0@0",
    );
}

#[test]
fn node_without_a_copy_ignores_a_fence() {
    let mut node = node(m(2), 4, &[promised(3, 0, None)]);
    node.receive(l(1), fence(4, CopyId::default()))
        .assert_effects("");
}

#[test]
fn wiped_node_requests_a_state_transfer_and_ignores_fences() {
    let config = config(4, 1, Options::default());
    let mut out = netsplit::Outbox::new();
    let now = netsplit::Now {
        wall: START,
        mono: START,
    };
    let config = std::sync::Arc::new(config);
    let mut wiped =
        <Server as netsplit::Process>::boot(&config, m(2), Incarnation(1), now, &[], &mut out);
    assert_eq!(
        out.to_string(),
        "note disk is empty\n\
         rewrite with 1 records\n\
         flush\n\
         arm RequestStateTransfer(GroupId(0)) within 2s..4s\n\
         send l1 past flush: g0 request_state_transfer\n"
    );
    out.drain();
    let fence = Input::Delivered(l(1), message(fence(4, CopyId::default())));
    netsplit::Process::step(&mut wiped, now, fence, &mut out);
    assert_eq!(out.to_string(), "");
}
