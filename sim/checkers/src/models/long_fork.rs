//! Jepsen's long fork: two reads must not see two writes in opposite orders.
//!
//! Each key is written once, and a read takes a whole group of keys. The reads of a group are consistent if what they see forms a chain
//! of subsets. So it is enough to sort them by how much they see, and to compare neighbours.

use std::collections::{BTreeMap, BTreeSet};

use netsplit::sorted::SharedSort;

use crate::util::{Map, counted, done};
use crate::{Findings, Names, Operation};

/// An operation on keys that are written once.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Input {
    /// Writes one key.
    Write {
        /// The key.
        key: u64,
        /// Its value.
        value: u64,
    },
    /// Reads a group of keys.
    Read,
}

/// The keys of a read, each with its value or with `None` for nil. That of a write is ignored.
pub type Output = Vec<(u64, Option<u64>)>;

/// Options of [`check`].
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Options {
    /// The number of keys that every read must have. By default, reads of the same keys form a group, whatever its size.
    pub group_size: Option<usize>,
}

/// A read: the keys in which it saw a value, and its index.
type Read = (BTreeSet<u64>, usize);

/// Finds `long-fork` and `garbage-read`.
pub fn check(
    history: &[Operation<Input, Output>],
    options: &Options,
    names: &dyn Names,
) -> Findings {
    let mut findings = Findings::default();
    let mut writes = Map::default();
    for (index, operation) in history.iter().enumerate() {
        if let Input::Write { key, value } = operation.input
            && let Some((other, _)) = writes.insert(key, (index, value))
        {
            findings.unknown = Some(format!(
                "each key must be written once, but {} and {} both write {}",
                names.operation(other),
                names.operation(index),
                names.key(key)
            ));
            return findings;
        }
    }
    let mut groups = BTreeMap::<BTreeSet<u64>, Vec<Read>>::new();
    let (mut reads, mut early, mut late) = (0, 0, 0);
    for (index, _, values) in done(history).filter(|it| it.1.input == Input::Read) {
        let keys: BTreeSet<u64> = values.iter().map(|it| it.0).collect();
        if let Some(size) = options.group_size.filter(|&it| it != keys.len()) {
            findings.unknown.get_or_insert_with(|| {
                let (read, keys) = (names.operation(index), counted(keys.len(), "key"));
                format!("the group size is {size}, but {read} reads {keys}")
            });
        }
        let mut seen = BTreeSet::new();
        for (key, value) in values.iter().filter_map(|it| Some((it.0, it.1?))) {
            seen.insert(key);
            if writes.get(&key).is_none_or(|it| it.1 != value) {
                findings.report("garbage-read", || {
                    let text = format!(
                        "expected nil or a written value in key {}, but {} read {}, which nobody wrote",
                        names.key(key),
                        names.operation(index),
                        names.value(value)
                    );
                    (text, vec![index])
                });
            }
        }
        reads += 1;
        early += usize::from(seen.is_empty());
        late += usize::from(seen.len() == keys.len());
        groups.entry(keys).or_default().push((seen, index));
    }
    for (keys, group) in groups {
        findings.judged += count_judged(history, &writes, &keys, &group);
        report_forks(group, &writes, names, &mut findings);
    }
    findings.count("reads-count", reads);
    findings.count("early-read-count", early);
    findings.count("late-read-count", late);
    findings.or_unknown("no two reads of a group could have seen two writes")
}

/// The number of reads of a group that could have forked from its first. That takes two writes, each acknowledged or shown.
fn count_judged(
    history: &[Operation<Input, Output>],
    writes: &Map<u64, (usize, u64)>,
    keys: &BTreeSet<u64>,
    group: &[Read],
) -> u64 {
    let is_written = |key: &&u64| {
        let write = writes.get(*key).map(|it| &history[it.0]);
        write.is_some_and(|it| it.output().is_some()) || group.iter().any(|it| it.0.contains(*key))
    };
    match keys.iter().filter(is_written).count() {
        0 | 1 => 0,
        _ => group.len() as u64 - 1,
    }
}

fn report_forks(
    mut group: Vec<Read>,
    writes: &Map<u64, (usize, u64)>,
    names: &dyn Names,
    findings: &mut Findings,
) {
    group.shared_sort_by(|a, b| (a.0.len(), a).cmp(&(b.0.len(), b)));
    for ((a, first), (b, second)) in group.iter().zip(group.iter().skip(1)) {
        let (Some(x), Some(y)) = (a.difference(b).next(), b.difference(a).next()) else {
            continue;
        };
        findings.report("long-fork", || {
            let writers = [x, y].into_iter().filter_map(|it| Some(writes.get(it)?.0));
            let (x, y) = (names.key(*x), names.key(*y));
            let text = format!(
                "expected all reads to see the writes of keys {x} and {y} in one order, but {} saw {x} without {y}, \
                 and {} saw {y} without {x}",
                names.operation(*first),
                names.operation(*second)
            );
            (text, writers.chain([*first, *second]).collect())
        });
    }
}
