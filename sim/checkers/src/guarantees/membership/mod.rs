//! Membership: views converge, dead members are detected, and live ones are not declared dead.
//! [`netsplit::failure_detector`] has the rules.
//!
//! Every crash, restart, pause and resumption begins a new calm period, and all bounds count from there. A server that restarts can
//! spread what it believes of a third one, so even a correct protocol may need its whole bound again.
//!
//! What a view says of its own server, of a server that is leaving, or of one that is no member, is not judged.

mod calm;

use netsplit::{Membership, NodeId, SortedSet, Span, Time, Violation};

use self::calm::{Calm, Timeline};
use crate::fault_log::FaultLog;
use crate::view_log::{Shown, ViewLog};

/// Names and descriptions of the guarantees.
pub const GUARANTEES: [(&str, &str); 3] = [
    (
        Membership::VIEWS_CONVERGE,
        "a bounded time after the start and after faults, every live member holds every other alive",
    ),
    (
        Membership::DEAD_DETECTED,
        "after a bounded time, no live member holds one alive that is down or paused",
    ),
    (
        Membership::NO_FALSE_DEATHS,
        "no live member is declared dead without a fault",
    ),
];

/// A [`Membership`] in one scenario. Its bounds allow for drift.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Terms {
    /// Bounds.
    pub members: Vec<NodeId>,
    /// Time within which a dead server is noticed.
    pub detection: Span,
    /// Time within which the views agree.
    pub convergence: Span,
    /// Whether the bounds hold despite the packet faults of `[network]`.
    pub tolerates_network: bool,
    /// Whether views change only with a quorum.
    pub needs_quorum: bool,
}

impl Terms {
    /// Calm time with which a run ends: one bound for the views to become right, and one in which they have to stay so.
    pub fn final_calm(&self) -> Span {
        self.detection.max(self.convergence) * 2
    }
}

/// Result for one guarantee.
#[derive(Debug)]
pub struct Finding {
    /// Name of the guarantee.
    pub name: &'static str,
    /// Views that it is about, one for each live member and calm period; for `dead_detected`, deaths.
    pub concerned: u64,
    /// How much it has judged.
    pub judged: u64,
    /// Calm time that it needs to judge one.
    pub bound: Span,
    /// The earliest violation.
    pub violation: Option<Violation>,
}

impl Finding {
    fn new(name: &'static str, bound: Span, concerned: usize) -> Finding {
        Finding {
            name,
            concerned: concerned as u64,
            judged: 0,
            bound,
            violation: None,
        }
    }

    fn violate(&mut self, at: Time, evidence: impl FnOnce() -> String) {
        if self.violation.as_ref().is_none_or(|first| at < first.at) {
            self.violation = Some(Violation {
                broken: self.name,
                at,
                evidence: evidence(),
            });
        }
    }
}

/// Checks the views of a run. Also returns the instant from which all were right until its end, if it has ended calm.
pub fn check(terms: &Terms, log: &FaultLog) -> ([Finding; 3], Option<Time>) {
    let timeline = Timeline::of(terms, log);
    let periods = timeline.calm_periods(&terms.members, log.run_end());
    // Even a run without any calm period has set out to test the view of each member.
    let views = periods.iter().map(|it| it.live.len()).sum::<usize>();
    let views = views.max(terms.members.len());
    let deaths = timeline.deaths.iter();
    let deaths = deaths.filter(|(it, _)| terms.members.contains(it)).count();
    let mut converge = Finding::new(Membership::VIEWS_CONVERGE, terms.convergence, views);
    let mut detected = Finding::new(Membership::DEAD_DETECTED, terms.detection, deaths);
    let mut accurate = Finding::new(Membership::NO_FALSE_DEATHS, terms.convergence, views);
    let mut judged_deaths = SortedSet::new();
    for calm in &periods {
        check_convergence(calm, &log.views, &mut converge);
        check_accuracy(calm, &log.views, &mut accurate);
        if let Some(due) = calm
            .after(terms.detection)
            .filter(|_| !calm.live.is_empty())
        {
            judged_deaths.extend(calm.dead.iter().copied());
            check_detection((calm, due), &log.views, &mut detected);
        }
    }
    detected.judged = judged_deaths.len() as u64;
    let last = periods.last().filter(|it| it.until == log.run_end());
    let agreed = last.and_then(|calm| agreed_since(calm, &log.views));
    ([converge, detected, accurate], agreed)
}

/// The view that a server has at `from`, and those that follow before `until`.
fn shown_in(views: &ViewLog, server: NodeId, from: Time, until: Time) -> &[Shown] {
    let all = views.of(server);
    let first = all.partition_point(|it| it.at <= from).saturating_sub(1);
    &all[first..all.partition_point(|it| it.at < until).max(first)]
}

fn holds(shown: &Shown, member: NodeId) -> bool {
    let alive = shown.alive.as_ref();
    alive.is_some_and(|it| it.binary_search(&member).is_ok())
}

fn others(calm: &Calm, observer: NodeId) -> impl Iterator<Item = NodeId> {
    calm.live.iter().copied().filter(move |it| *it != observer)
}

fn names(nodes: impl IntoIterator<Item = NodeId>) -> String {
    Vec::from_iter(nodes.into_iter().map(|it| it.to_string())).join(" ")
}

fn describe(observer: NodeId, shown: &Shown) -> String {
    match &shown.alive {
        Some(alive) => format!(
            "the view of {observer} is [{}] since {}",
            names(alive.iter().copied()),
            shown.at
        ),
        None => format!(
            "{observer} has shown no view since its start at {} (`alive_members` returns `None`)",
            shown.at
        ),
    }
}

/// As in `the last fault or restart was at 2s`.
fn last_change(calm: &Calm) -> String {
    match calm.is_first {
        true => "there was no fault".to_owned(),
        false => format!("the last fault or restart was at {}", calm.from),
    }
}

fn check_convergence(calm: &Calm, views: &ViewLog, finding: &mut Finding) {
    let (bound, Some(due)) = (finding.bound, calm.after(finding.bound)) else {
        return;
    };
    for &observer in &calm.live {
        let Some(shown) = shown_in(views, observer, due, calm.until).first() else {
            continue;
        };
        finding.judged += 1;
        let missing = Vec::from_iter(others(calm, observer).filter(|it| !holds(shown, *it)));
        // A view that has lost them since the start is a matter of `no_false_deaths`.
        let before = shown_in(views, observer, calm.from, due);
        let was_lost = |it: &NodeId| calm.is_first && before.iter().any(|view| holds(view, *it));
        if shown.alive.is_none() || !missing.iter().all(was_lost) {
            finding.violate(due, || {
                format!(
                    "{}, and {} (expected: all of [{}], within {bound})",
                    describe(observer, shown),
                    last_change(calm),
                    names(calm.live.iter().copied())
                )
            });
        }
    }
}

fn check_accuracy(calm: &Calm, views: &ViewLog, finding: &mut Finding) {
    let from = match calm.after(finding.bound) {
        _ if calm.is_first => calm.from,
        Some(due) => due,
        None => return,
    };
    for &observer in &calm.live {
        finding.judged += 1;
        for pair in shown_in(views, observer, from, calm.until).windows(2) {
            let is_lost = |it: &NodeId| holds(&pair[0], *it) && !holds(&pair[1], *it);
            if let Some(lost) = others(calm, observer).find(is_lost) {
                finding.violate(pair[1].at, || {
                    format!(
                        "{observer} declares {lost} dead, but {lost} runs, and {}; {}",
                        last_change(calm),
                        describe(observer, &pair[1])
                    )
                });
            }
        }
    }
}

fn check_detection((calm, due): (&Calm, Time), views: &ViewLog, finding: &mut Finding) {
    let bound = finding.bound;
    for &observer in &calm.live {
        for shown in shown_in(views, observer, due, calm.until) {
            if let Some((dead, since)) = calm.dead.iter().find(|(it, _)| holds(shown, *it)) {
                finding.violate(shown.at.max(due), || {
                    format!(
                        "{observer} holds {dead} alive, which is down or paused since {since}, and {} \
                         (expected: detected within {bound}); {}",
                        last_change(calm),
                        describe(observer, shown)
                    )
                });
            }
        }
    }
}

/// The instant from which every view was right until the end of a period.
fn agreed_since(calm: &Calm, views: &ViewLog) -> Option<Time> {
    let mut since = calm.from;
    for &observer in &calm.live {
        let is_right = |shown: &&Shown| {
            others(calm, observer).all(|it| holds(shown, it))
                && !calm.dead.iter().any(|(it, _)| holds(shown, *it))
        };
        let shown = shown_in(views, observer, calm.from, calm.until);
        since = since.max(shown.iter().rev().take_while(is_right).last()?.at);
    }
    Some(since)
}

#[cfg(test)]
mod tests;
