//! Messages and timers.
//!
//! A connection is a stream that carries only keep-alives. A call is two datagrams: the request, and a response that names
//! it. In the real system both go over TCP, with several connections to each server and many threads at either end, so
//! calls can overtake each other. Here each datagram may be lost or overtaken on its own, which is the harder case.

use std::sync::Arc;

use netsplit::kv::{Key, Value};
use netsplit::process::Kinds;
use netsplit::{Incarnation, NodeId, StreamId};
use netsplit_common::register;

use super::SessionData;
use super::digest::Sum;
pub use super::ids::CallId;
use super::ids::{Epoch, ProcessId, RegisterId, SlotId, Stamp, Version};
use super::lock::{Lock, Record};
use super::slot_table::{ServerList, SlotTable};
use super::store::Registration;
use super::v5::message::{V5Message, V5Timer};

/// Message of the protocol.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Message {
    /// Over a connection, from the side that opened it: identifies the process.
    Hello(ProcessId),
    /// Over a connection, from the side that opened it: keep-alive. A client adds a digest of its registrations.
    Ping(Option<Sum>),
    /// Response to [`Self::Ping`].
    Pong,

    /// Client to session server: publish, withdraw or subscribe.
    Register {
        /// Connection that the requests belong to.
        connection: StreamId,
        /// Incarnation of the client.
        incarnation: Incarnation,
        /// Requests, each with the client's version for the service.
        requests: Arc<[ClientRequest]>,
    },
    /// Response to [`Self::Register`].
    Registered {
        /// Connection that the requests belong to.
        connection: StreamId,
        /// Requests that took effect.
        requests: Arc<[ClientRequest]>,
    },
    /// Session server to client: the connection is unknown, or its registrations differ from the client's.
    RegisterAgain {
        /// Connection that this is about.
        connection: StreamId,
        /// Registrations that the session server holds for it, with their versions; `None` if the connection is unknown.
        held: Option<Arc<[(Key, u64)]>>,
    },
    /// Session server to client: content of a subscribed service.
    Push {
        /// Connection of the subscriber.
        connection: StreamId,
        /// Id of the call.
        call: CallId,
        /// Content of the service.
        datum: Arc<Datum>,
    },
    /// Response to [`Self::Push`].
    PushAck(CallId),

    /// Session server to data server: changes of a slot, in order.
    Batch {
        /// Id of the call.
        call: CallId,
        /// Session process that sends the batch.
        process: ProcessId,
        /// Slot that the changes belong to.
        address: SlotAddress,
        /// Changes.
        items: Arc<[BatchItem]>,
    },
    /// Response to [`Self::Batch`].
    BatchAck(CallId, SlotStatus),
    /// Session server, or in version 5 another owner, to data server: requests the content of a service.
    Fetch {
        /// Id of the call.
        call: CallId,
        /// Slot that the service belongs to.
        address: SlotAddress,
        /// Service to fetch.
        service: Key,
    },
    /// Response to [`Self::Fetch`].
    Fetched(CallId, Result<Arc<Datum>, SlotStatus>),
    /// Session server to data server: versions that it knows of a slot's services.
    Scan {
        /// Id of the call.
        call: CallId,
        /// Slot that the services belong to.
        address: SlotAddress,
        /// Known versions.
        known: Arc<[(Key, Version)]>,
    },
    /// Response to [`Self::Scan`]: services whose version differs.
    Scanned(CallId, Result<ChangedServices, SlotStatus>),
    /// Session server to data server: digest of the slot versions up to which it knows all services that its clients
    /// subscribe to.
    SlotVersions {
        /// Id of the call.
        call: CallId,
        /// Slots that the digest covers.
        slots: Arc<[SlotId]>,
        /// Digest of the slot versions.
        sum: Sum,
    },
    /// Response to [`Self::SlotVersions`]: empty if the digests are equal, else the version of each slot.
    NewerSlots(CallId, Arc<[(SlotId, Version)]>),
    /// Data server to session server: services that changed, with their new versions.
    Changed(CallId, Arc<[(Key, Version)]>),
    /// Response to [`Self::Changed`].
    ChangedAck(CallId),

    /// Data server to session server: one digest of all registrations of the session process, in all slots.
    Compare {
        /// Id of the call.
        call: CallId,
        /// Slots that the digest covers.
        slots: Arc<[SlotId]>,
        /// Digest of what the data server holds.
        sum: Sum,
    },
    /// Response to [`Self::Compare`].
    Compared {
        /// Id of the call.
        call: CallId,
        /// Session process that responds.
        process: ProcessId,
        /// Last call of the responding process. Batches up to this call are older than the response.
        last: CallId,
        /// Empty if the digests are equal, else the digest of each slot.
        sums: Arc<[(SlotId, Sum)]>,
    },
    /// Data server to session server, or follower to leader: digests of the services of one slot.
    Digests {
        /// Id of the call.
        call: CallId,
        /// Slot to compare.
        slot: SlotId,
        /// Leader epoch under which the comparison takes place.
        leader_epoch: Epoch,
        /// Whether the response has to include tombstones.
        with_tombstones: bool,
        /// Digest of each service.
        service_sums: Arc<[(Key, Sum)]>,
    },
    /// Response to [`Self::Digests`].
    Differing {
        /// Id of the call.
        call: CallId,
        /// Process that responds.
        process: ProcessId,
        /// Last call of the responding process. Batches up to this call are older than the response.
        last: CallId,
        /// Services whose digests differ.
        services: Arc<[Key]>,
        /// Tombstones of the responding process.
        tombstones: Arc<[(RegisterId, Stamp)]>,
    },
    /// Data server to session server, or follower to leader: versions of the registrations under services that differ.
    Summaries {
        /// Id of the call.
        call: CallId,
        /// Slot to compare.
        slot: SlotId,
        /// Services to compare, in order.
        services: Arc<[Key]>,
        /// Lower bound of the registrations, exclusive.
        after: Option<RegisterId>,
        /// Upper bound of the registrations, inclusive.
        up_to: Option<RegisterId>,
        /// All registrations that the sender holds within the bounds, in order.
        known: Arc<[(RegisterId, Stamp)]>,
        /// Whether the response is to have tombstones, as for `Digests`.
        with_tombstones: bool,
    },
    /// Response to [`Self::Summaries`].
    Publishers {
        /// Id of the call.
        call: CallId,
        /// Process that responds.
        process: ProcessId,
        /// Last call of the responding process. Batches up to this call are older than the response.
        last: CallId,
        /// Registrations that the requester lacks or holds in another state.
        updated: Arc<[Registration]>,
        /// Registrations that the responder does not hold.
        removed: Arc<[(RegisterId, Stamp)]>,
        /// Tombstones within the compared bounds: a registration may have been withdrawn since `Differing`.
        tombstones: Arc<[(RegisterId, Stamp)]>,
        /// Last registration that was compared, if more follow.
        more: Option<RegisterId>,
    },
    /// Data server to follower: this server does not lead the slot; session server to data server: another one leads it.
    NotLeader(CallId),
    /// Data server to session server: newer states of these registrations exist.
    Outdated {
        /// Session process that offered the registrations.
        process: ProcessId,
        /// Outdated registrations, each with its stamp.
        items: Arc<[(RegisterId, Stamp)]>,
    },

    /// Session or data server to meta server.
    Heartbeat(Heartbeat),
    /// Response of the meta leader to [`Self::Heartbeat`].
    HeartbeatAck {
        /// Incarnation that has sent the heartbeat. A later one could not tell that the table and the list are outdated.
        to: Incarnation,
        /// Term of the leader.
        term: u32,
        /// Slot table, if it is newer than the sender's.
        table: Option<Arc<SlotTable>>,
        /// List of servers, if it is newer than the sender's.
        server_list: Option<Arc<ServerList>>,
    },
    /// Response of a meta server that does not lead: the leader that it knows of.
    Leader(Option<NodeId>),
    /// Meta leader to all servers: a new slot table exists.
    TableChanged(Epoch),
    /// Between meta servers: consensus on the leader lock.
    Lock(register::Message<Lock>),
    /// Between session and data servers of version 5.
    V5(V5Message),
}

/// Request of a client to its session server.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum ClientRequest {
    /// Registers a value under a service, with the client's version.
    Publish(Key, u64, Value),
    /// Ends the registration under a service.
    Withdraw(Key, u64),
    /// Subscribes to a service; carries the last version that the client was shown.
    Subscribe(Key, Option<Version>),
}

/// Change that a session server sends to a data server.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum BatchItem {
    /// A registration, or its withdrawal.
    Put(Registration),
    /// A closed client connection: its registrations, each with its stamp.
    ClientOff(Arc<[(RegisterId, Stamp)]>),
}

/// Slot that a request is about, with the epochs that the sender knows, so that a stale request can be refused.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct SlotAddress {
    /// Epoch of the sender's slot table.
    pub table: Epoch,
    /// Addressed slot.
    pub slot: SlotId,
    /// Leader epoch that the sender expects.
    pub leader_epoch: Epoch,
}

/// Status of a slot at the data server that a request went to (SOFARegistry's `SlotAccess`).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum SlotStatus {
    /// The server leads the slot and serves it.
    Accept,
    /// The server leads the slot, but has not compared with every session server yet. It accepts writes and refuses reads.
    Migrating,
    /// The server does not lead the slot.
    Moved,
    /// The server leads the slot under another leader epoch.
    MisMatch,
}

/// Services of a slot whose served version differs from the known one.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct ChangedServices {
    /// Each service with its served version.
    pub versions: Arc<[(Key, Version)]>,
    /// Slot version: the newest version that was given in the slot.
    pub slot_version: Version,
}

/// Content of a service, as a data server serves it (SOFARegistry's `Datum`).
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Datum {
    /// The service.
    pub service: Key,
    /// Version of the content.
    pub version: Version,
    /// All registrations, in order.
    pub registered: Arc<[(RegisterId, Value)]>,
    /// The client's version of each registration. Empty except with `self_preservation`, or in version 5 with `rules.keep_newest_seen`.
    pub client_versions: Vec<u64>,
}

/// Heartbeat of a session or data server.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Heartbeat {
    /// Process that sends it.
    pub process: ProcessId,
    /// Epoch of its slot table.
    pub table: Epoch,
    /// Epoch of its list of servers.
    pub server_list: Epoch,
    /// The slot table itself, if the meta leader may not know it: a new leader recovers the table from heartbeats.
    pub known: Option<Arc<SlotTable>>,
    /// Number of slots that it leads and does not serve yet.
    pub migrating: u32,
    /// Whether it is about to stop.
    pub is_stopping: bool,
    /// Whether the last heartbeat was answered. A server that receives nothing is as good as dead.
    pub is_answered: bool,
}

/// Timer. Each kind of process uses some of them.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Timer {
    /// Connects to a server again.
    Reconnect(NodeId),
    /// Gives up connecting to a server.
    ConnectTimeout(NodeId),
    /// Sends a keep-alive ping.
    Ping(NodeId),
    /// Client: repeats requests that were not acknowledged.
    RegisterAgain,
    /// Client: ends an operation that takes too long.
    OperationTimeout,
    /// Session or data server: sends a heartbeat.
    Heartbeat,
    /// A session server stops waiting for its first slot table.
    TableWait,
    /// Ends a call that was not answered.
    CallTimeout(CallId),
    /// Sends a batch or a notification again.
    Retry(CallId),
    /// Session server: compares versions.
    Scan,
    /// Session server: closes silent client connections and removes old tombstones.
    Sweep,
    /// Session server: fetches a service.
    Fetch(Key),
    /// Session server: pushes fetched services to subscribers.
    Push,
    /// Data server: starts the comparisons that are due.
    Tick,
    /// Data server: notifies session servers of changed services.
    Notify,
    /// Data server: expires leases and removes old tombstones.
    LeaseCheck,
    /// Data server: stops, though it still holds slots.
    ShutdownTimeout,
    /// Meta server: renews the leader lock, or tries to acquire it.
    Elect,
    /// Meta leader: evicts silent servers and reassigns slots.
    Rebalance,
    /// Meta server: timer of the register that holds the lock.
    LockRegister,
    /// Session or data server of version 5.
    V5(V5Timer),
}

/// Adapter from the lock's register to the messages, records and timers of this protocol.
pub struct RegisterHost;

impl register::RegisterHost<Lock> for RegisterHost {
    type Protocol = SessionData;

    fn message(&self, message: register::Message<Lock>) -> Message {
        Message::Lock(message)
    }

    fn record(&self, record: register::Record<Lock>) -> Record {
        Record::Lock(record)
    }

    fn timer(&self) -> Timer {
        Timer::LockRegister
    }
}

impl ClientRequest {
    /// Returns the service that the request is about.
    pub fn service(&self) -> Key {
        match self {
            ClientRequest::Publish(service, ..)
            | ClientRequest::Withdraw(service, _)
            | ClientRequest::Subscribe(service, _) => *service,
        }
    }
}

impl Kinds for Message {
    const KINDS: &'static [&'static str] = &[
        "hello",
        "ping",
        "pong",
        "register",
        "registered",
        "register_again",
        "push",
        "push_ack",
        "batch",
        "client_off",
        "batch_ack",
        "fetch",
        "fetched",
        "scan",
        "scanned",
        "changed",
        "changed_ack",
        "compare",
        "compared",
        "digests",
        "differing",
        "summaries",
        "publishers",
        "not_leader",
        "outdated",
        "heartbeat",
        "heartbeat_ack",
        "leader",
        "table_changed",
        "lock",
        "slot_versions",
        "newer_slots",
        V5Message::KINDS[0],
        V5Message::KINDS[1],
        V5Message::KINDS[2],
        V5Message::KINDS[3],
        V5Message::KINDS[4],
        V5Message::KINDS[5],
        V5Message::KINDS[6],
        V5Message::KINDS[7],
        V5Message::KINDS[8],
        V5Message::KINDS[9],
        V5Message::KINDS[10],
    ];

    fn kind(&self) -> usize {
        match self {
            Message::Hello(_) => 0,
            Message::Ping(_) => 1,
            Message::Pong => 2,
            Message::Register { .. } => 3,
            Message::Registered { .. } => 4,
            Message::RegisterAgain { .. } => 5,
            Message::Push { .. } => 6,
            Message::PushAck(_) => 7,
            Message::Batch { items, .. } => {
                let is_off = |item: &BatchItem| matches!(item, BatchItem::ClientOff(_));
                if items.iter().any(is_off) { 9 } else { 8 }
            }
            Message::BatchAck(..) => 10,
            Message::Fetch { .. } => 11,
            Message::Fetched(..) => 12,
            Message::Scan { .. } => 13,
            Message::Scanned(..) => 14,
            Message::Changed(..) => 15,
            Message::ChangedAck(_) => 16,
            Message::Compare { .. } => 17,
            Message::Compared { .. } => 18,
            Message::Digests { .. } => 19,
            Message::Differing { .. } => 20,
            Message::Summaries { .. } => 21,
            Message::Publishers { .. } => 22,
            Message::NotLeader(_) => 23,
            Message::Outdated { .. } => 24,
            Message::Heartbeat(_) => 25,
            Message::HeartbeatAck { .. } => 26,
            Message::Leader(_) => 27,
            Message::TableChanged(_) => 28,
            Message::Lock(_) => 29,
            Message::SlotVersions { .. } => 30,
            Message::NewerSlots(..) => 31,
            Message::V5(word) => word.kind().map_or(9, |kind| 32 + kind),
        }
    }
}
