//! Requests and responses of HTTP/1.1.

use std::collections::BTreeMap;
use std::fmt::Write;

use httparse::Status;

use crate::system::options::Exchange;
use crate::system::templates::{Variables, fill};

const MOST_HEADERS: usize = 128;

pub(super) struct Response {
    pub(super) status: u16,
    /// By their names in small letters.
    pub(super) headers: BTreeMap<String, String>,
    pub(super) body: Vec<u8>,
}

impl Response {
    /// Whether a header is a list with this word.
    pub(super) fn has_token(&self, header: &str, token: &str) -> bool {
        let mut tokens = self
            .headers
            .get(header)
            .into_iter()
            .flat_map(|it| it.split(','));
        tokens.any(|it| it.trim().eq_ignore_ascii_case(token))
    }
}

/// What a redirect changes in a request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Line {
    pub(super) method: String,
    pub(super) path: String,
}

impl Line {
    /// The request that follows a redirect, and the host with its port if that is another (RFC 9110, 15.4).
    ///
    /// Only 307 and 308 say that a write was not done, and is to be sent again.
    pub(super) fn redirected<'a>(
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
    pub(super) fn resolve<'a>(&self, location: &'a str) -> Option<(Option<&'a str>, String)> {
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

/// The bytes of a request, and its first line. `redirected` replaces that of the template. The error names the key.
pub(super) fn request(
    exchange: &Exchange,
    variables: &Variables,
    host: &str,
    redirected: Option<Line>,
) -> Result<(Vec<u8>, Line), (&'static str, String)> {
    let filled = |key, template| fill(template, variables).map_err(|why| (key, why));
    let own = match Vec::from_iter(filled("request", &exchange.request)?.split_whitespace())[..] {
        [method, path] if path.starts_with('/') => Line {
            method: method.to_owned(),
            path: path.to_owned(),
        },
        _ => {
            return Err((
                "request",
                "write a method and a path, as in \"GET /kv/{{ key }}\"".to_owned(),
            ));
        }
    };
    let line = redirected.unwrap_or_else(|| own.clone());
    let (method, path) = (&*line.method, &line.path);
    let body = match method == own.method {
        true => filled("body", &exchange.body)?,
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
    for (name, value) in &exchange.headers {
        headers.insert(name.to_ascii_lowercase(), filled("headers", value)?);
    }
    let mut text = format!("{method} {path} HTTP/1.1\r\n");
    for (name, value) in headers {
        let _ = write!(text, "{name}: {value}\r\n");
    }
    Ok(((text + "\r\n" + &body).into_bytes(), line))
}

/// The final response that these bytes begin with, if it is complete (RFC 9112, 6.3). `has_ended` says that no more will come.
pub(super) fn parse(
    mut rest: &[u8],
    method: &str,
    has_ended: bool,
) -> Result<Option<Response>, String> {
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
        _ if response.has_token("transfer-encoding", "chunked") => chunks(rest)?,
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

fn chunks(mut rest: &[u8]) -> Result<Option<Vec<u8>>, String> {
    let mut body = Vec::new();
    while let Status::Complete((start, length)) =
        httparse::parse_chunk_size(rest).or(Err("a chunk has no size"))?
    {
        if length == 0 {
            // Trailers may follow the last chunk.
            return Ok(rest.ends_with(b"\r\n\r\n").then_some(body));
        }
        let end = start.saturating_add(length as usize);
        let Some((chunk, later)) = rest.get(start..end).zip(rest.get(end.saturating_add(2)..))
        else {
            break;
        };
        body.extend(chunk);
        rest = later;
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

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
