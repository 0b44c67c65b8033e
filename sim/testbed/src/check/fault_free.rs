//! Times without faults, for checkers of guarantees that hold within a bound.
//!
//! A fault excuses a violation for as long as it lasts, and for `recovery` after that. Every query is about a span, and
//! also counts the faults within `recovery` before it.

use netsplit::{Guarantee, NodeId, Protocol, Span, Time};

use super::fault_log::{FaultLog, Scope};

/// Fault-free times of a run.
pub(super) struct FaultFree<'a> {
    faults: &'a FaultLog,
    recovery: Span,
    /// The spans in which no server had a fault, each from `recovery` after the last one.
    spans: Vec<(Time, Time)>,
}

impl<'a> FaultFree<'a> {
    pub(super) fn new(faults: &'a FaultLog, recovery: Span) -> FaultFree<'a> {
        let spans = faults.fault_free_spans(recovery);
        FaultFree {
            faults,
            recovery,
            spans,
        }
    }

    /// Returns true if no server had a fault, nor a link between two. The start of the run counts as a fault.
    pub(super) fn contains(&self, since: Time, until: Time) -> bool {
        let span = self.spans.partition_point(|(_, ends)| *ends < until);
        let span = self.spans.get(span);
        span.is_some_and(|(begins, _)| *begins <= since)
    }

    /// Returns true if a client or one of its links had a fault.
    pub(super) fn client_had_fault(&self, client: NodeId, since: Time, until: Time) -> bool {
        let from = earlier(since, self.recovery);
        self.faults.has_fault(Scope::Node(client), from, until)
    }

    /// Returns true if a client restarted after a crash.
    pub(super) fn client_restarted(&self, client: NodeId, since: Time, until: Time) -> bool {
        let from = earlier(since, self.recovery);
        self.faults.has_restarted(client, from, until)
    }

    /// Returns true if a client had a fault or restarted after a crash.
    pub(super) fn client_disturbed(&self, client: NodeId, since: Time, until: Time) -> bool {
        self.client_had_fault(client, since, until) || self.client_restarted(client, since, until)
    }
}

/// Time without a fault of any server after which all rules of a guarantee are checked.
pub(crate) fn time_needed<P: Protocol>(guarantee: &Guarantee<P>) -> Span {
    match *guarantee {
        Guarantee::Registry {
            lag,
            gone,
            recovery,
            ..
        }
        | Guarantee::Presence {
            lag,
            gone,
            recovery,
            ..
        } => recovery + lag.max(gone),
        Guarantee::Fresh {
            cached,
            told,
            recovery,
            ..
        } => recovery + cached + told,
        Guarantee::BoundedLoss {
            window, recovery, ..
        } => recovery + window,
        Guarantee::Available {
            within, recovery, ..
        } => recovery + within,
        Guarantee::Prompt { recovery, .. } | Guarantee::Limited { recovery, .. } => recovery,
        // The others hold under faults, or excuse only some faults or servers. A run can be too short for those too.
        _ => Span::ZERO,
    }
}

/// Guarantees with a rule for which a run was never long enough without faults, and the time that each needs.
pub(crate) fn unchecked_bounds<P: Protocol>(
    guarantees: &[Guarantee<P>],
    faults: &FaultLog,
) -> Vec<(&'static str, Span)> {
    let spans = faults.fault_free_spans(Span::ZERO).into_iter();
    let longest = spans.map(|(from, until)| until.since(from)).max();
    let mut unchecked = Vec::new();
    for guarantee in guarantees {
        let (name, needed) = (guarantee.name(), time_needed(guarantee));
        if needed > longest.unwrap_or(Span::ZERO)
            && unchecked.iter().all(|(other, _)| *other != name)
        {
            unchecked.push((name, needed));
        }
    }
    unchecked
}

/// An instant minus a span, or the start of the run.
pub(super) fn earlier(at: Time, by: Span) -> Time {
    Time::ZERO + (at.since(Time::ZERO) - by)
}
