//! Snapshots: taken by each server to compact its log, and sent in chunks to followers that need compacted entries.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use netsplit::plural::counted;
use netsplit::process::Size;

use super::log::Position;
use super::membership::Members;
pub use super::state_machine::SnapshotItem;
use super::state_machine::StateMachine;

/// State machine after the entry `last`.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Snapshot {
    /// The last entry that it covers. Invariant: that entry is committed.
    pub last: Position,
    /// The membership at that entry.
    pub members: Members,
    /// The items of the state machine, in order.
    pub items: Arc<[SnapshotItem]>,
    /// Checksum of the items.
    pub checksum: u64,
}

/// Consecutive items of a snapshot, sent in one message.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct SnapshotChunk {
    /// The last entry that the snapshot covers.
    pub last: Position,
    /// The membership at that entry.
    pub members: Members,
    /// Number of items in the whole snapshot.
    pub total: usize,
    /// Checksum of all items of the snapshot.
    pub checksum: u64,
    /// Number of items before this chunk.
    pub offset: usize,
    /// The items of this chunk.
    pub items: Vec<SnapshotItem>,
}

/// Snapshot of which a follower has received the first items.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct SnapshotReceiver {
    last: Position,
    checksum: u64,
    pub(super) items: Vec<SnapshotItem>,
}

impl Snapshot {
    /// Snapshot of a state machine that has applied the log up to `last`.
    pub fn of(state_machine: &StateMachine, last: Position, members: Members) -> Snapshot {
        let items: Arc<[SnapshotItem]> = state_machine.to_items().into();
        let checksum = checksum(&items);
        Snapshot {
            last,
            members,
            items,
            checksum,
        }
    }

    /// The items from `offset` on, until their size reaches `bytes`. It may exceed that by a part of the last item, so that a
    /// chunk with any space has at least one item.
    pub fn chunk(&self, offset: usize, bytes: usize) -> SnapshotChunk {
        let mut size = 0;
        let fits = self.items[offset..].iter().take_while(|item| {
            let has_room = size < bytes;
            size += item.size();
            has_room
        });
        SnapshotChunk {
            last: self.last,
            members: self.members,
            total: self.items.len(),
            checksum: self.checksum,
            offset,
            items: fits.copied().collect(),
        }
    }
}

impl SnapshotReceiver {
    /// Receiver for the snapshot that a chunk belongs to.
    pub fn new(chunk: &SnapshotChunk) -> SnapshotReceiver {
        SnapshotReceiver {
            last: chunk.last,
            checksum: chunk.checksum,
            items: Vec::new(),
        }
    }

    /// Number of items that it has of the snapshot up to `last`.
    pub(super) fn received(&self, last: Position) -> usize {
        if self.last == last {
            self.items.len()
        } else {
            0
        }
    }

    /// Whether a chunk belongs to the snapshot that is being received.
    pub fn expects(&self, chunk: &SnapshotChunk) -> bool {
        (self.last, self.checksum) == (chunk.last, chunk.checksum)
    }

    /// Adds a chunk if it is the next one. Returns the number of items received.
    pub fn receive(&mut self, chunk: &SnapshotChunk) -> usize {
        if chunk.offset == self.items.len() {
            self.items.extend_from_slice(&chunk.items);
        }
        self.items.len()
    }

    /// The complete snapshot; none if its checksum is wrong.
    pub fn finish(self, members: Members) -> Option<Snapshot> {
        let items: Arc<[SnapshotItem]> = self.items.into();
        (checksum(&items) == self.checksum).then_some(Snapshot {
            last: self.last,
            members,
            items,
            checksum: self.checksum,
        })
    }
}

/// Checksum of items: FNV-1a (Fowler, Noll and Vo) over whole numbers instead of bytes, the same on every machine.
fn checksum(items: &[SnapshotItem]) -> u64 {
    let mut hasher = Fnv(0xCBF2_9CE4_8422_2325);
    items.hash(&mut hasher);
    hasher.finish()
}

struct Fnv(u64);

impl Hasher for Fnv {
    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.write_u64((*byte).into());
        }
    }

    fn write_u16(&mut self, number: u16) {
        self.write(&number.to_le_bytes());
    }

    fn write_u32(&mut self, number: u32) {
        self.write_u64(number.into());
    }

    fn write_u64(&mut self, number: u64) {
        self.0 = (self.0 ^ number).wrapping_mul(0x0100_0000_01B3);
    }

    /// Variants of enums are hashed as `isize`.
    fn write_usize(&mut self, number: usize) {
        self.write_u64(number as u64);
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

impl Size for Snapshot {
    fn size(&self) -> usize {
        56 + self.items.iter().map(Size::size).sum::<usize>()
    }
}

impl Size for SnapshotChunk {
    fn size(&self) -> usize {
        72 + self.items.iter().map(Size::size).sum::<usize>()
    }
}

/// `snapshot at 7@2 of 12 items`.
impl fmt::Display for Snapshot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "snapshot at {} of {}",
            self.last,
            counted(self.items.len(), "item")
        )
    }
}

/// `snapshot at 7@2, 10 of 40 items from offset 20`.
impl fmt::Display for SnapshotChunk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let SnapshotChunk {
            last,
            offset,
            total,
            items,
            ..
        } = self;
        let items = items.len();
        write!(
            f,
            "snapshot at {last}, {items} of {} from offset {offset}",
            counted(total, "item")
        )
    }
}
