//! Whether all statements of an operation have run in its transaction, by what the server says with each response.
//!
//! A server may ignore `BEGIN`, and a statement may commit by itself. One without a response counts as held only if a transaction was open
//! before it, and if statements of its shape have always left that open.

use std::collections::BTreeMap;

use super::Refusal;

/// The shapes that a client remembers. A template makes few.
const MOST_SHAPES: usize = 256;

#[derive(Clone, Default)]
pub(super) struct Transaction {
    /// For each shape that has been answered, whether a transaction was open after it every time.
    shapes: BTreeMap<String, bool>,
    /// What the last response has said.
    is_open: bool,
    /// The shape of the statement that has no response yet.
    pending: Option<String>,
    /// Whether an answered statement of the operation may have taken effect for good.
    has_escaped: bool,
}

/// A statement without its numbers.
fn shape(statement: &str) -> String {
    statement.replace(|it: char| it.is_ascii_digit() || it == '-', "")
}

impl Transaction {
    /// Turns to a new operation.
    pub(super) fn begin(&mut self) {
        (self.is_open, self.pending, self.has_escaped) = (false, None, false);
    }

    /// Notes a statement of the operation itself.
    pub(super) fn send(&mut self, statement: &str) {
        self.pending = Some(shape(statement));
    }

    /// Takes the success of any statement.
    pub(super) fn succeed(&mut self, is_open: bool) {
        if let Some(shape) = self.pending.take() {
            self.has_escaped |= !(self.is_open && is_open);
            if self.is_open && (self.shapes.len() < MOST_SHAPES || self.shapes.contains_key(&shape))
            {
                *self.shapes.entry(shape).or_insert(true) &= is_open;
            }
        }
        self.is_open = is_open;
    }

    /// Takes the error of any statement.
    pub(super) fn fail(&mut self, refusal: &Refusal) {
        let is_held = refusal
            .is_in_transaction
            .map_or_else(|| self.holds_all(), |it| it && self.is_open);
        if let Some(shape) = self.pending.take() {
            // Of several statements in one line, the first may have been done.
            let is_undone = (refusal.is_definite || refusal.lacks_table) && !shape.contains(';');
            self.has_escaped |= !(is_held || is_undone);
        }
    }

    /// Whether nothing of the operation stays unless the transaction commits.
    pub(super) fn holds_all(&self) -> bool {
        let is_held = |shape| self.is_open && self.shapes.get(shape) == Some(&true);
        !self.has_escaped && self.pending.as_ref().is_none_or(is_held)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Begins an operation at a server that says this after `BEGIN`, and sends a statement.
    fn send(transaction: &mut Transaction, is_open: bool, statement: &str) {
        transaction.begin();
        transaction.succeed(is_open);
        assert!(transaction.holds_all());
        transaction.send(statement);
    }

    #[test]
    fn unanswered_statement_is_held_only_if_its_like_has_been() {
        for (before, after) in [(true, true), (true, false), (false, false), (false, true)] {
            let mut transaction = Transaction::default();
            send(&mut transaction, before, "insert 1");
            assert!(!transaction.holds_all());
            transaction.succeed(after);
            assert_eq!(transaction.holds_all(), before && after);
            send(&mut transaction, before, "insert -20");
            assert_eq!(transaction.holds_all(), before && after);
            send(&mut transaction, before, "commit; insert 3");
            assert!(!transaction.holds_all());
        }
    }

    #[test]
    fn error_outside_of_a_transaction_undoes_only_its_own_statement() {
        let is_held = |is_open, statements: &[&str], is_definite| {
            let mut transaction = Transaction::default();
            send(&mut transaction, is_open, statements[0]);
            for statement in &statements[1..] {
                transaction.succeed(is_open);
                transaction.send(statement);
            }
            transaction.fail(&Refusal {
                text: String::new(),
                is_definite,
                lacks_table: false,
                is_in_transaction: Some(is_open),
            });
            transaction.holds_all()
        };
        assert!(is_held(true, &["a", "b"], false) && is_held(false, &["a"], true));
        assert!(!is_held(false, &["a"], false) && !is_held(false, &["a", "b"], true));
        assert!(!is_held(false, &["a; b"], true));
    }
}
