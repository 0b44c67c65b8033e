//! What a client is told, and what it can do.

use std::collections::BTreeMap;
use std::fmt::Display;

use netsplit::{NodeId, Now, OpId, Span};
use netsplit_histories::Op;
use netsplit_supervisor::{Arrival, Departure};
use netsplit_testbed::world::Abandonment;
use netsplit_workloads::calls::{Answer, Call};

use crate::templates::Node;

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

/// What a client has done in one call.
#[derive(Default)]
pub(crate) struct Effects {
    pub(crate) departures: Vec<Departure>,
    /// For its program.
    pub(crate) stdin: String,
    pub(crate) wake_in: Option<Span>,
    /// The beginning of the last request.
    pub(crate) sent: Option<String>,
    /// The server to which it has sent that request, if the client knows it.
    pub(crate) receiver: Option<NodeId>,
    pub(crate) answer: Option<(Answer, String)>,
    /// Whether the operation has ended without a response.
    pub(crate) is_unanswered: bool,
    /// Whether the server has refused a login, as while it starts.
    pub(crate) is_turned_away: bool,
}

/// The surroundings of a client during one call.
pub struct Io<'a> {
    pub(crate) now: Now,
    pub(crate) me: NodeId,
    /// The server that the open operation is for, or the last one was.
    pub(crate) server: NodeId,
    /// The same, if the operation is for that server and no other.
    pub(crate) named_server: Option<NodeId>,
    /// All servers and clients, and the servers that clients ask.
    pub(crate) nodes: &'a BTreeMap<NodeId, Node>,
    pub(crate) asked: &'a [NodeId],
    pub(crate) open: Option<(OpId, &'a Call)>,
    /// How a driver gives up the open operation, if a fault wants that.
    pub(crate) abandonment: Option<Abandonment>,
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

    /// Says that the open operation has certainly failed, if it has just ended with an unknown outcome.
    pub(super) fn rule_out_effect(&mut self) {
        if let Some((answer @ Answer::Unknown, _)) = &mut self.effects.answer {
            *answer = Answer::Failed;
        }
    }
}
