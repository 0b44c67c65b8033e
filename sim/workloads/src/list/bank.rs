//! `bank`: `transfer` of `{:from 0, :to 1, :amount 5}`, and `read` of all balances.
//!
//! The accounts of a run begin at 0 and may be overdrawn, so a system needs no setup. An account that a read lacks is at 0.
//! So an empty bank has the right total, and only the final reads show a loss.

use netsplit::SortedMap;
use netsplit_checkers::bank::{self, Input, Options, Output};

use super::*;

const ACCOUNTS: u64 = 8;
const MAX_AMOUNT: u64 = 100;

const TRANSFER: Operation =
    Operation::write("transfer", "move an amount between two accounts", |turn| {
        let from = turn.below(ACCOUNTS);
        let (to, amount) = (
            (from + 1 + turn.below(ACCOUNTS - 1)) % ACCOUNTS,
            1 + turn.below(MAX_AMOUNT),
        );
        // The first account only pays. So lost transfers do not cancel there, and those that may not have happened do not hide them.
        let (from, to) = if to == 0 { (to, from) } else { (from, to) };
        let parts = [("from", from), ("to", to), ("amount", amount)];
        Datum::Map(
            parts
                .map(|(name, number)| (Datum::Keyword(name), number.into()))
                .into(),
        )
    })
    .with_fields(|transfer| {
        ["from", "to", "amount"]
            .into_iter()
            .zip(transfer.entries().iter().map(|it| it.1.clone()))
            .collect()
    });

const BALANCES: Reply = Reply {
    expected: "the balances of the accounts 0 to 7: a map, pairs of an account and its balance, or a list",
    read: |_, result| all_balances(&result),
    ..Reply::ANY
};

fn all_balances(result: &Datum) -> Option<Datum> {
    if !matches!(result, Datum::Nil | Datum::List(_) | Datum::Map(_)) {
        return None;
    }
    let listed = (0..)
        .zip(result.elements())
        .map(|(place, item)| match item.elements() {
            [account, balance] => (account.clone(), balance),
            _ => (Datum::Int(place), item),
        });
    let mut balances = SortedMap::from_iter((0..ACCOUNTS).map(|account| (account, 0)));
    for (account, balance) in listed.chain(result.entries().iter().map(|it| (it.0.clone(), &it.1)))
    {
        let account = account.natural().or_else(|| account.name()?.parse().ok())?;
        balances.insert(account, balance.int().or(balance.is_nil().then_some(0))?);
    }
    Some(Datum::Map(
        balances
            .into_iter()
            .map(|it| (it.0.into(), it.1.into()))
            .collect(),
    ))
}

pub(crate) static BANK: Workload = Workload {
    keys: Keys::InValue,
    final_reads: &["read"],
    closing_reads: Some(|_, clients| {
        let read = |client| {
            BANK.final_reads(None)
                .into_iter()
                .map(move |op| (client, op))
        };
        clients.iter().copied().flat_map(read).collect()
    }),
    flags: &["--negative-balances", "--total-amount"],
    ..Workload::new(
        "bank",
        "Transfers keep the total of all accounts, and none is lost",
        &[
            TRANSFER,
            Operation::read("read", "read all accounts at once", BALANCES),
        ],
        check,
        KEEPS_DATA,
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
            let input = if call.is_final() {
                Input::FinalRead
            } else {
                Input::Read
            };
            Ok((input, balances.transpose()?))
        }
        _ => Err(call.unknown()),
    }
}

fn check(history: &mut Check<'_, '_>) -> Checked {
    let mut options = Options::default();
    let is_ours = history.options.settings.is_of_netsplit;
    options.total = history.options.total_amount.or(is_ours.then_some(0));
    options.negative_balances = history.options.negative_balances || is_ours;
    options.initial = is_ours.then(Vec::new);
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
