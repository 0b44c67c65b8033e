//! One mode for the tests that need a key-value store of their own, since each mode compiles the world anew. The option `replication`
//! selects how its clients and servers work together.

mod clients;
mod server;

use std::fmt;

use netsplit::kv::{self, Key, Request, Response, Revision, Value};
use netsplit::{
    Cluster, Config, FaultModel, Guarantee, InjectedBug, Mode, Never, NodeClass, NodeId, OpId,
    Operation, Protocol, Size, Span,
};
use serde::{Deserialize, Serialize};

use self::clients::Client;
use self::server::Server;

pub(crate) const GOSSIP_INTERVAL: Span = Span::secs(1);

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Registers;

/// `serde(default)` accepts unknown keys here. The reader of scenarios must still reject them.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Options {
    replication: Replication,
    /// Injected bug: a read returns the newest value of a quorum without storing it at a quorum.
    skips_write_back: bool,
    gossip: GossipOptions,
    failures: Failures,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Replication {
    /// Clients collect quorums themselves: the registers of Attiya, Bar-Noy and Dolev.
    #[default]
    Quorum,
    /// A client asks one server, and the servers gossip once a second. Reads can be stale.
    Gossip,
    /// Clients ask no server. They fail every operation at once until a time, and puts always.
    None,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct GossipOptions {
    /// Time from convergence to the final reads.
    delay: Option<Span>,
    /// Whether `settled` accepts any state, as that of a service whose state is hidden.
    is_opaque: bool,
    /// Whether the checker gets revision 0 in all responses.
    hides_revisions: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Failures {
    /// Time for which clients without replication fail every operation.
    last: Span,
    /// Whether a client stops in place of failing an operation. It fails none after its restart.
    client_stops: bool,
    /// Whether a server stops while it boots again.
    server_stops: bool,
    /// Time after each start at which a server stops.
    server_expires: Option<Span>,
    /// Whether the view of the checker panics at a response.
    view_panics: bool,
}

/// A value with its timestamp: a counter, and under quorums the write that chose it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct Version {
    key: Key,
    counter: u64,
    write: Option<(NodeId, OpId)>,
    value: Option<Value>,
}

impl Version {
    fn initial(key: Key) -> Version {
        Version {
            key,
            counter: 0,
            write: None,
            value: None,
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) enum Message {
    Query(OpId, Key),
    Found(OpId, Version),
    /// From a client with its operation, or as gossip without one.
    Store(Option<OpId>, Version),
    Stored(OpId, Revision),
}

netsplit::kinds! { Message {
    "query" => Self::Query(..),
    "found" => Self::Found(..),
    "store" => Self::Store(..),
    "stored" => Self::Stored(..),
} }

impl Size for Message {}
impl Size for Version {}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

impl Protocol for Registers {
    type Message = Message;
    type Timer = ();
    type Record = Version;
    type Request = Request;
    type Response = Response;
    type Note = Never;
    type Options = Options;
}

impl Mode for Registers {
    const NAME: &'static str = "registers";
    const ABOUT: &'static str = "registers on quorums, with gossip, or without replication";
    const SERVERS: &'static [NodeClass] = &[NodeClass::alike(1..=7)];
    const OPERATIONS: &'static [Operation<Registers>] = kv::operations().split_at(2).0;
    const BUGS: &'static [InjectedBug<Server>] = &[
        InjectedBug::new("skips_writes", "", || Box::new(server::skips_writes)),
        InjectedBug::new("never_gossips", "", || Box::new(server::never_gossips)),
    ];

    type Server = Server;
    type Client = Client;
    type Invariants = ();

    fn promises(config: &Config<Registers>) -> Vec<Guarantee<Registers>> {
        let options = &config.options;
        vec![match options.replication {
            Replication::Gossip if options.gossip.hides_revisions => {
                Guarantee::Durable(|request, response| {
                    let hidden = response.map(|response| match *response {
                        Response::Found(value, _) => Response::Found(value, Revision(0)),
                        Response::Written(_) => Response::Written(Revision(0)),
                    });
                    kv::view(request, hidden.as_ref())
                })
            }
            Replication::Gossip => Guarantee::Durable(kv::view),
            _ if options.failures.view_panics => Guarantee::Linearizable(|request, response| {
                assert!(response.is_none(), "no responses");
                kv::view(request, response)
            }),
            _ => Guarantee::Linearizable(kv::view),
        }]
    }

    fn fault_model(config: &Config<Registers>) -> FaultModel {
        FaultModel {
            lost_servers: u32::from(config.options.replication == Replication::None),
            ..FaultModel::default()
        }
    }

    fn calm_budget(config: &Config<Registers>) -> Span {
        Span::secs(match config.options.replication {
            Replication::Quorum => 5,
            Replication::Gossip => 3,
            Replication::None => 2,
        })
    }

    fn final_reads_delay(config: &Config<Registers>) -> Option<Span> {
        config.options.gossip.delay
    }

    fn settled(cluster: &impl Cluster<Registers>) -> Result<(), String> {
        let state = |id: &NodeId| cluster.server(*id)?.compared_state();
        let mut pairs = cluster.servers().windows(2);
        let agree = pairs.all(|pair| state(&pair[0]) == state(&pair[1]));
        agree.then_some(()).ok_or("replicas differ".into())
    }
}
