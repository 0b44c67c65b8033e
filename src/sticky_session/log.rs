//! Log of a database, with the state that it leads to, and the records on disk.

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;

use netsplit::NodeId;
use netsplit::process::{Damage, Size};
use netsplit::recovery::{RecoveryError, readable};
use netsplit_common::register;

use super::ids::LogPosition;
use super::master_lease::MasterLease;
use super::store::{Entry, State};

/// Number of entries that are kept for a replica that is behind. One that is further behind is sent the whole state.
const KEPT_ENTRIES: usize = 4_096;

/// Most entries that are kept while a backlog is in transit.
const PINNED_ENTRIES: usize = 16 * KEPT_ENTRIES;

/// Bytes of posts up to which a snapshot is cheap, so that it replaces the entries on disk however little that frees.
pub(super) const CHEAP_SNAPSHOT_BYTES: usize = 16 << 20;

/// A record on the disk of a database or backup store. Other nodes write nothing.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Record {
    /// Owner of the disk, written when it is formatted. It is missing only on a wiped disk.
    Identity(NodeId),
    /// An entry of the log.
    Entry(Entry),
    /// The whole state at a position. It replaces all entries before.
    Snapshot(LogPosition, Arc<State>),
    /// A record of a backup store's register.
    LeaseRegister(register::Record<MasterLease>),
}

/// State of a database, with the last entries that led to it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Log {
    /// The state.
    pub state: State,
    /// Its position.
    pub position: LogPosition,
    /// Position in front of the first entry that is kept.
    base: LogPosition,
    /// The last entries, the oldest first.
    recent: VecDeque<Entry>,
    /// Number of entries on disk behind the last snapshot.
    pub written: usize,
    /// Bytes of these entries without their posts, which a snapshot would free.
    garbage_bytes: usize,
    /// Bytes of all posts, which a snapshot would write again.
    post_bytes: usize,
    /// End of the last large backlog. Later entries are kept until the replica asks for them, or it would need the whole state
    /// again and again.
    pub(super) pinned: Option<LogPosition>,
}

/// Whether entries from another database can be appended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AppendResult {
    /// Some of them are the next entries.
    Follows,
    /// All of them are in the log already.
    Duplicate,
    /// Entries are missing in front of them, or the logs differ.
    Gap,
}

impl Log {
    /// Appends the next entry and applies it. Adds the clients that get notifications to `notified`.
    pub fn append(&mut self, entry: Entry, notified: &mut Vec<NodeId>) {
        assert!(
            self.position < entry.position,
            "{} comes after {}",
            entry.position,
            self.position
        );
        self.state.apply(&entry, notified);
        self.position = entry.position;
        self.written += 1;
        let post_bytes = entry.post_bytes();
        self.post_bytes += post_bytes;
        self.garbage_bytes += entry.size() - post_bytes;
        self.recent.push_back(entry);
        self.keep_last(KEPT_ENTRIES);
    }

    /// Returns whether a snapshot should replace the entries on disk, of which there must be at least `entries`.
    ///
    /// Posts are never deleted. Snapshots at a fixed interval would write all of them again and again, and stall the disk for
    /// longer each time. So a large snapshot must free as much as it writes.
    pub(super) fn is_compaction_due(&self, entries: usize) -> bool {
        self.written >= entries && self.post_bytes <= self.garbage_bytes.max(CHEAP_SNAPSHOT_BYTES)
    }

    /// Records that a snapshot has replaced the entries on disk.
    pub(super) fn on_snapshot_written(&mut self) {
        (self.written, self.garbage_bytes) = (0, 0);
    }

    /// Drops all entries but the last and the pinned ones. A replica that lacks more is sent the whole state.
    pub fn keep_last(&mut self, count: usize) {
        while self.recent.len() > count
            && (self.pinned != Some(self.base) || self.recent.len() > PINNED_ENTRIES)
            && let Some(first) = self.recent.pop_front()
        {
            self.base = first.position;
        }
    }

    /// Position of the next entry that the master of an epoch appends.
    pub fn next_position(&self, epoch: u32) -> LogPosition {
        let index = self.position.index + 1;
        LogPosition { epoch, index }
    }

    /// Replaces everything by the state of another database.
    pub fn install(&mut self, position: LogPosition, state: &State) {
        *self = Log {
            state: state.clone(),
            position,
            base: position,
            recent: VecDeque::new(),
            written: 0,
            garbage_bytes: 0,
            post_bytes: state.post_bytes(),
            pinned: None,
        };
    }

    /// Entries after a position; none if the position is not known here.
    pub fn after(&self, position: LogPosition) -> Option<Arc<[Entry]>> {
        let first = if position == self.base {
            0
        } else {
            let found = self
                .recent
                .binary_search_by_key(&position, |entry| entry.position);
            found.ok()? + 1
        };
        Some(self.recent.range(first..).cloned().collect())
    }

    /// Checks whether entries that stand after a position can be appended.
    pub fn check(&self, after: LogPosition, entries: &[Entry]) -> AppendResult {
        let is_last = |entry: &Entry| entry.position == self.position;
        if after == self.position || entries.iter().any(is_last) {
            return AppendResult::Follows;
        }
        match entries.last() {
            Some(last) if last.position > self.position => AppendResult::Gap,
            _ => AppendResult::Duplicate,
        }
    }

    /// Rebuilds the log from disk.
    ///
    /// # Errors
    /// If the disk was wiped or a record is corrupt: then entries may be missing.
    pub fn recover(disk: &[Result<Record, Damage>]) -> Result<Log, RecoveryError> {
        let mut log = Log::default();
        for record in readable(disk, Record::is_identity)? {
            match record {
                Record::Entry(entry) => log.append(entry.clone(), &mut Vec::new()),
                Record::Snapshot(position, state) => log.install(*position, state),
                Record::Identity(_) | Record::LeaseRegister(_) => {}
            }
        }
        Ok(log)
    }
}

impl Record {
    pub(super) fn is_identity(&self) -> bool {
        matches!(self, Record::Identity(_))
    }
}

impl Size for Record {
    fn size(&self) -> usize {
        match self {
            Record::Identity(_) => 8,
            Record::Entry(entry) => entry.size(),
            Record::Snapshot(_, state) => 12 + state.size(),
            Record::LeaseRegister(record) => record.size(),
        }
    }
}

impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Record::Identity(me) => write!(f, "identity of {me}"),
            Record::Entry(entry) => entry.fmt(f),
            Record::Snapshot(position, _) => write!(f, "snapshot at {position}"),
            Record::LeaseRegister(record) => write!(f, "{record}"),
        }
    }
}
