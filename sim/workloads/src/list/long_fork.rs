//! `long-fork`: transactions of one step `[:w k 1]`, or of steps `[:r k v]` for a group of keys.

use netsplit::OpKind;
use netsplit_checkers::long_fork::{self, Input, Options, Output};

use super::transactions::{done_steps, txn};
use super::*;

const EXAMPLE: &str = "[[:w 3 1]] and [[:r 2 nil] [:r 3 1]]";

/// The number of keys in a group.
const GROUP: u64 = 2;

const fn operation(
    name: &'static str,
    kind: OpKind,
    about: &'static str,
    steps: fn(&mut Turn<'_>) -> Datum,
) -> Operation {
    let mut operation = txn(about, steps, |op, result| {
        done_steps(op, &result, |it| it.natural().is_some())
    })
    .of_kind(kind);
    operation.name = name;
    operation
}

const WRITE: Operation = operation("write", OpKind::Write, "write a new key", |turn| {
    [[Datum::Keyword("w"), turn.count().into(), Datum::Int(1)]].into()
});

/// Only the groups that are being written can fork.
const READ: Operation = operation(
    "read",
    OpKind::Read,
    "read a group of keys in one transaction",
    |turn| {
        let (recent, first) = (
            turn.counted().saturating_sub(turn.below(2 * GROUP)),
            turn.below(GROUP),
        );
        let keys = (0..GROUP).map(|place| recent / GROUP * GROUP + (first + place) % GROUP);
        keys.map(|key| [Datum::Keyword("r"), key.into(), Datum::Nil])
            .collect()
    },
);

pub(crate) static LONG_FORK: Workload = Workload {
    keys: Keys::InValue,
    flags: &["--group-size"],
    ..Workload::new(
        "long-fork",
        "All reads of a group of keys agree on the order of its writes",
        &[WRITE, READ],
        check,
        NO_CONTROLS,
    )
};

fn convert(call: &Call<'_, '_>, words: &mut Words) -> Conversion<Input, Output> {
    let steps = call.last_steps(EXAMPLE)?;
    let mut read = Vec::new();
    for step in steps {
        match call.step(step, EXAMPLE)? {
            ("r", key, value) => read.push((
                words.number(key),
                (!value.is_nil()).then(|| words.number(value)),
            )),
            ("w", key, value) if steps.len() == 1 => {
                let (key, value) = (words.number(key), words.number(value));
                return Ok((Input::Write { key, value }, None));
            }
            _ => return Err(call.refuse(step, "one write by itself, or only reads", EXAMPLE)),
        }
    }
    Ok((Input::Read, Some(read)))
}

fn check(history: &mut Check<'_, '_>) -> Checked {
    let mut options = Options::default();
    options.group_size = history.options.group_size;
    let guarantee = "no two reads each show a write that the other lacks";
    history.each_key(guarantee, convert, |history, names| {
        long_fork::check(history, &options, names)
    })
}
