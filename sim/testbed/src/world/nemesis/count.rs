//! How often each fault and step of a scenario was due, and how often it struck.

use netsplit::Time;

use super::actions::BEYOND_FAULT_MODEL;
use super::{FaultSchedule, Obstacle, ScheduledFault};
use crate::name::Name;
use crate::setup::Setup;

/// Repetitions of one `[[fault]]` or `[[step]]`, in one run or in all runs of a scenario.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct FaultCount {
    /// Key of the fault, such as `wipe`, or operation of the step.
    pub key: Name,
    /// Line in the file; none if a test has ordered it.
    pub line: Option<usize>,
    /// Whether it is a step.
    pub is_step: bool,
    /// Number of runs that are counted.
    pub runs: u64,
    /// Number of times that it was due. One that waits for an event is due once that has occurred.
    pub due: u64,
    /// Number of times that it took effect; of a step, that it was invoked and not refused.
    pub struck: u64,
    /// Why it did not begin, if it ever did not.
    pub obstacle: Option<&'static str>,
    /// Whether it was ever left out since the mode does not survive it.
    pub is_beyond_fault_model: bool,
    /// Whether no message, disk access or lookup that it applies to occurred while it lasted.
    pub is_idle: bool,
    /// Number of times that the system refused the step.
    pub refused: u64,
    /// Reason of the first refusal.
    pub refusal: Option<String>,
    /// Number of times that the step ended with an unknown outcome.
    pub unanswered: u64,
    /// Repetitions that took effect, refused steps included; empty in a sum over several runs.
    pub strikes: Vec<StruckRepetition>,
}

/// A repetition of a fault or step that took effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct StruckRepetition {
    /// Its number as under `only`, from 1.
    pub repetition: u32,
    /// Time at which it began; of a `crash_at`, at which it began to wait for its point.
    pub at: Time,
    /// Whether it affected no message, disk access or lookup.
    pub is_idle: bool,
}

impl FaultCount {
    /// Adds another run.
    pub(crate) fn add(&mut self, other: &FaultCount) {
        self.runs += other.runs;
        self.due += other.due;
        self.struck += other.struck;
        self.obstacle = match other.is_beyond_fault_model {
            true => other.obstacle,
            false => self.obstacle.or(other.obstacle),
        };
        self.is_beyond_fault_model |= other.is_beyond_fault_model;
        self.is_idle &= other.is_idle;
        self.refused += other.refused;
        self.refusal = self.refusal.take().or_else(|| other.refusal.clone());
        self.unanswered += other.unanswered;
        self.strikes.clear();
    }
}

impl FaultSchedule {
    /// A count for each fault and step of the scenario, in its order.
    pub(crate) fn counts(&self, setup: &Setup) -> Vec<FaultCount> {
        let of_specs = self.faults.chunk_by(|one, next| one.spec == next.spec);
        let keys = Vec::from_iter(setup.fault_keys.iter().chain(&self.ordered_keys));
        let is_written = |spec| spec < setup.faults.len();
        let of_spec = |faults: &[ScheduledFault]| {
            count(
                faults,
                keys.get(faults[0].spec).copied(),
                is_written(faults[0].spec),
                self.ended,
            )
        };
        of_specs.map(of_spec).collect()
    }
}

fn count(
    of_spec: &[ScheduledFault],
    key: Option<&Name>,
    is_written: bool,
    ended: Time,
) -> FaultCount {
    let first = &of_spec[0];
    let due = of_spec
        .iter()
        .filter(|it| it.after.is_none() || it.is_triggered);
    let struck = of_spec.iter().filter(|it| it.took_effect).count() as u64;
    let strike = |it: &ScheduledFault| {
        it.took_effect.then_some(StruckRepetition {
            repetition: it.repetition,
            at: it.began_at,
            is_idle: !it.affected,
        })
    };
    let missed = || of_spec.iter().filter(|it| !it.took_effect);
    FaultCount {
        key: key.cloned().unwrap_or("fault".into()),
        line: is_written.then_some(first.line),
        is_step: first.is_step(),
        runs: 1,
        due: struck.max(due.count() as u64),
        struck,
        obstacle: ScheduledFault::why_missed(missed(), ended),
        is_beyond_fault_model: missed()
            .any(|it| it.obstacle == Some(Obstacle::Unfit(BEYOND_FAULT_MODEL))),
        is_idle: of_spec.iter().all(|it| !it.affected),
        refused: 0,
        refusal: None,
        unanswered: 0,
        strikes: of_spec.iter().filter_map(strike).collect(),
    }
}
