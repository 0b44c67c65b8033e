//! Simulation of a distributed system: one ordered event queue on one thread, as in TigerBeetle and FoundationDB.
//!
//! [`World::run`] takes the next event, advances the clock to its time, hands the input to a process and executes the
//! effects in order. The state has two parts. `environment` depends on no protocol: machines, network, streams, name
//! service, clients and faults. `nodes` is compiled for each protocol: processes, with their messages, records and
//! timers.
//!
//! A message passes these modules: `nodes::effects` sends it, `net::network` determines its delivery, `event_queue` keeps it
//! until it arrives, and `nodes::dispatch` hands it to the receiver, whose effects begin the next round.
//!
//! `nemesis` binds the targets of a fault to nodes when it is due, begins and ends its action, and logs it for the checkers.
//! The effect on a message is decided in `net`, and that on a flush or a step in `host`.
//!
//! Traces and the timeline page are `tracing` events with structured fields. A run without a subscriber records nothing,
//! and tracing cannot change a run.

mod audit;
mod client_driver;
pub mod current_step;
mod digest_tag;
mod environment;
pub mod event_pairs;
pub mod event_queue;
mod goals;
pub(crate) mod guarantees;
mod host;
mod nemesis;
mod net;
mod node_index;
pub(crate) mod nodes;
pub mod probe;
mod radix_heap;
pub mod runtime;
mod scheduler;

use std::hash::{Hash, Hasher};

use netsplit::{Kinds, Mode, NodeId, Outbox, Protocol, Span, Time, Violation};
use rustc_hash::FxHasher;

use self::environment::{EnvEvent, Environment, Processes};
pub use self::environment::{Gauges, Traffic};
pub use self::guarantees::{
    FORBIDDEN_EVENT, RECOVERS, REWRITE_KEEPS_STATE, SHORT_OUTAGES, WORLD_GUARANTEES,
};
pub use self::host::lifecycle::{GracefulStops, StoppedProcess};
pub use self::host::{clock, cpu, disk};
pub use self::nemesis::{FaultCount, FaultPart, FaultRecord, StruckRepetition, director, recovery};
pub use self::net::{dns, network, streams};
use self::nodes::Nodes;
pub use self::nodes::Observer;
use self::nodes::any_message::Boxes;
use self::nodes::meter::{Meter, Readings};
use self::nodes::node::Node;
use self::nodes::probed::Probed;
use self::nodes::rewrites::Rewrites;
use self::runtime::Runtime;
use self::scheduler::{Event, Scheduler};
use crate::setup::Scenario;
pub use crate::{faults as fault, faults::target, panics, random, setup::latency};
use netsplit_checkers::fault_log::FaultLog;
use netsplit_checkers::history::History;

/// Limit of events at one time, beyond which simulated time counts as stopped.
const MAX_EVENTS_AT_ONE_TIME: u64 = 1_000_000;

/// Limit of queued events, in addition to [`MAX_QUEUED_PER_HOST`] for each host and [`MAX_QUEUED_PER_PEER`] for each pair
/// of servers. Beyond it, each event causes more than one other.
const MAX_QUEUED_EVENTS: usize = 250_000;

/// Limit of queued events for each host.
const MAX_QUEUED_PER_HOST: usize = 1000;

/// Limit of queued events for each pair of servers: three stream directions (two of the open stream, one of the previous
/// stream), four timers (dial, connect, write, read) and one spare.
///
/// It counts pairs and not streams. A mesh of a thousand servers opens a million streams in a second and stays within the
/// limit, while a process that opens streams without end exceeds it.
const MAX_QUEUED_PER_PEER: usize = 8;

impl<P: Protocol> Event<P> {
    /// Evidence of a livelock that ends with this event.
    #[cold]
    fn livelock(self, ids: &[NodeId]) -> String {
        let id = |slot: u32| ids[slot as usize];
        let last = match self {
            Event::Timer { host, .. } => format!("; the last is a timer of {}", id(host)),
            Event::Flushed { host, .. } => format!("; the last is a flush of {}", id(host)),
            Event::Deliver { from, to, .. } => {
                format!("; the last is a message from {} to {}", id(from), id(to))
            }
            Event::Segment(_) | Event::Env(_) => String::new(),
        };
        format!(
            "more than {MAX_EVENTS_AT_ONE_TIME} events at one instant, as from a timer that is armed again with a delay of zero{last}"
        )
    }
}

/// Result of a run.
pub struct RunResult<M: Mode> {
    /// Hash of all events and of the final state of processes and clients. Equal runs have equal digests.
    pub digest: u64,
    /// Violated guarantees and invariants.
    pub violations: Vec<Violation>,
    /// Cause of the violation, for guarantees that can fail in several ways: the location of a panic, or the part of the
    /// recovery that is missing.
    pub cause: String,
    /// Faults that never took effect, so that the run shows less than intended.
    pub unknown: Vec<String>,
    /// How often each fault and step was due, and struck.
    pub fault_counts: Vec<FaultCount>,
    /// End of the fault phase. The code of a test ends it before the `duration` of its scenario.
    pub(crate) phase_end: Time,
    /// First violation of each invariant that did not end the run, since the scenario expects another violation.
    pub also_violated: Vec<Violation>,
    /// Lines of the `[[fault]]`s that affected nothing: no message, disk access or lookup that they apply to occurred.
    pub idle_faults: Vec<usize>,
    /// Number of faults and steps that were due, but had not taken effect when the run ended.
    pub blocked_faults: usize,
    /// Servers without which the system has recovered, since they stopped by themselves.
    pub stopped_servers: Vec<StoppedProcess>,
    /// First stop of a process by itself, with no fault since its start.
    pub unprovoked_stop: Option<StoppedProcess>,
    /// Outcomes of the graceful stops of servers.
    pub graceful_stops: GracefulStops,
    /// Operations of clients, and their outcomes.
    pub history: History<M>,
    /// Fault log for the checkers.
    pub log: FaultLog,
    /// Time from the end of the fault phase to complete recovery; none if the system did not recover.
    pub converged: Option<Span>,
    /// Traffic by kind of message.
    pub messages: Vec<Traffic>,
    /// Number of messages of code written for madsim. Their kinds and sizes are unknown.
    pub guest_messages: u64,
    /// Number of finished flushes.
    pub flushes: u64,
    /// Number of simulation events: the cost of the run.
    pub events: u64,
    /// Number of delivered messages.
    pub delivered: u64,
    /// Protocol events by kind.
    pub notes: Vec<u64>,
    /// Kind, time and node of the first protocol event of each kind.
    pub first_notes: Vec<(usize, Time, NodeId)>,
    /// Protocol events since the first fault, by kind. All events, if there was no fault.
    pub notes_under_faults: Vec<u64>,
    /// Number of steps that the run has reached of each goal of the mode ([`netsplit::GeneratorConfig::goals`]).
    pub goals: Vec<usize>,
    /// Pairs of protocol events that happened close together.
    pub event_pairs: event_pairs::EventPairs,
    /// Metrics of the servers that are up at the end; empty if the protocol has none.
    pub gauges: Vec<(NodeId, Gauges)>,
    /// Faults that happened.
    pub faults: Vec<FaultRecord>,
    /// Time from which the times of the scenario have counted.
    pub origin: Time,
    /// Time at which a process has said that the system is set up.
    pub set_up: Option<Time>,
    /// End of the run.
    pub ended: Time,
}

/// Running simulation.
pub struct World<'a, M: Mode> {
    env: Environment<'a>,
    nodes: Nodes<'a, M>,
    runtime: Runtime,
    /// Number of events so far.
    event_count: u64,
    /// Whether a recovery phase follows the fault phase.
    recovers: bool,
}

impl<M: Mode> Nodes<'_, M> {
    fn format_disks(&mut self, env: &Environment) {
        for (node, id) in self.all.iter_mut().zip(&env.ids) {
            self.stepping_node = Some(*id);
            node.format(&self.scenario.config, *id);
        }
        self.stepping_node = None;
    }

    /// Handles one event. Unless the run `recovers`, it ends with its fault phase.
    #[inline(always)]
    fn handle(&mut self, env: &mut Environment, event: Event<M>, recovers: bool) {
        match event {
            Event::Deliver {
                from,
                to,
                bytes,
                message,
            } => self.deliver(env, (from, to), bytes, message),
            Event::Segment(segment) => self.deliver_on_stream(env, segment),
            Event::Timer {
                host,
                index,
                incarnation,
            } => self.timer_event(env, host, index, incarnation),
            Event::Flushed { host, flush } => self.flushed(env, host as usize, flush),
            Event::Env(EnvEvent::RecoveryStart) if !recovers => env.over = true,
            Event::Env(event) => env.handle(self, event),
        }
    }

    /// Gauges of the servers, and the digest with the state of all processes.
    fn final_state(&self, env: &mut Environment) -> (Vec<(NodeId, Gauges)>, FxHasher) {
        let (mut gauges, mut digest) = (Vec::new(), env.stats.digest.clone());
        digest.write_u64(env.stats.receivers.finish());
        let panic = panics::of(&mut || {
            gauges = env.gauges(self);
            self.all
                .iter()
                .for_each(|node| node.process.hash(&mut digest));
        });
        // An earlier violation can have left a process in the middle of a step.
        if let Some(panic) = panic.filter(|_| env.violations.is_empty()) {
            let evidence = format!("`gauges` or `hash` of a process panicked: {panic}");
            env.violate("no_panic", &panic.location, evidence);
        }
        (gauges, digest)
    }
}

impl<'a, M: Mode> World<'a, M> {
    /// Creates the simulation of a scenario under a seed.
    pub fn new(scenario: &'a Scenario<M>, seed: u64, runtime: Runtime) -> World<'a, M> {
        let ids = scenario.nodes();
        let nodes = (0..).zip(&ids).map(|(slot, id)| {
            let mut node = Node::new(seed, slot);
            if let Some(injected) = scenario.mistake.filter(|_| !id.is_client()) {
                node.bug = Some((injected.plant)());
            }
            node
        });
        let mut nodes = Nodes {
            scenario,
            events: Scheduler::new(runtime.nodes(ids.len())),
            all: nodes.collect(),
            history: History::default(),
            invariants: M::Invariants::default(),
            found_violations: Vec::new(),
            checked_servers: match scenario.expect.ignores_invariants && !scenario.checks.ready_made
            {
                true => 0,
                false => scenario.servers.len(),
            },
            rewrites: scenario.checks.rewrites.then(Rewrites::new),
            out: Outbox::new(),
            boxes: Boxes::default(),
            observer: None,
            meter: None,
            stepping_node: None,
            booting: false,
            failed_writes: 0,
            probed: Probed::default(),
        };
        let kinds = (M::Message::KINDS.len(), scenario.events.len());
        let mut env = Environment::new(scenario, seed, kinds);
        // The effects of a program come from its host, whose lines would tell nothing.
        if env.probe.as_ref().is_some_and(|it| it.shows_sources) && !M::HOSTS_PROGRAMS {
            *nodes.out.sources() = Some(Vec::new());
        }
        if let Scheduler::External(_) = nodes.events {
            env.network.use_external();
        }
        World {
            env,
            nodes,
            runtime,
            event_count: 0,
            recovers: true,
        }
    }

    /// Turns invariants and the recovery phase off, for benchmarks.
    #[must_use]
    pub fn without_checks(mut self) -> World<'a, M> {
        (self.nodes.checked_servers, self.recovers) = (0, false);
        self.nodes.rewrites = None;
        self
    }

    /// Adds an observer.
    #[must_use]
    pub fn observed_by(mut self, observer: &'a mut dyn Observer<M>) -> World<'a, M> {
        self.nodes.observer = Some(observer);
        self
    }

    /// Resets the counters of messages and flushes at a time: the system warms up before it.
    #[must_use]
    pub fn counting_from(mut self, at: Time) -> World<'a, M> {
        self.nodes.schedule(at, EnvEvent::WarmupEnd);
        self
    }

    /// Runs the fault phase and the recovery phase, up to the first violation.
    pub fn run(self) -> RunResult<M> {
        self.run_to_end().0
    }

    /// The same with a meter, which fills in these readings.
    pub(crate) fn run_metered(mut self, readings: Readings) -> (RunResult<M>, Readings) {
        self.env.network.count_bytes(self.env.servers);
        self.nodes.meter = Some(Box::new(Meter::new(readings)));
        self.run_to_end()
    }

    fn run_to_end(mut self) -> (RunResult<M>, Readings) {
        panics::set_run(Some((&self.env.setup.source.path, self.env.seed)));
        current_step::set_running(Some(self.env.seed));
        let panic = panics::of(&mut || {
            self.run_events();
            self.nodes.read_meter(&self.env, Time::NEVER);
        });
        if let Some(panic) = &panic {
            if let Some(external) = self.nodes.external() {
                self.env.now = self.env.now.max(external.now());
            }
            let node = self.nodes.stepping_node.or(panic.guest);
            let node = node.map_or_else(|| "the simulation".into(), |id| id.to_string());
            let evidence = format!("{node} panicked: {panic}");
            self.env.violate("no_panic", &panic.location, evidence);
        }
        if self.env.probe.is_some() {
            panics::ignore(panic.as_ref(), &mut || self.nodes.end_probed_run(&self.env));
        }
        let readings = self.nodes.meter.take().map(|meter| meter.readings);
        (self.finish(panic.as_ref()), readings.unwrap_or_default())
    }

    fn run_events(&mut self) {
        let World {
            env,
            nodes,
            runtime,
            event_count,
            recovers,
        } = self;
        nodes.format_disks(env);
        director::take_attached();
        env.begin(nodes);
        let orders = director::take_attached();
        let pairs = env.servers * env.servers;
        let scheduled = env.schedule.faults.len();
        let bound = MAX_QUEUED_EVENTS
            + MAX_QUEUED_PER_HOST * nodes.all.len()
            + MAX_QUEUED_PER_PEER * pairs
            + scheduled;
        let mut at_this_time = 0;
        while !env.over {
            let Some((at, event)) = nodes.events.pop() else {
                break;
            };
            if env.probe.is_some() && !nodes.begin_probed_step(env, at, *event_count + 1) {
                break;
            }
            if at > env.now {
                if nodes.meter.is_some() {
                    nodes.read_meter(env, at);
                }
                if M::READS_SYSTEM_CLOCK {
                    runtime.advance(at.since(env.now));
                }
                env.now = at;
                at_this_time = 0;
            }
            at_this_time += 1;
            *event_count += 1;
            if at_this_time > MAX_EVENTS_AT_ONE_TIME {
                env.violate("no_livelock", "", event.livelock(&env.ids));
                return;
            }
            nodes.handle(env, event, *recovers);
            if let Some(orders) = &orders {
                env.obey(nodes, orders);
            }
            let queued = nodes.events.len() + env.clogs.waiting();
            if queued > bound {
                let evidence = format!("{queued} events are queued, and {bound} are allowed");
                env.violate("no_message_storm", "", evidence);
            }
        }
    }

    fn finish(self, panic: Option<&panics::Panic>) -> RunResult<M> {
        let World {
            mut env,
            mut nodes,
            event_count,
            ..
        } = self;
        let (gauges, mut digest) = nodes.final_state(&mut env);
        let guest_messages = nodes.external().map_or(0, |it| it.guest_messages());
        if !env.schedule.over {
            env.observe_active_faults();
        }
        env.schedule.trim_turns(&env.setup.faults, env.now);
        env.log_clocks();
        env.log.run_ended(env.now);
        nemesis::log_terms::log_terms(nodes.scenario, &nodes.history, &mut env.log);
        let stopped_servers = env.stopped_servers();
        // The end of a run is no event of the system, so a destructor that panics violates nothing.
        for mut node in nodes.all {
            panics::ignore(panic, &mut || drop(node.process.take()));
        }
        // madsim drops the tasks of guests with its nodes, which the events own.
        let mut events = Some(nodes.events);
        panics::ignore(panic, &mut || drop(events.take()));
        panics::set_run(None);
        current_step::set_running(None);
        for operation in nodes.history.operations() {
            operation.request.hash(&mut digest);
            if let Some((moment, outcome)) = &operation.ended {
                (moment.order, outcome).hash(&mut digest);
            }
        }
        // A run that ended early may have had no time for all faults.
        let without_effect = if env.violations.is_empty() && !env.setup.expect.has_optional_faults {
            env.schedule.without_effect()
        } else {
            Vec::new()
        };
        let goals = env.stats.goals.finish(M::GENERATOR.goals.len());
        let notes = env.stats.notes;
        RunResult {
            digest: digest.finish(),
            violations: env.violations,
            cause: env.cause,
            unknown: without_effect,
            fault_counts: env.schedule.counts(env.setup),
            phase_end: env.schedule.ended.min(env.origin + env.setup.length),
            also_violated: env.also_violated,
            idle_faults: env.schedule.idle(),
            blocked_faults: env.schedule.blocked(),
            stopped_servers,
            unprovoked_stop: env.stats.unprovoked_stop,
            graceful_stops: env.stats.graceful_stops,
            history: nodes.history,
            log: env.log,
            converged: env.clients.converged,
            messages: env.stats.messages,
            guest_messages,
            flushes: env.stats.flushes,
            events: event_count,
            delivered: env.stats.delivered,
            notes_under_faults: (notes.iter().zip(&env.stats.notes_before_faults))
                .map(|(all, before)| all - before)
                .collect(),
            notes,
            first_notes: env.stats.first_notes,
            goals,
            event_pairs: env.stats.event_pairs.finish(),
            gauges,
            faults: env.schedule.records,
            origin: env.origin,
            set_up: env.set_up,
            ended: env.now,
        }
    }
}
