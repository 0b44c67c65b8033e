//! Length and size of a generated scenario.
//!
//! A bug that needs a rare meeting of faults shows as well in three short runs as in one long one, and each of them tries other
//! options. So most runs are short. Some keep the whole length, for bugs that need a large state or a long timer.

use netsplit::Span;

use super::bandwidth::Limited;
use super::quiet_end;
use crate::random::rng::Rng;
use crate::scenario::ModeInfo;

/// Percentage of scenarios of full scale.
const FULL: usize = 5;
/// The same among those without faults. There the checkers of bounds in time judge most, and they need time.
const FULL_WITHOUT_FAULTS: usize = 40;
/// Percentage of the other scenarios with faults that are dense.
const DENSE: usize = 70;
/// A short run has the duration of a full one, divided by this.
const SHORTER: u64 = 3;

/// Length and size of a scenario.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum Scale {
    /// All that [`GeneratorConfig`](netsplit::GeneratorConfig) allows.
    #[default]
    Full,
    /// The whole duration with the default options, at the rate of a short run.
    Plain,
    /// A part of its duration and rate, for the checkers of bounds in time. Many options turn these off, so defaults stay frequent.
    Calm,
    /// The same with fewer defaults.
    Short,
    /// The same in a small cluster, with dense faults and more requests of operators.
    Dense,
}

impl Scale {
    pub(super) fn of(mode: &ModeInfo, seed: u64, is_fault_free: bool) -> Scale {
        let mut rng = Rng::of("scale", seed);
        let is_slow = Limited::choose(mode, seed).is_some();
        if rng.often(if is_fault_free {
            FULL_WITHOUT_FAULTS
        } else {
            FULL
        }) {
            Scale::Full
        } else if is_fault_free || quiet_end::is_due(seed) {
            Scale::Calm
        } else if rng.often(DENSE) && !is_slow && mode.generator.often > 1 {
            Scale::Dense
        } else {
            Scale::Short
        }
    }

    /// Duration of the fault phase, in whole tenths of a second unless it is too short for that.
    pub(super) fn duration(self, full: Span) -> Span {
        let tenths = full.as_nanos() / SHORTER / Span::millis(100).as_nanos();
        match matches!(self, Scale::Full | Scale::Plain) || tenths == 0 {
            true => full,
            false => Span::millis(100 * tenths),
        }
    }

    /// One of these lines of `[options]`. Defaults are made for production, and a short run reaches none of their limits. So it draws
    /// again in place of a default.
    pub(super) fn option(self, rng: &mut Rng, row: &[&'static str]) -> &'static str {
        match rng.one(row) {
            _ if self == Scale::Plain && row.contains(&"") => "",
            "" if matches!(self, Scale::Short | Scale::Dense) => rng.one(row),
            line => line,
        }
    }

    /// One of these cluster sizes: for dense faults the smaller of two, in which each fault is more likely to hit a server that matters.
    pub(super) fn nodes<'a>(self, rng: &mut Rng, choices: &[&'a str]) -> &'a str {
        let size = |nodes: &&str| {
            let numbers = nodes.split(|it: char| !it.is_ascii_digit());
            numbers.flat_map(str::parse::<u32>).sum::<u32>()
        };
        let draws = (0..=usize::from(self == Scale::Dense)).map(|_| rng.one(choices));
        draws.min_by_key(size).unwrap_or_default()
    }

    /// Number of servers of a class, for a mode that names no sizes.
    pub(super) fn servers(self, rng: &mut Rng) -> u32 {
        match self {
            Scale::Dense => rng.one(&[3, 3, 4, 5, 5]),
            _ => rng.between(3, 7),
        }
    }

    /// Number of clients. While there is no leader, their retries are most of the events.
    pub(super) fn clients(self, rng: &mut Rng, most: u32) -> u32 {
        rng.between(2, if self == Scale::Dense { 5 } else { most })
    }

    /// Weight of a request of operators in the mix. It is rare, except in a few scenarios and among dense faults.
    pub(super) fn admin_weight(self, rng: &mut Rng) -> u32 {
        match self {
            Scale::Dense => rng.one(&[2, 10, 20, 50]),
            _ => rng.one(&[1, 2, 3, 20]),
        }
    }

    /// One of these numbers of keys. The recovery reads each key, so a short run draws again if it has got the largest.
    pub(super) fn keys(self, rng: &mut Rng, choices: &[u32]) -> u32 {
        match rng.one(choices) {
            keys if self != Scale::Full && choices.iter().all(|it| *it <= keys) => rng.one(choices),
            keys => keys,
        }
    }

    /// A rate within these bounds. In short runs each power of two is as likely as the others, so that most are cheap.
    pub(super) fn rate(self, rng: &mut Rng, slow: u32, fast: u32) -> u32 {
        if self == Scale::Full {
            return rng.between(slow, fast);
        }
        let octaves = (fast / slow.max(1)).max(2).ilog2();
        let from = slow << rng.between(0, octaves - 1);
        let is_last = from > fast / 4;
        rng.between(from, if is_last { fast } else { from * 2 })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_of_short_runs_reach_both_bounds_and_are_mostly_low() {
        for (slow, fast) in [(2, 60), (10, 200), (5, 5), (5, 7), (1, 4)] {
            let rate = |seed| Scale::Short.rate(&mut Rng::of("rate", seed), slow, fast);
            let mut rates = Vec::from_iter((0..4000).map(rate));
            rates.sort_unstable();
            assert_eq!((rates[0], rates[3999]), (slow, fast));
            assert!(rates[2000] <= slow.midpoint(fast), "{slow}..{fast}");
        }
    }
}
