//! Ready-made invariants for a replicated log, as in Raft, Viewstamped Replication or Multi-Paxos.
//!
//! A server shows its term, role, log and commit index through [`ReplicatedLog`]. Its mode then sets
//! `type Invariants = LogInvariants<Command>`, and needs no other code.
//!
//! ```
//! use netsplit::replicated_log::{LogInvariants, ReplicatedLog};
//! use netsplit::{Incarnation, NodeId};
//!
//! struct Server { term: u64, is_leader: bool, commit: u64, log: Vec<(u64, char)> }
//!
//! impl ReplicatedLog for Server {
//!     type Entry = char;
//!
//!     fn term(&self) -> u64 { self.term }
//!     fn is_leader(&self) -> bool { self.is_leader }
//!     fn commit_index(&self) -> u64 { self.commit }
//!     fn last_index(&self) -> u64 { self.log.len() as u64 }
//!     fn entry(&self, index: u64) -> Option<char> { Some(self.log.get(index as usize - 1)?.1) }
//!     fn term_at(&self, index: u64) -> Option<u64> { Some(self.log.get(index as usize - 1)?.0) }
//! }
//!
//! // What the world does after each step of a server.
//! let (mut invariants, mut found) = (LogInvariants::default(), Vec::new());
//! let first = Server { term: 1, is_leader: true, commit: 1, log: vec![(1, 'a')] };
//! let second = Server { term: 2, is_leader: true, commit: 0, log: vec![] };
//! invariants.check(NodeId::server(1), Incarnation(0), &first, &mut found);
//! invariants.check(NodeId::server(2), Incarnation(0), &second, &mut found);
//! assert_eq!(found[0].invariant, "leader_completeness");
//! ```
//!
//! Four of the invariants are from figure 3 of the Raft paper. The fifth, `committed_is_durable`, finds a missing flush at the first
//! commit, and not only when a power failure happens to hit it.

mod appended;
mod committed;
mod durability;
mod invariants;
#[cfg(test)]
mod tests;

use std::fmt::Display;

pub use self::committed::Committed;
pub use self::invariants::LogInvariants;
use crate::NodeId;
use crate::recovery::majority;

/// A server's copy of a replicated log, as it is in memory. Indexes start at 1, and no method is called with index 0.
///
/// A server that is a quorum on its own can elect itself or commit in the step that requests the flush. It must show the new role,
/// entries of that term and the commit index only when the flush is done, since a crash can undo them until then.
pub trait ReplicatedLog {
    /// Content of an entry. It may include the term.
    type Entry: Clone + PartialEq + Display;

    /// The current term, view or ballot. Pack a ballot of several numbers into one, so that their order stays.
    fn term(&self) -> u64;
    /// Whether the server has won the election of its term, and has the log with which it leads.
    fn is_leader(&self) -> bool;
    /// Index of the last entry that the server knows to be committed; 0 if there is none. It may fall back at a restart.
    fn commit_index(&self) -> u64;
    /// Index of the last entry, also if that is compacted; 0 if there is none.
    fn last_index(&self) -> u64;
    /// The entry at an index; `None` if it is compacted or beyond the end.
    fn entry(&self, index: u64) -> Option<Self::Entry>;
    /// Term of the leader that created the entry at an index. It includes the last compacted entry, if the server knows its term.
    ///
    /// It is always `None` if entries carry no term, or get a new one from each leader, as in Paxos. `log_matching` does not apply
    /// then, and the other invariants compare entries by their content.
    fn term_at(&self, index: u64) -> Option<u64>;

    /// Index of the first entry that is not compacted into a snapshot. Default: 1.
    fn first_index(&self) -> u64 {
        1
    }

    /// Whether the servers that have the entry at an index are enough to commit it. Default: a majority of all `servers`.
    ///
    /// If the membership changes, accept a quorum of any membership under which the entry can have been committed.
    fn is_quorum(&self, _index: u64, servers: &[NodeId], has: impl Fn(NodeId) -> bool) -> bool {
        servers.iter().filter(|id| has(**id)).count() >= majority(servers.len())
    }

    /// Says in a violation who has an entry, and what a quorum is. Default: `n1 only (1 of 3 servers)`.
    fn describe_holders(&self, servers: &[NodeId], holders: &[NodeId]) -> String {
        let names: Vec<String> = holders.iter().map(NodeId::to_string).collect();
        match holders.len() {
            0 => "no server".into(),
            count => format!(
                "{} only ({count} of {} servers)",
                names.join(", "),
                servers.len()
            ),
        }
    }
}
