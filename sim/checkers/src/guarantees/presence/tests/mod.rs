//! Valid and invalid histories, on both sides of each bound.

mod properties;

use netsplit::kv::{Request, Response, Revision};
use netsplit::{Guarantee, Outcome, PresenceCall};

use super::*;
use crate::history::History;
use crate::kv_mode::KvMode;
use crate::test_util::{
    KEY, SCOPES, assert_evidence, boundary, c, evidence, findings, is_used, moment, ms, n,
    no_faults, scaled, with_client_crash, with_fault,
};

const BOUNDS: Bounds = Bounds {
    lag: Span::millis(50),
    gone: Span::millis(200),
    recovery: Span::secs(1),
};

/// A response of a server that took a millisecond.
fn response(client: u32, at: Time, server: u32) -> PresenceResponse {
    PresenceResponse {
        client: c(client),
        op: OpId((at.as_nanos() / 1_000_000) as u32),
        server: n(server),
        listed: None,
        invoked: moment(at, false),
        returned: moment(at + Span::millis(1), true),
    }
}

/// A read of the list by a client at n1.
fn read(client: u32, at: Time, shown: &[(u32, u32)]) -> PresenceResponse {
    let shown = shown
        .iter()
        .map(|(client, server)| (c(*client), n(*server)));
    PresenceResponse {
        listed: Some(shown.collect()),
        ..response(client, at, 1)
    }
}

#[track_caller]
fn found(responses: &[PresenceResponse], faults: &FaultLog) -> Option<String> {
    evidence(check(responses, faults, BOUNDS))
}

#[track_caller]
fn assert_holds(responses: &[PresenceResponse], faults: &FaultLog) {
    assert_eq!(found(responses, faults), None);
}

#[track_caller]
fn assert_violated(responses: &[PresenceResponse], faults: &FaultLog, expected: &str) {
    assert_evidence(found(responses, faults), expected);
}

#[test]
fn list_names_no_client_twice() {
    let under_fault = with_fault(Scope::All, 0, 90_000);
    assert_holds(
        &[read(1, ms(2_000), &[(1, 1), (2, 1), (3, 2)])],
        &under_fault,
    );
    assert_violated(
        &[read(1, ms(2_000), &[(1, 1), (2, 1), (2, 3)])],
        &under_fault,
        "the request of c1 at 2.000000s (#2000) found c2 twice: at n1, and at n3",
    );
    assert_violated(
        &[read(1, ms(2_000), &[(1, 1), (1, 1)])],
        &no_faults(),
        "found c1 twice",
    );
}

#[test]
fn reader_is_listed_with_its_server() {
    let under_fault = with_fault(Scope::All, 0, 90_000);
    assert_holds(&[read(1, ms(2_000), &[(1, 1)])], &under_fault);
    for (shown, place) in [(&[(2, 1)][..], "nowhere"), (&[(1, 2)], "at n2")] {
        let of = format!(
            "the request of c1 at 2.000000s (#2000) found c1 {place}, but it was connected to n1"
        );
        assert_violated(&[read(1, ms(2_000), shown)], &under_fault, &of);
    }
}

/// A read of another client that still lists c2.
fn after_crash(at: Time) -> [PresenceResponse; 1] {
    [read(1, at, &[(1, 1), (2, 3)])]
}

#[test]
fn crashed_client_is_removed_after_the_bound() {
    let mut faults = no_faults();
    faults.client_crashed(c(2), ms(3_000));
    let [before, due] = boundary(ms(3_200));
    assert_holds(&after_crash(before), &faults);
    assert_violated(
        &after_crash(due),
        &faults,
        "c2 crashed at 3.000000s, but 200ms later the request of c1 at 3.200000s (#3200) still found it at n3",
    );
    assert_holds(&after_crash(due), &no_faults());
    assert_holds(&[read(1, due, &[(1, 1)])], &faults);
}

#[test]
fn restarted_client_may_be_listed() {
    // The read returns at 5001.
    for (restarts, violated) in [(3_000, false), (5_001, false), (5_002, true)] {
        let found = found(
            &after_crash(ms(5_000)),
            &with_client_crash(2, 3_000, restarts),
        );
        assert_eq!(found.is_some(), violated, "{restarts}");
    }
    // A second crash counts.
    let mut faults = with_client_crash(2, 1_000, 1_500);
    faults.client_crashed(c(2), ms(3_000));
    assert_violated(&after_crash(ms(5_000)), &faults, "c2 crashed at 3.000000s");
}

#[test]
fn fault_beside_the_crash_excuses_a_late_removal() {
    // The crash is at 3000, the client must be removed at 3300, and the read returns at 3501.
    for scope in SCOPES {
        for (from, until, excused) in [
            (500, 2_299, false),
            (500, 2_300, true),
            (3_000, 3_000, true),
            (3_501, 4_000, true),
            (3_502, 4_000, false),
        ] {
            let mut faults = with_fault(scope, from, until);
            faults.client_crashed(c(2), ms(3_000));
            let found = found(&after_crash(ms(3_500)), &faults);
            assert_eq!(found.is_none(), excused, "{scope} {from}..{until}");
        }
    }
    for client in [1, 2] {
        for (restarts, excused) in [(2_299, false), (2_300, true)] {
            let mut faults = with_client_crash(client, 500, restarts);
            faults.client_crashed(c(2), ms(3_000));
            let found = found(&after_crash(ms(3_500)), &faults);
            assert_eq!(found.is_none(), excused, "c{client} {restarts}");
        }
    }
}

/// A response to c2 at n2 from 3000 to 3001, and a list that another client reads.
fn missing(at: Time, shown: &[(u32, u32)]) -> [PresenceResponse; 2] {
    let shown: Vec<(u32, u32)> = [(1, 1)].into_iter().chain(shown.iter().copied()).collect();
    [response(2, ms(3_000), 2), read(1, at, &shown)]
}

#[test]
fn connected_client_is_listed_with_its_server_after_the_bound() {
    let [before, due] = boundary(ms(3_051));
    assert_holds(&missing(before, &[]), &no_faults());
    assert_holds(&missing(due, &[(2, 2)]), &no_faults());
    for (shown, place) in [(&[][..], "nowhere"), (&[(2, 3)], "at n3")] {
        let of = format!(
            "the request of c2 at 3.000000s (#3000) was answered at n2, but 50ms later the request of c1 at 3.051000s (#3051) \
             found c2 {place}"
        );
        assert_violated(&missing(due, shown), &no_faults(), &of);
    }
}

#[test]
fn response_at_the_invocation_is_concurrent_with_the_read() {
    let bounds = Bounds {
        lag: Span::ZERO,
        ..BOUNDS
    };
    for (begins, violated) in [(ms(3_001), false), (ms(3_001) + Span::nanos(1), true)] {
        let result = check(&missing(begins, &[]), &no_faults(), bounds);
        assert_eq!(evidence(result).is_some(), violated, "{begins}");
    }
}

#[test]
fn later_response_of_another_server_moves_the_client() {
    // The read returns at 5001.
    for (invoked, server, violated) in [
        (4_000, 3, true),
        (4_960, 3, false),
        (5_001, 3, false),
        (5_002, 3, true),
        (4_960, 2, true),
    ] {
        let [first, seen] = missing(ms(5_000), &[]);
        let found = found(
            &[first, response(2, ms(invoked), server), seen],
            &no_faults(),
        );
        assert_eq!(found.is_some(), violated, "{invoked} n{server}");
    }
    // The last response counts, and not the first.
    let [first, seen] = missing(ms(5_000), &[(2, 3)]);
    assert_holds(&[first, response(2, ms(4_000), 3), seen], &no_faults());
}

#[test]
fn fault_since_the_last_response_excuses_a_missing_client() {
    // The last request is invoked at 3000, and the read returns at 5001.
    for scope in SCOPES {
        for (from, until, excused) in [
            (500, 1_999, false),
            (500, 2_000, true),
            (3_500, 3_500, true),
            (5_001, 6_000, true),
            (5_002, 6_000, false),
        ] {
            let found = found(&missing(ms(5_000), &[]), &with_fault(scope, from, until));
            assert_eq!(found.is_none(), excused, "{scope} {from}..{until}");
        }
    }
    assert_violated(
        &missing(ms(5_000), &[]),
        &with_fault(Scope::Node(c(3)), 500, 6_000),
        "found c2 nowhere",
    );
}

#[test]
fn crashed_or_restarted_client_may_be_missing() {
    for client in [1, 2] {
        for (restarts, excused) in [(1_999, false), (2_000, true), (5_001, true), (5_002, false)] {
            let faults = with_client_crash(client, 500, restarts);
            let found = found(&missing(ms(5_000), &[]), &faults);
            assert_eq!(found.is_none(), excused, "c{client} {restarts}");
        }
    }
    for (crashes, excused) in [(2_999, false), (3_000, true), (5_001, true), (5_002, false)] {
        let mut faults = no_faults();
        faults.client_crashed(c(2), ms(crashes));
        let found = found(&missing(ms(5_000), &[]), &faults);
        assert_eq!(found.is_none(), excused, "{crashes}");
    }
}

#[test]
fn start_of_the_run_counts_as_a_fault() {
    let history = |invoked| [response(2, ms(invoked), 2), read(1, ms(5_000), &[(1, 1)])];
    assert_holds(&history(1_000), &no_faults());
    assert_violated(&history(1_001), &no_faults(), "found c2 nowhere");
    let mut faults = no_faults();
    faults.client_crashed(c(2), ms(500));
    assert_holds(&after_crash(ms(1_200)), &faults);
    assert_violated(&after_crash(ms(1_201)), &faults, "c2 crashed at");
}

/// A view in which every client is connected to n1, and a get that found nothing returns a list with c1 only.
fn view(request: &Request, response: Option<&Response>) -> Option<PresenceCall> {
    let shown = match (request, response?) {
        (Request::Get(_), Response::Found(None, _)) => Some([(c(1), n(1))].into()),
        _ => None,
    };
    Some(PresenceCall { at: n(1), shown })
}

#[test]
fn guarantee_passes_its_bounds_to_the_checker() {
    // The response to c2 arrives at 3001, and the list without it is read at 4000.
    let is_violated = |lag, recovery, outcome| {
        let guarantee: Guarantee<KvMode> = Guarantee::Presence {
            view,
            lag: Span::millis(lag),
            gone: Span::ZERO,
            recovery: Span::millis(recovery),
        };
        let mut history = History::<KvMode>::default();
        let delete = history.invoke(ms(3_000), c(2), Request::Delete(KEY));
        history.end(ms(3_001), delete, outcome);
        assert!(!is_used(&guarantee, &history));
        let get = history.invoke(ms(4_000), c(1), Request::Get(KEY));
        let nothing = Response::Found(None, Revision(0));
        history.end(ms(4_001), get, Outcome::Ok(nothing));
        assert!(is_used(&guarantee, &history));
        evidence(findings(&guarantee, &history, &no_faults())).is_some()
    };
    let done = || Outcome::Ok(Response::Written(Revision(1)));
    assert!(is_violated(999, 2_999, done()));
    assert!(!is_violated(1_000, 2_999, done()) && !is_violated(999, 3_000, done()));
    assert!(!is_violated(999, 2_999, Outcome::Unknown));
}

#[test]
fn long_histories_are_checked_fast() {
    // A hundred clients that read the list of all of them again and again.
    let all: Vec<(u32, u32)> = (1..=100).map(|client| (client, 1)).collect();
    let ask = |turn: u64| {
        let all = &all;
        (1..=100).map(move |client| read(client, ms(2_000 + 100 * turn + u64::from(client)), all))
    };
    let responses: Vec<PresenceResponse> = (0..scaled(200)).flat_map(ask).collect();
    assert_holds(&responses, &no_faults());
}
