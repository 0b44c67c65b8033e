//! Membership changes at the leader.
//!
//! A client repeats an operator's request until it gets a response. So a leader leaves no pending request to the next one, which
//! gets it from the client.
//!
//! Requests are not logged. A leader ignores one that is older than another of the same client, but any other late copy takes
//! effect again. A pending change, also the addition of a rejoining server, holds up other changes while its client repeats it.

use netsplit::{Incarnation, NodeId, Outbox, Time};

use super::Raft;
use super::events::Event;
use super::log::{Command, Position};
use super::membership::{MAX_VOTERS, Members, ServerSet};
use super::message::Message;
use super::options::least_voters;
use super::request::{AdminError, AdminRequest};
use super::server::{Role, Server};

/// Client that gets the response to an operator's request, with its incarnation and sequence number.
pub(super) type Requester = (NodeId, Incarnation, u64);

/// Request to make these servers the voters.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct VotersRequest {
    pub(super) voters: ServerSet,
    /// Whether it replaces a server that has lost its disk. It is done only once the leader has committed an entry of its term, and
    /// has confirmed after the request that it still leads. Another voter that is down, or has lost its disk too, does not hold it up.
    pub(super) of_lost_disk: bool,
    /// The client that last sent the request.
    pub(super) requester: Requester,
}

/// Request that is not done yet.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct PendingConfChange {
    pub(super) request: VotersRequest,
    /// When its client last sent it.
    requested_at: Time,
    /// The last confirmation round started before the first request. A server that confirms a later one is up.
    pub(super) round: u64,
}

impl Server {
    /// Handles an operator's request. Servers that do not lead redirect the client.
    pub(super) fn on_admin_request(
        &mut self,
        requester: Requester,
        request: AdminRequest,
        out: &mut Outbox<Raft>,
    ) {
        let (client, life, seq) = requester;
        let Role::Leader(leader) = &mut self.role else {
            return self.redirect(client, (life, seq), out);
        };
        // A late copy would undo the client's later request.
        if leader.admin_requests.get(&client) > Some(&(life, seq)) {
            return;
        }
        leader.admin_requests.insert(client, (life, seq));
        match request {
            AdminRequest::ChangeVoters(voters) => self.on_change_voters(voters, requester, out),
            AdminRequest::TransferLeadership(target) => {
                self.on_transfer_leadership(target, requester, out);
            }
            AdminRequest::Rejoin(request) => self.on_rejoin(request, requester, out),
        }
    }

    /// Handles an operator's request for these voters, and refuses too few or too many.
    fn on_change_voters(
        &mut self,
        voters: ServerSet,
        requester: Requester,
        out: &mut Outbox<Raft>,
    ) {
        let least = least_voters(&self.config);
        if !(least..=MAX_VOTERS).contains(&voters.len()) {
            out.note(Event::RefusesVoters(voters.len(), least));
            return respond(
                requester,
                self.last_committed(),
                Some(AdminError::VoterCount),
                out,
            );
        }
        let request = VotersRequest {
            voters,
            of_lost_disk: false,
            requester,
        };
        self.request_voters(request, out);
    }

    /// Starts a membership change. If different ones are requested, the first is kept until its client has been silent for two
    /// retry timeouts. The removal of a server that has lost its disk comes before others: one that wants this server as a voter
    /// would wait for it, and it takes no part until then.
    pub(super) fn request_voters(&mut self, request: VotersRequest, out: &mut Outbox<Raft>) {
        let patience = self.config.options.retry.max * 2;
        let now = self.now;
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        let round = match &leader.pending_conf_change {
            Some(pending) if pending.request.is_repeated_by(&request) => pending.round,
            Some(pending)
                if now.since(pending.requested_at) <= patience
                    && !request.comes_before(&pending.request) =>
            {
                return;
            }
            _ => leader.rounds.last,
        };
        leader.pending_conf_change = Some(PendingConfChange {
            request,
            requested_at: now,
            round,
        });
        if round == leader.rounds.last {
            self.start_round(out);
        }
        self.advance_admin_requests(out);
    }

    /// Takes the next step of a leadership transfer or else of a membership change.
    #[inline]
    pub(super) fn advance_admin_requests(&mut self, out: &mut Outbox<Raft>) {
        match &self.role {
            Role::Leader(leader) if leader.transfer_target.is_some() => self.send_timeout_now(out),
            Role::Leader(leader) => {
                let members = self.members();
                let is_settled = !members.is_joint() && members.voters.contains(self.me);
                if !is_settled || leader.pending_conf_change.is_some() {
                    self.advance_conf_change(out);
                }
            }
            Role::Follower { .. } | Role::Candidate(_) => {}
        }
    }

    /// Appends the next membership on the way to the requested voters, once the last one is committed.
    #[cold]
    fn advance_conf_change(&mut self, out: &mut Outbox<Raft>) {
        let (index, members) = self.durable.log.members();
        if index > self.commit {
            return;
        }
        self.complete_conf_change(members, out);
        let Role::Leader(leader) = &self.role else {
            return;
        };
        if !members.all_voters().contains(self.me) {
            // An elected learner stays until its no-op is committed, so that a quorum has its log.
            if self.commit >= leader.noop || !members.all().contains(self.me) {
                self.step_down(out);
            }
            return;
        }
        let must_wait =
            self.config.options.conf_change_after_own_commit && self.commit < leader.noop;
        if must_wait || leader.pending_conf_change.is_none() && !members.is_joint() {
            return;
        }
        if let Some(next) = self.next_members(members) {
            out.note(Event::ChangesMembers(next));
            self.propose(Command::ConfChange(next), out);
        }
    }

    /// Responds to the pending request, if these committed members are the requested ones.
    fn complete_conf_change(&mut self, members: Members, out: &mut Outbox<Raft>) {
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        let leads = |round| self.commit >= leader.noop && leader.rounds.confirmed > round;
        let is_done = |pending: &mut PendingConfChange| {
            let request = &pending.request;
            members == Members::of(request.voters.iter())
                && (!request.of_lost_disk || leads(pending.round))
        };
        if let Some(done) = leader.pending_conf_change.take_if(is_done) {
            respond(done.request.requester, self.last_committed(), None, out);
        }
    }

    /// The next membership on the way to the requested one. No server becomes a voter before it has been sent the whole log, and
    /// before all future voters have acknowledged nearly all of it and have responded since the request. Otherwise clients would
    /// wait for a voter that is still sent old entries.
    fn next_members(&self, members: Members) -> Option<Members> {
        let Role::Leader(leader) = &self.role else {
            return None;
        };
        let options = &self.config.options;
        let last = self.durable.log.last().index.0;
        let (voters, round, of_lost_disk) = match &leader.pending_conf_change {
            Some(PendingConfChange { request, round, .. }) => {
                (request.voters, *round, request.of_lost_disk)
            }
            None => (members.voters, 0, false),
        };
        let asks_voters = options.conf_change_after_own_commit && !of_lost_disk;
        let is_ready = |id: NodeId| {
            let is_voter = members.voters.contains(id);
            let follower = leader.followers.iter().find(|follower| follower.id == id);
            let has_caught_up = follower.is_some_and(|follower| {
                follower.round > round
                    && follower.is_replicating()
                    && (is_voter || follower.next.0 > last)
                    && follower.matched.0 + options.batch as u64 >= last
            });
            id == self.me || is_voter && !asks_voters || has_caught_up
        };
        let next = members.next_step(voters, options.joint_consensus, self.me, is_ready);
        next.filter(|next| !members.risks_quorum(*next, is_ready))
    }

    /// The last entry that it knows to be committed.
    pub(super) fn last_committed(&self) -> Position {
        let position = self.durable.log.position(self.commit);
        position.expect("the log starts at a committed entry at the latest")
    }

    /// Steps down, since a committed membership does not include this server. Has the most up-to-date voter campaign at once
    /// (Raft thesis, section 4.2.2).
    fn step_down(&mut self, out: &mut Outbox<Raft>) {
        out.note(Event::StepsDownAfterRemoval(self.durable.term));
        if let Some(successor) = self.most_up_to_date_voter() {
            let term = self.durable.term;
            out.send_past_flush(successor, Message::TimeoutNow { term });
        }
        self.become_follower(None, out);
    }
}

impl VotersRequest {
    /// Whether it removes a server that has lost its disk.
    fn is_removal_of_lost(&self) -> bool {
        self.of_lost_disk && !self.voters.contains(self.requester.0)
    }

    /// Whether it takes the place of a pending request at once.
    fn comes_before(&self, pending: &VotersRequest) -> bool {
        self.is_removal_of_lost() && !pending.is_removal_of_lost()
    }

    /// Whether another request asks for the same, so that it needs no new round. A server that has lost its disk again needs one:
    /// another leader may have made it a voter since.
    fn is_repeated_by(&self, other: &VotersRequest) -> bool {
        (self.voters, self.of_lost_disk) == (other.voters, other.of_lost_disk)
            && (!self.of_lost_disk || self.requester == other.requester)
    }
}

/// Responds to an operator's request: done, or refused with an error.
#[track_caller]
pub(super) fn respond(
    (client, life, seq): Requester,
    committed: Position,
    error: Option<AdminError>,
    out: &mut Outbox<Raft>,
) {
    // Past the flush: a change that is done is committed, and a refusal promises nothing.
    let response = Message::AdminResponse {
        life,
        seq,
        committed,
        error,
    };
    out.send_past_flush(client, response);
}
