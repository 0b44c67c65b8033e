//! Processor time, and inputs that arrive while a host is busy or paused.
//!
//! Receiving and sending a message each occupy the processor of a host for the configured time. Inputs that arrive
//! meanwhile, timers included, are queued in order. A message leaves when its work is done. All of this is off unless a
//! scenario names a machine or a cost.
//!
//! A step is atomic: its datagrams are sent even if the host fails before that work is done. To their receivers they are
//! late messages.

use netsplit::{MachineEvent, Time};

use crate::random::Key;
pub use crate::setup::resources::CpuSetup;
use crate::world::environment::{EnvEvent, Environment, Processes};

/// Properties of an input that arrived during a pause, as far as its order depends on them.
#[derive(Clone, Copy)]
pub(crate) struct PausedInput {
    pub(crate) on_stream: bool,
    /// It reports a failed flush.
    pub(crate) is_urgent: bool,
}

/// Random order for the inputs that arrived during a pause. Inputs on streams keep their relative order, and reports of
/// failed flushes come first.
pub(crate) fn order_after_pause(draws: Key, inputs: &[PausedInput]) -> Vec<usize> {
    let mut order = draws.stream().shuffled((0..inputs.len()).collect());
    let mut streamed = (0..inputs.len()).filter(|place| inputs[*place].on_stream);
    for place in &mut order {
        if inputs[*place].on_stream {
            *place = streamed.next().unwrap_or(*place);
        }
    }
    let (urgent, rest): (Vec<_>, Vec<_>) = order
        .into_iter()
        .partition(|place| inputs[*place].is_urgent);
    [urgent, rest].concat()
}

impl Environment<'_> {
    /// Occupies a processor with a message, if messages take time; returns when the work is done.
    #[inline(always)]
    pub(crate) fn work(&mut self, slot: usize, bytes: usize) -> Time {
        match self.cpu_costs {
            true => self.occupy_cpu(slot, bytes),
            false => self.now,
        }
    }

    #[inline(never)]
    fn occupy_cpu(&mut self, slot: usize, bytes: usize) -> Time {
        let cpu = &mut self.machines[slot].cpu;
        let takes = self.setup.cpu.takes(bytes);
        let from = cpu.busy_until.max(self.now);
        cpu.busy_until = cpu.done_at(from, takes);
        cpu.worked = cpu.worked + cpu.busy_until.since(from);
        cpu.busy_until
    }

    /// Schedules the next queued input for the time at which the processor is free.
    pub(crate) fn schedule_next_input(&mut self, nodes: &mut dyn Processes, slot: usize) {
        let machine = &mut self.machines[slot];
        if machine.cpu.next_input_at.is_some()
            || machine.is_frozen()
            || !nodes.has_queued_inputs(slot)
        {
            return;
        }
        let at = machine.cpu.busy_until.max(self.now);
        machine.cpu.next_input_at = Some(at);
        nodes.schedule(at, EnvEvent::CpuFree { host: slot as u32 });
    }

    /// Handles the next queued input if the processor is free.
    #[cold]
    pub(crate) fn cpu_free(&mut self, nodes: &mut dyn Processes, slot: usize) {
        let machine = &mut self.machines[slot];
        if machine
            .cpu
            .next_input_at
            .is_none_or(|next_input_at| next_input_at > self.now)
        {
            return;
        }
        machine.cpu.next_input_at = None;
        if machine.is_frozen() {
            return;
        }
        if machine.cpu.busy_until <= self.now {
            nodes.handle_next_queued(self, slot);
        }
        self.schedule_next_input(nodes, slot);
    }

    /// Pauses a process, or resumes it. On resumption it receives all inputs of the pause at once, in random order.
    pub(crate) fn pause(&mut self, nodes: &mut dyn Processes, slot: usize, begin: bool) {
        let machine = &mut self.machines[slot];
        if machine.id.is_client() {
            self.log.client_paused(machine.id, begin, self.now);
        }
        if begin {
            machine.pause_faults += 1;
            if let Some(external) = nodes.external() {
                external.pause(slot, true);
            }
            self.trace_status(nodes, slot);
            return;
        }
        machine.pause_faults -= 1;
        if machine.pause_faults > 0 {
            return;
        }
        if !machine.up {
            self.restart(nodes, slot);
            return;
        }
        machine.resumes += 1;
        if let Some(external) = nodes.external() {
            external.pause(slot, false);
        }
        nodes.resume(self, slot);
        nodes.notify(self, slot, MachineEvent::Resumed);
        self.schedule_next_input(nodes, slot);
        self.trace_status(nodes, slot);
    }
}
