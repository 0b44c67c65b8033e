//! Successive configurations: each quorum finds what an earlier one has chosen.

use netsplit::SortedMap;
use netsplit::invariant::{Cluster, InvariantViolation};
use netsplit_common::membership::{Members, ServerSet};
use netsplit_common::register::Version;

use super::CasPaxosInvariants;
use crate::CasPaxos;
use crate::configuration::Configuration;

/// Configurations that a disk has ever held, and the initial one.
#[derive(Default)]
pub(super) struct ConfigurationHistory(SortedMap<Version, Members>);

impl ConfigurationHistory {
    /// Sets the initial acceptors, which are on no disk.
    pub(super) fn begin(&mut self, acceptors: Members) {
        self.0.insert(Version(0), acceptors);
    }

    /// The initial configuration.
    pub(super) fn initial(&self) -> Configuration {
        Configuration {
            epoch: Version(0),
            acceptors: self.0.get(&Version(0)).copied().unwrap_or_default(),
        }
    }

    /// Returns true if a disk has held another configuration than the initial one.
    pub(super) fn have_changed(&self) -> bool {
        self.0.len() > 1
    }

    /// Newest epoch that is not joint.
    pub(super) fn last_settled(&self) -> Version {
        let last = self.0.iter().rev().find(|(_, its)| !its.is_joint());
        last.map_or(Version(0), |(epoch, _)| *epoch)
    }

    /// First epoch, `from` or later, in which these acceptors were the only ones.
    pub(super) fn first_with(&self, acceptors: ServerSet, from: Version) -> Option<Version> {
        let mut all = self.0.range(from..);
        let first = all.find(|(_, its)| its.voters == acceptors && !its.is_joint());
        first.map(|(epoch, _)| *epoch)
    }

    /// Records a configuration. Its epoch has no other, and it shares a set of acceptors with its neighbours, so that their
    /// quorums intersect. Returns false if it was known.
    fn add(&mut self, new: Configuration, found: &mut Vec<InvariantViolation>) -> bool {
        let Configuration { epoch, acceptors } = new;
        let is_new = !self.0.contains_key(&epoch);
        let near = Version(epoch.0.saturating_sub(1))..=epoch.next();
        for (other, its) in self.0.range(near) {
            let sets = [its.voters, its.outgoing];
            let is_shared = |set: &ServerSet| !set.is_empty() && sets.contains(set);
            let shares = [acceptors.voters, acceptors.outgoing].iter().any(is_shared);
            if !shares || (*other == epoch && *its != acceptors) {
                let evidence = format!(
                    "the acceptors of epoch {other} are {its}, and those of epoch {epoch} are {acceptors}"
                );
                let invariant = "successive_quorums_intersect";
                found.push(InvariantViolation::new(invariant, evidence));
            }
        }
        self.0.insert(epoch, acceptors);
        is_new
    }
}

impl CasPaxosInvariants {
    /// Checks a configuration that a disk holds. Once the old acceptors are left, a majority of the new ones must have each state
    /// that was chosen, or a later one.
    pub(super) fn configuration_adopted(
        &mut self,
        cluster: &impl Cluster<CasPaxos>,
        new: Configuration,
        found: &mut Vec<InvariantViolation>,
    ) {
        if !self.configurations.add(new, found) || new.acceptors.is_joint() {
            return;
        }
        let missing = |invariants: &CasPaxosInvariants| {
            let mut registers = invariants.registers.iter();
            registers.find_map(|(key, history)| {
                let mut proposals = history.proposals.iter().rev();
                let (ballot, _) = proposals.find(|(_, proposal)| proposal.chosen)?;
                let holders = invariants.servers_with(|it| it.accepted.get(key) >= Some(ballot));
                let is_known = new.acceptors.is_quorum(holders);
                (!is_known).then_some((key, *ballot, holders))
            })
        };
        if self.holds_on_disk(cluster, found, |invariants| missing(invariants).is_none()) {
            return;
        }
        if let Some((key, ballot, holders)) = missing(self) {
            let Configuration { epoch, acceptors } = new;
            let evidence = format!(
                "in epoch {epoch} the acceptors are {acceptors}, but no quorum of them has accepted {key} {ballot}, which \
                 was chosen before, or a later state (found among all servers: {holders})"
            );
            found.push(InvariantViolation::new(
                "new_acceptors_have_chosen_states",
                evidence,
            ));
        }
    }
}
