//! `watch`: `write` of a value, which returns its revision, and `watch`, which returns the next changes as `[revision value]`. The value
//! of a `watch` is the last revision that its client has seen, or 0.

use netsplit::{NodeId, OpKind, SortedMap};
use netsplit_checkers::watch::{self, Input, Options, Output};

use super::*;
use crate::workload::Done;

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
.remembering(|changes, last| changes.and_then(Reply::last_position).or(last))
.followed_by(|changes| Reply::last_position(changes).map(Datum::Int));

pub(crate) static WATCH: Workload = Workload {
    final_reads: &["watch"],
    final_value: Some(0),
    closing_reads: Some(watches_that_are_behind),
    ..Workload::new(
        "watch",
        "A watcher sees each change once and in order, also after it resumes",
        &[WRITE, NEXT],
        check,
        KEEPS_DATA,
    )
};

/// Each watcher goes on from its own revision, since its client may hold a stream that is there.
fn watches_that_are_behind(done: &[Done<'_>], _: &[NodeId]) -> Vec<(NodeId, Op)> {
    let (mut newest, mut positions) = (SortedMap::new(), SortedMap::new());
    for &Done { client, op, result } in done {
        if op.f == WRITE.name {
            let revision = newest.entry(op.key).or_insert(0);
            *revision = result.int().unwrap_or(0).max(*revision);
        } else {
            let position = Reply::last_position(result).or(op.value.int());
            positions.insert((client, op.key), position.unwrap_or(0));
        }
    }
    let watch = |((client, key), position): ((NodeId, Option<u64>), i64)| {
        let (f, value) = (NEXT.name, Datum::Int(position));
        (1..*newest.get(&key)?)
            .contains(&position)
            .then_some((client, Op { f, key, value }))
    };
    positions.into_iter().filter_map(watch).collect()
}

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
            let input = if call.is_final() {
                Input::FinalWatch
            } else {
                Input::Watch
            };
            Ok((input(revision(call.input)?), changes.transpose()?))
        }
        _ => Err(call.unknown()),
    }
}

fn check(history: &mut Check<'_, '_>) -> Checked {
    let mut options = Options::default();
    options.marks_final_watches = history.options.settings.is_of_netsplit;
    history.each_key(
        "each change is seen once and in order",
        convert,
        |history, names| watch::check(history, &options, names),
    )
}
