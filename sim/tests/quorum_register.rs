//! A protocol whose clients collect quorums themselves, with the default generator: the registers of Attiya, Bar-Noy and Dolev.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use netsplit::kv::{self, Key, Request, Response, Revision, Value};
use netsplit::recovery::majority;
use netsplit::{
    Cluster, Config, Damage, Guarantee, Incarnation, Input, Mode, Never, NodeClass, NodeId, Now,
    OpId, Operation, Outbox, Outcome, Process, Protocol, Size, Span,
};
use netsplit_sim::AnyMode;
use netsplit_testbed::generate::Overrides;
use netsplit_testbed::world::runtime::Backend;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Abd;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Options {
    /// Injected bug: a read returns the newest value of a quorum without storing it at a quorum.
    skips_write_back: bool,
}

/// A value with its timestamp: a counter, and the write that chose it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
struct Version {
    key: Key,
    counter: u64,
    write: Option<(NodeId, OpId)>,
    value: Option<Value>,
}

impl Version {
    fn initial(key: Key) -> Version {
        Version {
            key,
            counter: 0,
            write: None,
            value: None,
        }
    }
}

#[derive(Clone, Debug)]
enum Message {
    Query(OpId, Key),
    Found(OpId, Version),
    Store(OpId, Version),
    Stored(OpId),
}

netsplit::kinds! { Message {
    "query" => Self::Query(..),
    "found" => Self::Found(..),
    "store" => Self::Store(..),
    "stored" => Self::Stored(..),
} }

impl Size for Message {}
impl Size for Version {}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

impl Protocol for Abd {
    type Message = Message;
    type Timer = ();
    type Record = Version;
    type Request = Request;
    type Response = Response;
    type Note = Never;
    type Options = Options;
}

#[derive(Hash, Debug)]
struct Server(BTreeMap<Key, Version>);

impl Server {
    fn version(&self, key: Key) -> Version {
        self.0.get(&key).copied().unwrap_or(Version::initial(key))
    }
}

impl Process for Server {
    type Protocol = Abd;

    fn boot(
        _: &Arc<Config<Abd>>,
        _: NodeId,
        _: Incarnation,
        _: Now,
        disk: &[Result<Version, Damage>],
        _: &mut Outbox<Abd>,
    ) -> Server {
        Server(disk.iter().flatten().map(|it| (it.key, *it)).collect())
    }

    fn step(&mut self, _: Now, input: Input<Abd>, out: &mut Outbox<Abd>) {
        match input {
            Input::Delivered(client, Message::Query(op, key)) => {
                out.send(client, Message::Found(op, self.version(key)));
            }
            Input::Delivered(client, Message::Store(op, version)) => {
                if version > self.version(version.key) {
                    self.0.insert(version.key, version);
                    out.write(version);
                    out.flush();
                }
                out.send(client, Message::Stored(op));
            }
            Input::Failed(_) | Input::Quit => out.stop("cannot go on"),
            _ => {}
        }
    }
}

/// An operation: it queries a quorum, and then stores `newest` at one.
#[derive(Hash, Debug)]
struct Pending {
    op: OpId,
    request: Request,
    newest: Version,
    is_storing: bool,
    responded: BTreeSet<NodeId>,
}

#[derive(Hash, Debug)]
struct Client {
    me: NodeId,
    config: Arc<Config<Abd>>,
    pending: Option<Pending>,
}

impl Client {
    fn send(&self, out: &mut Outbox<Abd>) {
        let Some(pending) = &self.pending else { return };
        let message = match pending.is_storing {
            true => Message::Store(pending.op, pending.newest),
            false => Message::Query(pending.op, pending.newest.key),
        };
        for server in &self.config.servers {
            if !pending.responded.contains(server) {
                out.send(*server, message.clone());
            }
        }
        out.arm((), Span::millis(100));
    }

    fn on_message(&mut self, from: NodeId, message: &Message, out: &mut Outbox<Abd>) {
        let Some(pending) = &mut self.pending else {
            return;
        };
        match (message, pending.is_storing) {
            (Message::Found(op, version), false) if *op == pending.op => {
                pending.newest = pending.newest.max(*version);
            }
            (Message::Stored(op), true) if *op == pending.op => {}
            _ => return,
        }
        pending.responded.insert(from);
        if pending.responded.len() < majority(self.config.servers.len()) {
            return;
        }
        let is_read = pending.request.is_read();
        if pending.is_storing || is_read && self.config.options.skips_write_back {
            let response = match is_read {
                true => Response::Found(pending.newest.value, Revision(0)),
                false => Response::Written(Revision(0)),
            };
            out.respond(pending.op, Outcome::Ok(response));
            self.pending = None;
            return;
        }
        if let Request::Put(key, value) = pending.request {
            pending.newest = Version {
                key,
                counter: pending.newest.counter + 1,
                write: Some((self.me, pending.op)),
                value: Some(value),
            };
        }
        pending.is_storing = true;
        pending.responded.clear();
        self.send(out);
    }
}

impl Process for Client {
    type Protocol = Abd;

    fn boot(
        config: &Arc<Config<Abd>>,
        me: NodeId,
        _: Incarnation,
        _: Now,
        _: &[Result<Version, Damage>],
        _: &mut Outbox<Abd>,
    ) -> Client {
        Client {
            me,
            config: Arc::clone(config),
            pending: None,
        }
    }

    fn step(&mut self, _: Now, input: Input<Abd>, out: &mut Outbox<Abd>) {
        match input {
            Input::Requested(op, request) => {
                self.pending = Some(Pending {
                    op,
                    request,
                    newest: Version::initial(request.key()),
                    is_storing: false,
                    responded: BTreeSet::new(),
                });
                self.send(out);
            }
            Input::Fired(()) => self.send(out),
            Input::Delivered(from, message) => self.on_message(from, &message, out),
            _ => {}
        }
    }
}

impl Mode for Abd {
    const NAME: &'static str = "abd";
    const ABOUT: &'static str = "registers on quorums that clients collect";
    const SERVERS: &'static [NodeClass] = &[NodeClass::alike(3..=7)];
    const OPERATIONS: &'static [Operation<Abd>] = kv::operations().split_at(2).0;

    type Server = Server;
    type Client = Client;
    type Invariants = ();

    fn promises(_: &Config<Abd>) -> Vec<Guarantee<Abd>> {
        vec![Guarantee::Linearizable(kv::view)]
    }

    fn calm_budget(_: &Config<Abd>) -> Span {
        Span::secs(5)
    }

    fn settled(_: &impl Cluster<Abd>) -> Result<(), String> {
        Ok(())
    }
}

/// Names of the violations in the first ten generated scenarios with a hot key.
fn violations(option: &str) -> Vec<&'static str> {
    let options = [option.to_owned()];
    let first_violation = |seed| {
        let overrides = Overrides {
            options: &options,
            ..Overrides::default()
        };
        let scenario = Abd.read_generated(seed, overrides).expect("it is valid");
        let run = scenario.run(seed, Backend::Default);
        run.violations.first().map(|it| it.broken)
    };
    (16..170).step_by(17).filter_map(first_violation).collect()
}

#[test]
fn read_without_write_back_is_found_in_most_scenarios_with_a_hot_key() {
    let found = violations("skips_write_back = true");
    assert!(found.len() >= 5, "{found:?}");
    assert!(found.iter().all(|it| *it == "linearizable"), "{found:?}");
}

#[test]
fn read_with_write_back_passes_the_same_scenarios() {
    assert_eq!(violations("skips_write_back = false"), [""; 0]);
}
