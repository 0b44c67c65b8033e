//! Results for several keys, and at the end of the budget.

use super::*;

#[test]
fn evidence_has_a_violation_of_each_key() {
    let mut calls = Vec::new();
    for number in 0..5 {
        for mut call in history(&[(0, 1, put(1), written(1)), (2, 3, get(), absent(0))]) {
            call.exchange.request = match call.request {
                Request::Get(_) => Request::Get(Key(number)),
                _ => Request::Put(Key(number), v(1)),
            };
            call.op = OpId(call.op.0 + 2 * number);
            calls.push(call);
        }
    }
    let Some(evidence) = check(&calls, BUDGET).evidence() else {
        panic!("stale reads on five keys");
    };
    assert_eq!(evidence.lines().count(), 4);
    assert!(
        evidence.ends_with("and violations on 2 more keys"),
        "{evidence}"
    );
}

#[test]
fn result_is_unknown_if_the_budget_runs_out() {
    let mut calls = history(&[
        (0, 1, cas(None, 1), written(1)),
        (2, 3, cas(Some(1), 2), written(2)),
    ]);
    assert_eq!(check(&calls, 2), Findings::default());
    assert_eq!(
        check(&calls, 1),
        Findings::undecided("the search budget ran out on k3; undecided keys: 1".to_owned())
    );
    // A violation on another key takes precedence.
    calls.push(Call {
        exchange: KvCall::new(Request::Get(Key(4)), found(9, 9)),
        ..calls[0]
    });
    assert!(check(&calls, 1).is_violated());
}

#[test]
fn undecided_key_leaves_a_budget_for_the_next() {
    let swap = |n: u64| (2 * n, 2 * n + 1, cas(n.checked_sub(1), n), written(n + 1));
    let mut calls = history(&(0..9).map(swap).collect::<Vec<_>>());
    calls[8].exchange.request = Request::Cas(Key(4), None, v(8));
    for (budget, undecided) in [(1, 2), (2, 1)] {
        let why = format!("the search budget ran out on k3; undecided keys: {undecided}");
        assert_eq!(check(&calls, budget), Findings::undecided(why));
    }
}

#[test]
fn many_operations_of_unknown_outcome_are_checked_fast() {
    let mut calls = Vec::new();
    for n in 1..=300 {
        let at = 10 * n;
        calls.push((at, 0, delete(), None));
        calls.push((at + 1, 0, cas(Some(n), 5_000 + n), None));
        calls.push((at + 2, at + 3, put(n), written(2 * n)));
        calls.push((at + 4, at + 5, get(), found(n, 2 * n)));
        calls.push((at + 6, at + 7, get(), absent(2 * n + 1)));
    }
    let calls = history(&calls);
    assert_eq!(by_zones(&calls), None);
    assert_eq!(check(&calls, 3 * 1_500), Findings::default());
}
