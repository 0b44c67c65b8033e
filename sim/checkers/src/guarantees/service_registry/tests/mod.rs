//! Valid and invalid histories, on both sides of each bound.

mod crashed_clients;
mod freshness;
mod monotonic_reads;
mod phantom_values;
mod properties;
mod resurrection;

use netsplit::kv::{Request, Response, Revision};
use netsplit::{Guarantee, Outcome, RegistryCall, Time};

use super::*;
use crate::history::History;
use crate::kv_mode::KvMode;
use crate::test_util::{
    KEY, SCOPES, assert_evidence, boundary, c, evidence, findings, is_used, moment, ms, n,
    no_faults, scaled, value, with_client_crash, with_crash, with_fault,
};

const BOUNDS: Bounds = Bounds {
    lag: Span::millis(50),
    gone: Span::millis(200),
    recovery: Span::secs(1),
};

/// One operation of a client.
enum TestOp {
    Update(RegistryUpdate),
    Read(RegistryRead),
}

/// A publication or withdrawal under k1.
fn update(client: u32, (from, until): (u64, u64), name: Option<u64>) -> TestOp {
    TestOp::Update(RegistryUpdate {
        client: c(client),
        op: OpId(from as u32),
        key: KEY,
        value: name.map(value),
        invoked: moment(ms(from), false),
        acknowledged: Some(moment(ms(until), true)),
    })
}

fn publish(client: u32, at: (u64, u64), name: u64) -> TestOp {
    update(client, at, Some(name))
}

fn withdraw(client: u32, at: (u64, u64)) -> TestOp {
    update(client, at, None)
}

/// A read of k1 that takes a millisecond.
fn read(client: u32, at: Time, shown: &[(u32, u64)]) -> TestOp {
    let shown = shown
        .iter()
        .map(|(client, name)| (c(*client), value(*name)));
    TestOp::Read(RegistryRead {
        client: c(client),
        op: OpId((at.as_nanos() / 1_000_000) as u32),
        key: KEY,
        found: shown.collect(),
        invoked: moment(at, false),
        returned: moment(at + Span::millis(1), true),
    })
}

impl TestOp {
    fn at(mut self, other: Key) -> TestOp {
        match &mut self {
            TestOp::Update(update) => update.key = other,
            TestOp::Read(read) => read.key = other,
        }
        self
    }

    fn unanswered(mut self) -> TestOp {
        if let TestOp::Update(update) = &mut self {
            update.acknowledged = None;
        }
        self
    }

    fn until(mut self, at: Time) -> TestOp {
        if let TestOp::Read(read) = &mut self {
            read.returned = moment(at, true);
        }
        self
    }
}

fn registry_history(all: impl IntoIterator<Item = TestOp>) -> RegistryHistory {
    let mut history = RegistryHistory::default();
    for op in all {
        match op {
            TestOp::Update(update) => history.updates.push(update),
            TestOp::Read(read) => history.reads.push(read),
        }
    }
    history
}

#[track_caller]
fn found(all: impl IntoIterator<Item = TestOp>, faults: &FaultLog) -> Option<String> {
    evidence(check(&registry_history(all), faults, BOUNDS))
}

#[track_caller]
fn assert_holds(all: impl IntoIterator<Item = TestOp>, faults: &FaultLog) {
    assert_eq!(found(all, faults), None);
}

#[track_caller]
fn assert_violated(all: impl IntoIterator<Item = TestOp>, faults: &FaultLog, expected: &str) {
    assert_evidence(found(all, faults), expected);
}

#[test]
fn evidence_has_one_line_for_each_rule() {
    let ops = [
        publish(1, (2_000, 2_010), 7),
        publish(1, (2_020, 2_030), 8),
        read(2, ms(2_040), &[(1, 8)]),
        read(2, ms(2_500), &[(1, 7), (4, 9)]),
    ];
    let found = found(ops, &no_faults()).unwrap();
    assert_eq!(found.lines().count(), 3, "{found}");
}

/// A view in which puts publish, deletes withdraw, and a get returns its value as that of c1.
fn view(request: &Request, response: Option<&Response>) -> Option<RegistryCall> {
    let key = request.key();
    match (request, response) {
        (Request::Put(_, value), _) => Some(RegistryCall::Publishes { key, value: *value }),
        (Request::Delete(_), _) => Some(RegistryCall::Withdraws { key }),
        (Request::Get(_), Some(Response::Found(found, _))) => {
            let shown = found.iter().map(|value| (c(1), *value)).collect();
            let shown = Some(shown);
            Some(RegistryCall::Sees { key, shown })
        }
        (Request::Get(_), _) => Some(RegistryCall::Sees { key, shown: None }),
        (Request::Cas(..), _) => None,
    }
}

#[test]
fn history_is_converted_for_the_checker() {
    let mut history = History::<KvMode>::default();
    let written = || Outcome::Ok(Response::Written(Revision(1)));
    let found = Outcome::Ok(Response::Found(Some(value(7)), Revision(1)));
    for (client, request, outcome) in [
        (1, Request::Put(KEY, value(7)), Some(written())),
        (1, Request::Put(KEY, value(8)), Some(Outcome::Failed)),
        (1, Request::Delete(KEY), Some(Outcome::Unknown)),
        (1, Request::Cas(KEY, None, value(9)), Some(written())),
        (2, Request::Get(KEY), Some(Outcome::Failed)),
        (2, Request::Get(KEY), Some(found)),
        (2, Request::Get(KEY), None),
    ] {
        let op = history.invoke(ms(5), c(client), request);
        if let Some(outcome) = outcome {
            history.end(ms(6), op, outcome);
        }
    }
    let RegistryHistory { updates, reads } = history.erased().registry_history(&AnyView::new(view));
    let texts: Vec<String> = updates.iter().map(RegistryUpdate::to_string).collect();
    assert_eq!(
        texts,
        [
            "c1 published k1=v7 at 0.005000s (#0)",
            "c1 published k1=v8 at 0.005000s (#1)",
            "c1 withdrew from k1 at 0.005000s (#2)",
        ]
    );
    let acknowledged = updates.iter().map(|it| it.acknowledged.map(|at| at.at));
    assert_eq!(acknowledged.collect::<Vec<_>>(), [Some(ms(6)), None, None]);
    assert_eq!(reads.len(), 1);
    assert_eq!(reads[0].to_string(), "c2 read k1 at 0.005000s (#5)");
    assert_eq!(*reads[0].found, [(c(1), value(7))]);
    assert_eq!(reads[0].returned.at, ms(6));
}

#[test]
fn guarantee_passes_its_bounds_to_the_checker() {
    let violated = |lag, gone, recovery, crashes: bool| {
        let [lag, gone, recovery] = [lag, gone, recovery].map(Span::millis);
        let guarantee: Guarantee<KvMode> = Guarantee::Registry {
            view,
            lag,
            gone,
            recovery,
        };
        assert_eq!(guarantee.name(), "service_registry");
        let mut history = History::<KvMode>::default();
        assert!(!is_used(&guarantee, &history));
        let written = Outcome::Ok(Response::Written(Revision(1)));
        let put = history.invoke(ms(2_000), c(1), Request::Put(KEY, value(7)));
        history.end(ms(2_010), put, written);
        let get = history.invoke(ms(3_000), c(2), Request::Get(KEY));
        let found = crashes.then(|| value(7));
        let found = Outcome::Ok(Response::Found(found, Revision(1)));
        history.end(ms(3_001), get, found);
        assert!(is_used(&guarantee, &history));
        let mut faults = no_faults();
        if crashes {
            faults.client_crashed(c(1), ms(2_010));
        }
        evidence(findings(&guarantee, &history, &faults)).is_some()
    };
    assert!(violated(990, 9_000, 2_009, false) && !violated(991, 0, 2_009, false));
    assert!(!violated(990, 0, 2_010, false));
    assert!(violated(9_000, 990, 2_009, true) && !violated(0, 991, 2_009, true));
    assert!(!violated(0, 990, 2_010, true));
}

#[test]
fn long_histories_are_checked_fast() {
    // Three hundred publishers that publish again and again, and reads of all of them.
    let mut all = Vec::new();
    for turn in 0..scaled(100) {
        let begins = 2_000 + 500 * turn;
        let name = |client: u32| 1_000 * turn + u64::from(client);
        all.extend((1..=300).map(|client| publish(client, (begins, begins + 10), name(client))));
        let shown: Vec<(u32, u64)> = (1..=300).map(|client| (client, name(client))).collect();
        let at = |client: u32| ms(begins + 100) + Span::micros(u64::from(client));
        all.extend((1..=100).map(|client| read(client, at(client), &shown)));
    }
    let mut faults = no_faults();
    for step in 0..500 {
        faults.instant_fault(
            Scope::Node(c(1 + step % 300)),
            ms(100 * u64::from(step)),
            Span::ZERO,
        );
    }
    assert_holds(all, &faults);
}
