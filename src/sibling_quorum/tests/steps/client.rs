//! Client: requests, retries, redirects and timeouts.

use netsplit::OpId;

use super::super::super::Client;
use super::*;

/// `c1` in a system with four managing nodes and three controllers.
fn client() -> TestNode<Client> {
    let (client, output) = TestNode::boot_among(config(4, 3, Options::default()), c(1), &[]);
    output.assert_effects("");
    client
}

fn asking(request: Request) -> TestNode<Client> {
    let mut client = client();
    client.step(Input::Requested(OpId(1), request));
    client
}

fn written(incarnation: u32, number: u64) -> Message {
    message(Payload::Response {
        id: RequestId {
            incarnation: Incarnation(incarnation),
            number,
        },
        response: Response::Store(kv::Response::Written(Revision(3))),
        seen: Seq(3),
    })
}

fn not_primary(number: u64, epoch: u64, primary: Option<NodeId>) -> Message {
    message(Payload::NotPrimary {
        id: id(number),
        epoch: Epoch(epoch),
        primary,
    })
}

fn stale_replica(number: u64) -> Message {
    message(Payload::StaleReplica(id(number)))
}

fn recorded(epoch: u64, primary: u32) -> Message {
    let location = group_config(1, 3).location;
    let without_primary = group_config(epoch - 1, 3).without_primary();
    message(Payload::Config(Box::new(
        without_primary.with_primary(m(primary), location),
    )))
}

#[test]
fn client_asks_the_primary_and_returns_its_response() {
    let mut client = client();
    client
        .step(Input::Requested(OpId(1), put(7, 70)))
        .assert_effects(
            "arm OperationTimeout within 30s
         arm Retry within 2s..2.5s
         send m1: g0 request 1: put k7=v70",
        );
    client.deliver(m(1), written(0, 1)).assert_effects(
        "disarm Retry
         disarm WatchTimeout
         disarm OperationTimeout
         respond #1 ok written @3",
    );
    client.deliver(m(1), written(0, 1)).assert_effects("");
}

#[test]
fn client_ignores_responses_to_other_requests() {
    let mut client = asking(put(7, 70));
    client.deliver(m(1), written(0, 0)).assert_effects("");
    client.deliver(m(1), written(1, 1)).assert_effects("");
    client.deliver(m(1), written(0, 2)).assert_effects("");
}

#[test]
fn client_retries_at_the_next_node_under_the_same_number_and_reports_the_primary() {
    let mut client = asking(put(7, 70));
    for (silent, controller, next) in [(1, 3, 2), (2, 1, 3), (3, 2, 4), (4, 3, 1)] {
        client.fire(Timer::Retry).assert_effects(&format!(
            "note reports primary m{silent}
             send l{controller}: g0 report_primary epoch 1
             arm Retry within 2s..2.5s
             send m{next}: g0 request 1: put k7=v70"
        ));
    }
}

#[test]
fn request_carries_the_read_token_and_marks_a_retry() {
    let mut client = asking(put(7, 70));
    client.deliver(m(1), written(0, 1));
    let sent = |output: &StepOutput| {
        let asks = output
            .messages()
            .find_map(|(_, message)| match &message.payload {
                Payload::Request { seen, is_retry, .. } => Some((seen.0, *is_retry)),
                _ => None,
            });
        asks.expect("a request is sent")
    };
    let first = client.step(Input::Requested(OpId(2), put(7, 71)));
    assert_eq!(sent(&first), (3, false));
    let second = client.fire(Timer::Retry);
    assert_eq!(sent(&second), (3, true));
}

#[test]
fn client_follows_a_redirect_after_a_delay() {
    let mut client = asking(put(7, 70));
    client
        .deliver(m(1), not_primary(1, 2, Some(m(3))))
        .assert_effects("arm Retry within 1ms..5ms");
    client.fire(Timer::Retry).assert_effects(
        "arm Retry within 2s..2.5s
         send m3: g0 request 1: put k7=v70",
    );
}

#[test]
fn client_ignores_a_redirect_to_an_older_epoch() {
    let mut client = asking(put(7, 70));
    client.deliver(m(1), not_primary(1, 3, Some(m(3))));
    client.fire(Timer::Retry);
    client
        .deliver(m(3), not_primary(1, 2, Some(m(2))))
        .assert_effects("");
}

#[test]
fn client_ignores_a_redirect_of_a_node_that_it_did_not_ask() {
    let mut client = asking(put(7, 70));
    client
        .deliver(m(2), not_primary(1, 2, Some(m(3))))
        .assert_effects("");
    client
        .deliver(m(1), not_primary(1, 2, None))
        .assert_effects("");
    client
        .deliver(m(1), not_primary(2, 2, Some(m(3))))
        .assert_effects("");
}

#[test]
fn client_follows_a_recorded_configuration() {
    let mut client = asking(put(7, 70));
    client
        .deliver(l(1), recorded(2, 3))
        .assert_effects("arm Retry within 1ms..5ms");
    client.fire(Timer::Retry).assert_effects(
        "arm Retry within 2s..2.5s
         send m3: g0 request 1: put k7=v70",
    );
    // The same configuration again changes nothing.
    client.deliver(l(1), recorded(2, 3)).assert_effects("");
}

#[test]
fn client_ignores_an_older_configuration() {
    let mut client = asking(put(7, 70));
    client.deliver(l(1), recorded(3, 3));
    client.deliver(l(1), recorded(2, 2)).assert_effects("");
}

fn near() -> Request {
    Request::Near(Key(7))
}

#[test]
fn read_tries_all_members_by_distance_and_then_waits() {
    let mut client = asking(near());
    client.deliver(m(1), stale_replica(1)).assert_effects(
        "arm Retry within 2s..2.5s
         send m2: g0 request 1: near k7",
    );
    let duplicate = client.deliver(m(1), stale_replica(1));
    duplicate.assert_effects("");
    client.deliver(m(2), stale_replica(1)).assert_effects(
        "arm Retry within 2s..2.5s
         send m3: g0 request 1: near k7",
    );
    client.deliver(m(3), stale_replica(1)).assert_effects(
        "arm Retry within 2s..2.5s
         send m4: g0 request 1: near k7",
    );
    client.deliver(m(4), stale_replica(1)).assert_effects("");
    client.fire(Timer::Retry).assert_effects(
        "arm Retry within 2s..2.5s
         send m1: g0 request 1: near k7",
    );
}

#[test]
fn read_goes_to_the_member_with_the_lowest_latency() {
    let mut client = client();
    for (node, takes) in [(1, 8), (2, 2), (3, 4), (4, 6)] {
        let number = u64::from(node);
        client.step(Input::Requested(OpId(node), near()));
        client.advance(Span::millis(takes));
        client.deliver(m(node), written(0, number));
    }
    client
        .step(Input::Requested(OpId(5), near()))
        .assert_effects(
            "arm OperationTimeout within 30s
         arm Retry within 2s..2.5s
         send m2: g0 request 5: near k7",
        );
}

#[test]
fn subscriber_reads_the_present_value_after_a_timeout() {
    let mut client = client();
    client
        .step(Input::Requested(OpId(1), Request::Watch(Key(7))))
        .assert_effects(
            "arm OperationTimeout within 30s
         arm WatchTimeout within 3s
         arm Retry within 2s..2.5s
         send m1: g0 request 1: watch k7",
        );
    client.fire(Timer::WatchTimeout).assert_effects(
        "arm Retry within 2s..2.5s
         send l3: g0 request 1: near k7
         send m1: g0 request 1: near k7",
    );
}

#[test]
fn timeout_fails_a_read_and_leaves_an_update_unknown() {
    for (request, text, outcome) in [
        (get(7), "get k7", "failed"),
        (near(), "near k7", "failed"),
        (Request::Watch(Key(7)), "watch k7", "failed"),
        (put(7, 70), "put k7=v70", "unknown"),
        (Request::Touch(Key(7)), "touch k7", "unknown"),
    ] {
        let output = asking(request).fire(Timer::OperationTimeout);
        output.assert_effects(&format!(
            "note client timeout: {text}
             disarm Retry
             disarm WatchTimeout
             disarm OperationTimeout
             respond #1 {outcome}"
        ));
    }
}

#[test]
fn membership_change_tries_one_controller_after_another() {
    let mut operator = asking(Request::Register(Key(7), 4));
    operator.fire(Timer::Retry).assert_effects(
        "arm Retry within 2s..2.5s
         send l1: g0 request 1: register m4 for k7",
    );
    operator.fire(Timer::Retry).assert_effects(
        "arm Retry within 2s..2.5s
         send l2: g0 request 1: register m4 for k7",
    );
}

#[test]
fn client_does_not_report_a_primary_without_updates() {
    let mut client = asking(Request::Watch(Key(7)));
    client.fire(Timer::Retry).assert_effects(
        "arm Retry within 2s..2.5s
         send m1: g0 request 1: watch k7",
    );
}
