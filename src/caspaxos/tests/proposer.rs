//! Steps of a proposer.

use super::super::Timer;
use super::*;

#[test]
fn proposer_answers_change_after_two_rounds_and_own_flush() {
    let mut server = server(3);
    server.deliver(c(1), request(1, put(9))).assert_effects(
        "send n2 past flush: k7 prepare 1/n1/0
         send n3 past flush: k7 prepare 1/n1/0
         write k7 promised 1/n1/0
         flush
         arm Register(Key(7)) within 100ms..200ms",
    );
    let promised = promise(own(1), Ballot::ZERO, &empty());
    server.deliver(n(2), promised).assert_effects(
        "send n2: k7 accept 1/n1/0: v9 @1
         send n3: k7 accept 1/n1/0: v9 @1
         write k7 accepted 1/n1/0: v9 @1
         flush
         arm Register(Key(7)) within 100ms..200ms",
    );
    server.deliver(n(3), accepted(own(1))).assert_effects(
        "disarm Register(Key(7))
         send c1: response 1: written @1",
    );
    assert!(server.process.registers[&K].is_idle());
}

#[test]
fn proposer_applies_change_to_state_with_highest_ballot() {
    let mut server = server(5);
    server.deliver(c(1), request(1, put(9)));
    server.deliver(n(2), promise(own(1), ballot(0, 4), &held(3, 4)));
    let output = server.deliver(n(3), promise(own(1), ballot(0, 3), &held(8, 3)));
    let (_, message) = output.messages().next().unwrap();
    assert_eq!(*message, accept(own(1), &made(4, 9, 1)));
}

#[test]
fn proposer_counts_each_promise_once_and_for_its_ballot_only() {
    let mut server = server(5);
    server.deliver(c(1), request(1, put(9)));
    let promised = promise(own(1), Ballot::ZERO, &empty());
    server.deliver(n(2), promised.clone()).assert_effects("");
    server.deliver(n(2), promised.clone()).assert_effects("");
    let other = promise(own(2), Ballot::ZERO, &empty());
    server.deliver(n(3), other).assert_effects("");
    assert_eq!(server.deliver(n(4), promised).messages().count(), 4);
}

#[test]
fn proposer_counts_each_acceptance_once_and_for_its_ballot_only() {
    let mut server = server(5);
    server.deliver(c(1), request(1, put(9)));
    for other in [2, 3] {
        server.deliver(n(other), promise(own(1), Ballot::ZERO, &empty()));
    }
    server.deliver(n(2), accepted(own(1))).assert_effects("");
    server.deliver(n(2), accepted(own(1))).assert_effects("");
    server.deliver(n(3), accepted(own(2))).assert_effects("");
    assert_eq!(
        server.deliver(n(5), accepted(own(1))).answer(),
        response(1, written(1))
    );
}

#[test]
fn register_ignores_messages_of_non_members() {
    let mut server = preparing();
    let promised = promise(own(1), Ballot::ZERO, &empty());
    server.deliver(n(4), promised).assert_effects("");
    server
        .deliver(n(4), prepare(ballot(9, 4)))
        .assert_effects("");
    assert_eq!(server.process.registers[&K].promised(), own(1));
}

#[test]
fn read_of_unanimously_accepted_state_takes_one_round() {
    let disk = [Ok(accepted_record(ballot(4, 3), &held(2, 5)))];
    let mut server = server_with(3, &disk);
    server.deliver(c(1), request(1, get())).assert_effects(
        "send n2 past flush: k7 prepare 5/n1/0
         send n3 past flush: k7 prepare 5/n1/0
         write k7 promised 5/n1/0
         flush
         arm Register(Key(7)) within 100ms..200ms",
    );
    let promised = promise(own(5), ballot(4, 3), &held(2, 5));
    server.deliver(n(2), promised).assert_effects(
        "disarm Register(Key(7))
         send c1: response 1: found v5 @2",
    );
}

#[test]
fn read_proposes_state_that_may_not_be_chosen_again() {
    let disk = [Ok(accepted_record(ballot(4, 3), &held(2, 5)))];
    let mut server = server_with(3, &disk);
    server.deliver(c(1), request(1, get()));
    let promised = promise(own(5), ballot(3, 2), &held(1, 4));
    server.deliver(n(2), promised).assert_effects(
        "note completes another's proposal, k7 4/n3/0 with 5/n1/0
         send n2: k7 accept 5/n1/0: v5 @2
         send n3: k7 accept 5/n1/0: v5 @2
         write k7 accepted 5/n1/0: v5 @2
         flush
         arm Register(Key(7)) within 100ms..200ms",
    );
    assert_eq!(
        server.deliver(n(3), accepted(own(5))).answer(),
        response(1, Response::Found(Some(value(5)), Revision(2)))
    );
}

#[test]
fn retry_of_change_made_by_another_server_is_not_applied_again() {
    let mut server = server(3);
    server.deliver(c(1), request(1, put(9)));
    let promised = promise(own(1), ballot(0, 2), &made(1, 9, 1));
    server.deliver(n(2), promised).assert_effects(
        "note already decided, k7 c1/0/1
         note completes another's proposal, k7 0/n2/0 with 1/n1/0
         send n2: k7 accept 1/n1/0: v9 @1
         send n3: k7 accept 1/n1/0: v9 @1
         write k7 accepted 1/n1/0: v9 @1
         flush
         arm Register(Key(7)) within 100ms..200ms",
    );
    assert_eq!(
        server.deliver(n(2), accepted(own(1))).answer(),
        response(1, written(1))
    );
}

#[test]
fn failed_cas_returns_present_value() {
    let mut server = server(3);
    server.deliver(c(1), request(1, cas(Some(4), 9)));
    let promised = promise(own(1), ballot(0, 2), &held(2, 5));
    server.deliver(n(2), promised);
    assert_eq!(
        server.deliver(n(2), accepted(own(1))).answer(),
        response(1, Response::Found(Some(value(5)), Revision(2)))
    );
}

#[test]
fn superseded_change_gets_no_response() {
    let mut server = preparing();
    let promised = promise(own(1), ballot(0, 2), &made(5, 8, 2));
    server.deliver(n(2), promised);
    server
        .deliver(n(2), accepted(own(1)))
        .assert_effects("disarm Register(Key(7))");
    assert!(server.process.registers[&K].is_idle());
}

#[test]
fn proposer_starts_next_change_after_answering_the_first() {
    let mut server = accepting();
    server.deliver(c(2), request(1, get())).assert_effects("");
    server.deliver(n(2), accepted(own(1))).assert_effects(
        "disarm Register(Key(7))
         send n2 past flush: k7 prepare 2/n1/0
         send n3 past flush: k7 prepare 2/n1/0
         write k7 promised 2/n1/0
         flush
         arm Register(Key(7)) within 100ms..200ms
         send c1: response 1: written @1",
    );
}

#[test]
fn proposer_ignores_duplicate_of_pending_change() {
    let mut server = preparing();
    server.deliver(c(1), request(1, put(9))).assert_effects("");
    server.deliver(c(2), request(1, put(8))).assert_effects("");
    server.deliver(c(2), request(1, put(8))).assert_effects("");
    assert_eq!(server.process.registers[&K].proposer.queue.len(), 1);
}

#[test]
fn newer_request_of_client_removes_only_its_older_ones_from_queue() {
    let mut server = preparing();
    server.deliver(c(3), request(1, get()));
    for seq in 1..=5 {
        server
            .deliver(c(2), request(seq, put(8)))
            .assert_effects("");
    }
    let waiting = &server.process.registers[&K].proposer.queue;
    let asked = waiting.iter().map(|asked| (asked.id.by, asked.id.seq));
    assert_eq!(asked.collect::<Vec<_>>(), [(c(3), 1), (c(2), 5)]);
}

#[test]
fn proposer_resends_with_same_ballot_after_timeout() {
    let mut server = preparing();
    server.fire(Timer::Register(K)).assert_effects(
        "note resends request, k7 1/n1/0
         send n2 past flush: k7 prepare 1/n1/0
         send n3 past flush: k7 prepare 1/n1/0
         arm Register(Key(7)) within 100ms..200ms",
    );
    let mut server = accepting();
    server.fire(Timer::Register(K)).assert_effects(
        "note resends request, k7 1/n1/0
         send n2: k7 accept 1/n1/0: v9 @1
         send n3: k7 accept 1/n1/0: v9 @1
         arm Register(Key(7)) within 100ms..200ms",
    );
}

#[test]
fn proposer_waits_after_single_refusal_and_retries_with_higher_ballot() {
    let mut server = preparing();
    server
        .deliver(n(2), refused(own(1), ballot(6, 3)))
        .assert_effects("");
    server.fire(Timer::Register(K)).assert_effects(
        "send n2 past flush: k7 prepare 7/n1/0
         send n3 past flush: k7 prepare 7/n1/0
         write k7 promised 7/n1/0
         flush
         arm Register(Key(7)) within 100ms..200ms",
    );
}

#[test]
fn preempted_proposer_doubles_backoff_and_raises_ballot() {
    let mut server = preparing();
    let mut count = 1;
    for within in ["50ms", "100ms", "200ms", "400ms", "800ms", "800ms"] {
        let higher = ballot(count + 5, 3);
        server
            .deliver(n(2), refused(own(count), higher))
            .assert_effects("");
        server
            .deliver(n(2), refused(own(count), higher))
            .assert_effects("");
        server
            .deliver(n(3), refused(own(count), higher))
            .assert_effects(&format!(
                "note preempted, k7 {count}/n1/0
             arm Register(Key(7)) within 5ms..{within}"
            ));
        server
            .deliver(n(3), refused(own(count), higher))
            .assert_effects("");
        let promised = promise(own(count), Ballot::ZERO, &empty());
        server.deliver(n(2), promised).assert_effects("");
        server.fire(Timer::Register(K));
        count += 6;
        assert_eq!(server.process.registers[&K].promised(), own(count));
    }
}

#[test]
fn proposer_does_not_count_itself_after_higher_promise() {
    let mut server = preparing();
    server.deliver(n(3), prepare(ballot(2, 3)));
    let promised = promise(own(1), Ballot::ZERO, &empty());
    server.deliver(n(2), promised).assert_effects(
        "send n2: k7 accept 1/n1/0: v9 @1
         send n3: k7 accept 1/n1/0: v9 @1
         arm Register(Key(7)) within 100ms..200ms",
    );
    server.deliver(n(2), accepted(own(1))).assert_effects("");
    assert_eq!(
        server.deliver(n(3), accepted(own(1))).answer(),
        response(1, written(1))
    );
}

#[test]
fn single_server_decides_without_messages() {
    let mut server = server(1);
    server.deliver(c(1), request(1, put(9))).assert_effects(
        "write k7 promised 1/n1/0
         flush
         write k7 accepted 1/n1/0: v9 @1
         flush
         send c1: response 1: written @1",
    );
    server.deliver(c(1), request(2, get())).assert_effects(
        "write k7 promised 2/n1/0
         flush
         send c1: response 2: found v9 @1",
    );
}

#[test]
fn keys_are_proposed_independently() {
    let mut server = preparing();
    let output = server.deliver(c(2), request(1, Request::Get(Key(8))));
    assert_eq!(output.messages().count(), 2);
}

#[test]
fn server_is_a_proposer_until_its_change_is_chosen() {
    let role = |server: &TestNode<Server>| Some(netsplit::Process::role(&server.process)?.name);
    let mut server = accepting();
    assert_eq!(role(&server), Some("proposer"));
    server.deliver(n(2), accepted(own(1)));
    assert_eq!(role(&server), None);
    assert_eq!(server.process.answered.0, 1);
}
