//! The HTTP interface of a server.

use std::convert::Infallible;
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;

use super::command::{Command, Reply};
use super::primary::Primary;
use crate::rt::net::TcpListener;
use crate::rt::spawn;

/// Header with the revision of a key.
pub(crate) const REVISION: &str = "x-revision";
/// Header with the value that a write expects: `=VALUE`, or `-` for none.
pub(crate) const EXPECTS: &str = "x-expects";

/// Serves all connections.
pub(crate) async fn serve(
    listener: TcpListener,
    primary: Arc<Primary>,
    is_backup: bool,
) -> io::Result<()> {
    loop {
        let (stream, _) = listener.accept().await?;
        let primary = Arc::clone(&primary);
        let service = service_fn(move |request| {
            let primary = Arc::clone(&primary);
            async move { Ok::<_, Infallible>(respond(handle(primary, is_backup, request).await)) }
        });
        let mut http = http1::Builder::new();
        // The `date` header would be the only part of a response that tells when it was made.
        http.auto_date_header(false);
        spawn(http.serve_connection(TokioIo::new(stream), service));
    }
}

fn respond(result: io::Result<Response<Full<Bytes>>>) -> Response<Full<Bytes>> {
    match result {
        Ok(response) => response,
        Err(error) => {
            let mut response = Response::new(Full::from(format!("{error}\n")));
            *response.status_mut() = match error.kind() {
                io::ErrorKind::InvalidInput => StatusCode::BAD_REQUEST,
                _ => StatusCode::INTERNAL_SERVER_ERROR,
            };
            response
        }
    }
}

fn bad_request(text: impl ToString) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, text.to_string())
}

async fn handle(
    primary: Arc<Primary>,
    is_backup: bool,
    request: Request<Incoming>,
) -> io::Result<Response<Full<Bytes>>> {
    let (head, body) = request.into_parts();
    let body = body.collect().await.map_err(io::Error::other)?.to_bytes();
    let body = std::str::from_utf8(&body).map_err(bad_request)?;
    let path = head.uri.path();
    if is_backup {
        let index = path.strip_prefix("/log/");
        let index = index.ok_or_else(|| bad_request("this is a backup: call the primary"))?;
        let index = index.parse().map_err(bad_request)?;
        let commands: Result<Vec<Command>, _> = body.lines().map(str::parse).collect();
        let commands = commands.map_err(bad_request)?;
        let length = to_completion(async move { primary.replicate(index, commands).await }).await?;
        return Ok(Response::new(Full::from(length.to_string())));
    }
    let key = path.strip_prefix("/keys/");
    let key = key.ok_or_else(|| bad_request("keys are below `/keys/`"))?;
    let expected = head
        .headers
        .get(EXPECTS)
        .map(|value| std::str::from_utf8(value.as_bytes()));
    let expected = expected.transpose().map_err(bad_request)?;
    let line = match (&head.method, expected) {
        (&Method::GET, _) => return Ok(render(primary.read(key).await, true)),
        (&Method::DELETE, _) => format!("delete {key}"),
        (&Method::PUT, None) => format!("put {key} {body}"),
        (&Method::PUT, Some(expected)) => format!("cas {key} {expected} {body}"),
        _ => return Err(bad_request("use GET, PUT or DELETE")),
    };
    let command = line.parse().map_err(bad_request)?;
    let reply = to_completion(async move { primary.execute(command).await }).await??;
    Ok(render(reply, false))
}

/// Runs a change of the log in a task of its own, since hyper drops the future of a request when its connection ends.
async fn to_completion<T: Send + 'static>(
    change: impl Future<Output = T> + Send + 'static,
) -> io::Result<T> {
    spawn(change).await.map_err(io::Error::other)
}

fn render(reply: Reply, is_read: bool) -> Response<Full<Bytes>> {
    let (status, revision, value) = match reply {
        Reply::Written(revision) => (StatusCode::OK, revision, None),
        Reply::Found(revision, value) if !is_read => {
            (StatusCode::PRECONDITION_FAILED, revision, value)
        }
        Reply::Found(revision, None) => (StatusCode::NOT_FOUND, revision, None),
        Reply::Found(revision, value) => (StatusCode::OK, revision, value),
    };
    let mut response = Response::new(Full::from(value.unwrap_or_default()));
    *response.status_mut() = status;
    response.headers_mut().insert(REVISION, revision.into());
    response
}
