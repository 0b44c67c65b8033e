//! A protocol as a system under test.
//!
//! A mode is a marker type that carries its [`Protocol`] and says how the processes form a cluster, which operations clients
//! have, what the protocol guarantees, which faults it survives, and how soon it recovers. The testbed does the rest for all
//! modes alike.

use std::ops::RangeInclusive;

use crate::generator::BandwidthLimit;
use crate::injected_bug::InjectedBug;
use crate::invariant::{Cluster, Invariants};
use crate::kv;
use crate::process::{Config, Process, Protocol};
use crate::replication::Tracker;
use crate::{CustomGuarantee, Divergence, Extras, GeneratorConfig, Membership, NodeId, Site, Span};

pub use crate::guarantee::{
    GeneratedId, Guarantee, IdView, LimitCall, LimitView, LogCall, LogOp, LogView, PresenceCall,
    PresenceView, ReadFrom, RegistryCall, RegistryView, View,
};

/// A replication protocol as a system under test.
///
/// All items but the required ones have defaults.
///
/// - **Required:** [`Self::NAME`], [`Self::ABOUT`], [`Self::SERVERS`], [`Self::OPERATIONS`], [`Self::Server`], [`Self::Client`],
///   [`Self::Invariants`], [`Self::promises`], [`Self::calm_budget`], [`Self::settled`].
/// - **Further guarantees:** [`Self::convergence`], [`Self::custom_guarantees`], [`Self::membership`], [`Self::alive_members`].
/// - **Cluster:** [`Self::classes`], [`Self::site`], [`Self::ROLES`], [`Self::STREAMS`], [`Self::CLIENT_STREAMS`],
///   [`Self::HOLDS_EFFECTS`], [`Self::READS_SYSTEM_CLOCK`], [`Self::answer_timeouts`], [`Self::uses_dns`],
///   [`Self::observed_value`], [`Self::refusal`], [`Self::gives_up_early`].
/// - **Fault model:** [`Self::EXCLUDED_FAULTS`], [`Self::BUGS`], [`Self::CONSEQUENCES`], [`Self::FORGETTABLE_FIELDS`],
///   [`Self::fault_model`], [`Self::can_make_progress`], [`Self::backlog`], [`Self::final_reads_delay`], [`Self::startup_time`],
///   [`Self::holds_despite`].
/// - **Generator and benchmarks:** [`Self::GENERATOR`], [`Self::UNAFFECTED_BY`], [`Self::BANDWIDTH_LIMITS`],
///   [`Self::ACCEPTS_EQUAL_VALUES`], [`Self::SMALLEST_VALUE`], [`Self::REPLICATION`].
/// - **Descriptions:** [`Self::OPTION_DOCS`], [`Self::MESSAGE_DOCS`], [`Self::EVENT_DOCS`].
/// - **All else:** [`Self::EXTRAS`].
pub trait Mode: Protocol {
    // Required.

    /// Name in scenario files and folders.
    const NAME: &'static str;
    /// Description in one sentence: the real system, and the main guarantee.
    const ABOUT: &'static str;
    /// Classes of servers. With one class a scenario gives a number (`nodes = 5`), with several a number for each name
    /// (`nodes = { session = 3, data = 4 }`).
    const SERVERS: &'static [NodeClass];
    /// Operations that a workload can mix. A mode without any has no clients, and its scenarios no `[workload]`.
    ///
    /// The first of kind [`OpKind::Read`] reads every key at the end of a run. So does, for [`Guarantee::Durable`],
    /// [`Guarantee::NewestWins`] and [`Guarantee::BoundedLoss`], the first one that the view translates without a response; for a log
    /// it must read the source. If the view translates no reading operation in that way, all of this kind do.
    const OPERATIONS: &'static [Operation<Self>];
    /// A server; an enum of the roles, if there are several.
    type Server: Process<Protocol = Self>;
    /// A client. It is part of the protocol: it decides which server it asks, and when it asks again. A mode without
    /// clients names its server here.
    type Client: Process<Protocol = Self>;
    /// Invariants of the servers' state.
    type Invariants: Invariants<Self>;

    /// Guarantees to clients; each has a checker.
    #[doc(alias = "guarantees")]
    fn promises(config: &Config<Self>) -> Vec<Guarantee<Self>>;

    /// Recovery timeout: how long after the last fault new operations succeed and replicas have converged. It is measured on
    /// the slowest clock that the `drift` of the scenario allows.
    #[doc(alias = "recovery_timeout")]
    fn calm_budget(config: &Config<Self>) -> Span;

    /// Whether the replicas have converged, as far as they must recover ([`Cluster::is_sound`]).
    ///
    /// # Errors
    /// Names the missing part. [`Mode::convergence`] can name its servers and its key as values.
    #[doc(alias = "converged")]
    fn settled(cluster: &impl Cluster<Self>) -> Result<(), String>;

    // Further guarantees.

    /// The check of [`Mode::settled`], with the servers and the key that differ. This is what a run calls, and its report shows the
    /// last steps of the first server. Default: the text of `settled`, about no server.
    ///
    /// A mode that has it writes `settled` as `Self::convergence(cluster).map_err(|divergence| divergence.text)`.
    ///
    /// # Errors
    /// The first difference, as [`divergence!`](crate::divergence) makes it.
    fn convergence(cluster: &impl Cluster<Self>) -> Result<(), Divergence> {
        Ok(Self::settled(cluster)?)
    }

    /// Guarantees that bring their own checker: the ready ones of `netsplit_sim::workloads` for sets, counters and transactions, or
    /// those of the mode. Default none.
    fn custom_guarantees(_config: &Config<Self>) -> Vec<CustomGuarantee<Self>> {
        Vec::new()
    }

    /// Bounds of a membership protocol, whose guarantees are about [`Mode::alive_members`]: see [`crate::failure_detector`].
    /// Default none.
    fn membership(_config: &Config<Self>) -> Option<Membership> {
        None
    }

    /// The view of a server, for [`Mode::membership`]: the members that it holds alive, with or without itself. A member that is only
    /// suspected is among them. It is read after each step.
    ///
    /// `None` before the server has a view, and once it leaves the cluster by itself. Others may then hold it alive or dead.
    fn alive_members(_server: &Self::Server) -> Option<Vec<NodeId>> {
        None
    }

    // Cluster.

    /// Classes of servers under these options. Default: [`Mode::SERVERS`].
    ///
    /// # Errors
    /// What is wrong with the classes, and what would be right.
    fn classes(_options: &Self::Options) -> Result<&'static [NodeClass], String> {
        Ok(Self::SERVERS)
    }

    /// The process in which an operation runs. Default: its client.
    fn site(_config: &Config<Self>, _request: &Self::Request) -> Site {
        Site::Client
    }

    /// All roles that the processes report ([`Process::role`]). Faults can target them.
    const ROLES: &'static [&'static str] = &[];
    /// Whether its processes open streams ([`crate::Outbox::open`]). If not, no stream fault is accepted.
    const STREAMS: bool = false;
    /// Whether clients open streams too. If not, generated faults hit only streams between servers.
    const CLIENT_STREAMS: bool = Self::STREAMS;
    /// Whether the world holds outward effects back until the flushes asked for before them are done. Processes that wait for
    /// [`crate::Input::Flushed`] themselves, as async code does, turn it off: then only what waits for a flush is late.
    const HOLDS_EFFECTS: bool = true;
    /// Whether its processes may read the time from the system, as code of other crates does. Under `--cfg madsim` that clock then
    /// follows the simulated time, which costs a tenth of a simple event. Processes that use only [`crate::Now`] turn it off.
    const READS_SYSTEM_CLOCK: bool = true;

    /// Timeouts within which other servers have to answer, or the system makes no progress even without faults. A scenario
    /// whose round trips are longer gets a warning. Default none.
    fn answer_timeouts(_config: &Config<Self>) -> Vec<AnswerTimeout> {
        Vec::new()
    }

    /// Whether its processes find each other through the name service ([`crate::Outbox::resolve`]). If not, they know each
    /// other from their configuration.
    fn uses_dns(_config: &Config<Self>) -> bool {
        false
    }

    /// The value of a key that a response shows, for operations that compare with it ([`OpArgs::known`]).
    fn observed_value(
        _request: &Self::Request,
        _response: &Self::Response,
    ) -> Option<(kv::Key, Option<kv::Value>)> {
        None
    }

    /// The reason, if a response says that the system has refused a request of an operator. A `[[step]]` that is refused tests
    /// nothing, and is reported with it. Default: only [`crate::Outcome::Failed`] is a refusal.
    fn refusal(_response: &Self::Response) -> Option<String> {
        None
    }

    /// Whether its clients can give up on an operation before the bound of [`Guarantee::Available`] is over. One timeout is no
    /// violation then. A client that waits for the whole bound, over several operations in a row, without a success is one.
    /// Default false: every timeout without a fault is a violation.
    fn gives_up_early(_config: &Config<Self>) -> bool {
        false
    }

    // Fault model.

    /// Keys of faults that it does not survive, such as `crash` or the `loss` of `[network]`: generated scenarios leave them out.
    /// [`CRASHES`](crate::generator::CRASHES) and [`LOST_MESSAGES`](crate::generator::LOST_MESSAGES) are for protocols that keep
    /// nothing on disk, and for those that need every message. Servers that [`Mode::can_make_progress`] does not need can still crash
    /// for good, unless `pause` or `partition` is excluded.
    const EXCLUDED_FAULTS: &'static [&'static str] = &[];
    /// Bugs that a scenario can inject into its servers, to test that the checkers find them. See [`bugs!`](crate::bugs).
    const BUGS: &'static [InjectedBug<Self::Server>] = &[];
    /// Invariants that end no run of a scenario with `violated`, unless it names them: those that break together with other
    /// guarantees. They are reported beside the expected violation, and fail the scenario only without it.
    /// See [`invariants!`](crate::invariants).
    const CONSEQUENCES: &'static [&'static str] = &[];

    /// Fields of a server that a rewrite of its disk may lose, as the violation of `rewrite_keeps_state` names them: `stats.writes`.
    const FORGETTABLE_FIELDS: &'static [&'static str] = &[];

    /// Faults that it survives, and how many at once. Default: none of those that [`FaultModel`] lists.
    fn fault_model(_config: &Config<Self>) -> FaultModel {
        FaultModel::default()
    }

    /// Whether these servers can make progress while all others stay down for good, given the present state. Default: all
    /// servers are needed.
    fn can_make_progress(
        config: &Config<Self>,
        _cluster: &impl Cluster<Self>,
        core: &[NodeId],
    ) -> bool {
        core.len() == config.servers.len()
    }

    /// Work that replicas still have to catch up on, such as entries that they lack. The recovery may go on past its timeout as long
    /// as each timeout has made this less.
    fn backlog(_cluster: &impl Cluster<Self>) -> u64 {
        0
    }

    /// Time from convergence ([`Mode::settled`]) to the final reads of every key, for a system whose reads can be stale. Zero will do if
    /// `settled` compares the replicas; they must then converge without these reads. It grows with `drift`.
    /// Default: the final reads do not wait for convergence.
    fn final_reads_delay(_config: &Config<Self>) -> Option<Span> {
        None
    }

    /// Time from the first response to a client until the cluster is up: from then on the bounds of a guarantee hold, unless a
    /// fault excuses them. It grows with `drift`. Default none: the start takes as long as the guarantee's `recovery`, which is also
    /// the most that it may take.
    fn startup_time(_config: &Config<Self>, _guarantee: &Guarantee<Self>) -> Option<Span> {
        None
    }

    /// Whether the bounds of a guarantee hold during a fault. Default false: every fault suspends them while it lasts, and for
    /// the guarantee's `recovery` after that.
    fn holds_despite(
        _config: &Config<Self>,
        _guarantee: &Guarantee<Self>,
        _fault: ServerFault,
    ) -> bool {
        false
    }

    // Generator.

    /// Limits of generated scenarios.
    const GENERATOR: GeneratorConfig = GeneratorConfig::DEFAULT;
    /// Keys of faults that cannot affect it, such as `step_clock` if no process reads [`Now::wall`](crate::Now::wall). Generated
    /// scenarios have other faults in their place. Those of disks need not be named if [`Protocol::Record`] is [`crate::Never`].
    const UNAFFECTED_BY: &'static [&'static str] = &[];
    /// Whether a write may have the value that its key holds already. Some generated scenarios then have such writes. It is for
    /// linearizable stores that take no value for the id of a request; the checkers of weaker guarantees need unique values.
    const ACCEPTS_EQUAL_VALUES: bool = false;
    /// Fewest bytes of the values of unusual size that some generated scenarios have. Raise it if a value travels as so many real
    /// bytes, which have to hold its name.
    const SMALLEST_VALUE: u32 = 0;
    /// Slow links and disks, for every ninth generated scenario: `sweep --shard 9/9` runs only these.
    const BANDWIDTH_LIMITS: &'static [BandwidthLimit] = &[];
    /// Test of when a write has reached every replica, for the replicated rate, lag and backlog: see [`crate::replication`]. Only
    /// runs that report these call it. Default none: they are not measured.
    const REPLICATION: Option<Tracker<Self>> = None;

    // Descriptions.

    /// Source of the options' types, as by `include_str!("options.rs")`. Their doc comments describe the options in
    /// `netsplit list`, the schema and the manual. The outermost struct must be named `Options`.
    const OPTION_DOCS: &'static str = "";
    /// Sources of the types of messages, as by `include_str!("message.rs")`. The doc comments of their variants describe the
    /// messages in `netsplit list` and the manual. Include the file with their [`kinds!`](crate::kinds), which has one kind a line.
    const MESSAGE_DOCS: &'static [&'static str] = &[];
    /// The same for events ([`Protocol::Note`]).
    const EVENT_DOCS: &'static [&'static str] = &[];

    /// What few modes need, such as a check of the options, themes of generated scenarios, or a benchmark profile.
    const EXTRAS: Extras<Self> = Extras::DEFAULT;
}

/// A class of servers: its name, and how many a system can have.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NodeClass {
    /// Name in scenario files, where there are several classes.
    pub name: &'static str,
    /// Letter in the names of its servers, from `a` to `z` but not `c`: `n1`, `n2`.
    pub letter: char,
    /// Allowed number of servers.
    pub number: RangeInclusive<u32>,
}

impl NodeClass {
    /// The only class of a system, whose servers are named `n1`, `n2` and so on.
    pub const fn alike(number: RangeInclusive<u32>) -> NodeClass {
        NodeClass {
            name: "server",
            letter: 'n',
            number,
        }
    }

    /// Names of the first `number` servers.
    pub fn names(&self, number: u32) -> impl Iterator<Item = NodeId> {
        let letter = self.letter;
        (1..=number).map(move |number| NodeId::new(letter, number))
    }
}

/// Workload and network of a scenario, for [`Extras::option_warnings`].
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Conditions {
    /// Names of the operations that the workload, its phases or the steps ask for.
    pub operations: Vec<&'static str>,
    /// Size of a value in bytes.
    pub value_bytes: u32,
    /// Shortest round trip between a client and a server.
    pub client_round_trip: Span,
    /// Window of a stream in bytes.
    pub stream_window: u32,
}

/// Timeout within which other servers have to answer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AnswerTimeout {
    /// Option that sets it, with a dot behind each table that it stands in; `None` if it is fixed.
    pub option: Option<&'static str>,
    /// Round trip from which on the system may make no progress.
    pub round_trip: Span,
    /// Number of other servers that have to answer in that time.
    pub answers: usize,
    /// Servers that ask and answer.
    pub among: Vec<NodeId>,
}

impl AnswerTimeout {
    /// Timeout within which one of these voters needs a majority of them.
    pub fn of_majority(
        option: &'static str,
        round_trip: Span,
        voters: impl IntoIterator<Item = NodeId>,
    ) -> AnswerTimeout {
        let among: Vec<NodeId> = voters.into_iter().collect();
        AnswerTimeout {
            option: Some(option),
            round_trip,
            answers: crate::recovery::majority(among.len()) - 1,
            among,
        }
    }
}

/// Faults that a mode survives. Generated scenarios have any number of other faults, except for [`Mode::EXCLUDED_FAULTS`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct FaultModel {
    /// Servers that may lose their disk in one run, by a wipe or by a corrupt record.
    pub lost_servers: u32,
    /// Whether a disk may report a flush that it did not do.
    pub lying_flushes: bool,
    /// Largest drift of a monotonic clock, in parts per million. Some generated scenarios go up to it.
    pub drift_ppm: u32,
    /// Largest difference between wall clocks; `None` if any is fine.
    pub clocks_apart: Option<Span>,
    /// Time until the loss of a queue is noticed, where that takes longer than recovery from other faults. Until then
    /// checkers treat the server as faulty. It grows with `drift`.
    pub queue_missed: Span,
}

/// Fault of a server or between two, for [`Mode::holds_despite`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum ServerFault {
    /// The server is down or paused. A guarantee that holds despite that is still suspended for its `recovery` after the server
    /// leaves and after it returns, while [`Mode::can_make_progress`] denies that the others are enough, and from a request of an
    /// operator until the server returns.
    Down(NodeId),
    /// Its wall clock is stepped or frozen.
    Clock(NodeId),
    /// Its disk is slow, stalled or full, or fails.
    Disk(NodeId),
    /// It has another fault: of its processor, its queues or its name service.
    Other(NodeId),
    /// The link between two servers has any fault, in one direction or both.
    Link(NodeId, NodeId),
    /// The cluster is not up yet ([`Mode::startup_time`]). Unless a registry holds despite that, an update that it acknowledges so
    /// early has the whole `recovery` to arrive.
    Start,
}

/// An operation that clients can be asked for.
#[derive(Debug)]
pub struct Operation<M: Mode> {
    /// Name in scenario files.
    pub name: &'static str,
    /// Description in a few words.
    pub about: &'static str,
    /// Whether it reads or writes.
    pub does: OpKind,
    /// Makes the request from random arguments.
    pub request: fn(&Config<M>, OpArgs) -> M::Request,
}

impl<M: Mode> Operation<M> {
    /// An operation.
    pub const fn new(
        name: &'static str,
        about: &'static str,
        does: OpKind,
        request: fn(&Config<M>, OpArgs) -> M::Request,
    ) -> Operation<M> {
        Operation {
            name,
            about,
            does,
            request,
        }
    }
}

/// An operation for named servers, such as the removal of one.
#[derive(Debug)]
pub struct Action<M: Mode> {
    /// Name of the [`Operation`].
    pub operation: &'static str,
    /// Letter of the [`NodeClass`] whose servers it takes.
    pub class: char,
    /// Whether it takes several servers, or only one.
    pub takes_several: bool,
    /// Makes the request for these servers, of which there is at least one.
    pub request: fn(&Config<M>, &[NodeId]) -> M::Request,
}

/// Whether an operation reads or writes.
///
/// In the recovery phase every client first reads and then writes; at the end every key is read once more.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OpKind {
    /// Reads, and changes nothing.
    Read,
    /// Returns the present value, and may change it.
    ReadWrite,
    /// Writes, or tries to.
    Write,
    /// Changes the configuration of the system and none of its data. The recovery phase does without, and its response ends no
    /// outage of the clients.
    Admin,
}

/// Random arguments of an operation; each mode turns them into its own request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OpArgs {
    /// Key.
    pub key: kv::Key,
    /// Value; unique among the writes of a run, unless the mode has [`Mode::ACCEPTS_EQUAL_VALUES`].
    pub value: kv::Value,
    /// Value that any client last saw at the key, for operations that compare.
    pub known: Option<kv::Value>,
}
