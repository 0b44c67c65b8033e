//! Availability: an operation is answered within a bound, while no fault is active.
//!
//! An operation that its client gave up counts as not answered. It is checked if the servers, their links and its client had no
//! fault from `recovery` before its invocation until the bound was over. The start-up of the cluster counts as a fault. Faults after
//! the bound, or after the client gave up, excuse nothing. Requests of operators that are in progress meanwhile extend the bound: each may depose the server that was
//! about to respond. If they extend it beyond the time at which the client gave up, the operation is not checked.
//!
//! If the clients of a mode [give up early](netsplit::Mode::gives_up_early), the bound is for their operations in a row: see `starvation.rs`.

use netsplit::{NodeId, OpId, Span, Time};

use super::prelude::*;
use super::starvation;

/// Operation of a client, with the time of its response.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct ServedRequest {
    /// The client.
    pub(super) client: NodeId,
    /// The operation.
    pub(super) op: OpId,
    /// When it was invoked.
    pub(super) invoked_at: Time,
    /// When it was answered; none if it failed, is open, or has an unknown outcome.
    pub(super) answered_at: Option<Time>,
    /// When its client stopped waiting, if it had no response.
    pub(super) given_up_at: Option<Time>,
}

impl ServedRequest {
    /// When its client stopped waiting without a response, by a timeout or a crash.
    pub(super) fn abandoned_at(&self, faults: &FaultLog) -> Option<Time> {
        let crashes = || faults.crashes_in(self.client, self.invoked_at, Time::NEVER);
        match self.answered_at {
            Some(_) => None,
            None => self.given_up_at.or_else(|| crashes().first().copied()),
        }
    }

    /// Whether servers may have worked on it in a span. They may go on for `aftermath` with a request that its client has given up.
    pub(super) fn is_in_progress(
        &self,
        from: Time,
        until: Time,
        faults: &FaultLog,
        aftermath: Span,
    ) -> bool {
        let abandoned_at = self.abandoned_at(faults).map(|at| at + aftermath);
        let ended_at = self.answered_at.or(abandoned_at);
        self.invoked_at <= until && ended_at.is_none_or(|at| at >= from)
    }
}

/// Bounds of a mode.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Bounds {
    /// Longest time until the response.
    pub within: Span,
    /// How much longer it may take for each request of an operator.
    pub per_operator_request: Span,
    /// Time without faults, so that the system has recovered from the last one.
    pub recovery: Span,
}

/// The requests whose response times are checked, and those of operators.
pub(super) struct Requests {
    pub(super) checked: Selection,
    by_operators: Selection,
}

impl Requests {
    /// The requests that a view translates, and those of operators.
    pub(super) fn new(view: AnyView<KvCall>, by_operators: Selection) -> Requests {
        let checked = view.filter(|_| true);
        Requests {
            checked,
            by_operators,
        }
    }

    pub(super) fn checked(&self, history: AnyHistory<'_>) -> Vec<ServedRequest> {
        served_requests(history, &self.checked)
    }

    pub(super) fn by_operators(&self, history: AnyHistory<'_>) -> Vec<ServedRequest> {
        served_requests(history, &self.by_operators)
    }
}

impl Declared {
    /// The guarantee `available` for all operations of any mode. It needs no view, since it reads only their times and outcomes.
    pub fn available(bounds: Bounds) -> Declared {
        let (checked, by_operators) = (Selection::by(|_| true), Selection::by(|_| false));
        let view = Requests {
            checked,
            by_operators,
        };
        let about = "while no fault is active, every operation is answered within a bound";
        Declared::new("available", about, Box::new(Bounded { view, bounds }))
    }
}

impl Checker for Bounded<Requests, Bounds> {
    fn profile(&self) -> CheckerProfile {
        let times = CheckedOperations::ResponseTimes(self.view.checked.clone());
        CheckerProfile::new(times, &[ShowsEarliest])
            .after(self.bounds.recovery + self.bounds.within)
    }

    fn allow_drift(&mut self, drift: &dyn Drift) {
        let it = &mut self.bounds;
        // A server with a slow clock may need both spans, while a client with a fast one gives up after `within`.
        let shortfall = drift.on_slowest(it.within) - drift.on_fastest(it.within);
        it.recovery = drift.on_slowest(it.recovery) + shortfall;
        drift.lengthen([&mut it.within, &mut it.per_operator_request]);
    }

    fn check(&self, histories: &mut CheckerHistories<'_>, faults: &FaultLog) -> Findings {
        let requests = self.view.checked(histories.history);
        let by_operators = self.view.by_operators(histories.history);
        check(&requests, &by_operators, faults, self.bounds)
    }

    fn judged(&self, histories: &mut CheckerHistories<'_>, run: FinishedRun<'_>) -> Judged {
        let (
            faults,
            Bounds {
                within, recovery, ..
            },
        ) = (run.faults, self.bounds);
        let fault_free = FaultFree::new(faults, recovery);
        // The run would have waited for an operation that was open at its end.
        let is_judged = |it: &ServedRequest| {
            let due = faults.run_end().min(it.invoked_at + within);
            let due = it.given_up_at.map_or(due, |at| at.min(due));
            fault_free.is_undisturbed(it.client, it.invoked_at, due)
        };
        let requests = self.view.checked(histories.history);
        let are_judged = requests.iter().map(|it| (it.invoked_at, is_judged(it)));
        run.count(are_judged, || run.lacks(recovery, within))
            .or_lacks(|| {
                let is_excused = faults.has_early_timeouts
                    && starvation::find(&requests, &[], faults, self.bounds).is_excused_by_queues;
                is_excused.then_some(Requirement::NoQueues)
            })
    }

    fn controls(&self) -> &'static [NegativeControl] {
        &[]
    }
}

/// The chosen operations, each with the time of its response.
fn served_requests(history: AnyHistory<'_>, chosen: &Selection) -> Vec<ServedRequest> {
    let requests = history
        .entries()
        .filter(|(_, exchange)| chosen.selects(exchange.unanswered()));
    let requests = requests.map(|(operation, _)| {
        let answered = operation.returned();
        let ended_at = operation.ended.map(|(moment, _)| moment.at);
        ServedRequest {
            client: operation.client,
            op: operation.op,
            invoked_at: operation.invoked.at,
            answered_at: answered.map(|moment| moment.at),
            given_up_at: ended_at.filter(|_| answered.is_none()),
        }
    });
    requests.collect()
}

/// Checks the response times of `requests`. Concurrent requests in `by_operators` extend the bound. A request may be in both lists.
pub(super) fn check(
    requests: &[ServedRequest],
    by_operators: &[ServedRequest],
    faults: &FaultLog,
    bounds: Bounds,
) -> Findings {
    if faults.has_early_timeouts {
        let found = starvation::find(requests, by_operators, faults, bounds);
        return Findings::from_violations(found.violations);
    }
    let fault_free = FaultFree::new(faults, bounds.recovery);
    let within = |request: &ServedRequest| {
        let (from, until) = (request.invoked_at, request.invoked_at + bounds.within);
        let until = request.given_up_at.map_or(until, |at| at.min(until));
        let is_meanwhile = |other: &&ServedRequest| {
            other.op != request.op && other.is_in_progress(from, until, faults, bounds.recovery)
        };
        let disturbances = by_operators.iter().filter(is_meanwhile).count();
        bounds.within + bounds.per_operator_request * disturbances as u64
    };
    let is_late = |request: &&ServedRequest| {
        let is_answered_by = |due| request.answered_at.is_some_and(|at| at <= due);
        let from = request.invoked_at;
        if is_answered_by(from + bounds.within) {
            return false;
        }
        // A fault before the shortest bound excuses any longer one, and spares the search among the requests of operators.
        let least = from + bounds.within;
        let least = request.given_up_at.map_or(least, |at| at.min(least));
        if !fault_free.is_undisturbed(request.client, from, least) {
            return false;
        }
        let due = from + within(request);
        let is_extended = due > from + bounds.within;
        let was_awaited = !is_extended || request.given_up_at.is_none_or(|at| at >= due);
        let until = request.given_up_at.map_or(due, |at| at.min(due));
        !is_answered_by(due)
            && was_awaited
            && until <= faults.run_end()
            && fault_free.is_undisturbed(request.client, from, until)
            && !faults.has_crashed(request.client, from, until)
    };
    let evidence = |request: &ServedRequest| {
        let ServedRequest {
            client,
            op,
            invoked_at,
            answered_at,
            given_up_at,
        } = request;
        let answer = match (answered_at, given_up_at) {
            (Some(at), _) => format!("a response only after {}", at.since(*invoked_at)),
            (None, Some(at)) if *at < *invoked_at + within(request) => {
                format!("a failure or timeout after {}", at.since(*invoked_at))
            }
            (None, _) => "no response".into(),
        };
        counterexample!(
            Unavailable,
            [op],
            "{client} invoked {op} at {invoked_at}, and got {answer}, although no fault excuses that (expected: within {})",
            within(request)
        )
    };
    let late = requests.iter().filter(is_late);
    Findings::from_violations(late.map(evidence).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::History;
    use crate::kv_mode::KvMode;
    use crate::test_util::{KEY, Ppm, no_faults, ruling};
    use crate::test_util::{c, ms, n, with_client_crash};

    const BOUNDS: Bounds = Bounds {
        within: Span::millis(100),
        per_operator_request: Span::millis(20),
        recovery: Span::millis(50),
    };

    fn request(invoked: u64, answered: Option<u64>) -> ServedRequest {
        ServedRequest {
            client: c(1),
            op: OpId(0),
            invoked_at: ms(invoked),
            answered_at: answered.map(ms),
            given_up_at: None,
        }
    }

    fn given_up(invoked: u64, at: u64) -> ServedRequest {
        ServedRequest {
            given_up_at: Some(ms(at)),
            ..request(invoked, None)
        }
    }

    fn by_operator(request: ServedRequest) -> ServedRequest {
        let op = OpId(1);
        ServedRequest { op, ..request }
    }

    /// A run of two servers and a second without faults.
    fn short_run() -> FaultLog {
        let mut faults = FaultLog::new(vec![n(1), n(2)]);
        faults.run_ended(ms(1000));
        faults
    }

    fn is_violated(request: ServedRequest, fault: Option<(Scope, u64, u64)>) -> bool {
        let mut faults = FaultLog::new(vec![n(1), n(2)]);
        if let Some((scope, from, until)) = fault {
            faults.fault_began(scope, ms(from));
            faults.fault_ended(scope, ms(until));
        }
        faults.run_ended(ms(1000));
        check(&[request], &[], &faults, BOUNDS).is_violated()
    }

    #[test]
    fn response_at_bound_is_in_time_and_later_one_is_not() {
        assert!(!is_violated(request(200, Some(300)), None));
        assert!(is_violated(request(200, Some(301)), None));
        assert!(is_violated(request(200, None), None));
    }

    #[test]
    fn requests_of_operators_extend_the_bound() {
        let faults = short_run();
        let before = request(100, Some(199));
        for (operators, last) in [
            (vec![before], 300),
            (vec![given_up(100, 149)], 300),
            (vec![given_up(100, 150)], 320),
            (
                vec![request(100, Some(200)), request(300, None), before],
                340,
            ),
        ] {
            let operators = Vec::from_iter(operators.into_iter().map(by_operator));
            for (answered, expected) in [(last, false), (last + 1, true)] {
                let result = check(&[request(200, Some(answered))], &operators, &faults, BOUNDS);
                assert_eq!(result.is_violated(), expected);
            }
        }
    }

    #[test]
    fn request_of_a_crashed_operator_extends_the_bound_until_recovery() {
        let by_operator = [ServedRequest {
            client: c(2),
            op: OpId(1),
            ..request(100, None)
        }];
        // A crash before the request does not end it.
        for (crash, expected) in [(99, false), (149, true), (150, false)] {
            let faults = with_client_crash(2, crash, crash + 1);
            let result = check(&[request(200, Some(301))], &by_operator, &faults, BOUNDS);
            assert_eq!(result.is_violated(), expected);
        }
    }

    #[test]
    fn request_that_is_given_up_before_its_extended_bound_is_excused() {
        let one = [by_operator(request(200, Some(250)))];
        for (operators, at, expected) in [
            (&one[..], 319, false),
            (&one[..], 320, true),
            (&[], 250, true),
        ] {
            let result = check(&[given_up(200, at)], operators, &short_run(), BOUNDS);
            assert_eq!(result.is_violated(), expected);
        }
    }

    #[test]
    fn later_request_of_an_operator_excuses_no_refusal() {
        for (invoked, expected) in [(210, false), (211, true)] {
            let operators = [by_operator(request(invoked, Some(250)))];
            let result = check(&[given_up(200, 210)], &operators, &short_run(), BOUNDS);
            assert_eq!(result.is_violated(), expected);
        }
    }

    #[test]
    fn later_fault_excuses_no_refusal() {
        let refused = given_up(200, 210);
        assert!(!is_violated(refused, Some((Scope::Node(n(1)), 210, 220))));
        assert!(is_violated(refused, Some((Scope::Node(n(1)), 211, 220))));
    }

    #[test]
    fn request_is_excused_while_system_starts_and_after_run() {
        assert!(!is_violated(request(50, None), None));
        assert!(is_violated(request(51, None), None));
        assert!(is_violated(request(900, None), None));
        assert!(!is_violated(request(901, None), None));
    }

    #[test]
    fn fault_excuses_request_until_recovery_and_not_after_bound() {
        for scope in [
            Scope::Node(n(1)),
            Scope::link(n(1), n(2)),
            Scope::Node(c(1)),
        ] {
            assert!(!is_violated(request(200, None), Some((scope, 100, 150))));
            assert!(is_violated(request(200, None), Some((scope, 100, 149))));
            assert!(!is_violated(request(200, None), Some((scope, 300, 310))));
            assert!(is_violated(request(200, None), Some((scope, 301, 310))));
        }
        let other = Some((Scope::Node(c(2)), 200, 300));
        assert!(is_violated(request(200, None), other));
    }

    #[test]
    fn request_is_excused_if_its_client_crashes_before_bound() {
        for (crash, expected) in [(300, false), (301, true)] {
            let mut faults = FaultLog::new(vec![n(1), n(2)]);
            faults.client_crashed(c(1), ms(crash));
            faults.run_ended(ms(1000));
            let result = check(&[request(200, None)], &[], &faults, BOUNDS);
            assert_eq!(result.is_violated(), expected);
        }
    }

    #[test]
    fn failure_counts_although_the_run_ends_within_the_bound() {
        assert!(!is_violated(request(950, None), None));
        assert!(is_violated(given_up(950, 960), None));
    }

    #[test]
    fn bound_without_a_view_applies_to_every_operation() {
        let violated_at = |took: u64| {
            let mut history = History::<KvMode>::default();
            let op = history.invoke(ms(20_000), c(1), netsplit::kv::Request::Get(KEY));
            let found = netsplit::kv::Response::Found(None, netsplit::kv::Revision(0));
            history.end(ms(20_000 + took), op, netsplit::Outcome::Ok(found));
            let bounds = Bounds {
                within: Span::secs(1),
                per_operator_request: Span::ZERO,
                recovery: Span::secs(1),
            };
            let ruling = ruling(&Declared::available(bounds), &history, &no_faults());
            assert_eq!(ruling.judged.judged, 1);
            ruling.violation.map(|violation| violation.at)
        };
        assert_eq!([1_000, 1_001].map(violated_at), [None, Some(ms(21_001))]);
    }

    #[test]
    fn client_with_a_fast_clock_outwaits_a_server_with_a_slow_one() {
        let bounds = Bounds {
            within: Span::secs(30),
            per_operator_request: Span::ZERO,
            recovery: Span::secs(90),
        };
        for (drift, expected) in [(0, [30, 90]), (250_000, [40, 136]), (500_000, [60, 220])] {
            let view = Requests::new(AnyView::new(netsplit::kv::view), Selection::by(|_| false));
            let mut checker = Bounded { view, bounds };
            checker.allow_drift(&Ppm(drift));
            assert_eq!(
                [checker.bounds.within, checker.bounds.recovery],
                expected.map(Span::secs)
            );
        }
    }
}
