//! Durability: at the end of the run, every acknowledged write or a newer one is present.
//!
//! The last read of each key follows every other operation; a compare-and-swap that returned the present value counts
//! as a read. Revisions of a key grow with every write, so the last read must return a revision at least as new as that
//! of every acknowledged write. Linearizability implies this rule. This checker is for modes that guarantee no more,
//! and its evidence is one sentence that names the lost write.
//!
//! A store without revisions gives revision 0 to every write. There a write is lost if all writes of the value that the last read
//! found had returned before it began.

use netsplit::SortedMap;
use netsplit::kv::{Key, Response, Revision, Value};

use super::{Call, CheckResult};

/// Checks a history in which every key was read after recovery.
pub fn check(calls: &[Call]) -> CheckResult {
    let mut last: SortedMap<Key, (&Call, Option<Value>, Revision)> = SortedMap::new();
    for call in calls {
        if let Some(Response::Found(value, revision)) = call.response {
            let key = call.request.key();
            let newest = last.entry(key).or_insert((call, value, revision));
            if call.invoked > newest.0.invoked {
                *newest = (call, value, revision);
            }
        }
    }
    let (mut lost, mut sources) = (Vec::new(), None);
    for call in calls {
        let Some(written) = call.written_revision() else {
            continue;
        };
        let Some((read, found, seen)) = last.get(&call.request.key()) else {
            continue;
        };
        let is_missing = if written == Revision(0) {
            let sources = sources.get_or_insert_with(|| last_returns(calls));
            let source = sources.get(&(call.request.key(), *found));
            source.is_none_or(|returned| *returned < call.invoked)
        } else {
            *seen < written || *seen == written && *found != call.value_to_write()
        };
        if call.returned < read.invoked && is_missing {
            lost.push((call, read));
        }
    }
    let Some((write, read)) = lost.first() else {
        return CheckResult::Holds;
    };
    let number = lost.len();
    let writes = if number == 1 {
        "write is"
    } else {
        "writes are"
    };
    CheckResult::Violated(format!(
        "{number} acknowledged {writes} lost at the end: {write}, but the last read was {read}"
    ))
}

/// For each key and value, the latest return of an operation that may have written it.
fn last_returns(calls: &[Call]) -> SortedMap<(Key, Option<Value>), u64> {
    let mut returns = SortedMap::new();
    for call in calls {
        let value = call.value_to_write();
        if (value.is_some() || call.is_delete()) && call.read_revision().is_none() {
            let last = returns.entry((call.request.key(), value)).or_insert(0);
            *last = call.returned.max(*last);
        }
    }
    returns
}

#[cfg(test)]
mod tests {
    use netsplit::kv::{KvCall, Request};
    use netsplit::{NodeId, OpId, Time};

    use super::*;

    const KEY: Key = Key(1);

    fn value(name: u64) -> Value {
        Value { name, bytes: 16 }
    }

    fn call(order: u64, request: Request, response: Response) -> Call {
        let (client, op) = (NodeId::client(1), OpId(order as u32));
        Call {
            client,
            op,
            kv: KvCall::new(request, Some(response)),
            invoked: 2 * order,
            returned: 2 * order + 1,
            invoked_at: Time::from_nanos(2 * order),
            returned_at: Some(Time::from_nanos(2 * order + 1)),
        }
    }

    fn put(order: u64, name: u64, revision: u64) -> Call {
        call(
            order,
            Request::Put(KEY, value(name)),
            Response::Written(Revision(revision)),
        )
    }

    fn get(order: u64, name: Option<u64>, revision: u64) -> Call {
        call(
            order,
            Request::Get(KEY),
            Response::Found(name.map(value), Revision(revision)),
        )
    }

    fn is_violated(calls: &[Call]) -> bool {
        matches!(check(calls), CheckResult::Violated(_))
    }

    #[test]
    fn write_returned_by_the_last_read_is_durable() {
        assert!(!is_violated(&[put(1, 7, 3), get(2, Some(7), 3)]));
    }

    #[test]
    fn overwritten_write_is_durable() {
        assert!(!is_violated(&[
            put(1, 7, 3),
            put(2, 8, 4),
            get(3, Some(8), 4)
        ]));
    }

    #[test]
    fn write_is_lost_if_the_last_read_is_older() {
        assert!(is_violated(&[
            put(1, 7, 3),
            put(2, 8, 4),
            get(3, Some(7), 3)
        ]));
        assert!(is_violated(&[put(1, 7, 3), get(2, None, 0)]));
    }

    #[test]
    fn write_is_lost_if_its_revision_has_another_value() {
        assert!(is_violated(&[put(1, 7, 3), get(2, Some(9), 3)]));
    }

    #[test]
    fn without_revisions_the_last_read_returns_a_write_that_no_other_follows() {
        let (first, second) = (put(1, 7, 0), put(2, 8, 0));
        assert!(!is_violated(&[first, second, get(3, Some(8), 0)]));
        assert!(is_violated(&[first, second, get(3, Some(7), 0)]));
        assert!(is_violated(&[first, second, get(3, None, 0)]));
        let concurrent = Call {
            returned: second.returned,
            ..first
        };
        assert!(!is_violated(&[concurrent, second, get(3, Some(7), 0)]));
        let delete = call(2, Request::Delete(KEY), Response::Written(Revision(0)));
        assert!(!is_violated(&[first, delete, get(3, None, 0)]));
    }

    #[test]
    fn only_the_last_read_counts() {
        assert!(!is_violated(&[
            get(1, None, 0),
            put(2, 7, 3),
            get(3, Some(7), 3)
        ]));
        let put = put(2, 7, 3);
        let unknown = Call {
            kv: KvCall::new(put.request, None),
            returned: u64::MAX,
            returned_at: None,
            ..put
        };
        assert!(!is_violated(&[unknown, get(3, None, 0)]));
    }
}
