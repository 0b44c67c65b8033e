//! Removal of faults, steps and single repetitions of them, guided by what the failing run tells.
//!
//! All scenarios here have an `id` in each table, so that what stays keeps its random draws.

use std::ops::Range;

use netsplit::{Span, Time};
use netsplit_testbed::run::Run;
use netsplit_testbed::run::tested::StruckRepetition;
use netsplit_testbed::scenario::document::Document;
use toml::{Table, Value};

use super::identities::tables_mut;
use super::steps::{SHORTEST, duration, range, two_digits};

/// Number of times that the faults of a run struck. Steps are no faults.
pub(super) fn struck(run: &Run) -> usize {
    let faults = run.tested.faults.iter().filter(|count| !count.is_step);
    faults.map(|count| count.strikes.len()).sum()
}

/// Time of the violation that is being shrunk.
pub(super) fn violated_at(run: &Run) -> Time {
    run.violations.first().map_or(run.ended, |found| found.at)
}

fn strikes_of(run: &Run, table: usize) -> &[StruckRepetition] {
    let count = run.tested.faults.get(table);
    count.map_or(&[], |count| &count.strikes)
}

/// The scenario without what the run shows to be needless: the time after the violation, and faults and steps that never struck,
/// affected nothing or began after it. The later candidates are more careful, since a checker may also look at those.
pub(super) fn without_needless(document: &Document, run: &Run) -> Vec<Document> {
    let violated = violated_at(run);
    let end = two_digits(violated.since(run.origin) + Span::millis(1)).max(SHORTEST);
    let end = duration(document).is_some_and(|it| end < it).then_some(end);
    let mut candidates = Vec::new();
    for (end, keeps_idle) in [(end, false), (end, true), (None, false), (None, true)] {
        let mut smaller = edited(document, |index, table| {
            let strikes = strikes_of(run, index).iter();
            let in_phase = strikes.filter(|it| end.is_none_or(|end| it.at < run.origin + end));
            let in_phase: Vec<_> = in_phase.collect();
            let mut kept = in_phase.clone();
            kept.retain(|it| it.at <= violated && (keeps_idle || !it.is_idle));
            if let Some((end, first)) = end.zip(strikes_of(run, index).first()) {
                start_before(table, run.origin, end, first);
            }
            if kept.len() < in_phase.len() || table.contains_key("only") {
                repeat_only(table, &kept);
            }
            !kept.is_empty()
        });
        if let Some(end) = end {
            smaller = ending(&smaller, end);
        }
        if !candidates.contains(&smaller) {
            candidates.push(smaller);
        }
    }
    candidates
}

/// The scenario with a shorter fault phase, and without the phases of load that would begin after it.
fn ending(document: &Document, end: Span) -> Document {
    let mut document = document.with(&["duration"], Some(end.to_string().into()));
    let is_due = |phase: &Table| range(phase, "at").is_none_or(|at| at.min < end);
    retain(&mut document, "load", |phase| is_due(phase));
    document
}

/// Replaces a range of starts that reaches beyond the end of the fault phase, which is invalid, by the start in the run.
fn start_before(table: &mut Table, origin: Time, end: Span, first: &StruckRepetition) {
    let is_planned = first.repetition == 1 && !table.contains_key("after");
    if is_planned && range(table, "at").is_some_and(|at| at.max >= end) {
        table.insert("at".into(), first.at.since(origin).to_string().into());
    }
}

/// Limits a fault or step to these repetitions.
fn repeat_only(table: &mut Table, kept: &[&StruckRepetition]) {
    let numbers: Vec<u32> = kept.iter().map(|it| it.repetition).collect();
    if numbers == [1] {
        table.retain(|key, _| key != "every" && key != "only");
    } else {
        table.insert("only".into(), numbers.into());
    }
}

/// Number of parts that can be removed one by one: each time that a fault or step struck, and each table that never did.
pub(super) fn removable(document: &Document, run: &Run) -> usize {
    let tables = 0..tables_mut(&mut document.clone()).len();
    tables.map(|it| strikes_of(run, it).len().max(1)).sum()
}

/// The scenario without some of its [`removable`] parts.
pub(super) fn without(document: &Document, run: &Run, parts: &Range<usize>) -> Document {
    let mut next = 0;
    edited(document, |index, table| {
        let (strikes, first) = (strikes_of(run, index), next);
        next += strikes.len().max(1);
        if strikes.is_empty() {
            return !parts.contains(&first);
        }
        let kept = (first..).zip(strikes).filter(|it| !parts.contains(&it.0));
        let kept: Vec<_> = kept.map(|(_, strike)| strike).collect();
        if kept.len() < strikes.len() {
            repeat_only(table, &kept);
        }
        !kept.is_empty()
    })
}

/// The scenario after `edit` has changed each fault and step, given its index, and has said whether it stays.
fn edited(document: &Document, mut edit: impl FnMut(usize, &mut Table) -> bool) -> Document {
    let (mut document, mut count) = (document.clone(), 0);
    for key in ["fault", "step"] {
        retain(&mut document, key, |table| {
            count += 1;
            edit(count - 1, table)
        });
    }
    document
}

/// Keeps some tables of an array, and removes the array with its last one.
fn retain(document: &mut Document, key: &str, mut stays: impl FnMut(&mut Table) -> bool) {
    if let Some(Value::Array(tables)) = document.0.get_mut(key) {
        tables.retain_mut(|table| table.as_table_mut().is_none_or(&mut stays));
        if tables.is_empty() {
            document.0.retain(|other, _| other != key);
        }
    }
}
