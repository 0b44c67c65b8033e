//! Invariants about quorums: which disks have a promise, and which have the accepted entries.

use netsplit::{InvariantViolation, NodeId};
use netsplit_common::node_list::node_list;

use super::disk_model::{DiskModel, Step};
use crate::group_config::GroupConfig;
use crate::log::{Epoch, Position};
use crate::message::GroupId;
use crate::options::Rules;
use crate::primary::PrimaryState;
use crate::quorum::QuorumRule;

/// True if all rules are on that promises depend on.
pub(super) fn requires_promises(rules: &Rules) -> bool {
    rules.fence
        && rules.ask_quorum
        && rules.durable
        && rules.promote_members_only
        && rules.one_register
        && rules.controllers_remember
}

/// True if all rules are on that the accept quorum depends on.
pub(super) fn requires_quorum(rules: &Rules) -> bool {
    Rules {
        lease: true,
        remembered: true,
        accepted_reads: true,
        tokens: true,
        primary_assigns_time: true,
        hashes: true,
        record_before_copy: true,
        filter_replay: true,
        replay_before_active: true,
        ..rules.clone()
    } == Rules::default()
}

/// Checks a recorded configuration against the one before: a failover keeps the members, and a quorum of the backups has the
/// newest accepted entry.
pub(super) fn check_recorded(
    disks: &DiskModel,
    (group, before): (GroupId, &GroupConfig),
    newest: Position,
    found: &mut Vec<InvariantViolation>,
) {
    let Some(config) = disks.group_config(group) else {
        return;
    };
    let members = |config: &GroupConfig| {
        let mut members: Vec<NodeId> = config.members().collect();
        members.sort_unstable();
        members
    };
    let (old, new) = (members(before), members(config));
    if config.members_version == before.members_version && old != new {
        let evidence = format!(
            "the members of {group} were {} in epoch {}, and are {} in epoch {}, but no operator has changed them",
            node_list(&old),
            before.epoch,
            node_list(&new),
            config.epoch
        );
        found.push(InvariantViolation::new("failover_keeps_members", evidence));
    }
    let has = |node: &&NodeId| {
        let on_disk = disks.replica(**node, group);
        on_disk.has_accepted(newest) || !on_disk.may_be_promoted(config.copy(**node))
    };
    let holders = config.backups.iter().filter(has).count();
    let (all, quorum) = (config.backups.len(), config.accept_quorum());
    if holders < quorum {
        let evidence = format!(
            "{config} is recorded, but too few backups have the accepted entry {newest} on disk ({holders} of {all}, {quorum} needed)"
        );
        found.push(InvariantViolation::new(
            "accepted_is_held_by_a_quorum",
            evidence,
        ));
    }
}

/// Checks that a query quorum of the backups, or the last primary, has the promise of the epoch on disk.
pub(super) fn check_promises_of_quorum(
    step: &Step<'_>,
    epoch: Epoch,
    found: &mut Vec<InvariantViolation>,
) {
    let (me, group) = (step.replica.me, step.replica.group);
    let config = step.disks.group_config(group);
    if let Some(config) = config.filter(|config| config.epoch == epoch)
        && let Some(missing) = missing_promises(step.disks, group, config)
    {
        let evidence = format!("{me} becomes the primary of epoch {epoch}, but {missing}");
        found.push(InvariantViolation::new(
            "primary_fenced_by_quorum",
            evidence,
        ));
    }
}

/// Promises that the disks lack for a promotion in the epoch of this configuration, if they lack any.
pub(super) fn missing_promises(
    disks: &DiskModel,
    group: GroupId,
    config: &GroupConfig,
) -> Option<String> {
    if config.backups.is_empty() {
        return None;
    }
    let epoch = config.epoch;
    let is_backup = |node: &NodeId| *node != config.last_primary;
    let backups: Vec<NodeId> = config.members().filter(is_backup).collect();
    let has_promised = |node: &&NodeId| {
        let on_disk = disks.replica(**node, group);
        // A node that has lost its copy confirms nothing.
        on_disk.is_lost || (on_disk.copy == Some(config.copy(**node)) && on_disk.promised >= epoch)
    };
    let promises = backups.iter().filter(has_promised).count();
    let quorum = config.quorum_rule.query_quorum(backups.len());
    // The last primary has everything on its own disk that it has accepted, and earlier primaries can accept nothing more.
    let is_missing = promises < quorum && !has_promised(&&config.last_primary);
    is_missing.then(|| {
        let all = backups.len();
        format!("too few backups have promised it on disk ({promises} of {all}, {quorum} needed)")
    })
}

/// Checks that a quorum has the newest accepted entry on disk. By `logs_match` it has all earlier entries too.
pub(super) fn check_quorum(
    step: &Step<'_>,
    state: &PrimaryState,
    found: &mut Vec<InvariantViolation>,
) {
    let replica = step.replica;
    let (me, group, rules) = (replica.me, replica.group, replica.rules());
    let Some(newest) = replica.durable.log.position(replica.accepted) else {
        return;
    };
    if newest.epoch != state.epoch && rules.own_epoch {
        let evidence = format!(
            "{me} is the primary of epoch {}, but the last entry that it accepts is {newest}",
            state.epoch
        );
        found.push(InvariantViolation::new(
            "only_current_epoch_accepted_by_counting",
            evidence,
        ));
    }
    let Some(config) = step
        .disks
        .group_config(group)
        .filter(|_| requires_quorum(rules))
    else {
        return;
    };
    let backups: Vec<NodeId> = config.members().filter(|node| *node != me).collect();
    // A node without the recorded copy cannot be promoted.
    let has = |node: NodeId| {
        let on_disk = step.disks.replica(node, group);
        let counts = on_disk.promised >= state.epoch && on_disk.has_accepted(newest);
        counts || !on_disk.may_be_promoted(config.copy(node))
    };
    found.extend(missing_quorum(
        me,
        newest,
        (config.quorum_rule, &backups),
        has,
    ));
}

/// Violation if the primary accepts an entry that its own disk or a quorum of the backups does not have.
pub(super) fn missing_quorum(
    primary: NodeId,
    newest: Position,
    (quorum_rule, backups): (QuorumRule, &[NodeId]),
    has: impl Fn(NodeId) -> bool,
) -> Option<InvariantViolation> {
    let holders = backups.iter().filter(|node| has(**node)).count();
    let (all, quorum) = (backups.len(), quorum_rule.accept_quorum(backups.len()));
    let evidence = if !has(primary) {
        format!("{primary} accepts {newest}, but does not have it on its own disk")
    } else if holders < quorum {
        format!(
            "{primary} accepts {newest}, but too few backups have it on disk ({holders} of {all}, {quorum} needed)"
        )
    } else {
        return None;
    };
    Some(InvariantViolation::new(
        "accepted_is_held_by_a_quorum",
        evidence,
    ))
}
