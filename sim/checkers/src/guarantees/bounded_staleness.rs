//! Bounded staleness: copies of a log return every append within a bound.
//!
//! Two rules follow, for reads that are invoked a while after an append was acknowledged:
//!
//! 1. *A cache returns the append after `cached`*, under any fault, since its entries have expired by then. It returns
//!    the append after `told` if no server had a fault from `recovery` and `cached` before that span until the read
//!    returned: then the cache received the invalidation of every entry that it may still hold.
//! 2. *A client's own copy has the append after `told`*, if there was no fault from `recovery` before that span until
//!    the read returned. Faults of any server count, faults and restarts of the reading client, and the start of the
//!    run.
//!
//! An append acknowledged in an older timeline may be lost, which [`super::bounded_loss`] checks. So in a newer one
//! the bounds count from the first read of the source that returns the append there.
//!
//! A cache fetches its entries, and knows their timeline. But a client's copy is updated by notifications of
//! new values, and a failover that only lost values may not send any. So a client's copy counts as being of the newest
//! timeline in which the source had answered any client before the read returned. If the source has answered no client
//! since the last fault, it is not known whether there was a failover, and the read is not checked.

use std::cell::LazyCell;

use netsplit::kv::Key;
use netsplit::{LogCall, ReadFrom, SortedMap, Span, Time};

use super::prelude::*;
use crate::append_log::branches::{Branches, read_without, timelines};
use crate::append_log::{LogAppend, LogHistory, LogRead};

/// Largest staleness of copies.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Bounds {
    /// The time after which a cache returns an acknowledged append under any fault.
    pub(crate) cached: Span,
    /// The time after which caches and clients were notified of it.
    pub(crate) told: Span,
    /// The time after a fault in which notifications may still be delayed.
    pub(crate) recovery: Span,
}

impl Checker for Bounded<AnyView<LogCall>, Bounds> {
    fn profile(&self) -> CheckerProfile {
        let copies = CheckedOperations::Log(self.view.clone(), |from| from != ReadFrom::Source);
        let time = self.bounds.recovery + self.bounds.cached + self.bounds.told;
        CheckerProfile::new(copies, &[AllowsStaleReads]).after(time)
    }

    fn allow_drift(&mut self, drift: &dyn Drift) {
        let it = &mut self.bounds;
        drift.lengthen([&mut it.cached, &mut it.told, &mut it.recovery]);
    }

    fn check(&self, histories: &mut CheckerHistories<'_>, faults: &FaultLog) -> Findings {
        let history = histories.history.log_history(&self.view);
        check(&history, faults, self.bounds)
    }

    fn judged(&self, histories: &mut CheckerHistories<'_>, run: FinishedRun<'_>) -> Judged {
        judged(&histories.history.log_history(&self.view), run, self.bounds)
    }

    fn controls(&self) -> &'static [NegativeControl] {
        &[]
    }
}

/// Checks a history. In O(n log n) for n operations, as long as the reads of a timeline agree and share their values,
/// and each timeline keeps most values of the one before.
pub(crate) fn check(history: &LogHistory, faults: &FaultLog, bounds: Bounds) -> Findings {
    Findings::from_rules(violations(history, faults, bounds))
}

/// Counts the reads of copies of logs that have an append. One is judged if an append was due.
fn judged(history: &LogHistory, run: FinishedRun<'_>, bounds: Bounds) -> Judged {
    let Bounds {
        cached,
        told,
        recovery,
    } = bounds;
    let mut firsts: SortedMap<Key, Time> = SortedMap::new();
    for append in &history.appends {
        if let Some((Moment { at, .. }, _)) = append.acknowledged() {
            let first = firsts.entry(append.key).or_insert(at);
            *first = at.min(*first);
        }
    }
    let with_age = |source| {
        let reads = history.reads.iter().filter(move |it| it.source == source);
        reads.filter_map(|it| Some((it, it.invoked.at.since(*firsts.get(&it.key)?))))
    };
    let fault_free = FaultFree::new(run.faults, recovery);
    let of_caches = with_age(ReadFrom::Cache).map(|(read, age)| (read.invoked.at, age >= cached));
    let of_clients = with_age(ReadFrom::Own).map(|(read, age)| {
        let since = earlier(read.invoked.at, told);
        let is_judged =
            age >= told && fault_free.is_undisturbed(read.client, since, read.returned.at);
        (read.invoked.at, is_judged)
    });
    let of_caches = run.count(of_caches, || Requirement::Operation);
    of_caches.and(run.count(of_clients, || run.lacks(recovery, told)))
}

/// The violations of each rule.
fn violations(history: &LogHistory, faults: &FaultLog, bounds: Bounds) -> [Vec<Counterexample>; 2] {
    let reads_of = |source| {
        let reads = history.reads.iter();
        reads.filter(move |read| read.source == source)
    };
    let fault_free = FaultFree::new(faults, bounds.recovery);
    let is_invalidated = |read: &LogRead| {
        let since = earlier(read.invoked.at, bounds.told + bounds.cached);
        fault_free.contains(since, read.returned.at)
    };
    let cached = reads_of(ReadFrom::Cache).cloned();
    let (invalidated, expiring): (Vec<LogRead>, Vec<LogRead>) = cached.partition(is_invalidated);
    let source = SourceResponses::of(history);
    let own = reads_of(ReadFrom::Own).filter_map(|read| {
        let (since, until) = (earlier(read.invoked.at, bounds.told), read.returned.at);
        let (answered, timeline) = source.known_at(read.returned)?;
        let is_checked = fault_free.contains(since.min(answered), until)
            && !fault_free.client_disturbed(read.client, since, until);
        is_checked.then(|| LogRead {
            timeline: timeline.max(read.timeline),
            ..read.clone()
        })
    });
    let own: Vec<LogRead> = own.collect();
    let source = LazyCell::new(|| Branches::of(reads_of(ReadFrom::Source)));
    let survival = |append: &LogAppend, timeline| source.survival(append, timeline);
    let stale = |reads, delay| stale_reads(&history.appends, reads, delay, &survival);
    let mut cached = stale(&invalidated, bounds.told.min(bounds.cached));
    cached.extend(stale(&expiring, bounds.cached));
    [cached, stale(&own, bounds.told)]
}

/// Responses of the source, in order: the position of each, the latest invocation among the responses so far, and their
/// newest timeline.
struct SourceResponses(Vec<(u64, Time, u32)>);

impl SourceResponses {
    fn of(history: &LogHistory) -> SourceResponses {
        let reads = history.reads.iter();
        let reads = reads.filter(|read| read.source == ReadFrom::Source);
        let reads = reads.map(|read| (read.returned.order, read.invoked.at, read.timeline));
        let appends = history.appends.iter().filter_map(|append| {
            let (at, timeline) = append.acknowledged()?;
            Some((at.order, append.invoked.at, timeline))
        });
        let mut responses: Vec<(u64, Time, u32)> = reads.chain(appends).collect();
        responses.sort_unstable();
        let (mut latest, mut newest) = (Time::ZERO, 0);
        for (_, invoked, timeline) in &mut responses {
            (latest, newest) = (latest.max(*invoked), newest.max(*timeline));
            (*invoked, *timeline) = (latest, newest);
        }
        SourceResponses(responses)
    }

    /// The latest request that the source had answered at a moment, and its newest timeline.
    fn known_at(&self, moment: Moment) -> Option<(Time, u32)> {
        let before = self.0.partition_point(|(order, ..)| *order <= moment.order);
        let (_, invoked, timeline) = self.0[..before].last()?;
        Some((*invoked, *timeline))
    }
}

/// The acknowledged appends that a read does not return, although it was invoked at least `delay` later. `survival` gives the moment
/// from which an append is known to be in a newer timeline.
fn stale_reads(
    appends: &[LogAppend],
    reads: &[LogRead],
    delay: Span,
    survival: &dyn Fn(&LogAppend, u32) -> Option<Moment>,
) -> Vec<Counterexample> {
    let branches = Branches::of(reads);
    let mut violations = Vec::new();
    for append in appends {
        let Some((acknowledged, timeline)) = append.acknowledged() else {
            continue;
        };
        let due = branches.read_after(append.key, timeline, acknowledged);
        let found =
            read_without(due, append, acknowledged, delay).map(|read| (read, String::new()));
        let found = found.or_else(|| {
            let (_, newer) = branches.split(append.key, timeline);
            let mut newer = timelines(newer).take_while(|it| !it[0].is_stable(append.value));
            newer.find_map(|due| {
                let since = survival(append, due[0].timeline())?;
                let read = read_without(due, append, since, delay)?;
                Some((
                    read,
                    format!(
                        "; it survived the failover, since the source returned it at {}",
                        since.at
                    ),
                ))
            })
        });
        if let Some((read, survived)) = found {
            let age = read.invoked.at.since(acknowledged.at);
            violations.push(counterexample!(
                StaleRead,
                [append, read],
                "{append}, which was acknowledged at {}, but {age} later {read} and did not find it{survived}",
                acknowledged.at
            ));
        }
    }
    violations
}

#[cfg(test)]
mod tests;
