//! `watch`: `write` of a value, which returns its revision, and `watch`, which returns the next changes as `[revision value]`. The value
//! of a `watch` is the last revision that its client has seen, or 0.

use netsplit::OpKind;
use netsplit_checkers::watch::{self, Input, Output};

use super::*;

const WRITE: Operation = Operation::write("write", "write a key, and get the revision", |turn| {
    turn.fresh().into()
})
.returning(Reply::INTEGER.in_field("revision"));

const NEXT: Operation = Operation::write(
    "watch",
    "get the changes of a key after a revision",
    |turn| turn.remembered().unwrap_or(0).into(),
)
.with_fields(|revision| vec![("after", revision.clone())])
.returning(Reply::ENTRIES.in_field("changes"))
.of_kind(OpKind::Read)
.of_elements()
.remembering(|changes, last| changes.and_then(Reply::last_position).or(last));

pub(crate) static WATCH: Workload = Workload::new(
    "watch",
    "A watcher sees each change once and in order, also after it resumes",
    &[WRITE, NEXT],
    check,
);

fn convert(call: &Call<'_, '_>, words: &mut Words) -> Conversion<Input, Output> {
    let revision = |form: &Form<'_>| (!form.is_nil()).then(|| call.integer(form)).transpose();
    match call.f() {
        "write" => {
            let (value, revision) = (
                words.number(call.input),
                call.output.map(revision).transpose()?,
            );
            Ok((
                Input::Write(value),
                revision.flatten().map(|it| vec![(it, value)]),
            ))
        }
        "watch" => {
            let changes = call
                .output
                .map(|it| call.entries(it, words, "pairs of a revision and a value"));
            Ok((Input::Watch(revision(call.input)?), changes.transpose()?))
        }
        _ => Err(call.unknown()),
    }
}

fn check(history: &mut Check<'_, '_>) -> Checked {
    history.each_key(
        "each change is seen once and in order",
        convert,
        watch::check,
    )
}
