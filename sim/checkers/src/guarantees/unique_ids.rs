//! Unique ids: no id is issued twice, and the ids of one generator grow.
//!
//! The first rule is about any two responses. The second is about two that are not concurrent: an id requested after a
//! response of the same generator is larger. Both hold under any fault and any clock skew. An id whose response was
//! lost is left out.

use std::fmt;

use netsplit::{GeneratedId, NodeId, OpId, SortedMap};

use super::prelude::*;
use crate::unique_ids::duplicates;

/// An id that a client received.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct IssuedId {
    /// The client.
    client: NodeId,
    /// The operation of the history.
    op: OpId,
    /// The id and its generator.
    generated: GeneratedId,
    /// Time of the request.
    invoked: Moment,
    /// Time of the response.
    returned: Moment,
}

/// As in `c1 received id 4198401 of generator 1 at 2.000000s (#41)`.
impl fmt::Display for IssuedId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let GeneratedId { id, maker } = self.generated;
        let (client, op, at) = (self.client, self.op, self.returned.at);
        write!(
            f,
            "{client} received id {id} of generator {maker} at {at} ({op})"
        )
    }
}

pub(super) struct UniqueIds(pub(super) AnyView<GeneratedId>);

impl Checker for UniqueIds {
    fn profile(&self) -> CheckerProfile {
        CheckerProfile::of_answers(&self.0, |_| true, &[])
    }

    fn check(&self, histories: &mut CheckerHistories<'_>, _: &FaultLog) -> Findings {
        check(&issued_ids(histories.history, &self.0))
    }

    fn judged(&self, histories: &mut CheckerHistories<'_>, _: FinishedRun<'_>) -> Judged {
        Judged::selected(&self.profile(), histories)
    }

    fn controls(&self) -> &'static [NegativeControl] {
        &[]
    }
}

/// The ids that clients received.
fn issued_ids(history: AnyHistory<'_>, view: &AnyView<GeneratedId>) -> Vec<IssuedId> {
    let issued = |(operation, generated): (Header, GeneratedId)| {
        Some(IssuedId {
            client: operation.client,
            op: operation.op,
            generated,
            invoked: operation.invoked,
            returned: operation.returned()?,
        })
    };
    history
        .viewed(view, Header::is_answered)
        .filter_map(issued)
        .collect()
}

/// Checks a history. In O(n log n).
fn check(ids: &[IssuedId]) -> Findings {
    Findings::from_rules([duplicate_ids(ids), decreasing_ids(ids)])
}

/// Rule 1: no two responses return the same id.
fn duplicate_ids(ids: &[IssuedId]) -> Vec<Counterexample> {
    let found = duplicates(&mut ids.iter().map(|issued| issued.generated.id).enumerate());
    let evidence = |(_, first, again): (_, usize, usize)| {
        counterexample!(
            WrongAnswer,
            [ids[first].op, ids[again].op],
            "an id was issued twice: {}, and {}",
            ids[first],
            ids[again]
        )
    };
    found.into_iter().map(evidence).collect()
}

/// Rule 2: an id requested after a response of the same generator is larger.
fn decreasing_ids(ids: &[IssuedId]) -> Vec<Counterexample> {
    let mut by_return: Vec<&IssuedId> = ids.iter().collect();
    by_return.sort_by_number(|issued| issued.returned.order);
    let mut by_return = by_return.into_iter().peekable();
    let mut by_invocation: Vec<&IssuedId> = ids.iter().collect();
    by_invocation.sort_by_number(|issued| issued.invoked.order);
    let mut largest: SortedMap<u32, &IssuedId> = SortedMap::new();
    let mut violations = Vec::new();
    for issued in by_invocation {
        while let Some(before) = by_return.next_if(|it| it.returned.order < issued.invoked.order) {
            let known = largest.entry(before.generated.maker).or_insert(before);
            if known.generated.id < before.generated.id {
                *known = before;
            }
        }
        // Rule 1 reports an id that is equal.
        let before = largest.get(&issued.generated.maker);
        if let Some(before) = before.filter(|before| issued.generated.id < before.generated.id) {
            violations.push(counterexample!(
                WrongAnswer,
                [before.op, issued.op],
                "the ids of a generator decreased: {before}, then {issued}"
            ));
        }
    }
    violations
}

#[cfg(test)]
mod tests;
