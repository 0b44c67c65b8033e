//! The search for a linearization of calls that read and write numbered registers.
//!
//! It places calls just in time (Lowe, "Testing for linearizability", 2017): a configuration stands before the next response, and knows
//! which open calls it has placed. Calls of unknown outcome stay open for ever, so a plain search doubles with each. These rules keep it
//! small, and lose no linearization:
//!
//! - A call that only reads is placed as soon as it fits.
//! - Of open calls with the same effect, the one that must end first is placed first. Unknown ones are only counted.
//! - A configuration is dropped if an equal one has used no more unknown calls of any effect.
//! - An unknown write is tried only if a read can see it before it is overwritten; that of one register only while such a read is open.
//!
//! To refute a history, the search would still have to try every order from its start. But the cause is mostly near the response that it
//! cannot pass. So when it stalls, it tries easier problems: only the last calls before that response, from registers that fit any read,
//! and at first with one register and with unknown calls that can be repeated at will. If one of these has no linearization, the history
//! has none.

mod plan;
mod search;

use self::plan::Plan;
use self::search::Search;
use crate::Operation;

/// The default budget. A step stands for about four bytes of memory at most.
pub(crate) const BUDGET: u64 = 250_000_000;
/// Steps that each call adds to the budget, so that length alone does not use it up.
const STEPS_PER_CALL: u64 = 512;
/// The content of a register that fits any read.
const ANY: u32 = u32::MAX;

/// What a call needs and does: pairs of a register and a value. Every register is 0 at first.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct Effect {
    pub(crate) reads: Vec<(usize, u32)>,
    pub(crate) writes: Vec<(usize, u32)>,
}

/// An operation that did not fail.
pub(crate) struct Call {
    index: usize,
    invoked: u64,
    /// `None` if the outcome is unknown.
    returned: Option<u64>,
    effect: Effect,
}

pub(crate) enum Verdict {
    Linearizable,
    /// No order reaches the response of the operation `index`. One of the longest ends with the registers in `state`.
    Stuck {
        index: usize,
        state: Vec<u32>,
    },
    OutOfSteps,
}

impl Call {
    pub(crate) fn new<I, O>(index: usize, operation: &Operation<I, O>, effect: Effect) -> Call {
        Call {
            index,
            invoked: operation.invoked,
            returned: (operation.output()).map(|_| operation.returned.max(operation.invoked)),
            effect,
        }
    }
}

impl Effect {
    fn fits(&self, state: &[u32]) -> bool {
        (self.reads.iter()).all(|&(key, value)| state[key] == value || state[key] == ANY)
    }

    fn size(&self) -> usize {
        1 + self.reads.len() + self.writes.len()
    }
}

/// The reason for an unknown result.
pub(crate) fn out_of_steps(budget: u64) -> String {
    format!("the search for a linearization used up its {budget} steps")
}

/// Searches for a linearization, and takes its steps from `budget`.
pub(crate) fn search(calls: &[Call], registers: usize, budget: &mut u64) -> Verdict {
    *budget = budget.saturating_add(STEPS_PER_CALL.saturating_mul(calls.len() as u64));
    let Some(plan) = Plan::new(calls, budget) else {
        return Verdict::OutOfSteps;
    };
    let search = Search::new(&plan, true, budget);
    (search.run(vec![0; registers], Some(calls))).unwrap_or(Verdict::OutOfSteps)
}

/// Whether the last calls up to the response of rank `stuck` prove that no order passes it.
fn is_refuted(
    calls: &[Call],
    plan: &Plan,
    stuck: usize,
    registers: usize,
    budget: &mut u64,
) -> Option<bool> {
    let (end, call) = plan.done[stuck];
    let mut width = 2;
    loop {
        spend(budget, calls.len())?;
        let cut = stuck.checked_sub(width).map(|it| plan.done[it].0);
        let window = window(calls, cut, end);
        let state = vec![if cut.is_some() { ANY } else { 0 }; registers];
        for &(key, _) in call.effect.reads.iter().filter(|_| registers > 1) {
            if is_stuck(&projection(&window, key), &state, budget)? {
                return Some(true);
            }
        }
        if is_stuck(&window, &state, budget)? {
            return Some(true);
        }
        if cut.is_none() {
            return Some(false);
        }
        width *= 4;
    }
}

/// Whether a search with a part of the budget proves that the calls have no linearization from `state`.
fn is_stuck(calls: &[Call], state: &[u32], budget: &mut u64) -> Option<bool> {
    spend(budget, calls.len())?;
    let plan = Plan::new(calls, budget)?;
    Some([false, true].into_iter().any(|counts| {
        let mut part = *budget / 4;
        *budget -= part;
        let verdict = Search::new(&plan, counts, &mut part).run(state.to_vec(), None);
        *budget += part;
        matches!(verdict, Some(Verdict::Stuck { .. }))
    }))
}

/// What the calls do to one register.
fn projection(calls: &[Call], key: usize) -> Vec<Call> {
    let only = |pairs: &[(usize, u32)]| pairs.iter().copied().filter(|it| it.0 == key).collect();
    let projected = calls.iter().map(|it| Call {
        effect: Effect {
            reads: only(&it.effect.reads),
            writes: only(&it.effect.writes),
        },
        ..*it
    });
    projected.filter(|it| it.effect.size() > 1).collect()
}

/// The calls that can take effect after the position `cut` and up to `end`. Those that can also do so outside become unknown.
fn window(calls: &[Call], cut: Option<u64>, end: u64) -> Vec<Call> {
    let is_after_cut = |position| cut.is_none_or(|it| position > it);
    (calls.iter())
        .filter(|it| it.invoked <= end && it.returned.is_none_or(is_after_cut))
        .map(|it| Call {
            returned: (it.returned).filter(|&at| is_after_cut(it.invoked) && at <= end),
            effect: it.effect.clone(),
            ..*it
        })
        .filter(|it| it.returned.is_some() || !it.effect.writes.is_empty())
        .collect()
}

fn spend(budget: &mut u64, steps: usize) -> Option<()> {
    *budget = budget.checked_sub(steps as u64)?;
    Some(())
}

#[cfg(test)]
pub(crate) fn refutes_some_response(calls: &[Call], registers: usize) -> bool {
    let mut budget = BUDGET;
    let plan = Plan::new(calls, &mut budget).unwrap();
    (0..plan.done.len()).any(|it| is_refuted(calls, &plan, it, registers, &mut budget).unwrap())
}
