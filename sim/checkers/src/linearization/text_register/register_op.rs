//! Operations on a register, and the interned values that they refer to.

use std::hash::{Hash, Hasher};

use hashbrown::HashTable;
use rustc_hash::FxHasher;

/// Effect of an operation on its register, with the numbers of values.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Effect {
    /// Returned this value.
    Read(u32),
    /// Set this value.
    Write(u32),
    /// Found the first value, and set the second.
    CompareAndSet(u32, u32),
    /// Did not find this value. A register with appends has no such operation.
    Mismatch(u32),
    /// Appended this value to the present one.
    Append(u32),
}

/// An operation on a register.
#[derive(Clone, Copy, Debug)]
pub struct RegisterOp {
    /// What it did.
    pub effect: Effect,
    /// Its index among the operations of the file.
    pub operation: u32,
    /// Position of its invocation.
    pub invoked: u64,
    /// `u64::MAX` if the outcome is unknown: it may take effect at any later time, or never.
    pub returned: u64,
}

impl RegisterOp {
    /// The same operation with an unknown outcome; none for one that changes nothing.
    pub(super) fn open(self) -> Option<RegisterOp> {
        let is_read = matches!(self.effect, Effect::Read(_) | Effect::Mismatch(_));
        (!is_read).then_some(RegisterOp {
            returned: u64::MAX,
            ..self
        })
    }
}

/// Interned values of a register: each distinct text has a number.
#[derive(Clone, Default, Debug)]
pub struct Values {
    /// The texts of all values, one after another.
    texts: String,
    /// End offset of each text in `texts`.
    ends: Vec<usize>,
    /// The numbers, by the hashes of their texts. Each has its hash with it, so that the table grows without reading the texts.
    numbers: HashTable<(u32, u32)>,
}

impl Values {
    /// Number of a text, which is interned if it is new.
    pub fn number(&mut self, text: &str) -> u32 {
        if let Some(number) = self.known(text) {
            return number;
        }
        let number = self.ends.len() as u32;
        self.texts.push_str(text);
        self.ends.push(self.texts.len());
        let (hash, hash_in) = (hash_of(text), |&(_, hash): &(u32, u32)| widen(hash));
        self.numbers
            .insert_unique(widen(hash), (number, hash), hash_in);
        number
    }

    /// Whether no text is interned.
    pub fn is_empty(&self) -> bool {
        self.ends.is_empty()
    }

    /// Number of texts.
    pub fn len(&self) -> usize {
        self.ends.len()
    }

    /// Number of a text, if it is interned.
    pub fn known(&self, text: &str) -> Option<u32> {
        let hash = hash_of(text);
        let is_same = |&(number, its): &(u32, u32)| its == hash && self.text(number) == text;
        let found = self.numbers.find(widen(hash), is_same);
        found.map(|(number, _)| *number)
    }

    /// The text with this number.
    pub fn text(&self, number: u32) -> &str {
        let number = number as usize;
        let start = number.checked_sub(1).map_or(0, |before| self.ends[before]);
        &self.texts[start..self.ends[number]]
    }
}

/// The table reads the highest bits of a hash as well as the lowest.
fn widen(hash: u32) -> u64 {
    u64::from(hash) << 32 | u64::from(hash)
}

fn hash_of(text: &str) -> u32 {
    let mut hasher = const { FxHasher::default() };
    text.hash(&mut hasher);
    hasher.finish() as u32
}
