//! The crate as a system under test. Most of it is shared with this project's own Raft.

use ::raft::eraftpb::EntryType;
use netsplit::generator::Theme;
use netsplit::kv::{self, Key, Value};
use netsplit::{
    Action, Cluster, Config, Divergence, Extras, FaultModel, GeneratorConfig, Guarantee,
    InjectedBug, Mode, NodeClass, NodeId, OpKind, Operation, Span, divergence,
};
use netsplit_raft::inspect::InspectReplica;
use netsplit_raft::log::Index;
use netsplit_raft::membership::{MAX_VOTERS, Members, ServerSet};
use netsplit_raft::request::{self, some_leader, some_voters};
use netsplit_raft::storage::{PersistentState, recover};
use netsplit_raft::{Options, Raft, RaftInvariants, Request, Response, convergence};

use crate::bugs;
use crate::client::Client;
use crate::membership::node_id;
use crate::message::{Message, PeerMessage};
use crate::protocol::{RaftCrate, raft_config};
use crate::server::Server;

const fn operations() -> [Operation<RaftCrate>; 6] {
    let [get, put, delete, cas] = kv::operations();
    let members = Operation::new("members", "change the voters", OpKind::Admin, some_voters);
    let lead = Operation::new("lead", "transfer leadership", OpKind::Admin, some_leader);
    [get, put, delete, cas, members, lead]
}

impl Mode for RaftCrate {
    /// The name of this project's own Raft, so that its scenarios run on the crate.
    const NAME: &'static str = "raft";
    const ABOUT: &'static str = "the crate `raft` with a key-value store; linearizable";
    const SERVERS: &'static [NodeClass] = &[NodeClass::alike(1..=MAX_VOTERS as u32)];
    const OPERATIONS: &'static [Operation<RaftCrate>] = &operations();
    const ROLES: &'static [&'static str] = Raft::ROLES;
    const BUGS: &'static [InjectedBug<Server>] = bugs::ALL;
    const GENERATOR: GeneratorConfig = GeneratorConfig {
        options: &[
            &[
                "",
                "snapshot_interval = 200\ncatch_up_entries = 50",
                "snapshot_interval = 20\ncatch_up_entries = 5",
            ],
            &["", "", "batch = 1", "batch_bytes = 512", "window = 1"],
            &["", "follower_reads = true"],
            &["", "initial_voters = 3"],
            &["", "", "joint_consensus = false"],
            &["", "", "", "session_ttl_entries = 500"],
            &["", "", "pre_vote = false"],
        ],
        target: Some("leader"),
        ..GeneratorConfig::DEFAULT
    };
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
        queues: Raft::EXTRAS.queues,
        themes: &[
            Theme::DEFAULT,
            Theme {
                name: "smallest clusters",
                nodes: &["1", "2", "2", "3"],
                options: &["initial_voters = 1", "follower_reads = true"],
                operations: &[("put", 50), ("members", 5)],
                after: &["becomes leader", "changes members"],
                ..Theme::DEFAULT
            },
        ],
        validate: Options::validate,
        ..Extras::DEFAULT
    };

    type Server = Server;
    type Client = Client;
    type Invariants = RaftInvariants;

    fn observed_value(request: &Request, response: &Response) -> Option<(Key, Option<Value>)> {
        request::observed_value(request, response)
    }

    fn promises(_: &Config<RaftCrate>) -> Vec<Guarantee<RaftCrate>> {
        vec![
            Guarantee::Linearizable(request::view),
            Guarantee::Durable(request::view),
        ]
    }

    /// Without pre-votes the timeouts of a slow clock and a fast one must overlap: `weakness/fast_clock_blocks_elections.toml`.
    /// The limit is half of the drift at which they no longer do.
    fn fault_model(config: &Config<RaftCrate>) -> FaultModel {
        let mut fault_model = Raft::fault_model(&raft_config(config));
        if !config.options.pre_vote {
            let election = config.options.election;
            let (min, max) = (election.min.as_nanos(), election.max.as_nanos());
            let limit = u128::from(max - min) * 500_000 / u128::from(max + min);
            fault_model.drift_ppm = fault_model.drift_ppm.min(limit as u32);
        }
        fault_model
    }

    /// The core must contain a quorum of every membership that can still be in force at a server: the newest one that it has
    /// applied, all later ones in its log, and those of a pending change. The crate switches to a membership when it is
    /// applied.
    fn can_make_progress(
        config: &Config<RaftCrate>,
        cluster: &impl Cluster<RaftCrate>,
        core: &[NodeId],
    ) -> bool {
        let mut in_flight = core.iter().flat_map(|id| cluster.messages_in_flight(*id));
        if in_flight.any(|message| is_conf_change_of_former_leader(cluster, message)) {
            return false;
        }
        let core: ServerSet = core.iter().copied().collect();
        let is_enough = |durable: &PersistentState, commit: Index| {
            let members = durable.log.all_members();
            let newest = members.iter().rposition(|(index, _)| *index <= commit);
            let mut open = members.iter().skip(newest.unwrap_or(0));
            open.all(|(_, members)| members.is_quorum(core))
        };
        let mut servers = cluster.servers().iter();
        servers.all(|id| match cluster.server(*id) {
            Some(server) => {
                let step = |members: &Members| {
                    let wanted = server.pending_conf_change?.voters;
                    // In the worst case the servers of the core leave first.
                    let is_ready = |id| wanted.contains(id) || !core.contains(id);
                    members.next_step(wanted, config.options.joint_consensus, *id, is_ready)
                };
                let newest = server.durable().log.all_members().last().map(|it| it.1);
                is_enough(server.durable(), server.commit())
                    && std::iter::successors(newest, step).all(|it| it.is_quorum(core))
            }
            None => recover(cluster.disk(*id).records)
                .map_or(true, |durable| is_enough(&durable, Index(0))),
        })
    }

    fn calm_budget(config: &Config<RaftCrate>) -> Span {
        Raft::calm_budget(&raft_config(config))
    }

    fn backlog(cluster: &impl Cluster<RaftCrate>) -> u64 {
        convergence::missing_entries(cluster)
    }

    fn settled(cluster: &impl Cluster<RaftCrate>) -> Result<(), String> {
        Self::convergence(cluster).map_err(|divergence| divergence.text)
    }

    fn convergence(cluster: &impl Cluster<RaftCrate>) -> Result<(), Divergence> {
        let late = cluster
            .up()
            .find(|(id, server)| cluster.is_sound(*id) && server.applied < server.commit());
        match late {
            Some((id, _)) => Err(divergence!(
                [id],
                "{id} has not applied all committed entries"
            )),
            None => convergence::check(cluster),
        }
    }
}

/// Whether a message has a change of members that may be in no log: a leader sends entries before its flush.
fn is_conf_change_of_former_leader(cluster: &impl Cluster<RaftCrate>, message: &Message) -> bool {
    let Message::Peer(PeerMessage { inner, .. }) = message else {
        return false;
    };
    let sender = node_id(inner.from).and_then(|id| cluster.server(id));
    let mut entries = inner.entries.iter();
    !sender.is_some_and(Server::is_leader)
        && entries.any(|entry| entry.get_entry_type() != EntryType::EntryNormal)
}
