//! Parameters of generated scenarios and of benchmarks.

use netsplit::bench_profile::{ClusterSize, LowerBound};
use netsplit::generator::{BandwidthLimit, Theme};
use netsplit::{BenchProfile, GeneratorConfig, Span, SpanRange};

pub(super) const GENERATOR: GeneratorConfig = GeneratorConfig {
    nodes: &[
        "{ managing = 3, controllers = 3 }",
        "{ managing = 4, controllers = 3 }",
        "{ managing = 4, controllers = 3 }",
        "{ managing = 6, controllers = 3 }",
        "{ managing = 5, controllers = 5 }",
        "{ managing = 5, controllers = 6 }",
    ],
    options: &[
        &["", "", "", "confirmations = 1"],
        // Shorter than the defaults, so that failures are detected before the fault phase is over.
        &[
            "heartbeat = \"200ms\"\nlease = \"1s\"\nlease_margin = \"100ms\"\nfailure_timeout = \"2s\"\n\
             reported_failure_timeout = \"500ms\"\ntakeover = \"500ms..1s\"\nresend_max = \"1s\"\n\
             request_timeout = \"500ms..700ms\"\nwatch = \"1s\"\noperation_timeout = \"10s\"",
            // A failure is detected long before the lease expires.
            "heartbeat = \"200ms\"\nlease = \"4s\"\nlease_margin = \"100ms\"\nfailure_timeout = \"1s\"\n\
             reported_failure_timeout = \"500ms\"\ntakeover = \"500ms..1s\"\nresend_max = \"1s\"\n\
             request_timeout = \"500ms..700ms\"\nwatch = \"1s\"\noperation_timeout = \"10s\"",
        ],
        &["", "", "backups = 2", "backups = 3"],
        &["", "", "groups = 2"],
        &["", "", "failsafe = true", "locations = 2"],
        &["", "", "compact_after = 10", "batch = 2\nwindow = 1"],
        &["", "copy_batch = 4", "copy_batch = 4\nadmin_targets = [3]"],
    ],
    storm: SpanRange::new(Span::secs(10), Span::secs(40)),
    target: Some("primary"),
    rate: 10..=120,
    goals: &[
        (
            "another node becomes the primary",
            &["suspects", "starts failover", "promotes", "serves"],
        ),
        (
            "an old primary returns and rolls back",
            &["serves", "refuses old primary", "rolls back"],
        ),
        (
            "a backup is added by a state transfer",
            &["state transfer", "becomes active"],
        ),
        (
            "a new primary responds to a retry",
            &["promotes", "serves", "answers a retry"],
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
        value: "1KiB",
        options: &[],
    },
    BandwidthLimit {
        network: "10Mbit/s",
        short_queue: Some("64KiB"),
        window: None,
        disk: "2MiB/s",
        value: "8KiB",
        options: &[],
    },
];

/// Themes of generated scenarios.
///
/// Most events that faults wait for follow another fault. Reads that are too new for their backup occur without one, so that some
/// fault is the first.
pub(super) const THEMES: &[Theme] = &[
    Theme {
        name: "smallest clusters",
        nodes: &[
            "{ managing = 1, controllers = 1 }",
            "{ managing = 2, controllers = 1 }",
            "{ managing = 2, controllers = 3 }",
            "{ managing = 3, controllers = 2 }",
        ],
        ..Theme::DEFAULT
    },
    // A primary is cut off with updates that are never accepted, and the next one crashes. So logs differ, and the newest
    // epoch decides.
    Theme {
        name: "successive failovers",
        options: &[
            "heartbeat = \"100ms\"\nlease = \"500ms\"\nfailure_timeout = \"600ms\"",
            "reported_failure_timeout = \"450ms\"\ntakeover = \"200ms..400ms\"\nbackups = 3",
        ],
        operations: &[("put", 80), ("cas", 20), ("near", 20)],
        faults: &["partition", "crash"],
        after: &["becomes primary", "serves", "promotes", "read too new"],
        ..Theme::DEFAULT
    },
    // A controller fails in the middle of a failover, or hears late what nodes said before it. The new primary may be in another
    // location.
    Theme {
        name: "interrupted failovers",
        options: &[
            "locations = 2\nbackups = 3\nconfirmations = 1",
            "heartbeat = \"100ms\"\nlease = \"500ms\"\nfailure_timeout = \"600ms\"",
        ],
        operations: &[("put", 80), ("get", 40), ("near", 20)],
        faults: &["crash", "power_loss", "flaky_link", "clog"],
        after: &[
            "steps down",
            "starts failover",
            "promotes",
            "becomes primary",
            "read too new",
        ],
        ..Theme::DEFAULT
    },
    // Backups come and go while nodes fail, so quorums of old and new members meet.
    Theme {
        name: "membership changes",
        options: &["copy_batch = 4", "backups = 2"],
        required_options: &["admin_targets = [2, 3]"],
        operations: &[("register", 40), ("remove", 40), ("put", 80), ("touch", 20)],
        faults: &["crash", "partition", "wipe"],
        after: &[
            "state transfer",
            "replays log",
            "becomes active",
            "counts acks of",
            "removes backup",
            "becomes primary",
        ],
        ..Theme::DEFAULT
    },
    // Disks lose what they had while others are promoted.
    Theme {
        name: "lost disks",
        options: &["copy_batch = 1\nresources = 60"],
        operations: &[("put", 80), ("touch", 40), ("cas", 20), ("near", 20)],
        faults: &["wipe", "corrupt_disk", "power_loss", "crash"],
        after: &[
            "promises",
            "becomes primary",
            "becomes active",
            "state transfer",
            "rolls back",
            "read too new",
        ],
        ..Theme::DEFAULT
    },
    // A primary fails while it copies its resources to a new backup, or to one that has lost its disk.
    Theme {
        name: "interrupted state transfers",
        options: &["copy_batch = 1\nresources = 60", "backups = 3"],
        required_options: &["admin_targets = [3]"],
        operations: &[("register", 10), ("remove", 10), ("put", 80), ("touch", 20)],
        faults: &["wipe", "crash"],
        after: &["state transfer", "state transfer", "disk is empty"],
        ..Theme::DEFAULT
    },
    // An old primary is alive and has clients, while another one is promoted.
    Theme {
        name: "leases",
        options: &[],
        operations: &[("get", 80), ("put", 60), ("near", 20)],
        faults: &["partition", "partition_one_way", "pause", "slow_link"],
        after: &[
            "suspects",
            "starts failover",
            "promotes",
            "becomes primary",
            "serves",
            "read too new",
        ],
        ..Theme::DEFAULT
    },
    // Clients send again, and late messages arrive behind newer ones.
    Theme {
        name: "retries",
        options: &["request_timeout = \"200ms..300ms\""],
        operations: &[("touch", 60), ("cas", 60), ("put", 40), ("delete", 20)],
        faults: &["drop", "flaky_link", "crash", "slow_link"],
        after: &["answers a retry", "reports primary", "redirects", "serves"],
        ..Theme::DEFAULT
    },
];

pub(super) const BENCH: BenchProfile = BenchProfile {
    sizes: &[
        ClusterSize::of(3, "{ managing = 3, controllers = 3 }", 1),
        ClusterSize::of(5, "{ managing = 5, controllers = 3 }", 1),
        ClusterSize::of(7, "{ managing = 7, controllers = 3 }", 1),
    ],
    writes: "put = 1",
    mixed: "put = 1, get = 9",
    batch: Some((
        "updates in a message",
        &["batch = 1", "batch = 16", "batch = 1024"],
    )),
    master: "primary",
    least: LowerBound {
        with_client: 2,
        among_servers: 2,
        flushes: 1,
        at_the_door: 2,
    },
    warm_up: 5,
    ..BenchProfile::DEFAULT
};
