//! Client of the service.

use std::io::{self, ErrorKind};

use hyper::{Method, StatusCode};

use super::command::{Command, Reply};
use super::http::Connection;
use super::server::{EXPECTS, REVISION};

/// Does a command at the primary, or reads a key.
pub(crate) async fn call(primary: &str, key: &str, command: Option<Command>) -> io::Result<Reply> {
    if key.contains(['?', '#']) {
        let text = "a key cannot contain `?` or `#`, which end the path of a URI";
        return Err(io::Error::new(ErrorKind::InvalidInput, text));
    }
    let mut connection = Connection::open(primary).await?;
    let (method, expected, body) = match command {
        None => (Method::GET, None, String::new()),
        Some(Command::Delete(_)) => (Method::DELETE, None, String::new()),
        Some(Command::Put(_, value)) => (Method::PUT, None, value),
        Some(Command::Cas(_, expected, value)) => {
            let expected = expected.map_or("-".into(), |expected| format!("={expected}"));
            (Method::PUT, Some(expected), value)
        }
    };
    let headers: Vec<_> = expected
        .iter()
        .map(|expected| (EXPECTS, expected.as_str()))
        .collect();
    let path = format!("/keys/{key}");
    let response = connection
        .request(method.clone(), &path, &headers, body)
        .await?;
    let revision = response.headers().get(REVISION);
    let revision = revision.and_then(|revision| revision.to_str().ok()?.parse().ok());
    let revision = revision.ok_or_else(|| io::Error::other(response.body().trim_end()))?;
    let is_read = method == Method::GET;
    match response.status() {
        StatusCode::OK if !is_read => Ok(Reply::Written(revision)),
        StatusCode::OK | StatusCode::PRECONDITION_FAILED | StatusCode::NOT_FOUND => {
            let value = Some(response.into_body()).filter(|value| !value.is_empty());
            Ok(Reply::Found(revision, value))
        }
        status => Err(io::Error::other(format!("unexpected status {status}"))),
    }
}
