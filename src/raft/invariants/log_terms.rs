//! Terms of the entries of an observed log, compacted ones included.

use std::ops::Deref;

use netsplit_common::history_variable::HistoryVariable;

use super::super::log::{Position, Term};

/// The term of each entry of a log, from index 1 on.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct LogTerms {
    terms: Vec<Term>,
    /// Length of a prefix that has the terms of the committed log. Without it each snapshot and each restart would take time for all
    /// entries of the run.
    compared: HistoryVariable<usize>,
}

impl LogTerms {
    #[inline]
    pub(super) fn push(&mut self, term: Term) {
        self.terms.push(term);
    }

    #[inline]
    pub(super) fn truncate(&mut self, length: usize) {
        self.terms.truncate(length);
        self.compared.0 = self.compared.0.min(length);
    }

    /// Length of the longest prefix that has the terms of the committed log, which only grows.
    fn committed_prefix<C>(&mut self, committed: &[C], term_of: impl Fn(&C) -> Term) -> usize {
        let from = self.compared.0;
        let pairs = self.terms[from..].iter().zip(&committed[from..]);
        self.compared.0 += pairs
            .take_while(|(term, one)| **term == term_of(one))
            .count();
        self.compared.0
    }

    /// Replaces the log by the committed one up to `base`.
    pub(super) fn reset_to<C>(
        &mut self,
        base: Position,
        committed: &[C],
        term_of: impl Fn(&C) -> Term,
    ) {
        let length = base.index.0 as usize;
        let kept = self.committed_prefix(committed, &term_of).min(length);
        self.truncate(kept);
        let missing = &committed[kept..length.min(committed.len())];
        self.terms.extend(missing.iter().map(term_of));
        // A leader may commit and compact an entry in one step, before it is recorded as committed.
        self.terms.resize(length, base.term);
    }
}

impl Deref for LogTerms {
    type Target = [Term];

    #[inline]
    fn deref(&self) -> &[Term] {
        &self.terms
    }
}

/// Whether a log with these terms contains an entry.
pub(super) fn has_entry(log: &[Term], entry: Position) -> bool {
    let place = (entry.index.0 as usize).checked_sub(1);
    place.is_none_or(|place| log.get(place) == Some(&entry.term))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::super::log::Index;
    use super::*;

    proptest! {
        #[test]
        fn log_terms_equal_a_list_that_is_built_anew(steps in prop::collection::vec((0..5, 1..3_u64, 0..8_usize), 0..60)) {
            let (mut log, mut simple, mut committed) = (LogTerms::default(), Vec::new(), Vec::new());
            for (step, term, length) in steps {
                let term = Term(term);
                let terms = committed.iter().copied();
                match step {
                    0 => {
                        log.push(term);
                        simple.push(term);
                    }
                    1 => {
                        log.truncate(length);
                        simple.truncate(length);
                    }
                    2 => {
                        log.reset_to(Position { term, index: Index(length as u64) }, &committed, |term| *term);
                        simple = terms.chain(std::iter::repeat(term)).take(length).collect();
                    }
                    3 => {
                        let equal = terms.zip(&simple).take_while(|(one, other)| one == *other);
                        prop_assert_eq!(log.committed_prefix(&committed, |term| *term), equal.count());
                    }
                    _ => committed.push(term),
                }
                prop_assert_eq!(&*log, &simple[..]);
            }
        }
    }
}
