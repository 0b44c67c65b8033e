//! A service as a system under test: what its servers and clients run, and what it guarantees.

use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::marker::PhantomData;
use std::ops::RangeInclusive;

use netsplit::{
    Cluster, Config, CustomGuarantee, Extras, FaultModel, GeneratorConfig, Guarantee, Mode, Never,
    NodeClass, NodeId, Protocol, Span, kv,
};
use netsplit_async::{KeyValue, Node, operations};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::process::{GuestProcess, Report};
use crate::unsupported;

/// A service that was written for madsim: its server, its client, and what it guarantees.
///
/// A marker type implements it; [`Madsim`](crate::Madsim) makes it a mode. For a key-value store [`KeyValue`] needs less.
pub trait Service: Sized + 'static {
    /// Name in scenario files.
    const NAME: &'static str;
    /// Description in one sentence.
    const ABOUT: &'static str;
    /// Source of the options' types, as in [`Mode::OPTION_DOCS`].
    const OPTION_DOCS: &'static str = "";
    /// Allowed number of servers.
    const SERVERS: RangeInclusive<u32> = 1..=9;
    /// Faults that it does not survive, and that generated scenarios leave out: [`CRASHES`](netsplit::generator::CRASHES) if it keeps
    /// nothing on disk.
    const EXCLUDED_FAULTS: &'static [&'static str] = &[];
    /// Operations that a workload can mix.
    const OPERATIONS: &'static [netsplit::Operation<Guest<Self>>];
    /// Recovery timeout: how long after the last fault new operations succeed. madsim tries a broken link again after up to ten
    /// seconds.
    const RECOVERY: Span = Span::secs(60);
    /// Time in which the replicas converge after the last write, if reads can be stale. The final reads of every key wait that long.
    const FINAL_READS_DELAY: Option<Span> = None;
    /// Limits of generated scenarios. Latencies have to be uniform.
    const GENERATOR: GeneratorConfig = GENERATOR;
    /// What few services need, such as a check of the options or themes of generated scenarios.
    const EXTRAS: Extras<Guest<Self>> = Extras::DEFAULT;

    /// Request of a client.
    type Request: Clone + Eq + Hash + Debug + Display + Send + Sync;
    /// Response to a client.
    type Response: Clone + Eq + Hash + Debug + Display + Send + Sync;
    /// Settings that a scenario can change under `[options]`; `()` if there are none.
    type Options: Clone + Eq + Hash + Debug + Default + Serialize + DeserializeOwned + Send + Sync;

    /// The `main` of a server. The process ends when it returns, and a supervisor starts it again.
    fn server(node: Node<Self::Options>) -> impl Future<Output = ()> + 'static;

    /// The `main` of a client, which does the operations that it gets.
    fn client(
        node: Node<Self::Options>,
        operations: Operations<Self>,
    ) -> impl Future<Output = ()> + 'static;

    /// Guarantees to clients; each has a checker.
    fn guarantees(options: &Self::Options) -> Vec<Guarantee<Guest<Self>>>;

    /// Guarantees that bring their own checker, as in [`Mode::custom_guarantees`]: sets, counters, transactions. Default none.
    fn custom_guarantees(_options: &Self::Options) -> Vec<CustomGuarantee<Guest<Self>>> {
        Vec::new()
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

    /// Number of servers that may lose their files in one run. Default: none.
    fn lost_disks(_servers: usize) -> u32 {
        0
    }
}

/// Operations that a client of this service is asked for, one at a time.
pub type Operations<S> = operations::Operations<<S as Service>::Request, <S as Service>::Response>;

/// An operation that a client of this service is asked for.
pub type Operation<S> = operations::Operation<<S as Service>::Request, <S as Service>::Response>;

/// Limits of generated scenarios for a network with uniform latencies.
pub const GENERATOR: GeneratorConfig = GeneratorConfig {
    latencies: &[
        "\"1ms..2ms\"",
        "\"1ms..5ms\"",
        "\"1ms..15ms\"",
        "\"5ms..20ms\"",
    ],
    ..GeneratorConfig::DEFAULT
};

impl<K: KeyValue> Service for K {
    const NAME: &'static str = K::NAME;
    const ABOUT: &'static str = K::ABOUT;
    const SERVERS: RangeInclusive<u32> = K::SERVERS;
    const EXCLUDED_FAULTS: &'static [&'static str] = K::EXCLUDED_FAULTS;
    const EXTRAS: Extras<Guest<K>> = Extras {
        themes: K::THEMES,
        ..Extras::DEFAULT
    };
    const GENERATOR: GeneratorConfig = GeneratorConfig {
        latencies: GENERATOR.latencies,
        ..K::GENERATOR
    };
    const OPERATIONS: &'static [netsplit::Operation<Guest<K>>] = &kv::operations();

    type Request = kv::Request;
    type Response = kv::Response;
    type Options = ();

    fn server(node: Node) -> impl Future<Output = ()> + 'static {
        <K as KeyValue>::server(node)
    }

    fn client(node: Node, operations: Operations<K>) -> impl Future<Output = ()> + 'static {
        <K as KeyValue>::client(node, operations)
    }

    fn guarantees((): &()) -> Vec<Guarantee<Guest<K>>> {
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

    fn lost_disks(servers: usize) -> u32 {
        <K as KeyValue>::fault_model(servers).lost_servers
    }
}

/// Protocol of a service, for the types of its operations and guarantees.
pub struct Guest<S>(PhantomData<fn() -> S>);

netsplit::generic_marker!(Guest);

impl<S: Service> Protocol for Guest<S> {
    type Message = Report<S::Response>;
    type Timer = Never;
    type Record = Never;
    type Request = S::Request;
    type Response = S::Response;
    type Note = Never;
    type Options = S::Options;
}

impl<S: Service> Mode for Guest<S> {
    const NAME: &'static str = S::NAME;
    const ABOUT: &'static str = S::ABOUT;
    const OPTION_DOCS: &'static str = S::OPTION_DOCS;
    // An adapter may fill a value's name up to its size, and take the size from what it reads.
    const SMALLEST_VALUE: u32 = 16;
    const SERVERS: &'static [NodeClass] = &[NodeClass::alike(S::SERVERS)];
    const OPERATIONS: &'static [netsplit::Operation<Self>] = S::OPERATIONS;
    const HOLDS_EFFECTS: bool = false;
    const EXCLUDED_FAULTS: &'static [&'static str] = &unsupported::refused_and(S::EXCLUDED_FAULTS);
    const GENERATOR: GeneratorConfig = S::GENERATOR;
    const EXTRAS: Extras<Self> = S::EXTRAS;

    type Server = GuestProcess<S>;
    type Client = GuestProcess<S>;
    type Invariants = ();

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

    fn fault_model(config: &Config<Self>) -> FaultModel {
        FaultModel {
            lost_servers: S::lost_disks(config.servers.len()),
            ..FaultModel::default()
        }
    }

    fn can_make_progress(config: &Config<Self>, _: &impl Cluster<Self>, core: &[NodeId]) -> bool {
        S::can_make_progress(&config.options, config.servers.len(), core.len())
    }

    fn calm_budget(_: &Config<Self>) -> Span {
        S::RECOVERY
    }

    fn final_reads_delay(_: &Config<Self>) -> Option<Span> {
        S::FINAL_READS_DELAY
    }

    fn settled(_: &impl Cluster<Self>) -> Result<(), String> {
        Ok(())
    }
}
