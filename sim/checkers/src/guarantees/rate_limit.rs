//! Rate limit: the requests admitted for a key stay within a rate, plus what servers admit before they hear of each
//! other.
//!
//! A server counts its own admissions at once, and those of the others at most `lag` late. It admits a request while
//! its level is at most `burst`. So when it admits its last request in a window, it has counted all admissions but
//! those of the other servers within the last `lag`. In a window of length `w`, with `N` servers, that makes at most
//!
//! ```text
//! rate * w  +  N * (burst + 1)  +  (N - 1) * rate * lag
//! ```
//!
//! The first term drains during the window. The second is what all servers admit at once if their levels are zero and
//! none has heard of another's admissions. The third drains at the other servers before this one hears of it. The bound
//! holds only while all servers are connected: partitioned servers each admit a rate of their own, and a crashed one
//! starts again from zero. So only windows without a fault in them or shortly before them are checked. The rate is that of the
//! fastest clock that the scenario allows.
//!
//! A request is admitted somewhere between its invocation and its return. Admissions are taken in the order of their
//! returns, and the bound is raised by what drains during the longest request, so that no window counts as shorter than
//! it was. The bound holds for any subset of the admissions, so the check is repeated without the slowest requests: one
//! late response does not raise the bound for the whole window.

use netsplit::kv::Key;
use netsplit::plural::counted;
use netsplit::{LimitCall, OpId, SortedMap, Span, Time};

use super::prelude::*;

/// A request that the limiter admitted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct AdmittedRequest {
    /// The operation of the history.
    pub(crate) op: OpId,
    /// The key whose rate is limited.
    pub(crate) key: Key,
    /// Time of invocation, in world time.
    pub(crate) invoked_at: Time,
    /// Time of the response, in world time.
    pub(crate) returned_at: Time,
}

/// A limit that servers enforce together.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct RateLimit {
    /// Requests per second.
    pub(crate) rate: u64,
    /// Requests above the rate that a single server admits at once.
    pub(crate) burst: u64,
    /// The longest time after which a server has counted the admissions of another.
    pub(crate) lag: Span,
    /// The time after a fault in which nothing is checked.
    pub(crate) recovery: Span,
}

/// One request in the unit of levels: what drains in a nanosecond at a rate of one per second.
pub(super) const ONE: u128 = 1_000_000_000;

impl Checker for Bounded<AnyView<LimitCall>, RateLimit> {
    fn profile(&self) -> CheckerProfile {
        let time = self.bounds.recovery + self.bounds.lag;
        CheckerProfile::new(CheckedOperations::Admissions(self.view.clone()), &[]).after(time)
    }

    fn allow_drift(&mut self, drift: &dyn Drift) {
        drift.lengthen([&mut self.bounds.lag, &mut self.bounds.recovery]);
    }

    fn check(&self, histories: &mut CheckerHistories<'_>, faults: &FaultLog) -> Findings {
        let requests = admitted_requests(histories.history, &self.view);
        check(&requests, faults, self.bounds)
    }

    fn judged(&self, histories: &mut CheckerHistories<'_>, run: FinishedRun<'_>) -> Judged {
        let RateLimit { lag, recovery, .. } = self.bounds;
        let mut requests = admitted_requests(histories.history, &self.view);
        // The few requests of the recovery phase cannot exceed a limit.
        requests.retain(|it| it.invoked_at < run.phase_end);
        let fault_free = FaultFree::new(run.faults, recovery);
        let is_judged = |it: &AdmittedRequest| fault_free.contains(it.invoked_at, it.returned_at);
        Judged::count(requests.iter().map(is_judged), || run.lacks(recovery, lag))
    }

    fn controls(&self) -> &'static [NegativeControl] {
        &[]
    }
}

/// The requests that a rate limiter admitted, without those whose response was lost.
fn admitted_requests(history: AnyHistory<'_>, view: &AnyView<LimitCall>) -> Vec<AdmittedRequest> {
    let admitted = |(operation, call): (Header, LimitCall)| {
        Some(AdmittedRequest {
            op: operation.op,
            key: call.key,
            invoked_at: operation.invoked.at,
            returned_at: operation.returned().filter(|_| call.admitted)?.at,
        })
    };
    history
        .viewed(view, Header::is_answered)
        .filter_map(admitted)
        .collect()
}

/// Checks a history.
pub(crate) fn check(requests: &[AdmittedRequest], faults: &FaultLog, limit: RateLimit) -> Findings {
    let fault_free = faults.fault_free_spans(limit.recovery);
    let mut windows: SortedMap<(Key, usize), Vec<AdmittedRequest>> = SortedMap::new();
    for request in requests {
        let span = fault_free.partition_point(|(_, until)| *until < request.returned_at);
        if fault_free
            .get(span)
            .is_some_and(|(from, _)| *from <= request.invoked_at)
        {
            let window = windows.entry((request.key, span)).or_default();
            window.push(*request);
        }
    }
    let windows = windows.into_values();
    let violations = windows.filter_map(|window| check_window(window, faults, limit));
    Findings::from_violations(violations.collect())
}

/// Checks the requests for a key in a fault-free window: all of them, and then ever faster ones.
fn check_window(
    mut window: Vec<AdmittedRequest>,
    faults: &FaultLog,
    limit: RateLimit,
) -> Option<Counterexample> {
    window.sort_unstable_by_key(|request| (request.returned_at, request.op));
    let duration = |request: &AdmittedRequest| request.returned_at.since(request.invoked_at);
    while let Some(longest) = window.iter().map(duration).max() {
        let violation = check_bucket(&window, longest, faults, limit);
        if violation.is_some() {
            return violation;
        }
        window.retain(|request| duration(request) * 2 < longest);
    }
    None
}

/// Checks requests in the order of their returns: a bucket that leaks at the rate never rises above the bound.
fn check_bucket(
    window: &[AdmittedRequest],
    longest: Span,
    faults: &FaultLog,
    limit: RateLimit,
) -> Option<Counterexample> {
    let servers = faults.servers().len() as u64;
    let drains = |span: Span| {
        let exact = u128::from(limit.rate) * u128::from(span.as_nanos());
        exact + (exact * u128::from(faults.drift_ppm)).div_ceil(1_000_000)
    };
    let at_once = u128::from(servers) * (u128::from(limit.burst) + 1) * ONE;
    let unheard = u128::from(servers.saturating_sub(1)) * drains(limit.lag);
    let bound = at_once + unheard + drains(longest);
    let (mut level, mut since) = (0, 0);
    let mut before = window[0].returned_at;
    for (index, request) in window.iter().enumerate() {
        let drained = drains(request.returned_at.since(before));
        before = request.returned_at;
        if level <= drained {
            since = index;
        }
        level = level.saturating_sub(drained) + ONE;
        if level > bound {
            let admitted = &window[since..=index];
            let (first, last) = (admitted[0].returned_at, request.returned_at);
            let servers = counted(servers, "server");
            let most = (bound + drains(last.since(first))) / ONE;
            return Some(counterexample!(
                WrongAnswer,
                [request.key],
                "{} requests for {} were admitted from {first} to {last}, but {servers} may admit {most}",
                admitted.len(),
                request.key,
            ));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_util::{KEY, evidence, ms, n, no_faults, with_fault};

    /// Three servers admit 12 requests at once, and 2 more before they hear of each other.
    const LIMIT: RateLimit = RateLimit {
        rate: 10,
        burst: 3,
        lag: Span::millis(100),
        recovery: Span::secs(1),
    };

    /// Requests with their returns and their duration, in milliseconds.
    fn requests(lasts: u64, at: impl IntoIterator<Item = u64>) -> Vec<AdmittedRequest> {
        let request = |(op, at): (u32, u64)| AdmittedRequest {
            op: OpId(op),
            key: KEY,
            invoked_at: ms(at - lasts),
            returned_at: ms(at),
        };
        (0..).zip(at).map(request).collect()
    }

    fn holds(requests: &[AdmittedRequest], faults: &FaultLog) -> bool {
        evidence(check(requests, faults, LIMIT)).is_none()
    }

    #[test]
    fn servers_admit_their_bursts_and_the_unreplicated_rate_at_once() {
        assert!(holds(&requests(0, [5_000; 14]), &no_faults()));
        let found = evidence(check(&requests(0, [5_000; 15]), &no_faults(), LIMIT)).unwrap();
        assert_eq!(
            found,
            "15 requests for k1 were admitted from 5.000000s to 5.000000s, but 3 servers may admit 14"
        );
    }

    #[test]
    fn requests_at_the_rate_are_admitted_for_ever_and_above_it_briefly() {
        let every = |millis: usize| (5_000..60_000).step_by(millis);
        assert!(holds(&requests(0, every(100)), &no_faults()));
        assert!(!holds(&requests(0, every(97)), &no_faults()));
    }

    #[test]
    fn slow_request_may_have_been_admitted_earlier() {
        assert!(holds(&requests(100, [5_000; 15]), &no_faults()));
        assert!(holds(&requests(199, [5_000; 15]), &no_faults()));
        assert!(!holds(&requests(99, [5_000; 15]), &no_faults()));
    }

    #[test]
    fn slow_request_does_not_excuse_a_burst_of_fast_ones() {
        let with_burst =
            |size| [requests(4_000, [6_000]), requests(1, vec![50_000; size])].concat();
        assert!(holds(&with_burst(14), &no_faults()));
        assert!(!holds(&with_burst(15), &no_faults()));
    }

    #[test]
    fn window_shortly_after_a_fault_is_not_checked() {
        let fifteen = requests(0, [5_000; 15]);
        for (ends, violated) in [(3_999, true), (4_000, false), (5_000, false)] {
            let faults = with_fault(Scope::link(n(1), n(2)), 3_000, ends);
            assert_eq!(!holds(&fifteen, &faults), violated, "{ends}");
        }
        for (begins, violated) in [(5_000, false), (5_001, true)] {
            let faults = with_fault(Scope::Node(n(3)), begins, 6_000);
            assert_eq!(!holds(&fifteen, &faults), violated, "{begins}");
        }
    }

    #[test]
    fn start_of_the_run_counts_as_a_fault() {
        assert!(holds(&requests(0, [1_000; 15]), &no_faults()));
        assert!(!holds(&requests(0, [1_001; 15]), &no_faults()));
    }

    #[test]
    fn fast_clock_raises_the_rate() {
        let mut faults = no_faults();
        faults.drift_ppm = 250_000;
        let every = |millis: usize| requests(0, (5_000..100_000).step_by(millis));
        assert!(holds(&every(80), &faults));
        assert!(!holds(&every(78), &faults));
    }
}
