//! Promptness: while no fault is active, half of the operations take no longer than their messages and flushes need.
//!
//! A client asks again after a timeout, and most protocols have heartbeats that repeat what was lost. So a server that forgets to respond,
//! or to send on what it has, only makes operations slower. The median shows it, and a few slow operations do not matter: they may
//! wait for each other, for a lost message or for an election.
//!
//! The rule holds for the answered operations, and for all that ended. So neither fast failures nor timeouts hide slow responses.

use netsplit::{Span, Time};

use super::availability::{Requests, ServedRequest};
use super::prelude::*;

/// Number of operations from which on their median means something.
pub(crate) const FEWEST: usize = 30;

/// Latencies of the operations that began and ended while no server had a fault, and no request of an operator was in progress or had just ended.
fn latencies(
    requests: &[ServedRequest],
    by_operators: &[ServedRequest],
    faults: &FaultLog,
    within: Span,
    recovery: Span,
) -> Vec<Span> {
    let fault_free = FaultFree::new(faults, recovery);
    let operators = OperatorsAtWork::new(by_operators, within, faults);
    let latency = |request: &ServedRequest| {
        let (from, until) = (request.invoked_at, request.answered_at?);
        let counts = fault_free.is_undisturbed(request.client, from, until)
            && !operators.overlap(from, until);
        counts.then(|| until.since(from))
    };
    requests.iter().filter_map(latency).collect()
}

/// Messages and flushes that an operation needs one after another, and the time after a fault in which nothing is checked.
pub(super) struct Bounds {
    pub(super) messages: u64,
    pub(super) flushes: u64,
    pub(super) recovery: Span,
}

impl Bounds {
    /// The bound on the median; none if messages or flushes may queue.
    fn within(&self, faults: &FaultLog) -> Option<Span> {
        let delays = faults.usual_delays()?;
        Some(delays.message * self.messages + delays.flush * self.flushes)
    }
}

impl Checker for Bounded<Requests, Bounds> {
    fn profile(&self) -> CheckerProfile {
        let times = CheckedOperations::ResponseTimes(self.view.checked.clone());
        CheckerProfile::new(times, &[]).after(self.bounds.recovery)
    }

    fn allow_drift(&mut self, drift: &dyn Drift) {
        drift.lengthen([&mut self.bounds.recovery]);
    }

    fn check(&self, histories: &mut CheckerHistories<'_>, faults: &FaultLog) -> Findings {
        let (Some(within), recovery) = (self.bounds.within(faults), self.bounds.recovery) else {
            return Findings::default();
        };
        let requests = self.view.checked(histories.history);
        let by_operators = self.view.by_operators(histories.history);
        check(&requests, &by_operators, faults, within, recovery)
    }

    fn judged(&self, histories: &mut CheckerHistories<'_>, run: FinishedRun<'_>) -> Judged {
        let (requests, recovery) = (self.view.checked(histories.history), self.bounds.recovery);
        let Some(within) = self.bounds.within(run.faults) else {
            return Judged::count(requests.iter().map(|_| false), || Requirement::NoQueues);
        };
        let by_operators = self.view.by_operators(histories.history);
        let sample = latencies(&requests, &by_operators, run.faults, within, recovery).len();
        let are_judged = (0..requests.len()).map(|place| sample >= FEWEST && place < sample);
        Judged::count(are_judged, || {
            run.missing_time(recovery, Span::ZERO)
                .unwrap_or(Requirement::Sample)
        })
    }

    fn controls(&self) -> &'static [NegativeControl] {
        &[]
    }
}

/// Checks the operations that neither a fault nor an operator has disturbed.
fn check(
    requests: &[ServedRequest],
    by_operators: &[ServedRequest],
    faults: &FaultLog,
    within: Span,
    recovery: Span,
) -> Findings {
    let check = |requests: &[ServedRequest]| {
        check_median(
            latencies(requests, by_operators, faults, within, recovery),
            within,
        )
    };
    let of_answered = check(requests);
    if !of_answered.holds() || requests.iter().all(|it| it.given_up_at.is_none()) {
        return of_answered;
    }
    let ended = requests.iter().map(|request| ServedRequest {
        answered_at: request.answered_at.or(request.given_up_at),
        ..*request
    });
    check(&ended.collect::<Vec<_>>())
}

fn check_median(mut latencies: Vec<Span>, within: Span) -> Findings {
    let count = latencies.len();
    if count < FEWEST {
        return Findings::default();
    }
    let (_, median, _) = latencies.select_nth_unstable(count / 2);
    if *median <= within {
        return Findings::default();
    }
    Findings::violated(counterexample!(
        TooSlow,
        [],
        "of {count} operations that no fault excuses, half took {median} or more (expected: within {within}, which their messages and flushes need)"
    ))
}

/// For each request of an operator, in their order, its beginning and the latest time until which it or an earlier one delays others.
struct OperatorsAtWork(Vec<(Time, Time)>);

impl OperatorsAtWork {
    fn new(requests: &[ServedRequest], aftermath: Span, faults: &FaultLog) -> OperatorsAtWork {
        let mut latest = Time::ZERO;
        let span = |request: &ServedRequest| {
            let ended = request.answered_at.or(request.abandoned_at(faults));
            latest = latest.max(ended.unwrap_or(faults.run_end()) + aftermath);
            (request.invoked_at, latest)
        };
        OperatorsAtWork(requests.iter().map(span).collect())
    }

    fn overlap(&self, from: Time, until: Time) -> bool {
        let begun = self.0.partition_point(|(begins, _)| *begins <= until);
        self.0[..begun].last().is_some_and(|(_, ends)| from < *ends)
    }
}

#[cfg(test)]
mod tests {
    use netsplit::OpId;

    use super::*;
    use crate::test_util::{c, ms, n, no_faults, with_client_crash, with_fault};

    fn request(client: u32, op: u32, invoked: u64, answered: Option<u64>) -> ServedRequest {
        ServedRequest {
            client: c(client),
            op: OpId(op),
            invoked_at: ms(invoked),
            answered_at: answered.map(ms),
            given_up_at: None,
        }
    }

    /// Result for operations that take 10 ms each, and `slow` ones that take 50 ms.
    fn result(slow: usize, faults: &FaultLog, by_operators: &[ServedRequest]) -> Findings {
        let numbered = |number: usize| {
            let invoked = 1_000 + 100 * number as u64;
            let takes = if number < slow { 50 } else { 10 };
            request(1, number as u32, invoked, Some(invoked + takes))
        };
        let requests: Vec<_> = (0..60).map(numbered).collect();
        let (within, recovery) = (Span::millis(20), Span::millis(100));
        check(&requests, by_operators, faults, within, recovery)
    }

    #[test]
    fn fewer_than_half_of_the_operations_may_be_slow() {
        assert_eq!(result(29, &no_faults(), &[]), Findings::default());
        assert!(result(30, &no_faults(), &[]).is_violated());
    }

    #[test]
    fn operations_that_time_out_after_the_bound_are_slow() {
        for (given_up, holds) in [(1_020, true), (1_021, false)] {
            let mut timed_out = request(1, 0, 1_000, None);
            timed_out.given_up_at = Some(ms(given_up));
            let within = Span::millis(20);
            let result = check(&[timed_out; FEWEST], &[], &no_faults(), within, Span::ZERO);
            assert_eq!(result.holds(), holds);
        }
    }

    #[test]
    fn operations_during_a_fault_do_not_count() {
        let faults = with_fault(Scope::Node(n(1)), 500, 6_000);
        assert_eq!(result(60, &faults, &[]), Findings::default());
    }

    #[test]
    fn operations_right_after_a_request_of_an_operator_do_not_count() {
        // The first of the 30 slow operations begins at 1000.
        for (answered, holds) in [(980, false), (981, true)] {
            let request = request(2, 100, 900, Some(answered));
            assert_eq!(result(30, &no_faults(), &[request]).holds(), holds);
        }
    }

    #[test]
    fn request_of_an_operator_ends_with_its_crash() {
        let open = [request(2, 100, 900, None)];
        for (crash, holds) in [(980, false), (981, true)] {
            let faults = with_client_crash(2, crash, 990);
            assert_eq!(result(30, &faults, &open).holds(), holds);
        }
    }
}
