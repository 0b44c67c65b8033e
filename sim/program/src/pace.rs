//! The pace of each system that is swept. It is measured once, and shared by all seeds.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use netsplit_testbed::AnyMode;
use netsplit_testbed::generate::Pace;
use netsplit_testbed::run::measure_pace;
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
