//! Linearizable reads at leaders and followers.

use netsplit::Span;

use super::*;

#[test]
fn read_waits_for_round_started_after_its_arrival() {
    let mut leader = settled_leader(3);
    leader.deliver(c(1), request(1, get(7))).assert_effects(
        "send n2 past flush: append term 1, after 1@1: no entries, commit 1, round 2
         send n3 past flush: append term 1, after 1@1: no entries, commit 1, round 2",
    );
    leader.deliver(n(2), append_ok(1, 1, 1)).assert_effects("");
    leader
        .deliver(n(2), append_ok(1, 1, 2))
        .assert_effects("send c1 past flush: response 1: found nothing @0");
}

#[test]
fn read_during_open_round_waits_for_next_round() {
    let mut leader = settled_leader(3);
    leader.deliver(c(1), request(1, get(7)));
    leader.deliver(c(2), request(1, get(7))).assert_effects("");
    leader.deliver(n(2), append_ok(1, 1, 2)).assert_effects(
        "send c1 past flush: response 1: found nothing @0
         send n2 past flush: append term 1, after 1@1: no entries, commit 1, round 3
         send n3 past flush: append term 1, after 1@1: no entries, commit 1, round 3",
    );
    leader.deliver(n(3), append_ok(1, 1, 2)).assert_effects("");
    leader
        .deliver(n(3), append_ok(1, 1, 3))
        .assert_effects("send c2 past flush: response 1: found nothing @0");
}

/// etcd-io/raft, TestReadOnlyForNewLeader. A rejection confirms leadership too, but the no-op entry must also be committed.
#[test]
fn read_waits_for_commit_of_noop_entry() {
    let mut leader = leader(3, 2, &[1, 1]);
    leader.flushed(2);
    leader.deliver(c(1), request(1, get(7))).assert_effects("");
    leader.fire(Timer::Heartbeat);
    leader
        .deliver(n(2), append_rejected(2, 9, at(0, 0), 2))
        .assert_effects("");
    leader
        .deliver(n(2), append_ok(2, 2, 2))
        .assert_effects("send n2 past flush: append term 2, after 2@1: no-op, commit 0, round 2");
    leader
        .deliver(n(2), append_ok(2, 3, 2))
        .assert_effects("send c1 past flush: response 1: found nothing @0");
}

#[test]
fn read_returns_write_committed_before_its_arrival() {
    let mut leader = settled_leader(3);
    leader.deliver(c(1), request(1, put(7, 70)));
    leader.flushed(3);
    leader.deliver(n(2), append_ok(1, 2, 1));
    leader.deliver(c(2), request(1, get(7)));
    leader
        .deliver(n(3), append_ok(1, 2, 2))
        .assert_effects("send c2 past flush: response 1: found v70 @2");
}

#[test]
fn round_needs_majority_of_distinct_followers() {
    let mut leader = settled_leader(5);
    leader.deliver(c(1), request(1, get(7)));
    leader.deliver(c(2), request(1, get(7)));
    leader.deliver(n(2), append_ok(1, 1, 2)).assert_effects("");
    leader.deliver(n(2), append_ok(1, 1, 2)).assert_effects("");
    // A late response to an earlier round changes nothing.
    leader.deliver(n(2), append_ok(1, 1, 1)).assert_effects("");
    let output = leader.deliver(n(3), append_ok(1, 1, 2));
    let (first, message) = output.messages().next().unwrap();
    assert_eq!(
        (first, message.to_string()),
        (c(1), "response 1: found nothing @0".into())
    );
}

#[test]
fn single_server_confirms_its_own_rounds() {
    let mut leader = settled_leader(1);
    leader.fire(Timer::Heartbeat);
    leader
        .deliver(c(1), request(1, get(7)))
        .assert_effects("send c1 past flush: response 1: found nothing @0");
}

#[test]
fn leader_queues_4096_reads_and_drops_next() {
    for (reads, answered) in [(4096, 4096), (4097, 4096)] {
        let mut leader = settled_leader(2);
        for client in 1..=reads {
            leader.deliver(c(client), request(1, get(7)));
        }
        let clients =
            |output: StepOutput| output.messages().filter(|(to, _)| to.is_client()).count();
        assert_eq!(clients(leader.deliver(n(2), append_ok(1, 1, 2))), 1);
        assert_eq!(
            clients(leader.deliver(n(2), append_ok(1, 1, 3))),
            answered - 1
        );
    }
}

/// The queue holds one read. Once that is answered, the next one is accepted.
#[test]
fn leader_drops_read_if_queue_is_full() {
    let mut leader = settled_leader(3);
    match &mut leader.process.role {
        Role::Leader(state) => state.reads = netsplit::Queue::new(1),
        other => panic!("{other:?}"),
    }
    leader.deliver(c(1), request(1, get(7)));
    leader
        .deliver(c(2), request(1, get(7)))
        .assert_effects("note reads overflow, read of c2 dropped");
    leader.deliver(n(2), append_ok(1, 1, 2));
    let messages = leader.deliver(c(2), request(2, get(7))).messages().count();
    assert_eq!(messages, 2, "a new round is started for it");
}

/// The lease lasts nine tenths of 150 ms from the start of the last confirmed round.
#[test]
fn leader_answers_reads_alone_until_lease_ends() {
    for (millis, appends) in [(134, 0), (135, 2)] {
        let options = Options {
            lease_reads: true,
            ..plain()
        };
        let mut leader = settled_leader_with(3, options);
        leader.advance(Span::millis(millis));
        let output = leader.deliver(c(1), request(1, get(7)));
        let others = output.messages().filter(|(to, _)| !to.is_client()).count();
        assert_eq!(others, appends, "{output}");
    }
}

/// Voters vote for the target of a transfer even while they hear the leader, and its request for votes may be delayed.
#[test]
fn leader_has_no_lease_after_transfer() {
    let options = Options {
        lease_reads: true,
        ..plain()
    };
    let mut leader = settled_leader_with(3, options);
    leader.deliver(
        c(2),
        admin_request(1, AdminRequest::TransferLeadership(n(2))),
    );
    leader.fire(Timer::Transfer);
    let output = leader.deliver(c(1), request(1, get(7)));
    assert!(output.messages().all(|(to, _)| !to.is_client()), "{output}");
}

fn reading_follower(disk: &[Result<Record, Damage>]) -> TestNode<Server> {
    let options = Options {
        follower_reads: true,
        ..plain()
    };
    TestNode::boot(n(1), 3, options, disk).0
}

#[test]
fn follower_answers_read_once_read_index_is_applied() {
    let mut follower = reading_follower(&[Ok(record(1, &[1]))]);
    follower.deliver(n(2), append(1, at(1, 1), &[], 1));
    follower
        .deliver(c(1), request(1, get(7)))
        .assert_effects("send n2 past flush: read_index for read 1");
    follower
        .deliver(c(2), request(1, get(7)))
        .assert_effects("send n2 past flush: read_index for read 2");
    let read_index = |read, index| Message::ReadIndexResponse {
        life: Incarnation(0),
        read,
        index: Index(index),
    };
    follower
        .deliver(n(2), read_index(1, 1))
        .assert_effects("send c1 past flush: response 1: found nothing @0");
    follower.deliver(n(2), read_index(2, 2)).assert_effects("");
    // The higher index of a later read does not hold it up.
    follower.deliver(c(3), request(1, get(7)));
    follower.deliver(n(2), read_index(3, 3)).assert_effects("");
    let output = follower.deliver(n(2), append(1, at(1, 1), &[1], 2));
    assert!(
        output
            .to_string()
            .ends_with("send c2 past flush: response 1: found nothing @0\n")
    );
}

/// etcd-io/raft, TestReadOnlyDuplicateRequest. A restarted follower numbers its reads from 1 again.
#[test]
fn follower_ignores_read_index_of_other_incarnation() {
    let mut follower = reading_follower(&[]);
    follower.deliver(n(2), append(1, at(0, 0), &[], 0));
    follower.deliver(c(1), request(1, get(7)));
    let old = Message::ReadIndexResponse {
        life: Incarnation(1),
        read: 9,
        index: Index(0),
    };
    follower.deliver(n(2), old).assert_effects("");
}

#[test]
fn follower_without_follower_reads_redirects_read() {
    let mut follower = server(3, 1, &[]);
    follower.deliver(n(2), append(1, at(0, 0), &[], 0));
    follower.deliver(c(1), request(1, get(7))).assert_effects(
        "note redirects c1
         send c1 past flush: redirect 1 to n2",
    );
}

#[test]
fn leader_sends_read_index_once_round_is_confirmed() {
    let mut leader = settled_leader(3);
    let (life, read, index) = (Incarnation(2), 5, Index(1));
    leader
        .deliver(n(2), Message::ReadIndex { life, read })
        .assert_effects(
            "send n2 past flush: append term 1, after 1@1: no entries, commit 1, round 2
         send n3 past flush: append term 1, after 1@1: no entries, commit 1, round 2",
        );
    let output = leader.deliver(n(3), append_ok(1, 1, 2));
    let response = Message::ReadIndexResponse { life, read, index };
    assert_eq!(output.messages().collect::<Vec<_>>(), [(n(2), &response)]);
}

/// A duplicate of the request can get a later index, which would only delay the read.
#[test]
fn follower_ignores_second_read_index_for_same_read() {
    let mut follower = reading_follower(&[]);
    follower.deliver(n(2), append(1, at(0, 0), &[1], 0));
    follower.deliver(c(1), request(1, get(7)));
    let (life, read) = (Incarnation(0), 1);
    for index in [Index(1), Index(2)] {
        let response = Message::ReadIndexResponse { life, read, index };
        follower.deliver(n(2), response).assert_effects("");
    }
    follower
        .deliver(n(2), append(1, at(1, 1), &[], 1))
        .assert_effects(
            "arm Election within 150ms..300ms
         send n2: append_ok term 1, matched 1, round 1
         send c1 past flush: response 1: found nothing @0",
        );
}

/// The bounded model is finite only if heartbeats lead to no new states.
#[test]
fn rounds_after_reset_are_independent_of_heartbeats() {
    let rounds_after = |heartbeats| {
        let mut leader = settled_leader(3);
        for _ in 0..heartbeats {
            leader.fire(Timer::Heartbeat);
        }
        let Role::Leader(state) = &mut leader.process.role else {
            panic!("n1 is no longer leader");
        };
        state.reset_rounds(false);
        state.rounds.clone()
    };
    assert_eq!(rounds_after(0), rounds_after(2));
}
