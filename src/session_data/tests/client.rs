//! Unit tests of clients.

use netsplit::{Effect, Input, OpId};

use super::super::client::Client;
use super::super::message::{ClientRequest, Timer};
use super::super::request::Request;
use super::*;

/// Client with an acknowledged registration at the second session server.
fn registered() -> TestNode<Client> {
    let (mut client, _) = TestNode::<Client>::boot_among(config(|_| {}), C1, &[]);
    client.open_stream(stream(C1, S2), 65_536);
    let publish = Request::Publish(SERVICE, value(1));
    let output = client.step(Input::Requested(OpId(1), publish));
    assert_eq!(
        requests_to_session(&output),
        [ClientRequest::Publish(SERVICE, 1, value(1))]
    );
    let acknowledged = Message::Registered {
        connection: stream(C1, S2),
        requests: requests_to_session(&output).into(),
    };
    assert_eq!(requests_to_session(&client.deliver(S2, acknowledged)), []);
    client
}

/// Requests to the session server.
fn requests_to_session(output: &StepOutput<SessionData>) -> Vec<ClientRequest> {
    match &to(output, S2)[..] {
        [] => Vec::new(),
        [Message::Register { requests, .. }] => requests.to_vec(),
        other => panic!("{other:?}"),
    }
}

/// Delivers a mismatch with these registrations of the session server, and returns the client's requests.
fn deliver_mismatch(client: &mut TestNode<Client>, held: &[(Key, u64)]) -> Vec<ClientRequest> {
    let connection = stream(C1, S2);
    let held = Some(held.into());
    requests_to_session(&client.deliver(S2, Message::RegisterAgain { connection, held }))
}

#[test]
fn client_repeats_registration_that_session_server_lost() {
    assert_eq!(
        deliver_mismatch(&mut registered(), &[]),
        [ClientRequest::Publish(SERVICE, 1, value(1))]
    );
}

#[test]
fn new_operation_does_not_put_off_the_repetition_of_earlier_requests() {
    let sets_timer = |client: &mut TestNode<Client>| {
        let publish = Request::Publish(OTHER, value(2));
        let output = client.step(Input::Requested(OpId(2), publish));
        let mut effects = output.effects().iter();
        effects.any(|effect| matches!(effect, Effect::Arm(Timer::RegisterAgain, _)))
    };
    assert!(sets_timer(&mut registered()));
    let mut client = registered();
    deliver_mismatch(&mut client, &[]);
    assert!(!sets_timer(&mut client));
}

#[test]
fn client_repeats_no_registration_that_session_server_holds() {
    assert_eq!(
        deliver_mismatch(&mut registered(), &[(SERVICE, 1), (OTHER, 1)]),
        []
    );
}

#[test]
fn ping_has_a_digest_only_while_all_registrations_are_acknowledged() {
    let has_digest = |client: &mut TestNode<Client>| {
        let output = client.fire(Timer::Ping(S2));
        let mut effects = output.effects().iter();
        effects.any(|it| {
            matches!(
                it,
                Effect::Push {
                    message: Message::Ping(Some(_)),
                    ..
                }
            )
        })
    };
    let mut client = registered();
    assert!(has_digest(&mut client));
    client.step(Input::Requested(OpId(2), Request::Publish(OTHER, value(2))));
    assert!(!has_digest(&mut client));
}
