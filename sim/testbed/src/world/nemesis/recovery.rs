//! Transition from the fault phase to the recovery phase: faults heal, and the system or a core of it has to recover.
//!
//! TigerBeetle's liveness mode does the same.

use netsplit::{NodeId, SortedMap, Time};

use super::{FaultRecord, actions::Healing};
use crate::journal::Observed;
use crate::random::{Draw, Key, Purpose};
pub use crate::setup::RecoveryScope;
use crate::world::environment::{EnvEvent, Environment, Processes};

impl Environment<'_> {
    /// Ends the fault phase: heals faults, and starts the operations that have to succeed.
    #[cold]
    pub(crate) fn recover(&mut self, nodes: &mut dyn Processes) {
        self.gauges(nodes);
        let recovering = self.choose_recovering(nodes);
        let names: Vec<String> = (0..self.servers)
            .filter(|slot| recovering[*slot])
            .map(|slot| self.ids[slot].to_string())
            .collect();
        match self.setup.calm {
            RecoveryScope::All => {
                self.announce(Observed::Recovery, format_args!("the fault phase is over"));
            }
            RecoveryScope::Core | RecoveryScope::CoreOneWay => {
                let others = match names.len() < self.servers {
                    true => "and the other servers stay broken",
                    false => "since all servers are needed",
                };
                let text = format!("the fault phase is over for {}, {others}", names.join(" "));
                self.announce(Observed::Recovery, format_args!("{text}"));
                self.schedule.records.push(FaultRecord {
                    at: self.now,
                    text,
                    spec: None,
                    parts: Vec::new(),
                });
            }
        }
        self.observe_active_faults();
        self.schedule.end_phase(self.now);
        for slot in (0..self.machines.len()).filter(|slot| !recovering[*slot]) {
            self.machines[slot].broken = true;
        }
        self.break_others(nodes, &recovering);
        if self.schedule.heals {
            self.heal(nodes, &recovering);
        }
        self.log_recovery(&recovering);
        let contract = &self.setup.contract;
        // The last comparison is the final reads.
        let (final_reads, replica_reads) = match contract.converges_within {
            Some(_) => (&[][..], Vec::new()),
            None => (&contract.final_reads[..], nodes.replica_reads(self)),
        };
        let workload = &mut self.clients.workload;
        workload.begin_recovery(final_reads, contract.spares_keys);
        workload.add_replica_reads(&replica_reads);
        for slot in (0..self.servers).filter(|slot| !recovering[*slot]) {
            self.give_up_operations_in(nodes, slot);
        }
        // Operations that are open now do not count for the recovery.
        self.clients.deadline = self.now + self.setup.recovery_timeout();
        if recovering.contains(&false) {
            self.disturb_comparison(nodes);
        }
        self.audit_by_comparison(nodes);
        nodes.schedule(self.now, EnvEvent::CheckRecovery);
        // While all operations wait for a replica to catch up, no other check samples its backlog.
        if nodes.backlog(self) > 0 {
            nodes.schedule(self.last_quarter(), EnvEvent::CheckRecovery);
        }
        nodes.schedule(self.clients.deadline, EnvEvent::RecoveryDeadline);
    }

    /// Nodes that have to recover, by slot. For a core, servers are added in random order until
    /// [`Mode::can_make_progress`](netsplit::Mode::can_make_progress) holds in the present state, since membership may
    /// have changed. If that takes all servers, the unneeded ones are removed again.
    fn choose_recovering(&self, nodes: &dyn Processes) -> Vec<bool> {
        if self.setup.calm == RecoveryScope::All {
            return vec![true; self.machines.len()];
        }
        let mut recovering = vec![true; self.machines.len()];
        recovering[..self.servers].fill(false);
        // Servers with a lost disk come last: they are needed only if the fault model permits so many lost disks that the
        // others are not enough.
        let candidates = (0..self.servers).filter(|slot| !self.machines[*slot].boot_failed);
        let (disk_damaged, whole) = candidates.partition(|slot| self.machines[*slot].disk_damaged);
        let mut draws = Key::new(self.seed, Purpose::Core).stream();
        let [whole, disk_damaged] = [whole, disk_damaged].map(|slots| draws.shuffled(slots));
        let suffices = |core: &[NodeId]| !core.is_empty() && nodes.can_make_progress(self, core);
        let mut core: Vec<NodeId> = Vec::new();
        for slot in whole.into_iter().chain(disk_damaged) {
            if suffices(&core) {
                break;
            }
            core.push(self.ids[slot]);
            recovering[slot] = true;
        }
        if core.len() == self.servers {
            for place in (0..core.len()).rev() {
                let id = core.remove(place);
                match suffices(&core) {
                    true => recovering[self.node_index.slot(id)] = false,
                    false => core.insert(place, id),
                }
            }
        }
        recovering
    }

    /// Breaks all servers outside of the core for good: each one that is not yet down or paused is crashed, paused or
    /// partitioned, in both directions or in one.
    ///
    /// A server that still reaches some of the core could lead it for ever. No protocol guarantees progress under that condition.
    fn break_others(&mut self, nodes: &mut dyn Processes, recovering: &[bool]) {
        let draws = Key::new(self.seed, Purpose::Core);
        let mut by_state: SortedMap<&str, Vec<usize>> = SortedMap::new();
        for slot in (0..self.servers).filter(|slot| !recovering[*slot]) {
            let state = match &self.machines[slot] {
                machine if !machine.up => "down",
                machine if machine.pause_faults > 0 => "paused",
                _ => self.break_one(nodes, slot, draws.draw(u64::MAX - slot as u64)),
            };
            by_state.entry(state).or_default().push(slot);
        }
        for (state, slots) in by_state {
            let names: Vec<String> = slots.iter().map(|it| self.ids[*it].to_string()).collect();
            let part = self.part_record(&[slots], self.now, Time::NEVER);
            self.schedule.records.push(FaultRecord {
                at: self.now,
                text: format!("{} {state} for good", names.join(" ")),
                spec: None,
                parts: vec![part],
            });
        }
    }

    /// Breaks a server that is up, and returns its new state in words.
    fn break_one(&mut self, nodes: &mut dyn Processes, slot: usize, draw: Draw) -> &'static str {
        let others = (0..self.machines.len()).filter(|other| *other != slot);
        let others: Vec<usize> = others.collect();
        let ways = if self.setup.calm == RecoveryScope::CoreOneWay {
            5
        } else {
            3
        };
        match draw.below(ways) {
            0 => {
                self.info(slot, format_args!("crashes for good"));
                self.crash(nodes, slot, true);
                "down"
            }
            1 => {
                self.info(slot, format_args!("is paused for good"));
                self.pause(nodes, slot, true);
                "paused"
            }
            3 => {
                self.info(slot, format_args!("receives nothing any more"));
                self.cut(nodes, &others, &[slot], true);
                "unable to receive"
            }
            4 => {
                self.info(slot, format_args!("sends nothing any more"));
                self.cut(nodes, &[slot], &others, true);
                "unable to send"
            }
            _ => {
                self.info(slot, format_args!("is partitioned for good"));
                self.cut(nodes, &[slot], &others, true);
                self.cut(nodes, &others, &[slot], true);
                "partitioned"
            }
        }
    }

    /// Ends all faults of the nodes that have to recover, and of the links between them.
    fn heal(&mut self, nodes: &mut dyn Processes, recovering: &[bool]) {
        for machine in &mut self.machines {
            machine.crash_triggers.clear();
        }
        let mut last = Vec::new();
        for fault in 0..self.schedule.faults.len() {
            for part in 0..self.schedule.faults[fault].parts.len() {
                let this = &mut self.schedule.faults[fault].parts[part];
                if !std::mem::take(&mut this.on) {
                    continue;
                }
                let mut groups = this.groups.clone();
                groups
                    .iter_mut()
                    .for_each(|group| group.retain(|slot| recovering[*slot]));
                match self.schedule.faults[fault].action.healing() {
                    Healing::Together => {}
                    Healing::Ends => self.apply(nodes, (fault, part), &groups, false),
                    Healing::Kills => {
                        for slot in &groups[0] {
                            self.kill_after_timeout(nodes, *slot);
                        }
                    }
                    Healing::EndsLast => last.push(((fault, part), groups)),
                }
            }
        }
        self.network.heal_between(recovering.to_vec(), self.now);
        if let Some(external) = nodes.external() {
            external.heal_between(recovering);
        }
        self.heal_streams(nodes, recovering);
        self.unclog(nodes);
        for (part, groups) in last {
            self.apply(nodes, part, &groups, false);
        }
        for slot in (0..self.machines.len()).filter(|slot| recovering[*slot]) {
            self.machines[slot].down_faults = 0;
            self.restart(nodes, slot);
        }
    }
}
