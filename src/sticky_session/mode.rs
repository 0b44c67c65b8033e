//! The system as the simulator runs it: nodes, operations, guarantees, fault model, and limits of generated scenarios.

use netsplit::bench_profile::{ClusterSize, LowerBound};
use netsplit::generator::{BandwidthLimit, Theme};
use netsplit::injected_bug::InjectedBug;
use netsplit::process::{Config, Protocol};
use netsplit::real_bug::RealBug;
use netsplit::recovery::majority;
use netsplit::{
    AnswerTimeout, BenchProfile, Cluster, FaultModel, GeneratorConfig, Guarantee, Invariants, Mode,
    NodeClass, NodeId, OpKind, Operation, Span, SpanRange,
};

use super::bugs;
use super::client::Client;
use super::convergence;
use super::events::Event;
use super::guarantees;
use super::ids::{BACKUP, BALANCER, CACHE, DATABASE, SERVER};
use super::invariants::StickyInvariants;
use super::log::Record;
use super::message::{Message, Timer};
use super::options::Options;
use super::request::{Request, Response};
use super::server::Server;

/// Leases that run out within short faults.
const SHORT_LEASES: &str =
    "database.elect = \"500ms\"\ndatabase.leader_lease = \"5s\"\ndatabase.lock_ttl = \"6s\"";
/// Leases that a pause or a restart is enough for.
const SHORTER_LEASES: &str =
    "database.elect = \"500ms\"\ndatabase.leader_lease = \"3s\"\ndatabase.lock_ttl = \"4s\"";
/// A master that soon goes on without its replica.
const IMPATIENT_MASTER: &str = "database.replication_interval = \"400ms\"\ndatabase.max_lag = \"500ms\"\ndatabase.replica_timeout = \"500ms\"";
/// Restores, with recent backups.
const RESTORES: &str = "database.restore = true\ndatabase.backup = \"5s\"";
/// Worker ids that often change hands.
const FEW_WORKER_IDS: &str = "ids.worker_ids = 4\nids.worker_id_lease = \"25s\"";

/// The protocol, as scenario files name it: `sticky_session`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct StickySession;

impl Protocol for StickySession {
    type Message = Message;
    type Timer = Timer;
    type Record = Record;
    type Request = Request;
    type Response = Response;
    type Note = Event;
    type Options = Options;
}

const fn class(
    name: &'static str,
    letter: char,
    number: std::ops::RangeInclusive<u32>,
) -> NodeClass {
    NodeClass {
        name,
        letter,
        number,
    }
}

/// Themes of generated scenarios.
const THEMES: &[Theme] = &[
    Theme {
        name: "failovers and replication",
        options: &["database.compact = 20", SHORTER_LEASES, IMPATIENT_MASTER],
        operations: &[("post", 20), ("look", 5), ("read", 5)],
        faults: &[
            "crash",
            "power_loss",
            "pause",
            "partition",
            "partition_one_way",
            "clog",
            "drop",
            "slow_disk",
        ],
        after: &[
            "becomes master",
            "steps down",
            "replica in sync",
            "replica dropped",
            "rolls back",
            "compacts log",
        ],
        ..Theme::DEFAULT
    },
    Theme {
        name: "sessions and connections",
        options: &["session_timeout = \"5s\""],
        operations: &[("post", 10), ("look", 10), ("who", 5)],
        faults: &[
            "crash",
            "pause",
            "partition_one_way",
            "drop",
            "clog",
            "flaky_link",
            "rolling",
        ],
        after: &[
            "connected",
            "disconnected",
            "client gone",
            "server gone",
            "session expires",
            "marks down",
            "marks up",
        ],
        ..Theme::DEFAULT
    },
    Theme {
        name: "caches and late messages",
        options: &[
            "cache.ttl = \"30s\"",
            "database.synchronous_commit = false",
            SHORTER_LEASES,
        ],
        operations: &[("post", 10), ("peek", 40), ("read", 5)],
        faults: &[
            "slow_link",
            "clog",
            "drop",
            "flaky_link",
            "crash",
            "pause",
            "power_loss",
        ],
        after: &[
            "fill refused",
            "becomes master",
            "new timeline",
            "connected",
        ],
        ..Theme::DEFAULT
    },
    Theme {
        name: "ids and clocks",
        options: &[FEW_WORKER_IDS, SHORT_LEASES],
        operations: &[("where", 20), ("post", 1)],
        faults: &["step_clock", "freeze_clock", "crash", "pause", "partition"],
        after: &["worker id granted", "no worker id", "becomes master"],
        ..Theme::DEFAULT
    },
    Theme {
        name: "backups and lost disks",
        options: &[RESTORES, IMPATIENT_MASTER, "database.compact = 20"],
        operations: &[("post", 20), ("read", 10), ("look", 5)],
        faults: &[
            "wipe",
            "corrupt_disk",
            "power_loss",
            "crash",
            "fail_writes",
            "clog",
        ],
        after: &[
            "becomes master",
            "replica in sync",
            "replica dropped",
            "reports disk loss",
            "restores",
            "stores backup",
            "compacts log",
        ],
        ..Theme::DEFAULT
    },
    Theme {
        name: "a master that is alone loses its disk",
        options: &[
            RESTORES,
            SHORTER_LEASES,
            IMPATIENT_MASTER,
            "database.compact = 20",
        ],
        operations: &[("post", 20), ("read", 5)],
        faults: &["wipe", "crash", "pause"],
        // Both databases compact their logs again and again, so the first fault often strikes the replica.
        after: &["compacts log", "replica dropped"],
        ..Theme::DEFAULT
    },
    Theme {
        name: "connections break when a failover has lost writes",
        options: &[
            "database.synchronous_commit = false",
            SHORTER_LEASES,
            "database.compact = 20",
        ],
        operations: &[("post", 20), ("read", 2)],
        faults: &["crash", "pause", "rolling"],
        after: &["compacts log", "new timeline", "acknowledged write lost"],
        ..Theme::DEFAULT
    },
];

impl Mode for StickySession {
    const NAME: &'static str = "sticky_session";
    const ABOUT: &'static str = "Sticky load balancing in front of a master/replica database with backups and a cache; operations of clients are executed exactly once, and each notification is delivered once";
    const SERVERS: &'static [NodeClass] = &[
        class("balancer", BALANCER, 1..=7),
        class("server", SERVER, 1..=1000),
        class("database", DATABASE, 2..=2),
        class("cache", CACHE, 1..=100),
        class("backup", BACKUP, 1..=7),
    ];
    const READS_SYSTEM_CLOCK: bool = false;
    const OPERATIONS: &'static [Operation<StickySession>] = &[
        Operation::new(
            "read",
            "read a room in the master database",
            OpKind::Read,
            |_, args| Request::Read(args.key),
        ),
        Operation::new(
            "peek",
            "read a room in the cache, if it is there",
            OpKind::Read,
            |_, args| Request::Peek(args.key),
        ),
        Operation::new(
            "look",
            "return the posts of a room that the client was notified of; the first look joins the room",
            OpKind::Read,
            |_, args| Request::Look(args.key),
        ),
        Operation::new(
            "who",
            "list the connected clients, each with its server",
            OpKind::Read,
            |_, _| Request::Who,
        ),
        Operation::new(
            "where",
            "make an id at the client's server",
            OpKind::Read,
            |_, _| Request::Where,
        ),
        Operation::new(
            "post",
            "append a post to a room",
            OpKind::Write,
            |_, args| Request::Post(args.key, args.value),
        ),
    ];
    const ROLES: &'static [&'static str] =
        &["balancer", "server", "master", "replica", "cache", "backup"];
    const BUGS: &'static [InjectedBug<Server>] = bugs::ALL;
    const REAL_BUGS: &'static [RealBug] = bugs::real::ALL;
    /// Release 0.1.0 had the first 6 invariants.
    const CONSEQUENCES: &'static [&'static str] = StickyInvariants::NAMES.split_at(6).1;
    const OPTION_DOCS: &'static str = include_str!("options.rs");
    const MESSAGE_DOCS: &'static [&'static str] = &[include_str!("message.rs")];
    const EVENT_DOCS: &'static [&'static str] = &[include_str!("events.rs")];
    const FORMER_NAMES: &'static [(&'static str, &'static str)] = &[
        // Messages.
        ("say", "submit"),
        ("ask", "query"),
        ("took", "notifications_ack"),
        ("beat", "heartbeat"),
        ("over", "session_expired"),
        ("done", "submit_ack"),
        ("letters", "notifications"),
        ("answer", "query_result"),
        ("beaten", "heartbeat_ack"),
        ("here", "probe_ack"),
        ("relay", "forward"),
        ("back", "forward_response"),
        ("alive", "server_status"),
        ("reign", "master_announce"),
        ("list", "list_connections"),
        ("listed", "connections"),
        ("left", "connections_closed"),
        ("has", "replica_position"),
        ("log", "log_entries"),
        ("whole", "full_state"),
        ("petition", "lease_request"),
        ("decided", "lease_result"),
        ("keep", "store_backup"),
        ("stored", "backup_stored"),
        ("newest", "get_backup"),
        ("kept", "backup"),
        ("charter", "lease_register"),
        // Events.
        ("session over", "session rejected"),
        ("lost", "acknowledged write lost"),
        ("gives up", "client timeout"),
        ("refuses", "stale connection"),
        ("repeated", "duplicate request"),
        ("tells again", "resends notification"),
        ("ends", "session expires"),
        ("differs", "connections mismatch"),
        ("reigns", "becomes master"),
        ("begins an era", "new timeline"),
        ("yields", "steps down"),
        ("joined", "replica in sync"),
        ("alone", "replica dropped"),
        ("vacant", "reports disk loss"),
        ("granted", "worker id granted"),
        ("no ids", "no worker id"),
        ("finds rot", "corrupt record"),
        ("finds itself wiped", "disk is empty"),
        // Invariants.
        (
            "what_stands_at_a_place_is_the_same_everywhere",
            "log_matching",
        ),
        (
            "a_master_begins_with_all_that_was_acknowledged",
            "master_completeness",
        ),
        ("a_connection_stays_at_its_server", "connections_are_sticky"),
        ("no_millisecond_is_granted_twice", "id_ranges_disjoint"),
        (
            "nobody_is_taken_for_gone_too_soon",
            "no_early_failure_detection",
        ),
        // Injected bugs.
        (
            "forgets_what_is_done_with_the_connection",
            "dedup_per_connection",
        ),
        (
            "puts_what_it_knows_into_the_cache",
            "updates_cache_on_write",
        ),
        (
            "deletes_before_it_is_posted",
            "invalidates_cache_before_write",
        ),
        ("honours_the_cookies_of_the_dead", "routes_to_dead_server"),
        ("never_misses_a_server", "never_detects_dead_servers"),
        ("counts_who_has_left", "ignores_disconnects"),
        ("takes_a_letter_for_read", "assumes_notification_read"),
        ("takes_a_no_for_a_yes", "ignores_lock_refusal"),
        ("grants_by_its_clock", "leases_ids_by_clock"),
        ("shows_who_asks_to_nobody", "presence_omits_caller"),
        ("misses_too_soon", "timeout_off_by_one"),
    ];
    const FORMER_OPTIONS: &'static [(&'static str, &'static str)] = &[
        ("client.longest", "client.resend_max"),
        ("client.roams", "client.changes_address"),
        ("database.strict", "database.synchronous_commit"),
        ("database.period", "database.replication_interval"),
        ("database.lag", "database.max_lag"),
        ("database.patience", "database.replica_timeout"),
        ("database.trust", "database.leader_lease"),
        ("database.lock", "database.lock_ttl"),
        ("ids.machines", "ids.worker_ids"),
        ("ids.grant", "ids.worker_id_lease"),
        ("rules.once", "rules.deduplicate"),
        ("rules.keep_letters", "rules.retain_notifications"),
        ("rules.remember_the_end", "rules.session_tombstones"),
        ("rules.complete", "rules.promote_complete_only"),
        ("rules.newest", "rules.restore_newest"),
        ("rules.never_back", "rules.monotonic_reads"),
        ("rules.audit", "rules.reconcile_connections"),
    ];
    const GENERATOR: GeneratorConfig = GeneratorConfig {
        nodes: &[
            "{ balancer = 1, server = 3, database = 2, cache = 1, backup = 3 }",
            "{ balancer = 1, server = 2, database = 2, cache = 1, backup = 3 }",
            "{ balancer = 2, server = 4, database = 2, cache = 2, backup = 3 }",
        ],
        options: &[
            &["heartbeat.every = \"1s\"\nheartbeat.answer = \"500ms\""],
            &["session_timeout = \"20s\"", "session_timeout = \"5s\""],
            &["", "routing = \"address\""],
            &["", "database.synchronous_commit = false"],
            &["", "cache.ttl = \"30s\""],
            &["", "", "client.changes_address = true"],
            &["", "", "database.compact = 20"],
            &["", SHORT_LEASES, SHORTER_LEASES],
            &["", "", IMPATIENT_MASTER],
            &["", "", "", RESTORES],
            &["", "", FEW_WORKER_IDS],
            // A post that has timed out is sent again together with the next one.
            &["", "", "", "", "", "client.give_up = \"4s\""],
        ],
        storm: SpanRange::new(Span::secs(20), Span::secs(180)),
        // The presence guarantee needs many clients.
        clients: 50,
        // Chance alone seldom strikes one database among ten servers.
        target: Some("master"),
        latencies: &[
            "\"1ms..5ms\"",
            "\"1ms..20ms\"",
            // Slow links only between servers: a waiting client begins no operation.
            "{ bimodal = { normal = \"1ms..5ms\", slow = \"200ms..600ms\", slow_probability = 0.02 } }\nclient_latency = \"1ms..5ms\"",
            "{ bimodal = { normal = \"1ms..5ms\", slow = \"200ms..500ms\", slow_probability = 0.1 } }\nclient_latency = \"1ms..5ms\"",
        ],
        rate: 4..=120,
        goals: &[
            (
                "a database takes over, and begins a timeline",
                &["steps down", "becomes master", "new timeline"],
            ),
            (
                "a client is notified again",
                &["server gone", "resends notification"],
            ),
            (
                "a repeated request is detected",
                &["disconnected", "connected", "duplicate request"],
            ),
            (
                "a backup replaces a lost disk",
                &["reports disk loss", "restores", "becomes master"],
            ),
            (
                "a client learns of lost writes, and connects again",
                &["acknowledged write lost", "disconnected", "connected"],
            ),
        ],
        ..GeneratorConfig::DEFAULT
    };
    /// A room or a snapshot is one message of any size, so values are small, queues long, and clients patient.
    const BANDWIDTH_LIMITS: &'static [BandwidthLimit] = &[
        BandwidthLimit {
            network: "1Mbit/s",
            short_queue: None,
            disk: "256KiB/s",
            value: "16B",
            options: &["client.give_up = \"30s\""],
        },
        BandwidthLimit {
            network: "50Mbit/s",
            short_queue: None,
            disk: "2MiB/s",
            value: "1KiB",
            options: &["client.give_up = \"30s\""],
        },
    ];
    const THEMES: &'static [Theme] = THEMES;
    const BENCH: BenchProfile = BenchProfile {
        sizes: &[
            ClusterSize::of(
                3,
                "{ balancer = 1, server = 3, database = 2, cache = 1, backup = 3 }",
                1,
            ),
            ClusterSize::of(
                5,
                "{ balancer = 1, server = 5, database = 2, cache = 1, backup = 3 }",
                1,
            ),
            ClusterSize::of(
                7,
                "{ balancer = 1, server = 7, database = 2, cache = 1, backup = 3 }",
                1,
            ),
        ],
        writes: "post = 1",
        mixed: "post = 1, peek = 9",
        master: "master",
        least: LowerBound {
            with_client: 2,
            among_servers: 5,
            flushes: 1,
            at_the_door: 4,
        },
        warm_up: 5,
        ..BenchProfile::DEFAULT
    };

    type Server = Server;
    type Client = Client;
    type Invariants = StickyInvariants;

    fn validate(options: &Options) -> Result<(), (&'static str, String)> {
        options.check()
    }

    fn promises(config: &Config<StickySession>) -> Vec<Guarantee<StickySession>> {
        guarantees::of(&config.options)
    }

    /// A database that has lost its disk gets everything from the other one. If that is not complete, only backups are left.
    fn fault_model(config: &Config<StickySession>) -> FaultModel {
        FaultModel {
            lost_servers: config.options.database.restore.into(),
            lying_flushes: false,
            drift_ppm: config.options.drift_ppm(),
            clocks_apart: None,
            queue_missed: Span::ZERO,
        }
    }

    /// A backup store does not rejoin without its disk, and a majority of fewer than 3 is all of them.
    fn needed_disks(config: &Config<StickySession>) -> Vec<NodeId> {
        let servers = config.servers.iter().copied();
        let stores: Vec<NodeId> = servers.filter(|id| id.letter() == BACKUP).collect();
        if stores.len() < 3 { stores } else { Vec::new() }
    }

    /// All load balancers, one application server, both databases and a majority of the backup stores are needed, but no cache.
    fn can_make_progress(
        config: &Config<StickySession>,
        _: &impl Cluster<StickySession>,
        core: &[NodeId],
    ) -> bool {
        let of =
            |servers: &[NodeId], letter| servers.iter().filter(|id| id.letter() == letter).count();
        of(core, BALANCER) == of(&config.servers, BALANCER)
            && of(core, SERVER) > 0
            && of(core, DATABASE) == 2
            && of(core, BACKUP) >= majority(of(&config.servers, BACKUP))
    }

    /// A database renews its lease only if the backup stores answer in time.
    fn answer_timeouts(config: &Config<StickySession>) -> Vec<AnswerTimeout> {
        vec![AnswerTimeout {
            option: Some("database.answer"),
            round_trip: config.options.database.answer,
            answers: 1,
        }]
    }

    /// Time until all clients are connected and served again, and dead clients are no longer listed.
    fn calm_budget(config: &Config<StickySession>) -> Span {
        let options = &config.options;
        // A new master grants the first worker ids after twice their lease.
        let longest_wait = options.client.give_up.max(options.ids.worker_id_lease) * 2;
        options.recovery() + options.presence_lag() + longest_wait
    }

    fn settled(cluster: &impl Cluster<StickySession>) -> Result<(), String> {
        convergence::check(cluster)
    }
}
