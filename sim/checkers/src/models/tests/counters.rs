use proptest::prelude::*;

use super::{assert_shows, histories, holding, names, seeded, sequence, subsets};
use crate::Outcome::{Failed, Ok, Unknown};
use crate::eventual_counter::Input::{Add, FinalRead, Read};
use crate::models::subset_sums::SubsetSums;
use crate::test_util::scaled;
use crate::{Numbers, counter, eventual_counter};

fn amount() -> impl Strategy<Value = i64> + Clone {
    prop_oneof![20 => -4..7_i64, 1 => Just(i64::MAX), 1 => Just(i64::MIN)]
}

fn sum(amounts: &[i64]) -> i128 {
    amounts.iter().map(|&it| i128::from(it)).sum()
}

proptest! {
    #![proptest_config(seeded())]

    #[test]
    fn counter_equals_brute_force_on_small_histories(
        history in histories((prop_oneof![amount().prop_map(counter::Input::Add), Just(counter::Input::Read)], amount()), 8),
    ) {
        let (mut reads, mut wrong) = (0, 0);
        for read in history.iter().filter(|it| it.input == counter::Input::Read) {
            let Some(&value) = read.output() else { continue };
            let (mut certain, mut possible) = (Vec::new(), Vec::new());
            for add in history.iter().filter(|it| it.outcome != Failed && it.invoked < read.returned) {
                if let counter::Input::Add(amount) = add.input {
                    if add.returned < read.invoked { &mut certain } else { &mut possible }.push(amount);
                }
            }
            let sums = || subsets(&possible).map(|it| sum(&it) + sum(&certain));
            let is_added = |it: &crate::Operation<_, _>| !matches!(it.input, counter::Input::Read | counter::Input::Add(0));
            reads += u64::from(value != 0 || history.iter().any(|it| is_added(it) && it.output().is_some() && it.invoked < read.returned));
            wrong += u64::from(sums().all(|it| it < value.into()) || sums().all(|it| it > value.into()));
        }
        let findings = counter::check(&history, &Default::default(), &Numbers);
        prop_assert_eq!(findings.anomalies.iter().map(|it| it.count).sum::<u64>(), wrong);
        prop_assert_eq!((findings.judged, findings.unknown.is_some()), (reads, reads == 0));
    }

    #[test]
    fn eventual_counter_equals_brute_force_on_small_histories(
        history in histories((prop_oneof![4 => amount().prop_map(Add), 1 => Just(Read), 1 => Just(FinalRead)], amount()), 10),
        agree: bool,
    ) {
        let amounts = |is_done: bool| -> Vec<i64> {
            let adds = history.iter().filter(|it| it.outcome != Failed && it.output().is_some() == is_done);
            adds.filter_map(|it| if let Add(amount) = it.input { Some(amount) } else { None }).collect()
        };
        let (certain, possible) = (amounts(true), amounts(false));
        let finals: Vec<i64> = history.iter().filter(|it| it.input == FinalRead).filter_map(|it| it.output().copied()).collect();
        let is_wrong = |&value: &i64| subsets(&possible).all(|it| sum(&it) + sum(&certain) != value.into());
        let expected = holding([
            ("wrong-final-read", finals.iter().any(is_wrong)),
            ("final-reads-differ", agree && finals.iter().any(|&it| it != finals[0])),
        ]);
        let findings = eventual_counter::check(&history, &eventual_counter::Options { agree, initial: 0 }, &Numbers);
        prop_assert_eq!(names(&findings), expected);
        if finals.is_empty() || finals.iter().any(|it| *it != 0) {
            prop_assert_eq!(findings.unknown.is_some(), finals.is_empty());
        } else if certain.iter().all(|it| *it == 0) {
            prop_assert!(findings.lacks_evidence);
        }
    }

    #[test]
    fn subset_sums_with_any_limit_equal_brute_force_on_small_histories(
        amounts in prop::collection::vec(prop_oneof![amount(), -30..30_i64], 0..8),
        limit in 0..12_usize,
    ) {
        let all: Vec<i128> = subsets(&amounts).map(|it| sum(&it)).collect();
        let mut sums = SubsetSums::with_limit(&amounts, limit);
        for target in all.iter().flat_map(|&it| [it - 1, it, it + 1]) {
            prop_assert_eq!(sums.contains(target), Some(all.contains(&target)));
        }
    }
}

#[test]
fn counter_read_outside_bounds_names_the_bound() {
    let check = |value| {
        let add = counter::Input::Add;
        let adds = [(add(3), Ok(0)), (add(9), Unknown), (add(20), Failed)];
        let history = sequence(adds.into_iter().chain([(counter::Input::Read, Ok(value))]));
        counter::check(&history, &Default::default(), &Numbers)
    };
    assert_shows(
        &check(2),
        "out-of-bounds",
        &[0, 3],
        "at least 3, but it read 2",
    );
    assert_shows(
        &check(13),
        "out-of-bounds",
        &[1, 3],
        "at most 12, but it read 13",
    );
    assert_eq!(check(5).is_valid(), Some(true));
}

#[test]
fn eventual_counter_final_reads_need_a_subset_and_may_have_to_agree() {
    let check = |last| {
        let adds = [(Add(4), Ok(0)), (Add(11), Unknown)];
        let reads = [(Read, Ok(-7)), (FinalRead, Ok(15)), (FinalRead, Ok(last))];
        let history = sequence(adds.into_iter().chain(reads));
        eventual_counter::check(
            &history,
            &eventual_counter::Options {
                agree: true,
                initial: 0,
            },
            &Numbers,
        )
    };
    assert_shows(
        &check(9),
        "wrong-final-read",
        &[4],
        "from 4 to 15), but it returned 9",
    );
    assert_shows(
        &check(4),
        "final-reads-differ",
        &[3, 4],
        "15 and #4 returned 4",
    );
    assert_eq!(check(15).is_valid(), Some(true));
}

#[test]
fn subset_sums_decide_thousands_of_amounts() {
    let mut small: Vec<i64> = (0..50_000).map(|it| 5 * (it % 10 - 5)).collect();
    small.push(1);
    let mut sums = SubsetSums::new(&small);
    assert_eq!(sums.contains(10_001), Some(true));
    assert_eq!(sums.contains(10_002), Some(false));

    let large: Vec<i64> = (1..scaled(4_000) as i64 + 1_000)
        .map(|it| 1_000 + it * it * 7_919 % 1_000_003)
        .collect();
    let every_third: Vec<i64> = large.iter().copied().step_by(3).collect();
    let mut sums = SubsetSums::new(&large);
    assert_eq!(sums.contains(sum(&every_third)), Some(true));
    assert_eq!(sums.contains(sum(&large) - 999), Some(false));
}
