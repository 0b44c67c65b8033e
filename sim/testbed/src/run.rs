//! Running a scenario under one seed.

mod drift;
mod hints;
pub mod in_progress;
mod measure;
mod summary;

use std::ops::Range;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use netsplit::plural::counted;
use netsplit::{Guarantee, Kinds, Mode, NodeId, OpKind, Span, Time, Violation};

pub use self::measure::{Measured, measure};
pub use self::summary::{CONSEQUENCES, Summary, served_per_second};
use crate::check::fault_log::FaultLog;
use crate::check::outage::Outages;
use crate::check::profile::linearizable_view;
use crate::check::unchecked::{Requirement, unchecked_bounds};
use crate::check::usage::GuaranteeUsage;
use crate::check::violation_time::locate_with;
use crate::check::{self, Call, CheckResult, CheckerHistories};
use crate::history::{Headers, History, outcomes_of};
use crate::panics;
use crate::performance::{self, Performance};
pub use crate::performance::{per_mille, percentile};
use crate::scenario::{Scenario, ScenarioError, Source};
use crate::service::Service;
use crate::world::event_pairs::EventPairs;
use crate::world::runtime::{self, Backend, Runtime};
use crate::world::{
    FORBIDDEN_EVENT, FaultRecord, Gauges, GracefulStops, RunResult, SHORT_OUTAGES, StoppedProcess,
    World,
};

/// Names of release 0.1.0.
#[doc(hidden)]
pub use self::{Runnable as Play, Summary as Tally};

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
    /// Time of the end.
    pub ended: Time,
    /// Real time that it took, for reports.
    pub took: Duration,
}

impl Run {
    /// Warnings of servers that are down at the end, or else of a process that stopped without a fault, since its restart hides the stop.
    pub fn stop_warnings(&self) -> Vec<String> {
        let down_at_end = |StoppedProcess { node, at, reason }: &StoppedProcess| {
            format!(
                "{node} is down at the end, though no fault wiped or corrupted its disk; it stopped at {at}: {reason}"
            )
        };
        match &self.unprovoked_stop {
            Some(StoppedProcess { node, at, reason }) if self.stopped_servers.is_empty() => {
                vec![format!(
                    "{node} stopped at {at}, with no [[fault]] or [[step]] since its start: {reason}"
                )]
            }
            _ => self.stopped_servers.iter().map(down_at_end).collect(),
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
    /// The same, and measures the service.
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

    // Names of release 0.1.0.
    #[doc(hidden)]
    fn play(&self, seed: u64, backend: Backend) -> Run {
        self.run(seed, backend)
    }
    #[doc(hidden)]
    fn play_here(&self, seed: u64) -> Run {
        self.run_inline(seed)
    }
    #[doc(hidden)]
    fn play_heard(&self, seed: u64, backend: Backend) -> Run {
        self.run_traced(seed, backend)
    }
    #[doc(hidden)]
    fn sees(&self) -> &[usize] {
        self.sometimes()
    }
    #[doc(hidden)]
    fn promised(&self) -> Span {
        self.recovery_timeout()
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
        <M::Note as Kinds>::KINDS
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
    let mut run = check_run(of, seed, backend, result, measures >= Measures::Service);
    // A run that has ended early shows nothing about the rest of its fault phase.
    if let Some(measured) = performance.as_ref().filter(|it| it.duration() == of.length) {
        let bounds = &of.expect.performance;
        performance::bounds::check(bounds, measured, &mut run.violations, &mut run.unknown);
    }
    (run, performance)
}

/// Violations by events that must not occur, and did.
fn forbidden_events(
    never: &[usize],
    names: &[&str],
    counts: &[u64],
    first: &[(usize, Time, NodeId)],
) -> Vec<Violation> {
    let forbidden = first.iter().filter(|(kind, ..)| never.contains(kind));
    let found = forbidden.map(|&(kind, at, node)| {
        let (name, times) = (names[kind], counted(counts[kind], "time"));
        Violation {
            broken: FORBIDDEN_EVENT,
            at,
            evidence: format!("event `{name}` occurred {times}, first at {node} (expected: never)"),
        }
    });
    found.collect()
}

/// Checks the guarantees of a mode against a history, its faults, and whether the run reached its end. Returns their usage, and those
/// with a bound that was not checked.
fn check_guarantees<M: Mode>(
    scenario: &Scenario<M>,
    (history, log, complete): (&History<M>, &FaultLog, bool),
    violations: &mut Vec<Violation>,
    unknown: &mut Vec<String>,
) -> (GuaranteeUsage, Vec<(&'static str, Requirement)>) {
    let mut histories = CheckerHistories::new(history);
    let guarantees = M::promises(&scenario.config);
    let with_drift = |guarantee: &Guarantee<M>| {
        let mut checker = check::checker_of(guarantee);
        checker.allow_drift(&scenario.clock);
        (guarantee.name(), checker)
    };
    let checkers: Vec<_> = guarantees.iter().map(with_drift).collect();
    let usage = GuaranteeUsage::of(&guarantees, &mut histories);
    if !guarantees.is_empty() && violations.is_empty() && !usage.is_any_used(&guarantees) {
        unknown.push(
            "no guarantee was checked: no operation that a checker can judge completed".into(),
        );
    }
    let may_read_stale = linearizable_view(&guarantees).is_none();
    let reads_waited = scenario.contract.final_reads_delay.is_some();
    for (name, checker) in &checkers {
        match check::run_checker(&**checker, &mut histories, log, complete) {
            CheckResult::Holds => {}
            CheckResult::Violated(mut evidence) => {
                if may_read_stale && let Some(hint) = checker.stale_read_hint(history, reads_waited)
                {
                    evidence = evidence.and(hint.to_owned());
                }
                violations.push(locate_with((name, &**checker), history, log, evidence));
            }
            CheckResult::Unknown(why) => unknown.push(format!("{name}: {why}")),
        }
    }
    let disabled = &scenario.contract.disabled_guarantees;
    let phase_end = Time::ZERO + scenario.length;
    let unchecked = unchecked_bounds(&checkers, disabled, history, log, phase_end);
    (usage, unchecked)
}

/// Checks the guarantees of a finished run, and measures its service if that is asked for.
fn check_run<M: Mode>(
    scenario: &Scenario<M>,
    seed: u64,
    backend: Backend,
    result: RunResult<M>,
    measures_service: bool,
) -> Run {
    let RunResult {
        mut violations,
        mut unknown,
        history,
        mut log,
        converged,
        ..
    } = result;
    let interval = Span::nanos(result.ended.as_nanos() / result.delivered.max(1));
    log.set_usual_delays(scenario.usual_delays(interval, backend.least_latency()));
    let missed = unknown.len();
    let checked = (&history, &log, converged.is_some());
    let (mut unchecked, mut usage) = (Vec::new(), GuaranteeUsage::default());
    let panic = panics::of(&mut || {
        (usage, unchecked) = check_guarantees(scenario, checked, &mut violations, &mut unknown);
    });
    hints::add(scenario, &log, &mut violations);
    // Views and sequential models are code of the mode, and the service is measured through the same views.
    let measures_service = measures_service && panic.is_none();
    violations.extend(panic.map(|panic| Violation {
        broken: "no_panic",
        at: result.ended,
        evidence: format!("the check of a guarantee panicked: {panic}"),
    }));
    let (never, names, first) = (&scenario.expect.never, M::Note::KINDS, &result.first_notes);
    violations.extend(forbidden_events(never, names, &result.notes, first));
    let (latencies, failed, open) = outcomes_of(&mut history.headers());
    let ok = latencies.len();
    let outages = outages_of_clients(scenario, &history, &log, &latencies);
    violations.extend(long_outage(&outages, scenario.expect.unavailable));
    unknown.extend(late_convergence(converged, scenario.expect.within));
    if ok == 0 && violations.is_empty() {
        unknown.push("no operation completed, so nothing was checked".into());
    }
    let service = measures_service.then(|| Service::of(scenario, &history, &log, outages));
    let phase_end = Time::ZERO + scenario.length;
    Run {
        seed,
        digest: result.digest,
        usage: violations.is_empty().then_some(usage),
        violations,
        cause: result.cause,
        unknown,
        missed,
        idle_faults: result.idle_faults,
        blocked_faults: result.blocked_faults,
        stopped_servers: result.stopped_servers,
        unprovoked_stop: result.unprovoked_stop,
        graceful_stops: result.graceful_stops,
        unchecked_bounds: unchecked,
        begun: begun_before(history.headers(), phase_end),
        served: served_before(history.headers(), phase_end),
        ok,
        failed,
        open,
        latencies: latencies_before(history.headers(), phase_end),
        outages,
        service: service.unwrap_or_default(),
        converged,
        messages: result.guest_messages + result.messages.iter().map(|it| it.messages).sum::<u64>(),
        sent_bytes: result.messages.iter().map(|sent| sent.bytes).sum(),
        events: result.events,
        notes: result.notes_under_faults,
        goals: result.goals,
        event_pairs: result.event_pairs,
        gauges: result.gauges,
        faults: result.faults,
        ended: result.ended,
        took: Duration::ZERO,
    }
}

/// Outages of a run. Requests of operators count only if there are no others: an operator may be served while no client is.
fn outages_of_clients<M: Mode>(
    scenario: &Scenario<M>,
    history: &History<M>,
    log: &FaultLog,
    latencies: &[Span],
) -> Outages {
    let is_admin = |operation: u8| M::OPERATIONS[usize::from(operation)].does == OpKind::Admin;
    let only_admin = history.headers().all(|it| is_admin(it.operation));
    let counts = |operation| only_admin || !is_admin(operation);
    let mut operations = history.headers().filter(|it| counts(it.operation));
    let mut outages = Outages::among(
        &mut operations,
        log,
        &scenario.workload.silences(&counts),
        scenario.length,
        latencies,
        scenario.expect.unavailable,
    );
    outages.interrupts_service = outages.longest.is_some_and(|longest| {
        let mut responses = history.headers().filter_map(|it| it.returned());
        responses.any(|moment| moment.at <= longest.from)
    });
    outages
}

/// Violation by an outage that is longer than the scenario allows.
fn long_outage(outages: &Outages, limit: Option<Span>) -> Option<Violation> {
    let (at, evidence) = outages.beyond(limit?)?;
    Some(Violation {
        broken: SHORT_OUTAGES,
        at,
        evidence,
    })
}

/// Reason for an unknown verdict if the final reads have carried the recovery beyond the scenario's limit.
///
/// That is no violation, since reads can keep replicas from agreeing.
fn late_convergence(converged: Option<Span>, limit: Option<Span>) -> Option<String> {
    let (took, limit) = converged.zip(limit).filter(|(took, limit)| took > limit)?;
    Some(format!(
        "recovers: the replicas agreed {took} after the fault phase (expected: within {limit}), but the final reads may have \
         delayed that; raise `recovers_within`, or lower `keys` to shorten the reads"
    ))
}

/// Number of operations that clients began before an instant.
fn begun_before(operations: Headers<'_>, end: Time) -> usize {
    operations.filter(|it| it.invoked.at < end).count()
}

/// Latencies of the successful operations that began before an instant. The final reads can outnumber those of the workload.
fn latencies_before(operations: Headers<'_>, end: Time) -> Vec<Span> {
    outcomes_of(&mut operations.filter(|it| it.invoked.at < end)).0
}

/// Number of operations that succeeded before an instant.
fn served_before(operations: Headers<'_>, end: Time) -> usize {
    let responses = operations.filter_map(|it| it.returned());
    responses.filter(|moment| moment.at < end).count()
}
