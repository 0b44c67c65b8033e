//! Leadership transfer (Raft thesis, section 3.10): on an operator's request, or because the leader was asked to quit or its disk
//! hangs.

use netsplit::{NodeId, Outbox};

use super::Raft;
use super::conf_change::{Requester, respond};
use super::events::Event;
use super::message::{Message, Timer};
use super::progress::Progress;
use super::request::AdminError;
use super::server::{Role, Server};

/// Target of a leadership transfer.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct TransferTarget {
    pub(super) id: NodeId,
    /// None if the leader was asked to quit, or its disk hangs.
    pub(super) requester: Option<Requester>,
}

impl Server {
    /// Handles an operator's request to transfer leadership.
    pub(super) fn on_transfer_leadership(
        &mut self,
        id: NodeId,
        requester: Requester,
        out: &mut Outbox<Raft>,
    ) {
        // The timer of its own transfer stops the server. The operator asks the successor.
        if self.quitting {
            return;
        }
        let (is_voter, committed) = (self.members().voters.contains(id), self.last_committed());
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        let target = &mut leader.transfer_target;
        if id == self.me {
            if target.take().is_some() {
                out.disarm(Timer::Transfer);
            }
            respond(requester, committed, None, out);
        } else if !is_voter {
            respond(requester, committed, Some(AdminError::NotAVoter), out);
        } else if target.as_ref().is_none_or(|target| target.id != id) {
            let requester = Some(requester);
            self.start_transfer(TransferTarget { id, requester }, out);
        }
    }

    /// Transfers leadership to the most up-to-date voter, unless a transfer is in progress.
    pub(super) fn transfer_to_best_voter(&mut self, out: &mut Outbox<Raft>) {
        if matches!(&self.role, Role::Leader(leader) if leader.transfer_target.is_none())
            && let Some(id) = self.most_up_to_date_voter()
        {
            let requester = None;
            self.start_transfer(TransferTarget { id, requester }, out);
        }
    }

    /// Accepts no more writes, and has the target campaign as soon as it has the whole log.
    fn start_transfer(&mut self, target: TransferTarget, out: &mut Outbox<Raft>) {
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        out.note(Event::TransfersLeadership(target.id));
        leader.transfer_target = Some(target);
        leader.rounds.disable_lease();
        out.arm(Timer::Transfer, self.config.options.election.max);
        self.send_timeout_now(out);
    }

    /// Has the target campaign, if it has the whole log.
    pub(super) fn send_timeout_now(&mut self, out: &mut Outbox<Raft>) {
        let (term, last) = (self.durable.term, self.durable.log.last().index);
        let Role::Leader(leader) = &self.role else {
            return;
        };
        let Some(target) = &leader.transfer_target else {
            return;
        };
        let has_whole_log =
            |follower: &Progress| follower.id == target.id && follower.matched == last;
        if leader.followers.iter().any(has_whole_log) {
            // Past the flush: the term is durable, and a stalled disk is a reason for a transfer.
            out.send_past_flush(target.id, Message::TimeoutNow { term });
        }
    }

    /// Tells the operator of a transfer whether its target has become the next leader.
    #[inline]
    pub(super) fn complete_transfer(&mut self, leader: NodeId, out: &mut Outbox<Raft>) {
        if let Some(target) = self.unanswered_transfer.take()
            && let Some(requester) = target.requester
        {
            let error = (target.id != leader).then_some(AdminError::TransferTimedOut);
            respond(requester, self.last_committed(), error, out);
        }
    }

    /// Ends a transfer whose target did not take over. The server stays leader. A server that was asked to quit stops.
    pub(super) fn on_transfer_timeout(&mut self, out: &mut Outbox<Raft>) {
        let committed = self.last_committed();
        if let Role::Leader(leader) = &mut self.role
            && let Some(target) = leader.transfer_target.take()
        {
            out.note(Event::TransferFailed(target.id));
            if let Some(requester) = target.requester {
                respond(
                    requester,
                    committed,
                    Some(AdminError::TransferTimedOut),
                    out,
                );
            }
        }
        if self.quitting {
            out.stop("was asked to quit");
        }
    }

    /// Stops the server. A leader first transfers leadership, if there is another voter.
    pub(super) fn on_quit(&mut self, out: &mut Outbox<Raft>) {
        match self.most_up_to_date_voter() {
            Some(id) if !self.quitting => {
                self.quitting = true;
                let requester = None;
                self.start_transfer(TransferTarget { id, requester }, out);
            }
            Some(_) => {}
            None => out.stop("was asked to quit"),
        }
    }

    /// The other voter with the longest matching log, as far as this leader knows. Voters that responded recently come first.
    pub(super) fn most_up_to_date_voter(&self) -> Option<NodeId> {
        let Role::Leader(leader) = &self.role else {
            return None;
        };
        let voters = self.members().voters;
        let followers = leader.followers.iter();
        let candidates = followers.filter(|follower| voters.contains(follower.id));
        let best = candidates.max_by_key(|follower| (follower.recently_active, follower.matched));
        best.map(|follower| follower.id)
    }
}
