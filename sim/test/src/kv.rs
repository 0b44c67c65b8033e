//! The functions by which clients read and write keys.

use netsplit::Outcome;
use netsplit::kv::Request;
use netsplit_histories::Datum;
use netsplit_workloads::calls::{Response, filled};

use crate::plan::Task;
use crate::service::TestRun;

/// A request to a server for a key, with further arguments. `None` is an error.
pub(crate) type Call<A, T> = Box<dyn Fn(String, String, A) -> Task<Option<T>> + Send + Sync>;

pub(crate) struct KvClients {
    pub(crate) get: Call<(), Option<String>>,
    pub(crate) put: Call<String, ()>,
    pub(crate) cas: Option<Call<(Option<String>, String), bool>>,
    pub(crate) delete: Option<Call<(), ()>>,
}

/// The response to a `get`. For binaries the mode `system` knows the writes, and compares the text with them.
fn found(text: Option<String>) -> Response {
    let run = TestRun::current();
    let run = run.borrow();
    let contents = &run.calls.0.contents;
    let value = match text {
        None => Datum::Nil,
        Some(text) if run.mode.plan.binaries.is_some() => Datum::Text(text),
        Some(text) => contents.read_filled(&text),
    };
    let bytes = contents.size(&value);
    Response::found(value, bytes)
}

impl KvClients {
    /// `None` is an error.
    pub(crate) async fn ask(&self, server: String, request: Request) -> Option<Outcome<Response>> {
        let response = match (request, &self.cas) {
            (Request::Get(key), _) => found((self.get)(server, key.to_string(), ()).await?),
            (Request::Put(key, new), _) => {
                (self.put)(server, key.to_string(), filled(new)).await?;
                Response::DONE
            }
            (Request::Cas(key, old, new), Some(cas)) => {
                match cas(server, key.to_string(), (old.map(filled), filled(new))).await? {
                    true => Response::DONE,
                    false => return Some(Outcome::Failed),
                }
            }
            (Request::Delete(key), _) if let Some(delete) = &self.delete => {
                delete(server, key.to_string(), ()).await?;
                Response::DONE
            }
            (request, _) => panic!("the clients have no function for `{request}`"),
        };
        Some(Outcome::Ok(response))
    }
}
