//! One attempt: whether a changed scenario has the same failure, for the same cause.
//!
//! With an injected bug the scenario must still pass without it, and stay within the fault model. Otherwise a step may neither add a
//! warning of a misconfiguration, nor leave a fault without a target, nor remove servers from a scenario with a long outage under
//! faults. A missed bound on performance keeps the load, the servers and the duration, since less of any of them would miss it for
//! another reason.

use std::cell::Cell;

use netsplit::sorted::SharedSort;
use netsplit_testbed::modes::{self, AnyMode};
use netsplit_testbed::performance::PerformanceBounds;
use netsplit_testbed::run::{Run, Runnable};
use netsplit_testbed::scenario::document::Document;
use netsplit_testbed::scenario::{ScenarioError, Source};
use netsplit_testbed::world::{RECOVERS, SHORT_OUTAGES};
use toml::Table;

use super::{Failure, identities, steps};

/// Number of protocol events that a kept scenario requires under `expect.sometimes`.
const REQUIRED_EVENTS: usize = 3;

/// Runs scenarios, and adds up their cost.
pub(super) struct Trial<'a> {
    modes: &'a [&'a dyn AnyMode],
    cost: Cell<u64>,
}

impl<'a> Trial<'a> {
    pub(super) fn new(modes: &'a [&'a dyn AnyMode]) -> Trial<'a> {
        Trial {
            modes,
            cost: Cell::new(0),
        }
    }

    /// Weighted events of its runs so far.
    pub(super) fn cost(&self) -> u64 {
        self.cost.get()
    }

    /// A step can lead to an invalid scenario.
    pub(super) fn read(&self, document: &Document) -> Option<Box<dyn Runnable>> {
        modes::read(self.modes, &Source::new("shrunk.toml", document.write(""))).ok()
    }

    fn run(&self, scenario: &dyn Runnable, seed: u64) -> Run {
        let run = scenario.run_unconfirmed(seed);
        let cost = run.cost.max(1);
        self.cost.set(self.cost().saturating_add(cost));
        run
    }

    /// Run of a scenario with one seed.
    fn run_of(&self, document: &Document) -> Option<Run> {
        let scenario = self.read(document)?;
        Some(self.run(&*scenario, scenario.seeds().start))
    }

    /// Failure of a scenario under a seed; `None` if it does not fail.
    pub(super) fn first(
        &self,
        source: &Source,
        seed: u64,
    ) -> Result<Option<Failure>, ScenarioError> {
        let scenario = modes::read(self.modes, source)?;
        let mut run = self.run(&*scenario, seed);
        // The mode may have made paths absolute, and a smaller file can be anywhere.
        let document = Document::read(scenario.source())?;
        let document = steps::of_seed(&steps::needing_all_faults(document), seed);
        if run.violations.is_empty() {
            return Ok(None);
        }
        let mut expected = scenario.violated().to_vec();
        if !move_unexpected_first(&mut run, &expected) {
            expected.clear();
        }
        Ok(Some(Failure {
            expected,
            first_server: (scenario.nodes().first()).map_or(1, |node| node.number()),
            keeps_options: scenario.is_described_by_options(),
            is_injected: self.passes_without_bug(&document),
            rare_events: rarest_events(&*scenario, &run),
            cost: run.cost,
            document: identities::implicit(document),
            run,
            nodes: scenario.nodes().len(),
        }))
    }

    /// Failure of another scenario, if it is the same.
    pub(super) fn same_failure(&self, failure: &Failure, document: &Document) -> Option<Failure> {
        if misses_bound(&failure.run) && !has_same_load(document, &failure.document) {
            return None;
        }
        let scenario = self.read(document)?;
        let mut run = self.run(&*scenario, scenario.seeds().start);
        move_unexpected_first(&mut run, &failure.expected);
        let is_same =
            is_same_failure(&failure.run, &run) && self.keeps_cause(failure, document, &run);
        is_same.then(|| Failure {
            document: document.clone(),
            is_injected: failure.is_injected,
            first_server: failure.first_server,
            keeps_options: failure.keeps_options,
            expected: failure.expected.clone(),
            rare_events: rarest_events(&*scenario, &run),
            cost: run.cost,
            run,
            nodes: scenario.nodes().len(),
        })
    }

    /// The failure without its injected bug, if it does not need that.
    pub(super) fn without_needless_bug(&self, failure: Failure) -> Failure {
        if !failure.has_bug() || failure.is_injected {
            return failure;
        }
        let without = failure.document.with(&["bug"], None).without_expectations();
        let source = Source::new("without.toml", without.write(""));
        match self.first(&source, failure.run.seed) {
            Ok(Some(real)) if is_same_failure(&failure.run, &real.run) => real,
            _ => failure,
        }
    }

    /// With an injected bug the file expects the violation, and can be kept as it is.
    pub(super) fn expecting_bug(&self, failure: Failure) -> Failure {
        if !failure.has_bug() {
            return failure;
        }
        let expecting = steps::expecting(&failure.document, &failure.run);
        self.same_failure(&failure, &expecting).unwrap_or(failure)
    }

    /// The result of shrinking, which expects only those violations that are not its failure, or that of its injected bug.
    pub(super) fn with_final_expectations(&self, mut result: Failure) -> Failure {
        if result.is_unexpected() {
            let is_expected = |name: &&str| result.expected.contains(name);
            let expecting = steps::expecting_only(&result.document, &result.run, is_expected);
            result = self.same_failure(&result, &expecting).unwrap_or(result);
        }
        // At first, a repeated loss of disks may have needed the limit of the fault model.
        match result.document.at(&["expect", "violated"]) {
            Some(_) => result,
            None => self.expecting_bug(result),
        }
    }

    /// Number of warnings of settings with which a correct protocol can fail. An expected violation would suppress them.
    fn misconfigurations(&self, document: &Document) -> usize {
        let scenario = self.read(&document.without_expectations());
        let warnings = scenario.iter().flat_map(|scenario| scenario.warnings());
        warnings.filter(|it| it.is_misconfiguration()).count()
    }

    /// Whether a step keeps the cause of a failure, so that its scenario passes once that is fixed.
    fn keeps_cause(&self, failure: &Failure, document: &Document, run: &Run) -> bool {
        if failure.is_injected {
            return self.passes_without_bug(document)
                && (self.is_within_fault_model(document, run)
                    || !self.is_within_fault_model(&failure.document, &failure.run));
        }
        // After the fix, a fault without a target would make the result `UNKNOWN`.
        run.blocked_faults <= failure.run.blocked_faults
            && self.misconfigurations(document) <= self.misconfigurations(&failure.document)
            && self.keeps_outage(failure, document, run)
    }

    /// Whether a run loses no more disks than the protocol tolerates. `violated` lifts that limit.
    fn is_within_fault_model(&self, document: &Document, run: &Run) -> bool {
        let loses_disk =
            |fault: &Table| fault.contains_key("wipe") || fault.contains_key("corrupt_disk");
        if !document.faults().iter().any(loses_disk) {
            return true;
        }
        let control = self.run_of(&document.without_expectations());
        control.is_some_and(|control| control.digest == run.digest)
    }

    /// Whether a step keeps the kind of a long outage, a slow recovery or a missed bound. The first election could replace a failover, since it needs no fault.
    fn keeps_outage(&self, failure: &Failure, document: &Document, run: &Run) -> bool {
        let broken = |run: &Run| run.violations.first().map(|it| it.broken);
        let needs_faults = |document: &Document| {
            let control = document.with_faults(Vec::new()).with(&["step"], None);
            let control = self.run_of(&control.without_expectations());
            control.is_none_or(|control| broken(&control) != broken(run))
        };
        let keeps_need = || needs_faults(document) || !needs_faults(&failure.document);
        match broken(run) {
            Some(SHORT_OUTAGES) => {
                // With fewer servers the same fault can leave no quorum, which no protocol survives.
                let keeps_servers = document.at(&["nodes"]) == failure.document.at(&["nodes"]);
                (keeps_servers || document.faults().is_empty())
                    && run.outages.interrupts_service == failure.run.outages.interrupts_service
                    && keeps_need()
            }
            // A fault could also just delay the start.
            Some(RECOVERS) => (run.served > 0 || failure.run.served == 0) && keeps_need(),
            // If the settings alone miss a bound, their defaults may miss it too. A key can then go only if it has no effect.
            Some(_) if misses_bound(run) => {
                let evidence = |run: &Run| run.violations.first().map(netsplit::Violation::text);
                let is_other =
                    |key: &&String| !["fault", "step", "seeds", "expect"].contains(&key.as_str());
                let mut settings = failure.document.0.keys().filter(is_other);
                let keeps_settings =
                    settings.all(|key| document.at(&[key]) == failure.document.at(&[key]));
                match needs_faults(&failure.document) {
                    true => needs_faults(document),
                    false => keeps_settings || evidence(run) == evidence(&failure.run),
                }
            }
            _ => true,
        }
    }

    /// Whether a scenario with an injected bug passes without it.
    fn passes_without_bug(&self, document: &Document) -> bool {
        let without = document.with(&["bug"], None).without_expectations();
        let holds = |run: Run| run.violations.is_empty();
        document.at(&["bug"]).is_some() && self.run_of(&without).is_some_and(holds)
    }
}

/// Whether the first violation of a run is one of a bound on its performance.
fn misses_bound(run: &Run) -> bool {
    let first = run.violations.first();
    first.is_some_and(|found| PerformanceBounds::NAMES.contains(&found.broken))
}

/// Whether two scenarios offer the same load to the same servers for the same time.
fn has_same_load(one: &Document, other: &Document) -> bool {
    let keys = ["workload", "load", "nodes", "duration"];
    keys.iter().all(|key| one.at(&[key]) == other.at(&[key]))
}

/// Kinds of events that occurred least often, at most [`REQUIRED_EVENTS`].
fn rarest_events(scenario: &dyn Runnable, run: &Run) -> Vec<String> {
    let allowed = (0..run.notes.len()).filter(|kind| !scenario.never().contains(kind));
    let counts = allowed.map(|kind| (&run.notes[kind], &scenario.notes()[kind]));
    let mut events: Vec<_> = counts.filter(|(count, _)| **count > 0).collect();
    events.shared_sort_by_key(|(count, _)| **count);
    events.truncate(REQUIRED_EVENTS);
    events
        .into_iter()
        .map(|(_, name)| name.to_string())
        .collect()
}

/// Makes the first violation that is not expected the first one of the run. Returns false if there is none.
fn move_unexpected_first(run: &mut Run, expected: &[&str]) -> bool {
    let mut violations = run.violations.iter();
    let place = violations.position(|found| !expected.contains(&found.broken));
    if let Some(place @ 1..) = place {
        run.violations[..=place].rotate_right(1);
        run.cause.clear();
    }
    place.is_some()
}

/// Whether two runs violate the same guarantee for the same cause.
fn is_same_failure(one: &Run, other: &Run) -> bool {
    let broken = |run: &Run| run.violations.first().map(|found| found.broken);
    broken(one).is_some() && broken(one) == broken(other) && one.cause == other.cause
}
