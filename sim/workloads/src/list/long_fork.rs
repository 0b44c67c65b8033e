//! `long-fork`: transactions of one step `[:w k 1]`, or of steps `[:r k v]` for a group of keys.

use netsplit_checkers::long_fork::{self, Input, Options, Output};

use super::*;

const EXAMPLE: &str = "[[:w 3 1]] and [[:r 2 nil] [:r 3 1]]";

pub(crate) static LONG_FORK: Workload = Workload {
    flags: &["--group-size"],
    ..Workload::new(
        "long-fork",
        "All reads of a group of keys agree on the order of its writes",
        &[Operation::recorded("write"), Operation::recorded("read")],
        check,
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
