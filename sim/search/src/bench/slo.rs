//! The bound within which a rate counts: one for all cells and modes, so that a slower system never seems faster.

use std::fmt;
use std::str::FromStr;

use netsplit::Span;

/// The most that the 99th percentiles of latency and of lag may be.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Slo {
    /// That of latency.
    pub p99: Span,
    /// That of lag; none if only what clients see counts.
    pub lag: Option<Span>,
}

impl Slo {
    /// Enough for a round trip across a continent, and for a protocol that synchronises once a second.
    pub const DEFAULT: Slo = Slo {
        p99: Span::millis(100),
        lag: Some(Span::secs(2)),
    };
}

impl FromStr for Slo {
    type Err = String;

    /// A part that is left out has its default.
    fn from_str(text: &str) -> Result<Slo, String> {
        let mut slo = Slo::DEFAULT;
        for part in text.split(',') {
            let wrong = || {
                format!(
                    "`{part}` is no bound: write p99=50ms,lag=1s or one of them, each from 1ms to 1h; lag=none ignores replicas"
                )
            };
            let time = |text: &str| {
                text.parse()
                    .ok()
                    .filter(|it| (Span::millis(1)..=Span::secs(3600)).contains(it))
                    .ok_or_else(wrong)
            };
            match part
                .split_once('=')
                .map(|(key, value)| (key.trim(), value.trim()))
            {
                Some(("p99", value)) => slo.p99 = time(value)?,
                Some(("lag", "none")) => slo.lag = None,
                Some(("lag", value)) => slo.lag = Some(time(value)?),
                _ => return Err(wrong()),
            }
        }
        Ok(slo)
    }
}

impl fmt::Display for Slo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "p99={},lag={}",
            self.p99,
            self.lag.map_or("none".to_owned(), |it| it.to_string())
        )
    }
}
