//! Guarantees that bring their own checker: the history in their terms, and their judgement in those of a run.

use std::fmt::Write;

use netsplit::custom_guarantee::Position;
use netsplit::{ClientHistory, ClientOperation, CustomGuarantee, OpId, Outcome, Violation};

use super::prelude::*;
use crate::Anomaly;
use crate::violation_time::search;

/// Most accused operations that get a line under the evidence.
const LISTED: usize = 12;
/// Most characters of a request or a response in such a line. A read of a set can have thousands of elements.
const WIDTH: usize = 160;

/// Runs the checker.
pub fn check<P: Protocol>(
    guarantee: &CustomGuarantee<P>,
    history: &History<P>,
    is_complete: bool,
) -> Findings {
    let seen = client_history(history, is_complete);
    let mut findings = Findings::from(guarantee.check(&seen));
    for anomaly in &mut findings.anomalies {
        list_operations(anomaly, &|op| seen.operations.get(op).map(describe));
    }
    findings
}

/// The violation, given the evidence from the whole history. It has the time and the evidence of the shortest prefix that shows one.
pub fn locate<P: Protocol>(
    guarantee: &CustomGuarantee<P>,
    history: &History<P>,
    faults: &FaultLog,
    findings: Findings,
) -> Violation {
    let (at, earliest) = search(&history.moments(), faults, &|length, _| {
        check(guarantee, &history.prefix(length), false)
    });
    Violation {
        broken: guarantee.name(),
        at,
        evidence: earliest.unwrap_or(findings).evidence().unwrap_or_default(),
    }
}

/// A history as the checker of a custom guarantee sees it.
pub fn client_history<P: Protocol>(
    history: &History<P>,
    is_complete: bool,
) -> ClientHistory<'_, P> {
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

/// Adds a line for each accused operation to the text of an anomaly.
fn list_operations(anomaly: &mut Anomaly, describe: &dyn Fn(usize) -> Option<String>) {
    let Anomaly {
        text, operations, ..
    } = anomaly;
    operations.sort_unstable();
    operations.dedup();
    for &op in operations.iter().take(LISTED) {
        let line = describe(op).unwrap_or_else(|| format!("#{op} is no operation of this run"));
        text.extend(["\n  ", &line]);
    }
    if operations.len() > LISTED {
        let _ = write!(text, "\n  and {} more", operations.len() - LISTED);
    }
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
