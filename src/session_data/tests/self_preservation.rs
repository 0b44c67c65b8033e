//! Unit tests of subscribers and publishers with `self_preservation`.

use netsplit::process::Outcome;
use netsplit::{CloseReason, Effect, Input, OpId, Span};

use super::super::client::Client;
use super::super::ids::Version;
use super::super::marker::Marker;
use super::super::message::{ClientRequest, Datum, Timer};
use super::super::request::{Request, Response};
use super::*;

const LIMIT: Span = Span::secs(60);

/// The first client, subscribed to a service that only the second one publishes to.
struct Subscriber {
    node: TestNode<Client>,
    connection: StreamId,
    pushes: u64,
}

impl Subscriber {
    /// A subscriber that has been pushed the first value.
    fn new(limit: Span) -> Subscriber {
        let config = config(|options| options.self_preservation = limit);
        let (mut node, _) = TestNode::<Client>::boot_among(config, C1, &[]);
        let connection = stream(C1, S2);
        node.open_stream(connection, 65_536);
        node.step(Input::Requested(OpId(1), Request::Look(SERVICE)));
        let mut subscriber = Subscriber {
            node,
            connection,
            pushes: 0,
        };
        subscriber.push(Some((1, value(1))));
        subscriber
    }

    /// Pushes the registration of the second client with its version, or an empty list.
    fn push(&mut self, state: Option<(u64, Value)>) {
        self.pushes += 1;
        let datum = Datum {
            service: SERVICE,
            version: Version {
                count: self.pushes,
                ..Version::default()
            },
            registered: state.iter().map(|it| (id(SERVICE, C2), it.1)).collect(),
            client_versions: state.iter().map(|it| it.0).collect(),
        };
        let push = Message::Push {
            connection: self.connection,
            call: CallId(self.pushes),
            datum: Arc::new(datum),
        };
        self.node.deliver(self.connection.to, push);
    }

    /// Values that a read returns after some time.
    fn look_after(&mut self, span: Span) -> Vec<Value> {
        let look = Input::Requested(OpId(2), Request::Look(SERVICE));
        let output = self.node.advance(span).step(look);
        let shown = output.effects().iter().find_map(|effect| match effect {
            Effect::Respond(_, Outcome::Ok(Response::Shown(_, shown))) => Some(shown),
            _ => None,
        });
        let shown = shown.expect("it is answered from the cache");
        shown.iter().map(|it| it.1).collect()
    }
}

fn withdrawn(version: u64) -> Option<(u64, Value)> {
    Some((version, Marker::Withdrawn(version).value()))
}

#[test]
fn missing_instance_is_removed_at_once_by_default() {
    let mut subscriber = Subscriber::new(Span::ZERO);
    subscriber.push(None);
    assert_eq!(subscriber.look_after(Span::ZERO), []);
}

#[test]
fn missing_instance_is_listed_until_its_time_is_over() {
    let mut subscriber = Subscriber::new(LIMIT);
    subscriber.push(None);
    assert_eq!(subscriber.look_after(LIMIT - Span::secs(1)), [value(1)]);
    subscriber.push(None);
    assert_eq!(subscriber.look_after(Span::secs(1)), []);
}

#[test]
fn instance_that_returns_is_listed_once_and_does_not_expire() {
    let mut subscriber = Subscriber::new(LIMIT);
    subscriber.push(None);
    subscriber.push(Some((2, value(2))));
    assert_eq!(subscriber.look_after(Span::ZERO), [value(2)]);
    assert_eq!(subscriber.look_after(LIMIT * 2), [value(2)]);
}

#[test]
fn withdrawn_instance_is_not_preserved() {
    let mut subscriber = Subscriber::new(LIMIT);
    subscriber.push(None);
    subscriber.push(withdrawn(2));
    assert_eq!(subscriber.look_after(Span::ZERO), []);
    subscriber.push(None);
    assert_eq!(subscriber.look_after(Span::ZERO), []);
}

#[test]
fn outdated_withdrawal_does_not_remove_a_later_registration() {
    let mut subscriber = Subscriber::new(LIMIT);
    subscriber.push(Some((3, value(3))));
    assert_eq!(subscriber.look_after(Span::ZERO), [value(3)]);
    for state in [withdrawn(2), None] {
        subscriber.push(state);
        assert_eq!(subscriber.look_after(Span::ZERO), [value(3)]);
    }
}

#[test]
fn time_of_preservation_counts_anew_after_a_reconnect() {
    let mut subscriber = Subscriber::new(LIMIT);
    subscriber.push(None);
    let mut streams = StreamIds::new(C1);
    let lost = streams.open(S2);
    subscriber.node.close_stream(lost, CloseReason::Reset);
    assert_eq!(subscriber.look_after(LIMIT * 2), [value(1)]);
    subscriber.node.fire(Timer::Reconnect(S1));
    subscriber.node.advance(Span::secs(2));
    subscriber.node.open_stream(streams.open(S1), 65_536);
    assert_eq!(subscriber.look_after(LIMIT - Span::secs(1)), [value(1)]);
    assert_eq!(subscriber.look_after(Span::secs(1)), []);
}

#[test]
fn withdrawal_registers_a_marker_only_in_place_of_a_registration() {
    let sent = |requests: &[Request]| {
        let config = config(|options| options.self_preservation = LIMIT);
        let (mut client, _) = TestNode::<Client>::boot_among(config, C1, &[]);
        client.open_stream(stream(C1, S2), 65_536);
        let mut last = None;
        for request in requests {
            let output = client.step(Input::Requested(OpId(1), *request));
            if let [Message::Register { requests, .. }] = &to(&output, S2)[..] {
                last = requests.last().copied();
            }
            client.fire(Timer::OperationTimeout);
        }
        last
    };
    let withdraw = Request::Withdraw(SERVICE);
    assert_eq!(sent(&[withdraw]), Some(ClientRequest::Withdraw(SERVICE, 1)));
    let marker = ClientRequest::Publish(SERVICE, 2, Marker::Withdrawn(2).value());
    let publish = Request::Publish(SERVICE, value(1));
    assert_eq!(sent(&[publish, withdraw]), Some(marker));
}

#[test]
fn preservation_lengthens_only_the_bound_for_dead_clients() {
    for generation in [options::Generation::V6, options::Generation::V5] {
        let usual = Options::of(generation);
        let mut options = usual.clone();
        options.self_preservation = LIMIT;
        assert_eq!(options.gone(), usual.gone() + LIMIT);
        assert_eq!(options.lag(), usual.lag());
        options.self_preservation = Span::secs(25 * 3_600);
        assert_eq!(options.check().map_err(|it| it.0), Err("self_preservation"));
    }
}
