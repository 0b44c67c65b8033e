//! Raft as a system under test: operations, guarantees, fault model, convergence.

use netsplit::generator::BandwidthLimit;
use netsplit::injected_bug::InjectedBug;
use netsplit::kv::{self, Key, Value};
use netsplit::process::Config;
use netsplit::recovery::majority;
use netsplit::replication::Tracker;
use netsplit::{
    Action, AnswerTimeout, Cloning, Cluster, Divergence, Extras, FaultModel, GeneratorConfig,
    Guarantee, Mode, NodeClass, NodeId, OpKind, Operation, ServerFault, Span, divergence,
};

use super::client::Client;
use super::convergence;
use super::invariants::{self, ServerInvariants};
use super::liveness;
use super::membership::MAX_VOTERS;
use super::options::Options;
pub use super::options::{initial_voters, least_voters};
use super::protocol::Raft;
use super::request::{self, Request, Response, some_leader, some_voters};
use super::server::Server;
use super::{bugs, generator, guarantees, replication};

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
    const ROLES: &'static [&'static str] = &["leader", "follower", "candidate"];
    const BUGS: &'static [InjectedBug<Server>] = bugs::ALL;
    const UNAFFECTED_BY: &'static [&'static str] = &["step_clock", "freeze_clock"];
    const GENERATOR: GeneratorConfig = generator::GENERATOR;
    const BANDWIDTH_LIMITS: &'static [BandwidthLimit] = generator::BANDWIDTH_LIMITS;
    const ACCEPTS_EQUAL_VALUES: bool = true;
    const REPLICATION: Option<Tracker<Raft>> = Some(replication::track);
    const CONSEQUENCES: &'static [&'static str] = invariants::ALL_CONSEQUENCES;
    const OPTION_DOCS: &'static str = include_str!("options.rs");
    const MESSAGE_DOCS: &'static [&'static str] = &[include_str!("message.rs")];
    const EVENT_DOCS: &'static [&'static str] = &[include_str!("events.rs")];
    const EXTRAS: Extras<Self> = Extras {
        actions: &[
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
        ],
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
    type Invariants = ServerInvariants;

    fn observed_value(request: &Request, response: &Response) -> Option<(Key, Option<Value>)> {
        request::observed_value(request, response)
    }

    fn refusal(response: &Response) -> Option<String> {
        match response {
            Response::Refused(error) => Some(error.to_string()),
            _ => None,
        }
    }

    fn promises(config: &Config<Raft>) -> Vec<Guarantee<Raft>> {
        guarantees::of(&config.options)
    }

    fn gives_up_early(config: &Config<Raft>) -> bool {
        guarantees::gives_up_early(&config.options)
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

    /// A server that has not heard of the first leader yet may still campaign.
    fn startup_time(config: &Config<Raft>, _: &Guarantee<Raft>) -> Option<Span> {
        Some(config.options.election.max * 2)
    }

    /// All timers run on the monotonic clock.
    fn holds_despite(_: &Config<Raft>, _: &Guarantee<Raft>, fault: ServerFault) -> bool {
        matches!(fault, ServerFault::Down(_) | ServerFault::Clock(_))
    }

    fn backlog(cluster: &impl Cluster<Raft>) -> u64 {
        let missing = convergence::missing_entries(cluster);
        convergence::backlog(missing, convergence::received_items(cluster))
    }

    fn settled(cluster: &impl Cluster<Raft>) -> Result<(), String> {
        Self::convergence(cluster).map_err(|divergence| divergence.text)
    }

    fn convergence(cluster: &impl Cluster<Raft>) -> Result<(), Divergence> {
        convergence::check(cluster)?;
        let is_rejoining =
            |id: NodeId, server: &Server| cluster.is_sound(id) && server.is_rejoining();
        match cluster.up().find(|(id, server)| is_rejoining(*id, server)) {
            Some((id, _)) => Err(divergence!(
                [id],
                "{id} has lost its disk, and is not a voter again"
            )),
            None => Ok(()),
        }
    }
}
