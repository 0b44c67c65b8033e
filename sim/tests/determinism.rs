//! Determinism: a scenario and a seed give the same digest on every runtime, thread and process.
#![cfg(feature = "modes")]

use std::process::Command;
use std::thread;

use netsplit_sim::{modes, shipped};
use netsplit_testbed::run::Runnable;
use netsplit_testbed::scenario::Source;
use netsplit_testbed::world::runtime::Backend;

const STORIES: [&str; 3] = [
    "scenarios/raft/power_failure.toml",
    "scenarios/raft/doubled_and_late.toml",
    "scenarios/raft/clocks_apart.toml",
];

fn read(path: &str) -> Box<dyn Runnable> {
    let source: Source = shipped::all()
        .into_iter()
        .find(|source| source.path == path)
        .unwrap_or_else(|| panic!("{path} ships"));
    modes::read(&modes::SHIPPED, &source).unwrap_or_else(|problem| panic!("{problem}"))
}

fn digests(scenario: &dyn Runnable, backend: Backend) -> Vec<u64> {
    (0..3)
        .map(|seed| scenario.run(seed, backend).digest)
        .collect()
}

#[test]
fn repeated_run_has_same_digest() {
    for path in STORIES {
        let scenario = read(path);
        assert_eq!(
            digests(&*scenario, Backend::Default),
            digests(&*scenario, Backend::Default),
            "{path}"
        );
    }
}

#[test]
fn plain_runtime_has_same_digest() {
    for path in STORIES {
        let scenario = read(path);
        assert_eq!(
            digests(&*scenario, Backend::Default),
            digests(&*scenario, Backend::Plain),
            "{path}"
        );
    }
}

#[test]
fn parallel_runs_have_same_digests() {
    for path in STORIES {
        let scenario = read(path);
        let alone = digests(&*scenario, Backend::Default);
        let both = thread::scope(|scope| {
            let runs = [(); 2].map(|()| scope.spawn(|| digests(&*scenario, Backend::Default)));
            runs.map(|run| run.join().unwrap_or_default())
        });
        assert_eq!(both, [alone.clone(), alone], "{path}");
    }
}

#[test]
fn batch_has_same_digests_as_single_runs() {
    let scenarios: Vec<Box<dyn Runnable>> = STORIES.into_iter().map(read).collect();
    let jobs: Vec<netsplit_search::Job> = (0..STORIES.len())
        .flat_map(|place| (0..3).map(move |seed| (place, seed)))
        .collect();
    let runs = netsplit_search::all(&scenarios, &jobs, Backend::Default, 2, || ());
    let alone: Vec<u64> = scenarios
        .iter()
        .flat_map(|scenario| digests(&**scenario, Backend::Plain))
        .collect();
    assert_eq!(runs.iter().map(|run| run.digest).collect::<Vec<_>>(), alone);
}

#[test]
fn another_process_has_same_digest() {
    for path in STORIES {
        let here = read(path).run(1, Backend::Default).digest;
        let output = Command::new(env!("CARGO_BIN_EXE_netsplit"))
            .args(["replay", path, "--seed", "1"])
            .output();
        let printed = String::from_utf8(output.expect("the binary runs").stdout).unwrap();
        assert!(
            printed.contains(&format!("digest {here:016x}")),
            "{path}: {here:016x} is not in\n{printed}"
        );
    }
}

#[test]
fn other_seeds_have_other_digests() {
    for path in STORIES {
        let [a, b, c] = digests(&*read(path), Backend::Default)[..] else {
            panic!("three seeds")
        };
        assert!(a != b && b != c && a != c, "{path}");
    }
}

/// Runs the scenario with all faults of each mode. `.ci/run` checks every shipped scenario, with a release build.
#[test]
fn check_determinism_passes_for_worst_scenario_of_each_mode() {
    let worst = modes::SHIPPED.map(|mode| format!("scenarios/{}/everything.toml", mode.name()));
    let output = Command::new(env!("CARGO_BIN_EXE_netsplit"))
        .arg("run")
        .args(&worst)
        .args(["--seed", "1", "--check-determinism"])
        .output()
        .expect("the binary of this crate runs");
    let text = String::from_utf8_lossy(&output.stdout);
    let number = worst.len();
    let proof = format!("each of {number} runs gave the same digest in a fresh process");
    assert!(text.contains(&proof), "{text}");
}
