//! Life cycle of a process: boot, stop, crash and restart.

use netsplit::plural::counted;
use netsplit::{NodeId, SortedSet, Span, Time};

use super::machine::Machine;
use crate::journal::Observed;
use crate::random::{Key, Purpose};
use crate::world::digest_tag;
use crate::world::environment::{EnvEvent, Environment, Processes};

/// Upper bound of the time that a machine has been up when its process first starts.
const MAX_UPTIME: Span = Span::secs(3600);

/// Time after which a supervisor restarts a process that stopped by itself: systemd's `RestartSec`.
const RESTART_DELAY: Span = Span::millis(100);

/// Process that stopped by itself.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StoppedProcess {
    /// Its node.
    pub node: NodeId,
    /// Time of the stop.
    pub at: Time,
    /// Reason that its process gave.
    pub reason: String,
    /// Whether it stopped while it booted, so that it is never started again.
    pub is_for_good: bool,
    /// Whether a fault had wiped or corrupted its disk.
    pub has_damaged_disk: bool,
}

impl StoppedProcess {
    /// The last stop of the process of a machine.
    fn of(machine: &Machine) -> Option<StoppedProcess> {
        let (at, reason) = machine.last_stop.clone()?;
        Some(StoppedProcess {
            node: machine.id,
            at,
            reason,
            is_for_good: machine.boot_failed,
            has_damaged_disk: machine.disk_ever_damaged,
        })
    }
}

/// Outcomes of the graceful stops of servers.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct GracefulStops {
    /// Number of stops that the process completed.
    pub completed: u64,
    /// Number of processes that were killed when the `for` of their stop was over.
    pub timed_out: u64,
}

impl GracefulStops {
    /// Warning for runs in which graceful stops timed out, and none completed.
    pub fn warning(runs: impl IntoIterator<Item = GracefulStops>) -> Option<&'static str> {
        let (completed, timed_out) = runs.into_iter().fold((0, 0), |sums, run| {
            (sums.0 + run.completed, sums.1 + run.timed_out)
        });
        (completed == 0 && timed_out > 0).then_some(
            "no server completed a graceful stop before it was killed: its shutdown hangs, or `for` is too short",
        )
    }
}

impl Environment<'_> {
    /// Prepares a machine for the boot of its process.
    pub(crate) fn prepare_boot(&mut self, nodes: &mut dyn Processes, slot: usize, records: usize) {
        if self.traced {
            let incarnation = self.machines[slot].incarnation.0;
            let records = match self.shows_records() {
                true => format!(", {}", counted(records, "record")),
                false => String::new(),
            };
            let text = format_args!("starts, incarnation {incarnation}{records}");
            self.record(slot, Observed::Start, text);
        }
        let machine = &mut self.machines[slot];
        if machine.incarnation.0 == 0 || machine.powered_off {
            let up = Key::new(self.seed, Purpose::Uptime(slot as u32))
                .draw(machine.incarnation.0.into());
            let up = Span::nanos(up.below(MAX_UPTIME.as_nanos()));
            machine.clock.start(self.now, up);
        }
        machine.powered_off = false;
        if let Some(external) = nodes.external() {
            external.start(slot);
        }
        if machine.incarnation.0 > 0 && machine.id.is_client() {
            self.log.client_restarted(machine.id, self.now);
        } else if machine.incarnation.0 > 0 {
            self.log.restarted(machine.id, self.now);
        }
        machine.up = true;
        machine.started = self.now;
        machine.disk_damaged = false;
    }

    /// Handles a process that stopped by itself. Its supervisor restarts it, unless it stopped during its boot.
    pub(crate) fn process_stopped(
        &mut self,
        nodes: &mut dyn Processes,
        slot: usize,
        reason: &str,
        booting: bool,
    ) {
        self.info(slot, format_args!("stops: {reason}"));
        let machine = &mut self.machines[slot];
        machine.boot_failed |= booting;
        machine.last_stop = Some((self.now, reason.to_owned()));
        // A server that a fault holds down and that is still up was asked to stop.
        if machine.down_faults > 0 && !machine.id.is_client() {
            self.log.stopped_gracefully(machine.id, self.now);
            self.stats.graceful_stops.completed += 1;
        } else if self.stats.unprovoked_stop.is_none() && !self.fault_explains_stop(slot) {
            self.stats.unprovoked_stop = StoppedProcess::of(&self.machines[slot]);
        }
        let host = slot as u32;
        nodes.schedule(self.now + RESTART_DELAY, EnvEvent::Restart { host });
        self.crash(nodes, slot, false);
    }

    /// Whether the disk of a process is damaged, or any node has had a fault since the process started. Steps, instant faults and
    /// `crash_at` have no end, so they explain each later stop.
    fn fault_explains_stop(&self, slot: usize) -> bool {
        let machine = &self.machines[slot];
        machine.disk_ever_damaged
            || self.schedule.records.iter().rev().any(|fault| {
                let spec = fault.spec.and_then(|spec| self.setup.faults.get(spec));
                let is_recent = fault.at >= machine.started
                    || fault.parts.iter().any(|part| part.until > machine.started);
                is_recent && spec.is_none_or(|spec| !spec.is_abandonment())
            })
    }

    /// Servers that are down after the recovery by their own stop.
    pub(crate) fn stopped_servers(&self) -> Vec<StoppedProcess> {
        if self.clients.converged.is_none() {
            return Vec::new();
        }
        let servers = self.machines[..self.servers].iter();
        servers
            // A server that failed to boot is never in the core, so it counts as broken.
            .filter(|machine| machine.boot_failed || !machine.up && !machine.broken)
            .filter_map(StoppedProcess::of)
            .collect()
    }

    /// Crashes a process. With `power_loss`, its machine loses power, so that its peers are not told.
    pub(crate) fn crash(&mut self, nodes: &mut dyn Processes, slot: usize, power_loss: bool) {
        if power_loss {
            self.lose_unsent_segments(nodes, slot);
            if let Some(external) = nodes.external() {
                external.kill(slot);
            }
        }
        if !self.machines[slot].up {
            return;
        }
        if slot < self.servers {
            self.log_progress(nodes, &[slot], false);
            self.spare_last_write();
            self.disturb_comparison(nodes);
        }
        let machine = &mut self.machines[slot];
        machine.up = false;
        machine.disk_ordinal += 1;
        let draw = machine.disk_draws.draw(machine.disk_ordinal);
        let unflushed = nodes.crash(slot, draw);
        if self.traced {
            let unflushed = match self.shows_records() {
                true => format!(", {} not flushed", counted(unflushed, "write")),
                false => String::new(),
            };
            self.record(slot, Observed::Crash, format_args!("goes down{unflushed}"));
        }
        let machine = &mut self.machines[slot];
        machine.cpu.next_input_at = None;
        machine.cpu.busy_until = Time::ZERO;
        machine.closing.clear();
        machine.reported_flush = None;
        machine.incarnation.0 += 1;
        machine.powered_off = power_loss;
        if machine.id.is_client() {
            self.log.client_crashed(machine.id, self.now);
        } else {
            self.log.crashed(machine.id, self.now);
        }
        self.set_missing_servers(slot, SortedSet::new());
        self.end_streams(nodes, slot, power_loss, draw);
        if let Some(client) = slot.checked_sub(self.servers) {
            self.drop_operation(nodes, client);
        } else if !self.clients.hosted.is_empty() {
            self.give_up_operations_in(nodes, slot);
            self.clients.hosted.retain(|_, (host, _)| *host != slot);
        }
        self.trace_status(nodes, slot);
    }

    /// Keeps the workload from overwriting what a crash may have lost, if only the final reads can show that.
    fn spare_last_write(&mut self) {
        if !self.writes_hide_losses() {
            // Real servers are too slow for so many seeds that a read comes first by chance.
            let running = self.machines[..self.servers].iter().filter(|it| it.up);
            if self.setup.contract.hosts_programs && running.count() == 1 {
                self.clients.workload.spared.read_recent_keys_first();
            }
            return;
        }
        let is_durable = (self.setup.contract.guarantees.iter()).any(|it| it.0 == "durable");
        let workload = &mut self.clients.workload;
        let (keys, draws) = (
            self.setup.workload.keys,
            Key::new(self.seed, Purpose::SparedKeys),
        );
        match (self.servers, keys) {
            (2.., 1) if is_durable => workload.spared.await_last_write(),
            (1, _) | (_, 1) => workload.spared.read_last_written_first(),
            _ => workload.spared.on_crash(self.now, keys, draws),
        }
    }

    /// Starts a process that is down, unless a fault keeps it down or paused.
    #[cold]
    pub(crate) fn restart(&mut self, nodes: &mut dyn Processes, slot: usize) {
        let machine = &self.machines[slot];
        let kept = machine.down_faults > 0
            || machine.pause_faults > 0
            || machine.boot_failed
            || machine.broken;
        if !machine.up && !kept {
            let incarnation = machine.incarnation.0;
            self.add_to_digest(digest_tag::RESTART, slot as u32, incarnation);
            if slot < self.servers {
                self.log_progress(nodes, &[slot], true);
                self.disturb_comparison(nodes);
            }
            nodes.boot(self, slot);
            self.finish_boot(nodes, slot);
            // The recovery passes over a client while it is down.
            if slot >= self.servers && self.clients.workload.is_recovering() {
                nodes.schedule(self.now, EnvEvent::CheckRecovery);
            }
            self.resume_comparison(nodes);
        }
    }

    /// Records the condition of a process, and its role if that is another one.
    #[inline]
    pub(crate) fn trace_status(&mut self, nodes: &dyn Processes, slot: usize) {
        if self.traced {
            self.emit_status(nodes, slot);
        }
    }

    #[cold]
    fn emit_status(&mut self, nodes: &dyn Processes, slot: usize) {
        let (machine, role) = (&self.machines[slot], nodes.role(slot));
        let held = role.map(|role| self.setup.held(role));
        let status = Observed::Status {
            is_up: machine.up,
            is_paused: machine.pause_faults > 0,
            role: held.map(|held| (held.name, held.rank)),
        };
        self.record(slot, status, format_args!(""));
        let role = role.map(|(index, _)| index);
        self.journal.roles.resize(self.ids.len(), None);
        let former = std::mem::replace(&mut self.journal.roles[slot], role);
        if former != role {
            let name = held.map_or("without a role", |held| held.name);
            let what = Observed::Role { former, role };
            self.record(slot, what, format_args!("is {name}"));
        }
    }
}
