//! Sibling quorum as a system under test: nodes, guarantees and fault model.

use netsplit::generator::BandwidthLimit;
use netsplit::injected_bug::InjectedBug;
use netsplit::kv::{Key, Value};
use netsplit::process::Config;
use netsplit::recovery::majority;
use netsplit::replication::Tracker;
use netsplit::{
    AnswerTimeout, Cloning, Cluster, Divergence, Extras, FaultModel, GeneratorConfig, Guarantee,
    Mode, NodeClass, NodeId, Operation, ServerFault, Span,
};
use netsplit_common::availability::with_operators;

use super::client::Client;
use super::group_config::{
    CONTROLLER, GroupConfig, Location, MANAGING, controllers, location_count,
};
use super::invariants::{self, SiblingQuorumInvariants};
use super::message::GroupId;
use super::options::Options;
use super::protocol::SiblingQuorum;
use super::quorum::MAX_BACKUPS;
use super::request::{self, Request, Response};
use super::server::Server;
use super::{bugs, convergence, generator, tracking, warnings};

/// Resources in a message of a state transfer, from which on a transfer takes no longer than a failover.
const LARGE_COPY_BATCH: usize = 100;

/// Entries in flight to a backup, below which the updates of a few dozen clients queue for several round trips.
const LARGE_PIPELINE: usize = 32;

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
    const ROLES: &'static [&'static str] = &[
        "primary",
        "backup",
        "joining",
        "non_member",
        "controller",
        "coordinator",
    ];
    const CONSEQUENCES: &'static [&'static str] = invariants::CONSEQUENCES;
    const OPTION_DOCS: &'static str = include_str!("options.rs");
    const MESSAGE_DOCS: &'static [&'static str] = &[include_str!("message.rs")];
    const EVENT_DOCS: &'static [&'static str] = &[include_str!("events.rs")];
    const BUGS: &'static [InjectedBug<Server>] = bugs::ALL;
    const GENERATOR: GeneratorConfig = generator::GENERATOR;
    const BANDWIDTH_LIMITS: &'static [BandwidthLimit] = generator::BANDWIDTH_LIMITS;
    const ACCEPTS_EQUAL_VALUES: bool = true;
    const REPLICATION: Option<Tracker<SiblingQuorum>> = Some(tracking::track);
    const EXTRAS: Extras<Self> = Extras {
        actions: request::ACTIONS,
        key_of_action: Some(request::with_key),
        watches: &["watch"],
        compares_flushes: true,
        real_bugs: bugs::real::ALL,
        themes: generator::THEMES,
        bench: generator::BENCH,
        validate: Options::validate,
        note_named_server,
        option_warnings: warnings::of_options,
        cloning: Some(Cloning::CLONE),
        ..Extras::DEFAULT
    };

    type Server = Server;
    type Client = Client;
    type Invariants = SiblingQuorumInvariants;

    fn observed_value(request: &Request, response: &Response) -> Option<(Key, Option<Value>)> {
        request::observed_value(request, response)
    }

    fn refusal(response: &Response) -> Option<String> {
        let why = "the node does not exist, is the primary, or is the last backup";
        matches!(response, Response::Refused).then(|| why.into())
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
        let available = with_operators(request::is_admin, recovery);
        let mut guarantees = vec![
            Guarantee::Linearizable(request::linearizable_call),
            Guarantee::Durable(request::linearizable_call),
            Guarantee::Genuine(request::any_call),
            Guarantee::SessionOrder {
                view: request::any_call,
                strong: request::linearizable_call,
            },
            available(request::served_call, within, request_timeout * 2),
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
            let within = within + options.resend_max * 2;
            guarantees.push(available(request::admin_call, within, Span::ZERO));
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

    /// The primaries of the other groups get their leases, and clients ask again.
    fn startup_time(config: &Config<SiblingQuorum>, _: &Guarantee<SiblingQuorum>) -> Option<Span> {
        Some(config.options.heartbeat + config.options.request_timeout.max)
    }

    /// All timers run on the monotonic clock.
    fn holds_despite(
        _: &Config<SiblingQuorum>,
        _: &Guarantee<SiblingQuorum>,
        fault: ServerFault,
    ) -> bool {
        matches!(fault, ServerFault::Down(_) | ServerFault::Clock(_))
    }

    fn backlog(cluster: &impl Cluster<SiblingQuorum>) -> u64 {
        convergence::backlog(cluster)
    }

    fn settled(cluster: &impl Cluster<SiblingQuorum>) -> Result<(), String> {
        Self::convergence(cluster).map_err(|divergence| divergence.text)
    }

    fn convergence(cluster: &impl Cluster<SiblingQuorum>) -> Result<(), Divergence> {
        convergence::check(cluster)
    }
}

fn note_named_server(options: &mut Options, server: NodeId) {
    if !options.admin_targets.contains(&server.number()) {
        options.admin_targets.push(server.number());
    }
}
