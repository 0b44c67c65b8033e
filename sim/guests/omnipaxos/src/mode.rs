//! The crate as a system under test.

use netsplit::generator::Theme;
use netsplit::kv::{self, Key, Request, Response, Value};
use netsplit::recovery::majority;
use netsplit::{
    Cluster, Config, Divergence, Extras, FaultModel, GeneratorConfig, Guarantee, InjectedBug, Mode,
    NodeClass, NodeId, Operation, Span, divergence,
};

use crate::bugs;
use crate::client::Client;
use crate::invariants::{self, DecidedLog};
use crate::options::Options;
use crate::protocol::OmniPaxos;
use crate::server::Server;

impl Mode for OmniPaxos {
    const NAME: &'static str = "omnipaxos";
    const ABOUT: &'static str = "the crate `omnipaxos` with a key-value store; linearizable";
    const SERVERS: &'static [NodeClass] = &[NodeClass::alike(2..=9)];
    const OPERATIONS: &'static [Operation<OmniPaxos>] = &kv::operations();
    const ROLES: &'static [&'static str] = &["leader", "follower"];
    const STREAMS: bool = true;
    const CLIENT_STREAMS: bool = false;
    const BUGS: &'static [InjectedBug<Server>] = bugs::ALL;
    const CONSEQUENCES: &'static [&'static str] = invariants::CONSEQUENCES;
    const OPTION_DOCS: &'static str = include_str!("options.rs");
    const GENERATOR: GeneratorConfig = GeneratorConfig {
        options: &[
            &["", "", "resend_message_tick_timeout = 10"],
            &[
                "",
                "",
                "batch_size = 4\nflush_batch_tick_timeout = 1",
                "batch_size = 50\nflush_batch_tick_timeout = 5",
            ],
        ],
        // The log is never compacted. One of larger values takes longer to send than the crate waits until it sends it again.
        values: &["16B", "16B", "16B", "200B", "1KiB"],
        ..GeneratorConfig::DEFAULT
    };
    const EXTRAS: Extras<Self> = Extras {
        themes: &[
            Theme::DEFAULT,
            Theme {
                name: "smallest clusters",
                nodes: &["2"],
                ..Theme::DEFAULT
            },
        ],
        validate: Options::validate,
        ..Extras::DEFAULT
    };

    type Server = Server;
    type Client = Client;
    type Invariants = DecidedLog;

    fn observed_value(request: &Request, response: &Response) -> Option<(Key, Option<Value>)> {
        kv::observed_value(request, response)
    }

    fn promises(_: &Config<OmniPaxos>) -> Vec<Guarantee<OmniPaxos>> {
        vec![
            Guarantee::Linearizable(kv::view),
            Guarantee::Durable(kv::view),
        ]
    }

    /// A server that has lost its disk stays down, so a majority must keep theirs.
    fn fault_model(config: &Config<OmniPaxos>) -> FaultModel {
        let servers = config.servers.len();
        FaultModel {
            lost_servers: (servers - majority(servers)) as u32,
            drift_ppm: 100_000,
            ..FaultModel::default()
        }
    }

    fn can_make_progress(
        config: &Config<OmniPaxos>,
        _: &impl Cluster<OmniPaxos>,
        core: &[NodeId],
    ) -> bool {
        core.len() >= majority(config.servers.len())
    }

    /// A few timeouts of connections, of heartbeat rounds, of messages that are sent again, and of clients.
    fn calm_budget(config: &Config<OmniPaxos>) -> Span {
        let options = &config.options;
        let ticks = options.election_tick_timeout + options.resend_message_tick_timeout;
        (options.link_timeout + options.tick.max * ticks + options.retry.max) * 5
    }

    fn settled(cluster: &impl Cluster<OmniPaxos>) -> Result<(), String> {
        Self::convergence(cluster).map_err(|divergence| divergence.text)
    }

    fn convergence(cluster: &impl Cluster<OmniPaxos>) -> Result<(), Divergence> {
        let executed = |server: &Server| server.state_machine.executed;
        let most = cluster.up().map(|(_, server)| executed(server)).max();
        let most = most.unwrap_or_default();
        let mut sound = cluster.up().filter(|(id, _)| cluster.is_sound(*id));
        match sound.find(|(_, server)| executed(server) < most) {
            Some((id, server)) => Err(divergence!(
                [id],
                "{id} has executed {} of {most} decided entries",
                executed(server)
            )),
            None => Ok(()),
        }
    }
}
