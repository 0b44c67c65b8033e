//! A server or client as a process of the simulation: it runs the guest's `main` on a madsim node, and hands it operations.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use netsplit::{
    Config, Damage, Incarnation, Input, Kinds, Never, NodeId, Now, OpId, Outbox, Outcome, Process,
    Size,
};
use netsplit_async::Node;
use netsplit_async::operations::OperationQueue;
use netsplit_testbed::world::runtime::guest::{GuestNode, Mailbox};
use rustc_hash::FxHasher;

use crate::service::{Guest, Service};

/// Message from the tasks of a guest to its process.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Report<R> {
    /// An operation has ended.
    Ended(OpId, Outcome<R>),
    /// The `main` of this incarnation has returned.
    Returned(Incarnation),
}

impl<R> Kinds for Report<R> {
    const KINDS: &'static [&'static str] = &["report"];

    fn kind(&self) -> usize {
        0
    }
}

impl<R> Size for Report<R> {}

impl<R: fmt::Display> fmt::Display for Report<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Report::Ended(op, outcome) => write!(f, "{op} ends: {outcome}"),
            Report::Returned(_) => f.write_str("`main` has returned"),
        }
    }
}

/// Process of a server or client.
pub struct GuestProcess<S: Service> {
    /// Dropped with the process, which kills the guest.
    node: GuestNode,
    incarnation: Incarnation,
    /// Operations for the `main` of a client.
    operations: OperationQueue<S::Request>,
    /// Operation without an outcome. The outcome of an earlier incarnation's operation may still arrive.
    open: Option<OpId>,
    /// Hash of all inputs, and of madsim's random generator at their time. All that tasks, timers and messages do uses it, so the
    /// digest of a run depends on every step of the guests.
    trace: FxHasher,
}

impl<S: Service> Process for GuestProcess<S> {
    type Protocol = Guest<S>;

    fn boot(
        config: &Arc<Config<Guest<S>>>,
        me: NodeId,
        life: Incarnation,
        _: Now,
        _: &[Result<Never, Damage>],
        _: &mut Outbox<Guest<S>>,
    ) -> GuestProcess<S> {
        let node = Node {
            name: me.to_string(),
            servers: config.servers.iter().map(NodeId::to_string).collect(),
            restarts: life.0,
            options: config.options.clone(),
        };
        let operations = OperationQueue::default();
        let queue = operations.clone();
        let main = move |mailbox: Mailbox<Guest<S>>| async move {
            if me.is_client() {
                let process = mailbox.clone();
                let report = move |op, outcome| process.send(Report::Ended(op, outcome));
                S::client(node, queue.operations(report)).await;
            } else {
                S::server(node).await;
            }
            mailbox.send(Report::Returned(life));
        };
        GuestProcess {
            node: GuestNode::start(me, slot(config, me), main),
            incarnation: life,
            operations,
            open: None,
            trace: FxHasher::default(),
        }
    }

    fn step(&mut self, _: Now, input: Input<Guest<S>>, out: &mut Outbox<Guest<S>>) {
        input.hash(&mut self.trace);
        self.trace.write_u64(madsim::rand::random());
        match input {
            Input::Requested(op, request) => {
                self.open = Some(op);
                self.operations.push(op, request);
            }
            Input::Delivered(_, Report::Ended(op, outcome)) => {
                let awaited = self.open.take_if(|open| *open == op);
                if awaited.is_some() {
                    out.respond(op, outcome);
                }
            }
            Input::Delivered(_, Report::Returned(incarnation))
                if incarnation == self.incarnation =>
            {
                out.stop("its `main` has returned");
            }
            Input::Quit => {
                let is_running = self.node.interrupt();
                if !is_running {
                    out.stop("was asked to stop");
                }
            }
            // Timers, files and connections of a guest are madsim's.
            _ => {}
        }
    }
}

/// Place of a node among all servers and then all clients.
fn slot<S: Service>(config: &Config<Guest<S>>, me: NodeId) -> usize {
    let server = config.servers.iter().position(|id| *id == me);
    server.unwrap_or_else(|| config.servers.len() + me.number() as usize - 1)
}

impl<S: Service> Hash for GuestProcess<S> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.trace.finish());
    }
}

impl<S: Service> fmt::Debug for GuestProcess<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "guest with trace {:016x}", self.trace.finish())
    }
}
