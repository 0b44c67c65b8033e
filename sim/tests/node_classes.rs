//! Modes with several classes of servers.
//!
//! In this one, fronts forward requests to stores, and the responses take the same way back. It has no guarantees.

use std::fmt;
use std::sync::Arc;

use miette::Diagnostic;
use netsplit::{
    Cluster, Config, Damage, Guarantee, Incarnation, Input, Mode, Never, NodeClass, NodeId, Now,
    OpId, OpKind, Operation, Outbox, Outcome, Process, Protocol, Role, Size, Span,
};
use netsplit_sim::{Source, assert_scenario, modes};
use netsplit_testbed::run::Runnable;
use netsplit_testbed::scenario::ScenarioError;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Fronted;

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Message {
    Ask(OpId, NodeId),
    Done(OpId, NodeId),
}

/// `serde(default)` accepts unknown keys here. The reader of scenarios must still reject them.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Options {
    stores: Stores,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Stores {
    fast: bool,
}

/// A front or a store, by the letter of its name.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Server {
    me: NodeId,
    stores: Vec<NodeId>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Client {
    me: NodeId,
    fronts: Vec<NodeId>,
    asking: Option<OpId>,
    asked: usize,
}

impl Protocol for Fronted {
    type Message = Message;
    type Timer = ();
    type Record = Never;
    type Request = u64;
    type Response = u64;
    type Note = Never;
    type Options = Options;
}

fn of(config: &Config<Fronted>, letter: char) -> Vec<NodeId> {
    let all = config.servers.iter().copied();
    all.filter(|id| id.letter() == letter).collect()
}

impl Process for Server {
    type Protocol = Fronted;

    fn boot(
        config: &Arc<Config<Fronted>>,
        me: NodeId,
        _: Incarnation,
        _: Now,
        _: &[Result<Never, Damage>],
        _: &mut Outbox<Fronted>,
    ) -> Server {
        let stores = of(config, 's');
        Server { me, stores }
    }

    fn step(&mut self, _: Now, input: Input<Fronted>, out: &mut Outbox<Fronted>) {
        let is_front = self.me.letter() == 'f';
        match input {
            Input::Delivered(_, Message::Ask(op, client)) if is_front => {
                let store = self.stores[op.0 as usize % self.stores.len()];
                out.send(store, Message::Ask(op, client));
            }
            Input::Delivered(front, Message::Ask(op, client)) => {
                out.send(front, Message::Done(op, client));
            }
            Input::Delivered(_, Message::Done(op, client)) if is_front => {
                out.send(client, Message::Done(op, client));
            }
            _ => {}
        }
    }

    fn role(&self) -> Option<Role> {
        let name = if self.me.letter() == 'f' {
            "asked"
        } else {
            "kept"
        };
        Some(Role { name, rank: 0 })
    }
}

impl Process for Client {
    type Protocol = Fronted;

    fn boot(
        config: &Arc<Config<Fronted>>,
        me: NodeId,
        _: Incarnation,
        _: Now,
        _: &[Result<Never, Damage>],
        _: &mut Outbox<Fronted>,
    ) -> Client {
        Client {
            me,
            fronts: of(config, 'f'),
            asking: None,
            asked: 0,
        }
    }

    fn step(&mut self, _: Now, input: Input<Fronted>, out: &mut Outbox<Fronted>) {
        match input {
            Input::Requested(op, _) => self.asking = Some(op),
            Input::Fired(()) => {}
            Input::Delivered(_, Message::Done(op, _)) if self.asking == Some(op) => {
                self.asking = None;
                out.disarm(());
                out.respond(op, Outcome::Ok(0));
                return;
            }
            _ => return,
        }
        if let Some(op) = self.asking {
            self.asked += 1;
            out.arm((), Span::millis(100));
            out.send(
                self.fronts[self.asked % self.fronts.len()],
                Message::Ask(op, self.me),
            );
        }
    }
}

impl Mode for Fronted {
    const NAME: &'static str = "fronted";
    const ABOUT: &'static str = "fronts that forward requests to stores; no guarantees";
    const SERVERS: &'static [NodeClass] = &[
        NodeClass {
            name: "front",
            letter: 'f',
            number: 1..=4,
        },
        NodeClass {
            name: "store",
            letter: 's',
            number: 2..=8,
        },
    ];
    const OPERATIONS: &'static [Operation<Fronted>] = &[Operation {
        name: "ask",
        about: "get a response",
        does: OpKind::Write,
        request: |_, args| args.value.name,
    }];
    const ROLES: &'static [&'static str] = &["asked", "kept"];

    type Server = Server;
    type Client = Client;
    type Invariants = ();

    fn promises(_: &Config<Fronted>) -> Vec<Guarantee<Fronted>> {
        Vec::new()
    }

    fn calm_budget(_: &Config<Fronted>) -> Span {
        Span::secs(5)
    }

    fn settled(_: &impl Cluster<Fronted>) -> Result<(), String> {
        Ok(())
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Ask(op, client) => write!(f, "ask {op} for {client}"),
            Message::Done(op, client) => write!(f, "done {op} for {client}"),
        }
    }
}

netsplit::kinds! { Message {
    "ask" => Self::Ask(..),
    "done" => Self::Done(..),
} }

impl Size for Message {}

fn scenario(nodes: &str, fault: &str) -> Source {
    let text = format!(
        "mode = 'fronted'\nnodes = {nodes}\nseeds = '0..4'\nduration = '2s'\n\
         workload = {{ clients = 2, rate = '50/s', mix = {{ ask = 1 }} }}\n\
         fault = [{{ at = '500ms', for = '500ms', {fault} }}]\n"
    );
    Source::new("fronted.toml", text)
}

fn read(nodes: &str, fault: &str) -> Result<Box<dyn Runnable>, String> {
    let read = modes::read(&[&Fronted], &scenario(nodes, fault));
    let message = |problem: ScenarioError| match Diagnostic::help(&problem) {
        Some(help) => format!("{problem}: {help}"),
        None => problem.to_string(),
    };
    read.map_err(message)
}

#[track_caller]
fn refused(nodes: &str, fault: &str, why: &str) {
    let message = read(nodes, fault).map(|_| ()).expect_err("it is wrong");
    assert_eq!(message, why);
}

const NODES: &str = "{ front = 2, store = 3 }";

#[test]
fn servers_are_named_by_letter_of_their_class() {
    let scenario = read(NODES, "crash = 'any'").expect("it is sound");
    let names: Vec<String> = scenario.nodes().iter().map(ToString::to_string).collect();
    assert_eq!(names, ["f1", "f2", "s1", "s2", "s3", "c1", "c2"]);
}

#[test]
fn faults_can_target_class_role_or_server() {
    for fault in [
        "partition = ['front', 'store']",
        "crash = ['f1', 's3']",
        "pause = 'kept'",
        "partition = ['f2', 'others']",
        "crash = 'front'",
    ] {
        assert_scenario(&[&Fronted], &scenario(NODES, fault));
    }
}

#[test]
fn invalid_nodes_are_rejected_with_suggestion() {
    let crash = "crash = 'any'";
    refused(
        "5",
        crash,
        "fronted has 2 kinds of node: write nodes = { front = 4, store = 5 }",
    );
    refused(
        "{ front = 2 }",
        crash,
        "`store` is missing: write store = 2",
    );
    refused(
        "{ front = 5, store = 2 }",
        crash,
        "fronted cannot run with `front = 5`: it runs with 1 to 4",
    );
    refused(
        "{ front = 2, stores = 3 }",
        crash,
        "`stores` is not a kind of node: known: front, store",
    );
    refused(
        NODES,
        "crash = 's4'",
        "there is no `s4` in this scenario: they are s1 to s3",
    );
    refused(
        NODES,
        "crash = 'f3'",
        "there is no `f3` in this scenario: they are f1 to f2",
    );
}

#[test]
fn unknown_options_are_rejected_without_deny_unknown_fields() {
    let with = |options: &str| format!("{NODES}\noptions = {options}");
    let crash = "crash = 'any'";
    assert!(read(&with("{ stores = { fast = true } }"), crash).is_ok());
    refused(
        &with("{ store = {} }"),
        crash,
        "`store` is not a key of the options: known: stores",
    );
    refused(
        &with("{ stores = { fats = true } }"),
        crash,
        "`fats` is not a key of the options: known: fast",
    );
}

#[test]
#[cfg(feature = "modes")]
fn mode_with_one_class_rejects_table_of_nodes() {
    let text = "mode = 'raft'\nnodes = { server = 5 }\nseeds = '0..1'\nduration = '1s'\n\
                workload = { clients = 1, rate = '5/s', mix = { put = 1 } }\n";
    let read = modes::read(&modes::SHIPPED, &Source::new("raft.toml", text));
    let message = read.map(|_| ()).expect_err("it is wrong");
    assert_eq!(
        message.in_one_line(),
        "line 2: raft has one kind of node; write nodes = 5"
    );
}
