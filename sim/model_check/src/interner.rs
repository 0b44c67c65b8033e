//! Interner for the parts of states: each different value is stored and hashed once, which reduces a state from 1,200
//! bytes to 240.

use std::fmt;
use std::hash::{BuildHasher, Hash, Hasher};
use std::ops::Deref;
use std::sync::{Arc, Mutex, PoisonError};

use foldhash::quality::FixedState;
use hashbrown::HashTable;

/// Immutable shared value with its digest.
///
/// A step changes one server and leaves the others as they are, so most parts of a state need not be copied or hashed
/// again.
pub(super) struct Interned<T> {
    digest: u64,
    value: Arc<T>,
}

/// Interner for the values of one type. Millions of states consist of some thousand different servers.
#[derive(Debug)]
pub(super) struct Interner<T> {
    /// Shards by bits of the digest, so that threads seldom wait for each other.
    shards: [Mutex<HashTable<Interned<T>>>; SHARDS],
}

pub(super) const SHARDS: usize = 64;

/// Shard of a digest, by six bits that a hash table does not use: it places an entry by the lowest bits, and compares the
/// highest seven before it reads the entry.
pub(super) fn shard(digest: u64) -> usize {
    (digest >> 51) as usize % SHARDS
}

impl<T: Hash + Eq> Interner<T> {
    pub(super) fn new() -> Interner<T> {
        Interner {
            shards: std::array::from_fn(|_| Mutex::new(HashTable::new())),
        }
    }

    /// Interns a value. Unequal values get different digests, even if their `Hash` leaves out a field.
    pub(super) fn intern(&self, value: T) -> Interned<T> {
        let mut digest = digest(&value);
        let shard = &self.shards[shard(digest)];
        let mut shard = shard.lock().unwrap_or_else(PoisonError::into_inner);
        while let Some(kept) = shard.find(digest, |kept| kept.digest == digest) {
            if *kept.value == value {
                return kept.clone();
            }
            digest = self::digest(&digest);
        }
        let kept = Interned {
            digest,
            value: Arc::new(value),
        };
        shard.insert_unique(digest, kept.clone(), |kept| kept.digest);
        kept
    }
}

impl<T> Interned<T> {
    pub(super) fn digest(&self) -> u64 {
        self.digest
    }
}

/// 64-bit fingerprint, equal in all processes on machines of one kind.
pub(super) fn digest(value: &impl Hash) -> u64 {
    FixedState::default().hash_one(value)
}

impl<T> Clone for Interned<T> {
    fn clone(&self) -> Interned<T> {
        Interned {
            digest: self.digest,
            value: Arc::clone(&self.value),
        }
    }
}

impl<T> Deref for Interned<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

impl<T: PartialEq> PartialEq for Interned<T> {
    fn eq(&self, other: &Interned<T>) -> bool {
        self.digest == other.digest
            && (Arc::ptr_eq(&self.value, &other.value) || self.value == other.value)
    }
}

impl<T: Eq> Eq for Interned<T> {}

impl<T> Hash for Interned<T> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        hasher.write_u64(self.digest);
    }
}

impl<T: fmt::Debug> fmt::Debug for Interned<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.value.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(PartialEq, Eq)]
    struct Unhashed(u8);

    impl Hash for Unhashed {
        fn hash<H: Hasher>(&self, _: &mut H) {}
    }

    #[test]
    fn digests_are_equal_only_for_equal_values() {
        let interner = Interner::new();
        let [a, b, c, again] = [1, 2, 3, 2].map(|it| interner.intern(Unhashed(it)).digest());
        assert!(a != b && b != c && a != c);
        assert_eq!(b, again);
    }
}
