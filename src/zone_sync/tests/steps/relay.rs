//! Relaying of records between nodes that cannot reach each other.

use super::*;

/// A record of this writer, for `n3` to send.
fn record_by(key: u32, writer: u32) -> Message {
    live(&[Record {
        stamp: at(9_000_000, writer),
        ..pair(key, 70)
    }])
}

#[test]
fn record_is_relayed_to_a_peer_that_cannot_reach_its_writer() {
    let mut node = connected(3);
    node.deliver_on(from(2), unreachable(&[3]));
    node.deliver_on(from(3), record_by(7, 3)).assert_effects(
        "arm ReadTimeout(n3) within 5s
         write k7=v70 9000000@n3 +600000000",
    );
    node.fire(Timer::Interval).assert_effects(
        "arm Interval within 1s
         flush
         note relays: k7 to n2
         push n1/1 past flush: live of 68 bytes: k7=v70 9000000@n3 +600000000",
    );
    assert_eq!(node.pending(), 0);
}

#[test]
fn record_is_not_relayed_to_its_writer_or_sender() {
    let mut node = connected(4);
    for peer in 2..=4 {
        node.deliver_on(from(peer), unreachable(&[4]));
    }
    node.deliver_on(from(3), record_by(7, 4));
    node.fire(Timer::Interval)
        .assert_frames("n1/1 kv: live, k7");

    let mut node = connected(4);
    for peer in 3..=4 {
        node.deliver_on(from(peer), unreachable(&[4]));
    }
    node.deliver_on(from(3), record_by(7, 4));
    assert_eq!(node.pending(), 0, "n2 reaches the writer");
}

#[test]
fn record_is_not_relayed_if_all_peers_reach_its_writer() {
    let mut node = connected(4);
    node.deliver_on(from(2), unreachable(&[4]));
    node.deliver_on(from(3), record_by(7, 3));
    assert_eq!(node.pending(), 0);
    node.fire(Timer::Interval).assert_frames("");
}

#[test]
fn local_change_is_sent_to_all_peers() {
    let mut node = connected(3);
    node.deliver_on(from(2), unreachable(&[3]));
    Module::ALL
        .into_iter()
        .for_each(|module| drop(node.deliver_on(to(2), want(module, &[]))));
    node.request(put(7, 70));
    node.fire(Timer::Interval).assert_frames(
        "n1/1 kv: live, k7
         n1/2 kv: live, k7",
    );
}

#[test]
fn relaying_ends_when_the_peer_reaches_the_writer_again() {
    let mut node = connected(3);
    node.deliver_on(from(2), unreachable(&[3]));
    node.deliver_on(from(2), unreachable(&[]));
    node.deliver_on(from(3), record_by(7, 3));
    assert_eq!(node.pending(), 0);
}

#[test]
fn report_of_unreachable_nodes_ends_when_its_stream_is_closed_or_replaced() {
    for is_closed in [true, false] {
        let mut node = connected(3);
        node.deliver_on(from(2), unreachable(&[3]));
        if is_closed {
            node.close_stream(from(2), CloseReason::Reset);
        }
        node.open_stream(stream((2, 1), 2), WINDOW);
        node.deliver_on(from(3), record_by(7, 3));
        assert_eq!(node.pending(), 0, "closed: {is_closed}");
    }
}

#[test]
fn node_without_relay_neither_relays_nor_reports() {
    let options = Options {
        relay: false,
        ..Options::default()
    };
    let mut node = connected_with(3, options);
    node.deliver_on(from(2), unreachable(&[3]))
        .assert_effects("arm ReadTimeout(n2) within 5s");
    node.deliver_on(from(3), record_by(7, 3));
    assert_eq!(node.pending(), 0);
    node.close_stream(from(3), CloseReason::Reset);
    node.set_time(Span::secs(9))
        .fire(Timer::Interval)
        .assert_frames(
            "n1/1: keepalive
         n1/2: keepalive",
        );
}

/// Two retries and an interval.
const GRACE: Span = Span::secs(3);

#[test]
fn disconnected_node_is_reported_after_the_grace_period() {
    let mut node = connected(3);
    node.set_time(Span::secs(1))
        .close_stream(from(3), CloseReason::Reset);
    node.advance(GRACE).fire(Timer::Interval).assert_frames(
        "n1/1: keepalive
         n1/2: keepalive",
    );
    node.advance(Span::nanos(1))
        .fire(Timer::Interval)
        .assert_effects(
            "arm Interval within 1s
         push n1/1 past flush: unreachable of 17 bytes: n3
         push n1/2 past flush: unreachable of 17 bytes: n3",
        );
    node.fire(Timer::Interval).assert_frames("");
}

#[test]
fn report_restarts_the_timeout_without_keepalive() {
    let options = Options {
        keepalive: false,
        ..Options::default()
    };
    let mut node = connected_with(3, options);
    node.close_stream(from(3), CloseReason::Reset);
    node.set_time(GRACE + Span::nanos(1))
        .fire(Timer::Interval)
        .assert_effects(
            "arm Interval within 1s
             push n1/1 past flush: unreachable of 17 bytes: n3
             arm WriteTimeout(n2) within 5s
             push n1/2 past flush: unreachable of 17 bytes: n3
             arm WriteTimeout(n3) within 5s",
        );
}

#[test]
fn reconnected_node_is_not_reported() {
    let mut node = connected(3);
    node.close_stream(from(3), CloseReason::Reset);
    node.set_time(GRACE + Span::nanos(1));
    node.fire(Timer::Interval).assert_frames(
        "n1/1: unreachable, n3
         n1/2: unreachable, n3
         n1/1: keepalive
         n1/2: keepalive",
    );
    node.open_stream(stream((3, 1), 2), WINDOW);
    node.fire(Timer::Interval).assert_frames(
        "n1/1: unreachable
         n1/2: unreachable",
    );
}

#[test]
fn node_that_never_connected_is_reported_after_the_grace_period() {
    let mut node = isolated(3, Options::default());
    connect(&mut node, 2);
    node.open_stream(from(2), WINDOW);
    node.set_time(GRACE)
        .fire(Timer::Interval)
        .assert_frames("n1/1: keepalive");
    node.set_time(GRACE + Span::nanos(1))
        .fire(Timer::Interval)
        .assert_frames("n1/1: unreachable, n3");
}

#[test]
fn peer_that_connects_later_gets_the_report() {
    let mut node = isolated(3, Options::default());
    connect(&mut node, 2);
    node.set_time(Span::secs(9));
    node.fire(Timer::Interval).assert_frames(
        "n1/1: unreachable, n2, n3
         n1/1: keepalive",
    );
    connect(&mut node, 3);
    node.fire(Timer::Interval)
        .assert_frames("n1/2: unreachable, n2, n3");
}

#[test]
fn report_waits_for_credit() {
    let mut node = connected(2);
    node.close_stream(from(2), CloseReason::Reset);
    node.set_credit(2, 16);
    node.set_time(Span::secs(4))
        .fire(Timer::Interval)
        .assert_frames("n1/1: keepalive");
    node.set_credit(2, 17);
    node.fire(Timer::Interval)
        .assert_frames("n1/1: unreachable, n2");
}

#[test]
fn report_uses_credit_before_changes() {
    for (credit, sent) in [
        (4112, "n1/1: unreachable, n2\nn1/1: keepalive"),
        (
            4113,
            "n1/1: unreachable, n2\nn1/1 kv: live, k7\nn1/1: keepalive",
        ),
    ] {
        let mut node = connected(2);
        node.close_stream(from(2), CloseReason::Reset);
        node.request(put(7, 70));
        node.set_credit(2, credit);
        node.set_time(Span::secs(4))
            .fire(Timer::Interval)
            .assert_frames(sent);
    }
}

/// `n2` of four nodes, connected to all others, with nothing to send.
fn second() -> TestNode<Node> {
    let (mut node, _) = TestNode::boot(n(2), 4, Options::default(), &[]);
    for (number, peer) in (1..).zip([1, 3, 4]) {
        node.fire(Timer::Dial(n(peer)));
        let to = stream((2, peer), number);
        node.open_stream(to, WINDOW);
        for module in Module::ALL {
            node.deliver_on(to, want(module, &[]));
        }
        node.open_stream(stream((peer, 2), 1), WINDOW);
    }
    node
}

#[test]
fn only_the_first_relay_starts_a_scan() {
    let scans = |unreachable_nodes: &[u32]| {
        let output = second().deliver_on(stream((3, 2), 1), unreachable(unreachable_nodes));
        output.pushed().map(frame_summary).collect::<Vec<_>>()
    };
    assert_eq!(
        scans(&[4]),
        [""; 0],
        "n1 is connected to both and comes first"
    );
    assert_eq!(
        scans(&[1, 4]),
        [
            "n2/2 kv: digest, ..end",
            "n2/2 sessions: digest, ..end",
            "n2/2 limits: digest, ..end"
        ]
    );
    assert_eq!(scans(&[1, 2, 4]), [""; 0], "n2 itself is unreachable");
}

#[test]
fn lowest_relay_scans_although_a_higher_one_reports_nothing() {
    let mut node = second();
    node.close_stream(stream((3, 2), 1), CloseReason::Reset);
    node.deliver_on(stream((1, 2), 1), unreachable(&[3]))
        .assert_frames(
            "n2/1 kv: digest, ..end
             n2/1 sessions: digest, ..end
             n2/1 limits: digest, ..end",
        );
}

#[test]
fn next_relay_starts_a_scan_if_the_first_loses_the_missing_node() {
    let mut node = second();
    node.deliver_on(stream((3, 2), 1), unreachable(&[4]))
        .assert_frames("");
    node.deliver_on(stream((1, 2), 1), unreachable(&[4]))
        .assert_frames(
            "n2/1 kv: digest, ..end
             n2/1 sessions: digest, ..end
             n2/1 limits: digest, ..end
             n2/2 kv: digest, ..end
             n2/2 sessions: digest, ..end
             n2/2 limits: digest, ..end",
        );
}

#[test]
fn scan_starts_only_for_newly_unreachable_nodes() {
    let mut node = connected(3);
    let scan = "
        n1/1 kv: digest, ..end
        n1/1 sessions: digest, ..end
        n1/1 limits: digest, ..end";
    node.deliver_on(from(2), unreachable(&[3]))
        .assert_frames(scan);
    Module::ALL
        .into_iter()
        .for_each(|module| drop(node.deliver_on(to(2), want(module, &[]))));
    node.deliver_on(from(2), unreachable(&[3]))
        .assert_frames("");
    node.deliver_on(from(2), unreachable(&[])).assert_frames("");
    node.deliver_on(from(2), unreachable(&[1]))
        .assert_frames("");
    node.deliver_on(from(2), unreachable(&[3]))
        .assert_frames(scan);
}
