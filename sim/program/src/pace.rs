//! The pace and the survey of each system that is swept. Each is made once, and shared by all seeds.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use netsplit_testbed::AnyMode;
use netsplit_testbed::generate::{Pace, ScenarioGenerator};
use netsplit_testbed::run::{Surveys, measure_pace};
use netsplit_testbed::scenario::Setup;

static KNOWN: Mutex<BTreeMap<String, Arc<OnceLock<Pace>>>> = Mutex::new(BTreeMap::new());

/// The pace of the system of a scenario. Its text names its folder and its binaries.
pub(crate) fn of(mode: &dyn AnyMode, setup: &Setup) -> Pace {
    let known = KNOWN
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .entry(setup.source.text.clone())
        .or_default()
        .clone();
    known
        .get_or_init(|| measure_pace(setup, &|source| mode.read(source)))
        .clone()
}

/// Gives a generator what its seed needs to know of the system.
pub(crate) fn surveyed(mode: &dyn AnyMode, generator: ScenarioGenerator) -> ScenarioGenerator {
    static SURVEYS: Surveys = Surveys::new();
    SURVEYS.inform(generator, "", &|source| mode.read(source))
}
