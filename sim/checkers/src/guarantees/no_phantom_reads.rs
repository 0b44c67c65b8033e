//! No phantom reads: every value that a read returns was written to that key, by an operation invoked before the read
//! returned.
//!
//! The values of a workload are unique, so each identifies its write. This is the weakest guarantee of a key-value
//! store: an eventually consistent one must satisfy it too.

use netsplit::SortedMap;
use netsplit::kv::{Key, Request, Value};

use super::prelude::*;

pub(super) struct NoPhantomReads(pub(super) AnyView<KvCall>);

impl Checker for NoPhantomReads {
    fn profile(&self) -> CheckerProfile {
        CheckerProfile::of_reads(&self.0, &[NeedsUnansweredWrites, ComparesValues])
    }

    fn check(&self, histories: &mut CheckerHistories<'_>, _: &FaultLog) -> Findings {
        check(histories.calls(&self.0))
    }

    /// A read that finds nothing cannot be a phantom.
    fn judged(&self, histories: &mut CheckerHistories<'_>, _: FinishedRun<'_>) -> Judged {
        let calls = histories.calls(&self.0).iter();
        let reads = calls.filter(|call| call.read_revision().is_some());
        Judged::some(reads.map(|read| read.read_value().is_some()))
    }
}

/// Checks a history.
pub(crate) fn check(calls: &[Call]) -> Findings {
    let mut writes: SortedMap<Value, (Key, u64)> = SortedMap::new();
    for call in calls {
        if let Request::Put(key, value) | Request::Cas(key, _, value) = call.request {
            // A value may be written again at its key.
            let first = writes.entry(value).or_insert((key, call.invoked));
            first.1 = first.1.min(call.invoked);
        }
    }
    for call in calls {
        let Some(value) = call.read_value() else {
            continue;
        };
        let key = call.request.key();
        let why = match writes.get(&value) {
            None => format!(
                "no operation wrote {value}, except perhaps one that was reported as failed"
            ),
            Some((other, _)) if *other != key => format!("{value} was written to {other}"),
            Some((_, invoked)) if *invoked > call.returned => {
                format!("the write of {value} was invoked later")
            }
            Some(_) => continue,
        };
        return Findings::violated(format!("{call}, but {why}"));
    }
    Findings::default()
}

#[cfg(test)]
mod tests {
    use netsplit::kv::{KvCall, Response, Revision};
    use netsplit::{NodeId, OpId, Time};

    use super::*;

    fn value(name: u64) -> Value {
        Value { name, bytes: 16 }
    }

    /// The result for a put of 1 to k0 and a read of a key, one after the other.
    fn history(key: u32, found: u64, read_first: bool) -> Findings {
        let (put_at, read_at) = if read_first { (3, 1) } else { (1, 3) };
        let call = |request, response, at: u64| Call {
            client: NodeId::client(1),
            op: OpId(at as u32),
            exchange: KvCall::new(request, Some(response)),
            invoked: at,
            returned: at + 1,
            invoked_at: Time::from_nanos(at),
            returned_at: Some(Time::from_nanos(at + 1)),
        };
        let put = Request::Put(Key(0), value(1));
        check(&[
            call(put, Response::Written(Revision(1)), put_at),
            call(
                Request::Get(Key(key)),
                Response::Found(Some(value(found)), Revision(1)),
                read_at,
            ),
        ])
    }

    #[test]
    fn read_returns_only_values_written_to_that_key_before() {
        assert_eq!(history(0, 1, false), Findings::default());
        for (key, found, read_first, why) in [
            (0, 2, false, "no operation wrote"),
            (1, 1, false, "was written to k0"),
            (0, 1, true, "was invoked later"),
        ] {
            let Some(evidence) = history(key, found, read_first).evidence() else {
                panic!("{why}");
            };
            assert!(evidence.contains(why), "{evidence}");
        }
    }
}
