//! The system as the simulator runs it: nodes, operations, guarantees and fault model.

use netsplit::generator::BandwidthLimit;
use netsplit::injected_bug::InjectedBug;
use netsplit::process::Config;
use netsplit::recovery::majority;
use netsplit::replication::Tracker;
use netsplit::{
    AnswerTimeout, Cloning, Cluster, Conditions, Divergence, Extras, FaultModel, GeneratorConfig,
    Guarantee, Mode, NodeClass, NodeId, OpKind, Operation, ServerFault, Span,
};

use super::client::Client;
use super::ids::{BACKUP, BALANCER, CACHE, DATABASE, SERVER};
use super::invariants::{self, StickyInvariants};
use super::options::Options;
use super::protocol::StickySession;
use super::request::Request;
use super::server::Server;
use super::{bugs, convergence, generator, guarantees, replication};

const fn class(
    name: &'static str,
    letter: char,
    number: std::ops::RangeInclusive<u32>,
) -> NodeClass {
    NodeClass {
        name,
        letter,
        number,
    }
}

impl Mode for StickySession {
    const NAME: &'static str = "sticky_session";
    const ABOUT: &'static str = "Sticky load balancing in front of a master/replica database with backups and a cache; operations of clients are executed exactly once, and each notification is delivered once";
    const SERVERS: &'static [NodeClass] = &[
        class("balancer", BALANCER, 1..=7),
        class("server", SERVER, 1..=1000),
        class("database", DATABASE, 2..=2),
        class("cache", CACHE, 1..=100),
        class("backup", BACKUP, 1..=7),
    ];
    const READS_SYSTEM_CLOCK: bool = false;
    const OPERATIONS: &'static [Operation<StickySession>] = &[
        Operation::new(
            "read",
            "read a room in the master database",
            OpKind::Read,
            |_, args| Request::Read(args.key),
        ),
        Operation::new(
            "peek",
            "read a room in the cache, if it is there",
            OpKind::Read,
            |_, args| Request::Peek(args.key),
        ),
        Operation::new(
            "look",
            "return the posts of a room that the client was notified of; the first look joins the room",
            OpKind::Read,
            |_, args| Request::Look(args.key),
        ),
        Operation::new(
            "who",
            "list the connected clients, each with its server",
            OpKind::Read,
            |_, _| Request::Who,
        ),
        Operation::new(
            "where",
            "make an id at the client's server",
            OpKind::Read,
            |_, _| Request::Where,
        ),
        Operation::new(
            "post",
            "append a post to a room",
            OpKind::Write,
            |_, args| Request::Post(args.key, args.value),
        ),
    ];
    const ROLES: &'static [&'static str] =
        &["balancer", "server", "master", "replica", "cache", "backup"];
    const BUGS: &'static [InjectedBug<Server>] = bugs::ALL;
    const CONSEQUENCES: &'static [&'static str] = invariants::CONSEQUENCES;
    const OPTION_DOCS: &'static str = include_str!("options.rs");
    const MESSAGE_DOCS: &'static [&'static str] = &[include_str!("message.rs")];
    const EVENT_DOCS: &'static [&'static str] = &[include_str!("events.rs")];
    const GENERATOR: GeneratorConfig = generator::GENERATOR;
    const BANDWIDTH_LIMITS: &'static [BandwidthLimit] = generator::BANDWIDTH_LIMITS;
    const REPLICATION: Option<Tracker<StickySession>> = Some(replication::track);
    const EXTRAS: Extras<Self> = Extras {
        real_bugs: bugs::real::ALL,
        themes: generator::THEMES,
        bench: generator::BENCH,
        validate: Options::check,
        needed_disks,
        option_warnings,
        cloning: Some(Cloning::CLONE),
        ..Extras::DEFAULT
    };

    type Server = Server;
    type Client = Client;
    type Invariants = StickyInvariants;

    fn promises(config: &Config<StickySession>) -> Vec<Guarantee<StickySession>> {
        guarantees::of(&config.options)
    }

    fn gives_up_early(config: &Config<StickySession>) -> bool {
        guarantees::gives_up_early(&config.options.client)
    }

    /// A database that has lost its disk gets everything from the other one. If that is not complete, only backups are left.
    fn fault_model(config: &Config<StickySession>) -> FaultModel {
        FaultModel {
            lost_servers: config.options.database.restore.into(),
            lying_flushes: false,
            drift_ppm: config.options.drift_ppm(),
            clocks_apart: None,
            queue_missed: Span::ZERO,
        }
    }

    /// All load balancers but one, an application server and a majority of the backup stores are needed, but no cache. One database
    /// is enough if it is the master, or a complete replica.
    fn can_make_progress(
        config: &Config<StickySession>,
        cluster: &impl Cluster<StickySession>,
        core: &[NodeId],
    ) -> bool {
        let of =
            |servers: &[NodeId], letter| servers.iter().filter(|id| id.letter() == letter).count();
        let is_enough =
            |id: &NodeId| id.letter() == DATABASE && convergence::can_serve_alone(cluster, *id);
        of(core, BALANCER) >= (of(&config.servers, BALANCER) - 1).max(1)
            && of(core, SERVER) > 0
            && (of(core, DATABASE) == 2 || core.iter().any(is_enough))
            && of(core, BACKUP) >= majority(of(&config.servers, BACKUP))
    }

    /// A database renews its lease only if the backup stores answer in time, each after a round among them.
    fn answer_timeouts(config: &Config<StickySession>) -> Vec<AnswerTimeout> {
        let voters = config.servers.iter().filter(|id| id.letter() == BACKUP);
        vec![
            AnswerTimeout {
                option: Some("database.answer"),
                round_trip: config.options.database.answer,
                answers: 1,
                among: config.servers.to_vec(),
            },
            AnswerTimeout::of_majority(
                "database.answer",
                config.options.database.answer,
                voters.clone().copied(),
            ),
            AnswerTimeout::of_majority(
                "database.register_timeout",
                config.options.database.register_timeout,
                voters.copied(),
            ),
        ]
    }

    /// Time until all clients are connected and served again, and dead clients are no longer listed.
    fn calm_budget(config: &Config<StickySession>) -> Span {
        let options = &config.options;
        // A new master grants the first worker ids after twice their lease.
        let longest_wait = options.client.give_up.max(options.ids.worker_id_lease) * 2;
        options.recovery() + options.presence_lag() + longest_wait
    }

    /// The other servers hear of the master, and their clients ask again.
    fn startup_time(config: &Config<StickySession>, _: &Guarantee<StickySession>) -> Option<Span> {
        Some(config.options.client.resend * 2)
    }

    fn holds_despite(
        _: &Config<StickySession>,
        guarantee: &Guarantee<StickySession>,
        fault: ServerFault,
    ) -> bool {
        guarantees::holds_despite(guarantee, fault)
    }

    fn settled(cluster: &impl Cluster<StickySession>) -> Result<(), String> {
        Self::convergence(cluster).map_err(|divergence| divergence.text)
    }

    fn convergence(cluster: &impl Cluster<StickySession>) -> Result<(), Divergence> {
        convergence::check(cluster)
    }
}

/// A backup store does not rejoin without its disk, and a majority of fewer than 3 is all of them.
fn needed_disks(config: &Config<StickySession>) -> Vec<NodeId> {
    let servers = config.servers.iter().copied();
    let stores: Vec<NodeId> = servers.filter(|id| id.letter() == BACKUP).collect();
    if stores.len() < 3 { stores } else { Vec::new() }
}

fn option_warnings(config: &Config<StickySession>, _: &Conditions) -> Vec<(&'static str, String)> {
    let servers = config
        .servers
        .iter()
        .filter(|id| id.letter() == SERVER)
        .count();
    // The recovery phase has a `where` with any mix.
    if usize::from(config.options.ids.worker_ids) >= servers {
        return Vec::new();
    }
    let help =
        format!("a server without a worker id serves no `where` or `post`: raise it to {servers}");
    vec![("ids.worker_ids", help)]
}
