//! Summary of the runs of a scenario, compared with what its file expects.

use std::time::Duration;

use netsplit::{Span, Time, Violation};

use super::claims::{Claims, Gap, Ledger};
use super::tested::{Scope, Tested};
use super::{Run, Runnable, Verdict, Waits, noiseless};
use crate::quality::StaleAnswer;
use crate::scenario::ScenarioError;
use crate::world::GracefulStops;
use netsplit_checkers::bounded_loss::LostAppends;
use netsplit_checkers::outage::Outages;
use netsplit_checkers::unchecked::Requirement;
use netsplit_checkers::usage::GuaranteeUsage;

/// Guarantees that are usually violated together with another one.
/// A scenario that shows its expected violation need not name them.
pub const CONSEQUENCES: [&str; 4] = [
    "available",
    "no_needless_refusals",
    "prompt",
    "session_affinity",
];

/// Summary of the runs of a scenario.
#[derive(Clone, Debug)]
pub struct Summary {
    /// Worst verdict, compared with what the scenario expects.
    pub verdict: Verdict,
    /// Whether the file expects violations and all of them occurred, over its own seeds.
    #[doc(alias = "expected_failure")]
    pub convicted: bool,
    /// Expectations that were not met, and parts of the scenario that test less than they say.
    pub why: Vec<String>,
    /// First finding that has the verdict of the scenario; none if it passes.
    pub cause: Option<String>,
    /// Number of runs.
    pub seeds: usize,
    /// Digest of the first run.
    pub digest: u64,
    /// Operations that succeeded.
    pub ok: usize,
    /// Operations that succeeded in the fault phase, a second.
    pub served_per_second: f64,
    /// Operations that certainly were not done.
    pub failed: usize,
    /// Operations with unknown outcome.
    pub open: usize,
    /// Latencies, ascending.
    pub latencies: Vec<Span>,
    /// Outages of the run with the longest one.
    pub outages: Outages,
    /// Recovery times, ascending.
    pub converged: Vec<Span>,
    /// Messages sent.
    pub messages: u64,
    /// First seed with an unexpected result, with its violations or reasons.
    pub first_failing: Option<(u64, Vec<String>)>,
    /// Number of seeds with an unexpected result.
    pub failing: usize,
    /// Real time that all runs took.
    pub took: Duration,
    /// First seed with an expected violation.
    #[doc(alias = "first_expected_failure")]
    pub first_convicted: Option<u64>,
    /// Seed whose failovers took the most acknowledged writes, if the runs measured it.
    pub lost: Option<(u64, LostAppends)>,
    /// Seed with the oldest stale answer, if the runs measured it.
    pub stalest: Option<(u64, StaleAnswer)>,
    /// Guarantees that options turn off or whose bound no run checked, and what each needs. Empty unless all runs passed.
    pub unchecked_bounds: Vec<(&'static str, Requirement)>,
    /// Guarantees that have judged operations in the runs without a violation, and those that have not.
    pub usage: GuaranteeUsage,
    /// What all runs together have tested, and the violations beside the expected ones.
    pub tested: Tested,
    /// What a scenario without a violation set out to test, and did not. [`Summary::why`] has their texts.
    pub gaps: Vec<Gap>,
    /// Longest waits of clients that are no outage of the system.
    pub waits: Waits,
}

fn bounds_that_no_run_checked(runs: &[Run]) -> Vec<(&'static str, Requirement)> {
    let of_first = runs.iter().take(1).flat_map(|run| &run.unchecked_bounds);
    let kind =
        |(name, needed): &(&'static str, Requirement)| (*name, *needed == Requirement::Options);
    let passed_without = |run: &Run, bound| {
        run.verdict() == Verdict::Holds
            && run
                .unchecked_bounds
                .iter()
                .any(|other| kind(other) == kind(bound))
    };
    let unchecked = of_first.filter(|bound| runs.iter().all(|run| passed_without(run, *bound)));
    unchecked.copied().collect()
}

/// Warnings of a scenario file, of a server that stopped by itself, and of stops that all timed out.
fn warnings(scenario: &dyn Runnable, runs: &[Run]) -> Vec<String> {
    // In a scenario that expects a violation, a stop is a part of its story.
    let may_stop = !scenario.violated().is_empty();
    let surprising = runs.iter().filter(|_| !may_stop);
    let with_server_down = surprising
        .clone()
        .filter(|run| !run.stopped_servers.is_empty());
    let stopped = with_server_down.chain(surprising).find_map(|run| {
        Some(format!(
            "seed {}: {}",
            run.seed,
            run.stop_warnings().first()?
        ))
    });
    let of_file = scenario.warnings().iter().map(ScenarioError::in_one_line);
    let killed = GracefulStops::warning(runs.iter().map(|run| run.graceful_stops));
    let of_runs = stopped.into_iter().chain(killed.map(str::to_owned));
    of_file.chain(of_runs).collect()
}

impl Run {
    /// Whether a scenario that shows its expected violation need not name this one.
    pub fn is_consequence(&self, violated: &str) -> bool {
        let is_named = |name| {
            let mut all = self.tested.guarantees.iter();
            all.any(|count| count.name == name && count.is_named)
        };
        let is_implied =
            violated == "replicas_agree" && is_named("last_write_wins") && !is_named(violated);
        CONSEQUENCES.contains(&violated) || self.tested.is_also_violated(violated) || is_implied
    }
}

impl Summary {
    /// Sums up runs. If they are complete, with all seeds of the file, the expectations over all seeds are checked too.
    pub fn of(scenario: &dyn Runnable, runs: &[Run], is_complete: bool) -> Summary {
        let scope = if is_complete {
            Scope::File
        } else {
            Scope::Seeds
        };
        let mut summary = Summary {
            verdict: Verdict::Holds,
            convicted: is_complete && !scenario.violated().is_empty(),
            why: warnings(scenario, runs),
            cause: None,
            seeds: runs.len(),
            digest: runs.first().map_or(0, |run| run.digest),
            ok: 0,
            served_per_second: served_per_second(scenario, runs),
            failed: 0,
            open: 0,
            latencies: Vec::new(),
            outages: Outages::default(),
            converged: Vec::new(),
            messages: 0,
            first_failing: None,
            failing: 0,
            took: runs.iter().map(|run| run.took).sum(),
            first_convicted: None,
            lost: None,
            stalest: None,
            unchecked_bounds: bounds_that_no_run_checked(runs),
            usage: runs.iter().filter_map(|run| run.usage.as_ref()).sum(),
            tested: Tested::sum(runs.iter().map(|run| &run.tested)),
            gaps: Vec::new(),
            waits: Waits::default(),
        };
        if runs.is_empty() {
            summary.convicted = false;
            summary.add_finding(
                Verdict::Unknown,
                "no seed was run, so nothing was tested".into(),
            );
        }
        let expected = if is_complete {
            scenario.violated()
        } else {
            &[]
        };
        let mut violations = runs.iter().flat_map(|run| &run.violations);
        let shows_expected = violations.any(|it| expected.contains(&it.broken));
        for run in runs {
            summary.ok += run.ok;
            summary.failed += run.failed;
            summary.open += run.open;
            summary.messages += run.messages;
            summary.latencies.extend(&run.latencies);
            summary.converged.extend(run.converged);
            summary.outages = summary.outages.max(run.outages);
            summary.add_service(run);
            summary.add_verdict(run, expected, shows_expected);
        }
        if is_complete {
            summary.expect(scenario, runs);
        }
        summary.find_gaps(scenario, runs, scope);
        summary.latencies.sort_unstable();
        summary.converged.sort_unstable();
        summary
    }

    /// Adds the verdict of a run. If some run `shows_expected` violations, their usual consequences are named, and fail nothing.
    fn add_verdict(&mut self, run: &Run, expected: &[&str], shows_expected: bool) {
        let mut broken = Vec::new();
        for violation in run
            .violations
            .iter()
            .filter(|it| !expected.contains(&it.broken))
        {
            let name = violation.broken;
            match shows_expected && run.is_consequence(name) {
                true => self.tested.add_violation(violation),
                false => broken.push(violation.to_string()),
            }
        }
        if !broken.is_empty() {
            self.fail(Verdict::Violated, run.seed, broken);
        } else if run.violations.is_empty() && !run.unknown.is_empty() {
            self.fail(Verdict::Unknown, run.seed, run.unknown.clone());
        }
    }

    /// Finds what the runs have not tested. A violation ends a run early, so then only the events under `sometimes` count.
    fn find_gaps(&mut self, scenario: &dyn Runnable, runs: &[Run], scope: Scope) {
        let mut claims = Claims::default();
        if self.verdict == Verdict::Holds && runs.iter().all(|run| run.violations.is_empty()) {
            match noiseless::judge(scenario, runs, &mut self.tested) {
                Ok(suspended) => claims = suspended,
                Err((seed, violation)) => {
                    let how = "without the packet faults under [network], which suspend bounds in time; remove them to replay it";
                    return self.add_finding(
                        Verdict::Violated,
                        format!("seed {seed} fails {how}: {violation}"),
                    );
                }
            }
            claims.extend(&self.tested.claims(scenario.setup(), scope));
        } else if self.verdict != Verdict::Violated {
            self.tested.add_events(scenario.setup(), scope, &mut claims);
        }
        self.add_claims(&claims);
    }

    /// Adds the gaps of further claims, and lets them decide the verdict.
    pub fn add_claims(&mut self, claims: &Claims) {
        let ledger = Ledger::of(claims);
        let verdict = ledger.verdict(Some(self.verdict));
        let has_only_gaps = self.verdict == Verdict::Holds || !self.gaps.is_empty();
        for gap in ledger.gaps() {
            self.add_finding(verdict, gap.to_string());
            self.gaps.extend(has_only_gaps.then_some(gap));
        }
    }

    /// Removes the gaps, as for the first seeds of a file: the others may test what these have not.
    pub fn forget_gaps(&mut self) {
        let gaps = std::mem::take(&mut self.gaps);
        self.why
            .retain(|why| gaps.iter().all(|gap| gap.text != *why));
        // Only runs that pass have gaps.
        if !gaps.is_empty() {
            (self.verdict, self.cause) = (Verdict::Holds, None);
        }
    }

    /// Checks what the file expects over all of its seeds.
    fn expect(&mut self, scenario: &dyn Runnable, runs: &[Run]) {
        let surplus = self.verdict == Verdict::Violated;
        for name in scenario.violated() {
            let is_it = |violation: &Violation| violation.broken == *name;
            let mut all = runs.iter();
            if let Some(run) = all.find(|run| run.violations.iter().any(is_it)) {
                self.first_convicted.get_or_insert(run.seed);
                if surplus {
                    let seed = run.seed;
                    self.why.push(format!(
                        "`{name}` is violated at seed {seed} as expected; the following violations were not expected"
                    ));
                }
            } else {
                self.convicted = false;
                self.add_finding(
                    Verdict::Unknown,
                    format!("no seed violates `{name}` (expected: at least one)"),
                );
            }
        }
    }

    /// Keeps the largest loss and the oldest answer; of equal ones the first.
    fn add_service(&mut self, run: &Run) {
        self.waits.add(&run.waits);
        if let Some(lost) = run.service.lost
            && self.lost.is_none_or(|(_, most)| lost.count > most.count)
        {
            self.lost = Some((run.seed, lost));
        }
        if let Some(stale) = run.service.stalest
            && self
                .stalest
                .is_none_or(|(_, oldest)| stale.age > oldest.age)
        {
            self.stalest = Some((run.seed, stale));
        }
    }

    /// Adds a reason why the scenario does not pass, other than the result of a run.
    pub fn add_finding(&mut self, verdict: Verdict, text: String) {
        if verdict > self.verdict {
            (self.verdict, self.cause) = (verdict, Some(text.clone()));
        }
        self.why.push(text);
    }

    fn fail(&mut self, verdict: Verdict, seed: u64, found: Vec<String>) {
        if verdict > self.verdict || self.first_failing.is_none() {
            self.cause = found.first().cloned();
            self.first_failing = Some((seed, found));
        }
        self.verdict = self.verdict.max(verdict);
        self.failing += 1;
    }
}

/// Operations that succeeded in the fault phases of these runs, a second.
pub fn served_per_second(scenario: &dyn Runnable, runs: &[Run]) -> f64 {
    let phase = |run: &Run| scenario.fault_phase().min(run.ended.since(Time::ZERO));
    let served: usize = runs.iter().map(|run| run.served).sum();
    let millis: f64 = runs.iter().map(|run| phase(run).as_millis_f64()).sum();
    if served == 0 {
        0.0
    } else {
        served as f64 * 1000.0 / millis
    }
}
