//! Assumptions and evidence that several checkers share.

use netsplit::kv::{self, Request, Response, Revision, Value};
use netsplit::{
    Guarantee, LogCall, LogOp, NodeId, Outcome, SequentialChecker, SequentialModel, Span, View,
};

use super::assumptions::MANY_RESPONSES;
use crate::Declared;
use crate::history::{AnyView, History};
use crate::kv_mode::KvMode;
use crate::test_util::{KEY, evidence, findings, is_used, ms, no_faults, value};
use crate::usage::GuaranteeUsage;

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
fn guarantee_counts_as_used_only_with_an_operation_that_it_judges() {
    let mut history = History::<KvMode>::default();
    let op = history.invoke(ms(5), NodeId::client(1), Request::Put(KEY, value(1)));
    history.end(ms(6), op, Outcome::Ok(Response::Written(Revision(1))));
    let is_any_used = |guarantees: &[Guarantee<KvMode>]| {
        let mut usage = GuaranteeUsage::default();
        for guarantee in guarantees {
            usage.add(guarantee.name(), is_used(guarantee, &history));
        }
        usage.is_any_used(&Vec::from_iter(guarantees.iter().map(Declared::of)))
    };
    let prompt = |view| Guarantee::prompt(view, 2, 0, Span::ZERO);
    assert!(is_any_used(&[prompt(kv::view)]));
    assert!(!is_any_used(&[prompt(|_, _| None)]));
    assert!(!is_any_used(&[
        prompt(kv::view),
        Guarantee::Expires(kv::view)
    ]));
    assert!(is_any_used(&[Guarantee::Expires(|request, response| {
        let mut call = kv::view(request, response)?;
        call.life = Some(Span::secs(1));
        Some(call)
    })]));
}

#[test]
fn lock_is_taken_once() {
    let guarantee: Guarantee<KvMode> = Guarantee::Sequential(SequentialChecker::of::<Lock>());
    let (put, delete) = (Request::Put(KEY, value(1)), Request::Delete(KEY));
    let is_violated = |second: Request| {
        let mut history = History::<KvMode>::default();
        for (request, client) in [(Request::Get(KEY), 3), (put, 1), (second, 2)] {
            assert_eq!(is_used(&guarantee, &history), client == 2);
            let op = history.invoke(ms(5), NodeId::client(client), request);
            history.end(ms(6), op, Outcome::Ok(Response::Written(Revision(0))));
        }
        evidence(findings(&guarantee, &history, &no_faults())).is_some()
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
        let result = findings(&guarantee(kv::view), &history, &no_faults());
        let evidence = evidence(result).expect("it is violated");
        let sizes = "\nv1 was written with 16 bytes and read with 8";
        assert!(evidence.contains(sizes), "{evidence}");
    }
}

/// Puts that are acknowledged with these revisions, one after another.
fn puts(revisions: impl IntoIterator<Item = u64>) -> History<KvMode> {
    let mut history = History::default();
    for (revision, at) in revisions.into_iter().zip(1..) {
        let op = history.invoke(ms(at), NodeId::client(1), Request::Put(KEY, value(at)));
        let written = Response::Written(Revision(revision));
        history.end(ms(at), op, Outcome::Ok(written));
    }
    history
}

/// The names of the checkers that cannot judge a history through a view, for this reason.
fn undecided(history: &History<KvMode>, view: View<KvMode>, reason: &str) -> String {
    let span = Span::secs(1);
    let guarantees = [
        Guarantee::Durable(view),
        Guarantee::Monotonic(view),
        Guarantee::NewestWins {
            view,
            settles: span,
        },
        Guarantee::ReadYourWrites {
            view,
            direct: span,
            through: span,
            recovery: span,
        },
        Guarantee::SessionOrder { view, strong: view },
        Guarantee::SessionAffinity {
            view,
            lag: span,
            startup: span,
            recovery: span,
        },
        Guarantee::available(view, span, span),
        Guarantee::prompt(view, 2, 0, span),
    ];
    let unknown = guarantees.iter().filter(|guarantee| {
        let result = findings(guarantee, history, &no_faults());
        result.unknown.is_some_and(|why| why.contains(reason))
    });
    unknown.map(Guarantee::name).collect::<Vec<_>>().join(" ")
}

#[test]
fn many_responses_without_a_server_are_unknown() {
    const MANY: u64 = MANY_RESPONSES as u64;
    assert_eq!(undecided(&puts(1..MANY), kv::view, ""), "");
    assert_eq!(
        undecided(&puts(1..=MANY), kv::view, "KvCall::server"),
        "monotonic last_write_wins read_your_writes session_affinity"
    );
    let names_one: View<KvMode> = |request, response| {
        let mut call = kv::view(request, response)?;
        call.server = (*request == Request::Put(KEY, value(2 * MANY))).then(|| NodeId::server(1));
        Some(call)
    };
    assert_eq!(undecided(&puts(1..=2 * MANY), names_one, ""), "");
}

#[test]
fn writes_without_revisions_are_unknown() {
    assert_eq!(
        undecided(&puts([0, 0]), kv::view, "needs revisions"),
        "monotonic last_write_wins read_your_writes session_guarantees"
    );
    assert_eq!(undecided(&puts([0, 1]), kv::view, ""), "");
}

#[test]
fn view_that_needs_a_response_is_unknown() {
    let view: View<KvMode> = |request, response| kv::view(request, Some(response?));
    let names = undecided(&puts([1]), view, "without a response");
    assert_eq!(names, "available prompt");
    assert_eq!(undecided(&puts([1]), |_, _| None, ""), "");
}

#[test]
fn unanswered_operations_meet_all_assumptions() {
    let mut history = puts([]);
    for at in 0..100 {
        let op = history.invoke(ms(at), NodeId::client(1), Request::Put(KEY, value(at)));
        history.end(ms(at), op, Outcome::Unknown);
    }
    assert_eq!(undecided(&history, kv::view, ""), "");
}

#[test]
fn response_without_an_era_is_of_era_0() {
    let view = AnyView::new(|_: &Request, _: Option<&Response>| {
        Some(LogCall {
            key: KEY,
            deed: LogOp::Appends(value(1)),
            era: None,
            lost: [].into(),
        })
    });
    let log = puts([1]).erased().log_history(&view);
    assert_eq!(log.responses[0].timeline, 0);
}
