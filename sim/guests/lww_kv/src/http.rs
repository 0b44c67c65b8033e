//! HTTP for clients: `GET /KEY`, `DELETE /KEY`, and `PUT /KEY` with the value as its body.

use std::io::{self, BufRead, BufReader, ErrorKind, Read, Write};
use std::net::TcpStream;

use bytes::Bytes;

use crate::bugs::Bug;
use crate::store::Store;

pub(crate) const PORT: u16 = 8080;
const MAX_HEAD_BYTES: u64 = 16 << 10;
const MAX_VALUE_BYTES: usize = 32 << 20;

struct Request {
    method: String,
    key: String,
    body: Bytes,
}

fn read_request(reader: &mut impl BufRead) -> io::Result<Request> {
    let mut head = Vec::new();
    let mut limited = reader.by_ref().take(MAX_HEAD_BYTES);
    while !head.ends_with(b"\r\n\r\n") {
        if limited.read_until(b'\n', &mut head)? == 0 {
            return Err(ErrorKind::UnexpectedEof.into());
        }
    }
    let mut headers = [httparse::EMPTY_HEADER; 32];
    let mut request = httparse::Request::new(&mut headers);
    request.parse(&head).or(Err(ErrorKind::InvalidData))?;
    let mut headers = request.headers.iter();
    let length = match headers.find(|header| header.name.eq_ignore_ascii_case("content-length")) {
        Some(header) => String::from_utf8_lossy(header.value).parse().ok(),
        None => Some(0),
    };
    let length = length.filter(|&length| length <= MAX_VALUE_BYTES);
    let mut body = vec![0; length.ok_or(ErrorKind::InvalidData)?];
    reader.read_exact(&mut body)?;
    Ok(Request {
        method: request.method.unwrap_or_default().to_owned(),
        key: request.path.unwrap_or_default().to_owned(),
        body: body.into(),
    })
}

fn respond(mut stream: &TcpStream, status: &str, body: &[u8]) -> io::Result<()> {
    let head = format!(
        "HTTP/1.1 {status}\r\nContent-Length: {}\r\n\r\n",
        body.len()
    );
    stream.write_all(&[head.as_bytes(), body].concat())
}

fn is_open(stream: &TcpStream) -> io::Result<bool> {
    stream.set_nonblocking(true)?;
    let peeked = stream.peek(&mut [0]);
    stream.set_nonblocking(false)?;
    Ok(peeked.map_or_else(
        |error| error.kind() == ErrorKind::WouldBlock,
        |length| length > 0,
    ))
}

fn write(store: &Store, stream: &TcpStream, key: &str, value: Option<Bytes>) -> io::Result<()> {
    let entry = store.write(key, value);
    if Bug::CancelStopsReplication.is_on() && is_open(stream)? {
        store.update_outboxes(&mut store.lock(), |outbox| outbox.push(&entry));
    }
    respond(stream, "200 OK", b"")
}

/// Serves one connection.
pub(crate) fn serve(store: &Store, stream: TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let mut reader = BufReader::new(&stream);
    loop {
        let Request { method, key, body } = match read_request(&mut reader) {
            Err(error) if error.kind() == ErrorKind::InvalidData => {
                return respond(&stream, "400 Bad Request", b"");
            }
            request => request?,
        };
        match method.as_str() {
            "GET" => {
                let value = store.lock().table.get(&key);
                match value {
                    Some(value) => respond(&stream, "200 OK", &value)?,
                    None => respond(&stream, "404 Not Found", b"")?,
                }
            }
            "PUT" => write(store, &stream, &key, Some(body))?,
            "DELETE" => write(store, &stream, &key, None)?,
            _ => respond(&stream, "405 Method Not Allowed", b"")?,
        }
    }
}
