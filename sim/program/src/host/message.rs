//! What crosses the world's network, and how a trace shows it.

use std::fmt;

use netsplit::Size;
use netsplit_supervisor::Header;

use crate::clients::redis;
use crate::text::printable;

/// The characters of a first line that a trace shows, and the bytes of anything else.
const LINE_WIDTH: usize = 100;
const PREVIEW_BYTES: usize = 40;

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Message {
    /// Bytes of a TCP connection.
    Data(Payload),
    /// The receiver has read so many more bytes.
    Window(u32),
    /// A keepalive of TCP.
    Probe,
    /// The end of the bytes in one direction.
    Finish,
    /// A reset of the connection.
    Reset,
    /// A UDP datagram.
    Datagram {
        header: Header,
        /// Whether it is one copy of a multicast or a broadcast.
        is_copy: bool,
        payload: Payload,
    },
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Payload {
    pub(crate) bytes: Vec<u8>,
    /// Whether the trace shows all of it.
    pub(crate) is_shown_whole: bool,
}

netsplit::kinds! { Message {
    "data" => Self::Data(_),
    "window" => Self::Window(_),
    "probe" => Self::Probe,
    "finish" => Self::Finish,
    "reset" => Self::Reset,
    "datagram" => Self::Datagram { .. },
} }

impl Message {
    /// See [`netsplit::Extras::payload`].
    pub(crate) fn payload(&self) -> Option<(&[u8], u16)> {
        match self {
            Message::Data(payload) => Some((&payload.bytes, 0)),
            Message::Datagram {
                header, payload, ..
            } => Some((&payload.bytes, header.to.port())),
            _ => None,
        }
    }

    pub(crate) fn truncate(&mut self, bytes: usize) {
        if let Message::Data(payload) = self {
            payload.bytes.truncate(bytes);
        }
    }
}

/// Headers are not counted, so what has no bytes fits into any window.
impl Size for Message {
    fn size(&self) -> usize {
        match self {
            Message::Data(payload) | Message::Datagram { payload, .. } => payload.bytes.len(),
            _ => 0,
        }
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Data(payload) => write!(f, "{payload}"),
            Message::Window(bytes) => write!(f, "window +{bytes}"),
            Message::Probe => f.write_str("keepalive"),
            Message::Finish => f.write_str("finish"),
            Message::Reset => f.write_str("reset"),
            Message::Datagram {
                header,
                is_copy,
                payload,
            } => match is_copy {
                true => write!(
                    f,
                    "datagram {}->{} {payload}",
                    header.from.port(),
                    header.to
                ),
                false => write!(
                    f,
                    "datagram {}->{} {payload}",
                    header.from.port(),
                    header.to.port()
                ),
            },
        }
    }
}

/// The first line of a request or response of HTTP, or the first command or reply in the protocol of Redis.
fn headline(bytes: &[u8]) -> Option<String> {
    let line = bytes.split(|it| *it == b'\n').next()?.strip_suffix(b"\r")?;
    let is_http = line.starts_with(b"HTTP/1.")
        || line.ends_with(b" HTTP/1.1")
        || line.ends_with(b" HTTP/1.0");
    if is_http {
        return Some(printable(line, LINE_WIDTH));
    }
    Some(printable(redis::headline(bytes)?, LINE_WIDTH))
}

impl fmt::Display for Payload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let length = self.bytes.len();
        if self.is_shown_whole {
            return write!(f, "data {length}B \"{}\"", self.bytes.escape_ascii());
        }
        if let Some(line) = headline(&self.bytes) {
            return write!(f, "{line} ({length}B)");
        }
        let rest = if length > PREVIEW_BYTES { "..." } else { "" };
        let shown = self.bytes[..length.min(PREVIEW_BYTES)].escape_ascii();
        write!(f, "data {length}B \"{shown}{rest}\"")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_shown_by_their_first_line_unless_asked_for_whole() {
        let shown = |bytes: &[u8], is_shown_whole| {
            let bytes = bytes.to_vec();
            Payload {
                bytes,
                is_shown_whole,
            }
            .to_string()
        };
        let request = b"GET /k1 HTTP/1.1\r\nHost: n1\r\n\r\n";
        assert_eq!(shown(request, false), "GET /k1 HTTP/1.1 (30B)");
        assert_eq!(
            shown(request, true),
            r#"data 30B "GET /k1 HTTP/1.1\r\nHost: n1\r\n\r\n""#
        );
        assert_eq!(
            shown(b"*2\r\n$3\r\nGET\r\n$2\r\nk1\r\n", false),
            "GET k1 (21B)"
        );
        assert_eq!(shown(b"\x1b[2J", false), r#"data 4B "\x1b[2J""#);
    }
}
