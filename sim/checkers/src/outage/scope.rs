//! Tells the outages of a whole system from two other times without a success: its start, and the wait of only some clients.

use std::ops::Range;

use netsplit::{NodeId, SortedMap, Span, Time};

use crate::fault_log::FaultLog;
use crate::history::Header;

/// Long waits of each client, and the first success of each kind of operation.
pub(super) struct Waits {
    /// Shortest wait that counts: half of the shortest outage, since a client may ask only after that has begun.
    shortest: Span,
    clients: SortedMap<NodeId, ClientWaits>,
    /// For each kind of operation, its first request and its first success.
    firsts: Vec<(Time, Time)>,
}

#[derive(Default)]
struct ClientWaits {
    /// First request since its last success.
    since: Option<Time>,
    /// Times from such a request to the next success, in order.
    waits: Vec<Range<Time>>,
}

impl Waits {
    pub(super) fn new(shortest_outage: Span) -> Waits {
        Waits {
            shortest: shortest_outage / 2,
            clients: SortedMap::new(),
            firsts: Vec::new(),
        }
    }

    /// Adds the next operation.
    pub(super) fn add(&mut self, operation: &Header, faults: &FaultLog) {
        let (invoked, returned) = (operation.invoked.at, operation.returned().map(|it| it.at));
        let kind = usize::from(operation.operation);
        if self.firsts.len() <= kind {
            self.firsts.resize(kind + 1, (Time::NEVER, Time::NEVER));
        }
        let (asked, served) = &mut self.firsts[kind];
        (*asked, *served) = (
            invoked.min(*asked),
            returned.map_or(*served, |at| at.min(*served)),
        );
        let client = self.clients.entry(operation.client).or_default();
        let since = *client.since.get_or_insert(invoked);
        let end = match operation.ended {
            Some(_) => returned,
            None => faults
                .crashes_in(operation.client, invoked, Time::NEVER)
                .first()
                .copied(),
        };
        if let Some(end) = end {
            client.since = None;
            if end.since(since) >= self.shortest {
                client.waits.push(since..end);
            }
        }
    }

    /// Ends the waits that last until the end of the run.
    pub(super) fn finish(&mut self, end: Time) {
        for client in self.clients.values_mut() {
            client
                .waits
                .extend(client.since.take().map(|since| since..end));
        }
    }

    /// Time of the first success of any operation.
    pub(super) fn first_success(&self) -> Option<Time> {
        let first = self.firsts.iter().map(|(_, served)| *served).min();
        first.filter(|at| *at < Time::NEVER)
    }

    /// Whether a time without a success belongs to the start: nothing had succeeded yet, or clients waited for the first success of a
    /// kind of operation that they had asked for before any fault. A cache may answer long before a write is accepted.
    pub(super) fn is_start(&self, interval: &Range<Time>, first_fault: Time) -> bool {
        let is_warming_up = |(asked, served): &(Time, Time)| {
            *asked <= interval.start.min(first_fault)
                && (interval.end..Time::NEVER).contains(served)
        };
        self.first_success().is_some_and(|at| interval.end <= at)
            || self.firsts.iter().any(is_warming_up)
    }

    /// Whether a time without a success is only a gap between the requests of clients that are served: those that waited in it had no
    /// service for twice as long at least, and others did not wait.
    pub(super) fn is_of_some_clients(&self, interval: &Range<Time>) -> bool {
        let length = interval.end.since(interval.start);
        let overlap = |it: &Range<Time>| {
            it.end
                .min(interval.end)
                .since(it.start.max(interval.start).min(it.end))
        };
        let mut waiting = 0;
        for client in self.clients.values() {
            let later =
                &client.waits[client.waits.partition_point(|it| it.end <= interval.start)..];
            let within = later.iter().take_while(|it| it.start < interval.end);
            if let Some(wait) = within.filter(|it| overlap(it) >= self.shortest).last() {
                if wait.end.since(wait.start) < length * 2 {
                    return false;
                }
                waiting += 1;
            }
        }
        (1..self.clients.len()).contains(&waiting)
    }
}

/// Part of the start during which faults were active, from the first to the last: that is an outage like any other.
pub(super) fn under_faults(start: &Range<Time>, faults: &[Range<Time>]) -> Option<Range<Time>> {
    let active = || {
        faults
            .iter()
            .filter(|it| it.start < start.end && it.end > start.start)
    };
    let (from, until) = (
        active().map(|it| it.start).min()?,
        active().map(|it| it.end).max()?,
    );
    Some(from.max(start.start)..until.min(start.end))
}
