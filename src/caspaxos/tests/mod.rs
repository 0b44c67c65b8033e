//! Step tests of a server and a client, and properties of a server.
//!
//! The process under test is `n1` or `c1`. Other nodes exist only as senders and receivers of messages.

use std::sync::Arc;

use netsplit::kv::{Key, Request, Response, Revision, Value};
use netsplit::process::Damage;
use netsplit::test_node::TestNode;
use netsplit::{Incarnation, NodeId};
use netsplit_common::register::{self, Ballot, Decision, LastChange, RegisterState, Version};

use super::{Content, Message, Options, Record, Server};

mod acceptor;
mod acceptor_change;
mod client;
mod contention;
mod key_copy;
mod options;
mod properties;
mod proposer;
mod recovery;

const K: Key = Key(7);

/// `n1` of this many servers, with no records.
fn server(servers: u32) -> TestNode<Server> {
    server_with(servers, &[])
}

/// `n1` with these records on disk, after its identity.
fn server_with(servers: u32, disk: &[Result<Record, Damage>]) -> TestNode<Server> {
    let (server, _) = TestNode::boot(n(1), servers, Options::default(), disk);
    server
}

/// `n1` of three in phase 1, with ballot 1/n1/0 for a put of v9 by `c1`.
fn preparing() -> TestNode<Server> {
    let mut server = server(3);
    server.deliver(c(1), request(1, put(9)));
    server
}

/// The same in phase 2, after a promise of `n2`.
fn accepting() -> TestNode<Server> {
    let mut server = preparing();
    server.deliver(n(2), promise(own(1), Ballot::ZERO, &empty()));
    server
}

fn n(number: u32) -> NodeId {
    NodeId::server(number)
}

fn c(number: u32) -> NodeId {
    NodeId::client(number)
}

fn value(name: u64) -> Value {
    Value { name, bytes: 8 }
}

fn content(name: u64) -> Content {
    Content(Some(value(name)))
}

fn ballot(count: u64, node: u32) -> Ballot {
    Ballot {
        count,
        node: n(node),
        life: Incarnation(0),
    }
}

/// A ballot of `n1`.
fn own(count: u64) -> Ballot {
    ballot(count, 1)
}

fn empty() -> RegisterState<Content> {
    RegisterState::formatted(Content(None))
}

/// State without deduplication records.
fn held(version: u64, name: u64) -> RegisterState<Content> {
    RegisterState {
        version: Version(version),
        value: content(name),
        ..empty()
    }
}

/// State after a change of `c1`.
fn made(version: u64, name: u64, seq: u64) -> RegisterState<Content> {
    let mut held = held(version, name);
    let decision = Decision::Made(Version(version));
    let life = Incarnation(0);
    held.latest.insert(
        c(1),
        LastChange {
            life,
            seq,
            decision,
        },
    );
    held
}

fn embed(message: register::Message<Content>) -> Message {
    Message::Register(None, K, message)
}

fn prepare(ballot: Ballot) -> Message {
    embed(register::Message::Prepare { ballot })
}

fn promise(ballot: Ballot, accepted: Ballot, held: &RegisterState<Content>) -> Message {
    let held = Arc::new(held.clone());
    embed(register::Message::Promise {
        ballot,
        accepted,
        held,
    })
}

fn accept(ballot: Ballot, held: &RegisterState<Content>) -> Message {
    let held = Arc::new(held.clone());
    embed(register::Message::Accept { ballot, held })
}

fn accepted(ballot: Ballot) -> Message {
    embed(register::Message::Accepted { ballot })
}

fn refused(ballot: Ballot, promised: Ballot) -> Message {
    embed(register::Message::Refused { ballot, promised })
}

fn promised_record(ballot: Ballot) -> Record {
    Record::Register(K, register::Record::Promised(ballot))
}

fn accepted_record(ballot: Ballot, held: &RegisterState<Content>) -> Record {
    Record::Register(
        K,
        register::Record::Accepted(ballot, Arc::new(held.clone())),
    )
}

fn request(seq: u64, request: Request) -> Message {
    let life = Incarnation(0);
    Message::Request { life, seq, request }
}

fn response(seq: u64, response: Response) -> Message {
    let life = Incarnation(0);
    Message::Response {
        life,
        seq,
        response,
    }
}

fn get() -> Request {
    Request::Get(K)
}

fn put(name: u64) -> Request {
    Request::Put(K, value(name))
}

fn cas(from: Option<u64>, to: u64) -> Request {
    Request::Cas(K, from.map(value), value(to))
}

fn written(revision: u64) -> Response {
    Response::Written(Revision(revision))
}
