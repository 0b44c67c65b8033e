//! Ravel as a mode: operations, guarantees, fault model, convergence.

use netsplit::bench_profile::{ClusterSize, LowerBound};
use netsplit::generator::{BandwidthLimit, Theme};
use netsplit::injected_bug::InjectedBug;
use netsplit::kv::{self, Key, Value};
use netsplit::process::Config;
use netsplit::real_bug::RealBug;
use netsplit::recovery::majority;
use netsplit::{
    Action, AnswerTimeout, BenchProfile, Cluster, FaultModel, GeneratorConfig, Guarantee,
    Invariants, Mode, NodeClass, NodeId, OpKind, Operation, Span,
};
use raft::Raft;
use raft::shard_ownership::SHARDS;

use super::bugs;
use super::client::Client;
use super::convergence;
use super::invariants::RavelInvariants;
use super::message::concat;
use super::options::Options;
use super::request::{self, OperatorRequest, Request, Response};
pub use super::roles::{ADMIN, admins, replicas};
use super::server::Server;

/// Name of release 0.1.0, in the module `cluster`.
#[doc(hidden)]
pub use super::protocol::Ravel;

/// Upper bound for the time of one migration: nine messages and three flushes, one after another.
const MIGRATION_TIME: Span = Span::millis(200);

/// Themes of generated scenarios.
const THEMES: &[Theme] = &[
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

/// Names of earlier releases that are not Raft's.
const OWN_FORMER_NAMES: [(&str, &str); 28] = [
    // Messages.
    ("ask_admin", "client_request"),
    ("pass", "forward"),
    ("govern_admin", "operator_request"),
    ("governed_by_admin", "operator_response"),
    ("leads", "leader_announce"),
    ("seeks", "find_cluster"),
    ("enlist", "assign_cluster"),
    ("ended", "cluster_dissolved"),
    ("move", "migrate"),
    ("moved", "migrated"),
    ("news", "directory_updated"),
    // Events.
    ("decides", "changes directory"),
    ("enlists", "joins cluster"),
    ("leaves a cluster", "leaves cluster"),
    ("moves shares", "migrates shards"),
    ("stops waiting", "client timeout"),
    ("request timeout", "client timeout"),
    // Invariants.
    ("clusters_are_raft_groups", "clusters_satisfy_raft"),
    ("one_cluster_serves_a_share", "one_owner_per_shard"),
    ("what_moves_arrives_whole", "migration_is_complete"),
    ("nothing_is_left_behind", "no_data_of_foreign_shards"),
    // Injected bugs.
    ("hands_over_all_but_one", "handoff_without_one_key"),
    ("hands_over_no_sessions", "handoff_without_dedup"),
    ("hands_over_and_goes_on", "serves_after_handoff"),
    ("forgets_too_soon", "drops_shard_early"),
    ("never_forgets", "never_drops_shard"),
    ("shows_what_it_yielded", "reads_after_handoff"),
    ("founds_alone", "bootstraps_alone"),
];

const fn operations() -> [Operation<Ravel>; 8] {
    let [get, put, delete, cas] = kv::operations();
    let join = Operation::new(
        "join",
        "a replica joins the smallest cluster",
        OpKind::Admin,
        request::join,
    );
    let leave = Operation::new(
        "leave",
        "a replica leaves its cluster",
        OpKind::Admin,
        request::leave,
    );
    let found = Operation::new(
        "found",
        "replicas without a cluster create one",
        OpKind::Admin,
        |_, _| Request::Operator(OperatorRequest::Create),
    );
    let dissolve = Operation::new(
        "dissolve",
        "a random cluster moves its keys to others, and is removed",
        OpKind::Admin,
        request::dissolve,
    );
    [get, put, delete, cas, join, leave, found, dissolve]
}

impl Mode for Ravel {
    const NAME: &'static str = "ravel";
    const ABOUT: &'static str = "Ravel's key-value store: many Raft clusters, and admins that place the keys on them; linearizable, also while keys migrate";
    const SERVERS: &'static [NodeClass] = &[
        NodeClass {
            name: "admin",
            letter: ADMIN,
            number: 1..=7,
        },
        NodeClass {
            name: "replica",
            letter: 'n',
            number: 1..=raft::membership::MAX_NUMBER,
        },
    ];
    const READS_SYSTEM_CLOCK: bool = false;
    const OPERATIONS: &'static [Operation<Ravel>] = &operations();
    const ACTIONS: &'static [Action<Ravel>] = &[
        Action {
            operation: "join",
            class: 'n',
            takes_several: false,
            request: |_, servers| Request::Operator(OperatorRequest::Join(servers[0])),
        },
        Action {
            operation: "leave",
            class: 'n',
            takes_several: false,
            request: |_, servers| Request::Operator(OperatorRequest::Leave(servers[0])),
        },
    ];
    const COMPARES_FLUSHES: bool = true;
    const ROLES: &'static [&'static str] = &["leader", "follower", "candidate", "admin"];
    const QUEUES: &'static [&'static str] = &["reads"];
    const BUGS: &'static [InjectedBug<Server>] = bugs::ALL;
    const REAL_BUGS: &'static [RealBug] = bugs::real::ALL;
    const GENERATOR: GeneratorConfig = GeneratorConfig {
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
            &["", "max_concurrent_moves = 2"],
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
    const BANDWIDTH_LIMITS: &'static [BandwidthLimit] = &[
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
    const THEMES: &'static [Theme] = THEMES;
    const BENCH: BenchProfile = BenchProfile {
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
    /// Release 0.1.0 had the first 4 invariants.
    const CONSEQUENCES: &'static [&'static str] = RavelInvariants::NAMES.split_at(4).1;
    const OPTION_DOCS: &'static str = include_str!("options.rs");
    const MESSAGE_DOCS: &'static [&'static str] =
        &[raft::Raft::MESSAGE_DOCS[0], include_str!("message.rs")];
    const EVENT_DOCS: &'static [&'static str] =
        &[raft::Raft::EVENT_DOCS[0], include_str!("events.rs")];
    const FORMER_NAMES: &'static [(&'static str, &'static str)] =
        &concat::<_, { Raft::FORMER_NAMES.len() + OWN_FORMER_NAMES.len() }>(
            Raft::FORMER_NAMES,
            &OWN_FORMER_NAMES,
        );
    const FORMER_OPTIONS: &'static [(&'static str, &'static str)] = &[
        ("size", "replication_factor"),
        ("load", "max_load_percent"),
        ("moved", "max_concurrent_moves"),
        ("report", "leader_announce_interval"),
        ("watch", "reconcile_interval"),
        ("patience", "takeover_delay"),
        ("sealed_moves", "freeze_before_handoff"),
        ("snapshot", "snapshot_interval"),
        ("trail", "catch_up_entries"),
        ("give_up", "operation_timeout"),
    ];

    type Server = Server;
    type Client = Client;
    type Invariants = RavelInvariants;

    fn validate(options: &Options) -> Result<(), (&'static str, String)> {
        options.validate()
    }

    fn observed_value(request: &Request, response: &Response) -> Option<(Key, Option<Value>)> {
        request::observed_value(request, response)
    }

    fn promises(config: &Config<Ravel>) -> Vec<Guarantee<Ravel>> {
        let options = &config.options;
        let retry = options.retry.max.max(options.pause.max);
        let takeover = options.takeover_delay;
        // A request can wait for a reconciliation, and for the announcement of a leader.
        let admins_learn = options.leader_announce_interval + options.reconcile_interval;
        let within = (retry * 5).max(admins_learn * 2);
        let recovery = options.election.max * 10 + (takeover * 2).max(admins_learn * 4);
        vec![
            Guarantee::Linearizable(request::view),
            Guarantee::Durable(request::view),
            Guarantee::Available {
                view: request::view,
                within,
                is_operator_request: request::is_admin,
                per_operator_request: retry,
                recovery,
            },
            Guarantee::Available {
                view: request::admin_call,
                within: within + takeover,
                is_operator_request: request::is_admin,
                per_operator_request: retry,
                recovery,
            },
        ]
    }

    /// A server without its disk stops for good. The limit leaves a majority of the admins, and of every cluster.
    fn fault_model(config: &Config<Ravel>) -> FaultModel {
        FaultModel {
            lost_servers: minority(admins(config).len()).min(minority_of_cluster(config)) as u32,
            lying_flushes: false,
            drift_ppm: 500_000,
            clocks_apart: None,
            queue_missed: Span::ZERO,
        }
    }

    /// A majority of the admins, and enough replicas for a majority in every cluster, whatever its members are.
    fn can_make_progress(config: &Config<Ravel>, _: &impl Cluster<Ravel>, core: &[NodeId]) -> bool {
        let up_admins = core.iter().filter(|id| id.letter() == ADMIN).count();
        let down_replicas = replicas(config).len() - (core.len() - up_admins);
        up_admins >= majority(admins(config).len()) && down_replicas <= minority_of_cluster(config)
    }

    /// As in [`Raft`], for the replicas of a cluster; and for the admins.
    fn answer_timeouts(config: &Config<Ravel>) -> Vec<AnswerTimeout> {
        let (options, servers) = (&config.options, replicas(config).len());
        vec![
            AnswerTimeout {
                option: Some("election"),
                round_trip: options.raft(servers).losing_round_trip(),
                answers: majority(options.cluster_size(servers)) - 1,
                among: replicas(config).to_vec(),
            },
            AnswerTimeout::of_majority(
                "register_timeout",
                options.register_timeout,
                admins(config).iter().copied(),
            ),
        ]
    }

    /// Time for a cluster to recover, for admins to learn its leader, and for all migrations. Each stage of a migration may
    /// wait for a reconciliation.
    fn calm_budget(config: &Config<Ravel>) -> Span {
        let options = &config.options;
        let cluster =
            options.election.max * 10 + options.retry.max * 10 + options.operation_timeout;
        let admins_learn = (options.leader_announce_interval + options.reconcile_interval) * 20;
        let migrations = u32::from(SHARDS).div_ceil(options.max_concurrent_moves);
        let takeover = options.takeover_delay * admins(config).len() as u64;
        cluster + admins_learn + MIGRATION_TIME * u64::from(migrations) + takeover
    }

    fn backlog(cluster: &impl Cluster<Ravel>) -> u64 {
        convergence::backlog(cluster)
    }

    fn settled(cluster: &impl Cluster<Ravel>) -> Result<(), String> {
        convergence::check(cluster)
    }
}

/// Size of the largest minority.
fn minority(all: usize) -> usize {
    all - majority(all)
}

/// Number of replicas that any cluster can lose and keep a majority. No cluster is smaller than its initial size.
fn minority_of_cluster(config: &Config<Ravel>) -> usize {
    minority(config.options.cluster_size(replicas(config).len()))
}
