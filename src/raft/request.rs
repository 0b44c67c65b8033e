//! Requests of clients: operations on the key-value store, and administration of the group.

use std::fmt;

use netsplit::kv;
use netsplit::{Config, NodeId, OpArgs, Protocol};

use super::log::Term;
use super::membership::{ServerSet, some_servers, spread};
use super::options::{Options, least_voters};

/// Request of a client.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Request {
    /// Operation on the key-value store.
    Store(kv::Request),
    /// Administration of the group.
    Admin(AdminRequest),
}

/// An operator's request to a group.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum AdminRequest {
    /// Make these servers the voters, and remove all others.
    ChangeVoters(ServerSet),
    /// Transfer leadership to this server.
    TransferLeadership(NodeId),
    /// Replace the sender, a server that has lost its disk.
    Rejoin(RejoinRequest),
}

/// Response to a client.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Response {
    /// Result of an operation on the key-value store.
    Store(kv::Response),
    /// The administrative request is done.
    Done,
    /// The administrative request is refused.
    Refused(AdminError),
}

/// Reason why a group refuses an operator's request.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum AdminError {
    /// Fewer voters than the group may have ([`Options::min_voters`]), or more than it can have.
    VoterCount,
    /// The target of a leadership transfer is not a voter.
    NotAVoter,
    /// The target of a leadership transfer did not take over in time.
    TransferTimedOut,
}

/// Request of a server that has lost its disk.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct RejoinRequest {
    /// Requested stage.
    pub stage: RejoinStage,
    /// Term of the newest append or snapshot that the server has received since the loss.
    pub term: Term,
    /// Confirmation round of that append or snapshot.
    pub round: u64,
}

/// Membership change that a server requests from the leader in order to [rejoin](super::rejoin) after losing its disk.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum RejoinStage {
    /// Remove the member that had the lost disk.
    Removal,
    /// Add the server as a new voter.
    Addition,
}

impl RejoinStage {
    /// Sequence number of the request, which the response repeats.
    pub(super) fn seq(self) -> u64 {
        match self {
            RejoinStage::Removal => 1,
            RejoinStage::Addition => 2,
        }
    }
}

netsplit_common::kv_view!(pub Request, Response);

/// Request for a random set of voters, no fewer than the group started with. The random value of `args` selects them.
pub fn some_voters<P: Protocol<Options = Options>>(config: &Config<P>, args: OpArgs) -> Request {
    let least = least_voters(config);
    let voters = some_servers(&config.servers, least, args.value.name);
    Request::Admin(AdminRequest::ChangeVoters(voters))
}

/// Request to transfer leadership to a random server. The random value of `args` selects it.
pub fn some_leader<P: Protocol>(config: &Config<P>, args: OpArgs) -> Request {
    let place = (spread(args.value.name) >> 33) as usize % config.servers.len();
    Request::Admin(AdminRequest::TransferLeadership(config.servers[place]))
}

/// Request to make these servers the voters.
pub fn members(servers: &[NodeId]) -> Request {
    Request::Admin(AdminRequest::ChangeVoters(
        servers.iter().copied().collect(),
    ))
}

/// Request to transfer leadership to a server.
pub fn lead(server: NodeId) -> Request {
    Request::Admin(AdminRequest::TransferLeadership(server))
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Store(request) => request.fmt(f),
            Request::Admin(request) => request.fmt(f),
        }
    }
}

impl fmt::Display for AdminRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            AdminRequest::ChangeVoters(voters) => write!(f, "change voters to {voters}"),
            AdminRequest::TransferLeadership(target) => {
                write!(f, "transfer leadership to {target}")
            }
            AdminRequest::Rejoin(RejoinRequest { stage, .. }) => f.write_str(match stage {
                RejoinStage::Removal => "remove me, my disk is lost",
                RejoinStage::Addition => "add me as a new voter",
            }),
        }
    }
}

impl fmt::Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Response::Store(response) => response.fmt(f),
            Response::Done => f.write_str("done"),
            Response::Refused(error) => write!(f, "refused: {error}"),
        }
    }
}

impl fmt::Display for AdminError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            AdminError::VoterCount => "too few or too many voters",
            AdminError::NotAVoter => "the target is not a voter",
            AdminError::TransferTimedOut => "the target did not take over in time",
        })
    }
}
