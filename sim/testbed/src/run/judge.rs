//! From the result of a world to a [`Run`]: the checks of its guarantees and of what its scenario expects, and its figures.

use netsplit::plural::counted;
use netsplit::sorted::SharedSort;
use netsplit::{Allowed, Mode, NodeId, Span, Time, Violation, counterexample};

use super::tested::{self, GuaranteeCount, OperationCount, Tested};
use super::waits::{Requests, fault_times};
use super::{Run, hints};
use crate::panics;
use crate::quality::Service;
use crate::scenario::{Scenario, Setup};
use crate::world::runtime::Backend;
use crate::world::{FORBIDDEN_EVENT, RECOVERS, RunFacts, RunResult, StoppedProcess};
use netsplit_checkers::history::{AnyHistory, Headers, outcomes_of};
use netsplit_checkers::profile::CheckedOperations;
use netsplit_checkers::unchecked::Requirement;
use netsplit_checkers::usage::GuaranteeUsage;
use netsplit_checkers::{CheckerHistories, Circumstances, Declared, Ruling};

const NO_OPERATION: &str = "no operation completed, so nothing was checked";
const NO_GUARANTEE: &str =
    "no guarantee was checked: no operation that a checker can judge completed";

/// The reasons why a run is unknown if its clients have asked for nothing.
pub const IDLE_CLIENTS: [&str; 2] = [NO_OPERATION, NO_GUARANTEE];

/// What the checks need of a mode beyond its [`Setup`]. They are compiled once for all modes.
struct ModeCode<'a> {
    hosts_programs: bool,
    /// Counts the operations, and the steps that were refused.
    count: &'a dyn Fn(&mut RunFacts) -> Vec<OperationCount>,
    /// Whether its service is to be measured.
    is_measured: bool,
}

/// Violations by events that must not occur, and did.
fn forbidden_events(
    never: &[usize],
    names: &[crate::scenario::Name],
    counts: &[u64],
    first: &[(usize, Time, NodeId)],
) -> Vec<Violation> {
    let forbidden = first.iter().filter(|(kind, ..)| never.contains(kind));
    let found = forbidden.map(|&(kind, at, node)| {
        let (name, times) = (&names[kind], counted(counts[kind], "time"));
        let evidence = counterexample!(
            BrokenInvariant,
            [node],
            "event `{name}` occurred {times}, first at {node} (expected: never)"
        );
        Violation::new(FORBIDDEN_EVENT, at, evidence)
    });
    found.collect()
}

/// Runs the checkers of a scenario. Adds the ruling of each as soon as it has one, since the next can panic.
fn run_checkers<'a>(
    setup: &'a Setup,
    history: AnyHistory<'_>,
    (result, mode): (&RunFacts, &ModeCode<'_>),
    rulings: &mut Vec<(&'a Declared, Ruling)>,
) {
    let run = Circumstances {
        faults: &result.log,
        phase_end: Time::ZERO + setup.length,
        // The hints are about the code of a mode, and that of real servers is not the user's.
        may_read_stale: setup.checkers.linearizable_view().is_none() && !mode.hosts_programs,
        reads_waited: setup.contract.final_reads_delay.is_some(),
    };
    let mut histories = CheckerHistories::new(history, result.converged.is_some());
    for declared in setup.checkers.iter() {
        if setup.workload.clients > 0 || declared.is_about_members() {
            rulings.push((declared, declared.judge(&mut histories, run)));
        }
    }
}

/// The usage of the guarantees, and the operations that each has judged.
fn count(rulings: &[(&Declared, Ruling)]) -> (GuaranteeUsage, Tested) {
    let (mut usage, mut tested) = (GuaranteeUsage::default(), Tested::default());
    for (declared, ruling) in rulings {
        let (operations, counts) = (&declared.profile.operations, ruling.judged);
        if !declared.is_about_members() {
            usage.add(declared.name, ruling.is_used);
        }
        tested.add_checker(GuaranteeCount {
            lacks: counts.lacks,
            is_about_times: matches!(operations, CheckedOperations::ResponseTimes(_)),
            ..GuaranteeCount::new(declared.name, counts.concerned, counts.judged)
        });
        Allowed::add_all(&mut tested.allowed, &ruling.allowed);
        let is_about_answers = matches!(
            operations,
            CheckedOperations::Admissions(_) | CheckedOperations::Answers(_)
        );
        tested.needs_no_writes |= counts.judged > 0 && is_about_answers;
    }
    (usage, tested)
}

/// Adds violations and reasons for an unknown verdict to a result. Those of custom guarantees lead, since a mode is about them.
fn report(rulings: Vec<(&Declared, Ruling)>, has_checked_nothing: bool, result: &mut RunFacts) {
    let add = |rulings: Vec<(&Declared, Ruling)>, result: &mut RunFacts| {
        for (Declared { name, .. }, ruling) in rulings {
            result.violations.extend(ruling.violation);
            result
                .unknown
                .extend(ruling.unknown.map(|why| format!("{name}: {why}")));
        }
    };
    let (custom, others) = rulings
        .into_iter()
        .partition(|(declared, _)| declared.is_custom());
    add(custom, result);
    if has_checked_nothing && result.violations.is_empty() {
        result.unknown.push(NO_GUARANTEE.into());
    }
    add(others, result);
}

/// Counts the time until the views of a membership protocol were right as part of the recovery.
fn await_views(setup: &Setup, result: &mut RunFacts) {
    let agreed = setup
        .membership
        .as_ref()
        .and_then(|terms| terms.agreed_since(&result.log));
    let phase_end = Time::ZERO + setup.length;
    let (Some(converged), Some(agreed)) = (&mut result.converged, agreed) else {
        return;
    };
    let took = agreed.since(phase_end);
    *converged = took.max(*converged);
    if let Some(limit) = setup.expect.within.filter(|limit| took > *limit) {
        let evidence = counterexample!(
            WrongMembers,
            [],
            "the views were right {took} after the fault phase (expected: within {limit})"
        );
        result
            .violations
            .push(Violation::new(RECOVERS, phase_end + limit, evidence));
    }
}

/// Guarantees that options turn off, and those with a rule that has judged nothing.
fn unchecked_bounds(setup: &Setup, tested: &Tested) -> Vec<(&'static str, Requirement)> {
    let disabled = setup.contract.disabled_guarantees.iter();
    let lacking = tested
        .guarantees
        .iter()
        .filter_map(|it| Some((it.name, it.lacks?)));
    disabled
        .map(|name| (*name, Requirement::Options))
        .chain(lacking)
        .collect()
}

/// Checks a finished run against the guarantees of its mode and the events that its scenario forbids, and counts what it has tested.
/// The usage of the guarantees is missing if their check panicked.
fn judge(
    setup: &Setup,
    history: AnyHistory<'_>,
    result: &mut RunFacts,
    mode: &ModeCode<'_>,
) -> (Option<GuaranteeUsage>, Tested) {
    let (mut rulings, mut usage, mut tested) = (Vec::new(), None, Tested::default());
    let panic = panics::of(&mut || {
        run_checkers(setup, history, (result, mode), &mut rulings);
        let counts = count(&rulings);
        (usage, tested) = (Some(counts.0), counts.1);
        tested.operations = (mode.count)(result);
    });
    let has_guarantees = rulings
        .iter()
        .any(|(declared, _)| !declared.is_about_members());
    let is_unused = usage
        .as_ref()
        .is_some_and(|usage| !usage.is_any_used(&setup.checkers));
    let lost = rulings.iter().map(|(_, ruling)| &ruling.lost);
    result.lost = lost.max_by_key(|it| it.len()).cloned().unwrap_or_default();
    report(rulings, has_guarantees && is_unused, result);
    await_views(setup, result);
    // A server that has lost its data often fails to recover too, much later.
    if mode.hosts_programs && !result.violations.is_sorted_by_key(|it| it.at) {
        result.violations.shared_sort_by_key(|it| it.at);
        result.cause.clear();
    }
    if let Some(first) = result
        .violations
        .first()
        .filter(|_| mode.hosts_programs && result.cause.is_empty())
    {
        result.cause =
            super::cause::of_programs(first, history, &result.power_losses, &result.lost);
    }
    let violations = &mut result.violations;
    hints::add_points(setup, &result.faults, violations);
    hints::add(setup, &result.log, violations);
    let usage = usage.filter(|_| panic.is_none());
    let panic =
        panic.map(|panic| counterexample!(Crash, [], "the check of a guarantee panicked: {panic}"));
    violations.extend(panic.map(|evidence| Violation::new("no_panic", result.ended, evidence)));
    let (never, names, first) = (&setup.expect.never, &setup.events, &result.first_notes);
    violations.extend(forbidden_events(never, names, &result.notes, first));
    tested.disabled.clone_from(&setup.contract.disabled);
    let mut stopped = result.stopped_servers.iter();
    tested.left_out = stopped
        .find(|it| it.is_for_good && it.has_damaged_disk)
        .cloned();
    tested.has_complete_cluster = tested.left_out.is_none();
    for count in &mut tested.guarantees {
        count.is_named = setup.contract.named_guarantees.contains(&count.name);
    }
    tested.events.clone_from(&result.notes_under_faults);
    tested.has_faults = !result.faults.is_empty();
    tested.faults = std::mem::take(&mut result.fault_counts);
    tested.also_violated = std::mem::take(&mut result.also_violated);
    (usage, tested)
}

/// Tells the fault log what the world is like without faults.
fn complete_log(setup: &Setup, backend: Backend, result: &mut RunFacts) {
    let interval = Span::nanos(result.ended.as_nanos() / result.delivered.max(1));
    let delays = setup.usual_delays(interval, backend.least_latency());
    result.log.is_audited = setup.contract.is_audited;
    let has_one_key = setup.workload.keys == 1;
    result.log.all_overwritten_after = has_one_key.then_some(Time::ZERO + setup.length);
    result.log.set_usual_delays(delays);
}

/// Checks the guarantees of a finished run, and measures its service if that is asked for.
pub(super) fn check_run<M: Mode>(
    scenario: &Scenario<M>,
    seed: u64,
    backend: Backend,
    result: RunResult<M>,
    measures_service: bool,
) -> Run {
    let RunResult { history, mut facts } = result;
    facts.log.has_early_timeouts = M::gives_up_early(&scenario.config);
    let mode = ModeCode {
        hosts_programs: M::EXTRAS.hosts_programs,
        count: &|facts| {
            tested::steps(scenario, &history, &facts.faults, &mut facts.fault_counts);
            tested::operations(scenario, &history, facts.phase_end)
        },
        is_measured: measures_service,
    };
    complete_log(scenario, backend, &mut facts);
    check(scenario, seed, history.erased(), facts, &mode)
}

fn check(
    setup: &Setup,
    seed: u64,
    history: AnyHistory<'_>,
    mut result: RunFacts,
    mode: &ModeCode<'_>,
) -> Run {
    let (missed, phase_end) = (result.unknown.len(), Time::ZERO + setup.length);
    let (usage, tested) = judge(setup, history, &mut result, mode);
    let (mut violations, mut unknown, log) = (result.violations, result.unknown, result.log);
    // Views and sequential models are code of the mode, and the service is measured through the same views.
    let is_measured = mode.is_measured && usage.is_some();
    let (latencies, failed, open) = outcomes_of(&mut history.headers());
    let (ok, fault_times) = (latencies.len(), &fault_times(setup, &result.faults)[..]);
    let requests = Requests {
        setup,
        headers: history.headers(),
        log: &log,
        fault_times,
        latencies: &latencies,
    };
    let (outages, mut waits) = requests.outages();
    violations.extend(requests.long_outage(&outages));
    let majority_outage = requests.majority_outage(waits.first_success, &result.faults);
    violations.extend(beyond_bound(majority_outage.as_ref(), setup));
    // Without the expected violation, those beside it are what is wrong with the run.
    if violations.is_empty() {
        violations.clone_from(&tested.also_violated);
    }
    unknown.extend(late_convergence(result.converged, setup.expect.within));
    unknown.extend(missing_server(setup, &result.stopped_servers));
    let is_idle = ok == 0 && setup.workload.clients > 0 && violations.is_empty();
    unknown.extend(is_idle.then(|| NO_OPERATION.into()));
    let service = is_measured.then(|| {
        waits.of_some_clients = requests.of_some_clients(seed, outages);
        Service::of(setup, history, (&log, fault_times), outages)
    });
    result.stopped_servers.retain(|it| !it.has_damaged_disk);
    Run {
        seed,
        digest: result.digest,
        usage: usage.filter(|_| violations.is_empty()),
        violations,
        cause: result.cause,
        lost: result.lost,
        unknown,
        missed,
        idle_faults: result.idle_faults,
        blocked_faults: result.blocked_faults,
        stopped_servers: result.stopped_servers,
        unprovoked_stop: result.unprovoked_stop,
        graceful_stops: result.graceful_stops,
        unchecked_bounds: unchecked_bounds(setup, &tested),
        tested,
        waits,
        begun: begun_before(history.headers(), phase_end),
        served: served_before(history.headers(), phase_end),
        ok,
        failed,
        open,
        latencies: latencies_before(history.headers(), phase_end),
        outages,
        majority_outage,
        service: service.unwrap_or_default(),
        converged: result.converged,
        agreed_after: result.agreed_after,
        messages: result.guest_messages + result.messages.iter().map(|it| it.messages).sum::<u64>(),
        sent_bytes: result.messages.iter().map(|sent| sent.bytes).sum(),
        events: result.events,
        notes: result.notes_under_faults,
        goals: result.goals,
        event_pairs: result.event_pairs,
        gauges: result.gauges,
        faults: result.faults,
        origin: result.origin,
        set_up: result.set_up,
        ended: result.ended,
        ..Run::default()
    }
}

/// Reason for an unknown verdict if a server with a sound disk never came back. The run has left it out of the recovery and of the
/// final reads. It may have refused to start on purpose, so this is no violation.
fn missing_server(setup: &Setup, stopped: &[StoppedProcess]) -> Option<String> {
    let mut missing = stopped
        .iter()
        .filter(|it| it.is_for_good && !it.has_damaged_disk);
    let is_accepted = setup.expect.is_untested(RECOVERS);
    let StoppedProcess { node, reason, .. } = missing.next().filter(|_| !is_accepted)?;
    Some(format!(
        "{RECOVERS}: {node} never came back, though no fault wiped or corrupted its disk: {reason}. \
         If that is intended, write under [expect]: untested = \"{RECOVERS}\""
    ))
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

/// The violation of `unavailable_with_majority`, if an outage is one.
fn beyond_bound(outage: Option<&super::MajorityOutage>, setup: &Setup) -> Option<Violation> {
    outage?.beyond(setup.expect.unavailable_with_majority?)
}
