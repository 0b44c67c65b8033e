//! The part of a page that explains a violation: the accused server, the lost writes, the causes, the steps near it with their
//! states, and the moment of loss.

use std::cmp::Reverse;
use std::ops::RangeInclusive;

use netsplit::sorted::SharedSort;
use netsplit::{SortedSet, Span, Violation};
use netsplit_testbed::run::{Run, Runnable};
use netsplit_testbed::world::probe::{Probe, States};
use serde::Serialize;

use super::size::micros;
use crate::moment::time_of;
use crate::steps::accusation::Accusation;
use crate::steps::causes::Causes;
use crate::steps::{self, Bytes, Operation, Step, Steps};
use netsplit_search::moment::Curve;

/// Steps before the violation, and on each side of the jump, that the page has beside the causes.
const NEAR: u64 = 30;

/// Largest number of steps before the violation, if the idle ones among them count too.
const NEAR_WITH_IDLE: u64 = 120;

/// Longest run that is explained, in events. Its steps are held in memory.
const MOST_EVENTS: u64 = 2_000_000;

/// Bytes of all states in a page. Those of the latest steps come first.
const MOST_STATE_BYTES: usize = 3_000_000;

/// Bytes of all requests and responses in a page, unless the evidence names their operations.
const MOST_PAYLOAD_BYTES: usize = 1_000_000;

/// Data of the page. Times are in microseconds.
#[derive(Serialize)]
pub(super) struct Explanation {
    steps: Vec<ShownStep>,
    curve: Option<ShownCurve>,
    server: Option<AccusedServer>,
    /// In the order of their acknowledgement.
    lost: Vec<LostWrite>,
    /// Requests and responses, by the number of their operation.
    bytes: Vec<(u64, Vec<ShownBytes>)>,
}

#[derive(Serialize)]
struct AccusedServer {
    name: String,
    why: String,
}

/// A lost write, with the time and the server of its acknowledgement.
#[derive(Serialize)]
struct LostWrite {
    id: u64,
    request: String,
    at: u64,
    server: Option<String>,
}

#[derive(Serialize)]
struct ShownBytes {
    is_sent: bool,
    peer: String,
    text: String,
}

#[derive(Serialize)]
struct ShownStep {
    number: u64,
    at: u64,
    node: String,
    summary: String,
    lines: String,
    /// Whether `replay --why` has it.
    is_cause: bool,
    is_idle: bool,
    changes: Option<String>,
    state: Option<String>,
}

#[derive(Serialize)]
struct ShownCurve {
    tried: u64,
    /// Time and failures.
    points: Vec<(u64, u64)>,
    /// Number and time of the step at the greatest jump.
    jump: Option<(u64, u64)>,
}

impl Explanation {
    /// Repeats a failing run twice: to choose the steps, and for their states.
    pub(super) fn of(
        scenario: &dyn Runnable,
        run: &Run,
        curve: Option<&Curve>,
    ) -> Option<Explanation> {
        let violation = run
            .violations
            .first()
            .filter(|_| run.events <= MOST_EVENTS)?;
        let (_, steps) = steps::record(scenario, run.seed, Probe::default());
        let causes = Causes::of(violation, &steps, false).shown;
        let causes = SortedSet::from_iter(causes.iter().map(|it| steps.all[*it].number));
        let accusation = Accusation::of(run, &steps);
        let jump = curve.and_then(|it| it.jumps().first().map(|it| it.after.0));
        let near_jump = jump
            .into_iter()
            .flat_map(|it| it.saturating_sub(NEAR)..=it + NEAR);
        let near = steps_before(violation, &steps).chain(near_jump);
        let ends = accusation
            .operations
            .iter()
            .flat_map(|it| ends_of(&steps.operations[it], &steps));
        let wanted = SortedSet::from_iter(near.chain(ends).chain(causes.iter().copied()));
        let shown = with_states(scenario, run.seed, &wanted).into_iter();
        Some(Explanation {
            steps: shown
                .map(|it| ShownStep::of(causes.contains(&it.number), it))
                .collect(),
            curve: curve.map(|curve| ShownCurve::of(curve, jump, &steps)),
            lost: lost_writes(&accusation, &steps),
            bytes: bytes_of(run, &accusation, &wanted, &steps),
            server: accusation
                .server
                .map(|(name, why)| AccusedServer { name, why }),
        })
    }

    /// Time of the greatest jump.
    pub(super) fn jump(&self) -> Option<u64> {
        Some(self.curve.as_ref()?.jump?.1)
    }
}

/// Numbers of the last steps up to a violation.
fn steps_before(violation: &Violation, steps: &Steps) -> RangeInclusive<u64> {
    let before = &steps.all[..steps.count_until(violation.at + Span::micros(1))];
    let last = before.last().map_or(0, |it| it.number);
    let mut busy = before
        .iter()
        .rev()
        .filter(|it| !it.lines.is_empty() && !it.is_idle());
    let first = busy.nth(NEAR as usize).map_or(0, |it| it.number);
    first.max(last.saturating_sub(NEAR_WITH_IDLE))..=last
}

/// Numbers of the steps in which an operation is invoked, answered and completed.
fn ends_of(operation: &Operation, steps: &Steps) -> Vec<u64> {
    let ended = operation.ended.iter().map(|it| it.0);
    let answered = ended
        .clone()
        .flat_map(|it| steps.all[it].causes.iter().copied());
    let indexes = ended.chain(answered).chain([operation.invoked]);
    indexes.map(|it| steps.all[it].number).collect()
}

/// Repeats a run for the steps with these numbers, and for as many of their states as the page has room for.
fn with_states(scenario: &dyn Runnable, seed: u64, wanted: &SortedSet<u64>) -> Vec<Step> {
    let mut probe = steps::with_sources(scenario);
    probe.states = States::AtSteps(wanted.clone());
    let mut steps = steps::record(scenario, seed, probe).1.all;
    steps.retain(|it| wanted.contains(&it.number) && !it.lines.is_empty());
    let mut room = MOST_STATE_BYTES;
    for step in steps.iter_mut().rev() {
        let left = room.checked_sub(step.state.as_ref().map_or(0, String::len));
        step.state.take_if(|_| left.is_none());
        room = left.unwrap_or(room);
    }
    steps
}

fn lost_writes(accusation: &Accusation, steps: &Steps) -> Vec<LostWrite> {
    let lost = accusation.lost.iter().filter_map(|id| {
        let operation = steps.operations.get(id)?;
        Some(LostWrite {
            id: *id,
            request: operation.request.clone(),
            at: micros(steps.all[operation.ended.as_ref()?.0].at),
            server: operation.server.clone(),
        })
    });
    let mut lost = Vec::from_iter(lost);
    lost.sort_by_number(|write| write.at);
    lost
}

/// The bytes of as many operations as the page has room for: first those that any evidence names, then those of the wanted steps, the
/// lost writes, and the others from the latest on.
fn bytes_of(
    run: &Run,
    accusation: &Accusation,
    wanted: &SortedSet<u64>,
    steps: &Steps,
) -> Vec<(u64, Vec<ShownBytes>)> {
    let named = Vec::from_iter(
        run.violations
            .iter()
            .flat_map(|violation| violation.evidence.operation_ids())
            .map(|id| u64::from(id.0)),
    );
    let lost = SortedSet::from_iter(accusation.lost.iter().copied());
    let mut operations =
        Vec::from_iter(steps.operations.iter().filter(|it| !it.1.bytes.is_empty()));
    operations.sort_by_cached_key(|(id, operation)| {
        let is_near = ends_of(operation, steps)
            .iter()
            .any(|it| wanted.contains(it));
        Reverse((named.contains(id), is_near, lost.contains(id), **id))
    });
    let (mut shown, mut room) = (Vec::new(), MOST_PAYLOAD_BYTES);
    for (id, operation) in operations {
        let size = operation.bytes.iter().map(|it| it.text.len()).sum();
        if size <= room || named.contains(id) {
            room = room.saturating_sub(size);
            shown.push((*id, operation.bytes.iter().map(ShownBytes::of).collect()));
        }
    }
    shown
}

impl ShownBytes {
    fn of(bytes: &Bytes) -> ShownBytes {
        ShownBytes {
            is_sent: bytes.is_sent,
            peer: bytes.peer.clone(),
            text: bytes.text.clone(),
        }
    }
}

impl ShownStep {
    fn of(is_cause: bool, step: Step) -> ShownStep {
        ShownStep {
            number: step.number,
            at: micros(step.at),
            summary: step.summary(),
            lines: step.in_full(),
            is_cause,
            is_idle: step.is_idle(),
            node: step.node,
            changes: step.changes,
            state: step.state,
        }
    }
}

impl ShownCurve {
    fn of(curve: &Curve, jump: Option<u64>, steps: &Steps) -> ShownCurve {
        let at = |step: u64| micros(time_of(steps, step));
        ShownCurve {
            tried: curve.tried,
            points: curve
                .failed
                .iter()
                .map(|(step, failed)| (at(*step), *failed))
                .collect(),
            jump: jump.map(|it| (it, at(it))),
        }
    }
}
