//! Linearizability checker.
//!
//! A history is *linearizable* if each operation can be thought to take effect at one instant between its invocation
//! and its return, so that in the order of these instants every response is right (Herlihy & Wing, "Linearizability: A
//! Correctness Condition for Concurrent Objects", TOPLAS 1990). An operation whose outcome is unknown may take effect
//! at any time after its invocation, or never.
//!
//! # One key at a time
//!
//! Linearizability is *local* (Herlihy & Wing, theorem 1): a history is linearizable if and only if its part on every
//! single object is. So [`check`] splits the calls by key and checks each key alone: the simplest case of what Horn &
//! Kroening ("Faster linearizability checking via P-compositionality", FORTE 2015) call P-compositionality.
//!
//! # Which write a read observed
//!
//! In general the problem is NP-complete (Gibbons & Korach, "Testing Shared Memories", SIAM J. Comput. 1997), for one
//! reason only: it is not known which write a read observed. Here it nearly always is, because every response names the
//! revision that it observed or created. So first `history` sorts the operations on a key into *versions*: a write and
//! all reads that observed it. A revision is a name and not a number: one write has one revision, two writes have two,
//! and a later revision need not be larger, since stores count in different ways. Some histories already contradict
//! themselves here: a read returns a value that no operation wrote, two writes created one revision, or a read returned
//! before its write was invoked. These violations have a short proof.
//!
//! ```text
//!  c1  |--put v1 @1--|      |-get v1 @1-|              version 1: [ put v1, get v1 ]
//!  c2       |-----put v2 @2-----|     |-get v2 @2-|    version 2: [ put v2, get v2 ]
//!  c3          |-delete (no response) ...              no read observed it, so it adds no constraint
//! ```
//!
//! # Two algorithms
//!
//! 1. `gibbons_korach` (for a known read-mapping), O(n log n): a thousand operations in tens of microseconds, however
//!    many are concurrent. It always runs first. A violation that it finds is certain. A history without one is
//!    linearizable if every read belongs to a version of a known write and no operation is a compare-and-swap.
//! 2. `wgl`, exponential in the worst case: for the remaining keys, which have compare-and-swaps, one value written by
//!    several operations of unknown outcome, or values written twice in stores without revisions. It is the search of
//!    Wing & Gong ("Testing and Verifying Concurrent Objects", JPDC 1993) for an order of the operations, with the memo
//!    of Lowe ("Testing for linearizability", CCPE 2017), under a budget counted in states. When the budget runs out,
//!    the result is unknown.
//!
//! # Histories without revisions
//!
//! Revision 0 belongs to the key that was never written. A key on which some response gives revision 0 to a value or to
//! a write comes from a store without revisions: there only values are compared.
//!
//! # A compare-and-swap that says only that it did not match
//!
//! Such a *mismatch* observes no version, only that the key held another value at some moment. Any write can explain it, so the search
//! can leave out fewer of them. It therefore runs a second time, with the mismatches, on a key that has passed without. If that runs out
//! of states, they stay unchecked. A store may refuse a swap because it conflicts with another attempt to write, so a mismatch that
//! overlaps one is not judged.

mod events;
mod gibbons_korach;
mod history;
mod memo;
mod mismatches;
mod wgl;

#[cfg(test)]
mod brute_force;
#[cfg(test)]
mod tests;

use hashbrown::HashMap;
use netsplit::kv::Key;
use netsplit::plural::counted;
use rustc_hash::FxBuildHasher;

use crate::{Call, Findings};
pub use history::Calls;
use history::{KeyEvidence, KeyHistory};
pub use mismatches::are_alone;

/// The number of violations that the evidence shows in full.
const MAX_SHOWN: usize = 3;

/// The states of the search with the mismatches of a key, for each of its operations.
const STATES_WITH_MISMATCHES: u64 = 200;

/// Checks whether the calls are linearizable, all keys taken together.
///
/// The calls may be in any order. `budget` limits the search, in states over all keys; the algorithm of Gibbons &
/// Korach needs none. Each key gets an equal share at least, so the total can reach twice the budget.
/// The evidence shows one violation for each of the first three violating keys, and counts the others. A violation on any key takes
/// precedence over keys without a result.
///
/// # Panics
/// If there are more than 2^31 calls.
pub fn check(calls: &[Call], budget: u64) -> Findings {
    check_calls(Calls::Stored(calls), budget)
}

/// Checks calls as [`check`] does.
pub fn check_calls(calls: Calls<'_>, budget: u64) -> Findings {
    let mut budget = budget;
    let mut history = KeyHistory::default();
    let mut violations = Vec::new();
    let (mut undecided, mut has_unchecked) = (Vec::new(), false);
    let partition = Partition::by_key(calls);
    let share = budget / partition.groups().count().max(1) as u64;
    for (key, indices) in partition.groups() {
        budget = budget.max(share);
        let result = match history.build(calls, indices) {
            Ok(()) => gibbons_korach::check(&history, calls),
            violation => violation,
        };
        let result = match result {
            Ok(()) if !history.zones_suffice() => wgl::check(&history, calls, &mut budget),
            settled => Some(settled),
        };
        match result {
            Some(Ok(())) if history.add_mismatches(calls, indices) => {
                let mut states = budget.min(STATES_WITH_MISMATCHES * (100 + indices.len() as u64));
                match wgl::check(&history, calls, &mut states) {
                    Some(result) => violations.extend(result.err()),
                    None => has_unchecked = true,
                }
            }
            Some(Ok(())) => {}
            Some(Err(violation)) => violations.push(violation),
            None => undecided.push(key),
        }
    }
    let mut findings = match undecided.first() {
        Some(first) if violations.is_empty() => Findings::undecided(format!(
            "the search budget ran out on {first}; undecided keys: {}",
            undecided.len()
        )),
        _ => combine(violations),
    };
    let part = "some refusals of a cas, for which the search ran out of states";
    (findings.unchecked).extend(has_unchecked.then(|| part.to_owned()));
    findings
}

/// Combines the violations of several keys.
fn combine(violations: Vec<KeyEvidence>) -> Findings {
    let more = violations.len().saturating_sub(MAX_SHOWN);
    let shown = violations.into_iter().take(MAX_SHOWN);
    let mut findings = Findings::from_rules(shown.map(|violation| vec![*violation]));
    // A key can have more violations than the one that is shown, and earlier ones.
    findings.is_abridged = findings.is_violated();
    if more > 0 {
        findings
            .notes
            .push(format!("and violations on {}", counted(more, "more key")));
    }
    findings
}

/// The calls by key: indices into the history, grouped in one array.
struct Partition {
    /// The keys in the order of their first call, each with the end of its group.
    ends: Vec<(Key, u32)>,
    /// The indices of the calls, group after group.
    indices: Vec<u32>,
}

impl Partition {
    /// Groups by a counting sort, which needs two words of memory per call and one slot per key.
    fn by_key(calls: Calls<'_>) -> Partition {
        assert!(
            calls.len() < 1 << 31,
            "positions in a history are 31 bits wide"
        );
        let mut slot_of: HashMap<Key, u32, FxBuildHasher> = HashMap::default();
        let mut ends: Vec<(Key, u32)> = Vec::new();
        let mut slots = Vec::with_capacity(calls.len());
        for index in 0..calls.len() as u32 {
            let key = calls.get(index).request.key();
            let slot = *slot_of.entry(key).or_insert_with(|| {
                ends.push((key, 0));
                ends.len() as u32 - 1
            });
            ends[slot as usize].1 += 1;
            slots.push(slot);
        }
        let mut start = 0;
        for (_, end) in &mut ends {
            start += std::mem::replace(end, start);
        }
        // Each end holds the start of its group now, and moves to the end as the group fills.
        let mut indices = vec![0; calls.len()];
        for (index, slot) in slots.into_iter().enumerate() {
            let place = &mut ends[slot as usize].1;
            indices[*place as usize] = index as u32;
            *place += 1;
        }
        Partition { ends, indices }
    }

    fn groups(&self) -> impl Iterator<Item = (Key, &[u32])> {
        let mut start = 0;
        self.ends.iter().map(move |&(key, end)| {
            let group = &self.indices[start..end as usize];
            start = end as usize;
            (key, group)
        })
    }
}
