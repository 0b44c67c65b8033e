//! Committed offsets, which Maelstrom does not check.
//!
//! A server may keep the highest commit or the last one, and another server may lag. The rules allow all of that: a listed offset must
//! have been committed, and it may be lower than what the same process committed or listed before only if a commit of the lower offset
//! can have come later. A listed 0 or -1 may also mean that nothing is committed, and a server may list the offset after the committed
//! one, at which a consumer goes on. Kafka does both.

use super::{History, Input, Output};
use crate::util::{Map, done};
use crate::{Findings, Names};

/// The commits of one offset that did not fail: the position of each invocation, and that of the latest response up to it.
type Commits = Vec<(u64, u64)>;

/// An offset that a process committed or listed.
#[derive(Clone, Copy)]
struct Known {
    offset: i64,
    /// Position before which it cannot have been committed.
    since: u64,
    /// Index of the operation.
    index: usize,
}

pub(super) fn check(history: &History, names: &dyn Names, findings: &mut Findings) {
    let commits = commits(history);
    let mut known = Map::<(u32, u64), Known>::default();
    for (index, operation, output) in done(history) {
        let (process, since) = (operation.process, operation.invoked);
        match (&operation.input, output) {
            (Input::Commit(offsets), _) => {
                for &(key, offset) in offsets {
                    known.insert(
                        (process, key),
                        Known {
                            offset,
                            since,
                            index,
                        },
                    );
                }
            }
            (Input::ListCommitted(keys), Output::Committed(offsets)) => {
                findings.judged += 1;
                let offsets: Map<u64, i64> = offsets.iter().copied().collect();
                for &key in keys {
                    let listed = offsets.get(&key).copied();
                    let begun =
                        listed.and_then(|it| begun(&commits, (key, it), operation.returned));
                    let found = || match listed {
                        Some(offset) => format!("it listed {offset}"),
                        None => "it listed none".to_owned(),
                    };
                    let subject = || (names.operation(index), names.key(key));
                    if begun.is_none() && listed.is_some_and(|it| !matches!(it, 0 | -1)) {
                        findings.report("uncommitted-offset", || {
                            let ((list, key), found) = (subject(), found());
                            let text = format!(
                                "expected {list} to list a committed offset of key {key}, but {found}, which nobody had committed"
                            );
                            (text, vec![index])
                        });
                    } else if let Some(&before) = known.get(&(process, key))
                        && listed.unwrap_or(0).max(0) < before.offset
                        && begun.is_none_or(|it| it.1 < before.since)
                    {
                        findings.report("nonmonotonic-commit", || {
                            let ((list, key), found) = (subject(), found());
                            let (offset, earlier) = (before.offset, names.operation(before.index));
                            let text = format!(
                                "expected {list} to list at least offset {offset} of key {key}, as in {earlier} of the same process, \
                                 but {found}"
                            );
                            (text, vec![before.index, index])
                        });
                    }
                    if let (Some(offset), Some((since, _))) = (listed, begun) {
                        known.insert(
                            (process, key),
                            Known {
                                offset,
                                since,
                                index,
                            },
                        );
                    }
                }
            }
            _ => {}
        }
    }
}

/// Of the commits that can explain a listed offset and began before `until`: the first invocation, and the latest response.
fn begun(
    commits: &Map<(u64, i64), Commits>,
    (key, listed): (u64, i64),
    until: u64,
) -> Option<(u64, u64)> {
    let of_offset = |offset| {
        let all = commits.get(&(key, offset))?;
        let begun = &all[..all.partition_point(|it| it.0 <= until)];
        Some((begun.first()?.0, begun.last()?.1))
    };
    let both = [listed, listed.saturating_sub(1)]
        .into_iter()
        .filter_map(of_offset);
    both.reduce(|one, other| (one.0.min(other.0), one.1.max(other.1)))
}

/// The commits, by key and offset.
fn commits(history: &History) -> Map<(u64, i64), Commits> {
    let mut commits = Map::<_, Commits>::default();
    for operation in history.iter().filter(|it| !it.has_failed()) {
        if let Input::Commit(offsets) = &operation.input {
            for &pair in offsets {
                let list = commits.entry(pair).or_default();
                let latest = list.last().map_or(0, |it| it.1).max(operation.returned);
                list.push((operation.invoked, latest));
            }
        }
    }
    commits
}
