//! Simulated streams, which deliver whole messages in order, as over a TCP connection.
//!
//! Each direction of a stream is a queue of segments, and only the first segment has an event. A segment that is blocked
//! delays all segments behind it. If it is lost (the link is cut, or the receiver's machine is off), it is sent again
//! after TCP's retransmission timeout, which doubles each time. If it is held (the link is clogged, or the stream
//! stalls), it continues when that fault ends.
//!
//! The window of a sender opens again as the receiving process takes messages in, so a process that is paused blocks its
//! senders. A process that closes a stream receives nothing more from it, even while the close still waits for a flush;
//! messages that arrive meanwhile are dropped and open no window.
//!
//! With an external network, all ready segments of a direction go as one packet, and a packet that has not arrived within
//! the timeout counts as lost.

mod cut;
mod failures;
mod stream;

use netsplit::{CloseReason, NodeId, StreamId, Time};

pub(crate) use self::stream::FirstSegment;
use self::stream::{Direction, QueuedSegment, Segment, Stream, Transport};
pub use self::stream::{INITIAL_RTO, MAX_RTO, MIN_RTO, StreamStall};
use super::network::Packet;
use super::stream_table::StreamTable;
use crate::journal::{Fate, Observed};
use crate::random::Draw;
use crate::world::digest_tag;
use crate::world::environment::{EnvInput, Environment, Processes};
use crate::world::node_index::NodeIndex;
use crate::world::nodes::any_message::AnyMessage;

/// Streams of a run.
#[derive(Clone)]
pub(crate) struct Streams {
    all: StreamTable<Stream>,
    window: u32,
    stalls: Vec<((usize, usize), StreamStall)>,
}

impl Streams {
    pub(crate) fn new(window: u32, node_index: NodeIndex, nodes: usize) -> Streams {
        Streams {
            all: StreamTable::new(node_index, nodes),
            window,
            stalls: Vec::new(),
        }
    }

    /// The port to which a stream was opened; 0 if it has none, or is over.
    pub(crate) fn port(&self, id: StreamId) -> u16 {
        self.all.get(id).map_or(0, |stream| stream.port)
    }
}

/// Stream that an end still knows of, with the index of that end.
#[inline]
fn stream_at(
    streams: &mut StreamTable<Stream>,
    slot: usize,
    id: StreamId,
) -> Option<(&mut Stream, usize)> {
    let stream = streams.get_mut(id)?;
    let end = usize::from(stream.ends[0] != slot);
    stream.open[end].then_some((stream, end))
}

#[cold]
fn window_exceeded(node: NodeId, id: StreamId, bytes: u32, credit: u32) -> ! {
    panic!(
        "{node} pushes {bytes} bytes into {id}, but its window has {credit} bytes left; `Input::Opened` and `Input::Credit` give more"
    );
}

impl Environment<'_> {
    /// Opens a stream for a process.
    pub(crate) fn open_stream(
        &mut self,
        nodes: &mut dyn Processes,
        slot: usize,
        id: StreamId,
        port: u16,
    ) {
        self.debug(slot, format_args!("opens {id} to {}", id.to));
        let stream = Stream {
            ends: [slot, self.node_index.slot(id.to)],
            port,
            open: [true, false],
            accepted: false,
            directions: [Direction::new(INITIAL_RTO), Direction::new(MIN_RTO)],
        };
        self.streams.all.insert(id, stream);
        self.machines[slot].streams.push(id);
        self.enqueue(nodes, id, 0, self.now, Segment::Open);
    }

    /// Pushes a message into a stream; it leaves when the processor has sent it.
    pub(crate) fn push(
        &mut self,
        nodes: &mut dyn Processes,
        slot: usize,
        id: StreamId,
        sent_at: Time,
        message: AnyMessage,
    ) {
        if self.traced {
            self.trace_push(slot, id, &message);
        }
        let (node, bytes) = (self.ids[slot], message.bytes);
        let (streams, mut transport) = self.transport(nodes);
        let Some((stream, end)) = stream_at(streams, slot, id) else {
            return;
        };
        let credit = &mut stream.directions[end].credit;
        if bytes > *credit {
            window_exceeded(node, id, bytes, *credit);
        }
        *credit -= bytes;
        stream.enqueue(&mut transport, id, end, sent_at, Segment::Data(message));
    }

    #[cold]
    fn trace_push(&mut self, slot: usize, id: StreamId, message: &AnyMessage) {
        if self.stream_at(slot, id).is_none() {
            return self.trace(slot, format_args!("-> {id}, which is closed: {message}"));
        }
        let what = Observed::Send {
            message: message.with_peer(id.other(self.ids[slot])),
            kind: message.name(),
            bytes: message.bytes.into(),
            fate: Fate::OnStream,
        };
        self.record(slot, what, format_args!("-> {id}: {message}"));
    }

    /// Closes a stream for a process, and drops its queued inputs.
    pub(crate) fn close_stream(&mut self, nodes: &mut dyn Processes, slot: usize, id: StreamId) {
        self.machines[slot].closing.retain(|other| *other != id);
        nodes.drop_stream_inputs(slot, id);
        if self.stream_at(slot, id).is_some() {
            self.debug(slot, format_args!("closes {id}"));
            self.close_end(nodes, slot, id, CloseReason::Finished);
        }
    }

    /// Stream that an end still knows of, with the index of that end.
    #[inline]
    fn stream_at(&mut self, slot: usize, id: StreamId) -> Option<(&mut Stream, usize)> {
        stream_at(&mut self.streams.all, slot, id)
    }

    /// Removes one end from a stream, and tells the other end behind the messages that were pushed.
    fn close_end(
        &mut self,
        nodes: &mut dyn Processes,
        slot: usize,
        id: StreamId,
        why: CloseReason,
    ) {
        let Some((stream, end)) = self.stream_at(slot, id) else {
            return;
        };
        stream.open[end] = false;
        let over = !stream.open[1 - end];
        self.machines[slot].streams.retain(|other| *other != id);
        if over {
            self.streams.all.remove(id);
        } else {
            self.enqueue(nodes, id, end, self.now, Segment::End(why));
        }
    }

    /// Table of all streams, and their means to send.
    #[inline]
    fn transport<'a>(
        &'a mut self,
        nodes: &'a mut dyn Processes,
    ) -> (&'a mut StreamTable<Stream>, Transport<'a>) {
        let Streams { all, stalls, .. } = &mut self.streams;
        let transport = Transport {
            now: self.now,
            network: &mut self.network,
            stalls,
            nodes,
        };
        (all, transport)
    }

    /// Queues a segment.
    fn enqueue(
        &mut self,
        nodes: &mut dyn Processes,
        id: StreamId,
        direction: usize,
        sent_at: Time,
        segment: Segment,
    ) {
        let (streams, mut transport) = self.transport(nodes);
        if let Some(stream) = streams.get_mut(id) {
            stream.enqueue(&mut transport, id, direction, sent_at, segment);
        }
    }

    /// Sends the waiting segments of a direction, up to the first that is blocked.
    fn send_waiting(&mut self, nodes: &mut dyn Processes, id: StreamId, direction: usize) {
        let (streams, mut transport) = self.transport(nodes);
        if let Some(stream) = streams.get_mut(id) {
            stream.send_waiting(&mut transport, id, direction);
        }
    }

    /// Sends the first segment of a direction again after its timeout.
    pub(crate) fn retransmit(&mut self, nodes: &mut dyn Processes, first: FirstSegment) {
        let (id, direction, version) = (first.stream, first.direction(), first.version);
        let is_current = self
            .streams
            .all
            .get(id)
            .is_some_and(|it| it.directions[direction].version == version);
        if !is_current || self.time_out(nodes, id, direction) {
            return;
        }
        let (streams, mut transport) = self.transport(nodes);
        let Some(stream) = streams.get_mut(id) else {
            return;
        };
        let this = &mut stream.directions[direction];

        if this.sender_dead {
            this.truncate(0);
            stream.retry_open(&mut transport, id);
        } else {
            this.in_flight = 0;
            stream.send_waiting(&mut transport, id, direction);
        }
    }

    /// Handles the arrival of the first segment of a direction. In the common case it has a message for a process that is free:
    /// that is returned with the slot of the process, whose step must follow.
    pub(crate) fn segment_arrives(
        &mut self,
        nodes: &mut dyn Processes,
        first: FirstSegment,
    ) -> Option<(usize, AnyMessage)> {
        let (id, direction) = (first.stream, first.direction());
        let half = self.streams.window / 2;
        let Streams { all, stalls, .. } = &mut self.streams;
        let streams = all.len();
        let stream = all.get_mut(id)?;
        if stream.directions[direction].version != first.version {
            return None;
        }
        let (from, to) = (stream.ends[direction], stream.ends[1 - direction]);
        let machine = &self.machines[to];
        let mut transport = Transport {
            now: self.now,
            network: &mut self.network,
            stalls,
            nodes,
        };
        let is_dead = machine.powered_off && !machine.up;
        if !stream.first_gets_through(&mut transport, id, direction, is_dead) {
            return None;
        }
        let segment = stream.directions[direction].take_first(streams)?;
        stream.schedule_next(&mut transport, id, direction);
        let number = (id.number << 1) | direction as u32;
        self.stats
            .add_to_digest(self.now, digest_tag::SEGMENT, number, to as u32);
        let mut message = match segment {
            Segment::Data(message) if stream.open[1 - direction] => message,
            segment => {
                self.receive(nodes, id, direction, segment);
                return None;
            }
        };
        // A message that no process takes in opens no window.
        if machine.closing.contains(&id) {
            return None;
        }
        self.stats.delivered += 1;
        let (kind, port) = (message.kind as usize, stream.port);
        if self.setup.contract.notices_damage
            && let Some(bits) = self
                .network
                .damages_segment(from, to, Packet { kind, port })
        {
            message = nodes.damage(message, bits);
        }
        if machine.is_frozen() || self.cpu_costs || self.traced {
            self.dispatch_message(nodes, (from, to), id, message);
            return None;
        }
        if let Some(bytes) = stream.directions[direction].take_in(message.bytes, half) {
            self.enqueue(nodes, id, 1 - direction, self.now, Segment::Credit(bytes));
        }
        Some((to, message))
    }

    /// Hands a message to a process, which may have to wait for it.
    #[inline(never)]
    fn dispatch_message(
        &mut self,
        nodes: &mut dyn Processes,
        (from, to): (usize, usize),
        id: StreamId,
        message: AnyMessage,
    ) {
        if self.traced {
            let what = Observed::Arrival {
                message: message.with_peer(self.ids[from]),
                loss: None,
            };
            self.record(to, what, format_args!("<- {id}: {message}"));
        }
        nodes.dispatch_env_input(self, to, EnvInput::Arrived(id, message));
    }

    /// Handles a segment without a message, or one that arrives at a closed end.
    #[inline(never)]
    fn receive(
        &mut self,
        nodes: &mut dyn Processes,
        id: StreamId,
        direction: usize,
        segment: Segment,
    ) {
        let Some(stream) = self.streams.all.get_mut(id) else {
            return;
        };
        let end = 1 - direction;
        let slot = stream.ends[end];
        let credit = self.streams.window;
        match segment {
            Segment::Open if !self.machines[slot].up => {
                self.enqueue(nodes, id, end, self.now, Segment::End(CloseReason::Refused));
            }
            Segment::Open => {
                stream.open[end] = true;
                stream.directions[end].credit = credit;
                self.machines[slot].streams.push(id);
                self.enqueue(nodes, id, end, self.now, Segment::Accept);
                self.notify_end(nodes, slot, id, EnvInput::Opened(id, credit));
            }
            // The receiving system does not know the stream.
            _ if !stream.open[end] => self.reset_unknown(nodes, id, end),
            Segment::Accept => {
                stream.accepted = true;
                stream.directions[end].credit = credit;
                self.notify_end(nodes, slot, id, EnvInput::Opened(id, credit));
            }
            Segment::Data(_) | Segment::Probe => {}
            Segment::Credit(bytes) => {
                stream.directions[end].credit += bytes;
                self.notify_end(nodes, slot, id, EnvInput::Credit(id, bytes));
            }
            Segment::End(why) => {
                stream.open[end] = false;
                if !stream.open[direction] {
                    self.streams.all.remove(id);
                }
                self.machines[slot].streams.retain(|other| *other != id);
                self.debug(slot, format_args!("{id} is closed: {why}"));
                self.notify_end(nodes, slot, id, EnvInput::Closed(id, why));
            }
        }
    }

    /// Reports to a process, unless it has closed the stream.
    #[inline]
    fn notify_end(
        &mut self,
        nodes: &mut dyn Processes,
        slot: usize,
        id: StreamId,
        input: EnvInput,
    ) {
        if !self.machines[slot].closing.contains(&id) {
            nodes.dispatch_env_input(self, slot, input);
        }
    }

    /// Answers a segment of an unknown stream with a reset.
    fn reset_unknown(&mut self, nodes: &mut dyn Processes, id: StreamId, end: usize) {
        let Some(stream) = self.streams.all.get_mut(id) else {
            return;
        };
        let back = &mut stream.directions[end];
        back.sender_dead = false;
        let is_end = |queued: &QueuedSegment| matches!(queued.segment, Segment::End(_));
        if stream.open[1 - end] && !back.segments.iter().any(is_end) {
            back.truncate(0);
            self.enqueue(nodes, id, end, self.now, Segment::End(CloseReason::Reset));
        }
    }

    /// Returns credit for a message that a process has taken in, in units of half a window.
    pub(crate) fn return_credit(
        &mut self,
        nodes: &mut dyn Processes,
        slot: usize,
        id: StreamId,
        bytes: u32,
    ) {
        let half = self.streams.window / 2;
        let Some((stream, end)) = self.stream_at(slot, id) else {
            return;
        };
        if let Some(bytes) = stream.directions[1 - end].take_in(bytes, half) {
            self.enqueue(nodes, id, end, self.now, Segment::Credit(bytes));
        }
    }
}
