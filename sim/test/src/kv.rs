//! Clients that do the operations of a workload by functions of the user.

use std::time::Duration;

use netsplit::kv::{Request, Response, Revision, Value};
use netsplit_async::time::{sleep, timeout};
use netsplit_async::{Operations, random};

use crate::plan::Task;
use crate::service::Planned;

/// Time from an operation without success to the next request.
const BACKOFF: Duration = Duration::from_millis(10);
/// A client goes back to its own server once in so many operations: one that is cut off must still be asked.
const OPERATIONS_AWAY: u64 = 8;

/// A request to a server for a key, with further arguments. `None` is an error.
pub(crate) type Call<A, T> = Box<dyn Fn(String, String, A) -> Task<Option<T>> + Send + Sync>;

pub(crate) struct KvClients {
    pub(crate) get: Call<(), Option<String>>,
    pub(crate) put: Call<String, ()>,
    pub(crate) cas: Option<Call<(Option<String>, String), bool>>,
}

/// The digits of its name, filled up to its size. A size that is too small for them follows them after an `s`.
fn text(Value { name, bytes }: Value) -> String {
    let filled = format!("{name:x<0$}", bytes as usize);
    if filled.len() > bytes as usize {
        format!("{name}s{bytes}")
    } else {
        filled
    }
}

fn value(text: &str) -> Value {
    let (name, bytes) = match text.split_once('s') {
        Some((name, bytes)) => (name, bytes.parse().ok()),
        None => (text.trim_end_matches('x'), Some(text.len() as u32)),
    };
    let Some((name, bytes)) = name.parse().ok().zip(bytes) else {
        let start = String::from_iter(text.chars().take(80));
        panic!("`get` has returned {start:?}, which no client has written")
    };
    Value { name, bytes }
}

impl KvClients {
    pub(crate) fn operations(&self) -> &'static [&'static str] {
        match self.cas {
            Some(_) => &["get", "put", "cas"],
            None => &["get", "put"],
        }
    }

    /// The outer `None` is an error, and the inner one a `cas` that has not written.
    async fn ask(&self, server: String, request: Request) -> Option<Option<Response>> {
        let written = Response::Written(Revision(0));
        Some(match (request, &self.cas) {
            (Request::Get(key), _) => {
                let found = (self.get)(server, key.to_string(), ()).await?;
                Some(Response::Found(found.as_deref().map(value), Revision(0)))
            }
            (Request::Put(key, new), _) => {
                (self.put)(server, key.to_string(), text(new)).await?;
                Some(written)
            }
            (Request::Cas(key, old, new), Some(cas)) => {
                let values = (old.map(text), text(new));
                cas(server, key.to_string(), values)
                    .await?
                    .then_some(written)
            }
            (request, _) => panic!("the clients have no function for `{request}`"),
        })
    }

    /// The `main` of the client with this number.
    pub(crate) async fn serve(
        &self,
        (number, servers): (u32, &[String]),
        patience: Duration,
        mut operations: Operations<Planned>,
    ) {
        let own = (number as usize - 1) % servers.len();
        let mut asked = own;
        while let Some(operation) = operations.next().await {
            if random::below(OPERATIONS_AWAY) == 0 {
                asked = own;
            }
            let answer = timeout(
                patience,
                self.ask(servers[asked].clone(), operation.request),
            );
            match answer.await.ok().flatten() {
                Some(Some(response)) => operation.ok(response),
                Some(None) => operation.failed(),
                None => {
                    sleep(BACKOFF).await;
                    asked = random::below(servers.len() as u64) as usize;
                    match operation.request {
                        Request::Get(_) => operation.failed(),
                        _ => operation.unknown(),
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn value_of_any_size_is_read_as_it_was_written() {
        for bytes in [0, 1, 3, 4, 16] {
            let written = Value { name: 123, bytes };
            assert_eq!(value(&text(written)), written);
        }
    }
}
