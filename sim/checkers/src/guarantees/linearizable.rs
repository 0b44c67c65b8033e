//! Linearizability of the keys of a store. [`crate::linearizable`] has the search.

use super::prelude::*;
use crate::linearizable::check;

pub(super) struct Linearizable<P: Protocol>(pub(super) View<P>);

impl<P: Protocol> Checker<P> for Linearizable<P> {
    fn profile(&self) -> CheckerProfile<P> {
        let properties = &[IsLinearizability, NeedsUnansweredWrites, ComparesValues];
        CheckerProfile::of_responses(self.0, properties)
    }

    fn check(&self, histories: &mut CheckerHistories<'_, P>, _: &FaultLog) -> Findings {
        check(histories.calls(self.0), BUDGET)
    }
}
