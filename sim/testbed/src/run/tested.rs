//! What runs have tested, in numbers: the operations that each guarantee judged, the faults that struck, and the operations that
//! succeeded. They are the evidence for the [claims](super::claims) of a scenario.

mod count;
mod evidence;
mod lacks;
mod properties;

use netsplit::{Allowed, Membership, OpKind, Violation};

pub(super) use self::count::{operations, steps};
pub use self::evidence::Scope;
pub use self::properties::{ASSERTION_PREFIX, Properties, Property, PropertyKind};
use super::claims::Claims;
use crate::name::Name;
use crate::setup::DisabledGuarantee;
use crate::world::StoppedProcess;
pub use crate::world::{FaultCount, StruckRepetition};
use netsplit_checkers::unchecked::Requirement;

/// What one run, or all runs of a scenario, have tested.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Tested {
    /// Guarantees of the mode, in its order.
    pub guarantees: Vec<GuaranteeCount>,
    /// Guarantees that the options turn off, whole or in part.
    pub disabled: Vec<DisabledGuarantee>,
    /// Each `[[fault]]` and `[[step]]`, in the order of the file.
    pub faults: Vec<FaultCount>,
    /// Operations of the mode, in its order.
    pub operations: Vec<OperationCount>,
    /// What guests have asserted.
    pub properties: Properties,
    /// Whether a guarantee has judged answers that can be wrong without any write, such as a list of connected clients.
    pub needs_no_writes: bool,
    /// The first server that never came back from a damaged disk.
    pub left_out: Option<StoppedProcess>,
    /// Whether some run has left out no server.
    pub has_complete_cluster: bool,
    /// Whether clients had service for a twentieth of the fault phase at most, in every run.
    pub is_starved: bool,
    /// How often each kind of event has occurred after the first fault, or at all in a run without faults.
    pub events: Vec<u64>,
    /// Whether some run has had a fault.
    pub has_faults: bool,
    /// What checkers have found and their rules allow, such as elements of a queue that came twice.
    pub allowed: Vec<Allowed>,
    /// The claims that only the mode knows of, such as its test commands.
    pub of_mode: Claims,
    /// First violation of each invariant that ended no run, since the scenario expects another violation.
    pub also_violated: Vec<Violation>,
}

/// Work of the checkers of one guarantee.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct GuaranteeCount {
    /// Name.
    pub name: &'static str,
    /// Operations that it is about, or what else [`unit_of`] names.
    pub concerned: u64,
    /// Those that it has judged. The start of the cluster or a fault has excused the others.
    pub judged: u64,
    /// What every run lacked, if one of its rules has judged nothing.
    pub lacks: Option<Requirement>,
    /// Whether the scenario names it, so that it cannot pass unless it has judged something.
    pub is_named: bool,
    /// Whether it judges only how long responses take.
    pub is_about_times: bool,
}

/// Outcomes of one kind of operation in the fault phase.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct OperationCount {
    /// Name.
    pub name: Name,
    /// Whether it reads or writes.
    pub kind: OpKind,
    /// Whether a `mix` of the scenario has it.
    pub is_in_mix: bool,
    /// Number that clients invoked.
    pub invoked: u64,
    /// Number that succeeded before the fault phase ended.
    pub succeeded: u64,
    /// Number of those whose response was a refusal.
    pub refused: u64,
    /// Reason of the first refusal.
    pub refusal: Option<String>,
}

/// What the counts of a guarantee are about, in the singular: `operation`, or for membership `view` or `death`.
pub fn unit_of(guarantee: &str) -> &'static str {
    match guarantee {
        Membership::VIEWS_CONVERGE | Membership::NO_FALSE_DEATHS => "view",
        Membership::DEAD_DETECTED => "death",
        _ => "operation",
    }
}

impl GuaranteeCount {
    pub(super) fn new(name: &'static str, concerned: u64, judged: u64) -> GuaranteeCount {
        GuaranteeCount {
            name,
            concerned,
            judged,
            lacks: None,
            is_named: false,
            is_about_times: false,
        }
    }

    /// Whether it is a guarantee of a membership protocol, which judges no operations.
    pub fn is_about_members(&self) -> bool {
        unit_of(self.name) != "operation"
    }

    /// Adds another run.
    fn add(&mut self, other: &GuaranteeCount) {
        self.lacks = match (self.concerned, other.concerned) {
            (0, _) => other.lacks,
            (_, 0) => self.lacks,
            _ => self.lacks.filter(|_| other.lacks.is_some()),
        };
        self.concerned += other.concerned;
        self.judged += other.judged;
    }
}

impl OperationCount {
    fn add(&mut self, other: &OperationCount) {
        self.invoked += other.invoked;
        self.succeeded += other.succeeded;
        self.refused += other.refused;
        self.refusal = self.refusal.take().or_else(|| other.refusal.clone());
    }
}

impl Tested {
    /// Adds the count of a checker. Those of one name are one guarantee, and often judge the same operations.
    pub(super) fn add_checker(&mut self, count: GuaranteeCount) {
        match self.guarantees.iter_mut().find(|it| it.name == count.name) {
            Some(known) => {
                known.concerned = known.concerned.max(count.concerned);
                known.judged = known.judged.max(count.judged);
                known.lacks = known.lacks.max(count.lacks);
            }
            None => self.guarantees.push(count),
        }
    }

    /// Adds what the guarantees have judged in another run of the scenario.
    pub(super) fn add_guarantees_of(&mut self, run: &Tested) {
        // A panic in a checker leaves a run without these.
        if self.guarantees.is_empty() {
            self.guarantees.clone_from(&run.guarantees);
        } else {
            let both = self.guarantees.iter_mut().zip(&run.guarantees);
            both.for_each(|(sum, more)| sum.add(more));
        }
    }

    /// Sum over runs of one scenario.
    pub(super) fn sum<'a>(mut runs: impl Iterator<Item = &'a Tested>) -> Tested {
        let mut sum = runs.next().cloned().unwrap_or_default();
        for run in runs {
            sum.add_guarantees_of(run);
            let faults = sum.faults.iter_mut().zip(&run.faults);
            faults.for_each(|(sum, more)| sum.add(more));
            let operations = sum.operations.iter_mut().zip(&run.operations);
            operations.for_each(|(sum, more)| sum.add(more));
            sum.left_out = sum.left_out.or_else(|| run.left_out.clone());
            sum.has_complete_cluster |= run.has_complete_cluster;
            sum.properties.add(&run.properties);
            Allowed::add_all(&mut sum.allowed, &run.allowed);
            sum.is_starved &= run.is_starved;
            sum.has_faults |= run.has_faults;
            let events = sum.events.iter_mut().zip(&run.events);
            events.for_each(|(sum, more)| *sum += more);
            sum.of_mode.extend(&run.of_mode);
            sum.needs_no_writes |= run.needs_no_writes;
            for violation in &run.also_violated {
                sum.add_violation(violation);
            }
        }
        sum
    }

    /// Keeps a violation that the scenario does not name, unless one of that name is known.
    pub(super) fn add_violation(&mut self, violation: &Violation) {
        if !self.is_also_violated(violation.broken) {
            self.also_violated.push(violation.clone());
        }
    }

    /// Whether [`Tested::also_violated`] has this name.
    pub fn is_also_violated(&self, name: &str) -> bool {
        self.also_violated.iter().any(|it| it.broken == name)
    }
}
