//! Return of a server that has lost its disk.

use super::super::super::request::{RejoinRequest, RejoinStage};
use super::*;

/// Request of a server that has heard of this round of term 1.
fn rejoin(stage: RejoinStage, round: u64) -> Message {
    let seq = match stage {
        RejoinStage::Removal => 1,
        RejoinStage::Addition => 2,
    };
    let request = RejoinRequest {
        stage,
        term: Term(1),
        round,
    };
    admin_request(seq, AdminRequest::Rejoin(request))
}

fn options() -> Options {
    Options {
        rejoin_wiped: true,
        joint_consensus: false,
        ..plain()
    }
}

#[test]
fn wiped_server_takes_no_part_until_it_is_removed() {
    let (mut server, output) = TestNode::<Server>::boot_wiped(n(1), 3, options());
    output.assert_effects(
        "note disk is empty
         arm Election within 150ms..300ms
         arm Retry within 200ms..400ms
         send n2: admin_request 1: remove me, my disk is lost",
    );
    for message in [request_vote(7, at(9, 6)), rejoin(RejoinStage::Removal, 1)] {
        server.deliver(n(2), message).assert_effects("");
    }
    // It asks the first leader that it hears at once.
    let heartbeat = append(7, at(0, 0), &[1], 0);
    server.deliver(n(3), heartbeat.clone()).assert_effects(
        "arm Retry within 200ms..400ms
         send n3: admin_request 1: remove me, my disk is lost",
    );
    server.deliver(n(3), heartbeat).assert_effects("");
    server.fire(Timer::Election).assert_effects("");
    server.fire(Timer::Retry).assert_effects(
        "arm Retry within 200ms..400ms
         send n3: admin_request 1: remove me, my disk is lost",
    );
    // The response to another request does not count.
    server.deliver(n(2), admin_done(2, 0)).assert_effects("");
    let removed = Message::AdminResponse {
        life: Incarnation(0),
        seq: 1,
        committed: at(5, 6),
        error: None,
    };
    let output = server.deliver(n(2), removed).to_string();
    assert!(
        output.starts_with("note rejoins as a new member"),
        "{output}"
    );
    assert!(output.contains("admin_request 2: add me as a new voter"));
    // Its own log is empty, but that does not make it vote for a server that may lack committed entries.
    for (last, granted) in [(at(4, 6), false), (at(9, 5), false), (at(5, 6), true)] {
        let response = server.deliver(n(2), request_vote(7, last)).answer();
        assert_eq!(response, vote(7, granted), "{last}");
    }
    server.fire(Timer::Election);
    assert_eq!(server.role(), "follower", "it is not a voter yet");
    server.deliver(n(2), admin_done(2, 0));
    assert!(!server.process.is_rejoining());
}

#[test]
fn server_asks_again_after_a_restart_until_it_is_a_voter() {
    let asks = |disk: &[Result<Record, Damage>]| {
        let (server, _) = TestNode::<Server>::boot(n(1), 3, options(), disk);
        server.process.is_rejoining()
    };
    let record = |is_voter| {
        let since = at(9, 6);
        Ok(Record::NewMember { since, is_voter })
    };
    assert!(asks(&[record(false)]));
    assert!(!asks(&[record(false), record(true)]));
}

#[test]
fn leader_replaces_a_wiped_server() {
    let mut leader = settled_leader_with(3, options());
    leader.deliver(n(3), rejoin(RejoinStage::Removal, 1));
    assert_eq!(leader.process.members().to_string(), "n1 n2");
    leader.flushed(3);
    // The removal is committed. Another leader may have added the server again, so this one first confirms that it still leads.
    let output = leader.deliver(n(2), append_ok(1, 2, 1));
    assert_eq!((leader.commit(), output.messages().count()), (2, 0));
    let output = leader.deliver(n(2), append_ok(1, 2, 2));
    assert!(
        output
            .messages()
            .any(|sent| sent == (n(3), &admin_done(1, 2))),
        "{output}"
    );

    leader.deliver(n(3), rejoin(RejoinStage::Addition, 1));
    leader.flushed(4);
    leader.deliver(n(2), append_ok(1, 3, 4));
    assert_eq!(leader.process.members().to_string(), "n1 n2, learners n3");
    leader.deliver(n(3), append_ok(1, 3, 3));
    assert_eq!(
        leader.process.members().to_string(),
        "n1 n2, learners n3",
        "the lost disk has acknowledged that"
    );
    leader.deliver(n(3), append_ok(1, 3, 4));
    assert_eq!(leader.process.members().to_string(), "n1 n2 n3");

    // The same request arrives once more.
    leader.deliver(n(3), rejoin(RejoinStage::Removal, 1));
    leader.flushed(5);
    leader.deliver(n(2), append_ok(1, 4, 6));
    assert_eq!(leader.process.members().to_string(), "n1 n2 n3");
}

#[test]
fn wiped_server_without_a_leader_asks_each_other_server() {
    let (mut server, _) = TestNode::<Server>::boot_wiped(n(1), 4, options());
    for next in [3, 4, 2] {
        let output = server.fire(Timer::Retry);
        let asked: Vec<_> = output.messages().map(|(to, _)| to).collect();
        assert_eq!(asked, [n(next)]);
    }
}

#[test]
fn removal_of_a_wiped_server_replaces_a_pending_change() {
    let mut leader = settled_leader_with(
        4,
        Options {
            initial_voters: 3,
            ..options()
        },
    );
    let all = AdminRequest::ChangeVoters((1..=4).map(n).collect());
    leader.deliver(c(1), admin_request(1, all));
    leader.flushed(3);
    leader.deliver(n(2), append_ok(1, 2, 2));
    assert_eq!(
        leader.process.members().to_string(),
        "n1 n2 n3, learners n4"
    );
    leader.deliver(n(3), rejoin(RejoinStage::Removal, 2));
    // The learner of the replaced change goes first.
    assert_eq!(leader.process.members().to_string(), "n1 n2 n3");
    leader.flushed(4);
    leader.deliver(n(2), append_ok(1, 3, 3));
    assert_eq!(leader.process.members().to_string(), "n1 n2");
}
