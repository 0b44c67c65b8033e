//! Options: directives of the real system, and the mechanisms that harden it. Each of these can be switched off.

use netsplit::{NodeId, Span, SpanRange};
use serde::{Deserialize, Serialize};

/// Options of a scenario. Those with a directive in parentheses are of `ngx_stream_zone_sync_module`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// Interval at which a node sends its pending changes (`zone_sync_interval`). Default 1s.
    pub interval: Span,
    /// Delay before a node connects to a peer again (`zone_sync_connect_retry_interval`). Default 1s.
    pub retry: Span,
    /// Time limit for a connection to be established (`zone_sync_connect_timeout`). Default 5s.
    pub connect_timeout: Span,
    /// Time after which either end closes a connection without progress (`zone_sync_timeout`). A node that is asked to quit
    /// sends its pending changes for at most as long. Default 5s.
    pub timeout: Span,
    /// Buffers for each zone and peer (`zone_sync_buffers`): number of frames before it is the next zone's turn, and with
    /// `refill = false` in each interval. Default 8.
    pub buffers: usize,
    /// Size of a buffer in bytes. A record that does not fit into one, or into half a stream's window, is never sent.
    /// Default 4096.
    pub buffer_size: usize,
    /// Source of the list of nodes: `static`, the configuration; `names`, the name service (`resolve` of
    /// `zone_sync_server`). Default static.
    pub discovery: Discovery,
    /// Time after which a node asks the name service again (`valid` of `resolver`). Default 20s.
    pub valid: Span,
    /// Resolution of the wall clock in stamps. Without `hybrid_clock`, writes within one unit have equal times. A time to
    /// live counts from the stamp, so a record expires up to one unit early, which can violate `read_your_writes` and
    /// `session_affinity`. Default 1ms.
    pub unit: Span,
    /// Whether the writer decides between records with equal times. If not, two nodes can differ permanently. Default true.
    pub tie_break: bool,
    /// Whether stamps come from a hybrid logical clock, so that a local write is newer than all records that the node
    /// knows. If not, writes are lost when the wall clock steps back. Default true.
    pub hybrid_clock: bool,
    /// Whether the TTL of a record counts from its stamp. If it counts from the arrival, records that nodes send each other
    /// never expire. Default true.
    pub ttl_from_stamp: bool,
    /// Whether nodes relay records to peers that have no connection from the writer. If not, two nodes that cannot reach
    /// each other receive nothing through a third one. Default true.
    pub relay: bool,
    /// Whether a node sends on as soon as a peer takes data. If not, only once in each interval. Default true.
    pub refill: bool,
    /// Whether each peer is sent changes at its own pace. If not, a stalled peer blocks replication to all others. Default
    /// true.
    pub per_peer_progress: bool,
    /// Whether keepalives are sent and must be answered. If not, an idle connection is closed and everything is sent again,
    /// and a dead one stays unnoticed while its window takes data. Default true.
    pub keepalive: bool,
    /// Whether a node compares digests with a peer, and sends only the ranges that differ. If not, it sends all records.
    /// Default true.
    pub digests: bool,
    /// Interval at which a node compares its records with one peer after another, to repair what was lost from a change
    /// log; `0s` turns it off. Default 30s.
    pub anti_entropy_interval: Span,
    /// Zone of key-value pairs.
    pub keyval: KeyvalOptions,
    /// Zone of sticky sessions.
    pub sticky: StickyOptions,
    /// Zone of request limits.
    pub limit: LimitOptions,
    /// Whether a client sends each request to another node, as behind a load balancer. If not, it stays with a node that
    /// responds. Default false.
    pub new_node_per_request: bool,
    /// Time for which a client repeats a `find` at a node that has no record of the key (`zone_sync_leeway` of the OpenID
    /// Connect reference implementation, which advises two intervals). Default 2s.
    pub leeway: Span,
    /// Time after which a client sends its request to another node. Default 200ms..400ms.
    pub request_timeout: SpanRange,
    /// Time after which a client gives an operation up: a read has failed, the result of a write is unknown. It should
    /// exceed `leeway`, or each `find` of an absent key fails, which violates `recovers` even if the mix has no `find`.
    /// Default 5s.
    pub operation_timeout: Span,
}

/// Source of the list of nodes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Discovery {
    /// The configuration, which does not change.
    Static,
    /// The name service, which is asked regularly.
    Names,
}

/// Options of the zone of key-value pairs (`keyval_zone ... sync`).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct KeyvalOptions {
    /// Limit of records, tombstones included. Default 10000.
    pub capacity: usize,
    /// Whether the workload writes more keys than the zone holds. Then no guarantee covers the existence of a pair. Default
    /// false.
    pub overflows: bool,
    /// TTL of a pair (`timeout`). Default 10m.
    pub ttl: Span,
    /// TTL of a pair that the operation `brief` writes (`expire` in the API). Default 10s.
    pub short_ttl: Span,
    /// Whether deletes are replicated, as tombstones. If not, a delete is local, and the pair comes back from other nodes.
    /// Default true.
    pub tombstones: bool,
    /// Time by which a tombstone outlives a pair, to cover the difference between clocks. Default 1m.
    pub tombstone_margin: Span,
    /// Whether the zone is saved in a file (`state`). Default true.
    pub state: bool,
    /// Nodes on which the zone differs.
    pub overrides: Overrides,
}

/// Options of the zone of sticky sessions (`sticky learn ... sync`).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct StickyOptions {
    /// Limit of sessions. Default 10000.
    pub capacity: usize,
    /// TTL of a session, which each use renews (`timeout`). Default 10m.
    pub ttl: Span,
    /// Whether a node that has started leaves sessions that it does not know to other nodes, until its peers have sent it
    /// theirs. If not, a restart moves sessions to other servers. Default true.
    pub sync_first: bool,
    /// Nodes on which the zone differs.
    pub overrides: Overrides,
}

/// Options of the zone of request limits (`limit_req_zone ... sync`).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct LimitOptions {
    /// Limit of records. Default 10000.
    pub capacity: usize,
    /// TTL of a record, which each admitted request renews. Default 1m.
    pub ttl: Span,
    /// Requests for each key and second that are admitted on average. Default 10.
    pub rate: u32,
    /// Requests above the rate that are admitted at once. Default 20.
    pub burst: u32,
    /// Whether each node counts its admissions in a record of its own, and all records are added up. If not, the newest
    /// record of a key wins, and each node admits requests as if it were alone. Default true.
    pub per_node_counters: bool,
    /// Whether a node admits its share of the rate even while its bucket is full. If not, one node can take the whole rate for
    /// as long as an overload lasts, which violates `fair_share`. It needs `per_node_counters`. Default true.
    pub fair_share: bool,
    /// Nodes on which the zone differs.
    pub overrides: Overrides,
}

/// Nodes whose zone is configured differently, by mistake or during an upgrade.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Overrides {
    /// The nodes that differ. Unless their zone is only larger, overrides of `limit` turn off the checks `rate_limit` and
    /// `no_needless_refusals`, and those of `sticky` turn off `session_affinity`. Default none.
    pub on: Vec<NodeId>,
    /// Whether they lack the zone. Default false.
    pub absent: bool,
    /// Whether they have another version of the module. Default false.
    pub version: bool,
    /// Their limit of records; 0 if it is the same. Default 0.
    pub capacity: usize,
}

impl KeyvalOptions {
    /// Lifetime of a tombstone, which outlives every pair.
    pub(super) fn tombstone_ttl(&self) -> Span {
        self.ttl.max(self.short_ttl) + self.tombstone_margin
    }
}

impl Overrides {
    /// Whether every node takes all records of a zone with this capacity.
    pub(super) fn share_all(&self, capacity: usize) -> bool {
        let is_smaller = (1..capacity).contains(&self.capacity);
        self.on.is_empty() || !(self.absent || self.version || is_smaller)
    }
}

impl Default for Options {
    fn default() -> Self {
        Options {
            interval: Span::secs(1),
            retry: Span::secs(1),
            connect_timeout: Span::secs(5),
            timeout: Span::secs(5),
            buffers: 8,
            buffer_size: 4096,
            discovery: Discovery::Static,
            valid: Span::secs(20),
            unit: Span::millis(1),
            tie_break: true,
            hybrid_clock: true,
            ttl_from_stamp: true,
            relay: true,
            refill: true,
            per_peer_progress: true,
            keepalive: true,
            digests: true,
            anti_entropy_interval: Span::secs(30),
            keyval: KeyvalOptions::default(),
            sticky: StickyOptions::default(),
            limit: LimitOptions::default(),
            new_node_per_request: false,
            leeway: Span::secs(2),
            request_timeout: SpanRange::new(Span::millis(200), Span::millis(400)),
            operation_timeout: Span::secs(5),
        }
    }
}

impl Default for KeyvalOptions {
    fn default() -> Self {
        KeyvalOptions {
            capacity: 10_000,
            overflows: false,
            ttl: Span::secs(600),
            short_ttl: Span::secs(10),
            tombstones: true,
            tombstone_margin: Span::secs(60),
            state: true,
            overrides: Overrides::default(),
        }
    }
}

impl Default for StickyOptions {
    fn default() -> Self {
        StickyOptions {
            capacity: 10_000,
            ttl: Span::secs(600),
            sync_first: true,
            overrides: Overrides::default(),
        }
    }
}

impl Default for LimitOptions {
    fn default() -> Self {
        LimitOptions {
            capacity: 10_000,
            ttl: Span::secs(60),
            rate: 10,
            burst: 20,
            per_node_counters: true,
            fair_share: true,
            overrides: Overrides::default(),
        }
    }
}

/// Smallest size of a buffer in bytes: a header, and one record without a payload.
pub const MIN_BUFFER_SIZE: usize = 128;

impl Options {
    /// Checks the options for values that their types allow and the protocol does not.
    ///
    /// # Errors
    /// The invalid key, and a valid value.
    pub fn check(&self) -> Result<(), (&'static str, String)> {
        let spans = [
            ("interval", self.interval),
            ("retry", self.retry),
            ("connect_timeout", self.connect_timeout),
            ("valid", self.valid),
            ("keyval.ttl", self.keyval.ttl),
            ("keyval.short_ttl", self.keyval.short_ttl),
            ("sticky.ttl", self.sticky.ttl),
            ("limit.ttl", self.limit.ttl),
            ("request_timeout", self.request_timeout.min),
        ];
        if let Some((key, _)) = spans.into_iter().find(|(_, span)| *span == Span::ZERO) {
            return Err((key, format!("{key} must be longer than 0s, such as 1s")));
        }
        let counts = [
            ("buffers", self.buffers),
            ("keyval.capacity", self.keyval.capacity),
            ("sticky.capacity", self.sticky.capacity),
            ("limit.capacity", self.limit.capacity),
            ("limit.rate", self.limit.rate as usize),
        ];
        if let Some((key, _)) = counts.into_iter().find(|(_, count)| *count == 0) {
            return Err((key, format!("{key} must be at least 1")));
        }
        if self.buffer_size < MIN_BUFFER_SIZE {
            let help = format!("a buffer needs at least {MIN_BUFFER_SIZE} bytes for one record");
            return Err(("buffer_size", help));
        }
        if self.unit == Span::ZERO || !self.unit.as_nanos().is_multiple_of(1_000) {
            let help = "the unit must be a whole number of microseconds, such as 1ms or 1s";
            return Err(("unit", help.into()));
        }
        if self.timeout <= self.interval {
            let Options {
                timeout, interval, ..
            } = self;
            let help = format!(
                "the timeout of {timeout} must be longer than the interval of {interval}, or idle connections are closed between two intervals"
            );
            return Err(("timeout", help));
        }
        Ok(())
    }

    /// Time until a change has reached all connected nodes: one interval, the network, and the delays of a slow node.
    pub fn lag(&self) -> Span {
        self.interval + self.interval / 2 + Span::millis(500)
    }

    /// Time from the start of all nodes until they are connected and have exchanged their first records. A node that is
    /// missing in the first list of the name service is found in the next one.
    pub fn startup(&self) -> Span {
        self.discovery_delay() + self.retry * 2 + self.lag()
    }

    /// Time until a node knows the present list of its peers.
    pub(super) fn discovery_delay(&self) -> Span {
        match self.discovery {
            Discovery::Static => Span::ZERO,
            Discovery::Names => self.valid,
        }
    }

    /// Time from the end of a network fault or a restart until all nodes are connected and have compared their records.
    /// Both ends first detect the dead connection, then connect again and compare everything.
    pub fn recovery(&self) -> Span {
        self.timeout * 2 + self.connect_timeout * 2 + self.retry * 2 + self.interval * 3
    }

    /// A duration in microseconds, the unit of stamps.
    pub fn in_micros(span: Span) -> u64 {
        span.as_nanos() / 1_000
    }
}
