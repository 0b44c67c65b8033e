//! What a client is told, and what it can do.

use std::collections::BTreeMap;
use std::fmt::{self, Display};

use netsplit::{NodeId, Now, OpId, OpKind, Span, kv};
use netsplit_histories::{Datum, Op};
use netsplit_supervisor::{Arrival, Departure};
use netsplit_workloads::{Operation, Workload};

use crate::templates::Node;

/// The letter with which a request can fill a value up to its size.
pub(crate) const PADDING: char = 'x';

/// What a client is told.
#[derive(Debug)]
pub enum Input {
    /// Something has come for one of its sockets. [`Tcp::receive`](super::Tcp::receive) takes it.
    Arrival(Arrival),
    /// Its program has written this to stdout.
    Output(Vec<u8>),
    /// Its program has ended, as the text says.
    Exited(String),
    /// The time that it has asked for has come.
    Wake,
    /// The open operation has taken too long, as the text says, and its program has been killed. Unless the client ends the operation
    /// now, its outcome is unknown.
    Timeout(String),
}

/// How an operation has ended.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Answer {
    /// It is done, and has returned this: `Nil` for a write or an absent key. A number may come as its digits.
    Done(Datum),
    /// The server has served a write without saying that it is done. It may take effect at any later time, or never.
    Accepted,
    /// A `cas` has not written. The server may have said what the key holds.
    Mismatch(Option<Datum>),
    /// It was certainly not done, and never will be.
    Failed,
    /// It may have been done.
    Unknown,
    /// The response is not in the protocol.
    Invalid,
    /// The protocol has no such operation. A scenario that asks for it is refused.
    Unsupported,
    /// The scenario is at fault, and the run ends. The key is that of a template or an expression of the request.
    Mistake(Option<&'static str>),
}

/// An operation of a workload, as a scenario has asked for it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Call {
    /// The name of the operation in the scenario.
    pub(crate) name: &'static str,
    pub(crate) workload: &'static Workload,
    pub(crate) op: Op,
    /// The size of the value that it writes, and of the one that a `cas` expects.
    pub(crate) bytes: u32,
    pub(crate) old_bytes: u32,
}

impl Call {
    /// An operation whose values have no size.
    pub(crate) fn new(name: &'static str, workload: &'static Workload, op: Op) -> Call {
        Call {
            name,
            workload,
            op,
            bytes: 0,
            old_bytes: 0,
        }
    }

    pub(crate) fn operation(&self) -> Option<&'static Operation> {
        self.workload.operation(self.op.f)
    }

    /// Whether it changes nothing.
    pub(crate) fn is_read(&self) -> bool {
        self.operation().is_some_and(|it| it.kind == OpKind::Read)
    }

    pub(crate) fn is_cas(&self) -> bool {
        self.op.f == "cas"
    }

    /// Whether a success has a value.
    pub(crate) fn returns_value(&self) -> bool {
        !self.is_cas() && self.operation().is_some_and(|it| it.kind != OpKind::Write)
    }

    /// The value that a `cas` expects, and the one that the operation writes.
    pub(crate) fn values(&self) -> (Option<&Datum>, &Datum) {
        match self.op.value.elements() {
            [old, new] if self.is_cas() => (Some(old), new),
            _ => (None, &self.op.value),
        }
    }

    /// The operation as one of a key-value store.
    pub(crate) fn stored(&self) -> Option<kv::Request> {
        let (key, (old, new)) = (kv::Key(self.op.key? as u32), self.values());
        let old = old.and_then(|old| sized(old, self.old_bytes));
        Some(match self.op.f {
            "get" => kv::Request::Get(key),
            "put" => kv::Request::Put(key, sized(new, self.bytes)?),
            "delete" => kv::Request::Delete(key),
            "cas" => kv::Request::Cas(key, old, sized(new, self.bytes)?),
            _ => return None,
        })
    }
}

impl Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.stored() {
            Some(request) => request.fmt(f),
            None => Op {
                f: self.name,
                ..self.op.clone()
            }
            .fmt(f),
        }
    }
}

/// A number as a value of a key-value store.
pub(crate) fn sized(number: &Datum, bytes: u32) -> Option<kv::Value> {
    let name = number.int()?.cast_unsigned();
    Some(kv::Value { name, bytes })
}

/// What a client has done in one call.
#[derive(Default)]
pub(crate) struct Effects {
    pub(crate) departures: Vec<Departure>,
    /// For its program.
    pub(crate) stdin: String,
    pub(crate) wake_in: Option<Span>,
    /// The beginning of the last request.
    pub(crate) sent: Option<String>,
    pub(crate) events: Vec<Op>,
    pub(crate) answer: Option<(Answer, String)>,
    /// Whether the operation has ended without a response.
    pub(crate) is_unanswered: bool,
    /// The size of the value that the answer has, if the client knows it.
    pub(crate) found_bytes: Option<u32>,
}

/// The surroundings of a client during one call.
pub struct Io<'a> {
    pub(crate) now: Now,
    pub(crate) me: NodeId,
    /// The server that the open operation is for, or the last one was.
    pub(crate) server: NodeId,
    /// All servers and clients, and the servers that clients ask.
    pub(crate) nodes: &'a BTreeMap<NodeId, Node>,
    pub(crate) asked: &'a [NodeId],
    pub(crate) open: Option<(OpId, &'a Call)>,
    pub(crate) effects: Effects,
}

impl<'a> Io<'a> {
    /// The open operation.
    pub fn op(&self) -> Option<&'a Op> {
        self.call().map(|call| &call.op)
    }

    pub(super) fn call(&self) -> Option<&'a Call> {
        self.open.map(|(_, call)| call)
    }

    /// Ends the open operation. The text says what has happened, for traces and reports: "n1 answered `ERROR`".
    pub fn end(&mut self, answer: Answer, text: impl Display) {
        self.effects.answer = Some((answer, text.to_string()));
        self.effects.is_unanswered = false;
    }

    /// Ends the open operation without a response. It has certainly failed if no server got it.
    pub fn give_up(&mut self, has_sent: bool, why: impl Display) {
        self.end(
            if has_sent {
                Answer::Unknown
            } else {
                Answer::Failed
            },
            why,
        );
        self.effects.is_unanswered = true;
    }

    /// Reports an event that a server has pushed, such as a change of a watched key. The workload gets it as the part `events` of the
    /// next operation of this client that returns a value.
    pub fn report(&mut self, event: Op) {
        self.effects.events.push(event);
    }
}

#[cfg(test)]
impl Call {
    /// An operation of a workload on the key 0, without a value.
    pub(crate) fn sample(workload: &str, name: &'static str) -> Call {
        let (key, value) = (Some(0), Datum::Nil);
        let workload = netsplit_workloads::find(workload).unwrap();
        Call::new(
            name,
            workload,
            Op {
                f: name,
                key,
                value,
            },
        )
    }
}
