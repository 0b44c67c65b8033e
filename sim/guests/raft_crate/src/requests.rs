//! Requests of clients, with the same responses as in this project's own Raft.

use ::raft::StateRole;
use netsplit::kv::Request;
use netsplit::{Incarnation, NodeId, Outbox};
use netsplit_raft::log::{Index, Session};
use netsplit_raft::state_machine::{Applied, ApplyResult, may_have_expired};
use netsplit_raft::{self as raft, Event};

use crate::membership::node_id;
use crate::message::Message;
use crate::protocol::RaftCrate;
use crate::server::Server;
use crate::store::encode_request;

impl Server {
    pub(crate) fn on_client(
        &mut self,
        client: NodeId,
        message: raft::Message,
        out: &mut Outbox<RaftCrate>,
    ) {
        match message {
            raft::Message::Request {
                life,
                seq,
                after,
                request,
            } => self.on_request(client, (life, seq), after, request, out),
            raft::Message::AdminRequest { life, seq, request } => {
                self.on_admin_request(client, (life, seq), request, out);
            }
            // Messages for clients, or between servers of this project's own Raft.
            _ => {}
        }
    }

    fn on_request(
        &mut self,
        client: NodeId,
        (life, seq): (Incarnation, u64),
        after: Index,
        request: Request,
        out: &mut Outbox<RaftCrate>,
    ) {
        let session = Session { client, life };
        let leads = self.node.raft.state == StateRole::Leader;
        let may_read = leads || self.config.options.follower_reads && self.leader().is_some();
        match request {
            Request::Get(key) if may_read => {
                if !self.reads.request(&mut self.node, session, seq, key) {
                    out.note(Event::ReadsOverflow(client));
                }
            }
            _ if leads => self.on_write(session, seq, after, request, out),
            _ => self.redirect(client, (life, seq), out),
        }
    }

    /// Responds from the session if the request was applied before, and proposes it otherwise.
    fn on_write(
        &mut self,
        session: Session,
        seq: u64,
        after: Index,
        request: Request,
        out: &mut Outbox<RaftCrate>,
    ) {
        let (client, keep) = (session.client, self.config.options.session_ttl_entries);
        let may_have_expired = may_have_expired(after, self.applied.next(), keep);
        let result = if let Some(response) = self.state_machine.last_response(session, seq) {
            out.note(Event::AnswersRetry(client, seq));
            ApplyResult::Ok(response)
        } else if may_have_expired && !self.state_machine.has_session(session) {
            ApplyResult::SessionExpired
        } else {
            let data = encode_request(session, seq, after, request);
            if self.node.propose(Vec::new(), data).is_err() {
                // Refused during a leadership transfer, or with too many uncommitted bytes.
                self.redirect(client, (session.life, seq), out);
            }
            return;
        };
        self.answer(
            Applied {
                session,
                seq,
                result,
            },
            out,
        );
    }

    /// The leader, or the target of a transfer, as far as this server knows. The crate goes on naming a leader to a learner,
    /// which never campaigns: so the leader counts only if it was heard within an election timeout.
    fn leader(&self) -> Option<NodeId> {
        let raft = &self.node.raft;
        let is_heard = raft.election_elapsed < raft.randomized_election_timeout();
        let leader = raft.lead_transferee.unwrap_or(raft.leader_id);
        node_id(leader).filter(|_| is_heard)
    }

    /// Redirects a client to the leader, if another server is known to lead.
    pub(crate) fn redirect(
        &self,
        client: NodeId,
        (life, seq): (Incarnation, u64),
        out: &mut Outbox<RaftCrate>,
    ) {
        let leader = self.leader().filter(|leader| *leader != self.me);
        out.note(Event::Redirects(client));
        // Need not wait for the flush: a hint at the leader guarantees nothing.
        let redirect = raft::Message::Redirect { life, seq, leader };
        out.send_past_flush(client, Message::Client(redirect));
    }

    pub(crate) fn answer(&self, applied: Applied, out: &mut Outbox<RaftCrate>) {
        let Applied {
            session,
            seq,
            result,
        } = applied;
        let (client, life) = (session.client, session.life);
        let message = match result {
            ApplyResult::Ok(response) => raft::Message::Response {
                life,
                seq,
                response,
            },
            ApplyResult::SessionExpired => {
                out.note(Event::RefusesExpiredSession(client, seq));
                let index = self.applied;
                raft::Message::SessionExpired { life, seq, index }
            }
            ApplyResult::NotServedHere => raft::Message::NotServedHere { life, seq },
        };
        // Need not wait for the flush: an applied entry is on the disks of a majority.
        out.send_past_flush(client, Message::Client(message));
    }

    /// Answers the reads whose read index is applied.
    pub(crate) fn answer_reads(&mut self, out: &mut Outbox<RaftCrate>) {
        while let Some(read) = self.reads.next(self.applied) {
            let (session, seq) = (read.session, read.seq);
            let result = self
                .state_machine
                .get(read.key)
                .map_or(ApplyResult::NotServedHere, ApplyResult::Ok);
            self.answer(
                Applied {
                    session,
                    seq,
                    result,
                },
                out,
            );
        }
    }
}
