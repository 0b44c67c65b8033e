//! Random histories: each algorithm agrees with the definition of linearizability, and with the others.

use proptest::prelude::*;

use super::*;

/// One operation of a random history. It takes effect in the order of the list, and is invoked and answered around
/// that.
#[derive(Clone, Debug)]
struct PlannedOp {
    kind: u8,
    value: u64,
    expected: u64,
    early: u64,
    late: u64,
    /// 0: takes effect without a response; 1: neither; more: both.
    fate: u8,
}

/// A wrong response.
#[derive(Clone, Debug)]
struct Mutation {
    index: usize,
    what: u8,
    by: u64,
}

/// Options of the generator.
#[derive(Clone, Copy, Debug)]
struct Style {
    unique: bool,
    swaps: bool,
    has_revisions: bool,
    growing: bool,
}

fn ops(most: usize) -> impl Strategy<Value = Vec<PlannedOp>> {
    let op = (0..8u8, 1..4u64, 0..4u64, 0..70u64, 0..70u64, 0..8u8).prop_map(
        |(kind, value, expected, early, late, fate)| PlannedOp {
            kind,
            value,
            expected,
            early,
            late,
            fate,
        },
    );
    prop::collection::vec(op, 1..=most)
}

fn mutations() -> impl Strategy<Value = Vec<Mutation>> {
    let mutation =
        (0..1_000usize, 0..5u8, 1..4u64).prop_map(|(index, what, by)| Mutation { index, what, by });
    prop::collection::vec(mutation, 0..3)
}

fn styles() -> impl Strategy<Value = Style> {
    (any::<bool>(), any::<bool>(), 0..4u8, any::<bool>()).prop_map(
        |(unique, swaps, revisions, growing)| Style {
            unique,
            swaps,
            has_revisions: revisions > 0,
            growing,
        },
    )
}

/// Runs a register through the planned operations.
fn run(ops: &[PlannedOp], style: Style) -> Vec<Call> {
    let mut calls = Vec::new();
    let (mut value, mut revision) = (None, 0);
    let revision_after = |index: usize| match (style.has_revisions, style.growing) {
        (false, _) => 0,
        (true, true) => index as u64 + 1,
        (true, false) => (index as u64 * 37 + 11) % 1_009 + 1,
    };
    for (index, op) in ops.iter().enumerate() {
        let name = match style.unique {
            true => index as u64 + 1,
            false => op.value,
        };
        let expected = match op.expected {
            0 => None,
            // Often the present value.
            1 | 2 => value,
            _ if style.unique => Some(index as u64 / 2),
            _ => Some(op.value),
        };
        let request = match op.kind {
            0..=2 => get(),
            3 | 4 => put(name),
            5 => delete(),
            _ if style.swaps => cas(expected, name),
            _ => put(name),
        };
        let sets = match request {
            _ if op.fate == 1 => None,
            Request::Get(_) => None,
            Request::Put(..) => Some(Some(name)),
            Request::Delete(_) if value.is_none() && op.value == 1 => None,
            Request::Delete(_) => Some(None),
            Request::Cas(..) => (value == expected).then_some(Some(name)),
        };
        let response = match sets {
            None => Response::Found(value.map(v), Revision(revision)),
            Some(new) => {
                (value, revision) = (new, revision_after(index));
                Response::Written(Revision(revision))
            }
        };
        let point = 100 + 16 * index as u64;
        calls.push((
            2 * (point - op.early),
            2 * (point + op.late) + 1,
            request,
            (op.fate > 1).then_some(response),
        ));
    }
    history(&calls)
}

fn mutate(calls: &mut [Call], mutation: &Mutation) {
    let index = mutation.index % calls.len();
    let call = &mut calls[index];
    let by = mutation.by;
    match (mutation.what, &mut call.exchange.response) {
        (0, Some(Response::Found(value, _))) => {
            *value = match value {
                Some(value) if value.name > by => Some(v(value.name - by)),
                Some(_) => None,
                None => Some(v(by)),
            }
        }
        (1, Some(Response::Found(_, revision) | Response::Written(revision))) => {
            revision.0 = revision.0.saturating_sub(by);
        }
        (2, Some(_)) => call.invoked = call.invoked.saturating_sub(40 * by),
        (3, Some(_)) => {
            call.invoked += 40 * by;
            call.returned += 40 * by;
        }
        (_, Some(Response::Found(..))) => {
            // The response of a later call is the most likely error.
            let other = calls[(index + by as usize) % calls.len()].response;
            if let Some(Response::Found(..)) = other {
                calls[index].exchange.response = other;
            }
        }
        _ => {}
    }
}

/// Gives every event a position of its own, as in the histories of runs.
fn with_unique_positions(calls: &mut [Call]) {
    let mut events: Vec<(u64, usize, bool)> = Vec::new();
    for (index, call) in calls.iter().enumerate() {
        events.push((call.invoked, index, false));
        if call.response.is_some() {
            events.push((call.returned, index, true));
        }
    }
    events.sort_unstable();
    for (place, (_, index, is_return)) in events.into_iter().enumerate() {
        match is_return {
            false => calls[index].invoked = place as u64,
            true => calls[index].returned = place as u64,
        }
    }
}

fn random_history(ops: &[PlannedOp], style: Style, wrong: &[Mutation]) -> Vec<Call> {
    let mut calls = run(ops, style);
    for mutation in wrong {
        mutate(&mut calls, mutation);
    }
    with_unique_positions(&mut calls);
    calls
}

/// Makes some compare-and-swaps say only that they did not match: those that did not, and by mistake those that `wrong` selects.
fn with_mismatches(calls: &mut [Call], wrong: u8) {
    for (index, call) in calls.iter_mut().enumerate() {
        let is_refused = match call.response {
            Some(Response::Found(..)) => true,
            Some(Response::Written(_)) => wrong >> (index % 8) & 1 == 1,
            None => false,
        };
        if is_refused && matches!(call.request, Request::Cas(..)) {
            call.exchange.response = Some(Response::Found(Some(Value::OTHER), Revision(0)));
        }
    }
}

/// Operations of which half compare, and few overlap.
fn swaps(most: usize) -> impl Strategy<Value = Vec<PlannedOp>> {
    let swap = |mut op: PlannedOp| {
        op.kind = if op.early.is_multiple_of(2) {
            7
        } else {
            op.kind
        };
        (op.early, op.late) = (op.early / (1 + op.late % 8), op.late / (1 + op.early % 8));
        op
    };
    ops(most).prop_map(move |ops| ops.into_iter().map(swap).collect())
}

proptest! {
    #![proptest_config(crate::test_util::seeded())]

    #[test]
    fn mismatches_agree_with_the_definition_on_small_histories(
        ops in swaps(8), style in styles(), wrong in mutations(), refusals: (u8, u8)
    ) {
        let mut calls = random_history(&ops, Style { swaps: true, ..style }, &wrong);
        with_mismatches(&mut calls, refusals.0 & refusals.1);
        // Each call has a client of its own, so one without a response never ends.
        let is_excused = |call: &Call| {
            let overlaps = |other: &Call| other.op != call.op && other.invoked < call.returned && call.invoked < other.returned;
            super::super::mismatches::expected(call).is_some() && calls.iter().any(|it| !it.request.is_read() && overlaps(it))
        };
        let judged = Vec::from_iter(calls.iter().filter(|it| !is_excused(it)).copied());
        prop_assert_eq!(check(&calls, BUDGET).holds(), brute_force::is_linearizable(&judged));
        // With one client, a write without a response excuses nothing, and the search has to place it.
        calls.iter_mut().for_each(|it| it.client = NodeId::client(1));
        let chosen = super::super::mismatches::judged(Calls::Stored(&calls), &all_on_one_key(&calls));
        let is_judged = |it: &&Call| chosen.contains(&it.op.0) || super::super::mismatches::expected(it).is_none();
        let judged = Vec::from_iter(calls.iter().filter(is_judged).copied());
        prop_assert_eq!(check(&calls, BUDGET).holds(), brute_force::is_linearizable(&judged));
    }

    #[test]
    fn true_mismatches_pass_in_larger_histories(ops in swaps(200), style in styles()) {
        let mut calls = random_history(&ops, Style { swaps: true, ..style }, &[]);
        with_mismatches(&mut calls, 0);
        calls.iter_mut().for_each(|it| it.client = NodeId::client(1));
        prop_assert!(!check(&calls, 5_000).is_violated());
    }

    #[test]
    fn algorithms_agree_with_the_definition_on_small_histories(
        ops in ops(7), style in styles(), wrong in mutations()
    ) {
        let calls = random_history(&ops, style, &wrong);
        let truth = brute_force::is_linearizable(&calls);
        if wrong.is_empty() {
            prop_assert!(truth);
        }
        prop_assert_eq!(by_wgl(&calls), Some(truth));
        if let Some(result) = by_zones(&calls) {
            prop_assert_eq!(result, truth);
        }
        prop_assert_eq!(check(&calls, BUDGET).holds(), truth);
    }

    #[test]
    fn algorithms_agree_with_each_other_on_larger_histories(
        ops in ops(200), style in styles(), wrong in mutations()
    ) {
        let calls = random_history(&ops, style, &wrong);
        // The search may run out of budget, but must not be wrong.
        let found = by_wgl_within(&calls, 5_000);
        if wrong.is_empty() {
            prop_assert_ne!(found, Some(false));
        }
        if let (Some(found), Some(result)) = (found, by_zones(&calls)) {
            prop_assert_eq!(found, result);
        }
    }

    #[test]
    fn valid_history_with_growing_revisions_needs_no_backtracking(
        ops in ops(60), style in styles()
    ) {
        let style = Style { has_revisions: true, growing: true, swaps: true, ..style };
        let answered: Vec<PlannedOp> = ops
            .into_iter()
            .map(|op| PlannedOp { fate: 2 + op.fate, ..op })
            .collect();
        let calls = random_history(&answered, style, &[]);
        let writes = calls.iter().filter(|call| matches!(call.response, Some(Response::Written(_))));
        let mut budget = writes.count() as u64;
        let mut history = KeyHistory::default();
        prop_assert!(history.build(Calls::Stored(&calls), &all_on_one_key(&calls)).is_ok());
        prop_assert!(matches!(wgl::check(&history, Calls::Stored(&calls), &mut budget), Some(Ok(()))));
    }

    #[test]
    fn result_does_not_depend_on_the_order_of_the_calls(
        ops in ops(12), style in styles(), wrong in mutations(), turn in 0..12usize
    ) {
        let mut calls = random_history(&ops, style, &wrong);
        let found = by_wgl(&calls);
        let len = calls.len();
        calls.rotate_left(turn % len);
        prop_assert_eq!(by_wgl(&calls), found);
    }
}
