//! Selection of seeds by a budget: everything that ships has to run in a minute or two.
//!
//! The budget counts events, not time, so that every machine runs the same seeds.

use std::ops::ControlFlow;
use std::sync::{Mutex, PoisonError};

use netsplit_testbed::run::{Run, Runnable, Summary, Verdict};
use netsplit_testbed::world::runtime::Backend;

use super::{IsInterrupted, Job, in_order_until, timed};

/// Runs scenarios on as many of their seeds as the budget allows. Results are grouped by scenario.
///
/// The first pass runs one seed of each scenario. A scenario that expects a violation gets more seeds until the violation
/// occurs. The rest of the budget is divided so that every scenario gets the same number of further seeds.
pub fn within(
    scenarios: &[Box<dyn Runnable>],
    budget: u64,
    threads: usize,
    done: impl Fn() + Sync,
) -> Vec<Vec<Run>> {
    let runs = Mutex::default();
    within_until(&|| false, scenarios, budget, threads, done, &runs);
    runs.into_inner().unwrap_or_else(PoisonError::into_inner)
}

/// The same as [`within`], with each run added to `made` as soon as it is done.
pub fn within_until(
    is_interrupted: IsInterrupted<'_>,
    scenarios: &[Box<dyn Runnable>],
    budget: u64,
    threads: usize,
    done: impl Fn() + Sync,
    made: &Mutex<Vec<Vec<Run>>>,
) {
    let seeds = |place: usize| scenarios[place].seeds();
    let places = 0..scenarios.len();
    let jobs = |place: usize, from: usize, upto: usize| {
        let seeds = seeds(place).skip(from).take(upto.saturating_sub(from));
        seeds.map(move |seed| -> Job { (place, seed) })
    };
    let runs = || made.lock().unwrap_or_else(PoisonError::into_inner);
    runs().resize_with(scenarios.len(), Vec::new);
    let make = |jobs: Vec<Job>| {
        let run = |job: usize| {
            let (place, seed) = jobs[job];
            timed(|| (scenarios[place].run(seed, Backend::Default), place))
        };
        in_order_until(is_interrupted, jobs.len(), threads, run, |(run, place)| {
            done();
            runs()[place].push(run);
            ControlFlow::Continue(())
        });
    };
    let is_open = |place: usize, made: &[Run]| {
        let scenario = &*scenarios[place];
        !scenario.violated().is_empty()
            && made.len() < seeds(place).count()
            && Summary::of(scenario, made, true).verdict != Verdict::Holds
    };
    let (mut open, mut upto): (Vec<usize>, usize) = (places.clone().collect(), 1);
    while !open.is_empty() && !is_interrupted() {
        let next = open.iter();
        let next = next.flat_map(|place| jobs(*place, runs()[*place].len(), upto));
        let next = next.collect();
        make(next);
        open.retain(|place| is_open(*place, &runs()[*place]));
        upto *= 2;
    }
    let runs = runs();
    let costs: Vec<(u64, u64)> = places
        .clone()
        .map(|place| {
            let made = runs[place].len() as u64;
            let events: u64 = runs[place].iter().map(|run| run.events).sum();
            (seeds(place).count() as u64 - made, events / made.max(1))
        })
        .collect();
    let spent = runs.iter().flatten().map(|run| run.events).sum();
    let more = most(&costs, budget.saturating_sub(spent)) as usize;
    let rest = places.flat_map(|place| jobs(place, runs[place].len(), runs[place].len() + more));
    let rest = rest.collect();
    drop(runs);
    make(rest);
}

/// Largest number of seeds of each that fits into a budget, given how many seeds each has and the cost of one.
fn most(costs: &[(u64, u64)], budget: u64) -> u64 {
    let fits = |count: &u64| {
        let cost =
            |(seeds, events): &(u64, u64)| u128::from(*seeds.min(count)) * u128::from(*events);
        costs.iter().map(cost).sum::<u128>() <= u128::from(budget)
    };
    let longest = costs.iter().map(|(seeds, _)| *seeds).max().unwrap_or(0);
    let mut low = 0;
    let mut high = longest;
    while low < high {
        let middle = low + (high - low).div_ceil(2);
        if fits(&middle) {
            low = middle;
        } else {
            high = middle - 1;
        }
    }
    low
}

#[cfg(test)]
mod tests {
    use super::most;

    #[test]
    fn a_budget_is_shared_by_seeds_and_not_by_scenarios() {
        let costs = [(100, 10), (100, 1)];
        assert_eq!(most(&costs, 1100), 100);
        assert_eq!(most(&costs, 1099), 99);
        assert_eq!(most(&costs, 11), 1);
        assert_eq!(most(&costs, 10), 0);
    }

    #[test]
    fn who_has_few_seeds_leaves_the_rest_to_the_others() {
        assert_eq!(most(&[(2, 100), (50, 1)], 250), 50);
        assert_eq!(most(&[(2, 100), (50, 1)], 249), 49);
        assert_eq!(most(&[], 10), 0);
    }
}
