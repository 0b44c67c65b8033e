//! Log of a group.

use std::fmt;

use netsplit::process::Size;
use netsplit::{NodeId, Time};
use netsplit_common::entry_log::{self, LogEntry, LogPosition};

pub use super::ids::{Epoch, Seq};
use super::request::{Request, RequestId};

/// Sequence number and epoch of a log entry. Positions are ordered by epoch, then by sequence number: by this order a new
/// primary is selected.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Position {
    /// Epoch of the entry.
    pub epoch: Epoch,
    /// Sequence number of the entry.
    pub seq: Seq,
}

/// Id of an update. All retries of the update carry the same.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct UpdateId {
    /// The client.
    pub client: NodeId,
    /// Id of the client's request.
    pub request: RequestId,
}

/// Command of a log entry.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Command {
    /// No-op: first entry of an epoch, with which the primary accepts the entries of earlier epochs. With `failsafe`, a read
    /// without a lease waits for one too.
    Noop,
    /// Update by a client.
    Update {
        /// Its id.
        id: UpdateId,
        /// The operation.
        request: Request,
        /// Wall clock of the primary when it logged the update. Commands that depend on the time use this one.
        at: Time,
    },
}

/// Log entry.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Entry {
    /// Epoch of the primary that logged it.
    pub epoch: Epoch,
    /// The command.
    pub command: Command,
}

/// Consecutive entries of a log.
pub type Entries = entry_log::Entries<Entry>;

/// Log of a group at one node. It begins behind its base: a node that joined by a state transfer has no older entries.
pub type Log = entry_log::EntryLog<Entry>;

impl LogPosition for Position {
    type Term = Epoch;
    type Index = Seq;

    fn new(epoch: Epoch, seq: Seq) -> Position {
        Position { epoch, seq }
    }

    fn term(self) -> Epoch {
        self.epoch
    }

    fn index(self) -> Seq {
        self.seq
    }
}

impl LogEntry for Entry {
    type Position = Position;

    fn term(&self) -> Epoch {
        self.epoch
    }
}

impl Size for Entry {
    fn size(&self) -> usize {
        match &self.command {
            Command::Noop => 8,
            Command::Update { request, .. } => 8 + 24 + request.size(),
        }
    }
}

/// Sequence number and epoch: `17@3`.
impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.seq, self.epoch)
    }
}

impl fmt::Display for UpdateId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.client, self.request)
    }
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Command::Noop => f.write_str("no-op"),
            Command::Update { id, request, .. } => write!(f, "{id} {request}"),
        }
    }
}

/// The command.
impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.command.fmt(f)
    }
}
