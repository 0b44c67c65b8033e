//! Client: follows redirects, retries with the same sequence number, and gives up after a timeout.

use std::sync::Arc;

use netsplit::kv;
use netsplit::process::{Config, Damage, Input, Outcome, Process};
use netsplit::{Incarnation, NodeId, Now, OpId, Outbox};
use netsplit_common::operation_deadline::precedes_first_retry;

use super::Raft;
use super::events::Event;
use super::log::Index;
use super::message::{Message, Timer};
use super::request::{Request, Response};
use super::storage::Record;

/// Client with one session and at most one pending request.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Client {
    config: Arc<Config<Raft>>,
    life: Incarnation,
    /// The server for the next attempt, as its position in the configuration.
    target: usize,
    /// The server that the last timeout has turned to, until a response. Redirects do not move it.
    last_in_turn: Option<usize>,
    /// The server that responded to the last request when the client had turned to another one already. That one usually redirects the
    /// next request, but a removed server knows no leader. It counts for the first attempt only.
    late_responder: Option<usize>,
    /// Sequence number of the last request.
    seq: u64,
    /// The greatest commit index that it has learned from a response.
    known_commit: Index,
    pending: Option<PendingRequest>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct PendingRequest {
    op: OpId,
    request: Request,
    /// `known_commit` before the first attempt.
    after: Index,
    /// Whether the target comes from a redirect, and has not been tried since.
    redirected: bool,
    /// Whether it was sent again, so that the target had only a part of the timeout.
    was_resent: bool,
}

impl Process for Client {
    type Protocol = Raft;

    fn boot(
        config: &Arc<Config<Raft>>,
        me: NodeId,
        life: Incarnation,
        _: Now,
        _: &[Result<Record, Damage>],
        _: &mut Outbox<Raft>,
    ) -> Client {
        // Clients start at different servers, so that runs also cover requests to followers.
        let target = me.number() as usize % config.servers.len();
        Client {
            config: Arc::clone(config),
            life,
            target,
            last_in_turn: None,
            late_responder: None,
            seq: 0,
            known_commit: Index(0),
            pending: None,
        }
    }

    fn step(&mut self, _: Now, input: Input<Raft>, out: &mut Outbox<Raft>) {
        match input {
            Input::Requested(op, request) => self.start(op, request, out),
            Input::Delivered(
                from,
                Message::Response {
                    life,
                    seq,
                    response,
                },
            ) => {
                let (kv::Response::Found(_, revision) | kv::Response::Written(revision)) = response;
                self.known_commit = self.known_commit.max(Index(revision.0));
                if self.is_pending(life, seq) {
                    self.late_responder = self.position(from).filter(|place| *place != self.target);
                }
                self.on_response(life, seq, Response::Store(response), out);
            }
            Input::Delivered(
                _,
                Message::AdminResponse {
                    life,
                    seq,
                    committed,
                    error,
                },
            ) => {
                self.known_commit = self.known_commit.max(committed.index);
                self.late_responder = None;
                let response = error.map_or(Response::Done, Response::Refused);
                self.on_response(life, seq, response, out);
            }
            Input::Delivered(_, Message::SessionExpired { life, seq, index }) => {
                self.on_session_expired(life, seq, index, out);
            }
            Input::Delivered(_, Message::Redirect { life, seq, leader }) => {
                self.on_redirect(life, seq, leader, out);
            }
            Input::Fired(Timer::Retry) => self.on_retry(out),
            Input::Fired(Timer::GiveUp) => self.on_give_up(out),
            // Raft uses datagrams to servers that are configured.
            Input::Opened { .. } | Input::Arrived(..) | Input::Credit(..) | Input::Closed(..) => {}
            Input::Resolved(_) => {}
            Input::Quit => out.stop("was asked to quit"),
            // It writes nothing.
            Input::Flushed(_) | Input::Failed(_) => {}
            // Only servers get these.
            Input::Delivered(..) | Input::Fired(_) => {}
        }
    }
}

impl Client {
    fn start(&mut self, op: OpId, request: Request, out: &mut Outbox<Raft>) {
        assert!(
            self.pending.is_none(),
            "a client has at most one pending request"
        );
        self.seq += 1;
        self.pending = Some(PendingRequest {
            op,
            request,
            after: self.known_commit,
            redirected: false,
            was_resent: false,
        });
        if self.config.options.follower_reads && is_read(&request) {
            self.target = (self.target + 1) % self.config.servers.len();
        }
        out.arm(Timer::GiveUp, self.config.options.give_up);
        self.send_request(out);
    }

    fn send_request(&mut self, out: &mut Outbox<Raft>) {
        let Some(pending) = &mut self.pending else {
            return;
        };
        pending.redirected = false;
        let (life, seq, after) = (self.life, self.seq, pending.after);
        let message = match pending.request {
            Request::Store(request) => Message::Request {
                life,
                seq,
                after,
                request,
            },
            Request::Admin(request) => Message::AdminRequest { life, seq, request },
        };
        out.arm(Timer::Retry, self.config.options.retry);
        out.send(self.config.servers[self.target], message);
    }

    fn is_pending(&self, life: Incarnation, seq: u64) -> bool {
        self.pending.is_some() && (life, seq) == (self.life, self.seq)
    }

    /// Position of a server in the configuration.
    fn position(&self, server: NodeId) -> Option<usize> {
        self.config.servers.iter().position(|id| *id == server)
    }

    /// Ends a write whose session has expired: its result is unknown. That holds even after a single attempt, as the network may
    /// have duplicated it, and the first copy may have been executed before the session expired. Reads need no session.
    fn on_session_expired(
        &mut self,
        life: Incarnation,
        seq: u64,
        index: Index,
        out: &mut Outbox<Raft>,
    ) {
        self.known_commit = self.known_commit.max(index);
        if self.is_pending(life, seq) {
            out.disarm(Timer::GiveUp);
            self.on_timeout(out);
        }
    }

    fn on_response(
        &mut self,
        life: Incarnation,
        seq: u64,
        response: Response,
        out: &mut Outbox<Raft>,
    ) {
        if (life, seq) == (self.life, self.seq)
            && let Some(pending) = self.pending.take()
        {
            self.last_in_turn = None;
            out.disarm(Timer::Retry);
            out.disarm(Timer::GiveUp);
            out.respond(pending.op, Outcome::Ok(response));
        }
    }

    /// Follows a redirect after a pause, so that two servers that redirect to each other do not keep the client busy.
    fn on_redirect(
        &mut self,
        life: Incarnation,
        seq: u64,
        leader: Option<NodeId>,
        out: &mut Outbox<Raft>,
    ) {
        if (life, seq) != (self.life, self.seq) {
            return;
        }
        let place = leader.and_then(|id| self.position(id));
        let Some(pending) = &mut self.pending else {
            return;
        };
        if let Some(place) = place.or(self.late_responder.take()) {
            self.target = place;
            pending.redirected = true;
            out.arm(Timer::Retry, self.config.options.redirect);
        } else if leader.is_none() {
            // An election is in progress, which is usually short.
            out.arm(Timer::Retry, self.config.options.heartbeat);
        }
    }

    fn on_retry(&mut self, out: &mut Outbox<Raft>) {
        let Some(pending) = &mut self.pending else {
            return;
        };
        pending.was_resent = true;
        self.late_responder = None;
        if !pending.redirected {
            self.turn_to_next();
        }
        self.send_request(out);
    }

    /// Turns to the next server after a timeout. Without `check_quorum` a minority can redirect to its deposed leader for ever,
    /// so the order must not depend on redirects.
    fn turn_to_next(&mut self) {
        let last = self
            .last_in_turn
            .filter(|_| !self.config.options.check_quorum);
        self.target = (last.unwrap_or(self.target) + 1) % self.config.servers.len();
        self.last_in_turn = Some(self.target);
    }

    /// Gives up, and turns away from a server that was silent for the whole of a short timeout.
    fn on_give_up(&mut self, out: &mut Outbox<Raft>) {
        let options = &self.config.options;
        let pending = self.pending.as_ref();
        let is_first_attempt = pending.is_some_and(|it| !it.redirected && !it.was_resent);
        if is_first_attempt && precedes_first_retry(options.give_up, options.retry) {
            self.turn_to_next();
        }
        self.on_timeout(out);
    }

    /// Gives up: a read has failed, the result of a write is unknown.
    fn on_timeout(&mut self, out: &mut Outbox<Raft>) {
        let Some(pending) = self.pending.take() else {
            return;
        };
        out.note(Event::ClientTimeout(pending.request));
        out.disarm(Timer::Retry);
        let outcome = if is_read(&pending.request) {
            Outcome::Failed
        } else {
            Outcome::Unknown
        };
        out.respond(pending.op, outcome);
    }
}

fn is_read(request: &Request) -> bool {
    matches!(request, Request::Store(request) if request.is_read())
}
