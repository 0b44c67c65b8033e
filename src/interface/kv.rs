//! Requests and responses of a key-value store, shared by the modes that are one.
//!
//! A [`Value`] is a name and a size: the simulation carries its weight without its bytes. Every write of a workload has a
//! unique value, unless a scenario asks for equal ones, and every response names the [`Revision`] that it read or made, for absent keys too, so that checkers are
//! fast.

mod operations;
mod value_list;

use std::fmt;

use serde::{Deserialize, Serialize};

pub use self::operations::operations;
use crate::process::Size;
use crate::{NodeId, Span};

pub use self::value_list::ValueList;

/// A key, printed `k7`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Key(pub u32);

/// A value: a name that is unique among the writes of a run, and a size in bytes. Printed `v41`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Value {
    /// Unique in the run.
    pub name: u64,
    /// Size in bytes.
    pub bytes: u32,
}

impl Value {
    /// What a compare-and-swap has found if its store says only that it did not match. Only `linearizable` understands it.
    pub const OTHER: Value = Value {
        name: u64::MAX,
        bytes: u32::MAX,
    };
}

/// Version of a key in the store's own order: from 1, growing with every write of the key; 0 if it was never written.
///
/// A read names the revision of the write or the delete that it saw. A store that cannot do so answers `Revision(0)` everywhere, to
/// writes too. The checkers `monotonic`, `last_write_wins`, `read_your_writes` and `session_guarantees` then report UNKNOWN.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Revision(pub u64);

/// Request of a client.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    /// Reads a key.
    Get(Key),
    /// Writes a key.
    Put(Key, Value),
    /// Deletes a key.
    Delete(Key),
    /// Compare and swap: writes a key if it holds the expected value, or no value where `None` is expected.
    Cas(Key, Option<Value>, Value),
}

/// Response to a client.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Response {
    /// The key holds this value (`None`: no value), written at this revision. Also the response to a compare-and-swap that
    /// did not match.
    Found(Option<Value>, Revision),
    /// The write was done at this revision.
    Written(Revision),
}

/// An operation on a key-value store, as checkers see it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct KvCall {
    /// Request.
    pub request: Request,
    /// Response; `None` while it is unknown.
    pub response: Option<Response>,
    /// Server that responded, if the response names it. `None` too if other servers were asked before and may have done the
    /// operation as well: checkers then assume that it may have been done at any time.
    ///
    /// The checkers `monotonic`, `last_write_wins`, `read_your_writes` and `session_affinity` report UNKNOWN if many operations
    /// were answered and none names a server.
    pub server: Option<NodeId>,
    /// Time to live of the written value; `None` if it does not expire.
    pub life: Option<Span>,
    /// Whether the client was ready to wait for a value that is not there yet.
    pub waits: bool,
}

impl KvCall {
    /// An operation on a store that does not name its servers and whose values do not expire.
    pub fn new(request: Request, response: Option<Response>) -> KvCall {
        KvCall {
            request,
            response,
            server: None,
            life: None,
            waits: false,
        }
    }
}

/// A [`crate::View`] for modes with these requests and responses. It sets neither [`KvCall::server`] nor [`KvCall::life`].
pub fn view(request: &Request, response: Option<&Response>) -> Option<KvCall> {
    Some(KvCall::new(*request, response.copied()))
}

/// A [`Mode::observed_value`](crate::Mode::observed_value) for modes with these requests and responses.
pub fn observed_value(request: &Request, response: &Response) -> Option<(Key, Option<Value>)> {
    let value = match (request, response) {
        (_, Response::Found(value, _)) => *value,
        (Request::Put(_, value) | Request::Cas(_, _, value), Response::Written(_)) => Some(*value),
        (Request::Get(_) | Request::Delete(_), Response::Written(_)) => None,
    };
    Some((request.key(), value))
}

impl Request {
    /// Key of the request.
    pub fn key(&self) -> Key {
        match self {
            Request::Get(key)
            | Request::Put(key, _)
            | Request::Delete(key)
            | Request::Cas(key, _, _) => *key,
        }
    }

    /// Whether it reads only.
    #[inline]
    pub fn is_read(&self) -> bool {
        matches!(self, Request::Get(_))
    }
}

crate::kinds! { Request {
    "get" => Self::Get(_),
    "put" => Self::Put(..),
    "delete" => Self::Delete(_),
    "cas" => Self::Cas(..),
} }

impl Size for Request {
    fn size(&self) -> usize {
        match self {
            Request::Get(_) | Request::Delete(_) => 4,
            Request::Put(_, value) | Request::Cas(_, None, value) => 4 + value.bytes as usize,
            Request::Cas(_, Some(old), new) => 4 + old.bytes as usize + new.bytes as usize,
        }
    }
}

impl Size for Response {
    fn size(&self) -> usize {
        match self {
            Response::Found(Some(value), _) => 8 + value.bytes as usize,
            Response::Found(None, _) | Response::Written(_) => 8,
        }
    }
}

/// `nothing`, or the value.
struct Shown(Option<Value>);

impl fmt::Display for Shown {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(value) => write!(f, "{value}"),
            None => f.write_str("nothing"),
        }
    }
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Get(key) => write!(f, "get {key}"),
            Request::Put(key, value) => write!(f, "put {key}={value}"),
            Request::Delete(key) => write!(f, "delete {key}"),
            Request::Cas(key, expect, value) => write!(f, "cas {key} {}->{value}", Shown(*expect)),
        }
    }
}

impl fmt::Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Response::Found(Some(Value::OTHER), _) => f.write_str("no match"),
            Response::Found(value, revision) => write!(f, "found {} @{revision}", Shown(*value)),
            Response::Written(revision) => write!(f, "written @{revision}"),
        }
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "k{}", self.0)
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "v{}", self.name)
    }
}

impl fmt::Display for Revision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}
