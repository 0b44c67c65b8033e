//! Linearizability of the keys of a store. [`crate::linearizable`] has the search.

use super::prelude::*;
use crate::linearizable::check;

pub(super) struct Linearizable(pub(super) AnyView<KvCall>);

impl Checker for Linearizable {
    fn profile(&self) -> CheckerProfile {
        let properties = &[IsLinearizability, NeedsUnansweredWrites, ComparesValues];
        CheckerProfile::of_responses(&self.0, properties)
    }

    fn check(&self, histories: &mut CheckerHistories<'_>, _: &FaultLog) -> Findings {
        check(histories.calls(&self.0), BUDGET)
    }

    fn judged(&self, histories: &mut CheckerHistories<'_>, _: FinishedRun<'_>) -> Judged {
        Judged::selected(&self.profile(), histories)
    }

    fn controls(&self) -> &'static [NegativeControl] {
        &[NegativeControl::Erase]
    }
}
