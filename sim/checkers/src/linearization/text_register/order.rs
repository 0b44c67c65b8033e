//! Search for an order of the operations on a register whose value is a text, with appends as they are.
//!
//! As in [`linearizable`](crate::linearizable), every operation that was invoked before the first return can be
//! the next one, and a configuration is tried once. Only reads and compare-and-sets observe the text, so most
//! configurations can be dropped. None of these rules changes the result:
//!
//! * *A text that no remaining operation can observe is forgotten*: it is no beginning of any text that one of them
//!   found. Whatever is appended to it, nobody sees that until the next write. So the order of such appends is one
//!   configuration, and not many.
//! * *An operation of unknown outcome comes only where its effect is observed* before the next write. Otherwise the order
//!   remains one without it.
//! * *A text that a later operation found must still be possible*: from the present text, or from that of a write to come,
//!   by appends to come.
//! * *Of operations with the same effect the one that returned first comes first.* All of them were invoked, so they can
//!   change places.

use netsplit::SortedSet;
use netsplit::sorted::SharedSort;

use super::register_op::{Effect, RegisterOp, Values};

/// The approximate memory limit of the search, in bytes.
const MEMORY_LIMIT: usize = 1 << 28;

/// The number of operations whose text is looked for ahead: those that returned first.
const LOOKAHEAD: usize = 16;

/// The number of comparisons of texts that cost as much as one state of the budget.
const WIDE: u64 = 1_000;

/// The operations that were done, and their result.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Configuration {
    done: Vec<bool>,
    /// The text; none if no remaining operation can observe it.
    held: Option<String>,
    /// Whether an operation of unknown outcome contributed to the text, and no operation has observed it yet.
    is_owed: bool,
}

struct Search<'s> {
    ops: &'s [RegisterOp],
    values: &'s Values,
    /// The operations that returned and observe a text, in the order of their return.
    observers: Vec<usize>,
    has_appends: bool,
    /// Comparisons of texts so far.
    work: u64,
}

/// Returns whether an order of the operations explains them; none after `budget` states, or if the search needs more
/// than [`MEMORY_LIMIT`]. The register held `start` before them, or a text that no operation observed.
pub(super) fn find(
    ops: &[RegisterOp],
    values: &Values,
    start: Option<u32>,
    budget: u64,
) -> Option<bool> {
    let is_observer =
        |&at: &usize| ops[at].returned != u64::MAX && observed(ops[at].effect).is_some();
    let mut observers: Vec<usize> = (0..ops.len()).filter(is_observer).collect();
    if observers.len() as u64 > budget {
        // Each of them takes a state.
        return None;
    }
    observers.sort_by_number(|&at| ops[at].returned);
    let mut search = Search {
        ops,
        values,
        observers,
        has_appends: ops.iter().any(|op| matches!(op.effect, Effect::Append(_))),
        work: 0,
    };
    let (mut known, mut memory) = (SortedSet::new(), MEMORY_LIMIT);
    let mut stack = vec![Configuration {
        done: vec![false; ops.len()],
        held: start.map(|start| values.text(start).to_owned()),
        is_owed: false,
    }];
    while let Some(now) = stack.pop() {
        if search.observers.iter().all(|&at| now.done[at]) {
            // Nothing depends on the order of the rest.
            return Some(true);
        }
        if known.contains(&now) {
            continue;
        }
        // The configuration is stored once here and, at worst, once on the stack for each operation that can come next.
        let size = now.done.len() + now.held.as_ref().map_or(0, String::len);
        memory = memory.checked_sub(2 * size)?;
        if known.len() as u64 + search.work / WIDE > budget {
            return None;
        }
        if search.is_possible(&now) {
            search.push_next(&now, &mut stack);
        }
        known.insert(now);
    }
    Some(false)
}

/// The text that an operation found, if that is known.
fn observed(effect: Effect) -> Option<u32> {
    match effect {
        Effect::Read(seen) | Effect::CompareAndSet(seen, _) => Some(seen),
        Effect::Write(_) | Effect::Append(_) | Effect::Mismatch(_) => None,
    }
}

impl Search<'_> {
    /// Adds the configurations after each operation that can come next. The one that returned first is tried first.
    fn push_next(&mut self, now: &Configuration, stack: &mut Vec<Configuration>) {
        let remaining = || (0..self.ops.len()).filter(|&at| !now.done[at]);
        let first = remaining().map(|at| self.ops[at].returned).min();
        let first = first.unwrap_or(u64::MAX);
        let mut next: Vec<usize> = remaining()
            .filter(|&at| self.ops[at].invoked < first)
            .collect();
        next.sort_by_number(|&at| self.ops[at].returned);
        let is_seen = |at: &usize| match self.ops[*at].effect {
            Effect::Read(seen) => now.held.as_deref() == Some(self.values.text(seen)),
            _ => false,
        };
        if let Some(read) = next.iter().copied().find(is_seen) {
            // It changes nothing, so it may come at once.
            next = vec![read];
        }
        let mut tried: Vec<Effect> = Vec::new();
        let before = stack.len();
        for at in next {
            let op = &self.ops[at];
            if tried.contains(&op.effect) {
                continue;
            }
            tried.push(op.effect);
            stack.extend(self.after(now, at));
        }
        stack[before..].reverse();
    }

    /// The configuration after an operation; none if it cannot come next, or need not.
    fn after(&mut self, now: &Configuration, at: usize) -> Option<Configuration> {
        let op = self.ops[at];
        let text = |number| self.values.text(number);
        let finds = |number| now.held.as_deref() == Some(text(number));
        let (held, was_owed) = match op.effect {
            Effect::Read(seen) => (finds(seen).then(|| now.held.clone())?, false),
            Effect::CompareAndSet(old, new) => {
                (finds(old).then(|| Some(text(new).to_owned()))?, false)
            }
            Effect::Mismatch(_) => unreachable!("the search gets no mismatch"),
            Effect::Write(_) if now.is_owed => return None,
            Effect::Write(new) => (Some(text(new).to_owned()), false),
            Effect::Append(piece) => {
                let held = now
                    .held
                    .as_ref()
                    .map(|held| format!("{held}{}", text(piece)));
                (held, now.is_owed)
            }
        };
        let mut done = now.done.clone();
        done[at] = true;
        let held = held.filter(|held| self.can_be_observed(&done, held));
        let changes = !matches!(op.effect, Effect::Read(_));
        let is_owed = was_owed || changes && op.returned == u64::MAX;
        (held.is_some() || !is_owed).then_some(Configuration {
            done,
            held,
            is_owed,
        })
    }

    /// Returns true if a remaining operation found this text, or one that appends can make of it.
    fn can_be_observed(&mut self, done: &[bool], held: &str) -> bool {
        self.work += done.len() as u64 / 8;
        let found = self.ops.iter().zip(done).filter(|(_, done)| !**done);
        let mut found = found.filter_map(|(op, _)| observed(op.effect));
        found.any(|found| {
            let found = self.values.text(found);
            found == held || self.has_appends && found.starts_with(held)
        })
    }

    /// Returns false if a remaining operation found a text that cannot be any more.
    fn is_possible(&mut self, now: &Configuration) -> bool {
        let remaining = self.observers.iter().copied().filter(|&at| !now.done[at]);
        let remaining: Vec<usize> = remaining.take(LOOKAHEAD).collect();
        remaining.into_iter().all(|at| self.can_find(now, at))
    }

    /// Returns true if an operation may still find its text, as far as the operations to come tell.
    fn can_find(&mut self, now: &Configuration, at: usize) -> bool {
        let (ops, values, observer) = (self.ops, self.values, self.ops[at]);
        let Some(found) = observed(observer.effect).map(|found| values.text(found)) else {
            return true;
        };
        let to_come = (0..ops.len()).filter(|&other| other != at && !now.done[other]);
        let to_come: Vec<&RegisterOp> = to_come
            .map(|other| &ops[other])
            .filter(|other| other.invoked < observer.returned)
            .collect();
        let pieces = to_come.iter().filter_map(|op| match op.effect {
            Effect::Append(piece) => Some(values.text(piece)),
            _ => None,
        });
        let pieces: SortedSet<&str> = pieces.collect();
        self.work += to_come.len() as u64;
        let writes = to_come.iter().filter_map(|op| match op.effect {
            Effect::Write(new) | Effect::CompareAndSet(_, new) => Some(values.text(new)),
            _ => None,
        });
        let mut rests: Vec<&str> = writes.filter_map(|new| found.strip_prefix(new)).collect();
        if let Some(rest) = now
            .held
            .as_deref()
            .and_then(|held| found.strip_prefix(held))
        {
            // Without a write in between, all that returned before the observation began is part of the text.
            let before = to_come.iter().filter(|op| op.returned < observer.invoked);
            let needed = before.map(|op| match op.effect {
                Effect::Append(piece) => values.text(piece).len(),
                Effect::Read(_) | Effect::Mismatch(_) => 0,
                Effect::Write(_) | Effect::CompareAndSet(..) => usize::MAX,
            });
            if needed.fold(0, usize::saturating_add) <= rest.len() {
                rests.push(rest);
            }
        }
        rests
            .into_iter()
            .any(|rest| self.is_composed(rest, &pieces))
    }

    /// Returns true if a text consists of these pieces.
    fn is_composed(&mut self, text: &str, pieces: &SortedSet<&str>) -> bool {
        let mut reached = vec![false; text.len() + 1];
        reached[0] = true;
        for from in 0..text.len() {
            if reached[from] {
                self.work += pieces.len() as u64;
                for piece in pieces
                    .iter()
                    .filter(|piece| text[from..].starts_with(**piece))
                {
                    reached[from + piece.len()] = true;
                }
            }
        }
        reached[text.len()]
    }
}
