//! `total-queue`: `enqueue` and `dequeue` of an element, and `drain` of all. A run ends with dequeues until the queue is empty.

use netsplit_checkers::total_queue::{self, Input, Options, Output};

use super::*;

const DEQUEUE: Operation =
    Operation::write("dequeue", "take an element out, if there is one", |_| {
        Datum::Nil
    })
    .returning(Reply {
        expected: "an integer that was enqueued, or null",
        read: |_, element| (element.is_nil() || element.natural().is_some()).then_some(element),
        ..Reply::ANY
    })
    .followed_by(|element| element.natural().map(|_| Datum::Nil));

pub(crate) static TOTAL_QUEUE: Workload = Workload {
    other_name: Some("queue"),
    keys: Keys::InValue,
    choose: Some(|turn| match turn.below(3) {
        0 => "dequeue",
        _ => "enqueue",
    }),
    final_reads: &["dequeue"],
    ..Workload::new(
        "total-queue",
        "What is enqueued is dequeued, in any order",
        &[
            // A queue that is empty has nothing to lose.
            Operation::write("enqueue", "put a new element into a queue", |turn| {
                turn.fresh().into()
            })
            .with_share(2),
            DEQUEUE,
            Operation::recorded("drain").of_elements(),
        ],
        check,
        KEEPS_DATA,
    )
};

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
    let (is_prefix, mut options) = (history.options.is_prefix, Options::default());
    // Our clients give up an operation at any point, also after they have acknowledged its element.
    options.at_most_once = history.options.settings.is_of_netsplit;
    history.each_key(guarantee, convert, |history, names| {
        let mut findings = total_queue::check(history, &options, names);
        // An element can still come back from a client that has not acknowledged it.
        findings
            .anomalies
            .retain(|it| !is_prefix || it.name != "lost");
        findings
    })
}
