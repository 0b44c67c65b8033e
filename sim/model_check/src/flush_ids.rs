//! Reuse of flush ids, without which a model that can flush again and again would have no end.
//!
//! A server that keeps an id, such as the highest confirmed one, must get higher ids afterwards. Ids are therefore taken from an
//! unusual range, in which the server's `Hash` shows them. Another number of that range only prevents the reuse.

use std::hash::{Hash, Hasher};
use std::ops::RangeInclusive;

use netsplit::FlushId;

/// Id before the first flush of the server with this index. It fits into 32 bits. Each server has its own range, so an id that one
/// of them keeps does not prevent the reuse by others.
pub(super) fn initial(place: usize) -> FlushId {
    FlushId((0x5a3c + place as u64) << 16)
}

/// Whether a part of a state has one of the `used` ids, or the next one.
pub(super) fn are_kept(part: &impl Hash, used: &RangeInclusive<FlushId>) -> bool {
    let ids = used.start().0..=used.end().0.saturating_add(1);
    let mut finder = Finder { ids, found: false };
    part.hash(&mut finder);
    finder.found
}

struct Finder {
    ids: RangeInclusive<u64>,
    found: bool,
}

impl Hasher for Finder {
    fn write(&mut self, bytes: &[u8]) {
        let mut words = bytes.as_chunks().0.iter();
        self.found |= words.any(|word| self.ids.contains(&u32::from_ne_bytes(*word).into()));
    }

    fn finish(&self) -> u64 {
        self.found.into()
    }
}
