//! Options of the system, and timeouts that follow from them.

use netsplit::{Now, Span, Time};
use netsplit_common::register::Timeouts;
use serde::{Deserialize, Serialize};

use super::snowflake::WORKER_IDS;

/// Options that a scenario can set under `[options]`. The defaults are the source's figures, or ours where it names none.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// How a load balancer finds the server of a client: "cookie", which names the server, or "address", by a hash of the
    /// client's address. Default "cookie".
    pub routing: Routing,
    /// How long a session without a connection is kept, before it expires. Default 60s.
    pub session_timeout: Span,
    /// Heartbeats, which detect failures.
    pub heartbeat: Heartbeat,
    /// Options of clients.
    pub client: Client,
    /// Options of databases.
    pub database: Database,
    /// Options of caches.
    pub cache: Cache,
    /// Options of unique ids.
    pub ids: Ids,
    /// Mechanisms that keep the guarantees. Each can be switched off.
    pub rules: Rules,
}

/// How a load balancer keeps a client at its server.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Routing {
    /// By a cookie that names the server. A client without one is sent to the server with the fewest clients.
    #[default]
    Cookie,
    /// By a hash of the client's address, in which each server that is up has an equal share.
    Address,
}

/// Options of heartbeats. A node that has not answered `misses` heartbeats in a row is taken for dead.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Heartbeat {
    /// Interval between heartbeats. Default 10s.
    pub every: Span,
    /// How long an answer may take. Default 5s.
    pub answer: Span,
    /// Number of answers that must be missing in a row. Default 4: "more than 3", the source says.
    pub misses: u32,
}

/// Options of clients.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Client {
    /// Time until a client sends an unacknowledged message again, and a master a notification. It doubles with each attempt.
    /// Default 1s.
    pub resend: Span,
    /// Limit of that time. Default 8s.
    pub resend_max: Span,
    /// Number of posts in flight from a client, and of notifications in flight to it. Default 64.
    pub window: usize,
    /// Time until an operation ends without a result. The client goes on sending a post. Below twice `resend_max`, `available`
    /// adds up the waits of operations that fail in a row. Default 30s.
    pub give_up: Span,
    /// Whether a client has another address with each connection, as behind some gateways. Default false.
    pub changes_address: bool,
}

/// Options of databases.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Database {
    /// Whether the master acknowledges only writes that the replica has on disk. Otherwise the replica is updated
    /// periodically, as in the source, and a failover loses the writes that it lacks. Default true.
    pub synchronous_commit: bool,
    /// Interval at which the replica asks for new entries. Default 1s.
    pub replication_interval: Span,
    /// Age limit of entries that the replica lacks. A master without synchronous commit acknowledges nothing while an entry
    /// is older. Default 3s.
    pub max_lag: Span,
    /// How long the replica may be silent before the master goes on alone. Default 3s. If it is not longer than
    /// `replication_interval`, twice that interval counts.
    pub replica_timeout: Span,
    /// Interval at which the master renews its lease at the backup stores, and the replica reads it. Default 1s.
    pub elect: Span,
    /// How long a master trusts its lease, counted from the request for it. Default 5s.
    pub leader_lease: Span,
    /// How long the replica waits for a renewal before it takes the lease over. Default 10s.
    pub lock_ttl: Span,
    /// Timeout of a backup store for the votes of the others; below two round trips they can preempt each other. Default 200ms.
    /// A longer one also lengthens their backoff.
    pub register_timeout: Span,
    /// How long a backup store has to answer, which takes three round trips, before the next one is asked too. Default 300ms.
    pub answer: Span,
    /// Interval at which each database sends a snapshot to the backup stores. Default 60s.
    pub backup: Span,
    /// Whether the replica becomes master with the newest backup, if the master has lost its disk and the replica is not
    /// complete. Otherwise the system waits for an operator. With it, a scenario may wipe or corrupt the disk of one server. A
    /// backup store that loses its disk stays down, so the system recovers from that only with 3 or more stores. Default false.
    pub restore: bool,
    /// Number of entries on disk after which a snapshot replaces them. With more than 16 MiB of posts, the snapshot also waits
    /// until it halves the data on disk. Default 5000.
    pub compact: usize,
}

/// Options of caches.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Cache {
    /// How long a room is cached. Default 10s.
    pub ttl: Span,
    /// How long a server may take to store a room after a miss. Default 2s.
    pub lease: Span,
    /// Update of the cache after a post in a room. Default "delete".
    pub on_write: OnWrite,
    /// Whether the master repeats the invalidation of a room until its cache acknowledges it. Otherwise a cache that misses a
    /// delete shows the old room for its `ttl`. The price: a cache that has not heard a master for `max_staleness` gives no
    /// hits, so reads wait for a failover; a new master empties the caches; a post can cost a second miss. Default false.
    pub repeat_invalidations: bool,
    /// Interval at which a cache asks the master for invalidations, with `repeat_invalidations`. Default 1s.
    pub poll: Span,
    /// Age of an acknowledged post from which on `bounded_staleness` expects it in a cache, under any fault. Less than `ttl`
    /// and `lease` together holds only with `repeat_invalidations`. Default 0s, which stands for five times `poll` with that
    /// option, and for `ttl` and `lease` together without it.
    pub max_staleness: Span,
}

/// How a server updates the cache after a post.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OnWrite {
    /// Deletes the room, and makes leases to store it void.
    #[default]
    Delete,
    /// Overwrites the room with its new posts. Late updates can replace newer ones.
    Set,
    /// Leaves the old room in the cache.
    Nothing,
}

/// Options of unique ids.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Ids {
    /// Wall-clock time of millisecond 0 of the ids. Default 0s.
    pub epoch: Span,
    /// Number of worker ids: so many servers can make ids at once. The clients of any further server get no ids and cannot
    /// post. From 1 to 1024. Default 1024.
    pub worker_ids: u16,
    /// How long a worker id is leased to a server. Default 30s.
    pub worker_id_lease: Span,
}

/// Mechanisms that keep the guarantees.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Rules {
    /// Heartbeats detect dead nodes. Otherwise TCP's keepalive does, after more than two hours. Default true.
    pub heartbeats: bool,
    /// A connection stays at its server. Otherwise a load balancer chooses a server for each packet. Default true.
    pub sticky: bool,
    /// Messages of older connections of a client are refused. Default true.
    pub one_connection: bool,
    /// The databases count the operations of each client, so that a retransmitted one is not executed again. Default true.
    pub deduplicate: bool,
    /// Notifications are kept until the client has acknowledged them. Otherwise they are sent once. Default true.
    pub retain_notifications: bool,
    /// Expired sessions are remembered. Otherwise a client that comes back late gets a session without its history. Default
    /// true.
    pub session_tombstones: bool,
    /// A master that cannot renew its lease stops replying. Default true.
    pub lease: bool,
    /// Only a database with every acknowledged write becomes master. Default true.
    pub promote_complete_only: bool,
    /// Clients are told which acknowledged writes a failover has lost. Default true.
    pub tell_losses: bool,
    /// A restore takes the newest of the database's own state and the backups. Otherwise it takes a backup even if that is
    /// older. Default true.
    pub restore_newest: bool,
    /// A server stores a room in the cache only with a lease from its miss. Default true.
    pub cache_leases: bool,
    /// A cache drops all rooms when another master begins. Default true.
    pub cache_epochs: bool,
    /// A client ignores a cached room that is older than what it has read before. Default true.
    pub monotonic_reads: bool,
    /// Servers and databases compare their lists of connections. Default true.
    pub reconcile_connections: bool,
    /// Worker ids, and milliseconds for them, are leased by the master. Otherwise a server trusts its clock, and a hash of
    /// its number. Default true.
    pub grants: bool,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            routing: Routing::default(),
            session_timeout: Span::secs(60),
            heartbeat: Heartbeat::default(),
            client: Client::default(),
            database: Database::default(),
            cache: Cache::default(),
            ids: Ids::default(),
            rules: Rules::default(),
        }
    }
}

impl Default for Heartbeat {
    fn default() -> Heartbeat {
        Heartbeat {
            every: Span::secs(10),
            answer: Span::secs(5),
            misses: 4,
        }
    }
}

impl Default for Client {
    fn default() -> Client {
        Client {
            resend: Span::secs(1),
            resend_max: Span::secs(8),
            window: 64,
            give_up: Span::secs(30),
            changes_address: false,
        }
    }
}

impl Default for Database {
    fn default() -> Database {
        Database {
            synchronous_commit: true,
            replication_interval: Span::secs(1),
            max_lag: Span::secs(3),
            replica_timeout: Span::secs(3),
            elect: Span::secs(1),
            leader_lease: Span::secs(5),
            lock_ttl: Span::secs(10),
            register_timeout: Timeouts::LOCAL,
            answer: Span::millis(300),
            backup: Span::secs(60),
            restore: false,
            compact: 5_000,
        }
    }
}

impl Default for Cache {
    fn default() -> Cache {
        Cache {
            ttl: Span::secs(10),
            lease: Span::secs(2),
            on_write: OnWrite::default(),
            repeat_invalidations: false,
            poll: Span::secs(1),
            max_staleness: Span::ZERO,
        }
    }
}

impl Cache {
    /// Checks that the other options allow `repeat_invalidations`, if it is set.
    fn check_repeats(&self) -> Result<(), (&'static str, String)> {
        if !self.repeat_invalidations {
            return Ok(());
        }
        if self.on_write == OnWrite::Set {
            let why = "a late \"set\" stores an old room after its invalidation: with cache.repeat_invalidations, write \"delete\"";
            return Err(("cache.on_write", why.into()));
        }
        if self.max_staleness != Span::ZERO && self.max_staleness <= self.poll {
            let poll = self.poll;
            let why = format!("cache.max_staleness must be longer than cache.poll, {poll}");
            return Err(("cache.max_staleness", why));
        }
        Ok(())
    }
}

impl Default for Ids {
    fn default() -> Ids {
        Ids {
            epoch: Span::ZERO,
            worker_ids: WORKER_IDS,
            worker_id_lease: Span::secs(30),
        }
    }
}

impl Default for Rules {
    fn default() -> Rules {
        Rules {
            heartbeats: true,
            sticky: true,
            one_connection: true,
            deduplicate: true,
            retain_notifications: true,
            session_tombstones: true,
            lease: true,
            promote_complete_only: true,
            tell_losses: true,
            restore_newest: true,
            cache_leases: true,
            cache_epochs: true,
            monotonic_reads: true,
            reconcile_connections: true,
            grants: true,
        }
    }
}

/// Time until TCP's keepalive gives up on a peer: two hours, and nine probes of 75 seconds (tcp(7)).
const KEEPALIVE: Span = Span::secs(7_200 + 9 * 75);

impl Ids {
    /// Milliseconds since the epoch of the ids, by the wall clock.
    pub(super) fn millisecond(&self, now: Now) -> u64 {
        now.wall.since(Time::ZERO + self.epoch).as_nanos() / 1_000_000
    }
}

impl Database {
    /// How long the replica may be silent. A replica that reports less often than that would never count as complete.
    pub fn replica_silence(&self) -> Span {
        if self.replica_timeout > self.replication_interval {
            self.replica_timeout
        } else {
            self.replication_interval * 2
        }
    }
}

impl Options {
    /// How long a node must be silent to be taken for dead.
    pub fn failure_timeout(&self) -> Span {
        let Heartbeat {
            every,
            answer,
            misses,
        } = &self.heartbeat;
        if self.rules.heartbeats {
            *every * u64::from(*misses) + *answer
        } else {
            KEEPALIVE
        }
    }

    /// Bound on the time until a new master serves after the last one has died: the replica sees that the lease has run out,
    /// and takes it.
    pub fn failover(&self) -> Span {
        let Database {
            elect,
            lock_ttl,
            answer,
            ..
        } = &self.database;
        *lock_ttl + *elect * 3 + *answer * 4
    }

    /// Bound on the time after the last fault until all clients are connected and served.
    pub fn recovery(&self) -> Span {
        let Options {
            heartbeat,
            client,
            database,
            ..
        } = self;
        // Servers and clients detect dead peers, and load balancers a server that is back; then clients connect again.
        let detected = self.failure_timeout() * 2 + heartbeat.every + heartbeat.answer;
        let replicated =
            database.replica_silence() + database.replication_interval * 2 + database.max_lag;
        detected + self.failover() + replicated + client.resend_max * 3
    }

    /// Bound on the age of an acknowledged write that a client was not notified of, while there is no fault. One
    /// retransmission makes up for random loss.
    pub fn notification_lag(&self) -> Span {
        self.client.resend_max
    }

    /// Bound on the age of an acknowledged write that a cache does not show, whatever the faults. By expiry alone, a server
    /// read the room just before, and stored it at the end of its lease.
    pub fn cache_staleness(&self) -> Span {
        let cache = &self.cache;
        match cache.max_staleness {
            Span::ZERO if cache.repeat_invalidations => cache.poll * 5,
            Span::ZERO => cache.ttl + cache.lease,
            asked => asked,
        }
    }

    /// Bound on the time that a dead client is listed as connected, while there is no fault.
    pub fn presence_lag(&self) -> Span {
        self.failure_timeout() + self.heartbeat.every * 3 + self.heartbeat.answer
    }

    /// Maximum age of an acknowledged write that a failover can lose, because the replica or the backups lack it.
    pub fn loss_window(&self) -> Span {
        let Database {
            max_lag,
            backup,
            restore,
            ..
        } = &self.database;
        let missing = *max_lag + self.database.replica_silence();
        if *restore {
            *backup * 2 + missing
        } else {
            missing
        }
    }

    /// Largest rate error of a monotonic clock, in parts per million, with which a master stops before its lease is taken over.
    pub fn drift_ppm(&self) -> u32 {
        let (ttl, trusted) = (
            self.database.lock_ttl.as_nanos(),
            self.database.leader_lease.as_nanos(),
        );
        let spare = u128::from(ttl.saturating_sub(trusted)) * 1_000_000;
        let most = spare / u128::from(ttl + trusted).max(1);
        // A worker id is free after twice the time of its lease.
        u32::try_from(most).unwrap_or(u32::MAX).min(200_000)
    }

    /// Checks that no option is zero that must not be, and that timeouts fit each other.
    ///
    /// # Errors
    /// The wrong option, and what would be right.
    pub fn check(&self) -> Result<(), (&'static str, String)> {
        let Options {
            heartbeat,
            client,
            database,
            cache,
            ids,
            ..
        } = self;
        let spans = [
            ("session_timeout", self.session_timeout),
            ("heartbeat.every", heartbeat.every),
            ("heartbeat.answer", heartbeat.answer),
            ("client.resend", client.resend),
            ("client.give_up", client.give_up),
            (
                "database.replication_interval",
                database.replication_interval,
            ),
            ("database.max_lag", database.max_lag),
            ("database.replica_timeout", database.replica_timeout),
            ("database.elect", database.elect),
            ("database.register_timeout", database.register_timeout),
            ("database.answer", database.answer),
            ("database.backup", database.backup),
            ("cache.ttl", cache.ttl),
            ("cache.lease", cache.lease),
            ("cache.poll", cache.poll),
            ("ids.worker_id_lease", ids.worker_id_lease),
        ];
        for (key, span) in spans {
            if span == Span::ZERO {
                return Err((key, format!("{key} must be longer than 0s")));
            }
        }
        let counts = [
            ("heartbeat.misses", heartbeat.misses as usize),
            ("client.window", client.window),
            ("database.compact", database.compact),
        ];
        for (key, count) in counts {
            if count == 0 {
                return Err((key, format!("{key} must be at least 1")));
            }
        }
        if !(1..=WORKER_IDS).contains(&ids.worker_ids) {
            return Err((
                "ids.worker_ids",
                format!("ids.worker_ids must be from 1 to {WORKER_IDS}"),
            ));
        }
        cache.check_repeats()?;
        self.check_order()
    }

    fn check_order(&self) -> Result<(), (&'static str, String)> {
        let Options {
            client,
            database,
            heartbeat,
            ids,
            ..
        } = self;
        let renewed = database.elect * 2 + database.answer * 2;
        let pairs = [
            (
                "database.leader_lease",
                database.leader_lease,
                "two renewals of the lease",
                renewed,
            ),
            (
                "database.lock_ttl",
                database.lock_ttl,
                "database.leader_lease",
                database.leader_lease,
            ),
            (
                "database.max_lag",
                database.max_lag,
                "database.replication_interval",
                database.replication_interval,
            ),
            (
                "ids.worker_id_lease",
                ids.worker_id_lease,
                "two heartbeats",
                heartbeat.every * 2,
            ),
        ];
        for (key, span, than, least) in pairs {
            if span <= least {
                return Err((key, format!("{key} must be longer than {than}, {least}")));
            }
        }
        if client.resend_max < client.resend {
            let least = client.resend;
            let why = format!("client.resend_max must be at least client.resend, {least}");
            return Err(("client.resend_max", why));
        }
        Ok(())
    }
}
