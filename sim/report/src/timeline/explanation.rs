//! The part of a page that explains a violation: its causes, the steps near it with their states, and the moment of loss.

use netsplit::{SortedSet, Span};
use netsplit_testbed::run::{Run, Runnable};
use netsplit_testbed::world::probe::{Probe, States};
use serde::Serialize;

use super::size::micros;
use crate::moment::time_of;
use crate::steps::causes::Causes;
use crate::steps::{self, Step, Steps};
use netsplit_search::moment::Curve;

/// Steps before the violation, and on each side of the jump, that the page has beside the causes.
const NEAR: u64 = 30;

/// Longest run that is explained, in events. Its steps are held in memory.
const MOST_EVENTS: u64 = 2_000_000;

/// Bytes of all states in a page. Those of the latest steps come first.
const MOST_STATE_BYTES: usize = 3_000_000;

/// Data of the page. Times are in microseconds.
#[derive(Serialize)]
pub(super) struct Explanation {
    steps: Vec<ShownStep>,
    curve: Option<ShownCurve>,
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
        let count = steps.count_until(violation.at + Span::micros(1));
        let last = steps.all[..count].last().map_or(0, |it| it.number);
        let jump = curve.and_then(|it| it.jumps().first().map(|it| it.after.0));
        let near_jump = jump
            .into_iter()
            .flat_map(|it| it.saturating_sub(NEAR)..=it + NEAR);
        let near = (last.saturating_sub(NEAR)..=last).chain(near_jump);
        let wanted = SortedSet::from_iter(near.chain(causes.iter().copied()));
        let curve = curve.map(|curve| ShownCurve::of(curve, jump, &steps));
        let mut probe = steps::with_sources(scenario);
        probe.states = States::AtSteps(wanted.clone());
        let mut steps = steps::record(scenario, run.seed, probe).1.all;
        steps.retain(|it| wanted.contains(&it.number) && !it.lines.is_empty());
        let mut room = MOST_STATE_BYTES;
        for step in steps.iter_mut().rev() {
            let left = room.checked_sub(step.state.as_ref().map_or(0, String::len));
            step.state.take_if(|_| left.is_none());
            room = left.unwrap_or(room);
        }
        let steps = steps
            .into_iter()
            .map(|it| ShownStep::of(causes.contains(&it.number), it));
        Some(Explanation {
            steps: steps.collect(),
            curve,
        })
    }

    /// Time of the greatest jump.
    pub(super) fn jump(&self) -> Option<u64> {
        Some(self.curve.as_ref()?.jump?.1)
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
