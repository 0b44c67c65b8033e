//! Number of seeds that a budget of events allows for each scenario. A scenario that expects a violation is run until it
//! occurs.
#![cfg(feature = "modes")]

use netsplit_search::budget;
use netsplit_sim::Source;
use netsplit_testbed::run::Runnable;

use crate::common::read_valid;

/// A scenario that must pass and one that must fail, of eight seeds each.
fn scenarios() -> [Box<dyn Runnable>; 2] {
    const HEAD: &str = "mode = 'raft'\nnodes = 3\nseeds = '0..8'\nduration = '1s'\n";
    const WORKLOAD: &str = "workload = { clients = 1, rate = '20/s', mix = { put = 1 } }\n";
    let bug = "bug = 'loses_append_flush'\nexpect.violated = 'committed_is_durable'\n";
    let texts = [
        format!("{HEAD}{WORKLOAD}"),
        format!("{HEAD}{bug}{WORKLOAD}"),
    ];
    texts.map(|text| read_valid(&Source::new("budget.toml", text)))
}

/// Seeds that were run of each scenario.
fn seeds(budget: u64) -> [Vec<u64>; 2] {
    let runs = budget::within(&scenarios(), budget, 1, || {});
    [0, 1].map(|place| runs[place].iter().map(|run| run.seed).collect())
}

#[test]
fn budget_of_zero_runs_one_seed_or_until_expected_violation() {
    assert_eq!(seeds(0), [vec![0], vec![0]]);
    let late = read_valid(&Source::new(
        "late.toml",
        "mode = 'raft'\nnodes = 3\nseeds = '0..8'\nduration = '1s'\nexpect.violated = 'linearizable'\n\
         workload = { clients = 1, rate = '20/s', mix = { put = 1 } }\n",
    ));
    let runs = budget::within(&[late], 0, 1, || {});
    assert_eq!(runs[0].len(), 8, "no seed has a violation, so all are run");
}

#[test]
fn unlimited_budget_runs_all_seeds_in_order() {
    assert_eq!(
        seeds(u64::MAX),
        [(); 2].map(|()| (0..8).collect::<Vec<_>>())
    );
}

#[test]
fn limited_budget_runs_some_seeds_deterministically() {
    let whole = budget::within(&scenarios(), u64::MAX, 1, || {});
    let cost: u64 = whole.iter().flatten().map(|run| run.events).sum();
    let [some, all] = seeds(cost / 2 + cost / 4);
    assert!((2..8).contains(&some.len()), "{some:?}");
    assert!((2..8).contains(&all.len()), "{all:?}");
    assert_eq!(seeds(cost / 2 + cost / 4), [some, all]);
}
