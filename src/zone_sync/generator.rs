//! Parameters of generated scenarios and of benchmarks.

use netsplit::generator::{BandwidthLimit, Theme};
use netsplit::{BenchProfile, GeneratorConfig, Span, SpanRange};

/// Latencies, some of them with a stream window that a burst of changes uses up.
const LATENCIES: &[&str] = &[
    "\"100us..1ms\"",
    "\"1ms..5ms\"",
    "\"1ms..5ms\"",
    "\"1ms..5ms\"\nwindow = \"1KiB\"",
    "\"1ms..15ms\"",
    "\"1ms..15ms\"\nwindow = \"4KiB\"",
    "\"5ms..20ms\"",
    "{ bimodal = { normal = \"1ms..5ms\", slow = \"30ms..60ms\", slow_probability = 0.05 } }",
];

pub(super) const GENERATOR: GeneratorConfig = GeneratorConfig {
    nodes: &["2", "3", "3", "4", "5", "6", "7"],
    latencies: LATENCIES,
    options: &[
        &["", "", "discovery = \"names\"\nvalid = \"5s\""],
        &["", "", "new_node_per_request = true"],
        // Short timeouts tighten the bounds of the guarantees: nothing is checked for as long as a recovery takes.
        &[
            "",
            "interval = \"500ms\"\ntimeout = \"2s\"\nconnect_timeout = \"1s\"\nretry = \"200ms\"",
            "interval = \"200ms\"\ntimeout = \"1s\"\nconnect_timeout = \"1s\"\nretry = \"200ms\"",
            "interval = \"100ms\"\ntimeout = \"1s\"\nconnect_timeout = \"500ms\"\nretry = \"100ms\"",
        ],
        &["", "buffers = 2\nbuffer_size = 512", "buffer_size = 8192"],
        &[
            "",
            "keyval.short_ttl = \"4s\"",
            "keyval.state = false",
            "keyval.state = false",
            "keyval.overflows = true\nkeyval.capacity = 10",
        ],
        &["", "", "sticky.ttl = \"6s\""],
        &["", "limit.rate = 5\nlimit.burst = 10", "limit.rate = 2"],
        &[
            "",
            "",
            "",
            "limit.overrides = { on = [\"n1\"], version = true }",
        ],
        &["", "", "anti_entropy_interval = \"3s\""],
        &["", "operation_timeout = \"3s\""],
    ],
    storm: SpanRange::new(Span::secs(10), Span::secs(60)),
    rate: 5..=150,
    // Sessions are many, and most of them are used rarely.
    keys: &[1, 2, 10, 40, 300, 1500, 1500],
    // A record that is larger than a buffer is never replicated.
    values: &["2B", "16B", "16B", "100B"],
    goals: &[
        (
            "nodes reconnect and converge",
            &[
                "disconnects",
                "connects",
                "sent a snapshot",
                "ignores older",
            ],
        ),
        (
            "records are relayed around a broken connection",
            &["read timeout", "relays"],
        ),
    ],
    ..GeneratorConfig::DEFAULT
};

/// A window takes about half of the time that [`Options::lag`] allows for the network.
pub(super) const BANDWIDTH_LIMITS: &[BandwidthLimit] = &[
    BandwidthLimit {
        network: "256kbit/s",
        short_queue: Some("64KiB"),
        window: Some("8KiB"),
        disk: "256KiB/s",
        value: "100B",
        options: &["timeout = \"5s\"", "connect_timeout = \"5s\""],
    },
    BandwidthLimit {
        network: "1Mbit/s",
        short_queue: Some("64KiB"),
        window: Some("32KiB"),
        disk: "256KiB/s",
        value: "100B",
        options: &[],
    },
];

/// Themes of generated scenarios.
pub(super) const THEMES: &[Theme] = &[
    // More changes than frames hold, and no fault that breaks connections: a new one begins with a comparison of all records,
    // which repairs what was not sent.
    Theme {
        name: "changes in small frames",
        options: &[
            "new_node_per_request = true",
            "buffer_size = 256",
            "buffers = 2",
        ],
        operations: &[("put", 80), ("visit", 50), ("get", 50)],
        faults: &["slow_link", "pause", "slow_cpu", "slow_disk", "step_clock"],
        after: &["connects", "sent a snapshot", "ignores older"],
        ..Theme::DEFAULT
    },
    Theme {
        name: "restarts of a busy mesh",
        options: &[
            "new_node_per_request = true",
            "limit.rate = 5",
            "limit.burst = 5",
        ],
        operations: &[("visit", 80), ("call", 80)],
        faults: &["crash", "stop", "rolling", "power_loss"],
        after: &[
            "connects",
            "sent a snapshot",
            "new session",
            "declines session",
            "sessions complete",
        ],
        ..Theme::DEFAULT
    },
    // What a node has accepted leaves it before it stops, however slow its disk and its streams are.
    Theme {
        name: "graceful stops",
        options: &["new_node_per_request = true", "keyval.state = true"],
        operations: &[("put", 80), ("visit", 50), ("get", 50)],
        faults: &["stop", "rolling", "slow_disk", "stall_disk"],
        after: &["connects", "sent a snapshot", "new session", "expires"],
        ..Theme::DEFAULT
    },
    Theme {
        name: "state files",
        options: &["keyval.state = true", "keyval.short_ttl = \"3s\""],
        operations: &[("put", 50), ("delete", 50), ("brief", 50), ("patch", 50)],
        faults: &[
            "crash",
            "power_loss",
            "corrupt_disk",
            "stop",
            "step_clock",
            "stall_disk",
            "failed_fsync",
        ],
        after: &[
            "state loaded",
            "state rewritten",
            "expires",
            "quits",
            "sent a snapshot",
        ],
        ..Theme::DEFAULT
    },
    Theme {
        name: "lists of nodes",
        options: &["discovery = \"names\"", "valid = \"2s\""],
        faults: &["dns_remove", "dns_fault", "crash", "stop"],
        after: &["discovers", "peer removed", "connects", "disconnects"],
        ..Theme::DEFAULT
    },
    Theme {
        name: "partial connections",
        options: &["relay = true", "buffer_size = 512"],
        operations: &[("put", 50), ("delete", 20), ("get", 50)],
        faults: &[
            "partition",
            "partition_one_way",
            "reset_streams",
            "stall_streams",
            "crash",
        ],
        after: &[
            "read timeout",
            "write timeout",
            "relays",
            "connects",
            "sent a snapshot",
        ],
        ..Theme::DEFAULT
    },
];

pub(super) const BENCH: BenchProfile = BenchProfile {
    writes: "put = 1",
    mixed: "put = 1, get = 9",
    batch: Some((
        "replication interval",
        &[
            "interval = \"100ms\"",
            "interval = \"300ms\"",
            "interval = \"1s\"",
        ],
    )),
    warm_up: 5,
    ..BenchProfile::DEFAULT
};
