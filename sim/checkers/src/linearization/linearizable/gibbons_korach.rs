//! The algorithm of Gibbons & Korach (1997): linearizability in O(n log n) when the write that each read observed is
//! known.
//!
//! The *zone* of a version lies between the first return of its operations, `f`, and the last invocation, `s`.
//!
//! ```text
//!  forward, f < s:   |--put v1--|      |--get v1--|        v1 was in place from f to s, all the time
//!                               f------s
//!  backward, s < f:  |-----put v2-----|                    v2 was in place at some time between s and f
//!                        |----get v2-----|
//!                        s------------f
//! ```
//!
//! The operations are linearizable if and only if no read returned before its write was invoked (which `history`
//! checks), no two forward zones overlap, and no backward zone lies inside a forward one. The initial state is a
//! version too, written before the start.
//!
//! If the write of some reads is not known, or if writes depend on the value that they find, the zones of the known
//! versions must still satisfy these conditions. The conditions are then necessary, but not sufficient.
//!
//! A write of unknown outcome has no return. If no read observed it, its zone is backward and has no end, so it lies
//! inside none. Otherwise the first read that returned it gives `f`.

use netsplit::sorted::SharedSort;

use super::Calls;
use super::history::{KeyEvidence, KeyHistory, KeyResult, Version};
use crate::Call;

/// A forward zone and its version.
#[derive(Clone, Copy)]
struct Forward {
    first_returned: u64,
    last_invoked: u64,
    version: u32,
}

/// Checks one key. A violation is certain; no violation is conclusive only if [`KeyHistory::zones_suffice`].
pub(super) fn check(history: &KeyHistory, calls: Calls<'_>) -> KeyResult {
    let mut forward = Vec::with_capacity(history.versions.len());
    for (index, version) in history.versions.iter().enumerate() {
        if version.first_returned < version.last_invoked {
            forward.push(Forward {
                first_returned: version.first_returned,
                last_invoked: version.last_invoked,
                version: index as u32,
            });
        }
    }
    forward.sort_by_number(|zone| zone.first_returned);
    for pair in forward.windows(2) {
        if pair[1].first_returned < pair[0].last_invoked {
            let [one, two] = [pair[0], pair[1]].map(|zone| history.versions[zone.version as usize]);
            return Err(overlap(history, calls, &one, &two));
        }
    }
    let is_backward = |version: &&Version| version.last_invoked < version.first_returned;
    for inner in history.versions.iter().filter(is_backward) {
        // No two positions are equal, but the start of the history and its first invocation may both be 0: hence `<=`.
        let before = forward.partition_point(|zone| zone.first_returned <= inner.last_invoked);
        let Some(outer) = before.checked_sub(1).map(|at| forward[at]) else {
            continue;
        };
        if inner.first_returned < outer.last_invoked {
            let outer = history.versions[outer.version as usize];
            return Err(inside(history, calls, &outer, inner));
        }
    }
    Ok(())
}

/// The evidence for two versions that were in place at once.
fn overlap(history: &KeyHistory, calls: Calls<'_>, one: &Version, two: &Version) -> KeyEvidence {
    if one.is_initial() {
        return history.stale_read(calls, &[one.last, two.first], |ops| {
            format!(
                "{} although {} had returned before it was invoked",
                ops[0], ops[1]
            )
        });
    }
    if two.written > one.first_returned {
        // The second version replaced the first one, which was observed again.
        let ops = [one.last, two.first, one.first, two.writer];
        return history.stale_read(calls, &ops, |ops| stale(ops, two.first == two.writer));
    }
    history.violation(calls, &[one.first, one.last, two.first, two.last], |ops| {
        format!(
            "two values at once: one from the return of {} to the invocation of {}, \
             the other from the return of {} to the invocation of {}",
            ops[0], ops[1], ops[2], ops[3]
        )
    })
}

/// Explains that the first operation observed an old version: it was invoked after the second operation had returned, which
/// wrote or observed a newer version. The third operation proves that the old version was in place when the fourth one, of the
/// newer version, was invoked.
fn stale(ops: &[&Call], is_named: bool) -> String {
    let newer = match is_named {
        true => ops[3].op.to_string(),
        false => ops[3].to_string(),
    };
    format!(
        "{} although {} had returned before it was invoked, and {} had returned before {newer} was invoked",
        ops[0], ops[1], ops[2]
    )
}

/// The evidence for a version that was in place while another one was.
fn inside(history: &KeyHistory, calls: Calls<'_>, outer: &Version, inner: &Version) -> KeyEvidence {
    let (late, early) = (inner.first, inner.last);
    if outer.is_initial() {
        return history.stale_read(calls, &[outer.last, late], |ops| {
            format!(
                "{} although {} had returned before it was invoked",
                ops[0], ops[1]
            )
        });
    }
    history.stale_read(calls, &[outer.last, late, outer.first, early], |ops| {
        stale(ops, early == late)
    })
}
