//! Watches of one key, with the guarantees of etcd's API: events are ordered, unique and reliable, also after a watch resumes.
//!
//! As there, no time is promised: a watcher may be behind at the end. A change that it has passed over is a violation.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::Excluded;

use crate::util::done;
use crate::{Findings, Names, Operation};

/// An operation on a watched key.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Input {
    /// Writes this value.
    Write(u64),
    /// Asks for the changes after this revision. With 0 it may begin anywhere, and with none it follows the last watch of its process.
    Watch(Option<i64>),
}

/// Changes, each a revision and a value. A write has its own, if it has learnt the revision.
pub type Output = Vec<(i64, u64)>;

type History = [Operation<Input, Output>];

/// The value at each revision, and the first operation that shows it.
type Changes = BTreeMap<i64, (u64, usize)>;

/// Finds `inconsistent-revisions`, `duplicate`, `garbage-event`, `nonmonotonic-watch` and `missed-change`.
pub fn check(history: &History, names: &dyn Names) -> Findings {
    let mut findings = Findings::default();
    let changes = changes(history, names, &mut findings);
    check_origins(history, names, &mut findings);
    let mut positions = BTreeMap::new();
    for (index, watch, events) in done(history) {
        let Input::Watch(after) = watch.input else {
            continue;
        };
        let position = positions.entry(watch.process).or_insert(0);
        *position = after.unwrap_or(*position);
        for &(revision, _) in events {
            let last = std::mem::replace(position, revision);
            if last > 0 {
                findings.judged += 1;
                check_step(&changes, (last, revision), index, names, &mut findings);
            }
        }
    }
    findings.or_unknown("no watcher has seen a change after another")
}

fn check_step(
    changes: &Changes,
    (last, next): (i64, i64),
    index: usize,
    names: &dyn Names,
    findings: &mut Findings,
) {
    let expected = || {
        format!(
            "after revision {last}, expected {} to see",
            names.operation(index)
        )
    };
    if next <= last {
        findings.report("nonmonotonic-watch", || {
            (
                format!("{} a later one, but it saw revision {next}", expected()),
                vec![index],
            )
        });
    } else if let Some((missed, &(value, witness))) =
        changes.range((Excluded(last), Excluded(next))).next()
    {
        findings.report("missed-change", || {
            let (value, other) = (names.value(value), names.operation(witness));
            let text = format!(
                "{} revision {missed}, where {other} has {value}, but it saw revision {next}",
                expected()
            );
            (text, Vec::from_iter(BTreeSet::from([witness, index])))
        });
    }
}

fn changes(history: &History, names: &dyn Names, findings: &mut Findings) -> Changes {
    let mut changes = Changes::new();
    for (index, _, events) in done(history) {
        for &(revision, value) in events {
            let (known, witness) = *changes.entry(revision).or_insert((value, index));
            if known != value {
                findings.report("inconsistent-revisions", || {
                    let [first, second] = [witness, index].map(|it| names.operation(it));
                    let [known, value] = [known, value].map(|it| names.value(it));
                    let text = format!("expected one change at revision {revision}, but {first} has {known} there and {second} has {value}");
                    (text, Vec::from_iter(BTreeSet::from([witness, index])))
                });
            }
        }
    }
    changes
}

/// Checks that a write stands behind each change.
fn check_origins(history: &History, names: &dyn Names, findings: &mut Findings) {
    // For each value: when the first write of it began, their number, and the revisions that have it.
    let mut values = BTreeMap::<u64, (u64, usize, BTreeSet<i64>)>::new();
    for operation in history.iter().filter(|it| !it.has_failed()) {
        if let Input::Write(value) = operation.input {
            values
                .entry(value)
                .or_insert((operation.invoked, 0, BTreeSet::new()))
                .1 += 1;
        }
    }
    for (index, operation, events) in done(history) {
        for &(revision, value) in events {
            let found = || {
                format!(
                    "{} has {} at revision {revision}",
                    names.operation(index),
                    names.value(value)
                )
            };
            let Some((_, writes, revisions)) = values
                .get_mut(&value)
                .filter(|it| it.0 <= operation.returned)
            else {
                findings.report("garbage-event", || {
                    let text = format!(
                        "expected only values of writes that had begun and have not failed, but {}",
                        found()
                    );
                    (text, vec![index])
                });
                continue;
            };
            if revisions.insert(revision) && revisions.len() > *writes {
                findings.report("duplicate", || {
                    let others = Vec::from_iter(revisions.iter().filter(|it| **it != revision));
                    let text = format!(
                        "expected one change for each write, but {}, and it is at {others:?} too",
                        found()
                    );
                    (text, vec![index])
                });
            }
        }
    }
}
