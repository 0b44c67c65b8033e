//! Availability for clients that give up before the bound: none waits for the whole bound without a success.
//!
//! One timeout proves nothing then, since the response may have been about to come in time. So the times that a client has waited
//! for consecutive operations are added up, until one is answered or disturbed by a fault. The time between them does not count.
//! Requests of operators extend the bound as they do for one operation.
//!
//! Where requests can queue up, a server that is merely slow misses every short timeout. There the rule needs clients that wait a
//! quarter of the bound for each operation.

use std::collections::BTreeMap;

use netsplit::{NodeId, Span, Time};

use super::availability::{Bounds, ServedRequest};
use super::prelude::*;

/// Largest number of operations that may fill the bound where requests can queue up.
const MOST_WITH_QUEUES: u64 = 4;

/// Consecutive operations of one client that were neither answered nor disturbed.
struct Streak {
    first: ServedRequest,
    operations: u64,
    waited: Span,
    is_reported: bool,
}

/// Findings in a history.
#[derive(Default)]
pub(super) struct Starvation {
    /// Evidence for each time that a client was starved.
    pub(super) violations: Vec<Counterexample>,
    /// Whether a client waited in vain for the whole bound, but queues can explain that.
    pub(super) is_excused_by_queues: bool,
}

/// Finds the starved clients. `requests` are in the order of their invocations.
pub(super) fn find(
    requests: &[ServedRequest],
    by_operators: &[ServedRequest],
    faults: &FaultLog,
    bounds: Bounds,
) -> Starvation {
    let fault_free = FaultFree::new(faults, bounds.recovery);
    let mut streaks: BTreeMap<NodeId, Streak> = BTreeMap::new();
    let mut found = Starvation::default();
    for request in requests {
        let (client, from) = (request.client, request.invoked_at);
        let before = streaks.remove(&client);
        if request.answered_at.is_some() {
            continue;
        }
        let until = request.abandoned_at(faults).unwrap_or(faults.run_end());
        let is_undisturbed = |since| {
            fault_free.is_undisturbed(client, since, until)
                && !faults.has_crashed(client, since, until)
        };
        if !is_undisturbed(from) {
            continue;
        }
        let before = before.filter(|it| is_undisturbed(it.first.invoked_at));
        let mut streak = before.unwrap_or(Streak {
            first: *request,
            operations: 0,
            waited: Span::ZERO,
            is_reported: false,
        });
        streak.operations += 1;
        streak.waited = streak.waited + until.since(from);
        if !streak.is_reported && streak.waited >= bounds.within {
            let within = extended(bounds, by_operators, faults, streak.first.invoked_at, until);
            let is_patient = streak.waited * MOST_WITH_QUEUES >= bounds.within * streak.operations;
            if !is_patient && faults.usual_delays().is_none() {
                found.is_excused_by_queues = true;
            } else if streak.waited >= within {
                streak.is_reported = true;
                found.violations.push(streak.evidence(within));
            }
        }
        streaks.insert(client, streak);
    }
    found
}

/// The bound with the requests of operators that were in progress in a span.
fn extended(
    bounds: Bounds,
    by_operators: &[ServedRequest],
    faults: &FaultLog,
    from: Time,
    until: Time,
) -> Span {
    let is_meanwhile =
        |it: &&ServedRequest| it.is_in_progress(from, until, faults, bounds.recovery);
    let disturbances = by_operators.iter().filter(is_meanwhile).count();
    bounds.within + bounds.per_operator_request * disturbances as u64
}

impl Streak {
    fn evidence(&self, within: Span) -> Counterexample {
        let ServedRequest {
            client,
            op,
            invoked_at,
            ..
        } = self.first;
        let (count, waited) = (self.operations, self.waited);
        counterexample!(
            Unavailable,
            [op],
            "{client} invoked {op} at {invoked_at}, and waited {waited} for {count} operations in a row without a success, although no fault excuses that (expected: one within {within})"
        )
    }
}

#[cfg(test)]
mod tests {
    use netsplit::OpId;

    use super::*;
    use crate::fault_log::UsualDelays;
    use crate::test_util::{c, ms, n};

    const BOUNDS: Bounds = Bounds {
        within: Span::millis(100),
        per_operator_request: Span::millis(20),
        recovery: Span::millis(50),
    };

    /// Operations that time out after `timeout`, one every 100 ms from 200 ms on.
    fn timeouts(count: u64, timeout: u64) -> Vec<ServedRequest> {
        let request = |number| ServedRequest {
            client: c(1),
            op: OpId(0),
            invoked_at: ms(200 + number * 100),
            answered_at: None,
            given_up_at: Some(ms(200 + number * 100 + timeout)),
        };
        (0..count).map(request).collect()
    }

    fn faults(fault: Option<(u64, u64)>) -> FaultLog {
        let mut faults = FaultLog::new(vec![n(1)]);
        if let Some((from, until)) = fault {
            faults.fault_began(Scope::Node(n(1)), ms(from));
            faults.fault_ended(Scope::Node(n(1)), ms(until));
        }
        faults.set_usual_delays(Some(UsualDelays {
            message: Span::millis(1),
            flush: Span::millis(1),
        }));
        faults.run_ended(ms(2000));
        faults
    }

    fn violations(requests: &[ServedRequest], faults: &FaultLog) -> usize {
        find(requests, &[], faults, BOUNDS).violations.len()
    }

    #[test]
    fn waits_add_up_and_pauses_do_not() {
        assert_eq!(violations(&timeouts(4, 24), &faults(None)), 0);
        assert_eq!(violations(&timeouts(4, 25), &faults(None)), 1);
        assert_eq!(violations(&timeouts(12, 25), &faults(None)), 1);
    }

    #[test]
    fn only_own_success_ends_the_wait() {
        for (client, expected) in [(c(1), 0), (c(2), 1)] {
            let mut requests = timeouts(5, 25);
            requests[2].client = client;
            requests[2].answered_at = requests[2].given_up_at.take();
            assert_eq!(violations(&requests, &faults(None)), expected);
        }
    }

    #[test]
    fn fault_between_operations_ends_the_wait() {
        assert_eq!(violations(&timeouts(5, 25), &faults(Some((330, 331)))), 0);
        assert_eq!(violations(&timeouts(6, 25), &faults(Some((330, 331)))), 1);
    }

    #[test]
    fn request_of_an_operator_extends_the_bound() {
        let by_operator = [ServedRequest {
            client: c(2),
            answered_at: Some(ms(201)),
            ..timeouts(1, 0)[0]
        }];
        for (count, expected) in [(4, 0), (5, 1)] {
            let found = find(&timeouts(count, 25), &by_operator, &faults(None), BOUNDS);
            assert_eq!(found.violations.len(), expected);
        }
    }

    #[test]
    fn queues_excuse_only_short_timeouts() {
        let mut faults = faults(None);
        faults.set_usual_delays(None);
        assert_eq!(violations(&timeouts(9, 25), &faults), 1);
        let found = find(&timeouts(9, 24), &[], &faults, BOUNDS);
        assert!(found.violations.is_empty() && found.is_excused_by_queues);
    }
}
