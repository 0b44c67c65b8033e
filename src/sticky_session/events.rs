//! Events that processes report for traces and coverage.

use std::fmt;

use netsplit::process::{DiskError, Kinds};
use netsplit::{NodeId, kv};

use super::ids::{ConnectionId, LogPosition, ProcessId, SessionId};
use super::request::Request;

/// An event at a client, load balancer, server, cache, database or backup store.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Event {
    /// A client is connected to a server.
    Connected(NodeId),
    /// A client has lost its connection: the server was silent for too long, or has reset it.
    Disconnected(NodeId),
    /// A client learns that its session has expired.
    SessionRejected(SessionId),
    /// A client learns that a failover has lost a write that was acknowledged.
    WriteLost(kv::Value),
    /// A client's operation has timed out. The client goes on sending a post.
    ClientTimeout(Request),
    /// A load balancer takes a server for dead.
    MarksDown(NodeId),
    /// A load balancer hears a server again that it took for dead.
    MarksUp(NodeId),
    /// A server takes a client for dead.
    ClientGone(ConnectionId),
    /// A master takes a server for dead: it was silent for too long, or has restarted.
    ServerGone(ProcessId),
    /// A master refuses a message of a connection that is not the newest of its client.
    StaleConnection(ConnectionId),
    /// A master receives operations that it has executed already.
    DuplicateRequest(NodeId),
    /// A master sends notifications again that the client has not acknowledged.
    ResendsNotification(NodeId),
    /// A master ends a session that had no connection for too long.
    SessionExpires(SessionId),
    /// A master and a server disagree about the server's connections.
    ConnectionsMismatch(ProcessId),
    /// A database becomes master in this epoch.
    BecomesMaster(u32),
    /// A new master may lack acknowledged writes, and begins a timeline.
    NewTimeline(u32),
    /// A master of this epoch steps down.
    StepsDown(u32),
    /// The replica has every acknowledged write, and may become master.
    ReplicaInSync(NodeId),
    /// The master goes on without the replica.
    ReplicaDropped(NodeId),
    /// A replica replaces entries by those of the master, since the logs differ or it is too far behind.
    RollsBack(LogPosition),
    /// A database installs a backup.
    Restores(LogPosition),
    /// A master has lost its disk, and records it in the lease so that backups are restored.
    ReportsDiskLoss,
    /// A cache refuses to store a room, because the lease for it is void.
    FillRefused(kv::Key),
    /// A server may generate ids with this worker id.
    WorkerIdGranted(u16),
    /// A server cannot answer a `where`: it has no valid worker id, or has used up its ids.
    NoWorkerId,
    /// The last record on disk was torn at a restart.
    TornTail,
    /// A record on disk was corrupt at a restart.
    CorruptRecord,
    /// The disk was empty at a restart.
    DiskIsEmpty,
    /// A write or flush failed.
    DiskFailed(DiskError),
    /// A snapshot replaces the entries on a database's disk.
    CompactsLog(LogPosition),
    /// A backup store keeps a newer snapshot.
    StoresBackup(LogPosition),
}

netsplit::kinds! { Event {
    "connected" => Self::Connected(_),
    "disconnected" => Self::Disconnected(_),
    "session rejected" => Self::SessionRejected(_),
    "acknowledged write lost" => Self::WriteLost(_),
    "client timeout" => Self::ClientTimeout(_),
    "marks down" => Self::MarksDown(_),
    "marks up" => Self::MarksUp(_),
    "client gone" => Self::ClientGone(_),
    "server gone" => Self::ServerGone(_),
    "stale connection" => Self::StaleConnection(_),
    "duplicate request" => Self::DuplicateRequest(_),
    "resends notification" => Self::ResendsNotification(_),
    "session expires" => Self::SessionExpires(_),
    "connections mismatch" => Self::ConnectionsMismatch(_),
    "becomes master" => Self::BecomesMaster(_),
    "new timeline" => Self::NewTimeline(_),
    "steps down" => Self::StepsDown(_),
    "replica in sync" => Self::ReplicaInSync(_),
    "replica dropped" => Self::ReplicaDropped(_),
    "rolls back" => Self::RollsBack(_),
    "restores" => Self::Restores(_),
    "reports disk loss" => Self::ReportsDiskLoss,
    "fill refused" => Self::FillRefused(_),
    "worker id granted" => Self::WorkerIdGranted(_),
    "no worker id" => Self::NoWorkerId,
    "finds a torn tail" => Self::TornTail,
    "corrupt record" => Self::CorruptRecord,
    "disk is empty" => Self::DiskIsEmpty,
    "disk failed" => Self::DiskFailed(_),
    "compacts log" => Self::CompactsLog(_),
    "stores backup" => Self::StoresBackup(_),
} }

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = Event::KINDS[self.kind()];
        match self {
            Event::Connected(node) | Event::ResendsNotification(node) => {
                write!(f, "{name} to {node}")
            }
            Event::Disconnected(node) | Event::DuplicateRequest(node) => {
                write!(f, "{name} from {node}")
            }
            Event::MarksDown(node) | Event::MarksUp(node) => write!(f, "{name} {node}"),
            Event::ReplicaInSync(node) | Event::ReplicaDropped(node) => {
                write!(f, "{name}: {node}")
            }
            Event::SessionRejected(session) | Event::SessionExpires(session) => {
                write!(f, "{name}: {session}")
            }
            Event::WriteLost(post) => write!(f, "{name}: {post}"),
            Event::ClientTimeout(request) => write!(f, "{name}: {request}"),
            Event::ClientGone(connection) | Event::StaleConnection(connection) => {
                write!(f, "{name}: {connection}")
            }
            Event::ServerGone(process) => write!(f, "{name}: {process}"),
            Event::ConnectionsMismatch(process) => write!(f, "{name} with {process}"),
            Event::BecomesMaster(epoch) | Event::StepsDown(epoch) => {
                write!(f, "{name}, epoch {epoch}")
            }
            Event::NewTimeline(timeline) => write!(f, "{name} {timeline}"),
            Event::RollsBack(position) => write!(f, "{name} from {position}"),
            Event::CompactsLog(position) | Event::StoresBackup(position) => {
                write!(f, "{name} up to {position}")
            }
            Event::Restores(position) => write!(f, "{name} backup of {position}"),
            Event::FillRefused(room) => write!(f, "{name}: {room}"),
            Event::WorkerIdGranted(worker_id) => write!(f, "{name}: {worker_id}"),
            Event::DiskFailed(error) => write!(f, "{name}: {error}"),
            Event::ReportsDiskLoss
            | Event::NoWorkerId
            | Event::TornTail
            | Event::CorruptRecord
            | Event::DiskIsEmpty => f.write_str(name),
        }
    }
}
