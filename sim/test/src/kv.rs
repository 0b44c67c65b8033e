//! The functions by which clients read and write keys.

use netsplit::Outcome;
use netsplit::kv::{Request, Value};
use netsplit_workloads::calls::Response;

use crate::plan::Task;

/// A request to a server for a key, with further arguments. `None` is an error.
pub(crate) type Call<A, T> = Box<dyn Fn(String, String, A) -> Task<Option<T>> + Send + Sync>;

pub(crate) struct KvClients {
    pub(crate) get: Call<(), Option<String>>,
    pub(crate) put: Call<String, ()>,
    pub(crate) cas: Option<Call<(Option<String>, String), bool>>,
    pub(crate) delete: Option<Call<(), ()>>,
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
    /// `None` is an error.
    pub(crate) async fn ask(&self, server: String, request: Request) -> Option<Outcome<Response>> {
        let response = match (request, &self.cas) {
            (Request::Get(key), _) => {
                let found = (self.get)(server, key.to_string(), ())
                    .await?
                    .as_deref()
                    .map(value);
                let bytes = found.map_or(0, |it| it.bytes);
                Response::found(found.map(|it| it.name).into(), bytes)
            }
            (Request::Put(key, new), _) => {
                (self.put)(server, key.to_string(), text(new)).await?;
                Response::DONE
            }
            (Request::Cas(key, old, new), Some(cas)) => {
                match cas(server, key.to_string(), (old.map(text), text(new))).await? {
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
