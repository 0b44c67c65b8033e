//! As much of HTTP/1.1 as the server needs: a request is `POST /` with an operation as its body, and a response has JSON.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpStream;

pub(crate) const OK: u16 = 200;
pub(crate) const BAD_REQUEST: u16 = 400;
/// The state has refused the operation, and has not changed.
pub(crate) const CONFLICT: u16 = 409;
/// The primary may have got the operation, and has not answered.
pub(crate) const BAD_GATEWAY: u16 = 502;
/// The primary has certainly not got the operation.
pub(crate) const UNAVAILABLE: u16 = 503;

pub(crate) struct Response {
    pub(crate) status: u16,
    pub(crate) body: String,
}

impl Response {
    pub(crate) fn new(status: u16, body: impl ToString) -> Response {
        let body = body.to_string();
        Response { status, body }
    }
}

/// One end of a connection. It has no timeout, so a peer that never answers blocks its thread for good.
pub(crate) struct Connection(BufReader<TcpStream>);

impl Connection {
    pub(crate) fn new(stream: TcpStream) -> Connection {
        Connection(BufReader::new(stream))
    }

    pub(crate) fn open(address: &str) -> io::Result<Connection> {
        TcpStream::connect(address).map(Connection::new)
    }

    /// Sends a request, and waits for its response.
    pub(crate) fn ask(&mut self, request: &str) -> io::Result<Response> {
        self.send("POST / HTTP/1.1", request)?;
        let (status_line, body) = self.receive()?;
        let status = status_line.split(' ').nth(1).unwrap_or_default();
        let status = status.parse().map_err(io::Error::other)?;
        Ok(Response { status, body })
    }

    /// Waits for a request, and returns its body.
    pub(crate) fn next_request(&mut self) -> io::Result<String> {
        self.receive().map(|(_, body)| body)
    }

    pub(crate) fn respond(&mut self, response: &Response) -> io::Result<()> {
        self.send(&format!("HTTP/1.1 {} ", response.status), &response.body)
    }

    fn send(&mut self, first_line: &str, body: &str) -> io::Result<()> {
        let length = body.len();
        let message = format!("{first_line}\r\nContent-Length: {length}\r\n\r\n{body}");
        self.0.get_mut().write_all(message.as_bytes())
    }

    /// Returns the first line and the body of a message. A message that is cut short is an error.
    fn receive(&mut self) -> io::Result<(String, String)> {
        let (first_line, mut length) = (self.line()?, 0);
        while let Some((name, value)) = self.line()?.split_once(':') {
            if name.eq_ignore_ascii_case("content-length") {
                length = value.trim().parse().map_err(io::Error::other)?;
            }
        }
        let body = io::read_to_string(self.0.by_ref().take(length))?;
        match body.len() as u64 == length {
            true => Ok((first_line, body)),
            false => Err(io::ErrorKind::UnexpectedEof.into()),
        }
    }

    fn line(&mut self) -> io::Result<String> {
        let mut line = String::new();
        self.0.read_line(&mut line)?;
        let whole = line.strip_suffix("\r\n").map(str::to_owned);
        whole.ok_or_else(|| io::ErrorKind::UnexpectedEof.into())
    }
}
