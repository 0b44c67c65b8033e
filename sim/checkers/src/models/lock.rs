//! A lock with leases and fencing tokens (Kleppmann, "How to do distributed locking", 2016).
//!
//! A holder that is paused outlives its lease without knowing it, so no lock alone keeps two holders from writing. The lock gives each
//! holder a higher token than the one before, and the resource refuses a lower token than it has seen.

use std::collections::BTreeMap;

use crate::util::done;
use crate::{Findings, Names, Operation};

/// An operation on a lock, or on the resource that it guards.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Input {
    /// Asks for the lock, for a lease of so many nanoseconds.
    Acquire(u64),
    /// Writes to the resource with this token.
    Write(i64),
    /// Gives up the lock of this token.
    Release(i64),
}

/// The token of an acquire; none if another client has the lock. That of the other operations is ignored.
pub type Output = Option<i64>;

type History = [Operation<Input, Output>];

/// A token, and the index of the operation that has got or used it.
type Use = (i64, usize);

/// Finds `duplicate-token`, `token-order`, `two-holders` and `stale-write`.
pub fn check(history: &History, names: &dyn Names) -> Findings {
    let (mut grants, mut writes) = (Vec::new(), Vec::new());
    for (index, operation, token) in done(history) {
        match operation.input {
            Input::Acquire(_) => grants.extend(token.map(|token| (token, index))),
            Input::Write(token) => writes.push((token, index)),
            Input::Release(_) => {}
        }
    }
    grants.sort_unstable();
    writes.sort_unstable();
    let (mut findings, name) = (Findings::default(), |index| names.operation(index));
    for (&(token, first), &(other, second)) in grants.iter().zip(grants.iter().skip(1)) {
        if token == other {
            findings.report("duplicate-token", || {
                let (a, b) = (name(first), name(second));
                let text = format!(
                    "expected each holder to get a new token, but {a} and {b} both got {token}"
                );
                (text, vec![first, second])
            });
        }
    }
    let is_before = |first: usize, second: usize| history[first].returned < history[second].invoked;
    let releases = first_releases(history);
    for ((token, index), (higher, next)) in with_first_higher(history, &grants) {
        let is_released = releases
            .get(&token)
            .is_some_and(|at| *at < history[next].returned);
        if is_before(next, index) {
            findings.report("token-order", || {
                let (grant, next_grant) = (name(index), name(next));
                let text = format!("expected {grant} to get a token above {higher}, which {next_grant} had got before, but it got {token}");
                (text, vec![next, index])
            });
        } else if let Some(left) =
            lease_left(&history[index], &history[next]).filter(|_| !is_released)
        {
            findings.report("two-holders", || {
                let (grant, next_grant, left) = (name(index), name(next), left / 1_000_000);
                let text = format!(
                    "expected {next_grant} to wait for the token {token}, which {grant} had got and not released, \
                     but it got {higher} while that lease had {left}ms or more left"
                );
                (text, vec![index, next])
            });
        }
    }
    for ((token, index), (higher, next)) in with_first_higher(history, &writes) {
        if is_before(next, index) {
            findings.report("stale-write", || {
                let (write, other) = (name(index), name(next));
                let text = format!("expected {write} to be refused, since {other} had written with the token {higher}, but it wrote with {token}");
                (text, vec![next, index])
            });
        }
    }
    if grants.iter().any(|it| history[it.1].times.is_none()) {
        findings
            .unchecked
            .push("the leases, since the history has no times".to_owned());
    }
    // The first holder finds the lock free in any system.
    findings.judged = grants.len().saturating_sub(1) as u64;
    findings.or_unknown("fewer than two acquires got a token")
}

/// Each of some sorted uses, with the use of a higher token that has returned first.
fn with_first_higher(history: &History, uses: &[Use]) -> Vec<(Use, Use)> {
    let (mut pairs, mut first) = (Vec::new(), None);
    for equal in uses.chunk_by(|a, b| a.0 == b.0).rev() {
        pairs.extend(equal.iter().filter_map(|it| Some((*it, first?))));
        let candidates = equal.iter().copied().chain(first);
        first = candidates.min_by_key(|it: &Use| history[it.1].returned);
    }
    pairs.reverse();
    pairs
}

/// When each token began to be released, unless that has certainly failed.
fn first_releases(history: &History) -> BTreeMap<i64, u64> {
    let mut releases = BTreeMap::new();
    for operation in history.iter().filter(|it| !it.has_failed()) {
        if let Input::Release(token) = operation.input {
            releases.entry(token).or_insert(operation.invoked);
        }
    }
    releases
}

/// The nanoseconds that a lease had left for certain when another acquire returned. A tenth of it is allowed for a fast clock.
fn lease_left(holder: &Operation<Input, Output>, next: &Operation<Input, Output>) -> Option<u64> {
    let Input::Acquire(lease) = holder.input else {
        return None;
    };
    let end = holder.times?.0.saturating_add(lease - lease / 10);
    end.checked_sub(next.times?.1).filter(|left| *left > 0)
}
