//! The algorithm: `n1` is the primary, every other server a backup.
//!
//! ```text
//!  c1            n1 (primary)          n2             n3
//!  |--- request --->| write, flush     |              |
//!  |                |---- append ----->| write, flush |
//!  |                |---- append ------+------------->| write, flush
//!  |                |<--- append_ok ---|              |
//!  |                |<--- append_ok ---+--------------|
//!  |<-- response ---| on every disk: apply            |
//! ```
//!
//! *Guaranteed:* every key is a linearizable register, and acknowledged writes are on every disk. *Not guaranteed:* progress
//! while any server is down; there is no failover.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use netsplit::kv::{Key, Request, Response, Revision, Value};
use netsplit::{
    Config, Damage, Incarnation, Input, NodeId, Now, OpId, Outbox, Process, RetryingProtocol, Role,
    SpanRange,
};

use crate::mode::{Options, Register};

/// The primary. It never changes.
pub(crate) const PRIMARY: NodeId = NodeId::server(1);

/// Messages between nodes.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Message {
    /// Client to primary: an operation.
    Request(OpId, Request),
    /// Primary to client: its result.
    Response(OpId, Response),
    /// Primary to backup: the log entry at this index, from 1.
    Append(usize, Entry),
    /// Backup to primary: number of entries on its disk.
    AppendOk(usize),
}

/// An entry of the log, which is also the record on disk.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Entry {
    client: NodeId,
    op: OpId,
    pub(crate) request: Request,
}

/// Timers.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Timer {
    /// Send again: entries that a backup has not acknowledged, or a request.
    Resend,
}

/// The primary, or a backup.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Server {
    me: NodeId,
    config: Arc<Config<Register>>,
    /// Entries on disk.
    pub(crate) log: Vec<Entry>,
    /// Newest operation of each client in the log.
    newest: BTreeMap<NodeId, OpId>,
    /// Number of entries that each backup has acknowledged. Only the primary uses this and the following fields.
    acknowledged: BTreeMap<NodeId, usize>,
    /// Number of entries that are on every disk, and applied.
    pub(crate) committed: usize,
    registers: BTreeMap<Key, (Option<Value>, Revision)>,
    responses: BTreeMap<NodeId, (OpId, Response)>,
}

impl Process for Server {
    type Protocol = Register;

    fn boot(
        config: &Arc<Config<Register>>,
        me: NodeId,
        _: Incarnation,
        _: Now,
        disk: &[Result<Entry, Damage>],
        out: &mut Outbox<Register>,
    ) -> Server {
        let mut server = Server {
            me,
            config: Arc::clone(config),
            log: Vec::new(),
            newest: BTreeMap::new(),
            acknowledged: config.others(me).map(|backup| (backup, 0)).collect(),
            committed: 0,
            registers: BTreeMap::new(),
            responses: BTreeMap::new(),
        };
        // A torn record was never acknowledged: the log ends before it.
        let intact = disk.iter().map_while(|record| record.as_ref().ok());
        intact.for_each(|entry| server.append(entry.clone()));
        if me == PRIMARY {
            server.resend(out);
            server.commit(out);
        }
        server
    }

    fn step(&mut self, _: Now, input: Input<Register>, out: &mut Outbox<Register>) {
        match input {
            Input::Delivered(client, Message::Request(op, request)) => {
                self.on_request(client, op, request, out)
            }
            Input::Delivered(_, Message::Append(index, entry)) => self.on_append(index, entry, out),
            Input::Delivered(backup, Message::AppendOk(count)) => {
                self.on_append_ok(backup, count, out)
            }
            Input::Fired(Timer::Resend) => self.resend(out),
            Input::Failed(_) => out.stop("the disk failed"),
            // Nothing is under way that must not be lost.
            Input::Quit => out.stop("was asked to stop"),
            _ => {}
        }
    }

    fn role(&self) -> Option<Role> {
        let name = if self.me == PRIMARY {
            "primary"
        } else {
            "backup"
        };
        Some(Role { name, rank: 0 })
    }
}

impl Server {
    fn append(&mut self, entry: Entry) {
        self.newest.insert(entry.client, entry.op);
        self.log.push(entry);
    }

    fn on_request(
        &mut self,
        client: NodeId,
        op: OpId,
        request: Request,
        out: &mut Outbox<Register>,
    ) {
        if self.newest.get(&client).is_none_or(|newest| *newest < op) {
            let entry = Entry {
                client,
                op,
                request,
            };
            self.append(entry.clone());
            out.write(entry.clone());
            out.flush();
            for backup in self.config.others(self.me) {
                out.send(backup, Message::Append(self.log.len(), entry.clone()));
            }
            self.commit(out);
        } else if let Some((responded, response)) = self.responses.get(&client)
            && *responded == op
        {
            out.send(client, Message::Response(op, *response));
        }
    }

    fn on_append(&mut self, index: usize, entry: Entry, out: &mut Outbox<Register>) {
        if index == self.log.len() + 1 {
            self.append(entry.clone());
            out.write(entry);
            out.flush();
        }
        out.send(PRIMARY, Message::AppendOk(self.log.len()));
    }

    fn on_append_ok(&mut self, backup: NodeId, count: usize, out: &mut Outbox<Register>) {
        let Some(acknowledged) = self.acknowledged.get_mut(&backup) else {
            return;
        };
        if count > *acknowledged {
            *acknowledged = count;
            self.commit(out);
        }
    }

    /// Sends each backup the next entries that it lacks: it was down, or a message was lost.
    fn resend(&mut self, out: &mut Outbox<Register>) {
        out.arm(Timer::Resend, self.config.options.resend);
        for (backup, acknowledged) in &self.acknowledged {
            let missing = self.log.iter().enumerate().skip(*acknowledged);
            for (before, entry) in missing.take(self.config.options.batch) {
                out.send(*backup, Message::Append(before + 1, entry.clone()));
            }
        }
    }

    /// Applies entries that are on every disk, and responds to their clients.
    fn commit(&mut self, out: &mut Outbox<Register>) {
        let on_all = self.acknowledged.values().copied().min();
        let to = on_all.unwrap_or(self.log.len()).min(self.log.len());
        while self.committed < to {
            let Entry {
                client,
                op,
                request,
            } = self.log[self.committed].clone();
            self.committed += 1;
            let response = self.apply(Revision(self.committed as u64), request);
            self.responses.insert(client, (op, response));
            if self.newest[&client] == op {
                out.send(client, Message::Response(op, response));
            }
        }
    }

    fn apply(&mut self, revision: Revision, request: Request) -> Response {
        let (found, at) = self
            .registers
            .get(&request.key())
            .copied()
            .unwrap_or_default();
        let value = match request {
            Request::Put(_, value) => Some(value),
            Request::Delete(_) => None,
            Request::Cas(_, expected, value) if found == expected => Some(value),
            Request::Get(_) | Request::Cas(..) => return Response::Found(found, at),
        };
        self.registers.insert(request.key(), (value, revision));
        Response::Written(revision)
    }
}

/// Clients send each operation to the primary until it responds.
impl RetryingProtocol for Register {
    const RETRY: Timer = Timer::Resend;

    fn retry_after(options: &Options) -> SpanRange {
        options.resend
    }

    fn request(op: OpId, request: Request) -> Message {
        Message::Request(op, request)
    }

    fn response(message: Message) -> Option<(OpId, Response)> {
        match message {
            Message::Response(op, response) => Some((op, response)),
            _ => None,
        }
    }

    fn server(_: &Config<Register>, _: NodeId, _: usize) -> NodeId {
        PRIMARY
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Request(op, request) => write!(f, "request {op}: {request}"),
            Message::Response(op, response) => write!(f, "response {op}: {response}"),
            Message::Append(index, entry) => write!(f, "append {index}: {entry}"),
            Message::AppendOk(count) => write!(f, "append_ok {count}"),
        }
    }
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Entry {
            client,
            op,
            request,
        } = self;
        write!(f, "{client} {op} {request}")
    }
}
