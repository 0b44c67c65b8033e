//! Logs faults for the checkers ([`FaultLog`](crate::check::fault_log::FaultLog)): affected nodes and links, and clock errors.

use netsplit::{NodeId, SortedSet, Span};

use crate::check::fault_log::Scope;
use crate::faults::{ClockFault, Fault};
use crate::world::environment::Environment;
use crate::world::net::network::{PacketFaults, pairs};

impl Environment<'_> {
    /// Logs the beginning or end of a fault part.
    pub(crate) fn log_part(&mut self, fault: &Fault, groups: &[Vec<usize>], begin: bool) {
        // A clock that was stepped stays wrong, but only the step itself disturbs a protocol. The logged clock error
        // covers the rest.
        let at_once = match fault {
            Fault::Clock { fault, .. } => match fault {
                ClockFault::Step(_) => true,
                ClockFault::Freeze => false,
            },
            _ => fault.is_instant(),
        };
        let duration = match fault {
            Fault::DropQueue { .. } => self.setup.contract.fault_model.queue_missed,
            _ => Span::ZERO,
        };
        let scopes = self.scopes(fault, groups);
        let among_servers = |scope: &Scope| matches!(scope, Scope::Link(..) | Scope::All);
        if fault.cuts_links() && scopes.iter().any(among_servers) {
            match begin {
                true => self.log.partitioned(self.now),
                false => self.log.healed(self.now),
            }
        }
        for scope in scopes {
            match (at_once, begin) {
                (true, _) => self.log.instant_fault(scope, self.now, duration),
                (false, true) => self.log.fault_began(scope, self.now),
                (false, false) => self.log.fault_ended(scope, self.now),
            }
        }
    }

    /// Nodes and links that a part of a fault affects. Crashes are left out, because they are logged when they happen.
    fn scopes(&self, fault: &Fault, groups: &[Vec<usize>]) -> SortedSet<Scope> {
        let all = || vec![(0..self.ids.len()).collect::<Vec<usize>>()];
        let links =
            |from: &[Vec<usize>], to: &[Vec<usize>]| self.links(&[(from.concat(), to.concat())]);
        match fault {
            Fault::Partition(_) | Fault::ShapedPartition(_) => {
                self.links(&fault.disconnected_pairs(groups))
            }
            Fault::OneWayPartition { .. }
            | Fault::ResetStreams { .. }
            | Fault::StallStreams { .. } => links(&groups[..1], &groups[1..]),
            Fault::Links { from, to, .. } => match (from, to) {
                (None, None) => SortedSet::from_iter([Scope::All]),
                (Some(_), Some(_)) => links(&groups[..1], &groups[1..]),
                _ => links(groups, &all()),
            },
            Fault::Swizzle(_) => links(groups, &all()),
            Fault::Pause(_)
            | Fault::SlowCpu { .. }
            | Fault::Disk { .. }
            | Fault::Clock { .. }
            | Fault::DropQueue { .. }
            | Fault::DnsRemove(_)
            | Fault::Dns { .. } => {
                let slots = groups.iter().flatten().copied();
                slots.map(|slot| Scope::Node(self.ids[slot])).collect()
            }
            Fault::Crash { .. }
            | Fault::RollingRestart { .. }
            | Fault::CrashAt { .. }
            | Fault::Step { .. } => SortedSet::new(),
        }
    }

    /// Links between the groups. A link between a client and a server counts as a fault of the client; clients have no
    /// links to each other.
    fn links(&self, sides: &[(Vec<usize>, Vec<usize>)]) -> SortedSet<Scope> {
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
