//! Options of the protocol: timeouts and sizes with their defaults, and rules that can be switched off.
//!
//! The source specifies no times; the defaults are this project's. The [`Rules`] are missing in the source or in its
//! prototype. Each is an option, so that a scenario can show which failure it prevents.

use netsplit::kv::Value;
use netsplit::{Span, SpanRange};
use netsplit_common::register::Timeouts;
use serde::{Deserialize, Serialize};

/// Options of a scenario, under `[options]`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// Number of replication groups, from 1 to 16. Resource `k` belongs to group `k` modulo this number. The groups begin
    /// with different primaries. Default 1.
    pub groups: u32,
    /// Number of backups that a group begins with: the managing nodes that follow its primary, or all others if there are
    /// fewer. Default 14.
    pub backups: u32,
    /// Number of backups that must confirm an update, as in PostgreSQL's `ANY 1` and Redis' `min-replicas-to-write`; all of
    /// them if there are fewer, and 0 for 51 %, which is both of 2 backups, 2 of 3 and 3 of 5. The fewer confirm an
    /// update, the more of them a failover needs. Default 0.
    pub confirmations: u32,
    /// Number of locations over which the servers are distributed, each with its own controllers, which hand a failover over
    /// if the new primary is elsewhere. Only the controllers of the primary's location start a failover, so there is none while
    /// that location is down. There are never more locations than controllers. Default 1.
    pub locations: u32,
    /// Numbers of the managing nodes that the operations `register` and `remove` concern, unless a step names its node.
    /// Those that steps name are added. Without any the operations are refused. Default none.
    pub admin_targets: Vec<u32>,
    /// Number of resources that each group is formatted with, beside those of the workload. Default 0.
    pub resources: u32,
    /// Size of each of these resources, in bytes. Default 64.
    pub resource_bytes: u32,
    /// Number of entries that all members have, beyond which logs are compacted; at least four for each resource. Default 10000.
    pub compact_after: u64,

    /// Interval of the primary's heartbeats to backups and controllers, each of which renews the lease. Default 1s.
    pub heartbeat: Span,
    /// Duration of the primary's lease, from its request. A renewal takes three round trips, so a lease below six round trips and
    /// a heartbeat can expire between renewals. Frequent membership changes delay renewals further. Default 5s.
    pub lease: Span,
    /// Clock tolerance: time that controllers wait in addition to the lease. Default 500ms.
    pub lease_margin: Span,
    /// Whether a primary without a lease goes on while all its backups have confirmed it within `lease`, as in Patroni's failsafe
    /// mode. It stays linearizable. The price: an expired lease no longer stops a primary that the controllers are replacing, only
    /// their fence does; and without a lease each read costs as much as an update. Default false.
    pub failsafe: bool,
    /// Timeout of a controller for the votes of the others; below two round trips they can preempt each other. Default 200ms.
    /// A longer one also lengthens their backoff.
    pub register_timeout: Span,
    /// Silence of the primary after which a controller starts a failover. Default 10s.
    pub failure_timeout: Span,
    /// The same if a client has reported that the primary does not respond. Default 2.5s.
    pub reported_failure_timeout: Span,
    /// Time that a controller leaves to another one to finish its failover, and interval of the requests for a copy.
    /// Default 2s..4s.
    pub takeover: SpanRange,
    /// First delay before entries are resent to a backup that has not confirmed. It doubles each time. More than 16 KiB
    /// are resent only after a probe has shown their loss. Default 200ms.
    pub resend_min: Span,
    /// Longest delay before entries are resent. A state transfer starts again if even this delay passes without progress, and no
    /// large part is in transit. Its receiver waits up to twice as long for a primary that has failed, unless it hears of a new one.
    /// Default 5s.
    pub resend_max: Span,
    /// Maximum number of entries in a message. Default 1024.
    pub batch: usize,
    /// Maximum number of unconfirmed messages to one backup. Updates that arrive meanwhile are batched. Default 4.
    pub window: usize,
    /// Maximum number of resources in a message of a state transfer. Default 512.
    pub copy_batch: usize,

    /// Time after which a client sends its request to the next node too. Default 2s..2500ms.
    pub request_timeout: SpanRange,
    /// Delay before a client follows a redirect. Default 1ms..5ms.
    pub redirect: SpanRange,
    /// Time that a subscriber waits for an update before it reads the present value. Default 3s.
    pub watch: Span,
    /// Time after which a client gives up. The read has failed then; the result of an update is unknown. Default 30s.
    pub operation_timeout: Span,

    /// Rules that can be switched off. Invariants that depend on a rule are not checked without it.
    pub rules: Rules,
}

/// Rules that the source or its prototype lacks. Each can be switched off. (The number of controllers is set by `nodes`.)
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Rules {
    /// The primary responds when 51 % of the backups have the update. Without: at once, as the prototype does. Default
    /// true.
    pub quorum: bool,
    /// Controllers share one linearizable register. Without: each decides alone. Default true.
    pub one_register: bool,
    /// Backups promise a new epoch before its primary is chosen. Without: the old primary can continue. Default true.
    pub fence: bool,
    /// Of the fenced nodes, the one with the best log is promoted. Without: the first in the list. Default true.
    pub best_log: bool,
    /// So many nodes are fenced that they intersect every quorum. Without: one. Default true.
    pub ask_quorum: bool,
    /// Entries of earlier epochs are accepted only together with one of the primary's own epoch. Default true.
    pub own_epoch: bool,
    /// When a backup truncates its log. Default "at_conflict".
    pub truncate_log: TruncateLog,
    /// Log and promise are flushed before a message depends on them. Without: the primary still flushes its log. Default true.
    pub durable: bool,
    /// A primary serves only under a lease, and controllers wait until it has expired. Default true.
    pub lease: bool,
    /// Responses are remembered with the resource. Without: by the primary alone, in memory. Default true.
    pub remembered: bool,
    /// Updates are replayed from the start of the state transfer on. Without: from its end. Default true.
    pub record_before_copy: bool,
    /// Updates that the copy contains already are not replayed. Default true.
    pub filter_replay: bool,
    /// A joining node becomes active only when all updates are replayed. Default true.
    pub replay_before_active: bool,
    /// During a membership change, updates need the quorums of both the old and the new members. Without: a joining
    /// node's confirmation counts before the controllers have recorded it, and a removed backup is removed from the
    /// configuration first. Default true.
    pub joint: bool,
    /// Only members of the group are fenced and promoted. Without: any managing node. Default true.
    pub promote_members_only: bool,
    /// Backups respond to reads with accepted state only. Default true.
    pub accepted_reads: bool,
    /// Reads carry a token, and are not served from an older state. Default true.
    pub tokens: bool,
    /// A backup takes no entry behind a gap. Default true.
    pub no_log_gaps: bool,
    /// The primary assigns the time of an update. Without: every node reads its own clock. Default true.
    pub primary_assigns_time: bool,
    /// The primary compares the hashes of backups with its own, and starts a state transfer if one differs. Default
    /// true.
    pub hashes: bool,
    /// A deposed primary discards updates that were not accepted. Without: it has executed them, and keeps them.
    /// Default true.
    pub roll_back: bool,
    /// Controllers store their decisions on disk. Without: in memory only. Default true.
    pub controllers_remember: bool,
}

/// When a backup truncates its log.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TruncateLog {
    /// At the first entry that conflicts with a received one.
    AtConflict,
    /// Always behind the last received entry, even if the message is a delayed one.
    Always,
    /// Never.
    Never,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            groups: 1,
            backups: 14,
            confirmations: 0,
            locations: 1,
            admin_targets: Vec::new(),
            resources: 0,
            resource_bytes: 64,
            compact_after: 10_000,
            heartbeat: Span::secs(1),
            lease: Span::secs(5),
            lease_margin: Span::millis(500),
            failsafe: false,
            register_timeout: Timeouts::LOCAL,
            failure_timeout: Span::secs(10),
            reported_failure_timeout: Span::millis(2_500),
            takeover: SpanRange::new(Span::secs(2), Span::secs(4)),
            resend_min: Span::millis(200),
            resend_max: Span::secs(5),
            batch: 1024,
            window: 4,
            copy_batch: 512,
            request_timeout: SpanRange::new(Span::secs(2), Span::millis(2_500)),
            redirect: SpanRange::new(Span::millis(1), Span::millis(5)),
            watch: Span::secs(3),
            operation_timeout: Span::secs(30),
            rules: Rules::default(),
        }
    }
}

impl Rules {
    /// Whether all rules that affect the state of resources have their defaults.
    pub(super) fn execute_as_by_default(&self) -> bool {
        Rules {
            lease: true,
            tokens: true,
            accepted_reads: true,
            hashes: true,
            ..self.clone()
        } == Rules::default()
    }
}

impl Default for Rules {
    fn default() -> Rules {
        Rules {
            quorum: true,
            one_register: true,
            fence: true,
            best_log: true,
            ask_quorum: true,
            own_epoch: true,
            truncate_log: TruncateLog::AtConflict,
            durable: true,
            lease: true,
            remembered: true,
            record_before_copy: true,
            filter_replay: true,
            replay_before_active: true,
            joint: true,
            promote_members_only: true,
            accepted_reads: true,
            tokens: true,
            no_log_gaps: true,
            primary_assigns_time: true,
            hashes: true,
            roll_back: true,
            controllers_remember: true,
        }
    }
}

impl Options {
    /// Number of the managing node that an admin operation concerns. Without [`Options::admin_targets`] it is 0, which is no
    /// node's number.
    pub fn admin_target(&self, value: Value) -> u32 {
        match self.admin_targets.len() {
            0 => 0,
            nodes => self.admin_targets[(value.name % nodes as u64) as usize],
        }
    }

    /// Maximum drift `d` of a monotonic clock, in parts per million, with which a controller's wait outlasts a lease: a slow
    /// primary serves for `lease * (1 + d)`, a fast controller waits for `(lease + lease_margin) * (1 - d)`.
    pub fn drift_ppm(&self) -> u32 {
        let (lease, margin) = (self.lease.as_nanos(), self.lease_margin.as_nanos());
        let sum = 2 * u128::from(lease) + u128::from(margin);
        u32::try_from(u128::from(margin) * 1_000_000 / sum.max(1)).unwrap_or(u32::MAX)
    }

    /// Checks the options for values that the types alone do not exclude.
    ///
    /// # Errors
    /// The first wrong option, and its valid values.
    pub fn validate(&self) -> Result<(), (&'static str, String)> {
        let bounds = [
            ("groups", self.groups as usize, 16),
            ("locations", self.locations as usize, 26),
            ("batch", self.batch, usize::MAX),
            ("window", self.window, usize::MAX),
            ("copy_batch", self.copy_batch, usize::MAX),
        ];
        for (key, number, most) in bounds {
            if number == 0 {
                return Err((key, format!("{key} must be at least 1")));
            }
            if number > most {
                return Err((key, format!("{key} must be at most {most}")));
            }
        }
        if self.resources > 1_000_000 {
            return Err(("resources", "at most 1000000 resources a group".into()));
        }
        self.check_times()
    }

    fn check_times(&self) -> Result<(), (&'static str, String)> {
        let nonzero = [
            ("heartbeat", self.heartbeat, "1s"),
            ("register_timeout", self.register_timeout, "200ms"),
            ("resend_min", self.resend_min, "200ms"),
            ("request_timeout", self.request_timeout.min, "2s..2500ms"),
            ("redirect", self.redirect.min, "1ms..5ms"),
            ("takeover", self.takeover.min, "2s..4s"),
            ("watch", self.watch, "3s"),
        ];
        for (key, span, usual) in nonzero {
            if span == Span::ZERO {
                return Err((key, format!("{key} must not be zero; {usual} is usual")));
            }
        }
        let two_heartbeats = self.heartbeat * 2;
        let longer = [
            ("lease", self.lease),
            ("reported_failure_timeout", self.reported_failure_timeout),
        ];
        for (key, span) in longer {
            if span <= two_heartbeats {
                let message = format!("{key} must be longer than two heartbeats, {two_heartbeats}");
                return Err((key, message));
            }
        }
        let ordered = [
            (
                ("failure_timeout", self.failure_timeout),
                ("reported_failure_timeout", self.reported_failure_timeout),
            ),
            (
                ("resend_max", self.resend_max),
                ("resend_min", self.resend_min),
            ),
        ];
        for ((key, span), (least, bound)) in ordered {
            if span < bound {
                return Err((key, format!("{key} must be at least {least}, {bound}")));
            }
        }
        Ok(())
    }
}
