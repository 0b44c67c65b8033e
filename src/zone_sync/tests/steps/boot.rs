//! Start of a node, and its state file.

use super::*;

fn short_lived(key: u32, time: u64) -> Record {
    value(key, 70, at(time, 2))
}

#[test]
fn starting_node_arms_timers_and_dials_peers() {
    let (_, output) = TestNode::<Node>::boot(n(1), 3, Options::default(), &[]);
    output.assert_effects(
        "arm Interval within 0s..1s
         arm AntiEntropy within 15s..30s
         note discovers: 2 other nodes
         arm Dial(n2) within 0s..1s
         arm Dial(n3) within 0s..1s",
    );
}

#[test]
fn starting_node_without_anti_entropy_and_peers_arms_only_the_interval() {
    let options = Options {
        anti_entropy_interval: Span::ZERO,
        ..Options::default()
    };
    let (_, output) = TestNode::<Node>::boot(n(1), 1, options, &[]);
    output.assert_effects("arm Interval within 0s..1s");
}

#[test]
fn loaded_records_keep_their_stamps_and_are_not_pending() {
    let disk = [
        Ok(SavedChange::Set(pair(7, 70))),
        Ok(SavedChange::Set(pair(8, 80))),
        Ok(SavedChange::Set(Record {
            stamp: at(9_000_001, 3),
            ..pair(7, 71)
        })),
        Ok(SavedChange::Removed(Key(8))),
    ];
    let (node, output) = TestNode::<Node>::boot(n(1), 1, Options::default(), &disk);
    output.assert_effects(
        "note state loaded: 1 record
         arm Interval within 0s..1s
         arm AntiEntropy within 15s..30s",
    );
    assert_eq!(
        node.records(Module::Keyval),
        ["k7=v71 9000001@n3 +600000000"]
    );
    assert_eq!(node.pending(), 0);
}

#[test]
fn records_that_expired_before_the_restart_are_not_loaded() {
    let disk = [Ok(SavedChange::Set(short_lived(7, 9_999_900)))];
    let (node, _) = TestNode::<Node>::boot(n(1), 1, Options::default(), &disk);
    assert_eq!(node.records(Module::Keyval), [""; 0]);

    let disk = [Ok(SavedChange::Set(short_lived(7, 9_999_901)))];
    let (node, _) = TestNode::<Node>::boot(n(1), 1, Options::default(), &disk);
    assert_eq!(node.records(Module::Keyval), ["k7=v70 9999901@n2 +100"]);
}

#[test]
fn unreadable_records_of_the_state_file_are_skipped() {
    let disk = [
        Ok(SavedChange::Set(pair(7, 70))),
        Err(Damage::Rotten),
        Ok(SavedChange::Set(pair(9, 90))),
        Err(Damage::Torn),
    ];
    let (node, output) = TestNode::<Node>::boot(n(1), 1, Options::default(), &disk);
    output.assert_effects(
        "note state loaded: 2 records
         arm Interval within 0s..1s
         arm AntiEntropy within 15s..30s",
    );
    assert_eq!(
        node.records(Module::Keyval),
        [
            "k7=v70 9000000@n2 +600000000",
            "k9=v90 9000000@n2 +600000000"
        ]
    );
}

#[test]
fn node_without_the_zone_ignores_the_state_file() {
    let disk = [Ok(SavedChange::Set(pair(7, 70)))];
    let (mut node, output) = TestNode::<Node>::boot(n(1), 1, without_keyval(), &disk);
    output.assert_effects(
        "arm Interval within 0s..1s
         arm AntiEntropy within 15s..30s",
    );
    node.fire(Timer::Interval)
        .assert_effects("arm Interval within 1s");
}

#[test]
fn write_after_a_restart_is_newer_than_loaded_records() {
    let ahead = Record {
        stamp: at(11_000_000, 2),
        ..pair(7, 70)
    };
    let (mut node, _) =
        TestNode::<Node>::boot(n(1), 1, Options::default(), &[Ok(SavedChange::Set(ahead))]);
    node.request(put(7, 71)).assert_effects(
        "write k7=v71 11000001@n1 +600000000
         send c1 past flush: response 1: written 11000001@n1",
    );
}

/// Effects of an interval that rewrites the state file.
const REWRITES: &str = "
    arm Interval within 1s
    rewrite with 1 records
    note state rewritten: 1 record
    flush";

/// A node whose state file holds this number of changes of one key.
fn with_a_file_of(changes: u64) -> TestNode<Node> {
    let change = |number| {
        Ok(SavedChange::Set(Record {
            stamp: at(9_000_000 + number, 2),
            ..pair(7, number)
        }))
    };
    let disk: Vec<_> = (1..=changes).map(change).collect();
    TestNode::boot(n(1), 1, Options::default(), &disk).0
}

#[test]
fn outdated_state_file_is_rewritten_once() {
    let mut node = with_a_file_of(1002);
    node.request(put(7, 70));
    node.fire(Timer::Interval).assert_effects(REWRITES);
    node.fire(Timer::Interval)
        .assert_effects("arm Interval within 1s");
    node.request(put(7, 71));
    node.fire(Timer::Interval).assert_effects(FLUSHES);
}

#[test]
fn outdated_state_file_is_rewritten_with_the_next_change() {
    let mut node = with_a_file_of(2000);
    node.fire(Timer::Interval)
        .assert_effects("arm Interval within 1s");
    node.request(put(7, 70));
    node.fire(Timer::Interval).assert_effects(REWRITES);
}

#[test]
fn state_file_is_flushed_once_after_changes() {
    let mut node = connected(2);
    let idle = "arm Interval within 1s";

    node.fire(Timer::Interval).assert_effects(idle);
    node.request(get(7));
    node.request(Request::Visit(Key(7), v(70), Span::secs(600)));
    node.deliver_on(from(2), live_of(Module::Limit, &[]));
    let sent = node.fire(Timer::Interval);
    sent.assert_effects(
        "arm Interval within 1s
         push n1/1 past flush: live of 74 bytes: k7=v70 10000000@n1 +600000000",
    );
    node.deliver_on(from(2), live(&[pair(7, 70), pair(8, 80)]));
    node.fire(Timer::Interval).assert_effects(FLUSHES);
    node.fire(Timer::Interval).assert_effects(idle);
    node.deliver_on(from(2), live(&[pair(7, 70)]));
    node.fire(Timer::Interval).assert_effects(idle);

    let mut node = isolated(1, Options::default());
    node.request(put(7, 70));
    node.request(put(8, 80));
    node.fire(Timer::Interval).assert_effects(FLUSHES);
    node.fire(Timer::Interval).assert_effects(idle);
    node.request(put(7, 71));
    node.fire(Timer::Interval).assert_effects(FLUSHES);
}

#[test]
fn state_file_counts_appended_changes() {
    let mut node = with_a_file_of(1001);
    node.request(put(7, 70));
    node.fire(Timer::Interval).assert_effects(FLUSHES);
    node.request(put(7, 71));
    node.fire(Timer::Interval).assert_effects(REWRITES);
}

#[test]
fn node_without_state_file_writes_nothing() {
    let mut options = Options::default();
    options.keyval.state = false;
    let mut node = isolated(1, options);
    node.request(put(7, 70))
        .assert_effects("send c1 past flush: response 1: written 10000000@n1");
    node.fire(Timer::Interval)
        .assert_effects("arm Interval within 1s");
}

#[test]
fn node_stops_when_its_disk_fails() {
    isolated(1, Options::default())
        .step(Input::Failed(netsplit::DiskError::Full))
        .assert_effects(
            "note disk failed: the disk is full
             stop: its disk failed",
        );
}
