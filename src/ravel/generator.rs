//! Generated scenarios and benchmarks: limits, themes and the benchmark profile.

use netsplit::bench_profile::{ClusterSize, LowerBound};
use netsplit::generator::{BandwidthLimit, Theme};
use netsplit::{BenchProfile, GeneratorConfig};

pub(super) const GENERATOR: GeneratorConfig = GeneratorConfig {
    nodes: &[
        "{ admin = 1, replica = 6 }",
        "{ admin = 3, replica = 4 }",
        "{ admin = 3, replica = 6 }",
        "{ admin = 3, replica = 9 }",
        "{ admin = 5, replica = 6 }",
    ],
    options: &[
        &["", "clusters = 2"],
        &["", "", "replication_factor = 1"],
        &[
            "",
            "",
            "snapshot_interval = 300\ncatch_up_entries = 50",
            "snapshot_interval = 50\ncatch_up_entries = 10",
        ],
        // The short timeout lets leaders give way during a stall of their disk.
        &["", "max_concurrent_moves = 2\ndisk_timeout = \"600ms\""],
        &["", "", "batch_bytes = 512"],
        &["", "", "takeover_delay = \"100ms\""],
    ],
    goals: &[
        (
            "shards migrate while leaders change",
            &["migrates shards", "becomes leader", "migrates shards"],
        ),
        (
            "a cluster is created, and one dissolved",
            &["joins cluster", "changes directory", "leaves cluster"],
        ),
        (
            "a snapshot brings a replica back",
            &["sends a snapshot", "installs a snapshot"],
        ),
    ],
    ..GeneratorConfig::DEFAULT
};

pub(super) const BANDWIDTH_LIMITS: &[BandwidthLimit] = &[
    BandwidthLimit {
        network: "1Mbit/s",
        short_queue: Some("64KiB"),
        window: None,
        disk: "1MiB/s",
        value: "200B",
        options: &[
            "batch_bytes = 2048",
            "max_concurrent_moves = 16",
            "takeover_delay = \"2s\"",
            "register_timeout = \"500ms\"",
        ],
    },
    BandwidthLimit {
        network: "10Mbit/s",
        // The data of a migration is one message.
        short_queue: Some("512KiB"),
        window: None,
        disk: "20MiB/s",
        value: "8KiB",
        options: &["batch_bytes = 16384"],
    },
];

pub(super) const THEMES: &[Theme] = &[
    Theme {
        name: "smallest clusters",
        nodes: &[
            "{ admin = 1, replica = 1 }",
            "{ admin = 1, replica = 2 }",
            "{ admin = 2, replica = 3 }",
        ],
        options: &["replication_factor = 1"],
        ..Theme::DEFAULT
    },
    Theme {
        name: "shards migrate while leaders fail",
        options: &[
            "clusters = 2",
            "max_concurrent_moves = 2",
            "virtual_nodes = 3",
        ],
        operations: &[("put", 50), ("found", 4), ("dissolve", 4)],
        faults: &["crash", "power_loss", "partition", "pause", "slow_disk"],
        after: &["changes directory", "migrates shards", "becomes leader"],
        ..Theme::DEFAULT
    },
    Theme {
        name: "replicas change clusters, compact their logs and restart",
        options: &[
            "clusters = 2",
            "snapshot_interval = 50\ncatch_up_entries = 10",
        ],
        operations: &[
            ("put", 50),
            ("join", 3),
            ("leave", 3),
            ("found", 3),
            ("dissolve", 3),
        ],
        faults: &["crash", "power_loss", "crash_at", "stop", "rolling"],
        after: &[
            "joins cluster",
            "leaves cluster",
            "changes members",
            "takes a snapshot",
            "installs a snapshot",
        ],
        ..Theme::DEFAULT
    },
    Theme {
        name: "admins disagree on the directory",
        options: &["clusters = 2"],
        operations: &[
            ("put", 50),
            ("join", 3),
            ("leave", 3),
            ("found", 5),
            ("dissolve", 5),
        ],
        faults: &[
            "partition",
            "partition_one_way",
            "drop",
            "clog",
            "power_loss",
            "stall_disk",
        ],
        after: &["changes directory", "joins cluster", "leaves cluster"],
        ..Theme::DEFAULT
    },
    Theme {
        name: "clients repeat requests while their keys migrate",
        options: &["clusters = 2", "retry = \"100ms..200ms\""],
        operations: &[("put", 30), ("cas", 50), ("found", 3), ("dissolve", 3)],
        faults: &[
            "drop",
            "clog",
            "flaky_link",
            "slow_link",
            "partition_one_way",
        ],
        after: &["migrates shards", "changes directory"],
        ..Theme::DEFAULT
    },
];

pub(super) const BENCH: BenchProfile = BenchProfile {
    sizes: &[
        // Clients send their requests to admins.
        ClusterSize::of(3, "{ admin = 1, replica = 3 }", 1),
        ClusterSize::of(6, "{ admin = 2, replica = 6 }", 2),
        ClusterSize::of(9, "{ admin = 3, replica = 9 }", 3),
    ],
    writes: "put = 1",
    mixed: "put = 1, get = 9",
    master: "leader",
    least: LowerBound {
        with_client: 2,
        among_servers: 3,
        flushes: 1,
        at_the_door: 2,
    },
    warm_up: 5,
    ..BenchProfile::DEFAULT
};
