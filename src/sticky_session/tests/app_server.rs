use netsplit::{OpId, Span};

use super::*;
use crate::message::{FillLease, Query, QueryId, Timer};
use crate::request::ResponseBody;
use crate::snowflake::WorkerIdLease;

/// An application server that knows its master.
fn server() -> TestNode<Server> {
    let mut server = boot(S1, |_| {});
    // It asks for a worker id at once.
    server.deliver(D1, announce(1, 0)).assert_effects(
        "send d1: server_status, incarnation 0, 0 connections
         send d2: server_status, incarnation 0, 0 connections",
    );
    server
}

fn announce(epoch: u32, timeline: u32) -> Message {
    Message::MasterAnnounce {
        epoch,
        timeline,
        lease: None,
    }
}

/// An application server with a connected client.
fn connected() -> TestNode<Server> {
    let mut server = server();
    server
        .deliver(L1, upstream(connection(C1, 1), None, HELLO))
        .assert_effects("send d1: forward c1.0/1#1 hello, timeline 0, 0 notifications");
    server
        .deliver(D1, response(connection(C1, 1), WELCOME))
        .assert_effects("send c1: c1.0/1#1 welcome, timeline 0, 0 done");
    server
}

#[test]
fn server_resets_an_unknown_connection() {
    let heartbeat = |number| upstream(connection(C1, number), None, ClientMessage::Heartbeat);
    server()
        .deliver(L1, heartbeat(1))
        .assert_effects("send c1: c1.0/1#1 reset");
    connected()
        .deliver(L1, heartbeat(2))
        .assert_effects("send c1: c1.0/1#2 reset");
}

#[test]
fn server_deletes_a_room_from_the_cache_after_the_post_is_executed() {
    let mut server = connected();
    server
        .deliver(L1, upstream(connection(C1, 1), None, submit(0, &[7])))
        .assert_effects("send d1: forward c1.0/1#1 submit after 0: k1+v7");
    let meta = ResponseMeta {
        epoch: 1,
        changed: [(ROOM, None)].into(),
        ..ResponseMeta::default()
    };
    let ack = Message::ForwardResponse(connection(C1, 1), Reply::SubmitAck(1), meta);
    server
        .deliver(D1, ack)
        .assert_effects("send m1: delete k1, epoch 1\nsend c1: c1.0/1#1 submit_ack 1");
}

#[test]
fn server_reads_the_master_after_a_cache_miss_and_fills_the_cache() {
    let mut server = connected();
    let query = Query::Peek(ROOM);
    let (op, connection) = (OpId(4), connection(C1, 1));
    let peek = upstream(connection, None, ClientMessage::Query { op, query });
    server
        .deliver(L1, peek)
        .assert_effects("send m1: get k1 for c1.0/1#1#4, epoch 1");
    let id = QueryId { connection, op };
    server
        .deliver(M1, Message::Miss(id, ROOM, Some(FillLease(9))))
        .assert_effects("send d1: forward c1.0/1#1 query #4 read k1, lease 9");
    let meta = ResponseMeta {
        epoch: 1,
        fill: Some((ROOM, FillLease(9))),
        ..ResponseMeta::default()
    };
    let result = Reply::QueryResult(op, 0, ResponseBody::Room([value(7)].into()));
    server
        .deliver(D1, Message::ForwardResponse(connection, result, meta))
        .assert_effects(
            "send m1: fill k1 with 1 post, epoch 1
             send c1: c1.0/1#1 query_result #4: 1 post to v7",
        );
}

#[test]
fn server_closes_a_connection_after_four_missing_heartbeats_and_the_answer_time() {
    let mut server = connected();
    server
        .set_time(Span::millis(44_999))
        .fire(Timer::ClientTimeouts)
        .assert_effects("arm ClientTimeouts within 5s");
    server
        .set_time(Span::secs(45))
        .fire(Timer::ClientTimeouts)
        .assert_effects(
            "arm ClientTimeouts within 5s
             note client gone: c1.0/1#1
             send d1: connections_closed: c1.0/1#1",
        );
}

#[test]
fn server_follows_the_newest_master_and_resets_connections_in_a_new_timeline() {
    let mut server = connected();
    let mut master_after = |from, epoch| {
        server.deliver(from, announce(epoch, 0));
        let ack = ClientMessage::NotificationsAck(0);
        let output = server.deliver(L1, upstream(connection(C1, 1), None, ack));
        output.messages().next().map(|(to, _)| to)
    };
    assert_eq!(
        [
            master_after(D2, 1),
            master_after(D2, 2),
            master_after(D1, 1)
        ],
        [D1, D2, D2].map(Some)
    );
    server.deliver(D1, announce(3, 3)).assert_effects(
        "send c1: c1.0/1#1 reset
         send d1: server_status, incarnation 0, 0 connections
         send d2: server_status, incarnation 0, 0 connections",
    );
}

/// A client's request for an id.
fn id_query(op: u32) -> Message {
    let (op, query) = (OpId(op), Query::Id);
    upstream(connection(C1, 1), None, ClientMessage::Query { op, query })
}

#[test]
fn server_makes_ids_until_its_lease_ends_counted_from_the_request() {
    let mut server = connected();
    let asked = server.now.mono;
    let lease = WorkerIdLease {
        worker_id: 3,
        from: 5,
        until: 1_000_000,
    };
    let announce = |incarnation| Message::MasterAnnounce {
        epoch: 1,
        timeline: 0,
        lease: Some((lease, Incarnation(incarnation), asked)),
    };
    // A lease for another incarnation is ignored.
    server
        .advance(Span::secs(10))
        .deliver(D1, announce(1))
        .assert_effects("");
    server
        .deliver(D1, announce(0))
        .assert_effects("note worker id granted: 3");
    let last = server.set_time(Span::millis(29_999));
    assert_eq!(last.deliver(L1, id_query(1)).messages().count(), 1);
    server
        .set_time(Span::secs(30))
        .deliver(L1, id_query(2))
        .assert_effects("note no worker id");
}

#[test]
fn server_makes_no_id_twice_when_leases_come_late() {
    let mut server = connected();
    let start = server.now.mono;
    let lease = WorkerIdLease {
        worker_id: 3,
        from: 5,
        until: 100,
    };
    let mut make_id = |asked, comes, effects| {
        let announce = Message::MasterAnnounce {
            epoch: 1,
            timeline: 0,
            lease: Some((lease, Incarnation(0), start + Span::millis(asked))),
        };
        let server = server.set_time(Span::millis(comes));
        server.deliver(D1, announce).assert_effects(effects);
        server.deliver(L1, id_query(0))
    };
    make_id(0, 0, "note worker id granted: 3")
        .assert_effects("send c1: c1.0/1#1 query_result #0: id 20983808");
    make_id(1_000, 30_000, "note worker id granted: 3")
        .assert_effects("send c1: c1.0/1#1 query_result #0: id 20983809");
    // A lease from an earlier request has ended, and does not shorten the present one.
    make_id(0, 30_500, "").assert_effects("send c1: c1.0/1#1 query_result #0: id 20983810");
    make_id(500, 31_000, "").assert_effects("note no worker id");
}
