//! Options of the service, each with its default.

use netsplit::Span;
use serde::{Deserialize, Serialize};

/// Options that a scenario can set under `[options]`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Options {
    /// Interval of heartbeats. An append times out after three quarters of it, and elections start after three to six times as long.
    /// Default 50ms.
    pub(crate) heartbeat_interval: Span,
    /// Number of applied entries from one snapshot to the next. Default 8192.
    pub(crate) snapshot_interval: u64,
    /// Number of entries that stay in the log before a snapshot. Default 1024.
    pub(crate) catch_up_entries: u64,
    /// Whether a server first asks whether it would be elected. Default false, as in the crate.
    pub(crate) pre_vote: bool,
    /// Whether a leader that restarts restores its leadership, as the crate does unless it is told otherwise. Default false.
    pub(crate) leader_restore: bool,
    /// Injected bug of the adapter: reads do not wait until a restarted server has applied what it had before. With `leader_restore`
    /// they can be stale. Default false.
    pub(crate) skips_recovery: bool,
    /// Longest time from an append being on disk until the storage reports it. Reports can overtake each other then, as openraft
    /// allows. Default 0.
    pub(crate) report_delay: Span,
    /// Interval at which a leader transfers leadership to a random server, while it gets requests. Default: never.
    pub(crate) transfer_interval: Option<Span>,
    /// Interval at which a leader makes other servers voters. Default: never.
    pub(crate) membership_interval: Option<Span>,
    /// Number of voters that such a change leaves, chosen at random; the others go on as learners. Default 0: all servers, or all
    /// but one.
    pub(crate) voters: u64,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            heartbeat_interval: Span::millis(50),
            snapshot_interval: 8192,
            catch_up_entries: 1024,
            pre_vote: false,
            leader_restore: false,
            skips_recovery: false,
            report_delay: Span::ZERO,
            transfer_interval: None,
            membership_interval: None,
            voters: 0,
        }
    }
}
