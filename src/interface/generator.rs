//! Parameters of generated scenarios (swarm testing).

use std::ops::RangeInclusive;

use crate::{Span, SpanRange};

/// Faults that end a process, for [`Mode::EXCLUDED_FAULTS`](crate::Mode::EXCLUDED_FAULTS).
pub const CRASHES: &[&str] = &[
    "crash",
    "crash_at",
    "power_loss",
    "wipe",
    "corrupt_disk",
    "stop",
    "rolling",
];

/// Faults by which messages are lost, for [`Mode::EXCLUDED_FAULTS`](crate::Mode::EXCLUDED_FAULTS).
///
/// They include the [`CRASHES`], since a process that is down receives nothing. A protocol that stops on an error of its disk
/// also has to exclude `fail_writes`, `disk_full` and `failed_fsync`.
pub const LOST_MESSAGES: &[&str] = &[
    "loss",
    "corrupt",
    "drop",
    "flaky_link",
    "partition",
    "partition_one_way",
    "reset_streams",
    "crash",
    "crash_at",
    "power_loss",
    "wipe",
    "corrupt_disk",
    "stop",
    "rolling",
];

/// Systems, workloads and faults that generated scenarios of a mode are made of.
///
/// With these the mode keeps all its guarantees. A configuration that breaks one is a known limitation, and has a scenario
/// of its own.
#[derive(Clone, Debug)]
pub struct GeneratorConfig {
    /// Cluster sizes, as behind `nodes =`, such as `"5"` or `"{ gateway = 1, shard = 2 }"`. If none is named: 3 to 7 servers of each
    /// class, as far as the mode allows them.
    pub nodes: &'static [&'static str],
    /// Lines of `[options]`: one of each row is chosen. An empty line keeps the default.
    pub options: &'static [&'static [&'static str]],
    /// Length of the fault phase: long enough for the protocol's timeouts to expire a few times.
    pub storm: SpanRange,
    /// Largest number of repetitions of a single fault. Combinations of faults have their own periods; 1 leaves them out.
    pub often: u64,
    /// Percentage of clients among the processes that crash or pause. Clients with streams lose power as often.
    pub clients: usize,
    /// Role that three in ten faults of a single server target; `None` for a random server.
    pub target: Option<&'static str>,
    /// Network latencies, as behind `latency =`.
    pub latencies: &'static [&'static str],
    /// Operations a second, over all clients.
    pub rate: RangeInclusive<u32>,
    /// Numbers of keys. Few keys are contended; with many a lost write is seldom hidden by a later one.
    pub keys: &'static [u32],
    /// Sizes of values, as behind `value =`.
    pub values: &'static [&'static str],
    /// Coverage goals: a name, and events that must occur in this order, with any others between them. A sweep counts how
    /// often each goal was reached.
    pub goals: &'static [(&'static str, &'static [&'static str])],
}

/// Choices of a generated scenario that belong together, so that steps which are rare by themselves meet: changes of members,
/// snapshots and restarts, for example.
///
/// A theme takes the place of random choices. Fields that it leaves empty stay random.
#[derive(Clone, Copy, Debug)]
pub struct Theme {
    /// Name, for the first line of the scenario.
    pub name: &'static str,
    /// Cluster sizes, in place of [`GeneratorConfig::nodes`]. The smallest ones deserve a theme: a server that is a quorum by
    /// itself takes paths that no larger cluster does.
    pub nodes: &'static [&'static str],
    /// Lines of `[options]`. Each takes the place of a random line with the same key, in three of four scenarios. The lines of one
    /// string are set together or not at all.
    pub options: &'static [&'static str],
    /// Lines of `[options]` that are always set, since the operations or events of the theme need them. A scenario whose
    /// [`BandwidthLimit`] sets one of these keys gets another theme.
    pub required_options: &'static [&'static str],
    /// Operations with their weights; the others have random ones.
    pub operations: &'static [(&'static str, u32)],
    /// Keys of the faults that occur, as in `[[fault]]`.
    pub faults: &'static [&'static str],
    /// Faults that the protocol does not survive with these options, as in [`Mode::EXCLUDED_FAULTS`](crate::Mode::EXCLUDED_FAULTS).
    pub excluded_faults: &'static [&'static str],
    /// Events behind which faults strike: those that change durable state, membership or leadership.
    pub after: &'static [&'static str],
    /// Whether the bounds in time of the guarantees hold under lasting load with these options. If not, the workload never goes on
    /// long after the faults.
    pub keeps_bounds: bool,
}

/// Slow links and disks with which a protocol keeps its guarantees, for [`Mode::BANDWIDTH_LIMITS`](crate::Mode::BANDWIDTH_LIMITS).
///
/// They show what latency does not: heartbeats that wait behind a transfer, and retries that fill a link with copies.
#[derive(Clone, Copy, Debug)]
pub struct BandwidthLimit {
    /// Bandwidth of each link, such as `10Mbit/s`.
    pub network: &'static str,
    /// Queue of each link in three of ten scenarios, such as `64KiB`. It drops the end of a burst, and a larger message
    /// whenever the link is busy.
    pub short_queue: Option<&'static str>,
    /// Window of each stream, such as `8KiB`, if a message cannot wait as long as the link needs for the default one.
    pub window: Option<&'static str>,
    /// Bandwidth of each disk in half of the scenarios, such as `1MiB/s`.
    pub disk: &'static str,
    /// Size of values, in place of [`GeneratorConfig::values`].
    pub value: &'static str,
    /// Lines of `[options]` that such links need. Each takes the place of a generated line with the same key.
    pub options: &'static [&'static str],
}

impl Theme {
    /// A theme in which everything is random.
    pub const DEFAULT: Theme = Theme {
        name: "",
        nodes: &[],
        options: &[],
        required_options: &[],
        operations: &[],
        faults: &[],
        excluded_faults: &[],
        after: &[],
        keeps_bounds: true,
    };
}

impl GeneratorConfig {
    /// Default sizes and options; a fault phase of at most 30 seconds.
    pub const DEFAULT: GeneratorConfig = GeneratorConfig {
        nodes: &[],
        options: &[],
        storm: SpanRange::new(Span::secs(5), Span::secs(30)),
        often: 16,
        clients: 10,
        target: None,
        latencies: &[
            "\"100us..1ms\"",
            "\"1ms..5ms\"",
            "\"1ms..5ms\"",
            "\"1ms..15ms\"",
            "\"5ms..20ms\"",
            "{ bimodal = { normal = \"1ms..5ms\", slow = \"30ms..60ms\", slow_probability = 0.05 } }",
        ],
        rate: 10..=200,
        keys: &[1, 2, 4, 10, 10, 40, 300],
        values: &["16B", "16B", "16B", "200B", "1KiB", "8KiB"],
        goals: &[],
    };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_crash_loses_messages() {
        for crash in CRASHES {
            assert!(LOST_MESSAGES.contains(crash), "{crash}");
        }
    }
}
