//! `bank`: `transfer` of `{:from 0, :to 1, :amount 5}`, and `read` of all balances.

use netsplit_checkers::bank::{self, Input, Options, Output};

use super::*;

pub(crate) static BANK: Workload = Workload {
    flags: &["--negative-balances", "--total-amount"],
    ..Workload::new(
        "bank",
        "Transfers keep the total of all accounts",
        &[Operation::recorded("transfer"), Operation::recorded("read")],
        check,
    )
};

fn convert(call: &Call<'_, '_>, words: &mut Words) -> Conversion<Input, Output> {
    match call.f() {
        "transfer" => {
            let value = call.argument();
            let [Some(from), Some(to), Some(amount)] =
                ["from", "to", "amount"].map(|name| value.get(name))
            else {
                return Err(call.refuse(
                    value,
                    "two accounts and an amount",
                    "{:from 0, :to 1, :amount 5}",
                ));
            };
            let (from, to, amount) = (
                words.key_number(from),
                words.key_number(to),
                call.integer(amount)?,
            );
            Ok((Input::Transfer { from, to, amount }, None))
        }
        "read" => {
            let balances = call.output.map(|it| balances(call, it, words));
            Ok((Input::Read, balances.transpose()?))
        }
        _ => Err(call.unknown()),
    }
}

fn check(history: &mut Check<'_, '_>) -> Checked {
    let mut options = Options::default();
    options.total = history.options.total_amount;
    options.negative_balances = history.options.negative_balances;
    let guarantee = match options.negative_balances {
        true => "every read has the same total",
        false => "every read has the same total, and no balance is negative",
    };
    history.each_key(guarantee, convert, |history, names| {
        bank::check(history, &options, names)
    })
}

/// The balances of a read: a map, or in older tests a list in the order of the accounts.
fn balances(
    call: &Call<'_, '_>,
    read: &Form<'_>,
    words: &mut Words,
) -> Result<Output, ScenarioError> {
    let balance = |form: &Form<'_>| (!form.is_nil()).then(|| call.integer(form)).transpose();
    match &read.kind {
        FormKind::Map(entries) => entries
            .iter()
            .map(|(account, it)| Ok((words.key_number(account), balance(it)?)))
            .collect(),
        FormKind::List(all) => (0..)
            .zip(all)
            .map(|(account, it)| Ok((account, balance(it)?)))
            .collect(),
        FormKind::Nil => Ok(Vec::new()),
        _ => Err(call.refuse(
            read,
            "a read to return the balance of each account",
            "{0 25, 1 75}",
        )),
    }
}
