//! `bank`: `transfer` of `{:from 0, :to 1, :amount 5}`, and `read` of all balances.

use netsplit_checkers::Findings;
use netsplit_checkers::bank::{self, Input, Options, Output};
use netsplit_format::source::ScenarioError;

use super::Workload;
use super::call::Call;
use super::list::List;
use super::words::{FileNames, Words};
use crate::external::CheckOptions;
use crate::external::read::edn::{Form, FormKind};

pub(super) struct Adapter<'o>(pub(super) &'o CheckOptions);

impl Workload for Adapter<'_> {
    type Part = List<Input, Output>;

    fn guarantee(&self) -> String {
        match self.0.negative_balances {
            true => "every read has the same total".to_owned(),
            false => "every read has the same total, and no balance is negative".to_owned(),
        }
    }

    fn add(
        &self,
        part: &mut Self::Part,
        call: &Call<'_, '_>,
        words: &mut Words,
    ) -> Result<(), ScenarioError> {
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
                part.push(call, Input::Transfer { from, to, amount }, None);
            }
            "read" => {
                let balances = call.output.map(|it| balances(call, it, words));
                part.push(call, Input::Read, balances.transpose()?);
            }
            _ => return Err(call.unknown()),
        }
        Ok(())
    }

    fn check(&self, part: Self::Part, names: &FileNames<'_>) -> Findings {
        let mut options = Options::default();
        (options.total, options.negative_balances) =
            (self.0.total_amount, self.0.negative_balances);
        part.check(names, |history, names| {
            bank::check(history, &options, names)
        })
    }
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
