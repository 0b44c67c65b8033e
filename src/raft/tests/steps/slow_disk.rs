//! Slow and hung disks: responses past a flush, and a leader that gives way.

use netsplit::Span;

use super::*;

const HEARTBEAT: Span = Span::millis(50);

/// Follower of `n2` in term 1. Entries 1 and 2 are durable and committed; flush 2, of entry 3, has just begun.
fn flushing_follower(options: Options) -> TestNode<Server> {
    let (mut follower, _) = TestNode::boot(n(1), 3, options, &[]);
    follower.deliver(n(2), append(1, at(0, 0), &[1, 1], 2));
    follower.flushed(1);
    follower.deliver(n(2), append(1, at(2, 1), &[1], 2));
    follower
}

/// Messages that do not wait for the disk.
fn sent_past_flush(output: &StepOutput) -> Vec<Message> {
    let passing = output.effects().iter().filter_map(|effect| match effect {
        Effect::Send {
            message,
            pass: true,
            ..
        } => Some(message.clone()),
        _ => None,
    });
    passing.collect()
}

/// Delivers this many heartbeats that commit entry 3, and returns the immediate responses to the last.
fn heartbeats(follower: &mut TestNode<Server>, term: u64, count: u32) -> Vec<Message> {
    let mut sent = Vec::new();
    for _ in 0..count {
        follower.advance(HEARTBEAT);
        sent = sent_past_flush(&follower.deliver(n(2), append(term, at(3, 1), &[], 3)));
    }
    sent
}

/// Fires this many heartbeat timers, and returns how many of them have started a transfer.
fn transfers(leader: &mut TestNode<Server>, count: u32) -> usize {
    let outputs = (0..count).map(|_| leader.advance(HEARTBEAT).fire(Timer::Heartbeat));
    let is_transfer = |effect: &Effect<Raft>| matches!(effect, Effect::Arm(Timer::Transfer, _));
    outputs
        .filter(|output| output.effects().iter().any(is_transfer))
        .count()
}

/// Leader whose flush 3 has just begun. The last follower has its entry.
fn flushing_leader(servers: u32) -> TestNode<Server> {
    let mut leader = settled_leader(servers);
    leader.deliver(c(1), request(1, put(1, 1)));
    leader.deliver(n(servers), append_ok(1, 2, 1));
    leader
}

#[test]
fn follower_with_slow_disk_acknowledges_only_durable_entries_at_once() {
    let mut follower = flushing_follower(plain());
    assert_eq!(heartbeats(&mut follower, 1, 1), []);
    follower.advance(HEARTBEAT);
    let output = follower.deliver(n(2), append(1, at(3, 1), &[], 3));
    assert_eq!(follower.commit(), 3);
    assert_eq!(sent_past_flush(&output), [append_ok(1, 2, 1)]);
    let last = output.messages().last();
    assert_eq!(last, Some((n(2), &append_ok(1, 3, 1))));
}

#[test]
fn follower_without_heartbeats_past_flush_waits_for_slow_disk() {
    let mut follower = flushing_follower(Options {
        heartbeats_past_flush: false,
        ..plain()
    });
    assert_eq!(heartbeats(&mut follower, 1, 5), []);
}

#[test]
fn follower_confirms_no_term_before_it_is_durable() {
    let mut follower = flushing_follower(plain());
    assert_eq!(heartbeats(&mut follower, 2, 5), []);
    follower.flushed(2);
    assert_eq!(heartbeats(&mut follower, 2, 5), []);
    follower.flushed(3);
    follower.deliver(n(2), append(2, at(3, 1), &[2], 3));
    assert_eq!(heartbeats(&mut follower, 2, 1), [append_ok(2, 3, 1)]);
}

#[test]
fn disk_counts_as_slow_until_a_flush_is_fast() {
    let mut follower = flushing_follower(plain());
    heartbeats(&mut follower, 1, 5);
    follower.flushed(2);
    follower.deliver(n(2), append(1, at(3, 1), &[1], 3));
    assert_eq!(heartbeats(&mut follower, 1, 1), [append_ok(1, 3, 1)]);
    follower.flushed(3);
    follower.deliver(n(2), append(1, at(4, 1), &[1], 3));
    assert_eq!(heartbeats(&mut follower, 1, 1), []);
}

#[test]
fn pause_during_flush_is_no_slow_disk() {
    let mut follower = flushing_follower(plain());
    follower.advance(Span::secs(5));
    assert_eq!(heartbeats(&mut follower, 1, 1), []);
}

#[test]
fn follower_with_hung_disk_stops_responding_despite_late_flush_reports() {
    let mut follower = flushing_follower(plain());
    assert_eq!(heartbeats(&mut follower, 1, 200), [append_ok(1, 2, 1)]);
    follower.flushed(1);
    assert_eq!(heartbeats(&mut follower, 1, 1), []);
}

#[test]
fn leader_with_hung_disk_starts_a_transfer_after_each_disk_timeout() {
    let mut leader = flushing_leader(3);
    assert_eq!(transfers(&mut leader, 200), 0);
    let output = leader.advance(HEARTBEAT).fire(Timer::Heartbeat);
    let last = output.messages().last();
    assert_eq!(last, Some((n(3), &Message::TimeoutNow { term: Term(1) })));
    leader.fire(Timer::Transfer);
    assert_eq!(transfers(&mut leader, 200), 0);
    assert_eq!(transfers(&mut leader, 1), 1);
}

#[test]
fn leader_whose_slow_flushes_end_stays() {
    let mut leader = flushing_leader(3);
    for flush in 3..6 {
        leader.deliver(c(1), request(flush, put(1, flush)));
        assert_eq!(transfers(&mut leader, 150), 0);
        leader.flushed(flush);
    }
}

#[test]
fn leader_with_hung_disk_stays_if_a_successor_needs_its_vote() {
    assert_eq!(transfers(&mut flushing_leader(2), 500), 0);
}
