//! State that a node keeps for each peer: the stream in each direction, and the progress of replication.

use std::collections::VecDeque;

use netsplit::kv::Key;
use netsplit::{NodeId, Outbox, SortedSet, StreamId, Time};
use netsplit_common::history_variable::HistoryVariable;

use super::ZoneSync;
use super::frame::EncodedFrame;
use super::message::Message;
use super::options::MIN_BUFFER_SIZE;
use super::range_digest::MAX_KEY;

/// Another node.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Peer {
    /// Whether the configuration or the name service lists the node. This node connects only to listed ones, and accepts
    /// the streams of all.
    pub is_listed: bool,
    /// Stream that this node opens, for its records and digests.
    pub outgoing: Outgoing,
    /// Stream that the peer opened, for its records and digests.
    pub incoming: Option<Incoming>,
    /// Time on the monotonic clock since which there is no incoming stream; meaningless while there is one.
    pub silent_since: Time,
    /// Nodes from which the peer has no connection, as it reported.
    pub unreachable: SortedSet<NodeId>,
}

/// Stream with its credit, as this node writes into it.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct SendStream {
    /// Id of the stream.
    pub id: StreamId,
    /// Bytes that can be written now.
    pub credit: u32,
    /// Number of frames that were written. Invariants read it.
    pub(super) pushed: HistoryVariable<u32>,
}

/// Stream that a peer opened.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Incoming {
    /// The stream, into which this node writes its replies.
    pub stream: SendStream,
    /// Replies that wait for credit. They are few: a peer waits for the reply to its digests before it sends more about the
    /// same zone.
    pub replies: VecDeque<EncodedFrame>,
    /// Number of frames that have arrived. Invariants read it.
    pub(super) received: HistoryVariable<u32>,
}

impl Incoming {
    /// A stream on which nothing has arrived.
    pub(super) fn new(stream: SendStream) -> Incoming {
        Incoming {
            stream,
            replies: VecDeque::new(),
            received: HistoryVariable(0),
        }
    }
}

/// State of the stream that this node opens to a peer.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Outgoing {
    /// Closed. A timer runs until the next attempt.
    Down,
    /// Being opened.
    Dialing(StreamId),
    /// Open.
    Up(PeerReplication),
}

/// Replication to a connected peer.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct PeerReplication {
    /// Stream for the frames.
    pub stream: SendStream,
    /// Largest frame in bytes: half of the stream's window, since a stream returns its credit in such portions.
    max_frame: u32,
    /// Progress in each zone, in the order of the node's zones.
    pub cursors: Vec<ZoneCursor>,
    /// Position of the zone that is served first, since the credit ended at its turn.
    pub(super) next_zone: usize,
    /// Unreachable nodes, as last reported to the peer.
    pub reported_unreachable: SortedSet<NodeId>,
    /// Time of the last keepalive on the monotonic clock.
    pub last_keepalive: Time,
}

/// Progress of replication to a peer in one zone.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct ZoneCursor {
    /// Version of the newest change that was sent. Invariant: it never decreases while the stream is open.
    pub sent: u64,
    /// Comparison of all records with the peer; `None` when it is complete. Boxed, since few of the many peers are compared
    /// at a time.
    pub scan: Option<Box<AntiEntropyScan>>,
}

/// Scan over all records of a zone, to send a peer those that it lacks. Its memory does not grow with the zone.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct AntiEntropyScan {
    /// Next step of the scan.
    pub phase: ScanPhase,
    /// Number of records that were sent.
    pub records_sent: u64,
    /// Scan that follows this one.
    pub next: Option<Box<AntiEntropyScan>>,
}

/// Phase of an [`AntiEntropyScan`].
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum ScanPhase {
    /// Send digests of the keys after this one.
    SendDigests(Option<Key>),
    /// Wait for the peer's reply to the digests, which end at this key.
    AwaitWant(Key),
    /// Send the records of these ranges (exclusive start, inclusive end), then continue the scan after the given key.
    SendRecords(VecDeque<(Option<Key>, Key)>, Key),
}

impl AntiEntropyScan {
    /// A scan from the first key on. Without digests it sends all records.
    pub fn new(digests: bool) -> AntiEntropyScan {
        let phase = if digests {
            ScanPhase::SendDigests(None)
        } else {
            ScanPhase::SendRecords(VecDeque::from([(None, MAX_KEY)]), MAX_KEY)
        };
        AntiEntropyScan {
            phase,
            records_sent: 0,
            next: None,
        }
    }
}

impl SendStream {
    /// A new stream, into which this number of bytes can be written.
    pub fn new(id: StreamId, credit: u32) -> SendStream {
        SendStream {
            id,
            credit,
            pushed: HistoryVariable(0),
        }
    }

    /// Returns true if the credit covers this number of bytes.
    pub fn has_credit(&self, bytes: usize) -> bool {
        bytes <= self.credit as usize
    }

    /// Writes a frame, for which there is credit. It waits for no flush: frames state what a node holds in memory, durable
    /// or not.
    pub(super) fn push(
        &mut self,
        frame: EncodedFrame,
        traffic: &mut TrafficCounters,
        out: &mut Outbox<ZoneSync>,
    ) {
        let size = frame.size();
        assert!(self.has_credit(size), "{size} bytes exceed the credit");
        self.credit -= size as u32;
        self.pushed.0 += 1;
        traffic.on_sent(size);
        out.push_past_flush(self.id, Message::Frame(frame));
    }
}

impl PeerReplication {
    /// Replication over a new stream, given the last version of each zone. A scan covers the changes up to there.
    pub fn new(
        stream: SendStream,
        last_versions: impl Iterator<Item = u64>,
        digests: bool,
        now: Time,
    ) -> PeerReplication {
        let cursor = |sent| ZoneCursor {
            sent,
            scan: Some(Box::new(AntiEntropyScan::new(digests))),
        };
        PeerReplication {
            stream,
            max_frame: stream.credit / 2,
            cursors: last_versions.map(cursor).collect(),
            next_zone: 0,
            reported_unreachable: SortedSet::new(),
            last_keepalive: now,
        }
    }

    /// Size limit of a frame, given the size of a buffer.
    pub(super) fn frame_size(&self, buffer: usize) -> usize {
        buffer.min(self.max_frame as usize).max(MIN_BUFFER_SIZE)
    }

    /// Lets another scan follow each one in progress, which may have passed the records that the peer lacks now.
    pub(super) fn repeat_scans(&mut self, digests: bool) {
        for scan in self.cursors.iter_mut().filter_map(|it| it.scan.as_mut()) {
            scan.next = Some(Box::new(AntiEntropyScan::new(digests)));
        }
    }

    /// Starts a scan of each zone that has none in progress.
    pub fn start_scans(&mut self, digests: bool) {
        for cursor in &mut self.cursors {
            cursor
                .scan
                .get_or_insert_with(|| Box::new(AntiEntropyScan::new(digests)));
        }
    }
}

impl Peer {
    /// A peer without a stream in either direction.
    pub fn new(is_listed: bool, now: Time) -> Peer {
        Peer {
            is_listed,
            outgoing: Outgoing::Down,
            incoming: None,
            silent_since: now,
            unreachable: SortedSet::new(),
        }
    }

    /// State of replication, if the peer is connected.
    pub fn replication(&self) -> Option<&PeerReplication> {
        match &self.outgoing {
            Outgoing::Up(replication) => Some(replication),
            Outgoing::Down | Outgoing::Dialing(_) => None,
        }
    }

    /// Mutable state of replication, if the peer is connected.
    pub fn replication_mut(&mut self) -> Option<&mut PeerReplication> {
        match &mut self.outgoing {
            Outgoing::Up(replication) => Some(replication),
            Outgoing::Down | Outgoing::Dialing(_) => None,
        }
    }

    /// The stream that this node opened or is opening.
    pub fn outgoing_stream(&self) -> Option<StreamId> {
        match &self.outgoing {
            Outgoing::Up(replication) => Some(replication.stream.id),
            Outgoing::Dialing(stream) => Some(*stream),
            Outgoing::Down => None,
        }
    }

    /// State of the stream that the peer opened, if there is one.
    pub(super) fn incoming_mut(&mut self) -> Option<&mut Incoming> {
        self.incoming.as_mut()
    }

    /// The stream that the peer opened.
    pub fn incoming_stream(&self) -> Option<StreamId> {
        self.incoming.as_ref().map(|incoming| incoming.stream.id)
    }
}

/// Frames and bytes since the start of a node, as the API of the real system shows them (`/api/9/stream/zone_sync`).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct TrafficCounters {
    /// Received frames.
    pub msgs_in: u64,
    /// Sent frames.
    pub msgs_out: u64,
    /// Bytes of the received frames.
    pub bytes_in: u64,
    /// Bytes of the sent frames.
    pub bytes_out: u64,
}

impl TrafficCounters {
    /// Counts a received frame.
    pub fn on_received(&mut self, bytes: usize) {
        self.msgs_in += 1;
        self.bytes_in += bytes as u64;
    }

    /// Counts a sent frame.
    pub fn on_sent(&mut self, bytes: usize) {
        self.msgs_out += 1;
        self.bytes_out += bytes as u64;
    }
}
