//! Session guarantees: in one session a client never reads an older revision, and a value that was returned is never
//! revoked.
//!
//! The rules are for stores that accept writes at one place, where operations are linearizable, and have replicas that
//! may return stale values. Every response names a revision of its key: the one that it read, also of an absent key, or
//! the one that it created. The first rule combines monotonic reads, monotonic writes and read your writes. Three
//! rules follow, for each key:
//!
//! 1. *Sessions are monotonic.* A session is one incarnation of a client. Once a response named a revision, no later
//!    operation of the session returns an older one, at any server.
//! 2. *A revision has one value*, in every response that names it, whether of a read or of the write that created it.
//! 3. *Returned revisions are committed.* Once any client received a revision, no linearizable operation that is
//!    invoked later returns an older one.
//!
//! Under the first and the third rule a write creates a newer revision, so it must not return the same one either. The
//! order is that of the clients: a response binds the operations that are invoked after it. Concurrent operations do
//! not bind each other, and a write may take effect at any time within its call, however often it was sent.
//!
//! An operation of unknown outcome returned nothing, so it neither binds nor is bound, and its value may appear at any
//! later time. A client that restarted may have lost the token that it presents to replicas, so it starts a new
//! session. The third rule holds across sessions.
//!
//! [`super::no_phantom_reads`] checks that returned values were written before, and [`super::linearizable`] that the
//! linearizable operations are linearizable.

use hashbrown::HashMap;
use netsplit::kv::{Key, Response, Revision, Value};
use rustc_hash::FxBuildHasher;

use super::prelude::*;
use crate::history::kv_calls::by_key;

pub(crate) struct SessionOrder {
    pub(crate) view: AnyView<KvCall>,
    pub(crate) strong: AnyView<KvCall>,
}

impl Checker for SessionOrder {
    fn profile(&self) -> CheckerProfile {
        let properties = &[
            NeedsRevisions,
            NeedsUnansweredWrites,
            ComparesValues,
            AllowsStaleReads,
        ];
        CheckerProfile::of_responses(&self.view, properties)
    }

    fn check(&self, histories: &mut CheckerHistories<'_>, faults: &FaultLog) -> Findings {
        let (calls, linearizable) = histories.both(&self.view, &self.strong);
        check(calls, linearizable, faults)
    }

    fn judged(&self, histories: &mut CheckerHistories<'_>, _: FinishedRun<'_>) -> Judged {
        Judged::selected(&self.profile(), histories)
    }

    fn controls(&self) -> &'static [NegativeControl] {
        &[]
    }
}

/// Checks a history: all its calls, and those among them that are linearizable. The fault log holds the clients'
/// crashes.
pub(crate) fn check(calls: &[Call], linearizable: &[Call], faults: &FaultLog) -> Findings {
    Findings::from_rules(violations(calls, linearizable, faults))
}

/// The violations of each rule.
fn violations(
    calls: &[Call],
    linearizable: &[Call],
    faults: &FaultLog,
) -> [Vec<Counterexample>; 3] {
    [
        non_monotonic_sessions(calls, faults),
        ambiguous_revisions(calls),
        revoked_revisions(calls, linearizable),
    ]
}

/// Rule 1: in a session revisions do not decrease.
fn non_monotonic_sessions(calls: &[Call], faults: &FaultLog) -> Vec<Counterexample> {
    let mut violations = Vec::new();
    for (key, of_key) in by_key(calls) {
        let calls = of_key.calls.into_iter();
        let sessions = calls.filter_map(|it| Some(((it.client, session(it, faults)?), it)));
        let mut sessions: Vec<_> = sessions.collect();
        sessions.sort_by_key(|(session, _)| *session);
        let sessions = sessions.chunk_by(|one, next| one.0 == next.0);
        // With many clients and keys most sessions have one call, which nothing binds.
        let regressions = sessions.filter(|it| it.len() > 1).flat_map(|session| {
            let calls: Vec<&Call> = session.iter().map(|(_, call)| *call).collect();
            regressions(&calls, &calls)
        });
        for (before, call) in regressions {
            let client = call.client;
            let what = match call.written_revision() {
                Some(_) => format!("a write of {key} by {client} is not newer than its session"),
                None => format!("{client} read an older revision of {key} in one session"),
            };
            violations.push(counterexample!(
                StaleRead,
                [before, call],
                "{what}: {before}, then {call}"
            ));
        }
    }
    violations
}

/// The session of a call; none if it was not answered, or its client crashed during the call.
fn session(call: &Call, faults: &FaultLog) -> Option<usize> {
    faults.incarnation(call.client, call.invoked_at, call.returned_at?)
}

/// Rule 2: all responses that name a revision agree on its value.
fn ambiguous_revisions(calls: &[Call]) -> Vec<Counterexample> {
    let mut firsts: HashMap<(Key, Revision), (&Call, Option<Value>), FxBuildHasher> =
        HashMap::default();
    let mut violations = Vec::new();
    for call in calls {
        let Some((revision, value)) = named_revision(call) else {
            continue;
        };
        let key = call.request.key();
        let (first, other) = *firsts.entry((key, revision)).or_insert((call, value));
        if value != other {
            violations.push(counterexample!(
                WrongAnswer,
                [first, call],
                "revision {revision} of {key} has two values: {first}, and {call}"
            ));
        }
    }
    violations
}

/// Rule 3: a linearizable operation never returns an older revision than an earlier response to any client.
fn revoked_revisions(calls: &[Call], linearizable: &[Call]) -> Vec<Counterexample> {
    let (all, linearizable) = (by_key(calls), by_key(linearizable));
    let mut violations = Vec::new();
    for (key, key_calls) in linearizable {
        let all = all.get(&key).map_or(&[][..], |it| &it.calls);
        for (before, call) in regressions(all, &key_calls.calls) {
            let what = match call.written_revision() {
                Some(_) => format!("a write of {key} is not newer than a revision returned before"),
                None => format!("a revision of {key} was returned and then revoked"),
            };
            violations.push(counterexample!(
                WrongAnswer,
                [before, call],
                "{what}: {before}, then {call}"
            ));
        }
    }
    violations
}

/// The calls that return an older revision than a response before their invocation, or that write and do not create a
/// newer one, each after the newest such response. In O(n log n).
fn regressions<'a>(responses: &[&'a Call], calls: &[&'a Call]) -> Vec<(&'a Call, &'a Call)> {
    let mut responses = responses.to_vec();
    responses.sort_by_number(|response| response.returned);
    let mut responses = responses.into_iter().peekable();
    let mut calls = calls.to_vec();
    calls.sort_by_number(|call| call.invoked);
    let mut newest: Option<(&Call, Revision)> = None;
    let mut found = Vec::new();
    for call in calls {
        while let Some(response) = responses.next_if(|it| it.returned < call.invoked) {
            // Of several responses that name one revision the first is the evidence.
            if let Some((revision, _)) = named_revision(response)
                && newest.is_none_or(|(_, newest)| newest < revision)
            {
                newest = Some((response, revision));
            }
        }
        let Some((before, bound)) = newest else {
            continue;
        };
        let is_regression = match call.response {
            None => false,
            Some(Response::Found(_, read)) => read < bound,
            Some(Response::Written(written)) => written <= bound,
        };
        if is_regression {
            found.push((before, call));
        }
    }
    found
}

/// The revision that a response names, and the value of the key at that revision.
fn named_revision(call: &Call) -> Option<(Revision, Option<Value>)> {
    match call.response? {
        Response::Found(value, revision) => Some((revision, value)),
        Response::Written(revision) => Some((revision, call.value_to_write())),
    }
}

#[cfg(test)]
mod tests;
