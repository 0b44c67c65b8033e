//! Failover at a controller.

use netsplit::{Now, Outbox};
use netsplit_common::register::{Ballot, RegisterState, Version};

use super::super::super::failover::Failover;
use super::super::super::options::Rules;
use super::*;

/// Default failure timeout.
const FAILURE_TIMEOUT: Span = Span::secs(10);
/// Default failure timeout for a primary that a client has reported.
const REPORTED_FAILURE_TIMEOUT: Span = Span::millis(2_500);

/// The only controller, after it has opened epoch 2 and sent fences.
fn fencing() -> TestNode<Server> {
    let mut controller = controller();
    controller.receive(m(1), Payload::SteppedDown(Epoch(1)));
    assert!(matches!(controller.group().failover, Failover::Fencing(_)));
    controller
}

fn fenced(epoch: u64, last: Position) -> Payload {
    let epoch = Epoch(epoch);
    Payload::Fenced { epoch, last }
}

/// Node that is promoted after these responses to fences, in this order.
fn promoted_after(answers: &[(u32, Position)]) -> Option<NodeId> {
    let mut controller = fencing();
    for (node, last) in answers {
        controller.receive(m(*node), fenced(2, *last));
    }
    controller.group().known.primary
}

/// Faults can target a controller during a failover.
#[test]
fn controller_has_the_role_coordinator_during_a_failover() {
    let role =
        |controller: TestNode<Server>| netsplit::Process::role(&controller.process).unwrap().name;
    assert_eq!(role(controller()), "controller");
    assert_eq!(role(fencing()), "coordinator");
}

#[test]
fn primary_is_not_suspected_at_the_failure_timeout() {
    let mut controller = controller();
    controller
        .set_time(FAILURE_TIMEOUT)
        .fire(Timer::CheckPrimary(GROUP))
        .assert_effects(
            "arm CheckPrimary(GroupId(0)) within 1s
         send m1: g0 promote epoch 1, primary m1, backups m2 m3 m4",
        );
}

#[test]
fn failover_starts_after_the_failure_timeout_and_waits_for_the_lease() {
    let mut controller = controller();
    controller.set_time(FAILURE_TIMEOUT + Span::nanos(1));
    controller.fire(Timer::CheckPrimary(GROUP)).assert_effects(
        "arm CheckPrimary(GroupId(0)) within 1s
         send m1: g0 promote epoch 1, primary m1, backups m2 m3 m4
         note suspects m1, primary of epoch 1
         write g0 promised 2/l1/0
         flush
         arm LeaseExpired(GroupId(0)) within 5.5s
         send m1: g0 promote epoch 1, primary m1, backups m2 m3 m4",
    );
    controller.fire(Timer::LeaseExpired(GROUP)).assert_effects(
        "write g0 promised 3/l1/0
         flush
         write g0 accepted 3/l1/0: epoch 2, no primary after m1, backups m2 m3 m4 @1
         flush
         disarm LeaseExpired(GroupId(0))
         disarm Failover(GroupId(0))
         note starts failover, epoch 2
         send m1: g0 fence epoch 2
         send m2: g0 fence epoch 2
         send m3: g0 fence epoch 2
         send m4: g0 fence epoch 2
         arm Failover(GroupId(0)) within 200ms",
    );
}

#[test]
fn report_is_ignored_if_the_primary_was_heard_recently() {
    let mut controller = controller();
    controller.set_time(REPORTED_FAILURE_TIMEOUT);
    controller
        .receive(c(1), Payload::ReportPrimary(Epoch(1)))
        .assert_effects("send c1: g0 config epoch 1, primary m1, backups m2 m3 m4");
}

#[test]
fn report_of_a_silent_primary_starts_a_failover() {
    let mut controller = controller();
    controller.set_time(REPORTED_FAILURE_TIMEOUT + Span::nanos(1));
    controller
        .receive(c(1), Payload::ReportPrimary(Epoch(0)))
        .assert_effects("send c1: g0 config epoch 1, primary m1, backups m2 m3 m4");
    controller
        .receive(c(1), Payload::ReportPrimary(Epoch(1)))
        .assert_effects(
            "note suspects m1, primary of epoch 1
         write g0 promised 2/l1/0
         flush
         arm LeaseExpired(GroupId(0)) within 5.5s
         send m1: g0 promote epoch 1, primary m1, backups m2 m3 m4
         send c1: g0 config epoch 1, primary m1, backups m2 m3 m4",
        );
}

#[test]
fn heartbeat_cancels_a_failover_that_waits_for_the_lease() {
    let mut controller = controller();
    controller
        .set_time(FAILURE_TIMEOUT + Span::nanos(1))
        .fire(Timer::CheckPrimary(GROUP));
    let alive = Payload::Heartbeat {
        epoch: Epoch(1),
        renewal: None,
    };
    controller
        .receive(m(1), alive)
        .assert_effects("disarm LeaseExpired(GroupId(0))");
    controller
        .fire(Timer::LeaseExpired(GROUP))
        .assert_effects("");
}

#[test]
fn failover_does_not_wait_for_a_primary_that_stepped_down() {
    let mut controller = controller();
    controller
        .receive(m(2), Payload::SteppedDown(Epoch(1)))
        .assert_effects("");
    controller
        .receive(m(1), Payload::SteppedDown(Epoch(0)))
        .assert_effects("");
    controller
        .receive(m(1), Payload::SteppedDown(Epoch(1)))
        .assert_effects(
            "note suspects m1, primary of epoch 1
         write g0 promised 2/l1/0
         flush
         write g0 promised 3/l1/0
         flush
         write g0 accepted 3/l1/0: epoch 2, no primary after m1, backups m2 m3 m4 @1
         flush
         disarm LeaseExpired(GroupId(0))
         disarm Failover(GroupId(0))
         note starts failover, epoch 2
         send m1: g0 fence epoch 2
         send m2: g0 fence epoch 2
         send m3: g0 fence epoch 2
         send m4: g0 fence epoch 2
         arm Failover(GroupId(0)) within 200ms",
        );
}

#[test]
fn fence_is_resent_to_nodes_without_response() {
    let mut controller = fencing();
    controller
        .receive(m(3), fenced(2, at(4, 1)))
        .assert_effects("");
    controller.fire(Timer::Failover(GROUP)).assert_effects(
        "send m1: g0 fence epoch 2
         send m2: g0 fence epoch 2
         send m4: g0 fence epoch 2
         arm Failover(GroupId(0)) within 200ms",
    );
}

#[test]
fn node_is_promoted_when_a_query_quorum_is_fenced() {
    let mut controller = fencing();
    controller
        .receive(m(2), fenced(2, at(4, 1)))
        .assert_effects("");
    controller
        .receive(m(3), fenced(2, at(5, 1)))
        .assert_effects(
            "write g0 promised 4/l1/0
         flush
         write g0 accepted 4/l1/0: epoch 2, primary m3, backups m2 m4 m1 @2
         flush
         disarm LeaseExpired(GroupId(0))
         disarm Failover(GroupId(0))
         disarm LeaseExpired(GroupId(0))
         disarm Failover(GroupId(0))
         note promotes m3, epoch 2
         send m3: g0 promote epoch 2, primary m3, backups m2 m4 m1",
        );
    // The previous primary becomes the last backup.
    let known = &controller.group().known;
    assert_eq!((known.epoch, known.primary), (Epoch(2), Some(m(3))));
    assert_eq!(known.backups, [2, 4, 1].map(m));
}

#[test]
fn query_quorum_of_three_backups_is_two() {
    assert_eq!(promoted_after(&[(2, at(4, 1))]), None);
    assert_eq!(promoted_after(&[(2, at(4, 1)), (2, at(4, 1))]), None);
    assert_eq!(promoted_after(&[(2, at(4, 1)), (3, at(4, 1))]), Some(m(2)));
}

#[test]
fn best_log_is_selected_by_epoch_then_length_then_order() {
    assert_eq!(promoted_after(&[(2, at(9, 1)), (4, at(3, 2))]), Some(m(4)));
    assert_eq!(promoted_after(&[(2, at(4, 1)), (4, at(5, 1))]), Some(m(4)));
    assert_eq!(promoted_after(&[(4, at(4, 1)), (3, at(4, 1))]), Some(m(3)));
}

#[test]
fn last_primary_alone_is_a_query_quorum() {
    assert_eq!(promoted_after(&[(1, at(4, 1))]), Some(m(1)));
    assert_eq!(promoted_after(&[(2, at(6, 1)), (1, at(4, 1))]), Some(m(2)));
    assert_eq!(promoted_after(&[(2, at(4, 1)), (1, at(4, 1))]), Some(m(1)));
}

#[test]
fn responses_of_non_members_and_to_other_fences_do_not_count() {
    let mut controller = fencing();
    controller.receive(m(2), fenced(1, at(4, 1)));
    controller.receive(m(2), fenced(3, at(4, 1)));
    controller.receive(m(9), fenced(2, at(4, 1)));
    controller.receive(m(3), fenced(2, at(4, 1)));
    assert_eq!(controller.group().known.primary, None);
}

/// Ballot and value with which `l2` has opened epoch 2.
fn opened_by_another() -> (Ballot, RegisterState<GroupConfig>) {
    let ballot = Ballot {
        node: l(2),
        ..ballot(2)
    };
    let held = RegisterState {
        version: Version(1),
        value: group_config(1, 3).without_primary(),
        latest: [].into(),
    };
    (ballot, held)
}

/// `l1`, one of three controllers, which waits for the lease to expire.
fn waiting_of_three() -> TestNode<Server> {
    let (mut controller, _): (TestNode<Server>, _) =
        TestNode::boot_among(config(4, 3, Options::default()), l(1), &[]);
    controller.promises_register(l(2), 1, None);
    controller
        .set_time(FAILURE_TIMEOUT + Span::nanos(1))
        .fire(Timer::CheckPrimary(GROUP));
    controller.promises_register(l(2), 2, None);
    assert_eq!(controller.group().failover, Failover::AwaitingLeaseEnd);
    controller
}

#[test]
fn controller_loses_the_failover_to_another_that_has_opened_the_epoch() {
    let mut controller = waiting_of_three();
    controller.fire(Timer::LeaseExpired(GROUP)).assert_effects(
        "send l2 past flush: g0 register prepare 3/l1/0
         send l3 past flush: g0 register prepare 3/l1/0
         write g0 promised 3/l1/0
         flush
         arm ConfigRegister(GroupId(0)) within 100ms..200ms",
    );
    let holds = Some(opened_by_another());
    controller.promises_register(l(2), 3, holds).assert_effects(
        "send l2: g0 register accept 3/l1/0: epoch 2, no primary after m1, backups m2 m3 m4 @1
         send l3: g0 register accept 3/l1/0: epoch 2, no primary after m1, backups m2 m3 m4 @1
         write g0 accepted 3/l1/0: epoch 2, no primary after m1, backups m2 m3 m4 @1
         flush
         arm ConfigRegister(GroupId(0)) within 100ms..200ms",
    );
    controller.accepts_register(l(3), 3).assert_effects(
        "disarm ConfigRegister(GroupId(0))
         disarm LeaseExpired(GroupId(0))
         disarm Failover(GroupId(0))
         note failover lost, epoch 2
         disarm LeaseExpired(GroupId(0))
         disarm Failover(GroupId(0))",
    );
}

/// A renewal that the controller has read does not let its compare and set fail any more.
#[test]
fn controller_waits_again_for_a_lease_whose_renewal_it_has_read() {
    let mut controller = waiting_of_three();
    let (ballot, held) = opened_by_another();
    let value = GroupConfig {
        lease_renewals: 1,
        ..group_config(1, 3)
    };
    controller.receive(m(2), Payload::StaleEpoch(Epoch(2)));
    controller.promises_register(l(2), 3, Some((ballot, RegisterState { value, ..held })));
    controller.accepts_register(l(3), 3).assert_effects(
        "disarm ConfigRegister(GroupId(0))
         arm LeaseExpired(GroupId(0)) within 5.5s
         send m1: g0 promote epoch 1, primary m1, backups m2 m3 m4",
    );
}

#[test]
fn controller_defers_to_another_until_the_takeover_timeout() {
    let mut controller = waiting_of_three();
    controller.fire(Timer::LeaseExpired(GROUP));
    controller.promises_register(l(2), 3, Some(opened_by_another()));
    controller.accepts_register(l(3), 3);
    controller.fire(Timer::CheckPrimary(GROUP)).assert_effects(
        "arm CheckPrimary(GroupId(0)) within 1s
         arm Failover(GroupId(0)) within 2s..4s",
    );
    controller
        .fire(Timer::CheckPrimary(GROUP))
        .assert_effects("arm CheckPrimary(GroupId(0)) within 1s");
    controller.fire(Timer::Failover(GROUP)).assert_effects(
        "send l2 past flush: g0 register prepare 4/l1/0
         send l3 past flush: g0 register prepare 4/l1/0
         write g0 promised 4/l1/0
         flush
         arm ConfigRegister(GroupId(0)) within 100ms..200ms",
    );
}

#[test]
fn primary_that_steps_down_ends_the_wait_for_its_lease() {
    let mut controller = waiting_of_three();
    controller.receive(m(1), Payload::SteppedDown(Epoch(1)));
    let verifying = Failover::Verifying { stepped_down: true };
    assert_eq!(controller.group().failover, verifying);
}

#[test]
fn takeover_timeout_does_nothing_once_there_is_a_primary() {
    controller().fire(Timer::Failover(GROUP)).assert_effects("");
}

#[test]
fn response_of_a_non_member_is_not_kept() {
    let mut controller = fencing();
    controller.receive(m(9), fenced(2, at(4, 1)));
    assert_eq!(controller.group().failover, Failover::Fencing([].into()));
}

/// Node that a controller with these rules selects among equal logs. `m5` is no member.
fn selected_with(rules: Rules, nodes: &[u32]) -> Option<NodeId> {
    let options = Options {
        rules,
        ..Options::default()
    };
    let (controller, _) = TestNode::<Server>::boot_among(config(4, 1, options), l(1), &[]);
    let fenced = nodes.iter().map(|node| (m(*node), at(4, 1))).collect();
    controller.group().select_primary(&fenced)
}

#[test]
fn non_member_counts_for_the_quorum_only_without_the_rule_of_members() {
    let any = Rules {
        promote_members_only: false,
        ..Rules::default()
    };
    assert_eq!(selected_with(Rules::default(), &[2, 5]), None);
    assert_eq!(selected_with(any, &[2, 5]), Some(m(2)));
}

#[test]
fn first_backup_is_selected_without_the_rule_of_the_best_log() {
    let first = Rules {
        best_log: false,
        ..Rules::default()
    };
    assert_eq!(selected_with(first, &[1, 3, 4]), Some(m(3)));
}

#[test]
fn late_decision_loses_the_failover_if_another_controller_has_recorded_a_primary() {
    let mut group = controller().group().clone();
    let (mut opened, mut recorded) = (Outbox::new(), Outbox::new());
    group.on_epoch_opened(Now::default(), Epoch(1), true, &mut opened);
    group.on_primary_recorded(false, &mut recorded);
    for effects in [opened, recorded].map(|out| out.to_string()) {
        assert!(
            effects.contains("failover lost") && !effects.contains("send"),
            "{effects}"
        );
    }
}
