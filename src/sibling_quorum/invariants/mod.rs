//! Invariants of a group.
//!
//! When the members change, 51 % of the new backups have every accepted entry too.
//!
//! The invariants about quorums and promises are not checked if a scenario switches off a rule that they depend on, so that
//! the scenario shows the consequence for clients.

mod controller;
mod disk_model;
mod expected_resources;
mod membership;
pub mod model_invariants;
mod primary;
mod quorum;

use netsplit::{Cluster, Incarnation, InvariantViolation, Invariants, NodeId, SortedMap};

use self::controller::ControllerHistory;
use self::disk_model::{DiskModel, Step};
use self::expected_resources::{ExpectedResource, ExpectedResources};
use self::primary::{PrimaryHistory, check_subscribers};
use self::quorum::{
    check_promises_of_quorum, check_quorum, check_recorded, requires_promises, requires_quorum,
};
use super::SiblingQuorum;
use super::controller::Controller;
use super::convergence::{recorded, replica};
use super::group_config::CopyId;
use super::log::{Command, Entry, Epoch, Position, Seq};
use super::message::GroupId;
use super::options::TruncateLog;
use super::replica::{Replica, ReplicaRole};
use super::server::Server;

netsplit::invariants! {
    at_most_one_primary_per_epoch: "an epoch has one primary at most",
    accepted_updates_agree: "all nodes execute the same entry at the same position",
    primary_completeness: "a new primary has every entry that was accepted in earlier epochs",
    primary_fenced_by_quorum: "a new primary's epoch is promised on the disks of a query quorum, or on that of the last primary",
    only_current_epoch_accepted_by_counting: "a primary accepts by counting only entries of its own epoch",
    logs_match: "two logs with the same epoch at a position are equal up to there",
    updates_run_once_and_in_order: "each resource executes its updates once and in order",
    promises_never_decrease: "promised epochs never decrease, and are not older than the log; accepted positions decrease only by a restart",
    replicas_converge: "when the recovery phase is over, all nodes have the same state",
    #[consequence] accepted_is_held_by_a_quorum: "an accepted entry is on the disks of the primary and of a quorum of the backups that can be promoted",
    #[consequence] voters_have_full_state: "a backup has on disk what the primary counts for it, and the promise of the epoch",
    #[consequence] resources_match_the_log: "each resource has the state that the accepted updates give it",
    #[consequence] accepted_entries_are_kept: "no node removes an accepted entry from its log",
    epoch_is_durable_before_replication: "no log has an entry of an epoch before the disk of its primary says that it is the primary",
    failover_keeps_members: "the recorded members change only together with their version, so never by a failover",
    lease_runs_from_its_request: "the lease of a primary is over one lease time after its request, so before another can be promoted",
    subscribers_are_notified: "a primary that has executed an update keeps no subscriber waiting for it",
    #[consequence] primary_leases_do_not_overlap: "no primary has a lease any more once there is a primary of a later epoch",
    #[consequence] failover_awaits_lease_end: "a controller that replaces a serving primary has waited for the last renewal of its lease to expire",
    #[consequence] fences_are_durable: "a controller counts a node as fenced if its disk has the promise and the reported log, and selects a primary if a quorum has",
    #[consequence] best_log_is_promoted: "no fenced node has a better log than the selected primary",
    #[consequence] restart_keeps_durable_state: "a restarted server continues with what its disk holds, or without its copy",
    #[consequence] membership_changes_are_finished: "a primary gives up no change that may be recorded, and keeps nothing of a recorded one",
    controllers_finish_their_work: "a controller that knows a primary has nothing left of the failover before, and no operator waits for a recorded change",
    only_controllers_renew_contact: "a primary takes no message of a backup for a sign that it hears the controllers",
    #[consequence] reads_wait_for_the_lease: "a new primary keeps reads waiting until its no-op entry is accepted and it has a lease",
    #[consequence] lease_renewals_are_recorded: "a majority of the controllers has a renewal of the lease on disk before the primary gets it",
}

/// Invariants of all groups, with the history that they need.
#[doc = invariant_table!()]
#[derive(Clone, Default)]
pub struct SiblingQuorumInvariants {
    disks: DiskModel,
    groups: SortedMap<GroupId, GroupHistory>,
    nodes: SortedMap<(NodeId, GroupId), NodeHistory>,
    controllers: SortedMap<(NodeId, GroupId), ControllerHistory>,
}

/// History of one group.
#[derive(Clone, Default)]
struct GroupHistory {
    /// Primary of each epoch.
    primaries: SortedMap<Epoch, NodeId>,
    /// Accepted entries by position, up to the newest.
    accepted: Vec<Option<Accepted>>,
    /// Resources after these entries.
    expected: ExpectedResources,
    /// True if all rules are on that the accept quorum depends on.
    requires_quorum: bool,
    /// Entries of all logs by epoch and position, with the epoch of the entry before.
    logged: SortedMap<(Epoch, Seq), (Epoch, Entry)>,
}

/// Accepted entry.
#[derive(Clone)]
struct Accepted {
    entry: Entry,
    /// Node that accepted it first, and the epoch of that.
    by: NodeId,
    epoch: Epoch,
    /// State of the updated resource afterwards.
    resource: Option<ExpectedResource>,
}

/// State of a node after its last step.
#[derive(Clone, Default)]
struct NodeHistory {
    incarnation: Incarnation,
    promised: Epoch,
    accepted: Seq,
    copy: Option<CopyId>,
    last: Position,
    primary_epoch: Option<Epoch>,
    primary: PrimaryHistory,
}

impl Invariants<SiblingQuorum> for SiblingQuorumInvariants {
    const NAMES: &'static [&'static str] = NAMES;
    const DOCS: &'static [&'static str] = DOCS;

    fn after_step(
        &mut self,
        cluster: &impl Cluster<SiblingQuorum>,
        id: NodeId,
        found: &mut Vec<InvariantViolation>,
    ) {
        self.disks.read(cluster, id);
        self.check_disks(cluster, found);
        let node = match cluster.server(id) {
            Some(Server::Node(node)) => node,
            Some(Server::Controller(controller)) => {
                return self.check_controller(cluster, (id, controller), found);
            }
            None => return,
        };
        let needs_all_disks = |replica: &Replica| {
            let epoch = replica.durable.log.last().epoch;
            replica.primary_epoch().is_some() || epoch > self.disks.led(replica.group)
        };
        if node.replicas.iter().any(needs_all_disks) {
            self.disks.read_all(cluster);
        }
        for replica in &node.replicas {
            let history = self.groups.entry(replica.group).or_default();
            let step = Step {
                disks: &self.disks,
                incarnation: cluster.life(id),
                replica,
            };
            let before = self.nodes.entry((id, replica.group)).or_default();
            history.check(before, &step, found);
        }
    }

    fn after_calm(
        &mut self,
        cluster: &impl Cluster<SiblingQuorum>,
        found: &mut Vec<InvariantViolation>,
    ) {
        for group in self.groups.keys().copied() {
            let Some(config) = recorded(cluster, group) else {
                continue;
            };
            let sound = config.members().filter(|id| cluster.is_sound(*id));
            let mut replicas = sound.filter_map(|id| replica(cluster, id, group));
            let Some(first) = replicas.next() else {
                continue;
            };
            for other in replicas {
                if first.accepted == other.accepted && first.machine != other.machine {
                    let evidence = format!(
                        "{} and {} have executed the same log up to {}, but have different resources",
                        first.me, other.me, first.accepted
                    );
                    found.push(InvariantViolation::new("replicas_converge", evidence));
                }
            }
        }
    }
}

impl SiblingQuorumInvariants {
    fn check_controller(
        &mut self,
        cluster: &impl Cluster<SiblingQuorum>,
        (id, controller): (NodeId, &Controller),
        found: &mut Vec<InvariantViolation>,
    ) {
        let mut groups = controller.groups.iter();
        if groups.any(|group| group.failover.has_new_epoch()) {
            self.disks.read_all(cluster);
        }
        for group in &controller.groups {
            let history = self.controllers.entry((id, group.group)).or_default();
            history.check(cluster, &self.disks, group, found);
        }
    }

    /// Checks what has changed on the disks: removed entries, and recorded configurations.
    fn check_disks(
        &mut self,
        cluster: &impl Cluster<SiblingQuorum>,
        found: &mut Vec<InvariantViolation>,
    ) {
        if !self.disks.reconfigured.is_empty() {
            self.disks.read_all(cluster);
        }
        for (group, before) in std::mem::take(&mut self.disks.reconfigured) {
            let history = self.groups.get(&group);
            let history = history.filter(|history| history.requires_quorum);
            if let Some(newest) = history.and_then(GroupHistory::newest_accepted) {
                check_recorded(&self.disks, (group, &before), newest, found);
            }
        }
        for (node, group, removed) in self.disks.truncated.drain(..) {
            let history = self.groups.get(&group);
            let history = history.filter(|history| history.requires_quorum);
            let accepted =
                history.and_then(|history| history.accepted.get(removed.seq.0 as usize)?.as_ref());
            if let Some(accepted) = accepted.filter(|one| one.entry.epoch == removed.epoch) {
                let evidence = format!(
                    "{node} removes {removed} from its log, which {} has accepted",
                    accepted.by
                );
                found.push(InvariantViolation::new(
                    "accepted_entries_are_kept",
                    evidence,
                ));
            }
        }
    }
}

/// The promised epoch must not be older than the one on disk, nor than the one before the step.
fn check_promise(node: &mut NodeHistory, step: &Step<'_>, found: &mut Vec<InvariantViolation>) {
    let replica = step.replica;
    let before = std::mem::replace(&mut node.promised, replica.durable.promised);
    let on_disk = step.disks.replica(replica.me, replica.group);
    let before = if on_disk.is_lost {
        before
    } else {
        before.max(on_disk.promised)
    };
    let promised = node.promised;
    let in_log = replica.durable.log.last().epoch;
    if promised < before.max(in_log) {
        let evidence = format!(
            "{} has promised epoch {before} and its log ends in epoch {in_log}, but it is in epoch {promised}",
            replica.me
        );
        found.push(InvariantViolation::new("promises_never_decrease", evidence));
    }
}

impl GroupHistory {
    /// Position of the newest accepted entry.
    fn newest_accepted(&self) -> Option<Position> {
        let epoch = self.accepted.last()?.as_ref()?.entry.epoch;
        let seq = Seq(self.accepted.len() as u64 - 1);
        Some(Position { epoch, seq })
    }

    fn check(
        &mut self,
        node: &mut NodeHistory,
        step: &Step<'_>,
        found: &mut Vec<InvariantViolation>,
    ) {
        let replica = step.replica;
        let before = std::mem::replace(&mut node.incarnation, step.incarnation);
        if before != step.incarnation {
            node.promised = Epoch(0);
            node.accepted = replica.durable.log.base().seq.min(replica.accepted);
            node.primary_epoch = None;
            node.primary = PrimaryHistory::default();
            check_restart(step, found);
        }
        check_promise(node, step, found);
        self.check_new_primary(node, step, found);
        self.check_log(node, step, found);
        self.check_accepted(node, step, found);
        if let ReplicaRole::Primary(state) = &replica.role {
            node.primary.check(step, state, found);
        }
        let out_of_order = replica.machine.out_of_order;
        if let Some((key, last, seq)) = out_of_order.or_else(|| replica.role.joining_out_of_order())
        {
            let evidence = format!(
                "{} executes entry {seq} on {key}, but has executed entry {last} on it before",
                replica.me
            );
            found.push(InvariantViolation::new(
                "updates_run_once_and_in_order",
                evidence,
            ));
        }
    }

    fn check_log(
        &mut self,
        node: &mut NodeHistory,
        step: &Step<'_>,
        found: &mut Vec<InvariantViolation>,
    ) {
        let replica = step.replica;
        let log = &replica.durable.log;
        let rules = replica.rules();
        if node.last == log.last()
            || !rules.no_log_gaps
            || rules.truncate_log != TruncateLog::AtConflict
        {
            return;
        }
        let before = std::mem::replace(&mut node.last, log.last());
        let epoch = log.last().epoch;
        if epoch > step.disks.led(replica.group) && replica.primary_epoch() != Some(epoch) {
            let evidence = format!(
                "{} has an entry of epoch {epoch}, but its primary has not recorded the epoch on disk",
                replica.me
            );
            found.push(InvariantViolation::new(
                "epoch_is_durable_before_replication",
                evidence,
            ));
        }
        // Older entries were checked before. A truncated log may have changed from some position before its end.
        let mut first = before.seq.min(log.last().seq);
        while first > log.base().seq {
            let (Some(entry), Some(epoch)) = (log.get(first), log.term_at(first.before())) else {
                break;
            };
            if self.logged.get(&(entry.epoch, first)) == Some(&(epoch, *entry)) {
                break;
            }
            first = first.before();
        }
        let mut seq = first.max(log.base().seq);
        while seq < log.last().seq {
            seq = seq.next();
            let (Some(entry), Some(epoch)) = (log.get(seq), log.term_at(seq.before())) else {
                continue;
            };
            let (other_epoch, other) = *self
                .logged
                .entry((entry.epoch, seq))
                .or_insert((epoch, *entry));
            if (other_epoch, other) != (epoch, *entry) {
                let evidence = format!(
                    "{} has {} at {seq}@{} after epoch {epoch}, but another log has {} there after epoch {other_epoch}",
                    replica.me, entry.command, entry.epoch, other.command
                );
                found.push(InvariantViolation::new("logs_match", evidence));
            }
        }
    }

    /// Checks a node that has become the primary in this step.
    fn check_new_primary(
        &mut self,
        node: &mut NodeHistory,
        step: &Step<'_>,
        found: &mut Vec<InvariantViolation>,
    ) {
        let replica = step.replica;
        let before = std::mem::replace(&mut node.primary_epoch, replica.primary_epoch());
        let Some(epoch) = replica
            .primary_epoch()
            .filter(|epoch| before != Some(*epoch))
        else {
            return;
        };
        let me = replica.me;
        let other = self.primaries.insert(epoch, me);
        // The same node may become the primary again if it has not flushed the record of that: then it has sent no entry.
        let forgets = other == Some(me) && step.disks.replica(me, replica.group).last_led >= epoch;
        if other == Some(me) && !forgets {
            self.logged.retain(|(logged, _), _| *logged != epoch);
        }
        if let Some(other) = other.filter(|other| *other != me || forgets) {
            found.push(two_primaries(other, me, epoch));
        }
        let log = &replica.durable.log;
        let base = log.base().seq.0;
        let all = (base..).zip(self.accepted.iter().skip(base as usize));
        let mut all = all.filter_map(|(seq, accepted)| Some((Seq(seq), accepted.as_ref()?)));
        let missing = all.find(|(seq, accepted)| {
            let has = |at: Epoch| at == accepted.entry.epoch;
            *seq > log.base().seq && accepted.epoch < epoch && !log.term_at(*seq).is_some_and(has)
        });
        if let Some((seq, Accepted { entry, by, .. })) = missing {
            let evidence = format!(
                "{me} becomes the primary of epoch {epoch} without {} at {seq}@{}, which {by} has accepted",
                entry.command, entry.epoch
            );
            found.push(InvariantViolation::new("primary_completeness", evidence));
        }
        if requires_promises(replica.rules()) {
            check_promises_of_quorum(step, epoch, found);
        }
    }

    fn check_accepted(
        &mut self,
        node: &mut NodeHistory,
        step: &Step<'_>,
        found: &mut Vec<InvariantViolation>,
    ) {
        let replica = step.replica;
        let (me, accepted) = (replica.me, replica.accepted);
        let before = std::mem::replace(&mut node.accepted, accepted);
        let copy = std::mem::replace(&mut node.copy, replica.durable.copy);
        // A new copy may be older than the previous one.
        if accepted < before && replica.durable.copy == copy {
            let evidence =
                format!("{me} had accepted up to {before}, but now only up to {accepted}");
            found.push(InvariantViolation::new("promises_never_decrease", evidence));
        }
        if accepted <= before {
            return;
        }
        self.requires_quorum = requires_quorum(replica.rules());
        let executes_once = replica.rules().execute_as_by_default();
        let expected = &mut self.expected;
        let mut seq = before.max(replica.durable.log.base().seq);
        while seq < accepted {
            seq = seq.next();
            let Some(entry) = replica.durable.log.get(seq).copied() else {
                continue;
            };
            let epoch = replica.durable.promised;
            let accept = || Accepted {
                entry,
                by: me,
                epoch,
                resource: expected.execute(seq, &entry),
            };
            let place = seq.0 as usize;
            if self.accepted.len() <= place {
                self.accepted.resize_with(place + 1, || None);
            }
            let first = self.accepted[place].get_or_insert_with(accept);
            if first.entry != entry {
                let evidence = format!(
                    "at {seq}, {} has executed {} of epoch {}, but {me} executes {} of epoch {}",
                    first.by, first.entry.command, first.entry.epoch, entry.command, entry.epoch
                );
                found.push(InvariantViolation::new("accepted_updates_agree", evidence));
            } else if let (Command::Update { request, .. }, Some(resource), true) =
                (entry.command, &first.resource, executes_once)
                && let Some(other) = resource.other_state(&replica.machine, (request.key(), seq))
            {
                let evidence = format!(
                    "{me} has executed {} at {seq}, which gives {other}, but the accepted updates give {resource}",
                    entry.command
                );
                found.push(InvariantViolation::new("resources_match_the_log", evidence));
            }
        }
        if let ReplicaRole::Primary(state) = &replica.role {
            check_quorum(step, state, found);
            check_subscribers(replica, state, found);
        }
    }
}

/// A restarted node continues with what its disk holds, and takes none of it for accepted.
fn check_restart(step: &Step<'_>, found: &mut Vec<InvariantViolation>) {
    let replica = step.replica;
    let on_disk = step.disks.replica(replica.me, replica.group);
    let (durable, base) = (&replica.durable, replica.durable.log.base().seq);
    let recovers = on_disk.is_recovered_as(durable) && replica.accepted == base;
    if !recovers && requires_quorum(replica.rules()) {
        let mut evidence = format!(
            "{} restarts in epoch {} with a log up to {}, accepted up to {}, but its disk has epoch {} and a log from {} to {}",
            replica.me,
            durable.promised,
            durable.log.last(),
            replica.accepted,
            on_disk.promised,
            on_disk.log.base(),
            on_disk.log.last()
        );
        if durable.copy != on_disk.copy {
            evidence.push_str(", in another copy");
        }
        if durable.last_led != on_disk.last_led {
            evidence.push_str(", and another epoch as the last that it has led");
        }
        found.push(InvariantViolation::new(
            "restart_keeps_durable_state",
            evidence,
        ));
    }
}

/// Violation by two primaries of one epoch.
pub(super) fn two_primaries(one: NodeId, other: NodeId, epoch: Epoch) -> InvariantViolation {
    let evidence = if one == other {
        format!("{one} becomes the primary of epoch {epoch} a second time")
    } else {
        format!("{one} and {other} both become the primary of epoch {epoch}")
    };
    InvariantViolation::new("at_most_one_primary_per_epoch", evidence)
}
