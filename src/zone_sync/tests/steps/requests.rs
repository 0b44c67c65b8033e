//! Client requests for pairs and sessions.

use super::*;

fn patch(key: u32, name: u64) -> Request {
    Request::Patch(Key(key), v(name), Span::secs(600))
}

fn delete(key: u32) -> Request {
    Request::Delete(Key(key))
}

fn node() -> TestNode<Node> {
    isolated(1, Options::default())
}

#[test]
fn put_is_acknowledged_before_it_is_durable() {
    let mut node = node();
    node.request(put(7, 70)).assert_effects(
        "write k7=v70 10000000@n1 +600000000
         send c1 past flush: response 1: written 10000000@n1",
    );
    node.request(get(7))
        .assert_effects("send c1 past flush: response 1: n1 found v70 of 10000000@n1");
    node.request(Request::Find(Key(7)))
        .assert_effects("send c1 past flush: response 1: n1 found v70 of 10000000@n1");
}

#[test]
fn get_of_an_unknown_key_has_no_stamp() {
    node()
        .request(get(7))
        .assert_effects("send c1 past flush: response 1: n1 found nothing");
}

#[test]
fn patch_of_an_unknown_key_writes_nothing() {
    let mut node = node();
    node.request(patch(7, 70))
        .assert_effects("send c1 past flush: response 1: n1 found nothing");
    node.request(put(7, 70));
    node.request(patch(7, 71)).assert_effects(
        "write k7=v71 10000001@n1 +600000000
         send c1 past flush: response 1: written 10000001@n1",
    );
}

#[test]
fn delete_writes_a_tombstone_that_outlives_the_pair() {
    let mut node = node();
    node.request(put(7, 70));
    node.request(delete(7)).assert_effects(
        "write k7=deleted 10000001@n1 +660000000
         send c1 past flush: response 1: written 10000001@n1",
    );
    node.request(get(7))
        .assert_effects("send c1 past flush: response 1: n1 found nothing of 10000001@n1");
    node.request(patch(7, 71))
        .assert_effects("send c1 past flush: response 1: n1 found nothing of 10000001@n1");
    node.request(delete(8)).assert_effects(
        "write k8=deleted 10000002@n1 +660000000
         send c1 past flush: response 1: written 10000002@n1",
    );
}

#[test]
fn delete_without_tombstones_removes_the_record() {
    let mut options = Options::default();
    options.keyval.tombstones = false;
    let mut node = isolated(1, options);
    node.request(put(7, 70));
    node.request(delete(7)).assert_effects(
        "write nothing at k7
         send c1 past flush: response 1: written 10000001@n1",
    );
    node.request(get(7))
        .assert_effects("send c1 past flush: response 1: n1 found nothing");
    assert_eq!(node.pending(), 0);
}

#[test]
fn expired_pair_is_not_returned_before_its_removal() {
    let mut node = node();
    node.request(Request::Put(Key(7), v(70), Span::secs(10)));
    node.set_time(Span::micros(9_999_999))
        .request(get(7))
        .assert_effects("send c1 past flush: response 1: n1 found v70 of 10000000@n1");
    node.set_time(Span::secs(10))
        .request(get(7))
        .assert_effects("send c1 past flush: response 1: n1 found nothing of 10000000@n1");
    node.request(patch(7, 71))
        .assert_effects("send c1 past flush: response 1: n1 found nothing of 10000000@n1");
}

#[test]
fn interval_removes_records_from_their_deadline_on() {
    let mut node = node();
    node.request(Request::Put(Key(7), v(70), Span::secs(10)));
    node.set_time(Span::micros(9_999_999))
        .fire(Timer::Interval)
        .assert_effects(FLUSHES);
    node.set_time(Span::secs(10))
        .fire(Timer::Interval)
        .assert_effects(
            "arm Interval within 1s
         note expires: 1 record",
        );
    node.request(get(7))
        .assert_effects("send c1 past flush: response 1: n1 found nothing");
}

#[test]
fn visit_creates_a_session_and_renews_it() {
    let mut node = node();
    node.request(visit(7, 70)).assert_effects(
        "note new session: k7
         send c1 past flush: response 1: written 10000000@n1",
    );
    node.advance(Span::secs(599))
        .request(visit(7, 71))
        .assert_effects("send c1 past flush: response 1: n1 found v70 of 609000000@n1");
    node.advance(Span::secs(600))
        .request(visit(7, 72))
        .assert_effects(
            "note new session: k7
         send c1 past flush: response 1: written 1209000000@n1",
        );
    assert_eq!(
        node.records(Module::Sticky),
        ["k7=v72 1209000000@n1 +600000000"]
    );
}

#[test]
fn eviction_is_saved_in_the_state_file() {
    let mut options = Options::default();
    options.keyval.capacity = 1;
    let mut node = isolated(1, options);
    node.request(put(7, 70));
    node.request(put(8, 80)).assert_effects(
        "note evicts: k7
         write nothing at k7
         write k8=v80 10000001@n1 +600000000
         send c1 past flush: response 1: written 10000001@n1",
    );
}

#[test]
fn capacity_override_applies_to_its_node() {
    let mut options = Options::default();
    options.keyval.overrides.on = vec![n(1)];
    options.keyval.overrides.capacity = 2;
    let mut node = isolated(1, options);
    for key in 1..=3 {
        node.request(put(key, 70));
    }
    assert_eq!(
        node.records(Module::Keyval),
        [
            "k2=v70 10000001@n1 +600000000",
            "k3=v70 10000002@n1 +600000000"
        ]
    );
}

#[test]
fn node_responds_only_for_zones_that_it_has() {
    let mut node = isolated(1, without_keyval());
    node.request(put(7, 70)).assert_effects("");
    node.request(Request::Call(Key(7)))
        .assert_effects("send c1 past flush: response 1: admitted by n1");
}

#[test]
fn node_ignores_requests_on_streams_and_frames_in_datagrams() {
    let mut node = connected(2);
    let ask = Message::Request {
        incarnation: Incarnation(0),
        seq: 1,
        request: Box::new(get(7)),
    };
    node.deliver_on(from(2), ask).assert_effects("");
    node.step(Input::Delivered(n(2), live(&[pair(7, 70)])))
        .assert_effects("");
    assert_eq!(node.records(Module::Keyval), [""; 0]);
}
