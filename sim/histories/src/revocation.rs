//! Effect of revoking an etcd lease on each key that was put under it.
//!
//! A revocation deletes a key only if the key's last write was a put under that lease. Concurrent writes leave that open.
//! Such a delete has an unknown outcome and can explain one later loss of its key, so it is kept only if a read may have seen it.

use netsplit::SortedMap;

use super::form::FormKind;
use super::history::{Operation, Outcome};

/// Positions of an invocation and of its return.
type Interval = (u64, u64);

/// Removes the deletes of revocations that had no visible effect, and gives the uncertain ones an unknown outcome.
///
/// The operations are in the order of invocation. `lease_of` gives the lease of a put, or of a revocation's delete.
pub(crate) fn resolve<'a>(
    operations: &mut Vec<Operation<'a>>,
    lease_of: impl Fn(&Operation<'a>) -> Option<&'a str>,
) {
    let key_of = |operation: &Operation<'a>| operation.key.as_ref().and_then(|key| key.name());
    let mut keys = SortedMap::<_, KeyAccesses<'a>>::new();
    for operation in operations.iter() {
        let key = keys.entry(key_of(operation)).or_default();
        key.add(operation, lease_of(operation));
    }
    for key in keys.values_mut() {
        key.puts.returns.sort_unstable();
        key.misses.returns.sort_unstable();
    }
    operations.retain_mut(|operation| {
        let Some(lease) = lease_of(operation).filter(|_| operation.f == "delete") else {
            return true;
        };
        let key = &keys[&key_of(operation)];
        let revocation = (operation.invoked, operation.returned);
        if key.is_certainly_deleted(lease, revocation) {
            return true;
        }
        (operation.end, operation.returned) = (Outcome::Unknown, u64::MAX);
        key.may_be_seen_deleted(lease, revocation)
    });
}

/// Operations on one key, without revocations.
#[derive(Default)]
struct KeyAccesses<'a> {
    /// Puts and deletes, in the order of invocation.
    writes: Vec<Interval>,
    puts: OverlapCounter,
    puts_by_lease: SortedMap<&'a str, Vec<Interval>>,
    /// Reads that did not find the key.
    misses: OverlapCounter,
}

impl<'a> KeyAccesses<'a> {
    fn add(&mut self, operation: &Operation<'a>, lease: Option<&'a str>) {
        let interval = (operation.invoked, operation.returned);
        match (operation.f, &operation.end) {
            ("put", _) => {
                self.writes.push(interval);
                self.puts.add(interval);
                if let Some(lease) = lease {
                    self.puts_by_lease.entry(lease).or_default().push(interval);
                }
            }
            ("delete", _) if lease.is_none() => self.writes.push(interval),
            ("get", Outcome::Done(value)) if value.kind == FormKind::Nil => {
                self.misses.add(interval);
            }
            _ => {}
        }
    }

    fn puts_under(&self, lease: &'a str) -> impl Iterator<Item = Interval> {
        self.puts_by_lease.get(lease).into_iter().flatten().copied()
    }

    /// Whether the revocation was answered, and the last put before it is under its lease in every linearization.
    fn is_certainly_deleted(&self, lease: &'a str, (invoked, returned): Interval) -> bool {
        let is_last = |(from, until)| until < invoked && self.puts.count((from, returned)) == 1;
        returned != u64::MAX && self.puts_under(lease).any(is_last)
    }

    /// Whether a put under the lease may last until the revocation, and a miss may precede the next write.
    fn may_be_seen_deleted(&self, lease: &'a str, (invoked, returned): Interval) -> bool {
        let may_last = |(_, until)| self.overwritten_by(until) > invoked;
        self.puts_under(lease).any(may_last)
            && self.misses.count((invoked, self.overwritten_by(returned))) > 0
    }

    /// The earliest return of a write that was invoked after this position; `u64::MAX` without one.
    fn overwritten_by(&self, position: u64) -> u64 {
        let first = self.writes.partition_point(|write| write.0 < position);
        let mut earliest = u64::MAX;
        for &(invoked, returned) in &self.writes[first..] {
            if invoked > earliest {
                break;
            }
            earliest = earliest.min(returned);
        }
        earliest
    }
}

/// Counter of the operations that overlap an interval. Both lists must be sorted before it counts.
#[derive(Default)]
struct OverlapCounter {
    invocations: Vec<u64>,
    returns: Vec<u64>,
}

impl OverlapCounter {
    fn add(&mut self, (invoked, returned): Interval) {
        self.invocations.push(invoked);
        self.returns.push(returned);
    }

    fn count(&self, (from, until): Interval) -> usize {
        self.invocations.partition_point(|at| *at < until)
            - self.returns.partition_point(|at| *at < from)
    }
}
