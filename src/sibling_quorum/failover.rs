//! Failover: a controller replaces a primary that has failed.
//!
//! ```text
//!   suspect the primary ── read the configuration: it is still the primary ── wait for its lease to expire
//!   ── open epoch + 1 without a primary: compare and set ── fence the backups until Q have responded
//!   ── record the node with the best log as the primary: compare and set ── promote it
//! ```
//!
//! The lease needs no synchronised clocks. Each renewal changes the register. A controller reads the register, waits for
//! the duration of a lease, and then opens the epoch by compare and set. If the lease was renewed meanwhile, that fails. If
//! not, the last lease has expired. Several controllers can do this at once: one of them succeeds.

use netsplit::{NodeId, Now, Outbox, SortedMap};

use super::SiblingQuorum;
use super::config_register::Purpose;
use super::controller::GroupController;
use super::events::Event;
use super::group_config::{GroupConfig, location, location_count, managing};
use super::log::{Epoch, Position};
use super::message::{Payload, Timer};

/// Progress of a failover at one controller.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Failover {
    /// No failover.
    Idle,
    /// Reads the configuration, to verify that the suspected node is still the primary.
    Verifying {
        /// True if the primary has reported that it stopped, so that its lease does not matter.
        stepped_down: bool,
    },
    /// Waits for the lease to expire.
    AwaitingLeaseEnd,
    /// Opens a new epoch.
    OpeningEpoch,
    /// Fences members of the group: they promise the new epoch. Holds the end of each log that was reported.
    Fencing(SortedMap<NodeId, Position>),
    /// Records the selected primary.
    RecordingPrimary,
}

impl Failover {
    /// True once the controller has begun to open a new epoch.
    pub(super) fn has_new_epoch(&self) -> bool {
        match self {
            Failover::Idle | Failover::Verifying { .. } | Failover::AwaitingLeaseEnd => false,
            Failover::OpeningEpoch | Failover::Fencing(_) | Failover::RecordingPrimary => true,
        }
    }
}

impl GroupController {
    /// Starts a failover, unless one is under way.
    pub(super) fn suspect(
        &mut self,
        now: Now,
        stepped_down: bool,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let may_start = match self.failover {
            Failover::Idle => true,
            Failover::AwaitingLeaseEnd => stepped_down,
            _ => false,
        };
        let Some(primary) = self.known.primary.filter(|_| may_start) else {
            return;
        };
        out.note(Event::Suspects(primary, self.known.epoch));
        self.failover = Failover::Verifying { stepped_down };
        self.read_config(now, out);
    }

    /// Handles a sign of life of the primary: cancels the failover, unless a new epoch is open.
    pub(super) fn on_primary_heard(&mut self, now: Now, out: &mut Outbox<SiblingQuorum>) {
        (self.last_heard, self.primary_heard) = (now.mono, true);
        if let Failover::Verifying {
            stepped_down: false,
        }
        | Failover::AwaitingLeaseEnd = self.failover
        {
            self.failover = Failover::Idle;
            out.disarm(Timer::LeaseExpired(self.group));
        }
    }

    /// Handles the report that the primary does not respond, or receives nothing. It counts if the primary was silent here
    /// too.
    pub(super) fn on_primary_reported(
        &mut self,
        now: Now,
        from: NodeId,
        epoch: Epoch,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let silence = now.mono.since(self.last_heard);
        if epoch == self.known.epoch && silence > self.config.options.reported_failure_timeout {
            self.suspect(now, false, out);
        }
        self.send_config(from, out);
    }

    /// Handles the primary's own report that it has stopped serving, which ends its lease.
    pub(super) fn on_stepped_down(
        &mut self,
        now: Now,
        from: NodeId,
        epoch: Epoch,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        if (self.known.primary, self.known.epoch) == (Some(from), epoch) {
            self.suspect(now, true, out);
        }
    }

    /// Continues after the configuration was read, which was after the suspicion.
    pub(super) fn on_config_read(&mut self, now: Now, out: &mut Outbox<SiblingQuorum>) {
        let Failover::Verifying { stepped_down } = self.failover else {
            return;
        };
        let options = &self.config.options;
        if stepped_down || !options.rules.lease {
            return self.open_epoch(now, out);
        }
        self.await_lease_end(out);
    }

    /// Waits until the lease has expired that the known configuration was renewed for last. The wait begins again if the
    /// controller reads a newer renewal meanwhile, since it then no longer notices that by the failure of compare and set.
    pub(super) fn await_lease_end(&mut self, out: &mut Outbox<SiblingQuorum>) {
        let options = &self.config.options;
        self.failover = Failover::AwaitingLeaseEnd;
        self.awaited_renewal.0 = self.known.lease_renewals;
        let wait = options.lease + options.lease_margin;
        out.arm(Timer::LeaseExpired(self.group), wait);
    }

    pub(super) fn on_lease_expired(&mut self, now: Now, out: &mut Outbox<SiblingQuorum>) {
        if self.failover == Failover::AwaitingLeaseEnd {
            self.open_epoch(now, out);
        }
    }

    /// Opens a new epoch without a primary. Fails if the register has changed since it was read, by a renewed lease for
    /// example.
    fn open_epoch(&mut self, now: Now, out: &mut Outbox<SiblingQuorum>) {
        self.failover = Failover::OpeningEpoch;
        let next = self.known.without_primary();
        self.compare_and_set(now, Purpose::OpenEpoch(next.epoch), next, out);
    }

    pub(super) fn on_epoch_opened(
        &mut self,
        now: Now,
        epoch: Epoch,
        succeeded: bool,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        // The decision may arrive late, when another controller has already continued from it.
        if !succeeded || self.known.epoch != epoch || self.known.primary.is_some() {
            out.note(Event::FailoverLost(self.known.epoch));
            self.last_heard = now.mono;
            return self.end_failover(out);
        }
        out.note(Event::StartsFailover(self.known.epoch));
        self.failover = Failover::Fencing(SortedMap::new());
        self.send_fences(out);
    }

    /// Fences all candidates that have not responded.
    fn send_fences(&mut self, out: &mut Outbox<SiblingQuorum>) {
        let Failover::Fencing(fenced) = &self.failover else {
            return;
        };
        let epoch = self.known.epoch;
        let candidates = self.candidates();
        for node in candidates.iter().filter(|node| !fenced.contains_key(node)) {
            let copy = self.known.copy(*node);
            self.send(*node, Payload::Fence { epoch, copy }, out);
        }
        out.arm(Timer::Failover(self.group), self.config.options.resend_min);
    }

    /// Nodes that can be promoted: the last primary and the backups. Without `rules.promote_members_only`, all managing nodes.
    fn candidates(&self) -> Vec<NodeId> {
        if self.config.options.rules.promote_members_only {
            self.known.members().collect()
        } else {
            managing(&self.config).collect()
        }
    }

    pub(super) fn on_failover_timer(&mut self, now: Now, out: &mut Outbox<SiblingQuorum>) {
        match self.failover {
            Failover::Fencing(_) => self.send_fences(out),
            // The controller that had opened the epoch has not recorded a primary.
            Failover::Idle if self.known.primary.is_none() => self.open_epoch(now, out),
            _ => {}
        }
    }

    /// Gives the controller that has opened the epoch some time to record a primary.
    pub(super) fn defer_to_other_controller(&mut self, out: &mut Outbox<SiblingQuorum>) {
        if !self.defers {
            self.defers = true;
            out.arm(Timer::Failover(self.group), self.config.options.takeover);
        }
    }

    pub(super) fn end_failover(&mut self, out: &mut Outbox<SiblingQuorum>) {
        (self.failover, self.defers) = (Failover::Idle, false);
        out.disarm(Timer::LeaseExpired(self.group));
        out.disarm(Timer::Failover(self.group));
    }

    pub(super) fn on_fenced(
        &mut self,
        now: Now,
        from: NodeId,
        epoch: Epoch,
        last: Position,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let is_candidate = self.candidates().contains(&from);
        let Failover::Fencing(fenced) = &mut self.failover else {
            return;
        };
        if epoch != self.known.epoch || self.known.primary.is_some() || !is_candidate {
            return;
        }
        fenced.insert(from, last);
        self.last_fenced.0 = Some((epoch, from));
        let fenced = fenced.clone();
        if let Some(primary) = self.select_primary(&fenced) {
            self.record_primary(now, primary, out);
        }
    }

    pub(super) fn record_primary(
        &mut self,
        now: Now,
        primary: NodeId,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        self.failover = Failover::RecordingPrimary;
        let location = location(primary, location_count(&self.config));
        let group_config = self.known.with_primary(primary, location);
        self.compare_and_set(now, Purpose::RecordPrimary, group_config, out);
    }

    /// Selects the node with the best log, once a query quorum of the backups is fenced, or the last primary is. Of several
    /// equal logs, the last primary's is preferred, then the first in the list.
    pub(super) fn select_primary(&self, fenced: &SortedMap<NodeId, Position>) -> Option<NodeId> {
        let rules = &self.config.options.rules;
        let GroupConfig {
            last_primary,
            backups,
            ..
        } = &self.known;
        let counts = |node: &&NodeId| backups.contains(node) || !rules.promote_members_only;
        let count = fenced.keys().filter(counts).count();
        let quorum = if rules.ask_quorum {
            self.known.query_quorum()
        } else {
            1
        };
        // The last primary has everything on its own disk that it has accepted, and earlier primaries can accept nothing
        // more.
        if count < quorum && !fenced.contains_key(last_primary) {
            return None;
        }
        let candidates = self.candidates();
        let mut logs = candidates.iter().filter_map(|node| {
            let position = fenced.get(node)?;
            Some((*node, *position))
        });
        if !rules.best_log {
            let first = logs.find(|(node, _)| node != last_primary);
            return first.map(|(node, _)| node);
        }
        let best = logs.reduce(|best, next| if next.1 > best.1 { next } else { best });
        best.map(|(node, _)| node)
    }

    pub(super) fn on_primary_recorded(&mut self, succeeded: bool, out: &mut Outbox<SiblingQuorum>) {
        self.end_failover(out);
        match self.known.primary {
            Some(primary) if succeeded => {
                out.note(Event::Promotes(primary, self.known.epoch));
                if self.known.location == self.location() {
                    self.promote(out);
                } else {
                    out.note(Event::HandsOver(primary));
                    self.hand_over(out);
                }
            }
            _ => out.note(Event::FailoverLost(self.known.epoch)),
        }
    }
}
