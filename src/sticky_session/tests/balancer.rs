use netsplit::Span;

use super::*;
use crate::message::Timer;
use crate::options::Routing;

#[test]
fn balancer_sends_all_packets_of_a_connection_to_one_server() {
    let mut balancer = boot(L1, |_| {});
    balancer
        .deliver(C1, upstream(connection(C1, 1), None, HELLO))
        .assert_effects("send s1: c1.0/1#1 hello, timeline 0, 0 notifications");
    // The next client goes to the server with fewer clients. The cookie does not matter for an established connection.
    balancer
        .deliver(C2, upstream(connection(C2, 1), None, HELLO))
        .assert_effects("send s2: c2.0/1#1 hello, timeline 0, 0 notifications");
    let heartbeat = |number, cookie| {
        upstream(
            connection(C1, number),
            Some(cookie),
            ClientMessage::Heartbeat,
        )
    };
    balancer.deliver(C1, heartbeat(1, S1));
    balancer
        .deliver(C1, heartbeat(1, S2))
        .assert_effects("send s1: c1.0/1#1 heartbeat");
    // The same holds for the client's next connection, to the same server.
    balancer.deliver(C1, upstream(connection(C1, 2), Some(S1), HELLO));
    balancer.deliver(C1, heartbeat(2, S1));
    balancer
        .deliver(C1, heartbeat(2, S2))
        .assert_effects("send s1: c1.0/1#2 heartbeat");
}

#[test]
fn balancer_follows_the_cookie_after_a_late_hello() {
    let mut balancer = boot(L1, |_| {});
    balancer
        .deliver(C1, upstream(connection(C1, 1), None, HELLO))
        .assert_effects("send s1: c1.0/1#1 hello, timeline 0, 0 notifications");
    let heartbeat = upstream(connection(C1, 1), Some(S2), ClientMessage::Heartbeat);
    balancer
        .deliver(C1, heartbeat)
        .assert_effects("send s2: c1.0/1#1 heartbeat");
}

#[test]
fn balancer_sends_a_client_with_a_cookie_to_its_server_if_that_is_up() {
    let mut balancer = boot(L1, |_| {});
    let mut hello = |number| {
        let hello = upstream(connection(C1, number), Some(S2), HELLO);
        balancer
            .deliver(C1, hello)
            .messages()
            .next()
            .map(|(to, _)| to)
    };
    assert_eq!([hello(1), hello(2)], [Some(S2); 2]);
}

#[test]
fn balancer_marks_a_server_down_after_four_missing_answers_and_resets_its_connections() {
    let mut balancer = boot(L1, |_| {});
    balancer.deliver(C1, upstream(connection(C1, 1), None, HELLO));
    balancer
        .set_time(Span::millis(44_999))
        .deliver(S2, Message::ProbeAck);
    balancer
        .fire(Timer::Heartbeat)
        .assert_effects("send s1: probe\nsend s2: probe\narm Heartbeat within 1ms");
    balancer
        .set_time(Span::secs(45))
        .fire(Timer::Heartbeat)
        .assert_effects(
            "note marks down s1
             send s1: probe
             send s2: probe
             arm Heartbeat within 10s",
        );
    let heartbeat = upstream(connection(C1, 1), Some(S1), ClientMessage::Heartbeat);
    balancer
        .deliver(C1, heartbeat)
        .assert_effects("send c1: c1.0/1#1 reset");
    let next = upstream(connection(C1, 2), Some(S1), HELLO);
    assert_eq!(
        balancer.deliver(C1, next).messages().next().map(|it| it.0),
        Some(S2)
    );
}

#[test]
fn restarted_balancer_finds_the_server_by_cookie_or_address() {
    for routing in [Routing::Cookie, Routing::Address] {
        let mut balancer = boot(L1, |options| options.routing = routing);
        let first = balancer.deliver(C1, upstream(connection(C1, 1), None, HELLO));
        let server = first.messages().next().map(|(to, _)| to);
        let mut restarted = boot(L1, |options| options.routing = routing);
        let heartbeat = upstream(connection(C1, 1), server, ClientMessage::Heartbeat);
        let second = restarted.deliver(C1, heartbeat);
        assert_eq!(second.messages().next().map(|(to, _)| to), server);
    }
}
