//! Determinism: a scenario and a seed give the same digest on every runtime, thread and process.
#![cfg(feature = "modes")]

use std::process::Command;

use netsplit_sim::modes;
use netsplit_testbed::run::Runnable;
use netsplit_testbed::world::runtime::Backend;

use crate::common::{read_valid, shipped_source};
use crate::full_size::quick_or_full;

const STORIES: [&str; 3] = [
    "scenarios/raft/power_failure.toml",
    "scenarios/raft/doubled_and_late.toml",
    "scenarios/raft/clocks_apart.toml",
];

fn digests(scenario: &dyn Runnable, backend: Backend) -> Vec<u64> {
    (0..3)
        .map(|seed| scenario.run(seed, backend).digest)
        .collect()
}

#[test]
fn seed_has_one_digest_on_every_runtime_thread_and_process() {
    for path in &STORIES[..quick_or_full(1, STORIES.len())] {
        let scenarios = [read_valid(&shipped_source(path))];
        let first = digests(&*scenarios[0], Backend::Default);
        let [a, b, c] = first[..] else {
            panic!("three seeds")
        };
        assert!(a != b && b != c && a != c, "{path}");
        assert_eq!(digests(&*scenarios[0], Backend::Plain), first, "{path}");

        // Each seed twice, so that equal runs meet on two threads.
        let jobs = [0, 0, 1, 1, 2, 2].map(|seed| (0, seed));
        let batch = netsplit_search::all(&scenarios, &jobs, Backend::Default, 2, || ());
        let batch = Vec::from_iter(batch.iter().map(|run| run.digest));
        assert_eq!(batch, [a, a, b, b, c, c], "{path}");

        let output = Command::new(env!("CARGO_BIN_EXE_netsplit"))
            .args(["replay", path, "--seed", "1"])
            .output();
        let printed = String::from_utf8(output.expect("the binary runs").stdout).unwrap();
        assert!(
            printed.contains(&format!("digest {b:016x}")),
            "{path}: {b:016x} is not in\n{printed}"
        );
    }
}

/// Runs the scenario with all faults of each mode. `.ci/run` checks every shipped scenario, with a release build.
#[test]
fn check_determinism_passes_for_worst_scenario_of_each_mode() {
    let worst = modes::SHIPPED.map(|mode| format!("scenarios/{}/everything.toml", mode.name()));
    let worst = &worst[..quick_or_full(2, worst.len())];
    let output = Command::new(env!("CARGO_BIN_EXE_netsplit"))
        .arg("run")
        .args(worst)
        .args(["--seed", "1", "--check-determinism"])
        .output()
        .expect("the binary of this crate runs");
    let text = String::from_utf8_lossy(&output.stdout);
    let number = worst.len();
    let proof = format!("each of {number} runs gave the same digest in a fresh process");
    assert!(text.contains(&proof), "{text}");
}
