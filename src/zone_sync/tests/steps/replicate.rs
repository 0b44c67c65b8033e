//! Replication of changes, with its limits on buffers and credit, and keepalives.

use super::*;

/// `n1` of two connected nodes, whose buffers hold two pairs each.
fn with_small_buffers(options: Options) -> TestNode<Node> {
    connected_with(
        2,
        Options {
            buffer_size: 128,
            ..options
        },
    )
}

/// Puts `count` pairs, from k1 on.
fn puts(node: &mut TestNode<Node>, count: u32) {
    (1..=count).for_each(|key| drop(node.request(put(key, key.into()))));
}

#[test]
fn interval_sends_each_change_once_to_every_connected_peer() {
    let mut node = connected(3);
    node.request(put(7, 70));
    node.fire(Timer::Interval).assert_effects(
        "arm Interval within 1s
         flush
         push n1/1 past flush: live of 68 bytes: k7=v70 10000000@n1 +600000000
         push n1/2 past flush: live of 68 bytes: k7=v70 10000000@n1 +600000000",
    );
    assert_eq!(node.pending(), 0);
    node.fire(Timer::Interval)
        .assert_effects("arm Interval within 1s");
}

#[test]
fn key_that_changed_twice_is_sent_once() {
    let mut node = connected(2);
    node.request(put(7, 70));
    node.request(put(8, 80));
    node.request(put(7, 71));
    let sent = node.fire(Timer::Interval);
    sent.assert_frames("n1/1 kv: live, k8, k7");
    sent.assert_effects(
        "arm Interval within 1s
         flush
         push n1/1 past flush: live of 121 bytes: k8=v80 10000001@n1 +600000000 and 1 more",
    );
    node.request(put(7, 72));
    node.request(put(7, 73));
    node.fire(Timer::Interval).assert_effects(
        "arm Interval within 1s
         flush
         push n1/1 past flush: live of 68 bytes: k7=v73 10000004@n1 +600000000",
    );
}

#[test]
fn zones_are_sent_in_order() {
    let mut node = connected(2);
    node.request(Request::Call(Key(1)));
    node.request(Request::Visit(Key(7), v(70), Span::secs(600)));
    node.request(Request::Delete(Key(7)));
    node.fire(Timer::Interval).assert_effects(
        "arm Interval within 1s
         flush
         push n1/1 past flush: live of 44 bytes: k7=deleted 10000002@n1 +660000000
         push n1/1 past flush: live of 74 bytes: k7=v70 10000001@n1 +600000000
         push n1/1 past flush: live of 72 bytes: k1025=used 1 (+0.000) 10000000@n1 +60000000",
    );
}

#[test]
fn received_record_is_not_relayed_between_connected_nodes() {
    let mut node = connected(3);
    node.deliver_on(from(2), live(&[pair(7, 70)]))
        .assert_effects(
            "arm ReadTimeout(n2) within 5s
         write k7=v70 9000000@n2 +600000000",
        );
    node.fire(Timer::Interval).assert_effects(FLUSHES);
}

#[test]
fn changes_before_the_connection_are_sent_by_the_scan_only() {
    let mut node = isolated(2, Options::default());
    node.request(put(7, 70));
    node.fire(Timer::Dial(n(2)));
    node.open_stream(to(2), WINDOW).assert_frames(
        "n1/1 kv: digest, ..end
         n1/1 sessions: digest, ..end
         n1/1 limits: digest, ..end",
    );
    node.deliver_on(to(2), want(Module::Keyval, &[(None, u32::MAX)]))
        .assert_frames(
            "n1/1 kv: snapshot, k7
             n1/1 kv: snapshot end",
        );
    node.fire(Timer::Interval).assert_effects(FLUSHES);
}

#[test]
fn change_during_a_scan_is_sent_first() {
    let mut node = isolated(2, Options::default());
    node.fire(Timer::Dial(n(2)));
    node.open_stream(to(2), WINDOW);
    node.request(put(7, 70));
    node.deliver_on(to(2), want(Module::Keyval, &[]))
        .assert_frames(
            "n1/1 kv: live, k7
         n1/1 kv: snapshot end",
        );
}

#[test]
fn change_without_connected_peers_leaves_the_log() {
    let mut node = isolated(2, Options::default());
    node.request(put(7, 70));
    assert_eq!(node.pending(), 1);
    node.fire(Timer::Interval);
    assert_eq!(node.pending(), 0);
}

#[test]
fn change_waits_for_credit_of_one_buffer() {
    let mut node = connected(2);
    node.request(put(7, 70));
    node.set_credit(2, 4095);
    node.fire(Timer::Interval).assert_frames("");
    assert_eq!(node.pending(), 1);
    node.set_credit(2, 4096);
    node.fire(Timer::Interval)
        .assert_frames("n1/1 kv: live, k7");
    assert_eq!(node.pending(), 0);
}

#[test]
fn replication_resumes_when_the_stream_has_credit() {
    let mut node = with_small_buffers(Options::default());
    puts(&mut node, 5);
    node.set_credit(2, 128 + 121);
    node.fire(Timer::Interval).assert_frames(
        "n1/1 kv: live, k1, k2
         n1/1 kv: live, k3, k4",
    );
    node.add_credit(to(2), 120)
        .assert_effects("arm WriteTimeout(n2) within 5s");
    node.add_credit(to(2), 1).assert_effects(
        "arm WriteTimeout(n2) within 5s
         push n1/1 past flush: live of 68 bytes: k5=v5 10000004@n1 +600000000",
    );
    assert_eq!(node.pending(), 0);
}

#[test]
fn zones_take_turns_when_credit_suffices_for_one_frame() {
    let mut node = with_small_buffers(Options::default());
    puts(&mut node, 5);
    node.request(Request::Visit(Key(7), v(70), Span::secs(600)));
    for frame in ["kv: live, k1, k2", "sessions: live, k7", "kv: live, k3, k4"] {
        node.set_credit(2, 128);
        node.fire(Timer::Interval)
            .assert_frames(&format!("n1/1 {frame}"));
    }
}

#[test]
fn replication_without_refill_resumes_at_the_interval() {
    let mut node = with_small_buffers(Options {
        refill: false,
        ..Options::default()
    });
    puts(&mut node, 3);
    node.set_credit(2, 128);
    node.fire(Timer::Interval)
        .assert_frames("n1/1 kv: live, k1, k2");
    node.add_credit(to(2), WINDOW)
        .assert_effects("arm WriteTimeout(n2) within 5s");
    node.fire(Timer::Interval)
        .assert_frames("n1/1 kv: live, k3");
}

#[test]
fn replication_without_refill_sends_one_frame_per_buffer() {
    let options = Options {
        buffers: 2,
        refill: false,
        ..Options::default()
    };
    let mut node = with_small_buffers(options.clone());
    puts(&mut node, 4);
    node.fire(Timer::Interval).assert_frames(
        "n1/1 kv: live, k1, k2
         n1/1 kv: live, k3, k4",
    );
    assert_eq!(node.pending(), 0);

    let mut node = with_small_buffers(options);
    puts(&mut node, 5);
    node.fire(Timer::Interval).assert_frames(
        "n1/1 kv: live, k1, k2
         n1/1 kv: live, k3, k4",
    );
    assert_eq!(node.pending(), 1);
    node.fire(Timer::Interval)
        .assert_frames("n1/1 kv: live, k5");
}

#[test]
fn replication_with_refill_reuses_buffers() {
    let mut node = with_small_buffers(Options {
        buffers: 2,
        ..Options::default()
    });
    puts(&mut node, 5);
    node.fire(Timer::Interval).assert_frames(
        "n1/1 kv: live, k1, k2
         n1/1 kv: live, k3, k4
         n1/1 kv: live, k5",
    );
    assert_eq!(node.pending(), 0);
}

#[test]
fn record_larger_than_a_buffer_is_skipped() {
    let put = |bytes| Request::Put(Key(7), Value { name: 70, bytes }, Span::secs(600));
    let mut node = connected(2);
    node.request(put(4052));
    node.fire(Timer::Interval).assert_effects(
        "arm Interval within 1s
         flush
         push n1/1 past flush: live of 4096 bytes: k7=v70 10000000@n1 +600000000",
    );
    node.request(put(4053));
    node.fire(Timer::Interval).assert_effects(
        "arm Interval within 1s
         flush
         note too large: k7",
    );
    assert_eq!(node.pending(), 0);
}

#[test]
fn stalled_peer_does_not_block_others() {
    let mut node = connected(3);
    node.request(put(7, 70));
    node.set_credit(2, 4095);
    node.fire(Timer::Interval)
        .assert_frames("n1/2 kv: live, k7");
    assert_eq!(node.pending(), 1);
    node.add_credit(to(2), 1).assert_frames("n1/1 kv: live, k7");
    assert_eq!(node.pending(), 0);
}

#[test]
fn stalled_peer_blocks_all_without_per_peer_progress() {
    let options = Options {
        per_peer_progress: false,
        refill: false,
        ..Options::default()
    };
    let mut node = connected_with(3, options);
    node.request(put(7, 70));
    node.set_credit(2, 4095);
    node.fire(Timer::Interval).assert_frames("");
    node.set_credit(2, 4096);
    node.fire(Timer::Interval).assert_frames(
        "n1/1 kv: live, k7
         n1/2 kv: live, k7",
    );
    node.request(put(8, 80));
    node.set_credit(2, 0);
    node.fire(Timer::Interval).assert_frames("");
    node.close_stream(to(2), CloseReason::Reset);
    node.fire(Timer::Interval)
        .assert_frames("n1/2 kv: live, k8");
}

#[test]
fn credit_of_one_peer_does_not_bypass_a_stalled_one_without_per_peer_progress() {
    let options = Options {
        per_peer_progress: false,
        ..Options::default()
    };
    let mut node = connected_with(3, options);
    node.request(put(7, 70));
    node.set_credit(2, 0);
    node.fire(Timer::Interval).assert_frames("");
    node.add_credit(to(3), WINDOW)
        .assert_effects("arm WriteTimeout(n3) within 5s");
    node.add_credit(to(2), 4095)
        .assert_effects("arm WriteTimeout(n2) within 5s");
    node.add_credit(to(3), 1)
        .assert_effects("arm WriteTimeout(n3) within 5s");
    assert_eq!(node.pending(), 1);
    let mut lost = node.clone();
    node.add_credit(to(2), 1).assert_frames("n1/1 kv: live, k7");
    node.add_credit(to(3), 1)
        .assert_effects("arm WriteTimeout(n3) within 5s");
    node.add_credit(to(2), 68)
        .assert_effects("arm WriteTimeout(n2) within 5s");
    node.add_credit(to(3), 1).assert_frames("n1/2 kv: live, k7");
    assert_eq!(node.pending(), 0);

    lost.close_stream(to(2), CloseReason::Reset);
    lost.add_credit(to(3), 1).assert_frames("n1/2 kv: live, k7");
}

/// A third of the timeout, and a whole number of intervals.
const THIRD: Span = Span::secs(2);

fn keepalive_options(keepalive: bool) -> Options {
    Options {
        timeout: THIRD * 3,
        keepalive,
        ..Options::default()
    }
}

/// `n1` of two connected nodes with this timeout.
fn with_timeout() -> TestNode<Node> {
    connected_with(2, keepalive_options(true))
}

#[test]
fn keepalive_is_sent_three_times_per_timeout() {
    let mut node = with_timeout();
    for times in 1..=3 {
        node.set_time(THIRD * times - Span::nanos(1))
            .fire(Timer::Interval)
            .assert_effects("arm Interval within 1s");
        node.set_time(THIRD * times)
            .fire(Timer::Interval)
            .assert_effects(
                "arm Interval within 1s
             push n1/1 past flush: keepalive of 13 bytes",
            );
        node.fire(Timer::Interval)
            .assert_effects("arm Interval within 1s");
    }
}

#[test]
fn first_keepalive_follows_a_third_of_the_timeout_after_connecting() {
    let mut node = isolated(2, keepalive_options(true));
    node.set_time(Span::secs(1));
    connect(&mut node, 2);
    node.open_stream(from(2), WINDOW);
    node.advance(THIRD - Span::nanos(1))
        .fire(Timer::Interval)
        .assert_frames("");
    node.advance(Span::nanos(1))
        .fire(Timer::Interval)
        .assert_frames("n1/1: keepalive");
}

#[test]
fn keepalive_is_sent_despite_other_frames() {
    let mut node = with_timeout();
    node.set_time(THIRD - Span::nanos(1)).request(put(7, 70));
    node.fire(Timer::Interval)
        .assert_frames("n1/1 kv: live, k7");
    node.set_time(THIRD).request(put(8, 80));
    node.fire(Timer::Interval).assert_effects(
        "arm Interval within 1s
         flush
         push n1/1 past flush: live of 68 bytes: k8=v80 12000000@n1 +600000000
         push n1/1 past flush: keepalive of 13 bytes",
    );
}

#[test]
fn keepalive_waits_for_credit() {
    let mut node = with_timeout();
    node.set_credit(2, 12);
    node.set_time(THIRD).fire(Timer::Interval).assert_frames("");
    node.set_credit(2, 13);
    node.fire(Timer::Interval).assert_frames("n1/1: keepalive");
}

/// The time until the stream to `n2` times out, at most a minute and the timeout, if the node sends a change in each
/// interval or nothing but keepalives, and `n2` answers these or not.
fn time_until_timeout(options: Options, pushes: bool, answers: bool) -> Span {
    let mut node = connected_with(2, options.clone());
    let mut ends = Span::ZERO + options.timeout;
    for second in (1..=60).map(Span::secs) {
        if second >= ends {
            break;
        }
        node.set_time(second);
        if pushes {
            node.request(put(7, 70));
        }
        let mut output = vec![node.fire(Timer::Interval)];
        let asks = |(_, message): (StreamId, &Message)| matches!(message, Message::Frame(frame) if frame.kind() == FrameKind::Keepalive);
        if answers && output[0].pushed().any(asks) {
            output.push(node.deliver_on(to(2), keepalive()));
        }
        let effects = output.iter().flat_map(|output| output.effects());
        let writing = Timer::WriteTimeout(n(2));
        let arms = |effect: &Effect<ZoneSync>| matches!(effect, Effect::Arm(timer, _) if *timer == writing);
        if effects.into_iter().any(arms) {
            ends = second + options.timeout;
        }
    }
    node.set_time(ends)
        .fire(Timer::WriteTimeout(n(2)))
        .assert_effects(&["note write timeout: n2", ABANDONED].concat());
    ends
}

#[test]
fn stream_with_keepalive_lasts_while_the_peer_replies() {
    let timeout = THIRD * 3;
    let all = Span::secs(60) + timeout;
    assert_eq!(
        time_until_timeout(keepalive_options(true), false, true),
        all
    );
    assert_eq!(time_until_timeout(keepalive_options(true), true, true), all);
    assert_eq!(
        time_until_timeout(keepalive_options(true), false, false),
        timeout
    );
    assert_eq!(
        time_until_timeout(keepalive_options(true), true, false),
        timeout
    );
}

#[test]
fn stream_without_keepalive_lasts_while_frames_are_sent() {
    let timeout = THIRD * 3;
    let all = Span::secs(60) + timeout;
    assert_eq!(
        time_until_timeout(keepalive_options(false), false, true),
        timeout
    );
    assert_eq!(
        time_until_timeout(keepalive_options(false), true, false),
        all
    );
}

#[test]
fn frames_restart_the_timeout_without_keepalive() {
    let mut node = isolated(3, keepalive_options(false));
    node.fire(Timer::Dial(n(2)));
    node.open_stream(to(2), WINDOW).assert_effects(
        "note connects: n2
         disarm ConnectTimeout(n2)
         arm WriteTimeout(n2) within 6s
         push n1/1 past flush: digest of 28 bytes: all keys of kv, 1 range
         push n1/1 past flush: digest of 34 bytes: all keys of sessions, 1 range
         push n1/1 past flush: digest of 32 bytes: all keys of limits, 1 range
         arm WriteTimeout(n2) within 6s",
    );
    let mut node = connected_with(3, keepalive_options(false));
    node.request(put(7, 70));
    node.set_credit(3, 4095);
    node.fire(Timer::Interval).assert_effects(
        "arm Interval within 1s
         flush
         push n1/1 past flush: live of 68 bytes: k7=v70 10000000@n1 +600000000
         arm WriteTimeout(n2) within 6s",
    );
    node.add_credit(to(3), 1).assert_effects(
        "arm WriteTimeout(n3) within 6s
         push n1/2 past flush: live of 68 bytes: k7=v70 10000000@n1 +600000000
         arm WriteTimeout(n3) within 6s",
    );
    node.fire(Timer::Interval)
        .assert_effects("arm Interval within 1s");
}

#[test]
fn idle_stream_without_keepalive_times_out() {
    let mut node = connected_with(2, keepalive_options(false));
    node.set_time(THIRD * 2)
        .fire(Timer::Interval)
        .assert_effects("arm Interval within 1s");
    node.fire(Timer::WriteTimeout(n(2)))
        .assert_effects(&["note write timeout: n2", ABANDONED].concat());
}

#[test]
fn sent_and_received_frames_are_counted() {
    let mut node = connected(2);
    let before = node.process.traffic.clone();
    node.request(put(7, 70));
    node.fire(Timer::Interval);
    node.deliver_on(from(2), live(&[pair(8, 80), pair(9, 90)]));
    let after = &node.process.traffic;
    assert_eq!(after.msgs_out - before.msgs_out, 1);
    assert_eq!(after.bytes_out - before.bytes_out, 68);
    assert_eq!(after.msgs_in - before.msgs_in, 1);
    assert_eq!(after.bytes_in - before.bytes_in, 121);
}
