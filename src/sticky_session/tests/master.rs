use netsplit::test_node::StepOutput;
use netsplit::{OpId, Span};
use netsplit_common::register::{ChangeId, Version};

use super::*;
use crate::master_lease::MasterLease;
use crate::message::{ConnectionDigest, Query, Timer};
use crate::options::OnWrite;

/// Lets a database send its next lease request, and answers it with this lease.
pub(super) fn lease_result(
    database: &mut TestNode<Server>,
    version: u64,
    lease: MasterLease,
) -> StepOutput<StickySession> {
    let output = database.fire(Timer::RenewLease);
    let mut messages = output.messages();
    let id = messages.find_map(|(_, message)| match message {
        Message::LeaseRequest(id, _) => Some(*id),
        _ => None,
    });
    let result = Message::LeaseResult {
        id: id.expect("the database sends a lease request"),
        made: lease.master == Some(D1),
        version: Version(version),
        lease,
    };
    database.deliver(B1, result)
}

pub(super) const LEASE_OF_D1: MasterLease = MasterLease {
    epoch: 1,
    master: Some(D1),
    ids_until: 1_000,
    ..MasterLease::ALONE
};

const LEASE_OF_D2: MasterLease = MasterLease {
    epoch: 2,
    master: Some(D2),
    ..LEASE_OF_D1
};

/// A master without a replica.
fn master(change: impl FnOnce(&mut Options)) -> TestNode<Server> {
    let mut master = boot(D1, change);
    lease_result(&mut master, 0, MasterLease::FIRST).assert_effects("disarm LeaseRequest");
    lease_result(&mut master, 1, LEASE_OF_D1).assert_effects(
        "disarm LeaseRequest
         note becomes master, epoch 1
         write 1:1 new master, timeline 0
         flush
         send s1: master_announce, epoch 1, timeline 0
         send s2: master_announce, epoch 1, timeline 0",
    );
    master
}

pub(super) fn forward(connection: ConnectionId, message: ClientMessage) -> Message {
    Message::Forward(Incarnation(0), connection, message)
}

/// A master with a client that is connected to the first server.
pub(super) fn with_client(change: impl FnOnce(&mut Options)) -> TestNode<Server> {
    let mut master = master(change);
    master
        .deliver(S1, forward(connection(C1, 1), HELLO))
        .assert_effects(
            "write 1:2 connect c1.0/1#1 to s1.0
             flush
             send s1: forward_response c1.0/1#1 welcome, timeline 0, 0 done, epoch 1",
        );
    master
}

#[test]
fn master_executes_a_repeated_operation_once() {
    let mut master = with_client(|_| {});
    master
        .deliver(S1, forward(connection(C1, 1), submit(0, &[7])))
        .assert_effects(
            "write 1:3 c1 after 0: k1+v7
             flush
             send s1: forward_response c1.0/1#1 submit_ack 1, epoch 1",
        );
    master
        .deliver(S1, forward(connection(C1, 1), submit(0, &[7])))
        .assert_effects(
            "note duplicate request from c1
             send s1: forward_response c1.0/1#1 submit_ack 1, epoch 1",
        );
    // The same holds for another connection, at another server.
    master
        .deliver(S2, forward(connection(C1, 2), HELLO))
        .assert_effects(
            "write 1:4 connect c1.0/1#2 to s2.0
             flush
             send s2: forward_response c1.0/1#2 welcome, timeline 0, 1 done, epoch 1",
        );
    master
        .deliver(S2, forward(connection(C1, 2), submit(0, &[7, 8])))
        .assert_effects(
            "note duplicate request from c1
             write 1:5 c1 after 1: k1+v8
             flush
             send s2: forward_response c1.0/1#2 submit_ack 2, epoch 1",
        );
}

#[test]
fn acknowledgement_has_the_posts_of_a_room_only_if_servers_store_them() {
    for (on_write, posts) in [(OnWrite::Delete, ""), (OnWrite::Set, ", k1 with 2 posts")] {
        let mut master = with_client(|options| options.cache.on_write = on_write);
        let acknowledgement = format!(
            "write 1:3 c1 after 0: k1+v7 k1+v8
             flush
             send s1: forward_response c1.0/1#1 submit_ack 2, epoch 1{posts}"
        );
        master
            .deliver(S1, forward(connection(C1, 1), submit(0, &[7, 8])))
            .assert_effects(&acknowledgement);
    }
}

#[test]
fn master_refuses_messages_of_an_older_connection() {
    let mut master = with_client(|_| {});
    master.deliver(S2, forward(connection(C1, 2), HELLO));
    master
        .deliver(S1, forward(connection(C1, 1), submit(0, &[7])))
        .assert_effects(
            "note stale connection: c1.0/1#1
             send s1: forward_response c1.0/1#1 reset, epoch 1",
        );
    master
        .deliver(S1, forward(connection(C1, 1), HELLO))
        .assert_effects("note stale connection: c1.0/1#1");
}

#[test]
fn master_answers_a_repeated_hello_without_a_new_entry() {
    let mut master = with_client(|_| {});
    master
        .deliver(S1, forward(connection(C1, 1), HELLO))
        .assert_effects("send s1: forward_response c1.0/1#1 welcome, timeline 0, 0 done, epoch 1");
}

#[test]
fn master_ignores_log_entries_and_steps_down_when_another_has_the_lease() {
    let mut master = with_client(|_| {});
    master
        .deliver(
            D2,
            log_entries(2, &[entry(3, Change::NewMaster { timeline: 0 })]),
        )
        .assert_effects("");
    lease_result(&mut master, 2, LEASE_OF_D2)
        .assert_effects("disarm LeaseRequest\nnote steps down, epoch 1");
}

#[test]
fn digests_of_different_connections_differ() {
    let digest = |client, number| ConnectionDigest::from_iter([connection(client, number)]);
    assert_ne!(digest(C1, 1), digest(C1, 2));
    assert_ne!(digest(C1, 1), digest(C2, 1));
}

#[test]
fn master_acknowledges_a_write_after_the_replica_has_it() {
    let mut master = with_client(|_| {});
    let replica_position = |index| Message::ReplicaPosition {
        incarnation: Incarnation(0),
        position: position(index),
        wants_more: false,
    };
    // The replica has caught up: replies wait for it from the next tick on.
    master.deliver(D2, replica_position(2)).assert_effects("");
    master.fire(Timer::RenewLease);
    master
        .deliver(S1, forward(connection(C1, 1), submit(0, &[7])))
        .assert_effects(
            "send d2 past flush: log_entries after 1:2: 1:3 c1 after 0: k1+v7
             write 1:3 c1 after 0: k1+v7
             flush",
        );
    master
        .deliver(D2, replica_position(3))
        .assert_effects("send s1: forward_response c1.0/1#1 submit_ack 1, epoch 1");
}

#[test]
fn master_repeats_a_backlog_only_for_a_pull_behind_its_marker() {
    let mut master = with_client(|_| {});
    let large = Value {
        name: 7,
        bytes: 20_000,
    };
    let ops = [ClientOp::Post(ROOM, large)].into();
    let (known, after) = (0, 0);
    let submit = ClientMessage::Submit { known, after, ops };
    master.deliver(S1, forward(connection(C1, 1), submit));
    let pull = Message::ReplicaPosition {
        incarnation: Incarnation(0),
        position: position(2),
        wants_more: true,
    };
    let transfer = |marker: u64| {
        format!(
            "send d2 past flush: log_entries after 1:2: 1:3 c1 after 0: k1+v7
             send d2 past flush: marker {marker}"
        )
    };
    master
        .deliver(D2, pull.clone())
        .assert_effects(&transfer(1));
    master
        .deliver(D2, pull.clone())
        .assert_effects("send d2 past flush: marker 1");
    master.deliver(D2, Message::MarkerAck(1)).assert_effects("");
    master.deliver(D2, pull).assert_effects(&transfer(2));
    master.deliver(D2, Message::MarkerAck(2)).assert_effects("");
}

#[test]
fn deposed_master_drops_the_entries_that_it_kept_for_its_replica() {
    let mut master = with_client(|_| {});
    let kept = |node: &mut TestNode<Server>, pinned| {
        let Server::Database(database) = &mut node.process else {
            panic!("d1 is a database");
        };
        database.log.pinned = database.log.pinned.or(pinned);
        database.log.keep_last(0);
        database.log.after(position(1)).is_some()
    };
    assert!(kept(&mut master, Some(position(1))));
    lease_result(&mut master, 9, LEASE_OF_D2);
    assert!(!kept(&mut master, None));
}

#[test]
fn master_stops_replying_when_its_lease_has_run_out() {
    let mut master = with_client(|_| {});
    let (op, query) = (OpId(1), Query::Read(ROOM));
    let read = forward(connection(C1, 1), ClientMessage::Query { op, query });
    let replies =
        |master: &mut TestNode<Server>| master.deliver(S1, read.clone()).messages().count();
    assert_eq!(replies(master.set_time(Span::millis(4_999))), 1);
    assert_eq!(replies(master.set_time(Span::secs(5))), 0);
}

#[test]
fn complete_replica_takes_the_lease_after_its_ttl_and_an_incomplete_one_does_not() {
    for replica_complete in [true, false] {
        let mut database = boot(D2, |_| {});
        let lease = MasterLease {
            replica_complete,
            ..LEASE_OF_D1
        };
        lease_result(&mut database, 1, lease);
        let mut takes_lease = |at: Span, seq| {
            let output = database.set_time(at).fire(Timer::RenewLease).to_string();
            let refused = Message::LeaseResult {
                id: ChangeId {
                    by: D2,
                    life: Incarnation(0),
                    seq,
                },
                made: false,
                version: Version(1),
                lease,
            };
            database.deliver(B1, refused);
            output.contains("->d2 in epoch 2/0")
        };
        assert!(!takes_lease(Span::millis(9_999), 2));
        assert_eq!(takes_lease(Span::secs(10), 3), replica_complete);
    }
}

#[test]
fn master_closes_connections_that_a_server_does_not_list_except_newer_ones() {
    let mut master = with_client(|_| {});
    let status = Message::ServerStatus {
        epoch: 1,
        incarnation: Incarnation(0),
        connections: ConnectionDigest::default(),
        worker_id: None,
        sent_at: master.now.mono,
    };
    let output = master.deliver(S1, status).to_string();
    let asks = "note connections mismatch with s1.0\nsend s1: list_connections up to 1:2\n";
    assert!(output.ends_with(asks), "{output}");
    let none = |up_to| Message::Connections {
        up_to,
        incarnation: Incarnation(0),
        connections: [].into(),
    };
    master.deliver(S1, none(position(1))).assert_effects("");
    master
        .deliver(S1, none(position(2)))
        .assert_effects("write 1:3 disconnect c1.0/1#1\nflush");
}

/// Whether a master responds to the status of a server with the lease of a worker id.
fn leases_worker_id(master: &mut TestNode<Server>, epoch: u32, worker_id: Option<u16>) -> bool {
    let status = Message::ServerStatus {
        epoch,
        incarnation: Incarnation(0),
        connections: ConnectionDigest::default(),
        worker_id,
        sent_at: master.now.mono,
    };
    let output = master.deliver(S1, status);
    let mut sent = output.messages();
    sent.any(|(_, it)| matches!(it, Message::MasterAnnounce { lease: Some(_), .. }))
}

#[test]
fn master_leases_no_worker_id_that_was_named_before_its_epoch() {
    for (epoch, is_leased) in [(0, false), (1, true)] {
        let mut master = with_client(|_| {});
        assert_eq!(leases_worker_id(&mut master, epoch, Some(3)), is_leased);
    }
}

#[test]
fn master_leases_worker_ids_at_once_only_if_it_succeeds_itself() {
    for (previous, is_leased) in [(D1, true), (D2, false)] {
        let mut master = master(|_| {});
        let lease = |epoch, master| MasterLease {
            epoch,
            master: Some(master),
            ..LEASE_OF_D1
        };
        // Its lease has run out.
        master.set_time(Span::secs(6));
        let last_epoch = if previous == D1 { 1 } else { 2 };
        let renewed = MasterLease {
            renewals: 1,
            ..lease(last_epoch, previous)
        };
        lease_result(&mut master, 2, renewed);
        let output = lease_result(&mut master, 3, lease(last_epoch + 1, D1));
        assert!(output.to_string().contains("becomes master"), "{output}");
        assert_eq!(
            leases_worker_id(&mut master, last_epoch + 1, None),
            is_leased
        );
    }
}
