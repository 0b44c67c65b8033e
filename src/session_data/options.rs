//! Constants of the real system, with defaults and units, and a switch for each mechanism.

mod defaults;

use netsplit_common::register::Timeouts;
use serde::{Deserialize, Serialize};

use self::defaults::WrittenOptions;
use super::digest::Digest;
pub use super::v5::options::Ring;
use netsplit::Span;

/// Options that a scenario can set under `[options]`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(from = "WrittenOptions")]
pub struct Options {
    /// Design to run: "slots" is version 6 of SOFARegistry, "ring" is version 5. Version 5 ignores the rules `order_by_connection`,
    /// `compare_sessions`, `session_tombstones`, `tombstone_unknown`, `migrate`, `clean_before_serving`, `fence`, `in_order`,
    /// `digest_first`, `forget_outdated` and `serve_without_last_session`. Only the invariants of meta servers and those marked
    /// "version 5" apply to it. Under faults it violates `service_registry`, unless `rules.repeat_newest_only` and
    /// `rules.keep_newest_seen` are set. Default "slots".
    pub generation: Generation,
    /// Number of slots that services are partitioned into, from 1 to 65536. Default 256.
    pub slots: u32,
    /// Number of data servers that hold a slot: the leader and its followers. Default 2.
    pub replicas: u32,
    /// Time for which a subscriber goes on listing a registration that disappears without a withdrawal, such as "5m". It counts anew
    /// when the subscriber reconnects. Live instances then stay listed through restarts and disconnections, and dead ones stay listed
    /// longer by this time. It includes `rules.keep_newest_seen`, in both versions. At most 24h. Default 0s: off.
    pub self_preservation: Span,
    /// Checks the guarantee `live_instances_stay_listed`: an instance that lives and has not withdrawn does not vanish from a
    /// subscriber's list, under any fault. Without `self_preservation`, restarts and lost connections violate it. Default false.
    pub live_instances_stay_listed: bool,
    /// Constants of meta servers.
    pub meta: Meta,
    /// Constants of session servers.
    pub session: Session,
    /// Constants of data servers.
    pub data: Data,
    /// Constants of clients.
    pub client: Client,
    /// Mechanisms that the real system lacks. Each can be switched off.
    pub rules: Rules,
    /// Constants of version 5.
    pub ring: Ring,
}

/// Design of SOFARegistry.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub enum Generation {
    /// Version 6: a meta leader assigns slots to data servers, which compare their registrations with session servers.
    #[default]
    #[serde(rename = "slots")]
    V6,
    /// Version 5: every server computes owners by consistent hashing, and session servers renew their registrations.
    #[serde(rename = "ring")]
    V5,
}

/// Constants of meta servers.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(default = "Meta::unwritten", deny_unknown_fields)]
pub struct Meta {
    /// Interval of the heartbeats of session and data servers. Default 1s; 3s in version 5.
    pub heartbeat: Span,
    /// Time without heartbeats after which a server is evicted from the list. Default 20s; 15s in version 5.
    pub lease: Span,
    /// Interval at which the leader evicts silent servers and rebalances slots. Default 1s.
    pub rebalance_interval: Span,
    /// Interval at which the leader renews its lock, and the others check it. Default 1s.
    pub elect: Span,
    /// Time after which others may take over a lock that was not renewed. Default 20s.
    pub lock_ttl: Span,
    /// Timeout of a meta server for the votes of the others; below two round trips they can preempt each other. Default 200ms.
    /// A longer one also lengthens their backoff.
    pub register_timeout: Span,
    /// Time for which a leader relies on its lock, from the request on. The others do not read the lock for as long.
    /// Default 10s.
    pub leader_lease: Span,
    /// Time for which a new leader only collects heartbeats, to learn the live servers and the current slot table; a run
    /// begins with it, and no `look` is served until then, which counts as an outage. Default 30s.
    pub warm_up: Span,
    /// Most slots that change their leader in one step of rebalancing; 0 turns rebalancing off. Default 6.
    pub moves: u32,
    /// A session or data server that is asked to stop leaves the list first, and others take over a data server's slots.
    /// Without: its lease has to expire. Version 6 only. Default true.
    pub graceful_shutdown: bool,
    /// Longest time for which a data server that is asked to stop waits until it holds no slot. Default 5s.
    pub shutdown_wait: Span,
}

/// Constants of session servers.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(default = "Session::unwritten", deny_unknown_fields)]
pub struct Session {
    /// Capacity of the queue of changes for data servers. Default 20000.
    pub write_queue: usize,
    /// Most changes in a batch. Default 100.
    pub batch: usize,
    /// Number of times that a batch is sent again. Default 5.
    pub retries: u32,
    /// Delay before a failed batch is sent again. Default 200ms. A fetch waits this long for each failure in a row, up to
    /// five times or `timeout`, and at least `debounce`.
    pub backoff: Span,
    /// Capacity of the queue of failed batches; the oldest is dropped. Default 1000.
    pub retry_queue: usize,
    /// Timeout of calls to data servers. Default 3s.
    pub timeout: Span,
    /// Interval at which the versions of all subscribed services are compared. Default 5s; 3m in version 5.
    pub scan: Span,
    /// Time that a change notification waits for others of the same service before the service is fetched. Default 1s.
    pub debounce: Span,
    /// Delay between fetching a service and pushing it. Default 500ms.
    pub push_delay: Span,
    /// Timeout of a push to a client. Default 2s; 1s in version 5.
    pub push_timeout: Span,
    /// Number of times that a push is sent again. After that the next scan repeats it. Default 3.
    pub push_retries: u32,
    /// Capacity of the queue of pushes. If it is below the number of subscriptions, steady changes starve the last subscribers.
    /// Default 10000.
    pub pushes: usize,
    /// Time without keep-alives after which the accepting side closes a connection. Default 45s; 90s in version 5.
    pub idle: Span,
    /// Interval at which silent clients are removed. Default 5s.
    pub sweep: Span,
    /// Time that a session server keeps tombstones. Default 180s.
    pub tombstones: Span,
}

/// Constants of data servers.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Data {
    /// Time between two comparisons with a session server. Default 6s.
    pub session_compare_interval: Span,
    /// Time between two comparisons of a follower with its leader. Default 180s.
    pub follower_compare_interval: Span,
    /// Interval at which a data server starts the comparisons that are due. Default 200ms.
    pub tick: Span,
    /// Timeout of calls to other servers. Default 3s.
    pub timeout: Span,
    /// Most registrations in a comparison request. Default 4000.
    pub compare_batch: usize,
    /// Most registrations in a comparison response. Default 512.
    pub reply_batch: usize,
    /// Time without a sign of life after which a session process counts as dead. Default 30s.
    pub lease: Span,
    /// Interval at which leases are checked and old tombstones removed. Default 5s.
    pub lease_check: Span,
    /// Time that a data server keeps tombstones. Default 180s.
    pub tombstones: Span,
    /// Time for which changes are collected before session servers are notified. Default 500ms.
    pub notify: Span,
    /// Most services in a notification. Default 400.
    pub notify_batch: usize,
    /// Number of times that a notification is sent again, at the interval `notify`. Default 3.
    pub notice_retries: u32,
    /// Capacity of the queue of changed services. Default 10000.
    pub notify_queue: usize,
    /// Time after which a new leader may serve without the last missing session server. Default 40s.
    pub force_after: Span,
    /// Failed comparisons with that session server that are needed as well. Default 15.
    pub force_tries: u32,
}

/// Constants of clients.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Client {
    /// Timeout of connecting. Default 3s.
    pub connect: Span,
    /// Delay before connecting again. Default 500ms.
    pub retry: Span,
    /// Time without a response after which a request is repeated. Default 1s.
    pub invoke: Span,
    /// Interval of keep-alive pings, also between session and data servers. Default 15s.
    pub ping: Span,
    /// Number of unanswered pings in a row that a connection survives. Default 2: the third closes it, as in SOFABolt.
    pub misses: u32,
    /// Timeout of an operation. The client continues to request what it wanted. Default 30s.
    pub give_up: Span,
    /// Most registrations in a message. Default 100.
    pub batch: usize,
}

/// Mechanisms that the real system lacks, and some of its own that guard against a single problem.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Rules {
    /// State that a client sends over a later connection is newer. Without: the clocks of session servers decide.
    /// Default true.
    pub order_by_connection: bool,
    /// A client's keep-alive carries a digest of its registrations, and the session server requests what is missing.
    /// Default true.
    pub compare_clients: bool,
    /// Data servers compare the registrations that they serve with session servers. Without: a change whose batches are all
    /// lost never arrives. Default true.
    pub compare_sessions: bool,
    /// Session servers compare the versions of subscribed services with data servers. Without: after a lost notification,
    /// subscribers see an old state until the next change. Default true.
    pub scan_versions: bool,
    /// Session servers keep tombstones, so that a delayed registration does not undo a withdrawal. Default true.
    pub session_tombstones: bool,
    /// A closed client connection leaves tombstones at data servers even for registrations that they never received, and
    /// with `in_order` retries leave out superseded registrations. Default true.
    pub tombstone_unknown: bool,
    /// Versions grow independently of the data server's clock and across changes of leader. Without: versions come from the
    /// clock, and none is given while it is behind. Default true.
    pub monotonic_versions: bool,
    /// A session server of version 5 repeats a registration or withdrawal only while it has nothing newer. Without: a late
    /// repetition undoes what came after it. Default false, as in the real system.
    pub repeat_newest_only: bool,
    /// A subscriber of version 5 keeps the newest value that it has seen of each registration. Without: it goes back to an older
    /// value when a change is lost with its owner, or a former owner returns. Default false, as in the real system.
    pub keep_newest_seen: bool,
    /// A new leader serves reads only after it has compared with every session server. Without: it serves at once what it
    /// held as a follower. Default true.
    pub migrate: bool,
    /// A new leader removes copies that belong to dead session processes before it serves. Without: the next lease check
    /// does so. Default true.
    pub clean_before_serving: bool,
    /// A session server that has compared with a new leader refuses comparisons with the previous one. Without: the
    /// previous leader can serve newer content than the new one starts with. Default true.
    pub fence: bool,
    /// A data server applies the batches of a session process in the order of sending, and none that is older than the last
    /// comparison. After a restart it applies those of an older process only once it has compared the slot with it.
    /// Without: a batch that arrives after the tombstones expired undoes a withdrawal. Default true.
    pub in_order: bool,
    /// A new leader that lacks the comparison with a single session server serves without it after a while. Default
    /// false.
    pub serve_without_last_session: bool,
    /// Comparisons start with one digest: data servers send one over all slots to each session server, session servers one
    /// over all slot versions to each data server. Without: they send the digests of all services, and all known versions,
    /// each time. Default true.
    pub digest_first: bool,
    /// A session server removes registrations of which newer ones exist at another session server. It needs
    /// `order_by_connection`. Default true.
    pub forget_outdated: bool,
    /// Batches, fetches, pushes and comparisons of version 6 outlast their timeouts while late replies to earlier calls arrive. Without:
    /// their retries can keep a slow link overloaded for ever. A comparison is not extended beyond `data.tombstones`, nor a try of a
    /// batch beyond `data.tombstones / (session.retries + 2)`. Default true.
    pub wait_for_slow_replies: bool,
    /// Digest of registrations: "strong" or "plain". Default "strong".
    pub digest: Digest,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            generation: Generation::default(),
            slots: 256,
            replicas: 2,
            self_preservation: Span::ZERO,
            live_instances_stay_listed: false,
            meta: Meta::default(),
            session: Session::default(),
            data: Data::default(),
            client: Client::default(),
            rules: Rules::default(),
            ring: Ring::default(),
        }
    }
}

impl Default for Meta {
    fn default() -> Meta {
        Meta {
            heartbeat: Span::secs(1),
            lease: Span::secs(20),
            rebalance_interval: Span::secs(1),
            elect: Span::secs(1),
            lock_ttl: Span::secs(20),
            register_timeout: Timeouts::LOCAL,
            leader_lease: Span::secs(10),
            warm_up: Span::secs(30),
            moves: 6,
            graceful_shutdown: true,
            shutdown_wait: Span::secs(5),
        }
    }
}

impl Default for Session {
    fn default() -> Session {
        Session {
            write_queue: 20_000,
            batch: 100,
            retries: 5,
            backoff: Span::millis(200),
            retry_queue: 1_000,
            timeout: Span::secs(3),
            scan: Span::secs(5),
            debounce: Span::secs(1),
            push_delay: Span::millis(500),
            push_timeout: Span::secs(2),
            push_retries: 3,
            pushes: 10_000,
            idle: Span::secs(45),
            sweep: Span::secs(5),
            tombstones: Span::secs(180),
        }
    }
}

impl Default for Data {
    fn default() -> Data {
        Data {
            session_compare_interval: Span::secs(6),
            follower_compare_interval: Span::secs(180),
            tick: Span::millis(200),
            timeout: Span::secs(3),
            compare_batch: 4_000,
            reply_batch: 512,
            lease: Span::secs(30),
            lease_check: Span::secs(5),
            tombstones: Span::secs(180),
            notify: Span::millis(500),
            notify_batch: 400,
            notice_retries: 3,
            notify_queue: 10_000,
            force_after: Span::secs(40),
            force_tries: 15,
        }
    }
}

impl Default for Client {
    fn default() -> Client {
        Client {
            connect: Span::secs(3),
            retry: Span::millis(500),
            invoke: Span::secs(1),
            ping: Span::secs(15),
            misses: 2,
            give_up: Span::secs(30),
            batch: 100,
        }
    }
}

impl Default for Rules {
    fn default() -> Rules {
        Rules {
            order_by_connection: true,
            compare_clients: true,
            compare_sessions: true,
            scan_versions: true,
            session_tombstones: true,
            tombstone_unknown: true,
            monotonic_versions: true,
            repeat_newest_only: false,
            keep_newest_seen: false,
            migrate: true,
            clean_before_serving: true,
            fence: true,
            in_order: true,
            serve_without_last_session: false,
            digest_first: true,
            forget_outdated: true,
            wait_for_slow_replies: true,
            digest: Digest::Strong,
        }
    }
}

impl Options {
    /// Time after which the side that opened a connection closes it, if the other side is silent.
    pub fn silence(&self) -> Span {
        self.client.ping * (u64::from(self.client.misses) + 2)
    }

    /// Time after a change until its subscribers are shown it, without faults. The bound covers a lost notification, which
    /// the next scan repairs, and a lost write, which the next comparison repairs.
    pub fn lag(&self) -> Span {
        let Options { session, data, .. } = self;
        if self.generation == Generation::V5 {
            return self.ring.lag(self);
        }
        let fetch = session.debounce * 3 + session.push_delay + session.timeout;
        data.session_compare_interval + data.tick + data.notify + session.scan + fetch
    }

    /// Time from the start until all slots are led and served. No lease has to run out, and no connection is dead.
    pub(super) fn startup(&self) -> Span {
        let Options { meta, data, .. } = self;
        let led = meta.elect * 2 + meta.warm_up + meta.rebalance_interval * 2;
        led + meta.heartbeat * 2 + data.timeout * 2
    }

    /// Time after the last fault until all clients are connected and all slots are led and served.
    pub fn recovery(&self) -> Span {
        let Options {
            meta,
            session,
            data,
            client,
            ..
        } = self;
        let led = meta.lock_ttl
            + meta.elect * 2
            + meta.warm_up
            + meta.lease
            + meta.rebalance_interval * 2;
        let connected = self.silence() + client.connect + client.retry + session.idle;
        let compared = match self.generation {
            Generation::V6 => data.session_compare_interval,
            Generation::V5 => self.ring.missing() + session.timeout * 4,
        };
        led + meta.heartbeat * 2 + connected + data.timeout * 4 + compared
    }

    /// Time after a client's death until its registrations are removed everywhere, without faults. Subscribers are the last, by
    /// `self_preservation`.
    pub fn gone(&self) -> Span {
        let Options { session, data, .. } = self;
        if self.generation == Generation::V5 {
            return self.ring.gone(self) + self.self_preservation;
        }
        let removed = session.idle + session.sweep + data.lease + data.lease_check;
        removed + self.lag() + self.self_preservation
    }

    /// Whether subscribers preserve registrations that disappear.
    pub(crate) fn preserves(&self) -> bool {
        self.self_preservation > Span::ZERO
    }

    /// Largest clock drift, in parts per million, at which a lock outlasts its leader's lease.
    pub fn drift_ppm(&self) -> u32 {
        let (lock, trust) = (
            self.meta.lock_ttl.as_nanos(),
            self.meta.leader_lease.as_nanos(),
        );
        let spare = u128::from(lock.saturating_sub(trust)) * 1_000_000;
        u32::try_from(spare / u128::from(lock + trust).max(1)).unwrap_or(u32::MAX)
    }

    /// Keys of the rules that differ from their defaults, although the chosen generation ignores them.
    pub(crate) fn ignored_rules(&self) -> Vec<&'static str> {
        let (rules, usual) = (&self.rules, Rules::default());
        macro_rules! changed {
            ($($rule:ident),*) => {
                vec![$((rules.$rule != usual.$rule).then_some(concat!("rules.", stringify!($rule)))),*]
            };
        }
        let changed = match self.generation {
            Generation::V6 => changed!(repeat_newest_only, keep_newest_seen),
            Generation::V5 => changed!(
                order_by_connection,
                compare_sessions,
                session_tombstones,
                tombstone_unknown,
                migrate,
                clean_before_serving,
                fence,
                in_order,
                digest_first,
                forget_outdated,
                serve_without_last_session
            ),
        };
        changed.into_iter().flatten().collect()
    }

    /// Checks the bounds that the types do not express.
    ///
    /// # Errors
    /// The key and its valid values, if a bound is zero where the protocol needs one, or durations do not fit each other.
    pub fn check(&self) -> Result<(), (&'static str, String)> {
        if !(1..=65_536).contains(&self.slots) {
            return Err(("slots", "slots must be from 1 to 65536".into()));
        }
        if self.self_preservation > Span::secs(24 * 3_600) {
            let help = "self_preservation must be at most 24h, since a run waits until dead instances are removed";
            return Err(("self_preservation", help.into()));
        }
        self.check_bounds()?;
        self.check_order()?;
        self.ring.check()
    }

    fn check_bounds(&self) -> Result<(), (&'static str, String)> {
        let Options {
            meta,
            session,
            data,
            client,
            ..
        } = self;
        let bounds = [
            ("replicas", self.replicas as usize),
            ("session.batch", session.batch),
            ("session.write_queue", session.write_queue),
            ("session.pushes", session.pushes),
            ("data.compare_batch", data.compare_batch),
            ("data.reply_batch", data.reply_batch),
            ("data.notify_batch", data.notify_batch),
            ("data.notify_queue", data.notify_queue),
            ("client.batch", client.batch),
        ];
        for (key, bound) in bounds {
            if bound == 0 {
                return Err((key, format!("{key} must be at least 1")));
            }
        }
        let spans = [
            ("meta.heartbeat", meta.heartbeat),
            ("meta.rebalance_interval", meta.rebalance_interval),
            ("meta.elect", meta.elect),
            ("meta.register_timeout", meta.register_timeout),
            ("session.backoff", session.backoff),
            ("session.timeout", session.timeout),
            ("client.give_up", client.give_up),
            ("session.scan", session.scan),
            ("session.push_timeout", session.push_timeout),
            ("session.sweep", session.sweep),
            (
                "data.session_compare_interval",
                data.session_compare_interval,
            ),
            (
                "data.follower_compare_interval",
                data.follower_compare_interval,
            ),
            ("data.tick", data.tick),
            ("data.timeout", data.timeout),
            ("data.lease_check", data.lease_check),
            ("data.notify", data.notify),
            ("client.connect", client.connect),
            ("client.retry", client.retry),
            ("client.invoke", client.invoke),
            ("client.ping", client.ping),
        ];
        for (key, span) in spans {
            if span == Span::ZERO {
                return Err((key, format!("{key} must be longer than 0s")));
            }
        }
        Ok(())
    }

    fn check_order(&self) -> Result<(), (&'static str, String)> {
        let Options {
            meta,
            client,
            session,
            ..
        } = self;
        let pairs = [
            (
                "meta.lease",
                meta.lease,
                "two heartbeats",
                meta.heartbeat * 2,
            ),
            (
                "meta.leader_lease",
                meta.leader_lease,
                "two renewals of the lock",
                meta.elect * 2,
            ),
            (
                "meta.lock_ttl",
                meta.lock_ttl,
                "meta.leader_lease",
                meta.leader_lease,
            ),
            ("session.idle", session.idle, "client.ping", client.ping),
        ];
        for (key, span, than, least) in pairs {
            if span <= least {
                return Err((key, format!("{key} must be longer than {than}, {least}")));
            }
        }
        Ok(())
    }
}
