//! What the clients of a run have seen of the effects of their writes. It shows that the requests do what their names say.

use std::collections::{BTreeMap, BTreeSet};

use netsplit::kv::{Key, Value};
use netsplit::{NodeId, Outcome};

use super::operation::{Request, Response};

/// A server in one of its lives.
pub(super) type Life = (NodeId, u32);

#[derive(Default)]
pub(super) struct Evidence {
    /// Each write of a value that was begun, by the name of that value.
    writes: BTreeMap<u64, Request>,
    /// Where a key was last seen with a value, and whether a `delete` has succeeded since.
    present: BTreeMap<(Key, Life), bool>,
    /// The first written value that was read. It proves nothing, since an expression may always give this number.
    first_read: Option<u64>,
    /// The first sum that was read from each counter.
    sums: BTreeMap<Key, i64>,
    /// The operations that have succeeded. A `cas` has if it has replaced a value.
    pub(super) succeeded: BTreeSet<&'static str>,
    /// The operations whose effect a read has shown.
    shown: BTreeSet<&'static str>,
    /// Only a trial has this.
    pub(super) examples: Option<Examples>,
}

/// Requests with their responses, in words.
#[derive(Default)]
pub(super) struct Examples {
    /// The operations that the trial is to prove.
    pub(super) wanted: Vec<&'static str>,
    /// The value of the only key, according to the responses.
    held: Option<i64>,
    /// The last one of each operation, and whether it is telling: a read of a written key, or a `cas` with the right old value.
    last: BTreeMap<&'static str, (bool, String)>,
    /// The operation whose response was not understood, and why.
    pub(super) invalid: Option<(&'static str, String)>,
}

impl Examples {
    pub(super) fn wanting(wanted: Vec<&'static str>) -> Examples {
        Examples {
            wanted,
            ..Examples::default()
        }
    }

    pub(super) fn of(&self, operation: &str) -> Option<&str> {
        self.last.get(operation).map(|it| &*it.1)
    }

    pub(super) fn add(&mut self, request: &Request, outcome: &Outcome<Response>, text: String) {
        let operation = request.operation().unwrap_or_default();
        let is_telling = match operation {
            "cas" => self.held.is_some() && request.old().map(u64::cast_signed) == self.held,
            _ => self.held.is_some(),
        };
        if is_telling || self.last.get(operation).is_none_or(|it| !it.0) {
            self.last.insert(operation, (is_telling, text));
        }
        if matches!(outcome, Outcome::Ok(Response::Done | Response::Accepted)) {
            self.held = request.number();
        }
    }
}

/// Whether the effect of a write counts. A `cas` that only creates keys has not been seen to compare.
fn counts(write: &Request) -> bool {
    write.operation() != Some("cas") || write.old().is_some()
}

impl Evidence {
    /// Whether an operation that writes has succeeded, and a read has shown its effect.
    pub(super) fn proves(&self, operation: &str) -> bool {
        self.succeeded.contains(operation) && self.shown.contains(operation)
    }

    /// Whether this is a trial that has its result.
    pub(super) fn ends_trial(&self) -> bool {
        (self.examples.as_ref())
            .is_some_and(|it| it.invalid.is_some() || it.wanted.iter().all(|it| self.proves(it)))
    }

    pub(super) fn begin(&mut self, request: &Request) {
        if let Some(value) = request.value() {
            self.writes.insert(value.name, request.clone());
        }
    }

    /// Takes the response of a server. Its values get the sizes with which they were written, since only their names are read.
    pub(super) fn end(&mut self, request: &Request, server: Life, response: &mut Response) {
        let (Some(operation), Some(key)) = (request.operation(), request.key()) else {
            return;
        };
        let is_done = matches!(response, Response::Done | Response::Accepted);
        if operation == "get" || is_done && counts(request) {
            self.succeeded.insert(operation);
        }
        match response {
            _ if operation == "delete" => {
                let places = self.present.iter_mut().filter(|it| it.0.0 == key);
                places.for_each(|(_, is_deleted)| *is_deleted = true);
            }
            Response::Found(Some(value)) => {
                self.present.insert((key, server), false);
                self.read(request, value);
            }
            Response::Found(None) if self.present.remove(&(key, server)) == Some(true) => {
                self.shown.insert("delete");
            }
            Response::Elements(all) => all.iter_mut().for_each(|it| self.read(request, it)),
            Response::Sum(sum) if *self.sums.entry(key).or_insert(*sum) != *sum => {
                self.shown.insert("add");
            }
            _ => {}
        }
    }

    fn read(&mut self, request: &Request, value: &mut Value) {
        let Some(write) = self.writes.get(&value.name) else {
            return;
        };
        *value = write.value().unwrap_or(*value);
        let is_read_back = request.operation() == Some("get") && write.key() == request.key();
        if is_read_back && *self.first_read.get_or_insert(value.name) != value.name && counts(write)
        {
            self.shown.extend(write.operation());
        }
    }
}
