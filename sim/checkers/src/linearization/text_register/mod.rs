//! A register whose value is a text: reads, writes, compare-and-sets and appends, as recorded histories have them.
//!
//! Every text gets a number, and [`linearizable`] receives writes of these numbers, with the help of `appends`. One more write, before
//! all others, sets the initial value. So `nil` is a value like any other that can be written and compared, and a register can be checked
//! from any initial value. `order` searches where reads do not tell the appends apart, and `minimize` drops responses as long as a
//! violation remains.

mod appends;
mod minimize;
mod order;
mod register_op;

use netsplit::kv::{Key, KvCall, Request, Response, Revision, Value};
use netsplit::{NodeId, OpId, SortedMap, Time};

use self::appends::Interpretation;
pub use self::minimize::Counterexample;
pub use self::register_op::{Effect, RegisterOp, Values};
use crate::linearizable::{self, Calls};
use crate::{AcknowledgedWrites, Call, Findings};

/// The limit of states for each check while a counterexample is minimized. There are many such checks, and one without
/// a result costs at most one more operation in the counterexample.
const MINIMIZE_BUDGET: u64 = 20_000;

/// The operations on one register.
#[derive(Debug)]
pub struct Register {
    /// The operations that did not fail.
    pub ops: Vec<RegisterOp>,
    /// The texts that they name.
    pub values: Values,
    /// The initial value.
    pub start: u32,
    /// The values that operations tried to write, each with the first invocation that did.
    pub written: SortedMap<u32, u64>,
}

impl Register {
    /// A register with these fields.
    pub fn new(
        ops: Vec<RegisterOp>,
        mut values: Values,
        start: u32,
        written: SortedMap<u32, u64>,
    ) -> Register {
        appends::number_states(&ops, &mut values);
        Register {
            ops,
            values,
            start,
            written,
        }
    }

    /// Whether the search that takes appends as they are finds an order; none if the budget runs out. It judges no mismatch.
    pub fn has_order(&self, ops: &[RegisterOp], start: Option<u32>, budget: u64) -> Option<bool> {
        let ops = ops
            .iter()
            .filter(|op| !matches!(op.effect, Effect::Mismatch(_)));
        order::find(&Vec::from_iter(ops.copied()), &self.values, start, budget)
    }

    /// An initial value under which the first violation, at the position `end`, is none, with the result for the whole history from
    /// that value. Of several it is one with the best result.
    pub fn better_start(&self, end: u64, budget: u64) -> Option<(u32, Findings)> {
        let prefix = minimize::until(&self.ops, end);
        let mut best = None;
        for start in self.possible_starts(&self.ops) {
            let check = |ops| self.check(ops, Some(start), budget);
            if start == self.start || check(&prefix).is_violated() {
                continue;
            }
            let findings = check(&self.ops);
            match findings.is_valid() {
                Some(true) => return Some((start, findings)),
                Some(false) => _ = best.get_or_insert((start, findings)),
                None => best = Some((start, findings)),
            }
        }
        best
    }

    /// Checks operations on this register, which held `start` before them; none for a value that no operation observed.
    pub fn check(&self, ops: &[RegisterOp], start: Option<u32>, budget: u64) -> Findings {
        let violated = || {
            Findings::violated(netsplit::counterexample!(
                WrongAnswer,
                [],
                "no order of the operations explains them"
            ))
        };
        let in_order = || match self.has_order(ops, start, budget)? {
            true => Some(Findings::default()),
            false => Some(violated()),
        };
        let (mut is_violated, mut is_unknown) = (false, false);
        let interpretations = appends::interpretations(ops, &self.values, start);
        for interpretation in interpretations.iter().flatten() {
            let call = |index| call(ops, start, interpretation, index);
            let calls = Calls::Converted(ops.len() + 1, &call);
            let findings = linearizable::check_calls(calls, budget);
            match findings.is_valid() {
                Some(true) => return findings,
                Some(false) => is_violated = true,
                None if is_unknown => {}
                None => {
                    // The other search drops more states, and knows all interpretations.
                    if let Some(result) = in_order() {
                        return result;
                    }
                    is_unknown = true;
                }
            }
        }
        if is_violated && !is_unknown && appends::are_distinguishable(ops) {
            return violated();
        }
        // Some append may have left a state that no read returned.
        let result = if is_unknown { None } else { in_order() };
        result.unwrap_or_else(|| {
            Findings::undecided(interpretations.err().unwrap_or_else(|| {
                format!("the search for an order of the operations ended after {budget} states")
            }))
        })
    }

    /// The value that an operation observed, if only failed operations tried to write it.
    pub fn observed_failed_write(&self, op: &RegisterOp) -> Option<&str> {
        let (Effect::Read(seen) | Effect::CompareAndSet(seen, _)) = op.effect else {
            return None;
        };
        let may_write = |other: &RegisterOp| match other.effect {
            Effect::Write(new) | Effect::CompareAndSet(_, new) => new == seen,
            Effect::Append(_) => true,
            Effect::Read(_) | Effect::Mismatch(_) => false,
        };
        let is_observed = op.returned != u64::MAX && seen != self.start;
        (is_observed && self.written.contains_key(&seen) && !self.ops.iter().any(may_write))
            .then(|| self.values.text(seen))
    }

    /// The number of reads and compare-and-sets that have a write to answer for.
    pub fn judged(&self) -> u64 {
        let done = || self.ops.iter().filter(|op| op.returned != u64::MAX);
        let mut writes = AcknowledgedWrites::default();
        for op in done().filter(|op| !matches!(op.effect, Effect::Read(_) | Effect::Mismatch(_))) {
            writes.add(0, op.operation as usize, op.invoked);
        }
        let is_judged = |op: &&RegisterOp| match op.effect {
            Effect::Read(seen) | Effect::CompareAndSet(seen, _) => {
                let is_absent = matches!(self.values.text(seen), "" | "nil");
                let until = if is_absent { op.returned } else { u64::MAX };
                seen != self.start || writes.could_show(0, op.operation as usize, until)
            }
            Effect::Write(_) | Effect::Append(_) | Effect::Mismatch(_) => false,
        };
        done().filter(is_judged).count() as u64
    }

    /// The values that the operations can have found if they were there at first.
    fn possible_starts(&self, ops: &[RegisterOp]) -> Vec<u32> {
        // Only operations invoked before the first return can have observed the initial value.
        let returned = ops.iter().map(|op| op.returned).min().unwrap_or(u64::MAX);
        let mut starts = Vec::new();
        for op in ops.iter().filter(|op| op.invoked < returned) {
            match op.effect {
                Effect::Read(seen) | Effect::CompareAndSet(seen, _) => starts.push(seen),
                Effect::Append(piece) => {
                    starts.extend(appends::possible_states_before(piece, ops, &self.values));
                }
                Effect::Write(_) | Effect::Mismatch(_) => {}
            }
        }
        starts.sort_unstable();
        starts.dedup();
        starts
    }

    /// Returns true if the operations certainly have no order, for any initial value.
    fn is_impossible(&self, ops: &[RegisterOp]) -> bool {
        let starts = self.possible_starts(ops).into_iter().map(Some);
        let is_impossible = |start| self.check(ops, start, MINIMIZE_BUDGET).is_violated();
        [None].into_iter().chain(starts).all(is_impossible)
    }
}

/// The call at an index: first one that writes the initial value, then the operations in their order.
fn call(
    ops: &[RegisterOp],
    start: Option<u32>,
    interpretation: &Interpretation,
    index: usize,
) -> Call {
    const KEY: Key = Key(0);
    let value = |name| Value { name, bytes: 0 };
    let known = |number: u32| value(u64::from(number));
    // Values that no operation observed get numbers of their own, above all others.
    let unseen = || value(u64::from(u32::MAX) + 1 + index as u64);
    let written = Response::Written(Revision(0));
    let (request, response, invoked, returned) = match index.checked_sub(1) {
        None => {
            let request = Request::Put(KEY, start.map_or_else(unseen, known));
            (request, Some(written), 0, 1)
        }
        Some(place) => {
            let op = ops[place];
            let compare_and_set = |old, new| Request::Cas(KEY, Some(known(old)), known(new));
            let change = interpretation.get(place).copied().flatten();
            let request = match (op.effect, change) {
                (Effect::Read(_), _) => Request::Get(KEY),
                (Effect::Write(new), _) => Request::Put(KEY, known(new)),
                (Effect::CompareAndSet(old, new), _) | (Effect::Append(_), Some((old, new))) => {
                    compare_and_set(old, new)
                }
                (Effect::Mismatch(old), _) => compare_and_set(old, old),
                (Effect::Append(_), None) => Request::Put(KEY, unseen()),
            };
            let response = match op.effect {
                Effect::Read(seen) => Response::Found(Some(known(seen)), Revision(0)),
                Effect::Mismatch(_) => Response::Found(Some(Value::OTHER), Revision(0)),
                _ => written,
            };
            let response = (op.returned != u64::MAX).then_some(response);
            (
                request,
                response,
                op.invoked + 2,
                op.returned.saturating_add(2),
            )
        }
    };
    Call {
        client: NodeId::client(1),
        op: OpId(index as u32),
        exchange: KvCall::new(request, response),
        invoked,
        returned,
        invoked_at: Time::ZERO,
        returned_at: None,
    }
}
