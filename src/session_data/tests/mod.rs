//! Unit tests of single processes of version 6.

mod client;
mod data;
mod live_instances;
mod meta;
mod self_preservation;
mod session;
mod write_queue;

use std::sync::Arc;

use netsplit::kv::{Key, Value};
use netsplit::process::Config;
use netsplit::test_node::{StepOutput, TestNode};
use netsplit::{Incarnation, NodeId, SortedMap, StreamId, StreamIds};

use super::SessionData;
use super::ids::{CallId, Epoch, ProcessId, RegisterId, SlotId, Stamp};
use super::message::{Message, SlotAddress};
use super::options::{self, Options};
use super::server::Server;
use super::slot_table::{ServerList, SlotAssignment, SlotTable};
use super::store::Registration;

const SERVICE: Key = Key(1);
const OTHER: Key = Key(2);
const SLOT: SlotId = SlotId(0);
const C1: NodeId = NodeId::client(1);
const C2: NodeId = NodeId::client(2);
const S1: NodeId = NodeId::new('s', 1);
const S2: NodeId = NodeId::new('s', 2);
const D1: NodeId = NodeId::new('d', 1);
const D2: NodeId = NodeId::new('d', 2);
const M1: NodeId = NodeId::new('m', 1);

/// First leader epoch of the only slot.
const FIRST: Epoch = Epoch { term: 1, count: 1 };

fn process(node: NodeId, incarnation: u32) -> ProcessId {
    ProcessId {
        node,
        incarnation: Incarnation(incarnation),
    }
}

fn value(name: u64) -> Value {
    Value { name, bytes: 8 }
}

fn id(service: Key, client: NodeId) -> RegisterId {
    RegisterId {
        service,
        client,
        incarnation: Incarnation(0),
    }
}

fn stamp(version: u64, connection: u32, time: u64) -> Stamp {
    Stamp {
        version,
        connection,
        time,
    }
}

/// Registration of the first client with this version, at the first session server.
fn registration(version: u64) -> Registration {
    Registration {
        id: id(SERVICE, C1),
        content: Some(value(version)),
        stamp: stamp(version, 1, 5),
        owner: process(S1, 0),
    }
}

/// Address of the only slot.
fn address(leader_epoch: Epoch) -> SlotAddress {
    SlotAddress {
        table: Epoch { term: 1, count: 9 },
        slot: SLOT,
        leader_epoch,
    }
}

/// System with one slot and small queues.
fn config(change: impl FnOnce(&mut Options)) -> Config<SessionData> {
    let mut options = Options {
        slots: 1,
        data: options::Data {
            compare_batch: 2,
            reply_batch: 2,
            ..options::Data::default()
        },
        session: options::Session {
            write_queue: 3,
            batch: 2,
            ..options::Session::default()
        },
        ..Options::default()
    };
    change(&mut options);
    Config {
        servers: vec![S1, S2, D1, D2, M1],
        options,
    }
}

fn boot(me: NodeId, change: impl FnOnce(&mut Options)) -> TestNode<Server> {
    TestNode::<Server>::boot_among(config(change), me, &[]).0
}

/// Response of the meta leader to a heartbeat: the slot's leader, with the other data server as the follower, and these
/// session processes on the list.
fn heartbeat_ack(count: u32, leader: NodeId, sessions: &[ProcessId]) -> Message {
    let leader_epoch = Epoch { term: 1, count };
    let follower = if leader == D1 { D2 } else { D1 };
    let slot = SlotAssignment {
        leader: Some(leader),
        leader_epoch,
        followers: vec![follower],
    };
    let table = SlotTable {
        epoch: leader_epoch,
        server_list: leader_epoch,
        slots: vec![slot],
    };
    let of = |all: &[ProcessId]| -> SortedMap<NodeId, Incarnation> {
        all.iter().map(|one| (one.node, one.incarnation)).collect()
    };
    let server_list = ServerList {
        epoch: leader_epoch,
        sessions: of(sessions),
        data: of(&[process(D1, 0), process(D2, 0)]),
    };
    Message::HeartbeatAck {
        to: Incarnation(0),
        term: 1,
        table: Some(Arc::new(table)),
        server_list: Some(Arc::new(server_list)),
    }
}

/// Messages that were sent to a node.
fn to(output: &StepOutput<SessionData>, node: NodeId) -> Vec<Message> {
    let messages = output.messages().filter(|(to, _)| *to == node);
    messages.map(|(_, message)| message.clone()).collect()
}

/// First connection between two nodes.
fn stream(from: NodeId, to: NodeId) -> StreamId {
    StreamIds::new(from).open(to)
}

/// Id of a request's call.
fn call(message: &Message) -> CallId {
    match message {
        Message::Batch { call, .. }
        | Message::Digests { call, .. }
        | Message::Summaries { call, .. }
        | Message::Compare { call, .. }
        | Message::Scan { call, .. }
        | Message::SlotVersions { call, .. }
        | Message::Push { call, .. }
        | Message::Fetch { call, .. } => *call,
        other => panic!("{other} is not a request"),
    }
}
