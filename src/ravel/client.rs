//! A client: sends a request to one admin after another, until the cluster that serves the key responds, or a timeout.

use std::sync::Arc;

use netsplit::process::{Config, Damage, Input, Outcome, Process};
use netsplit::{Incarnation, NodeId, Now, OpId, Outbox};
use netsplit_common::history_variable::HistoryVariable;
use netsplit_common::operation_deadline::{OperationDeadline, precedes_first_retry};

use super::Ravel;
use super::events::Event;
use super::message::{Message, Timer};
use super::request::{OperatorRequest, Request, Response};
use super::roles::admins;
use super::storage::Record;

/// A client. Each incarnation is a session that performs one operation at a time.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Client {
    config: Arc<Config<Ravel>>,
    life: Incarnation,
    /// Number of retries so far. It selects the admin.
    retries: usize,
    /// Sequence number of the last request.
    seq: u64,
    pending: Option<PendingOp>,
    /// Last request to create or dissolve a cluster that was done.
    pub(super) last_done: HistoryVariable<Option<(Incarnation, u64)>>,
    pub(super) deadline: OperationDeadline,
}

/// Operation in progress.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct PendingOp {
    op: OpId,
    request: Request,
    /// First sequence number of the operation. Without sessions each retry has another one.
    first: u64,
}

impl Process for Client {
    type Protocol = Ravel;

    fn boot(
        config: &Arc<Config<Ravel>>,
        me: NodeId,
        life: Incarnation,
        _: Now,
        _: &[Result<Record, Damage>],
        _: &mut Outbox<Ravel>,
    ) -> Client {
        Client {
            config: Arc::clone(config),
            life,
            retries: me.number() as usize,
            seq: 0,
            pending: None,
            last_done: HistoryVariable(None),
            deadline: OperationDeadline::default(),
        }
    }

    fn step(&mut self, now: Now, input: Input<Ravel>, out: &mut Outbox<Ravel>) {
        match input {
            Input::Requested(op, request) => {
                let timeout = self.config.options.operation_timeout;
                self.deadline.begin(now.mono + timeout);
                self.on_requested(op, request, out);
            }
            Input::Delivered(_, message) => self.on_message(message, out),
            Input::Fired(Timer::Retry) => {
                self.retries += 1;
                self.deadline.retry(now.mono);
                self.send_request(out);
            }
            Input::Fired(Timer::OperationTimeout) => self.on_operation_timeout(out),
            // Not used: streams, the name service.
            Input::Opened { .. } | Input::Arrived(..) | Input::Credit(..) | Input::Closed(..) => {}
            Input::Resolved(_) => {}
            Input::Quit => out.stop("was asked to quit"),
            // Not used: the disk.
            Input::Flushed(_) | Input::Failed(_) => {}
            // Inputs of servers.
            Input::Fired(_) => {}
        }
    }
}

impl Client {
    fn on_requested(&mut self, op: OpId, request: Request, out: &mut Outbox<Ravel>) {
        assert!(
            self.pending.is_none(),
            "a client performs one operation at a time"
        );
        self.seq += 1;
        let first = self.seq;
        self.pending = Some(PendingOp { op, request, first });
        out.arm(
            Timer::OperationTimeout,
            self.config.options.operation_timeout,
        );
        self.send_request(out);
    }

    fn send_request(&mut self, out: &mut Outbox<Ravel>) {
        let Some(pending) = &self.pending else { return };
        let (life, seq) = (self.life, self.seq);
        let message = match pending.request {
            Request::Store(request) => Message::ClientRequest { life, seq, request },
            Request::Operator(request) => Message::OperatorRequest { life, seq, request },
        };
        let admins = admins(&self.config);
        out.arm(Timer::Retry, self.config.options.retry);
        out.send(admins[self.retries % admins.len()], message);
        if !self.config.options.sessions {
            // The next retry counts as a new request.
            self.seq += 1;
        }
    }

    fn on_message(&mut self, message: Message, out: &mut Outbox<Ravel>) {
        match message {
            Message::Raft(
                _,
                raft::Message::Response {
                    life,
                    seq,
                    response,
                },
            ) => self.on_response((life, seq), Response::Store(response), out),
            Message::OperatorResponse {
                life,
                seq,
                response,
            } => self.on_response((life, seq), response, out),
            Message::Wait { life, seq }
            | Message::Raft(
                _,
                raft::Message::Redirect { life, seq, .. }
                | raft::Message::NotServedHere { life, seq },
            ) if self.is_pending((life, seq)) => {
                out.arm(Timer::Retry, self.config.options.pause);
            }
            _ => {}
        }
    }

    /// Returns true if the request belongs to the operation in progress.
    fn is_pending(&self, (life, seq): (Incarnation, u64)) -> bool {
        let pending = self.pending.as_ref();
        life == self.life && pending.is_some_and(|op| (op.first..=self.seq).contains(&seq))
    }

    fn on_response(
        &mut self,
        request: (Incarnation, u64),
        response: Response,
        out: &mut Outbox<Ravel>,
    ) {
        if self.is_pending(request)
            && let Some(pending) = self.pending.take()
        {
            if let Request::Operator(
                OperatorRequest::Create
                | OperatorRequest::CreateOf(_)
                | OperatorRequest::Dissolve(_)
                | OperatorRequest::DissolveOf(_),
            ) = pending.request
                && response == Response::Done
            {
                self.last_done.0 = Some(request);
            }
            out.disarm(Timer::Retry);
            out.disarm(Timer::OperationTimeout);
            out.respond(pending.op, Outcome::Ok(response));
        }
    }

    /// Gives the operation up. A write may still take effect, so its outcome is unknown.
    fn on_operation_timeout(&mut self, out: &mut Outbox<Ravel>) {
        let Some(pending) = self.pending.take() else {
            return;
        };
        let options = &self.config.options;
        if precedes_first_retry(options.operation_timeout, options.retry) {
            self.retries += 1;
        }
        out.note(Event::RequestTimeout(pending.request));
        out.disarm(Timer::Retry);
        let is_read = matches!(pending.request, Request::Store(request) if request.is_read());
        let outcome = if is_read {
            Outcome::Failed
        } else {
            Outcome::Unknown
        };
        out.respond(pending.op, outcome);
    }
}
