//! Faults that crash a process at a point of its execution.

use super::{ScheduledFault, part_event};
use crate::faults::{CrashPoint, FaultAction};
use crate::world::environment::{Environment, Processes};
use crate::world::host::machine::CrashTrigger;

impl Environment<'_> {
    pub(super) fn set_crash_triggers(&mut self, fault: usize) {
        let ScheduledFault {
            action: FaultAction::CrashTrigger(point),
            parts,
            ..
        } = &self.schedule.faults[fault]
        else {
            return;
        };
        let left = match point {
            CrashPoint::BeforeSend { nth, .. } => *nth,
            CrashPoint::BeforeFlush | CrashPoint::AfterFlush => 1,
        };
        for (number, part) in parts.iter().enumerate() {
            let trigger = CrashTrigger {
                part: (fault, number),
                point: *point,
                left,
            };
            let machine = &mut self.machines[part.groups[0][0]];
            machine.crash_triggers.push(trigger);
            if !machine.crash_points.contains(point) {
                machine.crash_points.push(*point);
            }
        }
    }

    /// Counts that a process reached a crash point; returns whether it crashed. If several triggers are due, all take
    /// effect.
    #[cold]
    pub(crate) fn crashes_at(
        &mut self,
        nodes: &mut dyn Processes,
        slot: usize,
        is_here: &dyn Fn(CrashPoint) -> bool,
    ) -> bool {
        let machine = &mut self.machines[slot];
        if !machine.crash_points.iter().copied().any(is_here) {
            return false;
        }
        let crash_triggers = &mut machine.crash_triggers;
        let here = crash_triggers
            .iter_mut()
            .filter(|trigger| is_here(trigger.point));
        here.for_each(|trigger| trigger.left -= 1);
        let due: Vec<CrashTrigger> = crash_triggers
            .extract_if(.., |trigger| trigger.left == 0)
            .collect();
        for trigger in &due {
            self.trigger_crash(nodes, slot, trigger.part);
        }
        !due.is_empty()
    }

    fn trigger_crash(
        &mut self,
        nodes: &mut dyn Processes,
        slot: usize,
        (fault, part): (usize, usize),
    ) {
        self.count_events_before_faults();
        let this = &mut self.schedule.faults[fault];
        this.took_effect = true;
        let until = self.now + this.draws.next_draw().within(this.duration);
        let text = format!(
            "{}: condition met",
            this.kind.describe(&[self.ids[slot].to_string()])
        );
        let record = self.part_record(&[vec![slot]], self.now, until);
        self.add_record(fault, text, vec![record]);
        nodes.schedule(until, part_event(fault, part, false));
        self.toggle_part(nodes, fault, part, true);
    }
}
