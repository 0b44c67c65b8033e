//! Membership changes and state transfers at the primary.

use super::*;

/// `m1`, primary with this number of backups among four managing nodes. Its no-op entry is accepted.
fn primary_with(backups: u32, options: Options) -> TestNode<Server> {
    let (mut primary, _): (TestNode<Server>, _) =
        TestNode::boot_among(config(4, 1, options), m(1), &[]);
    primary.receive(l(1), promote(1, backups));
    primary.flushed(EPOCH_FLUSH);
    let hash = primary.replica().machine.hash();
    for backup in 2..=backups + 1 {
        primary.receive(m(backup), confirmed_by(1, 1, 0, hash, CopyId::default()));
    }
    assert_eq!(primary.accepted(), 1);
    primary
}

fn primary(backups: u32) -> TestNode<Server> {
    primary_with(backups, with_backups(backups))
}

fn add(number: u32) -> Payload {
    let node = m(number);
    Payload::AddBackup { node, anew: false }
}

fn acknowledge(transfer: u64, part: u64) -> Payload {
    let copy = copy(1, transfer);
    Payload::StateTransferAck {
        copy,
        part,
        incarnation: Incarnation(0),
    }
}

fn active(transfer: u64, at: Position) -> Payload {
    let copy = copy(1, transfer);
    Payload::Active { copy, at }
}

fn members_recorded(version: u64, backups: &[u32], copies: &[(u32, CopyId)]) -> Payload {
    Payload::MembersRecorded {
        epoch: Epoch(1),
        members: MemberList {
            version,
            backups: backups.iter().copied().map(m).collect(),
            copies: copies
                .iter()
                .map(|(node, copy)| (m(*node), *copy))
                .collect(),
        },
    }
}

/// Logs and flushes an update at the primary.
fn log_update(primary: &mut TestNode<Server>, number: u64) {
    primary.receive(c(1), request(number, put(7, number)));
    primary.flushed(u64::MAX);
}

#[test]
fn state_transfer_to_a_new_node_starts_once() {
    let mut primary = primary(2);
    primary.receive(l(1), add(4)).assert_effects(
        "note state transfer to m4
         send m4: g0 state_transfer 0: 0 resources as of 1
         arm Resend(GroupId(0), m4) within 200ms",
    );
    primary.receive(l(1), add(4)).assert_effects("");
}

#[test]
fn backup_and_primary_get_no_state_transfer() {
    let mut primary = primary(2);
    primary.receive(l(1), add(3)).assert_effects("");
    primary.receive(l(1), add(1)).assert_effects("");
}

#[test]
fn state_transfer_sends_parts_and_then_the_logged_updates() {
    let parts = Options {
        resources: 3,
        copy_batch: 2,
        ..with_backups(2)
    };
    let mut primary = primary_with(2, parts);
    primary.receive(l(1), add(4)).assert_effects(
        "note state transfer to m4
         send m4: g0 state_transfer 0: 2 resources as of 1
         arm Resend(GroupId(0), m4) within 200ms",
    );
    log_update(&mut primary, 1);
    let hash = primary.replica().machine.hash();
    for backup in [2, 3] {
        primary.receive(m(backup), confirmed_by(1, 2, 1, hash, CopyId::default()));
    }
    assert_eq!(primary.accepted(), 2);
    primary
        .receive(m(4), acknowledge(1, 0))
        .assert_effects("send m4: g0 state_transfer 1: 1 resource as of 2");
    // Acknowledgements of another transfer and of an earlier part.
    primary.receive(m(4), acknowledge(2, 1)).assert_effects("");
    primary.receive(m(4), acknowledge(1, 0)).assert_effects("");
    primary.receive(m(4), acknowledge(1, 1)).assert_effects(
        "note replays log to m4
         send m4: g0 replay after 1: c1/1 put k7=v1
         send m4: g0 activate at 2@1",
    );
}

#[test]
fn state_transfer_that_just_fits_is_one_part() {
    let parts = Options {
        resources: 2,
        copy_batch: 2,
        ..with_backups(2)
    };
    let mut primary = primary_with(2, parts);
    primary.receive(l(1), add(4)).assert_effects(
        "note state transfer to m4
         send m4: g0 state_transfer 0: 2 resources as of 1
         arm Resend(GroupId(0), m4) within 200ms",
    );
    primary.receive(m(4), acknowledge(1, 0)).assert_effects(
        "note replays log to m4
         send m4: g0 replay after 1: nothing
         send m4: g0 activate at 1@1",
    );
}

#[test]
fn replay_sends_batches_one_after_another() {
    let one_by_one = Options {
        batch: 1,
        ..with_backups(1)
    };
    let mut primary = primary_with(1, one_by_one);
    primary.receive(l(1), add(3));
    for number in [1, 2] {
        log_update(&mut primary, number);
        primary.receive(m(2), confirmed(1, number + 1, 0));
    }
    assert_eq!(primary.accepted(), 3);
    primary.receive(m(3), acknowledge(1, 0)).assert_effects(
        "note replays log to m3
         send m3: g0 replay after 1: c1/1 put k7=v1",
    );
    let replayed = || {
        let (copy, upto) = (copy(1, 1), Seq(2));
        Payload::Replayed { copy, upto }
    };
    primary.receive(m(3), replayed()).assert_effects(
        "send m3: g0 replay after 2: c1/2 put k7=v2
         send m3: g0 activate at 3@1",
    );
    primary.receive(m(3), replayed()).assert_effects("");
}

/// `m1` with the backup `m2`, and `m3`, which has received all parts of a state transfer. One update was accepted since.
fn with_joining_node() -> TestNode<Server> {
    let mut primary = primary(1);
    primary.receive(l(1), add(3));
    primary.receive(m(3), acknowledge(1, 0));
    log_update(&mut primary, 1);
    primary.receive(m(2), confirmed(1, 2, 0));
    assert_eq!(primary.accepted(), 2);
    primary
}

#[test]
fn active_node_receives_entries_but_does_not_count() {
    let mut primary = with_joining_node();
    primary.receive(m(3), active(1, at(1, 1))).assert_effects(
        "send m3 past flush: g0 replicate epoch 1, after 1@1: c1/1 put k7=v1, accepted 2",
    );
    log_update(&mut primary, 2);
    let confirmation = || confirmed_by(1, 2, 0, 0, copy(1, 1));
    primary.receive(m(3), confirmation());
    assert_eq!(primary.accepted(), 2);
}

#[test]
fn primary_ignores_an_active_node_with_another_copy_or_an_unknown_position() {
    let mut primary = with_joining_node();
    primary
        .receive(m(3), active(2, at(1, 1)))
        .assert_effects("");
    primary
        .receive(m(3), active(1, at(3, 1)))
        .assert_effects("");
    primary
        .receive(m(3), active(1, at(2, 2)))
        .assert_effects("");
}

#[test]
fn member_list_is_requested_when_both_quorums_have_all_accepted_entries() {
    let mut primary = with_joining_node();
    primary.receive(m(3), active(1, at(1, 1)));
    primary
        .receive(m(3), confirmed_by(1, 2, 0, 0, copy(1, 1)))
        .assert_effects("send l1: g0 record_members epoch 1, backups [m2, m3]");
}

/// The same after `m3` is active, and the controllers were asked to record it.
fn during_change() -> TestNode<Server> {
    let mut primary = with_joining_node();
    primary.receive(m(3), active(1, at(2, 1)));
    let change = match &primary.replica().role {
        ReplicaRole::Primary(state) => state.change.clone(),
        _ => None,
    };
    assert_eq!(change.map(|change| change.node), Some(m(3)));
    primary
}

#[test]
fn old_quorum_alone_accepts_nothing_during_a_change() {
    let mut primary = during_change();
    log_update(&mut primary, 2);
    primary.receive(m(2), confirmed(1, 3, 0)).assert_effects("");
    primary
        .receive(m(3), confirmed_by(1, 3, 0, 0, copy(1, 1)))
        .assert_effects("send c1 past flush: g0 response 2: written @3");
}

#[test]
fn new_backup_alone_accepts_nothing_during_a_change() {
    let mut primary = during_change();
    log_update(&mut primary, 2);
    primary
        .receive(m(3), confirmed_by(1, 3, 0, 0, copy(1, 1)))
        .assert_effects("");
    primary
        .receive(m(2), confirmed(1, 3, 0))
        .assert_effects("send c1 past flush: g0 response 2: written @3");
}

#[test]
fn member_list_is_requested_with_each_heartbeat_until_it_is_recorded() {
    let mut primary = during_change();
    primary.advance(Span::secs(1));
    primary.fire(Timer::Heartbeat(GROUP)).assert_effects(
        "arm Heartbeat(GroupId(0)) within 1s
         send l1: g0 heartbeat epoch 1, renew the lease
         send l1: g0 record_members epoch 1, backups [m2, m3]
         send m2 past flush: g0 replicate epoch 1, after 2@1: nothing, accepted 2
         send m3 past flush: g0 replicate epoch 1, after 2@1: nothing, accepted 2",
    );
    primary
        .receive(l(1), members_recorded(1, &[2, 3], &[(3, copy(1, 1))]))
        .assert_effects("note counts acks of 2 backups");
    primary.advance(Span::secs(1));
    primary.fire(Timer::Heartbeat(GROUP)).assert_effects(
        "arm Heartbeat(GroupId(0)) within 1s
         send l1: g0 heartbeat epoch 1, renew the lease
         send m2 past flush: g0 replicate epoch 1, after 2@1: nothing, accepted 2
         send m3 past flush: g0 replicate epoch 1, after 2@1: nothing, accepted 2",
    );
}

#[test]
fn primary_ignores_old_and_unexpected_member_lists() {
    let mut primary = during_change();
    primary
        .receive(l(1), members_recorded(1, &[2, 4], &[]))
        .assert_effects("");
    primary
        .receive(l(1), members_recorded(2, &[2, 3], &[(3, copy(1, 1))]))
        .assert_effects("");
    primary.receive(l(1), members_recorded(1, &[2, 3], &[(3, copy(1, 1))]));
    let after = primary.process.clone();
    primary
        .receive(l(1), members_recorded(1, &[2, 3], &[(3, copy(1, 1))]))
        .assert_effects("");
    primary
        .receive(l(1), members_recorded(0, &[2], &[]))
        .assert_effects("");
    assert_eq!(primary.process, after);
}

#[test]
fn removed_backup_counts_until_the_removal_is_recorded() {
    let mut primary = primary(2);
    primary
        .receive(l(1), Payload::RemoveBackup(m(3)))
        .assert_effects("send l1: g0 record_members epoch 1, backups [m2]");
    log_update(&mut primary, 1);
    primary.receive(m(2), confirmed(1, 2, 0)).assert_effects("");
    primary
        .receive(l(1), members_recorded(1, &[2], &[]))
        .assert_effects(
            "note counts acks of 1 backup
         note removes backup m3
         disarm Resend(GroupId(0), m3)
         send m3: g0 removed epoch 1
         send c1 past flush: g0 response 1: written @2",
        );
}

/// `m4` does not respond, and `m2` alone is no quorum. So `m3` is not removed yet, and updates continue.
#[test]
fn removal_waits_for_a_responsive_quorum_of_the_others() {
    let mut primary = primary(3);
    log_update(&mut primary, 1);
    primary.receive(m(2), confirmed(1, 2, 0));
    primary.receive(m(3), confirmed(1, 2, 0));
    for _ in 0..6 {
        primary.fire(Timer::Resend(GROUP, m(4)));
    }
    primary
        .receive(l(1), Payload::RemoveBackup(m(3)))
        .assert_effects("");
    log_update(&mut primary, 2);
    primary.receive(m(2), confirmed(1, 3, 0)).assert_effects("");
    primary
        .receive(m(3), confirmed(1, 3, 0))
        .assert_effects("send c1 past flush: g0 response 2: written @3");
    primary
        .receive(m(4), confirmed(1, 3, 0))
        .assert_effects("send l1: g0 record_members epoch 1, backups [m2, m4]");
}

#[test]
fn late_request_for_a_copy_does_not_add_a_removed_backup() {
    let mut primary = primary(2);
    let node = m(3);
    primary.receive(l(1), Payload::RemoveBackup(node));
    primary.receive(l(1), members_recorded(1, &[2], &[]));
    primary
        .receive(l(1), Payload::AddBackup { node, anew: true })
        .assert_effects("");
}

#[test]
fn primary_does_not_remove_its_last_backup() {
    let mut primary = primary(1);
    primary
        .receive(l(1), Payload::RemoveBackup(m(2)))
        .assert_effects("");
}

#[test]
fn removal_of_a_joining_node_cancels_its_state_transfer() {
    let mut primary = primary(2);
    primary.receive(l(1), add(4));
    primary
        .receive(l(1), Payload::RemoveBackup(m(4)))
        .assert_effects("disarm Resend(GroupId(0), m4)");
    primary.receive(m(4), acknowledge(1, 0)).assert_effects("");
}

#[test]
fn backup_without_a_copy_counts_again_when_its_new_copy_is_recorded() {
    let mut primary = primary(2);
    let node = m(3);
    primary
        .receive(l(1), Payload::AddBackup { node, anew: true })
        .assert_effects("send m3: g0 check_copy");
    primary
        .receive(node, Payload::NoCopy(copy(1, 7)))
        .assert_effects("");
    primary
        .receive(node, Payload::NoCopy(CopyId::default()))
        .assert_effects(
            "note state transfer to m3
         send m3: g0 state_transfer 0: 0 resources as of 1",
        );
    log_update(&mut primary, 1);
    primary.receive(m(2), confirmed(1, 2, 0));
    // A delayed confirmation with the old copy.
    primary.receive(m(3), confirmed(1, 2, 0)).assert_effects("");
    primary.receive(m(3), acknowledge(1, 0)).assert_effects(
        "note replays log to m3
         send m3: g0 replay after 1: nothing
         send m3: g0 activate at 1@1",
    );
    primary.receive(m(3), active(1, at(1, 1))).assert_effects(
        "send m3 past flush: g0 replicate epoch 1, after 1@1: c1/1 put k7=v1, accepted 1
         send l1: g0 record_members epoch 1, backups [m2, m3]",
    );
    let confirmation = || confirmed_by(1, 2, 0, 0, copy(1, 1));
    primary.receive(m(3), confirmation()).assert_effects("");
    assert_eq!(primary.accepted(), 1);
    primary
        .receive(l(1), members_recorded(1, &[2, 3], &[(3, copy(1, 1))]))
        .assert_effects(
            "note counts acks of 2 backups
         send c1 past flush: g0 response 1: written @2",
        );
    assert_eq!(primary.accepted(), 2);
}

#[test]
fn backup_with_an_unrecorded_copy_does_not_count() {
    let mut primary = primary(1);
    log_update(&mut primary, 1);
    primary
        .receive(m(2), confirmed_by(1, 2, 0, 0, copy(1, 7)))
        .assert_effects(
            "note state transfer to m2
             send m2: g0 state_transfer 0: 0 resources as of 1",
        );
    assert_eq!(primary.accepted(), 1);
}

/// `m1`, primary of epoch 3, whose log begins behind 5@2, since it joined by a state transfer.
fn primary_with_a_base() -> TestNode<Server> {
    let base = Record::Base {
        group: GROUP,
        at: at(5, 2),
        resources: Resources::from([]),
    };
    let mut primary = node(m(1), 3, &[base]);
    primary.receive(l(1), promote(3, 2));
    primary.flushed(EPOCH_FLUSH);
    primary
}

#[test]
fn backup_that_ends_at_the_base_receives_the_whole_log() {
    let mut primary = primary_with_a_base();
    primary.receive(c(1), request(1, put(7, 70)));
    primary.receive(m(2), confirmed(3, 5, 0)).assert_effects(
        "send m2 past flush: g0 replicate epoch 3, after 5@2: no-op; c1/1 put k7=v70, accepted 5",
    );
}

#[test]
fn backup_that_ends_before_the_base_or_conflicts_at_it_gets_a_state_transfer() {
    for hint in [at(4, 2), at(5, 1)] {
        primary_with_a_base()
            .receive(m(2), missing_entries(3, 5, hint))
            .assert_effects(
                "note state transfer to m2
                 send m2: g0 state_transfer 0: 0 resources as of 5",
            );
    }
}

#[test]
fn delayed_rejection_starts_no_state_transfer() {
    let mut primary = primary_with_a_base();
    primary.receive(m(2), confirmed(3, 5, 0));
    primary
        .receive(m(2), missing_entries(3, 5, at(5, 1)))
        .assert_effects("send m2: g0 check_copy");
}

#[test]
fn state_transfer_without_response_is_resent_and_then_restarted() {
    let short = Options {
        resend_max: Span::millis(400),
        ..with_backups(2)
    };
    let mut primary = primary_with(2, short);
    primary.receive(l(1), add(4));
    let again = Timer::Resend(GROUP, m(4));
    primary.fire(again).assert_effects(
        "send m4: g0 state_transfer 0: 0 resources as of 1
         arm Resend(GroupId(0), m4) within 400ms",
    );
    primary.fire(again).assert_effects(
        "note state transfer to m4
         send m4: g0 state_transfer 0: 0 resources as of 1
         arm Resend(GroupId(0), m4) within 200ms",
    );
    primary.receive(m(4), acknowledge(1, 0)).assert_effects("");
}

#[test]
fn silent_active_node_gets_a_new_state_transfer_only_if_its_copy_is_lost() {
    let short = Options {
        resend_max: Span::millis(400),
        ..with_backups(1)
    };
    let mut primary = primary_with(1, short);
    primary.receive(l(1), add(3));
    primary.receive(m(3), acknowledge(1, 0));
    primary.receive(m(3), active(1, at(1, 1)));
    log_update(&mut primary, 1);
    let is_transfer = |effect: &Effect<SiblingQuorum>| {
        matches!(effect, Effect::Note(events::Event::StateTransfer(_)))
    };
    let is_check = |effect: &Effect<SiblingQuorum>| matches!(effect, Effect::Send { message, .. } if message.payload == Payload::CheckCopy(copy(1, 1)));
    let mut has_checked = false;
    for _ in 0..4 {
        let output = primary.fire(Timer::Resend(GROUP, m(3)));
        assert!(
            !output.effects().iter().any(is_transfer),
            "it may just be slow"
        );
        has_checked |= output.effects().iter().any(is_check);
    }
    assert!(has_checked);
    let output = primary.receive(m(3), Payload::NoCopy(copy(1, 1)));
    assert!(output.effects().iter().any(is_transfer));
}

#[test]
fn controller_has_time_to_record_a_renewal() {
    let mut primary = primary(1);
    let asks = |output: &StepOutput| -> Vec<NodeId> {
        let renews = |(to, message): (NodeId, &Message)| {
            let renews = matches!(
                message.payload,
                Payload::Heartbeat {
                    renewal: Some(_),
                    ..
                }
            );
            renews.then_some(to)
        };
        output.messages().filter_map(renews).collect()
    };
    primary.advance(Span::secs(1));
    assert_eq!(asks(&primary.fire(Timer::Heartbeat(GROUP))), [l(1)]);
    primary.advance(Span::millis(199));
    assert_eq!(asks(&primary.fire(Timer::Heartbeat(GROUP))), []);
    primary.advance(Span::millis(1));
    assert_eq!(asks(&primary.fire(Timer::Heartbeat(GROUP))).len(), 1);
}
