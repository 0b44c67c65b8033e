//! `set-full`, `g-set` and `broadcast`: `add` or `broadcast` of an element, and `read` of all.

use netsplit_checkers::set_full::{self, Input, Options, Output};

use super::*;

pub(super) const ADD: Operation = Operation::write("add", "add a new element to a set", |turn| {
    turn.fresh().into()
})
.with_fields(|element| vec![("element", element.clone())]);
pub(super) const READ: Operation =
    Operation::read("read", "read a set", Reply::ELEMENTS).of_elements();

pub(crate) static SET_FULL: Workload = Workload {
    final_reads: &["read"],
    flags: &["--linearizable"],
    ..Workload::new(
        "set-full",
        "No added element is lost; stale reads are counted",
        &[ADD, READ],
        check,
        KEEPS_DATA,
    )
};

pub(crate) static BROADCAST: Workload = Workload {
    name: "broadcast",
    about: "No broadcast message is lost; stale reads are counted",
    operations: &[
        Operation::write("broadcast", "send a new message to all", |turn| {
            turn.fresh().into()
        })
        .with_fields(|message| vec![("message", message.clone())]),
        Operation::read(
            "read",
            "read all messages",
            Reply::ELEMENTS.in_field("messages"),
        )
        .of_elements(),
    ],
    ..SET_FULL
};

pub(crate) static G_SET: Workload = Workload {
    name: "g-set",
    about: "Every replica of a grow-only set ends with all acknowledged elements",
    ..SET_FULL
};

fn convert(call: &Call<'_, '_>, words: &mut Words) -> Conversion<Input, Output> {
    let input = match call.f() {
        "add" | "broadcast" => return Ok((Input::Add(words.number(call.argument())), None)),
        "read" if call.is_final() => Input::FinalRead,
        "read" => Input::Read,
        _ => return Err(call.unknown()),
    };
    let all = call.returned_elements(words, "a read to return its elements", "#{1 2 3}")?;
    Ok((input, all))
}

fn check(history: &mut Check<'_, '_>) -> Checked {
    let (given, mut options) = (history.options, Options::default());
    (options.linearizable, options.strict) = (given.linearizable, given.settings.is_of_netsplit);
    (options.is_prefix, options.replicas_agree) = (given.is_prefix, given.replicas_agree);
    let guarantee = match options.linearizable {
        true => "no element is lost, and no read is stale",
        false => "no element is lost",
    };
    history.each_key(guarantee, convert, |history, names| {
        set_full::check(history, &options, names)
    })
}
