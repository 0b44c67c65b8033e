//! What faults do to the machines of real servers, beyond taking them down.

use netsplit::MachineEvent;

use crate::faults::{Operation, Order};
use crate::world::environment::{Environment, Processes};

impl Environment<'_> {
    /// The version that a change by so many leads a server to, if its class has it.
    fn version_after(&self, slot: usize, operation: &Operation, by: i32) -> Option<u32> {
        let (_, count) = operation
            .classes
            .iter()
            .find(|it| it.0 == self.ids[slot].letter())?;
        let version = self.machines[slot].history.version.checked_add_signed(by);
        version.filter(|it| (*it as usize) < *count)
    }

    /// Leaves only the servers among the targets of a fault that allow its operation now, if it has one.
    ///
    /// # Errors
    /// The reason, if none does.
    pub(super) fn fit_operation(
        &self,
        fault: usize,
        groups: &mut [Vec<usize>],
    ) -> Result<(), &'static str> {
        let operation = self.schedule.faults[fault].kind.operation();
        let Some(operation) = operation.filter(|_| self.setup.contract.hosts_programs) else {
            return Ok(());
        };
        groups[0].retain(|slot| {
            let machine = &self.machines[*slot];
            let is_allowed = operation.classes.is_empty()
                || operation
                    .classes
                    .iter()
                    .any(|it| it.0 == machine.id.letter());
            is_allowed
                && match operation.order {
                    Order::Tell(_) => machine.up,
                    Order::Restart(_) => true,
                    Order::Change { by, .. } => {
                        machine.booted_version == machine.history.version
                            && self.version_after(*slot, operation, by).is_some()
                    }
                }
        });
        match operation.order {
            _ if !groups[0].is_empty() => Ok(()),
            Order::Change { .. } => Err("no target had such a version"),
            _ => Err("no target was up and of a class that allows it"),
        }
    }

    /// Does the operation of a fault to these servers, if it has one, and logs what the fault does to their disks.
    pub(super) fn operate(&mut self, nodes: &mut dyn Processes, fault: usize, slots: &[usize]) {
        self.log_disk_damage(fault, slots);
        let operation = self.schedule.faults[fault].kind.operation();
        let Some(operation) = operation
            .filter(|_| self.setup.contract.hosts_programs)
            .cloned()
        else {
            return;
        };
        for slot in slots.iter().copied() {
            match &operation.order {
                Order::Tell(event) => nodes.notify(self, slot, event.clone()),
                Order::Restart(event) => self.machines[slot].after_boot.push(event.clone()),
                Order::Change { by, .. } => {
                    let version = self.version_after(slot, &operation, *by);
                    let installed = &mut self.machines[slot].history.version;
                    *installed = version.unwrap_or(*installed);
                }
            }
        }
    }

    /// Tells a process that has booted what has happened to its machine.
    pub(crate) fn finish_boot(&mut self, nodes: &mut dyn Processes, slot: usize) {
        let machine = &mut self.machines[slot];
        machine.booted_version = machine.history.version;
        for event in std::mem::take(&mut machine.after_boot) {
            self.dns.moves +=
                usize::from(event == MachineEvent::NewAddress && self.machines[slot].up);
            nodes.notify(self, slot, event);
        }
    }
}
