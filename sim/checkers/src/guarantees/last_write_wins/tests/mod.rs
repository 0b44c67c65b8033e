//! Histories that show each part of the rule, and the words of each violation.

mod brute_force;
mod properties;
mod store;

use std::collections::BTreeSet;

use netsplit::kv::{self, Key, Request, Response, Revision};
use netsplit::{Guarantee, Outcome, Span, ViolationKind};

use super::*;
use crate::history::History;
use crate::kv_mode::KvMode;
use crate::test_util::{self, KEY, c, ms, n, no_faults, ruling, value, with_crash};

/// The calls of one key, and all else that the rule needs.
#[derive(Clone, Debug)]
struct Case {
    calls: Vec<Call>,
    compared: BTreeSet<OpId>,
    faults: FaultLog,
    durable_writes: bool,
}

/// The reads from this millisecond on belong to a comparison.
const LATE: u64 = 9_000;

impl Case {
    fn new(calls: &[Call]) -> Case {
        let late = calls.iter().filter(|call| call.invoked_at >= ms(LATE));
        Case {
            calls: calls.to_vec(),
            compared: late.map(|call| call.op).collect(),
            faults: no_faults(),
            durable_writes: true,
        }
    }

    fn under(self, faults: FaultLog) -> Case {
        Case { faults, ..self }
    }

    fn volatile(self) -> Case {
        Case {
            durable_writes: false,
            ..self
        }
    }

    fn with_rule<T>(&self, function: impl FnOnce(Rule<'_>) -> T) -> T {
        function(Rule {
            faults: &self.faults,
            durable_writes: self.durable_writes,
            is_compared: &|op| self.compared.contains(&op),
        })
    }

    fn with_budget(&self, budget: u64) -> Findings {
        self.with_rule(|rule| rule.check(&self.calls, budget))
    }

    fn findings(&self) -> Findings {
        self.with_budget(BUDGET)
    }

    fn holds(&self) -> bool {
        self.text().is_none()
    }

    fn text(&self) -> Option<String> {
        test_util::evidence(self.findings())
    }
}

fn put(server: u32, at: u64, name: u64) -> Call {
    test_util::put(server, (at, at + 1), name, 0)
}

fn delete(server: u32, at: u64) -> Call {
    test_util::delete(server, (at, at + 1), 0)
}

fn get(server: u32, at: u64, name: u64) -> Call {
    test_util::get(server, (at, at + 1), Some(name), 0)
}

fn miss(server: u32, at: u64) -> Call {
    test_util::get(server, (at, at + 1), None, 0)
}

fn holds(calls: &[Call]) -> bool {
    Case::new(calls).holds()
}

/// Asserts the first line of the violation, and the operations that it names.
#[track_caller]
fn assert_violation(calls: &[Call], head: &str, operations: &[u32]) {
    let findings = Case::new(calls).findings();
    let (evidence, _) = findings.cases().expect("it is a violation");
    assert_eq!(evidence.text.lines().next(), Some(head));
    let cited = Vec::from_iter(evidence.operation_ids().map(|op| op.0));
    assert_eq!(cited, operations);
}

/// The second write of n1 is missing at n2.
fn lost() -> Case {
    Case::new(&[put(1, 10, 6), put(1, 20, 7), get(2, LATE, 6)])
}

#[test]
fn lost_write_is_told_in_the_order_of_time() {
    let findings = lost().findings();
    let (evidence, notes) = findings.cases().unwrap();
    assert_eq!(
        evidence.text,
        "lost write: for k1, n1 acknowledged v7, and n2 returned v6 after the time to converge, although n1 had v6 before v7\n  \
         #10 c1 0.010000s..0.011000s put k1=v6 at n1 -> done\n  \
         #20 c1 0.020000s..0.021000s put k1=v7 at n1 -> done\n  \
         #9000 c1 9.000000s..9.001000s get k1 at n2 -> found v6"
    );
    assert_eq!(
        (evidence.kind, evidence.key),
        (ViolationKind::LostWrite, Some("k1".to_owned()))
    );
    assert_eq!((evidence.nodes, notes), (vec![n(2), n(1)], Vec::new()));
    assert_eq!(Vec::from_iter(findings.lost()), [20]);
}

#[test]
fn either_write_may_win_unless_a_server_has_ordered_them() {
    for winner in [6, 7] {
        assert!(holds(&[
            put(1, 10, 6),
            put(2, 5_000, 7),
            get(3, LATE, winner)
        ]));
    }
    assert!(!holds(&[
        put(1, 10, 6),
        get(2, 20, 6),
        put(2, 30, 7),
        get(3, LATE, 6)
    ]));
    assert!(holds(&[put(1, 10, 6), put(1, 11, 7), get(3, LATE, 6)]));
}

#[test]
fn other_server_may_lag_until_a_comparison() {
    assert!(holds(&[put(1, 10, 6), miss(2, LATE - 1)]));
    assert_violation(
        &[put(1, 10, 6), miss(2, LATE)],
        "lost write: for k1, n1 acknowledged v6, and n2 returned nothing after the time to converge, although no delete had begun",
        &[10, 9_000],
    );
}

#[test]
fn older_deletes_explain_no_absence() {
    let calls = [
        delete(1, 10),
        put(1, 20, 6),
        delete(1, 30),
        put(1, 40, 7),
        miss(2, LATE),
    ];
    assert_violation(
        &calls,
        "lost write: for k1, n1 acknowledged v7, and n2 returned nothing after the time to converge, although each delete is older",
        &[40, 9_000],
    );
    for other in [delete(3, 5), delete(1, 5).unanswered()] {
        assert!(holds(&[&[other], &calls[..]].concat()));
    }
}

#[test]
fn delete_is_lost_only_if_its_server_had_the_value() {
    assert!(holds(&[
        put(1, 10, 6),
        miss(2, 20),
        delete(2, 30),
        miss(2, 40),
        get(2, LATE, 6)
    ]));
    assert_violation(
        &[put(1, 10, 6), get(2, 20, 6), delete(2, 30), get(3, LATE, 6)],
        "lost delete: for k1, n2 acknowledged a delete, and n3 returned v6 after the time to converge, although n2 had v6 before a delete",
        &[20, 30, 9_000],
    );
}

#[test]
fn deleted_value_does_not_return() {
    assert_violation(
        &[
            put(1, 10, 6),
            delete(1, 20),
            get(2, 30, 6),
            miss(2, 40),
            miss(2, 50),
            get(2, 60, 6),
        ],
        "a deleted value returns: for k1, n2 returned nothing and then returned v6, although n2 had v6 before nothing",
        &[30, 50, 60],
    );
}

#[test]
fn replica_goes_back_only_within_one_life() {
    let calls = [
        put(1, 10, 6),
        put(1, 20, 7),
        put(1, 30, 8),
        get(2, 40, 8),
        get(2, 50, 8),
        get(2, 60, 6),
    ];
    assert_violation(
        &calls,
        "a replica goes back: for k1, n2 returned v8 and then returned v6, although n1 had v6 before v8",
        &[10, 30, 50, 60],
    );
    assert!(Case::new(&calls).under(with_crash(2, 55, 56)).holds());
    assert!(Case::new(&calls).under(with_crash(2, 61, 62)).holds());
}

#[test]
fn servers_agree_on_the_order_of_two_writes() {
    assert_violation(
        &[put(1, 10, 6), put(2, 20, 7), get(1, 30, 7), get(2, 40, 6)],
        "two servers order two writes differently: for k1, n2 acknowledged v7 and then returned v6, although n1 had v6 before v7",
        &[10, 20, 30, 40],
    );
}

#[test]
fn write_of_unknown_outcome_is_free_until_a_read_shows_it() {
    let (old, unknown) = (put(1, 10, 6), put(1, 20, 7).unanswered());
    assert!(holds(&[old, unknown, get(1, 30, 6), get(2, LATE, 6)]));
    assert!(holds(&[old, unknown, put(1, 30, 8), get(2, LATE, 7)]));
    assert!(!holds(&[old, unknown, get(1, 30, 7), get(1, 40, 6)]));
}

#[test]
fn one_delete_explains_one_absence_of_a_server() {
    let reads = [put(1, 10, 6), miss(1, 20), put(1, 30, 7), miss(1, 40)];
    let deletes = [delete(2, 1).unanswered(), delete(2, 2).unanswered()];
    assert!(holds(&[&deletes[..], &reads].concat()));
    assert_violation(
        &[&deletes[1..], &reads].concat(),
        "lost write: for k1, n1 acknowledged v7 and then returned nothing, although no order of the writes has a delete for each of these reads",
        &[10, 20, 30, 40],
    );
}

#[test]
fn deletes_of_unknown_outcome_are_not_tried_in_every_order() {
    let deletes = (0..30).map(|at| delete(2, at).unanswered());
    let pairs = (10..41).flat_map(|tenth| [put(1, 10 * tenth, tenth), miss(1, 10 * tenth + 5)]);
    let calls = Vec::from_iter(deletes.chain(pairs));
    assert!(Case::new(&calls).with_budget(10_000).is_violated());
    let unknown = Case::new(&calls).with_budget(10).unknown.unwrap();
    assert!(unknown.contains("k1 gave up after 10 states"), "{unknown}");
}

#[test]
fn compare_and_swap_reads_and_writes() {
    let swap = |at, old: u64, new, response| {
        let request = Request::Cas(KEY, Some(value(old)), value(new));
        test_util::call(2, (at, at + 1), request, response)
    };
    let (done, found) = (Response::Written(Revision(0)), |name| {
        Response::Found(Some(value(name)), Revision(0))
    });
    assert_violation(
        &[put(1, 10, 6), swap(20, 6, 7, done), get(3, LATE, 6)],
        "lost write: for k1, n2 acknowledged v7, and n3 returned v6 after the time to converge, although v7 replaced v6",
        &[20, 9_000],
    );
    assert!(!holds(&[
        put(2, 10, 6),
        put(2, 20, 7),
        swap(30, 5, 8, found(6))
    ]));
    assert!(holds(&[
        put(2, 10, 6),
        swap(20, 6, 7, found(7)),
        get(2, 30, 7)
    ]));
}

#[test]
fn crash_excuses_a_write_only_without_durable_writes() {
    let crashed = |server, at| lost().under(with_crash(server, at, at + 1));
    assert!(crashed(1, 30).volatile().holds());
    for (server, at) in [(1, 5), (2, 30), (1, LATE + 2)] {
        assert!(!crashed(server, at).volatile().holds(), "n{server} at {at}");
    }
    let text = crashed(1, 30).text().unwrap();
    assert!(
        text.contains("n1 went down at 0.030000s") && text.contains("`durable_writes`"),
        "{text}"
    );
}

#[test]
fn lost_disk_excuses_the_earlier_writes_of_its_server() {
    for (server, at, is_excused) in [(1, 30, true), (1, 5, false), (2, 30, false)] {
        let mut faults = with_crash(server, at, at + 1);
        faults.disk_damaged(n(server), ms(at));
        assert_eq!(
            lost().under(faults).holds(),
            is_excused,
            "n{server} at {at}"
        );
    }
}

#[test]
fn lying_disk_excuses_a_write_once_its_server_crashes() {
    let mut faults = no_faults();
    faults.disk_lies(n(1));
    assert!(!lost().under(faults.clone()).holds());
    faults.crashed(n(1), ms(30));
    faults.restarted(n(1), ms(40));
    assert!(lost().under(faults).holds());
}

#[test]
fn server_that_stays_broken_need_not_pass_its_writes_on() {
    for (server, is_excused) in [(1, true), (3, false)] {
        let mut faults = no_faults();
        faults.recovery_began([n(server)], ms(5_000));
        assert_eq!(lost().under(faults).holds(), is_excused);
    }
}

#[test]
fn write_without_a_server_is_excused_by_any_server() {
    let case = || Case::new(&[put(1, 10, 6).retried(), miss(2, LATE)]);
    assert!(!case().volatile().holds());
    assert!(case().under(with_crash(3, 30, 40)).volatile().holds());
}

#[test]
fn write_that_may_be_done_twice_may_come_back() {
    let calls = |first: Call| {
        [
            first,
            get(1, 20, 6),
            put(1, 30, 7).by_client(2),
            get(1, 40, 6),
        ]
    };
    assert!(!holds(&calls(put(1, 10, 6))));
    assert!(holds(&calls(put(1, 10, 6).retried())));
    let mut faults = no_faults();
    faults.message_duplicated(c(1), ms(10));
    assert!(Case::new(&calls(put(1, 10, 6))).under(faults).holds());
}

#[test]
fn key_whose_values_expire_is_not_judged() {
    assert!(holds(&[put(1, 10, 6).with_ttl(100), miss(1, 500)]));
}

#[test]
fn value_that_nobody_wrote_is_a_violation() {
    let head = "phantom read: for k1, n2 returned v7, which no operation had written to that key";
    assert_violation(&[put(1, 10, 6), get(2, 20, 7)], head, &[20]);
    assert_violation(&[get(2, 20, 7), put(1, 30, 7)], head, &[20]);
}

#[test]
fn note_on_timestamps_needs_a_clock_that_can_be_the_cause() {
    let has_note = |skew| {
        let calls = [
            put(1, 10, 6),
            get(2, 1_000, 6),
            put(2, 1_010, 7),
            get(2, 1_020, 6),
        ];
        let text = Case::new(&calls)
            .under(test_util::with_clock_skew(skew))
            .text();
        text.unwrap()
            .contains("must exceed all that its server has seen")
    };
    assert_eq!([0, 100, 2_000].map(has_note), [false, false, true]);
}

#[test]
fn read_is_judged_only_if_it_must_show_a_write() {
    let judged = |case: Case| {
        let count = case.with_rule(|rule| rule.judged(&case.calls));
        (count.concerned, count.judged, count.lacks)
    };
    let lacks = Some(Requirement::ComparedWrite);
    let calls = [
        miss(1, 1),
        miss(1, 5),
        put(1, 10, 6),
        get(2, 20, 6),
        get(1, 30, 6),
        get(3, LATE, 6),
    ];
    assert_eq!(judged(Case::new(&calls[..4])), (3, 0, lacks));
    assert_eq!(judged(Case::new(&calls)), (5, 2, None));
    assert_eq!(
        judged(Case::new(&calls).under(with_crash(1, 50, 60)).volatile()),
        (5, 1, lacks)
    );
}

#[test]
fn violation_is_dated_by_the_first_comparison_that_shows_it() {
    let declared = Declared::of(&Guarantee::<KvMode>::LastWriteWins {
        view: kv::view,
        durable_writes: true,
    });
    let mut history = History::<KvMode>::default();
    let write = history.invoke(ms(10), c(1), Request::Put(Key(0), value(6)));
    history.end(ms(11), write, Outcome::Ok(Response::Written(Revision(0))));
    let mut shows_loss = Vec::new();
    for second in 1..=3 {
        let at = ms(0) + Span::secs(second);
        let read = history.invoke(at, c(1), Request::Get(Key(0)));
        history.end(at, read, Outcome::Ok(Response::Found(None, Revision(0))));
        if second > 1 {
            history.mark_compared(read, second as u32);
        }
        let mut histories = CheckerHistories::new(history.erased(), false);
        shows_loss.push(declared.checker.shows_loss(&mut histories, &no_faults()));
    }
    assert_eq!(shows_loss, [false, true, true]);
    let ruling = ruling(&declared, &history, &no_faults());
    assert_eq!(
        (ruling.violation.unwrap().at, ruling.lost),
        (ms(2_000), vec![write])
    );
}
