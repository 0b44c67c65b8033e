//! Requests of clients and operators, their responses, and how checkers see both.

use std::fmt;

use netsplit::Incarnation;
use netsplit::kv::{self, Key, KvCall, Revision, Value};
use netsplit::mode::{Action, OpKind, Operation};
use netsplit::plural::counted;
use netsplit::process::Size;

use super::SiblingQuorum;
use super::group_config::MANAGING;
use super::ids::Seq;

/// Request of a client or an operator.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Request {
    /// Read or update a resource at the primary.
    Store(kv::Request),
    /// Touch a resource: increment its counter and set its time. The primary assigns the time.
    Touch(Key),
    /// Read a resource at the nearest member of its group.
    Near(Key),
    /// Subscribe to a resource: wait for its next update, up to a timeout.
    Watch(Key),
    /// Add the managing node with this number as a backup of the resource's group. The source calls it `registerSibling`.
    Register(Key, u32),
    /// Remove the backup with this number from the resource's group.
    Remove(Key, u32),
}

/// Id of a request among those of one client. Retries of the request carry the same.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct RequestId {
    /// Incarnation of the client.
    pub incarnation: Incarnation,
    /// Number of the request in that incarnation, from 1.
    pub number: u64,
}

/// Response to a request.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Response {
    /// Response to a read or an update.
    Store(kv::Response),
    /// Number of touches so far, and the log position of this one.
    Touched(u64, Seq),
    /// The controllers have recorded the requested members.
    Recorded,
    /// The members cannot change like that: there is no such node, or it is the primary or the last backup.
    Refused,
}

/// Operations that a workload can mix.
pub const OPERATIONS: &[Operation<SiblingQuorum>] = &[
    Operation::new(
        "get",
        "read a resource at the primary",
        OpKind::Read,
        |_, args| Request::Store(kv::Request::Get(args.key)),
    ),
    Operation::new(
        "near",
        "read a resource at the nearest node, which may be stale",
        OpKind::Read,
        |_, args| Request::Near(args.key),
    ),
    Operation::new(
        "watch",
        "wait for the next update of a resource, as a subscriber",
        // Every recovery phase runs all operations of the kind `Read`, and this one would wait for its timeout there.
        OpKind::ReadWrite,
        |_, args| Request::Watch(args.key),
    ),
    Operation::new("put", "update a resource", OpKind::Write, |_, args| {
        Request::Store(kv::Request::Put(args.key, args.value))
    }),
    Operation::new("delete", "delete a resource", OpKind::Write, |_, args| {
        Request::Store(kv::Request::Delete(args.key))
    }),
    Operation::new(
        "cas",
        "compare and set: update a resource if it still has the value that was read last",
        OpKind::Write,
        |_, args| Request::Store(kv::Request::Cas(args.key, args.known, args.value)),
    ),
    Operation::new(
        "touch",
        "increment the counter of a resource and set its time",
        OpKind::Write,
        |_, args| Request::Touch(args.key),
    ),
    Operation::new(
        "register",
        "add a backup: the node that a step names, or one of the option `admin_targets`",
        OpKind::Admin,
        |config, args| Request::Register(args.key, config.options.admin_target(args.value)),
    ),
    Operation::new(
        "remove",
        "remove a backup: the node that a step names, or one of the option `admin_targets`",
        OpKind::Admin,
        |config, args| Request::Remove(args.key, config.options.admin_target(args.value)),
    ),
];

/// Requests of operators for a named node: `do = "remove m3"`.
pub(super) const ACTIONS: &[Action<SiblingQuorum>] = &[
    Action {
        operation: "register",
        class: MANAGING,
        takes_several: false,
        request: |_, nodes| Request::Register(Key(0), nodes[0].number()),
    },
    Action {
        operation: "remove",
        class: MANAGING,
        takes_several: false,
        request: |_, nodes| Request::Remove(Key(0), nodes[0].number()),
    },
];

/// The request of an operator for the group of this resource.
pub(super) fn with_key(request: Request, key: Key) -> Request {
    match request {
        Request::Register(_, node) => Request::Register(key, node),
        Request::Remove(_, node) => Request::Remove(key, node),
        _ => request,
    }
}

/// Any operation on a resource as a checker sees it, including reads that may be stale.
pub fn any_call(request: &Request, response: Option<&Response>) -> Option<KvCall> {
    let request = match *request {
        Request::Store(request) => request,
        Request::Near(key) | Request::Watch(key) => kv::Request::Get(key),
        Request::Touch(_) | Request::Register(..) | Request::Remove(..) => return None,
    };
    let response = match response {
        Some(Response::Store(response)) => Some(*response),
        _ => None,
    };
    Some(KvCall::new(request, response))
}

/// Any operation that a managing node serves, as a read of its resource.
pub fn served_call(request: &Request, _: Option<&Response>) -> Option<KvCall> {
    match request {
        Request::Register(..) | Request::Remove(..) => None,
        _ => Some(KvCall::new(kv::Request::Get(request.key()), None)),
    }
}

/// Whether a request is an operator's.
pub fn is_admin(request: &Request) -> bool {
    matches!(request, Request::Register(..) | Request::Remove(..))
}

/// Membership change of an operator, as a read of its resource.
pub fn admin_call(request: &Request, _: Option<&Response>) -> Option<KvCall> {
    is_admin(request).then(|| KvCall::new(kv::Request::Get(request.key()), None))
}

/// Linearizable operations as a checker sees them: requests to the primary.
pub fn linearizable_call(request: &Request, response: Option<&Response>) -> Option<KvCall> {
    match request {
        Request::Near(_) | Request::Watch(_) => None,
        _ => any_call(request, response),
    }
}

/// Value of a resource that a response shows.
pub fn observed_value(request: &Request, response: &Response) -> Option<(Key, Option<Value>)> {
    match (request, response) {
        (Request::Store(request), Response::Store(response)) => {
            kv::observed_value(request, response)
        }
        (Request::Near(key) | Request::Watch(key), Response::Store(response)) => {
            kv::observed_value(&kv::Request::Get(*key), response)
        }
        _ => None,
    }
}

impl Request {
    /// Key of the resource. For a membership change it names the group.
    pub fn key(&self) -> Key {
        match self {
            Request::Store(request) => request.key(),
            Request::Touch(key)
            | Request::Near(key)
            | Request::Watch(key)
            | Request::Register(key, _)
            | Request::Remove(key, _) => *key,
        }
    }

    /// True if the request changes nothing, so that it has failed if the client gives up.
    pub fn is_read(&self) -> bool {
        match self {
            Request::Store(request) => request.is_read(),
            Request::Near(_) | Request::Watch(_) => true,
            Request::Touch(_) | Request::Register(..) | Request::Remove(..) => false,
        }
    }

    /// True if only the primary can respond.
    pub(super) fn is_for_primary(&self) -> bool {
        match self {
            Request::Store(_) | Request::Touch(_) | Request::Watch(_) => true,
            Request::Near(_) | Request::Register(..) | Request::Remove(..) => false,
        }
    }

    /// True if the request is logged and executed once.
    pub fn is_update(&self) -> bool {
        match self {
            Request::Store(request) => !request.is_read(),
            Request::Touch(_) => true,
            _ => false,
        }
    }
}

impl Response {
    /// Value of a resource, and the position of the update that wrote it.
    pub fn found(value: Option<Value>, at: Seq) -> Response {
        Response::Store(kv::Response::Found(value, Revision(at.0)))
    }
}

impl Size for Request {
    fn size(&self) -> usize {
        match self {
            Request::Store(request) => request.size(),
            Request::Touch(_) | Request::Near(_) => 4,
            Request::Watch(_) | Request::Register(..) | Request::Remove(..) => 8,
        }
    }
}

impl Size for Response {
    fn size(&self) -> usize {
        match self {
            Response::Store(response) => response.size(),
            Response::Touched(..) => 16,
            Response::Recorded | Response::Refused => 1,
        }
    }
}

impl fmt::Display for RequestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.number)
    }
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Store(request) => write!(f, "{request}"),
            Request::Touch(key) => write!(f, "touch {key}"),
            Request::Near(key) => write!(f, "near {key}"),
            Request::Watch(key) => write!(f, "watch {key}"),
            Request::Register(key, node) => write!(f, "register m{node} for {key}"),
            Request::Remove(key, node) => write!(f, "remove m{node} from {key}"),
        }
    }
}

impl fmt::Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Response::Store(response) => write!(f, "{response}"),
            Response::Touched(count, at) => write!(f, "touched {} @{at}", counted(count, "time")),
            Response::Recorded => f.write_str("recorded"),
            Response::Refused => f.write_str("refused"),
        }
    }
}
