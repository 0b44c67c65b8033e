//! The rule of `kafka`. Beyond Maelstrom's, committed offsets are checked, and every node must show every message in the end.

use std::collections::{BTreeMap, BTreeSet};

use netsplit_checkers::kafka::{self, Input, Output, Step};
use netsplit_checkers::{Findings, Names, Operation, Outcome};
use netsplit_workloads::typed::RunNames;

use super::rules::{History, Words, converted};
use crate::operation::{Call, Commit, Request, Response, highest_offsets};

pub(super) fn check(history: &History, run: &RunNames) -> Findings {
    let (mut origins, mut operations) = (Vec::new(), Vec::new());
    for (index, operation) in history.iter().enumerate() {
        operations.extend(parts(operation).into_iter().flatten());
        origins.resize(operations.len(), index);
    }
    let mut options = kafka::Options::default();
    (options.strict, options.allow_unseen) = (true, !run.is_complete());
    let mut findings = kafka::check(
        &operations,
        &options,
        &Words(&|it| run.operation(origins[it])),
    );
    if !run.is_complete() {
        // A later poll can refute these.
        findings
            .anomalies
            .retain(|it| !matches!(it.name, "lost-write" | "unseen"));
    }
    if history.iter().any(|it| {
        matches!(
            (&it.input.call, &it.outcome),
            (Call::Poll(_), Outcome::Unknown)
        )
    }) {
        // A poll that is still open, or whose client has crashed, may have committed any offset.
        findings
            .anomalies
            .retain(|it| !matches!(it.name, "uncommitted-offset" | "nonmonotonic-commit"));
    }
    for anomaly in &mut findings.anomalies {
        let ends = anomaly
            .cycle
            .iter_mut()
            .flat_map(|edge| [&mut edge.from, &mut edge.to]);
        anomaly
            .operations
            .iter_mut()
            .chain(ends)
            .for_each(|it| *it = origins[*it]);
    }
    if run.is_complete() && findings.anomalies.is_empty() {
        check_final_polls(history, run, &mut findings);
    }
    findings
}

/// An operation for the checker, which takes the exchange of committed offsets as one of its own.
fn parts(operation: &Operation<Request, Response>) -> [Option<Operation<Input, Output>>; 2] {
    let steps = |step| Outcome::Ok(Output::Steps(vec![step]));
    match (&operation.input.call, operation.output()) {
        (
            &Call::Send {
                key,
                message: value,
            },
            response,
        ) => {
            let offset = match response {
                Some(Response::Number(offset)) => Some(*offset),
                _ => None,
            };
            let input = Input::Steps(vec![Step::Send {
                key,
                value,
                offset: None,
            }]);
            [
                Some(converted(operation, input, |_| {
                    steps(Step::Send { key, value, offset })
                })),
                None,
            ]
        }
        (_, Some(Response::Polled(batches, commit))) => {
            let input = Input::Steps(vec![Step::Poll(Vec::new())]);
            let poll = converted(operation, input, |_| steps(Step::Poll(batches.clone())));
            let commit = commit.map(|commit| {
                converted(
                    operation,
                    Input::Commit(highest_offsets(batches)),
                    |_| match commit {
                        Commit::Done => Outcome::Ok(Output::Done),
                        Commit::Failed => Outcome::Failed,
                        Commit::Unknown => Outcome::Unknown,
                    },
                )
            });
            [Some(poll), commit]
        }
        (Call::Assign { keys, rewinds }, Some(response)) => {
            let input = Input::Assign {
                keys: keys.clone(),
                rewind: *rewinds,
            };
            let list = match response {
                Response::Committed(offsets) => {
                    let output = Outcome::Ok(Output::Committed(offsets.clone()));
                    Some(converted(
                        operation,
                        Input::ListCommitted(keys.clone()),
                        |_| output,
                    ))
                }
                _ => None,
            };
            [
                Some(converted(operation, input, |_| Outcome::Ok(Output::Done))),
                list,
            ]
        }
        _ => [None, None],
    }
}

/// Reports the nodes whose final polls lack an acknowledged message.
fn check_final_polls(history: &History, run: &RunNames, findings: &mut Findings) {
    let mut shown = BTreeMap::<u32, BTreeSet<(u64, i64)>>::new();
    for (_, operation) in history
        .iter()
        .enumerate()
        .filter(|it| run.is_final_read(it.0))
    {
        let of_node = shown.entry(operation.input.node).or_default();
        if let Some(Response::Polled(batches, _)) = operation.output() {
            for (key, messages) in batches {
                of_node.extend(messages.iter().map(|it| (*key, it.0)));
            }
        }
    }
    for (index, operation) in history.iter().enumerate() {
        if let (Call::Send { key, .. }, Some(Response::Number(offset))) =
            (&operation.input.call, operation.output())
            && let Some((node, _)) = shown.iter().find(|it| !it.1.contains(&(*key, *offset)))
        {
            findings.report("incomplete-final-poll", || {
                let send = run.operation(index);
                let text = format!("expected the final polls at n{node} to have offset {offset} of k{key}, which {send} got, but they lack it");
                (text, vec![index])
            });
        }
    }
}
