//! HTTP/1.1, with requests as templates.

use std::collections::BTreeMap;
use std::fmt::Write;

use httparse::Status;
use minijinja::Value;
use minijinja::value::{Serde, ValueKind};
use netsplit_histories::Op;
use netsplit_supervisor::ConnectionId;
use netsplit_testbed::scenario::ScenarioError;

use super::requests::{Ending, Filling, Reading, Requests, STREAM};
use super::streams::Streams;
use super::table::{Key, Kind, Table};
use super::tcp::locate;
use super::{Answer, Call, Client, Input, Io, Protocol, Tcp};
use crate::templates::{Variables, fixed};
use crate::text::{joined, printable};

const MOST_HEADERS: usize = 128;

#[derive(Clone)]
pub(super) struct Http {
    tcp: Tcp,
    requests: Requests,
    streams: Streams,
    /// The bodies of its streams.
    bodies: BTreeMap<ConnectionId, Body>,
    /// The first line of the last request.
    line: Line,
}

impl Protocol for Http {
    const KEYS: &'static [Key] = &[Key::new(
        "http",
        Kind::Port,
        "Port at which the servers speak HTTP.",
    )];
    const REQUEST_KEYS: Option<&'static [Key]> = Some(&[
        Key::new("headers", Kind::Texts, "Headers for HTTP."),
        Key::new("body", Kind::Text, "Body for HTTP."),
        STREAM,
    ]);

    fn read(table: &Table<'_>) -> Result<Http, ScenarioError> {
        Ok(Http {
            tcp: Tcp::new(table.get("http")),
            requests: Requests::read(table, &Response::default().variables())?,
            streams: Streams::default(),
            bodies: BTreeMap::new(),
            line: Line::default(),
        })
    }
}

impl Client for Http {
    fn invoke(&mut self, _: &Op, io: &mut Io<'_>) {
        self.requests.begin();
        if !self.streams.answer(&mut self.tcp, io) {
            self.send(None, io);
        }
    }

    fn on_input(&mut self, input: Input, io: &mut Io<'_>) {
        let Some(received) = self.tcp.receive(input, io) else {
            return;
        };
        let (id, is_stream, is_last) = (received.id, received.is_subscription, received.is_last);
        if is_stream && !self.bodies.contains_key(&id) {
            self.bodies
                .extend(Body::begin(received.bytes).map(|body| (id, body)));
        }
        let read = match self.bodies.get_mut(&id) {
            Some(body) => body.lines(received.bytes).map(Read::Lines),
            None => parse(received.bytes, &self.line.method, is_last).map(Read::Whole),
        };
        let is_old = received.bytes.starts_with(b"HTTP/1.0");
        let has_ended = match read {
            Ok(Read::Lines((lines, has_ended))) => {
                self.streams
                    .take(id, lines, &self.requests, &mut self.tcp, io);
                has_ended
            }
            Ok(Read::Whole(Some(response))) => {
                let has = |token| response.has_token("connection", token);
                if has("close") || is_old && !has("keep-alive") {
                    self.tcp.close(io);
                }
                self.take(&response, io);
                true
            }
            Ok(Read::Whole(None)) => false,
            Err(why) => return io.end(Answer::Invalid, format!("{}, and {why}", received.text())),
        };
        if is_stream && (has_ended || is_last) {
            self.streams.close(id, &mut self.tcp, io);
        }
        self.bodies.retain(|id, _| self.streams.has(*id));
    }
}

/// What a connection has brought.
enum Read {
    /// A response, if it is complete.
    Whole(Option<Response>),
    /// The next lines of a stream, and whether it has ended.
    Lines((Vec<Variables>, bool)),
}

/// The body of a stream. Each of its lines is a message.
#[derive(Clone)]
struct Body {
    is_chunked: bool,
    /// The line that is not complete yet.
    line: Vec<u8>,
}

impl Body {
    /// Removes the head of a response from these bytes, if it is complete and a success.
    fn begin(bytes: &mut Vec<u8>) -> Option<Body> {
        let (head, length) = head(bytes)
            .ok()?
            .filter(|it| (200..300).contains(&it.0.status))?;
        bytes.drain(..length);
        let is_chunked = head.has_token("transfer-encoding", "chunked");
        Some(Body {
            is_chunked,
            line: Vec::new(),
        })
    }

    /// Removes what it can read from these bytes. Returns the variables of the complete lines, and whether the body has ended.
    fn lines(&mut self, bytes: &mut Vec<u8>) -> Result<(Vec<Variables>, bool), String> {
        let (body, length, has_ended) = match self.is_chunked {
            true => chunks(bytes)?,
            false => (bytes.clone(), bytes.len(), false),
        };
        bytes.drain(..length);
        self.line.extend(body);
        let complete = self
            .line
            .iter()
            .rposition(|it| *it == b'\n')
            .map_or(0, |it| it + 1);
        let text = Vec::from_iter(self.line.drain(..complete));
        let lines = text.split(|it| *it == b'\n').map(<[u8]>::trim_ascii);
        // Server-sent events have this before each message.
        let lines = lines.map(|line| line.strip_prefix(b"data:").unwrap_or(line));
        let message = |line: &[u8]| {
            Response {
                status: 200,
                body: line.to_vec(),
                ..Response::default()
            }
            .variables()
        };
        Ok((
            lines.filter(|it| !it.is_empty()).map(message).collect(),
            has_ended,
        ))
    }
}

impl Http {
    /// Takes the whole response to a request.
    fn take(&mut self, response: &Response, io: &mut Io<'_>) {
        let Some(call) = io.call() else { return };
        let own = self.tcp.peer(io);
        let place = |authority: Option<&str>| authority.map_or(Some(own), |it| locate(it, io));
        if let Some((authority, line)) = self.line.redirected(response, call.is_read())
            && place(authority).is_some_and(|peer| self.tcp.redirect(peer))
        {
            return self.send(Some(line), io);
        }
        let mut reading = response.reading(call);
        // A server that redirects to another may not take writes, so the client has to move on.
        let location = response.headers.get("location");
        let location = location.filter(|_| matches!(response.status, 301 | 302));
        let named = location.and_then(|it| place(self.line.resolve(it)?.0));
        reading.is_accepted &= named.is_none_or(|(server, _)| server == own.0);
        if self.requests.end(reading, own.0, io) {
            self.send(None, io);
        }
    }

    /// Sends the request of the open operation. `redirected` replaces the first line of its template.
    fn send(&mut self, redirected: Option<Line>, io: &mut Io<'_>) {
        let (server, port) = self.tcp.peer(io);
        let filling = self.requests.filling(server, io);
        match filling.and_then(|it| {
            Ok((
                request(&it, &format!("{server}:{port}"), redirected)?,
                it.request,
            ))
        }) {
            Ok(((head, body, line), request)) => {
                self.streams
                    .send(&request, (head + &body).into(), &mut self.tcp, io);
                let words = [&*line.method, &line.path].into_iter();
                let words = words.chain(body.split_whitespace().take(300));
                io.effects.sent = Some(printable(joined(words, " "), 300));
                self.line = line;
            }
            Err((answer, why)) => io.end(answer, why),
        }
    }
}

#[derive(Default)]
struct Response {
    status: u16,
    /// By their names in small letters.
    headers: BTreeMap<String, String>,
    body: Vec<u8>,
}

impl Response {
    fn variables(&self) -> Variables {
        let json = serde_json::from_slice::<serde_json::Value>(&self.body);
        fixed([
            ("status", self.status.into()),
            ("headers", Value::from_pairs(self.headers.clone())),
            ("body", String::from_utf8_lossy(&self.body).into()),
            ("json", json.map_or(Value::UNDEFINED, |it| Serde(it).into())),
        ])
    }

    fn reading(&self, call: &Call) -> Reading {
        let (variables, body) = (self.variables(), String::from_utf8_lossy(&self.body));
        let (status, is_2xx) = (self.status, (200..300).contains(&self.status));
        Reading {
            text: format!("{status} {}", printable(body.trim(), 200)),
            is_ok: match status {
                // It promises nothing (RFC 9110, 15.3.3).
                202 => false,
                404 => call.is_read() || call.is_cas() || call.op.f == "delete",
                409 | 412 => call.is_cas(),
                _ => is_2xx,
            },
            is_accepted: matches!(status, 202 | 301..=303),
            has_failed: false,
            is_harmless: false,
            has_swapped: Some(is_2xx || status == 303),
            value: match variables["json"].kind() {
                _ if !is_2xx => ().into(),
                ValueKind::Undefined => body.trim().into(),
                _ => variables["json"].clone(),
            },
            variables,
        }
    }

    /// Whether a header is a list with this word.
    fn has_token(&self, header: &str, token: &str) -> bool {
        let mut tokens = self
            .headers
            .get(header)
            .into_iter()
            .flat_map(|it| it.split(','));
        tokens.any(|it| it.trim().eq_ignore_ascii_case(token))
    }
}

/// What a redirect changes in a request.
#[derive(Clone, Default)]
struct Line {
    method: String,
    path: String,
}

impl Line {
    /// The request that follows a redirect, and the host with its port if that is another (RFC 9110, 15.4).
    ///
    /// Only 307 and 308 say that a write was not done, and is to be sent again.
    fn redirected<'a>(
        &self,
        response: &'a Response,
        is_read: bool,
    ) -> Option<(Option<&'a str>, Line)> {
        let method = match (response.status, &*self.method) {
            (307 | 308, method) => method,
            (301..=303, _) if !is_read => return None,
            (301 | 302, "POST") => "GET",
            (301 | 302, method) | (303, method @ "HEAD") => method,
            (303, _) => "GET",
            _ => return None,
        };
        let (authority, path) = self.resolve(response.headers.get("location")?)?;
        let method = method.to_owned();
        Some((authority, Line { method, path }))
    }

    /// The host and the path of a location that may be relative (RFC 3986, 5.2); none if it is not HTTP.
    fn resolve<'a>(&self, location: &'a str) -> Option<(Option<&'a str>, String)> {
        let location = location.split('#').next()?;
        let own = self.path.split('?').next()?;
        let (authority, path) = match location.split_once("//") {
            Some((scheme, rest)) if !scheme.contains(['/', '?']) => {
                if !scheme.is_empty() && !scheme.eq_ignore_ascii_case("http:") {
                    return None;
                }
                let (authority, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
                (
                    Some(authority),
                    format!("/{}", path.strip_prefix('/').unwrap_or(path)),
                )
            }
            _ if location.is_empty() => (None, self.path.clone()),
            _ if location.starts_with('/') => (None, location.to_owned()),
            _ if location.starts_with('?') => (None, format!("{own}{location}")),
            _ => (None, format!("{}/{location}", own.rsplit_once('/')?.0)),
        };
        Some((authority, path))
    }
}

/// The head of a request, its body and its first line.
fn request(
    filling: &Filling,
    host: &str,
    redirected: Option<Line>,
) -> Result<(String, String, Line), Ending> {
    let own = match Vec::from_iter(filling.text("request")?.split_whitespace())[..] {
        [method, path] if path.starts_with('/') => Line {
            method: method.to_owned(),
            path: path.to_owned(),
        },
        _ => {
            let help = "write a method and a path, as in \"GET /kv/{{ key }}\"";
            return Err((Answer::Mistake(Some("request")), help.to_owned()));
        }
    };
    let line = redirected.unwrap_or_else(|| own.clone());
    let (method, path) = (&*line.method, &line.path);
    let body = match method == own.method {
        true => filling.text("body")?,
        false => String::new(),
    };
    let kind = match body.trim_start().starts_with(['{', '[']) {
        true => "application/json",
        false => "text/plain",
    };
    let mut headers = BTreeMap::from([("host".to_owned(), host.to_owned())]);
    headers.extend((!body.is_empty()).then(|| ("content-type".to_owned(), kind.to_owned())));
    let has_length = !body.is_empty() || !matches!(method, "GET" | "HEAD" | "DELETE");
    headers.extend(has_length.then(|| ("content-length".to_owned(), body.len().to_string())));
    for (name, value) in filling.request.table("headers") {
        headers.insert(name.to_ascii_lowercase(), filling.fill("headers", value)?);
    }
    let mut text = format!("{method} {path} HTTP/1.1\r\n");
    for (name, value) in headers {
        let _ = write!(text, "{name}: {value}\r\n");
    }
    Ok((text + "\r\n", body, line))
}

/// The final response that these bytes begin with, if it is complete (RFC 9112, 6.3). `has_ended` says that no more will come.
fn parse(mut rest: &[u8], method: &str, has_ended: bool) -> Result<Option<Response>, String> {
    let mut response = loop {
        let Some((response, length)) = head(rest)? else {
            return Ok(None);
        };
        rest = &rest[length..];
        if response.status >= 200 {
            break response;
        }
    };
    // A length that is repeated is still one.
    let length = response
        .headers
        .get("content-length")
        .and_then(|it| it.split(',').next());
    let body = match length.map(|it| it.trim().parse()) {
        _ if method == "HEAD" || matches!(response.status, 204 | 304) => Some(Vec::new()),
        _ if response.has_token("transfer-encoding", "chunked") => {
            let (body, _, has_ended) = chunks(rest)?;
            has_ended.then_some(body)
        }
        Some(Ok(length)) => rest.get(..length).map(<[u8]>::to_vec),
        Some(Err(_)) => return Err("its content-length is no number".to_owned()),
        None => has_ended.then(|| rest.to_vec()),
    };
    Ok(body.map(|body| {
        response.body = body;
        response
    }))
}

/// A response without its body, and the number of its bytes.
fn head(bytes: &[u8]) -> Result<Option<(Response, usize)>, String> {
    let mut room = [httparse::EMPTY_HEADER; MOST_HEADERS];
    let mut head = httparse::Response::new(&mut room);
    let Status::Complete(length) = head
        .parse(bytes)
        .map_err(|it| format!("it is no HTTP: {it}"))?
    else {
        return Ok(None);
    };
    let mut headers = BTreeMap::<String, String>::new();
    for header in head.headers.iter() {
        let all = headers.entry(header.name.to_ascii_lowercase()).or_default();
        let comma = if all.is_empty() { "" } else { ", " };
        let _ = write!(all, "{comma}{}", String::from_utf8_lossy(header.value));
    }
    let (status, body) = (head.code.unwrap_or_default(), Vec::new());
    Ok(Some((
        Response {
            status,
            headers,
            body,
        },
        length,
    )))
}

/// What the complete chunks hold, the number of their bytes, and whether the last one has come.
fn chunks(bytes: &[u8]) -> Result<(Vec<u8>, usize, bool), String> {
    let (mut body, mut rest) = (Vec::new(), bytes);
    while let Status::Complete((start, length)) =
        httparse::parse_chunk_size(rest).or(Err("a chunk has no size"))?
    {
        if length == 0 {
            // Trailers may follow the last chunk.
            return Ok((body, bytes.len() - rest.len(), rest.ends_with(b"\r\n\r\n")));
        }
        let end = start.saturating_add(length as usize);
        let Some((chunk, later)) = rest.get(start..end).zip(rest.get(end.saturating_add(2)..))
        else {
            break;
        };
        body.extend(chunk);
        rest = later;
    }
    Ok((body, bytes.len() - rest.len(), false))
}

#[cfg(test)]
mod tests {
    use netsplit_histories::Datum;

    use super::*;
    use crate::clients::requests::Request;

    #[test]
    fn response_is_complete_only_with_its_last_byte() {
        for (whole, ends_by_close) in [
            ("HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nabc", false),
            (
                "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\ncontent-length: 3\r\n\r\nabc",
                false,
            ),
            (
                "HTTP/1.1 200 OK\r\nTransfer-Encoding: Chunked\r\n\r\n2\r\nab\r\n1\r\nc\r\n0\r\nA: b\r\n\r\n",
                false,
            ),
            ("HTTP/1.0 200 OK\r\n\r\nabc", true),
        ] {
            let whole = whole.as_bytes();
            assert!(
                (0..whole.len()).all(|end| parse(&whole[..end], "GET", false).unwrap().is_none())
            );
            assert_eq!(
                parse(whole, "GET", ends_by_close).unwrap().unwrap().body,
                b"abc"
            );
        }
        assert!(parse(b"+OK\r\n", "GET", false).is_err());
    }

    #[test]
    fn stream_has_a_message_in_each_line_however_it_is_cut() {
        let whole = b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n3\r\n1\n2\r\nb\r\n3\n\ndata: 4\n\r\n0\r\n\r\n";
        let (mut bytes, mut body, mut values, mut ends) = (Vec::new(), None, Vec::new(), 0);
        for byte in whole {
            bytes.push(*byte);
            body = body.or_else(|| Body::begin(&mut bytes));
            let (lines, has_ended) = body
                .as_mut()
                .map(|it| it.lines(&mut bytes).unwrap())
                .unwrap_or_default();
            values.extend(lines.iter().map(|it| it["json"].to_string()));
            ends += u32::from(has_ended);
        }
        assert_eq!((values.join(" "), ends), ("1 23 4".to_owned(), 1));
    }

    fn response(method: &str, status: u16, header: &str) -> Response {
        let text = format!("HTTP/1.1 103 x\r\n\r\nHTTP/1.1 {status} x\r\n{header}\r\n\r\n");
        parse(text.as_bytes(), method, false).unwrap().unwrap()
    }

    #[test]
    fn some_responses_have_no_body_whatever_their_length() {
        for (method, status) in [("HEAD", 200), ("PUT", 204), ("GET", 304)] {
            assert_eq!(response(method, status, "content-length: 3").status, status);
        }
    }

    #[test]
    fn status_that_promises_nothing_acknowledges_nothing() {
        for (operation, status, expected) in [
            ("put", 204, Answer::Done(Datum::Nil)),
            ("put", 202, Answer::Accepted),
            ("cas", 202, Answer::Accepted),
            ("put", 303, Answer::Accepted),
            ("put", 304, Answer::Unknown),
            ("put", 307, Answer::Unknown),
            ("get", 202, Answer::Failed),
            ("get", 304, Answer::Failed),
        ] {
            let call = Call::sample("kv", operation);
            let reading = response("HEAD", status, "a: b").reading(&call);
            let answer = Request::default().answer(&reading, &call);
            assert_eq!(answer, Ok(expected), "{operation} {status}");
        }
    }

    #[test]
    fn write_is_sent_again_only_for_307_and_308() {
        for (status, is_read, location, expected) in [
            (307, false, "HTTP://n2:81/c?d#e", "n2:81 POST /c?d"),
            (308, false, "//n2", "n2 POST /"),
            (307, false, "https://n2/", ""),
            (301, false, "/c", ""),
            (302, false, "/c", ""),
            (303, false, "/c", ""),
            (302, true, "c?to=http://d", " GET /a/c?to=http://d"),
            (303, true, "?c", " GET /a/b?c"),
            (304, true, "/c", ""),
        ] {
            let (method, path) = ("POST".to_owned(), "/a/b?q".to_owned());
            let response = response("HEAD", status, &format!("location: {location}"));
            let next = Line { method, path }.redirected(&response, is_read);
            let next =
                next.map(|(host, it)| format!("{} {} {}", host.unwrap_or(""), it.method, it.path));
            assert_eq!(next.unwrap_or_default(), expected, "{status} {location}");
        }
    }
}
