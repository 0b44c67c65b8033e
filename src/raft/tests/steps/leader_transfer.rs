//! Leadership transfer.

use super::*;

fn transfer_to_n3() -> Message {
    admin_request(1, AdminRequest::TransferLeadership(n(3)))
}

#[test]
fn leader_transfers_leadership_once_target_has_whole_log() {
    let mut leader = settled_leader(3);
    leader.deliver(c(1), request(1, put(7, 70)));
    leader.deliver(c(2), transfer_to_n3()).assert_effects(
        "note transfers leadership to n3
         arm Transfer within 300ms",
    );
    leader.deliver(c(1), request(2, put(7, 71))).assert_effects(
        "note redirects c1
         send c1 past flush: redirect 2 to n3",
    );
    leader
        .deliver(n(3), append_ok(1, 2, 1))
        .assert_effects("send n3 past flush: timeout_now term 1");
    let output = leader.deliver(n(3), request_vote(2, at(2, 1)));
    output.assert_effects("note ignores a candidate: n3, term 2");
    let sent = Message::RequestVote {
        term: Term(2),
        last: at(2, 1),
        transfer: true,
    };
    assert_eq!(leader.deliver(n(3), sent).answer(), vote(2, true));
}

#[test]
fn transfer_is_done_only_if_its_target_leads_next() {
    for (successor, is_done) in [(n(3), true), (n(2), false)] {
        let mut leader = settled_leader(3);
        leader.deliver(c(2), transfer_to_n3());
        let output = leader.deliver(successor, append(2, at(1, 1), &[], 1));
        let (_, response) = output.messages().find(|(to, _)| *to == c(2)).unwrap();
        assert_eq!(*response == admin_done(1, 1), is_done, "{output}");
    }
}

#[test]
fn leader_accepts_writes_after_failed_transfer() {
    let mut leader = settled_leader(3);
    leader.deliver(c(2), transfer_to_n3());
    leader.fire(Timer::Transfer).assert_effects(
        "note transfer failed, n3 did not take over
         send c2 past flush: admin_response 1: refused: the target did not take over in time, commit 1@1",
    );
    let output = leader.deliver(c(1), request(1, put(7, 70)));
    assert!(
        output.to_string().starts_with("write entries from 2"),
        "{output}"
    );
}

/// hashicorp/raft, issue 696: a flag that outlived the term made the next one refuse every client.
#[test]
fn reelected_leader_has_no_transfer_target() {
    let mut leader = settled_leader(3);
    leader.deliver(c(2), transfer_to_n3());
    leader.deliver(n(2), append(2, at(1, 1), &[], 1));
    leader.fire(Timer::Election);
    leader.flushed(4);
    leader.deliver(n(2), vote(3, true));
    assert_eq!(leader.role(), "leader");
    let output = leader.deliver(c(1), request(1, put(7, 70)));
    assert!(
        output.to_string().starts_with("write entries from 3"),
        "{output}"
    );
}

#[test]
fn transfer_target_campaigns_at_once_if_term_is_current() {
    let mut follower = server(3, 1, &[1]);
    let now = |term| Message::TimeoutNow { term: Term(term) };
    follower.deliver(n(2), append(1, at(1, 1), &[], 1));
    follower.deliver(n(2), now(0)).assert_effects("");
    follower.deliver(n(2), now(1)).assert_effects(
        "note campaigns, term 2
         arm Election within 150ms..300ms
         write term 2, vote for n1
         flush
         send n2: request_vote term 2, log ends 1@1, leadership transfer
         send n3: request_vote term 2, log ends 1@1, leadership transfer",
    );
}

#[test]
fn quitting_leader_transfers_leadership_first() {
    let mut leader = settled_leader(3);
    leader.step(Input::Quit).assert_effects(
        "note transfers leadership to n3
         arm Transfer within 300ms
         send n3 past flush: timeout_now term 1",
    );
    leader.step(Input::Quit).assert_effects("");
    let stay = admin_request(1, AdminRequest::TransferLeadership(n(1)));
    leader.deliver(c(1), stay).assert_effects("");
    leader.fire(Timer::Transfer).assert_effects(
        "note transfer failed, n3 did not take over
         stop: was asked to quit",
    );
    settled_leader(1)
        .step(Input::Quit)
        .assert_effects("stop: was asked to quit");
}

#[test]
fn leader_ignores_request_that_its_operator_has_superseded() {
    let mut leader = settled_leader(3);
    let stay = admin_request(2, AdminRequest::TransferLeadership(n(1)));
    assert_eq!(leader.deliver(c(2), stay).answer(), admin_done(2, 1));
    leader.deliver(c(2), transfer_to_n3()).assert_effects("");
}
