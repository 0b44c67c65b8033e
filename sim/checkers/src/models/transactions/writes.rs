//! The index from a value to the step that wrote it.

use std::ops::Range;

use super::store::{NONE, Transactions};

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Write {
    pub(super) value: u64,
    pub(super) transaction: u32,
    pub(super) step: u32,
    /// The step with the transaction's write to this key before this one, or [`NONE`].
    pub(super) previous: u32,
    /// The step with its last write to this key.
    pub(super) last: u32,
}

/// All writes, sorted by key and value. A write's number is its place in that order.
pub(super) struct Writes {
    all: Vec<Write>,
    starts: Vec<u32>,
    /// For each key, the first two writes of one value. Nothing can be inferred from such a key.
    repeats: Vec<Option<(u32, u32)>>,
}

impl Writes {
    pub(super) fn new(history: &Transactions) -> Writes {
        let mut starts = vec![0; history.keys.len() + 1];
        for step in history.steps.iter().filter(|it| it.written().is_some()) {
            starts[step.key() as usize + 1] += 1;
        }
        for key in 0..history.keys.len() {
            starts[key + 1] += starts[key];
        }
        let mut all = vec![Write::default(); starts[history.keys.len()] as usize];
        let mut free = starts.clone();
        for transaction in history.numbers() {
            for step in history.steps_of(transaction) {
                let stored = history.step(step);
                if let Some(value) = stored.written() {
                    let place = &mut free[stored.key() as usize];
                    all[*place as usize] = Write {
                        value,
                        transaction,
                        step,
                        previous: NONE,
                        last: step,
                    };
                    *place += 1;
                }
            }
        }
        let repeats = starts
            .windows(2)
            .map(|it| sort(&mut all[it[0] as usize..it[1] as usize]))
            .collect();
        Writes {
            all,
            starts,
            repeats,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.all.len()
    }

    pub(super) fn get(&self, write: u32) -> Write {
        self.all[write as usize]
    }

    pub(super) fn of_key(&self, key: u32) -> Range<u32> {
        self.starts[key as usize]..self.starts[key as usize + 1]
    }

    pub(super) fn find(&self, key: u32, value: u64) -> Option<u32> {
        let range = self.of_key(key);
        let writes = &self.all[range.start as usize..range.end as usize];
        let place = writes.binary_search_by_key(&value, |it| it.value).ok()?;
        Some(range.start + place as u32)
    }

    /// Whether each value is written to the key only once.
    pub(super) fn is_traceable(&self, key: u32) -> bool {
        self.repeats[key as usize].is_none()
    }

    /// Two steps that write one value to one key.
    pub(super) fn first_repeat(&self) -> Option<(u32, u32)> {
        self.repeats.iter().find_map(|it| *it)
    }

    /// Number of a key's state before any write. These follow the numbers of the writes.
    pub(super) fn initial(&self, key: u32) -> u32 {
        self.all.len() as u32 + key
    }

    /// Number of writes and initial states.
    pub(super) fn versions(&self) -> usize {
        self.all.len() + self.repeats.len()
    }
}

/// Links and sorts the writes of one key, which come in the order of their steps. Returns two steps that write the same value.
fn sort(writes: &mut [Write]) -> Option<(u32, u32)> {
    for own in writes.chunk_by_mut(|a, b| a.transaction == b.transaction) {
        let (mut previous, last) = (NONE, own[own.len() - 1].step);
        for write in own {
            (write.previous, write.last) = (previous, last);
            previous = write.step;
        }
    }
    writes.sort_unstable_by_key(|it| (it.value, it.step));
    writes
        .windows(2)
        .find(|it| it[0].value == it[1].value)
        .map(|it| (it[0].step, it[1].step))
}
