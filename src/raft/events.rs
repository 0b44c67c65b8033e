//! Events that servers and clients report for traces, coverage and `sometimes` in scenarios.

use std::fmt;

use netsplit::NodeId;
use netsplit::plural::counted;
use netsplit::process::{DiskError, Kinds};

use super::log::{Index, Position, Term};
use super::membership::{MAX_VOTERS, Members};
use super::request::Request;

/// Event of a server or a client.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Event {
    /// Starts an election in this term.
    Campaigns(Term),
    /// Grants its vote.
    Votes(Term, NodeId),
    /// Refuses its vote, since the candidate's log is behind its own; pre-votes do not count.
    RefusesStaleLog(Term, NodeId),
    /// Wins an election.
    BecomesLeader(Term),
    /// Leader steps down because of a newer term.
    Deposed(Term),
    /// Leader steps down because no majority responded.
    LostQuorum(Term),
    /// Candidate is refused by a majority.
    LosesElection(Term),
    /// Server does not campaign, since a majority refused in the pre-vote.
    LosesPreVote(Term),
    /// Ignores a candidate, since it hears a leader; pre-votes do not count.
    IgnoresCandidate(Term, NodeId),
    /// Leader starts to transfer leadership.
    TransfersLeadership(NodeId),
    /// Leader ends a transfer, since the target did not take over in time.
    TransferFailed(NodeId),
    /// Leader appends a membership change.
    ChangesMembers(Members),
    /// Leader steps down because a committed membership does not include it.
    StepsDownAfterRemoval(Term),
    /// Takes a snapshot of its state machine.
    TakesSnapshot(Position),
    /// Leader starts to send a snapshot.
    SendsSnapshot(Position, NodeId),
    /// Replaces its state and log by a received snapshot.
    InstallsSnapshot(Position),
    /// Discards a received snapshot with a wrong checksum; `corrupt` does not cause it.
    SnapshotDamaged(Position),
    /// Leader ignores a request, since too many bytes are appended and not committed.
    UncommittedLimitReached(NodeId),
    /// Refuses a request of an expired session; not in `ravel`.
    RefusesExpiredSession(NodeId, u64),
    /// Follower removes the entries from this index on, which conflict with the leader's.
    Truncates(Index),
    /// Finds a torn record at the end of its disk when it starts.
    FindsTornTail,
    /// Finds a corrupt record when it starts.
    CorruptRecord,
    /// Finds its disk wiped when it starts.
    DiskIsEmpty,
    /// A write or a flush of its disk failed.
    DiskFailed(DiskError),
    /// Drops a read, since the queue of pending reads is full.
    ReadsOverflow(NodeId),
    /// Answers a retry of an applied request from the session.
    AnswersRetry(NodeId, u64),
    /// Redirects a client.
    Redirects(NodeId),
    /// Client stops waiting for a response.
    ClientTimeout(Request),
    /// Learns that a membership change is committed.
    CommitsMembers(Members),
    /// Receives the first chunk of a snapshot.
    ReceivesSnapshot(Position),
    /// Starts with a new log, after it has lost its disk and was removed; not in `ravel`.
    RejoinsAsNewMember,
    /// Leader refuses a request for this number of voters, of which the second is the least.
    RefusesVoters(usize, usize),
}

netsplit::kinds! { Event {
    "campaigns" => Self::Campaigns(_),
    "votes" => Self::Votes(..),
    "refuses a stale log" => Self::RefusesStaleLog(..),
    "becomes leader" => Self::BecomesLeader(_),
    "deposed" => Self::Deposed(_),
    "lost its quorum" => Self::LostQuorum(_),
    "loses the election" => Self::LosesElection(_),
    "truncates" => Self::Truncates(_),
    "finds a torn tail" => Self::FindsTornTail,
    "corrupt record" => Self::CorruptRecord,
    "disk is empty" => Self::DiskIsEmpty,
    "disk failed" => Self::DiskFailed(_),
    "reads overflow" => Self::ReadsOverflow(_),
    "answers a retry" => Self::AnswersRetry(..),
    "redirects" => Self::Redirects(_),
    "client timeout" => Self::ClientTimeout(_),
    "loses pre-vote" => Self::LosesPreVote(_),
    "ignores a candidate" => Self::IgnoresCandidate(..),
    "transfers leadership" => Self::TransfersLeadership(_),
    "transfer failed" => Self::TransferFailed(_),
    "changes members" => Self::ChangesMembers(_),
    "steps down after removal" => Self::StepsDownAfterRemoval(_),
    "takes a snapshot" => Self::TakesSnapshot(_),
    "sends a snapshot" => Self::SendsSnapshot(..),
    "installs a snapshot" => Self::InstallsSnapshot(_),
    "snapshot damaged" => Self::SnapshotDamaged(_),
    "uncommitted limit reached" => Self::UncommittedLimitReached(_),
    "refuses an expired session" => Self::RefusesExpiredSession(..),
    "commits members" => Self::CommitsMembers(_),
    "receives a snapshot" => Self::ReceivesSnapshot(_),
    "rejoins as a new member" => Self::RejoinsAsNewMember,
    "refuses a change of members" => Self::RefusesVoters(..),
} }

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = Event::KINDS[self.kind()];
        match self {
            Event::Campaigns(term)
            | Event::BecomesLeader(term)
            | Event::Deposed(term)
            | Event::LostQuorum(term)
            | Event::LosesElection(term)
            | Event::LosesPreVote(term)
            | Event::StepsDownAfterRemoval(term) => write!(f, "{name}, term {term}"),
            Event::Votes(term, candidate) => write!(f, "{name} for {candidate}, term {term}"),
            Event::RefusesStaleLog(term, candidate) => {
                write!(f, "{name} of {candidate}, term {term}")
            }
            Event::IgnoresCandidate(term, candidate) => {
                write!(f, "{name}: {candidate}, term {term}")
            }
            Event::TransfersLeadership(target) => write!(f, "{name} to {target}"),
            Event::TransferFailed(target) => write!(f, "{name}, {target} did not take over"),
            Event::ChangesMembers(members) | Event::CommitsMembers(members) => {
                write!(f, "{name}: {members}")
            }
            Event::TakesSnapshot(last)
            | Event::InstallsSnapshot(last)
            | Event::ReceivesSnapshot(last)
            | Event::SnapshotDamaged(last) => write!(f, "{name} at {last}"),
            Event::SendsSnapshot(last, follower) => write!(f, "{name} at {last} to {follower}"),
            Event::UncommittedLimitReached(client) => {
                write!(f, "{name}, request of {client} dropped")
            }
            Event::Truncates(index) => write!(f, "{name} from {index}"),
            Event::FindsTornTail
            | Event::CorruptRecord
            | Event::DiskIsEmpty
            | Event::RejoinsAsNewMember => f.write_str(name),
            Event::DiskFailed(error) => write!(f, "{name}: {error}"),
            Event::RefusesVoters(asked, least) => {
                write!(
                    f,
                    "{name}: {}, {least} to {MAX_VOTERS} are allowed",
                    counted(asked, "voter")
                )
            }
            Event::ReadsOverflow(client) => write!(f, "{name}, read of {client} dropped"),
            Event::AnswersRetry(client, seq) => write!(f, "{name} of {client}/{seq}"),
            Event::RefusesExpiredSession(client, seq) => write!(f, "{name}: {client}/{seq}"),
            Event::Redirects(client) => write!(f, "{name} {client}"),
            Event::ClientTimeout(request) => write!(f, "{name}: {request}"),
        }
    }
}
