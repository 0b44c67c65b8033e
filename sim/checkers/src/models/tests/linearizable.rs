use proptest::prelude::*;
use proptest::test_runner::{RngAlgorithm, TestRng};

use super::{assert_shows, histories, seeded, sequence};
use crate::Outcome::{Failed, Ok, Unknown};
use crate::linearization::multi_key::{self, Call, Effect, Verdict};
use crate::multi_register::Step;
use crate::mutex::Input::{Acquire, Release};
use crate::test_util::scaled;
use crate::{Findings, Numbers, Operation, multi_register, mutex};

type Transaction = Operation<Vec<Step>, Vec<Step>>;

/// Tries every order that agrees with real time.
fn has_order<I, O, S>(
    left: &[&Operation<I, O>],
    state: &S,
    step: &impl Fn(&S, &Operation<I, O>) -> Option<S>,
) -> bool {
    left.iter().all(|it| it.output().is_none())
        || (0..left.len()).any(|at| {
            let rest = [&left[..at], &left[at + 1..]].concat();
            !left[at].has_failed()
                && (rest.iter()).all(|it| it.output().is_none() || it.returned > left[at].invoked)
                && step(state, left[at]).is_some_and(|it| has_order(&rest, &it, step))
        })
}

fn read(key: u64, value: u64) -> Step {
    let value = Some(value);
    Step::Read { key, value }
}

fn write(key: u64, value: u64) -> Step {
    Step::Write { key, value }
}

fn check_registers(history: &[Transaction]) -> Findings {
    multi_register::check(history, &Default::default(), &Numbers)
}

fn transaction() -> impl Strategy<Value = (Vec<Step>, Vec<Step>)> {
    let step = prop_oneof![
        3 => (0..2_u64, 0..2_u64).prop_map(|(key, value)| read(key, value)),
        1 => (0..3_u64).prop_map(|key| Step::Read { key, value: None }),
        5 => (0..2_u64, 0..2_u64).prop_map(|(key, value)| write(key, value)),
    ];
    prop::collection::vec(step, 1..3).prop_map(|it| (it.clone(), it))
}

proptest! {
    #![proptest_config(seeded())]

    #[test]
    fn search_and_its_easier_problems_equal_brute_force_on_small_histories(
        history in histories(([0..8_u32, 0..8_u32, 0..3_u32, 0..4_u32], Just(())), 10),
    ) {
        // The numbers are the values that a call reads and then writes in two registers; those above 1 stand for nothing.
        let pairs = |values: &[u32]| values.iter().copied().enumerate().filter(|it| it.1 < 2).collect::<Vec<_>>();
        let step = |state: &[u32; 2], it: &Operation<[u32; 4], ()>| {
            let fits = pairs(&it.input[..2]).iter().all(|&(key, value)| state[key] == value);
            fits.then(|| [0, 1].map(|key| if it.input[2 + key] < 2 { it.input[2 + key] } else { state[key] }))
        };
        let expected = has_order(&history.iter().collect::<Vec<_>>(), &[0; 2], &step);
        let calls: Vec<Call> = (history.iter().filter(|it| !it.has_failed()))
            .map(|it| Call::new(0, it, Effect { reads: pairs(&it.input[..2]), writes: pairs(&it.input[2..]) }))
            .collect();
        prop_assert_eq!(matches!(multi_key::search(&calls, 2, &mut 1_000_000), Verdict::Linearizable), expected);
        prop_assert_eq!(multi_key::refutes_some_response(&calls, 2), !expected);
    }

    #[test]
    fn mutex_equals_brute_force_on_small_histories(history in histories((prop_oneof![Just(Acquire), Just(Release)], Just(())), 10)) {
        let step = |&held: &bool, it: &Operation<_, _>| (held == (it.input == Release)).then_some(!held);
        let expected = has_order(&history.iter().collect::<Vec<_>>(), &false, &step);
        let is_judged = history.iter().filter(|it| it.input == Acquire && it.output().is_some()).count() > 1;
        prop_assert_eq!(mutex::check(&history, &Default::default(), &Numbers).is_valid(), (is_judged || !expected).then_some(expected));
    }

    #[test]
    fn multi_register_equals_brute_force_on_small_histories(
        history in histories(transaction(), 9),
        initial in prop::option::of(0..2_u64),
        strict: bool,
    ) {
        let step = |state: &[Option<u64>; 3], it: &Transaction| {
            it.input.iter().try_fold(*state, |mut state, step| match *step {
                Step::Write { key, value } => {
                    state[key as usize] = Some(value);
                    Some(state)
                }
                Step::Read { key, value } => {
                    (it.outcome == Unknown || state[key as usize] == value || (value.is_none() && !strict)).then_some(state)
                }
            })
        };
        let expected = has_order(&history.iter().collect::<Vec<_>>(), &[initial; 3], &step);
        let options = multi_register::Options { initial, strict, ..Default::default() };
        let findings = multi_register::check(&history, &options, &Numbers);
        prop_assert_eq!(findings.anomalies.is_empty(), expected);
        prop_assert_eq!(findings.unknown.is_some(), findings.judged == 0);
    }
}

/// A run of a correct system with about ten open operations. `apply` does one and gives its output, or refuses it. One operation in ten
/// has an unknown outcome, and half of those take effect.
fn run<I, O>(
    length: u64,
    mut invent: impl FnMut(&mut TestRng) -> I,
    mut apply: impl FnMut(&I) -> Option<O>,
) -> Vec<Operation<I, O>> {
    let mut random = TestRng::deterministic_rng(RngAlgorithm::ChaCha);
    let mut history = Vec::new();
    for at in 10..length + 10 {
        let input = invent(&mut random);
        let outcome = match random.next_u64() % 20 {
            0 => Unknown,
            1 => apply(&input).map_or(Unknown, |_| Unknown),
            _ => apply(&input).map_or(Failed, Ok),
        };
        let (before, after) = (random.next_u64() % 10, random.next_u64() % 10);
        let (invoked, returned) = (2 * (at - before), 2 * (at + after) + 1);
        history.push(Operation::new(at as u32, input, outcome, invoked, returned));
    }
    history.sort_by_key(|it| it.invoked);
    history
}

fn register_run(length: u64, values: u64) -> Vec<Transaction> {
    let mut state = [None; 3];
    let invent = |random: &mut TestRng| {
        let (keys, writes) = (
            1 + random.next_u64() % 7,
            random.next_u64().is_multiple_of(2),
        );
        let keys = (0..3).filter(|key| keys >> key & 1 == 1);
        let step = if writes { write } else { read };
        keys.map(|key| step(key, random.next_u64() % values))
            .collect()
    };
    run(length, invent, |steps: &Vec<Step>| {
        let done = steps.iter().map(|&step| match step {
            Step::Write { key, value } => {
                state[key as usize] = Some(value);
                step
            }
            Step::Read { key, .. } => {
                let value = state[key as usize];
                Step::Read { key, value }
            }
        });
        Some(done.collect())
    })
}

#[test]
fn mutex_with_many_unknown_outcomes_is_decided() {
    let mut held = false;
    let invent = |random: &mut TestRng| [Acquire, Release][random.next_u64() as usize % 2];
    let mut history = run(scaled(10_000), invent, |&input| {
        (held == (input == Release)).then(|| held = !held)
    });
    let check = |history: &[_]| mutex::check(history, &Default::default(), &Numbers).is_valid();
    assert_eq!(check(&history), Some(true));
    let acquire = |at: u64| Operation::new(0, Acquire, Ok(()), 2 * at, 2 * at + 1);
    history.extend((20_000..20_000 + scaled(1_000)).map(acquire));
    assert_eq!(check(&history), Some(false));
}

#[test]
fn multi_register_with_many_unknown_outcomes_is_decided() {
    for values in [5, u64::MAX] {
        let mut history = register_run(scaled(800) + 200, values);
        assert_eq!(check_registers(&history).is_valid(), Some(true), "{values}");
        let steps = vec![read(0, values)];
        history.push(Operation::new(0, steps.clone(), Ok(steps), 9_000, 9_001));
        assert_eq!(
            check_registers(&history).is_valid(),
            Some(false),
            "{values}"
        );
    }
}

#[test]
fn multi_register_without_enough_steps_is_unknown() {
    let writes = (0..20).map(|it| vec![write(0, it), write(it + 1, 0)]);
    let history: Vec<_> = (writes.chain([vec![read(0, 99)]]))
        .map(|it| Operation::new(0, it.clone(), Ok(it), 0, 1))
        .collect();
    let options = multi_register::Options {
        budget: 1_000,
        ..Default::default()
    };
    assert_eq!(
        multi_register::check(&history, &options, &Numbers).is_valid(),
        None
    );
}

#[test]
fn mutex_uses_an_unknown_release_only_once() {
    let acquire = (Acquire, Ok(()));
    let history = sequence([
        acquire.clone(),
        (Release, Unknown),
        acquire.clone(),
        acquire,
    ]);
    let findings = mutex::check(&history, &Default::default(), &Numbers);
    assert_shows(
        &findings,
        "not-linearizable",
        &[2, 3],
        "3 acquires had succeeded, and 1 release",
    );
}

#[test]
fn multi_register_shows_a_fractured_read() {
    let both = |value| vec![write(0, value), write(1, value)];
    let steps = [both(5), both(6), vec![read(0, 6), read(1, 5)]];
    let findings = check_registers(&sequence(steps.map(|it| (it.clone(), Ok(it)))));
    assert_shows(
        &findings,
        "not-linearizable",
        &[0, 1, 2],
        "0 = 6 and 1 = 6, but it read 0 = 6 and 1 = 5",
    );
}
