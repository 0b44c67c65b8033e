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

    fn controls(&self) -> &'static [NegativeControl] {
        &[]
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
            None if call.has_read_damage() => "no operation wrote that content".to_owned(),
            None => format!(
                "no operation wrote {value}, except perhaps one that was reported as failed"
            ),
            Some((other, _)) if *other != key => format!("{value} was written to {other}"),
            Some((_, invoked)) if *invoked > call.returned => {
                format!("the write of {value} was invoked later")
            }
            Some(_) => continue,
        };
        return Findings::violated(counterexample!(WrongAnswer, [call], "{call}, but {why}"));
    }
    Findings::default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_util::{assert_evidence, get, put};

    #[test]
    fn read_returns_only_values_written_to_that_key_before() {
        let write = put(1, (3, 4), 7, 1);
        let read = |at: u64, name| get(1, (at, at + 1), Some(name), 1);
        assert_eq!(check(&[write, read(5, 7)]), Findings::default());
        let mut of_another_key = read(5, 7);
        of_another_key.exchange.request = Request::Get(Key(2));
        for (read, why) in [
            (read(5, 8), "no operation wrote"),
            (of_another_key, "was written to k1"),
            (read(1, 7), "was invoked later"),
        ] {
            assert_evidence(check(&[write, read]).evidence(), why);
        }
    }
}
