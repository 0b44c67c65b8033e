//! Graceful shutdown.

use super::*;

/// Effects of a node that has sent everything.
const STOPS: &str = "
    note quits
    flush
    close n1/1
    close n2/1";

#[test]
fn shutdown_sends_pending_changes_first() {
    let mut node = connected(2);
    node.request(put(7, 70));
    node.step(Input::Quit).assert_effects(
        "arm ShutdownTimeout within 5s
         push n1/1 past flush: live of 68 bytes: k7=v70 10000000@n1 +600000000
         note quits
         flush
         close n1/1
         close n2/1",
    );
    node.flushed(1).assert_effects("stop: was asked to quit");
}

#[test]
fn shutdown_waits_for_the_last_flush() {
    let mut node = connected(2);
    for name in [70, 71] {
        node.request(put(7, name));
        node.fire(Timer::Interval);
    }
    node.step(Input::Quit);
    node.flushed(2).assert_effects("");
    node.flushed(3).assert_effects("stop: was asked to quit");
}

#[test]
fn earlier_flush_does_not_stop_a_draining_node() {
    let mut node = connected(2);
    node.request(put(7, 70));
    node.set_credit(2, 0);
    node.fire(Timer::Interval);
    node.step(Input::Quit)
        .assert_effects("arm ShutdownTimeout within 5s");
    node.flushed(1).assert_effects("");
}

#[test]
fn draining_node_ignores_requests() {
    let mut node = blocked_shutdown();
    node.request(get(7)).assert_effects("");
    node.request(put(7, 71)).assert_effects("");
    node.step(Input::Quit).assert_effects("");
}

#[test]
fn shutdown_without_peers_is_immediate() {
    let mut node = isolated(1, Options::default());
    node.request(put(7, 70));
    node.step(Input::Quit).assert_effects(
        "arm ShutdownTimeout within 5s
         note quits
         flush",
    );
    node.flushed(1).assert_effects("stop: was asked to quit");
}

#[test]
fn shutdown_does_not_wait_for_a_connecting_peer() {
    let mut node = isolated(2, Options::default());
    node.request(put(7, 70));
    node.fire(Timer::Dial(n(2)));
    node.step(Input::Quit).assert_effects(
        "arm ShutdownTimeout within 5s
         note quits
         flush
         close n1/1",
    );
}

/// A draining node whose peer `n2` has no credit.
fn blocked_shutdown() -> TestNode<Node> {
    let mut node = connected(2);
    node.request(put(7, 70));
    node.set_credit(2, 0);
    node.step(Input::Quit)
        .assert_effects("arm ShutdownTimeout within 5s");
    node
}

#[test]
fn shutdown_waits_for_a_slow_peer() {
    let mut node = blocked_shutdown();
    node.fire(Timer::Interval).assert_effects(FLUSHES);
    node.add_credit(to(2), 4095)
        .assert_effects("arm WriteTimeout(n2) within 5s");
    let sent = "push n1/1 past flush: live of 68 bytes: k7=v70 10000000@n1 +600000000";
    let sent = ["arm WriteTimeout(n2) within 5s\n", sent, STOPS];
    node.add_credit(to(2), 1).assert_effects(&sent.concat());
    node.flushed(2).assert_effects("stop: was asked to quit");
}

#[test]
fn shutdown_without_pending_changes_still_flushes() {
    let mut node = connected(2);
    node.step(Input::Quit)
        .assert_effects(&["arm ShutdownTimeout within 5s", STOPS].concat());
    node.flushed(1).assert_effects("stop: was asked to quit");
}

#[test]
fn shutdown_waits_for_the_slowest_peer() {
    let mut node = connected(3);
    node.request(put(7, 70));
    node.set_credit(2, 0);
    node.set_credit(3, 0);
    node.step(Input::Quit)
        .assert_effects("arm ShutdownTimeout within 5s");
    node.add_credit(to(3), 4096).assert_effects(
        "arm WriteTimeout(n3) within 5s
         push n1/2 past flush: live of 68 bytes: k7=v70 10000000@n1 +600000000",
    );
    node.add_credit(to(2), 4096).assert_effects(
        "arm WriteTimeout(n2) within 5s
         push n1/1 past flush: live of 68 bytes: k7=v70 10000000@n1 +600000000
         note quits
         flush
         close n1/1
         close n2/1
         close n1/2
         close n3/1",
    );
}

#[test]
fn shutdown_without_refill_completes_at_the_interval() {
    let mut node = connected_with(
        2,
        Options {
            refill: false,
            ..Options::default()
        },
    );
    node.request(put(7, 70));
    node.set_credit(2, 0);
    node.step(Input::Quit)
        .assert_effects("arm ShutdownTimeout within 5s");
    node.add_credit(to(2), 4096)
        .assert_effects("arm WriteTimeout(n2) within 5s");
    let sent = "
        arm Interval within 1s
        flush
        push n1/1 past flush: live of 68 bytes: k7=v70 10000000@n1 +600000000";
    node.fire(Timer::Interval)
        .assert_effects(&[sent, STOPS].concat());
}

#[test]
fn shutdown_does_not_wait_for_a_disconnected_peer() {
    blocked_shutdown()
        .close_stream(to(2), CloseReason::Reset)
        .assert_effects(
            "note disconnects: n2, reset
         disarm ConnectTimeout(n2)
         disarm WriteTimeout(n2)
         note quits
         flush
         close n2/1",
        );
}

#[test]
fn shutdown_timeout_stops_the_node() {
    blocked_shutdown()
        .fire(Timer::ShutdownTimeout)
        .assert_effects(
            "note quits early
         stop: was asked to quit, and has waited long enough",
        );
}

#[test]
fn shutdown_completes_running_scans() {
    let mut node = isolated_with(2, Options::default(), 7..=7);
    node.fire(Timer::Dial(n(2)));
    node.open_stream(to(2), WINDOW);
    node.step(Input::Quit)
        .assert_effects("arm ShutdownTimeout within 5s");
    let all = [(None, u32::MAX)];
    node.deliver_on(to(2), want(Module::Keyval, &all))
        .assert_frames(
            "n1/1 kv: snapshot, k7
         n1/1 kv: snapshot end",
        );
    node.deliver_on(to(2), want(Module::Sticky, &[]));
    node.fire(Timer::Interval)
        .assert_effects("arm Interval within 1s");
    node.deliver_on(to(2), want(Module::Limit, &[]))
        .assert_effects(
            "arm WriteTimeout(n2) within 5s
         note sent a snapshot of limits to n2: 0 of 0 records
         push n1/1 past flush: snapshot_end of 19 bytes
         note quits
         flush
         close n1/1",
        );
}

#[test]
fn draining_node_dials_no_peer() {
    let mut node = connected(3);
    node.close_stream(to(3), CloseReason::Reset);
    node.request(put(7, 70));
    node.set_credit(2, 0);
    node.step(Input::Quit);
    node.fire(Timer::Dial(n(3))).assert_effects("");
}

#[test]
fn draining_node_ignores_resolved_names() {
    let mut node = isolated(2, by_name());
    node.resolve(&[1, 2]);
    node.step(Input::Quit);
    node.resolve(&[1, 2]).assert_effects("");
    node.fire(Timer::Dial(n(2))).assert_effects("");
}
