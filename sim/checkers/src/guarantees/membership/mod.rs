//! Membership: views converge, dead members are detected, and live ones are not declared dead.
//! [`netsplit::failure_detector`] has the rules.
//!
//! Every crash, restart, pause and resumption begins a new calm period, and all bounds count from there. A server that restarts can
//! spread what it believes of a third one, so even a correct protocol may need its whole bound again.
//!
//! What a view says of its own server, of a server that is leaving, or of one that is no member, is not judged.

mod calm;

use netsplit::{Membership, NodeId, SortedSet, Span, Time};

use self::calm::{Calm, Timeline};
use super::prelude::*;
use crate::Checkers;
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

    /// The instant from which all views were right until the end of a run, if it has ended calm.
    pub fn agreed_since(&self, log: &FaultLog) -> Option<Time> {
        let last = self.calm_periods(log).pop();
        agreed_since(
            &last.filter(|calm| calm.until == log.run_end())?,
            &log.views,
        )
    }

    fn calm_periods(&self, log: &FaultLog) -> Vec<Calm> {
        Timeline::of(self, log).calm_periods(&self.members, log.run_end())
    }
}

/// The guarantees, in the order of [`GUARANTEES`].
#[derive(Clone, Copy, PartialEq, Eq)]
enum Rule {
    Convergence,
    Detection,
    Accuracy,
}

/// The checker of one guarantee.
struct Members {
    rule: Rule,
    terms: Terms,
}

impl Checkers {
    /// Adds the checkers of a membership protocol.
    pub fn add_membership(&mut self, terms: &Terms) {
        let rules = [Rule::Convergence, Rule::Detection, Rule::Accuracy];
        for (rule, (name, about)) in rules.into_iter().zip(GUARANTEES) {
            let terms = terms.clone();
            self.push(Declared::new(
                name,
                about,
                Box::new(Members { rule, terms }),
            ));
        }
    }
}

impl Members {
    /// Calm time that the rule needs to judge a view.
    fn bound(&self) -> Span {
        match self.rule {
            Rule::Convergence | Rule::Accuracy => self.terms.convergence,
            Rule::Detection => self.terms.detection,
        }
    }
}

impl Checker for Members {
    fn profile(&self) -> CheckerProfile {
        CheckerProfile::new(CheckedOperations::Members, &[])
    }

    fn check(&self, _: &mut CheckerHistories<'_>, log: &FaultLog) -> Findings {
        let (mut findings, mut judged_deaths) = (Findings::default(), SortedSet::new());
        let (views, bound) = (&log.views, self.bound());
        for calm in &self.terms.calm_periods(log) {
            match (self.rule, calm.after(bound)) {
                (Rule::Convergence, Some(due)) => {
                    check_convergence((calm, due), views, bound, &mut findings)
                }
                (Rule::Detection, Some(due)) if !calm.live.is_empty() => {
                    judged_deaths.extend(calm.dead.iter().copied());
                    findings.judged = judged_deaths.len() as u64;
                    check_detection((calm, due), views, bound, &mut findings);
                }
                (Rule::Accuracy, _) if calm.is_first => {
                    check_accuracy((calm, calm.from), views, &mut findings)
                }
                (Rule::Accuracy, Some(due)) => check_accuracy((calm, due), views, &mut findings),
                _ => {}
            }
        }
        findings
    }

    /// A rule is about the view of each live member in each calm period; `dead_detected` is about deaths.
    fn judged(&self, _: &mut CheckerHistories<'_>, run: FinishedRun<'_>) -> Judged {
        let members = &self.terms.members;
        let concerned = if self.rule == Rule::Detection {
            let deaths = Timeline::of(&self.terms, run.faults).deaths;
            deaths
                .iter()
                .filter(|(server, _)| members.contains(server))
                .count()
        } else {
            // Even a run without any calm period has set out to test the view of each member.
            let periods = self.terms.calm_periods(run.faults);
            members
                .len()
                .max(periods.iter().map(|calm| calm.live.len()).sum())
        };
        Judged {
            concerned: concerned as u64,
            judged: run.counted,
            lacks: (concerned > 0 && run.counted == 0)
                .then(|| Requirement::FaultFree(self.bound())),
        }
    }

    fn controls(&self) -> &'static [NegativeControl] {
        &[]
    }
}

/// Keeps the earliest violation.
fn violate(findings: &mut Findings, at: Time, evidence: impl FnOnce() -> Counterexample) {
    if findings.violated_at.is_none_or(|first| at < first) {
        findings.violated_at = Some(at);
        findings.anomalies = vec![evidence().into()];
    }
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

fn check_convergence(
    (calm, due): (&Calm, Time),
    views: &ViewLog,
    bound: Span,
    findings: &mut Findings,
) {
    for &observer in &calm.live {
        let Some(shown) = shown_in(views, observer, due, calm.until).first() else {
            continue;
        };
        findings.judged += 1;
        let missing = Vec::from_iter(others(calm, observer).filter(|it| !holds(shown, *it)));
        // A view that has lost them since the start is a matter of `no_false_deaths`.
        let before = shown_in(views, observer, calm.from, due);
        let was_lost = |it: &NodeId| calm.is_first && before.iter().any(|view| holds(view, *it));
        if shown.alive.is_none() || !missing.iter().all(was_lost) {
            violate(findings, due, || {
                counterexample!(
                    WrongMembers,
                    [observer, missing[..]],
                    "{}, and {} (expected: all of [{}], within {bound})",
                    describe(observer, shown),
                    last_change(calm),
                    names(calm.live.iter().copied())
                )
            });
        }
    }
}

fn check_accuracy((calm, from): (&Calm, Time), views: &ViewLog, findings: &mut Findings) {
    for &observer in &calm.live {
        findings.judged += 1;
        for pair in shown_in(views, observer, from, calm.until).windows(2) {
            let is_lost = |it: &NodeId| holds(&pair[0], *it) && !holds(&pair[1], *it);
            if let Some(lost) = others(calm, observer).find(is_lost) {
                violate(findings, pair[1].at, || {
                    counterexample!(
                        WrongMembers,
                        [observer, lost],
                        "{observer} declares {lost} dead, but {lost} runs, and {}; {}",
                        last_change(calm),
                        describe(observer, &pair[1])
                    )
                });
            }
        }
    }
}

fn check_detection(
    (calm, due): (&Calm, Time),
    views: &ViewLog,
    bound: Span,
    findings: &mut Findings,
) {
    for &observer in &calm.live {
        for shown in shown_in(views, observer, due, calm.until) {
            if let Some((dead, since)) = calm.dead.iter().find(|(it, _)| holds(shown, *it)) {
                violate(findings, shown.at.max(due), || {
                    counterexample!(
                        WrongMembers,
                        [observer, dead],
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
