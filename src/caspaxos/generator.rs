//! Generated scenarios and benchmarks: limits, themes and the benchmark profile.

use netsplit::bench_profile::LowerBound;
use netsplit::generator::{BandwidthLimit, Theme};
use netsplit::{BenchProfile, GeneratorConfig};

pub(super) const GENERATOR: GeneratorConfig = GeneratorConfig {
    options: &[&[
        "",
        "",
        "initial_acceptors = 3",
        "initial_acceptors = 3",
        "initial_acceptors = 2",
        "initial_acceptors = 1",
        "compact_after = 20",
        "compact_after = 20\ninitial_acceptors = 3",
    ]],
    // Responses to their earlier incarnations are late.
    clients: 20,
    goals: &[
        (
            "a server completes another's proposal",
            &["preempted", "completes another's proposal"],
        ),
        (
            "a resent proposal is decided already",
            &["resends request", "already decided"],
        ),
        (
            "a server completes another's change of the acceptors",
            &[
                "adopts configuration",
                "completes another's change",
                "copies keys",
            ],
        ),
    ],
    ..GeneratorConfig::DEFAULT
};

pub(super) const BANDWIDTH_LIMITS: &[BandwidthLimit] = &[
    BandwidthLimit {
        network: "1Mbit/s",
        short_queue: Some("64KiB"),
        window: None,
        disk: "256KiB/s",
        value: "200B",
        options: &[],
    },
    BandwidthLimit {
        network: "30Mbit/s",
        short_queue: Some("64KiB"),
        window: None,
        disk: "10MiB/s",
        value: "8KiB",
        options: &[],
    },
];

pub(super) const THEMES: &[Theme] = &[
    Theme {
        name: "smallest clusters",
        nodes: &["1", "2", "2"],
        ..Theme::DEFAULT
    },
    Theme {
        name: "repeated messages and slow disks",
        options: &[],
        operations: &[("put", 50), ("get", 20)],
        faults: &[
            "slow_disk",
            "stall_disk",
            "flaky_link",
            "power_loss",
            "drop",
        ],
        after: &["resends request", "preempted"],
        ..Theme::DEFAULT
    },
    Theme {
        name: "competing proposers crash",
        options: &["retry = \"20ms..60ms\""],
        operations: &[("put", 50), ("get", 20), ("cas", 20)],
        faults: &["crash", "power_loss", "crash_at", "stop", "partition"],
        after: &["preempted", "completes another's proposal"],
        ..Theme::DEFAULT
    },
    Theme {
        name: "clients ask several servers for one change",
        options: &["retry = \"20ms..60ms\""],
        operations: &[("put", 20), ("delete", 50), ("cas", 80)],
        faults: &["drop", "clog", "slow_link", "pause", "partition_one_way"],
        after: &[
            "already decided",
            "completes another's proposal",
            "preempted",
        ],
        ..Theme::DEFAULT
    },
    Theme {
        name: "acceptors change while proposers crash",
        options: &["initial_acceptors = 3"],
        operations: &[("put", 50), ("get", 20), ("acceptors", 10)],
        faults: &["crash", "power_loss", "partition", "pause", "clog", "drop"],
        after: &[
            "adopts configuration",
            "copies keys",
            "completes another's change",
            "rejects older configuration",
        ],
        ..Theme::DEFAULT
    },
];

pub(super) const BENCH: BenchProfile = BenchProfile {
    writes: "put = 1",
    mixed: "put = 1, get = 9",
    least: LowerBound {
        with_client: 2,
        among_servers: 4,
        flushes: 2,
        at_the_door: 2,
    },
    ..BenchProfile::DEFAULT
};
