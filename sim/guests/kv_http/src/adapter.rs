//! The service as a system under test: `n1` is the primary, every other server a backup.

use std::io::ErrorKind;

use netsplit::kv::{Request, Response, Revision};
use netsplit_async::time::{Duration, timeout};
use netsplit_async::{KeyValue, Node, Operations, value};

use crate::service::{self, Command, Reply, Settings, client};

pub(crate) struct KvHttp;

fn address(server: &str) -> String {
    format!("{server}:8080")
}

impl KeyValue for KvHttp {
    const NAME: &'static str = "kv_http";
    const ABOUT: &'static str = "replicated key-value service over HTTP; linearizable";

    async fn server(node: Node) {
        let is_primary = node.name == node.servers[0];
        let backups = node.peers().map(address);
        let settings = Settings {
            address: "0.0.0.0:8080".into(),
            folder: "data".into(),
            backups: is_primary.then(|| backups.collect()),
        };
        // A process that fails is started again.
        let _ = service::run(settings, |_| {}).await;
    }

    async fn client(node: Node, mut operations: Operations<KvHttp>) {
        let primary = address(&node.servers[0]);
        while let Some(operation) = operations.next().await {
            let call = async {
                let key = operation.request.key().to_string();
                client::call(&primary, &key, command(&operation.request)).await
            };
            match timeout(Duration::from_secs(1), call).await {
                Ok(Ok(reply)) => operation.ok(response(reply)),
                // Nothing was sent.
                Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => {
                    operation.failed()
                }
                _ => operation.unknown(),
            }
        }
    }
}

/// The command of a request; `None` to read.
fn command(request: &Request) -> Option<Command> {
    let key = request.key().to_string();
    match request {
        Request::Get(_) => None,
        Request::Put(_, value) => Some(Command::Put(key, value::to_text(*value))),
        Request::Delete(_) => Some(Command::Delete(key)),
        Request::Cas(_, old, new) => {
            let [old, new] = [*old, Some(*new)].map(|value| value.map(value::to_text));
            Some(Command::Cas(key, old, new?))
        }
    }
}

fn response(reply: Reply) -> Response {
    let parse =
        |text: String| value::from_text(&text).expect("the service returns only written values");
    match reply {
        Reply::Written(revision) => Response::Written(Revision(revision)),
        Reply::Found(revision, text) => Response::Found(text.map(parse), Revision(revision)),
    }
}
