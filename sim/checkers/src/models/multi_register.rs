//! Registers that transactions read and write, as Knossos models them: the transactions are linearizable.
//!
//! Values may repeat. Registers that no transaction connects are searched apart, since linearizability is local (Herlihy and Wing, 1990).

use std::collections::BTreeMap;

use netsplit::sorted::SharedSort;

use crate::linearization::multi_key::{self, Call, Effect, Verdict};
use crate::util::{Map, done};
use crate::{AcknowledgedWrites, Findings, Names, Operation};

/// A step of a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Step {
    /// Reads a register.
    Read {
        /// The register.
        key: u64,
        /// What was read; `None` for nil. It is ignored in an input.
        value: Option<u64>,
    },
    /// Writes a register.
    Write {
        /// The register.
        key: u64,
        /// Its new value.
        value: u64,
    },
}

/// The steps that were asked for.
pub type Input = Vec<Step>;

/// All steps again, with the values that were read.
pub type Output = Vec<Step>;

/// Options of [`check`]. The default is the rule of Knossos.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Options {
    /// The value of every register at first; `None` for nil.
    pub initial: Option<u64>,
    /// The registers that begin with another value than `initial`.
    pub initial_by_key: BTreeMap<u64, Option<u64>>,
    /// Whether a read of nil says that the register was nil. For Knossos it says nothing.
    pub strict: bool,
    /// Steps of the search, beyond a few for each operation, after which the result is unknown.
    pub budget: u64,
}

impl Default for Options {
    fn default() -> Self {
        Options {
            initial: None,
            initial_by_key: BTreeMap::new(),
            strict: false,
            budget: multi_key::BUDGET,
        }
    }
}

impl Options {
    fn initial_of(&self, key: u64) -> Option<u64> {
        *self.initial_by_key.get(&key).unwrap_or(&self.initial)
    }
}

/// What a transaction needs of the registers before it, and what it leaves in them.
#[derive(Default)]
struct Transaction {
    index: usize,
    reads: BTreeMap<u64, Option<u64>>,
    writes: BTreeMap<u64, u64>,
}

struct Checker<'a> {
    history: &'a [Operation<Input, Output>],
    options: &'a Options,
    names: &'a dyn Names,
    budget: u64,
    acknowledged: AcknowledgedWrites,
    has_reads: bool,
    findings: Findings,
}

/// Finds `not-linearizable`.
pub fn check(
    history: &[Operation<Input, Output>],
    options: &Options,
    names: &dyn Names,
) -> Findings {
    let mut acknowledged = AcknowledgedWrites::default();
    for (index, operation, steps) in done(history) {
        for step in steps {
            if let Step::Write { key, .. } = step {
                acknowledged.add(*key, index, operation.invoked);
            }
        }
    }
    let mut checker = Checker {
        history,
        options,
        names,
        budget: options.budget,
        acknowledged,
        has_reads: false,
        findings: Findings::default(),
    };
    let transactions = (0..history.len())
        .filter(|&index| !history[index].has_failed())
        .map(|index| checker.transaction(index))
        .collect();
    let mut groups = connected(transactions);
    // A small group must not go unsearched because a large one has used up the budget.
    groups.shared_sort_by_key(Vec::len);
    for group in groups {
        checker.search(&group);
    }
    checker.findings.or_unread(checker.has_reads)
}

impl Checker<'_> {
    /// Sums a transaction up, and reports a read that contradicts an earlier step of it.
    fn transaction(&mut self, index: usize) -> Transaction {
        let (operation, names) = (&self.history[index], self.names);
        let mut transaction = Transaction {
            index,
            ..Transaction::default()
        };
        let mut is_judged = false;
        for &step in operation.output().unwrap_or(&operation.input) {
            match step {
                Step::Write { key, value } => {
                    transaction.writes.insert(key, value);
                }
                Step::Read { .. } if operation.output().is_none() => {}
                Step::Read { value: None, .. } if !self.options.strict => {}
                Step::Read { key, value } => {
                    self.has_reads = true;
                    let until = value.map_or(operation.returned, |_| u64::MAX);
                    is_judged |= value != self.options.initial_of(key)
                        || self.acknowledged.could_show(key, index, until);
                    let expected = match transaction.writes.get(&key) {
                        Some(&written) => Some(written),
                        None => *transaction.reads.entry(key).or_insert(value),
                    };
                    if expected != value {
                        self.findings.report("not-linearizable", || {
                            let text = format!(
                                "expected {} to read {}, as an earlier step of its own says, but it read {}",
                                names.operation(index),
                                assignment(key, expected, names),
                                assignment(key, value, names)
                            );
                            (text, vec![index])
                        });
                    }
                }
            }
        }
        self.findings.judged += u64::from(is_judged);
        transaction
    }

    fn search(&mut self, group: &[Transaction]) {
        let (mut keys, mut values) = (Numbering::default(), Numbering::default());
        // The search begins with the number 0 in every register.
        values.number(None);
        let mut pair = |key: u64, value| {
            let changed = (value != self.options.initial_of(key)).then_some(value);
            (keys.number(key) as usize, values.number(changed))
        };
        let calls: Vec<Call> = (group.iter())
            .map(|it| {
                let reads = it.reads.iter().map(|(&k, &v)| pair(k, v)).collect();
                let writes = it.writes.iter().map(|(&k, &v)| pair(k, Some(v))).collect();
                Call::new(it.index, &self.history[it.index], Effect { reads, writes })
            })
            .collect();
        match multi_key::search(&calls, keys.all.len(), &mut self.budget) {
            Verdict::Linearizable => {}
            Verdict::OutOfSteps => {
                self.findings.unknown = Some(multi_key::out_of_steps(self.options.budget));
            }
            Verdict::Stuck { index, state } => {
                let held = |key| {
                    let changed = values.all[state[keys.numbers[&key] as usize] as usize];
                    changed.unwrap_or(self.options.initial_of(key))
                };
                let stuck = &group[group.partition_point(|it| it.index < index)];
                let example = || explain(self.history, stuck, held, self.names);
                self.findings.report("not-linearizable", example);
            }
        }
    }
}

/// `held` gives the registers at the end of a longest order.
fn explain(
    history: &[Operation<Input, Output>],
    stuck: &Transaction,
    held: impl Fn(u64) -> Option<u64>,
    names: &dyn Names,
) -> (String, Vec<usize>) {
    let list = |value: &dyn Fn(u64) -> Option<u64>| {
        let parts = stuck.reads.keys().map(|&k| assignment(k, value(k), names));
        parts.collect::<Vec<_>>().join(" and ")
    };
    let text = format!(
        "expected {} to read what some order of the transactions before it leaves, such as {}, but it read {}, which none leaves",
        names.operation(stuck.index),
        list(&held),
        list(&|key| stuck.reads[&key])
    );
    let end = history[stuck.index].returned;
    let mut operations = vec![stuck.index];
    for (&key, &read) in stuck.reads.iter().filter(|it| held(*it.0) != *it.1).take(2) {
        for value in [read, held(key)].into_iter().flatten() {
            let mut writers = done(history).filter(|it| {
                it.1.invoked <= end
                    && it.0 != stuck.index
                    && it.2.contains(&Step::Write { key, value })
            });
            operations.extend(writers.next_back().map(|it| it.0));
        }
    }
    operations.sort_unstable();
    operations.dedup();
    (text, operations)
}

fn assignment(key: u64, value: Option<u64>, names: &dyn Names) -> String {
    let value = value.map_or("nil".to_owned(), |it| names.value(it));
    format!("{} = {value}", names.key(key))
}

/// Numbers things from 0, in the order in which they come.
#[derive(Default)]
struct Numbering<T> {
    numbers: Map<T, u32>,
    all: Vec<T>,
}

impl<T: Copy + Eq + std::hash::Hash> Numbering<T> {
    fn number(&mut self, thing: T) -> u32 {
        *self.numbers.entry(thing).or_insert_with(|| {
            self.all.push(thing);
            (self.all.len() - 1) as u32
        })
    }
}

/// Groups the transactions so that no two groups share a register. Each group keeps their order.
fn connected(transactions: Vec<Transaction>) -> Vec<Vec<Transaction>> {
    fn root(parents: &mut [usize], mut at: usize) -> usize {
        while parents[at] != at {
            parents[at] = parents[parents[at]];
            at = parents[at];
        }
        at
    }
    let mut parents: Vec<usize> = (0..transactions.len()).collect();
    let mut first_users = Map::default();
    for (at, transaction) in transactions.iter().enumerate() {
        for &key in transaction.reads.keys().chain(transaction.writes.keys()) {
            let first = *first_users.entry(key).or_insert(at);
            let (a, b) = (root(&mut parents, first), root(&mut parents, at));
            parents[a.max(b)] = a.min(b);
        }
    }
    let mut groups = BTreeMap::<usize, Vec<Transaction>>::new();
    for (at, transaction) in transactions.into_iter().enumerate() {
        let group = groups.entry(root(&mut parents, at)).or_default();
        group.push(transaction);
    }
    groups.into_values().collect()
}
