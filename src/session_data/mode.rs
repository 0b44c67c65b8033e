//! `SessionData` as a system under test: nodes, operations, guarantees and fault model.

use netsplit::generator::BandwidthLimit;
use netsplit::injected_bug::InjectedBug;
use netsplit::process::Config;
use netsplit::recovery::majority;
use netsplit::replication::Tracker;
use netsplit::{
    AnswerTimeout, Cloning, Cluster, Conditions, CustomGuarantee, Divergence, Extras, FaultModel,
    GeneratorConfig, Guarantee, Mode, NodeClass, NodeId, OpKind, Operation, ServerFault, Span,
};
use netsplit_common::availability;

use super::client::Client;
use super::convergence::{check_converged, imbalance};
use super::ids::{DATA, META, SESSION};
use super::invariants::{self, SessionDataInvariants};
use super::options::{Generation, Options};
use super::protocol::SessionData;
use super::request::{self, Request};
use super::server::Server;
use super::{bugs, generator, live_instances, replication};

impl Mode for SessionData {
    const NAME: &'static str = "session_data";
    const ABOUT: &'static str = "SOFARegistry's session, data and meta servers, hardened: subscribers see what clients have registered, whatever server crashes";
    const SERVERS: &'static [NodeClass] = &[
        NodeClass {
            name: "session",
            letter: SESSION,
            number: 1..=1000,
        },
        NodeClass {
            name: "data",
            letter: DATA,
            number: 1..=100,
        },
        NodeClass {
            name: "meta",
            letter: META,
            number: 1..=7,
        },
    ];
    const STREAMS: bool = true;
    const READS_SYSTEM_CLOCK: bool = false;
    const OPERATIONS: &'static [Operation<SessionData>] = &[
        Operation {
            name: "look",
            about: "read the registrations under a service; the first read subscribes to it",
            does: OpKind::Read,
            request: |_, ask| Request::Look(ask.key),
        },
        Operation {
            name: "publish",
            about: "register a value under a service",
            does: OpKind::Write,
            request: |_, ask| Request::Publish(ask.key, ask.value),
        },
        Operation {
            name: "withdraw",
            about: "end the registration under a service",
            does: OpKind::Write,
            request: |_, ask| Request::Withdraw(ask.key),
        },
    ];
    const ROLES: &'static [&'static str] = &["session", "data", "meta", "meta_leader"];
    const CONSEQUENCES: &'static [&'static str] = invariants::CONSEQUENCES;
    const OPTION_DOCS: &'static str =
        concat!(include_str!("options.rs"), include_str!("v5/options.rs"));
    const MESSAGE_DOCS: &'static [&'static str] =
        &[include_str!("message.rs"), include_str!("v5/message.rs")];
    const EVENT_DOCS: &'static [&'static str] = &[include_str!("events.rs")];
    const BUGS: &'static [InjectedBug<Server>] = bugs::ALL;
    const GENERATOR: GeneratorConfig = generator::GENERATOR;
    const BANDWIDTH_LIMITS: &'static [BandwidthLimit] = generator::BANDWIDTH_LIMITS;
    const REPLICATION: Option<Tracker<SessionData>> = Some(replication::track);
    const EXTRAS: Extras<Self> = Extras {
        queues: &["writes", "retries", "pushes", "changes", "events"],
        real_bugs: bugs::real::ALL,
        themes: generator::THEMES,
        bench: generator::BENCH,
        validate: Options::check,
        option_warnings,
        cloning: Some(Cloning::CLONE),
        ..Extras::DEFAULT
    };

    type Server = Server;
    type Client = Client;
    type Invariants = SessionDataInvariants;

    fn promises(config: &Config<SessionData>) -> Vec<Guarantee<SessionData>> {
        let options = &config.options;
        let recovery = options.recovery();
        let usual = Options::default().client.give_up;
        let within = availability::bound(options.client.give_up, usual, recovery);
        vec![
            Guarantee::Registry {
                view: request::registry,
                lag: options.lag(),
                gone: options.gone(),
                recovery,
            },
            Guarantee::available(request::any_call, within, recovery),
            Guarantee::prompt(request::update_call, 8, 0, recovery),
        ]
    }

    fn custom_guarantees(config: &Config<SessionData>) -> Vec<CustomGuarantee<SessionData>> {
        Vec::from_iter(live_instances::guarantee(&config.options))
    }

    /// Session and data servers keep nothing on disk. A meta server that lost its disk does not rejoin.
    fn fault_model(config: &Config<SessionData>) -> FaultModel {
        let metas = config
            .servers
            .iter()
            .filter(|id| id.letter() == META)
            .count();
        FaultModel {
            lost_servers: (metas - majority(metas)) as u32,
            lying_flushes: false,
            drift_ppm: config.options.drift_ppm(),
            clocks_apart: None,
            queue_missed: Span::ZERO,
        }
    }

    /// At least one session server, one data server and a majority of the meta servers.
    fn can_make_progress(
        config: &Config<SessionData>,
        _: &impl Cluster<SessionData>,
        core: &[NodeId],
    ) -> bool {
        let of =
            |servers: &[NodeId], letter| servers.iter().filter(|id| id.letter() == letter).count();
        of(core, SESSION) > 0
            && of(core, DATA) > 0
            && of(core, META) >= majority(of(&config.servers, META))
    }

    /// The meta servers elect their leader in rounds.
    fn answer_timeouts(config: &Config<SessionData>) -> Vec<AnswerTimeout> {
        let voters = config.servers.iter().filter(|id| id.letter() == META);
        vec![
            AnswerTimeout {
                option: Some("meta.elect"),
                round_trip: config.options.meta.elect,
                answers: 1,
                among: config.servers.to_vec(),
            },
            AnswerTimeout::of_majority(
                "meta.elect",
                config.options.meta.elect,
                voters.clone().copied(),
            ),
            AnswerTimeout::of_majority(
                "meta.register_timeout",
                config.options.meta.register_timeout,
                voters.copied(),
            ),
        ]
    }

    /// Time to reconnect, elect leaders and serve all slots, expire dead clients, repair losses by comparison, and run one
    /// comparison of followers and one expiry of tombstones.
    fn calm_budget(config: &Config<SessionData>) -> Span {
        let options = &config.options;
        if options.generation == Generation::V5 {
            return options.recovery() + options.ring.dirt() + options.lag() * 2 + options.gone();
        }
        let followed = options.data.follower_compare_interval + options.data.timeout * 2;
        options.recovery() + options.gone() + options.lag() * 2 + followed + options.client.give_up
    }

    /// Session servers acknowledge registrations at once, long before a meta leader has assigned the slots.
    fn startup_time(
        config: &Config<SessionData>,
        guarantee: &Guarantee<SessionData>,
    ) -> Option<Span> {
        Some(match guarantee {
            Guarantee::Prompt { .. } => config.options.client.connect,
            _ => config.options.startup(),
        })
    }

    fn holds_despite(
        config: &Config<SessionData>,
        _: &Guarantee<SessionData>,
        fault: ServerFault,
    ) -> bool {
        match fault {
            ServerFault::Down(_) => true,
            // Otherwise changes are ordered by the wall clock.
            ServerFault::Clock(_) => {
                config.options.generation == Generation::V6
                    && config.options.rules.monotonic_versions
            }
            ServerFault::Disk(node) => node.letter() != META,
            // In version 5 the retries of a publish run out before a data server is known, and only a renewal repairs that.
            ServerFault::Start => config.options.generation == Generation::V6,
            _ => false,
        }
    }

    /// Rebalancing moves a few slots at a time, so it can outlast the recovery timeout.
    fn backlog(cluster: &impl Cluster<SessionData>) -> u64 {
        imbalance(cluster)
    }

    fn settled(cluster: &impl Cluster<SessionData>) -> Result<(), String> {
        Self::convergence(cluster).map_err(|divergence| divergence.text)
    }

    fn convergence(cluster: &impl Cluster<SessionData>) -> Result<(), Divergence> {
        check_converged(cluster)
    }
}

fn option_warnings(config: &Config<SessionData>, _: &Conditions) -> Vec<(&'static str, String)> {
    let other = match config.options.generation {
        Generation::V6 => "ring",
        Generation::V5 => "slots",
    };
    let help = format!("it has an effect only with `generation = \"{other}\"`");
    let ignored = config.options.ignored_rules().into_iter();
    ignored.map(|rule| (rule, help.clone())).collect()
}
