//! What the clients of a run have seen of the effects of their writes. It shows that the requests do what their names say.

use std::collections::{BTreeMap, BTreeSet};

use netsplit::{NodeId, Outcome};
use netsplit_histories::Datum;
use netsplit_workloads::Keys;

use netsplit_workloads::calls::{Response, damage};

use crate::clients::{Call, steps};

/// A server in one of its lives.
pub(crate) type Life = (NodeId, u32);

/// The responses after which a trial of a named workload may end. Its checker needs some to find a request that is wrong.
const RESPONSES_OF_TRIAL: u32 = 100;

#[derive(Default)]
pub(crate) struct Evidence {
    /// Whether the scenario names its workload, whose results may then be anything.
    is_named: bool,
    /// Each write of a number that was begun, by that number.
    writes: BTreeMap<i64, Call>,
    /// Where a key was last seen with a value, and whether a `delete` has succeeded since.
    present: BTreeMap<(Option<u64>, Life), bool>,
    /// The first written value that was read. It proves nothing, since an expression may always give this number.
    first_read: Option<i64>,
    /// The first result for each key, until one has differed.
    results: BTreeMap<Option<u64>, Datum>,
    has_differed: bool,
    responses: u32,
    /// The operations that have succeeded. A `cas` has if it has replaced a value.
    pub(super) succeeded: BTreeSet<&'static str>,
    /// The operations whose effect a read has shown.
    shown: BTreeSet<&'static str>,
    /// The first response with a damaged value, in words.
    pub(super) damage: Option<String>,
    /// Only a trial has this.
    pub(crate) examples: Option<Examples>,
}

/// Requests with their responses, in words.
#[derive(Default)]
pub(crate) struct Examples {
    /// The operations that the trial is to prove.
    pub(super) wanted: Vec<&'static str>,
    /// The value of the only key, according to the responses.
    held: Datum,
    /// The last one of each operation, and whether it is telling: a read of a written key, or a `cas` with the right old value.
    last: BTreeMap<&'static str, (bool, String)>,
    /// The operation whose response was not understood, and why.
    pub(crate) invalid: Option<(&'static str, String)>,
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

    pub(crate) fn add(&mut self, call: &Call, outcome: &Outcome<Response>, text: String) {
        let (old, new) = call.values();
        let is_telling = !self.held.is_nil() && old.is_none_or(|old| *old == self.held);
        if is_telling || self.last.get(call.name).is_none_or(|it| !it.0) {
            self.last.insert(call.name, (is_telling, text));
        }
        if matches!(
            outcome,
            Outcome::Ok(Response::Done { .. } | Response::Accepted)
        ) {
            self.held = new.clone();
        }
    }
}

/// Whether the effect of a write counts. A `cas` that only creates keys has not been seen to compare.
fn counts(write: &Call) -> bool {
    write.values().0.is_none_or(|old| !old.is_nil())
}

impl Evidence {
    pub(super) fn new(is_named: bool) -> Evidence {
        Evidence {
            is_named,
            ..Evidence::default()
        }
    }

    /// Whether an operation that writes has succeeded, and a read has shown its effect.
    pub(super) fn proves(&self, operation: &str) -> bool {
        let is_implied = self.has_differed && !["cas", "delete"].contains(&operation);
        self.succeeded.contains(operation) && (self.shown.contains(operation) || is_implied)
    }

    /// Whether this is a trial that has its result.
    pub(crate) fn ends_trial(&self) -> bool {
        let is_long_enough = !self.is_named || self.responses >= RESPONSES_OF_TRIAL;
        (self.examples.as_ref()).is_some_and(|trial| {
            trial.invalid.is_some()
                || is_long_enough && trial.wanted.iter().all(|it| self.proves(it))
        })
    }

    pub(crate) fn begin(&mut self, call: &Call) {
        if let Some(number) = call.values().1.int() {
            self.writes.insert(number, call.clone());
        }
    }

    /// Takes the response of a server.
    pub(crate) fn end(&mut self, call: &Call, server: Life, response: &Response) {
        let is_done = matches!(response, Response::Done { .. } | Response::Accepted);
        if call.returns_value() || is_done && counts(call) {
            self.succeeded.insert(call.name);
        }
        self.responses += 1;
        let (key, is_register) = (call.op.key, call.workload.keys == Keys::Required);
        let Response::Found { value, .. } = response else {
            if call.name == "delete" {
                let places = self.present.iter_mut().filter(|it| it.0.0 == key);
                places.for_each(|(_, is_deleted)| *is_deleted = true);
            }
            return;
        };
        if self.damage.is_none() && damage(value).is_some() {
            self.damage = Some(format!("{call} at {} {response}", server.0));
        }
        match value {
            Datum::Int(_) if is_register => {
                self.present.insert((key, server), false);
                self.read(call, value);
            }
            Datum::Nil if self.present.remove(&(key, server)) == Some(true) => {
                self.shown.insert("delete");
            }
            _ => value.elements().iter().for_each(|it| self.read(call, it)),
        }
        // No read returns the amounts that were added to a counter.
        if self.is_named || !is_register && value.int().is_some() {
            self.compare(call, value);
        }
    }

    fn read(&mut self, call: &Call, value: &Datum) {
        let Some((&number, write)) = value.int().and_then(|it| self.writes.get_key_value(&it))
        else {
            return;
        };
        let is_read_back = call.is_read() && write.op.key == call.op.key;
        if is_read_back && *self.first_read.get_or_insert(number) != number && counts(write) {
            self.shown.insert(write.name);
        }
    }

    /// Compares a result with the first one for its key. Those of a transaction are its reads.
    fn compare(&mut self, call: &Call, value: &Datum) {
        let mut compare = |key, value: &Datum| {
            let first = self.results.entry(key).or_insert_with(|| value.clone());
            self.has_differed |= first != value;
        };
        let Some(asked) = steps(&call.op.value) else {
            return compare(call.op.key, value);
        };
        for (asked, done) in asked.iter().zip(value.elements()) {
            if let ([_, key, Datum::Nil], [.., read]) = (asked.elements(), done.elements()) {
                compare(key.int().map(i64::cast_unsigned), read);
            }
        }
    }
}
