//! Events that processes report for traces and coverage.

use std::fmt;

use netsplit::kv::Key;
use netsplit::plural::counted;
use netsplit::process::{DiskError, Kinds};
use netsplit::{NodeId, StreamId};

use super::ids::{Epoch, ProcessId, RegisterId, SlotId};
use super::request::Request;

/// Event of a process.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Event {
    /// A connection that this process opened is established.
    Connects(NodeId),
    /// A connection was closed or reset, or could not be established.
    LosesConnection(NodeId),
    /// A session server closed a client's session; the number of registrations that it removed.
    ClientOff(StreamId, usize),
    /// A session server ignored a registration, since it knows a newer one.
    Conflict(RegisterId),
    /// Version 6: a session server refused a change, since its write queue is full.
    WriteQueueFull(Key),
    /// Version 6: a session server dropped so many changes of a slot, after all retries or from a full queue.
    WriteDropped(SlotId, usize),
    /// Version 6: a session server's batch was refused or timed out.
    BatchFailed(SlotId),
    /// A session server could not push a service after all retries.
    PushFailed(Key),
    /// A session server holds other registrations for a client than the client expects.
    ClientMismatch(StreamId),
    /// Version 6: a data server became the leader of a slot, under this leader epoch.
    Leads(SlotId, Epoch),
    /// Version 6: a leader has compared with every session server and serves the slot.
    Serves(SlotId, Epoch),
    /// Version 6: a leader serves the slot without a comparison with the last session server.
    ServesWithoutLastSession(SlotId, Epoch),
    /// Version 6: a data server dropped a slot that was assigned to others.
    DropsSlot(SlotId),
    /// Version 6: a comparison with this process found and repaired so many registrations.
    Repairs(ProcessId, usize),
    /// Version 6: a data server removed so many registrations of a session process whose lease expired.
    SessionLeaseExpired(ProcessId, usize),
    /// A data server could not notify a session server after all retries.
    NotificationFailed(NodeId),
    /// Version 6: a data server gave no version to a changed service, since its clock went back.
    ClockWentBack(Key),
    /// A meta server became the leader for a term.
    BecomesMetaLeader(u32),
    /// A meta server lost the leadership.
    LosesMetaLeadership(u32),
    /// A meta leader published a new slot table.
    Rebalances(Epoch),
    /// A meta leader evicted a server without heartbeats.
    Evicts(NodeId),
    /// A client's operation timed out. The client continues to request what it wanted.
    ClientTimeout(Request),
    /// The last write on disk was torn.
    FindsTornTail,
    /// A record on disk is corrupt.
    CorruptRecord,
    /// The disk lost its identity record: it was wiped.
    DiskIsEmpty,
    /// A disk operation failed.
    DiskFailed(DiskError),
    /// Version 5: a session server dropped a write to this data server.
    V5WriteDropped(NodeId),
    /// Version 5: a data server holds other registrations of a connection than the session server.
    RenewalDiffers(StreamId, NodeId),
    /// Version 5: a data server has received the reports of all others and accepts writes.
    ServesWrites(Epoch),
    /// Version 5: a data server evicted a connection without a lease.
    EvictsConnection(StreamId),
    /// Version 5: a data server removed the registrations of a disconnected session process.
    SessionDisconnected(ProcessId),
    /// Version 5: a data server dropped a service that it does not own.
    DropsService(Key),
}

netsplit::kinds! { Event {
    "connects" => Self::Connects(_),
    "loses its connection" => Self::LosesConnection(_),
    "client off" => Self::ClientOff(..),
    "conflict" => Self::Conflict(_),
    "write queue full" => Self::WriteQueueFull(_),
    "write dropped" => Self::WriteDropped(..),
    "batch failed" => Self::BatchFailed(_),
    "push failed" => Self::PushFailed(_),
    "client mismatch" => Self::ClientMismatch(_),
    "leads" => Self::Leads(..),
    "serves" => Self::Serves(..),
    "serves without last session" => Self::ServesWithoutLastSession(..),
    "drops a slot" => Self::DropsSlot(_),
    "repairs" => Self::Repairs(..),
    "session lease expired" => Self::SessionLeaseExpired(..),
    "notification failed" => Self::NotificationFailed(_),
    "clock went back" => Self::ClockWentBack(_),
    "becomes meta leader" => Self::BecomesMetaLeader(_),
    "loses meta leadership" => Self::LosesMetaLeadership(_),
    "rebalances" => Self::Rebalances(_),
    "evicts" => Self::Evicts(_),
    "client timeout" => Self::ClientTimeout(_),
    "finds a torn tail" => Self::FindsTornTail,
    "corrupt record" => Self::CorruptRecord,
    "disk is empty" => Self::DiskIsEmpty,
    "disk failed" => Self::DiskFailed(_),
    "v5 write dropped" => Self::V5WriteDropped(_),
    "renewal differs" => Self::RenewalDiffers(..),
    "serves writes" => Self::ServesWrites(_),
    "evicts a connection" => Self::EvictsConnection(_),
    "session disconnected" => Self::SessionDisconnected(_),
    "drops a service" => Self::DropsService(_),
} }

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = Event::KINDS[self.kind()];
        match self {
            Event::Connects(node)
            | Event::LosesConnection(node)
            | Event::NotificationFailed(node)
            | Event::V5WriteDropped(node) => write!(f, "{name} to {node}"),
            Event::Evicts(node) => write!(f, "{name} {node}"),
            Event::ClientOff(connection, number) => {
                write!(
                    f,
                    "{name}: {connection}, {} removed",
                    counted(number, "registration")
                )
            }
            Event::Conflict(id) => write!(f, "{name}: {id}"),
            Event::WriteQueueFull(service)
            | Event::PushFailed(service)
            | Event::ClockWentBack(service)
            | Event::DropsService(service) => write!(f, "{name}: {service}"),
            Event::WriteDropped(slot, number) => {
                write!(f, "{name}: {} of {slot}", counted(number, "change"))
            }
            Event::BatchFailed(slot) | Event::DropsSlot(slot) => write!(f, "{name}: {slot}"),
            Event::ClientMismatch(connection) | Event::EvictsConnection(connection) => {
                write!(f, "{name}: {connection}")
            }
            Event::Leads(slot, epoch)
            | Event::Serves(slot, epoch)
            | Event::ServesWithoutLastSession(slot, epoch) => {
                write!(f, "{name}: {slot}, leader epoch {epoch}")
            }
            Event::Repairs(process, number) => {
                write!(f, "{name} {} of {process}", counted(number, "registration"))
            }
            Event::SessionLeaseExpired(process, number) => {
                write!(
                    f,
                    "{name}: {process}, {} removed",
                    counted(number, "registration")
                )
            }
            Event::BecomesMetaLeader(term) | Event::LosesMetaLeadership(term) => {
                write!(f, "{name}, term {term}")
            }
            Event::Rebalances(epoch) => write!(f, "{name}, table {epoch}"),
            Event::ClientTimeout(request) => write!(f, "{name}: {request}"),
            Event::FindsTornTail | Event::CorruptRecord | Event::DiskIsEmpty => f.write_str(name),
            Event::DiskFailed(error) => write!(f, "{name}: {error}"),
            Event::RenewalDiffers(connection, node) => write!(f, "{name}: {connection} at {node}"),
            Event::ServesWrites(list) => write!(f, "{name}, list {list}"),
            Event::SessionDisconnected(process) => write!(f, "{name}: {process}"),
        }
    }
}
