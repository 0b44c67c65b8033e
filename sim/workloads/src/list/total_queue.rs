//! `total-queue`: `enqueue` and `dequeue` of an element, and `drain` of all.

use netsplit_checkers::total_queue::{self, Input, Options, Output};

use super::*;

pub(crate) static TOTAL_QUEUE: Workload = Workload::new(
    "total-queue",
    "What is enqueued is dequeued, in any order",
    &[
        Operation::recorded("enqueue"),
        Operation::recorded("dequeue"),
        Operation::recorded("drain").of_elements(),
    ],
    check,
);

fn convert(call: &Call<'_, '_>, words: &mut Words) -> Conversion<Input, Output> {
    match call.f() {
        "enqueue" => Ok((Input::Enqueue(words.number(call.argument())), None)),
        "dequeue" => {
            // An empty queue returns nil.
            let element = call.output.filter(|it| !it.is_nil());
            Ok((Input::Dequeue, element.map(|it| vec![words.number(it)])))
        }
        "drain" => {
            let all = call.returned_elements(words, "a drain to return its elements", "[1 2 3]")?;
            Ok((Input::Drain, all))
        }
        _ => Err(call.unknown()),
    }
}

fn check(history: &mut Check<'_, '_>) -> Checked {
    let guarantee = "what was enqueued is dequeued, and nothing else";
    history.each_key(guarantee, convert, |history, names| {
        total_queue::check(history, &Options::default(), names)
    })
}
