//! What clients ask, and what they are told.

use std::fmt;

use netsplit::NodeId;
use netsplit::kv::{self, Key, Value};
use netsplit_testbed::run::export::Exported;

use crate::text::joined;

/// What the keys of a system hold. It follows from its guarantees.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Data {
    Registers,
    Sets,
    Counters,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Request {
    Kv(kv::Request),
    /// Reads a key at this server, and at no other.
    GetAt(Key, NodeId),
    /// Adds an element to a set.
    Insert(Key, Value),
    /// Adds to a counter.
    Increase(Key, i64),
    /// Runs the command of this name, for these servers.
    Command(String, Vec<NodeId>),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Response {
    /// The value of a key. To a `cas` it says that nothing was written.
    Found(Option<Value>),
    Done,
    /// The server has taken a write, and does not say whether it is done. The client is served, and the outcome is unknown.
    Accepted,
    /// A `cas` has not written, and the server has not said what the key holds.
    Mismatch,
    Elements(Vec<Value>),
    Sum(i64),
    /// A command has failed, for this reason.
    Refused(String),
}

impl From<kv::Request> for Request {
    fn from(request: kv::Request) -> Request {
        Request::Kv(request)
    }
}

impl Request {
    /// The name of its operation; none for a command.
    pub(super) fn operation(&self) -> Option<&'static str> {
        Some(match self {
            Request::Kv(kv::Request::Get(_)) | Request::GetAt(..) => "get",
            Request::Kv(kv::Request::Put(..)) => "put",
            Request::Kv(kv::Request::Delete(_)) => "delete",
            Request::Kv(kv::Request::Cas(..)) => "cas",
            Request::Insert(..) | Request::Increase(..) => "add",
            Request::Command(..) => return None,
        })
    }

    pub(super) fn key(&self) -> Option<Key> {
        match self {
            Request::Kv(request) => Some(request.key()),
            Request::GetAt(key, _) | Request::Insert(key, _) | Request::Increase(key, _) => {
                Some(*key)
            }
            Request::Command(..) => None,
        }
    }

    /// The value or the element that it writes.
    pub(super) fn value(&self) -> Option<Value> {
        match self {
            Request::Kv(kv::Request::Put(_, value) | kv::Request::Cas(_, _, value))
            | Request::Insert(_, value) => Some(*value),
            _ => None,
        }
    }

    /// The number that it writes or adds.
    pub(super) fn number(&self) -> Option<i64> {
        match self {
            Request::Increase(_, amount) => Some(*amount),
            _ => self.value().map(|it| it.name as i64),
        }
    }

    /// The value that a `cas` expects, if it expects any.
    pub(super) fn old(&self) -> Option<u64> {
        match self {
            Request::Kv(kv::Request::Cas(_, old, _)) => old.map(|it| it.name),
            _ => None,
        }
    }
}

/// An operation as the models `kv`, `set-full` and `counter` of `netsplit check` read it.
pub(super) fn exported(request: &Request, response: Option<&Response>) -> Option<Exported> {
    let (name, key) = (request.operation()?, request.key()?);
    let value = match response {
        Some(Response::Found(value)) => value.map(|it| it.name).into(),
        Some(Response::Elements(all)) => all.iter().map(|it| it.name).collect(),
        Some(Response::Sum(sum)) => (*sum).into(),
        _ if name == "cas" => serde_json::json!([request.old(), request.number()]),
        _ => request.number().into(),
    };
    let name = if name == "get" { "read" } else { name };
    Some(
        Exported::named(name, key, value)
            .with_unknown_outcome(response == Some(&Response::Accepted)),
    )
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Kv(request) => write!(f, "{request}"),
            Request::GetAt(key, server) => write!(f, "get {key} at {server}"),
            Request::Insert(key, element) => write!(f, "add {key} {element}"),
            Request::Increase(key, amount) => write!(f, "add {key} {amount:+}"),
            Request::Command(name, servers) if servers.is_empty() => f.write_str(name),
            Request::Command(name, servers) => write!(f, "{name} {}", joined(servers, " ")),
        }
    }
}

impl fmt::Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Response::Found(Some(value)) => write!(f, "found {value}"),
            Response::Found(None) => f.write_str("found nothing"),
            Response::Done => f.write_str("done"),
            Response::Accepted => f.write_str("accepted"),
            Response::Mismatch => f.write_str("no match"),
            Response::Elements(elements) => write!(f, "{{{}}}", joined(elements, " ")),
            Response::Sum(sum) => write!(f, "{sum}"),
            Response::Refused(why) => write!(f, "refused: {why}"),
        }
    }
}
