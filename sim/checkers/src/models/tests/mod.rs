//! Each checker against a brute-force search on small histories, and a history for each anomaly.

mod coordination;
mod counters;
mod kafka;
mod linearizable;
mod sets;
mod snapshots;

use std::collections::BTreeSet;
use std::fmt::Debug;

use proptest::prelude::*;

use crate::test_util::seeded;
use crate::{Figure, Findings, Operation, Outcome};

fn outcome<O>(kind: u8, output: O) -> Outcome<O> {
    match kind {
        0 => Outcome::Failed,
        1 | 2 => Outcome::Unknown,
        _ => Outcome::Ok(output),
    }
}

/// Histories of fewer than `length` operations that overlap at random, each of a process of its own.
fn histories<I: Debug, O: Debug>(
    call: impl Strategy<Value = (I, O)>,
    length: usize,
) -> impl Strategy<Value = Vec<Operation<I, O>>> {
    prop::collection::vec((call, 0..8_u8, 0..4_u64), 0..length).prop_map(|calls| {
        let operations = (0..).zip(calls).map(|(at, ((input, output), kind, span))| {
            let returned = 100 * (at + span) + 1 + at * 7 % 16;
            Operation::new(at as u32, input, outcome(kind, output), 100 * at, returned)
        });
        operations.collect()
    })
}

/// A history in which one process does one operation after the other.
fn sequence<I, O>(calls: impl IntoIterator<Item = (I, Outcome<O>)>) -> Vec<Operation<I, O>> {
    let operations = (0..).zip(calls);
    let operations = operations.map(|(at, it)| Operation::new(0, it.0, it.1, 2 * at, 2 * at + 1));
    operations.collect()
}

/// All subsets of some items, each in their order.
fn subsets<T: Copy>(items: &[T]) -> impl Iterator<Item = Vec<T>> {
    (0..1_u32 << items.len()).map(|mask| {
        let chosen = (0..items.len()).filter(|it| mask >> it & 1 == 1);
        chosen.map(|it| items[it]).collect()
    })
}

fn names(findings: &Findings) -> BTreeSet<&'static str> {
    findings.anomalies.iter().map(|it| it.name).collect()
}

/// The names whose condition holds.
fn holding<const N: usize>(cases: [(&'static str, bool); N]) -> BTreeSet<&'static str> {
    cases.iter().filter(|it| it.1).map(|it| it.0).collect()
}

fn figure<'a>(findings: &'a Findings, name: &str) -> &'a Figure {
    &findings.figures.iter().find(|it| it.0 == name).unwrap().1
}

/// Asserts that there is an anomaly of this name, that these operations show it, and that its sentence has these words.
#[track_caller]
fn assert_shows(findings: &Findings, name: &str, operations: &[usize], words: &str) {
    let anomaly = findings.anomalies.iter().find(|it| it.name == name);
    let anomaly = anomaly.unwrap_or_else(|| panic!("no {name} in {findings:?}"));
    assert_eq!(anomaly.operations, operations, "{anomaly:?}");
    assert!(anomaly.evidence.text.contains(words), "{anomaly:?}");
}
