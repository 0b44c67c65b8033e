//! A client: sends a request to one server after another, with the same sequence number, until a response or a timeout.

use std::sync::Arc;

use netsplit::process::{Config, Damage, Input, Outcome, Process};
use netsplit::{Incarnation, NodeId, Now, OpId, Outbox};
use netsplit_common::history_variable::HistoryVariable;
use netsplit_common::membership::ServerSet;
use netsplit_common::operation_deadline::{OperationDeadline, precedes_first_retry};

use super::CasPaxos;
use super::events::Event;
use super::message::{Message, Timer};
use super::request::{Request, Response};
use super::storage::Record;

/// A client. It performs one operation at a time.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Client {
    config: Arc<Config<CasPaxos>>,
    life: Incarnation,
    /// Index of the server that receives the next request.
    target: usize,
    pub(super) seq: u64,
    pending: Option<(OpId, Request)>,
    /// Sequence number of the last request that had a response.
    last_answered: HistoryVariable<u64>,
    /// Server that sent that response.
    pub(super) answered_by: HistoryVariable<Option<NodeId>>,
    /// Last change of the acceptors that it knows to be done: sequence number and acceptors.
    pub(super) last_change: HistoryVariable<Option<(u64, ServerSet)>>,
    pub(super) deadline: OperationDeadline,
}

impl Process for Client {
    type Protocol = CasPaxos;

    fn boot(
        config: &Arc<Config<CasPaxos>>,
        me: NodeId,
        life: Incarnation,
        _: Now,
        _: &[Result<Record, Damage>],
        _: &mut Outbox<CasPaxos>,
    ) -> Client {
        // Clients start with different servers, to spread the load.
        let target = me.number() as usize % config.servers.len();
        Client {
            config: Arc::clone(config),
            life,
            target,
            seq: 0,
            pending: None,
            last_answered: HistoryVariable(0),
            answered_by: HistoryVariable(None),
            last_change: HistoryVariable(None),
            deadline: OperationDeadline::default(),
        }
    }

    fn step(&mut self, now: Now, input: Input<CasPaxos>, out: &mut Outbox<CasPaxos>) {
        match input {
            Input::Requested(op, request) => {
                let timeout = self.config.options.operation_timeout;
                self.deadline.begin(now.mono + timeout);
                self.on_requested(op, request, out);
            }
            Input::Delivered(
                from,
                Message::Response {
                    life,
                    seq,
                    response,
                },
            ) => {
                self.on_response(from, (life, seq), Response::Store(response), out);
            }
            Input::Delivered(from, Message::AdminResponse { life, seq, error }) => {
                let response = error.map_or(Response::Done, Response::Refused);
                self.on_response(from, (life, seq), response, out);
            }
            Input::Fired(Timer::Retry) => {
                // The server may be busy or down.
                self.target = (self.target + 1) % self.config.servers.len();
                self.deadline.retry(now.mono);
                self.send_request(out);
            }
            Input::Fired(Timer::OperationTimeout) => self.on_operation_timeout(out),
            Input::Quit => out.stop("was asked to quit"),
            // Not used: the disk.
            Input::Flushed(_) | Input::Failed(_) => {}
            // Inputs of servers.
            Input::Delivered(..) | Input::Fired(_) => {}
            // Not used: streams, the name service.
            Input::Opened { .. } | Input::Arrived(..) | Input::Credit(..) | Input::Closed(..) => {}
            Input::Resolved(_) => {}
        }
    }
}

impl Client {
    /// The last request that had a response: incarnation and sequence number.
    pub(super) fn last_answered(&self) -> (Incarnation, u64) {
        (self.life, self.last_answered.0)
    }

    fn on_requested(&mut self, op: OpId, request: Request, out: &mut Outbox<CasPaxos>) {
        assert!(
            self.pending.is_none(),
            "a client performs one operation at a time"
        );
        self.seq += 1;
        self.pending = Some((op, request));
        out.arm(
            Timer::OperationTimeout,
            self.config.options.operation_timeout,
        );
        self.send_request(out);
    }

    fn send_request(&self, out: &mut Outbox<CasPaxos>) {
        let Some((_, request)) = self.pending else {
            return;
        };
        let (life, seq) = (self.life, self.seq);
        out.arm(Timer::Retry, self.config.options.retry);
        let message = match request {
            Request::Store(request) => Message::Request { life, seq, request },
            Request::ChangeAcceptors(acceptors) => Message::AdminRequest {
                life,
                seq,
                acceptors,
            },
        };
        out.send(self.config.servers[self.target], message);
    }

    fn on_response(
        &mut self,
        from: NodeId,
        (life, seq): (Incarnation, u64),
        response: Response,
        out: &mut Outbox<CasPaxos>,
    ) {
        if (life, seq) == (self.life, self.seq)
            && let Some((op, request)) = self.pending.take()
        {
            self.last_answered.0 = seq;
            self.answered_by.0 = Some(from);
            if let (Request::ChangeAcceptors(acceptors), Response::Done) = (request, response) {
                self.last_change.0 = Some((seq, acceptors));
            }
            out.disarm(Timer::Retry);
            out.disarm(Timer::OperationTimeout);
            out.respond(op, Outcome::Ok(response));
        }
    }

    /// Gives the operation up. A write may still take effect, so its outcome is unknown.
    fn on_operation_timeout(&mut self, out: &mut Outbox<CasPaxos>) {
        let Some((op, request)) = self.pending.take() else {
            return;
        };
        let options = &self.config.options;
        if precedes_first_retry(options.operation_timeout, options.retry) {
            self.target = (self.target + 1) % self.config.servers.len();
        }
        out.note(Event::ClientTimeout(request));
        out.disarm(Timer::Retry);
        let outcome = if request.is_read() {
            Outcome::Failed
        } else {
            Outcome::Unknown
        };
        out.respond(op, outcome);
    }
}
