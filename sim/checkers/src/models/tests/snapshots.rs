//! Banks, long forks and echoes: checkers that need no order in time.

use proptest::prelude::*;

use super::{assert_shows, histories, names, seeded, sequence};
use crate::Outcome::{Ok, Unknown};
use crate::long_fork::Input::{Read, Write};
use crate::{Findings, Numbers, bank, echo, long_fork};

fn check_bank(reads: &[bank::Output], options: &bank::Options) -> Findings {
    let history = sequence(reads.iter().map(|it| (bank::Input::Read, Ok(it.clone()))));
    bank::check(&history, options, &Numbers)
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
        let options = bank::Options { total: Some(2), accounts: Some(vec![0, 1]), negative_balances };
        prop_assert_eq!(check_bank(&reads, &options).anomalies.is_empty(), reads.iter().all(|it| states.contains(it)));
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
