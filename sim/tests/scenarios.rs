//! Each shipped scenario as a test: a few seeds of those that must pass, or as many as SEEDS says; of those that must fail,
//! seeds until the expected violations occurred. The digests of the first seeds are compared with a snapshot for each mode, which
//! `INSTA_UPDATE=always` renews.

use std::collections::BTreeMap;
use std::ops::Range;
use std::panic::catch_unwind;
use std::process::ExitCode;
use std::sync::{Arc, Mutex, PoisonError};

use libtest_mimic::{Arguments, Failed, Trial};
use netsplit_report::verdict::{replay, title};
use netsplit_sim::{Source, modes, shipped};
use netsplit_testbed::run::{Run, Runnable, Summary, Verdict};
use netsplit_testbed::world::runtime::Backend;

/// Total number of seeds for scenarios that must pass, at least one each. `netsplit` runs more.
const SEEDS: usize = 400;

/// Digests of the first seeds that ran, by path of the scenario.
static DIGESTS: Mutex<BTreeMap<String, u64>> = Mutex::new(BTreeMap::new());

fn main() -> ExitCode {
    let args = Arguments::from_args();
    let mut trials = Vec::new();
    let mut scenarios: Vec<Arc<dyn Runnable>> = Vec::new();
    let sources = shipped::all();
    let each = (SEEDS / sources.len()).max(1) as u64;
    #[expect(
        clippy::disallowed_methods,
        reason = "the user sets the number of seeds"
    )]
    let number_of_seeds = std::env::var("SEEDS").ok().map(|count| count.parse());
    let number_of_seeds: Option<u64> = number_of_seeds.transpose().expect("SEEDS is a number");
    for source in sources {
        let scenario = modes::read(&modes::SHIPPED, &source);
        let scenario: Arc<dyn Runnable> = match scenario {
            Ok(scenario) => scenario.into(),
            Err(problem) => {
                trials.push(Trial::test(source.path.clone(), move || {
                    Err(problem.to_string().into())
                }));
                continue;
            }
        };
        scenarios.push(Arc::clone(&scenario));
        let name = title(&source);
        if scenario.violated().is_empty() {
            let Range { start, end } = scenario.seeds();
            for seed in start..number_of_seeds.map_or(end.min(start + each), |count| start + count)
            {
                let scenario = Arc::clone(&scenario);
                trials.push(Trial::test(format!("{name}/seed_{seed}"), move || {
                    must_pass(&*scenario, seed)
                }));
            }
        } else {
            trials.push(Trial::test(name, move || must_fail(&*scenario)));
        }
    }
    let tested = libtest_mimic::run(&args, trials);
    let mut has_changed = false;
    for mode in modes::SHIPPED.map(|mode| mode.name()) {
        if let Some(digests) = digests(&scenarios, mode) {
            has_changed |= catch_unwind(|| insta::assert_snapshot!(mode, digests)).is_err();
        }
    }
    if has_changed {
        eprintln!(
            "digests differ; if that is intended: INSTA_UPDATE=always cargo test --test scenarios"
        );
        return ExitCode::FAILURE;
    }
    tested.exit_code()
}

/// Runs a seed, and keeps the digest of the first.
fn run(scenario: &dyn Runnable, seed: u64) -> Run {
    let run = scenario.run(seed, Backend::Default);
    if seed == scenario.seeds().start {
        let mut digests = DIGESTS.lock().unwrap_or_else(PoisonError::into_inner);
        digests.insert(scenario.source().path.clone(), run.digest);
    }
    run
}

/// One line for each scenario of a mode, with the digest of its first seed. `None` if one of them did not run.
fn digests(scenarios: &[Arc<dyn Runnable>], mode: &str) -> Option<String> {
    let digests = DIGESTS.lock().unwrap_or_else(PoisonError::into_inner);
    let sources = scenarios.iter().filter(|one| one.mode() == mode);
    let line = |source: &Source| {
        Some(format!(
            "{:016x} {}\n",
            digests.get(&source.path)?,
            title(source)
        ))
    };
    sources.map(|one| line(one.source())).collect()
}

fn must_pass(scenario: &dyn Runnable, seed: u64) -> Result<(), Failed> {
    let run = run(scenario, seed);
    if run.verdict() == Verdict::Holds {
        return Ok(());
    }
    let found: Vec<String> = run
        .violations
        .iter()
        .map(ToString::to_string)
        .chain(run.unknown.iter().cloned())
        .collect();
    Err(format!(
        "{}\n{}",
        found.join("\n"),
        replay("netsplit", scenario.source(), seed, Backend::Default)
    )
    .into())
}

fn must_fail(scenario: &dyn Runnable) -> Result<(), Failed> {
    let mut runs: Vec<Run> = Vec::new();
    let mut found = Vec::new();
    for seed in scenario.seeds() {
        runs.push(run(scenario, seed));
        let summary = Summary::of(scenario, &runs, true);
        if summary.verdict == Verdict::Holds {
            return Ok(());
        }
        let failing = summary.first_failing;
        let failing = failing.map(|(seed, found)| format!("seed {seed}: {}", found.join("; ")));
        found = summary.why.into_iter().chain(failing).collect();
    }
    Err(found.join("\n").into())
}
