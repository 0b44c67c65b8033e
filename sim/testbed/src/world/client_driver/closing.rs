//! The reads that guarantees choose from the history, after all others
//! ([`CustomGuarantee::with_closing_reads`](netsplit::CustomGuarantee::with_closing_reads)).
//!
//! A round that shows too little may only have been stale. So it is repeated, for as long as a recovery may take.

use netsplit::{Span, Time};

use crate::world::environment::{EnvEvent, Environment, Processes};

/// Shortest wait between two rounds. Each wait is as long as all rounds so far, so there are few.
const FIRST_WAIT: Span = Span::millis(20);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Closing {
    Due,
    /// The first round has begun at this time, and the present one is not the last.
    Since(Time),
    Over,
}

impl Environment<'_> {
    /// Gives the recovery its next round of closing reads, if it has nothing else to do.
    pub(super) fn plan_closing_reads(&mut self, nodes: &mut dyn Processes) {
        if self.clients.closing == Closing::Over || !self.clients.workload.is_done() {
            return;
        }
        let patience = self.setup.recovery_timeout();
        let (first, next) = match self.clients.closing {
            Closing::Since(first) => {
                let next = self.now + self.now.since(first).max(FIRST_WAIT);
                (first, next.min(first + patience).max(self.now))
            }
            _ if !nodes.has_closing_reads() => return self.clients.closing = Closing::Over,
            _ if nodes.check_convergence(self).is_err() => return,
            _ => (self.now, self.now),
        };
        let (reads, since) = (nodes.closing_reads(self), self.now.since(self.phase_end()));
        let clients = &mut self.clients;
        clients.closing = match reads.is_empty() || next >= first + patience {
            true => Closing::Over,
            false => Closing::Since(first),
        };
        if !reads.is_empty() {
            // They are no part of the recovery.
            clients.agreed.get_or_insert(since - clients.audit_took);
            clients.workload.add_closing_reads(&reads);
            clients.attempted.fill(next);
            clients.deadline = next + patience;
            nodes.schedule(next, EnvEvent::CheckRecovery);
            nodes.schedule(clients.deadline, EnvEvent::RecoveryDeadline);
        }
    }
}
