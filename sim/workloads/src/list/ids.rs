//! `ids`: `generate` returns an id, which may be any value.

use netsplit_checkers::unique_ids::{self, Input, Options, Output};

use super::*;

const GUARANTEE: &str = "no id is issued twice";

const GENERATE: Operation = Operation::write("generate", "get a new id", |_| Datum::Nil)
    .returning(Reply::ANY.in_field("id"));

pub(crate) static IDS: Workload = Workload {
    other_name: Some("unique-ids"),
    keys: Keys::InValue,
    ..Workload::new(
        "ids",
        "Ids are generated, each once",
        &[GENERATE],
        check,
        NO_CONTROLS,
    )
};

fn convert(call: &Call<'_, '_>, words: &mut Words) -> Conversion<Input, Output> {
    match call.f() {
        "generate" => Ok(((), call.output.map(|id| words.number(id)))),
        _ => Err(call.unknown()),
    }
}

fn check(history: &mut Check<'_, '_>) -> Checked {
    let mut options = Options::default();
    // The report on a file has a diagram for each id. The evidence of a run names two operations.
    options.lists_each = history.run.is_none();
    let check = |history: &[_], names: &dyn Names| unique_ids::check(history, &options, names);
    if !options.lists_each {
        return history.each_key(GUARANTEE, convert, check);
    }
    history.whole(GUARANTEE, |whole| {
        let findings = whole.each_key(convert, check)?;
        let lack = "fewer than two ids were issued";
        Ok(whole.or_unknown(findings, |it| it.or_unknown(lack)))
    })
}
