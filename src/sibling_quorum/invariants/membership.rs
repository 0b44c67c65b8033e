//! Invariants of a primary's membership changes: none is forgotten before it is finished, and nothing is left of it
//! afterwards.

use netsplit::{InvariantViolation, NodeId};
use netsplit_common::node_list::node_list;

use super::disk_model::Step;
use crate::primary::PrimaryState;
use crate::progress::MemberState;

/// Membership of a primary after its last step.
#[derive(Clone, Default)]
pub(super) struct MembershipHistory {
    version: Option<u64>,
    /// Change that the controllers were asked to record: the node, and the new backups.
    requested: Option<(NodeId, Vec<NodeId>)>,
}

impl MembershipHistory {
    /// Checks a primary after its step.
    pub(super) fn check(
        &mut self,
        step: &Step<'_>,
        state: &PrimaryState,
        found: &mut Vec<InvariantViolation>,
    ) {
        let replica = step.replica;
        if !replica.rules().joint || !replica.rules().one_register {
            return;
        }
        let mut report = |evidence| {
            found.push(InvariantViolation::new(
                "membership_changes_are_finished",
                evidence,
            ));
        };
        let change = state.change.as_ref();
        let requested = change.filter(|change| change.may_be_recorded);
        let is_same = match (&self.requested, requested) {
            (Some((node, backups)), Some(now)) => (*node, backups) == (now.node, &now.backups),
            (None, None) => true,
            _ => false,
        };
        if !is_same {
            if let Some((node, backups)) = &self.requested
                && self.version == Some(state.members_version)
            {
                report(format!(
                    "{} gives up a change of {node}, but the controllers may have recorded it (backups: {})",
                    replica.me,
                    node_list(backups)
                ));
            }
            self.requested = requested.map(|change| (change.node, change.backups.clone()));
        }
        let recorded = step.disks.group_config(replica.group).filter(|config| {
            let version = (config.epoch, config.members_version);
            version == (state.epoch, state.members_version)
        });
        if self.version != Some(state.members_version)
            && let Some(config) = recorded
            && (&config.backups, &config.copies) != (&state.backups, &state.copies)
        {
            report(format!(
                "{} has other backups or copies than the controllers have recorded under the same version (its backups: {}; recorded: {})",
                replica.me,
                node_list(&state.backups),
                node_list(&config.backups)
            ));
        }
        self.version = Some(state.members_version);
        if change.is_some_and(|change| change.backups.is_empty()) {
            report(format!("{} is going to remove its last backup", replica.me));
        }
        let is_new = |node: &NodeId| change.is_some_and(|change| change.backups.contains(node));
        let is_member = |node: &NodeId| state.backups.contains(node) || is_new(node);
        if let Some(node) = state.removals.iter().find(|node| !is_member(node)) {
            report(format!(
                "{} is going to remove {node}, which is no backup",
                replica.me
            ));
        }
        let is_left = |id: NodeId, member_state| {
            member_state == MemberState::Voter && !state.backups.contains(&id)
        };
        let mut progress = state.progress.iter();
        if let Some(one) = progress.find(|one| is_left(one.id, one.member_state)) {
            report(format!(
                "{} counts {}, which is no backup",
                replica.me, one.id
            ));
        }
        let is_replicated = |node: &&NodeId| state.progress.iter().any(|one| one.id == **node);
        if let Some(node) = state.backups.iter().find(|node| !is_replicated(node)) {
            report(format!("{} sends nothing to its backup {node}", replica.me));
        }
    }
}
