//! Linearizability of objects that a [`SequentialModel`](netsplit::SequentialModel) describes. The search is in the crate `netsplit`.

use netsplit::{SequentialChecker, SequentialResult};

use super::prelude::*;

impl<P: Protocol> Checker<P> for SequentialChecker<P> {
    fn profile(&self) -> CheckerProfile<P> {
        let model = *self;
        let objects = CheckedOperations::Answers(Box::new(move |it, _| model.concerns(it)));
        CheckerProfile::new(objects, &[ShowsPrefixOnly])
    }

    fn check(&self, histories: &mut CheckerHistories<'_, P>, _: &FaultLog) -> Findings {
        match SequentialChecker::check(self, &histories.history.recorded_calls(), BUDGET) {
            SequentialResult::Holds => Findings::default(),
            SequentialResult::Violated(evidence) => Findings::violated(evidence),
            SequentialResult::Unknown => Findings::undecided(
                "the search budget ran out: use more keys, fewer clients, a shorter run or a smaller state, or implement `SequentialModel::position`",
            ),
        }
    }
}
