//! Runs every scenario: one seed of those that must pass, and seeds until the violation is found of those that must fail.

use std::ops::ControlFlow;
use std::thread::available_parallelism;

use netsplit_report::verdict::command;
use netsplit_search::in_order;
use netsplit_sim::modes;
use netsplit_sim::run::Backend;
use netsplit_sim::run::{Run, Runnable, Summary, Verdict};

use crate::protocol::RaftCrate;

/// The seeds with an unexpected result.
fn failing(scenario: &dyn Runnable) -> Vec<u64> {
    let mut seeds = scenario.seeds();
    let run = |seed| scenario.run(seed, Backend::Default);
    if scenario.violated().is_empty() {
        let first = seeds.start;
        let holds = run(first).verdict() == Verdict::Holds;
        return if holds { vec![] } else { vec![first] };
    }
    let mut runs: Vec<Run> = Vec::new();
    let is_found = seeds.any(|seed| {
        runs.push(run(seed));
        Summary::of(scenario, &runs, true).verdict == Verdict::Holds
    });
    let seeds = runs.iter().map(|run| run.seed);
    if is_found { vec![] } else { seeds.collect() }
}

#[test]
fn scenarios_have_expected_verdicts() {
    let sources = crate::scenarios();
    let run = |place: usize| {
        let source = &sources[place];
        let scenario = modes::read(&[&RaftCrate], source).unwrap();
        let seeds = failing(&*scenario).into_iter();
        let replay = |seed| command("raft_crate", source, seed, Backend::Default);
        seeds.map(replay).collect::<Vec<_>>()
    };
    let threads = available_parallelism().map_or(1, usize::from);
    let mut failed = Vec::new();
    in_order(sources.len(), threads, run, |commands| {
        failed.extend(commands);
        ControlFlow::Continue(())
    });
    assert_eq!(failed, [""; 0]);
}

#[test]
fn adapter_avoids_the_traps_of_the_crate() {
    for name in [
        "passes_duplicate_reads",
        "only_voter_leads_at_once",
        "only_voter_ticks_while_it_flushes",
        "ignores_stale_candidates",
    ] {
        let bug = format!("bug = \"{name}\"");
        let mut sources = crate::scenarios().into_iter();
        let mut source = sources.find(|it| it.text.contains(&bug)).unwrap();
        source.text = source
            .text
            .split_once("[expect]")
            .unwrap()
            .0
            .replace(&bug, "");
        let scenario = modes::read(&[&RaftCrate], &source).unwrap();
        for seed in scenario.seeds().take(8) {
            assert_eq!(
                scenario.run(seed, Backend::Default).violations,
                [],
                "{name}, seed {seed}"
            );
        }
    }
}
