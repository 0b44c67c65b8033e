//! The guarantees of a scenario as one list of checkers, and the steps by which each is judged.

use std::ops::Deref;

use netsplit::kv::KvCall;
use netsplit::{Allowed, Config, Mode, NegativeControl, OpId, Span, Time, Violation};

use super::judged::{FinishedRun, Judged, selected};
use super::{assumptions, value_sizes, violation_time};
use crate::bounded_loss::LostAppends;
use crate::fault_log::FaultLog;
use crate::guarantees::Checker;
use crate::history::{AnyHistory, AnyView};
use crate::profile::{CheckedOperations, CheckerProfile, Drift, Property};
use crate::{CheckerHistories, Findings};

/// The checkers of a scenario. Only their construction is compiled for each mode.
#[derive(Default)]
pub struct Checkers(Vec<Declared>);

/// A guarantee that a mode declares, with its checker.
pub struct Declared {
    /// Name in scenarios and reports. A mode can give several guarantees of one name.
    pub name: &'static str,
    /// Description in one line.
    pub about: &'static str,
    /// The operations that the checker judges, and its requirements with exact clocks.
    pub profile: CheckerProfile,
    pub(crate) checker: Box<dyn Checker>,
}

/// What a run tells the checkers beside its history.
#[derive(Clone, Copy)]
pub struct Circumstances<'a> {
    /// The faults.
    pub faults: &'a FaultLog,
    /// End of the fault phase.
    pub phase_end: Time,
    /// Whether the evidence should hint at stale reads as a cause.
    pub may_read_stale: bool,
    /// Whether the final reads have waited for the replicas.
    pub reads_waited: bool,
}

/// The result of one checker in one run.
pub struct Ruling {
    /// The earliest violation.
    pub violation: Option<Violation>,
    /// The acknowledged writes that are lost.
    pub lost: Vec<OpId>,
    /// Why the checker cannot tell.
    pub unknown: Option<String>,
    /// What it has found, and its rule allows.
    pub allowed: Vec<Allowed>,
    /// What it has tested.
    pub judged: Judged,
    /// Whether the history has a completed operation that the guarantee is about.
    pub is_used: bool,
}

impl Checkers {
    /// Those of the guarantees and of the custom guarantees of a mode, for exact clocks.
    pub fn of<M: Mode>(config: &Config<M>) -> Checkers {
        let mut all = Vec::new();
        for guarantee in &M::promises(config) {
            all.push(Declared::of(guarantee));
        }
        for guarantee in M::custom_guarantees(config) {
            all.push(Declared::custom(guarantee));
        }
        Checkers(all)
    }

    /// Changes bounds in time for exact clocks into those that hold for drifting ones.
    pub fn allow_drift(&mut self, drift: &dyn Drift) {
        for declared in &mut self.0 {
            declared.checker.allow_drift(drift);
        }
    }

    /// Adds a checker.
    pub fn push(&mut self, declared: Declared) {
        self.0.push(declared);
    }

    /// Whether one of them has a property.
    pub fn any_has(&self, property: Property) -> bool {
        self.iter().any(|declared| declared.profile.has(property))
    }

    /// Time without a fault of any server after which all rules are checked, with exact clocks.
    pub fn fault_free_time(&self) -> Span {
        let times = self.iter().map(|declared| declared.profile.fault_free_time);
        times.max().unwrap_or_default()
    }

    /// The acknowledged appends that failovers took; none if there are none, or no guarantee is about them.
    pub fn lost_appends(&self, history: AnyHistory<'_>, faults: &FaultLog) -> Option<LostAppends> {
        self.iter()
            .find_map(|declared| declared.checker.lost_appends(history, faults))
    }

    /// View of the first guarantee that is linearizability of registers.
    pub fn linearizable_view(&self) -> Option<&AnyView<KvCall>> {
        self.iter()
            .find_map(|Declared { profile, .. }| match &profile.operations {
                CheckedOperations::Store(view, _) if profile.has(Property::IsLinearizability) => {
                    Some(view)
                }
                _ => None,
            })
    }
}

impl Deref for Checkers {
    type Target = [Declared];

    fn deref(&self) -> &[Declared] {
        &self.0
    }
}

impl Declared {
    pub(crate) fn new(
        name: &'static str,
        about: &'static str,
        checker: Box<dyn Checker>,
    ) -> Declared {
        let profile = checker.profile();
        Declared {
            name,
            about,
            profile,
            checker,
        }
    }

    /// The controls that its checker must convict.
    pub fn controls(&self) -> &'static [NegativeControl] {
        self.checker.controls()
    }

    /// Whether it is a [`CustomGuarantee`](netsplit::CustomGuarantee).
    pub fn is_custom(&self) -> bool {
        matches!(self.profile.operations, CheckedOperations::Custom)
    }

    /// Whether it is about the views of members, and not about the operations of clients.
    pub fn is_about_members(&self) -> bool {
        matches!(self.profile.operations, CheckedOperations::Members)
    }

    /// Checks a finished run, dates a violation, and counts what was tested.
    pub fn judge(&self, histories: &mut CheckerHistories<'_>, run: Circumstances<'_>) -> Ruling {
        let faults = &run.faults.for_guarantee(self.name);
        let mut findings = self.check(histories, faults);
        let violation = findings.is_violated().then(|| {
            if run.may_read_stale {
                let hint = self.checker.stale_read_hint(histories, run.reads_waited);
                findings.notes.extend(hint.map(str::to_owned));
            }
            violation_time::locate(self, histories.history, run.faults, &findings)
        });
        let violation = violation.flatten();
        let (phase_end, counted) = (run.phase_end, findings.judged);
        Ruling {
            violation,
            lost: findings.lost().map(|it| OpId(it as u32)).collect(),
            unknown: findings.unknown,
            allowed: findings.allowed,
            judged: self.checker.judged(
                histories,
                FinishedRun {
                    faults,
                    phase_end,
                    counted,
                },
            ),
            is_used: counted > 0 || selected(&self.profile.operations, histories, 1) > 0,
        }
    }

    /// Whether a run that goes on has kept the guarantee so far; `None` if the checker cannot tell. A bound in time is judged only at the end.
    pub fn holds_so_far(
        &self,
        histories: &mut CheckerHistories<'_>,
        faults: &FaultLog,
    ) -> Option<bool> {
        let is_timed = matches!(self.profile.operations, CheckedOperations::ResponseTimes(_));
        match is_timed || self.profile.fault_free_time > Span::ZERO {
            true => Some(true),
            false => self.check(histories, faults).is_valid(),
        }
    }

    /// Runs the checker if its assumptions are met, and adds possible causes to its evidence. `faults` are those that excuse its guarantee.
    pub(crate) fn check(
        &self,
        histories: &mut CheckerHistories<'_>,
        faults: &FaultLog,
    ) -> Findings {
        let profile = &self.profile;
        if let Some(reason) = assumptions::unmet(profile, histories) {
            return Findings::undecided(reason);
        }
        // Without the final reads, the state at the end is not known.
        if !histories.is_complete && profile.has(Property::JudgesFinalState) {
            return Findings::default();
        }
        let mut findings = self.checker.check(histories, faults);
        if findings.is_violated() {
            let causes = [
                value_sizes::first_changed(profile, histories),
                assumptions::ignored_writes(profile, histories.history),
            ];
            findings.notes.extend(causes.into_iter().flatten());
        }
        findings
    }
}
