//! Log of a protocol in which one leader at a time appends entries.
//!
//! Logs with an entry of the same index and term are equal up to there (Raft paper, section 5.3). `raft` and
//! `sibling_quorum` keep their entries in an [`EntryLog`], under their own names for both numbers.

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use netsplit::Size;

/// Number of a term or an entry, from 1.
pub trait Ordinal: Copy + Ord + Default + fmt::Display {
    /// The number type of this number.
    fn new(number: u64) -> Self;
    /// The number.
    fn number(self) -> u64;
}

/// Implements successor, predecessor and text of number types.
#[macro_export]
macro_rules! ordinals {
    ($($type:ident),+) => { $(
        impl $type {
            /// The next number.
            #[inline]
            pub fn next(self) -> $type {
                $type(self.0 + 1)
            }

            /// The previous number; 0 for 0.
            #[inline]
            pub fn before(self) -> $type {
                $type(self.0.saturating_sub(1))
            }
        }

        impl $crate::entry_log::Ordinal for $type {
            #[inline]
            fn new(number: u64) -> $type {
                $type(number)
            }

            #[inline]
            fn number(self) -> u64 {
                self.0
            }
        }

        impl std::fmt::Display for $type {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                write!(f, "{}", self.0)
            }
        }
    )+ };
}
pub use crate::ordinals;

/// Index and term of an entry, which identify it.
pub trait LogPosition: Copy + Default {
    /// Number of a term.
    type Term: Ordinal;
    /// Number of an entry.
    type Index: Ordinal;
    /// The position with this term and index.
    fn new(term: Self::Term, index: Self::Index) -> Self;
    /// The entry's term.
    fn term(self) -> Self::Term;
    /// The entry's index.
    fn index(self) -> Self::Index;
}

/// Entry of a log.
pub trait LogEntry: Copy {
    /// Its position.
    type Position: LogPosition;
    /// The term of the leader that appended it.
    fn term(&self) -> Term<Self>;
}

pub(crate) type Term<E> = <<E as LogEntry>::Position as LogPosition>::Term;
pub(crate) type Index<E> = <<E as LogEntry>::Position as LogPosition>::Index;

/// Consecutive entries, shared by the messages and records that carry them. An empty list allocates nothing.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Entries<E>(Option<Arc<[E]>>);

impl<E> Default for Entries<E> {
    #[inline]
    fn default() -> Entries<E> {
        Entries(None)
    }
}

impl<E: Copy> From<&[E]> for Entries<E> {
    #[inline]
    fn from(entries: &[E]) -> Entries<E> {
        Entries((!entries.is_empty()).then(|| Arc::from(entries)))
    }
}

impl<E: Copy> From<Vec<E>> for Entries<E> {
    #[inline]
    fn from(entries: Vec<E>) -> Entries<E> {
        Entries::from(&entries[..])
    }
}

impl<E: Copy, const N: usize> From<[E; N]> for Entries<E> {
    #[inline]
    fn from(entries: [E; N]) -> Entries<E> {
        Entries((N > 0).then(|| Arc::new(entries) as Arc<[E]>))
    }
}

impl<E: Copy> FromIterator<E> for Entries<E> {
    #[inline]
    fn from_iter<I: IntoIterator<Item = E>>(entries: I) -> Entries<E> {
        Entries::from(entries.into_iter().collect::<Vec<E>>())
    }
}

impl<E> Deref for Entries<E> {
    type Target = [E];

    #[inline]
    fn deref(&self) -> &[E] {
        self.0.as_deref().unwrap_or_default()
    }
}

impl<E: Copy> Entries<E> {
    /// Entries without the first `known`. Shares the allocation if `known` is 0.
    pub fn skip_first(&self, known: usize) -> Entries<E> {
        match known {
            0 => self.clone(),
            known => Entries::from(&self[known..]),
        }
    }
}

impl<E: Size> Size for Entries<E> {
    fn size(&self) -> usize {
        self.iter().map(Size::size).sum()
    }
}

/// The entries, separated by `; `.
impl<E: fmt::Display> fmt::Display for Entries<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_empty() {
            return f.write_str("nothing");
        }
        for (place, entry) in self.iter().enumerate() {
            let separator = if place == 0 { "" } else { "; " };
            write!(f, "{separator}{entry}")?;
        }
        Ok(())
    }
}

/// Entries after a base, which is the last entry that was compacted away, or the zero position. Invariant: terms never decrease
/// from one entry to the next.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct EntryLog<E: LogEntry> {
    base: E::Position,
    entries: Vec<E>,
}

impl<E: LogEntry> Default for EntryLog<E> {
    #[inline]
    fn default() -> EntryLog<E> {
        EntryLog::starting_after(E::Position::default())
    }
}

/// Result of [`EntryLog::append`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Appended<I> {
    /// Number of given entries that the log had already.
    pub known: usize,
    /// Index of the first entry that was removed, since it conflicted with a given one.
    pub truncated: Option<I>,
}

impl<E: LogEntry> EntryLog<E> {
    /// Empty log with this base.
    pub fn starting_after(base: E::Position) -> EntryLog<E> {
        EntryLog {
            base,
            entries: Vec::new(),
        }
    }

    /// The last compacted entry, or the zero position. The log contains all entries after it.
    #[inline]
    pub fn base(&self) -> E::Position {
        self.base
    }

    /// Position of the last entry; the base if there are no entries after it.
    pub fn last(&self) -> E::Position {
        match self.entries.last() {
            Some(entry) => LogPosition::new(entry.term(), self.index(self.entries.len())),
            None => self.base,
        }
    }

    /// Index of the entry that has `offset - 1` entries between it and the base.
    #[inline]
    fn index(&self, offset: usize) -> Index<E> {
        Index::<E>::new(self.base.index().number() + offset as u64)
    }

    /// Distance of an index from the base; none before it.
    #[inline]
    fn offset(&self, index: Index<E>) -> Option<usize> {
        let offset = index.number().checked_sub(self.base.index().number())?;
        Some(offset as usize)
    }

    /// The entry at an index, if the log contains it.
    #[inline]
    pub fn get(&self, index: Index<E>) -> Option<&E> {
        self.entries.get(self.offset(index)?.checked_sub(1)?)
    }

    /// The entry at an index, for an injected bug to change.
    #[inline]
    pub fn get_mut(&mut self, index: Index<E>) -> Option<&mut E> {
        let place = self.offset(index)?.checked_sub(1)?;
        self.entries.get_mut(place)
    }

    /// Term of the entry at an index, from the base to the last entry; none outside.
    pub fn term_at(&self, index: Index<E>) -> Option<Term<E>> {
        if index == self.base.index() {
            Some(self.base.term())
        } else {
            self.get(index).map(LogEntry::term)
        }
    }

    /// Position of the entry at an index, from the base to the last entry; none outside.
    #[inline]
    pub fn position(&self, index: Index<E>) -> Option<E::Position> {
        Some(LogPosition::new(self.term_at(index)?, index))
    }

    /// Whether the log contains an entry with this index and term.
    #[inline]
    pub fn contains(&self, position: E::Position) -> bool {
        self.term_at(position.index()) == Some(position.term())
    }

    /// The entries from `first` on, at most `limit` of them.
    pub fn slice(&self, first: Index<E>, limit: usize) -> &[E] {
        let start = self.offset(first).unwrap_or(0).saturating_sub(1);
        let start = start.min(self.entries.len());
        let end = start.saturating_add(limit).min(self.entries.len());
        &self.entries[start..end]
    }

    /// Appends an entry, and returns its index.
    ///
    /// # Panics
    /// If an earlier entry has a later term.
    #[inline(always)]
    pub fn push(&mut self, entry: E) -> Index<E> {
        assert!(
            entry.term() >= self.last().term(),
            "terms never decrease along a log"
        );
        self.entries.push(entry);
        self.last().index()
    }

    /// Removes the last entry, for an injected bug.
    #[inline]
    pub fn pop(&mut self) -> Option<E> {
        self.entries.pop()
    }

    /// Appends a leader's entries after `prev`, which the log must contain, and removes conflicting ones.
    ///
    /// The log is truncated only at the first conflict, not where the given entries end. A delayed, shorter append must not remove
    /// entries that a later one has added.
    ///
    /// # Panics
    /// If `prev` is before the base or after the last entry, or if it would remove an entry up to `committed`.
    pub fn append(
        &mut self,
        prev: Index<E>,
        entries: &[E],
        committed: Index<E>,
    ) -> Appended<Index<E>> {
        let start = self.offset(prev);
        let start = start.filter(|start| *start <= self.entries.len());
        let start = start.expect("the log must contain `prev`");
        let known = self.entries[start..]
            .iter()
            .zip(entries)
            .take_while(|(mine, new)| mine.term() == new.term())
            .count();
        let keep = start + known;
        let conflicts = known < entries.len() && keep < self.entries.len();
        let truncated = conflicts.then(|| self.index(keep + 1));
        if let Some(first) = truncated {
            assert!(
                first > committed,
                "entry {first} is committed and must not be removed"
            );
            self.entries.truncate(keep);
        }
        self.entries.extend_from_slice(&entries[known..]);
        Appended { known, truncated }
    }

    /// Removes all entries after an index.
    #[inline]
    pub fn truncate_after(&mut self, last: Index<E>) {
        self.entries.truncate(self.offset(last).unwrap_or(0));
    }

    /// Makes an entry of the log the base, and removes it and all before it.
    #[inline]
    pub fn compact(&mut self, base: E::Position) {
        let removed = self.offset(base.index()).unwrap_or(0);
        self.entries.drain(..removed);
        self.base = base;
    }

    /// The last position with neither a later term nor a greater index than this one; the base if there is none. The log can
    /// match another log that ends at the given position up to there at most.
    pub fn last_at_most(&self, limit: E::Position) -> E::Position {
        let end = self.offset(limit.index()).unwrap_or(0);
        let entries = &self.entries[..end.min(self.entries.len())];
        let last = entries
            .iter()
            .rposition(|entry| entry.term() <= limit.term());
        let offset = last.map_or(0, |place| place + 1);
        self.position(self.index(offset)).unwrap_or(self.base)
    }
}
