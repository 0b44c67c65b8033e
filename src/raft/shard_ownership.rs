//! Shards of the key space that a group serves, and their migration between groups.
//!
//! The keys are divided into [`SHARDS`] shards. A group serves all of them until a migration first involves it, and from then on
//! those that were migrated to it. A migration has four steps, each an entry in the log of one of the two groups:
//!
//! ```text
//!  old group              new group
//!  freeze                                  the old group answers no requests for the shard, and keeps its pairs
//!     `------ pairs and sessions ----> import, import, ...
//!                         activate         the new group serves the shard
//!  drop                                    the old group deletes its pairs
//! ```
//!
//! Every migration has a unique epoch, and epochs grow. So a step that is repeated or late has no effect. Revisions begin with
//! the epoch, so those of the new group are greater than those of the old one.

use std::fmt;

use netsplit::SortedMap;
use netsplit::hash::mix;
use netsplit::kv::Key;
use netsplit::plural::counted;

use super::state_machine::SnapshotItem;

/// Number of shards (the partitions of Ravel's consistent hashing).
pub const SHARDS: u16 = 271;

/// Number of words for one bit per shard.
const WORDS: usize = SHARDS.div_ceil(64) as usize;

/// Number of a shard, from 0.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Shard(pub u16);

/// Set of shards, one bit for each.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct ShardSet([u64; WORDS]);

/// Number of a migration, from 1, unique over all groups. 0 is before all migrations.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Epoch(pub u32);

/// Step of a migration.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum MigrationStep {
    /// Old group: stop serving these shards.
    Freeze(ShardSet),
    /// New group: add an item of the old group's state machine.
    Import(SnapshotItem),
    /// New group: serve these shards.
    Activate(ShardSet),
    /// Old group: delete the pairs of these shards.
    Drop(ShardSet),
}

/// State of a shard in a group, from the last migration that involved the group.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct ShardRecord {
    /// That migration.
    pub epoch: Epoch,
    /// The state.
    pub state: ShardState,
}

/// State of a shard in a group. Later states of one migration compare greater.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum ShardState {
    /// Some of its items are imported.
    Importing,
    /// The group serves it.
    Serving,
    /// The group has stopped serving it, and keeps its pairs.
    Frozen,
    /// The group has deleted its pairs.
    Dropped,
}

/// Shards that a group serves, or took part in migrating. Empty until its first migration: it serves all shards then.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct ShardOwnership(SortedMap<Shard, ShardRecord>);

impl Shard {
    /// The shard of a key.
    pub fn of(key: Key) -> Shard {
        Shard((mix(u64::from(key.0)) % u64::from(SHARDS)) as u16)
    }

    /// All shards.
    pub fn all() -> impl Iterator<Item = Shard> {
        (0..SHARDS).map(Shard)
    }
}

impl ShardSet {
    /// Whether the set contains a shard.
    pub fn contains(&self, Shard(shard): Shard) -> bool {
        self.0[usize::from(shard / 64)] >> (shard % 64) & 1 == 1
    }

    /// The shards, in order.
    pub fn iter(&self) -> impl Iterator<Item = Shard> {
        let words = self.0.into_iter().zip((0..).step_by(64));
        words.flat_map(|(mut word, first): (u64, u16)| {
            std::iter::from_fn(move || {
                let lowest = (word != 0).then(|| word.trailing_zeros() as u16)?;
                word &= word - 1;
                Some(Shard(first + lowest))
            })
        })
    }

    /// Number of shards.
    pub fn len(&self) -> usize {
        self.0.iter().map(|word| word.count_ones() as usize).sum()
    }

    /// Whether the set is empty.
    pub fn is_empty(&self) -> bool {
        *self == ShardSet::default()
    }
}

impl FromIterator<Shard> for ShardSet {
    fn from_iter<I: IntoIterator<Item = Shard>>(shards: I) -> ShardSet {
        let mut set = ShardSet::default();
        for Shard(shard) in shards {
            set.0[usize::from(shard / 64)] |= 1 << (shard % 64);
        }
        set
    }
}

impl ShardRecord {
    /// Whether the record is at least as new as this state of this migration.
    fn has_reached(self, epoch: Epoch, state: ShardState) -> bool {
        self.epoch > epoch || self.epoch == epoch && self.state >= state
    }
}

impl ShardOwnership {
    /// Whether no migration has involved the group yet.
    pub fn is_unassigned(&self) -> bool {
        self.0.is_empty()
    }

    /// Epoch of the migration since which the group serves a key; none if it does not serve it.
    pub fn serves(&self, key: Key) -> Option<Epoch> {
        if self.is_unassigned() {
            return Some(Epoch::default());
        }
        let record = self.0.get(&Shard::of(key))?;
        (record.state == ShardState::Serving).then_some(record.epoch)
    }

    /// Whether all these shards have reached a state of a migration, or a later migration.
    pub fn has_reached(&self, epoch: Epoch, state: ShardState, shards: &ShardSet) -> bool {
        shards.iter().all(|shard| {
            let record = self.0.get(&shard);
            record.is_some_and(|record| record.has_reached(epoch, state))
        })
    }

    /// All shards with a state in this group.
    pub fn iter(&self) -> impl Iterator<Item = (Shard, ShardRecord)> {
        self.0.iter().map(|(shard, record)| (*shard, *record))
    }

    /// Sets the state of a shard, from a snapshot.
    pub(super) fn insert(&mut self, shard: Shard, record: ShardRecord) {
        self.0.insert(shard, record);
    }

    /// Moves shards to a state of a migration. Returns those that had not reached it.
    pub(super) fn advance(
        &mut self,
        epoch: Epoch,
        state: ShardState,
        shards: &ShardSet,
    ) -> ShardSet {
        let is_behind = |shard: &Shard| {
            let record = self.0.get(shard);
            record.is_none_or(|record| !record.has_reached(epoch, state))
        };
        let advanced: ShardSet = shards.iter().filter(is_behind).collect();
        for shard in advanced.iter() {
            self.0.insert(shard, ShardRecord { epoch, state });
        }
        advanced
    }
}

impl fmt::Display for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// `12 shards`.
impl fmt::Display for ShardSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", counted(self.len(), "shard"))
    }
}

impl fmt::Display for MigrationStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MigrationStep::Freeze(shards) => write!(f, "freeze {shards}"),
            MigrationStep::Import(SnapshotItem::Pair(key, Some(value), _)) => {
                write!(f, "import {key}={value}")
            }
            MigrationStep::Import(SnapshotItem::Pair(key, None, _)) => {
                write!(f, "import {key} without a value")
            }
            MigrationStep::Import(SnapshotItem::Session(session, last)) => {
                write!(f, "import session {}/{}", session.client, last.seq)
            }
            MigrationStep::Import(SnapshotItem::Shard(shard, _)) => {
                write!(f, "import state of shard {}", shard.0)
            }
            MigrationStep::Activate(shards) => write!(f, "activate {shards}"),
            MigrationStep::Drop(shards) => write!(f, "drop {shards}"),
        }
    }
}
