//! openraft as a system under test: a linearizable key-value store on its log.

use std::rc::Rc;

use netsplit::generator::Theme;
use netsplit::{
    Cluster, Divergence, Extras, GeneratorConfig, Guarantee, InvariantViolation, NodeId, Operation,
    Role, Span, SpanRange, kv,
};
use netsplit_async::{Async, AsyncProcess, Memory, Node, Operations, Service};
use openraft::ServerState;

use crate::invariants::RaftInvariants;
use crate::options::Options;
use crate::replica::Replica;
use crate::{client, convergence, invariants, server};

/// The marker type of the mode.
pub(crate) struct OpenRaft;

impl Service for OpenRaft {
    const NAME: &'static str = "openraft";
    const OPTION_DOCS: &'static str = include_str!("options.rs");
    const ABOUT: &'static str = "key-value store on the crate openraft; linearizable";
    const OPERATIONS: &'static [Operation<Async<OpenRaft>>] = &kv::operations();
    const ROLES: &'static [&'static str] = &["leader", "follower", "candidate", "learner"];
    const INVARIANTS: &'static [&'static str] = invariants::NAMES;
    const GENERATOR: GeneratorConfig = GeneratorConfig {
        options: &[
            &[
                "",
                "snapshot_interval = 50\ncatch_up_entries = 5",
                "snapshot_interval = 5\ncatch_up_entries = 0",
            ],
            &[
                "",
                "membership_interval = \"200ms\"",
                "membership_interval = \"1500ms\"\nvoters = 3",
            ],
            &["", "transfer_interval = \"700ms\""],
            &["", "", "report_delay = \"5ms\""],
            &["", "pre_vote = true"],
            // An append has 50 ms then. Generated round trips take up to 40, which is too long for the default: `short_timeout.toml`.
            &["heartbeat_interval = \"67ms\""],
        ],
        // At most fifty election timeouts.
        storm: SpanRange::new(Span::secs(5), Span::secs(15)),
        target: Some("leader"),
        ..GeneratorConfig::DEFAULT
    };
    const EXTRAS: Extras<Async<Self>> = Extras {
        themes: &[
            Theme::DEFAULT,
            Theme {
                name: "smallest clusters",
                nodes: &["1", "2", "2"],
                // No transfers, after which an only voter takes no writes: `only_voter.toml`.
                required_options: &["transfer_interval = \"1h\""],
                ..Theme::DEFAULT
            },
        ],
        ..Extras::DEFAULT
    };

    type Request = kv::Request;
    type Response = kv::Response;
    type Options = Options;

    async fn server(node: Node<Options>) {
        // A process that fails is started again.
        let _ = server::serve(node).await;
    }

    async fn client(node: Node<Options>, operations: Operations<OpenRaft>) {
        client::run(node, operations).await;
    }

    fn guarantees(_: &Options) -> Vec<Guarantee<Async<OpenRaft>>> {
        vec![
            Guarantee::Linearizable(kv::view),
            Guarantee::Durable(kv::view),
        ]
    }

    fn observed_value(
        request: &kv::Request,
        response: &kv::Response,
    ) -> Option<(kv::Key, Option<kv::Value>)> {
        kv::observed_value(request, response)
    }

    /// The operator chooses voters and leaders among all servers, also those that are down, and goes on during the recovery.
    fn can_make_progress(options: &Options, servers: usize, up: usize) -> bool {
        let has_operator = options
            .membership_interval
            .or(options.transfer_interval)
            .is_some();
        up == servers || (up > servers / 2 && !has_operator)
    }

    fn role(server: &AsyncProcess<OpenRaft>) -> Option<Role> {
        let replica: Rc<Replica> = server.exposed()?;
        let metrics = replica.metrics();
        let (name, rank) = match metrics.state {
            ServerState::Leader => ("leader", metrics.current_term),
            ServerState::Follower => ("follower", 0),
            ServerState::Candidate => ("candidate", 0),
            ServerState::Learner => ("learner", 0),
            ServerState::Shutdown => return None,
        };
        Some(Role { name, rank })
    }

    fn after_step(
        cluster: &impl Cluster<Async<OpenRaft>>,
        server: NodeId,
        memory: &mut Memory,
        found: &mut Vec<InvariantViolation>,
    ) {
        if let Some(replica) = Replica::of(cluster, server) {
            let invariants: &mut RaftInvariants = memory.get();
            invariants.check(cluster, server, &replica, found);
        }
    }

    fn after_step_ready_made(
        cluster: &impl Cluster<Async<OpenRaft>>,
        server: NodeId,
        memory: &mut Memory,
        found: &mut Vec<InvariantViolation>,
    ) {
        if let Some(replica) = Replica::of(cluster, server) {
            let applied = replica.machine.take_history();
            let invariants: &mut RaftInvariants = memory.get();
            invariants.check_log(cluster, server, &replica, &applied, found);
        }
    }

    fn settled(cluster: &impl Cluster<Async<OpenRaft>>) -> Result<(), String> {
        Self::convergence(cluster).map_err(|divergence| divergence.text)
    }

    fn convergence(cluster: &impl Cluster<Async<OpenRaft>>) -> Result<(), Divergence> {
        convergence::check(cluster)
    }
}
