//! Connections between servers. The crate needs links that deliver messages in order, and a call of `reconnected` for each new
//! connection, since messages of the last one may be lost.
//!
//! One stream connects each pair of servers, and the server with the lower number opens it. A connection that is silent for too long
//! is closed and opened again: after a partition, TCP would wait for its retransmission timeout, which doubles each time.

use std::collections::{BTreeMap, VecDeque};

use netsplit::{NodeId, Outbox, Size, Span, StreamId, Time};

use crate::message::{Message, PeerMessage};
use crate::protocol::OmniPaxos;

/// Connections of a server to all others.
#[derive(Debug)]
pub(crate) struct Links {
    me: NodeId,
    /// Time without a message after which a connection is closed.
    timeout: Span,
    links: BTreeMap<NodeId, Link>,
}

/// Connection to one server.
#[derive(Debug)]
struct Link {
    state: State,
    /// Last time that the server was heard, or that this one tried to connect.
    last_heard: Time,
}

#[derive(Debug)]
enum State {
    Down,
    Connecting(StreamId),
    Up(Connection),
}

/// An open stream, with the messages that wait for credit.
#[derive(Debug)]
struct Connection {
    stream: StreamId,
    credit: usize,
    /// Largest message in bytes: half of the stream's window, since a stream returns its credit in such portions.
    max_message: usize,
    waiting: VecDeque<PeerMessage>,
}

impl Connection {
    /// Pushes the waiting messages for which there is credit. A large message goes in several parts.
    fn push_waiting(&mut self, out: &mut Outbox<OmniPaxos>) {
        while let Some(message) = self.waiting.front_mut() {
            let bytes = message.size().min(self.max_message);
            if bytes > self.credit {
                return;
            }
            self.credit -= bytes;
            let part = match message.split_off(bytes) {
                Some(part) => part,
                None => match self.waiting.pop_front() {
                    Some(message) => Message::Peer(message),
                    None => return,
                },
            };
            out.push(self.stream, part);
        }
    }
}

impl Links {
    pub(crate) fn new(
        me: NodeId,
        others: impl Iterator<Item = NodeId>,
        timeout: Span,
        now: Time,
    ) -> Links {
        let link = |id| {
            let (state, last_heard) = (State::Down, now);
            (id, Link { state, last_heard })
        };
        let links = others.map(link).collect();
        Links { me, timeout, links }
    }

    /// Closes silent connections, and opens those that are down.
    pub(crate) fn maintain(&mut self, now: Time, out: &mut Outbox<OmniPaxos>) {
        for (id, link) in &mut self.links {
            let is_silent = now.since(link.last_heard) > self.timeout;
            if let Some(stream) = link.stream().filter(|_| is_silent) {
                out.close(stream);
                link.state = State::Down;
            }
            if matches!(link.state, State::Down) && self.me < *id {
                link.state = State::Connecting(out.open(*id));
                link.last_heard = now;
            }
        }
    }

    /// Takes a new connection into use. Returns the other server, unless this server has given the connection up.
    pub(crate) fn on_opened(
        &mut self,
        stream: StreamId,
        credit: u32,
        now: Time,
        out: &mut Outbox<OmniPaxos>,
    ) -> Option<NodeId> {
        let id = stream.other(self.me);
        let link = self.links.get_mut(&id)?;
        if stream.opener == self.me {
            link.stream().filter(|current| *current == stream)?;
        } else if let Some(last) = link.stream() {
            // Messages of the last connection must not arrive between those of the new one.
            out.close(last);
        }
        let credit = credit as usize;
        link.last_heard = now;
        link.state = State::Up(Connection {
            stream,
            credit,
            max_message: credit / 2,
            waiting: VecDeque::new(),
        });
        Some(id)
    }

    /// Notes a sign of life. Returns false if the stream is not in use any more.
    pub(crate) fn on_message(&mut self, stream: StreamId, now: Time) -> bool {
        let link = self.link(stream);
        link.map(|link| link.last_heard = now).is_some()
    }

    pub(crate) fn on_credit(&mut self, stream: StreamId, bytes: u32, out: &mut Outbox<OmniPaxos>) {
        if let Some(Link {
            state: State::Up(connection),
            ..
        }) = self.link(stream)
        {
            connection.credit += bytes as usize;
            connection.push_waiting(out);
        }
    }

    pub(crate) fn on_closed(&mut self, stream: StreamId) {
        if let Some(link) = self.link(stream) {
            link.state = State::Down;
        }
    }

    /// Sends a message. It is lost if there is no connection.
    pub(crate) fn send(&mut self, to: NodeId, message: PeerMessage, out: &mut Outbox<OmniPaxos>) {
        if let Some(Link {
            state: State::Up(connection),
            ..
        }) = self.links.get_mut(&to)
        {
            connection.waiting.push_back(message);
            connection.push_waiting(out);
        }
    }

    /// The link that uses this stream.
    fn link(&mut self, stream: StreamId) -> Option<&mut Link> {
        let link = self.links.get_mut(&stream.other(self.me))?;
        (link.stream() == Some(stream)).then_some(link)
    }
}

impl Link {
    fn stream(&self) -> Option<StreamId> {
        match &self.state {
            State::Down => None,
            State::Connecting(stream) => Some(*stream),
            State::Up(connection) => Some(connection.stream),
        }
    }
}
