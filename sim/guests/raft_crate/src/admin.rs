//! Administration: membership changes and leadership transfer.

use ::raft::StateRole;
use netsplit::{Incarnation, NodeId, Outbox, Time};
use netsplit_raft::inspect::InspectReplica;
use netsplit_raft::log::{Position, Term};
use netsplit_raft::membership::{MAX_VOTERS, Members, ServerSet};
use netsplit_raft::mode::least_voters;
use netsplit_raft::request::{AdminError, AdminRequest};
use netsplit_raft::{self as raft, Event};

use crate::membership::{conf_change, raft_id};
use crate::message::Message;
use crate::protocol::RaftCrate;
use crate::server::Server;

/// Request of an operator: client, its incarnation, and sequence number.
pub(crate) type AdminRequestId = (NodeId, Incarnation, u64);

/// Set of voters that an operator has requested.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct PendingConfChange {
    pub(crate) voters: ServerSet,
    id: AdminRequestId,
    /// Time of the last retry of the request.
    last_retry: Time,
    /// End of the log when the request arrived. A server that has a later entry was alive since then.
    log_end: u64,
}

impl Server {
    pub(crate) fn on_admin_request(
        &mut self,
        client: NodeId,
        (life, seq): (Incarnation, u64),
        request: AdminRequest,
        out: &mut Outbox<RaftCrate>,
    ) {
        if self.node.raft.state != StateRole::Leader {
            return self.redirect(client, (life, seq), out);
        }
        let id = (client, life, seq);
        match request {
            AdminRequest::TransferLeadership(transferee) if transferee == self.me => {
                respond(id, self.last_applied(), None, out)
            }
            AdminRequest::TransferLeadership(transferee)
                if !self.members().voters.contains(transferee) =>
            {
                respond(id, self.last_applied(), Some(AdminError::NotAVoter), out);
            }
            AdminRequest::TransferLeadership(transferee) => {
                self.transfer = Some(id);
                self.node.transfer_leader(raft_id(transferee));
            }
            // Its servers stop when they have lost their disk.
            AdminRequest::Rejoin(_) => {}
            AdminRequest::ChangeVoters(voters)
                if !(least_voters(&self.config)..=MAX_VOTERS).contains(&voters.len()) =>
            {
                respond(id, self.last_applied(), Some(AdminError::VoterCount), out);
            }
            AdminRequest::ChangeVoters(voters) => {
                // A request of another operator waits until the first one has not been retried for a while.
                let (last_retry, timeout) = (self.now, self.config.options.retry.max * 2);
                let is_busy = |change: PendingConfChange| {
                    change.voters != voters && last_retry.since(change.last_retry) <= timeout
                };
                if !self.pending_conf_change.is_some_and(is_busy) {
                    let same = self.pending_conf_change.filter(|it| it.voters == voters);
                    let last = self.node.raft.raft_log.last_index();
                    let change = PendingConfChange {
                        voters,
                        id,
                        last_retry,
                        log_end: same.map_or(last, |it| it.log_end),
                    };
                    self.pending_conf_change = Some(change);
                }
            }
        }
    }

    /// Answers the pending leadership transfer: another server leads, or the transfer failed.
    pub(crate) fn finish_transfer(
        &mut self,
        error: Option<AdminError>,
        out: &mut Outbox<RaftCrate>,
    ) {
        if let Some(id) = self.transfer.take() {
            respond(id, self.last_applied(), error, out);
        }
    }

    /// Proposes the next step of the pending membership change, once the previous one is applied.
    pub(crate) fn advance_conf_change(&mut self, out: &mut Outbox<RaftCrate>) {
        let Some(PendingConfChange {
            voters,
            id,
            log_end,
            ..
        }) = self.pending_conf_change.filter(|_| self.is_leader())
        else {
            return;
        };
        let members = self.members();
        if members == Members::of(voters.iter()) {
            self.pending_conf_change = None;
            return respond(id, self.last_applied(), None, out);
        }
        // The crate leaves a joint configuration by itself.
        if self.node.raft.has_pending_conf() || members.is_joint() {
            return;
        }
        if self.node.raft.raft_log.last_index() <= log_end {
            // An empty entry shows who is alive. During a transfer it is refused, and proposed again later.
            let _ = self.node.propose(Vec::new(), Vec::new());
        }
        let last = self.durable().log.last().index.0;
        let is_ready = |server: NodeId| {
            let progress = self.node.raft.prs().get(raft_id(server));
            server == self.me
                || progress.is_some_and(|progress| {
                    progress.recent_active
                        && progress.matched > log_end
                        && progress.matched + self.config.options.batch as u64 >= last
                })
        };
        let next = members.next_step(
            voters,
            self.config.options.joint_consensus,
            self.me,
            is_ready,
        );
        let next = next.filter(|next| !members.risks_quorum(*next, is_ready));
        let Some(mut next) = next else { return };
        // One learner at a time: the crate would make several changes at once a joint configuration.
        if !next.is_joint() && next.voters == members.voters {
            let added = next.learners.difference(members.learners).iter().next();
            let removed = members.learners.difference(next.learners).iter().next();
            next.learners = match (added, removed) {
                (Some(added), _) => members.learners.with(added),
                (None, Some(removed)) => members.learners.without(removed),
                (None, None) => return,
            };
        }
        let change = conf_change(members, next);
        if self.node.propose_conf_change(Vec::new(), change).is_ok() {
            out.note(Event::ChangesMembers(next));
        }
    }

    /// The last entry that it has applied.
    fn last_applied(&self) -> Position {
        let term = self.node.raft.raft_log.term(self.applied.0);
        Position {
            term: Term(term.unwrap_or_default()),
            index: self.applied,
        }
    }
}

/// Tells an operator that the request is done, or why it is refused.
fn respond(
    (operator, life, seq): AdminRequestId,
    committed: Position,
    error: Option<AdminError>,
    out: &mut Outbox<RaftCrate>,
) {
    let response = raft::Message::AdminResponse {
        life,
        seq,
        committed,
        error,
    };
    // Need not wait for the flush: the request is committed, or refused.
    out.send_past_flush(operator, Message::Client(response));
}
