//! Exactly-once appends: a log holds every append at most once and in order, and all reads agree.
//!
//! Six rules follow. Each holds under any fault, and for every copy of a log:
//!
//! 1. *No phantom values.* Every value returned was appended to that log, by an operation invoked before the read
//!    returned, and the append did not fail.
//! 2. *No duplicates.* A read returns each value once.
//! 3. *No forks.* Of two reads of a log in one timeline, one returns a prefix of the other's values.
//! 4. *Order.* The appends of one incarnation of a client stand in the order of their invocation.
//! 5. *Monotonic reads.* In one incarnation, a client never reads an older timeline than before, nor fewer values of
//!    the same one, whichever copies it reads.
//! 6. *A failover keeps the order.* Values that were acknowledged before the longest read of a timeline stand in the same order in
//!    the next one, unless they are lost. Clients may send the others again.
//!
//! An operation invoked at the instant of its client's crash belongs to no incarnation.

use netsplit::kv::{Key, Value};
use netsplit::{LogCall, NodeId, SortedMap};

use super::prelude::*;
use crate::append_log::branches::{Branch, Branches, timelines};
use crate::append_log::{AppendOutcome, LogAppend, LogHistory, LogRead};

/// Number of branches of a timeline that are examined. Two already prove a fork, and each costs the length of the log.
const MAX_BRANCHES: usize = 16;

pub(super) struct ExactlyOnce(pub(super) AnyView<LogCall>);

impl Checker for ExactlyOnce {
    fn profile(&self) -> CheckerProfile {
        let reads = CheckedOperations::Log(self.0.clone(), |_| true);
        CheckerProfile::new(reads, &[NeedsUnansweredWrites, ComparesValues])
    }

    fn check(&self, histories: &mut CheckerHistories<'_>, faults: &FaultLog) -> Findings {
        check(&histories.history.log_history(&self.0), faults)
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
pub(crate) fn check(history: &LogHistory, faults: &FaultLog) -> Findings {
    Findings::from_rules(violations(history, faults))
}

/// The violations of each rule.
fn violations(history: &LogHistory, faults: &FaultLog) -> [Vec<Counterexample>; 6] {
    let appends = history.appends.iter();
    let appends: SortedMap<Value, &LogAppend> =
        appends.map(|append| (append.value, append)).collect();
    let branches = Branches::at_most(MAX_BRANCHES, &history.reads);
    let all = || branches.logs().flatten();
    [
        all()
            .flat_map(|branch| phantom_values(branch, &appends))
            .collect(),
        all().flat_map(duplicate_values).collect(),
        forks(&branches),
        branches
            .logs()
            .flat_map(|log| reordered_appends(log, &appends, faults))
            .collect(),
        non_monotonic_reads(&history.reads, faults),
        branches
            .logs()
            .flat_map(|log| log.windows(2))
            .filter_map(|pair| reordered_by_failover(&pair[0], &pair[1], &appends))
            .collect(),
    ]
}

/// Rule 1: returned values were appended to that log, before, and the append did not fail.
fn phantom_values(branch: &Branch, appends: &SortedMap<Value, &LogAppend>) -> Vec<Counterexample> {
    let mut violations = Vec::new();
    for ((_, value), read) in branch.new_entries() {
        let why = match appends.get(&value) {
            None => "no client appended that".to_owned(),
            Some(append) if append.key != read.key => append.to_string(),
            Some(append) if append.outcome == AppendOutcome::Failed => {
                format!("{append}, which failed")
            }
            Some(append) if append.invoked.order > read.returned.order => {
                format!("{append}, after the read had returned")
            }
            Some(_) => continue,
        };
        violations.push(counterexample!(
            WrongAnswer,
            [read, appends.get(&value)],
            "{read} and found {value}, but {why}"
        ));
    }
    violations
}

/// Rule 2: a log holds no value twice.
fn duplicate_values(branch: &Branch) -> Vec<Counterexample> {
    branch
        .new_entries()
        .filter(|((position, value), _)| branch.position(*value) != Some(*position))
        .map(|((_, value), read)| {
            counterexample!(WrongAnswer, [read], "{read} and found {value} twice")
        })
        .collect()
}

/// Rule 3: a log has one branch in each timeline.
fn forks(branches: &Branches) -> Vec<Counterexample> {
    let mut violations = Vec::new();
    for branches in branches.logs().flat_map(timelines) {
        let Some((first, others)) = branches.split_first() else {
            continue;
        };
        let (key, timeline) = (first.longest.key, first.timeline());
        for other in others {
            let (one, other) = (first.longest, other.longest);
            let mut both = one.values.iter().zip(other.values.iter()).zip(1..);
            if let Some(((here, there), place)) = both.find(|((here, there), _)| here != there) {
                violations.push(counterexample!(
                    WrongAnswer,
                    [one, other],
                    "{key} has forked in timeline {timeline}: {one} and found {here} at position {place}, but {other} and \
                     found {there} there"
                ));
            }
        }
    }
    violations
}

/// Rule 4: the appends of one incarnation of a client stand in the order of their invocation.
fn reordered_appends(
    log: &[Branch],
    appends: &SortedMap<Value, &LogAppend>,
    faults: &FaultLog,
) -> Vec<Counterexample> {
    // The appends of each incarnation that are in order, with their positions in the current branch.
    let mut ordered: SortedMap<(NodeId, usize), Vec<(usize, &LogAppend)>> = SortedMap::new();
    let mut violations = Vec::new();
    for branch in log {
        for own in ordered.values_mut() {
            own.truncate(own.partition_point(|(position, _)| *position < branch.inherited));
        }
        for ((position, value), read) in branch.new_entries() {
            let append = appends.get(&value).filter(|it| it.key == read.key);
            let Some(append) = append.filter(|_| branch.position(value) == Some(position)) else {
                continue;
            };
            let invoked = append.invoked.at;
            let Some(incarnation) = faults.incarnation(append.client, invoked, invoked) else {
                continue;
            };
            let own = ordered.entry((append.client, incarnation)).or_default();
            match own.last() {
                Some((_, before)) if append.invoked.order < before.invoked.order => {
                    violations.push(counterexample!(
                        WrongAnswer,
                        [read, append, before],
                        "{read} and found {} before {value}, but {append}, and then {before}",
                        before.value
                    ));
                }
                _ => own.push((position, append)),
            }
        }
    }
    violations
}

/// Rule 5: in one incarnation a client never reads less than before.
fn non_monotonic_reads(reads: &[LogRead], faults: &FaultLog) -> Vec<Counterexample> {
    let mut sessions: SortedMap<(Key, NodeId, usize), Vec<&LogRead>> = SortedMap::new();
    for read in reads {
        let (from, until) = (read.invoked.at, read.returned.at);
        if let Some(incarnation) = faults.incarnation(read.client, from, until) {
            let session = sessions.entry((read.key, read.client, incarnation));
            session.or_default().push(read);
        }
    }
    let sessions = sessions.values();
    sessions.flat_map(|reads| check_session(reads)).collect()
}

/// Checks the reads of a session, each against the longest one that returned before it was invoked.
fn check_session(reads: &[&LogRead]) -> Vec<Counterexample> {
    let extent = |read: &LogRead| (read.timeline, read.values.len());
    let mut by_return: Vec<&LogRead> = reads.to_vec();
    by_return.sort_by_number(|read| read.returned.order);
    let mut by_return = by_return.into_iter().peekable();
    let mut by_invocation: Vec<&LogRead> = reads.to_vec();
    by_invocation.sort_by_number(|read| read.invoked.order);
    let mut longest: Option<&LogRead> = None;
    let mut violations = Vec::new();
    for read in by_invocation {
        while let Some(before) = by_return.next_if(|it| it.returned.order < read.invoked.order) {
            if longest.is_none_or(|longest| extent(longest) < extent(before)) {
                longest = Some(before);
            }
        }
        if let Some(before) = longest.filter(|before| extent(read) < extent(before)) {
            violations.push(counterexample!(
                StaleRead,
                [before, read],
                "a client read less than before: {before} and found {}, then {read} and found {}",
                describe_extent(before),
                describe_extent(read)
            ));
        }
    }
    violations
}

/// Rule 6: acknowledged values keep their order from one timeline to the next.
fn reordered_by_failover(
    old: &Branch,
    new: &Branch,
    appends: &SortedMap<Value, &LogAppend>,
) -> Option<Counterexample> {
    if old.timeline() == new.timeline() {
        return None;
    }
    let kept = new.new_entries().filter_map(|((position, value), read)| {
        let (at, timeline) = appends.get(&value)?.acknowledged()?;
        let is_fixed = timeline <= old.timeline() && at.order < old.longest.invoked.order;
        let is_first = new.position(value) == Some(position);
        (is_fixed && is_first).then_some((old.position(value)?, value, read))
    });
    let kept: Vec<_> = kept.collect();
    let pair = kept.windows(2).find(|pair| pair[0].0 > pair[1].0)?;
    let ((_, second, _), (_, first, read)) = (pair[0], pair[1]);
    Some(counterexample!(
        WrongAnswer,
        [old.longest, read],
        "{} and found {first} before {second} in timeline {}, but {read} and found {second} before {first} in timeline {}",
        old.longest,
        old.timeline(),
        new.timeline()
    ))
}

/// As in `12 values of timeline 1`.
fn describe_extent(read: &LogRead) -> String {
    let (number, timeline) = (read.values.len(), read.timeline);
    let values = if number == 1 { "value" } else { "values" };
    format!("{number} {values} of timeline {timeline}")
}

#[cfg(test)]
mod tests;
