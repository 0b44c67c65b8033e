//! The configurations from which the search has found no order.

use std::hash::Hasher;

use hashbrown::HashTable;
use rustc_hash::FxHasher;

/// The set of lifted steps: a bit for each, with the required steps in words of their own.
pub(super) struct StepSet {
    words: Vec<u64>,
    required: u32,
    /// The number of words for required steps.
    required_words: u32,
    /// Before this word all bits are set.
    low: u32,
    /// From this word on no bit of a required step is set.
    high: u32,
}

impl StepSet {
    /// Creates an empty set for `len` steps, the first `required` of which are required.
    pub(super) fn new(required: usize, len: usize) -> StepSet {
        let required_words = required.div_ceil(64);
        StepSet {
            words: vec![0; required_words + (len - required).div_ceil(64)],
            required: required as u32,
            required_words: required_words as u32,
            low: 0,
            high: 0,
        }
    }

    fn place(&self, step: u32) -> (u32, u64) {
        let bit = match step.checked_sub(self.required) {
            None => step,
            Some(step) => self.required_words * 64 + step,
        };
        (bit / 64, 1 << (bit % 64))
    }

    pub(super) fn contains(&self, step: u32) -> bool {
        let (word, bit) = self.place(step);
        self.words[word as usize] & bit != 0
    }

    /// All required steps before this one are in the set.
    pub(super) fn first_missing(&self) -> u32 {
        self.low * 64
    }

    pub(super) fn insert(&mut self, step: u32) {
        let (word, bit) = self.place(step);
        self.words[word as usize] |= bit;
        if word < self.required_words {
            self.high = self.high.max(word + 1);
        }
        while self.low < self.required_words && self.words[self.low as usize] == u64::MAX {
            self.low += 1;
        }
    }

    pub(super) fn remove(&mut self, step: u32) {
        let (word, bit) = self.place(step);
        self.words[word as usize] &= !bit;
        self.low = self.low.min(word);
        while self.high > 0 && self.words[self.high as usize - 1] == 0 {
            self.high -= 1;
        }
    }

    /// Writes the set in few words: the range of words that are neither full nor empty, and their contents.
    ///
    /// Steps are numbered by invocation, so the range between `low` and `high` covers about the concurrent ones.
    fn write(&self, key: &mut Vec<u64>) {
        let (required, optional) = self.words.split_at(self.required_words as usize);
        let last = optional.iter().rposition(|&word| word != 0);
        key.push(u64::from(self.low) << 32 | u64::from(self.high));
        key.extend(&required[self.low as usize..self.high as usize]);
        key.extend(&optional[..last.map_or(0, |last| last + 1)]);
    }
}

/// The dead ends, each a set of steps and a state, compared in full.
///
/// The configurations on the path of the search need no entry: the set grows along the path, so none of them recurs.
#[derive(Default)]
pub(super) struct Memo {
    /// The start and the length of each entry among the words.
    entries: HashTable<(usize, u32)>,
    words: Vec<u64>,
}

impl Memo {
    /// Adds a configuration that is not yet in the memo.
    pub(super) fn insert(&mut self, set: &StepSet, state: u64) {
        let entry = self.append(set, state);
        let hash = |&entry: &(usize, u32)| hash_of(words_of(&self.words, entry));
        self.entries.insert_unique(hash(&entry), entry, hash);
    }

    pub(super) fn contains(&mut self, set: &StepSet, state: u64) -> bool {
        let entry = self.append(set, state);
        let key = words_of(&self.words, entry);
        let is_same = |&other: &(usize, u32)| words_of(&self.words, other) == key;
        let is_known = self.entries.find(hash_of(key), is_same).is_some();
        self.words.truncate(entry.0);
        is_known
    }

    /// Appends a configuration to the words, and returns its start and length.
    fn append(&mut self, set: &StepSet, state: u64) -> (usize, u32) {
        let start = self.words.len();
        self.words.push(state);
        set.write(&mut self.words);
        (start, (self.words.len() - start) as u32)
    }
}

fn words_of(words: &[u64], (start, len): (usize, u32)) -> &[u64] {
    &words[start..start + len as usize]
}

fn hash_of(words: &[u64]) -> u64 {
    let mut hasher = const { FxHasher::default() };
    for &word in words {
        hasher.write_u64(word);
    }
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::StepSet;

    /// A search that starts here passes over the steps that are done, however long the history is.
    #[test]
    fn first_missing_step_is_near() {
        let mut set = StepSet::new(1_000, 1_010);
        for step in (0..900).chain([950, 1_005]) {
            set.insert(step);
        }
        assert_eq!(set.first_missing(), 896);
        set.remove(70);
        assert_eq!(set.first_missing(), 64);
    }
}
