use netsplit::test_node::StepOutput;
use netsplit::{Input, OpId, Span};

use super::*;
use crate::client::Client;
use crate::message::Timer;
use crate::request::{Request, ResponseBody};
use crate::store::Notification;

/// Delivers a reply on the client's current connection.
fn reply(client: &mut TestNode<Client>, reply: Reply) -> StepOutput<StickySession> {
    let connection = client.process.connection;
    client.deliver(S1, Message::Downstream(connection, reply))
}

/// A client that has connected.
fn connected() -> TestNode<Client> {
    let (mut client, _) = TestNode::<Client>::boot_among(config(|_| {}), C1, &[]);
    client.fire(Timer::Resend).assert_effects(
        "send l1: c1.0/1#1 hello, timeline 0, 0 notifications
         arm Resend within 750ms..1s",
    );
    reply(&mut client, WELCOME).assert_effects(
        "note connected to s1
         arm Heartbeat within 10s
         arm ServerTimeout within 45s
         disarm Resend",
    );
    client
}

fn request(client: &mut TestNode<Client>, op: u32, request: Request) -> StepOutput<StickySession> {
    client.step(Input::Requested(OpId(op), request))
}

fn post_value(client: &mut TestNode<Client>, op: u32) {
    let output = request(client, op, Request::Post(ROOM, value(op.into())));
    assert_eq!(output.messages().count(), 1);
}

#[test]
fn client_sends_a_post_until_it_is_acknowledged() {
    let mut client = connected();
    request(&mut client, 7, Request::Post(ROOM, value(7))).assert_effects(
        "arm OperationTimeout within 30s
         send l1: c1.0/1#1 submit after 0: k1+v7
         arm Resend within 750ms..1s",
    );
    client.fire(Timer::Resend).assert_effects(
        "send l1: c1.0/1#1 submit after 0: k1+v7
         arm Resend within 1.5s..2s",
    );
    reply(&mut client, Reply::SubmitAck(1))
        .assert_effects("disarm OperationTimeout\nrespond #7 ok posted");
}

#[test]
fn client_ignores_the_reply_to_an_earlier_attempt_to_connect() {
    let (mut client, _) = TestNode::<Client>::boot_among(config(|_| {}), C1, &[]);
    client.fire(Timer::Resend);
    client.fire(Timer::Resend).assert_effects(
        "send l1: c1.0/1#2 hello, timeline 0, 0 notifications
         arm Resend within 1.5s..2s",
    );
    client
        .deliver(S1, Message::Downstream(connection(C1, 1), WELCOME))
        .assert_effects("");
}

#[test]
fn client_reconnects_after_four_missing_heartbeats_and_the_answer_time() {
    let mut client = connected();
    client
        .set_time(Span::millis(44_999))
        .fire(Timer::ServerTimeout)
        .assert_effects("arm ServerTimeout within 1ms");
    client
        .set_time(Span::secs(45))
        .fire(Timer::ServerTimeout)
        .assert_effects(
            "note disconnected from s1
             disarm Heartbeat
             disarm ServerTimeout
             send l1: c1.0/1#2 hello, timeline 0, 0 notifications
             arm Resend within 750ms..1s",
        );
}

#[test]
fn any_reply_restarts_the_server_timeout_of_a_client() {
    let mut client = connected();
    client.set_time(Span::secs(44));
    reply(&mut client, Reply::HeartbeatAck).assert_effects("");
    client
        .set_time(Span::secs(45))
        .fire(Timer::ServerTimeout)
        .assert_effects("arm ServerTimeout within 44s");
}

#[test]
fn client_takes_notifications_once_and_in_order() {
    let mut client = connected();
    let joined = Notification::Joined(ROOM, [value(1)].into());
    let posted = |name| Notification::Posted(ROOM, value(name));
    let notifications = |first, all: &[Notification]| Reply::Notifications(first, all.into());
    // A notification behind a gap is ignored, and comes again.
    reply(&mut client, notifications(2, &[posted(2)])).assert_effects("");
    reply(&mut client, notifications(1, &[joined, posted(2)]))
        .assert_effects("send l1: c1.0/1#1 notifications_ack 2");
    reply(&mut client, notifications(2, &[posted(2), posted(3)]))
        .assert_effects("send l1: c1.0/1#1 notifications_ack 3");
    request(&mut client, 4, Request::Look(ROOM)).assert_effects(
        "arm OperationTimeout within 30s
         disarm OperationTimeout
         respond #4 ok 3 posts to v3
         disarm Resend",
    );
}

#[test]
fn client_reports_lost_posts_with_its_next_response() {
    let mut client = connected();
    for op in 1..=3 {
        post_value(&mut client, op);
        reply(&mut client, Reply::SubmitAck(op.into()));
    }
    reply(&mut client, Reply::Reset);
    let welcome = Reply::Welcome {
        timeline: 2,
        done: 1,
    };
    let output = reply(&mut client, welcome).to_string();
    let lost = "note acknowledged write lost: v2\nnote acknowledged write lost: v3\n";
    assert!(output.contains(lost), "{output}");
    request(&mut client, 4, Request::Post(ROOM, value(4)));
    // It keeps its number, although the second and the third are missing.
    reply(&mut client, Reply::SubmitAck(4))
        .assert_effects("disarm OperationTimeout\nrespond #4 ok posted, timeline 2, lost: v2 v3");
}

#[test]
fn post_of_a_session_that_another_timeline_rejects_may_have_been_executed() {
    let mut client = connected();
    post_value(&mut client, 1);
    reply(&mut client, Reply::Reset);
    let expired = Reply::SessionExpired {
        timeline: 2,
        done: 0,
    };
    let output = reply(&mut client, expired).to_string();
    assert!(output.contains("respond #1 unknown"), "{output}");
}

/// The reply to a reconnect whose session has expired after so many operations.
fn expired(done: u64) -> Reply {
    let timeline = 0;
    Reply::SessionExpired { timeline, done }
}

#[test]
fn expired_session_fails_a_post_that_was_not_executed() {
    let mut client = connected();
    post_value(&mut client, 1);
    reply(&mut client, Reply::Reset);
    reply(&mut client, expired(0)).assert_effects(
        "note session rejected: c1.0/1
         disarm OperationTimeout
         respond #1 failed
         send l1: c1.0/2#3 hello, timeline 0, 0 notifications
         arm Resend within 750ms..1s",
    );
}

#[test]
fn expired_session_completes_a_post_that_was_executed() {
    let mut client = connected();
    post_value(&mut client, 1);
    reply(&mut client, Reply::Reset);
    let output = reply(&mut client, expired(1)).to_string();
    assert!(output.contains("respond #1 ok posted\n"), "{output}");
}

#[test]
fn client_reads_the_master_if_the_cached_room_is_stale() {
    let mut client = connected();
    let room = |names: &[u64]| ResponseBody::Room(names.iter().copied().map(value).collect());
    request(&mut client, 1, Request::Read(ROOM));
    reply(&mut client, Reply::QueryResult(OpId(1), 0, room(&[1, 2])));
    request(&mut client, 2, Request::Peek(ROOM)).assert_effects(
        "arm OperationTimeout within 30s
         send l1: c1.0/1#1 query #2 peek k1
         arm Resend within 750ms..1s",
    );
    reply(&mut client, Reply::QueryResult(OpId(2), 0, room(&[1]))).assert_effects(
        "send l1: c1.0/1#1 query #2 read k1
         arm Resend within 1.5s..2s",
    );
    let other = Request::Peek(Key(2));
    request(&mut client, 3, other);
    reply(&mut client, Reply::QueryResult(OpId(3), 0, room(&[])))
        .assert_effects("disarm OperationTimeout\nrespond #3 ok 0 posts");
}
