//! Minimal counterexamples: where a history stops being linearizable, and the fewest responses that show it.
//!
//! Both are found by checking smaller histories again. A linearizable history remains linearizable if it is cut off at
//! an instant, if the response to an operation is dropped, and if it starts later with the value that the register held
//! then. So each property holds up to one turning point, and binary search finds it.

use std::cell::Cell;
use std::iter;

use super::register_op::RegisterOp;
use super::{MINIMIZE_BUDGET, Register};
use crate::Findings;

/// The number of responses that are checked first.
const INITIAL_RESPONSES: usize = 64;

/// The most responses that are checked before the whole history. All prefixes together take up to twice as long as the whole.
const EARLY_RESPONSES: usize = 1 << 15;

/// Contradiction within a history that is not linearizable.
#[derive(Debug)]
pub struct Counterexample {
    /// The position of the first return after which no order of the operations exists.
    pub end: u64,
    /// Whether no earlier return has this property. False if a search ended without a result.
    pub is_first: bool,
    /// The operations whose responses contradict each other, whatever else was done. The contradiction needs each of
    /// them.
    pub ops: Vec<RegisterOp>,
    /// Whether the contradiction depends on the register's initial value.
    pub from_start: bool,
}

impl Register {
    /// Checks the register, and minimizes its history if that is not linearizable.
    ///
    /// # Errors
    /// Why the result is unknown.
    pub fn counterexample(&self, budget: u64) -> Result<Option<Counterexample>, String> {
        let mut returns: Vec<u64> = self.ops.iter().map(|op| op.returned).collect();
        returns.retain(|&returned| returned != u64::MAX);
        returns.sort_unstable();
        let start = Some(self.start);
        let is_certain = Cell::new(true);
        let is_impossible_from_start = |ops: &[RegisterOp]| {
            let result = self.check(ops, start, MINIMIZE_BUDGET);
            is_certain.set(is_certain.get() && result.unknown.is_none());
            result.is_violated()
        };
        let ends_there = |returned: u64| is_impossible_from_start(&until(&self.ops, returned));
        // Many contradictions show early, and a prefix of a long history is checked much faster than the whole.
        let lengths = iter::successors(Some(INITIAL_RESPONSES), |length| Some(length * 2))
            .take_while(|length| *length < returns.len());
        let (short, long): (Vec<usize>, Vec<usize>) =
            lengths.partition(|length| *length <= EARLY_RESPONSES);
        let first_failing = |lengths: Vec<usize>| {
            lengths
                .into_iter()
                .find(|length| ends_there(returns[length - 1]))
        };
        let failing = match first_failing(short) {
            Some(length) => length,
            None => match self.check(&self.ops, start, budget) {
                Findings {
                    unknown: Some(why), ..
                } => first_failing(long).ok_or(why)?,
                findings if findings.holds() => return Ok(None),
                _ => first_failing(long).unwrap_or(returns.len()),
            },
        };
        is_certain.set(true);
        // The history up to the last of these returns is known to have no order, so that one is not checked again.
        let end = returns[..failing - 1].partition_point(|&returned| !ends_there(returned));
        let is_first = is_certain.get();
        let ops = until(&self.ops, returns[end]);
        let from_any =
            |begin: usize| since(&ops, begin.checked_sub(1).map(|before| returns[before]));
        let begins: Vec<usize> = (0..=end).collect();
        let later = begins.partition_point(|&begin| self.is_impossible(&from_any(begin)));
        let (ops, from_start) = match later.checked_sub(1) {
            Some(begin) => (
                drop_responses(from_any(begin), |ops| self.is_impossible(ops)),
                false,
            ),
            None => (drop_responses(ops, is_impossible_from_start), true),
        };
        Ok(Some(Counterexample {
            end: returns[end],
            is_first,
            ops,
            from_start,
        }))
    }
}

/// The history as known at a position. Operations that had not returned have an unknown outcome.
pub(super) fn until(ops: &[RegisterOp], end: u64) -> Vec<RegisterOp> {
    let known = ops.iter().filter(|op| op.invoked < end);
    let known = known.filter_map(|op| match op.returned <= end {
        true => Some(*op),
        false => op.open(),
    });
    known.collect()
}

/// The history after a position. Operations that were open then may have taken effect before it, so they have an
/// unknown outcome.
fn since(ops: &[RegisterOp], begin: Option<u64>) -> Vec<RegisterOp> {
    let Some(begin) = begin else {
        return ops.to_vec();
    };
    let remaining = ops.iter().filter(|op| op.returned > begin);
    let remaining = remaining.filter_map(|op| match op.invoked > begin {
        true => Some(*op),
        false => op.open(),
    });
    remaining.collect()
}

/// Drops responses as long as the rest remains impossible: many at once, and then fewer. Returns the operations whose
/// response remains.
fn drop_responses(
    mut ops: Vec<RegisterOp>,
    is_impossible: impl Fn(&[RegisterOp]) -> bool,
) -> Vec<RegisterOp> {
    let has_returned = |op: &&RegisterOp| op.returned != u64::MAX;
    let mut size = ops.len().next_power_of_two();
    while size > 0 {
        let mut from = 0;
        while from < ops.iter().filter(has_returned).count() {
            let mut output = 0..;
            let less: Vec<RegisterOp> = ops
                .iter()
                .filter_map(|op| match op.returned {
                    u64::MAX => Some(*op),
                    _ => match output.next() {
                        Some(index) if (from..from + size).contains(&index) => op.open(),
                        _ => Some(*op),
                    },
                })
                .collect();
            if is_impossible(&less) {
                ops = less;
            } else {
                from += size;
            }
        }
        size /= 2;
    }
    ops.retain(|op| op.returned != u64::MAX);
    ops
}
