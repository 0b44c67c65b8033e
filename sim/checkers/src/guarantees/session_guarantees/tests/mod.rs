//! Valid and invalid histories. Operations at n1 are linearizable; the other servers are replicas that may be stale.

mod properties;

use netsplit::kv::{self, KvCall, Request};
use netsplit::{Guarantee, NodeId, Outcome};

use super::*;
use crate::history::History;
use crate::kv_mode::KvMode;
use crate::test_util::{
    KEY, create, delete, evidence, findings, get, is_used, ms, n, no_faults, put, renew, scaled,
    value, with_client_crash, with_crash,
};

const OLDER: &str = "c1 read an older revision of k1";
const REVOKED: &str = "was returned and then revoked";

fn violation(calls: &[Call], faults: &FaultLog) -> Option<String> {
    let at_main = |call: &&Call| call.server == Some(n(1));
    let linearizable: Vec<Call> = calls.iter().filter(at_main).copied().collect();
    evidence(check(calls, &linearizable, faults))
}

#[track_caller]
fn assert_violated(calls: &[Call], of: &str) {
    let evidence = violation(calls, &no_faults()).unwrap_or_else(|| panic!("it passes"));
    assert!(evidence.contains(of), "{evidence}");
}

#[track_caller]
fn assert_holds(calls: &[Call]) {
    assert_eq!(violation(calls, &no_faults()), None);
}

#[test]
fn session_reads_the_same_or_a_newer_revision() {
    let first = get(2, (1, 2), Some(7), 5);
    assert_holds(&[first, get(3, (3, 4), Some(7), 5)]);
    assert_holds(&[first, get(3, (3, 4), Some(8), 6)]);
    assert_violated(
        &[first, get(3, (3, 4), Some(6), 4)],
        "c1 read an older revision of k1 in one session: c1 get k1 -> found v7 @5 from n2 (#1), then c1 get k1 -> found v6 @4 from n3 (#3)",
    );
}

#[test]
fn another_session_may_read_an_older_revision() {
    let first = get(2, (1, 2), Some(7), 5);
    assert_holds(&[first, get(2, (3, 4), Some(6), 4).by_client(2)]);
    assert_holds(&[first.by_client(2), get(2, (3, 4), Some(6), 4)]);
}

#[test]
fn session_reads_its_own_writes() {
    for write in [put(1, (1, 2), 7, 5), create(1, (1, 2), 7, 5)] {
        assert_holds(&[write, get(2, (3, 4), Some(7), 5)]);
        assert_violated(&[write, get(2, (3, 4), Some(6), 4)], OLDER);
        assert_violated(&[write, get(2, (3, 4), None, 0)], OLDER);
        assert_holds(&[write, get(2, (3, 4), Some(6), 4).by_client(2)]);
    }
}

#[test]
fn absent_key_has_a_revision_like_any_value() {
    let gone = delete(1, (1, 2), 5);
    assert_holds(&[gone, get(2, (3, 4), None, 5)]);
    assert_violated(&[gone, get(2, (3, 4), Some(6), 4)], OLDER);
    assert_violated(&[gone, get(2, (3, 4), None, 3)], OLDER);
    let absent = get(2, (1, 2), None, 5);
    assert_violated(&[absent, get(3, (3, 4), Some(6), 4)], OLDER);
    assert_holds(&[absent, get(3, (3, 4), Some(8), 6)]);
    // Revision 0 means that the key was never written.
    assert_holds(&[get(2, (1, 2), None, 0), get(3, (3, 4), None, 0)]);
}

#[test]
fn failed_compare_and_swap_counts_as_a_read() {
    let found = renew(1, (3, 4), 6, 4);
    assert_violated(&[get(2, (1, 2), Some(7), 5), found], OLDER);
    assert_holds(&[get(2, (1, 2), Some(6), 4), found]);
    assert_violated(&[found, get(2, (5, 6), Some(5), 3)], OLDER);
    assert_holds(&[found, get(2, (5, 6), Some(6), 4)]);
}

#[test]
fn write_of_a_session_is_newer_than_its_reads() {
    let known = get(2, (1, 2), None, 5);
    for of in [4, 5] {
        assert_violated(
            &[known, delete(2, (3, 4), of)],
            "a write of k1 by c1 is not newer than its session",
        );
    }
    assert_holds(&[known, delete(2, (3, 4), 6)]);
}

#[test]
fn only_responses_before_the_invocation_bind_an_operation() {
    // The calls overlap, which those of a real client do not.
    assert_holds(&[get(2, (1, 3), Some(7), 5), get(3, (3, 4), Some(6), 4)]);
    let shown = get(2, (1, 3), Some(7), 5).by_client(2);
    assert_holds(&[shown, get(1, (3, 9), Some(6), 4)]);
    assert_violated(&[shown, get(1, (4, 9), Some(6), 4)], REVOKED);
    // The write may have taken effect early and returned late.
    assert_holds(&[shown, put(1, (3, 9), 6, 4)]);
    assert_violated(
        &[shown, put(1, (4, 9), 6, 4)],
        "is not newer than a revision returned before",
    );
}

#[test]
fn restarted_client_starts_a_new_session() {
    let calls = [get(2, (10, 20), Some(7), 5), get(3, (30, 40), Some(6), 4)];
    for (crashes, holds) in [(9, false), (10, true), (25, true), (40, true), (41, false)] {
        let found = violation(&calls, &with_client_crash(1, crashes, crashes));
        assert_eq!(found.is_none(), holds, "crashes at {crashes}");
    }
    assert!(violation(&calls, &with_client_crash(2, 25, 25)).is_some());
    // A crash of a server excuses nothing.
    assert!(violation(&calls, &with_crash(3, 25, 26)).is_some());
    // Each session is checked.
    let second = get(2, (50, 60), Some(5), 3);
    let found = violation(&[calls[0], calls[1], second], &with_client_crash(1, 25, 25)).unwrap();
    assert!(found.contains("(#30), then"), "{found}");
}

#[test]
fn revision_has_one_value() {
    let shown = get(2, (1, 2), Some(7), 5);
    let at_once = |other: Call| [shown, other.by_client(2)];
    assert_holds(&at_once(get(3, (1, 2), Some(7), 5)));
    assert_holds(&at_once(get(3, (1, 2), Some(8), 6)));
    assert_holds(&at_once(put(1, (1, 2), 7, 5)));
    assert_holds(&at_once(create(1, (1, 2), 7, 5)));
    for other in [
        get(3, (1, 2), Some(8), 5),
        get(3, (1, 2), None, 5),
        renew(1, (1, 2), 8, 5),
        put(1, (1, 2), 8, 5),
        create(1, (1, 2), 8, 5),
        delete(1, (1, 2), 5),
    ] {
        assert_violated(&at_once(other), "revision 5 of k1 has two values");
    }
    assert_holds(&[get(2, (1, 2), None, 5), delete(1, (1, 2), 5).by_client(2)]);
    assert_violated(
        &[put(1, (1, 9), 7, 5), put(1, (1, 9), 8, 5).by_client(2)],
        "two values: c1 put k1=v7 -> written @5 from n1 (#1), and c2 put k1=v8 -> written @5 from n1 (#1)",
    );
}

#[test]
fn revisions_of_different_keys_are_independent() {
    let elsewhere = |mut call: Call| {
        call.exchange.request = Request::Get(Key(2));
        call
    };
    let shown = get(2, (1, 2), Some(7), 5);
    assert_holds(&[shown, elsewhere(get(1, (3, 4), Some(8), 5))]);
    assert_holds(&[shown, elsewhere(get(1, (3, 4), Some(8), 4))]);
}

#[test]
fn linearizable_read_returns_every_revision_read_before() {
    let shown = get(2, (1, 2), Some(7), 5).by_client(2);
    assert_holds(&[shown, get(1, (3, 4), Some(7), 5)]);
    assert_holds(&[shown, get(1, (3, 4), Some(8), 6)]);
    assert_violated(
        &[shown, get(1, (3, 4), Some(6), 4)],
        "a revision of k1 was returned and then revoked: c2 get k1 -> found v7 @5 from n2 (#1), then c1 get",
    );
    assert_violated(&[shown, get(1, (3, 4), None, 0)], REVOKED);
    assert_violated(&[shown, renew(1, (3, 4), 6, 4)], REVOKED);
    assert_holds(&[shown, renew(1, (3, 4), 7, 5)]);
    // A replica may be stale.
    assert_holds(&[shown, get(3, (3, 4), Some(6), 4)]);
    assert_holds(&[shown, renew(3, (3, 4), 6, 4)]);
}

#[test]
fn linearizable_write_is_newer_than_every_revision_read_before() {
    let shown = get(2, (1, 2), None, 5).by_client(2);
    for write in [4, 5].map(|revision| delete(1, (3, 4), revision)) {
        assert_violated(
            &[shown, write],
            "a write of k1 is not newer than a revision returned before",
        );
    }
    assert_holds(&[shown, delete(1, (3, 4), 6)]);
    assert_violated(&[shown, create(1, (3, 4), 8, 4)], "is not newer than");
    assert_holds(&[shown, create(1, (3, 4), 8, 6)]);
}

#[test]
fn returned_revision_stays_after_a_restart_of_its_reader() {
    let calls = [get(2, (10, 20), Some(7), 5), get(1, (30, 40), Some(6), 4)];
    let found = violation(&calls, &with_client_crash(1, 25, 25)).unwrap();
    assert!(
        found.starts_with("a revision of k1 was returned"),
        "{found}"
    );
}

#[test]
fn operation_of_unknown_outcome_neither_binds_nor_is_bound() {
    let unknown = put(1, (1, 2), 8, 6).unanswered();
    assert_holds(&[unknown, get(1, (3, 4), Some(7), 5)]);
    // The write took effect much later.
    assert_holds(&[
        unknown,
        get(1, (3, 4), Some(7), 5),
        get(2, (5, 6), Some(8), 6),
    ]);
    assert_violated(
        &[
            unknown,
            get(2, (3, 4), Some(8), 6),
            get(2, (5, 6), Some(7), 5),
        ],
        OLDER,
    );
    assert_holds(&[
        get(2, (1, 2), Some(7), 5),
        get(1, (3, 4), None, 0).unanswered(),
    ]);
}

#[test]
fn evidence_has_one_line_for_each_rule_and_counts_the_rest() {
    let calls = [
        get(2, (1, 2), Some(7), 5),
        get(1, (3, 4), Some(6), 4),
        get(1, (5, 6), Some(8), 4),
    ];
    let found = violation(&calls, &no_faults()).unwrap();
    let lines: Vec<&str> = found.lines().collect();
    assert_eq!(lines.len(), 3, "{found}");
    assert!(lines[0].ends_with("(#3); and 1 more like this"), "{found}");
    assert!(lines[1].starts_with("revision 4 of k1"), "{found}");
    assert!(
        lines[2].starts_with("a revision of k1 was returned"),
        "{found}"
    );
}

#[test]
fn guarantee_has_separate_views_for_all_and_for_linearizable_operations() {
    fn linearizable(request: &Request, response: Option<&Response>) -> Option<KvCall> {
        let view = kv::view(request, response);
        view.filter(|_| !request.is_read())
    }
    let guarantee: Guarantee<KvMode> = Guarantee::SessionOrder {
        view: kv::view,
        strong: linearizable,
    };
    let holds = |client: u32, request: Request| {
        let mut history = History::<KvMode>::default();
        for (at, client, request, revision) in
            [(1, 2, Request::Get(KEY), 5), (3, client, request, 4)]
        {
            let op = history.invoke(ms(at), NodeId::client(client), request);
            let found = Response::Found(Some(value(revision)), Revision(revision));
            history.end(ms(at + 1), op, Outcome::Ok(found));
        }
        assert!(is_used(&guarantee, &history));
        findings(&guarantee, &history, &no_faults()).holds()
    };
    assert!(holds(1, Request::Get(KEY)));
    assert!(!holds(2, Request::Get(KEY)));
    assert!(!holds(1, Request::Cas(KEY, None, value(9))));
}

#[test]
fn long_histories_are_checked_fast() {
    let calls: Vec<Call> = (0..scaled(100_000))
        .map(|n| put(1, (10 * n, 10 * n + 25), n, n + 1).by_client(1 + n as u32 % 3))
        .collect();
    assert_holds(&calls);
}
