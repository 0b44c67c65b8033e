//! Reuse of flush ids, without which a model that can flush again and again would have no end.
//!
//! A server that keeps an id, such as the highest confirmed one, must get higher ids afterwards. Ids are therefore taken from an
//! unusual range, in which the server's `Hash` shows them. Another number of that range only prevents the reuse.

use std::hash::{Hash, Hasher};

use netsplit::FlushId;

/// Id before the first flush. It fits into 32 bits.
pub(super) const INITIAL: FlushId = FlushId(0x5a3c_0000);

/// Whether a part of a state has the id of a flush up to `last`, or of the next one.
pub(super) fn are_kept(part: &impl Hash, last: FlushId) -> bool {
    let mut finder = Finder { last, found: false };
    part.hash(&mut finder);
    finder.found
}

struct Finder {
    last: FlushId,
    found: bool,
}

impl Hasher for Finder {
    fn write(&mut self, bytes: &[u8]) {
        let ids = INITIAL.0..=self.last.0.saturating_add(1);
        let mut words = bytes.as_chunks().0.iter();
        self.found |= words.any(|word| ids.contains(&u32::from_ne_bytes(*word).into()));
    }

    fn finish(&self) -> u64 {
        self.found.into()
    }
}
