//! Zone synchronisation as a system under test: operations, guarantees, fault model, generated scenarios and benchmarks.

use netsplit::generator::{BandwidthLimit, Theme};
use netsplit::injected_bug::InjectedBug;
use netsplit::process::Config;
use netsplit::real_bug::RealBug;
use netsplit::{
    BenchProfile, Cluster, Conditions, FaultModel, GeneratorConfig, Guarantee, Invariants, Mode,
    NodeClass, NodeId, OpKind, Operation, Span, SpanRange, View,
};

use super::bugs;
use super::client::Client;
use super::convergence::converged;
use super::invariants::ZoneSyncInvariants;
use super::module::Module;
use super::node::Node;
use super::options::{Discovery, Options};
use super::request::{self, Request};
use super::warnings;

/// Name of release 0.1.0, in the module `cluster`.
#[doc(hidden)]
pub use super::protocol::ZoneSync;

/// Themes of generated scenarios.
const THEMES: &[Theme] = &[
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

impl Mode for ZoneSync {
    const NAME: &'static str = "zone_sync";
    const ABOUT: &'static str = "NGINX Plus zone synchronisation of key-value pairs, sticky sessions and request limits, hardened: eventually consistent, the last write wins";
    const SERVERS: &'static [NodeClass] = &[NodeClass::alike(1..=1000)];
    const STREAMS: bool = true;
    const CLIENT_STREAMS: bool = false;
    const READS_SYSTEM_CLOCK: bool = false;
    // No message promises durability, and an opening that waited for a slow disk would use up `connect_timeout`.
    const HOLDS_EFFECTS: bool = false;
    const OPERATIONS: &'static [Operation<ZoneSync>] = &[
        Operation {
            name: "get",
            about: "read a pair",
            does: OpKind::Read,
            request: |_, args| Request::Get(args.key),
        },
        Operation {
            name: "find",
            about: "read a pair that was written somewhere, and repeat that while the node has no record of it",
            does: OpKind::Read,
            request: |_, args| Request::Find(args.key),
        },
        Operation {
            name: "put",
            about: "write a pair",
            does: OpKind::Write,
            request: |config, args| Request::Put(args.key, args.value, config.options.keyval.ttl),
        },
        Operation {
            name: "brief",
            about: "write a pair with a short TTL",
            does: OpKind::Write,
            request: |config, args| {
                Request::Put(args.key, args.value, config.options.keyval.short_ttl)
            },
        },
        Operation {
            name: "patch",
            about: "change a pair that exists",
            does: OpKind::Write,
            request: |config, args| Request::Patch(args.key, args.value, config.options.keyval.ttl),
        },
        Operation {
            name: "delete",
            about: "delete a pair",
            does: OpKind::Write,
            request: |_, args| Request::Delete(args.key),
        },
        Operation {
            name: "visit",
            about: "use a sticky session",
            does: OpKind::ReadWrite,
            request: |config, args| Request::Visit(args.key, args.value, config.options.sticky.ttl),
        },
        Operation {
            name: "call",
            about: "make a request under a limit",
            does: OpKind::Write,
            request: |_, args| Request::Call(args.key),
        },
    ];
    const QUEUES: &'static [&'static str] = &Module::ZONES;
    const BUGS: &'static [InjectedBug<Node>] = bugs::ALL;
    const REAL_BUGS: &'static [RealBug] = bugs::real::ALL;
    /// A node executes each copy of a request, and a copy that is late replaces what was written since. The requests of the real
    /// system arrive over connections, which deliver no copies.
    const EXCLUDED_FAULTS: &'static [&'static str] = &["late_duplicate"];
    const GENERATOR: GeneratorConfig = GeneratorConfig {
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
    const BANDWIDTH_LIMITS: &'static [BandwidthLimit] = &[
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
    const THEMES: &'static [Theme] = THEMES;
    const BENCH: BenchProfile = BenchProfile {
        writes: "put = 1",
        mixed: "put = 1, get = 9",
        batch: Some((
            "replication interval",
            &[
                "interval = \"100ms\"",
                "interval = \"1s\"",
                "interval = \"2s\"",
            ],
        )),
        warm_up: 5,
        ..BenchProfile::DEFAULT
    };

    /// Release 0.1.0 had the first 8 invariants.
    const CONSEQUENCES: &'static [&'static str] = ZoneSyncInvariants::NAMES.split_at(8).1;
    const OPTION_DOCS: &'static str = include_str!("options.rs");
    const MESSAGE_DOCS: &'static [&'static str] =
        &[include_str!("message.rs"), include_str!("frame.rs")];
    const EVENT_DOCS: &'static [&'static str] = &[include_str!("events.rs")];
    const FORMER_NAMES: &'static [(&'static str, &'static str)] = &[
        // Messages
        ("misses", "unreachable"),
        ("ask", "request"),
        ("answer", "response"),
        // Events
        ("loses", "disconnects"),
        ("stands still", "write timeout"),
        ("hears nothing", "read timeout"),
        ("tie", "equal stamps"),
        ("garbage", "undecodable frame"),
        ("loads", "state loaded"),
        ("forgets", "peer removed"),
        ("learns", "new session"),
        ("gives up", "client timeout"),
        // Invariants
        ("nothing_is_invented_inside", "records_have_a_writer"),
        ("nothing_is_taken_twice", "no_duplicate_merge"),
        ("the_dead_are_buried", "expired_records_removed"),
        ("a_zone_keeps_to_its_size", "capacity_respected"),
        // Injected bugs
        ("begins_lives_anew", "ttl_from_arrival"),
        ("tells_nobody", "never_replicates"),
        ("serves_the_dead", "serves_expired"),
        ("keeps_the_dead", "reinserts_expired"),
    ];
    const FORMER_OPTIONS: &'static [(&'static str, &'static str)] = &[
        ("life_from_stamp", "ttl_from_stamp"),
        ("own_pace", "per_peer_progress"),
        ("repair", "anti_entropy_interval"),
        ("roam", "new_node_per_request"),
        ("ask_again", "request_timeout"),
        ("give_up", "operation_timeout"),
        ("keyval.life", "keyval.ttl"),
        ("keyval.brief", "keyval.short_ttl"),
        ("keyval.skew", "keyval.tombstone_margin"),
        ("keyval.odd", "keyval.overrides"),
        ("sticky.life", "sticky.ttl"),
        ("sticky.odd", "sticky.overrides"),
        ("limit.life", "limit.ttl"),
        ("limit.shares", "limit.per_node_counters"),
        ("limit.odd", "limit.overrides"),
    ];

    type Server = Node;
    type Client = Client;
    type Invariants = ZoneSyncInvariants;

    fn validate(options: &Options) -> Result<(), (&'static str, String)> {
        options.check()
    }

    fn uses_dns(config: &Config<ZoneSync>) -> bool {
        config.options.discovery == Discovery::Names
    }

    /// Pairs and sessions have the same guarantees.
    ///
    /// Without a fault, a change reaches every node after one interval and one message. Between nodes without a connection
    /// it takes longer: other nodes relay it once the broken connection is detected and all records are compared.
    fn promises(config: &Config<ZoneSync>) -> Vec<Guarantee<ZoneSync>> {
        let Config { servers, options } = config;
        let lag = options.lag();
        let recovery = options.recovery();
        let hops = servers.len().max(2) as u64 - 1;
        let mut guarantees = Vec::new();
        for (view, overflows) in [
            (
                request::kv_calls as View<ZoneSync>,
                options.keyval.overflows,
            ),
            (request::session_calls, false),
        ] {
            let all = [
                Guarantee::Genuine(view),
                Guarantee::Monotonic(view),
                Guarantee::NewestWins {
                    view,
                    settles: recovery,
                },
                Guarantee::ReadYourWrites {
                    view,
                    direct: lag,
                    through: recovery + lag * hops + options.anti_entropy_interval * hops,
                    recovery,
                },
                Guarantee::Expires(view),
            ];
            let allows_missing_keys = |guarantee: &Guarantee<ZoneSync>| {
                matches!(guarantee, Guarantee::Genuine(_) | Guarantee::Expires(_))
            };
            let all = all.into_iter();
            guarantees.extend(all.filter(|it| !overflows || allows_missing_keys(it)));
        }
        guarantees.push(Guarantee::prompt(request::served_call, 4, 0, recovery));
        // Nodes with different versions of the module do not share the limit.
        if options.limit.overrides.share_all(options.limit.capacity) {
            guarantees.push(Guarantee::Limited {
                view: request::limit_calls,
                rate: options.limit.rate.into(),
                burst: options.limit.burst.into(),
                lag,
                recovery,
            });
            guarantees.push(Guarantee::NoNeedlessRefusals {
                view: request::limit_calls,
                rate: options.limit.rate.into(),
                burst: options.limit.burst.into(),
                lag,
                resend: options.request_timeout.min,
                startup: options.startup(),
                recovery,
            });
        }
        // A node without the zone, or with a smaller one, does not know all sessions.
        if options.sticky.overrides.share_all(options.sticky.capacity) {
            guarantees.push(Guarantee::SessionAffinity {
                view: request::session_calls,
                lag,
                startup: options.startup(),
                recovery,
            });
        }
        guarantees
    }

    /// No guarantee rests on the disk of a node: all records that were replicated survive on other nodes. In each interval a node
    /// compares its records with one peer.
    fn fault_model(config: &Config<ZoneSync>) -> FaultModel {
        let peers = config.servers.len().saturating_sub(1) as u64;
        FaultModel {
            lost_servers: config.servers.len() as u32,
            lying_flushes: true,
            drift_ppm: 500_000,
            clocks_apart: Some(config.options.keyval.tombstone_margin),
            queue_missed: config.options.anti_entropy_interval * peers,
        }
    }

    fn option_warnings(
        config: &Config<ZoneSync>,
        conditions: &Conditions,
    ) -> Vec<(&'static str, String)> {
        warnings::of_options(config, conditions)
    }

    /// Any single node serves requests.
    fn can_make_progress(
        _: &Config<ZoneSync>,
        _: &impl Cluster<ZoneSync>,
        core: &[NodeId],
    ) -> bool {
        !core.is_empty()
    }

    /// Time for all nodes to find each other and reconnect,
    /// for each to compare its records with all peers in turn, and for a client to repeat an operation that timed out.
    /// Comparisons may have to wait for a node whose clock is behind: it keeps a newer record with a short
    /// time to live for longer, and takes an older one only after that.
    fn calm_budget(config: &Config<ZoneSync>) -> Span {
        let options = &config.options;
        let comparisons = options.anti_entropy_interval * (config.servers.len() as u64 + 1).max(4);
        options.discovery_delay() + options.recovery() * 2 + comparisons + options.operation_timeout
    }

    fn settled(cluster: &impl Cluster<ZoneSync>) -> Result<(), String> {
        converged(cluster)
    }
}
