//! Options of the protocol, and switches for its mechanisms.

use netsplit::{Span, SpanRange};
use netsplit_common::register::Timeouts;
use serde::{Deserialize, Serialize};

/// Options that a scenario can set under `[options]`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// Number of clusters at first: at most as many as the replicas suffice for, and so many for 0. Replicas that are left over are
    /// spares. Default 0.
    pub clusters: u32,
    /// Number of replicas with which a cluster is created, and which it always keeps. If there are fewer, it has all.
    /// Default 3.
    pub replication_factor: u32,
    /// Number of points that a cluster has on the hash ring. Default 40.
    pub virtual_nodes: u32,
    /// Upper limit for the shards of a cluster, in percent of the average. Default 120.
    pub max_load_percent: u32,
    /// Number of shards that migrate between two clusters at once. They are not served meanwhile. Default 16; the source
    /// migrates one key at a time. Smaller steps make a larger directory, which admins send whole: with 2, they can preempt each other
    /// without end at 1 Mbit/s.
    pub max_concurrent_moves: u32,
    /// Interval in which a leader announces itself to the admins. Default 500ms. In the source it does so once.
    pub leader_announce_interval: Span,
    /// Interval in which an admin compares the clusters with the directory. Default 500ms. Each time it repeats the commands of
    /// unfinished migrations; data of more than 16 KiB only after a probe.
    pub reconcile_interval: Span,
    /// Time without progress after which the next admin takes the reconciliation over. Default 2s. If a step of a migration takes
    /// longer, admins preempt each other, and operators wait for seconds. It counts from when that admin learns of the last step, up to
    /// two `reconcile_interval` later.
    pub takeover_delay: Span,
    /// Timeout of an admin for the votes of the others; below two round trips they can preempt each other. Default 200ms.
    /// A longer one also lengthens their backoff.
    /// A round carries the directory to each admin, which takes long on a slow link.
    pub register_timeout: Span,
    /// Whether a leader confirms its leadership with a majority before it answers a read. Default true.
    pub confirmed_reads: bool,
    /// Whether a cluster logs that it stops serving a shard before it hands the shard over. Default true.
    pub freeze_before_handoff: bool,
    /// Whether requests are deduplicated: a retry is executed once. Default true.
    pub sessions: bool,
    /// Whether a leader announces itself after each election, and periodically. Default true; otherwise only after its first
    /// election.
    pub repeated_notices: bool,
    /// Whether an admin ignores an announcement of an older term. Default true; otherwise the last one that arrives counts.
    pub terms_in_notices: bool,
    /// Whether an admin reads the directory from disk when it restarts. Default true.
    pub keeps_directory: bool,
    /// Election timeout of a follower. Default 150ms..300ms.
    pub election: SpanRange,
    /// Heartbeat interval of a leader. Default 50ms.
    pub heartbeat: Span,
    /// Maximum size of the entries in one append, or of a snapshot's part in one message, in bytes. Default 1 MiB. A message
    /// that takes longer than `election` to cross a link causes an election, and does so again and again if the quorum
    /// needs its receiver.
    pub batch_bytes: usize,
    /// Number of applied entries from one snapshot to the next. Default 8192.
    pub snapshot_interval: u64,
    /// Number of entries that stay in the log before a snapshot, for slow followers; more for one that catches up from an earlier
    /// snapshot. Each snapshot writes them to disk again, so they should be fewer than `snapshot_interval`. Default 1024.
    pub catch_up_entries: u64,
    /// Time for a response to a client, before it sends the request to the next admin. Default 200ms..400ms. If a change of the
    /// directory takes longer, several admins propose one request of an operator, and preempt each other for seconds.
    pub retry: SpanRange,
    /// Delay of a client before it repeats a request that cannot be served yet. Default 10ms..30ms.
    pub pause: SpanRange,
    /// Time after which a client gives up: a read has failed then, the outcome of a write is unknown. Default 5s.
    pub operation_timeout: Span,
    /// Whether a follower with a slow disk also responds to its leader at once, with what is durable already, so that the leader keeps
    /// its quorum. A disk is slow if a flush takes more than half the shortest `election`. Default true.
    pub heartbeats_past_flush: bool,
    /// How long a replica waits for a flush before its disk counts as hung, at least twice the longest `election`. A leader then
    /// transfers leadership, and a follower no longer responds past the flush. Default 10s.
    pub disk_timeout: Span,
}

impl Default for Options {
    fn default() -> Self {
        let raft = raft::Options::default();
        Options {
            clusters: 0,
            replication_factor: 3,
            virtual_nodes: 40,
            max_load_percent: 120,
            max_concurrent_moves: 16,
            leader_announce_interval: Span::millis(500),
            reconcile_interval: Span::millis(500),
            takeover_delay: Span::secs(2),
            register_timeout: Timeouts::LOCAL,
            confirmed_reads: true,
            freeze_before_handoff: true,
            sessions: true,
            repeated_notices: true,
            terms_in_notices: true,
            keeps_directory: true,
            election: raft.election,
            heartbeat: raft.heartbeat,
            batch_bytes: raft.batch_bytes,
            snapshot_interval: raft.snapshot_interval,
            catch_up_entries: raft.catch_up_entries,
            retry: raft.retry,
            pause: SpanRange::new(Span::millis(10), Span::millis(30)),
            operation_timeout: raft.give_up,
            heartbeats_past_flush: raft.heartbeats_past_flush,
            disk_timeout: raft.disk_timeout,
        }
    }
}

impl Options {
    /// Number of initial members of a cluster, if there are this many replicas in all.
    pub fn cluster_size(&self, replicas: usize) -> usize {
        (self.replication_factor as usize).min(replicas)
    }

    /// Options of the Raft server in each cluster.
    pub fn raft(&self, replicas: usize) -> raft::Options {
        raft::Options {
            election: self.election,
            heartbeat: self.heartbeat,
            initial_voters: self.cluster_size(replicas) as u32,
            batch_bytes: self.batch_bytes,
            snapshot_interval: self.snapshot_interval,
            catch_up_entries: self.catch_up_entries,
            // Sessions never expire: one that came with a shard has an unknown age in the log of the new cluster.
            session_ttl_entries: u64::MAX,
            retry: self.retry,
            give_up: self.operation_timeout,
            heartbeats_past_flush: self.heartbeats_past_flush,
            disk_timeout: self.disk_timeout,
            ..raft::Options::default()
        }
    }

    /// Checks the options.
    ///
    /// # Errors
    /// The option that is wrong, and what would be right.
    pub fn validate(&self) -> Result<(), (&'static str, String)> {
        let most = raft::membership::MAX_VOTERS as u32;
        if !(1..=most).contains(&self.replication_factor) {
            let help = format!("a cluster has 1 to {most} replicas");
            return Err(("replication_factor", help));
        }
        if !(1..=1_000_000).contains(&self.virtual_nodes) {
            return Err((
                "virtual_nodes",
                "a cluster has 1 to 1000000 points on the hash ring: 40 is usual".into(),
            ));
        }
        if self.max_concurrent_moves == 0 {
            return Err((
                "max_concurrent_moves",
                "it must be at least 1, or no shard ever migrates: 16 is usual".into(),
            ));
        }
        if self.max_load_percent < 100 {
            return Err((
                "max_load_percent",
                "it must be at least 100, or some shards have no cluster: 120 is usual".into(),
            ));
        }
        let intervals = [
            (
                "leader_announce_interval",
                self.leader_announce_interval,
                "500ms",
            ),
            ("reconcile_interval", self.reconcile_interval, "500ms"),
            ("register_timeout", self.register_timeout, "200ms"),
        ];
        if let Some((key, _, usual)) = intervals.iter().find(|(_, span, _)| *span == Span::ZERO) {
            return Err((key, format!("it must be longer than 0s: {usual} is usual")));
        }
        if self.pause.min == Span::ZERO {
            return Err((
                "pause",
                "it must be longer than 0s, or a client resends without end: 10ms..30ms is usual"
                    .into(),
            ));
        }
        self.raft(self.replication_factor as usize).validate()
    }
}
