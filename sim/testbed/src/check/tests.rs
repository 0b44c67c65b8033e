//! Guarantees whose checkers are in the crate `netsplit`, and evidence that is added for several checkers.

use netsplit::kv::{self, Request, Response, Revision, Value};
use netsplit::{Guarantee, NodeId, Outcome, SequentialChecker, SequentialModel};

use super::test_util::{KEY, evidence, ms, no_faults, value};
use super::{CheckerHistories, check};
use crate::history::History;
use crate::kv_mode::KvMode;

/// A lock: a put takes it, and a delete gives it back.
struct Lock;

impl SequentialModel<KvMode> for Lock {
    type State = bool;

    fn object(request: &Request) -> Option<u64> {
        (!request.is_read()).then(|| u64::from(request.key().0))
    }

    fn apply(taken: &bool, request: &Request, _: Option<&Response>) -> Option<bool> {
        let takes = matches!(request, Request::Put(..));
        (takes != *taken).then_some(takes)
    }
}

#[test]
fn lock_is_taken_once() {
    let guarantee: Guarantee<KvMode> = Guarantee::Sequential(SequentialChecker::of::<Lock>());
    let (put, delete) = (Request::Put(KEY, value(1)), Request::Delete(KEY));
    let is_violated = |second: Request| {
        let mut history = History::<KvMode>::default();
        for (request, client) in [(Request::Get(KEY), 3), (put, 1), (second, 2)] {
            assert_eq!(
                CheckerHistories::new(&history).has_operations_for(&guarantee),
                client == 2
            );
            let op = history.invoke(ms(5), NodeId::client(client), request);
            history.end(ms(6), op, Outcome::Ok(Response::Written(Revision(0))));
        }
        let mut histories = CheckerHistories::new(&history);
        evidence(check(&guarantee, &mut histories, &no_faults(), true)).is_some()
    };
    assert!(is_violated(put));
    assert!(!is_violated(delete));
}

#[test]
fn values_that_differ_only_in_size_are_told_apart() {
    let mut history = History::<KvMode>::default();
    let shorter = Value { name: 1, bytes: 8 };
    for (request, response) in [
        (Request::Put(KEY, value(1)), Response::Written(Revision(1))),
        (
            Request::Get(KEY),
            Response::Found(Some(shorter), Revision(1)),
        ),
    ] {
        let op = history.invoke(ms(5), NodeId::client(1), request);
        history.end(ms(5), op, Outcome::Ok(response));
    }
    for guarantee in [Guarantee::Linearizable, Guarantee::Genuine] {
        let mut histories = CheckerHistories::new(&history);
        let result = check(&guarantee(kv::view), &mut histories, &no_faults(), true);
        let evidence = evidence(result).expect("it is violated");
        let sizes = "\nv1 was written with 16 bytes and read with 8";
        assert!(evidence.contains(sizes), "{evidence}");
    }
}
