//! Runs of supervised programs can be stopped, forked and continued.

use std::path::Path;
use std::{env, fs};

use libtest_mimic::Trial;
use netsplit_testbed::run::{Progress, Run, RunOptions, Runnable, Stop, Verdict, kept};
use netsplit_testbed::world::runtime::Backend;
use netsplit_testbed::{Source, modes};

use crate::folder::Folder;
use crate::scenario::Scenario;
use crate::systems::{POWER_LOSS, store};

/// The variable with the paths of further scenarios, as `PATH` has them. `.ci/systems` names those of real servers.
const SCENARIOS: &str = "NETSPLIT_STOPPED_SCENARIOS";

fn read(path: &Path) -> Box<dyn Runnable> {
    let text = fs::read_to_string(path).expect("the scenario exists");
    let source = Source::new(path.display().to_string(), text);
    let scenario = modes::read(&[netsplit_program::MODE, netsplit_program::SYSTEM], &source);
    scenario.unwrap_or_else(|error| panic!("{error}"))
}

fn stops_and_forks_keep_the_digest(path: &Path) {
    let scenario = read(path);
    let unbroken = scenario.run(scenario.seeds().start, Backend::Default);
    assert_eq!(unbroken.verdict(), Verdict::Holds, "{unbroken:?}");
    stopped_runs_have_the_digest_of_an_unbroken_one(&*scenario, &unbroken);
    let repeated = forks_have_the_digest_of_an_unbroken_run(&*scenario, &unbroken);
    kept::allow();
    let copied = forks_have_the_digest_of_an_unbroken_run(&*scenario, &unbroken);
    kept::forget();
    assert_eq!(copied, repeated);
}

/// Forks a run half-way, and returns the digest of a fork that is varied there.
fn forks_have_the_digest_of_an_unbroken_run(scenario: &dyn Runnable, unbroken: &Run) -> u64 {
    let mut original = scenario.start(unbroken.seed, RunOptions::default());
    original.advance(Stop::Step(unbroken.events / 2));
    let mut varied = original.fork();
    varied.vary(1);
    let varied = varied.finish().digest;
    assert_ne!(varied, unbroken.digest);
    // The fork ends first, so that no recording of the original can answer for its servers.
    assert_eq!(original.fork().finish().digest, unbroken.digest);
    assert_eq!(original.finish().digest, unbroken.digest);
    varied
}

/// Stops two runs ten times, in turn on this thread, and drops a third half-way.
fn stopped_runs_have_the_digest_of_an_unbroken_one(scenario: &dyn Runnable, unbroken: &Run) {
    let seed = unbroken.seed;
    let mut simulations = [(); 2].map(|()| scenario.start(seed, RunOptions::default()));
    for stop in 0..10 {
        for simulation in &mut simulations {
            let progress = simulation.advance(Stop::Step(unbroken.events * stop / 10));
            assert!(matches!(progress, Progress::Stopped { .. }), "{progress:?}");
        }
    }
    let mut dropped = scenario.start(seed, RunOptions::default());
    dropped.advance(Stop::Step(unbroken.events / 2));
    drop(dropped);
    assert_eq!(
        simulations.map(|it| it.finish().digest),
        [unbroken.digest; 2]
    );
}

fn server() {
    let folder = store(&[POWER_LOSS]);
    stops_and_forks_keep_the_digest(&folder.0.path().join("store.toml"));
}

fn nodes_for_maelstrom() {
    let folder = Folder::with_file("echo.toml", &Scenario::of("echo").text());
    stops_and_forks_keep_the_digest(&folder.0.path().join("echo.toml"));
}

pub(crate) fn all() -> Vec<Trial> {
    let mut all = crate::trials![server, nodes_for_maelstrom];
    for path in env::var_os(SCENARIOS).iter().flat_map(env::split_paths) {
        let name = format!("{}::{}", module_path!(), path.display());
        all.push(crate::trial(name, move || {
            stops_and_forks_keep_the_digest(&path)
        }));
    }
    all
}
