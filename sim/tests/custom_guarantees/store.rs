//! One mode for all ready workloads, since each mode compiles the testbed anew. Its options select the workload and a flaw.
//!
//! Sets and counters are updates that every server accepts and gossips. Transactions run at `n1`, one at a time.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use netsplit::kv::{Key, Value};
use netsplit::{
    ClientHistory, Cluster, Config, CustomGuarantee, Damage, Guarantee, Incarnation, Input,
    Judgement, Mode, Never, NodeClass, NodeId, Now, OpArgs, OpId, OpKind, Operation, Outbox,
    Process, Protocol, RetryingClient, RetryingProtocol, Size, Span, SpanRange,
};
use netsplit_workloads::typed::transactions::{Isolation, Step};
use netsplit_workloads::typed::{counter, set, transactions};
use serde::{Deserialize, Serialize};

const INTERVAL: Span = Span::millis(200);

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct Store;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Options {
    data: Data,
    flaw: Option<Flaw>,
    isolation: Isolation,
    own: Option<Own>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Data {
    #[default]
    Set,
    Counter,
    Lists,
    Registers,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Flaw {
    /// Updates stay in memory.
    SkipsWrites,
    /// `n2`, which no client of the workload asks, ignores gossip.
    DeafReplica,
    /// Reads of a set show an element that nobody added.
    Invents,
    /// Reads are answered like adds.
    WrongResponse,
    /// Transactions that only read see an earlier state.
    StaleReads,
    /// All transactions read an earlier state.
    StaleUpdates,
}

/// Checkers of the mode's own.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Own {
    /// No set has more than five elements.
    SmallSets,
    /// Judges the final reads of a complete history.
    CountsFinalReads,
    Undecided,
    Idle,
    Panics,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) enum Request {
    Set(set::Request),
    Counter(counter::Request),
    Transaction(transactions::Request),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) enum Response {
    Set(set::Response),
    Counter(counter::Response),
    Transaction(transactions::Response),
}

/// `From` for requests, `Display`, and the view of each workload.
macro_rules! workloads {
    ($($variant:ident $module:ident),*) => {
        $(impl From<$module::Request> for Request {
            fn from(request: $module::Request) -> Request {
                Request::$variant(request)
            }
        }

        pub(super) fn $module(request: &Request, response: Option<&Response>) -> Option<($module::Request, Option<$module::Response>)> {
            match (request.clone(), response.cloned()) {
                (Request::$variant(request), Some(Response::$variant(response))) => Some((request, Some(response))),
                (Request::$variant(request), _) => Some((request, None)),
                _ => None,
            }
        })*

        impl fmt::Display for Request {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                match self { $(Request::$variant(it) => it.fmt(f)),* }
            }
        }

        impl fmt::Display for Response {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                match self { $(Response::$variant(it) => it.fmt(f)),* }
            }
        }
    };
}

workloads!(Set set, Counter counter, Transaction transactions);

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) enum Message {
    Request(OpId, Request),
    Response(OpId, Response),
    Gossip(Vec<(OpId, Request)>),
}

netsplit::kinds! { Message {
    "request" => Self::Request(..),
    "response" => Self::Response(..),
    "gossip" => Self::Gossip(..),
} }

impl Size for Message {}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

impl Protocol for Store {
    type Message = Message;
    type Timer = ();
    type Record = Message;
    type Request = Request;
    type Response = Response;
    type Note = Never;
    type Options = Options;
}

impl RetryingProtocol for Store {
    const RETRY: () = ();

    fn retry_after(_: &Options) -> SpanRange {
        INTERVAL.into()
    }

    fn request(op: OpId, request: Request) -> Message {
        Message::Request(op, request)
    }

    fn response(message: Message) -> Option<(OpId, Response)> {
        match message {
            Message::Response(op, response) => Some((op, response)),
            _ => None,
        }
    }

    fn server(config: &Config<Store>, client: NodeId, attempt: usize) -> NodeId {
        let place = client.number() as usize + attempt;
        match config.options.flaw {
            Some(Flaw::DeafReplica) => config.servers[0],
            _ => config.servers[place % config.servers.len()],
        }
    }

    fn only_server(request: &Request) -> Option<NodeId> {
        match request {
            Request::Set(request) => request.server(),
            Request::Counter(request) => request.server(),
            Request::Transaction(_) => Some(NodeId::server(1)),
        }
    }
}

type Objects = BTreeMap<Key, Vec<Value>>;

#[derive(Hash, Debug)]
pub(super) struct Server {
    peers: Vec<NodeId>,
    flaw: Option<Flaw>,
    is_deaf: bool,
    updates: BTreeMap<OpId, (Request, Response)>,
    objects: Objects,
    earlier: Objects,
}

fn execute(objects: &mut Objects, request: &transactions::Request) -> Response {
    let mut reads = Vec::new();
    for step in &request.0 {
        match *step {
            Step::Read(key) => reads.push(objects.get(&key).cloned().unwrap_or_default()),
            Step::Append(key, value) => objects.entry(key).or_default().push(value),
            Step::Write(key, value) => *objects.entry(key).or_default() = vec![value],
        }
    }
    Response::Transaction(transactions::Response::Committed(reads))
}

impl Server {
    fn read(&self, request: &Request) -> Option<Response> {
        let updates = self.updates.values().map(|(request, _)| request);
        Some(match request {
            Request::Set(set::Request::Add(..)) | Request::Counter(counter::Request::Add(..)) => {
                return None;
            }
            Request::Set(_) if self.flaw == Some(Flaw::WrongResponse) => {
                Response::Set(set::Response::Added)
            }
            Request::Set(read) => {
                let elements = updates.filter_map(|it| match it {
                    Request::Set(set::Request::Add(key, value)) if *key == read.key() => {
                        Some(*value)
                    }
                    _ => None,
                });
                let (name, bytes) = (999_999, 8);
                let invented = (self.flaw == Some(Flaw::Invents)).then_some(Value { name, bytes });
                Response::Set(set::Response::Elements(elements.chain(invented).collect()))
            }
            Request::Counter(read) => {
                let amounts = updates.map(|it| match it {
                    Request::Counter(counter::Request::Add(key, amount)) if *key == read.key() => {
                        *amount
                    }
                    _ => 0,
                });
                Response::Counter(counter::Response::Sum(amounts.sum()))
            }
            Request::Transaction(it) if it.is_read() && self.flaw == Some(Flaw::StaleReads) => {
                execute(&mut self.earlier.clone(), it)
            }
            Request::Transaction(_) => return None,
        })
    }

    /// Applies an update once, however often it arrives.
    fn update(&mut self, op: OpId, request: Request, out: &mut Outbox<Store>) -> Response {
        if let Some((_, response)) = self.updates.get(&op) {
            return response.clone();
        }
        let response = match &request {
            Request::Set(_) => Response::Set(set::Response::Added),
            Request::Counter(_) => Response::Counter(counter::Response::Added),
            Request::Transaction(it) if self.flaw == Some(Flaw::StaleUpdates) => {
                execute(&mut self.objects, it);
                execute(&mut self.earlier.clone(), it)
            }
            Request::Transaction(it) => execute(&mut self.objects, it),
        };
        if self.flaw != Some(Flaw::SkipsWrites) {
            out.write(Message::Request(op, request.clone()));
            out.flush();
        }
        self.updates.insert(op, (request, response.clone()));
        response
    }
}

impl Process for Server {
    type Protocol = Store;

    fn boot(
        config: &Arc<Config<Store>>,
        me: NodeId,
        _: Incarnation,
        _: Now,
        disk: &[Result<Message, Damage>],
        out: &mut Outbox<Store>,
    ) -> Server {
        let Options { data, flaw, .. } = config.options;
        let gossips = matches!(data, Data::Set | Data::Counter);
        let mut server = Server {
            peers: config.others(me).filter(|_| gossips).collect(),
            flaw,
            is_deaf: flaw == Some(Flaw::DeafReplica) && me == NodeId::server(2),
            updates: BTreeMap::new(),
            objects: Objects::new(),
            earlier: Objects::new(),
        };
        for record in disk.iter().flatten() {
            if let Message::Request(op, request) = record.clone() {
                server.update(op, request, &mut Outbox::new());
            }
        }
        // What it has read may be in the cache only.
        out.flush();
        out.arm((), INTERVAL);
        server
    }

    fn step(&mut self, _: Now, input: Input<Store>, out: &mut Outbox<Store>) {
        match input {
            Input::Delivered(client, Message::Request(op, request)) => {
                let response = self.read(&request);
                let response = response.unwrap_or_else(|| self.update(op, request, out));
                out.send(client, Message::Response(op, response));
            }
            Input::Delivered(_, Message::Gossip(updates)) if !self.is_deaf => {
                for (op, request) in updates {
                    self.update(op, request, out);
                }
            }
            Input::Fired(()) => {
                out.arm((), INTERVAL);
                self.earlier.clone_from(&self.objects);
                for peer in &self.peers {
                    let updates = self.updates.iter().map(|(op, it)| (*op, it.0.clone()));
                    out.send(*peer, Message::Gossip(updates.collect()));
                }
            }
            Input::Failed(_) | Input::Quit => out.stop("cannot go on"),
            _ => {}
        }
    }
}

/// The ready operation with this index, or the last one.
fn request(config: &Config<Store>, args: OpArgs, index: usize) -> Request {
    let of = |all: &[Operation<Store>]| (all[index.min(all.len() - 1)].request)(config, args);
    match config.options.data {
        Data::Set => of(&set::operations()),
        Data::Counter => of(&counter::operations()),
        Data::Lists => of(&transactions::list_operations()),
        Data::Registers => of(&transactions::register_operations()),
    }
}

fn small_sets(history: &ClientHistory<'_, Store>) -> Judgement {
    let mut judged = 0;
    for operation in &history.operations {
        if let Some(Response::Set(set::Response::Elements(elements))) = operation.response() {
            judged += 1;
            if elements.len() > 5 {
                return Judgement::violated(judged, "more than 5 elements", [operation.id]);
            }
        }
    }
    Judgement::holds(judged)
}

fn own_guarantee(own: Own) -> CustomGuarantee<Store> {
    CustomGuarantee::new("own", "a rule of the test", move |history| match own {
        Own::SmallSets => small_sets(history),
        Own::CountsFinalReads => {
            let reads = history.operations.iter().filter(|it| it.is_final_read);
            Judgement::holds(reads.filter(|_| history.is_complete).count() as u64)
        }
        Own::Undecided => Judgement::unknown(1, "too hard"),
        Own::Idle => Judgement::holds(0),
        Own::Panics => panic!("out of ideas"),
    })
}

impl Mode for Store {
    const NAME: &'static str = "store";
    const ABOUT: &'static str = "sets, counters and transactions";
    const SERVERS: &'static [NodeClass] = &[NodeClass::alike(2..=5)];
    const OPERATIONS: &'static [Operation<Store>] = &[
        Operation::new("read", "read", OpKind::Read, |c, args| request(c, args, 0)),
        Operation::new("add", "add", OpKind::Write, |c, args| request(c, args, 1)),
        Operation::new("other", "subtract", OpKind::Write, |c, args| {
            request(c, args, 2)
        }),
    ];

    type Server = Server;
    type Client = RetryingClient<Store>;
    type Invariants = ();

    fn promises(_: &Config<Store>) -> Vec<Guarantee<Store>> {
        Vec::new()
    }

    fn custom_guarantees(config: &Config<Store>) -> Vec<CustomGuarantee<Store>> {
        let options = &config.options;
        let ready = match options.data {
            Data::Set => set::guarantee_with_view(set)
                .with_final_reads(|key, at| Some(set::Request::ReadAt(key, at).into())),
            Data::Counter => counter::guarantee_with_view(counter)
                .with_final_reads(|key, at| Some(counter::Request::ReadAt(key, at).into())),
            Data::Lists => transactions::lists_with_view(options.isolation, transactions),
            Data::Registers => transactions::registers_with_view(options.isolation, transactions),
        };
        match options.own {
            Some(Own::Idle) => vec![own_guarantee(Own::Idle)],
            own => [ready].into_iter().chain(own.map(own_guarantee)).collect(),
        }
    }

    fn can_make_progress(config: &Config<Store>, _: &impl Cluster<Store>, core: &[NodeId]) -> bool {
        // With the flaw, `n1` has every update.
        match (config.options.data, config.options.flaw) {
            (Data::Set | Data::Counter, None) => core.len() == config.servers.len(),
            _ => core.contains(&NodeId::server(1)),
        }
    }

    fn calm_budget(_: &Config<Store>) -> Span {
        INTERVAL * 20
    }

    fn settled(_: &impl Cluster<Store>) -> Result<(), String> {
        Ok(())
    }
}
