//! Messages between nodes, and timers.

use std::fmt;

use netsplit::plural::counted;
use netsplit::process::{Kinds, Size};
use netsplit::{Incarnation, NodeId};
use netsplit_common::register;

use super::group_config::{CopyId, GroupConfig, MemberList};
pub use super::ids::GroupId;
use super::log::{Entries, Epoch, Position, Seq};
use super::request::{Request, RequestId, Response};
use super::state_machine::{Resources, size_of_resources};

/// Message about one group.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Message {
    /// The group.
    pub group: GroupId,
    /// Content.
    pub payload: Payload,
}

/// Content of a message. Configurations are boxed: they are rare, and would make every message slow to move.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Payload {
    /// Client to managing node, or operator to controller: operation to execute once.
    Request {
        /// Id of the request.
        id: RequestId,
        /// The operation.
        request: Request,
        /// Read token: the newest log position that the client has seen. A response must not be older.
        seen: Seq,
        /// True if the client has sent this request before, so that the log may contain it already.
        is_retry: bool,
    },
    /// Response to a request.
    Response {
        /// Id of the request.
        id: RequestId,
        /// The response.
        response: Response,
        /// Log position up to which the responding node has executed.
        seen: Seq,
    },
    /// Managing node to client: this node is not the primary.
    NotPrimary {
        /// Id of the request.
        id: RequestId,
        /// Newest epoch that this node knows.
        epoch: Epoch,
        /// Primary of that epoch, if this node knows it.
        primary: Option<NodeId>,
    },
    /// Backup to client: this replica is older than the client's read token, or has no copy.
    StaleReplica(RequestId),
    /// Controller to any node: the recorded configuration of the group.
    Config(Box<GroupConfig>),
    /// Client to controller: the primary of this epoch does not respond; a primary sends it too, if no controller responds to its
    /// heartbeats. The controller responds with the configuration.
    ReportPrimary(Epoch),

    /// Primary to backup: log entries that follow `prev`. Without entries it is a heartbeat.
    Replicate {
        /// Epoch of the primary.
        epoch: Epoch,
        /// Position before the first entry.
        prev: Position,
        /// The entries, possibly none.
        entries: Entries,
        /// Position up to which the primary has accepted.
        accepted: Seq,
        /// True if the receiver is recorded as a backup, so that its confirmations count.
        is_voter: bool,
    },
    /// Backup to primary: the log on this node's disk matches the primary's up to `matched`.
    Confirmed {
        /// Epoch of the primary.
        epoch: Epoch,
        /// Last position of the message that is confirmed.
        matched: Seq,
        /// Position up to which this backup has executed.
        executed: Seq,
        /// Hash of its resources at `executed`.
        hash: u64,
        /// Id of its copy.
        copy: CopyId,
    },
    /// Backup to primary: this node's log has no entry at `prev`, or another one.
    MissingEntries {
        /// Epoch of the primary.
        epoch: Epoch,
        /// The rejected position.
        prev: Seq,
        /// Latest position at which the two logs can match, as far as the backup can tell.
        hint: Position,
    },
    /// Managing node to a sender with an older epoch: this node has promised the given epoch.
    StaleEpoch(Epoch),

    /// Primary to joining node: one part of the group's resources, ordered by key. The source calls it `syncResource`.
    StateTransfer {
        /// Id of the copy that is transferred.
        copy: CopyId,
        /// Number of the part, from 0.
        part: u64,
        /// The resources.
        resources: Resources,
        /// Log position of their state.
        upto: Seq,
        /// True for the last part.
        last: bool,
    },
    /// Joining node to primary: that part was received.
    StateTransferAck {
        /// Id of the copy.
        copy: CopyId,
        /// Number of the part.
        part: u64,
        /// Incarnation of the joining node.
        incarnation: Incarnation,
    },
    /// Primary to joining node: updates that were logged during the transfer.
    Replay {
        /// Id of the copy.
        copy: CopyId,
        /// Position before the first update.
        prev: Seq,
        /// The updates, all accepted.
        entries: Entries,
    },
    /// Joining node to primary: updates are replayed up to this position.
    Replayed {
        /// Id of the copy.
        copy: CopyId,
        /// The position.
        upto: Seq,
    },
    /// Primary to joining node, in place of a resend of a large part or replay. It arrives behind that message.
    TransferProbe {
        /// Id of the copy.
        copy: CopyId,
        /// Number of the large message.
        number: u64,
        /// Its place in the transfer.
        step: TransferStep,
    },
    /// Joining node to primary: response to [`Payload::TransferProbe`].
    TransferProbed {
        /// Id of the copy.
        copy: CopyId,
        /// Number of the large message.
        number: u64,
        /// What has become of it.
        result: ProbeResult,
    },
    /// Primary to joining node: the replay is complete. Later entries arrive by `Replicate`.
    Activate {
        /// Id of the copy.
        copy: CopyId,
        /// Position at which the node's log begins.
        at: Position,
        /// Incarnation that may become active. Otherwise late duplicates could rebuild a recorded copy on a wiped disk, without
        /// the entries that the node had confirmed.
        incarnation: Incarnation,
    },
    /// Joining node to primary: the copy is on disk.
    Active {
        /// Id of the copy.
        copy: CopyId,
        /// Position at which the node's log begins.
        at: Position,
    },
    /// Primary to backup: is this copy lost? The node's request for a state transfer may be older than the copy.
    CheckCopy(CopyId),
    /// Response to that, only of a node with no copy or another one.
    NoCopy(CopyId),
    /// Primary to former backup: this node is removed from the group.
    Removed(Epoch),
    /// Primary to backup: all members have the log up to this position, so that none will need these entries again.
    Compact(Seq),

    /// Primary to controller: heartbeat, with a request to renew the lease if it has a renewal number.
    Heartbeat {
        /// Epoch of the primary.
        epoch: Epoch,
        /// Number of the renewal.
        renewal: Option<u64>,
    },
    /// Controller to primary: the lease is renewed.
    LeaseRenewed {
        /// Epoch of the primary.
        epoch: Epoch,
        /// Number of the renewal.
        renewal: u64,
    },
    /// Managing node to controller: this node was the primary of the epoch, and has stopped serving.
    SteppedDown(Epoch),
    /// Controller to members of the group: promise this epoch, and report the end of the log.
    Fence {
        /// The new epoch.
        epoch: Epoch,
        /// Id of the copy that is recorded for the receiver. A node with another copy may lack accepted updates, and does
        /// not respond.
        copy: CopyId,
    },
    /// Response to a fence.
    Fenced {
        /// The promised epoch.
        epoch: Epoch,
        /// End of the log.
        last: Position,
    },
    /// Controller to managing node: become the primary.
    Promote(Box<GroupConfig>),
    /// Managing node to controller: this node has no copy. If it belongs to the group, it needs a state transfer.
    RequestStateTransfer,
    /// Controller to primary: make this node a backup.
    AddBackup {
        /// The node.
        node: NodeId,
        /// True if the node has reported that it has no copy, so that a state transfer under way has failed.
        anew: bool,
    },
    /// Controller to primary: remove this backup.
    RemoveBackup(NodeId),
    /// Primary to controller: record these members.
    RecordMembers {
        /// Epoch of the primary.
        epoch: Epoch,
        /// The members. Their version is the recorded one plus 1.
        members: MemberList,
    },
    /// Controller to primary: these members are recorded.
    MembersRecorded {
        /// Epoch of the primary.
        epoch: Epoch,
        /// The members.
        members: MemberList,
    },
    /// Controller to the controllers of another location: the primary is in their location now, so they are in charge.
    Handover(Box<GroupConfig>),
    /// Response to a handover.
    HandedOver(Epoch),
    /// Message of the register that the controllers of a location share.
    Register(register::Message<GroupConfig>),
}

/// Place of a message in a state transfer.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum TransferStep {
    /// The part with this number.
    Part(u64),
    /// The replay after this position.
    Replay(Seq),
}

/// What a joining node knows of a large message.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum ProbeResult {
    /// It has arrived. Its acknowledgement follows again.
    Received,
    /// Only this message is missing.
    Missing,
    /// The node has nothing that this message could follow.
    CannotContinue,
}

impl fmt::Display for ProbeResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ProbeResult::Received => "received",
            ProbeResult::Missing => "missing",
            ProbeResult::CannotContinue => "cannot continue",
        })
    }
}

netsplit::kinds! { Payload {
    "request" => Self::Request { .. },
    "response" => Self::Response { .. },
    "not_primary" => Self::NotPrimary { .. },
    "stale_replica" => Self::StaleReplica(_),
    "config" => Self::Config(_),
    "report_primary" => Self::ReportPrimary(_),
    "replicate" => Self::Replicate { .. },
    "confirmed" => Self::Confirmed { .. },
    "missing_entries" => Self::MissingEntries { .. },
    "stale_epoch" => Self::StaleEpoch(_),
    "state_transfer" => Self::StateTransfer { .. } | Self::TransferProbe { .. },
    "state_transfer_ack" => Self::StateTransferAck { .. } | Self::TransferProbed { .. },
    "replay" => Self::Replay { .. },
    "replayed" => Self::Replayed { .. },
    "activate" => Self::Activate { .. },
    "active" => Self::Active { .. },
    "removed" => Self::Removed(_),
    "heartbeat" => Self::Heartbeat { .. },
    "lease_renewed" => Self::LeaseRenewed { .. },
    "stepped_down" => Self::SteppedDown(_),
    "fence" => Self::Fence { .. },
    "fenced" => Self::Fenced { .. },
    "promote" => Self::Promote(_),
    "request_state_transfer" => Self::RequestStateTransfer,
    "add_backup" => Self::AddBackup { .. },
    "remove_backup" => Self::RemoveBackup(_),
    "record_members" => Self::RecordMembers { .. },
    "members_recorded" => Self::MembersRecorded { .. },
    "handover" => Self::Handover(_),
    "handed_over" => Self::HandedOver(_),
    "register" => Self::Register(_),
    "compact" => Self::Compact(_),
    "check_copy" => Self::CheckCopy(_),
    "no_copy" => Self::NoCopy(_),
} }

impl Kinds for Message {
    const KINDS: &'static [&'static str] = Payload::KINDS;

    fn kind(&self) -> usize {
        self.payload.kind()
    }
}

impl Size for Message {
    fn size(&self) -> usize {
        4 + match &self.payload {
            Payload::Request { request, .. } => 21 + request.size(),
            Payload::Response { response, .. } => 20 + response.size(),
            Payload::NotPrimary { .. } => 24,
            Payload::StaleReplica(_) => 12,
            Payload::RequestStateTransfer => 1,
            Payload::Config(config) | Payload::Promote(config) | Payload::Handover(config) => {
                config.size()
            }
            Payload::Replicate { entries, .. } => 32 + entries.size(),
            Payload::Confirmed { .. } => 33,
            Payload::MissingEntries { .. } => 32,
            Payload::StateTransfer { resources, .. } => 33 + size_of_resources(resources),
            Payload::StateTransferAck { .. } => 28,
            Payload::Replayed { .. } => 24,
            Payload::TransferProbe { .. } => 33,
            Payload::TransferProbed { .. } => 25,
            Payload::Replay { entries, .. } => 24 + entries.size(),
            Payload::Activate { .. } => 36,
            Payload::Active { .. } => 32,
            Payload::CheckCopy(_) | Payload::NoCopy(_) => 16,
            Payload::Heartbeat { .. } | Payload::LeaseRenewed { .. } => 16,
            Payload::ReportPrimary(_)
            | Payload::StaleEpoch(_)
            | Payload::Removed(_)
            | Payload::Compact(_)
            | Payload::SteppedDown(_)
            | Payload::HandedOver(_) => 8,
            Payload::Fence { .. } | Payload::Fenced { .. } => 24,
            Payload::AddBackup { .. } | Payload::RemoveBackup(_) => 5,
            Payload::RecordMembers { members, .. } | Payload::MembersRecorded { members, .. } => {
                16 + 4 * members.backups.len() + 20 * members.copies.len()
            }
            Payload::Register(message) => message.size(),
        }
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.group, self.payload)
    }
}

/// The kind's name, and the fields that matter to a reader of a trace.
impl fmt::Display for Payload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(Payload::KINDS[self.kind()])?;
        match self {
            Payload::Request { id, request, .. } => write!(f, " {id}: {request}"),
            Payload::Response { id, response, .. } => write!(f, " {id}: {response}"),
            Payload::NotPrimary {
                id, epoch, primary, ..
            } => match primary {
                Some(primary) => write!(f, " {id}: {primary} is the primary of epoch {epoch}"),
                None => write!(f, " {id}: no primary known in epoch {epoch}"),
            },
            Payload::StaleReplica(id) => write!(f, " {id}"),
            Payload::Config(config) | Payload::Promote(config) | Payload::Handover(config) => {
                write!(f, " {config}")
            }
            Payload::Replicate {
                epoch,
                prev,
                entries,
                accepted,
                ..
            } => write!(
                f,
                " epoch {epoch}, after {prev}: {entries}, accepted {accepted}"
            ),
            Payload::Confirmed {
                epoch,
                matched,
                executed,
                ..
            } => write!(f, " epoch {epoch}, matched {matched}, executed {executed}"),
            Payload::MissingEntries { epoch, prev, hint } => {
                write!(f, " epoch {epoch}, no {prev}, hint {hint}")
            }
            Payload::StateTransfer {
                part,
                resources,
                upto,
                ..
            } => write!(
                f,
                " {part}: {} as of {upto}",
                counted(resources.len(), "resource")
            ),
            Payload::StateTransferAck { part, .. } => write!(f, " {part}"),
            Payload::TransferProbe { .. } => f.write_str(" probe"),
            Payload::TransferProbed { result, .. } => write!(f, " probe: {result}"),
            Payload::Replay { prev, entries, .. } => write!(f, " after {prev}: {entries}"),
            Payload::Replayed { upto, .. } => write!(f, " up to {upto}"),
            Payload::Activate { at, .. } | Payload::Active { at, .. } => write!(f, " at {at}"),
            Payload::Heartbeat { epoch, renewal } => {
                let renews = renewal.map_or("", |_| ", renew the lease");
                write!(f, " epoch {epoch}{renews}")
            }
            Payload::Compact(upto) => write!(f, " up to {upto}"),
            Payload::StaleEpoch(epoch) => write!(f, ", epoch {epoch} is promised"),
            Payload::ReportPrimary(epoch)
            | Payload::Removed(epoch)
            | Payload::LeaseRenewed { epoch, .. }
            | Payload::SteppedDown(epoch)
            | Payload::HandedOver(epoch)
            | Payload::Fence { epoch, .. } => write!(f, " epoch {epoch}"),
            Payload::Fenced { epoch, last } => write!(f, " epoch {epoch}, log ends {last}"),
            Payload::RequestStateTransfer | Payload::CheckCopy(_) | Payload::NoCopy(_) => Ok(()),
            Payload::AddBackup { node, .. } | Payload::RemoveBackup(node) => write!(f, " {node}"),
            Payload::RecordMembers { epoch, members }
            | Payload::MembersRecorded { epoch, members } => {
                write!(f, " epoch {epoch}, backups {:?}", members.backups)
            }
            Payload::Register(message) => write!(f, " {message}"),
        }
    }
}

/// Timers of all roles.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Timer {
    /// Primary: send heartbeats and renew the lease.
    Heartbeat(GroupId),
    /// Primary: resend to a backup or joining node that has not confirmed.
    Resend(GroupId, NodeId),
    /// Managing node without a copy: request a state transfer.
    RequestStateTransfer(GroupId),
    /// Controller: check whether the primary is alive.
    CheckPrimary(GroupId),
    /// Controller: the lease of the suspected primary has expired.
    LeaseExpired(GroupId),
    /// Controller: send fences again, or take over the failover of another controller that has not finished.
    Failover(GroupId),
    /// Controller: timeout of the register.
    ConfigRegister(GroupId),
    /// Client: send the request again.
    Retry,
    /// Client: no update of the watched resource; read its present value.
    WatchTimeout,
    /// Client: give up the operation.
    OperationTimeout,
}
