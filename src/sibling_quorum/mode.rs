//! Sibling quorum as a system under test: workload, guarantees, fault model and benchmark.

use netsplit::bench_profile::{ClusterSize, LowerBound};
use netsplit::generator::{BandwidthLimit, Theme};
use netsplit::injected_bug::InjectedBug;
use netsplit::kv::{Key, Value};
use netsplit::process::Config;
use netsplit::real_bug::RealBug;
use netsplit::recovery::majority;
use netsplit::{
    AnswerTimeout, BenchProfile, Cluster, Conditions, FaultModel, GeneratorConfig, Guarantee,
    Invariants, Mode, NodeClass, NodeId, Operation, Span, SpanRange,
};

use super::bugs;
use super::client::Client;
use super::convergence;
use super::group_config::{
    CONTROLLER, GroupConfig, Location, MANAGING, controllers, location_count,
};
use super::invariants::SiblingQuorumInvariants;
use super::message::GroupId;
use super::options::Options;
use super::quorum::MAX_BACKUPS;
use super::request::{self, Request, Response};
use super::server::Server;
use super::warnings;

/// Name of release 0.1.0, in the module `cluster`.
#[doc(hidden)]
pub use super::protocol::SiblingQuorum;

/// Names of release 0.1.0, each with the present name.
const FORMER_NAMES: &[(&str, &str)] = &[
    // Roles.
    ("main", "primary"),
    ("sibling", "backup"),
    ("newcomer", "joining"),
    ("outsider", "non_member"),
    ("seeker", "coordinator"),
    // Messages.
    ("ask", "request"),
    ("answer", "response"),
    ("elsewhere", "not_primary"),
    ("behind", "stale_replica"),
    ("recorded", "config"),
    ("unreachable", "report_primary"),
    ("lacking", "missing_entries"),
    ("outdated", "stale_epoch"),
    ("copy", "state_transfer"),
    ("copied", "state_transfer_ack"),
    ("go_live", "activate"),
    ("live", "active"),
    ("dismissed", "removed"),
    ("alive", "heartbeat"),
    ("leased", "lease_renewed"),
    ("resigned", "stepped_down"),
    ("register_sibling", "request_state_transfer"),
    ("add_sibling", "add_backup"),
    ("remove_sibling", "remove_backup"),
    ("admit", "record_members"),
    ("admitted", "members_recorded"),
    // Events.
    ("claims", "starts failover"),
    ("appoints", "promotes"),
    ("yields", "failover lost"),
    ("reigns", "becomes primary"),
    ("retires", "deposed"),
    ("resigns", "steps down"),
    ("lease ran out", "lease expired"),
    ("refuses an old main", "refuses old primary"),
    ("forces a clone", "replica diverged"),
    ("copies", "state transfer"),
    ("revives", "replays log"),
    ("goes live", "becomes active"),
    ("counts", "counts acks of"),
    ("dismisses", "removes backup"),
    ("sends elsewhere", "redirects"),
    ("is behind", "read too new"),
    ("reports", "reports primary"),
    ("gives up", "client timeout"),
    ("finds rot", "corrupt record"),
    ("finds itself wiped", "disk is empty"),
    // Invariants.
    (
        "at_most_one_main_per_epoch",
        "at_most_one_primary_per_epoch",
    ),
    (
        "the_newest_main_has_what_was_accepted",
        "primary_completeness",
    ),
    ("mains_are_chosen_by_a_quorum", "primary_fenced_by_quorum"),
    (
        "only_own_epochs_are_accepted_by_counting",
        "only_current_epoch_accepted_by_counting",
    ),
    ("who_counts_has_a_copy", "voters_have_full_state"),
    ("siblings_are_equal_after_the_calm", "replicas_converge"),
    // Injected bugs.
    ("counts_what_it_inherited", "commits_old_epochs_by_counting"),
    ("speaks_for_what_it_has_not", "promotes_unrecorded_copy"),
    ("promoted_in_revival", "promotes_before_replay_ends"),
    ("cuts_on_short_messages", "truncates_on_stale_append"),
    ("takes_behind_a_gap", "accepts_log_gap"),
    ("takes_office_twice", "reuses_epoch_after_restart"),
    ("leases_alone", "lease_without_quorum"),
    ("obeys_older_mains", "accepts_old_primary"),
    ("forgets_tokens", "ignores_read_tokens"),
];

/// Options of release 0.1.0, each with the present name.
const FORMER_OPTIONS: &[(&str, &str)] = &[
    ("siblings", "backups"),
    ("operated", "admin_targets"),
    ("margin", "lease_margin"),
    ("fail", "failure_timeout"),
    ("suspicion", "reported_failure_timeout"),
    ("again", "resend_min"),
    ("again_at_most", "resend_max"),
    ("client", "request_timeout"),
    ("give_up", "operation_timeout"),
    ("rules.cut", "rules.truncate_log"),
    ("rules.record_first", "rules.record_before_copy"),
    ("rules.drain_first", "rules.replay_before_active"),
    ("rules.holders_only", "rules.promote_members_only"),
    ("rules.gapless", "rules.no_log_gaps"),
    ("rules.main_decides", "rules.primary_assigns_time"),
];

/// Resources in a message of a state transfer, from which on a transfer takes no longer than a failover.
const LARGE_COPY_BATCH: usize = 100;

/// Entries in flight to a backup, below which the updates of a few dozen clients queue for several round trips.
const LARGE_PIPELINE: usize = 32;

/// Themes of generated scenarios.
///
/// Most events that faults wait for follow another fault. Reads that are too new for their backup occur without one, so that some
/// fault is the first.
const THEMES: &[Theme] = &[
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

impl Mode for SiblingQuorum {
    const NAME: &'static str = "sibling_quorum";
    const ABOUT: &'static str =
        "primary with backups and failover by location controllers; an accepted update survives";
    const SERVERS: &'static [NodeClass] = &[
        NodeClass {
            name: "managing",
            letter: MANAGING,
            number: 1..=MAX_BACKUPS as u32 + 1,
        },
        NodeClass {
            name: "controllers",
            letter: CONTROLLER,
            number: 1..=15,
        },
    ];
    const READS_SYSTEM_CLOCK: bool = false;
    const OPERATIONS: &'static [Operation<SiblingQuorum>] = request::OPERATIONS;
    const COMPARES_FLUSHES: bool = true;
    const ROLES: &'static [&'static str] = &[
        "primary",
        "backup",
        "joining",
        "non_member",
        "controller",
        "coordinator",
    ];
    /// All but the first 9 invariants are new since release 0.1.0, or stricter.
    const CONSEQUENCES: &'static [&'static str] = SiblingQuorumInvariants::NAMES.split_at(9).1;
    const OPTION_DOCS: &'static str = include_str!("options.rs");
    const MESSAGE_DOCS: &'static [&'static str] = &[include_str!("message.rs")];
    const EVENT_DOCS: &'static [&'static str] = &[include_str!("events.rs")];
    const FORMER_NAMES: &'static [(&'static str, &'static str)] = FORMER_NAMES;
    const FORMER_OPTIONS: &'static [(&'static str, &'static str)] = FORMER_OPTIONS;
    const BUGS: &'static [InjectedBug<Server>] = bugs::ALL;
    const REAL_BUGS: &'static [RealBug] = bugs::real::ALL;
    const GENERATOR: GeneratorConfig = GeneratorConfig {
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
            &["", "", "", "locations = 2"],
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
    const BANDWIDTH_LIMITS: &'static [BandwidthLimit] = &[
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
    const THEMES: &'static [Theme] = THEMES;
    const BENCH: BenchProfile = BenchProfile {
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

    type Server = Server;
    type Client = Client;
    type Invariants = SiblingQuorumInvariants;

    fn validate(options: &Options) -> Result<(), (&'static str, String)> {
        options.validate()
    }

    fn observed_value(request: &Request, response: &Response) -> Option<(Key, Option<Value>)> {
        request::observed_value(request, response)
    }

    /// Clients and operators are served again when a failover is over. A client sends its request to each member, and reports the
    /// primary; an operator may wait for a state transfer. With few resources in a message that takes as long as there are resources, so
    /// operators get no promise then.
    fn promises(config: &Config<SiblingQuorum>) -> Vec<Guarantee<SiblingQuorum>> {
        let options = &config.options;
        let request_timeout = options.request_timeout.max;
        let within = options.watch + request_timeout * 5;
        let failover =
            options.failure_timeout + options.lease + options.lease_margin + options.takeover.max;
        let recovery = failover + options.resend_max * 2;
        let mut guarantees = vec![
            Guarantee::Linearizable(request::linearizable_call),
            Guarantee::Durable(request::linearizable_call),
            Guarantee::Genuine(request::any_call),
            Guarantee::SessionOrder {
                view: request::any_call,
                strong: request::linearizable_call,
            },
            Guarantee::Available {
                view: request::served_call,
                within,
                is_operator_request: request::is_admin,
                per_operator_request: request_timeout * 2,
                recovery,
            },
        ];
        if options.batch.saturating_mul(options.window) >= LARGE_PIPELINE {
            guarantees.push(Guarantee::prompt(
                request::linearizable_call,
                8,
                2,
                recovery,
            ));
        }
        if options.copy_batch >= LARGE_COPY_BATCH {
            guarantees.push(Guarantee::Available {
                view: request::admin_call,
                within: within + options.resend_max * 2,
                is_operator_request: request::is_admin,
                per_operator_request: Span::ZERO,
                recovery,
            });
        }
        guarantees
    }

    /// A managing node that has lost its disk gets a state transfer, as long as a quorum of the backups still has theirs. A
    /// controller that has lost its disk stops for good.
    fn fault_model(config: &Config<SiblingQuorum>) -> FaultModel {
        let groups = (0..config.options.groups).map(GroupId);
        let spare_backups = |group| {
            let group_config = GroupConfig::initial(config, group);
            // One copy must survive after operators have removed all backups that they can.
            let is_target = |id: &&NodeId| config.options.admin_targets.contains(&id.number());
            let members = group_config.backups.iter().chain(&group_config.primary);
            let removable = members.filter(is_target).count();
            let fewest = group_config.backups.len().saturating_sub(removable).max(1);
            group_config.accept_quorum().saturating_sub(1).min(fewest)
        };
        let nodes = groups.map(spare_backups).min().unwrap_or(0);
        let locations = (0..location_count(config)).map(Location);
        let spare_controllers =
            locations.map(|location| controllers(config, location).count().saturating_sub(1) / 2);
        FaultModel {
            lost_servers: nodes.min(spare_controllers.min().unwrap_or(0)) as u32,
            lying_flushes: false,
            drift_ppm: config.options.drift_ppm(),
            clocks_apart: None,
            queue_missed: Span::ZERO,
        }
    }

    /// Progress needs one more member of each group than its accept quorum, enough backups for a failover, and a majority of
    /// each location's controllers.
    /// If operators change the members, all servers are needed, since the members are not known in advance.
    fn can_make_progress(
        config: &Config<SiblingQuorum>,
        _: &impl Cluster<SiblingQuorum>,
        core: &[NodeId],
    ) -> bool {
        if !config.options.admin_targets.is_empty() {
            return core.len() == config.servers.len();
        }
        let mut groups = (0..config.options.groups).map(GroupId);
        let has_quorum = |group| {
            let group_config = GroupConfig::initial(config, group);
            let members = group_config.members().filter(|node| core.contains(node));
            let members = members.count();
            members > group_config.accept_quorum() && members >= group_config.query_quorum()
        };
        let mut locations = (0..location_count(config)).map(Location);
        let has_majority = |location| {
            let all = controllers(config, location).count();
            let up = controllers(config, location).filter(|node| core.contains(node));
            up.count() >= majority(all)
        };
        groups.all(has_quorum) && locations.all(has_majority)
    }

    fn answer_timeouts(config: &Config<SiblingQuorum>) -> Vec<AnswerTimeout> {
        warnings::answer_timeouts(config)
    }

    fn option_warnings(
        config: &Config<SiblingQuorum>,
        conditions: &Conditions,
    ) -> Vec<(&'static str, String)> {
        warnings::of_options(config, conditions)
    }

    /// Time for two failovers (the second if the first controller or new primary fails), resends, a client that tries all
    /// nodes, and the timeout of an operation from the fault phase.
    fn calm_budget(config: &Config<SiblingQuorum>) -> Span {
        let options = &config.options;
        let failover = options.failure_timeout
            + options.lease
            + options.lease_margin
            + options.takeover.max * 2;
        failover * 2
            + options.resend_max * 4
            + options.operation_timeout
            + options.request_timeout.max * 10
    }

    fn backlog(cluster: &impl Cluster<SiblingQuorum>) -> u64 {
        convergence::backlog(cluster)
    }

    fn settled(cluster: &impl Cluster<SiblingQuorum>) -> Result<(), String> {
        convergence::check(cluster)
    }
}
