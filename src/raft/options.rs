//! Options of the protocol, each with its default and unit.

use netsplit::{Config, NodeId, Protocol, Span, SpanRange};
use serde::{Deserialize, Serialize};

/// Options that a scenario can set under `[options]`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// Election timeout: how long a follower waits for its leader before it campaigns. A new random value is taken for each
    /// wait; a single value causes split votes for seconds. Default 150ms..300ms, the range of the Raft paper (section 9.3).
    pub election: SpanRange,
    /// Interval of a leader's heartbeats. Default 50ms.
    pub heartbeat: Span,
    /// Number of servers in the first configuration, all for 0 or if there are fewer; the others wait until an operator adds them, and no later
    /// configuration may be smaller, unless `min_voters` allows it. Default 0.
    pub initial_voters: u32,
    /// Fewest voters that an operator can leave, at most as many as there are at first, and so many for 0. With fewer, fewer servers
    /// may fail. Default 0.
    pub min_voters: u32,
    /// Maximum number of entries in one append. Default 1024.
    pub batch: usize,
    /// Maximum number of bytes of entries in one append; a larger entry travels alone. A snapshot chunk ends with the item
    /// that reaches this size. A message that takes longer than `election` to cross a link causes an election, and does so again and again if the quorum
    /// needs its receiver. Default 1 MiB.
    pub batch_bytes: usize,
    /// Maximum number of appends in flight to one follower. Entries that arrive meanwhile travel together. Default 4.
    pub window: usize,
    /// Bytes of entries in flight to one follower after which no further append is sent. Below 64 KiB, `prompt` is not checked, nor
    /// `available` for operators; the same holds for such a `batch_bytes`, a `batch` below 16 and a `window` of 1. Default 16 MiB.
    pub window_bytes: usize,
    /// Bytes of entries that a leader has appended and not committed after which it ignores further writes, so that clients
    /// retry. Default 64 MiB.
    pub max_uncommitted_bytes: usize,
    /// Maximum number of reads that wait for confirmation of leadership. A leader drops further reads, so that clients retry.
    /// Default 4096.
    pub max_pending_reads: usize,
    /// Whether a leader that hears no majority for a whole election timeout steps down. Default true.
    ///
    /// Servers that heard a leader within an election timeout then ignore candidates, except in a leadership transfer.
    pub check_quorum: bool,
    /// Whether a server first asks whether it would be elected, and enters a new term only then. Default true.
    /// If false, a server with a fast clock that can send but not receive can prevent every election.
    pub pre_vote: bool,
    /// Whether a leader answers reads without a confirmation round, for nine tenths of the shortest election timeout after
    /// the start of the last confirmed one. Requires that clocks drift by at most 5 %. Default false.
    pub lease_reads: bool,
    /// Whether followers answer reads, after asking their leader for a read index, and clients spread reads over all servers.
    /// Default false.
    pub follower_reads: bool,
    /// Whether a membership change goes through joint consensus, which replaces any number of voters at once. Default true;
    /// if false, one voter is added or removed at a time.
    pub joint_consensus: bool,
    /// Whether a leader changes the membership only after it has committed an entry of its own term, and after every future
    /// voter has responded. Default true. Without it, single changes by two leaders can lose a committed entry (Ongaro,
    /// raft-dev, 10 July 2015), and a change can start that a crashed server keeps from ending.
    pub conf_change_after_own_commit: bool,
    /// Whether a server that has lost its disk comes back as a new member: the leader removes it, and adds it as a voter, also
    /// if it was none. Default false: it stops.
    pub rejoin_wiped: bool,
    /// Number of applied entries from one snapshot to the next. Default 8192.
    pub snapshot_interval: u64,
    /// Number of entries that stay in the log before a snapshot, for followers that are slightly behind. For one that catches up
    /// from an earlier snapshot, a leader keeps up to one more for each item of the new one. Each snapshot writes them to disk
    /// again, so they should be fewer than `snapshot_interval` (`weakness/raft/snapshots_overload_the_disk`). Default 1024.
    pub catch_up_entries: u64,
    /// Number of entries after which an idle client session expires. It should exceed the number appended while a client retries:
    /// a retry whose session may have expired is refused, since the group cannot tell whether the request was executed. Below 500
    /// `available` is not checked for writes. Default 65536.
    pub session_ttl_entries: u64,
    /// How long a client waits for a response before it tries another server. Default 200ms..400ms.
    pub retry: SpanRange,
    /// How long a client waits before it follows a redirect. Default 1ms..5ms.
    pub redirect: SpanRange,
    /// Timeout of a client's operation: a read has failed then, the result of a write is unknown. Below five times `retry` or `election`,
    /// `available` is not checked for operators, and for clients it adds up the waits of operations that fail in a row. Default 5s.
    pub give_up: Span,
    /// Whether a follower with a slow disk also responds to its leader at once, with what is durable already, so that the leader keeps
    /// its quorum. A disk is slow if a flush takes more than half the shortest `election`. Default true. Votes wait for the disk in any
    /// case, so an election still needs two flushes within `election`.
    pub heartbeats_past_flush: bool,
    /// How long a server waits for a flush before its disk counts as hung, at least twice the longest `election`. A leader then
    /// transfers leadership, and a follower no longer responds past the flush. Default 10s.
    pub disk_timeout: Span,
}

impl Default for Options {
    fn default() -> Self {
        Options {
            election: SpanRange::new(Span::millis(150), Span::millis(300)),
            heartbeat: Span::millis(50),
            initial_voters: 0,
            min_voters: 0,
            batch: 1024,
            batch_bytes: 1 << 20,
            window: 4,
            window_bytes: 16 << 20,
            max_uncommitted_bytes: 64 << 20,
            max_pending_reads: 4096,
            check_quorum: true,
            pre_vote: true,
            lease_reads: false,
            follower_reads: false,
            joint_consensus: true,
            conf_change_after_own_commit: true,
            rejoin_wiped: false,
            snapshot_interval: 8192,
            catch_up_entries: 1024,
            session_ttl_entries: 65_536,
            retry: SpanRange::new(Span::millis(200), Span::millis(400)),
            redirect: SpanRange::new(Span::millis(1), Span::millis(5)),
            give_up: Span::secs(5),
            heartbeats_past_flush: true,
            disk_timeout: Span::secs(10),
        }
    }
}

impl Options {
    /// Round trip from which on candidates hardly ever win: at most one election timeout in five is longer.
    pub fn losing_round_trip(&self) -> Span {
        self.election.min + (self.election.max - self.election.min) * 4 / 5
    }

    /// Checks limits and combinations that the types allow and the protocol does not.
    ///
    /// # Errors
    /// The first invalid option, and what would be valid.
    pub fn validate(&self) -> Result<(), (&'static str, String)> {
        let counts = [
            ("batch", self.batch),
            ("batch_bytes", self.batch_bytes),
            ("window", self.window),
            ("window_bytes", self.window_bytes),
            ("max_uncommitted_bytes", self.max_uncommitted_bytes),
            ("max_pending_reads", self.max_pending_reads),
            ("snapshot_interval", self.snapshot_interval as usize),
            ("session_ttl_entries", self.session_ttl_entries as usize),
        ];
        if let Some((key, _)) = counts.iter().find(|(_, count)| *count == 0) {
            return Err((key, format!("{key} must be at least 1")));
        }
        let Options {
            election,
            heartbeat,
            ..
        } = self;
        if self.lease_reads && !self.check_quorum {
            return Err((
                "lease_reads",
                "a lease needs voters that ignore candidates: set `check_quorum = true`".into(),
            ));
        }
        if *heartbeat == Span::ZERO {
            return Err((
                "heartbeat",
                "heartbeat must be longer than 0: 50ms is usual".into(),
            ));
        }
        if election.min <= *heartbeat {
            return Err((
                "election",
                format!(
                    "election timeout {election} must be longer than the heartbeat interval of {heartbeat}"
                ),
            ));
        }
        if self.retry.min == Span::ZERO {
            return Err((
                "retry",
                "retry must be longer than 0, or a client retries without end: 200ms..400ms is usual"
                    .into(),
            ));
        }
        if self.redirect.min == Span::ZERO {
            return Err((
                "redirect",
                "redirect must be longer than 0, or two servers that redirect to each other keep a client busy without end: 1ms is enough"
                    .into(),
            ));
        }
        Ok(())
    }
}

/// Servers of the first configuration. The others wait until an operator adds them.
pub fn initial_voters<P: Protocol<Options = Options>>(config: &Config<P>) -> &[NodeId] {
    let all = config.servers.len();
    let count = match config.options.initial_voters as usize {
        0 => all,
        some => some.min(all),
    };
    &config.servers[..count]
}

/// Minimum number of voters after a membership change by an operator.
pub fn least_voters<P: Protocol<Options = Options>>(config: &Config<P>) -> usize {
    let initial = initial_voters(config).len();
    match config.options.min_voters as usize {
        0 => initial,
        some => some.min(initial),
    }
}
