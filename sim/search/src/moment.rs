//! The moment of loss: the step from which on most continuations of a failing run fail too.
//!
//! A point of the curve forks the run at a step several times, and each fork goes on with other draws. The search begins with evenly spaced
//! points, and then always halves the interval in which the share of failures rises most.

use std::cmp::Reverse;
use std::ops::ControlFlow;

use netsplit::sorted::SharedSort;
use netsplit::{SortedMap, Span, Time};
use netsplit_testbed::run::{Progress, Run, RunOptions, Runnable, Simulation, Stop};
use netsplit_testbed::world::probe::Probe;

use super::crew::Crew;
use super::{IsInterrupted, in_order_until};

/// Default budget in weighted events: a few seconds on two cores.
const EVENTS: u64 = 30_000_000;
/// Bounds of the default number of runs.
const RUNS: std::ops::RangeInclusive<u64> = 120..=2400;
/// Points that the budget is divided among, and the bounds of the continuations of each.
const POINTS: u64 = 40;
const CONTINUATIONS: std::ops::RangeInclusive<u64> = 5..=60;
/// Intervals between the first points.
const GRID: u64 = 4;
/// Most jumps that are named.
const JUMPS: usize = 3;

/// Share of failures by the last step that a continuation has in common with the run.
pub struct Curve {
    /// Continuations of each point.
    pub tried: u64,
    /// The failing ones, by step.
    pub failed: SortedMap<u64, u64>,
    /// Whether continuations leave out the later faults, since with them nearly all fail from the start.
    pub drops_faults: bool,
    /// Number of runs that were made.
    pub runs: u64,
}

/// A rise of the curve between two points.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Jump {
    /// Step and failures of the earlier point.
    pub before: (u64, u64),
    /// Step and failures of the later point.
    pub after: (u64, u64),
}

impl Jump {
    fn rise(self) -> u64 {
        self.after.1.saturating_sub(self.before.1)
    }

    /// Whether one step makes it.
    pub fn is_exact(self) -> bool {
        self.after.0 - self.before.0 == 1
    }
}

impl Curve {
    fn intervals(&self) -> impl Iterator<Item = Jump> {
        let points = self.failed.iter().map(|(step, failed)| (*step, *failed));
        points
            .clone()
            .zip(points.skip(1))
            .map(|(before, after)| Jump { before, after })
    }

    /// Whether a rise is more than chance makes.
    fn is_clear(&self, jump: Jump) -> bool {
        jump.rise() * 6 >= self.tried && jump.rise() > 1
    }

    /// The greatest rises, the greatest first.
    pub fn jumps(&self) -> Vec<Jump> {
        let mut jumps = Vec::from_iter(self.intervals().filter(|it| self.is_clear(*it)));
        jumps.shared_sort_by_key(|it| (Reverse(it.rise()), !it.is_exact()));
        jumps.truncate(JUMPS);
        jumps
    }

    /// The step in the middle of the steepest interval that has one.
    fn next_step(&self) -> Option<u64> {
        let open = self
            .intervals()
            .filter(|it| !it.is_exact() && self.is_clear(*it));
        let steepest = open.max_by_key(|it| (it.rise(), Reverse(it.after.0 - it.before.0)))?;
        Some(steepest.before.0.midpoint(steepest.after.0))
    }
}

/// Search in one failing run.
pub struct Search<'a> {
    /// The scenario.
    pub scenario: &'a dyn Runnable,
    /// Its failing run.
    pub run: &'a Run,
    /// Number of the step in which the violation shows.
    pub last_step: u64,
    /// Budget of runs.
    pub runs: u64,
    /// Number of threads.
    pub threads: usize,
    /// Ends the search early.
    pub is_interrupted: IsInterrupted<'a>,
}

/// End of the continuations of a run. They get some time after the violation to show it, but not enough for another one. If it shows
/// near the end of the fault phase or later, they run to their own end.
fn horizon(scenario: &dyn Runnable, run: &Run) -> Option<Time> {
    let at = run.violations.first()?.at;
    let until = at + (at.since(Time::ZERO) / 8).max(Span::secs(2));
    (until < run.origin + scenario.fault_phase()).then_some(until)
}

/// Time at which continuations without a [`horizon`] are checked for the run's violation of linearizability, if it has one. Those that
/// show it by then need neither the rest of their fault phase nor their recovery.
fn early_check(scenario: &dyn Runnable, run: &Run) -> Option<Time> {
    let first = run.violations.first()?;
    (first.broken == "linearizable" && horizon(scenario, run).is_none())
        .then(|| first.at + first.at.since(Time::ZERO) / 8)
}

/// Default budget of runs, for continuations that have about so many events.
pub fn usual_runs(scenario: &dyn Runnable, run: &Run, last_step: u64) -> u64 {
    let events = horizon(scenario, run).map_or(run.events, |_| last_step + last_step / 8);
    let weight = (run.cost / run.events.max(1)).max(1);
    (EVENTS / (events * weight).max(1)).clamp(*RUNS.start(), *RUNS.end())
}

impl Search<'_> {
    /// Measures how the share of failing continuations grows along the run.
    pub fn curve(&self) -> Curve {
        let _crew = Crew::of(self.threads);
        let tried = (self.runs / POINTS).clamp(*CONTINUATIONS.start(), *CONTINUATIONS.end());
        let mut curve = Curve {
            tried,
            failed: SortedMap::new(),
            drops_faults: false,
            runs: 0,
        };
        self.measure(&mut curve, 0);
        if curve.failed.values().any(|it| it * 4 >= tried * 3) && !self.run.faults.is_empty() {
            curve.drops_faults = true;
            self.measure(&mut curve, 0);
        }
        let mut grid = (1..=GRID).rev().map(|it| self.last_step * it / GRID);
        while curve.runs + tried <= self.runs && !(self.is_interrupted)() {
            let step = grid.find(|it| !curve.failed.contains_key(it));
            let Some(step) = step.or_else(|| curve.next_step()) else {
                break;
            };
            self.measure(&mut curve, step);
        }
        curve
    }

    /// Adds a point, unless the search is interrupted meanwhile.
    fn measure(&self, curve: &mut Curve, step: u64) {
        let (tried, drops_faults) = (curve.tried, curve.drops_faults);
        // A stopped run stays on its thread, so each thread makes one, and forks it for its share of the salts.
        let shares = self.threads.clamp(1, tried as usize);
        let work = |share: usize| {
            let salts = (share as u64 + 1..=tried).step_by(shares);
            self.continuations(step, &Vec::from_iter(salts), drops_faults)
        };
        let mut all = Vec::new();
        in_order_until(self.is_interrupted, shares, shares, work, |failures| {
            all.extend(failures);
            ControlFlow::Continue(())
        });
        curve.runs += all.len() as u64;
        if all.len() as u64 == tried {
            let failed = all.iter().filter(|fails| **fails).count();
            curve.failed.insert(step, failed as u64);
        }
    }

    /// Continues the run from a step with each salt, until the search is interrupted, and returns whether each continuation fails.
    fn continuations(&self, step: u64, salts: &[u64], drops_faults: bool) -> Vec<bool> {
        let Some((last, others)) = salts.split_last() else {
            return Vec::new();
        };
        let (mut options, mut probe) = (RunOptions::default(), Probe::default());
        probe.until = horizon(self.scenario, self.run);
        options.probe = Some(probe);
        let mut stopped = self.scenario.start(self.run.seed, options);
        stopped.advance(Stop::Step(step));
        let broken = self.run.violations.first().map(|first| first.broken);
        let fails = |mut simulation: Box<dyn Simulation + '_>, salt: u64| {
            simulation.vary(salt);
            if drops_faults {
                simulation.drop_later_faults();
            }
            if let Some(at) = early_check(self.scenario, self.run)
                && let Progress::Stopped { .. } = simulation.advance(Stop::Time(at))
                && simulation.violates_linearizability()
            {
                return true;
            }
            let run = simulation.finish();
            let mut violations = run.violations.iter();
            violations.any(|violation| Some(violation.broken) == broken)
        };
        let others = others.iter().take_while(|_| !(self.is_interrupted)());
        let mut failures = Vec::from_iter(others.map(|salt| fails(stopped.fork(), *salt)));
        // The last needs no fork, which would cost a whole prefix in a mode without clones.
        if !(self.is_interrupted)() {
            failures.push(fails(stopped, *last));
        }
        failures
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn halving_finds_each_jump_and_ignores_noise() {
        let failures = |step: u64| {
            step % 2
                + if step >= 700 {
                    20
                } else {
                    6 * u64::from(step >= 123)
                }
        };
        let failed = SortedMap::from_iter([0, 1000].map(|it| (it, failures(it))));
        let mut curve = Curve {
            tried: 24,
            failed,
            drops_faults: false,
            runs: 0,
        };
        while let Some(step) = curve.next_step() {
            curve.failed.insert(step, failures(step));
        }
        let jumps = Vec::from_iter(curve.jumps().iter().map(|it| (it.before.0, it.after.0)));
        assert_eq!(jumps, [(699, 700), (122, 123)]);
        assert!(curve.failed.len() < 24, "{}", curve.failed.len());
    }
}
