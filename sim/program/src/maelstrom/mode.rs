//! Maelstrom's protocol as a [`Mode`].

use std::fmt;

use netsplit::{
    Cluster, Config, CustomGuarantee, Extras, FaultModel, Guarantee, Mode, Never, NodeClass,
    NodeId, OpKind, Operation, Protocol, Size, Span,
};
use netsplit_testbed::generate::check_survives;
use netsplit_testbed::scenario::ModeInfo;

use super::checks;
use super::client::Client;
use super::consumer;
use super::exchange::{Request, Response};
use super::message::Message;
use super::options::Options;
use super::server::Server;
use crate::host::guests::Failures;
use crate::text::printable;

/// The name of the only operation that the world knows.
pub(crate) const OPERATION: &str = "request";

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Maelstrom;

/// The node that programs call `n` with this number.
pub(crate) fn node_id(number: u32) -> NodeId {
    NodeId::server(number + 1).previous()
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Timer {
    /// A thread of the program stops waiting.
    Wake,
    /// A message arrives at a service, or from one.
    Services,
    /// A second of the time for `init` or `topology` is over.
    Setup,
    /// A client gives up.
    Timeout,
    /// A client repeats a final read.
    Retry,
}

/// The only record on a node's disk. It stands for the node's directory: without it, that has been wiped.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Formatted;

impl Size for Formatted {}

impl fmt::Display for Formatted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an empty directory")
    }
}

impl Protocol for Maelstrom {
    type Message = Message;
    type Timer = Timer;
    type Record = Formatted;
    type Request = Request;
    type Response = Response;
    type Note = Never;
    type Options = Options;
}

impl Mode for Maelstrom {
    const NAME: &'static str = "program";
    const ABOUT: &'static str =
        "an unchanged node for Maelstrom, in any language, under one of the workloads";
    const SERVERS: &'static [NodeClass] = &[NodeClass::alike(1..=100)];
    const OPERATIONS: &'static [Operation<Self>] = &[Operation::new(
        OPERATION,
        "the next operation of the workload, so `mix` may be left out",
        OpKind::ReadWrite,
        // The clients choose their own.
        |_, _| Request::new(0, consumer::poll()),
    )];
    const EXCLUDED_FAULTS: &'static [&'static str] = super::scenario::REFUSED_FAULTS;
    const HOLDS_EFFECTS: bool = false;
    const READS_SYSTEM_CLOCK: bool = false;
    const OPTION_DOCS: &'static str =
        concat!(include_str!("options.rs"), include_str!("../identity.rs"));
    const EXTRAS: Extras<Self> = Extras {
        numbers_from_zero: true,
        choose_request: Some(Client::choose),
        validate,
        message_label,
        ..Extras::DEFAULT
    };

    type Server = Server;
    type Client = Client;
    type Invariants = Failures;

    fn promises(_: &Config<Self>) -> Vec<Guarantee<Self>> {
        Vec::new()
    }

    fn custom_guarantees(config: &Config<Self>) -> Vec<CustomGuarantee<Self>> {
        checks::guarantees(&config.options)
    }

    /// A restarted node has 10s for `init` and 10s for `topology`.
    fn calm_budget(_: &Config<Self>) -> Span {
        Span::secs(30)
    }

    fn settled(cluster: &impl Cluster<Self>) -> Result<(), String> {
        let starting = cluster.up().find_map(|(id, it)| Some((id, it.awaited()?)));
        starting.map_or(Ok(()), |(id, kind)| {
            Err(format!("{id} has not answered `{kind}`"))
        })
    }

    fn final_reads_delay(config: &Config<Self>) -> Option<Span> {
        let workload = config.options.workload;
        (!workload.0.final_reads(None).is_empty() || workload.has_logs()).then_some(Span::secs(10))
    }

    /// What a program survives is for its scenario to say.
    fn fault_model(_: &Config<Self>) -> FaultModel {
        FaultModel {
            lost_servers: u32::MAX,
            drift_ppm: 100_000,
            ..FaultModel::default()
        }
    }
}

fn validate(options: &Options) -> Result<(), (&'static str, String)> {
    options.validate()?;
    check_survives(&ModeInfo::of::<Maelstrom>(), &options.survives.names())
        .map_err(|help| ("survives", help))
}

fn message_label(message: &Message) -> Option<String> {
    let kind = message.body().kind();
    (!kind.is_empty()).then(|| printable(kind, 40))
}
