//! Zone synchronisation as a system under test: operations, guarantees and fault model.

use netsplit::generator::BandwidthLimit;
use netsplit::injected_bug::InjectedBug;
use netsplit::process::Config;
use netsplit::replication::Tracker;
use netsplit::{
    Cloning, Cluster, Divergence, Extras, FaultModel, GeneratorConfig, Guarantee, Mode, NodeClass,
    NodeId, OpKind, Operation, ServerFault, Span, View,
};

use super::client::Client;
use super::convergence::converged;
use super::invariants::{self, ZoneSyncInvariants};
use super::module::Module;
use super::node::Node;
use super::options::{Discovery, Options};
use super::protocol::ZoneSync;
use super::request::{self, Request};
use super::{bugs, generator, replication, warnings};

impl Mode for ZoneSync {
    const NAME: &'static str = "zone_sync";
    const ABOUT: &'static str = "NGINX Plus zone synchronisation of key-value pairs, sticky sessions and request limits, hardened: eventually consistent, the last write wins";
    const SERVERS: &'static [NodeClass] = &[NodeClass::alike(1..=1000)];
    const STREAMS: bool = true;
    const CLIENT_STREAMS: bool = false;
    const READS_SYSTEM_CLOCK: bool = false;
    // No message promises durability, and an opening that waited for a slow disk would use up `connect_timeout`.
    const HOLDS_EFFECTS: bool = false;
    const OPERATIONS: &'static [Operation<ZoneSync>] = &[
        Operation {
            name: "get",
            about: "read a pair",
            does: OpKind::Read,
            request: |_, args| Request::Get(args.key),
        },
        Operation {
            name: "find",
            about: "read a pair that was written somewhere, and repeat that while the node has no record of it",
            does: OpKind::Read,
            request: |_, args| Request::Find(args.key),
        },
        Operation {
            name: "put",
            about: "write a pair",
            does: OpKind::Write,
            request: |config, args| Request::Put(args.key, args.value, config.options.keyval.ttl),
        },
        Operation {
            name: "brief",
            about: "write a pair with a short TTL",
            does: OpKind::Write,
            request: |config, args| {
                Request::Put(args.key, args.value, config.options.keyval.short_ttl)
            },
        },
        Operation {
            name: "patch",
            about: "change a pair that exists",
            does: OpKind::Write,
            request: |config, args| Request::Patch(args.key, args.value, config.options.keyval.ttl),
        },
        Operation {
            name: "delete",
            about: "delete a pair",
            does: OpKind::Write,
            request: |_, args| Request::Delete(args.key),
        },
        Operation {
            name: "visit",
            about: "use a sticky session",
            does: OpKind::ReadWrite,
            request: |config, args| Request::Visit(args.key, args.value, config.options.sticky.ttl),
        },
        Operation {
            name: "call",
            about: "make a request under a limit",
            does: OpKind::Write,
            request: |_, args| Request::Call(args.key),
        },
    ];
    const BUGS: &'static [InjectedBug<Node>] = bugs::ALL;
    /// A node executes each copy of a request, and a copy that is late replaces what was written since. The requests of the real
    /// system arrive over connections, which deliver no copies.
    const EXCLUDED_FAULTS: &'static [&'static str] = &["late_duplicate"];
    const GENERATOR: GeneratorConfig = generator::GENERATOR;
    const BANDWIDTH_LIMITS: &'static [BandwidthLimit] = generator::BANDWIDTH_LIMITS;
    const REPLICATION: Option<Tracker<ZoneSync>> = Some(replication::track);

    const CONSEQUENCES: &'static [&'static str] = invariants::CONSEQUENCES;
    const OPTION_DOCS: &'static str = include_str!("options.rs");
    const MESSAGE_DOCS: &'static [&'static str] =
        &[include_str!("message.rs"), include_str!("frame.rs")];
    const EVENT_DOCS: &'static [&'static str] = &[include_str!("events.rs")];
    const EXTRAS: Extras<Self> = Extras {
        queues: &Module::ZONES,
        real_bugs: bugs::real::ALL,
        themes: generator::THEMES,
        bench: generator::BENCH,
        validate: Options::check,
        option_warnings: warnings::of_options,
        damage: Some(|message, bits| {
            if let crate::Message::Frame(frame) = message {
                frame.damage(bits);
            }
        }),
        cloning: Some(Cloning::CLONE),
        ..Extras::DEFAULT
    };

    type Server = Node;
    type Client = Client;
    type Invariants = ZoneSyncInvariants;

    fn uses_dns(config: &Config<ZoneSync>) -> bool {
        config.options.discovery == Discovery::Names
    }

    /// Pairs and sessions have the same guarantees.
    ///
    /// Without a fault, a change reaches every node after one interval and one message. Between nodes without a connection
    /// it takes longer: other nodes relay it once the broken connection is detected and all records are compared.
    fn promises(config: &Config<ZoneSync>) -> Vec<Guarantee<ZoneSync>> {
        let Config { servers, options } = config;
        let lag = options.lag();
        let recovery = options.recovery();
        let hops = servers.len().max(2) as u64 - 1;
        let mut guarantees = Vec::new();
        for (view, overflows) in [
            (
                request::kv_calls as View<ZoneSync>,
                options.keyval.overflows,
            ),
            (request::session_calls, false),
        ] {
            let all = [
                Guarantee::Genuine(view),
                Guarantee::Monotonic(view),
                Guarantee::NewestWins {
                    view,
                    settles: recovery,
                },
                Guarantee::ReadYourWrites {
                    view,
                    direct: lag,
                    through: recovery + lag * hops + options.anti_entropy_interval * hops,
                    recovery,
                },
                Guarantee::Expires(view),
            ];
            let allows_missing_keys = |guarantee: &Guarantee<ZoneSync>| {
                matches!(guarantee, Guarantee::Genuine(_) | Guarantee::Expires(_))
            };
            let all = all.into_iter();
            guarantees.extend(all.filter(|it| !overflows || allows_missing_keys(it)));
        }
        guarantees.push(Guarantee::prompt(request::served_call, 4, 0, recovery));
        // Nodes with different versions of the module do not share the limit.
        if options.limit.overrides.share_all(options.limit.capacity) {
            guarantees.push(Guarantee::Limited {
                view: request::limit_calls,
                rate: options.limit.rate.into(),
                burst: options.limit.burst.into(),
                lag,
                recovery,
            });
            guarantees.push(Guarantee::NoNeedlessRefusals {
                view: request::limit_calls,
                rate: options.limit.rate.into(),
                burst: options.limit.burst.into(),
                lag,
                resend: options.request_timeout.min,
                startup: options.startup(),
                recovery,
            });
        }
        // A node without the zone, or with a smaller one, does not know all sessions.
        if options.sticky.overrides.share_all(options.sticky.capacity) {
            guarantees.push(Guarantee::SessionAffinity {
                view: request::session_calls,
                lag,
                startup: options.startup(),
                recovery,
            });
        }
        guarantees
    }

    /// No guarantee rests on the disk of a node: all records that were replicated survive on other nodes. In each interval a node
    /// compares its records with one peer.
    fn fault_model(config: &Config<ZoneSync>) -> FaultModel {
        let peers = config.servers.len().saturating_sub(1) as u64;
        FaultModel {
            lost_servers: config.servers.len() as u32,
            lying_flushes: true,
            drift_ppm: 500_000,
            clocks_apart: Some(config.options.keyval.tombstone_margin),
            queue_missed: config.options.anti_entropy_interval * peers,
        }
    }

    /// Any single node serves requests.
    fn can_make_progress(
        _: &Config<ZoneSync>,
        _: &impl Cluster<ZoneSync>,
        core: &[NodeId],
    ) -> bool {
        !core.is_empty()
    }

    /// Time for all nodes to find each other and reconnect,
    /// for each to compare its records with all peers in turn, and for a client to repeat an operation that timed out.
    /// Comparisons may have to wait for a node whose clock is behind: it keeps a newer record with a short
    /// time to live for longer, and takes an older one only after that.
    fn calm_budget(config: &Config<ZoneSync>) -> Span {
        let options = &config.options;
        let comparisons = options.anti_entropy_interval * (config.servers.len() as u64 + 1).max(4);
        options.discovery_delay() + options.recovery() * 2 + comparisons + options.operation_timeout
    }

    fn startup_time(config: &Config<ZoneSync>, _: &Guarantee<ZoneSync>) -> Option<Span> {
        Some(config.options.startup())
    }

    fn holds_despite(
        config: &Config<ZoneSync>,
        guarantee: &Guarantee<ZoneSync>,
        fault: ServerFault,
    ) -> bool {
        let options = &config.options;
        let is_prompt = matches!(guarantee, Guarantee::Prompt { .. });
        match fault {
            // A client that takes the nodes in turn waits for each one that is down.
            ServerFault::Down(_) => !(is_prompt && options.new_node_per_request),
            // Buckets leak by the wall clock, and without a hybrid clock it orders the writes.
            ServerFault::Clock(_) => {
                options.hybrid_clock
                    && !matches!(
                        guarantee,
                        Guarantee::Limited { .. } | Guarantee::NoNeedlessRefusals { .. }
                    )
            }
            ServerFault::Disk(_) => !options.keyval.state,
            // A node responds without asking another.
            ServerFault::Link(..) => is_prompt,
            _ => false,
        }
    }

    fn settled(cluster: &impl Cluster<ZoneSync>) -> Result<(), String> {
        Self::convergence(cluster).map_err(|divergence| divergence.text)
    }

    fn convergence(cluster: &impl Cluster<ZoneSync>) -> Result<(), Divergence> {
        converged(cluster)
    }
}
