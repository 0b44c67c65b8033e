//! Two servers with bounds of one second, in a run of ten. Times are in milliseconds.

use super::*;
use crate::fault_log::{Cause, Scope};
use crate::test_util::ms;

const N1: NodeId = NodeId::server(1);
const N2: NodeId = NodeId::server(2);

fn terms() -> Terms {
    Terms {
        members: vec![N1, N2],
        detection: Span::secs(1),
        convergence: Span::secs(1),
        tolerates_network: false,
        needs_quorum: false,
    }
}

fn show(log: &mut FaultLog, server: NodeId, millis: u64, alive: Option<&[NodeId]>) {
    let shown = Shown {
        at: ms(millis),
        incarnation: 0,
        alive: alive.map(<[NodeId]>::to_vec),
        is_leaving: false,
    };
    log.views.record(server, shown);
}

/// A log in which n2 always holds n1 alive, and n1 holds n2 alive or dead from these times on.
fn log_with(changes: &[(u64, bool)]) -> FaultLog {
    let mut log = FaultLog::new(vec![N1, N2]);
    show(&mut log, N2, 0, Some(&[N1]));
    for &(millis, is_alive) in changes {
        show(&mut log, N1, millis, Some(&[N2][..usize::from(is_alive)]));
    }
    log.run_ended(ms(10_000));
    log
}

fn rulings(terms: &Terms, log: &FaultLog) -> Vec<crate::Ruling> {
    let mut checkers = Checkers::default();
    checkers.add_membership(terms);
    let ruling = |declared| crate::test_util::ruling(declared, &Default::default(), log);
    checkers.iter().map(ruling).collect()
}

fn violations(terms: &Terms, log: &FaultLog) -> Vec<(&'static str, Time)> {
    let found = rulings(terms, log)
        .into_iter()
        .filter_map(|ruling| ruling.violation);
    found
        .map(|violation| (violation.broken, violation.at))
        .collect()
}

#[test]
fn member_must_join_within_the_bound() {
    let joins_at = |millis| violations(&terms(), &log_with(&[(0, false), (millis, true)]));
    assert_eq!(joins_at(1000), []);
    assert_eq!(joins_at(1001), [("views_converge", ms(1000))]);
}

#[test]
fn start_excuses_no_false_death() {
    let log = log_with(&[(0, true), (500, false), (1500, true)]);
    assert_eq!(violations(&terms(), &log), [("no_false_deaths", ms(500))]);
}

#[test]
fn dead_member_must_leave_within_the_bound_and_stay_out() {
    let with = |changes: &[(u64, bool)]| {
        let mut log = log_with(changes);
        log.crashed(N2, ms(2000));
        violations(&terms(), &log)
    };
    assert_eq!(with(&[(0, true), (3000, false)]), []);
    assert_eq!(
        with(&[(0, true), (3001, false)]),
        [("dead_detected", ms(3000))]
    );
    assert_eq!(
        with(&[(0, true), (2500, false), (7000, true), (7001, false)]),
        [("dead_detected", ms(7000))]
    );
}

#[test]
fn fault_excuses_a_false_death_until_the_bound_after_it() {
    let lost_at = |millis| {
        let mut log = log_with(&[(0, true), (millis, false), (millis + 1, true)]);
        log.instant_fault(Scope::link(N1, N2), ms(2000), Span::secs(2));
        violations(&terms(), &log)
    };
    assert_eq!(lost_at(1999), [("no_false_deaths", ms(1999))]);
    assert_eq!((lost_at(2000), lost_at(4999)), (vec![], vec![]));
    assert_eq!(lost_at(5001), [("no_false_deaths", ms(5001))]);
}

#[test]
fn delayed_message_may_revive_a_dead_member() {
    let mut log = log_with(&[(0, true), (2500, false), (7000, true), (7500, false)]);
    log.crashed(N2, ms(2000));
    log.views.delays.push((ms(1900), ms(7000)));
    assert_eq!(violations(&terms(), &log), []);
}

#[test]
fn member_that_withdraws_its_view_may_be_dropped() {
    let mut log = log_with(&[(0, true), (5000, false)]);
    show(&mut log, N2, 2000, None);
    assert_eq!(violations(&terms(), &log), []);
}

#[test]
fn member_that_never_shows_a_view_is_a_violation() {
    let mut log = log_with(&[]);
    show(&mut log, N1, 0, None);
    assert_eq!(violations(&terms(), &log), [("views_converge", ms(1000))]);
}

#[test]
fn lossy_network_and_lost_quorum_excuse_only_as_the_terms_say() {
    let mut lossy = log_with(&[(0, false)]);
    lossy.fault_toggled((Scope::All, Cause::Network), true, None, ms(0));
    let mut stalled = log_with(&[(0, false)]);
    stalled.progress_assessed(false, ms(0));
    let other = Terms {
        tolerates_network: true,
        needs_quorum: true,
        ..terms()
    };
    let counts = |terms: &Terms| [&lossy, &stalled].map(|log| violations(terms, log).len());
    assert_eq!((counts(&terms()), counts(&other)), ([0, 1], [1, 0]));
}

#[test]
fn short_death_is_counted_and_not_judged() {
    let mut log = log_with(&[(0, true), (5600, false)]);
    log.crashed(N2, ms(2000));
    log.restarted(N2, ms(2100));
    log.crashed(N2, ms(5000));
    let (detected, agreed) = (
        rulings(&terms(), &log)[1].judged,
        terms().agreed_since(&log),
    );
    assert_eq!((detected.judged, detected.concerned), (1, 2));
    assert_eq!(agreed, Some(ms(5600)));
}
