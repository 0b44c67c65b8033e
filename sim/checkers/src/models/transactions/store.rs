//! The transactions of a history, in flat arrays.

use std::ops::Range;

use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;

use crate::Outcome;

/// Stands for no transaction, step, write or node.
pub(super) const NONE: u32 = u32::MAX;

/// Number of a key's newest lists with which a read is compared before it is stored as a new one.
const LISTS_TRIED: usize = 4;

/// A step of a transaction. The first number is its key.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Step<'a> {
    /// Appends an element to a list.
    Append(u64, u64),
    /// Reads a list. `None` is the empty list.
    ReadList(u64, Option<&'a [u64]>),
    /// Writes a register.
    Write(u64, u64),
    /// Reads a register. `None` is its state before any write.
    Read(u64, Option<u64>),
}

/// A transaction without its steps.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Transaction {
    /// Number by which findings refer to it, and [`Names::operation`](crate::Names::operation) is asked for it.
    pub index: usize,
    /// Whether it committed. Reads count only if it did.
    pub outcome: Outcome<()>,
    /// Number of its client, if the history has clients.
    pub process: Option<u32>,
    /// Positions of its invocation and response among those of all transactions, if the history has invocations.
    pub span: Option<(u64, u64)>,
    /// Whether it reads after all writes, when the replicas have had time to converge.
    pub is_final: bool,
}

impl Transaction {
    /// A transaction of which neither the client nor the time is known.
    pub fn new(index: usize, outcome: Outcome<()>) -> Transaction {
        Transaction {
            index,
            outcome,
            process: None,
            span: None,
            is_final: false,
        }
    }

    /// Gives it a client. A client's transactions are ordered by their invocations, or else as they were added.
    pub fn by(mut self, process: u32) -> Transaction {
        self.process = Some(process);
        self
    }

    /// Gives it a place in real time. `returned` counts only if it committed.
    pub fn between(mut self, invoked: u64, returned: u64) -> Transaction {
        self.span = Some((invoked, returned.max(invoked)));
        self
    }

    pub(super) fn is_ok(&self) -> bool {
        self.outcome == Outcome::Ok(())
    }

    pub(super) fn is_failed(&self) -> bool {
        self.outcome == Outcome::Failed
    }
}

/// A step as it is stored. Keys are numbered from 0 in the order of their appearance.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Stored {
    Append {
        key: u32,
        value: u64,
    },
    /// The read shows the first `len` elements of `list`.
    ReadList {
        key: u32,
        list: u32,
        len: u32,
    },
    Write {
        key: u32,
        value: u64,
    },
    Read {
        key: u32,
        value: u64,
    },
    ReadNil {
        key: u32,
    },
}

impl Stored {
    pub(super) fn key(self) -> u32 {
        match self {
            Stored::Append { key, .. }
            | Stored::ReadList { key, .. }
            | Stored::Write { key, .. }
            | Stored::Read { key, .. }
            | Stored::ReadNil { key } => key,
        }
    }

    /// What a register holds after the step.
    pub(super) fn value(self) -> Option<u64> {
        match self {
            Stored::Read { value, .. } => Some(value),
            other => other.written(),
        }
    }

    pub(super) fn written(self) -> Option<u64> {
        match self {
            Stored::Append { value, .. } | Stored::Write { value, .. } => Some(value),
            _ => None,
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Key {
    pub(super) name: u64,
    /// Its lists in [`Transactions::lists`]. There is at most one while each read is a prefix of the longest.
    pub(super) lists: Vec<u32>,
}

/// A history of transactions, which may be added in any order.
///
/// A step takes 16 bytes. Reads of a list share their elements, so their length costs nothing.
#[derive(Clone, Debug, Default)]
pub struct Transactions {
    pub(super) all: Vec<Transaction>,
    first_steps: Vec<u32>,
    pub(super) steps: Vec<Stored>,
    pub(super) keys: Vec<Key>,
    key_numbers: HashMap<u64, u32, FxBuildHasher>,
    pub(super) lists: Vec<Vec<u64>>,
    /// Number of transactions that have a span.
    timed: usize,
}

impl Transactions {
    /// Adds a transaction with its steps. More may follow through [`Transactions::push_step`].
    pub fn push<'a>(
        &mut self,
        transaction: Transaction,
        steps: impl IntoIterator<Item = Step<'a>>,
    ) {
        self.timed += usize::from(transaction.span.is_some());
        self.all.push(transaction);
        self.first_steps.push(self.steps.len() as u32);
        for step in steps {
            self.push_step(step);
        }
    }

    /// Adds a step to the transaction that was added last. A read is dropped unless that transaction committed.
    pub fn push_step(&mut self, step: Step<'_>) {
        let Some(is_ok) = self.all.last().map(Transaction::is_ok) else {
            return;
        };
        let stored = match step {
            Step::Append(key, value) => Stored::Append {
                key: self.number(key),
                value,
            },
            Step::Write(key, value) => Stored::Write {
                key: self.number(key),
                value,
            },
            Step::Read(..) | Step::ReadList(..) if !is_ok => return,
            Step::Read(key, Some(value)) => Stored::Read {
                key: self.number(key),
                value,
            },
            Step::Read(key, None) | Step::ReadList(key, None | Some([])) => Stored::ReadNil {
                key: self.number(key),
            },
            Step::ReadList(key, Some(elements)) => {
                let key = self.number(key);
                Stored::ReadList {
                    key,
                    list: self.share(key, elements),
                    len: elements.len() as u32,
                }
            }
        };
        self.steps.push(stored);
    }

    /// Number of transactions.
    pub fn len(&self) -> usize {
        self.all.len()
    }

    /// Whether there is no transaction.
    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    fn number(&mut self, name: u64) -> u32 {
        *self.key_numbers.entry(name).or_insert_with(|| {
            self.keys.push(Key {
                name,
                lists: Vec::new(),
            });
            self.keys.len() as u32 - 1
        })
    }

    /// Finds, extends or adds a list that begins with `elements`.
    fn share(&mut self, key: u32, elements: &[u64]) -> u32 {
        let known = &mut self.keys[key as usize].lists;
        for &number in known.iter().rev().take(LISTS_TRIED) {
            let list = &mut self.lists[number as usize];
            let common = list.len().min(elements.len());
            if list[..common] == elements[..common] {
                list.extend_from_slice(&elements[common..]);
                return number;
            }
        }
        known.push(self.lists.len() as u32);
        self.lists.push(elements.to_vec());
        self.lists.len() as u32 - 1
    }

    /// Whether every transaction has a span.
    pub(super) fn has_real_time(&self) -> bool {
        self.timed == self.all.len()
    }

    /// Whether no transaction has a span.
    pub(super) fn lacks_real_time(&self) -> bool {
        self.timed == 0
    }

    pub(super) fn get(&self, transaction: u32) -> &Transaction {
        &self.all[transaction as usize]
    }

    pub(super) fn step(&self, step: u32) -> Stored {
        self.steps[step as usize]
    }

    pub(super) fn numbers(&self) -> Range<u32> {
        0..self.all.len() as u32
    }

    pub(super) fn steps_of(&self, transaction: u32) -> Range<u32> {
        let end = self.first_steps.get(transaction as usize + 1);
        self.first_steps[transaction as usize]..end.map_or(self.steps.len() as u32, |it| *it)
    }

    /// The transaction that has this step.
    pub(super) fn owner(&self, step: u32) -> u32 {
        self.first_steps.partition_point(|first| *first <= step) as u32 - 1
    }

    /// What a read of a list shows.
    pub(super) fn elements(&self, step: u32) -> &[u64] {
        match self.step(step) {
            Stored::ReadList { list, len, .. } => &self.lists[list as usize][..len as usize],
            _ => &[],
        }
    }

    /// Calls `visit` for each transaction and each of its keys, with its steps on that key in their order.
    pub(super) fn for_each_access(&self, mut visit: impl FnMut(u32, u32, &[u32])) {
        let mut steps = Vec::new();
        for transaction in self.numbers() {
            steps.clear();
            steps.extend(self.steps_of(transaction));
            steps.sort_unstable_by_key(|step| (self.step(*step).key(), *step));
            for access in steps.chunk_by(|a, b| self.step(*a).key() == self.step(*b).key()) {
                visit(transaction, self.step(access[0]).key(), access);
            }
        }
    }
}
