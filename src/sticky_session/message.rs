//! Messages between nodes, and timers. `display` formats them, `size` gives their bytes on the wire.

use std::sync::Arc;

use netsplit::kv::{Key, ValueList};
use netsplit::{Incarnation, NodeId, OpId, Time};
use netsplit_common::register::{self, Change, ChangeId, Version};

use super::ids::{ConnectionId, LogPosition};
use super::master_lease::MasterLease;
use super::request::ResponseBody;
use super::routing::mix;
use super::snowflake::WorkerIdLease;
use super::store::{ClientOp, Entry, Notification, State};

/// A message between two nodes.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Message {
    /// Client to load balancer, which forwards it unchanged to the connection's server.
    Upstream(ConnectionId, Route, ClientMessage),
    /// Server to client, directly.
    Downstream(ConnectionId, Reply),
    /// Load balancer to server: health check.
    Probe,
    /// Server to load balancer: the response, if the server hears a master.
    ProbeAck,

    /// Server to master: a message of a client that is connected to this incarnation of the server.
    Forward(Incarnation, ConnectionId, ClientMessage),
    /// Master to server: the reply for the client.
    ForwardResponse(ConnectionId, Reply, ResponseMeta),
    /// Server to both databases: heartbeat, with a digest of the server's connections.
    ServerStatus {
        /// Epoch of the master that the server follows; 0 if it knows none.
        epoch: u32,
        /// Incarnation of the server.
        incarnation: Incarnation,
        /// Digest of the connections that the master has confirmed.
        connections: ConnectionDigest,
        /// Worker id that the server generates ids with.
        worker_id: Option<u16>,
        /// Send time, by the server's monotonic clock.
        sent_at: Time,
    },
    /// Master to server: announces the master.
    MasterAnnounce {
        /// Epoch of the master.
        epoch: u32,
        /// Timeline of its data.
        timeline: u32,
        /// Worker id that is leased to the server, with the incarnation and send time of the request for it.
        lease: Option<(WorkerIdLease, Incarnation, Time)>,
    },
    /// Master to server, after a mismatch of digests: requests the list of connections.
    ListConnections {
        /// Position of the master's log. The list is compared with connections up to there.
        up_to: LogPosition,
    },
    /// Server to master: the list.
    Connections {
        /// Position from the request.
        up_to: LogPosition,
        /// Incarnation of the server.
        incarnation: Incarnation,
        /// The connections, in order.
        connections: Arc<[ConnectionId]>,
    },
    /// Server to master: these connections are closed.
    ConnectionsClosed(Arc<[ConnectionId]>),

    /// Server to cache: reads a room, in this epoch.
    Get(QueryId, Key, u32),
    /// Cache to server: the posts of the room, and their timeline.
    Hit(QueryId, u32, ValueList),
    /// Cache to server: the room is not cached. The holder of the lease may store it.
    Miss(QueryId, Key, Option<FillLease>),
    /// Server to cache: stores a room.
    Fill {
        /// The room.
        room: Key,
        /// Epoch of the master that the posts were read from.
        epoch: u32,
        /// Their timeline.
        timeline: u32,
        /// The posts.
        posts: ValueList,
        /// Lease from the miss. Without one, the cached room is overwritten.
        lease: Option<FillLease>,
    },
    /// Server to cache: invalidates a room after a post, in this epoch.
    Delete(Key, u32),

    /// Replica to master: position up to which the replica has the log on disk.
    ReplicaPosition {
        /// Incarnation of the replica.
        incarnation: Incarnation,
        /// The position.
        position: LogPosition,
        /// Whether the replica asks for later entries.
        wants_more: bool,
    },
    /// Master to replica: entries of the log.
    LogEntries {
        /// Incarnation of the replica that they are meant for.
        to: Incarnation,
        /// Position in front of the first entry.
        after: LogPosition,
        /// The entries, the oldest first.
        entries: Arc<[Entry]>,
    },
    /// Master to replica, if the logs differ or the replica is too far behind: the whole state.
    FullState {
        /// Incarnation of the replica that it is meant for.
        to: Incarnation,
        /// Position of the state.
        position: LogPosition,
        /// The state.
        state: Arc<State>,
    },

    /// Database to backup store: a change of the master's lease.
    LeaseRequest(ChangeId, Change<MasterLease>),
    /// Backup store to database: the result.
    LeaseResult {
        /// Id of the request.
        id: ChangeId,
        /// Whether the change was made.
        made: bool,
        /// Version of the lease afterwards.
        version: Version,
        /// The lease afterwards.
        lease: MasterLease,
    },
    /// Database to backup stores: a snapshot to be stored.
    StoreBackup(LogPosition, Arc<State>),
    /// Backup store to database: position of the newest snapshot that it has.
    BackupStored(LogPosition),
    /// Database to backup stores: asks for the newest snapshot.
    GetBackup,
    /// Backup store to database: the newest snapshot, if there is any.
    Backup(Option<(LogPosition, Arc<State>)>),
    /// Between backup stores: a message of the register that holds the master's lease.
    LeaseRegister(register::Message<MasterLease>),
    /// Database to the other one, a backup store or a server: follows a large message, which is not repeated while it may be in transit.
    Marker(u64),
    /// To a database: its marker has arrived.
    MarkerAck(u64),

    /// Cache to both databases, with `cache.repeat_invalidations`: acknowledges invalidations, and asks for later ones.
    GetInvalidations {
        /// Position up to which the cache has deleted the rooms of all posts.
        after: LogPosition,
        /// Incarnation of the cache, and the send time by its monotonic clock.
        asked: (Incarnation, Time),
    },
    /// Master to cache: all invalidations that the cache has not acknowledged.
    Invalidations {
        /// Position of the master's log.
        up_to: LogPosition,
        /// The rooms to delete; none if the master cannot tell, and all must be deleted.
        rooms: Option<Arc<[Key]>>,
        /// Incarnation and send time from the request.
        asked: (Incarnation, Time),
    },
}

/// Fields by which a load balancer chooses a server.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Route {
    /// The cookie: the server that the client was connected to last.
    pub cookie: Option<NodeId>,
    /// Address of the client.
    pub address: u64,
}

/// A message of a client to its server, or to the master behind it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum ClientMessage {
    /// Opens a connection, and resumes the session on it.
    Hello {
        /// Timeline that the client knows.
        timeline: u32,
        /// Number of notifications that the client has received.
        notified: u64,
    },
    /// Operations that must be executed exactly once.
    Submit {
        /// Number of the last operation that the client knows to be executed.
        known: u64,
        /// Number of the operation before these. It is acknowledged, and a failover may have lost it since.
        after: u64,
        /// The unacknowledged operations, the oldest first.
        ops: Arc<[ClientOp]>,
    },
    /// A query, which changes nothing.
    Query {
        /// Its id.
        op: OpId,
        /// The query.
        query: Query,
    },
    /// Acknowledges all notifications up to this number.
    NotificationsAck(u64),
    /// Heartbeat.
    Heartbeat,
}

/// A query of a client.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Query {
    /// Read a room from the master.
    Read(Key),
    /// Read a room from the cache, if it is there.
    Peek(Key),
    /// Server to master, after a cache miss: read a room, and store the result in the cache under this lease.
    Fill(Key, FillLease),
    /// List the connected clients.
    Who,
    /// Make an id.
    Id,
}

/// A message of a server, or of the master behind it, to a client.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Reply {
    /// The connection is open, and the session goes on.
    Welcome {
        /// Timeline of the data.
        timeline: u32,
        /// Number of the client's operations that are executed.
        done: u64,
    },
    /// The session has expired.
    SessionExpired {
        /// Timeline of the data.
        timeline: u32,
        /// Number of the client's operations that were executed.
        done: u64,
    },
    /// The connection is refused, since it was requested in an earlier timeline.
    NewTimeline {
        /// Timeline of the data.
        timeline: u32,
        /// Number of the client's operations that are executed.
        done: u64,
    },
    /// The connection is unknown or closed.
    Reset,
    /// Acknowledges operations: so many of the client's are executed.
    SubmitAck(u64),
    /// Notifications, with the number of the first, from 1.
    Notifications(u64, Arc<[Notification]>),
    /// Result of a query, with the timeline of the data.
    QueryResult(OpId, u32, ResponseBody),
    /// Response to a heartbeat.
    HeartbeatAck,
}

/// Data that a master adds to a reply for the server that forwards it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct ResponseMeta {
    /// Epoch of the master.
    pub epoch: u32,
    /// Timeline of its data.
    pub timeline: u32,
    /// Rooms that got posts, for the server to update the cache. With all their posts if it stores them there.
    pub changed: Arc<[(Key, Option<ValueList>)]>,
    /// Room in which the server stores the reply at the cache.
    pub fill: Option<(Key, FillLease)>,
}

/// Id of a client's query, for messages between server and cache.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct QueryId {
    /// Connection of the client.
    pub connection: ConnectionId,
    /// Id of the operation.
    pub op: OpId,
}

/// Right to store a room in a cache after a miss. A delete of the room makes it void.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct FillLease(pub u64);

/// Digest of a set of connections, independent of their order.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct ConnectionDigest {
    /// Number of connections.
    pub count: u32,
    /// Sum of their hashes.
    pub sum: u64,
}

impl FromIterator<ConnectionId> for ConnectionDigest {
    fn from_iter<I: IntoIterator<Item = ConnectionId>>(connections: I) -> ConnectionDigest {
        let mut digest = ConnectionDigest::default();
        for connection in connections {
            let session = connection.session;
            let client = u64::from(session.client.node.number()) << 32;
            let incarnation = u64::from(session.client.incarnation.0) << 32;
            let session = incarnation | u64::from(session.number);
            let hash = mix(client | u64::from(connection.number)) ^ session;
            digest.count += 1;
            digest.sum = digest.sum.wrapping_add(mix(hash));
        }
        digest
    }
}

netsplit::kinds! { Message {
    "hello" => Self::Upstream(_, _, ClientMessage::Hello { .. }),
    "submit" => Self::Upstream(_, _, ClientMessage::Submit { .. }),
    "query" => Self::Upstream(_, _, ClientMessage::Query { .. }),
    "notifications_ack" => Self::Upstream(_, _, ClientMessage::NotificationsAck(_)),
    "heartbeat" => Self::Upstream(_, _, ClientMessage::Heartbeat),
    "welcome" => Self::Downstream(_, Reply::Welcome { .. }),
    "session_expired" => Self::Downstream(_, Reply::SessionExpired { .. }),
    "reset" => Self::Downstream(_, Reply::Reset),
    "submit_ack" => Self::Downstream(_, Reply::SubmitAck(_)),
    "notifications" => Self::Downstream(_, Reply::Notifications(..)),
    "query_result" => Self::Downstream(_, Reply::QueryResult(..)),
    "heartbeat_ack" => Self::Downstream(_, Reply::HeartbeatAck),
    "probe" => Self::Probe,
    "probe_ack" => Self::ProbeAck,
    "forward" => Self::Forward(..),
    "forward_response" => Self::ForwardResponse(..),
    "server_status" => Self::ServerStatus { .. },
    "master_announce" => Self::MasterAnnounce { .. },
    "list_connections" => Self::ListConnections { .. },
    "connections" => Self::Connections { .. },
    "connections_closed" => Self::ConnectionsClosed(_),
    "get" => Self::Get(..),
    "hit" => Self::Hit(..),
    "miss" => Self::Miss(..),
    "fill" => Self::Fill { .. },
    "delete" => Self::Delete(..),
    "replica_position" => Self::ReplicaPosition { .. },
    "log_entries" => Self::LogEntries { .. },
    "full_state" => Self::FullState { .. },
    "lease_request" => Self::LeaseRequest(..),
    "lease_result" => Self::LeaseResult { .. },
    "store_backup" => Self::StoreBackup(..),
    "backup_stored" => Self::BackupStored(_),
    "get_backup" => Self::GetBackup,
    "backup" => Self::Backup(_),
    "lease_register" => Self::LeaseRegister(_),
    "new_timeline" => Self::Downstream(_, Reply::NewTimeline { .. }),
    "marker" => Self::Marker(_),
    "marker_ack" => Self::MarkerAck(_),
    "get_invalidations" => Self::GetInvalidations { .. },
    "invalidations" => Self::Invalidations { .. },
} }

/// Timers of all nodes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Timer {
    /// Client: resend unacknowledged messages.
    Resend,
    /// Client: end an operation that takes too long.
    OperationTimeout,
    /// Client, server, load balancer: send a heartbeat or health check. Cache: ask for invalidations.
    Heartbeat,
    /// Client: check whether the server was silent for too long.
    ServerTimeout,
    /// Server: check which clients were silent for too long.
    ClientTimeouts,
    /// Database: renew the master's lease or read it; a master also does its periodic work.
    RenewLease,
    /// Database: ask another backup store, because one has not answered.
    LeaseRequest,
    /// Replica: ask the master for new entries.
    PullLog,
    /// Database: send a snapshot to the backup stores.
    SendBackup,
    /// Database: restore the newest of the backups received so far.
    RestoreBackup,
    /// Backup store: the register's timer.
    Register,
}
