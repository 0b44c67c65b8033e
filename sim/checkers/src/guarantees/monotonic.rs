//! Monotonicity: in one incarnation of a server, the revisions of a key that it returns or acknowledges never decrease.
//!
//! Revisions are timestamps that can be compared. Once a server returned a revision, or acknowledged a write with it,
//! no later response may return an older one, and later writes get newer ones. A key that is absent may have expired,
//! which is no violation. But the revision that such a response names, that of a delete, counts from then on. A server
//! may forget everything in a crash, so each incarnation is checked alone.
//!
//! A server need not remember a value that expired. Where a newer value with a shorter time to live has expired, a
//! server that never received it still replicates the older value, and to return that is no violation.

use std::cell::LazyCell;

use netsplit::kv::{Key, Response, Revision};
use netsplit::{NodeId, SortedMap};

use super::prelude::*;
use crate::history::kv_calls::by_key;

pub(super) struct Monotonic(pub(super) AnyView<KvCall>);

impl Checker for Monotonic {
    fn profile(&self) -> CheckerProfile {
        CheckerProfile::of_responses(&self.0, &[NeedsRevisions, NeedsServers, ComparesValues])
    }

    fn check(&self, histories: &mut CheckerHistories<'_>, faults: &FaultLog) -> Findings {
        check(histories.calls(&self.0), faults)
    }

    fn judged(&self, histories: &mut CheckerHistories<'_>, _: FinishedRun<'_>) -> Judged {
        Judged::selected(&self.profile(), histories)
    }

    fn controls(&self) -> &'static [NegativeControl] {
        &[]
    }
}

/// Checks a history. Calls whose response does not name its server are left out.
pub(crate) fn check(calls: &[Call], faults: &FaultLog) -> Findings {
    let mut incarnations: SortedMap<(Key, NodeId, usize), Vec<&Call>> = SortedMap::new();
    for call in calls {
        if let Some((server, incarnation)) = server_incarnation(call, faults) {
            let responses = incarnations.entry((call.request.key(), server, incarnation));
            responses.or_default().push(call);
        }
    }
    let keys = LazyCell::new(|| by_key(calls));
    let mut violations = Vec::new();
    for ((key, server, _), calls) in incarnations {
        let is_excused = |call: &Call, before: &Call| {
            let key_calls = keys.get(&key);
            key_calls.is_some_and(|it| it.explains_older_value(call, revision_of(before), faults))
        };
        check_incarnation(server, calls, is_excused, &mut violations);
    }
    Findings::from_violations(violations)
}

/// The server that responded to a call, and its incarnation; none if the server is not known or crashed during the
/// call.
fn server_incarnation(call: &Call, faults: &FaultLog) -> Option<(NodeId, usize)> {
    let (server, returned_at) = (call.server?, call.returned_at?);
    let incarnation = faults.incarnation(server, call.invoked_at, returned_at)?;
    Some((server, incarnation))
}

/// Checks the responses of one incarnation of a server about one key. `is_excused` tells whether a call may return an
/// older value than the call before it.
fn check_incarnation(
    server: NodeId,
    mut calls: Vec<&Call>,
    is_excused: impl Fn(&Call, &Call) -> bool,
    violations: &mut Vec<Counterexample>,
) {
    let mut returns = calls.clone();
    calls.sort_by_number(|call| call.invoked);
    returns.sort_by_number(|call| call.returned);
    let mut returns = returns.into_iter().peekable();
    let (mut newest, mut newest_value): (Option<&Call>, Option<&Call>) = (None, None);
    for call in calls {
        while let Some(before) = returns.next_if(|before| before.returned < call.invoked) {
            let is_newer = |than: Option<&Call>| {
                than.is_none_or(|than| revision_of(before) > revision_of(than))
            };
            if is_newer(newest) {
                newest = Some(before);
            }
            if is_newer(newest_value) && has_value(before) {
                newest_value = Some(before);
            }
        }
        let is_write = call.written_revision().is_some();
        let revision = revision_of(call);
        // A delete of a deleted key changes nothing, and needs no new revision.
        let replaced = if call.is_delete() {
            newest_value
        } else {
            newest
        };
        let same = replaced.filter(|before| is_write && revision == revision_of(before));
        let same = same.filter(|before| has_value(before) || revision > Revision(0));
        let older = newest.filter(|before| revision < revision_of(before));
        if (is_write || call.read_value().is_some())
            && let Some(before) = older.or(same)
            && !is_excused(call, before)
        {
            violations.push(violation(server, before, call));
        }
    }
}

/// The revision that a response names.
fn revision_of(call: &Call) -> Revision {
    match call.response {
        Some(Response::Found(_, revision) | Response::Written(revision)) => revision,
        None => Revision(0),
    }
}

fn has_value(call: &Call) -> bool {
    call.read_value().is_some() || call.written_revision().is_some() && !call.is_delete()
}

fn violation(server: NodeId, before: &Call, call: &Call) -> Counterexample {
    let key = call.request.key();
    let what = if call.written_revision().is_some() {
        format!("{server} acknowledged a write of {key} whose revision is not newer")
    } else if has_value(before) {
        format!("{server} returned an older value of {key}")
    } else {
        format!("{server} returned a deleted value of {key}")
    };
    counterexample!(
        StaleRead,
        [server, before, call],
        "{what}: {before}, then {call}"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_util::{
        delete, evidence, get, no_faults, put, scaled, with_clock_skew, with_crash,
    };

    #[track_caller]
    fn assert_violated(calls: &[Call], of: &str) {
        let evidence = evidence(check(calls, &no_faults())).unwrap_or_else(|| panic!("it passes"));
        assert!(evidence.contains(of), "{evidence}");
    }

    #[track_caller]
    fn assert_holds(calls: &[Call]) {
        assert_eq!(check(calls, &no_faults()), Findings::default());
    }

    #[test]
    fn server_returns_the_same_or_a_newer_revision() {
        assert_holds(&[get(1, (1, 2), Some(7), 5), get(1, (3, 4), Some(7), 5)]);
        assert_violated(
            &[get(1, (1, 2), Some(7), 5), get(1, (3, 4), Some(6), 4)],
            "returned an older value of k1",
        );
    }

    #[test]
    fn server_returns_a_write_that_it_acknowledged() {
        assert_holds(&[put(1, (1, 2), 7, 5), get(1, (3, 4), Some(7), 5)]);
        assert_violated(
            &[put(1, (1, 2), 7, 5), get(1, (3, 4), Some(6), 4)],
            "returned an older value of k1",
        );
    }

    #[test]
    fn older_revision_is_allowed_at_another_server_or_concurrently() {
        assert_holds(&[get(1, (1, 2), Some(7), 5), get(2, (3, 4), Some(6), 4)]);
        assert_holds(&[get(1, (1, 3), Some(7), 5), get(1, (3, 4), Some(6), 4)]);
    }

    #[test]
    fn deleted_value_returns_only_with_a_newer_revision() {
        assert_holds(&[delete(1, (1, 2), 5), get(1, (3, 4), Some(7), 6)]);
        assert_violated(
            &[delete(1, (1, 2), 5), get(1, (3, 4), Some(7), 4)],
            "returned a deleted value of k1",
        );
        assert_violated(
            &[get(1, (1, 2), None, 5), get(1, (3, 4), Some(7), 4)],
            "returned a deleted value of k1",
        );
    }

    #[test]
    fn absent_key_may_have_expired() {
        assert_holds(&[put(1, (1, 2), 7, 5), get(1, (3, 4), None, 0)]);
    }

    #[test]
    fn older_value_may_return_after_a_newer_one_expired() {
        let older = |life, at| {
            [
                put(2, (1, 2), 6, 4).with_ttl(1_000),
                put(1, (10, 11), 7, 5).with_ttl(life),
                get(1, (at, at + 5), Some(6), 4),
            ]
        };
        assert_violated(&older(100, 104), "returned an older value of k1");
        assert_holds(&older(100, 105));
        assert_eq!(
            check(&older(100, 95), &with_clock_skew(5)),
            Findings::default()
        );
        // With an equal time to live the newer value expires first only if a clock was ahead then, and is behind now.
        assert_violated(&older(1_000, 1_200), "returned an older value of k1");
        assert_eq!(
            check(&older(1_000, 1_200), &with_clock_skew(1)),
            Findings::default()
        );
        let lives_longer = check(&older(1_002, 1_200), &with_clock_skew(1));
        assert!(evidence(lives_longer).is_some());
        // A value does not supersede itself, although the time of its write is unknown.
        let [found, _, read] = older(1_000, 1_200);
        let calls = [found.unanswered(), put(1, (10, 11), 7, 5), read];
        assert!(evidence(check(&calls, &with_clock_skew(1))).is_some());
        // A still newer value that has not expired binds, unless it was superseded itself, at any server.
        let lasts = put(1, (20, 21), 8, 6).with_ttl(1_000);
        let supersedes = put(2, (30, 31), 9, 7).with_ttl(100);
        let with = |more: &[Call]| [&older(100, 200)[..], more].concat();
        assert_violated(&with(&[lasts]), "returned an older value of k1");
        assert_holds(&with(&[lasts, supersedes]));
        // A write must be newer than an expired value, too.
        let write = [
            put(1, (10, 11), 7, 5).with_ttl(100),
            put(1, (500, 501), 8, 4),
        ];
        assert_violated(&write, "whose revision is not newer");
    }

    #[test]
    fn duplicated_write_counts_with_its_newest_revision_read() {
        // It was executed at revisions 5 and 7, and the response named the first.
        let duplicated = put(2, (10, 11), 7, 5).with_ttl(100);
        let calls = [
            put(2, (1, 2), 6, 4),
            duplicated,
            get(1, (20, 21), Some(7), 7),
            get(1, (200, 201), Some(6), 4),
        ];
        assert_holds(&calls);
        let lasts = put(2, (10, 11), 7, 5);
        assert_violated(
            &[calls[0], lasts, calls[2], calls[3]],
            "returned an older value of k1",
        );
    }

    #[test]
    fn write_gets_a_newer_revision_than_the_value_that_it_replaces() {
        assert_holds(&[get(1, (1, 2), Some(7), 5), put(1, (3, 4), 8, 6)]);
        assert_violated(
            &[get(1, (1, 2), Some(7), 5), put(1, (3, 4), 8, 5)],
            "whose revision is not newer",
        );
        assert_violated(
            &[delete(1, (1, 2), 5), put(1, (3, 4), 8, 4)],
            "whose revision is not newer",
        );
    }

    #[test]
    fn crashed_server_may_return_an_older_revision() {
        let calls = [put(1, (10, 20), 7, 5), get(1, (30, 40), Some(6), 4)];
        for (crashes, holds) in [(9, false), (10, true), (25, true), (40, true), (41, false)] {
            let result = check(&calls, &with_crash(1, crashes, crashes));
            assert_eq!(result.holds(), holds, "crashes at {crashes}");
        }
    }

    #[test]
    fn long_histories_are_checked_fast() {
        let calls: Vec<Call> = (0..scaled(100_000))
            .map(|n| put(1, (10 * n, 10 * n + 25), n, n + 1))
            .collect();
        assert_holds(&calls);
    }

    #[test]
    fn only_a_delete_may_repeat_the_revision_of_a_delete() {
        let deleted = delete(1, (1, 2), 5);
        assert_holds(&[deleted, delete(1, (3, 4), 5)]);
        assert_holds(&[deleted, put(1, (3, 4), 7, 6)]);
        assert_violated(&[deleted, put(1, (3, 4), 7, 5)], "is not newer");
    }

    #[test]
    fn retried_write_may_have_expired_under_a_newer_revision() {
        let brief = put(2, (10, 11), 8, 4).with_ttl(100);
        let calls = |brief| {
            [
                put(2, (1, 2), 6, 3),
                brief,
                put(1, (20, 21), 7, 5),
                get(1, (500, 501), Some(6), 3),
            ]
        };
        assert_holds(&calls(brief.retried()));
        assert_violated(&calls(brief), "returned an older value");
    }
}
