//! Unit tests of single processes, whose effects are compared with a text.
//!
//! In reading order: [`steps`], the effects of single inputs, by role; [`properties`], implementations against a reference.
//!
//! The process under test is a managing node (`m1` if it is the primary), the controller `l1` or the client `c1`. There is
//! one group.

use netsplit::kv::{self, Key, Revision, Value};
use netsplit::outbox::Effect;
use netsplit::process::{Config, Damage, Input};
use netsplit::test_node::{START, TestNode};
use netsplit::{Incarnation, NodeId, Span};
use netsplit_common::register::{self, Ballot, RegisterState};

use super::controller::GroupController;
use super::events;
use super::group_config::{CopyId, GroupConfig, MemberList};
use super::log::{Command, Entries, Entry, Epoch, Log, Position, Seq, UpdateId};
use super::replica::{Replica, ReplicaRole};
use super::request::RequestId;
use super::state_machine::{Resource, Resources, StateMachine};
use super::storage::recover;
use super::{GroupId, Message, Options, Record, Request, Response, Rules, Server, SiblingQuorum};
use super::{Payload, Timer};

mod properties;
mod steps;

type StepOutput = netsplit::test_node::StepOutput<SiblingQuorum>;

const GROUP: GroupId = GroupId(0);

/// Inputs of a server, and state that tests read.
trait TestServer {
    /// Delivers a message about the group.
    fn receive(&mut self, from: NodeId, payload: Payload) -> StepOutput;

    fn replica(&mut self) -> &mut Replica;

    fn group(&self) -> &GroupController;

    /// Delivers another controller's promise for the ballot with this count. It has accepted `holds`, by default the same
    /// value as this controller.
    fn promises_register(
        &mut self,
        from: NodeId,
        count: u64,
        holds: Option<(Ballot, RegisterState<GroupConfig>)>,
    ) -> StepOutput;

    /// Delivers another controller's acceptance of the ballot with this count.
    fn accepts_register(&mut self, from: NodeId, count: u64) -> StepOutput;

    fn log(&mut self) -> Vec<u64>;

    fn accepted(&mut self) -> u64;

    fn role(&mut self) -> &'static str;
}

impl TestServer for TestNode<Server> {
    fn receive(&mut self, from: NodeId, payload: Payload) -> StepOutput {
        self.deliver(from, message(payload))
    }

    fn replica(&mut self) -> &mut Replica {
        match &mut self.process {
            Server::Node(node) => &mut node.replicas[0],
            Server::Controller(_) => panic!("not a managing node"),
        }
    }

    fn group(&self) -> &GroupController {
        match &self.process {
            Server::Controller(controller) => &controller.groups[0],
            Server::Node(_) => panic!("not a controller"),
        }
    }

    fn promises_register(
        &mut self,
        from: NodeId,
        count: u64,
        holds: Option<(Ballot, RegisterState<GroupConfig>)>,
    ) -> StepOutput {
        let own = self.group().register.accepted().clone();
        let (accepted, held) = holds.unwrap_or((Ballot::ZERO, own));
        let payload = register::Message::Promise {
            ballot: ballot(count),
            accepted,
            held: held.into(),
        };
        self.receive(from, Payload::Register(payload))
    }

    fn accepts_register(&mut self, from: NodeId, count: u64) -> StepOutput {
        let ballot = ballot(count);
        self.receive(
            from,
            Payload::Register(register::Message::Accepted { ballot }),
        )
    }

    fn log(&mut self) -> Vec<u64> {
        epochs(&self.replica().durable.log)
    }

    fn accepted(&mut self) -> u64 {
        self.replica().accepted.0
    }

    fn role(&mut self) -> &'static str {
        match self.replica().role {
            ReplicaRole::NonMember => "non-member",
            ReplicaRole::Joining(_) => "joining",
            ReplicaRole::Backup(_) => "backup",
            ReplicaRole::Primary(_) => "primary",
        }
    }
}

/// Ballot of `l1` with this count.
fn ballot(count: u64) -> Ballot {
    Ballot {
        count,
        node: l(1),
        life: Incarnation(0),
    }
}

fn message(payload: Payload) -> Message {
    Message {
        group: GROUP,
        payload,
    }
}

/// System with managing nodes and controllers. All other managing nodes are backups of `m1`, unless the options limit them.
fn config(managing: u32, controllers: u32, options: Options) -> Config<SiblingQuorum> {
    let servers = (1..=managing).map(m).chain((1..=controllers).map(l));
    Config {
        servers: servers.collect(),
        options,
    }
}

/// Managing node in a system with one controller, with these records on disk behind the initial ones.
fn node(me: NodeId, managing: u32, disk: &[Record]) -> TestNode<Server> {
    node_with(me, managing, Options::default(), disk)
}

fn node_with(me: NodeId, managing: u32, options: Options, disk: &[Record]) -> TestNode<Server> {
    let disk: Vec<_> = disk.iter().cloned().map(Ok).collect();
    let (node, _) = TestNode::boot_among(config(managing, 1, options), me, &disk);
    node
}

/// `m1` after its promotion in this epoch, before the flush [`EPOCH_FLUSH`]. Later entries have the next flushes.
fn new_primary(backups: u32, epoch: u64, inherited: &[u64]) -> TestNode<Server> {
    new_primary_with(backups, epoch, inherited, Options::default())
}

const EPOCH_FLUSH: u64 = 1;

fn new_primary_with(
    backups: u32,
    epoch: u64,
    inherited: &[u64],
    options: Options,
) -> TestNode<Server> {
    let mut primary = node_with(m(1), backups + 1, options, &[logged(1, inherited)]);
    primary.receive(
        l(1),
        Payload::Promote(Box::new(group_config(epoch, backups))),
    );
    assert_eq!(primary.role(), "primary");
    primary
}

/// `m1`, primary of epoch 1 with a lease. Its no-op entry is accepted.
fn serving(backups: u32) -> TestNode<Server> {
    serving_with(backups, Options::default())
}

fn serving_with(backups: u32, options: Options) -> TestNode<Server> {
    let mut primary = new_primary_with(backups, 1, &[], options);
    primary.flushed(EPOCH_FLUSH);
    for backup in 2..=backups + 1 {
        primary.receive(m(backup), confirmed(1, 1, 0));
    }
    primary.receive(l(1), lease_renewed(1, 1));
    assert_eq!(primary.accepted(), 1);
    primary
}

/// Configuration in which `m1` is the primary.
fn group_config(epoch: u64, backups: u32) -> GroupConfig {
    let initial = GroupConfig::initial(&config(backups + 1, 1, Options::default()), GROUP);
    GroupConfig {
        epoch: Epoch(epoch),
        ..initial
    }
}

fn m(number: u32) -> NodeId {
    NodeId::new('m', number)
}

fn l(number: u32) -> NodeId {
    NodeId::new('l', number)
}

fn c(number: u32) -> NodeId {
    NodeId::client(number)
}

/// Position in the order in which it is printed: `at(7, 2)` is 7@2.
const fn at(seq: u64, epoch: u64) -> Position {
    Position {
        epoch: Epoch(epoch),
        seq: Seq(seq),
    }
}

const fn copy(epoch: u64, transfer: u64) -> CopyId {
    CopyId {
        epoch: Epoch(epoch),
        transfer,
    }
}

/// No-op entries of these epochs.
fn noops(epochs: &[u64]) -> Vec<Entry> {
    let noop = |epoch: &u64| Entry {
        epoch: Epoch(*epoch),
        command: Command::Noop,
    };
    epochs.iter().map(noop).collect()
}

/// Update of `c1`.
fn update(epoch: u64, number: u64, request: Request) -> Entry {
    let id = UpdateId {
        client: c(1),
        request: id(number),
    };
    Entry {
        epoch: Epoch(epoch),
        command: Command::Update {
            id,
            request,
            at: START,
        },
    }
}

fn epochs(log: &Log) -> Vec<u64> {
    let entries = log.slice(log.base().seq.next(), usize::MAX).iter();
    entries.map(|entry| entry.epoch.0).collect()
}

/// Log with no-op entries of these epochs behind `base`.
fn log_after(base: Position, epochs: &[u64]) -> Log {
    let mut log = Log::starting_after(base);
    log.append(base.seq, &noops(epochs), Seq(0));
    log
}

fn logged(first: u64, epochs: &[u64]) -> Record {
    Record::Entries {
        group: GROUP,
        first: Seq(first),
        entries: Entries::from(&noops(epochs)[..]),
    }
}

fn promised(promised: u64, last_led: u64, copy: Option<CopyId>) -> Record {
    Record::Promise {
        group: GROUP,
        promised: Epoch(promised),
        last_led: Epoch(last_led),
        copy,
    }
}

fn replicate(epoch: u64, prev: Position, epochs: &[u64], accepted: u64) -> Payload {
    replicating(epoch, prev, &noops(epochs), accepted)
}

fn replicating(epoch: u64, prev: Position, entries: &[Entry], accepted: u64) -> Payload {
    Payload::Replicate {
        epoch: Epoch(epoch),
        prev,
        entries: Entries::from(entries),
        accepted: Seq(accepted),
        is_voter: true,
    }
}

/// Confirmation of a backup whose resources are empty.
fn confirmed(epoch: u64, matched: u64, executed: u64) -> Payload {
    confirmed_by(epoch, matched, executed, 0, CopyId::default())
}

fn confirmed_by(epoch: u64, matched: u64, executed: u64, hash: u64, copy: CopyId) -> Payload {
    Payload::Confirmed {
        epoch: Epoch(epoch),
        matched: Seq(matched),
        executed: Seq(executed),
        hash,
        copy,
    }
}

fn missing_entries(epoch: u64, prev: u64, hint: Position) -> Payload {
    Payload::MissingEntries {
        epoch: Epoch(epoch),
        prev: Seq(prev),
        hint,
    }
}

fn lease_renewed(epoch: u64, renewal: u64) -> Payload {
    let epoch = Epoch(epoch);
    Payload::LeaseRenewed { epoch, renewal }
}

fn fence(epoch: u64, copy: CopyId) -> Payload {
    let epoch = Epoch(epoch);
    Payload::Fence { epoch, copy }
}

/// Id of a request in the first incarnation of a client.
fn id(number: u64) -> RequestId {
    RequestId {
        incarnation: Incarnation(0),
        number,
    }
}

/// Request of a client without a read token.
fn request(number: u64, request: Request) -> Payload {
    request_with_token(0, number, request)
}

fn request_with_token(seen: u64, number: u64, request: Request) -> Payload {
    Payload::Request {
        id: id(number),
        request,
        seen: Seq(seen),
        is_retry: false,
    }
}

fn retry(number: u64, request: Request) -> Payload {
    Payload::Request {
        id: id(number),
        request,
        seen: Seq(0),
        is_retry: true,
    }
}

fn value(name: u64) -> Value {
    Value { name, bytes: 8 }
}

fn get(key: u32) -> Request {
    Request::Store(kv::Request::Get(Key(key)))
}

fn put(key: u32, name: u64) -> Request {
    Request::Store(kv::Request::Put(Key(key), value(name)))
}
