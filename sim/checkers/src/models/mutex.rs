//! A lock, as Knossos models it: acquires and releases alternate in some order that agrees with real time.
//!
//! The lock is free at first. It has no owner, so any process may release it.

use crate::linearization::multi_key::{self, Call, Effect, Verdict};
use crate::util::{counted, done};
use crate::{Findings, Names, Operation, Outcome};

/// An operation on a lock.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Input {
    /// Takes the lock, which must be free.
    Acquire,
    /// Frees the lock, which must be held.
    Release,
}

/// Operations on a lock return nothing.
pub type Output = ();

/// Options of [`check`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Options {
    /// Steps of the search, beyond a few for each operation, after which the result is unknown.
    pub budget: u64,
}

impl Default for Options {
    fn default() -> Self {
        Options {
            budget: multi_key::BUDGET,
        }
    }
}

const FREE: u32 = 0;
const HELD: u32 = 1;

/// Finds `not-linearizable`.
pub fn check(
    history: &[Operation<Input, Output>],
    options: &Options,
    names: &dyn Names,
) -> Findings {
    let mut findings = Findings::default();
    let calls: Vec<Call> = (history.iter().enumerate())
        .filter(|it| !it.1.has_failed())
        .map(|(index, operation)| {
            let (before, after) = match operation.input {
                Input::Acquire => (FREE, HELD),
                Input::Release => (HELD, FREE),
            };
            let effect = Effect {
                reads: vec![(0, before)],
                writes: vec![(0, after)],
            };
            Call::new(index, operation, effect)
        })
        .collect();
    let acquires = done(history).filter(|it| it.1.input == Input::Acquire);
    // The first acquire finds the lock free in any system.
    findings.judged = acquires.skip(1).count() as u64;
    match multi_key::search(&calls, 1, &mut options.budget.clone()) {
        Verdict::Linearizable => {}
        Verdict::Stuck { index, .. } => {
            findings.report("not-linearizable", || explain(history, index, names));
        }
        Verdict::OutOfSteps => findings.unknown = Some(multi_key::out_of_steps(options.budget)),
    }
    findings.or_unknown("fewer than two acquires succeeded")
}

fn explain(
    history: &[Operation<Input, Output>],
    index: usize,
    names: &dyn Names,
) -> (String, Vec<usize>) {
    let stuck = &history[index];
    let (wanted, found, same, other) = match stuck.input {
        Input::Acquire => ("free", "held", "acquire", "release"),
        Input::Release => ("held", "free", "release", "acquire"),
    };
    let ended =
        || done(history).filter(|it| it.1.input == stuck.input && it.1.returned <= stuck.returned);
    let opposite = history.iter().filter(|it| {
        it.input != stuck.input && it.outcome != Outcome::Failed && it.invoked <= stuck.returned
    });
    let previous = (ended().filter(|it| it.0 != index)).max_by_key(|it| it.1.returned);
    let text = format!(
        "expected the lock to be {wanted} for the {same} {}, but it is {found} in every order of the operations before it: \
         by its end {} had succeeded, and {} had begun and not failed",
        names.operation(index),
        counted(ended().count(), same),
        counted(opposite.count(), other),
    );
    let operations = previous.map(|it| it.0).into_iter().chain([index]);
    (text, operations.collect())
}
