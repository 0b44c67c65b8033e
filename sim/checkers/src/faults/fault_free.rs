//! Times without faults, for checkers of guarantees that hold within a bound.
//!
//! A fault excuses a violation for as long as it lasts, and for `recovery` after that. Every query is about a span, and
//! also counts the faults within `recovery` before it.

use netsplit::{NodeId, Span, Time};

use crate::fault_log::{FaultLog, Scope};

/// Fault-free times of a run.
pub(crate) struct FaultFree<'a> {
    faults: &'a FaultLog,
    recovery: Span,
    /// The spans in which no server had a fault, each from `recovery` after the last one.
    spans: Vec<(Time, Time)>,
}

impl<'a> FaultFree<'a> {
    pub(crate) fn new(faults: &'a FaultLog, recovery: Span) -> FaultFree<'a> {
        let spans = faults.fault_free_spans(recovery);
        FaultFree {
            faults,
            recovery,
            spans,
        }
    }

    /// Returns true if no server had a fault, nor a link between two. The start-up of the cluster counts as a fault.
    pub(crate) fn contains(&self, since: Time, until: Time) -> bool {
        let span = self.spans.partition_point(|(_, ends)| *ends < until);
        let span = self.spans.get(span);
        span.is_some_and(|(begins, _)| *begins <= since)
    }

    /// End of the first span of a length, from `since` on, in which no server had a fault.
    pub(crate) fn end_of_first(&self, length: Span, since: Time) -> Option<Time> {
        self.spans.iter().find_map(|(begins, ends)| {
            let end = since.max(*begins) + length;
            (end <= *ends).then_some(end)
        })
    }

    /// Returns true if a client or one of its links had a fault.
    pub(crate) fn client_had_fault(&self, client: NodeId, since: Time, until: Time) -> bool {
        let from = earlier(since, self.recovery);
        self.faults.has_fault(Scope::Node(client), from, until)
    }

    /// Returns true if a client restarted after a crash.
    pub(crate) fn client_restarted(&self, client: NodeId, since: Time, until: Time) -> bool {
        let from = earlier(since, self.recovery);
        self.faults.has_restarted(client, from, until)
    }

    /// Returns true if a client had a fault or restarted after a crash.
    pub(crate) fn client_disturbed(&self, client: NodeId, since: Time, until: Time) -> bool {
        self.client_had_fault(client, since, until) || self.client_restarted(client, since, until)
    }

    /// Returns true if a fault disturbed neither the servers nor this client.
    pub(crate) fn is_undisturbed(&self, client: NodeId, since: Time, until: Time) -> bool {
        self.contains(since, until) && !self.client_disturbed(client, since, until)
    }
}

/// Returns true if two servers were directly connected for a time without a break, or there is only one.
pub(crate) fn has_connected_pair(faults: &FaultLog, length: Span) -> bool {
    let is_connected = |pair| {
        faults
            .first_connected(pair, length, Time::ZERO, faults.run_end())
            .is_some()
    };
    let servers = faults.servers();
    // Paired with itself, a server shows its own faults and those of all. That spares a large cluster most pairs.
    let mut healthy = servers.iter().filter(|one| is_connected((**one, **one)));
    let has_peer = |one: &NodeId| {
        servers
            .iter()
            .any(|it| one < it && is_connected((*one, *it)))
    };
    servers.len() == 1 || healthy.any(has_peer)
}

/// Returns true if some span after `startup` had no fault but crashes, nor had the `recovery` before it.
pub(crate) fn has_undisturbed_span(
    faults: &FaultLog,
    startup: Span,
    recovery: Span,
    length: Span,
) -> bool {
    let started = Time::ZERO + startup;
    let ends = faults
        .disturbance_ends()
        .filter(|end| *end < faults.run_end());
    let recovered = ends.map(|end| started.max(end + recovery + Span::nanos(1)));
    recovered.chain([started]).any(|from| {
        from + length < faults.run_end()
            && !faults.was_disturbed(earlier(from, recovery), from + length)
    })
}

/// An instant minus a span, or the start of the run.
pub(crate) fn earlier(at: Time, by: Span) -> Time {
    Time::ZERO + (at.since(Time::ZERO) - by)
}
