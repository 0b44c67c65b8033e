//! Last write wins, by revisions: at the end of the run, every server returns the newest acknowledged write of a key, or a newer one.
//! [`last_write_wins`](super::last_write_wins) is the checker for a store without revisions.
//!
//! The last read of each key must return a revision at least as new as every acknowledged write that its server must
//! have received. If it finds nothing, the newest of these writes must be a delete or have expired. Gets read, and so
//! do puts-if-absent: one that returned a value read it, and one that wrote read that the key was absent.
//!
//! Only revisions are compared: a read that names the right revision passes with any value. It may find nothing only if the key has a
//! delete or a time to live.
//!
//! # Writes that a server must have received
//!
//! A server that acknowledged a write may crash and lose it, which every eventually consistent store allows. So a read
//! must return a write in three cases only:
//!
//! 1. the same server did both, and did not crash in between;
//! 2. after the write, and before the writing server crashed, the two servers were directly connected for `settles`
//!    without a break, and the reading server has not crashed since;
//! 3. case 2 holds for any third server, and after that all servers that are healthy at the end, the reading server
//!    among them, were healthy and connected for `settles` before the read: by then the write has reached every one of
//!    them.
//!
//! A server that stops gracefully first sends its writes to the others. A server that was directly connected to it from
//! `settles` before the write until the stop counts as one that received the write.
//!
//! A read may return an older value if a still newer one with a shorter time to live may have expired: a server that
//! never received the newer one replicates the older value.
//!
//! A write of unknown outcome need not be returned. It may be what the read returns, or what removed the value.

use netsplit::{NodeId, Span, Time};

use super::prelude::*;
use crate::history::kv_calls::{KeyCalls, by_key};

pub(crate) struct NewestWins {
    pub(crate) view: AnyView<KvCall>,
    pub(crate) settles: Span,
}

impl Checker for NewestWins {
    fn profile(&self) -> CheckerProfile {
        let observations =
            CheckedOperations::Store(self.view.clone(), |call| call.observed().is_some());
        let properties = &[
            NeedsRevisions,
            NeedsServers,
            NeedsUnansweredWrites,
            NeedsFinalReads,
            JudgesFinalState,
            ComparesValues,
        ];
        CheckerProfile::new(observations, properties).after(self.settles)
    }

    fn allow_drift(&mut self, drift: &dyn Drift) {
        drift.lengthen([&mut self.settles]);
    }

    fn check(&self, histories: &mut CheckerHistories<'_>, faults: &FaultLog) -> Findings {
        let calls = histories.calls(&self.view);
        match check(calls, faults, self.settles) {
            findings if findings.holds() => {
                check(before_overwrite(calls, faults), faults, self.settles)
            }
            result => result,
        }
    }

    fn judged(&self, histories: &mut CheckerHistories<'_>, run: FinishedRun<'_>) -> Judged {
        let (faults, settles) = (run.faults, self.settles);
        let are_judged = for_final_reads(
            histories.calls(&self.view),
            faults,
            settles,
            |read, calls| {
                let mut writes = calls
                    .calls
                    .iter()
                    .filter(|it| it.written_revision().is_some())
                    .peekable();
                writes.peek()?;
                Some(writes.any(|write| read.must_return(write)))
            },
        );
        Judged::count(are_judged, || match has_connected_pair(faults, settles) {
            true => Requirement::Operation,
            false => Requirement::FaultFree(settles),
        })
    }

    fn controls(&self) -> &'static [NegativeControl] {
        &[]
    }
}

/// Checks a history in which every key was read in the recovery phase. Reads that name no server are left out.
pub(crate) fn check(calls: &[Call], faults: &FaultLog, settles: Span) -> Findings {
    let violations = for_final_reads(calls, faults, settles, |read, calls| read.check(calls));
    Findings::from_violations(violations)
}

/// The calls until the recovery begins to write, if it overwrites every key: their last reads are the last that can show a loss.
fn before_overwrite<'a>(calls: &'a [Call], faults: &FaultLog) -> &'a [Call] {
    let overwrites = |call: &Call| {
        let from = faults.all_overwritten_after;
        !call.request.is_read() && from.is_some_and(|from| call.invoked_at >= from)
    };
    &calls[..calls.iter().position(overwrites).unwrap_or(0)]
}

/// The results of a function for the last read of each key.
fn for_final_reads<T>(
    calls: &[Call],
    faults: &FaultLog,
    settles: Span,
    result: fn(&FinalRead<'_>, &KeyCalls<'_>) -> Option<T>,
) -> Vec<T> {
    let healthy: Vec<NodeId> = faults.healthy_at_end().into_iter().collect();
    let check_key = |key_calls: &KeyCalls<'_>| {
        let reads = key_calls.calls.iter();
        let reads = reads.filter(|call| call.observed().is_some() && call.server.is_some());
        let read = *reads.max_by_key(|call| call.invoked)?;
        let invoked = read.invoked_at;
        let before = Time::from_nanos(invoked.as_nanos().saturating_sub(settles.as_nanos()));
        let is_converged = invoked >= Time::ZERO + settles
            && read.server.is_some_and(|server| healthy.contains(&server))
            && faults.is_fault_free(&healthy, before, invoked);
        let final_read = FinalRead {
            read,
            faults,
            settles,
            healthy: &healthy,
            converged_since: is_converged.then_some(before),
        };
        result(&final_read, key_calls)
    };
    let keys = by_key(calls);
    keys.values().filter_map(check_key).collect()
}

/// The last read of a key.
struct FinalRead<'a> {
    read: &'a Call,
    faults: &'a FaultLog,
    settles: Span,
    healthy: &'a [NodeId],
    /// The start of the fault-free time in which all healthy servers replicated everything to each other, if there was
    /// one.
    converged_since: Option<Time>,
}

impl FinalRead<'_> {
    fn check(&self, key_calls: &KeyCalls<'_>) -> Option<Counterexample> {
        let (found, seen) = key_calls.observed(self.read)?;
        let returned_at = self.read.returned_at?;
        let is_newer = |write: &&Call| write.written_revision().is_some_and(|it| it > seen);
        let mut newer: Vec<&Call> = key_calls.calls.iter().copied().filter(is_newer).collect();
        newer.shared_sort_by_key(|write| std::cmp::Reverse(write.written_revision()));
        let is_due = |write: &&Call| {
            self.must_return(write) && !write.may_have_expired(returned_at, self.faults)
        };
        let write = newer.into_iter().find(is_due)?;
        if key_calls.explains_older_value(self.read, write.written_revision()?, self.faults) {
            return None;
        }
        let is_removed =
            || write.is_delete() || key_calls.explains_absence(self.read, write, self.faults);
        if found.is_none() && is_removed() {
            return None;
        }
        let read = self.read;
        Some(counterexample!(
            LostWrite,
            [write, read],
            "the newest acknowledged write is lost or late: {write}, but the last read was {read}"
        ))
    }

    /// Returns true if the server of the read must have received a write.
    fn must_return(&self, write: &Call) -> bool {
        let (Some(writer), Some(acknowledged)) = (write.server, write.returned_at) else {
            return false;
        };
        let Some(returned_at) = self
            .read
            .returned_at
            .filter(|_| write.returned < self.read.invoked)
        else {
            return false;
        };
        let is_up = |node, from, until| !self.faults.has_crashed(node, from, until);
        if self.read.server == Some(writer) && is_up(writer, write.invoked_at, returned_at) {
            return true;
        }
        let has_replicated_to = |other: NodeId, until: Time| {
            let crashes = self.faults.crashes(other);
            let crashed = crashes[..crashes.partition_point(|at| *at <= returned_at)].last();
            let from = crashed.map_or(acknowledged, |at| acknowledged.max(*at));
            let received = self
                .faults
                .first_connected((writer, other), self.settles, from, until);
            received.is_some_and(|at| is_up(writer, write.invoked_at, at))
                || crashed.is_none_or(|at| *at < write.invoked_at)
                    && self.is_handed_over(write, writer, other, until)
        };
        let mut others = self.healthy.iter().filter(|other| **other != writer);
        let received = |server| has_replicated_to(server, self.read.invoked_at);
        self.read.server.is_some_and(received)
            || self
                .converged_since
                .is_some_and(|since| others.any(|other| has_replicated_to(*other, since)))
    }

    /// Returns true if the writer stopped gracefully before an instant, and sent the write to another server before it
    /// stopped.
    fn is_handed_over(&self, write: &Call, writer: NodeId, other: NodeId, before: Time) -> bool {
        let Some(stopped) = self.faults.graceful_stop(writer, write.invoked_at) else {
            return false;
        };
        // The stop itself is the writer's next fault.
        let until = Time::from_nanos(stopped.as_nanos().saturating_sub(1));
        let from = write
            .invoked_at
            .as_nanos()
            .checked_sub(self.settles.as_nanos());
        let is_connected = |from| {
            let from = Time::from_nanos(from);
            self.faults.connectivity(writer, other, from, until) == Connectivity::Direct
        };
        stopped < before && from.is_some_and(is_connected)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_util::{
        create, delete, evidence, get, ms, n, no_faults, put, renew, with_clock_skew, with_crash,
        with_fault,
    };

    /// Checks with a replication time of a second.
    fn is_violated(calls: &[Call], faults: &FaultLog) -> bool {
        evidence(check(calls, faults, Span::secs(1))).is_some()
    }

    fn holds_without_faults(calls: &[Call]) -> bool {
        !is_violated(calls, &no_faults())
    }

    /// A write at one server, and a last read of an older value at another.
    fn lost(read_at: u64) -> [Call; 3] {
        let old = put(1, (1, 2), 6, 4);
        [
            old,
            put(1, (10, 20), 7, 5),
            get(2, (read_at, read_at + 5), Some(6), 4),
        ]
    }

    #[test]
    fn last_read_returns_the_newest_acknowledged_write_or_a_newer_one() {
        let write = put(1, (10, 20), 7, 5);
        let read = |name, revision| get(2, (5_000, 5_001), Some(name), revision);
        assert!(holds_without_faults(&[write, read(7, 5)]));
        let unknown = put(1, (30, 40), 8, 6).unanswered();
        assert!(holds_without_faults(&[write, unknown, read(8, 6)]));
        let found = evidence(check(&lost(5_000), &no_faults(), Span::secs(1))).unwrap();
        assert!(
            found.contains("c1 put k1=v7 -> written @5 from n1"),
            "{found}"
        );
    }

    #[test]
    fn another_server_has_time_to_receive_a_write_and_the_same_one_has_none() {
        assert!(!is_violated(&lost(1_019), &no_faults()));
        assert!(is_violated(&lost(1_020), &no_faults()));
        let same = [put(2, (10, 20), 7, 5), get(2, (21, 22), None, 0)];
        assert!(is_violated(&same, &no_faults()));
    }

    #[test]
    fn crash_before_replication_excuses_a_lost_write() {
        for (crashes, excused) in [(9, false), (10, true), (1_020, true), (1_021, false)] {
            assert_eq!(
                is_violated(&lost(9_000), &with_crash(1, crashes, crashes)),
                !excused,
                "{crashes}"
            );
        }
    }

    #[test]
    fn crash_of_an_isolated_server_excuses_a_lost_write() {
        let mut faults = with_fault(Scope::link(n(1), n(2)), 5, 2_000);
        faults.instant_fault(Scope::link(n(1), n(3)), ms(900), Span::ZERO);
        faults.crashed(n(1), ms(1_900));
        faults.restarted(n(1), ms(1_950));
        assert!(!is_violated(&lost(9_000), &faults));
        // The third server has received the write, and has sent it to the second at the end.
        let mut faults = with_fault(Scope::link(n(1), n(2)), 5, 2_000);
        faults.crashed(n(1), ms(1_900));
        faults.restarted(n(1), ms(1_950));
        assert!(is_violated(&lost(9_000), &faults));
    }

    #[test]
    fn write_spreads_through_other_servers_after_a_fault_free_time() {
        let faults = |heals| with_fault(Scope::link(n(1), n(2)), 5, heals);
        assert!(is_violated(&lost(9_000), &faults(7_999)));
        assert!(!is_violated(&lost(9_000), &faults(8_000)));
    }

    #[test]
    fn crashed_reader_has_time_to_receive_a_write_again() {
        assert!(!is_violated(&lost(5_000), &with_crash(2, 3_000, 4_000)));
        assert!(is_violated(&lost(5_000), &with_crash(2, 3_000, 3_999)));
    }

    #[test]
    fn absent_key_was_deleted_or_has_expired() {
        let write = put(1, (10, 20), 7, 5);
        let read = get(2, (5_000, 5_001), None, 0);
        assert!(!holds_without_faults(&[write, read]));
        let (newer, older) = (delete(3, (30, 40), 6), delete(3, (30, 40), 4));
        for (removal, holds) in [(newer, true), (older, false), (newer.unanswered(), true)] {
            assert_eq!(holds_without_faults(&[write, removal, read]), holds);
        }
        for (faults, longest) in [(no_faults(), 4_991), (with_clock_skew(1), 4_993)] {
            assert!(!is_violated(&[write.with_ttl(longest), read], &faults));
            assert!(is_violated(&[write.with_ttl(longest + 1), read], &faults));
        }
    }

    #[test]
    fn deleted_value_does_not_return() {
        let calls = [
            put(1, (1, 2), 7, 5),
            delete(1, (10, 20), 6),
            get(2, (5_000, 5_001), Some(7), 5),
        ];
        assert!(is_violated(&calls, &no_faults()));
    }

    #[test]
    fn put_if_absent_counts_as_a_read() {
        let write = create(1, (10, 20), 7, 5);
        let at = (5_000, 5_001);
        assert!(!is_violated(&[write, renew(2, at, 7, 5)], &no_faults()));
        assert!(!is_violated(&[write, renew(2, at, 8, 6)], &no_faults()));
        assert!(is_violated(&[write, renew(2, at, 6, 4)], &no_faults()));
        assert!(is_violated(&[write, create(2, at, 8, 6)], &no_faults()));
        let over = write.with_ttl(4_991);
        assert!(!is_violated(&[over, create(2, at, 8, 6)], &no_faults()));
    }

    #[test]
    fn broken_server_need_not_receive_a_write_from_others() {
        let is_violated = |broken: &[NodeId]| {
            let mut faults = with_fault(Scope::link(n(1), n(2)), 5, 9_500);
            faults.recovery_began(broken.iter().copied(), ms(9_500));
            is_violated(&lost(11_000)[..], &faults)
        };
        assert!(is_violated(&[]));
        assert!(!is_violated(&[n(2)]));
    }

    #[test]
    fn third_server_needs_time_to_forward_a_write() {
        // The first server is never connected to the second. It is connected to the third for a second before it
        // crashes.
        let is_violated = |crashes| {
            let mut faults = with_fault(Scope::link(n(1), n(2)), 5, 90_000);
            faults.fault_began(Scope::link(n(1), n(3)), ms(5));
            faults.fault_ended(Scope::link(n(1), n(3)), ms(crashes - 1_001));
            faults.crashed(n(1), ms(crashes));
            is_violated(&lost(9_000), &faults)
        };
        assert!(is_violated(8_000));
        assert!(!is_violated(8_002));
    }

    #[test]
    fn only_the_last_read_counts() {
        let calls = [put(1, (1, 2), 7, 5), get(2, (5_000, 5_001), None, 0)];
        let last = get(2, (6_000, 6_001), Some(7), 5);
        assert!(is_violated(&calls, &no_faults()));
        assert!(!is_violated(&[calls[0], calls[1], last], &no_faults()));
    }

    #[test]
    fn gracefully_stopped_server_has_sent_its_writes_to_connected_servers() {
        let write = put(1, (2_000, 2_010), 7, 5);
        let calls = [
            put(1, (1_500, 1_510), 6, 4),
            write,
            get(2, (9_000, 9_005), Some(6), 4),
        ];
        let stops = |graceful: bool| {
            let mut faults = no_faults();
            if graceful {
                faults.stopped_gracefully(n(1), ms(2_100));
            }
            faults.crashed(n(1), ms(2_100));
            faults.restarted(n(1), ms(3_000));
            faults.run_ended(ms(10_000));
            faults
        };
        assert!(is_violated(&calls, &stops(true)));
        assert!(
            !is_violated(&calls, &stops(false)),
            "it crashed with the write"
        );
        let mut apart = no_faults();
        for other in 2..=3 {
            apart.fault_began(Scope::link(n(1), n(other)), ms(1_900));
        }
        apart.stopped_gracefully(n(1), ms(2_100));
        apart.crashed(n(1), ms(2_100));
        apart.run_ended(ms(10_000));
        assert!(!is_violated(&calls, &apart), "no server was connected");
    }

    #[test]
    fn retried_read_does_not_hide_the_read_before_it() {
        let [old, new, read] = lost(5_000);
        let retried = get(2, (6_000, 6_001), Some(6), 4).retried();
        assert!(is_violated(&[old, new, read, retried], &no_faults()));
        assert!(!is_violated(&[old, new, retried], &no_faults()));
    }

    #[test]
    fn absence_at_a_newer_revision_needs_a_delete() {
        let (write, read) = (put(1, (10, 20), 7, 5), get(1, (50, 60), None, 9));
        assert!(is_violated(&[write, read], &no_faults()));
        assert!(holds_without_faults(&[write, delete(1, (30, 40), 9), read]));
    }
}
