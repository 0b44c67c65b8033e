//! Client with one operation at a time, which it sends to one server after another until it gets the response.

use std::sync::Arc;

use netsplit::kv::Request;
use netsplit::{Config, Damage, Incarnation, Input, NodeId, Now, OpId, Outbox, Outcome, Process};

use crate::message::Message;
use crate::protocol::{OmniPaxos, Timer};
use crate::storage::Record;

/// A client.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Client {
    config: Arc<Config<OmniPaxos>>,
    /// Index of the server that it asks.
    server: usize,
    pending: Option<(OpId, Request)>,
}

impl Process for Client {
    type Protocol = OmniPaxos;

    fn boot(
        config: &Arc<Config<OmniPaxos>>,
        me: NodeId,
        _: Incarnation,
        _: Now,
        _: &[Result<Record, Damage>],
        _: &mut Outbox<OmniPaxos>,
    ) -> Client {
        Client {
            config: Arc::clone(config),
            server: me.number() as usize % config.servers.len(),
            pending: None,
        }
    }

    fn step(&mut self, _: Now, input: Input<OmniPaxos>, out: &mut Outbox<OmniPaxos>) {
        match input {
            Input::Requested(op, request) => {
                self.pending = Some((op, request));
                self.send(out);
            }
            Input::Fired(Timer::Retry) => {
                self.server = (self.server + 1) % self.config.servers.len();
                self.send(out);
            }
            Input::Delivered(_, Message::Response(op, response)) => {
                let is_pending = |pending: &mut (OpId, Request)| pending.0 == op;
                if self.pending.take_if(is_pending).is_some() {
                    out.disarm(Timer::Retry);
                    out.respond(op, Outcome::Ok(response));
                }
            }
            Input::Quit => out.stop("was asked to quit"),
            _ => {}
        }
    }
}

impl Client {
    fn send(&self, out: &mut Outbox<OmniPaxos>) {
        if let Some((op, request)) = self.pending {
            out.arm(Timer::Retry, self.config.options.retry);
            out.send(
                self.config.servers[self.server],
                Message::Request(op, request),
            );
        }
    }
}
