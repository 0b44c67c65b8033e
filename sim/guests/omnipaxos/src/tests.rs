//! Single steps of the adapter, and all scenarios.

use netsplit::kv::{Key, Request, Value};
use netsplit::test_node::TestNode;
use netsplit::{Damage, NodeId, OpId, Span, StreamId};
use omnipaxos::ballot_leader_election::Ballot;
use omnipaxos::messages::Message as Inner;
use omnipaxos::messages::sequence_paxos::{PaxosMessage, PaxosMsg, Prepare};

use crate::message::{Message, PeerMessage};
use crate::options::Options;
use crate::protocol::{OmniPaxos, Timer};
use crate::server::Server;
use crate::storage::{Change, Command, Record};

const N1: NodeId = NodeId::server(1);
const N2: NodeId = NodeId::server(2);

/// A stream between the two servers.
fn stream(number: u32) -> StreamId {
    StreamId {
        opener: N1,
        number,
        to: N2,
    }
}

/// A message from `n1` to `n2`.
fn message(msg: PaxosMsg<Command>) -> Message {
    let (from, to) = (1, 2);
    let message = PaxosMessage { from, to, msg };
    Message::Peer(PeerMessage::new(Inner::SequencePaxos(message)))
}

fn prepare() -> Message {
    message(PaxosMsg::Prepare(Prepare {
        n: Ballot::with(1, 5, 0, 1),
        decided_idx: 0,
        n_accepted: Ballot::default(),
        accepted_idx: 0,
    }))
}

#[test]
fn promise_waits_for_its_flush() {
    let (mut server, _) = TestNode::<Server>::boot(N2, 2, Options::default(), &[]);
    server.open_stream(stream(1), 64 << 10);
    server.deliver_on(stream(1), prepare()).assert_effects(
        "write append 0 entries
         write promise 5.n1
         flush
         push n1/1: promise 5.n1, accepted 0 in 0.n0, decided 0",
    );
}

#[test]
fn message_of_an_earlier_connection_is_ignored() {
    let (mut server, _) = TestNode::<Server>::boot(N2, 2, Options::default(), &[]);
    server.open_stream(stream(1), 64 << 10);
    server
        .open_stream(stream(2), 64 << 10)
        .assert_effects("close n1/1\npush n1/2: prepare_req 0.n0");
    server.deliver_on(stream(1), prepare()).assert_effects("");
}

#[test]
fn silent_connection_is_opened_again() {
    let (mut server, booted) = TestNode::<Server>::boot(N1, 2, Options::default(), &[]);
    assert!(booted.to_string().contains("open n1/1 to n2"));
    server.open_stream(stream(1), 64 << 10);
    let tick = "arm Tick within 9.9ms..10.1ms";
    server.advance(Span::millis(500));
    server.fire(Timer::Tick).assert_effects(tick);
    server.advance(Span::millis(1));
    server
        .fire(Timer::Tick)
        .assert_effects(&format!("{tick}\nclose n1/1\nopen n1/2 to n2"));
}

#[test]
fn message_larger_than_the_window_goes_in_parts() {
    let (mut server, _) = TestNode::<Server>::boot(N2, 2, Options::default(), &[]);
    server.open_stream(stream(1), 100);
    server.deliver_on(stream(1), prepare());
    // The server forwards the request to the leader, whom it has promised to follow.
    let put = Request::Put(Key(7), Value { name: 1, bytes: 80 });
    let request = Message::Request(OpId(5), put);
    // Earlier messages have left credit for 20 bytes.
    server
        .deliver(NodeId::client(1), request)
        .assert_effects("");
    for expected in [
        "part of 50 bytes",
        "part of 50 bytes",
        "proposal_forward, 1 entry",
    ] {
        let output = server.add_credit(stream(1), 50);
        output.assert_effects(&format!("push n1/1: {expected}"));
    }
}

#[test]
fn server_without_its_records_stops() {
    let rotten = [Err(Damage::Rotten)];
    let (_, booted) = TestNode::<Server>::boot(N1, 2, Options::default(), &rotten);
    booted.assert_effects("stop: the disk was wiped, or a record is corrupt");
}

#[test]
fn torn_record_ends_the_log() {
    let command = Command {
        client: NodeId::client(1),
        op: OpId(5),
        request: Request::Get(Key(7)),
        server: N1,
    };
    let entry = Record::Changes(vec![Change::Append(vec![command])]);
    let disk = [Ok(entry), Err(Damage::Torn)];
    let (server, _) = TestNode::<Server>::boot(N1, 2, Options::default(), &disk);
    let log = server.process.storage.read(|state| state.log.clone());
    assert_eq!(log, [command]);
}

#[test]
fn scenarios_end_as_expected() {
    for scenario in crate::scenarios() {
        netsplit_sim::assert_scenario(&[&OmniPaxos], &scenario);
    }
}
