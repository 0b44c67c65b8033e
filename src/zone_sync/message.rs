//! Messages between nodes and clients, and the timers of both.

use std::fmt;

use netsplit::process::{Kinds, Size};
use netsplit::{Incarnation, NodeId};

use super::decode::decode;
use super::frame::{EncodedFrame, FrameKind};
use super::request::{Request, Response};

/// Message of the protocol. Requests and responses are boxed, since most messages are frames, and those are smaller.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Message {
    /// Node to node, on a stream: an encoded frame.
    Frame(EncodedFrame),
    /// Client to node.
    Request {
        /// Incarnation of the client. A client ignores responses to its earlier ones.
        incarnation: Incarnation,
        /// Sequence number of the request in this incarnation.
        seq: u64,
        /// Requested operation.
        request: Box<Request>,
    },
    /// Node to client.
    Response {
        /// Incarnation of the request.
        incarnation: Incarnation,
        /// Sequence number of the request.
        seq: u64,
        /// Result of the operation.
        response: Box<Response>,
    },
}

/// Pattern of the frames of one kind.
macro_rules! frame {
    ($kind:pat) => {
        Message::Frame(EncodedFrame { kind: $kind, .. })
    };
}

netsplit::kinds! { Message {
    "live" => frame!(FrameKind::Live),
    "snapshot" => frame!(FrameKind::Snapshot),
    "snapshot_end" => frame!(FrameKind::SnapshotEnd),
    "digest" => frame!(FrameKind::Digest { .. }),
    "want" => frame!(FrameKind::Want),
    "keepalive" => frame!(FrameKind::Keepalive),
    "unreachable" => frame!(FrameKind::Unreachable),
    "request" => Self::Request { .. },
    "response" => Self::Response { .. },
    "rescan" => frame!(FrameKind::Rescan),
} }

impl Size for Message {
    fn size(&self) -> usize {
        match self {
            Message::Frame(frame) => frame.size(),
            Message::Request { request, .. } => 12 + request.size(),
            Message::Response { response, .. } => 12 + response.size(),
        }
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Frame(frame) => {
                let name = Message::KINDS[self.kind()];
                write!(f, "{name} of {} bytes", frame.size())?;
                match decode(frame.bytes()) {
                    Ok(frame) if frame.header.kind.is_header_only() => Ok(()),
                    Ok(frame) => write!(f, ": {frame}"),
                    Err(error) => write!(f, ": {error}"),
                }
            }
            Message::Request { seq, request, .. } => write!(f, "request {seq}: {request}"),
            Message::Response { seq, response, .. } => write!(f, "response {seq}: {response}"),
        }
    }
}

/// Timer of a node or a client.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Timer {
    /// Node: send the pending changes to the peers.
    Interval,
    /// Node: compare all records with a peer.
    AntiEntropy,
    /// Node: look up the peers in the name service.
    Resolve,
    /// Node: stop, whether or not all pending changes are sent.
    ShutdownTimeout,
    /// Node: connect to this peer.
    Dial(NodeId),
    /// Node: the connection to this peer was not established in time.
    ConnectTimeout(NodeId),
    /// Node: this peer took nothing for too long.
    WriteTimeout(NodeId),
    /// Node: this peer sent nothing for too long.
    ReadTimeout(NodeId),
    /// Client: send the request to another node.
    RequestTimeout,
    /// Client: repeat a [`Request::Find`] at the same node, which may have received the record by now.
    RepeatFind,
    /// Client: give the operation up.
    OperationTimeout,
}
