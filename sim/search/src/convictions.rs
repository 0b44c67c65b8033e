//! How often a sweep convicts an injected bug, for a number of events.
//!
//! The number of seeds until the first failure is one draw of a wide distribution, and it favours long scenarios. Failures for a
//! number of events compare generators at an equal cost.

use std::ops::ControlFlow;

use netsplit::SortedMap;
use netsplit_testbed::run::Verdict;
use netsplit_testbed::scenario::ScenarioError;
use netsplit_testbed::world::runtime::Backend;

use super::generator::Generator;
use super::seeds::Seeds;
use super::sweep::{self, SeedResult};

/// Convictions after which a bug needs no more runs: its rate is then known to about a fifth.
pub const ENOUGH: u64 = 25;

/// Result of the sweep for one bug.
#[derive(Default)]
pub struct Convictions {
    /// Number of seeds that were run.
    pub seeds: u64,
    /// Their simulated events.
    pub events: u64,
    /// Failing seeds, by what they violate first.
    pub by: SortedMap<String, u64>,
}

impl Convictions {
    /// Number of failing seeds.
    pub fn count(&self) -> u64 {
        self.by.values().sum()
    }
}

/// Sweeps for the bugs of one mode, with the same seeds for each.
pub struct Trial<'a> {
    /// Makes the scenarios, without a bug.
    pub generator: Generator<'a>,
    /// The seed with which each sweep begins.
    pub first_seed: u64,
    /// Budget for each bug. The run that exceeds it is the last.
    pub events: u64,
    /// Number of threads.
    pub threads: usize,
    /// Whether each seed that has failed passes without a bug.
    pub controls: SortedMap<u64, bool>,
}

impl Trial<'_> {
    /// Counts the seeds that fail with a bug, and pass without it.
    pub fn run(&mut self, bug: &str) -> Result<Convictions, ScenarioError> {
        let (mut found, mut wrong) = (Convictions::default(), None);
        let (generator, controls, budget) = (self.generator, &mut self.controls, self.events);
        let mut holds_without = |seed| {
            if let Some(holds) = controls.get(&seed) {
                return Ok(*holds);
            }
            let run = generator.read(seed)?.run(seed, Backend::Default);
            controls.insert(seed, run.violations.is_empty());
            Ok(run.violations.is_empty())
        };
        let take = |swept: SeedResult| {
            found.seeds += 1;
            found.events += swept.events.max(1);
            if let (Verdict::Violated, Some((broken, _))) = (swept.verdict, swept.violated.first())
            {
                match holds_without(swept.seed) {
                    Ok(true) => *found.by.entry(broken.clone()).or_insert(0) += 1,
                    Ok(false) => {}
                    Err(problem) => wrong = Some(problem),
                }
            }
            match wrong.is_some() || found.events >= budget || found.count() >= ENOUGH {
                true => ControlFlow::Break(()),
                false => ControlFlow::Continue(()),
            }
        };
        let seeds = Seeds::new(self.first_seed..u64::MAX, self.threads);
        sweep::sweep(generator.with_bug(Some(bug)), &seeds, take)?;
        wrong.map_or(Ok(found), Err)
    }
}
