//! Reading of files and streams within limits, so that an endless or a huge input is refused before it fills the memory.

use std::io::Read;

use netsplit_format::source::{ScenarioError, Source};
use netsplit_format::text::Text;

use super::file::source_of;

/// Bytes that are read at once.
const CHUNK_BYTES: u64 = 64 << 10;

/// Largest size of a kind of input, when it is unpacked.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct InputLimit {
    what: &'static str,
    bytes: u64,
    /// Largest distance between the ends of two records. A line is no measure, since JSON can have all records on one.
    record_bytes: u64,
    help: &'static str,
}

impl InputLimit {
    /// A scenario file.
    pub const SCENARIO: InputLimit = InputLimit {
        what: "a scenario",
        bytes: 4 << 20,
        record_bytes: u64::MAX,
        help: "is this the right file? `every` repeats a fault or a step",
    };

    /// A recorded history.
    pub const HISTORY: InputLimit = InputLimit {
        what: "a history",
        bytes: 1 << 30,
        record_bytes: 64 << 20,
        help: "is this the right file? Independent keys can be checked in separate files",
    };

    /// Results that are read at once, such as a baseline.
    pub const RESULTS: InputLimit = InputLimit {
        what: "results that are read at once",
        bytes: 256 << 20,
        record_bytes: 16 << 20,
        help: "is this the right file? A baseline has a line for each case",
    };

    /// Returns the text of an input, as [`decode`](super::file::decode) does. `length` is that of a file, if it is known.
    ///
    /// # Errors
    /// If the input cannot be read, is no text, or exceeds the limit.
    pub fn read(
        self,
        path: &str,
        length: Option<u64>,
        input: &mut dyn Read,
    ) -> Result<Source, ScenarioError> {
        let refuse = |message: String| ScenarioError::new(&Source::new(path, ""), None, message);
        let too_large = || {
            let (limit, what) = (self.bytes >> 20, self.what);
            refuse(format!(
                "this has more than {limit} MiB, the limit for {what}"
            ))
            .help(self.help)
        };
        if length.is_some_and(|length| length > self.bytes) {
            return Err(too_large());
        }
        // Packed data can be endless and unpack to nothing.
        let mut stored = input.take(self.bytes + 1);
        let mut input = Text::of(&mut stored).map_err(|error| refuse(error.to_string()))?;
        let (mut bytes, mut chunk, mut record_start) = (Vec::new(), Vec::new(), 0);
        loop {
            chunk.clear();
            match input.by_ref().take(CHUNK_BYTES).read_to_end(&mut chunk) {
                Ok(0) => break,
                Ok(_) => {}
                Err(error) if input.is_packed() => {
                    let message = format!("this gzip file cannot be unpacked: {error}");
                    return Err(refuse(message).help("is the file cut short?"));
                }
                Err(error) => return Err(refuse(error.to_string())),
            }
            if (bytes.len() + chunk.len()) as u64 > self.bytes {
                return Err(too_large());
            }
            bytes
                .try_reserve(chunk.len())
                .map_err(|_| refuse("there is not enough memory to read this".into()))?;
            bytes.extend_from_slice(&chunk);
            if ends_record(&chunk) {
                record_start = bytes.len();
            } else if (bytes.len() - record_start) as u64 > self.record_bytes {
                let line = bytes[..record_start].split(|byte| *byte == b'\n').count();
                let limit = self.record_bytes >> 20;
                let message = format!(
                    "from line {line} on, no record ends within {limit} MiB, the limit for one"
                );
                return Err(refuse(message)
                    .help("is this the right file? A record ends with `}` or with its line"));
            }
        }
        drop(input);
        // UTF-16 is longer than its text.
        match stored.limit() {
            0 => Err(too_large()),
            _ => source_of(path, bytes),
        }
    }
}

/// Whether an object or a line of text ends in these bytes.
fn ends_record(chunk: &[u8]) -> bool {
    let has_line_end = || chunk.contains(&b'\n') || chunk.contains(&b'\r');
    chunk.contains(&b'}') || has_line_end() && chunk.iter().any(|byte| *byte > b' ')
}

#[cfg(test)]
mod tests {
    use std::io::{self, Write};

    use super::*;

    const SMALL: InputLimit = InputLimit {
        bytes: 4 << 20,
        record_bytes: 1 << 20,
        ..InputLimit::HISTORY
    };

    fn error(mut input: impl Read) -> String {
        SMALL.read("a", None, &mut input).unwrap_err().in_one_line()
    }

    #[test]
    fn endless_or_huge_input_is_refused() {
        for byte in *b" \n\0x[" {
            assert!(error(io::repeat(byte)).contains("within 1 MiB"));
        }
        assert!(error(io::repeat(b'}')).contains("more than 4 MiB"));
        let wide = [&b"\xff\xfe"[..], &b"}\0".repeat(2 << 20)].concat();
        assert!(error(&wide[..]).contains("more than 4 MiB"));
        let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        packed.write_all(&vec![b' '; 2 << 20]).unwrap();
        assert!(error(&packed.finish().unwrap()[..]).contains("within 1 MiB"));
    }

    #[test]
    fn line_of_many_records_is_read() {
        let line = "{\"process\": 0},".repeat(200_000);
        assert!(SMALL.read("a", None, &mut line.as_bytes()).unwrap().text == line);
    }
}
