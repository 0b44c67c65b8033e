//! Generated scenarios and benchmarks: limits, themes and the benchmark profile.

use netsplit::bench_profile::{ClusterSize, LowerBound};
use netsplit::generator::{BandwidthLimit, Theme};
use netsplit::{BenchProfile, GeneratorConfig};

pub(super) const GENERATOR: GeneratorConfig = GeneratorConfig {
    options: &[
        &["", "initial_voters = 3"],
        &[
            "",
            "snapshot_interval = 200\ncatch_up_entries = 50",
            "snapshot_interval = 20\ncatch_up_entries = 5",
        ],
        &[
            "",
            "",
            "batch = 2\nheartbeats_past_flush = false",
            "batch_bytes = 512",
            "window = 1",
        ],
        // The short timeout lets leaders give way during a stall of their disk.
        &["", "follower_reads = true\ndisk_timeout = \"600ms\""],
        &["", "", "", "lease_reads = true"],
        &["", "", "joint_consensus = false"],
        &["", "", "", "session_ttl_entries = 500"],
        &["", "rejoin_wiped = true", "rejoin_wiped = true"],
        // Clients give up during elections.
        &["", "", "", "", "", "give_up = \"400ms\""],
    ],
    target: Some("leader"),
    // Some bugs need a second election before all servers have heard of the first.
    often: 64,
    goals: &[
        (
            "a cut-off leader's tail is truncated",
            &["lost its quorum", "becomes leader", "truncates"],
        ),
        (
            "a snapshot brings a server back",
            &[
                "takes a snapshot",
                "sends a snapshot",
                "installs a snapshot",
            ],
        ),
        (
            "a removed leader is followed by another",
            &[
                "changes members",
                "steps down after removal",
                "becomes leader",
            ],
        ),
        (
            "a new leader answers a retry",
            &["deposed", "becomes leader", "answers a retry"],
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
        options: &["batch_bytes = 2048"],
    },
    BandwidthLimit {
        network: "10Mbit/s",
        short_queue: Some("64KiB"),
        window: None,
        disk: "20MiB/s",
        value: "8KiB",
        options: &["batch_bytes = 16384"],
    },
];

/// Some bugs need two rare conditions at once. Each theme makes one such pair frequent, such as small snapshots with
/// membership changes.
pub(super) const THEMES: &[Theme] = &[
    Theme {
        name: "smallest clusters",
        nodes: &["1", "2", "2", "3"],
        options: &["initial_voters = 1", "follower_reads = true"],
        operations: &[("put", 50), ("members", 5)],
        after: &["becomes leader", "changes members"],
        ..Theme::DEFAULT
    },
    Theme {
        name: "members change while leaders do",
        options: &[
            "initial_voters = 3",
            "snapshot_interval = 20\ncatch_up_entries = 5",
        ],
        operations: &[("put", 30), ("members", 15), ("lead", 2)],
        faults: &["partition", "crash", "power_loss", "pause", "clog", "drop"],
        after: &[
            "changes members",
            "commits members",
            "steps down after removal",
            "becomes leader",
            "installs a snapshot",
        ],
        ..Theme::DEFAULT
    },
    Theme {
        name: "deposed leaders fall behind a snapshot",
        options: &[
            "snapshot_interval = 3\ncatch_up_entries = 0",
            "batch = 2",
            "window = 2",
        ],
        operations: &[("put", 80)],
        faults: &[
            "partition",
            "partition_one_way",
            "swizzle",
            "flaky_link",
            "crash",
            "pause",
        ],
        after: &[
            "becomes leader",
            "deposed",
            "truncates",
            "takes a snapshot",
            "sends a snapshot",
            "receives a snapshot",
            "installs a snapshot",
        ],
        ..Theme::DEFAULT
    },
    Theme {
        name: "followers restart within a snapshot",
        options: &[
            "snapshot_interval = 200\ncatch_up_entries = 0",
            "batch_bytes = 100",
            "window = 1",
        ],
        operations: &[("put", 80)],
        faults: &["crash", "power_loss", "partition"],
        after: &[
            "sends a snapshot",
            "receives a snapshot",
            "installs a snapshot",
            "becomes leader",
        ],
        ..Theme::DEFAULT
    },
    Theme {
        name: "power fails in elections",
        options: &[
            "pre_vote = false",
            "snapshot_interval = 10\ncatch_up_entries = 2",
        ],
        operations: &[("put", 50), ("lead", 5)],
        faults: &[
            "power_loss",
            "crash",
            "crash_at",
            "slow_disk",
            "stall_disk",
            "partition",
        ],
        // With it `heal = "core_one_way"`: `weakness/raft/deaf_server_without_pre_vote`.
        excluded_faults: &["partition_one_way"],
        after: &[
            "campaigns",
            "votes",
            "becomes leader",
            "loses the election",
            "takes a snapshot",
            "transfers leadership",
        ],
        ..Theme::DEFAULT
    },
    Theme {
        name: "reads meet a new leader",
        options: &["lease_reads = true", "follower_reads = true"],
        operations: &[("get", 80), ("put", 40), ("lead", 5)],
        faults: &[
            "partition",
            "partition_one_way",
            "pause",
            "crash",
            "clog",
            "slow_link",
            "drop_queue",
        ],
        after: &[
            "transfers leadership",
            "campaigns",
            "becomes leader",
            "lost its quorum",
            "deposed",
        ],
        ..Theme::DEFAULT
    },
    Theme {
        name: "servers lose their disks and come back",
        options: &[
            "rejoin_wiped = true",
            "snapshot_interval = 200\ncatch_up_entries = 50",
            "retry = \"20ms..60ms\"",
        ],
        operations: &[("put", 60), ("members", 2)],
        faults: &["wipe", "slow_link", "crash"],
        after: &[
            "becomes leader",
            "changes members",
            "commits members",
            "rejoins as a new member",
        ],
        ..Theme::DEFAULT
    },
    Theme {
        name: "retries come late",
        options: &[
            "session_ttl_entries = 20",
            "snapshot_interval = 20\ncatch_up_entries = 5",
        ],
        operations: &[("put", 50), ("cas", 50), ("get", 20)],
        faults: &[
            "drop",
            "flaky_link",
            "partition",
            "crash",
            "slow_link",
            "pause",
        ],
        after: &[
            "answers a retry",
            "becomes leader",
            "deposed",
            "installs a snapshot",
            "redirects",
        ],
        ..Theme::DEFAULT
    },
];

pub(super) const BENCH: BenchProfile = BenchProfile {
    sizes: &[
        ClusterSize::of(3, "", 1),
        ClusterSize::of(5, "", 1),
        ClusterSize::of(7, "", 1),
    ],
    writes: "put = 1",
    mixed: "put = 1, get = 9",
    batch: Some((
        "entries in a message",
        &["batch = 1", "batch = 16", "batch = 1024"],
    )),
    master: "leader",
    least: LowerBound {
        with_client: 2,
        among_servers: 2,
        flushes: 1,
        at_the_door: 2,
    },
    ..BenchProfile::DEFAULT
};
