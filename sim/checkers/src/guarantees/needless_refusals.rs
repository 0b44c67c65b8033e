//! The other half of a [rate limit](super::rate_limit): a request is not refused while its key is below the limit.
//!
//! A server refuses a request if its bucket holds more than `burst` requests. It hears of admissions at other servers at
//! most `lag` late, so the admissions of a window of length `w` reach it within `w - lag` at least. Its bucket then holds at
//! most
//!
//! ```text
//! the level that one bucket for all admissions had `lag` ago  +  all admissions since
//! ```
//!
//! requests. If that is at most `burst`, the refusal was needless.
//!
//! A crash leads to no refusal: what the server has forgotten, and hears again from others, has been counted before. So
//! restarts are no excuse. Every other fault is one, until `recovery` after it, since it can delay what servers hear. Then
//! any bucket may be full, so the one for all admissions is at least full. It keeps a higher level up to one full bucket for each
//! server and each crash, since each empty bucket admits a burst that the others count. It drops the rest, which the sides of
//! a long partition have admitted.
//!
//! The distance between clocks counts as further delay, twice, because a slow clock also slows the leak.
//!
//! A request that took long may have been sent, and admitted, several times: once in each `resend`. One whose response was
//! lost may be admitted later, and a fault of its client may duplicate or delay a request. Either counts as a fault for its key.

use netsplit::kv::Key;
use netsplit::{LimitCall, NodeId, OpId, SortedMap, Span, Time};

use super::prelude::*;
use super::rate_limit::ONE;

/// A request under a limit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct LimitedRequest {
    /// The client.
    pub(crate) client: NodeId,
    /// The operation of the history.
    pub(crate) op: OpId,
    /// The key whose rate is limited.
    pub(crate) key: Key,
    /// When it was invoked, in world time.
    pub(crate) invoked_at: Time,
    /// When it returned, in world time, and whether it was admitted; none if its response was lost.
    pub(crate) returned: Option<(Time, bool)>,
}

/// A limit up to which servers admit every request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Limit {
    /// Requests per second.
    pub(crate) rate: u64,
    /// Requests above the rate that a single server admits at once.
    pub(crate) burst: u64,
    /// The longest time for which an admission can count in full.
    pub(crate) lag: Span,
    /// The shortest time after which a client sends a request again; zero if it never does.
    pub(crate) resend: Span,
    /// The time after the start of the run in which nothing is checked, since servers are not connected.
    pub(crate) startup: Span,
    /// The time after a fault in which nothing is checked.
    pub(crate) recovery: Span,
}

impl Checker for Bounded<AnyView<LimitCall>, Limit> {
    fn profile(&self) -> CheckerProfile {
        let time = self.bounds.startup.max(self.bounds.recovery) + self.bounds.lag;
        CheckerProfile::new(CheckedOperations::Admissions(self.view.clone()), &[]).after(time)
    }

    fn allow_drift(&mut self, drift: &dyn Drift) {
        let it = &mut self.bounds;
        drift.lengthen([&mut it.lag, &mut it.startup, &mut it.recovery]);
        it.resend = drift.on_fastest(it.resend);
    }

    fn check(&self, histories: &mut CheckerHistories<'_>, faults: &FaultLog) -> Findings {
        let requests = limited_requests(histories.history, &self.view);
        check(&requests, faults, self.bounds)
    }

    fn judged(&self, histories: &mut CheckerHistories<'_>, run: FinishedRun<'_>) -> Judged {
        judged(
            &limited_requests(histories.history, &self.view),
            run,
            self.bounds,
        )
    }

    fn controls(&self) -> &'static [NegativeControl] {
        &[]
    }
}

/// The requests under a limit, admitted or refused, and those whose response was lost.
fn limited_requests(history: AnyHistory<'_>, view: &AnyView<LimitCall>) -> Vec<LimitedRequest> {
    let limited = |(operation, call): (Header, LimitCall)| LimitedRequest {
        client: operation.client,
        op: operation.op,
        key: call.key,
        invoked_at: operation.invoked.at,
        returned: operation
            .returned()
            .map(|moment| (moment.at, call.admitted)),
    };
    history
        .viewed(view, Header::may_have_effect)
        .map(limited)
        .collect()
}

/// Checks a history.
pub(crate) fn check(requests: &[LimitedRequest], faults: &FaultLog, limit: Limit) -> Findings {
    let keys = by_key(requests);
    let violations = keys
        .values()
        .flat_map(|requests| check_key(requests, faults, limit));
    Findings::from_violations(violations.collect())
}

/// A request is judged if no fault would excuse its refusal.
fn judged(requests: &[LimitedRequest], run: FinishedRun<'_>, limit: Limit) -> Judged {
    let Limit {
        lag,
        startup,
        recovery,
        ..
    } = limit;
    let are_judged = by_key(requests).into_values().flat_map(|requests| {
        let excuses = Excuses::of(&requests, run.faults, startup, recovery);
        requests
            .into_iter()
            .map(move |it| it.returned.is_some() && !excuses.cover(it))
    });
    Judged::count(are_judged, || {
        match has_undisturbed_span(run.faults, startup, recovery, lag) {
            true => Requirement::UndisturbedKey,
            false => run.time_needed(startup.max(recovery), lag),
        }
    })
}

fn by_key(requests: &[LimitedRequest]) -> SortedMap<Key, Vec<&LimitedRequest>> {
    let mut keys: SortedMap<Key, Vec<&LimitedRequest>> = SortedMap::new();
    for request in requests {
        keys.entry(request.key).or_default().push(request);
    }
    keys
}

/// Faults that excuse the refusals of one key.
struct Excuses<'a> {
    faults: &'a FaultLog,
    startup: Span,
    recovery: Span,
    /// Periods in which servers may have admitted requests that no response shows. They are in order, and do not overlap.
    uncounted: Vec<(Time, Time)>,
}

impl<'a> Excuses<'a> {
    fn of(
        requests: &[&LimitedRequest],
        faults: &'a FaultLog,
        startup: Span,
        recovery: Span,
    ) -> Excuses<'a> {
        let periods = requests.iter().filter_map(|request| {
            let from = request.invoked_at;
            let until = request.returned.map_or(from + recovery, |(at, _)| at);
            let fault_end = faults.client_fault_end(request.client, from, until);
            Some((
                from,
                fault_end.or(request.returned.is_none().then_some(from))?,
            ))
        });
        let mut uncounted: Vec<(Time, Time)> = periods.collect();
        uncounted.sort_unstable();
        uncounted.dedup_by(|next, last| {
            let overlaps = next.0 <= last.1;
            if overlaps {
                last.1 = last.1.max(next.1);
            }
            overlaps
        });
        Excuses {
            faults,
            startup,
            recovery,
            uncounted,
        }
    }

    fn cover(&self, request: &LimitedRequest) -> bool {
        let since = earlier(request.invoked_at, self.recovery);
        let until = request.returned.map_or(Time::NEVER, |(at, _)| at);
        let over = self.uncounted.partition_point(|(_, ends)| *ends < since);
        request.invoked_at <= Time::ZERO + self.startup
            || self.faults.was_disturbed(since, until)
            || self
                .uncounted
                .get(over)
                .is_some_and(|(begins, _)| *begins <= until)
    }

    /// The end of each fault and of what it has delayed.
    fn ends(&self) -> impl Iterator<Item = Time> {
        let uncounted = self.uncounted.iter().map(|(_, ends)| *ends);
        let ends = self.faults.disturbance_ends().chain(uncounted);
        ends.map(|end| end + self.recovery)
    }
}

/// The needless refusals of one key.
fn check_key(requests: &[&LimitedRequest], faults: &FaultLog, limit: Limit) -> Vec<Counterexample> {
    let excuses = Excuses::of(requests, faults, limit.startup, limit.recovery);
    let admissions = Admissions::of(requests, &excuses, limit);
    let mut violations = Vec::new();
    for request in requests {
        let Some((returned_at, false)) = request.returned else {
            continue;
        };
        if excuses.cover(request) {
            continue;
        }
        let since = earlier(request.invoked_at, limit.recovery);
        let lag = limit.lag + faults.clock_skew_in(since, returned_at) * 2;
        let before = earlier(request.invoked_at, lag);
        let level = admissions.level_with_lag(before, returned_at, limit.rate);
        if level <= u128::from(limit.burst) * ONE {
            violations.push(counterexample!(
                WrongAnswer,
                [request.op, request.key],
                "a request for {} was refused at {returned_at}, where a server may count {} requests above the rate of {} a second, and {} are allowed ({})",
                request.key,
                level.div_ceil(ONE),
                limit.rate,
                limit.burst,
                request.op,
            ));
        }
    }
    violations
}

/// An admission, and the level after it of one bucket that counts all of them.
struct Admission {
    invoked_at: Time,
    /// When it returned.
    at: Time,
    /// How many times it may have been admitted.
    times: u128,
    level: u128,
}

/// All admissions of a key in the order of their returns, which is the latest that each can have happened.
struct Admissions {
    all: Vec<Admission>,
    /// Longest time from the invocation of a request to its return.
    longest: Span,
}

impl Admissions {
    fn of(requests: &[&LimitedRequest], excuses: &Excuses, limit: Limit) -> Admissions {
        let faults = excuses.faults;
        let admitted = requests.iter().filter_map(|request| {
            let (at, is_admitted) = request.returned?;
            let took = at.since(request.invoked_at).as_nanos();
            let resent = took.checked_div(limit.resend.as_nanos()).unwrap_or(0);
            // A refused request that was sent twice may have been admitted once.
            let times = u128::from(resent) + u128::from(is_admitted);
            (times > 0).then_some((at, times, request.invoked_at))
        });
        // An entry without admissions fills the bucket.
        let recovered = excuses.ends().map(|at| (at, 0, at));
        let mut admitted: Vec<(Time, u128, Time)> = admitted.chain(recovered).collect();
        admitted.sort_unstable();
        let (mut level, mut before) = (0, Time::ZERO);
        let full = |at| {
            let lag = limit.lag + faults.clock_skew_in(Time::ZERO, at) * 2;
            let unheard = u128::from(limit.rate) * u128::from(lag.as_nanos());
            (u128::from(limit.burst) + 1) * ONE + unheard
        };
        let with_level = |(at, times, invoked_at): (Time, u128, Time)| {
            level = drained(level, at.since(before), limit.rate) + times * ONE;
            if times == 0 {
                level = level.min(full(at) * incarnations(faults, at)).max(full(at));
            }
            before = at;
            Admission {
                invoked_at,
                at,
                times,
                level,
            }
        };
        let all: Vec<Admission> = admitted.into_iter().map(with_level).collect();
        let spans = all.iter().map(|it| it.at.since(it.invoked_at));
        let longest = spans.max().unwrap_or(Span::ZERO);
        Admissions { all, longest }
    }

    /// The level at `before`, and all admissions that may have happened from then until `at`. The response of such a one may
    /// return later.
    fn level_with_lag(&self, before: Time, at: Time, rate: u64) -> u128 {
        let first = self.all.partition_point(|admission| admission.at < before);
        let (old, since) = self.all.split_at(first);
        let old = old
            .last()
            .map_or(0, |last| drained(last.level, before.since(last.at), rate));
        let since = since.iter();
        let possible = since.take_while(|admission| admission.at <= at + self.longest);
        let possible = possible.filter(|admission| admission.invoked_at <= at);
        possible.fold(old, |level, admission| match admission.times {
            // The recovery from a fault has ended within the lag.
            0 => level.max(admission.level),
            times => level + times * ONE,
        })
    }
}

/// Number of server processes that can have started until an instant.
fn incarnations(faults: &FaultLog, until: Time) -> u128 {
    let servers = faults.servers().iter();
    servers
        .map(|server| 1 + faults.crashes_in(*server, Time::ZERO, until).len() as u128)
        .sum()
}

fn drained(level: u128, span: Span, rate: u64) -> u128 {
    level.saturating_sub(u128::from(rate) * u128::from(span.as_nanos()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_util::{
        KEY, c, evidence, ms, n, no_faults, with_clock_skew, with_crash, with_fault,
    };

    /// Three requests at once, and then ten a second.
    const LIMIT: Limit = Limit {
        rate: 10,
        burst: 3,
        lag: Span::millis(100),
        resend: Span::millis(200),
        startup: Span::millis(500),
        recovery: Span::secs(1),
    };

    fn request(invoked: u64, returned: Option<(u64, bool)>) -> LimitedRequest {
        LimitedRequest {
            client: c(1),
            op: OpId(invoked as u32),
            key: KEY,
            invoked_at: ms(invoked),
            returned: returned.map(|(at, admitted)| (ms(at), admitted)),
        }
    }

    /// Admitted requests at these milliseconds, and one that is refused at 5,000.
    fn refused_after(admitted: &[u64]) -> Vec<LimitedRequest> {
        let admitted = admitted.iter().map(|at| request(*at, Some((*at, true))));
        admitted
            .chain([request(5_000, Some((5_000, false)))])
            .collect()
    }

    fn holds(requests: &[LimitedRequest], faults: &FaultLog) -> bool {
        evidence(check(requests, faults, LIMIT)).is_none()
    }

    #[test]
    fn refusal_needs_more_admissions_than_the_burst() {
        assert!(holds(&refused_after(&[5_000; 4]), &no_faults()));
        let found = evidence(check(&refused_after(&[5_000; 3]), &no_faults(), LIMIT)).unwrap();
        assert_eq!(
            found,
            "a request for k1 was refused at 5.000000s, where a server may count 3 requests above the rate of 10 a second, and 3 are allowed (#5000)"
        );
    }

    #[test]
    fn slow_request_is_no_excuse_if_clients_never_resend() {
        let slow = [request(4_000, Some((5_000, false)))];
        assert!(holds(&slow, &no_faults()));
        let resend = Span::ZERO;
        assert!(evidence(check(&slow, &no_faults(), Limit { resend, ..LIMIT })).is_some());
    }

    #[test]
    fn admission_whose_response_returns_later_counts() {
        let with_late = |invoked| {
            let late = request(invoked, Some((5_020, true)));
            let mut requests = refused_after(&[5_000; 3]);
            requests.push(late);
            requests
        };
        assert!(holds(&with_late(5_000), &no_faults()));
        assert!(!holds(&with_late(5_001), &no_faults()));
    }

    #[test]
    fn admissions_count_in_full_for_the_lag_and_then_leak() {
        assert!(holds(&refused_after(&[4_900; 4]), &no_faults()));
        assert!(holds(&refused_after(&[4_801; 4]), &no_faults()));
        assert!(!holds(&refused_after(&[4_800; 4]), &no_faults()));
        assert!(!holds(&refused_after(&[4_899; 3]), &no_faults()));
    }

    #[test]
    fn skewed_clocks_count_twice_as_lag() {
        assert!(!holds(&refused_after(&[4_700; 4]), &no_faults()));
        assert!(holds(&refused_after(&[4_700; 4]), &with_clock_skew(100)));
    }

    #[test]
    fn restart_is_no_excuse_and_any_other_fault_is_one() {
        let refused = refused_after(&[]);
        assert!(!holds(&refused, &with_crash(1, 4_500, 4_900)));
        assert!(!holds(&refused, &with_crash(1, 4_500, 6_000)));
        for (ends, excused) in [(3_700, false), (3_701, true), (5_000, true)] {
            let faults = with_fault(Scope::link(n(1), n(2)), 3_000, ends);
            assert_eq!(holds(&refused, &faults), excused, "{ends}");
        }
    }

    /// The bucket holds up to five requests then, which takes half a second to leak to the burst of three.
    #[test]
    fn buckets_may_be_full_after_a_fault() {
        let faults = with_fault(Scope::link(n(1), n(2)), 3_000, 3_500);
        let refused = |at| [request(at, Some((at, false)))];
        assert!((4_500..4_800).all(|at| holds(&refused(at), &faults)));
        assert!(!holds(&refused(4_800), &faults));
    }

    /// Three full buckets hold 15 requests, and four 20.
    #[test]
    fn level_outlasts_a_fault_up_to_a_bucket_for_each_server_and_crash() {
        let mut faults = with_fault(Scope::link(n(1), n(2)), 3_000, 3_500);
        let refused = |at| {
            let admitted = vec![request(3_400, Some((3_400, true))); 100];
            [admitted, vec![request(at, Some((at, false)))]].concat()
        };
        assert!(holds(&refused(5_799), &faults));
        assert!(!holds(&refused(5_800), &faults));
        faults.crashed(n(1), ms(3_600));
        assert!(holds(&refused(6_299), &faults));
        assert!(!holds(&refused(6_300), &faults));
    }

    #[test]
    fn later_clock_fault_fills_no_bucket() {
        let mut faults = with_fault(Scope::link(n(1), n(2)), 3_000, 3_500);
        // The world measures the clocks before and after a step.
        faults.clocks_measured(ms(6_000), Span::ZERO);
        faults.clocks_measured(ms(6_000), Span::secs(1));
        assert!(!holds(&[request(4_800, Some((4_800, false)))], &faults));
    }

    #[test]
    fn request_may_be_admitted_once_for_each_time_that_it_is_sent() {
        for (lasts, excused) in [(599, false), (600, true)] {
            let slow = request(4_990 - lasts, Some((4_990, true)));
            let all = [vec![slow], refused_after(&[])].concat();
            assert_eq!(holds(&all, &no_faults()), excused, "{lasts}");
        }
    }

    #[test]
    fn lost_response_excuses_refusals_for_a_while() {
        for (invoked, excused) in [(3_700, false), (3_701, true)] {
            let all = [vec![request(invoked, None)], refused_after(&[])].concat();
            assert_eq!(holds(&all, &no_faults()), excused, "{invoked}");
        }
    }

    #[test]
    fn requests_at_the_start_of_the_run_are_not_checked() {
        let refused = |at| [request(at, Some((at, false)))];
        assert!(holds(&refused(500), &no_faults()));
        assert!(!holds(&refused(501), &no_faults()));
    }

    #[test]
    fn fault_of_a_client_is_an_excuse_if_it_met_a_request_for_the_key() {
        for (sent, ends, excused) in [
            (2_000, 3_701, true),
            (2_000, 3_700, false),
            (1_999, 3_701, false),
        ] {
            let faults = with_fault(Scope::Node(c(1)), 2_000, ends);
            assert_eq!(
                holds(&refused_after(&[sent]), &faults),
                excused,
                "{sent} {ends}"
            );
        }
    }

    #[test]
    fn longest_times_grow_with_drift_and_the_shortest_shrinks() {
        let span = Span::secs(3);
        let view = AnyView::<LimitCall>::new(|(): &(), _: Option<&()>| None);
        let bounds = Limit {
            rate: 1,
            burst: 1,
            lag: span,
            resend: span,
            startup: span,
            recovery: span,
        };
        let mut limiter = Bounded { view, bounds };
        limiter.allow_drift(&crate::test_util::Ppm(500_000));
        assert_eq!(limiter.profile().fault_free_time, Span::secs(12));
        assert_eq!(limiter.bounds.resend, Span::secs(2));
    }
}
