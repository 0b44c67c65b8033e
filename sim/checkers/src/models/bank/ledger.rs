//! Whether the balances of a read are those after all acknowledged transfers, and after some of the others that have not failed.
//!
//! That is a subset sum in as many dimensions as there are accounts. Each account is first tried by itself, which is fast and explains
//! nearly every violation. A search with a budget then looks for one subset that suits all accounts.

use std::collections::BTreeMap;

use netsplit::sorted::SharedSort;

use super::{Input, Options, Output};
use crate::models::subset_sums::SubsetSums;
use crate::util::{counted, done};
use crate::{Findings, Names, Operation};

/// Steps of the searches for all reads of a history.
const STEPS: u64 = 1_000_000;
/// With more open transfers no search ends within its steps, and nearly all balances within the bounds have a subset.
const MOST_SEARCHED: usize = 96;

type History = [Operation<Input, Output>];

pub(super) struct Ledger<'a> {
    history: &'a History,
    initial: Option<&'a Output>,
    steps_left: u64,
    /// The last question and its answer. Final reads mostly agree.
    last: Option<(Books, Fit)>,
}

/// What is left to explain of a read.
#[derive(PartialEq, Eq, Default)]
struct Books {
    accounts: BTreeMap<u64, Account>,
    /// The transfers that it may show or not: the payer, the payee and the amount.
    open: Vec<(u64, u64, i64)>,
}

#[derive(PartialEq, Eq, Default)]
struct Account {
    found: i128,
    /// The balance after the transfers that the read must show.
    expected: i128,
    /// The changes by the open ones.
    open: Vec<i64>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Fit {
    Right,
    /// No subset explains this account.
    WrongAccount(u64),
    /// Each account has a subset, but none suits them all.
    WrongTogether,
    Undecided,
}

impl<'a> Ledger<'a> {
    pub(super) fn new(history: &'a History, options: &'a Options) -> Ledger<'a> {
        let mut transfers = history.iter().filter(|it| !it.input.is_read());
        let first = transfers.find(|it| !it.has_failed());
        let early = done(history).filter(|(_, read, balances)| {
            read.input.is_read()
                && first.is_none_or(|transfer| read.returned < transfer.invoked)
                && !balances.is_empty()
                && balances.iter().all(|it| it.1.is_some())
        });
        Ledger {
            history,
            initial: (options.initial.as_ref()).or_else(|| early.map(|it| it.2).next_back()),
            steps_left: STEPS,
            last: None,
        }
    }

    /// Whether the read with this index certainly does not fit the transfers.
    pub(super) fn is_wrong(&mut self, read: usize) -> bool {
        let fit = self.fit(read).map(|it| it.1);
        matches!(fit, Some(Fit::WrongAccount(_) | Fit::WrongTogether))
    }

    /// Judges the final read with this index.
    pub(super) fn check(&mut self, read: usize, names: &dyn Names, findings: &mut Findings) {
        let mut skip = |part: &str| {
            if findings.unchecked.iter().all(|it| it != part) {
                findings.unchecked.push(part.to_owned());
            }
        };
        let found = match self.fit(read) {
            None => {
                return skip(
                    "the final reads, since no read shows the balances before the transfers",
                );
            }
            Some((_, Fit::Right)) => return,
            Some((_, Fit::Undecided)) => {
                return skip(
                    "whether the same transfers of unknown outcome explain all accounts of a final read",
                );
            }
            Some((books, Fit::WrongTogether)) => format!(
                "no choice among the {} of unknown outcome gives its balances",
                counted(books.open.len(), "transfer")
            ),
            Some((books, Fit::WrongAccount(key))) => {
                let (account, key) = (&books.accounts[key], names.key(*key));
                let (found, expected) = (account.found, account.expected);
                let open = match account.open.len() {
                    0 => String::new(),
                    count => format!(
                        ", and no choice among its {} of unknown outcome makes up for that",
                        counted(count, "transfer")
                    ),
                };
                format!("account {key} has {found} where they leave {expected}{open}")
            }
        };
        findings.report("incomplete-final-read", || {
            let read_name = names.operation(read);
            let text = format!("expected the final read {read_name} to show each acknowledged transfer once, but {found}");
            (text, vec![read])
        });
    }

    fn fit(&mut self, read: usize) -> Option<&(Books, Fit)> {
        let books = self.books(&self.history[read])?;
        if self.last.as_ref().is_none_or(|it| it.0 != books) {
            let fit = books.fit(&mut self.steps_left);
            self.last = Some((books, fit));
        }
        self.last.as_ref()
    }

    fn books(&self, read: &Operation<Input, Output>) -> Option<Books> {
        let mut books = Books::default();
        for &(key, balance) in self.initial? {
            books.accounts.entry(key).or_default().expected = balance.unwrap_or(0).into();
        }
        for &(key, balance) in read.output()? {
            books.accounts.entry(key).or_default().found = balance.unwrap_or(0).into();
        }
        let may_show = |it: &&Operation<_, _>| !it.has_failed() && it.invoked <= read.returned;
        for transfer in self.history.iter().filter(may_show) {
            let Input::Transfer { from, to, amount } = transfer.input else {
                continue;
            };
            if from == to {
                continue;
            }
            let is_due = transfer.returned < read.invoked;
            for (key, change) in [(from, amount.saturating_neg()), (to, amount)] {
                let account = books.accounts.entry(key).or_default();
                match is_due {
                    true => account.expected += i128::from(change),
                    false => account.open.push(change),
                }
            }
            books.open.extend((!is_due).then_some((from, to, amount)));
        }
        Some(books)
    }
}

impl Books {
    fn fit(&self, steps_left: &mut u64) -> Fit {
        for (&key, account) in &self.accounts {
            if SubsetSums::new(&account.open).contains(account.found - account.expected)
                == Some(false)
            {
                return Fit::WrongAccount(key);
            }
        }
        if self.open.len() > MOST_SEARCHED {
            return Fit::Undecided;
        }
        // The transfers of one account come in a row, since its balance then decides them.
        let mut order = Vec::from_iter(self.accounts.iter().filter(|it| !it.1.open.is_empty()));
        order.shared_sort_by_key(|it| it.1.open.len());
        let place = |key| order.iter().position(|it| *it.0 == key).unwrap_or(0);
        let open = self.open.iter();
        let mut open =
            Vec::from_iter(open.map(|&(from, to, amount)| ([place(from), place(to)], amount)));
        open.shared_sort_by_key(|&([from, to], amount)| {
            (from.min(to), std::cmp::Reverse(amount.unsigned_abs()))
        });
        let mut gaps = Vec::from_iter(order.iter().map(|it| Gap::of(it.1)));
        match search(&open, &mut gaps, steps_left) {
            Some(true) => Fit::Right,
            Some(false) => Fit::WrongTogether,
            None => Fit::Undecided,
        }
    }
}

/// What an account still lacks, and the least and the most that its remaining transfers can bring.
#[derive(Clone, Copy)]
struct Gap {
    lacks: i128,
    least: i128,
    most: i128,
}

impl Gap {
    fn of(account: &Account) -> Gap {
        let changes = || account.open.iter().map(|it| i128::from(*it));
        Gap {
            lacks: account.found - account.expected,
            least: changes().map(|it| it.min(0)).sum(),
            most: changes().map(|it| it.max(0)).sum(),
        }
    }

    /// The gap once a change is decided; none if the others cannot close it.
    fn after(self, change: i64, is_done: bool) -> Option<Gap> {
        let change = i128::from(change);
        let gap = Gap {
            lacks: self.lacks - if is_done { change } else { 0 },
            least: self.least - change.min(0),
            most: self.most - change.max(0),
        };
        (gap.least..=gap.most).contains(&gap.lacks).then_some(gap)
    }
}

/// Whether a subset of the transfers closes all gaps; none if the steps run out.
fn search(open: &[([usize; 2], i64)], gaps: &mut [Gap], steps_left: &mut u64) -> Option<bool> {
    let Some((&([from, to], amount), rest)) = open.split_first() else {
        return Some(true);
    };
    *steps_left = steps_left.checked_sub(1)?;
    let (payer, payee) = (gaps[from], gaps[to]);
    for is_done in [false, true] {
        let paid = payer.after(amount.saturating_neg(), is_done);
        if let Some(after) = paid.zip(payee.after(amount, is_done)) {
            (gaps[from], gaps[to]) = after;
            if search(rest, gaps, steps_left)? {
                return Some(true);
            }
        }
    }
    (gaps[from], gaps[to]) = (payer, payee);
    Some(false)
}
