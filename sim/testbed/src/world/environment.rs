//! Simulation state that depends on no protocol: machines, network, name service, clients, faults and statistics.
//!
//! It is compiled once for all protocols. [`Nodes`](super::nodes::Nodes) holds the processes with their messages and
//! records, and is compiled for each protocol; this module reaches it through [`Processes`]. Functions that run for each
//! event are `#[inline]`, so that they are optimised together with the protocol.

use std::hash::Hasher;

use netsplit::{
    Counterexample, Divergence, LossyQueue, MachineEvent, NodeId, StreamId, Time, Violation,
};
use rustc_hash::FxHasher;

use super::client_driver::ClientDriver;
use super::event_pairs::EventPairCounter;
use super::goals::GoalProgress;
use super::node_index::NodeIndex;
use super::scheduler::ExternalSimulator;
use crate::journal::Observed;
use crate::load::{GeneratedOp, Replica};
use crate::random::{Chance, Draw};
use crate::setup::{Invocation, Setup};
use crate::world::host::clock::Clock;
use crate::world::host::lifecycle::{GracefulStops, StoppedProcess};
use crate::world::host::machine::Machine;
use crate::world::nemesis::FaultSchedule;
use crate::world::nemesis::watch::Watch;
use crate::world::net::clog::Clogs;
use crate::world::net::dns::{DnsResponse, NameService};
use crate::world::net::network::Network;
use crate::world::net::streams::{FirstSegment, Streams};
use crate::world::nodes::any_message::AnyMessage;
use crate::world::probe::Probe;
use crate::world::trace::JournalState;
use netsplit_checkers::fault_log::FaultLog;
use netsplit_checkers::history::AnyHistory;

/// Event that depends on no protocol.
#[derive(Clone)]
pub(crate) enum EnvEvent {
    /// A client's next operation is due.
    Invoke { client: u32 },
    /// The first segment on a blocked direction of a stream is sent again.
    Retransmit(FirstSegment),
    /// A corrupt message arrives.
    CorruptMessage { from: u32, to: u32 },
    /// A supervisor restarts a process that stopped.
    Restart { host: u32 },
    /// The name service responds.
    DnsResponse(Box<DnsResponse>),
    /// A busy processor may be free.
    CpuFree { host: u32 },
    /// A scheduled fault is due.
    Fault(usize),
    /// A client has become free while steps wait.
    WaitingSteps,
    /// A part of a fault begins or ends.
    FaultPart { fault: u32, part: u32, on: bool },
    /// A comparison of the replicas may go on.
    Compare,
    /// The fault phase ends, and the recovery phase begins.
    RecoveryStart,
    /// Clients and replicas may have recovered.
    CheckRecovery,
    /// The time to recover is over, unless it was extended.
    RecoveryDeadline,
}

/// Input that depends on no protocol, except for the message on a stream.
pub(crate) enum EnvInput {
    Quit,
    Resolved(Vec<NodeId>),
    Opened(StreamId, u32),
    Arrived(StreamId, AnyMessage),
    Credit(StreamId, u32),
    Closed(StreamId, netsplit::CloseReason),
}

/// Processes of a run, for code that depends on no protocol.
pub(crate) trait Processes {
    /// Schedules an event.
    fn schedule(&mut self, at: Time, event: EnvEvent);
    /// Schedules the arrival of a segment that is at its receiver already, or comes in the packet of the one before it.
    fn schedule_arrival(&mut self, at: Time, segment: FirstSegment);
    /// Schedules the arrival of a segment that one host sends to another.
    fn transmit(&mut self, from: usize, to: usize, at: Time, segment: FirstSegment);
    /// Nodes of the external simulator, if it executes this run.
    fn external(&mut self) -> Option<&mut dyn ExternalSimulator>;

    /// The operations of the clients so far.
    fn history(&self) -> AnyHistory<'_>;
    /// Varies the later draws of all timers.
    fn vary_timers(&mut self, salt: u64);
    /// Fits the timers of a process to a new speed of its clock.
    fn retime(&mut self, env: &Environment, slot: usize, former: &Clock);

    /// Boots a process with the contents of its disk.
    fn boot(&mut self, env: &mut Environment, slot: usize);
    /// Crashes a process, which loses a random suffix of its unflushed writes; returns the number of unflushed writes.
    fn crash(&mut self, slot: usize, draw: Draw) -> usize;
    /// Hands an input to a process, or queues it while the host is paused or busy.
    fn dispatch_env_input(&mut self, env: &mut Environment, slot: usize, input: EnvInput);
    /// Tells a process that is up of an event of its machine, also during a pause.
    fn notify(&mut self, env: &mut Environment, slot: usize, event: MachineEvent);
    /// See [`netsplit::Extras::damage`].
    fn damage(&mut self, message: AnyMessage, bits: u64) -> AnyMessage;
    /// Shortens a message, and returns whether its mode can: see [`netsplit::Extras::truncate`].
    fn truncate(&self, message: &mut AnyMessage, bytes: usize) -> bool;
    /// Drops queued inputs of a stream.
    fn drop_stream_inputs(&mut self, slot: usize, stream: StreamId);
    /// Hands a process the inputs that arrived while it was paused.
    fn resume(&mut self, env: &mut Environment, slot: usize);
    /// Hands a process the next input from the queue of its processor.
    fn handle_next_queued(&mut self, env: &mut Environment, slot: usize);
    /// Whether inputs are queued for the processor of a host.
    fn has_queued_inputs(&self, slot: usize) -> bool;
    /// Sends a message over its link.
    fn send_message(
        &mut self,
        env: &mut Environment,
        sent_at: Time,
        from: usize,
        to: usize,
        message: AnyMessage,
    );
    /// Invokes an operation of a client, for these servers if there are any.
    fn invoke(
        &mut self,
        env: &mut Environment,
        client: usize,
        generated: GeneratedOp,
        servers: &[NodeId],
    );
    /// Ends the open operation of a client with an unknown outcome.
    fn end_as_unknown(&mut self, env: &mut Environment, client: usize, op: netsplit::OpId);

    /// Schedules the end of a running flush again, given the present disk faults.
    fn reschedule_flush_end(&mut self, env: &mut Environment, slot: usize);
    /// Erases a disk.
    fn wipe(&mut self, slot: usize);
    /// Corrupts a durable record; returns whether there was one.
    fn corrupt_record(&mut self, slot: usize, draw: Draw) -> bool;

    /// Role of a process that is up, as an index into those of the setup, and its rank.
    fn role(&self, slot: usize) -> Option<(usize, u64)>;
    /// Metrics of a process that is up.
    fn gauges(&self, slot: usize) -> Gauges;
    /// Queues of a process that is up, whose items can be lost.
    fn queues(&mut self, slot: usize) -> Vec<(&'static str, &mut dyn LossyQueue)>;

    /// Whether these servers are enough to make progress.
    fn can_make_progress(&self, env: &Environment, core: &[NodeId]) -> bool;
    /// The final reads at single servers that the custom guarantees ask for.
    fn replica_reads(&self, env: &Environment) -> Vec<(netsplit::kv::Key, Replica)>;
    /// The reads that a [comparison](super::comparison) makes of each key.
    fn compared_replicas(&self, env: &Environment) -> Vec<Replica>;
    /// Whether a custom guarantee has closing reads.
    fn has_closing_reads(&self) -> bool;
    /// Prepares their next round.
    fn closing_reads(&mut self, env: &Environment) -> Vec<Replica>;
    /// Whether the reads of an [audit](super::audit) violate a guarantee about the final state. They stay the final reads of the
    /// history only if they do, and are the last.
    fn audit_shows_loss(&mut self, env: &Environment, is_last: bool) -> bool;
    /// Checks that the replicas have converged.
    ///
    /// # Errors
    /// The first disagreement.
    fn check_convergence(&self, env: &Environment) -> Result<(), Divergence>;
    /// See [`Mode::backlog`](netsplit::Mode::backlog).
    fn backlog(&self, env: &Environment) -> u64;
    /// See [`netsplit::Extras::choose_request`].
    fn clients_choose(&self) -> bool;
    /// Checks the invariants of a cluster that has converged, or whose time for that is over.
    fn check_at_end(&mut self, env: &mut Environment, has_converged: bool);
}

impl dyn Processes + '_ {
    /// Whether a queue of a process has items.
    pub(crate) fn has_items(&mut self, slot: usize, queue: &str) -> bool {
        let mut queues = self.queues(slot).into_iter();
        queues.any(|(name, items)| name == queue && items.waiting() > 0)
    }

    /// Truncates a queue by a share, rounded up; returns the number of lost items.
    pub(crate) fn lose_items(&mut self, slot: usize, queue: &str, share: Chance) -> usize {
        let mut queues = self.queues(slot).into_iter();
        let Some((_, items)) = queues.find(|(name, _)| *name == queue) else {
            return 0;
        };
        let count = (items.waiting() as u64 * u64::from(share.0)).div_ceil(1_000_000) as usize;
        items.lose(count);
        count
    }
}

/// Metrics of a process ([`netsplit::Process::gauges`]).
pub type Gauges = Vec<(&'static str, u64)>;

/// Traffic of one kind of message.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Traffic {
    /// Number of messages.
    pub messages: u64,
    /// Total number of bytes.
    pub bytes: u64,
}

/// Statistics of a run: counters, reached goals and the digest.
#[derive(Clone)]
pub(crate) struct RunStats {
    pub(crate) digest: FxHasher,
    /// Hash of the receivers of all messages, in the order of sending, for the digest. Arrivals show this order only if sends take time.
    pub(crate) receivers: FxHasher,
    /// Traffic by kind of message.
    pub(crate) messages: Vec<Traffic>,
    pub(crate) delivered: u64,
    pub(crate) graceful_stops: GracefulStops,
    /// First stop of a process by itself, with no fault since its start.
    pub(crate) unprovoked_stop: Option<StoppedProcess>,
    /// Protocol events by kind.
    pub(crate) notes: Vec<u64>,
    /// Kind, time and node of the first protocol event of each kind.
    pub(crate) first_notes: Vec<(usize, Time, NodeId)>,
    /// Protocol events before the first fault, by kind.
    pub(crate) notes_before_faults: Vec<u64>,
    pub(crate) goals: GoalProgress,
    pub(crate) event_pairs: EventPairCounter,
}

impl RunStats {
    #[inline]
    pub(crate) fn add_to_digest(&mut self, at: Time, tag: u64, a: u32, b: u32) {
        self.digest.write_u64(at.as_nanos());
        self.digest.write_u64(tag);
        self.digest.write_u64(u64::from(a) << 32 | u64::from(b));
    }
}

/// Simulation state that depends on no protocol.
#[derive(Clone)]
pub(crate) struct Environment<'a> {
    pub(crate) setup: &'a Setup,
    pub(crate) seed: u64,
    pub(crate) now: Time,
    /// Number of events so far, with the present one.
    pub(crate) steps: u64,
    /// Time from which the times of the scenario count.
    pub(crate) origin: Time,
    /// Time at which a process has said that the system is set up.
    pub(crate) set_up: Option<Time>,
    /// Names of all nodes by slot: servers first, then clients.
    pub(crate) ids: Vec<NodeId>,
    pub(crate) servers: usize,
    pub(crate) node_index: NodeIndex,
    /// Zone of each node.
    pub(crate) zones: Vec<Option<u16>>,
    pub(crate) machines: Vec<Machine>,
    /// Whether messages take processor time.
    pub(crate) cpu_costs: bool,
    pub(crate) network: Network,
    pub(crate) clogs: Clogs,
    pub(crate) streams: Streams,
    pub(crate) dns: NameService,
    pub(crate) clients: ClientDriver,
    pub(crate) schedule: FaultSchedule,
    pub(crate) watch: Option<Box<Watch>>,
    pub(crate) probe: Option<Box<Probe>>,
    /// Whether its network has packet faults that never end.
    pub(crate) is_noisy: bool,
    /// The mistake of a test that has ended the run.
    pub(crate) mistake: Option<String>,
    pub(crate) journal: JournalState,
    pub(crate) log: FaultLog,
    pub(crate) stats: RunStats,
    pub(crate) violations: Vec<Violation>,
    /// First violation of each invariant that does not end the run.
    pub(crate) also_violated: Vec<Violation>,
    /// Cause of the violation, for guarantees that can fail in several ways.
    pub(crate) cause: String,
    /// The times at which machines have lost power.
    pub(crate) power_losses: Vec<Time>,
    pub(crate) over: bool,
    /// Whether the thread that takes the present steps has an observer. Otherwise a run skips the journal after a single check.
    pub(crate) traced: bool,
}

impl<'a> Environment<'a> {
    /// Creates the environment of a run.
    pub(crate) fn new(setup: &'a Setup, own_seed: u64) -> Environment<'a> {
        let seed = setup.first_seed(own_seed);
        let kinds = (setup.messages.len(), setup.events.len());
        let (ids, servers) = (setup.nodes(), setup.servers.len());
        let zones: Vec<Option<u16>> = ids.iter().map(|id| setup.zones.of(*id)).collect();
        let (machines, of_start) = ((0..).zip(&ids), setup.start_seed.unwrap_or(seed));
        Environment {
            seed: of_start,
            now: Time::ZERO,
            origin: Time::ZERO,
            set_up: None,
            node_index: NodeIndex::new(&ids),
            machines: machines
                .map(|(slot, id)| Machine::new(of_start, slot, *id, setup))
                .collect(),
            cpu_costs: setup.cpu.counts(),
            network: Network::new(of_start, &setup.network, &zones, servers, kinds.0)
                .with_loopbacks(&ids, &setup.shared_interfaces),
            clogs: Clogs::default(),
            streams: Streams::new(setup.network.window, NodeIndex::new(&ids), ids.len()),
            dns: NameService::new(servers, ids.len()),
            clients: ClientDriver::new(seed, setup),
            schedule: FaultSchedule::new(own_seed, setup),
            watch: Watch::of(setup),
            probe: None,
            mistake: None,
            is_noisy: setup.network.packet_faults != Default::default(),
            journal: JournalState::default(),
            steps: 0,
            log: FaultLog::new(ids[..servers].to_vec()),
            stats: RunStats {
                digest: FxHasher::default(),
                receivers: FxHasher::default(),
                messages: vec![Traffic::default(); kinds.0],
                delivered: 0,
                graceful_stops: GracefulStops::default(),
                unprovoked_stop: None,
                notes: vec![0; kinds.1],
                first_notes: Vec::new(),
                notes_before_faults: vec![0; kinds.1],
                goals: GoalProgress::default(),
                event_pairs: EventPairCounter::new(kinds.1),
            },
            violations: Vec::new(),
            also_violated: Vec::new(),
            cause: String::new(),
            power_losses: Vec::new(),
            over: false,
            traced: false,
            zones,
            servers,
            ids,
            setup,
        }
    }

    /// Boots all processes, and begins the fault phase unless that waits for the setup.
    pub(crate) fn begin(&mut self, nodes: &mut dyn Processes) {
        if !self.setup.waits_for_setup {
            self.schedule_faults(nodes);
        }
        self.log_clocks();
        self.log_packet_faults();
        (0..self.machines.len()).for_each(|slot| nodes.boot(self, slot));
        if !self.setup.waits_for_setup {
            self.schedule_first_operations(nodes);
        }
    }

    /// Records the end of the setup, and begins a fault phase that has waited for it.
    pub(crate) fn end_setup(&mut self, nodes: &mut dyn Processes) {
        self.set_up = Some(self.now);
        if self.setup.waits_for_setup {
            self.origin = self.now;
            let delay = self.now.since(Time::ZERO);
            self.schedule.delay(delay);
            self.clients.workload.delay(delay);
            self.schedule_faults(nodes);
            self.schedule_first_operations(nodes);
        }
    }

    /// Varies all later draws.
    pub(crate) fn vary(&mut self, nodes: &mut dyn Processes, salt: u64) {
        self.clients.workload.vary(salt);
        self.schedule.vary(salt);
        self.vary_machines(nodes, salt);
    }

    /// The same but for those of the workload and the faults.
    pub(crate) fn vary_machines(&mut self, nodes: &mut dyn Processes, salt: u64) {
        self.seed ^= salt;
        self.network.vary(salt);
        nodes.vary_timers(salt);
        for machine in &mut self.machines {
            machine.disk_draws = machine.disk_draws.varied(salt);
        }
    }

    /// An operation, for a scenario that makes its request.
    pub(crate) fn invocation<'s>(
        &'s self,
        generated: &GeneratedOp,
        servers: &'s [NodeId],
    ) -> Invocation<'s> {
        Invocation {
            operation: generated.operation,
            name: &self.setup.operations[generated.operation],
            args: generated.args,
            servers,
            is_final_read: self.clients.reads_every_key(),
            abandonment: self.schedule.abandoning.present,
        }
    }

    /// Servers that have to recover.
    pub(crate) fn sound_servers(&self) -> Vec<NodeId> {
        let servers = self.machines[..self.servers].iter();
        servers
            .filter(|server| server.is_sound())
            .map(|server| server.id)
            .collect()
    }

    /// End of the fault phase: the planned one, unless a script has ended it sooner.
    pub(crate) fn phase_end(&self) -> Time {
        (self.origin + self.setup.length).min(self.schedule.ended)
    }

    fn schedule_faults(&self, nodes: &mut dyn Processes) {
        for (fault, scheduled) in self.schedule.faults.iter().enumerate() {
            nodes.schedule(scheduled.at, EnvEvent::Fault(fault));
        }
        nodes.schedule(self.phase_end(), EnvEvent::RecoveryStart);
    }

    fn schedule_first_operations(&mut self, nodes: &mut dyn Processes) {
        for client in 0..self.clients.open.len() {
            let first = self.clients.workload.next_time(client, self.origin);
            let client = client as u32;
            nodes.schedule(first, EnvEvent::Invoke { client });
        }
        self.schedule_comparisons(nodes);
    }

    /// Metrics of the servers that are up, which are also traced.
    pub(crate) fn gauges(&self, nodes: &dyn Processes) -> Vec<(NodeId, Gauges)> {
        let mut all = Vec::new();
        for (slot, id) in self.ids[..self.servers].iter().enumerate() {
            let gauges = nodes.gauges(slot);
            if !gauges.is_empty() {
                all.push((*id, gauges));
            }
        }
        for (id, gauges) in &all {
            let shown = gauges.iter().map(|(name, value)| format!("{name} {value}"));
            let shown: Vec<String> = shown.collect();
            let slot = self.node_index.slot(*id);
            self.debug(slot, format_args!("metrics: {}", shown.join(", ")));
        }
        all
    }

    /// Adds an event to the digest: its `digest_tag`, and two numbers that identify it.
    #[inline]
    pub(crate) fn add_to_digest(&mut self, tag: u64, a: u32, b: u32) {
        self.stats.add_to_digest(self.now, tag, a, b);
    }

    /// Reports a violation and ends the run: later violations would only be consequences of this one.
    #[cold]
    pub(crate) fn violate(&mut self, broken: &'static str, cause: &str, evidence: Counterexample) {
        let text = format_args!("VIOLATION of {broken}: {evidence}");
        self.announce(Observed::Violation, text);
        self.violations
            .push(Violation::new(broken, self.now, evidence));
        cause.clone_into(&mut self.cause);
        self.over = true;
    }

    /// Keeps a violation beside the one that the scenario expects. The run goes on, so that the expected one can still occur.
    #[cold]
    pub(crate) fn violate_too(&mut self, broken: &'static str, evidence: Counterexample) {
        if self.also_violated.iter().all(|it| it.broken != broken) {
            self.also_violated
                .push(Violation::new(broken, self.now, evidence));
        }
    }

    /// Handles an event.
    pub(crate) fn handle(&mut self, nodes: &mut dyn Processes, event: EnvEvent) {
        match event {
            EnvEvent::Invoke { client } => self.invoke_next(nodes, client as usize),
            EnvEvent::Retransmit(segment) => self.retransmit(nodes, segment),
            EnvEvent::CorruptMessage { from, to } => {
                self.corrupt_message(from as usize, to as usize)
            }
            EnvEvent::Restart { host } => self.restart(nodes, host as usize),
            EnvEvent::DnsResponse(response) => self.deliver_dns_response(nodes, *response),
            EnvEvent::CpuFree { host } => self.cpu_free(nodes, host as usize),
            EnvEvent::Fault(fault) => self.begin_fault(nodes, fault),
            EnvEvent::WaitingSteps if self.schedule.over => {}
            EnvEvent::WaitingSteps => self.begin_waiting_steps(nodes),
            EnvEvent::FaultPart { fault, part, on } => {
                self.toggle_part(nodes, fault as usize, part as usize, on);
            }
            EnvEvent::Compare => self.compare(nodes),
            EnvEvent::RecoveryStart if self.schedule.over => {}
            EnvEvent::RecoveryStart => self.recover(nodes),
            EnvEvent::CheckRecovery => self.check_recovery(nodes),
            EnvEvent::RecoveryDeadline if self.now < self.clients.deadline => {
                nodes.schedule(self.clients.deadline, EnvEvent::RecoveryDeadline);
            }
            EnvEvent::RecoveryDeadline => self.check_recovery(nodes),
        }
    }
}
