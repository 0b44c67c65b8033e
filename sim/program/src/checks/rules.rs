//! The rule of each workload, mostly by the checkers that also read Maelstrom's own histories.

use std::collections::{BTreeMap, BTreeSet};

use netsplit_checkers::transactions::{self, Transaction, Transactions};
use netsplit_checkers::{
    Findings, Names, Operation, Outcome, eventual_counter, multi_register, set_full,
};
use netsplit_workloads::typed::RunNames;

use crate::names::Workload;
use crate::operation::{Call, Request, Response, Step, payload};
use crate::options::Options;
use crate::text::printable;

pub(super) type History = [Operation<Request, Response>];

/// Names as the program sees them, but for the `k` before a key, by which a trace can be filtered.
pub(super) struct Words<'a>(pub(super) &'a dyn Fn(usize) -> String);

impl Names for Words<'_> {
    fn key(&self, key: u64) -> String {
        format!("k{key}")
    }

    fn value(&self, value: u64) -> String {
        value.to_string()
    }

    fn operation(&self, index: usize) -> String {
        self.0(index)
    }
}

pub(super) fn check(options: &Options, history: &History, run: &RunNames) -> Findings {
    let names = &Words(&|index| run.operation(index));
    let mut findings = match options.workload {
        Workload::Echo => echo(history, names),
        Workload::UniqueIds => unique_ids(history, names),
        Workload::Broadcast | Workload::GSet => set(history, run, names),
        Workload::GCounter | Workload::PnCounter => counter(history, run, names),
        Workload::LinKv => registers(history, names),
        Workload::Kafka => return super::kafka::check(history, run),
        Workload::TxnListAppend | Workload::TxnRwRegister => txn(options, history, names),
    };
    if run.is_complete() {
        report_silent_nodes(history, run, &mut findings);
    }
    findings
}

/// The operation with another input, and with an outcome from its response.
pub(super) fn converted<I, O>(
    operation: &Operation<Request, Response>,
    input: I,
    outcome: impl FnOnce(&Response) -> Outcome<O>,
) -> Operation<I, O> {
    let outcome = match &operation.outcome {
        Outcome::Ok(response) => outcome(response),
        Outcome::Failed => Outcome::Failed,
        Outcome::Unknown => Outcome::Unknown,
    };
    let (invoked, returned) = (operation.invoked, operation.returned);
    let mut converted = Operation::new(operation.process, input, outcome, invoked, returned);
    converted.times = operation.times;
    converted
}

/// Reports the nodes that have answered no final read. Maelstrom leaves them out, and so misses what they lack.
fn report_silent_nodes(history: &History, run: &RunNames, findings: &mut Findings) {
    let mut silent = BTreeMap::new();
    for (index, read) in history
        .iter()
        .enumerate()
        .filter(|it| run.is_final_read(it.0))
    {
        let last = silent.entry(read.input.node).or_insert(Some(index));
        *last = last.and(read.output().is_none().then_some(index));
    }
    for (node, index) in silent
        .into_iter()
        .filter_map(|(node, it)| Some((node, it?)))
    {
        findings.report("no-final-read", || {
            let text = format!("expected n{node} to answer a read once the faults are over, but all attempts failed");
            (text, vec![index])
        });
    }
}

/// The index and the JSON of each reply that has one.
fn replies(history: &History) -> impl Iterator<Item = (usize, &str)> {
    history
        .iter()
        .enumerate()
        .filter_map(|(index, it)| match it.output()? {
            Response::Json(json) => Some((index, &**json)),
            _ => None,
        })
}

fn echo(history: &History, names: &dyn Names) -> Findings {
    let mut findings = Findings::default();
    for (index, reply) in replies(history) {
        findings.judged += 1;
        if let Call::Echo(number) = history[index].input.call
            && reply != payload(number)
        {
            findings.report("wrong-echo", || {
                let (op, sent, reply) = (
                    names.operation(index),
                    payload(number),
                    printable(reply, 200),
                );
                (
                    format!("expected {op} to get {sent} back, but it got {reply}"),
                    vec![index],
                )
            });
        }
    }
    findings.or_unknown("no request got a reply")
}

fn unique_ids(history: &History, names: &dyn Names) -> Findings {
    let (mut findings, mut first) = (Findings::default(), BTreeMap::new());
    for (index, id) in replies(history) {
        // The first id has none to repeat.
        findings.judged += u64::from(!first.is_empty());
        let earlier = *first.entry(id).or_insert(index);
        if earlier != index {
            findings.report("duplicate-id", || {
                let (one, other, id) = (
                    names.operation(earlier),
                    names.operation(index),
                    printable(id, 200),
                );
                (
                    format!("expected each id once, but {one} and {other} both got {id}"),
                    vec![earlier, index],
                )
            });
        }
    }
    findings.or_unknown("fewer than two ids were issued")
}

fn set(history: &History, run: &RunNames, names: &dyn Names) -> Findings {
    use set_full::Input;
    let convert = |(index, operation): (usize, &Operation<Request, Response>)| {
        let input = match operation.input.call {
            Call::Broadcast(element) | Call::AddElement(element) => Input::Add(element),
            _ if run.is_final_read(index) => Input::FinalRead,
            _ => Input::Read,
        };
        converted(operation, input, |response| match response {
            Response::Elements(elements) => Outcome::Ok(elements.clone()),
            _ => Outcome::Ok(Vec::new()),
        })
    };
    let mut options = set_full::Options::default();
    options.strict = true;
    let converted = Vec::from_iter(history.iter().enumerate().map(convert));
    let mut findings = set_full::check(&converted, &options, names);
    if !run.is_complete() {
        // What the last read so far lacks can still arrive.
        findings.anomalies.retain(|it| it.name != "lost");
    }
    findings
}

fn counter(history: &History, run: &RunNames, names: &dyn Names) -> Findings {
    use eventual_counter::Input;
    let convert = |(index, operation): (usize, &Operation<Request, Response>)| {
        let input = match operation.input.call {
            Call::AddDelta(delta) => Input::Add(delta),
            _ if run.is_final_read(index) => Input::FinalRead,
            _ => Input::Read,
        };
        converted(operation, input, |response| match response {
            Response::Number(sum) => Outcome::Ok(*sum),
            _ => Outcome::Ok(0),
        })
    };
    let converted = Vec::from_iter(history.iter().enumerate().map(convert));
    eventual_counter::check(&converted, &eventual_counter::Options::default(), names)
}

/// A read that finds no key counts as a read, where Maelstrom ignores it. So a node that forgets a key is found.
fn registers(history: &History, names: &dyn Names) -> Findings {
    use multi_register::Step::{Read, Write};
    let convert = |operation: &Operation<Request, Response>| {
        let steps = match operation.input.call {
            Call::Write { key, value } => vec![Write { key, value }],
            Call::Cas { key, from, to } => vec![
                Read {
                    key,
                    value: Some(from),
                },
                Write { key, value: to },
            ],
            Call::ReadKey(key) => vec![Read { key, value: None }],
            _ => Vec::new(),
        };
        converted(operation, steps.clone(), |response| {
            match (&operation.input.call, response) {
                (&Call::ReadKey(key), &Response::Value(value)) => {
                    Outcome::Ok(vec![Read { key, value }])
                }
                (Call::Cas { .. }, Response::Refused(_)) => Outcome::Failed,
                _ => Outcome::Ok(steps),
            }
        })
    };
    let mut options = multi_register::Options::default();
    options.strict = true;
    let converted = Vec::from_iter(history.iter().map(convert));
    multi_register::check(&converted, &options, names)
}

fn txn(options: &Options, history: &History, names: &dyn Names) -> Findings {
    let (mut all, has_lists) = (
        Transactions::default(),
        options.workload == Workload::TxnListAppend,
    );
    for (index, operation) in history.iter().enumerate() {
        let (steps, is_done) = match (operation.output(), &operation.input.call) {
            (Some(Response::Txn(steps)), _) => (steps, true),
            (_, Call::Txn(steps)) => (steps, false),
            _ => continue,
        };
        let steps = steps.iter().filter_map(|step| match step {
            Step::Append(key, value) => Some(transactions::Step::Append(*key, *value)),
            Step::Write(key, value) => Some(transactions::Step::Write(*key, *value)),
            Step::Read(..) if !is_done => None,
            Step::Read(key, list) if has_lists => {
                Some(transactions::Step::ReadList(*key, list.as_deref()))
            }
            Step::Read(key, value) => Some(transactions::Step::Read(
                *key,
                value.iter().flatten().next().copied(),
            )),
        });
        let outcome = converted(operation, (), |_| Outcome::Ok(())).outcome;
        let transaction = Transaction::new(index, outcome).by(operation.process);
        all.push(
            transaction.between(operation.invoked, operation.returned),
            steps,
        );
    }
    // The options were validated.
    let rules = options.transaction_rules().unwrap_or_default();
    let mut findings = match has_lists {
        true => transactions::list_append(&all, &rules, names),
        false => transactions::rw_register(&all, &rules, names),
    };
    // The weak models allow a node to show nothing that it has stored.
    if !history.iter().any(reads_from_another) {
        findings.judged = 0;
    }
    findings.or_unknown("no transaction read what another one wrote")
}

/// Whether a transaction has found a value in a key before it wrote that key.
fn reads_from_another(operation: &Operation<Request, Response>) -> bool {
    let Some(Response::Txn(steps)) = operation.output() else {
        return false;
    };
    let mut written = BTreeSet::new();
    steps.iter().any(|step| match step {
        Step::Read(key, values) => {
            !written.contains(key) && values.iter().flatten().next().is_some()
        }
        Step::Append(key, _) | Step::Write(key, _) => {
            written.insert(key);
            false
        }
    })
}
