//! Change log of a zone: the keys whose records are still to be sent to peers, in the order of their last change.

use std::ops::Bound::{Excluded, Unbounded};

use netsplit::kv::Key;
use netsplit::{NodeId, SortedMap};

use super::record_table::Entry;

/// Origin of a logged change. It decides which peers are sent the record.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Origin {
    /// Written at this node: sent to all peers.
    Local,
    /// Received from the given peer: sent to the peers that have no connection from the record's writer.
    Remote(NodeId),
    /// Received from the given peer, in place of a record that was still to be sent: sent to all peers, as that one would have
    /// been.
    RemoteOverPending(NodeId),
}

impl Origin {
    /// The node that sent the record; `None` for a local write.
    pub fn from(self) -> Option<NodeId> {
        match self {
            Origin::Local => None,
            Origin::Remote(from) | Origin::RemoteOverPending(from) => Some(from),
        }
    }
}

/// Logged change of a key.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct Change {
    pub(super) key: Key,
    pub(super) origin: Origin,
}

/// Changes by version, at most one for each key. Versions are never reused.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct ChangeLog {
    changes: SortedMap<u64, Change>,
    last_version: u64,
}

impl ChangeLog {
    /// Appends a change of the entry's key, in place of its previous one.
    pub(super) fn append(&mut self, entry: &mut Entry, origin: Origin) {
        self.remove(entry);
        self.last_version += 1;
        entry.version = self.last_version;
        let key = entry.record.key;
        self.changes
            .insert(self.last_version, Change { key, origin });
    }

    /// Removes the change of the entry's key. Returns true if there was one.
    #[inline]
    pub(super) fn remove(&mut self, entry: &mut Entry) -> bool {
        let version = std::mem::take(&mut entry.version);
        version > 0 && self.changes.remove(&version).is_some()
    }

    /// Removes the first change if its version is at most `upto`. The caller resets the version of the key's entry.
    pub(super) fn pop_first(&mut self, upto: u64) -> Option<Key> {
        let (first, _) = self.changes.first_key_value()?;
        if *first > upto {
            return None;
        }
        self.changes.pop_first().map(|(_, change)| change.key)
    }

    /// Removes the last change. The caller resets the version of the key's entry.
    pub(super) fn pop_last(&mut self) -> Option<Key> {
        self.changes.pop_last().map(|(_, change)| change.key)
    }

    /// Changes after a version, in order.
    pub(super) fn after(&self, version: u64) -> impl Iterator<Item = (u64, &Change)> {
        let after = self.changes.range((Excluded(version), Unbounded));
        after.map(|(version, change)| (*version, change))
    }

    pub(super) fn len(&self) -> usize {
        self.changes.len()
    }

    /// Version of the newest change ever logged, removed or not.
    pub(super) fn last_version(&self) -> u64 {
        self.last_version
    }
}
