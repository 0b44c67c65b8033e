//! Starts and ends the effects of a fault on machines, links, disks, clocks, streams and the name service.

use netsplit::Time;
use netsplit::plural::counted;
use tracing::info;

use crate::faults::{ClockFault, CrashKind, DiskFault, Fault};
use crate::world::environment::{EnvInput, Environment, Processes};
use crate::world::net::network::{LinkFault, LinkRule};
use crate::world::net::streams::StreamStall;

impl Environment<'_> {
    /// Starts or ends the effects of one part of a fault.
    pub(crate) fn apply(
        &mut self,
        nodes: &mut dyn Processes,
        fault: &Fault,
        part: (usize, usize),
        groups: &[Vec<usize>],
        begin: bool,
    ) {
        self.log_part(fault, groups, begin);
        let targets = groups.first().map_or(&[][..], |group| &group[..]);
        match fault {
            Fault::Partition(_) | Fault::ShapedPartition(_) => {
                for (one, other) in fault.disconnected_pairs(groups) {
                    self.cut(nodes, &one, &other, begin);
                    self.cut(nodes, &other, &one, begin);
                }
            }
            Fault::OneWayPartition { .. } => self.cut(nodes, &groups[0], &groups[1], begin),
            Fault::Links { .. } => self.set_rules(nodes, part, fault.link_rule(groups), begin),
            Fault::Swizzle(_) => {
                let slots = || Some(targets.to_vec());
                let clog = |from, to| LinkRule {
                    from,
                    to,
                    kind: None,
                    effect: LinkFault::Clog,
                };
                let both = [clog(slots(), None), clog(None, slots())];
                self.set_rules(nodes, part, both, begin);
            }
            Fault::Crash { .. } | Fault::RollingRestart { .. } | Fault::CrashAt { .. } => {
                let how = fault.down().unwrap_or(CrashKind::Crash);
                targets
                    .iter()
                    .for_each(|slot| self.toggle_down(nodes, *slot, how, begin));
            }
            Fault::Pause(_) => targets
                .iter()
                .for_each(|slot| self.pause(nodes, *slot, begin)),
            Fault::SlowCpu { factor, .. } if begin => self.slow_cpus(part, targets, *factor),
            Fault::SlowCpu { .. } => {}
            Fault::Disk { fault, .. } => targets
                .iter()
                .for_each(|slot| self.set_disk_fault(nodes, *slot, *fault, begin)),
            Fault::Clock { fault, .. } => self.set_clock_fault(targets, *fault, begin),
            Fault::ResetStreams { .. } => {
                let draw = self.schedule.faults[part.0].draws.next_draw();
                self.reset_streams(nodes, &groups[0], &groups[1], draw);
            }
            Fault::StallStreams { directions, .. } => {
                let stall = begin.then(|| StreamStall {
                    from: groups[0].clone(),
                    to: groups[1].clone(),
                    directions: *directions,
                });
                self.stall_streams(nodes, part, stall);
            }
            Fault::DnsRemove(_) => self.dns.set_removed(targets, begin),
            Fault::Dns { fault, .. } if begin => self.dns.begin(part, targets, *fault),
            Fault::Dns { .. } => self.dns.end(part, targets),
            Fault::Step { action, .. } => {
                for slot in targets {
                    let client = slot - self.servers;
                    let generated = self.clients.workload.op_of_step(client, action);
                    nodes.invoke(self, client, generated, &action.servers);
                }
            }
            Fault::DropQueue { queue, share, .. } => {
                for slot in targets {
                    let lost = nodes.lose_items(*slot, queue, *share);
                    info!(target: "world", at = %self.now, node = %self.ids[*slot], "loses {} of queue `{queue}`", counted(lost, "item"));
                }
            }
        }
    }

    /// Slows processors down until the part of a fault or the fault phase ends.
    fn slow_cpus(&mut self, (fault, part): (usize, usize), targets: &[usize], factor: u32) {
        let until = self.schedule.faults[fault].parts[part].next_toggle;
        let until = until.min(Time::ZERO + self.setup.length);
        for slot in targets {
            self.machines[*slot].cpu.slow_down(factor, self.now, until);
        }
    }

    /// Steps or freezes wall clocks, or undoes that.
    fn set_clock_fault(&mut self, targets: &[usize], fault: ClockFault, begin: bool) {
        self.log_clocks();
        for slot in targets {
            let clock = &mut self.machines[*slot].clock;
            match fault {
                ClockFault::Freeze => clock.freeze(self.now, begin),
                ClockFault::Step(nanos) => clock.step(if begin { nanos } else { -nanos }),
            }
        }
        self.log_clocks();
    }

    /// Adds link rules of a fault part, or removes them.
    fn set_rules(
        &mut self,
        nodes: &mut dyn Processes,
        part: (usize, usize),
        rules: impl IntoIterator<Item = LinkRule>,
        begin: bool,
    ) {
        for rule in rules {
            if let Some(external) = nodes.external() {
                external.set_link_fault(&rule, begin);
            }
            if begin {
                self.network.begin(part, rule);
            }
        }
        if !begin {
            self.network.end(part, self.now);
            self.unclog(nodes);
        }
    }

    /// Cuts all links from `from` to `to` in this direction, or undoes one such cut.
    pub(crate) fn cut(
        &mut self,
        nodes: &mut dyn Processes,
        from: &[usize],
        to: &[usize],
        begin: bool,
    ) {
        if let Some(external) = nodes.external() {
            external.cut(from, to, begin);
        } else if begin {
            self.network.cut(from, to);
        } else {
            self.network.heal(from, to);
        }
    }

    /// Takes a node down for a fault, or ends that downtime.
    ///
    /// A graceful stop blocks restarts from its beginning, though the process is still up. So a process that stops, or
    /// crashes for another reason, is not restarted before the fault ends, as under a service manager whose unit is being
    /// stopped.
    fn toggle_down(&mut self, nodes: &mut dyn Processes, slot: usize, how: CrashKind, begin: bool) {
        if !begin {
            if how == CrashKind::Stop {
                let timed_out = slot < self.servers && self.machines[slot].up;
                self.stats.graceful_stops.timed_out += u64::from(timed_out);
                self.kill_after_timeout(nodes, slot);
            }
            self.machines[slot].down_faults -= 1;
            self.restart(nodes, slot);
            return;
        }
        self.machines[slot].down_faults += 1;
        if how == CrashKind::Stop {
            if self.machines[slot].up {
                nodes.dispatch_env_input(self, slot, EnvInput::Quit);
            }
            return;
        }
        let power_loss = how == CrashKind::PowerLoss;
        self.crash(nodes, slot, power_loss);
        let machine = &mut self.machines[slot];
        machine.powered_off |= power_loss;
        match how {
            CrashKind::Crash | CrashKind::Stop => {}
            CrashKind::PowerLoss => self.clogs.forget(slot),
            CrashKind::Wipe => {
                nodes.wipe(slot);
                if let Some(external) = nodes.external() {
                    external.wipe(slot);
                }
                (machine.disk_damaged, machine.disk_ever_damaged) = (true, true);
            }
            CrashKind::Corrupt => {
                machine.disk_ordinal += 1;
                let corrupted =
                    nodes.corrupt_record(slot, machine.disk_draws.draw(machine.disk_ordinal));
                machine.disk_damaged |= corrupted;
                machine.disk_ever_damaged |= corrupted;
            }
        }
    }

    /// Kills a process that did not stop in time. It is still running: until then the fault has only prevented restarts.
    pub(crate) fn kill_after_timeout(&mut self, nodes: &mut dyn Processes, slot: usize) {
        if self.machines[slot].up {
            info!(target: "world", at = %self.now, node = %self.ids[slot], "is killed, because it did not stop in time");
            self.crash(nodes, slot, false);
        }
    }

    fn set_disk_fault(
        &mut self,
        nodes: &mut dyn Processes,
        slot: usize,
        fault: DiskFault,
        begin: bool,
    ) {
        let faults = &mut self.machines[slot].disk_faults;
        let count = |count: &mut u16| *count = if begin { *count + 1 } else { *count - 1 };
        match fault {
            DiskFault::Slow(factor) => faults.slow.set(factor, begin),
            DiskFault::Stalled => count(&mut faults.stalled),
            DiskFault::FailingWrites => count(&mut faults.failing_writes),
            DiskFault::Full => count(&mut faults.full),
            DiskFault::FailedFsync => count(&mut faults.failing_flushes),
            DiskFault::LyingFsync => count(&mut faults.lying_flushes),
            DiskFault::ReorderedFlushes => count(&mut faults.reordered_flushes),
        }
        // A flush that started under other conditions is timed again, so that a fault which is over has no further
        // effect.
        if matches!(fault, DiskFault::Stalled) || matches!(fault, DiskFault::Slow(_)) && !begin {
            nodes.reschedule_flush_end(self, slot);
        }
    }
}
