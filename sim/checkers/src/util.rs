//! What the checkers of sets, counters, logs and queues share.

use rustc_hash::FxBuildHasher;

use crate::{Figure, Findings, Operation, Outcome};

/// A map for look-ups. Its order must not reach a result.
pub(crate) type Map<K, V> = hashbrown::HashMap<K, V, FxBuildHasher>;

/// The operations that were done, each with its index and its output.
pub(crate) fn done<I, O>(
    history: &[Operation<I, O>],
) -> impl DoubleEndedIterator<Item = (usize, &Operation<I, O>, &O)> {
    (history.iter().enumerate()).filter_map(|(index, it)| Some((index, it, it.output()?)))
}

/// `1 add`, `2 adds`.
pub(crate) fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

impl<I, O> Operation<I, O> {
    /// Whether it certainly had no effect.
    pub(crate) fn has_failed(&self) -> bool {
        matches!(self.outcome, Outcome::Failed)
    }
}

impl Findings {
    /// Adds a figure that is a count.
    pub(crate) fn count(&mut self, name: &'static str, count: usize) {
        let count = i64::try_from(count).unwrap_or(i64::MAX);
        self.figures.push((name, Figure::Number(count)));
    }
}
