//! Pre-votes, and candidates that servers ignore while they hear a leader.

use netsplit::Span;

use super::*;

fn request_pre_vote(term: u64, last: Position) -> Message {
    let term = Term(term);
    Message::RequestPreVote { term, last }
}

fn pre_vote(term: u64, granted: bool) -> Message {
    let term = Term(term);
    Message::PreVote { term, granted }
}

/// `n1` of three servers, in term 2, with pre-vote enabled.
fn server_with_pre_vote() -> TestNode<Server> {
    let disk = [Ok(hard_state(2, None)), Ok(record(1, &[1, 2]))];
    let (server, _) = TestNode::boot(n(1), 3, Options::default(), &disk);
    server
}

#[test]
fn server_wins_pre_vote_before_it_enters_new_term() {
    let mut server = server_with_pre_vote();
    server.fire(Timer::Election).assert_effects(
        "arm Election within 150ms..300ms
         send n2: request_pre_vote term 3, log ends 2@2
         send n3: request_pre_vote term 3, log ends 2@2",
    );
    assert_eq!(server.process.durable.term, Term(2));
    server.deliver(n(2), pre_vote(3, true)).assert_effects(
        "note campaigns, term 3
         arm Election within 150ms..300ms
         write term 3, vote for n1
         flush
         send n2: request_vote term 3, log ends 2@2
         send n3: request_vote term 3, log ends 2@2",
    );
    // A late response in the pre-vote does not count as a vote.
    server.deliver(n(3), pre_vote(3, true)).assert_effects("");
    server.flushed(1).assert_effects("");
    assert_eq!(server.role(), "candidate");
}

#[test]
fn server_that_loses_pre_vote_keeps_its_term() {
    let mut server = server_with_pre_vote();
    server.fire(Timer::Election);
    server.deliver(n(2), pre_vote(2, false)).assert_effects("");
    server
        .deliver(n(3), pre_vote(2, false))
        .assert_effects("note loses pre-vote, term 3");
    assert_eq!(server.process.durable.term, Term(2));
}

/// Without the newer term, the server would request pre-votes for an old term for ever.
#[test]
fn refused_pre_vote_brings_newer_term() {
    let mut server = server_with_pre_vote();
    server.fire(Timer::Election);
    server.deliver(n(2), pre_vote(7, false)).assert_effects(
        "write term 7, no vote
         flush",
    );
    let output = server.fire(Timer::Election);
    assert!(output.to_string().contains("request_pre_vote term 8"));
}

/// etcd-io/raft, TestPreVoteFromAnyState.
#[test]
fn voter_state_is_unchanged_by_pre_vote() {
    let mut server = server_with_pre_vote();
    for candidate in [2, 3] {
        server
            .deliver(n(candidate), request_pre_vote(3, at(2, 2)))
            .assert_effects(&format!("send n{candidate}: pre_vote term 3 granted"));
    }
    server
        .deliver(n(2), request_pre_vote(3, at(1, 2)))
        .assert_effects("send n2: pre_vote term 2 refused");
    server
        .deliver(n(2), request_pre_vote(2, at(9, 2)))
        .assert_effects("send n2: pre_vote term 2 refused");
}

/// The shortest election timeout is 150 ms.
#[test]
fn follower_ignores_candidates_for_election_timeout_after_append() {
    for (millis, votes) in [(149, false), (150, true)] {
        let mut follower = server(3, 2, &[1]);
        follower.deliver(n(2), append(2, at(1, 1), &[], 0));
        follower.advance(Span::millis(millis));
        let response = follower
            .deliver(n(3), request_pre_vote(3, at(1, 1)))
            .answer();
        assert_eq!(response, pre_vote(if votes { 3 } else { 2 }, votes));
        let output = follower.deliver(n(3), request_vote(3, at(1, 1)));
        assert_eq!(output.messages().count() == 1, votes, "{output}");
    }
}

#[test]
fn follower_votes_at_once_in_leadership_transfer() {
    let mut follower = server(3, 2, &[1]);
    follower.deliver(n(2), append(2, at(1, 1), &[], 0));
    let request = Message::RequestVote {
        term: Term(3),
        last: at(1, 1),
        transfer: true,
    };
    assert_eq!(follower.deliver(n(3), request).answer(), vote(3, true));
}

#[test]
fn leader_ignores_candidate_but_not_newer_term_in_response() {
    let mut leader = settled_leader(3);
    leader
        .deliver(n(3), request_vote(2, at(9, 1)))
        .assert_effects("note ignores a candidate: n3, term 2");
    leader.deliver(n(3), append_rejected(2, 1, at(0, 0), 1));
    assert_eq!(leader.role(), "follower");
}

/// The leader that it heard before the restart may still hold a lease.
#[test]
fn restarted_server_ignores_candidates_if_leases_are_enabled() {
    for (lease_reads, responses) in [(false, 1), (true, 0)] {
        let options = Options {
            lease_reads,
            ..plain()
        };
        let (mut server, _) = TestNode::<Server>::boot(n(1), 3, options, &[]);
        let output = server.deliver(n(2), request_vote(1, at(0, 0)));
        assert_eq!(output.messages().count(), responses);
    }
}

#[test]
fn server_ignores_pre_vote_granted_for_earlier_term() {
    let mut server = server_with_pre_vote();
    server.fire(Timer::Election);
    server.deliver(n(2), pre_vote(2, true)).assert_effects("");
    server.deliver(n(2), pre_vote(3, true));
    assert_eq!(server.process.durable.term, Term(3));
}
