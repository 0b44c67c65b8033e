//! A service of async code as a system under test.

use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::marker::PhantomData;
use std::ops::RangeInclusive;
use std::rc::Rc;

use netsplit::generator::{BandwidthLimit, Theme};
use netsplit::{
    Cluster, Config, CustomGuarantee, Extras, FaultModel, GeneratorConfig, Guarantee, Incarnation,
    InjectedBug, InvariantViolation, Membership, Mode, NodeClass, NodeId, Protocol, Role, Site,
    Span, kv,
};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::class::{Class, Hosts, node_classes};
use crate::context::{NO_PROCESS, current};
use crate::executor::TaskOrder;
use crate::fs::Record;
use crate::inspect::{Memory, ServiceInvariants};
use crate::message::Message;
use crate::operations;
use crate::process::{AsyncProcess, Wakeup, skip_sync};
use crate::reports::Event;

/// A service of async code: its server, its client, and what it guarantees.
///
/// A marker type implements it; [`Async`] makes it a mode. For a key-value store [`KeyValue`] needs less.
pub trait Service: Sized + 'static {
    /// Name in scenario files.
    const NAME: &'static str;
    /// Description in one sentence.
    const ABOUT: &'static str;
    /// Source of the options' types, as in [`Mode::OPTION_DOCS`].
    const OPTION_DOCS: &'static str = "";
    /// Allowed number of servers, unless it has [`Service::classes`].
    const SERVERS: RangeInclusive<u32> = 1..=9;
    /// Faults that it does not survive, and that generated scenarios leave out: [`CRASHES`](netsplit::generator::CRASHES) if it keeps
    /// nothing on disk.
    const EXCLUDED_FAULTS: &'static [&'static str] = &[];
    /// Faults that cannot affect it, as in [`Mode::UNAFFECTED_BY`]: those of disks if it has no files, for example.
    const UNAFFECTED_BY: &'static [&'static str] = &[];
    /// Operations that a workload can mix. Default none: it has no clients, and [`netsplit::Never`] will do for its requests and responses.
    const OPERATIONS: &'static [netsplit::Operation<Async<Self>>] = &[];
    /// Order in which the ready tasks of a process run.
    const TASK_ORDER: TaskOrder = TaskOrder::Random;
    /// Recovery timeout: how long after the last fault new operations succeed.
    const RECOVERY: Span = Span::secs(30);
    /// Time from convergence ([`Service::settled`]) to the final reads, if reads can be stale: see [`Mode::final_reads_delay`].
    const FINAL_READS_DELAY: Option<Span> = None;
    /// Limits of generated scenarios.
    const GENERATOR: GeneratorConfig = GeneratorConfig::DEFAULT;
    /// What few services need, such as a check of the options or themes of generated scenarios. [`Async`] has its own `needs_disk_space`.
    const EXTRAS: Extras<Async<Self>> = Extras::DEFAULT;
    /// Slow links and disks, as in [`Mode::BANDWIDTH_LIMITS`].
    const BANDWIDTH_LIMITS: &'static [BandwidthLimit] = &[];
    /// All roles that [`Service::role`] reports. Faults can target them.
    const ROLES: &'static [&'static str] = &[];
    /// Names of the invariants that [`Service::after_step`] checks.
    const INVARIANTS: &'static [&'static str] = &[];

    /// Request of a client.
    type Request: Clone + Eq + Hash + Debug + Display + Send;
    /// Response to a client.
    type Response: Clone + Eq + Hash + Debug + Display + Send;
    /// Settings that a scenario can change under `[options]`; `()` if there are none.
    type Options: Clone + Eq + Hash + Debug + Default + Serialize + DeserializeOwned + Send + Sync;

    /// The `main` of a server. The process ends when it returns, and a supervisor starts it again.
    fn server(node: Node<Self::Options>) -> impl Future<Output = ()> + 'static;

    /// The `main` of a client, which does the operations that it gets. A service needs none if it has no operations, or if the
    /// [`Service::site`] of each is a server.
    fn client(
        _node: Node<Self::Options>,
        mut operations: Operations<Self>,
    ) -> impl Future<Output = ()> + 'static {
        async move {
            if let Some(operation) = operations.next().await {
                panic!(
                    "nothing does `{}`: implement `Service::client`, or let `Service::site` name a server",
                    operation.request
                );
            }
        }
    }

    /// Classes of servers, with their host names. [`Service::server`] tells them apart by [`Node::class`]. Default none: there are
    /// [`Service::SERVERS`] equal ones, named `n1`, `n2` and so on.
    fn classes(_options: &Self::Options) -> Vec<Class> {
        Vec::new()
    }

    /// The process in which an operation runs. A server gets its own from [`server_operations`]. Default: the client.
    fn site(_options: &Self::Options, _request: &Self::Request) -> Site {
        Site::Client
    }

    /// Guarantees to clients; each has a checker. Default none.
    fn guarantees(_options: &Self::Options) -> Vec<Guarantee<Async<Self>>> {
        Vec::new()
    }

    /// Bounds of a membership protocol, whose servers [`expose`](crate::expose) their [`Members`](crate::Members): see
    /// [`netsplit::failure_detector`]. Default none.
    fn membership(_options: &Self::Options) -> Option<Membership> {
        None
    }

    /// Guarantees that bring their own checker, as in [`Mode::custom_guarantees`]: sets, counters, transactions. Default none.
    fn custom_guarantees(_options: &Self::Options) -> Vec<CustomGuarantee<Async<Self>>> {
        Vec::new()
    }

    /// [`Service::FINAL_READS_DELAY`], if it depends on the options.
    fn final_reads_delay(_options: &Self::Options) -> Option<Span> {
        Self::FINAL_READS_DELAY
    }

    /// The value of a key that a response shows, for operations that compare with it.
    fn observed_value(
        _request: &Self::Request,
        _response: &Self::Response,
    ) -> Option<(kv::Key, Option<kv::Value>)> {
        None
    }

    /// Whether the service makes progress with only this many of its servers. Default: it needs all.
    fn can_make_progress(_options: &Self::Options, servers: usize, up: usize) -> bool {
        up == servers
    }

    /// The same for a service in which it matters which servers are `up`: [`Hosts::new`] tells their classes. Default:
    /// [`Service::can_make_progress`].
    fn can_make_progress_with(options: &Self::Options, servers: &[NodeId], up: &[NodeId]) -> bool {
        Self::can_make_progress(options, servers.len(), up.len())
    }

    /// Faults beyond the usual ones that it survives, such as lost disks and a lying fsync. Default: none.
    fn fault_model(_options: &Self::Options, _servers: usize) -> FaultModel {
        FaultModel::default()
    }

    /// Learns that a sleep or a timeout of this length has ended in the process that takes a step. It must not call that process.
    #[doc(hidden)]
    fn on_timeout(_length: Span) {}

    /// Role of a server, by the state that it [`expose`](crate::expose)s. Default: none.
    fn role(_server: &AsyncProcess<Self>) -> Option<Role> {
        None
    }

    /// Checks invariants after a server has started or taken a step, and adds violations to `found`. It reads the state that
    /// servers [`expose`](crate::expose).
    fn after_step(
        _cluster: &impl Cluster<Async<Self>>,
        _server: NodeId,
        _memory: &mut Memory,
        _found: &mut Vec<InvariantViolation>,
    ) {
    }

    /// Checks only those of its invariants that netsplit has ready-made, as in [`netsplit::Invariants::after_step_ready_made`].
    fn after_step_ready_made(
        _cluster: &impl Cluster<Async<Self>>,
        _server: NodeId,
        _memory: &mut Memory,
        _found: &mut Vec<InvariantViolation>,
    ) {
    }

    /// Checks servers that have not settled in time, as in [`netsplit::Invariants::after_timeout`].
    fn after_timeout(_cluster: &impl Cluster<Async<Self>>, _found: &mut Vec<InvariantViolation>) {}

    /// Whether the servers have converged, as far as they must recover ([`Cluster::is_sound`]), when all operations of the
    /// recovery phase are done; with a [`Service::FINAL_READS_DELAY`], also before the final reads. Like invariants, it reads exposed
    /// state. Default: any state will do.
    ///
    /// # Errors
    /// Names the missing part.
    fn settled(_cluster: &impl Cluster<Async<Self>>) -> Result<(), String> {
        Ok(())
    }

    /// The same check with the servers and the key that differ, as in [`Mode::convergence`]. Default: the text of [`Service::settled`].
    ///
    /// # Errors
    /// The first difference.
    fn convergence(cluster: &impl Cluster<Async<Self>>) -> Result<(), netsplit::Divergence> {
        Ok(Self::settled(cluster)?)
    }
}

/// Operations that a client of this service is asked for, one at a time.
pub type Operations<S> = operations::Operations<<S as Service>::Request, <S as Service>::Response>;

/// An operation that a client of this service is asked for.
pub type Operation<S> = operations::Operation<<S as Service>::Request, <S as Service>::Response>;

/// The operations that run inside this server, since it is their [`Service::site`]. They wait until the server takes them.
///
/// # Panics
/// Outside of a server of `S`, or if it has taken them before.
#[track_caller]
#[must_use]
pub fn server_operations<S: Service>() -> Operations<S> {
    let taken = current().expect(NO_PROCESS).operations.take();
    let taken = taken.expect("only a server has `server_operations`, and takes them once");
    let own = taken.downcast();
    *own.expect("`server_operations` is called with another service than that of the server")
}

/// The names and classes of the servers of the running scenario.
///
/// # Panics
/// Outside of a simulated process.
#[track_caller]
#[must_use]
pub fn hosts() -> Rc<Hosts> {
    Rc::clone(&current().expect(NO_PROCESS).hosts)
}

/// A key-value store of async code, with the operations `get`, `put`, `delete` and `cas`. It is linearizable, and durable.
///
/// It is a [`Service`] with the requests and responses of [`netsplit::kv`].
pub trait KeyValue: Sized + 'static {
    /// Name in scenario files.
    const NAME: &'static str;
    /// Description in one sentence.
    const ABOUT: &'static str = "key-value store; linearizable";
    /// Allowed number of servers.
    const SERVERS: RangeInclusive<u32> = 1..=9;
    /// Faults that it does not survive, and that generated scenarios leave out: [`CRASHES`](netsplit::generator::CRASHES) if it keeps
    /// nothing on disk.
    const EXCLUDED_FAULTS: &'static [&'static str] = &[];
    /// Slow links and disks, as in [`Mode::BANDWIDTH_LIMITS`].
    const BANDWIDTH_LIMITS: &'static [BandwidthLimit] = &[];
    /// Limits of generated scenarios. `netsplit-madsim` replaces the latencies by uniform ones.
    const GENERATOR: GeneratorConfig = GeneratorConfig::DEFAULT;
    /// Choices of generated scenarios that belong together, as in [`Extras::themes`].
    const THEMES: &'static [Theme] = &[];

    /// The `main` of a server.
    fn server(node: Node) -> impl Future<Output = ()> + 'static;

    /// The `main` of a client, which does the operations that it gets.
    fn client(node: Node, operations: Operations<Self>) -> impl Future<Output = ()> + 'static;

    /// Whether the service makes progress with only this many of its servers. Default: it needs all.
    fn can_make_progress(servers: usize, up: usize) -> bool {
        up == servers
    }

    /// Faults beyond the usual ones that it survives, such as lost disks and a lying fsync. Default: none.
    fn fault_model(_servers: usize) -> FaultModel {
        FaultModel::default()
    }
}

impl<K: KeyValue> Service for K {
    const NAME: &'static str = K::NAME;
    const ABOUT: &'static str = K::ABOUT;
    const SERVERS: RangeInclusive<u32> = K::SERVERS;
    const EXCLUDED_FAULTS: &'static [&'static str] = K::EXCLUDED_FAULTS;
    const EXTRAS: Extras<Async<K>> = Extras {
        themes: K::THEMES,
        ..Extras::DEFAULT
    };
    const BANDWIDTH_LIMITS: &'static [BandwidthLimit] = K::BANDWIDTH_LIMITS;
    const GENERATOR: GeneratorConfig = K::GENERATOR;
    const OPERATIONS: &'static [netsplit::Operation<Async<K>>] = &kv::operations();

    type Request = kv::Request;
    type Response = kv::Response;
    type Options = ();

    fn server(node: Node) -> impl Future<Output = ()> + 'static {
        <K as KeyValue>::server(node)
    }

    fn client(node: Node, operations: Operations<K>) -> impl Future<Output = ()> + 'static {
        <K as KeyValue>::client(node, operations)
    }

    fn guarantees((): &()) -> Vec<Guarantee<Async<K>>> {
        vec![
            Guarantee::Linearizable(kv::view),
            Guarantee::Durable(kv::view),
        ]
    }

    fn observed_value(
        request: &kv::Request,
        response: &kv::Response,
    ) -> Option<(kv::Key, Option<kv::Value>)> {
        kv::observed_value(request, response)
    }

    fn can_make_progress((): &(), servers: usize, up: usize) -> bool {
        <K as KeyValue>::can_make_progress(servers, up)
    }

    fn fault_model((): &(), servers: usize) -> FaultModel {
        <K as KeyValue>::fault_model(servers)
    }
}

/// Identity of a process, its peers and its options.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Node<O = ()> {
    /// Name of this node, as in `n2`; or the first host name that its [`Class`] gives to it alone.
    pub name: String,
    /// Names of all servers, in order. A name is an address: `TcpStream::connect((name, 8080))`.
    pub servers: Vec<String>,
    /// Number of restarts of this node.
    pub restarts: u32,
    /// Settings of the scenario.
    pub options: O,
}

impl<O: Clone> Node<O> {
    pub(crate) fn new(
        me: NodeId,
        config: &Config<impl Protocol<Options = O>>,
        life: Incarnation,
        hosts: &Hosts,
    ) -> Node<O> {
        Node {
            name: hosts.name(me),
            servers: config.servers.iter().map(|it| hosts.name(*it)).collect(),
            restarts: life.0,
            options: config.options.clone(),
        }
    }

    /// The node as scenarios and traces name it, as in `d2`. Its number is that within its class.
    ///
    /// # Panics
    /// Outside of a process of this crate.
    #[track_caller]
    #[must_use]
    pub fn id(&self) -> NodeId {
        current().expect(NO_PROCESS).me
    }

    /// Name of its [`Class`]; `server` in a service without classes, and `client` for a client.
    ///
    /// # Panics
    /// Outside of a process of this crate.
    #[track_caller]
    #[must_use]
    pub fn class(&self) -> String {
        hosts().class(self.id()).unwrap_or("client").to_owned()
    }

    /// Names of the servers of a class, in order.
    ///
    /// # Panics
    /// If there is no such class, and outside of a process of this crate.
    #[track_caller]
    #[must_use]
    pub fn servers_of(&self, class: &str) -> Vec<String> {
        let hosts = hosts();
        let Some(servers) = hosts.servers_of(class) else {
            panic!(
                "`{class}` is not among the classes, {:?}",
                hosts.class_names()
            );
        };
        servers.iter().map(|it| hosts.name(*it)).collect()
    }

    /// Names of all servers but this one.
    pub fn peers(&self) -> impl Iterator<Item = &str> {
        let servers = self.servers.iter().map(String::as_str);
        servers.filter(|name| *name != self.name)
    }
}

/// The mode of a service: `Async::new(Store)`.
pub struct Async<S>(PhantomData<fn() -> S>);

impl<S: Service> Async<S> {
    /// The mode of a service.
    #[must_use]
    pub fn new(_: S) -> Async<S> {
        Async(PhantomData)
    }
}

netsplit::generic_marker!(Async);

impl<S: Service> Protocol for Async<S> {
    type Message = Message;
    type Timer = Wakeup;
    type Record = Record;
    type Request = S::Request;
    type Response = S::Response;
    type Note = Event;
    type Options = S::Options;
}

impl<S: Service> Mode for Async<S> {
    const NAME: &'static str = S::NAME;
    const ABOUT: &'static str = S::ABOUT;
    const OPTION_DOCS: &'static str = S::OPTION_DOCS;
    // An adapter may fill a value's name up to its size, and take the size from what it reads.
    const SMALLEST_VALUE: u32 = 16;
    const SERVERS: &'static [NodeClass] = &[NodeClass::alike(S::SERVERS)];
    const OPERATIONS: &'static [netsplit::Operation<Self>] = S::OPERATIONS;
    const ROLES: &'static [&'static str] = S::ROLES;
    const STREAMS: bool = true;
    const HOLDS_EFFECTS: bool = false;
    const EXCLUDED_FAULTS: &'static [&'static str] = S::EXCLUDED_FAULTS;
    const UNAFFECTED_BY: &'static [&'static str] = S::UNAFFECTED_BY;
    const EXTRAS: Extras<Self> = Extras {
        needs_disk_space: Record::needs_space,
        has_kernel: true,
        truncate: Some(Message::truncate),
        payload: Message::payload,
        ..S::EXTRAS
    };
    const GENERATOR: GeneratorConfig = S::GENERATOR;
    const BANDWIDTH_LIMITS: &'static [BandwidthLimit] = S::BANDWIDTH_LIMITS;
    const BUGS: &'static [InjectedBug<AsyncProcess<S>>] = &[InjectedBug::new(
        "skip_sync",
        "`sync_data` and `sync_all` return before anything is on disk",
        || Box::new(skip_sync::<S>),
    )];

    type Server = AsyncProcess<S>;
    type Client = AsyncProcess<S>;
    type Invariants = ServiceInvariants<S>;

    fn observed_value(
        request: &S::Request,
        response: &S::Response,
    ) -> Option<(kv::Key, Option<kv::Value>)> {
        S::observed_value(request, response)
    }

    fn promises(config: &Config<Self>) -> Vec<Guarantee<Self>> {
        S::guarantees(&config.options)
    }

    fn custom_guarantees(config: &Config<Self>) -> Vec<CustomGuarantee<Self>> {
        S::custom_guarantees(&config.options)
    }

    fn membership(config: &Config<Self>) -> Option<Membership> {
        S::membership(&config.options)
    }

    fn alive_members(server: &AsyncProcess<S>) -> Option<Vec<NodeId>> {
        server.alive_members()
    }

    fn classes(options: &S::Options) -> Result<&'static [NodeClass], String> {
        match &S::classes(options)[..] {
            [] => Ok(Self::SERVERS),
            classes => node_classes(classes),
        }
    }

    fn site(config: &Config<Self>, request: &S::Request) -> Site {
        S::site(&config.options, request)
    }

    fn can_make_progress(config: &Config<Self>, _: &impl Cluster<Self>, core: &[NodeId]) -> bool {
        S::can_make_progress_with(&config.options, &config.servers, core)
    }

    fn fault_model(config: &Config<Self>) -> FaultModel {
        S::fault_model(&config.options, config.servers.len())
    }

    fn calm_budget(_: &Config<Self>) -> Span {
        S::RECOVERY
    }

    fn final_reads_delay(config: &Config<Self>) -> Option<Span> {
        S::final_reads_delay(&config.options)
    }

    fn settled(cluster: &impl Cluster<Self>) -> Result<(), String> {
        S::settled(cluster)
    }

    fn convergence(cluster: &impl Cluster<Self>) -> Result<(), netsplit::Divergence> {
        S::convergence(cluster)
    }
}
