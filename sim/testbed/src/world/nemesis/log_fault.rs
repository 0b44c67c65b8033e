//! Logs faults for the checkers ([`FaultLog`](netsplit_checkers::fault_log::FaultLog)): affected nodes and links, and clock errors.

use netsplit::{MachineEvent, NodeId, SortedSet};

use crate::faults::{CrashKind, DiskFault, FaultAction, Order};
use crate::world::environment::{Environment, Processes};
use crate::world::net::network::pairs;
use netsplit_checkers::fault_log::{Cause, Scope};

/// Kind under which the log keeps an action.
pub(super) fn cause_of(action: &FaultAction) -> Cause {
    match action {
        FaultAction::Pause => Cause::Paused,
        FaultAction::Clock(_) => Cause::Clock,
        FaultAction::Disk(_) | FaultAction::Files(..) => Cause::Disk,
        _ => Cause::Other,
    }
}

impl Environment<'_> {
    /// Logs whether the running servers can make progress, once those in `changed` have stopped running or `run` again.
    ///
    /// The mode is asked before the change, as for the core of a recovery: the state of a server that crashes can matter. A
    /// server that has lost its disk is not counted on.
    pub(crate) fn log_progress(&mut self, nodes: &dyn Processes, changed: &[usize], run: bool) {
        let runs = |slot: &usize| match &self.machines[*slot] {
            _ if changed.contains(slot) => run,
            machine => machine.up && machine.pause_faults == 0,
        };
        let core = (0..self.servers).filter(|it| runs(it) && !self.machines[*it].disk_ever_damaged);
        let core: Vec<NodeId> = core.map(|slot| self.ids[slot]).collect();
        let is_possible = (0..self.servers).all(|slot| runs(&slot))
            || !core.is_empty() && nodes.can_make_progress(self, &core);
        self.log.progress_assessed(is_possible, self.now);
    }

    /// The same when an action begins or ends. A fault can leave the running servers in a state in which they need the others.
    pub(super) fn log_progress_after(
        &mut self,
        nodes: &dyn Processes,
        action: &FaultAction,
        groups: &[Vec<usize>],
        begin: bool,
    ) {
        let is_server = |slot: &usize| *slot < self.servers;
        match action {
            FaultAction::Down(_)
            | FaultAction::CrashTrigger(_)
            | FaultAction::Invoke(_)
            | FaultAction::Abandon(_)
            | FaultAction::Clock(_) => {}
            FaultAction::Pause if !groups[0].iter().any(is_server) => {}
            FaultAction::Pause if begin => self.log_progress(nodes, &groups[0], false),
            FaultAction::Pause => {
                let resumes =
                    |it: &usize| self.machines[*it].up && self.machines[*it].pause_faults == 1;
                let resumed: Vec<usize> = groups[0].iter().copied().filter(resumes).collect();
                self.log_progress(nodes, &resumed, true);
            }
            _ => self.log_progress(nodes, &[], true),
        }
    }

    /// Logs a fault that begins, if it can take synced data from the disks of its targets.
    pub(super) fn log_disk_damage(&mut self, fault: usize, targets: &[usize]) {
        let fault = &self.schedule.faults[fault];
        let order = fault.kind.operation().map(|operation| &operation.order);
        for server in targets.iter().map(|slot| self.ids[*slot]) {
            match (&fault.action, order) {
                (FaultAction::Disk(DiskFault::LyingFsync), _) => self.log.disk_lies(server),
                (FaultAction::Down(CrashKind::Wipe | CrashKind::Corrupt), _)
                | (_, Some(Order::Restart(MachineEvent::Damage { .. }))) => {
                    self.log.disk_damaged(server, self.now)
                }
                _ => {}
            }
        }
    }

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
        if self.setup.membership.is_some() {
            let servers = self.machines[..self.servers].iter();
            let silent = servers.filter(|it| !it.up || it.pause_faults > 0);
            self.log.views.silenced = silent.map(|it| it.id).collect();
        }
        self.log.recovery_began(broken, self.now);
        self.log_servers_still_missing();
        self.log_packet_faults();
    }

    /// Logs permanent packet faults: under these, no guarantee that depends on time holds.
    pub(crate) fn log_packet_faults(&mut self) {
        if self.is_noisy {
            let fault = (Scope::All, Cause::Network);
            self.log.fault_toggled(fault, true, None, self.now);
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
        self.log.drift_ppm = self.log.drift_ppm.max(self.setup.clock.drift_ppm);
        let servers = self.machines[..self.servers].iter();
        let readings = servers.map(|it| it.clock.read(self.now).wall);
        if let Some((first, last)) = readings.clone().min().zip(readings.max()) {
            self.log.clocks_apart = self.log.clocks_apart.max(last.since(first));
        }
    }
}
