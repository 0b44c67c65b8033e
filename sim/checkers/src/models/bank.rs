//! Jepsen's bank: transfers move money between accounts, so every read of all accounts shows the same total.
//!
//! A read may be stale, as one of a snapshot is. A final read may not: it shows every acknowledged transfer once, which `ledger` checks.

mod ledger;

use std::collections::BTreeSet;

use self::ledger::Ledger;
use crate::util::{counted, done};
use crate::{AcknowledgedWrites, Figure, Findings, Names, Operation};

/// An operation on a bank. Accounts are keys.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Input {
    /// Moves money.
    Transfer {
        /// The account that pays.
        from: u64,
        /// The account that is paid.
        to: u64,
        /// How much.
        amount: i64,
    },
    /// Reads all accounts.
    Read,
    /// Reads all accounts when the replicas have had time to converge.
    FinalRead,
}

impl Input {
    fn is_read(self) -> bool {
        matches!(self, Input::Read | Input::FinalRead)
    }
}

/// The accounts that a read returned, each with its balance or with `None` for nil. That of a transfer is ignored.
pub type Output = Vec<(u64, Option<i64>)>;

/// Options of [`check`].
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Options {
    /// The sum of all balances. By default it is that of the first read that has accounts and no nil.
    pub total: Option<i64>,
    /// The accounts. By default they are those of that read, and all that a transfer names.
    pub accounts: Option<Vec<u64>>,
    /// Whether a balance may be negative.
    pub negative_balances: bool,
    /// The balances at first; an account that it lacks had 0. By default they are those of a read that ended before every transfer began.
    pub initial: Option<Output>,
}

/// Finds `unexpected-key`, `nil-balance`, `wrong-total`, `negative-value` and `incomplete-final-read`: of each read, the first that applies.
pub fn check(
    history: &[Operation<Input, Output>],
    options: &Options,
    names: &dyn Names,
) -> Findings {
    let mut findings = Findings::default();
    let reads = || done(history).filter(|it| it.1.input.is_read());
    let first = reads().find(|it| !it.2.is_empty() && it.2.iter().all(|it| it.1.is_some()));
    let accounts = accounts(history, options, first.map(|it| it.2));
    let total = match options.total {
        Some(total) => Some((i128::from(total), None)),
        None => first.map(|(index, _, balances)| (sum(balances), Some(index))),
    };
    let mut ledger = Ledger::new(history, options);
    for (index, operation, balances) in reads() {
        let read = || names.operation(index);
        let is_unexpected = |key| accounts.as_ref().is_some_and(|it| !it.contains(&key));
        if let Some(&(key, _)) = balances.iter().find(|it| is_unexpected(it.0)) {
            findings.report("unexpected-key", || {
                let known = counted(accounts.as_ref().map_or(0, BTreeSet::len), "known account");
                let (read, key) = (read(), names.key(key));
                let text = format!("expected only the {known}, but {read} read the account {key}");
                (text, vec![index])
            });
        } else if let Some(&(key, _)) = balances.iter().find(|it| it.1.is_none()) {
            findings.report("nil-balance", || {
                let (read, key) = (read(), names.key(key));
                let text = format!("expected a balance in account {key}, but {read} read nil");
                (text, vec![index])
            });
        } else if let Some((total, source)) = total.filter(|it| it.0 != sum(balances)) {
            findings.report("wrong-total", || {
                let origin = source.map(|it| format!(", as in {}", names.operation(it)));
                let text = format!(
                    "expected the balances to sum to {total}{}, but those that {} read sum to {}",
                    origin.unwrap_or_default(),
                    read(),
                    sum(balances)
                );
                (text, source.into_iter().chain([index]).collect())
            });
        } else if !options.negative_balances
            && let Some(&(key, Some(balance))) = balances.iter().find(|it| it.1 < Some(0))
        {
            findings.report("negative-value", || {
                let (read, key) = (read(), names.key(key));
                let text =
                    format!("expected at least 0 in account {key}, but {read} read {balance}");
                (text, vec![index])
            });
        } else if operation.input == Input::FinalRead {
            ledger.check(index, names, &mut findings);
        }
    }
    if findings.holds()
        && reads().all(|it| it.1.input == Input::Read)
        && let Some((last, ..)) = reads().next_back()
        && ledger.is_wrong(last)
    {
        let note = "the last read does not show each acknowledged transfer once, which only a read with `:final? true` must";
        let (what, count) = (note.to_owned(), None);
        findings.allowed.push(netsplit::Allowed { what, count });
    }
    findings.count("read-count", reads().count());
    if let Some(Ok(total)) = total.map(|it| i64::try_from(it.0)) {
        findings.figures.push(("total", Figure::Number(total)));
    }
    match first {
        Some((index, ..)) => weigh(history, options, index, findings),
        None => findings.or_unknown("no read returned balances"),
    }
}

/// Counts the reads that could have failed. `first` is the index of the read that gives the total, unless the options do.
fn weigh(
    history: &[Operation<Input, Output>],
    options: &Options,
    first: usize,
    mut findings: Findings,
) -> Findings {
    let mut transfers = AcknowledgedWrites::default();
    for (index, transfer, _) in done(history).filter(|it| !it.1.input.is_read()) {
        transfers.add(0, index, transfer.invoked);
    }
    let state = |index: usize| BTreeSet::from_iter(history[index].output().into_iter().flatten());
    let (at_first, is_given) = (state(first), options.total.is_some());
    for (index, read, _) in done(history).filter(|it| it.1.input.is_read()) {
        let could_show = is_given && transfers.could_show(0, index, read.returned);
        findings.judged += u64::from(could_show || state(index) != at_first);
    }
    if is_given {
        return findings.or_unread(true);
    }
    if transfers.could_show(0, first, history[first].returned) {
        let part = "the transfers before the first read, whose sum is taken for the total (give --total-amount)";
        findings.unchecked.push(part.to_owned());
    }
    findings.or_unknown(
        "no two reads have different balances, and the total is not known (give --total-amount)",
    )
}

fn sum(balances: &Output) -> i128 {
    balances.iter().filter_map(|it| it.1).map(i128::from).sum()
}

/// The accounts that a read may show, if they are known.
fn accounts(
    history: &[Operation<Input, Output>],
    options: &Options,
    first_read: Option<&Output>,
) -> Option<BTreeSet<u64>> {
    if let Some(accounts) = &options.accounts {
        return Some(accounts.iter().copied().collect());
    }
    let mut accounts: BTreeSet<u64> = first_read?.iter().map(|it| it.0).collect();
    for operation in history {
        if let Input::Transfer { from, to, .. } = operation.input {
            accounts.extend([from, to]);
        }
    }
    Some(accounts)
}
