//! From the result of a world to a [`Run`]: the checks of its guarantees and of what its scenario expects, and its figures.

use netsplit::plural::counted;
use netsplit::{CustomGuarantee, Guarantee, Mode, NodeId, Span, Time, Violation};

use super::tested::{self, GuaranteeCount, Tested};
use super::waits::{Requests, fault_times};
use super::{Run, hints};
use crate::panics;
use crate::quality::Service;
use crate::scenario::{Scenario, Setup};
use crate::world::runtime::Backend;
use crate::world::{FORBIDDEN_EVENT, RECOVERS, RunResult, StoppedProcess};
use netsplit_checkers::fault_log::FaultLog;
use netsplit_checkers::history::{Headers, History, outcomes_of};
use netsplit_checkers::judged::{Judged, judged};
use netsplit_checkers::profile::{CheckedOperations, linearizable_view};
use netsplit_checkers::unchecked::Requirement;
use netsplit_checkers::usage::GuaranteeUsage;
use netsplit_checkers::violation_time::locate_with;
use netsplit_checkers::{CheckerHistories, checker_of, custom, membership, run_checker};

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

/// Checks the guarantees of a mode against a history, its faults, and whether the run reached its end. Returns their usage, and the
/// operations that each has judged.
fn check_guarantees<M: Mode>(
    scenario: &Scenario<M>,
    (history, log, complete): (&History<M>, &FaultLog, bool),
    violations: &mut Vec<Violation>,
    unknown: &mut Vec<String>,
) -> (GuaranteeUsage, Tested) {
    if scenario.workload.clients == 0 {
        return Default::default();
    }
    let mut histories = CheckerHistories::new(history);
    let guarantees = M::promises(&scenario.config);
    let with_drift = |guarantee: &Guarantee<M>| {
        let mut checker = checker_of(guarantee);
        checker.allow_drift(&scenario.clock);
        (guarantee.name(), checker)
    };
    let checkers: Vec<_> = guarantees.iter().map(with_drift).collect();
    let mut usage = GuaranteeUsage::of(&guarantees, &mut histories);
    let (customs, mut custom_counts) = (M::custom_guarantees(&scenario.config), Vec::new());
    for guarantee in &customs {
        let count = check_custom(guarantee, (history, log, complete), violations, unknown);
        usage.add(count.name, count.judged > 0);
        custom_counts.push(count);
    }
    let has_guarantees = !guarantees.is_empty() || !customs.is_empty();
    if has_guarantees && violations.is_empty() && !usage.is_any_used(&guarantees, &customs) {
        unknown.push(
            "no guarantee was checked: no operation that a checker can judge completed".into(),
        );
    }
    // The hints are about the code of a mode, and that of real servers is not the user's.
    let may_read_stale = linearizable_view(&guarantees).is_none() && !M::HOSTS_PROGRAMS;
    let reads_waited = scenario.contract.final_reads_delay.is_some();
    for (name, checker) in &checkers {
        match run_checker(&**checker, &mut histories, log, complete) {
            mut findings if findings.is_violated() => {
                if may_read_stale && let Some(hint) = checker.stale_read_hint(history, reads_waited)
                {
                    findings.notes.push(hint.to_owned());
                }
                violations.push(locate_with((name, &**checker), history, log, &findings));
            }
            findings => unknown.extend(findings.unknown.map(|why| format!("{name}: {why}"))),
        }
    }
    let (mut tested, phase_end) = (Tested::default(), Time::ZERO + scenario.length);
    for (name, checker) in &checkers {
        let Judged {
            concerned,
            judged,
            lacks,
        } = judged(&**checker, &mut histories, log, phase_end);
        let operations = checker.profile().operations;
        tested.add_checker(GuaranteeCount {
            lacks,
            is_about_times: matches!(operations, CheckedOperations::ResponseTimes(_)),
            ..GuaranteeCount::new(name, concerned, judged)
        });
        tested.needs_no_writes |= judged > 0 && matches!(operations, CheckedOperations::Answers(_));
    }
    for count in custom_counts {
        tested.add_checker(count);
    }
    (usage, tested)
}

/// Checks a guarantee that brings its own checker, and counts the operations that it has judged.
fn check_custom<M: Mode>(
    guarantee: &CustomGuarantee<M>,
    (history, log, complete): (&History<M>, &FaultLog, bool),
    violations: &mut Vec<Violation>,
    unknown: &mut Vec<String>,
) -> GuaranteeCount {
    let name = guarantee.name();
    let findings = custom::check(guarantee, history, complete);
    let judged = findings.judged;
    unknown.extend(findings.unknown.iter().map(|why| format!("{name}: {why}")));
    if findings.is_violated() {
        violations.push(custom::locate(guarantee, history, log, findings));
    }
    GuaranteeCount::new(name, judged, judged)
}

/// Checks the views of a membership protocol. The recovery has lasted until they were right.
fn check_membership(
    setup: &Setup,
    (log, converged): (&FaultLog, &mut Option<Span>),
    violations: &mut Vec<Violation>,
    tested: &mut Tested,
) {
    let Some(terms) = &setup.membership else {
        return;
    };
    let (findings, agreed) = membership::check(terms, log);
    let phase_end = Time::ZERO + setup.length;
    for finding in findings {
        violations.extend(finding.violation);
        let is_unjudged = finding.concerned > 0 && finding.judged == 0;
        tested.add_checker(GuaranteeCount {
            lacks: is_unjudged.then_some(Requirement::FaultFree(finding.bound)),
            ..GuaranteeCount::new(finding.name, finding.concerned, finding.judged)
        });
    }
    let (Some(converged), Some(took)) = (converged, agreed.map(|it| it.since(phase_end))) else {
        return;
    };
    *converged = took.max(*converged);
    if let Some(limit) = setup.expect.within.filter(|limit| took > *limit) {
        violations.push(Violation {
            broken: RECOVERS,
            at: phase_end + limit,
            evidence: format!(
                "the views were right {took} after the fault phase (expected: within {limit})"
            ),
        });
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
fn judge<M: Mode>(
    scenario: &Scenario<M>,
    result: &mut RunResult<M>,
) -> (Option<GuaranteeUsage>, Tested) {
    let RunResult {
        violations,
        unknown,
        history,
        log,
        converged,
        ..
    } = result;
    let checked = (&*history, &*log, converged.is_some());
    let (mut usage, mut tested) = (None, Tested::default());
    let panic = panics::of(&mut || {
        let found = check_guarantees(scenario, checked, violations, unknown);
        (usage, tested) = (Some(found.0), found.1);
        tested.operations = tested::operations(scenario, history, result.phase_end);
        tested::steps(scenario, history, &result.faults, &mut result.fault_counts);
    });
    check_membership(scenario, (log, converged), violations, &mut tested);
    hints::add(scenario, log, violations);
    let usage = usage.filter(|_| panic.is_none());
    violations.extend(panic.map(|panic| Violation {
        broken: "no_panic",
        at: result.ended,
        evidence: format!("the check of a guarantee panicked: {panic}"),
    }));
    let (never, names, first) = (&scenario.expect.never, scenario.events, &result.first_notes);
    violations.extend(forbidden_events(never, names, &result.notes, first));
    tested.disabled.clone_from(&scenario.contract.disabled);
    let mut stopped = result.stopped_servers.iter();
    tested.left_out = stopped
        .find(|it| it.is_for_good && it.has_damaged_disk)
        .cloned();
    tested.has_complete_cluster = tested.left_out.is_none();
    for count in &mut tested.guarantees {
        count.is_named = scenario.contract.named_guarantees.contains(&count.name);
    }
    tested.accepted.clone_from(&scenario.expect.untested);
    tested.faults = std::mem::take(&mut result.fault_counts);
    tested.also_violated = std::mem::take(&mut result.also_violated);
    (usage, tested)
}

/// Tells the fault log what the world is like without faults.
fn complete_log<M: Mode>(scenario: &Scenario<M>, backend: Backend, result: &mut RunResult<M>) {
    let interval = Span::nanos(result.ended.as_nanos() / result.delivered.max(1));
    let delays = scenario.usual_delays(interval, backend.least_latency());
    result.log.has_early_timeouts = M::gives_up_early(&scenario.config);
    result.log.is_audited = scenario.contract.is_audited;
    let has_one_key = scenario.workload.keys == 1;
    result.log.all_overwritten_after = has_one_key.then_some(Time::ZERO + scenario.length);
    result.log.set_usual_delays(delays);
}

/// Checks the guarantees of a finished run, and measures its service if that is asked for.
pub(super) fn check_run<M: Mode>(
    scenario: &Scenario<M>,
    seed: u64,
    backend: Backend,
    mut result: RunResult<M>,
    measures_service: bool,
) -> Run {
    complete_log(scenario, backend, &mut result);
    let missed = result.unknown.len();
    let (usage, tested) = judge(scenario, &mut result);
    let (mut violations, mut unknown) = (result.violations, result.unknown);
    let (history, log, converged) = (result.history, result.log, result.converged);
    // Views and sequential models are code of the mode, and the service is measured through the same views.
    let measures_service = measures_service && usage.is_some();
    let (latencies, failed, open) = outcomes_of(&mut history.headers());
    let (ok, fault_times) = (latencies.len(), &fault_times(scenario, &result.faults)[..]);
    let requests = Requests {
        setup: scenario,
        headers: history.headers(),
        log: &log,
        fault_times,
        latencies: &latencies,
    };
    let (outages, mut waits) = requests.outages();
    violations.extend(requests.long_outage(&outages));
    // Without the expected violation, those beside it are what is wrong with the run.
    if violations.is_empty() {
        violations.clone_from(&tested.also_violated);
    }
    unknown.extend(late_convergence(converged, scenario.expect.within));
    unknown.extend(missing_server(scenario, &result.stopped_servers));
    if ok == 0 && scenario.workload.clients > 0 && violations.is_empty() {
        unknown.push("no operation completed, so nothing was checked".into());
    }
    let service = measures_service.then(|| {
        waits.of_some_clients = requests.of_some_clients(seed, outages);
        Service::of(scenario, &history, (&log, fault_times), outages)
    });
    let phase_end = Time::ZERO + scenario.length;
    result.stopped_servers.retain(|it| !it.has_damaged_disk);
    Run {
        seed,
        digest: result.digest,
        executed: Default::default(),
        usage: usage.filter(|_| violations.is_empty()),
        violations,
        cause: result.cause,
        unknown,
        missed,
        idle_faults: result.idle_faults,
        blocked_faults: result.blocked_faults,
        stopped_servers: result.stopped_servers,
        unprovoked_stop: result.unprovoked_stop,
        graceful_stops: result.graceful_stops,
        unchecked_bounds: unchecked_bounds(scenario, &tested),
        tested,
        waits,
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
    let is_accepted = setup.expect.untested.contains(&RECOVERS);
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
