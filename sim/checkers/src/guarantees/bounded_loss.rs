//! Bounded loss: a failover loses only recent appends, and the next response reports them to their clients. The bound
//! is a recovery point objective (RPO).
//!
//! Only reads of the source are checked, and only appends acknowledged before the read was invoked. An append that such
//! a read does not return is lost. Four rules follow:
//!
//! 1. *No loss without a failover.* A read of the timeline in which an append was acknowledged, or of an older one,
//!    returns it. So does a read of a newer timeline, once another read has returned it there.
//! 2. *A lost append was recent.* The replica that takes over is at most `window` behind. So the rule is violated if
//!    there was no fault from the invocation of the append until `window` after it was acknowledged. It is also
//!    violated if another append, invoked more than `window` after that, was acknowledged in a timeline that still held
//!    the lost one: the primary then went on without its replica. Where no append follows, a read that still returned the value
//!    after a later `window` without faults violates it.
//! 3. *A loss is reported.* The next response that the client receives in the same incarnation, in a timeline in which
//!    its append is lost, reports the loss, whatever the request was.
//! 4. *A reported loss is final.* No read that is invoked after the report returns the value, in the timeline of the report and in those
//!    that go on from it. Another one may begin with an older copy.
//!
//! A fault of any server may delay replication, for as long as it lasts and for `recovery` after that. The time of an
//! append counts from its invocation, since its response may have been under way for long: through a fault and a
//! failover, until the next fault-free time.
//!
//! An append may survive several failovers before it is lost. It was present in the timeline in which it was
//! acknowledged, and in every timeline in which a read returns it. It is certainly lost in the first timeline in which
//! a read does not return it. Between the two its state is not known. So the second rule uses the appends up to the
//! last timeline in which the value was present, and the third rule the responses in those in which a read does not
//! return it: a timeline that begins with an older copy may have the value again.

use std::fmt;

use netsplit::kv::Value;
use netsplit::{LogCall, NodeId, ReadFrom, SortedMap, Span};

use super::prelude::*;
use crate::append_log::branches::{Branches, read_without, timelines};
use crate::append_log::{LogAppend, LogHistory, LogRead, LogResponse};

/// Bounds of the loss in a failover.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Bounds {
    /// The largest age of a lost append.
    pub window: Span,
    /// The time after a fault in which replication may still be delayed.
    pub recovery: Span,
}

impl Checker for Bounded<AnyView<LogCall>, Bounds> {
    fn profile(&self) -> CheckerProfile {
        let source = CheckedOperations::Log(self.view.clone(), |from| from == ReadFrom::Source);
        let time = self.bounds.recovery + self.bounds.window;
        CheckerProfile::new(source, &[NeedsFinalReads]).after(time)
    }

    fn allow_drift(&mut self, drift: &dyn Drift) {
        drift.lengthen([&mut self.bounds.window, &mut self.bounds.recovery]);
    }

    fn check(&self, histories: &mut CheckerHistories<'_>, faults: &FaultLog) -> Findings {
        let history = histories.history.log_history(&self.view);
        check(&history, faults, self.bounds)
    }

    fn lost_appends(&self, history: AnyHistory<'_>, faults: &FaultLog) -> Option<LostAppends> {
        lost(&history.log_history(&self.view), faults, self.bounds)
    }

    fn judged(&self, histories: &mut CheckerHistories<'_>, _: FinishedRun<'_>) -> Judged {
        Judged::selected(&self.profile(), histories)
    }

    fn controls(&self) -> &'static [NegativeControl] {
        &[]
    }
}

/// Checks a history. In O(n log n) for n operations, as long as the reads of a timeline agree and share their values,
/// and each timeline keeps most values of the one before.
pub(crate) fn check(history: &LogHistory, faults: &FaultLog, bounds: Bounds) -> Findings {
    Findings::from_rules(LossChecker::new(history, faults, bounds).violations())
}

/// Acknowledged appends that failovers took.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LostAppends {
    /// Their number.
    pub count: usize,
    /// The longest time from the acknowledgement of one until the last acknowledgement before its failover.
    pub window: Span,
}

/// Counts the appends that were acknowledged and lost; none if none was.
fn lost(history: &LogHistory, faults: &FaultLog, bounds: Bounds) -> Option<LostAppends> {
    let checker = LossChecker::new(history, faults, bounds);
    let losses = history.appends.iter();
    let losses = losses.filter_map(|append| checker.find_loss(append));
    let windows: Vec<Span> = losses.map(|loss| checker.window(&loss)).collect();
    Some(LostAppends {
        count: windows.len(),
        window: windows.into_iter().max()?,
    })
}

/// A history, indexed for the rules.
struct LossChecker<'a> {
    appends: &'a [LogAppend],
    faults: &'a FaultLog,
    bounds: Bounds,
    fault_free: FaultFree<'a>,
    /// The reads of the source.
    branches: Branches<'a>,
    /// The responses to each client, in order.
    responses: SortedMap<NodeId, Vec<&'a LogResponse>>,
    /// The first response that reported the loss of each append.
    reports: SortedMap<(NodeId, Value), &'a LogResponse>,
    /// For each timeline, the acknowledged append that was invoked last.
    latest: SortedMap<u32, &'a LogAppend>,
}

/// An acknowledged append that a failover lost.
struct Loss<'a> {
    append: &'a LogAppend,
    acknowledged: Moment,
    /// The timelines in which it was present: the one in which it was acknowledged, and the newest.
    present: (u32, u32),
    /// A read without it, of the first timeline in which it is lost.
    read: &'a LogRead,
}

impl<'a> LossChecker<'a> {
    fn new(history: &'a LogHistory, faults: &'a FaultLog, bounds: Bounds) -> LossChecker<'a> {
        let is_of_source = |read: &&LogRead| read.source == ReadFrom::Source;
        let mut checker = LossChecker {
            appends: &history.appends,
            faults,
            bounds,
            fault_free: FaultFree::new(faults, bounds.recovery),
            branches: Branches::of(history.reads.iter().filter(is_of_source)),
            responses: SortedMap::new(),
            reports: SortedMap::new(),
            latest: SortedMap::new(),
        };
        let mut responses: Vec<&LogResponse> = history.responses.iter().collect();
        responses.sort_by_number(|response| response.returned.order);
        for response in responses {
            let of_client = checker.responses.entry(response.client).or_default();
            of_client.push(response);
            for value in response.lost.iter() {
                let report = checker.reports.entry((response.client, *value));
                report.or_insert(response);
            }
        }
        for append in &history.appends {
            if let Some((_, timeline)) = append.acknowledged() {
                let latest = checker.latest.entry(timeline).or_insert(append);
                if latest.invoked.order < append.invoked.order {
                    *latest = append;
                }
            }
        }
        checker
    }

    /// The violations of each rule.
    fn violations(&self) -> [Vec<Counterexample>; 4] {
        let appends = || self.appends.iter();
        let losses: Vec<Loss> = appends().filter_map(|it| self.find_loss(it)).collect();
        let losses = || losses.iter();
        [
            appends()
                .filter_map(|it| {
                    self.lost_without_failover(it)
                        .or_else(|| self.lost_after_survival(it))
                })
                .collect(),
            losses().filter_map(|it| self.lost_too_old(it)).collect(),
            losses().filter_map(|it| self.unreported(it)).collect(),
            appends().filter_map(|it| self.reappeared(it)).collect(),
        ]
    }

    /// Rule 1: an acknowledged append is present until a newer timeline begins.
    fn lost_without_failover(&self, append: &LogAppend) -> Option<Counterexample> {
        let (acknowledged, timeline) = append.acknowledged()?;
        let branches = self.branches.read_after(append.key, timeline, acknowledged);
        let read = read_without(branches, append, acknowledged, Span::ZERO)?;
        Some(counterexample!(
            LostWrite,
            [append, read],
            "{append}, acknowledged in timeline {timeline}, but then {read} and did not find it in timeline {}: it was lost \
             without a failover",
            read.timeline
        ))
    }

    /// Rule 1 for the timelines that have taken over an append.
    fn lost_after_survival(&self, append: &LogAppend) -> Option<Counterexample> {
        let (_, timeline) = append.acknowledged()?;
        let (_, newer) = self.branches.split(append.key, timeline);
        let mut newer = timelines(newer).take_while(|it| !it[0].is_stable(append.value));
        newer.find_map(|branches| {
            let timeline = branches[0].timeline();
            let found = self.branches.survival(append, timeline)?;
            let read = read_without(branches, append, found, Span::ZERO)?;
            Some(counterexample!(
                LostWrite,
                [append, read],
                "{append}, which the source returned in timeline {timeline} at {}, but then {read} and did not find it there: it was \
                 lost without a failover",
                found.at
            ))
        })
    }

    /// The loss of an append in a failover, if it was lost.
    fn find_loss(&self, append: &'a LogAppend) -> Option<Loss<'a>> {
        let (acknowledged, timeline) = append.acknowledged()?;
        let mut newest = timeline;
        let (_, later) = self.branches.split(append.key, timeline);
        for branches in timelines(later).take_while(|it| !it[0].is_stable(append.value)) {
            if let Some(read) = read_without(branches, append, acknowledged, Span::ZERO) {
                return Some(Loss {
                    append,
                    acknowledged,
                    present: (timeline, newest),
                    read,
                });
            }
            if branches.iter().any(|branch| branch.contains(append.value)) {
                newest = branches[0].timeline();
            }
        }
        None
    }

    /// Time from the acknowledgement of a lost append until the last one in a timeline that still held it.
    fn window(&self, loss: &Loss) -> Span {
        let (from, until) = loss.present;
        let latest = self.latest.range(from..=until);
        let acknowledged = latest.filter_map(|(_, append)| Some(append.acknowledged()?.0.at));
        let last = acknowledged.max().unwrap_or(loss.acknowledged.at);
        last.since(loss.acknowledged.at.min(last))
    }

    /// Rule 2: a lost append was recent.
    fn lost_too_old(&self, loss: &Loss) -> Option<Counterexample> {
        let window = self.bounds.window;
        let (invoked, replicated) = (loss.append.invoked.at, loss.acknowledged.at + window);
        let (from, until) = loss.present;
        let latest = self.latest.range(from..=until).map(|(_, append)| *append);
        let latest = latest.max_by_key(|append| append.invoked.order);
        let evidence = if self.fault_free.contains(invoked, replicated) {
            counterexample!(
                LostWrite,
                [loss],
                "{loss}, although there was no fault until {window} after it was acknowledged"
            )
        } else if let Some(later) = latest.filter(|append| append.invoked.at > replicated) {
            let age = later.invoked.at.since(loss.acknowledged.at);
            counterexample!(
                LostWrite,
                [loss, later],
                "{loss}, although {age} later {later}, which was acknowledged before the failover"
            )
        } else {
            let read = self.read_after_replication(loss)?;
            counterexample!(
                LostWrite,
                [loss, read],
                "{loss}, although {read} and still found it after {window} without a fault"
            )
        };
        Some(evidence)
    }

    /// A read that returned a lost append after the replica had a fault-free `window` to receive it.
    fn read_after_replication(&self, loss: &Loss) -> Option<&'a LogRead> {
        let replicated = self
            .fault_free
            .end_of_first(self.bounds.window, loss.acknowledged.at)?;
        let newest = self.branches.in_timeline(loss.append.key, loss.present.1);
        let mut reads = newest
            .iter()
            .filter_map(|it| it.last_read_with(loss.append.value));
        reads.find(|read| read.invoked.at > replicated)
    }

    /// Rule 3: the next response to the client of a lost append reports the loss.
    fn unreported(&self, loss: &Loss) -> Option<Counterexample> {
        let client = loss.append.client;
        let responses = self.responses.get(&client)?;
        let is_lost_in = |timeline: u32| {
            let branches = self.branches.in_timeline(loss.append.key, timeline);
            read_without(branches, loss.append, loss.acknowledged, Span::ZERO).is_some()
        };
        let must_report = |response: &&&LogResponse| {
            response.invoked.order > loss.acknowledged.order
                && response.timeline >= loss.read.timeline
                && is_lost_in(response.timeline)
        };
        let later = responses.partition_point(|it| it.returned.order <= loss.acknowledged.order);
        let response = responses[later..].iter().find(must_report)?;
        let (invoked, returned) = (loss.append.invoked.at, response.returned.at);
        let report = self.reports.get(&(client, loss.append.value));
        let is_excused = report.is_some_and(|it| it.returned.order <= response.returned.order)
            || self.faults.incarnation(client, invoked, returned).is_none();
        (!is_excused).then(|| {
            counterexample!(
                LostWrite,
                [loss, response.op],
                "{loss}, but the response that {client} received in timeline {} at {returned} ({}) does not report it",
                response.timeline, response.op
            )
        })
    }

    /// Rule 4: no read returns an append that was reported lost, in a timeline that goes on from the report.
    fn reappeared(&self, append: &LogAppend) -> Option<Counterexample> {
        let report = self.reports.get(&(append.client, append.value))?;
        let mut branches = self.branches.containing(append.key, append.value);
        let read = branches.find_map(|branch| {
            let read = branch.read_with(append.value, report.returned);
            read.filter(|read| self.goes_on_from(report, read.timeline))
        })?;
        Some(counterexample!(
            WrongAnswer,
            [append, report.op, read],
            "{append}, which was reported lost at {} ({}), but then {read} and found it",
            report.returned.at,
            report.op
        ))
    }

    /// Whether a timeline certainly has the log as of a report: it is the same one, or contains an append that was invoked later
    /// and acknowledged in that one.
    fn goes_on_from(&self, report: &LogResponse, timeline: u32) -> bool {
        let is_later = |append: &&LogAppend| {
            let acknowledged_in = append.acknowledged().map(|(_, timeline)| timeline);
            append.invoked.order > report.returned.order && acknowledged_in == Some(report.timeline)
        };
        let is_there = |append: &LogAppend| {
            let branches = self.branches.in_timeline(append.key, timeline);
            branches.iter().any(|branch| branch.contains(append.value))
        };
        timeline == report.timeline || self.appends.iter().filter(is_later).any(is_there)
    }
}

impl Subject for Loss<'_> {
    fn cite(&self, evidence: &mut Counterexample) {
        self.append.cite(evidence);
        self.read.cite(evidence);
    }
}

/// As in `c1 appended v7 to k1 at 2.000000s (#41), acknowledged in timeline 1, and it is lost in timeline 2, where c2
/// read k1 at 3.000000s (#42)`.
impl fmt::Display for Loss<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Loss { append, read, .. } = self;
        let (acknowledged_in, lost_in) = (self.present.0, read.timeline);
        write!(
            f,
            "{append}, acknowledged in timeline {acknowledged_in}, and it is lost in timeline {lost_in}, where {read}"
        )
    }
}

#[cfg(test)]
mod tests;
