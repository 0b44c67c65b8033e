//! Outages for which no fault is an excuse, since a majority of the servers was healthy and connected.
//!
//! Each time between two changes of the faults is judged by itself. A nemesis that cuts off each new leader leaves a majority at every
//! instant, and still no system could serve.

use std::ops::Range;

use netsplit::sorted::SharedSort;
use netsplit::{NodeId, OpKind, Span, Time, Violation, counterexample};
use netsplit_checkers::fault_log::Scope;
use netsplit_checkers::history::Header;

use super::waits::Requests;
use crate::faults::kinds;
use crate::world::{FaultRecord, SHORT_OUTAGES};

/// A time in which clients went on asking, and no write or no read succeeded.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct MajorityOutage {
    /// Its length.
    pub lasted: Span,
    from: Time,
    is_of_reads: bool,
    healthy: Vec<NodeId>,
}

impl MajorityOutage {
    pub(super) fn beyond(&self, limit: Span) -> Option<Violation> {
        let (lasted, from, what) = (
            self.lasted,
            self.from,
            if self.is_of_reads { "read" } else { "write" },
        );
        let healthy = Vec::from_iter(self.healthy.iter().map(NodeId::to_string)).join(", ");
        let evidence = counterexample!(
            Unavailable,
            [self.healthy[..]],
            "no {what} succeeded for {lasted} from {from} on, though {healthy} were healthy and connected (expected: at most {limit})"
        );
        (lasted > limit).then(|| Violation::new(SHORT_OUTAGES, from + limit, evidence))
    }
}

/// The longest part of a window in which these operations were asked for in vain, with no break as long as `pause`.
fn longest_wait(operations: &[Header], window: &Range<Time>, pause: Span) -> (Span, Time) {
    let mut ends = Vec::from_iter(
        operations
            .iter()
            .filter_map(|it| Some(it.returned()?.at))
            .filter(|it| window.contains(it)),
    );
    ends.extend([window.start, window.end]);
    ends.sort_unstable();
    let mut longest = (Span::ZERO, window.start);
    for gap in ends.windows(2) {
        if gap[1].since(gap[0]) <= longest.0 {
            continue;
        }
        let mut wait = gap[0]..gap[0];
        for operation in operations.iter().take_while(|it| it.invoked.at < gap[1]) {
            let end = operation
                .ended
                .as_ref()
                .map_or(gap[1], |it| it.0.at.min(gap[1]));
            if operation.invoked.at > wait.end + pause {
                wait.start = operation.invoked.at;
            }
            wait.end = wait.end.max(end);
            longest = longest.max((wait.end.since(wait.start), wait.start));
        }
    }
    longest
}

impl Requests<'_> {
    /// Servers without a fault in a window, of their own or between them. A server that may have lost data is never among them.
    fn healthy(&self, window: &Range<Time>, records: &[FaultRecord]) -> Vec<NodeId> {
        let has_fault = |scope| self.log.has_fault(scope, window.start, window.end);
        let loses_data = |record: &&FaultRecord| {
            let key = record.spec.and_then(|it| self.setup.fault_keys.get(it));
            record.at < window.end
                && kinds().any(|it| it.loses_data && key.is_some_and(|key| *key == it.key))
        };
        let damaged = records
            .iter()
            .filter(loses_data)
            .flat_map(|it| &it.parts)
            .flat_map(|it| it.groups.concat());
        let (mut healthy, damaged) = (self.setup.servers.clone(), Vec::from_iter(damaged));
        healthy.retain(|it| {
            !has_fault(Scope::All) && !has_fault(Scope::Node(*it)) && !damaged.contains(it)
        });
        loop {
            let cuts = |one: &NodeId| {
                healthy
                    .iter()
                    .filter(|other| has_fault(Scope::link(*one, **other)))
                    .count()
            };
            match healthy.iter().map(|it| (cuts(it), *it)).max() {
                Some((1.., worst)) => healthy.retain(|it| *it != worst),
                _ => return healthy,
            }
        }
    }

    /// Whether these are most servers of each class. After a request of an operator, only all of them surely are most members.
    fn suffice(&self, healthy: &[NodeId], window: &Range<Time>) -> bool {
        let (servers, kinds) = (&self.setup.servers, &self.setup.workload.kinds);
        let is_changed = self.headers.clone().any(|it| {
            kinds[usize::from(it.operation)] == OpKind::Admin && it.invoked.at < window.end
        });
        let count = |among: &[NodeId], like: &NodeId| {
            among
                .iter()
                .filter(|it| it.letter() == like.letter())
                .count()
        };
        let is_disturbed = |id: &NodeId| {
            id.is_client()
                && self
                    .log
                    .has_fault(Scope::Node(*id), window.start, window.end)
        };
        servers.iter().all(|it| {
            2 * count(healthy, it) > count(servers, it) && (!is_changed || healthy.contains(it))
        }) && !self.setup.nodes().iter().any(is_disturbed)
    }

    /// The longest such outage behind the `start` of the system, if the scenario bounds them.
    pub(super) fn majority_outage(
        &self,
        start: Option<Span>,
        records: &[FaultRecord],
    ) -> Option<MajorityOutage> {
        let limit = self.setup.expect.unavailable_with_majority?;
        let phase = Time::ZERO + start?..Time::ZERO + self.setup.length;
        let of_log = self
            .log
            .fault_windows()
            .into_iter()
            .map(|it| it.from..it.until);
        let changes = of_log
            .chain(self.fault_times.iter().cloned())
            .flat_map(|it| [it.start, it.end]);
        let mut changes = Vec::from_iter(
            changes
                .filter(|it| phase.contains(it))
                .chain([phase.start, phase.end]),
        );
        changes.shared_sort();
        let of_kind =
            |is_read| {
                let kind = |it: &Header| self.setup.workload.kinds[usize::from(it.operation)];
                Vec::from_iter(self.awaited().filter(|it| {
                    kind(it) != OpKind::Admin && (kind(it) == OpKind::Read) == is_read
                }))
            };
        let (kinds, mut longest) = ([false, true].map(|it| (it, of_kind(it))), None);
        // The first and the last instant of a fault belong to it.
        for pair in changes
            .windows(2)
            .filter(|it| it[1].since(it[0]) > limit / 8)
        {
            let window = pair[0] + Span::nanos(1)..Time::from_nanos(pair[1].as_nanos() - 1);
            let healthy = self.healthy(&window, records);
            for (is_of_reads, operations) in
                kinds.iter().filter(|_| self.suffice(&healthy, &window))
            {
                let (lasted, from) = longest_wait(operations, &window, limit / 8);
                longest = longest.max(Some(MajorityOutage {
                    lasted,
                    from,
                    is_of_reads: *is_of_reads,
                    healthy: healthy.clone(),
                }));
            }
        }
        longest
    }
}
