//! Read your writes: a read returns every write that was acknowledged before it, at any server.
//!
//! At the server that acknowledged a write, every later read returns it. At another server that may take `direct`, or
//! `through` where the two are connected through other servers only. While a fault lasts, nothing is guaranteed. So a
//! read is checked against a write if no fault affected the connection of their servers from `recovery` before the
//! write until the read returned: connections take time to be opened again after a fault. The start of the run counts
//! as a fault, and a crash of either server excuses everything.
//!
//! Only revisions are compared: a read that names the right revision passes with any value.
//!
//! Gets read, and so do puts-if-absent: one that returned a value read it, and one that wrote read that the key was
//! absent.
//!
//! A read may return a value older than an acknowledged one if a newer value with a shorter time to live may have
//! expired: a server that never received that still replicates the older value.
//!
//! A read that waits for a missing value ([`KvCall::waits`](netsplit::kv::KvCall::waits)) must never find that no
//! server has heard of the key, however shortly before it the write was acknowledged.

use netsplit::kv::Revision;
use netsplit::{NodeId, Span, Time};

use super::fault_log::{Connectivity, FaultLog};
use super::kv_calls::{KeyCalls, by_key};
use super::{Call, CheckResult};
use crate::sort::SortByNumber;

/// The time after which a read returns a write.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Bounds {
    /// The replication delay between servers that are directly connected.
    pub direct: Span,
    /// The replication delay between servers that are connected through others only.
    pub through: Span,
    /// The time before a write in which there must have been no fault.
    pub recovery: Span,
}

/// The most writes that a read is checked against, those acknowledged last first. A correct read is rarely behind a
/// single write, so one that is behind this many, of which none could have reached its server, is not worth a longer
/// search.
const MAX_WRITES: usize = 16;

/// Checks a history. Calls whose response does not name its server are left out.
pub fn check(calls: &[Call], faults: &FaultLog, bounds: Bounds) -> CheckResult {
    let mut violations = Vec::new();
    for key_calls in by_key(calls).values() {
        let is_known = |call: &&Call| call.written_revision().is_some() && call.server.is_some();
        let writes = key_calls.calls.iter().copied();
        let mut writes: Vec<&Call> = writes.filter(is_known).collect();
        writes.sort_by_number(|write| write.returned);
        // The newest revision among each write and all that were acknowledged before it.
        let newest = |newest: &mut Revision, write: &&Call| {
            let written = write.written_revision();
            *newest = written.map_or(*newest, |written| written.max(*newest));
            Some(*newest)
        };
        let newest: Vec<Revision> = writes.iter().scan(Revision(0), newest).collect();
        for read in key_calls.calls.iter().filter_map(|call| Read::of(call)) {
            let before = writes.partition_point(|write| write.returned < read.call.invoked);
            let unseen = (0..before)
                .rev()
                .take_while(|index| newest[*index] > read.revision)
                .map(|index| writes[index])
                .filter(|write| write.written_revision() > Some(read.revision));
            let check = |write: &Call| read.check(write, key_calls, faults, bounds);
            violations.extend(unseen.take(MAX_WRITES).find_map(check));
        }
    }
    CheckResult::from_violations(violations)
}

/// A call that observed the state of its key.
struct Read<'a> {
    call: &'a Call,
    server: NodeId,
    returned_at: Time,
    found_nothing: bool,
    /// The revision observed; 0 where a write states only that the key was absent.
    revision: Revision,
}

impl Read<'_> {
    fn of(call: &Call) -> Option<Read<'_>> {
        let (found, revision) = call.observed()?;
        Some(Read {
            call,
            server: call.server?,
            returned_at: call.returned_at?,
            found_nothing: found.is_none(),
            revision,
        })
    }

    /// Checks the read against a newer write that was acknowledged before the read was invoked.
    fn check(
        &self,
        write: &Call,
        key_calls: &KeyCalls<'_>,
        faults: &FaultLog,
        bounds: Bounds,
    ) -> Option<String> {
        let bound = self.bound(write, faults, bounds)?;
        let age = self.call.invoked_at.since(write.returned_at?);
        let is_due = bound == Span::ZERO || age > bound;
        if !is_due || write.may_have_expired(self.returned_at, faults) {
            return None;
        }
        let is_excused = if self.found_nothing {
            write.is_delete() || key_calls.explains_absence(self.call, write, faults)
        } else {
            key_calls.explains_older_value(self.call, write.written_revision()?, faults)
        };
        if is_excused {
            return None;
        }
        let key = self.call.request.key();
        let what = match (self.found_nothing, write.is_delete()) {
            (true, _) => format!("a read of {key} found nothing {age} after a write"),
            (false, true) => {
                format!("a read of {key} returned a deleted value {age} after the delete")
            }
            (false, false) => {
                format!("a read of {key} returned an older value {age} after a write")
            }
        };
        Some(format!(
            "{what} was acknowledged: {write}, then {}",
            self.call
        ))
    }

    /// The time after which the read must return a write; none if nothing is guaranteed.
    fn bound(&self, write: &Call, faults: &FaultLog, bounds: Bounds) -> Option<Span> {
        let writer = write.server?;
        let crashed = |node| faults.has_crashed(node, write.invoked_at, self.returned_at);
        if crashed(writer) || crashed(self.server) {
            return None;
        }
        if writer == self.server {
            return Some(Span::ZERO);
        }
        let since_start = write.invoked_at.since(Time::ZERO);
        let from = Time::ZERO + (since_start - bounds.recovery);
        if from == Time::ZERO {
            return None;
        }
        match faults.connectivity(writer, self.server, from, self.returned_at) {
            Connectivity::Direct if self.call.waits && self.revision == Revision(0) => {
                Some(Span::ZERO)
            }
            Connectivity::Direct => Some(bounds.direct),
            Connectivity::Indirect => Some(bounds.through),
            Connectivity::Unreliable => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::fault_log::Scope;
    use super::super::test_util::{
        create, delete, evidence, get, n, no_faults, put, renew, with_clock_skew, with_crash,
        with_fault,
    };
    use super::*;

    const BOUNDS: Bounds = Bounds {
        direct: Span::millis(50),
        through: Span::millis(200),
        recovery: Span::millis(1_000),
    };

    #[track_caller]
    fn assert_holds(calls: &[Call], faults: &FaultLog) {
        assert_eq!(check(calls, faults, BOUNDS), CheckResult::Holds);
    }

    #[track_caller]
    fn assert_violated(calls: &[Call], faults: &FaultLog, of: &str) {
        let evidence =
            evidence(check(calls, faults, BOUNDS)).unwrap_or_else(|| panic!("it passes"));
        assert!(evidence.contains(of), "{evidence}");
    }

    /// An old value and a new one from n1, acknowledged at 2010, and a read of the old one.
    fn stale(server: u32, begins: u64) -> [Call; 3] {
        let old = put(1, (1_500, 1_510), 6, 4);
        let read = get(server, (begins, begins + 5), Some(6), 4);
        [old, put(1, (2_000, 2_010), 7, 5), read]
    }

    #[test]
    fn read_at_the_same_server_returns_a_write_at_once() {
        assert_holds(&stale(1, 2_010), &no_faults());
        assert_violated(
            &stale(1, 2_011),
            &no_faults(),
            "returned an older value 1ms after a write",
        );
    }

    #[test]
    fn older_value_may_return_after_a_newer_one_expired() {
        let [old, new, _] = stale(1, 2_011);
        let outbid = |life, at| {
            let brief = put(2, (2_020, 2_030), 8, 6).with_ttl(life);
            let read = get(1, (at, at + 5), Some(6), 4);
            [old.with_ttl(9_000), new.with_ttl(9_000), brief, read]
        };
        assert_violated(&outbid(100, 2_114), &no_faults(), "returned an older value");
        assert_holds(&outbid(100, 2_115), &no_faults());
        assert_violated(
            &outbid(9_000, 2_500),
            &no_faults(),
            "returned an older value",
        );
    }

    #[test]
    fn read_at_another_server_returns_a_write_after_the_bound() {
        assert_holds(&stale(2, 2_060), &no_faults());
        assert_violated(
            &stale(2, 2_061),
            &no_faults(),
            "returned an older value 51ms after a write",
        );
    }

    #[test]
    fn indirect_connection_has_a_larger_bound_and_an_unreliable_one_none() {
        let link = with_fault(Scope::link(n(1), n(2)), 500, 5_000);
        assert_holds(&stale(2, 2_210), &link);
        assert_violated(&stale(2, 2_211), &link, "201ms after");
        let mut both = link.clone();
        both.instant_fault(
            Scope::link(n(2), n(3)),
            Time::ZERO + Span::millis(1_500),
            Span::ZERO,
        );
        assert_holds(&stale(2, 9_000), &both);
        assert_holds(&stale(2, 9_000), &with_fault(Scope::All, 3_000, 3_001));
    }

    #[test]
    fn fault_excuses_a_stale_read_until_recovery() {
        let before = |ends| with_fault(Scope::Node(n(2)), 900, ends);
        assert_holds(&stale(2, 2_100), &before(1_000));
        assert_violated(&stale(2, 2_100), &before(999), "90ms after");
        let after = |begins| with_fault(Scope::Node(n(2)), begins, 9_000);
        assert_holds(&stale(2, 2_100), &after(2_105));
        assert_violated(&stale(2, 2_100), &after(2_106), "90ms after");
    }

    #[test]
    fn start_of_the_run_counts_as_a_fault() {
        let calls = |at: u64| {
            [
                put(1, (at, at + 1), 7, 5),
                get(2, (at + 100, at + 101), None, 0),
            ]
        };
        assert_holds(&calls(1_000), &no_faults());
        assert_violated(
            &calls(1_001),
            &no_faults(),
            "found nothing 99ms after a write",
        );
    }

    #[test]
    fn only_crashes_of_the_two_servers_excuse_a_stale_read() {
        for (server, crashes, excused) in [
            (1, 1_999, false),
            (1, 2_000, true),
            (1, 2_016, true),
            (1, 2_017, false),
            (2, 2_005, false),
        ] {
            let result = check(
                &stale(1, 2_011),
                &with_crash(server, crashes, crashes),
                BOUNDS,
            );
            assert_eq!(
                result == CheckResult::Holds,
                excused,
                "n{server} at {crashes}"
            );
        }
    }

    #[test]
    fn deleted_value_does_not_return() {
        let calls = |begins| {
            let read = get(2, (begins, begins + 5), Some(6), 4);
            [
                put(1, (1_500, 1_510), 6, 4),
                delete(1, (2_000, 2_010), 5),
                read,
            ]
        };
        assert_holds(&calls(2_060), &no_faults());
        assert_violated(
            &calls(2_061),
            &no_faults(),
            "returned a deleted value 51ms after the delete",
        );
    }

    #[test]
    fn read_finds_nothing_after_a_delete_or_an_expiry() {
        let write = put(1, (2_000, 2_010), 7, 5);
        let read = get(2, (3_000, 3_001), None, 0);
        assert_violated(&[write, read], &no_faults(), "found nothing");
        assert_holds(&[write, delete(3, (2_900, 2_950), 6), read], &no_faults());
        assert_holds(&[write, delete(3, (2_999, 3_005), 6), read], &no_faults());
        assert_violated(
            &[write, delete(3, (3_002, 3_005), 6), read],
            &no_faults(),
            "found nothing",
        );
        assert_holds(
            &[write, delete(3, (1_900, 1_950), 6).unanswered(), read],
            &no_faults(),
        );
        assert_violated(
            &[write, delete(3, (1_900, 1_950), 4), read],
            &no_faults(),
            "found nothing",
        );
        assert_holds(&[write.with_ttl(1_001), read], &no_faults());
        assert_violated(
            &[write.with_ttl(1_002), read],
            &no_faults(),
            "found nothing",
        );
        assert_holds(&[write.with_ttl(1_003), read], &with_clock_skew(1));
        let short = put(3, (2_500, 2_501), 8, 6).with_ttl(10);
        assert_holds(&[write, short, read], &no_faults());
    }

    #[test]
    fn unknown_delete_does_not_excuse_a_read_of_an_older_revision() {
        let calls = |revision| {
            [
                delete(3, (1_900, 1_950), 4).unanswered(),
                put(1, (2_000, 2_010), 7, 5),
                get(2, (3_000, 3_001), None, revision),
            ]
        };
        assert_violated(&calls(4), &no_faults(), "found nothing");
        assert_holds(&calls(6), &no_faults());
        assert_holds(&calls(0), &no_faults());
    }

    #[test]
    fn put_if_absent_counts_as_a_read() {
        let write = put(1, (2_000, 2_010), 7, 5);
        assert_holds(&[write, renew(2, (3_000, 3_001), 7, 5)], &no_faults());
        assert_violated(
            &[write, renew(2, (3_000, 3_001), 6, 4)],
            &no_faults(),
            "returned an older value",
        );
        assert_violated(
            &[write, create(2, (3_000, 3_001), 8, 6)],
            &no_faults(),
            "found nothing",
        );
        assert_holds(&[write, create(2, (2_060, 2_061), 8, 6)], &no_faults());
    }

    #[test]
    fn waiting_read_never_misses_an_acknowledged_write() {
        let find = |at, revision| {
            let mut get = get(2, at, None, revision);
            get.kv.waits = true;
            get
        };
        let write = put(1, (2_000, 2_010), 7, 5);
        assert_holds(&[write, find((2_010, 2_030), 0)], &no_faults());
        assert_violated(&[write, find((2_011, 2_030), 0)], &no_faults(), "1ms after");
        assert_holds(&[write, get(2, (2_011, 2_030), None, 0)], &no_faults());
        // The key was deleted before, and this server knows the delete.
        assert_holds(&[write, find((2_011, 2_030), 4)], &no_faults());
        let gone = delete(3, (2_000, 2_020), 6);
        assert_holds(&[write, gone, find((2_011, 2_030), 0)], &no_faults());
    }

    #[test]
    fn slightly_stale_reads_are_checked_fast() {
        let mut calls = Vec::new();
        for step in 1..20_000 {
            let at = 2_000 + 10 * step;
            calls.push(put(1, (at, at + 1), step, step + 1).with_ttl(60_000));
            calls.push(get(2, (at + 5, at + 6), Some(step - 1), step));
        }
        assert_holds(&calls, &no_faults());
    }

    #[test]
    fn long_histories_are_checked_fast() {
        let mut calls = Vec::new();
        for step in 0..10_000 {
            let at = 2_000 + 10 * step;
            calls.push(put(1, (at, at + 1), step, step + 1));
            calls.push(get(2, (at + 5, at + 6), Some(step), step + 1));
        }
        let mut faults = no_faults();
        for step in 0..500 {
            let at = Time::ZERO + Span::millis(200 * step);
            faults.instant_fault(Scope::link(n(1), n(3)), at, Span::ZERO);
        }
        assert_holds(&calls, &faults);
    }
}
