//! Frames: the binary messages that a stream carries.
//!
//! ```text
//!  0        4         6              8      10        12      12+n   13+n
//!  | length | protocol | name length n | tag | version | name ... | kind | records, ranges or nodes ...
//!  |<------------- fixed, 12 bytes ------------------->|
//! ```
//!
//! The real system documents the fields of the 12 fixed bytes, but not their sizes: here the length of the whole frame
//! takes four bytes and the others two each, little-endian. Of its records only the size of a session is published, 21
//! bytes and the name: here a record is key, time, writer, TTL, kind, length and payload (see [`Record::FIXED`](super::Record::FIXED)). The start
//! of a range is one byte: 0 for the first of all keys, or 1 and the key before the range.
//!
//! The encoding is canonical: equal contents give equal bytes. [`encode`](super::encode) writes frames, and
//! [`decode`](mod@super::decode) reads and checks them.

use std::fmt;
use std::sync::Arc;

use netsplit::kv::Key;

pub use super::decode::Frame;

/// Version of the frame format.
pub const PROTOCOL: u16 = 1;

/// Size of a header without the zone's name and the kind, in bytes.
pub const FIXED: usize = 12;

/// Size of the length and the protocol, in bits.
const CHECKED_BITS: usize = 48;

/// Header of a frame.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Header<'a> {
    /// Name of the zone, at most 65,535 bytes; empty in a frame that concerns no zone. Nodes share a zone by its name.
    pub zone: &'a str,
    /// Number of the zone's module; 0 without a zone.
    pub tag: u16,
    /// Version of the module; 0 without a zone.
    pub version: u16,
    /// Kind of the body.
    pub kind: FrameKind,
}

/// Kind of a frame.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum FrameKind {
    /// Records that changed at the sender.
    Live,
    /// Records that the sender holds, sent to bring a peer up to date.
    Snapshot,
    /// End of a snapshot; no body.
    SnapshotEnd,
    /// Digests of consecutive ranges of keys at the sender.
    Digest {
        /// The key before the first range; `None` if that begins with the first of all keys.
        after: Option<Key>,
    },
    /// Sign of life, or the reply to one; no body.
    Keepalive,
    /// Ranges of keys whose records the sender requests, in reply to digests.
    Want,
    /// Nodes from which the sender has no connection.
    Unreachable,
    /// Request for another scan of the zone, in reply to a snapshot; no body.
    Rescan,
}

impl FrameKind {
    pub(super) fn code(self) -> u8 {
        match self {
            FrameKind::Live => 0,
            FrameKind::Snapshot => 1,
            FrameKind::SnapshotEnd => 2,
            FrameKind::Digest { .. } => 3,
            FrameKind::Keepalive => 4,
            FrameKind::Want => 5,
            FrameKind::Unreachable => 6,
            FrameKind::Rescan => 7,
        }
    }

    /// The key before the first range of a digest frame.
    pub(super) fn start(self) -> Option<Key> {
        match self {
            FrameKind::Digest { after } => after,
            _ => None,
        }
    }

    /// Returns true if the body consists of records.
    pub fn has_records(self) -> bool {
        matches!(self, FrameKind::Live | FrameKind::Snapshot)
    }

    /// Returns true if the frame has no body.
    pub fn is_header_only(self) -> bool {
        matches!(
            self,
            FrameKind::SnapshotEnd | FrameKind::Keepalive | FrameKind::Rescan
        )
    }
}

/// Encoded frame, with the kind that its bytes contain too.
///
/// Only [`FrameWriter`](super::encode::FrameWriter) makes one, so that kind and bytes always agree.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct EncodedFrame {
    pub(super) kind: FrameKind,
    pub(super) bytes: Arc<[u8]>,
}

impl EncodedFrame {
    /// Kind of the frame.
    pub fn kind(&self) -> FrameKind {
        self.kind
    }

    /// The bytes that a stream carries.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Size in bytes.
    pub fn size(&self) -> usize {
        self.bytes.len()
    }

    /// Inverts a bit of the length or of the protocol, which the decoder notices. Frames have no checksum that would show others.
    pub(super) fn damage(&mut self, bits: u64) {
        let (mut bytes, bit) = (self.bytes.to_vec(), bits as usize % CHECKED_BITS);
        bytes[bit / 8] ^= 1 << (bit % 8);
        self.bytes = bytes.into();
    }
}

impl Header<'static> {
    /// Header of a frame that concerns no zone: [`FrameKind::Keepalive`] or [`FrameKind::Unreachable`].
    pub fn without_zone(kind: FrameKind) -> Header<'static> {
        Header {
            zone: "",
            tag: 0,
            version: 0,
            kind,
        }
    }
}

impl Header<'_> {
    /// Size of the encoded header in bytes.
    pub fn size(&self) -> usize {
        let start = match self.kind {
            FrameKind::Digest { after } => range_start_size(after),
            _ => 0,
        };
        FIXED + self.zone.len() + 1 + start
    }
}

/// Size of an encoded start of a range in bytes.
pub(super) fn range_start_size(after: Option<Key>) -> usize {
    if after.is_some() { 5 } else { 1 }
}

/// Returns true if the range after `after` up to `upto` (inclusive) can contain a key.
pub(super) fn is_range(after: Option<Key>, upto: Key) -> bool {
    after.is_none_or(|after| after < upto)
}

impl fmt::Display for FrameKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FrameKind::Live => f.write_str("live"),
            FrameKind::Snapshot => f.write_str("snapshot"),
            FrameKind::SnapshotEnd => f.write_str("snapshot end"),
            FrameKind::Digest { after: None } => f.write_str("digest"),
            FrameKind::Digest { after: Some(key) } => write!(f, "digest after {key}"),
            FrameKind::Keepalive => f.write_str("keepalive"),
            FrameKind::Want => f.write_str("want"),
            FrameKind::Unreachable => f.write_str("unreachable"),
            FrameKind::Rescan => f.write_str("rescan"),
        }
    }
}
