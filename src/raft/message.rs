//! Messages and timers of Raft.

use std::sync::Arc;

use netsplit::kv;
use netsplit::{Incarnation, NodeId};

use super::log::{Entries, Index, Position, Term};
use super::request::{AdminError, AdminRequest};
use super::snapshot::SnapshotChunk;

/// A message between servers, or between a client and a server.
///
/// The alignment is the 16 bytes that a processor copies at once. A message is copied several times on its way, and a copy in
/// other portions than the one before stalls until the earlier stores have reached the cache.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[repr(align(16))]
pub enum Message {
    /// Candidate to all other voters: request for a vote.
    RequestVote {
        /// The candidate's term.
        term: Term,
        /// The last entry of the candidate's log.
        last: Position,
        /// Whether the leader started this election by a leadership transfer. Voters then grant it although they hear that
        /// leader.
        transfer: bool,
    },
    /// Voter to candidate: response to [`Message::RequestVote`].
    Vote {
        /// The voter's term.
        term: Term,
        /// Whether the vote is granted.
        granted: bool,
    },
    /// Leader to follower: entries to append after `prev`. Without entries it is a heartbeat.
    Append {
        /// The leader's term.
        term: Term,
        /// The entry before the first of `entries`.
        prev: Position,
        /// The entries, possibly none.
        entries: Entries,
        /// The leader's commit index.
        commit: Index,
        /// Confirmation round, echoed by the response. A response to round `r` shows that the leader still led when it
        /// started `r`.
        round: u64,
    },
    /// Follower to leader: its log on disk matches the leader's up to `matched`.
    AppendOk {
        /// The follower's term.
        term: Term,
        /// The last index that the append covered. In a response that does not wait for a slow disk, the last committed entry that
        /// is durable.
        matched: Index,
        /// The append's round.
        round: u64,
    },
    /// Follower to leader: its log does not contain `prev`.
    AppendRejected {
        /// The follower's term.
        term: Term,
        /// The index of the append's `prev`.
        prev: Index,
        /// The latest position at which the two logs could match, as far as the follower can tell.
        hint: Position,
        /// The append's round.
        round: u64,
    },
    /// Server to all other voters, before it campaigns: would it get their votes in this term? It has not entered the term.
    RequestPreVote {
        /// The term of the possible election.
        term: Term,
        /// The last entry of the server's log.
        last: Position,
    },
    /// Response to [`Message::RequestPreVote`].
    PreVote {
        /// The requested term if granted, else the voter's own term.
        term: Term,
        /// Whether the vote would be granted.
        granted: bool,
    },
    /// Leader to follower: campaign at once, to take leadership over.
    TimeoutNow {
        /// The leader's term.
        term: Term,
    },
    /// Leader to a follower whose next entry is compacted away: one chunk of a snapshot.
    InstallSnapshot {
        /// The leader's term.
        term: Term,
        /// The chunk.
        chunk: Arc<SnapshotChunk>,
        /// Confirmation round, as in [`Message::Append`].
        round: u64,
    },
    /// Follower to leader: how much of a snapshot it has received.
    SnapshotAck {
        /// The follower's term.
        term: Term,
        /// The last entry that the snapshot covers, which identifies it.
        last: Position,
        /// Number of items received without a gap.
        received: usize,
        /// The chunk's round.
        round: u64,
    },
    /// Follower to leader: request for the index that the follower must have applied to answer its pending reads; not in
    /// `ravel`.
    ReadIndex {
        /// The follower's incarnation. `read` starts at 1 in each.
        life: Incarnation,
        /// Number of the newest pending read.
        read: u64,
    },
    /// Leader to follower: response to [`Message::ReadIndex`], valid for all reads up to `read`.
    ReadIndexResponse {
        /// Copied from the request.
        life: Incarnation,
        /// Copied from the request.
        read: u64,
        /// The leader's commit index when the request arrived.
        index: Index,
    },
    /// Client to server: an operation on the key-value store; `ravel` sends `client_request` and `forward` instead.
    Request {
        /// The client's incarnation. With the client's id it identifies the session.
        life: Incarnation,
        /// Sequence number in the session. A retry carries the same one.
        seq: u64,
        /// A commit index that the client knew before its first attempt.
        after: Index,
        /// The operation.
        request: kv::Request,
    },
    /// Server to client: response to [`Message::Request`].
    Response {
        /// Copied from the request.
        life: Incarnation,
        /// Copied from the request.
        seq: u64,
        /// The result of the operation.
        response: kv::Response,
    },
    /// Server to client: this server is not the leader.
    Redirect {
        /// Copied from the request.
        life: Incarnation,
        /// Copied from the request.
        seq: u64,
        /// The leader, if the server knows one.
        leader: Option<NodeId>,
    },
    /// Server to client: this group does not serve the key; only in `ravel`.
    NotServedHere {
        /// Copied from the request.
        life: Incarnation,
        /// Copied from the request.
        seq: u64,
    },
    /// Server to client: the session has expired, so the group cannot tell whether the request was executed before; not in
    /// `ravel`.
    SessionExpired {
        /// Copied from the request.
        life: Incarnation,
        /// Copied from the request.
        seq: u64,
        /// The server's commit index, for the `after` of the next request.
        index: Index,
    },
    /// Client, or in `ravel` an admin, to server: an operator's request, repeated until it has a response.
    /// A server that has lost its disk sends one too.
    AdminRequest {
        /// The client's incarnation.
        life: Incarnation,
        /// Sequence number in the session.
        seq: u64,
        /// The request.
        request: AdminRequest,
    },
    /// Response to [`Message::AdminRequest`].
    AdminResponse {
        /// Copied from the request.
        life: Incarnation,
        /// Copied from the request.
        seq: u64,
        /// The last entry that the server knows to be committed. Its index is for the `after` of the next request.
        committed: Position,
        /// Why the request is refused; none if it is done.
        error: Option<AdminError>,
    },
}

netsplit::kinds! { Message {
    "request_vote" => Self::RequestVote { .. },
    "vote" => Self::Vote { .. },
    "append" => Self::Append { .. },
    "append_ok" => Self::AppendOk { .. },
    "append_rejected" => Self::AppendRejected { .. },
    "request" => Self::Request { .. },
    "response" => Self::Response { .. },
    "redirect" => Self::Redirect { .. },
    "request_pre_vote" => Self::RequestPreVote { .. },
    "pre_vote" => Self::PreVote { .. },
    "timeout_now" => Self::TimeoutNow { .. },
    "install_snapshot" => Self::InstallSnapshot { .. },
    "snapshot_ack" => Self::SnapshotAck { .. },
    "read_index" => Self::ReadIndex { .. },
    "read_index_response" => Self::ReadIndexResponse { .. },
    "session_expired" => Self::SessionExpired { .. },
    "admin_request" => Self::AdminRequest { .. },
    "admin_response" => Self::AdminResponse { .. },
    "not_served_here" => Self::NotServedHere { .. },
} }

/// Timers of servers and clients.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Timer {
    /// Follower and candidate: election timeout.
    Election,
    /// Leader: next heartbeat.
    Heartbeat,
    /// Leader: next check that a majority has responded since the last one.
    CheckQuorum,
    /// Leader: timeout of a leadership transfer.
    Transfer,
    /// Client: next attempt.
    Retry,
    /// Client: timeout of the whole operation.
    GiveUp,
}
