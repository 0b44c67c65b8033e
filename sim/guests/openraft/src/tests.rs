//! Runs every scenario: one seed of those that must pass, and seeds until the violation is found of those that must fail.

use netsplit_async::Async;
use netsplit_sim::modes;
use netsplit_sim::run::Backend;
use netsplit_sim::run::{Run, Runnable, Summary, Verdict};

use crate::mode::OpenRaft;

/// The seeds with an unexpected result.
fn failing(scenario: &dyn Runnable) -> Vec<u64> {
    let mut runs: Vec<Run> = Vec::new();
    let all = scenario
        .seeds()
        .map(|seed| scenario.run(seed, Backend::Default));
    let wanted = if scenario.violated().is_empty() {
        1
    } else {
        usize::MAX
    };
    let is_as_expected = all.take(wanted).any(|run| {
        runs.push(run);
        Summary::of(scenario, &runs, true).verdict == Verdict::Holds
    });
    let seeds = runs.iter().map(|run| run.seed);
    if is_as_expected {
        vec![]
    } else {
        seeds.collect()
    }
}

#[test]
fn scenarios_have_expected_verdicts() {
    for source in crate::scenarios() {
        let scenario = modes::read(&[&Async::new(OpenRaft)], &source).unwrap();
        assert_eq!(failing(&*scenario), [0; 0], "{}", source.path);
    }
}
