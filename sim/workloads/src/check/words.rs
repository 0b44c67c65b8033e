//! Numbers for the keys and values of a file, and the way back.

use netsplit_checkers::Names;
use netsplit_checkers::text_register::Values;
use netsplit_histories::{Form, FormKind, RecordedHistory, RunOperation, short};

use super::render;
use super::table::Table;

/// The first number of the values that are no small natural numbers.
const INTERNED: u64 = 1 << 63;

/// The first number with more digits than a [`natural`] one.
const NATURALS: i64 = 10_i64.pow(18);

/// Numbers of values. A natural number, as nearly every value is, stands for itself.
#[derive(Default)]
pub(crate) struct Words {
    others: Values,
    /// The first remark about an operation, with its index.
    remark: Option<(usize, &'static str)>,
}

impl Words {
    /// The number of a value. Equal values have the same one.
    #[inline]
    pub(crate) fn number(&mut self, form: &Form<'_>) -> u64 {
        match form.kind {
            FormKind::Int(number @ 0..NATURALS) => number.cast_unsigned(),
            FormKind::Plain(text) => self.of_text(text),
            _ => self.of_text(&form.to_string()),
        }
    }

    /// The number of a key that is also used in maps. JSON has only strings for those, so `"3"` is `3`.
    pub(crate) fn key_number(&mut self, form: &Form<'_>) -> u64 {
        form.name()
            .and_then(natural)
            .unwrap_or_else(|| self.number(form))
    }

    /// The number of the value with this canonical text.
    #[inline]
    pub(crate) fn of_text(&mut self, text: &str) -> u64 {
        natural(text).unwrap_or_else(|| INTERNED + u64::from(self.others.number(text)))
    }

    /// The number of the value with this canonical text, if the history has it.
    pub(crate) fn known(&self, text: &str) -> Option<u64> {
        natural(text).or_else(|| Some(INTERNED + u64::from(self.others.known(text)?)))
    }

    /// Keeps a remark about a part of an operation that is not checked, unless there is one already.
    pub(crate) fn make_remark(&mut self, index: usize, text: &'static str) {
        self.remark.get_or_insert((index, text));
    }

    pub(crate) fn remark(&self) -> Option<(usize, &'static str)> {
        self.remark
    }

    pub(crate) fn text(&self, number: u64) -> String {
        match number.checked_sub(INTERNED) {
            Some(other) if other < self.others.len() as u64 => {
                short(self.others.text(other as u32))
            }
            _ => number.to_string(),
        }
    }
}

/// A natural number of up to 18 digits, without zeros in front.
#[inline]
fn natural(text: &str) -> Option<u64> {
    let digits = text.as_bytes();
    if matches!(digits, [] | [b'0', _, ..]) || digits.len() > 18 {
        return None;
    }
    let add = |number: u64, digit: &u8| {
        digit
            .is_ascii_digit()
            .then(|| number * 10 + u64::from(digit - b'0'))
    };
    digits.iter().try_fold(0, add)
}

/// The words of a file, and the places of its operations.
pub(crate) struct FileNames<'n> {
    pub(crate) words: &'n Words,
    pub(crate) table: &'n Table,
    pub(crate) recorded: &'n RecordedHistory<'n>,
    /// The operations, if they are those of a run.
    pub(crate) run: Option<&'n [RunOperation<'n>]>,
}

impl Names for FileNames<'_> {
    fn key(&self, key: u64) -> String {
        match self.run {
            Some(_) => format!("k{}", self.words.text(key)),
            None => self.words.text(key),
        }
    }

    fn value(&self, value: u64) -> String {
        self.words.text(value)
    }

    fn operation(&self, index: usize) -> String {
        if let Some(operation) = self.run.and_then(|run| run.get(index)) {
            return operation.id.to_string();
        }
        let row = self.table.rows.get(index);
        row.map_or_else(String::new, |row| render::place(self.recorded, row.invoked))
    }
}

/// A key as sentences name it. That of a run has a `k` before it, as in the trace.
pub(crate) fn key_name(key: &str, is_run: bool) -> String {
    format!("{}{}", if is_run { "k" } else { "" }, short(key))
}
