//! The fault log as the checker of one guarantee sees it: without the faults that do not excuse that guarantee.
//!
//! A mode says when its cluster is up ([`Mode::startup_time`](netsplit::Mode::startup_time)), and despite which faults a guarantee
//! holds ([`Mode::holds_despite`](netsplit::Mode::holds_despite)). The world asks it at the end of a run, and logs the answers.

use std::borrow::Cow;

use netsplit::{NodeId, ServerFault, SortedMap, SortedSet, Span, Time};

use super::{FaultLog, Scope, Windows};

/// First and last instant of a period.
type Period = (Time, Time);

/// Kind of a fault, as far as guarantees differ in what excuses them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Cause {
    /// The node is down.
    Down,
    /// It is paused.
    Paused,
    /// Its clock is wrong.
    Clock,
    /// Its disk fails.
    Disk,
    /// The recovery phase leaves the server broken for good, in any way.
    Broken,
    /// The packet faults of `[network]`, which never end.
    Network,
    /// Any other fault.
    Other,
}

/// What a mode has said about the guarantees of one name.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct Terms {
    /// Time from the start of the run until their bounds begin.
    startup: Option<Span>,
    /// Whether they hold despite [`ServerFault::Start`].
    tolerates_start: bool,
    /// Faults of the run despite which they hold.
    tolerated: SortedSet<(Scope, Cause)>,
}

/// Part of the fault log that tells which faults excuse which guarantee.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Excuses {
    /// Faults of servers and of the links between them.
    pub(super) by_cause: SortedMap<(Scope, Cause), Windows>,
    /// Periods in which the servers that were running may not have been enough to make progress.
    stalls: Windows,
    /// Periods in which a request of an operator may have been in progress, in the order of their start.
    operators: Vec<Period>,
    terms: SortedMap<&'static str, Terms>,
    /// In the log of one guarantee: [`Terms::startup`].
    startup: Option<Span>,
    /// In the log of one guarantee: [`Terms::tolerates_start`].
    tolerates_start: bool,
    /// In the log of one guarantee: the periods that suspend it, if it depends on all servers.
    pub(super) suspensions: Option<Vec<Period>>,
}

impl Cause {
    /// The fault in the terms of a mode; none if it excuses every bound.
    fn at(self, scope: Scope) -> Option<ServerFault> {
        match (scope, self) {
            (Scope::All, _) | (_, Cause::Broken | Cause::Network) => None,
            (Scope::Link(one, other), _) => Some(ServerFault::Link(one, other)),
            (Scope::Node(server), Cause::Down | Cause::Paused) => Some(ServerFault::Down(server)),
            (Scope::Node(server), Cause::Clock) => Some(ServerFault::Clock(server)),
            (Scope::Node(server), Cause::Disk) => Some(ServerFault::Disk(server)),
            (Scope::Node(server), Cause::Other) => Some(ServerFault::Other(server)),
        }
    }
}

impl FaultLog {
    /// Logs whether the servers that run from now on can make progress without the others.
    pub fn progress_assessed(&mut self, is_possible: bool, at: Time) {
        let stalls = &mut self.excuses.stalls;
        match (is_possible, stalls.active > 0) {
            (true, true) => stalls.end(at),
            (false, false) => stalls.begin(at),
            _ => {}
        }
    }

    /// Logs a request of an operator, and until when servers may have worked on it.
    pub fn operator_requested(&mut self, from: Time, until: Time) {
        self.excuses.operators.push((from, until));
    }

    /// Logs from when on a guarantee is due, and despite which of the faults so far. Of several with one name, the weakest terms count.
    pub fn set_terms(
        &mut self,
        guarantee: &'static str,
        startup: Option<Span>,
        holds_despite: &dyn Fn(ServerFault) -> bool,
    ) {
        let all = self.excuses.by_cause.keys().copied();
        let terms = self.excuses.terms.entry(guarantee);
        let terms = terms.or_insert_with(|| Terms {
            startup,
            tolerates_start: true,
            tolerated: all.collect(),
        });
        terms.tolerates_start &= holds_despite(ServerFault::Start);
        terms.startup = terms
            .startup
            .zip(startup)
            .map(|(one, other)| one.max(other));
        terms
            .tolerated
            .retain(|(scope, cause)| cause.at(*scope).is_some_and(holds_despite));
    }

    /// Every period in which a server or a link between servers had a fault of one kind.
    pub(crate) fn periods_by_cause(&self) -> impl Iterator<Item = (Scope, Cause, Period)> {
        let all = self.excuses.by_cause.iter();
        all.flat_map(|(&(scope, cause), it)| it.times.iter().map(move |it| (scope, cause, *it)))
    }

    /// Returns true if a server was down, or broken for good, at some instant of a span.
    pub(crate) fn was_absent(&self, server: NodeId, from: Time, until: Time) -> bool {
        [Cause::Down, Cause::Broken].into_iter().any(|cause| {
            let windows = self.excuses.by_cause.get(&(Scope::Node(server), cause));
            windows.is_some_and(|windows| windows.overlap(from, until))
        })
    }

    /// Periods in which the running servers may not have been enough to make progress.
    pub fn stalls(&self) -> &[Period] {
        &self.excuses.stalls.times
    }

    /// Periods in which a request of an operator may have been in progress.
    pub(crate) fn operator_requests(&self) -> &[Period] {
        &self.excuses.operators
    }

    /// Time from the start of the run until the cluster is up. It takes no longer than the `recovery` from a fault.
    pub fn startup(&self, recovery: Span) -> Span {
        self.excuses.startup.map_or(recovery, |it| it.min(recovery))
    }

    /// The time from which a bound counts for an update. One that the start may have lost has the whole `recovery` to be repaired.
    pub(crate) fn due_from(&self, acknowledged: Time, recovery: Span) -> Time {
        let is_early = acknowledged <= Time::ZERO + self.startup(recovery);
        if is_early && !self.excuses.tolerates_start {
            Time::ZERO + recovery
        } else {
            acknowledged
        }
    }

    /// The log for the checker of a guarantee.
    pub(crate) fn for_guarantee(&self, guarantee: &str) -> Cow<'_, FaultLog> {
        let Some((_, terms)) = self.excuses.terms.iter().find(|(it, _)| **it == guarantee) else {
            return Cow::Borrowed(self);
        };
        let mut log = self.clone();
        log.excuses.startup = terms.startup;
        log.excuses.tolerates_start = terms.tolerates_start;
        if terms.tolerated.is_empty() {
            return Cow::Owned(log);
        }
        let mut windows: SortedMap<Scope, Vec<Period>> = SortedMap::new();
        let (mut suspensions, mut disturbances) = (Vec::new(), Vec::new());
        for (&(scope, cause), Windows { times, .. }) in &self.excuses.by_cause {
            let excusing = match (terms.tolerated.contains(&(scope, cause)), cause) {
                (false, _) => times.clone(),
                (true, Cause::Down | Cause::Paused) => self.excuses.around(times),
                (true, _) => continue,
            };
            // An absent server always excuses what concerns itself.
            windows.entry(scope).or_default().extend(times);
            if !matches!(cause, Cause::Down | Cause::Broken) {
                disturbances.extend(&excusing);
            }
            suspensions.extend(excusing);
        }
        let windows = windows.into_iter();
        log.windows = windows.map(|(scope, it)| (scope, merged(it))).collect();
        log.disturbances = merged(disturbances);
        log.excuses.suspensions = Some(suspensions);
        Cow::Owned(log)
    }
}

impl Excuses {
    /// The parts of the absences of a server that excuse the others: when it leaves, when it returns, and while they may not be
    /// enough. An operator may make it needed, or wait for it, so the first request excuses the rest of an absence.
    fn around(&self, absences: &[Period]) -> Vec<Period> {
        let mut parts = Vec::new();
        for &(from, until) in absences {
            let mut requests = self.operators.iter();
            let needed = requests.find(|(_, ends)| *ends >= from);
            let needed = needed.map_or(until, |(begins, _)| until.min(from.max(*begins)));
            parts.extend([(from, from), (needed, until)]);
            let stalls = self.stalls.ending_since(from).iter();
            let stalls = stalls.take_while(|(begins, _)| *begins <= until);
            parts.extend(stalls.map(|(begins, ends)| (from.max(*begins), until.min(*ends))));
        }
        parts.retain(|(from, _)| *from < Time::NEVER);
        parts
    }
}

/// Windows that cover these periods.
fn merged(mut times: Vec<Period>) -> Windows {
    times.sort_unstable();
    times.dedup_by(|next, last| {
        let overlaps = next.0 < last.1;
        if overlaps {
            last.1 = last.1.max(next.1);
        }
        overlaps
    });
    let is_active = times.last().is_some_and(|(_, until)| *until == Time::NEVER);
    Windows {
        active: is_active.into(),
        lasts_until: Time::ZERO,
        times,
    }
}

#[cfg(test)]
mod tests;
