//! Parameters of generated scenarios and of benchmarks.

use netsplit::bench_profile::ClusterSize;
use netsplit::generator::{BandwidthLimit, Theme};
use netsplit::{BenchProfile, GeneratorConfig, Span, SpanRange};

/// Short timeouts, so that servers are evicted and slots reassigned often. Renewing the lock takes two round trips, which is
/// two seconds over slow links: with a shorter lease a leader would lose the lock again and again.
const SHORT_TERMS: &str = "meta = { heartbeat = \"200ms\", lease = \"2s\", rebalance_interval = \"200ms\", elect = \"200ms\", lock_ttl = \"4s\", leader_lease = \"2s\", warm_up = \"3s\" }";

/// The same, with a lock that outlasts the lease of its leader by a moment only.
const TIGHT_TERMS: &str = "meta = { heartbeat = \"200ms\", lease = \"2s\", rebalance_interval = \"200ms\", elect = \"200ms\", lock_ttl = \"4s\", leader_lease = \"3900ms\", warm_up = \"3s\" }";

/// Changes reach subscribers within milliseconds, so that the next one comes while the last is still under way.
const SHORT_DELAYS: &str =
    "data.notify = \"10ms\"\nsession.debounce = \"10ms\"\nsession.push_delay = \"10ms\"";

/// Clients notice a lost connection within seconds, and go to another session server while responses of the former one are still
/// under way.
const SHORT_CONNECTIONS: &str = "client.ping = \"2s\"\nclient.misses = 1\nclient.retry = \"1ms\"\nsession.idle = \"6s\"\nsession.sweep = \"1s\"";

/// Clients soon give up a session server that is silent, and repeat requests, while the session server still counts them as
/// connected.
const IMPATIENT_CLIENTS: &str =
    "client.ping = \"2s\"\nclient.misses = 1\nclient.invoke = \"100ms\"";

/// Tombstones are removed while delayed batches can still arrive.
const SHORT_TOMBSTONES: &str = "data.tombstones = \"3s\"\ndata.lease_check = \"1s\"";

/// Comparisons take several requests and replies.
const SMALL_BATCHES: &str = "data.compare_batch = 7\ndata.reply_batch = 3";

/// Queues and messages with room for a few items.
const SMALL_QUEUES: &str = "session.write_queue = 5\nsession.retry_queue = 2\nsession.pushes = 40\ndata.notify_queue = 4\ndata.notify_batch = 2\nclient.batch = 2";

/// Version 5, with the two rules without which it shows older states.
const RING: &str =
    "generation = \"ring\"\nrules.repeat_newest_only = true\nrules.keep_newest_seen = true";

/// Version 5 with renewals every few seconds and leases of less than a minute.
const SHORT_RENEWALS: &str = "ring = { renew = \"10s\", first_renew_from = \"3s\", first_renew_to = \"6s\", silence = \"2s\", publish_retries = [\"1s\"], client_off_retries = [\"500ms\"], snapshot_retries = [\"1s\"], renew_retries = [\"1s\"], ttl = \"40s\", renew_enable = \"5s\", session_disconnect = \"6s\", client_off_delay = \"200ms\", sweep = \"20s\", clean_delay = \"10s\" }";

/// Numbers of slots. One scenario in twelve preserves instances for longer than all of its faults last, and checks that live ones stay
/// listed. Another one preserves them so briefly that they expire between faults.
const SLOTS: &[&str] = &[
    "slots = 8",
    "slots = 8",
    "slots = 8",
    "slots = 8",
    "slots = 8",
    "slots = 8\nself_preservation = \"8m\"\nlive_instances_stay_listed = true",
    "slots = 32",
    "slots = 32",
    "slots = 32",
    "slots = 32",
    "slots = 32",
    "slots = 32\nself_preservation = \"10s\"",
];

/// Parameters of generated scenarios.
pub(super) const GENERATOR: GeneratorConfig = GeneratorConfig {
    nodes: &[
        "{ session = 1, data = 3, meta = 3 }",
        "{ session = 2, data = 2, meta = 1 }",
        "{ session = 2, data = 2, meta = 3 }",
        "{ session = 2, data = 3, meta = 3 }",
        "{ session = 3, data = 4, meta = 3 }",
        "{ session = 4, data = 4, meta = 3 }",
    ],
    options: &[
        SLOTS,
        &[
            "",
            "data.follower_compare_interval = \"20s\"",
            "data.follower_compare_interval = \"5s\"",
        ],
        &["", "", "replicas = 1", "replicas = 3", "replicas = 3"],
        &["", "", SHORT_TERMS, TIGHT_TERMS],
        &["", "", "session.write_queue = 5"],
        &["", "", "session.batch = 5", SMALL_BATCHES],
        &["", SHORT_DELAYS],
    ],
    storm: SpanRange::new(Span::secs(40), Span::secs(150)),
    latencies: &[
        "\"100us..1ms\"",
        "\"1ms..5ms\"",
        "\"1ms..15ms\"",
        "{ bimodal = { normal = \"1ms..5ms\", slow = \"200ms..500ms\", slow_probability = 0.1 } }\nclient_latency = \"1ms..5ms\"",
    ],
    rate: 2..=60,
    clients: 50,
    goals: &[
        (
            "a data server is evicted, and another one leads its slots",
            &["evicts", "rebalances", "leads", "serves"],
        ),
        (
            "registrations of a dead session server expire",
            &["client off", "session lease expired"],
        ),
        (
            "another meta server becomes the leader",
            &[
                "becomes meta leader",
                "loses meta leadership",
                "becomes meta leader",
            ],
        ),
    ],
    ..GeneratorConfig::DEFAULT
};

/// Themes of generated scenarios.
pub(super) const THEMES: &[Theme] = &[
    Theme {
        name: "smallest clusters",
        nodes: &[
            "{ session = 1, data = 1, meta = 1 }",
            "{ session = 2, data = 1, meta = 1 }",
            "{ session = 1, data = 2, meta = 2 }",
        ],
        options: &[SHORT_TERMS, "slots = 1"],
        ..Theme::DEFAULT
    },
    Theme {
        name: "slots get new leaders",
        options: &[SHORT_TERMS, SMALL_BATCHES, "slots = 8"],
        operations: &[("publish", 20), ("withdraw", 10)],
        faults: &["crash", "power_loss", "pause", "stop", "partition", "drop"],
        after: &["leads", "serves", "drops a slot", "evicts"],
        ..Theme::DEFAULT
    },
    Theme {
        name: "meta leaders change",
        options: &[TIGHT_TERMS, "slots = 32", "replicas = 3"],
        faults: &[
            "crash",
            "power_loss",
            "pause",
            "partition",
            "partition_one_way",
            "clog",
        ],
        after: &[
            "becomes meta leader",
            "loses meta leadership",
            "rebalances",
            "evicts",
        ],
        ..Theme::DEFAULT
    },
    Theme {
        name: "clients move between session servers",
        options: &[SHORT_CONNECTIONS, SHORT_TERMS, SHORT_DELAYS],
        operations: &[("look", 20), ("publish", 20), ("withdraw", 20)],
        faults: &[
            "reset_streams",
            "stall_streams",
            "partition",
            "crash",
            "pause",
            "flaky_link",
        ],
        after: &["connects", "client off", "loses its connection", "conflict"],
        ..Theme::DEFAULT
    },
    Theme {
        name: "late messages and short tombstones",
        options: &[SHORT_TOMBSTONES, IMPATIENT_CLIENTS, "session.batch = 5"],
        operations: &[("look", 20), ("publish", 20), ("withdraw", 20)],
        // No clog: it can hold the batch of one session server until the tombstone from another has expired, a known limitation.
        faults: &["flaky_link", "partition", "reset_streams", "crash"],
        after: &["client off", "batch failed", "loses its connection"],
        ..Theme::DEFAULT
    },
    Theme {
        name: "changes are lost from queues",
        // `small_push_queue_starves_subscribers`
        keeps_bounds: false,
        options: &[
            SHORT_TERMS,
            SMALL_BATCHES,
            SMALL_QUEUES,
            "session.retries = 1",
        ],
        operations: &[("publish", 50), ("withdraw", 20)],
        faults: &["drop_queue", "drop", "clog", "flaky_link", "pause", "crash"],
        after: &[
            "batch failed",
            "write dropped",
            "write queue full",
            "repairs",
            "serves",
        ],
        ..Theme::DEFAULT
    },
    // A late duplicate would arrive after all faults are over, and undo a withdrawal: there are no tombstones.
    Theme {
        name: "version 5 loses writes",
        // `busy_connection_is_never_renewed`
        keeps_bounds: false,
        options: &[SHORT_RENEWALS, SHORT_TERMS],
        required_options: &[RING],
        operations: &[("look", 10), ("publish", 20), ("withdraw", 20)],
        faults: &[
            "partition",
            "partition_one_way",
            "drop",
            "clog",
            "flaky_link",
            "reset_streams",
            "stall_streams",
            "pause",
        ],
        excluded_faults: &["late_duplicate"],
        after: &[
            "connects",
            "client off",
            "v5 write dropped",
            "renewal differs",
            "session disconnected",
        ],
        ..Theme::DEFAULT
    },
    Theme {
        name: "owners of version 5 change",
        // `busy_connection_is_never_renewed`
        keeps_bounds: false,
        options: &[SHORT_RENEWALS, SHORT_TERMS],
        required_options: &[RING],
        operations: &[("look", 10), ("publish", 20), ("withdraw", 20)],
        faults: &[
            "crash",
            "power_loss",
            "rolling",
            "pause",
            "partition",
            "drop",
        ],
        excluded_faults: &["late_duplicate"],
        after: &[
            "evicts",
            "serves writes",
            "drops a service",
            "renewal differs",
        ],
        ..Theme::DEFAULT
    },
];

/// Only version 6 waits for slow replies.
pub(super) const BANDWIDTH_LIMITS: &[BandwidthLimit] = &[
    BandwidthLimit {
        network: "1Mbit/s",
        short_queue: Some("64KiB"),
        window: None,
        disk: "256KiB/s",
        value: "1KiB",
        options: &["generation = \"slots\"", "client.invoke = \"3s\""],
    },
    BandwidthLimit {
        network: "10Mbit/s",
        // A push is one message with the values of all publishers: `full_queue_drops_every_push`.
        short_queue: Some("512KiB"),
        window: None,
        disk: "2MiB/s",
        value: "8KiB",
        options: &["generation = \"slots\"", "client.invoke = \"3s\""],
    },
];

pub(super) const BENCH: BenchProfile = BenchProfile {
    sizes: &[
        ClusterSize::of(3, "{ session = 3, data = 3, meta = 3 }", 3),
        ClusterSize::of(5, "{ session = 5, data = 5, meta = 3 }", 5),
        ClusterSize::of(7, "{ session = 7, data = 7, meta = 3 }", 7),
    ],
    // Short timeouts, so that the first slot table is published early.
    options: "meta = { heartbeat = \"200ms\", lease = \"2s\", rebalance_interval = \"200ms\", elect = \"200ms\", lock_ttl = \"2s\", leader_lease = \"1s\", warm_up = \"3s\" }",
    writes: "publish = 1",
    mixed: "publish = 1, look = 9",
    batch: Some((
        "writes in a message",
        &[
            "session.batch = 1",
            "session.batch = 10",
            "session.batch = 100",
        ],
    )),
    master: "data",
    warm_up: 10,
    ..BenchProfile::DEFAULT
};
