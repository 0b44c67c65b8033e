//! Messages between async processes: datagrams, and what TCP segments carry.

use std::fmt;

use netsplit::Size;

/// Message between two processes.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Message {
    /// UDP datagram.
    Datagram {
        /// Port of the sender.
        from: u16,
        /// Port of the receiver.
        to: u16,
        /// Content.
        data: Vec<u8>,
    },
    /// First message of the accepting side: the ports on which its process listens for other nodes. With it, a connection takes
    /// one round trip, as the handshake of TCP does, and is refused as early.
    Listening(Vec<u16>),
    /// First message of the connecting side.
    Connect {
        /// Its own port.
        from: u16,
        /// Port that it connects to.
        to: u16,
    },
    /// Bytes of a stream.
    Data(Vec<u8>),
    /// Number of bytes that the receiving process has read, and for which there is room again.
    Window(u32),
    /// End of the data in one direction.
    Finish,
    /// The sender has closed its socket with unread data. The close of a stream without this is an end of the data.
    Reset,
}

netsplit::kinds! { Message {
    "datagram" => Self::Datagram { .. },
    "listening" => Self::Listening(_),
    "connect" => Self::Connect { .. },
    "data" => Self::Data(_),
    "window" => Self::Window(_),
    "finish" => Self::Finish,
    "reset" => Self::Reset,
} }

impl Message {
    /// See [`netsplit::Extras::payload`].
    pub(crate) fn payload(&self) -> Option<(&[u8], u16)> {
        match self {
            Message::Datagram { to, data, .. } => Some((data, *to)),
            Message::Data(data) => Some((data, 0)),
            _ => None,
        }
    }

    pub(crate) fn truncate(&mut self, bytes: usize) {
        if let Message::Data(data) = self {
            data.truncate(bytes);
        }
    }
}

/// Headers of TCP and UDP are not counted: what has no content always fits into a window.
impl Size for Message {
    #[inline]
    fn size(&self) -> usize {
        match self {
            Message::Datagram { data, .. } | Message::Data(data) => data.len(),
            _ => 0,
        }
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Datagram { from, to, data } => {
                write!(f, "datagram {from}->{to} {}", Preview(data))
            }
            Message::Listening(ports) => write!(f, "listening on {ports:?}"),
            Message::Connect { from, to } => write!(f, "connect {from}->{to}"),
            Message::Data(data) => write!(f, "data {}", Preview(data)),
            Message::Window(bytes) => write!(f, "window +{bytes}"),
            Message::Finish => f.write_str("finish"),
            Message::Reset => f.write_str("reset"),
        }
    }
}

/// Length and beginning of some bytes, for traces.
pub(crate) struct Preview<'a>(pub(crate) &'a [u8]);

impl Preview<'_> {
    const LENGTH: usize = 60;
}

impl fmt::Display for Preview<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shown = &self.0[..self.0.len().min(Self::LENGTH)];
        let rest = if shown.len() < self.0.len() {
            "..."
        } else {
            ""
        };
        write!(f, "{}B \"{}{rest}\"", self.0.len(), shown.escape_ascii())
    }
}
