use proptest::collection::vec;
use proptest::prelude::*;

use super::{assert_shows, figure, histories, holding, names, seeded, sequence};
use crate::Outcome::{Failed, Ok, Unknown};
use crate::set_full::Input::{Add, FinalRead, Read};
use crate::total_queue::Input::{Dequeue, Drain, Enqueue};
use crate::{Figure, Findings, Numbers, Operation, set_full, total_queue, unique_ids};

type SetOperation = Operation<set_full::Input, set_full::Output>;

fn check_set(history: &[SetOperation], linearizable: bool, strict: bool) -> Findings {
    set_full::check(
        history,
        &set_full::Options {
            linearizable,
            strict,
            ..Default::default()
        },
        &Numbers,
    )
}

/// Tries every pair of an operation that shows an element and a later read.
fn set_anomalies(history: &[SetOperation], value: u64) -> [(&'static str, bool); 6] {
    let adds = || history.iter().filter(|it| it.input == Add(value));
    let reads =
        || (history.iter()).filter(|it| !matches!(it.input, Add(_)) && it.output().is_some());
    let times = |read: &SetOperation| {
        read.output()
            .unwrap()
            .iter()
            .filter(|&&it| it == value)
            .count()
    };
    let is_acknowledged = |at| adds().any(|it| it.output().is_some() && it.returned < at);
    let was_read = |at| reads().any(|it| times(it) > 0 && it.returned < at);
    let misses = |it: &SetOperation| {
        adds().next().is_some()
            && times(it) == 0
            && (is_acknowledged(it.invoked) || was_read(it.invoked))
    };
    let is_lost = reads().next_back().is_some_and(misses);
    let is_last_present = reads().next_back().is_some_and(|it| times(it) > 0);
    let is_possible = |at| adds().any(|it| it.outcome != Failed && it.invoked < at);
    let is_added = adds().next().is_some();
    let is_incomplete =
        |it: &SetOperation| it.input == FinalRead && times(it) == 0 && is_acknowledged(it.invoked);
    [
        ("lost", is_lost),
        ("unexpected", !is_added && was_read(u64::MAX)),
        ("stale", is_last_present && reads().any(misses)),
        ("incomplete-final-read", reads().any(is_incomplete)),
        (
            "duplicate-elements",
            is_added && reads().any(|it| times(it) > 1),
        ),
        (
            "impossible-element",
            is_added && reads().any(|it| times(it) > 0 && !is_possible(it.returned)),
        ),
    ]
}

/// Tries every way to give each acknowledged enqueue a dequeue of its own, or one of `spare` unknown ones.
fn can_match(enqueued: &[u64], dequeued: &[u64], spare: usize) -> bool {
    let Some((first, rest)) = enqueued.split_first() else {
        return true;
    };
    let without = |at: usize| [&dequeued[..at], &dequeued[at + 1..]].concat();
    (0..dequeued.len()).any(|at| dequeued[at] == *first && can_match(rest, &without(at), spare))
        || (spare > 0 && can_match(rest, dequeued, spare - 1))
}

proptest! {
    #![proptest_config(seeded())]

    #[test]
    fn set_full_equals_brute_force_on_small_histories(
        history in histories((prop_oneof![(0..3_u64).prop_map(Add), Just(Read), Just(FinalRead)], vec(0..3_u64, 0..4)), 10),
        linearizable: bool,
        strict: bool,
    ) {
        let findings = check_set(&history, linearizable, strict);
        let mut expected: std::collections::BTreeSet<_> = (0..3).flat_map(|it| holding(set_anomalies(&history, it))).collect();
        expected.retain(|&name| match name {
            "lost" | "unexpected" => true,
            "stale" => linearizable,
            _ => strict,
        });
        prop_assert_eq!(names(&findings), expected);
        let each = set_full::Options { lists_each: true, ..Default::default() };
        prop_assert_eq!(set_full::check(&history, &each, &Numbers).is_violated(), check_set(&history, true, true).is_violated());
    }

    #[test]
    fn total_queue_equals_brute_force_on_small_histories(
        history in histories((prop_oneof![4 => (0..3_u64).prop_map(Enqueue), 3 => Just(Dequeue), 1 => Just(Drain)], vec(0..3_u64, 0..2)), 9),
        at_most_once: bool,
    ) {
        let (mut enqueued, mut dequeued) = (Vec::new(), Vec::new());
        for operation in &history {
            match (operation.input, operation.output()) {
                (Enqueue(value), Some(_)) => enqueued.push(value),
                (_, Some(values)) => dequeued.extend(values),
                (_, None) => {}
            }
        }
        let unknown = |input| history.iter().filter(|it| it.input == input && it.outcome == Unknown).count();
        let is_short = !can_match(&enqueued, &dequeued, if at_most_once { unknown(Dequeue) } else { 0 });
        let empties = |it: &&crate::Operation<_, Vec<u64>>| it.input == Drain && it.output().is_some() || it.input == Dequeue && it.output().is_some_and(Vec::is_empty);
        let emptied = history.iter().filter(empties).map(|it| it.invoked).max();
        let last_enqueue = |value| history.iter().rfind(|it| it.input == Enqueue(value) && it.output().is_some()).map(|it| it.returned);
        enqueued.retain(|value| last_enqueue(*value) < emptied);
        let is_lost = !can_match(&enqueued, &dequeued, if at_most_once { unknown(Dequeue) } else { 0 });
        let expected = holding([
            ("lost", is_lost && unknown(Drain) == 0),
            ("unexpected", dequeued.iter().any(|&value| history.iter().all(|it| it.input != Enqueue(value)))),
        ]);
        let findings = total_queue::check(&history, &total_queue::Options { at_most_once }, &Numbers);
        prop_assert_eq!(names(&findings), expected);
        prop_assert!(!is_short || findings.is_valid() != Some(true));
    }
}

#[test]
fn set_full_convicts_a_loss_and_counts_a_stale_read() {
    let reads = [vec![], vec![7, 8], vec![7, 9]].map(|it| (Read, Ok(it)));
    let adds = [(Add(7), Ok(vec![])), (Add(8), Unknown), (Add(6), Failed)];
    let mut history = sequence(adds.into_iter().chain(reads));
    for it in &mut history {
        it.times = Some((it.invoked * 1_000_000, (it.invoked + 1) * 1_000_000));
    }
    let findings = check_set(&history, false, false);
    assert_eq!(names(&findings), ["lost", "unexpected"].into());
    assert_shows(
        &findings,
        "lost",
        &[4, 5],
        "#5 to have 8, which #4 had read",
    );
    assert_shows(&findings, "unexpected", &[5], "has 9");
    for name in [
        "stable-count",
        "lost-count",
        "stale-count",
        "never-read-count",
    ] {
        assert_eq!(figure(&findings, name), &Figure::Number(1), "{name}");
    }
    assert_eq!(
        figure(&findings, "stable-latencies"),
        &Figure::Quantiles([5; 5])
    );
    assert_shows(
        &check_set(&history, true, false),
        "stale",
        &[0, 3],
        "#3 to have 7",
    );
}

#[test]
fn strict_set_full_judges_every_read() {
    let reads = [vec![], vec![7, 7, 6]].map(|it| (FinalRead, Ok(it)));
    let history = sequence(
        [(Add(7), Ok(vec![])), (Add(6), Failed)]
            .into_iter()
            .chain(reads),
    );
    let findings = check_set(&history, false, false);
    assert_eq!(findings.is_valid(), Some(true));
    assert_eq!(figure(&findings, "duplicated-count"), &Figure::Number(1));
    let findings = check_set(&history, false, true);
    assert_shows(
        &findings,
        "incomplete-final-read",
        &[0, 2],
        "lacks 1 of them, such as 7",
    );
    assert_shows(&findings, "duplicate-elements", &[3], "2 times");
    assert_shows(&findings, "impossible-element", &[1, 3], "to lack 6");
}

#[test]
fn set_full_without_a_stable_element_is_unknown() {
    let history = sequence([(Read, Ok(vec![])), (Add(7), Ok(vec![]))]);
    assert_eq!(check_set(&history, true, true).is_valid(), None);
}

#[test]
fn set_lists_each_element_with_the_first_read_that_shows_it() {
    let adds = [1, 2, 3].map(|value| (Add(value), Ok(vec![])));
    let reads = [vec![3], vec![3, 3, 4, 5, 9], vec![1, 3]].map(|values| (Read, Ok(values)));
    let late = [(Add(4), Failed), (Add(5), Ok(vec![]))];
    let history = sequence(adds.into_iter().chain(reads).chain(late));
    let options = set_full::Options {
        lists_each: true,
        ..Default::default()
    };
    let findings = set_full::check(&history, &options, &Numbers);
    let listed = findings
        .anomalies
        .iter()
        .map(|found| format!("{} {:?}: {}", found.name, found.operations, found.evidence));
    assert_eq!(
        Vec::from_iter(listed),
        [
            "stale [0, 3]: 1 is stale: a read that was invoked after it was known does not return it",
            "lost [1, 3]: 2 is lost: the last read does not return it",
            "duplicate [4]: 3 was returned twice by one read",
            "unexpected [4]: 4 was read although its add failed",
            "unexpected [4]: 5 was read before its add was invoked",
            "unexpected [4]: 9 was read although no client added it",
        ]
    );
    assert_eq!(findings.judged, 4);
}

#[test]
fn replicas_must_agree_once_the_history_is_complete() {
    let check = |added, reads: &[(set_full::Input, &[u64])], is_prefix| {
        let reads = reads
            .iter()
            .map(|(read, values)| (*read, Ok(values.to_vec())));
        let history = sequence([(Add(7), added)].into_iter().chain(reads));
        let options = set_full::Options {
            replicas_agree: true,
            is_prefix,
            ..Default::default()
        };
        set_full::check(&history, &options, &Numbers)
    };
    let differing: [(_, &[u64]); 2] = [(FinalRead, &[]), (FinalRead, &[7])];
    assert_shows(
        &check(Unknown, &differing, false),
        "final-reads-differ",
        &[2, 1],
        "#2 has 7",
    );
    assert!(check(Unknown, &differing, true).holds());
    assert!(check(Ok(vec![]), &[(FinalRead, &[])], false).is_violated());
    assert!(!check(Ok(vec![]), &[(FinalRead, &[])], true).is_violated());
    assert_eq!(check(Ok(vec![]), &[(Read, &[])], false).is_valid(), None);
}

#[test]
fn unique_ids_convicts_each_repetition() {
    let check = |ids: &[u64], lists_each| {
        let history = sequence(ids.iter().map(|id| ((), Ok(*id))));
        unique_ids::check(&history, &unique_ids::Options { lists_each }, &Numbers)
    };
    assert_shows(
        &check(&[5, 6, 5, 6], false),
        "duplicate-id",
        &[0, 2],
        "#0 and #2 both got 5",
    );
    assert_eq!(
        check(&[5, 6, 5, 6], true).anomalies[1].evidence.text,
        "6 was issued twice"
    );
    assert!(check(&[5, 6], false).holds());
    assert_eq!(check(&[5], false).is_valid(), None);
}

#[test]
fn total_queue_convicts_losses_and_strangers_but_not_duplicates() {
    let check = |drained| {
        let enqueues = [(Enqueue(1), Ok(vec![])), (Enqueue(2), Unknown)];
        let history = sequence(enqueues.into_iter().chain([(Drain, drained)]));
        total_queue::check(&history, &Default::default(), &Numbers)
    };
    assert_shows(&check(Ok(vec![2])), "lost", &[0, 2], "came out 0 times");
    assert_shows(&check(Ok(vec![1, 3])), "unexpected", &[2], "returned 3");
    assert_eq!(check(Unknown).is_valid(), None);
    let findings = check(Ok(vec![2, 1, 1]));
    assert_eq!(findings.is_valid(), Some(true));
    for name in ["duplicated-count", "recovered-count"] {
        assert_eq!(figure(&findings, name), &Figure::Number(1), "{name}");
    }
}
