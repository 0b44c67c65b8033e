//! When a history is evidence that a system works.
//!
//! A system that refuses every write breaks no model, and neither does one that is never read. So a read counts as *judged* only if it
//! has a write to answer for: it shows one, or an acknowledged write of its object began before it ended. A history without a judged
//! operation is unknown.

use crate::Findings;
use crate::util::Map;

/// The acknowledged writes of a history, as far as they make a read count.
#[derive(Default, Debug)]
pub struct AcknowledgedWrites {
    /// For each object, the invocations and the indices of the two operations that wrote it first.
    earliest: Map<u64, [(u64, usize); 2]>,
}

const NO_WRITE: (u64, usize) = (u64::MAX, usize::MAX);

impl AcknowledgedWrites {
    /// Adds a write of an object by the operation with this index, which began at the position `invoked`.
    pub fn add(&mut self, object: u64, index: usize, invoked: u64) {
        let earliest = self.earliest.entry(object).or_insert([NO_WRITE; 2]);
        if !earliest.contains(&(invoked, index)) {
            earliest[1] = earliest[1].min((invoked, index));
            earliest.sort_unstable();
        }
    }

    /// Whether the operation with this index, which ended at the position `returned`, could have seen another one's write of an object.
    ///
    /// A read of an initial value that the user gave passes `u64::MAX`: it shows stored data, so a write at any time makes it count.
    pub fn could_show(&self, object: u64, index: usize, returned: u64) -> bool {
        let mut writes = self.earliest.get(&object).into_iter().flatten();
        writes.any(|it| *it != NO_WRITE && it.1 != index && it.0 <= returned)
    }
}

impl Findings {
    /// Makes the result unknown if no operation was judged. `lack` says what the history would need.
    #[must_use]
    pub fn or_unknown(mut self, lack: &str) -> Findings {
        if self.judged == 0 && self.unknown.is_none() {
            self.unknown = Some(format!("{lack}, so nothing was checked"));
            self.lacks_evidence = true;
        }
        self
    }

    /// [`or_unknown`](Self::or_unknown) for a model of reads and writes, whose history has completed reads or not.
    #[must_use]
    pub fn or_unread(self, has_reads: bool) -> Findings {
        self.or_unknown(match has_reads {
            true => "no read shows a write, and none could have seen an acknowledged one",
            false => "no read completed",
        })
    }
}
