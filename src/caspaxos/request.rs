//! Requests of clients: operations on the key-value store, and changes of the acceptors.

use std::fmt;

use netsplit::kv;
use netsplit::process::Config;
use netsplit::{NodeId, OpArgs};
use netsplit_common::membership::{ServerSet, some_servers};

use super::CasPaxos;
use super::configuration::initial_acceptors;

/// Request of a client.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Request {
    /// Operation on the key-value store.
    Store(kv::Request),
    /// Request of an operator: make these servers the acceptors.
    ChangeAcceptors(ServerSet),
}

/// Response to a client.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Response {
    /// Result of an operation on the key-value store.
    Store(kv::Response),
    /// The acceptors are those that were requested, or were until a later change.
    Done,
    /// The acceptors do not change as requested.
    Refused(ChangeError),
}

/// Reason why the acceptors do not change as an operator requests.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum ChangeError {
    /// Fewer acceptors than at first, which would tolerate fewer crashes, or more than there can be.
    AcceptorCount,
    /// Another change was decided first.
    Conflict,
}

impl From<kv::Response> for Response {
    fn from(response: kv::Response) -> Response {
        Response::Store(response)
    }
}

impl Request {
    /// Whether it reads only.
    pub fn is_read(&self) -> bool {
        matches!(self, Request::Store(request) if request.is_read())
    }
}

netsplit_common::kv_view!(pub Request, Response);

/// Request for random acceptors, no fewer than at first. The random value of `args` selects them.
pub fn some_acceptors(config: &Config<CasPaxos>, args: OpArgs) -> Request {
    let least = initial_acceptors(config).len();
    Request::ChangeAcceptors(some_servers(&config.servers, least, args.value.name))
}

/// Request to make these servers the acceptors.
pub fn acceptors(servers: &[NodeId]) -> Request {
    Request::ChangeAcceptors(servers.iter().copied().collect())
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Store(request) => request.fmt(f),
            Request::ChangeAcceptors(acceptors) => write!(f, "change acceptors to {acceptors}"),
        }
    }
}

impl fmt::Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Response::Store(response) => response.fmt(f),
            Response::Done => f.write_str("done"),
            Response::Refused(error) => write!(f, "refused: {error}"),
        }
    }
}

impl fmt::Display for ChangeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ChangeError::AcceptorCount => "too few or too many acceptors",
            ChangeError::Conflict => "another change was decided first",
        })
    }
}
