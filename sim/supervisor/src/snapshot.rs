//! A node at one moment, from which copies go on.

use std::marker::PhantomData;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::system::{self, Frozen, within};
use crate::{Directory, Guest};

/// All snapshots of a process take a quarter of the memory that it may use, and no more than this.
const MOST_BYTES: u64 = 8 << 30;

static ROOM: LazyLock<u64> = LazyLock::new(|| MOST_BYTES.min(system::memory_bytes() / 4));
static TAKEN: AtomicU64 = AtomicU64::new(0);

/// A directory and the guest in it if there is one, or all those that share a storage. A copy behaves as the original would have.
///
/// It is in memory and in stopped processes, which end with this value, with its thread, and with a process that is killed.
pub struct Snapshot {
    frozen: Frozen,
    bound_to_thread: PhantomData<*const ()>,
}

impl Snapshot {
    /// Whether the snapshots of this process leave memory for a further one.
    pub fn has_room() -> bool {
        TAKEN.load(Ordering::Relaxed) < *ROOM
    }

    /// Takes one, which changes nothing for the guest. None if there is no room, or if the guest cannot be copied at this moment.
    pub fn take(directory: &Directory, guest: Option<&Guest>) -> Option<Self> {
        Self::take_all(&[(directory, guest)])
    }

    /// The same for several nodes. Their [shared storage](Directory::share) is that of the first, and is copied once.
    pub fn take_all(nodes: &[(&Directory, Option<&Guest>)]) -> Option<Self> {
        Self::has_room().then_some(())?;
        let nodes = nodes
            .iter()
            .map(|(directory, guest)| (*directory, guest.map(|guest| &*guest.machine)));
        let nodes = Vec::from_iter(nodes);
        let frozen = within(|| Frozen::of_all(&nodes))?;
        TAKEN.fetch_add(frozen.bytes, Ordering::Relaxed);
        Some(Self {
            frozen,
            bound_to_thread: PhantomData,
        })
    }

    /// About how much memory it takes.
    pub fn bytes(&self) -> u64 {
        self.frozen.bytes
    }

    /// Makes a copy in a new directory. None if the machine fails.
    pub fn resume(&self) -> Option<(Directory, Option<Guest>)> {
        self.resume_all()?.pop()
    }

    /// The same for each of several nodes, in their order.
    pub fn resume_all(&self) -> Option<Vec<(Directory, Option<Guest>)>> {
        within(|| {
            let nodes = self.frozen.thaw_all()?.into_iter();
            let guest = |machine| Guest::of(Box::new(machine));
            Some(
                nodes
                    .map(|(directory, machine)| (directory, machine.map(guest)))
                    .collect(),
            )
        })
    }
}

impl Drop for Snapshot {
    fn drop(&mut self) {
        TAKEN.fetch_sub(self.frozen.bytes, Ordering::Relaxed);
    }
}
