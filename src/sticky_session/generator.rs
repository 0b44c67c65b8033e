//! Parameters of generated scenarios and of benchmarks.

use netsplit::bench_profile::{ClusterSize, LowerBound};
use netsplit::generator::{BandwidthLimit, Theme};
use netsplit::{BenchProfile, GeneratorConfig, Span, SpanRange};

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
/// Caches whose rooms outlive most faults, so that only invalidations keep them fresh.
const REPEATED_INVALIDATIONS: &str = "cache.ttl = \"30s\"\ncache.repeat_invalidations = true";
/// Worker ids that often change hands.
const FEW_WORKER_IDS: &str = "ids.worker_ids = 4\nids.worker_id_lease = \"25s\"";

pub(super) const GENERATOR: GeneratorConfig = GeneratorConfig {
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
        &["", "", "cache.ttl = \"30s\"", REPEATED_INVALIDATIONS],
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
pub(super) const BANDWIDTH_LIMITS: &[BandwidthLimit] = &[
    BandwidthLimit {
        network: "1Mbit/s",
        short_queue: None,
        window: None,
        disk: "256KiB/s",
        value: "16B",
        options: &["client.give_up = \"30s\""],
    },
    BandwidthLimit {
        network: "50Mbit/s",
        short_queue: None,
        window: None,
        // A snapshot reaches 21 MB, and a backup store must write it well within the shortest lease.
        disk: "16MiB/s",
        value: "1KiB",
        options: &["client.give_up = \"30s\""],
    },
];

/// Themes of generated scenarios.
pub(super) const THEMES: &[Theme] = &[
    Theme {
        name: "smallest clusters",
        nodes: &[
            "{ balancer = 1, server = 1, database = 2, cache = 1, backup = 1 }",
            "{ balancer = 1, server = 2, database = 2, cache = 1, backup = 1 }",
            "{ balancer = 1, server = 1, database = 2, cache = 1, backup = 2 }",
        ],
        ..Theme::DEFAULT
    },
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

pub(super) const BENCH: BenchProfile = BenchProfile {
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
        at_the_door: 2,
    },
    // With values of 64 KiB the replica needs almost 8 s to get in sync.
    warm_up: 10,
    ..BenchProfile::DEFAULT
};
