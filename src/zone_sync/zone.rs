//! Zone of one node: records, and the log of changes that are still to be sent to peers.

use netsplit::LossyQueue;
use netsplit::kv::Key;
use netsplit_common::history_variable::HistoryVariable;

use super::change_log::{ChangeLog, Origin};
use super::expiry_queue::ExpiryQueue;
use super::range_digest::MAX_KEY;
use super::record::{Content, Record, Stamp, newer};
use super::record_table::RecordTable;

/// Number of mutations whose keys are remembered: more than nearly any step makes.
const REMEMBERED_MUTATIONS: u64 = 256;

/// Position of a mutation, counted from 0, among the remembered ones.
#[inline]
fn ring_position(mutation: u64) -> usize {
    (mutation % REMEMBERED_MUTATIONS) as usize
}

/// Configuration of a zone.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct ZoneConfig {
    /// Limit of records, tombstones included; at least 1.
    pub capacity: usize,
    /// Whether all nodes choose the same of two records with equal times (see [`newer`]). The real system does not document
    /// it.
    pub tie_break: bool,
    /// Lifetime of a tombstone in microseconds. It should exceed the TTL of the values, so that the tombstone outlives
    /// every copy of the value that it deletes. `None`: deletes are local and not replicated, as in the real system.
    pub tombstone_ttl: Option<u64>,
}

/// Result of a local write or delete, which never fails.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct WriteResult {
    /// Record that the key holds now.
    pub record: Option<Record>,
    /// Record that was removed from a full zone to make room.
    pub evicted: Option<Record>,
}

/// Result of merging a record from another node.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum MergeResult {
    /// The key had no record.
    Inserted,
    /// The record is newer than the stored one.
    Replaced {
        /// The record that was stored before.
        old: Record,
        /// Whether that one was still to be sent to peers.
        was_pending: bool,
    },
    /// The record is equal to the stored one.
    Duplicate,
    /// The stored record is newer.
    Older,
    /// The records differ, and neither is newer: two nodes may now differ permanently.
    Tied,
    /// The record was expired on arrival.
    Expired,
    /// The key had no record, and the zone is full: this node differs from the others until a scan finds room.
    NoRoom,
}

/// Records of one zone at one node, with their change log.
///
/// The *log* lists the keys whose records are still to be sent, by version. It is the output queue of the real system: a
/// key stands in it once, at its last change, and the record is read when it is sent. Versions are never reused, so each
/// peer can have its own cursor.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Zone {
    config: ZoneConfig,
    records: RecordTable,
    /// Invariant: each change in it has an entry of that version among the records.
    log: ChangeLog,
    /// Number of writes, merges and removals.
    mutations: u64,
    /// Keys of the last ones, as a ring: see [`ring_position`]. Invariants read it.
    mutated: HistoryVariable<Vec<Key>>,
    /// Number of times that a fault removed changes from the log. Invariants read it.
    pub(super) losses: HistoryVariable<u64>,
    /// Invariant: each record has an entry that is not after its deadline. A write that extends a lifetime adds none, so a
    /// session costs one entry for each lifetime and not one for each use. Removed records leave their entries behind;
    /// outdated entries are skipped.
    expiry: ExpiryQueue,
}

impl Zone {
    /// An empty zone.
    ///
    /// # Panics
    /// If the capacity is 0.
    pub fn new(config: ZoneConfig) -> Zone {
        assert!(config.capacity > 0, "a zone holds at least one record");
        Zone {
            config,
            records: RecordTable::new(),
            log: ChangeLog::default(),
            mutations: 0,
            mutated: HistoryVariable::default(),
            losses: HistoryVariable::default(),
            expiry: ExpiryQueue::new(),
        }
    }

    /// Configuration of the zone.
    pub fn config(&self) -> &ZoneConfig {
        &self.config
    }

    /// Writes a record locally: it replaces the stored one, whatever the stamps, and enters the log.
    ///
    /// A full zone first evicts the record that expires first, locally and without telling peers. With equal TTLs that is
    /// the least recently written one, as in the limit zones of the real system.
    pub fn write(&mut self, key: Key, content: Content, stamp: Stamp, ttl: u64) -> WriteResult {
        self.store(Record {
            key,
            stamp,
            content,
            ttl,
        })
    }

    /// Deletes a key locally. With [tombstones](ZoneConfig::tombstone_ttl) it writes one, even for an unknown key;
    /// otherwise it removes the record without telling peers.
    pub fn delete(&mut self, key: Key, stamp: Stamp) -> WriteResult {
        if let Some(ttl) = self.config.tombstone_ttl {
            return self.write(key, Content::Tombstone, stamp, ttl);
        }
        self.remove(key);
        WriteResult {
            record: None,
            evicted: None,
        }
    }

    fn store(&mut self, record: Record) -> WriteResult {
        self.count_mutation(record.key);
        let evicted = if self.is_full() && self.stored(record.key).is_none() {
            let first = self.first_to_expire(u64::MAX);
            first.and_then(|key| self.remove(key))
        } else {
            None
        };
        let (entry, existed) = self.records.get_or_insert(record);
        let old = existed.then(|| std::mem::replace(&mut entry.record, record));
        self.log.append(entry, Origin::Local);
        self.schedule_expiry(&record, old.as_ref());
        WriteResult {
            record: Some(record),
            evicted,
        }
    }

    /// Merges a record from another node: stores it if its key has none or an older one (see [`newer`]).
    ///
    /// The record does not enter the log unless it is [relayed](Zone::relay). A pending change of its key leaves the log:
    /// the other peers receive the newer record from its writer, or by relay.
    // In a large zone a merge waits for its record to come from memory. The fewer instructions it has, the more of these waits
    // overlap. So the usual path is inlined, and the rare ones are not.
    #[inline(always)]
    pub fn merge(&mut self, record: Record, now: u64) -> MergeResult {
        let key = record.key;
        if record.deadline() <= now {
            return MergeResult::Expired;
        }
        if self.is_full() && !self.make_room(key, now) {
            return MergeResult::NoRoom;
        }
        let (entry, existed) = self.records.get_or_insert(record);
        if !existed {
            self.count_mutation(key);
            self.schedule_expiry(&record, None);
            return MergeResult::Inserted;
        }
        // A later time decides most merges, with or without a tie break.
        if record.stamp.time <= entry.record.stamp.time
            && let Some(refusal) = refusal(&record, &entry.record, self.config.tie_break)
        {
            return refusal;
        }
        let old = std::mem::replace(&mut entry.record, record);
        let was_pending = self.log.remove(entry);
        self.count_mutation(key);
        self.schedule_expiry(&record, Some(&old));
        MergeResult::Replaced { old, was_pending }
    }

    /// Whether a full zone can store a record of this key. If the key has none yet, expired records are removed for it.
    #[inline(never)]
    fn make_room(&mut self, key: Key, now: u64) -> bool {
        self.stored(key).is_some() || self.expire(now) > 0
    }

    /// Logs a record that was received from another node, for the peers that its writer may not reach. The real system
    /// never does: it sends local changes only.
    ///
    /// # Panics
    /// If the key has no record.
    pub fn relay(&mut self, key: Key, origin: Origin) {
        let entry = self
            .records
            .get_mut(key)
            .expect("a relayed record is stored");
        self.log.append(entry, origin);
    }

    fn remove(&mut self, key: Key) -> Option<Record> {
        let mut entry = self.records.remove(key)?;
        self.count_mutation(key);
        self.log.remove(&mut entry);
        Some(entry.record)
    }

    #[inline]
    fn is_full(&self) -> bool {
        self.records.len() >= self.config.capacity
    }

    /// The record of a key, unless it is expired at `now` or a tombstone.
    pub fn get(&self, key: Key, now: u64) -> Option<&Record> {
        let record = self.stored(key)?;
        let is_readable = now < record.deadline() && record.content != Content::Tombstone;
        is_readable.then_some(record)
    }

    /// The stored record of a key, even if it is expired or a tombstone.
    #[inline]
    pub fn stored(&self, key: Key) -> Option<&Record> {
        self.records.get(key).map(|entry| &entry.record)
    }

    /// Removes the records that are expired at `now`, and returns their number. Peers are not told: each node expires by
    /// its own clock.
    ///
    /// Takes time linear in the expired records and in the records whose lifetime was extended since the last call.
    pub fn expire(&mut self, now: u64) -> usize {
        let before = self.total();
        while let Some(key) = self.first_to_expire(now) {
            self.remove(key);
        }
        before - self.total()
    }

    /// The key of the record that expires first, if that is at `limit` or before. Outdated queue entries on the way are
    /// replaced by the present deadline.
    fn first_to_expire(&mut self, limit: u64) -> Option<Key> {
        loop {
            let (time, key) = self.expiry.peek()?;
            if time > limit {
                return None;
            }
            let deadline = self.stored(key).map(Record::deadline);
            assert!(deadline.is_none_or(|deadline| time <= deadline));
            if deadline == Some(time) {
                return Some(key);
            }
            self.expiry.pop();
            if let Some(deadline) = deadline {
                self.expiry.push(deadline, key);
            }
        }
    }

    /// Adds a queue entry for a new record, unless the record that it replaced has an entry that is early enough.
    #[inline]
    fn schedule_expiry(&mut self, record: &Record, old: Option<&Record>) {
        if old.is_none_or(|old| record.deadline() < old.deadline()) {
            self.expiry.push(record.deadline(), record.key);
            self.compact_expiry_queue();
        }
    }

    /// Rebuilds the expiry queue when it has more than about two entries for each record.
    #[inline(never)]
    fn compact_expiry_queue(&mut self) {
        if self.expiry.len() > 2 * self.records.len() + 64 {
            let records = self.records.records();
            self.expiry = records
                .map(|record| (record.deadline(), record.key))
                .collect();
        }
    }

    #[inline]
    fn count_mutation(&mut self, key: Key) {
        match self.mutated.0.get_mut(ring_position(self.mutations)) {
            Some(oldest) => *oldest = key,
            None => self.mutated.0.push(key),
        }
        self.mutations += 1;
    }

    /// Number of writes, merges and removals so far. While it is unchanged, so are the records.
    pub fn mutations(&self) -> u64 {
        self.mutations
    }

    /// Keys that were written, merged or removed since a number of mutations; `None` if that is too long ago.
    pub(super) fn mutated_since(&self, mutations: u64) -> Option<impl Iterator<Item = Key>> {
        let count = self.mutations.checked_sub(mutations)?;
        let key = |mutation| self.mutated.0[ring_position(mutation)];
        (count <= REMEMBERED_MUTATIONS).then(|| (mutations..self.mutations).map(key))
    }

    /// Number of stored records, including tombstones and expired records that are not yet removed.
    pub fn total(&self) -> usize {
        self.records.len()
    }

    /// Number of logged changes after a version; takes linear time unless the version is 0.
    pub fn pending(&self, version: u64) -> usize {
        if version == 0 {
            self.log.len()
        } else {
            self.log.after(version).count()
        }
    }

    /// The deadline of the record that expires first, by a look at all records. Invariants read it.
    pub(super) fn earliest_deadline(&self) -> Option<u64> {
        self.records.records().map(Record::deadline).min()
    }

    /// All records in key order.
    pub fn iter(&self) -> impl Iterator<Item = &Record> {
        self.records_after(None)
    }

    /// Logged changes after a version that `selects` accepts, in order, each with its version and the present record.
    ///
    /// A peer that was sent all of them is at [`last_version`](Zone::last_version), which can be greater than the last
    /// version here, since changes that are not selected count too.
    pub fn changes_since(
        &self,
        version: u64,
        selects: impl Fn(&Record, Origin) -> bool,
    ) -> impl Iterator<Item = (u64, &Record)> {
        self.log
            .after(version)
            .filter_map(move |(version, change)| {
                let record = self.stored(change.key).expect("a logged key has a record");
                selects(record, change.origin).then_some((version, record))
            })
    }

    /// Whether the record of a key is in the log.
    pub(super) fn is_logged(&self, key: Key) -> bool {
        self.records.get(key).is_some_and(|entry| entry.version > 0)
    }

    /// Version of the newest change ever logged; 0 before the first.
    pub fn last_version(&self) -> u64 {
        self.log.last_version()
    }

    /// Removes the changes up to a version, inclusive, from the log: all peers were sent them.
    pub fn trim_log(&mut self, version: u64) {
        while let Some(key) = self.log.pop_first(version) {
            self.reset_version(key);
        }
    }

    /// Drops the newest `count` changes from the log, or all if there are fewer. Their records stay.
    pub fn drop_newest_changes(&mut self, count: usize) {
        for _ in 0..count.min(self.log.len()) {
            if let Some(key) = self.log.pop_last() {
                self.reset_version(key);
            }
        }
    }

    fn reset_version(&mut self, key: Key) {
        let entry = self.records.get_mut(key);
        entry.expect("a logged key has a record").version = 0;
    }

    /// Records after a key (`None`: all), in key order. The last key that was read is a cursor that stays valid under any
    /// writes and removals.
    pub fn records_after(&self, key: Option<Key>) -> impl Iterator<Item = &Record> {
        self.records_in(key, MAX_KEY)
    }

    /// Records after `after` (`None`: from the first key on) up to `upto`, inclusive, in key order.
    pub fn records_in(&self, after: Option<Key>, upto: Key) -> impl Iterator<Item = &Record> {
        self.records.range(after, upto)
    }
}

/// Why a received record does not replace the stored one; `None` if it does.
#[inline(never)]
fn refusal(received: &Record, stored: &Record, tie_break: bool) -> Option<MergeResult> {
    if received == stored {
        Some(MergeResult::Duplicate)
    } else if newer(received, stored, tie_break) {
        None
    } else if newer(stored, received, tie_break) {
        Some(MergeResult::Older)
    } else {
        Some(MergeResult::Tied)
    }
}

/// The change log is the queue from which a fault drops the newest items.
impl LossyQueue for Zone {
    fn waiting(&self) -> usize {
        self.log.len()
    }

    fn lose(&mut self, count: usize) {
        self.losses.0 += 1;
        self.drop_newest_changes(count);
    }
}
