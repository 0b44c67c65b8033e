//! What peers say to each other, in frames that begin with their length.
//!
//! Each server dials every peer, and sends its requests on that connection. Each request but `Entries` has an answer.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::bugs::Bug;
use crate::table::{Digest, Entry, Head, Source};

pub(crate) const PORT: u16 = 7000;
/// Neither side of a connection keeps the other waiting for longer than this.
pub(crate) const HEARTBEAT: Duration = Duration::from_millis(500);
/// A connection that makes no progress for this long is closed.
const TIMEOUT: Duration = Duration::from_millis(1500);
pub(crate) const CHUNK_ENTRIES: usize = 16;
/// A chunk ends with the value that fills it.
pub(crate) const CHUNK_BYTES: usize = 64 << 10;
const MAX_FRAME_BYTES: usize = 64 << 20;

#[derive(Serialize, Deserialize)]
pub(crate) enum Request {
    /// Names the server that has dialled.
    Hello(String),
    /// One chunk of entries.
    Entries(Source, Vec<Entry>),
    /// Asks for an answer when all entries are on the disk. It also serves as a heartbeat.
    Flush,
    /// Asks which of these entries the peer lacks.
    Offer(Source, Vec<Head>),
    /// Asks in which buckets the peer differs.
    Compare(Box<Digest>),
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Reply {
    /// The peer is still reading, or waits for its disk.
    Heartbeat,
    /// The answer, with the positions in an offer or a digest that the request has asked for.
    Done(BTreeSet<usize>),
}

pub(crate) fn configure(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.set_write_timeout(Some(TIMEOUT))
}

pub(crate) fn send(mut stream: &TcpStream, message: &impl Serialize) -> io::Result<()> {
    let payload = postcard::to_vec(message).map_err(io::Error::other)?;
    let frame = [&(payload.len() as u32).to_le_bytes(), &payload[..]].concat();
    loop {
        match stream.write_all(&frame) {
            Err(error)
                if error.kind() == ErrorKind::WouldBlock && Bug::ResendsPartialFrame.is_on() => {}
            result => return result,
        }
    }
}

pub(crate) fn receive<T: DeserializeOwned>(reader: &mut impl Read) -> io::Result<T> {
    let mut length = [0; 4];
    reader.read_exact(&mut length)?;
    let length = u32::from_le_bytes(length) as usize;
    if length > MAX_FRAME_BYTES {
        return Err(io::Error::other(format!("a frame has {length} bytes")));
    }
    let mut payload = vec![0; length];
    let read = reader.read_exact(&mut payload);
    if !Bug::AppliesCutFrame.is_on() {
        read?;
    }
    postcard::from_bytes(&payload).map_err(io::Error::other)
}
