//! Slow links and disks of generated scenarios.
//!
//! The choice has a random source of its own, so the limits of a mode have no effect on its unlimited scenarios.

use netsplit::generator::BandwidthLimit;
use netsplit_format::source::quoted;

use super::Rng;
use crate::scenario::ModeInfo;

/// Every so many seeds one has limited bandwidth. It is odd, so that some of them have no faults.
const PERIOD: u64 = 9;
/// Percentage of these whose links have a short queue.
const SHORT_QUEUES: usize = 30;

/// Limited bandwidth of one scenario.
pub(super) struct Limited {
    pub(super) limit: BandwidthLimit,
    /// Lines of `[network]`.
    pub(super) network: Vec<String>,
    /// Line of `[disk]`.
    pub(super) disk: Option<String>,
}

impl Limited {
    /// Limits of a seed, if it has any. They are the same in each attempt, so an invalid one is reported instead of skipped.
    pub(super) fn choose(mode: &ModeInfo, seed: u64) -> Option<Limited> {
        let mut rng = Rng::of("bandwidth", seed);
        if mode.bandwidth_limits.is_empty() || seed % PERIOD != PERIOD - 1 {
            return None;
        }
        let limit = rng.one(mode.bandwidth_limits);
        let line = |bandwidth| format!("bandwidth = {}", quoted(bandwidth));
        let mut network = vec![line(limit.network)];
        if rng.often(SHORT_QUEUES)
            && let Some(queue) = limit.short_queue
        {
            network.push(format!("queue = {}", quoted(queue)));
        }
        network.extend(limit.window.map(|it| format!("window = {}", quoted(it))));
        Some(Limited {
            limit,
            network,
            disk: rng.often(50).then(|| line(limit.disk)),
        })
    }
}

/// The limits of a mode, for `netsplit list`.
pub(crate) fn describe_limits(mode: &ModeInfo) -> Vec<String> {
    let describe = |limit: &BandwidthLimit| {
        let mut parts = vec![format!("disks of {}", limit.disk)];
        parts.extend(limit.short_queue.map(|queue| format!("queues of {queue}")));
        parts.extend(limit.window.map(|window| format!("windows of {window}")));
        parts.push(format!("values of {}", limit.value));
        let options = limit.options.iter().flat_map(|lines| lines.lines());
        parts.extend(options.map(|line| format!("`{line}`")));
        format!("{}: {}", limit.network, parts.join(", "))
    };
    mode.bandwidth_limits.iter().map(describe).collect()
}
