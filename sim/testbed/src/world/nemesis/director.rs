//! Faults that the code of a test orders while it runs, beside those of its scenario.
//!
//! An order of a process takes effect right after its step, and one for a stopped run when that continues.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use netsplit::hash::mix;
use netsplit::{MachineEvent, NodeId, Span, Time, counterexample};

use super::ScheduledFault;
pub use super::shared_disks::DiskSharers;
use super::starts::Start;
use crate::faults::FaultSpec;
use crate::name::Name;
use crate::random::{Key, Purpose};
use crate::world::StoppedProcess;
use crate::world::environment::{Environment, Processes};

/// The draws of ordered faults are keyed from here on, far from those of a file.
const FIRST_KEY: u32 = 1 << 31;

/// What a test asks of the world.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Order {
    /// The system is set up. A fault phase that waits for it begins.
    SetUp,
    /// The machines and the network go on with other draws, which depend on this seed.
    Vary(u64),
    /// This server was a job, and never runs again. Faults no longer choose it.
    Completed(NodeId),
    /// A fault with this key begins now, or as soon as its targets match. Its `at`, `after` and `every` do not count.
    Strike(Name, Box<FaultSpec>),
    /// The fault of the `Strike` with this index ends now.
    End(usize),
    /// All faults end now, and no other begins for so long.
    Calm(Span),
    /// The fault phase ends, and the recovery begins.
    Recover,
    /// The time for the recovery begins anew, since something of the test itself still runs.
    Postpone,
    /// These nodes share a disk.
    ShareDisk(DiskSharers),
    /// This node is told that something has happened on such a disk.
    Wake(NodeId),
    /// The run ends with an unknown verdict, since the test has made this mistake.
    GiveUp(String),
    /// The run ends.
    Finish,
}

/// The orders of one run that the world has yet to obey.
#[derive(Clone, Debug, Default)]
pub struct Orders(Arc<Mutex<VecDeque<Order>>>);

impl Orders {
    /// Gives an order.
    pub fn push(&self, order: Order) {
        self.queue().push_back(order);
    }

    /// The same orders in a queue of their own.
    pub(crate) fn detached(&self) -> Orders {
        Orders(Arc::new(Mutex::new(self.queue().clone())))
    }

    fn pop(&self) -> Option<Order> {
        self.queue().pop_front()
    }

    fn queue(&self) -> MutexGuard<'_, VecDeque<Order>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Environment<'_> {
    /// Obeys all orders, also those that they cause.
    #[cold]
    pub(crate) fn obey(&mut self, nodes: &mut dyn Processes, orders: &Orders) {
        while !self.over
            && let Some(order) = orders.pop()
        {
            if matches!(order, Order::Recover | Order::Finish) {
                self.check_that_a_server_runs();
            }
            match order {
                Order::SetUp if self.set_up.is_some() => {}
                Order::SetUp => self.end_setup(nodes),
                Order::Vary(seed) => self.vary_machines(nodes, mix(seed)),
                Order::Completed(job) => {
                    let slot = self.ids.iter().position(|id| *id == job);
                    self.schedule.completed.extend(slot);
                }
                Order::Strike(key, spec) => {
                    self.schedule.ordered_keys.push(key);
                    self.strike_now(nodes, &spec);
                }
                Order::ShareDisk(sharers) => self.share_disk(sharers),
                Order::Wake(node) => {
                    nodes.notify(self, self.node_index.slot(node), MachineEvent::SharedDisk)
                }
                Order::Postpone => self.postpone_deadline(nodes),
                Order::GiveUp(mistake) => (self.mistake, self.over) = (Some(mistake), true),
                Order::End(index) => self.end_now(nodes, self.setup.faults.len() + index),
                Order::Calm(span) => self.calm(nodes, span),
                Order::Recover if self.over || self.schedule.over => {}
                Order::Recover => self.recover(nodes),
                Order::Finish => {
                    self.observe_active_faults();
                    self.schedule.end_phase(self.now);
                    self.over = true;
                }
            }
        }
    }

    /// Fails a test that ends after its servers have exited: all that it expects to fail then fails for that reason. A test that has
    /// made them exit by a fault has meant it.
    fn check_that_a_server_runs(&mut self) {
        let servers = &self.machines[..self.servers];
        let has_exited = servers.iter().any(|server| server.down_faults == 0);
        if let Some(StoppedProcess {
            node, at, reason, ..
        }) = &self.stats.unprovoked_stop
            && has_exited
            && servers.iter().all(|server| !server.up)
        {
            let evidence = counterexample!(
                Crash,
                [node],
                "no server runs at the end of the test; {node} has exited at {at}, without a fault: {reason}"
            );
            self.violate("keeps_running", "", evidence);
        }
    }

    fn strike_now(&mut self, nodes: &mut dyn Processes, spec: &FaultSpec) {
        let (faults, written) = (&mut self.schedule.faults, self.setup.faults.len());
        let number = faults.last().map_or(0, |it| it.spec + 1).max(written);
        let key = Purpose::Fault(FIRST_KEY + (number - written) as u32);
        let start = Start {
            repetition: 1,
            at: self.now,
            draws: Key::new(self.seed, key).stream(),
        };
        faults.push(ScheduledFault {
            after: None,
            ..ScheduledFault::new(number, spec, start, Time::NEVER)
        });
        let fault = faults.len() - 1;
        self.begin_fault(nodes, fault);
    }

    fn calm(&mut self, nodes: &mut dyn Processes, span: Span) {
        self.schedule.calm_until = self.schedule.calm_until.max(self.now + span);
        for fault in 0..self.schedule.faults.len() {
            let this = &self.schedule.faults[fault];
            if this.began_at <= self.now && !this.is_step() && !this.is_ended {
                self.end_fault(nodes, fault);
            }
        }
    }

    fn end_now(&mut self, nodes: &mut dyn Processes, spec: usize) {
        if let Some(fault) = self.schedule.faults.iter().position(|it| it.spec == spec) {
            self.end_fault(nodes, fault);
        }
    }

    fn end_fault(&mut self, nodes: &mut dyn Processes, fault: usize) {
        let spec = self.schedule.faults[fault].spec;
        self.schedule.faults[fault].is_ended = true;
        for part in 0..self.schedule.faults[fault].parts.len() {
            self.toggle_part(nodes, fault, part, false);
        }
        let records = self.schedule.records.iter_mut();
        for record in records.filter(|it| it.spec == Some(spec)) {
            record.parts.retain(|it| it.from <= self.now);
            (record.parts.iter_mut()).for_each(|it| it.until = it.until.min(self.now));
        }
    }
}
