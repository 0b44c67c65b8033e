//! `mutex`: `acquire` and `release`.

use netsplit_checkers::mutex::{self, Input, Options, Output};

use super::*;

pub(crate) static MUTEX: Workload = Workload::new(
    "mutex",
    "A lock has one holder at a time",
    &[
        Operation::recorded("acquire"),
        Operation::recorded("release"),
    ],
    check,
    NO_CONTROLS,
);

fn convert(call: &Call<'_, '_>, _: &mut Words) -> Conversion<Input, Output> {
    match call.f() {
        "acquire" => Ok((Input::Acquire, None)),
        "release" => Ok((Input::Release, None)),
        _ => Err(call.unknown()),
    }
}

fn check(history: &mut Check<'_, '_>) -> Checked {
    let mut options = Options::default();
    options.budget = history.options.budget;
    history.each_key("linearizable", convert, |history, names| {
        mutex::check(history, &options, names)
    })
}
