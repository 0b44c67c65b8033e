//! Running a scenario under one seed.

mod drift;
pub mod executed;
pub mod export;
mod hints;
pub mod in_progress;
mod judge;
mod measure;
mod summary;
pub mod tested;
mod waits;

use std::ops::Range;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use netsplit::{Mode, NodeId, Span, Time, Violation};

use self::judge::check_run;
pub use self::measure::{Measured, measure};
pub use self::summary::{CONSEQUENCES, Summary, served_per_second};
use self::tested::Tested;
pub use self::waits::{PartialOutage, Waits};
use crate::faults::FaultSpec;
use crate::performance::{self, Performance};
pub use crate::performance::{per_mille, percentile};
use crate::quality::Service;
use crate::scenario::{Scenario, ScenarioError, Source};
use crate::world::event_pairs::EventPairs;
use crate::world::runtime::{self, Backend, Runtime};
use crate::world::{FaultRecord, Gauges, GracefulStops, StoppedProcess, World};
use netsplit_checkers::Call;
use netsplit_checkers::outage::Outages;
use netsplit_checkers::profile::linearizable_view;
use netsplit_checkers::unchecked::Requirement;
use netsplit_checkers::usage::GuaranteeUsage;
use netsplit_workloads::external::json_lines;

/// Verdict on a run, or on all runs of a scenario. In tables it is `pass`, `UNKNOWN` or `FAIL`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    /// Every guarantee and invariant holds.
    Holds,
    /// No violation, but a checker could not decide, or the run did not test what it should.
    Unknown,
    /// A guarantee or an invariant is violated.
    Violated,
}

/// Result of one run.
#[derive(Clone, Debug)]
pub struct Run {
    /// Seed.
    pub seed: u64,
    /// Digest of all events: equal for equal runs.
    pub digest: u64,
    /// The files of the programs that it has started.
    pub executed: executed::Executed,
    /// Violations.
    pub violations: Vec<Violation>,
    /// Cause of the first violation, for guarantees that can fail in several ways.
    pub cause: String,
    /// Reasons why the verdict is unknown.
    pub unknown: Vec<String>,
    /// Number of reasons in `unknown` that report a fault without a matching target. They come first.
    pub missed: usize,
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
    /// Guarantees that options turn off or whose bound was not checked, and what each needs.
    pub unchecked_bounds: Vec<(&'static str, Requirement)>,
    /// Guarantees that have judged operations, and those that have not; none after a violation, which can end a run early.
    pub usage: Option<GuaranteeUsage>,
    /// What the run has tested, in numbers.
    pub tested: Tested,
    /// Waits of clients that are no outage of the system.
    pub waits: Waits,
    /// Operations that clients began in the fault phase.
    pub begun: usize,
    /// Operations that succeeded in the fault phase.
    pub served: usize,
    /// Operations that succeeded.
    pub ok: usize,
    /// Operations that certainly were not done.
    pub failed: usize,
    /// Operations with unknown outcome.
    pub open: usize,
    /// Latencies of the operations that began in the fault phase and succeeded.
    pub latencies: Vec<Span>,
    /// Times in which no operation succeeded though clients asked.
    pub outages: Outages,
    /// More about the service, if the run was made to measure it.
    pub service: Service,
    /// Time from the end of the fault phase until the system had recovered.
    pub converged: Option<Span>,
    /// Messages sent.
    pub messages: u64,
    /// Bytes of these messages, without headers.
    pub sent_bytes: u64,
    /// Simulated events: the cost of the run.
    pub events: u64,
    /// Number of events that processes reported, by kind.
    pub notes: Vec<u64>,
    /// Progress towards each coverage goal of the mode, in steps.
    pub goals: Vec<usize>,
    /// Pairs of events that happened close together.
    pub event_pairs: EventPairs,
    /// Gauges of the servers at the end.
    pub gauges: Vec<(NodeId, Gauges)>,
    /// Faults that happened.
    pub faults: Vec<FaultRecord>,
    /// Time from which the times of the scenario have counted: zero, or the end of the setup.
    pub origin: Time,
    /// Time at which the setup of real servers has ended.
    pub set_up: Option<Time>,
    /// Time of the end.
    pub ended: Time,
    /// Real time that it took, for reports.
    pub took: Duration,
}

impl Run {
    /// Warnings of servers that are down at the end, or else of a process that stopped without a fault, since its restart hides the stop.
    pub fn stop_warnings(&self) -> Vec<String> {
        let down_at_end = |StoppedProcess {
                               node, at, reason, ..
                           }: &StoppedProcess| {
            format!(
                "{node} is down at the end, though no fault wiped or corrupted its disk; it stopped at {at}: {reason}"
            )
        };
        match &self.unprovoked_stop {
            Some(StoppedProcess {
                node, at, reason, ..
            }) if self.stopped_servers.is_empty() => {
                vec![format!(
                    "{node} stopped at {at}, with no [[fault]] or [[step]] since its start: {reason}"
                )]
            }
            // One that is down for good makes the verdict unknown.
            _ => (self.stopped_servers.iter().filter(|it| !it.is_for_good))
                .map(down_at_end)
                .collect(),
        }
    }

    /// Verdict on this run.
    pub fn verdict(&self) -> Verdict {
        match (self.violations.is_empty(), self.unknown.is_empty()) {
            (false, _) => Verdict::Violated,
            (true, false) => Verdict::Unknown,
            (true, true) => Verdict::Holds,
        }
    }
}

/// A scenario of any mode.
pub trait Runnable: Send + Sync {
    /// Scenario file.
    fn source(&self) -> &Source;
    /// Comment at the top of the file.
    fn story(&self) -> &str;
    /// The program that its runs start, with what else a result depends on; `None` if they start none.
    fn program(&self) -> Option<String> {
        None
    }
    /// Whether its options describe the system itself. Shrinking then keeps them: without one it would be another system.
    fn is_described_by_options(&self) -> bool {
        false
    }
    /// Its faults and steps.
    fn fault_specs(&self) -> &[FaultSpec] {
        &[]
    }
    /// Name of the mode.
    fn mode(&self) -> &'static str;
    /// Seeds of the file.
    fn seeds(&self) -> Range<u64>;
    /// Servers and clients.
    fn nodes(&self) -> Vec<NodeId>;
    /// Name of the injected bug.
    fn bug(&self) -> Option<&'static str>;
    /// Guarantees and invariants that must be violated, each at least once. Empty if all must hold.
    fn violated(&self) -> &[&'static str];
    /// Kinds of events that must occur, by index.
    fn sometimes(&self) -> &[usize];
    /// Kinds of events that must not occur, by index.
    fn never(&self) -> &[usize] {
        &[]
    }
    /// Names of the kinds of events.
    fn notes(&self) -> &'static [&'static str];
    /// Reason why it cannot run with this runtime, if it cannot.
    fn refuses(&self, backend: Backend) -> Option<String>;
    /// Runs it on a thread of its own.
    fn run(&self, seed: u64, backend: Backend) -> Run;
    /// The same without the second run that confirms a failure of a supervised program, for a search among many failures.
    fn run_unconfirmed(&self, seed: u64) -> Run {
        self.run(seed, Backend::Default)
    }
    /// The same as [`Runnable::run`], and measures the service.
    fn run_and_measure_service(&self, seed: u64, backend: Backend) -> Run;
    /// Runs it on this thread without a runtime, so that a `tracing` subscriber of this thread receives its events.
    fn run_inline(&self, seed: u64) -> Run;
    /// Runs it on this thread without checkers and recovery phase, and measures it from an instant on.
    fn measure(&self, seed: u64, from: Span) -> Measured;
    /// Runs it as [`Runnable::run_and_measure_service`] does, and measures its performance too.
    fn run_and_measure_performance(
        &self,
        seed: u64,
        backend: Backend,
    ) -> (Run, Option<Performance>) {
        (self.run_and_measure_service(seed, backend), None)
    }
    /// Runs it on this thread without checkers and recovery phase, and measures its performance from an instant on. A panic, a
    /// livelock or a storm of messages ends the window early.
    fn performance(&self, _seed: u64, _from: Span) -> Option<Performance> {
        None
    }
    /// Duration of the fault phase.
    fn fault_phase(&self) -> Span;
    /// Operations a second that all clients together should begin in the fault phase; 0 if the load has phases.
    fn rate(&self) -> u64;
    /// Parts of the file that test less than they say.
    fn warnings(&self) -> &[ScenarioError];
    /// Recovery timeout of the mode.
    fn recovery_timeout(&self) -> Span;
    /// Runs it where a `tracing` subscriber of this thread receives its events: on this thread, unless the runtime needs
    /// another.
    fn run_traced(&self, seed: u64, backend: Backend) -> Run {
        if backend == Backend::Madsim {
            self.run(seed, backend)
        } else {
            self.run_inline(seed)
        }
    }
    /// History of client operations for an external checker of linearizability; `None` if the mode does not guarantee it.
    fn history(&self, seed: u64) -> Option<Vec<Call>>;
    /// History of client operations as the text of a file: see [`export`]. Default: that of [`Runnable::history`], if there is one.
    fn history_text(&self, seed: u64) -> Option<String> {
        self.history(seed).map(|calls| json_lines::write(&calls))
    }
    /// Cost of a run for budgets of events, in events of a protocol that is a state machine: about half a microsecond each. A
    /// mode whose events take far longer returns a multiple. It must depend on the run alone, and not on the machine.
    fn weighted_events(&self, run: &Run) -> u64 {
        run.events
    }
}

impl<M: Mode> Runnable for Scenario<M> {
    fn source(&self) -> &Source {
        &self.source
    }

    fn story(&self) -> &str {
        &self.story
    }

    fn mode(&self) -> &'static str {
        M::NAME
    }

    fn seeds(&self) -> Range<u64> {
        self.seeds.clone()
    }

    fn nodes(&self) -> Vec<NodeId> {
        self.setup.nodes()
    }

    fn bug(&self) -> Option<&'static str> {
        self.mistake.map(|bug| bug.name)
    }

    fn violated(&self) -> &[&'static str] {
        &self.expect.violated
    }

    fn sometimes(&self) -> &[usize] {
        &self.expect.sees
    }

    fn never(&self) -> &[usize] {
        &self.expect.never
    }

    fn notes(&self) -> &'static [&'static str] {
        self.events
    }

    fn refuses(&self, backend: Backend) -> Option<String> {
        let spins = self.expect.violated.contains(&"no_livelock");
        if backend == Backend::Madsim && spins {
            return Some("a livelock cannot stop the time there".into());
        }
        backend.refuses(&self.network)
    }

    fn run(&self, seed: u64, backend: Backend) -> Run {
        run_on_thread(self, seed, backend, Measures::Nothing).0
    }

    fn run_and_measure_service(&self, seed: u64, backend: Backend) -> Run {
        run_on_thread(self, seed, backend, Measures::Service).0
    }

    fn run_and_measure_performance(
        &self,
        seed: u64,
        backend: Backend,
    ) -> (Run, Option<Performance>) {
        run_on_thread(self, seed, backend, Measures::Performance)
    }

    fn performance(&self, seed: u64, from: Span) -> Option<Performance> {
        let world = World::new(self, seed, Runtime::plain()).without_checks();
        Some(measure::metered(self, from, world).1)
    }

    fn run_inline(&self, seed: u64) -> Run {
        run_here(
            self,
            seed,
            (Backend::Plain, Runtime::plain()),
            Measures::Service,
        )
        .0
    }

    fn measure(&self, seed: u64, from: Span) -> Measured {
        measure(self, seed, from, Runtime::plain())
    }

    fn fault_phase(&self) -> Span {
        self.length
    }

    fn fault_specs(&self) -> &[FaultSpec] {
        &self.faults
    }

    fn rate(&self) -> u64 {
        let workload = &self.workload;
        if !workload.phases.is_empty() {
            return 0;
        }
        let clients = Span::secs(u64::from(workload.clients));
        clients.as_nanos() / workload.interval.as_nanos().max(1)
    }

    fn warnings(&self) -> &[ScenarioError] {
        &self.warnings
    }

    fn recovery_timeout(&self) -> Span {
        self.contract.recovery_timeout
    }

    fn history(&self, seed: u64) -> Option<Vec<Call>> {
        let view = linearizable_view(&M::promises(&self.config))?;
        // A run with the same seed is the same run.
        let result = World::new(self, seed, Runtime::plain()).run();
        Some(result.history.calls(view))
    }

    fn history_text(&self, seed: u64) -> Option<String> {
        Some(self.export_history(seed, Runtime::plain(), |_, _| None))
    }
}

impl<M: Mode> Scenario<M> {
    /// Runs it as [`Runnable::run_inline`] does, and measures its performance too.
    pub fn run_inline_with_performance(&self, seed: u64) -> (Run, Option<Performance>) {
        let runtime = (Backend::Plain, Runtime::plain());
        run_here(self, seed, runtime, Measures::Performance)
    }
}

/// Figures that a run gathers beyond those of every run. Each includes those before it.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
enum Measures {
    Nothing,
    Service,
    Performance,
}

/// Runs a scenario on a thread of its own, and checks it there.
fn run_on_thread<M: Mode>(
    of: &Scenario<M>,
    seed: u64,
    backend: Backend,
    measures: Measures,
) -> (Run, Option<Performance>) {
    let _listed = in_progress::begin(&of.source.path, seed);
    runtime::start(seed, backend, &of.network, |runtime| {
        run_here(of, seed, (backend, runtime), measures)
    })
}

/// Runs a scenario and checks it. Bounds on its performance need the meter, whatever else is measured.
fn run_here<M: Mode>(
    of: &Scenario<M>,
    seed: u64,
    (backend, runtime): (Backend, Runtime),
    measures: Measures,
) -> (Run, Option<Performance>) {
    let world = World::new(of, seed, runtime);
    let (result, performance) =
        match measures == Measures::Performance || !of.expect.performance.is_empty() {
            true => {
                let (result, performance) = measure::metered(of, Span::ZERO, world);
                (result, Some(performance))
            }
            false => (world.run(), None),
        };
    let delayed = of.waits_for_setup.then(|| of.beginning_at(result.origin));
    let checked = delayed.as_ref().unwrap_or(of);
    let mut run = check_run(
        checked,
        seed,
        backend,
        result,
        measures >= Measures::Service,
    );
    let setup = run.origin.since(Time::ZERO);
    run.waits.first_success = run.waits.first_success.map(|it| it - it.min(setup));
    // A run that has ended early shows nothing about the rest of its fault phase.
    if let Some(measured) = performance.as_ref().filter(|it| it.duration() == of.length) {
        let bounds = &of.expect.performance;
        performance::bounds::check(bounds, measured, &mut run.violations, &mut run.unknown);
    }
    (run, performance)
}
