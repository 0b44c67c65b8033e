//! Valid and invalid histories of ids, and random ones.

use netsplit::kv::{Request, Response, Revision};
use netsplit::{Guarantee, Outcome, Span, Time};
use proptest::prelude::*;

use super::*;
use crate::history::History;
use crate::kv_mode::KvMode;
use crate::test_util::{KEY, evidence, findings, is_used, ms, no_faults};

/// An id that a client received.
fn issued(client: u32, (from, until): (Time, Time), maker: u32, id: u64) -> IssuedId {
    let order = |at: Time, ends| (2 * at.as_nanos() + ends) * 1_000 + u64::from(client);
    let moment = |at, ends| Moment {
        at,
        order: order(at, ends),
    };
    IssuedId {
        client: NodeId::client(client),
        op: OpId((from.as_nanos() / 1_000) as u32 + client),
        generated: GeneratedId { id, maker },
        invoked: moment(from, 0),
        returned: moment(until, 1),
    }
}

#[track_caller]
fn assert_violated(ids: &[IssuedId], of: &str) {
    let evidence = evidence(check(ids)).unwrap_or_else(|| panic!("it passes"));
    assert_eq!(evidence, of);
}

#[test]
fn no_id_is_issued_twice_to_any_clients() {
    let one = issued(1, (ms(10), ms(20)), 1, 7);
    let next = issued(2, (ms(10), ms(20)), 1, 8);
    assert_eq!(check(&[one, next]), Findings::default());
    let again = issued(2, (ms(10), ms(20)), 2, 7);
    assert_violated(
        &[one, again],
        "an id was issued twice: c1 received id 7 of generator 1 at 0.020000s (#10001), and c2 received id 7 of generator 2 \
         at 0.020000s (#10002)",
    );
    let later = issued(1, (ms(30), ms(40)), 1, 7);
    assert!(
        evidence(check(&[one, later])).is_some_and(|it| it.starts_with("an id was issued twice"))
    );
}

#[test]
fn later_id_of_one_generator_is_larger() {
    let before = issued(1, (ms(10), ms(20)), 1, 8);
    let concurrent = issued(2, (ms(20), ms(30)), 1, 7);
    assert_eq!(check(&[before, concurrent]), Findings::default());
    let after = ms(20) + Span::nanos(1);
    assert_violated(
        &[before, issued(2, (after, ms(30)), 1, 7)],
        "the ids of a generator decreased: c1 received id 8 of generator 1 at 0.020000s (#10001), then c2 received id 7 of \
         generator 1 at 0.030000s (#20002)",
    );
    for other in [
        issued(2, (after, ms(30)), 1, 9),
        issued(2, (after, ms(30)), 2, 7),
    ] {
        assert_eq!(check(&[before, other]), Findings::default());
    }
}

#[test]
fn ids_are_compared_with_the_largest_one_and_not_the_last() {
    let all = [
        issued(1, (ms(10), ms(20)), 1, 9),
        issued(2, (ms(10), ms(21)), 1, 7),
        issued(1, (ms(30), ms(40)), 1, 8),
    ];
    assert!(evidence(check(&all)).is_some_and(|it| it.contains("c1 received id 9")));
}

/// A view in which the revision of a delete is an id.
fn view(request: &Request, response: Option<&Response>) -> Option<GeneratedId> {
    match (request, response) {
        (Request::Delete(_), Some(Response::Written(Revision(id)))) => {
            Some(GeneratedId { id: *id, maker: 1 })
        }
        _ => None,
    }
}

#[test]
fn guarantee_passes_its_view_to_the_checker() {
    let guarantee: Guarantee<KvMode> = Guarantee::UniqueIds(view);
    let written = |id| Outcome::Ok(Response::Written(Revision(id)));
    let is_violated = |request: Request, outcome| {
        let mut history = History::<KvMode>::default();
        assert!(!is_used(&guarantee, &history));
        for (request, outcome) in [(Request::Delete(KEY), written(7)), (request, outcome)] {
            let op = history.invoke(ms(5), NodeId::client(1), request);
            history.end(ms(6), op, outcome);
        }
        assert!(is_used(&guarantee, &history));
        evidence(findings(&guarantee, &history, &no_faults())).is_some()
    };
    assert!(is_violated(Request::Delete(KEY), written(7)));
    assert!(!is_violated(Request::Delete(KEY), written(8)));
    assert!(!is_violated(Request::Get(KEY), written(7)));
    assert!(!is_violated(Request::Delete(KEY), Outcome::Unknown));
}

proptest! {
    #![proptest_config(crate::test_util::seeded())]

    #[test]
    fn checker_agrees_with_the_pairwise_rules(
        drafts in prop::collection::vec((1..3u32, 0..12u64, 0..20u64, 0..4u64), 0..8),
    ) {
        let drafts = (1..).zip(drafts);
        let ids: Vec<IssuedId> = drafts
            .map(|(client, (maker, id, begins, takes))| issued(client, (ms(begins), ms(begins + takes)), maker, id))
            .collect();
        let pair = |rule: &dyn Fn(&IssuedId, &IssuedId) -> bool| {
            ids.iter().any(|one| ids.iter().any(|other| one.op != other.op && rule(one, other)))
        };
        prop_assert_eq!(!duplicate_ids(&ids).is_empty(), pair(&|one, other| one.generated.id == other.generated.id));
        let shrinks = |one: &IssuedId, other: &IssuedId| {
            one.returned.order < other.invoked.order
                && one.generated.maker == other.generated.maker
                && one.generated.id > other.generated.id
        };
        prop_assert_eq!(!decreasing_ids(&ids).is_empty(), pair(&shrinks));
    }
}
