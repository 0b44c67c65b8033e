//! Contended keys: their detection, forwarding, and batches.

use netsplit::Span;
use netsplit_common::register::ChangeId;

use super::*;
use crate::Timer;

/// Length of a round with the default options.
const ROUND: Span = Span::millis(400);

fn forward(ballot: Ballot, requests: &[(u32, Request)]) -> Message {
    let first_of = |client| ChangeId {
        by: c(client),
        life: Incarnation(0),
        seq: 1,
    };
    let requests = requests.iter().map(|(by, it)| (first_of(*by), *it));
    Message::Forward {
        key: K,
        ballot,
        requests: requests.collect(),
    }
}

/// `n1` of three in its third ballot, 5/n1/0, for the puts of so many clients.
fn preempted_twice(clients: u32, options: Options) -> TestNode<Server> {
    let (mut server, _) = TestNode::<Server>::boot(n(1), 3, options, &[]);
    for client in 1..=clients {
        server.deliver(c(client), request(1, put(9)));
    }
    for count in [1, 3] {
        for from in [2, 3] {
            server.deliver(n(from), refused(own(count), ballot(count + 1, 2)));
        }
        server.fire(Timer::Register(K));
    }
    server
}

/// Lets `n2` overtake `n1` with this count, and returns whether `n1` gives way.
fn gives_way(server: &mut TestNode<Server>, count: u64) -> bool {
    server.deliver(n(2), prepare(ballot(count, 2)));
    server.process.register(K).is_idle()
}

/// `n1` of three, which knows that the key is contended and that `n2` is its last proposer.
fn forwarding() -> TestNode<Server> {
    let mut server = server(3);
    server.deliver(n(3), forward(ballot(4, 2), &[]));
    server
}

#[test]
fn server_forwards_its_queue_after_a_long_wait_through_three_ballots() {
    let mut server = preempted_twice(4, Options::default());
    assert!(!gives_way(server.advance(ROUND * 2), 6));
    let step = server.advance(ROUND).deliver(n(2), prepare(ballot(7, 2)));
    step.assert_effects(
        "write k7 promised 7/n2/0
         flush
         send n2: k7 promise 7/n2/0, accepted 0: nothing @0
         disarm Register(Key(7))
         send n2 past flush: k7 forward to 7/n2/0: c1/0/1 c2/0/1 c3/0/1 c4/0/1",
    );
}

#[test]
fn server_with_few_clients_backs_off_for_one_more_round() {
    let mut server = preempted_twice(3, Options::default());
    assert!(!gives_way(server.advance(ROUND * 3), 6));
    assert!(gives_way(server.advance(ROUND), 7));
}

#[test]
fn long_wait_with_one_ballot_is_no_contention() {
    assert!(!gives_way(preparing().advance(ROUND * 10), 6));
}

#[test]
fn server_without_the_option_keeps_its_queue() {
    let options = Options {
        forwarding: false,
        ..Options::default()
    };
    let mut server = preempted_twice(4, options);
    assert!(!gives_way(server.advance(ROUND * 10), 6));
}

#[test]
fn last_proposer_decides_forwarded_requests_with_one_ballot() {
    let mut server = server(3);
    let requests = [(1, put(8)), (2, cas(Some(8), 9)), (3, cas(Some(8), 5))];
    server.deliver(n(2), forward(own(1), &requests));
    server.deliver(c(4), request(1, get()));
    server.deliver(n(2), promise(own(1), Ballot::ZERO, &empty()));
    server.deliver(n(2), accepted(own(1))).assert_effects(
        "disarm Register(Key(7))
         send c1: response 1: written @1
         send c2: response 1: written @2
         send c3: response 1: found v9 @2
         send c4: response 1: found v9 @2",
    );
}

#[test]
fn batch_of_reads_does_not_skip_phase_2() {
    let mut server = server(3);
    server.deliver(n(2), forward(own(1), &[(1, get()), (2, get())]));
    let step = server.deliver(n(2), promise(own(1), Ballot::ZERO, &empty()));
    step.assert_effects(
        "send n2: k7 accept 1/n1/0: nothing @0
         send n3: k7 accept 1/n1/0: nothing @0
         write k7 accepted 1/n1/0: nothing @0
         flush
         arm Register(Key(7)) within 100ms..200ms",
    );
}

#[test]
fn request_during_phase_2_waits_for_the_next_ballot() {
    let mut server = server(3);
    server.deliver(n(2), forward(own(1), &[(1, put(8)), (2, put(9))]));
    server.deliver(n(2), promise(own(1), Ballot::ZERO, &empty()));
    server.deliver(c(3), request(1, get()));
    server.deliver(n(2), accepted(own(1)));
    let register = server.process.register(K);
    let waiting: Vec<NodeId> = register.pending().map(|it| it.id.by).collect();
    assert_eq!((waiting, register.own_ballot()), (vec![c(3)], Some(own(2))));
}

#[test]
fn server_proposes_when_the_last_proposer_only_repeats_itself() {
    let mut server = forwarding();
    server
        .deliver(c(1), request(1, put(9)))
        .assert_effects("send n2 past flush: k7 forward to 4/n2/0: c1/0/1");
    server.advance(ROUND).deliver(n(2), prepare(ballot(4, 2)));
    server.deliver(c(2), request(1, put(9)));
    assert_eq!(server.process.register(K).own_ballot(), Some(own(5)));
}

#[test]
fn server_proposes_a_request_that_it_has_forwarded_in_vain() {
    let mut server = forwarding();
    for count in 5..8 {
        server.deliver(c(1), request(1, put(9)));
        assert!(gives_way(server.advance(ROUND), count));
    }
    server.deliver(c(1), request(1, put(9)));
    assert!(!gives_way(&mut server, 9));
}

#[test]
fn contention_ends_when_the_key_is_idle() {
    let mut server = forwarding();
    server.advance(ROUND * 5).deliver(c(1), request(1, put(9)));
    assert!(!gives_way(&mut server, 6));
}
