//! What the passing runs of one test have tested. A test that has tested nothing fails.

use std::collections::BTreeMap;

use netsplit::Membership;
use netsplit_testbed::run::Run;
use netsplit_testbed::world::RECOVERS;

use crate::counted;
use netsplit_search::coverage::{Coverage, SeedCoverage};

/// The name under `untested` of a scenario that needs no operation to succeed.
const WORKLOAD: &str = "workload";

/// The sum over runs without a violation.
#[derive(Default)]
pub(super) struct Evidence {
    coverage: Coverage,
    pub(super) runs: usize,
    /// Faults that struck, and operations or views that the busiest guarantee of each run has judged.
    struck: u64,
    judged: u64,
    /// The number of runs whose verdict is unknown, and the reason of the first.
    unknown: Option<(usize, String)>,
    /// The first server with a sound disk that never came back, in words. Other seeds do not make up for it.
    missing_server: Option<String>,
    /// The views of a membership protocol that were old enough to be judged.
    views: Option<u64>,
    /// How often each fault of the scenario has struck, by its place there and its key.
    faults: BTreeMap<(usize, String), u64>,
}

impl Evidence {
    /// Adds a run. Its first `fixed_faults` faults are those that all runs have.
    pub(super) fn add(&mut self, run: &Run, fixed_faults: usize) {
        let tested = &run.tested;
        let counts = |name: &str| !tested.accepts(name);
        self.runs += 1;
        self.struck += tested.faults.iter().map(|it| it.struck).sum::<u64>();
        self.judged += tested
            .guarantees
            .iter()
            .map(|it| it.judged)
            .max()
            .unwrap_or_default();
        self.coverage.add(&SeedCoverage::of(tested));
        let faults = tested.faults.iter().take(fixed_faults).enumerate();
        for (index, fault) in faults.filter(|(_, fault)| counts(&fault.key)) {
            *self
                .faults
                .entry((index, fault.key.to_string()))
                .or_default() += fault.struck;
        }
        for guarantee in &tested.guarantees {
            if guarantee.name == Membership::VIEWS_CONVERGE && counts(guarantee.name) {
                *self.views.get_or_insert(0) += guarantee.judged;
            }
        }
        let mut stopped = run.stopped_servers.iter().filter(|_| counts(RECOVERS));
        if let Some(server) = stopped.find(|server| server.is_for_good) {
            let (seed, node, reason) = (run.seed, server.node, &server.reason);
            let text = || {
                format!("seed {seed}: {node} never came back, though its disk is sound: {reason}")
            };
            self.missing_server.get_or_insert_with(text);
        }
        if let Some(reason) = run.unknown.get(run.missed).filter(|_| counts(WORKLOAD)) {
            let first = || (0, format!("seed {}: {reason}", run.seed));
            self.unknown.get_or_insert_with(first).0 += 1;
        }
    }

    /// The reasons why the runs prove nothing; none if they pass.
    pub(super) fn missing(&self) -> Vec<String> {
        let mut reasons = Vec::from_iter(self.coverage.missing_evidence().cloned());
        let all_unknown = self.unknown.iter().filter(|(count, _)| *count == self.runs);
        reasons.extend(all_unknown.map(|(_, reason)| reason.clone()));
        reasons.extend(self.missing_server.clone());
        if self.views == Some(0) {
            let reason = "no view was judged: the servers keep exiting, or the network never stops losing messages";
            reasons.push(reason.to_owned());
        }
        let idle = self.faults.iter().filter(|(_, struck)| **struck == 0);
        reasons.extend(idle.map(|((_, key), _)| {
            format!("the `{key}` of the scenario never struck: the run ends before it, or it has no target")
        }));
        reasons
    }

    /// What a passing sweep has done.
    pub(super) fn counts(&self) -> String {
        let absent = self.coverage.absent_events();
        let absent = if absent.is_empty() {
            String::new()
        } else {
            format!("; never occurred: {}", absent.join(", "))
        };
        let judged = counted(
            self.judged,
            if self.views.is_some() {
                "view"
            } else {
                "operation"
            },
        );
        format!(
            "{} passed, {} struck, {judged} judged{absent}",
            counted(self.runs, "scenario"),
            counted(self.struck, "fault")
        )
    }

    /// Says how many runs prove nothing, if any does.
    pub(super) fn note(&self) -> Option<String> {
        let (count, reason) = self.unknown.as_ref()?;
        Some(format!(
            "{count} of {} runs prove nothing; {reason}",
            self.runs
        ))
    }
}
