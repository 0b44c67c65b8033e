//! Fields of a leader: acknowledged entries, changes of the membership, rounds, reads and leases.

use std::collections::VecDeque;
use std::ops::Bound;

use netsplit::invariant::{Cluster, InvariantViolation};
use netsplit::process::Size;
use netsplit::{NodeId, Time};

use super::super::Raft;
use super::super::leader::LeaderState;
use super::super::log::{Index, Term};
use super::super::membership::{Members, ServerSet};
use super::super::progress::Progress;
use super::super::server::Server;
use super::log_terms::has_entry;
use super::{RaftInvariants, count_voters, report};

/// Last observed fields of a leader.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct LeaderHistory {
    pub(super) term: Term,
    /// Servers that it may have asked to take over.
    pub(super) successors: ServerSet,
    /// Index of the present membership, and the last confirmed round when the next one could first be appended.
    step_due: Option<(Index, u64)>,
    /// Number of pending reads.
    reads: usize,
    /// The last round started.
    round: u64,
    /// Start of each round that is not confirmed.
    started: VecDeque<(u64, Time)>,
    /// The first round that started after a newer leader had committed an entry. It can never be confirmed.
    outdated: Option<u64>,
    /// The last confirmed round.
    confirmed: u64,
    /// Index of the newest membership.
    newest_members: Index,
    /// Index of the newest membership that the leader has appended.
    members: Index,
    /// The voters that an operator has requested.
    requested: Option<ServerSet>,
    /// The last round started before that request.
    requested_after: u64,
}

impl LeaderHistory {
    /// Checks a leader after a step. `commit` is its commit index before the step.
    pub(super) fn check(
        &mut self,
        group: &RaftInvariants,
        node: NodeId,
        server: &Server,
        leader: &LeaderState,
        commit: Index,
        found: &mut Vec<InvariantViolation>,
    ) {
        let term = server.durable.term;
        if self.term != term {
            *self = LeaderHistory {
                term,
                ..LeaderHistory::default()
            };
        }
        if let Some(target) = &leader.transfer_target {
            self.successors = self.successors.with(target.id);
        }
        let rounds = &leader.rounds;
        let has_new_rounds = (rounds.last, rounds.confirmed) != (self.round, self.confirmed);
        if has_new_rounds {
            check_followers(node, server, leader, found);
            if rounds.confirmed != self.confirmed {
                self.check_conf_change_ends(node, server, leader, found);
            }
            self.check_lease_start(node, server, leader, found);
            self.check_confirmation(node, server, leader, found);
        }
        if has_new_rounds || server.commit != commit || self.has_new_members(server, leader) {
            self.check_conf_change(node, server, leader, found);
            self.check_done_conf_change(node, server, leader, found);
        }
        self.check_reads(node, leader, commit, found);
        if has_new_rounds {
            self.check_rounds(group, node, leader, found);
        }
        if server.config.options.lease_reads && server.has_lease() {
            self.check_lease(group, node, server, leader, found);
        }
        if server.commit != commit {
            check_uncommitted_bytes(node, server, leader, found);
        }
    }

    /// Checks a leader that has a lease. Voters elect the target of a transfer in spite of it, however late the request to take
    /// over arrives (Raft thesis, section 6.4.1).
    fn check_lease(
        &self,
        group: &RaftInvariants,
        node: NodeId,
        server: &Server,
        leader: &LeaderState,
        found: &mut Vec<InvariantViolation>,
    ) {
        let term = self.term;
        let newer = group.log.leaders().iter().rev();
        let newer = newer.take_while(|(other, _)| **other > term.0).last();
        let cause = if server.commit < leader.noop {
            format!("its first entry, {}, is not committed", leader.noop)
        } else if let Some((newer, other)) = newer {
            format!("{other} is leader of term {newer}")
        } else if !self.successors.is_empty() {
            format!("it may have asked {} to take over", self.successors)
        } else {
            return;
        };
        let evidence = format!("{node} has a lease as leader of term {term}, but {cause}");
        report(found, "lease_excludes_newer_leader", evidence);
    }

    /// Whether the leader has started a round since the last check. What lasts until it is mended is checked then only.
    pub(super) fn has_new_round(&self, server: &Server, leader: &LeaderState) -> bool {
        (self.term, self.round) != (server.durable.term, leader.rounds.last)
    }

    /// Whether the leader has appended a membership since the last check.
    pub(super) fn has_new_members(&self, server: &Server, leader: &LeaderState) -> bool {
        let (at, _) = server.durable.log.members();
        at >= leader.noop && (self.term, self.members) != (server.durable.term, at)
    }

    /// Checks a membership that the leader has appended: the one before is committed, and so is an entry of the leader's term
    /// (Ongaro, raft-dev, 10 July 2015). Any two quorums of the two memberships share a server.
    fn check_conf_change(
        &mut self,
        node: NodeId,
        server: &Server,
        leader: &LeaderState,
        found: &mut Vec<InvariantViolation>,
    ) {
        let log = &server.durable.log;
        let [.., (before, old), (at, new)] = log.all_members() else {
            return;
        };
        if !self.has_new_members(server, leader) {
            return;
        }
        self.members = *at;
        let commit = server.commit;
        let must_commit = server.config.options.conf_change_after_own_commit;
        let is_silent = |id: &NodeId| {
            let mut followers = leader.followers.iter();
            followers.any(|follower| follower.id == *id && follower.round <= self.requested_after)
        };
        let pending = leader.pending_conf_change.as_ref();
        let by_operator = pending.filter(|pending| {
            let is_start = !old.is_joint() && old.voters != new.voters;
            must_commit && is_start && !pending.request.of_lost_disk
        });
        let mut future = by_operator
            .into_iter()
            .flat_map(|pending| pending.request.voters.iter());
        let silent = future.find(is_silent);
        let fault = if *before > commit {
            format!("the one of entry {before} is not committed")
        } else if must_commit && commit < leader.noop {
            format!(
                "its first entry of term {}, {}, is not committed",
                self.term, leader.noop
            )
        } else if !shares_quorums(old, new) {
            format!("it may have a quorum without a server of one of {old}")
        } else if let Some(silent) = silent {
            format!("{silent}, which is to vote, has not responded since the request")
        } else {
            return;
        };
        let evidence = format!("{node} appends the membership {new} as entry {at}, but {fault}");
        report(found, "one_conf_change_at_a_time", evidence);
    }

    /// Checks that a leader takes the next step of a membership change once it can. The leader that began the change may be gone,
    /// and the operator too.
    fn check_conf_change_ends(
        &mut self,
        node: NodeId,
        server: &Server,
        leader: &LeaderState,
        found: &mut Vec<InvariantViolation>,
    ) {
        let (at, members) = server.durable.log.members();
        let confirmed = leader.rounds.confirmed;
        let is_due = at.max(leader.noop) <= server.commit
            && leader.transfer_target.is_none()
            && (members.is_joint()
                || !members.voters.contains(node)
                || has_ready_voters(node, server, leader));
        let (_, since) = *self.step_due.get_or_insert((at, confirmed));
        if !is_due || self.step_due != Some((at, since)) {
            self.step_due = None;
        } else if confirmed > since + ROUNDS_TO_NEXT_STEP {
            let evidence = format!(
                "{node} leads with the membership {members} of entry {at}, and does not take the next step of its change, although that entry is committed and a quorum has confirmed {} rounds since",
                confirmed - since
            );
            report(found, "conf_changes_end", evidence);
        }
    }

    /// Checks that a request is done only once the requested voters are committed.
    fn check_done_conf_change(
        &mut self,
        node: NodeId,
        server: &Server,
        leader: &LeaderState,
        found: &mut Vec<InvariantViolation>,
    ) {
        let pending = leader.pending_conf_change.as_ref();
        let requested = pending.map(|pending| pending.request.voters);
        let before = std::mem::replace(&mut self.requested, requested);
        if before != requested {
            self.requested_after = self.round;
        }
        let Some(done) = before.filter(|_| requested.is_none()) else {
            return;
        };
        // The request that is done may have replaced the one before in this step.
        let (at, members) = server.durable.log.members();
        if at > server.commit || members.is_joint() {
            let evidence = format!(
                "{node} reports a change of voters as done (requested before: {done}), but membership {members} of entry {at} is not the last step of it, or not committed"
            );
            report(found, "done_conf_change_is_committed", evidence);
        }
    }

    /// Checks the newest read, if it has arrived in this step.
    fn check_reads(
        &mut self,
        node: NodeId,
        leader: &LeaderState,
        commit: Index,
        found: &mut Vec<InvariantViolation>,
    ) {
        let before = std::mem::replace(&mut self.reads, leader.reads.len());
        if leader.reads.len() <= before {
            return;
        }
        let Some(read) = leader.reads.back() else {
            return;
        };
        if read.round <= self.round {
            let evidence = format!(
                "a read at {node} waits for round {}, but that round had started when the read arrived",
                read.round
            );
            report(found, "reads_wait_for_new_round", evidence);
        }
        let least = commit.max(leader.noop);
        if read.index < least {
            let evidence = format!(
                "a read at {node} waits for entry {}, but entries up to {least} may be committed",
                read.index
            );
            report(found, "reads_wait_for_new_round", evidence);
        }
    }

    /// Checks that a lease counts from the start of the last confirmed round. A voter that has confirmed it may have heard nothing
    /// since.
    fn check_lease_start(
        &mut self,
        node: NodeId,
        server: &Server,
        leader: &LeaderState,
        found: &mut Vec<InvariantViolation>,
    ) {
        let rounds = &leader.rounds;
        let new = self.round + 1..=rounds.last;
        self.started.extend(new.map(|round| (round, server.now)));
        let mut confirmed = None;
        while let Some((_, start)) = self
            .started
            .pop_front_if(|(round, _)| *round <= rounds.confirmed)
        {
            confirmed = Some(start);
        }
        if let Some(confirmed) = confirmed
            && rounds.lease_start != Some(confirmed)
        {
            let lease = match rounds.lease_start {
                Some(start) => format!("counts its lease from {start}"),
                None => "has not started its lease".into(),
            };
            let evidence = format!(
                "{node} {lease}, but the last confirmed round, {}, started at {confirmed}",
                rounds.confirmed
            );
            report(found, "lease_excludes_newer_leader", evidence);
        }
    }

    /// Checks that a quorum has responded to a newly confirmed round, unless the membership has changed in the same step.
    fn check_confirmation(
        &mut self,
        node: NodeId,
        server: &Server,
        leader: &LeaderState,
        found: &mut Vec<InvariantViolation>,
    ) {
        let confirmed = leader.rounds.confirmed;
        if confirmed == self.confirmed {
            return;
        }
        self.confirmed = confirmed;
        let (at, members) = server.durable.log.members();
        if std::mem::replace(&mut self.newest_members, at) != at {
            return;
        }
        let followers = leader.followers.iter();
        let responded = followers.filter(|follower| follower.round >= confirmed);
        let responded: ServerSet = responded
            .map(|follower| follower.id)
            .chain([node])
            .collect();
        if !members.is_quorum(responded) {
            let evidence = format!(
                "{node} takes round {confirmed} of term {} for confirmed, but it has responses of {}",
                self.term,
                count_voters(&members, responded)
            );
            report(found, "confirmed_leader_is_newest", evidence);
        }
    }

    /// Checks that no round is confirmed that started after a newer leader had committed an entry: reads would miss it.
    fn check_rounds(
        &mut self,
        group: &RaftInvariants,
        node: NodeId,
        leader: &LeaderState,
        found: &mut Vec<InvariantViolation>,
    ) {
        let rounds = &leader.rounds;
        let before = std::mem::replace(&mut self.round, rounds.last);
        let newest = group.log.committed().last();
        if rounds.last > before
            && self.outdated.is_none()
            && newest.is_some_and(|newest| newest.term > self.term.0)
        {
            self.outdated = Some(before + 1);
        }
        if let Some(outdated) = self.outdated.filter(|round| *round <= rounds.confirmed) {
            let evidence = format!(
                "{node} takes itself for the leader after round {outdated} of term {}, but a newer leader had committed an entry before that round",
                self.term
            );
            report(found, "confirmed_leader_is_newest", evidence);
        }
    }
}

/// Confirmed rounds after which a leader must have taken a step that was due. The first acknowledged append is enough.
const ROUNDS_TO_NEXT_STEP: u64 = 2;

/// Whether an operator has requested other voters, and all of them can become voters, or have to be added as learners.
/// The removal of a single voter also needs a quorum that has caught up.
fn has_ready_voters(node: NodeId, server: &Server, leader: &LeaderState) -> bool {
    let Some(pending) = &leader.pending_conf_change else {
        return false;
    };
    let (options, members) = (&server.config.options, server.members());
    let last = server.durable.log.last().index.0;
    let is_ready = |id: NodeId| {
        let mut followers = leader.followers.iter();
        let caught_up = |follower: &Progress| {
            follower.round > pending.round
                && follower.is_replicating()
                && follower.next.0 > last
                && follower.matched.0 + options.batch as u64 >= last
        };
        id == node
            || !members.all().contains(id)
            || followers.any(|follower| follower.id == id && caught_up(follower))
    };
    let ready = members.all().iter().filter(|id| is_ready(*id)).collect();
    let wanted = pending.request.voters;
    let removes_one = !options.joint_consensus && wanted.difference(members.voters).is_empty();
    wanted.iter().all(is_ready) && (!removes_one || members.is_quorum(ready))
}

/// Checks that a leader replicates to all members, and knows no response to a round that it has not started.
fn check_followers(
    node: NodeId,
    server: &Server,
    leader: &LeaderState,
    found: &mut Vec<InvariantViolation>,
) {
    let (followers, members) = (&leader.followers, server.members());
    let known: ServerSet = followers.iter().map(|follower| follower.id).collect();
    if known != members.all().without(node) {
        let evidence =
            format!("{node} leads with the members {members}, but replicates to {known}");
        report(found, "no_member_is_left_out", evidence);
    }
    let (term, last) = (server.durable.term, leader.rounds.last);
    if let Some(follower) = followers.iter().find(|follower| follower.round > last) {
        let evidence = format!(
            "{node} has a response of {} to round {} of term {term}, but has started no round after round {last}",
            follower.id, follower.round
        );
        report(found, "confirmed_leader_is_newest", evidence);
    }
}

/// Checks the bytes above which a leader accepts no more writes.
fn check_uncommitted_bytes(
    node: NodeId,
    server: &Server,
    leader: &LeaderState,
    found: &mut Vec<InvariantViolation>,
) {
    let first = server.commit.next().max(leader.noop);
    let uncommitted = server.durable.log.slice(first, usize::MAX);
    // A wrong count stays wrong, so it is found when a long backlog has become short.
    if uncommitted.len() > 256 {
        return;
    }
    let bytes: usize = uncommitted.iter().map(Size::size).sum();
    if leader.uncommitted_bytes != bytes {
        let evidence = format!(
            "{node} counts {} B as uncommitted, but its entries from {first} on have {bytes} B",
            leader.uncommitted_bytes
        );
        report(found, "uncommitted_bytes_match_log", evidence);
    }
}

/// Whether any quorum of one membership shares a server with any quorum of the next.
fn shares_quorums(old: &Members, new: &Members) -> bool {
    match (old.is_joint(), new.is_joint()) {
        (false, true) => new.outgoing == old.voters,
        (true, false) => new.voters == old.voters,
        (true, true) => old == new,
        (false, false) => {
            let added = new.voters.difference(old.voters);
            let removed = old.voters.difference(new.voters);
            added.len() + removed.len() <= 1
        }
    }
}

/// Checks that a leader counts only what is on disk: each acknowledged entry, and the term in which it was acknowledged.
///
/// A follower of a newer term may have removed the entry since.
pub(super) fn check_acknowledged(
    group: &mut RaftInvariants,
    cluster: &impl Cluster<Raft>,
    node: NodeId,
    server: &Server,
    leader: &LeaderState,
    found: &mut Vec<InvariantViolation>,
) {
    let (log, term) = (&server.durable.log, server.durable.term);
    let is_durable = |group: &RaftInvariants, id: NodeId, matched: Index| {
        let Some(observed) = group.servers.get(id.number() as usize - 1) else {
            return false;
        };
        let disk = &observed.disk;
        let has_matched = || match log.position(matched) {
            Some(position) => has_entry(&disk.log, position),
            None => matched.0 as usize <= disk.log.len(),
        };
        disk.lost || disk.rejoined > term || disk.term > term || disk.term == term && has_matched()
    };
    let followers = leader.followers.iter();
    let acknowledged = followers.map(|follower| (follower.id, follower.matched));
    for (id, matched) in acknowledged.chain([(node, leader.durable)]) {
        if matched == Index(0) || is_durable(group, id, matched) {
            continue;
        }
        // A follower that crashed right after its response has taken no step since, so its disk was not read yet.
        group.read_disk(cluster, id, found);
        if !is_durable(group, id, matched) {
            let evidence = format!(
                "{node}, leader of term {term}, counts entries up to {matched} for {id}, but they are not all on its disk with that term"
            );
            report(found, "match_index_is_durable", evidence);
        }
    }
}

/// Checks a membership that a leader has appended in place of a server that has lost its disk: the removed server must be that one.
///
/// An older leader does no harm, since it cannot commit the entry.
pub(super) fn check_replaced(
    group: &mut RaftInvariants,
    cluster: &impl Cluster<Raft>,
    node: NodeId,
    server: &Server,
    leader: &LeaderState,
    found: &mut Vec<InvariantViolation>,
) {
    let term = server.durable.term;
    let [.., (_, old), (at, new)] = server.durable.log.all_members() else {
        return;
    };
    let pending = leader.pending_conf_change.as_ref();
    let newer = (Bound::Excluded(term.0), Bound::Unbounded);
    let has_newer = group.log.leaders().range(newer).next().is_some();
    if has_newer || !pending.is_some_and(|pending| pending.request.of_lost_disk) {
        return;
    }
    for removed in old.voters.difference(new.voters).iter() {
        group.read_disk(cluster, removed, found);
        if !group.observed(removed).disk.wiped {
            let evidence = format!(
                "{node} removes {removed} by entry {at}, since it has lost its disk, but it has a new one and was added again"
            );
            report(found, "only_lost_servers_are_replaced", evidence);
        }
    }
}
