//! Scenarios that follow from what the system itself does: faults at its points, and faults that outlast its timers.
//!
//! All of them have one `base`, which depends only on the file or the mode. The survey runs that on a few `occasions`, and lists the
//! `points` that servers reach. Some seeds in each sixteen then go through the `singles`, and after those through pairs of them.
//!
//! A single fault has the draws of the survey until it strikes. So it finds its point, and real servers continue from a copy.

mod base;
mod occasions;
mod points;
mod singles;

use std::sync::Arc;

use netsplit::Span;
use serde::{Deserialize, Serialize};

pub(super) use self::base::Base;
use self::occasions::Occasion;
use self::points::Point;
pub use self::points::point_of;
use self::singles::Single;
use super::plan::Plan;
use super::{FAULT_FREE, ScenarioGenerator};
use crate::journal::Reached;
use crate::scenario::Source;

/// The seed of the survey.
pub(crate) const SURVEY_SEED: u64 = 0;

/// The seeds in each sixteen that have faults at points: for a test suite, for other programs, and for code in this process. Motifs find
/// little in an application, and most of what is found in a cluster.
const FOR_SUITES: &[u64] = &[1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 13, 14];
const FOR_PROGRAMS: &[u64] = &[5, 6, 8, 11, 14];
const FOR_CODE: &[u64] = &[6, 11];
/// The seed in each sixteen that has a long fault.
const LONG: u64 = 12;

/// What the survey has found.
pub(crate) struct Found {
    points: Vec<Point>,
    /// In the order in which a sweep tries them.
    singles: Vec<Single>,
}

/// What the scenario of a seed needs to know of the system.
pub(crate) trait Surveyor {
    /// Runs these scenarios up to the end of their faults, and hands `list` the points that each has reached. Their times count as
    /// those of the file do. `key` is the same for all seeds of a sweep.
    fn points(
        &self,
        key: String,
        runs: &[Source],
        list: &dyn Fn(&[Vec<Reached>]) -> Found,
    ) -> Arc<Found>;
    /// The periods of the timers of a system that has started at the time that `pace` has, in ascending order.
    fn timers(&self, scenario: &Source, pace: &super::Pace) -> Vec<Span>;
}

/// The place of a scenario among the single faults of its sweep.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SingleFault {
    /// Its number, from 1.
    pub number: u64,
    /// The number of all single faults.
    pub of: u64,
}

/// The part of the survey that one seed has.
pub(super) struct Survey {
    base: Base,
    /// The points and their occasions, and the number of the seed among those that strike there. None for a long fault.
    at_points: Option<(Arc<Found>, Vec<Occasion>, u64)>,
}

impl ScenarioGenerator {
    fn seeds_of_points(&self) -> &'static [u64] {
        match &self.file {
            Some(file) if file.setup.has_suite => FOR_SUITES,
            Some(_) => FOR_PROGRAMS,
            None => FOR_CODE,
        }
    }

    /// Whether its seed strikes at a point or has a long fault, and so needs the system of the file as that is written.
    #[must_use]
    pub fn needs_survey(&self) -> bool {
        let slot = self.seed % FAULT_FREE;
        slot == LONG || self.seeds_of_points().contains(&slot)
    }

    /// Learns what its seed needs. A system that shows no point gets motifs in its place.
    pub(crate) fn with_survey(mut self, surveyor: &dyn Surveyor) -> ScenarioGenerator {
        self.survey = self.needs_survey().then(|| self.survey(surveyor)).flatten();
        self
    }

    fn survey(&self, surveyor: &dyn Surveyor) -> Option<Survey> {
        let mut base = Base::of(self)?;
        let edits = Vec::from_iter(self.edits.iter().filter(|edit| edit.is_of_system).cloned());
        let print = |plan: Plan| plan.print_edited(&edits).ok();
        let slots = self.seeds_of_points();
        let Some(place) = slots
            .iter()
            .position(|slot| *slot == self.seed % FAULT_FREE)
        else {
            // Episodes have long absences of their own.
            if base.setup.contract.converges_within.is_some() {
                return None;
            }
            let calm = print(base.finish(base.plan(SURVEY_SEED), base.calm + base.round))?;
            base.pace.timers = surveyor.timers(&calm, &base.started_pace());
            let at_points = None;
            return Some(Survey { base, at_points });
        };
        let occasions = occasions::of(&base);
        let run = |occasion: &Occasion| {
            print(base.finish(occasion.plan(&base, SURVEY_SEED), occasion.until))
        };
        let runs = occasions.iter().map(run).collect::<Option<Vec<_>>>()?;
        let texts = String::from_iter(runs.iter().map(|run| &*run.text));
        let key = format!("{:?}{texts}", base.mode.excluded_faults);
        let found = surveyor.points(key, &runs, &|reached| {
            let points = points::list(&base, &occasions, reached);
            let singles = singles::list(&base, &points);
            Found { points, singles }
        });
        let number = self.seed / FAULT_FREE * slots.len() as u64 + place as u64;
        let at_points = Some((!found.singles.is_empty()).then_some((found, occasions, number))?);
        Some(Survey { base, at_points })
    }

    /// The place of its scenario among the single faults, if it is one of them.
    #[must_use]
    pub fn single_fault(&self) -> Option<SingleFault> {
        let (found, _, number) = self.survey.as_ref()?.at_points.as_ref()?;
        let (number, of) = (number + 1, found.singles.len() as u64);
        (number <= of).then_some(SingleFault { number, of })
    }

    /// The points of the system with the faults at each and their seeds, if its own seed strikes at a point.
    #[must_use]
    pub fn listed_points(&self) -> Option<String> {
        let (found, occasions, _) = self.survey.as_ref()?.at_points.as_ref()?;
        let slots = self.seeds_of_points();
        let seed = |number: usize| {
            (number / slots.len()) as u64 * FAULT_FREE + slots[number % slots.len()]
        };
        Some(singles::table(found, occasions, &seed))
    }
}

impl Survey {
    /// The plan of a seed; none if the system can have no long fault.
    pub(super) fn plan(&self, seed: u64) -> Option<Plan> {
        let base = &self.base;
        let Some((found, occasions, number)) = &self.at_points else {
            return base.with_long_fault(seed);
        };
        Some(
            match usize::try_from(*number)
                .ok()
                .and_then(|number| found.singles.get(number))
            {
                Some(single) => singles::alone(base, (found, occasions), single, seed),
                None => singles::pair(base, (found, occasions), seed),
            },
        )
    }
}
