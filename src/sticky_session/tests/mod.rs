//! Step tests of single processes, with their effects as text; unit and property tests of the parts.

mod app_server;
mod balancer;
mod cache;
mod client;
mod database;
mod helpers;
mod invalidations;
mod large_replies;
mod master;
mod properties;
mod snowflake;

use std::sync::Arc;

use netsplit::kv::{Key, Value};
use netsplit::process::Config;
use netsplit::test_node::TestNode;
use netsplit::{Incarnation, NodeId};

use super::StickySession;
use super::ids::{ConnectionId, LogPosition, ProcessId, SessionId};
use super::message::{ClientMessage, Message, Reply, ResponseMeta, Route};
use super::options::Options;
use super::server::Server;
use super::store::{Change, ClientOp, Entry};

const C1: NodeId = NodeId::client(1);
const C2: NodeId = NodeId::client(2);
const L1: NodeId = NodeId::new('l', 1);
const S1: NodeId = NodeId::new('s', 1);
const S2: NodeId = NodeId::new('s', 2);
const D1: NodeId = NodeId::new('d', 1);
const D2: NodeId = NodeId::new('d', 2);
const M1: NodeId = NodeId::new('m', 1);
const B1: NodeId = NodeId::new('b', 1);
const ROOM: Key = Key(1);

/// A system with two application servers, two databases, and one node of each other kind.
fn config(change: impl FnOnce(&mut Options)) -> Config<StickySession> {
    let mut options = Options::default();
    change(&mut options);
    Config {
        servers: vec![L1, S1, S2, D1, D2, M1, B1],
        options,
    }
}

fn boot(me: NodeId, change: impl FnOnce(&mut Options)) -> TestNode<Server> {
    TestNode::<Server>::boot_among(config(change), me, &[]).0
}

/// A connection of the client's first session.
fn connection(client: NodeId, number: u32) -> ConnectionId {
    let client = process(client);
    let session = SessionId { client, number: 1 };
    ConnectionId { session, number }
}

fn process(node: NodeId) -> ProcessId {
    ProcessId {
        node,
        incarnation: Incarnation(0),
    }
}

fn value(name: u64) -> Value {
    Value { name, bytes: 8 }
}

fn post(name: u64) -> ClientOp {
    ClientOp::Post(ROOM, value(name))
}

fn submit(after: u64, names: &[u64]) -> ClientMessage {
    let ops = names.iter().copied().map(post).collect();
    ClientMessage::Submit {
        known: after,
        after,
        ops,
    }
}

const HELLO: ClientMessage = ClientMessage::Hello {
    timeline: 0,
    notified: 0,
};

const WELCOME: Reply = Reply::Welcome {
    timeline: 0,
    done: 0,
};

/// A packet of a client, with this cookie.
fn upstream(connection: ConnectionId, cookie: Option<NodeId>, message: ClientMessage) -> Message {
    let address = connection.client().number().into();
    Message::Upstream(connection, Route { cookie, address }, message)
}

/// A reply of the master of epoch 1.
fn response(connection: ConnectionId, reply: Reply) -> Message {
    let meta = ResponseMeta {
        epoch: 1,
        ..ResponseMeta::default()
    };
    Message::ForwardResponse(connection, reply, meta)
}

/// An entry of epoch 1.
fn entry(index: u64, change: Change) -> Entry {
    let position = position(index);
    Entry { position, change }
}

fn position(index: u64) -> LogPosition {
    LogPosition { epoch: 1, index }
}

/// Entries after a position, as a master sends them.
fn log_entries(after: u64, entries: &[Entry]) -> Message {
    let after = match after {
        0 => LogPosition::default(),
        index => position(index),
    };
    Message::LogEntries {
        to: Incarnation(0),
        after,
        entries: Arc::from(entries),
    }
}
