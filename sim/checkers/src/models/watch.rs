//! Watches of one key, with the guarantees of etcd's API: events are ordered, unique and reliable, also after a watch resumes.
//!
//! As there, no time is promised: a watcher may be behind at the end. A change that it has passed over is a violation, and so is one that
//! it does not get when the history waits for it.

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
    /// The same when the watcher has had time to catch up.
    FinalWatch(Option<i64>),
}

/// Options of [`check`].
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Options {
    /// Whether each watch that waits for the last changes is a [`Input::FinalWatch`], also if the history has none.
    pub marks_final_watches: bool,
}

/// In a history without final watches, a watcher has waited if so many watches in a row, all after the last write, have brought nothing.
const IDLE_WATCHES: usize = 3;

/// What a process has seen.
#[derive(Default)]
struct Watcher {
    position: i64,
    /// Its last watches, as far as they have waited in vain for a change behind that position.
    idle: Vec<usize>,
}

/// Changes, each a revision and a value. A write has its own, if it has learnt the revision.
pub type Output = Vec<(i64, u64)>;

type History = [Operation<Input, Output>];

/// The value at each revision, and the first operation that shows it.
type Changes = BTreeMap<i64, (u64, usize)>;

/// Finds `inconsistent-revisions`, `duplicate`, `garbage-event`, `revision-order`, `nonmonotonic-watch`, `missed-change` and
/// `stalled-watch`.
pub fn check(history: &History, options: &Options, names: &dyn Names) -> Findings {
    let mut findings = Findings::default();
    let changes = changes(history, names, &mut findings);
    check_origins(history, names, &mut findings);
    check_real_time(history, names, &mut findings);
    let is_final = |it: &Operation<Input, Output>| matches!(it.input, Input::FinalWatch(_));
    let has_marks = options.marks_final_watches || history.iter().any(is_final);
    let (written, quiet_from) = (acknowledged(history), quiet_from(history));
    // The write with the highest revision of those that have returned before a position.
    let newest_before = |position| written[..written.partition_point(|it| it.0 < position)].last();
    let judge_wait = |watcher: &mut Watcher, findings: &mut Findings| {
        let idle = std::mem::take(&mut watcher.idle);
        if let Some(&last) = idle
            .last()
            .filter(|_| has_marks || idle.len() >= IDLE_WATCHES)
            && let Some(&(_, revision, write)) = newest_before(history[last].invoked)
            && (1..revision).contains(&watcher.position)
        {
            findings.report("stalled-watch", || {
                let (watch, writer) = (names.operation(last), names.operation(write));
                let watch = match has_marks {
                    true => format!("the final watch {watch}"),
                    false => format!("{watch}, the last of {} watches after all writes,", idle.len()),
                };
                let text = format!(
                    "after revision {}, expected {watch} to get the changes up to revision {revision}, which {writer} wrote, but it got none",
                    watcher.position
                );
                (text, vec![write, last])
            });
        }
    };
    let mut watchers = BTreeMap::<u32, Watcher>::new();
    for (index, watch, events) in done(history) {
        let (Input::Watch(after) | Input::FinalWatch(after)) = watch.input else {
            continue;
        };
        let watcher = watchers.entry(watch.process).or_default();
        if let Some(after) = after.filter(|it| *it != watcher.position) {
            judge_wait(watcher, &mut findings);
            watcher.position = after;
        }
        match events.is_empty() {
            true if is_final(watch) || !has_marks && watch.invoked > quiet_from => {
                watcher.idle.push(index)
            }
            true => {}
            false => watcher.idle.clear(),
        }
        for &(revision, _) in events {
            let last = std::mem::replace(&mut watcher.position, revision);
            if last > 0 {
                findings.judged += 1;
                check_step(&changes, (last, revision), index, names, &mut findings);
            }
        }
    }
    for watcher in watchers.values_mut() {
        judge_wait(watcher, &mut findings);
    }
    if let Some(&(_, newest, _)) = written.last().filter(|_| !has_marks && findings.holds()) {
        let behind = watchers
            .values()
            .filter(|it| (1..newest).contains(&it.position));
        let what = "watchers that are behind at the end, which only a watch with `:final? true` must not be";
        findings.allow(what, behind.count());
    }
    findings.or_unknown("no watcher has seen a change after another")
}

/// The acknowledged writes that have raised the highest revision: the return, the revision and the index of each, in ascending order.
fn acknowledged(history: &History) -> Vec<(u64, i64, usize)> {
    let writes = done(history).filter(|it| matches!(it.1.input, Input::Write(_)));
    let writes = writes.filter_map(|(index, it, own)| Some((it.returned, own.first()?.0, index)));
    let mut writes = Vec::from_iter(writes);
    writes.sort_unstable();
    writes.dedup_by(|next, kept| next.1 <= kept.1);
    writes
}

/// The position after which no write begins, and none is acknowledged.
fn quiet_from(history: &History) -> u64 {
    let writes = history
        .iter()
        .filter(|it| matches!(it.input, Input::Write(_)));
    let ends = writes.map(|it| it.output().map_or(it.invoked, |_| it.returned));
    ends.max().unwrap_or(0)
}

/// Checks that no change has a lower revision than one that was known before its write began.
fn check_real_time(history: &History, names: &dyn Names, findings: &mut Findings) {
    let mut first_writes = BTreeMap::new();
    for (index, operation) in history.iter().enumerate().filter(|it| !it.1.has_failed()) {
        if let Input::Write(value) = operation.input {
            first_writes.entry(value).or_insert(index);
        }
    }
    // For each revision: the operation that has shown it first, and a write that had begun when it was made.
    let mut revisions = BTreeMap::<i64, (usize, Option<usize>)>::new();
    for (index, operation, events) in done(history) {
        for (revision, value) in events {
            let (witness, write) = revisions.entry(*revision).or_insert((index, None));
            if operation.returned < history[*witness].returned {
                *witness = index;
            }
            *write = (*write).max(match operation.input {
                Input::Write(_) => Some(index),
                _ => first_writes.get(value).copied(),
            });
        }
    }
    let mut earliest = None::<(i64, usize)>;
    for (&revision, &(witness, write)) in revisions.iter().rev() {
        if let Some(((higher, known), write)) = earliest.zip(write)
            && history[known].returned < history[write].invoked
        {
            findings.report("revision-order", || {
                let (writer, other) = (names.operation(write), names.operation(known));
                let text = format!("expected {writer} to write above revision {higher}, which {other} had returned before, but its change has revision {revision}");
                (text, vec![known, write])
            });
        }
        if earliest.is_none_or(|it| history[witness].returned < history[it.1].returned) {
            earliest = Some((revision, witness));
        }
    }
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
