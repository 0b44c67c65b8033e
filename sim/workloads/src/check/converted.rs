//! Converted operations for the checkers that take a list of them.

use netsplit::sorted::SharedSort;
use netsplit_checkers::{Findings, Names, Operation, Outcome};
use netsplit_histories::Stamp;

use super::call::Call;

/// Operations, each with its index in the whole history.
pub(crate) struct Converted<I, O>(Vec<(usize, Operation<I, O>)>);

impl<I, O> Default for Converted<I, O> {
    fn default() -> Converted<I, O> {
        Converted(Vec::new())
    }
}

impl<I, O> Converted<I, O> {
    /// Adds an operation with the place and the client of this call.
    pub(crate) fn push(&mut self, call: &Call<'_, '_>, input: I, outcome: Outcome<O>) {
        let recorded = call.operation;
        // Without processes no two operations are known to be of one client.
        let process = call.process.unwrap_or(call.index as u32);
        let mut operation =
            Operation::new(process, input, outcome, recorded.invoked, recorded.returned);
        let [invoked, ended] = recorded.stamps.map(Stamp::nanos);
        operation.times = invoked.map(|invoked| (invoked, ended.unwrap_or(invoked)));
        self.0.push((call.index, operation));
    }

    /// Runs a checker, and gives its findings the indices of the whole history.
    pub(crate) fn check(
        mut self,
        names: &dyn Names,
        check: impl FnOnce(&[Operation<I, O>], &dyn Names) -> Findings,
    ) -> Findings {
        self.0.sort_by_number(|(index, _)| *index as u64);
        let (indices, operations): (Vec<usize>, Vec<_>) = self.0.into_iter().unzip();
        let mut findings = check(
            &operations,
            &Subset {
                names,
                indices: &indices,
            },
        );
        renumber(&mut findings, |index| indices[index]);
        findings
    }
}

/// Gives the operations in findings other numbers.
pub(crate) fn renumber(findings: &mut Findings, number: impl Fn(usize) -> usize) {
    for anomaly in &mut findings.anomalies {
        let edges = anomaly.cycle.iter_mut();
        let ends = edges.flat_map(|edge| [&mut edge.from, &mut edge.to]);
        for index in anomaly
            .operations
            .iter_mut()
            .chain(ends)
            .chain(&mut anomaly.lost)
        {
            *index = number(*index);
        }
    }
}

/// Names for some operations of a history.
struct Subset<'s> {
    names: &'s dyn Names,
    indices: &'s [usize],
}

impl Names for Subset<'_> {
    fn key(&self, key: u64) -> String {
        self.names.key(key)
    }

    fn value(&self, value: u64) -> String {
        self.names.value(value)
    }

    fn operation(&self, index: usize) -> String {
        self.names.operation(self.indices[index])
    }
}
