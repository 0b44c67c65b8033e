//! A scenario as a test of one line.

use std::io::{self, Write as _};

use netsplit_testbed::modes::{self, AnyMode};
use netsplit_testbed::run::{Summary, Verdict};
use netsplit_testbed::scenario::Source;
use netsplit_testbed::world::runtime::Backend;

use crate::explore;
use crate::report::{diagnostic, verdict};

/// Asserts that a scenario of one of these modes ends as it expects, on its own seeds.
///
/// Warnings, such as of a fault that affects nothing, go to standard error. `--nocapture` also shows the guarantees that were not checked.
///
/// Without optimisation a run takes five to ten times as long: set `opt-level = 1` under `[profile.dev]`.
///
/// # Panics
/// If the scenario is invalid, or not everything is as expected; with the failures, and the command that replays them.
#[track_caller]
pub fn assert_scenario(modes: &[&dyn AnyMode], source: &Source) {
    let scenario = match modes::read(modes, source) {
        Ok(scenario) => scenario,
        Err(error) => panic!("{}", diagnostic::plain(&error)),
    };
    let jobs: Vec<explore::Job> = scenario.seeds().map(|seed| (0, seed)).collect();
    let scenarios = [scenario];
    let runs = explore::all(&scenarios, &jobs, Backend::Default, 1, || {});
    let [scenario] = &scenarios;
    let summary = Summary::of(&**scenario, &runs, true);
    if summary.verdict != Verdict::Holds {
        let rows = [(&**scenario, summary)];
        let failures = verdict::failures(&rows, "cargo run --", Backend::Default);
        panic!("{}{failures}", verdict::table(&rows));
    }
    for warning in &summary.why {
        // The test harness would hide an `eprintln!` of a test that passes.
        let _ = writeln!(io::stderr(), "{}: {warning}", verdict::title(source));
    }
    eprint!(
        "{}",
        verdict::unchecked_guarantees(&[(&**scenario, summary)])
    );
}
