//! What the passing runs of one test have tested. A test fails if one of its claims has no evidence.

use netsplit_testbed::run::claims::{ClaimKind, Claims, Ledger, WORKLOAD};
use netsplit_testbed::run::tested::{Scope, unit_of};
use netsplit_testbed::run::{IDLE_CLIENTS, Run, Verdict};
use netsplit_testbed::scenario::Setup;

use crate::counted;

/// What a run without a violation adds to the evidence of its test.
pub(super) struct Contribution {
    claims: Claims,
    /// Why its verdict is unknown, if it is.
    unknown: Option<String>,
    /// Operations or views that its busiest guarantee has judged.
    judged: u64,
}

impl Contribution {
    pub(super) fn of(setup: &Setup, run: &Run, scope: Scope) -> Contribution {
        // A test without clients has a workload only in name.
        let counts = |reason: &&String| {
            !IDLE_CLIENTS.contains(&reason.as_str()) || !setup.expect.is_untested(WORKLOAD)
        };
        let reason = run.unknown.iter().skip(run.missed).find(counts);
        Contribution {
            claims: run.tested.claims(setup, scope),
            unknown: reason.map(|reason| format!("seed {}: {reason}", run.seed)),
            judged: run
                .tested
                .guarantees
                .iter()
                .map(|it| it.judged)
                .max()
                .unwrap_or_default(),
        }
    }
}

/// The sum over runs without a violation.
#[derive(Default)]
pub(super) struct Evidence {
    ledger: Ledger,
    judged: u64,
    /// The reason of the first run whose verdict is unknown.
    unknown: Option<String>,
}

impl Evidence {
    pub(super) fn add(&mut self, run: Contribution) {
        self.ledger.add(&run.claims);
        self.judged += run.judged;
        self.unknown = self.unknown.take().or(run.unknown);
    }

    pub(super) fn add_controls(&mut self, claims: &Claims) {
        self.ledger.add_shared(claims);
    }

    pub(super) fn runs(&self) -> u64 {
        self.ledger.scenarios()
    }

    /// The reasons why the runs do not pass, in lines; none if they do.
    pub(super) fn missing(&self) -> Option<String> {
        let worst = if self.unknown.is_some() {
            Verdict::Unknown
        } else {
            Verdict::Holds
        };
        (self.ledger.verdict(Some(worst)) != Verdict::Holds).then(|| {
            let gaps = Vec::from_iter(self.ledger.gaps());
            let reasons = self.unknown.iter().chain(gaps.iter().map(|gap| &gap.text));
            let lines = reasons
                .map(|reason| format!("  {reason}"))
                .chain(crate::tested::how_to_accept(&gaps));
            Vec::from_iter(lines).join("\n")
        })
    }

    /// What a passing sweep has done.
    pub(super) fn counts(&self) -> String {
        let struck: u64 = self
            .ledger
            .tallies(ClaimKind::GeneratedFault)
            .map(|(_, tally)| tally.total)
            .sum();
        let mut units = self
            .ledger
            .tallies(ClaimKind::Guarantee)
            .map(|(name, _)| unit_of(name));
        let unit = units.find(|unit| *unit == "view").unwrap_or("operation");
        format!(
            "{} passed, {} struck, {} judged",
            counted(self.runs(), "scenario"),
            counted(struck, "fault"),
            counted(self.judged, unit)
        )
    }
}
