//! Persistent state for the crate: term, vote, log and snapshot.
//!
//! The store and its records on disk have the format of this project's own Raft, so that invariants inspect the state itself
//! and no copy. Entries are converted when the crate reads or appends them.

use std::sync::Arc;

use netsplit::kv::Request;
use netsplit_raft::log::{Command, Entries, Entry, Index, Log, Position, Session, Term};
use netsplit_raft::membership::Members;
use netsplit_raft::snapshot::Snapshot;
use netsplit_raft::storage::PersistentState;
use protobuf::Message;
use raft::eraftpb::{self, ConfChangeV2, EntryType};
use raft::util::entry_approximate_size;
use raft::{Error, GetEntriesContext, RaftState, Storage, StorageError};

use crate::membership::{apply_change, conf_change, raft_id, to_conf_state};

/// Persistent state, including writes that are not flushed yet.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Store(pub(crate) PersistentState);

/// Encodes a client's request as the data of a proposal.
pub(crate) fn encode_request(
    session: Session,
    seq: u64,
    after: Index,
    request: Request,
) -> Vec<u8> {
    let requested = (session, seq, after, request);
    let mut data = serde_json::to_vec(&requested).expect("names and numbers are serializable");
    // A value is a name and a size here. Blanks stand for its bytes, so that the entry has its real size.
    if let Request::Put(_, value) | Request::Cas(_, _, value) = request {
        data.resize(data.len() + value.bytes as usize, b' ');
    }
    data
}

/// Converts an entry of the crate. `members` is the membership before it.
fn decode_entry(entry: &eraftpb::Entry, members: Members) -> Entry {
    let term = Term(entry.term);
    let command = match entry.get_entry_type() {
        EntryType::EntryNormal if entry.data.is_empty() => Command::Noop,
        EntryType::EntryNormal => {
            let requested = serde_json::from_slice(&entry.data);
            let (session, seq, after, request) =
                requested.expect("only encoded requests are proposed");
            Command::Client {
                session,
                seq,
                after,
                request,
            }
        }
        EntryType::EntryConfChange | EntryType::EntryConfChangeV2 => {
            let change = ConfChangeV2::parse_from_bytes(&entry.data);
            let change = change.expect("only changes encoded by the crate are proposed");
            Command::ConfChange(apply_change(members, &change))
        }
    };
    Entry { term, command }
}

/// Converts an entry for the crate. `members` is the membership before it.
fn encode_entry(index: u64, entry: &Entry, members: Members) -> eraftpb::Entry {
    let mut converted = eraftpb::Entry::default();
    (converted.index, converted.term) = (index, entry.term.0);
    match entry.command {
        Command::Client {
            session,
            seq,
            after,
            request,
        } => converted.data = encode_request(session, seq, after, request).into(),
        Command::ConfChange(next) => {
            let change = conf_change(members, next).write_to_bytes();
            converted.data = change.expect("all its fields are set").into();
            converted.set_entry_type(EntryType::EntryConfChangeV2);
        }
        Command::Noop | Command::Migration(..) => {}
    }
    converted
}

impl Store {
    /// Appends entries, after removing all entries from the index of the first one on.
    pub(crate) fn append(&mut self, entries: &[eraftpb::Entry]) -> (Index, Entries, bool) {
        let first = Index(entries[0].index);
        let mut members = self.0.log.members_at(first.before());
        let next = |entry| {
            let entry = decode_entry(entry, members);
            if let Command::ConfChange(next) = entry.command {
                members = next;
            }
            entry
        };
        let entries: Entries = entries.iter().map(next).collect();
        let applied = self.applied();
        let appended = self.0.log.append(first.before(), &entries, applied);
        (first, entries, appended.truncated)
    }

    /// Replaces the log by a snapshot.
    pub(crate) fn install(&mut self, snapshot: Arc<Snapshot>) {
        self.0.log = Log::from(snapshot.last, snapshot.members);
        self.0.snapshot = Some(snapshot);
    }

    /// Last index of the newest snapshot, from which a restarted server continues.
    pub(crate) fn applied(&self) -> Index {
        let snapshot = self.0.snapshot.as_ref();
        snapshot.map_or(Index(0), |snapshot| snapshot.last.index)
    }

    /// Lower bound of the commit index. It is stored only by snapshots, of which one follows each applied change of members. A
    /// restarted server must not be two changes behind its log, even if it had no time for that. The log has enough information: a
    /// leader appends a change only after it has applied the previous one.
    fn committed(&self) -> Index {
        let changes = self.0.log.all_members().iter().rev();
        let last_but_one = changes.map(|(index, _)| *index).nth(1);
        self.applied().max(last_but_one.unwrap_or_default())
    }
}

impl Storage for Store {
    fn initial_state(&self) -> raft::Result<RaftState> {
        let PersistentState {
            term, vote, log, ..
        } = &self.0;
        let mut hard_state = eraftpb::HardState::default();
        (hard_state.term, hard_state.vote) = (term.0, vote.map_or(0, raft_id));
        hard_state.commit = self.committed().0;
        let members = log.members_at(self.applied());
        Ok(RaftState::new(hard_state, to_conf_state(members)))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _: GetEntriesContext,
    ) -> raft::Result<Vec<eraftpb::Entry>> {
        let log = &self.0.log;
        if low <= log.base().index.0 {
            return Err(Error::Store(StorageError::Compacted));
        }
        let room = max_size.into().unwrap_or(u64::MAX) as usize;
        let mut size = 0;
        let entries = (low..).zip(log.slice(Index(low), (high - low) as usize));
        let entries = entries.map(|(index, entry)| {
            let members = log.members_at(Index(index).before());
            encode_entry(index, entry, members)
        });
        // At least one entry, whatever its size.
        let fits = entries.take_while(|entry| {
            let is_first = size == 0;
            size += entry_approximate_size(entry);
            is_first || size <= room
        });
        Ok(fits.collect())
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        let log = &self.0.log;
        let term = log.term_at(Index(index)).map(|term| term.0);
        term.ok_or(Error::Store(if index < log.base().index.0 {
            StorageError::Compacted
        } else {
            StorageError::Unavailable
        }))
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.0.log.base().index.next().0)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.0.log.last().index.0)
    }

    /// Metadata only: the state machine is sent beside the message.
    fn snapshot(&self, _: u64, _: u64) -> raft::Result<eraftpb::Snapshot> {
        let Some(snapshot) = &self.0.snapshot else {
            return Err(Error::Store(StorageError::SnapshotTemporarilyUnavailable));
        };
        let Position { term, index } = snapshot.last;
        let mut converted = eraftpb::Snapshot::default();
        let metadata = converted.mut_metadata();
        (metadata.term, metadata.index) = (term.0, index.0);
        metadata.set_conf_state(to_conf_state(snapshot.members));
        Ok(converted)
    }
}
