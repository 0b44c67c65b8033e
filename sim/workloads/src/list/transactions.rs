//! `list-append` and `rw-register`: steps such as `[:append k v]`, `[:w k v]` and `[:r k v]`. As in Elle, `f` is not looked at.

use netsplit::{NodeId, SortedSet};
use netsplit_checkers::transactions::{self, Options, Step, Transaction, Transactions};
use netsplit_histories::names_another;

use super::*;
use crate::Limits;
use crate::workload::Done;

const OTHER_STEPS: &str = "the steps that were asked for, where a response has others";

pub(super) const fn txn(
    about: &'static str,
    steps: fn(&mut Turn<'_>) -> Datum,
    read: fn(&Op, Datum) -> Option<Datum>,
) -> Operation {
    let expected = "the operations of the request in their order, and with the result of each read";
    Operation::write("txn", about, steps)
        .with_fields(|steps| vec![("txn", steps.clone())])
        .returning(Reply {
            field: "txn",
            expected,
            read,
        })
}

pub(crate) static LIST_APPEND: Workload = Workload {
    other_name: Some("txn-list-append"),
    keys: Keys::InValue,
    closing_reads: Some(reads_of_all_keys),
    flags: &[
        "--consistency-models",
        "--anomalies",
        "--sequential-keys",
        "--linearizable-keys",
    ],
    ..Workload::new(
        "list-append",
        "Transactions that append to lists and read them are isolated",
        &[txn(
            "read and append to lists in one transaction",
            |turn| new_steps(turn, "append"),
            |op, result| done_steps(op, &result, is_list),
        )],
        |history| check(history, true),
        KEEPS_DATA,
    )
};

pub(crate) static RW_REGISTER: Workload = Workload {
    other_name: Some("txn-rw-register"),
    keys: Keys::InValue,
    closing_reads: Some(reads_of_all_keys),
    flags: &[
        "--consistency-models",
        "--anomalies",
        "--sequential-keys",
        "--linearizable-keys",
        "--wfr-keys",
    ],
    ..Workload::new(
        "rw-register",
        "Transactions that write unique values and read them are isolated",
        &[txn(
            "read and write registers in one transaction",
            |turn| new_steps(turn, "w"),
            |op, result| done_steps(op, &result, |it| it.natural().is_some()),
        )],
        |history| check(history, false),
        NO_CONTROLS,
    )
};

fn new_steps(turn: &mut Turn<'_>, write: &'static str) -> Datum {
    let steps = (0..turn.length()).map(|_| match turn.below(2) {
        0 => [Datum::Keyword("r"), turn.some_key().into(), Datum::Nil],
        _ => {
            let (key, value) = turn.key_and_new_value();
            [Datum::Keyword(write), key.into(), value.into()]
        }
    });
    steps.collect()
}

/// Reads every key that was written, also those that the workload has left behind.
fn reads_of_all_keys(done: &[Done<'_>], clients: &[NodeId]) -> Vec<(NodeId, Op)> {
    let steps = done.iter().flat_map(|it| it.op.value.elements());
    let keys = SortedSet::from_iter(steps.filter_map(|step| match step.elements() {
        [_, key, value] if !value.is_nil() => key.int(),
        _ => None,
    }));
    let read = |keys: &[i64]| {
        let steps = keys
            .iter()
            .map(|key| [Datum::Keyword("r"), Datum::Int(*key), Datum::Nil]);
        Op {
            f: "txn",
            key: None,
            value: steps.collect(),
        }
    };
    let keys = Vec::from_iter(keys);
    let reads = keys
        .chunks(Limits::default().max_txn_length as usize)
        .map(read);
    clients.iter().copied().cycle().zip(reads).collect()
}

fn is_list(read: &Datum) -> bool {
    matches!(read, Datum::List(all) if all.iter().all(|it| it.natural().is_some()))
}

/// The steps of a result, if they are those that were asked for. `is_read` tells what a read may return besides nil.
pub(super) fn done_steps(op: &Op, result: &Datum, is_read: fn(&Datum) -> bool) -> Option<Datum> {
    let step = |(asked, done): (&Datum, &Datum)| {
        let ([name, key, value], [done, done_key, found]) = (asked.elements(), done.elements())
        else {
            return None;
        };
        let fits = found == value || value.is_nil() && is_read(found);
        (fits && name.name() == done.name() && key == done_key)
            .then(|| [name, key, found].map(Datum::clone))
    };
    let (asked, done) = (op.value.elements(), result.elements());
    (asked.len() == done.len()).then(|| asked.iter().zip(done).map(step).collect())?
}

#[derive(Default)]
struct Part {
    transactions: Transactions,
    /// The elements of the read that is being converted.
    elements: Vec<u64>,
    /// Whether a transaction of a run has found a value in a key before it wrote that key.
    reads_from_another: bool,
}

fn check(history: &mut Check<'_, '_>, has_lists: bool) -> Checked {
    let (options, guarantee) = rules(history.options)
        .map_err(|message| ScenarioError::new(history.source, None, message))?;
    let is_run = history.run.is_some();
    history.needs_no_invocations = true;
    let add = |part: &mut Part, call: &Call<'_, '_>, words: &mut Words| {
        if is_run && !part.reads_from_another {
            part.reads_from_another = call.output.is_some_and(reads_from_another);
        }
        add(part, call, words, has_lists)
    };
    history.fold(&guarantee, add, |part, names| {
        let mut findings = match has_lists {
            true => transactions::list_append(&part.transactions, &options, names),
            false => transactions::rw_register(&part.transactions, &options, names),
        };
        if is_run {
            transactions::check_final_reads(&part.transactions, &options, names, &mut findings);
        }
        // The weak models allow a server to show nothing that it has stored.
        if is_run && !part.reads_from_another {
            findings.judged = 0;
            return findings.or_unknown("no transaction read what another one wrote");
        }
        findings
    })
}

/// The options of the checker, and the guarantee that they make.
fn rules(given: &CheckOptions) -> Result<(Options, String), String> {
    let assumptions = [
        ("wfr-keys", given.wfr_keys),
        ("sequential-keys", given.sequential_keys),
        ("linearizable-keys", given.linearizable_keys),
    ];
    let assumptions = assumptions.iter().filter(|it| it.1).map(|it| it.0);
    let options = match &given.consistency_models[..] {
        [] => Ok(Options::default()),
        models => Options::default().with_models(models),
    };
    let options = options?
        .with_anomalies(&given.anomalies)?
        .with_assumptions(assumptions)?;
    let keys = [
        (given.sequential_keys, "each key sequential"),
        (given.linearizable_keys, "each key linearizable"),
    ];
    let parts = (options.models().iter().map(|it| (*it).to_owned()))
        .chain(given.anomalies.iter().map(|it| format!("no {it}")))
        .chain(keys.iter().filter(|it| it.0).map(|it| it.1.to_owned()));
    let guarantee = Vec::from_iter(parts).join(", ");
    Ok((options, guarantee))
}

fn add(
    part: &mut Part,
    call: &Call<'_, '_>,
    words: &mut Words,
    has_lists: bool,
) -> Result<(), ScenarioError> {
    let example = match has_lists {
        true => "[[:append 3 7] [:r 3 [5 7]]]; `--model rw-register` has [:w 3 7]",
        false => "[[:w 3 7] [:r 4 5]]; `--model list-append` has [:append 3 7]",
    };
    let steps = call.last_steps(example)?;
    let mut transaction = Transaction::new(call.index, call.outcome(|| ()));
    (transaction.process, transaction.is_final) = (call.process, call.is_final());
    // A completion that stands for its own invocation has no span.
    if call.operation.stamps[0] != call.operation.stamps[1] {
        transaction = transaction.between(call.operation.invoked, call.operation.returned);
    }
    part.transactions.push(transaction, []);
    for form in steps {
        let (name, key, value) = call.step(form, example)?;
        let key = words.number(key);
        let step = match (name, has_lists, &value.kind) {
            ("r", true, FormKind::Nil) => Step::ReadList(key, None),
            ("r", true, FormKind::List(elements)) => {
                part.elements.clear();
                part.elements
                    .extend(elements.iter().map(|it| words.number(it)));
                Step::ReadList(key, Some(&part.elements))
            }
            ("r", true, _) => {
                return Err(call.refuse(value, "a read to return a list or nil", example));
            }
            ("r", false, FormKind::Nil) => Step::Read(key, None),
            ("r", false, _) => Step::Read(key, Some(words.number(value))),
            ("append", true, _) => Step::Append(key, words.number(value)),
            ("w", false, FormKind::Nil) => {
                return Err(call.refuse(
                    value,
                    "a write of another value than nil, with which keys begin",
                    example,
                ));
            }
            ("w", false, _) => Step::Write(key, words.number(value)),
            (_, true, _) => return Err(call.refuse(form, "a step :append or :r", example)),
            (_, false, _) => return Err(call.refuse(form, "a step :w or :r", example)),
        };
        part.transactions.push_step(step);
    }
    if call.output.is_some() && !call.input.is_nil() && !are_same(call.input.elements(), steps) {
        words.make_remark(call.index, OTHER_STEPS);
    }
    Ok(())
}

/// Whether a step has found a value in a key that no earlier one wrote.
fn reads_from_another(steps: &Form<'_>) -> bool {
    let mut written = Vec::new();
    steps.elements().iter().any(|step| match step.elements() {
        [name, key, value] if name.name() == Some("r") => {
            let is_found = matches!(value.kind, FormKind::Int(_)) || !value.elements().is_empty();
            is_found && !written.contains(&&key.kind)
        }
        parts => {
            written.extend(parts.get(1).map(|key| &key.kind));
            false
        }
    })
}

/// Whether a response has the steps that were asked for. A read is asked for with `nil`.
fn are_same(asked: &[Form<'_>], done: &[Form<'_>]) -> bool {
    let is_same = |(asked, done): (&Form<'_>, &Form<'_>)| {
        let mut parts = asked.elements().iter().zip(done.elements());
        parts.all(|(asked, done)| !names_another(done, asked))
    };
    asked.len() == done.len() && asked.iter().zip(done).all(is_same)
}
