//! The store as a system under test: which future a server runs, and how a client turns operations into requests.

use std::io::{self, ErrorKind};
use std::time::Duration;

use netsplit::kv::{Request, Response, Revision};
use netsplit_madsim::{KeyValue, Node, Operations, value};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::service;

pub(crate) struct Store;

impl KeyValue for Store {
    const NAME: &'static str = "store";
    const SERVERS: std::ops::RangeInclusive<u32> = 1..=1;

    async fn server(_: Node) {
        // A process that fails is started again.
        let _ = service::serve().await;
    }

    async fn client(node: Node, mut operations: Operations<Store>) {
        while let Some(operation) = operations.next().await {
            let request = request(&node.servers[0], &operation.request);
            match timeout(Duration::from_secs(1), request).await {
                Ok(Ok(response)) => operation.ok(response),
                Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => {
                    operation.failed()
                }
                // The server may have done it.
                _ => operation.unknown(),
            }
        }
    }
}

async fn request(server: &str, request: &Request) -> io::Result<Response> {
    let text = |known: &Option<_>| known.map_or("-".into(), value::to_text);
    let line = match request {
        Request::Get(key) => format!("get {key}\n"),
        Request::Put(key, new) => format!("put {key} {}\n", value::to_text(*new)),
        Request::Delete(key) => format!("delete {key}\n"),
        Request::Cas(key, old, new) => format!("cas {key} {} {}\n", text(old), text(&Some(*new))),
    };
    let mut stream = BufReader::new(TcpStream::connect((server, service::PORT)).await?);
    stream.write_all(line.as_bytes()).await?;
    stream.flush().await?;
    let mut response = String::new();
    stream.read_line(&mut response).await?;
    let line = response
        .strip_suffix('\n')
        .ok_or(ErrorKind::UnexpectedEof)?;
    // A complete but invalid response is a bug of the service. A panic reports it; an unknown outcome would pass.
    Ok(parse(line).unwrap_or_else(|| panic!("invalid response `{line}`")))
}

fn parse(line: &str) -> Option<Response> {
    let number = |word: &str| word.parse().ok().map(Revision);
    Some(match line.split(' ').collect::<Vec<_>>()[..] {
        ["written", revision] => Response::Written(number(revision)?),
        ["found", revision, "-"] => Response::Found(None, number(revision)?),
        ["found", revision, found] => {
            Response::Found(Some(value::from_text(found).ok()?), number(revision)?)
        }
        _ => return None,
    })
}
