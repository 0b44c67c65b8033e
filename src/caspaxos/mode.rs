//! CASPaxos as a mode: operations, guarantees, fault model, convergence.

use netsplit::generator::BandwidthLimit;
use netsplit::injected_bug::InjectedBug;
use netsplit::kv::{self, Key, Value};
use netsplit::process::Config;
use netsplit::recovery::majority;
use netsplit::replication::Tracker;
use netsplit::{
    Action, AnswerTimeout, Cluster, Divergence, Extras, FaultModel, GeneratorConfig, Guarantee,
    Mode, NodeClass, NodeId, OpKind, Operation, ServerFault, Span, divergence,
};
use netsplit_common::availability;
use netsplit_common::membership::{MAX_VOTERS, Members, ServerSet};
use netsplit_common::operation_deadline;
use netsplit_common::register::{self, RegisterState, Version};

use super::acceptor_change::ChangeStep;
use super::client::Client;
use super::configuration::{Configuration, initial_acceptors, initial_members};
use super::invariants::{self, CasPaxosInvariants};
use super::options::Options;
use super::protocol::CasPaxos;
use super::request::{self, Request, Response, some_acceptors};
use super::server::Server;
use super::storage::{Record, recover};
use super::{bugs, generator, replication};

const fn operations() -> [Operation<CasPaxos>; 5] {
    let [get, put, delete, cas] = kv::operations();
    let about = "change the acceptors";
    let acceptors = Operation::new("acceptors", about, OpKind::Admin, some_acceptors);
    [get, put, delete, cas, acceptors]
}

impl Mode for CasPaxos {
    const NAME: &'static str = "caspaxos";
    const ABOUT: &'static str =
        "CASPaxos key-value store, a compare-and-set quorum register per key; linearizable";
    const SERVERS: &'static [NodeClass] = &[NodeClass::alike(1..=MAX_VOTERS as u32)];
    const READS_SYSTEM_CLOCK: bool = false;
    const OPERATIONS: &'static [Operation<CasPaxos>] = &operations();
    const ROLES: &'static [&'static str] = &["proposer"];
    const BUGS: &'static [InjectedBug<Server>] = bugs::ALL;
    const UNAFFECTED_BY: &'static [&'static str] = &["step_clock", "freeze_clock"];
    const GENERATOR: GeneratorConfig = generator::GENERATOR;
    const BANDWIDTH_LIMITS: &'static [BandwidthLimit] = generator::BANDWIDTH_LIMITS;
    const ACCEPTS_EQUAL_VALUES: bool = true;
    const REPLICATION: Option<Tracker<CasPaxos>> = Some(replication::track);
    const CONSEQUENCES: &'static [&'static str] = invariants::CONSEQUENCES;
    const OPTION_DOCS: &'static str = include_str!("options.rs");
    const MESSAGE_DOCS: &'static [&'static str] = &[
        netsplit_common::register::MESSAGE_DOCS,
        include_str!("message.rs"),
    ];
    const EVENT_DOCS: &'static [&'static str] = &[
        include_str!("events.rs"),
        netsplit_common::register::EVENT_DOCS,
    ];
    const EXTRAS: Extras<Self> = Extras {
        actions: &[Action {
            operation: "acceptors",
            class: 'n',
            takes_several: true,
            request: |_, servers| request::acceptors(servers),
        }],
        real_bugs: bugs::real::ALL,
        themes: generator::THEMES,
        bench: generator::BENCH,
        validate: Options::validate,
        ..Extras::DEFAULT
    };

    type Server = Server;
    type Client = Client;
    type Invariants = CasPaxosInvariants;

    fn observed_value(request: &Request, response: &Response) -> Option<(Key, Option<Value>)> {
        request::observed_value(request, response)
    }

    fn refusal(response: &Response) -> Option<String> {
        match response {
            Response::Refused(error) => Some(error.to_string()),
            _ => None,
        }
    }

    fn promises(config: &Config<CasPaxos>) -> Vec<Guarantee<CasPaxos>> {
        // Each other server may win before.
        let options = &config.options;
        let rounds = config.servers.len().max(5) as u64;
        let within = options.contended_round() * rounds;
        let available = availability::with_operators(request::is_admin, within);
        vec![
            Guarantee::Linearizable(request::view),
            Guarantee::Durable(request::view),
            // Back-off is random, so a server can win twice: rare runs need a round more.
            available(request::view, within * 3 / 2, options.retry.max),
            available(request::admin_call, within * 2, within),
        ]
    }

    /// A minority of the initial acceptors may lose its disks, since a server without its disk stops for good, and there are
    /// never fewer acceptors than at first. Clocks do not matter.
    fn fault_model(config: &Config<CasPaxos>) -> FaultModel {
        let acceptors = initial_acceptors(config).len();
        FaultModel {
            lost_servers: (acceptors - majority(acceptors)) as u32,
            lying_flushes: false,
            drift_ppm: 500_000,
            clocks_apart: None,
            queue_missed: Span::ZERO,
        }
    }

    /// The core must contain a quorum of each configuration that can be in force: the newest one that a server of the core has,
    /// all newer ones, and those that a coordinator or an accepted state of the configuration register is about to bring.
    fn can_make_progress(
        config: &Config<CasPaxos>,
        cluster: &impl Cluster<CasPaxos>,
        core: &[NodeId],
    ) -> bool {
        let (mut known, mut newest) = (Vec::new(), Version(0));
        for id in cluster.servers() {
            let Some((own, accepted)) = configurations(config, cluster, *id) else {
                continue;
            };
            if core.contains(id) {
                newest = newest.max(own.epoch);
            }
            known.push(own);
            known.extend(accepted);
            if let Some(server) = cluster.server(*id)
                && let Some(acceptors) = server.change.step.as_ref().and_then(ChangeStep::acceptors)
            {
                let epoch = Version(u64::MAX);
                known.push(Configuration { epoch, acceptors });
            }
        }
        let core: ServerSet = core.iter().copied().collect();
        let mut in_force = known.iter().filter(|it| it.epoch >= newest);
        in_force.all(|it| it.acceptors.is_quorum(core))
    }

    /// A client that has no response asks another server, whose proposal preempts the one that is in progress.
    fn answer_timeouts(config: &Config<CasPaxos>) -> Vec<AnswerTimeout> {
        let acceptors = initial_acceptors(config).iter().copied();
        vec![AnswerTimeout::of_majority(
            "retry",
            config.options.retry.max,
            acceptors,
        )]
    }

    /// One operation until its timeout, ten requests without response, ten rounds without a quorum, and two proposers with the
    /// longest patience and backoff.
    fn calm_budget(config: &Config<CasPaxos>) -> Span {
        let options = &config.options;
        options.operation_timeout
            + options.retry.max * 10
            + options.patience.max * 10
            + (options.patience.max * 8 + options.backoff.max * 16) * 2
    }

    /// Servers elect nobody, so they are up when one responds.
    fn startup_time(config: &Config<CasPaxos>, _: &Guarantee<CasPaxos>) -> Option<Span> {
        Some(config.options.retry.max)
    }

    /// All timers run on the monotonic clock.
    fn holds_despite(_: &Config<CasPaxos>, _: &Guarantee<CasPaxos>, fault: ServerFault) -> bool {
        matches!(fault, ServerFault::Down(_) | ServerFault::Clock(_))
    }

    /// Every server is up and has no change in progress. States may differ: a majority with the newest one is enough.
    fn settled(cluster: &impl Cluster<CasPaxos>) -> Result<(), String> {
        Self::convergence(cluster).map_err(|divergence| divergence.text)
    }

    fn convergence(cluster: &impl Cluster<CasPaxos>) -> Result<(), Divergence> {
        let is_sound = |id: &&NodeId| cluster.is_sound(**id);
        for id in cluster.servers().iter().filter(is_sound) {
            let Some(server) = cluster.server(*id) else {
                return Err(divergence!([id], "{id} is down"));
            };
            let mut registers = server.registers.iter();
            if let Some((key, _)) = registers.find(|(_, register)| !register.is_idle()) {
                return Err(divergence!(
                    [id, key],
                    "{id} still has a change of {key} in progress"
                ));
            }
            if !server.change.requests.is_empty() {
                return Err(divergence!(
                    [id],
                    "{id} has not answered a request to change the acceptors"
                ));
            }
            if server.change.step.is_some() || server.is_changing() {
                return Err(divergence!(
                    [id],
                    "{id} does not know the end of a change of the acceptors"
                ));
            }
        }
        operation_deadline::check(cluster, |client: &Client| &client.deadline)
    }
}

/// Configuration of a server, and the one that its configuration register has accepted last; none if its disk is lost.
fn configurations(
    config: &Config<CasPaxos>,
    cluster: &impl Cluster<CasPaxos>,
    id: NodeId,
) -> Option<(Configuration, Option<Configuration>)> {
    let accepted = |held: &RegisterState<Members>| Configuration {
        epoch: held.version,
        acceptors: held.value,
    };
    if let Some(server) = cluster.server(id) {
        let own = Configuration {
            epoch: server.epoch(),
            acceptors: server.acceptors(),
        };
        let register = server.change.register.as_ref();
        return Some((own, register.map(|register| accepted(register.accepted()))));
    }
    let initial = Configuration {
        epoch: Version(0),
        acceptors: initial_members(config),
    };
    let mut found = (initial, None);
    for record in recover(cluster.disk(id).records).ok()? {
        match record {
            Record::Configuration(configuration) => found.0 = **configuration,
            Record::ConfigurationRegister(register::Record::Accepted(_, held)) => {
                found.1 = Some(accepted(held));
            }
            _ => {}
        }
    }
    Some(found)
}
