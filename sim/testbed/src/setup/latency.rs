//! Latency distributions.
//!
//! They use integers only, so that no platform's logarithm decides when a message arrives.

use netsplit::{Span, SpanRange};

use crate::random::{Chance, Draw};

/// Distribution of the latency of a link.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Latency {
    /// Uniform in the range.
    Uniform(SpanRange),
    /// Exponential: `least`, plus a random time with average `mean`. The tail is cut at [`MAX_MEANS`] means.
    Exponential {
        /// Minimum.
        least: Span,
        /// Average of the random part.
        mean: Span,
    },
    /// Bimodal: usually from one range, and with a given probability from a slower one.
    Bimodal {
        /// Usual range.
        usual: SpanRange,
        /// Slow range.
        slow: SpanRange,
        /// Probability of the slow range.
        share: Chance,
    },
}

/// Cut of the exponential tail, in means: one message in nine million would be later.
pub const MAX_MEANS: u64 = 16;

impl Latency {
    /// Latency that few messages exceed, if one is sent in each `interval`.
    ///
    /// Links keep the order of their messages, so all that follow a slow one wait for it. Rare slow messages count as usual if
    /// one of them can be on its way for a quarter of the time.
    pub fn usual_max(&self, interval: Span) -> Span {
        let is_usual = |slow: &SpanRange, share: &Chance| {
            let per_million = u128::from(slow.max.as_nanos()) * u128::from(share.0);
            share.0 >= 50_000 || per_million >= 250_000 * u128::from(interval.as_nanos())
        };
        match self {
            Latency::Uniform(range) => range.max,
            Latency::Exponential { least, mean } => *least + *mean * 3,
            Latency::Bimodal { usual, slow, share } if is_usual(slow, share) => {
                slow.max.max(usual.max)
            }
            Latency::Bimodal { usual, .. } => usual.max,
        }
    }

    /// Latency of a message.
    #[inline]
    pub fn draw(&self, draw: Draw) -> Span {
        match self {
            Latency::Uniform(range) => draw.within(*range),
            Latency::Exponential { least, mean } => *least + exponential(draw, *mean),
            Latency::Bimodal { usual, slow, share } => {
                let range = if draw.also(6).hits(*share) {
                    slow
                } else {
                    usual
                };
                draw.within(*range)
            }
        }
    }

    /// Smallest possible latency.
    pub fn min(&self) -> Span {
        match self {
            Latency::Uniform(range) => range.min,
            Latency::Exponential { least, .. } => *least,
            Latency::Bimodal { usual, slow, .. } => usual.min.min(slow.min),
        }
    }

    /// Greatest possible latency.
    #[inline]
    pub fn max(&self) -> Span {
        match self {
            Latency::Uniform(range) => range.max,
            Latency::Exponential { least, mean } => *least + *mean * MAX_MEANS,
            Latency::Bimodal { usual, slow, .. } => usual.max.max(slow.max),
        }
    }
}

/// Fractional bits of a logarithm.
const PLACES: u32 = 24;
/// Natural logarithm of 2, with 32 fractional bits.
const LN_2: u128 = 2_977_044_472;

/// `mean` times the negative natural logarithm of a uniform draw.
fn exponential(draw: Draw, mean: Span) -> Span {
    let halvings = (64_u128 << PLACES) - u128::from(log2(draw.bits().max(1)));
    let nanos = (u128::from(mean.as_nanos()) * halvings * LN_2) >> (PLACES + 32);
    let most = mean * MAX_MEANS;
    Span::nanos(u64::try_from(nanos).unwrap_or(u64::MAX)).min(most)
}

/// Binary logarithm of a positive number, rounded down, with [`PLACES`] fractional bits. The integer part is the position
/// of the highest bit; each squaring of the remainder yields one more bit.
fn log2(number: u64) -> u64 {
    let leading = number.leading_zeros();
    let mut log = u64::from(63 - leading);
    let mut rest = u128::from(number << leading);
    for _ in 0..PLACES {
        rest = (rest * rest) >> 63;
        let over = rest >> 64;
        log = log << 1 | over as u64;
        rest >>= over;
    }
    log
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::{Key, Purpose};

    fn sample(distribution: Latency, count: u64) -> Vec<u64> {
        let key = Key::new(3, Purpose::Link { from: 0, to: 1 });
        let mut all: Vec<u64> = (0..count)
            .map(|n| distribution.draw(key.draw(n)).as_nanos())
            .collect();
        all.sort_unstable();
        all
    }

    #[test]
    fn integer_logarithm_matches_float_logarithm() {
        for number in [1, 2, 3, 7, 1000, 1 << 40, u64::MAX / 3, u64::MAX] {
            let exact = (number as f64).log2() * f64::from(1 << PLACES);
            assert!((log2(number) as f64 - exact).abs() < 8.0, "{number}");
        }
    }

    #[test]
    fn exponential_latency_has_expected_minimum_mean_and_median() {
        let (least, mean) = (Span::nanos(500), Span::nanos(10_000));
        let distribution = Latency::Exponential { least, mean };
        let all = sample(distribution, 100_000);
        let average = all.iter().sum::<u64>() / all.len() as u64;
        assert!((10_400..10_600).contains(&average), "{average}");
        // The median of an exponential distribution is ln 2 means.
        let median = all[all.len() / 2] - 500;
        assert!((6_830..7_030).contains(&median), "{median}");
        assert!(all[0] >= 500 && *all.last().unwrap() <= distribution.max().as_nanos());
        assert!(all[0] < 510 && *all.last().unwrap() > 90_000);
    }

    #[test]
    fn rare_slow_messages_are_usual_on_busy_links() {
        let range = |min, max| SpanRange::new(Span::millis(min), Span::millis(max));
        let distribution = Latency::Bimodal {
            usual: range(1, 5),
            slow: range(200, 500),
            share: Chance(10_000),
        };
        assert_eq!(distribution.usual_max(Span::millis(21)), Span::millis(5));
        assert_eq!(distribution.usual_max(Span::millis(20)), Span::millis(500));
    }

    #[test]
    fn bimodal_latency_is_slow_with_its_probability() {
        let range = |min, max| SpanRange::new(Span::nanos(min), Span::nanos(max));
        let distribution = Latency::Bimodal {
            usual: range(10, 20),
            slow: range(500, 600),
            share: Chance(50_000),
        };
        let all = sample(distribution, 100_000);
        let slow = all.iter().filter(|nanos| **nanos >= 500).count();
        assert!((4_800..5_200).contains(&slow), "{slow}");
        assert!(
            all.iter()
                .all(|nanos| (10..=20).contains(nanos) || (500..=600).contains(nanos))
        );
    }

    #[test]
    fn exponential_latency_never_exceeds_its_maximum() {
        let mean = Span::nanos(1000);
        let distribution = Latency::Exponential {
            least: Span::ZERO,
            mean,
        };
        assert_eq!(exponential(Draw::of(0), mean), distribution.max());
        assert_eq!(exponential(Draw::of(u64::MAX), mean), Span::ZERO);
    }
}
