//! Client: sends a request to one node, and to the next one if there is no response.

use std::sync::Arc;

use netsplit::process::{Config, Damage, Input, Outcome, Process};
use netsplit::{Incarnation, NodeId, Now, OpId, Outbox, Span, Time};
use netsplit_common::history_variable::HistoryVariable;
use netsplit_common::operation_deadline::precedes_first_retry;

use super::ZoneSync;
use super::events::Event;
use super::message::{Message, Timer};
use super::request::{Request, Response};
use super::storage::SavedChange;

/// Interval at which a client repeats a [`Request::Find`]: 100 milliseconds, as in the reference implementation.
pub const FIND_INTERVAL: Span = Span::millis(100);

/// State of one client, which has at most one operation in progress.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Client {
    config: Arc<Config<ZoneSync>>,
    incarnation: Incarnation,
    /// Position in the configuration of the node that is asked.
    target: usize,
    seq: u64,
    pending: Option<PendingRequest>,
    /// Whether the next request goes to the same node even with `new_node_per_request`. So it is after other nodes did not
    /// respond: a patch needs a node that has the pair, and its result is known only if no other node was asked.
    keeps_target: bool,
    /// Operation of the last request, with its sequence number.
    last_request: HistoryVariable<Option<(u64, OpId)>>,
}

/// Request in progress.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct PendingRequest {
    op: OpId,
    request: Request,
    /// Start on the monotonic clock.
    since: Time,
    /// Whether the request was sent to another node after a timeout. Each of them may have executed it.
    was_resent: bool,
    /// Number of nodes that declined or did not answer.
    passed_on: usize,
}

impl Process for Client {
    type Protocol = ZoneSync;

    fn boot(
        config: &Arc<Config<ZoneSync>>,
        me: NodeId,
        incarnation: Incarnation,
        _: Now,
        _: &[Result<SavedChange, Damage>],
        _: &mut Outbox<ZoneSync>,
    ) -> Client {
        Client {
            config: Arc::clone(config),
            incarnation,
            target: me.number() as usize % config.servers.len(),
            seq: 0,
            pending: None,
            keeps_target: false,
            last_request: HistoryVariable(None),
        }
    }

    fn step(&mut self, now: Now, input: Input<ZoneSync>, out: &mut Outbox<ZoneSync>) {
        match input {
            Input::Requested(op, request) => {
                assert!(self.pending.is_none(), "one operation at a time");
                self.pending = Some(PendingRequest {
                    op,
                    request,
                    since: now.mono,
                    was_resent: false,
                    passed_on: 0,
                });
                let options = &self.config.options;
                out.arm(Timer::OperationTimeout, options.operation_timeout);
                if options.new_node_per_request && !self.keeps_target {
                    self.next_target();
                }
                self.send_new(out);
            }
            Input::Delivered(
                _,
                Message::Response {
                    incarnation,
                    seq,
                    response,
                },
            ) => {
                if (incarnation, seq) == (self.incarnation, self.seq) {
                    self.on_response(*response, now, out);
                }
            }
            Input::Fired(Timer::RequestTimeout) => {
                self.next_target();
                if let Some(pending) = &mut self.pending {
                    pending.was_resent = true;
                    pending.passed_on += 1;
                }
                self.send(out);
            }
            Input::Fired(Timer::RepeatFind) => self.send_new(out),
            Input::Fired(Timer::OperationTimeout) => self.on_operation_timeout(out),
            Input::Quit => out.stop("was asked to quit"),
            // A client has no disk, streams or name service.
            Input::Flushed(_) | Input::Failed(_) | Input::Resolved(_) => {}
            Input::Opened { .. } | Input::Arrived(..) | Input::Credit(..) | Input::Closed(..) => {}
            // Messages and timers of nodes.
            Input::Delivered(..) | Input::Fired(_) => {}
        }
    }
}

impl Client {
    /// Request of the operation in progress.
    pub(super) fn pending_request(&self) -> Option<&Request> {
        self.pending.as_ref().map(|pending| &pending.request)
    }

    fn next_target(&mut self) {
        self.target = (self.target + 1) % self.config.servers.len();
    }

    /// Sends the request under a new sequence number, so that earlier responses are ignored.
    fn send_new(&mut self, out: &mut Outbox<ZoneSync>) {
        self.seq += 1;
        self.send(out);
    }

    fn send(&mut self, out: &mut Outbox<ZoneSync>) {
        let Some(PendingRequest {
            op,
            request,
            passed_on,
            ..
        }) = &mut self.pending
        else {
            return;
        };
        if let Some((seq, other)) = self.last_request.0.replace((self.seq, *op)) {
            assert!(
                seq < self.seq || other == *op,
                "{op} has the sequence number {seq} of {other}"
            );
        }
        let mut request = *request;
        if let Request::Visit(session, value, ttl) = request
            && *passed_on >= self.config.servers.len()
        {
            request = Request::VisitAnyway(session, value, ttl);
        }
        out.arm(Timer::RequestTimeout, self.config.options.request_timeout);
        let message = Message::Request {
            incarnation: self.incarnation,
            seq: self.seq,
            request: Box::new(request),
        };
        out.send(self.config.servers[self.target], message);
    }

    /// Passes the request on if the present target declined it, and not one that was asked before.
    fn on_declined(&mut self, node: NodeId, out: &mut Outbox<ZoneSync>) {
        if let Some(pending) = &mut self.pending
            && self.config.servers[self.target] == node
        {
            pending.passed_on += 1;
            self.next_target();
            self.send(out);
        }
    }

    /// Completes the operation, or repeats a [`Request::Find`] until the node has a record or the leeway is over.
    fn on_response(&mut self, response: Response, now: Now, out: &mut Outbox<ZoneSync>) {
        let Some(PendingRequest {
            op,
            request,
            since,
            was_resent,
            ..
        }) = self.pending
        else {
            return;
        };
        if let Response::Declined(node) = response {
            return self.on_declined(node, out);
        }
        let options = &self.config.options;
        let has_no_record = matches!(response, Response::Found(_, None, None));
        let is_find = matches!(request, Request::Find(_));
        if has_no_record && is_find && now.mono.since(since) < options.leeway {
            out.disarm(Timer::RequestTimeout);
            out.arm(Timer::RepeatFind, FIND_INTERVAL);
            return;
        }
        // A node that did not respond may execute the request later, with a newer stamp: a patch of a pair that this node
        // lacks, or the use of a session that only that node knows. If the late write is a delete or expires soon, it
        // removes what was written since.
        let expires_soon = |ttl| ttl < options.keyval.ttl;
        let is_unsafe_to_resend = match request {
            Request::Put(_, _, ttl) => expires_soon(ttl),
            Request::Patch(_, _, ttl) => {
                expires_soon(ttl) || matches!(response, Response::Found(..))
            }
            Request::Delete(_) | Request::Visit(..) | Request::VisitAnyway(..) => true,
            Request::Get(_) | Request::Find(_) | Request::Call(_) => false,
        };
        let outcome = if is_unsafe_to_resend && was_resent {
            Outcome::Unknown
        } else {
            Outcome::Ok(response)
        };
        self.pending = None;
        self.keeps_target = was_resent;
        out.disarm(Timer::RequestTimeout);
        out.disarm(Timer::OperationTimeout);
        out.respond(op, outcome);
    }

    /// Gives the operation up. A read has failed; a write may have been executed by any node that was asked.
    fn on_operation_timeout(&mut self, out: &mut Outbox<ZoneSync>) {
        let Some(PendingRequest { op, request, .. }) = self.pending.take() else {
            return;
        };
        let options = &self.config.options;
        if precedes_first_retry(options.operation_timeout, options.request_timeout) {
            self.next_target();
            self.keeps_target = true;
        }
        out.note(Event::ClientTimeout(request));
        out.disarm(Timer::RequestTimeout);
        out.disarm(Timer::RepeatFind);
        let outcome = if request.is_read() {
            Outcome::Failed
        } else {
            Outcome::Unknown
        };
        out.respond(op, outcome);
    }
}
