//! Bounds of a scenario on the performance of each run.

use netsplit::Span;

/// The keys `rate`, `replicated_rate`, `latency` and `lag` under `[expect]`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct PerformanceBounds {
    pub(crate) rate: Option<LeastRate>,
    pub(crate) replicated_rate: Option<LeastRate>,
    pub(crate) latency: MostTimes,
    pub(crate) lag: MostTimes,
}

impl PerformanceBounds {
    /// Names of the bounds: their keys, and what a run that misses one violates.
    pub const NAMES: [&str; 4] = ["rate", "replicated_rate", "latency", "lag"];

    /// Names of the bounds that the scenario does not set.
    pub(crate) fn unset(&self) -> impl Iterator<Item = &'static str> {
        let is_unset = [
            self.rate.is_none(),
            self.replicated_rate.is_none(),
            self.latency.is_empty(),
            self.lag.is_empty(),
        ];
        let all = PerformanceBounds::NAMES.into_iter().zip(is_unset);
        all.filter_map(|(name, is_unset)| is_unset.then_some(name))
    }

    /// Whether the scenario sets none.
    pub fn is_empty(&self) -> bool {
        *self == PerformanceBounds::default()
    }
}

/// Upper bounds on percentiles of times: name, percent and bound of each.
pub(crate) type MostTimes = Vec<(&'static str, usize, Span)>;

/// Lower bound on a rate.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct LeastRate {
    /// The rate as the file has it.
    pub(crate) text: String,
    /// Longest time for [`LeastRate::COUNT`] operations.
    pub(crate) time: Span,
}

impl LeastRate {
    pub(crate) const COUNT: u32 = 10_000;

    /// Whether so many operations within a time are enough. `time` is rounded down, so it gets a nanosecond more.
    pub(crate) fn is_reached(&self, count: usize, within: Span) -> bool {
        count as u128 * (u128::from(self.time.as_nanos()) + 1)
            >= u128::from(LeastRate::COUNT) * u128::from(within.as_nanos())
    }
}
