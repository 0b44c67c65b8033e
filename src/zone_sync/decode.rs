//! Decoder of frames.
//!
//! [`decode`] checks a whole frame before its first record is read, so that no part of an invalid frame is applied.

use std::fmt;

use netsplit::NodeId;
use netsplit::kv::{Key, Value};
use netsplit::plural::counted;

use super::frame::{FIXED, FrameKind, Header, PROTOCOL, is_range};
use super::range_digest::{MAX_KEY, RangeDigest};
use super::record::{Content, Record, Stamp, Usage};

/// Error in the bytes of a frame, with its position.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct DecodeError {
    /// Kind of the error.
    pub kind: DecodeErrorKind,
    /// Offset of the invalid field, in bytes from the start of the frame.
    pub offset: usize,
}

/// Kind of a [`DecodeError`].
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum DecodeErrorKind {
    /// The bytes end inside a field.
    Truncated {
        /// Size of the field in bytes.
        needs: usize,
        /// Bytes that are left.
        has: usize,
    },
    /// The length field differs from the size of the frame.
    Length {
        /// Value of the field.
        field: u32,
        /// Size of the frame in bytes.
        size: usize,
    },
    /// Unknown version of the frame format.
    Protocol(u16),
    /// The zone's name is not UTF-8.
    ZoneName,
    /// Unknown kind of frame.
    FrameKind(u8),
    /// Unknown kind of content.
    ContentKind(u8),
    /// A code that is no node id.
    NodeId(u32),
    /// A tombstone with a payload of this size.
    Tombstone(u32),
    /// A usage with a payload of this size.
    Usage(u32),
    /// The padding behind a value's name is not zero.
    Padding,
    /// The first byte of a range's start is neither 0 nor 1.
    RangeStart(u8),
    /// An empty range: this last key is not after the range's start.
    EmptyRange(Key),
    /// Bytes behind the header of a frame without a body.
    Trailing(usize),
}

/// Decoded frame, whose whole body is valid.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Frame<'a> {
    /// Header of the frame.
    pub header: Header<'a>,
    body: &'a [u8],
}

impl<'a> Frame<'a> {
    /// Records of a live or snapshot frame, in order; nothing for other kinds.
    pub fn records(&self) -> impl Iterator<Item = Record> + use<'a> {
        let mut reader = self.reader(self.header.kind.has_records());
        std::iter::from_fn(move || reader.record().ok())
    }

    /// Ranges of a digest frame, in order; nothing for other kinds.
    pub fn ranges(&self) -> impl Iterator<Item = RangeDigest> + use<'a> {
        let mut reader = self.reader(matches!(self.header.kind, FrameKind::Digest { .. }));
        let mut reached = self.header.kind.start();
        std::iter::from_fn(move || {
            let range = reader.range(reached).ok()?;
            reached = Some(range.upto);
            Some(range)
        })
    }

    /// Ranges of a want frame, in order, each as the key before it and its last key; nothing for other kinds.
    pub fn wanted(&self) -> impl Iterator<Item = (Option<Key>, Key)> + use<'a> {
        let mut reader = self.reader(self.header.kind == FrameKind::Want);
        std::iter::from_fn(move || reader.wanted().ok())
    }

    /// Nodes of an unreachable frame, in order; nothing for other kinds.
    pub fn unreachable(&self) -> impl Iterator<Item = NodeId> + use<'a> {
        let mut reader = self.reader(self.header.kind == FrameKind::Unreachable);
        std::iter::from_fn(move || reader.node().ok())
    }

    /// Reader of the body; empty unless the frame has the kind that the caller expects.
    fn reader(&self, has_kind: bool) -> Reader<'a> {
        let bytes = if has_kind { self.body } else { &[] };
        Reader { bytes, at: 0 }
    }
}

/// Decodes a frame. Allocates nothing.
///
/// # Errors
/// The first error in the frame.
pub fn decode(bytes: &[u8]) -> Result<Frame<'_>, DecodeError> {
    let mut reader = Reader { bytes, at: 0 };
    let (field, size) = (u32::from_le_bytes(reader.take()?), bytes.len());
    if field as usize != size {
        return Err(DecodeErrorKind::Length { field, size }.at(0));
    }
    let header = reader.header()?;
    let body = &bytes[reader.at..];
    match header.kind {
        FrameKind::Live | FrameKind::Snapshot => {
            while !reader.is_at_end() {
                reader.record()?;
            }
        }
        FrameKind::Digest { after } => {
            let mut reached = after;
            while !reader.is_at_end() {
                reached = Some(reader.range(reached)?.upto);
            }
        }
        FrameKind::Want => {
            while !reader.is_at_end() {
                reader.wanted()?;
            }
        }
        FrameKind::Unreachable => {
            while !reader.is_at_end() {
                reader.node()?;
            }
        }
        FrameKind::SnapshotEnd | FrameKind::Keepalive | FrameKind::Rescan => {
            if !body.is_empty() {
                return Err(DecodeErrorKind::Trailing(body.len()).at(reader.at));
            }
        }
    }
    Ok(Frame { header, body })
}

/// Bytes, with the position of the next field.
struct Reader<'a> {
    bytes: &'a [u8],
    at: usize,
}

impl<'a> Reader<'a> {
    fn is_at_end(&self) -> bool {
        self.at == self.bytes.len()
    }

    fn take<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        let rest = &self.bytes[self.at..];
        let part = rest.first_chunk().ok_or(self.truncated(N))?;
        self.at += N;
        Ok(*part)
    }

    fn take_slice(&mut self, count: usize) -> Result<&'a [u8], DecodeError> {
        let rest = &self.bytes[self.at..];
        let part = rest.get(..count).ok_or(self.truncated(count))?;
        self.at += count;
        Ok(part)
    }

    fn truncated(&self, needs: usize) -> DecodeError {
        let has = self.bytes.len() - self.at;
        DecodeErrorKind::Truncated { needs, has }.at(self.at)
    }

    /// Reads a header after its length field.
    fn header(&mut self) -> Result<Header<'a>, DecodeError> {
        let protocol = u16::from_le_bytes(self.take()?);
        if protocol != PROTOCOL {
            return Err(DecodeErrorKind::Protocol(protocol).at(4));
        }
        let name = u16::from_le_bytes(self.take()?);
        let tag = u16::from_le_bytes(self.take()?);
        let version = u16::from_le_bytes(self.take()?);
        let zone = str::from_utf8(self.take_slice(name.into())?)
            .map_err(|_| DecodeErrorKind::ZoneName.at(FIXED))?;
        let at = self.at;
        let [kind] = self.take()?;
        let kind = match kind {
            0 => FrameKind::Live,
            1 => FrameKind::Snapshot,
            2 => FrameKind::SnapshotEnd,
            3 => FrameKind::Digest {
                after: self.range_start()?,
            },
            4 => FrameKind::Keepalive,
            5 => FrameKind::Want,
            6 => FrameKind::Unreachable,
            7 => FrameKind::Rescan,
            other => return Err(DecodeErrorKind::FrameKind(other).at(at)),
        };
        Ok(Header {
            zone,
            tag,
            version,
            kind,
        })
    }

    fn record(&mut self) -> Result<Record, DecodeError> {
        let at = self.at;
        let key = self.key()?;
        let time = u64::from_le_bytes(self.take()?);
        let writer = self.node()?;
        let ttl = u64::from_le_bytes(self.take()?);
        let [kind] = self.take()?;
        let bytes = u32::from_le_bytes(self.take()?);
        let content = match kind {
            0 => Content::Value(self.value(bytes)?),
            1 if bytes == 0 => Content::Tombstone,
            1 => return Err(DecodeErrorKind::Tombstone(bytes).at(at + 25)),
            2 if bytes as usize == Usage::SIZE => Content::Usage(Usage {
                total: u64::from_le_bytes(self.take()?),
                excess: u64::from_le_bytes(self.take()?),
                recent: u64::from_le_bytes(self.take()?),
            }),
            2 => return Err(DecodeErrorKind::Usage(bytes).at(at + 25)),
            other => return Err(DecodeErrorKind::ContentKind(other).at(at + 24)),
        };
        Ok(Record {
            key,
            stamp: Stamp { time, writer },
            content,
            ttl,
        })
    }

    /// Reads the payload of a value of this size.
    fn value(&mut self, bytes: u32) -> Result<Value, DecodeError> {
        let name = u64::from_le_bytes(self.take()?);
        let at = self.at;
        let padding = self.take_slice((bytes as usize).saturating_sub(8))?;
        // Without an early exit many bytes are read at a time.
        if padding.iter().fold(0, |all, byte| all | byte) != 0 {
            return Err(DecodeErrorKind::Padding.at(at));
        }
        Ok(Value { name, bytes })
    }

    fn key(&mut self) -> Result<Key, DecodeError> {
        Ok(Key(u32::from_le_bytes(self.take()?)))
    }

    fn node(&mut self) -> Result<NodeId, DecodeError> {
        let at = self.at;
        let code = u32::from_le_bytes(self.take()?);
        NodeId::from_code(code).ok_or(DecodeErrorKind::NodeId(code).at(at))
    }

    /// Reads the key before a range.
    fn range_start(&mut self) -> Result<Option<Key>, DecodeError> {
        let at = self.at;
        match self.take()? {
            [0] => Ok(None),
            [1] => Ok(Some(self.key()?)),
            [other] => Err(DecodeErrorKind::RangeStart(other).at(at)),
        }
    }

    /// Reads the last key of the range after `after`.
    fn range_end(&mut self, after: Option<Key>) -> Result<Key, DecodeError> {
        let at = self.at;
        let upto = self.key()?;
        if is_range(after, upto) {
            Ok(upto)
        } else {
            Err(DecodeErrorKind::EmptyRange(upto).at(at))
        }
    }

    fn range(&mut self, after: Option<Key>) -> Result<RangeDigest, DecodeError> {
        let upto = self.range_end(after)?;
        let digest = u64::from_le_bytes(self.take()?);
        Ok(RangeDigest { upto, digest })
    }

    fn wanted(&mut self) -> Result<(Option<Key>, Key), DecodeError> {
        let after = self.range_start()?;
        Ok((after, self.range_end(after)?))
    }
}

impl DecodeErrorKind {
    fn at(self, offset: usize) -> DecodeError {
        DecodeError { kind: self, offset }
    }
}

impl fmt::Display for DecodeErrorKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Truncated { needs, has } => {
                write!(
                    f,
                    "truncated: {} needed, {has} left",
                    counted(needs, "byte")
                )
            }
            Self::Length { field, size } => {
                write!(
                    f,
                    "length field says {}, the frame has {size}",
                    counted(field, "byte")
                )
            }
            Self::Protocol(version) => write!(f, "unknown protocol version {version}"),
            Self::ZoneName => f.write_str("zone name is not UTF-8"),
            Self::FrameKind(kind) => write!(f, "unknown frame kind {kind}"),
            Self::ContentKind(kind) => write!(f, "unknown content kind {kind}"),
            Self::NodeId(code) => write!(f, "invalid node id {code:#010x}"),
            Self::Tombstone(bytes) => {
                write!(f, "tombstone of {} instead of 0", counted(bytes, "byte"))
            }
            Self::Usage(bytes) => write!(f, "usage of {} instead of 24", counted(bytes, "byte")),
            Self::Padding => f.write_str("padding of a value is not zero"),
            Self::RangeStart(start) => write!(f, "unknown start of a range {start}"),
            Self::EmptyRange(upto) => write!(f, "empty range up to {upto}"),
            Self::Trailing(bytes) => write!(
                f,
                "{} behind a frame without a body",
                counted(bytes, "byte")
            ),
        }
    }
}

/// Error and position: `unknown protocol version 2, at byte 4`.
impl fmt::Display for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, at byte {}", self.kind, self.offset)
    }
}

/// Range of keys, for display: the key before it and its last key.
struct Keys(Option<Key>, Key);

impl fmt::Display for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Keys(None, MAX_KEY) => f.write_str("all keys"),
            Keys(None, upto) => write!(f, "keys up to {upto}"),
            Keys(Some(after), MAX_KEY) => write!(f, "keys after {after}"),
            Keys(Some(after), upto) => write!(f, "keys after {after} up to {upto}"),
        }
    }
}

/// Writes the first item and the number of further items, or `nothing`.
fn summarize(
    mut items: impl Iterator<Item: fmt::Display>,
    f: &mut fmt::Formatter<'_>,
) -> fmt::Result {
    let Some(first) = items.next() else {
        return f.write_str("nothing");
    };
    write!(f, "{first}")?;
    match items.count() {
        0 => Ok(()),
        more => write!(f, " and {more} more"),
    }
}

/// Summary of the body: `k7=v41 1234@n1 +600000 and 2 more`, `all keys of kv, 3 ranges`, `keys up to k9 of kv`, `n2`.
impl fmt::Display for Frame<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Header { zone, kind, .. } = self.header;
        match kind {
            FrameKind::Live | FrameKind::Snapshot => summarize(self.records(), f),
            FrameKind::Digest { after } => {
                let Some(last) = self.ranges().last() else {
                    return write!(f, "nothing of {zone}");
                };
                let (keys, count) = (Keys(after, last.upto), self.ranges().count());
                let ranges = if count == 1 { "range" } else { "ranges" };
                write!(f, "{keys} of {zone}, {count} {ranges}")
            }
            FrameKind::Want => {
                summarize(self.wanted().map(|(after, upto)| Keys(after, upto)), f)?;
                write!(f, " of {zone}")
            }
            FrameKind::Unreachable => summarize(self.unreachable(), f),
            FrameKind::SnapshotEnd | FrameKind::Keepalive | FrameKind::Rescan => {
                f.write_str("nothing")
            }
        }
    }
}
