//! An entry of the committed log.

use super::ReplicatedLog;
use crate::NodeId;

/// A committed entry, as the first server that committed it has shown it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub struct Committed<E> {
    /// Its index.
    pub index: u64,
    /// Its content.
    pub entry: E,
    /// Its own term, if entries have one.
    pub entry_term: Option<u64>,
    /// The first server that committed it.
    pub by: NodeId,
    /// The term of that server then. Leaders of all later terms have the entry.
    pub term: u64,
}

impl<E: PartialEq> Committed<E> {
    /// Whether a log has this entry, or a snapshot that covers it.
    #[inline]
    pub(super) fn is_in(&self, log: &impl ReplicatedLog<Entry = E>) -> bool {
        let terms = log.term_at(self.index).zip(self.entry_term);
        terms.is_none_or(|(one, other)| one == other)
            && (self.index < log.first_index()
                || log.entry(self.index).as_ref() == Some(&self.entry))
    }

    /// `entry 7 of term 2`.
    pub(super) fn name(&self) -> String {
        match self.entry_term {
            Some(term) => format!("entry {} of term {term}", self.index),
            None => format!("entry {}", self.index),
        }
    }
}
