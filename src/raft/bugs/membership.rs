//! Bugs in memberships, and in counting votes and acknowledgements.

use std::sync::Arc;

use netsplit::injected_bug::{Bug, Found};
use netsplit::{Effect, FlushId, Input, NodeId, Now, Process};

use super::super::Raft;
use super::super::conf_change::respond;
use super::super::leader_transfer::TransferTarget;
use super::super::log::{Index, Log, Term};
use super::super::membership::{Members, ServerSet};
use super::super::message::{Message, Timer};
use super::super::request::AdminRequest;
use super::super::server::{Role, Server};
use super::super::storage::Record;
use super::shared::{In, Out, is_leader};

/// A copy of a delivered message, from another voter.
fn repeat_from_other_voter(server: &Server, input: &In) -> Option<In> {
    let Input::Delivered(from, message) = input else {
        return None;
    };
    let voters = server.members().voters.without(server.me).without(*from);
    let other = voters.iter().last()?;
    Some(Input::Delivered(other, message.clone()))
}

pub(super) fn counts_a_vote_twice(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let vote = matches!(&input, Input::Delivered(_, Message::Vote { granted: true, term }) if *term == server.durable.term);
    let again = repeat_from_other_voter(server, &input).filter(|_| vote);
    server.step(now, input, out);
    if let (Some(again), Role::Candidate(_)) = (again, &server.role) {
        server.step(now, again, out);
    }
}

pub(super) fn counts_votes_of_older_terms(
    server: &mut Server,
    now: Now,
    mut input: In,
    out: &mut Out,
) {
    if let Input::Delivered(
        _,
        Message::Vote {
            term,
            granted: true,
        },
    ) = &mut input
    {
        *term = server.durable.term.max(*term);
    }
    server.step(now, input, out);
}

pub(super) fn counts_itself_when_removed(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let is_removed = is_leader(server) && !server.members().voters.contains(server.me);
    let accepted = matches!(input, Input::Delivered(_, Message::AppendOk { .. }));
    let again = repeat_from_other_voter(server, &input).filter(|_| is_removed && accepted);
    server.step(now, input, out);
    if let Some(again) = again.filter(|_| is_leader(server)) {
        server.step(now, again, out);
    }
}

/// Keeps the servers sorted by the last entry that each has accepted, and commits what the first ones have that are a quorum. A
/// server that has accepted uncommitted entries already stays in its place when it accepts more.
#[derive(Clone, Default)]
pub(super) struct CountsUnsortedServers {
    term: Term,
    members: Members,
    accepted: Vec<(NodeId, Index)>,
    /// The last entry that a quorum seems to have accepted.
    reached: Index,
}

impl CountsUnsortedServers {
    fn accept(&mut self, id: NodeId, last: Index) {
        let place = self.accepted.iter().position(|(other, _)| *other == id);
        let mut place = place.unwrap_or_else(|| {
            self.accepted.push((id, Index(0)));
            self.accepted.len() - 1
        });
        let before = std::mem::replace(&mut self.accepted[place].1, last);
        if before > self.reached || last <= self.reached {
            return;
        }
        while place > 0 && self.accepted[place - 1].1 < last {
            self.accepted.swap(place - 1, place);
            place -= 1;
        }
        let mut servers = ServerSet::default();
        for (position, (id, last)) in self.accepted.iter().enumerate() {
            servers = servers.with(*id);
            if position < place {
                continue;
            }
            if *last <= self.reached {
                return;
            }
            if self.members.is_quorum(servers) {
                self.reached = *last;
                return;
            }
        }
    }
}

impl Bug<Server> for CountsUnsortedServers {
    fn step(&mut self, server: &mut Server, now: Now, input: In, out: &mut Out) {
        server.step(now, input, out);
        let (term, members) = (server.durable.term, server.members());
        let Role::Leader(leader) = &server.role else {
            return;
        };
        if (self.term, self.members) != (term, members) {
            *self = CountsUnsortedServers {
                term,
                members,
                ..Default::default()
            };
        }
        self.accept(server.me, leader.durable);
        for follower in &leader.followers {
            self.accept(follower.id, follower.matched);
        }
        if self.reached > server.commit && server.durable.log.term_at(self.reached) == Some(term) {
            server.release_uncommitted_bytes(self.reached);
            server.commit_to(self.reached, out);
            server.answer_reads(out);
        }
    }
}

/// The newest membership so far, with its index.
#[derive(Clone, Default)]
pub(super) struct KeepsATruncatedMembership((Index, Members));

impl Bug<Server> for KeepsATruncatedMembership {
    fn step(&mut self, server: &mut Server, now: Now, input: In, out: &mut Out) {
        server.step(now, input, out);
        let (at, members) = server.durable.log.members();
        if at >= self.0.0 {
            self.0 = (at, members);
        } else if let Some(members) = server.durable.log.members_mut() {
            *members = self.0.1;
        }
    }
}

pub(super) fn ignores_members_in_a_snapshot(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    let is_chunk = matches!(input, Input::Delivered(_, Message::InstallSnapshot { .. }));
    let (commit, members) = (server.commit, server.members());
    server.step(now, input, out);
    if is_chunk && server.commit > commit {
        server.durable.log = Log::from(server.durable.log.base(), members);
    }
}

pub(super) fn any_message_resets_election_timer(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    let is_message = matches!(input, Input::Delivered(..));
    server.step(now, input, out);
    if is_message && !is_leader(server) {
        out.arm(Timer::Election, server.config.options.election);
    }
}

/// A removed server deletes its log and its snapshot, and keeps its term and its vote. If it is added again in the same term, the
/// leader takes late acknowledgements of deleted entries for new ones.
///
/// A leader tells a server that it is removed by a message that no correct server sends: [`Message::TimeoutNow`] of term 0.
#[derive(Clone, Default)]
pub(super) struct DeletesLogWhenRemoved {
    /// The flush that completes the deletion. The server restarts then.
    deletion: Option<FlushId>,
}

impl DeletesLogWhenRemoved {
    const REMOVED: Message = Message::TimeoutNow { term: Term(0) };
}

impl Bug<Server> for DeletesLogWhenRemoved {
    fn boot(&mut self, _: &mut Found<Server>) {
        self.deletion = None;
    }

    fn step(&mut self, server: &mut Server, now: Now, input: In, out: &mut Out) {
        if let Some(deletion) = self.deletion {
            if matches!(input, Input::Flushed(flush) if flush >= deletion) {
                out.stop("it was removed, and has deleted its log");
            }
            return;
        }
        if matches!(&input, Input::Delivered(_, message) if *message == Self::REMOVED) {
            let mut records = Server::format(&server.config, server.me);
            records.push(server.hard_state());
            out.rewrite(records);
            self.deletion = Some(out.flush());
            return;
        }
        let members = |server: &Server| server.durable.log.members_at(server.commit).all();
        let before = members(server);
        server.step(now, input, out);
        if is_leader(server) {
            for removed in before.difference(members(server)).without(server.me).iter() {
                out.send(removed, Self::REMOVED);
            }
        }
    }
}

pub(super) fn hides_admin_results(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    let is_result = |effect: &Effect<Raft>| {
        matches!(
            effect,
            Effect::Send {
                message: Message::AdminResponse { error: None, .. },
                ..
            }
        )
    };
    out.effects_mut().retain(|effect| !is_result(effect));
}

/// Changes the membership before the leader has committed an entry of its term.
pub(super) fn conf_change_before_own_commit(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    server.step(now, input, out);
    let config = Arc::clone(&server.config);
    // The option also makes an established leader ask its voters, which stays as it is.
    if matches!(&server.role, Role::Leader(leader) if server.commit < leader.noop) {
        Arc::make_mut(&mut server.config)
            .options
            .conf_change_after_own_commit = false;
        server.advance_admin_requests(out);
    }
    server.config = config;
}

/// Tells the operator that a change is done once it is appended.
pub(super) fn reports_conf_change_early(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    let members = server.members();
    if let Role::Leader(leader) = &mut server.role
        && let pending = &mut leader.pending_conf_change
        && let Some(done) =
            pending.take_if(|pending| members == Members::of(pending.request.voters.iter()))
    {
        respond(done.request.requester, server.last_committed(), None, out);
    }
}

/// Counts responses of a server to appends from before it was added.
pub(super) fn counts_responses_of_a_lost_disk(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    if let Role::Leader(leader) = &mut server.role {
        leader.count_all_rounds();
    }
    server.step(now, input, out);
}

/// Removes the sender of a late request for removal, although it is a voter with a new disk by now.
pub(super) fn removes_server_on_late_request(
    server: &mut Server,
    now: Now,
    mut input: In,
    out: &mut Out,
) {
    if let Input::Delivered(_, Message::AdminRequest { request, .. }) = &mut input
        && let AdminRequest::Rejoin(request) = request
    {
        (request.term, request.round) = (server.durable.term, u64::MAX);
        if let Role::Leader(leader) = &mut server.role {
            leader.admin_requests.clear();
        }
    }
    server.step(now, input, out);
}

/// Takes a step as if only the new voters of a joint membership had votes.
fn step_with_new_voters(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let outgoing = server.members().outgoing;
    let set_outgoing = |server: &mut Server, outgoing| {
        if let Some(members) = server.durable.log.members_mut() {
            members.outgoing = outgoing;
        }
    };
    set_outgoing(server, ServerSet::default());
    server.step(now, input, out);
    set_outgoing(server, outgoing);
}

/// Counts only votes of the new voters while the membership is joint.
pub(super) fn elected_by_new_voters_only(server: &mut Server, now: Now, input: In, out: &mut Out) {
    match input {
        Input::Delivered(_, Message::Vote { .. }) if server.members().is_joint() => {
            step_with_new_voters(server, now, input, out);
        }
        _ => server.step(now, input, out),
    }
}

/// Asks only the new voters for their votes while the membership is joint, and counts those of all.
pub(super) fn asks_new_voters_only(server: &mut Server, now: Now, input: In, out: &mut Out) {
    match input {
        Input::Fired(Timer::Election) if server.members().is_joint() => {
            step_with_new_voters(server, now, input, out);
        }
        _ => server.step(now, input, out),
    }
}

/// Ends a joint membership only for an operator's request that it has got itself.
pub(super) fn keeps_inherited_joint_membership(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    let (me, is_joint) = (server.me, server.members().is_joint());
    let is_progress = matches!(
        input,
        Input::Flushed(_) | Input::Delivered(_, Message::AppendOk { .. })
    );
    // A leader takes no step of a membership change while it transfers leadership.
    if let Role::Leader(leader) = &mut server.role
        && is_progress
        && is_joint
        && leader.pending_conf_change.is_none()
        && leader.transfer_target.is_none()
    {
        leader.transfer_target = Some(TransferTarget {
            id: me,
            requester: None,
        });
    }
    server.step(now, input, out);
    if let Role::Leader(leader) = &mut server.role {
        leader.transfer_target.take_if(|target| target.id == me);
    }
}

/// Restarts as a voter, although it has not been added again since it lost its disk.
pub(super) struct RestartsBeforeItIsAdded;

impl Bug<Server> for RestartsBeforeItIsAdded {
    fn boot(&mut self, disk: &mut Found<Server>) {
        for record in disk.iter_mut().flatten() {
            if let Record::NewMember { is_voter, .. } = record {
                *is_voter = true;
            }
        }
    }
}

/// Puts the newest membership into a snapshot, not that at the last entry which the snapshot covers.
pub(super) fn newest_members_in_snapshot(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let before = server.durable.snapshot.clone();
    server.step(now, input, out);
    let newest = server.members();
    if let Some(snapshot) = &mut server.durable.snapshot
        && before.is_none_or(|before| before.last != snapshot.last)
    {
        Arc::make_mut(snapshot).members = newest;
    }
}
