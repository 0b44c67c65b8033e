//! Candidate.

use super::*;

#[test]
fn candidate_flushes_own_vote_before_requesting_votes() {
    let mut candidate = server(3, 1, &[1, 1]);
    candidate.fire(Timer::Election).assert_effects(
        "note campaigns, term 2
         arm Election within 150ms..300ms
         write term 2, vote for n1
         flush
         send n2: request_vote term 2, log ends 2@1
         send n3: request_vote term 2, log ends 2@1",
    );
}

#[test]
fn candidate_without_responses_campaigns_in_next_term() {
    let mut candidate = server(2, 1, &[]);
    candidate.fire(Timer::Election);
    candidate.fire(Timer::Election).assert_effects(
        "note campaigns, term 3
         arm Election within 150ms..300ms
         write term 3, vote for n1
         flush
         send n2: request_vote term 3, log ends 0@0",
    );
    candidate.flushed(1).assert_effects("");
    candidate.deliver(n(2), vote(2, true)).assert_effects("");
    candidate.flushed(2).assert_effects("");
    assert_eq!(candidate.role(), "candidate");
}

#[test]
fn candidate_counts_own_vote_after_flush() {
    let mut candidate = server(3, 0, &[]);
    candidate.fire(Timer::Election);
    candidate.deliver(n(2), vote(1, true)).assert_effects("");
    candidate.flushed(1).assert_effects(
        "note becomes leader, term 1
         disarm Election
         arm Heartbeat within 50ms
         arm CheckQuorum within 300ms
         write entries from 1: no-op of term 1
         flush
         send n2 past flush: append term 1, after 0@0: no-op, commit 0, round 1
         send n3 past flush: append term 1, after 0@0: no-op, commit 0, round 1",
    );
}

#[test]
fn duplicate_vote_counts_once() {
    let mut candidate = server(5, 0, &[]);
    candidate.fire(Timer::Election);
    candidate.flushed(1);
    candidate.deliver(n(2), vote(1, true)).assert_effects("");
    candidate.deliver(n(2), vote(1, true)).assert_effects("");
    for refusal in [n(3), n(3), n(4), n(4)] {
        candidate
            .deliver(refusal, vote(1, false))
            .assert_effects("");
    }
    candidate
        .deliver(n(5), vote(1, false))
        .assert_effects("note loses the election, term 1");
}

/// etcd-io/raft, TestSelfVoteAfterLostElection.
#[test]
fn candidate_follows_leader_of_same_term() {
    let mut candidate = server(3, 0, &[]);
    candidate.fire(Timer::Election);
    candidate
        .deliver(n(2), append(1, at(0, 0), &[], 0))
        .assert_effects(
            "arm Election within 150ms..300ms
         send n2: append_ok term 1, matched 0, round 1",
        );
    candidate.deliver(n(3), vote(1, true)).assert_effects("");
    candidate.flushed(1).assert_effects("");
    assert_eq!(candidate.role(), "follower");
}

#[test]
fn candidate_persists_newer_term_of_refusal() {
    let mut candidate = server(3, 0, &[]);
    candidate.fire(Timer::Election);
    candidate.deliver(n(2), vote(5, false)).assert_effects(
        "write term 5, no vote
         flush",
    );
    assert_eq!(candidate.role(), "follower");
}

#[test]
fn candidate_ignores_refusal_of_voter_that_has_granted() {
    let mut candidate = server(3, 0, &[]);
    candidate.fire(Timer::Election);
    candidate.deliver(n(2), vote(1, true));
    candidate.deliver(n(2), vote(1, false)).assert_effects("");
    candidate.deliver(n(3), vote(1, false)).assert_effects("");
    candidate.flushed(1);
    assert_eq!(candidate.role(), "leader");
}

/// A membership is in force as soon as it is in the log (Raft paper, section 6).
#[test]
fn new_voter_campaigns_before_its_membership_is_committed() {
    let voters = |numbers: &[u32]| Entry {
        term: Term(1),
        command: Command::ConfChange(Members::of(numbers.iter().copied().map(n))),
    };
    let changes = Record::Entries {
        first: Index(1),
        entries: [voters(&[2, 3]), voters(&[1, 2, 3])].into_iter().collect(),
    };
    let disk = [Ok(hard_state(1, None)), Ok(changes)];
    let (mut server, _) = TestNode::<Server>::boot(n(1), 3, plain(), &disk);
    server.deliver(n(2), append(1, at(2, 1), &[], 1));
    server.fire(Timer::Election);
    assert_eq!((server.commit(), server.role()), (1, "candidate"));
}
