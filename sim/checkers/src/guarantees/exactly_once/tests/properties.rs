//! Random histories: those of the reference model are valid, and on mutated ones the checker agrees with a pairwise
//! definition of the rules.

use proptest::prelude::*;

use super::*;
use crate::append_log::reference_model::{mutate, mutations, planned_faults, planned_ops, run};

/// The values of a read, with their positions.
fn positions(read: &LogRead) -> impl Iterator<Item = (usize, Value)> {
    read.values.iter().copied().enumerate()
}

fn find(history: &LogHistory, read: &LogRead, value: Value) -> Option<LogAppend> {
    let mut appends = history.appends.iter();
    let found = appends.find(|append| append.value == value && append.key == read.key);
    found.copied()
}

fn returns_phantom_value(history: &LogHistory, read: &LogRead) -> bool {
    read.values.iter().any(|value| {
        let append = find(history, read, *value);
        append.is_none_or(|it| {
            it.outcome == AppendOutcome::Failed || it.invoked.order > read.returned.order
        })
    })
}

fn returns_duplicate(read: &LogRead) -> bool {
    positions(read).any(|one| positions(read).any(|other| one.0 < other.0 && one.1 == other.1))
}

fn disagree(one: &LogRead, other: &LogRead) -> bool {
    let both = || one.values.iter().zip(other.values.iter());
    (one.key, one.timeline) == (other.key, other.timeline)
        && both().any(|(here, there)| here != there)
}

fn is_out_of_order(history: &LogHistory, faults: &FaultLog, read: &LogRead) -> bool {
    let is_first = |(place, value): &(usize, Value)| {
        !read
            .values
            .iter()
            .take(*place)
            .any(|before| before == value)
    };
    let appends: Vec<LogAppend> = positions(read)
        .filter(is_first)
        .filter_map(|(_, value)| find(history, read, value))
        .collect();
    let is_late = |(place, one): (usize, &LogAppend)| {
        appends[place..].iter().any(|other| {
            one.client == other.client
                && other.invoked.order < one.invoked.order
                && faults
                    .incarnation(one.client, other.invoked.at, one.invoked.at)
                    .is_some()
        })
    };
    appends.iter().enumerate().any(is_late)
}

fn is_non_monotonic(faults: &FaultLog, before: &LogRead, read: &LogRead) -> bool {
    (before.client, before.key) == (read.client, read.key)
        && before.returned.order < read.invoked.order
        && faults
            .incarnation(read.client, before.invoked.at, read.returned.at)
            .is_some()
        && (read.timeline < before.timeline
            || read.timeline == before.timeline && read.values.len() < before.values.len())
}

fn swaps_values(old: &LogRead, new: &LogRead) -> bool {
    let kept = new
        .values
        .iter()
        .filter_map(|value| old.values.iter().position(|it| it == value));
    old.key == new.key && old.timeline < new.timeline && !kept.is_sorted()
}

proptest! {
    #![proptest_config(crate::test_util::seeded())]

    #[test]
    fn reference_model_satisfies_the_guarantee(ops in planned_ops(), planned in planned_faults()) {
        let (ops, faults) = run(&ops, &planned);
        prop_assert_eq!(check(&log_history(ops), &faults), Findings::default());
    }

    #[test]
    fn checker_agrees_with_the_pairwise_rules(ops in planned_ops(), planned in planned_faults(), mutations in mutations()) {
        let (mut ops, faults) = run(&ops, &planned);
        mutate(&mut ops, &mutations);
        let history = log_history(ops);
        let one = |rule: &dyn Fn(&LogRead) -> bool| history.reads.iter().any(rule);
        let two = |rule: &dyn Fn(&LogRead, &LogRead) -> bool| one(&|it| one(&|other| rule(it, other)));
        let said = violations(&history, &faults).map(|violations| !violations.is_empty());
        let expected = [
            one(&|read| returns_phantom_value(&history, read)),
            one(&returns_duplicate),
            two(&disagree),
            one(&|read| is_out_of_order(&history, &faults, read)),
            two(&|before, read| is_non_monotonic(&faults, before, read)),
        ];
        prop_assert_eq!(&said[..5], &expected);
        prop_assert!(!said[5] || two(&swaps_values));
    }
}
