//! Membership changes at the leader.

use std::collections::BTreeSet;

use netsplit::{Config, OpArgs};

use super::super::super::request::{self, AdminError};
use super::*;

fn change_voters(seq: u64, voters: &[u32]) -> Message {
    admin_request(seq, AdminRequest::ChangeVoters(set(voters)))
}

/// `n1`, leader of `n1 n2 n3` in term 1. `n4` is no member yet.
fn leader_of_three(options: Options) -> TestNode<Server> {
    let options = Options {
        initial_voters: 3,
        ..options
    };
    let (server, _) = TestNode::boot(n(1), 4, options, &[]);
    let mut leader = elect(server, 3, 1);
    leader.flushed(2);
    leader.deliver(n(2), append_ok(1, 1, 1));
    leader.deliver(n(3), append_ok(1, 1, 1));
    leader
}

/// That leader after it has flushed the joint membership of a change to these voters.
fn joint_leader(voters: &[u32]) -> TestNode<Server> {
    let mut leader = leader_of_three(plain());
    leader.deliver(c(1), change_voters(1, voters));
    leader.flushed(3);
    for follower in [2, 3, 4] {
        leader.deliver(n(follower), append_ok(1, 2, 2));
    }
    leader.flushed(4);
    leader
}

fn members(server: &TestNode<Server>) -> String {
    server.process.members().to_string()
}

#[test]
fn new_member_is_learner_before_joint_change() {
    let mut leader = leader_of_three(plain());
    leader.deliver(c(1), change_voters(1, &[1, 2, 4]));
    assert_eq!(members(&leader), "n1 n2 n3, learners n4");
    leader.flushed(3);
    leader.deliver(n(2), append_ok(1, 2, 2));
    leader.deliver(n(3), append_ok(1, 2, 2));
    assert_eq!(
        members(&leader),
        "n1 n2 n3, learners n4",
        "n4 has not caught up yet"
    );
    leader.deliver(n(4), append_ok(1, 2, 2));
    assert_eq!(members(&leader), "n1 n2 n4 joint with n1 n2 n3");
    leader.flushed(4);
    leader.deliver(n(4), append_ok(1, 3, 2));
    assert_eq!(
        leader.commit(),
        2,
        "only n1 of the old voters has the entry"
    );
    leader.deliver(n(2), append_ok(1, 3, 2));
    assert_eq!((leader.commit(), members(&leader)), (3, "n1 n2 n4".into()));
    leader.flushed(5);
    let output = leader.deliver(n(2), append_ok(1, 4, 2));
    assert!(
        output
            .messages()
            .any(|sent| sent == (c(1), &admin_done(1, 4))),
        "{output}"
    );
}

#[test]
fn leader_changes_one_voter_at_a_time_without_joint_consensus() {
    let mut leader = leader_of_three(Options {
        joint_consensus: false,
        ..plain()
    });
    leader.deliver(c(1), change_voters(1, &[1, 2, 4]));
    leader.flushed(3);
    for follower in [2, 3, 4] {
        leader.deliver(n(follower), append_ok(1, 2, 2));
    }
    assert_eq!(members(&leader), "n1 n2 n3 n4");
    leader.flushed(4);
    leader.deliver(n(2), append_ok(1, 3, 2));
    assert_eq!(
        members(&leader),
        "n1 n2 n3 n4",
        "two of four are not a majority"
    );
    leader.deliver(n(4), append_ok(1, 3, 2));
    assert_eq!(members(&leader), "n1 n2 n4");
}

/// Ongaro, raft-dev, 10 July 2015: a new leader does not know yet which entries are committed.
#[test]
fn leader_changes_members_after_first_commit_of_its_term() {
    for (conf_change_after_own_commit, changes) in [(true, "n1 n2 n3"), (false, "n1 n2")] {
        let options = Options {
            initial_voters: 2,
            joint_consensus: false,
            conf_change_after_own_commit,
            ..plain()
        };
        let disk = [
            Ok(Record::Base(at(0, 0), Members::of([n(1), n(2), n(3)]))),
            Ok(record(1, &[1])),
        ];
        let (server, _) = TestNode::boot(n(1), 3, options, &disk);
        let mut leader = elect(server, 3, 1);
        leader.deliver(n(2), append_ok(1, 1, 1));
        leader.deliver(c(1), change_voters(1, &[1, 2]));
        leader.deliver(n(2), append_ok(1, 1, 2));
        assert_eq!(members(&leader), changes);
        leader.flushed(2);
        leader.deliver(n(2), append_ok(1, 2, 2));
        assert_eq!(members(&leader), "n1 n2");
    }
}

#[test]
fn new_leader_completes_joint_change_of_predecessor() {
    let mut leader = joint_leader(&[1, 2, 4]);
    assert_eq!(members(&leader), "n1 n2 n4 joint with n1 n2 n3");
    leader.deliver(n(3), append(2, at(3, 1), &[], 2));
    leader.fire(Timer::Election);
    leader.flushed(99);
    leader.deliver(n(2), vote(3, true));
    assert_eq!(members(&leader), "n1 n2 n4 joint with n1 n2 n3");
    leader.flushed(99);
    leader.deliver(n(2), append_ok(3, 4, 1));
    assert_eq!(members(&leader), "n1 n2 n4");
}

/// Over many random requests, every server is a target of a transfer, and every valid set of voters occurs.
#[test]
fn random_admin_requests_cover_all_leaders_and_voter_sets() {
    let options = Options {
        initial_voters: 3,
        ..plain()
    };
    let config = Config {
        servers: (1..=5).map(n).collect(),
        options,
    };
    let count = |of: fn(&Config<Raft>, OpArgs) -> request::Request| {
        let args = |name| OpArgs {
            key: Key(7),
            value: Value { name, bytes: 8 },
            known: None,
        };
        let requests = (0..1000).map(|name| of(&config, args(name)).to_string());
        requests.collect::<BTreeSet<String>>().len()
    };
    assert_eq!(count(request::some_leader), 5);
    assert_eq!(count(request::some_voters), 16, "of five, three or more");
}

#[test]
fn leader_refuses_invalid_admin_requests() {
    let mut leader = leader_of_three(plain());
    let refused = |seq, error| Message::AdminResponse {
        life: Incarnation(0),
        seq,
        committed: at(1, 1),
        error: Some(error),
    };
    let few = leader.deliver(c(1), change_voters(1, &[1, 2])).answer();
    assert_eq!(few, refused(1, AdminError::VoterCount));
    let outsider = leader
        .deliver(
            c(1),
            admin_request(2, AdminRequest::TransferLeadership(n(4))),
        )
        .answer();
    assert_eq!(outsider, refused(2, AdminError::NotAVoter));
    let as_it_is = leader.deliver(c(1), change_voters(3, &[1, 2, 3]));
    assert!(
        as_it_is
            .messages()
            .any(|sent| sent == (c(1), &admin_done(3, 1)))
    );
    let itself = leader
        .deliver(
            c(1),
            admin_request(4, AdminRequest::TransferLeadership(n(1))),
        )
        .answer();
    assert_eq!(itself, admin_done(4, 1));
}

/// `n1`, leader of term 1, which has appended the membership `n2 n3 n4`. No other server has that entry yet.
fn removed_leader() -> TestNode<Server> {
    let mut leader = joint_leader(&[2, 3, 4]);
    leader.deliver(n(2), append_ok(1, 3, 2));
    leader.deliver(n(3), append_ok(1, 3, 2));
    assert_eq!(members(&leader), "n2 n3 n4");
    leader.flushed(5);
    leader
}

#[test]
fn removed_leader_steps_down_and_has_voter_campaign() {
    let mut leader = removed_leader();
    // Its own copy does not count, since it is not a voter of the new membership.
    leader.deliver(n(2), append_ok(1, 4, 2));
    assert_eq!(leader.commit(), 3);
    leader.deliver(n(3), append_ok(1, 4, 2)).assert_effects(
        "note commits members: n2 n3 n4
         send c1 past flush: admin_response 1: done, commit 4@1
         note steps down after removal, term 1
         send n3 past flush: timeout_now term 1
         disarm Heartbeat
         disarm CheckQuorum
         arm Election within 150ms..300ms",
    );
}

#[test]
fn removed_voter_campaigns_until_removal_is_committed() {
    let mut uncommitted = removed_leader();
    uncommitted.deliver(n(2), vote(2, false));
    assert_eq!(uncommitted.role(), "follower");
    uncommitted.fire(Timer::Election);
    assert_eq!(uncommitted.role(), "candidate");

    let mut committed = removed_leader();
    committed.deliver(n(2), append_ok(1, 4, 2));
    committed.deliver(n(3), append_ok(1, 4, 2));
    assert_eq!(committed.role(), "follower");
    committed.fire(Timer::Election);
    assert_eq!(committed.role(), "follower");
}

#[test]
fn learner_campaigns_only_after_it_has_refused_a_candidate_with_a_shorter_log() {
    for (last, role) in [(at(0, 0), "candidate"), (at(1, 1), "follower")] {
        let members = Members {
            learners: set(&[1]),
            ..Members::of([n(2), n(3)])
        };
        let command = Command::ConfChange(members);
        let mut append = append(1, at(0, 0), &[], 1);
        if let Message::Append { entries, .. } = &mut append {
            *entries = [Entry {
                term: Term(1),
                command,
            }]
            .into_iter()
            .collect();
        }
        let mut learner = server(3, 1, &[]);
        learner.deliver(n(2), append);
        learner.set_time(plain().election.max).fire(Timer::Election);
        assert_eq!(learner.role(), "follower");
        learner.deliver(n(3), request_vote(2, last));
        learner.fire(Timer::Election);
        assert_eq!(learner.role(), role);
    }
}
