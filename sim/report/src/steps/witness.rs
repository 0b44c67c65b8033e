//! A run of real servers takes seconds, so the second run that confirms its failure also records its steps.

use netsplit_testbed::run::{Run, RunOptions, Runnable};
use netsplit_testbed::world::probe::Probe;

use super::Steps;
use super::brief::Brief;
use super::recorder::record_as;
use crate::verdict;

/// Makes a run. A failure of programs is announced on standard error at once if `is_explained` says so, and then has its steps and its
/// [`Brief`] without a further run.
pub fn run(
    scenario: &dyn Runnable,
    seed: u64,
    options: RunOptions,
    is_explained: impl FnOnce(&Run) -> bool,
) -> (Run, Option<Steps>) {
    if scenario.program().is_none() {
        return (scenario.run_with(seed, options), None);
    }
    let (mut run, mut steps) = (scenario.start(seed, options).finish(), None);
    let Some(violation) = run.violations.first().filter(|_| is_explained(&run)) else {
        run.confirm(|| scenario.run_plainly(seed));
        return (run, None);
    };
    let (title, headline) = (verdict::title(scenario.source()), violation.to_string());
    let headline = super::cut(headline.lines().next().unwrap_or_default(), 300);
    eprintln!("{title}, seed {seed}: {headline}\n  a second run confirms and explains it");
    run.confirm(|| {
        let (again, recorded) = record_as(scenario, seed, Probe::default(), true);
        steps = Some(recorded);
        again
    });
    let steps = steps.filter(|_| !run.violations.is_empty());
    steps.iter().for_each(|it| Brief::keep(scenario, &run, it));
    (run, steps)
}
