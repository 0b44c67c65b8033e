//! Links, disks, processors and clocks, as set by a scenario.

use netsplit::{Span, SpanRange};

use super::latency::Latency;
use crate::faults::link_rule::PacketFaults;
use crate::random::Draw;

/// Properties of links, as set by a scenario.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NetworkSetup {
    /// One-way latency between servers.
    pub latency: Latency,
    /// One-way latency between a client and a server.
    pub client_latency: Latency,
    /// One-way latency between two zones, in both directions.
    pub between: Vec<(u16, u16, Latency)>,
    /// Permanent packet faults.
    pub packet_faults: PacketFaults,
    /// Capacity of each link; none for unlimited.
    pub capacity: Option<LinkCapacity>,
    /// Window of a stream in bytes.
    pub window: u32,
}

impl NetworkSetup {
    /// Latency between servers in these zones.
    pub(crate) fn between_zones(&self, one: Option<u16>, other: Option<u16>) -> Latency {
        let is_pair = |(a, b, _): &&(u16, u16, Latency)| {
            [(Some(*a), Some(*b)), (Some(*b), Some(*a))].contains(&(one, other))
        };
        let found = self.between.iter().find(is_pair);
        found.map_or(self.latency, |(.., latency)| *latency)
    }
}

impl Default for NetworkSetup {
    fn default() -> Self {
        let latency = Latency::Uniform(SpanRange::new(Span::millis(1), Span::millis(5)));
        NetworkSetup {
            latency,
            client_latency: latency,
            between: Vec::new(),
            packet_faults: PacketFaults::default(),
            capacity: None,
            window: 64 << 10,
        }
    }
}

/// Capacity of a link.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LinkCapacity {
    /// Bandwidth in bits a second.
    pub bandwidth: u64,
    /// Size of the queue in bytes. A message that does not fit is dropped.
    pub queue: u64,
}

impl LinkCapacity {
    /// Transmission time of `bytes` bytes.
    #[inline]
    pub(crate) fn transmission_time(&self, bytes: u64) -> Span {
        let nanos = u128::from(bytes) * 8_000_000_000 / u128::from(self.bandwidth);
        Span::nanos(nanos as u64)
    }

    /// Number of bytes that are transmitted in that time.
    #[inline]
    pub(crate) fn transmitted_in(&self, span: Span) -> u64 {
        (u128::from(span.as_nanos()) * u128::from(self.bandwidth) / 8_000_000_000) as u64
    }
}

/// Performance of disks, as set by a scenario.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DiskSetup {
    /// Latency of a flush.
    pub flush: SpanRange,
    /// Write bandwidth in bytes a second, which adds to the latency; none for unlimited.
    pub bandwidth: Option<u64>,
}

impl DiskSetup {
    /// Duration of a flush that writes `bytes` bytes.
    pub fn flush_takes(&self, draw: Draw, bytes: u64) -> Span {
        let writing = self.bandwidth.map_or(0, |rate| {
            u128::from(bytes) * 1_000_000_000 / u128::from(rate)
        });
        draw.within(self.flush) + Span::nanos(writing as u64)
    }
}

impl Default for DiskSetup {
    /// A data-centre NVMe drive without power-loss protection flushes in about a millisecond.
    fn default() -> Self {
        DiskSetup {
            flush: SpanRange::new(Span::micros(500), Span::micros(1500)),
            bandwidth: None,
        }
    }
}

/// Processor time of messages, as set by a scenario.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct CpuSetup {
    /// Time for each message that is sent or received.
    pub message: Span,
    /// Additional time for each 1024 bytes.
    pub kib: Span,
}

impl CpuSetup {
    /// Whether messages take any processor time.
    #[inline]
    pub fn counts(&self) -> bool {
        *self != CpuSetup::default()
    }

    /// Processor time of a message with `bytes` bytes.
    #[inline]
    pub fn takes(&self, bytes: usize) -> Span {
        self.message + self.kib * bytes as u64 / 1024
    }
}

/// Limits of clock errors, as set by a scenario.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ClockSetup {
    /// Maximum offset of a wall clock, in either direction.
    pub offset: Span,
    /// Maximum drift of a monotonic clock, fast or slow, in parts per million.
    pub drift_ppm: u32,
}

impl ClockSetup {
    /// Simulated time in which the slowest possible clock counts `span`. The excess is rounded down to milliseconds.
    pub(crate) fn on_slowest(self, span: Span) -> Span {
        let (millis, drift) = (span.as_nanos() / 1_000_000, u64::from(self.drift_ppm));
        span + Span::millis(millis * drift / (1_000_000 - drift))
    }

    /// Simulated time in which the fastest possible clock counts `span`. The shortfall is rounded down to milliseconds.
    pub(crate) fn on_fastest(self, span: Span) -> Span {
        let (millis, drift) = (span.as_nanos() / 1_000_000, u64::from(self.drift_ppm));
        span - Span::millis(millis * drift / (1_000_000 + drift))
    }
}

/// Largest drift that a scenario can set, in parts per million.
pub(crate) const MAX_DRIFT_PPM: u32 = 500_000;
