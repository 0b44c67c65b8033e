//! What sweeps were to run, and which of their shards lack results.
//!
//! Each result line names the seeds and the number of shards of its sweep. So any one line shows what the other files must hold.

use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::seeds::Shard;

/// Shards of one sweep that are named.
const NAMED: usize = 10;

/// The sweep that a result belongs to. The seed shows which of the shards it is from.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Plan {
    /// First seed.
    start: u64,
    /// Seed behind the last one; none if only the time ends the sweep.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    end: Option<u64>,
    shards: NonZeroU64,
    /// Whether the shard has ended with this result as it should, though it may have seeds left: its time was up, or a fix was verified.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    last: bool,
}

impl Plan {
    /// The plan on a result line. `last` marks the line with which a sweep has ended early.
    pub fn new(seeds: &Range<u64>, shard: Shard, last: bool) -> Plan {
        Plan {
            start: seeds.start,
            end: Some(seeds.end).filter(|end| *end < u64::MAX),
            shards: NonZeroU64::new(shard.of).unwrap_or(NonZeroU64::MIN),
            last,
        }
    }
}

/// Seeds, without the last, and the number of shards.
type Sweep = (u64, u64, u64);

/// The plans of results.
#[derive(Default)]
pub struct Plans {
    /// For each remainder of a seed by the number of shards: the highest seed with a result, and whether it was to be the last.
    sweeps: BTreeMap<Sweep, BTreeMap<u64, (u64, bool)>>,
    /// Of the results without a plan in the present file: the lowest seed, the highest, and the divisor of all their distances.
    unplanned: Option<(u64, u64, u64)>,
}

impl Plans {
    /// Adds a result line.
    pub fn add(&mut self, seed: u64, plan: Option<Plan>) {
        let Some(plan) = plan else {
            let (low, high, stride) = self.unplanned.unwrap_or((seed, seed, 0));
            let stride = common_divisor(stride, seed.abs_diff(low));
            self.unplanned = Some((low.min(seed), high.max(seed), stride));
            return;
        };
        let sweep = (plan.start, plan.end.unwrap_or(u64::MAX), plan.shards.get());
        let shards = self.sweeps.entry(sweep).or_default();
        let highest = shards.entry(seed % plan.shards).or_default();
        *highest = (*highest).max((seed, plan.last));
    }

    /// Ends a file. Stored lines may have no plan, but a file with every third seed is still one of three shards.
    pub fn end_file(&mut self) {
        if let Some((low, high, stride @ 2..)) = self.unplanned.take() {
            let sweep = (low, high.saturating_add(1), stride);
            self.sweeps.entry(sweep).or_default();
        }
    }

    /// Number of the shards that have no seed to run, and so leave an empty file.
    pub fn idle_shards(&self) -> u64 {
        let idle = |(start, end, of): &Sweep| of.saturating_sub(end.saturating_sub(*start));
        self.sweeps.keys().map(idle).fold(0, u64::saturating_add)
    }

    /// A sentence about each shard that lacks results. `present` are the seeds with one, in order. Only those `within` a range count.
    pub fn gaps(&self, present: &[u64], within: &Range<u64>) -> Vec<String> {
        let mut all = Vec::new();
        for (&(start, end, of), highest) in &self.sweeps {
            let seeds = start.max(within.start)..end.min(within.end);
            let from = &present[present.partition_point(|seed| *seed < seeds.start)..];
            // For each shard the first seed without a result, unless it is the shard's first.
            let mut lacking = BTreeMap::new();
            let firsts = seeds.start..seeds.end.min(seeds.start.saturating_add(of));
            for seed in from.iter().take_while(|seed| **seed < seeds.end) {
                let first = seeds.start + (seed - seeds.start) % of;
                let due = lacking.entry(first).or_insert(first);
                if due == seed {
                    *due = seed.saturating_add(of);
                }
            }
            let gap = |first: u64| {
                let what = match (lacking.get(&first), highest.get(&(first % of))) {
                    (None, _) => "is missing".to_owned(),
                    (Some(due), _) if *due >= seeds.end => return None,
                    (Some(due), Some((last, true))) if due > last => return None,
                    (Some(due), _) => format!("is cut short: seed {due} has no result"),
                };
                Some(match of {
                    1 => format!("the sweep {what}"),
                    _ => format!("shard {}/{of} {what}", first % of + 1),
                })
            };
            let mut gaps = firsts.filter_map(gap);
            let range = match end {
                u64::MAX => format!("from {start} on"),
                _ => format!("{start}..{end}"),
            };
            let named = gaps.by_ref().take(NAMED);
            all.extend(named.map(|gap| format!("of the seeds {range}, {gap}")));
            all.extend(
                (gaps.next()).map(|_| format!("of the seeds {range}, more shards lack results")),
            );
        }
        all
    }
}

/// Greatest common divisor.
fn common_divisor(one: u64, other: u64) -> u64 {
    match other {
        0 => one,
        _ => common_divisor(other, one % other),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Gaps of a sweep in three shards that has these results, of which those in `last` have ended their shard.
    fn gaps(seeds: Range<u64>, present: &[u64], last: &[u64]) -> Vec<String> {
        let (mut plans, shard) = (Plans::default(), Shard { number: 1, of: 3 });
        for seed in present {
            plans.add(*seed, Some(Plan::new(&seeds, shard, last.contains(seed))));
        }
        plans.gaps(present, &(0..u64::MAX))
    }

    #[test]
    fn sweep_is_complete_only_with_every_seed() {
        for subset in 1..1_u64 << 7 {
            let present = Vec::from_iter((4..11).filter(|seed| subset >> (seed - 4) & 1 == 1));
            let is_complete = gaps(4..11, &present, &[]).is_empty();
            assert_eq!(is_complete, present.len() == 7, "{present:?}");
        }
        assert!(gaps(0..2, &[0, 1], &[]).is_empty());
    }

    #[test]
    fn gap_names_its_shard() {
        insta::assert_snapshot!(gaps(4..11, &[4, 5, 8, 10], &[]).join("\n"), @"
        of the seeds 4..11, shard 2/3 is cut short: seed 7 has no result
        of the seeds 4..11, shard 1/3 is missing
        ");
    }

    #[test]
    fn shards_whose_time_was_up_can_end_at_different_seeds() {
        let (endless, present) = (0..u64::MAX, [0, 1, 2, 3, 6]);
        assert!(gaps(endless.clone(), &present, &[1, 2, 6]).is_empty());
        // It was resumed behind seed 3, and then killed.
        assert_eq!(
            gaps(endless, &present, &[1, 2, 3]),
            ["of the seeds from 0 on, shard 1/3 is cut short: seed 9 has no result"]
        );
    }
}
