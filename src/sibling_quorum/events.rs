//! Events that nodes report for traces and coverage.

use std::fmt;

use netsplit::NodeId;
use netsplit::plural::counted;
use netsplit::process::{DiskError, Kinds};
use netsplit::recovery::RecoveryError;

use super::log::{Epoch, Seq};
use super::request::Request;

/// Event at a controller, a managing node or a client.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Event {
    /// A controller suspects the primary: it was silent for too long, or has reported that it stops.
    Suspects(NodeId, Epoch),
    /// A controller has opened a new epoch, and selects a primary for it.
    StartsFailover(Epoch),
    /// A controller has recorded a new primary.
    Promotes(NodeId, Epoch),
    /// A controller has lost a failover to another controller.
    FailoverLost(Epoch),
    /// A managing node has promised an epoch.
    Promises(Epoch),
    /// A node has become the primary of an epoch.
    BecomesPrimary(Epoch),
    /// The no-op entry of a new primary is accepted: it serves.
    Serves(Epoch),
    /// A primary has learned of a newer epoch or was asked to stop, and is a backup from then on.
    Deposed(Epoch),
    /// A former primary tells the controllers that it does not serve.
    StepsDown(Epoch),
    /// A primary has rejected a request, as its lease has expired.
    LeaseExpired(Epoch),
    /// A node has rejected a message from the primary of an older epoch.
    RefusesOldPrimary(NodeId, Epoch),
    /// A node has removed the entries from this position on, since they conflict with the primary's.
    RollsBack(Seq),
    /// A node has replaced its log up to this position by a copy of the resources.
    Compacts(Seq),
    /// A primary has found that the resources of a backup differ from its own.
    ReplicaDiverged(NodeId),
    /// A primary starts a state transfer to a node.
    StateTransfer(NodeId),
    /// A primary sends a joining node the updates that were logged during the state transfer.
    ReplaysLog(NodeId),
    /// A joining node has a complete copy on disk.
    BecomesActive,
    /// A primary counts the confirmations of this number of backups, as recorded by the controllers.
    CountsAcksOf(u32),
    /// A primary has removed a backup.
    RemovesBackup(NodeId),
    /// A primary has responded to an update that was executed before.
    AnswersRetry(NodeId, u64),
    /// A node that is not the primary has redirected a client.
    Redirects(NodeId),
    /// A backup has rejected the read of a client that has seen a newer state.
    ReadTooNew(NodeId),
    /// A client has reported that the primary does not respond.
    ReportsPrimary(NodeId),
    /// A client has given up an operation.
    ClientTimeout(Request),
    /// A controller has handed a group over to another location.
    HandsOver(NodeId),
    /// A starting node has found its last write torn.
    FindsTornTail,
    /// A starting node has found a corrupt record.
    CorruptRecord,
    /// A starting node has found its disk empty.
    DiskIsEmpty,
    /// A disk operation has failed.
    DiskFailed(DiskError),
}

netsplit::kinds! { Event {
    "suspects" => Self::Suspects(..),
    "starts failover" => Self::StartsFailover(_),
    "promotes" => Self::Promotes(..),
    "failover lost" => Self::FailoverLost(_),
    "promises" => Self::Promises(_),
    "becomes primary" => Self::BecomesPrimary(_),
    "serves" => Self::Serves(_),
    "deposed" => Self::Deposed(_),
    "steps down" => Self::StepsDown(_),
    "lease expired" => Self::LeaseExpired(_),
    "refuses old primary" => Self::RefusesOldPrimary(..),
    "rolls back" => Self::RollsBack(_),
    "replica diverged" => Self::ReplicaDiverged(_),
    "state transfer" => Self::StateTransfer(_),
    "replays log" => Self::ReplaysLog(_),
    "becomes active" => Self::BecomesActive,
    "counts acks of" => Self::CountsAcksOf(_),
    "removes backup" => Self::RemovesBackup(_),
    "answers a retry" => Self::AnswersRetry(..),
    "redirects" => Self::Redirects(_),
    "read too new" => Self::ReadTooNew(_),
    "reports primary" => Self::ReportsPrimary(_),
    "client timeout" => Self::ClientTimeout(_),
    "hands over" => Self::HandsOver(_),
    "finds a torn tail" => Self::FindsTornTail,
    "corrupt record" => Self::CorruptRecord,
    "disk is empty" => Self::DiskIsEmpty,
    "disk failed" => Self::DiskFailed(_),
    "compacts" => Self::Compacts(_),
} }

impl From<RecoveryError> for Event {
    fn from(error: RecoveryError) -> Event {
        match error {
            RecoveryError::Wiped => Event::DiskIsEmpty,
            RecoveryError::Corrupt => Event::CorruptRecord,
        }
    }
}

/// The kind's name, and its fields.
impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(Event::KINDS[self.kind()])?;
        match self {
            Event::Suspects(primary, epoch) => write!(f, " {primary}, primary of epoch {epoch}"),
            Event::Promotes(node, epoch) | Event::RefusesOldPrimary(node, epoch) => {
                write!(f, " {node}, epoch {epoch}")
            }
            Event::StartsFailover(epoch)
            | Event::FailoverLost(epoch)
            | Event::Promises(epoch)
            | Event::BecomesPrimary(epoch)
            | Event::Serves(epoch)
            | Event::Deposed(epoch)
            | Event::StepsDown(epoch)
            | Event::LeaseExpired(epoch) => write!(f, ", epoch {epoch}"),
            Event::Compacts(seq) => write!(f, " up to {seq}"),
            Event::RollsBack(seq) => write!(f, " from {seq}"),
            Event::StateTransfer(node) | Event::ReplaysLog(node) | Event::HandsOver(node) => {
                write!(f, " to {node}")
            }
            Event::ReplicaDiverged(node) | Event::ReadTooNew(node) => write!(f, ": {node}"),
            Event::RemovesBackup(node) | Event::ReportsPrimary(node) | Event::Redirects(node) => {
                write!(f, " {node}")
            }
            Event::CountsAcksOf(backups) => write!(f, " {}", counted(backups, "backup")),
            Event::AnswersRetry(client, number) => write!(f, " of {client}/{number}"),
            Event::ClientTimeout(request) => write!(f, ": {request}"),
            Event::DiskFailed(error) => write!(f, ": {error}"),
            Event::BecomesActive
            | Event::FindsTornTail
            | Event::CorruptRecord
            | Event::DiskIsEmpty => Ok(()),
        }
    }
}
