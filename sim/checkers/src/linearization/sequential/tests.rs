//! Tests of the search, with a queue as the model.

use proptest::prelude::*;

use super::*;
use crate::kv_mode::KvMode;
use netsplit::kv::{Key, Request, Response, Revision, Value};
use netsplit::{SequentialChecker, SequentialModel};

/// A queue: a put appends its value, and a get takes the first one out.
struct Fifo;

impl SequentialModel<KvMode> for Fifo {
    type State = Vec<u64>;

    fn object(request: &Request) -> Option<u64> {
        Some(u64::from(request.key().0))
    }

    fn apply(queue: &Vec<u64>, request: &Request, response: Option<&Response>) -> Option<Vec<u64>> {
        let rest = || queue.get(1..).unwrap_or_default().to_vec();
        match (request, response) {
            (Request::Put(_, value), _) => Some([&queue[..], &[value.name]].concat()),
            (_, None) => Some(rest()),
            (_, Some(Response::Found(value, _))) => {
                let found = value.map(|value| value.name);
                (found.as_ref() == queue.first()).then(rest)
            }
            _ => None,
        }
    }

    fn position(_: &Request, response: &Response) -> Option<u64> {
        let (Response::Written(Revision(at)) | Response::Found(_, Revision(at))) = *response;
        (at > 0).then_some(at)
    }
}

#[derive(Clone, Debug)]
struct Op {
    request: Request,
    response: Option<Response>,
    invoked: u64,
    returned: u64,
}

fn put(name: u64, invoked: u64, returned: u64) -> Op {
    Op {
        request: Request::Put(Key(1), Value { name, bytes: 0 }),
        response: Some(Response::Written(Revision(0))),
        invoked,
        returned,
    }
}

fn get(found: Option<u64>, invoked: u64, returned: u64) -> Op {
    let found = found.map(|name| Value { name, bytes: 0 });
    Op {
        request: Request::Get(Key(1)),
        response: Some(Response::Found(found, Revision(0))),
        invoked,
        returned,
    }
}

fn recorded(ops: &[Op]) -> Vec<RecordedCall<'_>> {
    let calls = ops.iter().zip(0..).map(|(op, id)| RecordedCall {
        client: NodeId::client(id + 1),
        op: OpId(id),
        exchange: Exchange {
            request: &op.request,
            response: op.response.as_ref().map(|response| response as _),
        },
        invoked: op.invoked,
        returned: op.returned,
    });
    calls.collect()
}

fn check_within(ops: &[Op], budget: u64) -> Findings {
    super::check(&SequentialChecker::of::<Fifo>(), &recorded(ops), budget)
}

fn check(ops: &[Op]) -> Findings {
    check_within(ops, 2_000)
}

#[track_caller]
fn assert_violated(ops: &[Op], words: &str) {
    let evidence = check(ops).evidence().expect("it is violated");
    assert!(evidence.contains(words), "{evidence}");
}

#[test]
fn elements_leave_in_their_order() {
    let [first, second] = [put(1, 1, 2), put(2, 3, 4)];
    let in_order = [
        first.clone(),
        second.clone(),
        get(Some(1), 5, 6),
        get(Some(2), 7, 8),
    ];
    assert_eq!(check(&in_order), Findings::default());
    let violated = check(&[first, second, get(Some(2), 5, 6)]);
    let Some(evidence) = violated.evidence() else {
        panic!("{violated:?}");
    };
    assert_eq!(
        evidence,
        "no order of the operations explains their responses: after c2 put k1=v2 -> written @0 (#1), none of these can come next: c3 get k1 -> found v2 @0 (#2)"
    );
}

#[test]
fn operation_of_unknown_outcome_takes_effect_or_not() {
    let mut lost = put(1, 1, u64::MAX);
    lost.response = None;
    for found in [Some(1), None] {
        assert_eq!(
            check(&[lost.clone(), get(found, 2, 3)]),
            Findings::default()
        );
    }
}

#[test]
fn equal_operations_of_unknown_outcome_do_not_exhaust_the_budget() {
    // Of 40 reads without a response, 2 took an element: 2^40 subsets of them are the same.
    let mut ops: Vec<Op> = (0..5).map(|at| put(at, at * 2, at * 2 + 1)).collect();
    ops.extend((0..40).map(|at| Op {
        response: None,
        ..get(None, 10 + at, u64::MAX)
    }));
    ops.push(get(Some(2), 50, 51));
    assert_eq!(check(&ops), Findings::default());
    ops.push(get(Some(1), 52, 53));
    let first = "none of these can come next: c47 get k1 -> found v1 @0 (#46), with or without c";
    assert_violated(&ops, first);
}

#[test]
fn evidence_names_the_last_response_instead_of_a_later_operation_without_one() {
    let mut lost = put(2, 3, u64::MAX);
    lost.response = None;
    let ops = [put(1, 1, 2), lost, get(None, 4, 5)];
    assert_violated(&ops, "after c1 put k1=v1 -> written");
}

#[test]
fn evidence_is_of_the_object_that_is_violated_first() {
    for (first, second) in [(1, 2), (2, 1)] {
        let phantom = |key, at| Op {
            request: Request::Get(Key(key)),
            ..get(Some(7), at, at + 1)
        };
        let earliest = [phantom(first, 1)];
        assert!(check(&earliest).is_violated());
        assert_eq!(
            check(&[phantom(first, 1), phantom(second, 3)]),
            check(&earliest)
        );
    }
}

#[test]
fn search_ends_with_its_budget() {
    let ops = [put(1, 1, 2), get(Some(1), 3, 4)];
    assert_eq!(check_within(&ops, 1), Findings::undecided(OUT_OF_BUDGET));
}

#[test]
fn undecided_object_leaves_a_budget_for_the_next() {
    let mut ops = long_queue(|_| 0);
    ops.extend([(None, 500), (Some(9), 502)].map(|(found, at)| Op {
        request: Request::Get(Key(2)),
        ..get(found, at, at + 1)
    }));
    assert!(check(&ops).is_violated());
}

#[test]
fn large_states_use_up_the_budget_sooner() {
    let ops: Vec<Op> = (0..100).map(|at| put(at, at * 2, at * 2 + 1)).collect();
    // 100 states of up to 808 bytes.
    assert_eq!(check_within(&ops, 300), Findings::undecided(OUT_OF_BUDGET));
    assert_eq!(check_within(&ops, 400), Findings::default());
}

/// 30 pairs of concurrent puts, of which the later invocation takes effect first, and then the gets of all values.
fn long_queue(position: impl Fn(u64) -> u64) -> Vec<Op> {
    let puts = (0..60).map(|name| {
        let invoked = name / 2 * 4 + name % 2;
        let response = Some(Response::Written(Revision(position(name))));
        Op {
            response,
            ..put(name, invoked, invoked + 2)
        }
    });
    let gets = (0..60).map(|at| get(Some(at ^ 1), 200 + at * 2, 201 + at * 2));
    puts.chain(gets).collect()
}

#[test]
fn positions_decide_a_queue_with_too_many_orders() {
    assert_eq!(
        check(&long_queue(|_| 0)),
        Findings::undecided(OUT_OF_BUDGET)
    );
    assert_eq!(
        check(&long_queue(|name| 1 + (name ^ 1))),
        Findings::default()
    );
    assert_violated(&long_queue(|name| 1 + name), "and positions");
}

#[test]
fn positions_must_respect_real_time() {
    let at = |revision, op| Op {
        response: Some(Response::Written(Revision(revision))),
        ..op
    };
    let ops = [at(2, put(1, 1, 2)), at(1, put(2, 3, 4))];
    let Some(why) = check(&ops).evidence() else {
        panic!("the second put precedes the first");
    };
    assert!(
        why.contains("(#1) has position 1, but was invoked after"),
        "{why}"
    );
    assert!(why.ends_with("(#0) returned with position 2"), "{why}");
    let concurrent = [at(2, put(1, 1, 3)), at(1, put(2, 2, 4))];
    assert_eq!(check(&concurrent), Findings::default());
}

#[test]
fn evidence_begins_with_the_rejected_operation_among_many_open_ones() {
    let later_put = |at| Op {
        response: Some(Response::Written(Revision(2 + at))),
        ..put(at, at, 10 + at)
    };
    let first_position = Op {
        response: Some(Response::Found(
            Some(Value { name: 9, bytes: 0 }),
            Revision(1),
        )),
        ..get(None, 5, 20)
    };
    let by_position: Vec<Op> = (0..5).map(later_put).chain([first_position]).collect();
    // These reads overlap the put of their value, and the last one returns before it.
    let slow_gets = (0..5).map(|at| get(Some(9), at, 10 + at));
    let by_response = slow_gets
        .chain([get(Some(9), 5, 6), put(9, 7, 8)])
        .collect();
    for ops in [by_position, by_response] {
        assert_violated(&ops, "can come next: c6 get");
    }
}

/// Tries all orders.
fn has_order(queue: &Vec<u64>, left: &[&Op]) -> bool {
    let first_response = left.iter().map(|call| call.returned).min();
    left.iter().all(|call| call.response.is_none())
        || left.iter().enumerate().any(|(place, call)| {
            let mut rest = left.to_vec();
            rest.remove(place);
            Some(call.invoked) < first_response
                && Fifo::apply(queue, &call.request, call.response.as_ref())
                    .is_some_and(|after| has_order(&after, &rest))
        })
}

proptest! {
    #![proptest_config(crate::test_util::seeded())]

    #[test]
    fn search_finds_an_order_if_there_is_one(
        ops in prop::collection::vec((0_u64..7, 0_u64..8, 1_u64..5, 0..5), 0..7),
    ) {
        let ops: Vec<Op> = ops.into_iter().zip(0..).map(|((what, start, length, lost), id)| {
            let (invoked, returned) = (start * 32 + id * 2, (start + length) * 32 + id * 2 + 1);
            let mut op = match what {
                0..3 => put(what, invoked, returned),
                3..6 => get(Some(what - 3), invoked, returned),
                _ => get(None, invoked, returned),
            };
            if lost == 0 {
                (op.response, op.returned) = (None, u64::MAX);
            }
            op
        }).collect();
        let expected = has_order(&Vec::new(), &ops.iter().collect::<Vec<_>>());
        prop_assert_eq!(check(&ops).holds(), expected);
    }
}
