//! Time to live: a value that has expired is not returned.
//!
//! A value lives from the instant at which it was written, at the latest the return of its write, and again from each
//! access that renewed it: a put-if-absent that returned it. The writer's clock may be ahead, and the clock of the
//! server that returns the value behind, each by the skew since then. A write of unknown outcome is not checked, since
//! it may have taken effect at any time. A renewal of unknown outcome may have reached each server just before the value
//! expired, so it can have extended its life by one time to live for each server.
//!
//! A put that is returned under a newer revision than it was acknowledged with was executed a second time: the client
//! had sent it to another server before, which received it late. The instant of that execution is not known, so such a
//! value is not checked either. A put-if-absent that was duplicated or sent to several servers counts as a renewal of unknown outcome, and
//! may write its value again. A store without revisions shows no second execution, so there no duplicated put is checked.

use netsplit::kv::{Key, Request, Revision, Value};
use netsplit::{SortedMap, Span, Time};

use super::prelude::*;

/// The resolution of the stores' clocks.
pub(super) const TICK: Span = Span::millis(1);

pub(super) struct Expires(pub(super) AnyView<KvCall>);

impl Checker for Expires {
    fn profile(&self) -> CheckerProfile {
        let expires = |call: &Call| call.life.is_some() && call.written_revision().is_some();
        CheckerProfile::new(
            CheckedOperations::Store(self.0.clone(), expires),
            &[IsExpiry, ComparesValues],
        )
    }

    fn check(&self, histories: &mut CheckerHistories<'_>, faults: &FaultLog) -> Findings {
        check(histories.calls(&self.0), faults)
    }

    fn judged(&self, histories: &mut CheckerHistories<'_>, _: FinishedRun<'_>) -> Judged {
        Judged::all(reads_after_expiry(histories.calls(&self.0)))
    }

    fn controls(&self) -> &'static [NegativeControl] {
        &[]
    }
}

/// Number of reads that began when the time to live of a write of their key was over. No other read can find an expired value.
fn reads_after_expiry(calls: &[Call]) -> usize {
    let mut expiries: SortedMap<Key, Time> = SortedMap::new();
    for call in calls.iter().filter(|it| it.written_revision().is_some()) {
        if let Some((at, ttl)) = call.returned_at.zip(call.life) {
            let first = expiries.entry(call.request.key()).or_insert(Time::NEVER);
            *first = (at + ttl).min(*first);
        }
    }
    let reads = calls.iter().filter(|call| call.observed().is_some());
    reads
        .filter(|it| {
            expiries
                .get(&it.request.key())
                .is_some_and(|at| *at < it.invoked_at)
        })
        .count()
}

/// Checks a history. Values without a time to live are left out.
pub(crate) fn check(calls: &[Call], faults: &FaultLog) -> Findings {
    let servers = faults.servers().len().max(1);
    let mut writes: SortedMap<Value, &Call> = SortedMap::new();
    let mut renewals: SortedMap<Value, Vec<(u64, Time)>> = SortedMap::new();
    let mut unknown: SortedMap<Key, Vec<u64>> = SortedMap::new();
    let names_servers = calls.iter().any(|call| call.server.is_some());
    for call in calls {
        let mut is_duplicated =
            call.written_revision() == Some(Revision(0)) && call.may_be_written_twice(faults);
        if let Request::Cas(key, ..) = call.request {
            let until = call.returned_at.unwrap_or(Time::NEVER);
            is_duplicated = names_servers && call.server.is_none()
                || faults.has_duplicated(call.client, call.invoked_at, until);
            if let (Some(value), Some(at)) = (call.read_value(), call.returned_at) {
                renewals.entry(value).or_default().push((call.invoked, at));
            }
            if is_duplicated || call.returned_at.is_none() {
                unknown.entry(key).or_default().push(call.invoked);
            }
        }
        if let (Some(value), Some(_)) = (call.value_to_write(), call.written_revision())
            && !is_duplicated
        {
            writes.insert(value, call);
        }
    }
    for renewals in renewals.values_mut() {
        renewals.sort_unstable();
        let mut latest = Time::ZERO;
        for (_, at) in renewals {
            latest = latest.max(*at);
            *at = latest;
        }
    }
    unknown.values_mut().for_each(|calls| calls.sort_unstable());
    let mut violations = Vec::new();
    for call in calls {
        let Some((value, write)) = call
            .read_value()
            .and_then(|value| Some((value, *writes.get(&value)?)))
        else {
            continue;
        };
        let (Some(ttl), Some(written_at)) = (write.life, write.returned_at) else {
            continue;
        };
        let is_put = matches!(write.request, Request::Put(..));
        if is_put && call.read_revision() > write.written_revision() {
            continue;
        }
        let renewals = renewals.get(&value).map_or(&[][..], Vec::as_slice);
        let before = renewals.partition_point(|(invoked, _)| *invoked < call.invoked);
        let renewed = before.checked_sub(1).map(|last| renewals[last].1);
        let latest = renewed.map_or(written_at, |at| at.max(written_at));
        let unknown = unknown.get(&call.request.key());
        let unknown = unknown.map_or(0, |calls| calls.partition_point(|at| *at < call.invoked));
        let read_until = call.returned_at.unwrap_or(Time::NEVER);
        let skew = faults.clock_skew_in(write.invoked_at, read_until) * 2 + TICK;
        let expired = latest + (ttl + skew) * (1 + (unknown * servers) as u64);
        if call.invoked_at > expired {
            let age = call.invoked_at.since(latest);
            violations.push(counterexample!(
                StaleRead,
                [call],
                "{value} has a time to live of {ttl}, but was read {age} after its last write or renewal: {call}"
            ));
        }
    }
    Findings::from_violations(violations)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_util::{create, evidence, get, ms, no_faults, put, renew, with_clock_skew};

    /// A put with a time to live of 100 ms, and a read of its value.
    fn put_and_read(written: u64, read: u64) -> [Call; 2] {
        [
            put(1, (written, written + 10), 7, 1).with_ttl(100),
            get(2, (read, read + 1), Some(7), 1),
        ]
    }

    #[test]
    fn put_that_was_executed_twice_is_not_checked() {
        let found = |revision| {
            [
                put(1, (10, 20), 7, 5).with_ttl(100),
                get(2, (500, 501), Some(7), revision),
            ]
        };
        assert!(evidence(check(&found(5), &no_faults())).is_some());
        assert_eq!(check(&found(6), &no_faults()), Findings::default());
    }

    #[test]
    fn duplicated_put_is_checked_only_if_it_has_a_revision() {
        for (revision, duplicated, holds) in [(0, 19, true), (0, 20, false), (1, 19, false)] {
            let write = put(1, (10, 20), 7, revision).with_ttl(100);
            let mut faults = no_faults();
            faults.message_duplicated(write.client, ms(duplicated));
            let result = check(&[write, get(2, (500, 501), Some(7), revision)], &faults);
            assert_eq!(result.holds(), holds);
        }
    }

    #[test]
    fn value_is_returned_until_its_time_to_live_ends() {
        let found = |at| put_and_read(10, at);
        assert_eq!(check(&found(121), &no_faults()), Findings::default());
        let found = evidence(check(&found(122), &no_faults())).unwrap();
        assert!(
            found.contains("v7 has a time to live of 100ms, but was read 102ms after"),
            "{found}"
        );
    }

    #[test]
    fn clock_skew_counts_twice() {
        let found = |at| put_and_read(10, at);
        assert_eq!(check(&found(131), &with_clock_skew(5)), Findings::default());
        assert!(evidence(check(&found(132), &with_clock_skew(5))).is_some());
    }

    #[test]
    fn clock_skew_that_is_over_before_the_write_does_not_count() {
        let calls = put_and_read(50, 162);
        for (ends, holds) in [(39, false), (40, true)] {
            let mut faults = with_clock_skew(5);
            faults.clocks_measured(ms(ends), Span::ZERO);
            assert_eq!(check(&calls, &faults).holds(), holds);
        }
    }

    #[test]
    fn clock_step_after_the_read_does_not_count() {
        let calls = put_and_read(50, 162);
        for (begins, holds) in [(163, true), (164, false)] {
            let mut faults = no_faults();
            faults.clocks_measured(ms(begins), Span::ZERO);
            faults.clocks_measured(ms(begins), Span::millis(5));
            assert_eq!(check(&calls, &faults).holds(), holds);
        }
    }

    #[test]
    fn put_if_absent_renews_and_a_get_does_not() {
        let calls = |access: fn(u32, (u64, u64), u64) -> Call, at| {
            let write = create(1, (10, 20), 7, 1).with_ttl(100);
            [
                write,
                access(1, (60, 70), 7),
                get(2, (at, at + 1), Some(7), 1),
            ]
        };
        let renew = |server, at, name| renew(server, at, name, 1);
        let read = |server, at, name| get(server, at, Some(name), 1);
        assert_eq!(check(&calls(renew, 171), &no_faults()), Findings::default());
        assert!(evidence(check(&calls(renew, 172), &no_faults())).is_some());
        assert!(evidence(check(&calls(read, 171), &no_faults())).is_some());
    }

    #[test]
    fn put_if_absent_does_not_renew_an_expired_value() {
        let calls = [
            create(1, (10, 20), 7, 1).with_ttl(100),
            renew(1, (122, 130), 7, 1),
        ];
        assert!(evidence(check(&calls, &no_faults())).is_some());
    }

    #[test]
    fn renewal_of_unknown_outcome_extends_by_one_time_to_live_for_each_server() {
        let calls = |at| {
            let write = create(1, (10, 20), 7, 1).with_ttl(100);
            let access = renew(1, (60, 70), 7, 1).unanswered();
            [write, access, get(2, (at, at + 1), Some(7), 1)]
        };
        assert_eq!(check(&calls(424), &no_faults()), Findings::default());
        assert!(evidence(check(&calls(425), &no_faults())).is_some());
    }

    #[test]
    fn value_without_time_to_live_or_acknowledgement_is_not_checked() {
        let late = get(2, (500, 501), Some(7), 1);
        assert_eq!(
            check(&[put(1, (10, 20), 7, 1), late], &no_faults()),
            Findings::default()
        );
        let unknown = put(1, (10, 20), 7, 1).with_ttl(100).unanswered();
        assert_eq!(check(&[unknown, late], &no_faults()), Findings::default());
    }

    #[test]
    fn retried_put_if_absent_may_write_or_renew_later() {
        let write = create(1, (10, 20), 7, 1).with_ttl(100);
        let (access, read) = (renew(1, (60, 70), 7, 1), get(2, (200, 201), Some(7), 1));
        let holds = |calls: [Call; 3]| check(&calls, &no_faults()).holds();
        assert!(!holds([write, access, read]));
        assert!(holds([write.retried(), access, read]));
        assert!(holds([write, access.retried(), read]));
        assert!(
            !holds([write, access, read].map(Call::retried)),
            "the view names no servers"
        );
    }
}
