//! The newest entry of each key, the digests of anti-entropy, and the collection of tombstones.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::time::{Duration, Instant};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::bugs::Bug;
use crate::clock::Version;

const BUCKETS: usize = 16;
/// A tombstone stays at least this long, so that peers seldom send a collected one back.
const GRACE: Duration = Duration::from_secs(8);

/// A hash of the entries in each bucket of keys.
pub(crate) type Digest = [u64; BUCKETS];

/// All of an entry but its value.
#[derive(Clone, Hash, Serialize, Deserialize)]
pub(crate) struct Head {
    pub(crate) key: String,
    pub(crate) version: Version,
    pub(crate) is_tombstone: bool,
}

impl Head {
    pub(crate) fn bucket(&self) -> usize {
        crc32fast::hash(self.key.as_bytes()) as usize % BUCKETS
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) head: Head,
    pub(crate) value: Bytes,
}

/// The way by which an entry has come.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Source {
    Client,
    Disk,
    Queue,
    FullSync,
    AntiEntropy,
}

struct Row {
    entry: Entry,
    stored_at: Instant,
    /// The peers whose digests have shown that they have this tombstone.
    confirmed_by: BTreeSet<String>,
}

#[derive(Default)]
pub(crate) struct Table {
    rows: BTreeMap<String, Row>,
}

impl Table {
    pub(crate) fn len(&self) -> usize {
        self.rows.len()
    }

    pub(crate) fn get(&self, key: &str) -> Option<Bytes> {
        let entry = &self.rows.get(key)?.entry;
        (!entry.head.is_tombstone).then(|| entry.value.clone())
    }

    /// Copies the entries, which share their values with the table.
    pub(crate) fn entries(&self) -> Vec<Entry> {
        self.rows.values().map(|row| row.entry.clone()).collect()
    }

    /// Whether an entry would replace what the table has for its key.
    pub(crate) fn accepts(&self, head: &Head, source: Source) -> bool {
        let Some(row) = self.rows.get(&head.key) else {
            let is_from_peer = !matches!(source, Source::Client | Source::Disk);
            return !(Bug::UnseenDeleteDropped.is_on() && head.is_tombstone && is_from_peer);
        };
        let present = &row.entry.head;
        let overwrites = match source {
            Source::FullSync => Bug::SyncOverwrites.is_on(),
            Source::AntiEntropy => {
                Bug::RepairPrefersTombstone.is_on() && head.is_tombstone && !present.is_tombstone
            }
            _ => false,
        };
        head.version.is_newer_than(&present.version)
            || (overwrites && head.version != present.version)
    }

    /// Stores an entry if the table accepts it.
    pub(crate) fn merge(&mut self, entry: Entry, source: Source) {
        let skips_comparison = Bug::ComparesBeforeSync.is_on() && source != Source::Disk;
        if skips_comparison || self.accepts(&entry.head, source) {
            let row = Row {
                entry,
                stored_at: Instant::now(),
                confirmed_by: BTreeSet::new(),
            };
            self.rows.insert(row.entry.head.key.clone(), row);
        }
    }

    pub(crate) fn digest(&self) -> Digest {
        let mut digest = Digest::default();
        for row in self.rows.values() {
            let head = &row.entry.head;
            digest[head.bucket()] ^= BuildHasherDefault::<DefaultHasher>::new().hash_one(head);
        }
        digest
    }

    /// Returns the buckets in which a peer differs. In the others, the peer has confirmed the tombstones.
    pub(crate) fn compare(&mut self, peer: &str, theirs: &Digest) -> BTreeSet<usize> {
        let ours = self.digest();
        let differing = BTreeSet::from_iter((0..BUCKETS).filter(|&at| ours[at] != theirs[at]));
        for row in self.rows.values_mut() {
            if row.entry.head.is_tombstone && !differing.contains(&row.entry.head.bucket()) {
                row.confirmed_by.insert(peer.to_owned());
            }
        }
        differing
    }

    /// Drops the tombstones that all peers have confirmed.
    ///
    /// No older entry can arrive afterwards. A peer sends its digest behind all that it has queued, its earlier
    /// connections are refused, and its clock has passed the tombstone.
    pub(crate) fn collect_tombstones(&mut self, peers: usize) {
        let now = Instant::now();
        self.rows.retain(|_, row| {
            let is_confirmed = row.confirmed_by.len() == peers || Bug::TombstonesExpire.is_on();
            !(row.entry.head.is_tombstone && is_confirmed && now >= row.stored_at + GRACE)
        });
    }
}
