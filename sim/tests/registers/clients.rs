//! The client of each kind of replication.

use std::collections::BTreeSet;
use std::sync::Arc;

use netsplit::kv::{Request, Response, Revision};
use netsplit::recovery::majority;
use netsplit::{
    Config, Damage, Incarnation, Input, NodeId, Now, OpId, Outbox, Outcome, Process,
    RetryingClient, RetryingProtocol, Span, SpanRange,
};

use super::{Message, Options, Registers, Replication, Version};

#[derive(Hash, Debug)]
pub(crate) enum Client {
    Quorum(QuorumClient),
    OneServer(RetryingClient<Registers>),
    Failing(FailingClient),
}

impl Process for Client {
    type Protocol = Registers;

    fn boot(
        config: &Arc<Config<Registers>>,
        me: NodeId,
        incarnation: Incarnation,
        now: Now,
        disk: &[Result<Version, Damage>],
        out: &mut Outbox<Registers>,
    ) -> Client {
        let failures = &config.options.failures;
        match config.options.replication {
            Replication::Quorum => Client::Quorum(QuorumClient {
                me,
                config: Arc::clone(config),
                pending: None,
            }),
            Replication::Gossip => {
                Client::OneServer(Process::boot(config, me, incarnation, now, disk, out))
            }
            Replication::None => {
                out.arm((), failures.last);
                Client::Failing(FailingClient {
                    fails: incarnation.0 == 0,
                    stops: failures.client_stops,
                })
            }
        }
    }

    fn step(&mut self, now: Now, input: Input<Registers>, out: &mut Outbox<Registers>) {
        match self {
            Client::Quorum(client) => client.step(input, out),
            Client::OneServer(client) => client.step(now, input, out),
            Client::Failing(client) => client.step(input, out),
        }
    }
}

/// An operation: it queries a quorum, and then stores `newest` at one.
#[derive(Hash, Debug)]
struct Pending {
    op: OpId,
    request: Request,
    newest: Version,
    is_storing: bool,
    responded: BTreeSet<NodeId>,
}

#[derive(Hash, Debug)]
pub(crate) struct QuorumClient {
    me: NodeId,
    config: Arc<Config<Registers>>,
    pending: Option<Pending>,
}

impl QuorumClient {
    fn send(&self, out: &mut Outbox<Registers>) {
        let Some(pending) = &self.pending else { return };
        let message = match pending.is_storing {
            true => Message::Store(Some(pending.op), pending.newest),
            false => Message::Query(pending.op, pending.newest.key),
        };
        for server in &self.config.servers {
            if !pending.responded.contains(server) {
                out.send(*server, message.clone());
            }
        }
        out.arm((), Span::millis(100));
    }

    fn on_message(&mut self, from: NodeId, message: &Message, out: &mut Outbox<Registers>) {
        let Some(pending) = &mut self.pending else {
            return;
        };
        match (message, pending.is_storing) {
            (Message::Found(op, version), false) if *op == pending.op => {
                pending.newest = pending.newest.max(*version);
            }
            (Message::Stored(op, _), true) if *op == pending.op => {}
            _ => return,
        }
        pending.responded.insert(from);
        if pending.responded.len() < majority(self.config.servers.len()) {
            return;
        }
        let is_read = pending.request.is_read();
        if pending.is_storing || is_read && self.config.options.skips_write_back {
            let response = match is_read {
                true => Response::Found(pending.newest.value, Revision(0)),
                false => Response::Written(Revision(0)),
            };
            out.respond(pending.op, Outcome::Ok(response));
            self.pending = None;
            return;
        }
        if let Request::Put(key, value) = pending.request {
            pending.newest = Version {
                key,
                counter: pending.newest.counter + 1,
                write: Some((self.me, pending.op)),
                value: Some(value),
            };
        }
        pending.is_storing = true;
        pending.responded.clear();
        self.send(out);
    }

    fn step(&mut self, input: Input<Registers>, out: &mut Outbox<Registers>) {
        match input {
            Input::Requested(op, request) => {
                self.pending = Some(Pending {
                    op,
                    request,
                    newest: Version::initial(request.key()),
                    is_storing: false,
                    responded: BTreeSet::new(),
                });
                self.send(out);
            }
            Input::Fired(()) => self.send(out),
            Input::Delivered(from, message) => self.on_message(from, &message, out),
            _ => {}
        }
    }
}

impl RetryingProtocol for Registers {
    const RETRY: () = ();

    fn retry_after(_: &Options) -> SpanRange {
        SpanRange::exactly(Span::millis(200))
    }

    fn request(op: OpId, request: Request) -> Message {
        let Request::Put(key, value) = request else {
            return Message::Query(op, request.key());
        };
        let version = Version {
            value: Some(value),
            ..Version::initial(key)
        };
        Message::Store(Some(op), version)
    }

    fn response(message: Message) -> Option<(OpId, Response)> {
        match message {
            Message::Found(op, found) => {
                Some((op, Response::Found(found.value, Revision(found.counter))))
            }
            Message::Stored(op, revision) => Some((op, Response::Written(revision))),
            Message::Query(..) | Message::Store(..) => None,
        }
    }
}

#[derive(Hash, Debug)]
pub(crate) struct FailingClient {
    fails: bool,
    stops: bool,
}

impl FailingClient {
    fn step(&mut self, input: Input<Registers>, out: &mut Outbox<Registers>) {
        match input {
            Input::Requested(..) if self.fails && self.stops => out.stop("an operation failed"),
            Input::Requested(op, _) if self.fails => out.respond(op, Outcome::Failed),
            Input::Requested(op, Request::Put(..)) => out.respond(op, Outcome::Failed),
            Input::Requested(op, _) => {
                out.respond(op, Outcome::Ok(Response::Found(None, Revision(0))));
            }
            _ => self.fails = false,
        }
    }
}
