//! Linearizability of objects that a [`SequentialModel`](netsplit::SequentialModel) describes. `linearization/sequential` has the search.

use std::sync::Arc;

use netsplit::sequential::ModelState;
use netsplit::{Protocol, SequentialChecker};

use super::prelude::*;
use crate::history::Exchange;
use crate::linearization::sequential::{Model, RecordedCall, check};

pub(super) struct Sequential(pub(super) Arc<dyn Model + Send + Sync>);

impl Checker for Sequential {
    fn profile(&self) -> CheckerProfile {
        let model = self.0.clone();
        let objects = Selection::by(move |exchange| model.object(exchange).is_some());
        CheckerProfile::new(CheckedOperations::Answers(objects), &[ShowsPrefixOnly])
    }

    fn check(&self, histories: &mut CheckerHistories<'_>, _: &FaultLog) -> Findings {
        let effective = histories
            .history
            .entries()
            .filter(|(header, _)| header.may_have_effect());
        let calls = effective.map(|(header, exchange)| RecordedCall {
            client: header.client,
            op: header.op,
            exchange,
            invoked: header.invoked.order,
            returned: header.returned().map_or(u64::MAX, |moment| moment.order),
        });
        check(&*self.0, &Vec::from_iter(calls), BUDGET)
    }

    fn judged(&self, histories: &mut CheckerHistories<'_>, _: FinishedRun<'_>) -> Judged {
        Judged::selected(&self.profile(), histories)
    }

    fn controls(&self) -> &'static [NegativeControl] {
        &[]
    }
}

impl<P: Protocol> Model for SequentialChecker<P> {
    fn object(&self, exchange: Exchange<'_>) -> Option<u64> {
        (self.object)(exchange.typed::<_, P::Response>()?.0)
    }

    fn position(&self, exchange: Exchange<'_>) -> Option<u64> {
        let (request, response) = exchange.typed()?;
        (self.position)(request, response?)
    }

    fn initial(&self) -> ModelState {
        (self.initial)()
    }

    fn apply(&self, state: &ModelState, exchange: Exchange<'_>) -> Option<ModelState> {
        let (request, response) = exchange.typed()?;
        (self.apply)(state, request, response)
    }

    fn have_equal_requests(&self, one: Exchange<'_>, other: Exchange<'_>) -> bool {
        one.unanswered().typed::<P::Request, P::Response>() == other.unanswered().typed()
    }
}
