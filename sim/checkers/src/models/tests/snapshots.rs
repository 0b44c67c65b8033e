//! Banks, long forks and echoes: checkers that need no order in time.

use proptest::prelude::*;

use super::{assert_shows, histories, names, seeded, sequence, subsets};
use crate::Outcome::{Ok, Unknown};
use crate::long_fork::Input::{Read, Write};
use crate::{Findings, Numbers, bank, echo, long_fork};

fn check_bank(reads: &[bank::Output], options: &bank::Options) -> Findings {
    let history = sequence(reads.iter().map(|it| (bank::Input::Read, Ok(it.clone()))));
    bank::check(&history, options, &Numbers)
}

/// The bank of a run.
fn overdrawn() -> bank::Options {
    bank::Options {
        total: Some(0),
        accounts: None,
        negative_balances: true,
        initial: Some(Vec::new()),
    }
}

fn transfers() -> impl Strategy<Value = bank::Input> {
    (0..4_u64, 0..4_u64, 1..4_i64).prop_map(|(from, to, amount)| bank::Input::Transfer {
        from,
        to,
        amount,
    })
}

/// Those of eight accounts that began at 0.
fn balances(transfers: impl Iterator<Item = bank::Input>) -> bank::Output {
    let mut all = [0; 8];
    for transfer in transfers {
        if let bank::Input::Transfer { from, to, amount } = transfer {
            all[from as usize] -= amount;
            all[to as usize] += amount;
        }
    }
    (0..).zip(all.map(Some)).collect()
}

/// Keys 0 to 2 are written. Bit `k` of each mask says whether a read sees key `k`.
fn check_forks(masks: &[u8], group_size: Option<usize>) -> Findings {
    let writes = (0..3).map(|key| (Write { key, value: 1 }, Unknown));
    let values = |mask: u8| (0..3).map(move |key| (key, (mask >> key & 1 == 1).then_some(1)));
    let reads = masks.iter().map(|&it| (Read, Ok(values(it).collect())));
    let options = long_fork::Options { group_size };
    long_fork::check(&sequence(writes.chain(reads)), &options, &Numbers)
}

proptest! {
    #![proptest_config(seeded())]

    #[test]
    fn bank_equals_brute_force_on_small_histories(
        reads in prop::collection::vec(([prop::option::weighted(0.9, -1..3_i64), prop::option::weighted(0.9, 0..3_i64)], 0..8_u64), 1..3),
        negative_balances: bool,
    ) {
        let reads: Vec<bank::Output> = reads.iter().map(|&([a, b], key)| vec![(0, a), (if key == 0 { 2 } else { 1 }, b)]).collect();
        let moved = if negative_balances { -9..=9 } else { 0..=2 };
        let states: Vec<bank::Output> = moved.map(|it| vec![(0, Some(2 - it)), (1, Some(it))]).collect();
        let options = bank::Options { total: Some(2), accounts: Some(vec![0, 1]), negative_balances, initial: None };
        prop_assert_eq!(check_bank(&reads, &options).anomalies.is_empty(), reads.iter().all(|it| states.contains(it)));
    }

    #[test]
    fn final_read_of_a_bank_equals_brute_force_on_small_histories(
        mut history in histories((transfers(), Just(vec![])), 12),
        (shown, place, shift) in (any::<u16>(), 0..14_u64, transfers()),
        is_shifted: bool,
    ) {
        let (invoked, returned) = (100 * place + 50, 100 * place + 260);
        let open = history.iter().filter(|it| !it.has_failed() && it.invoked < returned);
        let (due, open): (Vec<_>, Vec<_>) = open.partition(|it| it.returned < invoked);
        let after = |some: &[bank::Input]| balances(due.iter().map(|it| it.input).chain(some.iter().copied()));
        let open = Vec::from_iter(open.iter().map(|it| it.input));
        let chosen = (0..open.len()).filter(|it| shown >> it & 1 == 1).map(|it| open[it]);
        let found = after(&Vec::from_iter(chosen.chain(is_shifted.then_some(shift))));
        let is_explained = subsets(&open).any(|some| after(&some) == found);
        history.push(crate::Operation::new(99, bank::Input::FinalRead, Ok(found), invoked, returned));
        let findings = bank::check(&history, &overdrawn(), &Numbers);
        prop_assert_eq!((!findings.is_violated(), findings.unchecked.len()), (is_explained, 0));
    }

    #[test]
    fn long_fork_equals_brute_force_on_small_histories(masks in prop::collection::vec(0..8_u8, 1..6)) {
        let orders = [[1, 2], [1, 4], [2, 1], [2, 4], [4, 1], [4, 2]];
        let has_order = orders.iter().any(|[a, b]| masks.iter().all(|it| [0, *a, a | b, 7].contains(it)));
        prop_assert_eq!(check_forks(&masks, None).anomalies.is_empty(), has_order);
    }

    #[test]
    fn echo_equals_brute_force_on_small_histories(history in histories((0..2_u64, 0..2_u64), 4)) {
        let replies = history.iter().filter_map(|it| Some(*it.output()? == it.input));
        prop_assert_eq!(echo::check(&history, &Default::default(), &Numbers).is_valid(), replies.reduce(|a, b| a && b));
    }
}

#[test]
fn bank_takes_total_and_accounts_from_the_first_read() {
    let check = |second: [(u64, Option<i64>); 2]| {
        let reads = [vec![(0, Some(4)), (1, Some(6))], second.to_vec()];
        check_bank(&reads, &Default::default())
    };
    let huge = Some(i64::MAX);
    let total = check([(0, huge), (1, huge)]);
    assert_shows(&total, "wrong-total", &[0, 1], "to 18446744073709551614");
    for (second, name, words) in [
        ([(0, Some(11)), (1, Some(-1))], "negative-value", "read -1"),
        ([(0, Some(10)), (1, None)], "nil-balance", "account 1"),
        ([(0, Some(10)), (5, Some(0))], "unexpected-key", "account 5"),
    ] {
        assert_shows(&check(second), name, &[1], words);
    }
    assert_eq!(check_bank(&[], &Default::default()).is_valid(), None);
}

#[test]
fn bank_with_many_unknown_transfers_is_never_convicted_or_unknown() {
    for count in [30, 90, 3000] {
        let draw = |number: u64, salt: u64| netsplit::hash::mix(number << 8 | salt);
        let transfer = |it| {
            let (from, to, amount) = (
                draw(it, 0) % 8,
                draw(it, 1) % 8,
                1 + (draw(it, 2) % 100) as i64,
            );
            bank::Input::Transfer { from, to, amount }
        };
        let found = balances((0..count).filter(|it| draw(*it, 3) % 2 == 0).map(transfer));
        let calls = (0..count).map(|it| (transfer(it), Unknown));
        let history = sequence(calls.chain([(bank::Input::FinalRead, Ok(found))]));
        let findings = bank::check(&history, &overdrawn(), &Numbers);
        assert!(
            !findings.is_violated() && (findings.unknown.is_none() || findings.lacks_evidence),
            "{findings:?}"
        );
        assert!(count > 30 || findings.unchecked.is_empty());
    }
}

#[test]
fn bank_may_lack_a_transfer_in_any_read_but_a_final_one() {
    let check = |last| {
        let (from, to, amount) = (0, 1, 5);
        let found = || Ok(vec![(0, Some(7)), (1, Some(3))]);
        let transfer = (bank::Input::Transfer { from, to, amount }, Ok(vec![]));
        let history = sequence([(bank::Input::Read, found()), transfer, (last, found())]);
        bank::check(&history, &Default::default(), &Numbers)
    };
    let stale = check(bank::Input::Read);
    assert!(!stale.is_violated() && stale.allowed.len() == 1);
    let lost = check(bank::Input::FinalRead);
    assert_shows(
        &lost,
        "incomplete-final-read",
        &[2],
        "account 0 has 7 where they leave 2",
    );
}

#[test]
fn long_fork_shows_both_writes_and_both_reads() {
    let findings = check_forks(&[1, 7, 2], Some(3));
    assert_shows(&findings, "long-fork", &[0, 1, 3, 5], "#3 saw 0 without 1");
    assert_eq!(check_forks(&[1], Some(2)).is_valid(), None);
}

#[test]
fn long_fork_needs_one_write_for_each_value() {
    let write = (Write { key: 0, value: 1 }, Ok(vec![]));
    let read = (Read, Ok(vec![(0, Some(2))]));
    let check = |calls: Vec<_>| long_fork::check(&sequence(calls), &Default::default(), &Numbers);
    assert_shows(
        &check(vec![write.clone(), read.clone()]),
        "garbage-read",
        &[1],
        "read 2",
    );
    let twice = check(vec![write.clone(), write, read]);
    assert!(names(&twice).is_empty() && twice.unknown.is_some());
}

#[test]
fn echo_names_both_payloads() {
    let findings = echo::check(&sequence([(3, Ok(4))]), &Default::default(), &Numbers);
    assert_shows(&findings, "wrong-echo", &[0], "get 3 back, but it got 4");
}
