//! Invariants of a primary's own view: the progress and liveness of its backups, its lease, and its subscribers.

use netsplit::{InvariantViolation, NodeId, Time};

use super::disk_model::Step;
use super::membership::MembershipHistory;
use super::quorum::{requires_promises, requires_quorum};
use crate::log::{Epoch, Seq};
use crate::primary::PrimaryState;
use crate::replica::Replica;

/// State of a primary after its last step.
#[derive(Clone, Default)]
pub(super) struct PrimaryHistory {
    epoch: Epoch,
    /// Position that was counted for each backup and joining node.
    matched: Vec<(NodeId, Seq)>,
    /// Time of the requested lease renewal.
    requested: Option<Time>,
    /// Number of renewals that the controllers had recorded at that time.
    recorded_renewals: u64,
    /// Expiry of the lease.
    until: Option<Time>,
    /// Time of the last message from a controller, as the primary counts it.
    last_heard: Time,
    /// Number of reads that wait.
    reads: usize,
    /// End of the log when the first of them arrived, if `failsafe` is on.
    oldest_read: Option<Seq>,
    membership: MembershipHistory,
}

impl PrimaryHistory {
    /// Checks a primary after its step.
    pub(super) fn check(
        &mut self,
        step: &Step<'_>,
        state: &PrimaryState,
        found: &mut Vec<InvariantViolation>,
    ) {
        if self.epoch != state.epoch {
            *self = PrimaryHistory {
                epoch: state.epoch,
                ..PrimaryHistory::default()
            };
        }
        self.check_overlap(step, state, found);
        self.check_renewal(step, state, found);
        self.check_lease(step.replica, state, found);
        self.check_reads(step.replica, state, found);
        self.membership.check(step, state, found);
        let heard = std::mem::replace(&mut self.last_heard, state.lease.last_heard);
        let matched = state.progress.iter().map(|one| (one.id, one.matched));
        if !matched.clone().eq(self.matched.iter().copied()) {
            self.check_matched(step, state, found);
            if heard != state.lease.last_heard {
                self.check_heard(step.replica, state, found);
            }
            self.matched.clear();
            self.matched.extend(matched);
        }
    }

    /// Checks the lease whenever its renewal is requested, since that tells the time.
    fn check_overlap(
        &self,
        step: &Step<'_>,
        state: &PrimaryState,
        found: &mut Vec<InvariantViolation>,
    ) {
        let (replica, newest) = (step.replica, step.disks.led(step.replica.group));
        let now = state.lease.requested_at();
        if let (Some(now), Some(until)) = (now.filter(|_| now != self.requested), state.lease.until)
            && newest > state.epoch
            && now < until
            && replica.rules().lease
        {
            let evidence = format!(
                "{} has a lease as the primary of epoch {} for {} more, but epoch {newest} has a primary already",
                replica.me,
                state.epoch,
                until.since(now)
            );
            found.push(InvariantViolation::new(
                "primary_leases_do_not_overlap",
                evidence,
            ));
        }
    }

    /// A failover waits only for recorded renewals, so the controllers record one between its request and its grant.
    fn check_renewal(
        &mut self,
        step: &Step<'_>,
        state: &PrimaryState,
        found: &mut Vec<InvariantViolation>,
    ) {
        let (replica, lease) = (step.replica, &state.lease);
        if (lease.requested_at(), lease.until) == (self.requested, self.until) {
            return;
        }
        let config = step.disks.group_config(replica.group);
        let recorded = config.map_or(0, |config| config.lease_renewals);
        let before = std::mem::replace(&mut self.recorded_renewals, recorded);
        if lease.until > self.until && recorded == before && requires_promises(replica.rules()) {
            let evidence = format!(
                "the lease of {} is renewed, but the controllers have recorded no renewal since its request",
                replica.me
            );
            found.push(InvariantViolation::new(
                "lease_renewals_are_recorded",
                evidence,
            ));
        }
    }

    /// A lease must end before another primary can be promoted, so it runs from the request of its renewal.
    fn check_lease(
        &mut self,
        replica: &Replica,
        state: &PrimaryState,
        found: &mut Vec<InvariantViolation>,
    ) {
        let requested = std::mem::replace(&mut self.requested, state.lease.requested_at());
        let before = std::mem::replace(&mut self.until, state.lease.until);
        let length = replica.config.options.lease;
        if let Some(until) = state.lease.until
            && before != self.until
            && requested.is_none_or(|at| until > at + length)
        {
            let me = replica.me;
            let evidence = match requested {
                Some(at) => format!(
                    "the lease of {me} was requested at {at} by its clock for {length}, but ends at {until}"
                ),
                None => {
                    format!("{me} has a lease until {until} by its clock, but has not requested it")
                }
            };
            found.push(InvariantViolation::new(
                "lease_runs_from_its_request",
                evidence,
            ));
        }
    }

    /// Without a lease another primary may have been promoted, and before the no-op entry the former one may have accepted more.
    /// With `failsafe`, an accepted entry that was logged after the read stands in for the lease.
    fn check_reads(
        &mut self,
        replica: &Replica,
        state: &PrimaryState,
        found: &mut Vec<InvariantViolation>,
    ) {
        let before = std::mem::replace(&mut self.reads, state.pending_reads.len());
        let log_ends = state
            .pending_reads
            .keys()
            .filter_map(|client| state.failsafe.log_ends.get(client).copied());
        let oldest = std::mem::replace(&mut self.oldest_read, log_ends.min());
        if before <= self.reads {
            return;
        }
        let is_confirmed = oldest.is_some_and(|log_end| log_end < replica.accepted);
        let missing = if state.lease.until.is_none() && replica.rules().lease && !is_confirmed {
            "it has a lease"
        } else if state.noop > replica.accepted {
            "its no-op entry is accepted"
        } else {
            return;
        };
        let evidence = format!(
            "{} responds to a read ({} in all) as the primary of epoch {}, before {missing}",
            replica.me,
            before - self.reads,
            state.epoch
        );
        found.push(InvariantViolation::new(
            "reads_wait_for_the_lease",
            evidence,
        ));
    }

    /// A step that counts a confirmation has handled the message of a backup, which is no sign that the primary hears the
    /// controllers. A primary that does not hear them has to report itself, or it is never replaced.
    fn check_heard(
        &self,
        replica: &Replica,
        state: &PrimaryState,
        found: &mut Vec<InvariantViolation>,
    ) {
        let confirms = |(id, before): &(NodeId, Seq)| {
            let mut progress = state.progress.iter();
            progress.any(|one| one.id == *id && one.matched > *before)
        };
        if let Some((backup, _)) = self.matched.iter().find(|one| confirms(one)) {
            let evidence = format!(
                "{} takes a confirmation of {backup} for a message of a controller",
                replica.me
            );
            found.push(InvariantViolation::new(
                "only_controllers_renew_contact",
                evidence,
            ));
        }
    }

    /// Checks the disks of the backups whose confirmations were counted in this step.
    fn check_matched(
        &self,
        step: &Step<'_>,
        state: &PrimaryState,
        found: &mut Vec<InvariantViolation>,
    ) {
        let replica = step.replica;
        if !requires_quorum(replica.rules()) {
            return;
        }
        let is_new = |one: &(NodeId, Seq)| !self.matched.contains(one);
        let replicated = state.progress.iter().filter(|one| one.is_replicated());
        for one in replicated.filter(|one| is_new(&(one.id, one.matched))) {
            let on_disk = step.disks.replica(one.id, replica.group);
            let Some(matched) = replica.durable.log.position(one.matched) else {
                continue;
            };
            // The primary of a newer epoch may have removed entries that were confirmed to this one.
            let is_excused = on_disk.is_lost || on_disk.promised > state.epoch;
            let log = &on_disk.log;
            let has_entries = log.base().seq > matched.seq || log.contains(matched);
            let has_promised = on_disk.promised >= state.epoch || one.matched == Seq(0);
            if !(is_excused || has_entries && has_promised) {
                let evidence = format!(
                    "{} counts {} up to {matched} in epoch {}, but the log on its disk ends at {}, and it has promised epoch {} there",
                    replica.me,
                    one.id,
                    state.epoch,
                    log.last(),
                    on_disk.promised
                );
                found.push(InvariantViolation::new("voters_have_full_state", evidence));
            }
        }
    }
}

/// Checks that no subscriber waits for an update that the primary has executed.
pub(super) fn check_subscribers(
    replica: &Replica,
    state: &PrimaryState,
    found: &mut Vec<InvariantViolation>,
) {
    if let Some((client, key)) = state.missed_subscriber(&replica.machine) {
        let evidence = format!(
            "{} has executed an update of {key} by entry {}, but {client} still waits for it",
            replica.me, replica.accepted
        );
        found.push(InvariantViolation::new(
            "subscribers_are_notified",
            evidence,
        ));
    }
}
