//! Faults that had no effect in a run, which then shows less than intended.

use netsplit::Time;

use super::{FaultSchedule, Obstacle, ScheduledFault, node_names};
use crate::faults::FaultSpec;
use crate::world::environment::Environment;

impl Environment<'_> {
    /// Records which active faults have affected anything, when the fault phase ends or a violation cuts it short.
    pub(crate) fn observe_active_faults(&mut self) {
        for fault in 0..self.schedule.faults.len() {
            for part in 0..self.schedule.faults[fault].parts.len() {
                if self.schedule.faults[fault].parts[part].on {
                    self.observe_effect(fault, part);
                }
            }
        }
    }

    /// Records whether an active part of a fault has affected anything.
    pub(super) fn observe_effect(&mut self, fault: usize, part: usize) {
        let count = self.affected_events(fault, part);
        let this = &mut self.schedule.faults[fault];
        this.affected |= count.is_none_or(|count| count > this.parts[part].before);
    }
}

impl FaultSchedule {
    /// Leaves the nodes whose turn never came out of the descriptions of faults that take turns.
    pub(crate) fn trim_turns(&mut self, specs: &[FaultSpec], ended: Time) {
        for record in &mut self.records {
            let kind = record.spec.and_then(|spec| Some(&specs.get(spec)?.kind));
            if let Some(kind) = kind.filter(|kind| kind.behavior().gap().is_some()) {
                let names = node_names(record.parts.iter().filter(|part| part.from <= ended));
                if !names.is_empty() {
                    record.text = kind.describe(&names);
                }
            }
        }
    }

    /// Explains which specifications never took effect. A repeated fault counts if it took effect once: a late repetition
    /// may find no target.
    pub(crate) fn without_effect(&self) -> Vec<String> {
        let of_specs = self.faults.chunk_by(|one, next| one.spec == next.spec);
        let never = of_specs.filter(|faults| faults.iter().all(|fault| !fault.took_effect));
        let why = |faults| ScheduledFault::why_without_effect(faults, self.ended);
        never.map(why).collect()
    }

    /// Number of specifications that were due, and never took effect.
    pub(crate) fn blocked(&self) -> usize {
        let of_specs = self.faults.chunk_by(|one, next| one.spec == next.spec);
        let due = of_specs.filter(|faults| faults.iter().any(|fault| fault.obstacle.is_some()));
        due.filter(|faults| faults.iter().all(|fault| !fault.took_effect))
            .count()
    }

    /// Lines of the specifications that found their targets and affected nothing, because no message, disk access or lookup that
    /// they apply to occurred.
    pub(crate) fn idle(&self) -> Vec<usize> {
        let of_specs = self.faults.chunk_by(|one, next| one.spec == next.spec);
        let idle = of_specs.filter(|faults| {
            let took_effect = faults.iter().any(|fault| fault.took_effect);
            took_effect && faults.iter().all(|fault| !fault.affected)
        });
        idle.map(|faults| faults[0].line).collect()
    }
}

impl ScheduledFault {
    /// Why none of the faults of a specification took effect.
    fn why_without_effect(of_spec: &[ScheduledFault], ended: Time) -> String {
        let first = &of_spec[0];
        let why = ScheduledFault::why_missed(of_spec.iter(), ended).unwrap_or_default();
        let what = if first.is_step() {
            "[[step]]"
        } else {
            "[[fault]]"
        };
        format!("the {what} in line {} never took effect: {why}", first.line)
    }

    /// Why these faults of one specification did not take effect in a fault phase that has `ended` then, if there are any.
    pub(super) fn why_missed<'a>(
        missed: impl Iterator<Item = &'a ScheduledFault> + Clone,
        ended: Time,
    ) -> Option<&'static str> {
        let first = missed.clone().next()?;
        let obstacle = missed.clone().filter_map(|fault| fault.obstacle).max();
        Some(if first.is_late {
            "the fault phase ended before the repetitions of `only` were due"
        } else if first.after.is_some() && !missed.clone().any(|fault| fault.is_triggered) {
            let has_point = first
                .after
                .as_ref()
                .is_some_and(|after| after.point().is_some());
            if has_point {
                "no server reached its point"
            } else {
                "its event did not occur"
            }
        } else if obstacle.is_none() && (first.after.is_some() || first.due > ended) {
            "the fault phase ended before it was due"
        } else if obstacle.is_none() {
            "the one before it was still waiting to begin"
        } else if first.is_step() && obstacle != Some(Obstacle::NoTarget) {
            "no client was free"
        } else if missed.clone().any(|fault| !fault.parts.is_empty()) {
            "no node came to the point at which it crashes"
        } else if let Some(Obstacle::Unfit(why)) = obstacle {
            why
        } else {
            first.kind.behavior().why_unbound()
        })
    }
}
