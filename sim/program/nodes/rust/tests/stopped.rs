//! Runs of supervised programs can be stopped and continued.

use std::{env, fs};

use libtest_mimic::Trial;
use netsplit_testbed::run::{Progress, RunOptions, Stop, Verdict};
use netsplit_testbed::world::runtime::Backend;
use netsplit_testbed::{Source, modes};

use crate::folder::Folder;
use crate::scenario::Scenario;
use crate::systems::{POWER_LOSS, store};

/// The variable with the paths of further scenarios, as `PATH` has them. `.ci/systems` names those of real servers.
const SCENARIOS: &str = "NETSPLIT_STOPPED_SCENARIOS";

/// Stops two runs of a file ten times, in turn on this thread, and drops a third half-way.
fn stopped_runs_have_the_digest_of_an_unbroken_one(path: &std::path::Path) {
    let text = fs::read_to_string(path).expect("the scenario exists");
    let source = Source::new(path.display().to_string(), text);
    let scenario = modes::read(&[netsplit_program::MODE, netsplit_program::SYSTEM], &source);
    let scenario = scenario.unwrap_or_else(|error| panic!("{error}"));
    let seed = scenario.seeds().start;
    let unbroken = scenario.run(seed, Backend::Default);
    assert_eq!(unbroken.verdict(), Verdict::Holds, "{unbroken:?}");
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
    stopped_runs_have_the_digest_of_an_unbroken_one(&folder.0.path().join("store.toml"));
}

fn nodes_for_maelstrom() {
    let folder = Folder::with_file("echo.toml", &Scenario::of("echo").text());
    stopped_runs_have_the_digest_of_an_unbroken_one(&folder.0.path().join("echo.toml"));
}

pub(crate) fn all() -> Vec<Trial> {
    let mut all = crate::trials![server, nodes_for_maelstrom];
    for path in env::var_os(SCENARIOS).iter().flat_map(env::split_paths) {
        let name = format!("{}::{}", module_path!(), path.display());
        all.push(crate::trial(name, move || {
            stopped_runs_have_the_digest_of_an_unbroken_one(&path)
        }));
    }
    all
}
