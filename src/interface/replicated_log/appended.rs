//! Every entry that was ever seen in a log, by its term and index.
//!
//! Logs match if each index and term has one entry, and one term before it: the rest follows by induction (Raft paper, section 5.3).

use std::fmt::Display;

use crate::SortedMap;

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Appended<E>(SortedMap<u64, TermEntries<E>>);

/// Entries of one term. They have consecutive indexes, since one leader appends them.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct TermEntries<E> {
    first: u64,
    /// Term of the entry before `first`. It is unknown or this term itself if earlier entries were compacted before anyone saw them.
    term_before: Option<u64>,
    entries: Vec<E>,
}

impl<E> Default for Appended<E> {
    fn default() -> Appended<E> {
        Appended(SortedMap::new())
    }
}

impl<E: PartialEq + Display> Appended<E> {
    /// The entry with this index and term, and the term before it.
    pub(super) fn get(&self, index: u64, term: u64) -> Option<(&E, Option<u64>)> {
        let known = self.0.get(&term)?;
        let entry = known
            .entries
            .get(index.checked_sub(known.first)? as usize)?;
        Some((entry, known.term_before(index, term)))
    }

    /// Records an entry of a log.
    ///
    /// # Errors
    /// Describes what another log has in its place.
    #[inline]
    pub(super) fn record(
        &mut self,
        (index, term): (u64, u64),
        term_before: Option<u64>,
        entry: E,
    ) -> Result<(), String> {
        let starting_here = || TermEntries {
            first: index,
            term_before,
            entries: Vec::new(),
        };
        let known = self.0.entry(term).or_insert_with(starting_here);
        let expected = known.term_before(index, term);
        let follows_another = expected
            .zip(term_before)
            .is_some_and(|(one, other)| one != other);
        let Some(place) = index.checked_sub(known.first) else {
            return match known.term_before {
                Some(before) if before != term => Err(known.starts_elsewhere(term)),
                _ => Ok(()),
            };
        };
        match known.entries.get(place as usize) {
            Some(other) if follows_another || *other != entry => {
                Err(format!("in another log it is {other}{}", after(expected)))
            }
            Some(_) => Ok(()),
            None if follows_another => Err(known.starts_elsewhere(term)),
            None => {
                if place as usize > known.entries.len() {
                    *known = starting_here();
                }
                known.entries.push(entry);
                Ok(())
            }
        }
    }
}

impl<E> TermEntries<E> {
    #[inline]
    fn term_before(&self, index: u64, term: u64) -> Option<u64> {
        if index == self.first {
            self.term_before
        } else {
            Some(term)
        }
    }

    #[cold]
    fn starts_elsewhere(&self, term: u64) -> String {
        format!(
            "in another log the entries of term {term} start at index {}",
            self.first
        )
    }
}

/// `, after an entry of term 3`, if the term is known.
pub(super) fn after(term: Option<u64>) -> String {
    term.map_or_else(String::new, |term| {
        format!(", after an entry of term {term}")
    })
}
