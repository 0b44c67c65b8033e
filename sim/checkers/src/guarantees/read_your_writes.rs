//! Read your writes: a read returns every write that was acknowledged before it, at any server.
//!
//! At the server that acknowledged a write, every later read returns it. At another server that may take `direct`, or
//! `through` where the two are connected through other servers only. While a fault lasts, nothing is guaranteed. So a
//! read is checked against a write if no fault affected the connection of their servers from `recovery` before the
//! write until the read returned: connections take time to be opened again after a fault. The write must follow
//! the start-up of the cluster, and a crash of either server excuses everything.
//!
//! Only revisions are compared: a read that names the right revision passes with any value. It may find nothing only if the key has a
//! delete or a time to live.
//!
//! Gets read, and so do puts-if-absent: one that returned a value read it, and one that wrote read that the key was
//! absent.
//!
//! A read may return a value older than an acknowledged one if a newer value with a shorter time to live may have
//! expired: a server that never received that still replicates the older value.
//!
//! A read that waits for a missing value ([`KvCall::waits`](netsplit::kv::KvCall::waits)) must never find that no
//! server has heard of the key, however shortly before it a directly connected server acknowledged the write.

use netsplit::kv::Revision;
use netsplit::{NodeId, SortedMap, Span, Time};

use super::prelude::*;
use crate::history::kv_calls::{KeyCalls, by_key};

/// The time after which a read returns a write.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Bounds {
    /// The replication delay between servers that are directly connected.
    pub(crate) direct: Span,
    /// The replication delay between servers that are connected through others only.
    pub(crate) through: Span,
    /// The time before a write in which there must have been no fault.
    pub(crate) recovery: Span,
}

/// The most overdue writes of one server that a read is checked against, the latest first. A delete or an expiry that excuses so
/// many rarely leaves an older one unexcused.
const MAX_EXCUSED: usize = 16;

/// The most writes among which the count of judged reads looks for one that is due, the latest first.
const MAX_TRIED: usize = 3;

impl Checker for Bounded<AnyView<KvCall>, Bounds> {
    fn profile(&self) -> CheckerProfile {
        let properties = &[
            NeedsRevisions,
            NeedsServers,
            ComparesValues,
            AllowsStaleReads,
        ];
        let time = self.bounds.recovery + self.bounds.direct;
        CheckerProfile::of_responses(&self.view, properties).after(time)
    }

    fn allow_drift(&mut self, drift: &dyn Drift) {
        let it = &mut self.bounds;
        drift.lengthen([&mut it.direct, &mut it.through, &mut it.recovery]);
    }

    fn check(&self, histories: &mut CheckerHistories<'_>, faults: &FaultLog) -> Findings {
        check(histories.calls(&self.view), faults, self.bounds)
    }

    fn judged(&self, histories: &mut CheckerHistories<'_>, run: FinishedRun<'_>) -> Judged {
        judged(histories.calls(&self.view), run, self.bounds)
    }

    fn controls(&self) -> &'static [NegativeControl] {
        &[]
    }
}

/// Checks a history. Calls whose response does not name its server are left out.
pub(crate) fn check(calls: &[Call], faults: &FaultLog, bounds: Bounds) -> Findings {
    let mut violations = Vec::new();
    for key_calls in by_key(calls).values() {
        let mut in_order = key_calls.calls.to_vec();
        in_order.sort_by_number(|call| call.invoked);
        let mut by_server: SortedMap<NodeId, Vec<Write<'_>>> = SortedMap::new();
        let mut newest = Revision(0);
        for call in in_order {
            if let Some(read) = Read::of(call, key_calls).filter(|read| read.revision < newest) {
                let mut explained = Revision(0);
                let missed = by_server.values().filter_map(|writes| {
                    let mut overdue = read.overdue(writes, faults, bounds).take(MAX_EXCUSED);
                    overdue.find(|write| !read.is_excused(write, key_calls, faults, &mut explained))
                });
                let last = missed.max_by_key(|write| write.returned);
                violations.extend(last.and_then(|write| read.evidence(write)));
            }
            if let Some((server, revision)) = call.server.zip(call.written_revision()) {
                newest = newest.max(revision);
                let writes = by_server.entry(server).or_default();
                let newest = writes.last().map_or(revision, |it| it.newest.max(revision));
                writes.push(Write { call, newest });
            }
        }
    }
    Findings::from_violations(violations)
}

/// Counts the reads that follow a write of their key. One is judged if a write at a directly connected server was due. Only where a
/// single server answered all calls, without a fault as the cause, do its own writes count.
fn judged(calls: &[Call], run: FinishedRun<'_>, bounds: Bounds) -> Judged {
    let mut servers = calls.iter().filter_map(|call| call.server);
    let first = servers.next();
    let has_choice = || run.faults.servers().len() == 1 || run.faults.fault_windows().is_empty();
    let is_alone = servers.all(|server| Some(server) == first) && has_choice();
    // A workload that only creates keys has often done so before the cluster is up, and then has no write to test.
    let up = Time::ZERO + run.faults.startup(bounds.recovery);
    let counts = |write: &Call| write.invoked_at > up || write.observed().is_none();
    let is_due = |read: &Read<'_>, write: &Call| {
        let since = earlier(write.invoked_at, bounds.recovery);
        let is_near = |writer| {
            writer == read.server
                || run
                    .faults
                    .is_directly_connected((writer, read.server), since, read.returned_at)
        };
        let near = write.server.filter(|it| is_near(*it));
        let bound = near.and_then(|_| read.bound(write, run.faults, bounds));
        write.returned < read.call.invoked
            && bound
                .zip(write.returned_at)
                .is_some_and(|(bound, at)| read.has_bound_passed(at, bound))
    };
    let wait = if is_alone { Span::ZERO } else { bounds.direct };
    let mut are_judged = Vec::new();
    for key_calls in by_key(calls).values() {
        let mut writes: Vec<&Call> = Vec::new();
        for call in &key_calls.calls {
            if let Some(read) = Read::of(call, key_calls).filter(|_| !writes.is_empty()) {
                let old = writes.partition_point(|it| read.has_bound_passed(it.invoked_at, wait));
                let latest = writes[..old].iter().rev().take(MAX_EXCUSED);
                let others = latest.filter(|it| is_alone || it.server != call.server);
                let is_judged = others.take(MAX_TRIED).any(|write| is_due(&read, write));
                are_judged.push((call.invoked_at, is_judged));
            }
            if call.server.is_some() && call.written_revision().is_some() && counts(call) {
                writes.push(call);
            }
        }
    }
    run.count(are_judged, || run.lacks(bounds.recovery, bounds.direct))
}

/// An acknowledged write, in the list of its key and server.
struct Write<'a> {
    call: &'a Call,
    /// The newest revision among it and the writes before it.
    newest: Revision,
}

/// A call that observed the state of its key.
struct Read<'a> {
    call: &'a Call,
    server: NodeId,
    returned_at: Time,
    found_nothing: bool,
    /// The revision observed; 0 where a write states only that the key was absent.
    revision: Revision,
}

impl Read<'_> {
    fn of<'a>(call: &'a Call, key_calls: &KeyCalls<'_>) -> Option<Read<'a>> {
        let (found, revision) = key_calls.observed(call)?;
        Some(Read {
            call,
            server: call.server?,
            returned_at: call.returned_at?,
            found_nothing: found.is_none(),
            revision,
        })
    }

    /// The writes of one server that the read is behind although their bound has passed, the latest first. `writes` is in the order of
    /// invocation, so a fault that affects one of them affects all before it.
    fn overdue<'w>(
        &self,
        mut writes: &[Write<'w>],
        faults: &FaultLog,
        bounds: Bounds,
    ) -> impl Iterator<Item = &'w Call> {
        std::iter::from_fn(move || {
            loop {
                let (last, rest) = writes.split_last()?;
                writes = rest;
                if last.newest <= self.revision {
                    return None;
                }
                if !self.is_behind(last.call) {
                    continue;
                }
                let bound = self.bound(last.call, faults, bounds)?;
                if self.has_bound_passed(last.call.returned_at?, bound) {
                    return Some(last.call);
                }
                // A busy key has any number of writes within the bound.
                let least = bound.min(bounds.through);
                let old =
                    rest.partition_point(|it| self.has_bound_passed(it.call.invoked_at, least));
                writes = &rest[..old];
            }
        })
    }

    /// Whether a write is newer than what the read observed, and was acknowledged before it.
    fn is_behind(&self, write: &Call) -> bool {
        write.returned < self.call.invoked && write.written_revision() > Some(self.revision)
    }

    /// Whether a bound had passed since an earlier instant when the read was invoked.
    fn has_bound_passed(&self, since: Time, bound: Span) -> bool {
        bound == Span::ZERO || self.call.invoked_at.since(since) > bound
    }

    /// Whether a delete or an expiry explains that the read does not return a write.
    ///
    /// A call that explains it for one revision does so for all older ones. `explained` keeps the newest such revision.
    fn is_excused(
        &self,
        write: &Call,
        key_calls: &KeyCalls<'_>,
        faults: &FaultLog,
        explained: &mut Revision,
    ) -> bool {
        let Some(revision) = write.written_revision().filter(|it| it > explained) else {
            return true;
        };
        if write.may_have_expired(self.returned_at, faults)
            || self.found_nothing && write.is_delete()
        {
            return true;
        }
        let is_explained = match self.found_nothing {
            true => key_calls.explains_absence(self.call, write, faults),
            false => key_calls.explains_older_value(self.call, revision, faults),
        };
        if is_explained {
            *explained = revision;
        }
        is_explained
    }

    /// Description of the violation that the read does not return a write.
    fn evidence(&self, write: &Call) -> Option<Counterexample> {
        let age = self.call.invoked_at.since(write.returned_at?);
        let key = self.call.request.key();
        let what = match (self.found_nothing, write.is_delete()) {
            (true, _) => format!("a read of {key} found nothing {age} after a write"),
            (false, true) => {
                format!("a read of {key} returned a deleted value {age} after the delete")
            }
            (false, false) => {
                format!("a read of {key} returned an older value {age} after a write")
            }
        };
        Some(counterexample!(
            StaleRead,
            [write, self.call],
            "{what} was acknowledged: {write}, then {}",
            self.call
        ))
    }

    /// The time after which the read must return a write; none if nothing is guaranteed.
    fn bound(&self, write: &Call, faults: &FaultLog, bounds: Bounds) -> Option<Span> {
        let writer = write.server?;
        let crashed = |node| faults.has_crashed(node, write.invoked_at, self.returned_at);
        if crashed(writer) || crashed(self.server) {
            return None;
        }
        if writer == self.server {
            return Some(Span::ZERO);
        }
        if write.invoked_at <= Time::ZERO + faults.startup(bounds.recovery) {
            return None;
        }
        let from = earlier(write.invoked_at, bounds.recovery);
        match faults.connectivity(writer, self.server, from, self.returned_at) {
            Connectivity::Direct if self.call.waits && self.revision == Revision(0) => {
                Some(Span::ZERO)
            }
            Connectivity::Direct => Some(bounds.direct),
            Connectivity::Indirect => Some(bounds.through),
            Connectivity::Unreliable => None,
        }
    }
}

#[cfg(test)]
mod tests;
