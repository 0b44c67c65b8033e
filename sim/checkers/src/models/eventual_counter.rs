//! Maelstrom's g-counter and pn-counter: every final read is the sum of the acknowledged adds and of some of the unknown ones.
//!
//! The counter begins at 0 by default. Reads that are not final may return anything.

use crate::models::subset_sums::SubsetSums;
use crate::util::{counted, done};
use crate::{AcknowledgedWrites, Figure, Findings, Names, Operation, Outcome};

/// An operation on a counter.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Input {
    /// Adds this amount.
    Add(i64),
    /// Reads the counter.
    Read,
    /// Reads the counter after the last add, when it has had time to converge.
    FinalRead,
}

/// The value that a read returned. That of an add is ignored.
pub type Output = i64;

/// Options of [`check`]. The default is Maelstrom's rule.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Options {
    /// Whether all final reads must return the same value.
    pub agree: bool,
    /// The value of the counter at first.
    pub initial: i64,
}

/// Finds `wrong-final-read` and `final-reads-differ`.
pub fn check(
    history: &[Operation<Input, Output>],
    options: &Options,
    names: &dyn Names,
) -> Findings {
    let mut findings = Findings::default();
    let (mut acknowledged, mut unknown) = (i128::from(options.initial), Vec::new());
    let mut adds = AcknowledgedWrites::default();
    for (index, operation) in history.iter().enumerate() {
        match (operation.input, &operation.outcome) {
            (Input::Add(amount), Outcome::Ok(_)) if amount != 0 => {
                acknowledged += i128::from(amount);
                adds.add(0, index, operation.invoked);
            }
            (Input::Add(amount), Outcome::Unknown) => unknown.push(amount),
            _ => {}
        }
    }
    let mut sums = SubsetSums::new(&unknown);
    let mut first = None;
    for (index, read, &value) in done(history).filter(|it| it.1.input == Input::FinalRead) {
        findings.judged +=
            u64::from(value != options.initial || adds.could_show(0, index, read.returned));
        match sums.contains(i128::from(value) - acknowledged) {
            Some(true) => {}
            Some(false) => findings.report("wrong-final-read", || {
                let text = format!(
                    "expected the final read {} to return {}, but it returned {value}",
                    names.operation(index),
                    expectation(acknowledged, unknown.len(), sums.bounds())
                );
                (text, vec![index])
            }),
            None => {
                findings.unknown = Some(format!(
                    "the search for unknown adds that explain the value {value} of {} ran out of steps",
                    names.operation(index)
                ));
            }
        }
        let (other, other_value) = *first.get_or_insert((index, value));
        if options.agree && value != other_value {
            findings.report("final-reads-differ", || {
                let text = format!(
                    "expected all final reads to agree, but {} returned {other_value} and {} returned {value}",
                    names.operation(other),
                    names.operation(index)
                );
                (text, vec![other, index])
            });
        }
    }
    if let Ok(sum) = i64::try_from(acknowledged) {
        (findings.figures).push(("acknowledged-sum", Figure::Number(sum)));
    }
    findings.count("unknown-add-count", unknown.len());
    match first {
        Some(_) => findings.or_unread(true),
        None => findings.or_unknown("no final read completed, and other reads may return anything"),
    }
}

fn expectation(acknowledged: i128, unknown: usize, (least, most): (i128, i128)) -> String {
    if least == most {
        return format!("{acknowledged}, the sum of the acknowledged adds");
    }
    format!(
        "the acknowledged sum {acknowledged} plus a subset of {} (which gives values from {} to {})",
        counted(unknown, "unknown add"),
        acknowledged + least,
        acknowledged + most
    )
}
