//! Jepsen's counter: every read lies between the adds that must have happened and those that may have.
//!
//! The counter begins at 0 by default. Jepsen refuses negative adds; here one that may have happened lowers the lower bound.

use crate::util::done;
use crate::{AcknowledgedWrites, Findings, Names, Operation};

/// An operation on a counter.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Input {
    /// Adds this amount.
    Add(i64),
    /// Reads the counter.
    Read,
}

/// The value that a read returned. That of an add is ignored.
pub type Output = i64;

/// Options of [`check`].
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Options {
    /// The value of the counter at first.
    pub initial: i64,
}

/// Sums of the adds up to some position.
#[derive(Clone, Copy, Default)]
struct Sums {
    positive: i128,
    negative: i128,
    /// Index of the last of these adds.
    last: Option<usize>,
}

/// Running sums of adds, by position.
struct Timeline(Vec<(u64, Sums)>);

impl Timeline {
    /// Sums the adds to which `position` gives one.
    fn new(
        history: &[Operation<Input, Output>],
        position: impl Fn(&Operation<Input, Output>) -> Option<u64>,
    ) -> Timeline {
        let mut adds: Vec<_> = (history.iter().enumerate())
            .filter_map(|(index, it)| match it.input {
                Input::Add(amount) => Some((position(it)?, index, i128::from(amount))),
                Input::Read => None,
            })
            .collect();
        adds.sort_unstable();
        let mut sums = Sums::default();
        let running = adds.into_iter().map(|(position, index, amount)| {
            sums.positive += amount.max(0);
            sums.negative += amount.min(0);
            sums.last = Some(index);
            (position, sums)
        });
        Timeline(running.collect())
    }

    fn before(&self, position: u64) -> Sums {
        let count = self.0.partition_point(|it| it.0 < position);
        self.0[..count].last().map_or(Sums::default(), |it| it.1)
    }
}

/// Finds `out-of-bounds`.
pub fn check(
    history: &[Operation<Input, Output>],
    options: &Options,
    names: &dyn Names,
) -> Findings {
    let mut findings = Findings::default();
    let acknowledged = Timeline::new(history, |it| it.output().map(|_| it.returned));
    let begun = Timeline::new(history, |it| (!it.has_failed()).then_some(it.invoked));
    let mut adds = AcknowledgedWrites::default();
    for (index, add, _) in
        done(history).filter(|it| !matches!(it.1.input, Input::Read | Input::Add(0)))
    {
        adds.add(0, index, add.invoked);
    }
    let reads = || done(history).filter(|it| it.1.input == Input::Read);
    let initial = i128::from(options.initial);
    for (index, read, &value) in reads() {
        let until = if initial == 0 {
            read.returned
        } else {
            u64::MAX
        };
        findings.judged += u64::from(value != options.initial || adds.could_show(0, index, until));
        let certain = acknowledged.before(read.invoked);
        let possible = begun.before(read.returned.saturating_add(1));
        let lower = initial + certain.positive + possible.negative;
        let upper = initial + possible.positive + certain.negative;
        if (lower..=upper).contains(&i128::from(value)) {
            continue;
        }
        findings.report("out-of-bounds", || {
            let (bound, last_add) = if i128::from(value) < lower {
                (format!("at least {lower}"), certain.last)
            } else {
                (format!("at most {upper}"), possible.last)
            };
            let text = format!(
                "expected {} to read {bound}, but it read {value}: the adds acknowledged before it began sum to {}, \
                 and those that may have happened before it ended to {}",
                names.operation(index),
                certain.positive + certain.negative,
                possible.positive + possible.negative,
            );
            (text, last_add.into_iter().chain([index]).collect())
        });
    }
    findings.or_unread(reads().next().is_some())
}
