//! Replicated log: entries from index 1 on, of which the first can be compacted away.

use std::fmt;
use std::ops::Deref;

use netsplit::kv;
use netsplit::process::Size;
use netsplit::{Incarnation, NodeId};
use netsplit_common::entry_log::{self, Appended, EntryLog, LogEntry, LogPosition, ordinals};
use serde::{Deserialize, Serialize};

use super::membership::Members;
use super::shard_ownership::{Epoch, MigrationStep};

/// Term, from 1: a period with at most one leader. 0 is before the first term.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Term(pub u64);

/// Index of an entry, from 1. 0 is the place before the first entry.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct Index(pub u64);

/// Index and term of an entry, which identify it. Ordered by term, then by index, as elections compare logs (Raft paper, section
/// 5.4.1).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Position {
    /// The entry's term.
    pub term: Term,
    /// The entry's index.
    pub index: Index,
}

/// Session of a client, within which requests are deduplicated. A client that restarts has a new session.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Session {
    /// The client.
    pub client: NodeId,
    /// The client's incarnation.
    pub life: Incarnation,
}

/// Command of an entry.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Command {
    /// No operation. A new leader appends it, since it can commit entries of earlier terms only through one of its own.
    Noop,
    /// Request of a client.
    Client {
        /// The client's session.
        session: Session,
        /// Sequence number in the session. Each is executed once.
        seq: u64,
        /// A commit index that the client knew before its first attempt. Every entry of the request has a greater index.
        after: Index,
        /// The request.
        request: kv::Request,
    },
    /// New membership. It is in force as soon as it is in a server's log, committed or not (Raft paper, section 6).
    ConfChange(Members),
    /// Step of a shard migration.
    Migration(Epoch, MigrationStep),
}

/// Entry of the log.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Entry {
    /// The term of the leader that appended it.
    pub term: Term,
    /// The command.
    pub command: Command,
}

/// Consecutive entries of a log.
pub type Entries = entry_log::Entries<Entry>;

/// Log of one server: entries, which it hands out by [`Deref`], and the memberships in them.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Log {
    entries: EntryLog<Entry>,
    /// Memberships, each with the index from which it is in force. Invariant: in order, and the first index is at most that of
    /// the base.
    members: Vec<(Index, Members)>,
}

impl Deref for Log {
    type Target = EntryLog<Entry>;

    #[inline]
    fn deref(&self) -> &EntryLog<Entry> {
        &self.entries
    }
}

/// Result of [`Log::append`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct AppendResult {
    /// Index of the last given entry. The log matches the leader's up to there.
    pub matched: Index,
    /// Number of given entries that were in the log already.
    pub known: usize,
    /// Whether conflicting entries were removed.
    pub truncated: bool,
}

ordinals!(Term, Index);

impl LogPosition for Position {
    type Term = Term;
    type Index = Index;

    #[inline]
    fn new(term: Term, index: Index) -> Position {
        Position { term, index }
    }

    #[inline]
    fn term(self) -> Term {
        self.term
    }

    #[inline]
    fn index(self) -> Index {
        self.index
    }
}

impl LogEntry for Entry {
    type Position = Position;

    #[inline]
    fn term(&self) -> Term {
        self.term
    }
}

impl Log {
    /// Empty log that continues after the entry `base`, with the membership at that entry.
    pub fn from(base: Position, members: Members) -> Log {
        Log {
            entries: EntryLog::starting_after(base),
            members: vec![(base.index, members)],
        }
    }

    /// The newest membership, committed or not, and the index from which it is in force.
    #[inline]
    pub fn members(&self) -> (Index, Members) {
        self.members.last().copied().unwrap_or_default()
    }

    /// Whether the newest membership equals that in the entry at its index; true if the entry is compacted away.
    #[inline]
    pub fn members_match_entry(&self) -> bool {
        let (at, members) = self.members();
        let entry = self.get(at).map(|entry| entry.command);
        at <= self.base().index || entry == Some(Command::ConfChange(members))
    }

    /// The newest membership, for an injected bug to change.
    #[inline]
    pub(super) fn members_mut(&mut self) -> Option<&mut Members> {
        self.members.last_mut().map(|(_, members)| members)
    }

    /// All memberships since the base, each with the index from which it is in force.
    #[inline]
    pub fn all_members(&self) -> &[(Index, Members)] {
        &self.members
    }

    /// The membership in force at an index.
    #[inline]
    pub fn members_at(&self, index: Index) -> Members {
        let mut known = self.members.iter().rev();
        let there = known.find(|(from, _)| *from <= index);
        there.map_or_else(Members::default, |(_, members)| *members)
    }

    /// The entry at an index, for an injected bug to change.
    #[inline]
    pub(super) fn get_mut(&mut self, index: Index) -> Option<&mut Entry> {
        self.entries.get_mut(index)
    }

    /// Appends an entry, and returns its index.
    #[inline]
    pub fn push(&mut self, entry: Entry) -> Index {
        let index = self.entries.push(entry);
        self.record_members(index, &[entry]);
        index
    }

    /// Removes the last entry, for an injected bug.
    #[inline]
    pub(super) fn pop(&mut self) -> Option<Entry> {
        let last = self.entries.pop();
        self.drop_truncated_members(self.last().index);
        last
    }

    /// Appends a leader's entries after `prev`, which the log must contain, and removes conflicting ones: see
    /// [`EntryLog::append`].
    ///
    /// # Panics
    /// If it removes a committed entry.
    pub fn append(&mut self, prev: Index, entries: &[Entry], commit: Index) -> AppendResult {
        let Appended { known, truncated } = self.entries.append(prev, entries, commit);
        if let Some(first) = truncated {
            self.drop_truncated_members(first.before());
        }
        self.record_members(Index(prev.0 + known as u64 + 1), &entries[known..]);
        AppendResult {
            matched: Index(prev.0 + entries.len() as u64),
            known,
            truncated: truncated.is_some(),
        }
    }

    /// Removes the entries up to an index. Does nothing if the log does not contain that index.
    pub fn compact(&mut self, upto: Index) {
        let Some(base) = self.position(upto) else {
            return;
        };
        let members = self.members_at(upto);
        self.entries.compact(base);
        self.members.retain(|(from, _)| *from > upto);
        self.members.insert(0, (upto, members));
    }

    /// The last position with an index and a term no greater than those of `limit`. etcd's raft has a function of this name.
    ///
    /// If two logs differ at `limit`, this is the last position at which they can match. The follower computes it for its hint in
    /// a rejection, and the leader again from that hint. So one probe skips all entries of a conflicting term.
    ///
    /// If that position is compacted away, the result is some position before the base.
    pub fn find_conflict_by_term(&self, limit: Position) -> Position {
        let base = self.base();
        if limit.index < base.index {
            return limit;
        }
        let found = self.last_at_most(limit);
        match found == base && base.term > limit.term {
            true => Position {
                term: limit.term,
                index: base.index.before(),
            },
            false => found,
        }
    }

    /// Records the memberships in new entries, the first of them at index `first`.
    fn record_members(&mut self, first: Index, entries: &[Entry]) {
        for (index, entry) in (first.0..).zip(entries) {
            if let Command::ConfChange(members) = entry.command {
                self.members.push((Index(index), members));
            }
        }
    }

    /// Removes the memberships of truncated entries, so that the one before them is in force again.
    #[inline]
    fn drop_truncated_members(&mut self, last: Index) {
        while self.members.pop_if(|(from, _)| *from > last).is_some() {}
    }
}

impl Size for Entry {
    #[inline]
    fn size(&self) -> usize {
        8 + match &self.command {
            Command::Noop => 1,
            Command::Client { request, .. } => 25 + request.size(),
            Command::ConfChange(_) => 33,
            Command::Migration(_, MigrationStep::Import(item)) => 5 + item.size(),
            Command::Migration(..) => 45,
        }
    }
}

/// Command and term: `c1/3 put k7=v72 of term 1`.
impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of term {}", self.command, self.term)
    }
}

/// Index and term: `7@2`.
impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.index, self.term)
    }
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Command::Noop => f.write_str("no-op"),
            Command::Client {
                session,
                seq,
                request,
                ..
            } => write!(f, "{}/{seq} {request}", session.client),
            Command::ConfChange(members) => write!(f, "members {members}"),
            Command::Migration(epoch, step) => write!(f, "migration {epoch}: {step}"),
        }
    }
}
