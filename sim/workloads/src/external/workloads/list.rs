//! Converted operations for the checkers that take a list of them.

use netsplit_checkers::{Findings, Names, Operation, Outcome};

use super::call::Call;
use super::words::FileNames;
use crate::external::read::history;

/// Operations, each with its index in the whole history.
pub(super) struct List<I, O>(Vec<(usize, Operation<I, O>)>);

impl<I, O> Default for List<I, O> {
    fn default() -> List<I, O> {
        List(Vec::new())
    }
}

impl<I, O: Default> List<I, O> {
    /// Adds an operation. One that was done and has no `output` gets the default.
    pub(super) fn push(&mut self, call: &Call<'_, '_>, input: I, output: Option<O>) {
        self.push_with(call, input, || output.unwrap_or_default());
    }
}

impl<I, O> List<I, O> {
    /// Adds an operation. `output` is called if it was done.
    pub(super) fn push_with(&mut self, call: &Call<'_, '_>, input: I, output: impl FnOnce() -> O) {
        let recorded = call.operation;
        let outcome = match recorded.end {
            history::Outcome::Done(_) => Outcome::Ok(output()),
            history::Outcome::Failed => Outcome::Failed,
            history::Outcome::Unknown => Outcome::Unknown,
        };
        // Without processes no two operations are known to be of one client.
        let process = call.process.unwrap_or(call.index as u32);
        let mut operation =
            Operation::new(process, input, outcome, recorded.invoked, recorded.returned);
        let [invoked, ended] = recorded.stamps.map(history::Stamp::nanos);
        operation.times = invoked.map(|invoked| (invoked, ended.unwrap_or(invoked)));
        self.0.push((call.index, operation));
    }

    /// Runs a checker, and gives its findings the indices of the whole history.
    pub(super) fn check(
        mut self,
        names: &FileNames<'_>,
        check: impl FnOnce(&[Operation<I, O>], &dyn Names) -> Findings,
    ) -> Findings {
        self.0.sort_by_key(|(index, _)| *index);
        let (indices, operations): (Vec<usize>, Vec<_>) = self.0.into_iter().unzip();
        let mut findings = check(
            &operations,
            &Subset {
                names,
                indices: &indices,
            },
        );
        for anomaly in &mut findings.anomalies {
            let edges = anomaly
                .cycle
                .iter_mut()
                .flat_map(|edge| [&mut edge.from, &mut edge.to]);
            for index in anomaly.operations.iter_mut().chain(edges) {
                *index = indices[*index];
            }
        }
        findings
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
