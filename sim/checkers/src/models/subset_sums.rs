//! Decides whether a number is the sum of a subset of given amounts.
//!
//! The sums of the smallest amounts are listed as ranges, which merge: for the small amounts of real workloads, a few ranges hold all
//! sums. Amounts that would make the list too long are left to a search with a budget, since the problem is NP-complete.

use std::collections::BTreeMap;

/// Length at which the list of ranges takes no further amount.
const MAX_RANGES: usize = 1 << 17;
/// Number of ranges that may be visited to build the list.
const LIST_STEPS: usize = 20_000_000;
/// Steps of all searches together.
const SEARCH_STEPS: u64 = 50_000_000;

/// The sums of all subsets of some amounts.
pub(crate) struct SubsetSums {
    /// The sum of the negative amounts. Leaving one of them out adds its magnitude, so all else is positive.
    least: i128,
    /// The greatest common divisor of the amounts, which is the unit of the fields below.
    unit: i128,
    /// Sums of the listed amounts, as ascending closed ranges.
    ranges: Vec<(i128, i128)>,
    /// The other amounts in ascending order, each with the sum of all up to it, the listed ones included.
    rest: Vec<(i128, i128)>,
    total: i128,
    steps_left: u64,
    answers: BTreeMap<i128, Option<bool>>,
}

impl SubsetSums {
    pub(crate) fn new(amounts: &[i64]) -> SubsetSums {
        Self::with_limit(amounts, MAX_RANGES)
    }

    pub(crate) fn with_limit(amounts: &[i64], max_ranges: usize) -> SubsetSums {
        let amounts = || amounts.iter().map(|&it| i128::from(it));
        let unit = amounts().fold(0, |unit, it| gcd(unit, it.abs())).max(1);
        let (mut ranges, mut rest) = (vec![(0, 0)], Vec::new());
        let (mut total, mut steps) = (0, 0);
        for amount in bundles(amounts().map(|it| it.abs() / unit)) {
            total += amount;
            if rest.is_empty() && ranges.len() < max_ranges && steps < LIST_STEPS {
                steps += ranges.len();
                ranges = with_amount(&ranges, amount);
            } else {
                rest.push((amount, total));
            }
        }
        SubsetSums {
            least: amounts().map(|it| it.min(0)).sum(),
            unit,
            ranges,
            rest,
            total,
            steps_left: SEARCH_STEPS,
            answers: BTreeMap::new(),
        }
    }

    /// The least and the greatest sum.
    pub(crate) fn bounds(&self) -> (i128, i128) {
        (self.least, self.least + self.total * self.unit)
    }

    /// Whether a subset has this sum; `None` if the search ran out of steps.
    pub(crate) fn contains(&mut self, sum: i128) -> Option<bool> {
        let above = sum - self.least;
        let target = above / self.unit;
        if above % self.unit != 0 || !(0..=self.total).contains(&target) {
            return Some(false);
        }
        if let Some(&answer) = self.answers.get(&target) {
            return answer;
        }
        let answer = self.search(target);
        self.answers.insert(target, answer);
        answer
    }

    fn search(&mut self, target: i128) -> Option<bool> {
        let mut stack = vec![(self.rest.len(), target)];
        while let Some((count, target)) = stack.pop() {
            let count = self.rest[..count].partition_point(|it| it.0 <= target);
            let Some(&(amount, total)) = self.rest[..count].last() else {
                let at = self.ranges.partition_point(|it| it.1 < target);
                if self.ranges.get(at).is_some_and(|it| it.0 <= target) {
                    return Some(true);
                }
                continue;
            };
            if target > total {
                continue;
            }
            self.steps_left = self.steps_left.checked_sub(1)?;
            // Sums are densest at half of the total, so the choice that stays near it is tried first.
            let (with, without) = ((count - 1, target - amount), (count - 1, target));
            stack.extend(if target > total / 2 {
                [without, with]
            } else {
                [with, without]
            });
        }
        Some(false)
    }
}

/// Fewer amounts with the same sums, in ascending order: three of `a` make the same sums as `a` and `2a`.
fn bundles(amounts: impl Iterator<Item = i128>) -> Vec<i128> {
    let mut counts = BTreeMap::<i128, usize>::new();
    for amount in amounts.filter(|&it| it != 0) {
        *counts.entry(amount).or_default() += 1;
    }
    let mut bundles = Vec::new();
    while let Some((amount, count)) = counts.pop_first() {
        let pairs = (count - 1) / 2;
        bundles.extend(std::iter::repeat_n(amount, count - 2 * pairs));
        if pairs > 0 {
            *counts.entry(2 * amount).or_default() += pairs;
        }
    }
    bundles
}

/// The union of the ranges and of their copies moved by `amount`.
fn with_amount(ranges: &[(i128, i128)], amount: i128) -> Vec<(i128, i128)> {
    let mut all = ranges.to_vec();
    all.extend(ranges.iter().map(|it| (it.0 + amount, it.1 + amount)));
    // The stable sort merges two ascending runs in linear time.
    all.sort();
    all.dedup_by(|next, kept| {
        let touches = next.0 <= kept.1 + 1;
        if touches {
            kept.1 = kept.1.max(next.1);
        }
        touches
    });
    all
}

fn gcd(a: i128, b: i128) -> i128 {
    if b == 0 { a } else { gcd(b, a % b) }
}
