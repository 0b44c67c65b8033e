//! Transactions on lists or on registers, under an [`Isolation`] level. These are Elle's workloads `list-append` and `rw-register`.
//!
//! Prefer lists: a read of a list shows the order of all its appends, so the checker finds far more than for registers.
//!
//! A transaction has one to four steps. Ten keys at most are in use at a time, fewer if the scenario has fewer `keys`, but three at
//! least. After 32 transactions that may write, the workload goes on to the next ten: `k0` to `k9`, then `k10` to `k19`. So a list
//! has 128 elements at most. Some reads go back to the ten keys before. A run ends with a read of each ten keys that it has written.

use std::fmt;
use std::sync::Arc;

use netsplit::custom_guarantee::Closing;
use netsplit::hash::mix;
use netsplit::kv::{Key, Value};
use netsplit::plural::counted;
use netsplit::{CustomGuarantee, Mode, NodeId, OpArgs, OpKind, Operation, Protocol, SortedSet};
use netsplit_checkers::{self as checkers, Findings, Outcome, transactions as elle};
use serde::{Deserialize, Serialize};

use super::adapter::findings;
pub use super::isolation::Isolation;
use super::{RunNames, Translation, from_checker, joined};
use crate::run::may_only_lag;

const MAX_STEPS: u64 = 4;
const ACTIVE_KEYS: u64 = 10;
const TRANSACTIONS_PER_GENERATION: u64 = 32;
/// A read whose value has this name, plus the number of a generation, reads all keys of that. No run has so many values.
const WHOLE_GENERATION: u64 = 1 << 40;

/// A transaction: its steps, in order.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Request(pub Vec<Step>);

/// A step of a transaction. Each value is written once in a run.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Step {
    /// Reads a list or a register, with the earlier steps of this transaction applied.
    Read(Key),
    /// Appends to a list.
    Append(Key, Value),
    /// Writes a register.
    Write(Key, Value),
}

/// Response to a client.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Response {
    /// The transaction was done. For each [`Step::Read`], in order, it has the elements of the list, or the value of the register if
    /// there is one.
    Committed(Vec<Vec<Value>>),
    /// It had no effect, and never will.
    Aborted,
}

impl Request {
    /// Whether it reads only.
    pub fn is_read(&self) -> bool {
        self.0.iter().all(|step| matches!(step, Step::Read(_)))
    }
}

/// Operations `read` and `txn` on lists, for modes whose requests include these.
pub const fn list_operations<M: Mode<Request: From<Request>>>() -> [Operation<M>; 2] {
    let about = "read and append to lists in one transaction";
    let txn = |_: &_, args| transaction(args, Some(Step::Append)).into();
    [read(), Operation::new("txn", about, OpKind::Write, txn)]
}

/// Operations `read` and `txn` on registers, for modes whose requests include these.
pub const fn register_operations<M: Mode<Request: From<Request>>>() -> [Operation<M>; 2] {
    let about = "read and write registers in one transaction";
    let txn = |_: &_, args| transaction(args, Some(Step::Write)).into();
    [read(), Operation::new("txn", about, OpKind::Write, txn)]
}

const fn read<M: Mode<Request: From<Request>>>() -> Operation<M> {
    let about = "read some keys in one transaction";
    Operation::new("read", about, OpKind::Read, |_, args| {
        transaction(args, None).into()
    })
}

/// Derives the steps from the key and the unique value of an operation. With `write`, at least one of them is such a step.
fn transaction(args: OpArgs, write: Option<fn(Key, Value) -> Step>) -> Request {
    let (name, first) = (args.value.name, u64::from(args.key.0) % ACTIVE_KEYS);
    if write.is_none() && name >= WHOLE_GENERATION {
        return whole(name - WHOLE_GENERATION);
    }
    let draw = |purpose: u64, below: u64| mix(mix(mix(name) ^ first) ^ purpose) % below;
    let length = 1 + draw(0, MAX_STEPS);
    let certain_write = draw(1, length);
    let generation = name / TRANSACTIONS_PER_GENERATION;
    let step = |place: u64| {
        let draw = |purpose: u64, below| draw((place + 1) << 8 | purpose, below);
        let key = |generation: u64| {
            // `OpArgs` does not tell the number of keys, but those up to this one exist.
            let within = if place == 0 {
                first
            } else {
                draw(0, first.max(2) + 1)
            };
            Key((generation.wrapping_mul(ACTIVE_KEYS) + within) as u32)
        };
        match write {
            Some(write) if place == certain_write || draw(1, 3) == 0 => {
                let name = name * MAX_STEPS + place;
                write(key(generation), Value { name, ..args.value })
            }
            _ if place > 0 && draw(2, 6) == 0 => Step::Read(key(generation.saturating_sub(1))),
            _ => Step::Read(key(generation)),
        }
    };
    Request((0..length).map(step).collect())
}

/// A read of all keys of a generation.
fn whole(generation: u64) -> Request {
    let key = |within| Key((generation.wrapping_mul(ACTIVE_KEYS) + within) as u32);
    Request((0..ACTIVE_KEYS).map(key).map(Step::Read).collect())
}

/// The guarantee `isolation` for a mode with these requests and responses, and the [`list_operations`].
pub fn lists<P: Protocol<Request = Request, Response = Response>>(
    level: Isolation,
) -> CustomGuarantee<P> {
    lists_with_view(level, view)
}

/// The guarantee `isolation` for a mode with these requests and responses, and the [`register_operations`].
pub fn registers<P: Protocol<Request = Request, Response = Response>>(
    level: Isolation,
) -> CustomGuarantee<P> {
    registers_with_view(level, view)
}

fn view(request: &Request, response: Option<&Response>) -> Option<(Request, Option<Response>)> {
    Some((request.clone(), response.cloned()))
}

/// [`lists`] for other requests and responses, which `view` translates.
pub fn lists_with_view<P: Protocol>(
    level: Isolation,
    view: impl Fn(&P::Request, Option<&P::Response>) -> Option<(Request, Option<Response>)>
    + Send
    + Sync
    + 'static,
) -> CustomGuarantee<P> {
    guarantee(Data::Lists, level, view)
}

/// [`registers`] for other requests and responses, which `view` translates.
pub fn registers_with_view<P: Protocol>(
    level: Isolation,
    view: impl Fn(&P::Request, Option<&P::Response>) -> Option<(Request, Option<Response>)>
    + Send
    + Sync
    + 'static,
) -> CustomGuarantee<P> {
    guarantee(Data::Registers, level, view)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Data {
    Lists,
    Registers,
}

/// For each read of a transaction, the names of the values that it has shown.
type Reads = Vec<Vec<u64>>;

fn guarantee<P: Protocol>(
    data: Data,
    level: Isolation,
    view: impl Fn(&P::Request, Option<&P::Response>) -> Option<(Request, Option<Response>)>
    + Send
    + Sync
    + 'static,
) -> CustomGuarantee<P> {
    let view = Arc::new(view);
    let own_view = view.clone();
    let translation = move |request: &_, response: Option<&_>| {
        let (request, response) = own_view(request, response)?;
        Some(translate(data, request, response))
    };
    let about = "transactions show no anomaly that their isolation level forbids";
    let check = move |history: Vec<_>, names: &RunNames| check(data, level, &history, names);
    let guarantee = from_checker("isolation", about, translation.clone(), check);
    guarantee.with_closing_reads(move |closing| {
        match closing.is_first() || may_only_lag(&findings(closing.history, &translation, check)) {
            true => reads_of_all_keys(closing, &|request| Some(view(request, None)?.0)),
            false => Vec::new(),
        }
    })
}

/// A read of each generation that was written. A mode whose read is not the ready one gets none.
fn reads_of_all_keys<P: Protocol>(
    closing: &Closing<'_, P>,
    view: &dyn Fn(&P::Request) -> Option<Request>,
) -> Vec<(NodeId, P::Request)> {
    let answered = closing
        .history
        .operations
        .iter()
        .filter(|it| it.response().is_some());
    let steps = answered
        .filter_map(|it| view(it.request))
        .flat_map(|it| it.0);
    let generations = SortedSet::from_iter(steps.filter_map(|step| match step {
        Step::Append(key, _) | Step::Write(key, _) => Some(u64::from(key.0) / ACTIVE_KEYS),
        Step::Read(_) => None,
    }));
    let reads = generations.into_iter().filter_map(|generation| {
        let (key, name, known) = (Key(0), WHOLE_GENERATION + generation, None);
        let value = Value { name, bytes: 0 };
        let request = (closing.read)(OpArgs { key, value, known })?;
        (view(&request)? == whole(generation)).then_some(request)
    });
    closing.clients.iter().copied().cycle().zip(reads).collect()
}

fn translate(
    data: Data,
    request: Request,
    response: Option<Response>,
) -> Translation<Request, Reads> {
    let reads = match response {
        None => return Translation::new(request, None),
        Some(Response::Aborted) => return Translation::failed(request),
        Some(Response::Committed(reads)) => reads,
    };
    let asked = request.0.iter().filter(|it| matches!(it, Step::Read(_)));
    let asked = asked.count();
    if reads.len() != asked {
        return Translation::malformed(
            request,
            format!("the results of {}", counted(asked as u64, "read")),
        );
    }
    if data == Data::Registers && reads.iter().any(|read| read.len() > 1) {
        return Translation::malformed(request, "at most one value in a register");
    }
    let names = |read: &Vec<Value>| read.iter().map(|it| it.name).collect();
    Translation::new(request, Some(reads.iter().map(names).collect()))
}

fn check(
    data: Data,
    level: Isolation,
    history: &[checkers::Operation<Request, Reads>],
    names: &RunNames,
) -> Findings {
    let mut all = elle::Transactions::default();
    for (index, operation) in history.iter().enumerate() {
        let outcome = match operation.outcome {
            Outcome::Ok(_) => Outcome::Ok(()),
            Outcome::Failed => Outcome::Failed,
            Outcome::Unknown => Outcome::Unknown,
        };
        let mut reads = operation.output().into_iter().flatten();
        let steps = operation.input.0.iter().filter_map(|step| {
            Some(match (*step, data) {
                (Step::Append(key, value), _) => elle::Step::Append(key.0.into(), value.name),
                (Step::Write(key, value), _) => elle::Step::Write(key.0.into(), value.name),
                (Step::Read(key), Data::Lists) => {
                    elle::Step::ReadList(key.0.into(), Some(reads.next()?))
                }
                (Step::Read(key), Data::Registers) => {
                    elle::Step::Read(key.0.into(), reads.next()?.first().copied())
                }
            })
        });
        let mut transaction = elle::Transaction::new(index, outcome).by(operation.process);
        transaction.is_final = names.is_closing_read(index);
        all.push(
            transaction.between(operation.invoked, operation.returned),
            steps,
        );
    }
    let options = level.options();
    let mut findings = match data {
        Data::Lists => elle::list_append(&all, &options, names),
        Data::Registers => elle::rw_register(&all, &options, names),
    };
    elle::check_final_reads(&all, &options, names, &mut findings);
    findings
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Step::Read(key) => write!(f, "read {key}"),
            Step::Append(key, value) => write!(f, "append {key} {value}"),
            Step::Write(key, value) => write!(f, "write {key}={value}"),
        }
    }
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&joined(&self.0, ", "))
    }
}

impl fmt::Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Response::Committed(reads) = self else {
            return f.write_str("aborted");
        };
        f.write_str("committed")?;
        (reads.iter()).try_for_each(|read| write!(f, " [{}]", joined(read, " ")))
    }
}

#[cfg(test)]
mod tests {
    use netsplit::{SortedMap, SortedSet};

    use super::*;

    #[test]
    fn transactions_write_unique_values_to_bounded_lists() {
        let (mut lengths, mut values) = (SortedMap::new(), SortedSet::new());
        for name in 1..10_000 {
            let (key, value) = (Key(name as u32 % 2), Value { name, bytes: 8 });
            let args = OpArgs {
                key,
                value,
                known: None,
            };
            assert!(transaction(args, None).is_read());
            let request = transaction(args, Some(Step::Append));
            assert!(!request.is_read() && request.0.len() <= 4, "{request}");
            for step in request.0 {
                if let Step::Append(key, value) = step {
                    assert!(values.insert(value), "{value}");
                    *lengths.entry(key).or_insert(0) += 1;
                }
            }
        }
        assert!(lengths.values().all(|length| *length <= 128));
        assert!(lengths.values().any(|length| *length > 16));
    }
}
