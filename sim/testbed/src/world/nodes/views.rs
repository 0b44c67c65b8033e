//! Logs the views of a membership protocol.

use netsplit::{Mode, NodeId};

use super::Nodes;
use super::participant::Participant;
use crate::world::environment::Environment;
use netsplit_checkers::view_log::Shown;

impl<M: Mode> Nodes<'_, M> {
    /// Logs what a server shows after a step.
    #[inline(never)]
    pub(super) fn log_view(&self, env: &mut Environment, slot: usize) {
        env.network.take_delays(&mut env.log.views.delays);
        let process = self.all[slot].process.as_ref();
        let Some(server) = process.and_then(Participant::server) else {
            return;
        };
        env.log_view(slot, M::alive_members(server));
    }
}

impl Environment<'_> {
    fn log_view(&mut self, slot: usize, alive: Option<Vec<NodeId>>) {
        let machine = &self.machines[slot];
        let shown = Shown {
            at: self.now,
            incarnation: machine.incarnation.0,
            alive,
            // A server that a fault holds down and that still runs was asked to stop.
            is_leaving: machine.down_faults > 0,
        };
        let known = self.log.views.of(machine.id).len();
        self.log.views.record(machine.id, shown);
        let changed = self.log.views.of(machine.id).get(known);
        let alive = changed.and_then(|shown| shown.alive.as_ref());
        if let Some(alive) = alive.filter(|_| self.traced) {
            let names = Vec::from_iter(alive.iter().map(NodeId::to_string)).join(" ");
            self.debug(slot, format_args!("holds alive: [{names}]"));
        }
    }
}
