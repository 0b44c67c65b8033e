//! Membership changes at the primary: it adds and removes backups.
//!
//! The primary asks the controllers to record a new list only when a quorum of it has every accepted update. From the start
//! of the change until the list is recorded, new updates need the quorums of both lists (joint consensus, as in Raft). So whichever list
//! a controller finds in the register, enough of its backups have every accepted update.

use netsplit::{NodeId, Now, Outbox, SortedMap, Span};

use super::SiblingQuorum;
use super::events::Event;
use super::group_config::{CopyId, MemberList};
use super::log::Seq;
use super::message::{Payload, Timer};
use super::options::Options;
use super::primary::PrimaryState;
use super::progress::{MemberState, Progress};
use super::quorum::MAX_BACKUPS;
use super::replica::{Replica, ReplicaRole};

/// Membership change under way.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct MembershipChange {
    /// The new backups: with or without `node`, or unchanged if `node` is a backup with a new copy.
    pub backups: Vec<NodeId>,
    /// The node that is added, removed, or has a new copy.
    pub node: NodeId,
    /// Copy of `node` when the change began; none if it is removed. A later copy may lack accepted updates, and needs a change
    /// of its own.
    copy: Option<CopyId>,
    /// Position up to which updates were accepted before the change began. A quorum of the new backups must reach it. If the
    /// backups do not change, `node` must: its previous copy may have been part of a quorum.
    since: Seq,
    /// True once the controllers were asked. From then on the change may be recorded, so it cannot be given up.
    pub(super) may_be_recorded: bool,
    /// True if the controllers were asked since the last heartbeat.
    requested: bool,
}

impl MembershipChange {
    /// Allows another request to the controllers.
    pub(super) fn request_again(&mut self) {
        self.requested = false;
    }
}

impl Replica {
    pub(super) fn on_add_backup(
        &mut self,
        node: NodeId,
        anew: bool,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let (me, resend_after) = (self.me, self.config.options.resend_min);
        let next = self.durable.log.last().seq.next();
        let ReplicaRole::Primary(state) = &mut self.role else {
            return;
        };
        // Every controller forwards the node's request, so the transfer may have just begun.
        let has_begun = |one: &Progress| {
            one.id == node && matches!(one.member_state, MemberState::StateTransfer { part: 0, .. })
        };
        if state.progress.iter().any(has_begun) {
            return;
        }
        match state.progress.iter().find(|one| one.id == node) {
            // The transfer is under way or done.
            Some(_) if !anew => return,
            Some(one) if one.is_replicated() => {
                let payload = Payload::CheckCopy(one.copy);
                return self.send(node, payload, out);
            }
            // The node may be waiting for a large message. The response to the next probe shows whether the message is lost.
            Some(one) if one.in_transit_since.is_some() => return,
            Some(_) => {}
            // The node was removed after it had asked for a copy. Only an operator adds it again.
            None if anew => return,
            None if node == me || state.progress.len() >= MAX_BACKUPS => return,
            None => {
                let learner = Progress::new(node, MemberState::Learner, next, resend_after);
                state.progress.push(learner);
            }
        }
        self.start_state_transfer(node, out);
    }

    /// Replaces a copy that its node has lost.
    pub(super) fn on_no_copy(
        &mut self,
        node: NodeId,
        copy: CopyId,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        if let ReplicaRole::Primary(state) = &mut self.role
            && state.progress_of(node).is_some_and(|one| one.copy == copy)
        {
            self.start_state_transfer(node, out);
        }
    }

    pub(super) fn on_remove_backup(&mut self, node: NodeId, out: &mut Outbox<SiblingQuorum>) {
        let group = self.group;
        let ReplicaRole::Primary(state) = &mut self.role else {
            return;
        };
        let may_be_recorded =
            |change: &MembershipChange| change.may_be_recorded && change.backups.contains(&node);
        if !state.backups.contains(&node) && !state.change.as_ref().is_some_and(may_be_recorded) {
            // The node is still joining.
            state.progress.retain(|one| one.id != node);
            state.change.take_if(|change| change.node == node);
            out.disarm(Timer::Resend(group, node));
        } else if !state.removals.contains(&node) {
            state.removals.push(node);
        }
        self.advance_change(out);
    }

    /// Begins the next membership change if one is due, and asks the controllers to record it when enough of the new backups
    /// have every accepted update.
    pub(super) fn advance_change(&mut self, out: &mut Outbox<SiblingQuorum>) {
        let accepted = self.accepted;
        let Options {
            resend_min,
            resend_max,
            ..
        } = self.config.options;
        let responsive = resend_min.max(resend_max / 2);
        let ReplicaRole::Primary(state) = &mut self.role else {
            return;
        };
        // During a change updates need a quorum of the new backups too. A change to unresponsive backups would stop all
        // updates.
        let is_hopeless = |change: &MembershipChange| {
            !change.may_be_recorded && !state.is_responsive(change, responsive)
        };
        if state.change.as_ref().is_some_and(is_hopeless) {
            state.change = None;
        }
        if state.change.is_none() {
            // Everything that earlier primaries have accepted is before the no-op entry.
            state.change = state.next_change(accepted.max(state.noop), responsive);
        }
        // A change that may be recorded is requested until the controllers confirm it.
        let is_ready = |change: &&MembershipChange| {
            !change.requested && (change.may_be_recorded || state.has_all_accepted(change))
        };
        let ready = state.change.as_ref().filter(is_ready);
        let Some(members) = ready.map(|change| state.members_after(change)) else {
            return;
        };
        if let Some(change) = &mut state.change {
            (change.may_be_recorded, change.requested) = (true, true);
        }
        let (epoch, asked) = (state.epoch, state.lease.controller);
        let controllers: Vec<NodeId> = self.local_controllers().collect();
        let payload = Payload::RecordMembers { epoch, members };
        self.send(controllers[asked % controllers.len()], payload, out);
    }

    /// Applies a member list that the controllers have recorded.
    pub(super) fn on_members_recorded(
        &mut self,
        now: Now,
        members: MemberList,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let (group, joint) = (self.group, self.rules().joint);
        let ReplicaRole::Primary(state) = &mut self.role else {
            return;
        };
        let epoch = state.epoch;
        let MemberList {
            version,
            backups,
            copies,
        } = members;
        let expected = state.change.as_ref().map(|change| &change.backups) == Some(&backups);
        if version <= state.members_version
            || (joint && !(expected && version == state.members_version + 1))
        {
            return;
        }
        state.members_version = version;
        let changed = state.change.take_if(|_| expected);
        let changed = changed.map(|change| change.node);
        if let Some(node) = changed
            && let Some(backup) = state.progress_of(node)
            && backup.member_state == MemberState::Learner
            && copies.get(&node).copied().unwrap_or_default() == backup.copy
        {
            backup.member_state = MemberState::Voter;
        }
        (state.backups, state.copies) = (backups, copies);
        state.removals.retain(|node| state.backups.contains(node));
        out.note(Event::CountsAcksOf(state.backups.len() as u32));
        let is_removed =
            |one: &mut Progress| changed == Some(one.id) && !state.backups.contains(&one.id);
        let removed: Vec<Progress> = state.progress.extract_if(.., is_removed).collect();
        for Progress { id, .. } in removed {
            out.note(Event::RemovesBackup(id));
            out.disarm(Timer::Resend(group, id));
            self.send(id, Payload::Removed(epoch), out);
        }
        self.advance(now, out);
    }
}

impl PrimaryState {
    /// Member list after a change. Only the copy of the node that is added or removed changes.
    fn members_after(&self, change: &MembershipChange) -> MemberList {
        let mut copies: SortedMap<NodeId, CopyId> = self.copies.clone();
        copies.remove(&change.node);
        if let Some(copy) = change.copy {
            copies.insert(change.node, copy);
        }
        MemberList {
            version: self.members_version + 1,
            backups: change.backups.clone(),
            copies,
        }
    }

    /// True if enough of the new backups have every accepted update.
    fn has_all_accepted(&self, change: &MembershipChange) -> bool {
        if change.backups != self.backups {
            return self.reached_by_new_quorum(change) >= change.since;
        }
        let node = self.progress.iter().find(|one| one.id == change.node);
        node.is_some_and(|one| one.matched >= change.since)
    }

    /// True if a quorum of the new backups responds, and so does a backup with a new copy. A node responds if its resend
    /// delay is at most `limit`.
    fn is_responsive(&self, change: &MembershipChange, limit: Span) -> bool {
        let responds = |id: &NodeId| {
            let one = self.progress.iter().find(|one| one.id == *id);
            one.is_some_and(|one| one.resend_after <= limit || one.recently_active)
        };
        let changes_list = change.backups != self.backups;
        // A node confirms no update during its state transfer, and updates wait for the quorum of a new list.
        let confirms = |id: &NodeId| {
            self.progress
                .iter()
                .any(|one| one.id == *id && one.is_replicated())
        };
        let counts = |id: &&NodeId| responds(id) && (!changes_list || confirms(id));
        let responding = change.backups.iter().filter(counts).count();
        responding >= self.quorum_rule.accept_quorum(change.backups.len())
            && (changes_list || responds(&change.node))
    }

    /// Next change that can be made: a learner to record, or a backup to remove.
    fn next_change(&self, since: Seq, limit: Span) -> Option<MembershipChange> {
        let change = |backups, node, copy| MembershipChange {
            backups,
            node,
            copy,
            since,
            may_be_recorded: false,
            requested: false,
        };
        let is_learner = |one: &&Progress| one.member_state == MemberState::Learner;
        let additions = self.progress.iter().filter(is_learner).map(|one| {
            let mut backups = self.backups.clone();
            if !backups.contains(&one.id) {
                backups.push(one.id);
            }
            change(backups, one.id, Some(one.copy))
        });
        // The last backup stays, since a primary without backups accepts alone.
        let removable = |node: &&NodeId| self.backups.contains(node) && self.backups.len() > 1;
        let removals = self.removals.iter().filter(removable).map(|node| {
            let stay = self.backups.iter().filter(|backup| *backup != node);
            change(stay.copied().collect(), *node, None)
        });
        additions
            .chain(removals)
            .find(|change| self.is_responsive(change, limit))
    }
}
