//! The operations on a key as the steps of the search, without those that make no difference to it.

use hashbrown::HashMap;
use netsplit::kv::{Request, Value};
use rustc_hash::FxBuildHasher;

use super::super::Calls;
use super::super::history::{KeyHistory, Kind, NONE, Op};
use super::{SEALED, Step};

/// Prepares the operations. An observed write must come before the first return of its reads, and is required even if
/// its own outcome is unknown.
pub(super) fn steps(history: &KeyHistory, calls: Calls<'_>, numbers: &mut Numbers) -> Vec<Step> {
    let step = |(op, index): (&Op, u32)| {
        let version = history.versions.get(op.version as usize);
        let returned = match version {
            Some(version) if op.kind != Kind::Read => version.first_returned,
            _ => op.returned,
        };
        let expected = match calls.get(op.call).request {
            Request::Cas(_, expected, _) if op.kind == Kind::Swap => expected,
            _ => None,
        };
        Step {
            kind: op.kind,
            required: returned != u64::MAX,
            hidden: false,
            value: numbers.of(op.value),
            expected: numbers.of(expected),
            version: match version {
                Some(version) if version.reads == 0 => SEALED,
                _ => op.version,
            },
            twin: NONE,
            op: index,
            rank: version.map_or(u64::MAX, |version| history.rank(version)),
            invoked: op.invoked,
            returned,
        }
    };
    history.ops.iter().zip(0..).map(step).collect()
}

/// The operations that may observe a value although its version is uncertain.
#[derive(Clone, Copy, Default)]
struct Watch {
    /// Reads that may have observed any write of it.
    reads: u32,
    /// Reads of a version of it that a write of unknown outcome created.
    unmade: u32,
    /// Swaps that expect it.
    swaps: u32,
    /// Mismatches that expect it.
    mismatches: u32,
}

/// Drops writes of unknown outcome that no operation can have observed, and marks the other unobserved writes.
pub(super) fn thin_out(steps: &mut Vec<Step>, unmade: &[bool], values: usize) {
    let mut watches = vec![Watch::default(); values];
    for step in steps.iter() {
        match step.kind {
            Kind::Read if step.version == NONE => watches[step.value as usize].reads += 1,
            Kind::Read if unmade[step.version as usize] => watches[step.value as usize].unmade += 1,
            Kind::Swap => watches[step.expected as usize].swaps += 1,
            Kind::Mismatch => watches[step.value as usize].mismatches += 1,
            _ => {}
        }
    }
    let has_mismatches = steps.iter().any(|step| step.kind == Kind::Mismatch);
    // A dropped swap no longer observes the value that it expected. Swaps often form chains in time, so the loop starts
    // at the end.
    loop {
        let before = steps.len();
        let mut index = before;
        while index > 0 {
            index -= 1;
            let step = steps[index];
            let watch = watches[step.value as usize];
            let may_explain_mismatch = match step.kind {
                Kind::Swap => watches[step.expected as usize].mismatches > 0,
                _ => has_mismatches,
            };
            let is_watched = watch.reads + watch.unmade + watch.swaps > 0 || may_explain_mismatch;
            if !step.required && !is_watched {
                if step.kind == Kind::Swap {
                    watches[step.expected as usize].swaps -= 1;
                }
                steps.swap_remove(index);
            }
        }
        if steps.len() == before {
            break;
        }
    }
    let mut unnamed = None;
    for step in steps {
        let watch = watches[step.value as usize];
        let is_sealed = step.kind == Kind::Write && step.required && step.version == SEALED;
        step.hidden = is_sealed && watch.reads + watch.swaps == 0 && !has_mismatches;
        // Values that nothing tells apart are one, which makes twins of their writes.
        let is_named = watch.reads + watch.unmade + watch.swaps + watch.mismatches > 0;
        if has_mismatches && !step.required && !is_named {
            step.value = *unnamed.get_or_insert(step.value);
        }
    }
}

pub(super) fn find_twins(steps: &mut [Step]) {
    let mut last: HashMap<(bool, u32, u32), u32, FxBuildHasher> = HashMap::default();
    for (index, step) in steps.iter_mut().enumerate() {
        if !step.required {
            let action = (step.kind == Kind::Swap, step.expected, step.value);
            step.twin = last.insert(action, index as u32).unwrap_or(NONE);
        }
    }
}

/// Numbers for values, so that a state is two words.
#[derive(Default)]
pub(super) struct Numbers {
    of: HashMap<Option<Value>, u32, FxBuildHasher>,
}

impl Numbers {
    pub(super) fn of(&mut self, value: Option<Value>) -> u32 {
        let next = self.of.len() as u32;
        *self.of.entry(value).or_insert(next)
    }

    pub(super) fn len(&self) -> usize {
        self.of.len()
    }
}
