//! Ravel as a mode: operations, guarantees, fault model, convergence.

use netsplit::generator::BandwidthLimit;
use netsplit::injected_bug::InjectedBug;
use netsplit::kv::{self, Key, Value};
use netsplit::process::Config;
use netsplit::recovery::majority;
use netsplit::replication::Tracker;
use netsplit::{
    AnswerTimeout, Cloning, Cluster, Divergence, Extras, FaultModel, GeneratorConfig, Guarantee,
    Mode, NodeClass, NodeId, OpKind, Operation, ServerFault, Span,
};
use netsplit_common::availability;
use raft::Raft;
use raft::shard_ownership::SHARDS;

use super::client::Client;
use super::convergence;
use super::invariants::{self, RavelInvariants};
use super::options::Options;
use super::protocol::Ravel;
use super::request::{self, OperatorRequest, Request, Response};
pub use super::roles::{ADMIN, admins, replicas};
use super::server::Server;
use super::{bugs, generator, replication};

/// Upper bound for the time of one migration: nine messages and three flushes, one after another.
const MIGRATION_TIME: Span = Span::millis(200);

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
        "a cluster, that of the named replica or a random one, moves its keys to others, and is removed",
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
    const ROLES: &'static [&'static str] = &["leader", "follower", "candidate", "admin"];
    const BUGS: &'static [InjectedBug<Server>] = bugs::ALL;
    const UNAFFECTED_BY: &'static [&'static str] = &["step_clock", "freeze_clock"];
    const GENERATOR: GeneratorConfig = generator::GENERATOR;
    const BANDWIDTH_LIMITS: &'static [BandwidthLimit] = generator::BANDWIDTH_LIMITS;
    const ACCEPTS_EQUAL_VALUES: bool = true;
    const REPLICATION: Option<Tracker<Ravel>> = Some(replication::track);
    const CONSEQUENCES: &'static [&'static str] = invariants::CONSEQUENCES;
    const OPTION_DOCS: &'static str = include_str!("options.rs");
    const MESSAGE_DOCS: &'static [&'static str] =
        &[Raft::MESSAGE_DOCS[0], include_str!("message.rs")];
    const EVENT_DOCS: &'static [&'static str] = &[Raft::EVENT_DOCS[0], include_str!("events.rs")];
    const EXTRAS: Extras<Self> = Extras {
        actions: request::ACTIONS,
        compares_flushes: true,
        queues: &["reads"],
        real_bugs: bugs::real::ALL,
        themes: generator::THEMES,
        bench: generator::BENCH,
        validate: Options::validate,
        cloning: Some(Cloning::CLONE),
        ..Extras::DEFAULT
    };

    type Server = Server;
    type Client = Client;
    type Invariants = RavelInvariants;

    fn observed_value(request: &Request, response: &Response) -> Option<(Key, Option<Value>)> {
        request::observed_value(request, response)
    }

    fn refusal(response: &Response) -> Option<String> {
        match response {
            Response::Refused(error) => Some(error.to_string()),
            _ => None,
        }
    }

    fn promises(config: &Config<Ravel>) -> Vec<Guarantee<Ravel>> {
        let options = &config.options;
        let retry = options.retry.max.max(options.pause.max);
        let takeover = options.takeover_delay;
        // A request can wait for a reconciliation, and for the announcement of a leader.
        let admins_learn = options.leader_announce_interval + options.reconcile_interval;
        let within = (retry * 5).max(admins_learn * 2);
        let recovery = options.election.max * 10 + (takeover * 2).max(admins_learn * 4);
        let available = availability::with_operators(request::is_admin, recovery);
        vec![
            Guarantee::Linearizable(request::view),
            Guarantee::Durable(request::view),
            available(request::view, within, retry),
            available(request::admin_call, within + takeover, retry),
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

    /// The other clusters elect their leaders, and the admins hear of them.
    fn startup_time(config: &Config<Ravel>, _: &Guarantee<Ravel>) -> Option<Span> {
        let options = &config.options;
        Some(
            options.election.max * 5
                + options.leader_announce_interval
                + options.reconcile_interval,
        )
    }

    /// All timers run on the monotonic clock.
    fn holds_despite(_: &Config<Ravel>, _: &Guarantee<Ravel>, fault: ServerFault) -> bool {
        matches!(fault, ServerFault::Down(_) | ServerFault::Clock(_))
    }

    fn backlog(cluster: &impl Cluster<Ravel>) -> u64 {
        convergence::backlog(cluster)
    }

    fn settled(cluster: &impl Cluster<Ravel>) -> Result<(), String> {
        Self::convergence(cluster).map_err(|divergence| divergence.text)
    }

    fn convergence(cluster: &impl Cluster<Ravel>) -> Result<(), Divergence> {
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
