//! State of one stream, and the transmission of its segments.

use std::collections::VecDeque;

use netsplit::{CloseReason, Span, StreamId, Time};

use crate::world::environment::{EnvEvent, Processes};
use crate::world::net::network::{Blocked, Network};
use crate::world::nodes::any_message::AnyMessage;

/// Minimum retransmission timeout of TCP in Linux.
pub const MIN_RTO: Span = Span::millis(200);
/// Retransmission timeout of the first segment of a connection (RFC 6298).
pub const INITIAL_RTO: Span = Span::secs(1);
/// Maximum retransmission timeout of TCP in Linux.
pub const MAX_RTO: Span = Span::secs(120);

/// Largest number of streams that keep their buffers while they are idle, and largest capacity of such a buffer. Most streams of
/// a large mesh are idle, and buffers would be most of its memory.
const MAX_KEPT_BUFFERS: usize = 10_000;
const MAX_KEPT_CAPACITY: usize = 16;

/// Segment of a stream. With a tag of one byte it is copied in pieces that straddle its fields, which stalls the processor.
#[repr(u64)]
#[derive(Clone)]
pub(super) enum Segment {
    Open,
    Accept,
    Data(AnyMessage),
    Credit(u32),
    /// Zero window probe: detects a dead peer when no credit is left to send anything else.
    Probe,
    End(CloseReason),
}

impl Segment {
    /// Kind of the message in the segment, if it has one.
    #[inline]
    pub(super) fn kind(&self) -> Option<usize> {
        match self {
            Segment::Data(message) => Some(message.kind as usize),
            _ => None,
        }
    }

    /// Size of the message in the segment.
    #[inline]
    pub(super) fn bytes(&self) -> u64 {
        match self {
            Segment::Data(message) => message.bytes.into(),
            _ => 0,
        }
    }
}

/// First segment of a direction of a stream, as an event refers to it.
#[derive(Clone, Copy)]
pub(crate) struct FirstSegment {
    pub(crate) stream: StreamId,
    is_to_opener: bool,
    /// See [`Direction::version`].
    pub(super) version: u32,
}

impl FirstSegment {
    /// Index of the direction.
    #[inline]
    pub(super) fn direction(self) -> usize {
        self.is_to_opener.into()
    }
}

/// Queued segment.
#[derive(Clone)]
pub(super) struct QueuedSegment {
    /// Time at which it leaves the sender's processor. No transmission is earlier.
    pub(super) sent_at: Time,
    /// Time of arrival. If random loss affects the segment, the arrival of its next transmission.
    pub(super) at: Time,
    /// Time from that transmission to the one after it; zero if none can follow.
    pub(super) timeout: Span,
    pub(super) segment: Segment,
}

impl QueuedSegment {
    #[inline]
    pub(super) fn new(segment: Segment) -> QueuedSegment {
        QueuedSegment {
            sent_at: Time::ZERO,
            at: Time::NEVER,
            timeout: MIN_RTO,
            segment,
        }
    }

    /// Whether random loss has taken a transmission.
    #[inline]
    fn was_lost(&self) -> bool {
        self.timeout > MIN_RTO
    }

    /// Postpones a segment that is due for each transmission that random loss takes; returns whether it arrives now.
    ///
    /// # Errors
    /// If a fault blocks its retransmission, or none can follow.
    #[inline]
    fn arrives(
        &mut self,
        transport: &mut Transport<'_>,
        (from, to): (usize, usize),
        port: u16,
    ) -> Result<bool, Blocked> {
        let (kind, network) = ((self.segment.kind(), port), &mut *transport.network);
        while self.at <= transport.now {
            if self.was_lost() {
                network.check_retransmission(from, to, kind)?;
            }
            if !network.loses_segment(from, to, kind) {
                return Ok(true);
            }
            if self.timeout == Span::ZERO {
                return Err(Blocked::Lost);
            }
            self.at += self.timeout;
            self.timeout = (self.timeout * 2).min(MAX_RTO);
        }
        Ok(false)
    }
}

/// One direction of a stream.
#[derive(Clone)]
pub(super) struct Direction {
    /// Queued segments, in order.
    pub(super) segments: VecDeque<QueuedSegment>,
    /// Number of segments that are in flight; the others wait.
    pub(super) in_flight: usize,
    /// Reason why the others wait.
    pub(super) blocked: Option<Blocked>,
    /// Whether the sender is dead, so that segments are not sent again after a cut or a `drop`.
    pub(super) sender_dead: bool,
    /// Time at which the last packet was sent; it contains all segments that were ready by then.
    last_sent: Time,
    /// Version of the scheduled event; events of earlier versions are void.
    pub(super) version: u32,
    pub(super) rto: Span,
    /// Number of bytes that the sender may still push.
    pub(super) credit: u32,
    /// Number of bytes that the receiver has taken in and not yet returned as credit.
    pub(super) unreturned_credit: u32,
}

impl Direction {
    pub(super) fn new(rto: Span) -> Direction {
        Direction {
            segments: VecDeque::new(),
            in_flight: 0,
            blocked: None,
            sender_dead: false,
            last_sent: Time::ZERO,
            version: 0,
            rto,
            credit: 0,
            unreturned_credit: 0,
        }
    }

    /// Reference to the first segment, for an event.
    #[inline]
    fn first(&self, stream: StreamId, direction: usize) -> FirstSegment {
        FirstSegment {
            stream,
            is_to_opener: direction == 1,
            version: self.version,
        }
    }

    /// Loses all segments except for the first `in_flight` ones.
    pub(super) fn truncate(&mut self, in_flight: usize) {
        self.segments.truncate(in_flight);
        self.in_flight = in_flight;
        self.blocked = None;
        if in_flight == 0 {
            self.version += 1;
            self.rto = MIN_RTO;
        }
    }

    /// Loses all that a machine without power would still have to send: waiting segments, and retransmissions.
    pub(super) fn lose_power(&mut self) {
        self.sender_dead = true;
        let was_lost = self.segments.front().is_some_and(QueuedSegment::was_lost);
        self.truncate(if was_lost { 0 } else { self.in_flight });
        for queued in &mut self.segments {
            queued.timeout = Span::ZERO;
        }
    }

    /// Makes all segments wait, since the first one does not arrive.
    fn block(&mut self, reason: Blocked) {
        (self.in_flight, self.blocked) = (0, Some(reason));
    }

    /// Takes the first segment, which has arrived. `streams` is the number of all streams.
    #[inline(always)]
    pub(super) fn take_first(&mut self, streams: usize) -> Option<Segment> {
        let first = self.segments.pop_front()?;
        self.in_flight -= 1;
        self.rto = MIN_RTO;
        if self.segments.is_empty()
            && (streams > MAX_KEPT_BUFFERS || self.segments.capacity() > MAX_KEPT_CAPACITY)
        {
            self.free_buffer();
        }
        Some(first.segment)
    }

    /// Counts bytes that the receiver has taken in; returns the credit to give back, once that is at least `unit`.
    #[inline]
    pub(super) fn take_in(&mut self, bytes: u32, unit: u32) -> Option<u32> {
        self.unreturned_credit += bytes;
        let is_due = self.unreturned_credit >= unit;
        is_due.then(|| std::mem::take(&mut self.unreturned_credit))
    }

    #[inline(never)]
    fn free_buffer(&mut self) {
        self.segments = VecDeque::new();
    }
}

/// Stream: the slots of its ends, opener first; which ends still know of it; and the direction from each end to the
/// other.
#[derive(Clone)]
pub(super) struct Stream {
    pub(super) ends: [usize; 2],
    /// The port to which it was opened; 0 if it has none.
    pub(super) port: u16,
    pub(super) open: [bool; 2],
    /// Whether the opener knows that the stream is open.
    pub(super) accepted: bool,
    pub(super) directions: [Direction; 2],
}

/// Fault that stalls the streams from one group of nodes to another.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StreamStall {
    /// Slots of the openers.
    pub from: Vec<usize>,
    /// Slots of the peers.
    pub to: Vec<usize>,
    /// Whether the direction from the opener stalls, and the direction to the opener.
    pub directions: [bool; 2],
    /// The port of the streams; none for all.
    pub port: Option<u16>,
    /// The only stream, if it is limited to one.
    pub only: Option<StreamId>,
}

/// A stream, as faults tell it from others: its id, the slots of its ends, and its port.
type Route = (StreamId, [usize; 2], u16);

/// Means of a stream to send its segments.
pub(super) struct Transport<'a> {
    pub(super) now: Time,
    pub(super) network: &'a mut Network,
    pub(super) stalls: &'a [((usize, usize), StreamStall)],
    pub(super) nodes: &'a mut dyn Processes,
}

impl Transport<'_> {
    /// Whether a fault stalls this direction of a stream.
    #[inline]
    pub(super) fn is_stalled(&self, route: Route, direction: usize) -> bool {
        !self.stalls.is_empty() && self.is_stalled_between(route, direction)
    }

    fn is_stalled_between(&self, (id, [from, to], port): Route, direction: usize) -> bool {
        let stalls_it = |(_, stall): &(_, StreamStall)| {
            stall.directions[direction]
                && stall.port.is_none_or(|only| only == port)
                && stall.only.is_none_or(|only| only == id)
                && stall.from.binary_search(&from).is_ok()
                && stall.to.binary_search(&to).is_ok()
        };
        !self.network.is_healed(from, to) && self.stalls.iter().any(stalls_it)
    }

    /// Time at which a segment arrives that is sent now.
    ///
    /// # Errors
    /// If it is blocked now.
    #[inline]
    fn send(
        &mut self,
        route @ (_, ends, port): Route,
        direction: usize,
        sent_at: Time,
        segment: &Segment,
    ) -> Result<Time, Blocked> {
        if self.is_stalled(route, direction) {
            return Err(Blocked::Held);
        }
        let (from, to) = (ends[direction], ends[1 - direction]);
        let (kind, bytes) = (segment.kind(), segment.bytes());
        self.network.segment(sent_at, from, to, (kind, port), bytes)
    }
}

impl Stream {
    /// Queues a segment, and sends it unless others wait.
    #[inline]
    pub(super) fn enqueue(
        &mut self,
        transport: &mut Transport<'_>,
        id: StreamId,
        direction: usize,
        sent_at: Time,
        segment: Segment,
    ) {
        let this = &mut self.directions[direction];
        let is_blocked = this.blocked.is_some();
        let mut at = Time::NEVER;
        if !is_blocked {
            match transport.send((id, self.ends, self.port), direction, sent_at, &segment) {
                Ok(arrives) => {
                    at = arrives;
                    this.in_flight += 1;
                }
                Err(reason) => this.blocked = Some(reason),
            }
        }
        this.segments.push_back(QueuedSegment {
            sent_at,
            at,
            timeout: MIN_RTO,
            segment,
        });
        if !is_blocked && this.segments.len() == 1 {
            this.version += 1;
            self.schedule_first(transport, id, direction, at);
        }
    }

    /// Whether the first segment of a direction, which is due, arrives. If not, its next try is scheduled.
    #[inline]
    pub(super) fn first_gets_through(
        &mut self,
        transport: &mut Transport<'_>,
        id: StreamId,
        direction: usize,
        is_receiver_dead: bool,
    ) -> bool {
        let (from, to) = (self.ends[direction], self.ends[1 - direction]);
        let this = &mut self.directions[direction];
        let is_stalled = transport.is_stalled((id, self.ends, self.port), direction);
        if is_receiver_dead || is_stalled || transport.network.is_cut(from, to) {
            this.block(match is_stalled {
                true => Blocked::Held,
                false => Blocked::Lost,
            });
        } else if let Some(first) = this.segments.front_mut() {
            match first.arrives(transport, (from, to), self.port) {
                Ok(true) => return true,
                Ok(false) => {}
                Err(reason) => this.block(reason),
            }
        } else {
            return false;
        }
        self.schedule_next(transport, id, direction);
        false
    }

    /// Sends the waiting segments of a direction, up to the first that is blocked.
    pub(super) fn send_waiting(
        &mut self,
        transport: &mut Transport<'_>,
        id: StreamId,
        direction: usize,
    ) {
        let this = &mut self.directions[direction];
        let was_idle = this.in_flight == 0;
        this.blocked = None;
        for queued in this.segments.range_mut(this.in_flight..) {
            let sent_at = transport.now.max(queued.sent_at);
            match transport.send(
                (id, self.ends, self.port),
                direction,
                sent_at,
                &queued.segment,
            ) {
                Ok(arrives) => {
                    queued.at = arrives;
                    queued.timeout = MIN_RTO;
                    this.in_flight += 1;
                }
                Err(reason) => {
                    this.blocked = Some(reason);
                    break;
                }
            }
        }
        if was_idle {
            self.schedule_next(transport, id, direction);
        }
    }

    /// Schedules the next event of a direction, if segments are queued: the first one arrives, or is sent again.
    #[inline]
    pub(super) fn schedule_next(
        &mut self,
        transport: &mut Transport<'_>,
        id: StreamId,
        direction: usize,
    ) {
        let this = &mut self.directions[direction];
        this.version += 1;
        if let Some(first) = this.segments.front() {
            let arrives = first.at;
            self.schedule_first(transport, id, direction, arrives);
        }
    }

    #[inline]
    fn schedule_first(
        &mut self,
        transport: &mut Transport<'_>,
        id: StreamId,
        direction: usize,
        arrives: Time,
    ) {
        let this = &mut self.directions[direction];
        if this.in_flight == 0 {
            return self.schedule_retransmission(transport, id, direction);
        }
        // The segment may have arrived long ago, behind one that was lost.
        let (at, segment) = (arrives.max(transport.now), this.first(id, direction));
        if arrives <= this.last_sent {
            return transport.nodes.schedule_arrival(at, segment);
        }
        this.last_sent = at;
        let (from, to) = (self.ends[direction], self.ends[1 - direction]);
        transport.nodes.transmit(from, to, at, segment);
        if transport.network.is_external() {
            self.retransmit_after_timeout(transport, id, direction, at);
        }
    }

    /// Schedules the retransmission of the first segment, which is blocked. A segment that a fault holds continues when that
    /// fault ends.
    #[cold]
    fn schedule_retransmission(
        &mut self,
        transport: &mut Transport<'_>,
        id: StreamId,
        direction: usize,
    ) {
        let this = &mut self.directions[direction];
        if this.blocked != Some(Blocked::Lost) {
            return;
        }
        if this.sender_dead {
            this.truncate(0);
            self.retry_open(transport, id);
        } else {
            let now = transport.now;
            self.retransmit_after_timeout(transport, id, direction, now);
        }
    }

    /// Schedules a retransmission for the timeout after `sent_at`, and doubles the next one.
    #[cold]
    fn retransmit_after_timeout(
        &mut self,
        transport: &mut Transport<'_>,
        stream: StreamId,
        direction: usize,
        sent_at: Time,
    ) {
        let this = &mut self.directions[direction];
        let retry = EnvEvent::Retransmit(this.first(stream, direction));
        transport.nodes.schedule(sent_at + this.rto, retry);
        this.rto = (this.rto * 2).min(MAX_RTO);
    }

    /// Opens the stream again after a timeout, if the peer died before its answer to the opener was delivered.
    #[cold]
    pub(super) fn retry_open(&mut self, transport: &mut Transport<'_>, id: StreamId) {
        let [forth, back] = &mut self.directions;
        let waits = self.open[0] && !self.open[1] && !self.accepted;
        if waits && back.sender_dead && back.segments.is_empty() {
            back.sender_dead = false;
            *forth = Direction {
                version: forth.version,
                segments: VecDeque::from([QueuedSegment {
                    sent_at: transport.now,
                    ..QueuedSegment::new(Segment::Open)
                }]),
                blocked: Some(Blocked::Lost),
                ..Direction::new(INITIAL_RTO)
            };
            self.schedule_next(transport, id, 0);
        }
    }
}
