//! Largest error of the wall clocks over time.

use netsplit::{Span, Time};

/// Measurements of the clocks, in the order of time.
///
/// The error of a clock has no maximum between two measurements. So each one counts from the previous to the next one.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct ClockSkews {
    measurements: Vec<Measurement>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Measurement {
    at: Time,
    skew: Span,
    /// Index of the last earlier measurement with a larger skew. A query skips those between, so that repeated faults do not
    /// slow it down.
    larger: Option<usize>,
}

impl ClockSkews {
    /// Adds the largest distance of a wall clock from world time.
    pub(crate) fn push(&mut self, at: Time, skew: Span) {
        let last = self.measurements.len().checked_sub(1);
        let is_larger = |index: &usize| self.measurements[*index].skew > skew;
        let larger = self.growing_skews(last).find(is_larger);
        self.measurements.push(Measurement { at, skew, larger });
    }

    /// See [`crate::fault_log::FaultLog::clock_skew_in`].
    pub(crate) fn max_in(&self, from: Time, until: Time) -> Span {
        let all = &self.measurements;
        let after = all.partition_point(|it| it.at <= until);
        let last = all.len().checked_sub(1).map(|last| last.min(after));
        let matters = |index: &usize| {
            let next = all.get(index + 1);
            next.is_none_or(|next| next.at + all[*index].skew * 2 >= from)
        };
        let largest = self.growing_skews(last).filter(matters).last();
        largest.map_or(Span::ZERO, |index| all[index].skew)
    }

    /// Indices from `last` backwards, each with a larger skew than the one before.
    fn growing_skews(&self, last: Option<usize>) -> impl Iterator<Item = usize> {
        std::iter::successors(last, |index| self.measurements[*index].larger)
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    fn max_in(measurements: &[(u64, u64)], from: u64, until: u64) -> u64 {
        let at = |nanos| Time::ZERO + Span::nanos(nanos);
        let mut skews = ClockSkews::default();
        for (when, skew) in measurements {
            skews.push(at(*when), Span::nanos(*skew));
        }
        skews.max_in(at(from), at(until)).as_nanos()
    }

    #[test]
    fn skew_outlasts_its_end_by_twice_its_size() {
        let skew = |from| max_in(&[(0, 2), (10, 8), (20, 3), (50, 1)], from, 100);
        assert_eq!([0, 36, 37, 56, 57, 100].map(skew), [8, 8, 3, 3, 1, 1]);
    }

    proptest! {
        #![proptest_config(crate::test_util::seeded())]

        #[test]
        fn query_equals_a_scan_of_all_measurements(
            mut all in vec((0..60_u64, 0..8_u64), 0..12),
            from in 0..70_u64,
            length in 0..30_u64,
        ) {
            all.sort_by_key(|(at, _)| *at);
            let begun = (0..all.len()).filter(|i| *i == 0 || all[i - 1].0 <= from + length);
            let lasts = |i: &usize| all.get(i + 1).is_none_or(|next| next.0 + all[*i].1 * 2 >= from);
            let expected = begun.filter(lasts).map(|i| all[i].1).max().unwrap_or(0);
            prop_assert_eq!(max_in(&all, from, from + length), expected);
        }
    }
}
