//! Requests of clients to the store, and of operators to the admins.

use std::fmt;

use netsplit::hash::mix;
use netsplit::kv;
use netsplit::{Action, Config, Incarnation, NodeId, OpArgs};
use raft::membership::ServerSet;

use super::Ravel;
use super::roles::replicas;

/// A request.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Request {
    /// Operation on a key.
    Store(kv::Request),
    /// Change of the clusters.
    Operator(OperatorRequest),
}

/// Identifier of an operator's request: operator, its incarnation, sequence number.
pub(crate) type RequestId = (NodeId, Incarnation, u64);

/// Request of an operator.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum OperatorRequest {
    /// Adds a replica to the smallest cluster.
    Join(NodeId),
    /// Removes a replica from its cluster.
    Leave(NodeId),
    /// Creates a cluster of replicas that belong to none.
    Create,
    /// Moves all shards of a cluster to others and removes it. The number selects one of the clusters, modulo their count.
    Dissolve(u32),
    /// Creates a cluster of these replicas, which must belong to none.
    CreateOf(ServerSet),
    /// Dissolves the cluster of this replica.
    DissolveOf(NodeId),
}

/// A response.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Response {
    /// Response of the key-value store.
    Store(kv::Response),
    /// The directory contains the wanted change, so it will be carried out whatever crashes.
    Done,
    /// The request is refused. The directory records that, so with `sessions` no copy of the request takes effect later.
    Refused(OperatorError),
}

/// Reason why an operator's request is refused.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum OperatorError {
    /// A cluster would have too few replicas or too many.
    ClusterSize,
    /// Too few replicas belong to no cluster.
    TooFewSpares,
    /// The last cluster cannot be dissolved.
    LastCluster,
}

netsplit_common::kv_view!(pub(super) Request, Response);

/// Requests of operators for named replicas: `do = "found n4 n5 n6"`.
pub(super) const ACTIONS: &[Action<Ravel>] = &[
    Action {
        operation: "join",
        class: 'n',
        takes_several: false,
        request: |_, servers| Request::Operator(OperatorRequest::Join(servers[0])),
    },
    Action {
        operation: "leave",
        class: 'n',
        takes_several: false,
        request: |_, servers| Request::Operator(OperatorRequest::Leave(servers[0])),
    },
    Action {
        operation: "found",
        class: 'n',
        takes_several: true,
        request: |_, servers| {
            Request::Operator(OperatorRequest::CreateOf(servers.iter().copied().collect()))
        },
    },
    Action {
        operation: "dissolve",
        class: 'n',
        takes_several: false,
        request: |_, servers| Request::Operator(OperatorRequest::DissolveOf(servers[0])),
    },
];

/// Replica that the random value of an operation selects.
fn replica(config: &Config<Ravel>, args: OpArgs) -> NodeId {
    let replicas = replicas(config);
    replicas[(mix(args.value.name) >> 32) as usize % replicas.len()]
}

/// Request to add a random replica to a cluster.
pub(super) fn join(config: &Config<Ravel>, args: OpArgs) -> Request {
    Request::Operator(OperatorRequest::Join(replica(config, args)))
}

/// Request to remove a random replica from its cluster.
pub(super) fn leave(config: &Config<Ravel>, args: OpArgs) -> Request {
    Request::Operator(OperatorRequest::Leave(replica(config, args)))
}

/// Request to dissolve a random cluster.
pub(super) fn dissolve(_: &Config<Ravel>, args: OpArgs) -> Request {
    Request::Operator(OperatorRequest::Dissolve(
        (mix(args.value.name) >> 32) as u32,
    ))
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Store(request) => request.fmt(f),
            Request::Operator(request) => request.fmt(f),
        }
    }
}

impl fmt::Display for OperatorRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            OperatorRequest::Join(node) => write!(f, "join {node}"),
            OperatorRequest::Leave(node) => write!(f, "leave {node}"),
            OperatorRequest::Create => f.write_str("create a cluster"),
            OperatorRequest::Dissolve(_) => f.write_str("dissolve a cluster"),
            OperatorRequest::CreateOf(members) => write!(f, "create a cluster of {members}"),
            OperatorRequest::DissolveOf(node) => write!(f, "dissolve the cluster of {node}"),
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

impl fmt::Display for OperatorError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            OperatorError::ClusterSize => "the cluster would have too few or too many replicas",
            OperatorError::TooFewSpares => "too few replicas are without a cluster",
            OperatorError::LastCluster => "the last cluster cannot be dissolved",
        })
    }
}
