//! Changes of a zone as the invariants have seen them: `records` notes them, and `replication` looks for them at the peers.

use std::collections::VecDeque;

use netsplit::kv::Key;
use netsplit_common::key_map::KeyMap;

use super::super::record::{Record, Stamp};

/// Changes of a zone at one node since its start, in their order.
#[derive(Clone, Default)]
pub(super) struct ZoneHistory {
    /// Number of changes.
    pub(super) changes: u64,
    pub(super) keys: KeyMap<KeyHistory>,
    /// Writes of the node itself that some peer may not have, each with its change.
    pub(super) writes: VecDeque<(u64, Key, Stamp)>,
    /// Whether the zone has been full, so that records may have been evicted or dropped.
    pub(super) was_full: bool,
    /// Number of faults that had removed changes from the log at the last interval.
    pub(super) losses: u64,
    /// Number of changes at the last interval.
    pub(super) at_interval: u64,
}

/// Changes of one key.
#[derive(Clone)]
pub(super) struct KeyHistory {
    /// The newest stamp that the key has had.
    pub(super) newest: Stamp,
    /// Change that stored its present record.
    pub(super) changed: u64,
    /// Whether the key has been stored without a break since before the zone was full, so that each of its records had room.
    pub(super) always_had_room: bool,
}

impl ZoneHistory {
    /// Notes that a key has no record.
    pub(super) fn on_removed(&mut self, key: Key) {
        if let Some(history) = self.keys.get_mut(key) {
            history.always_had_room = false;
        }
    }

    /// Notes a new record.
    pub(super) fn on_stored(&mut self, record: &Record, is_write: bool) {
        self.changes += 1;
        let changed = self.changes;
        let new = KeyHistory {
            newest: record.stamp,
            changed,
            always_had_room: !self.was_full,
        };
        let history = self.keys.get_or_insert_with(record.key, || new);
        history.newest = history.newest.max(record.stamp);
        history.changed = changed;
        if is_write {
            self.writes.push_back((changed, record.key, record.stamp));
        }
    }
}
