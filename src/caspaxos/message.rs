//! Messages and timers.

use std::fmt;
use std::sync::Arc;

use netsplit::Incarnation;
use netsplit::kv::{Key, Request, Response};
use netsplit::plural::counted;
use netsplit::process::{Kinds, Size};
use netsplit_common::membership::{Members, ServerSet};
use netsplit_common::register::{self, Ballot, ChangeId, ProposerEvent, RegisterHost};

use super::CasPaxos;
use super::configuration::{Configuration, SenderConfiguration};
use super::events::Event;
use super::request::ChangeError;
use super::storage::{Content, Record};

/// A message between servers, or between a client and a server.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Message {
    /// Server to server: message of a key's register.
    Register(SenderConfiguration, Key, register::Message<Content>),
    /// Client to server: a request.
    Request {
        /// Incarnation of the client. With the client's name and `seq` it identifies the change.
        life: Incarnation,
        /// Sequence number of the request; a retry carries the same.
        seq: u64,
        /// The request.
        request: Request,
    },
    /// Server to client: the response.
    Response {
        /// Incarnation of the client.
        life: Incarnation,
        /// Sequence number of the request.
        seq: u64,
        /// The response.
        response: Response,
    },
    /// Server to server: message of the configuration register.
    ConfigurationRegister(SenderConfiguration, register::Message<Members>),
    /// Coordinator of a change to servers: asks each to confirm that it has the sender's configuration on disk. Any server
    /// sends it with `seq` 0 to learn of a newer configuration.
    Confirm {
        /// Configuration of the sender.
        configuration: SenderConfiguration,
        /// Sequence number of the question.
        seq: u64,
        /// Whether the reply names the keys that the server knows.
        keys: bool,
    },
    /// Reply to [`Message::Confirm`].
    Confirmed {
        /// Configuration of the server, which is on disk.
        configuration: SenderConfiguration,
        /// Sequence number of the question.
        seq: u64,
        /// Keys with a register at this server, if they were asked for.
        keys: Vec<Key>,
    },
    /// Coordinator of a change to servers: it has copied more keys, so no other server has to take the change over.
    CopyProgress {
        /// Configuration of the sender.
        configuration: SenderConfiguration,
        /// Number of keys that it has not copied yet.
        left: usize,
    },
    /// Server to server: a newer configuration than the receiver has.
    Configuration(Arc<Configuration>),
    /// Operator to server: make these servers the acceptors.
    AdminRequest {
        /// Incarnation of the client.
        life: Incarnation,
        /// Sequence number of the request; a retry carries the same.
        seq: u64,
        /// The requested acceptors.
        acceptors: ServerSet,
    },
    /// Server to operator: the change is done, or refused.
    AdminResponse {
        /// Incarnation of the client.
        life: Incarnation,
        /// Sequence number of the request.
        seq: u64,
        /// Reason of a refusal.
        error: Option<ChangeError>,
    },
    /// Server to the last proposer of a contended key: requests of clients, for it to propose and to respond to.
    Forward {
        /// Key of all the requests.
        key: Key,
        /// Ballot of the receiver, the highest that the sender knows of.
        ballot: Ballot,
        /// The requests. Each identifier names the client.
        requests: Vec<(ChangeId, Request)>,
    },
}

impl Message {
    /// Configuration of the sender. The outer `None` is for requests of clients, forwarded or not, and their responses.
    pub fn configuration(&self) -> Option<&SenderConfiguration> {
        match self {
            Message::Register(configuration, ..)
            | Message::ConfigurationRegister(configuration, _)
            | Message::Confirm { configuration, .. }
            | Message::Confirmed { configuration, .. }
            | Message::CopyProgress { configuration, .. } => Some(configuration),
            _ => None,
        }
    }
}

/// A timer of a server or a client.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Timer {
    /// Server: timeout of a key's register.
    Register(Key),
    /// Client: sends the request again, to another server.
    Retry,
    /// Client: gives the operation up.
    OperationTimeout,
    /// Server: timeout of the configuration register.
    ConfigurationRegister,
    /// Server: asks again for confirmations, or completes the change of another coordinator.
    AcceptorChange,
}

/// Adapter of a key's register: its messages, records and timers carry the key.
pub(super) struct KeyRegister<'a> {
    pub(super) key: Key,
    /// Configuration of this server.
    pub(super) configuration: &'a SenderConfiguration,
}

impl RegisterHost<Content> for KeyRegister<'_> {
    type Protocol = CasPaxos;

    fn message(&self, message: register::Message<Content>) -> Message {
        Message::Register(self.configuration.clone(), self.key, message)
    }

    fn record(&self, record: register::Record<Content>) -> Record {
        Record::Register(self.key, record)
    }

    fn timer(&self) -> Timer {
        Timer::Register(self.key)
    }

    fn note(&self, event: ProposerEvent) -> Option<Event> {
        Some(Event::Proposer(self.key, event))
    }
}

/// Adapter of the configuration register.
pub(super) struct ConfigurationRegister(pub(super) SenderConfiguration);

impl RegisterHost<Members> for ConfigurationRegister {
    type Protocol = CasPaxos;

    fn message(&self, message: register::Message<Members>) -> Message {
        Message::ConfigurationRegister(self.0.clone(), message)
    }

    fn record(&self, record: register::Record<Members>) -> Record {
        Record::ConfigurationRegister(record)
    }

    fn timer(&self) -> Timer {
        Timer::ConfigurationRegister
    }

    fn note(&self, event: ProposerEvent) -> Option<Event> {
        Some(Event::ConfigurationProposer(event))
    }
}

impl Kinds for Message {
    const KINDS: &'static [&'static str] = &[
        "prepare",
        "promise",
        "accept",
        "accepted",
        "refused",
        "request",
        "response",
        "confirm",
        "confirmed",
        "configuration",
        "admin_request",
        "admin_response",
        "copy_progress",
        "forward",
    ];

    fn kind(&self) -> usize {
        match self {
            Message::Register(.., message) => message.kind(),
            Message::ConfigurationRegister(_, message) => message.kind(),
            Message::Request { .. } => 5,
            Message::Response { .. } => 6,
            Message::Confirm { .. } => 7,
            Message::Confirmed { .. } => 8,
            Message::Configuration(_) => 9,
            Message::AdminRequest { .. } => 10,
            Message::AdminResponse { .. } => 11,
            Message::CopyProgress { .. } => 12,
            Message::Forward { .. } => 13,
        }
    }
}

impl Size for Message {
    fn size(&self) -> usize {
        let configuration = self.configuration().and_then(Option::as_ref);
        configuration.map_or(0, |configuration| configuration.size())
            + match self {
                Message::Register(.., message) => 4 + message.size(),
                Message::Request { request, .. } => 12 + request.size(),
                Message::Response { response, .. } => 12 + response.size(),
                Message::ConfigurationRegister(_, message) => message.size(),
                Message::Confirm { .. } => 9,
                Message::Confirmed { keys, .. } => 8 + 4 * keys.len(),
                Message::CopyProgress { .. } => 4,
                Message::Configuration(configuration) => configuration.size(),
                Message::AdminRequest { .. } => 14,
                Message::AdminResponse { .. } => 13,
                Message::Forward { requests, .. } => {
                    let sizes = requests.iter().map(|(_, request)| 16 + request.size());
                    20 + sizes.sum::<usize>()
                }
            }
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Register(_, key, message) => write!(f, "{key} {message}"),
            Message::Request { seq, request, .. } => write!(f, "request {seq}: {request}"),
            Message::Response { seq, response, .. } => write!(f, "response {seq}: {response}"),
            Message::ConfigurationRegister(_, message) => write!(f, "configuration {message}"),
            Message::Confirm { seq, keys, .. } => {
                write!(f, "confirm {seq}{}", if *keys { ", with keys" } else { "" })
            }
            Message::Confirmed { seq, keys, .. } if keys.is_empty() => {
                write!(f, "confirmed {seq}")
            }
            Message::Confirmed { seq, keys, .. } => {
                write!(f, "confirmed {seq}, {}", counted(keys.len(), "key"))
            }
            Message::CopyProgress { left, .. } => {
                write!(f, "copy progress, {} left", counted(*left, "key"))
            }
            Message::Configuration(configuration) => write!(f, "configuration {configuration}"),
            Message::AdminRequest { seq, acceptors, .. } => {
                write!(f, "admin request {seq}: change acceptors to {acceptors}")
            }
            Message::AdminResponse { seq, error, .. } => match error {
                None => write!(f, "admin response {seq}: done"),
                Some(error) => write!(f, "admin response {seq}: refused: {error}"),
            },
            Message::Forward {
                key,
                ballot,
                requests,
            } => {
                write!(f, "{key} forward to {ballot}:")?;
                requests.iter().try_for_each(|(id, _)| write!(f, " {id}"))
            }
        }?;
        match self.configuration() {
            Some(Some(configuration)) => write!(f, ", epoch {}", configuration.epoch),
            _ => Ok(()),
        }
    }
}
