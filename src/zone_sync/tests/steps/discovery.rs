//! Discovery of nodes by the name service.

use super::*;

/// `n1`, connected in both directions to `n2`, which the name service lists.
fn connected_by_name() -> TestNode<Node> {
    let mut node = isolated(2, by_name());
    node.resolve(&[1, 2]);
    connect(&mut node, 2);
    node.open_stream(from(2), WINDOW);
    node
}

#[test]
fn starting_node_resolves_names_before_it_dials() {
    let (_, output) = TestNode::<Node>::boot(n(1), 3, by_name(), &[]);
    output.assert_effects(
        "arm Interval within 0s..1s
         arm AntiEntropy within 15s..30s
         resolve
         arm Resolve within 5s",
    );
}

#[test]
fn node_resolves_again_without_a_response() {
    isolated(3, by_name()).fire(Timer::Resolve).assert_effects(
        "resolve
         arm Resolve within 5s",
    );
}

#[test]
fn node_dials_resolved_nodes_except_itself() {
    let mut node = isolated(3, by_name());
    node.resolve(&[1, 2, 3]).assert_effects(
        "arm Resolve within 20s
         note discovers: 2 other nodes
         arm Dial(n2) within 0s..1s
         arm Dial(n3) within 0s..1s",
    );
    node.resolve(&[1, 2, 3])
        .assert_effects("arm Resolve within 20s");
    node.resolve(&[3, 2])
        .assert_effects("arm Resolve within 20s");
}

#[test]
fn only_new_nodes_are_dialed() {
    let mut node = connected_by_name();
    node.resolve(&[1, 2, 4]).assert_effects(
        "arm Resolve within 20s
         note discovers: 2 other nodes
         arm Dial(n4) within 0s..1s",
    );
}

#[test]
fn empty_list_removes_all_peers_and_is_resolved_again_soon() {
    let mut node = isolated(3, by_name());
    node.resolve(&[]).assert_effects("arm Resolve within 1s");
    node.resolve(&[1]).assert_effects("arm Resolve within 20s");
    node.resolve(&[1, 2]);
    node.resolve(&[]).assert_effects(
        "arm Resolve within 1s
         note discovers: 0 other nodes
         note peer removed: n2
         disarm Dial(n2)",
    );
}

#[test]
fn removed_peer_is_sent_nothing_and_still_accepted() {
    let mut node = connected_by_name();
    node.resolve(&[1]).assert_effects(
        "arm Resolve within 20s
         note discovers: 0 other nodes
         note peer removed: n2
         close n1/1
         disarm ConnectTimeout(n2)
         disarm WriteTimeout(n2)
         disarm Dial(n2)",
    );
    node.fire(Timer::Dial(n(2))).assert_effects("");
    node.request(put(7, 70));
    node.fire(Timer::Interval).assert_frames("");
    node.deliver_on(from(2), live(&[pair(8, 80)]))
        .assert_effects(
            "arm ReadTimeout(n2) within 5s
         write k8=v80 9000000@n2 +600000000",
        );
    node.close_stream(from(2), CloseReason::Finished)
        .assert_effects("disarm ReadTimeout(n2)");
    assert!(node.process.peers.is_empty());
}

#[test]
fn removed_peer_is_not_reported_unreachable() {
    let mut node = isolated(3, by_name());
    node.resolve(&[1, 2, 3]);
    connect(&mut node, 2);
    node.resolve(&[1, 2]);
    node.open_stream(from(2), WINDOW);
    node.set_time(Span::secs(9))
        .fire(Timer::Interval)
        .assert_frames("n1/1: keepalive");
}

#[test]
fn dialing_stops_when_the_peer_is_removed() {
    let mut node = isolated(2, by_name());
    node.resolve(&[1, 2]);
    node.fire(Timer::Dial(n(2)));
    node.resolve(&[1]).assert_effects(
        "arm Resolve within 20s
         note discovers: 0 other nodes
         note peer removed: n2
         close n1/1
         disarm ConnectTimeout(n2)
         disarm WriteTimeout(n2)
         disarm Dial(n2)",
    );
    node.open_stream(to(2), WINDOW).assert_effects("");
}

#[test]
fn peer_that_is_listed_again_is_dialed() {
    let mut node = connected_by_name();
    node.resolve(&[1]);
    node.resolve(&[1, 2]).assert_effects(
        "arm Resolve within 20s
         note discovers: 1 other nodes
         arm Dial(n2) within 0s..1s",
    );
    node.fire(Timer::Dial(n(2))).assert_effects(
        "open n1/2 to n2
         arm ConnectTimeout(n2) within 5s",
    );
}

#[test]
fn unlisted_node_is_accepted_and_not_dialed() {
    let mut node = isolated(2, by_name());
    node.open_stream(from(9), WINDOW)
        .assert_effects("arm ReadTimeout(n9) within 5s");
    node.deliver_on(from(9), live(&[pair(7, 70)]))
        .assert_effects(
            "arm ReadTimeout(n9) within 5s
         write k7=v70 9000000@n2 +600000000",
        );
    node.deliver_on(from(9), digest(&[pair(7, 70)]))
        .assert_effects(
            "arm ReadTimeout(n9) within 5s
         push n9/1 past flush: want of 15 bytes: nothing of kv",
        );
    node.fire(Timer::Dial(n(9))).assert_effects("");
    node.close_stream(from(9), CloseReason::Reset)
        .assert_effects("disarm ReadTimeout(n9)");
    assert!(node.process.peers.is_empty());
}

#[test]
fn connected_node_is_dialed_once_it_is_listed() {
    let mut node = isolated(2, by_name());
    node.open_stream(from(2), WINDOW);
    node.resolve(&[1, 2]).assert_effects(
        "arm Resolve within 20s
         note discovers: 1 other nodes
         arm Dial(n2) within 0s..1s",
    );
}
