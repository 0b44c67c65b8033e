//! Deadline of a client's operation, by which a check of convergence sees whether the client observes its timeout.

use netsplit::{Cluster, Divergence, Mode, Span, SpanRange, Time, divergence};

use crate::history_variable::HistoryVariable;

/// Time at which an operation in progress times out, and the retries after it. No part of the client's state.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct OperationDeadline(HistoryVariable<Retries>);

#[derive(Clone, Copy, Debug, Default)]
struct Retries {
    deadline: Time,
    /// Number of retries after the deadline. A client that was paused can send one before its timer fires.
    late: u32,
    was_missed: bool,
}

impl OperationDeadline {
    /// Notes that an operation begins, which times out at `deadline`.
    pub fn begin(&mut self, deadline: Time) {
        let was_missed = self.was_missed();
        self.0.0 = Retries {
            deadline,
            late: 0,
            was_missed,
        };
    }

    /// Notes a retry.
    pub fn retry(&mut self, now: Time) {
        let retries = &mut self.0.0;
        retries.late += u32::from(now > retries.deadline);
        retries.was_missed |= retries.late > 1;
    }

    /// Whether the client has ever gone on with an operation after its timeout.
    pub fn was_missed(&self) -> bool {
        self.0.0.was_missed
    }
}

/// Whether operations usually time out before their first retry. A client must then change its server at the timeout, or it would
/// stay with a dead one.
pub fn precedes_first_retry(timeout: Span, retry: SpanRange) -> bool {
    timeout.as_nanos() <= retry.min.as_nanos().midpoint(retry.max.as_nanos())
}

/// Checks that no client has gone on with an operation after its timeout.
///
/// # Errors
/// The first client that has.
pub fn check<M: Mode>(
    cluster: &impl Cluster<M>,
    deadline: impl Fn(&M::Client) -> &OperationDeadline,
) -> Result<(), Divergence> {
    for id in cluster.clients() {
        let client = cluster.client(*id);
        if client.is_some_and(|client| deadline(client).was_missed()) {
            return Err(divergence!(
                [id],
                "{id} went on with an operation after its timeout"
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn second_retry_after_the_deadline_misses_it() {
        let at = Time::from_nanos;
        let mut deadline = OperationDeadline::default();
        deadline.begin(at(5));
        for now in [5, 5, 6] {
            deadline.retry(at(now));
            assert!(!deadline.was_missed());
        }
        deadline.retry(at(7));
        deadline.begin(at(20));
        assert!(deadline.was_missed());
    }
}
