//! Share of a node in a request limit. The rate is 10 a second, and the lag two seconds.

use super::super::super::rate_limit::counter_key;
use super::*;

/// The number of admitted requests out of fifty, at this millisecond.
fn admitted_at(node: &mut TestNode<Node>, millis: u64) -> usize {
    node.set_time(Span::millis(millis));
    let is_admitted = |_: &i32| {
        let output = node.request(Request::Call(Key(1))).to_string();
        output.contains("admitted by")
    };
    (0..50).filter(is_admitted).count()
}

/// Delivers the update of a node that has admitted forty more requests, which overfill the bucket for two seconds.
fn fill(node: &mut TestNode<Node>, writer: u32, millis: u64) {
    let key = counter_key(Key(1), n(writer));
    let stored = node.process.zone(Module::Limit).unwrap().stored(key);
    let before = match stored.map(|record| record.content) {
        Some(Content::Usage(usage)) => usage.total,
        _ => 0,
    };
    let record = Record {
        key,
        stamp: at(10_000_000 + millis * 1_000, writer),
        content: Content::Usage(Usage {
            total: before + 40,
            excess: 20_000,
            recent: 40,
        }),
        ttl: 60_000_000,
    };
    node.set_time(Span::millis(millis))
        .deliver_on(from(2), live_of(Module::Limit, &[record]));
}

/// One of five nodes, whose bucket `n2` has filled, and which has admitted its first request at the start.
fn node_with_a_full_bucket() -> TestNode<Node> {
    let mut node = connected(5);
    (0..3).for_each(|millis| fill(&mut node, 2, millis));
    assert_eq!(admitted_at(&mut node, 10), 1);
    node
}

#[test]
fn node_takes_no_share_until_the_others_have_heard_of_it() {
    let mut node = node_with_a_full_bucket();
    assert_eq!(admitted_at(&mut node, 2_509), 0);
    assert_eq!(admitted_at(&mut node, 2_510), 1);
}

#[test]
fn full_bucket_admits_the_share_of_its_node() {
    let mut node = node_with_a_full_bucket();
    assert_eq!(admitted_at(&mut node, 3_000), 1);
    // Two of the five nodes use the key.
    assert_eq!(admitted_at(&mut node, 3_199), 0);
    assert_eq!(admitted_at(&mut node, 3_200), 1);
    fill(&mut node, 3, 3_200);
    assert_eq!(admitted_at(&mut node, 3_499), 0);
    assert_eq!(admitted_at(&mut node, 3_500), 1);
}

#[test]
fn share_grows_when_a_peer_no_longer_uses_the_key() {
    let mut node = node_with_a_full_bucket();
    fill(&mut node, 3, 10);
    for (millis, after_200ms) in [(4_000, 0), (8_000, 0), (9_000, 1)] {
        fill(&mut node, 2, millis);
        assert_eq!(admitted_at(&mut node, millis), 1);
        assert_eq!(admitted_at(&mut node, millis + 200), after_200ms);
    }
}

#[test]
fn own_counter_from_a_peer_does_not_lessen_the_share() {
    let mut node = node_with_a_full_bucket();
    fill(&mut node, 1, 3_000);
    assert_eq!(admitted_at(&mut node, 3_000), 1);
    assert_eq!(admitted_at(&mut node, 3_200), 1);
}

#[test]
fn share_does_not_fill_the_bucket_without_end_if_a_peer_takes_the_whole_rate() {
    let mut node = connected(2);
    for millis in (0..400_000).step_by(200) {
        if millis % 4_000 == 0 {
            fill(&mut node, 2, millis);
        }
        admitted_at(&mut node, millis);
    }
    // The ceiling is 62 requests, and one update lies above it.
    assert_eq!(admitted_at(&mut node, 410_200), 21);
}

#[test]
fn full_bucket_admits_nothing_without_the_option() {
    let mut options = Options::default();
    options.limit.fair_share = false;
    let mut node = connected_with(5, options);
    (0..3).for_each(|millis| fill(&mut node, 2, millis));
    assert_eq!(admitted_at(&mut node, 10), 0);
    assert_eq!(admitted_at(&mut node, 3_000), 0);
}
