//! Steps of a coordinator and of the other servers while the acceptors change.

use netsplit::process::{Input, Outcome, Size};
use netsplit::{OpId, Span};
use netsplit_common::membership::{Members, ServerSet};

use super::super::configuration::Configuration;
use super::super::request::{ChangeError, Response as AnyResponse, acceptors};
use super::super::{Client, Timer};
use super::*;

/// Configuration with these acceptors, and the old ones during a change.
pub(super) fn configuration(epoch: u64, acceptors: &[u32], old: &[u32]) -> Arc<Configuration> {
    let acceptors = Members {
        outgoing: set(old),
        ..Members::of(acceptors.iter().copied().map(n))
    };
    let epoch = Version(epoch);
    Arc::new(Configuration { epoch, acceptors })
}

fn set(servers: &[u32]) -> ServerSet {
    servers.iter().copied().map(n).collect()
}

/// A server of four, of which the first three are acceptors.
pub(super) fn server_of_four(me: u32, disk: &[Result<Record, Damage>]) -> TestNode<Server> {
    let options = Options {
        initial_acceptors: 3,
        ..Options::default()
    };
    TestNode::boot(n(me), 4, options, disk).0
}

fn admin_request(seq: u64, acceptors: &[u32]) -> Message {
    Message::AdminRequest {
        life: Incarnation(0),
        seq,
        acceptors: set(acceptors),
    }
}

fn admin_response(seq: u64, error: Option<ChangeError>) -> Message {
    let life = Incarnation(0);
    Message::AdminResponse { life, seq, error }
}

pub(super) fn confirmed(
    configuration: Option<&Arc<Configuration>>,
    seq: u64,
    keys: &[Key],
) -> Message {
    Message::Confirmed {
        configuration: configuration.cloned(),
        seq,
        keys: keys.to_vec(),
    }
}

/// Message of the configuration register.
fn of_register(
    configuration: Option<&Arc<Configuration>>,
    message: register::Message<Members>,
) -> Message {
    Message::ConfigurationRegister(configuration.cloned(), message)
}

/// Lets `n2` grant the proposal of the configuration register with this ballot, both phases.
fn grant(
    server: &mut TestNode<Server>,
    configuration: Option<&Arc<Configuration>>,
    ballot: Ballot,
) -> String {
    let held = server.process.change.register.as_ref().unwrap().accepted();
    let promise = register::Message::Promise {
        ballot,
        accepted: Ballot::ZERO,
        held: Arc::new(held.clone()),
    };
    server.deliver(n(2), of_register(configuration, promise));
    let accepted = register::Message::Accepted { ballot };
    let output = server.deliver(n(2), of_register(configuration, accepted));
    output.to_string()
}

#[test]
fn proposer_that_is_no_acceptor_needs_no_disk() {
    let mut server = server_of_four(4, &[]);
    server.deliver(c(1), request(1, put(9))).assert_effects(
        "send n1 past flush: k7 prepare 1/n4/0
         send n2 past flush: k7 prepare 1/n4/0
         send n3 past flush: k7 prepare 1/n4/0
         arm Register(Key(7)) within 100ms..200ms",
    );
    let promised = promise(ballot(1, 4), ballot(0, 2), &held(2, 5));
    server.deliver(n(1), promised.clone()).assert_effects("");
    server.deliver(n(2), promised).assert_effects(
        "send n1: k7 accept 1/n4/0: v9 @3
         send n2: k7 accept 1/n4/0: v9 @3
         send n3: k7 accept 1/n4/0: v9 @3
         arm Register(Key(7)) within 100ms..200ms",
    );
    let accepted = accepted(ballot(1, 4));
    server.deliver(n(1), accepted.clone()).assert_effects("");
    let response = response(1, written(3));
    assert_eq!(server.deliver(n(3), accepted).answer(), response);
    let output = server.deliver(c(1), request(2, put(9)));
    assert!(output.to_string().contains("prepare 2/n4/0"), "{output}");
}

#[test]
fn proposer_that_is_no_acceptor_reads_unanimous_state_in_one_round() {
    let mut server = server_of_four(4, &[]);
    server.deliver(c(1), request(1, get()));
    let promised = promise(ballot(1, 4), ballot(4, 3), &held(2, 5));
    server.deliver(n(1), promised.clone());
    let found = AnyResponse::from(Response::Found(Some(value(5)), Revision(2)));
    let AnyResponse::Store(found) = found else {
        panic!("it is a response of the store")
    };
    assert_eq!(server.deliver(n(2), promised).answer(), response(1, found));
}

#[test]
fn restarted_server_uses_the_newest_acceptors_for_keys_that_are_older() {
    let disk = [
        Ok(accepted_record(ballot(4, 3), &held(2, 5))),
        Ok(Record::Configuration(configuration(2, &[1, 2, 4], &[]))),
    ];
    let output = server_of_four(1, &disk).deliver(c(1), request(1, get()));
    let output = output.to_string();
    assert!(
        output.contains("send n4") && !output.contains("send n3"),
        "{output}"
    );
}

/// `n1` that coordinates the change from `n1 n2 n3` to `n1 n2 n4`, with the joint configuration, and one key.
pub(super) fn coordinator() -> (TestNode<Server>, Arc<Configuration>) {
    let disk = [Ok(accepted_record(ballot(4, 3), &held(2, 5)))];
    let mut server = server_of_four(1, &disk);
    server.deliver(c(1), admin_request(1, &[1, 2, 4]));
    server.deliver(n(2), confirmed(None, 1, &[]));
    grant(&mut server, None, own(1));
    (server, configuration(1, &[1, 2, 4], &[1, 2, 3]))
}

#[test]
fn change_begins_with_the_joint_configuration() {
    let mut server = server_of_four(1, &[]);
    let asked = server.deliver(c(1), admin_request(1, &[1, 2, 4]));
    asked.assert_effects(
        "arm AcceptorChange within 100ms..200ms
         send n2: confirm 1
         send n3: confirm 1
         send n4: confirm 1",
    );
    server
        .deliver(n(2), confirmed(None, 1, &[]))
        .assert_effects(
            "disarm AcceptorChange
         send n2 past flush: configuration prepare 1/n1/0
         send n3 past flush: configuration prepare 1/n1/0
         write configuration promised 1/n1/0
         flush
         arm ConfigurationRegister within 100ms..200ms",
        );
    assert_eq!(
        grant(&mut server, None, own(1)),
        "disarm ConfigurationRegister
note adopts configuration @1: n1 n2 n4 joint with n1 n2 n3
write configuration @1: n1 n2 n4 joint with n1 n2 n3
flush
arm AcceptorChange within 1s..3s
arm AcceptorChange within 100ms..200ms
send n2: confirm 2, with keys, epoch @1
send n3: confirm 2, with keys, epoch @1
send n4: confirm 2, with keys, epoch @1
"
    );
}

#[test]
fn coordinator_reads_keys_before_it_leaves_the_old_acceptors() {
    let (mut server, joint) = coordinator();
    server.flushed(100);
    let known = confirmed(Some(&joint), 2, &[K]);
    server.deliver(n(2), known).assert_effects(
        "note copies keys: 1
         disarm AcceptorChange
         send n2 past flush: k7 prepare 5/n1/0, epoch @1
         send n3 past flush: k7 prepare 5/n1/0, epoch @1
         send n4 past flush: k7 prepare 5/n1/0, epoch @1
         write k7 promised 5/n1/0
         flush
         arm Register(Key(7)) within 100ms..200ms",
    );
    let of_key = |message| Message::Register(Some(Arc::clone(&joint)), K, message);
    let promise = register::Message::Promise {
        ballot: own(5),
        accepted: Ballot::ZERO,
        held: Arc::new(empty()),
    };
    server
        .deliver(n(4), of_key(promise.clone()))
        .assert_effects("");
    server.deliver(n(2), of_key(promise)).assert_effects(
        "note completes another's proposal, k7 4/n3/0 with 5/n1/0
         send n2: k7 accept 5/n1/0: v5 @2, epoch @1
         send n3: k7 accept 5/n1/0: v5 @2, epoch @1
         send n4: k7 accept 5/n1/0: v5 @2, epoch @1
         write k7 accepted 5/n1/0: v5 @2
         flush
         arm Register(Key(7)) within 100ms..200ms",
    );
    let accepted = register::Message::Accepted { ballot: own(5) };
    server
        .deliver(n(4), of_key(accepted.clone()))
        .assert_effects("");
    let output = server.deliver(n(2), of_key(accepted));
    assert!(
        output.to_string().contains("configuration prepare"),
        "{output}"
    );
    grant(&mut server, Some(&joint), own(2));
    let new = configuration(2, &[1, 2, 4], &[]);
    assert_eq!(server.process.change.configuration, Some(Arc::clone(&new)));
    // The operator learns of it once a majority of the new acceptors has the configuration on disk.
    let output = server.deliver(n(4), confirmed(Some(&new), 5, &[]));
    output.assert_effects(
        "send c1: admin response 1: done
         send n3: configuration @2: n1 n2 n4
         disarm AcceptorChange",
    );
}

#[test]
fn coordinator_reads_more_keys_at_once_if_there_are_many() {
    for (keys, at_once) in [(20, 8), (300, 38), (5000, 128)] {
        let (mut server, joint) = coordinator();
        let keys: Vec<Key> = (0..keys).map(Key).collect();
        let output = server.deliver(n(2), confirmed(Some(&joint), 2, &keys));
        let prepares = output.messages().filter(|(to, _)| *to == n(2));
        assert_eq!(prepares.count(), at_once);
    }
}

#[test]
fn change_does_not_begin_without_a_majority_of_the_new_acceptors() {
    let mut server = server_of_four(1, &[]);
    server.deliver(c(1), admin_request(1, &[2, 3, 4]));
    server
        .deliver(n(2), confirmed(None, 1, &[]))
        .assert_effects("");
    let first = server.fire(Timer::AcceptorChange).to_string();
    assert!(first.starts_with("send n2: confirm 0"), "{first}");
    for _ in 0..3 {
        server.fire(Timer::AcceptorChange).assert_effects(
            "arm AcceptorChange within 100ms..200ms
             send n3: confirm 1
             send n4: confirm 1",
        );
    }
    let given_up = server.fire(Timer::AcceptorChange);
    given_up.assert_effects("disarm AcceptorChange");
    assert_eq!(server.process.change.step, None);
}

#[test]
fn request_that_its_operator_has_given_up_does_not_begin() {
    let begins_after = |wait| {
        let mut server = server_of_four(1, &[]);
        let joint = configuration(1, &[1, 2, 4], &[1, 2, 3]);
        server.deliver(n(2), Message::Configuration(joint));
        server.deliver(c(1), admin_request(1, &[2, 3, 4]));
        let new = Message::Configuration(configuration(2, &[1, 2, 4], &[]));
        let output = server.advance(wait).deliver(n(2), new);
        output.to_string().contains("confirm")
    };
    assert!(begins_after(Span::millis(4999)));
    assert!(!begins_after(Span::secs(5)));
}

#[test]
fn fewer_acceptors_than_at_first_are_refused() {
    let mut server = server_of_four(1, &[]);
    let output = server.deliver(c(1), admin_request(1, &[1, 2]));
    let refused = admin_response(1, Some(ChangeError::AcceptorCount));
    assert_eq!(output.answer(), refused);
    let output = server.deliver(c(1), admin_request(2, &[1, 2, 3]));
    assert_eq!(output.messages().count(), 2, "{output}");
}

#[test]
fn request_for_the_present_acceptors_is_proposed_before_it_is_done() {
    let mut server = server_of_four(1, &[]);
    server.deliver(c(1), admin_request(1, &[1, 2, 3]));
    let output = server.deliver(n(2), confirmed(None, 1, &[]));
    assert!(output.messages().all(|(to, _)| to != c(1)), "{output}");
    assert!(
        output.to_string().contains("configuration prepare"),
        "{output}"
    );
}

#[test]
fn confirmation_for_an_earlier_incarnation_does_not_count() {
    let mut server = server_of_four(1, &[]);
    server.process.life = Incarnation(1);
    server.deliver(c(1), admin_request(1, &[1, 2, 3]));
    let late = server.deliver(n(2), confirmed(None, 1, &[]));
    late.assert_effects("");
}

#[test]
fn request_begins_when_the_proposal_before_it_is_overwritten() {
    let mut server = server_of_four(1, &[]);
    let accept = |count, configuration: Arc<Configuration>| {
        let held = Arc::new(RegisterState {
            version: configuration.epoch,
            ..RegisterState::formatted(configuration.acceptors)
        });
        let ballot = ballot(count, 2);
        of_register(None, register::Message::Accept { ballot, held })
    };
    server.deliver(n(2), accept(1, configuration(1, &[1, 2, 4], &[1, 2, 3])));
    let waiting = server.deliver(c(1), admin_request(1, &[1, 3, 4]));
    waiting.assert_effects("");
    server.deliver(n(2), accept(2, configuration(0, &[1, 2, 3], &[])));
    let output = server.fire(Timer::AcceptorChange).to_string();
    assert!(output.contains("send n4: confirm 1"), "{output}");
}

#[test]
fn second_operator_is_refused() {
    let mut server = server_of_four(1, &[]);
    server.deliver(c(1), admin_request(1, &[1, 2, 4]));
    server.deliver(n(2), confirmed(None, 1, &[]));
    let joint = configuration(1, &[2, 3, 4], &[1, 2, 3]);
    let promise = register::Message::Promise {
        ballot: own(1),
        accepted: ballot(0, 2),
        held: Arc::new(RegisterState {
            version: joint.epoch,
            ..RegisterState::formatted(joint.acceptors)
        }),
    };
    server.deliver(n(2), of_register(None, promise));
    let accepted = register::Message::Accepted { ballot: own(1) };
    let output = server.deliver(n(2), of_register(None, accepted));
    let refused = admin_response(1, Some(ChangeError::Conflict));
    assert_eq!(output.messages().last(), Some((c(1), &refused)));
    assert_eq!(server.process.change.configuration, Some(joint));
}

#[test]
fn server_adopts_newer_configuration_and_proposes_again() {
    let mut server = preparing();
    let newer = configuration(2, &[1, 3], &[]);
    let prepare = register::Message::Prepare {
        ballot: ballot(1, 2),
    };
    let message = Message::Register(Some(newer), Key(8), prepare);
    server.deliver(n(2), message).assert_effects(
        "note adopts configuration @2: n1 n3
         write configuration @2: n1 n3
         flush
         send n3: k7 prepare 2/n1/0, epoch @2
         write k7 promised 2/n1/0
         flush
         arm Register(Key(7)) within 100ms..200ms
         disarm AcceptorChange
         write k8 promised 1/n2/0
         flush
         send n2: k8 promise 1/n2/0, accepted 0: nothing @0, epoch @2",
    );
}

#[test]
fn preempted_proposal_waits_again_when_acceptors_change() {
    let mut server = preparing();
    for other in [2, 3] {
        server.deliver(n(other), refused(own(1), ballot(6, 3)));
    }
    let newer = Message::Configuration(configuration(2, &[1, 3], &[]));
    server.deliver(n(2), newer).assert_effects(
        "note adopts configuration @2: n1 n3
         write configuration @2: n1 n3
         flush
         arm Register(Key(7)) within 5ms..50ms
         disarm AcceptorChange",
    );
    let output = server.fire(Timer::Register(K));
    assert!(output.to_string().contains("prepare 7/n1/0"), "{output}");
}

#[test]
fn preempted_proposer_that_is_no_acceptor_skips_ballots() {
    let mut server = server_of_four(4, &[]);
    server.deliver(c(1), request(1, put(9)));
    for (count, next) in [(1, 8), (8, 17)] {
        let higher = ballot(count + 5, 3);
        for other in [1, 2] {
            server.deliver(n(other), refused(ballot(count, 4), higher));
        }
        let output = server.fire(Timer::Register(K));
        let expected = format!("k7 prepare {next}/n4/0");
        assert!(output.to_string().contains(&expected), "{output}");
    }
}

#[test]
fn server_rejects_message_of_older_configuration() {
    let newer = configuration(2, &[1, 3], &[]);
    let mut server = server_with(3, &[Ok(Record::Configuration(newer))]);
    let rejected = server.deliver(n(2), prepare(ballot(1, 2)));
    rejected.assert_effects(
        "note rejects older configuration @0
         send n2: configuration @2: n1 n3",
    );
    assert!(server.process.registers.is_empty());
}

#[test]
fn server_completes_change_of_silent_coordinator() {
    let joint = configuration(1, &[1, 2, 4], &[1, 2, 3]);
    let mut server = server_of_four(1, &[Ok(Record::Configuration(Arc::clone(&joint)))]);
    server.fire(Timer::AcceptorChange).assert_effects(
        "send n2: confirm 0, epoch @1
         send n3: confirm 0, epoch @1
         send n4: confirm 0, epoch @1
         note completes another's change
         disarm AcceptorChange
         send n2 past flush: configuration prepare 1/n1/0, epoch @1
         send n3 past flush: configuration prepare 1/n1/0, epoch @1
         send n4 past flush: configuration prepare 1/n1/0, epoch @1
         write configuration promised 1/n1/0
         flush
         arm ConfigurationRegister within 100ms..200ms",
    );
}

/// Its coordinator can send, and receives nothing.
#[test]
fn repeated_messages_of_a_coordinator_do_not_put_off_the_end_of_its_change() {
    let mut server = server_of_four(2, &[]);
    let joint = configuration(1, &[1, 2, 4], &[1, 2, 3]);
    server.deliver(n(1), Message::Configuration(Arc::clone(&joint)));
    let mut arms_timer = |message| {
        let output = server.deliver(n(1), message);
        output.to_string().contains("arm AcceptorChange")
    };
    let ballot = ballot(1, 1);
    let prepare = of_register(Some(&joint), register::Message::Prepare { ballot });
    assert!(arms_timer(prepare.clone()));
    assert!(!arms_timer(prepare));
    let confirm = Message::Confirm {
        configuration: Some(joint),
        seq: 1,
        keys: true,
    };
    assert!(!arms_timer(confirm));
}

#[test]
fn only_later_configurations_add_to_the_size_of_a_message() {
    let prepare = |configuration| {
        let ballot = own(1);
        Message::Register(configuration, K, register::Message::Prepare { ballot })
    };
    assert_eq!(prepare(None).size(), 20);
    assert_eq!(prepare(Some(configuration(1, &[1], &[]))).size(), 36);
}

#[test]
fn operator_gets_the_result_of_its_request() {
    let (mut client, _) = TestNode::<Client>::boot(c(1), 3, Options::default(), &[]);
    let asked = client.step(Input::Requested(OpId(5), acceptors(&[n(1), n(3)])));
    asked.assert_effects(
        "arm OperationTimeout within 5s
         arm Retry within 200ms..400ms
         send n2: admin request 1: change acceptors to n1 n3",
    );
    client
        .deliver(n(2), admin_response(1, None))
        .assert_effects(
            "disarm Retry
         disarm OperationTimeout
         respond #5 ok done",
        );
    client.step(Input::Requested(OpId(6), acceptors(&[n(1)])));
    let refused = admin_response(2, Some(ChangeError::AcceptorCount));
    let output = client.deliver(n(2), refused);
    let expected = Outcome::Ok(AnyResponse::Refused(ChangeError::AcceptorCount));
    assert!(
        output
            .to_string()
            .ends_with(&format!("respond #6 {expected}\n"))
    );
}
