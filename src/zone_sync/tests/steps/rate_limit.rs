//! Request limits of a node, and updates from other nodes.

use super::super::super::rate_limit::counter_key;
use super::*;

const REQUEST: Request = Request::Call(Key(1));

/// Time in which a bucket leaks one request at the default rate.
const LEAK_TIME: Span = Span::millis(100);

fn with_counters(per_node_counters: bool) -> Options {
    let mut options = Options::default();
    options.limit.per_node_counters = per_node_counters;
    options.limit.fair_share = false;
    options
}

/// A connected node at which only the bucket decides, so that its admissions show the level.
fn connected(nodes: u32) -> TestNode<Node> {
    connected_with(nodes, with_counters(true))
}

/// The number of admitted requests out of fifty at once.
fn count_admitted(node: &mut TestNode<Node>) -> usize {
    let admitted = |_: &i32| {
        let output = node.request(REQUEST).to_string();
        output.contains("admitted by")
    };
    (0..50).filter(admitted).count()
}

/// An update from `n2`: its total, its requests above the rate, and its wall clock in microseconds.
fn update(total: u64, excess: u64, time: u64) -> Message {
    let key = counter_key(Key(1), n(2)).0;
    live_of(Module::Limit, &[usage_record(key, total, excess, time)])
}

fn usage_record(key: u32, total: u64, excess: u64, time: u64) -> Record {
    Record {
        ttl: 60_000_000,
        ..usage(key, total, excess * 1_000, at(time, 2))
    }
}

/// `n1` after it received these messages from `n2`.
fn node_after(messages: &[Message]) -> TestNode<Node> {
    let mut node = connected(2);
    for message in messages {
        node.deliver_on(from(2), message.clone())
            .assert_effects("arm ReadTimeout(n2) within 5s");
    }
    node
}

#[test]
fn burst_and_one_requests_are_admitted_at_once() {
    let mut node = isolated(1, Options::default());
    for _ in 0..21 {
        node.request(REQUEST)
            .assert_effects("send c1 past flush: response 1: admitted by n1");
    }
    node.request(REQUEST)
        .assert_effects("send c1 past flush: response 1: refused by n1");
    assert_eq!(
        node.records(Module::Limit),
        ["k1025=used 21 (+20.000) 10000020@n1 +60000000"]
    );
}

#[test]
fn refused_requests_are_not_counted() {
    let mut node = connected(2);
    assert_eq!(count_admitted(&mut node), 21);
    node.fire(Timer::Interval)
        .assert_frames("n1/1 limits: live, k1025");
    node.request(REQUEST);
    node.fire(Timer::Interval).assert_frames("");
}

#[test]
fn each_key_has_its_own_bucket() {
    let mut node = isolated(1, Options::default());
    assert_eq!(count_admitted(&mut node), 21);
    node.request(Request::Call(Key(2)))
        .assert_effects("send c1 past flush: response 1: admitted by n1");
}

#[test]
fn full_bucket_admits_a_request_after_one_leaked() {
    for options in [with_counters(true), with_counters(false)] {
        let mut node = isolated(1, options);
        assert_eq!(count_admitted(&mut node), 21);
        // The shared bucket leaks from the last stamp on, by the wall clock in microseconds.
        let offset = if node.process.config.options.limit.per_node_counters {
            Span::ZERO
        } else {
            Span::micros(20)
        };
        node.set_time(LEAK_TIME + offset - Span::nanos(1));
        assert_eq!(count_admitted(&mut node), 0);
        node.advance(Span::nanos(1));
        assert_eq!(count_admitted(&mut node), 1);
    }
}

#[test]
fn empty_bucket_is_removed_when_its_admissions_are_not_recent() {
    let lag = Options::default().lag();
    let old = (lag / 4 + Span::nanos(1)) * 5;
    let mut node = isolated(1, Options::default());
    node.request(REQUEST);
    node.set_time(old - Span::nanos(1)).fire(Timer::Interval);
    assert!(!node.process.limiter.is_empty());
    node.set_time(old).fire(Timer::Interval);
    assert!(node.process.limiter.is_empty());
}

#[test]
fn growth_of_a_remote_counter_is_added_once() {
    let five = update(5, 4, 9_900_000);
    assert_eq!(
        count_admitted(&mut node_after(std::slice::from_ref(&five))),
        16
    );
    assert_eq!(
        count_admitted(&mut node_after(&[five.clone(), five.clone()])),
        16
    );
    let seven = update(7, 6, 9_900_001);
    assert_eq!(
        count_admitted(&mut node_after(&[five.clone(), seven.clone()])),
        14
    );
    let mut node = node_after(&[seven]);
    node.deliver_on(from(2), five).assert_effects(
        "arm ReadTimeout(n2) within 5s
         note ignores older: k1026 from n2",
    );
    assert_eq!(count_admitted(&mut node), 14);
}

#[test]
fn first_remote_counter_is_added_to_local_admissions() {
    let mut node = connected(2);
    for _ in 0..5 {
        node.request(REQUEST);
    }
    node.deliver_on(from(2), update(5, 4, 9_900_000));
    assert_eq!(count_admitted(&mut node), 11);
}

#[test]
fn smaller_remote_counter_was_restarted() {
    let mut node = node_after(&[update(15, 14, 9_900_000)]);
    assert_eq!(count_admitted(&mut node.clone()), 6);
    node.deliver_on(from(2), update(2, 1, 9_900_001));
    assert_eq!(count_admitted(&mut node), 4);
}

#[test]
fn equal_remote_counter_of_recent_admissions_was_restarted() {
    let mut node = node_after(&[update(15, 14, 9_900_000)]);
    node.set_time(Span::secs(30))
        .deliver_on(from(2), update(15, 14, 40_000_000));
    assert_eq!(count_admitted(&mut node), 6);
}

#[test]
fn expired_remote_counter_was_restarted() {
    let mut node = node_after(&[update(15, 14, 9_900_000)]);
    node.set_time(Span::micros(59_899_999));
    let restarted = update(16, 15, 69_000_000);
    node.clone().deliver_on(from(2), restarted.clone());
    let mut before_expiry = node.clone();
    before_expiry.deliver_on(from(2), restarted.clone());
    // The recorded level counts, and has leaked since its stamp.
    assert_eq!(count_admitted(&mut before_expiry), 13);
    node.set_time(Span::micros(59_900_000))
        .deliver_on(from(2), restarted);
    assert_eq!(count_admitted(&mut node), 5);
}

#[test]
fn added_growth_is_limited_to_recent_admissions() {
    let full_for = Span::secs(2) + LEAK_TIME * 2;
    let mut node = node_after(&[update(1, 0, 9_900_000), update(1_000_000, 20, 9_900_001)]);
    node.set_time(full_for - Span::nanos(1));
    assert_eq!(count_admitted(&mut node), 0);
    node.set_time(full_for);
    assert_eq!(count_admitted(&mut node), 1);
}

/// An update from `n2` with some recent admissions, so many microseconds after the tests begin.
fn counter(total: u64, recent: u64, excess: u64, after: u64) -> Message {
    let key = counter_key(Key(1), n(2)).0;
    let content = Content::Usage(Usage {
        total,
        excess: excess * 1_000,
        recent,
    });
    let record = Record {
        content,
        ..usage_record(key, 0, 0, 10_000_000 + after)
    };
    live_of(Module::Limit, &[record])
}

#[test]
fn restarted_node_does_not_count_old_admissions_of_its_peers() {
    let below_the_limit = counter(30, 2, 0, 0);
    assert_eq!(count_admitted(&mut node_after(&[below_the_limit])), 20);
    let at_the_limit = counter(30, 20, 20, 0);
    assert_eq!(count_admitted(&mut node_after(&[at_the_limit])), 0);
    let all_are_recent = counter(15, 15, 3, 0);
    assert_eq!(count_admitted(&mut node_after(&[all_are_recent])), 6);
}

#[test]
fn node_that_was_cut_off_does_not_count_old_admissions_of_its_peers() {
    let before = update(5, 0, 9_000_000);
    let followed = counter(15, 10, 0, 0);
    assert_eq!(
        count_admitted(&mut node_after(&[before.clone(), followed])),
        6
    );
    let missed = counter(16, 10, 0, 0);
    assert_eq!(count_admitted(&mut node_after(&[before, missed])), 16);
}

#[test]
fn recorded_level_leaks_until_it_is_taken_over() {
    let mut node = connected(2);
    node.set_time(LEAK_TIME * 10);
    node.deliver_on(from(2), counter(100, 1, 20, 0));
    assert_eq!(count_admitted(&mut node), 10);
}

/// A snapshot with the counter of a node: its total, all of it recent, and its requests above the rate.
fn snapshot_of(node: u32, total: u64, excess: u64) -> Message {
    let key = counter_key(Key(1), n(node)).0;
    let mut frame = frame_writer(Module::Limit, Module::VERSION, FrameKind::Snapshot);
    let record = usage_record(key, total, excess, 10_000_000);
    frame.push(&record).unwrap();
    Message::Frame(frame.finish())
}

#[test]
fn admissions_in_a_snapshot_leak_from_their_stamp_on() {
    for (age, admitted) in [(Span::ZERO, 6), (LEAK_TIME * 5, 11), (LEAK_TIME * 15, 21)] {
        let mut node = connected(2);
        node.set_time(age)
            .deliver_on(from(2), snapshot_of(2, 15, 14));
        assert_eq!(count_admitted(&mut node), admitted, "{age}");
    }
}

#[test]
fn snapshots_of_two_peers_do_not_add_up() {
    let mut node = connected(3);
    // Both peers have counted all four requests.
    node.deliver_on(from(2), snapshot_of(2, 2, 3));
    node.deliver_on(from(3), snapshot_of(3, 2, 3));
    assert_eq!(count_admitted(&mut node), 17);
}

#[test]
fn updates_that_have_waited_for_a_paused_node_do_not_add_up() {
    let mut node = connected(2);
    node.set_time(Span::millis(4_500));
    for update in 0..10 {
        let total = 2 * (update + 1);
        node.deliver_on(from(2), counter(total, total.min(8), 0, update * 500_000));
    }
    // Of 20 admissions 10 are not older than the lag of two seconds.
    assert_eq!(count_admitted(&mut node), 11);
}

#[test]
fn recorded_level_does_not_lower_the_bucket() {
    let mut full = connected(2);
    assert_eq!(count_admitted(&mut full), 21);
    full.deliver_on(from(2), counter(100, 1, 4, 0));
    full.set_time(LEAK_TIME);
    assert_eq!(count_admitted(&mut full), 1);
}

#[test]
fn record_counts_the_admissions_of_one_lag_as_recent() {
    let lag = Options::default().lag();
    let mut node = isolated(1, Options::default());
    node.request(REQUEST);
    for (time, expected) in [
        (lag, "k1025=used 2 (+0.000) 12000000@n1 +60000000"),
        (
            lag * 3,
            "k1025=used 3, 1 lately (+0.000) 16000000@n1 +60000000",
        ),
    ] {
        node.set_time(time).request(REQUEST);
        assert_eq!(node.records(Module::Limit), [expected]);
    }
}

#[test]
fn largest_possible_counter_does_not_overflow() {
    let largest = |time| {
        live_of(
            Module::Limit,
            &[Record {
                content: Content::Usage(Usage {
                    total: u64::MAX,
                    excess: u64::MAX,
                    recent: u64::MAX,
                }),
                ..usage_record(counter_key(Key(1), n(2)).0, 0, 0, time)
            }],
        )
    };
    let mut node = node_after(&[
        largest(9_900_000),
        update(1, 0, 9_900_001),
        largest(9_900_002),
    ]);
    assert_eq!(count_admitted(&mut node), 0);
    let mut node = connected_with(2, with_counters(false));
    let largest = Record {
        content: Content::Usage(Usage {
            total: 0,
            excess: u64::MAX,
            recent: 0,
        }),
        ..usage_record(1, 0, 0, 9_900_000)
    };
    node.deliver_on(from(2), live_of(Module::Limit, &[largest]));
    assert_eq!(count_admitted(&mut node), 0);
}

#[test]
fn restarted_node_receives_its_own_counter_from_a_peer() {
    let mut node = connected(2);
    let own = Record {
        content: Content::Usage(Usage {
            total: 100,
            excess: 9_000,
            recent: 11,
        }),
        stamp: at(10_000_000, 1),
        ..usage_record(counter_key(Key(1), n(1)).0, 0, 0, 0)
    };
    node.deliver_on(from(2), live_of(Module::Limit, &[own]));
    assert_eq!(count_admitted(&mut node), 11);
    assert_eq!(
        node.records(Module::Limit),
        ["k1025=used 111, 11 lately (+20.000) 10000011@n1 +60000000"]
    );
}

#[test]
fn newest_shared_bucket_replaces_local_admissions() {
    let mut node = connected_with(2, with_counters(false));
    assert_eq!(count_admitted(&mut node), 21);
    assert_eq!(
        node.records(Module::Limit),
        ["k1=used 21, 0 lately (+20.000) 10000020@n1 +60000000"]
    );
    let older = usage_record(1, 1, 0, 10_000_019);
    node.deliver_on(from(2), live_of(Module::Limit, &[older]));
    assert_eq!(count_admitted(&mut node), 0);
    let newer = usage_record(1, 1, 0, 10_000_021);
    node.deliver_on(from(2), live_of(Module::Limit, &[newer]));
    assert_eq!(count_admitted(&mut node), 20);
}

#[test]
fn larger_remote_counter_of_recent_admissions_was_restarted() {
    let two_lags = Options::in_micros(Options::default().lag() * 2);
    let old = two_lags + 1;
    // The total goes from 10 to 15.
    for (case, recent_before, after, local, recent, excess, admitted) in [
        ("previous record is not old", 10, two_lags, 0, 15, 14, 16),
        ("previous record is old", 10, old, 0, 15, 14, 6),
        ("not all are recent", 10, old, 0, 14, 14, 16),
        ("at most its own admissions", 10, old, 0, 15, 19, 6),
        ("added to local admissions", 10, old, 3, 15, 19, 3),
        ("at most the recorded level", 10, old, 0, 15, 7, 13),
        ("at least the growth", 10, old, 0, 15, 0, 16),
        ("earlier admissions are old", 2, two_lags, 0, 15, 14, 6),
    ] {
        let mut node = node_after(&[counter(10, recent_before, 0, 0)]);
        node.set_time(Span::micros(after));
        for _ in 0..local {
            node.request(REQUEST);
        }
        node.deliver_on(from(2), counter(15, recent, excess, after));
        assert_eq!(count_admitted(&mut node), admitted, "{case}");
    }
}
