use netsplit::test_node::StepOutput;
use netsplit::{OpId, Span};

use super::master::{LEASE_OF_D1, forward, lease_result, with_client};
use super::*;
use crate::master_lease::MasterLease;
use crate::message::{Query, Timer};

const C3: NodeId = NodeId::client(3);

type Output = StepOutput<StickySession>;

fn large_post(name: u64) -> ClientOp {
    let bytes = 20_000;
    ClientOp::Post(ROOM, Value { name, bytes })
}

fn execute(master: &mut TestNode<Server>, client: NodeId, after: u64, op: ClientOp) -> Output {
    let (known, ops) = (after, [op].into());
    let submit = ClientMessage::Submit { known, after, ops };
    master.deliver(S1, forward(connection(client, 1), submit))
}

fn query(op: u32, room: Key) -> ClientMessage {
    let (op, query) = (OpId(op), Query::Read(room));
    ClientMessage::Query { op, query }
}

fn read(master: &mut TestNode<Server>, client: NodeId, op: u32) -> Output {
    master.deliver(S1, forward(connection(client, 1), query(op, ROOM)))
}

/// Acknowledges a marker after so many milliseconds.
fn ack(master: &mut TestNode<Server>, marker: u64, millis: u64) -> Output {
    master.advance(Span::millis(millis));
    master.deliver(S1, Message::MarkerAck(marker))
}

/// Effects of sending the large room.
fn result(client: NodeId, op: u32, marker: u64) -> String {
    format!(
        "send s1: forward_response {client}.0/1#1 query_result #{op}: 1 post to v7, epoch 1
         send s1: marker {marker}\n"
    )
}

/// A master with three clients at the first server. A large room is in transit to the first client.
fn in_transit() -> TestNode<Server> {
    let mut master = with_client(|_| {});
    for client in [C2, C3] {
        master.deliver(S1, forward(connection(client, 1), HELLO));
    }
    execute(&mut master, C1, 0, large_post(7));
    read(&mut master, C1, 1).assert_effects(&result(C1, 1, 1));
    master
}

/// The same after the client has repeated its query.
fn with_slow_link() -> TestNode<Server> {
    let mut master = in_transit();
    read(&mut master, C1, 1).assert_effects("");
    master
}

#[test]
fn server_acknowledges_a_marker_without_knowing_a_master() {
    boot(S1, |_| {})
        .deliver(D1, Message::Marker(3))
        .assert_effects("send d1: marker_ack 3");
}

#[test]
fn large_replies_do_not_wait_before_a_repetition() {
    read(&mut in_transit(), C2, 2).assert_effects(&result(C2, 2, 2));
}

#[test]
fn large_reply_is_repeated_only_after_its_marker_is_acknowledged() {
    let mut master = with_slow_link();
    ack(&mut master, 1, 1_000).assert_effects("");
    read(&mut master, C1, 1).assert_effects(&result(C1, 1, 2));
    // A duplicate of the first acknowledgement says nothing about the copy.
    ack(&mut master, 1, 0).assert_effects("");
    read(&mut master, C1, 1).assert_effects("");
}

#[test]
fn slow_link_takes_one_reply_at_a_time_until_none_is_left() {
    let mut master = with_slow_link();
    read(&mut master, C2, 2).assert_effects("");
    read(&mut master, C3, 3).assert_effects("");
    // A newer query takes the place of the older one.
    read(&mut master, C2, 4).assert_effects("");
    ack(&mut master, 1, 1_000).assert_effects(&result(C2, 4, 2));
    ack(&mut master, 2, 1_000).assert_effects(&result(C3, 3, 3));
    ack(&mut master, 3, 1_000).assert_effects("");
    read(&mut master, C1, 5).assert_effects(&result(C1, 5, 4));
    read(&mut master, C2, 6).assert_effects(&result(C2, 6, 5));
}

#[test]
fn batch_doubles_if_it_arrives_before_a_retry() {
    let mut master = with_slow_link();
    read(&mut master, C2, 2).assert_effects("");
    read(&mut master, C3, 3).assert_effects("");
    read(&mut master, C1, 4).assert_effects("");
    let two = [result(C2, 2, 2), result(C3, 3, 3)].concat();
    ack(&mut master, 1, 500).assert_effects(&two);
}

#[test]
fn repeated_reply_goes_first_in_its_batch() {
    let mut master = in_transit();
    read(&mut master, C2, 2).assert_effects(&result(C2, 2, 2));
    ack(&mut master, 1, 0).assert_effects("");
    read(&mut master, C2, 2).assert_effects("");
    read(&mut master, C3, 3).assert_effects("");
    read(&mut master, C1, 1).assert_effects("");
    let two = [result(C1, 1, 3), result(C3, 3, 4)].concat();
    ack(&mut master, 2, 500).assert_effects(&two);
}

#[test]
fn acknowledgement_counts_although_a_later_marker_is_in_transit() {
    let mut master = in_transit();
    read(&mut master, C2, 2);
    ack(&mut master, 1, 10);
    read(&mut master, C1, 1).assert_effects("");
    ack(&mut master, 2, 10).assert_effects(&result(C1, 1, 3));
}

#[test]
fn prompt_acknowledgement_releases_all_replies() {
    let mut master = with_slow_link();
    read(&mut master, C2, 2).assert_effects("");
    read(&mut master, C3, 3).assert_effects("");
    let both = [result(C2, 2, 2), result(C3, 3, 3)].concat();
    ack(&mut master, 1, 250).assert_effects(&both);
}

#[test]
fn slow_link_holds_neither_small_replies_nor_those_to_another_server() {
    let mut master = with_slow_link();
    master
        .deliver(S1, forward(connection(C2, 1), query(2, Key(2))))
        .assert_effects("send s1: forward_response c2.0/1#1 query_result #2: 0 posts, epoch 1");
    master.deliver(S2, forward(connection(C1, 2), HELLO));
    master
        .deliver(S2, forward(connection(C1, 2), query(1, ROOM)))
        .assert_effects(
            "send s2: forward_response c1.0/1#2 query_result #1: 1 post to v7, epoch 1
             send s2: marker 2",
        );
}

#[test]
fn held_notifications_are_replaced_neither_by_later_ones_nor_by_a_query_result() {
    let mut master = with_slow_link();
    execute(&mut master, C2, 0, ClientOp::Join(ROOM));
    read(&mut master, C2, 2).assert_effects("");
    execute(&mut master, C1, 1, large_post(8));
    ack(&mut master, 1, 1_000).assert_effects(
        "send s1: forward_response c2.0/1#1 notifications from 1: k1 with 1 post k1+v8, epoch 1
         send s1: marker 2",
    );
    ack(&mut master, 2, 1_000).assert_effects(&result(C2, 2, 3));
}

#[test]
fn silent_server_gets_its_marker_again_and_delays_no_backup() {
    let mut master = with_slow_link();
    let output = master.fire(Timer::PullLog).to_string();
    assert!(output.contains("send s1: marker 1\n"), "{output}");
    let output = master.fire(Timer::SendBackup).to_string();
    assert!(output.contains("send b1: store_backup"), "{output}");
}

#[test]
fn room_that_is_read_after_the_lease_is_not_sent_when_the_link_is_free() {
    let mut master = with_slow_link();
    read(master.set_time(Span::secs(5)), C2, 2).assert_effects("");
    ack(&mut master, 1, 0).assert_effects("");
}

#[test]
fn held_replies_end_with_their_epoch() {
    for next in [D1, D2] {
        let mut master = with_slow_link();
        read(&mut master, C2, 2).assert_effects("");
        let lease = MasterLease {
            epoch: 2,
            master: Some(next),
            ..LEASE_OF_D1
        };
        let output = lease_result(master.set_time(Span::secs(5)), 2, lease).to_string();
        assert_eq!(output.contains("becomes master"), next == D1, "{output}");
        ack(&mut master, 1, 0).assert_effects("");
    }
}
