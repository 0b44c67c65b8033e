//! Leader: writes, responses and timers.

use netsplit::Size;

use super::super::super::log::Session;
use super::*;

#[test]
fn leader_replicates_before_its_flush_and_counts_itself_after() {
    let mut leader = settled_leader(3);
    leader.deliver(c(1), request(1, put(7, 70))).assert_effects(
        "write entries from 2: c1/1 put k7=v70 of term 1
         flush
         send n2 past flush: append term 1, after 1@1: c1/1 put k7=v70, commit 1, round 1
         send n3 past flush: append term 1, after 1@1: c1/1 put k7=v70, commit 1, round 1",
    );
    leader.deliver(n(2), append_ok(1, 2, 1)).assert_effects("");
    leader
        .flushed(3)
        .assert_effects("send c1 past flush: response 1: written @2");
}

#[test]
fn leader_commits_by_majority_without_its_own_flush() {
    let mut leader = settled_leader(3);
    leader.deliver(c(1), request(1, put(7, 70)));
    leader.deliver(n(2), append_ok(1, 2, 1)).assert_effects("");
    leader
        .deliver(n(3), append_ok(1, 2, 1))
        .assert_effects("send c1 past flush: response 1: written @2");
    leader.flushed(3).assert_effects("");
}

#[test]
fn one_flush_covers_several_entries() {
    let mut leader = settled_leader(1);
    leader.deliver(c(1), request(1, put(7, 70)));
    leader.deliver(c(2), request(1, put(8, 80)));
    leader.flushed(4).assert_effects(
        "send c1 past flush: response 1: written @2
         send c2 past flush: response 1: written @3",
    );
}

#[test]
fn heartbeat_starts_round_and_carries_commit_index() {
    let mut leader = settled_leader(3);
    leader.fire(Timer::Heartbeat).assert_effects(
        "arm Heartbeat within 50ms
         send n2 past flush: append term 1, after 1@1: no entries, commit 1, round 2
         send n3 past flush: append term 1, after 1@1: no entries, commit 1, round 2",
    );
}

/// A request is accepted while the uncommitted bytes are at most the limit. The limit here is that of a single entry.
#[test]
fn leader_ignores_requests_above_uncommitted_limit() {
    let mut leader = settled_leader(3);
    leader.deliver(c(1), request(1, put(7, 70)));
    let entry = leader.process.durable.log.get(Index(2)).unwrap();
    let limited = Options {
        max_uncommitted_bytes: entry.size(),
        ..plain()
    };
    let mut leader = settled_leader_with(3, limited);
    let accepts = |leader: &mut TestNode<Server>, seq| {
        let output = leader.deliver(c(1), request(seq, put(7, 70)));
        output.messages().count() > 0
    };
    assert!(accepts(&mut leader, 1));
    assert!(accepts(&mut leader, 2));
    leader
        .deliver(c(1), request(3, put(7, 70)))
        .assert_effects("note uncommitted limit reached, request of c1 dropped");
    leader.flushed(4);
    leader.deliver(n(2), append_ok(1, 2, 1));
    assert!(accepts(&mut leader, 3));
}

#[test]
fn probing_leader_has_one_append_in_flight() {
    let mut leader = leader(2, 1, &[]);
    leader.deliver(c(1), request(1, put(7, 70))).assert_effects(
        "write entries from 2: c1/1 put k7=v70 of term 1
         flush",
    );
    leader.deliver(n(2), append_ok(1, 1, 1)).assert_effects(
        "send n2 past flush: append term 1, after 1@1: c1/1 put k7=v70, commit 0, round 1",
    );
}

#[test]
fn leader_sends_appends_until_window_is_full() {
    let window = Options {
        window: 2,
        ..plain()
    };
    let mut leader = settled_leader_with(2, window);
    let sent = |leader: &mut TestNode<Server>, seq| {
        let output = leader.deliver(c(1), request(seq, put(7, seq)));
        output.messages().count()
    };
    assert_eq!(sent(&mut leader, 1), 1);
    assert_eq!(sent(&mut leader, 2), 1);
    assert_eq!(sent(&mut leader, 3), 0);
    assert_eq!(sent(&mut leader, 4), 0);
    leader
        .deliver(n(2), append_ok(1, 2, 1))
        .assert_effects("send n2 past flush: append term 1, after 3@1: c1/3 put k7=v3; c1/4 put k7=v4, commit 1, round 1");
}

/// Leader with batches of two entries, whose follower's log matches up to index 1.
fn leader_with_batches_of_two(inherited: &[u64]) -> TestNode<Server> {
    let batch = Options {
        batch: 2,
        ..plain()
    };
    let disk = [Ok(hard_state(1, None)), Ok(record(1, inherited))];
    let (server, _) = TestNode::boot(n(1), 2, batch, &disk);
    let mut leader = elect(server, 2, 2);
    let prev = inherited.len() as u64;
    leader
        .deliver(n(2), append_rejected(2, prev, at(1, 1), 1))
        .assert_effects(
            "send n2 past flush: append term 2, after 1@1: no-op; no-op, commit 0, round 1",
        );
    leader
}

#[test]
fn entries_that_fit_one_batch_travel_together() {
    let mut leader = leader_with_batches_of_two(&[1, 1]);
    leader.deliver(n(2), append_ok(2, 3, 1)).assert_effects("");
}

#[test]
fn entry_beyond_batch_travels_in_next_append() {
    let mut leader = leader_with_batches_of_two(&[1, 1, 1]);
    leader
        .deliver(n(2), append_ok(2, 3, 1))
        .assert_effects("send n2 past flush: append term 2, after 3@1: no-op, commit 0, round 1");
}

#[test]
fn append_respects_batch_bytes_but_has_at_least_one_entry() {
    let entry_size = |seq| {
        let mut leader = settled_leader(2);
        leader.deliver(c(1), request(seq, put(7, seq)));
        leader.process.durable.log.get(Index(2)).unwrap().size()
    };
    let size = entry_size(1);
    let carried = |batch_bytes| {
        let narrow = Options {
            batch_bytes,
            window: 1,
            ..plain()
        };
        let mut leader = settled_leader_with(2, narrow);
        for seq in 1..=3 {
            leader.deliver(c(1), request(seq, put(7, seq)));
        }
        match leader.deliver(n(2), append_ok(1, 2, 1)).answer() {
            Message::Append { entries, .. } => entries.len(),
            other => panic!("{other}"),
        }
    };
    assert_eq!(carried(2 * size), 2);
    assert_eq!(carried(2 * size - 1), 1);
    assert_eq!(carried(1), 1);
}

/// etcd-io/raft, TestMsgAppRespWaitReset and TestLeaderAppResp.
#[test]
fn leader_ignores_stale_rejection() {
    let mut leader = leader(2, 2, &[1, 1]);
    // The probe has prev 2, so a rejection of another prev is outdated.
    leader
        .deliver(n(2), append_rejected(2, 3, at(1, 1), 1))
        .assert_effects("");
    leader
        .deliver(n(2), append_rejected(2, 2, at(1, 1), 1))
        .assert_effects(
            "send n2 past flush: append term 2, after 1@1: no-op; no-op, commit 0, round 1",
        );
    leader
        .deliver(n(2), append_rejected(2, 2, at(1, 1), 1))
        .assert_effects("");
    leader.deliver(n(2), append_ok(2, 3, 1)).assert_effects("");
    // The follower has acknowledged index 3, so a rejection of it is outdated.
    leader
        .deliver(n(2), append_rejected(2, 3, at(1, 1), 1))
        .assert_effects("");
    leader.deliver(c(1), request(1, put(7, 70)));
    leader
        .deliver(n(2), append_rejected(2, 4, at(1, 1), 1))
        .assert_effects(
            "send n2 past flush: append term 2, after 3@2: c1/1 put k7=v70, commit 0, round 1",
        );
    // A follower that has lost index 3 rejects this probe as often as it is sent.
    leader
        .deliver(n(2), append_rejected(2, 3, at(1, 1), 1))
        .assert_effects("");
}

#[test]
fn leader_does_not_resend_acknowledged_entries() {
    let one_by_one = Options {
        batch: 1,
        window: 1,
        ..plain()
    };
    let mut leader = settled_leader_with(2, one_by_one);
    leader.deliver(c(1), request(1, put(7, 70)));
    leader.deliver(c(1), request(2, put(7, 71)));
    leader.deliver(n(2), append_ok(1, 3, 1)).assert_effects("");
    leader.deliver(c(1), request(3, put(7, 72))).assert_effects(
        "write entries from 4: c1/3 put k7=v72 of term 1
         flush
         send n2 past flush: append term 1, after 3@1: c1/3 put k7=v72, commit 1, round 1",
    );
}

#[test]
fn new_leader_counts_inherited_log_as_durable_but_not_its_noop() {
    let mut leader = leader(2, 2, &[1, 1]);
    leader.deliver(n(2), append_ok(2, 3, 1));
    assert_eq!(leader.process.durable_on_quorum(), Index(2));
    leader.flushed(2);
    assert_eq!(leader.process.durable_on_quorum(), Index(3));
}

#[test]
fn leader_never_counts_hint_as_match() {
    let mut leader = leader(2, 2, &[1, 1]);
    leader.flushed(2);
    leader
        .deliver(n(2), append_rejected(2, 2, at(3, 2), 1))
        .assert_effects(
            "send n2 past flush: append term 2, after 1@1: no-op; no-op, commit 0, round 1",
        );
    assert_eq!(leader.commit(), 0);
    leader.deliver(n(2), append_ok(2, 3, 1));
    assert_eq!(leader.commit(), 3);
}

#[test]
fn leader_with_responses_of_majority_stays() {
    let mut leader = settled_leader(5);
    leader.fire(Timer::CheckQuorum);
    leader.deliver(n(2), append_ok(1, 1, 1));
    leader.deliver(n(3), append_rejected(1, 9, at(1, 1), 1));
    leader
        .fire(Timer::CheckQuorum)
        .assert_effects("arm CheckQuorum within 300ms");
}

#[test]
fn leader_without_responses_of_majority_steps_down() {
    let mut leader = settled_leader(5);
    leader.fire(Timer::CheckQuorum);
    leader.deliver(n(2), append_ok(1, 1, 1));
    leader.deliver(n(2), append_ok(1, 1, 1));
    leader.fire(Timer::CheckQuorum).assert_effects(
        "note lost its quorum, term 1
         disarm Heartbeat
         disarm CheckQuorum
         arm Election within 150ms..300ms",
    );
    assert_eq!(leader.role(), "follower");
}

#[test]
fn new_leader_without_responses_steps_down() {
    let mut leader = leader(3, 1, &[]);
    leader.fire(Timer::CheckQuorum);
    assert_eq!(leader.role(), "follower");
}

#[test]
fn leader_without_check_quorum_sets_no_timer_for_it() {
    let unchecked = Options {
        check_quorum: false,
        ..plain()
    };
    let (server, _) = TestNode::boot(n(1), 1, unchecked, &[]);
    let mut candidate: TestNode<Server> = server;
    candidate.fire(Timer::Election);
    candidate.flushed(1).assert_effects(
        "note becomes leader, term 1
         disarm Election
         arm Heartbeat within 50ms
         write entries from 1: no-op of term 1
         flush",
    );
}

#[test]
fn deposed_leader_redirects_clients() {
    let mut leader = settled_leader(3);
    leader
        .deliver(n(2), append(2, at(1, 1), &[2], 1))
        .assert_effects(
            "note deposed, term 1
         disarm Heartbeat
         disarm CheckQuorum
         arm Election within 150ms..300ms
         write term 2, no vote
         arm Election within 150ms..300ms
         write entries from 2: no-op of term 2
         flush
         send n2: append_ok term 2, matched 2, round 1",
        );
    leader.deliver(c(1), request(1, put(7, 70))).assert_effects(
        "note redirects c1
         send c1 past flush: redirect 1 to n2",
    );
}

#[test]
fn leader_deposed_by_response_knows_no_leader() {
    let mut leader = settled_leader(3);
    leader
        .deliver(n(2), append_rejected(2, 1, at(0, 0), 1))
        .assert_effects(
            "note deposed, term 1
         disarm Heartbeat
         disarm CheckQuorum
         arm Election within 150ms..300ms
         write term 2, no vote
         flush",
        );
    leader.deliver(c(1), request(1, get(7))).assert_effects(
        "note redirects c1
         send c1 past flush: redirect 1, no leader known",
    );
}

/// etcd-io/raft, TestSelfAckAfterTermChange.
#[test]
fn deposed_leader_ignores_late_flush_and_response() {
    let mut leader = settled_leader(3);
    leader.deliver(c(1), request(1, put(7, 70)));
    leader.deliver(n(2), append(2, at(1, 1), &[], 1));
    leader.flushed(3).assert_effects("");
    leader.deliver(n(3), append_ok(1, 2, 1)).assert_effects("");
    assert_eq!(leader.commit(), 1);
}

#[test]
fn leader_answers_retry_from_session_without_new_entry() {
    let mut leader = settled_leader(3);
    leader.deliver(c(1), request(1, put(7, 70)));
    leader.flushed(3);
    leader.deliver(n(2), append_ok(1, 2, 1));
    leader.deliver(c(1), request(1, put(7, 70))).assert_effects(
        "note answers a retry of c1/1
         send c1 past flush: response 1: written @2",
    );
    let session = Session {
        client: c(1),
        life: Incarnation(1),
    };
    assert_eq!(leader.process.state_machine.last_response(session, 1), None);
}

#[test]
fn early_retry_is_appended_again_and_executed_once() {
    let mut leader = settled_leader(1);
    leader.deliver(c(1), request(1, put(7, 70)));
    leader.deliver(c(1), request(1, put(7, 70))).assert_effects(
        "write entries from 3: c1/1 put k7=v70 of term 1
         flush",
    );
    leader.flushed(4).assert_effects(
        "send c1 past flush: response 1: written @2
         send c1 past flush: response 1: written @2",
    );
}

#[test]
fn restarted_client_has_new_session() {
    let mut leader = settled_leader(1);
    leader.deliver(c(1), request(1, put(7, 70)));
    leader.flushed(3);
    let again = Message::Request {
        life: Incarnation(1),
        seq: 1,
        after: Index(0),
        request: put(7, 71),
    };
    leader.deliver(c(1), again).assert_effects(
        "write entries from 3: c1/1 put k7=v71 of term 1
         flush",
    );
}
