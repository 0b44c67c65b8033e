//! Messages: those of the crate between servers, and requests and responses of clients.

use std::fmt;

use netsplit::kv::{Request, Response};
use netsplit::plural::counted;
use netsplit::{Kinds, NodeId, OpId, Size};
use omnipaxos::messages::Message as Inner;
use omnipaxos::messages::ballot_leader_election::HeartbeatMsg;
use omnipaxos::messages::sequence_paxos::PaxosMsg;
use omnipaxos::util::LogSync;

use crate::storage::{Command, Round};

/// A message.
#[derive(Clone, Debug)]
pub(crate) enum Message {
    /// Client to server.
    Request(OpId, Request),
    /// Server to client.
    Response(OpId, Response),
    /// Between servers.
    Peer(PeerMessage),
    /// Part of a large message between servers, with its size. The last part is the message itself.
    Part(usize),
}

/// A message of the crate.
#[derive(Clone, Debug)]
pub(crate) struct PeerMessage {
    pub(crate) inner: Inner<Command>,
    /// Size of what is not sent yet.
    bytes: usize,
}

impl PeerMessage {
    pub(crate) fn new(inner: Inner<Command>) -> PeerMessage {
        let entries: &[Command] = match &inner {
            Inner::SequencePaxos(message) => match &message.msg {
                PaxosMsg::Promise(promise) => match &promise.log_sync {
                    Some(sync) => &sync.suffix,
                    None => &[],
                },
                PaxosMsg::AcceptSync(accept) => &accept.log_sync.suffix,
                PaxosMsg::AcceptDecide(accept) => &accept.entries,
                PaxosMsg::ProposalForward(entries) => entries,
                _ => &[],
            },
            Inner::BLE(_) => &[],
        };
        let bytes = 40 + entries.iter().map(Size::size).sum::<usize>();
        PeerMessage { inner, bytes }
    }

    /// Receiver.
    pub(crate) fn to(&self) -> NodeId {
        NodeId::server(self.inner.get_receiver() as u32)
    }

    /// Splits off a first part of this size; `None` if the rest fits.
    pub(crate) fn split_off(&mut self, bytes: usize) -> Option<Message> {
        if self.bytes <= bytes {
            return None;
        }
        self.bytes -= bytes;
        Some(Message::Part(bytes))
    }

    /// Name of the message in the crate.
    fn name(&self) -> &'static str {
        match &self.inner {
            Inner::BLE(message) => match message.msg {
                HeartbeatMsg::Request(_) => "heartbeat",
                HeartbeatMsg::Reply(_) => "heartbeat_reply",
            },
            Inner::SequencePaxos(message) => match message.msg {
                PaxosMsg::PrepareReq(_) => "prepare_req",
                PaxosMsg::Prepare(_) => "prepare",
                PaxosMsg::Promise(_) => "promise",
                PaxosMsg::AcceptSync(_) => "accept_sync",
                PaxosMsg::AcceptDecide(_) => "accept_decide",
                PaxosMsg::Accepted(_) => "accepted",
                PaxosMsg::NotAccepted(_) => "not_accepted",
                PaxosMsg::Decide(_) => "decide",
                PaxosMsg::ProposalForward(_) => "proposal_forward",
                // Compaction and reconfiguration are not in use.
                PaxosMsg::Compaction(_)
                | PaxosMsg::AcceptStopSign(_)
                | PaxosMsg::ForwardStopSign(_) => "other",
            },
        }
    }
}

impl Kinds for Message {
    const KINDS: &'static [&'static str] = &[
        "request",
        "response",
        "part",
        "heartbeat",
        "heartbeat_reply",
        "prepare_req",
        "prepare",
        "promise",
        "accept_sync",
        "accept_decide",
        "accepted",
        "not_accepted",
        "decide",
        "proposal_forward",
        "other",
    ];

    fn kind(&self) -> usize {
        let name = match self {
            Message::Request(..) => "request",
            Message::Response(..) => "response",
            Message::Part(_) => "part",
            Message::Peer(message) => message.name(),
        };
        let place = Self::KINDS.iter().position(|kind| *kind == name);
        place.expect("every name is in the list")
    }
}

impl Size for Message {
    fn size(&self) -> usize {
        match self {
            Message::Request(_, request) => 4 + request.size(),
            Message::Response(_, response) => 4 + response.size(),
            Message::Peer(message) => message.size(),
            Message::Part(bytes) => *bytes,
        }
    }
}

impl Size for PeerMessage {
    fn size(&self) -> usize {
        self.bytes
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Request(op, request) => write!(f, "request {op}: {request}"),
            Message::Response(op, response) => write!(f, "response {op}: {response}"),
            Message::Peer(message) => message.fmt(f),
            Message::Part(bytes) => write!(f, "part of {bytes} bytes"),
        }
    }
}

/// For example `accept_sync 4.n2, 3 entries from 22, decided 24`.
impl fmt::Display for PeerMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())?;
        let message = match &self.inner {
            Inner::SequencePaxos(message) => message,
            Inner::BLE(message) => {
                return match &message.msg {
                    HeartbeatMsg::Request(request) => write!(f, " {}", request.round),
                    HeartbeatMsg::Reply(reply) => {
                        let (ballot, leader) = (Round(reply.ballot), Round(reply.leader));
                        write!(f, " {}, ballot {ballot}, leader {leader}", reply.round)
                    }
                };
            }
        };
        let sync = |f: &mut fmt::Formatter<'_>, sync: &LogSync<Command>| {
            write!(
                f,
                ", {} from {}",
                counted(sync.suffix.len(), "entry"),
                sync.sync_idx
            )
        };
        match &message.msg {
            PaxosMsg::PrepareReq(request) => write!(f, " {}", Round(request.n)),
            PaxosMsg::Prepare(prepare) => {
                let accepted = (prepare.accepted_idx, Round(prepare.n_accepted));
                write!(f, " {}, ", Round(prepare.n))?;
                write!(f, "accepted {} in {}, ", accepted.0, accepted.1)?;
                write!(f, "decided {}", prepare.decided_idx)
            }
            PaxosMsg::Promise(promise) => {
                let accepted = (promise.accepted_idx, Round(promise.n_accepted));
                write!(f, " {}, ", Round(promise.n))?;
                write!(f, "accepted {} in {}, ", accepted.0, accepted.1)?;
                write!(f, "decided {}", promise.decided_idx)?;
                promise.log_sync.iter().try_for_each(|log| sync(f, log))
            }
            PaxosMsg::AcceptSync(accept) => {
                write!(f, " {}", Round(accept.n))?;
                sync(f, &accept.log_sync)?;
                write!(f, ", decided {}", accept.decided_idx)
            }
            PaxosMsg::AcceptDecide(accept) => {
                let (entries, decided) = (accept.entries.len(), accept.decided_idx);
                write!(
                    f,
                    " {}, {}, decided {decided}",
                    Round(accept.n),
                    counted(entries, "entry")
                )
            }
            PaxosMsg::Accepted(accepted) => {
                write!(f, " {}, up to {}", Round(accepted.n), accepted.accepted_idx)
            }
            PaxosMsg::NotAccepted(refusal) => write!(f, ", promised {}", Round(refusal.n)),
            PaxosMsg::Decide(decide) => {
                write!(f, " {}, up to {}", Round(decide.n), decide.decided_idx)
            }
            PaxosMsg::ProposalForward(entries) => {
                write!(f, ", {}", counted(entries.len(), "entry"))
            }
            PaxosMsg::Compaction(_)
            | PaxosMsg::AcceptStopSign(_)
            | PaxosMsg::ForwardStopSign(_) => write!(f, ": {:?}", message.msg),
        }
    }
}
