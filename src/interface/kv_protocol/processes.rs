//! The server and the client of a [`KvMode`].

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{Caller, Context, Event, KvMessage, KvMode, KvProtocol, Payload};
use crate::kv::Response;
use crate::{Config, Damage, Incarnation, Input, NodeId, Now, OpId, Outbox, Outcome, Process};

/// The server of a [`KvMode`]: it turns inputs into [events](Event).
#[derive(Clone, Hash, Debug)]
pub struct KvServer<P: KvProtocol> {
    pub(super) state: P,
    config: Arc<Config<KvMode<P>>>,
    me: NodeId,
    incarnation: Incarnation,
    seed: u64,
    /// Newest operation of each client that this incarnation has seen.
    newest: BTreeMap<NodeId, OpId>,
}

impl<P: KvProtocol> KvServer<P> {
    fn handle(&mut self, now: Now, event: Event<P::Message>, out: &mut Outbox<KvMode<P>>) {
        let mut context = Context {
            me: self.me,
            servers: &self.config.servers,
            now,
            seed: self.seed,
            out,
        };
        self.state.step(event, &mut context);
    }
}

impl<P: KvProtocol> Process for KvServer<P> {
    type Protocol = KvMode<P>;

    fn boot(
        config: &Arc<Config<KvMode<P>>>,
        me: NodeId,
        incarnation: Incarnation,
        now: Now,
        disk: &[Result<Payload<P>, Damage>],
        out: &mut Outbox<KvMode<P>>,
    ) -> KvServer<P> {
        let mut server = KvServer {
            state: P::default(),
            config: Arc::clone(config),
            me,
            incarnation,
            seed: *out.boot_seed(),
            newest: BTreeMap::new(),
        };
        if disk.contains(&Err(Damage::Rotten)) {
            out.stop("a record on its disk is corrupt");
            return server;
        }
        out.arm((), P::TICK);
        // A torn record is the last one, and was never flushed.
        let records = disk.iter().flatten().map(|record| record.0.clone());
        server.handle(now, Event::Start(records.collect()), out);
        server
    }

    fn step(&mut self, now: Now, input: Input<KvMode<P>>, out: &mut Outbox<KvMode<P>>) {
        match input {
            Input::Delivered(client, KvMessage::Request(op, incarnation, request)) => {
                if incarnation != self.incarnation {
                    out.send(client, KvMessage::Reset(op, self.incarnation));
                } else if self.newest.get(&client).is_none_or(|newest| *newest < op) {
                    self.newest.insert(client, op);
                    self.handle(now, Event::Request(Caller { op, client }, request), out);
                }
            }
            Input::Delivered(from, KvMessage::Peer(Payload(message))) => {
                self.handle(now, Event::Message(from, message), out);
            }
            Input::Fired(()) => {
                out.arm((), P::TICK);
                self.handle(now, Event::Tick, out);
            }
            Input::Failed(_) => out.stop("the disk failed"),
            Input::Quit => out.stop("was asked to stop"),
            _ => {}
        }
    }
}

/// The client of a [`KvMode`]: it sends each request once, and stays with a server as long as that responds.
#[derive(Clone, Hash, Debug)]
pub struct KvClient<P: KvProtocol> {
    config: Arc<Config<KvMode<P>>>,
    /// Index of its server, before the remainder is taken.
    turn: usize,
    /// Incarnations of the servers that have sent a reset.
    incarnations: BTreeMap<NodeId, Incarnation>,
    pending: Option<OpId>,
}

impl<P: KvProtocol> KvClient<P> {
    /// Ends the operation if it is the pending one, and returns whether it is.
    fn end(&mut self, op: OpId, outcome: Outcome<Response>, out: &mut Outbox<KvMode<P>>) -> bool {
        let is_pending = self.pending.take_if(|pending| *pending == op).is_some();
        if is_pending {
            out.disarm(());
            out.respond(op, outcome);
        }
        is_pending
    }
}

impl<P: KvProtocol> Process for KvClient<P> {
    type Protocol = KvMode<P>;

    fn boot(
        config: &Arc<Config<KvMode<P>>>,
        me: NodeId,
        _: Incarnation,
        _: Now,
        _: &[Result<Payload<P>, Damage>],
        _: &mut Outbox<KvMode<P>>,
    ) -> KvClient<P> {
        KvClient {
            config: Arc::clone(config),
            turn: me.number().saturating_sub(1) as usize,
            incarnations: BTreeMap::new(),
            pending: None,
        }
    }

    fn step(&mut self, _: Now, input: Input<KvMode<P>>, out: &mut Outbox<KvMode<P>>) {
        match input {
            Input::Requested(op, request) => {
                let server = self.config.servers[self.turn % self.config.servers.len()];
                let incarnation = self.incarnations.get(&server).copied();
                let incarnation = incarnation.unwrap_or(Incarnation(0));
                self.pending = Some(op);
                out.arm((), P::TIMEOUT);
                out.send(server, KvMessage::Request(op, incarnation, request));
            }
            Input::Delivered(_, KvMessage::Response(op, response)) => {
                self.end(op, Outcome::Ok(response), out);
            }
            Input::Delivered(_, KvMessage::Refusal(op)) => {
                self.turn += usize::from(self.end(op, Outcome::Failed, out));
            }
            Input::Delivered(server, KvMessage::Reset(op, incarnation)) => {
                let known = self.incarnations.entry(server).or_insert(incarnation);
                known.0 = known.0.max(incarnation.0);
                // A duplicate of the request can have reached the earlier incarnation.
                self.end(op, Outcome::Unknown, out);
            }
            Input::Fired(()) => {
                if let Some(op) = self.pending.take() {
                    self.turn += 1;
                    out.respond(op, Outcome::Unknown);
                }
            }
            Input::Quit => out.stop("was asked to stop"),
            _ => {}
        }
    }
}
