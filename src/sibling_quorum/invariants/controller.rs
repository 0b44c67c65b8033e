//! Invariants of the controllers: when a failover replaces a primary, which nodes it counts, and what it leaves behind.

use netsplit::{Cluster, Incarnation, InvariantViolation, NodeId};

use super::disk_model::DiskModel;
use super::quorum::{missing_promises, requires_promises};
use crate::SiblingQuorum;
use crate::controller::GroupController;
use crate::convergence::replica;
use crate::failover::Failover;
use crate::log::{Epoch, Position};

/// Most operations on the register for which a controller waits at a time: one of each kind.
const MOST_PENDING: usize = 7;

/// State of one group at a controller after its last step.
#[derive(Clone, Default)]
pub(super) struct ControllerHistory {
    incarnation: Incarnation,
    /// The primary that it knew.
    primary: Option<NodeId>,
    /// Number of lease renewals, if it waited for the last one to expire.
    awaited: Option<u64>,
    /// True if it had begun to open a new epoch.
    has_new_epoch: bool,
    /// Epoch for which it selected a primary, and the number of fenced nodes.
    fenced: (Epoch, usize),
    last_fenced: Option<(Epoch, NodeId)>,
    /// Fenced node with the best log.
    best: Option<(Position, NodeId)>,
}

impl ControllerHistory {
    /// Checks a controller after its step.
    pub(super) fn check(
        &mut self,
        cluster: &impl Cluster<SiblingQuorum>,
        disks: &DiskModel,
        controller: &GroupController,
        found: &mut Vec<InvariantViolation>,
    ) {
        let incarnation = cluster.life(controller.me);
        if self.incarnation != incarnation {
            *self = ControllerHistory {
                incarnation,
                ..ControllerHistory::default()
            };
        }
        let rules = &controller.config.options.rules;
        if rules.controllers_remember {
            check_register(disks, controller, found);
        }
        if rules.lease {
            self.check_lease(cluster, controller, found);
        }
        if requires_promises(rules) {
            self.check_fences(disks, controller, found);
            if rules.best_log {
                self.check_selection(disks, controller, found);
            }
        }
        check_leftovers(controller, found);
        let awaits = controller.failover == Failover::AwaitingLeaseEnd;
        self.primary = controller.known.primary;
        self.awaited = awaits.then_some(controller.awaited_renewal.0);
        self.has_new_epoch = controller.failover.has_new_epoch();
    }

    /// A controller that replaces a serving primary has waited for the last renewal of its lease to expire.
    fn check_lease(
        &self,
        cluster: &impl Cluster<SiblingQuorum>,
        controller: &GroupController,
        found: &mut Vec<InvariantViolation>,
    ) {
        let known = &controller.known;
        if !controller.failover.has_new_epoch() || self.has_new_epoch || self.primary.is_none() {
            return;
        }
        // A single controller opens the epoch in the step in which it begins to.
        let (primary, epoch) = match known.primary {
            Some(primary) => (primary, known.epoch),
            None => (known.last_primary, Epoch(known.epoch.0 - 1)),
        };
        let replica = replica(cluster, primary, controller.group);
        let serves = replica.is_some_and(|replica| replica.primary_epoch() == Some(epoch));
        if serves && self.awaited != Some(known.lease_renewals) {
            let evidence = format!(
                "{} replaces {primary}, which is the primary of epoch {epoch}, but has not waited for renewal {} of its lease to expire",
                controller.me, known.lease_renewals
            );
            found.push(InvariantViolation::new(
                "failover_awaits_lease_end",
                evidence,
            ));
        }
    }

    /// A node counts as fenced when it has the promise of the epoch on disk, with the log that it has reported. A primary is
    /// selected when a quorum does.
    fn check_fences(
        &mut self,
        disks: &DiskModel,
        controller: &GroupController,
        found: &mut Vec<InvariantViolation>,
    ) {
        let known = &controller.known;
        let before = self.fenced;
        let log_of = |node: &NodeId| {
            let on_disk = disks.replica(*node, controller.group);
            let is_current = !on_disk.is_lost && on_disk.promised == known.epoch;
            is_current.then(|| (on_disk.log.last(), *node))
        };
        // The response that completes the quorum ends the fencing in the same step.
        let last = controller.last_fenced.0;
        if std::mem::replace(&mut self.last_fenced, last) != last
            && let Some((_, node)) = last.filter(|(epoch, _)| *epoch == known.epoch)
        {
            self.best = self.best.max(log_of(&node));
        }
        match &controller.failover {
            Failover::Fencing(fenced) => {
                self.fenced = (known.epoch, fenced.len());
                self.best = fenced.keys().filter_map(log_of).max();
                if self.fenced != before {
                    let reports = fenced.iter();
                    found.extend(
                        reports.filter_map(|report| unfounded_report(disks, controller, report)),
                    );
                }
            }
            Failover::RecordingPrimary if known.primary.is_none() => {
                self.fenced = (known.epoch, usize::MAX);
                if self.fenced != before
                    && let Some(missing) = missing_promises(disks, controller.group, known)
                {
                    let evidence = format!(
                        "{} selects a primary for epoch {}, but {missing}",
                        controller.me, known.epoch
                    );
                    found.push(InvariantViolation::new("fences_are_durable", evidence));
                }
            }
            _ => {}
        }
    }

    /// The primary that a controller has recorded has the best log of the nodes that it had fenced.
    fn check_selection(
        &mut self,
        disks: &DiskModel,
        controller: &GroupController,
        found: &mut Vec<InvariantViolation>,
    ) {
        let known = &controller.known;
        let Some(primary) = known.primary.filter(|_| self.fenced.0 == known.epoch) else {
            return;
        };
        let Some((last, best)) = self.best.take() else {
            return;
        };
        let on_disk = disks.replica(primary, controller.group);
        if !on_disk.is_lost && on_disk.log.last() < last {
            let evidence = format!(
                "{} has selected {primary} for epoch {}, whose log ends at {}, but that of {best} ends at {last}",
                controller.me,
                known.epoch,
                on_disk.log.last()
            );
            found.push(InvariantViolation::new("best_log_is_promoted", evidence));
        }
    }
}

/// Violation if a node was counted as fenced whose disk shows another state.
fn unfounded_report(
    disks: &DiskModel,
    controller: &GroupController,
    (node, last): (&NodeId, &Position),
) -> Option<InvariantViolation> {
    let epoch = controller.known.epoch;
    let on_disk = disks.replica(*node, controller.group);
    if on_disk.is_lost && on_disk.promised_with_copy < epoch {
        let evidence = format!(
            "{} counts {node} as fenced in epoch {epoch}, but that node has lost its copy in epoch {}",
            controller.me, on_disk.promised_with_copy
        );
        return Some(InvariantViolation::new("fences_are_durable", evidence));
    }
    // A node that has promised a newer epoch may have other entries since.
    let is_right = on_disk.is_lost
        || on_disk.promised > epoch
        || on_disk.promised == epoch && on_disk.log.last() == *last;
    if is_right {
        return None;
    }
    let evidence = format!(
        "{} counts {node} as fenced in epoch {epoch} with a log up to {last}, but on its disk it has promised epoch {}, and its log ends at {}",
        controller.me,
        on_disk.promised,
        on_disk.log.last()
    );
    Some(InvariantViolation::new("fences_are_durable", evidence))
}

/// The register must not be older than what the controller's disk has ever held: others may have counted on that.
fn check_register(
    disks: &DiskModel,
    controller: &GroupController,
    found: &mut Vec<InvariantViolation>,
) {
    let register = &controller.register;
    let (promised, accepted) = disks.register(controller.group, controller.me);
    if register.promised() < promised || register.accepted_ballot() < accepted {
        let evidence = format!(
            "{} had promised ballot {promised} and accepted {accepted} on disk, but takes part with {} and {}",
            controller.me,
            register.promised(),
            register.accepted_ballot()
        );
        found.push(InvariantViolation::new(
            "restart_keeps_durable_state",
            evidence,
        ));
    }
}

/// A controller that knows a primary must have nothing left of the failover before, and no operator waits for a change that is
/// recorded.
fn check_leftovers(controller: &GroupController, found: &mut Vec<InvariantViolation>) {
    let known = &controller.known;
    let selects = matches!(
        controller.failover,
        Failover::Fencing(_) | Failover::RecordingPrimary
    );
    let mut report = |evidence| {
        found.push(InvariantViolation::new(
            "controllers_finish_their_work",
            evidence,
        ));
    };
    if let Some(primary) = known.primary
        && (controller.defers || selects)
    {
        let state = if selects {
            "still selects one"
        } else {
            "still leaves that to another controller"
        };
        report(format!(
            "{} knows that {primary} is the primary of epoch {}, but {state}",
            controller.me, known.epoch
        ));
    }
    if controller.pending.len() > MOST_PENDING {
        report(format!(
            "{} waits for {} operations on its register (expected: at most {MOST_PENDING})",
            controller.me,
            controller.pending.len()
        ));
    }
    let mut requests = controller.admin_requests.iter();
    if let Some(done) = requests.find(|request| known.contains(request.node) == request.adds) {
        report(format!(
            "{} knows that the change of {} is recorded, but {} still waits for it",
            controller.me, done.node, done.client
        ));
    }
}
