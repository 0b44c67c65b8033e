//! The audit: every key is read before the recovery writes any, since a write would hide that an earlier one is lost.
//!
//! The system may not have recovered yet, so a read that lacks a write can be merely stale. The audit is therefore repeated for as
//! long as the mode may take to recover and converge. It ends at the first round that shows no loss, which is usually the first, and
//! the recovery goes on. If the last round still shows one, its reads are the final reads of the run.
//!
//! Where the time to converge is bounded, a [comparison](super::comparison) is the only round. It precedes all operations of the recovery.

use netsplit::{Span, Time};

use super::environment::{EnvEvent, Environment, Processes};
use crate::journal::{Level, Observed};

/// Shortest wait between two rounds. Each wait is as long as the audit so far, so there are few rounds.
const FIRST_WAIT: Span = Span::millis(50);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Audit {
    /// It begins when every client has read.
    Due,
    /// The round that began at this time is being read.
    Reading(Begun, Time),
    /// A round has shown a loss, and the next one begins at this time.
    Waiting(Begun, Time),
    /// A comparison is under way, or has just ended.
    Comparing,
    /// It has shown no loss, or the run needs none.
    Over,
}

/// The recovery at the beginning of the audit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Begun {
    at: Time,
    /// Time that the recovery had left.
    left: Span,
}

impl Audit {
    pub(crate) fn is_reading(self) -> bool {
        matches!(self, Audit::Reading(..))
    }
}

impl Environment<'_> {
    /// Whether the writes of the recovery are next, and wait for the audit.
    pub(super) fn holds_writes(&self) -> bool {
        self.clients.audit != Audit::Over && self.clients.workload.is_before_writes()
    }

    /// Whether a write can hide a loss from the checkers. One to a set or a counter replaces nothing.
    pub(super) fn writes_hide_losses(&self) -> bool {
        let contract = &self.setup.contract;
        let is_durable = contract
            .guarantees
            .iter()
            .any(|(name, _)| *name == "durable");
        contract.is_audited && (is_durable || self.clients.workload.has_registers())
    }

    /// Whether the recovery could hide a loss.
    ///
    /// While the audit waits no write is tried, so a slow recovery of writes could pass. A scenario that bounds the recovery therefore
    /// gets no audit, unless it has only one key. The recovery leaves half of the keys alone in any case.
    fn needs_audit(&self) -> bool {
        self.writes_hide_losses() && !self.is_recovery_timed()
    }

    fn is_recovery_timed(&self) -> bool {
        self.setup.expect.within.is_some() && self.setup.workload.keys > 1
    }

    /// Begins the recovery with a comparison, if the time to converge is bounded.
    pub(crate) fn audit_by_comparison(&mut self, nodes: &mut dyn Processes) {
        if self.setup.contract.converges_within.is_some() && !self.is_recovery_timed() {
            self.clients.audit = Audit::Comparing;
            self.await_comparison(nodes);
        }
    }

    /// Takes the audit one step further, if it is its turn. Returns whether the clients may go on.
    pub(super) fn audit(&mut self, nodes: &mut dyn Processes) -> bool {
        if !self.holds_writes() && self.clients.audit != Audit::Comparing {
            return true;
        }
        match self.clients.audit {
            Audit::Due if self.needs_audit() => {
                let left = self.clients.deadline.max(self.now).since(self.now);
                self.begin_audit_round(Begun { at: self.now, left });
            }
            Audit::Comparing if nodes.audit_shows_loss(self, true) => {
                let since = self.now.since(self.phase_end());
                (self.clients.converged, self.over) = (Some(since - self.clients.audit_took), true);
                return false;
            }
            Audit::Due | Audit::Comparing | Audit::Over => self.clients.audit = Audit::Over,
            Audit::Waiting(_, until) if self.now < until => return false,
            Audit::Waiting(begun, _) => self.begin_audit_round(begun),
            Audit::Reading(begun, from) => return self.end_audit_round(nodes, begun, from),
        }
        true
    }

    fn begin_audit_round(&mut self, begun: Begun) {
        self.clients.audit = Audit::Reading(begun, self.now);
        self.clients.deadline = self.now + self.setup.recovery_timeout();
        self.clients.workload.read_every_key_first();
    }

    /// Returns whether the recovery goes on.
    fn end_audit_round(&mut self, nodes: &mut dyn Processes, begun: Begun, from: Time) -> bool {
        let contract = &self.setup.contract;
        let patience = contract.recovery_timeout + contract.final_reads_delay.unwrap_or_default();
        let end = begun.at + patience;
        let took = self.now.since(begun.at);
        let is_last = from >= end;
        // Replicas that still differ have lost nothing yet. If they stay so, the recovery fails.
        let has_diverged = is_last && nodes.check_convergence(self).is_err();
        if !nodes.audit_shows_loss(self, is_last && !has_diverged) || has_diverged {
            (self.clients.audit, self.clients.audit_took) = (Audit::Over, took);
            self.clients.deadline = self.now + begun.left;
            nodes.schedule(self.clients.deadline, EnvEvent::RecoveryDeadline);
            return true;
        }
        if is_last {
            let text = format_args!(
                "the reads have shown a loss for {took}, so the run ends before a write hides it"
            );
            self.announce(Observed::Other(Level::INFO), text);
            self.clients.converged = Some(begun.at.since(self.phase_end()));
            self.over = true;
        } else {
            let until = (self.now + took.max(FIRST_WAIT)).min(end).max(self.now);
            self.clients.audit = Audit::Waiting(begun, until);
            self.clients.deadline = until + self.setup.recovery_timeout();
            nodes.schedule(until, EnvEvent::CheckRecovery);
        }
        false
    }
}
