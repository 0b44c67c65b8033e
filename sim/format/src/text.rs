//! Stored bytes as text. Every file that a user gives is read through [`Text`].

use std::io::{self, Cursor, Read};

use encoding_rs_io::DecodeReaderBytesBuilder;
use flate2::read::MultiGzDecoder;

/// The first bytes of a file that gzip has packed.
const GZIP: &[u8] = b"\x1f\x8b";

/// A stream of UTF-8 without a byte order mark, from a file in UTF-8 or in UTF-16 with its mark, which may be packed by gzip.
///
/// Bytes that are no UTF-8 pass unchanged, so that the reader can name their line.
pub struct Text<'a> {
    is_packed: bool,
    decoded: Box<dyn Read + 'a>,
}

impl<'a> Text<'a> {
    /// The text of stored bytes.
    ///
    /// # Errors
    /// If the first bytes cannot be read.
    pub fn of(mut stored: impl Read + 'a) -> io::Result<Text<'a>> {
        let mut start = Vec::new();
        (stored.by_ref().take(GZIP.len() as u64)).read_to_end(&mut start)?;
        let is_packed = start == GZIP;
        let stored = Cursor::new(start).chain(stored);
        let unpacked: Box<dyn Read + 'a> = match is_packed {
            true => Box::new(MultiGzDecoder::new(stored)),
            false => Box::new(stored),
        };
        let decoded = DecodeReaderBytesBuilder::new()
            .utf8_passthru(true)
            .strip_bom(true)
            .build(unpacked);
        let decoded = Box::new(decoded);
        Ok(Text { is_packed, decoded })
    }

    /// Whether gzip has packed the bytes.
    pub fn is_packed(&self) -> bool {
        self.is_packed
    }
}

impl Read for Text<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.decoded.read(buffer)
    }
}
