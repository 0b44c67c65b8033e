//! Raft as a system under test: operations, guarantees, fault model, and what the generator and the benchmarks need.

use netsplit::bench_profile::{ClusterSize, LowerBound};
use netsplit::generator::{BandwidthLimit, Theme};
use netsplit::injected_bug::InjectedBug;
use netsplit::kv::{self, Key, Value};
use netsplit::process::Config;
use netsplit::real_bug::RealBug;
use netsplit::recovery::majority;
use netsplit::{
    Action, AnswerTimeout, BenchProfile, Cluster, FaultModel, GeneratorConfig, Guarantee, Mode,
    NodeClass, NodeId, OpKind, Operation, Span,
};

use super::bugs;
use super::client::Client;
use super::convergence;
use super::invariants::ServerInvariants;
use super::liveness;
use super::membership::MAX_VOTERS;
use super::options::Options;
pub use super::options::{initial_voters, least_voters};
use super::request::{self, Request, Response, some_leader, some_voters};
use super::server::Server;

/// Name of release 0.1.0, in the module `cluster`.
#[doc(hidden)]
pub use super::protocol::Raft;

const fn operations() -> [Operation<Raft>; 6] {
    let [get, put, delete, cas] = kv::operations();
    let members = Operation::new("members", "change the voters", OpKind::Admin, some_voters);
    let lead = Operation::new("lead", "transfer leadership", OpKind::Admin, some_leader);
    [get, put, delete, cas, members, lead]
}

impl Mode for Raft {
    const NAME: &'static str = "raft";
    const ABOUT: &'static str = "Raft replica group with a key-value store; linearizable";
    const SERVERS: &'static [NodeClass] = &[NodeClass::alike(1..=MAX_VOTERS as u32)];
    const READS_SYSTEM_CLOCK: bool = false;
    const OPERATIONS: &'static [Operation<Raft>] = &operations();
    const ACTIONS: &'static [Action<Raft>] = &[
        Action {
            operation: "members",
            class: 'n',
            takes_several: true,
            request: |_, servers| request::members(servers),
        },
        Action {
            operation: "lead",
            class: 'n',
            takes_several: false,
            request: |_, servers| request::lead(servers[0]),
        },
    ];
    const COMPARES_FLUSHES: bool = true;
    const ROLES: &'static [&'static str] = &["leader", "follower", "candidate"];
    const QUEUES: &'static [&'static str] = &["reads"];
    const BUGS: &'static [InjectedBug<Server>] = bugs::ALL;
    const REAL_BUGS: &'static [RealBug] = bugs::real::ALL;
    const GENERATOR: GeneratorConfig = GeneratorConfig {
        options: &[
            &["", "initial_voters = 3"],
            &[
                "",
                "snapshot_interval = 200\ncatch_up_entries = 50",
                "snapshot_interval = 20\ncatch_up_entries = 5",
            ],
            &["", "", "batch = 2", "batch_bytes = 512", "window = 1"],
            &["", "follower_reads = true"],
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
    const BANDWIDTH_LIMITS: &'static [BandwidthLimit] = &[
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
    const THEMES: &'static [Theme] = THEMES;
    const BENCH: BenchProfile = BenchProfile {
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
    /// All but the first 12 invariants are new since release 0.1.0, or stricter.
    const CONSEQUENCES: &'static [&'static str] =
        <ServerInvariants as netsplit::Invariants<Raft>>::NAMES
            .split_at(12)
            .1;
    const OPTION_DOCS: &'static str = include_str!("options.rs");
    const MESSAGE_DOCS: &'static [&'static str] = &[include_str!("message.rs")];
    const EVENT_DOCS: &'static [&'static str] = &[include_str!("events.rs")];
    const FORMER_NAMES: &'static [(&'static str, &'static str)] = FORMER_NAMES;
    const FORMER_OPTIONS: &'static [(&'static str, &'static str)] = &[
        ("founders", "initial_voters"),
        ("backlog", "max_uncommitted_bytes"),
        ("reads", "max_pending_reads"),
        ("joint", "joint_consensus"),
        ("own_term_first", "conf_change_after_own_commit"),
        ("snapshot", "snapshot_interval"),
        ("trail", "catch_up_entries"),
        ("sessions", "session_ttl_entries"),
    ];

    type Server = Server;
    type Client = Client;
    type Invariants = ServerInvariants;

    fn validate(options: &Options) -> Result<(), (&'static str, String)> {
        options.validate()
    }

    fn observed_value(request: &Request, response: &Response) -> Option<(Key, Option<Value>)> {
        request::observed_value(request, response)
    }

    /// A client whose operator's request times out can lose a short session meanwhile, and its next request is refused.
    fn promises(config: &Config<Raft>) -> Vec<Guarantee<Raft>> {
        let mut promises = vec![
            Guarantee::Linearizable(request::view),
            Guarantee::Durable(request::view),
        ];
        let options = &config.options;
        let timeout = options.retry.max.max(options.election.max);
        let patience = timeout.max(options.redirect.max);
        // A client that gives up before its retries can fail by a lost packet.
        if options.session_ttl_entries >= ENTRIES_WITHIN_TIMEOUT
            && options.give_up >= options.retry.max * 5
        {
            // With small messages a follower needs as long as the log is long until it has caught up.
            let has_large_messages = options.window > 1
                && options.batch >= 16
                && options.batch_bytes.min(options.window_bytes) >= 64 << 10;
            let recovery = options.election.max * if has_large_messages { 10 } else { 40 };
            let within = patience * 5;
            let available = |view, per_operator_request| Guarantee::Available {
                view,
                within,
                is_operator_request: request::is_admin,
                per_operator_request,
                recovery,
            };
            // A client that gives up before the bound can fail by an election, or by redirects among removed servers.
            let awaits_bound = options.give_up >= timeout * 5;
            if awaits_bound {
                promises.push(available(request::view, patience));
            }
            // An operator waits for others, whose changes have several steps, and until new voters have the log.
            if awaits_bound && has_large_messages {
                promises.push(available(request::admin_call, patience * 2));
            }
            // A removed server does not know the leader, and clients that read everywhere come to it too.
            if has_large_messages && !options.follower_reads {
                promises.push(Guarantee::Prompt {
                    view: request::view,
                    messages: 8,
                    flushes: 2,
                    is_operator_request: request::is_admin,
                    recovery,
                });
            }
        }
        promises
    }

    /// A server that lost its disk never takes part again, or only once a majority has replaced it. So a minority of the
    /// fewest voters may lose it. Clock drift matters only to lease reads.
    fn fault_model(config: &Config<Raft>) -> FaultModel {
        let voters = least_voters(config);
        let leases = config.options.lease_reads;
        FaultModel {
            lost_servers: (voters - majority(voters)) as u32,
            lying_flushes: false,
            drift_ppm: if leases { 50_000 } else { 500_000 },
            clocks_apart: None,
            queue_missed: Span::ZERO,
        }
    }

    fn can_make_progress(
        config: &Config<Raft>,
        cluster: &impl Cluster<Raft>,
        core: &[NodeId],
    ) -> bool {
        liveness::has_quorums(config, cluster, core) && liveness::can_elect(cluster, core)
    }

    /// A candidate needs the votes of a majority before its election timeout expires. With round trips that are longer than
    /// four fifths of the timeouts, hardly any election has a winner.
    fn answer_timeouts(config: &Config<Raft>) -> Vec<AnswerTimeout> {
        let voters = initial_voters(config).iter().copied();
        vec![AnswerTimeout::of_majority(
            "election",
            config.options.losing_round_trip(),
            voters,
        )]
    }

    /// Ten elections with a split vote, ten requests to the wrong server, and one client timeout.
    fn calm_budget(config: &Config<Raft>) -> Span {
        let options = &config.options;
        options.election.max * 10 + options.retry.max * 10 + options.give_up
    }

    fn backlog(cluster: &impl Cluster<Raft>) -> u64 {
        let missing = convergence::missing_entries(cluster);
        convergence::backlog(missing, convergence::received_items(cluster))
    }

    fn settled(cluster: &impl Cluster<Raft>) -> Result<(), String> {
        convergence::check(cluster)?;
        let is_rejoining =
            |id: NodeId, server: &Server| cluster.is_sound(id) && server.is_rejoining();
        match cluster.up().find(|(id, server)| is_rejoining(*id, server)) {
            Some((id, _)) => Err(format!("{id} has lost its disk, and is not a voter again")),
            None => Ok(()),
        }
    }
}

/// Number of entries that a group with few clients may append before a client's operation times out.
const ENTRIES_WITHIN_TIMEOUT: u64 = 500;

/// Steps that harm only in company: of short terms, small snapshots, changes of members or late responses.
const THEMES: &[Theme] = &[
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

/// Names of release 0.1.0 that scenario files quote, each with the present one.
pub(crate) const FORMER_NAMES: &[(&str, &str)] = &[
    // Messages.
    ("accepted", "append_ok"),
    ("rejected", "append_rejected"),
    ("ask", "request"),
    ("answer", "response"),
    ("snapshot_taken", "snapshot_ack"),
    ("read_up_to", "read_index_response"),
    ("forgotten", "session_expired"),
    ("govern", "admin_request"),
    ("governed", "admin_response"),
    ("elsewhere", "not_served_here"),
    // Events.
    ("leads", "becomes leader"),
    ("finds rot", "corrupt record"),
    ("finds itself wiped", "disk is empty"),
    ("gives up", "client timeout"),
    ("finds no support", "loses pre-vote"),
    ("hands over", "transfers leadership"),
    ("keeps leading", "transfer failed"),
    ("leaves office", "steps down after removal"),
    ("backlog full", "uncommitted limit reached"),
    ("refuses a forgotten session", "refuses an expired session"),
    // Invariants.
    ("leaders_open_their_term", "leader_appends_noop"),
    ("members_are_those_of_the_log", "config_matches_log"),
    (
        "only_own_terms_are_committed_by_counting",
        "only_current_term_committed_by_counting",
    ),
    ("replicas_are_equal_after_the_calm", "replicas_converge"),
    (
        "only_what_is_committed_is_compacted",
        "only_committed_entries_are_compacted",
    ),
    // Injected bugs.
    ("skips_the_opening", "no_noop_on_election"),
    ("executes_another", "applies_wrong_value"),
    ("follows_commit_blindly", "commit_goes_back"),
    ("passes_everything_on", "forwards_to_everyone"),
    ("matches_by_a_hint", "match_from_reject_hint"),
    ("reads_before_the_opening", "reads_before_first_commit"),
    ("keeps_its_heir", "stale_transfer_target"),
    ("keeps_what_is_open", "ignores_client_after_reelection"),
    (
        "waits_anew_at_any_word",
        "any_message_resets_election_timer",
    ),
    ("spins", "livelock"),
];
