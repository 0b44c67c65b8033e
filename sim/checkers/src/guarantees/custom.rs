//! Guarantees that bring their own checker: the history in their terms, and their judgement in those of a run.

use std::fmt::Write;

use netsplit::custom_guarantee::{Position, Verdict};
use netsplit::{ClientHistory, ClientOperation, CustomGuarantee, OpId, Outcome, Violation};

use super::prelude::*;
use crate::violation_time::search;

/// Most accused operations that get a line under the evidence.
const LISTED: usize = 12;
/// Most characters of a request or a response in such a line. A read of a set can have thousands of elements.
const WIDTH: usize = 160;

/// Result of the checker, and the number of operations that it has judged.
pub fn check<P: Protocol>(
    guarantee: &CustomGuarantee<P>,
    history: &History<P>,
    is_complete: bool,
) -> (CheckResult, u64) {
    let seen = client_history(history, is_complete);
    let judgement = guarantee.check(&seen);
    let result = match judgement.verdict {
        Verdict::Holds => CheckResult::Holds,
        Verdict::Violated {
            evidence,
            operations,
        } => CheckResult::violated(with_operations(evidence, operations, &|op| {
            seen.operations.get(op.0 as usize).map(describe)
        })),
        Verdict::Unknown(why) => CheckResult::Unknown(why),
        other => CheckResult::Unknown(format!("{other:?}")),
    };
    (result, judgement.judged)
}

/// The violation, given the evidence from the whole history. It has the time and the evidence of the shortest prefix that shows one.
pub fn locate<P: Protocol>(
    guarantee: &CustomGuarantee<P>,
    history: &History<P>,
    faults: &FaultLog,
    evidence: Evidence,
) -> Violation {
    let (at, earliest) = search(&history.moments(), faults, &|length, _| {
        check(guarantee, &history.prefix(length), false).0
    });
    Violation {
        broken: guarantee.name(),
        at,
        evidence: earliest.unwrap_or(evidence).to_string(),
    }
}

fn client_history<P: Protocol>(history: &History<P>, is_complete: bool) -> ClientHistory<'_, P> {
    let position = |moment: Moment| Position::new(moment.order, moment.at);
    let operations = (0..).map(OpId).zip(history.operations()).map(|(id, it)| {
        let mut operation = ClientOperation::new(id, it.client, &it.request, position(it.invoked));
        operation.is_final_read = history.is_final_read(id);
        if let Some((moment, outcome)) = &it.ended {
            operation.ended = Some(position(*moment));
            operation.outcome = match outcome {
                Outcome::Ok(response) => Outcome::Ok(response),
                Outcome::Failed => Outcome::Failed,
                Outcome::Unknown => Outcome::Unknown,
            };
        }
        operation
    });
    ClientHistory::new(operations.collect(), is_complete)
}

/// The evidence, and a line for each accused operation that exists.
fn with_operations(
    mut evidence: String,
    mut operations: Vec<OpId>,
    describe: &dyn Fn(OpId) -> Option<String>,
) -> String {
    operations.sort_unstable_by_key(|it| it.0);
    operations.dedup();
    for op in operations.iter().take(LISTED) {
        let line = describe(*op).unwrap_or_else(|| format!("{op} is no operation of this run"));
        evidence.extend(["\n  ", &line]);
    }
    if operations.len() > LISTED {
        let _ = write!(evidence, "\n  and {} more", operations.len() - LISTED);
    }
    evidence
}

fn describe<P: Protocol>(operation: &ClientOperation<'_, P>) -> String {
    let outcome = match operation.outcome {
        Outcome::Ok(response) => shortened(response.to_string()),
        Outcome::Failed => "failed".to_owned(),
        Outcome::Unknown => "unknown".to_owned(),
    };
    let (id, client, from) = (operation.id, operation.client, operation.invoked.at);
    let until = operation.ended.map(|it| it.at.to_string());
    let (request, until) = (operation.request.to_string(), until.unwrap_or_default());
    let request = shortened(request);
    format!("{id} {client} {from}..{until} {request} -> {outcome}")
}

fn shortened(mut text: String) -> String {
    if let Some((end, _)) = text.char_indices().nth(WIDTH) {
        text.replace_range(end.., "...");
    }
    text
}
