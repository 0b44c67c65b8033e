//! Events of nodes and clients, for traces and coverage.

use std::fmt;

use netsplit::NodeId;
use netsplit::kv::Key;
use netsplit::plural::counted;
use netsplit::process::{CloseReason, DiskError, Kinds};

use super::request::Request;

/// Event of a node or a client.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Event {
    /// The connection to a peer is established.
    Connects(NodeId),
    /// The connection to a peer is reset, or closed by the peer; the node's own timeouts are other events.
    Disconnects(NodeId, CloseReason),
    /// A peer took nothing for too long.
    WriteTimeout(NodeId),
    /// A peer sent nothing for too long.
    ReadTimeout(NodeId),
    /// A peer is up to date in a zone: its name, the number of records sent for that, and the number of records stored.
    SentSnapshot(NodeId, &'static str, u64, usize),
    /// A record was relayed to a peer that has no connection from its writer.
    Relays(Key, NodeId),
    /// A record is larger than a buffer, and is never sent.
    TooLarge(Key),
    /// A record from a peer was older than the stored one.
    IgnoresOlder(Key, NodeId),
    /// A record from a peer had the stamp of the stored one, and another content.
    EqualStamps(Key, NodeId),
    /// A record from a peer was dropped, since the zone is full.
    NoRoom(Key, NodeId),
    /// A record was evicted from a full zone.
    Evicts(Key),
    /// Records expired: their number.
    Expires(usize),
    /// A frame from a peer concerned an unknown zone, or another version of its module.
    UnknownZone(NodeId),
    /// A frame from a peer was invalid, and its stream was closed. `corrupt` of a `flaky_link` causes it.
    UndecodableFrame(NodeId),
    /// The state file was loaded: the number of records.
    StateLoaded(usize),
    /// The list of nodes changed: the number of other nodes.
    Discovers(usize),
    /// A node is not listed any more.
    PeerRemoved(NodeId),
    /// A sticky session was created.
    NewSession(Key),
    /// An unknown session was left to other nodes, since peers have not yet sent theirs.
    DeclinesSession(Key),
    /// All listed peers have sent the sessions that they held, after this node started.
    SessionsComplete,
    /// The node stops as requested, after it sent all pending changes.
    Quits,
    /// The node stops as requested, before it sent all pending changes.
    QuitsEarly,
    /// A disk operation failed.
    DiskFailed(DiskError),
    /// A client gave an operation up.
    ClientTimeout(Request),
    /// A connection to a peer was not established in time.
    ConnectTimeout(NodeId),
    /// The state file was replaced by the records that are stored: their number.
    StateRewritten(usize),
}

netsplit::kinds! { Event {
    "connects" => Self::Connects(_),
    "disconnects" => Self::Disconnects(..),
    "write timeout" => Self::WriteTimeout(_),
    "read timeout" => Self::ReadTimeout(_),
    "sent a snapshot" => Self::SentSnapshot(..),
    "relays" => Self::Relays(..),
    "too large" => Self::TooLarge(_),
    "ignores older" => Self::IgnoresOlder(..),
    "equal stamps" => Self::EqualStamps(..),
    "no room" => Self::NoRoom(..),
    "evicts" => Self::Evicts(_),
    "expires" => Self::Expires(_),
    "unknown zone" => Self::UnknownZone(_),
    "undecodable frame" => Self::UndecodableFrame(_),
    "state loaded" => Self::StateLoaded(_),
    "discovers" => Self::Discovers(_),
    "peer removed" => Self::PeerRemoved(_),
    "new session" => Self::NewSession(_),
    "declines session" => Self::DeclinesSession(_),
    "sessions complete" => Self::SessionsComplete,
    "quits" => Self::Quits,
    "quits early" => Self::QuitsEarly,
    "disk failed" => Self::DiskFailed(_),
    "client timeout" => Self::ClientTimeout(_),
    "connect timeout" => Self::ConnectTimeout(_),
    "state rewritten" => Self::StateRewritten(_),
} }

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(Event::KINDS[self.kind()])?;
        match self {
            Event::Connects(peer)
            | Event::WriteTimeout(peer)
            | Event::ReadTimeout(peer)
            | Event::ConnectTimeout(peer)
            | Event::UnknownZone(peer)
            | Event::UndecodableFrame(peer)
            | Event::PeerRemoved(peer) => write!(f, ": {peer}"),
            Event::Disconnects(peer, reason) => write!(f, ": {peer}, {reason}"),
            Event::SentSnapshot(peer, zone, sent, total) => {
                write!(
                    f,
                    " of {zone} to {peer}: {sent} of {}",
                    counted(total, "record")
                )
            }
            Event::Relays(key, peer) => write!(f, ": {key} to {peer}"),
            Event::TooLarge(key)
            | Event::Evicts(key)
            | Event::NewSession(key)
            | Event::DeclinesSession(key) => write!(f, ": {key}"),
            Event::IgnoresOlder(key, peer)
            | Event::EqualStamps(key, peer)
            | Event::NoRoom(key, peer) => write!(f, ": {key} from {peer}"),
            Event::Expires(records)
            | Event::StateLoaded(records)
            | Event::StateRewritten(records) => {
                write!(f, ": {}", counted(records, "record"))
            }
            Event::Discovers(nodes) => write!(f, ": {nodes} other nodes"),
            Event::Quits | Event::QuitsEarly | Event::SessionsComplete => Ok(()),
            Event::DiskFailed(error) => write!(f, ": {error}"),
            Event::ClientTimeout(request) => write!(f, ": {request}"),
        }
    }
}
