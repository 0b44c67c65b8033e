//! Driver of the clients: random operations in the fault phase, and operations that must succeed in the recovery phase.
//!
//! In the recovery every client first reads, then writes, and then every key is read. Reads come first because a read
//! must not need another client's write to make progress. Every client must finish its own operations: otherwise a client
//! that is locked out for ever would go unnoticed. Where reads can be stale, the final ones wait until the replicas agree.
//! Where only they can show a lost write, an [audit](super::audit) precedes the writes. Where the time to converge is bounded, two
//! [comparisons](super::comparison) take the place of the audit and of the final reads.

mod closing;

use netsplit::sorted::SharedSort;
use netsplit::{
    Counterexample, Divergence, NodeId, OpId, OpKind, SortedMap, Span, Time, ViolationKind,
};

use self::closing::Closing;
use super::audit::Audit;
use super::comparison::Comparisons;
use super::environment::{EnvEvent, Environment, Processes};
use super::guarantees::RECOVERS;
use crate::load::{GeneratedOp, Workload};
use crate::setup::Setup;

/// Interval between checks for convergence. Once the recovery has taken long, the interval is that time divided by
/// `CHECKS_PER_RECOVERY`, since each check reads the state of the whole cluster.
const CHECK_INTERVAL: Span = Span::millis(10);
const CHECKS_PER_RECOVERY: u64 = 100;

/// Time before an operation of the recovery is repeated that has failed at the instant of its invocation, as with a client that
/// knows no leader. Without it no time would pass, and the client could never learn of one.
const RETRY_DELAY: Span = Span::millis(1);

/// Time within which an operation counts as having failed at once on an external simulator. madsim advances its clock at each poll.
const EXTERNAL_INSTANT: Span = Span::micros(100);

/// State of all clients, by client number from 0.
#[derive(Clone)]
pub(crate) struct ClientDriver {
    pub(crate) workload: Workload,
    /// Open operation of each client.
    pub(crate) open: Vec<Option<(OpId, GeneratedOp)>>,
    /// Operations that run inside a server and have no response yet, each with the slot of the server and its client.
    pub(crate) hosted: SortedMap<OpId, (usize, usize)>,
    /// End of a run that has recovered, and goes on so that its views are judged.
    watched_until: Option<Time>,
    /// Clients that were still busy when their next operation was due.
    overdue: Vec<bool>,
    /// Clients whose due operation has let a step go first. It does so once, or a frequent step would displace the workload.
    has_yielded: Vec<bool>,
    /// Time at which each client has invoked its last operation of the recovery, or before which it may not repeat it.
    pub(super) attempted: Vec<Time>,
    /// Time at which an operation last succeeded in the recovery phase.
    last_success: Time,
    /// Number of operations that have ended without success in the recovery phase, since the last success.
    failures: u64,
    /// Time at which the recovery counts as failed.
    pub(crate) deadline: Time,
    /// Backlog of the replicas at the previous recovery deadline; none before the first deadline.
    backlog: Option<u64>,
    /// Whether replicas were still catching up in the last quarter of the recovery timeout.
    /// If so, the first deadline is extended even without a backlog.
    caught_up_late: bool,
    /// Duration of the recovery; none while it has not succeeded.
    pub(crate) converged: Option<Span>,
    /// Time from the end of the fault phase until every client was served and the replicas agreed, if that was before the
    /// final reads ended.
    agreed: Option<Span>,
    /// Earliest time of the final reads, if they wait for convergence and it has been reached.
    final_reads_from: Option<Time>,
    /// Earliest time of the next check for `agreed`.
    next_check: Time,
    /// Time of the next check whether the replicas agree, once all operations have ended. Many may end at one instant, and a check
    /// goes through the whole cluster.
    recheck: Time,
    /// Whether an operation of the recovery has ended since the clients were last asked for their own requests.
    has_ended: bool,
    pub(crate) audit: Audit,
    /// Duration of the audit or the comparisons, which is no part of the recovery.
    pub(crate) audit_took: Span,
    pub(crate) comparisons: Comparisons,
    /// Whether the comparison that ends the recovery has begun.
    is_in_last_comparison: bool,
    closing: Closing,
}

impl ClientDriver {
    pub(crate) fn new(seed: u64, setup: &Setup) -> ClientDriver {
        let count = setup.workload.clients as usize;
        ClientDriver {
            workload: Workload::new(seed, &setup.workload).with_edges(seed, &setup.value_edges),
            open: vec![None; count],
            hosted: SortedMap::new(),
            watched_until: None,
            overdue: vec![false; count],
            has_yielded: vec![false; count],
            attempted: vec![Time::ZERO; count],
            last_success: Time::ZERO,
            failures: 0,
            deadline: Time::NEVER,
            backlog: None,
            caught_up_late: false,
            converged: None,
            agreed: None,
            final_reads_from: None,
            next_check: Time::ZERO,
            recheck: Time::ZERO,
            has_ended: false,
            audit: if setup.contract.is_audited {
                Audit::Due
            } else {
                Audit::Over
            },
            audit_took: Span::ZERO,
            comparisons: Comparisons::default(),
            is_in_last_comparison: false,
            closing: Closing::Due,
        }
    }

    /// Whether a client waits for the end of this operation.
    pub(crate) fn is_open(&self, client: usize, op: OpId) -> bool {
        self.open[client].is_some_and(|(open, _)| open == op)
    }

    /// Whether the operations are reads of every key, by which the final state is judged.
    pub(crate) fn reads_every_key(&self) -> bool {
        self.workload.is_in_final_reads()
            || self.audit.is_reading()
            || self.comparisons.is_reading() && self.workload.is_recovering()
    }

    /// Lets a client invoke its next operation as soon as its present one has ended.
    pub(crate) fn make_overdue(&mut self, client: usize) {
        self.overdue[client] = true;
    }

    /// Whether a step may take a client. With an overdue operation, `invoke_next` decides which goes first.
    pub(crate) fn is_free(&self, client: usize) -> bool {
        self.open[client].is_none() && !self.overdue[client]
    }
}

/// Time to the next check for convergence, `since` the end of the fault phase.
fn check_interval(since: Span) -> Span {
    CHECK_INTERVAL.max(since / CHECKS_PER_RECOVERY)
}

impl Environment<'_> {
    /// Invokes a client's next operation of the fault phase.
    pub(crate) fn invoke_next(&mut self, nodes: &mut dyn Processes, client: usize) {
        if self.clients.workload.is_recovering() {
            return;
        }
        self.clients.overdue[client] = false;
        if self.clients.open[client].is_none()
            && !std::mem::take(&mut self.clients.has_yielded[client])
            && self.schedule.has_waiting_steps()
        {
            self.begin_waiting_steps(nodes);
            self.clients.has_yielded[client] = self.clients.open[client].is_some();
        }
        if self.clients.open[client].is_some() {
            self.clients.overdue[client] = true;
            return;
        }
        let machine = &self.machines[self.servers + client];
        let is_quiet = self.clients.workload.is_quiet(self.now);
        if machine.up && machine.pause_faults == 0 && !is_quiet {
            let generated = self.clients.workload.next_op(client, self.now);
            if self.invoke_abandoned(nodes, client, generated) {
                return;
            }
            nodes.invoke(self, client, generated, &[]);
        }
        let next = self.clients.workload.next_time(client, self.now);
        let client = client as u32;
        nodes.schedule(next, EnvEvent::Invoke { client });
    }

    /// Drops the open operation of a client that crashed. The operation stays open in the history for ever, and the
    /// client invokes a new one after its restart.
    pub(crate) fn drop_operation(&mut self, nodes: &mut dyn Processes, client: usize) {
        if let Some((_, generated)) = self.clients.open[client].take() {
            self.operation_ended(nodes, client, generated, false);
        }
    }

    /// Ends the operations that run inside a server which has crashed or stays broken.
    pub(crate) fn give_up_operations_in(&mut self, nodes: &mut dyn Processes, server: usize) {
        let hosted = self.clients.hosted.iter().filter(|(_, it)| it.0 == server);
        for (op, client) in Vec::from_iter(hosted.map(|(op, it)| (*op, it.1))) {
            if self.clients.is_open(client, op) {
                nodes.end_as_unknown(self, client, op);
            }
        }
    }

    /// Ends a run that has recovered. That of a membership protocol first stays calm for as long as its checks need.
    fn end_run(&mut self, nodes: &mut dyn Processes) {
        let Some(terms) = &self.setup.membership else {
            self.over = true;
            return;
        };
        let delayed = self.log.views.delays.last().map(|(_, until)| *until);
        let calm_from = self.phase_end().max(delayed.unwrap_or_default());
        let until = (calm_from + terms.final_calm()).max(self.now);
        self.clients.watched_until = Some(until);
        nodes.schedule(until, EnvEvent::CheckRecovery);
    }

    /// Continues a client whose operation ended: with the recovery, an overdue operation or a waiting step.
    pub(crate) fn operation_ended(
        &mut self,
        nodes: &mut dyn Processes,
        client: usize,
        generated: GeneratedOp,
        succeeded: bool,
    ) {
        self.learn_for_comparison(nodes, generated, succeeded);
        let clients = &mut self.clients;
        let (spared, key) = (&mut clients.workload.spared, generated.args.key);
        match self.setup.workload.kinds[generated.operation] {
            OpKind::Write | OpKind::ReadWrite if succeeded => spared.on_acknowledged_write(key),
            OpKind::Read if succeeded => spared.on_read(key),
            _ => {}
        }
        if clients.workload.is_recovering() {
            clients.has_ended = true;
            clients
                .workload
                .end_recovery_op(client, generated, succeeded);
            if succeeded {
                (clients.last_success, clients.failures) = (self.now, 0);
            } else {
                clients.failures += 1;
            }
            // The time to read every key grows with the number of keys, so progress extends the deadline.
            if succeeded && clients.reads_every_key() {
                clients.deadline = self.now + self.setup.recovery_timeout();
            }
            let instant = nodes.external().map_or(Span::ZERO, |_| EXTERNAL_INSTANT);
            if !succeeded && self.now <= clients.attempted[client] + instant {
                clients.attempted[client] = self.now + RETRY_DELAY;
            }
            let at = clients.attempted[client].max(self.now);
            nodes.schedule(at, EnvEvent::CheckRecovery);
        } else if clients.overdue[client] {
            let client = client as u32;
            nodes.schedule(self.now, EnvEvent::Invoke { client });
        } else if self.schedule.has_waiting_steps() {
            nodes.schedule(self.now, EnvEvent::WaitingSteps);
        }
    }

    /// Hands idle clients the remaining operations of the recovery. Ends the run when none remains and the replicas
    /// agree.
    #[cold]
    pub(crate) fn check_recovery(&mut self, nodes: &mut dyn Processes) {
        if let Some(until) = self.clients.watched_until {
            self.over |= self.now >= until;
            return;
        }
        if nodes.clients_choose() {
            return self.check_chosen_recovery(nodes);
        }
        if let Some(missing) = self.missing_comparison() {
            if self.has_timed_out(nodes) {
                self.fail_to_recover(nodes, *Divergence::from(missing), false);
            }
            return;
        }
        if !self.audit(nodes) {
            return;
        }
        self.invoke_recovery_ops(nodes);
        if self.setup.contract.converges_within.is_some()
            && self.clients.workload.is_done()
            && !std::mem::replace(&mut self.clients.is_in_last_comparison, true)
        {
            return self.await_comparison(nodes);
        }
        // Behind that, since an operation can end at once.
        self.plan_closing_reads(nodes);
        let is_held = self.holds_final_reads();
        if is_held && self.clients.final_reads_from.is_some() {
            return;
        }
        let missing = self.clients.workload.unfinished().filter(|_| !is_held);
        let is_done = missing.is_none();
        if is_done && self.now < self.clients.recheck.min(self.clients.deadline) {
            return;
        }
        let since = self.now.since(self.phase_end()) - self.clients.audit_took;
        // To read every key takes long if there are many, and is no part of the recovery.
        if !is_done
            && self.clients.agreed.is_none()
            && self.now >= self.clients.next_check
            && self.clients.workload.is_in_final_reads()
        {
            self.clients.next_check = self.now + check_interval(since);
            self.clients.agreed = nodes.check_convergence(self).is_ok().then_some(since);
        }
        match missing.map_or_else(|| nodes.check_convergence(self), |text| Err(text.into())) {
            Ok(()) if is_held => {
                self.clients.agreed = Some(since);
                self.schedule_final_reads(nodes);
            }
            Ok(()) => {
                nodes.check_at_end(self, true);
                self.clients.converged = self.clients.agreed.or(Some(since));
                self.end_run(nodes);
            }
            Err(missing) if self.has_timed_out(nodes) => {
                self.fail_to_recover(nodes, *missing, is_done);
            }
            Err(_) if is_done => {
                self.sample_backlog(nodes);
                self.clients.recheck = self.now + check_interval(since);
                nodes.schedule(self.clients.recheck, EnvEvent::CheckRecovery);
            }
            Err(_) => self.sample_backlog(nodes),
        }
    }

    /// Ends a run whose time to recover is over. It lacks only convergence if its operations `are_done`.
    fn fail_to_recover(
        &mut self,
        nodes: &mut dyn Processes,
        missing: Counterexample,
        are_done: bool,
    ) {
        let since = self.now.since(self.phase_end()) - self.clients.audit_took;
        let progress = self.progress().filter(|_| !are_done).unwrap_or_default();
        let (blockers, stuck, stopped) = self.blockers();
        let mut evidence = not_recovered(since, missing)
            .about(&stuck[..])
            .about(&stopped[..]);
        evidence.text.extend([blockers, progress]);
        if are_done {
            self.fail_to_converge(nodes, evidence);
        } else {
            evidence.kind = ViolationKind::Unavailable;
            self.violate(RECOVERS, "operations", evidence);
        }
    }

    /// Ends a run whose servers have not converged in time. An invariant may know better what is wrong.
    fn fail_to_converge(&mut self, nodes: &mut dyn Processes, evidence: Counterexample) {
        nodes.check_at_end(self, false);
        if self.violations.is_empty() {
            self.violate(RECOVERS, "convergence", evidence);
        }
    }

    /// Hands each idle client its next operation of the recovery.
    fn invoke_recovery_ops(&mut self, nodes: &mut dyn Processes) {
        let was_in_final_reads = self.clients.workload.is_in_final_reads();
        for client in 0..self.clients.open.len() {
            // This runs for every operation that ends, and there may be as many as clients.
            if !self.clients.workload.has_recovery_op()
                || self.holds_final_reads()
                || self.holds_writes()
            {
                break;
            }
            if self.clients.open[client].is_none()
                && self.machines[self.servers + client].up
                && self.clients.attempted[client] <= self.now
                && let Some(generated) = self.clients.workload.next_recovery_op(client)
            {
                self.clients.attempted[client] = self.now;
                nodes.invoke(self, client, generated, &[]);
            }
        }
        if !was_in_final_reads && self.clients.workload.is_in_final_reads() {
            self.clients.deadline = self.now + self.setup.recovery_timeout();
        }
    }

    /// The recovery of a mode whose clients choose their requests. It ends when none of them has a final one.
    fn check_chosen_recovery(&mut self, nodes: &mut dyn Processes) {
        let is_idle = |clients: &ClientDriver| clients.open.iter().all(Option::is_none);
        let since = self.now.since(self.phase_end());
        match self.clients.final_reads_from {
            Some(from) if self.now < from => {}
            Some(_) => {
                self.clients.has_ended = false;
                for client in 0..self.clients.open.len() {
                    if self.clients.open[client].is_none() {
                        let generated = self.clients.workload.chosen_op();
                        nodes.invoke(self, client, generated, &[]);
                    }
                }
                // A client that has ended its request at once may have another.
                if is_idle(&self.clients) && !self.clients.has_ended {
                    nodes.check_at_end(self, true);
                    self.clients.converged = self.clients.agreed;
                    self.end_run(nodes);
                }
            }
            None if !is_idle(&self.clients) => {}
            None => match nodes.check_convergence(self) {
                Ok(()) => {
                    self.clients.agreed = Some(since);
                    self.schedule_final_reads(nodes);
                }
                Err(missing) if self.now >= self.clients.deadline => {
                    self.fail_to_converge(nodes, not_recovered(since, *missing));
                }
                Err(_) => nodes.schedule(self.now + check_interval(since), EnvEvent::CheckRecovery),
            },
        }
    }

    /// Whether the final reads are next, and wait for convergence or for the delay after it.
    fn holds_final_reads(&self) -> bool {
        let from = self.clients.final_reads_from;
        self.setup.contract.final_reads_delay.is_some()
            && self.clients.workload.is_before_final_reads()
            && from.is_none_or(|from| self.now < from)
    }

    /// Lets the final reads begin after their delay, which is no part of the recovery.
    fn schedule_final_reads(&mut self, nodes: &mut dyn Processes) {
        let from = self.now + self.setup.contract.final_reads_delay.unwrap_or_default();
        self.clients.final_reads_from = Some(from);
        self.clients.deadline = from + self.setup.recovery_timeout();
        nodes.schedule(from, EnvEvent::CheckRecovery);
        nodes.schedule(self.clients.deadline, EnvEvent::RecoveryDeadline);
    }

    /// Gives a recovery that has begun its whole time again.
    pub(crate) fn postpone_deadline(&mut self, nodes: &mut dyn Processes) {
        let deadline = self.now + self.setup.recovery_timeout();
        if self.clients.deadline < deadline {
            self.clients.deadline = deadline;
            nodes.schedule(deadline, EnvEvent::RecoveryDeadline);
        }
    }

    /// Beginning of the last quarter of the time for the recovery.
    pub(crate) fn last_quarter(&self) -> Time {
        let deadline = self.clients.deadline.since(Time::ZERO);
        Time::ZERO + (deadline - self.setup.recovery_timeout() / 4)
    }

    /// Records whether replicas are still catching up in the last quarter.
    fn sample_backlog(&mut self, nodes: &dyn Processes) {
        if !self.clients.caught_up_late && self.now >= self.last_quarter() {
            self.clients.caught_up_late = nodes.backlog(self) > 0;
        }
    }

    /// Whether the recovery has taken too long. The deadline is extended by one recovery timeout while the backlog shrinks,
    /// unless the scenario sets a limit.
    fn has_timed_out(&mut self, nodes: &mut dyn Processes) -> bool {
        if self.now < self.clients.deadline {
            return false;
        }
        let backlog = nodes.backlog(self);
        let before = self.clients.backlog.replace(backlog);
        let had_work = backlog > 0 || self.clients.caught_up_late;
        let catches_up = before.map_or(had_work, |before| backlog < before);
        if !catches_up || self.setup.expect.within.is_some() {
            return true;
        }
        self.clients.deadline = self.now + self.setup.recovery_timeout();
        nodes.schedule(self.clients.deadline, EnvEvent::RecoveryDeadline);
        false
    }

    /// Tells a recovery that is slow, or whose operations all fail, from one that is stuck.
    fn progress(&self) -> Option<String> {
        let (at, clients) = (self.clients.last_success, self.clients.open.len());
        let failures = self.clients.failures;
        if at < self.last_quarter() && failures > 0 {
            let since = match at {
                Time::ZERO => "the fault phase".to_owned(),
                _ => at.to_string(),
            };
            return Some(format!(
                "; since {since} no operation has succeeded, and {failures} failed or ended with an unknown outcome"
            ));
        }
        (clients > 1 && at >= self.last_quarter()).then(|| {
            format!("; operations still succeeded at {at}, and the recovery runs all {clients} clients at once, whatever the `rate`")
        })
    }

    /// Lists clients that still wait for a response, the longest wait first, and nodes that failed to boot or have stopped
    /// in the last quarter of the time. Returns the list in words, those operations, and those nodes.
    fn blockers(&self) -> (String, Vec<OpId>, Vec<NodeId>) {
        let clients = self.ids[self.servers..].iter().zip(&self.clients.open);
        let mut waits: Vec<_> = (clients.zip(&self.clients.attempted))
            .filter_map(|((id, open), at)| open.as_ref().map(|(op, _)| (*at, id, op)))
            .collect();
        waits.shared_sort_by_key(|(at, ..)| *at);
        waits.truncate(3);
        let stuck = waits.iter().map(|(_, _, op)| **op).collect();
        let waits = waits.into_iter().map(|(at, id, op)| match at {
            Time::ZERO => format!("; {id} has no response to {op} of the fault phase"),
            _ => format!("; {id} has no response to {op}, invoked at {at}"),
        });
        let stopped = self.machines.iter().filter_map(|machine| {
            let (id, (at, reason)) = (machine.id, machine.last_stop.as_ref()?);
            if machine.boot_failed {
                return Some((id, format!("; {id} stopped while it booted ({reason})")));
            }
            (*at >= self.last_quarter()).then(|| (id, format!("; {id} stopped at {at} ({reason})")))
        });
        let (stopped, stops): (Vec<_>, Vec<_>) = stopped.unzip();
        (waits.chain(stops).collect(), stuck, stopped)
    }
}

/// The evidence of a recovery that still lacks this, so long after the fault phase.
fn not_recovered(since: Span, mut missing: Counterexample) -> Counterexample {
    missing.text = format!("not recovered {since} after the fault phase: {missing}");
    missing
}
