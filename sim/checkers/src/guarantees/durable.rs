//! Durability: at the end of the run, every acknowledged write or a newer one is present.
//!
//! The last read of each key follows every other operation; a compare-and-swap that returned the present value counts
//! as a read. Revisions of a key grow with every write, so the last read must return a revision at least as new as that
//! of every acknowledged write. Linearizability implies this rule only if revisions grow. This checker is for modes that
//! guarantee no more, and its evidence is one sentence that names the lost write.
//!
//! A last read that finds nothing at a newer revision needs a delete of the key, or a write that expires. An early delete is enough,
//! since a request that is sent twice may be executed again under a newer revision.
//!
//! A store without revisions gives revision 0 to every write. There a write is lost if all writes of the value that the last read
//! found had returned before it began. A store may also name revision 0 only in all reads of values, or in all reads of absent keys.
//! There the writes of the value found are compared by their revisions, and by that rule where those are equal.
//!
//! A later write hides a loss from the last read. So a run spares some keys after a crash, and reads every key before its recovery
//! writes. A single server has no replica that could be ahead of it: there the first read after each crash counts as a last read too,
//! unless a later one shows the write again.

use std::cell::LazyCell;

use netsplit::kv::{Key, Response, Revision, Value};
use netsplit::{NodeId, SortedMap, SortedSet, Time};

use super::prelude::*;
use crate::history::kv_calls::by_key;

/// Revision of a write that no response names.
const UNKNOWN: Revision = Revision(u64::MAX);

pub(super) struct Durable(pub(super) AnyView<KvCall>);

impl Checker for Durable {
    fn profile(&self) -> CheckerProfile {
        let properties = &[
            IsDurability,
            NeedsUnansweredWrites,
            NeedsFinalReads,
            JudgesFinalState,
            ComparesValues,
        ];
        CheckerProfile::of_reads(&self.0, properties)
    }

    fn check(&self, histories: &mut CheckerHistories<'_>, faults: &FaultLog) -> Findings {
        let calls = histories.calls(&self.0);
        match (check(calls), faults.servers()) {
            (findings, [server]) if findings.holds() && faults.is_audited => {
                check_crashes(calls, *server, faults.crashes(*server))
            }
            (result, _) => result,
        }
    }

    fn judged(&self, histories: &mut CheckerHistories<'_>, _: FinishedRun<'_>) -> Judged {
        judged(histories.calls(&self.0))
    }

    fn shows_loss(&self, histories: &mut CheckerHistories<'_>, _: &FaultLog) -> bool {
        check(histories.calls(&self.0)).is_violated()
    }

    fn stale_read_hint(
        &self,
        histories: &mut CheckerHistories<'_>,
        reads_waited: bool,
    ) -> Option<&'static str> {
        if !reads_waited {
            return Some(STALE_READ_HINT);
        }
        let has_revision = |call: &Call| call.written_revision().is_some_and(|it| it.0 > 0);
        (!histories.calls(&self.0).iter().any(has_revision)).then_some(REVISION_HINT)
    }

    fn controls(&self) -> &'static [NegativeControl] {
        &[NegativeControl::Erase]
    }
}

/// Last line of the evidence, where the last read may only have been stale.
const STALE_READ_HINT: &str =
    "the final reads did not wait for the replicas: if reads can be stale, set `final_reads_delay`";

/// The same where the reads did wait, and the lost write may only have lost a conflict.
const REVISION_HINT: &str = "without revisions the later write must win: if the store resolves conflicts otherwise, report its order as revisions";

/// Counts the reads, and those that follow an acknowledged write of their key. No other can show a loss.
fn judged(calls: &[Call]) -> Judged {
    let mut written: SortedMap<Key, u64> = SortedMap::new();
    for call in calls
        .iter()
        .filter(|call| call.written_revision().is_some())
    {
        let first = written.entry(call.request.key()).or_insert(call.returned);
        *first = call.returned.min(*first);
    }
    let reads = calls.iter().filter(|call| call.read_revision().is_some());
    Judged::some(reads.map(|read| {
        let first = written.get(&read.request.key());
        first.is_some_and(|returned| *returned < read.invoked)
    }))
}

/// Checks a history in which every key was read in the recovery phase.
pub(crate) fn check(calls: &[Call]) -> Findings {
    let lost = lost_writes(calls);
    let Some((write, read)) = lost.first() else {
        return Findings::default();
    };
    let writes = acknowledged(lost.len());
    let evidence = counterexample!(
        LostWrite,
        [write, read],
        "{writes} lost at the end: {write}, but the last read was {read}"
    );
    losing(&lost, evidence)
}

fn losing(lost: &[(&Call, &Call)], evidence: Counterexample) -> Findings {
    let mut findings = Findings::violated(evidence);
    let writes = lost.iter().map(|(write, _)| write.op.0 as usize);
    findings.anomalies[0].lost = writes.collect();
    findings
}

/// Checks the first read of each key after each crash of the only server.
fn check_crashes(calls: &[Call], server: NodeId, crashes: &[Time]) -> Findings {
    let keys = by_key(calls);
    for (&crash, key) in crashes
        .iter()
        .flat_map(|at| keys.values().map(move |key| (at, key)))
    {
        let is_read_after =
            |call: &&&Call| call.invoked_at > crash && call.read_revision().is_some();
        let mut reads = key.calls.iter().filter(is_read_after);
        let Some(first) = reads.next() else {
            continue;
        };
        // A write that began before the read returned may be what it found.
        let is_earlier = |call: &&&Call| {
            let may_write = call.read_revision().is_none()
                || call.read_value() == call.value_to_write() && !call.request.is_read();
            call.invoked < first.returned && may_write
        };
        let earlier = key.calls.iter().filter(is_earlier).chain([first]);
        let earlier = Vec::from_iter(earlier.map(|call| **call));
        let mut lost = lost_writes(&earlier);
        lost.retain(|(write, _)| write.returned_at.is_some_and(|at| at <= crash));
        let is_back = |read: &&Call| {
            let found = read.read_value();
            found.is_some()
                && lost
                    .iter()
                    .any(|(write, _)| write.value_to_write() == found)
        };
        if let Some((write, read)) = lost.last().filter(|_| !reads.any(is_back)) {
            let writes = acknowledged(lost.len());
            return losing(
                &lost,
                counterexample!(
                    LostWrite,
                    [server, write, read],
                    "{writes} lost in the crash of {server} at {crash}: {write}, but the next read was {read}"
                ),
            );
        }
    }
    Findings::default()
}

/// As in `2 acknowledged writes are`.
fn acknowledged(writes: usize) -> String {
    match writes {
        1 => "1 acknowledged write is".to_owned(),
        _ => format!("{writes} acknowledged writes are"),
    }
}

/// The acknowledged writes that the last read of their key lacks, each with that read.
fn lost_writes(calls: &[Call]) -> Vec<(&Call, &Call)> {
    let mut last: SortedMap<Key, (&Call, Option<Value>, Revision)> = SortedMap::new();
    let mut removable = SortedSet::new();
    // Whether any read of an absent key names a revision, and whether any read of a value does.
    let mut names_revisions = [false; 2];
    for call in calls {
        if call.is_delete() || call.life.is_some() {
            removable.insert(call.request.key());
        }
        if let Some(Response::Found(value, revision)) = call.response {
            names_revisions[usize::from(value.is_some())] |= revision != Revision(0);
            let key = call.request.key();
            let newest = last.entry(key).or_insert((call, value, revision));
            if call.invoked > newest.0.invoked {
                *newest = (call, value, revision);
            }
        }
    }
    let (mut lost, sources) = (Vec::new(), LazyCell::new(|| last_writes(calls)));
    for call in calls {
        let Some(written) = call.written_revision() else {
            continue;
        };
        let Some((read, found, seen)) = last.get(&call.request.key()) else {
            continue;
        };
        let is_missing = if written == Revision(0) || !names_revisions[usize::from(found.is_some())]
        {
            let source = sources.get(&(call.request.key(), *found));
            source.is_none_or(|(returned, revision)| {
                let is_tied = written == Revision(0) || [written, UNKNOWN].contains(revision);
                *revision < written || is_tied && *returned < call.invoked
            })
        } else if *seen > written {
            found.is_none() && !removable.contains(&call.request.key())
        } else {
            *seen < written || *found != call.value_to_write()
        };
        if call.returned < read.invoked && is_missing {
            lost.push((call, *read));
        }
    }
    lost
}

/// For each key and value, the latest return and the newest revision of the operations that may have written it.
fn last_writes(calls: &[Call]) -> SortedMap<(Key, Option<Value>), (u64, Revision)> {
    let mut writes = SortedMap::new();
    for call in calls {
        let value = call.value_to_write();
        // An earlier attempt of a compare-and-swap has succeeded if it finds its own value.
        let found_itself = value.is_some() && call.read_value() == value;
        if found_itself || (value.is_some() || call.is_delete()) && call.read_revision().is_none() {
            let revision = call.written_revision().unwrap_or(UNKNOWN);
            let last = writes.entry((call.request.key(), value));
            let (returned, newest) = last.or_insert((0, revision));
            (*returned, *newest) = (call.returned.max(*returned), revision.max(*newest));
        }
    }
    writes
}

#[cfg(test)]
mod tests {
    use netsplit::kv::Request;

    use super::*;
    use crate::test_util::{self, KEY, ms, value};

    /// A call that names no server. Calls follow each other in their `order`.
    fn call(order: u64, request: Request, response: Response) -> Call {
        test_util::call(1, (2 * order, 2 * order + 1), request, response).retried()
    }

    fn put(order: u64, name: u64, revision: u64) -> Call {
        let written = Response::Written(Revision(revision));
        call(order, Request::Put(KEY, value(name)), written)
    }

    fn get(order: u64, name: Option<u64>, revision: u64) -> Call {
        let found = Response::Found(name.map(value), Revision(revision));
        call(order, Request::Get(KEY), found)
    }

    fn delete(order: u64, revision: u64) -> Call {
        let written = Response::Written(Revision(revision));
        call(order, Request::Delete(KEY), written)
    }

    fn is_violated(calls: &[Call]) -> bool {
        check(calls).is_violated()
    }

    #[test]
    fn write_is_lost_only_if_the_last_read_is_older() {
        let (first, second) = (put(1, 7, 3), put(2, 8, 4));
        assert!(!is_violated(&[first, get(2, Some(7), 3)]));
        assert!(is_violated(&[first, get(2, None, 0)]));
        assert!(!is_violated(&[first, second, get(3, Some(8), 4)]));
        assert!(is_violated(&[first, second, get(3, Some(7), 3)]));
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
        assert!(!is_violated(&[first, delete(2, 0), get(3, None, 0)]));
    }

    #[test]
    fn absence_at_a_newer_revision_needs_a_delete_or_an_expiry() {
        let (write, read) = (put(1, 7, 3), get(3, None, 5));
        assert!(is_violated(&[write, read]));
        assert!(!is_violated(&[write.with_ttl(1), read]));
        for delete in [delete(2, 5), delete(2, 5).unanswered(), delete(0, 1)] {
            assert!(!is_violated(&[write, delete, read]));
        }
    }

    #[test]
    fn reads_without_revisions_are_judged_by_their_values() {
        let (first, second) = (put(1, 7, 3), put(2, 8, 4));
        assert!(!is_violated(&[first, second, get(3, Some(8), 0)]));
        assert!(is_violated(&[first, second, get(3, Some(7), 0)]));
        let mut concurrent = first;
        concurrent.returned = second.returned;
        assert!(is_violated(&[concurrent, second, get(3, Some(7), 0)]));
    }

    #[test]
    fn deleted_key_has_revision_0_only_in_a_store_without_tombstones() {
        let (write, removal, read) = (put(1, 7, 3), delete(3, 4), get(5, None, 0));
        assert!(!is_violated(&[write, get(2, Some(7), 3), removal, read]));
        assert!(is_violated(&[write, removal, get(4, None, 4), read]));
        assert!(is_violated(&[write, removal, put(4, 8, 5), read]));
    }

    #[test]
    fn only_server_loses_a_write_in_a_crash_unless_it_shows_it_again() {
        // The crash falls between the operations 2 and 4.
        let is_lost = |calls: &[Call]| {
            let calls = [calls, &[put(8, 8, 0), get(9, Some(8), 0)]].concat();
            assert!(!is_violated(&calls));
            check_crashes(&calls, NodeId::server(1), &[ms(6)]).is_violated()
        };
        let (first, second) = (put(1, 6, 0), put(2, 7, 0));
        for found in [None, Some(6)] {
            assert!(is_lost(&[first, second, get(4, found, 0)]));
            let again = get(5, Some(7), 0);
            assert!(!is_lost(&[first, second, get(4, found, 0), again]));
        }
        assert!(!is_lost(&[first, second, get(4, Some(7), 0)]));
        assert!(!is_lost(&[first, delete(2, 0), get(4, None, 0)]));
        assert!(!is_lost(&[first.unanswered(), second, get(4, Some(6), 0)]));
        // This read is stale, and the write has met no crash.
        assert!(!is_lost(&[first, put(4, 7, 0), get(5, Some(6), 0)]));
    }

    #[test]
    fn read_is_judged_only_after_an_acknowledged_write() {
        let count = judged(&[get(1, None, 0), put(2, 7, 3), get(3, Some(7), 3)]);
        assert_eq!((count.concerned, count.judged), (2, 1));
    }

    #[test]
    fn only_the_last_read_counts() {
        let (early, write) = (get(1, None, 0), put(2, 7, 3));
        assert!(!is_violated(&[early, write, get(3, Some(7), 3)]));
        assert!(!is_violated(&[write.unanswered(), get(3, None, 0)]));
    }

    #[test]
    fn earlier_delete_without_a_tombstone_wins_by_a_newer_revision() {
        let calls = |revision| [delete(1, revision), put(2, 7, 5), get(3, None, 0)];
        assert!(!is_violated(&calls(6)));
        assert!(is_violated(&calls(5)));
    }

    #[test]
    fn rejected_swap_has_written_if_it_finds_its_own_value() {
        let calls = |found| {
            let swap = Request::Cas(KEY, Some(value(7)), value(8));
            let rejected = Response::Found(Some(value(found)), Revision(0));
            [put(1, 7, 0), call(2, swap, rejected), get(3, Some(8), 0)]
        };
        assert!(!is_violated(&calls(8)));
        assert!(is_violated(&calls(6)));
    }
}
