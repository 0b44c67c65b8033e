//! State of one end of a connection.

use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;

use netsplit::{NodeId, StreamId};
use tokio::io::ReadBuf;

use crate::errno::os_error;
use crate::splitmix::Random;
use crate::waiter::Waiter;

pub(crate) type ConnectionId = u64;

/// Number of bytes that a process may leave unread: the receive buffer.
pub(super) const RECEIVE_BUFFER: u32 = 64 << 10;

/// Size of a TCP segment: about that of Ethernet, and prime, so that its boundaries fall inside frames of a fixed size.
pub(super) const SEGMENT: usize = 1_459;

/// Largest capacity of a buffer that a connection keeps for its next write.
const MAX_SPARE: usize = 4 << 10;

/// Other end of a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Peer {
    /// At another node; the stream is known once the step that opens it has ended.
    Remote(NodeId, Option<StreamId>),
    /// In the same process.
    Local(ConnectionId),
    /// Gone.
    None,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Phase {
    /// The connecting side waits for the ports on which the other process listens.
    Connecting,
    /// The accepting side waits for the port that is meant.
    Accepting,
    Open,
}

/// One end of a connection.
pub(crate) struct Connection {
    pub(crate) peer: Peer,
    pub(crate) phase: Phase,
    pub(crate) local: SocketAddr,
    pub(crate) remote: SocketAddr,
    /// Reason why nothing more arrives or leaves.
    pub(crate) error: Option<ErrorKind>,
    /// Pieces that the peer has sent, and the number of bytes of the first that were read.
    pub(super) received: VecDeque<Vec<u8>>,
    pub(super) taken: usize,
    /// Buffer that was read, for the next write: requests and responses then allocate nothing.
    spare: Vec<u8>,
    /// Whether all that the peer sends has arrived.
    pub(crate) is_finished: bool,
    /// Number of bytes that were read and not yet reported to the peer.
    unreported: u32,
    /// Number of bytes for which the peer has room, and the world's network.
    pub(crate) peer_room: u32,
    pub(crate) credit: u32,
    /// Number of bytes that were sent since the last boundary of a segment. The first write draws it, so that short connections
    /// have boundaries too.
    segment_offset: Option<usize>,
    /// Whether this end has said that it sends no more.
    pub(crate) has_finished: bool,
    /// Whether a reset has arrived, from the peer's close or in answer to a later write.
    is_reset: bool,
    /// `TCP_NODELAY`, which is only read back.
    pub(crate) nodelay: bool,
    pub(crate) reader: Waiter,
    pub(crate) writer: Waiter,
}

impl Connection {
    pub(crate) fn new(
        peer: Peer,
        phase: Phase,
        local: SocketAddr,
        remote: SocketAddr,
    ) -> Connection {
        Connection {
            peer,
            phase,
            local,
            remote,
            error: None,
            received: VecDeque::new(),
            taken: 0,
            spare: Vec::new(),
            is_finished: false,
            unreported: 0,
            peer_room: RECEIVE_BUFFER,
            credit: 0,
            segment_offset: None,
            has_finished: false,
            is_reset: false,
            nodelay: false,
            reader: Waiter::default(),
            writer: Waiter::default(),
        }
    }

    pub(crate) fn wake(&mut self) {
        self.reader.wake();
        self.writer.wake();
    }

    pub(crate) fn fail(&mut self, kind: ErrorKind) {
        self.error.get_or_insert(kind);
        self.is_reset |= kind == ErrorKind::ConnectionReset;
        self.wake();
    }

    #[inline]
    pub(crate) fn receive(&mut self, data: Vec<u8>) {
        if !data.is_empty() {
            self.received.push_back(data);
            self.reader.wake();
        }
    }

    /// Whether data has arrived that was not read.
    pub(crate) fn has_unread(&self) -> bool {
        !self.received.is_empty()
    }

    /// Copies received bytes into a buffer without taking them; `None` if the reader has to wait.
    pub(crate) fn peek(&mut self, into: &mut ReadBuf<'_>) -> Option<io::Result<()>> {
        for (place, data) in self.received.iter().enumerate() {
            let data = &data[if place == 0 { self.taken } else { 0 }..];
            let length = data.len().min(into.remaining());
            into.put_slice(&data[..length]);
        }
        self.read_result()
    }

    /// Takes received bytes into a buffer; `None` if the reader has to wait. One read in eight stops early, since code must not
    /// take what it reads at once for a message.
    #[inline]
    pub(crate) fn read(
        &mut self,
        into: &mut ReadBuf<'_>,
        random: &mut Random,
    ) -> Option<io::Result<()>> {
        let Some(first) = self.received.front() else {
            return self.read_result();
        };
        let mut limit = into.remaining();
        if limit > 1 && random.one_in(8) {
            limit = 1 + random.below(limit.min(first.len() - self.taken));
        }
        self.take(into, limit);
        Some(Ok(()))
    }

    /// Takes up to `limit` received bytes into a buffer.
    #[inline]
    fn take(&mut self, into: &mut ReadBuf<'_>, mut limit: usize) {
        while limit > 0
            && let Some(first) = self.received.front()
        {
            let unread = &first[self.taken..];
            let length = unread.len().min(limit);
            into.put_slice(&unread[..length]);
            limit -= length;
            self.unreported += length as u32;
            self.taken += length;
            if self.taken == first.len() {
                self.taken = 0;
                let read = self.received.pop_front().unwrap_or_default();
                if read.capacity() <= MAX_SPARE {
                    self.spare = read;
                }
            }
        }
    }

    /// Cuts a write at its last boundary of a segment, so that time can pass inside it. Either piece can be empty.
    #[inline]
    pub(crate) fn split_write<'a>(&mut self, data: &'a [u8], random: &mut Random) -> [&'a [u8]; 2] {
        let offset = self
            .segment_offset
            .get_or_insert_with(|| random.below(SEGMENT));
        *offset = (*offset + data.len()) % SEGMENT;
        data.split_at(data.len().saturating_sub(*offset)).into()
    }

    /// Copies bytes that are sent, and takes them off the room that there is.
    #[inline]
    pub(crate) fn copy_to_send(&mut self, data: &[u8]) -> Vec<u8> {
        self.peer_room -= data.len() as u32;
        self.credit -= data.len() as u32;
        let mut copy = std::mem::take(&mut self.spare);
        copy.clear();
        copy.extend_from_slice(data);
        copy
    }

    /// Whether a read returns at once.
    pub(crate) fn is_readable(&self) -> bool {
        self.has_unread() || self.is_finished || self.error.is_some()
    }

    /// Whether the connection was reset, or finished by both ends: TCP's state `CLOSED`.
    pub(crate) fn is_closed(&self) -> bool {
        self.is_reset || self.is_finished && self.has_finished
    }

    /// Result of a read; `None` if the reader has to wait.
    #[inline]
    fn read_result(&mut self) -> Option<io::Result<()>> {
        if self.has_unread() || self.is_finished {
            return Some(Ok(()));
        }
        self.take_error().map(|kind| Err(os_error(kind)))
    }

    /// Error for a read or write. Linux reports a reset or a timeout once: later reads find the end of the data, and writes a broken pipe.
    #[inline]
    fn take_error(&mut self) -> Option<ErrorKind> {
        let kind = self.error?;
        if matches!(kind, ErrorKind::ConnectionReset | ErrorKind::TimedOut) {
            self.error = Some(ErrorKind::BrokenPipe);
            self.is_finished = true;
        }
        Some(kind)
    }

    /// Bytes that the peer may send again, in units of half a buffer.
    pub(crate) fn take_unreported(&mut self) -> Option<u32> {
        let is_due = self.unreported >= RECEIVE_BUFFER / 2;
        is_due.then(|| std::mem::take(&mut self.unreported))
    }

    /// Result of a write that cannot be sent. The first one after the peer has closed its socket is lost, and succeeds as far as
    /// it has room: TCP cannot tell a close from a shutdown until the peer answers data with a reset.
    pub(crate) fn discard_write(&mut self, length: usize) -> io::Result<usize> {
        let room = self.peer_room.min(self.credit) as usize;
        if self.error == Some(ErrorKind::BrokenPipe) && !self.is_closed() && room > 0 {
            self.is_reset = length > 0;
            return Ok(length.min(room));
        }
        Err(os_error(self.take_error().unwrap_or(ErrorKind::BrokenPipe)))
    }

    /// Number of bytes that can be sent now; `None` if the writer has to wait.
    #[inline]
    pub(crate) fn room(&self) -> Option<io::Result<usize>> {
        if self.has_finished {
            return Some(Err(os_error(ErrorKind::BrokenPipe)));
        }
        if let Some(kind) = self.error {
            return Some(Err(os_error(kind)));
        }
        let room = self.peer_room.min(self.credit);
        (room > 0).then_some(Ok(room as usize))
    }
}
