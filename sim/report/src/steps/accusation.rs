//! Whom a violation accuses, and what it has lost.
//!
//! The server that shows a loss need not be the one that has caused it. So for real servers the first of these that exists is accused: one
//! that the evidence names without any operation; one whose disk has lost something between the operations; one that has acknowledged
//! the first of them, and then lost its role or its process; one that has given the last answer, unless that only shows a final state.

use std::ops::Range;

use netsplit::sorted::SharedSort;
use netsplit::{OpId, SortedMap, Violation};
use netsplit_testbed::run::Run;

use super::evidence::Accused;
use super::{LineKind, Steps};

/// What the first violation of a run is about.
#[derive(Default)]
pub struct Accusation {
    /// Numbers of the operations that contradict each other.
    pub operations: Vec<u64>,
    /// Numbers of all acknowledged writes that are lost.
    pub lost: Vec<u64>,
    /// The server at fault, with a clause that says why, if one can be told.
    pub server: Option<(String, String)>,
    /// Indexes of the steps from the first of these operations to the violation; without one, from the start.
    pub(super) window: Range<usize>,
    /// Indexes of the steps among them in which a power loss has taken something, the most suspect first.
    pub(super) losses: Vec<usize>,
}

impl Accusation {
    /// It is empty for a run without a violation.
    pub fn of(run: &Run, steps: &Steps) -> Accusation {
        let first = run.violations.first();
        first
            .map(|it| Accusation::with(it, &run.lost, steps))
            .unwrap_or_default()
    }

    /// The same as its `losses`, for a violation alone.
    pub(super) fn losses_of(violation: &Violation, steps: &Steps) -> Vec<usize> {
        Accusation::with(violation, &[], steps).losses
    }

    fn with(violation: &Violation, lost: &[OpId], steps: &Steps) -> Accusation {
        let accused = Accused::of(violation, steps);
        let mut lost = Vec::from_iter(lost.iter().map(|it| u64::from(it.0)));
        lost.retain(|it| {
            steps
                .operations
                .get(it)
                .is_some_and(|it| it.ended.is_some())
        });
        let invoked = accused
            .operations
            .iter()
            .chain(&lost)
            .map(|it| steps.operations[it].invoked);
        let mut accusation = Accusation {
            window: invoked.min().unwrap_or(0)..accused.end,
            operations: accused.operations,
            lost,
            ..Accusation::default()
        };
        let last = accused
            .last_steps
            .first()
            .filter(|_| !accused.is_arbitrary)
            .map(|it| steps.all[*it].node.clone());
        if !steps.is_of_programs {
            accusation.server =
                last.map(|it| (it, "which took the last of these steps".to_owned()));
        } else if accusation.operations.is_empty() && accusation.lost.is_empty() {
            accusation.server = last
                .filter(|_| accused.is_named)
                .map(|it| (it, "which the evidence names".to_owned()));
            accusation.losses = accusation.last_losses(steps);
        } else {
            accusation.losses = accusation.losses_between(steps);
            accusation.server = accusation.culprit(steps);
        }
        accusation
    }

    /// What the last power loss has taken, of the accused server if there is one.
    fn last_losses(&self, steps: &Steps) -> Vec<usize> {
        let server = self.server.as_ref().map(|it| &it.0);
        let is_loss = |it: &usize| {
            steps.all[*it].has(LineKind::Loss)
                && server.is_none_or(|server| steps.all[*it].node == *server)
        };
        let mut losses = Vec::from_iter(self.window.clone().filter(is_loss));
        let last = losses.last().map(|it| steps.all[*it].number);
        losses.retain(|it| Some(steps.all[*it].number) == last);
        losses
    }

    /// The operation whose effect is missing: the first lost write, or else the one that ended last before the final answer.
    fn first_write(&self, steps: &Steps) -> Option<u64> {
        let mut answered = self.operations.clone();
        answered.retain(|it| steps.operations[it].server.is_some());
        answered.shared_sort_by_key(|it| steps.operations[it].ended.as_ref().map(|it| it.0));
        let missed = answered
            .iter()
            .rev()
            .take(2)
            .next_back()
            .or(self.operations.first());
        let lost = self
            .lost
            .iter()
            .min_by_key(|it| steps.operations[*it].invoked);
        lost.or(missed).copied()
    }

    /// Index of the step in which the last missing write has ended.
    fn acknowledged(&self, steps: &Steps) -> Option<usize> {
        let writes = self.lost.iter().copied().chain(self.first_write(steps));
        writes
            .filter_map(|it| Some(steps.operations[&it].ended.as_ref()?.0))
            .max()
    }

    /// The losses in its window. Those come first that undo what was done nearest to the first write.
    fn losses_between(&self, steps: &Steps) -> Vec<usize> {
        let write = self
            .first_write(steps)
            .map_or(0, |it| steps.operations[&it].invoked);
        let mut losses = Vec::from_iter(
            self.window
                .clone()
                .filter(|it| steps.all[*it].has(LineKind::Loss)),
        );
        // Every power loss takes some bytes that were written just before. Those cannot have held an earlier write.
        let acknowledged = self.acknowledged(steps);
        losses.retain(|it| !steps.all[*it].is_partial || steps.all[*it].undoes <= acknowledged);
        losses.shared_sort_by_key(|it| {
            steps.all[*it]
                .undoes
                .map_or(usize::MAX, |it| it.abs_diff(write))
        });
        losses
    }

    /// The server that has acknowledged most of the lost writes, or else the first operation.
    fn acknowledger<'a>(&self, steps: &'a Steps) -> Option<&'a String> {
        let first = self.first_write(steps).filter(|_| self.lost.is_empty());
        let mut counts = SortedMap::<&String, usize>::new();
        for number in self.lost.iter().chain(&first) {
            steps.operations[number]
                .server
                .iter()
                .for_each(|it| *counts.entry(it).or_default() += 1);
        }
        Some(*counts.iter().max_by_key(|it| it.1)?.0)
    }

    fn culprit(&self, steps: &Steps) -> Option<(String, String)> {
        let ended = |number: &&u64| steps.operations[*number].ended.as_ref().map(|it| it.0);
        let last = self.operations.iter().max_by_key(ended);
        let answerer = last.and_then(|it| steps.operations[it].server.as_ref());
        let (acknowledger, first) = (self.acknowledger(steps), self.first_write(steps)?);
        let losers = Vec::from_iter(self.losses.iter().map(|it| &steps.all[*it].node));
        let mut suspects = [acknowledger, answerer].into_iter().flatten();
        let mut losses = self.losses.iter().map(|it| &steps.all[*it]);
        let other = losses
            .find(|it| it.undoes <= self.acknowledged(steps))
            .map(|it| &it.node);
        if let Some(server) = suspects.find(|it| losers.contains(it)).or(other) {
            return Some((
                server.clone(),
                format!("whose disk lost data after #{first}"),
            ));
        }
        // The server answers a step before its client has the answer.
        let answered = ended(&&first).and_then(|it| steps.all[it].causes.first().copied());
        let since = answered.unwrap_or(self.window.start).min(self.window.end);
        let is_upheaval = |it: &usize| {
            Some(&steps.all[*it].node) == acknowledger && steps.all[*it].has(LineKind::Upheaval)
        };
        if let Some((server, upheaval)) =
            acknowledger.zip((since..self.window.end).find(is_upheaval))
        {
            let what = match self.lost.len() {
                0 | 1 => format!("#{first}"),
                _ => "lost writes".to_owned(),
            };
            let why = match upheaval == since {
                true => format!("which acknowledged {what} as its role changed"),
                false => format!("which acknowledged {what}, and then lost its role or went down"),
            };
            // Otherwise the write may be lost, or the later answer stale.
            let is_sure = upheaval == since || !self.lost.is_empty() || answerer == acknowledger;
            return is_sure.then(|| (server.clone(), why));
        }
        let answer = answerer.zip(last).filter(|_| self.lost.is_empty());
        answer.map(|(server, last)| (server.clone(), format!("which answered #{last}")))
    }
}
