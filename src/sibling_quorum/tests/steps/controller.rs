//! Controller: leases, recorded members, and requests of operators.

use super::*;

fn heartbeat(epoch: u64, renewal: Option<u64>) -> Payload {
    let epoch = Epoch(epoch);
    Payload::Heartbeat { epoch, renewal }
}

fn record_members(epoch: u64, version: u64, backups: &[u32]) -> Payload {
    Payload::RecordMembers {
        epoch: Epoch(epoch),
        members: MemberList {
            version,
            backups: backups.iter().copied().map(m).collect(),
            copies: [(m(5), copy(1, 1))].into(),
        },
    }
}

#[test]
fn starting_controller_reads_the_configuration() {
    let (_, output): (TestNode<Server>, _) =
        TestNode::boot_among(config(4, 3, Options::default()), l(1), &[]);
    output.assert_effects(
        "arm CheckPrimary(GroupId(0)) within 1s
         send l2 past flush: g0 register prepare 1/l1/0
         send l3 past flush: g0 register prepare 1/l1/0
         write g0 promised 1/l1/0
         flush
         arm ConfigRegister(GroupId(0)) within 100ms..200ms",
    );
}

#[test]
fn controller_promotes_the_primary_until_its_first_heartbeat() {
    let mut controller = controller();
    controller.fire(Timer::CheckPrimary(GROUP)).assert_effects(
        "arm CheckPrimary(GroupId(0)) within 1s
         send m1: g0 promote epoch 1, primary m1, backups m2 m3 m4",
    );
    controller.receive(m(1), heartbeat(1, None));
    controller
        .fire(Timer::CheckPrimary(GROUP))
        .assert_effects("arm CheckPrimary(GroupId(0)) within 1s");
}

#[test]
fn controller_records_a_renewal_before_it_grants_the_lease() {
    let mut controller = controller();
    controller
        .receive(m(1), heartbeat(1, Some(7)))
        .assert_effects(
            "write g0 promised 2/l1/0
         flush
         write g0 accepted 2/l1/0: epoch 1, primary m1, backups m2 m3 m4 @1
         flush
         send m1: g0 lease_renewed epoch 1",
        );
    assert_eq!(controller.group().known.lease_renewals, 1);
}

#[test]
fn lease_renewal_needs_a_majority_of_the_controllers() {
    let (mut controller, _): (TestNode<Server>, _) =
        TestNode::boot_among(config(4, 3, Options::default()), l(1), &[]);
    controller.promises_register(l(2), 1, None);
    controller
        .receive(m(1), heartbeat(1, Some(7)))
        .assert_effects(
            "send l2 past flush: g0 register prepare 2/l1/0
         send l3 past flush: g0 register prepare 2/l1/0
         write g0 promised 2/l1/0
         flush
         arm ConfigRegister(GroupId(0)) within 100ms..200ms",
        );
    controller.promises_register(l(3), 2, None).assert_effects(
        "send l2: g0 register accept 2/l1/0: epoch 1, primary m1, backups m2 m3 m4 @1
         send l3: g0 register accept 2/l1/0: epoch 1, primary m1, backups m2 m3 m4 @1
         write g0 accepted 2/l1/0: epoch 1, primary m1, backups m2 m3 m4 @1
         flush
         arm ConfigRegister(GroupId(0)) within 100ms..200ms",
    );
    controller.accepts_register(l(3), 2).assert_effects(
        "disarm ConfigRegister(GroupId(0))
         send m1: g0 lease_renewed epoch 1",
    );
}

#[test]
fn controller_sends_the_configuration_to_a_node_that_is_not_the_primary() {
    let mut controller = controller();
    controller
        .receive(m(2), heartbeat(1, Some(7)))
        .assert_effects("send m2: g0 config epoch 1, primary m1, backups m2 m3 m4");
    controller
        .receive(m(1), heartbeat(0, Some(7)))
        .assert_effects("send m1: g0 config epoch 1, primary m1, backups m2 m3 m4");
    controller
        .receive(c(1), Payload::ReportPrimary(Epoch(1)))
        .assert_effects("send c1: g0 config epoch 1, primary m1, backups m2 m3 m4");
}

#[test]
fn controller_reads_the_configuration_when_it_learns_of_a_newer_epoch() {
    let mut controller = controller();
    controller
        .receive(m(2), Payload::StaleEpoch(Epoch(1)))
        .assert_effects("");
    controller
        .receive(m(2), Payload::StaleEpoch(Epoch(2)))
        .assert_effects(
            "write g0 promised 2/l1/0
                flush
                send m1: g0 promote epoch 1, primary m1, backups m2 m3 m4",
        );
}

#[test]
fn controller_records_the_next_member_list_once() {
    let mut controller = controller_with(5, with_backups(3));
    controller
        .receive(m(1), record_members(1, 1, &[2, 3, 4, 5]))
        .assert_effects(
            "write g0 promised 2/l1/0
         flush
         write g0 accepted 2/l1/0: epoch 1, primary m1, backups m2 m3 m4 m5 @1
         flush
         send m1: g0 members_recorded epoch 1, backups [m2, m3, m4, m5]",
        );
    controller
        .receive(m(1), record_members(1, 1, &[2, 3, 4, 5]))
        .assert_effects("send m1: g0 members_recorded epoch 1, backups [m2, m3, m4, m5]");
}

#[test]
fn controller_ignores_a_member_list_that_is_not_the_next() {
    let mut controller = controller_with(5, with_backups(3));
    controller
        .receive(m(1), record_members(1, 2, &[2, 3, 4, 5]))
        .assert_effects("");
    controller
        .receive(m(1), record_members(1, 0, &[2, 3]))
        .assert_effects("");
    controller
        .receive(m(1), record_members(0, 1, &[2, 3]))
        .assert_effects("");
    controller
        .receive(m(2), record_members(1, 1, &[2, 3]))
        .assert_effects("");
    assert_eq!(controller.group().known, group_config(1, 3));
}

#[test]
fn controller_forwards_a_state_transfer_request_of_a_backup() {
    let mut controller = controller();
    controller
        .receive(m(3), Payload::RequestStateTransfer)
        .assert_effects("send m1: g0 add_backup m3");
}

#[test]
fn controller_grants_no_state_transfer_to_a_non_member() {
    let mut controller = controller_with(5, with_backups(3));
    controller
        .receive(m(5), Payload::RequestStateTransfer)
        .assert_effects("send m5: g0 config epoch 1, primary m1, backups m2 m3 m4");
}

#[test]
fn primary_without_a_copy_is_replaced_after_its_lease() {
    let mut controller = controller();
    controller.receive(m(1), Payload::RequestStateTransfer);
    assert_eq!(controller.group().known.epoch, Epoch(1));
    controller.fire(Timer::LeaseExpired(GROUP));
    assert_eq!(controller.group().known.epoch, Epoch(2));
}

/// Controller of a system with five managing nodes, and its effects after an operator's request.
fn operator(backups: u32, change: Request) -> (TestNode<Server>, StepOutput) {
    let mut controller = controller_with(5, with_backups(backups));
    let output = controller.receive(c(1), request(1, change));
    (controller, output)
}

fn register(number: u32) -> Request {
    Request::Register(Key(7), number)
}

fn remove(number: u32) -> Request {
    Request::Remove(Key(7), number)
}

#[test]
fn controller_refuses_unknown_nodes() {
    operator(3, register(6))
        .1
        .assert_effects("send c1: g0 response 1: refused");
    operator(3, remove(6))
        .1
        .assert_effects("send c1: g0 response 1: refused");
}

#[test]
fn controller_confirms_a_change_that_is_recorded_already() {
    for change in [register(1), register(4), remove(5)] {
        let (_, output) = operator(3, change);
        output.assert_effects("send c1: g0 response 1: recorded");
    }
}

#[test]
fn controller_refuses_to_remove_the_primary_or_the_last_backup() {
    for (backups, removed) in [(3, 1), (1, 2)] {
        let (_, output) = operator(backups, remove(removed));
        output.assert_effects("send c1: g0 response 1: refused");
    }
}

#[test]
fn controller_forwards_the_removal_of_one_of_two_backups() {
    operator(2, remove(2))
        .1
        .assert_effects("send m1: g0 remove_backup m2");
}

#[test]
fn removal_cancels_only_an_earlier_join_of_the_same_operator() {
    let (mut controller, _) = operator(3, register(5));
    controller.receive(c(1), request(3, register(5)));
    controller
        .receive(c(1), request(2, remove(5)))
        .assert_effects("send c1: g0 response 2: recorded");
    controller
        .receive(c(2), request(4, remove(5)))
        .assert_effects("send c2: g0 response 4: recorded");
    controller
        .receive(c(1), request(4, remove(5)))
        .assert_effects(
            "send m1: g0 remove_backup m5
         send c1: g0 response 4: recorded",
        );
}

#[test]
fn operator_gets_a_response_when_the_change_is_recorded() {
    let (mut controller, output) = operator(3, register(5));
    output.assert_effects("send m1: g0 add_backup m5");
    controller
        .receive(m(1), record_members(1, 1, &[2, 3, 4, 5]))
        .assert_effects(
            "write g0 promised 2/l1/0
         flush
         write g0 accepted 2/l1/0: epoch 1, primary m1, backups m2 m3 m4 m5 @1
         flush
         send c1: g0 response 1: recorded
         send m1: g0 members_recorded epoch 1, backups [m2, m3, m4, m5]",
        );
}

#[test]
fn restarted_controller_recovers_the_configuration() {
    let mut controller = controller_with(5, with_backups(3));
    let output = controller.receive(m(1), record_members(1, 1, &[2, 3, 4, 5]));
    let disk: Vec<_> = records_written(&output).into_iter().map(Ok).collect();
    let (again, _) = TestNode::<Server>::boot_among(config(5, 1, with_backups(3)), l(1), &disk);
    assert_eq!(again.group().known, controller.group().known);
    assert_eq!(again.group().known.backups, [2, 3, 4, 5].map(m));
}

#[test]
fn controller_with_a_corrupt_record_stops() {
    let rotten = [Err(Damage::Rotten)];
    let (_, output): (TestNode<Server>, _) =
        TestNode::boot_among(config(4, 1, Options::default()), l(1), &rotten);
    let stops = |effect: &Effect<SiblingQuorum>| matches!(effect, Effect::Stop(_));
    assert!(output.effects().iter().any(stops));
}

#[test]
fn drift_limit_lets_a_slow_primary_stop_before_a_fast_controller_promotes() {
    // 9 s * 1.1 = (9 s + 2 s) * 0.9
    let options = Options {
        lease: Span::secs(9),
        lease_margin: Span::secs(2),
        ..Options::default()
    };
    assert_eq!(options.drift_ppm(), 100_000);
}
