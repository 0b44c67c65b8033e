//! Locks and watches.

use super::*;
use crate::{Numbers, lock, watch};

fn lock_calls() -> impl Strategy<Value = (lock::Input, lock::Output)> {
    let leases = prop::sample::select(vec![0, 200, 500]);
    prop_oneof![
        (leases, prop::option::weighted(0.9, 1..6_i64))
            .prop_map(|it| (lock::Input::Acquire(it.0), it.1)),
        (1..6_i64).prop_map(|token| (lock::Input::Write(token), None)),
        (1..6_i64).prop_map(|token| (lock::Input::Release(token), None)),
    ]
}

/// All orders of some operations that agree with real time.
fn orders<I, O>(left: &[&Operation<I, O>]) -> Vec<Vec<usize>> {
    let mut all = vec![Vec::new()];
    for _ in left {
        let longer = |order: &Vec<usize>| {
            let open = Vec::from_iter((0..left.len()).filter(|it| !order.contains(it)));
            let may_be_next = |next: &&usize| {
                open.iter()
                    .all(|it| left[*it].returned >= left[**next].invoked)
            };
            Vec::from_iter(
                open.iter()
                    .filter(may_be_next)
                    .map(|next| [&order[..], &[*next]].concat()),
            )
        };
        all = all.iter().flat_map(longer).collect();
    }
    all
}

/// Whether some order of the operations that have a token keeps a rule between each token and the next.
fn can_be_ordered(
    history: &[Operation<lock::Input, lock::Output>],
    token: fn(&Operation<lock::Input, lock::Output>) -> Option<i64>,
    rule: fn(&Option<i64>, &Option<i64>) -> bool,
) -> bool {
    let chosen = Vec::from_iter(history.iter().filter(|it| token(it).is_some()));
    let keeps = |order: &Vec<usize>| order.iter().map(|it| token(chosen[*it])).is_sorted_by(rule);
    orders(&chosen).iter().any(keeps)
}

fn granted(operation: &Operation<lock::Input, lock::Output>) -> Option<i64> {
    operation
        .output()
        .copied()?
        .filter(|_| matches!(operation.input, lock::Input::Acquire(_)))
}

fn written(operation: &Operation<lock::Input, lock::Output>) -> Option<i64> {
    match (operation.input, operation.output()) {
        (lock::Input::Write(token), Some(_)) => Some(token),
        _ => None,
    }
}

/// Whether a grant has ended while a lower one was certainly held.
fn has_two_holders(history: &[Operation<lock::Input, lock::Output>]) -> bool {
    let overlap = |holder: &Operation<_, _>, next: &Operation<_, _>| {
        let (lock::Input::Acquire(lease), Some(token)) = (holder.input, granted(holder)) else {
            return false;
        };
        let releases = |it: &Operation<_, _>| {
            it.input == lock::Input::Release(token)
                && !it.has_failed()
                && it.invoked < next.returned
        };
        granted(next) > Some(token)
            && next.returned < holder.invoked + lease * 9 / 10
            && !history.iter().any(releases)
    };
    history
        .iter()
        .any(|holder| history.iter().any(|next| overlap(holder, next)))
}

fn marked() -> watch::Options {
    watch::Options {
        marks_final_watches: true,
    }
}

fn watch_calls() -> impl Strategy<Value = (watch::Input, watch::Output)> {
    // Most changes have the value that belongs to their revision.
    let change = || {
        (1..5_i64, 0..16_u64).prop_map(|(revision, noise)| (revision, revision as u64 + noise / 15))
    };
    let run = (0..4_i64, 0..3_i64).prop_map(|(after, count)| {
        (
            after,
            Vec::from_iter((after + 1..=after + count).map(|it| (it, it as u64))),
        )
    });
    prop_oneof![
        4 => change().prop_map(|it| (watch::Input::Write(it.1), vec![it])),
        1 => run.prop_map(|it| (watch::Input::Watch(Some(it.0)), it.1)),
        1 => (0..5_i64).prop_map(|after| (watch::Input::FinalWatch(Some(after)), vec![])),
        1 => (0..4_i64, prop::collection::vec(change(), 0..3)).prop_map(|it| (watch::Input::Watch(Some(it.0)), it.1)),
    ]
}

/// Whether some sequence of changes explains a history: each watch has a part of it, each change a write and an instant, and a final watch
/// all that was acknowledged.
fn has_sequence(history: &[Operation<watch::Input, watch::Output>]) -> bool {
    let events = history
        .iter()
        .filter_map(Operation::output)
        .flatten()
        .copied();
    let explains = |sequence: Vec<(i64, u64)>| {
        let writes = |value| {
            history
                .iter()
                .filter(move |it| it.input == watch::Input::Write(value) && !it.has_failed())
        };
        let fits = |operation: &Operation<_, watch::Output>| {
            let Some(events) = operation.output() else {
                return true;
            };
            if let watch::Input::FinalWatch(Some(after @ 1..)) = operation.input {
                let earlier = history.iter().filter(|it| {
                    matches!(it.input, watch::Input::Write(_)) && it.returned < operation.invoked
                });
                return earlier
                    .filter_map(Operation::output)
                    .all(|own| own[0].0 <= after);
            }
            let from = match operation.input {
                watch::Input::Watch(Some(after @ 1..)) => after + 1,
                _ => events.first().map_or(0, |it| it.0),
            };
            let rest = Vec::from_iter(sequence.iter().copied().filter(|it| it.0 >= from));
            rest.starts_with(events)
                && events
                    .iter()
                    .all(|event| writes(event.1).any(|it| it.invoked < operation.returned))
        };
        let is_written = |change: &(i64, u64)| {
            sequence.iter().filter(|it| it.1 == change.1).count() <= writes(change.1).count()
        };
        // Each change is made as early as it can be.
        let mut now = 0;
        let is_in_time = |change: &(i64, u64)| {
            let showing = || {
                history
                    .iter()
                    .filter(|it| it.output().is_some_and(|it| it.contains(change)))
            };
            let own = showing().filter(|it| matches!(it.input, watch::Input::Write(_)));
            let begun = own
                .chain(writes(change.1).take(1))
                .map(|it| it.invoked)
                .max();
            let is_in_time = showing().all(|it| now <= it.returned);
            now = now.max(begun.unwrap_or(0));
            is_in_time
        };
        sequence.is_sorted_by(|a, b| a.0 < b.0)
            && sequence.iter().all(is_in_time)
            && sequence.iter().all(is_written)
            && history.iter().all(fits)
    };
    subsets(&Vec::from_iter(BTreeSet::from_iter(events))).any(explains)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2000, ..seeded() })]

    #[test]
    fn lock_equals_a_search_of_all_orders(mut history in histories(lock_calls(), 7)) {
        history.iter_mut().for_each(|it| it.times = Some((it.invoked, it.returned)));
        let found = names(&lock::check(&history, &Numbers));
        let tokens_rise = can_be_ordered(&history, granted, |a, b| a < b);
        prop_assert_eq!(found.contains("duplicate-token") || found.contains("token-order"), !tokens_rise);
        prop_assert_eq!(found.contains("stale-write"), !can_be_ordered(&history, written, |a, b| a <= b));
        prop_assert!(!tokens_rise || found.contains("two-holders") == has_two_holders(&history));
    }

    #[test]
    fn watch_equals_a_search_of_all_sequences(history in histories(watch_calls(), 7)) {
        prop_assert_eq!(!watch::check(&history, &marked(), &Numbers).is_violated(), has_sequence(&history));
    }
}

#[test]
fn paused_holder_must_be_fenced() {
    use lock::Input::{Acquire, Write};
    let calls = |last| {
        [
            (Acquire(0), Outcome::Ok(Some(1))),
            (Acquire(0), Outcome::Ok(Some(2))),
            (Write(2), Outcome::Ok(None)),
            (Write(1), last),
        ]
    };
    assert!(lock::check(&sequence(calls(Outcome::Failed)), &Numbers).holds());
    let findings = lock::check(&sequence(calls(Outcome::Ok(None))), &Numbers);
    assert_shows(
        &findings,
        "stale-write",
        &[2, 3],
        "#2 had written with the token 2",
    );
}

#[test]
fn watch_without_a_revision_follows_the_last_of_its_process() {
    let check = |last| {
        let writes = (1..4).map(|it| (watch::Input::Write(it), Outcome::Ok(vec![(it as i64, it)])));
        let watches = [1, last].map(|it| {
            (
                watch::Input::Watch(None),
                Outcome::Ok(vec![(it as i64, it)]),
            )
        });
        watch::check(&sequence(writes.chain(watches)), &marked(), &Numbers)
    };
    assert!(check(2).holds());
    assert_shows(
        &check(1),
        "nonmonotonic-watch",
        &[4],
        "but it saw revision 1",
    );
    assert_shows(&check(3), "missed-change", &[1, 4], "to see revision 2");
}

#[test]
fn watcher_may_lag_unless_the_history_waits_for_it() {
    use watch::Input::{FinalWatch, Watch, Write};
    let check = |last: &[(watch::Input, &[i64])]| {
        let changes =
            |all: &[i64]| Outcome::Ok(Vec::from_iter(all.iter().map(|it| (*it, *it as u64))));
        let first = [
            (Write(1), &[1][..]),
            (Write(2), &[2]),
            (Watch(None), &[1, 2]),
            (Write(3), &[3]),
        ];
        let calls = first.iter().chain(last).map(|it| (it.0, changes(it.1)));
        watch::check(&sequence(calls), &Default::default(), &Numbers)
    };
    let (idle, last) = ((Watch(Some(2)), &[][..]), (FinalWatch(Some(2)), &[][..]));
    for lags in [
        &[][..],
        &[idle, idle],
        &[idle, idle, idle, (Write(4), &[4])],
    ] {
        let findings = check(lags);
        assert!(
            findings.holds() && findings.allowed.len() == 1,
            "{findings:?}"
        );
    }
    assert!(check(&[idle, idle, idle, (Watch(Some(2)), &[3])]).holds());
    assert!(check(&[last, (FinalWatch(Some(2)), &[3])]).holds());
    assert_shows(
        &check(&[idle; 3]),
        "stalled-watch",
        &[3, 6],
        "up to revision 3",
    );
    assert_shows(
        &check(&[last]),
        "stalled-watch",
        &[3, 4],
        "the final watch #4",
    );
}
