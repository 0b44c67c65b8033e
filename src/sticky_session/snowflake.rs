//! Unique ids in the format of Twitter's Snowflake: 42 bits of milliseconds, of which Twitter leaves the first unused, 10 of
//! a worker id, 12 of a sequence number.
//!
//! The source's generator trusts its clock and its worker id. It makes an id twice when the clock steps back, when the
//! process restarts within a millisecond, or when two machines have the same worker id. Here a generator holds a
//! [`WorkerIdLease`]: a worker id, and a range of *milliseconds* that no other process may use with it. Within the range it
//! counts upwards; the clock only lets it skip ahead. So uniqueness rests on no clock, and a restart, a step back and a
//! change of the worker id's holder are one case.

use std::fmt;

use netsplit::SortedMap;

/// Bits of the sequence number.
const SEQUENCE_BITS: u32 = 12;
/// Bits of the worker id.
const WORKER_ID_BITS: u32 = 10;
/// Number of ids that a worker can make in a millisecond.
pub const PER_MILLISECOND: u64 = 1 << SEQUENCE_BITS;
/// Number of worker ids.
pub const WORKER_IDS: u16 = 1 << WORKER_ID_BITS;
/// The first millisecond that does not fit: 139 years after the epoch.
pub const END: u64 = 1 << (64 - SEQUENCE_BITS - WORKER_ID_BITS);

/// A unique id, printed in decimal.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Id(pub u64);

impl Id {
    /// Packs an id from its parts.
    ///
    /// # Panics
    /// If one of them does not fit.
    pub fn new(millisecond: u64, worker_id: u16, sequence: u64) -> Id {
        assert!(millisecond < END, "{millisecond} ms fit into 42 bits");
        assert!(
            worker_id < WORKER_IDS,
            "worker id {worker_id} fits into 10 bits"
        );
        assert!(
            sequence < PER_MILLISECOND,
            "sequence number {sequence} fits into 12 bits"
        );
        let worker_id = u64::from(worker_id) << SEQUENCE_BITS;
        Id(millisecond << (SEQUENCE_BITS + WORKER_ID_BITS) | worker_id | sequence)
    }

    /// Milliseconds since the epoch of the ids.
    pub fn millisecond(self) -> u64 {
        self.0 >> (SEQUENCE_BITS + WORKER_ID_BITS)
    }

    /// Worker id of the generator.
    pub fn worker_id(self) -> u16 {
        (self.0 >> SEQUENCE_BITS) as u16 & (WORKER_IDS - 1)
    }

    /// Sequence number within the millisecond.
    pub fn sequence(self) -> u64 {
        self.0 & (PER_MILLISECOND - 1)
    }
}

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A worker id, with the milliseconds that its holder may use.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct WorkerIdLease {
    /// The worker id, below [`WORKER_IDS`].
    pub worker_id: u16,
    /// First millisecond.
    pub from: u64,
    /// First millisecond behind the lease.
    pub until: u64,
}

/// As in `3: 17..30017`.
impl fmt::Display for WorkerIdLease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}..{}", self.worker_id, self.from, self.until)
    }
}

/// Generator of ids under a lease.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Generator {
    lease: WorkerIdLease,
    /// Earliest millisecond of the next id, and its sequence number there.
    next: (u64, u64),
    /// `next` of the worker ids that it had before, since a late renewal can bring one back.
    earlier: SortedMap<u16, (u64, u64)>,
}

impl Generator {
    /// A generator that has made no id under this lease.
    pub fn new(lease: WorkerIdLease) -> Generator {
        Generator {
            lease,
            next: (lease.from, 0),
            earlier: SortedMap::new(),
        }
    }

    /// The lease.
    pub fn lease(&self) -> WorkerIdLease {
        self.lease
    }

    /// Earliest millisecond of the next id, and its sequence number there.
    pub(super) fn next(&self) -> (u64, u64) {
        self.next
    }

    /// Goes back to the first id of a millisecond, or of the lease. Only an injected bug does that.
    pub(super) fn rewind(&mut self, millisecond: u64) {
        self.next = self.next.min((millisecond.max(self.lease.from), 0));
    }

    /// The leased worker id.
    pub fn worker_id(&self) -> u16 {
        self.lease.worker_id
    }

    /// Takes a new lease, of the same worker id or another. No id is made twice either way.
    pub fn extend(&mut self, lease: WorkerIdLease) {
        if lease.worker_id != self.lease.worker_id {
            self.earlier.insert(self.lease.worker_id, self.next);
            self.next = self.earlier.remove(&lease.worker_id).unwrap_or_default();
            self.lease = lease;
        }
        self.lease = WorkerIdLease {
            until: self.lease.until.max(lease.until),
            ..lease
        };
        if self.next.0 < lease.from {
            self.next = (lease.from, 0);
        }
    }

    /// Makes the next id; none if the lease is used up. `clock` is the time in milliseconds since the epoch of the ids.
    ///
    /// If the clock is behind, frozen or past the end of the lease, ids differ from the time, but stay unique.
    #[inline]
    pub fn make(&mut self, clock: u64) -> Option<Id> {
        if self.next.0 < clock && clock < self.lease.until {
            self.next = (clock, 0);
        }
        let (millisecond, sequence) = self.next;
        if millisecond >= self.lease.until {
            return None;
        }
        self.next = match sequence + 1 {
            PER_MILLISECOND => (millisecond + 1, 0),
            sequence => (millisecond, sequence),
        };
        Some(Id::new(millisecond, self.lease.worker_id, sequence))
    }
}
