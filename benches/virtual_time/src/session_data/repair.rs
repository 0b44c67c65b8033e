//! Repair time after a loss, measured with the scenarios of the project.

use std::fs;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::thread::available_parallelism;

use netsplit::Span;
use netsplit_search::in_order;
use netsplit_session_data::SessionData;
use netsplit_testbed::run::{Run, Runnable, percentile};

use crate::run::{read, seconds};

/// Number of runs of each scenario.
const SEEDS: usize = 16;

/// Time by which each run postpones the faults of the run before, since seeds hardly move the periodic timers.
/// Its multiples are spread over each of their periods: 5, 6, 15, 30 and 180 s.
const PHASE_STEP: Span = Span::millis(11_460);

fn folder() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../scenarios/session_data")
}

/// Results of the scenarios whose file names start with a prefix, each with the rest of the name, in order.
fn results(folder: &Path, prefix: &str) -> Vec<(String, Repair)> {
    let files = fs::read_dir(folder).unwrap_or_else(|error| panic!("{folder:?}: {error}"));
    let mut found: Vec<(String, PathBuf)> = files
        .filter_map(|file| {
            let path = file.ok()?.path();
            let name = path.file_stem()?.to_str()?.strip_prefix(prefix)?.to_owned();
            Some((name, path))
        })
        .collect();
    found.sort();
    let result = |(name, path): (String, PathBuf)| (name, Repair::of(&path));
    found.into_iter().map(result).collect()
}

/// Result of a scenario over all seeds.
struct Repair {
    /// Number of runs without a violation.
    passed: usize,
    /// Invariants and guarantees that the other runs violated.
    violated: Vec<&'static str>,
    /// Repair times of the runs without a violation, ascending.
    times: Vec<Span>,
    /// Upper bound that the scenario demands.
    bound: Option<Span>,
}

impl Repair {
    fn of(path: &Path) -> Repair {
        let text = fs::read_to_string(path).unwrap_or_else(|error| panic!("{path:?}: {error}"));
        let mut runs = Vec::new();
        let threads = available_parallelism().map_or(1, usize::from);
        let run = |seed| {
            let mut scenario = read::<SessionData>(text.clone());
            let delay = PHASE_STEP * seed as u64;
            scenario.length = scenario.length + delay;
            for fault in &mut scenario.faults {
                fault.at.min = fault.at.min + delay;
                fault.at.max = fault.at.max + delay;
            }
            <dyn Runnable>::run_inline(&scenario, seed as u64)
        };
        in_order(SEEDS, threads, run, |run| {
            runs.push(run);
            ControlFlow::Continue(())
        });
        let (passed, failed): (Vec<Run>, Vec<Run>) =
            runs.into_iter().partition(|run| run.violations.is_empty());
        let violations = failed.iter().flat_map(|run| &run.violations);
        let mut violated: Vec<&str> = violations.map(|violation| violation.broken).collect();
        violated.sort_unstable();
        violated.dedup();
        let mut times: Vec<Span> = passed.iter().filter_map(|run| run.converged).collect();
        times.sort_unstable();
        Repair {
            passed: passed.len(),
            violated,
            times,
            bound: read::<SessionData>(text).expect.within,
        }
    }

    /// Median and maximum of the repair time.
    fn times(&self) -> String {
        let time = |percent| percentile(&self.times, percent).map_or("never".into(), seconds);
        format!("{} | {}", time(50), time(100))
    }

    fn verdict(&self) -> String {
        match self.violated.join("`, `") {
            violated if violated.is_empty() => format!("pass in {SEEDS}"),
            violated => format!(
                "violates `{violated}` in {} of {SEEDS}",
                SEEDS - self.passed
            ),
        }
    }
}

/// The rows of a cause of inconsistency in sofastack/sofa-registry#57, one for each generation of the protocol.
pub(crate) fn cause(number: &str) -> String {
    let results = results(&folder().join("issue-57"), &format!("{number}_"));
    let row = |(name, repair): &(String, Repair)| {
        let (cause, generation) = name.rsplit_once('_').unwrap_or((name, ""));
        let cause = cause.replace('_', " ");
        let (verdict, times) = (repair.verdict(), repair.times());
        format!("| {number} | {cause} | {generation} | {verdict} | {times} |\n")
    };
    results.iter().map(row).collect()
}

/// The rows of a bound on the repair time, one for each scenario `within_{name}_*.toml`.
pub(crate) fn bound(name: &str) -> String {
    let results = results(&folder(), &format!("within_{name}_"));
    let row = |(loss, repair): &(String, Repair)| {
        let loss = loss.replace('_', " ");
        assert_eq!(repair.passed, SEEDS, "{loss}: {}", repair.verdict());
        let bound = repair.bound.map_or("none".into(), seconds);
        format!("| {loss} | {} | {bound} |\n", repair.times())
    };
    results.iter().map(row).collect()
}
