//! First synchronisation of sessions: which sessions a node answers for after it has started.

use super::*;

fn snapshot_end(module: Module) -> Message {
    Message::Frame(frame_writer(module, Module::VERSION, FrameKind::SnapshotEnd).finish())
}

/// `n1` of three nodes, to which both peers have opened a stream since it started.
fn started_with(options: Options) -> TestNode<Node> {
    let mut node = isolated(3, options);
    node.open_stream(from(2), WINDOW);
    node.open_stream(from(3), WINDOW);
    node
}

const DECLINES: &str = "
    note declines session: k7
    send c1 past flush: response 1: declined by n1";

const CREATES: &str = "
    note new session: k7
    send c1 past flush: response 1: written 10000000@n1";

#[test]
fn started_node_declines_unknown_sessions_until_all_peers_sent_theirs() {
    let mut node = started_with(Options::default());
    node.request(visit(7, 70)).assert_effects(DECLINES);
    node.deliver_on(from(2), snapshot_end(Module::Sticky));
    node.deliver_on(from(3), snapshot_end(Module::Keyval));
    node.request(visit(7, 70)).assert_effects(DECLINES);
    node.deliver_on(from(3), snapshot_end(Module::Sticky))
        .assert_effects(
            "arm ReadTimeout(n3) within 5s
             note sessions complete",
        );
    node.request(visit(7, 70)).assert_effects(CREATES);
}

#[test]
fn started_node_answers_for_the_sessions_that_it_knows() {
    let mut node = started_with(Options::default());
    node.deliver_on(from(2), live_of(Module::Sticky, &[pair(7, 70)]));
    node.request(visit(7, 71))
        .assert_effects("send c1 past flush: response 1: n1 found v70 of 10000000@n1");
}

#[test]
fn started_node_creates_a_session_that_no_other_node_answered_for() {
    let anyway = Request::VisitAnyway(Key(7), v(70), Span::secs(600));
    started_with(Options::default())
        .request(anyway)
        .assert_effects(CREATES);
}

#[test]
fn node_that_does_not_synchronise_first_creates_sessions_at_once() {
    let mut options = Options::default();
    options.sticky.sync_first = false;
    started_with(options)
        .request(visit(7, 70))
        .assert_effects(CREATES);
}

#[test]
fn missing_peers_count_as_dead_after_the_recovery_time() {
    let recovery = Options::default().recovery();
    for (time, declines) in [(recovery - Span::nanos(1), true), (recovery, false)] {
        let mut node = started_with(Options::default());
        node.set_time(time).fire(Timer::Interval);
        assert_eq!(node.process.session_sync.is_some(), declines, "{time}");
    }
}

#[test]
fn started_node_declines_unknown_sessions_while_no_peer_is_listed() {
    let mut node = isolated(3, by_name());
    node.open_stream(from(2), WINDOW);
    node.deliver_on(from(2), snapshot_end(Module::Sticky));
    node.request(visit(7, 70)).assert_effects(DECLINES);
}

#[test]
fn scan_in_progress_does_not_answer_a_rescan() {
    let mut node = connected(2);
    node.fire(Timer::AntiEntropy);
    let rescan = frame_writer(Module::Sticky, Module::VERSION, FrameKind::Rescan).finish();
    node.deliver_on(to(2), Message::Frame(rescan))
        .assert_frames("");
    for frame in [
        "n1/1 sessions: digest, ..end",
        "n1/1 sessions: snapshot end",
    ] {
        node.deliver_on(to(2), want(Module::Sticky, &[]))
            .assert_frames(frame);
    }
}

#[test]
fn end_of_an_earlier_scan_does_not_complete_the_second_round() {
    let mut node = started_with(Options::default());
    node.process.session_sync.as_mut().unwrap().needs_rescan = true;
    for peer in [2, 3, 2, 3] {
        node.deliver_on(from(peer), snapshot_end(Module::Sticky));
    }
    node.request(visit(7, 70)).assert_effects(DECLINES);
    for peer in [2, 3] {
        let digest = frame_writer(
            Module::Sticky,
            Module::VERSION,
            FrameKind::Digest { after: None },
        );
        node.deliver_on(from(peer), Message::Frame(digest.finish()));
        node.deliver_on(from(peer), snapshot_end(Module::Sticky));
    }
    node.request(visit(7, 70)).assert_effects(CREATES);
}
