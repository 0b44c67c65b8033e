//! The connections of a node's guests, on the world's streams.
//!
//! A stream has no ports. They pass beside it, in [`Run::dials`], and so does a refusal: a connection takes one round trip, as
//! with TCP. What exceeds the credit of a stream waits here, as in a send buffer.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::Hash;
use std::net::SocketAddr;

use netsplit::{CloseReason, Input, NodeId, Outbox, StreamId};
use netsplit_supervisor::{Arrival, ConnectionId, Departure, Header, Segment};
use netsplit_testbed::random::{Key, Purpose, Stream};

use super::message::{Message, Payload};
use crate::output::{trace_bytes, trace_note};
use crate::system::mode::System;
use crate::system::shared::{Dial, Run};

/// The bytes in a segment of TCP on Ethernet. A longer write is now and then cut at a multiple, so that it arrives in parts.
pub(super) const SEGMENT_BYTES: usize = 1448;

/// Who on a node has a connection.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) enum Owner {
    /// The server, or the program of a client.
    Main,
    /// A command that a client runs.
    Command,
    /// A client itself.
    Caller,
}

struct Link {
    owner: (Owner, ConnectionId),
    peer: NodeId,
    /// `None` until the stream is open.
    credit: Option<u32>,
    waiting: VecDeque<Segment>,
}

pub(super) struct Links {
    me: NodeId,
    links: BTreeMap<StreamId, Link>,
    streams: BTreeMap<(Owner, ConnectionId), StreamId>,
    draws: Stream,
    /// Counts the answers of the name service, from a random number.
    answers: u64,
    /// The nodes to which bytes were sent. A client clears it at each operation.
    pub(super) receivers: BTreeSet<NodeId>,
}

impl Links {
    pub(super) fn new(me: NodeId, draws: Stream) -> Links {
        Links {
            me,
            links: BTreeMap::new(),
            streams: BTreeMap::new(),
            draws,
            answers: { draws }.next_draw().also(1).bits() >> 1,
            receivers: BTreeSet::new(),
        }
    }

    fn add(
        &mut self,
        (stream, peer): (StreamId, NodeId),
        owner: (Owner, ConnectionId),
        credit: Option<u32>,
    ) {
        let waiting = VecDeque::new();
        self.links.insert(
            stream,
            Link {
                owner,
                peer,
                credit,
                waiting,
            },
        );
        self.streams.insert(owner, stream);
    }

    /// Forgets a stream, and returns who had it. The owner's number may be that of a newer connection by now.
    fn remove(&mut self, stream: StreamId) -> Option<(Owner, ConnectionId)> {
        let owner = self.links.remove(&stream)?.owner;
        (self.streams.get(&owner) == Some(&stream)).then(|| {
            self.streams.remove(&owner);
            owner
        })
    }

    /// Sends what a guest has sent in one step.
    pub(super) fn depart(
        &mut self,
        run: &mut Run,
        owner: Owner,
        all: Vec<Departure>,
        out: &mut Outbox<System>,
    ) {
        let mut touched = Vec::new();
        for departure in all {
            match departure {
                Departure::Connect(id, from, to) => self.connect(run, (owner, id), (from, to), out),
                Departure::Segment(id, segment) => {
                    segment.hash(&mut run.guests.digest);
                    let stream = self.queue((owner, id), segment);
                    touched.extend(stream.filter(|it| !touched.contains(it)));
                }
                Departure::Datagram(header, bytes) => {
                    bytes.hash(&mut run.guests.digest);
                    let from = self.source(run, header.from, header.to);
                    self.send_datagram(run, Header { from, ..header }, bytes, out);
                }
                Departure::Lookup => out.resolve(),
                _ => {}
            }
        }
        for stream in touched {
            self.push_waiting(run, stream, out);
        }
    }

    /// The address from which something is sent. A client that is no program names only its port.
    fn source(&self, run: &Run, from: SocketAddr, to: SocketAddr) -> SocketAddr {
        match from.ip().is_unspecified() {
            true => SocketAddr::new(run.source(self.me, to.ip()), from.port()),
            false => from,
        }
    }

    fn connect(
        &mut self,
        run: &mut Run,
        owner: (Owner, ConnectionId),
        (from, to): (SocketAddr, SocketAddr),
        out: &mut Outbox<System>,
    ) {
        let dial = Dial::new(self.source(run, from, to), to);
        let Some(node) = run.receiver(self.me, dial, false) else {
            return trace_note(format_args!(
                "connects to {to}, which no node in its networks has"
            ));
        };
        let stream = out.open(node);
        out.ports().push((stream, to.port()));
        run.dials.insert(stream, dial);
        self.add((stream, node), owner, None);
    }

    fn send_datagram(
        &mut self,
        run: &Run,
        header: Header,
        bytes: Vec<u8>,
        out: &mut Outbox<System>,
    ) {
        let (receivers, is_copy) = run.receivers(self.me, header);
        let payloads = std::iter::repeat_n(run.payload(bytes), receivers.len());
        for ((node, header), payload) in receivers.into_iter().zip(payloads) {
            self.receivers.insert(node);
            out.send(
                node,
                Message::Datagram {
                    header,
                    is_copy,
                    payload,
                },
            );
        }
    }

    fn queue(&mut self, owner: (Owner, ConnectionId), segment: Segment) -> Option<StreamId> {
        let stream = *self.streams.get(&owner)?;
        let Link { waiting, peer, .. } = self.links.get_mut(&stream)?;
        if let Segment::Data(bytes) = &segment {
            trace_bytes(true, *peer, bytes);
            self.receivers.insert(*peer);
        }
        match (waiting.back_mut(), segment) {
            (Some(Segment::Data(earlier)), Segment::Data(bytes)) => earlier.extend(bytes),
            // The peer may wait for it before it reads what is queued here.
            (_, window @ Segment::Window(_)) => waiting.push_front(window),
            (_, segment) => waiting.push_back(segment),
        }
        Some(stream)
    }

    /// Pushes what waits, as far as the credit goes.
    fn push_waiting(&mut self, run: &Run, stream: StreamId, out: &mut Outbox<System>) {
        let Some(link) = self.links.get_mut(&stream) else {
            return;
        };
        let is_reset = link.waiting.back() == Some(&Segment::Reset);
        let mut is_closed = is_reset;
        while let (Some(credit), Some(first)) = (&mut link.credit, link.waiting.front_mut()) {
            let message = match first {
                Segment::Data(_) if *credit == 0 => break,
                Segment::Data(bytes) => {
                    let mut length = bytes.len().min(*credit as usize);
                    if length > SEGMENT_BYTES && self.draws.next_draw().below(2) == 0 {
                        length = (length - 1) / SEGMENT_BYTES * SEGMENT_BYTES;
                    }
                    *credit -= length as u32;
                    let rest = bytes.split_off(length);
                    Some(Message::Data(run.payload(std::mem::replace(bytes, rest))))
                }
                Segment::Window(bytes) => Some(Message::Window(*bytes)),
                Segment::Probe => Some(Message::Probe),
                Segment::Finish => Some(Message::Finish),
                _ => None,
            };
            is_closed |= *first == Segment::Close;
            link.waiting
                .pop_front_if(|it| !matches!(it, Segment::Data(rest) if !rest.is_empty()));
            if let Some(message) = message {
                out.push(stream, message);
            }
        }
        if is_reset && link.credit.is_some() {
            out.push(stream, Message::Reset);
        }
        if is_closed {
            out.close(stream);
            self.remove(stream);
        }
    }

    /// The connections of a guest with bytes that have not reached their peer: those that wait here, and those that the world has as `pushed`.
    pub(super) fn undelivered(
        &self,
        owner: Owner,
        pushed: &[(StreamId, u32)],
    ) -> Vec<(ConnectionId, usize)> {
        let bytes = |stream: &StreamId, link: &Link| {
            let pushed = pushed.iter().find(|it| it.0 == *stream);
            let waiting = link.waiting.iter().map(|segment| match segment {
                Segment::Data(bytes) => bytes.len(),
                _ => 0,
            });
            waiting.sum::<usize>() + pushed.map_or(0, |it| it.1 as usize)
        };
        let own = self.links.iter().filter(|it| it.1.owner.0 == owner);
        own.map(|(stream, link)| (stream, link.owner, bytes(stream, link)))
            .filter(|(stream, owner, bytes)| *bytes > 0 && self.streams.get(owner) == Some(stream))
            .map(|(_, (_, id), bytes)| (id, bytes))
            .collect()
    }

    /// Stops the node. What still waits here is lost, so its peers must not take the end of their streams for that of the bytes.
    pub(super) fn stop(&mut self, reason: &'static str, out: &mut Outbox<System>) {
        for (stream, _) in self
            .links
            .iter()
            .filter(|it| it.1.credit.is_some() && !it.1.waiting.is_empty())
        {
            out.push(*stream, Message::Reset);
        }
        out.stop(reason);
    }

    /// Resets the connections of a guest that is gone, but for those that it has closed.
    pub(super) fn abandon(&mut self, run: &Run, owner: Owner, out: &mut Outbox<System>) {
        let own = self.streams.extract_if(.., |it, _| it.0 == owner);
        for (_, stream) in Vec::from_iter(own) {
            let link = self.links.get_mut(&stream);
            if let Some(link) = link.filter(|it| it.waiting.back() != Some(&Segment::Close)) {
                link.waiting.push_back(Segment::Reset);
                self.push_waiting(run, stream, out);
            }
        }
    }

    /// Takes an input of the network, and returns what a guest gets of it. `admit` offers a connection to the listeners of the node.
    pub(super) fn receive(
        &mut self,
        run: &mut Run,
        input: Input<System>,
        out: &mut Outbox<System>,
        mut admit: impl FnMut(SocketAddr, SocketAddr) -> Option<ConnectionId>,
    ) -> Option<(Owner, Arrival)> {
        match input {
            Input::Opened { stream, credit } if stream.opener != self.me => {
                let (ends, dial) = ((stream.opener, self.me), *run.dials.get(&stream)?);
                let attempts = run.attempts(ends, dial);
                let admitted = attempts.into_iter().find_map(|(from, to)| admit(from, to));
                run.dials.get_mut(&stream)?.is_refused = admitted.is_none();
                match admitted {
                    Some(id) => self.add((stream, stream.opener), (Owner::Main, id), Some(credit)),
                    None => {
                        run.note_refusal(ends, dial.to);
                        out.close(stream);
                    }
                }
                None
            }
            Input::Opened { stream, .. } if run.dials.get(&stream)?.is_refused => {
                out.close(stream);
                self.remove(stream)
                    .map(|(owner, id)| (owner, Arrival::Refused(id)))
            }
            Input::Opened { stream, credit } => {
                let link = self.links.get_mut(&stream)?;
                link.credit = Some(credit);
                Some((link.owner.0, Arrival::Connected(link.owner.1)))
            }
            Input::Credit(stream, bytes) => {
                *self.links.get_mut(&stream)?.credit.as_mut()? += bytes;
                self.push_waiting(run, stream, out);
                None
            }
            Input::Arrived(stream, message) => {
                let Link {
                    owner: owner @ (_, id),
                    peer,
                    ..
                } = *self.links.get(&stream)?;
                if let Message::Data(payload) = &message {
                    trace_bytes(false, peer, &payload.bytes);
                }
                let is_current = self.streams.get(&owner) == Some(&stream);
                is_current.then_some((owner.0, Arrival::Segment(id, segment(message)?)))
            }
            Input::Closed(stream, why) => {
                let was_open = self.links.get(&stream)?.credit.is_some();
                let (owner, id) = self.remove(stream)?;
                Some((
                    owner,
                    match why {
                        _ if !was_open => Arrival::Refused(id),
                        CloseReason::Finished => Arrival::Segment(id, Segment::Close),
                        _ => Arrival::Segment(id, Segment::Reset),
                    },
                ))
            }
            Input::Resolved(servers) => {
                self.answers += 1;
                let draw = Key::new(run.guests.seed, Purpose::Process(2)).draw(self.answers);
                let hosts = run.hosts(self.me, (&servers, out.host().known_moves), draw);
                Some((Owner::Main, Arrival::Hosts(hosts)))
            }
            Input::Delivered(
                _,
                Message::Datagram {
                    header, payload, ..
                },
            ) => Some((Owner::Main, Arrival::Datagram(header, payload.bytes))),
            _ => None,
        }
    }
}

fn segment(message: Message) -> Option<Segment> {
    Some(match message {
        Message::Data(Payload { bytes, .. }) => Segment::Data(bytes),
        Message::Window(bytes) => Segment::Window(bytes),
        Message::Probe => Segment::Probe,
        Message::Finish => Segment::Finish,
        Message::Reset => Segment::Reset,
        Message::Datagram { .. } => return None,
    })
}
