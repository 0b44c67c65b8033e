//! Counts of operations and steps, from the history of a run.

use netsplit::{Mode, OpId, OpKind, Outcome, SortedMap, Time};

use super::{FaultCount, OperationCount};
use crate::faults::FaultAction;
use crate::setup::Setup;
use crate::world::FaultRecord;
use netsplit_checkers::history::{Headers, History};

/// Reason with which an operation was refused, if it was.
type Refusal<'a> = &'a dyn Fn(OpId) -> Option<String>;

fn refusal<M: Mode>(history: &History<M>, op: OpId) -> Option<String> {
    M::refusal(history.get(op)?.response()?)
}

/// Outcomes of each operation of a mode in the fault phase.
pub(in crate::run) fn operations<M: Mode>(
    setup: &Setup,
    history: &History<M>,
    phase_end: Time,
) -> Vec<OperationCount> {
    let refusal = |op| refusal(history, op);
    let mut counts = count_operations(setup, (history.headers(), phase_end), &refusal);
    for count in &mut counts {
        if M::EXTRAS.watches.contains(&&*count.name) {
            count.kind = OpKind::Read;
        }
    }
    counts
}

fn count_operations(
    setup: &Setup,
    (headers, end): (Headers<'_>, Time),
    refusal: Refusal,
) -> Vec<OperationCount> {
    let workload = &setup.workload;
    let of_phases = workload.phases.iter().filter_map(|it| it.mix.as_ref());
    let mixes = of_phases.chain([&workload.mix]);
    let empty = |index: usize| OperationCount {
        name: setup.operations[index].clone(),
        kind: workload.kinds[index],
        is_in_mix: mixes.clone().any(|mix| mix.get(index) > Some(&0)),
        invoked: 0,
        succeeded: 0,
        refused: 0,
        refusal: None,
    };
    let mut counts: Vec<OperationCount> = (0..setup.operations.len()).map(empty).collect();
    for header in headers.take_while(|it| it.invoked.at < end) {
        let count = &mut counts[usize::from(header.operation)];
        count.invoked += 1;
        if header.returned().is_some_and(|it| it.at < end) {
            count.succeeded += 1;
            if count.kind == OpKind::Admin
                && let Some(why) = refusal(header.op)
            {
                count.refused += 1;
                count.refusal.get_or_insert(why);
            }
        }
    }
    counts
}

/// Takes the steps that were invoked, and refused or never answered, out of those that struck.
pub(in crate::run) fn steps<M: Mode>(
    setup: &Setup,
    history: &History<M>,
    records: &[FaultRecord],
    counts: &mut [FaultCount],
) {
    count_steps(setup, history.headers(), records, counts, &|op| {
        refusal(history, op)
    });
}

fn count_steps(
    setup: &Setup,
    headers: Headers<'_>,
    records: &[FaultRecord],
    counts: &mut [FaultCount],
    refusal: Refusal,
) {
    let step = |record: &FaultRecord| {
        let spec = record
            .spec
            .filter(|it| counts.get(*it).is_some_and(|it| it.is_step))?;
        let FaultAction::Invoke(action) = setup.faults.get(spec)?.kind.behavior().action() else {
            return None;
        };
        let client = *record.parts.first()?.groups.first()?.first()?;
        Some(((record.at, client, action.operation.0), spec))
    };
    let mut invoked: SortedMap<_, usize> = records.iter().filter_map(step).collect();
    for header in headers {
        if invoked.is_empty() {
            break;
        }
        let key = (
            header.invoked.at,
            header.client,
            usize::from(header.operation),
        );
        let Some(spec) = invoked.remove(&key) else {
            continue;
        };
        let count = &mut counts[spec];
        let why = match header.ended {
            Some((_, Outcome::Ok(()))) => refusal(header.op),
            Some((_, Outcome::Failed)) => Some("the operation failed".to_owned()),
            Some((_, Outcome::Unknown)) | None => {
                count.unanswered += 1;
                None
            }
        };
        if let Some(why) = why {
            count.struck -= 1;
            count.refused += 1;
            count.refusal.get_or_insert(why);
        }
    }
}
