//! Client.

use netsplit::OpId;
use netsplit::kv::{Response, Revision};

use super::super::super::Client;
use super::*;

/// `c1` in a group of three servers. It tries `n2` first.
fn client() -> TestNode<Client> {
    let (client, output) = TestNode::boot(c(1), 3, Options::default(), &[]);
    output.assert_effects("");
    client
}

fn client_with(request: Request) -> TestNode<Client> {
    let mut client = client();
    client.step(Input::Requested(OpId(1), request.into()));
    client
}

fn response(life: u32, seq: u64) -> Message {
    Message::Response {
        life: Incarnation(life),
        seq,
        response: Response::Written(Revision(3)),
    }
}

fn redirect(life: u32, seq: u64, leader: Option<NodeId>) -> Message {
    let life = Incarnation(life);
    Message::Redirect { life, seq, leader }
}

#[test]
fn client_sends_request_and_returns_response() {
    let mut client = client();
    client
        .step(Input::Requested(OpId(1), put(7, 70).into()))
        .assert_effects(
            "arm GiveUp within 5s
         arm Retry within 200ms..400ms
         send n2: request 1: put k7=v70",
        );
    client.deliver(n(2), response(0, 1)).assert_effects(
        "disarm Retry
         disarm GiveUp
         respond #1 ok written @3",
    );
    client.deliver(n(2), response(0, 1)).assert_effects("");
}

#[test]
fn client_returns_to_a_late_responder_if_its_target_knows_no_leader() {
    let mut client = client_with(put(7, 70));
    client.fire(Timer::Retry);
    client.deliver(n(2), response(0, 1));
    // A response to a request that is over says nothing about who leads now.
    client.deliver(n(3), response(0, 1));
    client.step(Input::Requested(OpId(2), put(7, 71).into()));
    client
        .deliver(n(3), redirect(0, 2, None))
        .assert_effects("arm Retry within 1ms..5ms");
    client.fire(Timer::Retry).assert_effects(
        "arm Retry within 200ms..400ms
         send n2: request 2 after 3: put k7=v71",
    );
    // It returns only once.
    client
        .deliver(n(2), redirect(0, 2, None))
        .assert_effects("arm Retry within 50ms");
}

#[test]
fn client_follows_redirect_after_pause() {
    let mut client = client_with(put(7, 70));
    client
        .deliver(n(2), redirect(0, 1, Some(n(1))))
        .assert_effects("arm Retry within 1ms..5ms");
    client.fire(Timer::Retry).assert_effects(
        "arm Retry within 200ms..400ms
         send n1: request 1: put k7=v70",
    );
}

#[test]
fn client_tries_next_server_after_unanswered_redirect() {
    let mut client = client_with(put(7, 70));
    client.deliver(n(2), redirect(0, 1, Some(n(1))));
    client.fire(Timer::Retry);
    client.fire(Timer::Retry).assert_effects(
        "arm Retry within 200ms..400ms
         send n2: request 1: put k7=v70",
    );
}

#[test]
fn client_retries_soon_without_leader_and_ignores_unknown_leader() {
    let mut client = client_with(put(7, 70));
    client
        .deliver(n(2), redirect(0, 1, None))
        .assert_effects("arm Retry within 50ms");
    client
        .deliver(n(2), redirect(0, 1, Some(n(4))))
        .assert_effects("");
    client.fire(Timer::Retry).assert_effects(
        "arm Retry within 200ms..400ms
         send n3: request 1: put k7=v70",
    );
}

#[test]
fn client_retries_at_next_server_with_same_sequence_number() {
    let mut client = client_with(put(7, 70));
    for next in ["n3", "n1", "n2"] {
        client.fire(Timer::Retry).assert_effects(&format!(
            "arm Retry within 200ms..400ms
             send {next}: request 1: put k7=v70"
        ));
    }
}

#[test]
fn client_sends_next_request_to_last_responder() {
    let mut client = client_with(put(7, 70));
    client.fire(Timer::Retry);
    client.deliver(n(3), response(0, 1));
    client
        .step(Input::Requested(OpId(2), get(7).into()))
        .assert_effects(
            "arm GiveUp within 5s
         arm Retry within 200ms..400ms
         send n3: request 2 after 3: get k7",
        );
}

#[test]
fn timeout_fails_read_and_leaves_write_unknown() {
    for (request, text, outcome) in [
        (get(7), "get k7", "failed"),
        (put(7, 70), "put k7=v70", "unknown"),
    ] {
        let output = client_with(request).fire(Timer::GiveUp);
        output.assert_effects(&format!(
            "note client timeout: {text}
             disarm Retry
             respond #1 {outcome}"
        ));
    }
}

#[test]
fn write_that_was_sent_once_is_unknown_if_its_session_has_expired() {
    let refusal = Message::SessionExpired {
        life: Incarnation(0),
        seq: 1,
        index: Index(70),
    };
    let mut client = client_with(put(7, 70));
    client.deliver(n(2), refusal).assert_effects(
        "disarm GiveUp
         note client timeout: put k7=v70
         disarm Retry
         respond #1 unknown",
    );
}

#[test]
fn client_ignores_response_to_earlier_request() {
    let mut client = client_with(put(7, 70));
    client.fire(Timer::GiveUp);
    client.deliver(n(2), response(0, 1)).assert_effects("");
    client.step(Input::Requested(OpId(2), put(7, 71).into()));
    client.deliver(n(2), response(0, 1)).assert_effects("");
    client
        .deliver(n(2), redirect(0, 1, Some(n(1))))
        .assert_effects("");
    client.deliver(n(2), response(0, 2)).assert_effects(
        "disarm Retry
         disarm GiveUp
         respond #2 ok written @3",
    );
}

#[test]
fn client_ignores_messages_for_other_incarnation() {
    let mut client = client_with(put(7, 70));
    client.deliver(n(2), response(1, 1)).assert_effects("");
    client
        .deliver(n(2), redirect(1, 1, Some(n(1))))
        .assert_effects("");
}

#[test]
fn timer_without_pending_request_has_no_effect() {
    let mut client = client();
    client.fire(Timer::Retry).assert_effects("");
    client.fire(Timer::GiveUp).assert_effects("");
}

#[test]
fn client_with_follower_reads_reads_from_each_server_in_turn() {
    let options = Options {
        follower_reads: true,
        ..Options::default()
    };
    let (mut client, _) = TestNode::<Client>::boot(c(1), 3, options, &[]);
    for (op, server) in (1..).zip([3, 1, 2]) {
        let get = Request::Get(netsplit::kv::Key(7));
        let output = client.step(Input::Requested(OpId(op), get.into()));
        assert_eq!(output.messages().next().unwrap().0, n(server));
        client.deliver(n(server), response(0, op.into()));
    }
}
