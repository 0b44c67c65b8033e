//! Steps of a client.

use netsplit::OpId;
use netsplit::process::Size;

use super::super::super::Client;
use super::super::super::client::FIND_INTERVAL;
use super::*;

/// `c1` with three nodes, whose first target is `n2`.
fn client(options: Options) -> TestNode<Client> {
    let (client, output) = TestNode::boot(c(1), 3, options, &[]);
    output.assert_effects("");
    client
}

fn client_with(request: Request) -> TestNode<Client> {
    let mut client = client(Options::default());
    client.step(Input::Requested(OpId(1), request));
    client
}

fn find(key: u32) -> Request {
    Request::Find(Key(key))
}

fn respond(
    client: &mut TestNode<Client>,
    incarnation: u32,
    seq: u64,
    response: Response,
) -> StepOutput {
    let incarnation = Incarnation(incarnation);
    let message = Message::Response {
        incarnation,
        seq,
        response: Box::new(response),
    };
    client.step(Input::Delivered(n(2), message))
}

/// Effects when an operation ends with this response.
fn completes(response: &str) -> String {
    format!("disarm RequestTimeout\ndisarm OperationTimeout\nrespond {response}")
}

fn written() -> Response {
    Response::Written(at(10_000_000, 2))
}

/// Response of a node without a record of the key.
fn no_record() -> Response {
    Response::Found(n(2), None, None)
}

#[test]
fn client_sends_request_and_returns_response() {
    let mut client = client(Options::default());
    client
        .step(Input::Requested(OpId(1), put(7, 70)))
        .assert_effects(
            "arm OperationTimeout within 5s
         arm RequestTimeout within 200ms..400ms
         send n2: request 1: put k7=v70 for 600s",
        );
    respond(&mut client, 0, 1, written()).assert_effects(&completes("#1 ok written 10000000@n2"));
    respond(&mut client, 0, 1, written()).assert_effects("");
}

#[test]
fn client_resends_to_the_next_node_after_a_timeout() {
    let mut client = client_with(put(7, 70));
    for next in ["n3", "n1", "n2"] {
        client.fire(Timer::RequestTimeout).assert_effects(&format!(
            "arm RequestTimeout within 200ms..400ms
             send {next}: request 1: put k7=v70 for 600s"
        ));
    }
}

#[test]
fn client_stays_with_the_node_that_responded() {
    let mut client = client_with(get(7));
    client.fire(Timer::RequestTimeout);
    respond(&mut client, 0, 1, written());
    client
        .step(Input::Requested(OpId(2), get(8)))
        .assert_effects(
            "arm OperationTimeout within 5s
         arm RequestTimeout within 200ms..400ms
         send n3: request 2: get k8",
        );
}

#[test]
fn client_with_new_node_per_request_rotates() {
    let options = Options {
        new_node_per_request: true,
        ..Options::default()
    };
    let mut client = client(options);
    for (seq, next) in [(1, "n3"), (2, "n1"), (3, "n2")] {
        client
            .step(Input::Requested(OpId(seq), get(7)))
            .assert_effects(&format!(
                "arm OperationTimeout within 5s
                 arm RequestTimeout within 200ms..400ms
                 send {next}: request {seq}: get k7"
            ));
        respond(&mut client, 0, seq.into(), no_record());
    }
}

#[test]
fn find_is_repeated_until_the_leeway_is_over() {
    let mut client = client_with(find(7));
    client.advance(Span::nanos(1_999_999_999));
    respond(&mut client, 0, 1, no_record()).assert_effects(
        "disarm RequestTimeout
         arm RepeatFind within 100ms",
    );
    client.fire(Timer::RepeatFind).assert_effects(
        "arm RequestTimeout within 200ms..400ms
         send n2: request 2: find k7",
    );
    client.advance(Span::nanos(1));
    respond(&mut client, 0, 2, no_record()).assert_effects(&completes("#1 ok n2 found nothing"));
    assert_eq!(FIND_INTERVAL, Span::millis(100));
}

#[test]
fn find_ignores_responses_to_earlier_attempts() {
    let mut client = client_with(find(7));
    respond(&mut client, 0, 1, no_record());
    client.fire(Timer::RepeatFind);
    respond(&mut client, 0, 1, no_record()).assert_effects("");
    let found = Response::Found(n(2), Some(v(70)), Some(at(10_000_000, 1)));
    respond(&mut client, 0, 2, found)
        .assert_effects(&completes("#1 ok n2 found v70 of 10000000@n1"));
}

#[test]
fn find_is_not_repeated_for_a_deleted_key() {
    let deleted = Response::Found(n(2), None, Some(at(10_000_000, 1)));
    respond(&mut client_with(find(7)), 0, 1, deleted)
        .assert_effects(&completes("#1 ok n2 found nothing of 10000000@n1"));
}

#[test]
fn get_is_not_repeated() {
    respond(&mut client_with(get(7)), 0, 1, no_record())
        .assert_effects(&completes("#1 ok n2 found nothing"));
}

#[test]
fn operation_timeout_fails_a_read_and_leaves_a_write_unknown() {
    for (request, text, outcome) in [
        (find(7), "find k7", "failed"),
        (put(7, 70), "put k7=v70 for 600s", "unknown"),
        (Request::Call(Key(7)), "call k7", "unknown"),
    ] {
        let output = client_with(request).fire(Timer::OperationTimeout);
        output.assert_effects(&format!(
            "note client timeout: {text}
             disarm RequestTimeout
             disarm RepeatFind
             respond #1 {outcome}"
        ));
    }
}

#[test]
fn client_ignores_responses_to_earlier_requests_and_incarnations() {
    let mut client = client_with(put(7, 70));
    respond(&mut client, 1, 1, written()).assert_effects("");
    client.fire(Timer::OperationTimeout);
    respond(&mut client, 0, 1, written()).assert_effects("");
    client.step(Input::Requested(OpId(2), put(7, 71)));
    respond(&mut client, 0, 1, written()).assert_effects("");
    respond(&mut client, 0, 2, written()).assert_effects(&completes("#2 ok written 10000000@n2"));
}

#[test]
fn timers_without_a_pending_request_do_nothing() {
    let mut client = client(Options::default());
    client.fire(Timer::OperationTimeout).assert_effects("");
    client.fire(Timer::RequestTimeout).assert_effects("");
    client.fire(Timer::RepeatFind).assert_effects("");
}

#[test]
fn client_quits_at_once() {
    client_with(get(7))
        .step(Input::Quit)
        .assert_effects("stop: was asked to quit");
}

fn client_with_patch() -> TestNode<Client> {
    client_with(Request::Patch(Key(1), v(7), Span::secs(600)))
}

#[test]
fn patch_of_an_unknown_key_at_one_node_finds_nothing() {
    respond(&mut client_with_patch(), 0, 1, no_record())
        .assert_effects(&completes("#1 ok n2 found nothing"));
}

#[test]
fn resent_delete_or_short_put_has_unknown_outcome() {
    for (request, is_known) in [
        (Request::Delete(Key(1)), false),
        (Request::Put(Key(1), v(7), Span::secs(10)), false),
        (Request::Put(Key(1), v(7), Span::secs(600)), true),
    ] {
        let mut client = client_with(request);
        client.fire(Timer::RequestTimeout);
        let output = respond(&mut client, 0, 1, written()).to_string();
        assert_eq!(output.contains("ok written"), is_known, "{output}");
    }
}

#[test]
fn resent_patch_that_finds_nothing_has_unknown_outcome() {
    let mut client = client_with_patch();
    client.fire(Timer::RequestTimeout);
    respond(&mut client, 0, 1, no_record()).assert_effects(&completes("#1 unknown"));
    let mut client = client_with_patch();
    client.fire(Timer::RequestTimeout);
    respond(&mut client, 0, 1, written()).assert_effects(&completes("#1 ok written 10000000@n2"));
}

#[test]
fn message_sizes_include_their_values() {
    let large = Value {
        name: 1,
        bytes: 3072,
    };
    let size_of_request = |request| {
        let (incarnation, seq) = (Incarnation(0), 1);
        Message::Request {
            incarnation,
            seq,
            request: Box::new(request),
        }
        .size()
    };
    assert_eq!(size_of_request(get(7)), 16);
    assert_eq!(
        size_of_request(Request::Put(Key(7), large, Span::secs(1))),
        24 + 3072
    );
    let size_of_response = |response| {
        let (incarnation, seq) = (Incarnation(0), 1);
        Message::Response {
            incarnation,
            seq,
            response: Box::new(response),
        }
        .size()
    };
    assert_eq!(size_of_response(Response::Written(at(1, 1))), 24);
    assert_eq!(size_of_response(Response::Found(n(1), None, None)), 28);
    assert_eq!(
        size_of_response(Response::Found(n(1), Some(large), None)),
        28 + 3072
    );
}

#[test]
fn client_passes_a_declined_session_on_and_has_it_created_in_the_end() {
    let mut client = client_with(visit(7, 70));
    for (declines, next, request) in [
        (2, "n3", "visit k7 or create v70"),
        (3, "n1", "visit k7 or create v70"),
        (1, "n2", "visit k7 or create v70 anyway"),
    ] {
        respond(&mut client, 0, 1, Response::Declined(n(declines))).assert_effects(&format!(
            "arm RequestTimeout within 200ms..400ms
             send {next}: request 1: {request}"
        ));
    }
    respond(&mut client, 0, 1, written()).assert_effects(&completes("#1 ok written 10000000@n2"));
}

#[test]
fn client_ignores_that_an_earlier_node_declines() {
    let mut client = client_with(visit(7, 70));
    client.fire(Timer::RequestTimeout);
    respond(&mut client, 0, 1, Response::Declined(n(2))).assert_effects("");
}
