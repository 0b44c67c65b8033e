//! Logs faults for the checkers ([`FaultLog`](crate::check::fault_log::FaultLog)): affected nodes and links, and clock errors.

use netsplit::{NodeId, SortedSet};

use crate::check::fault_log::Scope;
use crate::world::environment::Environment;
use crate::world::net::network::{PacketFaults, pairs};

impl Environment<'_> {
    /// Links between the groups. A link between a client and a server counts as a fault of the client; clients have no
    /// links to each other.
    pub(super) fn links(&self, sides: &[(Vec<usize>, Vec<usize>)]) -> SortedSet<Scope> {
        let slots = sides
            .iter()
            .flat_map(|(from, to)| pairs(from, to, self.servers));
        let scope = |(one, other): (usize, usize)| {
            let (one, other) = (self.ids[one], self.ids[other]);
            match (one.is_client(), other.is_client()) {
                (true, _) => Some(Scope::Node(one)),
                (_, true) => Some(Scope::Node(other)),
                _ => (one != other).then(|| Scope::link(one, other)),
            }
        };
        slots.filter_map(scope).collect()
    }

    /// Logs the end of the fault phase. Servers that stay broken or down keep their fault.
    pub(crate) fn log_recovery(&mut self, recovering: &[bool]) {
        let is_broken = |slot: &usize| !recovering[*slot] || !self.machines[*slot].up;
        let broken: Vec<NodeId> = (0..self.servers)
            .filter(is_broken)
            .map(|slot| self.ids[slot])
            .collect();
        self.log.recovery_began(broken, self.now);
        self.log_servers_still_missing();
        self.log_packet_faults();
    }

    /// Logs permanent packet faults: under these, no guarantee that depends on time holds.
    pub(crate) fn log_packet_faults(&mut self) {
        if self.setup.network.packet_faults != PacketFaults::default() {
            self.log.fault_began(Scope::All, self.now);
        }
    }

    /// Logs the present error of all wall clocks.
    ///
    /// Between two entries the error of a clock only grows or only shrinks, because a clock either drifts evenly or is
    /// frozen. So an entry at each clock fault and at the end is enough.
    pub(crate) fn log_clocks(&mut self) {
        let skews = self.machines.iter().map(|it| it.clock.is_off(self.now));
        let largest = skews.max().unwrap_or_default();
        self.log.clocks_measured(self.now, largest);
        self.log.drift_ppm = self.setup.clock.drift_ppm;
        let servers = self.machines[..self.servers].iter();
        let readings = servers.map(|it| it.clock.read(self.now).wall);
        if let Some((first, last)) = readings.clone().min().zip(readings.max()) {
            self.log.clocks_apart = self.log.clocks_apart.max(last.since(first));
        }
    }
}
