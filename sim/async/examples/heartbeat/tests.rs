use std::collections::BTreeMap;

use netsplit_search::shrink::Shrinker;
use netsplit_sim::run::Backend;
use netsplit_sim::run::{Run, Verdict};
use netsplit_sim::{AnyMode, assert_scenario};
use netsplit_testbed::generate::Overrides;

use super::*;

#[test]
fn crash_is_noticed() {
    let crash = Source::new("crash.toml", include_str!("scenarios/crash.toml"));
    assert_scenario(&[&Async::new(Heartbeat)], &crash);
}

/// Runs of generated scenarios with these lines of options, for the service and for the state machine.
fn sweeps(seeds: u64, options: &str) -> [Vec<Run>; 2] {
    let options = Vec::from_iter(options.lines().map(str::to_owned));
    let overrides = Overrides {
        bug: None,
        options: &options,
    };
    let modes: [&dyn AnyMode; 2] = [&Async::new(Heartbeat), &Machine];
    modes.map(|mode| {
        let run = |seed| {
            let scenario = mode.read_generated(seed, overrides).expect("it is valid");
            scenario.run(seed, Backend::Default)
        };
        (0..seeds).map(run).collect()
    })
}

#[test]
fn correct_protocol_passes_generated_scenarios_that_judge_each_guarantee() {
    for runs in sweeps(150, "") {
        let mut judging = BTreeMap::<&str, u32>::new();
        for run in &runs {
            let found = (run.seed, &run.violations, &run.unknown);
            assert_eq!(run.verdict(), Verdict::Holds, "{found:?}");
            for count in &run.tested.guarantees {
                *judging.entry(count.name).or_default() += u32::from(count.judged > 0);
            }
        }
        assert_eq!(judging["views_converge"], 150);
        assert_eq!(judging["no_false_deaths"], 150);
        assert!(judging["dead_detected"] >= 40, "{judging:?}");
    }
}

#[test]
fn generated_scenarios_convict_each_mistake() {
    for (mistake, expected) in [
        ("trusts_old_counters = true", "dead_detected"),
        ("ignores_own_counter = true", "views_converge"),
        ("timeout_ticks = 2", "no_false_deaths"),
    ] {
        for runs in sweeps(60, mistake) {
            let mut violations = runs.iter().flat_map(|it| &it.violations);
            assert!(violations.any(|it| it.broken == expected), "{mistake}");
        }
    }
}

#[test]
fn failure_shrinks_to_one_fault_and_needs_no_workload() {
    let text = include_str!("scenarios/crash.toml").to_owned();
    let source = Source::new("bug.toml", text + "[options]\ntrusts_old_counters = true\n");
    let shrinker = Shrinker {
        modes: &[&Async::new(Heartbeat)],
        threads: 1,
        events: 1_000_000,
        enough: &|| false,
    };
    let first = shrinker.first(&source, 0).expect("it is valid");
    let smallest = shrinker.shrink(first.expect("it fails"), |_| {});
    let text = smallest.source().text;
    assert_eq!(smallest.run.violations[0].broken, "dead_detected");
    assert_eq!(text.matches("[[fault]]").count(), 1, "{text}");
    assert!(
        text.contains("nodes = 3") && !text.contains("workload"),
        "{text}"
    );
}
