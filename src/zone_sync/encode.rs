//! Encoder of frames.

use std::fmt;
use std::sync::Arc;

use netsplit::kv::Key;
use netsplit::{NodeId, Outbox};

use super::ZoneSync;
use super::events::Event;
use super::frame::{EncodedFrame, FrameKind, Header, PROTOCOL, is_range, range_start_size};
use super::module::SharedZone;
use super::options::Options;
use super::range_digest::RangeDigest;
use super::record::{Content, Record, Usage};

/// Size of a range of a digest frame in bytes: last key 4, digest 8.
const RANGE_SIZE: usize = 12;
const NODE_SIZE: usize = 4;

/// Size in bytes that few frames exceed, so that their buffer does not have to grow.
const USUAL_SIZE: usize = 512;

/// Reason why an item was not added to a frame.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum EncodeError {
    /// The item is larger than an empty frame. The real system logs such a record and never sends it.
    TooLarge,
    /// The item needs more space than this frame has left, and fits into an empty one.
    Full,
}

/// Writer of one frame of limited size.
#[derive(Debug)]
pub struct FrameWriter {
    bytes: Vec<u8>,
    header: usize,
    capacity: usize,
    kind: FrameKind,
    /// Last key of the newest range of a digest frame; before the first range, the key in front of it.
    reached: Option<Key>,
}

impl FrameWriter {
    /// Starts a frame of at most `capacity` bytes, header included.
    ///
    /// # Panics
    /// If the header alone does not fit, or the zone's name is longer than 65,535 bytes.
    pub fn new(capacity: usize, header: &Header<'_>) -> FrameWriter {
        assert!(
            header.size() <= capacity && capacity <= u32::MAX as usize,
            "a frame of {capacity} bytes has no room for its header, or its length does not fit into four bytes"
        );
        let mut bytes = Vec::with_capacity(capacity.min(USUAL_SIZE));
        encode_header(header, 0, &mut bytes);
        assert_eq!(bytes.len(), header.size(), "size of the encoded header");
        FrameWriter {
            header: bytes.len(),
            bytes,
            capacity,
            kind: header.kind,
            reached: header.kind.start(),
        }
    }

    /// Adds a record to a live or snapshot frame.
    ///
    /// # Errors
    /// If the record does not fit; the frame is unchanged.
    ///
    /// # Panics
    /// If the frame has another kind.
    pub fn push(&mut self, record: &Record) -> Result<(), EncodeError> {
        self.assert_kind(self.kind.has_records());
        let size = record.size_on_wire();
        self.reserve(size)?;
        let end = self.bytes.len() + size;
        self.bytes.extend_from_slice(&fixed_part(record));
        match record.content {
            Content::Value(value) => self.bytes.extend_from_slice(&value.name.to_le_bytes()),
            Content::Usage(usage) => {
                self.bytes.extend_from_slice(&usage.total.to_le_bytes());
                self.bytes.extend_from_slice(&usage.excess.to_le_bytes());
                self.bytes.extend_from_slice(&usage.recent.to_le_bytes());
            }
            Content::Tombstone => {}
        }
        self.bytes.resize(end, 0);
        Ok(())
    }

    /// Adds a range to a digest frame. It begins after the last key of the previous range.
    ///
    /// # Errors
    /// If the range does not fit; the frame is unchanged.
    ///
    /// # Panics
    /// If the frame has another kind, or the range does not end after the previous one.
    pub fn push_range(&mut self, range: &RangeDigest) -> Result<(), EncodeError> {
        self.assert_kind(matches!(self.kind, FrameKind::Digest { .. }));
        assert!(is_range(self.reached, range.upto), "ranges ascend");
        self.reserve(RANGE_SIZE)?;
        self.bytes.extend_from_slice(&range.upto.0.to_le_bytes());
        self.bytes.extend_from_slice(&range.digest.to_le_bytes());
        self.reached = Some(range.upto);
        Ok(())
    }

    /// Adds the range after `after` (`None`: from the first key on) up to `upto`, inclusive, to a want frame.
    ///
    /// # Errors
    /// If the range does not fit; the frame is unchanged.
    ///
    /// # Panics
    /// If the frame has another kind, or the range is empty.
    pub fn push_wanted(&mut self, after: Option<Key>, upto: Key) -> Result<(), EncodeError> {
        self.assert_kind(self.kind == FrameKind::Want);
        assert!(is_range(after, upto), "the range is not empty");
        self.reserve(range_start_size(after) + 4)?;
        encode_range_start(after, &mut self.bytes);
        self.bytes.extend_from_slice(&upto.0.to_le_bytes());
        Ok(())
    }

    /// Adds a node to an unreachable frame.
    ///
    /// # Errors
    /// If the node does not fit; the frame is unchanged.
    ///
    /// # Panics
    /// If the frame has another kind.
    pub fn push_unreachable(&mut self, node: NodeId) -> Result<(), EncodeError> {
        self.assert_kind(self.kind == FrameKind::Unreachable);
        self.reserve(NODE_SIZE)?;
        self.bytes.extend_from_slice(&node.code().to_le_bytes());
        Ok(())
    }

    fn assert_kind(&self, is_right: bool) {
        assert!(is_right, "a {} frame holds no such item", self.kind);
    }

    fn reserve(&mut self, size: usize) -> Result<(), EncodeError> {
        let room = self.capacity - self.header;
        if size > room {
            return Err(EncodeError::TooLarge);
        }
        if size > self.capacity - self.bytes.len() {
            return Err(EncodeError::Full);
        }
        // A frame that exceeds the usual size is likely to be filled.
        if self.bytes.len() + size > self.bytes.capacity() {
            self.bytes.reserve_exact(self.capacity - self.bytes.len());
        }
        Ok(())
    }

    /// Current size of the frame in bytes.
    pub fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Returns true if the frame has only a header so far.
    pub fn is_empty(&self) -> bool {
        self.bytes.len() == self.header
    }

    /// Completes the frame.
    pub fn finish(mut self) -> EncodedFrame {
        let length = self.bytes.len() as u32;
        self.bytes[..4].copy_from_slice(&length.to_le_bytes());
        EncodedFrame {
            kind: self.kind,
            bytes: Arc::from(self.bytes),
        }
    }
}

/// Starts a frame that concerns no zone.
pub(super) fn frame_without_zone(options: &Options, kind: FrameKind) -> FrameWriter {
    FrameWriter::new(options.buffer_size, &Header::without_zone(kind))
}

/// Starts a frame that concerns a zone.
pub(super) fn zone_frame(shared: &SharedZone, size: usize, kind: FrameKind) -> FrameWriter {
    let header = Header {
        zone: shared.module.zone(),
        tag: shared.module.tag(),
        version: shared.version,
        kind,
    };
    FrameWriter::new(size, &header)
}

/// Adds a record to a frame, and skips one that is larger than any frame. Returns false if the frame is full.
pub(super) fn push_or_skip(
    frame: &mut FrameWriter,
    record: &Record,
    out: &mut Outbox<ZoneSync>,
) -> bool {
    match frame.push(record) {
        Ok(()) => true,
        Err(EncodeError::Full) => false,
        Err(EncodeError::TooLarge) => {
            out.note(Event::TooLarge(record.key));
            true
        }
    }
}

/// Encodes a record up to its payload.
fn fixed_part(record: &Record) -> [u8; Record::FIXED] {
    let writer = record.stamp.writer.code();
    let (kind, length) = match record.content {
        Content::Value(value) => (0, value.bytes),
        Content::Tombstone => (1, 0),
        Content::Usage(_) => (2, Usage::SIZE as u32),
    };
    let mut bytes = [0; Record::FIXED];
    bytes[0..4].copy_from_slice(&record.key.0.to_le_bytes());
    bytes[4..12].copy_from_slice(&record.stamp.time.to_le_bytes());
    bytes[12..16].copy_from_slice(&writer.to_le_bytes());
    bytes[16..24].copy_from_slice(&record.ttl.to_le_bytes());
    bytes[24] = kind;
    bytes[25..29].copy_from_slice(&length.to_le_bytes());
    bytes
}

fn encode_header(header: &Header<'_>, length: u32, bytes: &mut Vec<u8>) {
    let name = u16::try_from(header.zone.len()).expect("a zone's name is at most 65,535 bytes");
    bytes.extend_from_slice(&length.to_le_bytes());
    for part in [PROTOCOL, name, header.tag, header.version] {
        bytes.extend_from_slice(&part.to_le_bytes());
    }
    bytes.extend_from_slice(header.zone.as_bytes());
    bytes.push(header.kind.code());
    if let FrameKind::Digest { after } = header.kind {
        encode_range_start(after, bytes);
    }
}

fn encode_range_start(after: Option<Key>, bytes: &mut Vec<u8>) {
    bytes.push(after.is_some().into());
    if let Some(Key(key)) = after {
        bytes.extend_from_slice(&key.to_le_bytes());
    }
}

impl fmt::Display for EncodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            EncodeError::TooLarge => "larger than an empty frame",
            EncodeError::Full => "larger than what the frame has left",
        })
    }
}
