//! The load that a correct system can replicate within its bound on convergence. A scenario with more would convict a slow system, and not a
//! wrong one.
//!
//! The estimate is that for the plainest store: it sends one record at a time over a new connection, waits for its sync, and sends all its
//! keys several times over after an absence.

use netsplit::Span;

use super::Pace;
use crate::scenario::Setup;

/// The writes of one phase of load take at most this part of the bound.
const PART_FOR_WRITES: u64 = 2;
/// All keys can be sent so many times within the bound.
const COPIES: u64 = 12;
/// Large values cost processor time. So all keys together, and the writes of one phase, have at most so many bytes.
const MOST_STORED_BYTES: u64 = 3 << 19;
const MOST_WRITTEN_BYTES: u64 = 2 << 20;
/// Any system is expected to take so many keys, and so many operations a second.
const LEAST_KEYS: u64 = 16;
const LEAST_RATE: u64 = 20;

pub(super) struct Capacity {
    bound: Span,
    round_trip: Span,
    flush: Span,
    window: u64,
}

impl Capacity {
    pub(super) fn of(setup: &Setup, pace: &Pace) -> Capacity {
        let latency = pace.latency.unwrap_or(setup.network.latency);
        Capacity {
            bound: setup.contract.converges_within.unwrap_or_default(),
            round_trip: (latency.min() + latency.usual_max(Span::secs(1))).max(Span::micros(1)),
            flush: (setup.disk.flush.min + setup.disk.flush.max) / 2,
            window: setup.network.window.into(),
        }
    }

    fn times(&self, span: Span) -> u64 {
        self.bound.as_nanos() / span.as_nanos()
    }

    /// The number of values of this size that streams carry in time, and that stay below a limit of bytes.
    fn values(&self, value_bytes: u64, limit: u64) -> u64 {
        let carried = self.times(self.round_trip).saturating_mul(self.window) / COPIES;
        carried.min(limit) / value_bytes.max(1)
    }

    /// The most keys with values of this size, up to those that are `wanted`.
    pub(super) fn keys(&self, wanted: u32, value_bytes: u64) -> u32 {
        let most = self.times(self.round_trip * 2 * COPIES);
        let most = most.min(self.values(value_bytes, MOST_STORED_BYTES));
        most.max(LEAST_KEYS).min(wanted.into()) as u32
    }

    /// The highest rate for a phase of this length with values of this size, up to the one that is `wanted`.
    pub(super) fn rate(&self, wanted: u32, lasts: Span, value_bytes: u64) -> u32 {
        let writes = self.times((self.round_trip * 2 + self.flush) * PART_FOR_WRITES);
        let writes = writes.min(self.values(value_bytes, MOST_WRITTEN_BYTES));
        let most = writes * 1000 / (lasts.as_nanos() / 1_000_000).max(1);
        most.max(LEAST_RATE).min(wanted.into()) as u32
    }

    /// Whether a stream carries this much data in time, with its own window or with another.
    pub(super) fn carries(&self, bytes: u64, window: Option<u64>) -> bool {
        (bytes * COPIES).div_ceil(window.unwrap_or(self.window)) <= self.times(self.round_trip)
    }
}
