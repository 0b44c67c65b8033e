//! Faults that had no effect in a run, which then shows less than intended.

use netsplit::Time;

use super::{FaultSchedule, ScheduledFault};
use crate::faults::{Fault, FaultSpec};
use crate::world::environment::Environment;

/// Reason why a fault cannot begin.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Obstacle {
    /// A name matches no node.
    NoTarget,
    /// The nodes lack what the fault affects, or the fault model protects them.
    UnfitTarget,
}

impl Environment<'_> {
    /// Number of events so far that a part of a fault can affect; none if its effect is not counted in events.
    pub(super) fn affected_events(&self, fault: usize, part: usize) -> Option<u64> {
        let ScheduledFault { kind, parts, .. } = &self.schedule.faults[fault];
        let targets = parts[part]
            .groups
            .first()
            .map_or(&[][..], |group| &group[..]);
        match kind {
            Fault::Disk { .. } => {
                let accesses = targets
                    .iter()
                    .map(|slot| self.machines[*slot].disk_accesses);
                Some(accesses.sum())
            }
            Fault::Dns { .. } => Some(self.dns.lookups(targets)),
            Fault::DnsRemove(_) => {
                let all: Vec<usize> = (0..self.ids.len()).collect();
                Some(self.dns.lookups(&all))
            }
            Fault::Partition(_)
            | Fault::ShapedPartition(_)
            | Fault::OneWayPartition { .. }
            | Fault::Links { .. }
            | Fault::ResetStreams { .. }
            | Fault::StallStreams { .. }
            | Fault::Swizzle(_)
            | Fault::Crash { .. }
            | Fault::RollingRestart { .. }
            | Fault::CrashAt { .. }
            | Fault::Pause(_)
            | Fault::SlowCpu { .. }
            | Fault::Clock { .. }
            | Fault::DropQueue { .. }
            | Fault::Step { .. } => None,
        }
    }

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
        let this = &self.schedule.faults[fault];
        let affected = match &this.kind {
            Fault::Links { .. } => self.network.has_applied((fault, part)),
            _ => self
                .affected_events(fault, part)
                .is_none_or(|count| count > this.parts[part].before),
        };
        self.schedule.faults[fault].affected |= affected;
    }
}

impl FaultSchedule {
    /// Leaves the nodes whose turn never came out of the descriptions of rolling restarts.
    pub(crate) fn trim_rolling_restarts(&mut self, specs: &[FaultSpec], ended: Time) {
        for record in &mut self.records {
            let kind = record.spec.map(|spec| &specs[spec].kind);
            let Some(kind @ Fault::RollingRestart { .. }) = kind else {
                continue;
            };
            let begun = record.parts.iter().filter(|part| part.from <= ended);
            let nodes = begun.flat_map(|part| part.groups.concat());
            let names: Vec<String> = nodes.map(|id| id.to_string()).collect();
            if !names.is_empty() {
                record.text = kind.describe(&[names.join(" ")]);
            }
        }
    }

    /// Explains which specifications never took effect. A repeated fault counts if it took effect once: a late repetition
    /// may find no target.
    pub(crate) fn without_effect(&self) -> Vec<String> {
        let of_specs = self.faults.chunk_by(|one, next| one.spec == next.spec);
        let never = of_specs.filter(|faults| faults.iter().all(|fault| !fault.took_effect));
        never.map(ScheduledFault::why_without_effect).collect()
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
    fn why_without_effect(of_spec: &[ScheduledFault]) -> String {
        let first = &of_spec[0];
        let is_step = matches!(first.kind, Fault::Step { .. });
        let obstacle = of_spec.iter().filter_map(|fault| fault.obstacle).max();
        let why = if first.after.is_some() && !of_spec.iter().any(|fault| fault.is_triggered) {
            "its event did not occur"
        } else if obstacle.is_none() {
            "the fault phase ended before it was due"
        } else if is_step {
            "no client was free"
        } else if of_spec.iter().any(|fault| !fault.parts.is_empty()) {
            "no node came to the point at which it crashes"
        } else {
            match (&first.kind, obstacle == Some(Obstacle::UnfitTarget)) {
                (Fault::Crash { .. }, true) => {
                    "more disks would be lost than the mode survives, which needs `violated` under [expect]"
                }
                (Fault::DropQueue { .. }, true) => {
                    "the queue was empty at every attempt, or these nodes do not have it with these options"
                }
                (Fault::ResetStreams { .. } | Fault::StallStreams { .. }, true) => {
                    "no stream was open between its targets"
                }
                (Fault::Partition(_), _) => {
                    "no node matched its target, or earlier groups took all nodes of a later one"
                }
                _ => "no node matched its target",
            }
        };
        let what = if is_step { "[[step]]" } else { "[[fault]]" };
        format!("the {what} in line {} never took effect: {why}", first.line)
    }
}
