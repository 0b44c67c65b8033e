//! A replicated key-value store from two items: the type of its messages, and a function that handles one event.
//!
//! [`KvMode`] makes a [`Mode`] of a [`KvProtocol`], with clients, a workload and checkers. This store has one server:
//!
//! ```
//! use std::collections::BTreeMap;
//! use std::ops::RangeInclusive;
//!
//! use netsplit::kv::{Key, Request, Response, Revision, Value};
//! use netsplit::kv_protocol::{Context, Event, KvMode, KvProtocol};
//!
//! #[derive(Default, Hash, Debug)]
//! struct Store(BTreeMap<Key, Value>);
//!
//! impl KvProtocol for Store {
//!     const SERVERS: RangeInclusive<u32> = 1..=1;
//!
//!     type Message = (Key, Value);
//!
//!     fn step(&mut self, event: Event<(Key, Value)>, node: &mut Context<'_, Store>) {
//!         match event {
//!             Event::Start(records) => self.0.extend(records),
//!             Event::Request(caller, Request::Put(key, value)) => {
//!                 self.0.insert(key, value);
//!                 node.write((key, value));
//!                 node.flush();
//!                 node.respond(caller, Response::Written(Revision(0)));
//!             }
//!             Event::Request(caller, Request::Get(key)) => {
//!                 node.respond(caller, Response::Found(self.0.get(&key).copied(), Revision(0)));
//!             }
//!             _ => {}
//!         }
//!     }
//! }
//!
//! const MODE: KvMode<Store> = KvMode::new();
//! ```
//!
//! `docs/tutorial/first-protocol.md` builds a replicated one. Implement [`Mode`] itself for options, streams, several classes of
//! servers, roles, injected bugs, or a client of your own.
//!
//! # A request arrives at most once
//!
//! A write that is executed twice is not linearizable, and a first protocol should not need sessions to prevent that. So clients
//! behave as Jepsen's do over TCP. A client sends each request once, to one server. Without a response within
//! [`KvProtocol::TIMEOUT`] the outcome is unknown, and the client moves on to the next server.
//!
//! The network can still duplicate a request. A server remembers the newest request of each client, and drops any that is not newer. A
//! restart erases that memory, so a request names the incarnation that it is meant for, and any other answers with a reset.
//! Messages between servers have no such protection: they can be lost, duplicated and reordered.

mod message;
mod processes;

use std::fmt::{self, Debug};
use std::hash::Hash;
use std::marker::PhantomData;
use std::ops::RangeInclusive;

pub use self::message::{KvMessage, Payload};
pub use self::processes::{KvClient, KvServer};
use crate::kv::{self, Request, Response};
use crate::{
    Cluster, Config, Extras, Guarantee, InvariantViolation, Invariants, Mode, Never, NodeClass,
    NodeId, Now, OpId, Operation, Outbox, Protocol, Span, SpanRange,
};

/// The state of one server of a key-value store. See the [module](self) for an example.
///
/// Only [`Self::Message`] and [`Self::step`] are required. A server begins as `Self::default()`, also after a crash.
pub trait KvProtocol: Default + Hash + Debug + 'static {
    /// What servers send each other, and what they write to their disks. Traces show it as `Debug` does.
    type Message: Clone + Eq + Hash + Debug + Send + Sync;

    /// Handles one event. A panic is reported as a violation.
    fn step(&mut self, event: Event<Self::Message>, node: &mut Context<'_, Self>);

    /// Name in scenario files and commands.
    const NAME: &'static str = "kv";
    /// Description in one sentence.
    const ABOUT: &'static str = "a key-value store";
    /// Allowed number of servers.
    const SERVERS: RangeInclusive<u32> = 1..=9;
    /// Operations of clients. Default: `get` and `put`. `&kv::operations()` adds `delete` and `cas`.
    const OPERATIONS: &'static [Operation<KvMode<Self>>] = kv::operations().split_at(2).0;
    /// Time between two [ticks](Event::Tick). Each is drawn from this range.
    const TICK: SpanRange = SpanRange::new(Span::millis(50), Span::millis(100));
    /// Time after which a client gives up on an operation, and turns to the next server.
    const TIMEOUT: Span = Span::secs(1);
    /// Time after the last fault within which operations succeed again and the replicas have [converged](Self::converged). It must
    /// leave a client one [`Self::TIMEOUT`] for each server that is down.
    const RECOVERY: Span = Span::secs(15);
    /// Faults that sweeps leave out, such as [`CRASHES`](crate::generator::CRASHES) for a store without a disk.
    const EXCLUDED_FAULTS: &'static [&'static str] = &[];
    /// What few protocols need, such as themes of generated scenarios. [`KvMode`] has its own `message_label`.
    const EXTRAS: Extras<KvMode<Self>> = Extras::DEFAULT;

    /// Guarantees to clients. Default: each key is linearizable, and acknowledged writes are durable.
    ///
    /// Without [`Guarantee::Linearizable`], the final reads wait until the replicas have [converged](Self::converged).
    fn guarantees() -> Vec<Guarantee<KvMode<Self>>> {
        vec![
            Guarantee::Linearizable(kv::view),
            Guarantee::Durable(kv::view),
        ]
    }

    /// Number of servers, any of them, with which a cluster of this size makes progress. Sweeps keep the others down for good.
    /// Default: all.
    fn quorum(servers: usize) -> usize {
        servers
    }

    /// Whether the running servers agree, as they must within [`Self::RECOVERY`]. Default: they need not.
    ///
    /// # Errors
    /// Names what differs.
    fn converged(_servers: &[(NodeId, &Self)]) -> Result<(), String> {
        Ok(())
    }

    /// Checks the running servers after each step of one of them.
    ///
    /// # Errors
    /// What was expected and what was found. The run fails with a violation of `invariant`.
    fn invariant(_servers: &[(NodeId, &Self)]) -> Result<(), String> {
        Ok(())
    }

    /// Bytes of a message on a link or a disk. Default: its size in memory, without what pointers lead to.
    fn size(message: &Self::Message) -> usize {
        size_of_val(message)
    }
}

/// What happens to a server. `M` is its [`KvProtocol::Message`].
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub enum Event<M> {
    /// The server starts, with the records on its disk, oldest first. A crash can lose the records behind the last flush.
    Start(Vec<M>),
    /// A request of a client. It arrives at most once, and at one server only.
    Request(Caller, Request),
    /// A message from this server. It may be late, duplicated or reordered.
    Message(NodeId, M),
    /// [`KvProtocol::TICK`] has passed: the time for heartbeats, timeouts and retransmissions.
    Tick,
}

/// The operation that a response belongs to. It is unique in a run, and can travel in messages: any server may respond.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub struct Caller {
    /// Operation. Later ones have higher ids.
    pub op: OpId,
    /// Client. It waits for one operation at a time.
    pub client: NodeId,
}

impl Debug for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.client, self.op)
    }
}

/// What a server knows of its cluster, and what it can do in a step.
///
/// Effects happen in the order of the calls, and a crash can fall between any two.
#[derive(Debug)]
pub struct Context<'a, P: KvProtocol> {
    me: NodeId,
    servers: &'a [NodeId],
    now: Now,
    seed: u64,
    out: &'a mut Outbox<KvMode<P>>,
}

impl<'a, P: KvProtocol> Context<'a, P> {
    /// This server.
    pub fn me(&self) -> NodeId {
        self.me
    }

    /// All servers in order, this one included.
    pub fn servers(&self) -> &'a [NodeId] {
        self.servers
    }

    /// The clocks of this server.
    pub fn now(&self) -> Now {
        self.now
    }

    /// Seed for random numbers. Each start of each server has its own.
    pub fn seed(&self) -> u64 {
        self.seed
    }

    /// Sends a message to a server, which can be this one. It leaves when every flush before it is done.
    #[track_caller]
    pub fn send(&mut self, to: NodeId, message: P::Message) {
        self.out.send(to, KvMessage::Peer(Payload(message)));
    }

    /// [Sends](Self::send) a message to all servers, this one included.
    #[track_caller]
    pub fn broadcast(&mut self, message: P::Message) {
        for server in self.servers {
            self.send(*server, message.clone());
        }
    }

    /// Appends a record to the disk's cache.
    #[track_caller]
    pub fn write(&mut self, record: P::Message) {
        self.out.write(Payload(record));
    }

    /// Makes all records durable. Later messages and responses wait for that. If the disk fails, the server restarts.
    #[track_caller]
    pub fn flush(&mut self) {
        self.out.flush();
    }

    /// Responds to a client, when every flush before it is done. A store without revisions gives `Revision(0)` in all responses.
    #[track_caller]
    pub fn respond(&mut self, caller: Caller, response: Response) {
        let message = KvMessage::Response(caller.op, response);
        self.out.send(caller.client, message);
    }

    /// Tells a client that its operation has no effect, now or later. The client turns to the next server.
    #[track_caller]
    pub fn refuse(&mut self, caller: Caller) {
        self.out.send(caller.client, KvMessage::Refusal(caller.op));
    }
}

/// The [`Mode`] of a [`KvProtocol`].
pub struct KvMode<P>(PhantomData<fn() -> P>);

impl<P> KvMode<P> {
    /// The mode, for `netsplit_sim::main` and tests.
    pub const fn new() -> KvMode<P> {
        KvMode(PhantomData)
    }
}

// A derive would ask the same of `P`.
impl<P> Default for KvMode<P> {
    fn default() -> KvMode<P> {
        KvMode::new()
    }
}

crate::generic_marker!(KvMode);

impl<P: KvProtocol> Protocol for KvMode<P> {
    type Message = KvMessage<P>;
    type Timer = ();
    type Record = Payload<P>;
    type Request = Request;
    type Response = Response;
    type Note = Never;
    type Options = ();
}

impl<P: KvProtocol> Mode for KvMode<P> {
    const NAME: &'static str = P::NAME;
    const ABOUT: &'static str = P::ABOUT;
    const SERVERS: &'static [NodeClass] = &[NodeClass::alike(P::SERVERS)];
    const OPERATIONS: &'static [Operation<Self>] = P::OPERATIONS;
    const EXCLUDED_FAULTS: &'static [&'static str] = P::EXCLUDED_FAULTS;
    const EXTRAS: Extras<Self> = Extras {
        message_label,
        ..P::EXTRAS
    };

    type Server = KvServer<P>;
    type Client = KvClient<P>;
    type Invariants = KvMode<P>;

    fn promises(_: &Config<Self>) -> Vec<Guarantee<Self>> {
        P::guarantees()
    }

    fn calm_budget(_: &Config<Self>) -> Span {
        P::RECOVERY
    }

    fn settled(cluster: &impl Cluster<Self>) -> Result<(), String> {
        let sound = cluster.up().filter(|(id, _)| cluster.is_sound(*id));
        P::converged(&Vec::from_iter(sound.map(|(id, it)| (id, &it.state))))
    }

    fn observed_value(
        request: &Request,
        response: &Response,
    ) -> Option<(kv::Key, Option<kv::Value>)> {
        kv::observed_value(request, response)
    }

    fn gives_up_early(_: &Config<Self>) -> bool {
        true
    }

    fn can_make_progress(config: &Config<Self>, _: &impl Cluster<Self>, core: &[NodeId]) -> bool {
        core.len() >= P::quorum(config.servers.len())
    }

    fn final_reads_delay(_: &Config<Self>) -> Option<Span> {
        let is_linearizable = |it: &Guarantee<Self>| matches!(it, Guarantee::Linearizable(_));
        (!P::guarantees().iter().any(is_linearizable)).then_some(Span::ZERO)
    }
}

/// The name of the variant, if the protocol's messages are an enum.
fn message_label<P: KvProtocol>(message: &KvMessage<P>) -> Option<String> {
    let KvMessage::Peer(payload) = message else {
        return None;
    };
    let mut name = payload.to_string();
    let end = name.find(|it: char| !it.is_alphanumeric() && it != '_');
    name.truncate(end.unwrap_or(name.len()));
    name.starts_with(char::is_alphabetic).then_some(name)
}

impl<P: KvProtocol> Invariants<KvMode<P>> for KvMode<P> {
    const NAMES: &'static [&'static str] = &["invariant"];

    fn after_step(
        &mut self,
        cluster: &impl Cluster<KvMode<P>>,
        _: NodeId,
        found: &mut Vec<InvariantViolation>,
    ) {
        let servers = Vec::from_iter(cluster.up().map(|(id, it)| (id, &it.state)));
        if let Err(evidence) = P::invariant(&servers) {
            found.push(InvariantViolation::new(Self::NAMES[0], evidence));
        }
    }
}
