//! The register as a system under test: everything beyond its algorithm.

use netsplit::kv::{self, Request, Response};
use netsplit::replication::{Replicas, TrackedWrite, Tracker};
use netsplit::{
    Cluster, Config, Effect, Guarantee, InjectedBug, Input, InvariantViolation, Invariants, Mode,
    Never, NodeClass, NodeId, Now, Operation, Outbox, Process, Protocol, RetryingClient, Size,
    Span, SpanRange,
};
use serde::{Deserialize, Serialize};

use crate::register::{Entry, Message, PRIMARY, Server, Timer};

/// The mode, and the types of its protocol.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Register;

impl Protocol for Register {
    type Message = Message;
    type Timer = Timer;
    type Record = Entry;
    type Request = Request;
    type Response = Response;
    type Note = Never;
    type Options = Options;
}

/// Options that a scenario may set under `[options]`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Options {
    /// Time after which a message without a response is sent again.
    pub(crate) resend: SpanRange,
    /// Largest number of entries that are sent to a backup at once.
    pub(crate) batch: usize,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            resend: SpanRange::new(Span::millis(40), Span::millis(60)),
            batch: 64,
        }
    }
}

netsplit::kinds! { Message {
    "request" => Self::Request(..),
    "response" => Self::Response(..),
    "append" => Self::Append(..),
    "append_ok" => Self::AppendOk(_),
} }

// Bytes on links and disks. An empty `impl` is enough while their bandwidth is unlimited.
impl Size for Message {
    fn size(&self) -> usize {
        8 + match self {
            Message::Request(_, request) => request.size(),
            Message::Response(_, response) => response.size(),
            Message::Append(_, entry) => entry.size(),
            Message::AppendOk(_) => 0,
        }
    }
}

impl Size for Entry {
    fn size(&self) -> usize {
        16 + self.request.size()
    }
}

impl Mode for Register {
    const NAME: &'static str = "register";
    const ABOUT: &'static str = "primary and backups, without failover; linearizable";
    const SERVERS: &'static [NodeClass] = &[NodeClass::alike(2..=9)];
    const OPERATIONS: &'static [Operation<Register>] = &kv::operations();
    const ROLES: &'static [&'static str] = &["primary", "backup"];
    const BUGS: &'static [InjectedBug<Server>] = &[InjectedBug {
        name: "backup_skips_flush",
        about: "a backup acknowledges entries that it did not flush",
        plant: || Box::new(backup_skips_flush),
    }];
    const REPLICATION: Option<Tracker<Register>> = Some(track_write);

    type Server = Server;
    type Client = RetryingClient<Register>;
    type Invariants = RegisterInvariants;

    fn observed_value(
        request: &Request,
        response: &Response,
    ) -> Option<(kv::Key, Option<kv::Value>)> {
        kv::observed_value(request, response)
    }

    fn promises(_: &Config<Register>) -> Vec<Guarantee<Register>> {
        vec![
            Guarantee::Linearizable(kv::view),
            Guarantee::Durable(kv::view),
        ]
    }

    /// Long enough for a backup that was down for the whole fault phase to catch up.
    fn calm_budget(_: &Config<Register>) -> Span {
        Span::secs(10)
    }

    fn settled(cluster: &impl Cluster<Register>) -> Result<(), String> {
        let primary = cluster.server(PRIMARY).ok_or("the primary is down")?;
        let (committed, length) = (primary.committed, primary.log.len());
        if committed < length {
            return Err(format!("{committed} of {length} entries are on every disk"));
        }
        Ok(())
    }
}

/// A write is replicated once every log has its entry. Its revision is the index of that entry, from 1.
fn track_write(
    _: &Replicas<'_, Register>,
    request: &Request,
    response: &Response,
) -> Option<TrackedWrite<Register>> {
    let (request, Response::Written(revision)) = (*request, *response) else {
        return None;
    };
    Some(TrackedWrite::at_every_server(move |server: &Server| {
        let entry = server.log.get(revision.0 as usize - 1);
        entry.is_some_and(|entry| entry.request == request)
    }))
}

/// Committed entries are on every disk.
#[derive(Default)]
pub(crate) struct RegisterInvariants {
    committed: usize,
}

impl Invariants<Register> for RegisterInvariants {
    const NAMES: &'static [&'static str] = &["committed_is_on_every_disk"];

    fn after_step(
        &mut self,
        cluster: &impl Cluster<Register>,
        _: NodeId,
        found: &mut Vec<InvariantViolation>,
    ) {
        let Some(primary) = cluster.server(PRIMARY) else {
            return;
        };
        if std::mem::replace(&mut self.committed, primary.committed) >= primary.committed {
            return;
        }
        for id in cluster.servers() {
            let (records, committed) = (cluster.disk(*id).records, primary.committed);
            // After a crash the last record can be torn: it counts as missing.
            if !matches!(records.get(committed - 1), Some(Ok(_))) {
                let evidence =
                    format!("entry {committed} is committed, but {id} does not have it on disk");
                found.push(InvariantViolation::new(Self::NAMES[0], evidence));
            }
        }
    }
}

fn backup_skips_flush(
    server: &mut Server,
    now: Now,
    input: Input<Register>,
    out: &mut Outbox<Register>,
) {
    let is_append = matches!(input, Input::Delivered(_, Message::Append(..)));
    server.step(now, input, out);
    if is_append {
        let effects = out.effects_mut();
        effects.retain(|effect| !matches!(effect, Effect::Flush(_)));
    }
}
